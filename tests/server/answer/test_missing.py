"""Missing names share cache entries, and each still gets the bytes that its own lookup would give."""

from itertools import permutations, product
from random import Random
from unittest.mock import Mock

import dns.edns
import dns.message
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from lib.zonemodel import rdtype
from lib.zonemodel.name import to_wire
from lib.zonemodel.rrset import RRset, RRsetVariant
from lib.zonemodel.zonefile.codec import parse_zone_text
from server.answer import responder
from server.answer.responder import AnswerPolicy, Responder
from server.protocol.cookie import ServerCookies
from server.protocol.edns import OptionHandler
from server.protocol.wire import DeferredReply, Transport
from server.zone.catalog import Catalog
from server.zone.index import ZoneIndex
from server.zone.version import Zone
from server.zone.weights import WeightedSet
from tests.effort import effort
from tests.server import zone_strategy
from tests.server.plane.inputs import DO_OPTS, OPTS, make_query, with_dnssec

CLIENT = "192.0.2.1"
RECORDS = """www A 192.0.2.1
a.ent A 192.0.2.2
*.wild A 192.0.2.3
own.wild TXT "exists"
*.alias CNAME www
*.loop CNAME end.loop
*.deep CNAME x.End.deep
*.away CNAME www.signed.test.
*.back CNAME back.signed.test.
*.renamed CNAME abc.old
*.mail MX 10 mx1.mail
*.mail A 192.0.2.4
*.srv SRV 0 0 1 sv1.srv
*.srv HTTPS 1 .
*.srv A 192.0.2.5
old DNAME wild
cut NS ns1.cut
cut NS ns2.cut
ns1.cut A 192.0.2.6
""" + "".join(f"*.big A 10.0.0.{number}\n" for number in range(29))
OTHER_RECORDS = "www A 192.0.2.7\nback CNAME end.back.a.test.\n*.wild A 192.0.2.8\nmmm.wild A 192.0.2.9\n"


def parse(origin, records):
    return parse_zone_text(f"$TTL 60\n@ SOA ns1 box 1 2 3 4 5\n@ NS ns.example.\n{records}", origin, origin)


def catalog_of(*zones):
    catalog = Catalog()
    for zone in zones:
        catalog.replace(Zone(ZoneIndex.from_zone(zone)))
    catalog.complete = True
    return catalog


def query(name, kind="A", **options):
    return dns.message.make_query(name, kind, **options).to_wire()


def assert_like_lookups(catalog, packets, transport=Transport.UDP):
    """Send the packets to one responder in order, and compare each reply with that of a responder without a cache."""
    options = OptionHandler(ServerCookies(now_s=lambda: 1000))
    responders = (
        Responder(catalog, AnswerPolicy(options=options)),
        Responder(catalog, AnswerPolicy(options=options, cache_bytes=0)),
    )
    for packet in packets:
        replies = (each.respond(packet, CLIENT, transport) for each in responders)
        cached, expected = (reply.compute() if isinstance(reply, DeferredReply) else reply for reply in replies)
        assert cached == expected, packet


@pytest.fixture
def catalog():
    catalog = catalog_of(
        parse("a.test", RECORDS),
        parse("kid.a.test", "@ A 192.0.2.10"),  # These two have no delegation.
        parse("k.d.a.test", "@ A 192.0.2.11"),
        with_dnssec(parse("signed.test", OTHER_RECORDS), rdtype.NSEC),
        with_dnssec(parse("hashed.test", OTHER_RECORDS), rdtype.NSEC3),
    )
    catalog.mark_unavailable(to_wire("off.a.test"))
    return catalog


@pytest.fixture
def lookups(monkeypatch):
    spy = Mock(wraps=responder.resolve)
    monkeypatch.setattr(responder, "resolve", spy)
    return spy


@pytest.mark.parametrize(
    ("encloser", "dnssec_ok"),
    [
        *product(("a.test", "www.a.test", "ent.a.test", "wild.a.test", "alias.a.test", "cut.a.test"), (False, True)),
        ("signed.test", False),
        ("wild.hashed.test", False),
    ],
)
def test_names_of_one_size_need_one_lookup(catalog, lookups, encloser, dnssec_ok):
    respond = Responder(catalog, AnswerPolicy()).respond
    names = [f"{labels}.{encloser}." for labels in ("abcde", "FgHiJ", "ab.cd", "x.y.z", "12345")]
    for number, name in enumerate(names):
        cookie = dns.edns.CookieOption(bytes([number]) * 8, b"")
        reply = dns.message.from_wire(respond(query(name, options=[cookie], want_dnssec=dnssec_ok), CLIENT))
        assert str(reply.question[0].name) == name
        assert reply.options[0].client == cookie.client
    assert lookups.call_count == 1
    assert sum(catalog.query_counts[catalog.find(to_wire(encloser))]) == len(names)


