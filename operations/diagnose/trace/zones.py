"""The zones on a resolver's path: their delegations, name servers and DNSSEC."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from ipaddress import ip_address
from typing import Final

import dns.flags
import dns.message
import dns.rcode
from dns.rdatatype import DNSKEY, DS, NS, SOA

from controllers.probe.address import DNS_PORT, Address
from controllers.probe.answer import Answer, AnswerKind, Question, is_within, parse_answer
from controllers.probe.delegation import MAX_SERVERS, DelegationResolver, HostAddresses, parse_glue
from controllers.providers.hosted.served.validate import ExpectedZone, find_problem
from kube import system
from kube.text import format_list
from operations.diagnose.trace.result import Log, Status
from operations.diagnose.trace.view import Directory, ZoneRecords, advise, explain_status, owner_of
from operations.diagnose.zone_servers import (
    TIMEOUT_S,
    ServerFinder,
    ServerState,
    Target,
    Verdict,
    ZoneServers,
    advise_replacement,
    can_be_server,
    find_tcp_error,
    published_names,
    survey,
)
from operations.read.apex import is_hosted
from operations.read.location import provider_of
from operations.read.manifests import Manifest
from operations.read.published import is_generated
from operations.read.reader import is_partial
from operations.read.store import LIVE, Record, describe_delegation, dnssec_status, short_name, summarize_status
from operations.read.views import server_group_of
from zonemodel.name import ancestors

MAX_PARENT_SERVERS: Final = 3
MAX_LISTED: Final = 4
_KNOWN_DIGEST_TYPES: Final = ("1", "2", "4")
"""A resolver treats a zone as unsigned if it knows none of the digest types (RFC 6840 section 5.2)."""


@dataclass(frozen=True, slots=True)
class Authority:
    """A zone on the path. `records` is None unless it is a Zone that the user can read.

    Attributes:
        targets: The servers that answer for the zone, current ones first.
        is_public: Whether a server has an address on the Internet.
        is_delegated: Whether a resolver is known to get here by following delegations.
    """

    domain: str
    records: ZoneRecords | None
    targets: Sequence[Target] = ()
    is_public: bool = False
    is_delegated: bool = True

    def __str__(self) -> str:
        return self.domain or "the root"

    @property
    def owner(self) -> str:
        return f"Zone {self.records.key}" if self.records else f"the operator of {self}"

    def find(self, name: str, record_type: str) -> Record | None:
        return self.records.find(name, record_type) if self.records else None

    def owner_of(self, name: str, record_type: str) -> str:
        record = self.find(name, record_type)
        return owner_of(record) if record else self.owner

    @property
    def editable(self) -> ZoneRecords | None:
        """The records, if the `record` commands change what the zone serves."""
        if self.records is None or is_generated(self.records.zone) or provider_of(self.records.zone) == "external":
            return None
        return self.records


@dataclass(frozen=True, slots=True)
class Referral:
    """What a parent has for a child. `is_shared` means that the parent's server has the child too, and gives no referral."""

    names: frozenset[str] = frozenset()
    glue: Mapping[str, Sequence[str]] = field(default_factory=dict)
    is_shared: bool = False


@dataclass(slots=True)
class _Visit:
    """What is known about one zone while it is checked. `referral` is None if the parent could not be asked."""

    domain: str
    records: ZoneRecords | None
    parent: Authority | None
    referral: Referral | None = None
    own: ZoneServers = field(default_factory=ZoneServers)
    delegated: ZoneServers = field(default_factory=ZoneServers)
    is_delegated: bool = False

    @property
    def zone(self) -> Manifest | None:
        """The Zone, if it says which servers it has."""
        return self.records.zone if self.records and published_names(self.records.zone) else None

    @property
    def owner(self) -> str:
        return Authority(self.domain, self.records).owner

    @property
    def is_public(self) -> bool:
        found = (*self.own.hosts.values(), *self.delegated.hosts.values())
        return any(ip_address(host).is_global for hosts in found for host in hosts)


