"""Proposing an import: create the zone if necessary, and make it equal to the source."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Final, override

from controllers.api.deletion_protection import blocks_record_sets
from controllers.api.group import ZONES
from controllers.api.zone_class import ZoneClass
from controllers.providers.shared.source_zone import SkipReason, SourceZone
from dns_api.operations.change.builder import Apex, ImportTarget, read_apex
from dns_api.operations.change.diff import Row, Section, compare_lines, with_remarks
from dns_api.operations.change.manifests import FIELD_MANAGER
from dns_api.operations.change.proposal import Effect, Proposal, Step, Wait, WriteContext
from dns_api.operations.change.record_deeds import describe_changes
from dns_api.operations.change.records import Change, apply_changes, check_changes, find_overridden_copies, is_served
from dns_api.operations.change.result import Deed
from dns_api.operations.change.steps import AwaitRecords
from dns_api.operations.change.waiting import wait_error, wait_unless_blocked
from dns_api.operations.history.authors import describe_taken_back, read_latest_edits
from dns_api.operations.imports.convergence import Convergence, format_glue, plan_records
from dns_api.operations.imports.fragment import merge_fragment
from dns_api.operations.imports.header import (
    HeaderPlan,
    PatchHeader,
    UnusedHeader,
    complete_apex,
    find_foreign_servers,
    find_unused_header,
    plan_header,
)
from dns_api.operations.imports.importer import ZoneImport, import_zone
from dns_api.operations.imports.proxy import merge_proxy_settings
from dns_api.operations.imports.pruning import PrunedShare, find_held_extra
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import inform
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.conditions import WaitState
from dns_api.operations.read.connection import RFC2136
from dns_api.operations.read.glue import Glue, glue_of, read_zone_class
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.providers import find_registration
from dns_api.operations.read.reader import Reader, fetch_zone
from dns_api.operations.read.store import Record, list_records, require_writable, short_name
from dns_api.operations.read.tracking import read_owner_id
from dns_api.operations.read.views import server_group_of
from dns_api.operations.read.waiting import wait_for
from dns_api.operations.read.zone_access import find_cloud_access
from dns_api.operations.records.editor import ZoneEditor
from dns_api.operations.zones.cloud import with_cloud_account
from dns_api.operations.zones.connection import ServerConnection, uses_own_server
from dns_api.operations.zones.lifecycle import (
    NoZoneClassError,
    ZoneRequest,
    find_zone,
    parse_name_server,
)
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.rrset import ZoneData

if TYPE_CHECKING:
    from dns_api.operations.zones.creation import CreateZone

_SLOW_VALIDATION: Final = 1000


@dataclass(frozen=True, slots=True)
class ImportOptions:
    """How a source is imported.

    Attributes:
        limit: The most record sets to import.
        prune: Delete the RecordSets that the source does not have.
        adopted_id: The provider's ID of the zone whose records are adopted.
        source_server: The server that the zone was transferred from. A new RFC 2136 zone is connected to that server
            if no class fits.
        zone: The Zone to import into, which may be shared from another namespace. By default, the request's Zone is
            found or created.
        domains: The domains of all zones in the same import. Each zone is judged as if the others existed already.
        is_read_only: Send no dry runs, which need the right to write.
    """

    limit: int | None = None
    prune: bool = False
    adopted_id: str | None = None
    source_server: ServerConnection | None = None
    zone: StoredZone | None = None
    field_manager: str = FIELD_MANAGER
    domains: frozenset[str] = frozenset()
    is_read_only: bool = False


@dataclass(frozen=True, slots=True)
class ImportRecords(Step):
    """Write the RecordSets of a source, which can be very many. `rows` has what stops and starts being served."""

    zone: StoredZone
    records: Convergence
    rows: Sequence[Row]
    field_manager: str = FIELD_MANAGER
    is_chosen: bool = True
    expected_domains: frozenset[str] = frozenset()

    @property
    @override
    def is_empty(self) -> bool:
        return not self.records.changes

    @property
    @override
    def is_undoable(self) -> bool:
        return True

    @override
    def deeds(self) -> Sequence[Deed]:
        return describe_changes(self.records.changes)

    @override
    def effects(self) -> Sequence[Effect]:
        effect = Effect(
            self.zone, self.records.changes, is_chosen=self.is_chosen, expected_domains=self.expected_domains
        )
        return [replace(effect, restated=self.records.unchanged_names)]

    @override
    def sections(self) -> Sequence[Section]:
        return [Section(self.rows)]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        changes = self.records.changes
        knows_rules = find_registration(self.zone.spec.provider.name) is not None
        if knows_rules and not is_thorough:
            changes = _sample_creations(changes)
        if len(changes) > _SLOW_VALIDATION:
            inform(f"checking {len(changes):,} record sets on the API server")
        validated = await check_changes(client, changes, self.field_manager)
        return () if _is_new(self.zone) else validated

    @override
    async def write(self, context: WriteContext) -> Wait | None:
        client, on_progress = context.client, context.on_progress
        zone = self.zone
        if zone.is_readable:
            zone = await fetch_zone(client, zone.key)  # An earlier step may have created it.
        written = await apply_changes(client, self.records.changes, self.field_manager, on_progress=on_progress)
        # An earlier import may have been interrupted before its records were served.
        written += (Change(each, each) for each in self.records.unchanged)

        async def wait(timeout_s: float) -> None:
            await wait_unless_blocked(client, zone, written, timeout_s, on_progress=on_progress)
            if not zone.is_readable:
                return
            if problems := await wait_for(client, ZONES, [zone.manifest], _is_zone_served, timeout_s):
                raise wait_error(problems)

        return wait


@dataclass(frozen=True, slots=True)
class ProposedImport:
    """A proposal, and what has become of the source's records.

    Attributes:
        zone: The existing or the new Zone.
        deferred: The number of aliases that can be proposed only after the provider has created the zone.
    """

    proposal: Proposal
    zone: StoredZone
    result: ZoneImport
    deferred: int
    pruned: PrunedShare


async def propose_import(
    reader: Reader, source: SourceZone, request: ZoneRequest, options: ImportOptions
) -> ProposedImport:
    """Propose the writes that make a zone equal to `source`.

    Raises:
        CommandError: The Zone exists, and the request contradicts its settings.
        PruningRefusedError: The source is not known to be the whole zone.
        ZoneImportError: The source cannot be expressed as a zone.
        KubeError: A request failed.
    """
    apex = requested_apex(source, request)
    request = replace(request, apex=apex, adopted_id=_cloud_zone_id(source, request, options))
    if source.is_fragment and options.zone is None:
        await _require_existing(reader.client, request)
    destination = await find_destination(reader.client, request, options)
    is_shared_with_team = destination.zone.key.namespace != request.namespace
    if source.is_fragment and options.prune and is_shared_with_team:
        source = _as_teams_records(source)

    conversion = await convert_source(reader, source, request, options, destination)
    conversion = await _merge_with_existing(reader, source, conversion)
    is_own_listing = _is_own_listing(source, destination.zone)
    planned = await reader.compute(
        partial(plan_records, conversion.result, conversion.editor, prune=options.prune, is_own_listing=is_own_listing)
    )
    imported = await propose_changes(reader, conversion, planned, options)
    if options.prune and planned.changes:
        return await _note_edits_taken_back(reader.client, imported, planned.changes, options.field_manager)
    return imported


async def _merge_with_existing(reader: Reader, source: SourceZone, conversion: Conversion) -> Conversion:
    """Complete the converted RecordSets with what the zone has now and the source does not state."""
    result = conversion.result
    if source.is_fragment:
        result = await reader.compute(partial(merge_fragment, result, source.default_ttl_sets, conversion.editor))
    result = await reader.compute(partial(merge_proxy_settings, result, source, conversion.editor))
    return replace(conversion, result=result)


async def _note_edits_taken_back(
    client: Client, imported: ProposedImport, changes: Sequence[Change], field_manager: str
) -> ProposedImport:
    """Add a note about the edits of others that the import reverts."""
    edits = await read_latest_edits(client, imported.zone)
    taken_back = list(describe_taken_back(edits, changes, field_manager))
    # The history can catch up between a plan and its confirmation.
    proposal = replace(imported.proposal, notes=[*imported.proposal.notes, *taken_back], changing_notes=taken_back)
    return replace(imported, proposal=proposal)


def _as_teams_records(source: SourceZone) -> SourceZone:
    """A team has no SOA record in a zone that is shared with it, so a file without one can have all of its records."""
    has_stray_names = any(each.reason is SkipReason.OUTSIDE for each in source.skipped)
    return replace(source, is_fragment=False, gap="it has record sets outside the zone" if has_stray_names else "")


@dataclass(frozen=True, slots=True)
class Conversion:
    """A source as RecordSets for its destination, together with what that zone has now.

    Attributes:
        records: The zone's records, which `editor` edits.
        old_glue: The addresses of the name servers before `header` is written.
    """

    request: ZoneRequest
    destination: Destination
    result: ZoneImport
    records: Sequence[Record]
    editor: ZoneEditor
    header: HeaderPlan
    old_glue: Glue


async def convert_source(
    reader: Reader, source: SourceZone, request: ZoneRequest, options: ImportOptions, destination: Destination
) -> Conversion:
    """Read the destination, and convert the source for it. Raises the errors of `propose_import`."""
    client, zone, zone_class = reader.client, destination.zone, destination.zone_class
    records = await list_records(client, [zone], request.namespace, await reader.list_record_sets([zone.key]))
    target = replace(import_target(zone), adopted_id=options.adopted_id, zone=zone, records=records)
    if not is_hosted(zone):
        target = replace(target, owner_id=await read_owner_id(client, zone, zone_class))
    # A file or another provider does not show who writes the records that the import would adopt.
    adopts = uses_own_server(zone) or options.adopted_id
    if adopts and not _is_own_listing(source, zone) and not source.is_fragment:
        from dns_api.operations.zones.unmanaged import read_listing  # Slow to import.

        target = replace(target, listing=await read_listing(reader, zone, may_transfer=not reader.is_remote))
    result = await reader.compute(partial(import_zone, source, target, options.limit))
    if adoption := result.zone_manifests[-1]["spec"].get("adoption"):
        destination = _adopt(destination, adoption)

    if request.with_class:
        request = replace(request, apex=complete_apex(request.apex, zone_class))
    # In a new Zone, the name servers' addresses become RecordSets too, as they do in printed manifests.
    header, old_glue = HeaderPlan({}, [], [], None), glue_of(None, request.domain)
    if not destination.is_new:
        header = await plan_header(client, zone, zone_class, request, is_read_only=options.is_read_only)
        old_glue = glue_of(zone_class, request.domain)
    new_glue = old_glue if header.glue is None else header.glue
    editor = ZoneEditor(destination.zone, records, request.namespace, glue=new_glue)
    return Conversion(request, destination, result, records, editor, header, old_glue)


def _is_own_listing(source: SourceZone, zone: StoredZone) -> bool:
    return source.zone_id is not None and source.provider == zone.spec.provider.name


async def propose_changes(
    reader: Reader, conversion: Conversion, planned: Convergence, options: ImportOptions
) -> ProposedImport:
    """Return the steps that write the `planned` changes to the destination of a conversion."""
    request, destination, header = conversion.request, conversion.destination, conversion.header
    zone, result, editor = destination.zone, conversion.result, conversion.editor
    overridden = _find_overridden(conversion.records, planned.changes)
    rows = await reader.compute(
        partial(_compare_served, editor.records, planned.changes, conversion.old_glue, header, overridden)
    )
    # An alias within the zone needs the zone's ID, which the provider has yet to assign.
    deferred = [each for each in result.skipped if each.reason is SkipReason.ZONE_ID] if destination.is_new else []
    unused = await _check_header(reader, conversion, options)
    result = replace(
        result,
        record_sets=_select_stored(result, planned),
        left_alone={**result.left_alone, **planned.left_alone},
        skipped=(*(each for each in result.skipped if each not in deferred), *planned.skipped, *unused.skipped),
        warnings=(*result.warnings, *unused.warnings, *header.warnings),
    )
    is_chosen = bool(request.name or options.zone)
    steps: list[Step] = [
        PatchHeader(zone, header.parameters),
        ImportRecords(zone, planned, rows, options.field_manager, is_chosen, options.domains),
    ]
    if options.prune:
        steps += AwaitRecords.if_unfinished(zone, find_held_extra(result, conversion.records, request.namespace))
    title = f"Import into Zone {short_name(zone.key)}"
    if destination.creation:
        steps.insert(0, destination.creation)
        title = f"Import into the new {destination.creation}"
    notes = list(_explain(destination, header, kept=len(planned.extra), deferred=len(deferred)))
    for record in planned.fallbacks:
        held = editor.find_source_record(record.name, record.type)
        holder = held.owner.name if held and held.owner else "a source"
        notes.append(f"Fallback: {record} is served once {holder} no longer publishes that name")
    return ProposedImport(Proposal(steps, title, notes, is_linted=True), zone, result, len(deferred), planned.pruned)


async def _check_header(reader: Reader, conversion: Conversion, options: ImportOptions) -> UnusedHeader:
    """Return what to report about the SOA and apex NS records of the source."""
    request, destination = conversion.request, conversion.destination
    foreign = []
    if destination.zone_class and destination.creates_class:
        foreign = await find_foreign_servers(reader, destination.zone_class, request, options.domains)
    # Someone who imports into a zone that they have opened asks for its records, and not for its settings.
    existing, is_opened = None if destination.is_new else destination.zone, options.zone is not None
    unused = await find_unused_header(reader.client, existing, destination.zone_class, request, is_brief=is_opened)
    return replace(unused, warnings=[*foreign, *unused.warnings])


def list_leftovers(result: ZoneImport) -> list[CommandError]:
    """Return an error for each record set of the source that an import skips."""
    return [CommandError(f"{each.name} {each.type}: {each.reason}; {each.detail}") for each in result.skipped]


def _cloud_zone_id(source: SourceZone, request: ZoneRequest, options: ImportOptions) -> str | None:
    """Return the ID of the existing zone that an import adopts at the requested cloud provider."""
    if request.provider is None or find_cloud_access(request.provider.name) is None:
        return None
    stays_at_provider = request.provider.name == source.provider
    return options.adopted_id or (source.zone_id if stays_at_provider else None)


def _explain(destination: Destination, header: HeaderPlan, *, kept: int, deferred: int) -> Iterator[str]:
    if destination.creation:
        yield from destination.creation.account_notes
    if destination.creation and isinstance(connection := destination.creation.request.connection, ServerConnection):
        yield f"Server: changes are sent to {connection.address}, with the key {connection.key.name}"
    if serial := header.parameters.get("soa", {}).get("minSerial"):
        yield f"SOA: the serial is at least {serial}, so that secondaries of the source accept it"
    if deferred:
        yield f"Then: {pluralize(deferred, 'alias record set')} to create, once the provider has created the zone"
    if kept:
        yield f"Kept: {pluralize(kept, 'record set')} not in the source; `zone import --prune` deletes them"


@dataclass(frozen=True, slots=True)
class Destination:
    """The Zone that receives an import. `zone_class` is None if the user cannot read it."""

    zone: StoredZone
    zone_class: ZoneClass | None
    creation: CreateZone | None = None

    @property
    def is_new(self) -> bool:
        return _is_new(self.zone)

    @property
    def creates_class(self) -> bool:
        return self.creation is not None and self.creation.creates_class


def _is_new(zone: StoredZone) -> bool:
    return zone.is_readable and not zone.meta.uid


async def _require_existing(client: Client, request: ZoneRequest) -> None:
    """Refuse to create or configure a zone from a source that has only some of its records."""
    if request.with_class:
        raise CommandError(
            "the source has no SOA record, so it cannot change the zone's settings; use `dns-api zone set`"
        )
    if not await find_zone(client, request.domain, request.namespace, request.name, request.server_group):
        problem = f"the source has no SOA record, and the zone {request.domain} does not exist in {request.namespace}"
        create = f"dns-api zone create {request.domain} {request.placement_flags}"
        if request.zone_class:
            create += f" --zone-class {request.zone_class}"
        if request.provider:
            create += f" --provider {request.provider.name}"
        raise CommandError(f"{problem}; choose another namespace with -n, or run `{create}` first")


async def find_destination(client: Client, request: ZoneRequest, options: ImportOptions) -> Destination:
    source = options.source_server
    existing = options.zone or await find_zone(
        client, request.domain, request.namespace, request.name, request.server_group, destructive=options.prune
    )
    if existing:
        _require_same_settings(existing, request)
        return Destination(existing, await read_zone_class(client, existing))
    from dns_api.operations.zones.creation import CreateZone  # Slow to import, and most imports are repeated ones.

    request = await with_cloud_account(client, request)
    try:
        creation = await CreateZone.build(client, request, delegate=False)
    except NoZoneClassError:
        if request.provider != RFC2136:
            raise
        if source is None:
            create = f"dns-api zone create {request.domain} {request.placement_flags}"
            connect = f"{create} --provider rfc2136 --primary ADDRESS --tsig-keys FILE"
            fix = f"import with --axfr and --tsig-keys, or first run `{connect}`"
            raise CommandError(f"no server is connected for {request.domain}; {fix}") from None
        request = replace(request, connection=source)
        creation = await CreateZone.build(client, request, delegate=False)
    return Destination(creation.zone, creation.zone_class, replace(creation, precedes_records=True))


def requested_apex(source: SourceZone, request: ZoneRequest) -> Apex:
    """Return the source's SOA and NS records, with the name servers that the user asked for instead."""
    servers = [parse_name_server(each, request.domain) for each in request.name_servers]
    return read_apex(ZoneData(source.origin, tuple(source.rrsets))).with_name_servers(servers)


