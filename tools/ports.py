"""Choose ports for processes that tests and benchmarks start."""

import atexit
import secrets
import socket
from collections import deque
from contextlib import suppress

# Below the ephemeral range, so that no client socket takes the port while its server starts or restarts.
_PORTS = range(12_000, 30_000)
_MAX_RESERVATIONS = 100
_reservations: deque[socket.socket] = deque()


@atexit.register
def _release() -> None:
    for each in _reservations:
        each.close()


def free_port() -> int:
    """Return a port that is free for UDP and TCP, and that this function has not recently returned in any process."""
    lock = socket.socket(socket.AF_UNIX)
    _reservations.append(lock)
    if len(_reservations) > _MAX_RESERVATIONS:
        _reservations.popleft().close()
    for _ in range(1000):
        port = secrets.choice(_PORTS)
        with suppress(OSError), socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
            lock.bind(f"\0dns-api-port-{port}")
            tcp.bind(("", port))
            udp.bind(("", port))
            return port
        lock.close()
        lock = _reservations[-1] = socket.socket(socket.AF_UNIX)
    raise OSError(f"no free port between {_PORTS.start} and {_PORTS.stop}")
