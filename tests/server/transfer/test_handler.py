"""Tests for serving AXFR (RFC 5936) and IXFR (RFC 1995)."""

import asyncio
from contextlib import AsyncExitStack, aclosing
from pathlib import Path

import dns.flags
import dns.message
import dns.rcode
import dns.rdatatype
import pytest
from prometheus_client import CollectorRegistry, generate_latest

from lib.zonemodel.hosted_zone import Transfer
from server.app import NameServer
from server.monitoring import ServerCollector
from server.protocol.wire import StreamedReply, Transport
from server.transfer.quota import QuotaExceededError, TransferQuota
from tests.server.async_server import wait_for_answer
from tests.server.transfer.daemon import KEY_NAME
from tests.server.transfer.harness import ZONE, edit, query, run_primary, send_tcp, send_udp, serials, stream
from tests.server.transfer.zone import MutableZone
from tests.support.name_servers import HOST

pytestmark = pytest.mark.real_process  # The simulator has no Rust fast path.

ALLOW_LOOPBACK = Transfer(allow=("127.0.0.0/8",))
ALLOW_KEY = Transfer(allow=(f"key:{KEY_NAME.upper()}", "192.0.2.1"))


def rcode(message: dns.message.Message) -> str:
    return dns.rcode.to_text(message.rcode())


async def test_transfers_are_refused_by_default(tmp_path: Path) -> None:
    async with run_primary(MutableZone().fill(5), tmp_path) as (server, _):
        assert rcode(await send_tcp(server, query("AXFR"))) == "REFUSED"
        assert rcode(await send_tcp(server, query("AXFR", signed=True))) == "REFUSED"
        assert rcode(await send_udp(server, query("IXFR", serial=0))) == "REFUSED"
        assert server.transfers.counters.refused == 3


async def test_allowed_key_permits_transfer_from_unlisted_address(tmp_path: Path) -> None:
    async with run_primary(MutableZone().fill(5), tmp_path, all_zones=ALLOW_KEY) as (server, _):
        assert rcode(await send_tcp(server, query("AXFR"))) == "REFUSED"
        reply = await send_tcp(server, query("AXFR", signed=True))
        assert rcode(reply) == "NOERROR"
        assert reply.had_tsig


async def test_per_zone_acl_permits_transfer(tmp_path: Path) -> None:
    own = {b"\x04edit\x04test\x00": ALLOW_LOOPBACK}
    async with run_primary(MutableZone().fill(5), tmp_path, zones=own) as (server, _):
        assert rcode(await send_tcp(server, query("AXFR"))) == "NOERROR"


async def test_transfer_of_non_apex_name_returns_notauth(tmp_path: Path) -> None:
    async with run_primary(MutableZone().fill(5), tmp_path, all_zones=ALLOW_LOOPBACK) as (server, _):
        for name in ("test", "www.edit.test", "elsewhere.example"):
            assert rcode(await send_tcp(server, query("AXFR", name))) == "NOTAUTH"


async def test_axfr_over_udp_returns_formerr(tmp_path: Path) -> None:
    async with run_primary(MutableZone().fill(5), tmp_path, all_zones=ALLOW_LOOPBACK) as (server, _):
        assert rcode(await send_udp(server, query("AXFR"))) == "FORMERR"


async def test_axfr_begins_and_ends_with_the_soa_and_has_each_record_once(tmp_path: Path) -> None:
    zone = MutableZone().fill(1500)
    async with run_primary(zone, tmp_path, all_zones=ALLOW_LOOPBACK) as (server, _):
        messages = await stream(server, query("AXFR"))
        assert len(messages) > 1
        records = [rrset for each in messages for rrset in each.answer]
        assert serials(messages) == [1, 1]
        assert records[0].rdtype == records[-1].rdtype == dns.rdatatype.SOA
        assert len({rrset.to_text() for rrset in records}) == len(records) - 1 == len(zone.records) + 3
        assert all(each.flags & dns.flags.AA and each.flags & dns.flags.QR for each in messages)
        assert [len(each.question) for each in messages] == [1] + [0] * (len(messages) - 1)
        assert {each.id for each in messages} == {messages[0].id}


async def test_only_first_transfer_message_has_opt(tmp_path: Path) -> None:
    async with run_primary(MutableZone().fill(1500), tmp_path, all_zones=ALLOW_LOOPBACK) as (server, _):
        message = query("AXFR")
        message.use_edns(0, payload=4096)
        replies = await stream(server, message)
        assert [each.edns for each in replies] == [0] + [-1] * (len(replies) - 1)


async def test_transfer_with_unsupported_class_or_edns_version_is_rejected(tmp_path: Path) -> None:
    async with run_primary(MutableZone().fill(5), tmp_path, all_zones=ALLOW_LOOPBACK) as (server, _):
        chaos = dns.message.make_query(ZONE, "AXFR", "CH")
        assert rcode(await send_tcp(server, chaos)) == "REFUSED"
        newer = query("AXFR")
        newer.use_edns(1)
        assert rcode(await send_tcp(server, newer)) == "BADVERS"


