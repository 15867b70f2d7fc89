"""Run `dns-api up` as a process that tests can kill and restart."""

import subprocess
import sys
import threading
import time
from collections.abc import Sequence
from pathlib import Path
from typing import IO, Protocol

from dns_api.standalone.up.dns import MAIN_MODULE
from tests.server.client import DnsClient
from tools.fork import ForkedCommand
from tools.ports import free_port

ROOT = Path(__file__).resolve().parents[2]
START_S = 90.0
END_S = 30.0
ENTRY = (sys.executable, "-m", "dns_api.cli.main")
EXAMPLE = f"--example={ROOT}/examples/hosted"
"""The option with which `make run` creates example.com."""
READY = "Stop with Ctrl-C"


class Up(Protocol):
    """An installation, whether it is simulated, a process or a chart on a control plane."""

    data_dir: Path
    api_port: int
    dns: DnsClient

    @property
    def kubeconfig(self) -> Path: ...
    @property
    def api_url(self) -> str: ...
    @property
    def banner(self) -> str: ...
    def start(self) -> None: ...
    def kill(self) -> None: ...
    def stop(self) -> None: ...
    def logged_errors(self) -> str: ...


class Product:
    """A `dns-api up` process that keeps its data directory and ports across restarts."""

    def __init__(self, folder: Path, *, options: Sequence[str] = ()) -> None:
        self.data_dir = folder / "data"
        self.log = folder / "up.log"
        self.api_port = free_port()
        self.dns = DnsClient("127.0.0.1", free_port())
        self.entry: Sequence[str] = ENTRY
        """The command that stands for `dns-api`."""
        self.fork = True
        """Set to False to start a new interpreter, which has its own hash seed."""
        self.banner = ""
        """What the process printed until it was ready."""
        self._options = tuple(options)
        self._process: subprocess.Popen[str] | ForkedCommand | None = None

    @property
    def kubeconfig(self) -> Path:
        return self.data_dir / "kubeconfig"

    @property
    def api_url(self) -> str:
        return f"https://127.0.0.1:{self.api_port}"

    @property
    def pid(self) -> int:
        assert self._process is not None
        return self._process.pid

    @property
    def name_server_pid(self) -> int:
        children = Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text().split()
        (found,) = (each for each in children if MAIN_MODULE in Path(f"/proc/{each}/cmdline").read_text())
        return int(found)

    def launch(self) -> LineReader:
        """Start the process and return its output; it is not ready yet."""
        command = [*self.entry, "up", "--data-dir", str(self.data_dir)]
        command += ["--endpoint-deletion-delay", "1"]
        command += ["--api", f"127.0.0.1:{self.api_port}", "--dns", f"{self.dns.host}:{self.dns.port}", *self._options]
        with self.log.open("ab") as log:
            if self.fork and self.entry == ENTRY:
                self._process = ForkedCommand(command, cwd=ROOT, stdout=subprocess.PIPE, stderr=log)
            else:
                self._process = subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, stderr=log, text=True)
        assert self._process.stdout is not None
        return LineReader(self._process.stdout)

    def start(self) -> None:
        """Start the process and wait for readiness."""
        output = self.launch()
        assert output.until(READY, START_S), f"the product did not start: {self.log.read_text()}"
        self.banner = output.text

    def kill(self) -> None:
        """Stop the process with SIGKILL."""
        self._end("kill")

    def stop(self) -> None:
        """Stop the process gracefully if it is running."""
        self._end("terminate")

    def logged_errors(self) -> str:
        """Return the error and traceback lines in the log."""
        return "\n".join(line for line in self.log.read_text().splitlines() if "Traceback" in line or "[error" in line)

    def _end(self, how: str) -> None:
        process, self._process = self._process, None
        if process is None:
            return
        getattr(process, how)()
        try:
            process.wait(END_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait(END_S)
            raise


class LineReader:
    """A thread that drains a pipe so that the writer never blocks."""

    def __init__(self, pipe: IO[str]) -> None:
        self._seen: list[str] = []
        self._changed = threading.Condition()
        self._ended = False
        threading.Thread(target=self._read, args=(pipe,), daemon=True).start()

    @property
    def text(self) -> str:
        """The output so far."""
        with self._changed:
            return "".join(self._seen)

    def until(self, text: str, limit_s: float) -> bool:
        """Wait for a line containing `text`. Return False on timeout or end of file."""
        deadline = time.monotonic() + limit_s
        with self._changed:
            while not any(text in line for line in self._seen):
                left_s = deadline - time.monotonic()
                if self._ended or left_s <= 0:
                    return False
                self._changed.wait(left_s)
        return True

    def _read(self, pipe: IO[str]) -> None:
        with pipe:
            for line in pipe:
                with self._changed:
                    self._seen.append(line)
                    self._changed.notify_all()
        with self._changed:
            self._ended = True
            self._changed.notify_all()
