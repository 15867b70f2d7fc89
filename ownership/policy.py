"""Ownership policy for zones with several writers.

The policy does no I/O. Providers translate their records into members, apply the decisions and order the writes. See ADR 0012.
"""

from __future__ import annotations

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

Members = Set[Member | None]
"""Observed records in canonical form. None represents a record that no ownership entry describes."""


class Outcome(Enum):
    """The action that a provider must take for a record set."""

    ALLOW = auto()  # proceed with the plan
    RECOVER = auto()  # treat the `recovered` records as owned and plan again
    CONFLICT = auto()  # the existing records do not belong to this owner
    FREEZE = auto()  # change nothing, keep the finalizer and check again later


@dataclass(frozen=True, slots=True)
class Decision:
    """An outcome and its condition message. A conflict has no message unless another owner can be named."""

    outcome: Outcome
    message: str = ""
    recovered: tuple[str, ...] = ()


ALLOW: Final = Decision(Outcome.ALLOW)


class EntryDiff(NamedTuple):
    """Changes to the owner's snapshot."""

    added: frozenset[Entry] = frozenset()
    removed: frozenset[Entry] = frozenset()


@dataclass(frozen=True, slots=True)
class RecordSetPolicy:
    """The ownership rules for one RecordSet.

    Attributes:
        deleting: The RecordSet is being deleted.
        still_desired: A RecordSet that is not being deleted has this name and type.
    """

    view: ZoneOwnership
    name: Fqdn
    type: MemberType
    deleting: bool = False
    still_desired: bool = False

    def check_untracked(self, records: Mapping[str, Members]) -> Decision:
        """Decide who owns existing records that the RecordSet's status does not list.

        `records` has one item per unit that the provider can delete: a Cloudflare record or a whole Route 53 record set.
        """
        if not records:
            return ALLOW
        if self.deleting:
            return self._check_untracked_on_deletion(records)
        recovered = self._recorded_as_own(records)
        if len(recovered) == len(records):  # Records of another writer must not be mixed with ours.
            return Decision(Outcome.RECOVER, recovered=recovered)
        ownership = self._lookup(member for members in records.values() for member in members)
        if ownership.owner_kind is OwnerKind.AMBIGUOUS:
            return Decision(
                Outcome.FREEZE, f"Ownership of {self.type} {self.name} is ambiguous: {ownership.ambiguity}."
            )
        if ownership.owner_kind is OwnerKind.OTHER:
            owners = _format_owners(ownership.other_owners)
            return Decision(
                Outcome.CONFLICT, f"{self.type} {self.name} belongs to {owners}, which must release it first."
            )
        return Decision(Outcome.CONFLICT)

    def check_removal(self, members: Members) -> Decision:
        """Decide whether records may be deleted or overwritten with other values."""
        if not members:
            return ALLOW
        ownership = self._lookup(members)
        if ownership.ambiguity:
            return _freeze_deletions(ownership.ambiguity)
        if members & ownership.foreign_members:
            return _freeze_shared(f"{self.type} {self.name}", ownership.other_owners)
        return ALLOW

    def diff_entries(self, desired: Iterable[Member], *, in_sync: bool) -> EntryDiff:
        """Return the entries to add before a write and, once the records are in sync, the obsolete entries to remove.

        Raises:
            FormatError: The ownership format cannot represent a desired record.
        """
        current = self._own_entries()
        known = {entry.marker.member.identity for entry in current}
        needed = {member.identity: member for member in desired}
        added = frozenset(self._build_entry(needed[identity]) for identity in needed.keys() - known)
        obsolete = frozenset(entry for entry in current if entry.marker.member.identity not in needed)
        return EntryDiff(added, obsolete) if in_sync else EntryDiff(added)

    def release_entries(self) -> EntryDiff:
        """Return the entries to remove after the RecordSet's records have been deleted."""
        return EntryDiff() if self.still_desired else EntryDiff(removed=self._own_entries())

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
        owned = {entry.marker.member.identity for entry in self._own_entries()}
        return tuple(key for key, members in records.items() if members and members <= owned)

    def _build_entry(self, member: Member) -> Entry:
        metadata = None if member.type is self.type else {ALIAS_METADATA_KEY: self.type.value}
        return build_entry(self.view.owner_id, self.name, member, metadata)

    def _own_entries(self) -> frozenset[Entry]:
        return frozenset(
            entry
            for kind in {self.type, MemberType.CNAME}
            for entry in self.view.own_entries(self.name, kind)
            if dict(entry.marker.metadata).get(ALIAS_METADATA_KEY, kind) == self.type
        )

    def _lookup(self, members: Iterable[Member | None]) -> RecordSetOwnership:
        # The member type differs from the record type for an alias.
        return self.view.lookup(self.name, next((each.type for each in members if each is not None), self.type))


def check_zone_deletion(view: ZoneOwnership) -> Decision:
    """Decide whether the zone may be deleted together with all of its records."""
    if not view.may_delete:
        return _freeze_deletions(*view.state.ambiguities)
    owners = view.other_owners()
    return _freeze_shared(f"zone {view.state.zone}", owners) if owners else ALLOW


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
