"""Compare what a command's preview shows with what all zones of a cluster publish."""

import re
from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

import dns.name
import dns.rdata

from tests.simulator.cluster import Cluster

SETTLE_S: Final = 90.0
"""The time in which all consequences of a command are published. It exceeds the TTL of a delegation."""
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

    `names` gives the Zone for a place and a domain, if the Zone is not named after the domain. A place is the name
    of a provider or of a name server.
    """
    found: list[tuple[str, str, str, str, str]] = []
    for provider, backend in cluster.backends.items():
        for domain, records in backend.zones():
            found += ((provider, domain.removesuffix("."), name, kind, text) for name, kind, _, text in records)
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
        elif line.endswith("(disabled)"):
            continue  # A disabled RecordSet publishes nothing.
        elif (found := _DIFFERENCE.match(line)) and found[3] in _TYPES:
            shown[found[1]].add(Line(zone, found[2].removesuffix("."), found[3], found[4].removesuffix(".")))
    return shown["-"] - shown["+"], shown["+"] - shown["-"]


def is_header(line: Line, zone: str, lines: set[Line]) -> bool:
    """Return whether a line is an NS record at the apex of `zone`, or the address of one of those name servers.

    These records come and go with their zone, and no preview lists them. `lines` are the published records.
    """
    if line.zone != zone:
        return False
    apex = min((each.name for each in lines if each.zone == zone), key=len, default="")
    servers = {each.value for each in lines if (each.zone, each.name, each.type) == (zone, apex, "NS")}
    return (line.name, line.type) == (apex, "NS") or line.name in servers


def find_wrong_lines(
    output: str, own_zone: str, before: set[Line], after: set[Line], is_exempt: Callable[[Line], bool]
) -> Iterator[str]:
    """Yield the differences between a preview and the change from `before` to `after`, for removals and additions."""
    for sign, shown, real in zip("-+", read_shown(output, own_zone), (before - after, after - before), strict=True):
        if wrong := {each for each in shown ^ real if not is_exempt(each)}:
            yield f"{sign} not shown: {sorted(wrong & real)}, untrue: {sorted(wrong & shown)}\n{output}"
