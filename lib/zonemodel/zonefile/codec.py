"""Reading and writing complete zones as master files (RFC 1035 section 5)."""

import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import dns.exception
import dns.name
import dns.rdata
import dns.rdataclass
import dns.rdatatype

from lib.zonemodel.name import WireName, is_within, wire_labels
from lib.zonemodel.presentation import format_name
from lib.zonemodel.rdtype import CNAME, DNAME, NS, RRSIG, SOA
from lib.zonemodel.records import MAX_TTL_S
from lib.zonemodel.rrset import RRset, ZoneData
from lib.zonemodel.zonefile.budget import SERVER_LIMITS, ReadBudget
from lib.zonemodel.zonefile.legacy_types import format_rdata
from lib.zonemodel.zonefile.reader import (
    Location,
    ParsedRecord,
    ZoneReader,
    parse_origin,
)

SINGLETON_TYPES: Final = {SOA: "SOA", CNAME: "CNAME", DNAME: "DNAME"}
_SPACE_OR_CONTROL: Final = re.compile(r"[\x00-\x20\x7f-\x9f\u2028\u2029\u202d\u202e\ud800-\udfff]+")
"""This includes the overrides of the writing direction. Other invisible characters, such as joiners, are part of words."""


def read_zone_file(path: Path, origin: str | None) -> ZoneData:
    """Parse a master file within SERVER_LIMITS. Raises ZoneFileError.

    `origin` defaults to the SOA record's owner. $INCLUDE can lead anywhere: see `ReadBudget.find_include`.
    """
    budget = ReadBudget(SERVER_LIMITS)
    text = budget.read_zone(path)
    budget.reserve_zone(text, str(path), path.parent)
    return _parse(text, origin, str(path), path.parent, budget)


@dataclass(slots=True)
class MutableRRset:
    """An RRset under construction. `rdatas` maps canonical RDATA to its first occurrence in the file."""

    ttl_s: int
    location: Location
    rdatas: dict[bytes, bytes] = field(default_factory=dict)
    comments: list[str] = field(default_factory=list)


type RRsets = dict[tuple[WireName, int], MutableRRset]


def parse_zone_text(text: str, origin: str | None, name: str) -> ZoneData:
    """Parse master file text like `read_zone_file`, but without $INCLUDE. `name` is for error messages."""
    budget = ReadBudget(SERVER_LIMITS)
    budget.reserve_zone(text, name, None)
    return _parse(text, origin, name, None, budget)


def _parse(text: str, origin: str | None, name: str, directory: Path | None, budget: ReadBudget) -> ZoneData:
    apex = None if origin is None else parse_origin(origin, Location(name, 1))
    sets: RRsets = {}
    warnings: list[str] = []
    for record in ZoneReader(text, name, apex, directory, files=budget).records():
        add_record(sets, record, warnings)
    explicit_origin = None if apex is None else WireName(apex.to_digestable())
    return build_zone(sets, find_apex(sets, explicit_origin, Location(name, text.count("\n") + 1)), warnings)


def build_zone(sets: RRsets, wire_apex: WireName, warnings: list[str]) -> ZoneData:
    skipped = _drop_out_of_zone(sets, wire_apex, warnings)
    rrsets = (
        RRset(owner, rdtype, each.ttl_s, tuple(each.rdatas[key] for key in sorted(each.rdatas)))
        for (owner, rdtype), each in sets.items()
    )
    comments = {key: tuple(each.comments) for key, each in sets.items() if each.comments}
    return ZoneData(wire_apex, tuple(rrsets), tuple(warnings), skipped, comments)


def add_record(sets: RRsets, record: ParsedRecord, warnings: list[str]) -> None:
    rrset = sets.get((record.owner, record.rdtype))
    if rrset is None:
        rrset = sets[record.owner, record.rdtype] = MutableRRset(record.ttl_s, record.location)
    elif record.canonical not in rrset.rdatas and (kind := SINGLETON_TYPES.get(record.rdtype)) is not None:
        first = f"the first is at {rrset.location}"
        raise record.location.error(f"a second {kind} record at {format_name(record.owner)} is not allowed; {first}")
    rrset.rdatas.setdefault(record.canonical, record.rdata)
    if record.comment:
        rrset.comments.append(record.comment)
    if record.ttl_s == rrset.ttl_s:
        return
    min_ttl_s = min(record.ttl_s, rrset.ttl_s)
    are_both_stated = max(record.ttl_s, rrset.ttl_s) <= MAX_TTL_S  # A higher value stands for a missing TTL.
    # Each signature has the TTL of the set that it covers (RFC 4034 section 3).
    if are_both_stated and record.rdtype != RRSIG:
        kind = dns.rdatatype.to_text(dns.rdatatype.RdataType.make(record.rdtype))
        detail = f"{format_name(record.owner)} {kind}"
        warnings.append(
            f"{record.location}: {detail} has the TTLs {rrset.ttl_s} and {record.ttl_s}; using {min_ttl_s} (RFC 2181 section 5.2)"
        )
    rrset.ttl_s = min_ttl_s


