"""Which of an owner's visible manifests holds: the newest of one unbroken chain, or none for a reason.

Pure. Never guesses: two possible answers are no answer.

What a zone says about its owners: gathered by reads, judged without any.

Owns the two equal listings that a snapshot needs. Never writes. What cannot be read or understood becomes a fault, never an
absence.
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
from ownership.errors import AmbiguousError, ConflictError, FormatError
from ownership.naming import OwnerID, owner_hash, page_name, quote, state_hash
from zonemodel.name import Fqdn


class BrokenChainReason(StrEnum):
    """Why no manifest can be selected."""

    COMPETING_CHILDREN = "CompetingChildren"
    """Two manifests follow the same one."""
    UNRELATED_HISTORIES = "UnrelatedHistories"
    """Manifests of one owner that do not follow from one another."""
    REVISION_GAP = "RevisionGap"
    """Revisions are missing between those that are visible."""


@dataclass(frozen=True, slots=True)
class Chain:
    """The selected manifest, and those before it that are still visible, oldest first."""

    selected: EncodedManifest
    predecessors: tuple[EncodedManifest, ...] = ()


@dataclass(frozen=True, slots=True)
class BrokenChain:
    """No manifest holds; `detail` names revisions and digests."""

    reason: BrokenChainReason
    detail: str


def select_chain(manifests: Iterable[EncodedManifest]) -> Chain | BrokenChain | None:
    """Return the chain that the manifests of one owner form, None when there are none.

    The same manifest at two names counts once.
    """
    visible = {each.digest: each for each in manifests}
    if not visible:
        return None
    children = Counter(each.manifest.previous for each in visible.values())
    parent, count = children.most_common(1)[0]
    if count > 1 and parent:
        siblings = sorted(_format_revision(each) for each in visible.values() if each.manifest.previous == parent)
        return BrokenChain(BrokenChainReason.COMPETING_CHILDREN, f"{' and '.join(siblings)} follow {parent[:12]}")
    ordered = sorted(visible.values(), key=lambda each: (each.manifest.revision, each.digest))
    for each in ordered:
        before = visible.get(each.manifest.previous)
        if before is not None and each.manifest.revision != before.manifest.revision + 1:
            return BrokenChain(
                BrokenChainReason.REVISION_GAP, f"{_format_revision(each)} follows {_format_revision(before)}"
            )
    for before, after in pairwise(ordered):
        pair = f"{_format_revision(before)} and {_format_revision(after)}"
        if after.manifest.revision > before.manifest.revision + 1:
            return BrokenChain(BrokenChainReason.REVISION_GAP, f"nothing is visible between {pair}")
        if after.manifest.previous != before.digest:
            return BrokenChain(BrokenChainReason.UNRELATED_HISTORIES, f"{pair} do not follow from one another")
    return Chain(ordered[-1], tuple(ordered[:-1]))


def unused_pages(predecessor: EncodedManifest, selected: EncodedManifest) -> tuple[Digest, ...]:
    """Return the pages of a predecessor that the selected snapshot does without."""
    kept = set(selected.manifest.pages)
    return tuple(each for each in predecessor.manifest.pages if each not in kept)


def _format_revision(sealed: EncodedManifest) -> str:
    return f"revision {sealed.manifest.revision} ({sealed.digest[:12]})"


MAX_LISTINGS: Final = 6
"""How often a zone is listed when it changes meanwhile."""


class AmbiguityReason(StrEnum):
    """Why the ownership of a zone, or of one owner, cannot be told."""

    COMPETING_CHILDREN = BrokenChainReason.COMPETING_CHILDREN.value
    UNRELATED_HISTORIES = BrokenChainReason.UNRELATED_HISTORIES.value
    REVISION_GAP = BrokenChainReason.REVISION_GAP.value
    INVALID_MANIFEST = "InvalidManifest"
    """A value at a name of manifests that is none, or not this owner's."""
    INVALID_PAGES = "InvalidPages"
    """The selected snapshot's pages are missing, tampered with or no pages."""


@dataclass(frozen=True, slots=True)
class Ambiguity:
    """One reason; `owner` is None where it cannot be told, `digits` those of the name of manifests where it was found."""

    reason: AmbiguityReason
    owner: OwnerID | None
    detail: str
    name_hash: str = ""

    def affects(self, owner: OwnerID) -> bool:
        """Whether this owner's claims may be other ones than can be read."""
        if self.name_hash and self.name_hash == owner_hash(owner):
            return True
        return self.owner == owner if self.owner is not None else not self.name_hash

    def __str__(self) -> str:
        owner_label = "unknown owner" if self.owner is None else f"owner {quote(self.owner)}"
        return f"{self.reason}: {owner_label}: {self.detail}"


@dataclass(frozen=True, slots=True)
class OwnerState:
    """One owner whose chain holds, with what it claims."""

    chain: Chain
    snapshot: Snapshot


