"""Which requests and responses of other servers are believed."""

import asyncio
from dataclasses import replace
from pathlib import Path

import dns.flags
import dns.message
import dns.opcode
import dns.rcode
import pytest
from structlog.testing import capture_logs

from lib.base.udp import open_udp_socket
from lib.zonemodel.hosted_zone import Transfer
from lib.zonemodel.name import to_wire
from lib.zonemodel.protocol.message_reader import read_message
from lib.zonemodel.protocol.record import Record
from server.answer.query import Query
from server.answer.responder import DECLINED
from server.answer.response import Rcode
from server.config import Address
from server.transfer.config import parse_peer
from server.transfer.handler import build_empty_reply
from server.transfer.message_writer import MessageBuilder, pack
from server.transfer.notifier import SourceAddresses, exchange_datagram
from server.transfer.quota import TransferQuota
from server.transfer.service import TransferService
from server.zone.catalog import Catalog
from server.zone.version import Zone
from tests.server.transfer.harness import (
    build_request,
    build_service,
    edit,
    query,
    run_primary,
    send_tcp,
    serials,
    stream,
)
from tests.server.transfer.journals import version
from tests.server.transfer.zone import MutableZone
from tests.server.zone_strategy import APEX
from tests.support.name_servers import HOST
from tools.ports import free_port


def rcode(service: TransferService, received: Query) -> str:
    octets = service.delegate.handle(received)
    assert isinstance(octets, bytes)
    return dns.rcode.to_text(dns.message.from_wire(octets).rcode())


async def test_only_well_formed_queries_are_transfers() -> None:
    delegate = build_service(Catalog()).delegate
    assert delegate.handle(build_request("AXFR", dns.opcode.STATUS)) is DECLINED
    assert delegate.handle(replace(build_request("AXFR"), malformed=True)) is DECLINED


async def test_unavailable_zone_is_not_transferred() -> None:
    catalog = Catalog()
    service = build_service(catalog)
    catalog.replace(Zone(version(2)), Transfer(allow=(HOST,)))
    assert rcode(service, build_request("IXFR", serial=1)) == "NOERROR"
    catalog.mark_unavailable(APEX)
    assert rcode(service, build_request("IXFR", serial=1)) == "SERVFAIL"


async def test_notify_is_accepted_only_for_a_secondary_zone() -> None:
    catalog, notify = Catalog(), build_request("SOA", dns.opcode.NOTIFY)
    service = build_service(catalog)
    assert rcode(service, notify) == "NOTAUTH"
    catalog.replace(Zone(version(1)))
    assert rcode(service, notify) == "REFUSED"
    service.delegate.relay_notify = lambda apex, sender: (apex, sender) == (APEX, HOST)
    assert rcode(service, notify) == "NOERROR"
    assert rcode(service, build_request("A", dns.opcode.NOTIFY)) == "NOTIMP"


async def test_reply_to_a_signed_notify_is_signed_and_authoritative(tmp_path: Path) -> None:
    notify = query("SOA", signed=True)
    notify.set_opcode(dns.opcode.NOTIFY)
    async with run_primary(MutableZone(), tmp_path) as (server, _):
        server.transfers.delegate.relay_notify = lambda _apex, _sender: True
        answer = await send_tcp(server, notify)
    assert (answer.opcode(), answer.rcode(), answer.had_tsig) == (dns.opcode.NOTIFY, dns.rcode.NOERROR, True)
    assert answer.flags & dns.flags.AA


async def test_datagrams_that_are_not_the_response_are_ignored() -> None:
    response = b"id\x80" + bytes(9)
    address = Address(HOST, free_port())
    async with open_udp_socket(local_addr=tuple(address)) as peer:
        exchange = asyncio.create_task(exchange_datagram(b"id" + bytes(10), address, None, 30))
        echo, sender = await peer.receive()
        for datagram in (b"ID" + response[2:], response[:-1], echo, response):
            peer.send(datagram, sender)
        assert await exchange == response


