"""Comparing a zone's records with the answers of its name servers."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

import dns.message
import dns.rdatatype

from controllers.api.condition import ConditionResult
from controllers.api.group import ZONE_CLASSES, ZONES
from controllers.api.record_set import RecordSet, is_active, parse_record_set
from controllers.api.zone import Zone, parse_zone
from controllers.api.zone_class import parse_zone_class
from controllers.core.zoneunit.inputs import class_key_of
from controllers.core.zoneunit.parts import build_item
from controllers.probe.address import Address, ServerName
from controllers.probe.answer import Answer, AnswerKind, ProbeRecord, Question, build_question
from controllers.probe.client import DnsClient
from controllers.probe.prober import ProbePlan, Prober
from controllers.probe.round import ProbeRound
from controllers.providers.external.comparison import (
    DesiredRecordSet,
    build_desired,
    compare_records,
    format_answer,
    format_values,
)
from controllers.providers.external.config import PROVIDER_NAME as EXTERNAL
from controllers.providers.external.config import ExternalConfig
from controllers.providers.external.parameters import ProbeSettings, evaluate_parameters
from kube.client import Client
from kube.errors import NotFound
from kube.text import format_list, pluralize
from operations.diagnose.zone_servers import (
    DiagnosticClient,
    ServerFinder,
    ServerState,
    Target,
    Verdict,
    ZoneServers,
    survey,
)
from operations.output.errors import CommandError
from operations.output.escaping import escape_line
from operations.output.progress import ProgressCallback, ignore_progress
from operations.output.table import TableWriter
from operations.read.connection import RFC2136
from operations.read.manifests import Manifest
from operations.read.reader import Reader
from operations.read.routing import members_of, possible_answers, routing_of
from zonemodel.hosted_zone import GROUP as HOSTED
from zonemodel.name import Fqdn
from zonemodel.records import RecordBodies, RecordType

HEADER: Final = ("SERVER", "NAME", "TYPE", "RESULT", "EXPECTED", "ACTUAL")
RESULTS: Final = {
    "Programmed": "ok",
    "ExternalResourceMismatch": "differs",
    "ExternalResourceNotFound": "missing",
    "ProviderConflict": "lame",
    "ProviderUnavailable": "no answer",
}
MAX_CELL_CHARS: Final = 60
_QUOTED_OR_FINAL_DOT: Final = re.compile(r'("(?:[^"\\]|\\.)*"|\\.)|(?<=\S)\.(?!\S)')


@dataclass(frozen=True, slots=True)
class ComparisonRow:
    """One server's answer for one record set."""

    server: str
    desired: DesiredRecordSet
    condition: ConditionResult
    answer: Answer

    @property
    def matches(self) -> bool:
        return self.condition.accepted

    @property
    def result(self) -> str:
        return RESULTS.get(self.condition.reason, self.condition.reason.value)

    def cells(self) -> tuple[str, ...]:
        desired = self.desired
        observed = format_answer(self.answer)
        if self.answer.outcome is AnswerKind.DATA and desired.ttl_s not in (None, self.answer.ttl_s):
            observed += f" (TTL {self.answer.ttl_s})"
        return (
            self.server,
            desired.owner,
            desired.type.value,
            self.result,
            _truncate(format_values(desired.values)),
            _truncate(observed),
        )

    def to_json(self) -> dict[str, Any]:
        desired, answer = self.desired, self.answer
        is_data = answer.outcome is AnswerKind.DATA
        return {
            "server": self.server,
            "name": desired.owner,
            "type": desired.type.value,
            "result": self.result,
            "want": {"values": sorted(desired.values), "ttl": desired.ttl_s},
            "got": {
                "values": sorted(answer.values if is_data else answer.glue),
                "ttl": answer.ttl_s if is_data else None,
            },
            "answer": format_answer(answer),
        }


