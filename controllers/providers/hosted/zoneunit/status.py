"""Zone and RecordSet status derived from the rollout of snapshots.

A record is Programmed when all live name servers, and at least `minReadyServers`, serve it. If only stale servers
lack it, that is reported as Unknown, so that a dynamic update need not wait for them.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Final

from controllers.api.condition import (
    PROGRAMMED,
    ConditionResult,
    ConditionStatus,
    Reason,
    condition_false,
    condition_unknown,
)
from controllers.api.replacement import replacement_blocked
from controllers.providers.hosted.zoneunit.content import MAX_TYPES_PER_NAME, Disposition, SnapshotContent
from controllers.providers.hosted.zoneunit.name_servers import CNAME_AT_NAME_SERVER
from controllers.providers.hosted.zoneunit.publisher import PublishResult
from controllers.providers.hosted.zoneunit.snapshot import (
    NO_REVISION,
    DesiredRecordSet,
    DesiredRecordSets,
    NameCache,
    SnapshotHistory,
    changed_keys,
    weighted_name,
)
from controllers.providers.hosted.zoneunit.stale import StaleServers, StaleServerTracker
from controllers.providers.hosted.zoneunit.view import HostedView, ManifestObject, PublishAction, PublishDecision
from controllers.providers.shared.dangling import DANGLING_TARGET
from controllers.providers.shared.status import ItemResult, ZoneResult, invalid_item_result
from lib.base.text import format_list
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import (
    MISSING_KEYS_FIELD,
    ServerState,
    ServerStatus,
    describe_missing_keys,
    find_missing_keys,
)

MAX_SERVERS_IN_MESSAGE: Final = 5
ZONE_PROGRAMMED: Final = ConditionResult(
    ConditionStatus.TRUE, Reason.PROGRAMMED, "Every live name server serves the zone."
)
PENDING: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "Waiting for name servers. The Zone's conditions say which."
)
SERVED_EXCEPT_BY_STALE: Final = condition_unknown(
    Reason.PROVIDER_CHANGE_PENDING, "Served by all name servers except stale ones. The Zone's conditions say which."
)
"""The update gateway acknowledges a change on this condition. No other result of this provider is Unknown."""
AWAITING_CUT: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING,
    "The zone is not served until its signed parent delegates it. See the Zone's Delegated condition.",
)
UNAVAILABLE: Final = condition_false(Reason.PROVIDER_UNAVAILABLE, "No name server is live.")


@dataclass(frozen=True, slots=True)
class SnapshotRejection:
    """A server that rejected the latest snapshot and still serves `served_revision`."""

    server: str
    served_revision: int
    message: str


@dataclass(frozen=True, slots=True)
class RolloutStatus:
    """Rollout progress. `served_revision` is the lowest among live servers, or NO_REVISION if any is unknown.

    `current_revision` is the lowest among the live servers that are not stale. `missing_keys` are the TSIG keys that
    the transfer rules name and no live server has.
    """

    live: int
    min_ready: int
    served_revision: int
    lagging: tuple[str, ...]
    rejections: tuple[SnapshotRejection, ...]
    stale: StaleServers = field(default_factory=StaleServers)
    current_revision: int = NO_REVISION
    missing_keys: tuple[str, ...] = ()

    def record_condition(self, since: int) -> ConditionResult:
        """Return the Programmed condition of a record set last changed in revision `since`."""
        if not self.live:
            return UNAVAILABLE
        if self.served_revision >= since and self.live >= self.min_ready:
            return PROGRAMMED
        rejection = next((each for each in self.rejections if each.served_revision < since), None)
        if rejection is not None:
            return condition_false(
                Reason.PROVIDER_INVALID_REQUEST,
                f"Name server {rejection.server} rejected the snapshot: {rejection.message}",
            )
        if self._is_current_except_for_stale(since) and self.live - len(self.stale.live) >= self.min_ready:
            return SERVED_EXCEPT_BY_STALE
        return PENDING

    def _is_current_except_for_stale(self, since: int) -> bool:
        return bool(self.stale.live) and self.current_revision >= since

    def is_removed(self, since: int) -> bool:
        """Return whether all live servers, except stale ones, have applied a deletion made in revision `since`."""
        return self.live > 0 and (self.served_revision >= since or self._is_current_except_for_stale(since))

    def zone_condition(self, revision: int) -> ConditionResult:
        """Return the zone's Programmed condition for a revision. Its message names the stale servers."""
        condition = self._zone_progress(revision)
        if self.missing_keys:
            # The condition stays True, because delegations and moves wait for it, and queries are still answered.
            condition = replace(condition, message=f"{condition.message} {describe_missing_keys(self.missing_keys)}")
        stale = (*self.stale.live, *self.stale.unready)
        if not stale:
            return condition
        names = format_list(stale, MAX_SERVERS_IN_MESSAGE)
        note = f"Name server {names} is stale and may answer with old data; check that it reaches the API server."
        return replace(condition, message=f"{condition.message} {note}")

    def _zone_progress(self, revision: int) -> ConditionResult:
        condition = self.record_condition(revision)
        if condition is PROGRAMMED:
            return ZONE_PROGRAMMED
        if condition not in (PENDING, SERVED_EXCEPT_BY_STALE):
            return condition
        if self.lagging:
            names = format_list(self.lagging, MAX_SERVERS_IN_MESSAGE)
            return condition_false(Reason.PROVIDER_CHANGE_PENDING, f"Waiting for name server {names}.")
        message = f"Only {self.live} of the {self.min_ready} name servers required by minReadyServers are live."
        return condition_false(Reason.PROVIDER_CHANGE_PENDING, message)


