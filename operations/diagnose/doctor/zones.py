"""Checks for object readiness, name server responses and delegations."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping, Sequence, Set
from datetime import datetime, timedelta
from functools import partial
from typing import Any, Final

import dns.asyncquery
import dns.exception
import dns.message
import dns.rcode
import dns.rdatatype

from controllers.api.condition import AdvisoryType, Reason
from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.probe.address import Address
from controllers.probe.answer import Question
from controllers.probe.client import NetworkDnsClient
from controllers.probe.delegation import Delegation, DelegationResolver, system_resolvers
from controllers.probe.round import Server
from controllers.providers.hosted.served.validate import ExpectedZone, find_problem
from controllers.providers.hosted.servers import live_endpoints, unready_servers
from controllers.registry import REGISTRATIONS
from kube.client import Client
from kube.errors import KubeError, ResourceNotServed
from kube.objects import ObjectKey, ResourceRef
from kube.ratelimit import map_concurrently
from kube.text import pluralize
from kube.timestamp import utc_now
from operations.diagnose.doctor.finding import (
    CheckResult,
    Finding,
    failed,
    from_api_error,
    load_runbook,
    ok,
    skipped,
    warning,
)
from operations.diagnose.zone_servers import SERVER_SERVICE, find_tcp_error, is_example_name, list_server_slices
from operations.read.conditions import get_conditions, pending_reasons
from operations.read.installation import installed_name
from operations.read.name_servers import NOT_CONNECTED, list_name_servers
from operations.read.reader import Reader
from operations.read.scan import scan
from operations.read.store import dnssec_status
from operations.read.views import server_group_of
from zonemodel.hosted_zone import GROUP as HOSTED
from zonemodel.hosted_zone import group_service
from zonemodel.name import ancestors

TIMEOUT_S: Final = 3.0
MAX_REPORTED_OBJECTS: Final = 50
"""Maximum number of objects listed individually for each kind."""
_PRIVATE_DOMAINS: Final = (
    *(".example", ".test", ".internal", ".home.arpa", ".d.f.ip6.arpa", ".10.in-addr.arpa", ".168.192.in-addr.arpa"),
    *(f".{octet}.172.in-addr.arpa" for octet in range(16, 32)),
)
_IDENTITIES: Final = [provider.identity.ref for provider in REGISTRATIONS if provider.identity]
_RECONCILED_RESOURCES: Final = (ZONE_CLASSES, *_IDENTITIES, ZONES, RECORD_SETS)

Object = Mapping[str, Any]


async def check_objects(reader: Reader) -> AsyncIterator[Finding]:
    """Report each object that is not ready, or one OK finding for each healthy kind."""
    for ref in _RECONCILED_RESOURCES:
        try:
            async for finding in _check_kind(reader, ref):
                yield finding
        except ResourceNotServed:
            continue
        except KubeError as error:
            yield from_api_error("objects", ref.plural, error)


async def _check_kind(reader: Reader, ref: ResourceRef) -> AsyncIterator[Finding]:
    total = pending = unhealthy = 0
    async for obj in scan(reader, ref):
        total += 1
        reasons = pending_reasons({**obj, "kind": ref.kind}, plain=True)
        if not reasons:
            problem = _health_problem(obj)
            if problem and unhealthy < MAX_REPORTED_OBJECTS:
                unhealthy += 1
                yield warning("health", f"{ref.plural}/{_name(obj)}", problem, _remedy(ref.plural, obj))
            continue
        pending += 1
        if pending <= MAX_REPORTED_OBJECTS:
            yield failed("objects", f"{ref.plural}/{_name(obj)}", "; ".join(reasons), _remedy(ref.plural, obj))
    if not pending:
        yield ok("objects", ref.plural, f"{pluralize(total, 'object')} ready" if total else "none")
    if (more := pending - MAX_REPORTED_OBJECTS) > 0:
        yield failed("objects", ref.plural, f"{more} more not ready", f"dns-api get {ref.plural} -A")


def _health_problem(obj: Object) -> str | None:
    """Return what a RecordSet's health check has found, unless all is well or the first results are pending."""
    for each in (obj.get("status") or {}).get("conditions") or ():
        is_healthy = each.get("reason") in (Reason.HEALTHY, Reason.HEALTH_CHECK_PENDING)
        if each.get("type") == AdvisoryType.HEALTHY and not is_healthy:
            return f"{each.get('reason')}: {each.get('message')}"
    return None


