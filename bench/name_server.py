"""Configuration and startup of dns-api, NSD, Knot, BIND, PowerDNS and CoreDNS for comparison.

Each server listens on loopback with one UDP thread on one core. The peers are configured like the defaults of
dns-api: no NS records in positive answers, no rate limit for loopback clients and no query log.
"""

import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

from bench import coredns
from bench.dns_zone import ORIGIN
from bench.queries import PROXY_HEADER
from lib.zonemodel.name import to_wire
from tools.ports import free_port

SERVER_CORE: Final = 0
LOAD_CORE: Final = 1
START_TIMEOUT_S: Final = 120.0
STOP_TIMEOUT_S: Final = 10.0
_POLL_INTERVAL_S: Final = 0.005
ROOT: Final = Path(__file__).resolve().parents[1]
BUILT_PEERS: Final = ROOT / ".tools" / "peers" / "sbin"

Command = Callable[[Path, Path, int], Sequence[str]]
"""A function of (directory, zone file, port) that writes the configuration and returns the command line."""


@dataclass(frozen=True, slots=True)
class NameServer:
    """A server to benchmark. `outstanding` is the number of in-flight queries that it handles without loss.

    `version_flag` makes the program print its version and, if it can, the options that it was built with.
    """

    name: str
    program: str
    command: Command
    outstanding: int = 500
    environment: dict[str, str] = field(default_factory=dict)
    version_flag: str = ""

    @property
    def is_installed(self) -> bool:
        return shutil.which(self.program) is not None

    def describe(self) -> str:
        """Return the program's version and the features that its build enables or disables."""
        done = subprocess.run([self.program, self.version_flag], capture_output=True, text=True, check=False)
        return describe_build(self.name, done.stdout + done.stderr)

    def with_flags(self, *flags: str) -> NameServer:
        return replace(self, command=lambda *arguments: (*self.command(*arguments), *flags))


def describe_build(name: str, output: str) -> str:
    version = re.search(r"\d+\.\d+\.\d+", output)
    options = dict.fromkeys(re.findall(r"--(?:en|dis)able-[\w=-]+", output))
    built_with = f"built with `{' '.join(options)}`" if options else "which does not report its build options"
    return f"{name} {version[0] if version else 'of an unknown version'}, {built_with}"


def prefer_programs_in(directories: Sequence[Path]) -> None:
    """Look for the peers in `directories`, then among those that `bench/build-peers` built, and then on PATH."""
    os.environ["PATH"] = os.pathsep.join(
        [*(str(each.absolute()) for each in (*directories, BUILT_PEERS)), os.environ["PATH"]]
    )


used_peers: Final[dict[str, NameServer]] = {}
"""The peers that `run_server` has started, by program. The report describes them."""


@contextmanager
def scratch_directory() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="dns-api-bench-") as name:
        Path(name).chmod(0o755)  # Some servers drop privileges before reading the zone.
        yield Path(name)


def _for_each_zone(template: str, zone: Path) -> str:
    """Format `template` with the origin and path of a zone file, or of each file in a directory."""
    files = {path.stem: path for path in sorted(zone.iterdir())} if zone.is_dir() else {ORIGIN: zone}
    return "".join(template.format(*each) for each in files.items())


def _dns_api(_directory: Path, zone: Path, port: int) -> Sequence[str]:
    source = "--zone-dir" if zone.is_dir() else "--zonefile"
    return (str(Path(sys.executable).with_name("dns-api")), "server", f"--listen=127.0.0.1:{port}", source, str(zone))


