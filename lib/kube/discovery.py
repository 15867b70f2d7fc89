"""API discovery: the resources that a server offers and their names."""

import asyncio
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from lib.kube.client import Client
from lib.kube.errors import ResourceNotServed
from lib.kube.objects import Manifest, ResourceRef

_AGGREGATED_DISCOVERY: Final = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,application/json"


@dataclass(frozen=True, slots=True)
class ApiResource:
    ref: ResourceRef
    singular: str
    short_names: tuple[str, ...] = ()
    categories: tuple[str, ...] = ()
    verbs: frozenset[str] = frozenset()

    @property
    def label(self) -> str:
        """The qualified singular name, such as `zone.dns.appthrust.io`."""
        name = self.singular or self.ref.kind.lower()
        return f"{name}.{self.ref.group}" if self.ref.group else name

    def matches_name(self, name: str, names: Iterable[str]) -> bool:
        """Return whether `name` is one of `names`, optionally followed by `.group` or `.version.group`."""
        ref = self.ref
        suffixes = ("", f".{ref.group}", f".{ref.version}.{ref.group}") if ref.group else ("", f".{ref.version}")
        return any(name == each + suffix for each in names if each for suffix in suffixes)


class Discovery:
    """A discovery client that caches each group version and refreshes it on a miss."""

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
        hint = f"; available in {', '.join(map(repr, other_versions))}" if other_versions else ""
        raise ResourceNotServed(f"the server does not serve kind {kind!r} in {api_version!r}{hint}")

    async def find_served_version(self, ref: ResourceRef) -> ResourceRef:
        """Return `ref` in the most preferred version of its named group that serves it, or unchanged if none does."""
        served = await self._list_versions(ref.group, ref.kind)
        return await self.resolve_kind(served[0], ref.kind) if served else ref

    async def list_preferred_resources(self) -> list[ApiResource]:
        """Return every resource in its preferred version, core group first. Uses aggregated discovery if available."""
        core, named = await asyncio.gather(
            *(self._client.get_raw(path, accept=_AGGREGATED_DISCOVERY) for path in ("/api", "/apis"))
        )
        if named.get("kind") == "APIGroupDiscoveryList":
            return [*_parse_discovery(core), *_parse_discovery(named)]
        groups = named["groups"]
        versions = ["v1", *sorted(group["preferredVersion"]["groupVersion"] for group in groups)]
        resources = [await self._discover(version) for version in versions]
        return [resource for group in resources for resource in group]

    async def _list_versions(self, group: str, kind: str) -> list[str]:
        """Return the versions of a named group that serve `kind`, in order of preference."""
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
        except ResourceNotServed:
            return ()
        group, _, version = api_version.rpartition("/")
        return tuple(
            _parse_resource(group, version, entry) for entry in response["resources"] if "/" not in entry["name"]
        )


async def list_in_any_version(client: Client, ref: ResourceRef) -> Sequence[Manifest]:
    """List a kind in all namespaces, in another version if the server lacks that of `ref`.

    The CRD of another project, such as TLSRoute, can be older than v1. Raises ResourceNotServed if no version is served.
    """
    try:
        return (await client.list(ref)).items
    except ResourceNotServed:
        served = await Discovery(client).find_served_version(ref)
        if served == ref:
            raise
    return (await client.list(served)).items


def _parse_discovery(document: Mapping[str, Any]) -> Iterator[ApiResource]:
    for group in document.get("items") or ():
        seen = set()
        for version in group.get("versions") or ():
            for entry in version.get("resources") or ():
                if entry["resource"] not in seen and "responseKind" in entry:
                    seen.add(entry["resource"])
                    yield _parse_resource(group["metadata"].get("name", ""), version["version"], entry)


def _parse_resource(group: str, version: str, entry: Mapping[str, Any]) -> ApiResource:
    """Parse an entry of either an aggregated or a per-version discovery document."""
    if "responseKind" in entry:
        plural, kind, namespaced = entry["resource"], entry["responseKind"]["kind"], entry["scope"] == "Namespaced"
    else:
        plural, kind, namespaced = entry["name"], entry["kind"], entry["namespaced"]
    return ApiResource(
        ResourceRef(group, version, plural, kind, namespaced=namespaced),
        entry.get("singularResource") or entry.get("singularName") or "",
        tuple(entry.get("shortNames") or ()),
        tuple(entry.get("categories") or ()),
        frozenset(entry.get("verbs") or ()),
    )
