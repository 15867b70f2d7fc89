"""Reading a zone's ownership state and selecting each owner's current manifest.

Invalid or conflicting data is reported as an ambiguity, never as an absence of ownership.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from itertools import pairwise
from typing import Final

from ownership.backends.protocol import Backend, TxtRecord
from ownership.codec.encoding import Digest, compute_digest
from ownership.codec.snapshot import EncodedManifest, Snapshot, assemble_snapshot, decode_manifest
from ownership.entry import Entry, sorted_entries
from ownership.errors import AmbiguousError, ConflictError, FormatError
from ownership.naming import Layout, OwnerID, owner_hash, page_name, quote, state_hash
from zonemodel.name import Fqdn


class AmbiguityReason(StrEnum):
    """The reason why ownership cannot be determined."""

    COMPETING_CHILDREN = "CompetingChildren"
    """Two manifests have the same predecessor."""
    UNRELATED_HISTORIES = "UnrelatedHistories"
    """The manifests are not linked by their `previous` digests."""
    REVISION_GAP = "RevisionGap"
    """The revision numbers are not consecutive."""
    INVALID_MANIFEST = "InvalidManifest"
    """A manifest is malformed or stored under another owner's name."""
    INVALID_PAGES = "InvalidPages"
    """A page of the current snapshot is missing or corrupt."""


@dataclass(frozen=True, slots=True)
class Chain:
    """An owner's current manifest and its undeleted predecessors, oldest first."""

    selected: EncodedManifest
    predecessors: tuple[EncodedManifest, ...] = ()


@dataclass(frozen=True, slots=True)
class BrokenChain:
    """A manifest history with no clear current revision. `detail` lists the revisions and digests involved."""

    reason: AmbiguityReason
    detail: str


def select_chain(manifests: Iterable[EncodedManifest]) -> Chain | BrokenChain | None:
    """Order one owner's manifests into a chain, ignoring duplicates. Return None if there are none."""
    visible = {each.digest: each for each in manifests}
    if not visible:
        return None
    children = Counter(each.manifest.previous for each in visible.values())
    parent, count = children.most_common(1)[0]
    if count > 1 and parent:
        siblings = sorted(_format_revision(each) for each in visible.values() if each.manifest.previous == parent)
        return BrokenChain(
            AmbiguityReason.COMPETING_CHILDREN, f"{' and '.join(siblings)} have the same predecessor {parent[:12]}"
        )
    ordered = sorted(visible.values(), key=lambda each: (each.manifest.revision, each.digest))
    for each in ordered:
        before = visible.get(each.manifest.previous)
        if before is not None and each.manifest.revision != before.manifest.revision + 1:
            return BrokenChain(
                AmbiguityReason.REVISION_GAP, f"{_format_revision(each)} follows {_format_revision(before)}"
            )
    for before, after in pairwise(ordered):
        pair = f"{_format_revision(before)} and {_format_revision(after)}"
        if after.manifest.revision > before.manifest.revision + 1:
            return BrokenChain(AmbiguityReason.REVISION_GAP, f"revisions are missing between {pair}")
        if after.manifest.previous != before.digest:
            return BrokenChain(AmbiguityReason.UNRELATED_HISTORIES, f"{pair} belong to different histories")
    return Chain(ordered[-1], tuple(ordered[:-1]))


def unused_pages(predecessor: EncodedManifest, selected: EncodedManifest) -> tuple[Digest, ...]:
    """Return the digests of pages that `predecessor` uses and `selected` does not."""
    kept = set(selected.manifest.pages)
    return tuple(each for each in predecessor.manifest.pages if each not in kept)


def _format_revision(encoded: EncodedManifest) -> str:
    return f"revision {encoded.manifest.revision} ({encoded.digest[:12]})"


MAX_LISTINGS: Final = 6
"""Maximum number of manifest listings made to obtain two consecutive identical ones."""


@dataclass(frozen=True, slots=True)
class Ambiguity:
    """A problem in the ownership data. `owner` is None if unknown; `name_hash` comes from the manifest's DNS name."""

    reason: AmbiguityReason
    owner: OwnerID | None
    detail: str
    name_hash: str = ""

    def affects(self, owner: OwnerID) -> bool:
        """Return whether the problem could involve this owner's entries."""
        if self.name_hash and self.name_hash == owner_hash(owner):
            return True
        return self.owner == owner if self.owner is not None else not self.name_hash

    def __str__(self) -> str:
        owner_label = "unknown owner" if self.owner is None else f"owner {quote(self.owner)}"
        return f"{self.reason}: {owner_label}: {self.detail}"


@dataclass(frozen=True, slots=True)
class OwnerState:
    """An owner's valid manifest chain and current snapshot in one layout."""

    chain: Chain
    snapshot: Snapshot
    layout: Layout


