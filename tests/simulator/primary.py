"""A primary name server in the simulated network. `tests/simulation/test_primary.py` compares it with Knot and BIND."""

import asyncio
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager, closing, suppress
from functools import partial
from itertools import batched

import dns.flags
import dns.message
import dns.name
import dns.opcode
import dns.rdata
import dns.rrset
import dns.zone
from dns.rcode import Rcode
from dns.rdataclass import RdataClass
from dns.rdatatype import RdataType

from lib.base.udp import UdpSocket, open_udp_socket
from tests.controllers.probe.fake_network import authoritative_reply
from tests.controllers.providers.rfc2136.servers import KEY, ZONE_TEXT, Record
from tests.support.name_servers import HOST

RECORDS_PER_MESSAGE = 20


class FakePrimary:
    """Answers queries and full transfers, and applies updates (RFC 2136) that are signed with KEY.

    Attributes:
        minimum_ttl_s: Updates with a lower TTL are stored with this one, without an error.
        has_views: Unsigned queries get a view in which the zones have no records of their own.
    """

    def __init__(self, port: int) -> None:
        self.port = port
        self.minimum_ttl_s = 0
        self.has_views = False
        self.zones: dict[dns.name.Name, dns.zone.Zone] = {}
        self._texts: dict[int, tuple[object, str]] = {}

    # Direct access, as `Server` has it

    def add_zone(self, domain: str, text: str = ZONE_TEXT) -> None:
        self.zones[dns.name.from_text(domain)] = dns.zone.from_text(text, domain, relativize=False)

    def remove_zone(self, domain: str) -> None:
        del self.zones[dns.name.from_text(domain)]

    def records(self, domain: str) -> set[Record]:
        zone = self.zones[dns.name.from_text(domain)]
        return {
            (self._text_of(name).removesuffix("."), rdata.rdtype.name, ttl, self._text_of(rdata))
            for name, ttl, rdata in zone.iterate_rdatas()
        }

    def _text_of(self, value: object) -> str:
        """Format a name or rdata only once, because checks read all records at every write. Hashing them is slow too."""
        if id(value) not in self._texts:
            self._texts[id(value)] = (value, str(value))  # The reference keeps the ID from being reused.
        return self._texts[id(value)][1]

    def set_records(self, domain: str, name: str, rdtype: str, ttl: int, *texts: str) -> None:
        with self.zones[dns.name.from_text(domain)].writer() as transaction:
            transaction.delete(f"{name}.", rdtype)
            if texts:
                transaction.add(dns.rrset.from_text(f"{name}.", ttl, "IN", rdtype, *texts))
            transaction.update_serial(name=dns.name.from_text(domain))

    # The protocol

    @asynccontextmanager
    async def serving(self) -> AsyncIterator[None]:
        server = await asyncio.start_server(self._serve_connection, HOST, self.port)
        async with open_udp_socket(local_addr=(HOST, self.port)) as udp:
            with closing(server):
                datagrams = asyncio.create_task(self._serve_datagrams(udp))
                try:
                    yield
                finally:
                    datagrams.cancel()

    async def _serve_datagrams(self, udp: UdpSocket) -> None:
        while True:
            wire, peer = await udp.receive()
            udp.send(self.respond(wire, is_datagram=True)[0], peer)

    async def _serve_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, EOFError):
            while True:
                wire = await reader.readexactly(int.from_bytes(await reader.readexactly(2)))
                writer.writelines(len(each).to_bytes(2) + each for each in self.respond(wire))

    def respond(self, wire: bytes, *, is_datagram: bool = False) -> list[bytes]:
        request = dns.message.from_wire(wire, keyring=KEY)
        reply, question = dns.message.make_response(request), request.question[0]
        zone = self._enclosing_zone(question.name, question.rdtype)
        is_update = request.opcode() == dns.opcode.UPDATE
        is_transfer = question.rdtype in (RdataType.AXFR, RdataType.IXFR)
        if (is_update or is_transfer) and question.name not in self.zones:
            reply.set_rcode(Rcode.NOTAUTH)
        elif zone is None or (is_update and not request.had_tsig):
            reply.set_rcode(Rcode.REFUSED)
        elif is_update:
            for added in (each for each in request.authority if each.deleting is None):
                added.ttl = max(added.ttl, self.minimum_ttl_s)
            reply.set_rcode(_apply_update(zone, request))
        elif is_transfer:
            return _transfer(zone, request)
        else:
            if self.has_views and not request.had_tsig:
                zone = dns.zone.from_text(ZONE_TEXT, zone.origin, relativize=False)
            authoritative_reply(zone, question.name, question.rdtype, reply)
            if not reply.answer and not reply.authority:  # A negative answer has the SOA record (RFC 2308 section 3).
                reply.authority.append(zone.find_rrset("@", RdataType.SOA))
        max_octets = max(request.payload, 512) if is_datagram else 65535
        return [reply.to_wire(max_size=max_octets, prefer_truncation=True, want_shuffle=False)]

    def _enclosing_zone(self, name: dns.name.Name, rdtype: RdataType) -> dns.zone.Zone | None:
        if rdtype == RdataType.DS:  # The parent is authoritative for it.
            name = name.parent()
        origins = [origin for origin in self.zones if name.is_subdomain(origin)]
        return self.zones[max(origins, key=len)] if origins else None


