"""The RecordSets that have disappeared since the deletion of their Zone began, so that an undeletion can recreate them.

A Zone can stay terminating for hours, for example while resolvers cache its delegation. Its RecordSets are gone within
seconds. The CLI and the console therefore copy the RecordSets into an annotation of the Zone before they delete them.
For a deletion by another tool, the zone's history has the values, but no labels or annotations.
"""

import base64
import zlib
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

import orjson

from controllers.api.condition import ConditionType
from controllers.api.group import API_VERSION, RECORD_SETS, REMOVED_RECORDS_ANNOTATION, ZONES
from controllers.api.proxy import declare_proxy
from controllers.api.zone_history import ZONE_HISTORIES, RecordChange
from dns_api.operations.history.reading import read_history
from dns_api.operations.history.targets import Target, rewind
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.manifests import without, zone_ref_key
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import get_optional, is_partial
from dns_api.operations.read.store import Record
from lib.base.timestamp import parse_time
from lib.kube.client import Client
from lib.kube.errors import Forbidden, Invalid, NotFound, ResourceNotServed
from lib.kube.objects import Manifest, ObjectKey

_MAX_ANNOTATION_BYTES: Final = 192 * 1024
"""Kubernetes allows 256 KiB for all annotations of an object."""
_MAX_JSON_BYTES: Final = 64 * 2**20
_KEPT_METADATA: Final = ("namespace", "name", "labels", "annotations", "ownerReferences")


@dataclass(frozen=True, slots=True)
class RemovedRecords:
    """What is known about the RecordSets of a terminating Zone.

    Attributes:
        manifests: The RecordSets that were deleted, or were about to be. Some may still exist.
        unpublished: Those among them that published nothing, for example because another RecordSet had the name.
        total: The number of RecordSets when the deletion began, if they were too many to copy.
        is_complete: False if neither the annotation nor the history covers the whole deletion.
        is_from_history: Whether RecordSets were deleted, and only the history has them.
    """

    manifests: dict[ObjectKey, Manifest]
    unpublished: frozenset[ObjectKey] = frozenset()
    total: int = 0
    is_complete: bool = True
    is_from_history: bool = False


async def remember_records(client: Client, zone: StoredZone, records: Sequence[Record], *, are_erased: bool) -> None:
    """Copy RecordSets into an annotation of their Zone, which has just been deleted. Raises KubeError."""
    readable = [each for each in records if not is_partial(each.manifest)]
    # Undeletion must not adopt a record that someone else has created at the provider since ours was erased.
    manifests = [
        _copy(each.with_declared_proxy().manifest, omitted=("adoption",) if are_erased else ()) for each in readable
    ]
    unpublished = [each.key._asdict() for each in readable if not each.conditions.is_true(ConditionType.PROGRAMMED)]
    text = _encode({"uid": zone.meta.uid, "recordSets": manifests, "unpublished": unpublished})
    if len(text) > _MAX_ANNOTATION_BYTES:
        text = _encode({"uid": zone.meta.uid, "total": len(records)})
    with suppress(Forbidden, Invalid, NotFound):  # Undeletion then relies on the history.
        patch = {"metadata": {"annotations": {REMOVED_RECORDS_ANNOTATION: text}}}
        await client.patch_merge(ZONES, patch, **zone.key._asdict())


def _copy(manifest: Manifest, omitted: Sequence[str] = ()) -> Manifest:
    metadata = {name: manifest["metadata"][name] for name in _KEPT_METADATA if name in manifest["metadata"]}
    spec = without(manifest["spec"], *omitted)
    return {"apiVersion": API_VERSION, "kind": RECORD_SETS.kind, "metadata": metadata, "spec": spec}


def _encode(content: Manifest) -> str:
    return base64.b64encode(zlib.compress(orjson.dumps(content))).decode()


def _read_annotation(zone: StoredZone) -> RemovedRecords | None:
    """Return None if the annotation is missing or damaged, or was copied from an earlier Zone."""
    with suppress(LookupError, TypeError, ValueError, zlib.error):
        compressed = base64.b64decode(zone.meta.annotations[REMOVED_RECORDS_ANNOTATION])
        content = orjson.loads(zlib.decompressobj().decompress(compressed, _MAX_JSON_BYTES))
        if content["uid"] != zone.meta.uid:
            return None
        if "total" in content:
            return RemovedRecords({}, total=int(content["total"]), is_complete=False)
        # Whoever can edit the Zone can write the annotation, so it must not create anything in other zones.
        own = (_copy(each) for each in content["recordSets"] if zone_ref_key(each) == zone.key)
        unpublished = frozenset(ObjectKey(**each) for each in content["unpublished"])
        return RemovedRecords({ObjectKey.parse(each): each for each in own}, unpublished)
    return None


async def find_removed_records(client: Client, zone: StoredZone) -> RemovedRecords:
    """Return the RecordSets that were deleted with or after a terminating Zone. Raises KubeError."""
    copied = _read_annotation(zone) or RemovedRecords({}, is_complete=False)
    began = parse_time(zone.meta.deletion_timestamp or "")
    assert began is not None, "the Zone is terminating"
    if copied.is_complete:
        # The timestamp is rounded down to a second, which can include a record that was deleted on purpose just before.
        began += timedelta(seconds=1)
    deletions, has_history = await _read_deletions(client, zone, began)
    manifests = {key: _from_history(zone, key, each) for key, each in deletions.items()} | copied.manifests
    waiting = {key for key, each in deletions.items() if each.is_waiting}
    is_from_history = bool(deletions) and not copied.is_complete
    return RemovedRecords(
        manifests, copied.unpublished | waiting, copied.total, copied.is_complete or has_history, is_from_history
    )


async def _read_deletions(client: Client, zone: StoredZone, began: datetime) -> tuple[dict[ObjectKey, Target], bool]:
    """Return the hand-written RecordSets that were deleted since `began`, and whether the history has all of them."""
    try:
        history = await read_history(client, zone.key)
        if await get_optional(client, ZONE_HISTORIES, zone.key) is None:
            return {}, False
    except CommandError, Forbidden, ResourceNotServed:
        return {}, False
    later = [each for each in history.revisions if (parse_time(each.time) or began) >= began]
    last_changes = {change.key: change for each in later for change in each.changes}
    sources = history.sources_at(history.latest)
    deletions = rewind([each for key, each in last_changes.items() if _is_deletion(each) and key not in sources])
    before = max((each.number for each in history.revisions if each not in later), default=0)
    has_gap = any(each.incomplete for each in later) or any(each > before for each in history.dropped.values())
    return deletions, history.is_current and not has_gap


def _is_deletion(change: RecordChange) -> bool:
    return change.new is None if change.is_published else change.after is None


def _from_history(zone: StoredZone, key: ObjectKey, deleted: Target) -> Manifest:
    ref = {"name": zone.key.name} if key.namespace == zone.key.namespace else zone.key._asdict()
    spec = {"zoneRef": ref, "provider": zone.spec.provider.dump(), **(deleted.content or {})}
    if deleted.proxied:
        spec = declare_proxy(spec)
    if deleted.disabled:
        spec["disabled"] = True
    notes = {name: text for name, text in deleted.notes.items() if text}
    entries = {name: value for name, value in (("annotations", notes), ("labels", dict(deleted.labels))) if value}
    return _copy({"metadata": key._asdict() | entries, "spec": spec})
