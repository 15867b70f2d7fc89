"""Release or transfer of a retired owner's entries, without changing the owned records.

A transfer adds entries to the new owner before removing them from the old one, so no record is ever unowned.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from ownership.backends.protocol import Backend
from ownership.entry import Entry, build_entry, sorted_entries
from ownership.errors import AmbiguousError, FormatError, UnknownOwnerError
from ownership.legacy import LegacyMarker, ProgressCallback, delete_markers, no_progress, plan_migration
from ownership.member import Member
from ownership.naming import OwnerID, quote
from ownership.publish import Publisher
from ownership.state import ZoneState, read_state
from zonemodel.name import Fqdn


@dataclass(frozen=True, slots=True)
class ReleasePlan:
    """The snapshot entries and legacy markers that a release removes, and the ambiguous markers that it leaves."""

    entries: tuple[Entry, ...]
    markers: tuple[LegacyMarker, ...]
    ambiguous: tuple[LegacyMarker, ...]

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


def plan_release(state: ZoneState, markers: Iterable[LegacyMarker], owner: OwnerID) -> ReleasePlan:
    """Plan the release of an owner's entries. Raises AmbiguousError or UnknownOwnerError."""
    if not state.may_delete:
        raise AmbiguousError(state.deletion_blocked_reason)
    found = tuple(markers)
    snapshot, marked = state.get_snapshot(owner), plan_migration(found, owner)
    if snapshot is None and not marked.moved and not marked.ambiguous:
        others = ", ".join(map(quote, sorted({*state.owners, *(marker.owner for marker in found)})))
        raise UnknownOwnerError(f"zone {state.zone} has no owner {quote(owner)}; known owners: {others or 'none'}")
    return ReleasePlan(snapshot.entries if snapshot is not None else (), marked.moved, marked.ambiguous)


async def preview_release(
    backend: Backend, owner: OwnerID, markers: Iterable[LegacyMarker], to: OwnerID | None = None
) -> ReleasePlan:
    """Read the zone and return the release plan, without writing anything."""
    return plan_release(await read_state(backend, _owners(owner, to)), markers, owner)


async def release(
    backend: Backend,
    owner: OwnerID,
    markers: Sequence[LegacyMarker],
    to: OwnerID | None = None,
    progress: ProgressCallback = no_progress,
) -> ReleaseResult:
    """Copy the owner's entries to `to`, if given, then remove its entries and legacy markers.

    Raises OwnershipError. It is always safe to retry.
    """
    if to == owner:
        raise FormatError(f"cannot transfer entries from owner {quote(owner)} to itself")
    owners = _owners(owner, to)
    state = await read_state(backend, owners)
    plan = plan_release(state, markers, owner)
    if to is not None:
        await Publisher(backend, to).add(_entries_to_transfer(plan, state, to))
        state = await read_state(backend, owners)
        if _entries_to_transfer(plan, state, to):
            return ReleaseResult(
                plan,
                incomplete_reason=f"entries transferred from {quote(owner)} were concurrently removed from {quote(to)}",
            )
    commit = await Publisher(backend, owner).remove(plan.entries)
    if commit.cleanup.incomplete_reason:
        return ReleaseResult(plan, incomplete_reason=commit.cleanup.incomplete_reason)
    state = await read_state(backend, owners)
    if not state.may_delete:
        return ReleaseResult(plan, incomplete_reason=state.deletion_blocked_reason)
    return ReleaseResult(plan, *await delete_markers(backend, plan.markers, progress))


def _owners(owner: OwnerID, to: OwnerID | None) -> tuple[OwnerID, ...]:
    return (owner,) if to is None else (owner, to)


def _entries_to_transfer(plan: ReleasePlan, state: ZoneState, to: OwnerID) -> list[Entry]:
    """Build entries for the released records that `to` does not own yet."""
    snapshot = state.get_snapshot(to)
    known = {_identity(entry) for entry in snapshot.entries} if snapshot is not None else set[tuple[Fqdn, Member]]()
    return [
        build_entry(to, entry.fqdn, entry.marker.member, dict(entry.marker.metadata))
        for entry in plan.all_entries
        if _identity(entry) not in known
    ]


def _identity(entry: Entry) -> tuple[Fqdn, Member]:
    return entry.fqdn, entry.marker.member.identity
