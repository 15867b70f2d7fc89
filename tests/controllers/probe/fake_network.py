"""In-memory name servers and resolvers."""

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field

import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdatatype
import dns.rrset
import dns.zone

from controllers.probe.address import Address
from controllers.probe.answer import TIMED_OUT, Answer, Question

RESOLVER = Address("198.51.100.53")
SOA = "@ 300 IN SOA ns1.example. h.example. 1 1 1 1 60\n"


@dataclass
class FakeServer:
    """A name server. If set, `rcode` is returned for every query. Queries for `dropped` types time out."""

    zones: dict[str, dns.zone.Zone] = field(default_factory=dict)
    rcode: dns.rcode.Rcode | None = None
    dropped: frozenset[str] = frozenset()


@dataclass
class FakeNetwork:
    """A fake DnsClient that records its queries by address."""

    hosts: dict[str, FakeServer] = field(default_factory=dict)
    names: dict[tuple[str, str], tuple[str, ...]] = field(default_factory=dict)
    """Resolver answers, by name and type."""
    resolvers: dict[str, dns.rcode.Rcode | None] = field(default_factory=lambda: {RESOLVER.host: None})
    """Resolver addresses, each with an optional RCODE to return for every query."""
    queries: dict[Address, list[Question]] = field(default_factory=lambda: defaultdict(list))

    def serve(self, host: str, zone: str, body: str, **options: object) -> None:
        """Serve a zone from the given address."""
        text = body if "SOA" in body else SOA + body
        server = self.hosts.setdefault(host, FakeServer(**options))  # type: ignore[arg-type] # FakeServer fields
        server.zones[zone] = dns.zone.from_text(text, origin=f"{zone}.", relativize=False, check_origin=False)

    async def query(
        self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        self.queries[server].append(question)
        kind = dns.rdatatype.to_text(dns.rdatatype.RdataType(question.type))
        query = dns.message.make_query(f"{question.name}.", kind)
        reply = dns.message.make_response(query)
        if server.host in self.resolvers:
            return self._resolve(server.host, question.name, kind, reply)
        found = self.hosts.get(server.host)
        if found is None or kind in found.dropped:
            return TIMED_OUT
        if found.rcode is not None:
            reply.set_rcode(found.rcode)
            return reply
        zone = next((each for name, each in found.zones.items() if f".{question.name}".endswith(f".{name}")), None)
        if zone is None:
            reply.set_rcode(dns.rcode.REFUSED)
            return reply
        return authoritative_reply(zone, query.question[0].name, query.question[0].rdtype, reply)

    def _resolve(self, host: str, name: str, kind: str, reply: dns.message.Message) -> dns.message.Message:
        if (rcode := self.resolvers[host]) is not None:
            reply.set_rcode(rcode)
        elif texts := self.names.get((name, kind)):
            reply.answer.append(dns.rrset.from_text(f"{name}.", 300, "IN", kind, *texts))
        return reply


def authoritative_reply(
    zone: dns.zone.Zone, name: dns.name.Name, kind: dns.rdatatype.RdataType, reply: dns.message.Message
) -> dns.message.Message:
    assert zone.origin is not None
    cut = name.parent() if kind == dns.rdatatype.DS and name != zone.origin else name
    while cut != zone.origin:
        if (delegation := zone.get_rrset(cut, dns.rdatatype.NS)) is not None:
            reply.authority.append(delegation)
            for each in delegation:
                target = dns.name.from_text(each.to_text())
                glue = (zone.get_rrset(target, family) for family in (dns.rdatatype.A, dns.rdatatype.AAAA))
                reply.additional += [rrset for rrset in glue if rrset is not None]
            return reply
        cut = cut.parent()
    reply.flags |= dns.flags.AA
    if (alias := zone.get_rrset(name, dns.rdatatype.CNAME)) is not None and kind != dns.rdatatype.CNAME:
        reply.answer.append(alias)
    elif (found := zone.get_rrset(name, kind)) is not None:
        reply.answer.append(found)
    elif zone.get_node(name) is None:
        reply.set_rcode(dns.rcode.NXDOMAIN)
    return reply


def build_network(parent: str, servers: Mapping[str, str], names: Mapping[str, str] | None = None) -> FakeNetwork:
    """Build a network that delegates `shop.test` from `test`.

    `parent` is the text of zone `test`, `servers` maps addresses to their text of `shop.test`, and `names` holds
    resolver answers.
    """
    network = FakeNetwork()
    network.names[("test", "NS")] = ("ns1.test.",)
    network.names[("ns1.test", "A")] = ("192.0.2.1",)
    network.serve("192.0.2.1", "test", parent)
    for host, text in servers.items():
        network.serve(host, "shop.test", text)
    for name, address in (names or {}).items():
        network.names[(name, "AAAA" if ":" in address else "A")] = (address,)
    return network
