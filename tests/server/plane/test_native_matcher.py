"""Differential tests: the native matcher either responds exactly like the Python matcher or falls back to it."""

import hashlib
import re
from itertools import product
from pathlib import Path
from random import Random
from unittest.mock import Mock

import dns.dnssec
import dns.name
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from lib.zonemodel.name import WireName
from lib.zonemodel.rdtype import ANY, COUNTED_TYPES, NSEC, NSEC3, RRSIG
from lib.zonemodel.rrset import RRset, ZoneData
from lib.zonemodel.zonefile.codec import read_zone_file
from server.answer.matcher import Matcher
from server.protocol.wire import NOTIFY, UPDATE
from server.zone.dnssec import Nsec3Chain
from server.zone.index import ZoneChanges, ZoneIndex
from server.zone.validation import InvalidZoneError
from server.zone.version import Zone
from tests.effort import effort
from tests.server import zone_strategy
from tests.server.conftest import ZONES
from tests.server.fuzzing import queries
from tests.server.plane.inputs import DO_OPTS, OPTS, make_query, with_dnssec
from tests.server.zone_strategy import zones_near_limit
from tests.support.requirements import require_native
from tests.support.wire_names import from_labels

# ruff: noqa: E402
require_native()

from server._native import Limiter, MessageWriter
from server.plane.native import NativeMatcher
from tests.server.matcher_pair import CLIENT, MatcherPair, fixture_zones
from tests.server.zone.versions import with_changes

NATIVE_SOURCES = Path(__file__).parents[3] / "server/native/src"
QTYPES = (1, 2, 5, 6, 12, 15, 16, 28, 39, 43, 46, 255, 65280)
FAST_PATH_OPTIONS = (
    b"\0\x0a\0\x08cookie!!",
    b"\0\x0a\0\x10cookie!!another!",
    b"\0\x0a\0\x18cookie!!another!!another",
    b"\0\x08\0\x04\0\1\0\0",
    b"\xff\x01\0\0",
    b"\0\x0a\0\x08cookie!!\0\x0a\0\x01x",
)
SLOW_PATH_OPTIONS = (b"\0\x0a\0\x07cookie!", b"\0\x0a\0\x08cook", b"\0\x0a", b"\0\x03\0\0")


@pytest.fixture(scope="module")
def loaded_pair() -> MatcherPair:
    pair = MatcherPair()
    for zone in fixture_zones():
        pair.replace(zone)
    pair.complete()
    return pair


@pytest.mark.parametrize("path", sorted(ZONES.glob("*.zone")), ids=lambda path: path.stem)
@pytest.mark.slow
def test_all_names_and_types_in_fixture_zones_are_answered_natively(loaded_pair: MatcherPair, path: Path) -> None:
    zone = read_zone_file(path, None)
    index, opts = ZoneIndex.from_zone(zone), DO_OPTS if "signed" in path.name else OPTS
    for name in {*zone_strategy.names_around(zone), *index.sets}:
        for number, qtype in enumerate(sorted({*index.rrsets_at(name), *QTYPES}) if len(name) <= 255 else ()):
            opt = opts[(number + len(name)) % len(opts)]
            loaded_pair.assert_native_response(make_query(name.upper() if number % 2 else name, qtype, opt))


@settings(deadline=None, max_examples=effort(20, full=300))
@given(zone_strategy.zones, zone_strategy.zones, st.integers())
@pytest.mark.slow
def test_edited_signed_zones_are_answered_natively(before: ZoneData, after: ZoneData, seed: int) -> None:
    pair, rng = MatcherPair(), Random(seed)
    before, after = (
        with_dnssec(each, rng.choice((NSEC, NSEC3)), lambda: rng.random() < 0.8) for each in (before, after)
    )
    pair.replace(Zone(ZoneIndex.from_zone(before)))
    pair.edit(after.origin, zone_strategy.changes_between(before, after))
    for name in zone_strategy.names_around(after):
        for qtype in rng.sample((*zone_strategy.TYPES, RRSIG, NSEC, ANY), 4):
            pair.assert_native_response(make_query(name, qtype, rng.choice(DO_OPTS)))


@pytest.mark.parametrize("denial", [NSEC, NSEC3])
@pytest.mark.slow
def test_denials_stay_correct_while_zone_grows_and_shrinks(denial: int) -> None:
    pair, rng = MatcherPair(), Random(1)
    labels = (bytes(rng.choices(b"\0\1\2a\xff", k=rng.randint(1, 12))) for _ in range(900))
    names = [from_labels([label, *zone_strategy.APEX_LABELS]) for label in dict.fromkeys(labels)]
    before = ZoneData(zone_strategy.APEX, (zone_strategy.soa(1),))
    pair.replace(Zone(ZoneIndex.from_zone(before)))
    for count in (500, 2):
        hosts = (RRset(name, 1, 60, (bytes(4),)) for name in names[:count])
        after = with_dnssec(ZoneData(before.origin, (zone_strategy.soa(count), *hosts)), denial)
        pair.edit(after.origin, zone_strategy.changes_between(before, after))
        before = after
        for name in names[::5]:
            pair.assert_native_response(make_query(name, 16, DO_OPTS[1]))


