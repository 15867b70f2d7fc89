"""Checks of what objects and name servers report about themselves. They send no DNS query."""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final

from controllers.api.condition import ORDINARY_CHANGE_S, AdvisoryType, Reason, is_progress
from controllers.api.endpoint_group import OWNER_NAME_LABEL
from controllers.api.group import NODES, PODS, RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.move import MovePhase
from controllers.api.zone import BlockCause
from controllers.providers.hosted.servers import live_servers, unready_servers
from controllers.registry import REGISTRATIONS
from dns_api.operations.diagnose.doctor.report import failed, from_api_error, ok, skipped, warning
from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.diagnose.frozen import explain_frozen
from dns_api.operations.diagnose.runbook import explain_reason, find_action, find_cause
from dns_api.operations.diagnose.zone_servers import SERVER_SERVICE, list_server_slices, published_names
from dns_api.operations.read.conditions import POSITIVE_CONDITIONS, get_conditions, pending_reasons
from dns_api.operations.read.installation import installed_name, is_embedded_api
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.moves import current_status, describe_move, is_moving
from dns_api.operations.read.name_servers import NOT_CONNECTED, list_name_servers
from dns_api.operations.read.objects import StoredZone, lacks_grant, parse_each
from dns_api.operations.read.reader import Reader, get_optional, is_partial
from dns_api.operations.read.scan import scan, scan_all
from dns_api.operations.read.store import ObjectStatus, Record, StoredRecordSet, dnssec_status, find_owner
from dns_api.operations.read.views import server_group_of
from lib.base.text import pluralize
from lib.base.timestamp import parse_time, utc_now
from lib.kube.client import Client
from lib.kube.errors import Forbidden, KubeError, NotFound, ResourceNotServed
from lib.kube.objects import ObjectKey, ReadOnlyManifest, ResourceRef
from lib.zonemodel.hosted_zone import GROUP as HOSTED
from lib.zonemodel.hosted_zone import MISSING_KEYS_FIELD, describe_missing_keys, group_service
from lib.zonemodel.name import Fqdn

MAX_REPORTED_OBJECTS: Final = 50
"""Maximum number of objects listed individually for each kind."""
_IDENTITIES: Final = [provider.identity.ref for provider in REGISTRATIONS if provider.identity]
_RECONCILED_RESOURCES: Final = (ZONE_CLASSES, *_IDENTITIES, ZONES, RECORD_SETS)


async def check_objects(reader: Reader) -> AsyncIterator[Finding]:
    """Report each object that is not ready, or one OK finding for each healthy kind."""
    for ref in _RECONCILED_RESOURCES:
        try:
            async for finding in _check_kind(reader, ref):
                yield finding
        except ResourceNotServed:
            continue
        except KubeError as error:
            yield from_api_error("objects", ref.plural, error)


async def _check_kind(reader: Reader, ref: ResourceRef) -> AsyncIterator[Finding]:
    total, unhealthy = 0, {failed: 0, warning: 0}
    pending = {failed: 0, warning: 0}  # Counted apart, so that a burst of changes hides no failure.
    zones: dict[ObjectKey, StoredZone | None] = {}
    async for obj in _scan_kind(reader, ref):
        if _is_waiting_source(obj):
            continue  # It can be an equal request. If not, the check of hostnames reports it.
        if ref is RECORD_SETS and await _is_evicted(reader, StoredRecordSet(obj), zones):
            continue
        total += 1
        reasons = pending_reasons({**obj, "kind": ref.kind}, plain=True)
        if keys := _missing_transfer_keys(obj):
            yield warning(
                "objects", f"{ref.plural}/{_name(obj)}", describe_missing_keys(keys), _remedy(ref.plural, obj)
            )
        if not reasons:
            problem = _health_problem(obj)
            report = failed if StoredRecordSet(obj).health_reason == Reason.ALL_UNHEALTHY else warning
            if problem and unhealthy[report] < MAX_REPORTED_OBJECTS:
                unhealthy[report] += 1
                yield report("health", f"{ref.plural}/{_name(obj)}", problem, _remedy(ref.plural, obj))
            continue
        report = warning if _is_recent_change(obj) else failed
        pending[report] += 1
        if pending[report] <= MAX_REPORTED_OBJECTS:
            message = "; ".join(reasons)
            if ref is RECORD_SETS and StoredRecordSet(obj).reason == Reason.NOT_ALLOWED_BY_ZONE and lacks_grant(obj):
                message = _describe_refusal(obj)
            yield report("objects", f"{ref.plural}/{_name(obj)}", message, _remedy(ref.plural, obj))
    if not any(pending.values()):
        yield ok("objects", ref.plural, f"{pluralize(total, 'object')} ready" if total else "none")
    for report, count in pending.items():
        if (more := count - MAX_REPORTED_OBJECTS) > 0:
            yield report("objects", ref.plural, f"{more} more not ready", f"dns-api get {ref.plural} -A")


