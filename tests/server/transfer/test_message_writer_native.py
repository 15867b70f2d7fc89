"""Tests that the native and Python transfer encoders produce the same messages."""

from collections.abc import Iterable, Sequence
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lib.zonemodel.name import WireName, to_wire
from lib.zonemodel.protocol.message_reader import read_message
from lib.zonemodel.protocol.record import Record
from lib.zonemodel.rrset import RRset, ZoneData
from lib.zonemodel.zonefile.codec import read_zone_file
from server.transfer.message_writer import TransferEncoder, pack
from server.transfer.record import zone_records
from server.zone.index import ZoneChanges, ZoneIndex
from server.zone.validation import validate_zone
from server.zone.version import Zone
from tests.server.zone_strategy import APEX, zones
from tests.support.requirements import require_native

# ruff: noqa: E402
require_native()

from server.plane.catalog import bulk_load_file
from server.plane.native import NativeTransferEncoder
from tests.server.zone.versions import with_changes

HEAD = b"\x12\x34\x84\x00"
QUESTION = APEX + b"\0\xfc\0\x01"
OPT = b"\0\0\x29\x04\xd0\0\0\0\0\0\0"
NATIVE = NativeTransferEncoder()

labels = st.sampled_from([b"a", b"A", b"b", b"mail", b"MAIL", b"x" * 62])
names = st.lists(labels, max_size=4).map(lambda found: WireName(b"".join(bytes([len(x)]) + x for x in found) + b"\0"))
record_lists = st.lists(
    st.one_of(
        st.builds(
            Record, names.map(lambda name: WireName(name.lower())), st.sampled_from([2, 5, 12, 39]), st.just(60), names
        ),
        st.builds(lambda owner, mail: Record(WireName(owner.lower()), 15, 300, b"\0\x0a" + mail), names, names),
        st.builds(lambda one, two: Record(WireName(one.lower()), 6, 300, one + two + bytes(20)), names, names),
        st.builds(lambda owner, data: Record(WireName(owner.lower()), 16, 9, data * 60), names, st.binary(max_size=50)),
    ),
    max_size=40,
)


def read(messages: Iterable[bytes]) -> list[Record]:
    return [record for message in messages for record in read_message(message).answer]


@given(record_lists, st.sampled_from([b"", QUESTION, QUESTION.upper()]), st.sampled_from([b"", OPT]))
def test_native_record_encoding_matches_python(records: Sequence[Record], question: bytes, opt: bytes) -> None:
    assert list(NATIVE.encode_records(records, HEAD, question, opt)) == list(pack(records, HEAD, question, opt))


@given(zones)
def test_native_zone_encoding_matches_python(zone: ZoneData) -> None:
    index = ZoneIndex.from_zone(zone)
    expected = list(TransferEncoder().encode_zone(index, HEAD, QUESTION, OPT))
    found = list(NATIVE.encode_zone(index, HEAD, QUESTION, OPT))
    assert sorted(read(found)) == sorted(read(expected))
    assert read(found)[0] == read(found)[-1] == read(expected)[0]


def write(path: Path, hosts: int) -> Path:
    """Write a zone with ordinary hosts, CNAMEs, delegations and wildcards."""
    lines = ["$ORIGIN edit.test.", "$TTL 300", "@ SOA ns host 1 3600 1 86400 60", "@ NS ns", "ns A 192.0.2.1"]
    for number in range(hosts):
        host = f"h{number}"
        lines += (
            f"{host} A 192.0.2.{number % 256}",
            f"{host} AAAA 2001:db8::{number:x}",
            f"{host} TXT text{number} more",
        )
        lines += (f"deep.{host}.tree SRV 1 2 {number} {host}", f"mail{number % 50}.x 60 MX {number} Mail.{host}")
        lines += (
            f"alias{number} CNAME {host}",
            f"cut{number % 9} NS ns.cut{number % 9}",
            f"*.w{number % 9} A 192.0.2.{number % 256}",
        )
    path.write_text("\n".join(lines) + "\n")
    return path


@pytest.mark.slow
def test_natively_loaded_zone_is_transferred_completely(tmp_path: Path) -> None:
    path = write(tmp_path / "zone", 1000)
    found = bulk_load_file(path, None)
    assert found is not None
    index, expected = found.index, validate_zone(read_zone_file(path, None))
    messages = list(NATIVE.encode_zone(index, HEAD, b"", OPT))
    assert len(messages) > 5
    records = read(messages)
    assert records[0] == records[-1]
    assert sorted(records[1:-1]) == sorted(zone_records(expected))
    again = list(pack(records, HEAD, b"", OPT))
    assert messages == again


def test_transfer_includes_changes_made_after_native_load(tmp_path: Path) -> None:
    before = bulk_load_file(write(tmp_path / "zone", 100), None)
    assert before is not None
    gone, changed, new = to_wire("h1.edit.test"), to_wire("h2.edit.test"), to_wire("new.edit.test")
    changes = ZoneChanges(
        (RRset(changed, 1, 77, (b"\x01\x02\x03\x04",)), RRset(new, 1, 78, (b"\x01\x02\x03\x05",))),
        tuple((gone, type_) for type_ in before.index.sets[gone]),
    )
    after = with_changes(before, changes)
    records = read(NATIVE.encode_zone(after.index, HEAD, b"", b""))
    assert sorted(records[1:-1]) == sorted(zone_records(after.index))
    assert {record.ttl_s for record in records if record.owner in {new, changed} and record.rdtype == 1} == {77, 78}
    assert gone not in {record.owner for record in records}
    was = read(NATIVE.encode_zone(before.index, HEAD, b"", b""))
    assert sorted(was[1:-1]) == sorted(zone_records(before.index)) == sorted(zone_records(Zone(before.index).index))
