"""Which names' answers hang on which other names: aliases on their targets, referrals on their glue.

Owns the reverse index. It may name more owners than needed, never fewer, so that successive versions of a zone can share it.

From a zone's content to its table: every answer that does not depend on the spelling of the question, finished.

What an answer contains is decided in `lookup`, how it is written in `encode`.

The next version of a zone from the last one and what changed.

Owns which names a change reaches: those it makes exist or vanish, those it hides or uncovers, and those whose answers hang on it.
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
from server.zone.lookup import NXDOMAIN, LookupResult, resolve
from server.zone.persistent import MapEditor, PersistentMap
from server.zone.table import AUTHORITATIVE, COMPUTED, Answer, Cover, Node, TablePatch, ZoneTable, encode_headers
from zonemodel import rdtype
from zonemodel.name import WireName, is_within
from zonemodel.rrset import RRset

DependentsLookup = Callable[[WireName, bool], Iterable[WireName]]
"""Returns the owners whose answers hang on a name exactly, or on it and names below."""


class DependencyIndex:
    """The owners to compile again when a name changes; `base` knows of those that were compiled elsewhere, and may tell too many.

    `version` is that of the table whose answers they are.
    """

    def __init__(self, origin: WireName, base: DependentsLookup | None = None) -> None:
        self.version = -1
        self._origin = origin
        self._base = base
        self._consulted: dict[WireName, frozenset[WireName]] = {}
        self._by_name: dict[WireName, set[WireName]] = {}
        self._by_subtree: dict[WireName, set[WireName]] = {}

    def replace(self, owner: WireName, consulted: frozenset[WireName]) -> None:
        """Note all names that the answers of `owner` hang on."""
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
        """Return the owners whose answers hang on `name` itself."""
        return self._base_dependents(name, exact=True).union(self._by_name.get(name, ()))

    def subtree_dependents(self, name: WireName) -> frozenset[WireName]:
        """Return the owners whose answers hang on `name` or on any name below it, existing or not."""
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
"""The node of a name with nothing but its own sets, and nothing below it."""
_NO_OWNER: Final = WireName(b"")
_REFERENCING_TYPES: Final = frozenset({rdtype.NS, rdtype.CNAME, rdtype.DNAME})
"""Types whose presence makes a name's answers draw on other names or hide them."""

_MAX_REFERENCED_OCTETS: Final = 4096
"""What the finished answers of a name may hold of other names' records; those that hold more are worked out when they are asked for.

A set can take 64 KiB and any number of aliases and zone cuts can draw on it, so that a small file could fill any memory.
"""

_RECORD_OVERHEAD_OCTETS: Final = 12
"""What a record takes beside its data where its owner is a pointer."""


@dataclass(frozen=True, slots=True)
class ZoneDelta:
    """How a version came from the one before: `since` is that one's SOA set, the very object, `owners` all whose sets can differ."""

    base_soa: RRset
    owners: frozenset[WireName]


@dataclass(frozen=True, slots=True)
class Zone:
    """One version of a zone: its content, what is served of it, and which answers hang on which other names.

    `proofs` are what a signed zone adds to its answers, None for a zone without signatures. `step` tells what changed, None in a
    version that was compiled from nothing.
    """

    index: ZoneIndex
    table: ZoneTable
    dependencies: DependencyIndex
    proofs: DnssecProofs | None = None
    delta: ZoneDelta | None = field(default=None, compare=False)


def compile_zone(index: ZoneIndex) -> Zone:
    """Compile the whole of a zone's content, which `judge` has accepted."""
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
    """A table in the making; nothing outside of it changes until `finish`."""

    index: ZoneIndex
    answers: MapEditor[bytes, Answer]
    nodes: MapEditor[bytes, Node]
    consulted: dict[WireName, frozenset[WireName]] = field(default_factory=dict)

    def build(self, dependencies: DependencyIndex, patch: TablePatch | None = None) -> Zone:
        """Return the zone; `dependencies` take on what its answers hang on, `patch` tells what its table was made from."""
        soa = encode_soa(self.index.rrsets_at(self.index.origin)[rdtype.SOA])
        for name, consulted in self.consulted.items():
            dependencies.replace(name, consulted)
        proofs = DnssecProofs.from_index(self.index)
        answers, nodes = self.answers.finish(), self.nodes.finish()
        table = ZoneTable(self.index.origin, answers, nodes, soa, signed=proofs is not None, patch=patch)
        dependencies.version = table.version
        return Zone(self.index, table, dependencies, proofs)

    def add_name(self, name: WireName) -> None:
        """Compile one existing name; a name that a zone cut or DNAME hides gets no node (RFC 2181 section 6.1)."""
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
        """Take out what `put` made of a name in the version `before`."""
        if self.nodes.pop(name, None) is not None:
            for type_ in answered_types(before, name):
                self.answers.pop(_answer_key(name, type_), None)
            self.consulted[name] = frozenset()


