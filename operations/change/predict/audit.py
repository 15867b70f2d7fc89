"""The part of a plan that warns about records that would not work."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from controllers.api.condition import ConditionStatus, ConditionType, find_condition
from controllers.api.derived import derivation_of
from controllers.api.record_set import RecordSet, is_active
from controllers.api.server_group import group_of_class
from controllers.api.zone import Zone
from controllers.audit.findings import AuditedRecord, AuditedZone, audit_change
from controllers.audit.records import describe_failure, is_audited, read_record_set, read_zone
from controllers.core.preview.dry_run import ClusterState, DryRunPlan
from controllers.core.state.inputs import class_key_of, zone_key_of
from kube.objects import ObjectKey
from operations.diagnose.hidden import HIDDEN, find_barriers
from operations.output.notices import warn
from operations.read.glue import header_of
from zonemodel.name import Fqdn


@dataclass(frozen=True, slots=True)
class RecordWarning:
    """Why a record would not work. `cause` is one of the audit's, or Hidden."""

    record: AuditedRecord
    cause: str
    message: str
    fix: str

    def __str__(self) -> str:
        return f"{self.record.name} {self.record.type}: {self.message}; {self.fix}"


def audit_plan(before: ClusterState, after: ClusterState, plan: DryRunPlan) -> list[RecordWarning]:
    """Return the findings for the RecordSets that a plan writes, and for the others that it breaks or hides."""
    zones = {each.key: each.result.accepted for each in plan.zones if each.result is not None}
    records = {
        each.key: each.result is None or each.result.status is not ConditionStatus.FALSE
        for zone in plan.zones
        for each in zone.record_sets
    }
    try:
        old, new = _read_state(before, {}, {}), _read_state(after, zones, records)
        written, broken = audit_change(old, new)
        hidden = list(_find_newly_hidden(old, new, after))
    except Exception as error:  # noqa: BLE001 - a defect in the audit must not block a plan
        warn(describe_failure(error))
        return []
    problems = [(each.record, each.problem) for each in (*written, *broken)]
    return [RecordWarning(record, each.cause.value, each.message, each.fix) for record, each in problems] + hidden


def _find_newly_hidden(
    old: Sequence[AuditedZone], new: Sequence[AuditedZone], state: ClusterState
) -> Iterator[RecordWarning]:
    hidden_before = find_barriers(old)
    for key, barrier in find_barriers(new).items():
        # The plan lists what becomes of derived records. Most move to the closest zone.
        if key not in hidden_before and derivation_of(state.record_sets[key]) is None:
            message = f"the zone {barrier.name} would answer for that name"
            yield RecordWarning(barrier.record, HIDDEN, message, "move the record there")


def _read_state(
    state: ClusterState, accepted_zones: Mapping[ObjectKey, bool], accepted_records: Mapping[ObjectKey, bool]
) -> list[AuditedZone]:
    """Read the published objects. The mappings have the predicted acceptance, which replaces the stored one."""
    zones = {key: each for key, each in state.zones.items() if is_audited(each) or accepted_zones.get(key)}
    records: dict[ObjectKey, list[AuditedRecord]] = {key: [] for key in zones}
    for key, claim in state.record_sets.items():
        zone = zones.get(zone_key_of(claim))
        if zone is not None and is_active(claim) and accepted_records.get(key, not _is_rejected(claim)):
            record = read_record_set(claim, zone.spec.domain_name)
            # The next apply would undo a record command.
            is_applied = claim.meta.is_applied and not record.managed_by
            records[zone.key].append(replace(record, managed_by="its manifest") if is_applied else record)
    return [replace(_predict_zone(zone, state), records=records[key]) for key, zone in zones.items()]


def _is_rejected(claim: RecordSet) -> bool:
    accepted = find_condition(claim.status.conditions, ConditionType.ACCEPTED)
    return accepted is not None and accepted.status is ConditionStatus.FALSE


def _predict_zone(zone: Zone, state: ClusterState) -> AuditedZone:
    zone_class = state.zone_classes.get(class_key_of(zone))
    header = header_of(zone_class, Fqdn(zone.spec.domain_name))
    if header is None:
        return read_zone(zone)
    status = zone.status.model_copy(update={"name_servers": tuple(each.name for each in header.name_servers)})
    predicted = read_zone(replace(zone, status=status), group_of_class(zone_class))
    # The manager has yet to copy included records, and to generate or load the keys of a new zone.
    return replace(
        predicted,
        is_complete=predicted.is_complete and zone.spec.include is None,
        key_tags=predicted.key_tags if zone.status.name_servers else None,
    )
