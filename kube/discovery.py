"""Which resource a kind is: the server's own word, by API discovery. Never guesses a plural."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from kube.client import Client
from kube.errors import ResourceNotServed
from kube.objects import ResourceRef


@dataclass(frozen=True, slots=True)
class ApiResource:
    """A resource and the names that people call it by."""

    ref: ResourceRef
    singular: str
    short_names: tuple[str, ...]
    verbs: frozenset[str]

    def names(self) -> Iterator[str]:
        """Every name of the resource: plural, singular, kind in lower case, short names, and each with its group."""
        for name in (self.ref.plural, self.singular, self.ref.kind.lower(), *self.short_names):
            yield name
            if self.ref.group:
                yield f"{name}.{self.ref.group}"


class Discovery:
    """Asks each group version once and again when a kind was not among the answers."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._cache: dict[str, tuple[ApiResource, ...]] = {}

    async def resolve_kind(self, api_version: str, kind: str) -> ResourceRef:
        """Return the resource of a kind. Raises ResourceNotServed when the server does not serve it."""
        for refresh in (False, True):
            if refresh or api_version not in self._cache:
                self._cache[api_version] = await self._discover(api_version)
            for resource in self._cache[api_version]:
                if resource.ref.kind == kind:
                    return resource.ref
        other_versions = await self._list_versions(api_version.rpartition("/")[0], kind)
        hint = f"; it serves it in {', '.join(map(repr, other_versions))}" if other_versions else ""
        raise ResourceNotServed(f"the server does not serve kind {kind!r} in {api_version!r}{hint}")

    async def list_preferred_resources(self) -> list[ApiResource]:
        """Return every resource of the preferred versions, core first, groups by name."""
        groups = (await self._client.get_raw("/apis"))["groups"]
        versions = ["v1", *sorted(group["preferredVersion"]["groupVersion"] for group in groups)]
        resources = [await self._discover(version) for version in versions]
        return [resource for group in resources for resource in group]

    async def _list_versions(self, group: str, kind: str) -> list[str]:
        """Return the versions of a group that have a kind, in the server's order; the group without a name has only one."""
        try:
            versions = (await self._client.get_raw(f"/apis/{group}"))["versions"] if group else []
        except ResourceNotServed:
            return []
        names = [item["groupVersion"] for item in versions]
        return [name for name in names if any(resource.ref.kind == kind for resource in await self._discover(name))]

    async def _discover(self, api_version: str) -> tuple[ApiResource, ...]:
        path = f"/apis/{api_version}" if "/" in api_version else f"/api/{api_version}"
        try:
            response = await self._client.get_raw(path)
        except ResourceNotServed:  # nobody serves the group, or no longer that version
            return ()
        group, _, version = api_version.rpartition("/")
        return tuple(
            _parse_resource(group, version, entry) for entry in response["resources"] if "/" not in entry["name"]
        )


def _parse_resource(group: str, version: str, entry: dict[str, Any]) -> ApiResource:
    ref = ResourceRef(group, version, entry["name"], entry["kind"], namespaced=entry["namespaced"])
    return ApiResource(
        ref, entry.get("singularName", ""), tuple(entry.get("shortNames", ())), frozenset(entry.get("verbs", ()))
    )
