"""The choice of the Zones in which a hostname is published, and of the targets that each of them gets.

A domain can have several Zones, such as a public and an internal one. Whenever it is unclear whether a source belongs in
a Zone, the Zone keeps the records that it has: a guess could publish a private address or delete a public one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import IntEnum
from itertools import chain, islice
from typing import Final

from controllers.api.condition import Condition, ConditionStatus, ConditionType, find_condition
from controllers.api.endpoint import (
    MAX_TARGETS,
    EndpointRecordSet,
    EndpointTarget,
    HostnameSpec,
    Origin,
    PlacementReason,
    TargetType,
    merge_options,
)
from controllers.api.endpoint_group import MANAGED_BY_LABEL
from controllers.api.meta import selector_matches
from controllers.api.zone import Zone
from controllers.api.zone_sources import ALL_SOURCES, SourceKind, SourceSelector, ZoneSources
from kube.objects import ObjectKey
from kube.text import format_list

MAX_ZONES_PER_DOMAIN: Final = 8
"""Bounds the work and the status for each hostname."""
MAX_LISTED: Final = 3
_OWNER_KINDS: Final = set(SourceKind) - {SourceKind.ENDPOINT_RECORD_SET}
SOURCE_MANAGERS: Final = frozenset(f"dns-api-{kind.lower()}" for kind in _OWNER_KINDS)
"""The managed-by labels of the EndpointRecordSets that sources generate."""
PUBLISHED: Final = frozenset({PlacementReason.SELECTED, PlacementReason.FALLBACK, PlacementReason.DEFAULT})
UNDECIDED: Final = frozenset({PlacementReason.AMBIGUOUS, PlacementReason.SOURCE_UNKNOWN})
_MATCH_ALL: Final = SourceSelector()


def domain_suffixes(hostname: str) -> Iterator[str]:
    """Yield the hostname and its parent domains, longest first, omitting a wildcard label."""
    rest = hostname.removeprefix("*.")
    while rest:
        yield rest
        _, _, rest = rest.partition(".")


def candidate_zones(hostname: str, zones_for_domain: Callable[[str], Iterable[Zone]]) -> list[Zone]:
    """Return the Zones of the longest matching domain, ordered by creation time, namespace and name."""
    for domain in domain_suffixes(hostname):
        found = sorted(zones_for_domain(domain), key=lambda zone: (zone.meta.creation_timestamp, zone.key))
        if found:
            return found
    return []


def usable_zones(hostname: str, zones_for_domain: Callable[[str], Iterable[Zone]]) -> list[Zone]:
    """Return the usable Zones of the longest matching domain that has any, oldest first."""
    found = candidate_zones(hostname, lambda domain: filter(is_usable, zones_for_domain(domain)))
    # A secondary zone is chosen only if there is no other, so that its rejection tells the user why.
    return [zone for zone in found if zone.spec.read_only_reason is None] or found


def is_usable(zone: Zone) -> bool:
    """Return whether a Zone is neither terminating nor rejected. One with no Accepted condition yet is usable."""
    return not zone.deleting and find_zone_rejection(zone) is None


def find_zone_rejection(zone: Zone) -> Condition | None:
    """Return the Zone's Accepted=False condition if it applies to the current generation."""
    found = find_condition(zone.status.conditions, ConditionType.ACCEPTED)
    if found is None or found.observed_generation != zone.meta.generation:
        return None
    return found if found.status is ConditionStatus.FALSE else None


@dataclass(frozen=True, slots=True)
class Claim:
    """What one endpoint requests for a hostname. `origins` is empty if its source has not described itself yet."""

    endpoint: ObjectKey
    spec: HostnameSpec
    origins: tuple[Origin, ...]

    @classmethod
    def of(cls, endpoint: EndpointRecordSet, hostname: str) -> Claim:
        spec, labels = endpoint.spec.by_hostname[hostname], endpoint.meta.labels
        origins = spec.origins or ()
        if not origins and labels.get(MANAGED_BY_LABEL) not in SOURCE_MANAGERS:
            origins = (Origin(kind=SourceKind.ENDPOINT_RECORD_SET, labels=dict(labels)),)
        return cls(endpoint.key, spec, origins)

    @property
    def is_declared(self) -> bool:
        return any(not each.inferred for each in self.origins)

    @property
    def is_inferred(self) -> bool:
        return any(each.inferred for each in self.origins)


