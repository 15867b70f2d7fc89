"""Query and transfer counters, which `server.monitoring` exports as metrics."""

from collections import Counter
from dataclasses import dataclass, field
from typing import Final

from server.protocol.wire import Transport

DURATION_BUCKETS: Final = 24
"""Bucket n counts durations below 2**n microseconds."""


RCODE_COUNT: Final = 24
"""One more than BADCOOKIE, the highest RCODE that the server sends."""


def _new_rcode_counts() -> list[int]:
    return [0] * RCODE_COUNT


@dataclass(slots=True)
class DurationHistogram:
    """A histogram of query durations with power-of-two buckets."""

    buckets: list[int] = field(default_factory=lambda: [0] * (DURATION_BUCKETS + 1))
    sum_s: float = 0.0

    def add(self, duration_s: float, weight: int) -> None:
        """Record a sample that represents `weight` queries."""
        self.buckets[min(int(duration_s * 1e6).bit_length(), DURATION_BUCKETS)] += weight
        self.sum_s += duration_s * weight


@dataclass(slots=True)
class Counters:
    """Counts of responses, dropped packets, connections and socket errors."""

    udp: list[int] = field(default_factory=_new_rcode_counts)
    tcp: list[int] = field(default_factory=_new_rcode_counts)
    tls: list[int] = field(default_factory=_new_rcode_counts)
    durations: dict[Transport, DurationHistogram] = field(
        default_factory=lambda: {each: DurationHistogram() for each in Transport}
    )
    dropped: int = 0
    udp_errors: int = 0
    udp_shed: int = 0
    proxy_errors: int = 0
    tcp_open: int = 0
    tcp_opened: int = 0
    tcp_refused: int = 0
    tcp_evicted: int = 0
    tcp_closed_idle: int = 0
    tcp_closed_slow: int = 0
    tls_errors: int = 0

    def replies(self, transport: Transport) -> list[int]:
        """Return a transport's response counts, indexed by RCODE."""
        return (self.udp, self.tcp, self.tls)[transport]


@dataclass(slots=True)
class TransferCounters:
    """Counts of zone transfers and NOTIFY messages. `sent` is keyed by "AXFR" or "IXFR"."""

    sent: Counter[str] = field(default_factory=Counter)
    refused: int = 0
    notifies_sent: int = 0
    notifies_failed: int = 0
