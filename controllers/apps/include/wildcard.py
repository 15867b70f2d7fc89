"""Records that keep a Zone's own wildcards answering for the names that its included records bring into existence.

A wildcard does not match a name that exists, or any name below it (RFC 4592 section 2.2). The copy of
`_acme-challenge.nas` would therefore switch off `*` for `nas`. So `nas` and `*.nas` get *stand-ins*, which repeat the
wildcard's records. They are published before the copy, and deleted after it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final

from controllers.api.derived import INCLUDED, WILDCARD, derivation_of, tenant_of
from controllers.api.include import overrides
from controllers.api.record_set import RecordSet, accepted_reason
from controllers.api.zone_unit import UnitRecordSet, find_missing_part, items_of
from controllers.apps.include.plan import Original, ZoneState, accepted_spec, translate
from controllers.apps.shared.budget import DerivedBudget, NamespaceLookup
from controllers.apps.shared.names import hashed_name
from controllers.derived.records import (
    DerivedPlan,
    DerivedRecord,
    DerivedWrite,
    RecordKey,
    plan_derived,
    plan_removal,
)
from lib.zonemodel.name import APEX, Fqdn, NameTree, OwnerName, ancestors, relative_to, validate_name_length
from lib.zonemodel.records import RecordType

MAX_DEPTH: Final = 4
"""The number of labels below a wildcard's parent that get stand-ins. A tenant chooses how long its names are."""
_CUT_TYPES: Final = frozenset({RecordType.NS, RecordType.DNAME})


def with_stand_ins(
    copies: DerivedPlan, target: ZoneState, find_namespace: NamespaceLookup, *, is_preview: bool = False
) -> DerivedPlan:
    """Return the plan for a Zone's copies with the changes to its stand-ins.

    The controller gets only the next step, without the records that must wait. A preview gets the result of all steps.
    """
    if not target.units or find_missing_part(target.units) is not None:
        # Its wildcards are unknown. A new Zone has no ZoneUnit only until it is accepted, and serves nothing before.
        return copies
    own = _OwnRecords.read(target)
    types_at = _included_types(copies, target) if own.wildcards else {}
    existing = [each for each in target.record_sets.values() if derivation_of(each) is WILDCARD]
    holders = {(each.spec.name, each.spec.type): tenant_of(each) for each in existing if not each.deleting}
    stand_ins = _StandIns(target, DerivedBudget(target.zone, find_namespace))
    if is_preview:  # After the last step, the copies that are going no longer make their names exist.
        types_at = {name: types for name, types in types_at.items() if types}
    masked = _find_masked(own, types_at, () if is_preview else existing, target.zone.spec.domain_name)
    # A stand-in waits for those above it, so they get the budget first.
    names = sorted(masked, key=lambda name: (name.count("."), name))
    new = []
    for name in names:
        for original in own.wildcards.get(masked[name], ()):
            if holders.get((name, original.item.type)) == original.item.tenant:
                stand_ins.add(name, original, types_at.get(name, ()))
            else:
                new.append((name, original))
    for name, original in new:
        stand_ins.add(name, original, types_at.get(name, ()), is_new=True)
    plan = plan_derived(WILDCARD, stand_ins.desired, existing, stand_ins.undecided)

    awaited = set() if is_preview else _find_awaited(stand_ins.desired, existing)
    writes = [each for each in (*plan.writes, *copies.writes) if not _must_wait(each, awaited)]
    return DerivedPlan(
        writes, copies.deletions + plan.deletions, [*copies.problems, *dict.fromkeys(stand_ins.problems)]
    )


def plan_next_removals(record_sets: Collection[RecordSet]) -> DerivedPlan:
    """Plan one step for a Zone that no longer includes another: first the copies, then the stand-ins from the bottom up."""
    if any(derivation_of(each) is INCLUDED for each in record_sets):
        return plan_removal((INCLUDED,), record_sets)
    stand_ins = [each for each in record_sets if derivation_of(each) is WILDCARD]
    needed = {above for each in stand_ins for above in ancestors(each.spec.name)}
    return plan_removal((WILDCARD,), (each for each in stand_ins if each.spec.name not in needed))


def _find_awaited(desired: Iterable[DerivedRecord], existing: Iterable[RecordSet]) -> set[str]:
    """Return the names with a stand-in that the core controller has neither accepted nor rejected yet."""
    evaluated = {(each.spec.name, each.spec.type) for each in existing if not each.deleting and accepted_reason(each)}
    return {each.spec.name for each in desired if (each.spec.name, each.spec.type) not in evaluated}


def _must_wait(write: DerivedWrite, awaited: Collection[str]) -> bool:
    """Return whether a new record would make a name exist whose stand-ins are not in the ZoneUnit yet."""
    name = write.record.spec.name
    created = ancestors(name) if write.record.derivation is WILDCARD else [name, *ancestors(name)]
    return write.existing is None and any(each in awaited for each in created)


