"""`dns-api zone import --apply` of 3,000 record sets into `dns-api up`, and the same records as dynamic updates to BIND.

The import's time includes starting the command, checking every write, waiting until the records are served and
comparing the answers. BIND gets one update per record set from nsupdate, and syncs its journal after each one.
"""

from __future__ import annotations

import resource
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from bench.dns_zone import ORIGIN, address, write_large_zone
from bench.name_server import BIND, run_server, scratch_directory
from bench.report import Measurement, compare
from bench.standalone_process import run_standalone
from bench.usage import cpu_s

RECORD_SETS: Final = 3000
MAX_RATIO: Final = 2.0


def measure() -> Iterator[Measurement]:
    with run_standalone() as standalone:
        write_large_zone(zone := standalone.directory / "zone", RECORD_SETS)
        command = [sys.executable, "-m", "cli.main", "zone", "import", str(zone), "--apply", "--strict"]
        server_s, command_s = cpu_s(standalone.process.pid), _children_cpu_s()
        import_s = _run([*command, f"--kubeconfig={standalone.kubeconfig}"])
        server_s, command_s = cpu_s(standalone.process.pid) - server_s, _children_cpu_s() - command_s
    title = f"import of {RECORD_SETS:,} record sets"
    yield from compare(title, {"dns-api": import_s, "BIND": _update_bind()}, "s", MAX_RATIO)
    yield Measurement(f"{title}: CPU of the command", command_s, "s")
    yield Measurement(f"{title}: CPU of `dns-api up`", server_s, "s")


def _update_bind() -> float:
    with scratch_directory() as directory:
        write_large_zone(directory / "zone", 0)
        with run_server(replace(BIND, command=_bind_with_updates), directory, directory / "zone") as server:
            updates = (f"update add h{each}.{ORIGIN} 300 A {address(each)}\nsend\n" for each in range(RECORD_SETS))
            return _run(["nsupdate"], f"server 127.0.0.1 {server.port}\nzone {ORIGIN}\n{''.join(updates)}")


def _bind_with_updates(directory: Path, zone: Path, port: int) -> Sequence[str]:
    command, config = BIND.command(directory, zone, port), directory / "named.conf"
    config.write_text(config.read_text().replace("type primary;", "type primary; allow-update { 127.0.0.1; };"))
    return command


def _run(command: Sequence[str], stdin: str = "") -> float:
    """Return the seconds that a command takes. Raises RuntimeError if it fails."""
    started_s = time.perf_counter()
    result = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)
    if result.returncode:
        raise RuntimeError(f"{command[0]} exited with {result.returncode}: {result.stderr[-1000:]}")
    return time.perf_counter() - started_s


def _children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
