"""Crash-safe publication of ownership snapshots.

A publish writes new pages, then the manifest, then deletes superseded revisions. Every step is verified and
idempotent. A backend that can do all of that in one atomic request does so, and then needs no room for two revisions.
Pages that no manifest lists are never deleted, because another writer may be about to commit them.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from itertools import batched
from typing import Final

from lib.zonemodel.name import Fqdn
from ownership.backends.protocol import AtomicEdits, Backend, TxtEdit, TxtRecord, add_and_verify, delete_all_and_verify
from ownership.codec.encoding import Digest, compute_digest
from ownership.codec.snapshot import EncodedManifest, Page, Snapshot, next_snapshot
from ownership.entry import Entry
from ownership.errors import BackendError, ConflictError, HistoryChangedError, NotStoredError, OutcomeUnknownError
from ownership.naming import (
    Layout,
    OwnerID,
    owner_state_name,
    page_name,
    parse_owner_id,
    parse_writer_id,
    quote,
    shared_state_name,
)
from ownership.state import (
    Chain,
    OwnerState,
    ZoneState,
    group_manifests,
    list_states,
    read_state,
    refresh_state,
    unused_pages,
)


@dataclass(frozen=True, slots=True)
class CleanupResult:
    """The manifests and pages of the revisions that were deleted whole. `incomplete_reason` is set if some remain."""

    manifests: int = 0
    pages: int = 0
    incomplete_reason: str = ""


async def clean_up(backend: Backend, state: ZoneState, owner: OwnerID, layout: Layout) -> CleanupResult:
    """Delete superseded revisions, oldest first and pages before manifests. Failures are reported in the result."""
    found = state.snapshots.get((owner, layout))
    if found is None or not found.chain.predecessors:
        return CleanupResult()
    if any(each.affects(owner) or each.reason.is_about_history for each in state.ambiguities):
        return CleanupResult(incomplete_reason=state.deletion_blocked_reason)
    manifests = pages = 0
    for predecessor in found.chain.predecessors:
        try:
            unused: list[TxtRecord] = []
            for digest in unused_pages(predecessor, found.chain.selected):
                unused += await _find_page(backend, owner, digest, layout)
            await delete_all_and_verify(backend, [*unused, *_find_manifest(state, predecessor, layout)])
        except BackendError as error:
            return CleanupResult(manifests, pages, f"revision {predecessor.manifest.revision}: {error}")
        manifests += 1
        pages += len(unused)
    return CleanupResult(manifests, pages)


async def _find_page(backend: Backend, owner: OwnerID, digest: Digest, layout: Layout) -> list[TxtRecord]:
    name = page_name(backend.zone, owner, digest, layout)
    return [TxtRecord(name, value) for value in await backend.read_txt(name) if compute_digest(value) == digest]


async def remove_manifest(backend: Backend, state: ZoneState, encoded: EncodedManifest, layout: Layout) -> None:
    """Delete a manifest at every name where it was seen; raises BackendError."""
    await delete_all_and_verify(backend, _find_manifest(state, encoded, layout))


def _find_manifest(state: ZoneState, encoded: EncodedManifest, layout: Layout) -> list[TxtRecord]:
    return [text for text in state.listing if text.value == encoded.value and Layout.of(text.name) is layout]


async def remove_empty_manifests(backend: Backend, owner: OwnerID) -> str:
    """Delete the manifests of an owner without entries. Return the reason for keeping them, or "" on success."""
    state = await read_state(backend, (owner,))
    if state.get_entries(owner) or not state.may_delete:
        return f"owner {quote(owner)} has new entries, or ownership in {state.zone} has become ambiguous"
    try:
        for layout in Layout:
            if snapshot := state.get_snapshot(owner, layout):
                await remove_manifest(backend, state, snapshot.encoded, layout)
    except BackendError as error:
        return str(error)
    return ""


MAX_ATTEMPTS: Final = 8
"""Maximum publish attempts when other owners concurrently change the shared manifest name."""
PAGES_PER_REQUEST: Final = 8
"""So many pages of the largest size fit the 32,000 characters of a Route 53 batch."""

type EntryUpdate = Callable[[tuple[Entry, ...]], Iterable[Entry]]
"""A function that computes the desired entries from the current ones."""


@dataclass(frozen=True, slots=True)
class CommitResult:
    """The result of a publish. `snapshot` is the standard one, or None if the owner still has none.

    `state` was read after the owner's entries became visible, so it has all that other owners published before that.
    """

    snapshot: Snapshot | None
    state: ZoneState = field(compare=False, repr=False)
    changed: bool = False
    pages_written: int = 0
    pages_kept: int = 0
    cleanup: CleanupResult = field(default_factory=CleanupResult)


class Publisher:
    """A writer of one owner's snapshots in one zone.

    Different owners can publish concurrently. Concurrent publishers for the same owner cause HistoryChangedError
    or, at worst, ambiguous ownership.

    Methods raise subclasses of OwnershipError and are always safe to retry. After an error each of the owner's
    snapshots is at either its previous or its new revision.
    """

    def __init__(self, backend: Backend, owner: OwnerID) -> None:
        self._backend = backend
        self._owner = parse_owner_id(owner)

    async def publish(self, entries: Iterable[Entry]) -> CommitResult:
        """Replace all of the owner's entries. No entries results in an empty snapshot."""
        desired = tuple(entries)
        return await self._commit(lambda _: desired)

    async def update(
        self, added: Iterable[Entry], removed: Iterable[Entry], state: ZoneState | None = None, *, always: bool = False
    ) -> CommitResult:
        """Add and remove entries in one revision. An entry in both arguments is added.

        `state` saves the first read if the caller has just read it, and may come from `ZoneState.for_repair`. With it,
        an owner gets a first snapshot even if that is empty. `always` writes a revision even if nothing changes.
        """
        desired, to_remove = tuple(added), frozenset(removed)
        return await self._commit(
            lambda current: (*(entry for entry in current if entry not in to_remove), *desired),
            state,
            skip_if_absent=not desired and state is None,
            always=always,
        )

    async def add(self, entries: Iterable[Entry]) -> CommitResult:
        """Add entries. Call this before creating their records."""
        return await self.update(entries, ())

    async def remove(self, entries: Iterable[Entry]) -> CommitResult:
        """Remove entries. Call this after deleting their records."""
        return await self.update((), entries)

    async def _commit(
        self, change: EntryUpdate, state: ZoneState | None = None, *, skip_if_absent: bool = False, always: bool = False
    ) -> CommitResult:
        """Publish a change, rereading the zone and retrying on conflict."""
        for _ in range(MAX_ATTEMPTS - 1):
            try:
                return await self._attempt(change, state, skip_if_absent, always)
            except ConflictError:
                state = None
        return await self._attempt(change, state, skip_if_absent, always)

    async def _attempt(
        self, change: EntryUpdate, state: ZoneState | None, skip_if_absent: bool, always: bool
    ) -> CommitResult:
        if state is None:
            state = await read_state(self._backend, (self._owner,))
        current = state.get_entries(self._owner)
        if self._owner not in state.owners and skip_if_absent:
            return CommitResult(None, state)
        desired = set(change(current))
        if not desired.issubset(current):
            parse_writer_id(self._owner)
        # The extended snapshot goes first, so an entry that moves there is always in at least one.
        planned = {layout: self._plan(state, layout, desired) for layout in (Layout.EXTENDED, Layout.STANDARD)}
        if always and planned[Layout.STANDARD] is None:
            unchanged = state.get_snapshot(self._owner)
            assert unchanged is not None, "a first standard snapshot is always planned"
            planned[Layout.STANDARD] = next_snapshot(
                unchanged, self._owner, unchanged.entries, self._backend.txt_value_bytes
            )
        first, last = [await self._apply(state, layout, snapshot) for layout, snapshot in planned.items()]
        return CommitResult(
            last.snapshot,
            last.state if last.changed else first.state,
            first.changed or last.changed,
            first.pages_written + last.pages_written,
            first.pages_kept + last.pages_kept,
            CleanupResult(
                first.cleanup.manifests + last.cleanup.manifests,
                first.cleanup.pages + last.cleanup.pages,
                first.cleanup.incomplete_reason or last.cleanup.incomplete_reason,
            ),
        )

    def _plan(self, state: ZoneState, layout: Layout, desired: Iterable[Entry]) -> Snapshot | None:
        """Build the next revision in a layout, or return None if none is needed."""
        previous = state.get_snapshot(self._owner, layout)
        entries = {entry for entry in desired if entry.layout is layout}
        if layout is Layout.EXTENDED and previous is not None:
            # An entry that moves to the standard snapshot leaves this one only in the publish after it has arrived.
            standard = state.get_snapshot(self._owner)
            entries |= set(previous.entries).intersection(desired).difference(standard.entries if standard else ())
        if previous is None:
            is_needed = bool(entries) or layout is Layout.STANDARD
        else:
            is_needed = entries != set(previous.entries) or state.snapshots[self._owner, layout].is_damaged
        return next_snapshot(previous, self._owner, entries, self._backend.txt_value_bytes) if is_needed else None

    async def _apply(self, state: ZoneState, layout: Layout, snapshot: Snapshot | None) -> CommitResult:
        previous = state.get_snapshot(self._owner, layout)
        if snapshot is None:
            return CommitResult(previous, state, cleanup=await clean_up(self._backend, state, self._owner, layout))
        known = {page.digest for page in previous.pages} if previous is not None else set()
        new_pages = [page for page in snapshot.pages if page.digest not in known]
        confirmed = await self._replace_atomically(state, snapshot, new_pages, layout)
        if confirmed is None:
            listing = await self._stage_pages(new_pages, layout)
            await self._write_manifest(snapshot, state, listing, layout)
            confirmed = await read_state(self._backend, (self._owner,), state)
        self._require_current(confirmed, snapshot, layout)
        cleanup = await clean_up(self._backend, confirmed, self._owner, layout)
        return CommitResult(snapshot, confirmed, True, len(new_pages), len(snapshot.pages) - len(new_pages), cleanup)

    async def _replace_atomically(
        self, state: ZoneState, snapshot: Snapshot, new_pages: Sequence[Page], layout: Layout
    ) -> ZoneState | None:
        """Replace the owner's revisions in one request, and read the result. Return None if the backend cannot."""
        if not isinstance(self._backend, AtomicEdits):
            return None
        edits = await self._build_edits(state, snapshot, new_pages, layout)
        failure: BackendError | None = None
        try:
            if not await self._backend.edit_txts(edits):
                return None
        except OutcomeUnknownError as error:
            failure = error
        # The pages exist if the manifest does, so they need not be read back.
        written = {**state.snapshots, (self._owner, layout): OwnerState(Chain(snapshot.encoded), snapshot, layout)}
        confirmed = await refresh_state(self._backend, self._owner, replace(state, snapshots=written))
        if self._own_manifests(confirmed.listing, layout) == self._own_manifests(state.listing, layout):
            name = self._manifest_name(layout)
            raise failure or NotStoredError(f"{name}: the TXT value is missing after it was written")
        return confirmed

    async def _build_edits(
        self, state: ZoneState, snapshot: Snapshot, new_pages: Sequence[Page], layout: Layout
    ) -> list[TxtEdit]:
        """Return the edits that leave only this revision. They fail if its manifest names differ from `state`."""
        found = state.snapshots.get((self._owner, layout))
        superseded = [*found.chain.predecessors, found.chain.selected] if found is not None else []
        old_manifests = [text for each in superseded for text in _find_manifest(state, each, layout)]
        edits = []
        manifest_name = self._manifest_name(layout)
        for name in sorted({manifest_name, *(text.name for text in old_manifests)}):
            old = frozenset(text.value for text in state.listing if text.name == name)
            kept = old - {each.value for each in superseded}
            edits.append(TxtEdit(name, old, kept | {snapshot.encoded.value} if name == manifest_name else kept))
        for digest in sorted({digest for each in superseded for digest in unused_pages(each, snapshot.encoded)}):
            name = page_name(state.zone, self._owner, digest, layout)
            old = frozenset(await self._backend.read_txt(name))
            edits.append(TxtEdit(name, old, frozenset(each for each in old if compute_digest(each) != digest)))
        for page in new_pages:
            name = page_name(state.zone, self._owner, page.digest, layout)
            old = frozenset(await self._backend.read_txt(name))
            edits.append(TxtEdit(name, old, old | {page.value}))
        return [edit for edit in edits if edit.old != edit.new]

    def _manifest_name(self, layout: Layout) -> Fqdn:
        if self._backend.enumerates:
            return owner_state_name(self._backend.zone, self._owner, layout)
        return shared_state_name(self._backend.zone, layout)

    async def _stage_pages(self, pages: Sequence[Page], layout: Layout) -> Sequence[TxtRecord]:
        """Write pages and read them back. Return the zone's manifests as they are after the last write."""
        backend = self._backend
        texts = [TxtRecord(page_name(backend.zone, self._owner, page.digest, layout), page.value) for page in pages]
        if await self._add_together(texts):
            # A backend that has searched the zone for manifests has seen the pages too, and needs no request for each.
            listing = await list_states(backend, (self._owner,))
            if all([text.value in await backend.read_txt(text.name) for text in texts]):
                return listing
        for text in texts:
            existing = await backend.read_txt(text.name)
            if text.value not in existing:
                await add_and_verify(backend, text.name, text.value, existing)
        return await list_states(backend, (self._owner,))

    async def _add_together(self, texts: Sequence[TxtRecord]) -> bool:
        """Add several values with each request. Return False if some may have to be added alone."""
        if not isinstance(self._backend, AtomicEdits):
            return False
        edits = []
        for text in texts:
            old = frozenset(await self._backend.read_txt(text.name))
            if text.value not in old:
                edits.append(TxtEdit(text.name, old, old | {text.value}))
        try:
            for batch in batched(edits, PAGES_PER_REQUEST, strict=False):
                if not await self._backend.edit_txts(batch):
                    return False
        except ConflictError, OutcomeUnknownError:
            return False
        return True

    async def _write_manifest(
        self, snapshot: Snapshot, state: ZoneState, listing: Sequence[TxtRecord], layout: Layout
    ) -> None:
        """Write the manifest, unless the owner's manifests in `listing` differ from those in `state`."""
        if self._own_manifests(listing, layout) != self._own_manifests(state.listing, layout):
            raise HistoryChangedError(
                f"{state.zone}: another writer concurrently published as owner {quote(self._owner)}"
            )
        name = self._manifest_name(layout)
        seen = [text.value for text in listing if text.name == name]
        await add_and_verify(self._backend, name, snapshot.encoded.value, seen)

    def _require_current(self, state: ZoneState, snapshot: Snapshot, layout: Layout) -> None:
        # This raises for competing histories. The other layout may still be damaged, and is repaired next.
        found = state.for_repair(self._owner).get_snapshot(self._owner, layout)
        if (self._owner, layout) in state.damaged:
            raise NotStoredError(f"{state.zone}: a page of owner {quote(self._owner)} is missing after publishing")
        if found is None or found.encoded.digest != snapshot.encoded.digest:
            raise OutcomeUnknownError(
                f"{state.zone}: another revision of owner {quote(self._owner)} is current after publishing"
            )

    def _own_manifests(self, listing: Iterable[TxtRecord], layout: Layout) -> set[bytes]:
        """Return the owner's manifest values, plus invalid values that could belong to it."""
        texts = [text for text in listing if Layout.of(text.name) is layout]
        found = group_manifests(self._backend.zone, texts)
        own = {encoded.value for encoded in found.manifests.get((self._owner, layout), ())}
        others = {
            encoded.value for (owner, _), each in found.manifests.items() if owner != self._owner for encoded in each
        }
        return own | {text.value for text in texts if text.value not in others}
