"""Reading a zone's ownership state and selecting each owner's current manifest.

Invalid or conflicting data is reported as an ambiguity, never as an absence of ownership.
"""

import contextlib
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from itertools import pairwise
from typing import Final, override

from lib.zonemodel.name import Fqdn
from ownership.backends.protocol import Backend, StateLookup, TxtRecord
from ownership.codec.encoding import Digest, compute_digest
from ownership.codec.snapshot import (
    MANIFEST_PREFIX,
    EncodedManifest,
    Snapshot,
    assemble_snapshot,
    decode_manifest,
    decode_page,
)
from ownership.entry import Entry, sorted_entries
from ownership.errors import AmbiguousError, ConflictError, FormatError
from ownership.naming import Layout, OwnerID, owner_hash, owner_state_name, page_name, quote, state_hash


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

    @property
    def is_about_history(self) -> bool:
        """Whether valid manifests compete, as they do after two writers have used one owner ID."""
        return self not in (AmbiguityReason.INVALID_MANIFEST, AmbiguityReason.INVALID_PAGES)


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
    """A problem in the ownership data.

    Attributes:
        owner: None if unknown.
        name_hash: The owner hash in the manifest's DNS name, if it has one.
        debris: Values at the owner's own names that were meant as its manifests or pages, and are corrupt.
    """

    reason: AmbiguityReason
    owner: OwnerID | None
    detail: str
    name_hash: str = ""
    debris: tuple[TxtRecord, ...] = ()

    def is_repairable_by(self, owner: OwnerID) -> bool:
        """Return whether this is damage that the owner's next revision can replace."""
        is_damage = self.reason is AmbiguityReason.INVALID_PAGES or bool(self.debris)
        return is_damage and self.affects(owner)

    def affects(self, owner: OwnerID) -> bool:
        """Return whether the problem could involve this owner's entries."""
        if self.name_hash and self.name_hash == owner_hash(owner):
            return True
        return self.owner == owner if self.owner is not None else not self.name_hash

    @override
    def __str__(self) -> str:
        owner_label = "unknown owner" if self.owner is None else f"owner {quote(self.owner)}"
        return f"{self.reason}: {owner_label}: {self.detail}"


@dataclass(frozen=True, slots=True)
class OwnerState:
    """An owner's valid manifest chain and current snapshot in one layout.

    If it `is_damaged`, the snapshot has only the readable pages, and the entries that are still known.
    """

    chain: Chain
    snapshot: Snapshot
    layout: Layout
    is_damaged: bool = False


type Snapshots = Mapping[tuple[OwnerID, Layout], OwnerState]


