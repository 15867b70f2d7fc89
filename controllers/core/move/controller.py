"""The controller that moves zones, keyed by Zone. It writes `status.move` and the ZoneUnits that are on standby.

`state.places` describes how it takes turns with the core controller.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Any, Final

from controllers.api.condition import ConditionResult
from controllers.api.group import KEEP_RECORDS, UNDELETE, WRITE_IN_PROGRESS, ZONES
from controllers.api.meta import FullRef
from controllers.api.move import Move, MovePhase, MoveStatus, MoveStep, StandbyStatus
from controllers.api.ownership import OwnershipStatus
from controllers.api.provider import Provider
from controllers.api.record_set import RecordSet
from controllers.api.traits import traits_of
from controllers.api.zone import Removal, Zone, count_switched, is_removal_requested, pending_move
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import ZoneUnit, ZoneUnitSpec, find_missing_part, is_pruned
from controllers.core.declaration.delegation_lifetime import Lifetime
from controllers.core.move import obstacles
from controllers.core.move.copies import (
    Copies,
    Translator,
    evaluate_place,
    plan_items,
    plan_parts,
    with_zone_fields,
    without_contested,
    without_items,
)
from controllers.core.move.orphans import find_orphan_obstacles, read_destination_ownership
from controllers.core.move.parents import (
    find_manual_delegations,
    find_missing_glue,
    find_shadowing_servers,
    is_referral_current,
)
from controllers.core.move.phases import Evidence, next_phase
from controllers.core.move.progress import (
    Backlog,
    find_failed_deletions,
    find_failures,
    find_stuck_deletions,
    live_items,
)
from controllers.core.move.signing import SIGNING_UNKNOWN, find_key_mismatch
from controllers.core.providercontract.contract import ContractCache
from controllers.core.state.empty_part import with_main_fields
from controllers.core.state.family import Child, Family, Lookups, read_family
from controllers.core.state.inputs import (
    CHILD_INDEX,
    CLASS_INDEX,
    PROVIDER_INDEX,
    ZONE_INDEX,
    CoreInformers,
    PlaceReader,
    ZoneInputs,
    class_key_of,
    gather,
    is_at,
    zone_key_of,
)
from controllers.core.state.parts import ClaimResult, MergedZoneUnit
from controllers.core.state.places import has_places, is_at_rest, is_switch_acknowledged, locate, name_servers_of
from controllers.core.zoneunit.composition import Composition
from controllers.core.zoneunit.deletion import can_undelete
from controllers.core.zoneunit.writer import ZoneUnitWriter
from controllers.runtime.controller import BATCH_DELAY_S, FOLLOW_UPS, Controller, Requeue, Watches, old_and_new
from controllers.runtime.recorder import EventRecorder, EventType
from controllers.runtime.writes import send_patch, status_patch
from lib.base.fairness import TimeSlice
from lib.base.timestamp import format_time, parse_time, utc_now
from lib.kube import own_writes
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey, ObjectMeta, ObjectReference
from lib.zonemodel.name import is_at_or_below

POLL_S: Final = 5.0
"""How often a move that is held up looks at other Zones, whose changes cause no event for this one."""
MAX_PROBLEMS: Final = 20
MAX_PROBLEM_CHARS: Final = 1024

_MESSAGES: Final[Mapping[MovePhase, str]] = {
    MovePhase.REFUSED: "Nothing has changed. The move starts when its problems are fixed.",
    MovePhase.PUBLISHING: "Waiting for the destination to publish the zone.",
    MovePhase.READY: "The destination is ready. Change a manual delegation and wait for its TTL, then finish the move.",
    MovePhase.SWITCHING: "The destination is becoming the active place.",
    MovePhase.DRAINING: "Both places answer until no resolver can have the previous delegation.",
    MovePhase.RETIRING: "Waiting for the provider to release the place that was given up.",
    MovePhase.FINISHED: "",
    MovePhase.CANCELLED: "",
}
_NO_LONGER_READY: Final = "Fix the problems before you change the delegation or finish the move."


@dataclass(slots=True)
class _Memory:
    """What one reconcile of a moving zone leaves for the next. It can be lost at any time."""

    translator: Translator
    backlog: Backlog = field(default_factory=Backlog)
    active: MergedZoneUnit = field(default_factory=MergedZoneUnit.empty)
    standby: MergedZoneUnit = field(default_factory=MergedZoneUnit.empty)


class MoveReconciler:
    """The writer of standby ZoneUnits, and of the switch between two places. The manager runs `controller`."""

    def __init__(self, client: Client, informers: CoreInformers, recorder: EventRecorder) -> None:
        self._client = client
        self._informers = informers
        self._recorder = recorder
        self._places = PlaceReader(informers.zone_classes.get, informers.providers.get, ContractCache())
        self._writer = ZoneUnitWriter(client)
        self._memories: dict[ObjectKey, _Memory] = {}
        self.controller = Controller(
            "move",
            self.reconcile,
            workers=2,
            batch_delay_s=BATCH_DELAY_S,
            follow_ups=FOLLOW_UPS,
            replaces_requeues=True,
        )
        self._watches = watches = Watches()
        watches.watch(informers.zones, self._keys_for_zone, self.controller)
        watches.watch(informers.all_units, self._keys_for_unit, self.controller)
        watches.watch_specs(informers.record_sets, self._keys_for_record_set, self.controller)
        watches.watch(informers.zone_classes, self._keys_for_class, self.controller)
        watches.watch(informers.providers, self._keys_for_provider, self.controller)
        watches.watch(informers.namespaces, self._keys_for_namespace, self.controller)

    def close(self) -> None:
        """Remove the informer event handlers."""
        self._watches.close()

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Take the next step of a Zone's move, if it has one. Raises KubeError."""
        zone, units = self._informers.zones.get(key), self._units_of(key)
        if key in self._informers.zones.undecodable:
            return None  # The cache has an earlier version, if any.
        if zone is None or is_at_rest(zone, units):
            self._memories.pop(key, None)
            return None
        if not has_places(zone, units):
            await self._write_status(zone, None)
            return None

        step = self._start(zone, gather(self._informers, self._places.contracts, key, claimants=()))
        with own_writes.collect() as writes:
            status = await step.align() or await step.advance()
        are_units_unchanged = writes.is_cached and self._units_of(key) == units
        # The last deletions of records are copied first, because the provider may retain what a deleted place has.
        if step.must_retire_with_zone and are_units_unchanged:
            await step.retire_with_zone()
        await self._write_status(zone, status)
        return _next_check(status)

    def _units_of(self, key: ObjectKey) -> Sequence[ZoneUnit]:
        return self._informers.all_units.by_index(ZONE_INDEX, key)

    def _start(self, zone: Zone, inputs: ZoneInputs) -> _Step:
        if zone.key not in self._memories:
            self._memories[zone.key] = _Memory(Translator(self._informers.record_sets.get))
        memory = self._memories[zone.key]
        memory.active, _ = memory.active.updated(inputs.units)
        memory.standby, _ = memory.standby.updated(inputs.move.standby.units if inputs.move.standby is not None else ())
        return _Step(zone, inputs, memory, self._informers, self._places, self._writer, utc_now())

    async def _write_status(self, zone: Zone, move: MoveStatus | None) -> None:
        """Change `status.move` and nothing else. Raises Conflict if the Zone has changed, for example by a cancellation."""
        if move == zone.status.move:
            return
        # In a busy zone, the core controller updates its own fields during every step, so starting over would never end.
        latest = self._informers.zones.get(zone.key)
        if latest is not None and _decisive_state(latest) == _decisive_state(zone):
            zone = latest
        status = zone.status.model_copy(update={"move": move})
        try:
            await send_patch(self._client, status_patch(ZONES, zone.meta, status))
        except NotFound:
            return
        if move is not None:
            self._announce(zone, move)

    def _announce(self, zone: Zone, status: MoveStatus) -> None:
        before = zone.status.move
        if before is not None and (before.phase, bool(before.problems)) == (status.phase, bool(status.problems)):
            return
        kind = EventType.WARNING if status.problems else EventType.NORMAL
        message = next(iter(status.problems), status.message) or f"The zone is at ZoneClass {class_key_of(zone)}."
        self._recorder.event(ObjectReference.from_meta(ZONES, zone.meta), kind, f"Move{status.phase}", message)

    # Watches. `_memories` has the zones that are moving, and the others cause no reconcile.

    def _has_work(self, key: ObjectKey) -> bool:
        if key in self._memories:
            return True
        zone = self._informers.zones.get(key)
        return zone is not None and not is_at_rest(zone, self._units_of(key))

    def _keys_for_zone(self, change: Change[Zone]) -> Iterator[ObjectKey]:
        """Yield the Zone itself, and the moving Zones above and below it, for which it can be an obstacle."""
        if self._has_work(change.key):
            yield change.key
        changed = old_and_new(change)[-1].spec.domain_name
        for zone in filter(None, map(self._informers.zones.get, self._memories)):
            if is_at_or_below(zone.spec.domain_name, changed) or is_at_or_below(changed, zone.spec.domain_name):
                yield zone.key

    def _keys_for_unit(self, change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
        return filter(self._has_work, {unit.spec.zone.ref.key for unit in old_and_new(change)})

    def _keys_for_record_set(self, change: Change[RecordSet]) -> Iterator[ObjectKey]:
        """Yield the Zone of a disabled copy. The RecordSet may have no active item that would show its deletion."""
        for key in map(zone_key_of, old_and_new(change)):
            copy = self._memories[key].standby.items.get(change.key) if key in self._memories else None
            if copy is not None and copy.disabled:
                yield key

    def _keys_for_class(self, change: Change[ZoneClass]) -> Iterator[ObjectKey]:
        users = self._informers.zones.keys_by_index(CLASS_INDEX, change.key)
        return (key for key in users if key in self._memories)

    def _keys_for_provider(self, change: Change[Provider]) -> Iterator[ObjectKey]:
        users = self._informers.zones.keys_by_index(PROVIDER_INDEX, change.key.name)
        return (key for key in users if key in self._memories)

    def _keys_for_namespace(self, change: Change[ObjectMeta]) -> Iterator[ObjectKey]:
        return (key for key in self._memories if key.namespace == change.key.name)


def _decisive_state(zone: Zone) -> tuple[object, ...]:
    """Return the fields of a Zone whose change makes the result of a step obsolete."""
    return replace(zone.meta, resource_version=""), zone.status.move, zone.status.blocked_change


def _next_check(status: MoveStatus) -> Requeue | None:
    until, now = parse_time(status.drain_until), utc_now()
    if until is not None and until > now:
        return Requeue((until - now).total_seconds())
    is_held_up = bool(status.problems) or status.phase in (MovePhase.SWITCHING, MovePhase.DRAINING)
    return Requeue(POLL_S) if is_held_up else None


@dataclass(frozen=True, slots=True)
class _Step:
    """One reconcile of a Zone that has moves."""

    zone: Zone
    inputs: ZoneInputs
    memory: _Memory
    informers: CoreInformers
    places: PlaceReader
    writer: ZoneUnitWriter
    now: datetime

    @property
    def _switched(self) -> int:
        return count_switched(self.zone.spec, self.zone.status)

    @property
    def _phase(self) -> MovePhase | None:
        return self.zone.status.move.phase if self.zone.status.move is not None else None

    @property
    def _is_half_written(self) -> bool:
        """Whether the core controller has stored only some parts of a change, such as a dynamic update."""
        return any(WRITE_IN_PROGRESS in unit.meta.annotations for unit in self.inputs.units)

    # The switch

    async def align(self) -> MoveStatus | None:
        """Make the Zone's status and its ZoneUnits name the same active place. Return the status, or None if they did."""
        zone, units = self.zone, self.inputs.units
        if self._phase is MovePhase.SWITCHING:
            # Suppose that the core controller is giving `www` to namespace `shop` at the old place. If the last copy
            # missed that item, another namespace could get `www` at the new place.
            if not is_switch_acknowledged(zone):
                return zone.status.move
            own = (unit for unit in units if unit.spec.zone.domain_name == zone.spec.domain_name)
            has_arrived = all(is_at(unit, zone, zone.spec.places[self._switched]) for unit in own)
            if not has_arrived and await self._complete_switch():
                return zone.status.move
        located = locate(zone, units)
        return self._status(MovePhase.PUBLISHING, switched=located) if located != self._switched else None

    async def _complete_switch(self) -> bool:
        """Activate the place that the status names. Return False if it no longer exists."""
        zone, inputs, standby = self.zone, self.inputs, self.inputs.move.standby
        assert zone.status.move is not None, "it has a phase"
        if zone.status.move.place == inputs.move.place:
            zone_class = FullRef(**class_key_of(zone)._asdict())
            await self._set_zone_fields(inputs, self.memory.active, zone_class_ref=zone_class)
            return True
        if standby is None or standby.move.place != zone.status.move.place or _is_released(standby):
            return False
        parts = self._plan_copy(standby, await self._translate(standby))
        is_current = parts == {unit.spec.part: unit.spec for unit in standby.units if not is_pruned(unit)}
        # What the API server refuses must not block the zone. The next composition reports it.
        if is_current or await self._write(standby, self.memory.standby, parts):
            await self._set_zone_fields(standby, self.memory.standby, standby=None)
        return True

    # The deletion of the Zone

    @property
    def must_retire_with_zone(self) -> bool:
        """Whether only the standby place delays the Zone's deletion."""
        zone = self.zone
        if self.inputs.move.standby is None or not is_removal_requested(zone, Removal.STANDBY):
            return False
        # The annotation can be newer than the request.
        is_undeleted = zone.meta.annotations.get(UNDELETE) == zone.meta.uid and can_undelete(self.inputs)
        return not is_undeleted and not self._is_half_written

    async def retire_with_zone(self) -> None:
        """Delete the standby ZoneUnits of a terminating Zone, in the way that its active ones will be deleted."""
        zone, standby = self.zone, self.inputs.move.standby
        assert standby is not None, "checked by must_retire_with_zone"
        is_annotated = zone.meta.annotations.get(KEEP_RECORDS) == zone.meta.uid
        is_marked = any(unit.spec.zone.keep_records for unit in self.inputs.units)
        await self._delete_place(standby, keeps_records=is_annotated or is_marked)

    # The phases

    async def advance(self) -> MoveStatus:
        """Do the work of the next phase, and return the status."""
        move, standby = pending_move(self.zone), self.inputs.move.standby
        if standby is not None and not self._is_destination(standby, move):
            return await self._give_up(standby, move)
        if move is None or move.step is MoveStep.CANCEL:
            self.memory.translator = Translator(self.informers.record_sets.get)
            return self._status(next_phase(self._phase, Evidence(move.step if move else None)))
        return await self._prepare(move, standby or self.places.at(self.inputs, move))

    def _is_destination(self, standby: ZoneInputs, move: Move | None) -> bool:
        if move is None or move.step is MoveStep.CANCEL or _is_released(standby):
            return False
        return standby.move.place > self.inputs.move.place and is_at(standby.units[0], self.zone, move)

    async def _prepare(self, move: Move, destination: ZoneInputs) -> MoveStatus:
        inputs, memory = self.inputs, self.memory
        has_started = bool(destination.units)
        obstacle = obstacles.find_zone_obstacle(inputs, destination, move)
        if obstacle == SIGNING_UNKNOWN and not has_started:  # The provider's first status is on its way.
            return self._status(MovePhase.PUBLISHING, message=obstacle)
        if obstacle is not None and not has_started:
            return self._status(MovePhase.REFUSED, [obstacle])
        is_in_place = not has_started and obstacles.is_same_servers(inputs, destination)
        copies = await self._translate(destination)
        problems = [obstacle] if obstacle else self._find_problems(destination, copies, is_in_place=is_in_place)
        if not (has_started or problems) and (message := obstacles.find_unconverted(memory.active, copies)):
            return self._status(MovePhase.PUBLISHING, message=message)

        memory.backlog.update(self.zone, memory.active, memory.standby)
        ownership = read_destination_ownership(memory.active, memory.standby, memory.backlog)
        problems += find_orphan_obstacles(self.zone.key, ownership)
        # The core controller does not wait for a move that has ended, so the status changes before a place is created.
        is_announced = self._phase not in (None, MovePhase.FINISHED, MovePhase.CANCELLED)
        may_start = is_announced and not problems and not is_in_place
        if (has_started or may_start) and not self._is_half_written:
            # Later, a tenant could use the adoption to take records that only the destination has.
            adoption = move.record_adoption if self._phase is not MovePhase.READY and obstacle is None else None
            parts = self._plan_copy(destination, copies, adoption)
            parts[0] = with_main_fields(parts[0], self.zone, ownership)
            problems += await self._write(destination, memory.standby, parts)
        status = await self._decide(move, destination, problems, is_in_place=is_in_place)
        return _with_destination_ownership(status, ownership)

    async def _decide(
        self, move: Move, destination: ZoneInputs, problems: list[str], *, is_in_place: bool
    ) -> MoveStatus:
        """Return the status of a move that has not taken effect. Storing the phase Switching commits the move."""
        inputs, memory = self.inputs, self.memory
        has_started = bool(destination.units)
        wants_switch = move.step is MoveStep.FINISH and bool(name_servers_of(destination.units))
        delegations = self._find_manual_delegations(inputs, destination) if wants_switch else []
        # The manifests that ask for the move can also make a change that the guard has yet to report as blocked.
        is_composed = self.zone.status.observed_generation == self.zone.meta.generation and not self._is_half_written
        evidence = Evidence(
            move.step,
            is_still_used=bool(delegations),
            has_started=has_started,
            has_problems=bool(problems),
            has_caught_up=is_composed and (is_in_place or memory.backlog.is_empty),
        )
        # A phase is about one destination. The owner may just have named another.
        phase = next_phase(self._phase if has_started or is_in_place else None, evidence)
        if phase is MovePhase.READY and problems:
            return self._status(phase, problems + delegations, message=_NO_LONGER_READY)
        if phase is not MovePhase.SWITCHING:
            return self._status(phase, problems + delegations)
        next_place = inputs if is_in_place else destination
        return self._status(phase, switched=self._switched + 1, place=next_place.move.place)

    def _find_problems(self, destination: ZoneInputs, copies: Copies, *, is_in_place: bool) -> list[str]:
        memory, informers = self.memory, self.informers
        lookups = Lookups.from_informers(informers)
        zones = [zone for _, zone in informers.zones.items()]
        problems = list(
            obstacles.find_content_obstacles(self.inputs, destination, memory.active, copies, zones, lookups)
        )
        if is_in_place:
            return problems
        problems += find_key_mismatch(self.inputs, destination)
        problems += find_failures(self.zone, memory.active, memory.standby)
        family, child = self._read_family()
        if child is not None and name_servers_of(destination.units):
            moved = replace(child, units=destination.units, zone_class=destination.zone_class)
            problems += find_missing_glue(family, moved)
        return problems

    async def _give_up(self, standby: ZoneInputs, pending: Move | None) -> MoveStatus:
        is_old_place = standby.move.place < self.inputs.move.place
        problems = self._find_manual_delegations(standby, self.inputs)
        until = self._drain_until() if is_old_place else self.now
        is_cached = until is None or until > self.now
        if not problems and not is_cached:  # Until then, the old servers must keep the zone.
            problems = self._find_shadowing_servers(standby)
        is_still_used = bool(problems) or is_cached
        evidence = Evidence(None, has_given_up_place=True, is_still_used=is_still_used and not _is_released(standby))
        phase = next_phase(self._phase, evidence)
        if phase is MovePhase.RETIRING:
            move = self.zone.spec.places[self._switched] if is_old_place else pending
            is_about_it = is_old_place or (move is not None and is_at(standby.units[0], self.zone, move))
            erases = is_about_it and isinstance(move, Move) and bool(move.delete_records)
            return self._status(phase, await self._retire(standby, erases=erases))
        if not self._is_half_written:
            parts = self._plan_copy(standby, await self._translate(standby))
            problems += await self._write(standby, self.memory.standby, parts)
        # A time that has passed stays too. The wait would otherwise start again while something else holds the place.
        is_timed = until != self.now
        return self._status(phase, problems, drain_until=format_time(until) if until and is_timed else None)

    def _drain_until(self) -> datetime | None:
        """Return when no resolver can have the automatic delegation to the old place, or None while a parent has it."""
        family, child = self._read_family()
        generated = self.informers.record_sets.by_index(CHILD_INDEX, self.zone.key)
        if child is not None and not is_referral_current(family, child, generated):
            return None
        lifetime, status = Lifetime.read(self.zone), self.zone.status.move
        if lifetime is None:
            return self.now
        stored = parse_time(status.drain_until) if status is not None else None
        return stored or self.now + timedelta(seconds=lifetime.ttl_s + 1)  # The status has whole seconds.

    async def _retire(self, standby: ZoneInputs, *, erases: bool) -> list[str]:
        """Take one step to delete a place's ZoneUnits. Return the problems."""
        stored = self.memory.standby
        # A hosted zone stops answering with its ZoneUnits. Emptying it first would make it deny every name.
        keeps_zone = traits_of(standby.units[0].spec.provider.name).keeps_zone_after_deletion
        must_empty = erases and keeps_zone and not _is_released(standby)
        if must_empty and self._shares_servers(standby):
            return ["Both places have a name server in common, which could lose the records. Remove deleteRecords."]
        if must_empty and stored.items:
            return await self._write(standby, stored, self._plan_copy(standby, {})) + list(find_stuck_deletions(stored))
        if not erases and not standby.can_keep_records and not _is_released(standby):
            return ["The provider of the place that was given up cannot keep its records. Set deleteRecords."]
        if not erases and (failed := find_failed_deletions(stored)):
            # These records stay with all the others. The provider may be gone for good, which is a reason to move.
            parts = {unit.spec.part: without_items(unit.spec, failed) for unit in standby.units}
            return await self._write(standby, stored, parts)
        await self._delete_place(standby, keeps_records=not erases)
        return list(find_stuck_deletions(stored))

    def _shares_servers(self, standby: ZoneInputs) -> bool:
        """Return whether both places may be one zone, which two identities or providers reach in different ways."""
        units = self.inputs.units
        if not units or traits_of(units[0].spec.provider.name).has_server_groups:
            return False
        return not set(name_servers_of(units)).isdisjoint(name_servers_of(standby.units))

    async def _delete_place(self, standby: ZoneInputs, *, keeps_records: bool) -> None:
        """Delete a place's ZoneUnits. They are marked first, because a provider would otherwise apply its own policy."""
        stored = self.memory.standby
        marks = {"standby": True, "keep_records": True} if keeps_records else {"standby": True}
        is_marked = all(with_zone_fields(unit.spec, **marks) == unit.spec for unit in standby.units)
        if is_marked or any(unit.deleting for unit in standby.units if unit.spec.part == 0):
            await self.writer.write_zone_units(standby, Composition(stored, None, {}, delete_units=True))
        else:
            await self._set_zone_fields(standby, stored, **marks)

    def _read_family(self) -> tuple[Family, Child | None]:
        zone = self.zone
        family = read_family(Lookups.from_informers(self.informers), zone.meta.namespace, zone.spec.domain_name)
        return family, next((each for each in family.children if each.key == zone.key), None)

    def _find_manual_delegations(self, leaving: ZoneInputs, staying: ZoneInputs) -> list[str]:
        family, child = self._read_family()
        return list(find_manual_delegations(family, child, leaving.units, staying.units)) if child is not None else []

    def _find_shadowing_servers(self, leaving: ZoneInputs) -> list[str]:
        family, child = self._read_family()
        return list(find_shadowing_servers(family, child, leaving)) if child is not None else []

    def _status(self, phase: MovePhase, problems: Sequence[str] = (), **changes: object) -> MoveStatus:
        listed = [each[:MAX_PROBLEM_CHARS] for each in problems[:MAX_PROBLEMS]]
        if len(problems) > MAX_PROBLEMS:
            listed.append(f"There are {len(problems) - MAX_PROBLEMS} more problems.")
        message = _MESSAGES[phase]
        if phase is MovePhase.PUBLISHING and self.memory.backlog.record_sets:
            message += f" Record sets left: {self.memory.backlog.record_sets}."
        status = MoveStatus(
            observed_generation=self.zone.meta.generation,
            phase=phase,
            switched=self._switched,
            place=self.inputs.move.place,
            message=message,
            problems=tuple(listed),
            standby=_describe(self.inputs.move.standby),
        )
        return status.model_copy(update=changes)

    # Copying

    async def _translate(self, place: ZoneInputs) -> Copies:
        """Return the copies of the active items. A place that does not accept the Zone follows only deletions."""
        active, translator, units = self.memory.active, self.memory.translator, self.inputs.units
        if not units or find_missing_part(units) is not None:
            return self.memory.standby.items  # What the zone contains is unknown, not empty.
        if isinstance(rejection := evaluate_place(place), ConditionResult):
            return {item.key: rejection for item in live_items(active)}
        translator.prepare(place, active.items)
        time_slice = TimeSlice()
        copies: dict[ObjectKey, ClaimResult] = {}
        for item in live_items(active):
            copies[item.key] = translator.translate(item, active, place)
            await time_slice.yield_if_spent()
        return copies

    def _plan_copy(
        self, place: ZoneInputs, copies: Copies, adoption: Mapping[str, Any] | None = None
    ) -> dict[int, ZoneUnitSpec]:
        stored = self.memory.standby
        empty = evaluate_place(place)
        if isinstance(empty, ConditionResult):
            first = place.units[0].spec
            empty = with_zone_fields(ZoneUnitSpec(provider=first.provider, zone=first.zone), standby=True)
        # At the switch, every item must come along, because it records who owns its name.
        is_switching = self._phase is MovePhase.SWITCHING
        move = pending_move(self.zone)
        can_wait = self._phase is MovePhase.READY and move is not None and move.step is MoveStep.PREPARE
        allowed = copies if is_switching else without_contested(copies, self.memory.active, stored, can_wait=can_wait)
        # No RecordSet reports on a place that is being emptied, so a disabled RecordSet must not delay that.
        find_claim = self.informers.record_sets.get if self._phase is not MovePhase.RETIRING else lambda _: None
        items = plan_items(
            allowed, stored, adoption, replaces_atomically=place.has_atomic_replacement, find_claim=find_claim
        )
        return plan_parts(empty, items, stored, supports_parts=place.supports_parts or len(place.units) > 1)

    async def _set_zone_fields(self, place: ZoneInputs, stored: MergedZoneUnit, **fields: object) -> None:
        parts = {unit.spec.part: with_zone_fields(unit.spec, **fields) for unit in place.units}
        await self._write(place, stored, parts)

    async def _write(self, place: ZoneInputs, stored: MergedZoneUnit, parts: Mapping[int, ZoneUnitSpec]) -> list[str]:
        """Write the ZoneUnits of a place, and return the API server's rejections, which must not stop the other place."""
        try:
            failures = await self.writer.write_zone_units(place, Composition(stored, None, {}, parts))
        except Forbidden as error:
            return [f"A ZoneUnit cannot be written: {error.message}"]
        return [f"A ZoneUnit cannot be written: {each.error.message}" for each in failures.values()]


def _is_released(place: ZoneInputs) -> bool:
    """Return whether the deletion of a place has begun, after which it cannot be used again."""
    first = place.units[0]
    return first.deleting or bool(first.spec.part) or bool(first.spec.zone.keep_records)


def _with_destination_ownership(status: MoveStatus, ownership: OwnershipStatus | None) -> MoveStatus:
    if status.standby is None or status.phase is MovePhase.SWITCHING:
        return status
    return status.model_copy(update={"standby": status.standby.model_copy(update={"ownership": ownership})})


def _describe(standby: ZoneInputs | None) -> StandbyStatus | None:
    if standby is None:
        return None
    zone_class = standby.units[0].spec.zone.zone_class_ref
    return StandbyStatus(
        place=standby.move.place, zone_class_ref=zone_class, name_servers=name_servers_of(standby.units)
    )