@dataclass(frozen=True, slots=True)
class Verdict:
    """Whether a Zone publishes an endpoint's claim, and why. `targets` are those that the claim contributes."""

    reason: PlacementReason
    message: str
    targets: tuple[EndpointTarget, ...] = ()


@dataclass(frozen=True, slots=True)
class Placement:
    """A hostname in one Zone, with a verdict for each endpoint that lists it.

    Attributes:
        spec: What to publish, or None if nothing is to be written.
        hold: Why the Zone must keep the records that it has, if it must.
    """

    zone: Zone
    verdicts: Mapping[ObjectKey, Verdict] = field(default_factory=dict)
    spec: HostnameSpec | None = None
    hold: Verdict | None = None

    @property
    def is_vacant(self) -> bool:
        """Whether the hostname does not belong in the Zone."""
        return self.spec is None and self.hold is None


def place(zone: Zone, zones_of_domain: Sequence[Zone], claims: Sequence[Claim]) -> Placement:
    """Decide what a Zone publishes for a hostname. `claims` are in order of precedence."""
    claims = [_narrow_to_gateways(zone, zones_of_domain, each) for each in claims]
    verdicts = {each.endpoint: _select(zone, zones_of_domain, each) for each in claims}
    for verdict in verdicts.values():
        if verdict.reason in UNDECIDED:
            return Placement(zone, verdicts, hold=verdict)

    admitted = []
    for claim in claims:
        if verdicts[claim.endpoint].reason in PUBLISHED:
            verdict = verdicts[claim.endpoint] = _filter_addresses(zone, claim, verdicts[claim.endpoint])
            if verdict.reason in PUBLISHED:
                admitted.append(claim)
    specs = []
    for claim in admitted:
        verdict = verdicts[claim.endpoint]
        specs.append(claim.spec.model_copy(update={"targets": verdict.targets}))
    preferred = _apply_precedence(admitted, specs, verdicts)
    return Placement(zone, verdicts, merge_sources(preferred) if preferred else None)


def _narrow_to_gateways(zone: Zone, zones_of_domain: Sequence[Zone], claim: Claim) -> Claim:
    """Return a route's claim with only the Gateways that a Zone selects, and their targets.

    A route can be attached to a public and an internal Gateway, whose addresses belong in different Zones.
    """
    if len(claim.origins) < 2:
        return claim
    by_reason: dict[PlacementReason, list[Origin]] = {}
    for origin in claim.origins:
        verdict = _select(zone, zones_of_domain, replace(claim, origins=(origin,)))
        by_reason.setdefault(verdict.reason, []).append(origin)
    best_first = (PlacementReason.SELECTED, PlacementReason.DEFAULT, PlacementReason.FALLBACK)
    selected = next((by_reason[each] for each in best_first if each in by_reason), None)
    if selected is None:
        return claim
    declared = [each for each in selected if not each.inferred]
    origins = tuple(declared or selected)
    targets = _gateway_targets(origins, claim.spec.targets or ())
    return replace(claim, spec=claim.spec.model_copy(update={"targets": targets}), origins=origins)


def _gateway_targets(origins: Sequence[Origin], targets: Sequence[EndpointTarget]) -> tuple[EndpointTarget, ...]:
    """Return the addresses of all these Gateways, or only the first Gateway's target if that is a hostname."""
    by_value = {each.value: each for each in targets}
    groups = [[by_value[value] for value in each.targets or by_value if value in by_value] for each in origins]
    if any(each.type is TargetType.HOSTNAME for each in groups[0]):
        return tuple(groups[0])
    merged = set(chain.from_iterable(groups))
    return tuple(each for each in targets if each in merged and each.type is TargetType.IP_ADDRESS)


