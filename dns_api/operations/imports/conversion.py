"""Conversion of a secondary zone to a primary zone, without a gap.

The manager first transfers any newer zone. The copy's records then become RecordSets while the copy is still
served, and the provider switches in one snapshot.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final, override

from controllers.api.condition import ConditionType, Reason
from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.zone_class import ZoneClass
from controllers.providers.hosted.parameters import ZoneHeader
from dns_api.operations.change.builder import Apex, ZoneImportError, source_header
from dns_api.operations.change.checks.records import describe_override
from dns_api.operations.change.diff import Row, compare_changes, compare_lines
from dns_api.operations.change.manifests import FIELD_MANAGER
from dns_api.operations.change.proposal import Effect, Proposal, Step, WriteContext
from dns_api.operations.change.records import Change, apply_changes, check_changes, is_served
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.steps import patch_settings
from dns_api.operations.change.waiting import wait_error
from dns_api.operations.imports.apply import ImportRecords, import_target
from dns_api.operations.imports.convergence import Convergence, format_glue, format_header, plan_records
from dns_api.operations.imports.header import PatchHeader
from dns_api.operations.imports.importer import ZoneImport, import_zone
from dns_api.operations.output.errors import CommandError, StalePlanError
from dns_api.operations.read.conditions import WaitState
from dns_api.operations.read.glue import build_glue, header_of, read_zone_class
from dns_api.operations.read.objects import StoredZone, parse_conditions
from dns_api.operations.read.published import read_published_zone, secondary_status
from dns_api.operations.read.store import Record, find_owner, list_records
from dns_api.operations.read.waiting import wait_for
from dns_api.operations.records.editor import ZoneEditor
from dns_api.operations.zones.lifecycle import delete_generated_secret, is_dedicated, zones_of_class
from dns_api.operations.zones.secondary import find_refresh_problem, refresh_copy
from dns_api.standalone.printing.age import format_duration
from lib.base.timestamp import parse_time, utc_now
from lib.kube.client import Client
from lib.kube.objects import Manifest
from lib.zonemodel.hosted_zone import SIGNER_TYPES
from lib.zonemodel.rrset import ZoneData

_SIGNER_CODES: Final = frozenset(each.code for each in SIGNER_TYPES.values())
_SOA_CODE: Final = 6
_NOT_AT_PRIMARY: Final = "is not at the primary, but is stored here"
_SIGNED: Final = (
    "the primary's DNSSEC signatures; resolvers reject the zone unless you first remove its DS records, "
    "or run `dns-api dnssec import` and `dns-api dnssec enable`"
)


@dataclass(frozen=True, slots=True)
class StageRecords(ImportRecords):
    """Write the copy's records as RecordSets, and wait until the provider has them all."""

    @property
    @override
    def is_undoable(self) -> bool:
        return False

    @override
    def deeds(self) -> Sequence[Deed]:
        return ()  # The records are served already. They are a part of the conversion.

    @override
    def manifests(self) -> Sequence[Manifest]:
        written = [each.record for each in self.records.changes]
        return [each.manifest for each in (*written, *self.records.unchanged)]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        await check_changes(client, self.records.changes, FIELD_MANAGER)
        return ()  # A prediction would be about the secondary zone.

    @override
    async def write(self, context: WriteContext) -> None:
        stored = await apply_changes(
            context.client, self.records.changes, FIELD_MANAGER, on_progress=context.on_progress
        )
        written = [each.record for each in stored]
        record_sets = [each.manifest for each in (*written, *self.records.unchanged)]
        if problems := await wait_for(context.client, RECORD_SETS, record_sets, _is_staged, context.timeout_s):
            raise wait_error(problems)


@dataclass(frozen=True, slots=True)
class CheckCopy(Step):
    """Ask the primary once more, because it may have changed while the records were written.

    Attributes:
        copy: The records that the plan was made from.
        problem: Why those may be out of date. The user has then accepted that, and the primary is not asked.
    """

    zone: StoredZone
    copy: ZoneData
    problem: str

    @override
    def deeds(self) -> Sequence[Deed]:
        return ()

    @override
    def effects(self) -> Sequence[Effect]:
        return ()

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return ()

    @override
    async def write(self, context: WriteContext) -> None:
        if not self.problem:
            await refresh_copy(context.client, self.zone, context.timeout_s)
        if _records_in(await read_published_zone(context.client, self.zone)) != _records_in(self.copy):
            problem = f"the primary has changed {self.zone.domain} during the conversion, so it is still a secondary"
            raise StalePlanError(problem, "stop the changes at the primary, and convert the zone again")


