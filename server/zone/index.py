"""An index of a zone's RRsets and name hierarchy.

It tracks empty non-terminals (RFC 8020), closest enclosers (RFC 4592 section 3.3.1), and names occluded by zone
cuts or DNAME (RFC 2181 section 6, RFC 6672 section 2.4).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, MutableMapping
from dataclasses import dataclass
from typing import Final

from server.zone.persistent import PersistentMap
from zonemodel import rdtype
from zonemodel.name import WireName
from zonemodel.rrset import RRset, ZoneData

RRsetsByType = Mapping[int, RRset]
"""The RRsets of one owner, by type."""

NO_RRSETS: Final[RRsetsByType] = {}
WILDCARD_LABEL: Final = b"\x01*"


def parent(name: WireName) -> WireName:
    """Remove the leftmost label. `name` must not be the root."""
    return WireName(name[name[0] + 1 :])


def wildcard_name(name: WireName) -> WireName:
    """Return the wildcard owner directly below `name`."""
    return WireName(WILDCARD_LABEL + name)


@dataclass(frozen=True, slots=True)
class ZoneChanges:
    """RRsets to add or replace, and (owner, type) pairs to remove."""

    upserted: tuple[RRset, ...]
    removed: tuple[tuple[WireName, int], ...] = ()

    @property
    def owners(self) -> set[WireName]:
        return {rrset.owner for rrset in self.upserted} | {owner for owner, _ in self.removed}


@dataclass(frozen=True, slots=True)
class ZoneIndex:
    """An immutable version of a zone's content.

    `children` maps every existing name, including empty non-terminals, to its number of direct children.
    `barriers` are the zone cuts and DNAME owners, which occlude the names below them.
    """

    origin: WireName
    sets: PersistentMap[WireName, RRsetsByType]
    children: PersistentMap[WireName, int]
    barriers: PersistentMap[WireName, None]

    @classmethod
    def from_zone(cls, zone: ZoneData) -> ZoneIndex:
        sets: dict[WireName, dict[int, RRset]] = {}
        for rrset in zone.rrsets:
            sets.setdefault(rrset.owner, {})[rrset.rdtype] = rrset
        children: dict[WireName, int] = {zone.origin: 0}
        for owner, rrsets in sets.items():
            if _creates_name(rrsets):
                _add_name(children, owner)
        barriers = {owner: None for owner, rrsets in sets.items() if is_barrier(owner, rrsets, zone.origin)}
        return cls(
            zone.origin,
            PersistentMap.from_mapping(sets),
            PersistentMap.from_mapping(children),
            PersistentMap.from_mapping(barriers),
        )

    def with_changes(self, changes: ZoneChanges) -> ZoneIndex:
        """Return a new index with the changes applied."""
        sets, children, barriers = self.sets.edit(), self.children.edit(), self.barriers.edit()
        edited: dict[WireName, dict[int, RRset]] = {owner: dict(self.rrsets_at(owner)) for owner in changes.owners}
        for owner, type_ in changes.removed:
            edited[owner].pop(type_, None)
        for rrset in changes.upserted:
            edited[rrset.owner][rrset.rdtype] = rrset
        for owner, rrsets in edited.items():
            if rrsets:
                sets[owner] = rrsets
            else:
                sets.pop(owner, None)
            if _creates_name(rrsets):
                _add_name(children, owner)
            else:
                _drop_name(children, owner, sets, self.origin)
            if is_barrier(owner, rrsets, self.origin):
                barriers[owner] = None
            else:
                barriers.pop(owner, None)
        return ZoneIndex(self.origin, sets.finish(), children.finish(), barriers.finish())

    def rrsets_at(self, name: WireName) -> RRsetsByType:
        return self.sets.get(name, NO_RRSETS)

    def exists(self, name: WireName) -> bool:
        return name in self.children

    def is_cut(self, name: WireName) -> bool:
        """Return whether `name` is a delegation point."""
        return name in self.barriers and name != self.origin and rdtype.NS in self.sets[name]

    def ancestors(self, name: WireName) -> Iterator[WireName]:
        """Yield the names above `name` up to the apex, nearest first."""
        while name != self.origin:
            name = parent(name)
            yield name

    def barrier_above(self, name: WireName) -> WireName | None:
        """Return the topmost zone cut or DNAME owner strictly above `name`, or None if it is not occluded."""
        if not self.barriers:
            return None
        barrier = None
        for ancestor in self.ancestors(name):
            if ancestor in self.barriers:
                barrier = ancestor
        return barrier

    def closest_encloser(self, name: WireName) -> WireName:
        """Return the nearest existing ancestor of `name`, which must be below the apex."""
        return next(ancestor for ancestor in self.ancestors(name) if ancestor in self.children)


def is_barrier(owner: WireName, rrsets: RRsetsByType, origin: WireName) -> bool:
    return rdtype.DNAME in rrsets or (rdtype.NS in rrsets and owner != origin)


def _creates_name(rrsets: RRsetsByType) -> bool:
    """Return whether these RRsets make their owner exist. NSEC3 records do not (RFC 5155 section 7.2.8)."""
    return not rrsets.keys() <= {rdtype.NSEC3, rdtype.RRSIG} or (bool(rrsets) and rdtype.NSEC3 not in rrsets)


def _add_name(children: MutableMapping[WireName, int], name: WireName) -> None:
    """Add `name` and any missing ancestors. The apex must already be in `children`."""
    if name in children:
        return
    children[name] = 0
    while (ancestor := parent(name)) not in children:
        children[ancestor] = 1
        name = ancestor
    children[ancestor] += 1


def _drop_name(
    children: MutableMapping[WireName, int], name: WireName, sets: Mapping[WireName, RRsetsByType], origin: WireName
) -> None:
    """Remove `name` if it has no records or children, along with any ancestors that become empty."""
    while children.get(name) == 0 and not _creates_name(sets.get(name, NO_RRSETS)) and name != origin:
        del children[name]
        name = parent(name)
        children[name] -= 1