def _select_stored(result: ZoneImport, planned: Convergence) -> tuple[Manifest, ...]:
    """Return the source's record sets that count as imported, because the zone keeps them whatever others do."""
    skipped = {(each.name, each.type) for each in planned.skipped}
    records = (Record(each, result.domain) for each in result.record_sets)
    return tuple(
        each.manifest
        for each in records
        if (each.name, each.type) not in skipped and (each.fqdn, each.type) not in planned.left_alone
    )


def _require_same_settings(zone: StoredZone, request: ZoneRequest) -> None:
    """Refuse flags that only a new Zone could follow."""
    key, provider = zone.key, zone.spec.provider.name
    if zone.deleting:
        raise CommandError(f"Zone {key} is being deleted; import again when it is gone")
    require_writable(zone)
    # Read the class only if the request names one, because a tenant cannot read the class of a shared Zone.
    if request.zone_class is not None and request.zone_class not in (zone.class_key.name, str(zone.class_key)):
        raise CommandError(
            f"Zone {key} exists with ZoneClass {zone.class_key}; omit --zone-class, or choose another --name"
        )
    if request.server_group and request.server_group != server_group_of(zone):
        raise CommandError(f"Zone {key} exists in another server group; omit --server-group, or choose another --name")
    if request.provider and request.provider.name != provider:
        fix = f"set --provider {provider}/{zone.spec.provider.version}, or choose another --name"
        raise CommandError(f"Zone {key} exists with the provider {provider}; {fix}")


