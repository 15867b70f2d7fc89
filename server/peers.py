"""The decision of a name server that has lost the API server to stop being ready.

A server cannot tell by itself whether it alone is cut off, or whether the API server is down for all. So it asks its
peers, and gives way only while one of them is ready and in contact. Every failure to ask leaves the server ready.
"""

import asyncio
import math
import socket
from collections.abc import Callable, Sequence
from contextlib import closing
from typing import Final

import structlog

from lib.base import system
from lib.kube.informer import WatchPolicy
from lib.zonemodel import rdtype
from server.answer.chaos import CLASS_CHAOS, SYNCED, SYNCED_NAME
from server.protocol.address import Address

CONTACT_TIMEOUT_S: Final = 20.0
WATCH_POLICY: Final = WatchPolicy(min_timeout_s=10.0, max_timeout_s=15.0, idle_timeout_s=CONTACT_TIMEOUT_S)
"""Renewing the watch proves contact even if no zone changes."""
CONFIRMATION_S: Final = 20.0
"""How long a peer must be in contact while this server is not.

Servers that lose the API server together notice it up to 15 seconds apart, and retry up to 10 seconds apart.
"""
PERIOD_S: Final = 5.0
QUERY_TIMEOUT_S: Final = 2.0
QUERIES_PER_ADDRESS: Final = 16
"""A Service passes each connection to any ready server, which may be this one."""
_VERDICT_LIFETIME_S: Final = 3 * PERIOD_S
_QUESTION: Final = SYNCED_NAME + rdtype.TXT.to_bytes(2, "big") + CLASS_CHAOS.to_bytes(2, "big")
_QUERY: Final = bytes.fromhex("0000 0000 0001 0000 0000 0000") + _QUESTION

log = structlog.get_logger(__name__)


class PeerMonitor:
    """A poller of `peers`, which are servers of the same group or their Service. It is silent while in contact."""

    def __init__(self, peers: Sequence[Address], is_in_contact: Callable[[], bool]) -> None:
        self._peers = peers
        self._is_in_contact = is_in_contact
        self._cut_off_until = -math.inf

    @property
    def is_cut_off(self) -> bool:
        """Whether this server has lost the API server, and a peer that has not can take its queries."""
        # The verdict expires, because resolving a peer's name can block the next check for long.
        return not self._is_in_contact() and system.monotonic() < self._cut_off_until

    async def run(self) -> None:
        """Poll until cancelled."""
        # A restart must not bring outdated snapshots back into the Service. A starting server has no queries to give
        # up, so it needs no confirmation, and gives way until it has asked.
        self._cut_off_until = system.monotonic() + _VERDICT_LIFETIME_S
        await self._give_way_while_behind(is_starting=True)
        while True:
            await asyncio.sleep(PERIOD_S)
            await self._give_way_while_behind(is_starting=False)

    async def _give_way_while_behind(self, *, is_starting: bool) -> None:
        confirmed_at = system.monotonic() + CONFIRMATION_S
        is_confirmed = False
        while not self._is_in_contact() and await self._has_synced_peer():
            if not is_confirmed and system.monotonic() >= confirmed_at:
                is_confirmed = True
                log.warning("Cut off from the API server while other name servers are not; reporting not ready.")
            if is_confirmed or is_starting:
                self._cut_off_until = system.monotonic() + _VERDICT_LIFETIME_S
            await asyncio.sleep(PERIOD_S)
        self._cut_off_until = -math.inf

    async def _has_synced_peer(self) -> bool:
        addresses = [address for peer in self._peers for address in await _resolve(peer)]
        return any(await asyncio.gather(*map(_is_synced, addresses * QUERIES_PER_ADDRESS)))


async def _resolve(peer: Address) -> list[Address]:
    try:
        found = await asyncio.get_running_loop().getaddrinfo(peer.host, peer.port, type=socket.SOCK_STREAM)
    except OSError:
        return []
    return [Address(str(each[4][0]), peer.port) for each in found]


async def _is_synced(address: Address) -> bool:
    """Ask over TCP, where a response is hard to forge and is not rate limited."""
    try:
        async with asyncio.timeout(QUERY_TIMEOUT_S):
            reader, writer = await asyncio.open_connection(address.host, address.port)
            with closing(writer):
                writer.write(len(_QUERY).to_bytes(2, "big") + _QUERY)
                reply = await reader.readexactly(int.from_bytes(await reader.readexactly(2), "big"))
    except OSError, EOFError:
        return False
    # Without EDNS, the response ends with the text of its only record.
    return reply.endswith(SYNCED.encode())
