"""Changes to the settings of zones.

Settings are stored in the ZoneClass, which several zones can share. A plan lists each zone that it changes.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final, override

from controllers.api.group import HOSTED_ZONES, ZONE_CLASSES, ZONES
from controllers.api.zone_tree import are_private_servers, declared_reach
from controllers.audit.settings import find_setting_warnings
from controllers.providers.hosted.parameters import ZoneHeader, add_transfer_rules
from dns_api.operations.change.action import current_action
from dns_api.operations.change.builder import ApexError, head_from_parameters
from dns_api.operations.change.checks.records import describe_override
from dns_api.operations.change.diff import Row, Section, compare_lines
from dns_api.operations.change.proposal import Effect, Proposal, Step, Wait, WriteContext
from dns_api.operations.change.record_deeds import describe_changes
from dns_api.operations.change.records import Change, apply_changes, check_changes, is_served, wait_for_changes
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.setting import (
    ALLOW_TRANSFER,
    DNSSEC,
    NAME_SERVERS,
    NOTIFY,
    OFF,
    OWNER_ID,
    SETTINGS,
    Edits,
    ListMode,
    edit_spec,
    is_up_to_primary,
    normalize,
    validate_hosted,
)
from dns_api.operations.change.waiting import as_wait
from dns_api.operations.input.values import InputError
from dns_api.operations.output.errors import CommandError, StalePlanError
from dns_api.operations.output.notices import warn
from dns_api.operations.read.apex import build_apex_records, published_by_key, read_snapshot
from dns_api.operations.read.conditions import ConditionGoal, WaitState
from dns_api.operations.read.glue import build_glue
from dns_api.operations.read.moves import is_moving
from dns_api.operations.read.objects import StoredZone, servers_of
from dns_api.operations.read.published import is_secondary_or_catalog
from dns_api.operations.read.reader import fetch_zones
from dns_api.operations.read.selection import Selection
from dns_api.operations.read.store import Owner, Record, dnssec_status, find_owner, list_records
from dns_api.operations.read.views import server_group_of
from dns_api.operations.read.waiting import wait_for
from dns_api.operations.records.editor import ZoneEditor
from dns_api.operations.zones.lifecycle import zones_of_class
from dns_api.operations.zones.setting_notes import find_setting_notes
from lib.kube.client import Client
from lib.kube.errors import Conflict, Forbidden, NotFound
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.hosted_zone import (
    SOA,
    HostedZoneSpec,
    HostedZoneStatus,
    Transfer,
    describe_missing_keys,
    find_missing_keys,
)
from lib.zonemodel.name import Fqdn, ancestors, relative_to

FIELD_MANAGER: Final = "dns-api-zone"
SYSTEM_NAMESPACE: Final = "dns-api-system"


@dataclass(frozen=True, slots=True)
class HeaderChange:
    """What a change of settings does to one zone.

    Attributes:
        is_requested: False for a zone that changes only because it shares the ZoneClass.
        header: The new SOA, name servers and transfer rules, or None if they stay as they are.
        rows: The records that stop and start being served.
        changes: The edits to RecordSets that would otherwise hide a name server's new addresses.
    """

    zone: StoredZone
    is_requested: bool
    header: ZoneHeader | None = None
    rows: Sequence[Row] = ()
    changes: Sequence[Change] = ()
    notes: Sequence[str] = ()

    @property
    def domain(self) -> str:
        return self.zone.domain

    @property
    def is_left_private(self) -> bool:
        """Whether the zone gets name servers that may be public, although `zone create` or a user declared it private."""
        is_declared = declared_reach(self.zone) is not None and servers_of(self.zone).is_private
        if self.header is None or not is_declared or not any(each.type in ("NS", "A", "AAAA") for each in self.rows):
            return False
        return not are_private_servers({each.name: each.addresses for each in self.header.name_servers})


@dataclass(frozen=True, slots=True)
class EditClass(Step):
    """A change to one ZoneClass. `may_hide_zones` is set if the user cannot list all Zones that can use it."""

    zone_class: Manifest
    spec: Manifest
    zones: Sequence[HeaderChange] = field(default_factory=list)
    may_hide_zones: bool = False
    system_namespace: str = SYSTEM_NAMESPACE

    @property
    def key(self) -> ObjectKey:
        return ObjectKey.parse(self.zone_class)

    @property
    def record_changes(self) -> list[Change]:
        return [change for each in self.zones for change in each.changes]

    @property
    @override
    def is_empty(self) -> bool:
        return not self.settings and not self.record_changes

    @property
    def others(self) -> str:
        """A description of the zones that change although the user did not name them, or an empty string."""
        if not self.settings:
            return ""
        if self.may_hide_zones:
            return "zones that you cannot list"
        return ", ".join(each.domain for each in self.zones if not each.is_requested)

    @property
    def owner(self) -> Owner | None:
        """What manages the ZoneClass, if that changes."""
        return find_owner(self.zone_class) if self.settings else None

    @property
    def settings(self) -> list[Row]:
        rows, old_spec = [], normalize(self.zone_class["spec"])
        for setting in SETTINGS.values():
            old, new = setting.shown(old_spec), setting.shown(self.spec)
            if old != new:
                remarks = [f"{' '.join(new)} (new order)"] if sorted(old) == sorted(new) else []
                rows.append(Row(setting.label, "", old, new, remarks))
        return rows

    @property
    def requested(self) -> str:
        return ", ".join(each.domain for each in self.zones if each.is_requested)

    @property
    def hosted_zones(self) -> list[StoredZone]:
        return [each.zone for each in self.zones if NAME_SERVERS.applies_to(each.zone)]

    def notes(self) -> Iterator[str]:
        if self.is_empty:
            yield f"The settings of {self.requested} are unchanged."
        for zone in self.hosted_zones:
            yield from find_setting_notes(zone, self.zone_class["spec"], self.spec)

    def warnings(self) -> Iterator[str]:
        yield from (note for each in self.zones for note in each.notes)
        for zone in self.hosted_zones:
            yield from find_setting_warnings(
                zone, self.zone_class["spec"].get("parameters"), self.spec.get("parameters")
            )
        for each in (each for each in self.zones if each.is_left_private):
            reset = f"dns-api zone set {each.zone.key} --reachable-from default"
            yield f"{each.domain} stays private; if the Internet can reach its new name servers, run `{reset}`"
        if self.others:
            yield f"this also changes {self.others}, because they share these settings"
        if self.owner:
            yield describe_override(f"ZoneClass {self.key}", self.owner)

    @override
    def deeds(self) -> Sequence[Deed]:
        settings = [Deed(Verb.SAVE, f"the settings of {self.requested}")] if self.settings else []
        return [*settings, *describe_changes(self.record_changes)]

    @property
    @override
    def follows_later(self) -> bool:
        return self.takes_days

    @property
    @override
    def takes_days(self) -> bool:
        # Signatures go only after the parent's DS records, which can take days.
        return any(row.name == DNSSEC.label and "off" in row.new for row in self.settings)

    @override
    def effects(self) -> Sequence[Effect]:
        return [Effect(each.zone, each.changes) for each in self.zones]

    @override
    def sections(self) -> Sequence[Section]:
        records = [Section(each.rows, f"Records of {each.domain}") for each in self.zones]
        return [Section(self.settings, f"Settings of {self.requested}"), *records]

    @override
    def manifests(self) -> Sequence[Manifest]:
        return [self.zone_class | {"spec": self.spec}, *(each.new.manifest for each in self.record_changes if each.new)]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        await _write_class(client, self, dry_run=True)
        return await check_changes(client, self.record_changes, FIELD_MANAGER)

    @override
    async def write(self, context: WriteContext) -> Wait:
        zone_class = await _write_class(context.client, self, dry_run=False)
        written = await apply_changes(
            context.client, self.record_changes, FIELD_MANAGER, on_progress=context.on_progress
        )
        return as_wait(partial(self._wait, context.client, zone_class, written))

    async def _wait(
        self, client: Client, zone_class: Manifest, written: Sequence[Change], timeout_s: float
    ) -> list[str]:
        """Wait until the requested zones are served with the new settings. Returns a message for each problem."""
        problems = await wait_for(client, ZONE_CLASSES, [zone_class], ConditionGoal("Accepted").evaluate, timeout_s)
        for each in self.zones:
            if each.is_requested and each.header and not problems:
                problems = await _wait_for_header(client, each.zone, each.header, timeout_s, self.system_namespace)
        if any(row.name in (ALLOW_TRANSFER.label, NOTIFY.label) for row in self.settings):
            for each in self.zones:
                if each.is_requested and each.header and not problems:
                    problems = await _find_missing_keys(client, each.zone)
        for each in self.zones:
            if each.is_requested and not problems and any(row.name == OWNER_ID.label for row in self.settings):
                check = partial(_is_tracked_as, OWNER_ID.shown(self.spec))
                problems = await wait_for(client, ZONES, [each.zone.manifest], check, timeout_s)
        return problems or await wait_for_changes(client, written, timeout_s)


def propose_settings(steps: Sequence[EditClass], system_namespace: str = SYSTEM_NAMESPACE) -> Proposal:
    """Propose the result of `edit_classes`. `system_namespace` has the name servers to wait for."""
    return Proposal(
        [replace(each, system_namespace=system_namespace) for each in steps],
        notes=[text for each in steps for text in each.notes()],
        warnings=[text for each in steps for text in each.warnings()],
    )


async def read_class(client: Client, zone: StoredZone) -> Manifest:
    """Return a Zone's class. Raises CommandError if it is missing or the user cannot read it."""
    key, subject = zone.class_key, f"the settings of {zone.domain}"
    try:
        return await client.get(ZONE_CLASSES, **key._asdict())
    except Forbidden:
        raise CommandError(f"{subject} are in ZoneClass {key}, which you cannot read; ask its owner") from None
    except NotFound:
        raise CommandError(f"{subject} were in ZoneClass {key}, which no longer exists; create it again") from None


