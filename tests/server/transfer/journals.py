"""Build successive versions of a zone, and record them in a journal."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path

from lib.zonemodel.name import WireName
from lib.zonemodel.rrset import RRset, ZoneData
from server.transfer.history import HistoryManager, ZoneHistory
from server.transfer.journal import TransferStorage
from server.zone.catalog import Catalog
from server.zone.index import ZoneChanges, ZoneIndex
from server.zone.version import Zone
from tests.server.zone.versions import with_changes
from tests.server.zone_strategy import APEX, apex_ns, soa


def version(serial: int, *hosts: int, size: int = 4) -> ZoneIndex:
    owners = (WireName(b"\x04" + f"{host:04}".encode() + APEX) for host in hosts)
    sets = tuple(RRset(owner, 65280, 60, (bytes(size),)) for owner in owners)
    return ZoneIndex.from_zone(ZoneData(APEX, (soa(serial), apex_ns(), *sets)))


def derive(zone: Zone, serial: int, *hosts: int) -> Zone:
    """Return a version with more hosts that knows its changes since `zone`."""
    sets = (rrset for at_name in version(serial, *hosts).sets.values() for rrset in at_name.values())
    changed = tuple(each for each in sets if zone.index.rrsets_at(each.owner).get(each.rdtype) != each)
    return with_changes(zone, ZoneChanges(changed))


def open_storage(folder: Path) -> TransferStorage:
    storage = TransferStorage(folder)
    storage.open()
    return storage


def apply_versions(history: ZoneHistory, *versions: ZoneIndex) -> None:
    for index in versions:
        history.advance(history.prepare_update(index, None))
        history.save()


def serials(history: ZoneHistory) -> list[int]:
    return [entry.from_serial for entry in history.journal]


@asynccontextmanager
async def track(
    catalog: Catalog,
    tracked: set[WireName],
    notify: Callable[[WireName], None] = lambda _: None,
    storage: TransferStorage | None = None,
) -> AsyncIterator[HistoryManager]:
    manager = HistoryManager(catalog, storage, tracked.__contains__, notify)
    task = asyncio.create_task(manager.run())
    try:
        yield manager
    finally:
        task.cancel()
        await asyncio.wait([task])


async def serve(catalog: Catalog, manager: HistoryManager, *zones: Zone) -> None:
    for zone in zones:
        catalog.replace(zone)
        await manager.wait_until_synced(APEX)
