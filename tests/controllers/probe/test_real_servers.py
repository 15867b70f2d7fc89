"""Tests that probe real NSD, Knot and BIND servers."""

from pathlib import Path

import dns.message
import dns.rdatatype
import pytest

from controllers.probe.address import Address
from controllers.probe.answer import Answer, AnswerKind, Question, parse_answer
from controllers.probe.client import NetworkDnsClient
from controllers.probe.delegation import DelegationResolver
from controllers.probe.round import ProbeRound, Server, probe
from tests.controllers.probe.reference_servers import blackhole_server, run_reference_server, zone_text
from tests.support.name_servers import KINDS
from tools.ports import free_port

pytestmark = pytest.mark.real_process

ZONE = "shop.test"
BIG = " ".join(f'"{letter * 200}"' for letter in "abcdefghi")
BODY = f"""ns1 IN A 127.0.0.1
ns2 IN A 127.0.0.1
www IN A 192.0.2.1
www IN A 192.0.2.2
alias IN CNAME www
out IN CNAME www.elsewhere.test.
*.app 60 IN A 192.0.2.7
child IN NS ns.child
ns.child IN A 192.0.2.53
big IN TXT {BIG}
mail IN MX 10 MX1.{ZONE}.
caa IN CAA 0 issue "ca.test"
"""
TIMEOUT_S = 10.0


async def query_server(server: Address, name: str, kind: str) -> Answer:
    question = Question(name, dns.rdatatype.from_text(kind))
    reply = await NetworkDnsClient().query(server, question, TIMEOUT_S)
    return parse_answer(reply, question, ZONE) if isinstance(reply, dns.message.Message) else reply


@pytest.mark.parametrize("kind", KINDS)
async def test_real_server_responses_are_classified(kind: str, tmp_path: Path) -> None:
    async with run_reference_server(kind, tmp_path / kind, {ZONE: zone_text(ZONE, BODY)}) as peer:

        async def lookup(name: str, rtype: str) -> Answer:
            return await query_server(peer.address, name, rtype)

        www = await lookup("www.shop.test", "A")
        assert www == Answer(AnswerKind.DATA, "NOERROR", frozenset({"192.0.2.1", "192.0.2.2"}), 300)
        assert (await lookup("www.shop.test", "AAAA")).outcome is AnswerKind.NO_DATA
        assert (await lookup("nothing.shop.test", "A")).outcome is AnswerKind.NO_NAME
        alias = await lookup("alias.shop.test", "A")
        assert (alias.outcome, alias.chain) == (AnswerKind.ALIAS, ("www.shop.test",))
        assert alias.values == {"192.0.2.1", "192.0.2.2"}
        out = await lookup("out.shop.test", "A")
        assert (out.outcome, out.chain, out.values) == (AnswerKind.ALIAS, ("www.elsewhere.test",), frozenset())
        assert (await lookup("alias.shop.test", "CNAME")).values == {"www.shop.test"}
        assert (await lookup("qwertyuiop.app.shop.test", "A")).values == {"192.0.2.7"}
        child = await lookup("child.shop.test", "NS")
        assert child.outcome is AnswerKind.DATA
        assert child.values == {"ns.child.shop.test"}
        below = await lookup("host.child.shop.test", "A")
        assert (below.outcome, below.cut) == (AnswerKind.REFERRAL, "child.shop.test")
        assert (await lookup("mail.shop.test", "MX")).values == {"10 mx1.shop.test"}
        assert (await lookup("caa.shop.test", "CAA")).values == {'0 issue "ca.test"'}
        foreign = await lookup("www.elsewhere.test", "A")
        assert foreign.outcome is AnswerKind.LAME


@pytest.mark.parametrize("kind", KINDS)
async def test_truncated_response_falls_back_to_tcp(kind: str, tmp_path: Path) -> None:
    async with run_reference_server(kind, tmp_path / kind, {ZONE: zone_text(ZONE, BODY)}) as peer:
        big = await query_server(peer.address, "big.shop.test", "TXT")
        assert big.values == {"".join(letter * 200 for letter in "abcdefghi")}


async def test_unresponsive_server_does_not_affect_other_servers(tmp_path: Path) -> None:
    async with run_reference_server("nsd", tmp_path / "nsd", {ZONE: zone_text(ZONE, BODY)}) as peer:
        with blackhole_server() as silent:
            servers = [Server("here", (peer.address,)), Server("gone", (silent,))]
            questions = [Question(f"n{number}.shop.test", dns.rdatatype.A) for number in range(20)]
            found = await probe(ZONE, servers, questions, NetworkDnsClient(), 0.4)
    assert {answer.outcome for answer in found[silent].values()} == {AnswerKind.NO_RESPONSE}
    assert len(found[silent]) == len(found[peer.address]) == 22
    assert {found[peer.address][each].outcome for each in questions} == {AnswerKind.NO_NAME}


@pytest.mark.slow
async def test_discovery_combines_delegation_and_apex_ns_records(tmp_path: Path) -> None:
    hosts = ["127.0.1.1", "127.0.1.2", "127.0.1.3"]
    port = free_port()
    # ns3 is in the apex NS records but not in the delegation.
    body = "ns1 IN A 127.0.1.2\nns3 IN A 127.0.1.3\n"
    own = zone_text(ZONE, body, names=("ns1", "ns3"))
    parent_zone = zone_text(
        "test", f"ns1 IN A {hosts[0]}\nns2 IN A {hosts[0]}\nshop IN NS ns1.shop\nns1.shop IN A 127.0.1.2\n"
    )
    async with (
        run_reference_server("nsd", tmp_path / "above", {"test": parent_zone}, hosts[0], port) as parent,
        run_reference_server("nsd", tmp_path / "one", {ZONE: own}, hosts[1], port),
        run_reference_server("knot", tmp_path / "two", {ZONE: own}, hosts[2], port),
    ):
        resolver = DelegationResolver(NetworkDnsClient(), (parent.address,), TIMEOUT_S, port)
        found = await resolver.discover(ZONE)
        assert [(each.name, [str(a) for a in each.addresses]) for each in found.servers] == [
            ("ns1.shop.test", [f"127.0.1.2:{port}"]),
            ("ns3.shop.test", [f"127.0.1.3:{port}"]),
        ]
        assert found.errors == (
            "the apex NS records include ns3.shop.test, which the parent zone does not delegate to",
        )
        missing = await resolver.discover("nowhere.test")
        assert missing.servers == ()
        assert missing.errors == ("no name server of test delegates nowhere.test",)
        answers = await probe(ZONE, found.servers, [], NetworkDnsClient(), TIMEOUT_S)
        apex = ProbeRound(ZONE, found.servers, answers).apex(dns.rdatatype.NS)
        assert {answer.values for _, answer in apex} == {frozenset({"ns1.shop.test", "ns3.shop.test"})}
