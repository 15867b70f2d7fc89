"""The response to every kind of write tells `lib.kube.own_writes` which event to wait for, on either API server."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable
from contextlib import aclosing
from typing import Any

import pytest

from lib.kube import own_writes
from lib.kube.client import Client, WatchEvent
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey, ObjectMeta, ResourceRef
from lib.kube.transport import ClientConfig, config_with_token
from tests.dns_api.standalone.conftest import REAL_TOKEN, _insecure_ssl_context
from tests.dns_api.standalone.rest_client import RestClient
from tests.dns_api.standalone.widget import Widgets


class GatedClient(Client):
    """A client whose watches deliver events only while `gate` is set."""

    def __init__(self, url: str) -> None:
        super().__init__(
            config_with_token(url, REAL_TOKEN, _insecure_ssl_context()) if REAL_TOKEN else ClientConfig(url)
        )
        self.gate = asyncio.Event()

    async def watch(self, ref: ResourceRef, **options: Any) -> AsyncGenerator[WatchEvent]:
        async with aclosing(super().watch(ref, **options)) as events:
            async for event in events:
                await self.gate.wait()
                yield event

    async def waits_for(self, write: Awaitable[object]) -> bool:
        """Return whether a write is unseen before its event. Raises TimeoutError if it stays so afterwards."""
        self.gate.clear()
        with own_writes.collect() as writes:
            await write
            was_unseen = not writes.is_cached
            self.gate.set()
            async with asyncio.timeout(60):
                await own_writes.wait_until_cached()
        return was_unseen


@pytest.mark.parametrize("kind", ["Widget", "Secret", "ServiceAccount"])  # Deleting the last returns no Status.
async def test_write_is_unseen_until_its_event(
    rest: RestClient, widgets: Widgets, kind: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(own_writes, "TIMEOUT_S", 3600)
    ref = ResourceRef(widgets.group if kind == "Widget" else "", "v1", f"{kind.lower()}s", kind)
    key = ObjectKey(widgets.namespace, "one")
    named = key._asdict()
    manifest = {"apiVersion": ref.api_version, "kind": kind, "metadata": named}
    if kind == "Widget":
        manifest["spec"] = {"size": 1}

    def set_finalizers(*finalizers: str) -> Awaitable[object]:
        return client.patch_merge(ref, {"metadata": {"finalizers": finalizers}}, **named)

    async with GatedClient(rest.url) as client, asyncio.TaskGroup() as tasks:
        informer = Informer(client, ref, ObjectMeta.parse, namespace=key.namespace)
        running = tasks.create_task(informer.run())
        await informer.synced.wait()

        assert await client.waits_for(client.create(ref, manifest))
        assert await client.waits_for(client.delete(ref, **named))
        assert informer.get(key) is None

        assert await client.waits_for(client.create(ref, manifest))
        assert await client.waits_for(set_finalizers("example.com/a", "example.com/b"))
        assert not await client.waits_for(set_finalizers("example.com/a", "example.com/b"))
        assert await client.waits_for(client.delete(ref, **named))
        assert not await client.waits_for(client.delete(ref, **named))
        assert await client.waits_for(set_finalizers("example.com/a"))
        assert informer.get(key) is not None
        assert await client.waits_for(set_finalizers())
        assert informer.get(key) is None
        running.cancel()
