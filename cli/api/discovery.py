"""The kinds that an API serves and the names that people call them by: plural, singular, kind, short name, category.

Owns what a word means where several groups have it: our own groups first, then the server's order. Never guesses.
"""

from __future__ import annotations

import asyncio
import difflib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from cli.api.connection import CommandError
from kube.client import Client
from kube.discovery import Discovery
from kube.objects import ResourceRef

API_GROUP: Final = "dns.appthrust.io"
COMPLETION_TYPES: Final = (
    "zones",
    "recordsets",
    "zoneclasses",
    "zoneunits",
    "providers",
    "hostedzones",
    "recordwithdrawals",
    "recordwithdrawalwaivers",
    "endpointrecordsets",
    "route53identities",
    "cloudflareidentities",
)
"""What shells offer; the server has more."""
_AGGREGATED_DISCOVERY: Final = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,application/json"


@dataclass(frozen=True, slots=True)
class ApiResource:
    """One served resource and its names."""

    ref: ResourceRef
    singular: str
    short_names: tuple[str, ...] = ()
    categories: tuple[str, ...] = ()
    verbs: frozenset[str] = frozenset()

    @property
    def label(self) -> str:
        """What results call the kind: `zone.dns.appthrust.io`."""
        name = self.singular or self.ref.kind.lower()
        return f"{name}.{self.ref.group}" if self.ref.group else name

    @property
    def is_dns_api(self) -> bool:
        """Whether the kind belongs to this product."""
        return self.ref.group == API_GROUP or self.ref.group.endswith(f".{API_GROUP}")

    def matches_name(self, name: str, names: Iterable[str]) -> bool:
        """Whether `name` is one of `names`, alone or with the group or version and group behind it."""
        ref = self.ref
        suffixes = ("", f".{ref.group}", f".{ref.version}.{ref.group}") if ref.group else ("", f".{ref.version}")
        return any(name == each + suffix for each in names if each for suffix in suffixes)


class ResourceMapper:
    """What the server serves, in the order in which words are looked up."""

    def __init__(self, kinds: Iterable[ApiResource]) -> None:
        self._kinds = sorted(kinds, key=lambda kind: not kind.is_dns_api)

    @classmethod
    async def discover(cls, client: Client) -> ResourceMapper:
        """Ask the server, in two requests where it has aggregated discovery. Raises KubeError."""
        documents = await asyncio.gather(
            *(client.get_raw(path, accept=_AGGREGATED_DISCOVERY) for path in ("/api", "/apis"))
        )
        if all(document.get("kind") == "APIGroupDiscoveryList" for document in documents):
            return cls(kind for document in documents for kind in _parse_discovery(document))
        served = await Discovery(client).list_preferred_resources()
        return cls(ApiResource(each.ref, each.singular, each.short_names, (), each.verbs) for each in served)

    def resolve(self, arg: str) -> list[ApiResource]:
        """Return the kind that a word names, or the kinds of the category. Raises CommandError, which lists what there is."""
        name = arg.lower()
        for kind in self._kinds:
            if kind.matches_name(name, (kind.ref.plural, kind.singular, kind.ref.kind.lower())):
                return [kind]
        for kind in self._kinds:
            if kind.matches_name(name, kind.short_names):
                return [kind]
        if found := [kind for kind in self._kinds if name in kind.categories]:
            return found
        raise CommandError(self._unknown_type_message(arg))

    def for_kind(self, api_version: str, kind: str) -> ApiResource:
        """Return the kind that a manifest names, in the version that the server prefers. Raises CommandError."""
        group = api_version.rpartition("/")[0]
        for each in self._kinds:
            if (each.ref.group, each.ref.kind) == (group, kind):
                return each
        raise CommandError(f"the API does not serve kind {kind!r} in {api_version!r}")

    def _unknown_type_message(self, arg: str) -> str:
        listed = [kind for kind in self._kinds if "list" in kind.verbs]
        names = sorted({name for kind in listed for name in (kind.ref.plural, kind.singular, *kind.short_names)})
        close = difflib.get_close_matches(arg.lower(), names, 1)
        hint = f"; did you mean {close[0]}?" if close else ""
        lines = [f"the API has no kind {arg!r}{hint}", "it has:"]
        lines += [f"  {_format_resource(kind)}" for kind in listed if kind.is_dns_api]
        lines += [f"  {', '.join(_format_resource(kind) for kind in listed if not kind.is_dns_api)}"]
        return "\n".join(lines)


@dataclass(frozen=True, slots=True)
class ResourceArg:
    """A kind, or one object of it."""

    kind: ApiResource
    name: str = ""


def parse_resource_args(kinds: ResourceMapper, args: Sequence[str]) -> list[ResourceArg]:
    """Return what `TYPE[,TYPE…] [NAME…]` or `TYPE/NAME…` names, each once. Raises CommandError."""
    if not args:
        raise CommandError("name what is wanted: TYPE, TYPE NAME or TYPE/NAME, such as zones or zone/example")
    slashed = [arg for arg in args if "/" in arg]
    if slashed and len(slashed) < len(args):
        raise CommandError(
            f"found {slashed[0]!r} beside a name without a type: give TYPE NAME… or TYPE/NAME…, not both"
        )
    if slashed:
        return list(dict.fromkeys(resource_arg for arg in args for resource_arg in _parse_type_and_name(kinds, arg)))
    if "" in args:
        raise CommandError("found an empty word, allowed are types and names")
    found = [kind for arg in args[0].split(",") if arg for kind in kinds.resolve(arg)]
    return list(dict.fromkeys(ResourceArg(kind, name) for kind in found for name in args[1:] or [""]))


def _parse_type_and_name(kinds: ResourceMapper, arg: str) -> Iterator[ResourceArg]:
    kind, _, name = arg.partition("/")
    if not kind or not name or "/" in name:
        raise CommandError(f"found {arg!r}, allowed is TYPE/NAME, such as zone/example")
    yield from (ResourceArg(each, name) for each in kinds.resolve(kind))


def _parse_discovery(document: Mapping[str, Any]) -> Iterator[ApiResource]:
    for group in document.get("items") or ():
        seen = set()
        for version in group.get("versions") or ():
            for entry in version.get("resources") or ():
                if entry["resource"] not in seen and "responseKind" in entry:
                    seen.add(entry["resource"])
                    yield _parse_resource(group["metadata"].get("name", ""), version["version"], entry)


def _parse_resource(group: str, version: str, entry: Mapping[str, Any]) -> ApiResource:
    namespaced = entry["scope"] == "Namespaced"
    ref = ResourceRef(group, version, entry["resource"], entry["responseKind"]["kind"], namespaced=namespaced)
    return ApiResource(
        ref,
        entry.get("singularResource") or "",
        tuple(entry.get("shortNames") or ()),
        tuple(entry.get("categories") or ()),
        frozenset(entry.get("verbs") or ()),
    )


def _format_resource(kind: ApiResource) -> str:
    return f"{kind.ref.plural} ({', '.join(kind.short_names)})" if kind.short_names else kind.ref.plural


def complete_resource_type(incomplete: str) -> list[str]:
    """Return the types of our own that a half-written word may mean; asks no API, so that a shell has them at once."""
    return [each for each in COMPLETION_TYPES if each.startswith(incomplete)]
