"""What is left to take back of an action, after others have edited the same record sets. Nothing here does I/O.

Suppose that revision 1 adds a verification value to `@ TXT`, and revision 2 an SPF policy. The undo of revision 1 removes
only the verification value. If revision 2 had replaced that value instead, the record set would be left as it is.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

from controllers.api.action import notes_in
from controllers.api.group import DESCRIPTION
from controllers.api.routing import ROUTING
from controllers.api.zone_history import Content, RecordChange, content_of
from controllers.api.zone_unit import UnitRecordSet
from dns_api.operations.history.planner import content_in
from dns_api.operations.history.targets import Target
from dns_api.operations.read.store import Record
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import APEX, Fqdn
from lib.zonemodel.policies import find_rival_values
from lib.zonemodel.records import BODY_FIELDS, RecordType, decode_rrset
from lib.zonemodel.records.rdata import canonical_rdata, format_rdata

type _Values = dict[bytes, bytes]

Subject = tuple[str, str, str]
"""The namespace, name and type of a record set. Its RecordSet may have been deleted and created under another name."""
_NOTHING: Final = Target(keeps_content=True)
_ROUTED: Final = (ROUTING, "alias")
"""The options that refer to the values or stand in for them, so that neither can be changed alone."""
_PROXIED: Final = "options.proxied"
_LABELS: Final = {"ttl": "its TTL", "disabled": "whether it is disabled", DESCRIPTION: "its comment"}


class ConflictError(Exception):
    """An undo cannot be told apart from a later edit. The text continues "left as it is, because"."""


def subject_of(change: RecordChange) -> Subject:
    return change.namespace, change.name, change.type


@dataclass(frozen=True, slots=True)
class _State:
    """A record set as its values, by their canonical form, and its other fields. It is absent without `fields`."""

    values: Mapping[bytes, bytes] = field(default_factory=dict)
    fields: Mapping[str, Any] = field(default_factory=dict)

    @classmethod
    def of(cls, content: Content | None, *, disabled: bool) -> _State:
        if content is None:
            return cls()
        record = Record({"spec": content}, Fqdn(""))
        options = {f"options.{name}": value for name, value in record.options.items() if value != ""}
        values = {canonical_rdata(record.type.code, each): each for each in record.rdatas}
        return cls(values, {"ttl": record.ttl, "disabled": disabled, **options})

    @property
    def exists(self) -> bool:
        return bool(self.fields)

    @property
    def is_routed(self) -> bool:
        return any(f"options.{name}" in self.fields for name in _ROUTED)

    def equals(self, other: _State) -> bool:
        return self.values.keys() == other.values.keys() and self.fields == other.fields


@dataclass(frozen=True, slots=True)
class Reversal:
    """The undo of one action in one zone.

    Attributes:
        targets: The state before the action, for each RecordSet that it has changed.
        records: The zone's RecordSets that are not being deleted.
        is_undone: Whether an earlier run of this undo has written a record set.
        may_have_adopted: Whether the action may have found a RecordSet's values at the provider, instead of adding them.
    """

    steps: Sequence[RecordChange]
    targets: Mapping[ObjectKey, Target]
    records: Iterable[Record]
    items: Mapping[ObjectKey, UnitRecordSet]
    is_undone: Callable[[Subject, Record | None], bool]
    may_have_adopted: Callable[[Target, Record | None], bool]

    def plan(self, edited: Collection[Subject]) -> tuple[dict[ObjectKey, Target], dict[Subject, str]]:
        """Return the targets that keep the later edits of the `edited` record sets, and why some are left out."""
        steps, present = defaultdict[Subject, list[RecordChange]](list), dict[Subject, Record]()
        for step in self.steps:
            steps[subject_of(step)].append(step)
        for record in sorted(self.records, key=lambda each: not each.is_unpublished):
            present[record.key.namespace, record.name, record.type] = record
        targets, conflicts = dict(self.targets), dict[Subject, str]()
        for subject, own in steps.items():
            try:
                if any(each.combined for each in own):
                    raise ConflictError("the manager saw that change only together with earlier edits")
                is_edited = subject in edited or _has_other_notes(own, present.get(subject))
                merged = self._merge(subject, own, present.get(subject)) if is_edited else None
            except ConflictError as error:
                merged, conflicts[subject] = {}, str(error)
            if merged is not None:
                for step in own:
                    targets.pop(step.key, None)
                targets |= merged
        for subject, cause in list(_find_stranded(steps, targets, present)):
            conflicts.setdefault(subject, cause)
            for key in (
                *(each.key for each in steps[subject]),
                *([present[subject].key] if subject in present else ()),
            ):
                targets.pop(key, None)
        return targets, conflicts

    def _merge(
        self, subject: Subject, steps: Sequence[RecordChange], record: Record | None
    ) -> dict[ObjectKey, Target] | None:
        """Return the target of the RecordSet that has a record set now, or None if the action's own targets are right."""
        own = {each.key: self.targets[each.key] for each in steps if each.key in self.targets}
        if not own:
            return None
        target = min(own.values(), key=lambda each: (each.keeps_content, each.content is None, each.disabled))
        current = self._read(record)
        before = current if target.keeps_content else _State.of(target.content, disabled=target.disabled)
        after = current if target.keeps_content else _state_after(steps)
        is_adoption = self.may_have_adopted(target, record)
        if record is None:
            if before.exists and after.exists and not self.is_undone(subject, None):
                raise ConflictError("it has been deleted since")
            return {} if before.exists and after.exists else None

        if self.is_undone(subject, record) and not current.equals(after):
            return None if is_adoption else {record.key: _NOTHING}
        # A deletion has taken all notes with it. Those of the RecordSet that has the name now are later ones.
        notes = _reverse_notes(target, steps, record) if after.exists and before.exists else {}
        if current.equals(before):
            return {record.key: replace(_NOTHING, notes=notes, is_forced=target.is_forced)}
        if current.equals(after):
            if not before.exists:
                _require_same_notes(steps, record)
            return None if record.key in own and len(own) > 1 else {record.key: replace(target, notes=notes)}
        if is_adoption:
            raise ConflictError("it has been edited since its records were adopted")
        wanted = _reverse(record, before, after, current)
        _require_origins_hidden(target, record, (before, after, current), wanted)
        content, disabled = _build_content(record, current, wanted)
        merged = Target(content, disabled=disabled, notes=notes, proxied=target.proxied, is_forced=target.is_forced)
        return {record.key: merged}

    def _read(self, record: Record | None) -> _State:
        if record is None:
            return _State()
        # The history has what was published, which differs from the spec if the ZoneClass has a minimum TTL.
        item = self.items.get(record.key)
        published = content_of(item) if item and item.observed_generation == record.meta.generation else None
        return _State.of(published or content_in(record), disabled=record.disabled)


