"""Find out whether resolvers can reach a Zone, so that a hostname is not reported as live when they cannot.

Suppose that the records of `api.eu.example.com` are Programmed in the Zone eu.example.com, but that the Zone
example.com at another provider has no NS records for `eu`. Resolvers do not find the records, so the hostname reports
NotDelegated. Only parents that are Zones of this installation are checked, and not, for example, a registrar.
"""

from controllers.api.condition import AdvisoryType, ConditionStatus, find_condition, find_provider_conflict
from controllers.api.delegation import is_denied_by_copy, is_signed
from controllers.api.traits import traits_of
from controllers.api.zone import Zone, is_usable
from controllers.api.zone_tree import nearest_above, select_on_path
from controllers.apps.endpoint.inputs import HostnameInputs
from lib.zonemodel.records import RecordType


def find_undelegated(zone: Zone, inputs: HostnameInputs) -> Zone | None:
    """Return the Zone whose missing delegation keeps resolvers from reaching `zone`, or None if there is none.

    The result is `zone` itself, or a Zone above it.
    """
    delegated = find_condition(zone.status.conditions, AdvisoryType.DELEGATED)
    if delegated is None:
        # The Zone has no known parent, or one that dns-api does not write. Only a signed copy shows that parent's cuts.
        copies = (each for each in find_parents(zone, inputs) if each.spec.secondary is not None)
        return zone if any(is_contradicted(zone, each, inputs) for each in copies) else None
    if inputs.servers_of(zone).is_private_cloud_zone:
        return None  # The VPCs of a private zone resolve it without a delegation.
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
    """Return the nearest usable Zones above `zone` through which the clients of `zone` resolve its names."""

    def usable_at(domain: str) -> list[Zone]:
        return sorted(filter(is_usable, inputs.zones_for_domain(domain)), key=lambda each: each.key)

    def group_of(each: Zone) -> str | None:
        return inputs.servers_of(each).group

    domain = zone.spec.domain_name
    enclosing = list(nearest_above(domain, usable_at, group_of))
    parents = select_on_path(enclosing, group_of, group_of(zone), set(map(group_of, usable_at(domain))))
    # A secondary zone is only a copy of its primary. If a writable Zone is among the parents, ignore the secondaries.
    return [each for each in parents if each.spec.read_only_reason is None] or parents


def _may_lead_to(parent: Zone, child: Zone, inputs: HostnameInputs) -> bool:
    """Return whether resolvers may get from a parent to a child whose Delegated condition is not True."""
    if _may_share_servers(child, parent, inputs):
        return not is_contradicted(child, parent, inputs)
    # If the NS RecordSet for the child reports ProviderConflict, someone else maintains the delegation at the parent's
    # provider. Assume that this delegation leads to the child.
    at_cut = inputs.record_sets_at_name(parent, child.spec.domain_name)
    return any(each.spec.type is RecordType.NS and find_provider_conflict(each.status.conditions) for each in at_cut)


def is_contradicted(child: Zone, parent: Zone, inputs: HostnameInputs) -> bool:
    """Return whether a signed parent on the child's name servers has no NS records for the child.

    Those servers answer from the child, but validating resolvers reject the answers.
    """
    if not inputs.servers_of(child).are_shared_with(inputs.servers_of(parent)):
        return False
    data = parent.status.provider.data if parent.status.provider is not None else None
    if parent.spec.read_only_reason is not None:
        return is_denied_by_copy(data, parent.spec.domain_name, child.spec.domain_name)
    if not is_signed(data):
        return False
    at_cut = inputs.record_sets_at_name(parent, child.spec.domain_name)
    return not any(each.spec.type is RecordType.NS and inputs.is_published(each) for each in at_cut)


def _may_share_servers(child: Zone, parent: Zone, inputs: HostnameInputs) -> bool:
    """Return whether the parent's name servers probably serve the child too, so that no delegation is needed.

    For example, one BIND server can answer from both zones. This check is more lenient than `Servers.are_shared_with`,
    because the status must not report a working hostname as unreachable.
    """
    own, other = inputs.servers_of(child), inputs.servers_of(parent)
    if own.is_hosted:
        return own.are_shared_with(other)
    if own.provider != other.provider or traits_of(own.provider).is_cloud:
        return False
    return own == other or not set(child.status.name_servers).isdisjoint(parent.status.name_servers)
