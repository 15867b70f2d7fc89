"""Space out drift checks, which reread a whole zone to find changes that were made outside dns-api.

Suppose that an account has 1,000 zones and the manager restarts. If all zones were checked at once, edits would wait
for workers and for the account's rate limit. So each check reserves a *turn*, which is a start time after the earlier
checks of the account.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Final

from controllers.runtime.metrics import observe_provider_calls

DRIFT_SHARE: Final = 1 / 3
"""The fraction of an account's request rate that drift checks may use. Requests for edits slow the checks further."""
GIVE_WAY_SHARE: Final = 0.9
"""How long each request for an edit delays drift checks, as a fraction of 1 / `requests_per_s`.

With a value of 1, a tenant that edits continuously would stop all drift checks of the account.
"""
MIN_CHECK_REQUESTS: Final = 2
"""The fewest requests that a drift check reserves: one to read the zone, and one for the first page of records."""


class DriftPacer:
    """The schedule of drift checks for the zones of one account.

    Each check reserves a time slot, called a turn, that is long enough for its requests at `DRIFT_SHARE` of the
    account's rate limit. Times are in monotonic seconds.

    Attributes:
        overrun_s: The total delay that unreserved requests have caused so far. When it grows, every reserved turn
            starts later.
    """

    def __init__(self, account_requests_per_s: float) -> None:
        self._account_requests_per_s = account_requests_per_s
        self._requests_per_s = account_requests_per_s * DRIFT_SHARE
        self._free_at = 0.0
        self.overrun_s = 0.0

    def reserve(self, now: float, requests: int) -> Turn:
        """Reserve the next free time slot for a drift check that is expected to send this many requests."""
        start = max(now, self._free_at)
        self._free_at = start + requests / self._requests_per_s
        return Turn(self, requests, start, self.overrun_s)

    def postpone(self) -> None:
        """Delay all waiting drift checks by one request, because a running check has sent more than it reserved."""
        self._delay(1 / self._requests_per_s)

    def give_way(self) -> None:
        """Delay all waiting drift checks because an edit has used one request of the account's rate limit."""
        self._delay(GIVE_WAY_SHARE / self._account_requests_per_s)

    def _delay(self, delay_s: float) -> None:
        self._free_at += delay_s
        self.overrun_s += delay_s


@dataclass(frozen=True, slots=True)
class Turn:
    """A time slot that is reserved for one drift check of `requests` requests.

    `earlier_overrun_s` is the pacer's `overrun_s` at the time of the reservation. Only later delays move this slot's
    start.
    """

    pacer: DriftPacer
    requests: int
    planned_start: float
    earlier_overrun_s: float

    @property
    def start(self) -> float:
        return self.planned_start + (self.pacer.overrun_s - self.earlier_overrun_s)


@dataclass(slots=True)
class DriftCheck:
    """A zone's next drift check.

    Attributes:
        due: When the check becomes due and reserves a time slot, in monotonic seconds.
        requests: The number of requests that the last check sent. The next check reserves time for as many.
    """

    due: float = 0.0
    requests: int = MIN_CHECK_REQUESTS
    turn: Turn | None = None

    def wait_s(self, now: float, pacer: DriftPacer | None) -> float:
        """Return the seconds until the drift check may begin. Zero or less means now.

        Once the check is due, this also reserves a time slot from `pacer`, and the check waits for that slot.
        """
        if self.turn is None and pacer is not None and self.due <= now:
            self.turn = pacer.reserve(now, self.requests)
        start = self.due if self.turn is None else self.turn.start
        return start - now

    @contextmanager
    def take_turn(self) -> Iterator[None]:
        """Run a drift check in its reserved time slot, and count the provider requests in the `with` block.

        Each request beyond the reservation delays the account's other checks. The count becomes the zone's next
        reservation.
        """
        turn, sent = self.turn, 0
        self.turn = None

        def count_request() -> None:
            nonlocal sent
            sent += 1
            # Delay the other zones' checks as soon as this check exceeds its reservation. If that happened only at the
            # end, they would start on time, and the checks of several large zones would overlap.
            if turn is not None and sent > turn.requests:
                turn.pacer.postpone()

        with observe_provider_calls(count_request):
            yield
        self.requests = max(sent, MIN_CHECK_REQUESTS)

    def reschedule(self, due: float) -> None:
        self.due = due
        self.turn = None
