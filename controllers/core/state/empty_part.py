"""Build the fields that a ZoneUnit copies from its Zone. The active place and the standby place both use them."""

from controllers.api.group import REMOVE_ORPHANS
from controllers.api.meta import FullRef, ProviderRef
from controllers.api.ownership import OwnershipStatus
from controllers.api.server_group import group_of_class
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitZone, ZoneUnitSpec
from controllers.core.providercontract.conversion import Converted
from controllers.core.state.inputs import ZoneInputs, class_key_of, contracts_of


def build_empty_part(zone: Zone, inputs: ZoneInputs, payloads: Converted) -> ZoneUnitSpec:
    """Return a ZoneUnit spec without items for an accepted Zone. Every part of the zone is built from this spec."""
    meta, class_key, zone_class = zone.meta, class_key_of(zone), inputs.zone_class
    assert zone_class is not None, "an accepted Zone has a ZoneClass"
    unit_zone = UnitZone(
        ref=FullRef(namespace=meta.namespace, name=meta.name),
        observed_generation=meta.generation,
        domain_name=zone.spec.domain_name,
        zone_class_ref=FullRef(namespace=class_key.namespace, name=class_key.name),
        controller_name=zone_class.spec.controller_name,
        server_group=group_of_class(zone_class) or None,
        adoption=payloads.payloads.get("adoption"),
        parent_refs=inputs.authority.parent_refs or None,
        deletion_protection=inputs.has_deletion_protection or None,
        replaces=inputs.authority.replaces or None,
        moved_from=inputs.authority.moved_from,
        secondary=zone.spec.secondary,
        place=inputs.move.place or None,
        catalog=zone.spec.catalog or None,
        awaits=inputs.delegation.awaits,
        source_hostnames=zone.spec.sources.hostnames if zone.spec.sources else None,
    )
    provider = ProviderRef(name=zone.spec.provider.name, version=contracts_of(inputs)[1].version.name)
    return ZoneUnitSpec(provider=provider, zone=unit_zone)


def with_main_fields(main: ZoneUnitSpec, zone: Zone, ownership: OwnershipStatus | None) -> ZoneUnitSpec:
    """Return `main`, the spec of a zone's part 0, with `takeovers` and `removeOrphans` set from the Zone.

    A user confirms the deletion of orphaned records by putting the provider's removal token into an annotation of the
    Zone. The token is passed on only if it equals the current token in `ownership`. So an outdated annotation does not
    confirm the deletion of a different list of orphans.
    """
    token = ownership.removal_token if ownership is not None else None
    confirmed = token if token == zone.meta.annotations.get(REMOVE_ORPHANS) else None
    takeovers = zone.spec.takeovers or None
    if (main.zone.remove_orphans, main.zone.takeovers) == (confirmed, takeovers):
        return main
    unit_zone = main.zone.model_copy(update={"remove_orphans": confirmed, "takeovers": takeovers})
    return main.model_copy(update={"zone": unit_zone})