class ZoneWalker:
    """Checks each zone on the way to a name once, from the top. `start` is the Zone that selects the view."""

    def __init__(self, finder: ServerFinder, directory: Directory, start: Manifest | None, log: Log) -> None:
        self._finder, self._directory, self._start, self._log = finder, directory, start, log
        self._client = finder.dns_client
        self._visited: dict[str, Authority] = {}
        self._referrals: dict[str, Referral | None] = {}
        self._tcp_errors: dict[Address, str] = {}

    async def find_authority(self, name: str) -> Authority | None:
        """Return the zone that answers for a name, or None if no Zone contains it."""
        authority = None
        for domain in reversed([name, *ancestors(name)]):
            if domain not in self._visited:
                records = self._directory.choose(domain, self._start)
                if records is None and (authority is None or not await self._is_cut(authority, domain)):
                    continue
                self._visited[domain] = await self._visit(_Visit(domain, records, authority))
            authority = self._visited[domain]
        return authority

    async def ask_resolver(self, question: Question) -> tuple[Address, Answer] | None:
        """Return the answer of the first resolver that replies. A confined user, who can pick any domain, gets none."""
        for resolver in () if self._client.is_confined else self._finder.resolvers:
            reply = await self._client.query(resolver, question, recursion=True)
            if isinstance(reply, dns.message.Message):
                if reply.flags & dns.flags.RA:  # Its answers then have the form of authoritative ones.
                    reply.flags |= dns.flags.AA
                return resolver, parse_answer(reply, question, "")
        return None

    async def _is_cut(self, parent: Authority, domain: str) -> bool:
        referral = await self._read_referral(parent, domain)
        return referral is not None and bool(referral.names or referral.is_shared)

    async def _visit(self, visit: _Visit) -> Authority:
        if visit.records is not None and not self._check_status(visit.records):
            return Authority(visit.domain, visit.records, is_delegated=False)
        visit.parent = visit.parent or await self._find_outside_parent(visit.domain)
        if visit.parent is not None:
            visit.referral = await self._read_referral(visit.parent, visit.domain)
        await self._find_servers(visit)
        await self._check_delegation(visit)
        targets = await self._check_servers(visit)
        await self._check_dnssec(visit, targets)
        is_delegated = visit.is_delegated and visit.parent is not None and visit.parent.is_delegated
        return Authority(visit.domain, visit.records, targets, visit.is_public, is_delegated)

    def _check_status(self, records: ZoneRecords) -> bool:
        """Report a Zone that is not live, and return whether it is served nevertheless."""
        zone = records.zone
        if is_partial(zone) or summarize_status(zone) == LIVE:
            return True
        reason, fix = explain_status(zone, zone)
        is_served = bool(published_names(zone))
        message = f"the zone {records.domain} is not {'fully ' if is_served else ''}live ({reason})"
        self._log.add(Status.WARNING if is_served else Status.PROBLEM, message, f"Zone {records.key}", fix)
        return is_served

    # The parent

    async def _find_outside_parent(self, domain: str) -> Authority | None:
        parent, servers = await DelegationResolver(self._client, self._finder.resolvers, TIMEOUT_S).discover_parent(
            domain
        )
        # A resolver's built-in empty zones, such as test and home.arpa, name localhost (RFC 6303).
        targets = [
            Target(each.name, address) for each in servers if each.name != "localhost" for address in each.addresses
        ]
        targets = [
            each for each in targets if can_be_server(each.address.host) and self._client.may_query(each.address)
        ]
        targets.sort(key=lambda each: ":" in each.address.host)
        is_public = any(ip_address(each.address.host).is_global for each in targets)
        return Authority(parent, None, targets, is_public) if targets else None

    async def _ask(self, authority: Authority, question: Question) -> tuple[dns.message.Message, Answer] | None:
        """Return the first authoritative response from a zone's servers."""
        for target in authority.targets[:MAX_PARENT_SERVERS]:
            reply = await self._client.query(target.address, question)
            if isinstance(reply, dns.message.Message):
                answer = parse_answer(reply, question, authority.domain)
                if answer.outcome.is_answer and answer.outcome is not AnswerKind.REFERRAL:
                    return reply, answer
        return None

    async def _read_referral(self, parent: Authority, domain: str) -> Referral | None:
        if domain not in self._referrals:
            self._referrals[domain] = await self._ask_for_referral(parent, domain)
        return self._referrals[domain]

    async def _ask_for_referral(self, parent: Authority, domain: str) -> Referral | None:
        response = await self._ask(parent, Question(domain, NS))
        if response is None:
            return _declared_referral(parent, domain)
        reply, answer = response
        if answer.outcome is not AnswerKind.DATA:
            return Referral()
        if answer.cut is None:
            return replace(_declared_referral(parent, domain) or Referral(), is_shared=True)
        return Referral(frozenset(sorted(answer.values)[:MAX_SERVERS]), parse_glue(reply, parent.domain))

    # Finding the servers

    async def _find_servers(self, visit: _Visit) -> None:
        referral, above = visit.referral or Referral(), visit.parent.targets if visit.parent else ()
        if visit.zone is not None:
            visit.own = await self._finder.find(visit.zone)
        known = visit.own.direct or [each for each in above if each.is_direct]
        hosted = visit.records is not None and is_hosted(visit.records.zone)

        async def locate(servers: ZoneServers, names: Sequence[str], sources: Sequence[Target]) -> None:
            found = await asyncio.gather(*(self._find_addresses(visit, name, sources) for name in names))
            for name, hosts in zip(names, found, strict=True):
                servers.add_published(name, hosts, known, hosted=hosted or (bool(known) and referral.is_shared))

        await locate(visit.delegated, sorted(referral.names), above)
        if visit.zone is None:  # Only its servers can say which others there are.
            first = list(above if referral.is_shared else visit.delegated.targets.values())
            response = await self._ask(Authority(visit.domain, None, first), Question(visit.domain, NS))
            names = response[1].values if response and response[1].outcome is AnswerKind.DATA else frozenset()
            await locate(visit.own, sorted(names - referral.names)[:MAX_SERVERS], first)
            if referral.is_shared:
                visit.own.targets.setdefault(above[0].address, above[0])

    async def _find_addresses(self, visit: _Visit, name: str, sources: Sequence[Target]) -> HostAddresses:
        """Return the addresses at which a resolver looks for a name server."""
        referral = visit.referral or Referral()
        if glue := referral.glue.get(name):
            return HostAddresses(frozenset(glue))
        if name in referral.names and is_within(name, visit.domain) and not referral.is_shared:
            return HostAddresses()  # Without glue, only the server itself could tell.
        if name in visit.own.hosts:
            return HostAddresses(visit.own.hosts[name], complete=bool(visit.own.hosts[name]))
        return await self._finder.ask_for_addresses(name, sources) or await self._finder.resolve(name)

    # The delegation

    async def _check_delegation(self, visit: _Visit) -> None:
        parent, referral, domain = visit.parent, visit.referral, visit.domain
        if parent is None or referral is None:
            reason = f"no server of {parent} answered for it" if parent else "no parent zone was found"
            self._log.add(Status.NOTE, f"the delegation of {domain} was not checked, because {reason}")
            return
        if not referral.names:
            await self._check_missing_delegation(visit, parent, referral)
            return

        own, listed = set(visit.own.hosts), format_list(sorted(referral.names), MAX_LISTED)
        message, owner = f"{parent} delegates {domain} to {listed}", parent.owner_of(domain, "NS")
        shares_servers = own & referral.names or visit.own.targets.keys() & visit.delegated.targets.keys()
        if visit.zone is not None and not shares_servers:
            visit.delegated = ZoneServers()
            if self._is_separate_view(visit, parent):
                self._log.add(Status.NOTE, f"{message}, which is another view than {visit.owner}")
            else:
                message += f", but the name servers of {visit.owner} are {format_list(sorted(own), MAX_LISTED)}"
                self._log.add(Status.PROBLEM, message, owner, _advise_delegation(visit, parent))
            return

        visit.is_delegated = True
        self._log.add(Status.OK, message)
        for each in visit.delegated.unasked:
            if each.is_fault and is_within(each.name, domain):
                problem = f"{parent} has no address (glue) for {each.name}, which is a name server of {domain}"
                self._log.add(Status.PROBLEM, problem, owner, _advise_delegation(visit, parent, each.name))
            elif each.is_fault:
                problem = f"{parent} delegates {domain} to {each.name}, which has no address"
                self._log.add(Status.PROBLEM, problem, owner, _advise_delegation(visit, parent, each.name))
            elif not each.is_example:
                self._log.add(Status.NOTE, str(each))
        if visit.zone is not None and not referral.is_shared:
            self._check_ports(visit)
        if visit.zone is not None and own != referral.names:
            message = f"the NS records of {domain} differ between {parent} and the zone itself"
            self._log.add(Status.WARNING, message, owner, _advise_delegation(visit, parent))

    def _check_ports(self, visit: _Visit) -> None:
        """A delegation cannot name a port."""
        for target in visit.delegated.targets.values():
            if target.address.port != DNS_PORT and Address(target.address.host) not in visit.own.targets:
                message = f"{target} does not listen on port 53, where the delegation sends resolvers"
                self._log.add(Status.WARNING, message, visit.owner, "start it on port 53, or forward that port to it")

    async def _check_missing_delegation(self, visit: _Visit, parent: Authority, referral: Referral) -> None:
        message = f"{parent} does not delegate {visit.domain}"
        # A server that has both zones hides the referral. The parent's side still answers for the DS record.
        if referral.is_shared:
            response = await self._ask(parent, Question(visit.domain, DS))
            is_denied = response is not None and response[1].outcome is AnswerKind.NO_NAME
            is_known_missing = is_denied or (parent.records is not None and _has_all_records(parent.records))
            if not is_known_missing or not await self._is_signed(parent):
                visit.is_delegated = True
                self._log.add(Status.OK, f"the servers of {parent} also serve {visit.domain}")
                return
            message += f", so validating resolvers reject it although the servers of {parent} have it"
        elif parent.records is None and self._client.is_confined and not self._is_separate_view(visit, parent):
            message += ", so it works only if resolvers forward it"
        elif self._is_separate_view(visit, parent) or (parent.records is None and await self._is_forwarded(visit)):
            self._log.add(Status.NOTE, f"{message}, so it is a private zone")
            return
        self._log.add(Status.PROBLEM, message, parent.owner, _advise_delegation(visit, parent))

    def _is_separate_view(self, visit: _Visit, parent: Authority) -> bool:
        """Return whether a Zone is not meant to be reached through this parent."""
        if visit.zone is None or visit.referral is None:
            return False
        parent_group = server_group_of(parent.records.zone) if parent.records else ""
        is_other_group = server_group_of(visit.zone) != parent_group
        if "delegation" in visit.zone["spec"] and parent.records is not None and not is_other_group:
            return False
        views = self._directory.views_of(visit.domain)
        leads_to_view = any(visit.referral.names.intersection(published_names(each.zone)) for each in views)
        is_private = parent.is_public and not any(
            ip_address(host).is_global for hosts in visit.own.hosts.values() for host in hosts
        )
        return (is_other_group and bool(server_group_of(visit.zone))) or leads_to_view or is_private

    async def _is_forwarded(self, visit: _Visit) -> bool:
        found = await self.ask_resolver(Question(visit.domain, SOA))
        return found is not None and found[1].outcome is AnswerKind.DATA

    # The servers

    async def _check_servers(self, visit: _Visit) -> list[Target]:
        """Report each server, and return those that answer for the zone."""
        domain, zone = visit.domain, visit.zone
        for each in visit.own.unasked:
            if each.is_fault:
                fix = f"add its address, or remove it from the NS records of {domain}"
                if zone is not None and is_hosted(zone) and not is_generated(zone):
                    fix = f"add its address, or {advise_replacement(zone, each.name, visit.own)}"
                self._log.add(
                    Status.PROBLEM, f"{each.name}, a name server of {domain}, has no address", visit.owner, fix
                )
            elif not each.is_example:
                self._log.add(Status.NOTE, str(each))

        targets = dict(visit.own.targets)
        for address, target in visit.delegated.targets.items():
            targets.setdefault(address, target)
        states = await survey(self._client, zone, domain, targets.values())
        for state in states:
            self._report_server(visit, state, is_only_way=all(each.verdict is not Verdict.CURRENT for each in states))
        current = [each.target for each in states if each.verdict is Verdict.CURRENT]
        await asyncio.gather(*(self._check_tcp(visit, each) for each in current))
        return [*current, *(each.target for each in states if each.verdict is Verdict.STALE)]

    def _report_server(self, visit: _Visit, state: ServerState, *, is_only_way: bool) -> None:
        target, zone, parent = state.target, visit.zone, visit.parent
        message = f"{target} {state.describe(visit.domain)}"
        is_delegated = target.address in visit.delegated.targets
        if state.verdict is Verdict.CURRENT:
            self._log.add(Status.OK, message)
        elif state.verdict is Verdict.UNROUTABLE:
            self._log.add(Status.NOTE, message)
        elif state.verdict is Verdict.SILENT and not (target.is_published or is_delegated):
            self._log.add(Status.UNKNOWN if is_only_way else Status.NOTE, message)  # A pod, seen from outside.
        elif zone is not None and target.address in visit.own.targets:
            override = visit.records and _address_record(visit.records, target)
            if visit.records and override and state.verdict is not Verdict.STALE:
                command = visit.records.command("set", target.name, override.type, _usable_host(visit.own))
                fix = advise(override, f"repair that server, or correct its address with {command}")
                self._log.add(Status.PROBLEM, message, owner_of(override), fix)
            else:
                self._log.add(Status.PROBLEM, message, visit.owner, self._finder.advise(zone, state, visit.own))
        elif parent is not None and is_delegated and (zone is not None or state.verdict is not Verdict.STALE):
            is_glue = target.name in visit.own.hosts and parent.records is not None
            glue = _address_record(parent.records, target) if is_glue and parent.records else None
            owner = owner_of(glue) if glue else parent.owner_of(visit.domain, "NS")
            message = f"{parent} sends resolvers to {target}, which {state.describe(visit.domain)}"
            self._log.add(Status.PROBLEM, message, owner, _advise_delegation(visit, parent, target.name))
        else:
            self._log.add(Status.PROBLEM, message, visit.owner, "ask them to repair that server")

    async def _check_tcp(self, visit: _Visit, target: Target) -> None:
        if target.address in self._tcp_errors:
            return
        error = self._tcp_errors[target.address] = await find_tcp_error(target.address, visit.domain)
        if error:
            message = f"{target} does not answer over TCP ({error}), so large answers fail"
            self._log.add(Status.WARNING, message, visit.owner, "allow TCP in its firewall")

    # DNSSEC

    async def _is_signed(self, authority: Authority) -> bool:
        response = await self._ask(authority, Question(authority.domain, DNSKEY))
        return response is not None and response[1].outcome is AnswerKind.DATA

    async def _check_dnssec(self, visit: _Visit, targets: Sequence[Target]) -> None:
        parent, domain = visit.parent, visit.domain
        if parent is None or not visit.is_delegated or not targets:
            return
        response = await self._ask(parent, Question(domain, DS))
        if response is None:
            self._log.add(Status.NOTE, f"the DS records of {domain} were not checked, because {parent} did not answer")
            return
        ds = frozenset(_normalize_ds(each) for each in response[1].values if response[1].outcome is AnswerKind.DATA)
        ds = frozenset(each for each in ds if each.split()[2] in _KNOWN_DIGEST_TYPES)
        is_signed = await self._is_signed(Authority(domain, None, targets))
        if not ds:
            if is_signed:
                self._log.add(Status.NOTE, f"{domain} is signed, but {parent} has no DS record, so nobody validates it")
            return
        # Resolvers cannot trust the DS records of an unsigned parent, so they ignore them.
        severity = Status.PROBLEM if await self._is_signed(parent) else Status.WARNING
        owner, fix = parent.owner_of(domain, "DS"), _advise_ds(visit, parent, is_signed=is_signed)
        if not is_signed:
            message = f"{parent} has a DS record for {domain}, which is not signed, so validating resolvers reject it"
            self._log.add(severity, message, owner, fix)
            return

        async def validate(target: Target, trusted: frozenset[str]) -> str | None:
            return await find_problem(
                self._client, target.address, ExpectedZone(domain, True, ds=trusted), system.time()
            )

        problems = await asyncio.gather(*(validate(each, ds) for each in targets))
        failing = next((target for target, problem in zip(targets, problems, strict=True) if problem), None)
        if failing is None:
            self._log.add(
                Status.OK, f"the DS record of {domain} in {parent} matches its keys, and its SOA record validates"
            )
        elif own_problem := await validate(failing, frozenset()):
            is_ours = visit.zone is not None and bool(dnssec_status(visit.zone))
            fix = "compare the clocks, and run `dns-api dnssec status -A`" if is_ours else "have the zone signed again"
            self._log.add(severity, f"{domain} fails DNSSEC validation on {failing}: {own_problem}", visit.owner, fix)
        else:
            message = f"no DS record in {parent} matches a key that signs {domain}, so validating resolvers reject it"
            self._log.add(severity, message, owner, fix)


