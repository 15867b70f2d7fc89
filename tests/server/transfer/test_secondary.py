"""Tests for secondary zones: refresh, NOTIFY, expiry, persistence and invalid transfers."""

from __future__ import annotations

import asyncio
import errno
import itertools
import os
import random
import threading
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import dns.flags
import dns.message
import dns.name
import dns.opcode
import dns.rcode
import dns.rdatatype
import pytest

from server.app import NameServer
from server.config import Address, ServerConfig, ZoneFile
from server.protocol.keyring import parse_key_name
from server.transfer import secondary, service
from server.transfer.config import Peer, SecondaryConfig, TransferConfig
from server.transfer.journal import TransferStorage
from server.transfer.quota import TransferQuota
from server.transfer.secondary import apply_ixfr, time_to_expiry_s
from server.zone.index import ZoneChanges
from server.zone.validation import InvalidZoneError
from server.zone.version import Zone
from tests.server.async_server import ANY_PORT, query_rdata, run_server, wait_for_answer
from tests.server.transfer.daemon import KEY_LINE, KEY_NAME
from tests.server.transfer.fake_primary import ZONE, FakePrimary, Script, reply, soa, zone_records
from tests.server.transfer.harness import send_tcp, send_udp
from tests.server.transfer.zone import keyring
from tests.support.name_servers import HOST
from tools.polling import wait_until
from tools.ports import free_port
from zonemodel import rdtype
from zonemodel.name import to_wire
from zonemodel.protocol.record import Soa, ZoneDiff
from zonemodel.rrset import RRset

pytestmark = pytest.mark.real_process  # The simulator has no Rust fast path.


def config(folder: Path | None, *ports: int, signed: bool = False) -> ServerConfig:
    """Configure a secondary whose primaries listen on `ports`."""
    key = parse_key_name(KEY_NAME) if signed else None
    targets = tuple(Peer(Address(HOST, port), key) for port in ports)
    keys: tuple[Path, ...] = ()
    if signed and folder is not None:
        (folder / "keys").write_text(KEY_LINE)
        keys = (folder / "keys",)
    transfer = TransferConfig(key_files=keys, secondaries=(SecondaryConfig(to_wire(ZONE), targets),))
    cache = None if folder is None else folder / "cache"
    return ServerConfig((Address(HOST, 0),), cache_dir=cache, transfer=transfer)


@asynccontextmanager
async def run_secondary(folder: Path | None = None) -> AsyncIterator[tuple[FakePrimary, NameServer]]:
    """Run a fake primary and a secondary that has completed its first transfer."""
    async with FakePrimary() as primary, run_server(config(folder, primary.port)) as server:
        await wait_for_answer(server, "www.edit.test", ["192.0.2.1"])
        yield primary, server


async def send_notify(server: NameServer, name: str = ZONE, kind: str = "SOA") -> str:
    """Send a NOTIFY and return the RCODE."""
    message = dns.message.make_query(name, kind, flags=dns.flags.AA, use_edns=False)
    message.set_opcode(dns.opcode.NOTIFY)
    answer = await send_udp(server, message)
    assert answer.opcode() == dns.opcode.NOTIFY
    return dns.rcode.to_text(answer.rcode())


async def test_zone_returns_servfail_before_first_transfer() -> None:
    async with run_server(config(None, free_port())) as server:
        assert await query_rdata(server, "www.edit.test") == "SERVFAIL"
        assert await query_rdata(server, ZONE, "ANY") == "SERVFAIL"
        assert await query_rdata(server, ZONE, "DS") == "SERVFAIL"
        assert await query_rdata(server, "elsewhere.example") == "REFUSED"


async def test_notify_triggers_immediate_refresh() -> None:
    async with run_secondary() as (primary, server):
        primary.serve(2, "www", "new")
        assert await send_notify(server) == "NOERROR"
        await wait_for_answer(server, "new.edit.test", ["192.0.2.2"])
        assert server.transfers.counters.notifies_received == 1


