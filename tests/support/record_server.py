"""A name server for the fakes of DNS services, which answers from a list of records that can change at any time."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager

import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdatatype
import dns.rrset

type Record = tuple[str, str, int, str]
"""Owner name without the trailing dot, type, TTL and RFC 1035 text."""


def answer(query: dns.message.Message, domain: str, records: Iterable[Record]) -> dns.message.Message:
    """Answer with authority. Unlike a real zone, `records` can have a CNAME beside other types."""
    reply = dns.message.make_response(query)
    name, kind = query.question[0].name.to_text(True).lower(), dns.rdatatype.to_text(query.question[0].rdtype)
    zone: dict[str, dict[str, list[Record]]] = {}
    for each in records:
        zone.setdefault(each[0], {}).setdefault(each[1], []).append(each)
    if not f".{name}".endswith(f".{domain}"):
        reply.set_rcode(dns.rcode.REFUSED)
        return reply
    for cut, types in zone.items():
        if "NS" in types and cut != domain and f".{name}".endswith(f".{cut}") and (name, kind) != (cut, "DS"):
            reply.authority.append(_to_rrset(cut, types["NS"]))
            if glue := zone.get(name, {}).get(kind) if kind in ("A", "AAAA") else None:
                reply.additional.append(_to_rrset(name, glue))
            return reply
    reply.flags |= dns.flags.AA
    types = zone.get(name) or zone.get(f"*.{name.partition('.')[2]}") or {}
    if found := types.get("CNAME") or types.get(kind):
        reply.answer.append(_to_rrset(name, found))
    elif not types:
        reply.set_rcode(dns.rcode.NXDOMAIN)
    return reply


def _to_rrset(name: str, records: list[Record]) -> dns.rrset.RRset:
    ttl_s, texts = min(each[2] for each in records), [each[3] for each in records]
    return dns.rrset.from_text_list(
        f"{name}.", ttl_s, "IN", records[0][1], texts, origin=dns.name.root, relativize=False
    )


@asynccontextmanager
async def serve_records(domain: str, read: Callable[[], Iterable[Record]]) -> AsyncIterator[str]:
    """Answer queries over UDP from what `read` returns at that time, and yield the address as HOST:PORT."""

    class Responder(asyncio.DatagramProtocol):
        def datagram_received(self, data: bytes, peer: tuple[str, int]) -> None:
            transport.sendto(answer(dns.message.from_wire(data), domain, read()).to_wire(), peer)

    transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(Responder, ("127.0.0.1", 0))
    try:
        yield "{}:{}".format(*transport.get_extra_info("sockname"))
    finally:
        transport.close()
