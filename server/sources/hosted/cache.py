"""On-disk snapshot cache, which lets the server restart while the API server is unavailable.

The directory has one file per manifest, one file per page (named by digest) and the time of the last API contact.
Writes are atomic, and digests are verified on load.
"""

import asyncio
import hashlib
import os
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import orjson
import structlog

from lib.base.files import fsync_directory, replace_state_file
from lib.base.ratelimit import Backoff
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import HostedZoneSpec, PageRef
from server.sources.hosted.content import PageLines, SnapshotContent
from server.sources.hosted.manifest import decode_header
from server.storage import CacheDirectory

_FORMAT_VERSION: Final = 1
_MANIFEST_SUFFIX: Final = ".zone"
_PAGE_SUFFIX: Final = ".page"
_CONTACT_FILE: Final = "contact"

_PARSE_ERRORS: Final = (ValueError, LookupError, TypeError)
_READ_ERRORS: Final = (OSError, *_PARSE_ERRORS)

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class CachedZone:
    """The last served snapshot of a HostedZone."""

    key: ObjectKey
    content: SnapshotContent


class SnapshotCache(CacheDirectory):
    """A cache directory locked by one server. Methods block, so call them from a thread."""

    def load(self) -> list[CachedZone]:
        """Return all cached snapshots, skipping corrupt ones."""
        zones = []
        for path, key, spec in self._read_manifests():
            try:
                zones.append(self._read(key, spec))
            except _READ_ERRORS as error:
                _log_skipped(path, error)
        return zones

    def store(self, key: ObjectKey, content: SnapshotContent) -> None:
        """Durably replace the cached snapshot of a HostedZone."""
        for digest, page in content.pages.items():
            # A large zone has hundreds of pages, and building a Path takes longer than the system call.
            if not os.access(f"{self.path}/{_page_file(digest)}", os.F_OK):
                replace_state_file(self._page_path(digest), page.text)
        fsync_directory(self.path)  # Pages must be durable before the manifest that references them.
        header = content.header
        spec = HostedZoneSpec(
            domain_name=header.domain,
            serial=header.serial,
            soa=header.soa,
            soa_signatures=header.soa_signatures,
            name_servers=header.name_servers,
            transfer=header.transfer,
            secondary=header.secondary,
            digest=content.digest,
            pages=tuple(PageRef(name=digest, digest=digest) for digest in sorted(content.pages)),
        )
        file = {"format": _FORMAT_VERSION, "namespace": key.namespace, "name": key.name, "spec": spec.dump()}
        replace_state_file(self._manifest_path(key), orjson.dumps(file))
        fsync_directory(self.path)

    def delete(self, key: ObjectKey) -> None:
        self._manifest_path(key).unlink(missing_ok=True)
        fsync_directory(self.path)

    def prune_pages(self, used: Iterable[str]) -> None:
        """Remove the pages whose digests are not among `used`."""
        referenced = set(map(_page_file, used))
        for name in os.listdir(self.path):
            if name.endswith(_PAGE_SUFFIX) and name not in referenced:
                (self.path / name).unlink(missing_ok=True)

    def referenced_pages(self) -> set[str]:
        """Return the page digests that cached manifests reference. Raises OSError if a manifest is unreadable."""
        return {page.digest for _, _, spec in self._read_manifests(_PARSE_ERRORS) for page in spec.pages}

    def record_contact(self, unix_time_s: float) -> None:
        """Persist the time of the last API server contact."""
        replace_state_file(self.path / _CONTACT_FILE, str(int(unix_time_s)).encode())

    def last_contact(self) -> float | None:
        """Return the Unix time of the last API server contact, or None if unknown."""
        try:
            return float((self.path / _CONTACT_FILE).read_text())
        except OSError, ValueError:
            return None

    def _read_manifests(
        self, ignored_errors: tuple[type[Exception], ...] = _READ_ERRORS
    ) -> Iterator[tuple[Path, ObjectKey, HostedZoneSpec]]:
        for path in sorted(self.path.glob(f"*{_MANIFEST_SUFFIX}")):
            try:
                file = orjson.loads(path.read_bytes())
                if file["format"] != _FORMAT_VERSION:
                    raise ValueError(f"unsupported cache format {file['format']!r}; expected {_FORMAT_VERSION}")
                yield path, ObjectKey(file["namespace"], file["name"]), HostedZoneSpec.model_validate(file["spec"])
            except ignored_errors as error:
                _log_skipped(path, error)

    def _read(self, key: ObjectKey, spec: HostedZoneSpec) -> CachedZone:
        header = decode_header(spec)
        pages = {ref.digest: self._read_page(ref.digest) for ref in spec.pages}
        digest = header.digest_with(pages)
        if digest != spec.digest:
            raise ValueError("the snapshot does not match its digest")
        return CachedZone(key, SnapshotContent(header, digest, pages))

    def _read_page(self, digest: str) -> PageLines:
        path = self._page_path(digest)
        page = PageLines(path.read_bytes())
        if page.digest != digest:
            path.unlink(missing_ok=True)  # `store` does not overwrite an existing page.
            raise ValueError(f"page {digest} does not match its digest")
        return page

    def _manifest_path(self, key: ObjectKey) -> Path:
        return self.path / (hashlib.sha256(str(key).encode()).hexdigest()[:32] + _MANIFEST_SUFFIX)

    def _page_path(self, digest: str) -> Path:
        return self.path / _page_file(digest)


def _page_file(digest: str) -> str:
    return digest.removeprefix("sha256:") + _PAGE_SUFFIX


def _log_skipped(path: Path, error: Exception) -> None:
    log.warning("Skipping invalid cached snapshot.", file=str(path), reason=" ".join(str(error).split())[:300])


_BACKOFF: Final = Backoff(first_s=1.0, base_s=1.0, cap_s=60.0)


class CacheWriter:
    """A background cache writer that coalesces updates per HostedZone and retries failed writes."""

    def __init__(self, cache: SnapshotCache) -> None:
        self._cache = cache
        self._pending: dict[ObjectKey, SnapshotContent | None] = {}
        self._contact: float | None = None
        self._changed = asyncio.Event()

    def store(self, key: ObjectKey, content: SnapshotContent) -> None:
        self._pending[key] = content
        self._changed.set()

    def delete(self, key: ObjectKey) -> None:
        self._pending[key] = None
        self._changed.set()

    def record_contact(self, unix_time_s: float) -> None:
        self._contact = unix_time_s
        self._changed.set()

    async def run(self, used_pages: Callable[[], set[str]]) -> None:
        """Write until cancelled, then flush. `used_pages` returns the page digests that must not be pruned."""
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
                await asyncio.wait([write_task])  # Cancellation does not stop the writer thread.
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
        """Apply the pending updates. Return those to retry, or None if there was no error."""
        failed: dict[ObjectKey, SnapshotContent | None] = {}
        errors: list[OSError] = []
        for key, content in sorted(
            pending.items(), key=lambda item: item[1] is not None
        ):  # Delete first to free space.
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
            log.error("Cannot write the snapshot cache; retrying.", error=str(errors[0]), snapshots=len(failed))
        return failed if errors else None
