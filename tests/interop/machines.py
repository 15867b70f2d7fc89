"""Two connected network namespaces that simulate two machines."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from tools.process import ROOT

FIRST, SECOND = "10.255.254.1", "10.255.254.2"
DNS_API = f"{sys.executable} -m dns_api.cli.main"
TIMEOUT_S = 90


class Machine:
    """A network namespace, which lasts as long as the process `pid`, with its own home directory."""

    def __init__(self, pid: int, home: Path) -> None:
        self.pid = pid
        self._environment = {"PATH": f"{os.environ['PATH']}:/usr/sbin", "HOME": str(home), "PYTHONPATH": str(ROOT)}
        self._home = home
        home.mkdir()

    def command(self, script: str) -> list[str]:
        user = [] if os.geteuid() == 0 else ["--user", "--preserve-credentials"]
        return ["nsenter", "--target", str(self.pid), "--net", *user, "sh", "-ec", script]

    def run(self, script: str, *, check: bool = True) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(
            self.command(script), env=self._environment, cwd=self._home, capture_output=True, text=True, check=False
        )
        assert not check or done.returncode == 0, done.stdout + done.stderr
        return done

    def dig(self, server: str, query: str) -> list[str]:
        return sorted(self.run(f"dig +short +time=1 +tries=1 @{server} {query}", check=False).stdout.splitlines())

    @contextmanager
    def start(self, script: str) -> Iterator[None]:
        """Run a service, and end it as a power cut would."""
        with subprocess.Popen(self.command(f"exec env {script}"), env=self._environment, cwd=self._home) as process:
            try:
                yield
            finally:
                process.kill()


def _hold_namespace(stack: ExitStack, command: list[str]) -> int:
    process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
    assert process.stdout is not None
    return int(process.stdout.readline())


@contextmanager
def two_machines(folder: Path) -> Iterator[tuple[Machine, Machine]]:
    hold, user = "echo $$; exec cat", [] if os.geteuid() == 0 else ["--map-root-user"]
    with ExitStack() as stack:
        first = Machine(_hold_namespace(stack, ["unshare", "--net", *user, "sh", "-c", hold]), folder / "first")
        second = Machine(_hold_namespace(stack, first.command(f"exec unshare --net sh -c '{hold}'")), folder / "second")
        first.run(f"ip link add eth0 type veth peer name eth0 netns {second.pid}")
        for machine, address in ((first, FIRST), (second, SECOND)):
            machine.run(f"ip link set lo up; ip address add {address}/24 dev eth0; ip link set eth0 up")
        yield first, second