def _find_stranded(
    changed: Iterable[Subject], targets: Mapping[ObjectKey, Target], present: Mapping[Subject, Record]
) -> Iterator[tuple[Subject, str]]:
    """Yield the record sets that an action has put in the place of a CNAME, if later records keep that CNAME out.

    Removing them all the same would leave the name without an address.
    """
    wanted = (each.content for each in targets.values() if each.content and not each.disabled)
    aliased = {each["name"] for each in wanted if each["type"] == RecordType.CNAME} - {APEX}
    staying: dict[str, str] = {}
    for (_, name, kind), record in present.items():
        target = targets.get(record.key, _NOTHING)
        is_published = not record.is_unpublished if target.keeps_content else target.content and not target.disabled
        if name in aliased and kind != RecordType.CNAME and is_published and not record.is_overridable:
            staying[name] = kind
    for subject in (each for each in changed if each[1] in staying and each[2] != RecordType.CNAME):
        yield subject, f"the CNAME that it has replaced cannot stand beside a later {staying[subject[1]]} record"


def _state_after(steps: Sequence[RecordChange]) -> _State:
    states: dict[ObjectKey, _State] = {}
    for step in steps:
        if step.is_published:
            states[step.key] = _State.of(step.old if step.disabled else step.new, disabled=bool(step.disabled))
        elif step.after is None:
            states[step.key] = _State()
        elif step.after.unpublished is not None:
            states[step.key] = _State.of(step.after.unpublished, disabled=bool(step.after.disabled))
    return min(states.values(), key=lambda each: (not each.exists, each.fields.get("disabled")), default=_State())


def _notes_after(steps: Sequence[RecordChange]) -> Mapping[str, str] | None:
    return next((each.after.notes or {} for each in reversed(steps) if each.after is not None), None)


def _has_other_notes(steps: Sequence[RecordChange], record: Record | None) -> bool:
    """The history lacks a comment that was edited while no manager ran."""
    return record is not None and _notes_after(steps) not in (None, notes_in(record.meta.annotations))


def _reverse_notes(target: Target, steps: Sequence[RecordChange], record: Record) -> Mapping[str, str]:
    after = _notes_after(steps) or {}
    for name, before in target.notes.items():
        if record.meta.annotations.get(name, "") not in (before, after.get(name, "")):
            raise ConflictError(f"{_label(name)} has been changed again")
    return target.notes