def _describe_refusal(obj: ReadOnlyManifest) -> str:
    """Say what a Zone's refusal means for the record. The condition names neither the record nor the namespace."""
    message, _ = explain_reason(obj, Reason.NOT_ALLOWED_BY_ZONE)
    return f"not live ({Reason.NOT_ALLOWED_BY_ZONE}): {message}"


async def _scan_kind(reader: Reader, ref: ResourceRef) -> AsyncIterator[ReadOnlyManifest]:
    async for obj in scan_all(reader, ref):
        yield obj
    if ref is RECORD_SETS:
        with suppress(Forbidden):
            for record in await _list_faulty_elsewhere(reader):
                yield record.manifest


async def _list_faulty_elsewhere(reader: Reader) -> list[Record]:
    """Return the records of other teams that do not work in the user's Zones, if the user cannot read their RecordSets.

    A token for one zone finds such a record only in the ZoneUnit. The record table shows its problem, so doctor must too.
    """
    if await reader.can_list_all(RECORD_SETS):
        return []
    zones = [zone async for zone in scan_zones(reader)]
    listed = await reader.list_record_sets([zone.key for zone in zones]) if zones else []
    by_key = {zone.key: zone for zone in zones}
    records = [Record(obj, by_key[ObjectKey(*zone_ref_key(obj))].domain) for obj in listed if is_partial(obj)]
    marked = await explain_frozen(reader, zones, records)
    return [record for record in marked if record.status is ObjectStatus.NOT_LIVE or record.health_reason]


async def _is_evicted(reader: Reader, stored: StoredRecordSet, zones: dict[ObjectKey, StoredZone | None]) -> bool:
    """Return whether a Zone that the user can read evicts a RecordSet. `zones` keeps the Zones that were read."""
    if stored.reason != Reason.NOT_ALLOWED_BY_ZONE:
        return False
    if stored.zone_key not in zones:
        found = await get_optional(reader.client, ZONES, stored.zone_key)
        zones[stored.zone_key] = next(iter(parse_each(StoredZone.parse, [found] if found else [])), None)
    zone = zones[stored.zone_key]
    return zone is not None and stored.is_evicted_by(zone)


def _missing_transfer_keys(obj: ReadOnlyManifest) -> Sequence[str]:
    provider = (obj.get("status") or {}).get("provider") or {}
    return (provider.get("data") or {}).get(MISSING_KEYS_FIELD) or ()


def _is_recent_change(obj: ReadOnlyManifest) -> bool:
    """Return whether an object that is not ready reports no error, and began to change only a moment ago."""
    conditions = [each for each in get_conditions(obj) if each["type"] in POSITIVE_CONDITIONS]
    unmet = [each for each in conditions if each.get("status") != "True"]
    reasons = (each.get("reason", "") for each in unmet)
    if not all(is_progress(reason, find_cause(obj, reason)) for reason in reasons):
        return False
    metadata = obj["metadata"]
    if metadata.get("deletionTimestamp"):
        times = [metadata["deletionTimestamp"]]
    elif unmet:
        times = [each.get("lastTransitionTime") for each in unmet]
    else:  # No controller has reported on the last edit.
        edits = (each for each in metadata.get("managedFields") or () if not each.get("subresource"))
        times = [metadata.get("creationTimestamp"), *(each.get("time") for each in edits)]
    began = max(filter(None, map(parse_time, times)), default=None)
    return began is not None and utc_now() - began < timedelta(seconds=ORDINARY_CHANGE_S)


def _is_waiting_source(obj: ReadOnlyManifest) -> bool:
    """Return whether an object is a RecordSet that was generated for a source, and waits for its name."""
    conditions = (obj.get("status") or {}).get("conditions") or ()
    has_conflict = any(each.get("reason") == Reason.RECORD_SET_CONFLICT for each in conditions)
    return has_conflict and OWNER_NAME_LABEL in (obj["metadata"].get("labels") or {})


