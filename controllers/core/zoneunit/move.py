"""The part of a zone's reconcile that moves it. It runs before the composition, so the two never write at once."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Any, Final

from controllers.api.condition import ConditionResult
from controllers.api.group import KEEP_RECORDS, ZONES
from controllers.api.meta import FullRef
from controllers.api.move import Move, MovePhase, MoveStatus, MoveStep, StandbyStatus
from controllers.api.ownership import OwnershipStatus
from controllers.api.zone import ProviderData, Zone, count_switched, pending_move
from controllers.api.zone_unit import ZoneUnit, ZoneUnitSpec, find_missing_part, is_pruned, ownership_of
from controllers.core.declaration.delegation_hold import Hold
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
    name_servers_of,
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
from controllers.core.state.empty_part import with_orphan_removal
from controllers.core.state.family import Child, Family, Lookups, current_data, read_family
from controllers.core.state.inputs import (
    CHILD_INDEX,
    ZONE_INDEX,
    CoreInformers,
    PlaceReader,
    ZoneInputs,
    class_key_of,
    gather,
    is_at,
)
from controllers.core.state.parts import ClaimResult, MergedZoneUnit
from controllers.core.zoneunit.compose import Composition
from controllers.core.zoneunit.writer import ZoneUnitWriter
from controllers.runtime.recorder import EventRecorder, EventType
from kube.errors import Forbidden
from kube.fairness import TimeSlice
from kube.objects import ObjectKey, ObjectReference
from kube.timestamp import format_time, parse_time
from zonemodel.hosted_zone import GROUP as HOSTED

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


@dataclass(frozen=True, slots=True)
class MoveOutcome:
    """While a zone `is_switching`, its status and ZoneUnits disagree, and it must not be composed."""

    is_switching: bool = False
    wait_s: float = 0.0


@dataclass(slots=True)
class _Memory:
    """What one reconcile of a moving zone leaves for the next. It can be lost at any time.

    `status` is the desired one for the `revision` of the Zone, which is its UID and generation.
    """

    translator: Translator
    backlog: Backlog = field(default_factory=Backlog)
    active: MergedZoneUnit = field(default_factory=MergedZoneUnit.empty)
    standby: MergedZoneUnit = field(default_factory=MergedZoneUnit.empty)
    status: MoveStatus | None = None
    revision: tuple[str, int] | None = None


class MoveReconciler:
    """The writer of standby ZoneUnits, and of the switch between two places."""

    def __init__(
        self,
        informers: CoreInformers,
        contracts: ContractCache,
        writer: ZoneUnitWriter,
        recorder: EventRecorder,
        wall_clock: Callable[[], datetime],
    ) -> None:
        self._informers = informers
        self._places = PlaceReader(informers.zone_classes.get, informers.providers.get, contracts)
        self._writer = writer
        self._recorder = recorder
        self._wall_clock = wall_clock
        self._memories: dict[ObjectKey, _Memory] = {}

    def is_moving(self, key: ObjectKey) -> bool:
        """Return whether a Zone has two places, or may be about to."""
        status = self._memories[key].status if key in self._memories else None
        return status is not None and status.phase not in (MovePhase.FINISHED, MovePhase.CANCELLED)

    def has_seen(self, zone: Zone) -> bool:
        """Return whether `status_of` describes this generation of a Zone, which can change during a reconcile."""
        memory = self._memories.get(zone.key)
        if memory is None:
            return not zone.spec.moves
        return memory.revision == (zone.meta.uid, zone.meta.generation)

    def status_of(self, zone: Zone) -> MoveStatus | None:
        """Return the desired `status.move` of a Zone."""
        memory = self._memories.get(zone.key)
        return memory.status if memory is not None else None

    async def reconcile(self, key: ObjectKey, claimants: Iterable[str]) -> MoveOutcome:
        """Take the next step of a Zone's move, if it has one. Raises KubeError."""
        zone = self._informers.zones.get(key)
        if zone is None or not self._has_places(zone):
            self._memories.pop(key, None)
            return MoveOutcome()
        step = self._start(zone, gather(self._informers, self._places.contracts, key, claimants))
        if await step.align():
            return MoveOutcome(is_switching=True)
        status = await step.advance()
        self._announce(zone, status, step.memory.status or zone.status.move)
        step.memory.status = status
        step.memory.revision = (zone.meta.uid, zone.meta.generation)
        # The switch may have reached the cache while this step ran on the previous version of the Zone.
        latest = self._informers.zones.get(key) or zone
        is_outdated = count_switched(latest.spec, latest.status) != status.switched
        return MoveOutcome(is_outdated or status.phase is MovePhase.SWITCHING, self._wait_s(status))

    async def retire_with_zone(self, inputs: ZoneInputs) -> None:
        """Delete the standby ZoneUnits of a terminating Zone, in the way that its active ones will be deleted."""
        zone, standby = inputs.zone, inputs.standby
        assert zone is not None, "the Zone is terminating"
        assert standby is not None, "the composition waits for it"
        keeps_records = zone.meta.annotations.get(KEEP_RECORDS) == zone.meta.uid
        await self._start(zone, inputs).delete_place(standby, keeps_records=keeps_records)

    def _has_places(self, zone: Zone) -> bool:
        units = self._informers.all_units.by_index(ZONE_INDEX, zone.key)
        return bool(zone.spec.moves) or any(unit.spec.zone.place for unit in units)

    def _start(self, zone: Zone, inputs: ZoneInputs) -> _Step:
        if zone.key not in self._memories:
            self._memories[zone.key] = _Memory(Translator(self._informers.record_sets.get))
        memory = self._memories[zone.key]
        memory.active, _ = memory.active.updated(inputs.units)
        memory.standby, _ = memory.standby.updated(inputs.standby.units if inputs.standby is not None else ())
        return _Step(zone, inputs, memory, self._informers, self._places, self._writer, self._wall_clock())

    def _announce(self, zone: Zone, status: MoveStatus, before: MoveStatus | None) -> None:
        if before is not None and (before.phase, bool(before.problems)) == (status.phase, bool(status.problems)):
            return
        kind = EventType.WARNING if status.problems else EventType.NORMAL
        message = next(iter(status.problems), status.message) or f"The zone is at ZoneClass {class_key_of(zone)}."
        self._recorder.event(ObjectReference.from_meta(ZONES, zone.meta), kind, f"Move{status.phase}", message)

    def _wait_s(self, status: MoveStatus) -> float:
        until = parse_time(status.drain_until)
        if until is not None and until > self._wall_clock():
            return (until - self._wall_clock()).total_seconds()
        return POLL_S if status.problems or status.phase is MovePhase.DRAINING else 0.0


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

    # The switch

    async def align(self) -> bool:
        """Make the Zone's status and its ZoneUnits name the same active place. Return whether they did not."""
        zone, units, places = self.zone, self.inputs.units, self.zone.spec.places
        if not units:
            # Nothing is published, so there is nothing to hand over.
            return not zone.deleting and await self._correct_status(zone.spec.finished_moves)
        if units[0].spec.zone.domain_name != zone.spec.domain_name:
            return False  # They are those of an earlier Zone with this name, which the composition reports.
        if all(is_at(unit, zone, places[self._switched]) for unit in units):
            return False
        if self._phase is MovePhase.SWITCHING and await self._complete_switch():
            return True
        # The status was lost or restored. The ZoneUnits show where the zone is.
        for index in reversed(range(zone.spec.finished_moves + 1)):
            if is_at(units[0], zone, places[index]):
                return await self._correct_status(index)
        return False

    async def _correct_status(self, switched: int) -> bool:
        if switched == self._switched:
            return False
        await self._store(self._status(MovePhase.PUBLISHING, switched=switched), self.inputs.units)
        return True

    async def _complete_switch(self) -> bool:
        """Activate the place that the status names. Return False if it no longer exists."""
        zone, inputs, standby = self.zone, self.inputs, self.inputs.standby
        assert zone.status.move is not None, "it has a phase"
        if zone.status.move.place == inputs.place:
            zone_class = FullRef(**class_key_of(zone)._asdict())
            await self._set_zone_fields(inputs, self.memory.active, zone_class_ref=zone_class)
            return True
        if standby is None or standby.place != zone.status.move.place or _is_released(standby):
            return False
        parts = self._plan_copy(standby, await self._translate(standby))
        is_current = parts == {unit.spec.part: unit.spec for unit in standby.units if not is_pruned(unit)}
        # What the API server refuses must not hold up the zone. The next composition reports it.
        if is_current or await self._write(standby, self.memory.standby, parts):
            await self._set_zone_fields(standby, self.memory.standby, standby=None)
        return True

    async def _store(self, move: MoveStatus, units: Sequence[ZoneUnit]) -> None:
        """Write a status that names another active place, whose ZoneUnits are `units`. Raises Conflict."""
        name = self.zone.spec.places[move.switched].provider.name
        provider = ProviderData(name=name, data=current_data(units[0]) if units else None)
        update: dict[str, object] = {"move": move, "name_servers": name_servers_of(units), "provider": provider}
        update["ownership"] = ownership_of(units)
        await self.writer.write_status(ZONES, self.zone.meta, self.zone.status.model_copy(update=update))

    # The phases

    async def advance(self) -> MoveStatus:
        """Do the work of the next phase, and return the status."""
        move, standby = pending_move(self.zone), self.inputs.standby
        if standby is not None and not self._is_destination(standby, move):
            return await self._give_up(standby, move)
        if move is None or move.step is MoveStep.CANCEL:
            self.memory.translator = Translator(self.informers.record_sets.get)
            return self._status(next_phase(self._phase, Evidence(move.step if move else None)))
        return await self._prepare(move, standby or self.places.at(self.inputs, move))

    def _is_destination(self, standby: ZoneInputs, move: Move | None) -> bool:
        if move is None or move.step is MoveStep.CANCEL or _is_released(standby):
            return False
        return standby.place > self.inputs.place and is_at(standby.units[0], self.zone, move)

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
        problems += find_orphan_obstacles(ownership)
        if has_started or not (problems or is_in_place):
            # Later, a tenant could use the adoption to take records that only the destination has.
            adoption = move.record_adoption if self._phase is not MovePhase.READY and obstacle is None else None
            parts = self._plan_copy(destination, copies, adoption)
            parts[0] = with_orphan_removal(parts[0], self.zone, ownership)
            problems += await self._write(destination, memory.standby, parts)
        status = await self._decide(move, destination, problems, is_in_place=is_in_place)
        return _with_destination_ownership(status, ownership)

    async def _decide(
        self, move: Move, destination: ZoneInputs, problems: list[str], *, is_in_place: bool
    ) -> MoveStatus:
        """Return the status of a move that has not taken effect, and switch if its phase says so."""
        inputs, memory = self.inputs, self.memory
        has_started = bool(destination.units)
        wants_switch = move.step is MoveStep.FINISH and bool(name_servers_of(destination.units))
        delegations = self._find_manual_delegations(inputs, destination) if wants_switch else []
        evidence = Evidence(
            move.step,
            is_still_used=bool(delegations),
            has_started=has_started,
            has_problems=bool(problems),
            has_caught_up=is_in_place or memory.backlog.is_empty,
        )
        # A phase is about one destination. The owner may just have named another.
        phase = next_phase(self._phase if has_started or is_in_place else None, evidence)
        if phase is MovePhase.READY and problems:
            return self._status(phase, problems + delegations, message=_NO_LONGER_READY)
        if phase is not MovePhase.SWITCHING:
            return self._status(phase, problems + delegations)
        next_place = inputs if is_in_place else destination
        status = self._status(phase, switched=self._switched + 1, place=next_place.place)
        await self._store(status, next_place.units)
        return status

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
        is_old_place = standby.place < self.inputs.place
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
        problems += await self._write(
            standby, self.memory.standby, self._plan_copy(standby, await self._translate(standby))
        )
        # A time that has passed stays too. The wait would otherwise start again while something else holds the place.
        is_timed = until != self.now
        return self._status(phase, problems, drain_until=format_time(until) if until and is_timed else None)

    def _drain_until(self) -> datetime | None:
        """Return when no resolver can have the automatic delegation to the old place, or None while a parent has it."""
        family, child = self._read_family()
        generated = self.informers.record_sets.by_index(CHILD_INDEX, self.zone.key)
        if child is not None and not is_referral_current(family, child, generated):
            return None
        hold, status = Hold.read(self.zone), self.zone.status.move
        if hold is None:
            return self.now
        stored = parse_time(status.drain_until) if status is not None else None
        return stored or self.now + timedelta(seconds=hold.ttl_s + 1)  # The status has whole seconds.

    async def _retire(self, standby: ZoneInputs, *, erases: bool) -> list[str]:
        """Take one step to delete a place's ZoneUnits. Return the problems."""
        stored = self.memory.standby
        # A hosted zone stops answering with its ZoneUnits. Emptying it first would make it deny every name.
        must_empty = erases and standby.units[0].spec.provider.name != HOSTED and not _is_released(standby)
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
        await self.delete_place(standby, keeps_records=not erases)
        return list(find_stuck_deletions(stored))

    def _shares_servers(self, standby: ZoneInputs) -> bool:
        """Return whether both places may be one zone, which two identities or providers reach in different ways."""
        units = self.inputs.units
        if not units or units[0].spec.provider.name == HOSTED:
            return False
        return not set(name_servers_of(units)).isdisjoint(name_servers_of(standby.units))

    async def delete_place(self, standby: ZoneInputs, *, keeps_records: bool) -> None:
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
            phase=phase,
            switched=self._switched,
            place=self.inputs.place,
            message=message,
            problems=tuple(listed),
            standby=_describe(self.inputs.standby),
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
            copies[item.key] = translator.translate(item, units[0].spec.provider, place)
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
        items = plan_items(allowed, stored, adoption, replaces_atomically=place.has_atomic_replacement)
        return plan_parts(empty, items, stored, supports_parts=place.supports_parts or len(place.units) > 1)

    async def _set_zone_fields(self, place: ZoneInputs, stored: MergedZoneUnit, **fields: object) -> None:
        parts = {unit.spec.part: with_zone_fields(unit.spec, **fields) for unit in place.units}
        await self._write(place, stored, parts)

    async def _write(self, place: ZoneInputs, stored: MergedZoneUnit, parts: Mapping[int, ZoneUnitSpec]) -> list[str]:
        """Write the ZoneUnits of a place, and return the API server's refusals, which must not stop the other place."""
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
    return StandbyStatus(place=standby.place, zone_class_ref=zone_class, name_servers=name_servers_of(standby.units))
