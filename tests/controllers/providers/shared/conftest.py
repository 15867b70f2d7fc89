"""Test harness that runs the manager with the example provider against the embedded API server."""

from collections.abc import AsyncIterator, Awaitable
from pathlib import Path

import pytest

from controllers.api.crd import build_crd
from controllers.api.group import CRDS, PROVIDERS, ZONE_CLASSES
from controllers.providers.registration import ProviderOptions
from dns_api.standalone.up.config import SYSTEM_NAMESPACE
from dns_api.standalone.up.install import install
from lib.kube.client import Client
from lib.kube.errors import KubeError
from lib.kube.objects import ResourceRef
from tests.controllers.providers.shared.example_provider import (
    BINDING,
    KINDS,
    PENS,
    Notebook,
    provider_manifest,
    registration,
)
from tests.support import objects
from tests.support.installation import Installation
from tools.polling import wait_until

PROVIDER = {"name": BINDING.provider_name, "version": BINDING.provider_version}
NAMESPACE = "default"


class Harness(Installation):
    """An installation with the example provider, which writes to `book`."""

    def __init__(self, folder: Path) -> None:
        self.book = Notebook()
        provider = registration(self.book).enable(ProviderOptions(SYSTEM_NAMESPACE, BINDING))
        super().__init__(folder, provider, installer=_install)

    async def zone(self, *names: str) -> None:
        """Create a class, a Zone and RecordSets."""
        spec = {"provider": PROVIDER, "controllerName": BINDING.controller_name, "identityRef": {"name": "pen"}}
        await self.create(ZONE_CLASSES, "books", {**spec, "parameters": {}})
        await self.add(objects.zone("example.test", zone_class="books", provider=PROVIDER))
        for name in names:
            await self.record_set(name)

    async def pen(self, colour: str = "blue") -> None:
        await self.create(PENS, "pen", {"colour": colour})

    async def record_set(self, name: str) -> None:
        await self.add(objects.record_set(name, provider=PROVIDER))

    async def wait_for_reason(self, ref: ResourceRef, name: str, reason: str, kind: str = "Programmed") -> None:
        async def predicate() -> bool:
            return (await self.condition(ref, name, kind)).get("reason") == reason

        await wait_until(predicate)

    async def admission_error(self, attempt: Awaitable[None]) -> str:
        try:
            await attempt
        except KubeError as error:
            return error.message
        raise AssertionError("the request was not rejected")


async def _install(client: Client) -> None:
    for own in KINDS:
        await client.create(CRDS, build_crd(own.kind))
    await install(client)
    await client.create(PROVIDERS, provider_manifest())


@pytest.fixture
async def env(tmp_path: Path) -> AsyncIterator[Harness]:
    async with Harness(tmp_path) as found:
        yield found
