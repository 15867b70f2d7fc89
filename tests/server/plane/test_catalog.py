"""Differential tests: native bulk loading either matches the Python loader or falls back to it."""

from collections.abc import Mapping
from pathlib import Path
from unittest.mock import Mock

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from lib.base.model import encode_canonical
from lib.zonemodel.hosted_zone import SOA, NameServer, Transfer
from lib.zonemodel.name import Fqdn, to_wire
from lib.zonemodel.rrset import RRset, ZoneData
from lib.zonemodel.zonefile.codec import format_zone_file, parse_zone_text, read_zone_file
from lib.zonemodel.zonefile.reader import ZoneFileError
from server.sources.files import read_zone
from server.sources.hosted.content import PageLines, SnapshotContent, SnapshotHeader, parse_line
from server.zone.index import ZoneIndex
from server.zone.validation import InvalidZoneError, validate_zone
from server.zone.version import Zone
from tests.effort import effort
from tests.server import zone_strategy
from tests.server.conftest import ZONES
from tests.support.requirements import require_native
from tests.support.wire_names import from_labels

# ruff: noqa: E402
require_native()

from server.config import ZoneFile
from server.plane.catalog import NativeCatalog, bulk_load_file, bulk_load_snapshot
from tests.server.zone.versions import with_changes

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
        return None if data.warnings else Zone(validate_zone(data))
    except ZoneFileError, InvalidZoneError, ValueError:
        return None


def assert_same_mapping[Key](actual: Mapping[Key, object], expected: Mapping[Key, object]) -> None:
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
    for owner in expected.index.sets:
        for name in (owner, *expected.index.ancestors(owner)):
            assert zone.index.child_count(name) == expected.index.child_count(name)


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
@pytest.mark.slow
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
@pytest.mark.slow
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
@pytest.mark.slow
def test_bulk_load_matches_python_for_random_tokens(tmp_path: Path, lines: list[str], trailing_newline: bool) -> None:
    path = tmp_path / "zone"
    path.write_text(ZONE_HEADER + "\n".join(lines) + ("\n" if trailing_newline else ""))
    check_bulk_load(path)


@pytest.mark.slow
def test_bulk_load_reads_file_larger_than_one_chunk(tmp_path: Path) -> None:
    records = "".join(f"host-{number} 60 TXT {number}-{'x' * 200}\n" for number in range(6_000))
    path = tmp_path / "zone"
    path.write_text(ZONE_HEADER + records + "last TXT ( a\n b )\n")
    assert path.stat().st_size > 1 << 20
    assert check_bulk_load(path)


@settings(deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])
@given(zone_strategy.zones, st.lists(zone_strategy.rrsets(), min_size=1, max_size=4))
@pytest.mark.slow
def test_bulk_loaded_zone_matches_python_after_edits(tmp_path: Path, zone: ZoneData, edits: list[RRset]) -> None:
    path = tmp_path / "zone"
    path.write_text(format_zone_file(zone))
    native = bulk_load_file(path, None)
    if native is None:
        return
    zone = parse_zone_text(path.read_text(), None, "zone")
    python = Zone(ZoneIndex.from_zone(zone))
    for edit in edits:
        updated = zone_strategy.apply_edit(zone, edit)
        if updated is None:
            continue
        changes = zone_strategy.changes_between(zone, updated)
        native = with_changes(native, changes)
        python = with_changes(python, changes)
        zone = updated
        assert_same_zone(native, python)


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
        expected = Zone(validate_zone(content.zone_data()))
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


def test_catalog_answers_from_bulk_loaded_zone(tmp_path: Path) -> None:
    path = tmp_path / "zone"
    path.write_text(ZONE_HEADER + "www 60 A 192.0.2.2\nalias CNAME www\n*.w TXT any\n")
    catalog = NativeCatalog(1232, 1)
    zone = catalog.load_file(path, None)
    assert zone is not None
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


@settings(
    deadline=None,
    max_examples=effort(75, full=300),
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
@given(zone_strategy.zones, st.lists(zone_strategy.rrsets(), max_size=4))
@pytest.mark.slow
def test_delegations_cnames_and_wildcards_compile_as_in_python(
    tmp_path: Path, zone: ZoneData, edits: list[RRset]
) -> None:
    path = tmp_path / "zone"
    path.write_text(format_zone_file(zone))
    native = bulk_load_file(path, None)
    assert native is not None
    zone = parse_zone_text(path.read_text(), None, "zone")
    python = Zone(ZoneIndex.from_zone(zone))
    assert_same_zone(native, python)
    for edit in edits:
        updated = zone_strategy.apply_edit(zone, edit)
        if updated is None:
            continue
        changes = zone_strategy.changes_between(zone, updated)
        native = with_changes(native, changes)
        zone = updated
        assert_same_zone(native, Zone(ZoneIndex.from_zone(zone)))


def test_typical_zone_loads_natively(tmp_path: Path) -> None:
    path = tmp_path / "zone"
    path.write_text(
        ZONE_HEADER
        + "cut NS ns.cut\ncut NS ns.other.test.\ncut NS ns\nns.cut A 192.0.2.7\ncut DS 1 8 2 "
        + "ab" * 32
        + "\nwww A 192.0.2.2\nwww MX 10 mail.www\nalias CNAME www\nchain CNAME alias\nout CNAME www.other.test.\n"
        + "no CNAME missing\n*.w TXT any\nw A 192.0.2.3\n*.empty A 192.0.2.4\np PTR Www\n_sip._tcp SRV 1 2 3 www\nto-empty CNAME empty\n"
    )
    assert check_bulk_load(path)


@settings(
    deadline=None,
    max_examples=effort(15, full=60),
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
@given(zone_strategy.zones, st.lists(zone_strategy.rrsets(), max_size=4))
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
            actual, zone = with_changes(actual, changes), updated
    native.replace(actual)
    reference.replace(Zone(ZoneIndex.from_zone(zone)))
    for name in zone_strategy.names_around(zone):
        if len(name) > 255:
            continue
        for qtype in (1, 2, 5, 15, 16, 28, 43):
            packet = b"\0\1\0\0\0\1\0\0\0\0\0\0" + name + bytes((0, qtype, 0, 1))
            reply = native.native.answer(packet, "192.0.2.1", False)
            assert reply == reference.native.answer(packet, "192.0.2.1", False)


def test_bulk_load_falls_back_on_truncated_rdata() -> None:
    valid = (zone_strategy.soa(1), zone_strategy.apex_ns())
    owner = from_labels([b"mail", *zone_strategy.APEX_LABELS])
    broken = RRset(owner, zone_strategy.MX, 60, (b"\0",))  # Truncated RDATA, which validation normally rejects.
    assert bulk_load_snapshot(zone_strategy.APEX, valid, (), Mock()) is not None
    assert bulk_load_snapshot(zone_strategy.APEX, (*valid, broken), (), Mock()) is None
