"""Rules for what a resolver or forwarder gives its clients."""

from collections.abc import Iterator, Sequence
from typing import Final

from controllers.api.group import CHANGED_BY_ANNOTATION
from controllers.probe.address import Address
from controllers.probe.answer import Answer, AnswerKind
from controllers.providers.external.comparison import format_values
from dns_api.operations.diagnose.directory import advise
from dns_api.operations.diagnose.expectation import Match, expect_answers
from dns_api.operations.diagnose.finding import Finding, Status
from dns_api.operations.diagnose.observation import ClientAnswers, Lookup
from dns_api.operations.diagnose.rules.answers import summarize
from dns_api.operations.input.routing import routing_of
from dns_api.operations.read.apex import is_hosted
from lib.base.private import is_private_address
from lib.zonemodel.chain import ADDRESS_TYPES

RESOLVER_AGREES: Final = "ResolverAgrees"
RESOLVER_DIFFERS: Final = "ResolverDiffers"


def resolver_agrees_with_servers(seen: ClientAnswers) -> Iterator[Finding]:
    if seen.resolved is None:
        for resolver in seen.chosen_resolvers:
            fix = "check that it runs and listens there (`interface` in Unbound, `listen-address` in dnsmasq)"
            yield Finding(Status.PROBLEM, f"the resolver {resolver} does not reply", fix=fix)
        return
    resolver, answer = seen.resolved
    message = f"the resolver {resolver} answers {format_values(answer.values) or summarize({seen.kind: answer})}"
    if _is_expected(seen, answer):
        message = f"the resolver {resolver} answers {seen.kind} {format_values(answer.values)}"
        yield Finding(Status.OK, message, cause=RESOLVER_AGREES)
    elif _stops_early(answer, seen.chain.lookups[0]):
        yield from _report_unfinished_chain(resolver, answer, seen)
    elif seen.chosen_resolvers and not answer.values:
        # The user says that clients use this resolver. This machine's own resolver need not know the zone.
        yield Finding(Status.PROBLEM, f"{message}, so its clients get no answer", fix=_advise_resolver(seen, answer))
    elif seen.chosen_resolvers:
        message = f"the clients of the resolver {resolver} still get {seen.kind} {format_values(answer.values)}"
        fix = f"wait for its cache to expire, or {_advise_resolver(seen, answer)}"
        yield Finding(Status.WARNING, message + _describe_latest_change(seen), fix=fix, cause=RESOLVER_DIFFERS)
    elif seen.authority.is_delegated and not seen.has_views:
        fix = "wait for its cache to expire or flush it, and check its forwarding and DNSSEC settings"
        yield Finding(Status.WARNING, message, fix=fix)
    else:
        yield Finding(Status.NOTE, f"{message}, so it has an old answer or does not use this zone")


def _describe_latest_change(seen: ClientAnswers) -> str:
    """Say when and by whom the answer was last edited, which tells how old the resolver's answer is."""
    record = seen.chain.end.find(seen.kind)
    if record is None:
        return ""
    edits = (
        each for each in record.manifest["metadata"].get("managedFields") or () if "f:spec" in each.get("fieldsV1", ())
    )
    latest = max(edits, key=lambda each: each.get("time", ""), default=None)
    if latest is None or "time" not in latest:
        return ""
    author = record.meta.annotations.get(CHANGED_BY_ANNOTATION) or latest.get("manager")
    return f", although {author} changed the record at {latest['time']}"


def forwarder_gets_whole_chain(seen: ClientAnswers) -> Iterator[Finding]:
    lookups = seen.chain.lookups
    unfinished = next((each for each in seen.forwarded if _stops_early(each, lookups[0])), None)
    if unfinished is not None and needs_forwarding(seen):
        message = f"a forwarder such as dnsmasq or CoreDNS gets only a CNAME to {unfinished.chain[-1]}, and does not follow it"
        yield Finding(Status.WARNING, message, fix=_advise_forwarder(lookups))


def needs_forwarding(seen: ClientAnswers) -> bool:
    """Return whether neither a delegation nor the resolver's present settings lead clients to the zone."""
    if seen.authority.is_delegated:
        return False
    if seen.resolved is None:
        return True
    _, answer = seen.resolved
    return not _is_expected(seen, answer) and not _stops_early(answer, seen.chain.lookups[0])


def _is_expected(seen: ClientAnswers, answer: Answer) -> bool:
    is_fixed = all(map(_has_fixed_values, seen.chain.lookups))
    return answer.values == seen.chain.end.data[seen.kind] if is_fixed else bool(answer.values)


