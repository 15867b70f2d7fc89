"""Time for a full zone transfer (AXFR) of 100,000 records to a client that only counts them."""

import socket
import time
from collections import defaultdict
from collections.abc import Iterator
from typing import Final

from bench.dns_zone import ORIGIN, write_large_zone
from bench.name_server import BIND, DNS_API, KNOT, NSD, run_server, scratch_directory
from bench.report import Measurement, repeated
from lib.zonemodel.name import to_wire

RECORDS: Final = 100_000
ROUNDS: Final = 3
_EXTRA_RECORDS: Final = 4
"""The opening and closing SOA records, the NS record and its address."""
_TIMEOUT_S: Final = 30.0


def measure() -> Iterator[Measurement]:
    ours = DNS_API.with_flags("--allow-transfer", "127.0.0.0/8")
    servers = [ours, *(peer for peer in (NSD, KNOT, BIND) if peer.is_installed)]
    elapsed_s = defaultdict(list)
    with scratch_directory() as directory:
        write_large_zone(directory / "zone", RECORDS)
        for number in range(ROUNDS):
            for server in servers:
                with run_server(server, directory / f"{server.name}-{number}", directory / "zone") as process:
                    elapsed_s[server.name].append(_transfer_s(process.port))
    for server in servers:
        yield repeated(f"{server.name}: AXFR time, {RECORDS:,} records", elapsed_s[server.name], "ms", 1000)


def _transfer_s(port: int) -> float:
    """Return the duration of an AXFR. Raises RuntimeError if it fails or is incomplete."""
    query = b"\0\1\0\0\0\1\0\0\0\0\0\0" + to_wire(ORIGIN) + b"\0\xfc\0\1"
    started = time.perf_counter()
    records = 0
    with socket.create_connection(("127.0.0.1", port), _TIMEOUT_S) as sock, sock.makefile("rb") as stream:
        sock.sendall(len(query).to_bytes(2, "big") + query)
        while records < RECORDS + _EXTRA_RECORDS:
            size = stream.read(2)
            message = stream.read(int.from_bytes(size, "big"))
            if len(message) < 12 or message[3] & 0xF:
                raise RuntimeError(f"the transfer ended after {records} records")
            records += int.from_bytes(message[6:8], "big")
    return time.perf_counter() - started
