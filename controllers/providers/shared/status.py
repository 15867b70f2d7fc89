"""Compute the next status of a zone's ZoneUnit parts from a provider's results, and the JSON patches to write it.

A part's status has one entry for each item. Suppose that the RecordSet `shop/www` is deleted. Once the provider has
removed the records, the entry of `shop/www` is replaced by an entry with `deletionCompleted`. The core controller then
releases the RecordSet. The entry stays until the core controller removes the item.

A patch changes entries by their index in the list. It first tests the name in each entry, so that a patch computed from
a stale cache cannot change the wrong entry.
"""

import operator
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, Final, NamedTuple, Protocol

from controllers.api.condition import (
    ACCEPTED,
    AdvisoryType,
    Condition,
    ConditionResult,
    ConditionStatus,
    ConditionType,
    Reason,
    build_condition,
    condition_false,
    find_condition,
    merge_conditions,
)
from controllers.api.ownership import OwnershipStatus
from controllers.api.patch import PatchOperation, diff
from controllers.api.record_withdrawal import UnitWithdrawalStatus
from controllers.api.routing import HEALTH
from controllers.api.zone_unit import (
    PrivateProviderData,
    UnitProviderStatus,
    UnitRecordSet,
    UnitRecordSetStatus,
    UnitZoneStatus,
    ZoneUnit,
    ZoneUnitStatus,
)
from lib.base.field import Field
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import MAX_NAME_SERVERS
from lib.zonemodel.records.model import require_host


@dataclass(slots=True)
class ConditionAggregator:
    """A summary of the Programmed conditions of a zone and all its RecordSets, for the ZoneUnit's own condition."""

    targets: int = 0
    false_count: int = 0
    unknown_count: int = 0
    first_failure: tuple[ObjectKey | None, ConditionResult] | None = None

    def add(self, target: ObjectKey | None, condition: ConditionResult) -> None:
        """Add the condition of a RecordSet, or of the zone if `target` is None."""
        self.targets += 1
        if condition.status is ConditionStatus.TRUE:
            return
        is_false = condition.status is ConditionStatus.FALSE
        if self.first_failure is None or (is_false and not self.false_count):
            self.first_failure = target, condition
        self.false_count += is_false
        self.unknown_count += not is_false

    def result(self, zone: ConditionResult) -> ConditionResult:
        """Return one Programmed condition for the zone and all its RecordSets.

        `zone` is the zone's own condition, which is returned if it is False or if everything is programmed. Otherwise
        the result is False if any RecordSet is False, and else Unknown. Its message names one example.
        """
        if self.first_failure is None or zone.status is ConditionStatus.FALSE:
            return zone
        target, condition = self.first_failure
        status = ConditionStatus.FALSE if self.false_count else ConditionStatus.UNKNOWN
        name = f"RecordSet {target}" if target is not None else "the zone"
        count = f"{self.false_count or self.unknown_count} of {self.targets} targets"
        return ConditionResult(
            status,
            condition.reason,
            f"{count} are not programmed, including {name}: {condition.message or condition.reason}",
        )


type ProviderFields = Mapping[str, Any]
"""Provider-specific JSON for a status. In a result, None keeps the stored JSON, and an empty mapping removes it."""

TRANSIENT_REASONS: Final = frozenset({Reason.PROVIDER_CHANGE_PENDING, Reason.PROVIDER_UNAVAILABLE})


class StatusDelay(Enum):
    """A reason to wait before writing a Programmed condition that will probably change again soon."""

    # The zone or RecordSet is not yet Programmed at its current generation.
    PENDING = auto()
    # The zone or RecordSet is Programmed at its current generation, and the failure may be brief.
    OUTAGE = auto()


class ZoneUnitItem(Protocol):
    """A provider's representation of an item in `ZoneUnit.spec.recordSets`."""

    @property
    def source(self) -> UnitRecordSet: ...

    @property
    def key(self) -> ObjectKey: ...


@dataclass(frozen=True, slots=True)
class BasicItem:
    """A ZoneUnit item without provider-specific data."""

    source: UnitRecordSet
    key: ObjectKey


def basic_items(parts: Iterable[ZoneUnit]) -> tuple[tuple[BasicItem, ...], ...]:
    """Return the items, grouped by ZoneUnit part."""
    return tuple(tuple(BasicItem(each, each.key) for each in part.spec.record_sets) for part in parts)


