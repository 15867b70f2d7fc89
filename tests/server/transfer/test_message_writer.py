"""Tests for encoding and parsing transfer messages, cross-checked with dnspython."""

import dns.exception
import dns.message
import dns.name
import dns.rdatatype
import pytest
from hypothesis import given
from hypothesis import strategies as st

from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName, to_wire
from lib.zonemodel.protocol.message_reader import read_message
from lib.zonemodel.protocol.rdata import read_name
from lib.zonemodel.protocol.record import Record
from lib.zonemodel.rrset import ZoneData
from server.transfer.message_writer import TARGET_BYTES, pack
from server.transfer.record import decode_records, encode_records, zone_records
from server.zone.index import ZoneIndex
from tests.server.zone_strategy import APEX, names_around, zones

HEAD = b"\x12\x34\x84\x00"
QUESTION = APEX + b"\0\xfc\0\x01"
LENIENT_TYPES = {rdtype.SVCB, rdtype.HTTPS, *range(128, 256), 256, 260}
"""Types that we parse more leniently than dnspython: SVCB, HTTPS, meta-types (RFC 6895), URI and AMTRELAY."""


def records_of(zone: ZoneData) -> list[Record]:
    return list(zone_records(ZoneIndex.from_zone(zone)))


def texts(packet: bytes) -> list[tuple[str, int, str]]:
    """Parse the answer records with dnspython, preserving case."""
    message = dns.message.from_wire(packet, one_rr_per_rrset=True, question_only=False)
    return [(rrset.name.to_text(), rrset.ttl, rrset[0].to_wire().hex()) for rrset in message.answer]


@given(zones)
def test_records_round_trip_through_messages(zone: ZoneData) -> None:
    records = records_of(zone)
    packets = list(pack(records, HEAD, QUESTION))
    messages = [read_message(packet) for packet in packets]
    assert [record for message in messages for record in message.answer] == records
    assert messages[0].question == (APEX, rdtype.AXFR, 1)
    theirs = [each for packet in packets for each in texts(packet)]
    assert theirs == [(_text(r.owner), r.ttl_s, r.rdata.hex()) for r in records]


@given(zones)
def test_records_round_trip_through_storage_format(zone: ZoneData) -> None:
    records = records_of(zone)
    assert list(decode_records(encode_records(records))) == records


def test_compression_preserves_name_case() -> None:
    names = [to_wire("Mail.Shop.example"), to_wire("mail.shop.example"), to_wire("MAIL.SHOP.EXAMPLE")]
    records = [Record(to_wire("shop.example"), rdtype.CNAME, 60, name) for name in names]
    (packet,) = pack(records, HEAD, to_wire("ShOp.ExAmPlE") + b"\0\xfc\0\x01")
    assert [record.rdata for record in read_message(packet).answer] == names
    assert {owner for owner, _, _ in texts(packet)} == {"shop.example."}


def test_large_zone_is_split_into_compressed_messages() -> None:
    records = [Record(to_wire(f"host{number}.example"), rdtype.A, 60, bytes(4)) for number in range(10_000)]
    packets = list(pack(records, HEAD, to_wire("example") + b"\0\xfc\0\x01"))
    assert all(len(packet) <= TARGET_BYTES for packet in packets)
    assert sum(map(len, packets)) < 30 * len(records)
    assert [record for packet in packets for record in read_message(packet).answer] == records
    assert [read_message(packet).question is None for packet in packets] == [False] + [True] * (len(packets) - 1)


def test_maximum_size_record_gets_its_own_message() -> None:
    huge = Record(WireName(b"\x3f" + b"x" * 63 + APEX), 65280, 60, bytes(65_241))
    small = Record(APEX, rdtype.A, 60, bytes(4))
    packets = list(pack([small, huge, small], HEAD, QUESTION))
    assert len(packets) == 3
    assert max(map(len, packets)) <= 65535
    assert [record for packet in packets for record in read_message(packet).answer] == [small, huge, small]