@dataclass(frozen=True, slots=True)
class _OwnRecords:
    """The names that a zone would have without `spec.include`, and its wildcards by name."""

    tree: NameTree
    wildcards: Mapping[str, list[Original]]
    cuts: Collection[str]

    @classmethod
    def read(cls, target: ZoneState) -> _OwnRecords:
        zone = target.zone
        servers = (relative_to(Fqdn(each), Fqdn(zone.spec.domain_name)) for each in zone.status.name_servers)
        names: set[str] = {each for each in servers if each is not None}
        wildcards: dict[RecordKey, Original] = {}
        cuts = set()

        def is_own(item: UnitRecordSet) -> bool:
            claim = target.record_sets.get(item.key)
            return not item.deletion_requested and (claim is None or derivation_of(claim) not in (INCLUDED, WILDCARD))

        # The other names matter only below a wildcard, and most zones have none of their own.
        has_wildcard = any(_is_wildcard(item.name) and is_own(item) for item in items_of(target.units))
        for unit in target.units if has_wildcard else ():
            for item in filter(is_own, unit.spec.record_sets):
                names.add(item.name)
                if item.type in _CUT_TYPES:
                    cuts.add(item.name)
                elif _is_wildcard(item.name):
                    wildcards[item.name, item.type] = Original(item, unit.spec.provider)
        by_name = defaultdict(list)
        for (name, _), original in sorted(wildcards.items()):
            by_name[name].append(original)
        return cls(NameTree.from_owners(names), by_name, cuts)


def _included_types(copies: DerivedPlan, target: ZoneState) -> dict[str, set[RecordType]]:
    """Return the types that each included name will have. A name whose copies are going still exists, without any."""
    going = {each.key for each in copies.deletions}
    types_at: dict[str, set[RecordType]] = {}
    for each in target.record_sets.values():
        if derivation_of(each) is INCLUDED:
            types = types_at.setdefault(each.spec.name, set())
            if not each.deleting and each.key not in going:
                types.add(each.spec.type)
    for write in copies.writes:
        types_at.setdefault(write.record.spec.name, set()).add(write.record.spec.type)
    return types_at


def _find_masked(
    own: _OwnRecords, types_at: Mapping[str, Collection[RecordType]], existing: Iterable[RecordSet], domain: str
) -> dict[str, str]:
    """Return the names that need stand-ins, each with the wildcard that would match it without the included records."""
    cuts = {*own.cuts, *(name for name, types in types_at.items() if not _CUT_TYPES.isdisjoint(types))} - {APEX}
    names = {each for name in types_at for each in _names_to_keep(name)}
    # `*.nas` makes `nas` exist too, so it must go first.
    names.update(each for stand_in in existing for each in ancestors(stand_in.spec.name) if not each.startswith("_"))
    masked = {}
    for name in names:
        wildcard = own.tree.matching_owner(name)
        if wildcard is None or wildcard == name or not cuts.isdisjoint((name, *ancestors(name))):
            continue
        depth = name.removeprefix("*.").count(".") - wildcard.count(".") + 1
        if depth <= MAX_DEPTH and validate_name_length(OwnerName(name), Fqdn(domain)) is None:
            masked[name] = wildcard
    return masked


def _names_to_keep(included: str) -> Iterator[str]:
    """Yield the names that an included name makes exist, and the wildcards below them."""
    for name in (included, *ancestors(included)):
        if name == APEX or name.startswith("_"):  # An underscored name is not that of a host (RFC 8552).
            continue
        yield name
        if not _is_wildcard(name):
            yield f"*.{name}"


def _is_wildcard(name: str) -> bool:
    return name.partition(".")[0] == "*"


@dataclass(slots=True)
class _StandIns:
    target: ZoneState
    budget: DerivedBudget
    desired: list[DerivedRecord] = field(default_factory=list)
    undecided: set[RecordKey] = field(default_factory=set)
    problems: list[str] = field(default_factory=list)

    def add(self, name: str, wildcard: Original, included: Collection[RecordType], *, is_new: bool = False) -> None:
        """Repeat one record set of a wildcard at `name`, unless the `included` types there answer in its place."""
        zone, item = self.target.zone, wildcard.item
        if any(overrides(each, item.type) for each in included):
            has_own_answer = not {RecordType.A, RecordType.AAAA, RecordType.CNAME}.isdisjoint(included)
            if item.type is RecordType.CNAME and not has_own_answer:
                self.problems.append(
                    f"The CNAME at {item.name} no longer answers for {name}, which has included records of other "
                    f"types. Give {name} its own addresses in this Zone."
                )
            return
        limits = self.budget.limits(item.tenant, item.name, item.type)
        if is_new and self.budget.is_used_up(item.tenant, limits):
            self.problems.append(
                f"The wildcard {item.name} no longer answers for some included names. "
                f"Raise maxRecordSets for namespace {item.tenant}."
            )
            return
        self.budget.charge((name, item.type), item.tenant, limits)
        accepted = accepted_spec(wildcard, self.target.record_sets.get(item.key), zone)
        if accepted is None or (spec := translate(accepted, zone)) is None:
            self.undecided.add((name, item.type))
            return
        object_name = hashed_name(f"wildcard-{item.type.lower()}", (zone.meta.name, name, item.type, item.tenant))
        renamed = spec.model_copy(update={"name": name})
        self.desired.append(DerivedRecord(WILDCARD, zone.key, object_name, renamed, item.tenant, zone.meta.name))
