"""Find the records that a change hides behind a delegation, a DNAME or a child zone, or takes from a wildcard."""

from collections.abc import Iterator, Sequence

from controllers.api.derived import WILDCARD
from controllers.api.wildcards import WildcardIndex, find_lost_names, is_wildcard, name_server_entries, rules_of
from dns_api.operations.change.records import Change
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record
from lib.zonemodel.name import APEX, Fqdn, is_at_or_below, relative_to
from lib.zonemodel.occlusion import BARRIER_TYPES, Barrier, Occlusion
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.model import name_text
from lib.zonemodel.rrset import ZoneData


def describe_barrier(barrier: Barrier, name: str) -> str:
    """Say where a hidden name is, as in "below the delegation of lab.example.com"."""
    kind = "DNAME" if barrier.type == "DNAME" else "delegation"
    return f"{'at' if barrier.name == name else 'below'} the {kind} of {barrier.name}"


def index_zone_data(zone: ZoneData) -> Occlusion:
    occlusion = Occlusion(name_text(zone.origin))
    for rrset in zone.rrsets:
        kind = RecordType.from_code(rrset.rdtype)
        if kind in BARRIER_TYPES:
            occlusion.add(name_text(rrset.owner), kind, map(name_text, rrset.rdatas))
    return occlusion


class ZoneAfterChanges:
    """A comparison of a zone's `records` before and after `changes`, to find the records that would be hidden."""

    def __init__(self, domain: str, records: Sequence[Record], changes: Sequence[Change]) -> None:
        self._written = [each.new for each in changes if each.new and not each.new.disabled]
        replaced = {each.record.key for each in changes}
        self._kept = [each for each in records if each.key not in replaced and not each.is_unpublished]
        self._records = records
        self._domain = domain
        self._before, self._after = _index(domain, records), _index(domain, [*self._kept, *self._written])

    def written_but_hidden(self, children: Sequence[StoredZone]) -> Iterator[tuple[Record, str]]:
        """Yield each record that the changes write but that will not be served, with the reason.

        The reason is a text such as "below the delegation of sub.example.com". `children` are the child zones on the
        same name servers as this zone. The servers answer from such a child even without a delegation.
        """
        with_children = _index(self._domain, [*self._kept, *self._written])
        for child in children:
            # A user can add glue before the NS record, so the addresses of the child's name servers count as glue.
            with_children.add_child(child.domain, child.status.name_servers)
        for record in self._written:
            if barrier := _find(self._after, record):
                yield record, describe_barrier(barrier, record.fqdn)
            elif barrier := _find(with_children, record):
                yield record, f"inside the child zone {barrier.name}"

    def newly_hidden(self) -> list[Record]:
        """Return the unchanged records that are served now, but that a written NS or DNAME record would hide."""
        if not any(each.type in BARRIER_TYPES for each in self._written):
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
    index = _index(records[0].domain if records else domain, records)
    below = [each for each in records if is_at_or_below(each.fqdn, domain) and not _find(index, each)]
    # Leave out the records that are not lost. The DS record at `domain` stays in the parent. The manager itself moves
    # generated delegations and automatic PTR records to the closest zone.
    return [each for each in below if (each.fqdn, each.type) != (domain, RecordType.DS) and not _follows_zone(each)]


def find_wildcard_above(records: Sequence[Record], parent: StoredZone, domain: str) -> list[Record]:
    """Return the wildcard records from which the zone `parent` answers for `domain` and the names below (RFC 4592).

    For example, `*.example.com` answers for lab.example.com as long as example.com has no records at or below `lab`.
    """
    index, name = _index_wildcards(parent, records), relative_to(Fqdn(domain), parent.domain)
    wildcard = index.wildcard_for(name) if name is not None and not index.is_cut_off(name) else None
    return [each for each in records if each.name == wildcard]


def _follows_zone(record: Record) -> bool:
    return record.is_for_child_zone or record.is_gap_filler


def _index(domain: str, records: Sequence[Record]) -> Occlusion:
    occlusion = Occlusion(domain)
    for each in records:
        if each.type in BARRIER_TYPES and not each.is_unpublished:
            occlusion.add(each.fqdn, each.type, each.values)
    return occlusion


def _find(index: Occlusion, record: Record) -> Barrier | None:
    return index.find_hiding(record.fqdn, record.type)
