"""Start product processes from a fork server that has already imported the product.

Imports take two thirds of the start-up time. Forked processes share a hash seed and skip interpreter shutdown, so use
`subprocess` for tests that depend on either, or on which modules are loaded.
"""

import gc
import multiprocessing
import os
import runpy
import signal
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from multiprocessing.connection import Connection
from pathlib import Path
from typing import IO, Any

_CONTEXT = multiprocessing.get_context("forkserver")
_CONTEXT.set_forkserver_preload(
    [__name__, "dns_api.cli.run.up", "dns_api.cli.run.manager", "controllers.providers.hosted.wiring", "tools.preload"]
)


class ForkedCommand:
    """A replacement for `subprocess.Popen` that runs `python -m MODULE ...`. Pipes are opened in text mode."""

    def __init__(
        self,
        command: Sequence[str],
        *,
        cwd: Path,
        stdout: IO[Any] | int,
        stderr: IO[Any] | int,
        env: Mapping[str, str] = os.environ,
    ) -> None:
        assert list(command[:2]) == [sys.executable, "-m"], command
        self._command = command
        with ExitStack() as stack:
            self.stdout, child_stdout = _open_output(stdout)
            self.stderr, child_stderr = _open_output(stderr)
            outputs = [stack.enter_context(Connection(fd)) for fd in (child_stdout, child_stderr)]
            self._process = _CONTEXT.Process(target=_run, args=(command[2:], cwd, dict(env), outputs), daemon=True)
            self._process.start()
        assert self._process.pid is not None
        self.pid = self._process.pid

    def poll(self) -> int | None:
        return self._process.exitcode

    def wait(self, timeout: float) -> int:
        self._process.join(timeout)
        if (code := self.poll()) is None:
            raise subprocess.TimeoutExpired(self._command, timeout)
        return code

    def send_signal(self, signum: int) -> None:
        if self.poll() is None:
            with suppress(ProcessLookupError):
                os.kill(self.pid, signum)

    def terminate(self) -> None:
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


def _open_output(target: IO[Any] | int) -> tuple[IO[str] | None, int]:
    """Return the parent's end of a pipe, if one was requested, and a new descriptor for the child."""
    if not isinstance(target, int):
        return None, os.dup(target.fileno())
    assert target == subprocess.PIPE
    read_fd, write_fd = os.pipe()
    return os.fdopen(read_fd), write_fd


def _run(argv: Sequence[str], cwd: Path, env: Mapping[str, str], outputs: Sequence[Connection]) -> None:
    gc.freeze()
    for fd, output in enumerate(outputs, start=1):
        with output:
            os.dup2(output.fileno(), fd)
    sys.stdout, sys.stderr = (os.fdopen(fd, "w", buffering=1, closefd=False) for fd in (1, 2))
    signal.signal(signal.SIGINT, signal.default_int_handler)  # Shells start background jobs with SIGINT ignored.
    os.chdir(cwd)
    os.environ.clear()
    os.environ.update(env)
    sys.argv = list(argv)
    runpy.run_module(argv[0], run_name="__main__", alter_sys=True)
