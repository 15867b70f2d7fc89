"""A blocking DNS client, and the parser for the lookup case files."""

import asyncio
import re
import socket
import struct
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import dns.exception
import dns.flags
import dns.inet
import dns.message
import dns.name
import dns.query
import dns.rcode
import dns.rdata
import dns.rdataclass
import dns.rdatatype
import dns.rrset

from lib.base.udp import open_udp_socket

TIMEOUT_S = 20.0
NO_REPLY_TIMEOUT_S = 0.3

type Record = tuple[str, int, str, str]


@dataclass(frozen=True)
class DnsClient:
    """A client for the server under test or for a reference server."""

    host: str
    port: int

    def query(self, name: str, rdtype: str, *, tcp: bool = False, **options: object) -> dns.message.Message:
        """Send a query. `options` are passed to dns.message.make_query; EDNS is off by default."""
        query = dns.message.make_query(name, rdtype, **{"flags": 0, **options})  # type: ignore[arg-type]  # any option
        return self.send(query, tcp=tcp)

    def send(self, query: dns.message.Message, *, tcp: bool = False) -> dns.message.Message:
        send = dns.query.tcp if tcp else dns.query.udp
        return send(query, self.host, TIMEOUT_S, self.port)

    def exchange(self, packet: bytes) -> bytes | None:
        """Send a raw datagram and return the response, or None on timeout."""
        with socket.socket(socket.AF_INET6 if ":" in self.host else socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.connect((self.host, self.port))
            client.settimeout(NO_REPLY_TIMEOUT_S)
            client.send(packet)
            try:
                return client.recv(65535)
            except TimeoutError:
                return None

    def connect(self) -> socket.socket:
        return socket.create_connection((self.host, self.port), TIMEOUT_S)


def framed(message: bytes) -> bytes:
    return struct.pack("!H", len(message)) + message


def read_framed(client: socket.socket) -> bytes:
    (length,) = struct.unpack("!H", _read_exactly(client, 2))
    return _read_exactly(client, length)


def _read_exactly(client: socket.socket, size: int) -> bytes:
    data = b""
    while len(data) < size:
        piece = client.recv(size - len(data))
        if not piece:
            raise EOFError(f"closed after {len(data)} of {size} octets")
        data += piece
    return data


def records(section: list[dns.rrset.RRset]) -> set[Record]:
    return {
        (rrset.name.canonicalize().to_text(), rrset.ttl, dns.rdatatype.to_text(rrset.rdtype), _canonical(rdata))
        for rrset in section
        for rdata in rrset
    }


def _canonical(rdata: dns.rdata.Rdata) -> str:
    return rdata.to_digestable().hex()


@dataclass
class Expectation:
    """A query and its expected response. An expected record without RDATA matches any RDATA."""

    title: str
    name: str
    rdtype: str
    rcode: str
    authoritative: bool
    sections: dict[str, list[tuple[str, int, str, str | None]]] = field(default_factory=dict)

    @property
    def id(self) -> str:
        return f"{self.name} {self.rdtype}"[-80:]

    def assert_matches(self, reply: dns.message.Message) -> None:
        assert dns.rcode.to_text(reply.rcode()) == self.rcode
        assert bool(reply.flags & dns.flags.AA) is self.authoritative
        assert not reply.flags & dns.flags.TC
        self._assert_section("answer", records(reply.answer))
        authority = records(reply.authority)
        if reply.answer:
            authority = {each for each in authority if each[2] != "NS" or self.sections.get("authority")}
        self._assert_section("authority", authority)
        missing = self._expected("glue") - records(reply.additional)
        assert not missing

    def _assert_section(self, section: str, found: set[Record]) -> None:
        any_rdata = {(name, ttl, kind) for name, ttl, kind, data in self.sections.get(section, ()) if data is None}
        exact = {each for each in found if each[:3] not in any_rdata}
        assert {each[:3] for each in found if each[:3] in any_rdata} == any_rdata
        assert exact == self._expected(section)

    def _expected(self, section: str) -> set[Record]:
        return {
            (name, ttl, kind, _canonical(dns.rdata.from_text("IN", kind, data, dns.name.root, relativize=False)))
            for name, ttl, kind, data in self.sections.get(section, ())
            if data is not None
        }


_QUESTION = re.compile(r"(\S+) +(\S+) +([A-Z]+)( aa)?\Z")


def read_cases(path: Path) -> Iterator[Expectation]:
    title, current = "", None
    for number, line in enumerate(path.read_text().splitlines(), 1):
        if not line.strip() or line.startswith("#"):
            continue
        if line.startswith("["):
            title = line.strip("[]")
        elif line.startswith(" "):
            assert current is not None, f"{path}:{number}: record before the first query"
            section, owner, ttl, kind, *data = line.split(None, 4)
            name = dns.name.from_text(owner).canonicalize().to_text()
            current.sections.setdefault(section, []).append((name, int(ttl), kind, data[0] if data else None))
        else:
            found = _QUESTION.match(line.strip())
            assert found, f"{path}:{number}: invalid query line {line!r}"
            if current is not None:
                yield current
            current = Expectation(title, found[1], found[2], found[3], bool(found[4]))
    if current is not None:
        yield current


async def query_udp(
    query: dns.message.Message, host: str, timeout_s: float | None = None, port: int = 53
) -> dns.message.Message:
    """Replace `dns.asyncquery.udp`, which leaks its socket when it is cancelled on uvloop."""
    try:
        async with open_udp_socket(family=dns.inet.af_for_address(host)) as udp, asyncio.timeout(timeout_s):
            udp.send(query.to_wire(), (host, port))
            wire, _ = await udp.receive()
    except TimeoutError as error:
        raise dns.exception.Timeout from error
    reply = dns.message.from_wire(wire, keyring=query.keyring, request_mac=query.mac)
    assert query.is_response(reply), reply
    return reply
