"""Write random zones and queries for a comparison with NSD, Knot and BIND."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdatatype
import pytest

from lib.zonemodel.rrset import RRset, ZoneData
from lib.zonemodel.zonefile.codec import format_zone_file
from tests.server import zone_strategy

KINDS = ("A", "NS", "CNAME", "SOA", "MX", "TXT", "AAAA", "DNAME", "DS", "TYPE65280")
BATCH_SIZE = 50
requires_reference_servers = pytest.mark.requires("nsd", "knotd", "named")


@dataclass(frozen=True)
class QueryCase:
    zone: str
    name: str
    kind: str


def make_portable(zone: ZoneData) -> ZoneData:
    """Remove records that servers treat differently.

    These are DS at the apex (RFC 4035 section 2.4), wildcard NS, DS and DNAME (RFC 4592 section 4, RFC 6672
    section 3.3), and in-zone apex name servers, for which BIND requires addresses.
    """
    servers = RRset(zone_strategy.APEX, zone_strategy.NS, 300, (zone_strategy.OUTSIDE,))
    at_apex = {(zone.origin, zone_strategy.NS), (zone.origin, zone_strategy.DS)}
    at_wildcards = {zone_strategy.NS, zone_strategy.DS, zone_strategy.DNAME}
    kept = (
        rrset
        for rrset in zone.rrsets
        if (rrset.owner, rrset.rdtype) not in at_apex
        and not (rrset.owner.startswith(b"\x01*") and rrset.rdtype in at_wildcards)
    )
    return ZoneData(zone.origin, (servers, *kept))


def write_zones(zones: Sequence[ZoneData], folder: Path) -> tuple[dict[str, Path], list[QueryCase]]:
    """Write each zone under a unique apex. Return the files by apex and the queries to send."""
    files: dict[str, Path] = {}
    questions: list[QueryCase] = []
    for number, zone in enumerate(zones):
        apex = f"z{number}.test."
        files[apex] = folder / f"{number}.zone"
        files[apex].write_text(format_zone_file(make_portable(zone)).replace("z.test.", apex))
        for wire in zone_strategy.names_around(zone):
            name = dns.name.from_wire(wire, 0)[0].to_text().removesuffix("z.test.") + apex
            questions += (QueryCase(apex, name, kind) for kind in KINDS)
    return files, questions
