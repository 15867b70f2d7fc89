"""Recording of the changes to ZoneUnits and to settings in ZoneHistories.

Changes are collected in memory and written later, so the history cannot delay them. A checksum reveals those that
were lost in between.
"""

import asyncio
import math
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import reduce
from itertools import accumulate
from operator import xor
from typing import Any, Final

from cachetools import FIFOCache

from controllers.api.endpoint import EndpointRecordSet
from controllers.api.group import API_VERSION, ZONES
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_history import (
    MAX_RECENT_BYTES,
    ZONE_HISTORIES,
    Content,
    RecordChange,
    Revert,
    Revision,
    ZoneHistorySpec,
    archive_name,
    content_of,
    parse_history,
    record_checksum,
)
from controllers.api.zone_settings import Settings
from controllers.api.zone_sources import format_source
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.history.authors import Authors
from controllers.core.history.observer import Observer
from controllers.core.history.pending import Batch, Observation, ZoneState
from controllers.core.history.settings import describe_edits, read_settings
from controllers.core.state.inputs import CLASS_INDEX, CoreInformers, class_key_of, zone_key_of
from controllers.runtime.controller import Channel, Controller, Requeue, old_and_new
from controllers.runtime.writes import run_concurrently
from lib.base import system
from lib.base.model import encode_canonical
from lib.base.timestamp import format_micro_time, utc_now
from lib.kube.client import Client
from lib.kube.errors import KubeError, NotFound
from lib.kube.fencing import writes_allowed
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectKey, ObjectMeta

QUIET_S: Final = 0.3
"""A pause of this length ends a revision."""
MAX_DELAY_S: Final = 3.0
ARCHIVE_PAUSE_S: Final = 3.0
"""The pause after an archive is written. It has up to 512 KiB, and a burst of large changes would rewrite it for each one."""
SHUTDOWN_S: Final = 1.0
MAX_DELETED_SOURCES: Final = 2048


@dataclass(frozen=True, slots=True)
class _Stored:
    """A ZoneHistory as it was read. `spec` is None if it is missing or an earlier Zone's.

    `version` is empty if it is missing.
    """

    name: str
    spec: ZoneHistorySpec | None
    version: str


