"""How the room in an owner's snapshot is divided between its tenants.

A tenant may grow until it holds `GROWTH_FACTOR` times the room that is left. Alone, it gets eight ninths of the
snapshot. The next gets eight ninths of the rest, and so on, so the largest is refused first and a small one finds room.
"""

import asyncio
import math
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from ownership.codec.encoding import MAX_VALUE_BYTES, deflate, wrapped_size
from ownership.codec.snapshot import MAX_DECOMPRESSED_BYTES, MAX_ENTRIES, count_listable_pages, next_snapshot
from ownership.entry import TENANT_KEY, Entry
from ownership.errors import SnapshotTooLargeError
from ownership.naming import Layout, OwnerID
from ownership.state import ZoneState

GROWTH_FACTOR: Final = 8
REPLACEMENT_FACTOR: Final = 16
"""The limit for changes that add no entry. It is higher, so that a tenant at its limit can still edit its records."""
_JSON_OVERHEAD_BYTES: Final = len('{"name":"","value":""},')


@dataclass(frozen=True, slots=True)
class EntryChange:
    """The change of one record set's entries."""

    added: frozenset[Entry]
    removed: frozenset[Entry]

    @property
    def tenant(self) -> str:
        """The tag of the tenant that the added entries are for."""
        return min(self.added).get(TENANT_KEY)

    @property
    def grows(self) -> bool:
        """Whether either of the owner's snapshots gets more entries."""
        return bool(Counter(each.layout for each in self.added) - Counter(each.layout for each in self.removed))


async def find_excess(
    state: ZoneState, owner: OwnerID, changes: Sequence[EntryChange], limit_bytes: int
) -> list[EntryChange]:
    """Return the changes whose entries must not be added. What they remove is still removed.

    `limit_bytes` is the backend's largest TXT value. Raises AmbiguousError.
    """
    gauge = _Gauge(state, owner, min(limit_bytes, MAX_VALUE_BYTES))
    kept = set(state.get_entries(owner)).difference(*(change.removed for change in changes))
    requests: dict[tuple[str, bool], list[EntryChange]] = defaultdict(list)
    for change in changes:
        if change.added:
            requests[change.tenant, change.grows].append(change)
    excess: list[EntryChange] = []
    while requests:
        entries = kept.union(*(change.added for group in requests.values() for change in group))
        room = 1 - gauge.measure_snapshots(entries)
        if 1 - room <= GROWTH_FACTOR * room:
            break  # Not even a tenant that had everything would be over the limit.
        shares = gauge.measure_tenants(entries, {tenant for tenant, _ in requests})
        over = {key: shares[key[0]] for key in requests if shares[key[0]] > _factor(grows=key[1]) * room}
        if not over:
            break
        await asyncio.sleep(0)  # Each measurement encodes a nearly full snapshot, which takes a large part of a second.
        # Halving takes few measurements. If it refuses too much, the next revision admits more.
        largest = max(over, key=lambda key: (over[key], key[1]))
        group = requests.pop(largest)
        middle = len(group) // 2
        excess += group[middle:]
        if middle:
            requests[largest] = group[:middle]
    return excess


def _factor(*, grows: bool) -> int:
    return GROWTH_FACTOR if grows else REPLACEMENT_FACTOR


@dataclass(frozen=True, slots=True)
class _Gauge:
    """Measurements of entries, as a fraction of what one snapshot can hold."""

    state: ZoneState
    owner: OwnerID
    limit_bytes: int

    def measure_snapshots(self, entries: Collection[Entry]) -> float:
        """Return how full the fuller of the two snapshots would be with these entries."""
        fills = [0.0]
        for layout, group in _by_layout(entries).items():
            previous = self.state.get_snapshot(self.owner, layout)
            try:
                pages = next_snapshot(previous, self.owner, group, self.limit_bytes).pages
            except SnapshotTooLargeError:
                return math.inf
            used_pages = sum(self._count_pages(len(page.value), page.entries) for page in pages)
            fills.append(self._as_fraction(len(group), used_pages))
        return max(fills)

    def measure_tenants(self, entries: Iterable[Entry], tenants: Collection[str]) -> dict[str, float]:
        """Estimate the share of each of these tenants."""
        shares = dict.fromkeys(tenants, 0.0)
        by_tenant: dict[str, list[Entry]] = defaultdict(list)
        for entry in entries:
            if entry.is_exact and (tenant := entry.get(TENANT_KEY)) in shares:
                by_tenant[tenant].append(entry)
        for tenant, own in by_tenant.items():
            for group in _by_layout(own).values():
                text = "".join(sorted(entry.name + entry.value for entry in group))
                used_pages = self._count_pages(wrapped_size(b"", len(deflate(text.encode()))), group)
                shares[tenant] = max(shares[tenant], self._as_fraction(len(group), used_pages))
        return shares

    def _count_pages(self, encoded_bytes: int, entries: Iterable[Entry]) -> float:
        decompressed_bytes = sum(len(each.name) + len(each.value) + _JSON_OVERHEAD_BYTES for each in entries)
        return max(encoded_bytes / self.limit_bytes, decompressed_bytes / MAX_DECOMPRESSED_BYTES)

    def _as_fraction(self, entries: int, pages: float) -> float:
        return max(entries / MAX_ENTRIES, pages / count_listable_pages(self.owner, self.limit_bytes))


def _by_layout(entries: Iterable[Entry]) -> dict[Layout, list[Entry]]:
    groups: dict[Layout, list[Entry]] = defaultdict(list)
    for entry in entries:
        groups[entry.layout].append(entry)
    return groups
