"""How many queries a second a core answers over TLS (RFC 7858): 20 connections, 200 queries under way, as dnsperf sends them.

Knot and PowerDNS of the system's packages answer no DNS over TLS.

python -m bench tls
"""

from __future__ import annotations

import sys
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from bench.dns_zone import write_query_text, write_zone
from bench.name_server import BIND, DNS_API, NSD, NameServer, free_port, run_server
from bench.report import Measurement, chart_point, median
from bench.tcp import run_dnsperf
from tools.certificates import write_certificate

ROUNDS: Final = 3
_OPTIONS_INDEX: Final = 3
"""Where options begin in the command line of our server alone, which knows none of TLS."""

TlsFiles = tuple[Path, Path]
"""Certificate and key."""


@dataclass(frozen=True, slots=True)
class TlsServer:
    """A server, and what makes it answer over TLS on a further port: its command line is changed, or what it has written."""

    base: NameServer
    enable_tls: Callable[[Sequence[str], Path, int, TlsFiles], Sequence[str]]

    def on_port(self, port: int, files: TlsFiles) -> NameServer:
        """Return the server with TLS on that port."""

        def command(directory: Path, zone: Path, plain_port: int) -> Sequence[str]:
            return self.enable_tls(self.base.command(directory, zone, plain_port), directory, port, files)

        return replace(self.base, command=command)


def _dns_api(command: Sequence[str], _directory: Path, port: int, files: TlsFiles) -> Sequence[str]:
    program = str(Path(sys.executable).with_name("dns-api"))
    tls = ("--tls-listen", f"127.0.0.1:{port}", "--tls-certificate", str(files[0]), "--tls-key", str(files[1]))
    return (program, "server", *command[_OPTIONS_INDEX:], *tls)


def _nsd(command: Sequence[str], directory: Path, port: int, files: TlsFiles) -> Sequence[str]:
    with (directory / "nsd.conf").open("a") as file:
        file.write(f"server:\n  ip-address: 127.0.0.1@{port}\n  tls-port: {port}\n")
        file.write(f"  tls-service-pem: {files[0]}\n  tls-service-key: {files[1]}\n")
    return command


def _bind(command: Sequence[str], directory: Path, port: int, files: TlsFiles) -> Sequence[str]:
    path = directory / "named.conf"
    listen = f"listen-on port {port} tls here {{ 127.0.0.1; }}; listen-on port"
    text = path.read_text().replace("listen-on port", listen, 1)
    path.write_text(f'tls here {{ cert-file "{files[0]}"; key-file "{files[1]}"; }};\n{text}')
    return command


_SERVERS: Final = (TlsServer(DNS_API, _dns_api), TlsServer(NSD, _nsd), TlsServer(BIND, _bind))


def measure() -> Iterator[Measurement]:
    """Yield the medians of all rounds; every round goes through all servers in turn."""
    servers = [server for server in _SERVERS if server.base.is_installed]
    qps = defaultdict[str, list[float]](list)
    with tempfile.TemporaryDirectory(prefix="dns-api-tls-") as temp_dir:
        directory = Path(temp_dir)
        directory.chmod(0o755)
        write_zone(directory / "zone")
        write_query_text(directory / "queries")
        write_certificate(directory)
        files = directory / "tls.crt", directory / "tls.key"
        for number in range(ROUNDS):
            for server in servers:
                name, port = server.base.name, free_port()
                with run_server(server.on_port(port, files), directory / f"{name}-{number}", directory / "zone"):
                    qps[name].append(run_dnsperf(port, directory / "queries", "dot"))
    for server in servers:
        yield chart_point("queries a second over TLS", server.base.name, median(qps[server.base.name]) / 1000, "k")
