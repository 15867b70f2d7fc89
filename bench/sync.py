"""CPU time to plan a directory in which one record has changed: `dns-api sync --dry-run`, beside `plan` and octoDNS.

Both tools read the same octoDNS files. octoDNS compares them with a directory of YAML files, which is its cheapest
target, because it needs no network.
"""

import json
import shutil
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

import yaml

from bench.command import command_cpu_s
from bench.report import Measurement, median, ratio
from bench.standalone_process import run_standalone

ZONES: Final = 6
RECORDS: Final = 30
ROUNDS: Final = 7
GROWTH: Final = 10
MAX_RATIO_TO_PLAN: Final = 1.3
_DNS_API: Final = (sys.executable, "-m", "dns_api")


def measure(rounds: int = ROUNDS) -> Iterator[Measurement]:
    base = _measure_size(ZONES, RECORDS, rounds)
    yield from _report(ZONES, RECORDS, base)
    yield ratio("CPU: `sync` of that / `plan` of one manifest", base["sync"], base["plan"], MAX_RATIO_TO_PLAN)
    for grown, zones, records in (("zones", GROWTH * ZONES, RECORDS), ("records", ZONES, GROWTH * RECORDS)):
        runs = _measure_size(zones, records, rounds)
        yield from _report(zones, records, runs)
        yield ratio(f"CPU: `sync` with {GROWTH} times the {grown} / without", runs["sync"], base["sync"], GROWTH)


def _report(zones: int, records: int, runs: Mapping[str, Sequence[float]]) -> Iterator[Measurement]:
    title = f"CPU for {zones} zones of {records} record sets"
    for name in ("sync", "octoDNS"):
        yield Measurement(f"{title}: {name}", median(runs[name]), "s", runs=runs[name])
    yield ratio(f"{title}: sync / octoDNS", runs["sync"], runs["octoDNS"], None)


def _measure_size(zones: int, records: int, rounds: int) -> dict[str, list[float]]:
    octodns = shutil.which("octodns-sync", path=Path(sys.executable).parent)
    if octodns is None:
        raise RuntimeError("octoDNS is not installed; install the extra `interop`")
    with run_standalone() as standalone:
        folder, target = standalone.directory, f"--kubeconfig={standalone.kubeconfig}"
        sync = (*_DNS_API, "sync", str(folder / "dns"), "--name=bench", target)
        _write_zones(folder / "dns", zones, records, "192.0.2.1")
        subprocess.run((*sync, "--yes"), check=True, capture_output=True)
        shutil.copytree(folder / "dns", folder / "published")
        _write_zones(folder / "dns", 1, records, "192.0.2.2")
        add = (*_DNS_API, "record", "add", "new.zone-0.test", "A", "192.0.2.3", "--dry-run", "-o", "yaml", target)
        (folder / "manifest.yaml").write_bytes(subprocess.run(add, check=True, capture_output=True).stdout)
        commands = {
            "sync": ((*sync, "--dry-run"), 0),
            "plan": ((*_DNS_API, "plan", "-f", str(folder / "manifest.yaml"), target), 2),
            "octoDNS": ((octodns, f"--config-file={_configure_octodns(folder)}"), 0),
        }
        measured = [{name: command_cpu_s(*each) for name, each in commands.items()} for _ in range(rounds + 1)][1:]
    return {name: [each[name] for each in measured] for name in commands}


def _write_zones(folder: Path, zones: int, records: int, first_address: str) -> None:
    folder.mkdir(exist_ok=True)
    for zone in range(zones):
        content = {f"host-{number}": _build_record(number) for number in range(1, records)}
        content["www"] = {"type": "A", "ttl": 300, "value": first_address}
        (folder / f"zone-{zone}.test.yaml").write_text(yaml.safe_dump(content))


def _build_record(number: int) -> dict[str, object]:
    values = {"A": f"198.18.{number // 250}.{number % 250}", "CNAME": "www.example.net.", "TXT": f"token-{number}"}
    kind = ("A", "A", "CNAME", "TXT")[number % 4]
    return {"type": kind, "ttl": 300, "value": values[kind]}


def _configure_octodns(folder: Path) -> Path:
    def provider(name: str) -> dict[str, object]:
        return {"class": "octodns.provider.yaml.YamlProvider", "directory": str(folder / name), "enforce_order": False}

    zones = {
        each.name.removesuffix("yaml"): {"sources": ["dns"], "targets": ["published"]}
        for each in (folder / "dns").iterdir()
    }
    path = folder / "octodns.yaml"
    path.write_text(json.dumps({"providers": {name: provider(name) for name in ("dns", "published")}, "zones": zones}))
    return path