async def test_notify_with_unchanged_serial_starts_no_transfer() -> None:
    async with run_secondary() as (primary, server):
        for _ in range(3):
            assert await send_notify(server) == "NOERROR"
        await wait_until(lambda: primary.requests.count("SOA") >= 2, "a refresh")
        assert primary.requests.count("AXFR") == 1
        assert primary.requests.count("IXFR") == 0


async def test_notify_is_rejected_for_wrong_zone_type_or_sender() -> None:
    async with run_secondary() as (_, server):
        assert await send_notify(server, "elsewhere.example") == "NOTAUTH"
        assert await send_notify(server, "www.edit.test") == "NOTAUTH"
        assert await send_notify(server, ZONE, "A") == "NOTIMP"
    secondary = SecondaryConfig(to_wire(ZONE), (Peer(Address("192.0.2.1", 53)),))
    elsewhere = ServerConfig((Address(HOST, 0),), transfer=TransferConfig(secondaries=(secondary,)))
    async with run_server(elsewhere) as server:
        assert await send_notify(server) == "REFUSED"


async def test_notify_signed_with_primary_key_is_accepted_from_any_address(tmp_path: Path) -> None:
    (tmp_path / "keys").write_text(KEY_LINE)
    secondary = SecondaryConfig(to_wire(ZONE), (Peer(Address("192.0.2.1", 53), parse_key_name(KEY_NAME)),))
    transfer = TransferConfig(key_files=(tmp_path / "keys",), secondaries=(secondary,))
    async with run_server(ServerConfig((Address(HOST, 0),), transfer=transfer)) as server:
        message = dns.message.make_query(ZONE, "SOA", flags=dns.flags.AA, use_edns=False)
        message.set_opcode(dns.opcode.NOTIFY)
        message.use_tsig(keyring(), dns.name.from_text(KEY_NAME))
        answer = await send_tcp(server, message)
        assert answer.rcode() == dns.rcode.NOERROR
        assert answer.had_tsig


async def test_refresh_timer_picks_up_changes_without_notify() -> None:
    async with FakePrimary() as primary:
        primary.serve(1, "www", refresh=1)
        async with run_server(config(None, primary.port)) as server:
            await wait_for_answer(server, "www.edit.test", ["192.0.2.1"])
            primary.serve(2, "www", "new")
            await wait_for_answer(server, "new.edit.test", ["192.0.2.2"])


async def test_initial_transfer_is_retried_until_primary_starts() -> None:
    primary = FakePrimary()
    primary.port = free_port()
    async with run_server(config(None, primary.port)) as server:
        await wait_until(lambda: server.transfers.counters.refresh_failures, "a failure")
        async with primary:
            await wait_for_answer(server, "www.edit.test", ["192.0.2.1"])


async def test_second_primary_is_used_when_first_is_unreachable() -> None:
    async with FakePrimary() as primary, run_server(config(None, free_port(), primary.port)) as server:
        await wait_for_answer(server, "www.edit.test", ["192.0.2.1"])


@pytest.mark.parametrize("hangs_on", ["SOA", "AXFR"])
async def test_unresponsive_primary_does_not_block_other_zones(hangs_on: str) -> None:
    hung_up = asyncio.Event()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        request = dns.message.from_wire((await reader.read(1000))[2:])
        question = request.question[0]
        if dns.rdatatype.to_text(question.rdtype) == hangs_on:
            await hung_up.wait()
        else:
            octets = reply(request, f"{question.name} 300 IN SOA . . 1 1 1 1 1")
            writer.write(len(octets).to_bytes(2, "big") + octets)
        writer.close()

    async with FakePrimary() as primary:
        hanging_server = await asyncio.start_server(serve, "127.0.0.2", 0)
        hanging_peer = Peer(Address("127.0.0.2", hanging_server.sockets[0].getsockname()[1]))
        zones = [SecondaryConfig(to_wire(f"{number}.test"), (hanging_peer,)) for number in range(40)]
        zones.append(SecondaryConfig(to_wire(ZONE), (Peer(Address(HOST, primary.port)),)))
        async with run_server(ServerConfig((ANY_PORT,), transfer=TransferConfig(secondaries=tuple(zones)))) as server:
            await wait_for_answer(server, "www.edit.test", ["192.0.2.1"])
        hung_up.set()
        hanging_server.close()
        await hanging_server.wait_closed()


