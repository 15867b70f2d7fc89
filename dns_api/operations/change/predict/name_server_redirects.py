"""Predict that the hosted provider rejects a CNAME or DNAME that would redirect one of the zone's name servers.

Suppose that the ZoneClass of example.com has addresses for ns1.example.com, and a manifest adds `ns1 CNAME`. This rule
belongs to the provider, so a dry run of the core controller alone would show the RecordSet as accepted.
"""

from dataclasses import replace

from controllers.core.preview.zone_diff import ClusterState, DryRunPlan, PlanAction, RecordSetDiff, ZoneDiff
from controllers.providers.hosted.zoneunit.name_servers import CNAME_AT_NAME_SERVER, redirecting_keys
from dns_api.operations.read.glue import glue_of
from lib.zonemodel.name import Fqdn


def reject_name_server_redirects(plan: DryRunPlan, state: ClusterState) -> DryRunPlan:
    """Return `plan` with a rejection for each new CNAME at one of the zone's name servers, or DNAME above one.

    The hosted provider would not publish such a record. `state` must have the Zones and ZoneClasses as they are after
    the change.
    """
    return replace(plan, zones=tuple(_reject_in_zone(each, state) for each in plan.zones))


def _reject_in_zone(diff: ZoneDiff, state: ClusterState) -> ZoneDiff:
    zone = state.zones.get(diff.key)
    if zone is None:
        return diff
    zone_class = state.zone_classes.get(zone.spec.zone_class_ref.resolve_key(zone.key.namespace))
    servers = {name for name, _ in glue_of(zone_class, Fqdn(zone.spec.domain_name))}
    forbidden = {(key.name, key.type) for name in servers for key in redirecting_keys(name)}

    def check(record: RecordSetDiff) -> RecordSetDiff:
        # Reject only new records. A CNAME or DNAME that was published before the ZoneClass added the name server stays
        # published.
        if record.action is PlanAction.CREATE and (record.owner, record.type) in forbidden:
            return replace(record, result=CNAME_AT_NAME_SERVER.accepted)
        return record

    return replace(diff, record_sets=tuple(map(check, diff.record_sets)))