def _health_problem(obj: ReadOnlyManifest) -> str | None:
    """Return what a RecordSet's health check has found, unless all is well or the first results are pending."""
    for each in (obj.get("status") or {}).get("conditions") or ():
        is_healthy = each.get("reason") in (Reason.HEALTHY, Reason.HEALTH_CHECK_PENDING)
        if each.get("type") == AdvisoryType.HEALTHY and not is_healthy:
            return f"{each.get('reason')}: {each.get('message')}"
    return None


async def scan_zones(reader: Reader) -> AsyncIterator[StoredZone]:
    """Yield the Zones that the user can list, one page at a time."""
    async for obj in scan(reader, ZONES):
        for zone in parse_each(StoredZone.parse, [{**obj, "kind": ZONES.kind}]):
            yield zone


async def scan_records(
    reader: Reader, zones: Sequence[StoredZone], is_needed: Callable[[Record], bool]
) -> list[Record]:
    """Return some of the records of Zones. All of them would not fit in doctor's memory."""
    domains: dict[tuple[str, str], Fqdn] = {zone.key: zone.domain for zone in zones}
    records = []
    async for obj in scan(reader, RECORD_SETS):
        if (domain := domains.get(zone_ref_key(obj))) is None:
            continue
        record = Record(dict(obj), domain)
        with suppress(ValueError, KeyError):  # It has bypassed admission.
            if is_needed(record):
                records.append(replace(record, owner=find_owner(obj)))
    return records


async def check_servers(client: Client, namespace: str) -> AsyncIterator[Finding]:
    """Check that each group with a hosted Zone has ready name servers on several nodes, and that none is absent."""
    groups = set()
    async for zone in scan_zones(Reader(client, "")):
        # A Zone's group is unknown until the manager has read its ZoneClass and reported its name servers.
        if zone.spec.provider.name == HOSTED and published_names(zone):
            groups.add(server_group_of(zone))
    if not groups:
        yield skipped("servers", namespace, "no hosted zone is published", "")
        return
    unready: list[str] = []
    for group in sorted(groups):
        slices = await list_server_slices(client, namespace, group)
        unready += unready_servers(slices)
        service = f"{namespace}/{group_service(await installed_name(client, SERVER_SERVICE), group)}"
        if not (ready := live_servers(slices)):
            yield failed("servers", service, "no name server is ready", await _outage_remedy(client, namespace, group))
        elif len(ready) > 1 and (finding := await _check_spread(client, namespace, service, ready)):
            yield finding
    async for finding in _check_absent_servers(client, namespace, unready):
        yield finding


async def _outage_remedy(client: Client, namespace: str, group: str) -> str:
    if await is_embedded_api(client):
        return "start a name server for this group, or add one as `dns-api name-server add --help` describes"
    selector = f"app.kubernetes.io/component={group_service('server', group)}"
    return f"check the name server pods: dns-api get pods,endpointslices -n {namespace} -l {selector}"


async def _check_spread(client: Client, namespace: str, service: str, ready: Sequence[str]) -> Finding | None:
    """Warn if all ready servers of a group share a node. Drains cause that, and Kubernetes never moves them back."""
    try:
        spec, *others = [(await client.get(PODS, name=name, namespace=namespace))["spec"] for name in ready]
        if any(each["nodeName"] != spec["nodeName"] for each in others) or not await _has_other_node(client, spec):
            return None
    except NotFound, ResourceNotServed:  # The servers are not pods, or one has just been replaced.
        return None
    except KubeError as error:
        return from_api_error("servers", service, error)
    message = f"all ready name servers are on node {spec['nodeName']}, so losing it would stop the answers"
    remedy = f"let Kubernetes replace one of them on another node: dns-api delete pod {ready[0]} -n {namespace}"
    return warning("servers", service, message, remedy)


async def _has_other_node(client: Client, pod_spec: ReadOnlyManifest) -> bool:
    """Return whether a pod is known to fit on another node. Kubernetes taints cordoned and unready nodes."""
    if "requiredDuringSchedulingIgnoredDuringExecution" in pod_spec.get("affinity", {}).get("nodeAffinity", {}):
        return False  # Only the scheduler evaluates these rules.
    tolerated = {each.get("key") for each in pod_spec.get("tolerations", ()) if "tolerationSeconds" not in each}
    for node in (await client.list(NODES)).items:
        is_selected = pod_spec.get("nodeSelector", {}).items() <= node["metadata"].get("labels", {}).items()
        taints = {each["key"] for each in node["spec"].get("taints", ()) if each["effect"] != "PreferNoSchedule"}
        if _name(node) != pod_spec["nodeName"] and is_selected and taints <= tolerated:
            return True
    return False


