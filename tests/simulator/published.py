"""Compare what a command's preview shows with what all zones of a cluster publish."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

import dns.name
import dns.rdata

from tests.simulator.cluster import Cluster

_TYPES: Final = ("A", "AAAA", "CNAME", "NS", "PTR", "MX")
_ZONE_HEADING: Final = re.compile(
    r"(?:Derived records in |Left out of |Import into (?:the new )?)?Zone (?:\S+/)?([^\s:]+)"
)
_DOMAIN_HEADING: Final = re.compile(r"Records of (\S+):")
_DIFFERENCE: Final = re.compile(r"\s*([-+]) (\S+) (?:\d+|auto) (\S+) ([^,]+)")


class Line(NamedTuple):
    """One published record. `zone` is the name of its Zone."""

    zone: str
    name: str
    type: str
    value: str


def read_published(cluster: Cluster, names: dict[tuple[str, str], str]) -> set[Line]:
    """Return the records at the cloud and on the name servers.

    `names` gives the Zone for a place and a domain, if the Zone is not named after the domain. A place is `cloud` or
    the name of a server.
    """
    found: list[tuple[str, str, str, str, str]] = []
    for backend in cluster.backends.values():
        for domain, records in backend.zones():
            found += (("cloud", domain.removesuffix("."), name, kind, text) for name, kind, _, text in records)
    for server in ("ns-0", "ns-internal"):
        for apex, zone in cluster.served_zones(server).items():
            for rrset in (each for sets in zone.index.sets.values() for each in sets.values()):
                for rdata in (dns.rdata.from_wire("IN", rrset.rdtype, each, 0, len(each)) for each in rrset.rdatas):
                    found.append((server, _to_text(apex), _to_text(rrset.owner), rdata.rdtype.name, rdata.to_text()))
    return {
        Line(names.get((place, domain), domain), name, kind, text.removesuffix("."))
        for place, domain, name, kind, text in found
        if kind in _TYPES
    }


def _to_text(wire: bytes) -> str:
    return dns.name.from_wire(wire, 0)[0].to_text(omit_final_dot=True)


def read_shown(output: str, own_zone: str) -> tuple[set[Line], set[Line]]:
    """Return the records that a preview removes and adds. Lines without a heading are in the Zone `own_zone`."""
    shown: dict[str, set[Line]] = {"-": set(), "+": set()}
    zone = own_zone
    for line in output.splitlines():
        if heading := _ZONE_HEADING.match(line) or _DOMAIN_HEADING.match(line):
            zone = heading[1]
        elif (found := _DIFFERENCE.match(line)) and found[3] in _TYPES:
            shown[found[1]].add(Line(zone, found[2].removesuffix("."), found[3], found[4].removesuffix(".")))
    return shown["-"] - shown["+"], shown["+"] - shown["-"]
