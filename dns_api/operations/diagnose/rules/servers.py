"""Rules for a zone's name servers, and the advice for repairing them."""

import shlex
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from typing import Final

from controllers.probe.address import DNS_PORT
from dns_api.operations.diagnose.directory import ZoneRecords, advise, owner_of
from dns_api.operations.diagnose.finding import Finding, Origin, Status
from dns_api.operations.diagnose.observation import Authority, ZoneObservation
from dns_api.operations.diagnose.rules.delegation import advise_delegation
from dns_api.operations.diagnose.runbook import explain_status
from dns_api.operations.diagnose.zone_servers import ServerState, Target, Verdict, ZoneServers
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.name_servers import NameServerInfo, format_add_command
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.published import is_secondary_or_catalog
from dns_api.operations.read.store import Record
from dns_api.operations.read.views import server_group_of

CHECK: Final = "servers"
EXAMPLE_SERVER: Final = "ExampleServer"
"""The cause for a server that is reserved for documentation, so that there is nothing to query."""


def zone_is_live(seen: ZoneObservation) -> Iterator[Finding]:
    if seen.records is None or not seen.is_pending:
        return
    reason, fix = explain_status(seen.records.zone, seen.records.zone)
    status, state = (Status.WARNING, "fully live") if seen.is_served else (Status.PROBLEM, "live")
    yield Finding(status, f"the zone {seen.domain} is not {state} ({reason})", seen.owner, fix, check="objects")


def servers_have_addresses(seen: ZoneObservation) -> Iterator[Finding]:
    for each in seen.own.unasked:
        report = partial(Finding, check=CHECK, subject=each.name, server=each.name)
        if each.is_fault:
            message = f"{each.name}, a name server of {seen.domain}, has no address"
            fix = f"add its address, or {_advise_replacement(seen, each.name)}"
            yield report(Status.PROBLEM, message, seen.owner, fix, cause="NoAddress", origin=Origin.OUTSIDE)
        elif each.is_example:
            yield report(Status.NOTE, str(each), cause=EXAMPLE_SERVER)
        else:
            zone = seen.zone.key if seen.zone else "ZONE"
            fix = f"to query it at a known address, run `dns-api verify {zone} --server ADDRESS`"
            yield report(Status.NOTE, str(each), fix=fix)


def servers_have_current_zone(seen: ZoneObservation) -> Iterator[Finding]:
    for state in seen.states:
        message = f"{state.target} {state.describe(seen.domain)}"
        if state.verdict is Verdict.CURRENT:
            finding = Finding(Status.OK, message)
        elif state.verdict is Verdict.UNROUTABLE:
            finding = Finding(Status.NOTE, message)
        else:
            finding = replace(
                _assign_fault(seen, state, message), status=_weigh(seen, state), origin=_find_origin(seen, state)
            )
        cause = state.verdict.name.capitalize()
        yield replace(finding, check=CHECK, subject=_subject(state.target), cause=cause, server=str(state.target))


def servers_answer_over_tcp(seen: ZoneObservation) -> Iterator[Finding]:
    for target, error in seen.tcp_errors.items():
        message = f"{target} does not answer over TCP ({error}), so large answers fail"
        fix = "allow both TCP and UDP in firewalls, load balancers and network policies"
        origin = Origin.INSTALLATION if seen.is_registered(target) else Origin.OUTSIDE
        yield Finding(
            Status.WARNING,
            message,
            seen.owner,
            fix,
            check=CHECK,
            subject=_subject(target),
            cause="NoTCP",
            origin=origin,
            server=str(target),
        )


def _subject(target: Target) -> str:
    return f"{target.name} {target.address}"


def _weigh(seen: ZoneObservation, state: ServerState) -> Status:
    """A silent server that no resolver is sent to does no harm. It is usually a pod, seen from outside."""
    is_used = state.target.is_published or state.target.address in seen.delegated.targets
    if state.verdict is not Verdict.SILENT:
        return Status.PROBLEM
    if is_used:
        return Status.WARNING if _has_working_server(seen) else Status.PROBLEM
    return Status.NOTE if seen.servers_that_are(Verdict.CURRENT) else Status.UNKNOWN


def _has_working_server(seen: ZoneObservation) -> bool:
    """Return whether a resolver that gets no answer from one name server has another to turn to."""
    current = [each.target for each in seen.states if each.verdict is Verdict.CURRENT]
    if seen.delegated.targets:
        return any(each.address in seen.delegated.targets for each in current)
    # A registered server is queried at its own address, and under another name than the zone publishes for it.
    failing = {each.target.name for each in seen.states if each.verdict is not Verdict.CURRENT}
    return any(each.is_published for each in current) or bool(current and set(seen.own.hosts) - failing)


