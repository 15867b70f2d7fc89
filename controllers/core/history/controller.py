"""Recording of ZoneUnit changes in ZoneHistories.

Changes are collected in memory and written later, so the history cannot delay them. A checksum reveals those that
were lost in between.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import reduce
from itertools import accumulate
from operator import xor
from typing import Any, Final

from cachetools import FIFOCache

from controllers.api.derived import Derivation, find_derivation
from controllers.api.endpoint_group import OWNER_NAME_LABEL, source_endpoint
from controllers.api.group import API_VERSION, CHANGED_BY_ANNOTATION, DELETED_BY_ANNOTATION, ZONES
from controllers.api.record_set import RecordSet, proxy_decision_of
from controllers.api.update_key import DYNAMIC_LABEL, KEY_ANNOTATION
from controllers.api.zone import Zone
from controllers.api.zone_history import (
    MAX_RECENT_BYTES,
    MAX_REVISIONS,
    ZONE_HISTORIES,
    Content,
    RecordChange,
    Revision,
    ZoneHistorySpec,
    archive_name,
    content_of,
    parse_history,
    record_checksum,
)
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.declaration.eviction import is_claim_evicted
from controllers.core.state.inputs import CoreInformers, zone_key_of
from controllers.runtime.controller import Controller, Requeue, old_and_new
from controllers.runtime.writes import run_concurrently
from lib.base import system
from lib.base.timestamp import format_micro_time, utc_now
from lib.kube.client import Client
from lib.kube.errors import KubeError, NotFound
from lib.kube.fencing import writes_allowed
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey, ObjectMeta

QUIET_S: Final = 0.3
"""A pause of this length ends a revision."""
MAX_DELAY_S: Final = 3.0
ARCHIVE_PAUSE_S: Final = 3.0
"""The pause after an archive is written. It has up to 512 KiB, and a burst of large changes would rewrite it for each one."""
SHUTDOWN_S: Final = 1.0
MAX_PENDING_CHANGES: Final = 20_000
MAX_SUPERSEDED: Final = 256
MAX_AUTHOR_CHARS: Final = 200
_USER_PREFIXES: Final = ("token:", "sso:")


@dataclass(slots=True, eq=False)
class _Batch:
    """A revision that is not stored yet. `time` identifies it, and the other times are monotonic."""

    time: str
    opened_at: float
    closes_at: float = 0.0
    changes: dict[ObjectKey, RecordChange] = field(default_factory=dict)

    def accepts(self, changes: Mapping[ObjectKey, RecordChange], now: float) -> bool:
        """Return whether `changes` belong in this revision, which has at most one change per RecordSet."""
        return now < self.closes_at and self.changes.keys().isdisjoint(changes)


@dataclass(slots=True)
class _ZoneState:
    """The current ZoneUnit items of a zone, and the changes that are not stored yet.

    Attributes:
        stored_version: The ZoneHistory's resourceVersion, if it is known to end where `pending` begins.
        overflows: The number of batches that were dropped from `pending` to bound its size.
        paused_until: The monotonic time before which nothing is written, except at shutdown.
    """

    items: dict[ObjectKey, UnitRecordSet] = field(default_factory=dict)
    pending: list[_Batch] = field(default_factory=list)
    stored_version: str | None = None
    overflows: int = 0
    paused_until: float = 0.0

    def replace_items(
        self, old: Sequence[UnitRecordSet], new: Sequence[UnitRecordSet]
    ) -> tuple[dict[ObjectKey, UnitRecordSet], dict[ObjectKey, UnitRecordSet]]:
        """Replace the items of one ZoneUnit part, and return them as they were before and after."""
        before = {}
        # After a restore, two parts can list one RecordSet. The part that changed last provides its item.
        for item in old:
            if self.items.get(item.key) is item:
                before[item.key] = self.items.pop(item.key)
        for item in new:
            if item.key in self.items:
                before[item.key] = self.items[item.key]
        after = {item.key: item for item in new}
        self.items |= after
        return before, after

    def add(self, changes: Mapping[ObjectKey, RecordChange]) -> None:
        now, pending = system.monotonic(), self.pending
        if not pending or not pending[-1].accepts(changes, now):
            pending.append(_Batch(format_micro_time(utc_now()), now))
        pending[-1].changes |= changes
        pending[-1].closes_at = now + QUIET_S
        while len(pending) > MAX_REVISIONS or sum(len(each.changes) for each in pending) > MAX_PENDING_CHANGES:
            del pending[0]
            self.overflows += 1
            self.stored_version = None

    def close_batches(self, stored_time: str) -> list[_Batch]:
        """Close and return the batches after the latest stored revision, whose time is `stored_time`."""
        times = [batch.time for batch in self.pending]
        if stored_time in times:  # An earlier write succeeded although it reported an error.
            del self.pending[: times.index(stored_time) + 1]
        for batch in self.pending:
            batch.closes_at = 0.0  # Changes that arrive during the write start a new batch.
        return list(self.pending)


@dataclass(frozen=True, slots=True)
class _Stored:
    """A ZoneHistory as it was read. `spec` is None if it is missing or an earlier Zone's.

    `version` is empty if it is missing.
    """

    name: str
    spec: ZoneHistorySpec | None
    version: str


class HistoryRecorder:
    """The writer of ZoneHistories. Start it before the core controller, so that it sees every change.

    Set `trusts_users` only if the API server writes CHANGED_BY_ANNOTATION. In a cluster, any tenant can.
    """

    def __init__(self, client: Client, informers: CoreInformers, *, trusts_users: bool = False) -> None:
        self._trusts_users = trusts_users
        self._client, self._informers = client, informers
        self._zones: defaultdict[ObjectKey, _ZoneState] = defaultdict(_ZoneState)
        self._superseded: FIFOCache[tuple[ObjectKey, int], ObjectMeta] = FIFOCache(MAX_SUPERSEDED)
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
        subscriptions = (
            informers.zones.subscribe(self._observe_zone),
            informers.record_sets.subscribe(self._observe_record_set),
            informers.zone_units.subscribe(self._observe_unit),
        )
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
            self._zones[change.key].pending.clear()
            self._controller.enqueue(change.key)

    def _observe_record_set(self, change: Change[RecordSet]) -> None:
        """Remember recent authors, because a RecordSet can change again before its ZoneUnit is observed."""
        if change.old and (change.new is None or change.new.meta.generation != change.old.meta.generation):
            self._superseded[change.key, change.old.meta.generation] = change.old.meta

    def _observe_unit(self, change: Change[ZoneUnit]) -> None:
        zone = old_and_new(change)[-1].spec.zone.ref.key
        state = self._zones[zone]
        before, after = state.replace_items(
            change.old.spec.record_sets if change.old else (), change.new.spec.record_sets if change.new else ()
        )
        if not self._is_recording:  # A subscription starts with the existing ZoneUnits, whose items are not changes.
            self._controller.enqueue(zone)
            return
        changes = self._compare(before, after)
        if changes:
            state.add(changes)
        if changes or change.old is None or change.new is None:
            self._controller.queue.add_after(zone, QUIET_S)

    def _compare(
        self, before: dict[ObjectKey, UnitRecordSet], after: dict[ObjectKey, UnitRecordSet]
    ) -> dict[ObjectKey, RecordChange]:
        changes = {}
        for key, item in (before | after).items():
            if before.get(key) is after.get(key):
                continue  # The parser reuses unchanged items.
            old, new = content_of(before.get(key)), content_of(after.get(key))
            if old != new:
                change = self._describe(key, old, new, item.observed_generation)
                changes[key] = change.model_copy(update={"tenant": item.tenant_namespace})
        return changes

    def _find_remover(self, claim: RecordSet | None, meta: ObjectMeta, source: str | None, *, is_disabled: bool) -> str:
        if claim is not None and self._is_evicted(claim):
            return "eviction"
        if is_disabled:
            return _find_editor(meta, {}, {"disabled": True})
        return meta.annotations.get(DELETED_BY_ANNOTATION, source or "")

    def _find_metadata(
        self, key: ObjectKey, claim: RecordSet | None, generation: int, *, is_removal: bool
    ) -> ObjectMeta:
        """Return the metadata that a RecordSet had when it was changed, or else the latest that is known."""
        if claim is None:
            return self._superseded.get((key, generation), ObjectMeta(key.name))
        if is_removal or claim.meta.generation == generation:
            return claim.meta
        return self._superseded.get((key, generation), claim.meta)

    def _describe(self, key: ObjectKey, old: Content | None, new: Content | None, generation: int = 0) -> RecordChange:
        claim = self._informers.record_sets.get(key)
        meta = self._find_metadata(key, claim, generation, is_removal=not new)
        is_local = claim is None or zone_key_of(claim).namespace == key.namespace
        derivation = find_derivation(meta.labels, (new or old or {})["type"], is_local=is_local)
        source = _find_source(meta, derivation)
        is_disabled = new is None and _is_disabled(claim)
        if new is None:
            author = self._find_remover(claim, meta, source, is_disabled=is_disabled)
            user = self._find_user(meta, is_requested=is_disabled or meta.deleting)
        else:
            is_requested = meta.generation == generation
            author = _find_editor(meta, old or {}, new) if derivation is None else source or ""
            user = self._find_user(meta, is_requested=is_requested)
            if self._trusts_users and not is_requested:
                author = ""  # The metadata describes another edit, which may be another user's.
        return RecordChange(
            namespace=key.namespace,
            record_set=key.name,
            author="" if self._resembles_user(author) else author[:MAX_AUTHOR_CHARS],
            user=user,
            source=source and source[:MAX_AUTHOR_CHARS],
            old=old,
            new=new,
            disabled=is_disabled or None,
            proxied=(new is None and _has_chosen_proxy(claim)) or None,
        )

    def _find_user(self, meta: ObjectMeta, *, is_requested: bool) -> str | None:
        """Return the authenticated user who last wrote a RecordSet, but only if that write requested the change."""
        if not self._trusts_users or not is_requested:
            return None
        user = meta.annotations.get(CHANGED_BY_ANNOTATION)
        return user and user[:MAX_AUTHOR_CHARS]

    def _resembles_user(self, author: str) -> bool:
        """Return whether a name that a client has chosen could be taken for an authenticated one.

        A user can leave any field manager on a RecordSet, under which a later change by the owner may appear.
        """
        if self._trusts_users:
            return ":" in author or not author.isascii()
        return author.startswith(_USER_PREFIXES)

    def _is_evicted(self, claim: RecordSet) -> bool:
        zone = self._informers.zones.get(zone_key_of(claim))
        return zone is not None and is_claim_evicted(claim, zone, self._informers.directory.included_zone(zone))

    async def _reconcile(self, key: ObjectKey) -> Requeue | None:
        state = self._zones[key]
        if state.pending:
            complete_at = min(state.pending[-1].closes_at, state.pending[0].opened_at + MAX_DELAY_S)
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
        self, zone: ObjectMeta, recent: _Stored, state: _ZoneState
    ) -> tuple[list[_Batch], str] | None:
        """Store the pending batches, and return them with the new resourceVersion. Return None if they do not fit."""
        assert recent.spec is not None, "a continuous history exists"
        batches = state.close_batches(recent.spec.time)
        if not batches:
            return batches, recent.version
        spec = await asyncio.to_thread(recent.spec.extend_recent, *_to_revisions(recent.spec, batches))
        if spec is None:
            return None
        return batches, await self._write(zone, recent, spec)

    async def _rewrite(
        self, zone: ObjectMeta, recent: _Stored, state: _ZoneState, *, is_continuous: bool
    ) -> tuple[list[_Batch], str]:
        """Like `_append_recent`, but work on the whole history, so that it can be repaired, trimmed and archived."""
        archive = await self._read(zone, archive_name(zone.name))
        stored = await asyncio.to_thread(recent.spec.with_archive, archive.spec) if recent.spec else None
        spec = stored or ZoneHistorySpec()
        batches = state.close_batches(spec.time)
        if not is_continuous:
            spec = await self._close_gap(stored, state, batches)
        if batches:
            spec = await asyncio.to_thread(spec.extend, *_to_revisions(spec, batches), self._is_deleted)

        # After an interrupted write, the archive is ahead, and new revisions must not reuse its numbers.
        if recent.spec is not None and spec is stored and spec.revision == recent.spec.revision:
            return batches, recent.version
        if len(spec.log) > MAX_RECENT_BYTES:
            await self._write(zone, archive, spec)
            state.paused_until = system.monotonic() + ARCHIVE_PAUSE_S
            spec = spec.without_log()
        return batches, await self._write(zone, recent, spec)

    def _is_terminating(self, namespace: str) -> bool:
        meta = self._informers.namespaces.get(ObjectKey("", namespace))
        return meta is not None and meta.deleting

    def _is_deleted(self, namespace: str) -> bool:
        return self._informers.namespaces.get(ObjectKey("", namespace)) is None

    def _discard(self, key: ObjectKey) -> None:
        state = self._zones[key]
        state.pending = []
        state.stored_version = None
        if not state.items:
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
        self, stored: ZoneHistorySpec | None, state: _ZoneState, batches: Sequence[_Batch]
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
        recovered = self._recover(spec, log, records, checksum, when)
        return await asyncio.to_thread(spec.extend, [recovered], checksum, self._is_deleted)

    def _recover(
        self,
        spec: ZoneHistorySpec,
        log: list[Revision],
        records: Mapping[ObjectKey, Content | None],
        checksum: int,
        when: str,
    ) -> Revision:
        """Reconstruct the changes between the end of the log and `records`, after a crash or a restore."""
        logged = {change.key: change.new for revision in log for change in revision.changes}
        changes = [self._describe(key, old, records.get(key)) for key, old in logged.items() if old != records.get(key)]
        missing = spec.checksum ^ checksum ^ _checksum_delta(changes)
        # The other records are either older than the log or new. The checksum shows how many are new.
        get = self._informers.record_sets.get
        others = [key for key, content in records.items() if content and key not in logged]
        others.sort(key=lambda key: claim.meta.creation_timestamp if (claim := get(key)) else "", reverse=True)
        sums = list(accumulate((record_checksum(key, records[key]) for key in others), xor, initial=0))
        if missing in sums:
            changes += [self._describe(key, None, records[key]) for key in others[: sums.index(missing)]]
        return Revision(number=spec.revision + 1, time=when, changes=tuple(changes), incomplete=missing not in sums)


def _changes_of(batches: Iterable[_Batch]) -> list[RecordChange]:
    return [change for batch in batches for change in batch.changes.values()]


def _to_revisions(spec: ZoneHistorySpec, batches: Sequence[_Batch]) -> tuple[list[Revision], int]:
    """Return the revisions that follow `spec`, and the checksum after them."""
    revisions = [
        Revision(number=number, time=batch.time, changes=tuple(batch.changes.values()))
        for number, batch in enumerate(batches, spec.revision + 1)
    ]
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
    return records | {change.key: change.old for change in reversed(changes)}, checksum


def _checksum_delta(changes: Iterable[RecordChange]) -> int:
    return reduce(xor, (record_checksum(each.key, content) for each in changes for content in (each.old, each.new)), 0)


def _is_disabled(claim: RecordSet | None) -> bool:
    return claim is not None and bool(claim.spec.disabled) and not claim.deleting


def _has_chosen_proxy(claim: RecordSet | None) -> bool:
    decision = proxy_decision_of(claim) if claim is not None else None
    return decision is not None and decision.proxied


def _find_editor(meta: ObjectMeta, old: Content, new: Content) -> str:
    """Return a field manager that owns one of the changed fields, or "". Clients choose this name themselves."""
    changed = {name for name in new if old.get(name) != new[name]}
    return next((name for name, fields in meta.spec_managers if not changed.isdisjoint(fields)), "")


def _find_source(meta: ObjectMeta, derivation: Derivation | None) -> str | None:
    if OWNER_NAME_LABEL in meta.labels:
        return f"EndpointRecordSet {source_endpoint(meta.labels, meta.annotations)}"
    if DYNAMIC_LABEL in meta.labels:
        return f"update-key/{meta.annotations.get(KEY_ANNOTATION, '')}"
    if derivation is not None:
        return derivation.describe_origin(meta.namespace, meta.annotations)
    return "its owner object" if meta.owner_uids else None


def _build_manifest(zone: ObjectMeta, old: _Stored, spec: ZoneHistorySpec) -> dict[str, Any]:
    owner = {"apiVersion": API_VERSION, "kind": ZONES.kind, "name": zone.name, "uid": zone.uid}
    metadata: dict[str, Any] = {"namespace": zone.namespace, "name": old.name, "ownerReferences": [owner]}
    if old.version:
        metadata["resourceVersion"] = old.version
    return {"apiVersion": API_VERSION, "kind": ZONE_HISTORIES.kind, "metadata": metadata, "spec": spec.dump()}