@dataclass(frozen=True, slots=True)
class ItemHealth:
    """The result of a RecordSet's health checks.

    `condition` is the Healthy condition. `data` has the health of each value, and is merged into the RecordSet's
    `status.provider.data`.
    """

    condition: ConditionResult
    data: ProviderFields


@dataclass(frozen=True, slots=True)
class ItemResult:
    """A provider's result for one RecordSet in one reconcile.

    `deleted` means that the RecordSet's records have been removed. `data` is copied to the RecordSet's
    `status.provider.data`. `state` is stored only in the ZoneUnit, for the provider's own use.
    """

    programmed: ConditionResult
    accepted: ConditionResult = ACCEPTED
    deleted: bool = False
    data: ProviderFields | None = None
    state: ProviderFields | None = None
    health: ItemHealth | None = None


@dataclass(frozen=True, slots=True)
class ZoneResult:
    """A provider's result for the zone itself in one reconcile.

    A field that is None keeps its stored value, except `ownership`, which is then removed.

    Attributes:
        data: Copied to the Zone's `status.provider.data`.
        state: Stored in `status.zone.provider` of part 0, for the provider's own use.
        unit_state: Stored in `status.provider` of part 0, also for the provider's own use.
        deferrable: Whether `data` and `state` can be computed again, so that writing them may wait while a transient
            Programmed condition is delayed. Otherwise, a change to either is written at once, with that condition.
        withdrawals: The statuses of the zone's RecordWithdrawals. They are always written at once.
    """

    accepted: ConditionResult
    programmed: ConditionResult
    name_servers: tuple[str, ...] | None = None
    data: ProviderFields | None = None
    state: ProviderFields | None = None
    unit_state: ProviderFields | None = None
    deferrable: bool = False
    withdrawals: tuple[UnitWithdrawalStatus, ...] | None = None
    ownership: OwnershipStatus | None = None


@dataclass(slots=True)
class StatusUpdate:
    """The next status of each ZoneUnit part of a zone, keyed by `spec.part`.

    Attributes:
        converged: The inputs of each part, other than part 0, whose status is up to date and whose items are all
            Programmed. The next call of `compute_statuses` skips such a part if its inputs are the same.
        delays: The reasons for which some transient condition was left out of `statuses`.
    """

    converged: dict[int, tuple[object, ...]] = field(default_factory=dict)
    statuses: dict[int, ZoneUnitStatus] = field(default_factory=dict)
    delays: set[StatusDelay] = field(default_factory=set)


def compute_statuses(
    parts: Sequence[ZoneUnit],
    current: Sequence[ZoneUnitStatus],
    zone: ZoneResult,
    items: Sequence[Sequence[ZoneUnitItem]],
    results: Sequence[Sequence[ItemResult]],
    expired: frozenset[StatusDelay],
    now: str,
    previous: StatusUpdate | None = None,
) -> StatusUpdate:
    """Compute the next status of each ZoneUnit part of a zone.

    `current`, `items` and `results` have one entry for each part. A transient Programmed condition is left out, unless
    its kind of delay is in `expired`. `previous` is the result of the last call, which lets this call skip the parts
    that were fully programmed and have not changed.
    """
    update = StatusUpdate()
    total = ConditionAggregator()
    total.add(None, zone.programmed)
    pending = []
    converged = previous.converged if previous is not None else {}
    for inputs in zip(parts, current, map(tuple, items), map(tuple, results), strict=True):
        unit, status, part_items, part_results = inputs
        number = unit.spec.part
        if converged.get(number) == inputs:
            update.converged[number], update.statuses[number] = inputs, status
            total.targets += len(part_items)
            continue
        pending.append(inputs)
        for item, result in zip(part_items, part_results, strict=True):
            if not result.deleted:
                total.add(item.key, result.programmed)
    moves = _MovedEntries.find(pending)
    # Build part 0 last. Its Programmed condition summarizes the whole zone, and must not reveal a transient condition
    # that another part is delaying.
    for inputs in reversed(pending):
        unit, status, part_items, part_results = inputs
        part = _PartStatusBuilder(unit, status, expired, now)
        part.set_items(part_items, part_results, moves)
        if unit.spec.part == 0:
            part.set_zone(zone)
            part.set_aggregate(total.result(zone.programmed), delayed=bool(update.delays | part.delays))
        new = update.statuses[unit.spec.part] = part.build()
        update.delays |= part.delays
        programmed = (each.programmed.status is ConditionStatus.TRUE and not each.deleted for each in part_results)
        if unit.spec.part and new == status and len(new.record_sets) == len(part_items) and all(programmed):
            update.converged[unit.spec.part] = inputs
    return update


