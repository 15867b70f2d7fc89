"""The ZoneHistory kind, a bounded log of the changes to a zone's records and settings.

The ZoneHistory with the Zone's name stores the latest revisions. When its log outgrows `MAX_RECENT_BYTES`, the
revisions move to a second ZoneHistory, the *archive*. An ordinary edit therefore rewrites only a few kilobytes.
"""

import base64
import gzip
import hashlib
import json
import zlib
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import accumulate, takewhile
from typing import Annotated, Any, Final, NamedTuple

import orjson
from pydantic import Field

from controllers.api.group import GROUP, VERSION
from controllers.api.zone_settings import SettingChange, Settings
from controllers.api.zone_unit import UnitRecordSet, part_name
from lib.base.model import Model, encode_canonical
from lib.kube.objects import ObjectKey, ObjectMeta, ResourceRef, share_text
from lib.zonemodel.records import BODY_FIELDS

ZONE_HISTORIES: Final = ResourceRef(GROUP, VERSION, "zonehistories", "ZoneHistory")
EVICTION: Final = "eviction"
"""The author of a deletion that an entry of the Zone's `spec.evictions` has caused."""
BURST_GAP_S: Final = 3.0
"""The longest pause between two writes of one author that count as one action, if the client does not mark its actions."""
MAX_PENDING_CHANGES: Final = 20_000
"""The most changes of a zone that wait in the manager's memory to be stored."""
MAX_REVISIONS: Final = 1000
MAX_STORED_BYTES: Final = 512 * 1024
MAX_LOG_BYTES: Final = 8 * 1024 * 1024
MAX_RECENT_BYTES: Final = 3 * 1024
"""The size of `spec.log`, about 50 ordinary edits, above which revisions move to a second ZoneHistory, the archive."""
_FILL: Final = 0.9
"""The fraction of a size limit to which a log is trimmed. The free space lets the next changes fit without trimming."""
_AUTOMATED_RESERVE: Final = 0.1
"""The fraction of a full log that is reserved for automated changes.

Without a reserve, a tenant could erase the automated changes of all other namespaces by filling the log with edits.
"""
_OTHER_PARTS: Final = ("settings", "reverts")
CONTENT_FIELDS: Final = {"name", "type", "ttl", "options", *BODY_FIELDS}

Content = dict[str, Any]
"""The fields of a RecordSet's spec that the history stores, which are listed in `CONTENT_FIELDS`."""


class Declaration(Model):
    """What a RecordSet declares beside the records that it publishes.

    Whoever can read the Zone's namespace can read its history. So `labels`, `origins` and `unpublished` are kept only for the
    RecordSets of that namespace.

    Attributes:
        notes: The annotations in NOTE_ANNOTATIONS, such as the comment.
        origins: The annotation that says which update key added each value, and when that expires.
        unpublished: The content of a RecordSet that is disabled, or that is a fallback and waits for its name.
    """

    notes: dict[str, str] | None = None
    labels: dict[str, str] | None = None
    origins: str | None = None
    unpublished: Content | None = None
    disabled: bool | None = None


class RecordChange(Model):
    """A change to one RecordSet, as stored in a revision.

    A change to the published records has `old`, `new` or both. If it is manual, a creation also has `after`, and a
    deletion has `before`. A change that DNS does not show, such as a new comment, has `subject` instead. It lacks `before`
    only if the RecordSet was created, and `after` only if the RecordSet was deleted.

    Attributes:
        author: The name that the client gave itself, or an empty string if that is unknown.
        user: The user that the API server has authenticated, if the API server records that.
        source: What has made the change, if that is a source, an update key or a controller.
        forced: The update key that manages the RecordSet, if a command has changed it all the same.
        combined: Whether this may be several edits, because the manager did not see the RecordSet between them.
        tenant: The namespace that the record belongs to, if that is not the RecordSet's namespace. The change counts
            against the tenant's share of the log.
        disabled: Whether the records were deleted because the RecordSet was disabled, while the object was kept.
        proxied: Whether the earlier records were proxied, if the provider had chosen that, so that `old` does not show it.
        adopts: Whether the RecordSet asked to take over records that the provider already had. If it is not new, the
            provider had refused `old`.
        released: Whether the deleted RecordSet has left its records at the provider.
        held: Whether a safeguard still holds this deletion. It is not stored, but set when the history is read.
        incidental: Whether nobody has edited the RecordSet, as when a fallback takes over or gives way.
        subject: The name and type of the RecordSet, if `old` and `new` are both absent.
    """

    namespace: str
    record_set: str
    author: str = ""
    user: str | None = None
    source: str | None = None
    forced: str | None = None
    combined: bool | None = None
    tenant: str | None = None
    old: Content | None = None
    new: Content | None = None
    disabled: bool | None = None
    proxied: bool | None = None
    adopts: bool | None = None
    released: bool | None = None
    held: bool | None = None
    incidental: bool | None = None
    subject: Content | None = None
    before: Declaration | None = None
    after: Declaration | None = None

    @property
    def is_published(self) -> bool:
        return self.subject is None

    @property
    def key(self) -> ObjectKey:
        return ObjectKey(self.namespace, self.record_set)

    @property
    def name(self) -> str:
        return str((self.new or self.old or self.subject or {})["name"])

    @property
    def type(self) -> str:
        return str((self.new or self.old or self.subject or {})["type"])

    @property
    def changed_by(self) -> str:
        return self.user or self.source or self.author or "unknown"


