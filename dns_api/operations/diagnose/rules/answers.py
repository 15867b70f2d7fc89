"""Rules for the records at one name, and for what its servers answer."""

import shlex
from collections.abc import Iterator, Mapping
from typing import Final

from controllers.api.condition import AdvisoryType, Reason
from controllers.api.equal_requests import is_answered_by
from controllers.api.routing import HealthState, read_health
from controllers.api.traits import traits_of
from controllers.providers.external.comparison import format_answer, format_values
from dns_api.operations.diagnose.comparison import compare_answer, desired_record_set
from dns_api.operations.diagnose.directory import ZoneRecords, advise, owner_of
from dns_api.operations.diagnose.expectation import Match, expect_answers
from dns_api.operations.diagnose.finding import Finding, Status
from dns_api.operations.diagnose.observation import NEGATIVE, Answers, Chain, Lookup, data_of, is_usable
from dns_api.operations.diagnose.runbook import explain_status
from dns_api.operations.diagnose.zone_servers import is_example_name
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.reader import is_partial
from dns_api.operations.read.store import ObjectStatus, Record
from lib.base.text import format_list

MAX_LISTED: Final = 4


def records_are_declared(lookup: Lookup) -> Iterator[Finding]:
    for record in lookup.records:
        if record.type not in (*lookup.types, "DNAME"):
            continue
        values = format_values([format_list([*record.answer_lines, *record.routing_lines], MAX_LISTED, "; ")])
        if record.status is not ObjectStatus.LIVE or not lookup.answers:  # Only an answer shows that it works.
            yield Finding(Status.NOTE, f"{record} is declared as {values}", owner_of(record))
        else:
            verb = "is" if record.fqdn == lookup.name else f"answers for {lookup.name} with"
            yield Finding(Status.OK, f"{record} {verb} {values}", owner_of(record))


def resolver_replaces_servers(lookup: Lookup) -> Iterator[Finding]:
    if lookup.by_server:
        return
    name, authority = lookup.name, lookup.authority
    reason = f"no server of {authority} could be queried" if authority else f"no Zone that you can read contains {name}"
    outcome = "no resolver answered"
    if lookup.resolver:
        outcome = f"the resolver {lookup.resolver} answers {summarize(lookup.resolver_answers)}"
    if lookup.is_private and lookup.resolver is None:
        fix = f"to see its answer, run `dns-api trace {shlex.quote(name)}` in one of them, with that VPC's resolver as --resolver"
        yield Finding(Status.UNKNOWN, f"{authority} is a private zone, which answers only in its VPCs", fix=fix)
    elif lookup.is_confined:
        yield Finding(
            Status.UNKNOWN, reason, fix=f"to look it up, run `dns-api trace {shlex.quote(name)}` on your own machine"
        )
    elif lookup.answers:
        yield Finding(Status.OK if lookup.data else Status.NOTE, f"for {name}, {outcome}")
    elif authority is None and is_example_name(name):
        yield Finding(Status.UNKNOWN, f"{name} is outside your Zones, and reserved for documentation")
    else:
        yield Finding(Status.UNKNOWN, f"{reason}, and {outcome}")


def servers_answer(lookup: Lookup) -> Iterator[Finding]:
    groups: dict[str, list[str]] = {}
    for server, answers in lookup.by_server.items():
        groups.setdefault(summarize(answers), []).append(server)
    for summary, servers in groups.items():
        answers = lookup.by_server[servers[0]]
        status = Status.OK if data_of(answers) else Status.NOTE
        if not is_usable(answers):
            status = Status.WARNING if lookup.answers else Status.UNKNOWN
        verb = "answers" if len(servers) == 1 else "answer"
        yield Finding(status, f"for {lookup.name}, {format_list(servers, MAX_LISTED)} {verb} {summary}")


def answers_match_records(lookup: Lookup) -> Iterator[Finding]:
    usable = {server: each for server, each in lookup.by_server.items() if is_usable(each)}
    if not usable or lookup.authority is None:
        return
    drift = list(filter(None, (_find_drift(lookup, record, usable) for record in lookup.records)))
    yield from drift
    # Values can differ on purpose, by weight or location, but a type must exist everywhere.
    shapes = {tuple(data_of(each)) for each in usable.values()}
    if len(shapes) > 1 and not drift:
        message = f"the name servers of {lookup.authority} disagree on which records {lookup.name} has"
        yield Finding(Status.PROBLEM, message, lookup.authority.owner, "have each of them load the current zone")


def _find_drift(lookup: Lookup, record: Record, by_server: Mapping[str, Answers]) -> Finding | None:
    """Report the first server whose answer is not that of a live record."""
    zone = lookup.zone
    if zone is None or record.status is not ObjectStatus.LIVE or not _answers_for(zone, record, lookup.name):
        return None
    match = expect_answers(record, zone).match
    if match is Match.NONE:
        return None
    claim = record.parsed
    declared = desired_record_set(claim, zone.zone)
    for server, answers in by_server.items():
        answer = answers.get(record.type)
        if answer is None or not answer.outcome.is_answer:
            continue
        if compare_answer(server, claim, declared, answer, match).matches:
            continue
        message = f"{server} answers {format_answer(answer)} for {lookup.name} {record.type}"
        message += f" instead of {format_values(declared.values)}"
        return Finding(Status.PROBLEM, message, owner_of(record), _advise_drift(zone))
    return None