@dataclass(frozen=True, slots=True)
class _MovedEntries:
    """The status entries of items that the core controller has moved from one ZoneUnit part to another.

    An entry can contain provider state. So the new part starts from the old part's entry, and the old part keeps the
    entry until the new part has stored it. A failed status write then loses no state.
    """

    by_key: Mapping[ObjectKey, UnitRecordSetStatus]

    @classmethod
    def find(
        cls, parts: Sequence[tuple[ZoneUnit, ZoneUnitStatus, Sequence[ZoneUnitItem], Sequence[ItemResult]]]
    ) -> _MovedEntries:
        without_entry: set[ObjectKey] = set()
        for _, status, items, results in parts:
            live = {item.key for item, result in zip(items, results, strict=True) if not result.deleted}
            without_entry |= live - {entry.key for entry in status.record_sets}
        entries = (entry for _, status, _, _ in parts for entry in status.record_sets if not entry.deletion_completed)
        return cls({entry.key: entry for entry in entries if entry.key in without_entry})


class _PartStatusBuilder:
    def __init__(self, unit: ZoneUnit, status: ZoneUnitStatus, expired: frozenset[StatusDelay], now: str) -> None:
        self._unit = unit
        self._old = status
        self._expired = expired
        self._now = now
        self._entries = status.record_sets
        self._zone = status.zone
        self._conditions = status.conditions
        self._state = status.provider
        self._withdrawals = status.withdrawals
        self._latest_conditions: tuple[_ConditionInputs, tuple[Condition, ...]] | None = None
        self.delays: set[StatusDelay] = set()

    def set_items(self, items: Sequence[ZoneUnitItem], results: Iterable[ItemResult], moves: _MovedEntries) -> None:
        """Update the part's status entries from the results of its items.

        Existing entries keep their order, which keeps the JSON patch small.
        """
        existing = {entry.key: entry for entry in self._old.record_sets}
        # If an item has moved from this part to another part, keep its entry here until the other part has one.
        next_entries = {key: entry for key, entry in moves.by_key.items() if key in existing}
        for item, result in zip(items, results, strict=True):
            if result.deleted:
                completed = completed_deletion(item.source)
                next_entries[item.key] = existing[item.key] if existing.get(item.key) == completed else completed
                continue
            entry = existing.get(item.key) or moves.by_key.get(item.key)
            if entry is None or not _entry_matches(entry, item, result):
                entry = self._next_entry(entry, item, result)
            if entry is not None:
                next_entries[item.key] = entry
        self._store_entries(next_entries, existing)

    def _store_entries(
        self, entries: Mapping[ObjectKey, UnitRecordSetStatus], existing: Mapping[ObjectKey, UnitRecordSetStatus]
    ) -> None:
        """Store the part's status entries. An entry keeps its order from `existing`, and new entries go last."""
        kept = [entries[key] for key in existing if key in entries]
        added = [entry for key, entry in entries.items() if key not in existing]
        ordered = (*kept, *added)
        # `build` compares the tuples with `is` to detect a change. So keep the old tuple if no entry has changed.
        unchanged = len(ordered) == len(self._entries) and all(map(operator.is_, ordered, self._entries, strict=True))
        if not unchanged:
            self._entries = ordered

    def set_zone(self, zone: ZoneResult) -> None:
        old = self._old.zone or UnitZoneStatus()
        if zone.withdrawals is not None and zone.withdrawals != self._withdrawals:
            self._withdrawals = zone.withdrawals
        self._state = _merge_state(self._old.provider, zone.unit_state)
        generation = self._unit.spec.zone.observed_generation
        desired = [build_condition(ConditionType.ACCEPTED, zone.accepted, generation)]
        provider_data = _merge_provider_data(old.provider, zone.data, zone.state)
        # The stored Programmed condition was computed for the stored name servers. So if the name servers change, write
        # the new condition with them, even if it is transient and would normally be delayed.
        name_servers = old.name_servers if zone.name_servers is None else _admissible(zone.name_servers)
        name_servers_changed = bool(old.name_servers and name_servers) and name_servers != old.name_servers
        urgent = name_servers_changed or (provider_data is not old.provider and not zone.deferrable)
        if urgent or not self._delays_zone_condition(old, zone.programmed):
            desired.append(build_condition(ConditionType.PROGRAMMED, zone.programmed, generation))
        elif not old.conditions:
            return
        self._zone = UnitZoneStatus(
            conditions=merge_conditions(old.conditions, desired, self._now),
            name_servers=name_servers,
            provider=provider_data,
            ownership=zone.ownership,
        )

    def _delays_zone_condition(self, old: UnitZoneStatus, programmed: ConditionResult) -> bool:
        """Return whether the zone's new Programmed condition is transient and should not be written yet.

        A condition that equals the stored condition is never delayed.
        """
        generation = self._unit.spec.zone.observed_generation
        previous = find_condition(old.conditions, ConditionType.PROGRAMMED)
        if previous is not None and _condition_matches(previous, programmed, generation):
            return False
        current = (previous,) if previous is not None and previous.observed_generation == generation else ()
        return self._select_delay(programmed, current) is not None

    def set_aggregate(self, result: ConditionResult, *, delayed: bool) -> None:
        """Set the ZoneUnit's own Programmed condition, which summarizes the zone and all its RecordSets.

        `delayed` says that a transient condition of the zone or of a RecordSet is being left out of the status. A
        transient summary is then left out too.
        """
        if delayed and result.reason in TRANSIENT_REASONS:
            return
        desired = build_condition(ConditionType.PROGRAMMED, result, self._unit.meta.generation)
        self._conditions = merge_conditions(self._conditions, [desired], self._now)

    def build(self) -> ZoneUnitStatus:
        """Return the part's new status.

        If a transient condition is being delayed and nothing else has changed, the old `observedGeneration` and
        conditions stay, so that nothing needs to be written.
        """
        old = self._old
        changed = (
            self._entries is not old.record_sets
            or self._withdrawals is not old.withdrawals
            or (self._zone, self._state) != (old.zone, old.provider)
        )
        if changed or not self.delays:
            generation: int | None = self._unit.meta.generation
            conditions = self._conditions
        else:
            generation, conditions = old.observed_generation, old.conditions
        return ZoneUnitStatus(
            observed_generation=generation,
            conditions=conditions,
            provider=self._state,
            zone=self._zone,
            record_sets=self._entries,
            withdrawals=self._withdrawals,
        )

    def _next_entry(
        self, entry: UnitRecordSetStatus | None, item: ZoneUnitItem, result: ItemResult
    ) -> UnitRecordSetStatus | None:
        """Return an item's new status entry, or the old `entry` if the item's transient condition is being delayed.

        The old entry can be None. A change to the provider's data or state is never delayed.
        """
        current = entry is not None and entry.describes(item.source)
        # Ignore the health of values in this comparison. A change of health then does not bypass the delay, and is
        # reported together with the DNS answer that follows from it.
        existing = _with_health_data(entry.provider, None) if entry is not None else None
        if _merge_provider_data(existing, result.data, result.state) is not existing:
            return self._build_entry(item, result, entry)
        if self._select_delay(result.programmed, entry.conditions if entry is not None and current else ()) is None:
            return self._build_entry(item, result, entry)
        return entry

    def _build_entry(
        self, item: ZoneUnitItem, result: ItemResult, previous: UnitRecordSetStatus | None
    ) -> UnitRecordSetStatus:
        inputs = _ConditionInputs(
            generation=item.source.observed_generation,
            accepted=result.accepted,
            programmed=result.programmed,
            healthy=result.health.condition if result.health is not None else None,
            before=previous.conditions if previous is not None else (),
        )
        # In a bulk change, all items of a part get the same conditions.
        if self._latest_conditions is None or self._latest_conditions[0] != inputs:
            self._latest_conditions = inputs, _build_conditions(inputs, self._now)
        return UnitRecordSetStatus(
            record_set_namespace=item.key.namespace,
            record_set_name=item.key.name,
            observed_generation=inputs.generation,
            conditions=self._latest_conditions[1],
            cause=result.programmed.cause,
            provider=_item_provider_data(previous.provider if previous is not None else None, result),
        )

    def _select_delay(self, result: ConditionResult, current: Iterable[Condition]) -> StatusDelay | None:
        if result.reason not in TRANSIENT_REASONS:
            return None
        previous = find_condition(current, ConditionType.PROGRAMMED)
        was_programmed = previous is not None and previous.status is ConditionStatus.TRUE
        delay = StatusDelay.OUTAGE if was_programmed else StatusDelay.PENDING
        if delay in self._expired:
            return None
        self.delays.add(delay)
        return delay


