"""Rules for the parent's NS and glue records, and the advice for repairing them."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import chain
from typing import Final

from controllers.api.condition import AdvisoryType
from controllers.api.zone_tree import Servers, are_private_servers, find_local_address, is_visible
from controllers.probe.address import DNS_PORT, Address
from controllers.probe.answer import is_within
from dns_api.operations.diagnose.directory import ZoneRecords, advise
from dns_api.operations.diagnose.finding import Finding, Origin, Status
from dns_api.operations.diagnose.observation import Authority, Referral, ZoneObservation
from dns_api.operations.diagnose.zone_servers import Verdict, is_example_name, published_names
from dns_api.operations.read.conditions import pending_reasons
from dns_api.operations.read.objects import StoredZone, parse_conditions, servers_of
from dns_api.operations.read.store import ObjectStatus, describe_delegation
from dns_api.operations.read.views import server_group_of
from lib.base.text import format_list

MAX_LISTED: Final = 4
_PRIVATE_DOMAINS: Final = (
    *(".example", ".test", ".internal", ".home.arpa", ".d.f.ip6.arpa", ".10.in-addr.arpa", ".168.192.in-addr.arpa"),
    *(f".{octet}.172.in-addr.arpa" for octet in range(16, 32)),
)


def _report(seen: ZoneObservation, status: Status, message: str, owner: str = "", fix: str = "") -> Finding:
    is_at_registrar = status is Status.PROBLEM and seen.parent is not None and seen.parent.records is None
    origin = Origin.OUTSIDE if is_at_registrar else None
    return Finding(status, message, owner, fix, check="delegation", subject=seen.domain, origin=origin)


def parent_answers(seen: ZoneObservation) -> Iterator[Finding]:
    if seen.is_served and seen.referral is None and not seen.is_private:
        reason = f"no server of {seen.parent} answered for it" if seen.parent else "no parent zone was found"
        yield _report(seen, Status.NOTE, f"the delegation of {seen.domain} was not checked, because {reason}")
        if seen.parent and (record := seen.parent.find_unconfirmed(seen.domain)):
            message = f"{record} is refused or pending, so {seen.parent} may still answer for the names below it"
            fix = " ".join(pending_reasons(record.manifest, plain=True))
            status = Status.WARNING if record.status is ObjectStatus.PENDING else Status.PROBLEM
            yield _report(seen, status, message, seen.parent.owner_of(seen.domain, "NS"), fix)


def delegation_exists(seen: ZoneObservation) -> Iterator[Finding]:
    parent = seen.parent
    if parent is None or seen.referral is None or seen.delegated_names:
        return
    if seen.is_delegated:
        yield _report(seen, Status.OK, f"the servers of {parent} also serve {seen.domain}")
        return
    message = f"{parent} does not delegate {seen.domain}"
    if seen.is_disowned:
        message += f", so validating resolvers reject it although the servers of {parent} have it"
    elif seen.is_forwarded or _is_separate_view(seen, parent):
        yield _report(seen, Status.NOTE, f"{message}, so it is a private zone")
        return
    elif seen.is_forwarded is None:
        message += ", so it works only if resolvers forward it"
    yield _report(seen, Status.PROBLEM, message, parent.owner, advise_delegation(seen, parent))


def delegation_leads_to_zone(seen: ZoneObservation) -> Iterator[Finding]:
    parent = seen.parent
    if parent is None or not seen.delegated_names:
        return
    message = f"{parent} delegates {seen.domain} to {format_list(sorted(seen.delegated_names), MAX_LISTED)}"
    if seen.is_delegated_to_standby:
        yield _report(seen, Status.NOTE, f"{message}, where the zone is published too while it moves")
    elif not seen.is_misdirected:
        yield _report(seen, Status.OK, message)
    elif _is_separate_view(seen, parent):
        yield _report(seen, Status.NOTE, f"{message}, which is another view than {seen.owner}")
    else:
        message += f", but the name servers of {seen.owner} are {format_list(sorted(seen.own.hosts), MAX_LISTED)}"
        yield _report(
            seen, Status.PROBLEM, message, parent.owner_of(seen.domain, "NS"), advise_delegation(seen, parent)
        )


def delegated_servers_have_addresses(seen: ZoneObservation) -> Iterator[Finding]:
    parent, domain = seen.parent, seen.domain
    if parent is None:
        return
    for each in seen.delegated.unasked:
        if each.is_fault:
            message = f"{parent} delegates {domain} to {each.name}, which has no address"
            if is_within(each.name, domain):
                message = f"{parent} has no address (glue) for {each.name}, which is a name server of {domain}"
            yield _report(
                seen, Status.PROBLEM, message, parent.owner_of(domain, "NS"), advise_delegation(seen, parent, each.name)
            )
        elif not each.is_example and each not in seen.own.unasked:
            yield _report(seen, Status.NOTE, str(each))


def delegated_servers_use_port_53(seen: ZoneObservation) -> Iterator[Finding]:
    """A delegation cannot name a port."""
    if seen.zone is None or seen.referral is None or seen.referral.is_shared:
        return
    for target in seen.delegated.targets.values():
        if target.address.port != DNS_PORT and Address(target.address.host) not in seen.own.targets:
            message = f"{target} does not listen on port 53, where the delegation sends resolvers"
            fix = "start it on port 53, or forward that port to it"
            yield replace(_report(seen, Status.WARNING, message, seen.owner, fix), server=str(target))


def both_sides_name_the_same_servers(seen: ZoneObservation) -> Iterator[Finding]:
    parent = seen.parent
    if parent is None or seen.zone is None or not seen.delegated_names or seen.is_misdirected:
        return
    if seen.is_delegated_to_standby:
        return
    # A server that does not answer has its own finding, and must not be added to the delegation until it does.
    silent = {each.name for each in seen.servers_that_are(Verdict.SILENT)} - seen.delegated_names
    if differing := sorted(seen.delegated_names.symmetric_difference(seen.own.hosts) - silent):
        message = f"the NS records of {seen.domain} differ between {parent} and the zone itself"
        message += f": only one has {format_list(differing, MAX_LISTED)}"
        yield _report(
            seen, Status.WARNING, message, parent.owner_of(seen.domain, "NS"), advise_delegation(seen, parent)
        )


def _is_separate_view(seen: ZoneObservation, parent: Authority) -> bool:
    """Return whether a Zone is not meant to be reached through this parent."""
    if seen.zone is None:
        return False
    group = server_group_of(seen.zone)
    parent_group = server_group_of(parent.records.zone) if parent.records else ""
    if _is_kept_private(seen.zone, seen, parent):
        return True
    if seen.zone.spec.delegation is not None and parent.records is not None and group == parent_group:
        return False
    is_in_own_group = not is_visible(group, parent_group)
    leads_to_view = any(seen.delegated_names.intersection(published_names(each)) for each in seen.views)
    return is_in_own_group or leads_to_view or _cannot_be_registered(seen, parent)


def _is_kept_private(zone: StoredZone, seen: ZoneObservation, parent: Authority) -> bool:
    """Return whether a Zone is private and its parent is public, so that the parent has no delegation on purpose."""
    own = servers_of(zone)
    if parent.records is not None:
        # If the Zone asks for a delegation, another parent must give one.
        is_unmet = zone.spec.delegation is not None and not parse_conditions(zone.manifest).is_true(
            AdvisoryType.DELEGATED
        )
        return (
            own.stays_out_of(servers_of(parent.records.zone), is_established=bool(seen.delegated_names))
            and not is_unmet
        )
    # The parent is not a Zone, so only the addresses that the diagnosis has found can show who reaches the two zones.
    is_private = own.is_private or (not own.is_certainly_public and are_private_servers(seen.own.hosts))
    return is_private and not are_private_servers({"": [each.address.host for each in parent.targets]})


def _cannot_be_registered(seen: ZoneObservation, parent: Authority) -> bool:
    if parent.records is not None:
        return False
    if is_example_name(seen.domain):
        return True
    if f".{seen.domain}".endswith(_PRIVATE_DOMAINS):  # Some lead to empty zones (RFC 6303 and RFC 7534).
        return all(each in ("localhost", seen.domain) or each.endswith(".iana.org") for each in seen.delegated_names)
    # The top-level domain does not exist, as with lan or corp.
    return not parent.domain and not seen.delegated_names


def advise_delegation(seen: ZoneObservation, parent: Authority, culprit: str = "") -> str:
    """Say how to make the parent's NS and glue records right. `culprit` is a name server that does not work."""
    zone, records = seen.zone, parent.editable
    if zone is None:
        return _advise_foreign_delegation(seen, parent, culprit)
    if records is None:
        return _advise_registrar(seen, parent)
    record = parent.find(seen.domain, "NS")
    is_hand_written = record is not None and record.owner is None
    if zone.spec.delegation is not None and not is_hand_written:
        return _advise_automatic_delegation(zone, records, list(_needed_glue(seen)))
    # Hand-written glue would conflict with the generated records, and another namespace would need a grant.
    has_glue = any(map(records.published, _needed_glue(seen)))
    if record is None and zone.key.namespace == records.key.namespace and not has_glue:
        return _advise_first_delegation(seen, zone, servers_of(records.zone))
    commands = " and ".join(_correct_delegation(seen, records))
    return advise(record, f"run {commands}" if commands else f"correct the address of {culprit}")


