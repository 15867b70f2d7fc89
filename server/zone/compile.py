"""Full and incremental compilation of a zone into a table of precompiled answers.

`lookup` decides what each answer contains, and `encode` converts it to wire format.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from itertools import chain
from operator import itemgetter
from typing import Final

from server.zone.dnssec import DnssecProofs
from server.zone.encode import encode_reply, encode_single_rrset, encode_soa
from server.zone.index import WILDCARD_LABEL, ZoneChanges, ZoneIndex, parent, wildcard_name
from server.zone.lookup import NXDOMAIN, SERVICE_TARGET_OFFSETS, LookupResult, resolve
from server.zone.persistent import MapEditor, PersistentMap
from server.zone.table import AUTHORITATIVE, COMPUTED, Answer, Cover, Node, TablePatch, ZoneTable, encode_headers
from zonemodel import rdtype
from zonemodel.name import WireName, is_within
from zonemodel.rrset import RRset

DependentsLookup = Callable[[WireName, bool], Iterable[WireName]]
"""A function that returns the owners that depend on a name (if True) or on its entire subtree (if False)."""


class DependencyIndex:
    """A reverse index from each name to the owners whose answers use it, for example as CNAME target or glue.

    It may return extra owners but never omits one. `base` covers natively compiled names. `version` is the
    version of the table that it describes.
    """

    def __init__(self, origin: WireName, base: DependentsLookup | None = None) -> None:
        self.version = -1
        self._origin = origin
        self._base = base
        self._consulted: dict[WireName, frozenset[WireName]] = {}
        self._by_name: dict[WireName, set[WireName]] = {}
        self._by_subtree: dict[WireName, set[WireName]] = {}

    def replace(self, owner: WireName, consulted: frozenset[WireName]) -> None:
        """Set the names that the answers at `owner` depend on."""
        current = frozenset(name for name in consulted if is_within(name, self._origin))
        before = self._consulted.get(owner, frozenset())
        if current == before:
            return
        _update_reverse_index(self._by_name, owner, before, current)
        _update_reverse_index(self._by_subtree, owner, self._with_ancestors(before), self._with_ancestors(current))
        if current:
            self._consulted[owner] = current
        else:
            del self._consulted[owner]

    def dependents(self, name: WireName) -> frozenset[WireName]:
        """Return the owners whose answers depend on exactly `name`."""
        return self._base_dependents(name, exact=True).union(self._by_name.get(name, ()))

    def subtree_dependents(self, name: WireName) -> frozenset[WireName]:
        """Return the owners whose answers depend on `name` or any name below it, including nonexistent ones."""
        return self._base_dependents(name, exact=False).union(self._by_subtree.get(name, ()))

    def _base_dependents(self, name: WireName, *, exact: bool) -> frozenset[WireName]:
        return frozenset() if self._base is None else frozenset(self._base(name, exact))

    def _with_ancestors(self, names: Iterable[WireName]) -> frozenset[WireName]:
        return frozenset(ancestor for name in names for ancestor in self._walk_to_apex(name))

    def _walk_to_apex(self, name: WireName) -> Iterator[WireName]:
        yield name
        while name != self._origin:
            name = parent(name)
            yield name


def _update_reverse_index(
    owners: dict[WireName, set[WireName]], owner: WireName, before: frozenset[WireName], current: frozenset[WireName]
) -> None:
    for name in current - before:
        owners.setdefault(name, set()).add(owner)
    for name in before - current:
        owners[name].discard(owner)
        if not owners[name]:
            del owners[name]


NODATA_ANSWER: Final = Answer(encode_headers(AUTHORITATIVE, 0, 1, 0), b"", soa=True)
NXDOMAIN_ANSWER: Final = Answer(encode_headers(AUTHORITATIVE | NXDOMAIN, 0, 1, 0), b"", soa=True)

_NXDOMAIN_COVER: Final = Cover(b"", NXDOMAIN_ANSWER)
_COMPUTED_COVER: Final = Cover(b"", COMPUTED)
SIMPLE_NODE: Final = Node(NODATA_ANSWER, _NXDOMAIN_COVER)
"""The shared node for names that refer to no other name and have no wildcard child."""
_NO_OWNER: Final = WireName(b"")
_REFERENCING_TYPES: Final = frozenset({rdtype.NS, rdtype.CNAME, rdtype.DNAME, *SERVICE_TARGET_OFFSETS})
"""Types whose answers refer to other names or occlude them."""

_MAX_REFERENCED_OCTETS: Final = 4096
"""Limit on data from other names in one name's precompiled answers. Larger answers are computed per query.

