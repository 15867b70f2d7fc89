"""What a sync does with the SOA and apex NS records of a file, which are settings of the ZoneClass.

They are compared in three ways like a record set, but without their serial and their TTLs. Raising the serial is a
habit, and `$TTL` is meant for the records. Neither should need the right to write a ZoneClass.
"""

from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Final

from controllers.providers.hosted.parameters import ZoneHeader
from controllers.providers.shared.source_zone import SourceZone
from dns_api.operations.change.builder import Apex, source_header
from dns_api.operations.imports.apply import requested_apex
from dns_api.operations.imports.convergence import format_header
from dns_api.operations.imports.header import complete_apex, find_class_claim
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.digests import digest_of
from dns_api.operations.read.glue import header_of
from dns_api.operations.read.reader import Reader
from dns_api.operations.sync.state import State
from dns_api.operations.sync.targets import Declaration
from dns_api.operations.zones.lifecycle import ZoneRequest, is_dedicated
from lib.kube.errors import Forbidden

_DECLARED: Final = "@ SOA declared"
_SERVED: Final = "@ SOA served"
_IGNORED: Final = ("minSerial", "ttl", "nsTTL")


@dataclass(frozen=True, slots=True)
class HeaderDecision:
    """`request` is for the importer, and `digests` for the SyncState. `is_new` says that the files have changed the records."""

    request: ZoneRequest
    digests: dict[str, str] = field(default_factory=dict)
    is_new: bool = False
    notes: tuple[str, ...] = ()
    leftovers: tuple[CommandError, ...] = ()


def _without_ttls(header: ZoneHeader) -> list[str]:
    return [line.split(" ", 2)[2] for line in format_header(header)]


async def decide_header(
    reader: Reader, declaration: Declaration, source: SourceZone, state: State, *, is_declared: bool, overwrite: bool
) -> HeaderDecision:
    """`is_declared` says that a manifest has the Zone's settings. Raises KubeError or ZoneImportError."""
    zone, zone_class = declaration.zone, declaration.destination.zone_class
    is_chosen = bool(declaration.manifests) or any(each.zone_name for each in declaration.files)
    request = ZoneRequest(zone.domain, declaration.namespace, name=zone.key.name if is_chosen else None)
    apex = requested_apex(source, request)
    if (apex.serial is None and not apex.parameters["nameServers"]) or not zone.is_readable:
        return HeaderDecision(request)
    digest = _digest_declared(apex)
    last, live = state.digests.get(_DECLARED), header_of(zone_class, zone.domain)
    served = digest_of(_without_ttls(live)) if live else ""
    decision = HeaderDecision(request, {_DECLARED: digest} | ({_SERVED: served} if served else {}), digest != last)
    if declaration.destination.creation:
        return replace(decision, request=replace(request, apex=apex))
    if last is None or live is None or is_declared:  # The importer then only reports name servers that differ.
        without_serial = replace(request, apex=Apex(None, apex.parameters))
        return replace(decision, request=without_serial) if decision.is_new else decision
    return await _compare(reader, declaration, apex, live, state, decision, overwrite=overwrite)


def _digest_declared(apex: Apex) -> str:
    soa = {name: each for name, each in apex.parameters.get("soa", {}).items() if name not in _IGNORED}
    return digest_of([soa, sorted(each["name"] for each in apex.parameters["nameServers"])])


async def _compare(
    reader: Reader,
    declaration: Declaration,
    apex: Apex,
    live: ZoneHeader,
    state: State,
    unchanged: HeaderDecision,
    *,
    overwrite: bool,
) -> HeaderDecision:
    """Decide for a zone that was synced before. `unchanged` is the decision that leaves its ZoneClass alone."""
    zone, zone_class = declaration.zone, declaration.destination.zone_class
    wanted = digest_of(_without_ttls(source_header(complete_apex(apex, zone_class), zone.domain)))
    served = unchanged.digests[_SERVED]
    is_edited = state.digests.get(_SERVED) not in (None, served)
    if wanted == served or not (unchanged.is_new or is_edited):
        return unchanged
    subject, place = f"the SOA and NS records of {zone.domain}", declaration.locate("@", "SOA")

    def leave(problem: str, fix: str) -> HeaderDecision:
        as_before = {name: each for name, each in state.digests.items() if name in (_DECLARED, _SERVED)}
        return HeaderDecision(unchanged.request, as_before, leftovers=(CommandError(f"{subject} {problem}", fix),))

    if not await _has_own_class(reader, declaration):
        problem = f"differ from {place}, and come from ZoneClass {zone.class_key}, which is not this zone's alone"
        fix = "make the file equal to `dns-api zone export`, or change that class"
        return leave(problem, fix) if unchanged.is_new else unchanged
    if not unchanged.is_new and not overwrite:
        lines = " and ".join(f"`@ {each}`" for each in _without_ttls(live))
        return leave("were changed, and stay so", f"commit {lines} to {place}, or use --overwrite")
    notes = (f"Replaces an edit: {subject} were changed",) if is_edited else ()
    request = replace(unchanged.request, apex=apex, with_class=True)
    return HeaderDecision(request, unchanged.digests | {_SERVED: wanted}, True, notes)


async def _has_own_class(reader: Reader, declaration: Declaration) -> bool:
    zone, zone_class = declaration.zone, declaration.destination.zone_class
    with suppress(Forbidden):
        if zone_class and is_dedicated(zone_class, zone.domain):
            return await find_class_claim(reader.client, zone) is None
    return False
