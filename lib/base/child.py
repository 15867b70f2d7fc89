"""A Python child process that inherits no secrets. Start it with `system.start_child`."""

import os
import pickle
import signal
import socket
import subprocess
import sys
from contextlib import suppress
from typing import Any, Final, Protocol

_INHERITED_PREFIXES: Final = ("PYTHON", "DNS_API_PURE_PYTHON", "LD_LIBRARY_PATH", "LANG", "LC_", "TZ", "OPENSSL_")
"""Other environment variables can hold the credentials of a provider."""
_EXIT_TIMEOUT_S: Final = 5.0


class Child(Protocol):
    """A process that imports its module and then waits for `begin`."""

    def begin(self, settings: object) -> socket.socket:
        """Make the process run its module's `serve(settings, socket)`, and return the other end of that socket."""

    def end(self) -> int:
        """Kill the process if it is running. Return its exit status, or the negative number of a signal."""


class ChildProcess:
    """A new interpreter, because a fork would have a copy of the parent's keys. It shares only standard error."""

    def __init__(self, module: str) -> None:
        self._socket, other_end = socket.socketpair()
        environment = {name: value for name, value in os.environ.items() if name.startswith(_INHERITED_PREFIXES)}
        environment["PYTHONPATH"] = os.pathsep.join(sys.path)  # Includes the entry that the launcher adds.
        with other_end:
            self._process = subprocess.Popen(
                # -P keeps modules in the working directory from being imported.
                [sys.executable, "-P", "-m", module, str(other_end.fileno())],
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                pass_fds=[other_end.fileno()],
                env=environment,
                start_new_session=True,  # It gets no signals from the terminal, and cannot type into it.
            )

    def begin(self, settings: object) -> socket.socket:
        assert self._process.stdin is not None
        with suppress(BrokenPipeError), self._process.stdin as pipe:  # The socket also shows that it has ended.
            pickle.dump(settings, pipe)
        return socket.socket(fileno=self._socket.detach())

    def end(self) -> int:
        assert self._process.stdin is not None
        self._process.kill()
        self._process.stdin.close()
        self._socket.close()
        with suppress(subprocess.TimeoutExpired):  # A process that waits for a hung disk must not stop its parent too.
            return self._process.wait(_EXIT_TIMEOUT_S)
        return -signal.SIGKILL


def wait_for_parent() -> tuple[Any, socket.socket]:
    """In the child, return the settings and the socket of `begin`. Exit if the parent ends first."""
    try:
        return pickle.load(sys.stdin.buffer), socket.socket(fileno=int(sys.argv[1]))
    except EOFError:
        raise SystemExit from None
