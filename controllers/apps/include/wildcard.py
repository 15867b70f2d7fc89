"""Plan the stand-ins that keep a wildcard answering for the names that other records bring into existence.

Beside `* A`, the record `_acme-challenge.nas` would switch off the wildcard for `nas` and the names below it. So `nas`
and `*.nas` get stand-ins. The records that cause stand-ins are the automatic ones of `controllers.api.wildcards`, and in
a view all included ones. Stand-ins are published before their cause and deleted after it, as
`controllers.derived.clearance` describes.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace

from controllers.api.condition import Conditions, ConditionStatus, ConditionType, Reason, find_condition
from controllers.api.derived import AUTOMATIC_ANNOTATION, INCLUDED, WILDCARD, derivation_of, is_for_source, tenant_of
from controllers.api.include import overrides
from controllers.api.meta import NamespacedRef
from controllers.api.record_set import RecordSet, RecordSetSpec, accepted_reason, is_active
from controllers.api.wildcards import (
    ADDRESS_TYPES,
    Clearance,
    Entry,
    WildcardIndex,
    hosts_above,
    is_wildcard,
    is_within_reach,
    name_server_entries,
    rules_of,
    wildcard_below,
)
from controllers.api.zone_unit import UnitRecordSet, find_missing_part, is_rejected, items_of, results_of
from controllers.apps.include.plan import Original, ZoneState, accepted_spec, translate
from controllers.apps.shared.budget import DerivedBudget, NamespaceLookup
from controllers.apps.shared.names import hashed_name
from controllers.derived.records import DerivedPlan, DerivedRecord, DerivedWrite, RecordKey, plan_derived
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import APEX, Fqdn, OwnerName, ancestors, validate_name_length, with_ancestors
from lib.zonemodel.records import RecordBodies, RecordType


@dataclass(frozen=True, slots=True)
class Progress:
    """What the controller knows of a zone besides its objects.

    Attributes:
        requested: The automatic RecordSets that the core controller holds until they have their stand-ins.
        overdue: Those among them that have waited too long.
        refused: The RecordSets that the API server has refused to store.
    """

    requested: Collection[ObjectKey] = ()
    overdue: Collection[ObjectKey] = ()
    refused: Collection[ObjectKey] = ()


@dataclass(frozen=True, slots=True)
class NextStep:
    """The writes that need not wait, and what the core controller may now put into the ZoneUnit.

    `is_waiting` says that the provider has yet to take some stand-ins, or that a requested record is not cleared.
    """

    plan: DerivedPlan
    cleared: frozenset[Clearance] = frozenset()
    is_waiting: bool = False


def with_stand_ins(
    copies: DerivedPlan, target: ZoneState, source: ZoneState | None, find_namespace: NamespaceLookup
) -> DerivedPlan:
    """Return the plan for a Zone's copies with the changes to its stand-ins, as the result of all steps."""
    if not _is_known(target):
        return copies
    stand_ins = _plan_stand_ins(_Content(target, source, copies, ()), find_namespace)
    return _join(stand_ins.changes, copies, stand_ins.problems)


def plan_next_step(
    copies: DerivedPlan,
    target: ZoneState,
    source: ZoneState | None,
    find_namespace: NamespaceLookup,
    progress: Progress,
) -> NextStep:
    """Like `with_stand_ins`, but keep the stand-ins of records that are going, and leave out the copies that must wait."""
    if not _is_known(target):
        return NextStep(copies)
    requested = [each for each in map(target.record_sets.get, progress.requested) if each and is_active(each)]
    content = _Content(target, source, copies, requested, counts_leaving=True)
    stand_ins = _plan_stand_ins(content, find_namespace)
    order = _Order(stand_ins, progress)
    new_copies = [each for each in copies.writes if each.existing is None]
    arriving = _find_arriving_wildcards(target) if requested or new_copies else set()
    arriving.update(each.record.spec.name for each in new_copies if each.key not in progress.refused)

    def must_wait(name: str) -> bool:
        return order.must_wait(name) or _would_hide(name, arriving)

    waiting_copies = {each.key for each in new_copies if must_wait(each.record.spec.name)}
    ready = [each for each in requested if each.key in progress.overdue or not must_wait(each.spec.name)]
    due = replace(copies, writes=[each for each in copies.writes if each.key not in waiting_copies])
    cleared = frozenset(map(Clearance.of, (*ready, *order.find_complete())))
    return NextStep(
        _join(order.due, due, stand_ins.problems),
        cleared,
        order.is_waiting or bool(waiting_copies) or len(ready) < len(requested),
    )


