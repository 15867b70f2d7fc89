"""The resource types that an API server offers, by the names that kubectl accepts for them."""

import difflib
from collections.abc import Iterable
from typing import Final

from dns_api.operations.output.errors import CommandError
from lib.kube.client import Client
from lib.kube.discovery import ApiResource, Discovery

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
    "updatekeys",
    "endpointrecordsets",
)
"""Resource types offered by shell completion, in addition to the providers' identities."""


class ResourceMapper:
    """A mapping from type names to API resources. The dns-api groups take precedence when a name is ambiguous."""

    def __init__(self, kinds: Iterable[ApiResource]) -> None:
        self._kinds = sorted(kinds, key=lambda kind: not _is_dns_api(kind))

    @classmethod
    async def discover(cls, client: Client) -> ResourceMapper:
        return cls(await Discovery(client).list_preferred_resources())

    def resolve(self, arg: str) -> list[ApiResource]:
        """Resolve a plural, singular, kind, short name or category. Raises CommandError if nothing matches."""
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
        """Return the preferred version of a kind. Raises CommandError if the kind is not served."""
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
        lines = [f"unknown resource type {arg!r}{hint}", "available types:"]
        lines += [f"  {_format_resource(kind)}" for kind in listed if _is_dns_api(kind)]
        lines += [f"  {', '.join(_format_resource(kind) for kind in listed if not _is_dns_api(kind))}"]
        return "\n".join(lines)


def _is_dns_api(kind: ApiResource) -> bool:
    return f".{kind.ref.group}".endswith(f".{API_GROUP}")


def _format_resource(kind: ApiResource) -> str:
    return f"{kind.ref.plural} ({', '.join(kind.short_names)})" if kind.short_names else kind.ref.plural


def complete_resource_type(incomplete: str) -> list[str]:
    """Complete a resource type from a static list, which avoids an API request."""
    from controllers.api.identities import IDENTITY_SECRET_REFS  # Only completion pays for this import.

    types = (*COMPLETION_TYPES, *(ref.plural for ref in IDENTITY_SECRET_REFS))
    return [each for each in types if each.startswith(incomplete)]
