"""Helpers that run NSD, Knot and BIND as primaries or secondaries."""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

import dns.tsig

from tests.support.name_servers import HOST, ThirdPartyServer
from tools.ports import free_port

SECRET = "c2VjcmV0IG9mIHRyYW5zZmVycyBpbiB0ZXN0cyBvbmx5"
KEY_NAME = "transfer.test"
ALGORITHM = "hmac-sha256"
KEY_LINE = f"{ALGORITHM}:{KEY_NAME}:{SECRET}\n"
KEY = dns.tsig.Key(KEY_NAME, SECRET, ALGORITHM)


@dataclass(frozen=True)
class Role:
    """A daemon's role: set `primary` to the port to transfer from, or `secondary` to the port to notify."""

    zone: str
    primary: int | None = None
    secondary: int | None = None


class Daemon(ThirdPartyServer, ABC):
    """A primary or secondary for one zone. Each subclass sets `kind`."""

    def __init__(self, folder: Path, role: Role, port: int) -> None:
        super().__init__(self.kind, folder, port)
        self.role = role
        self.zone_file = folder / "zone"

    @abstractmethod
    def configuration(self) -> str:
        """Return the contents of the configuration file."""

    def start(self, zone_text: str | None = None) -> None:
        if zone_text is not None:
            self.zone_file.write_text(zone_text)
        self.launch(self.configuration())


class Nsd(Daemon):
    kind = "nsd"

    def configuration(self) -> str:
        role = self.role
        if role.primary is not None:
            zone = f"    request-xfr: {HOST}@{role.primary} {KEY_NAME}\n    allow-notify: {HOST} NOKEY\n"
            zone += f"    allow-notify: {HOST} {KEY_NAME}\n"
        else:
            zone = f"    provide-xfr: {HOST} {KEY_NAME}\n    notify: {HOST}@{role.secondary} {KEY_NAME}\n"
            zone += "    notify-retry: 2\n    store-ixfr: yes\n    create-ixfr: yes\n"
        preamble = self.preamble("zonefiles-write: 0\n    verbosity: 2", KEY)
        return f"""{preamble}
zone:
    name: "{role.zone}"
    zonefile: "{self.zone_file}"
{zone}    provide-xfr: {HOST} NOKEY
"""


class Knot(Daemon):
    kind = "knot"

    def configuration(self) -> str:
        role = self.role
        peer = role.primary if role.primary is not None else role.secondary
        if role.primary is not None:
            zone = "    master: peer\n    acl: [notice, keyed, anybody]\n"
        else:
            zone = "    notify: peer\n    acl: [keyed, anybody]\n    journal-content: changes\n    zonefile-load: difference\n"
        return f"""{self.preamble(key=KEY)}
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


class Bind(Daemon):
    kind = "bind"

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
        options = f"allow-transfer {{ {HOST}; }}; serial-query-rate 100; notify-rate 1000; startup-notify-rate 1000;"
        return f"""{self.preamble(options, KEY)}
zone "{role.zone}" {{
    file "{self.zone_file}";
    {zone}
}};
"""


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