async def read_shared_domains(client: Client, zone: StoredZone, zone_class: Manifest) -> list[str]:
    """Return the domains of the other zones that use a Zone's class, as far as the user can list them."""
    with suppress(Forbidden):
        users = await zones_of_class(client, zone_class)
        return [each.domain for each in users if each.key != zone.key]
    return []


async def edit_classes(
    client: Client, zones: Sequence[StoredZone], edits: Edits, mode: ListMode = ListMode.REPLACE
) -> list[EditClass]:
    """Return one step for each ZoneClass of `zones`. Raises CommandError, which is an InputError for a bad value."""
    by_class: dict[ObjectKey, dict[ObjectKey, StoredZone]] = {}
    for zone in zones:
        _require_supported(zone, edits)
        if is_moving(zone):
            warn(f"{zone.domain} is being moved, and this changes only ZoneClass {zone.class_key}")
        by_class.setdefault(zone.class_key, {})[zone.key] = zone
    return [await _edit_class(client, requested, edits, mode) for requested in by_class.values()]


def _require_supported(zone: StoredZone, edits: Edits) -> None:
    for setting in (SETTINGS[name] for name in edits):
        if not setting.applies_to(zone):
            subject = f"zone {zone.domain} uses {zone.spec.provider.name}"
            fix = "; change it at that provider" if setting.is_hosted_only else ""
            raise InputError(setting.name, f"{subject}, for which dns-api has no setting {setting.label!r}{fix}")
        if setting is DNSSEC and zone.spec.catalog:
            raise InputError(setting.name, "a catalog zone is never signed; name one of its members instead")
        if is_up_to_primary(setting, zone):
            fix = f"change the setting {setting.label!r} on its primary, or"
            raise InputError(
                setting.name,
                f"{zone.domain} is a secondary zone",
                f"{fix} convert it to a primary zone",
                cli_fix=f"{fix} run `dns-api zone convert {zone.key}`",
            )


