"""Conversion of a secondary zone to a primary zone, without a gap.

The copy's records become RecordSets while the copy is still served. The provider then switches in one snapshot.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from controllers.api.condition import Reason
from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.meta import NamespacedRef, ProviderRef
from controllers.api.zone_class import ZoneClass
from controllers.providers.hosted.parameters import ZoneHeader
from kube.client import Client
from kube.objects import ObjectKey
from operations.change.builder import Apex, ImportTarget, ZoneImportError, source_header
from operations.change.manifests import FIELD_MANAGER
from operations.change.records import Change, ZoneEditor, apply_changes, check_changes, format_diff, is_served
from operations.change.waiting import wait_error
from operations.imports.convergence import format_glue, format_header, plan_records
from operations.imports.importer import import_zone
from operations.output.errors import CommandError
from operations.read.conditions import WaitState, find_condition, is_current
from operations.read.glue import build_glue, header_of, read_zone_class
from operations.read.manifests import Manifest, class_key
from operations.read.published import read_published_zone
from operations.read.store import Record, find_owner, list_records
from operations.read.waiting import wait_for
from operations.zones.lifecycle import delete_generated_secret, is_dedicated, zones_of_class
from operations.zones.secondary import secondary_status
from zonemodel.hosted_zone import SIGNER_TYPES

_SIGNER_CODES: Final = frozenset(each.code for each in SIGNER_TYPES.values())
_SIGNED: Final = (
    "the primary's DNSSEC signatures; resolvers reject the zone unless you first remove its DS records, "
    "or run `dns-api dnssec import` and `dns-api dnssec enable`"
)


@dataclass(frozen=True, slots=True)
class ConversionPlan:
    """Everything that a conversion writes.

    Attributes:
        changes: The RecordSets to write, and those that already match, with `old` equal to `new`.
        parameters: A merge patch that gives the zone's own ZoneClass the copy's SOA and NS records. It can be empty.
        lines: The served records that are removed and added.
        losses: What the copy has and the primary zone will lack. The user must accept these.
    """

    zone: Manifest
    changes: Sequence[Change]
    parameters: Manifest
    lines: Sequence[str]
    losses: Sequence[str]


async def plan_conversion(client: Client, zone: Manifest, *, force: bool = False) -> ConversionPlan:
    """Plan a conversion, and let the API server check its writes. Raises CommandError or KubeError.

    `force` allows it for a Zone that a GitOps tool manages.
    """
    key, spec = ObjectKey.parse(zone), zone["spec"]
    if "secondary" not in spec and not secondary_status(zone):
        raise CommandError(f"{spec['domainName']} is not a secondary zone")
    if owner := find_owner(zone):
        owner.require_editable(f"zone {spec['domainName']}", force)

    copy = await read_published_zone(client, zone)
    unsigned = replace(copy, rrsets=tuple(each for each in copy.rrsets if each.rdtype not in _SIGNER_CODES))
    target = ImportTarget(
        key.name, key.namespace, NamespacedRef(**spec["zoneClassRef"]), ProviderRef(**spec["provider"])
    )
    try:
        imported = import_zone(unsigned, target)
    except ZoneImportError as error:
        raise CommandError(str(error)) from error
    editor = ZoneEditor(zone, await list_records(client, [zone], key.namespace), key.namespace)
    records = plan_records(imported, editor, prune=False)
    await check_changes(client, records.changes, FIELD_MANAGER)

    losses = [_SIGNED] if unsigned != copy else []
    losses += [
        f"{each.name} {each.type}: {each.reason} ({each.detail})" for each in (*imported.skipped, *records.skipped)
    ]
    losses += [f"{each.name} {each.type}: {each.detail}" for each in imported.changed]

    transferred = [Record(each, imported.domain) for each in imported.record_sets]
    transferred_keys = {(each.name, each.type) for each in transferred}
    staged = [each for each in editor.records if (each.name, each.type) not in transferred_keys]
    parameters, lines = await _plan_header(client, zone, imported.apex, [*transferred, *staged])
    lines += format_diff([], [line for each in staged for line in each.format_lines()])
    changes = [*records.changes, *(Change(each, each) for each in records.unchanged)]
    return ConversionPlan(zone, changes, parameters, lines, losses)


async def _plan_header(
    client: Client, zone: Manifest, apex: Apex, records: Sequence[Record]
) -> tuple[Manifest, list[str]]:
    """Return the patch for the ZoneClass's parameters, and the changes to the SOA, NS and glue records."""
    domain, zone_class = zone["spec"]["domainName"], await read_zone_class(client, zone)
    old, new = _header_of_copy(apex, zone), header_of(zone_class, domain)
    if zone_class is None or new is None:
        return {}, [f"~ {domain} SOA and NS become those of ZoneClass {class_key(zone)}, which you cannot read"]
    if old is not None and await _is_own_class(client, zone_class, domain):
        # None removes a setting. The provider continues from the copy's serial, so it needs no minimum.
        soa = {"nsTTL": None, "minimum": None, **apex.parameters["soa"], "minSerial": None}
        return {**apex.parameters, "soa": soa}, []
    after = [*format_header(new), *format_glue(build_glue(new, zone_class.key), records)]
    return {}, format_diff(format_header(old) if old is not None else [], after)


