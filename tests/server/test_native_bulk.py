"""Differential tests: native bulk loading either matches the Python compiler or falls back to it."""

from __future__ import annotations

import threading
from collections.abc import Mapping
from pathlib import Path
from random import Random
from typing import Any, TypeVar

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from kube.objects import ObjectKey
from server.plane.factory import has_native
from server.sources.files import read_zone
from server.sources.hosted.content import PageLines, SnapshotContent, SnapshotHeader, parse_line
from server.sources.hosted.store import SnapshotStore
from server.transfer.record import soa_record, zone_records
from server.transfer.secondary import compile_axfr
from server.zone.compile import Zone, compile_zone, recompile
from server.zone.index import ZoneChanges, ZoneIndex
from server.zone.validation import InvalidZoneError, validate_zone
from tests.effort import effort
from tests.server import zone_strategy
from tests.server.conftest import ZONES
from zonemodel.hosted_zone import SOA, NameServer, Transfer
from zonemodel.model import encode_canonical
from zonemodel.name import Fqdn, from_labels, to_wire
from zonemodel.rrset import RRset, ZoneData
from zonemodel.zonefile.codec import ZoneFileError, format_zone_file, parse_zone_text, read_zone_file

if not has_native():
    pytest.skip("the native data plane is not built", allow_module_level=True)

from server.config import ZoneFile
from server.plane.catalog import NativeCatalog, bulk_load_file, bulk_load_records, bulk_load_snapshot, get_bulk
from server.zone.persistent import OverlayMap

Key = TypeVar("Key")

ZONE_HEADER = "$ORIGIN z.test.\n$TTL 1h\n@ IN SOA ns host 1 2 3 4 5\n@ NS ns\nns A 192.0.2.1\n"
TOKENS = st.sampled_from(
    [
        *("@", "a", "b.a", "c.b.a", "*", "*.w", "x.*.w", "cut", "glue.cut", "WwW", "z.test.", "other.", ".", "a..b"),
        *("IN", "in", "CH", "60", "1h30m", "007", "0", "4294967296", "1h3"),
        *("A", "aaaa", "TXT", "MX", "NS", "CNAME", "SRV", "PTR", "SOA", "CAA", "DNAME", "TYPE65280", "RRSIG", "FOO"),
        *("192.0.2.1", "192.0.02.1", "1.2.3", "2001:db8::1", "::ffff:1.2.3.4", "::g", "10", "65536"),
        *(
            '"a b"',
            '"a;b"',
            '""',
            '"a\\"b"',
            "a\\046b",
            "(",
            ")",
            ";",
            "; c",
            '"',
            "\\",
            "\u00e9",
            "$TTL",
            "$ORIGIN",
            "$INCLUDE",
        ),
    ]
)
LINES = st.lists(
    st.builds(
        lambda blank, tokens, gap: blank + gap.join(tokens),
        st.sampled_from(["", "", " ", "\t"]),
        st.lists(TOKENS, max_size=7),
        st.sampled_from([" ", " ", "  ", "\t"]),
    ),
    max_size=6,
)
RECORDS = st.lists(
    st.builds(
        lambda owner, ttl, rest: f"{owner} {ttl} IN {rest}",
        st.sampled_from(["@", "a", "A", "b.a", "d.c.b.a", "*", "*.w", "w", "cut", "g.cut", "*.cut", "alias", "q"]),
        st.sampled_from(["60", "1m", ""]),
        st.sampled_from(
            [
                *(
                    "A 192.0.2.1",
                    "A 192.0.2.2",
                    "AAAA 2001:db8::1",
                    "TXT hello",
                    'TXT "a b" c',
                    "MX 10 mail",
                    "MX 10 MAIL",
                ),
                *(
                    "NS ns.cut",
                    "NS ns",
                    "CNAME a",
                    "CNAME other.test.",
                    "SRV 1 2 3 a",
                    "SRV 1 2 3 A",
                    "PTR a",
                    'CAA 0 issue "x"',
                ),
                *(
                    "TXT ( a\n b )",
                    "A ( 192.0.2.9 ; c\n )",
                    "TXT a\\046b",
                    "HTTPS 1 . alpn=h2",
                    "DS 1 8 2 " + "ab" * 32,
                ),
            ]
        ),
    ),
    max_size=14,
)


