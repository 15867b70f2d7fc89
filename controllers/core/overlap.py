"""Coordination between reconciles of Zones whose domains overlap: which to enqueue, and when a write must wait."""

from __future__ import annotations

from collections.abc import Iterator

from controllers.api.zone import Zone
from controllers.api.zone_unit import ZoneUnit
from controllers.core.authority import consent_inputs, overlap_keys
from controllers.core.expectation import Expectations
from controllers.core.inputs import DOMAIN_INDEX, ZONE_INDEX, CoreInformers
from kube.object import ObjectKey
from kube.store import Change
from zonemodel.name import is_at_or_below


class Overlaps:
    """Dependencies between Zones; `writing` holds those with an in-flight write that acquires names."""

    def __init__(self, informers: CoreInformers, expectations: Expectations) -> None:
        self._informers = informers
        self._directory = informers.directory
        self._expectations = expectations
        self.writing: set[ObjectKey] = set()

    def has_unseen_write(self, zone: Zone, *, is_new: bool) -> bool:
        """Return whether the authority rule may have missed a write to an overlapping zone that the cache does not show yet."""
        for other in self.zones_at(*overlap_keys(zone.spec.domain_name)):
            units = self._informers.zone_units.by_index(ZONE_INDEX, other.key)
            relevant = not units or (is_new and is_at_or_below(zone.spec.domain_name, other.spec.domain_name))
            if relevant and (other.key in self.writing or not self._expectations.are_met(other.key, units)):
                return True
        return False

    def zones_at(self, *index_keys: str) -> Iterator[Zone]:
        """Yield the Zones under these keys of the domain index."""
        for index_key in index_keys:
            yield from self._informers.zones.by_index(DOMAIN_INDEX, index_key)

    def _keys_without_unit(self, domain: str) -> Iterator[ObjectKey]:
        return (zone.key for zone in self.zones_at(*overlap_keys(domain)) if self._directory.unit_of(zone) is None)

    def keys_for_zone(self, change: Change[Zone]) -> Iterator[ObjectKey]:
        """Yield the Zones that depend on this Zone's grants or wait for its admission."""
        for domain in {zone.spec.domain_name for zone in (change.old, change.new) if zone}:
            yield from self._keys_without_unit(domain)
            if change.old is None or change.new is None or change.old.spec != change.new.spec:
                yield from (zone.key for zone in self.zones_at(f".{domain}"))

    def keys_for_unit(self, change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
        """Yield the Zones whose authority depends on this ZoneUnit. Ordinary record changes skip accepted Zones."""
        old, new = change.old, change.new
        for domain in {unit.spec.zone.domain_name for unit in (old, new) if unit}:
            if old is None or new is None or old.meta.uid != new.meta.uid or consent_inputs(old) != consent_inputs(new):
                yield from (zone.key for zone in self.zones_at(*overlap_keys(domain)))
            elif old.meta.generation != new.meta.generation:
                yield from self._keys_without_unit(domain)
