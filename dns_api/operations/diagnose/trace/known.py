"""The Zones and records that a trace has read. Only the servers' answers tell which it will need."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress

from dns_api.operations.diagnose.finding import Finding, Status
from dns_api.operations.diagnose.frozen import explain_frozen
from dns_api.operations.diagnose.observer import Observer
from dns_api.operations.diagnose.zone_servers import published_names
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import with_domain
from dns_api.operations.read.store import Record, is_refused, list_records
from lib.kube.errors import Forbidden
from lib.zonemodel.name import is_at_or_below, with_ancestors

type RecordReader = Callable[[Sequence[StoredZone]], Awaitable[list[Record]]]
"""Returns the records of Zones in DNS order. The console passes one that reuses the records of its pages."""


class KnownZones:
    """Reads Zones with their records, and passes them to an observer. Methods raise KubeError, but not Forbidden."""

    def __init__(self, reader: Reader, observer: Observer, read_records: RecordReader | None = None) -> None:
        self._read_records = read_records or self._read_anew
        self.observer = observer
        self.zones: list[StoredZone] = []
        self.records: list[Record] = []
        self.notes: list[Finding] = []
        self._reader = reader
        self._searched: set[str] = set()
        self._has_all = False
        self._lock = asyncio.Lock()  # The views are traced concurrently.

    async def read_all(self) -> None:
        with suppress(Forbidden):
            zones = await self._reader.list_zones()
            await self.add(self._without_diversions(zones, zones))
        self._has_all = True

    async def read_path(self, name: str) -> None:
        """Read the Zones that contain a name, and those that contain their name servers."""
        if self._has_all:
            return
        async with self._lock:
            with suppress(Forbidden):
                await self._read_enclosing([name])
                on_path = [each for each in self.zones if is_at_or_below(name, each.domain)]
                await self._read_enclosing([server for each in on_path for server in published_names(each)])

    async def _read_enclosing(self, names: Sequence[str]) -> None:
        domains = with_ancestors(names) - self._searched
        zones = await self._reader.list_zones(with_domain(domains))
        below_refused = await self._reader.list_zones_below([each.domain for each in zones if is_refused(each)])
        await self.add(self._without_diversions(zones, [*self.zones, *zones, *below_refused]))
        self._searched |= domains

    def _without_diversions(self, zones: Sequence[StoredZone], overlapping: Sequence[StoredZone]) -> list[StoredZone]:
        accepted = [each.domain for each in overlapping if not is_refused(each)]
        return [each for each in zones if not _could_divert(each, accepted, self._reader.namespace)]

    async def add(self, zones: Sequence[StoredZone]) -> None:
        known = {each.key for each in self.zones}
        new = [each for each in zones if each.key not in known]
        if not new:
            return
        records = await self._list_records(new)
        self.zones += new
        self.records += records
        self.observer.directory.add(new, records)
        self.observer.finder.set_zones(self.zones, self.records)

    async def _list_records(self, zones: Sequence[StoredZone]) -> list[Record]:
        try:
            return await self._read_records(zones)
        except Forbidden:
            message = f"you cannot list RecordSets in namespace {self._reader.namespace}, so owners are not shown"
            self.notes = [Finding(Status.NOTE, message)]
            return []

    async def _read_anew(self, zones: Sequence[StoredZone]) -> list[Record]:
        reader = self._reader
        listed = await reader.list_record_sets([each.key for each in zones])
        return await explain_frozen(reader, zones, await list_records(reader.client, zones, reader.namespace, listed))


def _could_divert(zone: StoredZone, accepted: Sequence[str], namespace: str) -> bool:
    """Another tenant must not be able to divert a trace from the `accepted` domains with a Zone that is refused."""
    if not is_refused(zone):
        return False
    if any(is_at_or_below(each, zone.domain) for each in accepted):
        return True
    return zone.key.namespace != namespace and any(is_at_or_below(zone.domain, each) for each in accepted)
