"""Compute the patches that a provider makes to statuses and to the finalizers of ZoneUnits.

This module sends nothing. The calling controller sends the patches with `send_patches`.

`StatusReporter` keeps state between calls. Suppose that a zone is `Programmed=True` and its DNS service fails for a
moment. The reporter starts a timer and leaves the condition as it is. Only if the failure outlasts the timer does the
reporter write ProviderUnavailable. The reporter also remembers what the current reconcile has written, because the
informer does not show those writes yet.
"""

from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from operator import attrgetter
from typing import Any, Final

from controllers.api.condition import (
    Condition,
    ConditionStatus,
    ConditionType,
    Reason,
    build_condition,
    changed_conditions,
    condition_false,
    merge_conditions,
    status_cache_key,
    summarize_condition,
    with_health,
)
from controllers.api.group import CORE_FINALIZERS, PROVIDER_FINALIZER, PROVIDER_FINALIZERS, ZONE_UNITS
from controllers.api.meta import ApiObject
from controllers.api.patch import PatchOperation, resource_version_precondition, stop_tracking_fields
from controllers.api.zone_class import ZoneClassStatus
from controllers.api.zone_unit import (
    PrivateProviderData,
    UnitProviderStatus,
    UnitZoneStatus,
    ZoneUnit,
    ZoneUnitStatus,
    is_pruned,
)
from controllers.providers.shared.api import READY, IdentityStatus
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.status import (
    EMPTY_STATUS,
    ItemResult,
    ProviderFields,
    StatusDelay,
    StatusUpdate,
    ZoneResult,
    ZoneUnitItem,
    build_status_patch,
    completed_deletion,
    compute_statuses,
)
from controllers.runtime.controller import Requeue, earlier_errors
from controllers.runtime.recorder import EventRecorder, EventType
from controllers.runtime.writes import Patch, PatchSequence, RejectionCache, status_patch
from lib.kube.errors import Invalid, NotFound, TooLarge
from lib.kube.informer import is_older
from lib.kube.objects import ObjectKey, ObjectReference, ResourceRef


def replace_status(
    ref: ResourceRef, obj: ApiObject[Any, Any], status: ZoneClassStatus | IdentityStatus, recorder: EventRecorder
) -> PatchSequence:
    """Yield a patch that replaces the status of a ZoneClass or identity, unless the status is unchanged.

    Once the patch has succeeded, record an Event for each condition that has changed.
    """
    conditions = with_health(status.conditions, obj.meta.generation, obj.status.conditions)
    status = status.model_copy(update={"conditions": conditions})
    if status == obj.status:
        return
    try:
        yield status_patch(ref, obj.meta, status)
    except NotFound:
        return
    for condition in changed_conditions(obj.status.conditions, status.conditions):
        kind = EventType.NORMAL if condition.status is ConditionStatus.TRUE else EventType.WARNING
        recorder.event(ObjectReference.from_meta(ref, obj.meta), kind, condition.reason, summarize_condition(condition))


def report_identity_error(
    ref: ResourceRef, identity: ApiObject[Any, Any] | None, message: str, context: ControllerContext
) -> list[PatchSequence]:
    """Return the patch that sets an identity's Ready condition to False after its reconcile has failed unexpectedly."""
    if identity is None:
        return []
    generation = identity.meta.generation
    not_ready = build_condition(READY, condition_false(Reason.RECONCILE_ERROR, message), generation)
    conditions = merge_conditions(identity.status.conditions, [not_ready], context.now_rfc3339())
    status = identity.status.model_copy(update={"observed_generation": generation, "conditions": conditions})
    return [replace_status(ref, identity, status, context.recorder)]


FINALIZERS_PATH: Final = "/metadata/finalizers"
DEFAULT_STATUS_DELAYS: Final[Mapping[StatusDelay, float]] = {StatusDelay.PENDING: 0.0, StatusDelay.OUTAGE: 5.0}
MIN_REQUEUE_S: Final = 0.001

type RelatedObjectFunc = Callable[[ObjectKey], ObjectReference]


@dataclass(slots=True)
class _ReportState:
    """One zone's last computed statuses, and the time at which each running status delay began.

    Losing this state in a restart is harmless: the statuses are computed again, and the delays start again.
    """

    update: StatusUpdate | None = None
    delayed_since: dict[StatusDelay, float] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class _StoredPart:
    """The resourceVersion, status and finalizer of a ZoneUnit part, including the writes of the current reconcile."""

    version: str
    status: ZoneUnitStatus
    has_finalizer: bool


