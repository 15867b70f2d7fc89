"""Read and write this owner's ownership snapshot, and detect the problems that stop ownership tracking.

Each write of the snapshot is a *revision*, and costs several requests. So only the entries that a change depends on are
written at once. Suppose that `shop` edits `www`, and `blog` edits `api` ten seconds later. Both records change
immediately. Their new entries stay *pending* in `SnapshotMemory`, and are written in one revision 30 seconds after the
first edit.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Final

from controllers.api.ownership import TrackingFault, TrackingProblem
from controllers.providers.shared.lifecycle.abilities import ListingReuse
from controllers.providers.shared.lifecycle.model import Listing
from controllers.providers.shared.lifecycle.protocol import Codec
from lib.base.text import format_list
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType
from ownership.backends.protocol import Backend, TxtRecord, delete_all_and_verify
from ownership.capacity import EntryChange, find_excess
from ownership.entry import TENANT_KEY, Entry
from ownership.errors import (
    AmbiguousError,
    FormatError,
    NotStoredError,
    OwnershipError,
    QuotaError,
    RejectedError,
    SnapshotTooLargeError,
)
from ownership.legacy import LegacyMarker, fetch_markers, parse_markers
from ownership.naming import Layout, OwnerID, is_marker_name, is_ownership_name, owner_hash, quote, state_hash
from ownership.publish import Publisher
from ownership.state import ZoneState, assemble_state, confirm_state, list_states, read_state, refresh_state
from ownership.view import RecordKey, ZoneOwnership

REVISION_DELAY_S: Final = 30.0
"""How long the ownership snapshot may lag behind an edit. All edits within this time are written in one revision."""
DUPLICATE_REPORT_S: Final = 3600.0
"""How long a second cluster with the same owner ID is reported after it last wrote the ownership snapshot.

While both clusters run, each answers the other's write in its next drift check, so the report does not expire.
"""
MAX_NAMED_TENANTS: Final = 3
TURN_OFF: Final = (
    "turn tracking off (`dns-api zone set ZONE --owner-id off`, `ownership.mode: Disabled` in the ZoneClass, "
    "or `ownerID: off` in the chart)"
)
PERMANENT_ERRORS: Final = (RejectedError, AmbiguousError, SnapshotTooLargeError, FormatError)

type Entries = frozenset[Entry]


class Freshness(Enum):
    """How up to date the ownership entries must be for the changes that a sync has planned."""

    # The sync changes nothing, so the entries from the last read are enough.
    REMEMBERED = auto()
    # The sync edits or creates records. Read the snapshots of the owners that are already known.
    KNOWN_OWNERS = auto()
    # The sync deletes or adopts records. Also search for owners that are new to the zone, which may share the records.
    ALL_OWNERS = auto()


@dataclass(slots=True)
class SnapshotMemory:
    """What the controller remembers about a zone's ownership snapshot between syncs.

    A restart loses this state. The first complete listing afterward rebuilds the parts that are needed.

    Attributes:
        view: The ownership entries of all owners as last read, or None before the first read.
        pending: By name and type, the entries that the next write (revision) of the snapshot will store.
        due: When the next revision is written, in monotonic seconds. None means at once.
        rejected_entries: The entries that had to be written before their records but were rejected, with the error.
            They are not tried again before `retry_at`.
        unconfirmed: The entries that a failed write tried to add or remove. The write may have been applied all the
            same.
        is_writing: A write has begun, and is not known to have ended.
        must_announce: Write the next revision even if no entry changes, so that a second cluster with this owner ID
            notices this cluster.
        unproven: The entries of records that are not created yet, or already deleted. A record that matches such an
            entry is someone else's.
        absent: The names and types without an item whose records were just deleted, or were missing from the last
            complete listing. Their entries are dropped if the next complete listing lacks the records too.
        orphan_names: The names of the orphans in the last complete listing.
        write_problem: Why the last revision was not written, or not all of it.
        duplicate_seen_at: When a revision from another writer with this owner ID was last seen, in monotonic seconds.
    """

    zone_id: str
    owner: OwnerID
    view: ZoneOwnership | None = None
    has_markers: bool = False
    pending: dict[RecordKey, Entries] = field(default_factory=dict)
    due: float | None = None
    rejected_entries: dict[tuple[RecordKey, Entries], OwnershipError] = field(default_factory=dict)
    retry_at: float = 0.0
    unconfirmed: set[Entry] = field(default_factory=set)
    is_writing: bool = False
    must_announce: bool = False
    unproven: set[Entry] = field(default_factory=set)
    absent: set[RecordKey] = field(default_factory=set)
    orphan_names: set[Fqdn] = field(default_factory=set)
    write_problem: TrackingProblem | None = None
    duplicate_seen_at: float | None = None

    def get_published(self, key: RecordKey) -> Entries:
        return self.view.published.get(key, frozenset()) if self.view is not None else frozenset()

    def get_entries(self, key: RecordKey) -> Entries:
        """Return this owner's entries for a name and type, including changes that are not written yet."""
        return self.pending.get(key, self.get_published(key))

    def set_entries(self, key: RecordKey, entries: Entries) -> None:
        if entries == self.get_published(key):
            self.pending.pop(key, None)
        else:
            self.pending[key] = entries

    def list_keys(self) -> list[RecordKey]:
        """Return the sorted names and types for which this owner has entries, including unwritten changes."""
        published = self.view.published if self.view is not None else {}
        return sorted(key for key in {*published, *self.pending} if self.get_entries(key))

    def has_duplicate_owner(self, now: float) -> bool:
        """Return whether a second cluster has recently used this owner ID."""
        return self.duplicate_seen_at is not None and now - self.duplicate_seen_at < DUPLICATE_REPORT_S

    def retry_now(self) -> None:
        self.due = None
        self.rejected_entries = {}


