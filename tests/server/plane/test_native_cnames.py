"""Differential tests for CNAME and DNAME chains across zones, which the native matcher must answer itself."""

from contextlib import suppress
from functools import partial
from itertools import product
from random import Random
from unittest.mock import Mock

import dns.flags
import dns.message
import dns.query
import dns.rcode
import pytest

from lib.zonemodel import rdtype
from lib.zonemodel.name import Fqdn, WireName, to_wire
from lib.zonemodel.rrset import RRset, RRsetVariant, ZoneData
from lib.zonemodel.zonefile.codec import parse_zone_text
from server.answer.responder import Responder
from server.config import RateLimitConfig
from server.plane.factory import PURE_PYTHON_ENV
from server.protocol.address import NetworkSet
from server.zone.index import ZoneChanges, ZoneIndex
from server.zone.lookup import MAX_CHAIN
from server.zone.validation import InvalidZoneError, validate_zone
from server.zone.version import Zone
from server.zone.weights import WeightedSet
from tests.effort import effort, vary_seed
from tests.server.plane.inputs import DO_OPTS, OPTS, make_query, with_dnssec
from tests.server.threaded_server import ThreadedServer, config, run_in_thread
from tests.support.requirements import require_native

# ruff: noqa: E402
require_native()

from tests.server.matcher_pair import CLIENT, MatcherPair

APEX = "$TTL 60\n@ SOA ns.example. host 1 2 3 4 5\n@ NS ns.example.\n"
LONG = ".".join(["x" * 60] * 4)
ZONES = {
    "a.test": """lab NS ns.example.
www CNAME Host.B.test.
three CNAME child.b.test.
apex CNAME lab.a.test.
gone CNAME gone.b.test.
loop CNAME loop.b.test.
out CNAME out.b.test.
cut CNAME x.cut.b.test.
big CNAME big.b.test.
mail CNAME mail.b.test.
*.wild CNAME x.wild.b.test.
*.again CNAME again.b.test.
old DNAME b.test.
long CNAME too-long.long.b.test.
"""
    + "".join(f"n{number} CNAME n{number}.b.test.\n" for number in range(MAX_CHAIN)),
    "lab.a.test": "pi A 192.0.2.1\n",
    "b.test": f"""host A 192.0.2.2
child CNAME pi.lab.a.test.
loop CNAME loop.a.test.
out CNAME lb.example.org.
cut NS ns.cut
ns.cut A 192.0.2.3
mail MX 10 host
*.wild A 192.0.2.4
again CNAME second.again.a.test.
twice CNAME host.old.a.test.
owner CNAME old.a.test.
long DNAME {LONG}.test.
"""
    + "".join(f"big A 10.0.0.{number}\n" for number in range(100))
    + "".join(f"n{number} CNAME n{number + 1}.a.test.\n" for number in range(MAX_CHAIN)),
}
ANSWERS = {
    "www": "NOERROR CNAME A",
    "three": "NOERROR CNAME CNAME A",
    "apex": "NOERROR CNAME / SOA",
    "gone": "NXDOMAIN CNAME / SOA",
    "loop": "NOERROR CNAME CNAME",
    "out": "NOERROR CNAME CNAME",
    "cut": "NOERROR CNAME / NS",
    "big": "NOERROR TC",
    "mail": "NOERROR CNAME / SOA",
    "x.wild": "NOERROR CNAME A",
    "first.again": "NOERROR CNAME CNAME CNAME",
    "host.old": "NOERROR DNAME CNAME A",
    "twice.old": "NOERROR DNAME CNAME CNAME CNAME A",
    "owner.old": "NOERROR DNAME CNAME CNAME / SOA",
    "long": "YXDOMAIN CNAME DNAME",
    "n0": "NOERROR" + " CNAME" * MAX_CHAIN,
}
"""The answers over UDP to A queries for names in a.test."""
QTYPES = (
    *(rdtype.A, rdtype.NS, rdtype.CNAME, rdtype.SOA, rdtype.MX),
    *(rdtype.DNAME, rdtype.DS, rdtype.RRSIG, rdtype.NSEC, rdtype.ANY),
)
DENIALS = (None, rdtype.NSEC, rdtype.NSEC3)


def wire(name: str) -> WireName:
    return to_wire(Fqdn(name))


def parse(origin: str, text: str) -> ZoneData:
    return parse_zone_text(APEX + text, origin, origin)


def build(data: ZoneData, denial: int | None = None) -> Zone:
    return Zone(ZoneIndex.from_zone(data if denial is None else with_dnssec(data, denial)))


