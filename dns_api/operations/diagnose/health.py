"""Which published records do not work. Lists call a record or zone Live only if nothing is found here.

This sends no DNS query, so it knows only what follows from the records that the user can read, and what the manager
reports in their status.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Final

from controllers.api.condition import AdvisoryType, Reason
from controllers.api.pause import LastingPause
from controllers.api.traits import traits_of
from controllers.audit.findings import AuditedZone, AuditFinding, format_command
from controllers.audit.records import read_manifest
from dns_api.operations.diagnose.audit import read_empty_zones
from dns_api.operations.diagnose.checker import Checker, Faults
from dns_api.operations.diagnose.directory import Directory, advise, owner_of
from dns_api.operations.diagnose.finding import Finding, Status
from dns_api.operations.diagnose.hidden import HIDDEN, explain_barrier
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.pause import read_pause
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import with_domain
from dns_api.operations.read.store import ObjectStatus, Record, list_records, summarize_status
from dns_api.operations.read.switches import find_disabled_providers
from lib.base.text import format_list
from lib.kube.errors import Forbidden
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import MISSING_KEYS_FIELD
from lib.zonemodel.name import ancestors, with_ancestors

BROKEN: Final = "Broken"
UNHEALTHY: Final = "Unhealthy"
UNCHECKED: Final = "Unchecked"
EVICTED: Final = "Evicted"
DEGRADED: Final = "Degraded"
PROVIDER_OFF: Final = "ProviderOff"
PAUSED: Final = "Paused"
MAX_ZONE_HOPS: Final = 3
"""How often a chain is followed into zones that are not listed. What lies beyond is unknown."""
_WITHOUT_RESULT: Final = (Reason.HEALTH_CHECK_DENIED, Reason.HEALTH_UNKNOWN)


@dataclass(frozen=True, slots=True)
class HealthInputs:
    """What a check has read, so that a caller can tell whether its result still holds.

    Attributes:
        versions: The resource versions of the Zones at `domains` and below `parents`.
        read: The Zones whose records, `record_count` in all, were read.
    """

    domains: Collection[str] = ()
    parents: Collection[str] = ()
    versions: Mapping[ObjectKey, str] = field(default_factory=dict)
    read: Sequence[ObjectKey] = ()
    record_count: int = 0

    async def read_versions(self, reader: Reader) -> Mapping[ObjectKey, str]:
        """Return the current value of `versions`. Raises KubeError."""
        return _versions_of(await _list_zones(reader, self.domains, self.parents))


def _versions_of(zones: Iterable[StoredZone]) -> dict[ObjectKey, str]:
    return {each.key: each.meta.resource_version for each in zones}


async def _list_zones(reader: Reader, domains: Collection[str], parents: Collection[str] = ()) -> list[StoredZone]:
    with suppress(Forbidden):
        return [*await reader.list_zones(with_domain(domains)), *await reader.list_zones_below(parents)]
    return []


@dataclass(frozen=True, slots=True)
class Health:
    """The first fault of each RecordSet that is published but does not work, by the keys of its Zone and itself."""

    faults: Mapping[ObjectKey, Mapping[ObjectKey, Finding]] = field(default_factory=dict)
    inputs: HealthInputs = field(default_factory=HealthInputs)
    disabled_providers: Mapping[str, str] = field(default_factory=dict)
    """The explanation for each provider that is off. No controller updates the conditions of such a provider's Zones."""
    pause: LastingPause | None = None
    evicted: Collection[ObjectKey] = frozenset()
    """The RecordSets that a readable Zone evicts. Its owner wants that, so only their own teams have a problem."""

    def fault_of(self, record: Record) -> Finding | None:
        return self.faults.get(record.zone_key, {}).get(record.key)

    def record_status(self, record: Record) -> str:
        """Return what the RecordSet's conditions say, unless more is known about whether its name works."""
        if fault := self.fault_of(record):
            return fault.cause if fault.cause in (HIDDEN, UNHEALTHY) else BROKEN
        if record.key in self.evicted:
            return EVICTED
        if record.status is ObjectStatus.LIVE and record.health_reason in _WITHOUT_RESULT:
            return UNCHECKED
        return ObjectStatus.LIVE.value if record.is_equal_request else record.status_text

    def zone_status(self, zone: StoredZone) -> str:
        """Return Paused, ProviderOff, Degraded for a live Zone with a problem, or what the conditions say."""
        if self.pause:
            return PAUSED
        if zone.spec.provider.name in self.disabled_providers:
            return PROVIDER_OFF
        status, ownership = summarize_status(zone.manifest), zone.status.ownership
        has_tracking_problem = ownership is not None and ownership.problem is not None
        has_problem = zone.key in self.faults or has_tracking_problem or MISSING_KEYS_FIELD in zone.provider_data
        return DEGRADED if status == ObjectStatus.LIVE and has_problem else status


