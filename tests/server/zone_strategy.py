"""Hypothesis strategies for small zones. Few distinct labels make CNAMEs, wildcards and delegations interact."""

from collections.abc import Callable, Iterator

from hypothesis import strategies as st

from lib.zonemodel.name import WireName
from lib.zonemodel.rrset import RRset, ZoneData
from server.zone.index import ZoneChanges, ZoneIndex
from server.zone.validation import InvalidZoneError, validate_zone
from tests.support.wire_names import from_labels

APEX_LABELS = [b"z", b"test"]
APEX = from_labels(APEX_LABELS)
OUTSIDE = from_labels([b"www", b"elsewhere", b"example"])
A, NS, CNAME, SOA, MX, TXT, AAAA, DNAME, DS = 1, 2, 5, 6, 15, 16, 28, 39, 43
SRV, HTTPS = 33, 65
TYPES = (A, NS, CNAME, SOA, MX, TXT, AAAA, DNAME, DS, SRV, HTTPS, 65280)

labels = st.sampled_from([b"a", b"b", b"c", b"*"])
owners = st.lists(labels, max_size=3).map(lambda found: from_labels(found + APEX_LABELS))
targets = st.one_of(owners, st.just(OUTSIDE))

MASTER_FILE_TOKENS = [
    *("", "-1", "0", "05", "c0", "256", "65536", "9" * 30, "-200000m", "1e999", "nan", "\u00b2", "\0", "\r", "\udce9"),
    *('""', '"', "(", ")", "\\", "\\#", "\\999", "a" * 300, ".", "*", "TYPE65536", "99991231235959", "key1=", "NS"),
]


def soa(serial: int) -> RRset:
    numbers = (serial, 7200, 900, 1209600, 60)
    data = from_labels([b"ns", *APEX_LABELS]) + OUTSIDE + b"".join(number.to_bytes(4, "big") for number in numbers)
    return RRset(APEX, SOA, 300, (data,))


def apex_ns() -> RRset:
    return RRset(APEX, NS, 300, (from_labels([b"a", *APEX_LABELS]), OUTSIDE))


@st.composite
def rrsets(draw: st.DrawFn) -> RRset:
    owner = draw(owners)
    rdtype = draw(st.sampled_from([A, A, AAAA, TXT, MX, SRV, HTTPS, CNAME, CNAME, NS, NS, DNAME, DS, 65280]))
    count = 1 if rdtype in (CNAME, DNAME) else draw(st.integers(1, 3))
    return RRset(owner, rdtype, draw(st.sampled_from([60, 300])), tuple(draw(_data(rdtype)) for _ in range(count)))


def _data(rdtype: int) -> st.SearchStrategy[bytes]:
    if rdtype == A:
        return st.integers(0, 9).map(lambda last: bytes((192, 0, 2, last)))
    if rdtype == AAAA:
        return st.integers(0, 9).map(lambda last: bytes(15) + bytes((last,)))
    if rdtype == MX:
        return targets.map(lambda name: b"\x00\x0a" + name)
    if rdtype in (SRV, HTTPS):
        return (targets | st.just(b"\0")).map(lambda name: b"\0\1" * (3 if rdtype == SRV else 1) + name)
    if rdtype in (CNAME, NS, DNAME):
        return targets
    if rdtype == DS:
        return st.integers(1, 9).map(lambda tag: bytes((0, tag, 13, 2)) + bytes(32))
    return st.binary(min_size=4, max_size=9).map(lambda text: bytes((len(text),)) + text)


def _zone(found: list[RRset], serial: int) -> ZoneData:
    """Build a zone, skipping RRsets that would make it invalid."""
    sets: dict[tuple[WireName, int], RRset] = {(APEX, SOA): soa(serial), (APEX, NS): apex_ns()}
    for rrset in found:
        key = (rrset.owner, rrset.rdtype)
        candidate = ZoneData(APEX, (*sets.values(), rrset))
        if key not in sets and len(set(rrset.rdatas)) == len(rrset.rdatas) and _is_servable(candidate):
            sets[key] = rrset
    return ZoneData(APEX, tuple(sets.values()))


zones = st.builds(_zone, st.lists(rrsets(), max_size=12), st.integers(1, 2**32 - 1))


def names_around(zone: ZoneData) -> list[WireName]:
    """Return every existing name, along with some nonexistent names below each."""
    existing = set(ZoneIndex.from_zone(zone).children)
    missing = {WireName(bytes((len(label),)) + label + name) for name in existing for label in (b"a", b"q", b"*")}
    deeper = {WireName(b"\x01x\x01y" + name) for name in existing}
    return sorted(existing | missing | deeper)


def apply_edit(zone: ZoneData, edit: RRset) -> ZoneData | None:
    """Add the RRset, or remove it if its owner and type exist. Return None if the result is invalid."""
    kept = [rrset for rrset in zone.rrsets if (rrset.owner, rrset.rdtype) != (edit.owner, edit.rdtype)]
    if len(kept) == len(zone.rrsets):
        kept.append(edit)
    elif edit.owner == APEX and edit.rdtype in (SOA, NS):
        return None
    later = ZoneData(zone.origin, tuple(kept))
    return later if _is_servable(later) and len(set(edit.rdatas)) == len(edit.rdatas) else None


def changes_between(zone: ZoneData, later: ZoneData) -> ZoneChanges:
    kept = {(rrset.owner, rrset.rdtype) for rrset in later.rrsets}
    gone = tuple(key for rrset in zone.rrsets if (key := (rrset.owner, rrset.rdtype)) not in kept)
    return ZoneChanges(tuple(rrset for rrset in later.rrsets if rrset not in zone.rrsets), gone)


def _is_servable(zone: ZoneData) -> bool:
    try:
        validate_zone(zone)
    except InvalidZoneError:
        return False
    return True


def addresses(owner: WireName, count: int) -> RRset:
    return RRset(owner, A, 60, tuple(number.to_bytes(4, "big") for number in range(count)))


def below_apex(*labels: bytes) -> WireName:
    return from_labels([*labels, *APEX_LABELS])


def chains(draw: Callable[..., int]) -> Iterator[RRset]:
    """Generate large RRsets, and CNAMEs and delegations that refer to them."""
    for number in range(3):
        owner, deep = below_apex(b"host%d" % number), below_apex(b"ns", b"cut%d" % number)
        yield addresses(owner, draw(st.sampled_from([1, 100, 254, 255, 256, 257])))
        yield RRset(owner, AAAA, 60, tuple(bytes(15) + bytes((last,)) for last in range(draw(st.integers(1, 150)))))
        texts = draw(st.sampled_from([1, 1000, 4083, 4084, 4085]))
        yield RRset(owner, TXT, 60, (bytes(texts),))
        mail = draw(st.integers(1, 130))
        yield RRset(owner, MX, 60, tuple(bytes((0, each)) + below_apex(b"mail%d" % each) for each in range(mail)))
        yield addresses(deep, draw(st.sampled_from([1, 255, 256, 257])))
        ends = [below_apex(b"host%d" % draw(st.integers(0, 2))), below_apex(b"alias%d" % draw(st.integers(0, 2)))]
        yield RRset(below_apex(b"alias%d" % number), CNAME, 60, (ends[draw(st.integers(0, 1))],))
        servers = {deep, *(below_apex(b"host%d" % draw(st.integers(0, 2))) for _ in range(2))}
        yield RRset(below_apex(b"cut%d" % number), NS, 60, tuple(sorted(servers)))


@st.composite
def zones_near_limit(draw: st.DrawFn) -> ZoneData:
    return ZoneData(APEX, (soa(1), apex_ns(), *chains(draw)))
