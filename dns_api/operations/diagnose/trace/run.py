"""Tracing a name or an address in every view that the user can read."""

import asyncio
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from ipaddress import ip_address
from typing import Final

import dns.exception
import dns.name

from controllers.api.condition import Reason
from controllers.api.endpoint import HostnameState
from controllers.audit.findings import AuditFinding
from controllers.probe.address import Address
from dns_api.operations.diagnose.audit import audit_names
from dns_api.operations.diagnose.directory import Directory, owner_of
from dns_api.operations.diagnose.finding import Finding, Status
from dns_api.operations.diagnose.observation import Lookup
from dns_api.operations.diagnose.observer import Observer
from dns_api.operations.diagnose.rules.clients import RESOLVER_AGREES, RESOLVER_DIFFERS
from dns_api.operations.diagnose.trace.known import KnownZones, RecordReader
from dns_api.operations.diagnose.trace.names import NameWalker
from dns_api.operations.diagnose.trace.result import Path, Trace, Use
from dns_api.operations.diagnose.trace.sources import find_decisions, find_requests
from dns_api.operations.diagnose.trace.walk import Walk, summarize_walk
from dns_api.operations.input.values import InputError, parse_name, parse_type
from dns_api.operations.output.progress import ProgressCallback, ignore_progress
from dns_api.operations.read.apex import list_apex_records
from dns_api.operations.read.hostnames import RequestedHostname, list_endpoints
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.search import has_value
from dns_api.operations.read.store import Record, get_zone
from dns_api.operations.read.switches import explain_disabled_provider
from lib.base.text import format_list
from lib.kube.errors import Forbidden
from lib.zonemodel.audit import Cause
from lib.zonemodel.classless import classless_name
from lib.zonemodel.name import is_at_or_below
from server.service import NAMESPACE