def answered_types(index: ZoneIndex, name: WireName) -> Iterator[int]:
    """Yield the types that have an answer of their own at a name that is not hidden."""
    if index.is_cut(name):
        yield rdtype.DS
        return
    sets = index.rrsets_at(name)
    yield from sets
    if rdtype.CNAME in sets:
        end = resolve(index, name, rdtype.NONE)
        target_types = {rdtype.DS} if end.authority else set(end.final_rrsets)  # at a zone cut DS alone is not referred
        yield from target_types - sets.keys()


def _compile_answers(index: ZoneIndex, name: WireName, consulted: set[WireName]) -> Iterator[tuple[int, Answer]]:
    """Yield a name's answers by type. Those that draw least on other names are finished, as long as there is room for them together."""
    replies = ((type_, resolve(index, name, type_)) for type_ in answered_types(index, name))
    measured = [(_referenced_octets(reply, name), type_, reply) for type_, reply in replies]
    referenced_octets = 0
    for octets, type_, reply in sorted(measured, key=itemgetter(0, 1)):
        consulted.update(reply.consulted)
        referenced_octets += octets
        is_aliased_soa = (
            type_ == rdtype.SOA and name != index.origin
        )  # finished, it would have to change with every serial
        yield (
            type_,
            COMPUTED if is_aliased_soa or referenced_octets > _MAX_REFERENCED_OCTETS else _precompile(reply, name),
        )


def _referenced_octets(reply: LookupResult, name: WireName) -> int:
    """Return what a reply holds of other names than this one, uncompressed; past the bound it may be any number that is past it."""
    referenced = [
        rrset for rrset in chain(reply.answer, reply.authority, reply.glue, reply.additional) if rrset.owner != name
    ]
    max_records = _MAX_REFERENCED_OCTETS // _RECORD_OVERHEAD_OCTETS
    return sum(
        len(referenced_rrset.rdatas) * _RECORD_OVERHEAD_OCTETS + sum(map(len, referenced_rrset.rdatas[:max_records]))
        for referenced_rrset in referenced
    )


def _compile_cover(index: ZoneIndex, name: WireName) -> Cover:
    """Return what covers the missing names below an existing one (RFC 1034 section 4.3.2 steps 3b and 3c, RFC 4592)."""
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
    """Encode a reply for the question names that get it, unless it draws much on other names.

    A wildcard alias that leads to names it covers itself depends on the question: a circle ends where it closes.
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
    """Return what is certain of the question names that get a name's answers: all of it, or a wildcard's parent."""
    return (parent(name), False) if name.startswith(WILDCARD_LABEL) else (name, True)


def _answer_key(name: WireName, type_: int) -> bytes:
    return name + type_.to_bytes(2, "big")


_SCANS_PER_RECOMPILE: Final = 150
"""How many names are looked through in the time that one takes that hangs on others and is compiled, at least."""


def recompile(zone: Zone, index: ZoneIndex, changes: ZoneChanges) -> Zone:
    """Return the next version of a zone, whose content is `index`; work is in proportion to the answers that change.

    The dependencies go over to the new version. The old one can serve on; where it does because the new one failed, a version that is
    made from it is compiled whole.
    """
    delta = make_delta(zone, changes)
    if zone.dependencies.version != zone.table.version:
        return replace(compile_zone(index), delta=delta)
    affected = set(_affected_names(zone, index, changes))
    affected |= {
        parent(name) for name in affected if name.startswith(WILDCARD_LABEL) and name != index.origin
    }  # they carry its cover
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
    """Return how the version that these changes lead to comes from this one."""
    return ZoneDelta(zone.index.rrsets_at(zone.index.origin)[rdtype.SOA], frozenset(changes.owners))


def estimate_recompile_cost(zone: Zone, index: ZoneIndex, changes: ZoneChanges, limit: int) -> int:
    """Return how much work the changes make beside their own names, in names to compile, or some number past `most`.

    Those are names that hang on others and, where the names below one come to be hidden or found, all that are looked through for them.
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
            continue  # nothing finished holds another name's SOA
        scopes = set(_affected_subtrees(zone.index, index, owner))
        for scope in scopes:
            yield scope
            yield from zone.dependencies.subtree_dependents(scope)
        if not scopes:
            yield from zone.dependencies.dependents(owner)
        if _changes_occlusion(owner, zone.index, index):
            yield from (name for name in index.children if is_within(name, owner))


def _affected_subtrees(before: ZoneIndex, after: ZoneIndex, owner: WireName) -> Iterator[WireName]:
    """Yield the names at and below which a question may now find another node, beside the plain content of `owner`."""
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
    """Say whether names below `owner` that both versions have are hidden in one of them only; the others are among what changed."""
    changed = (owner in before.barriers) != (owner in after.barriers)
    return changed and bool(before.children.get(owner)) and bool(after.children.get(owner))


def _types_by_owner(changes: ZoneChanges) -> dict[WireName, set[int]]:
    types: defaultdict[WireName, set[int]] = defaultdict(set)
    for rrset in changes.upserted:
        types[rrset.owner].add(rrset.rdtype)
    for owner, type_ in changes.removed:
        types[owner].add(type_)
    return types
