"""The ways to read a whole zone: a transfer, an export and the list of records."""

from typing import Final

import dns.dnssec
import dns.exception
import dns.query
import dns.rrset
import dns.zone
from dns.rdatatype import RdataType

from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from tests.dns_api.cli.command import Result
from tests.simulator.backends import REAL_PENDING_S
from tests.simulator.cluster import ADDRESSES, DNS_PORT
from tests.simulator.exact.checks import SERVERS, SIGNER_TYPES, parse_value, wrong_links
from tests.simulator.exact.content import APEX, Content, Key, RRset, cut_above
from tests.simulator.exact.model import HOSTED, Zone
from tests.simulator.exact.run import PROMPT_S, BrokenPromiseError, Run, require, step
from tests.simulator.exact.tenancy import OWNER
from tests.simulator.generated.dice import Dice

_EXIT_SKIPPED: Final = 3


def _content_of(zone: Zone, copy: dns.zone.Zone) -> Content:
    """Return the records of a copy, except for those that come from the ZoneClass or the signer."""
    content: Content = {}
    for owner, rdataset in copy.iterate_rdatasets():
        name, rdtype = zone.relative(owner.to_text(omit_final_dot=True)), rdataset.rdtype.name
        is_from_class = (name, rdtype) in ((APEX, "SOA"), (APEX, "NS")) or name == f"ns-{zone}"
        if not is_from_class and rdtype not in (*SIGNER_TYPES, "NSEC3"):
            content[name, rdtype] = RRset(rdataset.ttl, frozenset(parse_value(rdtype, str(each)) for each in rdataset))
    return content


def _compare(what: str, found: Content, wanted: Content) -> None:
    for key in sorted(found.keys() | wanted.keys()):
        if found.get(key) != wanted.get(key):
            problem = f"{' '.join(key)} is {found.get(key)} in {what}, and not {wanted.get(key)}"
            raise BrokenPromiseError(f"copy_equals_the_zone: {problem}")


# Transfers


@step(4)
def transfer_zone(run: Run, dice: Dice) -> None:
    """A secondary gets exactly the model's records, including those that no query reaches."""
    zones = {each: 4 if each is run.main else 1 for each in run.model.zones if each.provider == HOSTED}
    zone = dice.pick_weighted("zone", zones)
    run.note(f"  transfer {zone}")
    messages = dns.query.xfr(ADDRESSES[SERVERS[zone.group]], zone.domain, port=DNS_PORT, relativize=False)
    copy = dns.zone.from_xfr(messages, relativize=False)
    _compare(f"the transfer of {zone}", _content_of(zone, copy), zone.content)
    if copy.get_rdataset("@", "DNSKEY"):
        _check_signatures(run, zone, copy)


def _check_signatures(run: Run, zone: Zone, copy: dns.zone.Zone) -> None:
    """Validate every authoritative record set, and follow the whole NSEC or NSEC3 chain."""
    keys = copy.find_rrset("@", "DNSKEY")
    denials: list[dns.rrset.RRset] = []
    for owner, rdataset in copy.iterate_rdatasets():
        name, rdtype = zone.relative(owner.to_text(omit_final_dot=True)), rdataset.rdtype
        cut = cut_above(zone.content, name)
        is_authoritative = cut is None or (cut == name and rdtype in (RdataType.DS, RdataType.NSEC))
        is_below_dname = any(name.endswith(f".{each}") for each, kind in zone.content if kind == "DNAME")
        if rdtype == RdataType.RRSIG or not is_authoritative or is_below_dname:
            continue
        rrset = copy.find_rrset(owner, rdtype)
        try:
            signatures = copy.find_rrset(owner, RdataType.RRSIG, rdtype)
            dns.dnssec.validate(rrset, signatures, {keys.name: keys}, now=run.world.time())
        except (KeyError, dns.exception.ValidationFailure) as error:
            raise BrokenPromiseError(f"signed_zone_validates: {rrset} has no valid signature: {error!r}") from error
        if rdtype in (RdataType.NSEC, RdataType.NSEC3):
            denials.append(rrset)
    for problem in wrong_links(zone, denials, is_whole_chain=True):
        raise BrokenPromiseError(f"signed_zone_validates: {problem}")


# Zone files


def _declared_content(run: Run) -> Content:
    """Return the records of the main zone with all values of a RecordSet, whatever its routing selects."""
    specs = {each.key: each.spec for each in run.main.tenancy.published}
    return run.main.content | {key: RRset(spec.ttl_s, spec.values) for key, spec in specs.items()}


