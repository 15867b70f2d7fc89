"""What an import does with the SOA and apex NS records of its source.

These records are settings of the ZoneClass, and not RecordSets. An import raises the serial if the class belongs to
the zone alone, and takes the other settings only on request. It reports what the zone will not have.
"""

from collections.abc import Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import override

from controllers.api.group import HOSTED_ZONES, ZONE_CLASSES
from controllers.api.zone_class import ZoneClass
from controllers.providers.shared.source_zone import SkippedRecordSet, SkipReason
from dns_api.operations.change.builder import Apex, ZoneImportError, source_header
from dns_api.operations.change.diff import Section
from dns_api.operations.change.proposal import Effect, Step, WriteContext
from dns_api.operations.change.records import Change
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.steps import patch_settings
from dns_api.operations.imports.convergence import format_header
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.glue import Glue, build_glue, header_of
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.providers import find_registration
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import with_domain
from dns_api.operations.read.store import find_owner
from dns_api.operations.zones.lifecycle import (
    ZoneRequest,
    is_dedicated,
    zones_of_class,
)
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import Manifest
from lib.zonemodel.name import APEX, ancestors
from lib.zonemodel.protocol.record import is_newer
from lib.zonemodel.records import RecordType


@dataclass(frozen=True, slots=True)
class PatchHeader(Step):
    """Give a zone's class the SOA and NS records of a source. `parameters` is a merge patch, which can be empty."""

    zone: StoredZone
    parameters: Manifest

    @property
    @override
    def is_empty(self) -> bool:
        return not self.parameters

    @override
    def deeds(self) -> Sequence[Deed]:
        return [Deed(Verb.SAVE, f"the SOA and NS settings of {self.zone.domain}")] if self.parameters else []

    @override
    def effects(self) -> Sequence[Effect]:
        return ()

    @override
    def sections(self) -> Sequence[Section]:
        return ()  # What is served also depends on the RecordSets, so their step shows it.

    @override
    async def preview_objects(self, client: Client) -> Sequence[Manifest]:
        with suppress(Forbidden):  # A review for a user who may only read gets this far.
            return await self._patch(client, dry_run=True)
        return ()

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        await self._patch(client, dry_run=True)
        return ()

    @override
    async def write(self, context: WriteContext) -> None:
        await self._patch(context.client, dry_run=False)

    async def _patch(self, client: Client, *, dry_run: bool) -> list[Manifest]:
        if not self.parameters:
            return []
        spec = {"parameters": self.parameters}
        return [await patch_settings(client, ZONE_CLASSES, self.zone.class_key, spec, dry_run=dry_run)]


def complete_apex(apex: Apex, zone_class: ZoneClass | None) -> Apex:
    """Take from the class what a source without an SOA record or apex NS records does not define."""
    current = dict(zone_class.spec.parameters or {}) if zone_class else {}
    parameters = dict(apex.parameters)
    parameters["nameServers"] = parameters["nameServers"] or current.get("nameServers", [])
    if apex.serial is None:
        parameters["soa"] = {**current.get("soa", {}), **parameters["soa"]}
        parameters |= {"negativeTTL": current["negativeTTL"]} if "negativeTTL" in current else {}
    return Apex(apex.serial, parameters)


@dataclass(frozen=True, slots=True)
class HeaderPlan:
    """A change to the ZoneClass, with its SOA and NS lines. `glue` is None if the name servers stay as they are."""

    parameters: Manifest
    old_lines: list[str]
    new_lines: list[str]
    glue: Glue | None
    warnings: Sequence[str] = ()


async def plan_header(
    client: Client, zone: StoredZone, zone_class: ZoneClass | None, request: ZoneRequest, *, is_read_only: bool
) -> HeaderPlan:
    """Plan the changes to the class of an existing Zone. Transfer rules and DNSSEC settings are never touched."""
    serial = request.apex.serial
    is_source_ahead = is_hosted(zone) and await _is_source_ahead(client, zone, serial)

    def keep_class(reason: str) -> HeaderPlan:
        problem = f"the serial is not raised above the source's {serial}, because {reason}"
        fix = "if the zone has secondaries, they may ignore changes until the minimum serial in its settings is higher"
        return HeaderPlan({}, [], [], None, [f"{problem}; {fix}"] if is_source_ahead else [])

    old = header_of(zone_class, request.domain)
    if zone_class is None or old is None:
        if request.with_class:
            raise CommandError(f"--with-zone-class needs ZoneClass {zone.class_key} to be a readable hosted class")
        return keep_class("you cannot read the zone's settings")
    if not request.with_class and not is_dedicated(zone_class, request.domain):
        return keep_class(f"the settings {zone.class_key} were not created for this zone")

    plan = HeaderPlan({}, [], [], None)
    new = source_header(request.apex, request.domain) if request.with_class else old
    if format_header(new) != format_header(old):
        # None removes a setting that the source does not have. The serial is handled below.
        soa = {
            "mname": None,
            "nsTTL": None,
            "minimum": None,
            **request.apex.parameters["soa"],
            "minSerial": old.soa.min_serial,
        }
        parameters = {**request.apex.parameters, "soa": soa}
        plan = HeaderPlan(parameters, format_header(old), format_header(new), build_glue(new, zone_class.key))

    if is_source_ahead:
        plan.parameters.setdefault("soa", {})["minSerial"] = request.apex.parameters["soa"]["minSerial"]
    patch = PatchHeader(zone, plan.parameters)
    if plan.parameters and not is_read_only and (obstacle := await _find_class_obstacle(client, patch)):
        if request.with_class:
            raise CommandError(f"{obstacle}; omit --with-zone-class to import only the records")
        return keep_class(obstacle)
    return plan


