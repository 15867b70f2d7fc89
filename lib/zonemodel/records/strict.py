"""Record data that dnspython accepts, but that a stricter parser can reject together with its whole message.

The patterns describe a common subset that BIND accepts, and not everything that the standards allow.
"""

import re
from typing import Final

from dns.rdatatype import RdataType

from lib.zonemodel.records.rdata import load_rdata

_HEADER_OCTETS: Final[dict[int, int]] = {
    **dict.fromkeys((RdataType.DS, RdataType.CDS, RdataType.DNSKEY, RdataType.CDNSKEY), 4),
    **dict.fromkeys((RdataType.TLSA, RdataType.SMIMEA), 3),
    RdataType.CERT: 5,
    RdataType.DHCID: 0,
    RdataType.OPENPGPKEY: 0,
}
"""The length of the fields before a key or digest."""
_SERVICE_TYPES: Final = (RdataType.SVCB, RdataType.HTTPS)
CHECKED_TYPES: Final = frozenset({*_HEADER_OCTETS, *_SERVICE_TYPES, RdataType.NAPTR})

_DOH_PATH_KEY: Final = 7
_DOH_PATH: Final = re.compile(rb"/[\w./~?&=-]*\{[?&/]?dns\}[\w./~?&=-]*")

_SUBSTITUTION: Final = re.compile(rb"([!/#|~@%])((?:\\.|(?!\1)[^\\])++)\1((?:\\[^0]|(?!\1)[^\\])*+)\1i?")
_ATOM: Final = re.compile(rb"\\\D|\[\^?(?:\w-\w|[\w.:@/+*#])++\]|[^\\\[\]{}()|*+?^$]")
_COUNT: Final = re.compile(rb"\{\d\d?(?:,\d?\d?)?\}")
_BRANCH: Final = rb"\^?(?:a[*+?]?)++\$?"
_GROUP: Final = re.compile(rb"\(%b(?:\|%b)*+\)" % (_BRANCH, _BRANCH))
"""A group without inner groups, after each of its atoms has been replaced with `a`, and each count with `*`."""
_MAX_GROUP_DEPTH: Final = 8


def find_strict_problem(code: int, wire: bytes) -> str | None:
    """Return what a strict parser may reject in valid rdata, as a noun phrase."""
    if len(wire) == _HEADER_OCTETS.get(code):
        return "an empty key or digest"
    if code in _SERVICE_TYPES and not _has_plain_doh_path(code, wire):
        return "a dohpath that is not like /dns-query{?dns}"
    if code == RdataType.NAPTR and not _is_plain_substitution(load_rdata(code, wire).regexp):
        return r"a regexp that is not a simple substitution like !^(.*)$!sip:\1@example.com!"
    return None


def _has_plain_doh_path(code: int, wire: bytes) -> bool:
    """Check the URI template of RFC 9461 section 5, if there is one."""
    parameters = load_rdata(code, wire).params
    if _DOH_PATH_KEY not in parameters:
        return True
    path = parameters[_DOH_PATH_KEY]
    return path is not None and _DOH_PATH.fullmatch(path.value) is not None


def _is_plain_substitution(text: bytes) -> bool:
    """Check the expression of RFC 3402 section 3.2, if there is one."""
    if not text:
        return True
    match = _SUBSTITUTION.fullmatch(text)
    if match is None or b"\0" in text:
        return False
    _, pattern, replacement = match.groups()
    shape = _ATOM.sub(b"a", _COUNT.sub(b"*", pattern))
    references = [int(each) for each in re.findall(rb"\\(.)", replacement) if each.isdigit()]
    if max(references, default=0) > shape.count(b"(") or _has_reversed_range(pattern):
        return False
    for _ in range(_MAX_GROUP_DEPTH):
        shape = _GROUP.sub(b"a", shape)
    return _GROUP.fullmatch(b"(%b)" % shape) is not None


def _has_reversed_range(pattern: bytes) -> bool:
    """Find a range such as `[9-0]` or `{3,2}`."""
    brackets = b"".join(re.findall(rb"\[[^\[\]]*+\]", pattern))
    letters = re.findall(rb"(\w)-(\w)", brackets)
    counts = re.findall(rb"\{(\d+),(\d+)\}", pattern)
    return any(low > high for low, high in letters) or any(int(low) > int(high) for low, high in counts)