def _nsd(directory: Path, zone: Path, port: int) -> Sequence[str]:
    (directory / "nsd.conf").write_text(
        f"""server:
  ip-address: 127.0.0.1
  port: {port}
  server-count: 1
  username: ""
  database: ""
  zonelistfile: {directory}/zone.list
  pidfile: {directory}/nsd.pid
  xfrdfile: {directory}/xfrd.state
  zonesdir: {directory}
  minimal-responses: yes
  rrl-ratelimit: 0
  rrl-whitelist-ratelimit: 0
remote-control:
  control-enable: no
"""
        + _for_each_zone("zone:\n  name: {}\n  zonefile: {}\n  provide-xfr: 127.0.0.0/8 NOKEY\n", zone)
    )
    return ("nsd", "-d", "-c", str(directory / "nsd.conf"))


def _knot(directory: Path, zone: Path, port: int) -> Sequence[str]:
    (directory / "knot.conf").write_text(
        f"""server:
  rundir: {directory}
  listen: 127.0.0.1@{port}
  udp-workers: 1
  tcp-workers: 1
  background-workers: 1
  proxy-allowlist: 127.0.0.1
database:
  storage: {directory}
acl:
  - id: local
    address: 127.0.0.0/8
    action: transfer
log:
  - target: stderr
    any: warning
template:
  - id: default
    acl: local
    zonefile-sync: -1
    journal-content: none
zone:
"""
        + _for_each_zone("  - domain: {}\n    file: {}\n", zone)
    )
    return ("knotd", "-c", str(directory / "knot.conf"))


def _bind(directory: Path, zone: Path, port: int) -> Sequence[str]:
    (directory / "named.conf").write_text(
        f"""options {{
  directory "{directory}"; pid-file "{directory}/named.pid"; session-keyfile "{directory}/session.key";
  listen-on port {port} {{ 127.0.0.1; }}; listen-on-v6 {{ none; }};
  recursion no; minimal-responses yes; notify no; querylog no; dnssec-validation no;
}};
controls {{ }};
"""
        + _for_each_zone('zone "{}" {{ type primary; file "{}"; }};\n', zone)
    )
    return ("named", "-f", "-c", str(directory / "named.conf"), "-n", "1")


def _coredns(directory: Path, zone: Path, port: int) -> Sequence[str]:
    (directory / "Corefile").write_text(f".:{port} {{\n  bind 127.0.0.1\n  file {zone} {ORIGIN}\n}}\n")
    return (str(coredns.BINARY), "-quiet", "-conf", str(directory / "Corefile"))


def _powerdns(cache_ttl_s: int) -> Command:
    def command(directory: Path, zone: Path, port: int) -> Sequence[str]:
        (directory / "zones.conf").write_text(f'zone "{ORIGIN}" {{ type master; file "{zone}"; }};\n')
        options = {
            "socket-dir": directory,
            "launch": "bind",
            "bind-config": directory / "zones.conf",
            "local-address": "127.0.0.1",
            "local-port": port,
            "receiver-threads": 1,
            "security-poll-suffix": "",
            "loglevel": 0,
            "cache-ttl": cache_ttl_s,
        }
        is_signed = "RRSIG" in zone.read_text(encoding="ascii")
        if is_signed:  # Without this database, PowerDNS ignores the signatures in the zone file.
            options["bind-dnssec-db"] = directory / "dnssec.db"
        (directory / "pdns.conf").write_text("".join(f"{key}={value}\n" for key, value in options.items()))
        if is_signed:
            for arguments in (("create-bind-db", str(directory / "dnssec.db")), ("set-presigned", ORIGIN)):
                subprocess.run(("pdnsutil", f"--config-dir={directory}", *arguments), check=True, capture_output=True)
        return ("pdns_server", "--daemon=no", "--guardian=no", f"--config-dir={directory}")

    return command


