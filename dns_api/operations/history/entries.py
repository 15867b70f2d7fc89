"""The history as people read it: one entry for each action, however many revisions the manager needed for it.

Suppose that `alice` deletes 300 records while `bob` adds one. The stored revisions are then 7, 8 and 10 for `alice`, and
9 for `bob`. The entries are 9, "Created www A", and 10, "Deleted 300 record sets". Nothing here does I/O.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import cached_property
from itertools import chain
from typing import Any, Final

from controllers.api.action import ACTION_ID
from controllers.api.group import DESCRIPTION
from controllers.api.reverse import PTR_ANNOTATION, PtrChoice
from controllers.api.zone_history import BURST_GAP_S, Content, Declaration, RecordChange, Revert, Revision
from controllers.api.zone_settings import SettingChange, is_withheld
from dns_api.operations.change.diff import Row, compare_marks, format_values
from dns_api.operations.input.values import InputError
from dns_api.operations.read.store import Record
from lib.base.duration import parse_duration
from lib.base.text import pluralize
from lib.base.timestamp import format_micro_time, utc_now
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn

_TOPICS: Final = {
    "Zone.allowedRecordSets": "the grants",
    "Zone.sources": "the sources",
    "Zone.evictions": "the evictions",
}


@dataclass(frozen=True)
class Entry:
    """One action of one author.

    Attributes:
        first: The first revision of the action.
        number: Its last revision, by which users name the entry. `time` is the time of that revision.
        steps: The stored changes in their order. A RecordSet can have several.
        action: What the revisions of the action have in common. See `id`.
        incomplete: Whether the manager has missed changes at that time.
        is_trimmed: Whether some of the action's changes were dropped from the full history.
    """

    first: int
    number: int
    time: str
    steps: Sequence[RecordChange] = ()
    action: str | None = None
    incomplete: bool = False
    is_trimmed: bool = False
    message: str | None = None
    settings: Sequence[SettingChange] = ()
    reverts: Sequence[Revert] = ()

    @property
    def id(self) -> str | None:
        """The ID in the result of the command or click, which is the same in all zones. Other clients have none."""
        return self.action if self.action and ACTION_ID.fullmatch(self.action) else None

    @property
    def is_manual(self) -> bool:
        return bool(self.settings) or any(not (each.source or each.incidental) for each in self.steps)

    @property
    def changed_by(self) -> str:
        if self.reverts:
            return "dns-api"
        names = chain((each.changed_by for each in self.steps), (each.user or each.author for each in self.settings))
        return next((each for each in names if each not in ("", "unknown")), "unknown")

    @cached_property
    def changes(self) -> list[RecordChange]:
        """One change for each RecordSet, from its state before the action to that after it."""
        merged: dict[ObjectKey, RecordChange] = {}
        for step in self.steps:
            merged[step.key] = _merge(merged[step.key], step) if step.key in merged else step
        return list(merged.values())

    @property
    def summary(self) -> str:
        return summarize([self])

    def dump(self) -> dict[str, Any]:
        return {
            "number": self.number,
            "first": self.first,
            "action": self.id,
            "time": self.time,
            "by": self.changed_by,
            "message": self.message,
            "summary": self.summary,
            "changes": [each.dump() for each in self.changes],
            "settings": [
                {"path": each.path, "old": _shown(each.old), "new": _shown(each.new)} for each in self.settings
            ],
            "reverts": [each.dump() for each in self.reverts],
            "incomplete": self.incomplete or self.is_trimmed,
        }


def _shown(value: Any) -> Any:
    return "(not kept)" if is_withheld(value) else value


def summarize(entries: Sequence[Entry]) -> str:
    """Return a sentence such as "Deleted 293 record sets" or "Created www CNAME, deleted www A"."""
    changes = [each for entry in entries for each in entry.changes]
    if len(changes) <= 2:
        parts = list(dict.fromkeys(f"{verb_of(each)} {each.name} {each.type}" for each in changes))
    else:
        counts = Counter(map(verb_of, changes))
        parts = [f"{verb} {pluralize(count, 'record set')}" for verb, count in sorted(counts.items())]
    topics = dict.fromkeys(_TOPICS.get(each.path, "the settings") for entry in entries for each in entry.settings)
    parts += (f"changed {each}" for each in topics)
    if reverts := [each for entry in entries for each in entry.reverts]:
        subject = f"{reverts[0].name} {reverts[0].type}" if len(reverts) == 1 else pluralize(len(reverts), "record set")
        parts.append(f"reverted an edit of {subject} at the provider")
    text = ", ".join(parts) or "some changes were not recorded"
    if held := sum(bool(each.held) for each in changes):
        text += " (held until confirmed)" if held == len(changes) else f" ({held:,} held until confirmed)"
    return text[0].upper() + text[1:]


def _merge(first: RecordChange, second: RecordChange) -> RecordChange:
    published = [each for each in (first, second) if each.is_published]
    update: dict[str, Any] = {"before": first.before or second.before, "after": second.after or first.after}
    if published:
        update |= {"old": published[0].old, "new": published[-1].new}
    main = published[-1] if published else second
    if published and update["old"] is None and update["new"] is None:
        update["subject"] = {"name": main.name, "type": main.type}
    return main.model_copy(update=update)


def verb_of(change: RecordChange) -> str:
    if not change.is_published:
        return "created" if change.before is None else "deleted" if change.after is None else "changed"
    if change.new is None:
        return "disabled" if change.disabled else "released" if change.released else "deleted"
    if change.old is not None:
        return "adopted" if change.adopts else "changed"
    return "enabled" if change.before and change.before.disabled else "created"


@dataclass(slots=True)
class _Group:
    revisions: list[Revision] = field(default_factory=list)
    steps: list[RecordChange] = field(default_factory=list)
    keys: set[ObjectKey] = field(default_factory=set)
    created: set[ObjectKey] = field(default_factory=set)
    is_repetition: bool = False
    """Whether an earlier entry has the same action, so that this one lacks no beginning although it continues."""

    def accepts(self, revision: Revision, changes: Sequence[RecordChange], *, is_automated: bool) -> bool:
        if is_automated:
            gap = datetime.fromisoformat(revision.time) - datetime.fromisoformat(self.revisions[-1].time)
            return gap.total_seconds() <= BURST_GAP_S and self.keys.isdisjoint(each.key for each in changes)
        # A RecordSet that is created again, from a backup or an exported manifest, has the ID of its first creation.
        return revision.action is not None and self.created.isdisjoint(_created(changes))

    def add(self, revision: Revision, changes: Sequence[RecordChange]) -> None:
        self.revisions.append(revision)
        self.steps += changes
        self.keys.update(each.key for each in changes)
        self.created.update(_created(changes))

    def as_entry(self) -> Entry:
        first, last = self.revisions[0], self.revisions[-1]
        incomplete = any(each.incomplete for each in self.revisions)
        is_trimmed = bool(first.continues and not self.is_repetition) or any(each.trimmed for each in self.revisions)
        entry = Entry(first.number, last.number, last.time, self.steps, first.action, incomplete, is_trimmed)
        return replace(
            entry,
            message=next((each.message for each in self.revisions if each.message), None),
            settings=[change for each in self.revisions for change in each.settings or ()],
            reverts=[revert for each in self.revisions for revert in each.reverts or ()],
        )


def _created(changes: Iterable[RecordChange]) -> Iterator[ObjectKey]:
    return (each.key for each in changes if each.is_published and each.old is None)


def group_entries(revisions: Sequence[Revision]) -> list[Entry]:
    """Group revisions into entries. Automated changes and those that version 0.2.0 has stored can share a number."""
    groups: list[_Group] = []
    latest: dict[object, _Group] = {}
    sources: dict[ObjectKey, str | None] = {}
    for revision in revisions:
        by_author: dict[tuple[str | None, ...], list[RecordChange]] = {}
        for change in revision.changes:
            # A generated RecordSet may be gone before its deletion is recorded, which then seems to be manual.
            if (
                change.is_published
                and change.new is None
                and not (change.before or change.forced)
                and sources.get(change.key)
            ):
                change = change.model_copy(update={"source": change.source or sources[change.key]})
            sources[change.key] = change.source
            author = (change.user, revision.action) if revision.action else (change.changed_by,)
            by_author.setdefault((change.source,) if change.source else (None, *author), []).append(change)
        if revision.settings:
            by_author[None, revision.settings[0].user, revision.action] = []
        elif not by_author and (revision.incomplete or revision.reverts):
            by_author[None,] = []
        for key, changes in by_author.items():
            group = latest.get(key)
            if group is None or not group.accepts(revision, changes, is_automated=key[0] is not None):
                group = latest[key] = _Group(is_repetition=group is not None)
                groups.append(group)
            group.add(revision, changes)
    return sorted((each.as_entry() for each in groups), key=lambda each: each.number)


@dataclass(frozen=True, slots=True)
class EntryFilter:
    """Which entries to list.

    Attributes:
        name: Keep only the changes to this relative name.
        is_manual: Leave out the changes of sources, keys and controllers.
        since: The earliest time, as the history stores it.
        by: The name of a token, a person, a key, a source or a program, in any case. Its kind may be left out.
    """

    name: str | None = None
    is_manual: bool = False
    since: str = ""
    by: str = ""

    def select(self, entries: Sequence[Entry]) -> list[Entry]:
        """An incomplete entry is kept for any name, since it may have had such changes."""
        selected = []
        for entry in entries:
            if entry.time < self.since or (self.by and not self._is_by(entry)):
                continue
            if self.is_manual and not entry.is_manual:
                entry = replace(entry, steps=(), reverts=())
            elif self.name is not None:
                steps = [each for each in entry.steps if each.name == self.name]
                entry = replace(
                    entry, steps=steps, settings=(), reverts=[each for each in entry.reverts if each.name == self.name]
                )
            if entry.steps or entry.settings or entry.reverts or entry.incomplete:
                selected.append(entry)
        return selected

    def _is_by(self, entry: Entry) -> bool:
        name = entry.changed_by.casefold()
        return self.by.casefold() in (name, *(name.partition(each)[2] for each in ":/ "))


MOMENT_SYNTAX: Final = "an age such as 30m, or a time such as 2026-05-01T08:00Z"


def parse_moment(text: str, *, is_end: bool = False) -> str:
    """Parse an age or a time, which is local unless it has a zone, into the history's form. Raises InputError.

    Times are printed without fractions, so with `is_end` the whole second is included.
    """
    try:
        if "-" in text:
            return format_micro_time(datetime.fromisoformat(text.strip()).replace(microsecond=999_999 if is_end else 0))
        return format_micro_time(utc_now() - timedelta(seconds=parse_duration(text.strip())))
    except (ValueError, OverflowError) as error:
        raise InputError("since", f"must be {MOMENT_SYNTAX}, got {text!r}") from error


def format_content(kind: str, content: Content | None, *, disabled: bool | None = None) -> list[str]:
    """Like `format_values`, for the content of a revision or a ZoneUnit item."""
    if content is None:
        return []
    return format_values(Record({"spec": content | {"type": kind, "disabled": disabled}}, Fqdn("")))


def compare_change(change: RecordChange, name: str) -> Row:
    """Return what a change has done to the record set `name`, in the form in which a plan shows it."""
    before, after = change.before or Declaration(), change.after or Declaration()
    old = format_content(change.type, change.old or before.unpublished, disabled=not change.old and before.disabled)
    new = format_content(change.type, change.new or after.unpublished, disabled=not change.new and after.disabled)
    if change.disabled:
        new = format_content(change.type, change.old, disabled=True)
    return Row(name, change.type, old, new, list(_remarks(before, after) if change.after else ()))


def compare_revert(revert: Revert, name: str) -> Row:
    """Return the records that an edit at the provider had published, as values that were removed."""
    return Row(name, revert.type, revert.found, (), () if revert.found else ["had been deleted there"])


def _remarks(before: Declaration, after: Declaration) -> Iterator[str]:
    old, new = before.notes or {}, after.notes or {}
    if old.get(DESCRIPTION) != new.get(DESCRIPTION):
        yield f"; {new[DESCRIPTION]}" if DESCRIPTION in new else "has no comment"
    if old.get(PTR_ANNOTATION) != new.get(PTR_ANNOTATION):
        yield f"automatic PTR: {new.get(PTR_ANNOTATION, PtrChoice.AUTO)}"
    yield from compare_marks(old, new)