def _has_all_records(records: ZoneRecords) -> bool:
    return records.is_complete and not is_generated(records.zone) and not records.zone["spec"].get("allowedRecordSets")


def _declared_referral(parent: Authority, domain: str) -> Referral | None:
    """Return the delegation that the parent's RecordSets declare, if there is one."""
    if (record := parent.find(domain, "NS")) is None:
        return None
    names = frozenset(each.removesuffix(".").lower() for each in record.values[:MAX_SERVERS])
    addresses = {name: [parent.find(name, kind) for kind in ("A", "AAAA")] for name in names}
    return Referral(
        names, {name: [v for each in found if each for v in each.values] for name, found in addresses.items()}
    )


def _address_record(records: ZoneRecords, target: Target) -> Record | None:
    """Return the RecordSet that gives a name server this address."""
    return next((each for each in records.published(target.name) if target.address.host in each.values), None)


def _usable_host(servers: ZoneServers) -> str:
    hosts = [each.address.host for each in servers.direct if each.address.port == DNS_PORT]
    return hosts[0] if len(hosts) == 1 and len(servers.hosts) == 1 else "ADDRESS"


def _normalize_ds(text: str) -> str:
    fields = text.upper().split()
    return " ".join([*fields[:3], "".join(fields[3:])])


def _advise_automatic_delegation(zone: Manifest, parent: ZoneRecords, glue_names: list[str]) -> str:
    hand_written = [each for name in glue_names for each in parent.published(name) if each.owner is None]
    if commands := [parent.command("delete", each.fqdn, each.type) for each in hand_written]:
        return f"let the automatic delegation provide the glue: run {' and '.join(commands)}"
    return f"see why the automatic delegation is not in effect: {describe_delegation(zone).removesuffix('.')}"