class HistoryRecorder:
    """The writer of ZoneHistories. Start it before the core controller, so that it sees every change."""

    def __init__(
        self,
        client: Client,
        informers: CoreInformers,
        endpoints: Informer[EndpointRecordSet] | None,
        reverts: Channel[tuple[ObjectKey, Revert]],
        *,
        trusts_users: bool = False,
    ) -> None:
        self._authors = Authors(trusts_users)
        self._observer = Observer(informers, self._authors, self._name_source)
        self._client, self._informers, self._endpoints, self._reverts = client, informers, endpoints, reverts
        self._deleted_sources: FIFOCache[ObjectKey, str] = FIFOCache(MAX_DELETED_SOURCES)
        """The records of a source outlast its EndpointRecordSet by some seconds."""
        self._zones: defaultdict[ObjectKey, ZoneState] = defaultdict(ZoneState)
        self._controller = Controller(
            "history",
            self._reconcile,
            workers=2,
            initial_cost=lambda key: len(self._zones[key].items),
            stop_grace_s=SHUTDOWN_S,
        )
        self._is_recording = False

    async def run(self) -> None:
        """Record changes until cancelled, and then try to store the remaining ones."""
        informers = self._informers
        subscriptions = [
            informers.zones.subscribe(self._observe_zone),
            informers.zone_classes.subscribe(self._observe_class, reads_status=False),
            informers.record_sets.subscribe(self._observe_record_set, reads_status=False),
            informers.zone_units.subscribe(self._observe_unit, reads_status=False),
            self._reverts.subscribe(self._observe_revert),
        ]
        if self._endpoints is not None:
            subscriptions.append(self._endpoints.subscribe(self._observe_endpoint, reads_status=False))
        self._is_recording = True
        try:
            await self._controller.run()
        finally:
            for unsubscribe in subscriptions:
                unsubscribe()
            if writes_allowed() and informers.all_units.listed.is_set():
                with suppress(KubeError, TimeoutError):
                    async with asyncio.timeout(SHUTDOWN_S):
                        await run_concurrently(self._flush(key) for key, each in self._zones.items() if each.pending)

    def _observe_zone(self, change: Change[Zone]) -> None:
        if change.old and (change.new is None or change.new.meta.uid != change.old.meta.uid):
            state = self._zones[change.key]
            state.pending.clear()
            state.settings = state.first_settings = None
            self._controller.enqueue(change.key)
        if change.new and (
            change.old is None or change.old.spec != change.new.spec or change.old.meta.uid != change.new.meta.uid
        ):
            self._observe_settings(change.new)

    def _observe_class(self, change: Change[ZoneClass]) -> None:
        if self._is_recording and change.new and (change.old is None or change.old.spec != change.new.spec):
            for zone in self._informers.zones.by_index(CLASS_INDEX, change.key):
                self._observe_settings(zone)

    def _observe_settings(self, zone: Zone) -> None:
        state, zone_class = self._zones[zone.key], self._informers.zone_classes.get(class_key_of(zone))
        old, new = state.settings, read_settings(zone, zone_class, state.settings or {})
        state.settings = new
        if old is None:
            state.first_settings = new
        elif old != new:
            for edit in describe_edits(self._authors, old, new, zone, zone_class):
                state.add_settings_edit(edit)
            self._controller.enqueue(zone.key)

    def _observe_revert(self, event: tuple[ObjectKey, Revert]) -> None:
        zone, revert = event
        self._zones[zone].add_revert(revert, QUIET_S)
        self._controller.queue.add_after(zone, QUIET_S)

    def _observe_endpoint(self, change: Change[EndpointRecordSet]) -> None:
        if change.old and change.new is None:
            self._deleted_sources[change.key] = _format_source(change.old.meta)

    def _name_source(self, endpoint: ObjectKey) -> str | None:
        found = self._endpoints.get(endpoint) if self._endpoints is not None else None
        return _format_source(found.meta) if found else self._deleted_sources.get(endpoint)

    def _observe_record_set(self, change: Change[RecordSet]) -> None:
        # A subscription starts with the existing RecordSets. No ZoneUnit will tell that a disabled one was deleted meanwhile.
        if not (self._is_recording or (change.new and change.new.deleting and change.new.spec.disabled)):
            return
        self._observer.remember(change)
        zone = zone_key_of(old_and_new(change)[-1])
        if self._informers.zones.get(zone) is None:
            return
        item = self._zones[zone].items.get(change.key)
        is_published = item is not None and not item.deletion_requested and not item.is_held_deletion
        if observation := self._observer.describe_unpublished(change, is_published=is_published):
            self._add(zone, [observation])
            if observation.stamp:  # No checksum tells a reader to wait for this change, so it must be stored soon.
                self._zones[zone].paused_until = 0.0

    def _add(self, zone: ObjectKey, observations: Sequence[Observation]) -> None:
        self._zones[zone].add(observations, QUIET_S, trusts_users=self._authors.trusts_users)
        self._controller.queue.add_after(zone, QUIET_S)

    def _observe_unit(self, change: Change[ZoneUnit]) -> None:
        zone = old_and_new(change)[-1].spec.zone.ref.key
        state = self._zones[zone]
        before, after = state.replace_items(
            change.old.spec.record_sets if change.old else (), change.new.spec.record_sets if change.new else ()
        )
        if not self._is_recording:  # A subscription starts with the existing ZoneUnits, whose items are not changes.
            self._controller.enqueue(zone)
            return
        observations = list(self._observer.compare(before, after, change.old))
        if observations or change.old is None or change.new is None:
            self._add(zone, observations)

    async def _reconcile(self, key: ObjectKey) -> Requeue | None:
        state = self._zones[key]
        if state.pending:
            complete_at = min(max(each.closes_at for each in state.pending), state.pending[0].opened_at + MAX_DELAY_S)
            remaining_s = max(complete_at, state.paused_until) - system.monotonic()
            if remaining_s > 0:
                return Requeue(remaining_s)
        with suppress(NotFound):  # The namespace was deleted.
            await self._flush(key)
        return None

    async def _flush(self, key: ObjectKey) -> None:
        """Append a zone's pending batches to its ZoneHistory. Raises KubeError, and then keeps them pending."""
        state, zone = self._zones[key], self._informers.zones.get(key)
        if zone is None or self._is_terminating(key.namespace):
            self._discard(key)
            return
        recent = await self._read(zone.meta, key.name)

        # If the write fails, its outcome is unknown, so the next attempt must look for a gap.
        is_continuous = recent.spec is not None and state.stored_version == recent.version
        state.stored_version = None
        overflows = state.overflows
        appended = await self._append_recent(zone.meta, recent, state) if is_continuous else None
        batches, version = appended or await self._rewrite(zone.meta, recent, state, is_continuous=is_continuous)

        state.pending = [batch for batch in state.pending if batch not in batches]
        if state.overflows == overflows:  # Otherwise a batch that follows this write may be lost.
            state.stored_version = version

    async def _append_recent(
        self, zone: ObjectMeta, recent: _Stored, state: ZoneState
    ) -> tuple[list[Batch], str] | None:
        """Store the pending batches, and return them with the new resourceVersion. Return None if they do not fit."""
        assert recent.spec is not None, "a continuous history exists"
        batches, settings = state.close_batches(recent.spec.time), state.settings
        spec: ZoneHistorySpec | None = recent.spec
        if batches:
            spec = await asyncio.to_thread(recent.spec.extend_recent, *_to_revisions(recent.spec, batches))
        if spec is None:
            return None
        spec = _with_settings(spec, settings)
        return batches, recent.version if spec is recent.spec else await self._write(zone, recent, spec)

    async def _rewrite(
        self, zone: ObjectMeta, recent: _Stored, state: ZoneState, *, is_continuous: bool
    ) -> tuple[list[Batch], str]:
        """Like `_append_recent`, but work on the whole history, so that it can be repaired, trimmed and archived."""
        archive = await self._read(zone, archive_name(zone.name))
        stored = await asyncio.to_thread(recent.spec.with_archive, archive.spec) if recent.spec else None
        spec = stored or ZoneHistorySpec()
        self._recover_settings(zone.key, spec, state)
        batches, settings = state.close_batches(spec.time), state.settings
        if not is_continuous:
            spec = await self._close_gap(stored, state, batches)
        if batches:
            spec = await asyncio.to_thread(spec.extend, *_to_revisions(spec, batches), self._is_deleted)
        spec = _with_settings(spec, settings)

        # After an interrupted write, the archive is ahead, and new revisions must not reuse its numbers.
        if recent.spec is not None and spec is stored and spec.revision == recent.spec.revision:
            return batches, recent.version
        if len(spec.log) > MAX_RECENT_BYTES:
            await self._write(zone, archive, spec)
            state.paused_until = system.monotonic() + ARCHIVE_PAUSE_S
            spec = spec.without_log()
        return batches, await self._write(zone, recent, spec)

    def _recover_settings(self, key: ObjectKey, stored: ZoneHistorySpec, state: ZoneState) -> None:
        """Add the edits that were made while no manager was running."""
        old, new, zone = stored.read_settings(), state.first_settings, self._informers.zones.get(key)
        state.first_settings = None
        if old is not None and new is not None and zone is not None:
            for edit in describe_edits(
                self._authors, old, new, zone, self._informers.zone_classes.get(class_key_of(zone))
            ):
                state.add_settings_edit(edit)

    def _is_terminating(self, namespace: str) -> bool:
        meta = self._informers.namespaces.get(ObjectKey("", namespace))
        return meta is not None and meta.deleting

    def _is_deleted(self, namespace: str) -> bool:
        return self._informers.namespaces.get(ObjectKey("", namespace)) is None

    def _discard(self, key: ObjectKey) -> None:
        state = self._zones[key]
        state.pending = []
        state.stored_version = None
        if not state.items and self._informers.zones.get(key) is None:
            del self._zones[key]

    async def _read(self, zone: ObjectMeta, name: str) -> _Stored:
        try:
            obj = await self._client.get(ZONE_HISTORIES, namespace=zone.namespace, name=name)
        except NotFound:
            return _Stored(name, None, "")
        return _Stored(name, parse_history(obj, zone), obj["metadata"]["resourceVersion"])

    async def _write(self, zone: ObjectMeta, old: _Stored, spec: ZoneHistorySpec) -> str:
        """Replace a ZoneHistory unless it has changed since it was read. Return the new resourceVersion."""
        written = await self._client.apply(ZONE_HISTORIES, _build_manifest(zone, old, spec), force=True)
        return str(written["metadata"]["resourceVersion"])

    async def _close_gap(
        self, stored: ZoneHistorySpec | None, state: ZoneState, batches: Sequence[Batch]
    ) -> ZoneHistorySpec:
        """Return a history that ends where `batches` begin. This is `stored` itself if no changes are missing."""
        records, checksum = await _records_before(list(state.items.values()), _changes_of(batches))
        if stored is None:
            return ZoneHistorySpec(checksum=checksum)
        spec = stored
        try:
            log = spec.decode()
        except ValueError:
            log = []
            spec = spec.model_copy(update={"log": "", "dropped": None})  # Start again, but keep the revision numbers.
        if spec.checksum == checksum:
            return spec
        # The time of a batch means that the batch is stored, so the recovered revision is never written without it.
        when = batches[0].time if batches else format_micro_time(utc_now())
        recovered = self._recover(spec, log, records, state.items, checksum, when)
        return await asyncio.to_thread(spec.extend, recovered, checksum, self._is_deleted)

    def _recover(
        self,
        spec: ZoneHistorySpec,
        log: list[Revision],
        records: Mapping[ObjectKey, Content | None],
        items: Mapping[ObjectKey, UnitRecordSet],
        checksum: int,
        when: str,
    ) -> list[Revision]:
        """Reconstruct the changes between the end of the log and `records`, after a crash or a restore."""

        def describe(key: ObjectKey, old: Content | None) -> Observation:
            return self._observer.describe(key, old, records.get(key), items.get(key))

        logged = {change.key: change.new for revision in log for change in revision.changes if change.is_published}
        found = [describe(key, old) for key, old in logged.items() if old != records.get(key)]
        missing = spec.checksum ^ checksum ^ _checksum_delta(each.change for each in found)
        # The other records are either older than the log or new. The checksum shows how many are new.
        get = self._informers.record_sets.get
        others = [key for key, content in records.items() if content and key not in logged]
        others.sort(key=lambda key: claim.meta.creation_timestamp if (claim := get(key)) else "", reverse=True)
        sums = list(accumulate((record_checksum(key, records[key]) for key in others), xor, initial=0))
        if missing in sums:
            found += [describe(key, None) for key in others[: sums.index(missing)]]
        recovered = ZoneState()
        recovered.add(found, math.inf, trusts_users=self._authors.trusts_users)
        revisions = [each.as_revision(number) for number, each in enumerate(recovered.pending, spec.revision + 1)]
        if not revisions or recovered.overflows:
            changes = tuple(each.change for each in found)
            revisions = [Revision(number=spec.revision + 1, time=when, changes=changes)]
        return [each.model_copy(update={"time": when, "incomplete": missing not in sums}) for each in revisions]


