"""The copy of a primary's zone, in the form of a snapshot.

Records are stored as base64 RDATA, so that every type and every signature is served exactly as it was received.
"""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import cached_property
from typing import Final

import dns.name
import dns.rdata
import dns.rdatatype
import dns.rrset
from pydantic import ValidationError

from controllers.providers.hosted.zoneunit.serial import is_ahead
from controllers.providers.hosted.zoneunit.snapshot import (
    MAX_ENTRY_BYTES,
    DerivedEntries,
    RecordKey,
    SnapshotEntries,
    SnapshotEntry,
)
from zonemodel.hosted_zone import SOA, HostedRecordSet, NameServer, wire_type
from zonemodel.name import APEX
from zonemodel.records import MAX_TTL_S
from zonemodel.records.model import labels_text
from zonemodel.snapshot import Snapshot

MAX_RECORDS: Final = 200_000
MAX_COPY_BYTES: Final = 64 * 1024 * 1024
MAX_RDATA_BYTES: Final = 65535
MAX_NAME_SERVERS: Final = 64
"""The apex NS set is not paged. It is in the manifest and in the Zone's status, which every rollout rewrites."""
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
    def refresh_s(self) -> int:
        return min(max(self.soa.refresh, MIN_INTERVAL_S), MAX_INTERVAL_S)

    @property
    def retry_s(self) -> int:
        return min(max(self.soa.retry, MIN_INTERVAL_S), MAX_INTERVAL_S)

    @property
    def expire_s(self) -> int:
        """EXPIRE, raised so that the zone of a reachable primary cannot expire (RFC 1912 section 2.2)."""
        return max(self.soa.expire, self.refresh_s + self.retry_s)


class _State(Enum):
    FIRST = auto()
    SECOND = auto()  # This record tells a full response from an incremental one.
    FULL = auto()
    REMOVING = auto()
    ADDING = auto()
    COMPLETE = auto()


class CopyBuilder:
    """A collector of the records of a transfer. Methods raise InvalidCopyError.

    `base` is the version in an IXFR request, whose response can be diffs (RFC 1995 section 4) or, as for AXFR, the whole
    zone (RFC 5936 section 2.2).
    """

    def __init__(self, origin: dns.name.Name, base: ZoneCopy | None = None) -> None:
        self._origin = origin
        self._base = base
        self._state = _State.FIRST
        self._soa: dns.rrset.RRset
        self._diff_serial = 0  # The serial that the diffs have reached.
        self._content = _Content(origin, None)
        self._records = 0

    @property
    def is_complete(self) -> bool:
        return self._state is _State.COMPLETE

    def add(self, records: Iterable[dns.rrset.RRset]) -> None:
        """Add the answer section of the next message, in which each RRset has one record."""
        for record in records:
            self._records += 1
            if self._records > MAX_RECORDS:
                raise InvalidCopyError(f"the zone has more than {MAX_RECORDS:,} records")
            if self.is_complete:
                raise InvalidCopyError("the transfer continues after the final SOA record")
            if dns.rdatatype.is_metatype(record.rdtype) or not record:
                raise InvalidCopyError(f"{record.name} has a record of type {int(record.rdtype)} that is not zone data")
            self._state = self._add_soa(record) if record.rdtype == dns.rdatatype.SOA else self._add_data(record)

    def build(self) -> ZoneCopy:
        """Return the copy, once `is_complete`."""
        name_servers, entries = self._content.name_servers, self._content.build_entries()
        if not name_servers:
            raise InvalidCopyError("the zone has no NS records at its apex")
        if len(name_servers) > MAX_NAME_SERVERS:
            raise InvalidCopyError(f"the zone has more than {MAX_NAME_SERVERS} NS records at its apex")
        soa = _build_soa(self._soa, ns_ttl_s=min(name_servers.values()))
        servers = tuple(NameServer(name=name) for name in sorted(name_servers))
        copy = ZoneCopy(self._soa[0].serial, soa, servers, entries)
        # Diffs can grow a zone without any single transfer being large.
        if len(entries) > MAX_RECORDS or copy.size_bytes > MAX_COPY_BYTES:
            raise InvalidCopyError(f"the zone has more than {MAX_RECORDS:,} records or {MAX_COPY_BYTES // 2**20} MiB")
        return copy

    def _add_soa(self, record: dns.rrset.RRset) -> _State:
        if record.name != self._origin:
            raise InvalidCopyError(f"the transfer contains the SOA record of another zone, {record.name}")
        serial, base = record[0].serial, self._base
        match self._state:
            case _State.FIRST:
                if base is not None and not is_ahead(serial, base.serial):
                    raise InvalidCopyError("the primary has no newer version")
                self._soa = record
                return _State.SECOND
            case _State.SECOND if base is not None and serial == base.serial:
                self._content = _Content(self._origin, base)
                return _State.REMOVING
            case _State.REMOVING:
                self._diff_serial = serial
                return _State.ADDING
            case _State.ADDING if serial != self._diff_serial:
                raise InvalidCopyError("a diff does not start at the serial where the previous one ended")
            case _State.ADDING if serial != self._soa[0].serial:
                return _State.REMOVING
        if record[0] != self._soa[0]:
            raise InvalidCopyError("the first and last SOA records of the transfer differ")
        return _State.COMPLETE

    def _add_data(self, record: dns.rrset.RRset) -> _State:
        if self._state is _State.FIRST:
            raise InvalidCopyError("the transfer does not begin with an SOA record")
        is_in_zone = record.name.is_subdomain(self._origin)  # A primary has no authority for other names.
        if is_in_zone and self._state is _State.REMOVING:
            self._content.remove(record)
        elif is_in_zone:
            self._content.add(record)
        return _State.FULL if self._state is _State.SECOND else self._state