def _correct_glue(parent: ZoneRecords, name: str, addresses: list[str]) -> list[str]:
    """Return the commands after which `name` has exactly these addresses in the parent zone."""
    by_type = {
        "A": [each for each in addresses if ":" not in each],
        "AAAA": [each for each in addresses if ":" in each],
    }
    commands = []
    for kind, wanted in by_type.items():
        present = parent.find(name, kind)
        if wanted and set(wanted) != set(present.values if present else ()):
            commands.append(parent.command("set", name, kind, *wanted))
        elif present and not wanted:
            commands.append(parent.command("delete", name, kind))
    return commands


def _advise_delegation(visit: _Visit, parent: Authority, culprit: str = "") -> str:
    """Say how to make the parent's NS and glue records right. `culprit` is a name server that does not work."""
    if visit.zone is None:
        return _advise_foreign_delegation(visit, parent, culprit)
    domain, referral, records = visit.domain, visit.referral or Referral(), parent.editable
    names = sorted(visit.own.hosts)
    glue = {name: sorted(hosts) for name, hosts in visit.own.hosts.items() if hosts and is_within(name, domain)}
    if records is None:
        entries = [f"{name} ({', '.join(glue[name])})" if name in glue else name for name in names]
        return f"at the registrar or in {parent}, set the name servers of {domain} to {', '.join(entries)}"

    record = parent.find(domain, "NS")
    if "delegation" in visit.zone["spec"] and (record is None or record.owner is not None):
        return _advise_automatic_delegation(visit.zone, records, list(glue))
    # Hand-written glue would conflict with the generated records, and another namespace would need a grant.
    has_glue = any(records.published(name) for name in glue)
    if record is None and visit.records and visit.records.key.namespace == records.key.namespace and not has_glue:
        return f"run `dns-api zone set {short_name(visit.records.key)} --delegate`"
    commands = []
    if referral.names != set(names):
        commands.append(records.command("set", domain, "NS", *(f"{each}." for each in names)))
    for name, hosts in glue.items():
        commands += _correct_glue(records, name, hosts)
    return advise(record, f"run {' and '.join(commands)}" if commands else f"correct the address of {culprit}")


