"""Ownership policy for zones with several writers.

The policy does no I/O. Providers translate their records into members, apply the decisions and order the writes. See ADR 0012.

Owners that declare the same records share them. No service changes a record and an entry atomically, so each owner
writes its intention first and reads the other's afterwards. Of two that act at once, at least one then sees the other:

- Before an owner gives up a value, it marks its entry as withdrawn. It leaves the record if another owner still wants
  the name, and otherwise removes it. The entry goes last.
- Before an owner relies on a record, it publishes its entry. It then waits until no other owner is withdrawing.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final, NamedTuple

from ownership.entry import Entry, build_entry
from ownership.member import Member, MemberType
from ownership.naming import OwnerID, quote
from ownership.view import OwnerKind, RecordSetOwnership, ZoneOwnership
from zonemodel.name import Fqdn

ALIAS_METADATA_KEY: Final = "route53-alias"
"""An alias is recorded as a CNAME member. This metadata key holds its actual record type."""
WITHDRAWN_METADATA_KEY: Final = "dns-api-withdrawn"
"""Marks an entry whose owner no longer wants the record. To a reader that ignores the key, it is an ordinary entry."""

Members = Set[Member | None]
"""Observed records in canonical form. None represents a record that no ownership entry describes."""


class Outcome(Enum):
    """The action that a provider must take for a record set."""

    ALLOW = auto()  # proceed with the plan
    RECOVER = auto()  # treat the `recovered` records as owned and plan again
    CONFLICT = auto()  # the existing records do not belong to this owner
    JOIN = auto()  # another owner has the desired records: publish entries for them, and list again
    YIELD = auto()  # another owner wants other records: give up this owner's entries, and check again later
    PROPOSE = auto()  # the records are shared: publish the entries of the change, and wait for the others to agree
    FREEZE = auto()  # change nothing, keep the finalizer and check again later


@dataclass(frozen=True, slots=True)
class Decision:
    """An outcome and its condition message. A conflict has no message unless another owner can be named."""

    outcome: Outcome
    message: str = ""
    recovered: tuple[str, ...] = ()


ALLOW: Final = Decision(Outcome.ALLOW)


class EntryDiff(NamedTuple):
    """Changes to the owner's snapshot. Each entry in `withdrawn` is replaced by the result of `mark_withdrawn`."""

    added: frozenset[Entry] = frozenset()
    removed: frozenset[Entry] = frozenset()
    withdrawn: frozenset[Entry] = frozenset()


def mark_withdrawn(entry: Entry) -> Entry:
    """Return the entry with the mark that its owner no longer wants the record."""
    metadata = {**dict(entry.marker.metadata), WITHDRAWN_METADATA_KEY: "true"}
    return build_entry(entry.owner, entry.fqdn, entry.marker.member, metadata)


def is_withdrawn(entry: Entry) -> bool:
    return WITHDRAWN_METADATA_KEY in dict(entry.marker.metadata)


@dataclass(frozen=True, slots=True)
class _Share:
    """Another owner's entries for one name and type."""

    owner: OwnerID
    wanted: frozenset[Member]
    withdrawn: frozenset[Member]

    @property
    def listed(self) -> frozenset[Member]:
        return self.wanted | self.withdrawn

    @property
    def is_leaving(self) -> bool:
        return not self.wanted

    @property
    def kept(self) -> frozenset[Member]:
        """The values that can be left to this owner. One that stays replaces its withdrawn values without a gap."""
        return frozenset() if self.is_leaving else self.listed


