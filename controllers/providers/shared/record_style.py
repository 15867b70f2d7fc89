"""How a provider writes aliases and TTLs in a RecordSet, for the tools that generate RecordSets."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from zonemodel.records import MAX_TTL_S, RecordType


class UnsupportedAliasError(ValueError):
    """The provider cannot publish an alias. The message says why, and what to do instead."""


class ZoneIdRequiredError(UnsupportedAliasError):
    """The alias can be written only after the provider has created or adopted the zone."""


@dataclass(frozen=True, slots=True)
class AliasRequest:
    """A wish to answer with the addresses of another name.

    Attributes:
        type: A or AAAA.
        target: Absolute and lowercase, without a trailing dot.
        ttl_s: None leaves the TTL to the provider.
        zone: The Zone's manifest, with its status if it exists.
        settings: Further fields of `options.alias` that the source has. A provider uses those that it knows.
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
    """The defaults describe a provider that accepts every TTL and has no aliases.

    Attributes:
        build_alias: Returns the spec fields of an alias, including `type`. Raises UnsupportedAliasError.
        automatic_ttl_options: The `options` that let the provider choose the TTL. They exclude `spec.ttl`.
        automatic_ttl_s: The number that stands for an automatic TTL in the provider's zone files.
        rewrites_answers: Whether DNS answers differ from the values in a RecordSet's spec.
    """

    build_alias: Callable[[AliasRequest], dict[str, Any]] = _reject_alias
    min_ttl_s: int = 0
    max_ttl_s: int = MAX_TTL_S
    automatic_ttl_options: Mapping[str, Any] = field(default_factory=dict)
    automatic_ttl_s: int | None = None
    rewrites_answers: Callable[[Mapping[str, Any]], bool] = lambda _: False

    def without_automatic_ttl(self, options: Mapping[str, Any]) -> dict[str, Any]:
        """Return the options that remain when a RecordSet gets a TTL in seconds."""
        return {name: value for name, value in options.items() if name not in self.automatic_ttl_options}