@dataclass(frozen=True, slots=True)
class ZoneState:
    """Every owner of a zone that holds, and what keeps others from being told.

    `listing` is everything that stood at the names of manifests, sorted.
    """

    zone: Fqdn
    owners: Mapping[OwnerID, OwnerState]
    ambiguities: tuple[Ambiguity, ...]
    listing: tuple[TxtRecord, ...]

    @property
    def may_delete(self) -> bool:
        """Whether anything may be deleted in the zone: one owner that cannot be told is enough to keep everything."""
        return not self.ambiguities

    def get_snapshot(self, owner: OwnerID) -> Snapshot | None:
        """Return what an owner claims, None when it never claimed anything; raises AmbiguousError when that cannot be told."""
        if reasons := [str(ambiguity) for ambiguity in self.ambiguities if ambiguity.affects(owner)]:
            raise AmbiguousError(f"{self.zone}: the claims of {quote(owner)} cannot be told: {'; '.join(reasons)}")
        state = self.owners.get(owner)
        return None if state is None else state.snapshot


@dataclass(frozen=True, slots=True)
class Listing:
    """The manifests of a zone by owner, before their pages are read."""

    manifests: Mapping[OwnerID, tuple[EncodedManifest, ...]]
    ambiguities: tuple[Ambiguity, ...]


async def read_state(backend: Backend, owners: Collection[OwnerID] = ()) -> ZoneState:
    """Return the state of a zone; raises BackendError when it cannot be read, ConflictError when it never holds still.

    `owners` are those whose own manifest names are looked at where the zone cannot be enumerated.
    """
    listing = await list_states(backend, owners)
    for _ in range(MAX_LISTINGS - 1):
        found = group_manifests(backend.zone, listing)
        states, ambiguities = await _read_owners(backend, found)
        relisted = await list_states(backend, owners)
        if relisted == listing:
            return ZoneState(backend.zone, states, (*found.ambiguities, *ambiguities), listing)
        listing = relisted
    raise ConflictError(f"{backend.zone}: manifests came or went between each two of {MAX_LISTINGS} listings")


async def list_states(backend: Backend, owners: Collection[OwnerID]) -> tuple[TxtRecord, ...]:
    """Return everything at the names of manifests, sorted."""
    return tuple(sorted(set(await backend.list_states(owners))))


def group_manifests(zone: Fqdn, listing: Sequence[TxtRecord]) -> Listing:
    """Return the manifests by owner; what is no manifest, or stands at another owner's name, is a fault."""
    manifests: dict[OwnerID, list[EncodedManifest]] = defaultdict(list)
    ambiguities: list[Ambiguity] = []
    for text in listing:
        name_hash = state_hash(text.name, zone) or ""
        try:
            sealed = decode_manifest(text.value)
        except FormatError as error:
            ambiguities.append(Ambiguity(AmbiguityReason.INVALID_MANIFEST, None, f"{text.name}: {error}", name_hash))
            continue
        owner = sealed.manifest.owner
        if name_hash not in {"", owner_hash(owner)}:
            detail = f"its manifest stands at {text.name}, the name of another owner"
            ambiguities.append(Ambiguity(AmbiguityReason.INVALID_MANIFEST, owner, detail, name_hash))
        else:
            manifests[owner].append(sealed)
    return Listing({owner: tuple(each) for owner, each in manifests.items()}, tuple(ambiguities))


async def _read_owners(backend: Backend, found: Listing) -> tuple[dict[OwnerID, OwnerState], list[Ambiguity]]:
    states: dict[OwnerID, OwnerState] = {}
    ambiguities: list[Ambiguity] = []
    for owner, manifests in sorted(found.manifests.items()):
        chain = select_chain(manifests)
        if isinstance(chain, BrokenChain):
            ambiguities.append(Ambiguity(AmbiguityReason(chain.reason.value), owner, chain.detail))
        elif chain is not None:
            try:
                states[owner] = OwnerState(chain, await read_snapshot(backend, chain.selected))
            except FormatError as error:
                ambiguities.append(Ambiguity(AmbiguityReason.INVALID_PAGES, owner, str(error)))
    return states, ambiguities


async def read_snapshot(backend: Backend, sealed: EncodedManifest) -> Snapshot:
    """Return the snapshot of a manifest; raises FormatError when its pages do not make one, and BackendError."""
    owner = sealed.manifest.owner
    values: dict[Digest, bytes] = {}
    for digest in sealed.manifest.pages:
        name = page_name(backend.zone, owner, digest)
        found = await backend.read_txt(name)
        values.update((digest, value) for value in found if compute_digest(value) == digest)
        if digest not in values and found:
            raise FormatError(f"{name}: found no page with the digest {digest}")
    return assemble_snapshot(sealed, values)
