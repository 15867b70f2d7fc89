"""The changes of one zone that are not stored yet, sorted into revisions by the action that they belong to.

A command marks its writes with an ID. Other clients, such as kubectl, do not. Their writes count as one action, a *burst*,
while they come from one author, follow each other within BURST_GAP_S, and change no RecordSet twice.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from itertools import islice
from typing import Any, Final

from controllers.api.action import Stamp
from controllers.api.zone_history import (
    BURST_GAP_S,
    MAX_PENDING_CHANGES,
    MAX_REVISIONS,
    RecordChange,
    Revert,
    Revision,
)
from controllers.api.zone_settings import SettingChange, Settings
from controllers.api.zone_unit import UnitRecordSet
from lib.base import system
from lib.base.timestamp import format_micro_time, utc_now
from lib.kube.objects import ObjectKey

_REMEMBERED_ACTIONS: Final = 64
_REMEMBERED_SLOTS: Final = 256
"""A burst stays in memory until its author's next one, so it remembers only its first RecordSets."""
type _Slot = tuple[ObjectKey, bool]
"""A RecordSet, and whether a change is to its published records. A revision has at most one change in each slot."""


@dataclass(frozen=True, slots=True)
class Observation:
    """A change, the monotonic time at which its RecordSet was written, and the stamp of its action if it has one."""

    change: RecordChange
    written_at: float
    stamp: Stamp | None = None


@dataclass(frozen=True, slots=True)
class SettingsEdit:
    """One write of a Zone or a ZoneClass."""

    changes: Sequence[SettingChange]
    stamp: Stamp | None


@dataclass(slots=True, eq=False)
class Batch:
    """A revision that is not stored yet. `time` identifies it, and the other times are monotonic."""

    time: str
    opened_at: float
    action: str | None
    user: str | None
    continues: bool
    message: str | None = None
    closes_at: float = 0.0
    changes: dict[_Slot, RecordChange] = field(default_factory=dict)
    settings: Sequence[SettingChange] = ()
    reverts: list[Revert] = field(default_factory=list)

    def as_revision(self, number: int) -> Revision:
        return Revision(
            number=number,
            time=self.time,
            changes=tuple(self.changes.values()),
            action=self.action,
            continues=self.continues or None,
            message=self.message,
            settings=tuple(self.settings) or None,
            reverts=tuple(self.reverts) or None,
        )


@dataclass(slots=True)
class _Burst:
    action: str
    last_write_at: float
    slots: set[_Slot] = field(default_factory=set)


