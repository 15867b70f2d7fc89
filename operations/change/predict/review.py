"""The review of a plan: its writes pass the same checks as those of a command."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from controllers.api.condition import ConditionResult, ConditionStatus, Reason, condition_false
from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.record_set import RecordSet
from controllers.core.preview.dry_run import ClusterState, DryRunPlan, PlanAction, RecordSetDiff
from kube.objects import Manifest, ObjectKey
from operations.change.concern import Concern
from operations.change.manifests import Write
from operations.change.predict.dry_run import DryRun
from operations.change.prediction import summarize_plan
from operations.change.writes import check_writes
from operations.read.reader import Reader


async def review_plan(
    reader: Reader, dry_run: DryRun, after: ClusterState, plan: DryRunPlan
) -> tuple[DryRunPlan, list[Concern]]:
    """Run the checks. Return the plan with the RecordSets that they reject, and the concerns that it does not show.

    `after` includes the RecordSets that sources would write.
    """
    prediction = summarize_plan(plan)
    rejected = {(RECORD_SETS, key) for key in prediction.rejections}
    rejected |= {(ZONES, each.key) for each in plan.zones if _is_rejection(each.result)}
    writes = {(RECORD_SETS, key): each for key, each in _list_record_changes(dry_run.before, after, plan)}
    writes |= dry_run.writes
    concerns = await check_writes(reader, [each for key, each in writes.items() if key not in rejected], prediction)

    plan = _with_check_rejections(plan, concerns)
    shown = summarize_plan(plan).rejections
    return plan, [each for each in concerns if each.rejected not in shown]


def _is_rejection(result: ConditionResult | None) -> bool:
    return result is not None and result.status is ConditionStatus.FALSE


def _list_record_changes(
    before: ClusterState, after: ClusterState, plan: DryRunPlan
) -> Iterator[tuple[ObjectKey, Write]]:
    """Yield each change to published records. Some have no manifest, because they follow from a source or a grant."""
    for diff in (each for zone in plan.zones for each in zone.record_sets):
        old = None if diff.action is PlanAction.CREATE else _as_manifest(before.record_sets.get(diff.key))
        new = None if diff.action is PlanAction.DELETE else _as_manifest(after.record_sets.get(diff.key))
        if old != new:
            yield diff.key, Write(RECORD_SETS, old, new)


def _as_manifest(record_set: RecordSet | None) -> Manifest | None:
    """Leave out the labels, so that a source's own change does not look like an edit that the source would undo."""
    if record_set is None:
        return None
    metadata = {**record_set.key._asdict(), "annotations": dict(record_set.meta.annotations)}
    return {"metadata": metadata, "spec": record_set.spec.dump()}


def _with_check_rejections(plan: DryRunPlan, concerns: Sequence[Concern]) -> DryRunPlan:
    """Mark the changes that the core controller would accept, but the provider would not make."""
    messages = {each.rejected: each.text for each in concerns if each.rejected}

    def mark(diff: RecordSetDiff) -> RecordSetDiff:
        if diff.key not in messages or _is_rejection(diff.result):
            return diff
        result = condition_false(Reason.PROVIDER_INVALID_REQUEST, messages[diff.key])
        return replace(diff, action=PlanAction.NONE, changes=(), result=result)

    zones = (replace(zone, record_sets=tuple(map(mark, zone.record_sets))) for zone in plan.zones)
    return replace(plan, zones=tuple(zones))
