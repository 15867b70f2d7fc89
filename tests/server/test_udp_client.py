"""Cancelled UDP exchanges release their sockets on uvloop."""

import asyncio
import os
import socket
from collections.abc import Callable, Coroutine
from contextlib import suppress

import dns.rdatatype
import pytest

from controllers.probe.address import Address as ProbeAddress
from controllers.probe.answer import Question
from controllers.probe.client import NetworkDnsClient
from server.protocol.address import Address
from server.transfer.notifier import exchange_datagram

pytestmark = pytest.mark.real_process  # Tests the behavior of real sockets.

type Exchange = Callable[[str, int], Coroutine[None, None, object]]
EXCHANGES: dict[str, Exchange] = {
    "transfer": lambda *peer: exchange_datagram(bytes(12), Address(*peer), None, 60.0),
    "probe": lambda *peer: NetworkDnsClient().query(ProbeAddress(*peer), Question("a.test", dns.rdatatype.A), 60.0),
}


def open_sockets() -> set[str]:
    targets = set()
    for entry in os.scandir("/proc/self/fd"):
        with suppress(FileNotFoundError):
            targets.add(os.readlink(entry))
    return {each for each in targets if each.startswith("socket:")}


@pytest.mark.parametrize("exchange", EXCHANGES.values(), ids=EXCHANGES)
async def test_socket_is_closed_after_cancellation_at_any_step(exchange: Exchange) -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as peer:
        peer.bind(("127.0.0.1", 0))
        before = open_sockets()
        for steps in range(5):
            existing, task = open_sockets(), asyncio.create_task(exchange(*peer.getsockname()))
            while open_sockets() <= existing:  # noqa: ASYNC110 - checks after every iteration of the loop
                await asyncio.sleep(0)
            for _ in range(steps):
                await asyncio.sleep(0)
            task.cancel()
            await asyncio.wait([task])
        await asyncio.sleep(0.01)  # Transports close in a later iteration of the loop.
        assert open_sockets() <= before
