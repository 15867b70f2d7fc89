"""Whether resolvers reach a Zone. Only the delegations from other Zones of this installation are known."""

from __future__ import annotations

from typing import Final

from controllers.api.condition import AdvisoryType, ConditionStatus, find_condition, find_refusal
from controllers.api.server_group import PRIVATE_GROUP, group_of_class
from controllers.api.zone import Zone
from controllers.apps.endpoint.inputs import RECORD_KEY_INDEX, HostnameInputs
from controllers.apps.endpoint.selection import usable_zones
from zonemodel.hosted_zone import GROUP as HOSTED
from zonemodel.records import RecordType

PUBLIC_PROVIDERS: Final = frozenset({"route53.dns.appthrust.io", "cloudflare.dns.appthrust.io"})
"""The providers whose zones anyone can query, unless private. They answer from a child only through a delegation."""


def is_private_zone(zone: Zone, inputs: HostnameInputs) -> bool:
    zone_class = inputs.context.zone_classes.get(zone.spec.zone_class_ref.resolve_key(zone.meta.namespace))
    return group_of_class(zone_class) == PRIVATE_GROUP


def find_undelegated(zone: Zone, inputs: HostnameInputs) -> Zone | None:
    """Return the Zone whose missing delegation keeps resolvers from `zone`: either that one, or one above it."""
    delegated = find_condition(zone.status.conditions, AdvisoryType.DELEGATED)
    if delegated is None:
        return None  # No parent is known, or its records are not.
    if is_private_zone(zone, inputs):
        return None  # Its VPCs reach it directly.

    def delegating_zones(domain: str) -> list[Zone]:
        return [each for each in inputs.zones_for_domain(domain) if not is_private_zone(each, inputs)]

    parents = usable_zones(zone.spec.domain_name.partition(".")[2], delegating_zones)
    if not parents:
        return None
    if delegated.status is not ConditionStatus.TRUE:
        parents = [each for each in parents if _may_lead_to(each, zone, inputs)]
    if not parents:
        return zone
    above = [find_undelegated(each, inputs) for each in parents]
    return above[0] if all(above) else None


def _may_lead_to(parent: Zone, child: Zone, inputs: HostnameInputs) -> bool:
    """Return whether resolvers may get from a parent to a child that is not known to be delegated."""
    if _share_servers(child, parent, inputs):
        return True
    # If the provider refuses our NS records, someone else maintains the delegation.
    cut = child.spec.domain_name.removesuffix(f".{parent.spec.domain_name}")
    at_cut = inputs.context.record_sets.by_index(RECORD_KEY_INDEX, (parent.key, cut))
    return any(each.spec.type is RecordType.NS and find_refusal(each.status.conditions) for each in at_cut)


def _share_servers(child: Zone, parent: Zone, inputs: HostnameInputs) -> bool:
    """Return whether the parent's name servers have the child too, so that they answer from it without a delegation."""
    provider = child.spec.provider.name
    if provider != parent.spec.provider.name or provider in PUBLIC_PROVIDERS:
        return False
    keys = [each.spec.zone_class_ref.resolve_key(each.meta.namespace) for each in (child, parent)]
    if provider == HOSTED:
        classes = filter(None, map(inputs.context.zone_classes.get, keys))
        return len({group_of_class(each) for each in classes}) == 1
    return keys[0] == keys[1] or not set(child.status.name_servers).isdisjoint(parent.status.name_servers)