Any number of CNAMEs and delegations can refer to a 64 KiB RRset, so without a limit a small zone could exhaust
memory.
"""

_RECORD_OVERHEAD_OCTETS: Final = 12
"""Size of a record with a compressed owner name, excluding RDATA."""


@dataclass(frozen=True, slots=True)
class ZoneDelta:
    """The owner names changed since the previous version, which is identified by its SOA object, `base_soa`."""

    base_soa: RRset
    owners: frozenset[WireName]


@dataclass(frozen=True, slots=True)
class Zone:
    """One compiled version of a zone.

    `proofs` is None for an unsigned zone. `delta` is None unless this version was derived from a previous one.
    """

    index: ZoneIndex
    table: ZoneTable
    dependencies: DependencyIndex
    proofs: DnssecProofs | None = None
    delta: ZoneDelta | None = field(default=None, compare=False)


def compile_zone(index: ZoneIndex) -> Zone:
    """Compile a validated zone from scratch."""
    names = len(index.children)
    builder = TableBuilder(
        index,
        PersistentMap[bytes, Answer].with_capacity(names).edit(),
        PersistentMap[bytes, Node].with_capacity(names).edit(),
    )
    for name in index.children:
        builder.add_name(name)
    return builder.build(DependencyIndex(index.origin))


@dataclass(frozen=True, slots=True)
class TableBuilder:
    """A builder for a zone's answer table. It has no side effects until `build`."""

    index: ZoneIndex
    answers: MapEditor[bytes, Answer]
    nodes: MapEditor[bytes, Node]
    consulted: dict[WireName, frozenset[WireName]] = field(default_factory=dict)

    def build(self, dependencies: DependencyIndex, patch: TablePatch | None = None) -> Zone:
        """Finish the zone and update `dependencies`. `patch` describes the changes of an incremental build."""
        soa = encode_soa(self.index.rrsets_at(self.index.origin)[rdtype.SOA])
        for name, consulted in self.consulted.items():
            dependencies.replace(name, consulted)
        proofs = DnssecProofs.from_index(self.index)
        answers, nodes = self.answers.finish(), self.nodes.finish()
        table = ZoneTable(self.index.origin, answers, nodes, soa, signed=proofs is not None, patch=patch)
        dependencies.version = table.version
        return Zone(self.index, table, dependencies, proofs)

    def add_name(self, name: WireName) -> None:
        """Compile an existing name, unless a zone cut or DNAME occludes it (RFC 2181 section 6.1)."""
        if self.index.barrier_above(name) is not None:
            return
        sets = self.index.rrsets_at(name)
        if _REFERENCING_TYPES.isdisjoint(sets):
            for rrset in sets.values():
                self.answers[_answer_key(name, rrset.rdtype)] = encode_single_rrset(rrset, *_known_suffix(name))
            below = _compile_cover(self.index, name)
            self.nodes[name] = SIMPLE_NODE if below is _NXDOMAIN_COVER else Node(NODATA_ANSWER, below)
            return
        consulted: set[WireName] = set()
        for type_, answer in _compile_answers(self.index, name, consulted):
            self.answers[_answer_key(name, type_)] = answer
        other = resolve(self.index, name, rdtype.NONE)
        consulted.update(other.consulted)
        self.nodes[name] = Node(_precompile(other, name), _compile_cover(self.index, name))
        self.consulted[name] = frozenset(consulted)

    def remove_name(self, name: WireName, before: ZoneIndex) -> None:
        """Remove the entries that `add_name` created for a name in version `before`."""
        if self.nodes.pop(name, None) is not None:
            for type_ in answered_types(before, name):
                self.answers.pop(_answer_key(name, type_), None)
            self.consulted[name] = frozenset()


