"""Loading and reloading of zones from master files."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence

import structlog

from server.config import ZoneFile
from server.protocol.presentation import format_name
from server.zone.catalog import Catalog
from server.zone.compile import Zone, compile_zone
from server.zone.validation import InvalidZoneError, validate_zone
from zonemodel.name import WireName
from zonemodel.zonefile.codec import ZoneFileError, read_zone_file

log = structlog.get_logger(__name__)


class ZoneFileSource:
    """The zones served from master files. A file may not define a zone in `secondary_apexes`."""

    def __init__(
        self, files: Sequence[ZoneFile], catalog: Catalog, secondary_apexes: Collection[WireName] = ()
    ) -> None:
        self._files = files
        self._catalog = catalog
        self._secondary_apexes = secondary_apexes
        self._apexes: dict[ZoneFile, WireName] = {}
        self._broken: dict[ZoneFile, str] = {}
        self._reload_lock = asyncio.Lock()

    @property
    def broken(self) -> Mapping[ZoneFile, str]:
        """The files whose last reload failed, with their error messages."""
        return self._broken

    def describe_source(self, apex: WireName) -> str | None:
        """Describe the source of a master file zone or secondary zone. Return None for any other zone."""
        if apex in self._apexes.values():
            return "served from a master file"
        return "served as a secondary zone" if apex in self._secondary_apexes else None

    async def load(self) -> None:
        """Load every file. Raises ZoneFileError or InvalidZoneError at the first invalid one."""
        for file in self._files:
            self._serve(file, await asyncio.to_thread(self._read, file))

    async def reload(self) -> None:
        """Reload every file. If one is invalid, log the error and keep serving its previous version."""
        async with self._reload_lock:
            for file in self._files:
                try:
                    self._serve(file, await asyncio.to_thread(self._read, file))
                    self._broken.pop(file, None)
                except Exception as error:  # noqa: BLE001 - one file must never prevent the others from reloading
                    self._broken[file] = str(error)
                    log.error(
                        "Cannot reload master file; keeping the previous zone.", file=str(file.path), reason=str(error)
                    )
            broken = len(self._broken)
            if broken:
                log.warning("Some master files failed to reload.", files=len(self._files), broken=broken)
            else:
                log.info("Reloaded master files.", files=len(self._files))

    def _read(self, file: ZoneFile) -> Zone:
        zone = self._catalog.load_file(file.path, file.origin) or read_zone(file)
        self._catalog.prepare(zone)
        return zone

    def _serve(self, file: ZoneFile, zone: Zone) -> None:
        apex = zone.index.origin
        if apex in self._secondary_apexes:
            raise InvalidZoneError(f"{file.path}: zone {format_name(apex)} is already served as a secondary zone")
        for other, other_apex in self._apexes.items():
            if other != file and other_apex == apex:
                raise InvalidZoneError(f"{file.path}: zone {format_name(apex)} is already served from {other.path}")
        self._catalog.replace(zone)
        before = self._apexes.get(file)
        self._apexes[file] = apex
        if before is not None and before != apex:
            self._catalog.remove(before)


def read_zone(file: ZoneFile) -> Zone:
    """Parse, validate and compile a master file. Raises ZoneFileError or InvalidZoneError."""
    try:
        data = read_zone_file(file.path, file.origin)
        index = validate_zone(data)
    except ZoneFileError:
        raise
    except ValueError as error:  # A zone-level error with no line number.
        raise InvalidZoneError(f"{file.path}: {error}") from error
    for warning in data.warnings:
        log.warning("Master file loaded with a warning.", reason=warning)
    return compile_zone(index)
