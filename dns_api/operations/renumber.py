"""Replacing an address, or a network with another of the same size, in many zones."""

import json
import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from ipaddress import ip_address, ip_network
from typing import Any, Final, override

from controllers.api.derived import REVERSE
from controllers.api.group import ZONE_CLASSES
from controllers.api.routing import ROUTING
from dns_api.operations.change.bulk import MAX_CONCURRENT_WRITES
from dns_api.operations.change.predict.record_edits import predict_changes
from dns_api.operations.change.proposal import Effect, Proposal
from dns_api.operations.change.records import ADDRESSES, Change, check_changes
from dns_api.operations.change.setting import NAME_SERVERS, normalize
from dns_api.operations.change.steps import AwaitRecords, WriteRecords
from dns_api.operations.input.networks import Address, Network, address_of_name, networks_in
from dns_api.operations.input.routing import POLICIES, listed_values, members_of, routing_of
from dns_api.operations.input.values import InputError
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.apex import is_hosted, read_apex_records
from dns_api.operations.read.objects import StoredZone, servers_of
from dns_api.operations.read.published import is_secondary_or_catalog
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.search import networks_of, overlaps
from dns_api.operations.read.store import ObjectStatus, Record, group_by_zone, list_records, relative_name
from dns_api.operations.read.views import server_group_of
from dns_api.operations.records.editor import ZoneEditor
from dns_api.operations.zones.settings import EditClass, HeaderChange, plan_zone, propose_settings
from lib.base.ratelimit import map_concurrently
from lib.kube.client import Client
from lib.kube.errors import Forbidden, Invalid, NotFound
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.classless import classless_name
from lib.zonemodel.name import is_at_or_below
from lib.zonemodel.records import BODY_FIELDS, RecordType, decode_rrset
from lib.zonemodel.records.address import format_address
from lib.zonemodel.records.rdata import format_rdata, parse_rdata
from lib.zonemodel.records.txt import TEXT_TYPES, encode_text, join_strings

FIELD_MANAGER: Final = "dns-api-replace"
_SPF_VERSION: Final = re.compile(rb"v=spf1(?: |$)", re.IGNORECASE)
_SPF_NETWORK: Final = re.compile(rb"(?<= )([-+?~]?ip[46]:)([0-9a-f:.]+)(/[0-9]{1,3})?(?= |$)", re.IGNORECASE)
_HINT: Final = re.compile(r'"(?:[^"\\]|\\.)*"|(?<= )(ipv[46]hint)="([^"]*)"')
"""Matches other quoted values too, so that text inside them is not taken for a hint."""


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

    @override
    def __str__(self) -> str:
        if self.old.num_addresses == 1:
            return f"{self.old.network_address} with {self.new.network_address}"
        return f"{self.old} with {self.new}"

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


async def propose_renumbering(
    reader: Reader, mapping: Renumbering, selected: Sequence[StoredZone] = (), *, force: bool = False
) -> Proposal:
    """Propose the change in the `selected` Zones, or else in all that the user can read. Raises KubeError.

    What cannot be changed is skipped, and does not stop the rest. `force` includes what a GitOps tool or key manages.
    """
    visible = {each.key: each for each in (*await reader.list_zones(), *selected)}
    scope = {each.key: each for each in selected} or visible
    records = await list_records(reader.client, list(visible.values()), reader.namespace)
    planner = _Planner(reader.client, mapping, visible, records, force=force)
    for key, zone in scope.items():
        await planner.add_zone(key, zone, scope=scope)
    await planner.accept_groups(reader)
    for key in sorted({each.class_key for each in scope.values() if each.is_readable}):
        await planner.add_class(key, scope)
    return planner.build()


