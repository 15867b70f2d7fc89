"""Run the checks for `dns-api plan`, so that manifests get the same warnings as the equivalent command."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from controllers.api.condition import ConditionResult, ConditionStatus, Reason, condition_false
from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.record_set import RecordSet
from controllers.core.preview.zone_diff import ClusterState, DryRunPlan, PlanAction, RecordSetDiff
from dns_api.operations.change.concern import Concern
from dns_api.operations.change.manifests import Write
from dns_api.operations.change.predict.result import summarize_plan
from dns_api.operations.change.writes import check_writes
from dns_api.operations.plan.simulated_apply import DryRun
from dns_api.operations.read.reader import Reader
from lib.kube.objects import Manifest, ObjectKey


async def review_plan(
    reader: Reader, dry_run: DryRun, after: ClusterState, plan: DryRunPlan, exposures: Sequence[str]
) -> tuple[DryRunPlan, list[Concern]]:
    """Run the checks on the writes of a dry run.

    Return `plan` with the RecordSets that the checks reject marked as rejected. Also return the remaining concerns,
    which the plan does not show at a RecordSet. `after` includes the RecordSets that sources would write.
    """
    prediction = replace(summarize_plan(plan), exposures=exposures)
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
    """Yield a Write for each RecordSet whose published records `plan` would change.

    That includes RecordSets for which the user applies no manifest, because the change follows from a source or a
    grant.
    """
    for diff in (each for zone in plan.zones for each in zone.record_sets):
        old = None if diff.action is PlanAction.CREATE else _as_manifest(before.record_sets.get(diff.key))
        new = None if diff.action is PlanAction.DELETE else _as_manifest(after.record_sets.get(diff.key))
        if old != new:
            yield diff.key, Write(RECORD_SETS, old, new)


def _as_manifest(record_set: RecordSet | None) -> Manifest | None:
    """Return a RecordSet as a manifest for the checks, without its labels.

    The labels would show that a source manages the RecordSet. A check would then warn that the source may undo the
    change, even if the change comes from that source.
    """
    if record_set is None:
        return None
    metadata = {**record_set.key._asdict(), "annotations": dict(record_set.meta.annotations)}
    return {"metadata": metadata, "spec": record_set.spec.dump()}


def _with_check_rejections(plan: DryRunPlan, concerns: Sequence[Concern]) -> DryRunPlan:
    """Return `plan` with the RecordSets that a check rejects marked as rejected and unchanged.

    The core controller would accept these RecordSets, but the provider would not make the change.
    """
    messages = {each.rejected: each.text for each in concerns if each.rejected}

    def mark(diff: RecordSetDiff) -> RecordSetDiff:
        if diff.key not in messages or _is_rejection(diff.result):
            return diff
        result = condition_false(Reason.PROVIDER_INVALID_REQUEST, messages[diff.key])
        return replace(diff, action=PlanAction.NONE, changes=(), result=result)

    zones = (replace(zone, record_sets=tuple(map(mark, zone.record_sets))) for zone in plan.zones)
    return replace(plan, zones=tuple(zones))
