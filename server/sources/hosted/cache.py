"""The last good snapshots on disk, so that a restart while the API is away still serves.

Owns one folder: a file for each manifest, pages by their digest, and the time of the last contact with the API. A file is either whole
or not there; what does not have its digest any more is left out. Blocking: the caller takes it off the event loop.

Snapshots on their way to the cache: the newest of each manifest, written off the event loop.

Owns the pending writes. A cache that cannot be written is logged and tried again; it never holds up serving.
"""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import orjson
import structlog

from kube.objects import ObjectKey
from kube.ratelimit import Backoff
from server.sources.hosted.content import PageLines, SnapshotContent, SnapshotHeader
from server.storage import CacheDirectory, CacheError, fsync_directory, write_atomic
from zonemodel.hosted_zone import HostedZoneSpec, PageRef, Transfer
from zonemodel.name import Fqdn

__all__ = ["CacheError", "CachedZone", "SnapshotCache"]

_FORMAT_VERSION: Final = 1
_MANIFEST_SUFFIX: Final = ".zone"
_PAGE_SUFFIX: Final = ".page"
_CONTACT_FILE: Final = "contact"

_PARSE_ERRORS: Final = (ValueError, LookupError, TypeError)
_READ_ERRORS: Final = (OSError, *_PARSE_ERRORS)

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class CachedZone:
    """One snapshot as it was last served."""

    key: ObjectKey
    content: SnapshotContent


class SnapshotCache:
    """One folder, used by one server at a time."""

    def __init__(self, directory: Path) -> None:
        self._path = directory
        self._directory = CacheDirectory(directory)

    def close(self) -> None:
        """Let another server have the folder."""
        self._directory.close()

    def open(self) -> None:
        """Make the folder and take it; raises CacheError when it cannot be made or written, or when another server has it."""
        self._directory.open()

    def load(self) -> list[CachedZone]:
        """Return every snapshot that is still whole."""
        return list(self._read_all())

    def store(self, key: ObjectKey, content: SnapshotContent) -> None:
        """Keep this snapshot in place of the manifest's previous one; it survives a crash once this returns."""
        new = [(self._page_path(digest), page) for digest, page in content.pages.items()]
        for path, page in new:
            if not path.exists():
                write_atomic(path, page.text)
        fsync_directory(self._path)  # the manifest must not outlive a crash that its pages do not
        header = content.header
        spec = HostedZoneSpec(
            domain_name=header.domain,
            serial=header.serial,
            soa=header.soa,
            name_servers=header.name_servers,
            transfer=header.transfer,
            digest=content.digest,
            pages=tuple(PageRef(name=digest, digest=digest) for digest in sorted(content.pages)),
        )
        file = {"format": _FORMAT_VERSION, "namespace": key.namespace, "name": key.name, "spec": spec.dump()}
        write_atomic(self._manifest_path(key), orjson.dumps(file))
        fsync_directory(self._path)

    def delete(self, key: ObjectKey) -> None:
        """Drop a manifest's snapshot."""
        self._manifest_path(key).unlink(missing_ok=True)
        fsync_directory(self._path)

    def prune_pages(self, used: Iterable[str]) -> None:
        """Remove the pages whose digests are not among `used`."""
        referenced = {self._page_path(digest) for digest in used}
        for path in self._path.glob(f"*{_PAGE_SUFFIX}"):
            if path not in referenced:
                path.unlink(missing_ok=True)

    def referenced_pages(self) -> set[str]:
        """Return the digests of the pages that the snapshots here are made of; raises OSError for one that cannot be read now."""
        return {page.digest for _, _, spec in self._read_manifests(_PARSE_ERRORS) for page in spec.pages}

    def record_contact(self, unix_time_s: float) -> None:
        """Remember when the API was last heard of."""
        write_atomic(self._path / _CONTACT_FILE, str(int(unix_time_s)).encode())

    def last_contact(self) -> float | None:
        """Return when the API was last heard of, in Unix time, or None when that is not known."""
        try:
            return float((self._path / _CONTACT_FILE).read_text())
        except (OSError, ValueError):
            return None

    def _read_all(self) -> Iterator[CachedZone]:
        for path, key, spec in self._read_manifests():
            try:
                yield self._read(key, spec)
            except _READ_ERRORS as error:
                _log_skipped(path, error)

    def _read_manifests(
        self, ignored_errors: tuple[type[Exception], ...] = _READ_ERRORS
    ) -> Iterator[tuple[Path, ObjectKey, HostedZoneSpec]]:
        for path in sorted(self._path.glob(f"*{_MANIFEST_SUFFIX}")):
            try:
                file = orjson.loads(path.read_bytes())
                if file["format"] != _FORMAT_VERSION:
                    raise ValueError(f"found format {file['format']!r}, allowed is {_FORMAT_VERSION}")
                yield path, ObjectKey(file["namespace"], file["name"]), HostedZoneSpec.model_validate(file["spec"])
            except ignored_errors as error:
                _log_skipped(path, error)

    def _read(self, key: ObjectKey, spec: HostedZoneSpec) -> CachedZone:
        if spec.domain_name is None or spec.serial is None or spec.soa is None or spec.digest is None:
            raise ValueError("the manifest is incomplete")
        header = SnapshotHeader(
            Fqdn(spec.domain_name), spec.serial, spec.soa, spec.name_servers, spec.transfer or Transfer()
        )
        pages = {ref.digest: self._read_page(ref.digest) for ref in spec.pages}
        if header.digest_with(pages) != spec.digest:
            raise ValueError("the snapshot does not have the digest that it is stored under")
        return CachedZone(key, SnapshotContent(header, spec.digest, pages))

    def _read_page(self, digest: str) -> PageLines:
        path = self._page_path(digest)
        page = PageLines(path.read_bytes())
        if page.digest != digest:
            path.unlink(missing_ok=True)  # `store` writes a page only where there is none
            raise ValueError(f"the page {digest} does not have the digest that it is stored under")
        return page

    def _manifest_path(self, key: ObjectKey) -> Path:
        return self._path / (hashlib.sha256(str(key).encode()).hexdigest()[:32] + _MANIFEST_SUFFIX)

    def _page_path(self, digest: str) -> Path:
        return self._path / (digest.removeprefix("sha256:") + _PAGE_SUFFIX)


