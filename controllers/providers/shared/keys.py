"""Mapping from watch events to the keys of the ZoneClasses and Zones to reconcile."""

from collections.abc import Iterator

from controllers.api.provider import Provider
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import ZoneUnit
from controllers.providers.shared.context import CLASS_INDEX, DOMAIN_INDEX, IDENTITY_INDEX, ControllerContext
from controllers.runtime.controller import has_changed, old_and_new
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey


class KeyMapper:
    """The functions that map a provider's watch events to the keys of the ZoneClasses and zones to reconcile.

    Set `by_domain` for a provider at which Zones with the same domain can conflict, such as the hosted provider. When
    one of these Zones is created or deleted, or its ZoneClass changes, the other Zones are then reconciled too.
    """

    def __init__(self, context: ControllerContext, *, by_domain: bool = False) -> None:
        self._provider_name = context.binding.provider_name
        self._controller_name = context.binding.controller_name
        self._classes = context.informers.zone_classes
        self._units = context.informers.zone_units
        self._by_domain = by_domain

    def classes_for_provider(self, change: Change[Provider]) -> Iterator[ObjectKey]:
        if change.key.name == self._provider_name:
            yield from (key for key, _ in self._classes.items())

    def classes_using_identity(self, identity: ObjectKey) -> list[ObjectKey]:
        return self._classes.keys_by_index(IDENTITY_INDEX, identity)

    def all_zones(self) -> list[ObjectKey]:
        """Return every Zone that has a ZoneUnit, including those of other providers."""
        return [unit.spec.zone.place_key for _, unit in self._units.items() if unit.spec.part == 0]

    def zones_for_provider(self, change: Change[Provider]) -> Iterator[ObjectKey]:
        if change.key.name == self._provider_name:
            yield from self.all_zones()

    def zones_for_zone_class(self, change: Change[ZoneClass]) -> Iterator[ObjectKey]:
        """Yield the zones that use a ZoneClass that was created, deleted or edited. A status update yields nothing."""
        if has_changed(change, lambda zone_class: zone_class.spec):
            yield from self.zones_using_class(change.key)

    def zones_for_zone_unit(self, change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
        """Yield the zones to reconcile after a ZoneUnit event.

        An ordinary update is ignored if the ZoneUnit names another controller. A creation or deletion always yields the
        ZoneUnit's zone and, with `by_domain`, also the other zones of the same domain.
        """
        comes_or_goes = has_changed(change, lambda unit: unit.deleting)
        for unit in old_and_new(change):
            may_be_managed = unit.spec.zone.controller_name in (None, self._controller_name)
            if comes_or_goes or may_be_managed:
                yield unit.spec.zone.place_key
            if comes_or_goes:
                yield from self._competitors(unit)

    def zones_using_class(self, zone_class: ObjectKey) -> Iterator[ObjectKey]:
        for unit in self._units.by_index(CLASS_INDEX, zone_class):
            yield unit.spec.zone.place_key
            yield from self._competitors(unit)

    def zones_using_identity(self, identity: ObjectKey) -> Iterator[ObjectKey]:
        for zone_class in self.classes_using_identity(identity):
            yield from self.zones_using_class(zone_class)

    def zones_with_domain(self, domain: str | None) -> list[ObjectKey]:
        return [unit.spec.zone.place_key for unit in self._units.by_index(DOMAIN_INDEX, domain)]

    def _competitors(self, unit: ZoneUnit) -> list[ObjectKey]:
        return self.zones_with_domain(unit.spec.zone.domain_name) if self._by_domain else []
