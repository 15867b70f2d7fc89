"""Validation of a Zone's `spec.sources`, `spec.include` and `spec.reverse`."""

from collections.abc import Callable, Iterator
from enum import StrEnum
from functools import partial
from typing import Final

from controllers.api.pattern import Pattern, PatternError
from controllers.api.record_withdrawal import is_canonical_address
from controllers.api.reverse import MAX_FORWARD_ZONES
from controllers.api.traits import traits_of
from controllers.api.translation import PORTABLE_TTLS_S
from controllers.api.ttl import AUTOMATIC_TTL
from controllers.api.zone_sources import (
    ANY,
    MAX_LIST_ITEMS,
    MAX_SELECTORS,
    PRIVATE,
    ROUTE_KINDS,
    AddressFamily,
    ParentKind,
    ServiceType,
    SourceKind,
    parse_networks,
    unsupported_defaults,
)
from controllers.core.providercontract.field import require_items, require_object_name, validate_integer
from lib.base.field import Field, FieldError, FieldErrorType, require_object, require_string, validate_enum
from lib.zonemodel.name import validate_domain_name
from lib.zonemodel.records import MAX_TTL_S
from lib.zonemodel.reverse import is_reverse_domain

EXPECTED_NETWORK: Final = f"{PRIVATE}, an IP address, or a network without host bits such as 10.0.0.0/8"
EXPECTED_TARGET: Final = "an IP address in canonical form, or a lowercase hostname without a trailing dot"
MAX_PATTERN_INSTRUCTIONS: Final = 8192
"""The combined RE2 program size of a list of patterns, which bounds the cost of matching a hostname."""
_KINDS_BY_FIELD: Final = {
    "ingressClasses": {
        SourceKind.INGRESS,
        SourceKind.INGRESS_ROUTE,
        SourceKind.INGRESS_ROUTE_TCP,
        SourceKind.INGRESS_ROUTE_UDP,
    },
    "serviceTypes": {SourceKind.SERVICE},
    "gateways": set(ROUTE_KINDS),
    "gatewayLabels": set(ROUTE_KINDS),
    "parentKinds": set(ROUTE_KINDS),
    "annotations": set(SourceKind) - {SourceKind.ENDPOINT_RECORD_SET},
}

type Validator = Callable[[Field], Iterator[FieldError]]


def validate_sources(sources: Field, validate_labels: Validator) -> Iterator[FieldError]:
    """Validate `spec.sources`. `validate_labels` checks a label selector."""

    def validate_selector(selector: Field) -> Iterator[FieldError]:
        yield from require_object(selector, "an object with fields such as kinds, ingressClasses, gateways or labels")
        for name, choices in (("kinds", SourceKind), ("serviceTypes", ServiceType), ("parentKinds", ParentKind)):
            yield from _validate_list(selector.child(name), MAX_LIST_ITEMS, partial(_validate_choice, choices))
        for name in ("ingressClasses", "namespaces"):
            yield from _validate_list(selector.child(name), MAX_LIST_ITEMS, require_object_name)
        yield from _validate_list(selector.child("gateways"), MAX_LIST_ITEMS, _validate_gateway)
        for name in ("labels", "annotations", "gatewayLabels"):
            if selector.child(name).present:
                yield from validate_labels(selector.child(name))
        yield from _validate_can_match(selector)

    yield from _validate_list(sources.child("select"), MAX_SELECTORS, validate_selector)
    yield from _validate_list(sources.child("fallback"), MAX_SELECTORS, validate_selector)
    if sources.child("excludeNetworks").value != []:  # An empty list lets a public Zone have private addresses.
        yield from _validate_list(sources.child("excludeNetworks"), MAX_LIST_ITEMS, _validate_network)
    yield from _validate_patterns(sources.at("hostnames.include"))
    yield from _validate_patterns(sources.at("hostnames.exclude"))
    yield from _validate_defaults(sources.child("defaults"))


def validate_provider_defaults(spec: Field) -> Iterator[FieldError]:
    """Reject the source defaults that neither a Zone's provider nor that of one of its moves can honor."""
    defaults = spec.at("sources.defaults")
    providers = [each.at("provider.name").text or "" for each in (spec, *spec.child("moves").items())]
    for name in unsupported_defaults(providers[0]):
        if defaults.child(name).value and all(name in unsupported_defaults(each) for each in providers):
            expected = f"no value, because {providers[0]} does not support this default"
            yield defaults.child(name).error(expected, FieldErrorType.FORBIDDEN)
    ttl_s = defaults.child("ttl").integer or AUTOMATIC_TTL
    all_have_automatic_ttl = all(traits_of(each).has_automatic_ttl for each in providers)
    if all_have_automatic_ttl and ttl_s != AUTOMATIC_TTL and ttl_s not in PORTABLE_TTLS_S:
        allowed = f"{AUTOMATIC_TTL} for automatic, or {PORTABLE_TTLS_S[0]} to {PORTABLE_TTLS_S[-1]} at Cloudflare"
        yield defaults.child("ttl").error(allowed)