@settings(deadline=None, max_examples=effort(5, full=100))
@given(zones_near_limit())
@pytest.mark.slow
def test_large_answers_are_truncated_natively(zone: ZoneData) -> None:
    pair = MatcherPair(4096)
    pair.replace(Zone(ZoneIndex.from_zone(with_dnssec(zone, NSEC))))
    for name, qtype in product({rrset.owner for rrset in zone.rrsets}, (1, 15, ANY)):
        pair.assert_native_response(make_query(name, qtype, DO_OPTS[1]))


@settings(max_examples=effort(100, full=400), deadline=None)
@given(packet=st.one_of(queries(), st.binary(max_size=600)))
@pytest.mark.slow
def test_matchers_agree_on_random_packets(loaded_pair: MatcherPair, packet: bytes) -> None:
    loaded_pair.assert_same_response(packet)


@pytest.mark.slow
@pytest.mark.endurance
@settings(max_examples=100_000, deadline=None)
@given(packet=st.one_of(queries(), st.binary(max_size=600)))
@pytest.mark.timeout(1200)
def test_fuzz_matchers_agree_on_random_packets(loaded_pair: MatcherPair, packet: bytes) -> None:
    loaded_pair.assert_same_response(packet)


@pytest.mark.slow
@settings(deadline=None)
@given(zone_strategy.zones, st.sampled_from(OPTS), st.booleans(), st.sampled_from([60, 200, 512, 1232, 65535]))
def test_matchers_agree_on_random_zones(zone: ZoneData, opt: bytes, complete: bool, payload_bytes: int) -> None:
    pair = MatcherPair(payload_bytes)
    pair.replace(Zone(ZoneIndex.from_zone(zone)))
    if complete:
        pair.complete()
    for name in (*zone_strategy.names_around(zone), zone_strategy.OUTSIDE, b"\0"):
        for qtype in zone_strategy.TYPES:
            pair.assert_native_response(make_query(name, qtype, opt))


@pytest.mark.slow
@settings(deadline=None)
@given(zone_strategy.zones, st.lists(zone_strategy.rrsets(), min_size=1, max_size=6))
def test_matchers_agree_after_incremental_updates(zone: ZoneData, edits: list[RRset]) -> None:
    pair = MatcherPair()
    pair.complete()
    served = Zone(ZoneIndex.from_zone(zone))
    pair.replace(served)
    for edit in edits:
        updated = zone_strategy.apply_edit(zone, edit)
        if updated is None:
            continue
        pair.edit(zone.origin, zone_strategy.changes_between(zone, updated))
        zone = updated
    for name in zone_strategy.names_around(zone):
        for qtype in zone_strategy.TYPES:
            pair.assert_native_response(make_query(name, qtype))


def with_options(options: bytes) -> bytes:
    return OPTS[1][:-2] + len(options).to_bytes(2, "big") + options


@pytest.mark.parametrize("options", FAST_PATH_OPTIONS)
@pytest.mark.parametrize("name", [zone_strategy.APEX, zone_strategy.OUTSIDE])
def test_cookies_and_unknown_options_are_answered_natively(
    loaded_pair: MatcherPair, options: bytes, name: bytes
) -> None:
    packet = make_query(name, 6, with_options(options))
    loaded_pair.assert_same_response(packet)
    assert loaded_pair.native.native.answer(packet, CLIENT, False) is not None


@pytest.mark.parametrize("options", SLOW_PATH_OPTIONS)
def test_malformed_options_and_nsid_fall_back_to_python(loaded_pair: MatcherPair, options: bytes) -> None:
    packet = make_query(zone_strategy.APEX, 6, with_options(options))
    loaded_pair.assert_same_response(packet)
    assert loaded_pair.native.native.answer(packet, CLIENT, False) is None


def test_unknown_opcodes_are_answered_natively(loaded_pair: MatcherPair) -> None:
    for flags, opt in product(range(256), OPTS):
        packet = make_query(zone_strategy.APEX, 6, opt, bytes((flags, flags)))
        if flags & 0x80 or flags >> 3 in {NOTIFY, UPDATE}:
            assert loaded_pair.native.native.answer(packet, CLIENT, False) is None
        else:
            loaded_pair.assert_native_response(packet)


