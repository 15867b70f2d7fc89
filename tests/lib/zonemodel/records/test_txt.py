"""The reading of a TXT value that commands, the console and DNSEndpoints share."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lib.zonemodel import rdtype
from lib.zonemodel.records.rdata import format_rdata
from lib.zonemodel.records.txt import parse_text


@given(st.lists(st.binary(max_size=255), min_size=1, max_size=4))
def test_printed_value_reads_back_with_the_same_strings(strings: list[bytes]) -> None:
    rdata = b"".join(bytes([len(each)]) + each for each in strings)
    assert parse_text(format_rdata(rdtype.TXT, rdata)) == rdata


@pytest.mark.parametrize(
    ("text", "rdata"),
    [
        ('a "b"', b'\x05a "b"'),
        ('"a" b', b"\x01a\x01b"),
        ('"a""b" ', b"\x01a\x01b"),
        (r"\# 2 0161", b"\x01a"),
        ('"' + r"\097" * 256 + '"', b"\xff" + b"a" * 255 + b"\x01a"),
    ],
)
def test_value_is_read(text: str, rdata: bytes) -> None:
    assert parse_text(text) == rdata


@pytest.mark.parametrize("text", ['"a', r'"\256"', r'"\1a"', '"a"; b', '"a"\n"b"', r"\# 2 05", "\ud800"])
def test_malformed_value_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=r"."):
        parse_text(text)
