"""A filtered cache of ZoneUnits, which hides the standby copy of a zone that is moving to another ZoneClass."""

from typing import Final

from controllers.api.group import ZONE_UNITS
from controllers.api.zone_unit import ZoneUnit, select_active
from lib.kube.informer import CacheEntry, Change, ObjectCache, ObjectVersion
from lib.kube.objects import ObjectKey

ZONE_INDEX: Final = "zone"


class ActiveUnits(ObjectCache[ZoneUnit]):
    """A cache with only the ZoneUnits of each Zone's active place.

    A moving Zone has ZoneUnits at two places. Code that knows nothing about moves reads this cache, and so does not
    mistake the standby copy for a second zone.

    When a move switches places, the cache exchanges all parts of the zone before it calls any event handler. Handlers
    get the additions first, and then the removals. The constructor adds ZONE_INDEX, which finds ZoneUnits by the key of
    their Zone, to this cache and to `all_units`.
    """

    def __init__(self, all_units: ObjectCache[ZoneUnit]) -> None:
        super().__init__(f"{ZONE_UNITS.plural}.{ZONE_UNITS.group}")
        self._all_units = all_units
        for cache in (self, all_units):
            cache.add_index(ZONE_INDEX, lambda unit: (unit.spec.zone.ref.key,))
        all_units.subscribe(self._observe)

    def _observe(self, change: Change[ZoneUnit]) -> None:
        old, new = change.old, change.new
        if old is not None and new is not None and _role_of(old) == _role_of(new):
            changes = self._put(new, is_status_only=change.is_status_only) if self.get(new.key) is not None else []
        else:
            zones = {unit.spec.zone.ref.key for unit in (old, new) if unit is not None}
            changes = [each for zone in zones for each in self._select_again(zone)]
        for each in changes:
            self._notify_handlers(each)

    def _select_again(self, zone: ObjectKey) -> list[Change[ZoneUnit]]:
        active = {unit.key: unit for unit in select_active(self._all_units.by_index(ZONE_INDEX, zone))}
        changes = [each for unit in active.values() for each in self._put(unit)]
        for key in self.keys_by_index(ZONE_INDEX, zone):
            if key not in active and (removal := self._store.remove(key)) is not None:
                changes.append(removal)
        return changes

    def _put(self, unit: ZoneUnit, *, is_status_only: bool = False) -> list[Change[ZoneUnit]]:
        cached = self._store.entry(unit.key)
        if cached is not None and cached.value is unit:
            return []
        version = ObjectVersion(unit.meta.uid, unit.meta.resource_version)
        if cached is not None and is_status_only:
            return [self._store.put(unit.key, CacheEntry(unit, version, cached.index_values), is_status_only=True)]
        return [self._store.put(unit.key, self._store.build_entry(unit, version))]


def _role_of(unit: ZoneUnit) -> tuple[object, ...]:
    """Return the fields of a ZoneUnit that decide which place is active. Other edits cannot cause a switch."""
    zone = unit.spec.zone
    return zone.ref.key, zone.place, zone.standby
