"""The ZoneHistory kind, a bounded log of the changes to a zone's records."""

from __future__ import annotations

import base64
import gzip
import hashlib
import zlib
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.group import GROUP, VERSION
from controllers.api.zone_unit import UnitRecordSet
from kube.objects import ObjectKey, ObjectMeta, ResourceRef
from zonemodel.model import Model, encode_canonical
from zonemodel.records import BODY_FIELDS

ZONE_HISTORIES: Final = ResourceRef(GROUP, VERSION, "zonehistories", "ZoneHistory")
DELETED_BY_ANNOTATION: Final = f"{GROUP}/deleted-by"
"""Set by a client just before it deletes a RecordSet, because a deletion has no field manager."""
MAX_REVISIONS: Final = 1000
MAX_STORED_BYTES: Final = 512 * 1024
MAX_LOG_BYTES: Final = 8 * 1024 * 1024
CONTENT_FIELDS: Final = {"name", "type", "ttl", "options", *BODY_FIELDS}

Content = dict[str, Any]
"""The CONTENT_FIELDS of a RecordSet's spec."""


class RecordChange(Model):
    """A change to one RecordSet. `author` is empty if it is unknown, and `source` names what generates the RecordSet."""

    namespace: str
    record_set: str
    author: str = ""
    source: str | None = None
    old: Content | None = None
    new: Content | None = None

    @property
    def key(self) -> ObjectKey:
        return ObjectKey(self.namespace, self.record_set)

    @property
    def name(self) -> str:
        return str((self.new or self.old or {})["name"])

    @property
    def type(self) -> str:
        return str((self.new or self.old or {})["type"])

    @property
    def action(self) -> str:
        return "change" if self.old and self.new else "create" if self.new else "delete"


class Revision(Model):
    """Changes that were accepted together. An `incomplete` revision lacks some of them and cannot be undone."""

    number: int
    time: str
    changes: tuple[RecordChange, ...]
    incomplete: bool = False


class ZoneHistorySpec(Model):
    """The recent revisions of a zone."""

    revision: Annotated[int, Field(ge=0, description="Number of the latest revision.")] = 0
    time: Annotated[str, Field(description="Time of the latest revision.")] = ""
    checksum: Annotated[int, Field(description="Checksum of the records, used to detect missing changes.")] = 0
    log: Annotated[str, Field(description="Revisions as JSON lines, oldest first, in gzip and base64 encoding.")] = ""

    def _lines(self) -> list[bytes]:
        with suppress(zlib.error):
            decompressor = zlib.decompressobj(wbits=16 + zlib.MAX_WBITS)
            text = decompressor.decompress(base64.b64decode(self.log), MAX_LOG_BYTES + 1)
            if decompressor.eof or not self.log:
                return text.splitlines(keepends=True)
        raise ValueError("spec.log is not valid gzip data")

    def decode(self) -> list[Revision]:
        """Return the revisions, oldest first. Raises ValueError."""
        return [Revision.model_validate_json(line) for line in self._lines()]

    def extend(self, revisions: Sequence[Revision], checksum: int) -> ZoneHistorySpec:
        """Append revisions, and drop the oldest ones that exceed a limit. Raises ValueError."""
        lines = (self._lines() + [encode_canonical(each.dump()) + b"\n" for each in revisions])[-MAX_REVISIONS:]
        size, limit = sum(map(len, lines)), MAX_LOG_BYTES
        while True:
            while size > limit:
                size -= len(lines.pop(0))
            log = base64.b64encode(gzip.compress(b"".join(lines), compresslevel=4, mtime=0)).decode()
            if len(log) <= MAX_STORED_BYTES:
                break
            limit = max(size * 9 // 10, len(lines[-1])) if len(lines) > 1 else 0
        number, time = (revisions[-1].number, revisions[-1].time) if revisions else (self.revision, self.time)
        return ZoneHistorySpec(revision=number, time=time, checksum=checksum, log=log)


def parse_history(obj: Mapping[str, Any] | None, zone: ObjectMeta) -> ZoneHistorySpec | None:
    """Return the spec of a ZoneHistory, or None if it is missing or belongs to an earlier Zone of the same name."""
    if obj is None or zone.uid not in (ObjectMeta.parse(obj).owner_uids or (zone.uid,)):
        return None
    return ZoneHistorySpec.model_validate(obj["spec"])


def content_of(item: UnitRecordSet | None) -> Content | None:
    if item is None or item.deletion_requested:
        return None
    return item.model_dump(mode="json", by_alias=True, exclude_none=True, include=CONTENT_FIELDS)


def record_checksum(key: ObjectKey, content: Content | None) -> int:
    """Hash one record set. A zone's checksum is the XOR of these, which is small enough for any JSON parser."""
    return int.from_bytes(hashlib.sha256(encode_canonical([*key, content])).digest()[:6]) if content else 0
