"""The copy of a primary's zone, in the form of a snapshot.

Records are stored as base64 RDATA, so that every type and every signature is served exactly as it was received.
"""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Final

import dns.name
import dns.rdatatype
import dns.rrset
from pydantic import ValidationError

from controllers.providers.hosted.zoneunit.snapshot import (
    MAX_ENTRY_BYTES,
    RecordKey,
    SnapshotEntries,
    SnapshotEntry,
)
from zonemodel.hosted_zone import SOA, HostedRecordSet, NameServer, wire_type
from zonemodel.name import APEX
from zonemodel.records import MAX_TTL_S
from zonemodel.records.model import labels_text
from zonemodel.snapshot import Snapshot

MAX_RECORDS: Final = 500_000
MIN_INTERVAL_S: Final = 5
"""The lower bound on the primary's REFRESH and RETRY. Each successful refresh writes the zone's status."""
MAX_INTERVAL_S: Final = 86400


class InvalidCopyError(ValueError):
    """Transferred data that cannot be published."""


@dataclass(frozen=True, slots=True)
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


@dataclass(slots=True)
class _PendingSet:
    ttl_s: int
    rdatas: set[bytes] = field(default_factory=set)


class CopyBuilder:
    """A collector of the records of an AXFR response (RFC 5936 section 2.2). Methods raise InvalidCopyError."""

    def __init__(self, origin: dns.name.Name) -> None:
        self.is_complete = False
        self._origin = origin
        self._soa: dns.rrset.RRset | None = None
        self._name_servers: dict[str, int] = {}
        self._sets: dict[RecordKey, _PendingSet] = {}
        self._records = 0

    def add(self, records: Iterable[dns.rrset.RRset]) -> None:
        """Add the answer section of the next message, in which each RRset has one record."""
        for record in records:
            self._records += 1
            if self._records > MAX_RECORDS:
                raise InvalidCopyError(f"the zone has more than {MAX_RECORDS:,} records")
            if self.is_complete:
                raise InvalidCopyError("the transfer continues after the final SOA record")
            if record.rdtype == dns.rdatatype.SOA:
                self._add_soa(record)
            elif self._soa is None:
                raise InvalidCopyError("the transfer does not begin with an SOA record")
            elif record.name.is_subdomain(self._origin):  # A primary has no authority for other names.
                self._add_data(record)

    def build(self) -> ZoneCopy:
        """Return the copy, once `is_complete`."""
        assert self._soa is not None, "a complete transfer has an SOA record"
        if not self._name_servers:
            raise InvalidCopyError("the zone has no NS records at its apex")
        soa = _build_soa(self._soa, ns_ttl_s=min(self._name_servers.values()))
        servers = tuple(NameServer(name=name) for name in sorted(self._name_servers))
        entries = {key: _build_entry(key, pending) for key, pending in self._sets.items()}
        return ZoneCopy(self._soa[0].serial, soa, servers, entries)

    def _add_soa(self, record: dns.rrset.RRset) -> None:
        if record.name != self._origin:
            raise InvalidCopyError(f"the transfer contains the SOA record of another zone, {record.name}")
        if self._soa is None:
            self._soa = record
        elif record[0] == self._soa[0]:
            self.is_complete = True
        else:
            raise InvalidCopyError("the first and last SOA records of the transfer differ")

    def _add_data(self, record: dns.rrset.RRset) -> None:
        if dns.rdatatype.is_metatype(record.rdtype) or not record:
            raise InvalidCopyError(f"{record.name} has a record of type {int(record.rdtype)} that is not zone data")
        ttl_s = _ttl_s(record)
        if record.rdtype == dns.rdatatype.NS and record.name == self._origin:
            self._name_servers[_format_name(record[0].target)] = ttl_s
            return
        labels = record.name.relativize(self._origin).labels
        key = RecordKey(labels_text(labels) if labels else APEX, wire_type(record.rdtype))
        pending = self._sets.setdefault(key, _PendingSet(ttl_s))
        pending.ttl_s = min(pending.ttl_s, ttl_s)  # RFC 2181 section 5.2
        pending.rdatas.add(record[0].to_wire())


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
    wire = tuple(b64encode(rdata).decode() for rdata in sorted(pending.rdatas))
    entry = SnapshotEntry.from_record(HostedRecordSet(name=key.name, type=key.type, ttl=pending.ttl_s, wire=wire))
    if len(entry.json) > MAX_ENTRY_BYTES:
        raise InvalidCopyError(f"{key.name} {key.type} takes more than {MAX_ENTRY_BYTES:,} bytes")
    return entry