def _require_same_notes(steps: Sequence[RecordChange], record: Record) -> None:
    """Deleting a RecordSet would lose a comment that someone has given it since."""
    after = _notes_after(steps)
    comment = notes_in(record.meta.annotations).get(DESCRIPTION)
    if after is not None and comment and comment != after.get(DESCRIPTION):
        raise ConflictError("its comment has been changed since")


def _reverse(record: Record, before: _State, after: _State, current: _State) -> _State:
    """Take the step from `before` to `after` out of `current`, and keep the later edits. Raises ConflictError."""
    kept, returning = _reverse_values(record, before, after, current)
    later = [value for key, value in kept.items() if key not in after.values]
    if rival := find_rival_values(record.fqdn, record.type, returning.values(), later):
        raise ConflictError(f"its earlier value cannot stand beside {format_rdata(record.type.code, rival)}")

    fields = _reverse_fields(before, after, current)
    would_disable_later = later and fields["disabled"] and not current.fields["disabled"]
    returns_in_other_state = returning and not after.exists and before.fields["disabled"] != fields["disabled"]
    if would_disable_later or returns_in_other_state:
        raise ConflictError("it has other values now, and only a whole record set can be disabled")
    if not (kept or returning or current.is_routed):
        raise ConflictError(_explain_emptied(after, current))
    return _State(kept | returning, fields)


def _reverse_values(record: Record, before: _State, after: _State, current: _State) -> tuple[_Values, _Values]:
    """Return the current values that stay, and the earlier values that return."""
    added = after.values.keys() - before.values.keys()
    removed = before.values.keys() - after.values.keys()
    if gone := sorted(added - current.values.keys()):
        raise ConflictError(f"its value {format_rdata(record.type.code, after.values[gone[0]])} is gone")
    is_routed = before.is_routed or after.is_routed or current.is_routed
    if is_routed and (added or removed or not after.exists):
        raise ConflictError("its routing or its alias has been edited since")
    kept = {key: value for key, value in current.values.items() if key not in added}
    returning = {key: value for key, value in before.values.items() if key in removed and key not in kept}
    return kept, returning


def _reverse_fields(before: _State, after: _State, current: _State) -> dict[str, Any]:
    """Return the current settings, such as the TTL, with the earlier value of each one that the action has changed."""
    fields = dict(current.fields)
    if not (before.exists and after.exists):
        return fields
    for name in before.fields.keys() | after.fields.keys():
        old, new = before.fields.get(name), after.fields.get(name)
        if old == new:
            continue
        if current.fields.get(name) not in (old, new):
            raise ConflictError(f"{_label(name)} has been changed again")
        fields[name] = old
    return fields


def _explain_emptied(after: _State, current: _State) -> str:
    """Say why a record set that the undo would leave without values is not deleted."""
    for name, value in current.fields.items():
        if value != after.fields.get(name):
            return f"{_label(name)} has been changed since"
    return "it would have no value left"


def _require_origins_hidden(target: Target, record: Record, states: Sequence[_State], wanted: _State) -> None:
    """One setting proxies all values of a record set, so an undo could publish an origin that was never public."""
    before, after, current = states
    was_proxied = before.fields.get(_PROXIED, target.proxied)
    if was_proxied and not (after.exists or record.is_proxied) and wanted.values.keys() - current.values.keys():
        raise ConflictError("its earlier values were proxied, and it is not proxied now")
    turns_proxy_off = (
        record.is_proxied and not was_proxied and wanted.fields.get(_PROXIED) != current.fields.get(_PROXIED)
    )
    if turns_proxy_off and wanted.values.keys() - before.values.keys():
        raise ConflictError("it has a later value, which would no longer be proxied")


def _build_content(record: Record, current: _State, wanted: _State) -> tuple[Content, bool]:
    """Return a RecordSet's content with the differences between two states, and whether it is to be disabled."""
    content, options = content_in(record), dict(record.options)
    if wanted.values.keys() != current.values.keys():
        content = {name: each for name, each in content.items() if name not in BODY_FIELDS}
        content |= decode_rrset(record.type, list(wanted.values.values()))
    for name in (wanted.fields.keys() | current.fields.keys()) - {"disabled"}:
        if wanted.fields.get(name) != current.fields.get(name):
            (content if name == "ttl" else options)[name.removeprefix("options.")] = wanted.fields.get(name)
    content["options"] = {name: each for name, each in options.items() if each is not None} or None
    return {name: each for name, each in content.items() if each is not None}, wanted.fields["disabled"]


def _label(name: str) -> str:
    return _LABELS.get(name) or f"its setting {name.rpartition('/')[2].removeprefix('options.')}"