def find_apex(sets: RRsets, explicit_origin: WireName | None, end: Location) -> WireName:
    """Return the owner of the SOA record, which must be unique and match `explicit_origin` if given."""
    owners = [(owner, rrset.location) for (owner, rdtype), rrset in sets.items() if rdtype == SOA]
    if not owners:
        raise end.error("the zone has no SOA record; exactly one is required (RFC 1035 section 5.2)")
    (owner, first), *others = owners
    if others:
        detail = f"the first is at {first}"
        raise others[0][1].error(f"a second SOA record at {format_name(others[0][0])} is not allowed; {detail}")
    if explicit_origin is not None and owner != explicit_origin:
        raise first.error(
            f"the SOA record must be at the origin {format_name(explicit_origin)}, got {format_name(owner)}"
        )
    return owner


def _drop_out_of_zone(sets: RRsets, apex: WireName, warnings: list[str]) -> tuple[tuple[WireName, int], ...]:
    """Remove out-of-zone RRsets with a warning, and return their owners and types."""
    outside = [key for key in sets if not is_within(key[0], apex)]
    if outside:
        others = f" and {len(outside) - 1} more record sets" if len(outside) > 1 else ""
        description = f"skipped {format_name(outside[0][0])}{others}, outside the zone {format_name(apex)}"
        warnings.append(f"{sets[outside[0]].location}: {description} (RFC 1035 section 5.2)")
    for key in outside:
        del sets[key]
    return tuple(outside)


def format_zone_file(zone: ZoneData, *, repeats_comments: bool = False) -> str:
    """Format a zone as a master file. Raises ValueError for malformed RDATA.

    Names are in canonical order (RFC 4034 section 6.1). Within a name, SOA and NS precede the other types.
    The comment of a record set follows its first record or, with `repeats_comments`, each of its records.
    """
    lines = [f"$ORIGIN {format_name(zone.origin)}"]
    apex = dns.name.from_wire(zone.origin, 0)[0]
    for rrset in sorted(zone.rrsets, key=_sort_key):
        owner = dns.name.from_wire(rrset.owner, 0)[0].relativize(apex).to_text()
        rdtype = dns.rdatatype.RdataType.make(rrset.rdtype)
        kind = dns.rdatatype.to_text(rdtype)
        records = [f"{owner} {rrset.ttl_s} IN {kind} {_format_rdata(rdtype, rdata)}" for rdata in sorted(rrset.rdatas)]
        comment = "; ".join(zone.comments.get((rrset.owner, rrset.rdtype), ()))
        lines += [
            with_comment(line, "" if index and not repeats_comments else comment) for index, line in enumerate(records)
        ]
    return "\n".join(lines) + "\n"


def with_comment(line: str, comment: str) -> str:
    """Append a comment to the line of a record. The comment is untrusted, and must not start another line."""
    return f"{line} ; {text}" if (text := single_line(comment)) else line


def single_line(text: str) -> str:
    """Replace each run of spaces, line breaks and control characters with one space."""
    return _SPACE_OR_CONTROL.sub(" ", text).strip()


def _sort_key(rrset: RRset) -> tuple[list[bytes], int, int]:
    rank = {SOA: 0, NS: 1}.get(rrset.rdtype, 2)
    return wire_labels(rrset.owner)[::-1], rank, rrset.rdtype


def _format_rdata(rdtype: dns.rdatatype.RdataType, wire: bytes) -> str:
    """Format RDATA, using the generic syntax (RFC 3597) if the type's own syntax does not round-trip."""
    try:
        if (legacy := format_rdata(rdtype, wire)) is not None:
            return legacy
        text = dns.rdata.from_wire(dns.rdataclass.IN, rdtype, wire, 0, len(wire)).to_text()
        if dns.rdata.from_text(dns.rdataclass.IN, rdtype, text, relativize=False).to_wire() == wire:
            return text
    except dns.exception.DNSException:
        pass
    generic = f"\\# {len(wire)} {wire.hex()}".rstrip()
    try:
        dns.rdata.from_text(dns.rdataclass.IN, rdtype, generic)
    except dns.exception.DNSException as error:
        kind = dns.rdatatype.to_text(rdtype)
        raise ValueError(f"invalid {kind} record data {wire.hex()}: {error}") from error
    return generic