class Revert(Model):
    """An edit that was made at the provider, and that the manager has overwritten with what a RecordSet declares.

    `found` has the TTL and the value of each record that the provider had. It is empty if they were deleted.
    """

    namespace: str
    record_set: str
    name: str
    type: str
    found: tuple[str, ...] = ()


class Revision(Model):
    """Changes to a zone that were accepted together: either automated ones, or manual ones of one action.

    Attributes:
        incomplete: Whether some of the changes were not recorded. A rollback cannot undo such a revision.
        action: The ID that all revisions of one command, click or burst of edits share. Automated changes have none,
            and neither have the revisions of version 0.2.0.
        message: What the action's author has said about it, such as a ticket.
        continues: Whether the action began in an earlier revision.
        trimmed: Whether other changes of the action were dropped from the full log.
    """

    number: int
    time: str
    changes: tuple[RecordChange, ...]
    incomplete: bool = False
    action: str | None = None
    continues: bool | None = None
    trimmed: bool | None = None
    message: str | None = None
    settings: tuple[SettingChange, ...] | None = None
    reverts: tuple[Revert, ...] | None = None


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
    settings: Annotated[
        str | None, Field(description="The zone's settings after the latest revision as JSON, to detect missing edits.")
    ] = None

    def read_settings(self) -> Settings | None:
        """Return the settings after the latest revision, or None if they are not known."""
        with suppress(ValueError):
            found = json.loads(self.settings or "")
            return found if isinstance(found, dict) else None
        return None

    def _lines(self) -> list[bytes]:
        with suppress(zlib.error):
            decompressor = zlib.decompressobj(wbits=16 + zlib.MAX_WBITS)
            # The result of `with_archive` contains two logs.
            text = decompressor.decompress(base64.b64decode(self.log), 2 * MAX_LOG_BYTES + 1)
            if decompressor.eof or not self.log:
                return text.splitlines(keepends=True)
        raise ValueError("spec.log is not valid gzip data")

    def decode(self, since: str = "") -> list[Revision]:
        """Return the revisions from the time `since`, oldest first. Raises ValueError."""
        revisions = map(Revision.model_validate_json, reversed(self._lines()))
        return list(takewhile(lambda each: each.time >= since, revisions))[::-1]

    def decode_with(self, archive: ZoneHistorySpec | None, since: str = "") -> list[Revision]:
        """Like `with_archive(archive).decode(since)`, without compressing the two logs again."""
        older: list[Revision] = []
        if archive is not None and self.archived is not None and archive.revision >= self.archived:
            with suppress(ValueError):
                older = archive.decode(since)
        last = archive.revision if archive is not None and older else 0
        return older + [each for each in self.decode(since) if each.number > last]

    def mentions(self, action: str) -> bool:
        """Return whether a revision belongs to an action. This is much faster than `decode`. Raises ValueError."""
        start = encode_canonical({"action": action})[:-1]
        return any(line.startswith(start) for line in self._lines())

    def extend(
        self, revisions: Sequence[Revision], checksum: int, is_deleted: Callable[[str], bool] = lambda _: False
    ) -> ZoneHistorySpec:
        """Return this history with `revisions` appended. Raises ValueError if the stored log is corrupt.

        If the log then exceeds a limit, it is trimmed as `_Log` describes. `is_deleted` tells whether a namespace has
        been deleted.
        """
        log = _Log(self._lines() + _encode(revisions), self.dropped or {}, is_deleted)
        text = log.fit()
        latest = revisions[-1] if revisions else Revision(number=self.revision, time=self.time, changes=())
        update = {"revision": latest.number, "time": latest.time, "checksum": checksum, "log": text}
        return self.model_copy(update=update | {"dropped": log.dropped or None, "archived": None})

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

        If the archive is missing, outdated or corrupt, return only the recent revisions. Nothing is trimmed, because
        a reader may not know which namespaces are deleted. So the result can exceed the limits until it is extended.
        """
        if self.archived is None:
            return self
        if archive is not None and archive.revision >= self.archived:
            with suppress(ValueError):
                # The history controller writes the archive before it empties the recent log. So the archive may already
                # contain the recent revisions, and even newer ones. Append only the revisions that the archive lacks.
                later = [each for each in self.decode() if each.number > archive.revision]
                log = _compress(archive._lines() + _encode(later))
                newest = self if later or archive.revision == self.revision else archive
                return newest.model_copy(update={"log": log, "dropped": archive.dropped, "archived": None})
        return self.model_copy(update={"archived": None})

    def without_log(self) -> ZoneHistorySpec:
        """Return the spec for the Zone's main ZoneHistory after all of its revisions have moved to the archive.

        The log is empty, but the revision number and the checksum are kept, so that the next revision continues them.
        """
        return self.model_copy(update={"log": "", "dropped": None, "archived": self.revision})


def archive_name(zone: str) -> str:
    """Return the name of the second ZoneHistory, which stores a Zone's older revisions.

    Admission rejects Zones with such a name, so the name cannot collide with the ZoneHistory of another Zone.
    """
    return part_name(zone, 1)


def _encode(revisions: Sequence[Revision]) -> list[bytes]:
    return [encode_canonical(each.dump()) + b"\n" for each in revisions]


class _Change(NamedTuple):
    """What trimming reads of one change, and the change as JSON. Decoded, a full log takes eight times its size."""

    key: ObjectKey
    tenant: str
    source: str | None
    text: bytes


@dataclass(frozen=True, slots=True, eq=False)
class _Entry:
    """The unit of trimming: either the automated or the manual changes of one namespace in one revision.

    `positions` are the indexes of the changes in the revision, and `texts` has each as JSON. A revision's settings
    and its reverts are entries too, whose position is the name of that field. They have a share of their own, with
    an empty `namespace`, and no rollback needs them.
    """

    number: int
    namespace: str
    is_automated: bool
    positions: Sequence[int | str]
    texts: Sequence[bytes]

    @property
    def text(self) -> bytes:
        return b"[%s]" % b",".join(self.texts)


@dataclass(frozen=True, slots=True)
class _Candidate:
    """An entry that uses `cost` of a limit. `usage` adds the namespace's newer entries of the same kind."""

    entry: _Entry
    cost: float
    usage: float


