"""The ZoneHistory kind, a bounded log of the changes to a zone's records.

The ZoneHistory with the Zone's name stores the latest revisions. When its log outgrows `MAX_RECENT_BYTES`, the
revisions move to a second ZoneHistory, the *archive*. An ordinary edit therefore rewrites only a few kilobytes.
"""

from __future__ import annotations

import base64
import gzip
import hashlib
import json
import zlib
from collections import defaultdict, deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.group import GROUP, VERSION
from controllers.api.zone_unit import UnitRecordSet, part_name
from kube.objects import ObjectKey, ObjectMeta, ResourceRef
from zonemodel.model import Model, encode_canonical
from zonemodel.records import BODY_FIELDS

ZONE_HISTORIES: Final = ResourceRef(GROUP, VERSION, "zonehistories", "ZoneHistory")
MAX_REVISIONS: Final = 1000
MAX_STORED_BYTES: Final = 512 * 1024
MAX_LOG_BYTES: Final = 8 * 1024 * 1024
MAX_RECENT_BYTES: Final = 3 * 1024
"""The size of `spec.log`, about 50 ordinary edits, above which revisions move to a second ZoneHistory, the archive."""
_FILL: Final = 0.9
"""The fraction of a size limit to which a log is trimmed. The free space lets the next changes fit without trimming."""
CONTENT_FIELDS: Final = {"name", "type", "ttl", "options", *BODY_FIELDS}

Content = dict[str, Any]
"""The fields of a RecordSet's spec that the history stores, which are listed in `CONTENT_FIELDS`."""


class RecordChange(Model):
    """A change to one RecordSet, as stored in a revision.

    Attributes:
        author: The name that the client gave itself, or an empty string if that is unknown.
        user: The user that the API server has authenticated, if the API server records that.
        source: What generates the RecordSet, if it is generated.
        tenant: The namespace that the record belongs to, if that is not the RecordSet's namespace. The change counts
            against the tenant's share of the log.
        disabled: Whether the records were deleted because the RecordSet was disabled, while the object was kept.
    """

    namespace: str
    record_set: str
    author: str = ""
    user: str | None = None
    source: str | None = None
    tenant: str | None = None
    old: Content | None = None
    new: Content | None = None
    disabled: bool | None = None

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
    def changed_by(self) -> str:
        return self.user or self.author or "unknown"

    @property
    def action(self) -> str:
        return "change" if self.old and self.new else "create" if self.new else "delete"


class Revision(Model):
    """Changes to a zone that were accepted together.

    `incomplete` means that some of the changes were not recorded. A rollback cannot undo such a revision.
    """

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
    dropped: Annotated[
        dict[str, int] | None,
        Field(
            description="For each namespace that exceeded its share of the log, the latest revision that lacks its changes."
        ),
    ] = None
    archived: Annotated[
        int | None,
        Field(ge=0, description="Latest revision that was moved to the archive, the ZoneHistory <zone>.part-1."),
    ] = None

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
        """Return this history with `revisions` appended. Raises ValueError if the stored log is corrupt.

        If the log then exceeds a limit, the namespaces that use most of the log lose their oldest changes.
        """
        log = _Log(self._lines() + _encode(revisions), self.dropped or {})
        text = log.fit()
        latest = revisions[-1] if revisions else Revision(number=self.revision, time=self.time, changes=())
        return ZoneHistorySpec(
            revision=latest.number, time=latest.time, checksum=checksum, log=text, dropped=log.dropped or None
        )

    def extend_recent(self, revisions: Sequence[Revision], checksum: int) -> ZoneHistorySpec | None:
        """Return this history with one or more `revisions` appended, or None if the log would become too large.

        Nothing is trimmed. If the result is None, the caller must move the revisions to the archive, the Zone's second
        ZoneHistory. Raises ValueError if the stored log is corrupt.
        """
        lines = self._lines() + _encode(revisions)
        if len(lines) > MAX_REVISIONS or sum(map(len, lines)) > MAX_LOG_BYTES:
            return None
        text = _compress(lines)
        if len(text) > MAX_RECENT_BYTES:
            return None
        latest = revisions[-1]
        update = {"revision": latest.number, "time": latest.time, "checksum": checksum, "log": text}
        return self.model_copy(update=update)

    def with_archive(self, archive: ZoneHistorySpec | None) -> ZoneHistorySpec:
        """Return the complete history: the older revisions in `archive`, followed by the recent revisions in this one.

        If the archive is missing, outdated or corrupt, return only the recent revisions.
        """
        if self.archived is None:
            return self
        if archive is not None and archive.revision >= self.archived:
            with suppress(ValueError):
                # The history controller writes the archive before it empties the recent log. So the archive may already
                # contain the recent revisions, and even newer ones. Append only the revisions that the archive lacks.
                later = [each for each in self.decode() if each.number > archive.revision]
                return archive.extend(later, self.checksum if later else archive.checksum)
        return self.model_copy(update={"archived": None})

    def without_log(self) -> ZoneHistorySpec:
        """Return the spec for the Zone's main ZoneHistory after all of its revisions have moved to the archive.

        The log is empty, but the revision number and the checksum are kept, so that the next revision continues them.
        """
        return ZoneHistorySpec(revision=self.revision, time=self.time, checksum=self.checksum, archived=self.revision)