@dataclass(frozen=True, slots=True)
class ZoneState:
    """A zone's valid snapshots and ambiguities. `listing` contains the sorted TXT records at all manifest names."""

    zone: Fqdn
    snapshots: Mapping[tuple[OwnerID, Layout], OwnerState]
    ambiguities: tuple[Ambiguity, ...]
    listing: tuple[TxtRecord, ...]

    @property
    def owners(self) -> list[OwnerID]:
        """The sorted IDs of the owners that have a valid snapshot."""
        return sorted({owner for owner, _ in self.snapshots})

    @property
    def claims(self) -> list[Entry]:
        """The exact entries of all valid snapshots."""
        entries = (entry for each in self.snapshots.values() for entry in each.snapshot.entries if entry.is_exact)
        return list(dict.fromkeys(entries))

    def get_entries(self, owner: OwnerID) -> tuple[Entry, ...]:
        """Return the sorted entries of both of the owner's snapshots. Raises AmbiguousError."""
        snapshots = (self.get_snapshot(owner, layout) for layout in Layout)
        return sorted_entries(entry for each in snapshots if each is not None for entry in each.entries)

    def needs_split(self, owner: OwnerID) -> bool:
        """Return whether the owner's standard snapshot has entries that its next publish moves to the extended one."""
        found = self.snapshots.get((owner, Layout.STANDARD))
        return found is not None and any(entry.layout is Layout.EXTENDED for entry in found.snapshot.entries)

    @property
    def may_delete(self) -> bool:
        """Whether deletions are allowed. Any ambiguity blocks all deletions in the zone."""
        return not self.ambiguities

    @property
    def deletion_blocked_reason(self) -> str:
        """The message that explains why `may_delete` is false."""
        return f"deletions in {self.zone} are blocked by ambiguous ownership: {self.ambiguities[0]}"

    def get_snapshot(self, owner: OwnerID, layout: Layout = Layout.STANDARD) -> Snapshot | None:
        """Return the owner's current snapshot, or None if it has none. Raises AmbiguousError."""
        if reasons := [str(ambiguity) for ambiguity in self.ambiguities if ambiguity.affects(owner)]:
            raise AmbiguousError(
                f"{self.zone}: the entries of owner {quote(owner)} are ambiguous: {'; '.join(reasons)}"
            )
        state = self.snapshots.get((owner, layout))
        return None if state is None else state.snapshot


@dataclass(frozen=True, slots=True)
class Listing:
    """The manifests of a zone by owner and layout, before their pages are read."""

    manifests: Mapping[tuple[OwnerID, Layout], tuple[EncodedManifest, ...]]
    ambiguities: tuple[Ambiguity, ...]


async def read_state(backend: Backend, owners: Collection[OwnerID] = ()) -> ZoneState:
    """Read a consistent view of the zone's ownership.

    If the backend cannot list names, only the shared name and the names of `owners` are read. Raises
    BackendError, or specifically ConflictError if the manifests keep changing.
    """
    listing = await list_states(backend, owners)
    for _ in range(MAX_LISTINGS - 1):
        found = group_manifests(backend.zone, listing)
        states, ambiguities = await _read_owners(backend, found)
        relisted = await list_states(backend, owners)
        if relisted == listing:
            return ZoneState(backend.zone, states, (*found.ambiguities, *ambiguities), listing)
        listing = relisted
    raise ConflictError(f"{backend.zone}: ownership manifests kept changing during {MAX_LISTINGS} reads")


async def list_states(backend: Backend, owners: Collection[OwnerID]) -> tuple[TxtRecord, ...]:
    """Return the sorted TXT records at the manifest names."""
    return tuple(sorted(set(await backend.list_states(owners))))


def group_manifests(zone: Fqdn, listing: Sequence[TxtRecord]) -> Listing:
    """Decode manifests and group them by owner, reporting invalid or misplaced ones as ambiguities."""
    manifests: dict[tuple[OwnerID, Layout], list[EncodedManifest]] = defaultdict(list)
    ambiguities: list[Ambiguity] = []
    for text in listing:
        name_hash = state_hash(text.name, zone) or ""
        try:
            encoded = decode_manifest(text.value)
        except FormatError as error:
            ambiguities.append(Ambiguity(AmbiguityReason.INVALID_MANIFEST, None, f"{text.name}: {error}", name_hash))
            continue
        owner = encoded.manifest.owner
        if name_hash not in {"", owner_hash(owner)}:
            detail = f"the manifest is stored at {text.name}, the name of another owner"
            ambiguities.append(Ambiguity(AmbiguityReason.INVALID_MANIFEST, owner, detail, name_hash))
        else:
            manifests[owner, Layout.of(text.name)].append(encoded)
    return Listing({key: tuple(each) for key, each in manifests.items()}, tuple(ambiguities))


async def _read_owners(
    backend: Backend, found: Listing
) -> tuple[dict[tuple[OwnerID, Layout], OwnerState], list[Ambiguity]]:
    states: dict[tuple[OwnerID, Layout], OwnerState] = {}
    ambiguities: list[Ambiguity] = []
    for owner, layout in sorted(found.manifests, key=lambda key: (key[0], key[1] is Layout.EXTENDED)):
        chain = select_chain(found.manifests[owner, layout])
        if isinstance(chain, BrokenChain):
            ambiguities.append(Ambiguity(chain.reason, owner, chain.detail))
        elif chain is not None:
            try:
                states[owner, layout] = OwnerState(chain, await read_snapshot(backend, chain.selected, layout), layout)
            except FormatError as error:
                ambiguities.append(Ambiguity(AmbiguityReason.INVALID_PAGES, owner, str(error)))
    return states, ambiguities


async def read_snapshot(backend: Backend, encoded: EncodedManifest, layout: Layout) -> Snapshot:
    """Fetch a manifest's pages and assemble the snapshot. Raises FormatError or BackendError."""
    owner = encoded.manifest.owner
    values: dict[Digest, bytes] = {}
    for digest in encoded.manifest.pages:
        name = page_name(backend.zone, owner, digest, layout)
        found = await backend.read_txt(name)
        values.update((digest, value) for value in found if compute_digest(value) == digest)
        if digest not in values and found:
            raise FormatError(f"{name}: no TXT value matches page digest {digest}")
    return assemble_snapshot(encoded, values)
