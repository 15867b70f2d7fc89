"""Transfers keep large work off the event loop, avoid needless work, and report only what happened."""

import asyncio
from dataclasses import replace
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import dns.opcode
import pytest
from structlog.testing import capture_logs

from lib.zonemodel import rdtype
from lib.zonemodel.hosted_zone import Transfer
from lib.zonemodel.name import to_wire
from lib.zonemodel.protocol.message_reader import read_message
from lib.zonemodel.protocol.record import Record
from lib.zonemodel.rrset import RRset
from server.transfer import diff, handler, history, journal, notifier
from server.transfer.config import parse_peer
from server.transfer.journal import JournalEntry
from server.transfer.message_writer import MessageBuilder
from server.transfer.record import iter_records
from server.transfer.service import _on_task_done
from server.zone.catalog import Catalog
from server.zone.version import Zone
from tests.server.transfer.harness import build_request, build_service
from tests.server.transfer.journals import derive, open_storage, serve, track, version
from tests.server.zone_strategy import APEX
from tests.spy import spy
from tests.support.name_servers import HOST


def test_only_signatures_take_the_ttl_of_another_type() -> None:
    sets = {rdtype.A: RRset(APEX, rdtype.A, 60, (bytes(4),)), rdtype.MX: RRset(APEX, rdtype.MX, 120, (b"\0\1\0",))}
    assert [each.ttl_s for each in iter_records(sets)] == [60, 120]


def test_name_within_the_reach_of_a_pointer_is_written_once() -> None:
    builder = MessageBuilder()
    for label in "ab":
        builder.add(Record(to_wire(f"{label}.early.test"), 1, 60, bytes(4)))
    assert builder.build(b"id\x84\0").count(b"early") == 1


def test_directory_is_synced_only_for_a_new_journal(tmp_path: Path) -> None:
    storage = open_storage(tmp_path)
    with spy(journal, "fsync_directory") as sync:
        for serial in (1, 2):
            storage.append(APEX, JournalEntry(serial, serial + 1, b""))
    sync.assert_called_once()


@pytest.mark.parametrize(("max_owners", "threads"), [(300, 0), (0, 1)])
async def test_small_change_is_journaled_inline(monkeypatch: pytest.MonkeyPatch, max_owners: int, threads: int) -> None:
    monkeypatch.setattr(history, "_MAX_INLINE_OWNERS", max_owners)
    catalog, first = Catalog(), Zone(version(1, 1))
    async with track(catalog, {APEX}) as manager:
        await serve(catalog, manager, first)
        with spy(asyncio, "to_thread") as to_thread:
            await serve(catalog, manager, derive(first, 2, 1, 2))
    assert to_thread.call_count == threads


def test_unchanged_zone_is_not_hashed(tmp_path: Path) -> None:
    loaded = history.ZoneHistory.load(version(1, 1), open_storage(tmp_path))
    with spy(history, "update_fingerprint") as update:
        assert loaded.prepare_update(version(1, 1), None).entry is None
    update.assert_not_called()


async def test_small_ixfr_needs_neither_a_thread_nor_a_count_of_the_zone() -> None:
    first, second = version(1, *range(9)), version(2, *range(10))
    entry = JournalEntry.from_diff(diff.diff_zones(first, second), 0)
    with spy(asyncio, "to_thread") as to_thread, spy(handler, "_count_records") as count:
        assert await handler._ixfr_if_smaller(second, [entry])
    assert (to_thread.call_count, count.call_count) == (0, 0)


@pytest.mark.parametrize(("max_bytes", "answers"), [(2**16, 4), (0, 1)])
async def test_large_ixfr_is_not_built_for_udp(monkeypatch: pytest.MonkeyPatch, max_bytes: int, answers: int) -> None:
    monkeypatch.setattr(handler, "_MAX_INLINE_BYTES", max_bytes)
    entry = JournalEntry.from_diff(diff.diff_zones(version(1), version(2)), 0)
    monkeypatch.setattr(history.HistoryManager, "entries_since", lambda *_: [entry])
    service = build_service(catalog := Catalog())
    catalog.replace(Zone(version(2)), Transfer(allow=(HOST,)))
    reply = service.delegate.handle(build_request("IXFR", serial=1))
    assert isinstance(reply, bytes)
    assert len(read_message(reply).answer) == answers


async def test_long_transfer_lets_queries_in(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(handler, "_YIELD_AFTER_BYTES", 1)
    catalog, encoder = Catalog(), Mock(encode_zone=lambda *_: [b"first", b"second"])
    catalog.replace(Zone(version(1)))
    sender = handler.TransferSender(catalog, Mock(), Mock(), Mock(), Mock(sent={"AXFR": 0}), encoder)
    asyncio.get_running_loop().call_soon(answer_query := Mock())
    received = Mock()
    received.question.name = APEX
    assert [answer_query.called async for _ in sender._messages(received, None)] == [False, True]


async def test_response_to_a_notify_needs_its_opcode(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(notifier, "exchange_datagram", AsyncMock(return_value=b"id\x80" + bytes(9)))
    catalog = Catalog()
    catalog.replace(Zone(version(1)))
    with pytest.raises(ValueError, match="not NOTIFY"):
        await notifier.Notifier(catalog, Mock(), Mock(), Mock(), Mock(notifies_sent=0))._send(APEX, parse_peer(HOST))


async def test_stop_waits_for_the_tasks_and_is_no_failure() -> None:
    service = build_service(Catalog())
    service.start()
    await service.stop()
    assert all(each.cancelled() for each in service._tasks)
    with capture_logs() as logs:
        _on_task_done(service._tasks[0])
    assert logs == []


@pytest.mark.parametrize(("opcode", "relays"), [(dns.opcode.NOTIFY, 1), (dns.opcode.QUERY, 0)])
async def test_notify_with_an_unknown_key_is_relayed(
    monkeypatch: pytest.MonkeyPatch, opcode: dns.opcode.Opcode, relays: int
) -> None:
    monkeypatch.setattr(handler, "verify_request", lambda *_: b"error")
    delegate = build_service(Catalog()).delegate
    delegate.relay_notify = relay = Mock()
    assert delegate.handle(replace(build_request("SOA", opcode), tsig_offset=1)) == b"error"
    assert relay.call_count == relays