type _Measure = Callable[[Sequence[_Entry]], Sequence[float]]
"""Returns how much of a limit each of a namespace's entries uses."""


class _Log:
    """The revisions of a ZoneHistory, one JSON line each, while they are trimmed to the limits on count and size.

    Changes are dropped in this order:

    1. The changes of deleted namespaces.
    2. Automated changes, which a rollback skips anyway, down to `_AUTOMATED_RESERVE`.
    3. Manual changes.

    In each group, the namespace that uses most of the exceeded limit loses its oldest changes first. So if `shop`
    floods the log, `blog` still keeps an equal share of each group, whichever group `shop` labels its RecordSets for.
    """

    def __init__(self, lines: list[bytes], dropped: Mapping[str, int], is_deleted: Callable[[str], bool]) -> None:
        self._lines = lines
        self._is_deleted: Callable[[str], bool] = lambda namespace: bool(namespace) and is_deleted(namespace)
        self.dropped = dict(dropped)

    def fit(self) -> str:
        """Trim the log, and return it in the encoding of `spec.log`."""
        while len(self._lines) > MAX_REVISIONS:
            self._trim_count(len(self._lines) - MAX_REVISIONS)
        while (size := sum(map(len, self._lines))) > MAX_LOG_BYTES:
            self._trim_size(1 - _FILL * MAX_LOG_BYTES / size, lambda entries: [len(each.text) for each in entries])
        while len(text := _compress(self._lines)) > MAX_STORED_BYTES:
            self._trim_size(1 - _FILL * MAX_STORED_BYTES / len(text), _compressed_sizes)
        return text

    def _take_revisions(self) -> list[dict[str, Any]]:
        """Parse the lines and release them. `_drop` builds the new ones."""
        lines, self._lines = self._lines, []
        return _parse_with_sources(lines)

    def _trim_count(self, excess: int) -> None:
        """Drop entries until `excess` revisions have no changes left."""
        revisions = self._take_revisions()
        candidates = _rank(_entries_of(revisions), lambda entries: [1] * len(entries))
        remaining = Counter(each.entry.number for each in candidates)
        victims = []
        for each in self._in_drop_order(candidates):
            victims.append(each.entry)
            remaining[each.entry.number] -= 1
            if not remaining[each.entry.number]:
                excess -= 1
            if not excess:
                break
        self._drop(revisions, victims)

    def _trim_size(self, fraction: float, measure: _Measure) -> None:
        """Drop about `fraction` of the log, and at least one entry."""
        revisions = self._take_revisions()
        candidates = _rank(_entries_of(revisions), measure)
        excess = fraction * sum(each.cost for each in candidates)
        victims: list[_Entry] = []
        for each in self._in_drop_order(candidates):
            # Stop before a namespace loses its latest edit, so that `fit` measures the log again. The entries that
            # were dropped so far may be enough.
            is_expendable = each.entry.is_automated or self._is_deleted(each.entry.namespace)
            is_latest_edit = each.usage == each.cost and not is_expendable
            if victims and (excess <= 0 or is_latest_edit):
                break
            victims.append(each.entry)
            excess -= each.cost
        self._drop(revisions, victims)

    def _in_drop_order(self, ranked: Sequence[_Candidate]) -> Iterator[_Candidate]:
        automated, manual = deque[_Candidate](), deque[_Candidate]()
        for each in ranked:
            if self._is_deleted(each.entry.namespace):
                yield each
            else:
                (automated if each.entry.is_automated else manual).append(each)
        automated_cost = sum(each.cost for each in automated)
        manual_cost = sum(each.cost for each in manual)
        while automated and manual:
            if automated_cost > _AUTOMATED_RESERVE * (automated_cost + manual_cost):
                automated_cost -= automated[0].cost
                yield automated.popleft()
            else:
                manual_cost -= manual[0].cost
                yield manual.popleft()
        yield from automated or manual

    def _drop(self, revisions: Sequence[dict[str, Any]], victims: Sequence[_Entry]) -> None:
        """Replace the log's lines with `revisions`, omitting `victims`.

        A namespace that loses a manual change also loses all of its older changes, and is noted in `dropped`.
        """
        if not victims:  # The log has only revisions without changes.
            revisions = revisions[1:]
        self.dropped |= {each.namespace: each.number for each in victims if each.namespace and not each.is_automated}
        omitted = {(each.number, position) for each in victims for position in each.positions}
        kept: list[dict[str, Any]] = []
        shortened: set[str] = set()
        for revision in revisions:
            number = revision["number"]
            changes = [each for position, each in enumerate(revision["changes"]) if (number, position) not in omitted]
            changes = [each for each in changes if number > self.dropped.get(each.tenant, 0)]
            stops_rollbacks = revision.get("incomplete") and kept
            rest = {name: value for name, value in revision.items() if (number, name) not in omitted}
            if changes or stops_rollbacks or not rest.keys().isdisjoint(_OTHER_PARTS):
                kept.append(rest | {"changes": changes})
            if len(changes) < len(revision["changes"]) and "action" in revision:
                shortened.add(revision["action"])
        kept = [each | {"trimmed": True} if each.get("action") in shortened else each for each in kept]
        if marker := self._mark_start(revisions, kept):
            kept.insert(0, marker)
        self._lines = list(map(_encode_parsed, kept))
        self._forget_old_drops(kept)

    def _mark_start(
        self, revisions: Sequence[Mapping[str, Any]], kept: Sequence[Mapping[str, Any]]
    ) -> dict[str, Any] | None:
        """Return an empty revision to put before `kept`, if a rollback does not need the changes between the two.

        A rollback cannot go back further than the log's first revision. Without this marker, dropping the oldest
        automated changes would put the time before the oldest edit out of reach.
        """
        if not revisions:
            return None
        first_kept = kept[0]["number"] if kept else revisions[-1]["number"] + 1
        losses = [revisions[0]["number"] - 1]
        losses += [each["number"] for each in revisions if each.get("incomplete")]
        losses += [number for namespace, number in self.dropped.items() if not self._is_deleted(namespace)]
        last_loss = max(number for number in losses if number < first_kept)
        if last_loss + 1 == first_kept:
            return None
        time = next(each["time"] for each in revisions if each["number"] >= last_loss)
        return {"number": last_loss + 1, "time": time, "changes": []}

    def _forget_old_drops(self, kept: Sequence[Mapping[str, Any]]) -> None:
        # A rollback cannot go back further than the first kept revision, so older drops no longer matter.
        self.dropped = {name: number for name, number in self.dropped.items() if kept and number >= kept[0]["number"]}
        # The drops of a deleted namespace matter only if it is created again, and preview namespaces would pile up.
        deleted = sorted(filter(self._is_deleted, self.dropped), key=self.dropped.__getitem__)
        for namespace in deleted[:-MAX_REVISIONS]:
            del self.dropped[namespace]


