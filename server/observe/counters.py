"""Plain numbers that the data path counts up.

Owns nothing but the numbers; `metrics` gives them names.

Plain numbers of transfers and notices, for metrics.

Owns nothing but the numbers.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import Final

from server.protocol.wire import Transport

DURATION_BUCKETS: Final = 24
"""Bucket n holds what took less than 2**n microseconds."""


RCODE_COUNT: Final = 24
"""One more than the highest RCODE that this server gives, BADCOOKIE (IANA DNS parameters)."""


def _new_rcode_counts() -> list[int]:
    return [0] * RCODE_COUNT


@dataclass(slots=True)
class DurationHistogram:
    """How long queries took, in buckets, and all of them together."""

    buckets: list[int] = field(default_factory=lambda: [0] * (DURATION_BUCKETS + 1))
    sum_s: float = 0.0

    def add(self, duration_s: float, weight: int) -> None:
        """Count a duration that stands for so many."""
        self.buckets[min(int(duration_s * 1e6).bit_length(), DURATION_BUCKETS)] += weight
        self.sum_s += duration_s * weight


@dataclass(slots=True)
class Counters:
    """Replies by transport and RCODE, packets that got no reply, and what went wrong at sockets."""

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
        """Return the replies of one transport by RCODE."""
        return (self.udp, self.tcp, self.tls)[transport]


@dataclass(slots=True)
class TransferCounters:
    """Transfers sent and received by kind, requests refused, refreshes that failed, notices sent, given up and received."""

    sent: Counter[str] = field(default_factory=Counter)
    received: Counter[str] = field(default_factory=Counter)
    refused: int = 0
    refresh_failures: int = 0
    notifies_sent: int = 0
    notifies_failed: int = 0
    notifies_received: int = 0
