"""Translation of a RecordSet's spec from one provider to another, for views and moves."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from controllers.api.meta import ProviderRef
from controllers.api.record_set import RecordSetSpec
from controllers.api.routing import ROUTING, Routing, WeightedRouting, parse_routing
from controllers.api.traits import Aliases, traits_of
from controllers.api.ttl import DEFAULT_TTL_S
from zonemodel.name import APEX
from zonemodel.records import RecordType

_PORTABLE_OPTIONS: Final = frozenset({"proxied", "ttl", "comment", "tags"})
"""Options of one provider without which the records mean the same at another, apart from the provider's proxy."""
PORTABLE_TTLS_S: Final = range(60, 86400 + 1)
"""The TTLs that every built-in provider accepts."""


def translate_spec(spec: RecordSetSpec, provider: ProviderRef) -> RecordSetSpec | None:
    """Return the same records in the terms of `provider`, or None if it cannot express them.

    An adoption is about the records at one provider, so it is not translated.
    """
    if spec.provider == provider:
        return spec
    options = spec.options or {}
    is_flattened = spec.type is RecordType.CNAME and spec.name == APEX
    if is_flattened or not options.keys() <= _PORTABLE_OPTIONS | {"alias", ROUTING}:
        return None
    update: dict[str, Any] = {"provider": provider, "ttl": spec.ttl or DEFAULT_TTL_S, "options": None, "adoption": None}
    if ROUTING in options:
        if "alias" in options or not _supports_routing(provider, options[ROUTING]):
            return None
        update["options"] = {ROUTING: options[ROUTING]}
    if "alias" in options:
        target = options["alias"].get("dnsName") if isinstance(options["alias"], Mapping) else None
        if traits_of(provider.name).aliases is not Aliases.BY_NAME or not target:
            return None
        update["options"] = {"alias": {"dnsName": target}}
    return spec.model_copy(update=update)


def translate_exactly(spec: RecordSetSpec, provider: ProviderRef) -> RecordSetSpec | None:
    """Like `translate_spec`, but refuse to drop a proxy. In public, that would disclose the addresses behind it."""
    loses_proxy = spec.provider != provider and (spec.options or {}).get("proxied")
    return None if loses_proxy else translate_spec(spec, provider)


def restate(desired: RecordSetSpec, existing: RecordSetSpec) -> RecordSetSpec | None:
    """Return `desired` as an edit of a RecordSet that may name another of its zone's providers, which is immutable.

    Return None if that provider cannot express it, so that the RecordSet must be replaced.
    """
    if desired.provider == existing.provider:
        return desired
    records = desired.model_copy(update={"adoption": None})
    if translate_exactly(existing, desired.provider) == records:
        return existing
    # Admission applies the rules of the provider that the RecordSet names.
    if desired.ttl != existing.ttl and (desired.ttl or 0) not in PORTABLE_TTLS_S:
        return None
    restated = translate_exactly(desired, existing.provider)
    if restated is None or translate_exactly(restated, desired.provider) != records:
        return None
    return restated.model_copy(update={"adoption": existing.adoption})


def depends_on_provider(options: Mapping[str, Any] | None) -> bool:
    """Return whether generated records have a setting that only their author may drop, because it can hide addresses."""
    return options is not None and bool(options.get("proxied") or options.get("providerSpecific"))


def _supports_routing(provider: ProviderRef, routing: Mapping[str, Any]) -> bool:
    """Return whether another provider's routing means the same here: health checks do, and weights may."""
    try:
        parse_routing(WeightedRouting if traits_of(provider.name).accepts_translated_weights else Routing, routing)
    except ValueError:
        return False
    return True
