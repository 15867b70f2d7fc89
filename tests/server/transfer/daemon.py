"""Helpers that run NSD, Knot and BIND as primaries or secondaries."""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

from tools.ports import free_port

SECRET = "c2VjcmV0IG9mIHRyYW5zZmVycyBpbiB0ZXN0cyBvbmx5"
KEY_NAME = "transfer.test"
ALGORITHM = "hmac-sha256"
KEY_LINE = f"{ALGORITHM}:{KEY_NAME}:{SECRET}\n"
STOP_TIMEOUT_S = 30.0
HOST = "127.0.0.1"


@dataclass(frozen=True)
class Role:
    """A daemon's role: set `primary` to the port to transfer from, or `secondary` to the port to notify."""

    zone: str
    primary: int | None = None
    secondary: int | None = None


class Daemon(ABC):
    """A third-party name server process."""

    def __init__(self, folder: Path, role: Role, port: int) -> None:
        self.folder = folder
        self.role = role
        self.port = port
        self.zone_file = folder / "zone"
        self.config_file = folder / "daemon.conf"
        self.log_file = folder / "daemon.log"
        self.process: subprocess.Popen[bytes] | None = None

    @abstractmethod
    def configuration(self) -> str:
        """Return the contents of the configuration file."""

    @abstractmethod
    def command(self) -> list[str]:
        """Return the command that runs the daemon in the foreground."""

    def reload(self) -> None:
        """Reload the zone file."""
        assert self.process is not None
        self.process.send_signal(signal.SIGHUP)

    def start(self, zone_text: str | None = None) -> None:
        self.folder.mkdir(exist_ok=True)
        if zone_text is not None:
            self.zone_file.write_text(zone_text)
        self.config_file.write_text(self.configuration())
        with self.log_file.open("wb") as output:
            self.process = subprocess.Popen(self.command(), stdout=output, stderr=output, start_new_session=True)

    def stop(self) -> None:
        if self.process is None or self.process.poll() is not None:
            return
        self.process.terminate()
        try:
            self.process.wait(STOP_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait(STOP_TIMEOUT_S)

    def kill(self) -> None:
        """Simulate a crash."""
        assert self.process is not None
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait(STOP_TIMEOUT_S)


class Nsd(Daemon):
    def configuration(self) -> str:
        role = self.role
        if role.primary is not None:
            zone = f"    request-xfr: {HOST}@{role.primary} {KEY_NAME}\n    allow-notify: {HOST} NOKEY\n"
            zone += f"    allow-notify: {HOST} {KEY_NAME}\n"
        else:
            zone = f"    provide-xfr: {HOST} {KEY_NAME}\n    notify: {HOST}@{role.secondary} {KEY_NAME}\n"
            zone += "    notify-retry: 2\n    store-ixfr: yes\n    create-ixfr: yes\n"
        return f"""server:
    ip-address: {HOST}@{self.port}
    username: ""
    chroot: ""
    server-count: 1
    zonesdir: "{self.folder}"
    database: ""
    zonelistfile: "{self.folder}/zone.list"
    xfrdfile: "{self.folder}/xfrd.state"
    xfrdir: "{self.folder}"
    pidfile: "{self.folder}/nsd.pid"
    zonefiles-check: yes
    zonefiles-write: 0
    xfrd-reload-timeout: 0
    verbosity: 2
remote-control:
    control-enable: no
key:
    name: "{KEY_NAME}"
    algorithm: {ALGORITHM}
    secret: "{SECRET}"
zone:
    name: "{role.zone}"
    zonefile: "{self.zone_file}"
{zone}    provide-xfr: {HOST} NOKEY
"""

    def command(self) -> list[str]:
        return ["/usr/sbin/nsd", "-d", "-c", str(self.config_file)]


class Knot(Daemon):
    def configuration(self) -> str:
        role = self.role
        peer = role.primary if role.primary is not None else role.secondary
        if role.primary is not None:
            zone = "    master: peer\n    acl: [notice, keyed, anybody]\n"
        else:
            zone = "    notify: peer\n    acl: [keyed, anybody]\n    journal-content: changes\n    zonefile-load: difference\n"
        return f"""server:
    rundir: "{self.folder}"
    listen: {HOST}@{self.port}
    pidfile: "{self.folder}/knot.pid"
log:
  - target: stderr
    any: info
database:
    storage: "{self.folder}"
key:
  - id: {KEY_NAME}
    algorithm: {ALGORITHM}
    secret: {SECRET}
remote:
  - id: peer
    address: {HOST}@{peer}
    key: {KEY_NAME}
acl:
  - id: notice
    address: {HOST}
    action: notify
  - id: keyed
    address: {HOST}
    key: {KEY_NAME}
    action: [transfer, notify]
  - id: anybody
    address: {HOST}
    action: transfer
template:
  - id: default
    storage: "{self.folder}"
zone:
  - domain: {role.zone}
    file: "{self.zone_file}"
    zonefile-sync: -1
{zone}"""

    def command(self) -> list[str]:
        return ["/usr/sbin/knotd", "-c", str(self.config_file)]


class Bind(Daemon):
    def configuration(self) -> str:
        role = self.role
        if role.primary is not None:
            zone = f"""type secondary; masterfile-format text;
    primaries {{ {HOST} port {role.primary} key "{KEY_NAME}"; }};
    allow-notify {{ {HOST}; }};
    min-refresh-time 1; min-retry-time 1; request-ixfr yes;"""
        else:
            zone = f"""type primary; ixfr-from-differences yes; notify explicit;
    also-notify {{ {HOST} port {role.secondary} key "{KEY_NAME}"; }};
    notify-delay 0;"""
        return f"""options {{
    directory "{self.folder}";
    listen-on port {self.port} {{ {HOST}; }};
    listen-on-v6 {{ none; }};
    pid-file "{self.folder}/named.pid";
    session-keyfile "{self.folder}/session.key";
    managed-keys-directory "{self.folder}";
    recursion no;
    dnssec-validation no;
    empty-zones-enable no;
    allow-transfer {{ {HOST}; }};
    serial-query-rate 100;
    notify-rate 1000;
    startup-notify-rate 1000;
}};
controls {{ }};
key "{KEY_NAME}" {{ algorithm {ALGORITHM}; secret "{SECRET}"; }};
zone "{role.zone}" {{
    file "{self.zone_file}";
    {zone}
}};
"""

    def command(self) -> list[str]:
        return ["/usr/sbin/named", "-g", "-n", "1", "-c", str(self.config_file)]


KINDS: dict[str, Callable[[Path, Role, int], Daemon]] = {"nsd": Nsd, "knot": Knot, "bind": Bind}


@asynccontextmanager
async def run_daemon(
    kind: str, folder: Path, role: Role, zone_text: str | None = None, port: int | None = None
) -> AsyncIterator[Daemon]:
    """Run a daemon. A primary needs `zone_text` as its master file."""
    daemon = KINDS[kind](folder, role, free_port() if port is None else port)
    daemon.start(zone_text)
    try:
        yield daemon
    finally:
        await asyncio.to_thread(daemon.stop)
