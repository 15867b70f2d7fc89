"""Replacing an address, or a network with another of the same size, in many zones."""

from __future__ import annotations

import hashlib
import json
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from ipaddress import ip_address, ip_network
from typing import Any, Final

from controllers.api.derived import REVERSE
from controllers.api.group import ZONE_CLASSES
from controllers.api.routing import ROUTING
from kube.client import Client
from kube.errors import AlreadyExists, Conflict, Forbidden, Invalid, NotFound
from kube.objects import ObjectKey
from kube.ratelimit import map_concurrently
from operations.change.records import (
    ADDRESSES,
    MAX_CONCURRENT_WRITES,
    Change,
    ZoneEditor,
    apply_changes,
    check_changes,
    plan_changes,
)
from operations.change.waiting import wait_unless_blocked
from operations.output.errors import CommandError
from operations.read.apex import is_hosted, read_apex_records
from operations.read.classless import classless_name
from operations.read.manifests import Manifest, class_key, zone_ref_key
from operations.read.published import is_generated
from operations.read.reader import Reader, is_partial
from operations.read.routing import POLICIES, listed_values, members_of, routing_of
from operations.read.search import Address, Network, address_of_name, networks_in, networks_of, overlaps
from operations.read.setting import NAME_SERVERS, normalize
from operations.read.store import (
    Record,
    derivation_in,
    is_gap_filler,
    is_overridable,
    list_records,
    relative_name,
    source_in,
)
from operations.read.values import InputError
from operations.read.views import server_group_of
from operations.zones.settings import (
    AppliedSettings,
    SettingsPlan,
    ZoneEffect,
    apply_settings,
    check_settings,
    plan_zone,
    wait_for_settings,
)
from zonemodel.name import is_at_or_below
from zonemodel.records import BODY_FIELDS, RecordType, decode_rrset
from zonemodel.records.address import format_address

FIELD_MANAGER: Final = "dns-api-replace"


@dataclass(frozen=True, slots=True)
class Renumbering:
    """A mapping from one network to another in which each address keeps its host part."""

    old: Network
    new: Network

    @classmethod
    def parse(cls, old: str, new: str) -> Renumbering:
        """Parse two addresses or networks. Raises InputError."""
        source, target = _parse_exact(old, "value"), _parse_exact(new, "new")
        if (source.version, source.prefixlen) != (target.version, target.prefixlen):
            raise InputError("new", f"{new} must have the same IP version and prefix length as {old}")
        if source == target:
            raise InputError("new", f"{new} is the same as {old}; give the address or network that replaces it")
        return cls(source, target)

    def move(self, address: Address) -> Address:
        if address not in self.old:
            return address
        return self.new.network_address + (int(address) - int(self.old.network_address))

    def move_text(self, text: str) -> str:
        """Return the new form of an address. Other addresses, and other text, keep their spelling."""
        with suppress(ValueError):
            if (address := ip_address(text)) in self.old:
                return format_address(str(self.move(address)))
        return text

    def affects(self, networks: Iterable[Network]) -> bool:
        """Return whether one of the networks has old addresses. One that contains both networks stays correct."""
        return any(overlaps(each, self.old) and not overlaps(each, self.new) for each in networks)


def _parse_exact(text: str, name: str) -> Network:
    try:
        if "%" in text:
            raise ValueError(f"{text} has a scope")
        return ip_network(text.strip())
    except ValueError as error:
        raise InputError(name, f"{error}; give an address, or a network such as 192.0.2.0/24") from error


@dataclass(slots=True)
class RenumberPlan:
    """The writes that replace the addresses. `skipped` says what keeps an old address, and why."""

    zones: Mapping[ObjectKey, Manifest]
    changes: list[Change] = field(default_factory=list)
    settings: list[SettingsPlan] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)
    plain_skipped: list[str] = field(default_factory=list)
    """The same without commands and flags, like `CommandError.plain`."""
    warnings: list[str] = field(default_factory=list)

    @property
    def is_empty(self) -> bool:
        return not self.changes and not self.settings

    @property
    def changes_by_zone(self) -> dict[ObjectKey, list[Change]]:
        groups: dict[ObjectKey, list[Change]] = defaultdict(list)
        for each in self.changes:
            groups[_zone_key(each.record)].append(each)
        return groups

    def sections(self) -> list[tuple[str, list[str]]]:
        """Return headings, each with the lines that are removed and added."""
        sections = [
            (f"Zone {key.name}", [line for each in changes for line in each.format_lines()])
            for key, changes in sorted(self.changes_by_zone.items())
        ]
        for plan in self.settings:
            domains = ", ".join(each.domain for each in plan.zones)
            sections.append(
                (f"Settings of {domains}", [line for each in plan.settings for line in each.format_lines()])
            )
        return sections

    @property
    def token(self) -> str:
        """A digest that differs if the changes do."""
        return hashlib.sha256(repr(self.sections()).encode()).hexdigest()


