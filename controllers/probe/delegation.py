"""Discovery of a zone's name servers and their addresses.

Discovery queries the parent zone's servers directly, because resolvers may have cached a stale delegation. It
then adds every name server in any apex NS RRset, since resolvers may use any of them. A server that cannot be
resolved or queried stays in the result as unknown. Responses are untrusted, so all counts are bounded.
"""

import asyncio
import os
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

import dns.exception
import dns.flags
import dns.message
import dns.rcode
import dns.rdataclass
import dns.rdatatype
import dns.resolver

from controllers.probe.address import DNS_PORT, Address, ServerName
from controllers.probe.answer import (
    NOT_QUERIED,
    Answer,
    AnswerKind,
    Question,
    format_name,
    format_rdata,
    is_within,
    parse_answer,
)
from controllers.probe.client import TIMEOUT_S, DnsClient
from controllers.probe.round import UNRESOLVED, Server
from lib.base.text import format_list
from lib.zonemodel.name import Fqdn

MAX_ADDRESSES: Final = 16
"""Maximum number of addresses queried per name server."""
MAX_LOOKUP_SERVERS: Final = 8
"""Number of a zone's servers queried for an in-zone address. One is not enough, because it may be out of date."""
ADDRESS_TYPES: Final = (dns.rdatatype.A, dns.rdatatype.AAAA)
TOO_MANY: Final = "TOOMANY"

_CONCLUSIVE_RCODES: Final = frozenset({dns.rcode.NOERROR, dns.rcode.NXDOMAIN})


@dataclass(frozen=True, slots=True)
class HostAddresses:
    """The addresses of a host. If `complete` is False, there may be more."""

    addresses: frozenset[str] = frozenset()
    complete: bool = True

    def with_glue(self, glue: Iterable[str]) -> HostAddresses:
        """Add glue addresses. Any glue makes the result complete, since it is enough to reach the host."""
        more = frozenset(glue)
        return HostAddresses(self.addresses | more, self.complete or bool(more))


UNKNOWN: Final = HostAddresses(complete=False)


class AddressResolver:
    """A and AAAA lookups through recursive resolvers or a zone's own servers."""

    def __init__(self, client: DnsClient, resolvers: Sequence[Address], timeout_s: float) -> None:
        self._client = client
        self._resolvers = resolvers
        self._timeout_s = timeout_s

    async def resolve(self, name: str) -> HostAddresses:
        """Look up a name through the recursive resolvers."""
        families = await asyncio.gather(*(self._query_resolvers(name, family) for family in ADDRESS_TYPES))
        return _merge_families(families)

    async def resolve_authoritative(self, servers: Sequence[Address], name: str, zone: str) -> HostAddresses:
        """Look up an in-zone name on the zone's servers and return the union of their answers."""
        queried = [(server, family) for server in servers[:MAX_LOOKUP_SERVERS] for family in ADDRESS_TYPES]
        results = await asyncio.gather(*(self._query_server(server, name, family, zone) for server, family in queried))
        found = [
            [each for each, (_, kind) in zip(results, queried, strict=True) if kind == family]
            for family in ADDRESS_TYPES
        ]
        return _merge_families(_union(each) for each in found)

    async def _query_resolvers(self, name: str, family: dns.rdatatype.RdataType) -> frozenset[str] | None:
        for resolver in self._resolvers:
            reply = await self._client.query(resolver, Question(name, family), self._timeout_s, recursion=True)
            if isinstance(reply, dns.message.Message) and _is_conclusive(reply):
                return frozenset(
                    format_rdata(each)
                    for rrset in reply.answer
                    if rrset.rdtype == family and rrset.rdclass == dns.rdataclass.IN
                    for each in rrset
                )
        return None

    async def _query_server(
        self, server: Address, name: str, family: dns.rdatatype.RdataType, zone: str
    ) -> frozenset[str] | None:
        question = Question(name, family)
        reply = await self._client.query(server, question, self._timeout_s)
        if not isinstance(reply, dns.message.Message):
            return None
        answer = parse_answer(reply, question, zone)
        return answer.values if answer.outcome.is_answer and answer.outcome is not AnswerKind.REFERRAL else None


