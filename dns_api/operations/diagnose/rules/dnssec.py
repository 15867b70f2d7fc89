"""Rules for a zone's signatures and its parent's DS records."""

from collections.abc import Iterator
from dataclasses import replace

from dns_api.operations.diagnose.directory import advise
from dns_api.operations.diagnose.finding import Finding, Origin, Status
from dns_api.operations.diagnose.observation import Authority, DnssecState, ZoneObservation
from dns_api.operations.read.store import dnssec_status


def _report(seen: ZoneObservation, status: Status, message: str, owner: str = "", fix: str = "") -> Finding:
    return Finding(status, message, owner, fix, check="dnssec", subject=seen.domain)


def _weigh(state: DnssecState) -> Status:
    """Resolvers validate a zone only if it has DS records, and ignore those of an unsigned parent."""
    return Status.PROBLEM if state.ds and state.is_parent_signed else Status.WARNING


def signatures_are_valid(seen: ZoneObservation) -> Iterator[Finding]:
    is_ours = seen.zone is not None and bool(dnssec_status(seen.zone.manifest))
    fix = "have the zone signed again"
    if is_ours:
        fix = "compare the manager's clock with this machine's, and run `dns-api dnssec status -A`"
    for target, error in seen.dnssec.signature_errors.items():
        message = f"{seen.domain} fails DNSSEC validation on {target}: {error}"
        finding = replace(_report(seen, _weigh(seen.dnssec), message, seen.owner, fix), server=str(target))
        yield replace(finding, origin=Origin.INSTALLATION) if is_ours else finding


def signed_zone_has_ds(seen: ZoneObservation) -> Iterator[Finding]:
    parent, domain = seen.parent, seen.domain
    if not seen.is_delegated or not seen.authority.targets:
        return
    if seen.dnssec.ds is None:
        yield _report(
            seen, Status.NOTE, f"the DS records of {domain} were not checked, because {parent} did not answer"
        )
    elif seen.dnssec.is_signed and not seen.dnssec.ds:
        yield _report(seen, Status.NOTE, f"{domain} is signed, but {parent} has no DS record, so nobody validates it")


def ds_matches_a_key(seen: ZoneObservation) -> Iterator[Finding]:
    parent, domain, state = seen.parent, seen.domain, seen.dnssec
    if parent is None or not state.ds or state.signature_errors:
        return
    if not state.is_signed:
        fault = f"{parent} has a DS record for {domain}, which is not signed"
    elif not state.matches_ds:
        fault = f"no DS record in {parent} matches a key that signs {domain}"
    else:
        yield _report(
            seen, Status.OK, f"the DS record of {domain} in {parent} matches its keys, and its SOA record validates"
        )
        return
    fix = _advise_ds(seen, parent, is_signed=state.is_signed)
    yield _report(
        seen, _weigh(state), f"{fault}, so validating resolvers reject it", parent.owner_of(domain, "DS"), fix
    )


def _advise_ds(seen: ZoneObservation, parent: Authority, *, is_signed: bool) -> str:
    domain, records = seen.domain, parent.editable
    right = dnssec_status(seen.zone.manifest).get("ds", ()) if seen.zone is not None and is_signed else ()
    if records is None:
        change = f"set it to {', '.join(right)}" if right else "replace or remove it" if is_signed else "remove it"
        return f"at the registrar or in {parent}, {change}"
    if right:
        fix = f"run {records.command('set', domain, 'DS', *right)}"
    elif is_signed:
        fix = f"set the current one with {records.command('set', domain, 'DS', 'VALUE')}"
        fix += f", or turn validation off with {records.command('delete', domain, 'DS')}"
    else:
        fix = f"run {records.command('delete', domain, 'DS')}"
    return advise(parent.find(domain, "DS"), fix)
