"""Helpers that run the name server as a subprocess."""

import os
import select
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from tests.server.client import DnsClient

ROOT = Path(__file__).resolve().parents[2]
START_TIMEOUT_S = 60.0
STOP_TIMEOUT_S = 30.0


@dataclass
class ServerProcess:
    target: DnsClient
    process: subprocess.Popen[bytes]
    log: Path

    def reload(self) -> None:
        self.process.send_signal(signal.SIGHUP)

    def stop(self) -> int:
        self.process.send_signal(signal.SIGTERM)
        return self.process.wait(STOP_TIMEOUT_S)


@contextmanager
def run_server_process(zone_files: Sequence[Path], folder: Path, *options: str) -> Iterator[ServerProcess]:
    """Run `dns-api server` with the given zones and options, logging to `folder`."""
    ready, ready_write = os.pipe()
    command = [
        sys.executable,
        "-m",
        "dns_api.cli.main",
        "server",
        "--listen",
        "127.0.0.1:0",
        "--ready-fd",
        str(ready_write),
        *options,
    ]
    for file in zone_files:
        command += ["--zonefile", str(file)]
    log = folder / "server.log"
    with log.open("wb") as output:
        process = subprocess.Popen(command, cwd=ROOT, stdout=output, stderr=output, pass_fds=(ready_write,))
    os.close(ready_write)
    try:
        readable, _, _ = select.select([ready], [], [], START_TIMEOUT_S)
        address = os.read(ready, 1000).decode() if readable else ""
        assert address, f"the server did not start: {log.read_text()}"
        host, _, port = address.split()[0].rpartition(":")
        yield ServerProcess(DnsClient(host, int(port)), process, log)
    finally:
        os.close(ready)
        if process.poll() is None:
            process.kill()
            process.wait(STOP_TIMEOUT_S)