def _header_of_copy(apex: Apex, zone: Manifest) -> ZoneHeader | None:
    """Return None if a ZoneClass cannot express the copy's SOA and NS records."""
    try:
        return source_header(apex, zone["spec"]["domainName"])
    except ZoneImportError:
        return None


async def _is_own_class(client: Client, zone_class: ZoneClass, domain: str) -> bool:
    if not is_dedicated(zone_class, domain):
        return False
    found = await client.get(ZONE_CLASSES, **zone_class.key._asdict())
    return find_owner(found) is None and len(await zones_of_class(client, found)) == 1


async def convert_zone(client: Client, plan: ConversionPlan, timeout_s: float) -> Manifest:
    """Carry out a plan, accepting its losses, and return the Zone once it is served as a primary zone.

    Raises CommandError or KubeError. The copy is then still served, and the conversion can be repeated.
    """
    key = ObjectKey.parse(plan.zone)._asdict()
    pending = [each for each in plan.changes if each.old is not each.new]
    written = await apply_changes(client, pending, FIELD_MANAGER, is_checked=True)
    unchanged = [each for each in plan.changes if each.old is each.new]
    record_sets = [each.record.manifest for each in (*written, *unchanged)]
    if problems := await wait_for(client, RECORD_SETS, record_sets, _is_staged, timeout_s):
        raise wait_error(problems)
    if plan.parameters:
        patch = {"spec": {"parameters": plan.parameters}}
        await client.patch_merge(ZONE_CLASSES, patch, **class_key(plan.zone)._asdict())

    # Without losses, the provider checks once more, in case the primary has added a record in the meantime.
    steps: list[Manifest | None] = [None]
    if plan.losses:
        primaries = plan.zone["spec"].get("secondary", {}).get("primaries") or [secondary_status(plan.zone)["primary"]]
        steps.insert(0, {"primaries": primaries, "forceConversion": True})
    for secondary in steps:
        zone = await client.patch_merge(ZONES, {"spec": {"secondary": secondary}}, **key)
        if problems := await wait_for(client, ZONES, [zone], _is_converted, timeout_s):
            raise CommandError("\n  ".join(["the conversion is incomplete; convert the zone again", *problems]))
    await delete_generated_secret(client, plan.zone)
    return await client.get(ZONES, **key)


def _has_reason(obj: Manifest | None, reason: Reason) -> bool:
    condition = find_condition(obj or {}, "Programmed")
    if obj is None or condition is None or not is_current(obj, condition):
        return False
    return bool(condition.get("reason") == reason)


def _is_staged(record_set: Manifest | None) -> WaitState:
    """Check that the provider has a RecordSet, so that it is part of the first snapshot of the primary zone."""
    return WaitState(True) if _has_reason(record_set, Reason.PROVIDER_CHANGE_DEFERRED) else is_served(record_set)


def _is_converted(zone: Manifest | None) -> WaitState:
    state = is_served(zone)
    if state.reached and secondary_status(zone or {}):
        return WaitState(False, "the copy is still served")
    return replace(state, terminal=True) if _has_reason(zone, Reason.EXTERNAL_RESOURCE_MISMATCH) else state
