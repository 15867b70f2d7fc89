"""The records of a name, the answers of its servers, and the names that they lead to."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Final

import dns.rdatatype

from controllers.api.endpoint_group import ENDPOINT_MANAGER, MANAGED_BY_LABEL
from controllers.api.record_set import parse_record_set
from controllers.api.routing import HealthState, read_health
from controllers.probe.address import Address
from controllers.probe.answer import Answer, AnswerKind, Question, parse_answer
from controllers.providers.external.comparison import format_answer, format_values
from kube.text import format_list
from operations.diagnose.trace.result import Log, Status, Step
from operations.diagnose.trace.view import Directory, ZoneRecords, advise, explain_status, owner_of
from operations.diagnose.trace.zones import Authority, ZoneWalker
from operations.diagnose.verify import compare_answer, desired_record_set
from operations.diagnose.zone_servers import ServerFinder, is_example_name
from operations.read.apex import is_hosted
from operations.read.location import provider_of
from operations.read.manifests import Manifest
from operations.read.store import LIVE, Record, is_unpublished, short_name
from operations.read.values import REVERSE_SUFFIXES
from operations.read.views import server_group_of
from zonemodel.audit import is_validation_name
from zonemodel.name import ancestors, is_at_or_below

MAX_REDIRECTIONS: Final = 11
"""The default limit of Unbound and BIND."""
MAX_TYPES: Final = 12
MAX_HOSTS: Final = 8
"""The number of MX or SRV targets that are followed."""
MAX_LISTED: Final = 4
ADDRESSES: Final = ("A", "AAAA")
_NEGATIVE: Final = (AnswerKind.NO_NAME, AnswerKind.NO_DATA)

Answers = Mapping[str, Answer]
"""One server's answers by record type."""


@dataclass(frozen=True, slots=True)
class Lookup:
    """What is declared and what is answered at one name. `answers` is empty if nobody answered."""

    name: str
    authority: Authority | None
    records: Sequence[Record] = ()
    answers: Answers = field(default_factory=dict)

    @property
    def zone(self) -> ZoneRecords | None:
        return self.authority.records if self.authority else None

    @property
    def target(self) -> str | None:
        return _cname_target(self.answers)

    @property
    def data(self) -> dict[str, frozenset[str]]:
        return _data_of(self.answers)

    @property
    def is_denied(self) -> bool:
        """Whether it is certain that the name has none of the types."""
        return bool(self.answers) and all(each.outcome in _NEGATIVE for each in self.answers.values())

    def find(self, *types: str) -> Record | None:
        return next((each for each in self.records if each.type in types), None)


@dataclass(frozen=True, slots=True)
class Link:
    """A record that leads to another name. `value` is set if it is one of several that the record set can have."""

    source: Lookup
    kind: str
    record: Record | None
    value: str = ""

    def __str__(self) -> str:
        return f"the {self.kind} record of {self.source.name}"

    @property
    def owner(self) -> str:
        if self.record is not None:
            return owner_of(self.record)
        return self.source.authority.owner if self.source.authority else f"the operator of {self.source.name}"

    def advise_removal(self) -> str:
        record, zone = self.record, self.source.zone
        if record is None or zone is None:
            return f"have {self} changed"
        kind = "ALIAS" if record.alias else record.type
        command = zone.command("delete", record.fqdn, kind, *filter(None, [self.value]))
        return advise(record, f"remove the {self.kind} record with {command}")

    def advise_retargeting(self, old: str, new: str) -> str:
        record, zone = self.record, self.source.zone
        if record is None or zone is None or not any(f" {each}".endswith(f" {old}.") for each in record.values):
            return f"use {new} instead"
        values = [f" {each}".replace(f" {old}.", f" {new}.")[1:] for each in record.values]
        return advise(record, f"run {zone.command('set', record.fqdn, record.type, *dict.fromkeys(values))}")