async def check_servers(client: Client, namespace: str) -> AsyncIterator[Finding]:
    """Check that every ready name server answers for every Programmed hosted Zone of its group."""
    by_group: dict[str, list[ExpectedZone]] = {}
    async for zone in scan(Reader(client, ""), ZONES):
        if _is_programmed_hosted_zone(zone):
            by_group.setdefault(server_group_of(zone), []).append(_expected_zone(zone))
    if not by_group:
        yield skipped("servers", namespace, "no hosted zone is live", "")
    reported = set[Finding]()  # A server that is not connected is found with every group.
    for group, expected in sorted(by_group.items()):
        async for finding in _check_group(client, namespace, group, expected):
            if finding not in reported:
                reported.add(finding)
                yield finding


async def _check_group(
    client: Client, namespace: str, group: str, expected: Sequence[ExpectedZone]
) -> AsyncIterator[Finding]:
    domains = [each.domain for each in expected]
    slices = await list_server_slices(client, namespace, group)
    servers = live_endpoints(slices)
    if not servers:
        selector = f"app.kubernetes.io/component={group_service('server', group)}"
        remedy = f"check the name server pods: dns-api get pods,endpointslices -n {namespace} -l {selector}"
        service = group_service(await installed_name(client, SERVER_SERVICE), group)
        yield failed("servers", f"{namespace}/{service}", "no name server is ready", remedy)
    async for finding in _check_absent_servers(client, namespace, unready_servers(slices)):
        yield finding
    dns_client = NetworkDnsClient()
    for server in servers:
        for address in server.addresses:
            finding = await _check_server(dns_client, server, address, domains)
            yield finding
            if finding.result is CheckResult.OK:
                async for each in _validate_signed_zones(dns_client, server, address, expected):
                    yield each


async def _check_absent_servers(client: Client, namespace: str, unready: Sequence[str]) -> AsyncIterator[Finding]:
    """Report the servers that are not ready, or have a credential but are not registered. Changes do not wait for them."""
    reported = set()
    for server in await list_name_servers(client, namespace):
        if server.state == NOT_CONNECTED:
            reported.add(server.name)
            remedy = f"start it and check that it reaches the API, or run `dns-api name-server delete {server.name}`"
            yield warning(
                "servers", f"{server.name} {server.address}", "not connected, so it may serve old data", remedy
            )
    for name in unready:
        if name not in reported:
            remedy = f"check in the logs of {namespace}/{name} that it reaches the API server"
            yield warning("servers", name, "not ready, so clients that still reach it may get old data", remedy)


def _expected_zone(zone: Object) -> ExpectedZone:
    status = dnssec_status(zone)
    # Only in this phase is the parent known to have the DS records in the status.
    ds = status["ds"] if status.get("phase") == "Secure" else ()
    return ExpectedZone(zone["spec"]["domainName"], is_signed=bool(status.get("keys")), ds=frozenset(ds))


async def _validate_signed_zones(
    dns_client: NetworkDnsClient, server: Server, address: Address, zones: Sequence[ExpectedZone]
) -> AsyncIterator[Finding]:
    """Report the zones that fail validation by this machine's clock, which the manager cannot check for itself."""
    for zone in zones:
        if not zone.is_signed:
            continue
        problem = await find_problem(dns_client, address, zone, utc_now().timestamp())
        if problem is not None:
            remedy = "compare the manager's clock with this machine's, and run `dns-api dnssec status -A`"
            yield failed("servers", f"{server.name} {address}", f"{zone.domain} fails validation: {problem}", remedy)


