"""An index of a zone's RRsets and name hierarchy.

It tracks empty non-terminals (RFC 8020), closest enclosers (RFC 4592 section 3.3.1), and names occluded by zone
cuts or DNAME (RFC 2181 section 6, RFC 6672 section 2.4).
"""

from abc import ABC, abstractmethod
from bisect import bisect_right, insort
from collections.abc import Iterator, Mapping, MutableMapping
from dataclasses import dataclass
from typing import Final, override

from lib.base.overlay import OverlayDict
from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName, wire_labels
from lib.zonemodel.rrset import RRset, ZoneData

RRsetsByType = Mapping[int, RRset]
"""The RRsets of one owner, by type."""

NO_RRSETS: Final[RRsetsByType] = {}
WILDCARD_LABEL: Final = b"\x01*"
NSEC_CHAIN: Final = b""
"""The key of the NSEC chain. The key of an NSEC3 chain is its `hash_parameters`."""

_HASH_LABEL_OCTETS: Final = 32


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


class ZoneIndex(ABC):
    """An immutable version of a zone's content."""

    __slots__ = ()

    origin: WireName
    sets: Mapping[WireName, RRsetsByType]

    @staticmethod
    def from_zone(zone: ZoneData) -> PythonIndex:
        sets: dict[WireName, dict[int, RRset]] = {}
        for rrset in zone.rrsets:
            sets.setdefault(rrset.owner, {})[rrset.rdtype] = rrset
        children: dict[WireName, int] = {zone.origin: 0}
        chains: dict[bytes, list[WireName]] = {}
        for owner, rrsets in sets.items():
            if _creates_name(rrsets):
                _add_name(children, owner)
            for key in _chain_keys(owner, rrsets, zone.origin):
                chains.setdefault(key, []).append(owner)
        for chain in chains.values():
            chain.sort(key=_canonical_order)
        return PythonIndex(zone.origin, OverlayDict(sets), OverlayDict(children), chains)

    @abstractmethod
    def with_changes(self, changes: ZoneChanges) -> ZoneIndex:
        """Return a new index with the changes applied."""

    @abstractmethod
    def child_count(self, name: WireName) -> int | None:
        """Return the number of names directly below `name`, or None if it does not exist."""

    @abstractmethod
    def chain_length(self, parameters: bytes) -> int:
        """Return the number of owners in an NSEC or NSEC3 chain."""

    @abstractmethod
    def predecessor(self, parameters: bytes, name: WireName) -> WireName | None:
        """Return a chain's last owner up to `name` in canonical order, wrapping around. None if the chain is empty."""

    def _edited_owners(self, changes: ZoneChanges) -> Mapping[WireName, RRsetsByType]:
        edited = {owner: dict(self.rrsets_at(owner)) for owner in changes.owners}
        for owner, type_ in changes.removed:
            edited[owner].pop(type_, None)
        for rrset in changes.upserted:
            edited[rrset.owner][rrset.rdtype] = rrset
        return edited

    def has(self, name: WireName, type_: int) -> bool:
        return type_ in self.sets.get(name, NO_RRSETS)

    def rrsets_at(self, name: WireName) -> RRsetsByType:
        return self.sets.get(name, NO_RRSETS)

    def exists(self, name: WireName) -> bool:
        return self.child_count(name) is not None

    def is_cut(self, name: WireName) -> bool:
        """Return whether `name` is a delegation point."""
        return name != self.origin and self.has(name, rdtype.NS)

    def ancestors(self, name: WireName) -> Iterator[WireName]:
        """Yield the names above `name` up to the apex, nearest first."""
        while name != self.origin:
            name = parent(name)
            yield name

    def barrier_above(self, name: WireName) -> WireName | None:
        """Return the topmost zone cut or DNAME owner strictly above `name`, or None if it is not occluded."""
        barrier, origin = None, self.origin
        while name != origin:
            name = parent(name)
            if self.has(name, rdtype.DNAME) or (name != origin and self.has(name, rdtype.NS)):
                barrier = name
        return barrier

    def closest_encloser(self, name: WireName) -> WireName:
        """Return the nearest existing ancestor of `name`, which must be below the apex."""
        name = parent(name)
        while not self.exists(name):
            name = parent(name)
        return name


@dataclass(slots=True)
class PythonIndex(ZoneIndex):
    """An index of Python objects. `children` has every existing name, including empty non-terminals."""

    origin: WireName
    sets: OverlayDict[WireName, RRsetsByType]
    children: OverlayDict[WireName, int]
    chains: Mapping[bytes, list[WireName]]

    @override
    def with_changes(self, changes: ZoneChanges) -> PythonIndex:
        sets, children = OverlayDict(self.sets), OverlayDict(self.children)
        chains = {key: chain.copy() for key, chain in self.chains.items() if chain}
        for owner, rrsets in self._edited_owners(changes).items():
            if rrsets:
                sets[owner] = rrsets
            else:
                sets.pop(owner, None)
            if _creates_name(rrsets):
                _add_name(children, owner)
            else:
                _drop_name(children, owner, sets, self.origin)
            for key in _chain_keys(owner, self.rrsets_at(owner), self.origin):
                del chains[key][_chain_position(chains[key], owner)]
            for key in _chain_keys(owner, rrsets, self.origin):
                insort(chains.setdefault(key, []), owner, key=_canonical_order)
        return PythonIndex(self.origin, sets, children, chains)

    @override
    def child_count(self, name: WireName) -> int | None:
        count: int | None = self.children.get(name)
        return count

    @override
    def exists(self, name: WireName) -> bool:
        return self.children.get(name) is not None

    @override
    def chain_length(self, parameters: bytes) -> int:
        return len(self.chains.get(parameters, ()))

    @override
    def predecessor(self, parameters: bytes, name: WireName) -> WireName | None:
        chain = self.chains.get(parameters)
        return chain[_chain_position(chain, name)] if chain else None


def hash_parameters(rdata: bytes) -> bytes:
    """Extract the algorithm, iterations and length-prefixed salt from NSEC3 or NSEC3PARAM RDATA."""
    return rdata[:1] + rdata[2 : 5 + rdata[4]]


def _chain_keys(owner: WireName, rrsets: RRsetsByType, origin: WireName) -> Iterator[bytes]:
    if rdtype.NSEC in rrsets:
        yield NSEC_CHAIN
    if rdtype.NSEC3 in rrsets and owner[0] == _HASH_LABEL_OCTETS and parent(owner) == origin:
        yield hash_parameters(rrsets[rdtype.NSEC3].rdatas[0])


def _canonical_order(name: WireName) -> list[bytes]:
    """Return the sort key of a lowercase name (RFC 4034 section 6.1)."""
    return list(reversed(wire_labels(name)))


def _chain_position(chain: list[WireName], name: WireName) -> int:
    return bisect_right(chain, _canonical_order(name), key=_canonical_order) - 1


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