class NameWalker:
    """Follows one name in one view."""

    def __init__(self, finder: ServerFinder, directory: Directory, start: Manifest | None) -> None:
        self.log = Log()
        self.end: Lookup | None = None
        """The name that has the records which clients get."""
        self._name = ""
        self._kind: str | None = None
        self.answer = ""
        """What clients get. Empty if that is unknown or nothing."""
        self.forwarding = ""
        """What a resolver must forward where to get that answer. Empty if a delegation leads there."""
        self.absence: Step | None = None
        """Set if the name itself has no records, which is expected in some views."""
        self._client, self._directory, self._start = finder.dns_client, directory, start
        self._zones = ZoneWalker(finder, directory, start, self.log)

    async def trace(self, name: str, kind: str | None) -> None:
        types = [kind] if kind else _usual_types(name)
        self._name, self._kind = name, kind
        first = await self._look_up(name, types, with_declared=kind is None)
        if kind == "CNAME" and (target := first.target):
            self.answer, types = f"CNAME {target}", _usual_types(name)
        chain = await self._follow(first, types, None, ())
        end = chain[-1]
        if not end.data or end.target:
            return
        self.end = end
        through = f" through {format_list([each.name for each in chain[1:]], MAX_LISTED)}" if chain[1:] else ""
        self.answer = self.answer or self._describe_answer(end, types, through)
        await self._follow_hosts(end)
        await self._compare_with_resolver(chain)

    def _describe_answer(self, end: Lookup, types: Sequence[str], through: str) -> str:
        """Give the values of the types that clients usually ask for, and only the names of the others."""
        usual = {kind: values for kind, values in end.data.items() if kind in types}
        if usual or types != ADDRESSES:
            others = [kind for kind in end.data if usual and kind not in usual]
            return _format_data(usual or end.data) + through + (f" (and {', '.join(others)} records)" if others else "")
        if wildcard := _describe_wildcard(end):
            self.log.add(Status.NOTE, f"{end.name} has no address{wildcard}")
        found = _format_data(end.data) if len(end.data) == 1 else f"{', '.join(end.data)} records"
        return f"no address, only {found}{through}"

    # Following

    async def _follow(
        self, start: Lookup, types: Sequence[str], link: Link | None, seen: Sequence[str]
    ) -> list[Lookup]:
        """Follow CNAME records and aliases to the end, and report an end without records. `link` led to `start`."""
        chain = [start]
        while target := chain[-1].target:
            current = chain[-1]
            self._check_records(current)
            record = current.find("CNAME", "DNAME")
            link = Link(current, record.type if record else "CNAME", record)
            if not self._may_follow(link, target, [*seen, *(each.name for each in chain)]):
                return chain
            chain.append(await self._look_up(target, types))

        end, visited = chain[-1], [*seen, *(each.name for each in chain)]
        aliases = {
            each.alias.lower().removesuffix("."): each for each in end.records if each.alias and each.type in types
        }
        for target, record in aliases.items():
            # The target comes first, because it explains why an alias is not live.
            alias = Link(end, "alias", record)
            if self._may_follow(alias, target, visited):
                wanted = ADDRESSES if record.type in ADDRESSES else [record.type]  # Route 53 has aliases of any type.
                await self._follow(await self._look_up(target, wanted), wanted, alias, visited)
        self._check_records(end)
        if end.is_denied:
            self._report_missing(end, types, link)
        return chain

    def _may_follow(self, link: Link, target: str, seen: Sequence[str]) -> bool:
        if target in seen:
            message = f"{link} leads back to {target}, which makes a loop"
        elif len(seen) > MAX_REDIRECTIONS:
            message = f"{link} makes the chain longer than the {MAX_REDIRECTIONS} steps that resolvers follow"
        else:
            return True
        record, zone = link.record, link.source.zone
        fix = link.advise_removal()
        if record is not None and zone is not None and record.type == "CNAME":
            fix = advise(record, f"end the chain there with {zone.command('set', record.fqdn, 'A', 'ADDRESS')}")
        self.log.add(Status.PROBLEM, message, link.owner, fix)
        return False

    async def _follow_hosts(self, end: Lookup) -> None:
        """Check that the targets of MX and SRV records have addresses."""
        for kind in ("MX", "SRV"):
            record = end.find(kind)
            for value in sorted(end.data.get(kind, ()))[:MAX_HOSTS]:
                fields, _, host = value.rpartition(" ")
                if not (host := host.removesuffix(".")):  # The domain has no such service (RFC 7505, RFC 2782).
                    continue
                link = Link(end, kind, record, f"{fields} {host}.")
                chain = await self._follow(await self._look_up(host, ADDRESSES), ADDRESSES, link, ())
                if len(chain) > 1 and chain[-1].data:
                    self._report_cname_host(link, host, chain[-1].name)

    def _report_cname_host(self, link: Link, host: str, canonical: str) -> None:
        message = f"{link} points to {host}, which is a CNAME, and some clients refuse that"  # RFC 2181 section 10.3
        self.log.add(Status.PROBLEM, message, link.owner, link.advise_retargeting(host, canonical))

    # Asking

    async def _look_up(self, name: str, types: Sequence[str], *, with_declared: bool = False) -> Lookup:
        # The parent answers for a DS record.
        authority = await self._zones.find_authority(name.partition(".")[2] if list(types) == ["DS"] else name)
        zone = authority.records if authority else None
        records = zone.answering(name) if zone else []
        if with_declared:
            declared = [str(each.type) for each in records if each.type not in ("CNAME", "DNAME")]
            is_bare_apex = authority is not None and authority.domain == name and not declared
            types = [*types, *(["NS"] if is_bare_apex else declared)]
        types = list(dict.fromkeys(["CNAME", *types]))[:MAX_TYPES]
        for record in records:
            if record.type in (*types, "DNAME"):
                values = format_list([*record.answer_lines, *record.routing_lines], MAX_LISTED, "; ")
                status, verb = Status.OK, "is" if record.fqdn == name else f"answers for {name} with"
                if record.status != LIVE:
                    status, verb = Status.NOTE, "is declared as"
                self.log.add(status, f"{record} {verb} {_shorten(values)}", owner_of(record))

        if authority is None or not authority.targets:
            return Lookup(name, authority, records, await self._ask_resolver(name, types, authority))
        replies = await asyncio.gather(*(self._ask(each.address, authority, name, types) for each in authority.targets))
        by_server = {str(target): each for target, each in zip(authority.targets, replies, strict=True)}
        lookup = Lookup(name, authority, records, next(filter(_is_usable, replies), {}))
        self._report_answers(lookup, by_server)
        return lookup

    async def _ask(self, address: Address, authority: Authority, name: str, types: Sequence[str]) -> Answers:
        queries = (self._client.ask(address, _question(name, each), authority.domain) for each in types)
        return dict(zip(types, await asyncio.gather(*queries), strict=True))

    async def _ask_resolver(self, name: str, types: Sequence[str], authority: Authority | None) -> Answers:
        reason = (
            f"no server of {authority} could be queried" if authority else f"no Zone that you can read contains {name}"
        )
        if self._client.is_confined:
            self.log.add(Status.UNKNOWN, reason, fix="to look it up, run `dns-api trace` on your own machine")
            return {}
        replies = await asyncio.gather(*(self._zones.ask_resolver(_question(name, each)) for each in types))
        answers = {kind: reply[1] for kind, reply in zip(types, replies, strict=True) if reply is not None}
        resolver = next((reply[0] for reply in replies if reply is not None), None)
        # A resolver that denies a name in one of our zones may simply not know that zone.
        is_blind = authority is not None and not _data_of(answers)
        if authority is None and is_example_name(name) and not _data_of(answers):
            self.log.add(Status.UNKNOWN, f"{name} is outside your Zones, and reserved for documentation")
            return {}
        if len(answers) < len(types) or not _is_usable(answers) or is_blind:
            outcome = f"the resolver {resolver} answers {_summarize(answers)}" if resolver else "no resolver answered"
            self.log.add(Status.UNKNOWN, f"{reason}, and {outcome}")
            return {}
        status = Status.OK if _data_of(answers) else Status.NOTE
        self.log.add(status, f"for {name}, the resolver {resolver} answers {_summarize(answers)}")
        return answers

    async def _compare_with_resolver(self, chain: Sequence[Lookup]) -> None:
        """Report a resolver that does not give clients what the servers say."""
        first, end = chain[0], chain[-1]
        if first.authority is None or not first.authority.targets:
            return
        kind, expected = next(iter(end.data.items()))
        has_views = len(self._directory.views_of(first.authority.domain)) > 1
        reply = await self._zones.ask_resolver(_question(first.name, kind))
        if reply is not None:
            resolver, answer = reply
            is_fixed = all(each.records and all(map(_has_fixed_values, each.records)) for each in chain)
            if answer.values == expected or (answer.values and not is_fixed):
                self.log.add(Status.OK, f"the resolver {resolver} answers {kind} {format_values(answer.values)}")
                return
            if _stops_early(answer, first):
                self._report_unfinished_chain(resolver, answer, chain, kind)
                return
            message = f"the resolver {resolver} answers {format_values(answer.values) or _summarize({kind: answer})}"
            if first.authority.is_delegated and not has_views:
                fix = "wait for its cache to expire or flush it, and check its forwarding and DNSSEC settings"
                self.log.add(Status.WARNING, message, fix=fix)
                return
            self.log.add(Status.NOTE, f"{message}, so it has an old answer or does not use this zone")
        if not first.authority.is_delegated:
            self.forwarding = f"{first.authority} to {first.authority.targets[0].address}"
            await self._check_forwarded_answer(first.authority, chain, kind)

    def _report_unfinished_chain(self, resolver: Address, answer: Answer, chain: Sequence[Lookup], kind: str) -> None:
        """Report a resolver whose clients get the CNAME, but not the records at its end."""
        last = answer.chain[-1]
        message = f"the resolver {resolver} answers {chain[0].name} with a CNAME to {last} but no {kind} record"
        if answer.rcode == "NXDOMAIN":
            fix = f"have it forward the zone of {last} too, or flush its cache"
            self.log.add(Status.PROBLEM, f"{message}, because it does not find that name", fix=fix)
            return
        message += ", as a forwarder such as dnsmasq or CoreDNS does, which does not follow CNAMEs"
        self.log.add(Status.PROBLEM, message, fix=_advise_forwarder(chain))

    async def _check_forwarded_answer(self, authority: Authority, chain: Sequence[Lookup], kind: str) -> None:
        """Warn if a forwarder would get a chain without its end. Without a delegation, that is how clients get here."""
        if len(chain) == 1:
            return
        question = _question(chain[0].name, kind)
        for target in authority.targets:
            if not self._client.may_query(target.address):
                continue
            reply = await self._client.query(target.address, question, recursion=True)
            answer = reply if isinstance(reply, Answer) else parse_answer(reply, question, authority.domain)
            if _stops_early(answer, chain[0]):
                message = f"a forwarder such as dnsmasq or CoreDNS gets only a CNAME to {answer.chain[-1]}, and does not follow it"
                self.log.add(Status.WARNING, message, fix=_advise_forwarder(chain))
                return

    # Judging

    def _report_answers(self, lookup: Lookup, by_server: Mapping[str, Answers]) -> None:
        groups: dict[str, list[str]] = {}
        for server, answers in by_server.items():
            groups.setdefault(_summarize(answers), []).append(server)
        for summary, servers in groups.items():
            is_usable = _is_usable(by_server[servers[0]])
            status = Status.OK if _data_of(by_server[servers[0]]) else Status.NOTE
            if not is_usable:
                status = Status.WARNING if lookup.answers else Status.UNKNOWN
            verb = "answers" if len(servers) == 1 else "answer"
            self.log.add(status, f"for {lookup.name}, {format_list(servers, MAX_LISTED)} {verb} {summary}")

        usable = {server: each for server, each in by_server.items() if _is_usable(each)}
        differs = [self._compare_record(lookup, record, usable) for record in lookup.records]
        # Values can differ on purpose, by weight or location, but a type must exist everywhere.
        shapes = {tuple(_data_of(each)) for each in usable.values()}
        if len(shapes) > 1 and not any(differs) and lookup.authority is not None:
            message = f"the name servers of {lookup.authority} disagree on which records {lookup.name} has"
            self.log.add(Status.PROBLEM, message, lookup.authority.owner, "have each of them load the current zone")

    def _compare_record(self, lookup: Lookup, record: Record, by_server: Mapping[str, Answers]) -> bool:
        """Report the first server whose answer is not that of a live record, and return whether there is one."""
        zone = lookup.zone
        if zone is None or record.status != LIVE or not _is_predictable(zone, record, lookup.name):
            return False
        claim = parse_record_set(record.manifest)
        declared = desired_record_set(claim, zone.domain)
        for server, answers in by_server.items():
            answer = answers.get(record.type)
            if (
                answer is None
                or not answer.outcome.is_answer
                or compare_answer(server, claim, declared, answer).matches
            ):
                continue
            message = f"{server} answers {format_answer(answer)} for {lookup.name} {record.type}"
            message += f" instead of {format_values(declared.values)}"
            self.log.add(Status.PROBLEM, message, owner_of(record), _advise_drift(zone))
            return True
        return False

    def _check_records(self, lookup: Lookup) -> None:
        """Report the RecordSets at a name that are not live or not healthy."""
        if (zone := lookup.zone) is None:
            return
        unpublished = [each for each in zone.declared(lookup.name) if is_unpublished(each.manifest)]
        for record in (*lookup.records, *unpublished):
            wants_all_types = lookup.name == self._name and self._kind is None
            if lookup.answers and record.type not in (*lookup.answers, "DNAME") and not wants_all_types:
                continue
            # Anyone can create a RecordSet that is rejected, so it matters only if the name lacks an answer.
            is_answered = bool(lookup.data) and record in unpublished
            if record.disabled:
                command = zone.command("set", record.fqdn, "ALIAS" if record.alias else record.type, "--enable")
                status = Status.NOTE if is_answered else Status.PROBLEM
                self.log.add(status, f"{record} is disabled", owner_of(record), advise(record, f"run {command}"))
            elif record.status != LIVE:
                reason, fix = explain_status(record.manifest, zone.zone)
                status = Status.WARNING if is_answered else Status.PROBLEM
                subject = f"another RecordSet for {record}" if is_answered and lookup.find(record.type) else record
                self.log.add(status, f"{subject} is not live ({reason})", owner_of(record), fix)
            else:
                self._check_health(zone, record)

    def _check_health(self, zone: ZoneRecords, record: Record) -> None:
        if not (lines := format_list(record.health_lines, MAX_LISTED)):
            return
        health = read_health(record.manifest["status"].get("provider", {}).get("data"))
        served = [each for each in health if each.served]
        if served and all(each.state is HealthState.UNHEALTHY for each in served):
            command = zone.command("set", record.fqdn, record.type, "--health-check", "off")
            fix = f"repair the service or, if the check is wrong, {advise(record, f'remove it with {command}')}"
            self.log.add(
                Status.PROBLEM, f"every value of {record} fails its health check: {lines}", owner_of(record), fix
            )
        else:
            self.log.add(Status.WARNING, f"in {record}, {lines}", owner_of(record))

    def _report_missing(self, end: Lookup, types: Sequence[str], link: Link | None) -> None:
        exists = any(each.outcome is AnswerKind.NO_DATA for each in end.answers.values())
        state = f"has no {' or '.join(types)} record" if exists else "does not exist"
        declared = end.zone.declared(end.name) if end.zone else []
        if any(each.type in end.answers and (each.disabled or each.status != LIVE) for each in declared):
            return  # That RecordSet has been reported, and the advice to create another would fail.
        similar = end.zone.find_similar(end.name, types) if end.zone and not exists else None
        step = self._explain_missing(end, state)
        if step is None and link is not None and link.kind == "CNAME" and is_validation_name(self._name):
            self.answer = f"CNAME {end.name}"
            message = f"{end.name} {state}, which is normal except while a certificate is being validated"
            step = Step(Status.WARNING, message, link.owner)
        elif step is None and link is not None:
            fix = _advise_repair(link, end, types, similar)
            step = Step(Status.PROBLEM, f"{link} points to {end.name}, which {state}", link.owner, fix)
        if step is not None:
            self.log.add(step.status, step.message, step.owner, step.fix)
            return
        owner = end.authority.owner if end.authority else ""
        fix = _advise_creation(end, types) or "check the spelling, or have its operator create it"
        if similar:
            fix = f"you may mean {similar}; otherwise {fix}"
        self.absence = Step(Status.PROBLEM, f"{end.name} {state}{_describe_wildcard(end)}", owner, fix)

    def _explain_missing(self, end: Lookup, state: str) -> Step | None:
        """Find a RecordSet that was meant to answer for a name."""
        if end.authority is None:
            return None
        for domain in ancestors(end.authority.domain):
            above = self._directory.choose(domain, self._start)
            hidden = [each for each in above.published(end.name) if each.type not in ("NS", "DS")] if above else []
            if above is not None and hidden:
                record, fix = hidden[0], _advise_move(hidden[0], above, end.authority)
                message = f"{record} is in the zone {domain}, but {end.authority} answers for that name"
                return Step(Status.PROBLEM, message, owner_of(record), fix)
        zone = end.authority.editable
        if zone is not None and (doubled := zone.published(f"{end.name}.{zone.domain}")) and doubled[0].values:
            record = doubled[0]
            message = f"{end.name} {state}, but {record.fqdn} does, because a RecordSet's name is relative to its zone"
            commands = (
                zone.command("set", end.name, record.type, *record.values),
                zone.command("delete", record.fqdn, record.type),
            )
            return Step(Status.PROBLEM, message, owner_of(record), advise(record, f"run {' and '.join(commands)}"))
        return None