async def _check_absent_servers(client: Client, namespace: str, unready: Sequence[str]) -> AsyncIterator[Finding]:
    """Report the servers that are not ready, or have a credential but are not registered. Changes do not wait for them."""
    reported = set()
    for server in await list_name_servers(client, namespace):
        if server.state == NOT_CONNECTED:
            reported.add(server.name)
            remedy = f"start it and check that it reaches the API, or run `dns-api name-server delete {server.name}`"
            yield warning(
                "servers", f"{server.name} {server.address}", "not connected, so it may serve old data", remedy
            )
    for name in unready:
        if name not in reported:
            remedy = f"check in the logs of {namespace}/{name} that it reaches the API server"
            yield warning("servers", name, "not ready, so clients that still reach it may get old data", remedy)


async def check_moves(reader: Reader) -> AsyncIterator[Finding]:
    """Report each move that has not ended. One that is refused or stuck leaves the Zone's conditions as they are."""
    async for zone in scan_zones(reader):
        if not is_moving(zone):
            continue
        subject, command, status = str(zone.key), f"`dns-api zone move {zone.key}`", current_status(zone)
        if status is not None and status.problems:
            yield failed(
                "moves", subject, f"{describe_move(zone)} {status.problems[0]}", f"see all problems with {command}"
            )
        elif status is not None and status.phase is MovePhase.READY:
            yield ok("moves", subject, f"{describe_move(zone)} For the next step, run {command}.")
        else:
            yield warning("moves", subject, describe_move(zone), f"if this lasts, see {command}")


async def check_dnssec(reader: Reader) -> AsyncIterator[Finding]:
    """Check what signed Zones report about their keys, signatures and DS records."""
    async for zone in scan_zones(reader):
        if status := dnssec_status(zone.manifest):
            yield evaluate_dnssec(str(zone.key), status, utc_now())


def evaluate_dnssec(name: str, status: ReadOnlyManifest, now: datetime) -> Finding:
    """Evaluate a Zone's DNSSEC status."""
    phase, expiry = status["phase"], status.get("signaturesExpire")
    if phase == "Error":
        return failed("dnssec", name, "signing needs attention", status["nextAction"])
    if expiry and (left := datetime.fromisoformat(expiry) - now) < timedelta(days=7):
        report = warning if left > timedelta() else failed
        return report(
            "dnssec",
            name,
            f"signatures are valid only until {expiry}",
            "check the manager and dnssec.signatureValidity",
        )
    if jump := status.get("clockWarning"):
        return warning("dnssec", name, jump, "check that the manager's clock is right now")
    if phase in ("WaitingForDS", "Disabling"):
        return warning("dnssec", name, "waiting for the parent zone", status["nextAction"])
    return ok("dnssec", name, f"signatures are valid until {expiry}")


def _name(obj: ReadOnlyManifest) -> str:
    metadata = obj["metadata"]
    return f"{metadata['namespace']}/{metadata['name']}" if metadata.get("namespace") else str(metadata["name"])


def _remedy(plural: str, obj: ReadOnlyManifest) -> str:
    metadata = obj["metadata"]
    scope = f"-n {metadata['namespace']} " if metadata.get("namespace") else ""
    blocked = (obj.get("status") or {}).get("blockedChange") or {}
    if plural == ZONES.plural and blocked.get("cause") == BlockCause.HIDDEN_NAMES:
        # That is also the state after a `zone create` that was interrupted before it had copied the parent's records.
        create = f"dns-api zone create {obj['spec']['domainName']} -n {metadata['namespace']} --name {metadata['name']}"
        confirm = f"dns-api zone confirm {metadata['namespace']}/{metadata['name']}"
        return (
            f"Move the parent's hand-written records into the zone with `{create}`, and add any others yourself. "
            f"To take the names offline instead, run `{confirm}`."
        )
    unmet = (each for each in get_conditions(obj) if each.get("status") != "True")
    actions = (find_action(obj, each.get("reason", "")) for each in unmet)
    action = next((f"{each} " for each in actions if each is not None), "")
    if is_partial(obj):  # The user cannot read the RecordSet.
        return action.strip() or f"Ask the team of namespace {metadata['namespace']}."
    return f"{action}For details, run `dns-api describe {scope}{plural} {metadata['name']}`."
