"""Finding every name server of a zone, and checking that each one has the current version.

A zone has two kinds of servers. The *direct* ones are known to its provider: those that registered with the
installation, or that the ZoneClass lists. The *published* ones are in its NS records, and are those that resolvers use.
"""

import asyncio
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from ipaddress import ip_address, ip_network
from typing import Final, override

import dns.exception
import dns.message
import dns.rdatatype
from dns.serial import Serial

from controllers.api.condition import ConditionResult
from controllers.api.group import ENDPOINT_SLICES
from controllers.api.zone_class import ZoneClass
from controllers.probe.address import Address, ServerName, parse_server
from controllers.probe.answer import NOT_QUERIED, TIMED_OUT, Answer, AnswerKind, Question, parse_answer
from controllers.probe.client import NetworkDnsClient, query_over_tcp
from controllers.probe.delegation import (
    ADDRESS_TYPES,
    MAX_ADDRESSES,
    MAX_SERVERS,
    AddressResolver,
    DelegationResolver,
    HostAddresses,
    system_resolvers,
)
from controllers.probe.round import Server
from controllers.providers.external.comparison import format_answer
from controllers.providers.external.config import PROVIDER_NAME as EXTERNAL
from controllers.providers.external.parameters import evaluate_parameters
from controllers.providers.hosted.servers import SERVICE_LABEL, ServerSlice, live_endpoints, parse_server_slice
from controllers.providers.shared.health.networks import AllowedNetworks
from dns_api.operations.output.progress import ProgressCallback
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.connection import RFC2136
from dns_api.operations.read.glue import header_of, read_zone_class
from dns_api.operations.read.installation import installed_name
from dns_api.operations.read.name_servers import READY, NameServerInfo, list_name_servers
from dns_api.operations.read.objects import SharedZone, StoredZone
from dns_api.operations.read.published import is_secondary_or_catalog
from dns_api.operations.read.reader import Reader, fetch_zone
from dns_api.operations.read.store import Record
from dns_api.operations.read.views import server_group_of
from lib.base.ratelimit import KeyedRateLimiter, RateLimitPolicy
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP, group_service
from lib.zonemodel.name import ancestors

SERVER_SERVICE: Final = "dns-api-server"
SERVER_SELECTOR: Final = f"{SERVICE_LABEL}={SERVER_SERVICE}"
TIMEOUT_S: Final = 2.0
RECHECK_DELAY_S: Final = 2.0
"""The time that a server gets to load a version that another one already has."""
OWN_SERVER_QUERIES_PER_S: Final = 20_000.0
MAX_TIMEOUTS: Final = 2
MAX_LOOKUP_SERVERS: Final = 2
_THIS_MACHINE: Final = frozenset({"127.0.0.1", "::1"})
_INTERNET: Final = AllowedNetworks(public=True)
_EXAMPLE_NETWORKS: Final = tuple(
    map(ip_network, ("192.0.2.0/24", "198.51.100.0/24", "203.0.113.0/24", "2001:db8::/32", "3fff::/20"))
)
"""Reserved for documentation (RFC 5737, RFC 3849 and RFC 9637)."""
_EXAMPLE_DOMAINS: Final = (".example.com", ".example.net", ".example.org")
"""Reserved for documentation (RFC 2606 section 3)."""


async def list_ready_servers(client: Client, namespace: str, group: str = DEFAULT_SERVER_GROUP) -> tuple[Server, ...]:
    """Return a group's ready name servers from their Service's EndpointSlices. Raises KubeError."""
    return live_endpoints(await list_server_slices(client, namespace, group))


async def list_server_slices(client: Client, namespace: str, group: str) -> list[ServerSlice]:
    """Return the EndpointSlices of a group's Service. Raises KubeError."""
    service = group_service(await installed_name(client, SERVER_SERVICE), group)
    slices = await client.list(ENDPOINT_SLICES, namespace=namespace, label_selector=f"{SERVICE_LABEL}={service}")
    return [parse_server_slice(item) for item in slices.items]


