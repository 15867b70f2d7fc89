"""What a committed snapshot leaves behind: predecessors and the pages that only they need.

Owns the order, oldest first and pages before their manifest, so that a manifest stands until its pages are gone. Never touches pages
that no visible manifest names: somebody may be about to commit them.

The writer: makes an owner's claims the ones that a zone tells, and survives being cut off anywhere.

Owns the order of steps: read, stage pages, read them back, see that nobody else wrote as this owner, publish the manifest, read it
back, clean up. Each step does nothing when it has been done already, so that starting again is how one resumes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Final

from ownership.backends.protocol import Backend, TxtRecord, add_and_verify, delete_and_verify
from ownership.codec.encoding import Digest, compute_digest
from ownership.codec.snapshot import EncodedManifest, Page, Snapshot, next_snapshot
from ownership.entry import Entry
from ownership.errors import BackendError, ConflictError, HistoryChangedError, OutcomeUnknownError
from ownership.naming import OwnerID, owner_state_name, page_name, parse_owner_id, quote, shared_state_name
from ownership.state import ZoneState, group_manifests, list_states, read_state, unused_pages


@dataclass(frozen=True, slots=True)
class CleanupResult:
    """What was removed, and why something is `left` for the next time, empty when nothing is."""

    manifests: int = 0
    pages: int = 0
    incomplete_reason: str = ""


async def clean_up(backend: Backend, state: ZoneState, owner: OwnerID) -> CleanupResult:
    """Remove an owner's predecessors; failures are told in the result, and what was committed holds all the same."""
    found = state.owners.get(owner)
    if found is None or not found.chain.predecessors:
        return CleanupResult()
    if not state.may_delete:
        return CleanupResult(incomplete_reason=f"nothing is deleted in {state.zone} while {state.ambiguities[0]}")
    manifests = pages = 0
    for predecessor in found.chain.predecessors:
        try:
            for digest in unused_pages(predecessor, found.chain.selected):
                pages += await remove_page(backend, owner, digest)
            await remove_manifest(backend, state, predecessor)
        except BackendError as error:
            return CleanupResult(manifests, pages, f"revision {predecessor.manifest.revision}: {error}")
        manifests += 1
    return CleanupResult(manifests, pages)


async def remove_page(backend: Backend, owner: OwnerID, digest: Digest) -> int:
    """Delete a page, and nothing else that stands at its name; returns how many values that were. Raises BackendError."""
    name = page_name(backend.zone, owner, digest)
    values = [value for value in await backend.read_txt(name) if compute_digest(value) == digest]
    for value in values:
        await delete_and_verify(backend, name, value)
    return len(values)


async def remove_manifest(backend: Backend, state: ZoneState, sealed: EncodedManifest) -> None:
    """Delete a manifest at every name where it was seen; raises BackendError."""
    for text in state.listing:
        if text.value == sealed.value:
            await delete_and_verify(backend, text.name, text.value)


MAX_ATTEMPTS: Final = 8
"""How often a manifest is offered while other owners change the name that they share."""

EntryUpdate = Callable[[tuple[Entry, ...]], Iterable[Entry]]
"""Returns the claims wanted, given those that hold."""


@dataclass(frozen=True, slots=True)
class CommitResult:
    """What holds now; `snapshot` is None only where an owner without claims had none to withdraw."""

    snapshot: Snapshot | None
    changed: bool = False
    pages_written: int = 0
    pages_kept: int = 0
    cleanup: CleanupResult = field(default_factory=CleanupResult)