def test_matchers_agree_on_returned_cookie_and_after_secret_rotation() -> None:
    pair = MatcherPair()
    client = b"\0\x0a\0\x08cookie!!"
    first = pair.native.native.answer(make_query(zone_strategy.OUTSIDE, 1, with_options(client)), CLIENT, False)
    assert first is not None
    at = first.index(b"\0\x0a\0\x18cookie!!")
    pair.assert_same_response(make_query(zone_strategy.OUTSIDE, 1, with_options(first[at : at + 28])))
    pair.cookies.set_secrets([bytes(16), bytes(range(16))])
    pair.assert_same_response(make_query(zone_strategy.OUTSIDE, 1, with_options(first[at : at + 28])))
    pair.assert_same_response(make_query(zone_strategy.OUTSIDE, 1, with_options(client)))
    assert pair.native_responses == 6


def test_zone_is_fully_loaded_when_patch_base_is_not_served() -> None:
    pair = MatcherPair()
    first = Zone(ZoneIndex.from_zone(ZoneData(zone_strategy.APEX, (zone_strategy.soa(1), zone_strategy.apex_ns()))))
    owner = from_labels([b"www", *zone_strategy.APEX_LABELS])
    added = ZoneChanges((RRset(owner, 1, 60, (b"\x0a\0\0\1",)),))
    second = with_changes(first, added)
    pair.replace(second)
    pair.assert_same_response(make_query(owner, 1))
    assert pair.native.native.answer(make_query(owner, 1), CLIENT, False) is not None


def test_matchers_agree_on_unavailable_and_removed_zones() -> None:
    pair = MatcherPair()
    pair.complete()
    zone = Zone(ZoneIndex.from_zone(ZoneData(zone_strategy.APEX, (zone_strategy.soa(1), zone_strategy.apex_ns()))))
    packet = make_query(zone_strategy.APEX, 6, OPTS[1])
    for catalog in (pair.python, pair.native):
        catalog.mark_unavailable(zone_strategy.APEX)
    pair.assert_same_response(packet)
    pair.replace(zone)
    pair.assert_same_response(packet)
    for catalog in (pair.python, pair.native):
        catalog.remove(zone_strategy.APEX)
    pair.assert_same_response(packet)
    assert pair.native_responses == 6


def test_native_query_counts_match_python() -> None:
    pair = MatcherPair()
    pair.complete()
    pair.replace(
        Zone(ZoneIndex.from_zone(ZoneData(zone_strategy.APEX, (zone_strategy.soa(1), zone_strategy.apex_ns()))))
    )
    for name in (zone_strategy.APEX, zone_strategy.OUTSIDE):
        for qtype in (*COUNTED_TYPES, 256, 258, 65280):
            packet = make_query(name, qtype)
            Matcher(pair.python).answer(packet, CLIENT)
            NativeMatcher(pair.native).answer(packet, CLIENT)
    pair.native.sync_counters()
    assert pair.native.out_of_zone_counts == pair.python.out_of_zone_counts
    assert pair.native.query_counts == pair.python.query_counts


def computed_zone() -> Zone:
    """Build a zone whose answers are very large or depend on the QNAME."""

    def name(*labels: bytes) -> WireName:
        return from_labels([*labels, *zone_strategy.APEX_LABELS])

    def hosts(owner: WireName, count: int) -> RRset:
        return RRset(owner, zone_strategy.A, 60, tuple(number.to_bytes(4, "big") for number in range(count)))

    servers = tuple(name(b"ns%d" % number, b"cut") for number in range(300))
    sets = (
        zone_strategy.soa(1),
        zone_strategy.apex_ns(),
        hosts(name(b"big"), 400),
        *(RRset(name(label), zone_strategy.CNAME, 60, (name(b"big"),)) for label in (b"alias", b"*")),
        RRset(name(b"*", b"w"), zone_strategy.CNAME, 60, (name(b"x", b"w"),)),
        RRset(name(b"old"), zone_strategy.DNAME, 60, (name(b"new"),)),
        hosts(name(b"www", b"new"), 1),
        RRset(name(b"cut"), zone_strategy.NS, 60, servers),
        *(hosts(server, 1) for server in servers),
    )
    return Zone(ZoneIndex.from_zone(ZoneData(zone_strategy.APEX, sets)))