@dataclass(frozen=True, slots=True)
class Comparison:
    """The results for all servers and record sets of a zone."""

    round: ProbeRound
    rows: Sequence[ComparisonRow]
    warnings: Sequence[str] = ()
    server_problems: Sequence[str] = ()
    silent_servers: frozenset[str] = frozenset()
    """The servers that have a line in `server_problems` instead of a row for each timeout."""

    @property
    def mismatches(self) -> list[ComparisonRow]:
        return [row for row in self.rows if not row.matches]

    @property
    def exit_code(self) -> int:
        """0 if every server has an address and the current zone, and every answer matches, otherwise 1."""
        has_addresses = all(server.addresses for server in self.round.servers)
        return int(bool(self.mismatches or self.server_problems) or not has_addresses)

    def format_lines(self, *, differences: bool) -> Iterator[str]:
        """Yield the table and a summary. With `differences`, include only the mismatches."""
        displayed = self.mismatches if differences else self.rows
        displayed = [row for row in displayed if row.answer.outcome.is_answer or row.server not in self.silent_servers]
        if displayed:
            yield from TableWriter().format_rows([HEADER, *(row.cells() for row in displayed)])
        bad = len(self.mismatches)
        count = f"{pluralize(len(self.rows), 'answer')} from {pluralize(len(self.round.servers), 'server')}"
        yield f"{count}: {len(self.rows) - bad:,} matched, {bad:,} failed"
        yield from map(escape_line, self.server_problems)

    def to_json(self, *, differences: bool) -> dict[str, Any]:
        servers = [
            {"name": server.name, "addresses": [str(address) for address in server.addresses]}
            for server in self.round.servers
        ]
        return {
            "zone": self.round.zone,
            "servers": servers,
            "answers": [row.to_json() for row in (self.mismatches if differences else self.rows)],
            "warnings": list(self.warnings),
            "serverProblems": list(self.server_problems),
            "summary": {
                "answers": len(self.rows),
                "asWanted": len(self.rows) - len(self.mismatches),
                "not": len(self.mismatches),
            },
        }


def compare(
    probe_round: ProbeRound, claims: Sequence[RecordSet], desired: Sequence[DesiredRecordSet]
) -> Iterator[ComparisonRow]:
    """Yield a row for each record set and server."""
    for claim, declared in zip(claims, desired, strict=True):
        question = build_question(claim.spec.name, claim.spec.type.code, Fqdn(probe_round.zone), probe_round.label)
        for server, received in probe_round.answers_for(question):
            yield compare_answer(server, claim, declared, received)


def compare_answer(server: str, claim: RecordSet, declared: DesiredRecordSet, received: Answer) -> ComparisonRow:
    expected = _expect_routed(claim, declared, received)
    answer = expected.comparable(received)
    return ComparisonRow(
        server,
        replace(expected, values=strip_final_dots(expected.type, expected.values)),
        compare_records(expected, [(server, answer)], require_all=True).programmed,
        replace(answer, values=strip_final_dots(expected.type, answer.values)),
    )


def _expect_routed(claim: RecordSet, declared: DesiredRecordSet, received: Answer) -> DesiredRecordSet:
    """Return what to expect of a RecordSet with routing: the received values if its health and members allow them."""
    if not (claim.spec.options or {}).get("routing"):
        return declared
    try:
        allowed = possible_answers(claim.spec.dump(), claim.status.provider.data if claim.status.provider else None)
    except ValueError:
        return declared
    if strip_final_dots(declared.type, received.values) in allowed:
        return replace(declared, values=received.values)
    return replace(declared, values=allowed[0])


def strip_final_dots(record_type: RecordType, values: frozenset[str]) -> frozenset[str]:
    """Write the names in record data without a trailing dot, as RecordSets do."""
    if record_type is RecordType.TXT:
        return values
    return frozenset(_QUOTED_OR_FINAL_DOT.sub(r"\1", value) for value in values)


def _truncate(text: str) -> str:
    return text if len(text) <= MAX_CELL_CHARS else f"{text[: MAX_CELL_CHARS - 1]}…"


MAX_LISTED_SERVERS: Final = 16