def build_server(name: str, hosts: HostAddresses, port: int) -> tuple[Server, str | None]:
    """Return a Server, and an error message if its addresses are missing or incomplete."""
    ordered = sorted(hosts.addresses)
    addresses = tuple(Address(host, port) for host in ordered[:MAX_ADDRESSES])
    if len(ordered) > MAX_ADDRESSES:
        error = f"name server {name} has {len(ordered)} addresses; only {MAX_ADDRESSES} are queried"
        return Server(name, addresses, TOO_MANY), error
    if not hosts.complete:
        return Server(name, addresses, UNRESOLVED), f"could not resolve all addresses of name server {name}"
    return Server(name, addresses), None if addresses else f"name server {name} has no address"


def _is_conclusive(reply: dns.message.Message) -> bool:
    """Return whether the reply is a positive or negative answer, as opposed to an error or a referral."""
    if reply.rcode() not in _CONCLUSIVE_RCODES:
        return False
    kinds = {rrset.rdtype for rrset in reply.authority}
    return bool(reply.answer) or dns.rdatatype.NS not in kinds or dns.rdatatype.SOA in kinds


def _union(results: Iterable[frozenset[str] | None]) -> frozenset[str] | None:
    """Return the union of the successful lookups, or None if all failed."""
    sets = [each for each in results if each is not None]
    return frozenset[str]().union(*sets) if sets else None


def _merge_families(families: Iterable[frozenset[str] | None]) -> HostAddresses:
    results = list(families)
    found = frozenset(host for each in results if each is not None for host in each)
    return HostAddresses(found, None not in results)


MAX_SERVERS: Final = 32
MAX_APEX_STEPS: Final = 4
MAX_LISTED: Final = 3
MAX_NS_NAMES: Final = 512
MAX_GLUE_ADDRESSES: Final = 256
"""Maximum number of glue addresses stored per name server."""

type Glue = dict[str, list[str]]


@dataclass(frozen=True, slots=True)
class Delegation:
    """A zone's name servers and the errors found while discovering them.

    `names` is None if any server is configured by address. `denied` means that the parent zone answered and has
    no delegation.
    """

    servers: tuple[Server, ...]
    errors: tuple[str, ...] = field(default=())
    names: frozenset[str] | None = None
    denied: bool = False


@dataclass(frozen=True, slots=True)
class NameServerSet:
    """An NS RRset and its glue."""

    owner: str
    names: frozenset[str]
    glue: Glue


class ApexResolver:
    """The state of one discovery of name servers from a zone's apex NS records."""

    def __init__(
        self, zone: str, client: DnsClient, address_resolver: AddressResolver, timeout_s: float, port: int
    ) -> None:
        self._zone = zone
        self._client = client
        self._address_resolver = address_resolver
        self._timeout_s = timeout_s
        self._port = port
        self._names: dict[str, None] = {}  # in discovery order
        self._hosts: dict[str, HostAddresses] = {}
        self._glue: dict[str, set[str]] = {}
        self._resolved: set[str] = set()
        self._answers: dict[Address, Answer] = {}

    async def discover(self, delegated: NameServerSet) -> Delegation:
        """Return all name servers reachable from the delegation. Unresolved servers are included without addresses."""
        self._add(delegated.names, delegated.glue)
        for _ in range(MAX_APEX_STEPS):
            await self._find_addresses()
            fresh = [each for each in self._addresses() if each not in self._answers]
            if not fresh:
                break
            await asyncio.gather(*(self._query_ns(each) for each in fresh))
        servers, errors = self._servers()
        return Delegation(
            tuple(sorted(servers)), (*self._apex_errors(delegated.names), *errors), frozenset(self._names)
        )

    def _add(self, names: Iterable[str], glue: Glue) -> None:
        fresh = sorted(each for each in names if each not in self._names)
        self._names.update(dict.fromkeys(fresh[: MAX_NS_NAMES - len(self._names)]))
        for name in self._selected_names:
            hosts = self._glue.setdefault(name, set()) if name in glue else set()
            hosts.update(glue.get(name, ())[: MAX_GLUE_ADDRESSES - len(hosts)])

    async def _find_addresses(self) -> None:
        """Resolve new server names. In-zone names are resolved again once an authoritative server is known."""
        authoritative = [each for each, answer in self._answers.items() if answer.outcome is AnswerKind.DATA]
        names = [each for each in self._selected_names if each not in self._resolved]
        found = await asyncio.gather(*(self._resolve(each, authoritative) for each in names))
        for name, hosts in zip(names, found, strict=True):
            self._hosts[name] = hosts
            if authoritative or not is_within(name, self._zone):
                self._resolved.add(name)

    async def _resolve(self, name: str, authoritative: Sequence[Address]) -> HostAddresses:
        if is_within(name, self._zone):
            if authoritative:
                hosts = await self._address_resolver.resolve_authoritative(authoritative, name, self._zone)
                if hosts.complete:
                    return hosts
            if name in self._glue:
                return UNKNOWN
        return await self._address_resolver.resolve(name)

    async def _query_ns(self, server: Address) -> None:
        question = Question(self._zone, dns.rdatatype.NS)
        reply = await self._client.query(server, question, self._timeout_s)
        if not isinstance(reply, dns.message.Message):
            self._answers[server] = reply
            return
        answer = self._answers[server] = parse_answer(reply, question, self._zone)
        if answer.outcome is AnswerKind.DATA:
            self._add(answer.values, parse_glue(reply, self._zone))

    @property
    def _selected_names(self) -> Sequence[str]:
        return list(self._names)[:MAX_SERVERS]

    def _addresses_for(self, name: str) -> HostAddresses:
        return self._hosts.get(name, UNKNOWN).with_glue(self._glue.get(name, ()))

    def _addresses(self) -> list[Address]:
        servers = (build_server(name, self._addresses_for(name), self._port)[0] for name in self._selected_names)
        return sorted({address for server in servers for address in server.addresses})

    def _servers(self) -> tuple[list[Server], list[str]]:
        servers, errors = [], []
        for name in self._selected_names:
            server, error = build_server(name, self._addresses_for(name), self._port)
            servers.append(server)
            errors += [error] if error is not None else []
        if (surplus := len(self._names) - MAX_SERVERS) > 0:
            servers.append(Server(f"{surplus} more name servers", (), NOT_QUERIED.rcode))
            errors.append(f"the zone has {len(self._names)} name servers; only {MAX_SERVERS} are queried")
        return servers, errors

    def _apex_errors(self, delegated: frozenset[str]) -> list[str]:
        errors = []
        if more := [each for each in self._names if each not in delegated]:
            errors.append(
                f"the apex NS records include {format_list(sorted(more), MAX_LISTED)}, which the parent zone does not delegate to"
            )
        unresponsive = [
            f"{address} {answer.code}"
            for address, answer in sorted(self._answers.items())
            if answer.outcome not in (AnswerKind.DATA, AnswerKind.UNROUTABLE)
        ]
        if unresponsive:
            errors.append(f"the apex NS query failed on {format_list(unresponsive, MAX_LISTED)}")
        return errors


