from __future__ import annotations

from ipaddress import IPv4Address

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from lib.zonemodel.records import RecordType

octets = st.one_of(st.integers(0, 260).map(str), st.sampled_from(["", "00", "01", "0x1", "1 ", "\u0661", "1\n", "-1"]))


@given(st.lists(octets, min_size=3, max_size=5).map(".".join))
@example("0.0.0.0")
@example("255.249.199.99")
@example("192.0.2.1\n")
@example("192.0.2.010")
def test_ipv4_addresses_are_read_as_the_standard_library_reads_them(text: str) -> None:
    try:
        expected = IPv4Address(text).packed
    except ValueError:
        with pytest.raises(ValueError, match=r"[Oo]ctet|digits|zeros|characters"):
            RecordType.A.model.to_rdata(text)
    else:
        assert RecordType.A.model.to_rdata(text) == expected
