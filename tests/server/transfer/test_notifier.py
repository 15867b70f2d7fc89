"""Tests for outgoing NOTIFY messages (RFC 1996)."""

import asyncio
import gc
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import cast

import dns.flags
import dns.message
import dns.opcode
import dns.rcode
import dns.rdatatype
import pytest
from structlog.testing import capture_logs

from lib.base.ratelimit import Backoff
from lib.zonemodel.hosted_zone import Transfer
from lib.zonemodel.name import to_wire
from server.config import ZoneFile
from server.observe.counters import TransferCounters
from server.protocol.keyring import KeyStore
from server.sources.files import read_zone
from server.transfer import notifier
from server.transfer.config import TransferConfig
from server.transfer.notifier import SourceAddresses
from server.transfer.policy import TransferPolicies
from server.zone.catalog import Catalog
from tests.server.transfer.daemon import KEY_NAME
from tests.server.transfer.harness import edit, run_primary
from tests.server.transfer.zone import MutableZone, keyring
from tests.support.name_servers import HOST
from tools.polling import wait_until

RETRY_PERIOD_S = 300
"""Enough virtual time for all attempts of one NOTIFY."""


class Listener(asyncio.DatagramProtocol):
    """A fake secondary that records NOTIFY messages and answers all but the first `ignored`."""

    def __init__(self, ignored: int = 0) -> None:
        self.messages: list[dns.message.Message] = []
        self.rcode = dns.rcode.NOERROR
        self._ignored = ignored
        self._transport: asyncio.DatagramTransport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.DatagramTransport, transport)  # asyncio's transport is not a subclass.

    @property
    def port(self) -> int:
        return int(self._transport.get_extra_info("sockname")[1])

    @property
    def serials(self) -> list[int]:
        return [each.answer[0][0].serial for each in self.messages]

    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        message = dns.message.from_wire(data, keyring=keyring())
        self.messages.append(message)
        if len(self.messages) > self._ignored:
            answer = dns.message.make_response(message)
            answer.set_rcode(self.rcode)
            self._transport.sendto(answer.to_wire(), addr)


@asynccontextmanager
async def listening(ignored: int = 0) -> AsyncIterator[Listener]:
    loop = asyncio.get_running_loop()
    transport, listener = await loop.create_datagram_endpoint(lambda: Listener(ignored), local_addr=(HOST, 0))
    try:
        yield listener
    finally:
        transport.close()


def notified(*listeners: Listener, key: str = "") -> Transfer:
    return Transfer(allow=(HOST,), notify=tuple(f"{HOST}:{each.port}{key}" for each in listeners))


async def test_all_targets_are_notified_at_startup_and_on_new_serial(tmp_path: Path) -> None:
    zone = MutableZone().fill(20)
    async with (
        listening() as first,
        listening() as second,
        run_primary(zone, tmp_path, all_zones=notified(first, second)) as (server, file),
    ):
        for expected in ([1], [1, 2], [1, 2, 3]):
            for listener in (first, second):
                await wait_for_notify(listener, expected)
            await edit(server, zone, file)
    message = first.messages[0]
    assert message.opcode() == dns.opcode.NOTIFY
    assert message.flags & dns.flags.AA
    assert not message.flags & dns.flags.QR
    assert message.question[0].to_text() == "edit.test. IN SOA"
    assert not message.had_tsig


async def wait_for_notify(listener: Listener, serials: list[int]) -> None:
    await wait_until(lambda: listener.serials == serials, f"NOTIFY for serials {serials}")


async def test_unchanged_serial_sends_no_notify(tmp_path: Path) -> None:
    zone = MutableZone().fill(20)
    async with listening() as listener, run_primary(zone, tmp_path, all_zones=notified(listener)) as (server, file):
        await wait_until(lambda: listener.serials == [1], "the first NOTIFY")
        zone.serial = 0
        await edit(server, zone, file)
        await server.reload()
        await edit(server, zone, file)
        await wait_until(lambda: listener.serials == [1, 2], "the second NOTIFY")


async def test_notify_is_signed_when_target_has_key(tmp_path: Path) -> None:
    async with listening() as listener:
        transfer = notified(listener, key=f"#{KEY_NAME}")
        async with run_primary(MutableZone().fill(20), tmp_path, all_zones=transfer) as (server, _):
            await wait_until(lambda: server.transfers.counters.notifies_sent, "a verified response")
    assert listener.messages[0].had_tsig


