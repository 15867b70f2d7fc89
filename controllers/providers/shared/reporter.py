"""`Pace`: spaces repeated work by what it costs. Never sleeps and knows no clock.

What a provider writes to a ledger: its finalizer and the status of each part.

Owns the form of each write and what its failure means. Every write names the state that it replaces; a state that has moved on is
raised as Conflict, and the zone is looked at again.

`Reporter`: answers ledgers. Writes what a provider found out into their statuses, and holds and releases their parts.

Owns the statuses and provider finalizers of the ledgers of one provider, the memory of its own writes until the caches show them, what
is held back and for how long, and the events of a Zone's conditions. Never judges anything.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from controllers.api.condition import (
    Condition,
    ConditionStatus,
    ConditionType,
    Reason,
    changed_conditions,
    condition_false,
    merge_conditions,
    status_cache_key,
    summarize_condition,
)
from controllers.api.group import PROVIDER_FINALIZER, ZONE_UNITS
from controllers.api.patch import PatchOperation, resource_version_precondition
from controllers.api.zone_unit import UnitProviderStatus, ZoneUnit, ZoneUnitStatus
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.status import (
    EMPTY_STATUS,
    ItemResult,
    ProviderFields,
    StatusDelay,
    ZoneResult,
    ZoneUnitItem,
    build_condition,
    build_status_patch,
    compute_statuses,
)
from controllers.runtime.controller import Requeue
from controllers.runtime.recorder import EventType
from controllers.runtime.writes import RejectionCache, run_concurrently
from kube.client import Client
from kube.errors import Conflict, Invalid, NotFound, TooLarge
from kube.mutation_cache import MutationCache
from kube.objects import ObjectKey, ObjectReference, ResourceRef


@dataclass(slots=True)
class Debouncer:
    """Work that comes after a pause is done at once; in a burst it takes no more than one `share`-th of the time.

    Thus loading n records one by one costs far less than n times the work on the whole zone, and a single edit waits for nobody.
    No pause is longer than `longest_s`.
    """

    period_factor: float
    max_delay_s: float
    ready_at: float = 0.0

    def wait_s(self, now: float) -> float:
        """Return how long the work has to wait, 0 when it may be done now."""
        return max(0.0, self.ready_at - now)

    def record_run(self, started: float, ended: float) -> None:
        """Note that the work was done between two moments."""
        self.ready_at = ended + min((ended - started) * (self.period_factor - 1), self.max_delay_s)


FINALIZERS_PATH: Final = "/metadata/finalizers"
DUPLICATE_CAUSE: Final = "FieldValueDuplicate"
"""The CauseType of what is in a list twice."""


class ProviderUnitWriter:
    """Writes through one client; raises KubeError."""

    def __init__(self, client: Client) -> None:
        self._client = client

    async def add_finalizer(self, unit: ZoneUnit) -> str:
        """Put the provider's finalizer on a part; returns its new resourceVersion."""
        finalizers = list(unit.meta.finalizers)
        if finalizers:
            operations: list[PatchOperation] = [
                {"op": "test", "path": FINALIZERS_PATH, "value": finalizers},
                {"op": "add", "path": f"{FINALIZERS_PATH}/-", "value": PROVIDER_FINALIZER},
            ]
        else:
            operations = [
                resource_version_precondition(unit.meta.resource_version),
                {"op": "add", "path": FINALIZERS_PATH, "value": [PROVIDER_FINALIZER]},
            ]
        return _resource_version(await patch_object(self._client, ZONE_UNITS, unit.key, operations))

    async def remove_finalizer(self, unit: ZoneUnit) -> None:
        """Take the provider's finalizer off a part."""
        path = f"{FINALIZERS_PATH}/{unit.meta.finalizers.index(PROVIDER_FINALIZER)}"
        operations = [{"op": "test", "path": path, "value": PROVIDER_FINALIZER}, {"op": "remove", "path": path}]
        try:
            await patch_object(self._client, ZONE_UNITS, unit.key, operations)
        except NotFound:
            return

    async def write_status(self, unit: ZoneUnit, operations: Sequence[PatchOperation]) -> str | None:
        """Patch a part's status; returns its new resourceVersion, None when the part is gone."""
        try:
            return _resource_version(await patch_object(self._client, ZONE_UNITS, unit.key, operations, "status"))
        except NotFound:
            return None


async def patch_object(
    client: Client,
    ref: ResourceRef,
    key: ObjectKey,
    operations: Sequence[PatchOperation],
    subresource: str | None = None,
) -> dict[str, Any]:
    """Patch an object and return it as it is now. Raises Conflict when it is not what was patched; KubeError."""
    try:
        return await client.patch_json(ref, operations, name=key.name, namespace=key.namespace, subresource=subresource)
    except Invalid as error:
        # A refused object has its faults as causes; a failed `test` operation has none. An entry that is there twice was added by a
        # view that had missed its first addition: nobody puts one there twice on purpose.
        if any(cause.reason != DUPLICATE_CAUSE for cause in error.causes):
            raise
        raise Conflict(error.message, code=error.code, reason=error.reason) from error


