"""The CPU time of bulk work on one hosted zone, as a multiple of the zone's import.

Each figure adds up the command and `dns-api up`, from the start of the command until `dns-api up` is idle again.
"""

import io
import os
import resource
import subprocess
import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager, redirect_stdout
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import orjson

from bench.dns_zone import ORIGIN, address, write_large_zone
from bench.edit import wait_for_answer
from bench.report import Measurement, compare, quarter_above
from bench.standalone_process import StandaloneProcess, run_standalone
from bench.usage import cpu_s, wait_until_idle
from bench.versions import Version, prepare_versions
from dns_api.cli.main import main

PARTS: Final = ("previous", "unchanged", "add", "delete", "restore", "signed")
_IMPORT, _DELETION, _SIGNED_DELETION = "Import", "Deletion", "Deletion of the signed zone"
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

    def time_restore(self, backup: Path) -> float:
        started_s = self._used_s()
        self.run("restore", str(backup))
        # The controllers can be idle for a while before they resume.
        wait_for_answer(self.up.dns_port, f"h0.{ORIGIN}", address(0), timeout_s=600)
        wait_until_idle(self.up.process.pid)
        return self._used_s() - started_s

    def time_signed_deletion(self) -> float:
        self.time("dnssec", "enable", ORIGIN, "--yes", _WAIT)
        return self.time_deletion()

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
def _install(entry: Sequence[str]) -> Iterator[_Installation]:
    with run_standalone(entry=entry) as up:
        installation = _Installation(up, entry)
        # A first, small import loads and compiles the modules of both programs.
        write_large_zone(file := up.directory / "first", 1)
        file.write_text(file.read_text().replace(ORIGIN, "first.test"))
        installation.time("zone", "import", str(file), "--apply")
        yield installation


def measure(records: int = 3000, parts: Collection[str] = PARTS, rounds: int = 3) -> Iterator[Measurement]:
    """Import a zone and time the `parts`. Only `record add` is repeated for each of the `rounds`."""
    current, baseline = prepare_versions()
    used_s = {}
    with _install(current.entry) as installation:
        import_s = used_s[_IMPORT] = installation.time_import(records)
        yield Measurement(f"Import of {records:,} record sets", import_s, "s")
        if "unchanged" in parts:
            yield from _measure_unchanged_restore(installation, import_s)
        if "add" in parts:
            yield from _measure_additions(installation, records, rounds)
        if "delete" in parts or "restore" in parts:
            used_s[_DELETION] = installation.time_deletion()
            yield from _beside_import(_DELETION, used_s[_DELETION], import_s)
        if "restore" in parts or {"delete", "signed"} <= set(parts):
            yield from _measure_restore(installation, records, import_s)
        if "signed" in parts:
            used_s[_SIGNED_DELETION] = installation.time_signed_deletion()
            yield from _beside_import(_SIGNED_DELETION, used_s[_SIGNED_DELETION], import_s)
    if "previous" in parts:
        for name, earlier_s in _time_baseline(baseline, records, used_s):
            yield Measurement(f"{name} / the same at {baseline.name}", used_s[name] / earlier_s, "x", quarter_above(1))


def _time_baseline(baseline: Version, records: int, names: Collection[str]) -> Iterator[tuple[str, float]]:
    with _install(baseline.entry) as installation:
        yield _IMPORT, installation.time_import(records)
        if _DELETION in names:
            yield _DELETION, installation.time_deletion()
        if _SIGNED_DELETION in names:
            if _DELETION in names:
                installation.time_import(records)
            yield _SIGNED_DELETION, installation.time_signed_deletion()


def _beside_import(name: str, used_s: float, import_s: float, at_most: float | None = None) -> Iterator[Measurement]:
    yield Measurement(name, used_s, "s")
    yield Measurement(f"{name} / import", used_s / import_s, "x", at_most)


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
    restore_s = installation.time_restore(file)
    if (restored := len(installation.read("recordsets"))) < records:
        raise RuntimeError(f"the restore left only {restored} of {records} RecordSets")
    installation.run("wait", "zone", ORIGIN, "--timeout=5s")
    yield from _beside_import("Restore of the deleted zone", restore_s, import_s, 1.1)


def _measure_additions(installation: _Installation, records: int, rounds: int) -> Iterator[Measurement]:
    large = installation.time_additions(rounds)
    with _install(installation.entry) as other:
        other.time_import(records // 10)
        small = other.time_additions(rounds)
    results = {f"{records:,} record sets": large, f"{records // 10:,} record sets": small}
    yield from compare("`record add`", results, "ms", at_most=1.5)