async def _edit_class(
    client: Client, requested: dict[ObjectKey, StoredZone], edits: Edits, mode: ListMode
) -> EditClass:
    first = next(iter(requested.values()))
    zone_class = await read_class(client, first)
    step = EditClass(zone_class, edit_spec(zone_class["spec"], edits, mode))
    affected = dict(requested)
    try:
        users = await zones_of_class(client, zone_class)
        affected |= {each.key: each for each in users if each.class_key == first.class_key}
    except Forbidden:
        step = replace(step, may_hide_zones=True)
    effects = [HeaderChange(zone, key in requested) for key, zone in affected.items()]
    if not any(SETTINGS[name].is_hosted_only for name in edits):
        return replace(step, zones=effects)

    validate_hosted(step.spec)
    # Only addresses that the user has entered now may replace those of a RecordSet.
    entered = [NAME_SERVERS.parse(each) for each in edits.get(NAME_SERVERS.name, ()) if "=" in each]
    readdressed = frozenset(each["name"] for each in entered if mode is not ListMode.REMOVE)
    records = await list_records(client, list(affected.values()), first.meta.namespace)
    for index, effect in enumerate(effects):
        key = effect.zone.key
        own = [each for each in records if each.zone_key == key]
        effects[index] = plan_zone(effect, zone_class["spec"], step.spec, own, readdressed)
    return replace(step, zones=effects)


