"""Hosted parents and children without a zone cut, whose answers depend on sharing servers. This module does no I/O."""

from collections.abc import Iterable, Iterator

from controllers.api.condition import Reason
from controllers.api.delegation import read_dnskeys
from controllers.api.record_set import accepted_reason
from controllers.api.zone import Zone
from controllers.api.zone_tree import Servers
from controllers.api.zone_unit import items_of
from controllers.core.state.family import Child, Lookups, Parent, read_family
from controllers.core.state.inputs import ZoneInputs
from lib.zonemodel.name import is_at_or_below


def find_missing_cuts(
    current: ZoneInputs, destination: ZoneInputs, lookups: Lookups, zones: Iterable[Zone]
) -> Iterator[str]:
    """Yield the parents and children that a move to other servers would separate or bring together with harm.

    A standby is never held back as a new child is (ADR 0024), so such a move does not start.
    """
    old, new = _servers_of(current), _servers_of(destination)
    domain = current.units[0].spec.zone.domain_name
    related = [zone for zone in zones if is_at_or_below(zone.spec.domain_name, domain)]
    for parent, child in _find_undelegated(lookups, related):
        staying = parent.servers if child.key == current.key else child.servers
        if current.key not in (parent.key, child.key):
            continue
        fix = "Turn its delegation on, or add NS records for it to that Zone."
        if staying.are_shared_with(old) and not is_revoked_tenant(child.zone, current.key.namespace):
            yield f"Zone {child.key} resolves only because it shares the name servers of Zone {parent.key}. {fix}"
        elif staying.are_shared_with(new) and _would_be_contradicted(lookups, parent):
            yield f"Zone {child.key} would take over names of Zone {parent.key}, which does not delegate it. {fix}"


def is_revoked_tenant(child: Zone, owner: str) -> bool:
    """Return whether a Zone outside the namespace `owner` has lost its consent, and so must not stall that one's move."""
    return child.meta.namespace != owner and accepted_reason(child) == Reason.DENIED_BY_POLICY


def _servers_of(place: ZoneInputs) -> Servers:
    assert place.zone is not None, "only a Zone has places"
    if place.units:
        return Servers.of_unit(place.units[0].spec)
    return Servers.of_zone_in(place.zone, place.zone_class)


def _find_undelegated(lookups: Lookups, zones: Iterable[Zone]) -> Iterator[tuple[Parent, Child]]:
    for zone in sorted(zones, key=lambda each: each.key):
        family = read_family(lookups, zone.meta.namespace, zone.spec.domain_name)
        child = next((each for each in family.children if each.key == zone.key), None)
        if child is None:
            continue
        for parent in filter(child.trusts, family.parents):
            # A delegation that the child has not asked for lasts only while both zones have the same name servers.
            is_generated = parent.generated_ns is not None and zone.spec.delegation is not None
            if not parent.is_read_only and parent.manual_ns is None and not is_generated:
                yield parent, child


def _would_be_contradicted(lookups: Lookups, parent: Parent) -> bool:
    """Return whether a parent has records that the child would hide, or proves that there is no such zone."""
    if read_dnskeys(parent.unit.status.zone_data):
        return True
    return any(is_at_or_below(item.name, parent.name) for item in items_of(lookups.units_of(parent.key)))
