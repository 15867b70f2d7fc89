"""Response rate limiting (RRL), which mitigates reflection attacks over UDP."""

from collections.abc import Sized
from enum import Enum, IntEnum
from typing import Final

import structlog

from server.config import RateLimitConfig
from server.protocol.address import pack_address

_MAX_SAMPLE_STRIDE: Final = 16
"""At high limits, only one response in this many is counted."""

_MIN_SAMPLES: Final = 100
"""Minimum number of samples needed to reach the limit. This bounds the sampling error."""

_QUIET_TICKS: Final = 60

_log = structlog.get_logger(__name__)


class ResponseKind(IntEnum):
    """A response category. Each is limited separately, so a flood of one kind does not block the others."""

    ANSWER = 0
    NODATA = 1
    REFERRAL = 2
    NXDOMAIN = 3
    ERROR = 4


class RrlAction(Enum):
    """The action for a response that exceeds the limit."""

    SLIP = "slip"
    DROP = "drop"


type BucketKey = tuple[bytes, ResponseKind]


class ResponseRateLimiter:
    """Per-second response counters, keyed by client network and response kind.

    To keep counting cheap, the caller samples one response in `stride` at random. `exceeded` contains the buckets
    that are over the limit in the current second.
    """

    def __init__(self, config: RateLimitConfig) -> None:
        self._exceeded: set[BucketKey] = set()
        self.exceeded: Sized = self._exceeded
        self._dropped = 0
        self._slipped = 0
        self.stride = max(1, min(_MAX_SAMPLE_STRIDE, config.responses_per_s // _MIN_SAMPLES))
        self._config = config
        self._ipv4_bytes, self._ipv6_bytes = config.ipv4_prefix // 8, config.ipv6_prefix // 8
        self._counts: dict[BucketKey, int] = {}
        self._limited = 0

    @property
    def dropped(self) -> int:
        """The number of rate-limited responses that were dropped."""
        return self._dropped

    @property
    def slipped(self) -> int:
        """The number of rate-limited responses that were replaced by a truncated or BADCOOKIE response."""
        return self._slipped

    def tick(self) -> None:
        """Reset the buckets; call once a second."""
        self._counts = {}
        self._exceeded.clear()

    def count(self, client: str, reply: bytes) -> None:
        """Count a sampled response with a weight of `stride`."""
        if client in self._config.exempt:
            return
        key = self._key(client, reply)
        total = self._counts[key] = self._counts.get(key, 0) + self.stride
        if total > self._config.responses_per_s:
            self._exceeded.add(key)

    def is_limited(self, client: str, reply: bytes) -> bool:
        """Return whether the client's network is over the limit for this kind of response."""
        return self._key(client, reply) in self._exceeded and client not in self._config.exempt

    def next_action(self) -> RrlAction:
        """Choose whether to slip or drop the next rate-limited response, and count it."""
        self._limited += 1
        if self._config.slip and self._limited % self._config.slip == 0:
            self._slipped += 1
            return RrlAction.SLIP
        self._dropped += 1
        return RrlAction.DROP

    def _key(self, client: str, reply: bytes) -> BucketKey:
        address = pack_address(client)
        return address[: self._ipv4_bytes if len(address) == 4 else self._ipv6_bytes], classify_response(reply)


class RateLimitLog:
    """Logs when limiting starts, and when it has stopped for a minute. It polls counters to stay off the query path."""

    def __init__(self) -> None:
        self._total = 0
        self._total_at_start = 0
        self._ticks_left = 0

    def tick(self, limiter: ResponseRateLimiter) -> None:
        """Check the counters; call once a second."""
        total = limiter.dropped + limiter.slipped
        if total > self._total:
            if not self._ticks_left:
                self._total_at_start = self._total
                _log.warning(
                    "Response rate limiting started.",
                    limited=total - self._total,
                    hint="Find the client with --query-log. Add trusted resolvers to --rate-limit-exempt.",
                )
            self._total, self._ticks_left = total, _QUIET_TICKS
        elif self._ticks_left:
            self._ticks_left -= 1
            if not self._ticks_left:
                _log.info("Response rate limiting stopped.", limited=total - self._total_at_start)


def classify_response(reply: bytes) -> ResponseKind:
    """Classify a response by its header."""
    rcode = reply[3] & 0xF
    if rcode == 0:
        if reply[6] or reply[7]:
            return ResponseKind.ANSWER
        return ResponseKind.NODATA if reply[2] & 0x04 else ResponseKind.REFERRAL
    return ResponseKind.NXDOMAIN if rcode == 3 else ResponseKind.ERROR