class _Planner:
    """A builder of the proposal. A *group* is the changes for one record, which are made together or not at all."""

    def __init__(
        self,
        client: Client,
        mapping: Renumbering,
        zones: Mapping[ObjectKey, StoredZone],
        records: Sequence[Record],
        *,
        force: bool,
    ) -> None:
        self._zones = zones
        self._changes: dict[ObjectKey, list[Change]] = defaultdict(list)
        self._classes: list[EditClass] = []
        self._waits: list[AwaitRecords] = []
        self._skipped: list[CommandError] = []
        self._warnings: list[str] = []
        self._client, self._mapping, self._force = client, mapping, force
        self._records = group_by_zone(records)
        self._groups: list[tuple[Record, list[Change]]] = []
        self._editors: dict[tuple[ObjectKey, str], ZoneEditor] = {}

    def build(self) -> Proposal:
        edits = [Effect(self._zones[key], changes) for key, changes in sorted(self._changes.items())]
        settings = propose_settings(self._classes)
        return Proposal(
            [WriteRecords(edits, FIELD_MANAGER), *settings.steps, *self._waits],
            title=f"Replace {self._mapping}",
            warnings=[*self._warnings, *settings.warnings],
            skipped=self._skipped,
        )

    def _skip(self, subject: object, reason: object) -> None:
        error = reason if isinstance(reason, CommandError) else CommandError(str(reason))
        names_subject = error.problem.startswith((f"{subject} ", f"{subject}:"))
        problem = error.problem if names_subject else f"{subject}: {error.problem}"
        self._skipped.append(CommandError(problem, error.fix, cli_fix=error.cli_fix))

    def _editor(self, zone: ObjectKey, namespace: str) -> ZoneEditor:
        if (zone, namespace) not in self._editors:
            editor = ZoneEditor(self._zones[zone], self._records[zone], namespace, force=self._force)
            self._editors[zone, namespace] = editor
        return self._editors[zone, namespace]

    async def add_zone(self, key: ObjectKey, zone: StoredZone, scope: Mapping[ObjectKey, StoredZone]) -> None:
        """Add the groups of one Zone. Derived records follow their sources, if those are in `scope`."""
        domain, affects = zone.domain, self._mapping.affects
        if not zone.is_readable:
            self._warnings.append(f"you cannot see other teams' records in {domain}")
        if affects(networks_in(zone.primaries)):
            self._skip(f"the primaries of {domain}", "change them in the zone's settings")
        if is_secondary_or_catalog(zone):
            for copied in await read_apex_records(self._client, zone, ()):
                if affects(networks_of(copied)):
                    self._skip(f"{copied.fqdn} {copied.type}", f"it comes from the {copied.manager}; change it there")
        self._waits += AwaitRecords.if_unfinished(zone, filter(self._may_be_from_earlier_run, self._records[key]))
        for record in self._records[key]:
            if record.status is ObjectStatus.DELETING or not affects(networks_of(record)):
                continue
            if record.is_overridable and record.source_zone in scope:
                self._warn_if_pointer_is_lost(zone, record)
                continue
            if record.is_for_child_zone and self._follows_child(record, scope):
                continue
            try:
                self._groups.append((record, self._build_group(record)))
            except CommandError as error:
                self._skip(record, error)

    def _may_be_from_earlier_run(self, record: Record) -> bool:
        """Return whether a record declares only new addresses, or is being deleted with old ones."""
        networks = list(networks_of(record))
        if self._mapping.affects(networks):
            return record.status is ObjectStatus.DELETING
        return any(overlaps(each, self._mapping.new) for each in networks)

    def _follows_child(self, glue: Record, scope: Mapping[ObjectKey, StoredZone]) -> bool:
        """Return whether glue comes from the settings or RecordSets of a child in `scope`, and not only its server."""
        child = scope.get(glue.source_zone) if glue.source_zone else None
        if child is None:
            return False
        return is_hosted(child) or any(str(each) == str(glue) for each in self._records[child.key])

    def _warn_if_pointer_is_lost(self, zone: StoredZone, record: Record) -> None:
        address = address_of_name(record.fqdn)
        if record.derivation is not REVERSE or address is None:
            return
        with suppress(CommandError):
            if self._find_reverse_zone(zone, self._mapping.move(address)).spec.reverse is not None:
                return
        self._warnings.append(
            f"automatic PTR records of {record.domain} go, and no reverse zone of its view creates them for the new "
            "addresses"
        )

    def _build_group(self, record: Record) -> list[Change]:
        if record.owner:
            record.owner.require_editable(str(record), self._force)
        address = address_of_name(record.fqdn)
        if address is not None and address in self._mapping.old:
            return self._move_pointer(record, self._mapping.move(address))
        if record.type not in ADDRESSES:
            return [Change(record, self._renumber_within(record))]
        spec = _renumber_spec(record, self._mapping)
        if spec == record.manifest["spec"]:
            raise _needs_manual_edit("the address is in its health check")
        return [Change(record, Record(record.manifest | {"spec": spec}, record.domain, record.owner))]

    def _renumber_within(self, record: Record) -> Record:
        """Replace the addresses in SPF policies or address hints. Any other mention of one is left to the user."""
        rdatas = [_renumber_rdata(record.type, each, self._mapping) for each in record.rdatas]
        if rdatas == list(record.rdatas) or routing_of(record.manifest["spec"]):
            raise self._explain_leftover(record)
        new = Record(
            record.manifest | {"spec": _with_rdatas(record.manifest["spec"], rdatas)}, record.domain, record.owner
        )
        if self._mapping.affects(networks_of(new)):
            self._skip(record, self._explain_leftover(new))
        return new

    def _explain_leftover(self, record: Record) -> CommandError:
        kept = next((each for each in record.values if self._mapping.affects(networks_in([each]))), "its routing")
        problem = f"the address stays in {kept}, as part of a wider network or a longer value"
        fix = "add the new value with `dns-api record add`, and remove this one with `dns-api record delete`"
        return CommandError(problem, "edit the record yourself", cli_fix=fix)

    def _move_pointer(self, record: Record, address: Address) -> list[Change]:
        if record.type is not RecordType.PTR:
            raise CommandError(f"only PTR records are moved; create it for {address} if that needs one")
        zone = self._find_reverse_zone(self._zones[record.zone_key], address)
        editor = self._editor(zone.key, record.key.namespace)
        name, removal = relative_name(str(address), zone), Change(record, None)
        existing = editor.find_served(name, RecordType.PTR)
        if existing and existing.is_gap_filler:
            existing = None
        if existing and (set(existing.rdatas), existing.disabled) == (set(record.rdatas), record.disabled):
            return [removal]
        if other := existing or next(iter(editor.excluded_by(name, RecordType.PTR)), None):
            raise CommandError(f"{address} already has the record {other}; delete one of them")
        spec = record.manifest["spec"]
        fields = {each: spec[each] for each in ("ttl", "options", "disabled", *BODY_FIELDS) if each in spec}
        return [editor.put(name, RecordType.PTR, fields).with_comment(record.comment), removal]

    def _find_reverse_zone(self, source: StoredZone, address: Address) -> StoredZone:
        """Return the closest Zone for an address in the view of `source`, so that private names stay private."""

        def is_in_view(zone: StoredZone) -> bool:
            return zone.meta.namespace == source.meta.namespace and servers_of(zone) == servers_of(source)

        def contains(zone: StoredZone) -> bool:
            domain = zone.domain
            return bool(classless_name(str(address), domain)) or is_at_or_below(address.reverse_pointer, domain)

        found = [each for each in self._zones.values() if is_in_view(each) and contains(each)]
        if not found:
            network = ip_network((address, 24 if address.version == 4 else 64), strict=False)
            create = f"dns-api zone create {network} -n {source.key.namespace}"
            if group := server_group_of(source):
                create += f" --server-group {group}"
            raise CommandError(
                f"{address} has no reverse zone with the same provider and name servers",
                f"create the zone {network} and repeat this",
                cli_fix=f"run `{create}` and repeat this",
            )
        zone = max(found, key=lambda each: (len(each.domain), each is source))
        if is_secondary_or_catalog(zone):
            raise CommandError(f"the reverse zone of {address} is a secondary zone; change it on its primary")
        return zone

    async def accept_groups(self, reader: Reader) -> None:
        """Keep the groups that the API server and the manager would accept. An old PTR record goes only with its group."""
        results = await map_concurrently(self._validate, [group for _, group in self._groups], MAX_CONCURRENT_WRITES)
        valid = [change for each in results if not isinstance(each, str) for change in each]
        rejections = (await predict_changes(reader, valid)).rejections
        for (record, group), result in zip(self._groups, results, strict=True):
            if isinstance(result, str):
                self._skip(record, result)
            elif reasons := [rejections[each.new.key] for each in group if each.new and each.new.key in rejections]:
                self._skip(record, reasons[0])
            else:
                for change in group:
                    self._changes[change.record.zone_key].append(change)

    async def _validate(self, group: Sequence[Change]) -> list[Change] | str:
        """Return the changes as they would be stored, or why the API server refuses them."""
        try:
            return await check_changes(self._client, group, FIELD_MANAGER)
        except (Forbidden, Invalid) as error:
            return error.message
        except CommandError as error:
            return str(error)

    async def add_class(self, key: ObjectKey, scope: Mapping[ObjectKey, StoredZone]) -> None:
        """Add the name server addresses of one ZoneClass, and report its other settings that have an old address."""
        users = {name: each for name, each in self._zones.items() if each.is_readable and each.class_key == key}
        subject = f"the settings of {', '.join(each.domain for each in users.values())}"
        try:
            zone_class = await self._client.get(ZONE_CLASSES, **key._asdict())
        except Forbidden, NotFound:
            self._warnings.append(f"{subject} are not checked, because you cannot read them")
            return
        spec = normalize(zone_class["spec"])
        if all(map(is_hosted, users.values())):
            _renumber_name_servers(spec, self._mapping)
        for name, value in spec.get("parameters", {}).items():
            if self._mapping.affects(networks_in([json.dumps(value)])):
                self._skip(f"{name} in {subject}", "it controls access or names another server; review it yourself")

        step = EditClass(zone_class, spec)
        if not step.settings:
            return
        if not users.keys() <= scope.keys():
            reason = "zones that you did not select have the same name servers; select them too"
            self._skip(f"the name servers in {subject}", reason)
            return
        try:
            await self._accept_class(step, users.values())
        except (CommandError, Forbidden, Invalid) as error:
            self._skip(f"the name servers in {subject}", error)

    async def _accept_class(self, step: EditClass, zones: Iterable[StoredZone]) -> None:
        """Keep the edit of a class. Raises CommandError or KubeError unless the user may make it for all its zones."""
        if step.owner:
            step.owner.require_editable(f"ZoneClass {step.key}", self._force)
        headers = [
            plan_zone(
                HeaderChange(zone, True), step.zone_class["spec"], step.spec, self._records[zone.key], frozenset()
            )
            for zone in zones
            if zone.status.name_servers
        ]
        step = replace(step, zones=headers)
        await step.validate(self._client, is_thorough=True)
        self._classes.append(step)
        self._warnings.append("a name server's address changes; also change its glue record at your registrar")