class DiagnosticClient:
    """The DnsClient of one command. It gives up on servers that never answer, and rate-limits all but `own` ones.

    Attributes:
        is_confined: Whether the user must not reach this machine's private networks. They can put any address into
            NS and glue records, so a private one is then queried only if it is `trusted`.
        trusted: The name servers that an operator has configured.
    """

    def __init__(self, on_progress: ProgressCallback, *, is_confined: bool) -> None:
        self.is_confined = is_confined
        self.own: set[Address] = set()
        self.trusted: set[Address] = set()
        self._fast = NetworkDnsClient(KeyedRateLimiter(RateLimitPolicy(OWN_SERVER_QUERIES_PER_S)))
        self._limited = NetworkDnsClient()
        self._on_progress = on_progress
        self._sent = self._finished = 0
        self._timeouts: Counter[Address] = Counter()
        self._responsive: set[Address] = set()

    def may_query(self, server: Address) -> bool:
        """Return whether queries without recursion are sent to an address."""
        return not self.is_confined or server in self.trusted or _INTERNET.allows(server.host)

    def forget_timeouts(self, servers: Iterable[Address]) -> None:
        for each in servers:
            del self._timeouts[each]

    async def query(
        self, server: Address, question: Question, timeout_s: float = TIMEOUT_S, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        if not recursion and not self.may_query(server):
            return NOT_QUERIED
        if server not in self._responsive and self._timeouts[server] >= MAX_TIMEOUTS:
            return TIMED_OUT
        self._sent += 1
        client = self._fast if server in self.own else self._limited
        reply = await client.query(server, question, timeout_s, recursion=recursion)
        if reply is TIMED_OUT:
            self._timeouts[server] += 1
        else:
            self._responsive.add(server)
        self._finished += 1
        self._on_progress("queries finished", self._finished, self._sent)
        return reply

    async def ask(self, server: Address, question: Question, zone: str) -> Answer:
        """Query a server that should be authoritative for `zone`."""
        reply = await self.query(server, question)
        return parse_answer(reply, question, zone) if isinstance(reply, dns.message.Message) else reply


@dataclass(frozen=True, slots=True)
class Target:
    """One address of a name server."""

    name: str
    address: Address
    is_direct: bool = False
    is_published: bool = False

    @override
    def __str__(self) -> str:
        return self.name if self.name == str(self.address) else f"{self.name} ({self.address})"


@dataclass(frozen=True, slots=True)
class Unasked:
    """A published server that cannot be queried.

    Attributes:
        is_fault: Whether no resolver can query it either.
        is_example: Whether its name or address is reserved for documentation, so that there is nothing to query.
    """

    name: str
    reason: str
    is_fault: bool = False
    is_example: bool = False

    @override
    def __str__(self) -> str:
        return f"{self.name} was not queried, because {self.reason}"


@dataclass(frozen=True, slots=True)
class ZoneServers:
    """The servers of a zone by address, direct ones first. `hosts` has the known addresses of each NS name."""

    targets: Mapping[Address, Target] = field(default_factory=dict)
    unasked: tuple[Unasked, ...] = ()
    hosts: Mapping[str, frozenset[str]] = field(default_factory=dict)

    @property
    def direct(self) -> list[Target]:
        return [each for each in self.targets.values() if each.is_direct]

    def group_by_name(self) -> tuple[Server, ...]:
        by_name: dict[str, list[Address]] = {}
        for each in self.targets.values():
            by_name.setdefault(each.name, []).append(each.address)
        return tuple(Server(name, tuple(addresses)) for name, addresses in by_name.items())

    def with_target(self, target: Target) -> ZoneServers:
        """Add a server, unless one has its address."""
        return (
            self if target.address in self.targets else replace(self, targets={**self.targets, target.address: target})
        )

    def with_published(self, name: str, found: HostAddresses, known: Sequence[Target], *, hosted: bool) -> ZoneServers:
        """Add a server from an NS record. `known` servers stand for the addresses that they listen on at any port."""
        targets, unasked = dict(self.targets), list(self.unasked)
        for each in _locate_published(name, found, known, hosted=hosted):
            if isinstance(each, Unasked):
                unasked.append(each)
            else:
                targets[each.address] = replace(targets.get(each.address, each), is_published=True)
        return ZoneServers(targets, tuple(unasked), {**self.hosts, name: found.addresses})


def _locate_published(
    name: str, found: HostAddresses, known: Sequence[Target], *, hosted: bool
) -> Iterator[Target | Unasked]:
    namesakes = [each for each in known if each.name == name]
    if not found.addresses and found.complete:
        yield Unasked(name, "it has no address", is_fault=True)
    elif not found.addresses and not namesakes:
        yield Unasked(name, "no resolver returned its address", is_example=is_example_name(name))
    elif not found.addresses:
        yield from namesakes
    for host in sorted(found.addresses)[:MAX_ADDRESSES]:
        if same := _at_host(namesakes, host) or _at_host(known, host):
            yield from same
        elif hosted and host in _THIS_MACHINE:
            # This is what a first installation publishes, whichever address and port it listens on.
            if not known:
                yield Unasked(name, f"{host} is local and you cannot list the servers' ports")
        elif not can_be_server(host):
            yield Unasked(name, f"{host} is a reserved address", is_example=_is_example_address(host))
        else:
            yield Target(name, Address(host))


def _at_host(targets: Iterable[Target], host: str) -> list[Target]:
    return [each for each in targets if each.address.host == host]


def can_be_server(host: str) -> bool:
    address = ip_address(host)
    return not (address.is_unspecified or address.is_multicast or _is_example_address(host))


def _is_example_address(host: str) -> bool:
    return any(ip_address(host) in each for each in _EXAMPLE_NETWORKS)


def is_example_name(name: str) -> bool:
    """Return whether a name is reserved for documentation. That the Internet lacks such a name is no fault."""
    return f".{name}".endswith(_EXAMPLE_DOMAINS)


def published_names(zone: StoredZone) -> list[str]:
    """Return the names in a Zone's NS records, or nothing if they are unknown."""
    return [each.rstrip(".").lower() for each in zone.status.name_servers[:MAX_SERVERS]]


def _index_addresses(zones: Sequence[StoredZone], records: Iterable[Record]) -> dict[tuple[str, str], set[str]]:
    """Return the addresses that RecordSets give the name servers, by server group and name."""
    groups = {zone.key: server_group_of(zone) for zone in zones if published_names(zone)}
    names = {name for zone in zones for name in published_names(zone)}
    declared: dict[tuple[str, str], set[str]] = {}
    for record in records:
        is_server_address = record.fqdn in names and record.type in ("A", "AAAA")
        if is_server_address and record.zone_key in groups and not record.is_unpublished:
            declared.setdefault((groups[record.zone_key], record.fqdn), set()).update(record.values)
    return declared


class ServerFinder:
    """Finds the servers of `zones` from what the user can read. It needs no resolver for names inside them."""

    def __init__(
        self,
        reader: Reader,
        system_namespace: str,
        zones: Sequence[StoredZone],
        records: Iterable[Record],
        dns_client: DiagnosticClient,
        resolvers: Sequence[Address] = (),
    ) -> None:
        self.dns_client = dns_client
        self.resolvers = tuple(resolvers) or system_resolvers()
        self._reader, self._system_namespace = reader, system_namespace
        self._domains: set[str] = set()
        self._lock = asyncio.Lock()
        self._registered: dict[str, tuple[Server, ...]] = {}
        self._joined: list[NameServerInfo] | None = None
        self._classes: dict[ObjectKey, ZoneClass | None] = {}
        self._declared: dict[tuple[str, str], set[str]] = {}
        self._resolved: dict[tuple[str, tuple[Address, ...]], HostAddresses] = {}
        self.set_zones(zones, records)

    def set_zones(self, zones: Sequence[StoredZone], records: Iterable[Record]) -> None:
        self._domains = {each.domain for each in zones if published_names(each)}
        self._declared = _index_addresses(zones, records)

    @property
    def joined(self) -> tuple[NameServerInfo, ...]:
        """The servers of `dns-api name-server list`, once `find` has been called for a hosted Zone."""
        return tuple(self._joined or ())

    async def find(self, zone: StoredZone, *, prefer_direct: bool = False) -> ZoneServers:
        """Return a Zone's servers. `prefer_direct` omits the published ones, unless they are the only way to its provider.

        Raises KubeError, but not Forbidden.
        """
        zone_class = await self._read_class(zone)
        configured, resolvers = self._read_settings(zone_class)
        if is_hosted(zone):
            listed = await self._list_registered(server_group_of(zone))
        else:
            resolver = DelegationResolver(self.dns_client, resolvers, TIMEOUT_S)
            listed = (await resolver.resolve_configured(configured)).servers
        direct = [Target(server.name, each, is_direct=True) for server in listed for each in server.addresses]
        self.dns_client.trusted.update(each.address for each in direct)
        unasked = tuple(Unasked(each.name, "it has no address", is_fault=True) for each in listed if not each.addresses)
        servers = ZoneServers({each.address: each for each in direct}, unasked)
        if prefer_direct and (direct or is_hosted(zone)):
            return servers
        if zone.spec.catalog:  # A catalog's NS record is a placeholder (RFC 9432 section 4).
            return servers

        names = published_names(zone)
        known = [*direct, *await self._list_absent(zone)]
        self.dns_client.trusted.update(each.address for each in known)
        found = await asyncio.gather(*(self._look_up(zone, zone_class, name, direct, resolvers) for name in names))
        for name, hosts in zip(names, found, strict=True):
            servers = servers.with_published(name, hosts, known, hosted=is_hosted(zone))
        return await self._add_neighbors(zone.domain, servers)

    async def _add_neighbors(self, domain: str, servers: ZoneServers) -> ZoneServers:
        """Add the programs that serve the zone on port 53 of a machine whose direct server has another port."""
        for name, hosts in servers.hosts.items():
            for host in hosts - _THIS_MACHINE:
                address = Address(host)
                if address in servers.targets or not _at_host(servers.direct, host) or not can_be_server(host):
                    continue
                answer = await self.dns_client.ask(address, Question(domain, dns.rdatatype.SOA), domain)
                if answer.outcome is AnswerKind.DATA:
                    servers = servers.with_target(Target(name, address, is_published=True))
        return servers

    async def _look_up(
        self,
        zone: StoredZone,
        zone_class: ZoneClass | None,
        name: str,
        direct: Sequence[Target],
        resolvers: Sequence[Address],
    ) -> HostAddresses:
        if name == "localhost":
            return HostAddresses(frozenset({"127.0.0.1"}))
        header = header_of(zone_class, zone.domain)
        listed = (
            [host for each in header.name_servers if each.name == name for host in each.addresses] if header else []
        )
        self.dns_client.trusted.update(map(Address, listed))
        # The name then comes from the ZoneClass, and the user cannot change its addresses.
        is_trusted = is_hosted(zone) and not is_secondary_or_catalog(zone) and not self._is_in_zones(name)
        if (served := await self.ask_for_addresses(name, direct, is_trusted=is_trusted)) is not None:
            return served
        if declared := self._declared.get((server_group_of(zone), name)):
            return HostAddresses(frozenset(declared))
        resolved = await self.resolve(name, resolvers, is_trusted=is_trusted)
        return resolved if resolved.addresses else resolved.with_glue(listed)

    def _is_in_zones(self, name: str) -> bool:
        return not self._domains.isdisjoint((name, *ancestors(name)))

    async def ask_for_addresses(
        self, name: str, servers: Sequence[Target], *, is_trusted: bool = False
    ) -> HostAddresses | None:
        """Return a name's addresses according to `servers`, or None if they have no zone for it."""
        for server in servers[:MAX_LOOKUP_SERVERS]:
            queries = (self.dns_client.ask(server.address, Question(name, kind), "") for kind in ADDRESS_TYPES)
            answers = await asyncio.gather(*queries)
            if not all(each.outcome.is_answer for each in answers):
                continue
            is_elsewhere = answers[0].outcome in (AnswerKind.REFERRAL, AnswerKind.ALIAS)
            hosts = [each.glue if each.outcome is AnswerKind.REFERRAL else each.values for each in answers]
            if is_elsewhere and not any(hosts):
                return None
            found = HostAddresses(frozenset[str]().union(*hosts))
            is_hidden = self.dns_client.is_confined and not self._is_in_zones(name)
            return self._screen(found, is_trusted=is_trusted) if is_hidden else found
        return None

    async def resolve(self, name: str, resolvers: Sequence[Address] = (), *, is_trusted: bool = False) -> HostAddresses:
        """Look up a name's addresses through the resolvers."""
        key = name, tuple(resolvers) or self.resolvers
        if key not in self._resolved:
            found = await AddressResolver(self.dns_client, key[1], TIMEOUT_S).resolve(name)
            self._resolved[key] = replace(found, complete=False) if is_example_name(name) else found
        return self._screen(self._resolved[key], is_trusted=is_trusted)

    def _screen(self, found: HostAddresses, *, is_trusted: bool) -> HostAddresses:
        """Hide private addresses from a confined user. Such a name looks the same as one that does not exist."""
        if is_trusted:
            self.dns_client.trusted.update(map(Address, found.addresses))
        if is_trusted or not self.dns_client.is_confined:
            return found
        allowed = frozenset(each for each in found.addresses if self.dns_client.may_query(Address(each)))
        return HostAddresses(allowed, complete=bool(allowed))

    def _read_settings(self, zone_class: ZoneClass | None) -> tuple[Sequence[Address | ServerName], Sequence[Address]]:
        """Return the servers that a class has its provider query, and the resolvers to find them with."""
        if zone_class is not None and zone_class.spec.provider.name == RFC2136.name:
            with suppress(ValueError):
                listed = (zone_class.spec.parameters or {}).get("nameServers") or ()
                return list(map(parse_server, listed)), self.resolvers
        if zone_class is not None and zone_class.spec.provider.name == EXTERNAL:
            settings = evaluate_parameters(zone_class)
            if not isinstance(settings, ConditionResult):
                return settings.name_servers, settings.resolvers or self.resolvers
        return (), self.resolvers

    async def _read_class(self, zone: StoredZone) -> ZoneClass | None:
        if isinstance(zone, SharedZone):
            return None
        key = zone.class_key
        if key not in self._classes:
            self._classes[key] = await read_zone_class(self._reader.client, zone)
        return self._classes[key]

    async def _list_registered(self, group: str) -> tuple[Server, ...]:
        async with self._lock:
            if group not in self._registered:
                servers: tuple[Server, ...] = ()
                try:
                    servers = await list_ready_servers(self._reader.client, self._system_namespace, group)
                except Forbidden:
                    servers = await self._list_local(group)
                self._registered[group] = servers
                self.dns_client.own.update(address for each in servers for address in each.addresses)
        return self._registered[group]

    async def _list_local(self, group: str) -> tuple[Server, ...]:
        """Return the registered servers on loopback for a user of the console who cannot list them.

        A first installation publishes 127.0.0.1, so only the registration has the port at which to ask.
        """
        if (client := self._reader.host_client) is None:
            return ()
        with suppress(Forbidden):
            servers = await list_ready_servers(client, self._system_namespace, group)
            return tuple(each for each in servers if all(ip_address(at.host).is_loopback for at in each.addresses))
        return ()

    async def find_local(self, zone: SharedZone) -> list[Target]:
        """Return the servers on loopback that have another team's Zone. The result is empty outside the console.

        The user may not read that Zone, so the caller must show no answer that has the records of others.
        """
        if (client := self._reader.host_client) is None or not is_hosted(zone):
            return []
        try:
            group = server_group_of(await fetch_zone(client, zone.key))
        except Forbidden, NotFound:
            return []
        servers = await self._list_local(group)
        targets = [Target(server.name, address, is_direct=True) for server in servers for address in server.addresses]
        self.dns_client.trusted.update(target.address for target in targets)
        return targets

    async def _list_absent(self, zone: StoredZone) -> list[Target]:
        """Return the servers that have a credential but are not registered."""
        if not is_hosted(zone):
            return []
        async with self._lock:
            if self._joined is None:
                self._joined = []
                with suppress(Forbidden):
                    self._joined = await list_name_servers(self._reader.client, self._system_namespace)
        absent = [each for each in self._joined if each.state != READY and each.group == server_group_of(zone)]
        return [
            Target(server.name, address)
            for server in absent
            for address in server.addresses
            if can_be_server(address.host)
        ]


class Verdict(Enum):
    CURRENT = auto()
    STALE = auto()  # It has another version of the zone.
    LAME = auto()  # It answers, but not for the zone.
    SILENT = auto()
    UNROUTABLE = auto()  # This machine has no route to it, as for IPv6 on an IPv4 network, or the user is confined.


@dataclass(frozen=True, slots=True)
class ServerState:
    """A server's answer for the SOA record. `current_serial` is set if it is stale."""

    target: Target
    soa: Answer
    current_serial: int | None = None

    @property
    def verdict(self) -> Verdict:
        match self.soa.outcome:
            case AnswerKind.DATA:
                return Verdict.CURRENT if self.current_serial is None else Verdict.STALE
            case AnswerKind.NO_RESPONSE:
                return Verdict.SILENT
            case AnswerKind.UNROUTABLE | AnswerKind.NOT_QUERIED:
                return Verdict.UNROUTABLE
            case _:
                return Verdict.LAME

    @property
    def serial(self) -> int:
        """The serial of a server that has the zone."""
        return int(min(self.soa.values).split()[2])

    @property
    def primary(self) -> str:
        return min(self.soa.values).split()[0].lower()

    def describe(self, domain: str) -> str:
        """Return what the server does, as the predicate of a sentence."""
        match self.verdict:
            case Verdict.CURRENT:
                return f"serves {domain} with serial {self.serial}"
            case Verdict.STALE:
                return f"serves stale data for {domain} (serial {self.serial} instead of {self.current_serial})"
            case Verdict.LAME:
                return f"does not serve {domain} ({format_answer(self.soa)})"
            case Verdict.SILENT:
                return f"does not answer queries for {domain} from this machine"
            case Verdict.UNROUTABLE if self.soa.outcome is AnswerKind.NOT_QUERIED:
                return "was not queried, because its address is private; run `dns-api trace` on your own machine"
            case Verdict.UNROUTABLE:
                return "was not queried, because this machine has no route to it"


async def survey(
    client: DiagnosticClient, zone: StoredZone | None, domain: str, targets: Collection[Target]
) -> list[ServerState]:
    """Ask each server for the SOA record and compare the serials. `zone` is None for a zone that others manage."""
    # A secondary zone's own servers can be behind its primary, so they are no reference.
    trusts_direct = zone is not None and is_hosted(zone) and not is_secondary_or_catalog(zone)

    async def ask(target: Target) -> ServerState:
        return ServerState(target, await client.ask(target.address, Question(domain, dns.rdatatype.SOA), domain))

    async def ask_again(state: ServerState) -> ServerState:
        return await ask(state.target) if state.soa.outcome is AnswerKind.DATA else state

    first = _mark_stale(await asyncio.gather(*map(ask, targets)), trusts_direct=trusts_direct)
    if all(each.verdict is not Verdict.STALE for each in first):
        return first
    await asyncio.sleep(RECHECK_DELAY_S)
    second = _mark_stale(await asyncio.gather(*map(ask_again, first)), trusts_direct=trusts_direct)
    return list(map(_excuse_lag, first, second, strict=False))


def _mark_stale(states: Sequence[ServerState], *, trusts_direct: bool) -> list[ServerState]:
    serving = [each for each in states if each.verdict is Verdict.CURRENT]
    trusted = [each for each in serving if trusts_direct and each.target.is_direct]
    marked = []
    for state in states:
        newest = None
        if state in serving:
            # Servers with different primaries count their serials independently.
            peers = trusted or [each for each in serving if each.primary == state.primary]
            newest = max(Serial(each.serial) for each in peers).value
        marked.append(state if newest is None or newest == state.serial else replace(state, current_serial=newest))
    return marked


def _excuse_lag(first: ServerState, second: ServerState) -> ServerState:
    """In a zone that keeps changing, a server is current if it has caught up with the first round."""
    if second.current_serial is None:
        return second
    awaited = first.serial if first.current_serial is None else first.current_serial
    has_caught_up = Serial(awaited) <= Serial(second.serial) <= Serial(second.current_serial)
    return replace(second, current_serial=None) if has_caught_up else second


async def find_tcp_error(address: Address, domain: str) -> str:
    """Return the error from a TCP query, or an empty string on success."""
    query = dns.message.make_query(domain, dns.rdatatype.SOA)
    try:
        async with asyncio.timeout(TIMEOUT_S):
            await query_over_tcp(address, query)
    except EOFError:
        return "the server closed the connection"
    except (OSError, dns.exception.DNSException) as error:
        return (error.strerror if isinstance(error, OSError) else None) or str(error) or "timed out"
    return ""
