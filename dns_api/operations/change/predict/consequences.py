"""Predict the records that all zones gain and lose because of a change. Commands and `dns-api plan` share this module.

One controller's writes are the input of the next. Suppose that a user deletes the Zone home.example.com. The name of an
Ingress then moves to example.com, a view copies the name from there, and the copy gets a PTR record. So the prediction
runs the controllers' planners in rounds, until a round writes nothing.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import groupby
from typing import TYPE_CHECKING, Any, Final

from controllers.api.condition import AdvisoryType, Reason, find_condition
from controllers.api.derived import derivation_of
from controllers.api.endpoint_group import FROZEN_BY_ANNOTATION
from controllers.api.record_set import RecordSet, is_active, is_programmed
from controllers.api.zone import Zone
from controllers.core.delegation.plan import PUBLIC_PARENT
from controllers.core.preview.zone_diff import ClusterState, DryRunPlan, PlanAction, make_plan
from controllers.core.state.inputs import class_key_of, zone_key_of
from dns_api.operations.change.predict.assumed_status import UNKNOWN_SERVER, assume_served, with_conditions
from dns_api.operations.change.predict.derived_records import Followers, plan_derived_records
from dns_api.operations.read.store import Record
from lib.base.text import format_list
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn, OwnerName, owner_fqdn, with_ancestors
from lib.zonemodel.records import RecordType

if TYPE_CHECKING:  # Slow to import, and many installations have no sources.
    from controllers.apps.endpoint.freezing import FrozenRecordSet
    from dns_api.operations.change.predict.affected_sources import Sources

MAX_ROUNDS: Final = 8
"""The longest chain takes six rounds: a child zone's names, its delegation, the parent's names, copies and PTR records."""
_MAX_LISTED: Final = 10
_UNKNOWN_NS: Final = re.compile(rf" NS {re.escape(UNKNOWN_SERVER)}\.?$")


@dataclass(frozen=True, slots=True, order=True)
class DerivedChange:
    """The records that one record set loses and gains as a consequence, as lines in the style of a zone file."""

    zone: ObjectKey
    name: str
    origin: str
    removed: tuple[str, ...]
    added: tuple[str, ...]

    def format_lines(self) -> Iterator[str]:
        for symbol, lines in (("-", self.removed), ("+", self.added)):
            yield from (f"{symbol} {line}, from {self.origin}" for line in lines)

    def to_json(self) -> dict[str, Any]:
        lines = {"removed": list(self.removed), "added": list(self.added)}
        return {"zone": str(self.zone), "origin": self.origin, **lines}


def format_changes(changes: Sequence[DerivedChange]) -> Iterator[str]:
    """Yield the lines of sorted `changes`, with a heading for each Zone."""
    for zone, in_zone in groupby(changes, key=lambda each: each.zone):
        yield f"Derived records in Zone {zone}:"
        yield from (f"  {line}" for change in in_zone for line in change.format_lines())


@dataclass(frozen=True, slots=True)
class Settled:
    """A cluster in which the controllers have nothing left to do.

    Attributes:
        published: The RecordSets whose records the zones publish.
        sources: The source, such as `Ingress shop/web`, of each RecordSet that the endpoint controller has changed.
        guarded: The domains in which the change guard blocks writes of the controllers.
        frozen: The RecordSets of sources that stay as they are until a user confirms their deletion.
    """

    state: ClusterState
    published: Mapping[ObjectKey, RecordSet]
    sources: Mapping[ObjectKey, str]
    guarded: Collection[str]
    frozen: Collection[FrozenRecordSet]


@dataclass(frozen=True, slots=True)
class Consequences:
    """The cluster without and with a change.

    The controllers have run in both. So a write that the manager would make anyway, because it has not caught up yet,
    is no difference.
    """

    old: Settled
    new: Settled

    def list_changes(self, shown: Collection[ObjectKey]) -> list[DerivedChange]:
        """Return the differences in the Zones that remain, except those of the RecordSets that are `shown` already."""
        old, new = self.old.published, self.new.published
        removed: dict[tuple[ObjectKey, str, str], list[RecordSet]] = defaultdict(list)
        added: dict[tuple[ObjectKey, str, str], list[RecordSet]] = defaultdict(list)
        for key in sorted(old.keys() | new.keys()):
            if key in shown or old.get(key) is new.get(key):
                continue
            for side, record_set in ((removed, old.get(key)), (added, new.get(key))):
                if record_set is not None:
                    side[zone_key_of(record_set), record_set.spec.name, record_set.spec.type].append(record_set)
        slots = (each for each in removed.keys() | added.keys() if each[0] in self.new.state.zones)
        return sorted(change for each in slots for change in self._compare(removed[each], added[each]))

    def _compare(self, old: Sequence[RecordSet], new: Sequence[RecordSet]) -> Iterator[DerivedChange]:
        """Compare the RecordSets at one name and type. One RecordSet can replace another without changing a record."""
        if [each.spec for each in old] == [each.spec for each in new]:
            return
        first = (new or old)[0]
        zone = self.new.state.zones[zone_key_of(first)]
        before, after = _format_lines(old, zone), _format_lines(new, zone)
        removed = tuple(line for line in before if line not in after)
        added = tuple(line for line in after if line not in before)
        old_origin, new_origin = (self._describe_origin((each or [first])[0]) for each in (old, new))
        if removed and old_origin != new_origin:
            yield DerivedChange(zone.key, first.spec.name, old_origin, removed, ())
            removed = ()
        if removed or added:
            yield DerivedChange(zone.key, first.spec.name, new_origin, removed, added)

    def _describe_origin(self, record_set: RecordSet) -> str:
        if derivation := derivation_of(record_set):
            return derivation.describe_origin(record_set.meta.namespace, record_set.meta.annotations)
        return self.new.sources.get(record_set.key, f"RecordSet {record_set.key}")

    def _describe_cut_off_names(self) -> Iterator[str]:
        """Yield a sentence for each Zone that freezes hostnames, because its clients no longer reach a child Zone."""
        hostnames: dict[ObjectKey, set[str]] = defaultdict(set)
        # The checks have their own warning for a child Zone that the change creates.
        existing = {zone.spec.domain_name for zone in self.old.state.zones.values()}
        for each in self.new.frozen:
            children = with_ancestors([each.hostname]).intersection(each.settings.child_zones or ())
            was_frozen = FROZEN_BY_ANNOTATION in each.record_set.meta.annotations
            if not was_frozen and not existing.isdisjoint(children):
                hostnames[each.zone.key].add(each.hostname)
        for key, names in sorted(hostnames.items()):
            yield (
                f"Zone {key} will freeze {format_list(sorted(names), _MAX_LISTED)}, because its clients cannot reach the "
                f"child zone. To delete those records, run `dns-api zone confirm {key}` afterwards."
            )

    def describe_delegations(self) -> Iterator[str]:
        """Yield a sentence for each delegation that will fail or cut names off, and for DS records that come or go.

        The values of DS records depend on keys that are yet to be made.
        """
        yield from self._describe_cut_off_names()
        for key, zone in sorted(self.new.state.zones.items()):
            failure = _find_delegation_failure(zone)
            if failure and failure != _find_delegation_failure(self.old.state.zones.get(key)):
                yield f"The parent zone will not follow Zone {key}. {failure}"
        old, new = _find_signed_children(self.old), _find_signed_children(self.new)
        for domain in sorted(new - old):
            yield f"The parent zone gets the DS records of {domain} once the zone's keys are in use."
        for domain in sorted(old - new):
            yield f"The parent zone loses the generated DS records of {domain}."


def _format_lines(record_sets: Sequence[RecordSet], zone: Zone) -> list[str]:
    records = (Record({"spec": each.spec.dump()}, Fqdn(zone.spec.domain_name)) for each in record_sets)
    return [
        _UNKNOWN_NS.sub(" NS (known when the zone is live)", line) for each in records for line in each.format_lines()
    ]


def _find_delegation_failure(zone: Zone | None) -> str:
    found = find_condition(zone.status.conditions, AdvisoryType.DELEGATED) if zone is not None else None
    if found is None:
        return ""
    return found.message if found.reason == Reason.DELEGATION_FAILED or found.message == PUBLIC_PARENT.message else ""


def _find_signed_children(settled: Settled) -> set[str]:
    """Return the domains of the Zones that sign their records, and for which a parent Zone has NS records."""
    state, cuts = settled.state, set()
    for each in settled.published.values():
        if each.spec.type is RecordType.NS:
            cuts.add(owner_fqdn(OwnerName(each.spec.name), Fqdn(state.zones[zone_key_of(each)].spec.domain_name)))
    signed = set()
    for zone in state.zones.values():
        zone_class = state.zone_classes.get(class_key_of(zone))
        dnssec = (zone_class.spec.parameters or {}).get("dnssec") if zone_class is not None else None
        if isinstance(dnssec, Mapping) and dnssec.get("enabled"):
            signed.add(zone.spec.domain_name)
    return signed & cuts


async def predict_consequences(
    before: ClusterState,
    after: ClusterState,
    plan: DryRunPlan,
    sources: Sources | None = None,
    max_rounds: int = MAX_ROUNDS,
) -> Consequences:
    """Predict what the controllers do once the objects in `before` have become those in `after`.

    `plan` is the result of `make_plan` for the two states. With `sources`, the names of Ingresses and other sources
    follow too. This sends no requests.
    """
    followers = Followers.find(before, after, plan)
    new = await _settle(_carry_out(plan, after), followers, sources, max_rounds)
    # Planning a source is expensive, so find the writes that are due anyway only for the sources that have any.
    old = await _settle(before, followers, sources and sources.before_change(), max_rounds)
    return Consequences(old, new)


def has_waiting_record_sets(state: ClusterState) -> bool:
    """Return whether some RecordSet asks for records that are not published, for example because its name is taken."""
    return any(is_active(each) and not is_programmed(each) for each in state.record_sets.values())


def _carry_out(plan: DryRunPlan, state: ClusterState) -> ClusterState:
    """Return `state` once `plan` is published, and waiting RecordSets have got the names that the plan frees."""
    served = assume_served(state, plan)
    deletes_records = any(each.action is PlanAction.DELETE for zone in plan.zones for each in zone.record_sets)
    if not deletes_records or not has_waiting_record_sets(served):
        return served
    # If a provider cannot swap records in one step, a name is free only after the provider has deleted the old records.
    return assume_served(served, make_plan(state, served, skips_live=True))


async def _settle(state: ClusterState, followers: Followers, sources: Sources | None, max_rounds: int) -> Settled:
    origins: dict[ObjectKey, str] = {}
    writes: dict[ObjectKey, RecordSet] = {}
    guarded: set[str] = set()
    frozen: dict[ObjectKey, FrozenRecordSet] = {}
    for number in range(1, max_rounds + 1):
        derived = plan_derived_records(state, followers)
        writes, zones = derived.record_sets, dict(state.zones)
        for key, result in derived.delegated.items():
            zones[key] = with_conditions(zones[key], {AdvisoryType.DELEGATED: result})
        state = replace(state, zones=zones)
        if sources is not None:
            generated = await sources.plan_next_writes(state)
            writes |= generated.record_sets
            origins |= generated.sources
            frozen |= generated.frozen
        if not writes:
            break
        previous, state = state, replace(state, record_sets={**state.record_sets, **writes})
        if number < max_rounds:
            plan = make_plan(previous, state, skips_live=True)
            guarded.update(each.domain_name for each in plan.zones if each.guard_result)
            state = _carry_out(plan, state)
    return Settled(state, _select_published(state, uncomposed=writes), origins, guarded, frozen.values())


def _select_published(state: ClusterState, uncomposed: Collection[ObjectKey]) -> dict[ObjectKey, RecordSet]:
    """Return the RecordSets that the providers have. The writes of the last round are assumed to be accepted."""
    items: set[ObjectKey] = set()
    for unit in state.zone_units.values():
        refused = {each.key for each in unit.status.record_sets if each.is_refused}
        items.update(each.key for each in unit.spec.record_sets if each.key not in refused)
    published = {}
    for key, each in state.record_sets.items():
        is_composed = key in items or key in uncomposed
        if is_composed and is_active(each) and zone_key_of(each) in state.zones:
            published[key] = each
    return published
