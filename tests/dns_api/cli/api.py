"""A synchronous API client for test setup that the CLI cannot do."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from lib.base import system
from lib.kube.client import Client
from lib.kube.config import connect
from lib.kube.objects import ResourceRef

CONFIG_MAPS = ResourceRef("", "v1", "configmaps", "ConfigMap")
EVENTS = ResourceRef("", "v1", "events", "Event")


@dataclass(frozen=True, slots=True)
class ApiClient:
    kubeconfig: Path

    def apply(self, ref: ResourceRef, manifest: dict[str, Any], *, manager: str = "test") -> None:
        self._request(lambda client: client.apply(ref, manifest, manager=manager, force=True))

    def create(self, ref: ResourceRef, manifest: dict[str, Any]) -> None:
        self._request(lambda client: client.create(ref, manifest))

    def patch(self, ref: ResourceRef, namespace: str, name: str, patch: dict[str, Any]) -> None:
        self._request(lambda client: client.patch_merge(ref, patch, namespace=namespace, name=name))

    def delete(self, ref: ResourceRef, namespace: str, name: str) -> None:
        self._request(lambda client: client.delete(ref, namespace=namespace, name=name))

    def _request(self, request: Callable[[Client], Awaitable[object]]) -> None:
        async def send() -> None:
            async with connect(self.kubeconfig) as client:
                await request(client)

        system.run(send())
