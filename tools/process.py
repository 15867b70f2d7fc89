"""Start, stop and restart subprocesses."""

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
    """A restartable process whose output is appended to `log`."""

    def __init__(
        self,
        command: Sequence[str | Path],
        log: Path,
        environment: Mapping[str, str] | None = None,
        *,
        fork: bool = False,
    ) -> None:
        self._spawn: Callable[..., subprocess.Popen[bytes] | ForkedCommand] = (
            ForkedCommand if fork else subprocess.Popen
        )
        self.log = log
        self._command = [str(each) for each in command]
        self._environment = {**os.environ, **(environment or {})}
        self._process: subprocess.Popen[bytes] | ForkedCommand | None = None

    @property
    def pid(self) -> int:
        assert self._process is not None
        return self._process.pid

    def start(self) -> None:
        with self.log.open("ab") as log:
            self._process = self._spawn(self._command, cwd=ROOT, stdout=log, stderr=log, env=self._environment)

    def stop(self, signum: int = signal.SIGTERM) -> None:
        """Signal the process and wait for it to exit. Do nothing if it is not running."""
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
        """Fail with the end of the log if the process has exited."""
        assert self._process is not None, f"{self.log.name} was not started"
        assert self._process.poll() is None, f"{self.log.name} has ended: {self.output()[-2000:]}"

    def output(self) -> str:
        return self.log.read_text(errors="replace") if self.log.exists() else ""

    def logged_errors(self) -> str:
        """Return the error and traceback lines in the log."""
        return "\n".join(
            line for line in self.output().splitlines() if "Traceback" in line or '"level": "error"' in line
        )
