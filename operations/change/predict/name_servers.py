"""The part of a plan that the core controller cannot predict: record sets that would redirect a name server."""

from __future__ import annotations

from dataclasses import replace

from controllers.core.preview.dry_run import ClusterState, DryRunPlan, PlanAction, RecordSetDiff, ZoneDiff
from controllers.providers.hosted.zoneunit.name_servers import CNAME_AT_NAME_SERVER, redirecting_keys
from operations.read.glue import glue_of
from zonemodel.name import Fqdn


def reject_name_server_redirects(plan: DryRunPlan, state: ClusterState) -> DryRunPlan:
    """Mark the new CNAME and DNAME records that the hosted provider would reject. `state` includes the change."""
    return replace(plan, zones=tuple(_reject_in_zone(each, state) for each in plan.zones))


def _reject_in_zone(diff: ZoneDiff, state: ClusterState) -> ZoneDiff:
    zone = state.zones.get(diff.key)
    if zone is None:
        return diff
    zone_class = state.zone_classes.get(zone.spec.zone_class_ref.resolve_key(zone.key.namespace))
    servers = {name for name, _ in glue_of(zone_class, Fqdn(zone.spec.domain_name))}
    forbidden = {(key.name, key.type) for name in servers for key in redirecting_keys(name)}

    def check(record: RecordSetDiff) -> RecordSetDiff:
        # One that was published before the class added the name server takes precedence over it.
        if record.action is PlanAction.CREATE and (record.owner, record.type) in forbidden:
            return replace(record, result=CNAME_AT_NAME_SERVER.accepted)
        return record

    return replace(diff, record_sets=tuple(map(check, diff.record_sets)))