def _encode_parsed(revision: Mapping[str, Any]) -> bytes:
    changes = [orjson.Fragment(each.text) for each in revision["changes"]]
    return encode_canonical({**revision, "changes": changes}) + b"\n"


def _parse_with_sources(lines: Sequence[bytes]) -> list[dict[str, Any]]:
    """Parse revisions to dicts with `_Change`s, and give each deletion without a source that of its previous change.

    A RecordSet may be gone before its deletion is recorded. Once the previous change is dropped, that deletion would
    look like a manual one, and a rollback would bring back the source's record.
    """
    latest: dict[ObjectKey, _Change] = {}

    def parse(change: dict[str, Any]) -> _Change:
        key = ObjectKey(change["namespace"], change["recordSet"])
        previous = latest.get(key)
        is_deletion = not change.get("new") and "subject" not in change and "forced" not in change
        if is_deletion and previous is not None and previous.source:
            change.setdefault("source", previous.source)
        tenant = share_text(str(change.get("tenant") or change["namespace"]))
        shared_key = key if previous is None else previous.key
        latest[key] = _Change(shared_key, tenant, change.get("source"), encode_canonical(change))
        return latest[key]

    return [revision | {"changes": list(map(parse, revision["changes"]))} for revision in map(json.loads, lines)]


