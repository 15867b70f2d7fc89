"""Find records that name servers never answer with, because a delegation, DNAME or child zone hides them.

Suppose that example.com has `lab NS`. Queries for `www.lab` then get a referral, so a record `www.lab A` in example.com
is never served. DNS calls this occlusion. The exceptions are NS and DS records at `lab`, and glue addresses.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from controllers.api.derived import WILDCARD
from controllers.api.wildcards import WildcardIndex, find_lost_names, is_wildcard, name_server_entries, rules_of
from dns_api.operations.change.records import Change
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record
from lib.zonemodel.name import APEX, Fqdn, WireName, is_at_or_below, relative_to, to_wire
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.model import name_text
from lib.zonemodel.rrset import RRset, ZoneData

_DNAME: Final = 39
_DS: Final = 43
_ADDRESS_TYPES: Final = frozenset({RecordType.A.code, RecordType.AAAA.code})
_PARENT_SIDE_TYPES: Final = frozenset({RecordType.NS.code, _DS})
_HIDING_TYPES: Final = (RecordType.NS, RecordType.DNAME)


class OcclusionIndex:
    """An index of the zone cuts and DNAMEs that occlude other records (RFC 1034 section 4.2.1, RFC 6672)."""

    def __init__(self, zone: ZoneData) -> None:
        delegations = [each for each in zone.rrsets if each.rdtype == RecordType.NS.code]
        self._apex = zone.origin
        self._cuts = {each.owner for each in delegations} - {zone.origin}
        self._dnames = {each.owner for each in zone.rrsets if each.rdtype == _DNAME}
        self._servers = {rdata.lower() for each in delegations for rdata in each.rdatas}

    def is_name_server(self, name: WireName) -> bool:
        return name in self._servers

    def find_occlusion(self, rrset: RRset) -> str | None:
        """Describe the delegation or DNAME that hides an RRset. Return None if the RRset is served or is glue."""
        glue = rrset.rdtype in _ADDRESS_TYPES and self.is_name_server(rrset.owner)
        for ancestor in _ancestors(rrset.owner, self._apex):
            if ancestor in self._dnames:
                return f"below the DNAME of {name_text(ancestor)}"
            if ancestor in self._cuts and not glue:
                return f"below the delegation of {name_text(ancestor)}"
        if rrset.owner in self._cuts and rrset.rdtype not in _PARENT_SIDE_TYPES and not glue:
            return f"at the delegation of {name_text(rrset.owner)}"
        return None


def _ancestors(owner: WireName, apex: WireName) -> list[WireName]:
    """Return the names above `owner` up to the apex, the nearest first."""
    names = []
    name = owner
    while name != apex:
        name = WireName(name[1 + name[0] :])
        names.append(name)
    return names


class ZoneAfterChanges:
    """A comparison of a zone's `records` before and after `changes`, to find the records that would be hidden."""

    def __init__(self, records: Sequence[Record], changes: Sequence[Change]) -> None:
        self._written = [each.new for each in changes if each.new and not each.new.disabled]
        replaced = {each.record.key for each in changes}
        self._kept = [each for each in records if each.key not in replaced and not each.is_unpublished]
        self._records = records
        after = [*self._kept, *self._written]
        self._before, self._after = _index(records), _index(after)

    def written_but_hidden(self, children: Sequence[StoredZone]) -> Iterator[tuple[Record, str]]:
        """Yield each record that the changes write but that will not be served, with the reason.

        The reason is a text such as "below the delegation of sub.example.com". `children` are the child zones on the
        same name servers as this zone. The servers answer from such a child even without a delegation.
        """
        for record in self._written:
            if occlusion := _find(self._after, record):
                yield record, occlusion
            elif child := next((each for each in children if self._is_answered_by(each, record)), None):
                yield record, f"inside the child zone {child.domain}"

    def _is_answered_by(self, child: StoredZone, record: Record) -> bool:
        if not is_at_or_below(record.fqdn, child.domain):
            return False
        # An address inside a child zone is not reported if it is glue. A user can add glue before the NS record, so the
        # addresses of the child's own name servers count as glue too.
        if record.type.code in _ADDRESS_TYPES:
            is_glue = self._after is not None and self._after.is_name_server(to_wire(record.fqdn))
            return not is_glue and record.fqdn not in (child.status.name_servers or ())
        return record.fqdn != child.domain or record.type.code not in _PARENT_SIDE_TYPES

    def newly_hidden(self) -> list[Record]:
        """Return the unchanged records that are served now, but that a written NS or DNAME record would hide."""
        if not any(each.type in _HIDING_TYPES for each in self._written):
            return []
        return [each for each in self._kept if _find(self._after, each) and not _find(self._before, each)]

    def taken_from_wildcards(self, zone: StoredZone) -> dict[str, list[str]]:
        """Map each wildcard to the hosts that get their address from it now, and would have none. Names are relative."""
        if not any(is_wildcard(each.name) for each in self._kept):
            return {}
        before, after = _index_wildcards(zone, self._records), _index_wildcards(zone, [*self._kept, *self._written])
        return find_lost_names(before, after, (each.name for each in self._written))


def _index_wildcards(zone: StoredZone, records: Sequence[Record]) -> WildcardIndex:
    rules = rules_of(zone)
    declared = (each for each in records if each.derivation is not WILDCARD)
    entries = (rules.classify(each.name, each.type, is_for_source=each.is_for_source) for each in declared)
    return rules.index([*name_server_entries(zone), *entries])


def find_answered_below(records: Sequence[Record], domain: str) -> list[Record]:
    """Return the records of a parent zone that are served now, and that a new child zone for `domain` would hide."""
    if any(each.type is RecordType.NS and each.name != APEX and is_at_or_below(domain, each.fqdn) for each in records):
        return []  # The subdomain is delegated already.
    index = _index(records)
    below = [each for each in records if is_at_or_below(each.fqdn, domain) and not _find(index, each)]
    # Leave out the records that are not lost. The DS record at `domain` stays in the parent. The manager itself moves
    # generated delegations and automatic PTR records to the closest zone.
    return [each for each in below if (each.fqdn, each.type.code) != (domain, _DS) and not _follows_zone(each)]


def find_wildcard_above(records: Sequence[Record], parent: StoredZone, domain: str) -> list[Record]:
    """Return the wildcard records from which the zone `parent` answers for `domain` and the names below (RFC 4592).

    For example, `*.example.com` answers for lab.example.com as long as example.com has no records at or below `lab`.
    """
    index, name = _index_wildcards(parent, records), relative_to(Fqdn(domain), parent.domain)
    wildcard = index.wildcard_for(name) if name is not None and not index.is_cut_off(name) else None
    return [each for each in records if each.name == wildcard]


def _follows_zone(record: Record) -> bool:
    return record.is_for_child_zone or record.is_gap_filler


def _index(records: Sequence[Record]) -> OcclusionIndex | None:
    hiding = [each for each in records if each.type in _HIDING_TYPES and not each.is_unpublished]
    rrsets = tuple(RRset(to_wire(each.fqdn), each.type.code, 0, each.rdatas) for each in hiding)
    return OcclusionIndex(ZoneData(to_wire(hiding[0].domain), rrsets)) if hiding else None


def _find(index: OcclusionIndex | None, record: Record) -> str | None:
    return index.find_occlusion(RRset(to_wire(record.fqdn), record.type.code, 0, ())) if index else None