def compute_rollout(
    live: Sequence[str], manifest: ManifestObject | None, history: SnapshotHistory, min_ready: int
) -> RolloutStatus:
    """Compute rollout progress from the live servers' reports in the manifest status."""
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
        missing_keys=tuple(find_missing_keys(current)),
    )


def track_rollout(
    view: HostedView, history: SnapshotHistory, min_ready: int, tracker: StaleServerTracker, now: float
) -> RolloutStatus:
    """Like `compute_rollout`, but also find the stale servers. `view` must have the latest manifest."""
    rollout = compute_rollout(view.live, view.manifest, history, min_ready)
    reports = {report.name: report for report in view.manifest.servers} if view.manifest is not None else {}
    # A server that rejects a snapshot is in contact, and has a condition of its own.
    rejecting = {each.server for each in rollout.rejections}
    live = {name: _served_revision(reports.get(name), history) for name in view.live}
    unready = {name: _served_revision(reports.get(name), history) for name in view.unready}
    stale = tracker.update({name: live[name] for name in live if name not in rejecting}, unready, now)
    current = (revision for name, revision in live.items() if name not in stale.live)
    return replace(rollout, stale=stale, current_revision=min(current, default=NO_REVISION))


def _served_revision(report: ServerStatus | None, history: SnapshotHistory) -> int:
    return history.find_revision(report.digest, report.observed_generation) if report is not None else NO_REVISION


def _rejections(
    reports: Iterable[ServerStatus], generation: int, history: SnapshotHistory
) -> Iterator[SnapshotRejection]:
    """Yield rejections of the current manifest generation only."""
    for report in reports:
        if report.state is ServerState.REJECTED and report.observed_generation >= generation:
            yield SnapshotRejection(report.name, _served_revision(report, history), report.message)


NOT_ALLOWED: Final = "The Zone no longer allows this RecordSet. Its last published records are still served."
ZONE_FROZEN: Final = "Updates to the zone are paused. See the Zone's conditions."
DUPLICATE: Final = ItemResult(
    condition_false(Reason.PROVIDER_CONFLICT, "Another RecordSet of the zone has the same name and type.")
)
TOO_MANY_TYPES: Final = invalid_item_result(
    f"type: a name can have at most {MAX_TYPES_PER_NAME} record types; delete some of its RecordSets"
)
WEIGHTS_NOT_TRANSFERRED: Final = ConditionResult(
    ConditionStatus.TRUE,
    Reason.ACCEPTED,
    "Zone transfers do not carry weights. Secondaries answer with all healthy addresses, or with one CNAME target.",
)
SERVED: Final = ItemResult(PROGRAMMED)
DELETED: Final = ItemResult(PENDING, deleted=True)


def build_item_results(
    parts: Sequence[DesiredRecordSets],
    publication: PublishResult,
    history: SnapshotHistory,
    rollout: RolloutStatus,
    decision: PublishDecision,
) -> Sequence[Sequence[ItemResult]]:
    """Return the RecordSet results, grouped by ZoneUnit part."""
    if _is_staged(publication):
        return _blocked_results(parts, AWAITING_CUT, published=False)
    content, blocked_reason = publication.content, publication.blocked_reason
    if blocked_reason is not None and (content is None or publication.manifest is None):
        return _blocked_results(parts, blocked_reason, published=publication.manifest is not None)
    assert content is not None, "content must be set unless publication is blocked"
    evaluator = _ItemEvaluator(
        content, history, rollout, blocked_reason, frozen=decision.action is PublishAction.FREEZE
    )
    pending = _pending_names(content, history, rollout)
    return [
        _all_served(len(items))
        if pending is not None and pending.isdisjoint(names) and dispositions.count(Disposition.SERVED) == len(items)
        else tuple(map(evaluator.evaluate, items, dispositions, strict=True))
        for items, dispositions, names in zip(parts, content.dispositions, content.names, strict=True)
    ]


