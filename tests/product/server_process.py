"""Run `dns-api server` in a separate process."""

import json
import sys
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.product.product import ROOT
from tests.server.client import DnsClient
from tools.fork import ForkedCommand
from tools.polling import poll_until
from tools.ports import free_port

END_S = 20.0
HTTP_S = 5.0


class ServerProcess:
    """One name server; its ports stay the same over restarts."""

    def __init__(self, folder: Path, *options: str, port: int | None = None) -> None:
        self.log = folder / "server.log"
        self.dns = DnsClient("127.0.0.1", port or free_port())
        self.http_port = free_port()
        self._options = options
        self._process: ForkedCommand | None = None

    def start(self) -> None:
        """Start the server and wait for its health endpoint to respond."""
        command = [sys.executable, "-m", "dns_api.cli.main", "server", "--listen", f"{self.dns.host}:{self.dns.port}"]
        command += ["--http", f"127.0.0.1:{self.http_port}", *self._options]
        with self.log.open("ab") as log:
            self._process = ForkedCommand(command, cwd=ROOT, stdout=log, stderr=log)
        poll_until(self._answers, f"a health check response (see {self.log})")

    def kill(self) -> None:
        """Stop the server with SIGKILL."""
        process, self._process = self._process, None
        if process is not None:
            process.kill()
            process.wait(END_S)

    def stop(self) -> int:
        """Stop the server gracefully and return its exit status."""
        process, self._process = self._process, None
        assert process is not None
        process.terminate()
        return process.wait(END_S)

    def readiness(self) -> tuple[int, dict[str, Any]]:
        """Return the status and body of /readyz."""
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/readyz", timeout=HTTP_S) as reply:
                return int(reply.status), json.load(reply)
        except urllib.error.HTTPError as error:
            with error:
                return error.code, json.load(error)

    def _answers(self) -> bool:
        assert self._process is not None
        assert self._process.poll() is None, self.log.read_text()
        try:
            self.readiness()
        except OSError:
            return False
        return True


@contextmanager
def run_server(folder: Path, *options: str) -> Iterator[ServerProcess]:
    """Run a name server that logs to `folder`."""
    server = ServerProcess(folder, *options)
    server.start()
    try:
        yield server
    finally:
        server.kill()
