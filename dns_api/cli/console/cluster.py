"""The console's view of the API server."""

import asyncio
from bisect import insort
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, Final, override
from urllib.parse import quote

from cachetools import LRUCache

from controllers.api.condition import STALLED, Reason
from controllers.api.endpoint import EndpointReason, HostnameState
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import NAMESPACES, RECORD_SETS, ZONE_UNITS
from controllers.api.record_withdrawal import RECORD_WITHDRAWALS
from controllers.api.zone import BlockCause
from dns_api.cli.connection import Connection
from dns_api.cli.console.rows import RowCache
from dns_api.cli.console.traffic import Traffic
from dns_api.operations.change.follow_up import PendingChange
from dns_api.operations.diagnose.checker import Checker
from dns_api.operations.diagnose.finding import Finding, Status
from dns_api.operations.diagnose.frozen import explain_frozen
from dns_api.operations.diagnose.health import PROVIDER_OFF, Health, read_health
from dns_api.operations.diagnose.runbook import explain_reason, load_runbook
from dns_api.operations.output.ordering import name_order
from dns_api.operations.read.apex import ApexRecord, read_apex_records
from dns_api.operations.read.hostnames import RequestedHostname, list_endpoints, requested_hostnames
from dns_api.operations.read.identity import Identity, read_identity
from dns_api.operations.read.installation import is_embedded_api
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.objects import StoredZone, parse_conditions
from dns_api.operations.read.orphans import tracked_places
from dns_api.operations.read.pause import read_pause
from dns_api.operations.read.published import secondary_status
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import ListRequest, Selection, in_zones
from dns_api.operations.read.store import ObjectStatus, Record, list_records, summarize_status
from dns_api.operations.read.switches import describe_denied_checks, find_disabled_providers
from dns_api.operations.read.views import list_other_views
from dns_api.standalone.apiserver.scheduling import SerialExecutor
from dns_api.standalone.tokens import RESERVED_NAMESPACES, Binding, Role
from lib.kube.errors import KubeError
from lib.kube.informer import Informer
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.name import APEX, is_at_or_below
from lib.zonemodel.reverse import is_reverse_domain

IN_PROGRESS: Final = frozenset(
    {ObjectStatus.PENDING, ObjectStatus.DELETING, Reason.RECONCILING, Reason.PROVIDER_CHANGE_PENDING}
)
_WITHOUT_FAILURE: Final = IN_PROGRESS | {
    ObjectStatus.LIVE,
    ObjectStatus.SHARED,
    ObjectStatus.DISABLED,
    ObjectStatus.FALLBACK,
    ObjectStatus.NEEDS_CONFIRMATION,
}
MAX_WATCHES_PER_KIND: Final = 4
"""Each watch holds a connection. Someone who visits more zones gets one watch for all of them."""
_MAX_PENDING_CHANGES: Final = 16
_SORT_FRACTION: Final = 16
"""Inserting a record into a sorted list computes about that many sort keys."""
_SYSTEM_NAMESPACES: Final = RESERVED_NAMESPACES | {"kube-public"}
_WATCHED: Final = (RECORD_SETS, ZONE_UNITS, ENDPOINT_RECORD_SETS)