def invalid_item_result(error: str) -> ItemResult:
    """Return the result for a RecordSet that is invalid for this provider.

    `error` is a message that starts with a field path relative to `spec`, such as `cname.target`.
    """
    return ItemResult(
        condition_false(Reason.PROVIDER_INVALID_REQUEST, f"spec.{error}."),
        condition_false(Reason.INVALID_PROVIDER_PAYLOAD, f"spec.{error}."),
    )


def completed_deletion(item: UnitRecordSet) -> UnitRecordSetStatus:
    """Return the entry that confirms an item's deletion."""
    return UnitRecordSetStatus(
        record_set_namespace=item.record_set_namespace,
        record_set_name=item.record_set_name,
        observed_generation=item.observed_generation,
        deletion_completed=True,
    )


class _ConditionInputs(NamedTuple):
    """All that the conditions of a status entry are built from. `before` has the stored conditions."""

    generation: int
    accepted: ConditionResult
    programmed: ConditionResult
    healthy: ConditionResult | None
    before: tuple[Condition, ...]


def _build_conditions(inputs: _ConditionInputs, now: str) -> tuple[Condition, ...]:
    desired = [
        build_condition(ConditionType.ACCEPTED, inputs.accepted, inputs.generation),
        build_condition(ConditionType.PROGRAMMED, inputs.programmed, inputs.generation),
    ]
    if inputs.healthy is None:
        return merge_conditions((each for each in inputs.before if each.type != AdvisoryType.HEALTHY), desired, now)
    desired.append(build_condition(AdvisoryType.HEALTHY, inputs.healthy, inputs.generation))
    return merge_conditions(inputs.before, desired, now)


