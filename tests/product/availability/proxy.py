"""A TCP proxy for interrupting connections between a manager and the API server."""

import asyncio
from contextlib import suppress
from types import TracebackType

CHUNK_OCTETS = 65536


class DisconnectingProxy:
    """An async context manager that forwards connections to a local port."""

    def __init__(self, port: int) -> None:
        self._target = port
        self._tasks: set[asyncio.Task[None]] = set()
        self._server: asyncio.Server | None = None
        self.cuts = 0
        self.is_open = True
        """Whether new connections are forwarded."""

    @property
    def port(self) -> int:
        assert self._server is not None
        return int(self._server.sockets[0].getsockname()[1])

    async def __aenter__(self) -> DisconnectingProxy:
        self._server = await asyncio.start_server(self._accept, "127.0.0.1", 0)
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        assert self._server is not None
        self._server.close()
        self.disconnect()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def disconnect(self) -> None:
        """Abort all connections, discarding data in flight."""
        self.cuts += bool(self._tasks)
        for task in self._tasks:
            task.cancel()

    async def disconnect_every(self, pause_s: float) -> None:
        """Disconnect periodically until cancelled."""
        while True:
            await asyncio.sleep(pause_s)
            self.disconnect()

    async def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.ensure_future(self._forward(reader, writer))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        with suppress(asyncio.CancelledError):
            await task

    async def _forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        back: asyncio.StreamWriter | None = None
        try:
            if not self.is_open:
                return
            forth, back = await asyncio.open_connection("127.0.0.1", self._target)
            async with asyncio.TaskGroup() as ways:
                ways.create_task(_pump(reader, back))
                ways.create_task(_pump(forth, writer))
        except OSError, ExceptionGroup:
            return
        finally:
            for each in (writer, back):
                if each is not None:
                    each.transport.abort()


async def _pump(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
    while octets := await source.read(CHUNK_OCTETS):
        sink.write(octets)
        await sink.drain()
    raise ConnectionResetError