@dataclass(slots=True)
class ZoneState:
    """The current ZoneUnit items of a zone, and the changes that are not stored yet.

    Attributes:
        settings: The current settings, or None before the Zone has been seen.
        first_settings: The settings when this manager first saw the Zone, until the stored ones are compared with them.
        stored_version: The ZoneHistory's resourceVersion, if it is known to end where `pending` begins.
        overflows: The number of batches that were dropped from `pending` to bound its size.
        paused_until: The monotonic time before which nothing is written, except at shutdown.
    """

    items: dict[ObjectKey, UnitRecordSet] = field(default_factory=dict)
    pending: list[Batch] = field(default_factory=list)
    settings: Settings | None = None
    first_settings: Settings | None = None
    stored_version: str | None = None
    overflows: int = 0
    paused_until: float = 0.0
    _bursts: dict[object, _Burst] = field(default_factory=dict)
    _actions: dict[str, None] = field(default_factory=dict)
    _latest_time: datetime | None = None

    def replace_items(
        self, old: Sequence[UnitRecordSet], new: Sequence[UnitRecordSet]
    ) -> tuple[dict[ObjectKey, UnitRecordSet], dict[ObjectKey, UnitRecordSet]]:
        """Replace the items of one ZoneUnit part, and return them as they were before and after."""
        before = {}
        # After a restore, two parts can list one RecordSet. The part that changed last provides its item.
        for item in old:
            if self.items.get(item.key) is item:
                before[item.key] = self.items.pop(item.key)
        for item in new:
            if item.key in self.items:
                before[item.key] = self.items[item.key]
        after = {item.key: item for item in new}
        self.items |= after
        return before, after

    def add(self, observations: Iterable[Observation], quiet_s: float, *, trusts_users: bool) -> None:
        """Add changes to the batches of their actions. A batch stays open until it has had no change for `quiet_s`."""
        now = system.monotonic()
        for each in sorted(observations, key=lambda each: each.written_at):
            change, action = each.change, None
            stamp = None if change.source or change.incidental else each.stamp
            if not (change.source or change.incidental):
                action = stamp.action if stamp else self._join_burst(each, trusts_users=trusts_users)
            batch = self._find_batch(change, action, now) or self._open_batch(action, change.user, stamp)
            batch.changes[change.key, change.is_published] = change
            batch.closes_at = now + quiet_s
        self._limit()

    def add_settings_edit(self, edit: SettingsEdit) -> None:
        """Add an edit as a revision of its own. Without a stamp, it is an action of its own too."""
        action = edit.stamp.action if edit.stamp else self._next_time()
        self._open_batch(action, edit.changes[0].user, edit.stamp).settings = edit.changes
        self._limit()

    def add_revert(self, revert: Revert, quiet_s: float) -> None:
        now = system.monotonic()
        if not (self.pending and self.pending[-1].reverts and now < self.pending[-1].closes_at):
            self._open_batch(None, None, None).closes_at = now + quiet_s
        self.pending[-1].reverts.append(revert)
        self._limit()

    def _limit(self) -> None:
        pending = self.pending
        while len(pending) > MAX_REVISIONS or sum(len(each.changes) for each in pending) > MAX_PENDING_CHANGES:
            del pending[0]
            self.overflows += 1
            self.stored_version = None

    def _join_burst(self, observation: Observation, *, trusts_users: bool) -> str:
        change = observation.change
        # All users of kubectl have the same field managers, so only their namespaces tell them apart.
        is_anonymous = not trusts_users and (not change.author or change.author.startswith("kubectl"))
        author = change.user, change.author, change.namespace if is_anonymous else ""
        slot, burst = (change.key, change.is_published), self._bursts.pop(author, None)
        if burst is None or slot in burst.slots or observation.written_at > burst.last_write_at + BURST_GAP_S:
            burst = _Burst(self._next_time(), observation.written_at)
        if len(burst.slots) < _REMEMBERED_SLOTS:
            burst.slots.add(slot)
        burst.last_write_at = max(burst.last_write_at, observation.written_at)
        self._bursts[author] = burst
        _forget_oldest(self._bursts)
        return burst.action

    def _find_batch(self, change: RecordChange, action: str | None, now: float) -> Batch | None:
        """Return the open batch of an action, unless a change there would precede an earlier one to the same RecordSet."""
        for batch in islice(reversed(self.pending), _REMEMBERED_ACTIONS):
            if (change.key, change.is_published) in batch.changes or batch.settings or batch.reverts:
                return None
            if batch.action == action and (action is None or batch.user == change.user):
                return batch if now < batch.closes_at else None
            if (change.key, not change.is_published) in batch.changes:
                return None
        return None

    def _open_batch(self, action: str | None, user: str | None, stamp: Stamp | None) -> Batch:
        continues, message = action in self._actions, stamp.message if stamp else None
        self.pending.append(Batch(self._next_time(), system.monotonic(), action, user, continues, message))
        if action is not None:
            self._actions[action] = None
            _forget_oldest(self._actions)
        return self.pending[-1]

    def _next_time(self) -> str:
        """Return the current time, but never the same one twice, because it serves as an ID."""
        now, latest = utc_now(), self._latest_time
        self._latest_time = now if latest is None else max(now, latest + timedelta(microseconds=1))
        return format_micro_time(self._latest_time)

    def close_batches(self, stored_time: str) -> list[Batch]:
        """Close and return the batches after the latest stored revision, whose time is `stored_time`."""
        times = [batch.time for batch in self.pending]
        if stored_time in times:  # An earlier write succeeded although it reported an error.
            del self.pending[: times.index(stored_time) + 1]
        for batch in self.pending:
            batch.closes_at = 0.0  # Changes that arrive during the write start a new batch.
        return list(self.pending)


def _forget_oldest(entries: dict[Any, Any]) -> None:
    if len(entries) > _REMEMBERED_ACTIONS:
        del entries[next(iter(entries))]
