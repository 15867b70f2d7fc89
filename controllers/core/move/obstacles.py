"""Why a zone cannot move to a destination. This module does no I/O, so a preview gives the same reasons."""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from typing import Final

from controllers.api.condition import ConditionResult
from controllers.api.group import GROUP
from controllers.api.move import Move
from controllers.api.server_group import PRIVATE_GROUP, group_of_class
from controllers.api.zone import Zone, ZoneStatus
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_tree import Servers
from controllers.api.zone_unit import ZoneUnit, find_missing_part
from controllers.core.move.copies import AWAITING_CONVERSION, Copies, evaluate_place
from controllers.core.move.neighbors import find_missing_cuts, is_revoked_tenant
from controllers.core.move.progress import is_blocked_by_tracking, is_in_conflict
from controllers.core.move.signing import find_signing_obstacle
from controllers.core.move.views import find_view_changes
from controllers.core.providercontract.compiler import ClaimKind
from controllers.core.providercontract.field import MAX_NAME_CHARS, format_errors
from controllers.core.state.family import Lookups, read_family
from controllers.core.state.inputs import ZoneInputs, class_key_of, contracts_of
from controllers.core.state.name_servers import name_server_names
from controllers.core.state.parts import MergedZoneUnit
from lib.base.field import Field
from lib.zonemodel.name import Fqdn, OwnerName, ancestors, owner_fqdn

_LONGEST_SUFFIX: Final = ".place-100.part-9999"


def is_same_servers(current: ZoneInputs, destination: ZoneInputs) -> bool:
    """Return whether two places publish through the same servers, so that the ZoneUnits only change their class."""
    old, new, unit = current.zone_class, destination.zone_class, current.units[0].spec
    if new is None or unit.provider.name != new.spec.provider.name or unit.zone.find_class_mismatch(new) is not None:
        return False
    if Servers.of_unit(unit).are_shared_with(Servers.of_class(new)):
        return True
    if old is None:
        return False
    if old.spec.identity_ref is not None:
        return (old.meta.namespace, old.spec.identity_ref) == (new.meta.namespace, new.spec.identity_ref)
    # Without an identity, only the provider knows which parameters select the servers.
    return old.spec.parameters == new.spec.parameters


def find_zone_obstacle(current: ZoneInputs, destination: ZoneInputs, move: Move) -> str | None:
    """Return why the Zone itself cannot move. The other functions of this module expect that it can."""
    assert current.zone is not None, "only a Zone can move"
    assert destination.zone is not None, "it is the same Zone"
    zone, target = current.zone, class_key_of(destination.zone)
    if zone.deleting:
        return "The Zone is being deleted. Undelete it first."
    if zone.spec.secondary is not None or zone.spec.catalog:
        return "A secondary or catalog zone has no RecordSets to move. Create another Zone at the destination."
    if not current.units or find_missing_part(current.units) is not None:
        return "The zone is not published yet. See its conditions."
    if target == class_key_of(zone):
        return f"The zone already uses ZoneClass {target}. Choose another."
    if len(zone.meta.name + _LONGEST_SUFFIX) > MAX_NAME_CHARS:
        return "The Zone's name is too long for the names of further ZoneUnits."
    if isinstance(result := evaluate_place(destination), ConditionResult):
        return f"The Zone is not accepted at ZoneClass {target}: {result.message}"
    return _find_provider_obstacle(current, destination, move) or find_signing_obstacle(current, destination)


def _find_provider_obstacle(current: ZoneInputs, destination: ZoneInputs, move: Move) -> str | None:
    served, storage = contracts_of(destination)
    if not storage.version.zone_unit.places or not destination.can_keep_records:
        return f"{storage.label} must declare zoneUnit.places and zoneUnit.keepRecords before a zone can move to it."
    if served.version.name != storage.version.name:
        return f"A zone can move only to a ZoneClass that uses the storage version, {storage.label}."
    adoption = Field("spec", {"adoption": move.record_adoption})
    if errors := list(storage.validate_payload(ClaimKind.RECORD_SET, "adoption", adoption)):
        return f"recordAdoption is not valid for a RecordSet: {format_errors(errors)}."
    if not is_same_servers(current, destination):
        if PRIVATE_GROUP in (current.units[0].spec.zone.group, group_of_class(destination.zone_class)):
            return (
                "A move cannot start or end at a private zone, which has no delegation to switch. Create another Zone."
            )
        if not current.can_keep_records and not move.delete_records:
            return "The current provider cannot keep the records of a zone that leaves. Set deleteRecords."
        return None
    if move.delete_records:
        return "Both classes use the same servers, so the records cannot be deleted at one. Remove deleteRecords."
    if move.adoption != current.units[0].spec.zone.adoption:
        return "Both classes use the same servers, so the zone stays the same. Repeat its current adoption in the move."
    return None


def find_content_obstacles(
    current: ZoneInputs,
    destination: ZoneInputs,
    active: MergedZoneUnit,
    copies: Copies,
    zones: Collection[Zone],
    lookups: Lookups,
) -> Iterator[str]:
    """Yield all that can be known against a move before it starts, if `find_zone_obstacle` has found nothing."""
    yield from find_record_obstacles(active, copies)
    yield from find_lost_name_servers(current, destination, active, zones)
    if destination.units or not is_same_servers(current, destination):
        yield from find_occupants(destination, lookups.units_at(current.units[0].spec.zone.domain_name))
        yield from find_view_changes(current, destination, lookups, zones)
        yield from find_missing_cuts(current, destination, lookups, zones)
        yield from find_private_children(current, destination, lookups, zones)
        yield from find_relatives_at_webhook(destination, lookups, zones)
        yield from find_conflicts(active)


