"""The check of the servers in each zone's NS records, which are those that resolvers use."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from controllers.api.group import ZONES
from kube.ratelimit import map_concurrently
from kube.text import format_list, pluralize
from operations.diagnose.doctor.finding import Finding, failed, ok, skipped, warning
from operations.diagnose.zone_servers import (
    DiagnosticClient,
    ServerFinder,
    ServerState,
    Unasked,
    Verdict,
    ZoneServers,
    find_tcp_error,
    published_names,
    survey,
)
from operations.read.apex import is_hosted
from operations.read.conditions import pending_reasons
from operations.read.manifests import Manifest
from operations.read.reader import Reader
from operations.read.scan import scan

CHECK: Final = "servers"
CONCURRENT_ZONES: Final = 32
MAX_LISTED_ZONES: Final = 5


@dataclass(frozen=True, slots=True)
class _Result:
    """What one server answered for one zone."""

    zone: Manifest
    servers: ZoneServers
    state: ServerState

    @property
    def domain(self) -> str:
        return str(self.zone["spec"]["domainName"])


async def check_published_servers(reader: Reader, system_namespace: str) -> AsyncIterator[Finding]:
    """Check that each server in the NS records of a zone has its current version."""
    zones = [dict(each) async for each in scan(reader, ZONES) if published_names(each)]
    finder = ServerFinder(reader, system_namespace, zones, DiagnosticClient())
    results: dict[tuple[str, Verdict], list[_Result]] = {}
    unasked: dict[Unasked, list[str]] = {}

    async def check(zone: Manifest) -> None:
        domain, servers = zone["spec"]["domainName"], await finder.find(zone)
        for each in servers.unasked:
            unasked.setdefault(each, []).append(domain)
        # While a zone is not live, its registered servers can differ, and the check of objects says so.
        is_live = not pending_reasons({**zone, "kind": ZONES.kind})
        for state in await survey(finder.dns_client, zone, domain, servers.targets.values()):
            is_registered = state.target.is_direct and is_hosted(zone)
            if not is_registered or (is_live and state.verdict is Verdict.STALE):
                subject = f"{state.target.name} {state.target.address}"
                results.setdefault((subject, state.verdict), []).append(_Result(zone, servers, state))

    await map_concurrently(check, zones, CONCURRENT_ZONES)
    for (subject, _), found in sorted(results.items(), key=lambda item: item[0][0]):
        yield await _evaluate(finder, subject, sorted(found, key=lambda each: each.domain))
    for finding in _evaluate_unasked(unasked):
        yield finding


async def _evaluate(finder: ServerFinder, subject: str, results: Sequence[_Result]) -> Finding:
    """Summarize the results of one server, which have the same verdict."""
    first = results[0]
    verdict, message = first.state.verdict, first.state.describe(first.domain)
    if verdict is Verdict.UNROUTABLE:
        return skipped(CHECK, subject, message, "")
    if verdict is Verdict.CURRENT:
        if error := await find_tcp_error(first.state.target.address, first.domain):
            remedy = "allow both TCP and UDP in its firewall"
            return warning(CHECK, subject, f"answers over UDP but not over TCP: {error}", remedy)
        return ok(CHECK, subject, f"serves {pluralize(len(results), 'zone')}")
    if others := [each.domain for each in results[1:]]:
        message += f"; the same applies to {format_list(others, MAX_LISTED_ZONES)}"
    # Silence may be due to this machine's network, which often cannot reach its own public address.
    report = warning if verdict is Verdict.SILENT else failed
    return report(CHECK, subject, message, finder.advise(first.zone, first.state, first.servers))


def _evaluate_unasked(unasked: dict[Unasked, list[str]]) -> Iterator[Finding]:
    for server, domains in sorted(unasked.items(), key=lambda item: str(item[0])):
        if server.is_fault:
            message = f"is a name server of {format_list(sorted(domains), MAX_LISTED_ZONES)}, but has no address"
            yield warning(CHECK, server.name, message, "add its A or AAAA record, or remove it from the NS records")
        else:
            remedy = "to query it at a known address, run `dns-api verify ZONE --server ADDRESS`"
            message = f"not queried, because {server.reason}"
            yield skipped(CHECK, server.name, message, "" if server.is_example else remedy)
