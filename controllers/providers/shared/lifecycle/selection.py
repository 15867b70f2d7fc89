"""The choice of the names that a sync reads, without I/O. An edit needs only its own; a drift check needs all."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final

from controllers.api.zone_unit import UnitZone
from controllers.providers.shared.dangling import replacing_cnames
from controllers.providers.shared.lifecycle.gate import hostnames_controlled, is_gated, names_above
from controllers.providers.shared.lifecycle.model import Item
from controllers.providers.shared.lifecycle.protocol import Codec
from controllers.providers.shared.lifecycle.store import StatusStore
from kube.objects import ObjectKey
from zonemodel.name import Fqdn

FEW_NAMES: Final = 3
"""So many names are read one by one even if the zone fits a page, which can hold thousands of records."""
PLAIN_NAME: Final = re.compile(r"[a-z0-9_*.-]+")
"""Services escape other characters in their own ways, and a search for the wrong spelling would find nothing."""


@dataclass(slots=True)
class Baseline:
    """What is known about a zone's records, so that a sync need not read them again.

    Attributes:
        size: The zone's number of records at the last complete listing, or an estimate.
        in_sync: The items whose records were as desired when last read or written. An item can change without a new
            generation, for example with the minimum TTL of its ZoneClass, so its status alone does not tell.
    """

    zone_id: str | None
    size: int
    in_sync: dict[ObjectKey, Item] = field(default_factory=dict)

    @classmethod
    def from_status(cls, store: StatusStore) -> Baseline:
        """Return what an earlier process observed. The status must be based on the current ZoneUnit."""
        in_sync = {item.key: item for item in store.items if store.was_programmed(item)}
        return cls(store.zone.zone_id, len(store.items), in_sync)


@dataclass(frozen=True, slots=True)
class NameSelector:
    """The rules for one sync of a zone."""

    codec: Codec
    spec: UnitZone
    store: StatusStore
    baseline: Baseline
    records_per_page: int

    def select(self, items: Sequence[Item]) -> set[str] | None:
        """Return the names whose records and items the sync needs, or None if it must list the zone."""
        # Each name takes a request, and so does each page.
        max_names = max(FEW_NAMES, self.baseline.size // self.records_per_page)
        open_items = [item for item in items if self._is_open(item)]
        names: set[str] = {item.name for item in open_items}
        for item in open_items:
            if is_gated(item, self.store.record_sets[item.key], self.spec.ref.namespace):
                names.update(names_above(item), hostnames_controlled(item, Fqdn(self.spec.domain_name)))
        names = self._add_linked_names(names, items, max_names)
        if len(names) > max_names or not all(map(PLAIN_NAME.fullmatch, names)):
            return None
        selected = [item for item in items if item.name in names]
        # Whether a CNAME resolves depends on a chain of names, and on the wildcards and delegations above each.
        if replacing_cnames([item.source for item in selected], Fqdn(self.spec.domain_name)):
            return None
        return None if any(map(self._needs_listing, selected)) else names

    def _is_open(self, item: Item) -> bool:
        """Return whether the item's next step or condition depends on its records."""
        if self.store.is_propagating(item.key) and self.baseline.in_sync.get(item.key) == item:
            return False  # This version was sent, and is read back when its change has finished.
        state = self.store.record_sets[item.key]
        if item.deleting or state.intent is not None or state.change_id is not None:
            return True
        if item.error:
            return False
        return self.baseline.in_sync.get(item.key) != item or not self.store.was_programmed(item)

    def _needs_listing(self, item: Item) -> bool:
        # The service may reject the name of an invalid item even in a search.
        if item.error:
            return True
        # An ID in the spec can be that of a record with any name.
        return bool(item.adopted_ids) and not self.store.record_sets[item.key].ids

    def _add_linked_names(self, names: set[str], items: Iterable[Item], max_names: int) -> set[str]:
        """Add the names that depend on these or that these depend on, until there are too many."""
        zone_id = self.baseline.zone_id
        if not names or zone_id is None:
            return names
        links: list[Collection[str]] = []
        for item in items:
            if targets := self.codec.abilities.target_names(item, zone_id):
                links.append({item.name, *targets})
        while len(names) <= max_names:
            linked = {name for link in links if not names.isdisjoint(link) for name in link}
            if linked <= names:
                break
            names = names | linked
        return names
