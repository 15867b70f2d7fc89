"""CNAME chains across the zones of one server, on both data planes."""

from collections.abc import Iterator
from pathlib import Path

import dns.flags
import dns.message
import dns.query
import dns.rcode
import pytest

from server.config import ZoneFile
from server.plane.factory import PURE_PYTHON_ENV
from server.zone.lookup import MAX_CHAIN
from tests.server.threaded_server import ThreadedServer, config, run_in_thread

APEX = "$TTL 60\n@ SOA ns.example. host 1 2 3 4 5\n@ NS ns.example.\n"
SIGNATURE = "13 3 60 20300101000000 20200101000000 1 @ AAAA"
ZONES = {
    "a.test": f"""@ RRSIG SOA {SIGNATURE}
lab NS ns.example.
child CNAME pi.lab
www CNAME host.b.test.
www RRSIG CNAME {SIGNATURE}
back CNAME back.b.test.
home A 192.0.2.3
gone CNAME gone.b.test.
loop CNAME loop.b.test.
out CNAME out.b.test.
old DNAME b.test.
"""
    + "".join(f"n{number} CNAME n{number}.b.test.\n" for number in range(MAX_CHAIN)),
    "lab.a.test": "pi A 192.0.2.1\n",
    "b.test": f"""@ RRSIG SOA {SIGNATURE}
host A 192.0.2.2
host RRSIG A {SIGNATURE}
back CNAME home.a.test.
loop CNAME loop.a.test.
out CNAME lb.example.org.
"""
    + "".join(f"n{number} CNAME n{number + 1}.a.test.\n" for number in range(MAX_CHAIN)),
}
FOLLOWED = {
    "child A": "NOERROR CNAME A",
    "www A": "NOERROR CNAME A",
    "www CNAME": "NOERROR CNAME",
    "www AAAA": "NOERROR CNAME / b.test.",
    "back A": "NOERROR CNAME CNAME A",
    "gone A": "NXDOMAIN CNAME / b.test.",
    "loop A": "NOERROR CNAME CNAME",
    "out A": "NOERROR CNAME CNAME",
    "host.old A": "NOERROR DNAME CNAME A",
    "n0 A": "NOERROR" + " CNAME" * MAX_CHAIN,
}


@pytest.fixture(params=["0", "1"], ids=["default", "python"])
def files(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> tuple[ZoneFile, ...]:
    monkeypatch.setenv(PURE_PYTHON_ENV, request.param)
    for origin, text in ZONES.items():
        (tmp_path / origin).write_text(APEX + text)
    return tuple(ZoneFile(tmp_path / origin, origin) for origin in ZONES)


@pytest.fixture
def server(files: tuple[ZoneFile, ...]) -> Iterator[ThreadedServer]:
    with run_in_thread(config(zone_files=files)) as running:
        yield running


def ask(
    server: ThreadedServer, question: str, *, tcp: bool = False, recursion: bool = True, dnssec: bool = False
) -> str:
    """Return the RCODE, the types in the answer and the owners in the authority section."""
    name, qtype = question.split()
    query = dns.message.make_query(
        f"{name}.a.test", qtype, use_edns=0, want_dnssec=dnssec, flags=dns.flags.RD * recursion
    )
    send = dns.query.tcp if tcp else dns.query.udp
    reply = send(query, "127.0.0.1", 30, server.server.addresses[0].port, one_rr_per_rrset=True)
    assert reply.flags & dns.flags.AA
    answer = [each.rdtype.name for each in reply.answer]
    return " ".join([dns.rcode.to_text(reply.rcode()), *answer, *(f"/ {each.name}" for each in reply.authority)])


@pytest.mark.parametrize("tcp", [False, True])
def test_chain_continues_in_the_other_zones(server: ThreadedServer, tcp: bool) -> None:
    assert {each: ask(server, each, tcp=tcp) for each in FOLLOWED} == FOLLOWED


def test_each_zone_adds_its_signatures(server: ThreadedServer) -> None:
    assert ask(server, "www A", dnssec=True) == "NOERROR CNAME RRSIG A RRSIG"


def test_query_without_recursion_gets_only_its_zone(server: ThreadedServer) -> None:
    assert ask(server, "child A", recursion=False) == ask(server, "gone A", recursion=False) == "NOERROR CNAME"


def test_chain_ends_at_the_zone_if_following_is_turned_off(files: tuple[ZoneFile, ...]) -> None:
    with run_in_thread(config(zone_files=files, follow_cnames=False)) as server:
        assert ask(server, "child A") == ask(server, "gone A") == "NOERROR CNAME"


def test_query_is_counted_once(server: ThreadedServer) -> None:
    ask(server, "www A")
    ask(server, "home A")  # The reply shows that the first query has been handled.
    catalog = server.server.catalog
    catalog.sync_counters()
    assert sum(map(sum, catalog.query_counts.values())) == 2