def _records_in(copy: ZoneData) -> set[object]:
    """Return the records of a copy, except for those that change whenever the primary renews its signatures."""
    kept = (each for each in copy.rrsets if each.rdtype != _SOA_CODE and each.rdtype not in _SIGNER_CODES)
    return {(each.owner, each.rdtype, each.ttl_s, frozenset(each.rdatas)) for each in kept}


@dataclass(frozen=True, slots=True)
class BecomePrimary(Step):
    """Stop following the primary. After a failure, the copy is still served, and the conversion can be repeated."""

    zone: StoredZone
    has_losses: bool

    @override
    def deeds(self) -> Sequence[Deed]:
        return [Deed(Verb.CONVERT, f"{self.zone.domain} to a primary zone")]

    @override
    def effects(self) -> Sequence[Effect]:
        return ()

    @override
    async def preview_objects(self, client: Client) -> Sequence[Manifest]:
        return [await client.patch_merge(ZONES, {"spec": {"secondary": None}}, **self.zone.key._asdict(), dry_run=True)]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return ()  # The review also calls `preview_objects`, which is a dry run.

    @override
    async def write(self, context: WriteContext) -> None:
        # Without losses, the provider checks once more, in case the primary has added a record in the meantime.
        if self.has_losses:
            secondary = self.zone.spec.secondary
            primaries = list(secondary.primaries) if secondary else [secondary_status(self.zone)["primary"]]
            await self._set_secondary(context, {"primaries": primaries, "forceConversion": True})
        await self._set_secondary(context, None)
        await delete_generated_secret(context.client, self.zone)

    async def _set_secondary(self, context: WriteContext, secondary: Manifest | None) -> None:
        zone = await patch_settings(context.client, ZONES, self.zone.key, {"secondary": secondary}, dry_run=False)
        if problems := await wait_for(context.client, ZONES, [zone], _is_converted, context.timeout_s):
            raise CommandError("\n  ".join(["the conversion is incomplete; convert the zone again", *problems]))


async def propose_conversion(
    client: Client, zone: StoredZone, *, force: bool = False, refresh_timeout_s: float | None = None
) -> Proposal:
    """Propose a conversion. What the copy has and the primary zone will lack is skipped. Raises CommandError or KubeError.

    `force` allows it for a Zone that a GitOps tool manages. With `refresh_timeout_s`, the manager first transfers any
    newer zone. That takes a write, so a dry run and a page that is only viewed must leave it out.
    """
    key, spec = zone.key, zone.manifest["spec"]
    if "secondary" not in spec and not secondary_status(zone):
        raise CommandError(f"{spec['domainName']} is not a secondary zone")
    if owner := find_owner(zone.manifest):
        owner.require_editable(f"zone {spec['domainName']}", force)

    if refresh_timeout_s is None:
        problem = find_refresh_problem(zone)
    else:
        zone, problem = await refresh_copy(client, zone, refresh_timeout_s)
    copy = await read_published_zone(client, zone)
    unsigned = replace(copy, rrsets=tuple(each for each in copy.rrsets if each.rdtype not in _SIGNER_CODES))
    try:
        imported = import_zone(unsigned, import_target(zone))
    except ZoneImportError as error:
        raise CommandError(str(error)) from error
    editor = ZoneEditor(zone, await list_records(client, [zone], key.namespace), key.namespace)
    records = plan_records(imported, editor, prune=False)

    losses = _list_losses(imported, records, is_signed=unsigned != copy)

    transferred = [Record(each, imported.domain) for each in imported.record_sets]
    transferred_keys = {(each.name, each.type) for each in transferred}
    staged = [each for each in editor.records if (each.name, each.type) not in transferred_keys]
    parameters, rows = await _plan_header(client, zone, imported.apex, [*transferred, *staged])
    rows += (replace(each, remarks=[*each.remarks, _NOT_AT_PRIMARY]) for each in _as_rows(staged))

    warnings = [describe_override(f"zone {zone.domain}", owner)] if owner else []
    age = []
    if problem:
        since = secondary_status(zone).get("lastRefreshTime", "the last transfer")
        warnings.append(f"the primary cannot be asked, so its changes since {since} would be lost. {problem}")
        age.append(_describe_age(zone))
    elif refresh_timeout_s is None:
        age.append(f"{_describe_age(zone)} The conversion first transfers any newer zone.")
    # The transferred records are served already, so they are not shown as additions.
    kept = [replace(each, new=(), remarks=[f"stays {value}" for value in each.new]) for each in _as_rows(transferred)]
    return Proposal(
        [
            StageRecords(zone, records, [*kept, *rows]),
            CheckCopy(zone, copy, problem),
            PatchHeader(zone, parameters),
            BecomePrimary(zone, bool(losses)),
        ],
        notes=["The zone stops following its primary server, and keeps answering throughout.", *age],
        changing_notes=age,
        warnings=warnings,
        skipped=list(map(CommandError, losses)),
    )