@dataclass(slots=True)
class SnapshotSyncer:
    """The reader and writer of the ownership snapshot during one sync.

    Attributes:
        is_complete: `listing` has the whole zone, so the snapshots can be read from the listing.
        declared: The record sets that the zone's items declare.
        namespaces: Maps the tenant hashes in ownership entries to namespaces, for messages.
        retry_s: The delay before a rejected write of the snapshot is retried.
    """

    backend: Backend
    memory: SnapshotMemory
    codec: Codec
    listing: Listing
    is_complete: bool
    declared: Collection[RecordKey]
    namespaces: Mapping[str, str]
    now: Callable[[], float]
    retry_s: float
    _is_fresh: bool = False
    _has_failed: bool = False

    @property
    def view(self) -> ZoneOwnership:
        assert self.memory.view is not None, "a read has succeeded"
        return self.memory.view

    # Reading

    async def read(self, freshness: Freshness, names: Collection[Fqdn]) -> ZoneOwnership:
        """Read the ownership records, including the legacy markers of `names`. Raises BackendError."""
        known = self.memory.view
        if self.is_complete:
            state = await self._read_listed(freshness)
            markers = parse_markers(self._listed.find_txt(is_marker_name))
            self.memory.has_markers = bool(markers)
        elif known is not None and freshness is Freshness.REMEMBERED:
            return known
        else:
            searches = freshness is Freshness.ALL_OWNERS
            state = await self._refresh(searches=searches)
            markers = await fetch_markers(self.backend, names) if searches or self.memory.has_markers else ()
        self._observe(state, markers)
        return self.view

    @property
    def _listed(self) -> _ListedRecords:
        return _ListedRecords(self.backend, self.codec, self.listing)

    async def _read_listed(self, freshness: Freshness) -> ZoneState:
        owner, known = self.memory.owner, self._known_state()
        if any(is_ownership_name(Fqdn(name), self.backend.zone) for name, _ in self.listing.unverified_sets):
            # An ownership record is missing from the listing, but is not confirmed to be gone. Read through the
            # backend, which knows whether the listing can be trusted.
            return await read_state(self.backend, (owner,), known)
        if isinstance(self.backend, ListingReuse):
            self.backend.reuse_listing(self.listing)
        listed = await assemble_state(self._listed, await list_states(self._listed, ()), known)
        state = await confirm_state(self.backend, owner, listed, known)
        # Before a deletion or adoption, search for all owners' manifests again. Listing a large zone takes many
        # requests, and can miss a manifest that another owner replaces in the meantime.
        if freshness is Freshness.ALL_OWNERS and self.backend.enumerates and state is listed:
            return await refresh_state(self.backend, owner, state, searches=True)
        return state

    async def _refresh(self, *, searches: bool) -> ZoneState:
        known = self._known_state()
        if known is None:
            return await read_state(self.backend, (self.memory.owner,))
        return await refresh_state(self.backend, self.memory.owner, known, searches=searches)

    def _known_state(self) -> ZoneState | None:
        return self.memory.view.state if self.memory.view is not None else None

    def _observe(self, state: ZoneState, markers: Sequence[LegacyMarker] = ()) -> None:
        memory = self.memory
        before, memory.view = memory.view, ZoneOwnership(state, memory.owner, markers)
        self._is_fresh = True
        if before is not None and self._has_another_writer(before, memory.view):
            memory.duplicate_seen_at = self.now()
            memory.must_announce = True
        for key, entries in list(memory.pending.items()):
            is_rewritten = before is not None and before.published.get(key) != memory.view.published.get(key)
            if is_rewritten and key not in self.declared:
                # Someone else has rewritten the entries of a record set that no item here declares. Drop the pending
                # change, such as a removal, which was meant for the old entries. The new entries may describe a second
                # cluster's record.
                del memory.pending[key]
            else:
                memory.set_entries(key, entries)

    def _has_another_writer(self, before: ZoneOwnership, after: ZoneOwnership) -> bool:
        """Return whether a change between two reads of this owner's snapshot reveals a second cluster with its ID.

        Changes by this process, by the `dns-api ownership` commands and by manual damage do not count.
        """
        if before.published == after.published:
            return not self.memory.is_writing and self._is_announcement(before, after)
        # Compare only the snapshots that are intact in both reads. Entries also disappear and return when someone
        # deletes or damages a snapshot by hand, and that is no sign of a second cluster.
        layouts = [each for each in Layout if self._is_intact(before, each) and self._is_intact(after, each)]
        old, new = _select_entries(before, layouts), _select_entries(after, layouts)
        added, removed = new - old - self.memory.unconfirmed, old - new - self.memory.unconfirmed
        # Ignore what the `dns-api ownership` commands do. They add entries without a tenant (from legacy markers),
        # transfer entries from another owner, and remove entries of undeclared records. Any other change is taken as a
        # second cluster's.
        has_added = any(entry.get(TENANT_KEY) and not _was_foreign(entry, before) for entry in added)
        return has_added or any((entry.fqdn, entry.record_type) in self.declared for entry in removed)

    def _is_announcement(self, before: ZoneOwnership, after: ZoneOwnership) -> bool:
        old, new = (view.state.snapshots.get((self.memory.owner, Layout.STANDARD)) for view in (before, after))
        if old is None or new is None:
            return False
        return old.snapshot.encoded != new.snapshot.encoded and old.snapshot.entries == new.snapshot.entries

    def _is_intact(self, view: ZoneOwnership, layout: Layout) -> bool:
        return (self.memory.owner, layout) in view.state.snapshots

    # Writing

    def expect_edit(self) -> None:
        """Schedule the next write of the snapshot for `REVISION_DELAY_S` from now, unless it is already due sooner.

        Call this before the entries of an edit become pending. The edit then does not wait for the write, and the edits
        that follow share the same write.
        """
        latest = self.now() + REVISION_DELAY_S
        wait_s = self.next_revision_s()
        if wait_s is None or wait_s > REVISION_DELAY_S:
            self.memory.due = latest

    def next_revision_s(self) -> float | None:
        """Return the seconds until the snapshot must be written, or None if it is current. Zero or less means now."""
        memory, state = self.memory, self.view.state
        # Write a first snapshot even if it has no entries. That shows immediately whether the credentials and the
        # service allow ownership records.
        is_missing = (memory.owner, Layout.STANDARD) not in state.snapshots
        is_damaged = any(each.is_repairable_by(memory.owner) for each in state.ambiguities)
        if not (memory.pending or memory.must_announce or is_missing or is_damaged or state.needs_split(memory.owner)):
            return None
        return 0.0 if memory.due is None else memory.due - self.now()

    async def write_first(self, urgent: Mapping[RecordKey, Entries]) -> dict[RecordKey, OwnershipError]:
        """Write the ownership entries that must exist before their record changes are sent.

        Return the error for each name and type whose entries were not written.
        """
        memory = self.memory
        # If all of these entries were rejected recently, return the same errors without a request. Repeating the write
        # in every sync would delay the zone's other changes, which are sent after it.
        if self.now() < memory.retry_at and all(each in memory.rejected_entries for each in urgent.items()):
            self._has_failed = True
            return {key: memory.rejected_entries[key, entries] for key, entries in urgent.items()}
        failures = {key: error for key, error in (await self.write(urgent)).items() if key in urgent}
        is_refused = len(failures) == len(urgent) and all(
            isinstance(each, PERMANENT_ERRORS) for each in failures.values()
        )
        if is_refused:
            memory.rejected_entries = {(key, urgent[key]): error for key, error in failures.items()}
            memory.retry_at = self.now() + self.retry_s
        return failures

    async def write(self, urgent: Mapping[RecordKey, Entries]) -> dict[RecordKey, OwnershipError]:
        """Write a revision of the snapshot with the `urgent` entries and all pending entries.

        Return the error for each name and type whose entries were not written.
        """
        wanted = {**self.memory.pending, **urgent}
        try:
            failures = await self._write(wanted)
        except OwnershipError as error:
            self._record_failure(error, ())
            return dict.fromkeys(wanted, error)
        for key in wanted.keys() - failures.keys():
            self.memory.pending.pop(key, None)
        # The revision was written, and may have removed entries. So entries that were rejected earlier because the
        # snapshot or the zone was full may fit now. Allow an immediate retry.
        self.memory.retry_now()
        if failures:
            tenants = {entry.get(TENANT_KEY) for key in failures for entry in wanted[key]}
            self._record_failure(next(iter(failures.values())), tenants)
        return failures

    async def _write(self, wanted: Mapping[RecordKey, Entries]) -> dict[RecordKey, OwnershipError]:
        if not self._is_fresh:
            self._observe(await self._refresh(searches=False))
        state = await self._prepare_repair()
        changes = {}
        for key, entries in wanted.items():
            published = self.memory.get_published(key)
            changes[key] = EntryChange(entries - published, published - entries)
        excess = set(await find_excess(state, self.memory.owner, list(changes.values()), self.backend.txt_value_bytes))
        full = SnapshotTooLargeError("the snapshot is nearly full, and this namespace has one of the largest shares")
        failures: dict[RecordKey, OwnershipError] = {key: full for key, each in changes.items() if each in excess}
        try:
            await self._commit(state, changes, failures)
        except QuotaError as error:
            # The zone is at its record quota. Try again without the changes that make the snapshot grow. The new
            # revision then needs no more TXT records than the current revision, so removals can still be written.
            growing = {key: error for key, each in changes.items() if each.grows and key not in failures}
            if not growing:
                raise
            failures |= growing
            await self._commit(state, changes, failures)
        return failures

    async def _prepare_repair(self) -> ZoneState:
        """Return the state to write from, so that the next write replaces this owner's snapshot if it is damaged.

        This first deletes the unreadable TXT values that belong to the damaged snapshot.
        """
        state, owner = self.view.state, self.memory.owner
        repairable = [each for each in state.ambiguities if each.is_repairable_by(owner)]
        if debris := [text for each in repairable for text in each.debris]:
            await delete_all_and_verify(self.backend, debris)
        return state.for_repair(owner)

    async def _commit(
        self, state: ZoneState, changes: Mapping[RecordKey, EntryChange], refused: Collection[RecordKey]
    ) -> None:
        added = {entry for key, each in changes.items() if key not in refused for entry in each.added}
        removed = {entry for each in changes.values() for entry in each.removed}
        self.memory.unconfirmed |= added | removed
        self.memory.is_writing = True
        publisher = Publisher(self.backend, self.memory.owner)
        result = await publisher.update(added, removed, state, always=self.memory.must_announce)
        self.memory.must_announce = False
        self._observe(result.state)
        self.memory.unconfirmed.clear()
        self.memory.is_writing = False

    async def release_former(self, former: OwnerID, keys: Collection[RecordKey]) -> bool:
        """After a change of owner ID, remove the entries that the `former` ID has for these names and types.

        Return False if the write failed.
        """
        released = [entry for key in keys for entry in self.view.foreign_entries(key) if entry.owner == former]
        if not released:
            return True
        try:
            result = await Publisher(self.backend, former).update((), released, self.view.state)
        except OwnershipError:
            # The old entries do no harm here, because they are not treated as another owner's. The next drift check
            # tries again.
            return False
        self._observe(result.state)
        return True

    # Problems

    def _record_failure(self, error: OwnershipError, tenant_tags: Collection[str]) -> None:
        self._has_failed = True
        problem = self._explain_failure(error, tenant_tags)
        self.memory.due = self.now() + (REVISION_DELAY_S if problem is None else self.retry_s)
        self.memory.write_problem = problem or self.memory.write_problem

    def forget_solved_problem(self) -> None:
        """At the end of a sync, clear the reported write problem if no write failed and nothing is left to write.

        A record that is still blocked by the problem takes part in every sync, and would have made a write fail again.
        """
        if not self._has_failed and self.next_revision_s() is None:
            self.memory.write_problem = None
            self.memory.rejected_entries = {}

    def _explain_failure(self, error: OwnershipError, tenant_tags: Collection[str]) -> TrackingProblem | None:
        """Return the problem to report on the Zone for a failed snapshot write, or None if it is temporary."""
        match error:
            case QuotaError():
                reason = TrackingFault.WRITE_REFUSED
                cause = "The zone is at its record quota, and the ownership records need more room"
                fix = "Delete some records, or raise the quota"
            case RejectedError():
                reason = TrackingFault.WRITE_REFUSED
                cause = f"The provider refuses to write the ownership records: {str(error).removesuffix('.')}"
                fix = f"Allow the credentials to change TXT records at {self._describe_names()}, or {TURN_OFF}"
            case NotStoredError():
                reason = TrackingFault.NOT_STORED
                cause = f"The provider accepts ownership records, but does not list them: {error}"
                fix = f"If it cannot store TXT records, {TURN_OFF}"
            case SnapshotTooLargeError():
                reason = TrackingFault.SNAPSHOT_FULL
                namespaces = sorted(self.namespaces[tag] for tag in tenant_tags if tag in self.namespaces)
                cause = f"The ownership snapshot has no more room for {format_list(namespaces, MAX_NAMED_TENANTS) or 'entries'}"
                fix = "Delete some of those records, or move them to another zone"
            case AmbiguousError() | FormatError():
                reason = TrackingFault.UNREADABLE
                cause = f"The ownership records cannot be updated: {error}"
                fix = "Run `dns-api ownership verify`, and delete the value that it reports"
            case _:
                return None
        effect = "New records wait, and a rebuilt cluster may not recover edited ones"
        return TrackingProblem(reason=reason, message=f"{cause}. {effect}. {fix}.")

    def _describe_names(self) -> str:
        zone, owner_label = self.backend.zone, f"{owner_hash(self.memory.owner)}." if self.backend.enumerates else ""
        manifests = " and ".join(f"{each.state_label}.{owner_label}{zone}" for each in Layout)
        pages = " or ".join(f"{each.page_label}." for each in Layout)
        # In the name of a snapshot page, the label directly below the zone is a digest that changes with the content.
        # So an update policy cannot allow these names as one subdomain, and has to allow TXT records in the whole zone.
        policy = (
            "" if self.backend.enumerates else " (for BIND, `grant KEY zonesub TXT;`, which allows all TXT records)"
        )
        return f"{manifests}, and at the names in the zone that start with {pages}{policy}"

    def find_problem(self) -> TrackingProblem | None:
        """Return the most serious reason why tracking does not work, if there is one."""
        memory, ambiguities = self.memory, self.view.state.ambiguities
        if competing := describe_competing_histories(self.view):
            message = f"All changes in the zone wait, because {competing}"
            return TrackingProblem(reason=TrackingFault.COMPETING_HISTORIES, message=message)
        if memory.write_problem is not None:
            return memory.write_problem
        if memory.has_duplicate_owner(self.now()):
            message = (
                f"Another writer has changed the snapshot of owner {quote(memory.owner)} within the last hour. A second "
                "cluster with this ID takes these records for its own, so deletions leave the records in place. "
                "Stop it, or give it another ownerID. This then clears within an hour."
            )
            return TrackingProblem(reason=TrackingFault.DUPLICATE_OWNER, message=message)
        if unreadable := [each for each in ambiguities if not each.is_repairable_by(memory.owner)]:
            message = (
                f"Some ownership records are unreadable, so adoptions wait: {unreadable[0]}. Another dns-api cluster "
                "repairs its own at its next drift check. Otherwise, delete that owner's manifest, and keep any "
                "other values of the TXT record."
            )
            return TrackingProblem(reason=TrackingFault.UNREADABLE, message=message)
        return None