def export(run: Run, dice: Dice) -> str:
    """Return an export of the main zone, after comparing it with the model."""
    main, tenancy = run.main, run.main.tenancy
    # An export has what is declared. That is not what is served for a frozen record, or with a minimum TTL.
    is_as_declared = all(each.published == each.spec and tenancy.is_allowed(each) for each in tenancy.published)
    require(is_as_declared and not tenancy.minimum_ttl_s, dice)
    is_routed = any(each.spec.is_checked or each.spec.drained is not None for each in tenancy.claims)
    has_rejected = any(each.published is None and not each.spec.is_disabled for each in tenancy.claims)
    names_foreign_records = main.provider in ("route53", "rfc2136")  # The user has no token for Cloudflare.
    code = _EXIT_SKIPPED if is_routed or has_rejected or names_foreign_records else 0
    text = run.command("zone", "export", f"{OWNER}/{main}", code=code).stdout
    if ("; not managed by dns-api: " in text) != names_foreign_records:
        raise BrokenPromiseError(f"command_does_what_it_says: the export is wrong about foreign records: {text}")
    copy = dns.zone.from_text(text, main.domain, relativize=False)
    _compare("the export", _content_of(main, copy), _declared_content(run))
    return text


def import_text(run: Run, text: str, *flags: str) -> Result:
    return run.command("zone", "import", "-", "--apply", "--name", run.main.name, "-n", OWNER, *flags, stdin=text)


def can_import(run: Run) -> bool:
    """Return whether an export can be imported with `--prune`, which would delete the owner's rejected RecordSets."""
    if run.main.provider != HOSTED:  # An import queries the name servers, and the providers' fakes have none.
        return False
    if any(_is_hidden(run.main, each.key) for each in run.main.tenancy.published):
        return False  # An import reports a record below a delegation as skipped, and exits with 3.
    return all(each.published for each in run.main.tenancy.claims if each.author == OWNER)


@step(3)
def import_own_export(run: Run, dice: Dice) -> None:
    """Importing an export changes no object."""
    require(can_import(run), dice)
    text, before = export(run, dice), _declarations(run)
    result = import_text(run, text, "--prune", "--strict")
    if _declarations(run) != before:
        raise BrokenPromiseError(f"copy_equals_the_zone: importing the export has changed objects: {result}")
    run.check()


def _declarations(run: Run) -> dict[str, object]:
    stored = (each["metadata"] for ref in (RECORD_SETS, ZONES, ZONE_CLASSES) for each in run.cluster.list(ref))
    return {each["uid"]: (each["generation"], each.get("annotations")) for each in stored}


# Lists


@step(2)
def list_records(run: Run, _dice: Dice) -> None:
    """`record list` calls exactly those RecordSets live that are served as declared, unless they lead nowhere."""
    main, tenancy = run.main, run.main.tenancy
    if main.provider != HOSTED:  # A check does not wait until the provider has confirmed the records of sources.
        run.world.sleep(PROMPT_S + max(REAL_PENDING_S))
    lines = run.command("record", "list", "--zone", f"{OWNER}/{main}", "-A").stdout.splitlines()
    listed: set[Key] = set()
    for line in lines[1:]:
        name, rdtype, *_, value = line.split()
        state = line[lines[0].index("STATUS") :].split()[0]  # At Cloudflare, the column PROXY comes before it.
        is_rightly_broken = (state, rdtype) == ("Broken", "CNAME") and _leads_nowhere(run, value.removesuffix("."))
        if state == "Live" or is_rightly_broken:
            listed.add((main.relative(name), rdtype))
    wanted = {each.key for each in tenancy.published if tenancy.is_allowed(each) and not _is_hidden(main, each.key)}
    declared = {each.key for each in tenancy.claims}
    if listed & declared != wanted:
        raise BrokenPromiseError(f"copy_equals_the_zone: {sorted(wanted)} are live, but the list has {sorted(listed)}")


def _leads_nowhere(run: Run, target: str) -> bool:
    is_in_known_zone = any(target.endswith(f".{each.domain}") for each in run.model.others)
    return is_in_known_zone and not run.model.resolve(target)


def _is_hidden(zone: Zone, key: Key) -> bool:
    """Return whether a delegation answers in place of a record set."""
    name, rdtype = key
    cut = cut_above(zone.content, name)
    is_delegation = cut == name and rdtype in ("NS", "DS")
    return cut is not None and not is_delegation