def _usual_types(name: str) -> Sequence[str]:
    """Return the types that clients ask for at such a name."""
    if name.endswith(REVERSE_SUFFIXES):
        return ("PTR",)
    is_service = any(label.startswith("_") for label in name.split("."))
    return ("TXT", "SRV", "TLSA", "PTR", "A") if is_service else ADDRESSES


def _question(name: str, kind: str) -> Question:
    return Question(name, dns.rdatatype.from_text(kind))


def _cname_target(answers: Answers) -> str | None:
    for kind, answer in answers.items():
        if kind == "CNAME" and answer.outcome is AnswerKind.DATA:
            return min(answer.values)
        if answer.outcome is AnswerKind.ALIAS:
            return answer.chain[0]
    return None


def _data_of(answers: Answers) -> dict[str, frozenset[str]]:
    if target := _cname_target(answers):
        return {"CNAME": frozenset({target})}
    return {kind: each.values for kind, each in answers.items() if each.outcome is AnswerKind.DATA}


def _is_usable(answers: Answers) -> bool:
    """Return whether there are records, or a denial for every type. An error such as SERVFAIL means unknown."""
    return bool(_data_of(answers)) or all(each.outcome in _NEGATIVE for each in answers.values())


def _summarize(answers: Answers) -> str:
    if data := _data_of(answers):
        return _format_data(data)
    worst = max(answers.values(), key=lambda each: each.outcome not in _NEGATIVE)
    return format_answer(worst)