def plan_zone(
    effect: HeaderChange, old_spec: Manifest, new_spec: Manifest, records: Sequence[Record], readdressed: frozenset[str]
) -> HeaderChange:
    """Compare what a hosted zone serves with two specs of its class. Raises InputError if it cannot use the new one."""
    zone, domain = effect.zone, Fqdn(effect.domain)
    if not effect.is_requested and not zone.status.name_servers:
        return effect  # A Zone that is not served, perhaps another tenant's, must not block the change.
    old = new = head_from_parameters(new_spec["parameters"], domain)
    with suppress(ApexError):  # The change may repair a class that is invalid.
        old = head_from_parameters(old_spec["parameters"], domain)
    if is_secondary_or_catalog(zone):  # Its NS records do not come from the class.
        reaches_members = zone.spec.catalog and new.transfer != old.transfer
        remarks = [f"the transfer rules also apply to every zone that {domain} lists"] if reaches_members else []
        return replace(effect, header=None if new.transfer == old.transfer else new, notes=remarks)
    for server in set(new.name_servers) - set(old.name_servers):
        _check_name_server(server.name, server.addresses, domain, records)
    changes, notes = _plan_addresses(zone, old, new, records, readdressed if effect.is_requested else frozenset())

    header = None if new == old else new
    return replace(effect, header=header, rows=_compare(zone, old, new, records, changes), changes=changes, notes=notes)


def _compare(
    zone: StoredZone, old: ZoneHeader, new: ZoneHeader, records: Sequence[Record], changes: Sequence[Change]
) -> list[Row]:
    replaced = {each.record.key for each in changes}
    remaining = [each for each in records if each.key not in replaced] + [each.new for each in changes if each.new]
    before, after = _format_apex(zone, old, records), _format_apex(zone, new, remaining)
    for change in changes:
        before += change.old.format_lines() if change.old else ()
        after += change.new.format_lines() if change.new else ()
    return compare_lines(before, after)


def _format_apex(zone: StoredZone, header: ZoneHeader, records: Sequence[Record]) -> list[str]:
    apex = build_apex_records(zone, header, None, records)
    return [f"{each.fqdn} {each.ttl} {each.type} {value}" for each in apex for value in each.values]


