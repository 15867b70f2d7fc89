"""Find the two places of a moving Zone, and tell which place is on standby.

During a move, a Zone is published through two ZoneClasses, and each place has separate ZoneUnits. See
docs/adr/0023-zone-moves.md.
"""

from collections.abc import Iterator

from controllers.api.zone_unit import ZoneUnit, select_active
from controllers.providers.shared.context import DOMAIN_INDEX
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectKey


def find_other_place(units: Informer[ZoneUnit], part: ZoneUnit) -> ZoneUnit | None:
    """Return part 0 of the other place at which a moving Zone is published, or None if there is only one place.

    The other place can belong to a different provider.
    """
    zone = part.spec.zone
    for other in units.by_index(DOMAIN_INDEX, zone.domain_name):
        if other.spec.zone.ref == zone.ref and other.spec.zone.place != zone.place:
            return other
    return None


def is_on_standby(part: ZoneUnit, other: ZoneUnit | None) -> bool:
    """Return whether `part` belongs to the standby place of a moving Zone. `other` is part 0 of the other place.

    The field `standby` of `part` is not enough. A switch takes effect with one write to the new place, before the
    ZoneUnits of the old place are updated.
    """
    places = [part] if other is None else [part, other]
    return all(each is not part for each in select_active(places))


def zones_for_other_place(units: Informer[ZoneUnit], change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
    """Yield the key of a moving Zone's other place, if this ZoneUnit's `standby` or `status.zone` has changed.

    The other place must then be reconciled, because it reads both fields. `status.zone` has the DNSSEC keys.
    """
    old, new = change.old, change.new
    if old is None or new is None or (other := find_other_place(units, new)) is None:
        return
    if old.status.zone != new.status.zone or old.spec.zone.standby != new.spec.zone.standby:
        yield other.key