def _zone_key(record: Record) -> ObjectKey:
    return ObjectKey(*zone_ref_key(record.manifest))


async def plan_renumbering(
    reader: Reader, mapping: Renumbering, selected: Sequence[Manifest] = (), *, force: bool = False
) -> RenumberPlan:
    """Plan the change in the `selected` Zones, or else in all that the user can read. Raises KubeError.

    What cannot be changed is skipped, and does not stop the rest. `force` includes what a GitOps tool or key manages.
    """
    visible = {ObjectKey.parse(each): each for each in (*await reader.list_zones(), *selected)}
    scope = {ObjectKey.parse(each): each for each in selected} or visible
    records = await list_records(reader.client, list(visible.values()), reader.namespace)
    planner = _Planner(reader.client, mapping, RenumberPlan(visible), records, force=force)
    for key, zone in scope.items():
        await planner.add_zone(key, zone, scope=scope)
    await planner.accept_steps(reader)
    for key in sorted({class_key(each) for each in scope.values() if not is_partial(each)}):
        await planner.add_class(key, scope)
    return planner.plan


class _Planner:
    """A builder of a RenumberPlan. A *step* is the changes for one record, which are made together or not at all."""

    def __init__(
        self, client: Client, mapping: Renumbering, plan: RenumberPlan, records: Sequence[Record], *, force: bool
    ) -> None:
        self.plan = plan
        self._client, self._mapping, self._force = client, mapping, force
        self._records: dict[ObjectKey, list[Record]] = defaultdict(list)
        for each in records:
            self._records[_zone_key(each)].append(each)
        self._steps: list[tuple[Record, list[Change]]] = []
        self._editors: dict[tuple[ObjectKey, str], ZoneEditor] = {}

    def _skip(self, subject: object, reason: object) -> None:
        def about_subject(text: str) -> str:
            return text if text.startswith(f"{subject} ") else f"{subject}: {text}"

        self.plan.skipped.append(about_subject(str(reason)))
        self.plan.plain_skipped.append(about_subject(reason.plain if isinstance(reason, CommandError) else str(reason)))

    def _editor(self, zone: ObjectKey, namespace: str) -> ZoneEditor:
        if (zone, namespace) not in self._editors:
            editor = ZoneEditor(self.plan.zones[zone], self._records[zone], namespace, force=self._force)
            self._editors[zone, namespace] = editor
        return self._editors[zone, namespace]

    async def add_zone(self, key: ObjectKey, zone: Manifest, scope: Mapping[ObjectKey, Manifest]) -> None:
        """Add the steps of one Zone. Derived records follow their sources, if those are in `scope`."""
        domain, affects = zone["spec"]["domainName"], self._mapping.affects
        if is_partial(zone):
            self.plan.warnings.append(f"you cannot see other teams' records in {domain}")
        if affects(networks_in(zone["spec"].get("secondary", {}).get("primaries", ()))):
            self._skip(f"the primaries of {domain}", "change them in the zone's settings")
        if is_generated(zone):
            for copied in await read_apex_records(self._client, zone, ()):
                if affects(networks_of(copied)):
                    self._skip(f"{copied.fqdn} {copied.type}", f"it comes from the {copied.manager}; change it there")
        for record in self._records[key]:
            if record.status == "Deleting" or not affects(networks_of(record)):
                continue
            if is_overridable(record.manifest) and source_in(record.manifest) in scope:
                self._warn_if_pointer_is_lost(zone, record)
                continue
            try:
                self._steps.append((record, self._build_step(record)))
            except CommandError as error:
                self._skip(record, error)

    def _warn_if_pointer_is_lost(self, zone: Manifest, record: Record) -> None:
        address = address_of_name(record.fqdn)
        if derivation_in(record.manifest) is not REVERSE or address is None:
            return
        with suppress(CommandError):
            if "reverse" in self._find_reverse_zone(zone, self._mapping.move(address))["spec"]:
                return
        self.plan.warnings.append(
            f"automatic PTR records of {record.domain} go, and no reverse zone of its view creates them for the new "
            "addresses"
        )

    def _build_step(self, record: Record) -> list[Change]:
        if record.owner:
            record.owner.require_editable(str(record), self._force)
        address = address_of_name(record.fqdn)
        if address is not None and address in self._mapping.old:
            return self._move_pointer(record, self._mapping.move(address))
        if record.type not in ADDRESSES:
            raise CommandError(
                "the address is part of a longer value",
                "edit the record yourself",
                cli_fix="change it with `dns-api record set`",
            )
        spec = _renumber_spec(record, self._mapping)
        if spec == record.manifest["spec"]:
            raise CommandError(
                "the address is in its health check",
                "edit the record yourself",
                cli_fix="change it with `dns-api record set`",
            )
        return [Change(record, Record(record.manifest | {"spec": spec}, record.domain, record.owner))]

    def _move_pointer(self, record: Record, address: Address) -> list[Change]:
        if record.type is not RecordType.PTR:
            raise CommandError(f"only PTR records are moved; create it for {address} if that needs one")
        zone = self._find_reverse_zone(self.plan.zones[_zone_key(record)], address)
        editor = self._editor(ObjectKey.parse(zone), record.key.namespace)
        name, removal = relative_name(str(address), zone), Change(record, None)
        existing = editor.find_served(name, RecordType.PTR)
        if existing and is_gap_filler(existing.manifest):
            existing = None
        if existing and (set(existing.rdatas), existing.disabled) == (set(record.rdatas), record.disabled):
            return [removal]
        if other := existing or next(iter(editor.excluded_by(name, RecordType.PTR)), None):
            raise CommandError(f"{address} already has the record {other}; delete one of them")
        spec = record.manifest["spec"]
        fields = {each: spec[each] for each in ("ttl", "options", "disabled", *BODY_FIELDS) if each in spec}
        return [editor.put(name, RecordType.PTR, fields).with_comment(record.comment), removal]

    def _find_reverse_zone(self, source: Manifest, address: Address) -> Manifest:
        """Return the closest Zone for an address in the view of `source`, so that private names stay private."""

        def view_of(zone: Manifest) -> tuple[str, str, str]:
            return zone["metadata"]["namespace"], zone["spec"]["provider"]["name"], server_group_of(zone)

        def contains(zone: Manifest) -> bool:
            domain = zone["spec"]["domainName"]
            return bool(classless_name(str(address), domain)) or is_at_or_below(address.reverse_pointer, domain)

        found = [each for each in self.plan.zones.values() if view_of(each) == view_of(source) and contains(each)]
        if not found:
            network = ip_network((address, 24 if address.version == 4 else 64), strict=False)
            fix = f"run `dns-api zone create {network}` and repeat this"
            raise CommandError(
                f"{address} has no reverse zone with the same provider and name servers",
                f"create the zone {network} and repeat this",
                cli_fix=fix,
            )
        zone = max(found, key=lambda each: (len(each["spec"]["domainName"]), each is source))
        if is_generated(zone):
            raise CommandError(f"the reverse zone of {address} is a secondary zone; change it on its primary")
        return zone

    async def accept_steps(self, reader: Reader) -> None:
        """Keep the steps that the API server and the manager would accept. An old PTR record goes only with its step."""
        errors = await map_concurrently(self._check, [step for _, step in self._steps], MAX_CONCURRENT_WRITES)
        valid = [change for (_, step), error in zip(self._steps, errors, strict=True) if not error for change in step]
        report = await plan_changes(reader, valid) if valid else None
        zones = report.plan.zones if report else ()
        results = {each.key: each.result for zone in zones for each in zone.record_sets}
        rejections = {key: result.message for key, result in results.items() if result and result.status == "False"}
        for (record, step), error in zip(self._steps, errors, strict=True):
            reasons = [error, *(rejections.get(each.new.key) for each in step if each.new)]
            if reason := next(filter(None, reasons), None):
                self._skip(record, reason)
            else:
                self.plan.changes += step
        for zone in zones:
            if zone.guard_result:
                self.plan.warnings.append(f"the change guard holds the changes to {zone.domain_name} until you confirm")

    async def _check(self, step: Sequence[Change]) -> str:
        try:
            await check_changes(self._client, step, FIELD_MANAGER)
        except (Forbidden, Invalid, AlreadyExists) as error:
            return error.message
        except CommandError as error:
            return str(error)
        return ""

    async def add_class(self, key: ObjectKey, scope: Mapping[ObjectKey, Manifest]) -> None:
        """Add the name server addresses of one ZoneClass, and report its other settings that have an old address."""
        users = {
            name: each for name, each in self.plan.zones.items() if not is_partial(each) and class_key(each) == key
        }
        subject = f"the settings of {', '.join(each['spec']['domainName'] for each in users.values())}"
        try:
            zone_class = await self._client.get(ZONE_CLASSES, **key._asdict())
        except (Forbidden, NotFound):
            self.plan.warnings.append(f"{subject} are not checked, because you cannot read them")
            return
        spec, is_built_in = normalize(zone_class["spec"]), all(map(is_hosted, users.values()))
        for server in (NAME_SERVERS.stored(spec) or ()) if is_built_in else ():
            if "addresses" in server:
                server["addresses"] = list(dict.fromkeys(map(self._mapping.move_text, server["addresses"])))
        for name, value in spec.get("parameters", {}).items():
            if self._mapping.affects(networks_in([json.dumps(value)])):
                self._skip(f"{name} in {subject}", "it controls access or names another server; review it yourself")

        plan = SettingsPlan(zone_class, spec)
        if not plan.settings:
            return
        try:
            if not users.keys() <= scope.keys():
                raise CommandError("zones that you did not select have the same name servers; select them too")
            if plan.owner:
                plan.owner.require_editable(f"ZoneClass {key}", self._force)
            effects = [
                plan_zone(ZoneEffect(zone, True), zone_class["spec"], spec, self._records[name], frozenset())
                for name, zone in users.items()
                if zone.get("status", {}).get("nameServers")
            ]
            plan = SettingsPlan(zone_class, spec, effects)
            await check_settings(self._client, plan)
        except (CommandError, Forbidden, Invalid) as error:
            self._skip(f"the name servers in {subject}", error)
            return
        self.plan.settings.append(plan)
        self.plan.warnings.append("a name server's address changes; also change its glue record at your registrar")


