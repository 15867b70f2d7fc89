"""The event loop of a simulated process: asyncio's own, with virtual time, virtual sockets and no threads.

Connections ignore their TLS settings and carry plain text, so that filters can read the requests.
"""

import asyncio
import contextvars
import selectors
import socket
from collections.abc import Callable, Coroutine, Mapping
from functools import partial
from ipaddress import ip_address
from math import inf
from typing import TYPE_CHECKING, Any, Final

from tests.simulator.network import WILDCARDS, VirtualSocket

if TYPE_CHECKING:
    from tests.simulator.world import Process

THREAD_DELAY_S: Final = (0.0, 0.0005)


class _Selector(selectors.BaseSelector):
    """Reports the readable sockets of a process, and never waits. Writes always succeed at once."""

    def __init__(self, process: Process) -> None:
        self._readable = process.readable
        self._keys: dict[int, selectors.SelectorKey] = {}

    def register(self, fileobj: Any, events: int, data: Any = None) -> selectors.SelectorKey:
        key = self._keys[fileobj] = selectors.SelectorKey(fileobj, fileobj, events, data)
        return key

    def unregister(self, fileobj: Any) -> selectors.SelectorKey:
        return self._keys.pop(fileobj)

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        return [(self._keys[each], selectors.EVENT_READ) for each in self._readable if each in self._keys]

    def get_map(self) -> Mapping[Any, selectors.SelectorKey]:
        return self._keys


class _Numbered:
    """Hashes by creation order. Otherwise, memory addresses would decide the order of a set of tasks."""

    def __init__(self, number: int, *args: Any, **options: Any) -> None:
        self._number = number
        super().__init__(*args, **options)

    def __hash__(self) -> int:
        return self._number


class _Task(_Numbered, asyncio.Task[Any]):
    pass


class _Future(_Numbered, asyncio.Future[Any]):
    pass