def _transfer(zone: dns.zone.Zone, request: dns.message.Message) -> list[bytes]:
    soa = zone.find_rrset("@", RdataType.SOA)
    others = [zone.find_rrset(name, each.rdtype, each.covers) for name, each in zone.iterate_rdatasets() if each != soa]
    rrsets, messages, context = [soa, *(each for each in others if each.rdtype != RdataType.SOA), soa], [], None
    for batch in batched(rrsets, RECORDS_PER_MESSAGE, strict=False):
        reply = dns.message.make_response(request)
        reply.flags |= dns.flags.AA
        reply.answer = list(batch)
        messages.append(reply.to_wire(max_size=65535, multi=True, tsig_ctx=context, want_shuffle=False))
        context = reply.tsig_ctx
    return messages


def _apply_update(zone: dns.zone.Zone, update: dns.message.Message) -> Rcode:
    if (rcode := _check_prerequisites(zone, update.answer)) != Rcode.NOERROR:
        return rcode
    before = zone.to_text()
    for change in update.authority:
        _apply_change(zone, change)
    if zone.to_text() != before:
        with zone.writer() as transaction:
            transaction.update_serial(name=update.question[0].name)
    return Rcode.NOERROR


def _check_prerequisites(zone: dns.zone.Zone, prerequisites: Iterable[dns.rrset.RRset]) -> Rcode:
    """Apply RFC 2136 section 3.2."""
    required: dict[tuple[dns.name.Name, RdataType], set[dns.rdata.Rdata]] = {}
    for each in prerequisites:
        is_about_name = each.rdtype == RdataType.ANY
        exists = bool(zone.get_node(each.name) if is_about_name else zone.get_rdataset(each.name, each.rdtype))
        if each.deleting == RdataClass.ANY and not exists:
            return Rcode.NXDOMAIN if is_about_name else Rcode.NXRRSET
        if each.deleting == RdataClass.NONE and exists:
            return Rcode.YXDOMAIN if is_about_name else Rcode.YXRRSET
        if each.deleting is None:
            required.setdefault((each.name, each.rdtype), set()).update(each)
    matches = all(set(zone.get_rdataset(*key) or ()) == rdatas for key, rdatas in required.items())
    return Rcode.NOERROR if matches else Rcode.NXRRSET


def _apply_change(zone: dns.zone.Zone, change: dns.rrset.RRset) -> None:
    """Apply one record of the update section (RFC 2136 section 3.4.2), other than the apex's SOA and NS."""
    existing = {each.rdtype for each in zone.get_node(change.name) or ()}
    find = partial(zone.find_rdataset, change.name, change.rdtype)
    if change.deleting == RdataClass.ANY:
        for rdtype in existing if change.rdtype == RdataType.ANY else [change.rdtype]:
            zone.delete_rdataset(change.name, rdtype)
    elif change.deleting == RdataClass.NONE:
        if change.rdtype in existing:
            find().discard(change[0])  # type: ignore[no-untyped-call]
            if not find():
                zone.delete_rdataset(change.name, change.rdtype)
    elif not existing or (RdataType.CNAME in existing) == (change.rdtype == RdataType.CNAME):
        rdataset = find(create=True)
        rdataset.add(change[0])
        rdataset.ttl = change.ttl