def _find_origin(seen: ZoneObservation, state: ServerState) -> Origin | None:
    if seen.is_registered(state.target):
        return Origin.INSTALLATION
    # Silence may be due to this machine's network, which often cannot reach its own public address.
    return Origin.OUTSIDE if state.verdict is Verdict.SILENT else None


def _assign_fault(seen: ZoneObservation, state: ServerState, message: str) -> Finding:
    """Blame a bad server on whoever names it: the Zone, the parent, or else the zone's operator."""
    target = state.target
    if seen.zone is not None and target.address in seen.own.targets:
        return _blame_address_record(seen, state, message) or Finding(
            Status.PROBLEM, message, seen.owner, _advise_repair(seen, seen.zone, state)
        )
    # A parent is right to name another operator's server that merely lags behind.
    is_foreign_lag = seen.zone is None and state.verdict is Verdict.STALE
    if seen.parent is not None and target.address in seen.delegated.targets and not is_foreign_lag:
        return _blame_parent(seen, seen.parent, state)
    return Finding(Status.PROBLEM, message, seen.owner, "ask its operator to repair that server")


def _blame_address_record(seen: ZoneObservation, state: ServerState, message: str) -> Finding | None:
    if seen.records is None or state.verdict is Verdict.STALE:  # A server that has the zone has the right address.
        return None
    if (record := _address_record(seen.records, state.target)) is None:
        return None
    command = seen.records.command("set", state.target.name, record.type, _usable_host(seen.own))
    fix = advise(record, f"repair that server, or correct its address with {command}")
    return Finding(Status.PROBLEM, message, owner_of(record), fix)


def _blame_parent(seen: ZoneObservation, parent: Authority, state: ServerState) -> Finding:
    target, owner = state.target, parent.owner_of(seen.domain, "NS")
    is_name_right = target.name in seen.own.hosts
    if is_name_right and parent.records and (glue := _address_record(parent.records, target)):
        owner = owner_of(glue)
    message = f"{parent} sends resolvers to {target}, which {state.describe(seen.domain)}"
    return Finding(Status.PROBLEM, message, owner, advise_delegation(seen, parent, target.name))


def _advise_repair(seen: ZoneObservation, zone: StoredZone, state: ServerState) -> str:
    name, is_silent = state.target.name, state.verdict is Verdict.SILENT
    if seen.is_registered(state.target):
        return f"check that {name} runs, that this machine can reach it, and what it logs"
    repair = "start it" if is_silent else "have it load the current zone"
    if not is_hosted(zone) or is_secondary_or_catalog(zone):
        return f"{repair}, or {_advise_replacement(seen, name)}"
    joined = next((each for each in seen.joined if each.name == name and each.credential), None)
    if joined is not None and is_silent:  # Without a credential, it would still answer.
        return f"start it and check its firewall, or retire it with `dns-api name-server delete {name}`"
    if joined is not None:
        return (
            f"check that it reaches the API; if it lost its credential, run `{format_add_command(joined, rotate=True)}`"
        )
    if not is_silent:
        command = format_add_command(NameServerInfo(name, server_group_of(zone), str(state.target.address), ""))
        repair = f"if it is a secondary, check its zone transfers; if it runs dns-api, join it with `{command}`"
    return f"{repair}; or {_advise_replacement(seen, name)}"


def _advise_replacement(seen: ZoneObservation, name: str) -> str:
    """Say how to take a wrong name server out of a zone."""
    zone = seen.zone
    if zone is None or not is_hosted(zone) or is_secondary_or_catalog(zone):
        return "remove it from the zone's NS records at the primary server or provider"
    command = f"dns-api zone set {zone.key}"
    if len(seen.own.hosts) > 1:
        return f"remove it with `{command} --remove --name-server {shlex.quote(name)}`"
    entry = shlex.quote(f"{name}={_usable_host(seen.own)}")
    return f"correct its address with `{command} --name-server {entry}`"


def _address_record(records: ZoneRecords, target: Target) -> Record | None:
    """Return the RecordSet that gives a name server this address."""
    return next((each for each in records.published(target.name) if target.address.host in each.values), None)


def _usable_host(servers: ZoneServers) -> str:
    hosts = [each.address.host for each in servers.direct if each.address.port == DNS_PORT]
    return hosts[0] if len(hosts) == 1 and len(servers.hosts) == 1 else "ADDRESS"
