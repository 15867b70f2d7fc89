"""Cases that must run alone because they change the hosted Provider or name server readiness."""

from typing import Any

from controllers.api.group import ENDPOINT_SLICES, PROVIDERS
from controllers.manifests import manifests
from dns_api.standalone.up.config import SERVER_SERVICE, SYSTEM_NAMESPACE
from lib.kube.errors import Invalid
from tests.product.claim import zone_class
from tests.product.contract.fake_provider import IDENTITY
from tests.product.contract.reason_case import WWW, reason_case
from tests.product.harness import Harness
from tests.support.objects import PROVIDER, zone
from tools.polling import wait_until


async def hosted_provider_is_gone(harness: Harness) -> None:
    await harness.set_up()
    await harness.client.delete(PROVIDERS, name=PROVIDER["name"])


async def hosted_provider_declares_an_identity(harness: Harness) -> None:
    """Make admission accept an identityRef, which the hosted controller does not support."""
    provider = _hosted_provider()
    provider["spec"]["versions"][0]["identity"] = IDENTITY
    await harness.client.apply(PROVIDERS, provider, manager="dns-api-up", force=True)
    named = zone_class()
    named["spec"]["identityRef"] = {"name": "account"}

    async def is_admitted() -> bool:
        try:
            await harness.apply(named)
        except Invalid:
            return False
        return True

    await wait_until(is_admitted, "the webhook's cache has the changed Provider")


async def provider_is_back(harness: Harness) -> None:
    await harness.client.apply(PROVIDERS, _hosted_provider(), manager="dns-api-up", force=True)


async def no_server_is_live(harness: Harness) -> None:
    await _set_ready(harness, False)
    await harness.apply(zone_class())
    await harness.apply(zone(harness.domain))
    await harness.apply(WWW.manifest())


async def server_is_live(harness: Harness) -> None:
    await _set_ready(harness, True)


DISRUPTIVE_CASES = [
    reason_case(
        hosted_provider_is_gone,
        "ZoneClass Accepted=Unknown ProviderStorageVersionNotResolved",
        "Zone Accepted=False InvalidProvider",
        undo=provider_is_back,
    ),
    reason_case(
        hosted_provider_declares_an_identity, "ZoneClass Accepted=False InvalidIdentityRef", undo=provider_is_back
    ),
    reason_case(
        no_server_is_live,
        "Zone Programmed=False ProviderUnavailable",
        "RecordSet Programmed=False ProviderUnavailable",
        undo=server_is_live,
    ),
]


def _hosted_provider() -> dict[str, Any]:
    named = [each for each in manifests() if (each["kind"], each["metadata"]["name"]) == ("Provider", PROVIDER["name"])]
    return dict(named[0])


async def _set_ready(harness: Harness, ready: bool) -> None:
    name, namespace = SERVER_SERVICE, SYSTEM_NAMESPACE
    found = await harness.client.get(ENDPOINT_SLICES, name=name, namespace=namespace)
    endpoints = [{**each, "conditions": {"ready": ready}} for each in found["endpoints"]]
    await harness.client.patch_merge(ENDPOINT_SLICES, {"endpoints": endpoints}, name=name, namespace=namespace)
