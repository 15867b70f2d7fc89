"""Tracking of the objects that `dns-api up -f` applied, and deletion of those whose manifests are gone.

Deleting a Zone, ZoneClass or namespace bypasses the change guard. Objects are therefore deleted in stages, each after
the previous one is gone, and kinds whose deletion cascades are never deleted.
"""

import asyncio
import os
from collections.abc import Container, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, override

from pydantic import TypeAdapter, ValidationError

from controllers.api.deletion_protection import blocks_record_sets
from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.zone import BlockedChange
from dns_api.standalone.store.data_dir import write_private
from dns_api.standalone.store.errors import DataDirError
from lib.base.paths import exists
from lib.kube.client import Client
from lib.kube.errors import KubeError, NotFound, ResourceNotServed
from lib.kube.objects import ObjectKey, ObjectMeta, ResourceRef

CASCADING_KINDS: Final = ("Namespace", "CustomResourceDefinition")
DELETE_LAST: Final = ("Zone", "ZoneClass", "Identity", "Secret", "Provider")
"""Kind suffixes, in deletion order."""
REFERRERS: Final = {"Zone": (RECORD_SETS, "zoneRef"), "ZoneClass": (ZONES, "zoneClassRef")}


@dataclass(frozen=True, slots=True)
class AppliedObject:
    ref: ResourceRef
    namespace: str
    name: str
    file: Path

    @property
    def stage(self) -> int:
        return next((index for index, suffix in enumerate(DELETE_LAST) if self.ref.kind.endswith(suffix)), -1)

    @override
    def __str__(self) -> str:
        return f"{self.ref.kind} {ObjectKey(self.namespace, self.name)}"


_INVENTORY: Final = TypeAdapter(dict[str, AppliedObject])


