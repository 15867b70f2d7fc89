"""The console's view of the API server."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import quote

from cli.connection import Connection
from cli.console.traffic import Traffic
from controllers.api.endpoint import EndpointReason, HostnameState
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS, ZONE_UNITS
from controllers.api.record_withdrawal import RECORD_WITHDRAWALS
from kube.errors import KubeError
from kube.informer import Informer
from kube.objects import ObjectKey, ResourceRef
from operations.diagnose.doctor.finding import load_runbook
from operations.read.apex import ApexRecord, read_apex_records
from operations.read.conditions import find_condition, get_conditions
from operations.read.hostnames import RequestedHostname, list_endpoints, requested_hostnames
from operations.read.identity import Identity, read_identity
from operations.read.manifests import Manifest, zone_ref_key
from operations.read.objects import StoredZone
from operations.read.reader import Reader, is_partial
from operations.read.store import DISABLED, LIVE, NEEDS_CONFIRMATION, Record, list_records, summarize_status
from operations.read.switches import describe_denied_checks
from operations.zones.approval import guard_hash, guard_reason
from operations.zones.secondary import secondary_status
from standalone.tokens import Role
from zonemodel.name import is_at_or_below

IN_PROGRESS: Final = frozenset({"Pending", "Deleting", "Reconciling", "ProviderChangePending"})


class Cluster(Reader):
    """A reader that caches the numerous kinds, so that refreshing a large zone does not load the API server."""

    def __init__(self, connection: Connection, namespace: str | None, system_namespace: str) -> None:
        super().__init__(connection.client, namespace or connection.namespace)
        self.connection, self.selected_namespace, self.system_namespace = connection, namespace, system_namespace
        self.traffic = Traffic()
        self._identity: Identity | None = None
        self._zone_namespaces: set[str] | None = None
        self._decoded: dict[ObjectKey, Record] = {}
        self._copy: dict[tuple[str, int, int], list[ApexRecord]] = {}
        self._watches: dict[tuple[ResourceRef, str], tuple[Informer[Manifest], asyncio.Task[KubeError | None]]] = {}

    async def list_objects(self, ref: ResourceRef, namespace: str = "") -> list[Manifest]:
        if ref not in (RECORD_SETS, ZONE_UNITS, ENDPOINT_RECORD_SETS):
            return await super().list_objects(ref, namespace)
        if (ref, namespace) not in self._watches or self._watches[ref, namespace][1].done():
            informer = Informer[Manifest](self.client, ref, dict, namespace=namespace, on_status=_raise_error)
            informer.subscribe(lambda change: self._forget(change.key))
            self._watches[ref, namespace] = informer, asyncio.create_task(_run_until_error(informer))
        informer, task = self._watches[ref, namespace]
        await informer.attempted.wait()
        if not informer.synced.is_set() and (error := await task):
            raise error
        return [obj for _, obj in informer.items()]

    def _forget(self, key: ObjectKey) -> None:
        self._decoded.pop(key, None)

    async def close(self) -> None:
        """Stop the watches and drop the caches. A later request starts them again."""
        tasks = [task for _, task in self._watches.values()]
        self._watches, self._decoded = {}, {}
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)

    async def zone(self, path: Mapping[str, str]) -> StoredZone:
        zone = await self.read_zone(ObjectKey(path["namespace"], path["zone"]))
        if self._zone_namespaces is not None:
            self._zone_namespaces.add(path["namespace"])
        return zone

    def note_zones(self, zones: Iterable[Manifest]) -> None:
        """Remember the namespaces of all visible Zones, so that other pages need not list them."""
        self._zone_namespaces = {each["metadata"]["namespace"] for each in zones}

    async def has_several_namespaces(self) -> bool:
        if self._zone_namespaces is None:
            with suppress(KubeError):
                self.note_zones(await self.list_zones())
        return len(self._zone_namespaces or ()) > 1

    async def highest_role(self) -> Role | None:
        """Return the user's highest role in `dns-api up`, or None for its owner and on Kubernetes.

        Pages use it only to leave out actions that would be denied. The API server decides.
        """
        if self._identity is None:
            with suppress(KubeError):
                self._identity = await read_identity(self.client)
        return self._identity.highest_role if self._identity else None

    async def apex_records(self, zone: Manifest, records: Sequence[Record]) -> list[ApexRecord]:
        """Read a secondary zone's copy once per serial, because the page that shows it refreshes every few seconds."""
        serial = secondary_status(zone).get("serial")
        if serial is None:
            return await read_apex_records(self.client, zone, records)
        version = zone["metadata"]["uid"], zone["metadata"]["generation"], serial
        if version not in self._copy:
            self._copy = {version: await read_apex_records(self.client, zone, records)}
        return self._copy[version]

    async def has_withdrawals(self, zone: Manifest) -> bool:
        with suppress(KubeError):
            listed = await self.list_visible(RECORD_WITHDRAWALS, zone["metadata"]["namespace"])
            return any(zone_ref_key(each) == ObjectKey.parse(zone) for each in listed)
        return False

    async def hostname_problems(self, shown: Iterable[Problem], domain: str | None = None) -> list[Problem]:
        """Return the problems of requested hostnames, optionally only those at or below a domain.

        Those in `shown` are not repeated. A RecordSet's own problem has the details that a hostname's state leaves out.
        """
        known = {(each.subject.partition(" ")[0], each.reason) for each in shown}
        requested = (each for endpoint in await list_endpoints(self) for each in requested_hostnames(endpoint))
        found = [each for each in requested if each.needs_action or each.reason == EndpointReason.NO_TARGETS]
        found = [each for each in found if (each.hostname, each.reason) not in known]
        found.sort(key=lambda each: (each.state == HostnameState.WAITING, each.hostname))
        return [_explain_hostname(each) for each in found if domain is None or is_at_or_below(each.hostname, domain)]

    async def records(self, *zones: Manifest) -> list[Record]:
        listed = await self.list_record_sets([ObjectKey.parse(each) for each in zones])
        records = await list_records(self.client, zones, self.namespace, listed)
        # Records cache their formatted values, which every search reads.
        self._decoded |= {each.key: each for each in records if self._decoded.get(each.key) != each}
        return [self._decoded[each.key] for each in records]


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
    subject: str
    reason: str
    message: str
    fix: str
    path: str