async def check_dnssec(reader: Reader) -> AsyncIterator[Finding]:
    """Check the keys, signatures and DS records of signed Zones, and the delegations of their hosted children."""
    zones = [each async for each in scan(reader, ZONES)]
    hosted = {
        (server_group_of(each), each["spec"]["domainName"]): each for each in zones if _is_programmed_hosted_zone(each)
    }
    cuts = None
    for zone in filter(dnssec_status, zones):
        yield evaluate_dnssec(_name(zone), dnssec_status(zone), utc_now())
    for (group, domain), zone in hosted.items():
        parent = next((name for name in ancestors(domain) if (group, name) in hosted), None)
        if parent is None or not dnssec_status(hosted[group, parent]):
            continue
        if cuts is None:
            cuts = {
                (unit["spec"]["zone"]["ref"]["namespace"], unit["spec"]["zone"]["ref"]["name"], item["name"])
                async for unit in scan(reader, ZONE_UNITS, page_items=2)  # A ZoneUnit can have over a megabyte.
                for item in unit["spec"].get("recordSets", ())
                if item["type"] == "NS"
            }
        name = domain.removesuffix(f".{parent}")
        if cuts.isdisjoint((*ObjectKey.parse(hosted[group, parent]), each) for each in (name, *ancestors(name))):
            remedy = f"create an NS RecordSet for {name} in Zone {_name(hosted[group, parent])}"
            yield failed("dnssec", _name(zone), f"the signed zone {parent} does not delegate it", remedy)


def evaluate_dnssec(name: str, status: Object, now: datetime) -> Finding:
    """Evaluate a Zone's DNSSEC status."""
    phase, expiry = status["phase"], status.get("signaturesExpire")
    if phase == "Error":
        return failed("dnssec", name, "signing needs attention", status["nextAction"])
    if expiry and (left := datetime.fromisoformat(expiry) - now) < timedelta(days=7):
        report = warning if left > timedelta() else failed
        return report(
            "dnssec",
            name,
            f"signatures are valid only until {expiry}",
            "check the manager and dnssec.signatureValidity",
        )
    if jump := status.get("clockWarning"):
        return warning("dnssec", name, jump, "check that the manager's clock is right now")
    if phase in ("WaitingForDS", "Disabling"):
        return warning("dnssec", name, "waiting for the parent zone", status["nextAction"])
    return ok("dnssec", name, f"{phase}; signatures are valid until {expiry}")


async def check_delegations(reader: Reader) -> AsyncIterator[Finding]:
    """Check that each Zone is delegated to its `status.nameServers`."""
    resolver = DelegationResolver(NetworkDnsClient(), system_resolvers(), TIMEOUT_S)
    zones = [each async for each in scan(reader, ZONES) if _is_delegable(each)]
    domains = {each["spec"]["domainName"] for each in zones}
    for found in await map_concurrently(partial(_check_delegation, resolver, domains), zones, 8):
        yield found


def _is_delegable(zone: Object) -> bool:
    return bool((zone.get("status") or {}).get("nameServers")) and not zone["spec"].get("catalog")


async def _check_delegation(resolver: DelegationResolver, domains: Set[str], zone: Object) -> Finding:
    domain = zone["spec"]["domainName"]
    expected = {str(each).rstrip(".").lower() for each in zone["status"]["nameServers"]}
    found = await resolver.discover(domain)
    finding = evaluate_delegation(domain, expected, found)
    has_own_parent = not domains.isdisjoint(ancestors(domain))
    if has_own_parent or not is_private_zone(domain, server_group_of(zone), expected, found):
        return finding
    message = finding.message if finding.result is CheckResult.SKIPPED else "a private zone needs no delegation"
    return skipped(finding.check, domain, message, "")


