"""The event loop of the long-running processes."""

import asyncio
import socket
from typing import Any

import pytest
import uvloop

from lib.base.event_loop import EventLoop, run_event_loop


class _StalledLoop(uvloop.Loop):
    async def getaddrinfo(self, host: object, *_: object, **__: object) -> Any:
        raise TimeoutError(f"the lookup of {host!r} waits for the resolver")


class _LoopWithoutResolver(EventLoop, _StalledLoop):  # type: ignore[misc]  # The stubs of uvloop differ from asyncio's.
    pass


async def connect(host: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.socket() as client:
        client.setblocking(False)
        await asyncio.get_running_loop().sock_connect(client, (host, listener.getsockname()[1]))


def test_only_names_depend_on_the_resolver() -> None:
    with asyncio.Runner(loop_factory=_LoopWithoutResolver) as runner:
        runner.run(connect("127.0.0.1"))
        assert runner.run(runner.get_loop().getaddrinfo("::1", 53))[0][4][:2] == ("::1", 53)
        with pytest.raises(TimeoutError, match="localhost"):
            runner.run(connect("localhost"))


def test_names_are_resolved() -> None:
    run_event_loop(connect("localhost"))