@lru_cache(maxsize=32)
def _all_served(count: int) -> tuple[ItemResult, ...]:
    """Return the results of a finished part. They are the same object each time, so the reporter compares them at once."""
    return (SERVED,) * count


def _is_staged(publication: PublishResult) -> bool:
    return publication.manifest is not None and publication.manifest.is_staged


def warn_about_weights(
    parts: tuple[DesiredRecordSets, ...], results: Sequence[Sequence[ItemResult]], weighted_names: NameCache
) -> list[Sequence[ItemResult]]:
    """Add a warning to the results of the weighted RecordSets, for a zone that has secondaries."""

    def warn(item: DesiredRecordSet, result: ItemResult) -> ItemResult:
        return replace(result, accepted=WEIGHTS_NOT_TRANSFERRED) if weighted_name(item) else result

    return [
        list(map(warn, items, part_results, strict=False)) if names else part_results
        for items, part_results, names in zip(parts, results, weighted_names.get(parts), strict=True)
    ]


def _pending_names(content: SnapshotContent, history: SnapshotHistory, rollout: RolloutStatus) -> set[str] | None:
    """Return the names whose desired records are not served everywhere yet, or None if that may be any name."""
    recent = history.changed_after(rollout.served_revision)
    if recent is None or history.entries is None or rollout.record_condition(rollout.served_revision) is not PROGRAMMED:
        return None
    return {key.name for key in (*recent, *changed_keys(history.entries, content.entries))}


def build_zone_result(
    key: ObjectKey,
    publication: PublishResult,
    history: SnapshotHistory,
    rollout: RolloutStatus,
    decision: PublishDecision,
) -> ZoneResult:
    """Return the zone's result. Publication problems take precedence over server reports."""
    progress = AWAITING_CUT if _is_staged(publication) else rollout.zone_condition(history.revision)
    data: dict[str, object] = {"hostedZone": key.name} if publication.manifest is not None else {}
    if rollout.missing_keys:
        data[MISSING_KEYS_FIELD] = list(rollout.missing_keys)
    return ZoneResult(
        accepted=decision.accepted,
        programmed=decision.programmed or publication.blocked_reason or progress,
        name_servers=tuple(server.name for server in decision.header.name_servers)
        if decision.header is not None
        else (),
        data=data,
        deferrable=True,
    )


def build_unpublished_results(parts: Iterable[DesiredRecordSets], item_message: str) -> list[list[ItemResult]]:
    """Return the results for the RecordSets of a secondary or catalog zone, which does not publish them."""
    return _blocked_results(parts, condition_false(Reason.PROVIDER_CHANGE_DEFERRED, item_message), published=False)


def _blocked_results(
    parts: Iterable[DesiredRecordSets], blocked_reason: ConditionResult, *, published: bool
) -> list[list[ItemResult]]:
    """Return results for a zone that cannot be published. Deletions are complete if no snapshot exists."""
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
        self._blockers = content.blockers
        self._published = history.entries
        self._history = history
        self._rollout = rollout
        self._blocked = ItemResult(blocked_reason or PENDING)
        reason = ZONE_FROZEN if frozen else NOT_ALLOWED
        self._deferred = ItemResult(condition_false(Reason.PROVIDER_CHANGE_DEFERRED, reason))
        self._served: dict[int, ItemResult] = {}

    def evaluate(self, item: DesiredRecordSet, disposition: Disposition) -> ItemResult:
        match disposition:
            case Disposition.SERVED:
                return self._evaluate_rollout(item) if self._is_published(item) else self._blocked
            case Disposition.DELETING:
                return self._evaluate_deletion(item)
            case Disposition.DEFERRED:
                return self._deferred
            case Disposition.INVALID:
                error = item.error or DANGLING_TARGET  # The only error that is found while publishing.
                return ItemResult(item.unresolved) if item.unresolved else invalid_item_result(error)
            case Disposition.CNAME_AT_NAME_SERVER:
                return CNAME_AT_NAME_SERVER
            case Disposition.DUPLICATE:
                return DUPLICATE
            case Disposition.TOO_MANY_TYPES:
                return TOO_MANY_TYPES

    def _is_published(self, item: DesiredRecordSet) -> bool:
        """Return whether the latest snapshot has the desired entry, or lacks it if none is desired."""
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
        if item.key in self._blockers:
            return ItemResult(replacement_blocked(self._blockers[item.key]))
        if not self._is_published(item):
            return self._blocked
        if self._rollout.is_removed(self._history.changed_in(item.record_key)):
            return DELETED
        return ItemResult(PENDING if self._rollout.live else UNAVAILABLE)