class Publisher:
    """Writes as one owner to one zone.

    At most one publisher of an owner may be at work in a zone; when there are two, one of them raises HistoryChangedError or, at
    worst, the zone becomes ambiguous. Publishers of different owners may be at work at once.

    All methods raise BackendError, AmbiguousError when the owner's claims cannot be told, HistoryChangedError, and for claims that
    do not fit SnapshotTooLargeError or FormatError; in each case the claims that held before hold still, or, after
    OutcomeUnknownError, the new ones do. Calling again is always safe.
    """

    def __init__(self, backend: Backend, owner: OwnerID) -> None:
        """Raises FormatError for an owner ID that the format cannot carry."""
        self._backend = backend
        self._owner = parse_owner_id(owner)

    async def publish(self, entries: Iterable[Entry]) -> CommitResult:
        """Make these the owner's claims, all of them; none leave an empty snapshot."""
        desired = tuple(entries)
        return await self._commit(lambda _: desired)

    async def update(self, added: Iterable[Entry], removed: Iterable[Entry]) -> CommitResult:
        """Add claims and take others back in one revision; what is in both is added.

        To be called between the writes: claims have to come before what they are about, and go after it.
        """
        desired, to_remove = tuple(added), frozenset(removed)
        return await self._commit(
            lambda current: (*(entry for entry in current if entry not in to_remove), *desired),
            skip_if_absent=not desired,
        )

    async def add(self, entries: Iterable[Entry]) -> CommitResult:
        """Add claims; to be called before the first write to what is claimed."""
        return await self.update(entries, ())

    async def remove(self, entries: Iterable[Entry]) -> CommitResult:
        """Take claims back; to be called after the last delete of what was claimed."""
        return await self.update((), entries)

    async def _commit(self, change: EntryUpdate, *, skip_if_absent: bool = False) -> CommitResult:
        """Try until no other owner is in the way; every attempt begins with reading."""
        for _ in range(MAX_ATTEMPTS - 1):
            try:
                return await self._attempt(change, skip_if_absent)
            except ConflictError:
                continue
        return await self._attempt(change, skip_if_absent)

    async def _attempt(self, change: EntryUpdate, skip_if_absent: bool) -> CommitResult:
        state = await read_state(self._backend, (self._owner,))
        previous = state.get_snapshot(self._owner)
        if previous is None and skip_if_absent:
            return CommitResult(None)
        desired = set(change(previous.entries if previous is not None else ()))
        if previous is not None and desired == set(previous.entries):
            return CommitResult(previous, cleanup=await clean_up(self._backend, state, self._owner))
        snapshot = next_snapshot(previous, self._owner, desired, self._backend.txt_value_bytes)
        written = await self._stage(snapshot, previous)
        await self._write_manifest(snapshot, state)
        cleanup = await self._confirm(snapshot)
        return CommitResult(snapshot, True, written, len(snapshot.pages) - written, cleanup)

    async def _stage(self, snapshot: Snapshot, previous: Snapshot | None) -> int:
        """Write the pages that are not there yet; returns how many belong to this snapshot and not to the one before."""
        known = {page.digest for page in previous.pages} if previous is not None else set()
        new_pages = [page for page in snapshot.pages if page.digest not in known]
        for page in new_pages:
            await self._stage_page(page)
        return len(new_pages)

    async def _stage_page(self, page: Page) -> None:
        name = page_name(self._backend.zone, self._owner, page.digest)
        existing = await self._backend.read_txt(name)
        if page.value not in existing:
            await add_and_verify(self._backend, name, page.value, existing)

    async def _write_manifest(self, snapshot: Snapshot, state: ZoneState) -> None:
        """Publish the manifest if nobody has written as this owner since `state` was read."""
        listing = await list_states(self._backend, (self._owner,))
        if self._own_manifests(listing) != self._own_manifests(state.listing):
            raise HistoryChangedError(f"{state.zone}: somebody else published as {quote(self._owner)}")
        name = shared_state_name(state.zone)
        if self._backend.enumerates:
            name = owner_state_name(state.zone, self._owner)
        seen = [text.value for text in listing if text.name == name]
        await add_and_verify(self._backend, name, snapshot.sealed.value, seen)

    async def _confirm(self, snapshot: Snapshot) -> CleanupResult:
        """See that the snapshot is the one that readers select, then clean up."""
        state = await read_state(self._backend, (self._owner,))
        found = state.get_snapshot(self._owner)
        if found is None or found.sealed.digest != snapshot.sealed.digest:
            raise OutcomeUnknownError(
                f"{state.zone}: another revision of {quote(self._owner)} is there than was published"
            )
        return await clean_up(self._backend, state, self._owner)

    def _own_manifests(self, listing: Iterable[TxtRecord]) -> set[bytes]:
        """The owner's manifests, and what might be one."""
        texts = list(listing)
        found = group_manifests(self._backend.zone, texts)
        own = {sealed.value for sealed in found.manifests.get(self._owner, ())}
        others = {sealed.value for owner, each in found.manifests.items() if owner != self._owner for sealed in each}
        return own | {text.value for text in texts if text.value not in others}