async def test_qname_case_does_not_affect_transferred_records(tmp_path: Path) -> None:
    async with run_primary(MutableZone().fill(50), tmp_path, all_zones=ALLOW_LOOPBACK) as (server, _):
        (plain,), (capitals,) = await stream(server, query("AXFR")), await stream(server, query("AXFR", "EDIT.test"))
        assert [rrset.to_text() for rrset in capitals.answer] == [rrset.to_text() for rrset in plain.answer]
        assert capitals.question[0].name.to_text() == "EDIT.test."


async def test_ixfr_returns_condensed_diff(tmp_path: Path) -> None:
    zone = MutableZone().fill(500)
    async with run_primary(zone, tmp_path, all_zones=ALLOW_LOOPBACK) as (server, file):
        await wait_until_journaled(server, zone)
        for _ in range(4):
            await edit(server, zone, file, 2)
            await wait_until_journaled(server, zone)
        messages = await stream(server, query("IXFR", serial=2))
        assert serials(messages) == [5, 2, 5, 5]
        assert len(messages[0].answer) < 4 + 2 * 6 * 6
        assert serials(await stream(server, query("IXFR", serial=4))) == [5, 4, 5, 5]


async def wait_until_journaled(server: NameServer, zone: MutableZone) -> None:
    """Wait until the version is served and journaled, so that it is not merged with the next edit."""
    soa = f"ns.edit.test. hostmaster.edit.test. {zone.serial} {zone.refresh_s} 1 86400 60"
    await wait_for_answer(server, ZONE, [soa], "SOA")
    await stream(server, query("IXFR", serial=zone.serial - 1))


async def test_ixfr_falls_back_to_axfr_without_journal(tmp_path: Path) -> None:
    zone = MutableZone(serial=7).fill(50)
    async with run_primary(zone, tmp_path, all_zones=ALLOW_LOOPBACK) as (server, _):
        messages = await stream(server, query("IXFR", serial=3))
        assert serials(messages) == [7, 7]
        assert len(messages[0].answer) == len(zone.records) + 4


async def test_ixfr_falls_back_to_axfr_when_zone_is_smaller_than_diff(tmp_path: Path) -> None:
    zone = MutableZone().fill(40)
    async with run_primary(zone, tmp_path, all_zones=ALLOW_LOOPBACK) as (server, file):
        await wait_until_journaled(server, zone)
        zone.records.clear()
        await edit(server, zone.fill(20), file)
        assert serials(await stream(server, query("IXFR", serial=1))) == [2, 2]


async def test_ixfr_returns_single_soa_when_client_is_current(tmp_path: Path) -> None:
    async with run_primary(MutableZone(serial=7).fill(50), tmp_path, all_zones=ALLOW_LOOPBACK) as (server, _):
        for serial in (7, 8, 2**31 + 6):
            for send in (send_tcp, send_udp):
                reply = await send(server, query("IXFR", serial=serial))
                assert [rrset[0].serial for rrset in reply.answer] == [7]


async def test_udp_ixfr_returns_only_soa_when_diff_does_not_fit(tmp_path: Path) -> None:
    zone = MutableZone().fill(500)
    async with run_primary(zone, tmp_path, all_zones=ALLOW_LOOPBACK) as (server, file):
        await wait_until_journaled(server, zone)
        zone.records["one-more", "A", "192.0.2.77"] = 300
        await edit(server, zone, file, 0)
        await wait_until_journaled(server, zone)
        small = await raw_udp(server, query("IXFR", serial=1))
        assert serials([small]) == [2, 1, 2, 2]
        assert not small.flags & dns.flags.TC
        signed = await raw_udp(server, query("IXFR", serial=1, signed=True))
        assert serials([signed]) == [2, 1, 2, 2]
        await edit(server, zone, file, 60)
        await wait_until_journaled(server, zone)
        assert serials([await raw_udp(server, query("IXFR", serial=1))]) == [3]
        assert serials([await raw_udp(server, query("IXFR", serial=99_000))]) == [3]


async def raw_udp(server: NameServer, message: dns.message.Message) -> dns.message.Message:
    """Send a request over UDP and parse the response with one record per RRset."""
    loop = asyncio.get_running_loop()
    received: asyncio.Queue[bytes] = asyncio.Queue()

    class Receiver(asyncio.DatagramProtocol):
        def datagram_received(self, data: bytes, addr: object) -> None:
            received.put_nowait(data)

    peer = (HOST, server.ports[0])
    transport, _ = await loop.create_datagram_endpoint(Receiver, remote_addr=peer)
    try:
        transport.sendto(message.to_wire())
        async with asyncio.timeout(60):
            octets = await received.get()
        assert len(octets) <= 512
        return dns.message.from_wire(octets, one_rr_per_rrset=True, keyring=False)
    finally:
        transport.close()