@given(zones, st.data())
def test_corrupted_message_is_parsed_or_raises_value_error(zone: ZoneData, data: st.DataObject) -> None:
    packet = bytearray(next(pack(records_of(zone), b"\0\0\0\0", QUESTION)))
    for _ in range(data.draw(st.integers(1, 4))):
        packet[data.draw(st.integers(0, len(packet) - 1))] = data.draw(st.integers(0, 255))
    octets = bytes(packet[: data.draw(st.integers(0, len(packet)))] if data.draw(st.booleans()) else packet)
    try:
        message = read_message(octets)
    except ValueError:
        return
    records = (*message.answer, *message.authority)
    if not any(octets[2:4] + octets[10:12]) and LENIENT_TYPES.isdisjoint(record.rdtype for record in records):
        try:
            dns.message.from_wire(octets)  # dnspython must accept whatever we accept.
        except dns.exception.FormError as error:
            assert isinstance(error.__cause__, ValueError), octets.hex()  # noqa: PT017 - only invalid values are tolerated
    for record in message.answer:
        assert len(record.owner) <= 255
        assert read_name(record.owner, 0) == (record.owner, len(record.owner))


@given(st.binary(max_size=600))
def test_random_bytes_raise_only_descriptive_errors(octets: bytes) -> None:
    try:
        read_message(octets)
    except ValueError as error:
        assert str(error)  # noqa: PT017 - parsing may also succeed


@pytest.mark.parametrize(
    "octets",
    [
        b"\xc0\x00",
        b"\x01a\xc0\x00",
        b"\x01a\xc0\x02\x01b\xc0\x00",
        b"\x40a",
        b"\x80a",
        b"\x3fshort",
        b"\xc0",
        b"",
        (b"\x3f" + b"x" * 63) * 4 + b"\0",
    ],
)
def test_malformed_name_is_rejected(octets: bytes) -> None:
    with pytest.raises(ValueError, match=r"name|label|pointer"):
        read_name(octets, 0)


def test_long_pointer_chain_is_decompressed() -> None:
    chain = b"\x01a\0" + b"".join(b"\x01b" + (0xC000 + max(3 + 4 * (n - 1), 0)).to_bytes(2, "big") for n in range(60))
    name, end = read_name(chain, len(chain) - 4)
    assert (len(name), end) == (60 * 2 + 3, len(chain))


@given(zones)
def test_read_name_stops_at_root_label(zone: ZoneData) -> None:
    for name in names_around(zone):
        assert read_name(name + b"rest", 0) == (name, len(name))


def _text(name: bytes) -> str:
    return dns.name.from_wire(name, 0)[0].to_text()


def reply_with(number: int, data: bytes) -> bytes:
    owner = to_wire("a.z.test")
    record = owner + number.to_bytes(2, "big") + b"\0\1" + bytes(4) + len(data).to_bytes(2, "big") + data
    return HEAD + b"\0\0\0\1\0\0\0\0" + record


@pytest.mark.parametrize(
    ("number", "data"),
    [
        (52, "030101ab"),  # TLSA with a short digest
        (43, "00010d0200"),  # DS with a short digest
        (44, "0101ab"),  # SSHFP with a short fingerprint
        (64, "000000" + "00010003026832"),  # SVCB with priority 0 and parameters
        (256, "00010001"),  # URI without a target
        (260, "0a09ff"),  # AMTRELAY with an unassigned relay type
        (257, "000165"),
        (65280, ""),
    ],
)
def test_well_formed_rdata_with_unknown_values_is_accepted(number: int, data: str) -> None:
    """A secondary must pass data through unchanged (RFC 3597 section 1)."""
    (record,) = read_message(reply_with(number, bytes.fromhex(data))).answer
    assert record.rdata.hex() == data


@pytest.mark.parametrize(
    ("number", "data"),
    [
        (16, ""),
        (16, "0561"),
        (1, "c00002"),
        (64, "0001000001000302"),
        (64, "0000"),
        (50, "01"),
        (51, "0100"),
        (52, "03"),
    ],
)
def test_malformed_rdata_is_rejected(number: int, data: str) -> None:
    with pytest.raises(ValueError, match=f"of type {number}"):
        read_message(reply_with(number, bytes.fromhex(data)))
