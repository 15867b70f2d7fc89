"""Single-core DNS over TLS (RFC 7858) throughput, measured by dnsperf with 20 connections and 200 queries in flight.

The packaged versions of Knot and PowerDNS do not support DNS over TLS.
"""

import subprocess
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from bench.dns_zone import ADDRESSES, ORIGIN, write_zone
from bench.name_server import BIND, DNS_API, LOAD_CORE, NSD, NameServer, run_server, scratch_directory
from bench.report import Measurement, repeated
from tools.certificates import write_certificate
from tools.ports import free_port

ROUNDS: Final = 3

type TlsFiles = tuple[Path, Path]
"""Certificate and key."""


@dataclass(frozen=True, slots=True)
class TlsServer:
    """A name server and a function that enables TLS in its command line or configuration file."""

    base: NameServer
    enable_tls: Callable[[Sequence[str], Path, int, TlsFiles], Sequence[str]]

    def on_port(self, port: int, files: TlsFiles) -> NameServer:
        """Return a copy of the server that also accepts TLS on `port`."""

        def command(directory: Path, zone: Path, plain_port: int) -> Sequence[str]:
            return self.enable_tls(self.base.command(directory, zone, plain_port), directory, port, files)

        return replace(self.base, command=command)


def _dns_api(command: Sequence[str], _directory: Path, port: int, files: TlsFiles) -> Sequence[str]:
    tls = ("--tls-listen", f"127.0.0.1:{port}", "--tls-certificate", str(files[0]), "--tls-key", str(files[1]))
    return (*command, *tls)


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


DNS_API_TLS: Final = TlsServer(DNS_API, _dns_api)
_SERVERS: Final = (DNS_API_TLS, TlsServer(NSD, _nsd), TlsServer(BIND, _bind))


def _run_dnsperf(port: int, queries: Path) -> float:
    command = f"taskset -c {LOAD_CORE} dnsperf -s 127.0.0.1 -p {port} -m dot -c 20 -q 200 -l 2 -e -d".split()
    output = subprocess.check_output((*command, str(queries)), text=True)
    return float(output.split("Queries per second:")[1].split()[0])


def measure() -> Iterator[Measurement]:
    servers = [server for server in _SERVERS if server.base.is_installed]
    qps = defaultdict[str, list[float]](list)
    with scratch_directory() as directory:
        write_zone(directory / "zone")
        (directory / "queries").write_text("".join(f"h{number}.{ORIGIN} A\n" for number in range(ADDRESSES)))
        write_certificate(directory)
        files = directory / "tls.crt", directory / "tls.key"
        for number in range(ROUNDS):
            for server in servers:
                name, port = server.base.name, free_port()
                with run_server(server.on_port(port, files), directory / f"{name}-{number}", directory / "zone"):
                    qps[name].append(_run_dnsperf(port, directory / "queries"))
    for server in servers:
        yield repeated(f"{server.base.name}: queries per second over TLS", qps[server.base.name], "k", 0.001)