class Cluster(Reader):
    """A reader that caches the numerous kinds, so that refreshing a large zone does not load the API server."""

    is_remote = True

    def __init__(self, connection: Connection, namespace: str | None, system_namespace: str) -> None:
        super().__init__(connection.client, namespace or connection.namespace)
        self.connection, self.selected_namespace, self.system_namespace = connection, namespace, system_namespace
        self.traffic = Traffic()
        self.worker = SerialExecutor()
        """For parsing what this user sends, so that other requests are served in the meantime."""
        self.progress: dict[str, tuple[str, int, int]] = {}
        """The latest report of each change that this user is applying. See `progress.py`."""
        self.pending = LRUCache[str, PendingChange](_MAX_PENDING_CHANGES)
        """This user's latest changes that were not live when their requests ended. See `outcome.py`."""
        self._identity: Identity | None = None
        self._zone_namespaces: set[str] | None = None
        self.rows = RowCache()
        self._records: tuple[object, list[Record]] = (None, [])
        self._checkers: list[Checker] = []
        self._changes = 0
        self._health: tuple[object, Health] | None = None
        self._copy: dict[tuple[str, int, int], list[ApexRecord]] = {}
        self._watches: dict[ListRequest, tuple[Informer[Manifest], asyncio.Task[KubeError | None]]] = {}

    @override
    async def compute[Result](self, work: Callable[[], Result]) -> Result:
        return await asyncio.to_thread(work)

    @override
    def _select(self, listed: list[Manifest], where: Selection, requests: Sequence[ListRequest], /) -> list[Manifest]:
        # Every page of a zone lists its cached RecordSets, and checking each again would be most of the page's cost.
        return listed if where.is_applied_by(requests) else super()._select(listed, where, requests)

    @override
    def _prefers_full_list(self, full: ListRequest, requests: Sequence[ListRequest]) -> bool:
        running = {request for request, (_, task) in self._watches.items() if not task.done()}
        needed = {each for each in (*running, *requests) if each.ref == full.ref}
        if any(_is_for_name(each) or (each.search and self._can_search) for each in requests):
            return False
        return full.ref in _WATCHED and (full in running or len(needed) > MAX_WATCHES_PER_KIND)

    @override
    async def _send(self, request: ListRequest) -> list[Manifest]:
        ref, namespace, selector, search = request
        if ref not in _WATCHED or _is_for_name(request) or (search and self._can_search):
            return await super()._send(request)
        request = request._replace(search=())
        if request not in self._watches or self._watches[request][1].done():
            informer = Informer[Manifest](
                self.client, ref, dict, namespace=namespace, field_selector=selector, on_status=_raise_error
            )
            informer.subscribe(self._count_change)
            self._watches[request] = informer, asyncio.create_task(_run_until_error(informer))
        informer, task = self._watches[request]
        await informer.attempted.wait()
        if not informer.synced.is_set() and (error := await task):
            raise error
        return [obj for _, obj in informer.items()]

    def _count_change(self, _: object) -> None:
        self._changes += 1

    async def close(self) -> None:
        """Stop the watches and drop the caches. A later request starts them again."""
        tasks = [task for _, task in self._watches.values()]
        self._watches, self._health, self._checkers = {}, None, []
        self._records, self.rows = (None, []), RowCache()
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)

    async def zone(self, path: Mapping[str, str]) -> StoredZone:
        zone = await self.read_zone(ObjectKey(path["namespace"], path["zone"]))
        if self._zone_namespaces is not None:
            self._zone_namespaces.add(path["namespace"])
        return zone

    def note_zones(self, zones: Iterable[StoredZone]) -> None:
        """Remember the namespaces of all visible Zones, so that other pages need not list them."""
        self._zone_namespaces = {each.meta.namespace for each in zones}

    async def has_several_namespaces(self) -> bool:
        if self._zone_namespaces is None:
            with suppress(KubeError):
                self.note_zones(await self.list_zones())
        return len(self._zone_namespaces or ()) > 1

    async def has_sources_or_teams(self) -> bool:
        """Return whether the installation has a source or a second namespace. Until then, pages omit their settings."""
        if await self.has_several_namespaces():
            return True
        with suppress(KubeError):
            if not await is_embedded_api(self.client):  # Every Kubernetes cluster has Services and several namespaces.
                return True
        with suppress(KubeError):
            names = {each["metadata"]["name"] for each in (await self.client.list(NAMESPACES)).items}
            if len(names - _SYSTEM_NAMESPACES) > 1:
                return True
        with suppress(KubeError):
            return bool(await list_endpoints(self))
        return False

    async def has_source_settings(self, zone: StoredZone) -> bool:
        """Return whether a Zone needs its Sources page in any installation. That page also has views and PTR records."""
        if not zone.is_readable:
            return False
        if zone.spec.sources or zone.included_name or is_reverse_domain(zone.domain):
            return True
        with suppress(KubeError):
            return bool(await list_other_views(self.client, zone))
        return False

    async def highest_role(self) -> Role | None:
        """Return the user's highest role in `dns-api up`, or None for its owner and on Kubernetes.

        Pages use it only to leave out actions that would be denied. The API server decides.
        """
        await self.identify()
        return self._identity.highest_role if self._identity else None

    async def identify(self) -> None:
        """Ask the API server who the user is, unless that is known already."""
        if self._identity is None:
            with suppress(KubeError):
                self._identity = await read_identity(self.client)

    @property
    def bindings(self) -> Sequence[Binding]:
        """The user's roles in `dns-api up`, once `identify` has read them."""
        return self._identity.bindings if self._identity else ()

    async def apex_records(self, zone: StoredZone, records: Sequence[Record]) -> list[ApexRecord]:
        """Read a secondary zone's copy once per serial, because the page that shows it refreshes every few seconds."""
        serial = secondary_status(zone).get("serial")
        if serial is None:
            return await read_apex_records(self.client, zone, records)
        version = zone.meta.uid, zone.meta.generation, serial
        if version not in self._copy:
            self._copy = {version: await read_apex_records(self.client, zone, records)}
        return self._copy[version]

    async def health(self, zones: Sequence[StoredZone]) -> Health:
        return (await self.records_and_health(zones))[1]

    async def records_and_health(self, zones: Sequence[StoredZone]) -> tuple[list[Record], Health]:
        """Check the records of Zones again only after a change, because pages refresh every few seconds."""
        keys, changes = [each.key for each in zones], self._changes
        records, known = await self.records(*zones), self._health
        if known is not None and known[0] == await self._read_version(keys, len(records), known[1]):
            # A restore can pause the controllers, and a reload can turn a provider off, without changing any Zone.
            disabled = await find_disabled_providers(self.client, zones)
            pause = await read_pause(self.client, self.system_namespace)
            return records, replace(known[1], disabled_providers=disabled, pause=pause)
        health = await read_health(self, zones, records, self._checkers)
        self._health = (keys, health.inputs.versions, health.inputs.record_count, changes), health
        return records, health

    async def _read_version(self, keys: list[ObjectKey], count: int, health: Health) -> object:
        if others := sorted(set(health.inputs.read).difference(keys)):
            count += len(await self.list_record_sets(others))  # This restarts a watch that has failed.
        return keys, await health.inputs.read_versions(self), count, self._changes

    async def has_withdrawals(self, zone: StoredZone) -> bool:
        with suppress(KubeError):
            listed = await self.list_visible(RECORD_WITHDRAWALS, zone.meta.namespace, where=in_zones([zone.key]))
            return any(zone_ref_key(each) == zone.key for each in listed)
        return False

    async def hostname_problems(self, shown: Iterable[Problem], domain: str | None = None) -> list[Problem]:
        """Return the problems of requested hostnames, optionally only those at or below a domain.

        Those in `shown` are not repeated. A RecordSet's own problem has the details that a hostname's state leaves out.
        """
        known = {(each.name, each.finding.cause) for each in shown}
        requested = (each for endpoint in await list_endpoints(self, domain) for each in requested_hostnames(endpoint))
        found = [each for each in requested if each.needs_action or each.reason == EndpointReason.NO_TARGETS]
        found = [each for each in found if (each.hostname, each.reason) not in known]
        found.sort(key=lambda each: (each.state == HostnameState.WAITING, each.hostname))
        return [_explain_hostname(each) for each in found if domain is None or is_at_or_below(each.hostname, domain)]

    async def records(self, *zones: StoredZone) -> list[Record]:
        """Return the records in DNS order. An unchanged one stays the same object, with all that it has cached."""
        records = await self.peek_records(zones)
        self._records = _subject_of(zones), records
        return records

    async def peek_records(self, zones: Sequence[StoredZone]) -> list[Record]:
        """Like `records`, but keep the cache for the Zone that the user is working on. A trace visits other Zones too."""
        listed = await self.list_record_sets([each.key for each in zones])
        previous = self._records[1] if self._records[0] == _subject_of(zones) else []
        kept = _select_unchanged(previous, listed)
        others = [each for each in listed if id(each) not in kept]
        earlier = {each.key: each for each in previous if id(each.manifest) not in kept}
        fresh = await explain_frozen(self, zones, await list_records(self.client, zones, self.namespace, others))
        if any(each.is_held_deletion for each in fresh):
            existing = {each.key for each in kept.values()}
            fresh = [each for each in fresh if each.key not in existing]
        return _merge(
            list(kept.values()), [earlier[each.key] if earlier.get(each.key) == each else each for each in fresh]
        )


