"""The control plane does not trust what its name server process sends."""

import asyncio
import pickle
import socket

import pytest

from dns_api.standalone.up.dns.channel import MAX_CHILD_MESSAGE_BYTES, CallError, Channel
from tools.polling import TIMEOUT_S

INVALID = (pickle.dumps(("result", 0, 1)), b"1", b'["call", 0, ["stop", []]]', b'["result", [], 1]', b"[" * 5000)


@pytest.mark.real_process
@pytest.mark.parametrize(
    "sent", [(MAX_CHILD_MESSAGE_BYTES + 1).to_bytes(4), *(len(each).to_bytes(4) + each for each in INVALID)], ids=len
)
async def test_invalid_message_ends_the_connection(sent: bytes) -> None:
    ours, theirs = socket.socketpair()
    with theirs:
        channel = Channel(*await asyncio.open_connection(sock=ours), is_parent=True)
        call = asyncio.create_task(channel.call("reload"))
        theirs.sendall(sent)
        async with asyncio.timeout(TIMEOUT_S):
            await channel.run({})
        with pytest.raises(CallError):
            await call