def answered_types(index: ZoneIndex, name: WireName) -> Iterator[int]:
    """Yield the QTYPEs that have their own table entry at a non-occluded name."""
    if index.is_cut(name):
        yield rdtype.DS
        return
    sets = index.rrsets_at(name)
    yield from sets
    if rdtype.CNAME in sets:
        end = resolve(index, name, rdtype.NONE)
        target_types = {rdtype.DS} if end.authority else set(end.final_rrsets)  # At a cut, only DS is not a referral.
        yield from target_types - sets.keys()


def _compile_answers(index: ZoneIndex, name: WireName, consulted: set[WireName]) -> Iterator[tuple[int, Answer]]:
    """Yield (type, answer) pairs, precompiling the smallest first until _MAX_REFERENCED_OCTETS is reached."""
    replies = ((type_, resolve(index, name, type_)) for type_ in answered_types(index, name))
    measured = [(_referenced_octets(reply, name), type_, reply) for type_, reply in replies]
    referenced_octets = 0
    for octets, type_, reply in sorted(measured, key=itemgetter(0, 1)):
        consulted.update(reply.consulted)
        referenced_octets += octets
        # A precompiled CNAME chain to the SOA would need recompiling for every new serial.
        is_aliased_soa = type_ == rdtype.SOA and name != index.origin
        yield (
            type_,
            COMPUTED if is_aliased_soa or referenced_octets > _MAX_REFERENCED_OCTETS else _precompile(reply, name),
        )


def _referenced_octets(reply: LookupResult, name: WireName) -> int:
    """Return the size of the records not owned by `name`. It is exact only up to _MAX_REFERENCED_OCTETS."""
    referenced = [
        rrset for rrset in chain(reply.answer, reply.authority, reply.glue, reply.additional) if rrset.owner != name
    ]
    max_records = _MAX_REFERENCED_OCTETS // _RECORD_OVERHEAD_OCTETS
    return sum(
        len(referenced_rrset.rdatas) * _RECORD_OVERHEAD_OCTETS + sum(map(len, referenced_rrset.rdatas[:max_records]))
        for referenced_rrset in referenced
    )


def _compile_cover(index: ZoneIndex, name: WireName) -> Cover:
    """Compile the answers for nonexistent names below `name` (RFC 1034 section 4.3.2, RFC 4592)."""
    if name in index.barriers:
        if index.is_cut(name):
            referral = resolve(index, name, rdtype.NONE)
            if _referenced_octets(referral, name) > _MAX_REFERENCED_OCTETS:
                return _COMPUTED_COVER
            return Cover(b"", encode_reply(referral, _NO_OWNER, name, exact=False))
        return _COMPUTED_COVER
    wildcard = wildcard_name(name)
    if not index.exists(wildcard):
        return _NXDOMAIN_COVER
    if wildcard in index.barriers:
        return _COMPUTED_COVER
    return Cover(wildcard, _precompile(resolve(index, wildcard, rdtype.NONE), wildcard))


def _precompile(reply: LookupResult, name: WireName) -> Answer:
    """Encode a lookup result, or return COMPUTED if it is too large or varies with the QNAME.

    A wildcard CNAME that matches its own target forms a loop, and the QNAME determines where that loop is
    detected.
    """
    if _referenced_octets(reply, name) > _MAX_REFERENCED_OCTETS:
        return COMPUTED
    known, exact = _known_suffix(name)
    if not exact and reply.answer:
        uses = sum(rrset.rdatas is reply.answer[0].rdatas for rrset in reply.answer)
        if uses > 1 or name in reply.consulted:
            return COMPUTED
    return encode_reply(reply, name, known, exact=exact)


def _known_suffix(name: WireName) -> tuple[WireName, bool]:
    """Return the QNAME suffix known at compile time, and whether it is the entire QNAME (false for wildcards)."""
    return (parent(name), False) if name.startswith(WILDCARD_LABEL) else (name, True)


def _answer_key(name: WireName, type_: int) -> bytes:
    return name + type_.to_bytes(2, "big")


