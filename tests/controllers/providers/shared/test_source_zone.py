"""Tests for collecting the records and aliases of a zone that is being imported."""

from __future__ import annotations

import pytest

from controllers.providers.shared.source_zone import SkipReason, SourceZone
from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName, to_wire
from lib.zonemodel.rrset import ZoneData
from lib.zonemodel.zonefile.reader import UnparsedRecord, ZoneFileError

ORIGIN, WWW = to_wire("example.test"), to_wire("www.example.test")
ONE, TWO = to_wire("one.test"), to_wire("two.test")


def read(owner: WireName | None, kind: str) -> SourceZone:
    error = ZoneFileError("zone.db", 7, "unknown type")
    return SourceZone.from_zone(ZoneData(ORIGIN, ()), [UnparsedRecord(owner, kind, error, 60, ("lb.example.net.",))])


@pytest.mark.parametrize("kind", ["ALIAS", "ANAME"])
def test_alias_line_becomes_an_alias_for_each_address_type(kind: str) -> None:
    source = read(WWW, kind)
    assert [(each.type, each.target) for each in source.aliases] == [
        ("A", "lb.example.net"),
        ("AAAA", "lb.example.net"),
    ]
    assert source.skipped == []


@pytest.mark.parametrize(
    ("owner", "kind"), [(WWW, "URL"), (None, "ALIAS"), (ONE, "ALIAS")], ids=["other type", "no owner", "other zone"]
)
def test_other_unparsed_line_is_skipped_with_its_location(owner: WireName | None, kind: str) -> None:
    source = read(owner, kind)
    assert [(each.reason, each.detail) for each in source.skipped] == [
        (SkipReason.UNREADABLE, "zone.db:7: unknown type")
    ]
    assert source.aliases == []


def test_record_set_needs_a_value_and_a_cname_exactly_one() -> None:
    source = SourceZone(ORIGIN)
    with pytest.raises(ValueError, match="cannot have 0 values"):
        source.add(WWW, rdtype.NS, 60, [])
    with pytest.raises(ValueError, match="cannot have 2 values"):
        source.add(WWW, rdtype.CNAME, 60, [ONE, TWO])
    source.add(WWW, rdtype.CNAME, 60, [ONE, ONE])
    source.add(ORIGIN, rdtype.NS, 60, [TWO, ONE])
    assert [each.rdatas for each in source.rrsets] == [(ONE,), (ONE, TWO)]