def may_be_outdated(proposal: Proposal) -> bool:
    """Return whether a conversion would use a copy that the primary has not confirmed."""
    return any(each.problem for each in proposal.steps_of(CheckCopy))


def _as_rows(records: Sequence[Record]) -> list[Row]:
    return compare_changes(Change(None, each) for each in records)


def _describe_age(zone: StoredZone) -> str:
    status = secondary_status(zone)
    refreshed = parse_time(status.get("lastRefreshTime", ""))
    if refreshed is None:
        return "The age of the copy is unknown."
    age = format_duration(max(0, int((utc_now() - refreshed).total_seconds())))
    return f"The copy has serial {status.get('serial')} and is {age} old."


def _list_losses(imported: ZoneImport, records: Convergence, *, is_signed: bool) -> list[str]:
    losses = [_SIGNED] if is_signed else []
    for each in (*imported.skipped, *records.skipped):
        losses.append(f"{each.name} {each.type}: {each.reason} ({each.detail})")
    losses += (f"{name} {kind}: the name is reserved for ownership records" for name, kind in imported.left_alone)
    return losses + [f"{each.name} {each.type}: {each.detail}" for each in imported.changed]


async def _plan_header(
    client: Client, zone: StoredZone, apex: Apex, records: Sequence[Record]
) -> tuple[Manifest, list[Row]]:
    """Return the patch for the ZoneClass's parameters, and the changes to the SOA, NS and glue records."""
    domain, zone_class = zone.domain, await read_zone_class(client, zone)
    old, new = _header_of_copy(apex, zone), header_of(zone_class, domain)
    if zone_class is None or new is None:
        remark = f"SOA and NS become those of ZoneClass {zone.class_key}, which you cannot read"
        return {}, [Row(domain, "", (), (), [remark])]
    if old is not None and await _is_own_class(client, zone_class, domain):
        # None removes a setting. The provider continues from the copy's serial, so it needs no minimum.
        soa = {"nsTTL": None, "minimum": None, **apex.parameters["soa"], "minSerial": None}
        return {**apex.parameters, "soa": soa}, []
    after = [*format_header(new), *format_glue(build_glue(new, zone_class.key), records)]
    return {}, compare_lines(format_header(old) if old is not None else [], after)


def _header_of_copy(apex: Apex, zone: StoredZone) -> ZoneHeader | None:
    """Return None if a ZoneClass cannot express the copy's SOA and NS records."""
    try:
        return source_header(apex, zone.domain)
    except ZoneImportError:
        return None


async def _is_own_class(client: Client, zone_class: ZoneClass, domain: str) -> bool:
    if not is_dedicated(zone_class, domain):
        return False
    found = await client.get(ZONE_CLASSES, **zone_class.key._asdict())
    return find_owner(found) is None and len(await zones_of_class(client, found)) == 1


def _has_reason(obj: Manifest | None, reason: Reason) -> bool:
    programmed = parse_conditions(obj or {}).find_current(ConditionType.PROGRAMMED)
    return programmed is not None and programmed.reason == reason


def _is_staged(record_set: Manifest | None) -> WaitState:
    """Check that the provider has a RecordSet, so that it is part of the first snapshot of the primary zone."""
    return WaitState(True) if _has_reason(record_set, Reason.PROVIDER_CHANGE_DEFERRED) else is_served(record_set)


def _is_converted(zone: Manifest | None) -> WaitState:
    state = is_served(zone)
    if state.reached and zone is not None and secondary_status(StoredZone.parse(zone)):
        return WaitState(False, "the copy is still served")
    return replace(state, terminal=True) if _has_reason(zone, Reason.EXTERNAL_RESOURCE_MISMATCH) else state
