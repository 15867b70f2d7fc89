"""Are zones well: what objects wait for, whether each live name server answers for each zone, and whether the zone above leads there.

Owns these questions. Sends queries only, and asks nobody but the cluster's name servers and, for delegations, the public ones.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence, Set
from typing import Any, Final

import dns.asyncquery
import dns.exception
import dns.message
import dns.rcode
import dns.rdatatype

from cli.api.conditions import pending_reasons
from cli.doctor.finding import CheckResult, Finding, failed, from_api_error, ok, skipped, warning
from cli.verify import SERVER_SELECTOR, SERVER_SERVICE, list_ready_servers
from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.probe.address import Address
from controllers.probe.answer import Question
from controllers.probe.client import NetworkDnsClient
from controllers.probe.delegation import Delegation, DelegationResolver, system_resolvers
from controllers.probe.round import Server
from controllers.registry import REGISTRATIONS
from kube.client import Client
from kube.errors import KubeError, ResourceNotServed
from kube.text import pluralize
from zonemodel.hosted_zone import GROUP as HOSTED

TIMEOUT_S: Final = 3.0
MAX_REPORTED_OBJECTS: Final = 50
"""Objects of a kind that are told one by one."""
_IDENTITIES: Final = [provider.identity.ref for provider in REGISTRATIONS if provider.identity]
_RECONCILED_RESOURCES: Final = (ZONE_CLASSES, *_IDENTITIES, ZONES, RECORD_SETS)

Object = Mapping[str, Any]


async def check_objects(client: Client) -> AsyncIterator[Finding]:
    """Yield what waits for something, with the reason; one line for a kind in which all is well."""
    for ref in _RECONCILED_RESOURCES:
        try:
            items = (await client.list(ref)).items
        except ResourceNotServed:
            continue
        except KubeError as error:
            yield from_api_error("objects", ref.plural, error)
            continue
        waiting = [(item, reasons) for item in items if (reasons := pending_reasons({**item, "kind": ref.kind}))]
        if not waiting:
            yield ok("objects", ref.plural, f"{pluralize(len(items), 'object')}, nothing wrong" if items else "none")
        for obj, reasons in waiting[:MAX_REPORTED_OBJECTS]:
            yield failed("objects", f"{ref.plural}/{_name(obj)}", "; ".join(reasons), _remedy(ref.plural, obj))
        if (more := len(waiting) - MAX_REPORTED_OBJECTS) > 0:
            yield failed("objects", ref.plural, f"{more} more wait", f"dns-api get {ref.plural} -A")


async def check_servers(client: Client, namespace: str) -> AsyncIterator[Finding]:
    """Yield whether each live name server answers for each hosted zone that is said to be served."""
    zones = [each for each in (await client.list(ZONES)).items if _is_programmed_hosted_zone(each)]
    if not zones:
        yield skipped("servers", namespace, "there is no hosted Zone that is Programmed", "")
        return
    servers = await list_ready_servers(client, namespace)
    if not servers:
        remedy = f"see the name servers' pods: kubectl -n {namespace} get pods,endpointslices -l {SERVER_SELECTOR}"
        yield failed("servers", f"{namespace}/{SERVER_SERVICE}", "no name server is ready", remedy)
    exchange = NetworkDnsClient()
    for server in servers:
        for address in server.addresses:
            yield await _check_server(exchange, server, address, [each["spec"]["domainName"] for each in zones])


async def check_delegations(client: Client) -> AsyncIterator[Finding]:
    """Yield whether the zone above each Zone leads to the name servers that the Zone has."""
    resolver = DelegationResolver(NetworkDnsClient(), system_resolvers(), TIMEOUT_S)
    zones = [each for each in (await client.list(ZONES)).items if (each.get("status") or {}).get("nameServers")]
    semaphore = asyncio.Semaphore(8)

    async def check_one(zone: Object) -> Finding:
        async with semaphore:
            return await _check_delegation(resolver, zone)

    for found in await asyncio.gather(*(check_one(each) for each in zones)):
        yield found


async def _check_delegation(resolver: DelegationResolver, zone: Object) -> Finding:
    domain = zone["spec"]["domainName"]
    expected = {str(each).rstrip(".").lower() for each in zone["status"]["nameServers"]}
    return evaluate_delegation(domain, expected, await resolver.discover(domain))


def evaluate_delegation(domain: str, expected: Set[str], found: Delegation) -> Finding:
    """Say whether the way that was found leads to the name servers of the Zone, and to no others."""
    about = ("delegation", domain)
    names = {each.name.rstrip(".").lower() for each in found.servers}
    listed = ", ".join(sorted(expected))
    remedy = f"have whoever runs the zone above name {listed} as name servers (NS) of {domain}"
    if not names and any("no resolver" in each for each in found.errors):
        return skipped(*about, "; ".join(found.errors), "run it where public DNS can be asked")
    if not names:
        return warning(*about, "; ".join(found.errors) or "the zone above does not lead here", remedy)
    if missing := expected - names:
        return warning(*about, f"the zone above does not name {', '.join(sorted(missing))}", remedy)
    if unexpected := names - expected:
        return warning(*about, f"{', '.join(sorted(unexpected))} are named as well, and are not of this Zone", remedy)
    if found.errors:
        hint = (
            "have the zone above and the Zone name the same name servers, and see that each of them answers from here"
        )
        return warning(*about, "; ".join(found.errors), hint)
    return ok(*about, f"the zone above names {listed}")


async def _check_server(
    exchange: NetworkDnsClient, server: Server, address: Address, domains: Sequence[str]
) -> Finding:
    """Ask one server for the SOA of every zone; the first silence ends it."""
    about = ("servers", f"{server.name} {address}")
    wrong, count = [], 0
    for domain in domains:
        reply = await exchange.query(address, Question(domain, dns.rdatatype.SOA), TIMEOUT_S)
        if not isinstance(reply, dns.message.Message):
            remedy = f"see that it runs and that the network lets UDP and TCP through from here: dns-api query -s {address} {domain} SOA"
            outcome = reply.outcome.value
            unroutable = outcome == "unroutable"
            return Finding(
                *about, CheckResult.SKIPPED if unroutable else CheckResult.FAILED, f"{domain}: {outcome}", remedy
            )
        if reply.rcode() != dns.rcode.NOERROR or not reply.answer:
            wrong.append(f"{domain} ({dns.rcode.to_text(reply.rcode())})")
        count += 1
    if wrong:
        remedy = (
            f"dns-api describe zone of that domain; the server {server.name} tells in its log why it does not serve it"
        )
        return failed(*about, f"it does not answer for {', '.join(wrong)}", remedy)
    if error := await _check_tcp(address, domains[0]):
        remedy = "let TCP through as well as UDP: load balancers and network policies often take one of them only"
        return failed(*about, f"it answers over UDP, and not over TCP: {error}", remedy)
    return ok(*about, f"it answers for {pluralize(count, 'zone')}")


async def _check_tcp(address: Address, domain: str) -> str:
    """Return why a server does not answer over TCP, nothing when it does."""
    query = dns.message.make_query(domain, dns.rdatatype.SOA)
    try:
        await dns.asyncquery.tcp(query, address.host, TIMEOUT_S, address.port)
    except (OSError, EOFError, dns.exception.DNSException) as error:
        return (error.strerror if isinstance(error, OSError) else None) or str(error) or "no answer in time"
    return ""


def _is_programmed_hosted_zone(zone: Object) -> bool:
    return zone["spec"]["provider"]["name"] == HOSTED and not pending_reasons({**zone, "kind": ZONES.kind})


def _name(obj: Object) -> str:
    metadata = obj["metadata"]
    return f"{metadata['namespace']}/{metadata['name']}" if metadata.get("namespace") else str(metadata["name"])


def _remedy(plural: str, obj: Object) -> str:
    metadata = obj["metadata"]
    scope = f"-n {metadata['namespace']} " if metadata.get("namespace") else ""
    return (
        f"dns-api describe {scope}{plural} {metadata['name']}; docs/reference/conditions.md says what each reason means"
    )
