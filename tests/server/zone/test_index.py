"""Property tests for lookups and incremental updates of the Python zone index."""

import itertools

import dns.message
import dns.rdataclass
import dns.rdatatype
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from lib.zonemodel.rrset import RRset, ZoneData
from server.answer.matcher import Matcher
from server.protocol.wire import Reply
from server.zone.catalog import Catalog
from server.zone.index import ZoneIndex
from server.zone.version import Zone
from tests.server import zone_strategy
from tests.server.zone.versions import with_changes

CLIENT = "192.0.2.1"


def query(name: bytes, rdtype: int) -> bytes:
    return b"\x12\x34\x00\x00\x00\x01" + bytes(6) + name + rdtype.to_bytes(2, "big") + b"\x00\x01"


def content(reply: Reply) -> tuple[object, ...]:
    """Return a response's header and ordered records, ignoring case and compression."""
    assert isinstance(reply, bytes)
    message = dns.message.from_wire(reply, one_rr_per_rrset=True)
    sections = [
        [(str(rrset.name).lower(), rrset.ttl, rrset.rdtype, str(rrset[0]).lower()) for rrset in section]
        for section in message.sections[1:]
    ]
    return message.flags, message.rcode(), *sections


@settings(deadline=None)
@given(zone_strategy.zones, st.data())
def test_lookup_is_case_insensitive(zone: ZoneData, data: st.DataObject) -> None:
    catalog = Catalog()
    catalog.replace(Zone(ZoneIndex.from_zone(zone)))
    matcher = Matcher(catalog)
    name = data.draw(st.sampled_from(zone_strategy.names_around(zone)))
    rdtype = data.draw(st.sampled_from(zone_strategy.TYPES))
    question = query(name, rdtype)
    uppercase = question.replace(name, name.upper())
    assert content(matcher.answer(uppercase, CLIENT)) == content(matcher.answer(question, CLIENT))


@settings(deadline=None)
@given(st.lists(zone_strategy.zones, min_size=2, max_size=4))
@pytest.mark.slow
def test_incremental_compile_matches_full_compile(versions: list[ZoneData]) -> None:
    zone = Zone(ZoneIndex.from_zone(versions[0]))
    for before, after in itertools.pairwise(versions):
        changes = zone_strategy.changes_between(before, after)
        zone = with_changes(zone, changes)
        expected = Zone(ZoneIndex.from_zone(after))
        assert zone.index == expected.index


@settings(deadline=None)
@given(zone_strategy.zones, st.lists(zone_strategy.rrsets(), min_size=1, max_size=6))
@pytest.mark.slow
def test_successive_rrset_edits_match_full_compile(zone: ZoneData, edits: list[RRset]) -> None:
    """Each edit adds or removes one RRset. Edits that would make the zone invalid are skipped."""
    version, compiled = zone, Zone(ZoneIndex.from_zone(zone))
    for edit in edits:
        later = zone_strategy.apply_edit(version, edit)
        if later is None:
            continue
        changes = zone_strategy.changes_between(version, later)
        compiled = with_changes(compiled, changes)
        version = later
        assert compiled.index == Zone(ZoneIndex.from_zone(version)).index