def _subject_of(zones: Sequence[StoredZone]) -> list[tuple[ObjectKey, str]]:
    return [(each.key, each.domain) for each in zones]


def _select_unchanged(records: Sequence[Record], listed: Sequence[Manifest]) -> dict[int, Record]:
    """Return the records that need not be read again, by the identity of their manifest.

    A watch replaces the manifest of a RecordSet that changes. What manages a record can change without that.
    """
    present = set(map(id, listed))
    same = (each for each in records if id(each.manifest) in present)
    return {id(each.manifest): each for each in same if not (each.owner or each.has_revoked_key)}


def _merge(records: list[Record], others: list[Record]) -> list[Record]:
    """Merge two lists that are in DNS order."""
    if len(others) * _SORT_FRACTION > len(records):
        return sorted([*records, *others], key=_dns_order) if records else others
    for each in others:
        insort(records, each, key=_dns_order)
    return records


def _dns_order(record: Record) -> tuple[list[tuple[str, str]], str]:
    return name_order(record.fqdn), record.type


def _is_for_name(request: ListRequest) -> bool:
    """The API server answers such a request from an index, whereas each name would need a watch of its own."""
    return "spec.name=" in (request.field_selector or "")


def _raise_error(error: KubeError | None) -> None:
    if error:
        raise error


async def _run_until_error(informer: Informer[Manifest]) -> KubeError | None:
    """Stop at the first error, so that the next request lists again instead of reading a stale cache."""
    try:
        await informer.run()
    except KubeError as error:
        return error
    return None


