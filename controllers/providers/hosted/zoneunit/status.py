"""What the live name servers serve of a zone, in numbers of its history.

Pure. Owns the meaning of "programmed": every live server, and at least as many as the class asks for, serves the record.

The result of each item and of the zone, from their fate in the snapshot, what was published, and what the servers serve.

Pure. Owns the difference between what the ledger asks for and what has been published.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from controllers.api.condition import ConditionResult, ConditionStatus, Reason, condition_false
from controllers.providers.hosted.zoneunit.publisher import PublishResult
from controllers.providers.hosted.zoneunit.snapshot import (
    NO_REVISION,
    DesiredRecordSet,
    DesiredRecordSets,
    Disposition,
    SnapshotContent,
    SnapshotHistory,
)
from controllers.providers.hosted.zoneunit.view import ManifestObject, PublishAction, PublishDecision
from controllers.providers.shared.status import ItemResult, ZoneResult, invalid_item_result
from kube.objects import ObjectKey
from zonemodel.hosted_zone import ServerState, ServerStatus

MAX_SERVERS_IN_MESSAGE: Final = 5
PROGRAMMED: Final = ConditionResult(ConditionStatus.TRUE, Reason.PROGRAMMED)
ZONE_PROGRAMMED: Final = ConditionResult(
    ConditionStatus.TRUE, Reason.PROGRAMMED, "Every live name server serves the zone."
)
PENDING: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "Waiting for the live name servers to serve the change."
)
UNAVAILABLE: Final = condition_false(Reason.PROVIDER_UNAVAILABLE, "No name server is live.")


@dataclass(frozen=True, slots=True)
class SnapshotRejection:
    """A server that refused the newest snapshot and still serves number `reached`."""

    server: str
    served_revision: int
    message: str


@dataclass(frozen=True, slots=True)
class RolloutStatus:
    """`reached` is the newest snapshot that all live servers have got to, NEVER when one serves none that is known."""

    live: int
    min_ready: int
    served_revision: int
    lagging: tuple[str, ...]
    rejections: tuple[SnapshotRejection, ...]

    def record_condition(self, since: int) -> ConditionResult:
        """Return the Programmed verdict of a record that is what it is since that snapshot."""
        if not self.live:
            return UNAVAILABLE
        if self.served_revision >= since and self.live >= self.min_ready:
            return PROGRAMMED
        rejection = next((each for each in self.rejections if each.served_revision < since), None)
        if rejection is not None:
            return condition_false(
                Reason.PROVIDER_INVALID_REQUEST,
                f"Name server {rejection.server} refuses the snapshot: {rejection.message}",
            )
        return PENDING

    def is_removed(self, since: int) -> bool:
        """Say whether no live server serves a record any more that is absent since that snapshot."""
        return self.live > 0 and self.served_revision >= since

    def zone_condition(self, revision: int) -> ConditionResult:
        """Return the Programmed verdict of the zone, which is what it is since snapshot `number`."""
        condition = self.record_condition(revision)
        if condition is PROGRAMMED:
            return ZONE_PROGRAMMED
        if condition is not PENDING:
            return condition
        if self.lagging:
            more = (
                f" and {len(self.lagging) - MAX_SERVERS_IN_MESSAGE} more"
                if len(self.lagging) > MAX_SERVERS_IN_MESSAGE
                else ""
            )
            names = ", ".join(self.lagging[:MAX_SERVERS_IN_MESSAGE])
            return condition_false(Reason.PROVIDER_CHANGE_PENDING, f"Waiting for name server {names}{more}.")
        message = f"Live name servers: {self.live}, the ZoneClass asks for {self.min_ready}."
        return condition_false(Reason.PROVIDER_CHANGE_PENDING, message)


def compute_rollout(
    live: Sequence[str], manifest: ManifestObject | None, history: SnapshotHistory, min_ready: int
) -> RolloutStatus:
    """Return the service level by the reports on the manifest; reports of servers that are not live do not count."""
    reports = {report.name: report for report in manifest.servers} if manifest is not None else {}
    revisions = {name: _served_revision(reports.get(name), history) for name in live}
    generation = manifest.meta.generation if manifest is not None else 0
    current = [report for name in live if (report := reports.get(name)) is not None]
    return RolloutStatus(
        live=len(live),
        min_ready=min_ready,
        served_revision=min(revisions.values(), default=NO_REVISION),
        lagging=tuple(name for name, revision in revisions.items() if revision < history.revision),
        rejections=tuple(_rejections(current, generation, history)),
    )


def _served_revision(report: ServerStatus | None, history: SnapshotHistory) -> int:
    return history.find_revision(report.digest, report.observed_generation) if report is not None else NO_REVISION


def _rejections(
    reports: Iterable[ServerStatus], generation: int, history: SnapshotHistory
) -> Iterator[SnapshotRejection]:
    """A server's refusal of a snapshot that has been replaced says nothing of the new one."""
    for report in reports:
        if report.state is ServerState.REJECTED and report.observed_generation >= generation:
            yield SnapshotRejection(report.name, _served_revision(report, history), report.message)