def zone_path(zone: Manifest) -> str:
    return f"/zones/{ObjectKey.parse(zone)}"


def dnssec_status(zone: Manifest) -> dict[str, Any]:
    return dict(zone.get("status", {}).get("provider", {}).get("data", {}).get("dnssec") or {})


def find_problems(zone: Manifest, records: Sequence[Record]) -> list[Problem]:
    """Return a Zone's problems, or else those of its records, which usually only repeat them."""
    domain, path = zone["spec"]["domainName"], zone_path(zone)
    problems = list(_explain([(domain, zone, path)]))
    problems = problems or list(_explain((str(each), each.manifest, f"{path}?q={each.fqdn}") for each in records))
    if unchecked := next((each for each in records if describe_denied_checks(each.manifest)), None):
        message = describe_denied_checks(unchecked.manifest)
        problems.append(Problem(str(unchecked), "Not checked", message, "", f"{path}?q={unchecked.fqdn}"))
    if guard_hash(zone):
        message = guard_reason(zone)
        fix = "Review and approve the change, or restore the previous values."
        if "deletion protection" in message:
            fix = "The records are still published. Review the deletion, and approve it if it is intended."
        problems.insert(0, Problem(domain, "Approval required", message, fix, f"{path}/approve"))
    if not get_conditions(zone) and not is_partial(zone):
        fix = "If this persists, check that the manager is running."
        problems.append(Problem(domain, "Pending", "The Zone has not been reconciled yet.", fix, "/doctor"))
    if (dnssec := dnssec_status(zone)).get("phase") == "Error":
        problems.append(Problem(domain, "DNSSEC", "Signing failed.", dnssec.get("nextAction", ""), f"{path}/dnssec"))
    if jump := dnssec.get("clockWarning"):
        problems.append(
            Problem(domain, "Clock", jump, "Check that the manager's clock is right now.", f"{path}/dnssec")
        )
    return problems


def _explain_hostname(requested: RequestedHostname) -> Problem:
    message = f"Requested by {requested.source}. {requested.reason}: {requested.message}"
    path = f"/trace?name={quote(requested.hostname)}"
    return Problem(requested.hostname, requested.state, message, requested.fix, path)


def _explain(objects: Iterable[tuple[str, Manifest, str]]) -> Iterator[Problem]:
    for subject, obj, path in objects:
        reason = summarize_status(obj)
        if reason == "Deleting":
            reason = (find_condition(obj, "Stalled") or {}).get("reason", reason)
        if reason not in (LIVE, "Shared", DISABLED, NEEDS_CONFIRMATION) and reason not in IN_PROGRESS:
            meaning, fix = load_runbook().get(reason, ("", "Run `dns-api doctor`."))
            message = next(each.get("message") for each in get_conditions(obj) if each.get("reason") == reason)
            yield Problem(subject, reason, message or meaning, fix, path)