@dataclass(frozen=True, slots=True)
class Problem:
    """A finding about the domain name `name`, and the page on which to deal with it."""

    name: str
    finding: Finding
    path: str


def zone_path(zone: StoredZone) -> str:
    return f"/zones/{zone.key}"


def record_path(zone: StoredZone, record: Record | ApexRecord) -> str:
    """Return the path of the record table, with a search for the name of a record."""
    return f"{zone_path(zone)}?q={quote(APEX if record.name == APEX else record.fqdn)}"


def dnssec_status(zone: StoredZone) -> dict[str, Any]:
    return dict(zone.provider_data.get("dnssec") or {})


def find_problems(zone: StoredZone, records: Sequence[Record], health: Health) -> list[Problem]:
    """Return the problems of a Zone, and then those of its records."""
    path = zone_path(zone)
    problems = list(_find_zone_problems(zone))
    zone_failure = _explain_status(zone.domain, zone.manifest)
    if disabled := health.disabled_providers.get(zone.spec.provider.name):
        message = f"Changes are not published, because {disabled}."
        zone_failure = Finding(Status.PROBLEM, message, subject=zone.domain, cause=PROVIDER_OFF)
    if zone_failure is not None:
        problems.append(Problem(zone.domain, zone_failure, path))
    for record in records:
        if record.is_equal_request or record.key in health.evicted:
            continue
        finding = health.fault_of(record)
        if finding is None and zone_failure is None:  # A record's status usually only repeats that of a failed Zone.
            finding = _explain_status(str(record), record.manifest)
        if finding is not None:
            problems.append(Problem(record.fqdn, finding, record_path(zone, record)))
    if unchecked := next((each for each in records if describe_denied_checks(each.conditions)), None):
        finding = Finding(
            Status.WARNING, describe_denied_checks(unchecked.conditions), subject=str(unchecked), cause="Not checked"
        )
        problems.append(Problem(unchecked.fqdn, finding, record_path(zone, unchecked)))
    return problems


def _find_zone_problems(zone: StoredZone) -> Iterator[Problem]:
    def report(status: Status, cause: str, message: str, fix: str, page: str) -> Problem:
        return Problem(zone.domain, Finding(status, message, fix=fix, subject=zone.domain, cause=cause), page)

    path, dnssec = zone_path(zone), dnssec_status(zone)
    if blocked := zone.status.blocked_change:
        title = "Approval required"
        fix = "Review and approve the change, or restore the previous values."
        if blocked.cause is BlockCause.DELETION_PROTECTION:
            fix = "The records are still published. Review the deletion, and approve it if it is intended."
        if blocked.cause is BlockCause.HIDDEN_NAMES:
            fix = "The parent zone still answers. Add the records to this zone, or approve their loss."
        if blocked.cause is BlockCause.FROZEN_NAMES:
            title = "Frozen names"
            fix = "Change the source settings as described, which deletes nothing. Approve only to delete the records."
        yield report(Status.WARNING, title, blocked.message, fix, f"{path}/approve")
    for place in tracked_places(zone):
        if place.ownership.problem is not None:
            _, fix = load_runbook()[place.ownership.problem.reason]
            yield report(Status.PROBLEM, "Ownership", place.problem, fix, path)
        if place.orphans:
            page = f"{path}/orphans" if place.ownership.removal_token else path
            yield report(Status.WARNING, "Orphaned records", place.orphans, place.orphans_fix, page)
    if not zone.status.conditions and zone.is_readable:
        fix = "If this persists, check that the manager is running."
        yield report(Status.WARNING, "Pending", "The Zone has not been reconciled yet.", fix, "/doctor")
    if dnssec.get("phase") == "Error":
        yield report(Status.PROBLEM, "DNSSEC", "Signing failed.", dnssec.get("nextAction", ""), f"{path}/dnssec")
    if jump := dnssec.get("clockWarning"):
        yield report(Status.WARNING, "Clock", jump, "Check that the manager's clock is right now.", f"{path}/dnssec")


def _explain_hostname(requested: RequestedHostname) -> Problem:
    message = f"Requested by {requested.source}. {requested.reason}: {requested.message}"
    status = Status.WARNING if requested.state == HostnameState.WAITING else Status.PROBLEM
    finding = Finding(status, message, fix=requested.fix, subject=requested.hostname, cause=requested.state)
    return Problem(requested.hostname, finding, f"/trace?name={quote(requested.hostname)}")


def _explain_status(subject: str, obj: Manifest) -> Finding | None:
    reason = summarize_status(obj)
    if reason == ObjectStatus.DELETING and (stalled := parse_conditions(obj).find(STALLED)):
        reason = stalled.reason
    if reason in _WITHOUT_FAILURE:
        return None
    message, fix = explain_reason(obj, reason)
    return Finding(Status.PROBLEM, message, fix=fix, subject=subject, cause=reason)
