"""The responder's cache: what it saves, what it must not change, and its size."""

import tracemalloc
from dataclasses import replace
from itertools import product
from unittest.mock import Mock

import dns.edns
import dns.message
import pytest

from lib.zonemodel import rdtype
from lib.zonemodel.name import to_wire
from lib.zonemodel.rrset import RRset, RRsetVariant
from lib.zonemodel.zonefile.codec import parse_zone_text
from server.answer import responder
from server.answer.responder import AnswerPolicy, Responder
from server.protocol.cookie import ServerCookies
from server.protocol.edns import OptionHandler
from server.protocol.wire import Transport
from server.zone.catalog import Catalog
from server.zone.index import ZoneIndex
from server.zone.version import Zone
from server.zone.weights import WeightedSet

CLIENT = "192.0.2.1"
APEX = to_wire("a.test")
RECORDS = "www A 192.0.2.1\nwww A 192.0.2.2\nwww HTTPS 1 .\n" + "".join(f"big A 10.0.0.{n}\n" for n in range(28))


def zone(records=RECORDS, origin="a.test"):
    text = f"$TTL 60\n@ SOA ns.example. host 1 2 3 4 5\n@ NS ns.example.\n{records}"
    return Zone(ZoneIndex.from_zone(parse_zone_text(text, origin, origin)))


def query(name, kind="A", **options):
    return dns.message.make_query(name, kind, **options).to_wire()


def values(reply):
    return [str(each) for rrset in dns.message.from_wire(reply, one_rr_per_rrset=True).answer for each in rrset]


@pytest.fixture
def catalog():
    catalog = Catalog()
    catalog.replace(zone())
    catalog.complete = True
    return catalog


@pytest.fixture
def lookups(monkeypatch):
    spy = Mock(wraps=responder.resolve)
    monkeypatch.setattr(responder, "resolve", spy)
    return spy


@pytest.mark.parametrize("transport", Transport)
def test_other_id_case_and_cookie_need_no_lookup(catalog, lookups, transport):
    respond = Responder(catalog, AnswerPolicy()).respond
    for number, name in enumerate(("www.a.test.", "wWw.A.test.", "WWW.a.TEST.")):
        cookie = dns.edns.CookieOption(bytes([number]) * 8, b"")
        reply = dns.message.from_wire(respond(query(name, options=[cookie], id=number), CLIENT, transport))
        assert (reply.id, str(reply.question[0].name), reply.options[0].client) == (number, name, cookie.client)
        assert len(reply.answer[0]) == 2
    assert lookups.call_count == 1
    assert catalog.query_counts[APEX][rdtype.QTYPE_INDEX[b"\0\1"]] == sum(catalog.query_counts[APEX]) == 3


def test_similar_queries_get_their_own_responses(catalog):
    """Every pair of these queries differs in something that a careless key would leave out."""
    handler = OptionHandler(ServerCookies(now_s=lambda: 1000), nsid=b"a-name-that-takes-room")
    policy = AnswerPolicy(options=handler)
    cached, reference = Responder(catalog, policy), Responder(catalog, replace(policy, cache_bytes=0))
    # All have 12 bytes. The answer for `big` fits in 512 bytes only if the response has no option.
    options = [[dns.edns.GenericOption(code, bytes(8))] for code in (65001, 3, 10, 11, 12)]
    variants = [{}, {"flags": 0}, {"want_dnssec": True}, {"use_edns": 1}, {"use_edns": 0, "payload": 512}]
    variants += [{"options": each, "payload": 512} for each in options]
    names = ["www.a.test.", "big.a.test.", "www\\000.a.test.", "www\\000.b.test.", "\\000" + "x" * 20 + ".a.test."]
    names.append("\\000" + "x" * 20 + ".b.test.")
    packets = [query(name, kind, **each) for name, kind, each in product(names, ("A", "HTTPS", "TYPE97"), variants)]
    packets += [
        change for packet in packets[:10] for change in (packet + b"\0", packet[:-1], packet[:-8] + b"\xff" * 8)
    ]
    for _, packet, transport in product(range(2), packets, Transport):
        assert cached.respond(packet, CLIENT, transport) == reference.respond(packet, CLIENT, transport), packet.hex()