def _log_skipped(path: Path, error: Exception) -> None:
    log.warning("cached snapshot is left out", file=str(path), reason=" ".join(str(error).split())[:300])


_BACKOFF: Final = Backoff(first_s=1.0, base_s=1.0, cap_s=60.0)


class CacheWriter:
    """Writes what it is told, later versions in place of earlier ones that wait."""

    def __init__(self, cache: SnapshotCache) -> None:
        self._cache = cache
        self._pending: dict[ObjectKey, SnapshotContent | None] = {}
        self._contact: float | None = None
        self._changed = asyncio.Event()

    def store(self, key: ObjectKey, content: SnapshotContent) -> None:
        """Keep this snapshot."""
        self._pending[key] = content
        self._changed.set()

    def delete(self, key: ObjectKey) -> None:
        """Drop a manifest's snapshot."""
        self._pending[key] = None
        self._changed.set()

    def record_contact(self, unix_time_s: float) -> None:
        """Remember when the API was last heard of."""
        self._contact = unix_time_s
        self._changed.set()

    async def run(self, used_pages: Callable[[], set[str]]) -> None:
        """Write until cancelled; `used_pages` are the digests of pages that must stay. What waits then is written first."""
        failures = 0
        write_task: asyncio.Task[bool] | None = None
        try:
            while True:
                await self._changed.wait()
                write_task = asyncio.create_task(self._flush(used_pages()))
                failures = 0 if await asyncio.shield(write_task) else failures + 1
                if failures:
                    await asyncio.sleep(_BACKOFF.delay_s(failures - 1))
        finally:
            if write_task is not None:
                await asyncio.wait([write_task])  # its thread goes on whoever is cancelled
            await asyncio.shield(self._flush(used_pages()))

    async def _flush(self, used_pages: set[str]) -> bool:
        self._changed.clear()
        pending, self._pending = self._pending, {}
        contact, self._contact = self._contact, None
        used = used_pages.union(*(content.pages for content in pending.values() if content is not None))
        failed = await asyncio.to_thread(self._write, pending, contact, used)
        if failed is None:
            return True
        self._pending = failed | self._pending
        self._changed.set()
        return False

    def _write(
        self, pending: dict[ObjectKey, SnapshotContent | None], contact: float | None, used_pages: set[str]
    ) -> dict[ObjectKey, SnapshotContent | None] | None:
        """Write as much as the disk takes and return the rest, None when nothing failed."""
        failed: dict[ObjectKey, SnapshotContent | None] = {}
        errors: list[OSError] = []
        for key, content in sorted(pending.items(), key=lambda item: item[1] is not None):  # what goes makes room
            try:
                if content is None:
                    self._cache.delete(key)
                else:
                    self._cache.store(key, content)
            except OSError as error:
                failed[key] = content
                errors.append(error)
        try:
            if contact is not None:
                self._cache.record_contact(contact)
            if pending:
                self._cache.prune_pages(used_pages | self._cache.referenced_pages() if failed else used_pages)
        except OSError as error:
            errors.append(error)
        if errors:
            log.error("cache cannot be written", error=str(errors[0]), snapshots=len(failed))
        return failed if errors else None