@dataclass(frozen=True, slots=True)
class ZoneState:
    """A zone's valid snapshots and ambiguities.

    Attributes:
        listing: The sorted TXT records at the manifest names that were read.
        damaged: The snapshots that have an InvalidPages ambiguity.
    """

    zone: Fqdn
    snapshots: Snapshots
    ambiguities: tuple[Ambiguity, ...]
    listing: tuple[TxtRecord, ...]
    damaged: Snapshots = field(default_factory=dict)

    @property
    def all_snapshots(self) -> Snapshots:
        """The valid snapshots, and what is known of the damaged ones."""
        return {**self.snapshots, **self.damaged}

    def has_manifest(self, owner: OwnerID) -> bool:
        """Return whether the owner has written a snapshot, even if it can no longer be read."""
        is_unreadable = any(each.owner == owner or each.name_hash == owner_hash(owner) for each in self.ambiguities)
        return is_unreadable or owner in self.owners

    def for_repair(self, owner: OwnerID) -> ZoneState:
        """Return the state from which the owner's next revision replaces its damaged ones, once the debris is deleted."""
        repairable = [each for each in self.ambiguities if each.is_repairable_by(owner)]
        debris = {text for each in repairable for text in each.debris}
        own = {key: each for key, each in self.damaged.items() if each.snapshot.owner == owner}
        return replace(
            self,
            snapshots={**self.snapshots, **own},
            ambiguities=tuple(each for each in self.ambiguities if each not in repairable),
            listing=tuple(text for text in self.listing if text not in debris),
            damaged={key: each for key, each in self.damaged.items() if key not in own},
        )

    @property
    def owners(self) -> list[OwnerID]:
        """The sorted IDs of the owners that have a valid snapshot."""
        return sorted({owner for owner, _ in self.snapshots})

    @property
    def exact_entries(self) -> list[Entry]:
        """The exact entries of all valid snapshots."""
        entries = (entry for each in self.snapshots.values() for entry in each.snapshot.entries if entry.is_exact)
        return list(dict.fromkeys(entries))

    def get_entries(self, owner: OwnerID) -> tuple[Entry, ...]:
        """Return the sorted entries of both of the owner's snapshots. Raises AmbiguousError."""
        snapshots = (self.get_snapshot(owner, layout) for layout in Layout)
        return sorted_entries(entry for each in snapshots if each is not None for entry in each.entries)

    def needs_split(self, owner: OwnerID) -> bool:
        """Return whether one of the owner's snapshots has entries that a publish moves to the other one."""
        for layout in Layout:
            found = self.snapshots.get((owner, layout))
            if found is not None and any(entry.layout is not layout for entry in found.snapshot.entries):
                return True
        return False

    @property
    def may_delete(self) -> bool:
        """Whether the zone itself, markers or whole snapshots may be deleted. Any ambiguity blocks that."""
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


async def read_state(backend: Backend, owners: Collection[OwnerID] = (), known: ZoneState | None = None) -> ZoneState:
    """Read a consistent view of the zone's ownership.

    If the backend cannot list names, only the shared name and the names of `owners` are read. An earlier result in
    `known` supplies the entries of pages that have been lost since. Raises BackendError, or specifically ConflictError
    if the manifests keep changing.
    """
    listing = await list_states(backend, owners)
    for _ in range(MAX_LISTINGS - 1):
        state = await assemble_state(backend, listing, known)
        relisted = await list_states(backend, owners)
        if relisted == listing:
            return state
        listing = relisted
    raise ConflictError(f"{backend.zone}: ownership manifests kept changing during {MAX_LISTINGS} reads")


async def refresh_state(backend: Backend, owner: OwnerID, known: ZoneState, *, searches: bool = False) -> ZoneState:
    """Read the manifests again, and only the pages that `known` lacks. Raises BackendError.

    This does not notice a lost page. Unless it `searches`, it may also miss an owner that `known` does not have.
    """
    owners = {owner, *(each for each, _ in known.all_snapshots)}
    if isinstance(backend, StateLookup) and not searches:
        names = {owner_state_name(backend.zone, each, layout) for each in owners for layout in Layout}
        names.update(text.name for text in known.listing)
        listing = tuple(sorted(set(await backend.read_states(names))))
    else:
        listing = await list_states(backend, (owner,))
    state = known if listing == known.listing else await assemble_state(backend, listing, known, trusts_known=True)
    return await confirm_state(backend, owner, state, known)


async def confirm_state(backend: Backend, owner: OwnerID, state: ZoneState, known: ZoneState | None) -> ZoneState:
    """Return a state that comes from one listing, or read it again if that is not enough. Raises BackendError.

    A complete snapshot proves itself by its digests. One that looks damaged or absent may have been read while it was
    replaced. Superseded revisions of our own are about to be cleaned up, which a stale listing must not authorize.
    """
    is_newly_ambiguous = not set(state.ambiguities) <= set(known.ambiguities if known is not None else ())
    has_lost_snapshots = known is not None and not known.all_snapshots.keys() <= state.all_snapshots.keys()
    own = [each for each in state.snapshots.values() if each.snapshot.owner == owner]
    if is_newly_ambiguous or has_lost_snapshots or any(each.chain.predecessors for each in own):
        return await read_state(backend, (owner,), known)
    return state