def _find_arriving_wildcards(target: ZoneState) -> set[str]:
    """Return the names of the wildcards that the core controller has neither stored in the ZoneUnit nor rejected."""
    stored = {item.key for item in items_of(target.units)}
    wildcards = (each for each in target.record_sets.values() if is_wildcard(each.spec.name) and is_active(each))
    return {each.spec.name for each in wildcards if each.key not in stored and accepted_reason(each) is None}


def _would_hide(name: str, others: Collection[str]) -> bool:
    """Return whether a record would make a host exist for which a wildcard among the names `others` is to answer."""
    hosts = [] if is_wildcard(name) else hosts_above(name)
    return bool(hosts) and any(wildcard_below(each) in others for each in (*ancestors(hosts[0]), APEX))


def _is_known(target: ZoneState) -> bool:
    """Return whether a Zone's wildcards are known. A new Zone has no ZoneUnit until it is accepted, and serves nothing."""
    return bool(target.units) and find_missing_part(target.units) is None


class _Content:
    """A zone's records without its stand-ins, and the names at which a wildcard must be repeated.

    Args:
        source: The included Zone, which tells which copies are those of a source's hostname.
        requested: Automatic RecordSets that have no item yet.
        counts_leaving: Whether a record that is being deleted still needs its stand-ins.
    """

    def __init__(
        self,
        target: ZoneState,
        source: ZoneState | None,
        copies: DerivedPlan,
        requested: Iterable[RecordSet],
        *,
        counts_leaving: bool = False,
    ) -> None:
        self.target = target
        self.stand_ins = [each for each in target.record_sets.values() if derivation_of(each) is WILDCARD]
        self.wildcards: dict[str, dict[RecordType, Original]] = defaultdict(dict)
        self.included = _included_types(copies, target, counts_leaving=counts_leaving)
        self._rules = rules_of(target.zone)
        self._own = name_server_entries(target.zone)
        self._copied: list[Entry] = []
        self._automatic: set[str] = set()
        self._read_items(counts_leaving=counts_leaving)
        for claim in requested:
            self._add(self._own, claim.spec.name, claim.spec.type, is_generated=is_for_source(claim))
        self._repeated = {each.spec.name for each in self.stand_ins if not each.deleting}
        if self.wildcards:
            self._read_copies(source.record_sets.values() if source is not None else ())

    def _read_copies(self, originals: Collection[RecordSet]) -> None:
        known = {(each.spec.name, each.spec.type) for each in originals}
        generated = {(each.spec.name, each.spec.type) for each in originals if is_for_source(each)}
        for name, types in self.included.items():
            for each in types:
                # A copy can outlast its original. Only its stand-ins then show that it came from a source.
                was_generated = (name, each) not in known and not self._repeated.isdisjoint(hosts_above(name))
                self._add(self._copied, name, each, is_generated=was_generated or (name, each) in generated)

    def _read_items(self, *, counts_leaving: bool) -> None:
        for unit in self.target.units:
            for item in unit.spec.record_sets:
                claim = self.target.record_sets.get(item.key)
                derivation = derivation_of(claim) if claim is not None else None
                if derivation is WILDCARD or (claim is None and self._has_name_of_stand_in(item)):
                    continue
                is_generated = claim is not None and is_for_source(claim)
                if item.deletion_requested:
                    if counts_leaving:
                        self._add([], item.name, item.type, is_generated=is_generated)
                    continue
                if is_wildcard(item.name) and item.type not in (RecordType.NS, RecordType.DNAME):
                    self.wildcards[item.name][item.type] = Original(item, unit.spec.provider)
                if derivation is not INCLUDED:
                    self._add(self._own, item.name, item.type, is_generated=is_generated)

    def _has_name_of_stand_in(self, item: UnitRecordSet) -> bool:
        return item.record_set_name.startswith(_object_name(self.target, item.name, item.type, item.tenant))

    def _add(self, entries: list[Entry], name: str, record_type: RecordType, *, is_generated: bool) -> None:
        entry = self._rules.classify(name, record_type, is_for_source=is_generated)
        entries.append(entry)
        if entry.cause is not None:
            self._automatic.add(name)

    def find_masked(self) -> Iterator[tuple[str, Original, bool]]:
        """Yield each name that needs a stand-in, the record set to repeat, and whether the cause is automatic."""
        if not self.wildcards:
            return
        own = WildcardIndex(self._own)
        whole = WildcardIndex([*self._own, *self._copied]) if self._copied else own
        for_copies = {each for name in self.included for each in _with_wildcards(_hosts_at_and_above(name))}
        for_automatic = {each for name in self._automatic for each in _with_wildcards(hosts_above(name))}
        leaving = (name for name, types in self.included.items() if not types)
        for_automatic |= self._repeated & {each for name in leaving for each in _with_wildcards(hosts_above(name))}
        domain = Fqdn(self.target.zone.spec.domain_name)
        # A stand-in below a name is of no use without those at the name, so the upper ones get the budget first.
        for name in sorted(for_copies | for_automatic, key=lambda name: (name.count("."), name)):
            if whole.is_cut_off(name) or validate_name_length(OwnerName(name), domain) is not None:
                continue
            # No copy takes a name from one of the Zone's own wildcards. An included wildcard only has to answer as it
            # does in the included Zone.
            of_own = list(filter(self._is_own, self._find_originals(own, name)))
            of_all = self._find_originals(whole, name) if name in for_automatic else []
            originals = (of_own or of_all) if name in for_copies else (of_all or of_own)
            for original in originals:
                yield name, original, name not in for_copies

    def _find_originals(self, index: WildcardIndex, name: str) -> list[Original]:
        wildcard = index.wildcard_for(name)
        if wildcard is None or not is_within_reach(name, wildcard):
            return []
        return [original for _, original in sorted(self.wildcards.get(wildcard, {}).items())]

    def _is_own(self, original: Original) -> bool:
        claim = self.target.record_sets.get(original.item.key)
        return claim is None or derivation_of(claim) is not INCLUDED