def _advise_first_delegation(seen: ZoneObservation, zone: StoredZone, parent: Servers) -> str:
    command = f"dns-api zone set {zone.key}"
    if not parent.is_public:
        return f"run `{command} --delegate`"
    keep_private = f"if only your network uses the zone, run `{command} --reachable-from private-network`"
    if find_local_address(chain.from_iterable(_needed_glue(seen).values())):
        return f"{keep_private}; otherwise, give it name servers that the Internet can reach"
    return f"run `{command} --delegate`" + (f"; {keep_private} instead" if are_private_servers(seen.own.hosts) else "")


def _needed_glue(seen: ZoneObservation) -> dict[str, list[str]]:
    return {name: sorted(hosts) for name, hosts in seen.own.hosts.items() if hosts and is_within(name, seen.domain)}


def _advise_registrar(seen: ZoneObservation, parent: Authority) -> str:
    glue = _needed_glue(seen)
    entries = [f"{name} ({', '.join(glue[name])})" if name in glue else name for name in sorted(seen.own.hosts)]
    return f"at the registrar or in {parent}, set the name servers of {seen.domain} to {', '.join(entries)}"


def _correct_delegation(seen: ZoneObservation, parent: ZoneRecords) -> Iterator[str]:
    """Yield the commands after which the parent has the zone's own NS records and their glue."""
    if seen.delegated_names != set(seen.own.hosts):
        yield parent.command("set", seen.domain, "NS", *(f"{each}." for each in sorted(seen.own.hosts)))
    for name, hosts in _needed_glue(seen).items():
        yield from _correct_glue(parent, name, hosts)


