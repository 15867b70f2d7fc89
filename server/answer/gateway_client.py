"""The TCP client of the update gateway. Name servers use it, and so does a gateway that is not the leader.

A gateway that cannot reach the leader closes the connection without a response. The request is then sent again, which
is safe because the leader evaluates each signature at most once.
"""

import asyncio
import socket
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing, closing, suppress
from typing import Final

from dns.rcode import Rcode

from lib.base import system
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP, GROUP_PREAMBLE
from server.protocol.address import Address

LEADER_WAIT_S: Final = 30.0
"""How long a signed request waits for a leader. A new one takes over within 20 seconds of a crash."""
RETRY_DELAY_S: Final = 0.25
CONNECT_TIMEOUT_S: Final = 2.0
_HANDSHAKE_TIMEOUT_S: Final = 0.5
"""A Service sends some connections to a lost node for most of a minute, so there must be time for many attempts."""
RESPONSE_TIMEOUT_S: Final = 75.0
"""The gateway can take 30 seconds to start an update and 30 to publish it, and may then have to roll it back."""
_SILENCE_S: Final = 6
"""How long a gateway's machine may ignore TCP segments. A lost node resets none of its connections."""
_TCP_OPTIONS: Final = {"TCP_KEEPIDLE": 2, "TCP_KEEPINTVL": 1, "TCP_USER_TIMEOUT": 1000 * _SILENCE_S}
_TSIG_FIELDS: Final = bytes.fromhex("00fa 00ff 00000000")
"""The type, class and TTL of a TSIG record (RFC 8945 section 4.2)."""
_BADTIME_FIELDS: Final = Rcode.BADTIME.to_bytes(2, "big") + (6).to_bytes(2, "big")
"""The Error and Other Len of a TSIG record that reports BADTIME. Only the six bytes of the time follow them."""


def exchange(address: Address, packet: bytes, client: str, group: str = DEFAULT_SERVER_GROUP) -> AsyncGenerator[bytes]:
    """Send a name server's request to the gateways' address, and yield the responses. Raises OSError."""
    return until_answered(packet, lambda: send_once(address, (GROUP_PREAMBLE + group.encode(), packet)))


async def until_answered(packet: bytes, attempt: Callable[[], AsyncGenerator[bytes]]) -> AsyncGenerator[bytes]:
    """Yield the responses of the first attempt that gets any. Raises OSError if there is none in time."""
    # Signed queries wait too, because nsupdate finds the zone with one. A false match only delays an error.
    deadline = system.monotonic() + (LEADER_WAIT_S if _TSIG_FIELDS in packet else 0)
    is_answered = is_repeated = False
    while True:
        failure: OSError = ConnectionError("no gateway is the leader")
        try:
            async with aclosing(attempt()) as replies:
                async for reply in replies:
                    if is_repeated and _is_badtime(reply):
                        # This is how a new leader rejects what the previous one received. The clocks are not at fault.
                        deadline = 0
                        raise ConnectionError("the leader changed during the request")
                    is_answered = True
                    yield reply
        except OSError as error:
            failure = error
        if is_answered:
            return
        if system.monotonic() >= deadline:
            raise failure
        is_repeated = True
        await asyncio.sleep(RETRY_DELAY_S)


async def send_once(address: Address, messages: Sequence[bytes]) -> AsyncGenerator[bytes]:
    """Send messages on a new connection, and yield responses until the gateway closes it. Raises OSError."""
    reader, writer = await _connect(address)
    with closing(writer):
        if writer.is_closing():
            return
        _detect_silence(writer.get_extra_info("socket"))
        writer.write(b"".join(len(each).to_bytes(2, "big") + each for each in messages))
        writer.write_eof()
        while True:
            try:
                async with asyncio.timeout(RESPONSE_TIMEOUT_S):
                    reply = await reader.readexactly(int.from_bytes(await reader.readexactly(2), "big"))
            except EOFError:
                return
            yield reply


async def _connect(address: Address) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    async with asyncio.timeout(CONNECT_TIMEOUT_S):
        found = await asyncio.get_running_loop().getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM)
    *others, last = (str(socket_address[0]) for *_, socket_address in found)
    for host in others:
        with suppress(OSError):
            return await _shake_hands(host, address.port)
    return await _shake_hands(last, address.port)


async def _shake_hands(host: str, port: int) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    async with asyncio.timeout(_HANDSHAKE_TIMEOUT_S):
        return await asyncio.open_connection(host, port)


def _detect_silence(connection: socket.socket) -> None:
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in _TCP_OPTIONS.items():
        if (option := getattr(socket, name, None)) is not None:  # These options are platform-specific.
            connection.setsockopt(socket.IPPROTO_TCP, option, value)


def _is_badtime(reply: bytes) -> bool:
    return reply[-10:-6] == _BADTIME_FIELDS and reply[3] & 0xF == Rcode.NOTAUTH
