"""Tests that CNAME chains stop at the boundary of a nested zone on the same server."""

from collections.abc import Iterator

import pytest

from lib.zonemodel.name import to_wire
from lib.zonemodel.rrset import RRset
from lib.zonemodel.zonefile.codec import parse_zone_text
from server.zone.index import ZoneChanges
from server.zone.validation import validate_zone
from server.zone.version import Zone
from tests.server.threaded_server import ThreadedServer, config, run_in_thread
from tests.server.zone.versions import with_changes

OUTER = """$ORIGIN outer.test.
$TTL 300
@ SOA ns.example. h.example. 1 2 3 4 60
@ NS ns.example.
in CNAME www.inner
twice CNAME in
gone CNAME absent.inner
*.wild CNAME www.inner
old DNAME inner
apex CNAME inner
own CNAME @
www.inner A 192.0.2.1
here CNAME there
there A 192.0.2.3
"""
INNER = """$ORIGIN inner.outer.test.
$TTL 300
@ SOA ns.example. h.example. 1 2 3 4 60
@ NS ns.example.
@ TXT "inner"
www A 192.0.2.2
"""
CROSS_ZONE_NAMES = [
    "in.outer.test.",
    "twice.outer.test.",
    "gone.outer.test.",
    "x.wild.outer.test.",
    "www.old.outer.test.",
    "apex.outer.test.",
]


def serve(server: ThreadedServer, text: str) -> None:
    zone = Zone(validate_zone(parse_zone_text(text, None, "zone")))
    server.read(lambda: server.server.catalog.replace(zone))


@pytest.fixture
def server() -> Iterator[ThreadedServer]:
    with run_in_thread(config(zone_files=())) as found:
        yield found


def lookup(server: ThreadedServer, name: str, rdtype: str = "A") -> list[str]:
    """Return the RCODE and answer RDATA, asserting that UDP (native) and TCP (Python) agree."""
    replies = [server.target.query(name, rdtype, tcp=tcp) for tcp in (False, True)]
    found = [[str(each.rcode()), *(str(rrset[0]) for rrset in each.answer)] for each in replies]
    assert found[0] == found[1]
    return found[0]


def assert_chains_stop_at_inner_zone(server: ThreadedServer) -> None:
    assert lookup(server, "in.outer.test.") == ["0", "www.inner.outer.test."]
    assert not server.target.query("in.outer.test.", "A").authority
    assert lookup(server, "in.outer.test.", "MX") == ["0", "www.inner.outer.test."]
    assert lookup(server, "twice.outer.test.") == ["0", "in.outer.test.", "www.inner.outer.test."]
    assert lookup(server, "gone.outer.test.") == ["0", "absent.inner.outer.test."]
    assert lookup(server, "x.wild.outer.test.") == ["0", "www.inner.outer.test."]
    assert lookup(server, "x.wild.outer.test.", "TXT") == ["0", "www.inner.outer.test."]
    assert lookup(server, "www.old.outer.test.") == ["0", "inner.outer.test.", "www.inner.outer.test."]
    assert lookup(server, "apex.outer.test.", "TXT") == ["0", "inner.outer.test."]
    assert lookup(server, "in.outer.test.", "CNAME") == ["0", "www.inner.outer.test."]
    assert lookup(server, "www.inner.outer.test.") == ["0", "192.0.2.2"]
    assert lookup(server, "here.outer.test.") == ["0", "there.outer.test.", "192.0.2.3"]


@pytest.mark.parametrize("order", [(OUTER, INNER), (INNER, OUTER)], ids=["outer first", "inner first"])
def test_cname_chain_stops_at_nested_zone(server: ThreadedServer, order: tuple[str, str]) -> None:
    for text in order:
        serve(server, text)
    assert_chains_stop_at_inner_zone(server)


def test_cname_chain_resumes_when_nested_zone_is_removed(server: ThreadedServer) -> None:
    serve(server, OUTER)
    before = {name: lookup_udp(server, name) for name in CROSS_ZONE_NAMES}
    assert before["in.outer.test."] == (0, ["www.inner.outer.test.", "192.0.2.1"])
    assert before["gone.outer.test."] == (3, ["absent.inner.outer.test."])
    serve(server, INNER)
    assert_chains_stop_at_inner_zone(server)
    server.read(lambda: server.server.catalog.remove(to_wire("inner.outer.test")))
    assert {name: lookup_udp(server, name) for name in CROSS_ZONE_NAMES} == before


def lookup_udp(server: ThreadedServer, name: str) -> tuple[int, list[str]]:
    reply = server.target.query(name, "A")
    return int(reply.rcode()), [str(rrset[0]) for rrset in reply.answer]


def test_cname_chain_still_stops_after_outer_zone_update(server: ThreadedServer) -> None:
    first = Zone(validate_zone(parse_zone_text(OUTER, None, "zone")))
    server.read(lambda: server.server.catalog.replace(first))
    serve(server, INNER)
    more = RRset(to_wire("more.outer.test"), 5, 300, (to_wire("www.inner.outer.test"),))
    shadowed = RRset(to_wire("www.inner.outer.test"), 1, 300, (b"\xc0\x00\x02\x09",))
    changes = ZoneChanges((more, shadowed))
    later = with_changes(first, changes)
    server.read(lambda: server.server.catalog.replace(later))
    assert_chains_stop_at_inner_zone(server)
    assert lookup(server, "more.outer.test.") == ["0", "www.inner.outer.test."]


def test_cname_chain_stops_at_unavailable_nested_zone(server: ThreadedServer) -> None:
    serve(server, OUTER)
    server.read(lambda: server.server.catalog.mark_unavailable(to_wire("inner.outer.test")))
    assert lookup(server, "in.outer.test.") == ["0", "www.inner.outer.test."]
    assert lookup(server, "www.inner.outer.test.") == ["2"]


def test_ds_at_nested_apex_comes_from_outer_zone(server: ThreadedServer) -> None:
    serve(server, OUTER.replace("www.inner A 192.0.2.1", "inner NS ns.example.\ninner DS 1 13 2 " + "ab" * 32))
    serve(server, INNER)
    own = server.target.query("own.outer.test.", "DS")
    assert [str(rrset.name) for rrset in (*own.answer, *own.authority)] == ["own.outer.test.", "outer.test."]
    found = lookup(server, "apex.outer.test.", "DS")
    assert (found[:2], len(found)) == (["0", "inner.outer.test."], 3)