_SCANS_PER_RECOMPILE: Final = 150
"""At least this many names can be scanned in the time that it takes to recompile one."""


def recompile(zone: Zone, index: ZoneIndex, changes: ZoneChanges) -> Zone:
    """Compile the next version of a zone, redoing only the affected answers.

    The dependency index moves to the new version. The old version can still be served, but recompiling from it a
    second time requires a full compile.
    """
    delta = make_delta(zone, changes)
    if zone.dependencies.version != zone.table.version:
        return replace(compile_zone(index), delta=delta)
    affected = set(_affected_names(zone, index, changes))
    # A wildcard's cover is stored in its parent's node.
    affected |= {parent(name) for name in affected if name.startswith(WILDCARD_LABEL) and name != index.origin}
    if len(affected) * 2 > len(index.children):
        return replace(compile_zone(index), delta=delta)
    builder = TableBuilder(index, zone.table.answers.edit(), zone.table.nodes.edit())
    for name in affected:
        builder.remove_name(name, zone.index)
        if index.exists(name):
            builder.add_name(name)
    names = {name: tuple(answered_types(index, name)) if name in builder.nodes else () for name in affected}
    return replace(builder.build(zone.dependencies, TablePatch(zone.table.version, names)), delta=delta)


def make_delta(zone: Zone, changes: ZoneChanges) -> ZoneDelta:
    return ZoneDelta(zone.index.rrsets_at(zone.index.origin)[rdtype.SOA], frozenset(changes.owners))


def estimate_recompile_cost(zone: Zone, index: ZoneIndex, changes: ZoneChanges, limit: int) -> int:
    """Estimate the indirect cost of the changes as a number of names to compile, stopping above `limit`.

    This counts dependent names, and the zone scan that is needed when a subtree becomes occluded or visible.
    """
    cost, dependencies = 0, zone.dependencies
    for owner, types in _types_by_owner(changes).items():
        if owner != zone.index.origin:
            cost += len(dependencies.subtree_dependents(owner))
        elif types != {rdtype.SOA}:
            cost += len(dependencies.dependents(owner))
        if _changes_occlusion(owner, zone.index, index):
            cost += len(index.children) // _SCANS_PER_RECOMPILE
        if cost > limit:
            break
    return cost


def _affected_names(zone: Zone, index: ZoneIndex, changes: ZoneChanges) -> Iterator[WireName]:
    for owner, types in _types_by_owner(changes).items():
        yield owner
        if owner == index.origin and types == {rdtype.SOA}:
            continue  # No other name's precompiled answer includes the SOA.
        scopes = set(_affected_subtrees(zone.index, index, owner))
        for scope in scopes:
            yield scope
            yield from zone.dependencies.subtree_dependents(scope)
        if not scopes:
            yield from zone.dependencies.dependents(owner)
        if _changes_occlusion(owner, zone.index, index):
            yield from (name for name in index.children if is_within(name, owner))


def _affected_subtrees(before: ZoneIndex, after: ZoneIndex, owner: WireName) -> Iterator[WireName]:
    """Yield the roots of the subtrees in which a change to `owner` can alter which node a query matches."""
    if owner in before.barriers or owner in after.barriers:
        yield owner
    name = owner
    while True:
        changed = before.exists(name) != after.exists(name)
        if name.startswith(WILDCARD_LABEL) and name != after.origin and (changed or name == owner):
            yield parent(name)
        if not changed:
            return
        yield name
        name = parent(name)


def _changes_occlusion(owner: WireName, before: ZoneIndex, after: ZoneIndex) -> bool:
    """Return whether the change occludes or reveals existing names below `owner`."""
    changed = (owner in before.barriers) != (owner in after.barriers)
    return changed and bool(before.children.get(owner)) and bool(after.children.get(owner))


def _types_by_owner(changes: ZoneChanges) -> dict[WireName, set[int]]:
    types: defaultdict[WireName, set[int]] = defaultdict(set)
    for rrset in changes.upserted:
        types[rrset.owner].add(rrset.rdtype)
    for owner, type_ in changes.removed:
        types[owner].add(type_)
    return types