class SimulatedLoop(asyncio.SelectorEventLoop):
    """An event loop that the world steps. `run_forever` runs the whole world until `stop` is called."""

    # Members of asyncio's implementation.
    _ready: Any
    _scheduled: list[Any]
    _selector: _Selector
    _stopping: bool
    _run_once: Callable[[], None]
    _asyncgen_firstiter_hook: Any
    _asyncgen_finalizer_hook: Any

    def __init__(self, process: Process) -> None:
        self._process = process
        self._created = 0
        self._last_job_at = 0.0
        self._connected: dict[socket.socket, VirtualSocket] = {}
        self.signal_handlers: dict[int, Callable[[], object]] = {}
        super().__init__(_Selector(process))

    # Stepping

    def time(self) -> float:
        return self._process.monotonic()

    def has_work(self) -> bool:
        # This runs millions of times in a simulation, mostly for idle processes, so it avoids calls.
        process, timers = self._process, self._scheduled
        if self._ready or (timers and timers[0]._when <= process.world.now + process.skipped_s):
            return True
        return bool(self._selector.select()) if process.readable else False

    def next_timer(self) -> float:
        return self._scheduled[0]._when if self._scheduled else inf

    def step(self) -> None:
        self._run_once()

    def run_forever(self) -> None:
        process = self._process
        process.is_paused = False
        try:
            process.world.run_until(lambda: self._stopping)
        finally:
            process.is_paused, self._stopping = True, False

    def close(self) -> None:
        super().close()
        self._process.remove()

    def _make_self_pipe(self) -> None:
        """Do nothing, because no other thread wakes the loop."""

    _close_self_pipe = _write_to_self = _make_self_pipe

    def add_signal_handler(self, sig: int, callback: Callable[..., object], *args: Any) -> None:  # type: ignore[override]
        self.signal_handlers[sig] = partial(callback, *args)

    def remove_signal_handler(self, sig: int) -> bool:
        return self.signal_handlers.pop(sig, None) is not None

    # Tasks and threads

    def create_future(self) -> asyncio.Future[Any]:
        self._created += 1
        return _Future(self._created, loop=self)

    def create_task(self, coro: Coroutine[Any, Any, Any], **options: Any) -> asyncio.Task[Any]:  # type: ignore[override]
        self._created += 1
        return _Task(self._created, coro, loop=self, **options)

    def run_in_executor(self, executor: object, func: Callable[..., Any], *args: Any) -> asyncio.Future[Any]:  # type: ignore[override]
        """Run a job in one piece after a short delay. Jobs run in order, as they do in a pool with one thread."""
        future, process = self.create_future(), self._process
        was_dead = process.is_dead

        def run() -> None:
            # Jobs that a killed process starts while it is cleaned up must run, because they close its files.
            if future.cancelled() or process.is_dead != was_dead:
                future.cancel()
                return
            asyncio._set_running_loop(None)
            try:
                future.set_result(func(*args))
            except BaseException as error:  # noqa: BLE001 - a thread pool also passes on every exception
                future.set_exception(error)
            finally:
                asyncio._set_running_loop(self)

        delay_s = process.world.scheduler.uniform(*THREAD_DELAY_S)
        self._last_job_at = max(self._last_job_at, self.time()) + delay_s + 1e-6
        self.call_at(self._last_job_at, run, context=contextvars.Context())
        return future

    # Sockets

    async def getaddrinfo(self, host: Any, port: Any, *, type: int = 0, **_: Any) -> Any:  # noqa: A002 - asyncio's name
        """Resolve addresses and `localhost`. No other name exists."""
        text = host.decode() if isinstance(host, bytes) else host or WILDCARDS[0]
        try:
            address = ip_address("127.0.0.1" if text == "localhost" else text)
        except ValueError:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known") from None
        family = socket.AF_INET6 if address.version == 6 else socket.AF_INET
        return [(family, type or socket.SOCK_STREAM, 0, "", (str(address), int(port or 0)))]

    async def _open(self, kind: int, host: Any, port: Any) -> tuple[Any, Any]:
        ((family, _, _, _, address),) = await self.getaddrinfo(host, port)
        return VirtualSocket(self._process, family, kind), address

    async def sock_connect(self, sock: Any, address: Any) -> None:
        """Connect a socket. A real one, as aiohttp creates them, is replaced by a virtual one."""
        is_real = isinstance(sock, socket.socket)
        virtual = VirtualSocket(self._process, sock.family, sock.type) if is_real else sock
        connected = self.create_future()

        def done(error: OSError | None) -> None:
            if connected.done():
                return
            if error is None:
                connected.set_result(None)
            else:
                connected.set_exception(error)

        virtual.connect(address)
        virtual.start_handshake(done)
        try:
            await connected
        except BaseException:
            virtual.close()
            raise
        if is_real:
            self._connected[sock] = virtual

    async def create_connection(
        self, protocol_factory: Any, host: Any = None, port: Any = None, *, sock: Any = None, **_: Any
    ) -> Any:
        if sock is None:
            sock, address = await self._open(socket.SOCK_STREAM, host, port)
            await self.sock_connect(sock, address)
        elif isinstance(sock, socket.socket):
            sock.close()
            sock = self._connected.pop(sock)
        return await super().create_connection(protocol_factory, sock=sock)

    async def connect_accepted_socket(self, protocol_factory: Any, sock: Any, **_: Any) -> Any:
        return await super().connect_accepted_socket(protocol_factory, sock)

    async def create_server(
        self, protocol_factory: Any, host: Any = None, port: Any = None, *, sock: Any = None, **options: Any
    ) -> asyncio.Server:
        if sock is None:
            sock, address = await self._open(socket.SOCK_STREAM, host, port)
            _bind_or_close(sock, address)
        return await super().create_server(
            protocol_factory, sock=sock, start_serving=options.get("start_serving", True)
        )

    async def create_datagram_endpoint(
        self, protocol_factory: Any, local_addr: Any = None, remote_addr: Any = None, *, family: int = 0, **_: Any
    ) -> Any:
        host = (local_addr or remote_addr or (WILDCARDS[family == socket.AF_INET6],))[0]
        sock, _address = await self._open(socket.SOCK_DGRAM, host, 0)
        if local_addr is not None:
            _bind_or_close(sock, local_addr)
        if remote_addr is not None:
            sock.connect(remote_addr)
        return await super().create_datagram_endpoint(protocol_factory, sock=sock)


def _bind_or_close(sock: VirtualSocket, address: tuple[str, int]) -> None:
    try:
        sock.bind(address)
    except OSError:
        sock.close()
        raise