def _included_types(copies: DerivedPlan, target: ZoneState, *, counts_leaving: bool) -> dict[str, set[RecordType]]:
    """Return the types that each included name will have. With `counts_leaving`, a name that is going has none."""
    going = {each.key for each in copies.deletions}
    types_at: dict[str, set[RecordType]] = {}
    for each in target.record_sets.values():
        if derivation_of(each) is not INCLUDED:
            continue
        if not each.deleting and each.key not in going:
            types_at.setdefault(each.spec.name, set()).add(each.spec.type)
        elif counts_leaving:
            types_at.setdefault(each.spec.name, set())
    for write in copies.writes:
        types_at.setdefault(write.record.spec.name, set()).add(write.record.spec.type)
    return types_at


def _hosts_at_and_above(name: str) -> list[str]:
    return hosts_above(name) if name == APEX or name.startswith("_") else [name, *hosts_above(name)]


def _with_wildcards(names: Iterable[str]) -> Iterator[str]:
    for name in names:
        yield name
        if not is_wildcard(name):
            yield wildcard_below(name)


def _object_name(target: ZoneState, name: str, record_type: RecordType, tenant: str) -> str:
    return hashed_name(f"wildcard-{record_type.lower()}", (target.zone.meta.name, name, record_type, tenant))


def _plan_stand_ins(content: _Content, find_namespace: NamespaceLookup) -> _StandIns:
    stand_ins = _StandIns(content, DerivedBudget(content.target.zone, find_namespace))
    live = [each for each in content.stand_ins if not each.deleting]
    holders = {(each.spec.name, each.spec.type): tenant_of(each) for each in live}
    taken: dict[str, set[RecordType]] = defaultdict(set)
    for each in filter(_has_provider_conflict, live):
        taken[each.spec.name].add(each.spec.type)
    new = []
    for name, original, is_automatic in content.find_masked():
        if is_automatic and _is_at_foreign_name((name, original.item.type), taken):
            continue
        if holders.get((name, original.item.type)) == original.item.tenant:
            stand_ins.add(name, original, is_automatic=is_automatic)
        else:
            new.append((name, original, is_automatic))
    for name, original, is_automatic in new:
        stand_ins.add(name, original, is_automatic=is_automatic, is_new=True)
    stand_ins.finish()
    return stand_ins


