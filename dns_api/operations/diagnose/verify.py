"""Comparing a zone's records with the answers of its name servers."""

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

import dns.message
import dns.rdatatype

from controllers.api.condition import ConditionResult
from controllers.api.group import ZONE_CLASSES
from controllers.api.record_set import RecordSet, is_active, parse_record_set
from controllers.api.server_group import is_private
from controllers.api.zone_class import parse_zone_class
from controllers.probe.address import Address, ServerName
from controllers.probe.answer import TOO_MANY, Answer, ProbeRecord, Question
from controllers.probe.client import DnsClient
from controllers.probe.prober import ProbePlan, Prober
from controllers.probe.round import ProbeRound, measure_values
from controllers.providers.external.config import PROVIDER_NAME as EXTERNAL
from controllers.providers.external.config import ExternalConfig
from controllers.providers.external.parameters import ProbeSettings, evaluate_parameters
from dns_api.operations.diagnose.comparison import Comparison, ComparisonRow, compare, desired_record_set
from dns_api.operations.diagnose.directory import ZoneRecords
from dns_api.operations.diagnose.expectation import Expectation, Match, expect_answers
from dns_api.operations.diagnose.finding import Status
from dns_api.operations.diagnose.observation import ZoneObservation
from dns_api.operations.diagnose.observer import Observer
from dns_api.operations.diagnose.rules import evaluate
from dns_api.operations.diagnose.rules.servers import CHECK as SERVERS
from dns_api.operations.diagnose.zone_servers import Target, Verdict, ZoneServers
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import warn
from dns_api.operations.output.progress import ProgressCallback, ignore_progress
from dns_api.operations.read.connection import RFC2136
from dns_api.operations.read.objects import StoredZone, parse_each
from dns_api.operations.read.reader import Reader, fetch_zone
from dns_api.operations.read.store import Record, list_records
from dns_api.operations.read.switches import explain_disabled_provider
from lib.base.text import format_list
from lib.kube.client import Client
from lib.kube.errors import NotFound
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.hosted_zone import GROUP as HOSTED
from lib.zonemodel.name import Fqdn

MAX_LISTED_SERVERS: Final = 16
MAX_LISTED_RECORDS: Final = 5
IMPORT_SAMPLE_SIZE: Final = 100


@dataclass(frozen=True, slots=True)
class VerifyRequest:
    zone: str
    namespace: str
    servers: tuple[Address | ServerName, ...]
    resolvers: tuple[Address, ...]
    timeout_s: int
    system_namespace: str
    is_import: bool = False
    """Compare only a sample. The NS records of a zone that was just imported can still name its previous servers."""
    written: frozenset[ObjectKey] = frozenset()
    """The RecordSets that the import has changed."""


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


def _warn_about_uncompared(expectations: Sequence[tuple[Record, Expectation]]) -> Iterator[str]:
    by_reason: dict[str, list[str]] = {}
    for record, expectation in expectations:
        if expectation.match is Match.NONE:
            by_reason.setdefault(expectation.reason, []).append(str(record))
    for reason, names in by_reason.items():
        yield f"not verified, because {reason}: {format_list(names, MAX_LISTED_RECORDS)}"


def _warn_about_size(rows: Sequence[ComparisonRow]) -> Iterator[str]:
    names = dict.fromkeys(f"{row.desired.owner} {row.desired.type}" for row in rows if row.answer == TOO_MANY)
    if names:
        yield f"not verified, because the answers are too large to compare: {format_list(list(names), MAX_LISTED_RECORDS)}"


async def verify_zone(
    reader: Reader, request: VerifyRequest, on_progress: ProgressCallback = ignore_progress
) -> Comparison:
    """Ask a Zone's servers for each of its RecordSets. Raises CommandError or KubeError."""
    zone = await _get_zone(reader.client, request)
    if problem := await explain_disabled_provider(reader.client, zone.spec.provider.name):
        warn(f"changes are not published, because {problem}")
    listed = await reader.list_record_sets([zone.key], complete=True)
    selected = sample_record_sets(listed, request.written) if request.is_import else listed
    records = await list_records(reader.client, [zone], reader.namespace, listed)
    zone_records, by_key = ZoneRecords(zone, records), {each.key: each for each in records}
    published = _select_published(selected)
    expectations = [(by_key[each.key], expect_answers(by_key[each.key], zone_records)) for each in published]
    compared = [
        (claim, desired_record_set(claim, zone), expectation.match)
        for claim, (_, expectation) in zip(published, expectations, strict=True)
        if expectation.match is not Match.NONE
    ]
    claims = [claim for claim, _, _ in compared]
    observer = await Observer.open(reader, request.system_namespace, [zone], records)

    plan = await _build_probe_plan(reader.client, zone, claims, request)
    plan = replace(plan, expected_chars=sum(measure_values(desired.values) for _, desired, _ in compared))
    servers = ZoneServers()
    if _uses_provider_servers(zone, plan, request):
        servers = await observer.finder.find(zone, prefer_direct=request.is_import)
        plan = replace(plan, servers=servers.group_by_name())
    elif zone.spec.provider.name == HOSTED:
        observer.client.own.update(each for each in request.servers if isinstance(each, Address))
    found = await Prober(_CountingClient(observer.client, len(claims), on_progress), ExternalConfig().port).probe(plan)
    if not found.servers:
        message = f"no name servers found for {zone.domain}; specify one with --server"
        raise CommandError("\n  ".join([message, *map(str, servers.unasked), *found.errors]))

    rows = list(compare(found, compared))
    warnings = [*_warn_about_uncompared(expectations), *_warn_about_size(rows), *_warn_about_unasked(servers, found)]
    comparison = Comparison(
        found, [row for row in rows if row.answer != TOO_MANY], warnings, is_sample=len(selected) < len(listed)
    )
    if request.servers:  # They need not have the same primary, as when a zone is about to move.
        return comparison
    if not servers.targets:
        servers = replace(servers, targets=_discovered_targets(found))
    return _add_server_faults(comparison, await observer.observe_servers(zone, servers))