class _Match(IntEnum):
    """The result of a list of selectors."""

    NO = 0
    UNKNOWN = 1
    YES = 2


def _select(zone: Zone, zones_of_domain: Sequence[Zone], claim: Claim) -> Verdict:
    if len(zones_of_domain) > MAX_ZONES_PER_DOMAIN:
        message = f"{zone.spec.domain_name} has more than {MAX_ZONES_PER_DOMAIN} Zones. Delete some of them."
        return Verdict(PlacementReason.AMBIGUOUS, message)
    sources = _sources_of(zone)
    if not sources.has_selectors:
        return _select_by_default(zones_of_domain, claim)
    for name, selectors, reason in (
        ("select", sources.select, PlacementReason.SELECTED),
        ("fallback", sources.fallback, PlacementReason.FALLBACK),
    ):
        match = _match(selectors or (), zone, claim)
        if match is _Match.YES:
            return Verdict(reason, f"The source matches spec.sources.{name}.")
        if match is _Match.UNKNOWN:
            return _unknown_source(zone, claim)
    return Verdict(PlacementReason.NOT_SELECTED, f"No selector in spec.sources matches {_describe(claim)}.")


def _select_by_default(zones_of_domain: Sequence[Zone], claim: Claim) -> Verdict:
    """Decide for a Zone without selectors, which gets the sources that no other Zone names."""
    # A rejected or terminating Zone counts too. Its sources must not become public because it has a problem.
    for other in zones_of_domain:
        specific = [each for each in _sources_of(other).select or () if each != _MATCH_ALL]
        match = _match(specific, other, claim)
        if match is _Match.YES:
            return Verdict(
                PlacementReason.NOT_SELECTED, f"It has no selector, and Zone {other.key} selects the source."
            )
        if match is _Match.UNKNOWN:
            return _unknown_source(other, claim)
    writable = [each for each in zones_of_domain if is_usable(each) and each.spec.read_only_reason is None]
    rivals = [each.key for each in writable if not _sources_of(each).has_selectors]
    if len(rivals) > 1:
        names = format_list(sorted(rivals), MAX_LISTED)
        message = f"Zones {names} have the same domain and no selector. Set spec.sources.select in them."
        return Verdict(PlacementReason.AMBIGUOUS, message)
    return Verdict(PlacementReason.DEFAULT, "It has no selector, and no other Zone selects the source.")


def _unknown_source(zone: Zone, claim: Claim) -> Verdict:
    message = (
        f"The selectors of Zone {zone.key} cannot be applied, because EndpointRecordSet {claim.endpoint} "
        "does not name its source. Enable that source, and correct any warnings that it reports."
    )
    return Verdict(PlacementReason.SOURCE_UNKNOWN, message)


def _match(selectors: Sequence[SourceSelector], zone: Zone, claim: Claim) -> _Match:
    if _MATCH_ALL in selectors:
        return _Match.YES
    if selectors and not claim.origins:
        return _Match.UNKNOWN
    is_match = any(_matches_origin(each, zone, origin) for each in selectors for origin in claim.origins)
    return _Match.YES if is_match else _Match.NO


def _matches_origin(selector: SourceSelector, zone: Zone, origin: Origin) -> bool:
    if selector.kinds and origin.kind not in selector.kinds:
        return False
    if selector.parent_kinds and origin.parent_kind not in selector.parent_kinds:
        return False
    if selector.ingress_classes and origin.ingress_class not in selector.ingress_classes:
        return False
    gateways = [str(each.resolve_key(zone.meta.namespace)) for each in selector.gateways or ()]
    if gateways and origin.gateway not in gateways:
        return False
    return selector.labels is None or selector_matches(selector.labels, origin.labels or {})


def _describe(claim: Claim) -> str:
    origin = claim.origins[0]
    if origin.gateway:
        return f"this {origin.kind} of Gateway {origin.gateway}"
    return f"this {origin.kind} of class {origin.ingress_class}" if origin.ingress_class else f"this {origin.kind}"


def _sources_of(zone: Zone) -> ZoneSources:
    return zone.spec.sources or ALL_SOURCES


