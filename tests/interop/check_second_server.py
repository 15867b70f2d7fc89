"""A second name server in another network namespace, set up with the command that `name-server add` prints."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from controllers.api.group import DNSSEC_NAMESPACE
from server.credential import JOIN_VARIABLE, JoinCode
from tools.polling import poll_until
from tools.process import ROOT

FIRST, SECOND = "10.255.254.1", "10.255.254.2"
DNS_API = f"{sys.executable} -m cli.main"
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


def test_second_server_answers_after_a_power_cut_and_reads_no_secret(tmp_path: Path) -> None:
    add = f"{DNS_API} name-server add ns2.example.test={SECOND}"
    up = f"{DNS_API} up --dns {FIRST}:53 --console off"
    with two_machines(tmp_path) as (first, second):

        def wait_for_up() -> None:
            poll_until(lambda: "Ready" in first.run(f"{DNS_API} name-server list", check=False).stdout, "up", TIMEOUT_S)

        def answers() -> bool:
            return first.dig(SECOND, "www.example.test A") == ["192.0.2.1"]

        with first.start(up):
            wait_for_up()
            first.run(f"{DNS_API} zone create example.test --dnssec")
            assert f"--api {FIRST}:6443" in first.run(add, check=False).stderr

        with first.start(f"{up} --api 0.0.0.0:6443"):
            wait_for_up()
            printed = first.run(f"{add} --update-zones").stdout.strip()
            server = printed.replace(" dns-api ", f" {DNS_API} ")
            with second.start(server):
                first.run(f"{DNS_API} record add www.example.test A 192.0.2.1")
                poll_until(answers, "the second server", TIMEOUT_S)
                assert first.dig(SECOND, "example.test NS") == ["ns1.example.test.", "ns2.example.test."]
                assert "NotConnected" not in first.run(f"{DNS_API} name-server list").stdout
                cache = tmp_path / "second/.local/state/dns-api"
                poll_until(
                    lambda: any(b"192.0.2.1" in each.read_bytes() for each in cache.rglob("*.page")), "the cache"
                )

            code = JoinCode.decode(printed.split()[0].removeprefix(f"{JOIN_VARIABLE}="))
            kubectl = f"kubectl --server {code.url} --insecure-skip-tls-verify --token {code.token} get --raw"
            assert "+dns-api" in second.run(f"{kubectl} /version").stdout
            assert DNSSEC_NAMESPACE in first.run(f"{DNS_API} get secrets -A -o yaml").stdout
            for path in ("secrets", f"namespaces/{DNSSEC_NAMESPACE}/secrets", "secrets?watch=1"):
                assert "Forbidden" in second.run(f"{kubectl} '/api/v1/{path}'", check=False).stderr

        with second.start(server):
            poll_until(answers, "an answer from the cache", TIMEOUT_S)
            assert len(first.dig(SECOND, "+dnssec www.example.test A")) == 2