async def _is_source_ahead(client: Client, zone: StoredZone, source_serial: int | None) -> bool:
    """Return whether the source's secondaries would ignore the serial that we publish (RFC 1982)."""
    if source_serial is None:
        return False
    with suppress(Forbidden, NotFound):
        published = await client.get(HOSTED_ZONES, **zone.place_key._asdict())
        return is_newer(source_serial, published["spec"].get("serial", 0))
    return True


async def _find_class_obstacle(client: Client, patch: PatchHeader) -> str | None:
    """Return the reason why an import must not change a Zone's class."""
    try:
        if claim := await find_class_claim(client, patch.zone):
            return claim
        await patch.validate(client, is_thorough=True)
    except Forbidden:
        return f"you may not change the settings {patch.zone.class_key}"
    return None


async def find_class_claim(client: Client, zone: StoredZone) -> str | None:
    """Say which tool manages a Zone's class, or which other Zone uses it. Raises KubeError."""
    key = zone.class_key
    zone_class = await client.get(ZONE_CLASSES, **key._asdict())
    if owner := find_owner(zone_class):
        return f"the settings {key} are managed by {owner.name}"
    for other in await zones_of_class(client, zone_class):
        if other.key != zone.key:
            return f"the settings {key} are also used by Zone {other.key}"
    return None


@dataclass(frozen=True, slots=True)
class UnusedHeader:
    """What an import reports about the SOA and apex NS records of the source that the zone will not have."""

    warnings: Sequence[str] = ()
    skipped: Sequence[SkippedRecordSet] = ()


async def find_unused_header(
    client: Client, existing: StoredZone | None, zone_class: ZoneClass | None, request: ZoneRequest, *, is_brief: bool
) -> UnusedHeader:
    """Compare the source's SOA and NS records with those of the class. `is_brief` reports only the name servers."""
    if zone_class is None or not _takes_header_from(zone_class, request):
        return UnusedHeader()
    problem = f"the SOA and apex NS records come from ZoneClass {zone_class.key}, not from the source"
    header = header_of(zone_class, request.domain)
    if header is None:  # A cloud provider chooses the name servers.
        return UnusedHeader([] if is_brief else [problem])
    with suppress(ZoneImportError):
        if format_header(header) == format_header(source_header(request.apex, request.domain)):
            return UnusedHeader()
    servers = _compare_name_servers(_list_name_servers(request), {each.name for each in header.name_servers})
    if is_brief:
        return servers
    return replace(servers, warnings=[f"{problem}; {await _advise_on_class(client, existing)}", *servers.warnings])


def _takes_header_from(zone_class: ZoneClass, request: ZoneRequest) -> bool:
    """Return whether the source has name servers, but the class decides which ones the zone gets."""
    if request.with_class or not _list_name_servers(request):
        return False
    registration = find_registration(zone_class.spec.provider.name)
    is_adopted = request.adopted_id or (registration and registration.finds_zones_by_domain)
    return not is_adopted  # An adopted zone keeps its own SOA and NS records.


def _list_name_servers(request: ZoneRequest) -> list[str]:
    return [each["name"] for each in request.apex.parameters["nameServers"]]


def _compare_name_servers(of_source: Sequence[str], of_zone: Set[str]) -> UnusedHeader:
    """Report the source's name servers that the zone lacks.

    Suppose that the source names ns1 and ns2. If the zone has neither, the user is leaving both servers, as in a move
    from a hosting company. If the zone has ns1, the source describes servers that stay, and ns2 would be lost.
    """
    missing = ", ".join(each for each in of_source if each not in of_zone)
    if not missing:
        return UnusedHeader()
    problem = f"the NS records will not name {missing}; add each server that stays to the zone's name servers"
    if of_zone.isdisjoint(of_source):
        return UnusedHeader(warnings=[problem])
    detail = f"{problem}, and remove any other from the source"
    return UnusedHeader(skipped=[SkippedRecordSet(APEX, RecordType.NS, SkipReason.NAME_SERVER, detail)])


async def _advise_on_class(client: Client, existing: StoredZone | None) -> str:
    with suppress(Forbidden, NotFound):
        if existing and (claim := await find_class_claim(client, existing)):  # --with-zone-class would be refused.
            return f"{claim}, so an import cannot change them"
    return "to import them, use `zone import --with-zone-class`"


async def find_foreign_servers(
    reader: Reader, zone_class: ZoneClass, request: ZoneRequest, imported_domains: frozenset[str]
) -> list[str]:
    """Warn if a new class gets name servers from the source that may be those of the previous provider."""
    if not _takes_header_from(zone_class, request) or header_of(zone_class, request.domain) is None:
        return []
    if await _are_servers_ours(reader, request, imported_domains):
        return []
    names = ", ".join(_list_name_servers(request))
    return [f"the NS records still name {names}; if those belong to your previous provider, set --name-server"]


async def _are_servers_ours(reader: Reader, request: ZoneRequest, imported_domains: frozenset[str]) -> bool:
    """Return whether the source's name servers have addresses in it, or names in other imported or existing zones."""
    servers = request.apex.parameters["nameServers"]
    if any("addresses" in each for each in servers):
        return True
    domains = imported_domains - {request.domain}
    parents = [{each["name"], *ancestors(each["name"])} for each in servers]
    if outside := [names for names in parents if domains.isdisjoint(names)]:
        with suppress(Forbidden):
            domains |= {each.domain for each in await reader.list_zones(with_domain(set().union(*outside)))}
    return not any(map(domains.isdisjoint, parents))