def _needs_manual_edit(problem: str) -> CommandError:
    return CommandError(problem, "edit the record yourself", cli_fix="change it with `dns-api record set`")


def _renumber_name_servers(spec: Manifest, mapping: Renumbering) -> None:
    for server in NAME_SERVERS.stored(spec) or ():
        if "addresses" in server:
            server["addresses"] = list(dict.fromkeys(map(mapping.move_text, server["addresses"])))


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
            raise _needs_manual_edit("its routing has both the old and the new address")
        spec["options"] = {**spec["options"], ROUTING: _renumber_routing(routing, mapping)}
    moved = list(dict.fromkeys(map(mapping.move, addresses)))
    if moved == addresses:
        return spec
    return _with_rdatas(spec, [each.packed for each in moved])


def _with_rdatas(spec: Manifest, rdatas: Sequence[bytes]) -> Manifest:
    others = {name: value for name, value in spec.items() if name not in BODY_FIELDS}
    return others | dict(decode_rrset(RecordType(spec["type"]), rdatas))


def _renumber_rdata(kind: RecordType, rdata: bytes, mapping: Renumbering) -> bytes:
    def move_hints(match: re.Match[str]) -> str:
        return (
            f'{match[1]}="{",".join(dict.fromkeys(map(mapping.move_text, match[2].split(","))))}"'
            if match[1]
            else match[0]
        )

    if kind in TEXT_TYPES:
        return _renumber_spf(rdata, mapping)
    if kind not in ("HTTPS", "SVCB"):
        return rdata
    text = format_rdata(kind.code, rdata)
    moved = _HINT.sub(move_hints, text)
    return rdata if moved == text else parse_rdata(kind.code, moved)


def _renumber_spf(rdata: bytes, mapping: Renumbering) -> bytes:
    """Replace the ip4 and ip6 mechanisms that lie within the old network. A wider one may cover other senders."""

    def move(match: re.Match[bytes]) -> bytes:
        address, length = match[2].decode(), (match[3] or b"").decode()
        with suppress(ValueError):
            if ip_network(address + length, strict=False).prefixlen >= mapping.old.prefixlen:
                return match[1] + (mapping.move_text(address) + length).encode()
        return match[0]

    policy = join_strings(rdata)
    moved = _SPF_NETWORK.sub(move, policy) if _SPF_VERSION.match(policy) else policy
    # SPF reads the strings of a record as one text (RFC 7208 section 3.3), so they can be divided anew.
    return rdata if moved == policy else encode_text(moved)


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