DNS_API: Final = NameServer("dns-api", sys.executable, _dns_api)
DNS_API_PYTHON: Final = NameServer("dns-api in Python", sys.executable, _dns_api, 200, {"DNS_API_PURE_PYTHON": "1"})
NSD: Final = NameServer("NSD", "nsd", _nsd, version_flag="-v")
KNOT: Final = NameServer("Knot", "knotd", _knot, version_flag="-VV")
BIND: Final = NameServer("BIND", "named", _bind, 200, version_flag="-V")
POWERDNS: Final = NameServer("PowerDNS", "pdns_server", _powerdns(20), 200, version_flag="--version")
POWERDNS_UNCACHED: Final = NameServer("PowerDNS, no packet cache", "pdns_server", _powerdns(0), 200)
COREDNS: Final = NameServer("CoreDNS", str(coredns.BINARY), _coredns, 200, {"GOMAXPROCS": "1"}, "-version")
PEERS: Final = (NSD, KNOT, BIND, POWERDNS, POWERDNS_UNCACHED, COREDNS)


@dataclass(frozen=True, slots=True)
class ServerProcess:
    """A running server, including its child processes."""

    port: int
    pid: int
    started_s: float = field(default_factory=time.monotonic)

    def cpu_s(self) -> float:
        """Return the total user and system CPU time."""
        return sum(user + system for user, system in self._ticks().values()) / os.sysconf("SC_CLK_TCK")

    def user_cpu_s(self) -> float:
        return sum(user for user, _ in self._ticks().values()) / os.sysconf("SC_CLK_TCK")

    def memory_mb(self) -> float:
        """Return the proportional set size (PSS), which counts shared pages once."""
        total_kb = 0
        for pid in self._ticks():
            with suppress(OSError):
                lines = Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()
                total_kb += sum(int(line.split()[1]) for line in lines if line.startswith("Pss:"))
        return total_kb / 1024

    def _ticks(self) -> dict[int, tuple[int, int]]:
        """Return (user, system) clock ticks by PID for the process tree."""
        stats: dict[int, tuple[int, int, int]] = {}
        for path in Path("/proc").glob("[0-9]*/stat"):
            with suppress(OSError):
                fields = path.read_text().rpartition(")")[2].split()
                stats[int(path.parent.name)] = int(fields[1]), int(fields[11]), int(fields[12])
        process_tree = {self.pid}
        while children := {pid for pid, (parent, _, _) in stats.items() if parent in process_tree} - process_tree:
            process_tree |= children
        return {pid: stats[pid][1:] for pid in process_tree if pid in stats}


@contextmanager
def run_server(server: NameServer, directory: Path, zone: Path, owner: str = "") -> Iterator[ServerProcess]:
    """Start a server pinned to one core, and wait until it answers for `owner` (by default, the apex)."""
    directory.mkdir(parents=True, exist_ok=True)
    if server.version_flag:
        used_peers[server.program] = server
    port = free_port()
    command = ("taskset", "-c", str(SERVER_CORE), *server.command(directory, zone, port))
    with (directory / "log").open("wb") as log:
        process = subprocess.Popen(command, cwd=ROOT, stdout=log, stderr=log, env={**os.environ, **server.environment})
    try:
        running = ServerProcess(port, process.pid)
        _wait_until_ready(server, port, process, directory / "log", owner)
        yield running
    finally:
        process.terminate()
        try:
            process.wait(STOP_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait(STOP_TIMEOUT_S)


def _wait_until_ready(server: NameServer, port: int, process: subprocess.Popen[bytes], log: Path, owner: str) -> None:
    name = f"{owner}.{ORIGIN}" if owner else ORIGIN
    query = b"\x12\x34\0\0\0\1\0\0\0\0\0\0" + to_wire(name) + (b"\0\1\0\1" if owner else b"\0\6\0\1")
    if "--proxy-from" in str(process.args):
        query = PROXY_HEADER + query
    deadline = time.monotonic() + START_TIMEOUT_S
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.connect(("127.0.0.1", port))
        sock.settimeout(0.1)
        while time.monotonic() < deadline and process.poll() is None:
            try:
                sock.send(query)
                if sock.recv(4096)[3] & 0xF == 0:
                    return
            except OSError:
                pass
            time.sleep(_POLL_INTERVAL_S)
    raise RuntimeError(f"{server.name} did not become ready: {log.read_text(errors='replace')[-1000:]}")
