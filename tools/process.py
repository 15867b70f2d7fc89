"""A program that is started, ended or killed, and started again with the same words."""

from __future__ import annotations

import os
import signal
import subprocess
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from tools.fork import ForkedCommand

ROOT = Path(__file__).parents[1]
STOP_TIMEOUT_S = 30.0
GO_ENV = {"GOGC": "off", "GOMEMLIMIT": "256MiB", "GOMAXPROCS": "1"}
"""Go runtime settings that save short-lived commands about a third of their CPU time."""


class ManagedProcess:
    """Its output goes to the end of `log`, whose name says which program it is."""

    def __init__(
        self,
        words: Sequence[str | Path],
        log: Path,
        environment: Mapping[str, str] | None = None,
        *,
        fork: bool = False,
    ) -> None:
        self._spawn: Callable[..., subprocess.Popen[bytes] | ForkedCommand] = (
            ForkedCommand if fork else subprocess.Popen
        )
        self.log = log
        self._words = [str(each) for each in words]
        self._environment = {**os.environ, **(environment or {})}
        self._process: subprocess.Popen[bytes] | ForkedCommand | None = None

    @property
    def pid(self) -> int:
        assert self._process is not None
        return self._process.pid

    def start(self) -> None:
        with self.log.open("ab") as log:
            self._process = self._spawn(self._words, cwd=ROOT, stdout=log, stderr=log, env=self._environment)

    def stop(self, signum: int = signal.SIGTERM) -> None:
        """End it in order, or by SIGKILL as a power failure would; nothing happens when it does not run."""
        process, self._process = self._process, None
        if process is None:
            return
        process.send_signal(signum)
        try:
            process.wait(STOP_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait(STOP_TIMEOUT_S)
            raise

    def assert_running(self) -> None:
        """Fail with what it said when it has ended by itself."""
        assert self._process is not None, f"{self.log.name} was not started"
        assert self._process.poll() is None, f"{self.log.name} has ended: {self.output()[-2000:]}"

    def output(self) -> str:
        return self.log.read_text(errors="replace") if self.log.exists() else ""

    def logged_errors(self) -> str:
        """What it logged about faults of its own."""
        return "\n".join(
            line for line in self.output().splitlines() if "Traceback" in line or '"level": "error"' in line
        )