@pytest.mark.parametrize(
    ("encloser", "prefixes", "kinds"),
    [
        pytest.param("a.test", "abc www ent", "A", id="existing names"),
        pytest.param("a.test", "abcde a.www b.ent a.ent a.cut", "A", id="closer enclosers"),
        pytest.param("a.test", "abc ns1 box", "A", id="names in the SOA"),
        pytest.param("a.test", "abc kid k.d x.d off", "A DS", id="nested zones"),
        pytest.param("wild.a.test", "abc own *.x x.*", "A TXT ANY", id="wildcard"),
        pytest.param("loop.a.test", "abc end END", "A CNAME", id="CNAME to a missing name"),
        pytest.param("deep.a.test", "abcde x.end y.end", "A", id="CNAME below a missing name"),
        pytest.param("away.a.test", "abc xyz", "A TXT", id="CNAME to a signed zone"),
        pytest.param("back.a.test", "abc end", "A", id="CNAME through another zone"),
        pytest.param("renamed.a.test", "abc xyz", "A", id="CNAME to a DNAME"),
        pytest.param("mail.a.test", "abc mx1", "MX", id="MX target"),
        pytest.param("srv.a.test", "abc sv1 xyz", "SRV HTTPS", id="service targets"),
        pytest.param("old.a.test", "abc xyz own", "A CNAME ANY DNAME", id="DNAME"),
        pytest.param("cut.a.test", "abc ns1 ns2", "A DS NS", id="delegation"),
        pytest.param("big.a.test", "a abcdefghijklmnopqrstuvwxyz b", "A", id="truncation"),
        pytest.param("signed.test", "abc xyz", "A", id="NSEC"),
        pytest.param("wild.signed.test", "abc xyz", "A TXT RRSIG", id="NSEC and a wildcard"),
        pytest.param("hashed.test", "abc def ghi xyz", "A", id="NSEC3"),
    ],
)
def test_no_name_gets_the_response_of_a_different_one(catalog, encloser, prefixes, kinds):
    variants = ({}, {"want_dnssec": True}, {"flags": 0, "use_edns": 0, "payload": 512})
    for kind, options in product(kinds.split(), variants):
        packets = [query(f"{prefix}.{encloser}", kind, **options) for prefix in prefixes.split()]
        for first, second in permutations(packets, 2):
            assert_like_lookups(catalog, (first, second, first, second))


@pytest.mark.parametrize("origin", [".", "a.test"])
@pytest.mark.parametrize("transport", Transport)
def test_labels_that_the_key_leaves_out_are_validated(origin, transport):
    valid = b"\x20" + b"a" * 32 + b"\x20" + b"b" * 32
    others = [
        b"\x41" + b"a" * 65,  # Too long for a label.
        b"\xc0\x0c" + valid[2:],
        b"\x21" + valid[1:],
        valid[:33] + b"\x21" + valid[34:],
        valid[:33] + b"\x1f" + valid[34:],
        valid[:10] + b"\0" + valid[11:],
        valid[:-1] + b"\0",
        b"\x01a" * 200,
    ]
    for opt in OPTS:
        packets = [make_query(labels + to_wire(origin), rdtype.A, opt) for labels in (valid, *others)]
        cut_off = [packets[0][:size] for size in range(len(packets[0]))]
        assert_like_lookups(catalog_of(parse(origin, "")), (*packets, *cut_off), transport)


def test_new_record_ends_the_sharing(catalog):
    respond = Responder(catalog, AnswerPolicy()).respond
    for name in ("abc.a.test", "new.a.test"):
        assert not dns.message.from_wire(respond(query(name), CLIENT)).answer
    catalog.replace(Zone(ZoneIndex.from_zone(parse("a.test", "* A 192.0.2.1"))))
    for name in ("new.a.test", "xyz.a.test"):
        assert dns.message.from_wire(respond(query(name), CLIENT)).answer


def test_each_view_has_its_own_entries():
    views = {address: catalog_of(parse("a.test", f"* A {address}")) for address in ("192.0.2.1", "10.0.0.1")}
    responders = {address: Responder(view, AnswerPolicy()) for address, view in views.items()}
    for name, (address, view) in product(("abc.a.test", "xyz.a.test"), responders.items()):
        assert str(dns.message.from_wire(view.respond(query(name), CLIENT)).answer[0][0]) == address


def test_weighted_wildcard_is_drawn_for_each_name(catalog):
    owner = to_wire("*.wild.a.test")
    variants = [RRsetVariant(1, RRset(owner, rdtype.A, 60, (bytes([last] * 4),))) for last in (1, 2)]
    catalog.zones[to_wire("a.test")].weights = {(owner, rdtype.A): WeightedSet.build(variants)}
    respond = Responder(catalog, AnswerPolicy()).respond
    addresses = {respond(query(f"{number:02}.wild.a.test"), CLIENT)[-4:] for number in range(60)}
    assert addresses == {bytes([1] * 4), bytes([2] * 4)}


@pytest.mark.slow
@pytest.mark.pure_python
@settings(deadline=None, max_examples=effort(40, full=1000))
@given(zone_strategy.zones, st.sampled_from([0, rdtype.NSEC, rdtype.NSEC3]), st.integers())
def test_random_zones_in_a_random_order(zone, denial, seed):
    rng = Random(seed)
    labels = (b"a", b"b", b"c", b"*", b"q")
    names = [zone_strategy.below_apex(*each) for depth in range(5) for each in product(labels, repeat=depth)]
    catalog = catalog_of(with_dnssec(zone, denial) if denial else zone)
    for qtype in rng.sample((*zone_strategy.TYPES, rdtype.ANY), 3):
        opt = rng.choice((*OPTS, *DO_OPTS))
        packets = [make_query(rng.choice((name, name.upper())), qtype, opt) for name in rng.sample(names, 300)]
        assert_like_lookups(catalog, packets, rng.choice(list(Transport)))
