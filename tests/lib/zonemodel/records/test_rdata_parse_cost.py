"""Tests that record data which would take long to parse is rejected before the parser sees it."""

from typing import Any

import dns.rdata
import dns.rdatatype
import pytest

from lib.base.field import Field, FieldErrorType
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import is_too_large, parse_rdata, parse_rdatas, validate_rdata

EXPENSIVE = {
    "many names": ("HIP", ["2 00 AA== " + ". " * 60_000]),
    "long names": ("HIP", ["2 00 AA== " + ("a." * 126 + " ") * 100]),
    "many records": ("SRV", [f"0 0 {port} ." for port in range(3400)]),
    "many strings": ("TXT", ["a " * 30_000]),
    "adjacent strings": ("TXT", ['""' * 30_000]),
    "a long list": ("SVCB", ["1 . ipv6hint=" + ",".join(["::"] * 20_000)]),
    "a quoted list": ("SVCB", ['1 . ipv6hint="' + ", ".join(["::"] * 20_000) + '"']),
    "parentheses": ("NULL", ["\\# 0 " + "()" * 30_000]),
    "long text": ("TXT", ['"' + "a" * 400_000 + '"']),
}


@pytest.fixture
def parsed(monkeypatch: pytest.MonkeyPatch) -> list[object]:
    """The records that reach dnspython's parser."""
    calls: list[object] = []
    from_text = dns.rdata.from_text

    def recording(*arguments: Any, **options: Any) -> dns.rdata.Rdata:
        calls.append(arguments)
        return from_text(*arguments, **options)

    monkeypatch.setattr(dns.rdata, "from_text", recording)
    return calls


@pytest.mark.parametrize(("kind", "texts"), EXPENSIVE.values(), ids=EXPENSIVE)
def test_expensive_records_are_rejected_unparsed(kind: str, texts: list[str], parsed: list[object]) -> None:
    code = int(dns.rdatatype.from_text(kind))
    assert [error.reason for error in validate_rdata(Field("rdata", texts), code)] == [FieldErrorType.TOO_LONG]
    with pytest.raises(ValueError, match="fit in a DNS message"):
        parse_rdatas(code, texts)
    with pytest.raises(ValueError, match="fit in a DNS message"):
        parse_rdata(code, " ".join(texts))
    assert parsed == []


def test_parsing_stops_when_short_text_has_filled_a_message(parsed: list[object]) -> None:
    code = int(dns.rdatatype.WKS)
    texts = [f"192.0.2.{number} 6 65535" for number in range(200)]
    assert [error.reason for error in validate_rdata(Field("rdata", texts), code)] == [FieldErrorType.TOO_LONG]
    with pytest.raises(ValueError, match="fit in a DNS message"):
        parse_rdatas(code, texts)
    assert len(parsed) < 20


def test_large_ordinary_records_are_accepted() -> None:
    assert not is_too_large([f"0 100 389 dc{number}.corp.example.com." for number in range(1200)])
    words = '"' + "a. b, " * 42 + '" '
    assert len(parse_rdatas(RecordType.TXT.code, [words * 250])) == 1
