"""Protection of signatures and waiting periods against jumps of the system clock.

A clock that goes back by 20 days has either become wrong or been corrected, and the host cannot detect which. So after
a jump, signatures are made valid by both the old and the new time, and waiting periods start again.
"""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final

from controllers.providers.hosted.dnssec.inputs import PublishedZone
from controllers.providers.hosted.dnssec.keys import CacheBound, ClockMargin, KeyRing
from controllers.providers.hosted.dnssec.rollover import restart_waits
from controllers.providers.hosted.dnssec.status import format_unix_time
from controllers.providers.hosted.parameters import DAY_S
from controllers.runtime.controller import Channel

POLL_INTERVAL_S: Final = 1.0
MIN_JUMP_S: Final = 30
RESTART_TOLERANCE_S: Final = 300
"""Allows for the duration of a restart, and for the clocks of two nodes to differ."""
MAX_PAST_MARGIN_S: Final = 366 * DAY_S
"""If a clock that jumped further ahead is wrong, signatures that cover both times could be replayed for years."""
WARNING_S: Final = DAY_S


@dataclass(frozen=True, slots=True)
class ClockJump:
    """A jump of `size_s` seconds, negative if backwards, that was noticed at Unix time `noticed_s` by the new clock.

    The size of a jump across a restart is an estimate, because it includes the time that has really passed.
    """

    size_s: int
    noticed_s: int
    is_estimate: bool = False

    def is_undone_by(self, later: ClockJump, validity_s: int) -> bool:
        """Return whether a later jump has taken the clock back to the time that it kept before this one."""
        remaining_s = self.size_s + later.size_s
        # An estimate counts from the last signature, which is at most half of the validity old.
        slack_s = validity_s // 2 if self.is_estimate else MIN_JUMP_S
        is_reversal = (self.size_s > 0) != (later.size_s > 0)
        return is_reversal and -MIN_JUMP_S <= remaining_s <= slack_s

    def warning(self, now_s: int) -> str | None:
        """Return the text for the Zone's status, or None if there is nothing to report any more."""
        may_be_downtime = self.is_estimate and self.size_s > 0
        if may_be_downtime or now_s > self.noticed_s + WARNING_S:
            return None
        direction = "ahead" if self.size_s > 0 else "back"
        size = timedelta(seconds=abs(self.size_s))
        return f"The manager's clock jumped {direction} by {size}, to {format_unix_time(self.noticed_s)}."


class ClockWatcher:
    """A poller that publishes on `jumped` after each jump. Timers use the monotonic clock, and would not notice."""

    def __init__(self, wall_clock: Callable[[], datetime], monotonic: Callable[[], float]) -> None:
        self._wall_clock = wall_clock
        self._monotonic = monotonic
        self.jumped: Channel[ClockJump] = Channel()

    def offset_s(self) -> float:
        """Return the difference between the wall clock and the monotonic clock, which only a jump changes."""
        return self._wall_clock().timestamp() - self._monotonic()

    def jump_since(self, earlier_offset_s: float) -> ClockJump | None:
        size_s = round(self.offset_s() - earlier_offset_s)
        if abs(size_s) < MIN_JUMP_S:
            return None
        return ClockJump(size_s, int(self._wall_clock().timestamp()))

    async def run(self) -> None:
        offset_s = self.offset_s()
        while True:
            await asyncio.sleep(POLL_INTERVAL_S)
            jump = self.jump_since(offset_s)
            if jump is not None:
                offset_s += jump.size_s
                self.jumped.publish(jump)


def jump_across_restart(ring: KeyRing, published: PublishedZone | None, now_s: int) -> ClockJump | None:
    """Compare the clock with the times that the previous manager left behind. A long outage also counts as a jump."""
    if published is None or published.soa_expiration_s is None:
        return None
    # Each snapshot has a new SOA signature, whose expiration therefore shows when the zone was last signed.
    validity_s, future_s = ring.policy.signature_validity, ring.clock_margin.future_s
    last_signed_s = published.soa_expiration_s - validity_s - future_s
    went_back = now_s < last_signed_s - RESTART_TOLERANCE_S

    refresh_s = published.first_expiration_s - validity_s // 2 - future_s
    wait_ends_s = [end_s for end_s in (ring.unsign_s, *(key.due_s for key in ring.keys)) if end_s is not None]
    skipped_a_deadline = now_s > min([refresh_s, *wait_ends_s]) + RESTART_TOLERANCE_S

    if went_back or skipped_a_deadline:
        return ClockJump(now_s - last_signed_s, now_s, is_estimate=True)
    return None


def apply_jump(ring: KeyRing, jump: ClockJump) -> KeyRing:
    """Return the ring with its times moved to the new clock, and a margin that also covers the old one."""
    past_s = max(ring.clock_margin.past_s + jump.size_s, 0)
    future_s = max(ring.clock_margin.future_s - jump.size_s, 0)
    if past_s > MAX_PAST_MARGIN_S:
        past_s = 0
    # By the end of the margin, the signatures from before the jump would have expired too.
    margin = ClockMargin(past_s, future_s, until_s=jump.noticed_s + ring.policy.signature_validity)
    return replace(
        restart_waits(ring),
        zone_ttl=_shift(ring.zone_ttl, jump),
        dnskey_ttl=_shift(ring.dnskey_ttl, jump),
        ds_ttl=_shift(ring.ds_ttl, jump),
        clock_margin=margin,
    )


def _shift(bound: CacheBound, jump: ClockJump) -> CacheBound:
    until_s = bound.until_s + jump.size_s
    return CacheBound(bound.ttl_s, until_s if until_s > jump.noticed_s else 0)


def trust_clock(ring: KeyRing, now_s: int) -> KeyRing:
    """Drop the margin. A key that was generated while the clock was ahead starts its lifetime now."""
    keys = tuple(replace(key, created_s=min(key.created_s, now_s)) for key in ring.keys)
    return replace(ring, keys=keys, clock_margin=ClockMargin())