def _renumber_spec(record: Record, mapping: Renumbering) -> Manifest:
    """Return the spec of an address record with new values, backups and members. Raises CommandError."""
    spec, routing = dict(record.manifest["spec"]), routing_of(record.manifest["spec"])
    addresses = [ip_address(each) for each in record.rdatas]
    if routing:
        routed = [
            *routing.get("backup", ()),
            *(each for _, member in members_of(routing) for each in listed_values(member)),
        ]
        distinct = {*addresses, *(each.network_address for each in networks_in(routed))}
        if len(set(map(mapping.move, distinct))) < len(distinct):
            raise CommandError(
                "its routing has both the old and the new address",
                "edit the record yourself",
                cli_fix="change it with `dns-api record set`",
            )
        spec["options"] = {**spec["options"], ROUTING: _renumber_routing(routing, mapping)}
    moved = list(dict.fromkeys(map(mapping.move, addresses)))
    if moved == addresses:
        return spec
    others = {name: value for name, value in spec.items() if name not in BODY_FIELDS}
    return others | dict(decode_rrset(record.type, [each.packed for each in moved]))


def _renumber_routing(routing: Mapping[str, Any], mapping: Renumbering) -> Manifest:
    result = dict(routing)
    if "backup" in routing:
        result["backup"] = list(map(mapping.move_text, routing["backup"]))
    for policy in routing.keys() & POLICIES:
        result[policy] = [_renumber_member(each, mapping) for each in routing[policy]]
    return result