def _filter_addresses(zone: Zone, claim: Claim, verdict: Verdict) -> Verdict:
    """Add the claim's targets to a verdict, without the addresses that the Zone excludes."""
    sources, targets = _sources_of(zone), claim.spec.targets or ()
    excluded = [each.value for each in targets if each.type is TargetType.IP_ADDRESS and sources.excludes(each.value)]
    if not excluded:
        return replace(verdict, targets=targets)
    remaining = tuple(each for each in targets if each.value not in excluded)
    note = f"spec.sources.excludeNetworks leaves out {format_list(excluded, MAX_LISTED)}."
    if not remaining and not claim.spec.records:
        return Verdict(PlacementReason.ADDRESSES_EXCLUDED, note)
    return Verdict(verdict.reason, f"{verdict.message} {note}", remaining)


def _apply_precedence(
    claims: Sequence[Claim], specs: Sequence[HostnameSpec], verdicts: dict[ObjectKey, Verdict]
) -> list[HostnameSpec]:
    """Return the specs without what gives way to another claim, and record that in `verdicts`."""
    remaining = {claim.endpoint: spec for claim, spec in zip(claims, specs, strict=True)}

    def prefer(winners: Iterable[Claim], losers: Iterable[Claim], why: str, *, keep_records: bool = True) -> None:
        winner = next((each for each in winners if remaining[each.endpoint].targets), None)
        if winner is None:
            return
        for loser in losers:
            old = remaining[loser.endpoint]
            new = old.model_copy(update={"targets": (), "records": old.records if keep_records else ()})
            if new != old:
                remaining[loser.endpoint] = new
                message = f"EndpointRecordSet {winner.endpoint.name} takes precedence, because {why}."
                verdicts[loser.endpoint] = Verdict(PlacementReason.OVERRIDDEN, message)

    standby = [each for each in claims if each.spec.standby]
    active = [each for each in claims if not each.spec.standby]
    fallback = [each for each in claims if verdicts[each.endpoint].reason is PlacementReason.FALLBACK]
    own = [each for each in claims if verdicts[each.endpoint].reason is not PlacementReason.FALLBACK]
    prefer(active, standby, "this source is only a standby")
    prefer(own, fallback, "this source is only a fallback", keep_records=False)
    declared, inferred = (each for each in claims if each.is_declared), (each for each in claims if each.is_inferred)
    prefer(declared, inferred, "its targets are declared")
    return list(remaining.values())


def merge_sources(specs: Sequence[HostnameSpec]) -> HostnameSpec:
    """Combine what several endpoints publish for a hostname in one Zone."""
    if len(specs) == 1:
        return specs[0]
    with_targets = [each for each in specs if each.targets]
    groups = [each.targets or () for each in with_targets]
    if any(each.options.routing is not None and each.options.routing.sets for each in with_targets):
        # Each set is an answer of its own, so their hostnames do not compete.
        targets = tuple(dict.fromkeys(chain(*groups)))[:MAX_TARGETS]
    else:
        targets = _merge_targets(groups)
        # A source whose targets are left out must not change the records of the others through its settings.
        with_targets = [each for each in with_targets if not set(targets).isdisjoint(each.targets or ())]
    return HostnameSpec(
        hostname=specs[0].hostname,
        targets=targets,
        options=merge_options(each.options.for_targets(each.targets or ()) for each in with_targets),
        records=tuple(chain.from_iterable(each.records for each in specs)),
    )


def _merge_targets(groups: Sequence[tuple[EndpointTarget, ...]]) -> tuple[EndpointTarget, ...]:
    """Return the first group's targets, and the addresses of the others if it has addresses too."""
    if not groups:
        return ()
    if all(each.type is TargetType.HOSTNAME for each in groups[0]):
        return groups[0]  # A CNAME has one target.
    addresses = dict.fromkeys(each for each in chain.from_iterable(groups) if each.type is TargetType.IP_ADDRESS)
    return tuple(sorted(islice(addresses, MAX_TARGETS), key=lambda each: each.value))
