"""Loading and reloading of zones from master files."""

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

import structlog

from lib.base import system
from lib.zonemodel.name import WireName
from lib.zonemodel.presentation import format_name
from lib.zonemodel.zonefile.codec import read_zone_file
from lib.zonemodel.zonefile.reader import ZoneFileError
from server.config import ZoneFile
from server.zone.catalog import Catalog
from server.zone.validation import InvalidZoneError, validate_zone
from server.zone.version import Zone

_SUFFIX: Final = ".zone"
_BATCH_S: Final = 0.025
"""How long a thread keeps reading files. Switching threads takes longer than loading a small zone."""

log = structlog.get_logger(__name__)


class ZoneFileSource:
    """The zones served from master files."""

    def __init__(self, files: Sequence[ZoneFile], directories: Sequence[Path], catalog: Catalog) -> None:
        self._files = files
        self._listings: dict[Path, list[ZoneFile]] = {directory: [] for directory in directories}
        self._catalog = catalog
        self._sources: dict[WireName, ZoneFile] = {}
        self._reload_lock = asyncio.Lock()
        self.broken: Mapping[ZoneFile, str] = {}
        """The files and directories whose last reload failed, with their error messages."""

    def serves(self, apex: WireName) -> bool:
        """Return whether a zone is served from a master file."""
        return apex in self._sources

    async def load(self) -> None:
        """Load every file. Raises ZoneFileError or InvalidZoneError for the first invalid one."""
        for error in (await self._sync()).values():
            raise error

    async def reload(self) -> set[WireName]:
        """Reload every file and return the added and removed zones. An invalid file keeps its previous version."""
        async with self._reload_lock:
            before = set(self._sources)
            self.broken = {file: str(error) for file, error in (await self._sync()).items()}
            for file, reason in self.broken.items():
                log.error("Cannot reload master file; keeping the previous zone.", file=str(file.path), reason=reason)
            if self.broken:
                log.warning("Some master files failed to reload.", files=len(self._sources), broken=len(self.broken))
            else:
                log.info("Reloaded master files.", files=len(self._sources))
            return before ^ self._sources.keys()

    async def _sync(self) -> dict[ZoneFile, Exception]:
        """Serve the current files and return their errors. Zones are removed last, so a rename causes no outage."""
        errors: dict[ZoneFile, Exception] = {}
        for directory in self._listings:
            try:
                self._listings[directory] = await asyncio.to_thread(_list_directory, directory)
            except OSError as error:
                errors[ZoneFile(directory)] = InvalidZoneError(f"cannot read directory {directory}: {error.strerror}")
        files = [*self._files, *(file for listing in self._listings.values() for file in listing)]
        moved: list[tuple[ZoneFile, Zone]] = []
        loaded: set[WireName] = set()
        remaining = iter(files)
        while batch := await asyncio.to_thread(self._read_batch, remaining, errors):
            for file, zone in batch:
                if self._sources.get(zone.index.origin, file) == file:
                    self._serve(file, zone, loaded, errors)
                else:
                    moved.append((file, zone))  # The zone's current file has priority.
        for file, zone in moved:
            self._serve(file, zone, loaded, errors)
        for apex in self._sources.keys() - loaded:
            if self._sources[apex] not in errors:
                self._catalog.remove(apex)
                del self._sources[apex]
        return errors

    def _read_batch(self, files: Iterator[ZoneFile], errors: dict[ZoneFile, Exception]) -> list[tuple[ZoneFile, Zone]]:
        batch = []
        deadline_s = system.monotonic() + _BATCH_S
        for file in files:
            try:
                batch.append((file, self._read(file)))
            except Exception as error:  # noqa: BLE001 - one file must never prevent the others from reloading
                errors[file] = error
            if batch and system.monotonic() > deadline_s:
                break
        return batch

    def _read(self, file: ZoneFile) -> Zone:
        zone = self._catalog.load_file(file.path, file.origin)
        if zone is None and file.default_origin:
            zone = self._catalog.load_file(file.path, file.default_origin)
        zone = zone or read_zone(file)
        self._catalog.prepare(zone)
        return zone

    def _serve(self, file: ZoneFile, zone: Zone, loaded: set[WireName], errors: dict[ZoneFile, Exception]) -> None:
        apex = zone.index.origin
        other = self._sources.get(apex, file)
        try:
            if other != file and (apex in loaded or other in errors):
                raise InvalidZoneError(f"{file.path}: zone {format_name(apex)} is already served from {other.path}")
            self._catalog.replace(zone)
        except InvalidZoneError as error:
            errors[file] = error
        else:
            self._sources[apex] = file
            loaded.add(apex)


def _list_directory(directory: Path) -> list[ZoneFile]:
    """List the zone files. Hidden files, such as the `..data` link of a ConfigMap volume, are skipped."""
    paths = sorted((path.name, path) for path in directory.iterdir() if not path.name.startswith("."))
    if others := [name for name, _ in paths if not name.endswith(_SUFFIX)]:
        log.warning(
            "Skipping files that are not named *.zone.", directory=str(directory), count=len(others), first=others[0]
        )
    return [ZoneFile(path, None, name.removesuffix(_SUFFIX)) for name, path in paths if name.endswith(_SUFFIX)]


def read_zone(file: ZoneFile) -> Zone:
    """Parse and validate a master file. Raises ZoneFileError or InvalidZoneError."""
    try:
        data = read_zone_file(file.path, file.origin)
        index = validate_zone(data)
    except ZoneFileError as error:
        if file.default_origin and error.lacks_origin:
            return read_zone(ZoneFile(file.path, file.default_origin))
        raise
    except ValueError as error:  # A zone-level error with no line number.
        raise InvalidZoneError(f"{file.path}: {error}") from error
    for warning in data.warnings:
        log.warning("Master file loaded with a warning.", reason=warning)
    return Zone(index)
