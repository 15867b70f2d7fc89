"""Background polling of the DS records in each signed zone's parent."""

import asyncio
from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

import dns.flags
import dns.message
import dns.name
import dns.rcode

from controllers.api.zone_tree import Servers
from controllers.api.zone_unit import ZoneUnit
from controllers.probe.address import Address
from controllers.probe.answer import Question
from controllers.probe.client import BoundedDnsClient, DnsClient
from controllers.probe.delegation import DelegationResolver, system_resolvers
from controllers.probe.round import Server
from controllers.providers.hosted.dnssec.managed_parent import ManagedParent, changed_delegations, find_managed_parent
from controllers.providers.hosted.dnssec.rollover import ParentDS
from controllers.providers.shared.context import DOMAIN_INDEX, ControllerContext
from controllers.runtime.controller import Channel, Controller, Requeue
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey
from lib.zonemodel import rdtype

TIMEOUT_S: Final = 3.0
BUDGET_S: Final = 30.0
WORKERS: Final = 16
STEADY_FACTOR: Final = 10
"""A parent that has the right records is checked less often. The backoff from a silent one ends there too."""


@dataclass(frozen=True, slots=True)
class ParentRequest:
    """What to check for a zone.

    Attributes:
        ds: The DS set that the parent should have. When it changes, earlier results are no longer evidence.
        servers: The parent's servers, if they are configured.
        resolvers: The resolvers that find the parent's servers otherwise. Empty selects the system resolvers.
        endpoints: Our live name servers, which answer for a hosted parent.
        waiting: Whether a step of the key life cycle waits for the parent.
        confirmed_absent: Whether the operator has confirmed that there is no DS record. This stands in for servers
            that do not answer, but never overrides a DS record.
        ignored_ds: The DS records of the domain's Zones in other server groups. They are not this zone's to match or remove.
    """

    ds: frozenset[str]
    servers: tuple[Address, ...]
    resolvers: tuple[Address, ...]
    endpoints: tuple[Server, ...]
    interval_s: int
    waiting: bool
    confirmed_absent: bool
    ignored_ds: frozenset[str] = frozenset()

    def has_same_parent(self, other: ParentRequest) -> bool:
        return self.servers == other.servers and self.resolvers == other.resolvers


@dataclass(slots=True)
class ParentCheck:
    """The latest result of a request.

    Attributes:
        is_done: Whether the parent has been checked at all.
        found: The DS records, or None unless all servers answered.
        saw_ds: Whether any server returned a DS record or is about to, even if others did not answer.
        note: Text for the zone's status.
        failures: The number of consecutive checks in which a server did not answer.
    """

    request: ParentRequest
    is_done: bool = False
    found: ParentDS | None = None
    saw_ds: bool = False
    note: str = ""
    failures: int = 0

    def interval_s(self, *, is_managed: bool) -> int:
        """Return the time until the next check. `is_managed` means that dns-api itself keeps the parent's DS records."""
        factor = 1
        if self.failures and not is_managed:  # The parent of a private domain never answers.
            factor = min(1 << self.failures, STEADY_FACTOR)
        elif self.found is not None and not self.request.waiting:
            factor = STEADY_FACTOR
        return self.request.interval_s * factor


class Incomplete(NamedTuple):
    """Why the parent's DS set is unknown, and whether one of the servers that did answer has DS records."""

    reason: str
    has_records: bool = False


class DsAnswer(NamedTuple):
    """One server's DS records in uppercase presentation format. It is empty if the server denies that there are any."""

    records: frozenset[str]
    ttl_s: int
    is_nxdomain: bool = False


class _ParentServers(NamedTuple):
    """Servers that must answer, and servers whose answers count if they arrive."""

    required: tuple[Server, ...]
    optional: tuple[Server, ...] = ()


