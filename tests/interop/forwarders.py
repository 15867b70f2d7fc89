"""Run dnsmasq, Unbound and CoreDNS on a simulated machine, and query them with glibc."""

import shlex
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from pathlib import Path

from tests.interop.machines import DNS_API, TIMEOUT_S, Machine
from tests.interop.recipes import CLUSTER_DNS, UPSTREAM
from tools.conda_tools import PREFIX, download_or_exit
from tools.polling import poll_until

COREDNS = "coredns==1.8.4"


@dataclass(frozen=True)
class Network:
    """One machine that has all addresses."""

    machine: Machine
    folder: Path

    def using(self, resolver: str, command: str) -> str:
        """Return a command that runs with `resolver` in its /etc/resolv.conf."""
        (file := self.folder / f"resolv-{resolver}").write_text(f"nameserver {resolver}\n")
        return f"unshare --mount sh -ec {shlex.quote(f'mount --bind {file} /etc/resolv.conf; exec {command}')}"

    def getent(self, resolver: str, name: str) -> list[str]:
        output = self.machine.run(self.using(resolver, f"getent hosts {name}"), check=False).stdout
        return [line.split()[0] for line in output.splitlines()]

    def cli(self, command: str) -> str:
        return self.machine.run(f"{DNS_API} {command}").stdout

    def trace(self, name: str, resolver: str) -> tuple[int, str]:
        done = self.machine.run(f"{DNS_API} trace {name} --resolver {resolver}", check=False)
        return done.returncode, done.stdout.splitlines()[-1]

    @contextmanager
    def up(self, options: str, resolver: str) -> Iterator[None]:
        def is_ready() -> bool:
            return self.machine.run(f"{DNS_API} get zones", check=False).returncode == 0

        with self.machine.start(self.using(resolver, f"{DNS_API} up --console off {options}")):
            poll_until(is_ready, "dns-api", TIMEOUT_S)
            yield

    @contextmanager
    def serve(self, command: str, address: str) -> Iterator[None]:
        with self.machine.start(command):
            poll_until(lambda: f"{address}:53 " in self.machine.run("ss -uln").stdout, command, TIMEOUT_S)
            yield

    def dnsmasq(self, address: str, settings: str) -> AbstractContextManager[None]:
        (file := self.folder / f"dnsmasq-{address}").write_text(settings)
        isolated = f"--no-daemon --no-resolv --no-hosts --bind-interfaces --listen-address={address}"
        return self.serve(f"dnsmasq {isolated} --conf-file={file}", address)

    def unbound(self, address: str, settings: str) -> AbstractContextManager[None]:
        """Run Unbound. `settings` continue its `server` section."""
        isolated = f'interface: {address}\nusername: ""\nchroot: ""\npidfile: ""\nuse-syslog: no\ndo-ip6: no\n'
        (file := self.folder / f"unbound-{address}").write_text(f"server:\n{isolated}{settings}\n")
        return self.serve(f"unbound -d -c {file}", address)

    def coredns(self, block: str) -> AbstractContextManager[None]:
        prefix = PREFIX / "coredns"
        download_or_exit([COREDNS], prefix, "This test needs CoreDNS.")
        blocks = f"{block}.:53 {{\n    forward . {UPSTREAM}\n}}\n"
        (file := self.folder / "Corefile").write_text(blocks.replace("{\n", f"{{\n    bind {CLUSTER_DNS}\n"))
        return self.serve(f"{prefix}/bin/coredns -conf {file}", CLUSTER_DNS)