def _find_takeovers(revisions: Sequence[Mapping[str, Any]]) -> Iterator[tuple[int, ObjectKey]]:
    """Yield the revision number and the RecordSet of each automated change that follows a manual change."""
    is_manual: dict[ObjectKey, bool] = {}
    for revision in revisions:
        for change in revision["changes"]:
            if change.source and is_manual.get(change.key):
                yield revision["number"], change.key
            is_manual[change.key] = not change.source


def _entries_of(revisions: Sequence[Mapping[str, Any]]) -> Iterator[_Entry]:
    """Split revisions into entries, newest first.

    Suppose that `www` is edited by hand, and an update key then changes it many times. The last change of that series
    counts as manual, so that it stays as long as the edit. It tells a rollback that the key has taken over, and the
    history controller needs each RecordSet's latest content to recover from a crash. The first change of the series
    counts as manual too, because a rollback to the edit restores the old content of that change.
    """
    takeovers = set(_find_takeovers(revisions))
    edited = {each.key for revision in revisions for each in revision["changes"] if not each.source}
    next_sources: dict[ObjectKey, str | None] = {}
    for revision in reversed(revisions):
        changes, groups = revision["changes"], defaultdict(list)
        for position, change in enumerate(changes):
            key, source = change.key, change.source
            ends_series = key in edited and not next_sources.get(key)
            starts_series = (revision["number"], key) in takeovers
            is_automated = bool(source) and not starts_series and not ends_series
            groups[change.tenant, is_automated].append(position)
            next_sources[key] = source
        for (namespace, is_automated), positions in groups.items():
            texts = [changes[each].text for each in positions]
            yield _Entry(revision["number"], namespace, is_automated, positions, texts)
        for name in filter(revision.get, _OTHER_PARTS):
            yield _Entry(revision["number"], "", name == "reverts", [name], [encode_canonical(revision[name])])


def _rank(newest_first: Iterable[_Entry], measure: _Measure) -> list[_Candidate]:
    """Sort entries so that each is the oldest of the namespace that uses the most once those before it are dropped."""
    shares = defaultdict(list)
    for entry in newest_first:
        shares[entry.namespace, entry.is_automated].append(entry)
    candidates: list[_Candidate] = []
    for entries in shares.values():
        costs = measure(entries)
        candidates += map(_Candidate, entries, costs, accumulate(costs), strict=False)
    return sorted(candidates, key=lambda each: (-each.usage, each.entry.number))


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
    """Return what an item declares. A held deletion declares nothing, so the history has it as its author made it."""
    if item is None or item.deletion_requested or item.is_held_deletion:
        return None
    return published_content(item)


def published_content(item: UnitRecordSet) -> Content:
    return item.model_dump(mode="json", by_alias=True, exclude_none=True, include=CONTENT_FIELDS)


def record_checksum(key: ObjectKey, content: Content | None) -> int:
    """Return the checksum of one record set, or 0 if it has no content.

    A zone's checksum is the XOR of the checksums of its record sets. It has 48 bits, so that a JSON parser that uses
    floating-point numbers reads it exactly.
    """
    return int.from_bytes(hashlib.sha256(encode_canonical([*key, content])).digest()[:6]) if content else 0