def _format_data(data: Mapping[str, frozenset[str]]) -> str:
    return " and ".join(f"{kind} {format_values(values)}" for kind, values in data.items())


def _shorten(text: str) -> str:
    return format_values([text])


def _has_fixed_values(record: Record) -> bool:
    return bool(record.values) and not record.manifest["spec"].get("options")


def _is_predictable(zone: ZoneRecords, record: Record, name: str) -> bool:
    """Return whether the RecordSet says what servers answer for a name."""
    if not record.values or (record.fqdn != name and (record.type == "DNAME" or not zone.is_complete)):
        return False
    # Other providers can proxy a name, flatten a CNAME at the apex, or mix in the members of other writers.
    is_flattened = record.type == "CNAME" and record.fqdn == zone.domain
    return is_hosted(zone.zone) or (_has_fixed_values(record) and not is_flattened)


def _stops_early(answer: Answer, start: Lookup) -> bool:
    """Return whether an answer has the CNAME that the servers have at `start`, but no records at the end of the chain."""
    return answer.outcome is AnswerKind.ALIAS and not answer.values and answer.chain[0] == start.target


def _is_followed(source: ZoneRecords | None, target: ZoneRecords | None, group: str) -> bool:
    """Return whether a server of `group` that follows CNAMEs continues from one zone in the other."""
    if source is None or target is None or not is_hosted(target.zone) or server_group_of(target.zone) != group:
        return False
    is_subdomain = is_at_or_below(target.zone["spec"]["domainName"], source.zone["spec"]["domainName"])
    return is_subdomain or target.key.namespace == source.key.namespace