async def read_health(
    reader: Reader, listed: Sequence[StoredZone], records: Sequence[Record], checkers: list[Checker] | None = None
) -> Health:
    """Check `records`, which are all that the user can read in the `listed` Zones. Raises KubeError.

    The records of another Zone are read only if one of these leads there. A caller that asks about the same Zones
    repeatedly passes the same list as `checkers` each time. Only what a change can affect is then checked again.
    """
    survey = _Survey(reader, listed, records, [] if checkers is None else checkers)
    await survey.add_relatives()
    result = await survey.check()
    for _ in range(MAX_ZONE_HOPS):
        if not await survey.read_records_in(result.domains):
            break
        result = await survey.check()
    disabled = await find_disabled_providers(reader.client, listed)
    faults = _explain(result, survey.zones, survey.known)
    return Health(faults, survey.inputs, disabled, await read_pause(reader.client), _find_evicted(listed, records))


def _find_evicted(zones: Sequence[StoredZone], records: Sequence[Record]) -> set[ObjectKey]:
    evicting = {each.key: each for each in zones if each.spec.evictions}
    candidates = (each for each in records if each.zone_key in evicting) if evicting else ()
    return {each.key for each in candidates if each.is_evicted_by(evicting[each.zone_key])}


class _Survey:
    """The Zones and records that the check of `records` has met so far."""

    def __init__(
        self, reader: Reader, listed: Sequence[StoredZone], records: Sequence[Record], checkers: list[Checker]
    ) -> None:
        self.zones = {each.key: each for each in listed}
        self.known = list(records)
        self._reader, self._listed = reader, frozenset(self.zones)
        self._checkers, self._round = checkers, 0
        self._read = set(self.zones)
        self._listed_domains: set[str] = {each.domain for each in listed}
        self._searched: set[str] = set()
        self._empty: dict[ObjectKey, AuditedZone] = {}

    @property
    def inputs(self) -> HealthInputs:
        versions = _versions_of(self.zones.values())
        return HealthInputs(self._searched, self._listed_domains, versions, sorted(self._read), len(self.known))

    async def add_relatives(self) -> None:
        """Add the Zones at, above and below the listed ones."""
        self._searched = with_ancestors(self._listed_domains)
        found = await _list_zones(self._reader, self._searched, self._listed_domains)
        self.zones = {each.key: each for each in found} | self.zones
        self._empty = await read_empty_zones(self._reader, list(self.zones.values()))

    async def check(self) -> Faults:
        """Check the records, and again if the names that they lead to have further Zones."""
        while True:
            result = self._next_checker().check(self.known)
            if not await self._add_zones_above(result.names):
                return result

    def _next_checker(self) -> Checker:
        """Each round knows more Zones than the one before, so each has its own checker."""
        zones = {
            key: each if key in self._read else replace(each, is_complete=False) for key, each in self._empty.items()
        }
        checkers, index = self._checkers, self._round
        self._round += 1
        if index >= len(checkers) or (checkers[index].zones, checkers[index].listed) != (zones, self._listed):
            checkers[index:] = [Checker(zones, self._listed)]
        return checkers[index]

    async def _add_zones_above(self, names: Iterable[str]) -> bool:
        outside = (each for each in names if self._listed_domains.isdisjoint(ancestors(each)))
        domains = with_ancestors(outside) - self._searched
        self._searched |= domains
        found = await _list_zones(self._reader, domains)
        if found:
            self.zones |= {each.key: each for each in found}
            self._empty |= await read_empty_zones(self._reader, found)
        return bool(found)

    async def read_records_in(self, domains: frozenset[str]) -> bool:
        """Read the records of the Zones for `domains`, and return whether any of those was still unread."""
        reader = self._reader
        reached = [each for each in self.zones.values() if each.domain in domains and each.key not in self._read]
        keys = [each.key for each in reached]
        self.known += await list_records(reader.client, reached, reader.namespace, await reader.list_record_sets(keys))
        self._read.update(keys)
        return bool(reached)


