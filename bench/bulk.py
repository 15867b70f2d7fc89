"""The CPU time of bulk work on one hosted zone, as a multiple of the zone's import.

Each figure adds up the command and `dns-api up`, from the start of the command until `dns-api up` is idle again.
"""

from __future__ import annotations

import io
import os
import resource
import subprocess
import tempfile
import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager, redirect_stdout
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import orjson

from bench.dns_zone import ORIGIN, write_large_zone
from bench.report import Measurement, compare
from bench.standalone_process import COMMAND, StandaloneProcess, run_standalone
from bench.usage import cpu_s, wait_until_idle
from dns_api.cli.main import main
from tools.process import ROOT
from tools.revision import entry_of, unpack_revision

PARTS: Final = ("previous", "unchanged", "add", "delete", "restore", "signed")
PREVIOUS: Final = "19241d0f"
_ENTRY: Final = ("env", "DNS_API_PURE_PYTHON=1", *COMMAND)
"""The previous version has no Rust extension, so the name servers of both versions run without it."""
_ADDITIONS: Final = 10
_WAIT: Final = "--timeout=20m"


@dataclass(frozen=True, slots=True)
class _Installation:
    up: StandaloneProcess
    entry: Sequence[str]

    def run(self, *arguments: str) -> str:
        """Run a command and return its output. The backup of a deleted zone goes into the temporary directory."""
        environment = os.environ | {"XDG_STATE_HOME": str(self.up.directory)}
        command = (*self.entry, *arguments, f"--kubeconfig={self.up.kubeconfig}")
        result = subprocess.run(command, capture_output=True, text=True, check=False, env=environment)
        if result.returncode:
            raise RuntimeError(f"`{' '.join(arguments)}` exited with {result.returncode}: {result.stderr[-1000:]}")
        return result.stdout

    def time(self, *arguments: str) -> float:
        """Run a command, and return the CPU seconds that it and `dns-api up` have used once both are done."""
        started_s = self._used_s()
        self.run(*arguments)
        wait_until_idle(self.up.process.pid)
        return self._used_s() - started_s

    def _used_s(self) -> float:
        commands = resource.getrusage(resource.RUSAGE_CHILDREN)
        return commands.ru_utime + commands.ru_stime + cpu_s(self.up.process.pid)

    def time_import(self, records: int) -> float:
        write_large_zone(file := self.up.directory / "zone", records)
        return self.time("zone", "import", str(file), "--apply", "--strict", _WAIT)

    def time_deletion(self) -> float:
        return self.time("zone", "delete", ORIGIN, "--with-records", "--yes", _WAIT)

    def time_additions(self, rounds: int) -> list[float]:
        """Return the CPU milliseconds of one `record add` in each round. It runs in this process, to omit its start."""
        pid, results = self.up.process.pid, []
        for batch in range(rounds + 1):  # The first batch imports the command's modules.
            started_s = time.process_time() + cpu_s(pid)
            for number in range(_ADDITIONS):
                self._add(f"added-{batch}-{number}.{ORIGIN}")
            wait_until_idle(pid)
            results.append((time.process_time() + cpu_s(pid) - started_s) / _ADDITIONS * 1000)
        return results[1:]

    def _add(self, name: str) -> None:
        try:
            with redirect_stdout(io.StringIO()):
                main(["record", "add", name, "A", "192.0.2.7", f"--kubeconfig={self.up.kubeconfig}"])
        except SystemExit as end:
            if end.code:
                raise RuntimeError(f"`record add` exited with {end.code}") from end

    def read(self, *kinds: str) -> list[dict[str, dict[str, object]]]:
        return [each for kind in kinds for each in orjson.loads(self.run("get", kind, "-A", "-o", "json"))["items"]]


@contextmanager
def _install(entry: Sequence[str] = _ENTRY) -> Iterator[_Installation]:
    with run_standalone(entry=entry) as up:
        installation = _Installation(up, entry)
        # A first, small import loads and compiles the modules of both programs.
        write_large_zone(file := up.directory / "first", 1)
        file.write_text(file.read_text().replace(ORIGIN, "first.test"))
        installation.time("zone", "import", str(file), "--apply")
        yield installation


def measure(records: int = 3000, parts: Collection[str] = PARTS, rounds: int = 3) -> Iterator[Measurement]:
    """Import a zone and time the `parts`. Only `record add` is repeated for each of the `rounds`."""
    with _install() as installation:
        import_s = installation.time_import(records)
        yield Measurement(f"Import of {records:,} record sets", import_s, "s")
        if "previous" in parts:
            previous_s = _time_previous_import(records)
            yield Measurement(f"Import at {PREVIOUS}", previous_s, "s")
            yield Measurement(f"Import / import at {PREVIOUS}", import_s / previous_s, "x", at_most=0.75)
        if "unchanged" in parts:
            yield from _measure_unchanged_restore(installation, import_s)
        if "add" in parts:
            yield from _measure_additions(installation, records, rounds)
        if "delete" in parts or "restore" in parts:
            yield from _beside_import("Deletion", installation.time_deletion(), import_s, 0.7)
        if "restore" in parts or {"delete", "signed"} <= set(parts):
            yield from _measure_restore(installation, records, import_s)
        if "signed" in parts:
            installation.time("dnssec", "enable", ORIGIN, "--yes", _WAIT)
            yield from _beside_import("Deletion of the signed zone", installation.time_deletion(), import_s, 0.7)


def _beside_import(name: str, used_s: float, import_s: float, at_most: float) -> Iterator[Measurement]:
    yield Measurement(name, used_s, "s")
    yield Measurement(f"{name} / import", used_s / import_s, "x", at_most)


def _time_previous_import(records: int) -> float:
    with tempfile.TemporaryDirectory(prefix="dns-api-bench-") as name:
        unpack_revision(ROOT, PREVIOUS, folder := Path(name) / "source")
        with _install(entry_of(folder)) as installation:
            return installation.time_import(records)


def _measure_unchanged_restore(installation: _Installation, import_s: float) -> Iterator[Measurement]:
    def read_terms() -> list[object]:
        """Return when each leader got its Lease. After a pause, the manager acquires the Lease again."""
        return [each["spec"].get("acquireTime") for each in installation.read("leases")]

    file = str(installation.up.directory / "backup.json")
    installation.run("backup", file)
    terms = read_terms()
    yield from _beside_import("Restore that changes nothing", installation.time("restore", file), import_s, 0.15)
    yield Measurement("Pauses of the controllers in that restore", int(read_terms() != terms), "", at_most=0)


def _measure_restore(installation: _Installation, records: int, import_s: float) -> Iterator[Measurement]:
    (file,) = installation.up.directory.glob("dns-api/backups/*.json")
    restore_s = installation.time("restore", str(file))
    if (restored := len(installation.read("recordsets"))) < records:
        raise RuntimeError(f"the restore left only {restored} of {records} RecordSets")
    installation.run("wait", "zone", ORIGIN, "--timeout=5s")
    yield from _beside_import("Restore of the deleted zone", restore_s, import_s, 1.1)


def _measure_additions(installation: _Installation, records: int, rounds: int) -> Iterator[Measurement]:
    large = installation.time_additions(rounds)
    with _install() as other:
        other.time_import(records // 10)
        small = other.time_additions(rounds)
    results = {f"{records:,} record sets": large, f"{records // 10:,} record sets": small}
    yield from compare("`record add`", results, "ms", at_most=1.5)
