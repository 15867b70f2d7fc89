"""Tests for collecting the records of a zone that is being imported."""

import pytest

from controllers.providers.shared.source_zone import SourceZone
from lib.zonemodel import rdtype
from lib.zonemodel.name import to_wire

ORIGIN, WWW = to_wire("example.test"), to_wire("www.example.test")
ONE, TWO = to_wire("one.test"), to_wire("two.test")


def test_record_set_needs_a_value_and_a_cname_exactly_one() -> None:
    source = SourceZone(ORIGIN)
    with pytest.raises(ValueError, match="cannot have 0 values"):
        source.add(WWW, rdtype.NS, 60, [])
    with pytest.raises(ValueError, match="cannot have 2 values"):
        source.add(WWW, rdtype.CNAME, 60, [ONE, TWO])
    source.add(WWW, rdtype.CNAME, 60, [ONE, ONE])
    source.add(ORIGIN, rdtype.NS, 60, [TWO, ONE])
    assert [each.rdatas for each in source.rrsets] == [(ONE,), (ONE, TWO)]
