"""Whether resolvers reach a Zone. Only the delegations from other Zones of this installation are known."""

from __future__ import annotations

from controllers.api.condition import AdvisoryType, ConditionStatus, find_condition, find_provider_conflict
from controllers.api.traits import traits_of
from controllers.api.zone import Zone, is_usable
from controllers.api.zone_tree import nearest_above, select_on_path
from controllers.apps.endpoint.inputs import RECORD_KEY_INDEX, HostnameInputs
from zonemodel.records import RecordType


def find_undelegated(zone: Zone, inputs: HostnameInputs) -> Zone | None:
    """Return the Zone whose missing delegation keeps resolvers from `zone`: either that one, or one above it."""
    delegated = find_condition(zone.status.conditions, AdvisoryType.DELEGATED)
    if delegated is None:
        return None  # No parent is known, or its records are not.
    if inputs.servers_of(zone).is_private:
        return None  # Its VPCs reach it directly.
    parents = find_parents(zone, inputs)
    if not parents:
        return None
    if delegated.status is not ConditionStatus.TRUE:
        parents = [each for each in parents if _may_lead_to(each, zone, inputs)]
    if not parents:
        return zone
    above = [find_undelegated(each, inputs) for each in parents]
    return above[0] if all(above) else None


def find_parents(zone: Zone, inputs: HostnameInputs) -> list[Zone]:
    """Return the usable Zones through which the clients of `zone` resolve it."""

    def usable_at(domain: str) -> list[Zone]:
        return sorted(filter(is_usable, inputs.zones_for_domain(domain)), key=lambda each: each.key)

    def group_of(each: Zone) -> str | None:
        return inputs.servers_of(each).group

    domain = zone.spec.domain_name
    enclosing = list(nearest_above(domain, usable_at, group_of))
    parents = select_on_path(enclosing, group_of, group_of(zone), set(map(group_of, usable_at(domain))))
    # A secondary zone is only a copy, so its primary decides if that is a Zone too.
    return [each for each in parents if each.spec.read_only_reason is None] or parents


def _may_lead_to(parent: Zone, child: Zone, inputs: HostnameInputs) -> bool:
    """Return whether resolvers may get from a parent to a child that is not known to be delegated."""
    if _may_share_servers(child, parent, inputs):
        return True
    # If the provider refuses our NS records, someone else maintains the delegation.
    cut = child.spec.domain_name.removesuffix(f".{parent.spec.domain_name}")
    at_cut = inputs.context.record_sets.by_index(RECORD_KEY_INDEX, (parent.key, cut))
    return any(each.spec.type is RecordType.NS and find_provider_conflict(each.status.conditions) for each in at_cut)


def _may_share_servers(child: Zone, parent: Zone, inputs: HostnameInputs) -> bool:
    """Return whether the parent's name servers probably have the child too.

    This accepts more than `are_shared_with`, because the status must not call a working hostname unreachable. For
    example, one BIND server answers from both zones without a delegation.
    """
    own, other = inputs.servers_of(child), inputs.servers_of(parent)
    if own.is_hosted:
        return own.are_shared_with(other)
    if own.provider != other.provider or traits_of(own.provider).is_public:
        return False
    return own == other or not set(child.status.name_servers).isdisjoint(parent.status.name_servers)
