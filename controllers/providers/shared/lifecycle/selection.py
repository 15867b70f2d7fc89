"""Choose the names whose records a sync reads from the DNS service, to avoid listing a large zone for each edit.

Suppose that example.com has 10,000 records and someone edits `www`. If the service can search by name, the sync reads
only `www`. The whole zone is listed for a drift check, if that takes fewer requests, or if a change can depend on any
other name. This module does no I/O.
"""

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
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn

FEW_NAMES: Final = 3
"""Up to this many names may be read one by one, even if listing the whole zone would take fewer requests.

A zone that fits in one page takes a single request to list, but that page can have thousands of records.
"""
PLAIN_NAME: Final = re.compile(r"[a-z0-9_*.-]+")
"""The names that are safe to search for.

Each service escapes other characters in its own way, and a search with the wrong spelling would find nothing.
"""


@dataclass(slots=True)
class Baseline:
    """What is known about a zone's records, so that a sync need not read them again.

    Attributes:
        size: The zone's number of records at the last complete listing, or an estimate.
        in_sync: The items whose records were as desired when last read or written. The whole item is kept for
            comparison, because an item can change without a new generation, for example when the ZoneClass's minimum
            TTL changes.
    """

    zone_id: str | None
    size: int
    in_sync: dict[ObjectKey, Item] = field(default_factory=dict)

    @classmethod
    def from_status(cls, store: StatusStore) -> Baseline:
        """Build a baseline after a restart, assuming that every item with `Programmed=True` is still in sync.

        The caller must have checked that the status describes the current generation of the ZoneUnit.
        """
        in_sync = {item.key: item for item in store.items if store.was_programmed(item)}
        return cls(store.zone.zone_id, len(store.items), in_sync)


@dataclass(frozen=True, slots=True)
class NameSelector:
    """The choice between reading single names and listing the whole zone, for one sync."""

    codec: Codec
    spec: UnitZone
    store: StatusStore
    baseline: Baseline
    records_per_page: int

    def select(self, items: Sequence[Item]) -> set[str] | None:
        """Return the names whose records and items the sync needs, or None if it must list the zone."""
        # Reading by name takes one request per name, and listing the zone takes one request per page. So read by name
        # only if there are no more names than pages, or very few names.
        max_names = max(FEW_NAMES, self.baseline.size // self.records_per_page)
        open_items = [item for item in items if self._is_open(item)]
        names: set[str] = {item.name for item in open_items}
        proxy = self.codec.abilities.proxy
        for item in open_items:
            if proxy is not None and item.key not in self.store.proxy_decisions:
                names.update(proxy.names_to_read(item))
            if is_gated(item, self.store.record_sets[item.key], self.spec.ref.namespace):
                names.update(names_above(item), hostnames_controlled(item, Fqdn(self.spec.domain_name)))
        names = self._add_linked_names(names, items, max_names)
        if len(names) > max_names or not all(map(PLAIN_NAME.fullmatch, names)):
            return None
        selected = [item for item in items if item.name in names]
        # If a CNAME replaces records and points into this zone, the planner checks that its target resolves. That
        # depends on a chain of names, and on the wildcards and delegations above each name, so list the whole zone.
        if replacing_cnames([item.source for item in selected], Fqdn(self.spec.domain_name)):
            return None
        return None if any(map(self._needs_listing, selected)) else names

    def _is_open(self, item: Item) -> bool:
        """Return whether the item's records must be read, because the item may need a change or a new condition."""
        if self.store.is_propagating(item.key) and self.baseline.in_sync.get(item.key) == item:
            # This version of the item was already sent. The records are read back once the change has propagated.
            return False
        state = self.store.record_sets[item.key]
        if item.deleting or state.intent is not None or state.change_id is not None:
            return True
        if item.error:
            return False
        return self.baseline.in_sync.get(item.key) != item or not self.store.was_programmed(item)

    def _needs_listing(self, item: Item) -> bool:
        # An invalid item may have a name that the service rejects even in a search, so list the whole zone instead.
        if item.error:
            return True
        # The record IDs in `spec.adoption` can refer to records at any name, so only a complete listing is sure to find
        # them.
        return bool(item.adopted_ids) and not self.store.record_sets[item.key].ids

    def _add_linked_names(self, names: set[str], items: Iterable[Item], max_names: int) -> set[str]:
        """Add the names that are linked to `names` in either direction, such as an alias and its target.

        Chains of links are followed. The search stops once there are more than `max_names` names.
        """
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