def _correct_glue(parent: ZoneRecords, name: str, addresses: list[str]) -> list[str]:
    """Return the commands after which `name` has exactly these addresses in the parent zone."""
    by_type = {
        "A": [each for each in addresses if ":" not in each],
        "AAAA": [each for each in addresses if ":" in each],
    }
    commands = []
    for kind, wanted in by_type.items():
        present = parent.find(name, kind)
        if wanted and set(wanted) != set(present.values if present else ()):
            commands.append(parent.command("set", name, kind, *wanted))
        elif present and not wanted:
            commands.append(parent.command("delete", name, kind))
    return commands


def _advise_automatic_delegation(zone: StoredZone, parent: ZoneRecords, glue_names: list[str]) -> str:
    hand_written = [each for name in glue_names for each in parent.published(name) if each.owner is None]
    if commands := [parent.command("delete", each.fqdn, each.type) for each in hand_written]:
        return f"let the automatic delegation provide the glue: run {' and '.join(commands)}"
    return f"see why the automatic delegation is not in effect: {describe_delegation(zone).removesuffix('.')}"


def _advise_foreign_delegation(seen: ZoneObservation, parent: Authority, culprit: str) -> str:
    """Only the operator of a zone that is not ours knows its servers, so the safe advice is to remove the bad one."""
    domain, records, referral = seen.domain, parent.editable, seen.referral or Referral()
    if records is None or not culprit:
        return f"have the operators of {parent} and {domain} agree on its name servers"
    if is_within(culprit, domain):
        repair = f"set its address with {records.command('set', culprit, 'A', 'ADDRESS')}"
    else:
        repair = f"have the operator of {domain} repair {culprit}"
    removal = records.command("delete", domain, "NS", f"{culprit}.")
    effect = "remove that server" if len(referral.names) > 1 else "remove the delegation"
    return advise(parent.find(domain, "NS"), f"{repair}, or {effect} with {removal}")
