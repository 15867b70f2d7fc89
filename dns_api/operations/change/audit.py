"""Audit a change before it is made, to warn about the records that would stop working.

Suppose that `www` is a CNAME to `app`, and a user deletes the only record of `app`. The audit runs on the records as
they are and as they would be. Only the second run finds that `www` leads nowhere, so the user gets a warning.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final

from controllers.api.group import ZONES
from controllers.api.server_group import group_of_class
from controllers.api.zone import Zone
from controllers.api.zone_class import ZoneClass
from controllers.audit.findings import AuditedRecord, AuditedZone, AuditFinding, audit_change
from controllers.audit.records import check_alone, describe_failure, read_manifest, read_zone
from dns_api.operations.change.audit_selection import select_related
from dns_api.operations.change.records import Change
from dns_api.operations.change.surroundings import read_audited_surroundings
from dns_api.operations.diagnose.audit import (
    RecordsByZone,
    read_audited_record,
    read_audited_zones,
    read_audited_zones_as_tenant,
)
from dns_api.operations.diagnose.references import Neighborhood, find_targets
from dns_api.operations.read.glue import header_of
from dns_api.operations.read.manifests import in_list_order, without
from dns_api.operations.read.objects import StoredZone, parse_each
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import named
from dns_api.operations.read.store import StoredRecordSet
from lib.base.text import format_list
from lib.kube.errors import Forbidden, KubeError
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.name import Fqdn, is_at_or_below

MAX_WARNINGS: Final = 10


async def find_change_warnings(
    reader: Reader,
    changes: Sequence[Change],
    written_zones: Sequence[AuditedZone] = (),
    *,
    deleted_zones: Collection[ObjectKey] = (),
    after_admission: bool = False,
    is_declared: bool = False,
    expected_domains: Collection[str] = (),
    on_unchecked: Callable[[str], object] = lambda _: None,
) -> list[str]:
    """Return warnings about the records that a change writes, and about other records that the change would break.

    This makes no DNS queries and never raises an error.

    Args:
        written_zones: The Zones that the change creates or edits, as `predict_zone` returns them.
        deleted_zones: The Zones that the change deletes. Each record elsewhere that would stop working gets a warning.
        after_admission: Leave out the problems that the admission webhook reports as warnings too.
        is_declared: The user edits manifests. For an applied RecordSet, the advice is then to edit the manifest,
            because the next apply would undo a `dns-api record` command.
        expected_domains: The zones that the command is going to create too. Their names are unknown, and not missing.
        on_unchecked: Gets a sentence if a part of the audit could not run, so that silence always means that it passed.
    """
    restricted: list[str] = []
    changes = [each for each in changes if _is_relevant(each)]
    if not changes and not written_zones and not deleted_zones:
        return []
    written = {each.record.key: without(each.new.manifest, "status") if each.new else None for each in changes}
    try:
        zones, listed = await _read_related(reader, changes, deleted_zones, written_zones)
        zones_after = zones | {each.key: _limit_to_known(each, zones.get(each.key)) for each in written_zones}
        if not deleted_zones and zones_after == zones:
            listed = select_related(zones, listed, written)
        zones_after |= _assume_children(zones_after.values(), expected_domains)
        own, others = await reader.compute(
            lambda: compare_change(
                zones,
                listed,
                written,
                deleted_zones,
                zones_after,
                is_declared=is_declared,
                on_restricted=restricted.append,
            )
        )
        if after_admission:
            own = [each for each in own if not _is_found_by_admission(each, zones_after[each.zone].domain)]
    # Skip the audit. If the API server is down, the write reports that. If the user may not read the related objects,
    # the write must still be possible.
    except KubeError:
        if deleted_zones or any(each.removes_records or find_targets(each.record.manifest) for each in changes):
            on_unchecked("could not read the related records, so it is not checked whether this change breaks a name")
        return []
    except Exception as error:  # noqa: BLE001 - a defect in the audit must not block an edit
        return [describe_failure(error)]
    if restricted:
        names = format_list(sorted(set(restricted)), MAX_WARNINGS)
        on_unchecked(
            f"cannot check {names}, because you can read only a part of the zone; "
            "if a target is missing, the record is listed as Broken soon after it is saved"
        )
    return _format_warnings(own, others)


def predict_zone(zone: Zone, zone_class: ZoneClass) -> AuditedZone:
    """Return a Zone as the audit will see it once the provider has applied `zone_class`."""
    header = header_of(zone_class, Fqdn(zone.spec.domain_name))
    if header is None:
        return read_zone(zone)
    status = zone.status.model_copy(update={"name_servers": tuple(each.name for each in header.name_servers)})
    predicted = read_zone(replace(zone, status=status), group_of_class(zone_class))
    # The manager has not yet copied the included records, so a Zone with `spec.include` counts as incomplete. The
    # DNSSEC keys of a new zone are unknown too, because the manager has not yet generated or loaded them.
    return replace(
        predicted,
        is_complete=predicted.is_complete and zone.spec.include is None,
        key_tags=predicted.key_tags if zone.status.name_servers else None,
    )


def _assume_children(zones: Collection[AuditedZone], domains: Collection[str]) -> dict[ObjectKey, AuditedZone]:
    """Return a zone with unknown records for each of `domains` that is below one of `zones` and does not exist yet."""
    existing = {(each.view, each.domain) for each in zones}
    children = {}
    for parent in zones:
        for domain in domains:
            if is_at_or_below(domain, parent.domain) and (parent.view, domain) not in existing:
                existing.add((parent.view, domain))
                key = ObjectKey(parent.key.namespace, f"{domain} below {parent.key.name}")  # No Zone has such a name.
                children[key] = replace(
                    parent,
                    key=key,
                    domain=domain,
                    is_complete=False,
                    included=None,
                    name_servers=(),
                    key_tags=None,
                    ds=(),
                )
    return children


def _is_relevant(change: Change) -> bool:
    """Return whether a change can alter the audit's findings. An edit of only addresses, TTL or comment cannot."""
    if change.old is None or change.new is None or change.old.disabled != change.new.disabled:
        return True
    # If a manifest cannot be read, count the change as relevant. `_preview` then reports the error.
    with suppress(Exception):
        return read_manifest(change.old.manifest, change.old.domain) != read_manifest(
            change.new.manifest, change.new.domain
        )
    return True