NOT_ALLOWED: Final = "The Zone no longer allows it; what was served before stays."
ZONE_FROZEN: Final = "The zone stays served as it last was, see the Zone's conditions."
DUPLICATE: Final = ItemResult(
    condition_false(Reason.PROVIDER_CONFLICT, "Another RecordSet of the zone has the same name and type.")
)
CNAME_AT_NAME_SERVER: Final = invalid_item_result(
    "name: a name server of the zone has its addresses here by the ZoneClass; "
    "found CNAME, allowed are other types (RFC 2181 section 10.3)"
)
DELETED: Final = ItemResult(PENDING, deleted=True)


def build_item_results(
    parts: Sequence[DesiredRecordSets],
    publication: PublishResult,
    history: SnapshotHistory,
    rollout: RolloutStatus,
    decision: PublishDecision,
) -> list[list[ItemResult]]:
    """Return the results of a zone's items, part by part."""
    content, blocked_reason = publication.content, publication.blocked_reason
    if blocked_reason is not None and (content is None or publication.manifest is None):
        return _blocked_results(parts, blocked_reason, published=publication.manifest is not None)
    assert content is not None, "without a content there is an obstacle"
    evaluator = _ItemEvaluator(
        content, history, rollout, blocked_reason, frozen=decision.action is PublishAction.FREEZE
    )
    return [
        [evaluator.evaluate(item, disposition) for item, disposition in zip(items, dispositions, strict=True)]
        for items, dispositions in zip(parts, content.dispositions, strict=True)
    ]


def build_zone_result(
    key: ObjectKey,
    publication: PublishResult,
    history: SnapshotHistory,
    rollout: RolloutStatus,
    decision: PublishDecision,
) -> ZoneResult:
    """Return the result of the zone itself; what keeps it from being published weighs more than what servers report."""
    return ZoneResult(
        accepted=decision.accepted,
        programmed=decision.programmed or publication.blocked_reason or rollout.zone_condition(history.revision),
        name_servers=tuple(server.name for server in decision.header.name_servers)
        if decision.header is not None
        else (),
        data={"hostedZone": key.name} if publication.manifest is not None else {},
        deferrable=True,
    )


def _blocked_results(
    parts: Iterable[DesiredRecordSets], blocked_reason: ConditionResult, *, published: bool
) -> list[list[ItemResult]]:
    """A zone whose content is not to be, or cannot be, published. Without a snapshot every deletion is complete."""
    blocked = ItemResult(blocked_reason)
    return [
        [DELETED if item.source.deletion_requested and not published else blocked for item in items] for items in parts
    ]


class _ItemEvaluator:
    def __init__(
        self,
        content: SnapshotContent,
        history: SnapshotHistory,
        rollout: RolloutStatus,
        blocked_reason: ConditionResult | None,
        *,
        frozen: bool,
    ) -> None:
        self._desired = content.entries
        self._published = history.entries
        self._history = history
        self._rollout = rollout
        self._blocked = ItemResult(blocked_reason or PENDING)
        reason = ZONE_FROZEN if frozen else NOT_ALLOWED
        self._deferred = ItemResult(condition_false(Reason.PROVIDER_CHANGE_DEFERRED, reason))
        self._served: dict[int, ItemResult] = {}

    def evaluate(self, item: DesiredRecordSet, disposition: Disposition) -> ItemResult:
        """Return the result of one item."""
        match disposition:
            case Disposition.SERVED:
                return self._evaluate_rollout(item) if self._is_published(item) else self._blocked
            case Disposition.DELETING:
                return self._evaluate_deletion(item)
            case Disposition.DEFERRED:
                return self._deferred
            case Disposition.INVALID:
                return invalid_item_result(item.error)
            case Disposition.CNAME_AT_NAME_SERVER:
                return CNAME_AT_NAME_SERVER
            case Disposition.DUPLICATE:
                return DUPLICATE

    def _is_published(self, item: DesiredRecordSet) -> bool:
        """Say whether the newest snapshot has for the item's name and type what it should have, be it nothing."""
        if self._published is None:
            return False
        key = item.record_key
        published, desired = self._published.get(key), self._desired.get(key)
        return published is desired or published == desired

    def _evaluate_rollout(self, item: DesiredRecordSet) -> ItemResult:
        since = self._history.changed_in(item.record_key)
        result = self._served.get(since)
        if result is None:
            result = self._served[since] = ItemResult(self._rollout.record_condition(since))
        return result

    def _evaluate_deletion(self, item: DesiredRecordSet) -> ItemResult:
        if not self._is_published(item):
            return self._blocked
        if self._rollout.is_removed(self._history.changed_in(item.record_key)):
            return DELETED
        return ItemResult(PENDING if self._rollout.live else UNAVAILABLE)