@pytest.mark.parametrize(("kind", "klass"), [(0, 1), (41, 1), (255, 1), (65280, 3)])
def test_meta_types_and_other_classes_are_not_zone_data(kind: int, klass: int) -> None:
    header = bytes(7) + b"\1" + bytes(4)
    with pytest.raises(ValueError, match="not valid zone data"):
        read_message(header + b"\0" + kind.to_bytes(2, "big") + klass.to_bytes(2, "big") + bytes(6))


def test_message_needs_at_most_one_complete_question() -> None:
    with pytest.raises(ValueError, match="at most one question"):
        read_message(bytes(5) + b"\2" + bytes(6))
    with pytest.raises(ValueError, match="truncated question"):
        read_message(query("SOA").to_wire()[:-1])


@pytest.mark.parametrize("text", ["[::11", "1::1]"])
def test_address_needs_both_brackets(text: str) -> None:
    with pytest.raises(ValueError, match="::1"):
        parse_peer(text)


def test_source_address_has_the_family_and_scope_of_the_peer() -> None:
    sources = SourceAddresses(Address(each, 53) for each in ("127.0.0.2", "192.0.2.1", "0.0.0.0"))
    assert [sources.for_peer(each) for each in ("192.0.2.9", HOST, "::1")] == [("192.0.2.1", 0), ("127.0.0.2", 0), None]


def test_only_the_reply_to_a_query_repeats_the_recursion_flag() -> None:
    headers = [b"id" + bytes((opcode << 3 | 1, 0)) + bytes(8) for opcode in (dns.opcode.QUERY, dns.opcode.NOTIFY)]
    assert [build_empty_reply(each, 12, b"", Rcode.NOERROR)[2] & 1 for each in headers] == [1, 0]


def test_records_keep_their_owners_and_point_to_the_question() -> None:
    name = to_wire("example.test")
    records = [Record(to_wire(f"{each}.example.test"), 1, 60, bytes(4)) for each in "aab"]
    (message,) = pack(records, b"id\x84\0", name + b"\0\xfc\0\1")
    assert (read_message(message).answer, message.count(name)) == (tuple(records), 1)


async def test_refusals_are_logged_with_a_rate_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    service = build_service(Catalog())
    with monkeypatch.context() as patch, capture_logs() as logs:
        patch.setattr("lib.base.system.monotonic", lambda: 1.0)
        assert [rcode(service, build_request("AXFR")) for _ in range(2)] == ["SERVFAIL"] * 2
    assert len(logs) == 1


async def test_ixfr_is_preferred_while_it_has_fewer_records_than_the_zone(tmp_path: Path) -> None:
    zone = MutableZone(records={("@", "TXT", f'"{number}"'): 60 for number in range(10)})
    async with run_primary(zone, tmp_path, all_zones=Transfer(allow=(HOST,))) as (server, file):
        await stream(server, query("IXFR", serial=0))
        await edit(server, zone, file, changes=1)
        assert serials(await stream(server, query("IXFR", serial=1))) == [2, 1, 2, 2]


async def test_cancelled_waiter_leaves_the_queue_and_takes_no_permit() -> None:
    quota = TransferQuota(1, 1, max_waiters=1)
    async with quota.acquire("a"):
        for _ in range(2):
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(0), quota.acquire("b"):
                    pass
    assert (quota._in_use, quota._by_peer) == (0, {})


def test_names_beyond_the_reach_of_a_pointer_are_written_in_full() -> None:
    builder, name = MessageBuilder(), to_wire("late.test")
    records = (Record(APEX, 65280, 60, bytes(2**14)), Record(name, 1, 60, bytes(4)), Record(name, 1, 60, b"1234"))
    for record in records:
        builder.add(record)
    assert read_message(builder.build(b"id\x84\0")).answer == records