def _check_name_server(server: str, addresses: Sequence[str], domain: Fqdn, records: Sequence[Record]) -> None:
    name = relative_to(Fqdn(server), domain)
    if name is None:
        return
    if not addresses:
        raise InputError(NAME_SERVERS.name, f"{server} is inside {domain}, so it needs an address: {server}=ADDRESS")
    published = published_by_key(records)
    # RFC 2181 section 10.3 and RFC 6672 section 2.4.
    for key in ((name, "CNAME"), *((each, "DNAME") for each in (*ancestors(name), "@") if name != "@")):
        if key in published:
            raise InputError(
                NAME_SERVERS.name, f"{server} cannot be a name server while {published[key]} exists; delete it first"
            )


def _plan_addresses(
    zone: StoredZone, old: ZoneHeader, new: ZoneHeader, records: Sequence[Record], readdressed: frozenset[str]
) -> tuple[list[Change], list[str]]:
    """Make the RecordSets at name servers follow their new addresses, since they take precedence over the ZoneClass."""
    editor = ZoneEditor(zone, records, zone.meta.namespace)
    old_glue, new_glue = (build_glue(each, zone.class_key) for each in (old, new))
    changes, notes = list[Change](), list[str]()
    for key, record in published_by_key(records).items():
        wanted = new_glue.get(key)
        is_setting = wanted is not None or key in old_glue
        if record.fqdn not in readdressed or not is_setting:
            continue
        if wanted and set(wanted.rdatas) == set(record.rdatas):
            continue
        if not editor.is_own(record):
            manager = record.owner.name if record.owner else f"namespace {record.key.namespace}"
            notes.append(f"{record} keeps its addresses, because {manager} manages it")
        elif wanted:
            changes += editor.set(record.name, record.type, wanted.values)
        else:
            changes.append(editor.remove(record))
    return changes, notes


async def _write_class(client: Client, step: EditClass, *, dry_run: bool) -> Manifest:
    if not step.settings:
        return step.zone_class
    while True:
        live = await client.get(ZONE_CLASSES, **step.key._asdict())
        if live["spec"] != step.zone_class["spec"]:
            raise StalePlanError(f"ZoneClass {step.key} changed after the plan was made", "try again")
        with suppress(Conflict):  # Its status is written concurrently.
            desired = current_action().stamp(live | {"spec": step.spec}, live, FIELD_MANAGER)
            return await client.update(ZONE_CLASSES, desired, dry_run=dry_run, field_manager=FIELD_MANAGER)


async def read_catalog_rules(client: Client, zone: StoredZone) -> list[Transfer]:
    """Return the transfer rules that a hosted zone inherits from catalogs, as far as the user can read them."""
    rules: list[Transfer] = []
    if zone.spec.catalog:
        return rules
    with suppress(Forbidden):
        for other in await fetch_zones(client, zone.class_key.namespace, Selection({"spec.catalog": {"true"}})):
            is_catalog = other.spec.catalog and server_group_of(other) == server_group_of(zone)
            if is_catalog and (snapshot := await read_snapshot(client, other)):
                rules.append(Transfer.model_validate(snapshot["spec"].get("transfer", {})))
    return rules


async def read_inherited_settings(client: Client, zone: StoredZone) -> dict[str, list[str]]:
    """Return the values that catalogs add to a zone's settings, by setting name. Settings without any are left out."""
    rules = await read_catalog_rules(client, zone) if ALLOW_TRANSFER.applies_to(zone) else []
    inherited = {
        ALLOW_TRANSFER.name: {entry for each in rules for entry in each.allow},
        NOTIFY.name: {entry for each in rules for entry in each.notify},
    }
    return {name: sorted(values) for name, values in inherited.items() if values}


