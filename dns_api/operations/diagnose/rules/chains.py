"""Rules for where CNAME, alias, MX and SRV records lead, and the advice for repairing them."""

from collections.abc import Iterator, Sequence
from typing import Final

from controllers.audit.advice import advise_ending_chain, advise_missing_target
from controllers.probe.answer import AnswerKind
from dns_api.operations.diagnose.directory import advise, owner_of
from dns_api.operations.diagnose.finding import Finding, Status
from dns_api.operations.diagnose.hidden import report_hidden
from dns_api.operations.diagnose.observation import MAX_REDIRECTIONS, Chain, EndlessChain, Link, Lookup
from dns_api.operations.read.store import ObjectStatus
from lib.zonemodel.chain import ADDRESS_TYPES
from lib.zonemodel.name import ancestors

ABSENT: Final = "Absent"
"""The cause for a traced name that has no records, which is expected in some views."""
DEAD_END: Final = "DeadEnd"
"""The cause for a chain that loops or leads to a missing name. It fails whichever name server is asked."""


def chain_ends(seen: EndlessChain) -> Iterator[Finding]:
    link = seen.link
    message = f"{link} makes the chain longer than the {MAX_REDIRECTIONS} steps that resolvers follow"
    if seen.is_loop:
        message = f"{link} leads back to {seen.target}, which makes a loop"
    record, zone = link.record, link.source.zone
    fix = f"point it elsewhere, or {_advise_removal(link)}"
    if record is not None and zone is not None and record.type == "CNAME":
        fix = advise(record, advise_ending_chain(zone.command("set", record.fqdn, "A", "ADDRESS")))
    yield Finding(Status.PROBLEM, message, link.owner, fix, cause=DEAD_END)


def last_name_exists(chain: Chain) -> Iterator[Finding]:
    end = chain.end
    if not end.is_denied or _has_inactive_record(end):
        return
    yield _blame_hidden_record(chain) or _blame_doubled_domain(chain) or _blame_link(chain) or _report_absence(chain)


def host_is_not_a_cname(chain: Chain) -> Iterator[Finding]:
    """See RFC 2181 section 10.3."""
    link, host = chain.origin, chain.lookups[0]
    if link is not None and link.kind in ("MX", "SRV") and host.target and chain.end.data:
        message = f"{link} points to {host.name}, which is a CNAME, and some clients refuse that"
        yield Finding(Status.PROBLEM, message, link.owner, _advise_retargeting(link, host.name, chain.end.name))


def wildcard_provides_address(chain: Chain) -> Iterator[Finding]:
    if chain.origin is None and lacks_only_address(chain) and (wildcard := _describe_wildcard(chain.end)):
        yield Finding(Status.NOTE, f"{chain.end.name} has no address{wildcard}")


def lacks_only_address(chain: Chain) -> bool:
    """Return whether clients would ask for an address, but the chain ends with other records."""
    data = chain.end.data
    # In another team's Zone, only the types of the user's own records are asked for.
    was_asked = not chain.end.answers.keys().isdisjoint(ADDRESS_TYPES)
    return chain.types == ADDRESS_TYPES and was_asked and bool(data) and data.keys().isdisjoint(ADDRESS_TYPES)


def _has_inactive_record(end: Lookup) -> bool:
    """Such a RecordSet has a finding of its own, and the advice to create another would fail."""
    declared = end.zone.declared(end.name) if end.zone else []
    return any(each.type in end.answers and each.status is not ObjectStatus.LIVE for each in declared)


def _has_other_types(end: Lookup) -> bool:
    return any(each.outcome is AnswerKind.NO_DATA for each in end.answers.values())


def _describe_lack(chain: Chain) -> str:
    return f"has no {' or '.join(chain.types)} record" if _has_other_types(chain.end) else "does not exist"


def _find_similar(chain: Chain) -> str | None:
    end = chain.end
    if end.zone is None or _has_other_types(end):
        return None
    return end.zone.find_similar(end.name, chain.types)


def _blame_hidden_record(chain: Chain) -> Finding | None:
    end = chain.end
    for above in chain.zones_above:
        record = next((each for each in above.published(end.name) if each.type not in ("NS", "DS")), None)
        if record is not None and end.authority is not None:
            return report_hidden(record, above, end.authority.domain, end.authority.editable)
    return None


def _blame_doubled_domain(chain: Chain) -> Finding | None:
    end = chain.end
    zone = end.authority.editable if end.authority else None
    if zone is None:
        return None
    record = next((each for each in zone.published(f"{end.name}.{zone.domain}") if each.values), None)
    if record is None:
        return None
    message = f"{end.name} {_describe_lack(chain)}, but {record.fqdn} does"
    message += ", because a RecordSet's name is relative to its zone"
    creation = zone.command("set", end.name, record.type, *record.values)
    fix = advise(record, f"run {creation} and {zone.command('delete', record.fqdn, record.type)}")
    return Finding(Status.PROBLEM, message, owner_of(record), fix)


def _blame_link(chain: Chain) -> Finding | None:
    link, name, lack = chain.last_link, chain.end.name, _describe_lack(chain)
    if link is None:
        return None
    if chain.may_dangle:
        return Finding(
            Status.WARNING, f"{name} {lack}, which is normal except while a certificate is being validated", link.owner
        )
    similar, correction = _find_similar(chain), None
    if similar and similar != link.source.name:
        correction = similar, _advise_retargeting(link, name, similar)
    fix = advise_missing_target(correction, _advise_creation(chain.end, chain.types), _advise_removal(link))
    return Finding(Status.PROBLEM, f"{link} points to {name}, which {lack}", link.owner, fix, cause=DEAD_END)


def _report_absence(chain: Chain) -> Finding:
    end = chain.end
    fix = _advise_creation(end, chain.types) or "check the spelling, or have its operator create it"
    if similar := _find_similar(chain):
        fix = f"you may mean {similar}; otherwise {fix}"
    message = f"{end.name} {_describe_lack(chain)}{_describe_wildcard(end)}"
    return Finding(Status.PROBLEM, message, end.authority.owner if end.authority else "", fix, cause=ABSENT)


def _advise_removal(link: Link) -> str:
    record, zone = link.record, link.source.zone
    if record is None or zone is None:
        return f"have {link} changed"
    kind = "ALIAS" if record.alias else record.type
    command = zone.command("delete", record.fqdn, kind, *filter(None, [link.value]))
    return advise(record, f"remove the {link.kind} record with {command}")


def _advise_retargeting(link: Link, old: str, new: str) -> str:
    record, zone = link.record, link.source.zone
    if record is None or zone is None or not any(f" {each}".endswith(f" {old}.") for each in record.values):
        return f"use {new} instead"
    values = [f" {each}".replace(f" {old}.", f" {new}.")[1:] for each in record.values]
    return advise(record, f"run {zone.command('set', record.fqdn, record.type, *dict.fromkeys(values))}")


def _advise_creation(end: Lookup, types: Sequence[str]) -> str:
    zone = end.authority.editable if end.authority else None
    if zone is None:
        return ""
    kind = types[0]
    return f"create it with {zone.command('add', end.name, kind, 'ADDRESS' if kind in ADDRESS_TYPES else 'VALUE')}"


def _describe_wildcard(end: Lookup) -> str:
    """Explain why a wildcard above a name does not answer for it (RFC 4592 section 2.2.1)."""
    if end.zone is None or any(each.name.startswith("*") for each in end.records):
        return ""
    wildcard = next((f"*.{each}" for each in ancestors(end.name) if end.zone.published(f"*.{each}")), None)
    return f", and {wildcard} does not apply, because a closer name exists" if wildcard else ""
