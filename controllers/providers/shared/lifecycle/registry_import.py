"""Import external-dns's TXT registry once, and keep the result in the ZoneUnit's status. See ADR 0029.

Suppose that external-dns published `www` for namespace `shop`. When the Zone first connects, the importer saves a
digest of that record under `shop`, the record's *heir*. The record then *waits*: it is reserved for `shop` until a
RecordSet takes it, or until someone else changes or deletes it. Records that stay under `recordDeletionPolicy: Retain`
can wait in the same list.

Registry entries that appear after the import are ignored, because anyone who can write a TXT record can forge an entry.
"""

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
from lib.base.model import Model
from lib.base.text import format_list, pluralize
from ownership.backends.protocol import Backend as OwnershipBackend
from ownership.errors import OwnershipError
from ownership.naming import OwnerID, owner_hash, state_hash
from ownership.state import read_state

IMPORTING: Final = condition_false(Reason.PROVIDER_CHANGE_PENDING, "Reading the registry of external-dns.")
MAX_STATE_BYTES: Final = 384 * 1024
"""The most bytes that the digests of imported and retained records may take in the ZoneUnit's status.

That is enough for about 30,000 records, and a ZoneUnit with the largest spec still fits in etcd.
"""
_DIGEST_CHARS: Final = 12
_GROUP_OVERHEAD_BYTES: Final = len('{"namespace":"","proven":false,"abandoned":false,"digests":""},')
_MAX_NAMED_NAMESPACES: Final = 5


class ImportPhase(StrEnum):
    NONE = "None"
    DUE = "Due"
    DONE = "Done"


class WaitingRecords(Model):
    """The imported or retained records that are reserved for one namespace, and that no RecordSet has taken yet.

    `digests` has one digest per record, separated by spaces. The other fields are those of `Heir`.
    """

    namespace: str
    proven: bool
    abandoned: bool = False
    digests: str


class ImportState(Model):
    """The state of the import of external-dns's registry, as saved in the ZoneUnit's status.

    `phase` is NONE in a Zone that first connected while its ZoneClass had no `importRegistries`. Such a Zone skips the
    import. `repeat` is a digest of the `repeatTokens` at the last import, so that new tokens can be detected.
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
        """Return a copy whose waiting records are `heirs`, keyed by digest. Only `MAX_STATE_BYTES` are kept."""
        return self.model_copy(update={"waiting": tuple(_group_by_heir(heirs))})

    def to_heirs(self) -> dict[str, Heir]:
        heirs: dict[str, Heir] = {}
        for each in self.waiting:
            heirs |= dict.fromkeys(each.digests.split(), Heir(each.namespace, each.proven, each.abandoned))
        return heirs

    def with_retained(self, zone_id: str, heirs: Mapping[str, Heir]) -> ImportState:
        """Return a copy that also reserves these retained records, keyed by record ID, for the namespaces in `heirs`.

        The records' values are not known here, so each digest covers only the ID. `find_waiting` replaces it with a
        digest that includes the values when the record is next listed.
        """
        return self.with_heirs(self.to_heirs() | {_compute_digest(zone_id, each): heirs[each] for each in heirs})


NO_IMPORT: Final = ImportState()
DUE: Final = ImportState(phase=ImportPhase.DUE)


def _compute_digest(*parts: str) -> str:
    return base64.b64encode(hashlib.sha256("\n".join(parts).encode()).digest()).decode()[:_DIGEST_CHARS]


def _digest_tokens(parameters: Parameters) -> str | None:
    tokens = sorted({token for each in parameters.import_registries for token in each.repeat_tokens})
    return _compute_digest(*tokens) if tokens else None


def must_repeat(state: ImportState, parameters: Parameters) -> bool:
    """Return whether a finished import must run again, because the ZoneClass has new `repeatTokens`."""
    return state.phase is ImportPhase.DONE and _digest_tokens(parameters) not in (None, state.repeat)


async def identify_snapshot(backend: OwnershipBackend, owner: OwnerID | None) -> str | None:
    """Return a digest that identifies an owner ID's current ownership snapshot, or None if there is none.

    The digest covers the snapshot's manifests, even if they are damaged. Raises ProviderError.
    """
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
    # Store the namespaces with the fewest records first. If the space runs out, only the largest namespaces lose
    # records.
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
    """The findings of the previous listing of a zone, kept until the next listing.

    A single listing can miss records. So the import combines two listings, and a record counts as gone only if two
    listings lack it.

    Attributes:
        first_reading: The result of the import's first listing: the namespace that gets each record, by the record's
            digest.
        absent: The digests of the imported or retained records that the last complete listing did not have.
    """

    first_reading: dict[str, Heir] | None = None
    absent: frozenset[str] = field(default_factory=frozenset)


@dataclass(frozen=True, slots=True)
class RegistryImporter:
    """The import of external-dns's registry for one zone, during one reconcile.

    `is_absent` returns whether the object that a registry entry names, such as an Ingress, is known not to exist.
    """

    codec: Codec
    backend: Backend
    zone: RemoteZone
    parameters: Parameters
    memory: ImportMemory
    events: ZoneEvents
    spec: UnitZone
    is_absent: Callable[[str], bool]

    async def advance(self, state: ImportState) -> ImportState:
        """Take the next step of the import, and return the new state. Raises ProviderError.

        `DUE` means that the import needs another listing. The caller must save a finished import before it writes
        anything to the zone.
        """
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
        """Match the imported and retained records in `state` against a listing.

        Return the namespace that gets each listed record, by record ID, and the updated state. A record is dropped from
        the state once its ID is in `owned_ids`, which means that a RecordSet has taken it. A record is also dropped if
        two complete listings lack it, because someone else has changed or deleted it. An equal record that appears
        after that counts as someone else's.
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
        """Return a digest of a record's ID, name and values. The digest changes if someone edits the values."""
        return _compute_digest(self.zone.id, record.id, record.name, *self.codec.fingerprints(record))

    async def _was_imported(self) -> bool:
        """Return whether to skip the import because the zone already has an ownership snapshot of this owner ID.

        Such a snapshot shows that an earlier cluster or Zone has managed the zone, so the registry may be outdated. The
        exception is a snapshot whose digest is in `repeatTokens`, which means that the migration was rolled back and is
        being repeated.
        """
        snapshot = await identify_snapshot(self.backend.abilities.ownership(self.zone), self.parameters.ownership.owner)
        # A token allows only one more import. The new Zone writes a revision of the snapshot, which changes the
        # snapshot's digest, so the token no longer matches afterward.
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