async def test_refresh_continues_when_refresh_time_cannot_be_saved(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> None:
        raise OSError(errno.EROFS, "Read-only file system")

    monkeypatch.setattr(TransferStorage, "record_refresh", refuse)
    async with run_secondary(tmp_path) as (primary, server):
        primary.serve(2, "other")
        await send_notify(server)
        await wait_for_answer(server, "other.edit.test", ["192.0.2.1"])


async def test_expired_zone_returns_servfail_until_primary_recovers(monkeypatch: pytest.MonkeyPatch) -> None:
    threads: list[threading.Thread] = []
    async with FakePrimary() as primary:
        primary.serve(1, "www", refresh=1, expire=2)
        async with run_server(config(None, primary.port)) as server:
            await wait_for_answer(server, "www.edit.test", ["192.0.2.1"])
            await primary.close()
            await wait_for_answer(server, "www.edit.test", "SERVFAIL")
            assert await query_rdata(server, ZONE, "ANY") == "SERVFAIL"
            monkeypatch.setattr(server.catalog, "prepare", lambda _: threads.append(threading.current_thread()))
            await primary.open()
            await wait_for_answer(server, "www.edit.test", ["192.0.2.1"])
            assert primary.requests.count("AXFR") == 1  # The expired copy is reused.
    assert threads
    assert threading.main_thread() not in threads


async def test_waiting_for_quota_does_not_count_towards_expiry(monkeypatch: pytest.MonkeyPatch) -> None:
    hours = itertools.count()

    class SlowQuota(TransferQuota):
        @asynccontextmanager
        async def acquire(self, peer: str) -> AsyncIterator[None]:
            clock.monotonic = partial(float, 3600 * next(hours))
            async with super().acquire(peer):
                yield

    clock = SimpleNamespace(time=time.time, uniform=random.uniform)
    monkeypatch.setattr(service, "TransferQuota", SlowQuota)
    monkeypatch.setattr(secondary, "system", clock)
    async with FakePrimary() as primary:
        primary.serve(1, "www", refresh=60, retry=60, expire=1800)
        async with run_server(config(None, primary.port)) as server:
            await wait_for_answer(server, "www.edit.test", ["192.0.2.1"])


async def test_zone_expires_while_refresh_is_stalled(monkeypatch: pytest.MonkeyPatch) -> None:
    """The first attempt to stop serving the zone fails and must be retried."""
    hung_up = asyncio.Event()

    async def hang(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await hung_up.wait()
        writer.close()

    async with FakePrimary() as primary:
        primary.serve(1, "www", refresh=1, expire=2)
        async with run_server(config(None, primary.port)) as server:
            await wait_for_answer(server, "www.edit.test", ["192.0.2.1"])
            real_mark_unavailable = server.catalog.mark_unavailable

            def fail(_: object) -> None:
                monkeypatch.setattr(server.catalog, "mark_unavailable", real_mark_unavailable)
                raise InvalidZoneError("injected failure")

            monkeypatch.setattr(server.catalog, "mark_unavailable", fail)
            await primary.close()
            unresponsive = await asyncio.start_server(hang, HOST, primary.port)
            await wait_for_answer(server, "www.edit.test", "SERVFAIL")
            hung_up.set()
            unresponsive.close()
            await unresponsive.wait_closed()
            await primary.open()
            await wait_for_answer(server, "www.edit.test", ["192.0.2.1"])


@pytest.mark.parametrize(
    ("timers", "left"),
    [
        ((60, 10, 0), 70),
        ((60, 10, 69), 70),
        ((60, 10, 90), 90),
        ((0, 0, 0), 2),
        ((2**32 - 1, 1, 5), 28 * 86400 + 1),
    ],
)
def test_expiry_is_at_least_refresh_plus_retry(timers: tuple[int, int, int], left: float) -> None:
    """A shorter EXPIRE would expire the zone between successful refreshes (RFC 1912 section 2.2)."""
    numbers = Soa(1, *timers, 60)
    assert time_to_expiry_s(numbers, 0.0) == left
    assert time_to_expiry_s(numbers, left + 1.0) == -1.0


async def test_expired_zone_accepts_lower_serial() -> None:
    """An expired zone counts as discarded (RFC 1034 section 4.3.5)."""
    async with FakePrimary() as primary:
        primary.serve(2026113001, "www", refresh=1, expire=2)
        async with run_server(config(None, primary.port)) as server:
            await wait_for_answer(server, "www.edit.test", ["192.0.2.1"])
            await primary.close()
            await wait_for_answer(server, "www.edit.test", "SERVFAIL")
            primary.serve(7, "again")
            await primary.open()
            await wait_for_answer(server, "again.edit.test", ["192.0.2.1"])


async def test_restart_serves_stored_zone_when_primary_is_down(tmp_path: Path) -> None:
    async with run_secondary(tmp_path) as (primary, server):
        primary.serve(2, "www", "new")
        await send_notify(server)
        await wait_for_answer(server, "new.edit.test", ["192.0.2.2"])
    async with run_server(config(tmp_path, primary.port)) as server:
        assert await query_rdata(server, "new.edit.test") == ["192.0.2.2"]


async def test_shutdown_persists_latest_served_version(tmp_path: Path) -> None:
    async with run_secondary(tmp_path) as (primary, server):
        apex = to_wire("edit.test")
        before = server.catalog.zones[apex]
        for task in server.transfers._tasks:
            task.cancel()  # Simulate a shutdown that starts just before an update.
        (data_before,) = before.index.rrsets_at(apex)[rdtype.SOA].rdatas
        later = replace(
            before.index.rrsets_at(apex)[rdtype.SOA],
            rdatas=(data_before[:-20] + bytes((0, 0, 0, 9)) + data_before[-16:],),
        )
        changes = ZoneChanges((later, RRset(to_wire("late.edit.test"), rdtype.A, 60, (b"\xc0\0\2\x09",))))
        server.catalog.replace(before.with_changes(changes))
    async with run_server(config(tmp_path, primary.port)) as server:
        assert await query_rdata(server, "late.edit.test") == ["192.0.2.9"]


async def test_restart_does_not_serve_expired_zone(tmp_path: Path) -> None:
    async with FakePrimary() as primary:
        primary.serve(1, "www", refresh=1, expire=2)
        async with run_server(config(tmp_path, primary.port)) as server:
            await wait_for_answer(server, "www.edit.test", ["192.0.2.1"])
            await wait_until(lambda: list((tmp_path / "cache" / "transfer").glob("*.copy")), "a copy")
    (copy,) = (tmp_path / "cache" / "transfer").glob("*.copy")
    os.utime(copy, (time.time() - 3, time.time() - 3))
    async with run_server(config(tmp_path, primary.port)) as server:
        assert await query_rdata(server, "www.edit.test") == "SERVFAIL"


async def test_older_serial_is_not_transferred() -> None:
    async with run_secondary() as (primary, server):
        primary.serve(2**32 - 5, "other")
        await send_notify(server)
        await wait_until(lambda: server.transfers.counters.refresh_failures, "a failure")
        assert await query_rdata(server, "www.edit.test") == ["192.0.2.1"]


async def test_unsigned_response_to_signed_request_is_rejected(tmp_path: Path) -> None:
    async with FakePrimary(keyring()) as primary, run_server(config(tmp_path, primary.port, signed=True)) as server:
        await wait_for_answer(server, "www.edit.test", ["192.0.2.1"])
        primary.serve(2, "www", "new")
        primary.soa = lambda request: [unsigned(request, soa(2))]
        await send_notify(server)
        await wait_until(lambda: server.transfers.counters.refresh_failures, "a failure")
        assert primary.requests.count("AXFR") == 1
        assert "IXFR" not in primary.requests


def unsigned(request: dns.message.Message, *records: str) -> bytes:
    """Build an unsigned response to a signed request."""
    plain = dns.message.make_query(request.question[0].name, request.question[0].rdtype, id=request.id)
    return reply(plain, *records)


async def test_missing_tsig_key_is_logged(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    target = Peer(Address(HOST, free_port()), parse_key_name("missing.test"))
    transfer = TransferConfig(secondaries=(SecondaryConfig(to_wire(ZONE), (target,)),))
    async with run_server(ServerConfig((Address(HOST, 0),), cache_dir=tmp_path, transfer=transfer)) as server:
        await wait_until(lambda: server.transfers.counters.refresh_failures, "a failure")
    assert "TSIG key missing.test. not found" in capfd.readouterr().out


async def test_zone_cannot_be_both_master_file_and_secondary(tmp_path: Path) -> None:
    file = tmp_path / "edit.zone"
    file.write_text("edit.test. 60 IN SOA ns. h. 1 2 3 4 5\nedit.test. 60 IN NS ns.\n")
    transfer_config = config(None, free_port()).transfer
    with pytest.raises(InvalidZoneError, match="already served as a secondary zone"):
        async with run_server(
            ServerConfig((Address(HOST, 0),), zone_files=(ZoneFile(file),), transfer=transfer_config)
        ):
            pass


FULL_ZONE = zone_records(2, "www", "new")


def script(*messages: Sequence[str]) -> Script:
    return lambda request: [reply(request, *records) for records in messages]


INVALID_AXFRS: dict[str, Script] = {
    "no response": lambda _: [],
    "no records": script([]),
    "missing first SOA": script([*FULL_ZONE[1:], FULL_ZONE[0]]),
    "missing last SOA": script(FULL_ZONE),
    "different last SOA": script([*FULL_ZONE, soa(3)]),
    "records after last SOA": script([*FULL_ZONE, FULL_ZONE[0], FULL_ZONE[1]]),
    "SOA of another zone": script([*FULL_ZONE, "sub." + soa(2), FULL_ZONE[0]]),
    "three-byte A record": lambda request: [
        reply(request, *FULL_ZONE, FULL_ZONE[0]).replace(b"\x00\x04\xc0\x00\x02\x01", b"\x00\x03\xc0\x00\x02")
    ],
    "CNAME and other data": script([*FULL_ZONE, "www.edit.test. 300 IN CNAME new.edit.test.", FULL_ZONE[0]]),
    "truncated": lambda request: [reply(request, *FULL_ZONE, FULL_ZONE[0])[:-7]],
    "trailing data": lambda request: [reply(request, *FULL_ZONE, FULL_ZONE[0]) + b"\0"],
    "wrong ID": lambda request: [b"\0\0" + reply(request, *FULL_ZONE, FULL_ZONE[0])[2:]],
    "query instead of response": lambda request: [request.to_wire()],
    "refused": lambda request: [reply(request)[:3] + b"\x05" + reply(request)[4:]],
    "noise": lambda _: [bytes(range(200))],
    "not a dns message": lambda _: [b"HTTP/1.1 400 Bad Request"],
}


@pytest.mark.parametrize("kind", INVALID_AXFRS)
async def test_invalid_transfer_leaves_zone_unchanged(kind: str) -> None:
    async with run_secondary() as (primary, server):
        primary.serial = 2
        primary.axfr = primary.ixfr = INVALID_AXFRS[kind]
        await send_notify(server)
        await wait_until(lambda: server.transfers.counters.refresh_failures, "a failure")
        assert await query_rdata(server, "www.edit.test") == ["192.0.2.1"]
        assert await query_rdata(server, "new.edit.test") == "NXDOMAIN"
        primary.serve(3, "www", "new")
        await send_notify(server)
        await wait_for_answer(server, "new.edit.test", ["192.0.2.2"])


async def test_closing_soa_is_compared_case_insensitively() -> None:
    """Case-insensitive compression can change the case of names (RFC 5936 section 3.4)."""
    async with run_secondary() as (primary, server):
        primary.serial = 2
        primary.axfr = primary.ixfr = script(FULL_ZONE, [FULL_ZONE[0].replace("host.edit.test", "Host.EDIT.test")])
        await send_notify(server)
        await wait_for_answer(server, "new.edit.test", ["192.0.2.2"])
        assert server.transfers.counters.refresh_failures == 0


async def test_out_of_zone_records_are_ignored() -> None:
    async with run_secondary() as (primary, server):
        primary.serial = 2
        primary.axfr = primary.ixfr = script([*FULL_ZONE, "www.other.example. 300 IN A 192.0.2.9"], [FULL_ZONE[0]])
        await send_notify(server)
        await wait_for_answer(server, "new.edit.test", ["192.0.2.2"])
        assert await query_rdata(server, "www.other.example") == "REFUSED"


NEW = "new.edit.test. 300 IN A 192.0.2.2"
WWW = "www.edit.test. 300 IN A 192.0.2.1"
VALID_IXFRS: dict[str, Script] = {
    "one diff": script([soa(2), soa(1), soa(2), NEW, soa(2)]),
    "one record per message": script(*([text] for text in (soa(2), soa(1), soa(2), NEW, soa(2)))),
    "two diffs": script([soa(2), soa(1), WWW, soa(7), NEW, soa(7), NEW, soa(2), WWW, NEW, soa(2)]),
    "adds existing record": script([soa(2), soa(1), soa(2), WWW, NEW, soa(2)]),
    "full zone": script([*FULL_ZONE, FULL_ZONE[0]]),
}


@pytest.mark.parametrize("kind", VALID_IXFRS)
async def test_valid_ixfr_is_applied(kind: str) -> None:
    async with run_secondary() as (primary, server):
        primary.serial = 2
        primary.ixfr = VALID_IXFRS[kind]
        await send_notify(server)
        await wait_for_answer(server, "new.edit.test", ["192.0.2.2"])
        assert await query_rdata(server, "www.edit.test") == ["192.0.2.1"]
        assert primary.requests.count("AXFR") == 1


INVALID_IXFRS: dict[str, Script] = {
    "refused": lambda request: [reply(request)[:3] + b"\x04" + reply(request)[4:]],
    "wrong starting serial": script([soa(2), soa(9), soa(2), NEW, soa(2)]),
    "serial gap": script([soa(2), soa(1), soa(5), NEW, soa(6), soa(2), soa(2)]),
    "removes missing record": script([soa(2), soa(1), NEW, soa(2), NEW, soa(2)]),
    "CNAME and other data": script([soa(2), soa(1), soa(2), "www.edit.test. 1 IN CNAME a.", soa(2)]),
    "truncated": script([soa(2), soa(1), soa(2), NEW]),
    "noise": lambda _: [bytes(range(200))],
}


@pytest.mark.parametrize("kind", INVALID_IXFRS)
async def test_invalid_ixfr_falls_back_to_axfr(kind: str) -> None:
    async with run_secondary() as (primary, server):
        primary.serve(2, "www", "new")
        primary.ixfr = INVALID_IXFRS[kind]
        await send_notify(server)
        await wait_for_answer(server, "new.edit.test", ["192.0.2.2"])
        assert primary.requests.count("AXFR") == 2


async def test_ixfr_is_applied_in_worker_thread(monkeypatch: pytest.MonkeyPatch) -> None:
    """Even a small diff can force a recompile of the entire zone."""
    threads: list[threading.Thread] = []

    def recording_apply_ixfr(zone: Zone, differences: list[ZoneDiff]) -> Zone:
        threads.append(threading.current_thread())
        return apply_ixfr(zone, differences)

    async with run_secondary() as (primary, server):
        monkeypatch.setattr(secondary, "apply_ixfr", recording_apply_ixfr)
        primary.serial = 2
        primary.ixfr = VALID_IXFRS["one diff"]
        await send_notify(server)
        await wait_for_answer(server, "new.edit.test", ["192.0.2.2"])
    assert threads
    assert threading.main_thread() not in threads
