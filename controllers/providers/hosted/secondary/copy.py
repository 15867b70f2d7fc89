"""The copy of a primary's zone, in the form of a snapshot.

Records are stored as base64 RDATA, so that every type and every signature is served exactly as it was received.
"""

from base64 import b64decode, b64encode
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Final

import dns.name
import dns.rdatatype
from pydantic import ValidationError

from controllers.api.delegation import MAX_SIGNED_CUTS
from controllers.providers.hosted.zoneunit.snapshot import (
    MAX_ENTRY_BYTES,
    DerivedEntries,
    RecordKey,
    SnapshotEntries,
    SnapshotEntry,
)
from lib.base.field import Field
from lib.zonemodel import nsec3, rdtype
from lib.zonemodel.hosted_zone import MAX_NAME_SERVERS, SIGNER_TYPES, SOA, HostedRecordSet, NameServer, wire_type
from lib.zonemodel.name import APEX, WireName, is_within, wire_labels
from lib.zonemodel.protocol.rdata import canonicalize_rdata, read_name
from lib.zonemodel.protocol.record import Record, read_soa
from lib.zonemodel.protocol.sequence import Axfr, Ixfr, TransferResult
from lib.zonemodel.records import MAX_TTL_S, RecordType
from lib.zonemodel.records.model import labels_text, name_text, require_host
from lib.zonemodel.snapshot import Snapshot

MAX_RECORDS: Final = 200_000
MAX_COPY_BYTES: Final = 64 * 1024 * 1024
MAX_RDATA_BYTES: Final = 65535
MIN_INTERVAL_S: Final = 5
"""The lower bound on the primary's REFRESH and RETRY. Each successful refresh writes the zone's status."""
MAX_INTERVAL_S: Final = 86400


class InvalidCopyError(ValueError):
    """Transferred data that cannot be published."""


@dataclass(frozen=True)
class ZoneCopy:
    """One version of a zone. `entries` lacks the SOA and the apex NS set."""

    serial: int
    soa: SOA
    name_servers: tuple[NameServer, ...]
    entries: SnapshotEntries

    @classmethod
    def from_snapshot(cls, snapshot: Snapshot) -> ZoneCopy:
        entries = map(SnapshotEntry.from_record, snapshot.record_sets)
        return cls(snapshot.serial, snapshot.soa, snapshot.name_servers, {each.key: each for each in entries})

    @cached_property
    def size_bytes(self) -> int:
        """The size of the entries in the API server."""
        return sum(len(each.json) for each in self.entries.values())

    @property
    def is_signed(self) -> bool:
        return RecordKey(APEX, SIGNER_TYPES["DNSKEY"]) in self.entries

    @cached_property
    def signed_cuts(self) -> tuple[str, ...] | None:
        """The names that a signed copy delegates, or None if the copy is unsigned or has too many for a status."""
        if not self.is_signed:
            return None
        cuts = sorted(key.name for key in self.entries if key.type == RecordType.NS)
        return tuple(cuts) if len(cuts) <= MAX_SIGNED_CUTS else None

    @cached_property
    def is_catalog(self) -> bool:
        """Whether the copy is a catalog zone (RFC 9432 section 4).

        An ordinary zone can have a TXT record named `version` too, so a member or the placeholder NS must confirm it.
        """
        if RecordKey("version", RecordType.TXT) not in self.entries:
            return False
        if any(each.name == "invalid" for each in self.name_servers):
            return True
        return any(key.type == RecordType.PTR and key.name.partition(".")[2] == "zones" for key in self.entries)

    @property
    def refresh_s(self) -> int:
        return min(max(self.soa.refresh, MIN_INTERVAL_S), MAX_INTERVAL_S)

    @property
    def retry_s(self) -> int:
        return min(max(self.soa.retry, MIN_INTERVAL_S), MAX_INTERVAL_S)

    @property
    def expire_s(self) -> int:
        """EXPIRE, raised so that the zone of a reachable primary cannot expire (RFC 1912 section 2.2)."""
        return max(self.soa.expire, self.refresh_s + self.retry_s)


def build_copy(apex: WireName, transfer: TransferResult, base: ZoneCopy | None = None) -> ZoneCopy:
    """Return the version that a transfer leads to. `base` is the one in an IXFR request. Raises InvalidCopyError."""
    match transfer:
        case Axfr([soa, *records]):
            content = _Content(apex, None)
            content.apply((), records)
        case Ixfr(diffs):
            content, soa = _Content(apex, base), diffs[-1].new_soa
            for diff in diffs:
                content.apply(diff.removed, diff.added)
        case _:
            raise InvalidCopyError("the primary has no newer version")

    name_servers = content.name_servers
    if not name_servers:
        raise InvalidCopyError("the zone has no NS records at its apex")
    if len(name_servers) > MAX_NAME_SERVERS:
        raise InvalidCopyError(f"the zone has more than {MAX_NAME_SERVERS} NS records at its apex")
    for name in name_servers:
        # The names go into the Zone's status, so they must pass the check that admission makes there.
        if error := next(require_host(Field("", name)), None):
            raise InvalidCopyError(f'the NS record at the apex names "{name}"; expected {error.allowed}')

    servers = tuple(NameServer(name=name) for name in sorted(name_servers))
    header = _build_soa(soa, ns_ttl_s=min(name_servers.values()))
    copy = ZoneCopy(read_soa(soa.rdata).serial, header, servers, content.build_entries())
    # Diffs can grow a zone without any single transfer being large.
    if len(copy.entries) > MAX_RECORDS or copy.size_bytes > MAX_COPY_BYTES:
        raise InvalidCopyError(f"the zone has more than {MAX_RECORDS:,} records or {MAX_COPY_BYTES // 2**20} MiB")
    return copy


