"""Release or transfer of some or all of an owner's entries, without changing the owned records.

A transfer adds entries to the new owner before removing them from the old one, so no record is ever unowned.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Final

from lib.zonemodel.name import Fqdn
from ownership.backends.protocol import Backend
from ownership.entry import AmbiguousMarker, Entry, build_entry, build_name_entry, sorted_entries
from ownership.errors import AmbiguousError, FormatError, UnknownOwnerError
from ownership.legacy import LegacyMarker, ProgressCallback, delete_markers, name_markers, no_progress, plan_migration
from ownership.member import Member
from ownership.naming import MARKER_LABEL, OwnerID, is_portable_owner_id, quote
from ownership.publish import Publisher, remove_empty_manifests
from ownership.state import ZoneState, read_state


@dataclass(frozen=True, slots=True)
class Selection:
    """The record names and types to release. An empty set matches everything."""

    names: frozenset[Fqdn] = frozenset()
    types: frozenset[str] = frozenset()

    def matches(self, name: str, entry: Entry | AmbiguousMarker) -> bool:
        """Return whether the entry at a marker name is selected. An ambiguous marker could be of any type."""
        if self.names and name.removeprefix(f"{MARKER_LABEL}.") not in self.names:
            return False
        return not self.types or not isinstance(entry, Entry) or entry.record_type in self.types


EVERYTHING: Final = Selection()


@dataclass(frozen=True, slots=True)
class ReleasePlan:
    """The snapshot entries and legacy markers that a release removes, and the ambiguous markers that it leaves."""

    entries: tuple[Entry, ...]
    markers: tuple[LegacyMarker, ...]
    ambiguous: tuple[LegacyMarker, ...]
    unmatched: tuple[str, ...] = ()
    """The selected names and types for which the owner has no entry."""

    @property
    def whole_names(self) -> set[str]:
        """The names of the unversioned markers, which may be TXT records or part of the snapshot."""
        return {each.record.name for each in self.markers if each.covers_whole_name}

    @property
    def all_entries(self) -> tuple[Entry, ...]:
        """The sorted entries from both the snapshot and the legacy markers."""
        marked = (marker.entry for marker in self.markers if isinstance(marker.entry, Entry))
        return sorted_entries((*self.entries, *marked))


@dataclass(frozen=True, slots=True)
class ReleaseResult:
    """The result of a release. `incomplete_reason` is set if it did not finish."""

    plan: ReleasePlan
    deleted: int = 0
    incomplete_reason: str = ""


def plan_release(
    state: ZoneState, markers: Iterable[LegacyMarker], owner: OwnerID, selection: Selection = EVERYTHING
) -> ReleasePlan:
    """Plan the release of an owner's entries. Raises AmbiguousError or UnknownOwnerError."""
    if not state.may_delete:
        raise AmbiguousError(state.deletion_blocked_reason)
    found = (*markers, *name_markers(state))
    _require_known(owner, state, found)
    marked = plan_migration((each for each in found if selection.matches(each.record.name, each.entry)), owner)
    entries = tuple(each for each in state.get_entries(owner) if each.is_exact and selection.matches(each.name, each))
    # An unversioned marker covers all types at its name, so a release of some types must leave it.
    whole_names = dict.fromkeys(each for each in marked.ambiguous if each.covers_whole_name and not selection.types)
    ambiguous = tuple(each for each in marked.ambiguous if each not in whole_names)
    plan = ReleasePlan(entries, (*marked.moved, *marked.kept, *whole_names), ambiguous)
    return replace(plan, unmatched=_find_unmatched(plan, selection))


def _require_known(owner: OwnerID, state: ZoneState, found: Sequence[LegacyMarker]) -> None:
    if owner not in state.owners and all(marker.owner != owner for marker in found):
        others = ", ".join(map(quote, sorted({*state.owners, *(marker.owner for marker in found)})))
        raise UnknownOwnerError(f"zone {state.zone} has no owner {quote(owner)}; known owners: {others or 'none'}")


def _find_unmatched(plan: ReleasePlan, selection: Selection) -> tuple[str, ...]:
    matched: set[str] = {text for each in plan.all_entries for text in (each.fqdn, each.record_type)}
    matched.update(name.removeprefix(f"{MARKER_LABEL}.") for name in plan.whole_names)
    return tuple(sorted((selection.names | selection.types) - matched))


async def preview_release(
    backend: Backend,
    owner: OwnerID,
    markers: Iterable[LegacyMarker],
    to: OwnerID | None = None,
    selection: Selection = EVERYTHING,
) -> ReleasePlan:
    """Read the zone and return the release plan, without writing anything."""
    return plan_release(await read_state(backend, _owners(owner, to)), markers, owner, selection)


async def release(
    backend: Backend,
    owner: OwnerID,
    markers: Sequence[LegacyMarker],
    to: OwnerID | None = None,
    progress: ProgressCallback = no_progress,
    selection: Selection = EVERYTHING,
) -> ReleaseResult:
    """Copy the selected entries to `to`, if given, then remove them and their legacy markers from the owner.

    Raises OwnershipError. It is always safe to retry.
    """
    if to == owner:
        raise FormatError(f"cannot transfer entries from owner {quote(owner)} to itself")
    owners = _owners(owner, to)
    state = await read_state(backend, owners)
    plan = plan_release(state, markers, owner, selection)
    if to is not None:
        await Publisher(backend, to).add(_entries_to_transfer(plan, state, to))
        state = await read_state(backend, owners)
        if _entries_to_transfer(plan, state, to):
            return ReleaseResult(
                plan,
                incomplete_reason=f"entries transferred from {quote(owner)} were concurrently removed from {quote(to)}",
            )
    name_entries = [each for each in state.get_entries(owner) if not each.is_exact and each.name in plan.whole_names]
    commit = await Publisher(backend, owner).remove((*plan.entries, *name_entries))
    if commit.cleanup.incomplete_reason:
        return ReleaseResult(plan, incomplete_reason=commit.cleanup.incomplete_reason)
    state = await read_state(backend, owners)
    if not state.may_delete:
        return ReleaseResult(plan, incomplete_reason=state.deletion_blocked_reason)
    # dnsweaver cannot read the zone while even an empty manifest has an owner ID that it rejects.
    is_obsolete = not is_portable_owner_id(owner) and not state.get_entries(owner)
    if is_obsolete and (reason := await remove_empty_manifests(backend, owner)):
        return ReleaseResult(plan, incomplete_reason=reason)
    return ReleaseResult(plan, *await delete_markers(backend, plan.markers, progress))


def _owners(owner: OwnerID, to: OwnerID | None) -> tuple[OwnerID, ...]:
    return (owner,) if to is None else (owner, to)


def _entries_to_transfer(plan: ReleasePlan, state: ZoneState, to: OwnerID) -> list[Entry]:
    """Build entries for the released records that `to` does not own yet."""
    known = {_identity(entry) for entry in state.get_entries(to) if entry.is_exact}
    names = {build_name_entry(to, name) for name in plan.whole_names}.difference(state.get_entries(to))
    return sorted(names) + [
        build_entry(to, entry.fqdn, entry.marker.member, dict(entry.marker.metadata))
        for entry in plan.all_entries
        if _identity(entry) not in known
    ]


def _identity(entry: Entry) -> tuple[Fqdn, str, Member]:
    return entry.fqdn, entry.record_type, entry.member