@dataclass(slots=True)
class _PendingSet:
    """A record set that is being changed. `rdatas` maps the canonical form, which ignores case, to the received one."""

    ttl_s: int = MAX_TTL_S
    rdatas: dict[bytes, bytes] = field(default_factory=dict)


class _Content:
    """The records of a zone, as changes to `base`. `name_servers` maps the apex NS names to their TTLs."""

    def __init__(self, origin: dns.name.Name, base: ZoneCopy | None) -> None:
        self._origin = origin
        self._entries = base.entries if base is not None else {}
        self._sets: dict[RecordKey, _PendingSet] = {}
        self._added_bytes = 0
        self.name_servers: dict[str, int] = {}
        if base is not None:
            self.name_servers = {each.name: base.soa.ns_ttl or 0 for each in base.name_servers}

    def add(self, record: dns.rrset.RRset) -> None:
        wire = record[0].to_wire()
        self._count_size(record.name, wire)
        if self._is_name_server(record):
            self.name_servers[_format_name(record[0].target)] = _ttl_s(record)
            return
        pending = self._get_set(record)
        # A diff changes a TTL by replacing all records. Otherwise, the lowest one counts (RFC 2181 section 5.2).
        pending.ttl_s = min(pending.ttl_s, _ttl_s(record)) if pending.rdatas else _ttl_s(record)
        pending.rdatas[record[0].to_digestable()] = wire

    def remove(self, record: dns.rrset.RRset) -> None:
        try:
            if self._is_name_server(record):
                del self.name_servers[_format_name(record[0].target)]
            else:
                del self._get_set(record).rdatas[record[0].to_digestable()]
        except KeyError:
            raise InvalidCopyError(f"a diff removes a record of {record.name} that the copy does not have") from None

    def build_entries(self) -> SnapshotEntries:
        updates = {key: _build_entry(key, pending) for key, pending in self._sets.items() if pending.rdatas}
        return DerivedEntries(self._entries, set(self._sets), updates)

    def _count_size(self, owner: dns.name.Name, rdata: bytes) -> None:
        """The size of a response does not bound memory, because a compressed name of 2 bytes can expand to 255."""
        if len(rdata) > MAX_RDATA_BYTES:
            raise InvalidCopyError(f"a record of {owner} has more than {MAX_RDATA_BYTES:,} bytes")
        self._added_bytes += sum(map(len, owner.labels)) + len(rdata)
        if self._added_bytes > MAX_COPY_BYTES:
            raise InvalidCopyError(f"the transfer has more than {MAX_COPY_BYTES // 2**20} MiB of records")

    def _is_name_server(self, record: dns.rrset.RRset) -> bool:
        return record.rdtype == dns.rdatatype.NS and record.name == self._origin

    def _get_set(self, record: dns.rrset.RRset) -> _PendingSet:
        labels = record.name.relativize(self._origin).labels
        key = RecordKey(labels_text(labels) if labels else APEX, wire_type(record.rdtype))
        if key not in self._sets:
            self._sets[key] = _load_set(self._entries[key]) if key in self._entries else _PendingSet()
        return self._sets[key]


def _load_set(entry: SnapshotEntry) -> _PendingSet:
    record = entry.record
    pending = _PendingSet(record.ttl)
    for wire in map(b64decode, record.wire or ()):
        pending.rdatas[dns.rdata.from_wire("IN", entry.key.type.value, wire, 0, len(wire)).to_digestable()] = wire
    return pending


def _ttl_s(record: dns.rrset.RRset) -> int:
    return record.ttl if record.ttl <= MAX_TTL_S else 0  # RFC 2181 section 8


def _format_name(name: dns.name.Name) -> str:
    return name.to_text(omit_final_dot=True).lower()


def _build_soa(record: dns.rrset.RRset, ns_ttl_s: int) -> SOA:
    rdata = record[0]
    timers = {"refresh": rdata.refresh, "retry": rdata.retry, "expire": rdata.expire, "minimum": rdata.minimum}
    try:
        return SOA(
            mname=_format_name(rdata.mname),
            rname=_format_name(rdata.rname),
            ttl=_ttl_s(record),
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
