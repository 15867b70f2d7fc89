"""Translate a RecordSet's spec from one provider to another.

That is needed when a view includes a Zone of another provider, and when a zone moves. For example, a Route 53 alias
becomes a hosted alias with the same `dnsName`. It cannot be translated for Cloudflare, which has no aliases.
"""

from collections.abc import Mapping
from typing import Any, Final

from controllers.api.meta import ProviderRef
from controllers.api.record_set import RecordSetSpec
from controllers.api.routing import ROUTING, Routing, WeightedRouting, parse_routing
from controllers.api.traits import Aliases, traits_of
from controllers.api.ttl import DEFAULT_TTL_S
from lib.zonemodel.name import APEX
from lib.zonemodel.records import RecordType

_PORTABLE_OPTIONS: Final = frozenset({"proxied", "ttl", "comment", "tags"})
"""The provider options that a translation may drop. Except for `proxied`, dropping them changes no record values."""
PORTABLE_TTLS_S: Final = range(60, 86400 + 1)
"""The TTLs that every built-in provider accepts."""


def translate_spec(spec: RecordSetSpec, provider: ProviderRef) -> RecordSetSpec | None:
    """Return a spec that declares the same records for `provider`, or None if that provider cannot express them.

    A translation drops `spec.adoption`, because that field refers to existing records at the original provider.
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
    """Like `translate_spec`, but return None if the translation would drop `options.proxied`.

    Without the proxy, a public zone would disclose the addresses of the servers behind the proxy.
    """
    loses_proxy = spec.provider != provider and (spec.options or {}).get("proxied")
    return None if loses_proxy else translate_spec(spec, provider)


def restate(desired: RecordSetSpec, existing: RecordSetSpec) -> RecordSetSpec | None:
    """Return the spec with which an `existing` RecordSet declares the `desired` records without changing its provider.

    `spec.provider` is immutable. After a zone has moved, an existing RecordSet can still name the old provider, while
    `desired` names the new one. Return None if the provider of `existing` cannot express the desired records. The
    RecordSet must then be replaced instead of edited.
    """
    if desired.provider == existing.provider:
        return desired
    records = desired.model_copy(update={"adoption": None})
    if translate_exactly(existing, desired.provider) == records:
        return existing
    # Admission validates the edit by the rules of the provider that `existing` names. So a new TTL is safe only if
    # every built-in provider accepts it.
    if desired.ttl != existing.ttl and (desired.ttl or 0) not in PORTABLE_TTLS_S:
        return None
    restated = translate_exactly(desired, existing.provider)
    if restated is None or translate_exactly(restated, desired.provider) != records:
        return None
    return restated.model_copy(update={"adoption": existing.adoption})


def depends_on_provider(options: Mapping[str, Any] | None) -> bool:
    """Return whether the options of generated records set `proxied` or `providerSpecific`.

    Such an option can hide the real addresses. A zone move must not drop it, so only the source's author can remove it.
    """
    return options is not None and bool(options.get("proxied") or options.get("providerSpecific"))


def _supports_routing(provider: ProviderRef, routing: Mapping[str, Any]) -> bool:
    """Return whether an `options.routing` that was written for another provider means the same at `provider`.

    Health checks and backups count as portable, without a check that the provider has routing at all. Weights count
    only if the provider has the trait `accepts_translated_weights`.
    """
    try:
        parse_routing(WeightedRouting if traits_of(provider.name).accepts_translated_weights else Routing, routing)
    except ValueError:
        return False
    return True
