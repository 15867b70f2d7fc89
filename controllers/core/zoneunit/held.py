"""Blocked changes as the ZoneUnits store them, and how a held deletion is taken back.

Kubernetes cannot cancel the deletion of an object. So if a safeguard blocks the deletion of `www`, the core controller
notes that in the item's `declared.held`, and lets the RecordSet go. The item stays, so the provider goes on publishing
`www`, and no other namespace can have the name. A confirmation on the Zone deletes the item. A new RecordSet for `www`
from the same namespace takes the records back instead.

A blocked edit gets the same note. The note is what keeps a change blocked if someone turns the safeguard off.
"""

from collections import defaultdict
from collections.abc import Mapping
from datetime import datetime, timedelta
from functools import cached_property

from controllers.api.deletion_protection import has_same_values
from controllers.api.derived import derivation_of, is_for_source
from controllers.api.record_set import RecordSet, is_active
from controllers.api.replacement import can_replace
from controllers.api.zone_history import BURST_GAP_S
from controllers.api.zone_unit import HeldChange, UnitRecordSet
from controllers.core.state.parts import MergedZoneUnit
from controllers.core.zoneunit.draft import Draft, ZoneState
from controllers.core.zoneunit.guard import Changes, GuardedAction, GuardedChange, content_differs


def find_held_deletions(draft: Draft) -> Changes:
    """Return the stored deletions that still wait for a confirmation, because nothing has taken them back."""
    changes = []
    for key in draft.stored.held:
        item = draft.items.get(key)
        held = item.held if item is not None else None
        if item is not None and held is not None and held.deleted_at is not None:
            tenant, command = item.tenant_namespace or "", held.action or ""
            changes.append(
                GuardedChange(key, GuardedAction.DELETE, held.uid, held.generation, tenant, held.deleted_at, command)
            )
    return frozenset(changes)


def find_note(stored: MergedZoneUnit, change: GuardedChange) -> HeldChange | None:
    """Return the stored note that exactly this change is held, if there is one."""
    held = stored.items[change.key].held
    return held if held is not None and (held.uid, held.generation) == (change.uid, change.generation) else None


def select_continued(held: Changes, new: Changes) -> Changes:
    """Return the `held` changes that belong to the same command or sync as one of the `new` changes.

    Suppose that a prune deletes 200 RecordSets, and pauses after 190, which are held. The last ten must be counted with
    the 190, also by a new leader. But a deletion by the same tenant on the next day is counted alone. The API server
    gives only deletions a time, so a held edit is continued by any change that has the same command, or none.
    """
    latest: dict[tuple[str, str], str] = {}
    for change in held:
        latest[_author_of(change)] = max(change.deleted_at, latest.get(_author_of(change), ""))
    editing = {_author_of(change) for change in new}
    deleting = {_author_of(change) for change in new if _follows(change, latest.get(_author_of(change), ""))}
    return frozenset(change for change in held if _author_of(change) in (deleting if change.deleted_at else editing))


def _author_of(change: GuardedChange) -> tuple[str, str]:
    return change.tenant, change.command


def _follows(change: GuardedChange, deleted_at: str) -> bool:
    if not change.deleted_at or not deleted_at:
        return False
    gap = datetime.fromisoformat(change.deleted_at) - datetime.fromisoformat(deleted_at)
    return bool(change.command) or gap <= timedelta(seconds=BURST_GAP_S)


def is_recreated(item: UnitRecordSet, claim: RecordSet | None) -> bool:
    """Return whether the RecordSet of a held deletion exists again, with the same object name, DNS name and type."""
    if claim is None or claim.deleting or item.held is None or claim.meta.uid == item.held.uid:
        return False
    return (claim.spec.name, claim.spec.type) == (item.name, item.type)


def may_take_back(held: UnitRecordSet | None, claim: RecordSet, new: UnitRecordSet) -> bool:
    """Return whether the item `new`, of a RecordSet with another object name, may replace a held deletion's records."""
    if held is None or held.held is None or not is_held_predecessor(held, claim, new):
        return False
    # If the guard has blocked a mass replacement, the replacing RecordSets must not end that block themselves.
    return not held.held.replaced or not content_differs(held, new)


def is_held_predecessor(held: UnitRecordSet | None, claim: RecordSet, new: UnitRecordSet) -> bool:
    """Return whether `held` is a held deletion whose place the item `new` gets, at the latest after a confirmation."""
    if held is None or held.held is None or not held.is_held_deletion:
        return False
    return _may_succeed(held, claim, new, was_for_source=bool(held.held.from_source))


def _may_succeed(old: UnitRecordSet, claim: RecordSet, new: UnitRecordSet, *, was_for_source: bool) -> bool:
    # An Ingress may have waited for the name of a hand-written record. If a prune let it in, it would change the answer,
    # and the reverted RecordSet would find its name taken.
    if is_for_source(claim) and not was_for_source and not has_same_values(old, new):
        return False
    # A derived record, such as the copy in a view, appears because the old RecordSet is deleted. Nobody has asked for it.
    is_same_holder = (old.record_set_namespace, old.tenant) == (new.record_set_namespace, new.tenant)
    return is_same_holder and derivation_of(claim) is None and can_replace(new.type, old.type)


class Successors:
    """The valid RecordSets that wait for the name of a deleted one, as when an object is renamed."""

    def __init__(self, draft: Draft) -> None:
        self._draft = draft

    @cached_property
    def _waiting(self) -> Mapping[str, list[RecordSet]]:
        by_name = defaultdict(list)
        if self._draft.state is ZoneState.ACCEPTED:
            for claim in filter(is_active, self._draft.find_without_item()):
                by_name[claim.spec.name].append(claim)
        return by_name

    def of(self, item: UnitRecordSet) -> list[UnitRecordSet]:
        """Return the items that would take the place of `item`."""
        draft, found = self._draft, []
        old = draft.find_claim(item.key)
        was_for_source = old is not None and is_for_source(old)
        for claim in self._waiting.get(item.name, ()):
            evaluated = draft.cache.evaluate(claim, draft.zone, draft.inputs)
            if not isinstance(evaluated, UnitRecordSet):
                continue
            if _may_succeed(item, claim, evaluated, was_for_source=was_for_source):
                found.append(evaluated)
        return found

    def is_renamed(self, change: GuardedChange) -> bool:
        """Return whether a change deletes a RecordSet whose records another one declares unchanged."""
        item = self._draft.stored.items[change.key]
        return bool(change.deleted_at) and any(not content_differs(item, each) for each in self.of(item))