async def assemble_state(
    backend: Backend, listing: tuple[TxtRecord, ...], known: ZoneState | None, *, trusts_known: bool = False
) -> ZoneState:
    """Read the pages that a sorted listing of manifests needs. `trusts_known` skips those that `known` has."""
    found = group_manifests(backend.zone, listing)
    earlier = known.all_snapshots if known is not None else {}
    snapshots: dict[tuple[OwnerID, Layout], OwnerState] = {}
    damaged: dict[tuple[OwnerID, Layout], OwnerState] = {}
    ambiguities = list(found.ambiguities)
    for key in sorted(found.manifests, key=lambda key: (key[0], key[1] is Layout.EXTENDED)):
        owner, layout = key
        chain = select_chain(found.manifests[key])
        if not isinstance(chain, Chain):
            assert chain is not None, "an owner is listed only with a manifest"
            ambiguities.append(Ambiguity(chain.reason, owner, chain.detail))
            continue
        before = earlier[key].snapshot if key in earlier else None
        cached = {page.digest: page.value for page in before.pages} if before is not None and trusts_known else {}
        values, debris = await _read_pages(backend, chain.selected, layout, cached)
        try:
            if debris:
                raise FormatError(f"{debris[0].name}: no TXT value matches page digest")
            snapshots[key] = OwnerState(chain, assemble_snapshot(chain.selected, values), layout)
        except FormatError as error:
            ambiguities.append(Ambiguity(AmbiguityReason.INVALID_PAGES, owner, str(error), debris=debris))
            damaged[key] = OwnerState(chain, _salvage(chain.selected, values, before), layout, is_damaged=True)
    return ZoneState(backend.zone, snapshots, tuple(ambiguities), listing, damaged)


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
            # A value with another prefix may be a later version of the format, or somebody else's record.
            debris = (text,) if name_hash and text.value.startswith(MANIFEST_PREFIX) else ()
            detail = f"{text.name}: {error}"
            ambiguities.append(Ambiguity(AmbiguityReason.INVALID_MANIFEST, None, detail, name_hash, debris))
            continue
        owner = encoded.manifest.owner
        if name_hash not in {"", owner_hash(owner)}:
            detail = f"the manifest is stored at {text.name}, the name of another owner"
            ambiguities.append(Ambiguity(AmbiguityReason.INVALID_MANIFEST, owner, detail, name_hash))
        else:
            manifests[owner, Layout.of(text.name)].append(encoded)
    return Listing({key: tuple(each) for key, each in manifests.items()}, tuple(ambiguities))


async def _read_pages(
    backend: Backend, encoded: EncodedManifest, layout: Layout, cached: Mapping[Digest, bytes]
) -> tuple[dict[Digest, bytes], tuple[TxtRecord, ...]]:
    """Return the values of a manifest's pages that exist, and what is stored in place of the others."""
    values: dict[Digest, bytes] = {}
    debris: list[TxtRecord] = []
    for digest in encoded.manifest.pages:
        name = page_name(backend.zone, encoded.manifest.owner, digest, layout)
        found = [cached[digest]] if digest in cached else await backend.read_txt(name)
        values.update((digest, value) for value in found if compute_digest(value) == digest)
        if digest not in values:
            debris += [TxtRecord(name, value) for value in found]
    return values, tuple(debris)


def _salvage(encoded: EncodedManifest, values: Mapping[Digest, bytes], before: Snapshot | None) -> Snapshot:
    """Return the readable pages of a damaged snapshot, with all its entries if it was read before the damage."""
    pages = []
    for value in values.values():
        with contextlib.suppress(FormatError):
            pages.append(decode_page(value))
    entries = [entry for page in pages for entry in page.entries if entry.owner == encoded.manifest.owner]
    if before is not None and before.encoded == encoded:
        entries += before.entries
    return Snapshot(encoded, tuple(pages), sorted_entries(entries))