def _has_fixed_values(lookup: Lookup) -> bool:
    """Return whether every client gets the same answer for a name. With routing, each may get other values."""
    zone = lookup.zone
    if zone is None or not lookup.records or any(routing_of(each.manifest["spec"]) for each in lookup.records):
        return False
    return all(expect_answers(each, zone).match is not Match.NONE for each in lookup.records)


def _advise_resolver(seen: ClientAnswers, answer: Answer) -> str:
    """Name the settings that make a resolver pass on the zone's answer. The kind of its reply suggests the cause."""
    zone = seen.authority
    servers = "the view that its clients should get" if seen.has_views else zone.forwarding_address
    forward = f"flush its cache, and check that it forwards {zone} to {servers}"
    if answer.rcode == "REFUSED":
        return f"allow its clients (`access-control: NETWORK allow` in Unbound), {forward}"
    if answer.outcome is AnswerKind.FAILED:
        return f"if it validates DNSSEC, set `domain-insecure: {zone}` in Unbound; otherwise {forward}"
    if answer.outcome is AnswerKind.NO_DATA and seen.kind in ADDRESS_TYPES:
        return f"{_advise_private_addresses(seen)}; otherwise {forward}"
    # Resolvers deny the names in home.arpa and in private reverse zones without asking any server (RFC 6303).
    settings = f"`local-zone: {zone} transparent` in Unbound, or `server=/{zone}/ADDRESS` in dnsmasq"
    return f"{forward}; if it answers for that zone itself, set {settings}"


def _advise_private_addresses(seen: ClientAnswers) -> str:
    # After a CNAME, Unbound checks the name that has the address, and dnsmasq checks the name in the question.
    end = seen.chain.end.authority or seen.chain.end.name
    settings = f"`private-domain: {end}` in Unbound, or `rebind-domain-ok=/{seen.authority}/` in dnsmasq"
    return f"if it removes private addresses, set {settings}"


def _report_unfinished_chain(resolver: Address, answer: Answer, seen: ClientAnswers) -> Iterator[Finding]:
    """Report a resolver whose clients get the CNAME, but not the records at its end."""
    chain, kind, last = seen.chain.lookups, seen.kind, answer.chain[-1]
    message = f"the resolver {resolver} answers {chain[0].name} with a CNAME to {last} but no {kind} record"
    if answer.rcode == "NXDOMAIN":
        fix = f"have it forward the zone of {last} too, or flush its cache"
        yield Finding(Status.PROBLEM, f"{message}, because it does not find that name", fix=fix)
        return
    if _servers_send_whole_chain(seen):
        yield Finding(Status.PROBLEM, message, fix=f"{_advise_private_addresses(seen)}; otherwise flush its cache")
        return
    message += ", as a forwarder such as dnsmasq or CoreDNS does, which does not follow CNAMEs"
    fix = _advise_forwarder(chain)
    if kind in ADDRESS_TYPES and any(map(is_private_address, seen.chain.end.data[kind])):
        fix += f"; {_advise_private_addresses(seen)}"
    yield Finding(Status.PROBLEM, message, fix=fix)


def _servers_send_whole_chain(seen: ClientAnswers) -> bool:
    if seen.forwarded and all(each.values for each in seen.forwarded):
        return True
    return all(each.authority == seen.authority for each in seen.chain.lookups)


def _stops_early(answer: Answer, start: Lookup) -> bool:
    """Return whether an answer has the CNAME that the servers have at `start`, but no records at the end of the chain."""
    return answer.outcome is AnswerKind.ALIAS and not answer.values and answer.chain[0] == start.target


def _advise_forwarder(chain: Sequence[Lookup]) -> str:
    """Say how to get the end of a chain into the answer that a forwarder receives."""
    first = chain[0]
    if first.zone is None or not is_hosted(first.zone.zone):
        return "use a recursive resolver for this zone, or replace the CNAME with addresses"
    record = first.find("CNAME")
    if record is None or not set(chain[-1].data) & set(ADDRESS_TYPES):
        return "use a recursive resolver for this zone"
    if record.is_for_source:
        return "publish an alias instead, with the annotation external-dns.kubernetes.io/alias=true on its source"
    command = first.zone.command("set", record.fqdn, "ALIAS", f"{first.target}.")
    return advise(record, f"replace the CNAME with an alias: {command}")