async def test_notify_is_retried_until_answered(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(notifier, "_REPLY_TIMEOUT_S", 0.05)
    monkeypatch.setattr(notifier, "_BACKOFF", Backoff(0.01, 0.01, 0.05))
    async with (
        listening(ignored=4) as listener,
        run_primary(MutableZone().fill(20), tmp_path, all_zones=notified(listener)) as (server, _),
    ):
        await wait_until(lambda: server.transfers.counters.notifies_sent, "an answer")
        assert listener.serials == [1] * 5


@pytest.mark.parametrize("key", ["", f"#{KEY_NAME}"])
@pytest.mark.parametrize("rcode", [dns.rcode.REFUSED, dns.rcode.NOTAUTH, dns.rcode.SERVFAIL])
async def test_error_response_is_a_failure(tmp_path: Path, rcode: dns.rcode.Rcode, key: str) -> None:
    with capture_logs() as logs:
        async with listening() as listener:
            listener.rcode = rcode
            async with run_primary(MutableZone(), tmp_path, all_zones=notified(listener, key=key)) as (server, _):
                await asyncio.sleep(RETRY_PERIOD_S)
                counters = server.transfers.counters
    assert (counters.notifies_sent, counters.notifies_failed, len(listener.messages)) == (0, 1, 9)
    (warning,) = (each for each in logs if each["log_level"] == "warning" and "target" in each)
    assert rcode.name in warning["error"]


async def test_secondary_that_learns_of_the_zone_later_is_no_failure(tmp_path: Path) -> None:
    async with listening() as listener:
        listener.rcode = dns.rcode.NOTAUTH
        async with run_primary(MutableZone(), tmp_path, all_zones=notified(listener)) as (server, _):
            await asyncio.sleep(10)
            listener.rcode = dns.rcode.NOERROR
            await asyncio.sleep(RETRY_PERIOD_S)
            counters = server.transfers.counters
    assert (counters.notifies_sent, counters.notifies_failed) == (1, 0)


async def test_failure_is_counted_when_the_zone_keeps_changing(tmp_path: Path) -> None:
    zone = MutableZone().fill(20)
    async with listening() as listener:
        listener.rcode = dns.rcode.REFUSED
        async with run_primary(zone, tmp_path, all_zones=notified(listener)) as (server, file):
            for _ in range(10):
                await edit(server, zone, file)
                await asyncio.sleep(RETRY_PERIOD_S / 10)
            counters = server.transfers.counters
            assert (counters.notifies_sent, counters.notifies_failed) == (0, 1)
            listener.rcode = dns.rcode.NOERROR
            await asyncio.sleep(RETRY_PERIOD_S)
    assert (counters.notifies_sent, listener.serials[-1]) == (1, zone.serial)


async def test_notify_gives_up_after_max_attempts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(notifier, "_REPLY_TIMEOUT_S", 0.02)
    monkeypatch.setattr(notifier, "_BACKOFF", Backoff(0.01, 0.01, 0.02))
    zone = MutableZone().fill(20)
    async with (
        listening(ignored=1000) as listener,
        run_primary(zone, tmp_path, all_zones=notified(listener)) as (server, file),
    ):
        await wait_until(lambda: server.transfers.counters.notifies_failed == 1, "the first failure")
        assert set(listener.serials) == {1}
        await edit(server, zone, file)
        await wait_until(lambda: server.transfers.counters.notifies_failed == 2, "the second failure")
        assert listener.serials[-1] == 2


async def test_unresponsive_target_does_not_block_other_targets(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(notifier, "_MAX_IN_FLIGHT_PER_TARGET", 1)
    monkeypatch.setattr(notifier, "_REPLY_TIMEOUT_S", 3600.0)
    async with (
        listening(ignored=1000) as unresponsive,
        listening() as responsive,
        run_primary(MutableZone().fill(20), tmp_path, all_zones=notified(unresponsive, responsive)),
    ):
        await wait_for_notify(unresponsive, [1])
        await wait_for_notify(responsive, [1])


async def test_queued_notify_is_skipped_when_zone_or_target_is_removed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(notifier, "_MAX_IN_FLIGHT_PER_TARGET", 1)
    monkeypatch.setattr(notifier, "_REPLY_TIMEOUT_S", 0.1)
    monkeypatch.setattr(notifier, "_MAX_ATTEMPTS", 1)
    catalog, counters = Catalog(), TransferCounters()
    async with listening(ignored=1) as listener:
        policies = TransferPolicies(catalog, TransferConfig(all_zones=notified(listener)))
        sender = notifier.Notifier(catalog, policies, KeyStore(), SourceAddresses(()), counters)
        for name in ("stays", "goes", "ends", "comes"):
            MutableZone(f"{name}.test").write(tmp_path / name)
            catalog.replace(read_zone(ZoneFile(tmp_path / name)))
            sender.notify(to_wire(f"{name}.test"))
        await wait_until(lambda: listener.messages, "the first NOTIFY")
        catalog.remove(to_wire("goes.test"))
        catalog.transfers[to_wire("ends.test")] = Transfer()
        await wait_until(lambda: (counters.notifies_failed, counters.notifies_sent) == (1, 1), "the queue to drain")
        await sender.stop()
    assert [each.question[0].name.to_text() for each in listener.messages] == ["stays.test.", "comes.test."]
    gc.collect()  # A failed task logs its exception when it is collected.
    assert not caplog.records


async def test_new_serial_interrupts_retry_backoff(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(notifier, "_REPLY_TIMEOUT_S", 0.02)
    monkeypatch.setattr(notifier, "_BACKOFF", Backoff(3600, 3600, 3600))
    zone = MutableZone().fill(20)
    async with (
        listening(ignored=1) as listener,
        run_primary(zone, tmp_path, all_zones=notified(listener)) as (server, file),
    ):
        await wait_until(lambda: listener.serials == [1], "the first NOTIFY")
        await edit(server, zone, file)
        await wait_until(lambda: server.transfers.counters.notifies_sent == 1, "a response to the second NOTIFY")
        assert listener.serials == [1, 2]
