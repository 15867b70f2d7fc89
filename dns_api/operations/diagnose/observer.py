"""The observer, which sends the queries of a diagnosis and leaves the evaluation to the rules.

`Observer.open` derives the user's limits from their reader, so no command or page can forget them.
"""

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Hashable, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

import dns.flags
import dns.message
from dns.rdatatype import DNSKEY, DS, NS, SOA

from controllers.api.group import ZONES
from controllers.probe.address import Address
from controllers.probe.answer import Answer, AnswerKind, Question, is_within, parse_answer
from controllers.probe.delegation import MAX_SERVERS, DelegationResolver, HostAddresses, parse_glue
from dns_api.operations.diagnose.directory import Directory, ZoneRecords
from dns_api.operations.diagnose.observation import Authority, DnssecState, Referral, ZoneObservation
from dns_api.operations.diagnose.zone_servers import (
    TIMEOUT_S,
    DiagnosticClient,
    ServerFinder,
    Target,
    Verdict,
    ZoneServers,
    can_be_server,
    find_tcp_error,
    survey,
)
from dns_api.operations.output.progress import ProgressCallback, ignore_progress
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.objects import StoredZone, servers_of
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Record, dnssec_status
from lib.base import system
from lib.zonemodel.name import ancestors

MAX_PARENT_SERVERS: Final = 3
_KNOWN_DIGEST_TYPES: Final = ("1", "2", "4")
"""A resolver treats a zone as unsigned if it knows none of the digest types (RFC 6840 section 5.2)."""


async def is_confined(reader: Reader) -> bool:
    """Return whether a user must be kept from this machine's resolver and private networks. Raises KubeError."""
    return reader.is_remote and not await reader.can_list_all(ZONES)