def _resource_version(obj: Mapping[str, Any]) -> str:
    return str(obj["metadata"]["resourceVersion"])


DEBOUNCE_FACTOR: Final = 10
MAX_DEBOUNCE_S: Final = 1.0
DEFAULT_STATUS_DELAYS: Final[Mapping[StatusDelay, float]] = {StatusDelay.PENDING: 0.0, StatusDelay.OUTAGE: 5.0}
MIN_REQUEUE_S: Final = 0.001

RelatedObjectFunc = Callable[[ObjectKey], ObjectReference]


@dataclass(slots=True)
class _ReportState:
    """What is remembered of one zone. Losing it costs work and patience, never correctness."""

    delayed_since: dict[StatusDelay, float] = field(default_factory=dict)
    debouncer: Debouncer = field(default_factory=lambda: Debouncer(DEBOUNCE_FACTOR, MAX_DEBOUNCE_S))


class StatusReporter:
    """Speaks for one provider; zones go by the key of their Zone.

    `limits_s` says how long results that are no more than "not yet" are held back. `related` names the object to look at for more
    about a zone, if there is one.
    """

    def __init__(
        self,
        context: ControllerContext,
        delays_s: Mapping[StatusDelay, float] = DEFAULT_STATUS_DELAYS,
        related: RelatedObjectFunc | None = None,
    ) -> None:
        self._context = context
        self._delays_s = delays_s
        self._related = related
        self._writer = ProviderUnitWriter(context.shared.client)
        self._statuses: MutationCache[ZoneUnitStatus] = MutationCache(context.shared.clock)
        self._finalizers: MutationCache[bool] = MutationCache(context.shared.clock)
        self._rejections: RejectionCache[ObjectKey] = RejectionCache(context.shared.clock)
        self._states: dict[ObjectKey, _ReportState] = {}

    def get_status(self, part: ZoneUnit) -> ZoneUnitStatus:
        """Return a part's status with our own writes in it that the cache has not shown yet."""
        return self._statuses.latest(part.key, part.meta, part.status) or part.status

    def wait_s(self, zone: ObjectKey) -> float:
        """Return how long the next report has to wait, 0 when it may be made now: large ledgers are not written all the time."""
        return self._get_state(zone).debouncer.wait_s(self._context.now())

    def requeue_after(self, zone: ObjectKey, resync_s: float, *waits_s: float | None) -> Requeue:
        """Return when a zone has to be looked at again: for what is held back, for the provider's own waits, at the latest for resync.

        Of `waits_s` those that are None or 0 do not count. It is what `reconcile` returns after a report.
        """
        return Requeue(min((resync_s, *(wait_s for wait_s in waits_s if wait_s), *self._remaining_delays_s(zone))))

    def record_progress(self, zone: ObjectKey) -> None:
        """Note that the outside gets on with a zone's changes: how long an outage may last is counted from here again."""
        self._get_state(zone).delayed_since.pop(StatusDelay.OUTAGE, None)

    def forget_zone(self, zone: ObjectKey) -> None:
        """Drop what is remembered of a zone that is gone or not ours."""
        self._states.pop(zone, None)

    def forget_unit(self, part: ObjectKey) -> None:
        """Drop what was written to a part that has gone."""
        self._statuses.forget(part)
        self._finalizers.forget(part)

    async def add_finalizers(self, parts: Iterable[ZoneUnit]) -> None:
        """Put the provider's finalizer on all parts that are not being deleted; to be done before anything is created."""
        await run_concurrently(self._add_finalizer(part) for part in parts if not part.deleting)

    async def save_state(self, main: ZoneUnit, unit_state: ProviderFields) -> None:
        """Write part 0's `status.provider.state` at once, an intent before a request that must not be repeated.

        Raises Conflict, as any write does, when the ledger has moved on.
        """
        old = self.get_status(main)
        new = old.model_copy(update={"provider": UnitProviderStatus(state=dict(unit_state)) if unit_state else None})
        if operations := build_status_patch(old, new):
            # An intent that another manager noted and that our cache has not shown yet must not be written over.
            await self._write_status(main, old, new, operations, is_intent=True)

    async def report(
        self,
        zone: ObjectKey,
        parts: Sequence[ZoneUnit],
        result: ZoneResult,
        items: Sequence[Sequence[ZoneUnitItem]],
        results: Sequence[Sequence[ItemResult]],
    ) -> None:
        """Write the statuses that changed; `items` and `results` go part by part, in the order of `parts`.

        Raises Invalid for one that the API refuses, and for a time without asking again when it would be the same once more.
        """
        state, now = self._get_state(zone), self._context.now()
        current = [self.get_status(part) for part in parts]
        expired = {delay for delay, delay_s in self._delays_s.items() if delay_s <= 0}
        expired |= {delay for delay, since in state.delayed_since.items() if now - since >= self._delays_s[delay]}
        update = compute_statuses(
            parts, current, result, items, results, frozenset(expired), self._context.now_rfc3339()
        )
        state.delayed_since = {delay: state.delayed_since.get(delay, now) for delay in update.delays}
        changed = [
            (part, old, operations)
            for part, old in zip(parts, current, strict=True)
            if not is_drained(part) and (operations := build_status_patch(old, update.statuses[part.spec.part]))
        ]
        await run_concurrently(
            self._write_status(part, old, update.statuses[part.spec.part], operations)
            for part, old, operations in changed
        )
        if changed:
            state.debouncer.record_run(now, self._context.now())

    async def finalize_drained(self, parts: Iterable[ZoneUnit]) -> None:
        """Let go of further parts that are being deleted, empty, and wait for nobody but us."""
        await run_concurrently(self._writer.remove_finalizer(part) for part in parts if is_drained(part))

    async def finalize(self, zone: ObjectKey, parts: Iterable[ZoneUnit]) -> None:
        """Report the deletion of everything in the deleting parts and release them, once nothing is left outside."""
        self.forget_zone(zone)
        for part in parts:
            if not part.deleting:
                continue
            if part.spec.record_sets:
                old = self.get_status(part)
                cleared = old.model_copy(update={"observed_generation": part.meta.generation, "record_sets": ()})
                if operations := build_status_patch(old, cleared):
                    await self._write_status(part, old, cleared, operations)
            if PROVIDER_FINALIZER in part.meta.finalizers:
                await self._writer.remove_finalizer(part)

    def _remaining_delays_s(self, zone: ObjectKey) -> Iterator[float]:
        now, state = self._context.now(), self._get_state(zone)
        pause_s = state.debouncer.wait_s(now)
        for delay, since in state.delayed_since.items():
            yield max(since + self._delays_s[delay] - now, pause_s, MIN_REQUEUE_S)

    def _get_state(self, zone: ObjectKey) -> _ReportState:
        return self._states.setdefault(zone, _ReportState())

    async def _add_finalizer(self, part: ZoneUnit) -> None:
        if not self._finalizers.latest(part.key, part.meta, PROVIDER_FINALIZER in part.meta.finalizers):
            self._finalizers.record(part.key, await self._writer.add_finalizer(part), True)

    async def _write_status(
        self,
        part: ZoneUnit,
        old: ZoneUnitStatus,
        new: ZoneUnitStatus,
        operations: Sequence[PatchOperation],
        *,
        is_intent: bool = False,
    ) -> None:
        provider = self._context.provider()  # another one that comes during the request is a reason to try again

        def cache_key() -> object:
            return status_cache_key(part.meta, provider.meta if provider is not None else None, old, new)

        if (cached_error := self._rejections.get(part.key, cache_key)) is not None:
            raise cached_error
        if (
            is_intent or old == EMPTY_STATUS
        ):  # an empty status is replaced as a whole: there must be none, whatever our cache shows
            operations = [resource_version_precondition(self._latest_version(part)), *operations]
        try:
            version = await self._writer.write_status(part, operations)
        except TooLarge as error:
            new = _oversize_status(part, old, error.message, self._context.now_rfc3339())
            operations = build_status_patch(old, new)
            version = await self._writer.write_status(part, operations) if operations else None
        except Invalid as error:
            self._rejections.record(part.key, cache_key(), error)
            raise
        if version is None:
            return
        self._statuses.record(part.key, version, new)
        if new.zone is not None:
            previous = old.zone.conditions if old.zone is not None else ()
            for condition in changed_conditions(previous, new.zone.conditions):
                self._emit_event(part, condition)

    def _latest_version(self, part: ZoneUnit) -> str:
        """Return the newest version of a part that its cached or written status is of."""
        return self._finalizers.version(part.key, self._statuses.version(part.key, part.meta.resource_version))

    def _emit_event(self, part: ZoneUnit, condition: Condition) -> None:
        kind = EventType.WARNING if condition.status is ConditionStatus.FALSE else EventType.NORMAL
        regarding = ObjectReference.from_meta(ZONE_UNITS, part.meta)
        related = self._related(part.spec.zone.ref.key) if self._related is not None else None
        self._context.recorder.event(regarding, kind, condition.reason, summarize_condition(condition), related)


def is_drained(part: ZoneUnit) -> bool:
    """Say whether a further part is being deleted, empty, and waits for nobody but us."""
    return (
        part.spec.part != 0
        and part.deleting
        and not part.spec.record_sets
        and PROVIDER_FINALIZER in part.meta.finalizers
    )


def _oversize_status(part: ZoneUnit, old: ZoneUnitStatus, message: str, now: str) -> ZoneUnitStatus:
    """Return what can be said of a part whose results do not fit in the object with its spec."""
    condition = condition_false(Reason.RECONCILE_ERROR, f"The results of this part do not fit in it: {message}")
    desired = build_condition(ConditionType.PROGRAMMED, condition, part.meta.generation)
    return old.model_copy(update={"conditions": merge_conditions(old.conditions, [desired], now)})
