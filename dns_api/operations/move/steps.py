"""The writes of a move: a class for the destination, and the Zone's `spec.moves`. The controller does the rest."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import override

from controllers.api.group import ZONE_CLASSES, ZONES
from controllers.api.move import MovePhase, MoveStep
from dns_api.operations.change.diff import Section
from dns_api.operations.change.proposal import Effect, Step, Wait, WriteContext
from dns_api.operations.change.records import Change
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.steps import PatchZone
from dns_api.operations.change.waiting import unmet_error
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.notices import inform
from dns_api.operations.read.conditions import ConditionGoal, WaitState
from dns_api.operations.read.moves import current_status, describe_move, is_moving
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import find_owner
from dns_api.operations.read.waiting import wait_for
from dns_api.operations.zones.connection import Connection, store_connection
from dns_api.operations.zones.lifecycle import delete_unused_classes
from lib.kube.client import Client
from lib.kube.objects import Manifest, ObjectKey


@dataclass(frozen=True, slots=True)
class CreateClass(Step):
    """Store what is missing of a generated class and its credentials. `zone` is the Zone at the destination."""

    zone: StoredZone
    zone_class: Manifest | None
    connection: Connection | None

    @override
    def deeds(self) -> Sequence[Deed]:
        return [Deed(Verb.CREATE, f"ZoneClass {ObjectKey.parse(each)}") for each in self.manifests()]

    @override
    def effects(self) -> Sequence[Effect]:
        return ()

    @override
    def manifests(self) -> Sequence[Manifest]:
        return [self.zone_class] if self.zone_class else []

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        await self._store(client, dry_run=True)
        return ()

    @override
    async def write(self, context: WriteContext) -> None:
        stored = await self._store(context.client, dry_run=False)
        # Until then, the move would be refused. If the class is never accepted, the move's status says why.
        await wait_for(context.client, ZONE_CLASSES, stored, ConditionGoal("Accepted").evaluate, context.timeout_s)

    async def _store(self, client: Client, *, dry_run: bool) -> list[Manifest]:
        if self.connection:
            await store_connection(client, self.zone, self.connection, dry_run=dry_run)
        return [await client.create(ZONE_CLASSES, each, dry_run=dry_run) for each in self.manifests()]


@dataclass(frozen=True, slots=True)
class DeclareMove(Step):
    """Write `spec.moves` unless it is up to date, and wait until the move has got as far as `goal` asks."""

    patch: PatchZone
    goal: MoveStep

    @override
    def deeds(self) -> Sequence[Deed]:
        goals = {MoveStep.PREPARE: "start", MoveStep.CANCEL: "cancellation"}
        subject = f"the {goals.get(self.goal, 'end')} of the move of {self.patch.zone.domain}"
        return [] if self.patch.is_empty else [Deed(Verb.REQUEST, subject)]

    @override
    def effects(self) -> Sequence[Effect]:
        return self.patch.effects()

    @override
    def sections(self) -> Sequence[Section]:
        return self.patch.sections()

    @override
    def manifests(self) -> Sequence[Manifest]:
        return self.patch.manifests()

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return await self.patch.validate(client, is_thorough=is_thorough)

    @override
    async def write(self, context: WriteContext) -> Wait:
        if not self.patch.is_empty:
            await self.patch.store(context.client)
        return partial(self._wait, context.client)

    async def _wait(self, client: Client, timeout_s: float) -> None:
        shown = set[MovePhase]()

        def check(obj: Manifest | None) -> WaitState:
            if obj is None:
                return WaitState(False, "it was deleted", terminal=True)
            zone = StoredZone.parse(obj)
            state, status = self._evaluate(zone), current_status(zone)
            is_waiting = not state.reached and not state.terminal
            if is_waiting and status is not None and status.phase not in shown:
                shown.add(status.phase)
                inform(describe_move(zone))
            return state

        zone = self.patch.zone
        if problems := await wait_for(client, ZONES, [zone.manifest], check, timeout_s):
            raise unmet_error(
                f"the request is saved; follow it with `dns-api zone move {zone.key}`\n  {problems[0]}", problems
            )
        # A tool that manages the Zone has its classes too, and would create them again.
        if self.goal is not MoveStep.PREPARE and find_owner(zone.manifest) is None:
            await delete_unused_classes(client, zone)

    def _evaluate(self, zone: StoredZone) -> WaitState:
        if zone.spec.moves != self.patch.result.spec.moves:
            return WaitState(False, "someone else has changed the move", terminal=True)
        status = current_status(zone)
        if status is None:
            return WaitState(False, describe_move(zone))
        is_reached = status.phase is MovePhase.READY if self.goal is MoveStep.PREPARE else not is_moving(zone)
        message = "\n  ".join([describe_move(zone), *map(escape_line, status.problems)])
        return WaitState(is_reached, message, terminal=status.phase is MovePhase.REFUSED)
