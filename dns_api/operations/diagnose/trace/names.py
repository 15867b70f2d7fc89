"""Observing a name and the names that it leads to, in the order in which a resolver meets them."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

import dns.rdatatype

from controllers.probe.answer import Answer, Question, parse_answer
from dns_api.operations.diagnose.comparison import compare_answer, desired_record_set
from dns_api.operations.diagnose.expectation import Match
from dns_api.operations.diagnose.observation import (
    MAX_REDIRECTIONS,
    Answers,
    Authority,
    Chain,
    ClientAnswers,
    EndlessChain,
    Link,
    Lookup,
    Observation,
    ZoneObservation,
    data_of,
    is_usable,
)
from dns_api.operations.diagnose.trace.known import KnownZones
from dns_api.operations.diagnose.zone_servers import Target, is_example_name
from dns_api.operations.input.values import REVERSE_SUFFIXES
from dns_api.operations.read.objects import SharedZone, StoredZone, servers_of
from dns_api.operations.read.store import Record
from lib.zonemodel.chain import ADDRESS_TYPES
from lib.zonemodel.name import ancestors

MAX_TYPES: Final = 12
MAX_HOSTS: Final = 8
"""The number of MX or SRV targets that are followed."""


class NameWalker:
    """Follows one name in one view. If `walk` is cancelled, `observations` has what it has seen so far."""

    def __init__(self, known: KnownZones, view: StoredZone | None, name: str) -> None:
        self.observations: list[Observation] = []
        self._known, self._view, self._name = known, view, name
        self._observer, self._client = known.observer, known.observer.client
        self._domains: set[str] = set()

    async def walk(self, kind: str | None) -> None:
        types = [kind] if kind else _usual_types(self._name)
        first = await self._look_up(self._name, types, wants_all_types=kind is None)
        if kind == "CNAME" and first.target:
            types = _usual_types(self._name)
        chain = await self._follow(first, types, None, ())
        if chain is not None and chain.end.data:
            await self._follow_hosts(chain.end)
            await self._ask_as_client(chain)

    async def _follow(
        self, start: Lookup, types: Sequence[str], origin: Link | None, before: Sequence[str]
    ) -> Chain | None:
        """Follow CNAME records and aliases. Returns None if there is no end. `origin` led to `start`."""
        lookups, visited = [start], [*before, start.name]
        while target := lookups[-1].target:
            if not self._may_follow(lookups[-1].redirection, target, visited):
                return None
            lookups.append(await self._look_up(target, types))
            visited.append(target)
        end = lookups[-1]
        await self._follow_aliases(end, types, visited)
        domains = ancestors(end.authority.domain) if end.authority else ()
        above = filter(None, (self._observer.directory.choose(each, self._view) for each in domains))
        chain = Chain(self._name, tuple(lookups), types, origin, tuple(above))
        self.observations.append(chain)
        return chain

    async def _follow_aliases(self, end: Lookup, types: Sequence[str], visited: Sequence[str]) -> None:
        aliases = {
            each.alias.lower().removesuffix("."): each for each in end.records if each.alias and each.type in types
        }
        for target, record in aliases.items():
            link = Link(end, "alias", record)
            if self._may_follow(link, target, visited):
                wanted = (
                    ADDRESS_TYPES if record.type in ADDRESS_TYPES else [record.type]
                )  # Route 53 has aliases of any type.
                await self._follow(await self._look_up(target, wanted), wanted, link, visited)

    def _may_follow(self, link: Link, target: str, visited: Sequence[str]) -> bool:
        if target not in visited and len(visited) <= MAX_REDIRECTIONS:
            return True
        self.observations.append(EndlessChain(link, target, is_loop=target in visited))
        return False

    async def _follow_hosts(self, end: Lookup) -> None:
        for kind in ("MX", "SRV"):
            for value in sorted(end.data.get(kind, ()))[:MAX_HOSTS]:
                fields, _, host = value.rpartition(" ")
                if host := host.removesuffix("."):  # Otherwise, the domain has no such service (RFC 7505, RFC 2782).
                    link = Link(end, kind, end.find(kind), f"{fields} {host}.")
                    await self._follow(await self._look_up(host, ADDRESS_TYPES), ADDRESS_TYPES, link, ())

    async def _find_authority(self, name: str) -> Authority | None:
        await self._known.read_path(name)
        authority, start, known = None, len(self.observations), frozenset(self._domains)
        async for seen in self._observer.observe_path(name, self._view):
            if _is_cut_off(seen):
                # The clients of a private zone get there through a forwarder, so faults of the parents do not matter.
                del self.observations[start:]
                self._domains = set(known)
            authority = seen.authority
            if seen.domain not in self._domains:
                self._domains.add(seen.domain)
                self.observations.append(seen)
        return authority

    async def _look_up(self, name: str, types: Sequence[str], *, wants_all_types: bool = False) -> Lookup:
        # The parent answers for a DS record.
        asks_parent = list(types) == ["DS"] and not self._observer.directory.find_private(name, self._view)
        authority = await self._find_authority(name.partition(".")[2] if asks_parent else name)
        records = authority.records.answering(name) if authority and authority.records else []
        if wants_all_types:
            types = [*types, *_declared_types(name, authority, records)]
        lookup = Lookup(name, authority, records, tuple(dict.fromkeys(["CNAME", *types]))[:MAX_TYPES], wants_all_types)
        if authority is not None and authority.targets:
            lookup = await self._ask_servers(lookup, authority)
        elif authority is not None and (confirmed := await self._confirm_own_records(lookup, authority)):
            lookup = confirmed
        elif not lookup.is_private or self._observer.has_chosen_resolver:  # The system's may be a public one.
            lookup = await self._ask_resolver(lookup)
        self.observations.append(lookup)
        return lookup

    async def _ask_servers(self, lookup: Lookup, authority: Authority) -> Lookup:
        async def ask(target: Target) -> Answers:
            queries = (
                self._client.ask(target.address, _question(lookup.name, each), authority.domain)
                for each in lookup.types
            )
            return dict(zip(lookup.types, await asyncio.gather(*queries), strict=True))

        replies = await asyncio.gather(*map(ask, authority.targets))
        by_server = dict(zip(map(str, authority.targets), replies, strict=True))
        return replace(lookup, answers=next(filter(is_usable, replies), {}), by_server=by_server)

    async def _confirm_own_records(self, lookup: Lookup, authority: Authority) -> Lookup | None:
        """Ask the servers on this machine for a tenant's own records in another team's Zone.

        The tenant cannot reach those servers, and may not read the zone's other records. So only the names and types of
        the tenant's records are asked for. If an answer has anything else, it is dropped, and the result is None.
        """
        zone = authority.records.zone if authority.records else None
        own = [record for record in lookup.records if record.fqdn == lookup.name and record.type in lookup.types]
        if not isinstance(zone, SharedZone) or not own:
            return None
        if any(record.parsed.status.audit for record in own):
            return None  # The manager has found the record broken. That its servers have it must not look like success.
        local = replace(authority, targets=await self._observer.finder.find_local(zone))
        types = tuple(dict.fromkeys(str(record.type) for record in own))
        asked = await self._ask_servers(replace(lookup, authority=local, types=types), local)
        is_confirmed = all(_is_served_everywhere(record, zone, asked) for record in own)
        return asked if asked.answers and is_confirmed else None

    async def _ask_resolver(self, lookup: Lookup) -> Lookup:
        replies = await asyncio.gather(
            *(self._observer.ask_resolver(_question(lookup.name, each)) for each in lookup.types)
        )
        answers = {kind: reply[1] for kind, reply in zip(lookup.types, replies, strict=True) if reply is not None}
        resolver = next((reply[0] for reply in replies if reply is not None), None)
        lookup = replace(lookup, resolver=resolver, resolver_answers=answers, is_confined=self._client.is_confined)
        return replace(lookup, answers=answers) if _is_resolver_credible(lookup) else lookup

    async def _ask_as_client(self, chain: Chain) -> None:
        first = chain.lookups[0]
        authority = first.authority
        if authority is None or not authority.targets:
            return
        kind = next(iter(chain.end.data))
        question = _question(first.name, kind)
        has_asked_chosen = self._observer.has_chosen_resolver and not self._client.is_confined
        chosen = self._observer.finder.resolvers if has_asked_chosen else ()
        # A resolver without an uplink times out when it is asked for the parent zones, but can still know this name.
        self._client.forget_timeouts(chosen)
        resolved = await self._observer.ask_resolver(question)
        forwarded: list[Answer] = []
        if first.target and not authority.is_delegated:  # Without a delegation, clients get here through a forwarder.
            for target in authority.targets:
                reply = await self._client.query(target.address, question, recursion=True)
                forwarded.append(
                    reply if isinstance(reply, Answer) else parse_answer(reply, question, authority.domain)
                )
        has_views = len(self._observer.directory.views_of(authority.domain)) > 1
        self.observations.append(ClientAnswers(chain, authority, kind, has_views, resolved, tuple(forwarded), chosen))


def _is_served_everywhere(record: Record, zone: StoredZone, lookup: Lookup) -> bool:
    """Return whether each server has answered with the values of a record. An alias has the values of another name."""
    if not record.values:
        return False
    declared = desired_record_set(record.parsed, zone)
    return all(
        compare_answer(server, record.parsed, declared, answers[record.type], Match.EXACT).matches
        for server, answers in lookup.by_server.items()
    )


def _is_cut_off(seen: ZoneObservation) -> bool:
    """Return whether a zone is private, and its public parent Zone does not delegate to it."""
    if seen.zone is None or seen.parent is None or seen.parent.records is None or seen.is_delegated:
        return False
    return servers_of(seen.zone).stays_out_of(
        servers_of(seen.parent.records.zone), is_established=bool(seen.delegated_names)
    )


def _is_resolver_credible(lookup: Lookup) -> bool:
    answers = lookup.resolver_answers
    if len(answers) < len(lookup.types):
        return False
    # A resolver that denies a name in one of our zones, or one for documentation, may simply not know the zone.
    may_be_blind = lookup.authority is not None or is_example_name(lookup.name)
    return bool(data_of(answers)) if may_be_blind else is_usable(answers)


def _declared_types(name: str, authority: Authority | None, records: Sequence[Record]) -> list[str]:
    declared = [str(each.type) for each in records if each.type not in ("CNAME", "DNAME")]
    is_bare_apex = authority is not None and authority.domain == name and not declared
    return ["NS"] if is_bare_apex else declared


def _usual_types(name: str) -> Sequence[str]:
    """Return the types that clients ask for at such a name."""
    if name.endswith(REVERSE_SUFFIXES):
        return ("PTR",)
    is_service = any(label.startswith("_") for label in name.split("."))
    return ("TXT", "SRV", "TLSA", "PTR", "A") if is_service else ADDRESS_TYPES


def _question(name: str, kind: str) -> Question:
    return Question(name, dns.rdatatype.from_text(kind))