def load_in_python(path: Path) -> Zone | None:
    """Load the zone in Python. Return None on any error or warning."""
    try:
        data = read_zone_file(path, None)
        return None if data.warnings else compile_zone(validate_zone(data))
    except (ZoneFileError, InvalidZoneError, ValueError):
        return None


def assert_same_mapping(actual: Mapping[Key, object], expected: Mapping[Key, object]) -> None:
    assert dict(actual) == dict(expected)
    assert len(actual) == len(expected)
    assert all(key in actual and actual[key] == value for key, value in expected.items())


def check_bulk_load(path: Path) -> bool:
    """Return whether the file loads natively and, if so, assert that the result matches Python's."""
    expected = load_in_python(path)
    actual = bulk_load_file(path, None)
    if actual is None:
        return False
    assert expected is not None
    assert_same_zone(actual, expected)
    return True


def assert_same_zone(zone: Zone, expected: Zone) -> None:
    assert zone.index.origin == expected.index.origin
    assert_same_mapping(zone.index.sets, expected.index.sets)
    assert_same_mapping(zone.index.children, expected.index.children)
    assert_same_mapping(zone.index.barriers, expected.index.barriers)
    assert_same_mapping(zone.table.answers, expected.table.answers)
    assert_same_mapping(zone.table.nodes, expected.table.nodes)
    assert zone.table.soa == expected.table.soa


@pytest.mark.parametrize("path", sorted(Path(ZONES).glob("*.zone")), ids=lambda path: path.stem)
def test_bulk_load_matches_python_for_fixture_zones(path: Path) -> None:
    check_bulk_load(path)


def test_common_zone_files_load_natively(tmp_path: Path) -> None:
    read = [check_bulk_load(path) for path in sorted(Path(ZONES).glob("*.zone"))]
    assert any(read)
    path = tmp_path / "zone"
    path.write_text(ZONE_HEADER + 'www 60 A 192.0.2.2\n  AAAA 2001:db8::2 ; why\n*.x TXT "a;b"\nmail MX 10 www\n')
    assert check_bulk_load(path)


@settings(deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])
@given(zone_strategy.zones)
def test_bulk_load_matches_python_for_random_zones(tmp_path: Path, zone: ZoneData) -> None:
    path = tmp_path / "zone"
    path.write_text(format_zone_file(zone))
    check_bulk_load(path)