def _entry_matches(entry: UnitRecordSetStatus, item: ZoneUnitItem, result: ItemResult) -> bool:
    """Return whether an item's stored status entry already shows `result`.

    This runs for every item of a zone, so it compares fields instead of building a new entry.
    """
    generation = item.source.observed_generation
    if entry.observed_generation != generation or len(entry.conditions) != (2 if result.health is None else 3):
        return False
    # Conditions are sorted by type: Accepted, Healthy if present, and Programmed.
    accepted, programmed = entry.conditions[0], entry.conditions[-1]
    if result.health is not None and not _condition_matches(entry.conditions[1], result.health.condition, generation):
        return False
    return (
        accepted.type == ConditionType.ACCEPTED
        and programmed.type == ConditionType.PROGRAMMED
        and _condition_matches(accepted, result.accepted, generation)
        and _condition_matches(programmed, result.programmed, generation)
        and entry.cause is result.programmed.cause
        and _item_provider_data(entry.provider, result) == entry.provider
    )


def _item_provider_data(old: PrivateProviderData | None, result: ItemResult) -> PrivateProviderData | None:
    return _with_health_data(_merge_provider_data(old, result.data, result.state), result.health)


def _with_health_data(provider: PrivateProviderData | None, health: ItemHealth | None) -> PrivateProviderData | None:
    """Return a RecordSet's provider data with the health of its values set, or removed if `health` is None.

    If that changes nothing, the same object is returned, so that callers can compare with `is`.
    """
    data = (provider.data if provider is not None else None) or {}
    if health is not None:
        return _merge_provider_data(provider, {**data, **health.data}, None)
    if HEALTH not in data:
        return provider
    return _merge_provider_data(provider, {name: each for name, each in data.items() if name != HEALTH}, None)