def summarize(reply: dns.message.Message) -> str:
    words = [dns.rcode.to_text(reply.rcode()), *(["TC"] if reply.flags & dns.flags.TC else [])]
    words += [each.rdtype.name for each in reply.answer]
    return " ".join([*words, *(f"/ {each.rdtype.name}" for each in reply.authority)])


def ask(pair: MatcherPair, name: str) -> dns.message.Message:
    """Return the answer to an A query, on which both matchers must agree."""
    packet = make_query(wire(name), rdtype.A, OPTS[1])
    pair.assert_native_response(packet)
    return dns.message.from_wire(pair.native.native.answer(packet, CLIENT, False) or b"")


def test_chains_get_the_expected_answers() -> None:
    pair = MatcherPair()
    for origin, text in ZONES.items():
        pair.replace(build(parse(origin, text)), "team")
    assert {name: summarize(ask(pair, f"{name}.a.test")) for name in ANSWERS} == ANSWERS


@pytest.mark.slow
@pytest.mark.parametrize(("first", "others"), [*product(DENIALS, repeat=2)])
def test_matchers_agree_with_any_mix_of_signed_zones(first: int | None, others: int | None) -> None:
    pair = MatcherPair()
    for origin, text in ZONES.items():
        pair.replace(build(parse(origin, text), first if origin == "a.test" else others))
    for name, qtype, opt in product(ANSWERS, QTYPES, (b"", *DO_OPTS)):
        pair.assert_native_response(make_query(wire(f"{name}.a.test"), qtype, opt))


def random_name(rng: Random, origin: str) -> str:
    return ".".join([*rng.choices("abc*", k=rng.choice((0, 1, 1, 1, 2))), origin])


def random_zone(rng: Random, origin: str) -> ZoneData:
    """Return a zone with few distinct labels, most of whose names point to any of ZONES."""
    rrsets = {(each.owner, each.rdtype): each for each in parse(origin, "").rrsets}
    for type_ in rng.choices(
        (rdtype.CNAME, rdtype.DNAME, rdtype.A, rdtype.MX, rdtype.NS, rdtype.DS), (9, 2, 2, 1, 1, 1), k=12
    ):
        owner, target = wire(random_name(rng, origin)), wire(random_name(rng, rng.choice([*ZONES])))
        data = {rdtype.A: rng.randbytes(4), rdtype.MX: b"\0\1" + target, rdtype.DS: rng.randbytes(36)}
        rrset = RRset(owner, type_, rng.choice((30, 60)), (data.get(type_, target),))
        candidate = {(owner, type_): rrset} | rrsets
        with suppress(InvalidZoneError):
            validate_zone(ZoneData(wire(origin), tuple(candidate.values())))
            rrsets = candidate
    return ZoneData(wire(origin), tuple(rrsets.values()))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(effort(20, full=1000)))
def test_matchers_agree_on_random_zones(seed: int) -> None:
    rng = Random(vary_seed(seed))
    pair = MatcherPair(
        rng.choice((512, 1232, 4096)),
        minimal_responses=rng.random() < 0.3,
        rotate_addresses=rng.random() < 0.3,
        follow_cnames=rng.random() < 0.9,
    )
    for origin in ZONES:
        zone = build(random_zone(rng, origin), rng.choice(DENIALS))
        pair.replace(zone, rng.choice(("team", "team", "team", "stranger", None)))
    for _ in range(300):
        name, flags = wire(random_name(rng, rng.choice([*ZONES]))), bytes((rng.random() < 0.9, 0))
        pair.assert_native_response(make_query(name, rng.choice(QTYPES), rng.choice((*OPTS, *DO_OPTS)), flags))


@pytest.mark.parametrize(
    ("source", "target", "domain", "is_followed"),
    [
        ("team", "team", "b.test", True),
        ("team", None, "b.test", True),
        ("team", "stranger", "lab.a.test", True),
        ("team", "stranger", "b.test", False),
        ("team", "stranger", "test", False),
        (None, "stranger", "b.test", False),
    ],
)
def test_chain_stays_with_the_owner(source: str | None, target: str | None, domain: str, is_followed: bool) -> None:
    pair = MatcherPair()
    pair.replace(build(parse("a.test", f"www CNAME host.{domain}.\n")), source)
    pair.replace(build(parse(domain, "host A 192.0.2.2\n")), target)
    assert summarize(ask(pair, "www.a.test")) == "NOERROR CNAME" + " A" * is_followed


