"""The one-time import of external-dns's registry, and the state that it leaves in the ZoneUnit. See ADR 0029."""

from __future__ import annotations

import base64
import hashlib
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Final

from pydantic import ValidationError

from controllers.api.condition import Reason, condition_false
from controllers.api.pattern import PatternError
from controllers.api.zone_unit import UnitZone
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.events import IMPORTED, NOT_IMPORTED, ZoneEvents
from controllers.providers.shared.lifecycle.model import Listing, RemoteRecord, RemoteZone
from controllers.providers.shared.lifecycle.protocol import Backend, Codec, Parameters
from controllers.providers.shared.lifecycle.registry import Heir, find_imports, without_releases
from controllers.runtime.recorder import EventType
from kube.text import format_list, pluralize
from ownership.backends.protocol import Backend as OwnershipBackend
from ownership.errors import OwnershipError
from ownership.naming import OwnerID, owner_hash, state_hash
from ownership.state import read_state
from zonemodel.model import Model

IMPORTING: Final = condition_false(Reason.PROVIDER_CHANGE_PENDING, "Reading the registry of external-dns.")
MAX_STATE_BYTES: Final = 384 * 1024
"""Room for about 30,000 records. With the largest spec, the ZoneUnit still fits in etcd."""
_DIGEST_CHARS: Final = 12
_GROUP_OVERHEAD_BYTES: Final = len('{"namespace":"","proven":false,"abandoned":false,"digests":""},')
_MAX_NAMED_NAMESPACES: Final = 5


class ImportPhase(StrEnum):
    NONE = "None"
    DUE = "Due"
    DONE = "Done"


class WaitingRecords(Model):
    """The imported or retained records of one heir that no RecordSet has yet. Spaces separate their digests."""

    namespace: str
    proven: bool
    abandoned: bool = False
    digests: str


class ImportState(Model):
    """The persisted state of the import. It stays NONE in a Zone that first connected without `importRegistries`.

    `repeat` is a digest of the `repeatTokens` that have been used.
    """

    phase: ImportPhase = ImportPhase.NONE
    waiting: tuple[WaitingRecords, ...] = ()
    repeat: str | None = None

    @classmethod
    def parse(cls, stored: object) -> ImportState:
        try:
            return cls.model_validate(stored)
        except ValidationError:
            return NO_IMPORT

    def with_heirs(self, heirs: Mapping[str, Heir]) -> ImportState:
        """Return the state with as many of these digests as fit."""
        return self.model_copy(update={"waiting": tuple(_group_by_heir(heirs))})

    def to_heirs(self) -> dict[str, Heir]:
        heirs: dict[str, Heir] = {}
        for each in self.waiting:
            heirs |= dict.fromkeys(each.digests.split(), Heir(each.namespace, each.proven, each.abandoned))
        return heirs

    def with_retained(self, zone_id: str, heirs: Mapping[str, Heir]) -> ImportState:
        """Let records, by ID, wait for their heirs. `find_waiting` adds their values when it next sees them."""
        return self.with_heirs(self.to_heirs() | {_compute_digest(zone_id, each): heirs[each] for each in heirs})


NO_IMPORT: Final = ImportState()
DUE: Final = ImportState(phase=ImportPhase.DUE)


def _compute_digest(*parts: str) -> str:
    return base64.b64encode(hashlib.sha256("\n".join(parts).encode()).digest()).decode()[:_DIGEST_CHARS]


def _digest_tokens(parameters: Parameters) -> str | None:
    tokens = sorted({token for each in parameters.import_registries for token in each.repeat_tokens})
    return _compute_digest(*tokens) if tokens else None


def must_repeat(state: ImportState, parameters: Parameters) -> bool:
    """Return whether the ZoneClass asks a Zone that has finished its import for another."""
    return state.phase is ImportPhase.DONE and _digest_tokens(parameters) not in (None, state.repeat)


async def identify_snapshot(backend: OwnershipBackend, owner: OwnerID | None) -> str | None:
    """Return a digest of an owner's manifests, even if they are damaged, or None without any. Raises ProviderError."""
    if owner is None:
        return None
    try:
        state = await read_state(backend, (owner,))
    except OwnershipError as error:
        raise ProviderError(str(error)) from error
    if not state.has_manifest(owner):
        return None
    own = [each for each in state.listing if state_hash(each.name, state.zone) in ("", owner_hash(owner))]
    return _compute_digest(state.zone, *(each.value.hex() for each in own))


