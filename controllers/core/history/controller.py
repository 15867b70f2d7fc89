"""Recording of ZoneUnit changes in ZoneHistories.

Changes are collected in memory and written later, so the history cannot delay them. A checksum reveals those that
were lost in between.
"""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import reduce
from itertools import accumulate
from operator import xor
from typing import Any, Final

from controllers.api.endpoint import OWNER_NAME_LABEL, OWNER_NAMESPACE_LABEL
from controllers.api.group import API_VERSION, DNSSEC_LABEL, ZONES
from controllers.api.record_set import RecordSet
from controllers.api.update_key import DYNAMIC_LABEL, KEY_ANNOTATION
from controllers.api.zone import Zone
from controllers.api.zone_history import (
    DELETED_BY_ANNOTATION,
    MAX_REVISIONS,
    ZONE_HISTORIES,
    Content,
    RecordChange,
    Revision,
    ZoneHistorySpec,
    content_of,
    parse_history,
    record_checksum,
)
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.zoneunit.inputs import CoreInformers
from controllers.runtime.controller import Controller, Requeue, old_and_new
from controllers.runtime.writes import run_concurrently
from kube.client import Client
from kube.errors import KubeError, NotFound
from kube.fencing import writes_allowed
from kube.informer import Change
from kube.objects import ObjectKey, ObjectMeta
from kube.timestamp import format_micro_time, utc_now

QUIET_S: Final = 0.3
"""A pause of this length ends a revision."""
MAX_DELAY_S: Final = 3.0
SHUTDOWN_S: Final = 1.0
MAX_PENDING_CHANGES: Final = 20_000
MAX_SUPERSEDED: Final = 256
MAX_AUTHOR_CHARS: Final = 200


@dataclass(slots=True)
class _Batch:
    """A revision that is not stored yet. `time` identifies it, and the other times are monotonic."""

    time: str
    opened_at: float
    closes_at: float = 0.0
    changes: dict[ObjectKey, RecordChange] = field(default_factory=dict)


@dataclass(slots=True)
class _ZoneState:
    """`stored_version` is the ZoneHistory's resourceVersion, if it is known to end where `pending` begins."""

    items: dict[ObjectKey, UnitRecordSet] = field(default_factory=dict)
    pending: list[_Batch] = field(default_factory=list)
    stored_version: str | None = None

    def add(self, changes: Mapping[ObjectKey, RecordChange]) -> None:
        now, pending = time.monotonic(), self.pending
        if not pending or now >= pending[-1].closes_at or not pending[-1].changes.keys().isdisjoint(changes):
            pending.append(_Batch(format_micro_time(utc_now()), now))
        pending[-1].changes |= changes
        pending[-1].closes_at = now + QUIET_S
        while len(pending) > MAX_REVISIONS or sum(len(each.changes) for each in pending) > MAX_PENDING_CHANGES:
            del pending[0]
            self.stored_version = None