def _format_source(endpoint: ObjectMeta) -> str:
    return format_source(endpoint.key, endpoint.labels, endpoint.annotations)


def _with_settings(spec: ZoneHistorySpec, settings: Settings | None) -> ZoneHistorySpec:
    """Return `spec` itself if it has these settings already."""
    text = encode_canonical(settings).decode() if settings is not None else spec.settings
    return spec if text == spec.settings else spec.model_copy(update={"settings": text})


def _changes_of(batches: Iterable[Batch]) -> list[RecordChange]:
    return [change for batch in batches for change in batch.changes.values()]


def _to_revisions(spec: ZoneHistorySpec, batches: Sequence[Batch]) -> tuple[list[Revision], int]:
    """Return the revisions that follow `spec`, and the checksum after them."""
    revisions = [batch.as_revision(number) for number, batch in enumerate(batches, spec.revision + 1)]
    return revisions, spec.checksum ^ _checksum_delta(_changes_of(batches))


async def _records_before(
    items: list[UnitRecordSet], changes: list[RecordChange]
) -> tuple[dict[ObjectKey, Content | None], int]:
    """Return the records and their checksum as they were before `changes`."""
    records, checksum = {}, _checksum_delta(changes)
    for index, item in enumerate(items):
        records[item.key] = content_of(item)
        checksum ^= record_checksum(item.key, records[item.key])
        if index % 100 == 0:
            await asyncio.sleep(0)
    return records | {change.key: change.old for change in reversed(changes) if change.is_published}, checksum


def _checksum_delta(changes: Iterable[RecordChange]) -> int:
    return reduce(xor, (record_checksum(each.key, content) for each in changes for content in (each.old, each.new)), 0)


def _build_manifest(zone: ObjectMeta, old: _Stored, spec: ZoneHistorySpec) -> dict[str, Any]:
    owner = {"apiVersion": API_VERSION, "kind": ZONES.kind, "name": zone.name, "uid": zone.uid}
    metadata: dict[str, Any] = {"namespace": zone.namespace, "name": old.name, "ownerReferences": [owner]}
    if old.version:
        metadata["resourceVersion"] = old.version
    return {"apiVersion": API_VERSION, "kind": ZONE_HISTORIES.kind, "metadata": metadata, "spec": spec.dump()}
