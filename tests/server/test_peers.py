"""The question that a name server asks its peers."""

import asyncio

import dns.message
import dns.rcode
import pytest

from server.answer.chaos import ChaosConfig
from server.answer.matcher import Matcher
from server.answer.responder import AnswerPolicy
from server.peers import PeerMonitor
from server.protocol.address import Address
from server.zone.catalog import Catalog


def ask(chaos: ChaosConfig, name: str) -> dns.message.Message:
    query = dns.message.make_query(name, "TXT", "CH")
    reply = Matcher(Catalog(), AnswerPolicy(chaos=chaos)).answer(query.to_wire(), "192.0.2.1")
    assert isinstance(reply, bytes)
    return dns.message.from_wire(reply)


@pytest.mark.parametrize(("is_synced", "text"), [(True, '"synced"'), (False, '"stale"')])
def test_server_with_peers_discloses_only_its_state_to_any_client(is_synced: bool, text: str) -> None:
    chaos = ChaosConfig(is_synced=lambda: is_synced)
    assert ask(chaos, "state.server").answer[0][0].to_text() == text
    assert ask(chaos, "version.server").rcode() == dns.rcode.REFUSED


def test_server_without_peers_refuses_the_question() -> None:
    assert ask(ChaosConfig(), "state.server").rcode() == dns.rcode.REFUSED


@pytest.mark.parametrize("has_synced_peer", [True, False])
async def test_server_that_starts_without_the_api_server_asks_before_it_is_ready(
    monkeypatch: pytest.MonkeyPatch, has_synced_peer: bool
) -> None:
    async def answer_in_a_second(_address: Address) -> bool:
        await asyncio.sleep(1)
        return has_synced_peer

    monkeypatch.setattr("server.peers._is_synced", answer_in_a_second)
    monitor = PeerMonitor([Address("127.0.0.1", 53)], is_in_contact=lambda: False)
    async with asyncio.TaskGroup() as group:
        polling = group.create_task(monitor.run())
        await asyncio.sleep(0.5)
        assert monitor.is_cut_off
        for _ in range(60):
            await asyncio.sleep(1)
            assert monitor.is_cut_off == has_synced_peer
        polling.cancel()