def sample_record_sets(listed: Sequence[Manifest], written: frozenset[ObjectKey]) -> list[Manifest]:
    """Return evenly spaced RecordSets: of each type, at most IMPORT_SAMPLE_SIZE written ones and as many others.

    An import has already waited until every RecordSet is Programmed, so a sample is enough to show that the servers
    agree. The written RecordSets are sampled separately, so that a small change to a large zone is compared in full.
    """
    groups: dict[tuple[str, bool], list[Manifest]] = {}
    for each in listed:
        groups.setdefault((each["spec"]["type"], ObjectKey.parse(each) in written), []).append(each)
    sample = []
    for group in groups.values():
        sample += group[:: math.ceil(len(group) / IMPORT_SAMPLE_SIZE)]
    return sample


def _uses_provider_servers(zone: StoredZone, plan: ProbePlan, request: VerifyRequest) -> bool:
    """Without servers from the provider or the user, the prober follows the delegation and the NS records itself."""
    has_direct_servers = zone.spec.provider.name in (HOSTED, RFC2136.name) or bool(plan.name_servers)
    return has_direct_servers and not request.servers and not request.resolvers


def _discovered_targets(found: ProbeRound) -> dict[Address, Target]:
    return {each: Target(server.name, each, is_published=True) for server in found.servers for each in server.addresses}


def _warn_about_unasked(servers: ZoneServers, found: ProbeRound) -> Iterator[str]:
    yield from (str(each) for each in servers.unasked if not each.is_fault and not each.is_example)
    yield from found.errors
    if skipped := found.unqueried_servers():
        yield f"name servers listed at the apex were not queried: {format_list(skipped, MAX_LISTED_SERVERS)}"


def _add_server_faults(comparison: Comparison, seen: ZoneObservation) -> Comparison:
    findings = [each for each in evaluate(seen) if each.check == SERVERS]
    # Every server must answer, including one that no client is sent to.
    faults = [f"{each.message}; {each.fix}" for each in findings if each.status is Status.PROBLEM or each.origin]
    warnings = list(comparison.warnings)
    registered = [each for each in seen.states if seen.is_registered(each.target)]
    if registered and not any(each.soa.outcome.is_answer for each in registered):
        warnings.append(
            "the cluster's name servers are unreachable; run this command inside the cluster, or use --server"
        )
    silent = frozenset(each.name for each in seen.servers_that_are(Verdict.SILENT))
    return replace(comparison, warnings=warnings, server_problems=faults, silent_servers=silent)


async def _get_zone(client: Client, request: VerifyRequest) -> StoredZone:
    key = ObjectKey(request.namespace, request.zone)
    try:
        zone = await fetch_zone(client, key)
    except NotFound as error:
        raise CommandError(f"Zone {key} does not exist") from error
    if zone.spec.read_only_reason:
        problem = f"{zone.domain} is a secondary or catalog zone, so it has no RecordSets to verify"
        raise CommandError(f"{problem}; `dns-api record list {key}` shows its records")
    if is_private(zone.provider_data) and not request.servers:
        problem = f"Zone {key} is a private zone, so it has no name servers to ask"
        raise CommandError(f"{problem}; `dns-api record list {key}` shows whether its provider has the records")
    return zone


def _select_published(listed: Sequence[Manifest]) -> list[RecordSet]:
    """Return RecordSets sorted by name and type, excluding rejected, disabled and terminating ones."""
    record_sets = [
        claim for claim in parse_each(parse_record_set, listed) if is_active(claim) and not is_rejected(claim)
    ]
    return sorted(record_sets, key=lambda claim: (claim.spec.name, claim.spec.type))


def is_rejected(claim: RecordSet) -> bool:
    return any(condition.type == "Accepted" and condition.status == "False" for condition in claim.status.conditions)


def relies_on_delegation(provider: str) -> bool:
    """Return whether the servers of a provider's zones are found by following their delegation."""
    return provider not in (HOSTED, EXTERNAL)


async def _build_probe_plan(
    client: Client, zone: StoredZone, claims: Sequence[RecordSet], request: VerifyRequest
) -> ProbePlan:
    settings = await _get_class_settings(client, zone) if zone.spec.provider.name == EXTERNAL else ProbeSettings()
    return ProbePlan(
        Fqdn(zone.spec.domain_name),
        tuple(ProbeRecord(claim.spec.name, claim.spec.type.code) for claim in claims),
        name_servers=request.servers or settings.name_servers,
        resolvers=request.resolvers or settings.resolvers,
        timeout_s=request.timeout_s,
    )


async def _get_class_settings(client: Client, zone: StoredZone) -> ProbeSettings:
    """Read the probe settings from an external Zone's ZoneClass."""
    key = zone.class_key
    try:
        found = await client.get(ZONE_CLASSES, name=key.name, namespace=key.namespace)
    except NotFound as error:
        raise CommandError(f"ZoneClass {key} does not exist") from error
    settings = evaluate_parameters(parse_zone_class(found))
    if isinstance(settings, ConditionResult):
        raise CommandError(f"ZoneClass {key}: {settings.message}")
    return settings
