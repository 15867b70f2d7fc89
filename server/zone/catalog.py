"""Zones that lie within other zones, both served here: what an alias of the outer one leads to in the inner one is for the inner to say.

Owns which finished answers of an outer zone do not hold then; the responder works these out. Never answers.

The zones that are served, by apex.

Owns the one place where a zone's next version takes effect: a query sees the whole of one version. Never compiles.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from operator import add
from pathlib import Path

from server.zone.compile import Zone, answered_types
from server.zone.index import WILDCARD_LABEL, parent
from server.zone.table import COMPUTED, Cover, Node, TablePatch, ZoneTable, servfail_table
from zonemodel import rdtype
from zonemodel.hosted_zone import Transfer
from zonemodel.name import WireName
from zonemodel.rdtype import OTHER_QTYPE_INDEX, QTYPE_INDEX, new_qtype_counts
from zonemodel.rrset import RRset

_COMPUTED_COVER = Cover(b"", COMPUTED)


class ZoneHierarchy:
    """The apexes of all zones, by every name above them."""

    def __init__(self) -> None:
        self._descendants: dict[WireName, set[WireName]] = {}

    def add(self, apex: WireName) -> None:
        for ancestor in _ancestors(apex):
            self._descendants.setdefault(ancestor, set()).add(apex)

    def discard(self, apex: WireName) -> None:
        for ancestor in _ancestors(apex):
            apexes = self._descendants.get(ancestor, set())
            apexes.discard(apex)
            if not apexes:
                self._descendants.pop(ancestor, None)

    def descendants(self, apex: WireName) -> Collection[WireName]:
        """Return the apexes below this one."""
        return self._descendants.get(apex, ())

    def ancestors(self, apex: WireName) -> Iterator[WireName]:
        """Yield the names above this apex, of which some may be apexes."""
        return _ancestors(apex)


def find_aliases_into(zone: Zone, nested_apexes: Collection[WireName]) -> frozenset[WireName]:
    """Return the owners of aliases whose answers hang on names of inner zones."""
    owners = {owner for apex in nested_apexes for owner in zone.dependencies.subtree_dependents(apex)}
    return frozenset(owner for owner in owners if rdtype.CNAME in zone.index.rrsets_at(owner))


def defer_aliases(zone: Zone, owners: Collection[WireName], restored: Collection[WireName]) -> ZoneTable:
    """Return the zone's table with the aliases of `owners` left to the responder, and those of `put_right` as they were compiled."""
    answers, nodes = zone.table.answers.edit(), zone.table.nodes.edit()
    for owner in owners:
        if (node := nodes.get(owner)) is None:
            continue  # hidden by a zone cut or DNAME
        for type_ in answered_types(zone.index, owner):
            if type_ != rdtype.CNAME:
                answers[owner + type_.to_bytes(2, "big")] = COMPUTED
        nodes[owner] = Node(COMPUTED, node.below)
        if owner.startswith(WILDCARD_LABEL) and (covering := nodes.get(parent(owner))) is not None:
            nodes[parent(owner)] = Node(covering.default, _COMPUTED_COVER)
    touched = {name for owner in (*owners, *restored) for name in _affected_nodes(owner)}
    names = {name: tuple(answered_types(zone.index, name)) if name in nodes else () for name in touched}
    patch = TablePatch(zone.table.version, names)
    return replace(zone.table, answers=answers.finish(), nodes=nodes.finish(), patch=patch)


def _affected_nodes(owner: WireName) -> Iterator[WireName]:
    """Yield the names whose nodes hold what an owner's alias gives."""
    yield owner
    if owner.startswith(WILDCARD_LABEL):
        yield parent(owner)


def _ancestors(apex: WireName) -> Iterator[WireName]:
    while len(apex) > 1:
        apex = parent(apex)
        yield apex


ZoneChangeHandler = Callable[[WireName, Zone | None, Zone | None], None]
"""Told of an apex, the version that was served and the one that is served now, None for none."""


