"""Kea's DHCP and DHCP-DDNS servers on loopback, and a relay agent that requests leases."""

import json
import socket
import struct
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tools.polling import poll_until
from tools.ports import free_port
from tools.process import ManagedProcess

_LOOPBACK = socket.inet_aton("127.0.0.1")
_MAGIC_COOKIE = bytes((99, 130, 83, 99))


@dataclass(frozen=True, slots=True)
class Kea:
    port: int
    ddns_log: Path

    def request_leases(self, leases: Mapping[str, str], *, from_other_clients: bool = False) -> None:
        """Request an address for each hostname at once, and wait until Kea has finished its DNS updates.

        A hostname always comes with the same hardware address, and with a second one if `from_other_clients` is set.
        """
        prefix = b"\6" if from_other_clients else b"\2"
        finished = self._count_finished()
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as relay:
            for hostname, address in leases.items():
                hardware = prefix + hostname.encode()[-5:].rjust(5, b"\0")
                relay.sendto(_build_request(hostname, address, hardware), ("127.0.0.1", self.port))
        poll_until(lambda: self._count_finished() >= finished + len(leases), "Kea's updates")
        print(self.ddns_log.read_text())  # It explains a missing record.

    def _count_finished(self) -> int:
        log = self.ddns_log.read_text()
        return log.count("DHCP_DDNS_ADD_SUCCEEDED") + log.count("DHCP_DDNS_ADD_FAILED")


def _build_request(hostname: str, address: str, hardware: bytes) -> bytes:
    """Build a relayed DHCPREQUEST (RFC 2131 section 2)."""
    header = struct.pack("!4B4s4x12x4s16s192x", 1, 1, 6, 1, socket.inet_aton(address), _LOOPBACK, hardware)
    options = {53: b"\3", 50: socket.inet_aton(address), 54: _LOOPBACK, 12: hostname.encode()}
    encoded = b"".join(bytes((code, len(value))) + value for code, value in options.items())
    return header + _MAGIC_COOKIE + encoded + b"\xff"


@contextmanager
def run_kea(folder: Path, ddns: dict[str, Any], dhcp_settings: dict[str, Any]) -> Iterator[Kea]:
    """Serve 192.0.2.0/24 without any leases. Only ports are added to `ddns`."""
    folder.mkdir()
    ddns_port, dhcp_port = free_port(), free_port()
    subnet = {"id": 1, "subnet": "192.0.2.0/24", "pools": [{"pool": "192.0.2.100 - 192.0.2.200"}]}
    dhcp = {
        **dhcp_settings,
        "dhcp-ddns": {**dhcp_settings["dhcp-ddns"], "server-port": ddns_port},
        "interfaces-config": {"interfaces": ["lo/127.0.0.1"], "dhcp-socket-type": "udp"},
        "lease-database": {"type": "memfile", "persist": False},
        "subnet4": [{**subnet, "relay": {"ip-addresses": ["127.0.0.1"]}}],
    }
    servers: tuple[tuple[str, dict[str, Any], list[str], str], ...] = (
        ("kea-dhcp-ddns", {"DhcpDdns": {**ddns["DhcpDdns"], "port": ddns_port}}, [], "DHCP_DDNS_STARTED"),
        ("kea-dhcp4", {"Dhcp4": dhcp}, ["-p", str(dhcp_port), "-P", str(free_port())], "DHCP4_STARTED"),
    )
    with ExitStack() as stack:
        for program, config, options, ready in servers:
            path, log = folder / f"{program}.conf", folder / f"{program}.log"
            path.write_text(json.dumps(config))
            environment = (f"KEA_PIDFILE_DIR={folder}", f"KEA_LOCKFILE_DIR={folder}")
            process = ManagedProcess(["env", *environment, program, "-c", str(path), *options], log)
            process.start()
            stack.callback(process.stop)
            poll_until(lambda log=log, ready=ready: ready in log.read_text(), program)  # type: ignore[misc]
        yield Kea(dhcp_port, folder / "kea-dhcp-ddns.log")