def parse_glue(message: dns.message.Message, zone: str) -> Glue:
    """Return a response's addresses by name, ignoring out-of-bailiwick records."""
    glue: Glue = {}
    for rrset in (*message.answer, *message.additional):
        if (
            rrset.rdclass == dns.rdataclass.IN
            and rrset.rdtype in ADDRESS_TYPES
            and is_within(format_name(rrset.name), zone)
        ):
            glue.setdefault(format_name(rrset.name), []).extend(format_rdata(each) for each in rrset)
    return glue


MAX_REFERRALS: Final = 16
MAX_PARENT_SERVERS: Final = 3
MAX_PARENT_ADDRESSES: Final = 2
"""Maximum number of addresses tried per name server of the parent zone."""


def system_resolvers() -> tuple[Address, ...]:
    """Return the host's configured resolvers, if any."""
    try:
        found = dns.resolver.Resolver(os.environ.get("DNS_API_RESOLV_CONF") or "/etc/resolv.conf")
    except dns.exception.DNSException, OSError:
        return ()
    return tuple(Address(str(each), found.port) for each in found.nameservers if isinstance(each, str))


class DelegationResolver:
    """Name server discovery for zones. `port` is used for servers that have no explicit port."""

    def __init__(
        self, client: DnsClient, resolvers: Sequence[Address], timeout_s: float = TIMEOUT_S, port: int = DNS_PORT
    ) -> None:
        self._client = client
        self._resolvers = resolvers
        self._timeout_s = timeout_s
        self._port = port
        self._address_resolver = AddressResolver(client, resolvers, timeout_s)

    async def resolve_configured(self, servers: Iterable[Address | ServerName]) -> Delegation:
        """Resolve an explicitly configured list of name servers."""
        fixed = list(dict.fromkeys(servers))
        names = [each for each in fixed if isinstance(each, ServerName)]
        hosts = await asyncio.gather(*(self._address_resolver.resolve(each.name) for each in names))
        found = dict(zip(names, hosts, strict=True))
        result, errors = [], []
        for each in fixed:
            if isinstance(each, Address):
                result.append(Server(str(each), (each,)))
                continue
            server, error = build_server(str(each), found[each], each.port or self._port)
            result.append(server)
            errors += [error] if error is not None else []
        all_by_name = len(names) == len(fixed)
        return Delegation(tuple(result), tuple(errors), frozenset(each.name for each in names) if all_by_name else None)

    async def discover(self, zone: str) -> Delegation:
        """Return the name servers listed in the parent's delegation or in the zone's apex NS records."""
        if not self._resolvers:
            return Delegation((), ("no resolver is configured for looking up the delegation",))
        parent = await self._closest_parent(zone)
        if parent is None:
            return Delegation((), (f"no resolver returned name servers for a parent zone of {zone}",))
        delegated = await self._follow_referrals(zone, parent)
        if isinstance(delegated, Delegation):
            return delegated
        apex = ApexResolver(zone, self._client, self._address_resolver, self._timeout_s, self._port)
        return await apex.discover(delegated)

    async def discover_parent(self, zone: str) -> tuple[str, tuple[Server, ...]]:
        """Return the closest ancestor zone and its name servers, which are empty if it cannot be found."""
        if (parent := await self._closest_parent(zone)) is None:
            return "", ()
        names = (ServerName(Fqdn(name)) for name in sorted(parent.names)[:MAX_SERVERS])
        return parent.owner, (await self.resolve_configured(names)).servers

    async def _closest_parent(self, zone: str) -> NameServerSet | None:
        """Return the name servers of the closest ancestor zone."""
        for ancestor in _ancestors(zone):
            named = await self._query_resolvers(ancestor)
            if named is not None:
                return named
        return None

    async def _follow_referrals(self, zone: str, start: NameServerSet) -> NameServerSet | Delegation:
        """Follow referrals down to the zone. On failure, return an empty Delegation with the error."""
        current = start
        for _ in range(MAX_REFERRALS):
            found = await self._query_parent(current, zone)
            if isinstance(found, Delegation) or found.owner == zone:
                return found
            current = found
        return Delegation((), (f"the delegation of {zone} needs more than {MAX_REFERRALS} referrals",))

    async def _query_parent(self, parent: NameServerSet, zone: str) -> NameServerSet | Delegation:
        """Query the parent's servers in order until one returns a referral toward the zone."""
        denied = False
        for name in sorted(parent.names)[:MAX_PARENT_SERVERS]:
            hosts = parent.glue.get(name) or (await self._address_resolver.resolve(name)).addresses
            for host in sorted(hosts, key=lambda each: (":" in each, each))[:MAX_PARENT_ADDRESSES]:
                question = Question(zone, dns.rdatatype.NS)
                reply = await self._client.query(Address(host, self._port), question, self._timeout_s)
                if not isinstance(reply, dns.message.Message):
                    continue
                found = _parse_ns_set(reply, zone, parent.owner) if reply.rcode() == dns.rcode.NOERROR else None
                if found is not None:
                    return found
                denied |= parse_answer(reply, question, parent.owner).outcome in (
                    AnswerKind.NO_NAME,
                    AnswerKind.NO_DATA,
                )
        error = f"no name server of {parent.owner or 'the root'} delegates {zone}"
        return Delegation((), (error,), denied=denied)

    async def _query_resolvers(self, name: str) -> NameServerSet | None:
        for resolver in self._resolvers:
            question = Question(name, dns.rdatatype.NS)
            reply = await self._client.query(resolver, question, self._timeout_s, recursion=True)
            if isinstance(reply, dns.message.Message) and reply.rcode() in (dns.rcode.NOERROR, dns.rcode.NXDOMAIN):
                return _parse_ns_set(reply, name, None) if reply.rcode() == dns.rcode.NOERROR else None
        return None


def _ancestors(zone: str) -> Iterator[str]:
    while zone:
        zone = zone.partition(".")[2]
        yield zone


def _parse_ns_set(message: dns.message.Message, zone: str, below: str | None) -> NameServerSet | None:
    """Return the NS RRset of `zone`, or of one of its ancestors that is strictly below `below`."""
    for rrset in (*message.answer, *message.authority):
        owner = format_name(rrset.name)
        if rrset.rdclass != dns.rdataclass.IN or rrset.rdtype != dns.rdatatype.NS or not is_within(zone, owner):
            continue
        deeper = below is not None and owner != below and is_within(owner, below)
        if owner == zone or deeper:
            return NameServerSet(
                owner,
                frozenset(format_rdata(each) for each in rrset),
                parse_glue(message, zone if below is None else below),
            )
    return None