def _limit_to_known(predicted: AuditedZone, stored: AuditedZone | None) -> AuditedZone:
    """Mark a predicted Zone as only partly known if the user could read the stored Zone only in part.

    A tenant cannot read every record of a shared Zone. The audit would otherwise report the unreadable records as
    missing.
    """
    if stored is None or stored.are_children_known:
        return predicted
    return replace(predicted, is_complete=predicted.is_complete and stored.is_complete, are_children_known=False)


def compare_change(
    zones: Mapping[ObjectKey, AuditedZone],
    listed: Iterable[Manifest],
    written: Mapping[ObjectKey, Manifest | None],
    deleted_zones: Collection[ObjectKey],
    zones_after: Mapping[ObjectKey, AuditedZone] | None = None,
    *,
    is_declared: bool = False,
    on_restricted: Callable[[str], object] = lambda _: None,
) -> tuple[list[AuditFinding], list[AuditFinding]]:
    """Audit the records before and after a change, and return two lists of findings.

    The first list has the findings for the records that the change writes. The second has the new findings for all
    other records. `listed` are the stored RecordSets. `written` has the new manifest of each changed RecordSet, or None
    for a deletion.
    """
    zones_after = zones_after or zones
    read_record = _read_declared_record if is_declared else read_audited_record
    deleted_domains = {zones[key].domain for key in deleted_zones if key in zones}
    before: RecordsByZone = {key: [] for key in zones}
    after: RecordsByZone = {key: [] for key in zones_after}
    for stored in map(StoredRecordSet, listed):
        if (record := read_record(stored, zones)) is not None:
            zone = stored.zone_key
            before[zone].append(record)
            goes_with_zone = zone in deleted_zones or (record.name in deleted_domains and stored.is_for_child_zone)
            if record.owner not in written and not goes_with_zone:
                after[zone].append(record)
    for stored in map(StoredRecordSet, filter(None, written.values())):
        if (record := read_record(stored, zones_after)) is not None:
            after[stored.zone_key].append(record)
    _restore_overridden(zones.values(), before, after, deleted_zones)

    old = [replace(zone, records=before[key]) for key, zone in zones.items()]
    new = [replace(zone, records=after[key]) for key, zone in zones_after.items()]
    return audit_change(old, new, deleted_zones, on_restricted)


