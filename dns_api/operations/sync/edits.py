"""The three-way comparison of a record set: in the directory, at the last sync, and live. Nothing here reads or writes.

| The file has changed it | Someone has edited it | Result                                           |
|-------------------------|-----------------------|--------------------------------------------------|
| no                      | yes                   | The edit stays, and the sync reports it.         |
| yes                     | no                    | The file's values are written.                   |
| yes                     | yes                   | The file wins, and the plan names the edit.      |
| It was never synced     | It exists and differs | The file wins, but only after a confirmation.    |

Suppose that `api` has two addresses in Git, and someone on call removes the dead one. A merge that only adds `blog`
then leaves `api` alone, because the digest of `api` in the directory is still that of the last sync.
"""

from collections import defaultdict
from collections.abc import Container, Iterator, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import Final

from controllers.api.sync_state import SYNC_ANNOTATION, SyncMark, read_mark
from dns_api.operations.imports.convergence import is_equal
from dns_api.operations.input.routing import members_of, routing_of
from dns_api.operations.read.digests import digest_record, digest_written
from dns_api.operations.read.store import Record
from dns_api.operations.records.editor import ZoneEditor
from dns_api.operations.sync.state import State
from lib.kube.objects import ObjectKey

_NOT_CONTENT: Final = ("zoneRef", "provider", "adoption")


def declared_content(record: Record) -> dict[str, object]:
    return {name: value for name, value in record.manifest["spec"].items() if name not in _NOT_CONTENT}


@dataclass(frozen=True, slots=True)
class Wanted:
    """A record set of the directory.

    Attributes:
        subject: Its name and type, under which the SyncState has it.
        record: The RecordSet that publishes it in the zone as it is now, where the name may be proxied.
        digest: The digest of what the file says, which neither comments nor the state of the zone affect.
        manifest_location: Where its manifest is, or empty text if it comes from a zone file.
        is_adjusted: Whether `record` is not what the file says, because someone has turned the proxy on.
    """

    subject: str
    record: Record
    digest: str
    manifest_location: str = ""
    is_adjusted: bool = False

    def matches(self, live: Record | None) -> bool:
        if live is None or self.is_adjusted:
            return False
        if self.manifest_location:
            return digest_record(live) == self.digest
        if is_edited(live) and self.lacks_weights_of(live):
            return False
        return live.disabled == self.record.disabled and is_equal(live, self.record)

    def lacks_weights_of(self, live: Record | None) -> bool:
        """A zone file cannot express routing, but a weight of 0 takes an address away all the same."""
        has_members = live is not None and bool(members_of(routing_of(live.manifest["spec"]) or {}))
        return has_members and not routing_of(self.record.manifest["spec"])

    def mark(self, record: Record, state: State) -> Record:
        """Return `record` with the annotation that says that this sync has written it."""
        mark = SyncMark(state.directory, state.id, self.digest, digest_written(record))
        return record.with_annotation(SYNC_ANNOTATION, str(mark))


class Outcome(Enum):
    FOLLOWS_FILE = auto()
    KEEPS_EDIT = auto()
    REPLACES_EDIT = auto()
    NEEDS_CONSENT = auto()


@dataclass(frozen=True, slots=True)
class Decision:
    """What becomes of one record set of the directory.

    Attributes:
        live: The namespace's RecordSet with that name and type.
        rivals: People's records of other types that exclude it, as a CNAME excludes an address.
        last_digest: Its digest at the last sync.
    """

    wanted: Wanted
    live: Record | None
    rivals: Sequence[Record]
    outcome: Outcome
    last_digest: str | None


@dataclass(slots=True)
class Decisions:
    """The comparison of a zone.

    Attributes:
        removed: The RecordSets that the sync has written, and that have left the directory.
        others: People's records that the directory says nothing about.
        synced: The number of RecordSets that the sync has written before.
    """

    of_files: list[Decision] = field(default_factory=list)
    removed: list[Record] = field(default_factory=list)
    others: list[Record] = field(default_factory=list)
    synced: int = 0

    def having(self, *outcomes: Outcome) -> list[Decision]:
        return [each for each in self.of_files if each.outcome in outcomes]


