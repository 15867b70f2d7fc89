"""The state that each RecordSet had before some changes of the history. Nothing here does I/O."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from controllers.api.action import NOTE_ANNOTATIONS
from controllers.api.zone_history import Content, Declaration, RecordChange
from lib.kube.objects import ObjectKey


@dataclass(frozen=True, slots=True)
class Target:
    """The state to return a RecordSet to.

    Attributes:
        content: Its name, type and values, or None if it published nothing.
        keeps_content: Whether only `notes` are to be changed.
        is_absent: Whether the RecordSet is known not to have existed, as opposed to having been disabled.
        is_waiting: Whether it was a fallback that published nothing, and so needs no free name.
        notes: The annotations to set, such as the comment. Empty text removes one.
        proxied: Whether the records were proxied, if `content` leaves that to the provider and its choice is known.
        first_content: What the RecordSet published when it was created, if `content` is None for that reason.
        adopts: Whether that creation asked to take over existing records.
        is_released: Whether the records have stayed at the provider, so that a new RecordSet must adopt them.
        has_unknown_origin: Whether that creation is from version 0.2.0, which did not note if it adopted records.
        is_forced: Whether commands have made all the changes since, although an update key manages the RecordSet.
        key_name: That update key.
        origins: Which key had added each value of a deleted RecordSet, and when that expires.
        was_edited: Whether they were changed between `content` and their release.
    """

    content: Content | None = None
    keeps_content: bool = False
    is_absent: bool = False
    is_waiting: bool = False
    disabled: bool = False
    notes: Mapping[str, str] = field(default_factory=dict)
    labels: Mapping[str, str] = field(default_factory=dict)
    proxied: bool | None = None
    first_content: Content | None = None
    adopts: bool = False
    is_released: bool = False
    was_edited: bool = False
    has_unknown_origin: bool = False
    is_forced: bool = False
    key_name: str = ""
    origins: str = ""


def rewind(changes: Sequence[RecordChange]) -> dict[ObjectKey, Target]:
    """Return the state before `changes`, which are in their order, for each RecordSet that they have changed."""
    targets: dict[ObjectKey, Target] = {}
    for change in reversed(changes):
        if not change.incidental:
            later = targets.get(change.key, Target(keeps_content=True))
            targets[change.key] = (_before_published if change.is_published else _before_unpublished)(change, later)
    automated = {each.key for each in changes if each.source}
    for change in (each for each in changes if each.forced and each.key in targets and each.key not in automated):
        key_name = (change.forced or "").partition("/")[2]
        targets[change.key] = replace(targets[change.key], is_forced=True, key_name=key_name)
    return targets


def _before_published(change: RecordChange, later: Target) -> Target:
    # What a RecordSet declared before it adopted its records was never served, and must not overwrite them now.
    if later.adopts and change.new is not None:
        return later
    if change.adopts and change.old is not None:
        change = change.model_copy(update={"old": None, "after": Declaration()})
    target = Target(change.old, notes=later.notes, labels=later.labels, proxied=later.proxied)
    is_released = later.is_released or (bool(change.released) and later.keeps_content)
    target = replace(target, is_released=is_released, was_edited=later.is_released)
    if change.old is None:
        # The enabling of a RecordSet looks like its creation. In the Zone's namespace, another change tells them apart.
        target = replace(
            target, is_absent=change.after is not None, has_unknown_origin=change.after is None and not change.source
        )
        return replace(target, first_content=change.new, adopts=bool(change.adopts))
    if change.new is None or change.proxied is not None:
        target = replace(target, proxied=change.proxied)
    return target if change.before is None else _as_declared(target, change.before)


def _before_unpublished(change: RecordChange, later: Target) -> Target:
    before, after = change.before, change.after
    if before is None:
        return Target(is_absent=True, first_content=later.first_content, adopts=later.adopts)
    target = later
    if before.unpublished is not None:
        disabled = bool(before.disabled)
        target = Target(before.unpublished, is_waiting=not disabled, disabled=disabled, notes=later.notes)
        target = replace(target, proxied=change.proxied, is_released=later.is_released)
    if after is None:
        return _as_declared(target, before)
    old, new = before.notes or {}, after.notes or {}
    changed = {name: old.get(name, "") for name in NOTE_ANNOTATIONS if old.get(name) != new.get(name)}
    return replace(target, notes={**target.notes, **changed}, labels=later.labels)


def _as_declared(target: Target, deleted: Declaration) -> Target:
    notes = dict.fromkeys(NOTE_ANNOTATIONS, "") | (deleted.notes or {})
    return replace(target, notes=notes, labels=deleted.labels or {}, origins=deleted.origins or "")