def describe_competing_histories(view: ZoneOwnership) -> str:
    """Return the cause and the fix if two writers have left conflicting snapshots under one owner ID, or ""."""
    for each in view.state.ambiguities:
        if each.reason.is_about_history:
            return (
                f"two writers have used one owner ID, and ownership is ambiguous: {each}. Give each its own ownerID, "
                "and delete the wrong manifest. `dns-api ownership verify` lists them."
            )
    return ""


def _was_foreign(entry: Entry, before: ZoneOwnership) -> bool:
    return any(each.member == entry.member for each in before.foreign_entries((entry.fqdn, entry.record_type)))


def _select_entries(view: ZoneOwnership, layouts: Collection[Layout]) -> set[Entry]:
    return {entry for entries in view.published.values() for entry in entries if entry.layout in layouts}


class _ListedRecords:
    """An ownership backend that reads TXT records from an existing listing of the zone, to save requests.

    Writes go to the real backend.
    """

    def __init__(self, backend: Backend, codec: Codec, listing: Listing) -> None:
        self.zone = backend.zone
        self.txt_value_bytes = backend.txt_value_bytes
        self.enumerates = backend.enumerates
        self.add_txt = backend.add_txt
        self.delete_txt = backend.delete_txt
        self._codec = codec
        self._listing = listing

    async def list_states(self, owners: Collection[OwnerID]) -> Sequence[TxtRecord]:
        return self.find_txt(lambda name, zone: state_hash(name, zone) is not None)

    async def list_markers(self) -> Sequence[TxtRecord]:
        return self.find_txt(is_marker_name)

    async def read_txt(self, name: Fqdn) -> Sequence[bytes]:
        records = [record for record in self._listing.at_name(name) if record.type == RecordType.TXT]
        return [value for record in records for value in self._codec.txt_values(record)]

    def find_txt(self, is_wanted: Callable[[Fqdn, Fqdn], bool]) -> list[TxtRecord]:
        found = []
        for record in self._listing.records:
            name = Fqdn(record.name)
            if record.type == RecordType.TXT and is_wanted(name, self.zone):
                found += [TxtRecord(name, value) for value in self._codec.txt_values(record)]
        return found
