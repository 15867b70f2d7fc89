"""Updates to HostedZone `status.servers`.

Each server applies its own entry with its own field manager, and prunes the entries of servers that are gone.
"""

import hashlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import Any, Final

import structlog

from lib.base.timestamp import format_time, parse_time, utc_now
from lib.kube.client import Client
from lib.kube.errors import BadRequest, Conflict, Invalid, NotFound
from lib.kube.objects import ObjectKey
from lib.kube.workqueue import WorkerPool
from lib.zonemodel.hosted_zone import ServerState, ServerStatus
from server.sources.hosted.manifest import HOSTED_ZONES, Manifest

MAX_ENTRIES: Final = 32
STALE_AFTER: Final = timedelta(minutes=10)
_WORKERS: Final = 8
_MAX_FIELD_MANAGER_LENGTH: Final = 128
_EARLIEST: Final = datetime.min.replace(tzinfo=UTC)
"""An entry with an invalid timestamp counts as the oldest."""
_MAX_MESSAGE_LENGTH: Final = 2048

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class StatusReport:
    """The serial and digest being served for a HostedZone, and the state of its latest generation."""

    generation: int
    serial: int
    digest: str
    state: ServerState
    message: str = ""
    notifications: int | None = None
    missing_keys: tuple[str, ...] | None = None


class StatusReporter:
    """The writer of this server's status entries. `get_manifest` reads from the informer cache."""

    def __init__(self, client: Client, name: str, get_manifest: Callable[[ObjectKey], Manifest | None]) -> None:
        self._client = client
        self._name = name
        self._manager = field_manager(name)
        self._get_manifest = get_manifest
        self._reports: dict[ObjectKey, StatusReport] = {}
        self._written: set[ObjectKey] = set()
        self._queue = WorkerPool("report", self._write_status)

    def report(self, key: ObjectKey, report: StatusReport) -> bool:
        """Queue a status update, truncating a long message. Return whether the report changed."""
        truncated = replace(report, message=report.message[:_MAX_MESSAGE_LENGTH])
        changed = self._reports.get(key) != truncated
        self._reports[key] = truncated
        self._queue.add(key)
        return changed

    def forget(self, key: ObjectKey) -> None:
        """Discard the state of a deleted HostedZone."""
        self._reports.pop(key, None)
        self._written.discard(key)

    def forget_writes(self) -> None:
        """Check every entry again, because a restore can discard a write without an event."""
        for key in self._written:
            self._queue.add(key)
        self._written.clear()

    async def run(self) -> None:
        await self._queue.run(_WORKERS)

    async def _write_status(self, key: ObjectKey) -> None:
        manifest, report = self._get_manifest(key), self._reports.get(key)
        if manifest is None or report is None:
            return
        own = next((entry for entry in manifest.servers if entry.name == self._name), None)
        if own is not None and _to_report(own) == report:
            return
        try:
            obj = await self._client.apply(
                HOSTED_ZONES,
                self._build_apply_body(key, report),
                manager=self._manager,
                force=True,
                subresource="status",
            )
        except NotFound:
            return
        restored = own is None and key in self._written
        self._written.add(key)
        if not restored and (own is None or own.digest != report.digest):
            await self._prune(key, obj, report.digest)

    def _build_apply_body(self, key: ObjectKey, report: StatusReport) -> dict[str, Any]:
        entry = ServerStatus(
            name=self._name,
            observed_generation=report.generation,
            serial=report.serial,
            digest=report.digest,
            state=report.state,
            message=report.message,
            notifications=report.notifications,
            missing_keys=report.missing_keys,
            last_transition_time=format_time(utc_now()),
        )
        return {
            "apiVersion": HOSTED_ZONES.api_version,
            "kind": HOSTED_ZONES.kind,
            "metadata": {"namespace": key.namespace, "name": key.name},
            "status": {"servers": [entry.dump()]},
        }

    async def _prune(self, key: ObjectKey, obj: dict[str, Any], digest: str) -> None:
        entries = (obj.get("status") or {}).get("servers") or []
        try:
            servers = [ServerStatus.model_validate(entry) for entry in entries]
        except ValueError:
            return  # Do not prune a list that cannot be parsed.
        if not (indexes := find_stale_entries(servers, self._name, digest, utc_now())):
            return
        try:
            operations = _build_removal_patch(entries, indexes)
            await self._client.patch_json(
                HOSTED_ZONES, operations, name=key.name, namespace=key.namespace, subresource="status"
            )
        except Invalid, Conflict, BadRequest, NotFound:
            return  # The list changed concurrently. Pruning is retried with the next snapshot.
        log.info(
            "Removed stale server entries from HostedZone status.",
            key=str(key),
            servers=[servers[index].name for index in indexes],
        )


def find_stale_entries(servers: Sequence[ServerStatus], own: str, digest: str, now: datetime) -> list[int]:
    """Return the indexes of the status entries to prune.

    An entry is stale if its digest differs and it is older than STALE_AFTER, or if it is among the oldest beyond
    MAX_ENTRIES. A live server restores its pruned entry without pruning others, so the list converges even with
    more than MAX_ENTRIES live servers.
    """
    others = [(index, entry) for index, entry in enumerate(servers) if entry.name != own]
    since = {index: parse_time(entry.last_transition_time) or _EARLIEST for index, entry in others}
    stale = {index for index, entry in others if entry.digest != digest and now - since[index] > STALE_AFTER}
    excess = len(servers) - len(stale) - MAX_ENTRIES
    if excess > 0:
        stale.update(sorted(since.keys() - stale, key=since.__getitem__)[:excess])
    return sorted(stale)


def field_manager(name: str) -> str:
    """Return a server's field manager name, truncated with a hash suffix if it is too long."""
    manager = f"dns-api-server-{name}"
    if len(manager) <= _MAX_FIELD_MANAGER_LENGTH:
        return manager
    return f"{manager[: _MAX_FIELD_MANAGER_LENGTH - 17]}-{hashlib.sha256(name.encode()).hexdigest()[:16]}"


def _build_removal_patch(servers: Sequence[Mapping[str, Any]], indexes: Sequence[int]) -> list[dict[str, Any]]:
    """Build a JSON patch that removes the entries if unchanged, in reverse order so that indexes stay valid."""
    operations: list[dict[str, Any]] = []
    for index in sorted(indexes, reverse=True):
        path = f"/status/servers/{index}"
        operations.append({"op": "test", "path": path, "value": servers[index]})
        operations.append({"op": "remove", "path": path})
    return operations


def _to_report(entry: ServerStatus) -> StatusReport:
    return StatusReport(
        entry.observed_generation,
        entry.serial,
        entry.digest,
        entry.state,
        entry.message,
        entry.notifications,
        entry.missing_keys,
    )