TIME_LIMIT_S: Final = 30.0
MAX_VIEWS: Final = 8
_POLICY_TYPES: Final = ("TXT", "CAA")
_DEAD_ENDS: Final = (Cause.TARGET_MISSING, Cause.LOOP)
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
    """

    text: str
    kind: str = ""
    zone: str | None = None
    resolvers: Sequence[Address] = ()
    system_namespace: str = NAMESPACE


async def trace_name(
    reader: Reader,
    request: TraceRequest,
    on_progress: ProgressCallback = ignore_progress,
    *,
    read_records: RecordReader | None = None,
) -> Trace:
    """Trace a name. The queries end within TIME_LIMIT_S. Raises InputError, or KubeError other than Forbidden."""
    text, usual_kind = _extract_host(request.text.strip())
    address, name = _parse_address(text), _parse_name(text)
    kind = _parse_kind(request.kind or usual_kind)
    observer = await Observer.open(
        reader, request.system_namespace, (), (), resolvers=request.resolvers, on_progress=on_progress
    )
    known = KnownZones(reader, observer, read_records)
    if request.zone:
        await known.add([await get_zone(reader.client, request.zone, reader.namespace, partial=True)])
    # Any zone can use an address or have a short name. What a confined user may see depends on all their zones.
    if address or "." not in name or observer.client.is_confined:
        await known.read_all()
    await known.read_path(name)
    name, views = _choose_views(request, known.zones, name, address)
    if views == [None] and "." not in name:
        _reject_short_name(name, known.records)

    walks = await asyncio.gather(*(_walk(known, view, name, kind) for view in views))
    walks = await _add_policy_findings(reader, walks)
    walks = [await _add_declared_faults(reader, each, name, kind) for each in walks]
    walks = [await _note_disabled_provider(reader, each) for each in walks]
    walks = _excuse_other_views(walks)
    if len(walks) == 1:
        walks = [_note_other_views(walks[0], observer.directory, name, kind)]

    endpoints = await list_endpoints(reader, name)
    requests = find_requests(endpoints, name)
    # A name is often meant for one view only, and an address needs no reverse record.
    may_be_absent = address is not None or any(each.answer for each in walks)
    paths = [_build_path(each, known.notes, requests, may_be_absent=may_be_absent) for each in walks]
    uses = await _find_uses(reader, known.zones, known.records, address) if address else None
    return Trace(address or name, paths, find_decisions(endpoints, name), uses, requests)


def _choose_views(
    request: TraceRequest, zones: Sequence[StoredZone], name: str, address: str | None
) -> tuple[str, Sequence[StoredZone | None]]:
    """Return the name at which to start, and the Zones to trace it in. None stands for the DNS outside all Zones."""
    candidates = zones[:1] if request.zone else zones
    if address:
        name = _find_reverse_name(address, name, candidates)
    views = _closest(candidates, name)
    if views or address:
        return name, views
    if request.zone:
        raise InputError("name", f"{name} is outside the zone {zones[0].domain}", "give the full name")
    return name, [None]


def _find_reverse_name(address: str, usual_name: str, zones: Sequence[StoredZone]) -> str:
    """Return the name at which to start. That is a name in an RFC 2317 zone if its parent is not one of `zones`."""
    if _closest(zones, usual_name):
        return usual_name
    for zone in zones:
        if name := classless_name(address, zone.domain):
            return name
    return usual_name


def _build_path(
    walk: Walk, notes: Sequence[Finding], requests: Sequence[RequestedHostname], *, may_be_absent: bool
) -> Path:
    steps = [*notes, *walk.findings, *_conclude(walk, requests, may_be_absent=may_be_absent)]
    title = str(walk.view.key) if walk.view else ""
    return Path(title, steps, walk.answer, walk.forwarding, lacks_name=walk.absence is not None)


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


def _excuse_other_views(walks: list[Walk]) -> list[Walk]:
    """A resolver uses only one view. If it has the answer of one, it is right to differ from the others."""
    if not any(finding.cause == RESOLVER_AGREES for walk in walks for finding in walk.findings):
        return walks
    note = Finding(Status.NOTE, "the resolver has another answer, because it does not use this view")
    return [
        replace(walk, findings=[note if each.cause == RESOLVER_DIFFERS else each for each in walk.findings])
        for walk in walks
    ]


def _note_other_views(walk: Walk, directory: Directory, name: str, kind: str | None) -> Walk:
    """Name the view that has a missing name, because it may be kept out of the traced one on purpose."""
    if walk.view is None or (absence := walk.absence) is None:
        return walk
    for view in directory.views_of(walk.view.domain):
        has_name = any(kind in (None, each.type) for each in view.published(name))
        if has_name and view.key != walk.view.key:
            message = f"{absence.message} in this view, only in Zone {view.key}"
            return replace(
                walk, absence=replace(absence, message=message, fix=f"if these clients need it, {absence.fix}")
            )
    return walk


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


def _closest(zones: Sequence[StoredZone], name: str) -> list[StoredZone]:
    """Return the views of the longest domain that contains a name."""
    containing = [each for each in zones if is_at_or_below(name, each.domain)]
    longest = max((each.domain for each in containing), key=len, default="")
    return [each for each in containing if each.domain == longest][:MAX_VIEWS]


async def _walk(known: KnownZones, view: StoredZone | None, name: str, kind: str | None) -> Walk:
    walker = NameWalker(known, view, name)
    with suppress(TimeoutError):
        async with asyncio.timeout(TIME_LIMIT_S) as limit:
            await walker.walk(kind)
    walk = summarize_walk(view, walker.observations, kind)
    if not limit.expired():
        return walk
    status = Status.WARNING if walk.answer else Status.UNKNOWN
    return walk.with_findings(
        Finding(status, f"the trace stopped after {TIME_LIMIT_S:.0f} seconds of waiting for servers")
    )


async def _note_disabled_provider(reader: Reader, walk: Walk) -> Walk:
    if walk.view and (problem := await explain_disabled_provider(reader.client, walk.view.spec.provider.name)):
        return walk.with_findings(Finding(Status.WARNING, f"changes are not published, because {problem}"))
    return walk


async def _add_declared_faults(reader: Reader, walk: Walk, name: str, kind: str | None) -> Walk:
    """Report a missing target or a loop from the records alone, if no server could be asked, as for a token's user."""
    is_explained = walk.answer or walk.absence or any(each.status is Status.PROBLEM for each in walk.findings)
    if is_explained or walk.view is None:
        return walk
    with suppress(Forbidden):
        for each in await audit_names(reader, [name]):
            record, problem = each.record, each.problem
            if each.zone == walk.view.key and problem.cause in _DEAD_ENDS and record.type in (kind, "CNAME"):
                message = f"in {record.name} {record.type}, {problem.message}"
                return walk.with_findings(Finding(Status.PROBLEM, message, f"RecordSet {record.owner}", problem.fix))
    return walk


