"""Query traffic for the zone from `bench.dns_zone.write_zone`, and the expected responses."""

import random
import socket
import struct
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import cycle, islice
from pathlib import Path
from typing import Final

import dns.flags
import dns.message
import dns.opcode
from dns.rcode import NOERROR, NOTIMP, NXDOMAIN

from bench.dns_zone import ADDRESSES, ALIASES, ORIGIN, WILDCARDS
from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName, to_wire
from server.listening.proxy import SIGNATURE

CLIENT_SUBNET: Final = struct.pack("!3H5B", 8, 7, 1, 24, 0, 192, 0, 2)
COOKIE: Final = struct.pack("!2HQ", 10, 8, 53)
UNKNOWN_OPTION: Final = struct.pack("!3H", 65001, 2, 0)
PROXY_HEADER: Final = SIGNATURE + struct.pack("!2BH8B2H", 0x21, 0x12, 12, 127, 0, 0, 9, 127, 0, 0, 1, 5300, 53)
_VERIFIED: Final = 40


@dataclass(frozen=True, slots=True)
class _Kind:
    """A kind of query. `owner` takes a number below `names` and a random number. `expected` are record types."""

    owner: str
    names: int
    expected: tuple[str, ...]
    qtype: int = rdtype.A
    rcode: int = NOERROR
    flags: int = 0


_KINDS: Final = {
    "address": _Kind("h{}", ADDRESSES, ("A",)),
    "any": _Kind("h{}", ADDRESSES, (), rdtype.ANY),
    "cname": _Kind("c{}", ALIASES, ("CNAME", "A")),
    "crossing": _Kind("c{}.other", ALIASES, ("CNAME", "A"), flags=dns.flags.RD),
    "dname": _Kind("x{1}.old{0}", WILDCARDS, ("DNAME", "CNAME", "A")),
    "wildcard": _Kind("x{1}.w{0}", WILDCARDS, ("A",)),
    "nodata": _Kind("h{}", ADDRESSES, ("SOA",), rdtype.MX),
    "nxdomain": _Kind("h{}x{}", ADDRESSES, ("SOA",), rcode=NXDOMAIN),
    "opcode": _Kind("h{}", ADDRESSES, (), rcode=NOTIMP, flags=dns.opcode.to_flags(dns.opcode.STATUS)),
}


@dataclass(frozen=True, slots=True)
class Traffic:
    """EDNS queries that cycle through `kinds`. Setting `denial` to the zone's NSEC or NSEC3 sets the DO bit."""

    kinds: tuple[str, ...]
    denial: str = ""
    options: bytes = b""
    prefix: bytes = b""
    mixes_case: bool = False
    seed: int = 53
    count: int = 50_000

    def write(self, path: Path) -> None:
        """Write the input file of the load generator."""
        path.write_bytes(b"".join(len(query).to_bytes(2) + query for _, query in islice(self._generate(), self.count)))

    def verify(self, server: str, port: int) -> None:
        """Raise RuntimeError if a sample of the queries does not get the expected records."""
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
            sock.settimeout(10)
            for kind, query in islice(self._generate(), _VERIFIED):
                sock.sendto(query, ("127.0.0.1", port))
                reply = dns.message.from_wire(sock.recv(4096))
                expected = set(kind.expected)
                if self.denial:
                    expected |= {"RRSIG", self.denial} if "SOA" in expected else {"RRSIG"}
                found = {rrset.rdtype.name for rrset in reply.answer + reply.authority}
                if reply.rcode() != kind.rcode or (expected and found != expected):
                    raise RuntimeError(f"expected {sorted(expected)} from {server}, got:\n{reply}")

    def _generate(self) -> Iterator[tuple[_Kind, bytes]]:
        rng = random.Random(self.seed)
        opt = struct.pack("!BHHIH", 0, rdtype.OPT, 1232, 0x8000 if self.denial else 0, len(self.options)) + self.options
        for kind in cycle(_KINDS[name] for name in self.kinds):
            name = to_wire(f"{kind.owner.format(rng.randrange(kind.names), rng.randrange(1_000_000))}.{ORIGIN}")
            if self.mixes_case:
                name = WireName(b"".join(rng.choice((bytes((each,)), bytes((each,)).upper())) for each in name))
            has_answer = kind.rcode == NOERROR and "SOA" not in kind.expected
            header = struct.pack("!6H", has_answer << 4 | kind.rcode, kind.flags, 1, 0, 0, 1)
            yield kind, self.prefix + header + name + struct.pack("!HH", kind.qtype, 1) + opt


MIX: Final = Traffic(("address",) * 14 + ("cname", "cname", "wildcard", "nxdomain", "nxdomain", "nodata"))
