"""How long the greatest ownership snapshot takes to encode and to decode, and how few pages a change rewrites.

python -m bench ownership
"""

from __future__ import annotations

import base64
import random
import time
import tracemalloc
import zlib
from collections.abc import Callable, Iterator
from typing import Final, TypeVar

from bench.report import Measurement, median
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
from zonemodel.name import Fqdn

OWNER: Final = OwnerID("prod")
RUNS: Final = 5
LIMIT_S: Final = 1.0
LIMIT_MB: Final = 100.0
CHANGES: Final = 200

T = TypeVar("T")


def measure() -> Iterator[Measurement]:
    """Yield times, memory and pages for as many claims as one snapshot may hold."""
    entries = hosts(MAX_ENTRIES)
    snapshot = _encode(entries)
    yield Measurement(f"{MAX_ENTRIES:,} claims: pages", len(snapshot.pages), "")
    yield Measurement(
        f"{MAX_ENTRIES:,} claims: encode, median of {RUNS}", _measure_seconds(lambda: _encode(entries)), "s", LIMIT_S
    )
    yield Measurement(
        f"{MAX_ENTRIES:,} claims: decode, median of {RUNS}", _measure_seconds(lambda: _decode(snapshot)), "s", LIMIT_S
    )
    yield Measurement(
        f"{MAX_ENTRIES:,} claims: encode, memory", _measure_peak_mb(lambda: _encode(entries)), "MB", LIMIT_MB
    )
    yield Measurement(
        f"{MAX_ENTRIES:,} claims: decode, memory", _measure_peak_mb(lambda: _decode(snapshot)), "MB", LIMIT_MB
    )
    yield Measurement("zip bomb refused, memory", _measure_peak_mb(_decode_zip_bomb), "MB", 1.0)
    yield from _measure_changes(snapshot)
    yield Measurement("unlike A records that one snapshot holds", _max_random_entries(), "")


def _measure_changes(snapshot: Snapshot) -> Iterator[Measurement]:
    """Yield the pages that single changes at random places rewrite, each after all changes before it."""
    rng = random.Random(16)
    pages, times = [], []
    for number in range(CHANGES):
        entries = list(snapshot.entries)
        if number % 2:
            del entries[rng.randrange(len(entries))]
        else:
            at = rng.randrange(len(entries))
            entries[at] = build_entry(OWNER, entries[at].fqdn, Member(MemberType.A, f"192.0.2.{number}"))
        started = time.perf_counter()
        successor = next_snapshot(snapshot, OWNER, entries, MAX_VALUE_BYTES)
        times.append(time.perf_counter() - started)
        pages.append(len({page.digest for page in successor.pages} - {page.digest for page in snapshot.pages}))
        snapshot = successor
    yield Measurement(f"one claim changed, {CHANGES} times: pages changed, median", median(pages), "", 1)
    yield Measurement(f"one claim changed, {CHANGES} times: pages changed, most", max(pages), "", 2)
    yield Measurement(f"one claim changed, {CHANGES} times: encode, median", 1000 * median(times), "ms")


def hosts(count: int) -> list[Entry]:
    """Return claims to hosts that point to the same place, as those of one ingress do."""
    member = Member(MemberType.CNAME, "ingress.example.net")
    return [build_entry(OWNER, Fqdn(f"host-{number:05}.apps.example.com"), member) for number in range(count)]


def _max_random_entries() -> int:
    """Return how many claims with random names and addresses fit, to a hundred."""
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
        decode_manifest(snapshot.sealed.value), {page.digest: page.value for page in snapshot.pages}
    )


def _decode_zip_bomb() -> None:
    member = zlib.compressobj(9, zlib.DEFLATED, 31)
    text = base64.urlsafe_b64encode(member.compress(b"0" * 2_500_000) + member.flush()).rstrip(b"=")
    tracemalloc.reset_peak()
    try:
        decode_page(PAGE_PREFIX + text)
    except FormatError:
        return
    raise RuntimeError("the bomb was not refused")


def _measure_seconds(operation: Callable[[], object]) -> float:
    times = []
    for _ in range(RUNS):
        started = time.perf_counter()
        operation()
        times.append(time.perf_counter() - started)
    return median(times)


def _measure_peak_mb(operation: Callable[[], T]) -> float:
    """Return the most memory that Python has for the work at any time, its result included."""
    tracemalloc.start()
    try:
        operation()
        return tracemalloc.get_traced_memory()[1] / 1e6
    finally:
        tracemalloc.stop()
