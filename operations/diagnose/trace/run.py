"""Tracing a name or an address in every view that the user can read."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from ipaddress import ip_address
from typing import Final

import dns.exception
import dns.name

from controllers.api.endpoint import HostnameState
from controllers.api.group import ZONES
from controllers.probe.address import Address
from kube.errors import Forbidden
from kube.objects import ObjectKey
from kube.ratelimit import map_concurrently
from kube.text import format_list
from operations.diagnose.audit import audit_zones
from operations.diagnose.trace.names import Lookup, NameWalker
from operations.diagnose.trace.result import Path, Status, Step, Trace, Use
from operations.diagnose.trace.sources import find_decisions, find_requests
from operations.diagnose.trace.view import Directory, advise, owner_of
from operations.diagnose.zone_servers import DiagnosticClient, ServerFinder
from operations.output.progress import ProgressCallback, ignore_progress
from operations.read.apex import ApexRecord, read_apex_records
from operations.read.classless import classless_name
from operations.read.hostnames import RequestedHostname, list_endpoints
from operations.read.manifests import Manifest, zone_ref_key
from operations.read.reader import Reader
from operations.read.search import has_value
from operations.read.store import Record, get_zone, is_refused, list_records
from operations.read.values import InputError, parse_name, parse_type
from server.registration import NAMESPACE
from zonemodel.name import is_at_or_below

TIME_LIMIT_S: Final = 30.0
MAX_VIEWS: Final = 8
_CONCURRENT_READS: Final = 16
_POLICY_TYPES: Final = ("TXT", "CAA")
_PASTED: Final = re.compile(
    r"(?P<scheme>[a-z][a-z0-9+]*://)?(?P<user>[^\s/@]+@)?"
    r"(?P<host>\[[0-9a-f:.]+\]|[^\s/@:?#]+)(?::[0-9]+)?(?P<path>[/?#]\S*)?",
    re.IGNORECASE,
)


@dataclass(frozen=True, slots=True)
class TraceRequest:
    """A name or address to trace.

    Attributes:
        kind: The record type. By default, those that the name has, and those that clients usually ask for.
        zone: The one view to trace in.
        is_remote: Whether the user may be on another machine. This one can know names and reach servers that are not
            meant for them, so only a user who can list all Zones gets its resolver's answers and its private networks.
    """

    text: str
    kind: str = ""
    zone: str | None = None
    resolvers: Sequence[Address] = ()
    system_namespace: str = NAMESPACE
    is_remote: bool = False


async def trace_name(reader: Reader, request: TraceRequest, on_progress: ProgressCallback = ignore_progress) -> Trace:
    """Trace a name. The queries end within TIME_LIMIT_S. Raises InputError, or KubeError other than Forbidden."""
    text, usual_kind = _extract_host(request.text.strip())
    address, name = _parse_address(text), _parse_name(text)
    kind = _parse_kind(request.kind or usual_kind)
    zones, sees_all = await _list_zones(reader)
    if request.zone:
        chosen = await get_zone(reader.client, request.zone, reader.namespace, partial=True)
        zones = [chosen, *(each for each in zones if ObjectKey.parse(each) != ObjectKey.parse(chosen))]
    candidates = zones[:1] if request.zone else zones
    if address:
        name = _find_reverse_name(address, name, candidates)
    starts = _closest(candidates, name)
    if request.zone and not starts and not address:
        raise InputError("name", f"{name} is outside the zone {zones[0]['spec']['domainName']}", "give the full name")

    records, notes = await _list_records(reader, zones)
    directory = Directory(zones, records)
    if not starts and "." not in name:
        _reject_short_name(name, records)
    dns_client = DiagnosticClient(on_progress, is_confined=request.is_remote and not sees_all)
    finder = ServerFinder(reader, request.system_namespace, zones, dns_client, request.resolvers)
    views: Sequence[Manifest | None] = [*starts] or ([] if address else [None])
    walkers = [NameWalker(finder, directory, each) for each in views]
    await asyncio.gather(*(_walk(each, name, kind) for each in walkers))
    await _add_policy_findings(reader, walkers)

    endpoints = await list_endpoints(reader)
    requests = find_requests(endpoints, name)
    # A name is often meant for one view only, and an address needs no reverse record.
    may_be_absent = address is not None or any(each.answer for each in walkers)
    _note_other_views(walkers, directory, starts, name, kind)
    paths = [
        _build_path(view, walker, notes, requests, may_be_absent=may_be_absent)
        for view, walker in zip(views, walkers, strict=True)
    ]
    uses = await _find_uses(reader, zones, records, address) if address else None
    return Trace(address or name, paths, find_decisions(endpoints, name), uses, requests)


def _find_reverse_name(address: str, usual_name: str, zones: Sequence[Manifest]) -> str:
    """Return the name at which to start. That is a name in an RFC 2317 zone if its parent is not one of `zones`."""
    if _closest(zones, usual_name):
        return usual_name
    for zone in zones:
        if name := classless_name(address, zone["spec"]["domainName"]):
            return name
    return usual_name


def _build_path(
    view: Manifest | None,
    walker: NameWalker,
    notes: Sequence[Step],
    requests: Sequence[RequestedHostname],
    *,
    may_be_absent: bool,
) -> Path:
    steps = [*notes, *walker.log.steps, *_conclude(walker, requests, may_be_absent=may_be_absent)]
    title = str(ObjectKey.parse(view)) if view else ""
    return Path(title, steps, walker.answer, walker.forwarding, lacks_name=walker.absence is not None)


def _extract_host(text: str) -> tuple[str, str]:
    """Return the host of a URL, an email address or HOST:PORT, and the type that this implies, if any."""
    match = _PASTED.fullmatch(text)
    # Without a scheme, a slash before a digit belongs to a network or to an RFC 2317 name.
    if match is None or (not match["scheme"] and re.match("/[0-9]", match["path"] or "")):
        return text, ""
    return match["host"].strip("[]"), "MX" if match["user"] and not match["scheme"] else ""


def _reject_short_name(label: str, records: Sequence[Record]) -> None:
    """Raise InputError for a host name that lacks its domain."""
    if known := sorted({each.fqdn for each in records if each.name == label}):
        raise InputError("name", f"{label} is not a full name", f"try {format_list(known, MAX_VIEWS)}")


def _note_other_views(
    walkers: Sequence[NameWalker], directory: Directory, starts: Sequence[Manifest], name: str, kind: str | None
) -> None:
    """Name the view that has a missing name, because it may be kept out of the traced one on purpose."""
    if len(starts) != 1 or (absence := walkers[0].absence) is None:
        return
    for view in directory.views_of(starts[0]["spec"]["domainName"]):
        has_name = any(kind in (None, each.type) for each in view.published(name))
        if has_name and view.key != ObjectKey.parse(starts[0]):
            message = f"{absence.message} in this view, only in Zone {view.key}"
            walkers[0].absence = replace(absence, message=message, fix=f"if these clients need it, {absence.fix}")
            return


def _parse_address(text: str) -> str | None:
    with suppress(ValueError):
        return str(ip_address(text.strip()))
    return None


def _parse_name(text: str) -> str:
    name = parse_name(text)
    with suppress(dns.exception.DNSException):
        if name and not any(each in name for each in " :@") and dns.name.from_text(name) != dns.name.root:
            return name
    raise InputError("name", f"{text!r} is not a domain name or an IP address", "enter one such as www.example.com")


def _parse_kind(text: str) -> str | None:
    if "." in text:
        raise InputError("type", f"{text!r} is not a record type", "give the name first, and then the type")
    text = text.strip().upper()
    return str(parse_type(text)) if text not in ("", "SOA") else text or None


async def _list_zones(reader: Reader) -> tuple[list[Manifest], bool]:
    """Return the readable Zones, and whether those are all that exist."""
    zones, sees_all = list[Manifest](), False
    try:
        zones, sees_all = await reader.list_objects(ZONES), True
    except Forbidden:
        with suppress(Forbidden):
            zones = [*await reader.list_zones()]
    # Another tenant must not be able to divert a trace by declaring a Zone that is refused.
    accepted = [each["spec"]["domainName"] for each in zones if not is_refused(each)]

    def is_relevant(zone: Manifest) -> bool:
        if not is_refused(zone):
            return True
        domain = zone["spec"]["domainName"]
        if any(is_at_or_below(each, domain) for each in accepted):
            return False
        return zone["metadata"]["namespace"] == reader.namespace or not any(
            is_at_or_below(domain, each) for each in accepted
        )

    return list(filter(is_relevant, zones)), sees_all


def _closest(zones: Sequence[Manifest], name: str) -> list[Manifest]:
    """Return the views of the longest domain that contains a name."""
    containing = [each for each in zones if is_at_or_below(name, each["spec"]["domainName"])]
    longest = max((each["spec"]["domainName"] for each in containing), key=len, default="")
    return [each for each in containing if each["spec"]["domainName"] == longest][:MAX_VIEWS]


async def _list_records(reader: Reader, zones: Sequence[Manifest]) -> tuple[list[Record], list[Step]]:
    try:
        listed = await reader.list_record_sets([ObjectKey.parse(each) for each in zones])
    except Forbidden:
        message = f"you cannot list RecordSets in namespace {reader.namespace}, so owners are not shown"
        return [], [Step(Status.NOTE, message)]
    return await list_records(reader.client, zones, reader.namespace, listed), []


async def _walk(walker: NameWalker, name: str, kind: str | None) -> None:
    try:
        async with asyncio.timeout(TIME_LIMIT_S):
            await walker.trace(name, kind)
    except TimeoutError:
        status = Status.WARNING if walker.answer else Status.UNKNOWN
        walker.log.add(status, f"the trace stopped after {TIME_LIMIT_S:.0f} seconds of waiting for servers")


async def _add_policy_findings(reader: Reader, walkers: Sequence[NameWalker]) -> None:
    """Add what the audit finds in the SPF, DMARC, DKIM and CAA records of the name."""
    checked = [(walker, *each) for walker in walkers if walker.end for each in _list_policies(walker.end)]
    if not checked:
        return
    with suppress(Forbidden):
        findings = await audit_zones(reader)
        for walker, record, status in checked:
            for problem in (each.problem for each in findings if each.record.owner == record.key):
                fix = advise(record, problem.fix)
                walker.log.add(status, f"in {record}, {problem.message}", owner_of(record), fix)


def _list_policies(end: Lookup) -> Iterator[tuple[Record, Status]]:
    """Yield the records that can hold a name's policies, and how serious an error in each is."""
    for record in end.records:
        if record.type in _POLICY_TYPES and record.type in end.answers:
            yield record, Status.PROBLEM
    if end.zone and ("MX" in end.data or "TXT" in end.data) and (dmarc := end.zone.find(f"_dmarc.{end.name}", "TXT")):
        yield dmarc, Status.WARNING


