"""Latency from sending a signed dynamic update to receiving the first answer that contains it.

One client adds a name at a time over TCP. Every server stores the change on disk before it responds. BIND and Knot
append to a journal. In `dns-api up`, the change passes through admission, a RecordSet, a ZoneUnit and a HostedZone.
"""

from __future__ import annotations

import re
import subprocess
import sys
import time
from base64 import b64encode
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Final

import dns.message
import dns.query
import dns.tsig
import dns.update

from bench.dns_zone import ORIGIN
from bench.name_server import BIND, KNOT, ROOT, NameServer, run_server, scratch_directory
from bench.report import Measurement, median, percentile
from bench.standalone_process import run_standalone

UPDATES: Final = 100


def measure() -> Iterator[Measurement]:
    with run_standalone(ROOT / "examples/hosted") as up:
        command = [sys.executable, "-m", "cli.main", "key", "create", "bench", "--zone=example.com"]
        key_file = subprocess.check_output([*command, f"--kubeconfig={up.kubeconfig}"], text=True)
        key = dns.tsig.Key(*re.findall('"(.*)"', key_file))
        yield from _measure_latency("dns-api", up.dns_port, "example.com", key)
    for server in (BIND, KNOT):
        if server.is_installed:
            with run_primary(server, key) as port:
                yield from _measure_latency(server.name, port, ORIGIN, key)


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


def _measure_latency(server: str, port: int, domain: str, key: dns.tsig.Key) -> Iterator[Measurement]:
    elapsed_ms = []
    for number in range(UPDATES):
        update, query = (
            dns.update.UpdateMessage(domain, keyring=key),
            dns.message.make_query(f"n{number}.{domain}", "A"),
        )
        update.add(f"n{number}", 60, "A", "192.0.2.1")
        started = time.perf_counter()
        if (
            dns.query.tcp(update, "127.0.0.1", 60, port).rcode()
            or not dns.query.udp(query, "127.0.0.1", 60, port).answer
        ):
            raise RuntimeError(f"{server} does not serve update {number}")
        elapsed_ms.append((time.perf_counter() - started) * 1e3)
        time.sleep(0.05)
    yield Measurement(f"{server}: update to answer, median", median(elapsed_ms), "ms")
    yield Measurement(f"{server}: update to answer, p99", percentile(elapsed_ms, 0.99), "ms")
