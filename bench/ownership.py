"""Cost of encoding and decoding a maximum-size ownership snapshot, and the number of pages that a change rewrites."""

import base64
import random
import time
import tracemalloc
import zlib
from collections.abc import Callable, Iterator
from typing import Final

from bench.report import Measurement, median
from lib.zonemodel.name import Fqdn
from ownership.codec.encoding import MAX_VALUE_BYTES
from ownership.codec.snapshot import (
    MAX_ENTRIES,
    PAGE_PREFIX,
    Snapshot,
    assemble_snapshot,
    decode_manifest,
    decode_page,
    next_snapshot,
)
from ownership.entry import Entry, build_entry
from ownership.errors import FormatError, SnapshotTooLargeError
from ownership.member import Member, MemberType
from ownership.naming import OwnerID

OWNER: Final = OwnerID("prod")
RUNS: Final = 5
LIMIT_S: Final = 1.0
LIMIT_MB: Final = 100.0
CHANGES: Final = 200


def measure() -> Iterator[Measurement]:
    entries = hosts(MAX_ENTRIES)
    snapshot = _encode(entries)
    yield Measurement(f"{MAX_ENTRIES:,} entries: pages", len(snapshot.pages), "")
    yield Measurement(
        f"{MAX_ENTRIES:,} entries: encode, median of {RUNS}", _measure_seconds(lambda: _encode(entries)), "s", LIMIT_S
    )
    yield Measurement(
        f"{MAX_ENTRIES:,} entries: decode, median of {RUNS}", _measure_seconds(lambda: _decode(snapshot)), "s", LIMIT_S
    )
    yield Measurement(
        f"{MAX_ENTRIES:,} entries: encode, memory", _measure_peak_mb(lambda: _encode(entries)), "MB", LIMIT_MB
    )
    yield Measurement(
        f"{MAX_ENTRIES:,} entries: decode, memory", _measure_peak_mb(lambda: _decode(snapshot)), "MB", LIMIT_MB
    )
    yield Measurement("memory used to reject a zip bomb", _measure_peak_mb(_decode_zip_bomb), "MB", 1.0)
    yield from _measure_changes(snapshot)
    yield Measurement("snapshot capacity, random A records", _max_random_entries(), "")


def _measure_changes(snapshot: Snapshot) -> Iterator[Measurement]:
    """Measure the pages rewritten by each of a series of random single-entry changes."""
    rng = random.Random(16)
    pages, times = [], []
    for number in range(CHANGES):
        entries = list(snapshot.entries)
        if number % 2:
            del entries[rng.randrange(len(entries))]
        else:
            index = rng.randrange(len(entries))
            entries[index] = build_entry(OWNER, entries[index].fqdn, Member(MemberType.A, f"192.0.2.{number}"))
        started = time.perf_counter()
        successor = next_snapshot(snapshot, OWNER, entries, MAX_VALUE_BYTES)
        times.append(time.perf_counter() - started)
        pages.append(len({page.digest for page in successor.pages} - {page.digest for page in snapshot.pages}))
        snapshot = successor
    yield Measurement(f"{CHANGES} single-entry changes: pages changed, median", median(pages), "", 1)
    yield Measurement(f"{CHANGES} single-entry changes: pages changed, max", max(pages), "", 2)
    yield Measurement(f"{CHANGES} single-entry changes: encode, median", 1000 * median(times), "ms")


def hosts(count: int) -> list[Entry]:
    """Return ownership entries for CNAMEs that share one ingress target."""
    member = Member(MemberType.CNAME, "ingress.example.net")
    return [build_entry(OWNER, Fqdn(f"host-{number:05}.apps.example.com"), member) for number in range(count)]


def _max_random_entries() -> int:
    """Return how many random entries fit in a snapshot, rounded down to a multiple of 100."""
    rng = random.Random(17)
    entries = [
        build_entry(OWNER, Fqdn(f"{rng.randbytes(5).hex()}.example.com"), Member(MemberType.A, str(_address(rng))))
        for _ in range(MAX_ENTRIES)
    ]
    minimum, maximum = 0, MAX_ENTRIES // 100 + 1
    while maximum - minimum > 1:
        middle = (minimum + maximum) // 2
        try:
            _encode(entries[: 100 * middle])
        except SnapshotTooLargeError:
            maximum = middle
        else:
            minimum = middle
    return 100 * minimum


def _address(rng: random.Random) -> str:
    return ".".join(str(octet) for octet in (10, *rng.randbytes(3)))


def _encode(entries: list[Entry]) -> Snapshot:
    return next_snapshot(None, OWNER, entries, MAX_VALUE_BYTES)


def _decode(snapshot: Snapshot) -> Snapshot:
    return assemble_snapshot(
        decode_manifest(snapshot.encoded.value), {page.digest: page.value for page in snapshot.pages}
    )


def _decode_zip_bomb() -> None:
    member = zlib.compressobj(9, zlib.DEFLATED, 31)
    text = base64.urlsafe_b64encode(member.compress(b"0" * 2_500_000) + member.flush()).rstrip(b"=")
    tracemalloc.reset_peak()
    try:
        decode_page(PAGE_PREFIX + text)
    except FormatError:
        return
    raise RuntimeError("decode_page accepted a zip bomb")


def _measure_seconds(operation: Callable[[], object]) -> float:
    times = []
    for _ in range(RUNS):
        started = time.perf_counter()
        operation()
        times.append(time.perf_counter() - started)
    return median(times)


def _measure_peak_mb[T](operation: Callable[[], T]) -> float:
    """Return the peak Python memory allocated by the operation, including its result."""
    tracemalloc.start()
    try:
        operation()
        return tracemalloc.get_traced_memory()[1] / 1e6
    finally:
        tracemalloc.stop()
