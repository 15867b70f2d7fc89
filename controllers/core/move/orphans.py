"""The orphaned records at the destination of a move, which resolvers would get after the switch. This module does no I/O."""

from collections.abc import Iterator

from controllers.api.group import REMOVE_ORPHANS
from controllers.api.ownership import OwnershipStatus, format_orphans
from controllers.api.zone_unit import ownership_of
from controllers.core.move.progress import Backlog
from controllers.core.state.parts import MergedZoneUnit
from lib.base.text import pluralize
from lib.kube.objects import ObjectKey


def read_destination_ownership(
    active: MergedZoneUnit, destination: MergedZoneUnit, backlog: Backlog
) -> OwnershipStatus | None:
    """Return what the destination reports. Its orphans count only once its provider has seen the zone's items."""
    ownership = ownership_of(destination.units)
    if ownership is None or not backlog.has_unseen_items(active, destination):
        return ownership
    # The records that an earlier move left behind look orphaned until their copies arrive.
    return OwnershipStatus(owner_id=ownership.owner_id, problem=ownership.problem)


def find_orphan_obstacles(key: ObjectKey, ownership: OwnershipStatus | None) -> Iterator[str]:
    """Yield the problem of a destination that has orphans. Retained ones count too, because they are served."""
    if ownership is None or not ownership.orphan_count:
        return
    removal = "delete them at its provider"
    if ownership.removal_token:
        removal = (
            f"remove them with `dns-api zone confirm {key} --remove-orphans` or the annotation "
            f"{REMOVE_ORPHANS}: {ownership.removal_token}"
        )
    # The list comes last, because a long problem is cut off.
    yield (
        f"The other place has {pluralize(ownership.orphan_count, 'orphaned record set')}, which nothing declares. "
        f"Declare them again, {removal}, or keep them with `dns-api ownership release`: {format_orphans(ownership)}."
    )