def find_record_obstacles(active: MergedZoneUnit, copies: Copies) -> Iterator[str]:
    """Yield the record sets whose answers would change at another provider."""
    for key, copy in sorted(copies.items()):
        item = active.items[key]
        if isinstance(copy, ConditionResult) and copy is not AWAITING_CONVERSION:
            yield f"{item.title} ({item.type} at {item.name}) cannot move: {copy.message}"


def find_unconverted(active: MergedZoneUnit, copies: Copies) -> str | None:
    """Describe a generated record set that the endpoint controller has yet to put into a form for both places."""
    for key, copy in copies.items():
        if copy is AWAITING_CONVERSION:
            return (
                f"Waiting for the source of {active.items[key].name} to get records that both places can publish, such "
                "as a CNAME instead of an alias. If this lasts, see the Events of the source."
            )
    return None


def find_conflicts(active: MergedZoneUnit) -> Iterator[str]:
    """Yield the names at which the current provider may serve someone else's records, which would not move."""
    for item in active.items.values():
        if not is_in_conflict(active, item):
            continue
        if is_blocked_by_tracking(active, item):
            yield (
                f"Ownership tracking cannot tell who owns {item.title} ({item.type} at {item.name}). "
                "Fix the problem that the Zone's status and `dns-api doctor` report."
            )
        else:
            yield (
                f"{item.title} ({item.type} at {item.name}) would replace records that dns-api does not manage. "
                "Import or adopt them, or delete the RecordSet."
            )


def find_occupants(destination: ZoneInputs, same_domain: Iterable[ZoneUnit]) -> Iterator[str]:
    """Yield the other Zones that the destination's server group serves for the domain."""
    zone_class = destination.zone_class
    if zone_class is None or not Servers.of_class(zone_class).is_hosted:
        return
    for unit in same_domain:
        other, servers = unit.spec.zone, Servers.of_unit(unit.spec)
        # A zone whose group is unknown keeps its published snapshot, which may be in the destination's group.
        is_same_group = servers.group is None or servers.are_shared_with(Servers.of_class(zone_class))
        if unit.spec.part == 0 and is_same_group and other.ref.key != destination.key:
            yield f"Zone {other.ref.key} already serves the domain in that server group. Choose another group."


def find_private_children(
    current: ZoneInputs, destination: ZoneInputs, lookups: Lookups, zones: Iterable[Zone]
) -> Iterator[str]:
    """Yield the private children that the zone delegates now, and that a public destination must not delegate.

    The move would first publish their name servers there, and then remove the delegation at the switch.
    """
    assert destination.zone is not None, "only a Zone can move"
    servers, domain = Servers.of_zone_in(destination.zone, destination.zone_class), destination.zone.spec.domain_name
    for zone in zones:
        if domain not in ancestors(zone.spec.domain_name) or is_revoked_tenant(zone, current.key.namespace):
            continue
        family = read_family(lookups, zone.meta.namespace, zone.spec.domain_name)
        own = (each.servers for each in family.children if each.key == zone.key)
        is_private = any(each.stays_out_of(servers, is_established=True) for each in own)
        is_delegated = any(each.key == current.key and each.generated_ns is not None for each in family.parents)
        if is_private and is_delegated:
            yield (
                f"Zone {zone.key} is on a private network, so a public zone does not delegate to it. Turn its delegation "
                "off, or give it name servers that the Internet can reach and change its spec.reachableFrom."
            )


def find_relatives_at_webhook(destination: ZoneInputs, lookups: Lookups, zones: Iterable[Zone]) -> Iterator[str]:
    """Yield the parents and children that the destination's webhook also has.

    The protocol has no zones, so the delegation to a child's other place would be taken for the child's own NS records.
    """
    zone, endpoint = destination.zone, _webhook_of(destination.zone_class)
    if zone is None or endpoint is None:
        return
    domain = zone.spec.domain_name
    for other in zones:
        is_related = other.spec.domain_name in ancestors(domain) or domain in ancestors(other.spec.domain_name)
        if (
            is_related
            and lookups.units_of(other.key)
            and _webhook_of(lookups.zone_class(class_key_of(other))) == endpoint
        ):
            yield (
                f"Webhook endpoint {endpoint} also has {other.spec.domain_name}, and cannot tell a delegation from the "
                "child's own NS records. Use an endpoint that has only one of the zones."
            )


def _webhook_of(zone_class: ZoneClass | None) -> object:
    if zone_class is None or zone_class.spec.provider.name != f"webhook.{GROUP}":
        return None
    return (zone_class.spec.parameters or {}).get("endpoint")


def find_lost_name_servers(
    current: ZoneInputs, destination: ZoneInputs, active: MergedZoneUnit, zones: Iterable[Zone]
) -> Iterator[str]:
    """Yield the name servers of other `zones` that have their addresses only at the current place."""
    zone = current.zone
    assert zone is not None, "only a Zone can move"
    unreported = replace(zone, status=ZoneStatus())
    generated = set(name_server_names(unreported, current.zone_class))
    lost = generated.difference(name_server_names(unreported, destination.zone_class), active.keys_at)
    hosts = {str(owner_fqdn(OwnerName(name), Fqdn(zone.spec.domain_name))) for name in lost}
    # Anyone can name any server in a class of their own, which must not stall the move.
    trusted = (zone.meta.namespace, class_key_of(zone).namespace)
    for other in zones if hosts else ():
        if other.spec.domain_name == zone.spec.domain_name or class_key_of(other).namespace not in trusted:
            continue
        for host in sorted(hosts.intersection(other.status.name_servers)):
            hosts.remove(host)
            yield f"Other zones use the name server {host}, whose addresses would not move. Add them as records first."