class Catalog:
    """All zones by apex; `tables` is what the matcher reads: those of `zones`, and of the zones that are withheld.

    `transfers` say who may transfer a zone and who is told of changes, as far as the zone's source says it. `watchers` are told of
    every change after it has taken effect. `complete` says whether a name outside of all zones is known to be nobody's here: before
    the first full view of a source it may belong to a zone that has not been seen yet. `asked_elsewhere` counts the questions
    outside of all zones, and those of zones that are gone.
    """

    def __init__(self) -> None:
        self.zones: dict[WireName, Zone] = {}
        self.tables: dict[bytes, ZoneTable] = {}
        self.transfers: dict[WireName, Transfer] = {}
        self.change_handlers: list[ZoneChangeHandler] = []
        self.complete = False
        self.out_of_zone_counts = new_qtype_counts()
        self._nesting = ZoneHierarchy()
        self._cross_zone_aliases: dict[WireName, frozenset[WireName]] = {}
        """By apex, the owners whose aliases are left to the responder since they lead into other zones."""

    def replace(self, zone: Zone, transfer: Transfer | None = None) -> None:
        """Serve this version of the zone from the next query on; `transfer` is what its source says of transfers."""
        apex = zone.index.origin
        before, is_new = self.zones.get(apex), apex not in self.tables
        self._put(zone.table)
        self.zones[apex] = zone
        self._cross_zone_aliases.pop(apex, None)
        self._update_nesting(apex, is_new=is_new)
        if transfer is None:
            self.transfers.pop(apex, None)
        else:
            self.transfers[apex] = transfer
        self._notify_handlers(apex, before, zone)

    def mark_unavailable(self, apex: WireName) -> None:
        """Answer SERVFAIL for a zone that is ours and has no content that may be served (RFC 1034 section 4.3.5)."""
        is_new = apex not in self.tables
        self._put(servfail_table(apex))
        self.zones.pop(apex, None)
        self._cross_zone_aliases.pop(apex, None)
        self._update_nesting(apex, is_new=is_new)

    def remove(self, apex: WireName) -> None:
        """Stop serving a zone."""
        before = self.zones.pop(apex, None)
        self.transfers.pop(apex, None)
        if (table := self.tables.pop(apex, None)) is not None:
            self.out_of_zone_counts[:] = map(add, self.out_of_zone_counts, table.query_counts)
            self._cross_zone_aliases.pop(apex, None)
            self._nesting.discard(apex)
            self._refresh_ancestor_aliases(apex)
            self._notify_handlers(apex, before, None)

    def _put(self, table: ZoneTable) -> None:
        if (before := self.tables.get(table.apex)) is not None:
            table.query_counts[:] = before.query_counts
        self.tables[table.apex] = table

    def _update_nesting(self, apex: WireName, *, is_new: bool) -> None:
        """See to the aliases that lead from one zone into another, after a zone has got another content."""
        self._refresh_aliases(apex)
        if is_new:
            self._nesting.add(apex)
            self._refresh_ancestor_aliases(apex)

    def _refresh_ancestor_aliases(self, apex: WireName) -> None:
        """Do so for the zones above one that is there now or no longer, in proportion to the aliases that lead into it."""
        for name in self._nesting.ancestors(apex):
            zone = self.zones.get(name)
            if zone is not None and (name in self._cross_zone_aliases or find_aliases_into(zone, (apex,))):
                self._refresh_aliases(name)

    def _refresh_aliases(self, apex: WireName) -> None:
        zone = self.zones.get(apex)
        if zone is None:
            return
        before = self._cross_zone_aliases.get(apex, frozenset())
        current = find_aliases_into(zone, self._nesting.descendants(apex))
        if current != before:
            self._put(defer_aliases(zone, current, before))
        if current:
            self._cross_zone_aliases[apex] = current
        else:
            self._cross_zone_aliases.pop(apex, None)

    def _notify_handlers(self, apex: WireName, before: Zone | None, after: Zone | None) -> None:
        for handler in self.change_handlers:
            handler(apex, before, after)

    def load_file(self, path: Path, origin: str | None) -> Zone | None:
        """Return the zone of a master file where there is a faster way than the ordinary one; may be called on any thread."""

    def load_snapshot(
        self,
        origin: WireName,
        synthesized: Iterable[RRset],
        pages: Iterable[bytes],
        read: Callable[[bytes], RRset],
    ) -> Zone | None:
        """Return the zone of a snapshot where there is a faster way than the ordinary one; may be called on any thread.

        It holds the sets `made` and those of the pages' canonical lines, which `read` understands. Raises ValueError as that does.
        """

    def load_records(self, origin: WireName, records: Sequence[tuple[WireName, int, int, bytes]]) -> Zone | None:
        """Return the zone of records (owner, type, TTL, data) in any order, likewise; what is not understood is no zone here."""

    def prepare(self, zone: Zone) -> None:
        """Do ahead what `replace` has to do for a large zone; may be called on any thread."""

    def sync_counters(self) -> None:
        """Bring the counts of questions up to date."""

    def count_out_of_zone(self, qtype: bytes) -> None:
        """Note a question outside of all zones."""
        self.out_of_zone_counts[QTYPE_INDEX.get(qtype, OTHER_QTYPE_INDEX)] += 1

    def nested_zone_predicate(self, apex: WireName) -> Callable[[WireName, int], bool] | None:
        """Return what says whether a name of a zone is another zone's to answer for, None when nothing of it is."""
        if not self._nesting.descendants(apex):
            return None

        def is_in_other_zone(name: WireName, qtype: int) -> bool:
            found = self.find(name)
            if qtype == rdtype.DS and found == name and len(name) > 1:
                found = self.find(name[name[0] + 1 :]) or found  # the parent side answers (RFC 4035 section 3.1.4.1)
            return found != apex

        return is_in_other_zone

    def find(self, name: bytes) -> WireName | None:
        """Return the apex of the longest zone that `name`, lowercase, lies in, or None."""
        while name not in self.tables:
            if len(name) == 1:
                return None
            name = name[name[0] + 1 :]
        return WireName(name)