@dataclass(frozen=True, slots=True)
class VerifyRequest:
    zone: str
    namespace: str
    servers: tuple[Address | ServerName, ...]
    resolvers: tuple[Address, ...]
    timeout_s: int
    system_namespace: str
    is_import: bool = False
    """The NS records of a zone that was just imported can still name the servers that it came from."""


class _CountingClient:
    """A DnsClient that reports its progress. It expects `per_server` queries for each server that it has seen."""

    def __init__(self, client: DnsClient, per_server: int, on_progress: ProgressCallback) -> None:
        self._client, self._per_server, self._on_progress = client, per_server, on_progress
        self._answers: Counter[Address] = Counter()

    async def query(
        self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        reply = await self._client.query(server, question, timeout_s, recursion=recursion)
        if not recursion:
            self._answers[server] += 1
            total = self._per_server * len(self._answers)
            self._on_progress("answers compared", min(self._answers.total(), total), total)
        return reply


def _warn_about_unknown_values(zone: Zone, claims: Sequence[RecordSet]) -> Iterator[str]:
    if unknown := [str(claim.key) for claim in claims if not has_body(claim)]:
        subject = f"RecordSet {unknown[0]} is" if len(unknown) == 1 else f"RecordSets {format_list(unknown, 3)} are"
        reason = "the provider derives its records from spec.options, so the expected values are unknown"
        yield f"{subject} not verified: {reason}"
    if zone.spec.provider.name == HOSTED:
        return
    for claim in filter(has_body, claims):
        if members_of(routing_of(claim.spec.dump())):
            consequence = "answers from aliases and other writers' members differ"
            yield f"RecordSet {claim.key} has a Route 53 routing policy, so {consequence}"


def _are_direct_servers_unreachable(states: Sequence[ServerState]) -> bool:
    direct = [each for each in states if each.target.is_direct]
    return bool(direct) and not any(each.soa.outcome.is_answer for each in direct)


def _find_server_problems(
    finder: ServerFinder, zone: Manifest, domain: str, servers: ZoneServers, states: Sequence[ServerState]
) -> Iterator[str]:
    for state in states:
        if state.verdict not in (Verdict.CURRENT, Verdict.UNROUTABLE):
            yield f"{state.target} {state.describe(domain)}; {finder.advise(zone, state, servers)}"
    yield from (str(each) for each in servers.unasked if each.is_fault)


async def verify_zone(
    client: Client, request: VerifyRequest, on_progress: ProgressCallback = ignore_progress
) -> Comparison:
    manifest = await _get_zone(client, request)
    zone = parse_zone(manifest)
    if zone.spec.read_only_reason:
        problem = f"{zone.spec.domain_name} is a secondary or catalog zone, so it has no RecordSets to verify"
        raise CommandError(f"{problem}; to compare two servers, use `dns-api query --compare`")
    all_claims = await _list_record_sets(client, zone)
    claims = [claim for claim in all_claims if has_body(claim)]
    warnings = list(_warn_about_unknown_values(zone, all_claims))
    desired = [desired_record_set(claim, zone.spec.domain_name) for claim in claims]

    dns_client = DiagnosticClient()
    finder = ServerFinder(Reader(client, request.namespace), request.system_namespace, [manifest], dns_client)
    plan = await _build_probe_plan(client, zone, claims, request)
    servers = ZoneServers()
    # Without servers from the provider, the prober follows the delegation, and adds those of the NS records itself.
    has_direct_servers = zone.spec.provider.name in (HOSTED, RFC2136.name) or bool(plan.name_servers)
    if has_direct_servers and not request.servers and not request.resolvers:
        servers = await finder.find(manifest, prefer_direct=request.is_import)
        plan = replace(plan, servers=servers.group_by_name())
        warnings += (str(each) for each in servers.unasked if not each.is_fault and not each.is_example)
    elif zone.spec.provider.name == HOSTED:
        dns_client.own.update(each for each in request.servers if isinstance(each, Address))
    found = await Prober(_CountingClient(dns_client, len(claims), on_progress), ExternalConfig().port).probe(plan)
    if not found.servers:
        message = f"no name servers found for {zone.spec.domain_name}; specify one with --server"
        raise CommandError("\n  ".join([message, *map(str, servers.unasked), *found.errors]))
    warnings += found.errors
    if skipped := found.unqueried_servers():
        warnings.append(f"name servers listed at the apex were not queried: {format_list(skipped, MAX_LISTED_SERVERS)}")
    if request.servers:  # They need not have the same primary, as when a zone is about to move.
        return Comparison(found, list(compare(found, claims, desired)), warnings)

    discovered = [Target(server.name, address) for server in found.servers for address in server.addresses]
    states = await survey(dns_client, manifest, found.zone, list(servers.targets.values()) or discovered)
    if zone.spec.provider.name == HOSTED and _are_direct_servers_unreachable(states):
        warnings.append(
            "the cluster's name servers are unreachable; run this command inside the cluster, or use --server"
        )
    problems = list(_find_server_problems(finder, manifest, found.zone, servers, states))
    silent = frozenset(each.target.name for each in states if each.verdict is Verdict.SILENT)
    return Comparison(found, list(compare(found, claims, desired)), warnings, problems, silent)


async def _get_zone(client: Client, request: VerifyRequest) -> Manifest:
    try:
        return await client.get(ZONES, name=request.zone, namespace=request.namespace)
    except NotFound as error:
        raise CommandError(f"Zone {request.namespace}/{request.zone} does not exist") from error


async def _list_record_sets(client: Client, zone: Zone) -> list[RecordSet]:
    """Return a Zone's RecordSets sorted by name and type, excluding rejected, disabled and terminating ones."""
    found = await Reader(client, zone.meta.namespace).list_record_sets([zone.key], complete=True)
    record_sets = [claim for claim in map(parse_record_set, found) if is_active(claim) and not is_rejected(claim)]
    return sorted(record_sets, key=lambda claim: (claim.spec.name, claim.spec.type))


def is_rejected(claim: RecordSet) -> bool:
    return any(condition.type == "Accepted" and condition.status == "False" for condition in claim.status.conditions)


def relies_on_delegation(provider: str) -> bool:
    """Return whether the servers of a provider's zones are found by following their delegation."""
    return provider not in (HOSTED, EXTERNAL)


async def _build_probe_plan(
    client: Client, zone: Zone, claims: Sequence[RecordSet], request: VerifyRequest
) -> ProbePlan:
    settings = await _get_class_settings(client, zone) if zone.spec.provider.name == EXTERNAL else ProbeSettings()
    return ProbePlan(
        Fqdn(zone.spec.domain_name),
        tuple(ProbeRecord(claim.spec.name, claim.spec.type.code) for claim in claims),
        name_servers=request.servers or settings.name_servers,
        resolvers=request.resolvers or settings.resolvers,
        timeout_s=request.timeout_s,
    )


async def _get_class_settings(client: Client, zone: Zone) -> ProbeSettings:
    """Read the probe settings from an external Zone's ZoneClass."""
    key = class_key_of(zone)
    try:
        found = await client.get(ZONE_CLASSES, name=key.name, namespace=key.namespace)
    except NotFound as error:
        raise CommandError(f"ZoneClass {key} does not exist") from error
    settings = evaluate_parameters(parse_zone_class(found))
    if isinstance(settings, ConditionResult):
        raise CommandError(f"ZoneClass {key}: {settings.message}")
    return settings


def has_body(claim: RecordSet) -> bool:
    """Return whether the RecordSet has record data. Provider aliases do not."""
    return any(getattr(claim.spec, name) is not None for name in RecordBodies.model_fields)


def desired_record_set(claim: RecordSet, domain: str) -> DesiredRecordSet:
    try:
        item = build_item(claim)
        if claim.status.ttl is not None and claim.status.observed_generation == claim.meta.generation:
            item = item.model_copy(update={"ttl": claim.status.ttl})
        return build_desired(item, Fqdn(domain))
    except ValueError as error:
        raise CommandError(f"RecordSet {claim.key}: {error}") from error
