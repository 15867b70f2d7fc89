"""The audit of the zones that a user can read, and the dismissal of findings."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS, OWNER_NAME_LABEL
from controllers.api.group import DISMISS_ANNOTATION, RECORD_SETS, ZONE_UNITS, ZONES
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.audit.findings import AuditedRecord, AuditedZone, AuditFinding, Lookup, audit
from controllers.audit.records import is_audited, parse_dismissed, read_manifest, read_zone
from dns_api.operations.diagnose.references import Neighborhood
from dns_api.operations.input.values import InputError
from dns_api.operations.output.notices import warn
from dns_api.operations.output.ordering import name_order
from dns_api.operations.read.objects import StoredZone, parse_each
from dns_api.operations.read.reader import Reader, is_partial
from dns_api.operations.read.scan import scan
from dns_api.operations.read.store import StoredRecordSet, find_owner
from lib.base.field import Field
from lib.base.ratelimit import map_concurrently
from lib.kube.client import Client
from lib.kube.errors import Forbidden, ResourceNotServed
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.audit import Cause, Problem
from lib.zonemodel.chain import ChainEnd

if TYPE_CHECKING:
    from controllers.audit.resolver import AuditConfig

NOT_DETECTED: Final = "A name that resolves is not reported, even if the account behind it is unclaimed."
DISMISSIBLE: Final = tuple(each for each in Cause if each is not Cause.LIKELY_TYPO)
LOOKUP_DEADLINE_S: Final = 15.0

type RecordsByZone = dict[ObjectKey, list[AuditedRecord]]


async def audit_names(reader: Reader, names: Collection[str]) -> list[AuditFinding]:
    """Like `list_findings`, but only for the records at `names`, and without the dismissed findings."""
    near = Neighborhood(reader)
    try:
        await near.follow(names)
    except Forbidden:
        zones = await read_all_zones(reader)
    else:
        empty = read_audited_zones(parse_each(StoredZone.parse, near.zones.values()))
        records: RecordsByZone = {key: [] for key in empty}
        for stored in map(StoredRecordSet, near.record_sets.values()):
            if (record := read_audited_record(stored, empty)) is not None:
                records[stored.zone_key].append(record)
        zones = [replace(zone, records=records[key]) for key, zone in empty.items()]
    return [each for each in await run_audit(reader, zones) if each.record.name in names and not each.is_dismissed]


async def list_findings(reader: Reader) -> list[AuditFinding]:
    """Return the findings that the user can see, including dismissed ones. Raises KubeError or LowMemoryError."""
    return await run_audit(reader, await read_all_zones(reader))


async def read_all_zones(reader: Reader) -> list[AuditedZone]:
    """Read the user's Zones with their records, one page at a time."""
    records: RecordsByZone = {}

    def add(stored: StoredRecordSet) -> None:
        if (record := read_audited_record(stored, zones)) is not None:
            records.setdefault(stored.zone_key, []).append(record)

    if await _can_list_everything(reader):
        zones = read_audited_zones(parse_each(StoredZone.parse, [dict(each) async for each in scan(reader, ZONES)]))
        async for obj in scan(reader, RECORD_SETS):
            add(StoredRecordSet(obj))
    else:
        zones = await read_audited_zones_as_tenant(reader, await reader.list_zones())
        for obj in await reader.list_record_sets(list(zones)):
            add(StoredRecordSet(obj))
    return [replace(zone, records=records.get(key, [])) for key, zone in zones.items()]


async def read_empty_zones(reader: Reader, zones: Sequence[StoredZone]) -> dict[ObjectKey, AuditedZone]:
    """Convert Zones without their records. One is complete only if the user can read all of those."""
    if await _can_list_everything(reader):
        return read_audited_zones(zones)
    return await read_audited_zones_as_tenant(reader, zones)


async def run_audit(reader: Reader, zones: Sequence[AuditedZone]) -> list[AuditFinding]:
    """Return all findings. Outside names are looked up only at the resolver that the operator has set for the audit."""
    from dns_api.operations.read.switches import (
        read_audit_config,  # Slow to import, and the record commands do not need it.
    )

    config = await read_audit_config(reader.client)
    findings = await _audit_with_resolver(zones, config) if config.resolver else audit(zones)
    return sorted(findings, key=lambda each: (each.zone, name_order(each.record.name), each.record.type))


async def _can_list_everything(reader: Reader) -> bool:
    return await reader.can_list_all(ZONES) and await reader.can_list_all(RECORD_SETS)


async def _audit_with_resolver(zones: Sequence[AuditedZone], config: AuditConfig) -> list[AuditFinding]:
    """Repeat the audit until it asks nothing new. An answer, such as an SPF policy, can lead to more lookups."""
    from controllers.audit.resolver import CONCURRENT_LOOKUPS, build_client, look_up, may_look_up
    from controllers.probe.client import BoundedDnsClient

    client = BoundedDnsClient(build_client(), budget_s=LOOKUP_DEADLINE_S)
    answers: dict[Lookup, ChainEnd | None] = {}
    asked: dict[str, set[Lookup]] = {}
    skipped: set[Lookup] = set()

    def find_answer(namespace: str, lookup: Lookup) -> ChainEnd | None:
        own = asked.setdefault(namespace, set())
        if lookup not in own and len(own) >= config.lookup_limit:
            skipped.add(lookup)
            return None
        if may_look_up(lookup):
            own.add(lookup)
        return answers.get(lookup)

    async def ask(lookup: Lookup) -> None:
        assert config.resolver is not None
        answers[lookup] = await look_up(client, config.resolver, lookup)

    while True:
        findings = audit(zones, find_answer)
        pending = sorted({each for own in asked.values() for each in own} - answers.keys())
        if not pending:
            break
        await map_concurrently(ask, pending, CONCURRENT_LOOKUPS)
    if unknown := len(skipped) + sum(each is None for each in answers.values()):
        warn(f"outside lookups that {config.resolver} did not answer, or that exceed the limit: {unknown}")
    return findings