def _advise_forwarder(chain: Sequence[Lookup]) -> str:
    """Say how to get the end of a chain into the answer that a forwarder receives."""
    first, zones = chain[0], [each.zone for each in chain]
    if first.zone is None or not is_hosted(first.zone.zone):
        return "use a recursive resolver for this zone, or replace the CNAME with addresses"
    group = server_group_of(first.zone.zone)
    if all(_is_followed(source, target, group) for source, target in pairwise(zones)):
        return "start the zone's name servers with --follow-cnames (in the chart, followCnames: true)"
    record = first.find("CNAME")
    if record is None or not set(chain[-1].data) & set(ADDRESSES):
        return "use a recursive resolver for this zone"
    if record.manifest["metadata"].get("labels", {}).get(MANAGED_BY_LABEL) == ENDPOINT_MANAGER:
        return "publish an alias instead, with the annotation external-dns.kubernetes.io/alias=true on its source"
    command = first.zone.command("set", record.fqdn, "ALIAS", f"{first.target}.")
    return advise(record, f"replace the CNAME with an alias: {command}")


def _advise_drift(zone: ZoneRecords) -> str:
    listing = f"`dns-api verify {short_name(zone.key)} --differences` lists all differences"
    if is_hosted(zone.zone):
        return f"have that server load the current zone; {listing}"
    if provider_of(zone.zone) == "external":
        return f"change the record on that server; {listing}"
    return f"it was changed at the provider, so undo that there or wait for the next repair of drift; {listing}"


