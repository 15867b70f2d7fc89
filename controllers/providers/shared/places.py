"""The two places of a Zone that is moving, as a provider sees them. See ADR 0023."""

from __future__ import annotations

from collections.abc import Iterator

from controllers.api.zone_unit import ZoneUnit, select_active
from controllers.providers.shared.context import DOMAIN_INDEX
from kube.informer import Change, Informer
from kube.objects import ObjectKey


def find_other_place(units: Informer[ZoneUnit], part: ZoneUnit) -> ZoneUnit | None:
    """Return part 0 of the same Zone's other place, which can belong to any provider."""
    zone = part.spec.zone
    for other in units.by_index(DOMAIN_INDEX, zone.domain_name):
        if other.spec.zone.ref == zone.ref and other.spec.zone.place != zone.place:
            return other
    return None


def is_on_standby(part: ZoneUnit, other: ZoneUnit | None) -> bool:
    """Return whether a place only follows. After a switch, that is so before its own ZoneUnits say it."""
    places = [part] if other is None else [part, other]
    return all(each is not part for each in select_active(places))


def zones_for_other_place(units: Informer[ZoneUnit], change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
    """Yield the other place of a ZoneUnit whose role or zone status, which has its DNSSEC keys, has changed."""
    old, new = change.old, change.new
    if old is None or new is None or (other := find_other_place(units, new)) is None:
        return
    if old.status.zone != new.status.zone or old.spec.zone.standby != new.spec.zone.standby:
        yield other.key