def read_audited_zones(listed: Iterable[StoredZone]) -> dict[ObjectKey, AuditedZone]:
    """Read Zones for a user who can read all RecordSets."""
    zones = {}
    for zone in listed:
        key = zone.key
        if not zone.is_readable:  # Its view is unknown, so it has one of its own.
            known = AuditedZone(key, zone.domain, view=f"of {key}", is_restricted=True)
            zones[key] = replace(known, is_hosted=False, is_complete=False, uses_resolver=False)
        elif is_audited(zone):
            zones[key] = read_zone(zone)
    return zones


async def read_audited_zones_as_tenant(reader: Reader, listed: Sequence[StoredZone]) -> dict[ObjectKey, AuditedZone]:
    """Read Zones for a user who can perhaps read only the RecordSets of their own namespace.

    Suppose that a Zone of `platform` has a grant for `shop`. A user of `platform` cannot list the RecordSets of `shop`,
    but `Reader.list_record_sets` finds their records in the ZoneUnits. With access to those, the zone is complete.
    """
    shared = {each.key for each in listed if each.spec.allowed_record_sets}
    has_distant_records = await _are_source_records_elsewhere(reader)
    own, has_units = {reader.namespace, *reader.other_namespaces}, dict[str, bool]()
    zones = read_audited_zones(listed)
    for key, zone in zones.items():
        is_readable = key.namespace in own and not zone.is_restricted
        if is_readable and (key in shared or has_distant_records):
            if key.namespace not in has_units:
                has_units[key.namespace] = await _can_list_units(reader, key.namespace)
            is_readable = has_units[key.namespace]
        zones[key] = replace(
            zone, is_complete=zone.is_complete and is_readable, is_restricted=not is_readable, are_children_known=False
        )
    return zones


async def _can_list_units(reader: Reader, namespace: str) -> bool:
    with suppress(Forbidden):
        # A ZoneUnit can have megabytes, so ask for a name that none can have.
        await reader.client.list(ZONE_UNITS, namespace=namespace, field_selector="metadata.name=-")
        return True
    return False


async def _are_source_records_elsewhere(reader: Reader) -> bool:
    """Return whether the namespace has sources, but none of their RecordSets. The manager can keep those in another."""
    with suppress(Forbidden, ResourceNotServed):
        if await reader.list_objects(ENDPOINT_RECORD_SETS, reader.namespace):
            generated = await reader.client.list(
                RECORD_SETS, namespace=reader.namespace, label_selector=OWNER_NAME_LABEL
            )
            return not generated.items
    return False


def read_audited_record(stored: StoredRecordSet, zones: Mapping[ObjectKey, AuditedZone]) -> AuditedRecord | None:
    """Return None for a RecordSet that is not published in one of `zones`."""
    obj, zone = stored.manifest, zones.get(stored.zone_key)
    if zone is None or stored.is_unpublished or "deletionTimestamp" in obj["metadata"]:
        return None
    owner = find_owner(obj)
    if owner and not owner.is_source and DYNAMIC_LABEL in stored.meta.labels:
        owner = None  # The key may have been revoked. If not, the review of the fix warns that it can undo the change.
    with suppress(ValueError, KeyError):  # It has bypassed admission.
        record = read_manifest(obj, zone.domain, owner.name if owner else "")
        if is_partial(obj):
            return replace(record, is_partial=True)
        return replace(record, reported=_read_reported(obj)) if "audit" in (obj.get("status") or ()) else record
    return None


def _read_reported(obj: Mapping[str, Any]) -> tuple[Problem, ...]:
    """Return what the manager's audit has found in the current generation of a RecordSet."""
    status = Field("", obj).at("status.audit")
    if status.child("observedGeneration").value != obj["metadata"].get("generation"):
        return ()
    problems = []
    for finding in status.child("findings").items():
        cause, message, fix = (finding.child(name).text or "" for name in ("cause", "message", "fix"))
        if cause in Cause:
            problems.append(Problem(Cause(cause), message, fix))
    return tuple(problems)


def parse_causes(texts: Iterable[str]) -> frozenset[str]:
    """Return the causes that a user has typed. The word `off` stands for none. Raises InputError."""
    known = {each.lower(): str(each) for each in DISMISSIBLE}
    words = {word.lower() for text in texts for word in text.replace(",", " ").split()}
    if words == {"off"}:
        return frozenset()
    if not words or not words <= known.keys():
        raise InputError("cause", f"the cause must be one of {', '.join(DISMISSIBLE)}, or off by itself")
    return frozenset(known[each] for each in words)


async def set_dismissed(
    client: Client,
    key: ObjectKey,
    manager: str,
    *,
    add: Collection[str] = (),
    remove: Collection[str] = (),
    dry_run: bool = False,
) -> Manifest:
    """Dismiss or restore a RecordSet's findings by cause, and return it. Raises KubeError.

    This also works for a generated RecordSet, because its controller leaves the annotation alone.
    """
    stored = await client.get(RECORD_SETS, **key._asdict())
    causes = parse_dismissed(stored["metadata"].get("annotations") or {}).union(add).difference(remove)
    patch = {"metadata": {"annotations": {DISMISS_ANNOTATION: ",".join(sorted(causes)) or None}}}
    return await client.patch_merge(RECORD_SETS, patch, **key._asdict(), field_manager=manager, dry_run=dry_run)