def _advise_move(record: Record, above: ZoneRecords, authority: Authority) -> str:
    """Say how to move a record that a delegation hides into the zone that answers for it."""
    zone = authority.editable
    if zone is None or not record.values:
        return f"create it in {authority} instead"
    creation = zone.command("set", record.fqdn, record.type, *record.values)
    delegation = above.find(authority.domain, "NS")
    is_glue = delegation is not None and f"{record.fqdn}." in delegation.values
    if is_glue or record.owner is not None:
        return f"create it there too, with {creation}"
    return f"move it there with {creation} and {above.command('delete', record.fqdn, record.type)}"


def _advise_repair(link: Link, end: Lookup, types: Sequence[str], similar: str | None) -> str:
    """Return the ways to repair a link whose target is missing. `similar` is an existing name that it may mean."""
    creation, removal = _advise_creation(end, types), link.advise_removal()
    if similar and similar != link.source.name:
        return f"if you meant {similar}, {link.advise_retargeting(end.name, similar)}; or {creation or removal}"
    return f"{creation}, or {removal}" if creation else removal


def _advise_creation(end: Lookup, types: Sequence[str]) -> str:
    zone = end.authority.editable if end.authority else None
    if zone is None:
        return ""
    kind = types[0]
    return f"create it with {zone.command('add', end.name, kind, 'ADDRESS' if kind in ADDRESSES else 'VALUE')}"


def _describe_wildcard(end: Lookup) -> str:
    """Explain why a wildcard above a name does not answer for it (RFC 4592 section 2.2.1)."""
    if end.zone is None or any(each.name.startswith("*") for each in end.records):
        return ""
    wildcard = next((f"*.{each}" for each in ancestors(end.name) if end.zone.published(f"*.{each}")), None)
    return f", and {wildcard} does not apply, because a closer name exists" if wildcard else ""