@settings(
    deadline=None,
    max_examples=effort(75, full=300),
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
@given(RECORDS)
def test_bulk_load_matches_python_for_random_records(tmp_path: Path, records: list[str]) -> None:
    path = tmp_path / "zone"
    path.write_text(ZONE_HEADER + "".join(f"{record}\n" for record in records))
    check_bulk_load(path)


@settings(
    deadline=None,
    max_examples=effort(75, full=300),
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
@given(LINES, st.booleans())
def test_bulk_load_matches_python_for_random_tokens(tmp_path: Path, lines: list[str], trailing_newline: bool) -> None:
    path = tmp_path / "zone"
    path.write_text(ZONE_HEADER + "\n".join(lines) + ("\n" if trailing_newline else ""))
    check_bulk_load(path)


def test_bulk_load_reads_file_larger_than_one_chunk(tmp_path: Path) -> None:
    records = "".join(f"host-{number} 60 TXT {number}-{'x' * 200}\n" for number in range(6_000))
    path = tmp_path / "zone"
    path.write_text(ZONE_HEADER + records + "last TXT ( a\n b )\n")
    assert path.stat().st_size > 1 << 20
    assert check_bulk_load(path)


@settings(deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])
@given(zone_strategy.zones, st.lists(zone_strategy.rrsets(), min_size=1, max_size=4))
def test_bulk_loaded_zone_matches_python_after_edits(tmp_path: Path, zone: ZoneData, edits: list[RRset]) -> None:
    path = tmp_path / "zone"
    path.write_text(format_zone_file(zone))
    native = bulk_load_file(path, None)
    if native is None:
        return
    zone = parse_zone_text(path.read_text(), None, "zone")
    python = compile_zone(ZoneIndex.from_zone(zone))
    for edit in edits:
        updated = zone_strategy.apply_edit(zone, edit)
        if updated is None:
            continue
        changes = zone_strategy.changes_between(zone, updated)
        native = recompile(native, native.index.with_changes(changes), changes)
        python = recompile(python, python.index.with_changes(changes), changes)
        zone = updated
        assert native.index == python.index
        assert (native.table.answers, native.table.nodes) == (python.table.answers, python.table.nodes)


OWNERS = st.sampled_from(
    ["@", "a", "b.a", "d.c.b.a", "*", "*.w", "w", "cut", "g.cut", "A", "a..b", "x_y", "\u00e9", "a\\046b"]
)
RECORD_SETS = st.lists(
    st.builds(
        lambda owner, ttl, body: {"name": owner, "ttl": ttl, **body},
        OWNERS,
        st.sampled_from([0, 60, 300, 2**31 - 1]),
        st.sampled_from(
            [
                {"type": "A", "a": {"addresses": ["192.0.2.1"]}},
                {"type": "A", "a": {"addresses": ["192.0.2.9", "192.0.2.1", "192.0.2.9"]}},
                {"type": "A", "a": {"addresses": ["192.0.2.01"]}},
                {"type": "AAAA", "aaaa": {"addresses": ["2001:db8::1", "::ffff:192.0.2.1"]}},
                {"type": "AAAA", "aaaa": {"addresses": ["2001:DB8::1"]}},
                {"type": "AAAA", "a": {"addresses": ["192.0.2.1"]}},
                {"type": "TXT", "txt": {"values": ["hello", 'a "b"']}},
                {"type": "CNAME", "cname": {"target": "a.z.test"}},
                {"type": "CNAME", "cname": {"target": "A.z.test"}},
                {"type": "TXT", "txt": {"values": ["", "\u00e9" * 200, "x" * 600]}},
                {"type": "MX", "mx": {"records": [{"preference": 10, "exchange": "mail.z.test"}]}},
                {"type": "MX", "mx": {"records": [{"preference": 0, "exchange": "."}]}},
                {
                    "type": "MX",
                    "mx": {
                        "records": [
                            {"preference": 20, "exchange": "a.z.test"},
                            {"preference": 5, "exchange": "b.a.z.test"},
                        ]
                    },
                },
                {"type": "NS", "ns": {"nameServers": ["g.cut.z.test"]}},
                {"type": "CAA", "caa": {"records": [{"flags": 0, "tag": "issue", "value": "ca.test"}]}},
                {"type": "MX", "mx": {"records": [{"preference": 10, "exchange": "Mail.z.test"}]}},
                {"type": "NS", "ns": {"nameServers": ["g.cut.z.test", "ns.other.test"]}},
                {"type": "NS", "ns": {"nameServers": ["NS.other.test", "a.other.test"]}},
            ]
        ),
    ),
    max_size=12,
)


@settings(deadline=None, max_examples=effort(50, full=200))
@given(RECORD_SETS)
def test_bulk_load_matches_python_for_random_snapshots(record_sets: list[dict[str, object]]) -> None:
    servers = (
        NameServer(name="ns.z.test", addresses=("192.0.2.1",)),
        NameServer(name="a.z.test", addresses=("192.0.2.2",)),
    )
    header = SnapshotHeader(Fqdn("z.test"), 1, SOA(mname="ns.z.test", rname="host.z.test"), servers, Transfer())
    lines = tuple(sorted(encode_canonical(each) for each in record_sets))
    content = SnapshotContent(
        header, "", {"one": PageLines.from_lines(lines[::2]), "two": PageLines.from_lines(lines[1::2])}
    )
    try:
        expected = compile_zone(validate_zone(content.zone_data()))
    except ValueError:
        expected = None
    try:
        actual = bulk_load_snapshot(
            to_wire(header.domain),
            header.rrsets().values(),
            (page.text for page in content.pages.values()),
            lambda line: parse_line(line, header.domain),
        )
    except ValueError:
        assert expected is None
        return
    if actual is not None:
        assert expected is not None
        assert_same_zone(actual, expected)


def make_snapshot(serial: int, sets: list[dict[str, object]]) -> SnapshotContent:
    header = SnapshotHeader(
        Fqdn("z.test"), serial, SOA(mname="ns.o.test", rname="host.z.test"), (NameServer(name="ns.o.test"),), Transfer()
    )
    page = PageLines.from_lines(sorted(map(encode_canonical, sets)))
    return SnapshotContent(header, page.digest, {page.digest: page})


def host(name: str, address: str = "192.0.2.1") -> dict[str, object]:
    return {"name": name, "ttl": 60, "type": "A", "a": {"addresses": [address]}}


def make_cname_snapshot(serial: int, target: str, aliases: int) -> SnapshotContent:
    sets: list[dict[str, object]] = [
        {"name": f"a{number}", "ttl": 60, "type": "CNAME", "cname": {"target": "big.z.test"}}
        for number in range(aliases)
    ]
    return make_snapshot(serial, [*sets, host("big", target)])


@pytest.fixture
def ran_in_thread(monkeypatch: pytest.MonkeyPatch) -> list[bool]:
    """Record whether each `recompile` call runs in a background thread."""
    seen: list[bool] = []

    def recording_recompile(*args: object) -> Zone:
        seen.append(threading.current_thread() is not threading.main_thread())
        return recompile(*args)  # type: ignore[arg-type]  # Arguments are passed through.

    monkeypatch.setattr("server.sources.hosted.store.recompile", recording_recompile)
    return seen


@pytest.mark.parametrize(("aliases", "full_reload"), [(10, False), (2000, True)])
async def test_edit_triggers_bulk_reload_only_when_many_cnames_depend_on_it(
    aliases: int, full_reload: bool, ran_in_thread: list[bool]
) -> None:
    catalog, key = NativeCatalog(1232, 1), ObjectKey("n", "z")
    catalog.complete = True
    store = SnapshotStore(catalog, lambda _: None)
    await store.replace(key, make_cname_snapshot(1, "192.0.2.1", aliases))
    (first,) = store
    edited = make_cname_snapshot(2, "192.0.2.2", aliases)
    await store.replace(key, edited)
    (second,) = store
    assert ran_in_thread == ([] if full_reload else [False])
    assert_same_zone(second.zone, compile_zone(validate_zone(edited.zone_data())))
    delta = second.zone.delta
    assert delta is not None
    assert delta.base_soa is first.zone.index.rrsets_at(zone_strategy.APEX)[6]
    assert delta.owners == {zone_strategy.APEX, from_labels([b"big", *zone_strategy.APEX_LABELS])}
    packet = bytes.fromhex("000100000001000000000000") + from_labels([b"a7", *zone_strategy.APEX_LABELS]) + b"\0\1\0\1"
    reply = catalog.native.answer(packet, "192.0.2.1", False)
    assert reply is not None
    assert reply.endswith(bytes((192, 0, 2, 2)))


async def test_delegation_change_recompiles_in_thread_only_when_it_covers_unchanged_names(
    ran_in_thread: list[bool], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("server.sources.hosted.store._MAX_INLINE_LINES", 3)
    store, key = SnapshotStore(NativeCatalog(1232, 1), lambda _: None), ObjectKey("n", "z")
    hosts = [host(f"h{number}") for number in range(600)]
    glue = host("ns.sub")
    cut: dict[str, object] = {"name": "sub", "ttl": 60, "type": "NS", "ns": {"nameServers": ["ns.sub.z.test"]}}
    await store.replace(key, make_snapshot(1, hosts))
    for serial, more, expect_thread in (
        (2, [glue, cut], False),
        (3, [], False),
        (4, [glue], False),
        (5, [glue, cut], True),
        (6, [glue], True),
    ):
        content = make_snapshot(serial, hosts + more)
        await store.replace(key, content)
        assert ran_in_thread.pop() is expect_thread, serial
        (served,) = store
        assert_same_zone(served.zone, compile_zone(validate_zone(content.zone_data())))


def test_catalog_answers_from_bulk_loaded_zone(tmp_path: Path) -> None:
    path = tmp_path / "zone"
    path.write_text(ZONE_HEADER + "www 60 A 192.0.2.2\nalias CNAME www\n*.w TXT any\n")
    catalog = NativeCatalog(1232, 1)
    zone = catalog.load_file(path, None)
    assert zone is not None
    assert isinstance(zone.index.sets, OverlayMap)
    catalog.prepare(zone)
    catalog.replace(zone)
    reference = NativeCatalog(1232, 1)
    reference.replace(read_zone(ZoneFile(path)))
    for labels, qtype in (
        ([b"www"], 1),
        ([b"www"], 28),
        ([b"alias"], 1),
        ([b"x", b"w"], 16),
        ([b"no"], 1),
        ([b"w"], 1),
    ):
        packet = b"\0\1\0\0\0\1\0\0\0\0\0\0" + from_labels([*labels, b"z", b"test"]) + bytes((0, qtype, 0, 1))
        reply = catalog.native.answer(packet, "192.0.2.1", False)
        assert reply is not None
        assert reply == reference.native.answer(packet, "192.0.2.1", False)


def supported_subset(zone: ZoneData) -> ZoneData:
    """Remove the RRsets that native loading does not support."""
    sets = (
        rrset
        for rrset in zone.rrsets
        if rrset.rdtype not in {zone_strategy.DNAME, 65280} and b"\x01*" not in rrset.owner[1:]
    )
    return ZoneData(zone.origin, tuple(sets))


@settings(
    deadline=None,
    max_examples=effort(75, full=300),
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
@given(zone_strategy.zones.map(supported_subset), st.lists(zone_strategy.rrsets(), max_size=4))
def test_delegations_cnames_and_wildcards_compile_as_in_python(
    tmp_path: Path, zone: ZoneData, edits: list[RRset]
) -> None:
    path = tmp_path / "zone"
    path.write_text(format_zone_file(zone))
    native = bulk_load_file(path, None)
    assert native is not None
    zone = parse_zone_text(path.read_text(), None, "zone")
    python = compile_zone(ZoneIndex.from_zone(zone))
    assert_same_zone(native, python)
    for edit in edits:
        updated = zone_strategy.apply_edit(zone, edit)
        if updated is None:
            continue
        changes = zone_strategy.changes_between(zone, updated)
        native = recompile(native, native.index.with_changes(changes), changes)
        zone = updated
        assert_same_zone(native, compile_zone(ZoneIndex.from_zone(zone)))


def test_bulk_load_leaves_only_apex_of_typical_zone_to_python(tmp_path: Path) -> None:
    path = tmp_path / "zone"
    path.write_text(
        ZONE_HEADER
        + "cut NS ns.cut\ncut NS ns.other.test.\ncut NS ns\nns.cut A 192.0.2.7\ncut DS 1 8 2 "
        + "ab" * 32
        + "\nwww A 192.0.2.2\nwww MX 10 mail.www\nalias CNAME www\nchain CNAME alias\nout CNAME www.other.test.\n"
        + "no CNAME missing\n*.w TXT any\nw A 192.0.2.3\n*.empty A 192.0.2.4\np PTR Www\n_sip._tcp SRV 1 2 3 www\nto-empty CNAME empty\n"
    )
    assert check_bulk_load(path)
    zone = bulk_load_file(path, None) or pytest.fail("the zone file was not loaded natively")
    bulk = get_bulk(zone.table.nodes) or pytest.fail("the zone is not backed by native tables")
    assert {owner for owner, *_ in bulk.uncompiled_rrsets()} == {zone.index.origin}
    assert not bulk.uncompiled_empty_non_terminals()


@settings(deadline=None, max_examples=effort(50, full=200))
@given(zone_strategy.zones, st.randoms(use_true_random=False))
def test_bulk_load_matches_python_for_shuffled_axfr_records(zone: ZoneData, order: Random) -> None:
    index = ZoneIndex.from_zone(zone)
    records = [soa_record(index), *zone_records(index)]
    order.shuffle(records)
    actual = bulk_load_records(zone.origin, records)
    if actual is None:
        assert len(supported_subset(zone).rrsets) < len(zone.rrsets)
    else:
        assert_same_zone(actual, compile_axfr(zone.origin, records))


def test_bulk_load_falls_back_on_unsupported_or_invalid_records() -> None:
    apex = to_wire("z.test")
    soa = zone_strategy.soa(1).rdatas[0]
    for record in (
        (apex, 46, 300, bytes(30)),
        (to_wire("elsewhere.test"), 1, 300, bytes(4)),
        (apex, 6, 300, soa + b"x"),
    ):
        assert bulk_load_records(apex, [(apex, 6, 300, soa), record]) is None


@settings(
    deadline=None,
    max_examples=effort(15, full=60),
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
@given(zone_strategy.zones.map(supported_subset), st.lists(zone_strategy.rrsets(), max_size=4))
def test_bulk_loaded_and_python_compiled_zones_give_same_responses(
    tmp_path: Path, zone: ZoneData, edits: list[RRset]
) -> None:
    """Also covers an edited version whose base version was never published."""
    path = tmp_path / "zone"
    path.write_text(format_zone_file(zone))
    native, reference = NativeCatalog(1232, 1), NativeCatalog(1232, 1)
    actual = native.load_file(path, None)
    assert actual is not None
    zone = parse_zone_text(path.read_text(), None, "zone")
    for edit in edits:
        if (updated := zone_strategy.apply_edit(zone, edit)) is not None:
            changes = zone_strategy.changes_between(zone, updated)
            actual, zone = recompile(actual, actual.index.with_changes(changes), changes), updated
    native.replace(actual)
    reference.replace(compile_zone(ZoneIndex.from_zone(zone)))
    for name in zone_strategy.names_around(zone):
        if len(name) > 255:
            continue
        for qtype in (1, 2, 5, 15, 16, 28, 43):
            packet = b"\0\1\0\0\0\1\0\0\0\0\0\0" + name + bytes((0, qtype, 0, 1))
            reply = native.native.answer(packet, "192.0.2.1", False)
            assert reply == reference.native.answer(packet, "192.0.2.1", False)


def test_unavailable_zone_is_restored_without_iterating_over_names(monkeypatch: pytest.MonkeyPatch) -> None:
    """`prepare` does the conversion, even for an edited version, so `replace` does not block the event loop."""
    hosts = [
        RRset(from_labels([b"h%d" % number, *zone_strategy.APEX_LABELS]), 1, 60, (bytes(4),)) for number in range(50)
    ]
    index = ZoneIndex.from_zone(ZoneData(zone_strategy.APEX, (zone_strategy.soa(1), zone_strategy.apex_ns(), *hosts)))
    catalog = NativeCatalog(1232, 1)
    zone = catalog.load_records(zone_strategy.APEX, [soa_record(index), *zone_records(index)])
    assert zone is not None
    changes = ZoneChanges((zone_strategy.soa(2),), ((hosts[0].owner, 1),))
    edited = recompile(zone, zone.index.with_changes(changes), changes)
    monkeypatch.setattr(OverlayMap, "__iter__", None)
    for version in (zone, edited):
        catalog.mark_unavailable(zone_strategy.APEX)
        catalog.prepare(version)
        with monkeypatch.context() as patched:
            patched.setattr(NativeCatalog, "_build_content", None)
            catalog.replace(version)
        packet = b"\0\1\0\0\0\1\0\0\0\0\0\0" + hosts[0].owner + b"\0\1\0\1"
        reply = catalog.native.answer(packet, "192.0.2.1", False)
        assert reply is not None
        assert reply[3] == (0 if version is zone else 3)


def test_large_patch_is_converted_in_prepare_instead_of_replace(monkeypatch: pytest.MonkeyPatch) -> None:
    catalog = NativeCatalog(1232, 1)
    big = from_labels([b"big", *zone_strategy.APEX_LABELS])
    aliases = [from_labels([b"a%d" % number, *zone_strategy.APEX_LABELS]) for number in range(400)]
    sets = [zone_strategy.soa(1), zone_strategy.apex_ns(), RRset(big, 1, 60, (bytes(4),))]
    hosts = [from_labels([b"h%d" % number, *zone_strategy.APEX_LABELS]) for number in range(600)]
    sets += [RRset(each, 1, 60, (bytes(4),)) for each in hosts]
    index = ZoneIndex.from_zone(
        ZoneData(zone_strategy.APEX, (*sets, *(RRset(each, 5, 60, (big,)) for each in aliases)))
    )
    zone = catalog.load_records(zone_strategy.APEX, [soa_record(index), *zone_records(index)])
    assert zone is not None
    catalog.replace(zone)
    changes = ZoneChanges((zone_strategy.soa(2), RRset(big, 1, 60, (b"\7\7\7\7",))))
    edited = recompile(zone, zone.index.with_changes(changes), changes)
    catalog.prepare(edited)
    with monkeypatch.context() as patched:
        patched.setattr(NativeCatalog, "_build_content", None)
        patched.setattr(NativeCatalog, "_patch", None)
        catalog.replace(edited)
    packet = b"\0\1\0\0\0\1\0\0\0\0\0\0" + aliases[7] + b"\0\1\0\1"
    assert (catalog.native.answer(packet, "192.0.2.1", False) or b"").endswith(b"\7\7\7\7")
    catalog.prepare(edited)
    sets = [RRset(big, each.rdtype, 60, each.rdatas) for each in (zone_strategy.soa(1), zone_strategy.apex_ns())]
    catalog.replace(compile_zone(ZoneIndex.from_zone(ZoneData(big, tuple(sets)))))
    assert catalog.native.answer(packet, "192.0.2.1", False) is None  # Python answers cross-zone CNAMEs.


def test_prepared_zone_cache_tolerates_concurrent_eviction(monkeypatch: pytest.MonkeyPatch) -> None:
    class RacingDict(dict[int, Any]):
        """A dict that behaves as if another thread always removed the key first."""

        def pop(self, version: int, *default: object) -> object:
            super().pop(version, None)
            return super().pop(version, *default)

    catalog = NativeCatalog(1232, 1)
    monkeypatch.setattr(catalog, "_prepared", RacingDict())
    for _ in range(9):
        catalog.prepare(
            compile_zone(
                ZoneIndex.from_zone(ZoneData(zone_strategy.APEX, (zone_strategy.soa(1), zone_strategy.apex_ns())))
            )
        )
    assert len(catalog._prepared) == 4


def test_bulk_load_falls_back_on_panic() -> None:
    index = ZoneIndex.from_zone(ZoneData(zone_strategy.APEX, (zone_strategy.soa(1), zone_strategy.apex_ns())))
    owner = from_labels([b"mail", *zone_strategy.APEX_LABELS])
    broken = (owner, zone_strategy.MX, 60, b"\0")  # Truncated RDATA, which validation normally rejects.
    assert bulk_load_records(zone_strategy.APEX, [soa_record(index), *zone_records(index), broken]) is None