def _renumber_member(member: Manifest, mapping: Renumbering) -> Manifest:
    result = dict(member)
    if "value" in member:
        result["value"] = mapping.move_text(member["value"])
    if "values" in member:
        result["values"] = list(map(mapping.move_text, member["values"]))
    if member["id"] == ",".join(listed_values(member)):  # `--weight VALUE=WEIGHT` names a member after its values.
        result["id"] = ",".join(listed_values(result))
    return result


@dataclass(frozen=True, slots=True)
class AppliedRenumbering:
    plan: RenumberPlan
    written: Sequence[Change]
    settings: Sequence[AppliedSettings]


async def apply_renumbering(client: Client, plan: RenumberPlan) -> AppliedRenumbering:
    """Write a plan. After an interruption, a new plan has the rest. Raises CommandError or KubeError."""
    try:
        written = await apply_changes(client, plan.changes, FIELD_MANAGER, is_checked=True)
    except (AlreadyExists, Conflict) as error:
        raise CommandError("a record changed after the plan was made; repeat this to replace the rest") from error
    return AppliedRenumbering(plan, written, [await apply_settings(client, each) for each in plan.settings])


async def wait_for_renumbering(client: Client, applied: AppliedRenumbering, timeout_s: float) -> list[str]:
    """Wait until every zone serves the new addresses. Returns a message for each one that does not."""

    async def wait(key: ObjectKey) -> list[str]:
        written = [each for each in applied.written if _zone_key(each.record) == key]
        try:
            await wait_unless_blocked(client, applied.plan.zones[key], written, "change", timeout_s)
        except CommandError as error:
            return [str(error)]
        return []

    results = await map_concurrently(wait, list(applied.plan.changes_by_zone), MAX_CONCURRENT_WRITES)
    results += [await wait_for_settings(client, each, timeout_s) for each in applied.settings]
    return [problem for each in results for problem in each]


def format_renumbering(plan: RenumberPlan) -> Iterator[str]:
    for heading, lines in plan.sections():
        yield f"{heading}:"
        yield from (f"  {line}" for line in lines)
    yield from (f"not changed: {each}" for each in plan.skipped)
    yield from (f"warning: {each}" for each in dict.fromkeys(plan.warnings))
    count = len(plan.changes) + len(plan.settings)
    yield f"Plan: {count:,} to change, {len(plan.skipped):,} cannot be changed"
