"""Latency of signed dynamic updates, alone and in bursts of ten.

Each update adds a name over UDP. Every server stores the change on disk and serves it before it responds. BIND and Knot
append to a journal. In `dns-api up`, the change passes through admission, a RecordSet, a ZoneUnit and a HostedZone.
The rows for "stored" use a key that is answered before the change is served. The servers take turns, and the result is
the median time until the last response.

The last rows compare the CPU time of `dns-api up` for one update in a large zone and in an empty zone. It includes the
statuses and the history that follow the response.
"""

import re
import socket
import subprocess
import time
from base64 import b64encode
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import dns.message
import dns.query
import dns.tsig
import dns.update

from bench import usage
from bench.dns_zone import ORIGIN
from bench.name_server import BIND, KNOT, ROOT, NameServer, run_server, scratch_directory
from bench.report import Measurement, compare, quarter_above, repeated
from bench.standalone_process import COMMAND, StandaloneProcess, run_standalone
from bench.workload import domain, run_workload

TIMEOUT_S: Final = 30
PAUSE_S: Final = 0.5
"""Lets `dns-api up` finish its status and history writes, and keeps a key below its rate limit."""
SERVED, STORED = "dns-api", "dns-api, stored"
RECORDS: Final = 940
LOAD_TIMEOUT_S: Final = 600.0
CPU_ROUNDS: Final = 24
"""Enough to fill one ZoneUnit part of the large zone. An update costs more when its part is nearly full."""
MAX_CPU_RATIO: Final = quarter_above(1.40)


@dataclass(frozen=True, slots=True)
class Workload:
    title: str
    updates: int
    rounds: int


WORKLOADS: Final = (Workload("one dynamic update", 1, 31), Workload("10 dynamic updates at once", 10, 11))


@dataclass(frozen=True, slots=True)
class Primary:
    """A server that accepts updates for `domain`."""

    port: int
    domain: str
    key: dns.tsig.Key


def measure(records: int = RECORDS) -> Iterator[Measurement]:
    yield from _measure_latency()
    yield from _measure_cpu(records)


def _measure_latency() -> Iterator[Measurement]:
    with ExitStack() as stack:
        up = stack.enter_context(run_standalone(ROOT / "examples/hosted"))
        primaries = {SERVED: create_key(up, "served"), STORED: create_key(up, "stored")}
        key = primaries[SERVED].key
        for server in (BIND, KNOT):
            if server.is_installed:
                primaries[server.name] = Primary(stack.enter_context(run_primary(server, key)), ORIGIN, key)
        for workload in WORKLOADS:
            for name, runs_ms in _take_turns(primaries, workload).items():
                yield repeated(f"{workload.title}: {name}", runs_ms, "ms")


def _measure_cpu(records: int) -> Iterator[Measurement]:
    large_ms, empty_ms = [], []
    with run_standalone() as large, run_standalone() as empty:
        large_zone, empty_zone = _create_zone(large, records), _create_zone(empty, 0)
        for number in range(CPU_ROUNDS + 1):
            owner = f"new-{number}"
            large_ms.append(_update_cpu_ms(large, large_zone, owner))
            empty_ms.append(_update_cpu_ms(empty, empty_zone, owner))
            _delete_name(empty_zone, owner)
            time.sleep(PAUSE_S)
    # The first update of each process also fills caches, so it is left out.
    results = {f"{records:,} records": large_ms[1:], "empty zone": empty_ms[1:]}
    yield from compare("CPU of one dynamic update", results, "ms", MAX_CPU_RATIO)


def _create_zone(up: StandaloneProcess, records: int) -> Primary:
    run_workload(up.kubeconfig, 1, records, LOAD_TIMEOUT_S)
    primary = create_key(up, "served", domain(0))
    usage.wait_until_idle(up.process.pid)
    return primary


def _update_cpu_ms(up: StandaloneProcess, primary: Primary, owner: str) -> float:
    before_s = usage.cpu_s(up.process.pid)
    send_updates(primary, [owner])
    time.sleep(PAUSE_S)
    return 1000 * (usage.cpu_s(up.process.pid) - before_s)