def validate_include(include: Field, zone_name: str | None) -> Iterator[FieldError]:
    if not include.present:
        return
    name = include.child("name")
    yield from require_object_name(name)
    if name.present and name.text == zone_name:
        yield name.error("the name of another Zone")


def validate_reverse(spec: Field) -> Iterator[FieldError]:
    reverse = spec.child("reverse")
    if not reverse.present:
        return
    if not is_reverse_domain(spec.child("domainName").text or ""):
        yield reverse.error("no value, because the domain is not in in-addr.arpa or ip6.arpa", FieldErrorType.FORBIDDEN)
    elif spec.child("secondary").present or spec.child("catalog").value:
        yield reverse.error("no value in a secondary or catalog zone", FieldErrorType.FORBIDDEN)
    yield from _validate_list(reverse.child("zones"), MAX_FORWARD_ZONES, require_object_name)


def _validate_list(field: Field, limit: int, validate_item: Validator) -> Iterator[FieldError]:
    """Validate an optional list. An empty one is rejected, because it could mean either all or none."""
    if not field.present:
        return
    items = yield from require_items(field, "a list with 1 or more items, or no value", limit)
    for item in items:
        yield from validate_item(item)


def _validate_choice(choices: type[StrEnum], field: Field) -> Iterator[FieldError]:
    yield from require_string(field, f"one of {', '.join(choices)}")
    yield from validate_enum(field, list(choices))


def _validate_gateway(gateway: Field) -> Iterator[FieldError]:
    name, namespace = gateway.child("name"), gateway.child("namespace")
    if name.text != ANY:
        yield from require_object_name(name)
    if namespace.present and namespace.text != ANY:
        yield from require_object_name(namespace)


def _validate_patterns(patterns: Field) -> Iterator[FieldError]:
    sizes = []

    def validate_pattern(pattern: Field) -> Iterator[FieldError]:
        yield from require_string(pattern, "an RE2 pattern")
        try:
            sizes.append(Pattern(pattern.text or "").size)
        except PatternError as error:
            yield pattern.error(f"a valid RE2 pattern ({error})")

    yield from _validate_list(patterns, MAX_LIST_ITEMS, validate_pattern)
    if sum(sizes) > MAX_PATTERN_INSTRUCTIONS:
        yield patterns.error(f"at most {MAX_PATTERN_INSTRUCTIONS} RE2 instructions in total", FieldErrorType.TOO_LONG)


def _validate_defaults(defaults: Field) -> Iterator[FieldError]:
    targets = defaults.child("targets")

    def validate_target(target: Field) -> Iterator[FieldError]:
        text = target.text or ""
        if is_canonical_address(text):
            return
        is_malformed_address = text.replace(".", "").isdecimal()
        if is_malformed_address or validate_domain_name(text):
            yield target.error(EXPECTED_TARGET)
        elif targets.size > 1:
            yield target.error("an IP address, because a hostname must be the only target")

    yield from _validate_list(targets, MAX_LIST_ITEMS, validate_target)
    if defaults.child("overrideAddresses").value and not targets.present:
        yield targets.error("the targets that overrideAddresses applies", FieldErrorType.REQUIRED)
    families = defaults.child("addressFamilies")
    yield from _validate_list(families, len(AddressFamily), partial(_validate_choice, AddressFamily))
    yield from validate_integer(defaults.child("ttl"), 1, MAX_TTL_S)


def _validate_network(network: Field) -> Iterator[FieldError]:
    try:
        parse_networks(network.text or "")
    except ValueError:
        yield network.error(EXPECTED_NETWORK)


def _validate_can_match(selector: Field) -> Iterator[FieldError]:
    """Reject fields that exclude each other. The author most likely meant them as alternatives."""
    listed = {each.text for each in selector.child("kinds").items()}
    kinds = set(listed or SourceKind)
    narrowing = [name for name in _KINDS_BY_FIELD if selector.child(name).present]
    for name in narrowing:
        kinds &= _KINDS_BY_FIELD[name]
    if not kinds or (listed and kinds != listed):
        yield selector.error(
            f"fields that one source can match together, but only some kinds match {' or '.join(narrowing)} "
            "(write alternatives as separate selectors)"
        )