@dataclass(slots=True)
class _PendingSet:
    """A record set that is being changed. `rdatas` maps the canonical form, which ignores case, to the received one."""

    ttl_s: int = MAX_TTL_S
    rdatas: dict[bytes, bytes] = field(default_factory=dict)


class _Content:
    """The records of a zone, as changes to `base`. `name_servers` maps the apex NS names to their TTLs."""

    def __init__(self, apex: WireName, base: ZoneCopy | None) -> None:
        self._apex = apex
        self._entries = base.entries if base is not None else {}
        self._sets: dict[RecordKey, _PendingSet] = {}
        self._records = 0
        self.name_servers: dict[str, int] = {}
        if base is not None:
            self.name_servers = {each.name: base.soa.ns_ttl or 0 for each in base.name_servers}

    def apply(self, removed: Sequence[Record], added: Sequence[Record]) -> None:
        self._records += len(removed) + len(added)
        if self._records > MAX_RECORDS:
            raise InvalidCopyError(f"the zone has more than {MAX_RECORDS:,} records")
        for record in filter(self._is_in_zone, removed):
            self._remove(record)
        for record in filter(self._is_in_zone, added):
            self._add(record)

    def build_entries(self) -> SnapshotEntries:
        updates = {key: _build_entry(key, pending) for key, pending in self._sets.items() if pending.rdatas}
        return DerivedEntries(self._entries, set(self._sets), updates)

    def _add(self, record: Record) -> None:
        if dns.rdatatype.is_metatype(dns.rdatatype.RdataType.make(record.rdtype)):
            raise InvalidCopyError(
                f"{name_text(record.owner)} has a record of type {record.rdtype} that is not zone data"
            )
        if len(record.rdata) > MAX_RDATA_BYTES:
            raise InvalidCopyError(f"a record of {name_text(record.owner)} has more than {MAX_RDATA_BYTES:,} bytes")
        is_nsec3param = record.rdtype == rdtype.NSEC3PARAM and record.owner == self._apex
        if is_nsec3param and (excess := nsec3.find_excess(record.rdata)):
            raise InvalidCopyError(f"the zone has {excess}")
        if self._is_name_server(record):
            self.name_servers[_format_name(record.rdata)] = record.ttl_s
            return
        pending = self._get_set(record)
        # A diff changes a TTL by replacing all records. Otherwise, the lowest one counts (RFC 2181 section 5.2).
        pending.ttl_s = min(pending.ttl_s, record.ttl_s) if pending.rdatas else record.ttl_s
        pending.rdatas[canonicalize_rdata(record.rdtype, record.rdata)] = record.rdata

    def _remove(self, record: Record) -> None:
        try:
            if self._is_name_server(record):
                del self.name_servers[_format_name(record.rdata)]
            else:
                del self._get_set(record).rdatas[canonicalize_rdata(record.rdtype, record.rdata)]
        except KeyError:
            owner = name_text(record.owner)
            raise InvalidCopyError(f"a diff removes a record of {owner} that the copy does not have") from None

    def _is_in_zone(self, record: Record) -> bool:
        return is_within(record.owner, self._apex)  # A primary has no authority for other names.

    def _is_name_server(self, record: Record) -> bool:
        return record.rdtype == rdtype.NS and record.owner == self._apex

    def _get_set(self, record: Record) -> _PendingSet:
        labels = wire_labels(WireName(record.owner.removesuffix(self._apex) + b"\0"))
        key = RecordKey(labels_text(labels) if labels else APEX, wire_type(record.rdtype))
        if key not in self._sets:
            self._sets[key] = _load_set(self._entries[key], record.rdtype) if key in self._entries else _PendingSet()
        return self._sets[key]


def _load_set(entry: SnapshotEntry, type_code: int) -> _PendingSet:
    record = entry.record
    pending = _PendingSet(record.ttl)
    for wire in map(b64decode, record.wire or ()):
        pending.rdatas[canonicalize_rdata(type_code, wire)] = wire
    return pending


def _format_name(wire: bytes) -> str:
    return dns.name.from_wire(wire, 0)[0].to_text(omit_final_dot=True).lower()


def _build_soa(record: Record, ns_ttl_s: int) -> SOA:
    mname, position = read_name(record.rdata, 0)
    rname, _ = read_name(record.rdata, position)
    soa = read_soa(record.rdata)
    timers = {"refresh": soa.refresh_s, "retry": soa.retry_s, "expire": soa.expire_s, "minimum": soa.minimum_s}
    try:
        return SOA(
            mname=_format_name(mname),
            rname=_format_name(rname),
            ttl=record.ttl_s,
            ns_ttl=ns_ttl_s,
            **timers,
        )
    except ValidationError as error:
        first = error.errors()[0]
        raise InvalidCopyError(f"the SOA record has the unsupported {first['loc'][0]} {first['input']}") from error


def _build_entry(key: RecordKey, pending: _PendingSet) -> SnapshotEntry:
    wire = tuple(b64encode(rdata).decode() for rdata in sorted(pending.rdatas.values()))
    entry = SnapshotEntry.from_record(HostedRecordSet(name=key.name, type=key.type, ttl=pending.ttl_s, wire=wire))
    if len(entry.json) > MAX_ENTRY_BYTES:
        raise InvalidCopyError(f"{key.name} {key.type} takes more than {MAX_ENTRY_BYTES:,} bytes")
    return entry
