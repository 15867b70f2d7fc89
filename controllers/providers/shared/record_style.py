"""How each provider expresses aliases and TTLs in a RecordSet, for the commands that generate RecordSets."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from controllers.api.zone_unit import UnitRecordSet
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import MAX_TTL_S, RecordType


class UnsupportedAliasError(ValueError):
    """The provider cannot publish an alias. The message says why, and what to do instead."""


class ZoneIdRequiredError(UnsupportedAliasError):
    """The alias can be written only after the provider has created or adopted the zone."""


@dataclass(frozen=True, slots=True)
class AliasRequest:
    """An alias to convert into a provider's RecordSet fields. An alias answers with the addresses of another name.

    Attributes:
        type: A or AAAA.
        target: The other name. It is absolute and lowercase, without a trailing dot.
        ttl_s: The alias's TTL, or None to let the provider choose.
        zone: The manifest of the Zone, including its status if the Zone exists.
        settings: Further fields for `options.alias`, from the imported zone. A provider ignores the fields that it does
            not know.
    """

    type: RecordType
    target: str
    ttl_s: int | None
    zone: Mapping[str, Any]
    settings: Mapping[str, Any] = field(default_factory=dict)


def _reject_alias(request: AliasRequest) -> dict[str, Any]:
    raise UnsupportedAliasError(f"the provider has no aliases; use a CNAME, or the addresses of {request.target}")


@dataclass(frozen=True, slots=True)
class RecordStyle:
    """A description of how one provider expresses aliases and TTLs in a RecordSet's spec.

    The defaults describe a provider that accepts every TTL and has no aliases.

    Attributes:
        build_alias: Returns the spec fields of an alias, including `type`. Raises UnsupportedAliasError.
        automatic_ttl_options: The `options` that let the provider choose the TTL. A RecordSet with these options must
            not have `spec.ttl`.
        automatic_ttl_s: The number that means an automatic TTL in the provider's zone files.
        find_error: Returns why the controller would refuse an item that admission accepts, or empty text.
    """

    build_alias: Callable[[AliasRequest], dict[str, Any]] = _reject_alias
    min_ttl_s: int = 0
    max_ttl_s: int = MAX_TTL_S
    automatic_ttl_options: Mapping[str, Any] = field(default_factory=dict)
    automatic_ttl_s: int | None = None
    find_error: Callable[[UnitRecordSet, Fqdn], str] = lambda item, domain: ""

    def without_automatic_ttl(self, options: Mapping[str, Any]) -> dict[str, Any]:
        """Return `options` without the options that select an automatic TTL, for a RecordSet that gets `spec.ttl`."""
        return {name: value for name, value in options.items() if name not in self.automatic_ttl_options}