async def _wait_for_header(
    client: Client, zone: StoredZone, header: ZoneHeader, timeout_s: float, system_namespace: str
) -> list[str]:
    from dns_api.operations.diagnose.zone_servers import list_ready_servers  # Loads the controllers.

    # The Zone's conditions do not tell which generation of the class they describe, but the snapshot does.
    if snapshot := await read_snapshot(client, zone):
        live: list[str] = []
        with suppress(Forbidden):
            live = [each.name for each in await list_ready_servers(client, system_namespace, server_group_of(zone))]
        if is_secondary_or_catalog(zone):
            published = HostedZoneSpec.model_validate({**snapshot["spec"], "recordSets": ()})
            header = replace(header, soa=published.soa or header.soa, name_servers=published.name_servers)
        header = add_transfer_rules(header, await read_catalog_rules(client, zone))
        check = partial(check_snapshot, header, live)
        if problems := await wait_for(client, HOSTED_ZONES, [snapshot], check, timeout_s):
            return problems

    if is_secondary_or_catalog(zone):
        return []

    def has_name_servers(obj: Manifest | None) -> WaitState:
        reported = set((obj or {}).get("status", {}).get("nameServers", ()))
        return WaitState(True) if reported == {each.name for each in header.name_servers} else _not_yet(obj)

    return await wait_for(client, ZONES, [zone.manifest], has_name_servers, timeout_s)


async def _find_missing_keys(client: Client, zone: StoredZone) -> list[str]:
    """Return a message if the transfer rules that the name servers have just loaded name a key that none of them has."""
    if not (snapshot := await read_snapshot(client, zone)):
        return []
    reports = HostedZoneStatus.model_validate(snapshot.get("status", {})).servers
    keys = find_missing_keys(each for each in reports if each.observed_generation == snapshot["metadata"]["generation"])
    return [f"{zone.domain}: {describe_missing_keys(keys)}"] if keys else []


def _is_tracked_as(owner_ids: Sequence[str], zone: Manifest | None) -> WaitState:
    """Wait until the provider has tried a new owner ID. A key may be allowed to write records, but not those of tracking."""
    ownership = StoredZone.parse(zone).status.ownership if zone is not None else None
    if OFF in owner_ids:
        return WaitState(True)
    if ownership is None or ownership.owner_id not in owner_ids:
        return _not_yet(zone)
    if ownership.problem is not None:
        warn(f"ownership tracking does not work yet ({ownership.problem.reason}): {ownership.problem.message}")
    return WaitState(True)


def _not_yet(zone: Manifest | None) -> WaitState:
    return replace(is_served(zone), reached=False)


def check_snapshot(header: ZoneHeader, live_servers: Sequence[str], snapshot: Manifest | None) -> WaitState:
    """Check that a HostedZone has `header`, and that all `live_servers`, or else any server, have loaded it."""
    if snapshot is None:
        return WaitState(False, "it was deleted", terminal=True)
    spec = snapshot["spec"]
    if not _has_header(spec, header):
        return WaitState(False, "the manager has not published the new settings")
    reports = snapshot.get("status", {}).get("servers") or ()
    generation = snapshot["metadata"]["generation"]
    current = {each["name"] for each in reports if each["observedGeneration"] == generation and not each.get("message")}
    return WaitState(bool(current) and current.issuperset(live_servers), "not all name servers have loaded it")


def _has_header(spec: Manifest, header: ZoneHeader) -> bool:
    servers = {each["name"]: set(each.get("addresses", ())) for each in spec.get("nameServers", ())}
    transfer = Transfer.model_validate(spec.get("transfer", {}))
    return (
        SOA.model_validate(spec["soa"]) == header.soa
        and servers == {each.name: set(each.addresses) for each in header.name_servers}
        and set(transfer.allow) == set(header.transfer.allow)
        and set(transfer.notify) == set(header.transfer.notify)
    )


def is_signed(zone: Manifest | None) -> WaitState:
    status, state = dnssec_status(zone or {}), is_served(zone)
    if status.get("phase") == "Error":
        return WaitState(False, status["nextAction"], terminal=True)
    # The first step gets its time when every name server has the signed zone.
    pending = is_disabling(zone).reached or (status["phase"] == "Signing" and not status.get("nextActionTime"))
    return WaitState(not pending, status.get("nextAction", "not signed yet")) if state.reached else state


def is_disabling(zone: Manifest | None) -> WaitState:
    status = dnssec_status(zone or {})
    return WaitState(status.get("phase") in (None, "Disabling"), status.get("nextAction", ""))