class StatusReporter:
    """A builder of status and finalizer patches for one provider's ZoneUnits.

    `delays_s` sets for how many seconds a pending change or an outage is left out of the status. `related` takes a
    zone's key, and returns the object to name as `related` in the Events about that zone.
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
        self._written: dict[ObjectKey, dict[ObjectKey, _StoredPart]] = {}
        self._rejections: RejectionCache[ObjectKey] = RejectionCache(context.now)
        self._states: dict[ObjectKey, _ReportState] = {}

    def start_reconcile(self, zone: ObjectKey) -> None:
        """Forget what the zone's last reconcile wrote, because the informer's cache now shows those writes.

        Every reconcile must call this first.
        """
        self._written.pop(zone, None)

    def get_status(self, part: ZoneUnit) -> ZoneUnitStatus:
        """Return a part's status, including the writes of this reconcile."""
        written = self._find_written(part)
        return part.status if written is None else written.status

    def is_own_status_write(self, old: ZoneUnit, new: ZoneUnit) -> bool:
        """Return whether a ZoneUnit update only stores the status that this reporter last computed for the ZoneUnit.

        Such a watch event is the result of the controller's own patch, and needs no further reconcile.
        """
        state = self._states.get(new.spec.zone.place_key)
        if state is None or state.update is None or old.status == new.status:
            return False
        return old.meta.equals_except_version(new.meta) and state.update.statuses.get(new.spec.part) == new.status

    def requeue_after(self, zone: ObjectKey, resync_s: float, *waits_s: float | None) -> Requeue:
        """Return when to reconcile a zone again.

        That is the earliest of `resync_s`, the nonzero `waits_s`, and the time at which a delayed condition must be
        written.
        """
        return Requeue(min((resync_s, *(wait_s for wait_s in waits_s if wait_s), *self._remaining_delays_s(zone))))

    def record_progress(self, zone: ObjectKey) -> None:
        """Restart the delay before a zone's outage is reported.

        The hosted provider calls this whenever the name servers have moved on to a newer snapshot of the zone.
        """
        self._get_state(zone).delayed_since.pop(StatusDelay.OUTAGE, None)

    def forget_zone(self, zone: ObjectKey) -> None:
        self._states.pop(zone, None)

    def add_finalizers(self, parts: Iterable[ZoneUnit]) -> list[PatchSequence]:
        """Return the patches that add the provider's finalizer. Send them before creating any external resource."""
        lacking = (part for part in parts if PROVIDER_FINALIZER not in part.meta.finalizers and not part.deleting)
        return [self._add_finalizer(part) for part in lacking if not self._get_stored(part).has_finalizer]

    def save_state(
        self,
        main: ZoneUnit,
        unit_state: ProviderFields,
        zone: PrivateProviderData | None = None,
        *,
        is_intent: bool = True,
    ) -> list[PatchSequence]:
        """Return the patch that saves a provider's state in part 0 of a zone's ZoneUnits.

        The patch sets `status.provider.state` and, if `zone` is given, `status.zone.provider`.

        Set `is_intent` if the state announces a request that is not idempotent, such as creating a zone. The patch then
        fails with Conflict if the ZoneUnit has changed, so it never overwrites what another manager has announced.
        """
        old = self.get_status(main)
        new = old.model_copy(update={"provider": UnitProviderStatus(state=dict(unit_state)) if unit_state else None})
        if zone is not None:
            new = new.model_copy(update={"zone": (old.zone or UnitZoneStatus()).model_copy(update={"provider": zone})})
        return [self._patch_status(main, old, new, is_intent=is_intent)]

    def report(
        self,
        zone: ObjectKey,
        parts: Sequence[ZoneUnit],
        result: ZoneResult,
        items: Sequence[Sequence[ZoneUnitItem]],
        results: Sequence[Sequence[ItemResult]],
    ) -> list[PatchSequence]:
        """Return the patches that write a reconcile's results to the ZoneUnit parts whose status has changed.

        `items` and `results` have one entry for each part. If the API server recently rejected the same status, the
        patch sequence raises the same Invalid error again, without sending a request.
        """
        if error := earlier_errors().message:
            result = replace(result, programmed=condition_false(Reason.RECONCILE_ERROR, error))
        state, now = self._get_state(zone), self._context.now()
        current = list(map(self.get_status if zone in self._written else attrgetter("status"), parts))
        expired = {delay for delay, delay_s in self._delays_s.items() if delay_s <= 0}
        expired |= {delay for delay, since in state.delayed_since.items() if now - since >= self._delays_s[delay]}
        update = state.update = compute_statuses(
            parts, current, result, items, results, frozenset(expired), self._context.now_rfc3339(), state.update
        )
        state.delayed_since = {delay: state.delayed_since.get(delay, now) for delay in update.delays}

        return [
            self._patch_status(part, old, update.statuses[part.spec.part])
            for part, old in zip(parts, current, strict=True)
            if part.spec.part not in update.converged and not is_drained(part)
        ]

    def report_error(self, main: ZoneUnit | None, message: str) -> list[PatchSequence]:
        """Return the patch that sets a zone's Programmed to False after its reconcile has failed unexpectedly."""
        if main is None:
            return []
        old = self.get_status(main)
        return [self._patch_status(main, old, _failed_status(main, old, message, self._context.now_rfc3339()))]

    def finalize_drained(self, parts: Iterable[ZoneUnit]) -> list[PatchSequence]:
        """Return the patches that remove the finalizer from empty, terminating parts other than part 0."""
        return [_remove_finalizer(part) for part in parts if is_drained(part)]

    def finalize(self, zone: ObjectKey, parts: Iterable[ZoneUnit]) -> list[PatchSequence]:
        """Return the patches that confirm the items' deletions and remove the finalizers from terminating parts.

        Send the patches only after the provider has cleaned up at its DNS service.
        """
        self.forget_zone(zone)
        return [self._finalize(part for part in parts if part.deleting)]

    def _finalize(self, parts: Iterable[ZoneUnit]) -> PatchSequence:
        for part in parts:
            # Write a last status if the part has items whose deletion must be confirmed. Also write it if a foreign
            # finalizer will keep the part, so that the Zone does not go on showing an old failure.
            is_retained = not (CORE_FINALIZERS | PROVIDER_FINALIZERS).issuperset(part.meta.finalizers)
            if part.spec.record_sets or is_retained:
                old = self.get_status(part)
                yield from self._patch_status(part, old, _final_status(part, old))
            if PROVIDER_FINALIZERS.intersection(part.meta.finalizers):
                yield from _remove_finalizer(part)

    def _remaining_delays_s(self, zone: ObjectKey) -> Iterator[float]:
        now, state = self._context.now(), self._get_state(zone)
        for delay, since in state.delayed_since.items():
            yield max(since + self._delays_s[delay] - now, MIN_REQUEUE_S)

    def _get_state(self, zone: ObjectKey) -> _ReportState:
        return self._states.setdefault(zone, _ReportState())

    def _find_written(self, part: ZoneUnit) -> _StoredPart | None:
        written = self._written.get(part.spec.zone.place_key)
        return written.get(part.meta.key) if written else None

    def _get_stored(self, part: ZoneUnit) -> _StoredPart:
        return self._find_written(part) or _StoredPart(
            part.meta.resource_version, part.status, PROVIDER_FINALIZER in part.meta.finalizers
        )

    def _set_stored(self, part: ZoneUnit, stored: _StoredPart) -> None:
        self._written.setdefault(part.spec.zone.place_key, {})[part.key] = stored

    def _add_finalizer(self, part: ZoneUnit) -> PatchSequence:
        if part.meta.finalizers:
            operations: list[PatchOperation] = [
                {"op": "test", "path": FINALIZERS_PATH, "value": list(part.meta.finalizers)},
                {"op": "add", "path": f"{FINALIZERS_PATH}/-", "value": PROVIDER_FINALIZER},
            ]
        else:
            operations = [
                resource_version_precondition(part.meta.resource_version),
                {"op": "add", "path": FINALIZERS_PATH, "value": [PROVIDER_FINALIZER]},
            ]
        # Also clear `managedFields`, which makes later writes smaller. The API server always fills that field when it
        # creates an object, and this patch is the first write after the creation.
        version = yield Patch(ZONE_UNITS, part.key, [*operations, *stop_tracking_fields(part.meta)])
        self._set_stored(part, replace(self._get_stored(part), version=version, has_finalizer=True))

    def _patch_status(
        self, part: ZoneUnit, old: ZoneUnitStatus, new: ZoneUnitStatus, *, is_intent: bool = False
    ) -> PatchSequence:
        if not (operations := build_status_patch(old, new)):
            return
        # A rejection is cached together with the Provider's version. Read the Provider before sending the patch, so
        # that the patch is tried again if the Provider is updated while the request is in flight.
        provider = self._context.provider()

        def cache_key() -> object:
            return status_cache_key(part.meta, provider.meta if provider is not None else None, old, new)

        if (cached_error := self._rejections.get(part.key, cache_key)) is not None:
            raise cached_error
        # Two kinds of patch require that the ZoneUnit is unchanged. An intent must not overwrite another manager's
        # intent. And a first status is written as a whole, so it would overwrite a status that the informer has not
        # seen yet.
        if is_intent or old == EMPTY_STATUS:
            expected = part if is_intent else self._newest_without_status(part)
            operations = [resource_version_precondition(self._latest_version(expected)), *operations]
        try:
            version = yield from _try_status_patch(part, operations)
        except TooLarge as error:
            new = _oversize_status(part, old, error.message, self._context.now_rfc3339())
            operations = build_status_patch(old, new)
            version = (yield from _try_status_patch(part, operations)) if operations else None
        except Invalid as error:
            self._rejections.record(part.key, cache_key(), error)
            raise
        if version is None:
            return
        self._set_stored(part, replace(self._get_stored(part), version=version, status=new))
        if new.zone is not None:
            previous = old.zone.conditions if old.zone is not None else ()
            for condition in changed_conditions(previous, new.zone.conditions):
                self._emit_event(part, condition)

    def _newest_without_status(self, part: ZoneUnit) -> ZoneUnit:
        """Return the version of a part whose resourceVersion to use as the precondition for writing its first status.

        That is the informer's latest copy if the copy still has no status, and otherwise `part`. The core controller
        keeps adding items to a new part while the provider waits for its DNS service. With the older resourceVersion,
        the first status would conflict every time. The provider would repeat its requests, and create no record until
        the part was full.
        """
        newest = self._context.informers.zone_units.get(part.key)
        if newest is None or newest.meta.uid != part.meta.uid or newest.status != EMPTY_STATUS:
            return part
        return newest

    def _latest_version(self, part: ZoneUnit) -> str:
        """Return the part's latest known resourceVersion, including this reconcile's writes."""
        written = self._get_stored(part).version
        return part.meta.resource_version if is_older(written, part.meta.resource_version) else written

    def _emit_event(self, part: ZoneUnit, condition: Condition) -> None:
        kind = EventType.WARNING if condition.status is ConditionStatus.FALSE else EventType.NORMAL
        regarding = ObjectReference.from_meta(ZONE_UNITS, part.meta)
        related = self._related(part.spec.zone.place_key) if self._related is not None else None
        self._context.recorder.event(regarding, kind, condition.reason, summarize_condition(condition), related)