def _conclude(walker: NameWalker, requests: Sequence[RequestedHostname], *, may_be_absent: bool) -> list[Step]:
    """Return the last steps: why a name has no records, or why a source's records may be out of date."""
    pending = [each for each in requests if not each.is_live]
    if (absence := walker.absence) is None:
        # Anyone can request a name that is refused, but only its holder can have it frozen.
        frozen = (each for each in pending if each.state == HostnameState.FROZEN)
        return [
            Step(Status.WARNING, f"{each.hostname} is {each.summary}", each.source, _advise(each)) for each in frozen
        ]
    if may_be_absent:
        return [Step(Status.NOTE, absence.message)]
    if not pending:
        return [absence]
    request = pending[0]
    message = f"{absence.message}, and the request of {request.source} for it is {request.summary}"
    return [replace(absence, message=message, owner=request.source, fix=_advise(request))]


def _advise(request: RequestedHostname) -> str:
    return request.fix[:1].lower() + request.fix[1:].removesuffix(".")


async def _find_uses(reader: Reader, zones: Sequence[Manifest], records: Sequence[Record], address: str) -> list[Use]:
    members: dict[tuple[str, str], list[Record]] = {}
    uses = []
    for record in records:
        key = ObjectKey(*zone_ref_key(record.manifest))
        members.setdefault(key, []).append(record)
        if has_value(record, address):
            uses.append(
                Use(record.fqdn, f"{record.type}{' (disabled)' if record.disabled else ''}", str(key), owner_of(record))
            )

    async def read(zone: Manifest) -> list[ApexRecord]:
        return await read_apex_records(reader.client, zone, members.get(ObjectKey.parse(zone), ()))

    for apex in (each for found in await map_concurrently(read, zones, _CONCURRENT_READS) for each in found):
        if has_value(apex, address):
            uses.append(Use(apex.fqdn, apex.type, str(ObjectKey.parse(apex.zone)), apex.manager))
    return uses