@dataclass(frozen=True, slots=True)
class RecordSetPolicy:
    """The ownership rules for one RecordSet.

    Attributes:
        deleting: The RecordSet is being deleted.
        still_desired: A RecordSet that is not being deleted has this name and type.
        peer_members: The values of other writers' members of a routing policy. Their entries are about those records.
    """

    view: ZoneOwnership
    name: Fqdn
    type: MemberType
    deleting: bool = False
    still_desired: bool = False
    peer_members: Members = frozenset()

    def check_untracked(self, records: Mapping[str, Members], *, are_desired: bool = False) -> Decision:
        """Decide who owns existing records that the RecordSet's status does not list.

        `records` has one item per unit that the provider can delete: a Cloudflare record or a whole Route 53 record set.
        `are_desired` means that they are exactly what the RecordSet declares, including the TTL.
        """
        if not records:
            return ALLOW
        if self.deleting:
            return self._check_untracked_on_deletion(records)
        recovered = self._recorded_as_own(records)
        if len(recovered) == len(records):  # Records of another writer must not be mixed with ours.
            return Decision(Outcome.RECOVER, recovered=recovered)
        existing = {member for members in records.values() for member in members}
        ownership = self._lookup(existing)
        if ownership.owner_kind is OwnerKind.AMBIGUOUS:
            return Decision(
                Outcome.FREEZE, f"Ownership of {self.type} {self.name} is ambiguous: {ownership.ambiguity}."
            )
        if not ownership.other_owners:
            return Decision(Outcome.CONFLICT)
        owners = _format_owners(ownership.other_owners)
        are_theirs = not ownership.ambiguity and existing <= _union(each.listed for each in self._shares())
        if are_theirs and are_desired:
            return Decision(Outcome.JOIN, f"Sharing {self.type} {self.name} with {owners}.")
        message = (
            f"{self.type} {self.name} belongs to {owners}, which must release it first. "
            "To share it, declare the same values and TTL."
        )
        # The entries of a creation that lost the race would keep the winner from changing or deleting its records.
        return Decision(Outcome.YIELD if are_theirs and not recovered else Outcome.CONFLICT, message)

    def find_kept(self, records: Mapping[str, Members]) -> tuple[str, ...]:
        """Return the keys of the records that a deletion leaves in place, because other owners take care of them."""
        kept = _union(each.kept for each in self._shares())
        return tuple(
            key
            for key, members in records.items()
            if members and members <= kept and not self._lookup(members).ambiguity
        )

    def check_change(self, existing: Members, desired: Set[Member]) -> Decision:
        """Decide whether records with the `existing` values may be rewritten. For a deletion, `desired` is empty."""
        if existing - desired and (ambiguity := self._lookup(existing).ambiguity):
            return _freeze_deletions(ambiguity)
        subject = f"{self.type} {self.name}"
        sharing = [each for each in self._shares() if each.wanted & existing]
        if opposed := [each.owner for each in sharing if each.wanted != desired]:
            if self.deleting:
                return Decision(Outcome.PROPOSE, _freeze_shared(subject, opposed).message)
            message = (
                f"{subject} is shared with {_format_owners(opposed)}, which must make the same change or release it."
            )
            return Decision(Outcome.PROPOSE, message)
        # Entries have no TTL, so they cannot show agreement on it. Without a rule, the owners would take turns forever.
        preceding = [each.owner for each in sharing if each.owner < self.view.owner_id]
        if preceding and existing == desired:
            message = (
                f"{subject} is shared with {_format_owners(preceding[:1])}, which decides its TTL and settings. "
                "Declare the same ones."
            )
            return Decision(Outcome.PROPOSE, message)
        return ALLOW

    def find_risk(self, desired: Set[Member]) -> str:
        """Return why another owner may still remove the desired records although they exist, or "" if none can.

        The view must not be newer than the listing that showed the records.
        """
        shares = self._shares()
        if owners := [each.owner for each in shares if each.is_leaving or each.withdrawn & desired]:
            return f"Waiting for {_format_owners(owners)} to finish withdrawing from {self.type} {self.name}."
        own = self._own_entries()
        is_withdrawing = not desired.isdisjoint(_members(filter(is_withdrawn, own)))
        if is_withdrawing or (shares and not desired <= _members(own)):
            return f"Waiting until other owners can see the ownership entries of {self.type} {self.name}."
        return ""

    def diff_entries(self, desired: Iterable[Member], existing: Members | None, *, in_sync: bool) -> EntryDiff:
        """Return the changes of entries that must precede a write, or follow it once the records are in sync.

        `existing` has the values of the RecordSet's records, or is None if it has none.

        Raises:
            FormatError: The ownership format cannot represent a desired record.
        """
        current = self._own_entries()
        needed = {member.identity: member for member in desired}
        withdrawn = frozenset(filter(is_withdrawn, current))
        missing = needed.keys() - _members(current - withdrawn)
        added = frozenset(self._build_entry(needed[identity]) for identity in missing)
        obsolete = frozenset(entry for entry in current if _member(entry) not in needed)
        if in_sync:
            return EntryDiff(added, obsolete | withdrawn)
        removed = withdrawn - obsolete
        if existing is not None:
            # A service that alters records is never in sync, and its entries must not pile up.
            removed |= {entry for entry in withdrawn if _member(entry) not in existing}
        return EntryDiff(added, removed, self._unmarked(obsolete))

    def withdraw_entries(self, existing: Members) -> EntryDiff:
        """Return the entries to mark before the records with the `existing` values are deleted."""
        if self.still_desired:
            return EntryDiff()
        if own := self._own_entries():
            return EntryDiff(withdrawn=self._unmarked(own))
        # After a crash, the status can outlast the entries. Other owners must still learn of the deletion.
        return EntryDiff(withdrawn=frozenset(self._build_entry(each) for each in existing if each is not None))

    def release_entries(self) -> EntryDiff:
        """Return the next step in giving up all entries, when the listing has no records for this owner to delete."""
        if self.deleting and self.still_desired:
            return EntryDiff()
        # Until the marks are visible, another owner can leave its records to this one. Only a later listing shows that.
        own = self._own_entries()
        unmarked = self._unmarked(own)
        return EntryDiff(withdrawn=unmarked) if unmarked else EntryDiff(removed=own)

    def _unmarked(self, entries: Iterable[Entry]) -> frozenset[Entry]:
        # A legacy marker is never rewritten.
        return frozenset(each for each in entries if not is_withdrawn(each) and self.view.is_in_snapshot(each))

    def _check_untracked_on_deletion(self, records: Mapping[str, Members]) -> Decision:
        """Recover this owner's records so that they are deleted too, and leave all others in place."""
        if self.still_desired:
            return ALLOW  # The records are the concern of the RecordSet that remains.
        if recovered := self._recorded_as_own(records):
            return Decision(Outcome.RECOVER, recovered=recovered)
        # An unreadable snapshot may list these records, so completing the deletion could orphan them.
        unreadable = [each for each in self.view.state.ambiguities if each.affects(self.view.owner_id)]
        return _freeze_deletions(*unreadable) if unreadable else ALLOW

    def _recorded_as_own(self, records: Mapping[str, Members]) -> tuple[str, ...]:
        """Return the keys of the records whose members are all listed in this owner's snapshot."""
        owned = _members(self._own_entries())
        return tuple(key for key, members in records.items() if members and members <= owned)

    def _build_entry(self, member: Member) -> Entry:
        metadata = None if member.type is self.type else {ALIAS_METADATA_KEY: self.type.value}
        return build_entry(self.view.owner_id, self.name, member, metadata)

    def _entries(self) -> list[Entry]:
        return [
            entry
            for kind in {self.type, MemberType.CNAME}
            for entry in self.view.entries(self.name, kind)
            if dict(entry.marker.metadata).get(ALIAS_METADATA_KEY, kind) == self.type
        ]

    def _own_entries(self) -> frozenset[Entry]:
        return frozenset(entry for entry in self._entries() if entry.owner == self.view.owner_id)

    def _shares(self) -> list[_Share]:
        """Return the other owners' shares, sorted by owner."""
        by_owner: dict[OwnerID, set[Entry]] = defaultdict(set)
        for entry in self._entries():
            if entry.owner != self.view.owner_id and _member(entry) not in self.peer_members:
                by_owner[entry.owner].add(entry)
        shares = []
        for owner, entries in sorted(by_owner.items()):
            withdrawn = _members(filter(is_withdrawn, entries))
            shares.append(_Share(owner, _members(entries) - withdrawn, withdrawn))
        return shares

    def _lookup(self, members: Iterable[Member | None]) -> RecordSetOwnership:
        # The member type differs from the record type for an alias.
        return self.view.lookup(self.name, next((each.type for each in members if each is not None), self.type))


def check_zone_deletion(view: ZoneOwnership) -> Decision:
    """Decide whether the zone may be deleted together with all of its records."""
    if not view.may_delete:
        return _freeze_deletions(*view.state.ambiguities)
    owners = view.other_owners()
    return _freeze_shared(f"zone {view.state.zone}", owners) if owners else ALLOW


def _member(entry: Entry) -> Member:
    return entry.marker.member.identity


def _members(entries: Iterable[Entry]) -> frozenset[Member]:
    return frozenset(map(_member, entries))


def _union(sets: Iterable[frozenset[Member]]) -> frozenset[Member]:
    return frozenset[Member]().union(*sets)


def _freeze_deletions(*ambiguities: object) -> Decision:
    details = "; ".join(map(str, ambiguities))
    return Decision(
        Outcome.FREEZE, f"Ownership is ambiguous, so nothing is deleted: {details}. Run `dns-api ownership verify`."
    )


def _freeze_shared(description: str, owners: Iterable[OwnerID]) -> Decision:
    return Decision(
        Outcome.FREEZE, f"Cannot delete records of {description} until they are released by {_format_owners(owners)}."
    )


def _format_owners(owners: Iterable[OwnerID]) -> str:
    return ", ".join(map(quote, owners))