def test_answer_follows_the_life_of_the_target_zone() -> None:
    pair, target, apex = MatcherPair(), build(parse("b.test", "host A 192.0.2.2\n")), wire("b.test")

    def addresses() -> list[str]:
        reply = ask(pair, "www.a.test")
        assert reply.rcode() == dns.rcode.NOERROR
        return [str(each[0]) for each in reply.answer[1:]]

    pair.replace(build(parse("a.test", "www CNAME host.b.test.\n")), "team")
    assert addresses() == []
    pair.replace(target, "team")
    assert addresses() == ["192.0.2.2"]
    pair.edit(apex, ZoneChanges((RRset(wire("host.b.test"), rdtype.A, 60, (bytes((192, 0, 2, 9)),)),)))
    assert addresses() == ["192.0.2.9"]
    pair.replace(target, "stranger")
    assert addresses() == []
    for end in ("mark_unavailable", "remove"):
        pair.replace(target, "team")
        assert addresses() == ["192.0.2.2"]
        for catalog in (pair.python, pair.native):
            getattr(catalog, end)(apex)
        assert addresses() == []


@pytest.mark.parametrize("seed", range(effort(2, full=30)))
def test_cached_answers_follow_every_change_of_the_zones(seed: int) -> None:
    rng, pair = Random(vary_seed(seed)), MatcherPair()
    versions = {origin: [text, "", "host A 192.0.2.9\npi CNAME host.b.test.\n"] for origin, text in ZONES.items()}
    names = [wire(f"{name}.a.test") for name in ("www", "three", "apex", "gone", "host.old", "lab", "pi.lab")]
    packets = [make_query(name, qtype, DO_OPTS[0]) for name in names for qtype in (rdtype.A, rdtype.DS)]
    pair.complete()
    for _ in range(25):
        origin = rng.choice(list(ZONES))
        if change := rng.choice((None, None, None, "mark_unavailable", "remove")):
            for catalog in (pair.python, pair.native):
                getattr(catalog, change)(wire(origin))
        else:
            zone = build(parse(origin, rng.choice(versions[origin])), rng.choice(DENIALS))
            pair.replace(zone, rng.choice((None, "shop", "blog")))
        for packet in packets:
            pair.assert_same_response(packet)


def test_weights_of_the_target_zone_apply() -> None:
    pair, host = MatcherPair(), wire("host.b.test")
    target = build(parse("b.test", "host A 192.0.2.2\nhost A 192.0.2.3\n"))
    variant = RRsetVariant(1, RRset(host, rdtype.A, 60, (bytes((192, 0, 2, 3)),)))
    target.weights = {(host, rdtype.A): WeightedSet.build([variant])}
    pair.replace(build(parse("a.test", "www CNAME host.b.test.\n")))
    pair.replace(target)
    assert [str(each) for each in ask(pair, "www.a.test").answer[1]] == ["192.0.2.3"]


@pytest.fixture
def slow_path(monkeypatch: pytest.MonkeyPatch) -> Mock:
    """A spy on every packet that reaches the Python responder."""
    spy = Mock(wraps=Responder.respond)
    monkeypatch.delenv(PURE_PYTHON_ENV, raising=False)
    monkeypatch.setattr(Responder, "respond", lambda *args: spy(*args))
    return spy


def serve_zones(server: ThreadedServer) -> None:
    for origin, text in ZONES.items():
        server.read(partial(server.server.catalog.replace, build(parse(origin, text)), namespace="team"))


def test_no_chain_reaches_the_slow_path_and_each_is_counted_once(slow_path: Mock) -> None:
    with run_in_thread(config(zone_files=())) as server:
        serve_zones(server)
        host, port, catalog = server.target.host, server.target.port, server.server.catalog
        for name, expected in ANSWERS.items():
            query = dns.message.make_query(f"{name}.a.test", "A", use_edns=0)
            assert summarize(dns.query.udp(query, host, 20, port)) == expected
            over_tcp = summarize(dns.query.tcp(query, host, 20, port))
            assert over_tcp == expected.replace("TC", "CNAME A")
        assert slow_path.call_count == 0
        server.read(catalog.sync_counters)
        counts = {apex: sum(each) for apex, each in catalog.query_counts.items() if any(each)}
        assert counts == {wire("a.test"): 2 * len(ANSWERS)}

        dns.query.udp(dns.message.make_query("version.bind.", "TXT", "CH"), host, 20, port)
        assert slow_path.call_count == 1


def test_chains_are_rate_limited_in_the_fast_path(slow_path: Mock) -> None:
    limit = RateLimitConfig(responses_per_s=1, slip=1, exempt=NetworkSet())
    with run_in_thread(config(zone_files=(), rate_limit=limit)) as server:
        serve_zones(server)
        query = dns.message.make_query("www.a.test", "A")
        replies = (dns.query.udp(query, server.target.host, 20, server.target.port) for _ in range(1000))
        assert "NOERROR TC" in map(summarize, replies)
        assert slow_path.call_count == 0