@pytest.mark.parametrize(
    "owner", [b"alias", b"any", b"x.w", b"y.w", b"www.old", b"no.old", b"x.cut", b"cut", b"ns7.cut"]
)
def test_matchers_agree_on_computed_answers_with_any_edns_option(owner: bytes) -> None:
    pair = MatcherPair()
    pair.replace(computed_zone())
    pair.complete()
    options = (b"", *FAST_PATH_OPTIONS, *SLOW_PATH_OPTIONS)
    opts = (*OPTS, *(OPTS[1][:-2] + len(option).to_bytes(2, "big") + option for option in options))
    for variant in (owner, owner.upper()):
        for opt in opts:
            pair.assert_same_response(
                make_query(from_labels([*variant.split(b"."), *zone_strategy.APEX_LABELS]), zone_strategy.A, opt)
            )
    assert pair.native_responses == 4 * (len(opts) - len(SLOW_PATH_OPTIONS))


def make_zone(*labels: bytes) -> Zone:
    names = (labels, *([b"host%d" % number] for number in range(10)))
    hosts = (RRset(from_labels([*name, *zone_strategy.APEX_LABELS]), 1, 60, (b"\x0a\0\0\1",)) for name in names)
    sets = (zone_strategy.soa(len(labels)), zone_strategy.apex_ns(), *hosts)
    return Zone(ZoneIndex.from_zone(ZoneData(zone_strategy.APEX, sets)))


def test_rejected_update_keeps_previous_version() -> None:
    pair, served = MatcherPair(), make_zone(b"www")
    pair.replace(served)
    broken = served.index.with_changes(ZoneChanges((RRset(zone_strategy.APEX, 15, 60, (b"\0",)),)))
    with pytest.raises(InvalidZoneError, match=r"zone z\.test\.: invalid RRset of type 15"):
        pair.native.replace(Zone(broken))
    pair.assert_native_response(make_query(zone_strategy.APEX, 15))


@pytest.mark.slow
def test_every_native_method_catches_panics() -> None:
    """PanicException bypasses `except Exception`, so it could stop the event loop."""
    with pytest.raises(RuntimeError):
        MessageWriter(bytes(4), b"\0\0\1\0\1", b"").add([(b"\0", 15, 60, b"")])
    with pytest.raises(RuntimeError):
        Limiter(1, 1, 1, 99, 99, []).count("192.0.2.1", bytes(12))
    for path in (NATIVE_SOURCES / "ffi").iterdir():
        for methods in re.findall(r"^#\[pymethods\]\n(.*?)^}", path.read_text(), re.MULTILINE | re.DOTALL):
            for name, body in re.findall(r"^    fn (\w+)(.*?)^    }", methods, re.MULTILINE | re.DOTALL):
                assert "catch_panic(" in body or "self.publish(" in body or "catch_unwind(" in body, (
                    f"{path.name}: {name}"
                )


@pytest.mark.slow
@pytest.mark.endurance
@pytest.mark.timeout(600)
def test_old_zone_versions_are_freed() -> None:
    pair = MatcherPair()
    data = ZoneData(zone_strategy.APEX, (zone_strategy.soa(1), zone_strategy.apex_ns()))
    zones = [Zone(ZoneIndex.from_zone(data)) for _ in range(2)]
    before_kb = _resident_kb()
    for number in range(1_000_000):
        pair.replace(zones[number % 2])
    assert pair.native.native.collect() <= 1
    assert _resident_kb() - before_kb < 20_000


def _resident_kb() -> int:
    lines = Path("/proc/self/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("VmRSS"))


@pytest.mark.parametrize("provable_depth", [0, 1, 37, 99, 100])
def test_deep_name_needs_few_nsec3_hashes(provable_depth: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Only the names down to `provable_depth` have NSEC3 records, as with opt-out."""
    names = [from_labels([*[b"a"] * depth, *zone_strategy.APEX_LABELS]) for depth in range(102)]
    unsigned = ZoneData(zone_strategy.APEX, (zone_strategy.soa(1), RRset(names[100], 1, 60, (bytes(4),))))
    keep = iter([name in names[: provable_depth + 1] for name in sorted(names[:101])])
    index, pair = ZoneIndex.from_zone(with_dnssec(unsigned, NSEC3, lambda: next(keep))), MatcherPair()
    pair.replace(Zone(index))
    pair.assert_native_response(make_query(names[101], 1, DO_OPTS[1]))

    chain, sha1 = Nsec3Chain.from_index(index), Mock(wraps=hashlib.sha1)
    assert chain is not None
    monkeypatch.setattr(hashlib, "sha1", sha1)
    proofs = [*chain.prove_nxdomain(names[101])]
    hashes_per_name = 3
    assert sha1.call_count <= 10 * hashes_per_name
    expected = dns.dnssec.nsec3_hash(dns.name.from_wire(names[provable_depth], 0)[0], b"\xab", 2, 1)
    assert proofs[0].owner[1:33] == expected.lower().encode()