def _try_status_patch(part: ZoneUnit, operations: Sequence[PatchOperation]) -> Generator[Patch, str, str | None]:
    """Yield a status patch and return the new resourceVersion, or None if the part no longer exists."""
    try:
        return (yield Patch(ZONE_UNITS, part.key, operations, "status"))
    except NotFound:
        return None


def _remove_finalizer(part: ZoneUnit) -> PatchSequence:
    operations: list[PatchOperation] = []
    for index, name in reversed(list(enumerate(part.meta.finalizers))):
        if name in PROVIDER_FINALIZERS:
            path = f"{FINALIZERS_PATH}/{index}"
            operations += [{"op": "test", "path": path, "value": name}, {"op": "remove", "path": path}]
    with suppress(NotFound):
        yield Patch(ZONE_UNITS, part.key, operations)


def is_drained(part: ZoneUnit) -> bool:
    """Return whether a part other than part 0 is empty and terminating but still has the provider's finalizer."""
    return is_pruned(part) and PROVIDER_FINALIZER in part.meta.finalizers


def _final_status(part: ZoneUnit, old: ZoneUnitStatus) -> ZoneUnitStatus:
    """Return the status of a terminating part after cleanup: all deletions confirmed, and no zone conditions."""
    entries = tuple(completed_deletion(item) for item in part.spec.record_sets if item.deletion_requested)
    zone = old.zone.model_copy(update={"conditions": ()}) if old.zone is not None else None
    return old.model_copy(update={"observed_generation": part.meta.generation, "record_sets": entries, "zone": zone})