@pytest.mark.parametrize("kind", ["none", "other", "two"])
async def test_ixfr_without_valid_soa_returns_formerr(kind: str, tmp_path: Path) -> None:
    async with run_primary(MutableZone().fill(5), tmp_path, all_zones=ALLOW_LOOPBACK) as (server, _):
        message = query("IXFR", serial=1)
        if kind == "none":
            message.authority.clear()
        elif kind == "other":
            message.authority = query("IXFR", "other.test", serial=1).authority
        else:
            message.authority.append(query("IXFR", ZONE, serial=2).authority[0])
        assert rcode(await send_tcp(server, message)) == "FORMERR"


async def test_signed_query_gets_signed_response(tmp_path: Path) -> None:
    async with run_primary(MutableZone().fill(5), tmp_path) as (server, _):
        for kind in ("SOA", "TXT", "ANY"):
            for send in (send_tcp, send_udp):
                reply = await send(server, query(kind, signed=True))
                assert reply.had_tsig
                assert rcode(reply) == "NOERROR"
        outside = await send_udp(server, query("SOA", "elsewhere.example", signed=True))
        assert outside.had_tsig
        assert rcode(outside) == "REFUSED"


async def test_large_deferred_response_is_signed(tmp_path: Path) -> None:
    zone = MutableZone()
    zone.records |= {("@", "TXT", f"{'x' * 200}{number}"): 60 for number in range(40)}
    async with run_primary(zone, tmp_path) as (server, _):
        reply = await send_tcp(server, query("ANY", signed=True))
        assert reply.had_tsig
        assert sum(map(len, reply.answer)) > 40


@pytest.mark.slow
@pytest.mark.pure_python
async def test_client_disconnect_releases_transfer_quota(tmp_path: Path) -> None:
    zone = MutableZone().fill(3000)
    async with run_primary(zone, tmp_path, all_zones=ALLOW_LOOPBACK, outgoing=1) as (server, _):
        for _ in range(5):
            assert len(await stream(server, query("AXFR"), count=1)) == 1
        assert serials(await stream(server, query("AXFR"))) == [1, 1]


async def test_ipv6_network_shares_the_transfer_quota(tmp_path: Path) -> None:
    allowed = Transfer(allow=("2001:db8::/32",))
    primary = run_primary(MutableZone().fill(5), tmp_path, all_zones=allowed, outgoing_per_client=1)
    async with primary as (server, _), AsyncExitStack() as stack:
        transfers = []
        for host in ("2001:db8::1", "2001:db8::2", "2001:db8:0:1::1"):
            reply = server.listeners.matcher.answer(query("AXFR").to_wire(), host, Transport.TCP)
            assert isinstance(reply, StreamedReply)
            transfers.append(await stack.enter_async_context(aclosing(reply.messages)))
        running, neighbor, stranger = transfers
        await anext(running)
        waiting = asyncio.ensure_future(anext(neighbor))
        await asyncio.ensure_future(anext(stranger))
        assert not waiting.done()
        await running.aclose()
        await waiting


async def test_quota_enforces_limits_and_fifo_order() -> None:
    quota, order = TransferQuota(2, 1, max_waiters=2), list[str]()
    release = asyncio.Event()

    async def use_permit(name: str, peer: str) -> None:
        async with quota.acquire(peer):
            order.append(name)
            await release.wait()

    async with asyncio.TaskGroup() as group:
        for name, peer in (("a1", "a"), ("a2", "a"), ("b1", "b"), ("b2", "b")):
            group.create_task(use_permit(name, peer))
        await asyncio.sleep(0)
        assert order == ["a1", "b1"]
        with pytest.raises(QuotaExceededError):
            await use_permit("c", "c")
        waits = group.create_task(use_permit("gone", "c"))
        waits.cancel()
        release.set()
    assert order == ["a1", "b1", "a2", "b2"]
    assert quota._in_use == 0


async def test_quota_alternates_between_waiting_peers() -> None:
    quota, order = TransferQuota(2, 2, None), list[str]()

    async def use_permit(peer: str) -> None:
        async with quota.acquire(peer):
            order.append(peer)
            await asyncio.sleep(0)

    async with asyncio.TaskGroup() as group:
        for peer in ("many",) * 10 + ("few",) * 3:
            group.create_task(use_permit(peer))
    assert order[:8] == ["many", "many", "many", "few", "many", "few", "many", "few"]


async def test_transfers_are_counted_in_metrics(tmp_path: Path) -> None:
    async with run_primary(MutableZone().fill(5), tmp_path, all_zones=ALLOW_LOOPBACK) as (server, _):
        await stream(server, query("AXFR"))
        await send_tcp(server, query("AXFR", "elsewhere.example"))
        registry = CollectorRegistry()
        registry.register(ServerCollector(server))
        text = generate_latest(registry).decode()
    assert 'dns_api_server_transfers_sent_total{kind="AXFR"} 1.0' in text
    assert "dns_api_server_transfers_refused_total 1.0" in text
    assert "dns_api_server_zones_withheld 0.0" in text