def test_rotation_follows_the_id(catalog, lookups):
    respond = Responder(catalog, AnswerPolicy(rotate_addresses=True)).respond
    first = [values(respond(query("www.a.test", id=number), CLIENT))[0] for number in (1, 2, 3, 4)]
    assert first == ["192.0.2.2", "192.0.2.1"] * 2
    assert lookups.call_count == 1


def test_weighted_step_of_a_chain_is_drawn_for_each_query(catalog):
    owner, source = to_wire("go.b.test"), zone("go CNAME www.a.test.\n", "b.test")
    targets = ("www.a.test.", "big.a.test.")
    variants = [RRsetVariant(1, RRset(owner, rdtype.CNAME, 60, (to_wire(each),))) for each in targets]
    source.weights = {(owner, rdtype.CNAME): WeightedSet.build(variants)}
    catalog.replace(source)
    respond = Responder(catalog, AnswerPolicy()).respond
    assert {values(respond(query("go.b.test"), CLIENT, Transport.TCP))[0] for _ in range(60)} == set(targets)


def test_no_response_outlives_a_change_of_any_zone(catalog):
    catalog.replace(zone("go CNAME www.a.test.\n", "b.test"))
    respond, packet = Responder(catalog, AnswerPolicy()).respond, query("go.b.test")
    changes = [
        (lambda: None, ["192.0.2.1", "192.0.2.2"]),
        (lambda: catalog.replace(zone("www A 192.0.2.3\n")), ["192.0.2.3"]),
        (lambda: catalog.replace(zone("@ A 192.0.2.4\n", "www.a.test")), ["192.0.2.4"]),
        (lambda: catalog.mark_unavailable(to_wire("www.a.test")), []),
        (lambda: catalog.remove(to_wire("www.a.test")), ["192.0.2.3"]),
        (lambda: catalog.replace(catalog.zones[APEX], namespace="shop"), []),
    ]
    for change, addresses in changes:
        change()
        assert values(respond(packet, CLIENT)) == values(respond(packet, CLIENT)) == ["www.a.test.", *addresses]


def test_new_cookie_secret_applies_at_once(catalog):
    cookies = ServerCookies([b"1" * 16], now_s=lambda: 1000)
    respond = Responder(catalog, AnswerPolicy(options=OptionHandler(cookies))).respond
    packet = query("www.a.test", options=[dns.edns.CookieOption(bytes(8), b"")])
    respond(packet, CLIENT)
    cookies.set_secrets([b"2" * 16])
    assert cookies.is_valid(respond(packet, CLIENT)[-24:], CLIENT)
    assert not cookies.is_valid(respond(packet, "192.0.2.2")[-24:], CLIENT)


def test_flood_of_new_names_is_bounded_and_evicts_no_name_in_use(catalog, lookups):
    limit_bytes = 100_000
    respond, popular = Responder(catalog, AnswerPolicy(cache_bytes=limit_bytes)).respond, query("www.a.test")
    flood = [popular.replace(b"\x03www", b"\x04%04d" % number) for number in range(1500)]
    for packet in flood:
        respond(packet, CLIENT)
        respond(popular, CLIENT)
    assert lookups.call_count == 2  # The missing names share one.


@pytest.mark.parametrize("prefix", ["", "missing."])
def test_memory_stays_below_the_limit(catalog, prefix):
    catalog.replace(zone("".join(f"{number:04} A 192.0.2.1\n" for number in range(1500))))
    limit_bytes, packet = 200_000, query(f"{prefix}www.a.test")
    respond = Responder(catalog, AnswerPolicy(cache_bytes=limit_bytes)).respond
    tracemalloc.start()
    try:
        for number in range(1500):
            respond(packet.replace(b"\x03www", b"\x04%04d" % number), CLIENT)
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert limit_bytes / 3 < peak_bytes < limit_bytes