def _explain(
    result: Faults, zones: Mapping[ObjectKey, StoredZone], known: Sequence[Record]
) -> dict[ObjectKey, dict[ObjectKey, Finding]]:
    directory = Directory(list(zones.values()), known if result.hidden else ())
    faults: dict[ObjectKey, dict[ObjectKey, Finding]] = {}
    for record in result.suspects:
        if barrier := result.hidden.get(record.key):
            fault = explain_barrier(record, barrier, zones[record.zone_key], directory)
        elif hidden := report_hidden_by_status(record):
            fault = hidden
        elif found := result.broken.get(record.key):
            fault = report_broken(found)
        elif unproxied := _report_unproxied_tunnel(record, zones):
            fault = unproxied
        elif record.health_reason == Reason.ALL_UNHEALTHY:
            fault = _report_unhealthy(record)
        elif down := result.behind_unhealthy.get(record.key):
            message = f"it leads to {down}, where every value fails its health check"
            fix = "repair that service, or point the record elsewhere"
            fault = Finding(Status.PROBLEM, message, owner_of(record), fix, subject=str(record), cause=UNHEALTHY)
        else:
            continue
        if record.status is ObjectStatus.LIVE:  # Any other status already says that the record does not work, and why.
            faults.setdefault(record.zone_key, {})[record.key] = fault
    return faults


def report_hidden_by_status(record: Record) -> Finding | None:
    """Report a record that the core controller knows to be below a delegation that the listed records do not show.

    The NS RecordSet can be in a namespace that the user cannot read. That RecordSet can also be rejected, for example
    after its grant was revoked, while the zone still publishes the earlier NS records.
    """
    warning = record.conditions.find_current(AdvisoryType.WARNING)
    if warning is None or warning.reason != Reason.HIDDEN_BY_DELEGATION:
        return None
    message = f"{record} is below a delegation, so queries get a referral"
    command = f"dns-api describe recordset {record.key.name} -n {record.key.namespace}"
    fix = f"create it in the child zone, which `{command}` names"
    owner = f"RecordSet {record.key}"
    return Finding(Status.PROBLEM, message, owner, fix, check="audit", subject=str(record), cause=HIDDEN)


def _report_unhealthy(record: Record) -> Finding:
    message = ": ".join(filter(None, ("every value fails its health check", format_list(record.health_lines, 4))))
    command = format_command(
        "set", record.zone_key, read_manifest(record.manifest, record.domain), "--health-check off"
    )
    fix = f"repair the service or, if the check is wrong, {advise(record, f'remove it with `{command}`')}"
    return Finding(Status.PROBLEM, message, owner_of(record), fix, subject=str(record), cause=UNHEALTHY)


def _report_unproxied_tunnel(record: Record, zones: Mapping[ObjectKey, StoredZone]) -> Finding | None:
    warning = record.conditions.find(AdvisoryType.WARNING)
    if warning is None or warning.reason != Reason.TUNNEL_NOT_PROXIED:
        return None
    message = "the target is a Cloudflare Tunnel, which works only if Cloudflare proxies the record"
    zone = zones.get(record.zone_key)
    if traits_of(zone.spec.provider.name if zone else record.provider_name).has_proxy:
        command = format_command("set", record.zone_key, read_manifest(record.manifest, record.domain), "--proxied")
        fix = f"turn the proxy on: `{command}`"
    else:
        fix = "use the application's address in this zone"
    owner, subject = f"RecordSet {record.key}", str(record)
    return Finding(Status.PROBLEM, message, owner, fix, subject=subject, cause=Reason.TUNNEL_NOT_PROXIED)


def report_broken(found: AuditFinding) -> Finding:
    """Convert a finding of the audit, which the manager runs too."""
    record, problem = found.record, found.problem
    subject = f"{record.name} {record.type}"
    return Finding(
        Status.PROBLEM,
        problem.message,
        f"RecordSet {record.owner}",
        problem.fix,
        check="audit",
        subject=subject,
        cause=problem.cause,
    )