def _has_provider_conflict(record_set: RecordSet) -> bool:
    programmed = find_condition(record_set.status.conditions, ConditionType.PROGRAMMED)
    return programmed is not None and programmed.reason == Reason.PROVIDER_CONFLICT


def _is_at_foreign_name(key: RecordKey, taken: Mapping[str, Collection[RecordType]]) -> bool:
    """Return whether a stand-in is needless, because the provider has hand-made records at or above its name.

    The wildcard has never answered there. The refused stand-ins in `taken` stay, because only they show those records.
    """
    name, record_type = key
    if any(each in taken for each in ancestors(name)):
        return True
    return name in taken and record_type not in taken[name]


@dataclass(slots=True)
class _StandIns:
    """The stand-ins that a zone should have. After `finish`, `changes` has the writes that lead there."""

    content: _Content
    budget: DerivedBudget
    desired: list[DerivedRecord] = field(default_factory=list)
    undecided: set[RecordKey] = field(default_factory=set)
    problems: list[str] = field(default_factory=list)
    changes: DerivedPlan = field(default_factory=DerivedPlan)

    def add(self, name: str, wildcard: Original, *, is_automatic: bool, is_new: bool = False) -> None:
        """Repeat one record set of a wildcard at `name`, unless included records there answer in its place."""
        target, item = self.content.target, wildcard.item
        included = self.content.included.get(name, ())
        if any(overrides(each, item.type) for each in included):
            if item.type is RecordType.CNAME and ADDRESS_TYPES.isdisjoint(included):
                self.problems.append(
                    f"The CNAME at {item.name} no longer answers for {name}, which has included records of other "
                    f"types. Give {name} its own addresses in this Zone."
                )
            return
        limits = self.budget.limits(item.tenant, item.name, item.type)
        if is_new and self.budget.is_used_up(item.tenant, limits):
            self.problems.append(
                f"The wildcard {item.name} no longer answers for some names that have other records at or below them. "
                f"Raise maxRecordSets for namespace {item.tenant}."
            )
            return
        self.budget.charge((name, item.type), item.tenant, limits)
        zone, accepted = target.zone, _find_served_spec(wildcard, target)
        if accepted is None or (spec := translate(accepted, zone)) is None:
            self.undecided.add((name, item.type))
            return
        spec = spec.model_copy(update={"name": name, "adoption": None if is_automatic else spec.adoption})
        object_name = _object_name(target, name, item.type, item.tenant)
        predecessor = target.record_sets.get(ObjectKey(zone.meta.namespace, object_name))
        if predecessor is not None and predecessor.deleting:  # Waiting for the object name would leave a gap.
            object_name += "-next"
        annotations = {AUTOMATIC_ANNOTATION: "true" if is_automatic else None}
        self.desired.append(
            DerivedRecord(WILDCARD, zone.key, object_name, spec, item.tenant, zone.meta.name, annotations=annotations)
        )

    def finish(self) -> None:
        self.changes = plan_derived(WILDCARD, self.desired, self.content.stand_ins, self.undecided)


def _find_served_spec(wildcard: Original, target: ZoneState) -> RecordSetSpec | None:
    """Return the spec with which a wildcard answers, or None if that is unknown."""
    item, zone = wildcard.item, target.zone
    claim = target.record_sets.get(item.key)
    if claim is not None:
        # If the provider has rejected the wildcard's values, the wildcard answers with others.
        return None if is_rejected(claim.status.conditions) else accepted_spec(wildcard, claim, zone)
    if not item.is_held_deletion or (item.options is not None and wildcard.provider != zone.spec.provider):
        return None
    content = {name: getattr(item, name) for name in ("name", "type", "ttl", "options", *RecordBodies.model_fields)}
    return RecordSetSpec(zone_ref=NamespacedRef(name=zone.meta.name), provider=zone.spec.provider, **content)


