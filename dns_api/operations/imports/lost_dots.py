"""Names that have evidently lost their trailing dot, so that the zone's domain was appended to them."""

import re
from collections.abc import Iterator, Sequence
from typing import Final

import dns.rdata
import dns.rdataclass

from controllers.providers.shared.source_zone import SourceZone, type_name
from lib.zonemodel import rdtype
from lib.zonemodel.name import Fqdn, OwnerName, relative_to
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.model import name_text
from lib.zonemodel.rrset import RRset

_COMMON_TLDS: Final = frozenset({"com", "net", "org", "edu", "gov", "info", "biz", "app", "arpa", "example", "test"})
_COUNTRY_CODE: Final = re.compile(r"(?!aa|q[m-z]|x|zz)[a-z]{2}")
"""Two letters, except the codes that ISO 3166 never assigns."""
_TARGET_FIELDS: Final = {
    **dict.fromkeys(("CNAME", "DNAME", "HTTPS", "NS", "PTR", "SRV", "SVCB"), ("target",)),
    **dict.fromkeys(("AFSDB", "KX", "MX", "RT"), ("exchange",)),
    "NAPTR": ("replacement",),
    "RP": ("mbox", "txt"),
    "SOA": ("mname", "rname"),
}
"""The attributes of dnspython's records that are domain names."""


def find_lost_dots(source: SourceZone) -> Iterator[str]:
    """Yield a message for each owner name and each target that has lost its dot."""
    domain, owners, targets = Fqdn(name_text(source.origin)), _list_owners(source), list(_list_targets(source))
    # Glue such as ns.example.net ends like any relative name, but a record of the zone points to the full name.
    outside = {target for _, _, target in targets if "." in target and relative_to(Fqdn(target), domain) is None}
    for name, kind in owners:
        if _without_repeated_domain(name, domain) or name in outside:
            problem = f"the name becomes {name}.{domain}, as if a trailing dot was missing"
            yield f'{name} {kind}: {problem}; did you mean "{name}."?'

    names = {name for name, _ in owners}
    # A dotted target whose last label the zone uses, such as db.eu, is relative on purpose.
    branches = {name.rpartition(".")[2] for name in names} - _COMMON_TLDS
    for name, kind, target in targets:
        relative = relative_to(Fqdn(target), domain) or ""
        parent, _, last = relative.rpartition(".")
        is_known = relative in names or last in branches
        is_tld = last in _COMMON_TLDS or _COUNTRY_CODE.fullmatch(last) or (last.isalpha() and "." in parent)
        if _without_repeated_domain(relative, domain) or (parent and is_tld and not is_known):
            problem = f"the target becomes {target}, as if a trailing dot was missing"
            yield f'{name} {kind}: {problem}; did you mean "{relative}."?'


def find_meant_sets(source: SourceZone) -> frozenset[tuple[str, str]]:
    """Return the names and types that were meant by the owner names that repeat the domain."""
    domain = Fqdn(name_text(source.origin))
    meant = ((_without_repeated_domain(name, domain), kind) for name, kind in _list_owners(source))
    return frozenset((name, kind) for name, kind in meant if name)


def _without_repeated_domain(relative: str, domain: Fqdn) -> OwnerName | None:
    """Return `pc` for the relative name pc.example.com in example.com, and None for a name that is in order."""
    is_plain_label = "." not in relative  # The zone `lan` can have a host of that name.
    return None if is_plain_label else relative_to(Fqdn(relative), domain)


def _list_owners(source: SourceZone) -> Sequence[tuple[str, str]]:
    owners = [(each.owner, type_name(each.rdtype)) for each in source.rrsets if _is_written_by_hand(each)]
    owners += ((each.owner, each.type) for each in source.aliases)
    owners += ((each.owner, each.type) for each in source.routed)
    return [(source.relative(owner), kind) for owner, kind in owners]


def _is_written_by_hand(rrset: RRset) -> bool:
    return rrset.rdtype == rdtype.SOA or RecordType.from_code(rrset.rdtype) is not None


def _list_targets(source: SourceZone) -> Iterator[tuple[str, str, str]]:
    """Yield the name and type of each record that points to a name, and that name."""
    for rrset in source.rrsets:
        kind = type_name(rrset.rdtype)
        for wire in rrset.rdatas if kind in _TARGET_FIELDS else ():
            rdata = dns.rdata.from_wire(dns.rdataclass.IN, kind, wire, 0, len(wire))
            for field in _TARGET_FIELDS[kind]:
                yield source.relative(rrset.owner), kind, name_text(getattr(rdata, field).to_digestable())
    for alias in source.aliases:
        yield source.relative(alias.owner), alias.type, alias.target