def _adopt(destination: Destination, adoption: Manifest) -> Destination:
    """Make a Zone refer to the cloud zone that the records come from."""
    if destination.creation:
        *classes, zone = destination.creation.objects
        adopting = zone | {"spec": zone["spec"] | {"adoption": adoption}}
        creation = replace(destination.creation, objects=[*classes, adopting])
        return replace(destination, zone=creation.zone, creation=creation)
    if adoption not in (destination.zone.spec.adoption, _managed_zone(destination.zone)):
        problem = "exists and does not adopt the source"
        raise CommandError(f"Zone {destination.zone.key} {problem}; set its spec.adoption, or choose another --name")
    return destination


def _managed_zone(zone: StoredZone) -> Manifest | None:
    """Return the cloud zone in a Zone's status as an adoption. A Zone that has created its cloud zone adopts none."""
    registration = find_registration(zone.spec.provider.name)
    return registration.adoption_of(zone.provider_data) if registration else None


def import_target(zone: StoredZone) -> ImportTarget:
    key, spec = zone.key, zone.spec
    return ImportTarget(key.name, key.namespace, spec.zone_class_ref, spec.provider)


def _find_overridden(records: Sequence[Record], changes: Sequence[Change]) -> list[Record]:
    """Return the included records that are no longer served after `changes`."""
    copies = find_overridden_copies([each.manifest for each in records], [each.new for each in changes if each.new])
    keys = set(map(ObjectKey.parse, copies))
    return [each for each in records if each.key in keys]