async def _add_policy_findings(reader: Reader, walks: Sequence[Walk]) -> list[Walk]:
    """Add what the audit finds in the SPF, DMARC, DKIM and CAA records of the name."""
    audited: list[AuditFinding] = []
    if names := {record.fqdn for each in walks if each.end for record, _ in _list_policies(each.end)}:
        with suppress(Forbidden):
            audited = await audit_names(reader, names)
    return [each.with_findings(*_check_policies(each.end, audited)) if each.end else each for each in walks]


def _check_policies(end: Lookup, audited: Sequence[AuditFinding]) -> Iterator[Finding]:
    for record, status in _list_policies(end):
        for problem in (each.problem for each in audited if each.record.owner == record.key):
            yield Finding(status, f"in {record}, {problem.message}", owner_of(record), problem.fix)


def _list_policies(end: Lookup) -> Iterator[tuple[Record, Status]]:
    """Yield the records that can hold a name's policies, and how serious an error in each is."""
    for record in end.records:
        if record.type in _POLICY_TYPES and record.type in end.answers:
            yield record, Status.PROBLEM
    if end.zone and ("MX" in end.data or "TXT" in end.data) and (dmarc := end.zone.find(f"_dmarc.{end.name}", "TXT")):
        yield dmarc, Status.WARNING


def _conclude(walk: Walk, requests: Sequence[RequestedHostname], *, may_be_absent: bool) -> list[Finding]:
    """Return the last steps: why a name has no records, or why a source's records may be out of date."""
    pending = [each for each in requests if not each.is_live]
    for each in pending:
        if each.reason == Reason.TUNNEL_NOT_PROXIED:  # The records are published, but cannot work.
            return [Finding(Status.PROBLEM, f"{each.hostname} is {each.summary}", each.source, _advise(each))]
    if (absence := walk.absence) is None:
        # Anyone can request a name that is refused, but only its holder can have it frozen.
        frozen = (each for each in pending if each.state == HostnameState.FROZEN)
        return [
            Finding(Status.WARNING, f"{each.hostname} is {each.summary}", each.source, _advise(each)) for each in frozen
        ]
    if may_be_absent:
        return [Finding(Status.NOTE, absence.message)]
    if not pending:
        return [absence]
    request = min(pending, key=lambda each: each.is_left_out)
    message = f"{absence.message}, and the request of {request.source} for it is {request.summary}"
    return [replace(absence, message=message, owner=request.source, fix=_advise(request))]


def _advise(request: RequestedHostname) -> str:
    return request.fix[:1].lower() + request.fix[1:].removesuffix(".")


async def _find_uses(reader: Reader, zones: Sequence[StoredZone], records: Sequence[Record], address: str) -> list[Use]:
    uses = []
    for record in records:
        if has_value(record, address):
            kind = f"{record.type} (disabled)" if record.disabled else str(record.type)
            uses.append(Use(record.fqdn, kind, str(record.zone_key), owner_of(record)))
    for apex in await list_apex_records(reader.client, zones, records):
        if has_value(apex, address):
            uses.append(Use(apex.fqdn, apex.type, str(apex.zone.key), apex.manager))
    return uses