def mark_of(record: Record) -> SyncMark | None:
    return read_mark(record.meta.annotations)


def is_edited(record: Record) -> bool:
    """Return whether the TTL, the values or the options of a synced RecordSet are not those that the sync has left."""
    mark = mark_of(record)
    return mark is not None and mark.written != digest_written(record)


def _is_synced(record: Record, state: State) -> bool:
    """A RecordSet that was deleted and brought back, as by an undo, has lost its annotation but not its content."""
    if state.has_written(mark_of(record)):
        return True
    last = state.digests.get(f"{record.name} {record.type}")
    return last is not None and last == digest_record(record)


def decide(wanted: Sequence[Wanted], editor: ZoneEditor, namespace: str, state: State, *, overwrite: bool) -> Decisions:
    pairs = list(_pair(wanted, editor, namespace, state))
    paired = {live.key for _, live in pairs if live}
    unpaired = [each for each in editor.records if editor.is_own(each) and each.key not in paired]
    removed = [each for each in unpaired if _is_synced(each, state)]
    others = {each.key: each for each in unpaired if not _is_synced(each, state)}
    synced = len(removed) + sum(live is not None and state.has_written(mark_of(live)) for _, live in pairs)

    decisions = [_decide_one(each, live, editor, others, state, overwrite=overwrite) for each, live in pairs]
    replaced = {rival.key for each in decisions if each.outcome is not Outcome.KEEPS_EDIT for rival in each.rivals}
    decisions = [_follow_rivals(each, replaced) for each in decisions]
    return Decisions(decisions, removed, [each for each in others.values() if each.key not in replaced], synced)


def _decide_one(
    wanted: Wanted,
    live: Record | None,
    editor: ZoneEditor,
    others: Container[ObjectKey],
    state: State,
    *,
    overwrite: bool,
) -> Decision:
    excluded = [] if wanted.record.disabled else editor.excluded_by(wanted.record.name, wanted.record.type)
    rivals = [each for each in excluded if each.key in others]
    mark = mark_of(live) if live else None
    last = mark.declared if mark and state.has_written(mark) else state.digests.get(wanted.subject)
    return Decision(wanted, live, rivals, _judge(wanted, live, rivals, last, overwrite=overwrite), last)


def _follow_rivals(decision: Decision, replaced: Container[ObjectKey]) -> Decision:
    """Suppose that a CNAME has replaced `www A` and `www TXT`. If the file brings TXT back, the name needs its A too."""
    if decision.outcome is Outcome.KEEPS_EDIT and any(rival.key in replaced for rival in decision.rivals):
        return replace(decision, outcome=Outcome.REPLACES_EDIT)
    return decision


def _judge(
    wanted: Wanted, live: Record | None, rivals: Sequence[Record], last: str | None, *, overwrite: bool
) -> Outcome:
    if wanted.matches(live):
        return Outcome.FOLLOWS_FILE
    if last is None:
        is_peoples = live is not None and live.owner is None
        return Outcome.NEEDS_CONSENT if is_peoples or rivals else Outcome.FOLLOWS_FILE
    if last == wanted.digest:
        return Outcome.REPLACES_EDIT if overwrite else Outcome.KEEPS_EDIT
    is_untouched = live is not None and mark_of(live) is not None and not is_edited(live)
    return Outcome.FOLLOWS_FILE if is_untouched and not rivals else Outcome.REPLACES_EDIT


def _pair(
    wanted: Sequence[Wanted], editor: ZoneEditor, namespace: str, state: State
) -> Iterator[tuple[Wanted, Record | None]]:
    """Yield each record set with its RecordSet. A name and type can have disabled RecordSets beside the served one."""
    candidates: dict[tuple[str, str], list[Record]] = defaultdict(list)
    for record in editor.records:
        if record.key.namespace == namespace and not (record.owner and record.owner.is_source):
            candidates[record.name, record.type].append(record)
    for each in sorted(wanted, key=lambda each: each.record.disabled):
        same = candidates[each.record.name, each.record.type]
        same.sort(key=lambda live: (live.disabled != each.record.disabled, not state.has_written(mark_of(live))))
        yield each, same.pop(0) if same else None
