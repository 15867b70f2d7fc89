"""The catalog of served zones.

Zones are replaced atomically, so a query sees exactly one version.
"""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from operator import add
from pathlib import Path

from lib.zonemodel import rdtype
from lib.zonemodel.hosted_zone import Transfer
from lib.zonemodel.name import WireName, is_within
from lib.zonemodel.rdtype import new_qtype_counts
from lib.zonemodel.rrset import RRset
from server.zone.index import parent
from server.zone.version import Zone

type ZoneChangeHandler = Callable[[WireName, Zone | None, Zone | None], None]
"""A callback that receives the apex, the old zone and the new zone. Either zone can be None."""


class Catalog:
    """The served zones, keyed by apex.

    Attributes:
        apexes: The apexes of `zones` and of the unavailable zones.
        query_counts: Query counts for each apex, indexed by `rdtype.QTYPE_INDEX`.
        transfers: Transfer settings provided by each zone's source.
        namespaces: The namespace of each zone that comes from a HostedZone. The others are the operator's.
        change_handlers: Callbacks that run after a change takes effect.
        generation: A number that rises whenever a zone is added, replaced, removed or becomes unavailable.
        complete: Whether the initial sync is done. Until then, unknown zones get SERVFAIL instead of REFUSED.
        out_of_zone_counts: Query counts for names outside all zones, and for removed zones.
    """

    def __init__(self) -> None:
        self.zones: dict[WireName, Zone] = {}
        self.query_counts: dict[WireName, list[int]] = {}
        self.apexes = self.query_counts.keys()
        self.transfers: dict[WireName, Transfer] = {}
        self.namespaces: dict[WireName, str] = {}
        self.change_handlers: list[ZoneChangeHandler] = []
        self._deferred: list[tuple[WireName, Zone | None, Zone | None]] | None = None
        self.generation = 0
        self.complete = False
        self.out_of_zone_counts = new_qtype_counts()

    def replace(self, zone: Zone, transfer: Transfer | None = None, namespace: str | None = None) -> None:
        """Add or replace a zone, along with any transfer settings and namespace from its source."""
        apex = zone.index.origin
        before = self.zones.get(apex)
        self._put(apex, zone, namespace)
        self.zones[apex] = zone
        if transfer is None:
            self.transfers.pop(apex, None)
        else:
            self.transfers[apex] = transfer
        if namespace is None:
            self.namespaces.pop(apex, None)
        else:
            self.namespaces[apex] = namespace
        self._notify_handlers(apex, before, zone)

    def mark_unavailable(self, apex: WireName) -> None:
        """Answer SERVFAIL for a zone that has expired or is not loaded yet (RFC 1034 section 4.3.5)."""
        self._put(apex, None)
        self.zones.pop(apex, None)

    def remove(self, apex: WireName) -> None:
        """Stop serving a zone."""
        self.generation += 1
        before = self.zones.pop(apex, None)
        self.transfers.pop(apex, None)
        self.namespaces.pop(apex, None)
        if (counts := self.query_counts.pop(apex, None)) is not None:
            self.out_of_zone_counts[:] = map(add, self.out_of_zone_counts, counts, strict=True)
            self._notify_handlers(apex, before, None)

    @contextmanager
    def as_one_change(self) -> Iterator[None]:
        """Run the change handlers only after the block, which must not await."""
        self._deferred = []
        try:
            yield
        finally:
            deferred, self._deferred = self._deferred, None
            for change in deferred:
                self._notify_handlers(*change)

    def _put(self, apex: WireName, _zone: Zone | None, _namespace: str | None = None, /) -> None:
        self.generation += 1
        self.query_counts.setdefault(apex, new_qtype_counts())

    def _notify_handlers(self, apex: WireName, before: Zone | None, after: Zone | None) -> None:
        if self._deferred is not None:
            self._deferred.append((apex, before, after))
            return
        for handler in self.change_handlers:
            handler(apex, before, after)

    def load_file(self, path: Path, origin: str | None) -> Zone | None:
        """Load a master file with native code, or return None to use the Python loader. Thread-safe."""

    def load_snapshot(
        self,
        origin: WireName,
        synthesized: Iterable[RRset],
        pages: Iterable[bytes],
        read: Callable[[bytes], RRset],
    ) -> Zone | None:
        """Load a snapshot with native code, or return None to use the Python loader. Thread-safe.

        The zone consists of `synthesized` and the lines of `pages`. `read` parses a line and may raise
        ValueError.
        """

    def prepare(self, zone: Zone) -> None:
        """Do the expensive part of `replace` in advance. Thread-safe."""

    def sync_counters(self) -> None:
        """Collect pending query counts from native code."""

    def may_follow(self, source: WireName, target: WireName) -> bool:
        """Return whether a CNAME in the zone `source` may be resolved from the zone `target`.

        Any tenant can create a Zone for a domain that it does not own, and must not get the traffic of CNAMEs that point there.
        """
        namespace = self.namespaces.get(target)
        return namespace is None or namespace == self.namespaces.get(source) or is_within(target, source)

    def find(self, name: WireName, qtype: int = rdtype.NONE) -> WireName | None:
        """Return the apex of the zone that answers for the lowercase `name`, or None."""
        if qtype == rdtype.DS and len(name) > 1 and (apex := self.find(parent(name))):
            return apex  # DS is in the parent (RFC 4035 section 3.1.4.1).
        suffix: bytes = name
        while suffix not in self.query_counts:
            if len(suffix) == 1:
                return None
            suffix = suffix[suffix[0] + 1 :]
        return WireName(suffix)
