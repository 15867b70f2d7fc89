"""The only source of time, randomness, listening sockets and event loops.

Product code calls these functions instead of `time`, `random`, `secrets` and `uuid`. A simulator can then replace
the operating system in one place, and repeat a run exactly. An event loop's `time()` is the same clock as `monotonic`.
"""

import base64
import os
import random as _random
import socket
import time as _time
import uuid
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from lib.base.child import Child
    from lib.base.datagrams import Datagrams


_BOOT_CLOCK: Final[int] = getattr(_time, "CLOCK_BOOTTIME", _time.CLOCK_MONOTONIC)


class System:
    """The real operating system. The module's functions of the same names describe each member."""

    time: Callable[[], float]
    monotonic: Callable[[], float]
    cpu_time: Callable[[], float]
    random: Callable[[], float]
    token_bytes: Callable[[int], bytes]

    def __init__(self) -> None:
        self.time = _time.time
        self.monotonic = _time.monotonic
        self.cpu_time = _time.thread_time
        self.random = _random.random
        self.token_bytes = os.urandom

    def boot_time(self) -> float:
        return _time.clock_gettime(_BOOT_CLOCK)

    def open_socket(self, family: socket.AddressFamily, kind: socket.SocketKind) -> socket.socket:
        return socket.socket(family, kind)

    def open_datagrams(self, sock: socket.socket) -> Datagrams:
        from lib.base.datagrams import Datagrams  # Imported lazily to keep CLI startup fast.

        return Datagrams(sock)

    def start_child(self, module: str) -> Child:
        from lib.base.child import ChildProcess  # Imported lazily to keep CLI startup fast.

        return ChildProcess(module)

    def run[T](self, main: Coroutine[Any, Any, T]) -> T:
        from lib.base.event_loop import run_event_loop  # Imported lazily to keep CLI startup fast.

        return run_event_loop(main)

    def serve(self, main: Callable[[], Coroutine[Any, Any, None]], prepare: Callable[[], None]) -> None:
        from lib.base.event_loop import run_event_loop  # Imported lazily to keep CLI startup fast.

        prepare()
        run_event_loop(main())


_current = System()


@contextmanager
def replaced_by(system: System) -> Iterator[None]:
    """Use `system` in all threads until the block ends."""
    global _current
    previous, _current = _current, system
    try:
        yield
    finally:
        _current = previous


def time() -> float:
    """Return the Unix time in seconds. It can jump in either direction."""
    return _current.time()


def monotonic() -> float:
    """Return seconds since an arbitrary start, for measuring durations."""
    return _current.monotonic()


def boot_time() -> float:
    """Return a monotonic time in seconds that includes system suspend, where the platform supports it."""
    return _current.boot_time()


def cpu_time() -> float:
    """Return the CPU seconds that the current thread has used."""
    return _current.cpu_time()


def random() -> float:
    """Return a number from 0 up to, but not including, 1. It is not suitable for secrets."""
    return _current.random()


def uniform(low: float, high: float) -> float:
    """Return a number between `low` and `high`. It is not suitable for secrets."""
    return low + (high - low) * _current.random()


def token_bytes(size: int) -> bytes:
    """Return `size` cryptographically secure random bytes."""
    return _current.token_bytes(size)


def token_hex(size: int) -> str:
    """Return `size` secure random bytes as hexadecimal text."""
    return token_bytes(size).hex()


def token_urlsafe(size: int) -> str:
    """Return `size` secure random bytes as unpadded base64url text (RFC 4648 section 5)."""
    return base64.urlsafe_b64encode(token_bytes(size)).rstrip(b"=").decode()


def new_uid() -> str:
    """Return a random UUID (RFC 9562 section 5.4)."""
    return str(uuid.UUID(bytes=token_bytes(16), version=4))


def open_socket(family: socket.AddressFamily, kind: socket.SocketKind) -> socket.socket:
    """Create a socket, for code that cannot let the event loop create it. Raises OSError."""
    return _current.open_socket(family, kind)


def open_datagrams(sock: socket.socket) -> Datagrams:
    """Return the batches of requests on a bound, non-blocking UDP socket from `open_socket`."""
    return _current.open_datagrams(sock)


def start_child(module: str) -> Child:
    """Start a process that runs a module. The caller must end it. Raises OSError."""
    return _current.start_child(module)


def run[T](main: Coroutine[Any, Any, T]) -> T:
    """Run a short-lived command on a new event loop, and return its result."""
    return _current.run(main)


def serve(main: Callable[[], Coroutine[Any, Any, None]], prepare: Callable[[], None]) -> None:
    """Run a service until it ends. `prepare` first changes the settings of the whole process, such as logging."""
    _current.serve(main, prepare)