def _delete_name(primary: Primary, owner: str) -> None:
    update = dns.update.UpdateMessage(primary.domain, keyring=primary.key)
    update.delete(owner)
    if dns.query.udp(update, "127.0.0.1", TIMEOUT_S, primary.port).rcode():
        raise RuntimeError(f"the server on port {primary.port} did not delete {owner}")


def create_key(up: StandaloneProcess, respond_when: str, domain: str = "example.com") -> Primary:
    command = [*COMMAND, "key", "create", respond_when, f"--respond-when={respond_when}"]
    key_file = subprocess.check_output([*command, f"--zone={domain}", f"--kubeconfig={up.kubeconfig}"], text=True)
    return Primary(up.dns_port, domain, dns.tsig.Key(*re.findall('"(.*)"', key_file)))


@contextmanager
def run_primary(server: NameServer, key: dns.tsig.Key) -> Iterator[int]:
    """Run BIND or Knot with an empty zone that `key` can update and transfer, and yield its port."""
    secret = b64encode(key.secret).decode()
    edits = {
        "controls": f'key {key.name} {{ algorithm hmac-sha256; secret "{secret}"; }};\ncontrols',
        "type primary;": f"type primary; check-names ignore; allow-update {{ key {key.name}; }}; allow-transfer {{ any; }};",
        "\nacl:": f"\nkey:\n  - id: {key.name}\n    algorithm: hmac-sha256\n    secret: {secret}\nacl:",
        "action: transfer": f"action: [transfer, update]\n    key: {key.name}",
        "journal-content: none": "journal-content: changes",
    }

    def command(directory: Path, zone: Path, port: int) -> Sequence[str]:
        arguments = server.command(directory, zone, port)
        (config,) = directory.glob("*.conf")
        config.write_text(re.sub("|".join(edits), lambda found: edits[found[0]], config.read_text()))
        return arguments

    with scratch_directory() as directory:
        (directory / "zone").write_text("@ 60 SOA ns.invalid. hostmaster 1 7200 900 1209600 60\n@ 60 NS ns.invalid.\n")
        with run_server(replace(server, command=command), directory, directory / "zone") as process:
            yield process.port


def _take_turns(primaries: dict[str, Primary], workload: Workload) -> dict[str, list[float]]:
    samples: dict[str, list[float]] = {name: [] for name in primaries}
    for turn in range(workload.rounds):
        for position, (name, primary) in enumerate(primaries.items()):
            owners = [f"n{workload.updates}-{turn}-{position}-{number}" for number in range(workload.updates)]
            samples[name].append(send_updates(primary, owners))
            if name != STORED:
                _require_served(primary, owners)
            time.sleep(PAUSE_S if name in (SERVED, STORED) else 0)
    return samples


def send_updates(primary: Primary, owners: Sequence[str]) -> float:
    """Send one update for each name at once, and return the milliseconds until the last response."""
    wires = []
    for owner in owners:
        update = dns.update.UpdateMessage(primary.domain, keyring=primary.key)
        update.add(owner, 60, "A", "192.0.2.1")
        wires.append(update.to_wire())
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
        client.settimeout(TIMEOUT_S)
        client.connect(("127.0.0.1", primary.port))
        started = time.perf_counter()
        for wire in wires:
            client.send(wire)
        replies = [client.recv(4096) for _ in wires]
        elapsed_ms = (time.perf_counter() - started) * 1e3
    if any(dns.message.from_wire(reply, keyring=False).rcode() for reply in replies):
        raise RuntimeError(f"the server on port {primary.port} rejected an update")
    return elapsed_ms


def _require_served(primary: Primary, owners: Sequence[str]) -> None:
    for owner in owners:
        query = dns.message.make_query(f"{owner}.{primary.domain}", "A")
        if not dns.query.udp(query, "127.0.0.1", TIMEOUT_S, primary.port).answer:
            raise RuntimeError(f"the server on port {primary.port} does not serve {owner}")
