"""The kinds that an API serves and the names that people call them by: plural, singular, kind, short name, category.

Owns what a word means where several groups have it: our own groups first, then the server's order. Never guesses.
"""

from __future__ import annotations

import difflib
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from cli.api.connection import CommandError
from kube.client import Client
from kube.discovery import ApiResource, Discovery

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


class ResourceMapper:
    """What the server serves, in the order in which words are looked up."""

    def __init__(self, kinds: Iterable[ApiResource]) -> None:
        self._kinds = sorted(kinds, key=lambda kind: not _is_dns_api(kind))

    @classmethod
    async def discover(cls, client: Client) -> ResourceMapper:
        """Ask the server, in two requests where it has aggregated discovery. Raises KubeError."""
        return cls(await Discovery(client).list_preferred_resources())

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
        lines += [f"  {_format_resource(kind)}" for kind in listed if _is_dns_api(kind)]
        lines += [f"  {', '.join(_format_resource(kind) for kind in listed if not _is_dns_api(kind))}"]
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


def _is_dns_api(kind: ApiResource) -> bool:
    return f".{kind.ref.group}".endswith(f".{API_GROUP}")


def _format_resource(kind: ApiResource) -> str:
    return f"{kind.ref.plural} ({', '.join(kind.short_names)})" if kind.short_names else kind.ref.plural


def complete_resource_type(incomplete: str) -> list[str]:
    """Return the types of our own that a half-written word may mean; asks no API, so that a shell has them at once."""
    return [each for each in COMPLETION_TYPES if each.startswith(incomplete)]