def _condition_matches(actual: Condition, result: ConditionResult, generation: int) -> bool:
    return (
        actual.status is result.status
        and actual.reason == result.reason
        and actual.message == result.message
        and actual.observed_generation == generation
    )


def _merge_provider_data(
    old: PrivateProviderData | None, data: ProviderFields | None, state: ProviderFields | None
) -> PrivateProviderData | None:
    """Return the stored provider data with `data` and `state` replaced. An argument of None keeps that field.

    If that changes nothing, `old` itself is returned, so that callers can compare with `is`.
    """
    if data is None and state is None:
        return old
    previous = old or PrivateProviderData()
    next_data = previous.data if data is None else dict(data) or None
    next_state = previous.state if state is None else dict(state) or None
    if (next_data, next_state) == (previous.data, previous.state):
        return old
    return PrivateProviderData(data=next_data, state=next_state) if next_data or next_state else None


def _merge_state(old: UnitProviderStatus | None, state: ProviderFields | None) -> UnitProviderStatus | None:
    if state is None:
        return old
    return UnitProviderStatus(state=dict(state)) if state else None


RECORD_SETS_PATH: Final = "/status/recordSets"
WITHDRAWALS_PATH: Final = "/status/withdrawals"
EMPTY_STATUS: Final = ZoneUnitStatus()


def build_status_patch(old: ZoneUnitStatus, new: ZoneUnitStatus) -> list[PatchOperation]:
    """Return the JSON Patch operations that turn `old` into `new`."""
    if old == new:
        return []
    if old == EMPTY_STATUS:
        return [{"op": "add", "path": "/status", "value": new.dump()}]
    without_entries: dict[str, Any] = {"record_sets": (), "withdrawals": ()}
    operations = diff(old.model_copy(update=without_entries), new.model_copy(update=without_entries), "/status")
    operations += _diff_entries(RECORD_SETS_PATH, old.record_sets, new.record_sets, _record_set_tests)
    operations += _diff_entries(WITHDRAWALS_PATH, old.withdrawals, new.withdrawals, _withdrawal_tests)
    return operations


def _diff_entries[EntryT: (UnitRecordSetStatus, UnitWithdrawalStatus)](
    path: str,
    old: Sequence[EntryT],
    new: Sequence[EntryT],
    tests: Callable[[str, EntryT], Iterator[PatchOperation]],
) -> Iterator[PatchOperation]:
    if old == new:
        return
    if not old:
        yield {"op": "add", "path": path, "value": [entry.dump() for entry in new]}
        return
    desired: dict[ObjectKey, EntryT] = {entry.key: entry for entry in new}
    removed = []
    for index, entry in enumerate(old):
        updated = desired.pop(entry.key, None)
        if updated is None:
            removed.append(index)
        elif updated is not entry and updated != entry:
            yield from tests(f"{path}/{index}", entry)
            yield {"op": "replace", "path": f"{path}/{index}", "value": updated.dump()}
    # Remove the last entry first, so that the indexes of the other entries stay valid.
    for index in reversed(removed):
        yield from tests(f"{path}/{index}", old[index])
        yield {"op": "remove", "path": f"{path}/{index}"}
    for entry in desired.values():
        yield {"op": "add", "path": f"{path}/-", "value": entry.dump()}


def _record_set_tests(path: str, entry: UnitRecordSetStatus) -> Iterator[PatchOperation]:
    yield {"op": "test", "path": f"{path}/recordSetName", "value": entry.record_set_name}
    yield {"op": "test", "path": f"{path}/recordSetNamespace", "value": entry.record_set_namespace}


def _withdrawal_tests(path: str, entry: UnitWithdrawalStatus) -> Iterator[PatchOperation]:
    yield {"op": "test", "path": f"{path}/claimName", "value": entry.claim_name}
    yield {"op": "test", "path": f"{path}/claimNamespace", "value": entry.claim_namespace}


def _admissible(name_servers: tuple[str, ...]) -> tuple[str, ...]:
    """Return the valid, distinct names among a zone's name servers, up to the number that a status may list.

    The names come from the DNS service. Admission would reject the whole status patch because of one invalid name.
    """
    hosts = [name for name in dict.fromkeys(name_servers) if not any(require_host(Field("", name)))]
    return tuple(hosts[:MAX_NAME_SERVERS])