def _join(stand_ins: DerivedPlan, copies: DerivedPlan, problems: Iterable[str]) -> DerivedPlan:
    writes, deletions = [*stand_ins.writes, *copies.writes], [*copies.deletions, *stand_ins.deletions]
    return DerivedPlan(writes, deletions, [*copies.problems, *dict.fromkeys(problems)])


class _Order:
    """The order of the changes to a zone's stand-ins.

    The stand-ins at `nas` and `*.nas` are a *group*, which comes and goes in one write. A group makes the names above it
    exist, like any record. So groups are created from the top down, and deleted from the bottom up.
    """

    def __init__(self, stand_ins: _StandIns, progress: Progress) -> None:
        target, changes = stand_ins.content.target, stand_ins.changes
        self._existing = stand_ins.content.stand_ins
        missing = [each for each in changes.writes if each.existing is None and each.key not in progress.refused]
        unpublished = [*(each.record.spec.name for each in missing), *_find_unsent(self._existing, target)]
        overdue = filter(None, map(target.record_sets.get, progress.overdue))
        given_up = with_ancestors(each.spec.name for each in overdue)
        self._unpublished = set(map(_group_of, unpublished)) - given_up
        leaving = [*changes.deletions, *(each for each in self._existing if each.deleting)]
        above_leaving = {name for each in leaving for name in ancestors(_group_of(each.spec.name))}
        self.due = DerivedPlan(
            [each for each in changes.writes if each.existing or not self._waits_for_parent(each.record.spec.name)],
            [each for each in changes.deletions if _group_of(each.spec.name) not in above_leaving],
        )
        # A write whose object name is still in use needs the deletion of that object first.
        possible = [each.record.spec.name for each in missing if not _is_blocked(each, target.record_sets)]
        self._incomplete = set(map(_group_of, [*possible, *(each.spec.name for each in changes.deletions)])) - given_up

    def _waits_for_parent(self, stand_in: str) -> bool:
        return not self._unpublished.isdisjoint(ancestors(_group_of(stand_in)))

    def find_complete(self) -> list[RecordSet]:
        """Return the stand-ins in whose group no RecordSet remains to be created or deleted."""
        return [each for each in self._existing if _group_of(each.spec.name) not in self._incomplete]

    def must_wait(self, name: str) -> bool:
        """Return whether a new record would make a name exist whose stand-ins the provider does not have yet."""
        return not self._unpublished.isdisjoint((name, *ancestors(name)))

    @property
    def is_waiting(self) -> bool:
        return bool(self._unpublished)


def _group_of(stand_in: str) -> str:
    return stand_in.removeprefix("*.")


def _is_blocked(write: DerivedWrite, record_sets: Mapping[ObjectKey, RecordSet]) -> bool:
    occupant = record_sets.get(write.key)
    return occupant is not None and occupant.deleting


def _find_unsent(stand_ins: Collection[RecordSet], target: ZoneState) -> Iterator[str]:
    """Yield the names of the stand-ins that have been neither sent to the provider nor rejected."""
    if not stand_ins:
        return
    items = {item.key for item in items_of(target.units) if not item.deletion_requested}
    results = {result.key: result for result in results_of(target.units)}
    leaving = {each.spec.name for each in stand_ins if each.deleting}
    for each in stand_ins:
        if each.key in items:
            is_settled = each.key in results and _is_sent_or_rejected(results[each.key].conditions)
        else:  # A conflict with a stand-in that is being deleted ends by itself.
            accepted = find_condition(each.status.conditions, ConditionType.ACCEPTED)
            is_denied = accepted is not None and accepted.status is ConditionStatus.FALSE
            is_settled = is_denied and each.spec.name not in leaving
        if not is_settled and not each.deleting:
            yield each.spec.name


def _is_sent_or_rejected(conditions: Conditions) -> bool:
    programmed = find_condition(conditions, ConditionType.PROGRAMMED)
    if programmed is None:
        return False
    is_sent = programmed.status is ConditionStatus.TRUE or programmed.reason == Reason.PROVIDER_CHANGE_PENDING
    return is_sent or is_rejected(conditions)