def _compare_served(
    records: Sequence[Record], changes: Sequence[Change], glue: Glue, header: HeaderPlan, overridden: Sequence[Record]
) -> list[Row]:
    deleted = {each.record.key for each in changes if not each.new}
    remaining = [each for each in records if each.key not in deleted] + [each.new for each in changes if each.new]
    before = [*header.old_lines, *format_glue(glue, records)]
    before += (line for each in overridden for line in each.format_lines())
    after = [*header.new_lines, *format_glue(glue if header.glue is None else header.glue, remaining)]
    for change in changes:
        before += change.old.format_lines() if change.old else ()
        after += change.new.format_lines() if change.new else ()
    return with_remarks(compare_lines(before, after), changes)


def _sample_creations(changes: Sequence[Change]) -> list[Change]:
    """Return every update and deletion, and one creation of each type.

    The importer has validated new RecordSets with the admission rules. A sample still finds a missing permission.
    """
    samples = {each.record.type: each for each in changes if not each.old}
    return [*samples.values(), *(each for each in changes if each.old)]


def _is_zone_served(zone: Manifest | None) -> WaitState:
    """The imported records are served by now, so a blocked change of RecordSets is someone else's."""
    is_held = zone is not None and blocks_record_sets(StoredZone.parse(zone).status.blocked_change)
    return WaitState(True) if is_held else is_served(zone)
