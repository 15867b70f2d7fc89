"""Zone files and queries for the name server benchmarks.

The default zone has 10,000 names. The default query mix is 70% A, 10% CNAME, 5% wildcard, 10% NXDOMAIN and 5%
NODATA, all with EDNS.
"""

from __future__ import annotations

import random
import struct
from pathlib import Path
from typing import Final

from zonemodel.name import to_wire

ORIGIN: Final = "bench.test"
ADDRESSES: Final = 8500
ALIASES: Final = 1000
WILDCARDS: Final = 500
QUERIES: Final = 20_000
A: Final = 1
MX: Final = 15
_SEED: Final = 53
_ZONE_HEADER: Final = (
    f"$ORIGIN {ORIGIN}.\n$TTL 300\n@ SOA ns1 hostmaster 1 7200 900 1209600 60\n@ NS ns1\nns1 A 192.0.2.1\n"
)
_OPT: Final = bytes((0, 0, 41, 4, 208, 0, 0, 0, 0, 0, 0))


def write_zone(path: Path) -> None:
    lines = [
        f"$ORIGIN {ORIGIN}.",
        "$TTL 300",
        "@ SOA ns1 hostmaster 1 7200 900 1209600 60",
        "@ NS ns1",
        "ns1 A 192.0.2.1",
    ]
    lines += (f"h{number} A {address(number)}" for number in range(ADDRESSES))
    lines += (f"c{number} CNAME h{number}" for number in range(ALIASES))
    lines += (f"*.w{number} A 10.200.0.1" for number in range(WILDCARDS))
    path.write_text("\n".join(lines) + "\n", encoding="ascii")


def write_large_zone(path: Path, records: int) -> None:
    """Write a zone file with A records named h0, h1 and so on."""
    with path.open("w", encoding="ascii") as file:
        file.write(_ZONE_HEADER)
        file.writelines(f"h{number} A {address(number)}\n" for number in range(records))


def write_delegations(path: Path, cuts: int) -> None:
    """Write a TLD-like zone file with delegations named d0, d1 and so on.

    Each has two name servers, which rotate between in-domain, out-of-zone and sibling names.
    """
    with path.open("w", encoding="ascii") as file:
        file.write(_ZONE_HEADER)
        for number in range(cuts):
            owner, provider = f"d{number}", number // 300 * 300
            match number % 3:
                case 0:
                    first, second = f"ns1.{owner}", f"ns2.{owner}"
                    file.writelines(f"{server} A {address(number)}\n" for server in (first, second))
                case 1:
                    first, second = "a.dns.example.net.", "b.dns.example.net."
                case _:
                    first, second = f"ns1.d{provider}", f"ns2.d{provider}"
            file.write(f"{owner} NS {first}\n{owner} NS {second}\n")


def write_mixed(path: Path, records: int) -> None:
    """Write a zone file with a mix of common record types, ten records for each of h0, h1 and so on."""
    with path.open("w", encoding="ascii") as file:
        file.write(_ZONE_HEADER)
        for number in range(records // 10):
            host, text = f"h{number}", address(number)
            file.write(
                f"{host} A {text}\n{host} AAAA 2001:db8::{number >> 16:x}:{number & 65535:x}\n{host} MX 10 mx{number % 100}\n"
                f'{host} TXT "v=spf1 -all"\nwww.{host} CNAME {host}\nalias{number} CNAME {host}.cdn.example.net.\n'
                f"*.w{number} A {text}\np{number} PTR {host}\nc{number} NS ns.c{number}\nns.c{number} A {text}\n"
            )


def address(number: int) -> str:
    """Return the IPv4 address of the numbered host."""
    return f"10.{number >> 16 & 255}.{number >> 8 & 255}.{number & 255}"


def write_query_text(path: Path) -> None:
    """Write A queries in dnsperf's input format."""
    rng = random.Random(_SEED)
    path.write_text("".join(f"h{rng.randrange(ADDRESSES)}.{ORIGIN} A\n" for _ in range(QUERIES)), encoding="ascii")


def write_queries(path: Path, kinds: str = "hhhhhhhhhhhhhhccwnnd") -> None:
    """Write length-prefixed queries, cycling through `kinds`: h=A, c=CNAME, w=wildcard, n=NXDOMAIN, d=NODATA."""
    rng = random.Random(_SEED)
    with path.open("wb") as file:
        for number in range(QUERIES):
            query = _build_query(kinds[number % len(kinds)], rng)
            file.write(struct.pack("!H", len(query)) + query)


def _build_query(kind: str, rng: random.Random) -> bytes:
    qtype = MX if kind == "d" else A
    if kind == "c":
        owner = f"c{rng.randrange(ALIASES)}"
    elif kind == "w":
        owner = f"x{rng.randrange(100_000)}.w{rng.randrange(WILDCARDS)}"
    elif kind == "n":
        owner = f"no{rng.randrange(100_000)}"
    else:
        owner = f"h{rng.randrange(ADDRESSES)}"
    header = struct.pack("!6H", 0, 0, 1, 0, 0, 1)
    return header + to_wire(f"{owner}.{ORIGIN}") + struct.pack("!HH", qtype, 1) + _OPT