def archive_name(zone: str) -> str:
    """Return the name of the second ZoneHistory, which stores a Zone's older revisions.

    Admission rejects Zones with such a name, so the name cannot collide with the ZoneHistory of another Zone.
    """
    return part_name(zone, 1)


def _encode(revisions: Sequence[Revision]) -> list[bytes]:
    return [encode_canonical(each.dump()) + b"\n" for each in revisions]


@dataclass(frozen=True, slots=True)
class _Entry:
    """One namespace's changes in one revision, as JSON."""

    number: int
    text: bytes


class _Log:
    """The revisions of a ZoneHistory, one JSON line each, while they are trimmed to the limits on count and size.

    The namespace that uses most of the exceeded limit loses its oldest changes first. So if `shop` floods the log,
    `blog` still keeps its changes, up to an equal share of the log.
    """

    def __init__(self, lines: list[bytes], dropped: Mapping[str, int]) -> None:
        self._lines = lines
        self.dropped = dict(dropped)

    def fit(self) -> str:
        """Trim the log, and return it in the encoding of `spec.log`."""
        effort = 1
        while len(self._lines) > MAX_REVISIONS:
            self._trim(effort * (1 - MAX_REVISIONS / len(self._lines)), lambda entries: [1] * len(entries))
            # Trim more in the next round. A revision with changes from several namespaces disappears only when all of
            # those changes are dropped, so one round may remove few lines.
            effort *= 2
        while (size := sum(map(len, self._lines))) > MAX_LOG_BYTES:
            self._trim(1 - _FILL * MAX_LOG_BYTES / size, lambda entries: [len(each.text) for each in entries])
        while len(text := _compress(self._lines)) > MAX_STORED_BYTES:
            self._trim(1 - _FILL * MAX_STORED_BYTES / len(text), _compressed_sizes)
        return text

    def _trim(self, fraction: float, measure: Callable[[Sequence[_Entry]], Sequence[float]]) -> None:
        """Drop about `fraction` of the log, and at least one entry, starting with the namespace that uses the most.

        An entry is one namespace's changes in one revision. `measure` returns how much of the limit each of a
        namespace's entries uses.
        """
        revisions = [json.loads(line) for line in self._lines]
        entries = _entries_by_namespace(revisions)
        costs = {namespace: deque(measure(own)) for namespace, own in entries.items()}
        usage = {namespace: sum(own) for namespace, own in costs.items()}
        excess, freed = round(fraction * sum(usage.values())), 0.0
        while usage and (not freed or freed < excess):
            largest = max(usage, key=usage.__getitem__)
            if freed and len(entries[largest]) == 1:
                # Stop before a namespace loses its latest change, so that `fit` measures the log again. The entries
                # that were dropped so far may be enough.
                break
            self.dropped[largest] = entries[largest].popleft().number
            cost = costs[largest].popleft()
            freed += cost
            usage[largest] -= cost
            if not entries[largest]:
                del usage[largest]
        # If nothing was dropped, the log has only incomplete revisions without changes. Drop the oldest revision then.
        self._rebuild(revisions if freed else revisions[1:])

    def _rebuild(self, revisions: Sequence[dict[str, Any]]) -> None:
        """Replace the log's lines with `revisions`, omitting each namespace's changes up to its number in `dropped`."""
        kept: list[dict[str, Any]] = []
        for revision in revisions:
            number = revision["number"]
            changes = [each for each in revision["changes"] if number > self.dropped.get(_tenant_of(each), 0)]
            stops_rollbacks = revision.get("incomplete") and kept
            if changes or stops_rollbacks:
                kept.append(revision | {"changes": changes})
        self._lines = [encode_canonical(revision) + b"\n" for revision in kept]
        # Forget the drops that are older than the first kept revision. A rollback cannot go back further than that
        # revision, so those drops no longer matter.
        self.dropped = {name: number for name, number in self.dropped.items() if kept and number >= kept[0]["number"]}


def _tenant_of(change: Mapping[str, Any]) -> str:
    return str(change.get("tenant") or change["namespace"])


def _entries_by_namespace(revisions: Sequence[Mapping[str, Any]]) -> dict[str, deque[_Entry]]:
    """Group the changes of each revision by tenant namespace.

    Each namespace's entries are sorted oldest first. The namespaces are sorted by their oldest entry.
    """
    entries: dict[str, deque[_Entry]] = defaultdict(deque)
    for revision in revisions:
        changes = defaultdict(list)
        for change in revision["changes"]:
            changes[_tenant_of(change)].append(change)
        for namespace, own in changes.items():
            entries[namespace].append(_Entry(revision["number"], encode_canonical(own)))
    return entries


def _compressed_sizes(entries: Sequence[_Entry]) -> list[float]:
    """Estimate the compressed size of each entry of one namespace.

    The uncompressed length is a poor measure, because random data compresses far worse than ordinary records do.
    """
    texts = [each.text for each in entries]
    ratio = len(_compress(texts)) / sum(map(len, texts))
    return [ratio * len(text) for text in texts]


def _compress(lines: Sequence[bytes]) -> str:
    return base64.b64encode(gzip.compress(b"".join(lines), compresslevel=4, mtime=0)).decode()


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
    """Return the checksum of one record set, or 0 if it has no content.

    A zone's checksum is the XOR of the checksums of its record sets. It has 48 bits, so that a JSON parser that uses
    floating-point numbers reads it exactly.
    """
    return int.from_bytes(hashlib.sha256(encode_canonical([*key, content])).digest()[:6]) if content else 0