def _advise_foreign_delegation(visit: _Visit, parent: Authority, culprit: str) -> str:
    """Only the operator of a zone that is not ours knows its servers, so the safe advice is to remove the bad one."""
    domain, records, referral = visit.domain, parent.editable, visit.referral or Referral()
    if records is None or not culprit:
        return f"have the operators of {parent} and {domain} agree on its name servers"
    if is_within(culprit, domain):
        repair = f"set its address with {records.command('set', culprit, 'A', 'ADDRESS')}"
    else:
        repair = f"have the operator of {domain} repair {culprit}"
    removal = records.command("delete", domain, "NS", f"{culprit}.")
    effect = "remove that server" if len(referral.names) > 1 else "remove the delegation"
    return advise(parent.find(domain, "NS"), f"{repair}, or {effect} with {removal}")


def _advise_ds(visit: _Visit, parent: Authority, *, is_signed: bool) -> str:
    domain, records = visit.domain, parent.editable
    right = dnssec_status(visit.zone).get("ds", ()) if visit.zone is not None and is_signed else ()
    if records is None:
        change = f"set it to {', '.join(right)}" if right else "replace or remove it" if is_signed else "remove it"
        return f"at the registrar or in {parent}, {change}"
    if right:
        fix = f"run {records.command('set', domain, 'DS', *right)}"
    elif is_signed:
        fix = f"set the current one with {records.command('set', domain, 'DS', 'VALUE')}"
        fix += f", or turn validation off with {records.command('delete', domain, 'DS')}"
    else:
        fix = f"run {records.command('delete', domain, 'DS')}"
    return advise(parent.find(domain, "DS"), fix)
