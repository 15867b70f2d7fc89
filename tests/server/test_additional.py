"""Additional addresses, minimal responses and address rotation, on both data planes."""

from pathlib import Path

import dns.message
import dns.query
import pytest

from server.config import ZoneFile
from server.plane.factory import PURE_PYTHON_ENV
from tests.server.threaded_server import ThreadedServer, config, run_in_thread

ZONE = """$TTL 60
@ SOA host host 1 2 3 4 5
@ NS host
@ RRSIG SOA 13 2 60 20300101000000 20200101000000 1 @ AAAA
host A 192.0.2.1
host RRSIG A 13 3 60 20300101000000 20200101000000 1 @ AAAA
mx MX 1 HOST
mx MX 2 host
mx MX 3 glue.cut
mx MX 4 missing
mx MX 5 other.test.
alias CNAME mx
srv SRV 1 1 1 host
svc SVCB 0 host
web HTTPS 1 . alpn=h2
web SVCB 0 .
web MX 0 .
web AAAA ::1
*.w MX 1 host
*.w HTTPS 1 .
*.w A 192.0.2.2
cut NS host
glue.cut A 192.0.2.3
pool A 192.0.2.1
pool A 192.0.2.2
pool A 192.0.2.3
www CNAME pool
"""
ADDITIONAL = {
    **{question: ["host A"] for question in ("mx MX", "alias MX", "srv SRV", "svc SVCB", "x.w MX")},
    "web HTTPS": ["web AAAA"],
    "x.w HTTPS": ["x.w A"],
    "web SVCB": [],
    "web MX": [],
}


@pytest.fixture(params=["0", "1"], ids=["default", "python"])
def file(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ZoneFile:
    monkeypatch.setenv(PURE_PYTHON_ENV, request.param)
    (tmp_path / "zone").write_text(ZONE)
    return ZoneFile(tmp_path / "zone", "z.test")


def ask(server: ThreadedServer, question: str, *, dnssec: bool = False, query_id: int = 0) -> dns.message.Message:
    name, qtype = question.split()
    query = dns.message.make_query(f"{name}.z.test", qtype, want_dnssec=dnssec, id=query_id)
    return dns.query.udp(query, "127.0.0.1", 30, server.server.addresses[0].port, one_rr_per_rrset=True)


def additional(reply: dns.message.Message) -> list[str]:
    return [f"{str(each.name).lower().removesuffix('.z.test.')} {each.rdtype.name}" for each in reply.additional]


@pytest.mark.parametrize("minimal", [False, True])
def test_authoritative_target_addresses_are_added_unless_minimal(file: ZoneFile, minimal: bool) -> None:
    with run_in_thread(config(zone_files=(file,), minimal_responses=minimal)) as server:
        for question, expected in ADDITIONAL.items():
            reply = ask(server, question)
            assert reply.answer
            assert additional(reply) == ([] if minimal else expected), question
        assert additional(ask(server, "mx MX", dnssec=True)) == ([] if minimal else ["host A", "host RRSIG"])
        assert additional(ask(server, "cut MX")) == ["host A"]
        assert additional(ask(server, "cut MX", dnssec=True)) == ["host A", "host RRSIG"]


@pytest.mark.parametrize("rotate", [False, True])
def test_addresses_rotate_only_if_enabled(file: ZoneFile, rotate: bool) -> None:
    with run_in_thread(config(zone_files=(file,), rotate_addresses=rotate)) as server:
        for question, dnssec in (("pool A", False), ("www A", False), ("www A", True)):
            replies = [ask(server, question, dnssec=dnssec, query_id=number) for number in range(4)]
            orders = ["".join(str(each)[-1] for each in reply.answer[-3:]) for reply in replies]
            assert orders == (["123", "231", "312", "123"] if rotate else ["123"] * 4)