def _failed_status(main: ZoneUnit, old: ZoneUnitStatus, message: str, now: str) -> ZoneUnitStatus:
    """Return a status in which Programmed is False with the reason ReconcileError.

    `status.observedGeneration` does not advance, because the failed reconcile has not handled the items.
    """
    failure = condition_false(Reason.RECONCILE_ERROR, message)
    of_zone = build_condition(ConditionType.PROGRAMMED, failure, main.spec.zone.observed_generation)
    of_unit = build_condition(ConditionType.PROGRAMMED, failure, main.meta.generation)
    zone = old.zone or UnitZoneStatus()
    zone = zone.model_copy(update={"conditions": merge_conditions(zone.conditions, [of_zone], now)})
    return old.model_copy(update={"zone": zone, "conditions": merge_conditions(old.conditions, [of_unit], now)})


def _oversize_status(part: ZoneUnit, old: ZoneUnitStatus, message: str, now: str) -> ZoneUnitStatus:
    """Return the old status plus a ReconcileError condition, to write when the new status is too large to store."""
    condition = condition_false(Reason.RECONCILE_ERROR, f"The ZoneUnit status is too large to store: {message}")
    desired = build_condition(ConditionType.PROGRAMMED, condition, part.meta.generation)
    return old.model_copy(update={"conditions": merge_conditions(old.conditions, [desired], now)})
