"""Reconciliation of the Accepted condition of RecordWithdrawalWaivers.

The ZoneUnit controller applies waivers. Both controllers use `waiver_mismatch`, so they agree.
"""

from collections.abc import Iterator
from contextlib import suppress

from controllers.api.condition import (
    Condition,
    ConditionStatus,
    changed_conditions,
    merge_conditions,
    summarize_condition,
    with_health,
)
from controllers.api.record_withdrawal import (
    RECORD_WITHDRAWAL_WAIVERS,
    RecordWithdrawal,
    RecordWithdrawalWaiver,
    RecordWithdrawalWaiverStatus,
    WithdrawalCondition,
    WithdrawalReason,
)
from controllers.core.state.withdrawal_informers import CLAIM_INDEX, WithdrawalInformers, claim_key_of
from controllers.core.withdrawal.waiver import waiver_mismatch
from controllers.runtime.controller import Controller, Watches, has_changed, own_key
from controllers.runtime.recorder import EventRecorder, EventType
from controllers.runtime.writes import send_patch, status_patch
from lib.base.timestamp import format_time, utc_now
from lib.kube.client import Client
from lib.kube.errors import NotFound
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey, ObjectReference


class WaiverReconciler:
    """The reconciler of waiver status. The manager runs its `controller`."""

    def __init__(self, client: Client, informers: WithdrawalInformers, recorder: EventRecorder) -> None:
        self._client = client
        self._informers = informers
        self._recorder = recorder
        self.controller: Controller[ObjectKey] = Controller("withdrawal-waiver", self.reconcile, workers=1)
        self._watches = Watches()
        self._watches.watch(informers.waivers, own_key, self.controller)
        self._watches.watch(informers.claims, self._keys_for_claim, self.controller)

    def close(self) -> None:
        """Remove the informer event handlers."""
        self._watches.close()

    async def reconcile(self, key: ObjectKey) -> None:
        """Update a waiver's status to show whether it matches its RecordWithdrawal."""
        waiver = self._informers.waivers.get(key)
        if waiver is None:
            return
        status = build_status(waiver, self._informers.claims.get(claim_key_of(waiver)), format_time(utc_now()))
        if status == waiver.status:
            return
        with suppress(NotFound):
            await send_patch(self._client, status_patch(RECORD_WITHDRAWAL_WAIVERS, waiver.meta, status))
        regarding = ObjectReference.from_meta(RECORD_WITHDRAWAL_WAIVERS, waiver.meta)
        for item in changed_conditions(waiver.status.conditions, status.conditions):
            kind = EventType.WARNING if item.status is ConditionStatus.FALSE else EventType.NORMAL
            self._recorder.event(regarding, kind, item.reason, summarize_condition(item), None)

    def _keys_for_claim(self, change: Change[RecordWithdrawal]) -> Iterator[ObjectKey]:
        """Yield the waivers that reference a RecordWithdrawal. Status-only changes are ignored."""
        if has_changed(change, lambda claim: (claim.meta.uid, claim.spec)):
            yield from self._informers.waivers.keys_by_index(CLAIM_INDEX, change.key)


def build_status(
    waiver: RecordWithdrawalWaiver, claim: RecordWithdrawal | None, now: str
) -> RecordWithdrawalWaiverStatus:
    """Return a waiver's desired status. `claim` is the referenced RecordWithdrawal, or None if it is missing."""
    error = waiver_mismatch(waiver, claim)
    accepted = Condition(
        type=WithdrawalCondition.ACCEPTED,
        status=ConditionStatus.TRUE if error is None else ConditionStatus.FALSE,
        observed_generation=waiver.meta.generation,
        reason=WithdrawalReason.ACCEPTED if error is None else WithdrawalReason.INVALID_WAIVER,
        message=error or "",
    )
    return RecordWithdrawalWaiverStatus(
        observed_generation=waiver.meta.generation,
        conditions=with_health(
            merge_conditions(waiver.status.conditions, [accepted], now),
            waiver.meta.generation,
            waiver.status.conditions,
        ),
    )