class Pruner:
    """The applied objects by UID, stored in `path`. Unless `enabled`, those without a manifest are only reported."""

    def __init__(self, client: Client, path: Path, *, enabled: bool) -> None:
        self.path = path
        self.pending = False
        """Whether `prune` must be called again to finish."""
        self._client = client
        self.enabled = enabled
        try:
            self._objects = _INVENTORY.validate_json(path.read_bytes()) if exists(path) else {}
        except (OSError, ValidationError) as error:
            raise DataDirError(
                f"{path} is unreadable or damaged; delete it to rebuild it from the manifests"
            ) from error
        self._saved = dict(self._objects)

    def record(self, ref: ResourceRef, meta: ObjectMeta, file: Path) -> None:
        self._objects[meta.uid] = AppliedObject(ref, meta.namespace, meta.name, _absolute(file))

    def file_of(self, uid: str) -> Path | None:
        """Return the file from which an object was last applied, or None if the inventory lacks the object."""
        applied = self._objects.get(uid)
        return None if applied is None else applied.file

    async def save(self) -> None:
        """Store the inventory if it has changed. Raises OSError or DataDirError."""
        if self._objects != self._saved:
            await asyncio.to_thread(write_private, self.path, _INVENTORY.dump_json(self._objects))
            self._saved = dict(self._objects)

    async def prune(self, roots: Sequence[Path], declared: Container[str], blocked_reason: str) -> list[str]:
        """Delete the objects from `roots` whose UIDs are not `declared`, and return a message for each."""
        blocked_reason = blocked_reason if self.enabled else "pass --prune to delete it"
        messages: list[str] = []
        unfinished: AppliedObject | None = None
        for uid, orphan in self._find_orphans(roots, declared):
            reason = "delete it manually, because that also deletes its contents"
            if orphan.ref.kind not in CASCADING_KINDS:
                reason = blocked_reason
            if not reason and unfinished is not None and unfinished.stage < orphan.stage:
                messages.append(f"not pruned  {orphan} has no manifest; waiting for the deletion of {unfinished}")
                continue
            try:
                message = await self._prune_object(uid, orphan, reason)
            except NotFound, ResourceNotServed:
                message = None
            except KubeError as error:
                message = f"not pruned  {orphan}: {error.message}"
            if message is None:
                del self._objects[uid]
                continue
            messages.append(message)
            if not reason:
                unfinished = unfinished or orphan
        self.pending = unfinished is not None
        return [*messages, *await self._describe_held()]

    async def _describe_held(self) -> list[str]:
        """Return a message for each Zone that still serves the records of deleted RecordSets."""
        zones: Sequence[Mapping[str, Any]] = ()
        with suppress(KubeError):
            zones = (await self._client.list(ZONES)).items if self.enabled and not self.pending else ()
        held = filter(_explain_held_deletion, zones)
        return [
            f"held        Zone {ObjectKey.parse(each)}: {each['status']['blockedChange']['message']}" for each in held
        ]

    def _find_orphans(self, roots: Sequence[Path], declared: Container[str]) -> list[tuple[str, AppliedObject]]:
        """Return the objects that have lost their manifests, with their UIDs, in the order of deletion."""
        orphans = [
            (uid, each)
            for uid, each in self._objects.items()
            if uid not in declared and any(each.file.is_relative_to(_absolute(root)) for root in roots)
        ]
        return sorted(orphans, key=lambda orphan: orphan[1].stage)

    async def _prune_object(self, uid: str, orphan: AppliedObject, blocked_reason: str) -> str | None:
        """Return the outcome, or None if another object has taken the name."""
        obj = await self._client.get(orphan.ref, name=orphan.name, namespace=orphan.namespace)
        meta = ObjectMeta.parse(obj)
        if meta.uid != uid:
            return None
        if not meta.deleting:
            reason = blocked_reason or _explain_empty_file(orphan.file) or await self._in_use_reason(orphan)
            if reason := reason or (_explain_held_deletion(obj) if orphan.ref == ZONES else ""):
                return f"not pruned  {orphan} has no manifest; {reason}"
            await self._client.delete(orphan.ref, name=orphan.name, namespace=orphan.namespace, uid=uid)
        return f"pruning     {orphan}"

    async def _in_use_reason(self, orphan: AppliedObject) -> str:
        if orphan.ref.kind in REFERRERS:
            ref, field = REFERRERS[orphan.ref.kind]
            for obj in (await self._client.list(ref)).items:
                if ObjectKey(orphan.namespace, orphan.name) in _referenced_keys(obj, field):
                    return f"{ref.kind} {ObjectKey.parse(obj)} still uses it"
        return ""


def _referenced_keys(obj: Mapping[str, Any], field: str) -> list[ObjectKey]:
    """Return what an object refers to. A Zone needs the classes of its places, except those that it has left."""
    move = obj.get("status", {}).get("move", {})
    places = [obj["spec"], *obj["spec"].get("moves", ())]
    if move.get("phase") != "Switching":
        del places[: move.get("switched", 0)]
    if "standby" in move:
        places.append(move["standby"])
    targets = (each[field] for each in places)
    return [ObjectKey(each.get("namespace") or obj["metadata"]["namespace"], each["name"]) for each in targets]


def _explain_held_deletion(obj: Mapping[str, Any]) -> str:
    """Return why a Zone stays although its RecordSets are gone. A terminating Zone would not accept them again."""
    blocked = obj.get("status", {}).get("blockedChange")
    if blocked is None or not blocks_record_sets(BlockedChange.model_validate(blocked)):
        return ""
    command = f"dns-api zone confirm {ObjectKey.parse(obj)}"
    return f"the deletion of its records is held; restore the manifests, or run `{command}`"


def _explain_empty_file(path: Path) -> str:
    """Return why the objects of an empty file stay. A command that should have written the file has probably failed."""
    with suppress(OSError):
        if path.stat().st_size == 0:
            return f"{path} is empty; to prune its objects, delete the file"
    return ""


def _absolute(path: Path) -> Path:
    """Normalize a path without resolving symbolic links, which deployment tools repoint for each revision."""
    return Path(os.path.normpath(path.absolute()))