def _read_declared_record(stored: StoredRecordSet, zones: Mapping[ObjectKey, AuditedZone]) -> AuditedRecord | None:
    record = read_audited_record(stored, zones)
    if record is None or record.managed_by or not stored.meta.is_applied:
        return record
    return replace(record, managed_by="its manifest")


def _restore_overridden(
    zones: Iterable[AuditedZone], before: RecordsByZone, after: RecordsByZone, deleted_zones: Collection[ObjectKey]
) -> None:
    """Put deleted records back into `after` if an included Zone will provide records for their name.

    Suppose that `internal` includes `public`, both have `www`, and the user deletes `www` in `internal`. The manager
    then copies `www` from `public`, so the audit must not report that the name is gone.
    """
    for zone in zones:
        if zone.included is not None and zone.key not in deleted_zones:
            vacated = {each.name for each in after.get(zone.included, ())} - {each.name for each in after[zone.key]}
            after[zone.key] += (each for each in before[zone.key] if each.name in vacated)


async def _read_related(
    reader: Reader,
    changes: Sequence[Change],
    deleted_zones: Collection[ObjectKey],
    written_zones: Sequence[AuditedZone],
) -> tuple[dict[ObjectKey, AuditedZone], list[Manifest]]:
    with suppress(Forbidden):
        if not deleted_zones and not written_zones and (around := await read_audited_surroundings(reader, changes)):
            namesakes = await reader.list_objects(ZONES, where=named([around.zone.name]))
            own = (each for each in parse_each(StoredZone.parse, namesakes) if each.key == around.zone)
            return read_audited_zones(own), list(around.record_sets)
        near = Neighborhood(reader)
        old = [each.old.manifest for each in changes if each.old]
        domains = {each.key: Fqdn(each.domain) for each in written_zones}
        await near.assume_zones(domains)
        await near.add_change(old, [each.new.manifest for each in changes if each.new], [*deleted_zones, *domains])
        listed = parse_each(StoredZone.parse, in_list_order(near.zones.values()))
        return read_audited_zones(listed), in_list_order(near.record_sets.values())
    zones = await read_audited_zones_as_tenant(reader, await reader.list_zones())
    return zones, await reader.list_record_sets(list(zones))


def _is_found_by_admission(finding: AuditFinding, domain: str) -> bool:
    """Return whether the admission webhook, which checks a record on its own, has already warned of a finding."""
    return any(map(finding.problem.is_same_as, check_alone(finding.record, domain)))


def _format_warnings(own: Sequence[AuditFinding], others: Sequence[AuditFinding]) -> list[str]:
    """Format the findings as at most MAX_WARNINGS lines and a count of the rest.

    `own` are the findings for the written records. `others` are for records that the change breaks, and come first.
    """
    lines = [f"this change breaks {each}" for each in others]
    lines += map(str, own)
    if len(lines) > MAX_WARNINGS:
        return [*lines[:MAX_WARNINGS], f"and {len(lines) - MAX_WARNINGS} more; `dns-api doctor` lists them afterwards"]
    return lines