def _group_by_heir(heirs: Mapping[str, Heir]) -> Iterator[WaitingRecords]:
    groups: dict[Heir, list[str]] = defaultdict(list)
    for digest in sorted(heirs):
        groups[heirs[digest]].append(digest)
    free_bytes = MAX_STATE_BYTES
    # The largest namespace goes last, so that it cannot crowd out the others.
    for heir, digests in sorted(groups.items(), key=lambda group: len(group[1])):
        free_bytes -= _GROUP_OVERHEAD_BYTES + len(heir.namespace)
        count = min(len(digests), free_bytes // (_DIGEST_CHARS + 1))
        if count <= 0:
            return
        free_bytes -= count * (_DIGEST_CHARS + 1)
        kept = " ".join(digests[:count])
        yield WaitingRecords(namespace=heir.namespace, proven=heir.is_proven, abandoned=heir.is_abandoned, digests=kept)


@dataclass(slots=True)
class ImportMemory:
    """What one listing showed. It can have missed records, so nothing is final before a second.

    Attributes:
        first_reading: The heirs by digest, while the import is due.
        absent: The digests of the waiting records that the last complete listing did not have.
    """

    first_reading: dict[str, Heir] | None = None
    absent: frozenset[str] = field(default_factory=frozenset)


@dataclass(frozen=True, slots=True)
class RegistryImporter:
    """The import for one zone, during one reconcile. `is_absent` is as in `find_imports`."""

    codec: Codec
    backend: Backend
    zone: RemoteZone
    parameters: Parameters
    memory: ImportMemory
    events: ZoneEvents
    spec: UnitZone
    is_absent: Callable[[str], bool]

    async def advance(self, state: ImportState) -> ImportState:
        """Return the next state, which must be saved before anything is written to the zone. Raises ProviderError."""
        is_repeat = must_repeat(state, self.parameters)
        if state.phase is ImportPhase.DONE and not is_repeat:
            return state
        if not self.parameters.import_registries:
            return NO_IMPORT if state == DUE else state
        if state.phase is ImportPhase.NONE:
            return self._skip(
                state, "the Zone was connected before its ZoneClass had importRegistries", EventType.WARNING
            )

        listing = await self.backend.list_records(self.zone, ())
        if listing.unverified_sets:
            return DUE
        reading = self._read(listing.records)
        if self.memory.first_reading is None:
            self.memory.first_reading = reading
            return DUE
        if not is_repeat and await self._was_imported():
            return self._skip(state, "the zone already has the ownership records of this owner ID", EventType.NORMAL)
        found = state.to_heirs() | self.memory.first_reading | reading
        imported = self._finish(found)
        self._report(imported.to_heirs().values(), len(found))
        return imported

    def find_waiting(
        self, state: ImportState, listing: Listing, owned_ids: Collection[str], *, is_complete: bool
    ) -> tuple[dict[str, Heir], ImportState]:
        """Return the heirs of the listed records by ID, and the state without the records that no longer wait.

        A record waits until the saved status lists it in `owned_ids`, or until someone else changes or deletes it.
        An equal record that appears afterwards is not ours.
        """
        waiting = state.to_heirs()
        retained = {key: each for each in listing.records if (key := _compute_digest(self.zone.id, each.id)) in waiting}
        for key, record in retained.items():
            waiting[self._digest(record)] = waiting.pop(key)
        listed = {digest: each.id for each in listing.records if (digest := self._digest(each)) in waiting}
        finished = {digest for digest, record_id in listed.items() if record_id in owned_ids}
        if is_complete and not listing.unverified_sets:
            absent = frozenset(waiting.keys() - listed.keys())
            finished |= absent & self.memory.absent
            self.memory.absent = absent
        if finished or retained:
            remaining = {each: heir for each, heir in waiting.items() if each not in finished}
            state = state.with_heirs(remaining)
        return {record_id: waiting[digest] for digest, record_id in listed.items() if digest not in finished}, state

    def _read(self, records: Sequence[RemoteRecord]) -> dict[str, Heir]:
        registries, spec = self.parameters.import_registries, self.spec
        try:
            heirs = find_imports(
                self.codec, records, registries, spec.source_hostnames, spec.taken_over, self.is_absent
            )
        except PatternError as error:  # The Zone has bypassed admission.
            raise ProviderError(f"Correct the pattern in the Zone's spec.sources.hostnames: {error}.") from error
        if self.parameters.ownership.owner is None:
            heirs = without_releases(heirs)
        return {self._digest(record): heirs[record.id] for record in records if record.id in heirs}

    def _digest(self, record: RemoteRecord) -> str:
        """Identify a record with its present values."""
        return _compute_digest(self.zone.id, record.id, record.name, *self.codec.fingerprints(record))

    async def _was_imported(self) -> bool:
        """Return whether an earlier cluster or Zone with this owner ID has connected, and was not rolled back."""
        snapshot = await identify_snapshot(self.backend.abilities.ownership(self.zone), self.parameters.ownership.owner)
        # A new Zone always writes a revision, so a token that names a snapshot allows only one import.
        is_rolled_back = any(snapshot in each.repeat_tokens for each in self.parameters.import_registries)
        return snapshot is not None and not is_rolled_back

    def _skip(self, state: ImportState, cause: str, kind: EventType) -> ImportState:
        message = f"Did not import the registry of external-dns, because {cause}. Adopt any records that conflict."
        self.events.on_zone(NOT_IMPORTED, message, kind)
        return self._finish(state.to_heirs())

    def _finish(self, heirs: Mapping[str, Heir]) -> ImportState:
        self.memory.first_reading = None
        return ImportState(phase=ImportPhase.DONE, repeat=_digest_tokens(self.parameters)).with_heirs(heirs)

    def _report(self, heirs: Collection[Heir], found: int) -> None:
        owners = ", ".join(sorted({each.owner_id for each in self.parameters.import_registries}))
        message = f"Imported {pluralize(len(heirs), 'record')} of external-dns owner {owners}."
        if namespaces := sorted({each.namespace for each in heirs if each.namespace}):
            message += f" Namespaces: {format_list(namespaces, _MAX_NAMED_NAMESPACES)}."
        if unproven := sum(each.is_doubtful for each in heirs):
            message += (
                f" Another cluster may own {unproven:,} of them, so only a request for the same targets takes those."
            )
        self.events.on_zone(IMPORTED, message)
        if excess := found - len(heirs):
            message = (
                f"The ZoneUnit has no room for {pluralize(excess, 'record')} of the largest namespaces. Adopt them."
            )
            self.events.on_zone(NOT_IMPORTED, message, EventType.WARNING)
