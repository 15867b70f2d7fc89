"""The check that observes every Zone, and summarizes what the rules find."""

from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from dns_api.operations.diagnose.doctor.zones import scan_records, scan_zones
from dns_api.operations.diagnose.finding import Finding, Origin, Status
from dns_api.operations.diagnose.observation import ZoneObservation
from dns_api.operations.diagnose.observer import Observer
from dns_api.operations.diagnose.rules import evaluate
from dns_api.operations.diagnose.rules.servers import CHECK as SERVERS
from dns_api.operations.diagnose.zone_servers import published_names
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Record
from lib.base.ratelimit import map_concurrently
from lib.base.text import format_list, pluralize
from lib.zonemodel.name import ancestors

CONCURRENT_ZONES: Final = 32
MAX_LISTED_ZONES: Final = 5


async def check_zones(reader: Reader, system_namespace: str) -> AsyncIterator[Finding]:
    """Check the delegation, name servers and signatures of each Zone that is served."""
    zones = [each async for each in scan_zones(reader) if published_names(each)]
    observer = await Observer.open(reader, system_namespace, zones, await _read_infrastructure(reader, zones))

    async def observe(zone: StoredZone) -> ZoneObservation:
        if zone.spec.catalog:  # No resolver looks for it.
            return await observer.observe_servers(zone, await observer.finder.find(zone))
        return [each async for each in observer.observe_path(zone.domain, zone)][-1]

    for finding in summarize_zones(await map_concurrently(observe, zones, CONCURRENT_ZONES)):
        yield finding


async def _read_infrastructure(reader: Reader, zones: Sequence[StoredZone]) -> list[Record]:
    """Return the delegations, glue and name server addresses of Zones."""
    cuts = {name for zone in zones for name in (zone.domain, *ancestors(zone.domain))}
    servers = {name for zone in zones for name in published_names(zone)}

    def is_needed(record: Record) -> bool:
        return record.fqdn in servers or (record.fqdn in cuts and record.type in ("NS", "DS"))

    return await scan_records(reader, zones, is_needed)


def summarize_zones(observations: Iterable[ZoneObservation]) -> Iterator[Finding]:
    """Yield the findings of all rules. What a server does alike for several zones is one finding."""
    by_server: dict[tuple[str, str], list[tuple[str, Finding]]] = {}
    for seen in sorted(observations, key=lambda each: each.domain):
        for finding in evaluate(seen):
            if _is_explained_by_status(seen, finding):
                continue
            if finding.check == SERVERS:
                by_server.setdefault((finding.subject, finding.cause), []).append((seen.domain, finding))
            else:
                yield _weigh(finding)
    for key in sorted(by_server):
        yield _weigh(_merge(by_server[key]))


def _is_explained_by_status(seen: ZoneObservation, finding: Finding) -> bool:
    """While a Zone is not live, its registered servers can differ, and the check of objects says why."""
    return seen.is_pending and (finding.check == "objects" or finding.origin is Origin.INSTALLATION)


def _merge(by_domain: Sequence[tuple[str, Finding]]) -> Finding:
    _, first = by_domain[0]
    if first.status is Status.OK:
        return replace(first, message=f"serves {pluralize(len(by_domain), 'zone')}")
    if others := [domain for domain, each in by_domain if each.message != first.message]:
        return replace(first, message=f"{first.message}; the same applies to {format_list(others, MAX_LISTED_ZONES)}")
    return first


def _weigh(finding: Finding) -> Finding:
    """Return a finding with what it means for the installation, instead of for the clients of one name."""
    if finding.origin is Origin.INSTALLATION:
        return replace(finding, status=Status.PROBLEM)
    if finding.origin is Origin.OUTSIDE:
        return replace(finding, status=Status.WARNING)
    return replace(finding, status=Status.UNKNOWN) if finding.status is Status.NOTE else finding