class HistoryRecorder:
    """The writer of ZoneHistories. Start it before the core controller, so that it sees every change."""

    def __init__(self, client: Client, informers: CoreInformers) -> None:
        self._client, self._informers = client, informers
        self._zones: defaultdict[ObjectKey, _ZoneState] = defaultdict(_ZoneState)
        self._superseded: dict[tuple[ObjectKey, int], ObjectMeta] = {}
        self._controller = Controller("history", self._reconcile, workers=2, stop_grace_s=SHUTDOWN_S)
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
            if writes_allowed() and informers.zone_units.listed.is_set():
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
            if len(self._superseded) > MAX_SUPERSEDED:
                del self._superseded[next(iter(self._superseded))]

    def _observe_unit(self, change: Change[ZoneUnit]) -> None:
        zone = old_and_new(change)[-1].spec.zone.ref.key
        state, changes = self._zones[zone], {}
        old, new = (unit.spec.record_sets if unit else () for unit in (change.old, change.new))
        before = {each.key: state.items.pop(each.key) for each in old if state.items.get(each.key) is each}
        before |= {each.key: state.items[each.key] for each in new if each.key in state.items}  # From another part.
        after = {each.key: each for each in new}
        state.items |= after
        for key, item in (before | after).items() if self._is_recording else ():
            if before.get(key) is not after.get(key):
                contents = content_of(before.get(key)), content_of(after.get(key))
                if contents[0] != contents[1]:
                    changes[key] = self._describe(key, *contents, item.observed_generation)
        if changes:
            state.add(changes)
        if changes or change.old is None or change.new is None:
            self._controller.queue.add_after(zone, QUIET_S)

    def _describe(self, key: ObjectKey, old: Content | None, new: Content | None, generation: int = 0) -> RecordChange:
        claim = self._informers.record_sets.get(key)
        meta = claim.meta if claim else ObjectMeta(key.name)
        if claim is None or (new and meta.generation != generation):
            meta = self._superseded.get((key, generation), meta)
        source = _find_source(meta)
        if new is None:
            author = meta.annotations.get(DELETED_BY_ANNOTATION, source or "")
        else:
            changed = {name for name in new if old is None or old.get(name) != new[name]}
            author = next((name for name, fields in meta.spec_managers if not changed.isdisjoint(fields)), "")
        return RecordChange(
            namespace=key.namespace,
            record_set=key.name,
            author=author[:MAX_AUTHOR_CHARS],
            source=source and source[:MAX_AUTHOR_CHARS],
            old=old,
            new=new,
        )

    async def _reconcile(self, key: ObjectKey) -> Requeue | None:
        if pending := self._zones[key].pending:
            remaining_s = min(pending[-1].closes_at, pending[0].opened_at + MAX_DELAY_S) - time.monotonic()
            if remaining_s > 0:
                return Requeue(remaining_s)
        with suppress(NotFound):  # The namespace was deleted.
            await self._flush(key)
        return None

    async def _flush(self, key: ObjectKey) -> None:
        state, zone = self._zones[key], self._informers.zones.get(key)
        namespace = self._informers.namespaces.get(ObjectKey("", key.namespace))
        if zone is None or (namespace and namespace.deleting):
            state.pending, state.stored_version = [], None
            if not state.items:
                del self._zones[key]
            return
        obj = None
        with suppress(NotFound):
            obj = await self._client.get(ZONE_HISTORIES, namespace=key.namespace, name=key.name)
        version, stored = obj["metadata"]["resourceVersion"] if obj else "", parse_history(obj, zone.meta)
        spec = stored or ZoneHistorySpec()
        if spec.time in (times := [each.time for each in state.pending]):  # A write succeeded despite an error.
            del state.pending[: times.index(spec.time) + 1]
        batches, revisions, checksum = list(state.pending), [], spec.checksum
        for batch in batches:
            batch.closes_at = 0.0
        changes = [change for batch in batches for change in batch.changes.values()]
        # `add` resets the version to None if it drops a batch during the write.
        is_continuous, state.stored_version = stored is not None and state.stored_version == version, ""
        if not is_continuous:
            records, checksum = await _records_before(list(state.items.values()), changes)
            try:
                log = spec.decode()
            except ValueError:
                spec, log = spec.model_copy(update={"log": ""}), []
            if stored and checksum != spec.checksum:
                when = batches[0].time if batches else format_micro_time(utc_now())
                revisions.append(self._recover(spec, log, records, checksum, when))
        for number, batch in enumerate(batches, spec.revision + len(revisions) + 1):
            revisions.append(Revision(number=number, time=batch.time, changes=tuple(batch.changes.values())))
        if revisions or spec is not stored:
            spec = await asyncio.to_thread(spec.extend, revisions, checksum ^ _checksum_delta(changes))
            obj = await self._client.apply(ZONE_HISTORIES, _build_manifest(zone.meta, version, spec), force=True)
            version = obj["metadata"]["resourceVersion"]
        written = set(map(id, batches))
        state.pending = [each for each in state.pending if id(each) not in written]
        state.stored_version = version if state.stored_version == "" else None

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


def _find_source(meta: ObjectMeta) -> str | None:
    if OWNER_NAME_LABEL in meta.labels:
        return f"EndpointRecordSet {meta.labels.get(OWNER_NAMESPACE_LABEL)}/{meta.labels[OWNER_NAME_LABEL]}"
    if DYNAMIC_LABEL in meta.labels:
        return f"update-key/{meta.annotations.get(KEY_ANNOTATION, '')}"
    if DNSSEC_LABEL in meta.labels:
        return "DNSSEC signing"
    return "its owner object" if meta.owner_uids else None


def _build_manifest(zone: ObjectMeta, version: str, spec: ZoneHistorySpec) -> dict[str, Any]:
    owner = {"apiVersion": API_VERSION, "kind": ZONES.kind, "name": zone.name, "uid": zone.uid}
    metadata = {**zone.key._asdict(), "ownerReferences": [owner], **({"resourceVersion": version} if version else {})}
    return {"apiVersion": API_VERSION, "kind": ZONE_HISTORIES.kind, "metadata": metadata, "spec": spec.dump()}