class ParentMonitor:
    """A poller that publishes a zone's key on `checked` after each check of its parent."""

    def __init__(self, dns_client: DnsClient, context: ControllerContext) -> None:
        self._dns = dns_client
        self._context = context
        self._units = context.informers.zone_units
        self._checks: dict[ObjectKey, ParentCheck] = {}
        self.checked: Channel[ObjectKey] = Channel()
        self.controller = Controller("hosted-parent-ds", self.check, workers=WORKERS, stop_grace_s=0)

    def request(self, key: ObjectKey, request: ParentRequest, *, is_urgent: bool = False) -> ParentCheck:
        """Start polling, and return the result for this request. A result for an earlier one is not evidence."""
        check = self._checks.get(key)
        if check is None or check.request != request:
            check = self._checks[key] = ParentCheck(request)
            self.controller.queue.add(key, is_urgent=is_urgent)
        return check

    def forget(self, key: ObjectKey) -> None:
        self._checks.pop(key, None)

    def zones_for_parent(self, change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
        """Yield the zones whose NS or DS records changed in a parent's ZoneUnit."""
        if not self._checks:
            return
        for domain in changed_delegations(change):
            yield from (child.key for child in self._units.by_index(DOMAIN_INDEX, domain))

    async def check(self, key: ObjectKey) -> Requeue | None:
        """Query the servers of a zone's parent."""
        check, unit = self._checks.get(key), self._units.get(key)
        if check is None or unit is None:
            return None
        request, domain = check.request, unit.spec.zone.domain_name
        parent = find_managed_parent(self._units, unit)
        note = ""
        if parent is not None:
            note = f"dns-api does this in Zone {parent.unit.spec.zone.ref.key} if it can; see the status of the zone's delegation."
        has_managed_parent = parent is not None
        if parent is not None and not parent.is_trusted_by(unit):
            parent = None

        found = await self.observe(domain, request, _hosted_name_servers(parent, unit))
        check.failures = check.failures + 1 if isinstance(found, Incomplete) else 0
        check.is_done = True
        check.saw_ds = found.has_records
        if isinstance(found, Incomplete):
            check.found = None
            note += f" {found.reason} Unless the domain is private, check the resolvers or dnssec.parentServers."
        elif _is_ds_on_its_way(parent, found):
            check.found = None
            check.saw_ds = True
        else:
            check.found = replace(found, lacks_domain=False) if has_managed_parent else found
        check.note = note.strip()
        self.checked.publish(key)
        return Requeue(check.interval_s(is_managed=parent is not None))

    async def observe(self, domain: str, request: ParentRequest, own_names: Collection[str]) -> ParentDS | Incomplete:
        """Query the parent's servers, or return why that failed. `own_names` are the name servers of a hosted parent."""
        started_s = self._context.wall_clock().timestamp()
        servers = await self._find_servers(domain, request, own_names)
        replies = await self._query(domain, (*servers.required, *servers.optional))
        answers = {
            address: each._replace(records=each.records - request.ignored_ds) for address, each in replies.items()
        }
        has_records = any(answer.records for answer in answers.values())
        if request.confirmed_absent and not has_records:
            return ParentDS(domain, frozenset({frozenset()}), 0, started_s)
        for server in servers.required:
            if answers.keys().isdisjoint(server.addresses):
                return Incomplete(f"The parent's name server {server.name} gave no authoritative answer.", has_records)
        if not answers:
            return Incomplete("Cannot find the parent's name servers.")
        ds_sets = frozenset(answer.records for answer in answers.values())
        lacks_domain = all(answer.is_nxdomain for answer in answers.values())
        return ParentDS(domain, ds_sets, max(answer.ttl_s for answer in answers.values()), started_s, lacks_domain)

    async def _find_servers(self, domain: str, request: ParentRequest, own_names: Collection[str]) -> _ParentServers:
        if request.servers:
            return _ParentServers(tuple(Server(str(each), (each,)) for each in request.servers))
        client = BoundedDnsClient(self._dns, budget_s=BUDGET_S)
        resolver = DelegationResolver(client, request.resolvers or system_resolvers(), TIMEOUT_S)
        public_parent, public = await resolver.discover_parent(domain)
        can_query_hosted_parent = bool(own_names and request.endpoints)
        if not can_query_hosted_parent:
            return _ParentServers(public)
        if not self._units.by_index(DOMAIN_INDEX, public_parent):  # The hosted parent is private.
            return _ParentServers(request.endpoints)
        # Our endpoints answer for our own public names, which the manager often cannot reach. All other servers must
        # answer themselves, because the hosted parent may be only an internal copy of a public zone.
        others = tuple(server for server in public if server.name not in own_names)
        return _ParentServers((*request.endpoints, *others), optional=public)

    async def _query(self, domain: str, servers: Collection[Server]) -> dict[Address, DsAnswer]:
        """Return the authoritative answers by address."""
        client = BoundedDnsClient(self._dns, budget_s=BUDGET_S)
        addresses = list({address for server in servers for address in server.addresses})
        question = Question(domain, rdtype.DS)
        replies = await asyncio.gather(*(client.query(address, question, TIMEOUT_S) for address in addresses))
        answers = {}
        for address, reply in zip(addresses, replies, strict=True):
            answer = parse_ds(reply, domain)
            if answer is not None:
                answers[address] = answer
        return answers


def _hosted_name_servers(parent: ManagedParent | None, child: ZoneUnit) -> Collection[str]:
    """Return the name servers of a parent that the same servers host as the child, and so has its endpoints."""
    if parent is None or not Servers.of_unit(parent.unit.spec).are_shared_with(Servers.of_unit(child.spec)):
        return ()
    status = parent.unit.status.zone
    return (status.name_servers or ()) if status else ()


def _is_ds_on_its_way(parent: ManagedParent | None, found: ParentDS) -> bool:
    """Return whether a managed parent declares a DS record that its servers do not have yet, but can at any moment."""
    return parent is not None and parent.ds is not None and not found.has_records


def parse_ds(reply: object, domain: str) -> DsAnswer | None:
    """Return the DS set in a reply, or None unless the reply is an authoritative answer from a parent zone."""
    if not isinstance(reply, dns.message.Message) or not reply.flags & dns.flags.AA:
        return None
    name = dns.name.from_text(domain)
    for rrset in reply.answer:
        if rrset.name == name and rrset.rdtype == rdtype.DS:
            return DsAnswer(frozenset(each.to_text(chunksize=0).upper() for each in rrset), rrset.ttl)
    if reply.rcode() not in (dns.rcode.NOERROR, dns.rcode.NXDOMAIN):
        return None
    # A server that has only the child also denies the DS set, but with the child's SOA (RFC 4035 section 3.1.4.1).
    for rrset in reply.authority:
        if rrset.rdtype == rdtype.SOA and name.parent().is_subdomain(rrset.name):
            return DsAnswer(frozenset(), 0, reply.rcode() == dns.rcode.NXDOMAIN and not reply.answer)
    return None
