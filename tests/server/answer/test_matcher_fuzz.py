"""Property tests that the matcher never raises, replies to a response or exceeds the size limit."""

from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from lib.zonemodel.zonefile.codec import read_zone_file
from server.answer.matcher import Matcher
from server.zone.catalog import Catalog
from server.zone.index import ZoneIndex
from server.zone.version import Zone
from tests.effort import effort
from tests.server.conftest import ZONES
from tests.server.fuzzing import assert_valid_response, queries


@pytest.fixture(scope="module")
def matcher() -> Matcher:
    catalog = Catalog()
    catalog.complete = True
    for path in sorted(Path(ZONES).glob("*.zone")):
        catalog.replace(Zone(ZoneIndex.from_zone(read_zone_file(path, None))))
    return Matcher(catalog)


@pytest.mark.slow
@given(packet=st.one_of(queries(), st.binary(max_size=600)), over_tcp=st.booleans())
@settings(max_examples=effort(4_000, full=50_000))
@pytest.mark.timeout(1200)
def test_matcher_handles_many_arbitrary_packets(matcher: Matcher, packet: bytes, over_tcp: bool) -> None:
    assert_valid_response(matcher, packet, over_tcp)