def is_private_zone(domain: str, server_group: str, expected: Set[str], found: Delegation) -> bool:
    """Return whether a zone is not delegated to its servers, and nobody could or should change that."""
    names = {each.name.rstrip(".").lower() for each in found.servers}
    if names & expected:
        return False
    if server_group or is_example_name(domain):
        return True
    if f".{domain}".endswith(_PRIVATE_DOMAINS):  # Some lead to empty zones (RFC 6303 and RFC 7534).
        return all(each in ("localhost", domain) or each.endswith(".iana.org") for each in names)
    # The top-level domain does not exist, as with lan or corp.
    return not names and any("of the root delegates" in each for each in found.errors)


def evaluate_delegation(domain: str, expected: Set[str], found: Delegation) -> Finding:
    """Compare a discovered delegation with the expected name servers."""
    labels = ("delegation", domain)
    names = {each.name.rstrip(".").lower() for each in found.servers}
    listed = ", ".join(sorted(expected))
    remedy = f"set the NS records for {domain} in the parent zone to {listed}"
    if not names and any("no resolver" in each for each in found.errors):
        return skipped(*labels, "; ".join(found.errors), "rerun from a host that can query public DNS")
    if not names:
        return warning(*labels, "; ".join(found.errors) or "the parent zone has no delegation", remedy)
    if missing := expected - names:
        return warning(*labels, f"the delegation is missing {', '.join(sorted(missing))}", remedy)
    if unexpected := names - expected:
        return warning(
            *labels, f"the delegation includes unexpected name servers: {', '.join(sorted(unexpected))}", remedy
        )
    if found.errors:
        hint = "check that the parent zone and the Zone list the same name servers, and that each one is reachable"
        return warning(*labels, "; ".join(found.errors), hint)
    return ok(*labels, f"delegated to {listed}")


async def _check_server(
    dns_client: NetworkDnsClient, server: Server, address: Address, domains: Sequence[str]
) -> Finding:
    """Query one server for the SOA of every zone, stopping at the first unanswered query."""
    labels = ("servers", f"{server.name} {address}")
    unserved, count = [], 0
    for domain in domains:
        reply = await dns_client.query(address, Question(domain, dns.rdatatype.SOA), TIMEOUT_S)
        if not isinstance(reply, dns.message.Message):
            remedy = f"check that the server is running and reachable over UDP and TCP: dns-api query -s {address} {domain} SOA"
            outcome = reply.outcome.value
            unroutable = outcome == "unroutable"
            return Finding(
                *labels, CheckResult.SKIPPED if unroutable else CheckResult.FAILED, f"{domain}: {outcome}", remedy
            )
        if reply.rcode() != dns.rcode.NOERROR or not reply.answer:
            unserved.append(f"{domain} ({dns.rcode.to_text(reply.rcode())})")
        count += 1
    if unserved:
        remedy = f"run `dns-api describe zone` for that domain and check the logs of {server.name}"
        return failed(*labels, f"does not serve {', '.join(unserved)}", remedy)
    if error := await find_tcp_error(address, domains[0]):
        remedy = "allow both TCP and UDP in load balancers and network policies"
        return failed(*labels, f"answers over UDP but not over TCP: {error}", remedy)
    return ok(*labels, f"serves {pluralize(count, 'zone')}")


def _is_programmed_hosted_zone(zone: Object) -> bool:
    return zone["spec"]["provider"]["name"] == HOSTED and not pending_reasons({**zone, "kind": ZONES.kind})


def _name(obj: Object) -> str:
    metadata = obj["metadata"]
    return f"{metadata['namespace']}/{metadata['name']}" if metadata.get("namespace") else str(metadata["name"])


def _remedy(plural: str, obj: Object) -> str:
    metadata = obj["metadata"]
    scope = f"-n {metadata['namespace']} " if metadata.get("namespace") else ""
    runbook = load_runbook()
    reasons = (each.get("reason", "") for each in get_conditions(obj) if each.get("status") != "True")
    action = next((f"{runbook[each][1]} " for each in reasons if each in runbook), "")
    return f"{action}For details, run `dns-api describe {scope}{plural} {metadata['name']}`."