def redirection_is_live(lookup: Lookup) -> Iterator[Finding]:
    if lookup.target:
        yield from _check_records(lookup)


def last_records_are_live(chain: Chain) -> Iterator[Finding]:
    """A chain is observed after the targets of its aliases, which explain why an alias is not live."""
    return _check_records(chain.end)


def _check_records(lookup: Lookup) -> Iterator[Finding]:
    if (zone := lookup.zone) is None:
        return
    unpublished = [each for each in zone.declared(lookup.name) if each.is_unpublished]
    for record in (*lookup.records, *unpublished):
        is_asked_for = lookup.wants_all_types or not lookup.answers or record.type in (*lookup.answers, "DNAME")
        if not is_asked_for:
            continue
        if record.status is ObjectStatus.LIVE:
            yield from _check_health(zone, record)
        elif record.status is not ObjectStatus.FALLBACK and not _is_equal_request(lookup, record):
            yield _explain_not_live(lookup, zone, record)


def _is_equal_request(lookup: Lookup, record: Record) -> bool:
    """Return whether a source waits for a name whose holder publishes what it asks for. That needs no fix."""
    if record.reason != Reason.RECORD_SET_CONFLICT or not record.is_for_source:
        return False
    live = (each.parsed.spec for each in lookup.records if each.status is ObjectStatus.LIVE)
    return any(is_answered_by(record.parsed.spec, each) for each in live)


def _explain_not_live(lookup: Lookup, zone: ZoneRecords, record: Record) -> Finding:
    # Anyone can create a RecordSet that is rejected, so it matters only if the name lacks an answer.
    is_answered = bool(lookup.data) and record.is_unpublished
    if record.disabled:
        command = zone.command("set", record.fqdn, "ALIAS" if record.alias else record.type, "--enable")
        status = Status.NOTE if is_answered else Status.PROBLEM
        return Finding(status, f"{record} is disabled", owner_of(record), advise(record, f"run {command}"))
    if record.is_held_deletion:
        key = zone.zone.key
        fix = f"keep it with `dns-api zone undo {key} --blocked`, or delete it with `dns-api zone confirm {key}`"
        return Finding(Status.WARNING, f"{record} is served only because its deletion is held", f"Zone {key}", fix)
    reason, fix = explain_status(record, zone.zone)
    status = Status.WARNING if is_answered else Status.PROBLEM
    subject = f"another RecordSet for {record}" if is_answered and lookup.find(record.type) else record
    return Finding(status, f"{subject} is not live ({reason})", owner_of(record), fix)


def _check_health(zone: ZoneRecords, record: Record) -> Iterator[Finding]:
    if not (lines := format_list(record.health_lines, MAX_LISTED)):
        yield from _check_health_condition(record)
        return
    provider = record.parsed.status.provider
    health = read_health(provider.data if provider else None)
    served = [each for each in health if each.served]
    if served and all(each.state is HealthState.UNHEALTHY for each in served):
        command = zone.command("set", record.fqdn, record.type, "--health-check", "off")
        fix = f"repair the service or, if the check is wrong, {advise(record, f'remove it with {command}')}"
        yield Finding(Status.PROBLEM, f"every value of {record} fails its health check: {lines}", owner_of(record), fix)
    else:
        yield Finding(Status.WARNING, f"in {record}, {lines}", owner_of(record))


def _check_health_condition(record: Record) -> Iterator[Finding]:
    """Report failed health checks of a RecordSet that the user cannot read. Only its conditions are known then."""
    healthy = record.conditions.find(AdvisoryType.HEALTHY)
    if healthy is None or record.health_reason in ("", Reason.HEALTH_CHECK_PENDING) or not is_partial(record.manifest):
        return
    if healthy.reason == Reason.ALL_UNHEALTHY:
        fix = f"ask the team of namespace {record.key.namespace} to repair the service"
        yield Finding(Status.PROBLEM, f"every value of {record} fails its health check", owner_of(record), fix)
    else:
        yield Finding(Status.WARNING, f"in {record}: {healthy.message.removesuffix('.')}", owner_of(record))


def summarize(answers: Answers) -> str:
    if data := data_of(answers):
        return format_data(data)
    worst = max(answers.values(), key=lambda each: each.outcome not in NEGATIVE)
    return format_answer(worst)


def format_data(data: Mapping[str, frozenset[str]]) -> str:
    return " and ".join(f"{kind} {format_values(values)}" for kind, values in data.items())


def _answers_for(zone: ZoneRecords, record: Record, name: str) -> bool:
    """Return whether a record certainly answers for a name. A record that dns-api does not know can hide a wildcard."""
    return record.fqdn == name or (record.type != "DNAME" and zone.is_complete)


def _advise_drift(zone: ZoneRecords) -> str:
    listing = f"`dns-api verify {zone.key} --differences` lists all differences"
    if is_hosted(zone.zone):
        return f"have that server load the current zone; {listing}"
    if traits_of(zone.zone.spec.provider.name).is_written_by_hand:
        return f"change the record on that server; {listing}"
    return f"it was changed at the provider, so undo that there or wait for the next repair of drift; {listing}"