class _Once[T]:
    """Results that concurrent tasks share. If the task that fetches one is cancelled, the next fetches it."""

    def __init__(self) -> None:
        self._locks: dict[Hashable, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._results: dict[Hashable, T] = {}

    async def get(self, key: Hashable, fetch: Callable[[], Awaitable[T]]) -> T:
        async with self._locks[key]:
            if key not in self._results:
                self._results[key] = await fetch()
        return self._results[key]


class Observer:
    """The observer of one command or page. It observes each zone once. Methods raise KubeError, but not Forbidden."""

    def __init__(self, finder: ServerFinder, directory: Directory, *, has_chosen_resolver: bool = False) -> None:
        self.has_chosen_resolver = has_chosen_resolver
        self.finder, self.directory, self.client = finder, directory, finder.dns_client
        self._zones = _Once[ZoneObservation]()
        self._referrals = _Once[Referral | None]()
        self._tcp_errors = _Once[str]()

    @staticmethod
    async def open(
        reader: Reader,
        system_namespace: str,
        zones: Sequence[StoredZone],
        records: Sequence[Record],
        *,
        resolvers: Sequence[Address] = (),
        on_progress: ProgressCallback = ignore_progress,
    ) -> Observer:
        """Return an observer that knows these objects, and sends only the queries that the reader's user may send."""
        client = DiagnosticClient(on_progress, is_confined=await is_confined(reader))
        return Observer(
            ServerFinder(reader, system_namespace, zones, records, client, resolvers),
            Directory(zones, records),
            has_chosen_resolver=bool(resolvers),
        )

    async def observe_path(self, name: str, view: StoredZone | None) -> AsyncIterator[ZoneObservation]:
        """Yield the zones from the topmost Zone down to a name, as the clients of `view` meet them."""
        if private := self.directory.find_private(name, view):
            # It has neither a parent nor servers, and public ones must not learn its names.
            yield ZoneObservation(private.domain, private)
            return
        parent = None
        for domain in reversed([name, *ancestors(name)]):
            records = self.directory.choose(domain, view)
            if records is None and (parent is None or not await self._is_cut(parent, domain)):
                continue
            seen = await self._zones.get((domain, records, parent), partial(self._observe, domain, records, parent))
            yield seen
            parent = seen.authority

    async def observe_servers(self, zone: StoredZone, servers: ZoneServers) -> ZoneObservation:
        """Observe only which version of a Zone these servers have."""
        return await self._survey(ZoneObservation(zone.domain, self.directory.choose(zone.domain, zone), own=servers))

    async def _observe(self, domain: str, records: ZoneRecords | None, parent: Authority | None) -> ZoneObservation:
        seen = ZoneObservation(domain, records, views=tuple(each.zone for each in self.directory.views_of(domain)))
        if not seen.is_served:
            return seen
        if parent := parent or await self._find_outside_parent(domain):
            seen = await self._observe_parent(seen, parent)
        seen = await self._survey(await self._find_servers(seen))
        return replace(seen, tcp_errors=await self._try_tcp(seen), dnssec=await self._observe_dnssec(seen))

    async def ask_resolver(self, question: Question) -> tuple[Address, Answer] | None:
        """Return the answer of the first resolver that replies. A confined user, who can pick any domain, gets none."""
        for resolver in () if self.client.is_confined else self.finder.resolvers:
            reply = await self.client.query(resolver, question, recursion=True)
            if isinstance(reply, dns.message.Message):
                if reply.flags & dns.flags.RA:  # Its answers then have the form of authoritative ones.
                    reply.flags |= dns.flags.AA
                return resolver, parse_answer(reply, question, "")
        return None

    # The parent

    async def _is_cut(self, parent: Authority, domain: str) -> bool:
        referral = await self._read_referral(parent, domain)
        return referral is not None and bool(referral.names or referral.is_shared)

    async def _find_outside_parent(self, domain: str) -> Authority | None:
        parent, servers = await DelegationResolver(self.client, self.finder.resolvers, TIMEOUT_S).discover_parent(
            domain
        )
        # A resolver's built-in empty zones, such as test and home.arpa, name localhost (RFC 6303).
        targets = [
            Target(each.name, address) for each in servers if each.name != "localhost" for address in each.addresses
        ]
        targets = [each for each in targets if can_be_server(each.address.host) and self.client.may_query(each.address)]
        targets.sort(key=lambda each: ":" in each.address.host)
        return Authority(parent, None, tuple(targets)) if targets else None

    async def _ask(self, authority: Authority, question: Question) -> tuple[dns.message.Message, Answer] | None:
        """Return the first authoritative response from a zone's servers."""
        for target in authority.targets[:MAX_PARENT_SERVERS]:
            reply = await self.client.query(target.address, question)
            if isinstance(reply, dns.message.Message):
                answer = parse_answer(reply, question, authority.domain)
                if answer.outcome.is_answer and answer.outcome is not AnswerKind.REFERRAL:
                    return reply, answer
        return None

    async def _ask_for_referral(self, parent: Authority, domain: str) -> Referral | None:
        response = await self._ask(parent, Question(domain, NS))
        if response is None:
            return None if parent.find_unconfirmed(domain) else _declared_referral(parent, domain)
        reply, answer = response
        if answer.outcome is not AnswerKind.DATA:
            return Referral()
        if answer.cut is None:
            return replace(_declared_referral(parent, domain) or Referral(), is_shared=True)
        return Referral(frozenset(sorted(answer.values)[:MAX_SERVERS]), parse_glue(reply, parent.domain))

    async def _read_referral(self, parent: Authority, domain: str) -> Referral | None:
        return await self._referrals.get((parent, domain), partial(self._ask_for_referral, parent, domain))

    async def _observe_parent(self, seen: ZoneObservation, parent: Authority) -> ZoneObservation:
        referral = await self._read_referral(parent, seen.domain) or _implied_referral(parent, seen.zone)
        seen = replace(seen, parent=parent, referral=referral)
        if referral is None or referral.names:
            return seen
        if referral.is_shared:
            return replace(seen, is_disowned=await self._is_disowned(parent, seen.domain))
        if parent.records is None:
            return replace(seen, is_forwarded=await self._is_forwarded(seen.domain))
        return seen

    async def _is_disowned(self, parent: Authority, domain: str) -> bool:
        # A server that has both zones hides the referral. The parent's side still answers for the DS record.
        response = await self._ask(parent, Question(domain, DS))
        is_denied = response is not None and response[1].outcome is AnswerKind.NO_NAME
        if parent.records is None:
            return is_denied and await self._is_signed(parent)
        is_missing = is_denied or parent.records.has_all_delegations
        return is_missing and (bool(dnssec_status(parent.records.zone.manifest)) or await self._is_signed(parent))

    async def _is_forwarded(self, domain: str) -> bool | None:
        if self.client.is_confined:
            return None
        found = await self.ask_resolver(Question(domain, SOA))
        return found is not None and found[1].outcome is AnswerKind.DATA

    # The servers

    async def _find_servers(self, seen: ZoneObservation) -> ZoneObservation:
        above = seen.parent.targets if seen.parent else ()
        if seen.zone is not None:
            seen = replace(seen, own=await self.finder.find(seen.zone))
        seen = replace(seen, delegated=await self._locate(seen, sorted(seen.delegated_names), above))
        if seen.zone is None:
            return replace(seen, own=await self._ask_for_other_servers(seen, above))
        return replace(seen, delegated=ZoneServers()) if seen.is_misdirected else seen

    async def _ask_for_other_servers(self, seen: ZoneObservation, above: Sequence[Target]) -> ZoneServers:
        """Without a Zone, only the servers that the parent leads to can say which others there are."""
        is_shared = seen.referral is not None and seen.referral.is_shared
        first = tuple(above if is_shared else seen.delegated.targets.values())
        response = await self._ask(Authority(seen.domain, None, first), Question(seen.domain, NS))
        names = response[1].values if response and response[1].outcome is AnswerKind.DATA else frozenset()
        servers = await self._locate(seen, sorted(names - seen.delegated_names)[:MAX_SERVERS], first)
        return servers.with_target(above[0]) if is_shared else servers

    async def _locate(self, seen: ZoneObservation, names: Sequence[str], sources: Sequence[Target]) -> ZoneServers:
        above = seen.parent.targets if seen.parent else ()
        known = seen.own.direct or [each for each in above if each.is_direct]
        is_on_known_servers = bool(known) and seen.referral is not None and seen.referral.is_shared
        hosted = is_on_known_servers or (seen.records is not None and is_hosted(seen.records.zone))
        found = await asyncio.gather(*(self._find_addresses(seen, name, sources) for name in names))
        servers = ZoneServers()
        for name, hosts in zip(names, found, strict=True):
            servers = servers.with_published(name, hosts, known, hosted=hosted)
        return servers

    async def _find_addresses(self, seen: ZoneObservation, name: str, sources: Sequence[Target]) -> HostAddresses:
        """Return the addresses at which a resolver looks for a name server."""
        referral = seen.referral or Referral()
        if glue := referral.glue.get(name):
            return HostAddresses(frozenset(glue))
        if name in referral.names and is_within(name, seen.domain) and not referral.is_shared:
            return HostAddresses()  # Without glue, only the server itself could tell.
        if name in seen.own.hosts:
            return HostAddresses(seen.own.hosts[name], complete=bool(seen.own.hosts[name]))
        return await self.finder.ask_for_addresses(name, sources) or await self.finder.resolve(name)

    async def _survey(self, seen: ZoneObservation) -> ZoneObservation:
        servers = seen.own
        for target in seen.delegated.targets.values():
            servers = servers.with_target(target)
        states = await survey(self.client, seen.zone, seen.domain, servers.targets.values())
        return replace(seen, states=tuple(states), joined=self.finder.joined)

    async def _try_tcp(self, seen: ZoneObservation) -> dict[Target, str]:
        targets = seen.servers_that_are(Verdict.CURRENT)  # These have answered, so the user may query them.
        attempts = (
            self._tcp_errors.get(each.address, partial(find_tcp_error, each.address, seen.domain)) for each in targets
        )
        return _failures(targets, await asyncio.gather(*attempts))

    # DNSSEC

    async def _is_signed(self, authority: Authority) -> bool:
        response = await self._ask(authority, Question(authority.domain, DNSKEY))
        return response is not None and response[1].outcome is AnswerKind.DATA

    async def _observe_dnssec(self, seen: ZoneObservation) -> DnssecState:
        parent, zone = seen.parent, seen.authority
        state = DnssecState(signature_errors=await self._validate_own_signatures(seen))
        if parent is None or not seen.is_delegated or not zone.targets:
            return state
        state = replace(state, ds=await self._read_ds(parent, seen.domain), is_signed=await self._is_signed(zone))
        if not (ds := state.ds):
            return state
        state = replace(state, is_parent_signed=await self._is_signed(parent))
        if not state.is_signed:
            return state
        failing = list(await self._validate(seen.domain, zone.targets, ds))
        # Validating again without the DS records distinguishes a wrong signature from a wrong DS record.
        errors = await self._validate(seen.domain, failing, frozenset())
        return replace(state, signature_errors={**state.signature_errors, **errors}, matches_ds=not failing)

    async def _validate_own_signatures(self, seen: ZoneObservation) -> dict[Target, str]:
        """Validate a Zone that the installation signs by this machine's clock, which the manager cannot do."""
        status = dnssec_status(seen.zone.manifest) if seen.zone is not None else {}
        if seen.is_pending or not status.get("keys"):
            return {}
        # Only in this phase is the parent known to have the DS records in the status.
        ds = status["ds"] if status.get("phase") == "Secure" else ()
        return await self._validate(
            seen.domain, list(filter(seen.is_registered, seen.authority.targets)), frozenset(ds)
        )

    async def _validate(self, domain: str, targets: Sequence[Target], ds: frozenset[str]) -> dict[Target, str]:
        # Cryptography is slow to import, and only a signed zone needs it.
        from controllers.providers.hosted.served.validate import ExpectedZone, find_problem

        expected = ExpectedZone(domain, is_signed=True, ds=ds)
        attempts = (find_problem(self.client, each.address, expected, system.time()) for each in targets)
        return _failures(targets, await asyncio.gather(*attempts))

    async def _read_ds(self, parent: Authority, domain: str) -> frozenset[str] | None:
        response = await self._ask(parent, Question(domain, DS))
        if response is None:
            return None
        _, answer = response
        values = answer.values if answer.outcome is AnswerKind.DATA else ()
        return frozenset(_normalize_ds(each) for each in values if each.split()[2] in _KNOWN_DIGEST_TYPES)


def _failures(targets: Sequence[Target], errors: Sequence[str | None]) -> dict[Target, str]:
    return {target: error for target, error in zip(targets, errors, strict=True) if error}


def _implied_referral(parent: Authority, zone: StoredZone | None) -> Referral | None:
    """Return what a parent that cannot be asked and has no NS RecordSet must have for a Zone on the same servers."""
    if zone is None or parent.records is None or not parent.records.has_all_delegations:
        return None
    is_shared = servers_of(zone).are_shared_with(servers_of(parent.records.zone))
    return Referral(is_shared=True) if is_shared else None


def _declared_referral(parent: Authority, domain: str) -> Referral | None:
    """Return the delegation that the parent's RecordSets declare, if there is one."""
    if (record := parent.find(domain, "NS")) is None:
        return None
    names = frozenset(each.removesuffix(".").lower() for each in record.values[:MAX_SERVERS])
    addresses = {name: [parent.find(name, kind) for kind in ("A", "AAAA")] for name in names}
    return Referral(
        names, {name: [v for each in found if each for v in each.values] for name, found in addresses.items()}
    )


def _normalize_ds(text: str) -> str:
    fields = text.upper().split()
    return " ".join([*fields[:3], "".join(fields[3:])])
