"""The cache of conversions, which gets an entry for every hostname that a source has had in the last ten minutes."""

import gc
from unittest.mock import AsyncMock

from controllers.api.endpoint import ConversionInput
from controllers.apps.endpoint.conversion_client import CACHE_TTL_S, EndpointConversionClient
from controllers.providers.hosted.contract import ENDPOINT as HOSTED
from lib.base.model import Model

HOSTNAMES = 100


def build_input(number: int) -> ConversionInput:
    name, targets = f"app-{number}", [{"type": "IPAddress", "value": "192.0.2.1"}]
    zone = {"domainName": "example.test"}
    return ConversionInput.model_validate(
        {"hostname": f"{name}.example.test", "name": name, "zone": zone, "targets": targets}
    )


def count_models() -> int:
    gc.collect()
    return sum(issubclass(type(each), Model) for each in gc.get_objects())


async def test_cache_keeps_no_models_and_forgets_hostnames_that_are_gone() -> None:
    now = 0.0
    client = EndpointConversionClient(AsyncMock(), lambda: now, local=[HOSTED])
    first = await client.convert(HOSTED.resource, build_input(0))
    assert isinstance(first, tuple)
    before = count_models()
    for number in range(1, HOSTNAMES):
        await client.convert(HOSTED.resource, build_input(number))

    assert count_models() <= before
    assert await client.convert(HOSTED.resource, build_input(0)) == first
    assert client._cache.currsize == HOSTNAMES
    now += CACHE_TTL_S + 1
    await client.convert(HOSTED.resource, build_input(HOSTNAMES))
    assert len(client._cache) == 1
