"""Detection of retransmitted and replayed updates.

TSIG only limits a replay to a few minutes (RFC 8945 section 5.2.3). Within them, every authentic update is evaluated at
most once, even one that failed: its prerequisites, grants or rate limit may allow it later.
"""

import asyncio
from collections import OrderedDict
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from dns.rcode import Rcode

from controllers.api.update_key import RecentUpdate
from controllers.apps.update.message import MAX_FUDGE_S, RejectedError
from lib.base import system

PERSISTED_UPDATES: Final = 16
MAX_THROTTLED_UPDATES: Final = 1000
REPLAY_WINDOW_S: Final = 2 * MAX_FUDGE_S + 1
"""How long after its arrival an update can be replayed, if the client's clock is as far ahead as allowed."""


@dataclass(frozen=True, slots=True, order=True)
class Signature:
    """The identity of an update: the Unix time of its TSIG record and a digest of its MAC."""

    signed_at: int
    digest: str


@dataclass(frozen=True, slots=True)
class Failure:
    """The content of a RejectedError. The exception's traceback would keep the whole request in memory."""

    message: str
    rcode: Rcode
    tsig_error: int = 0

    @classmethod
    def of(cls, error: RejectedError) -> Failure:
        return cls(str(error), error.rcode, error.tsig_error)

    def to_error(self) -> RejectedError:
        return RejectedError(self.message, self.rcode, self.tsig_error)


type Result = asyncio.Future[Failure | None]
"""The outcome of an update, which is None if it was applied."""
POSSIBLE_REPLAY: Final = Failure(
    "The update may have been received before. Sign it again, and check the client's clock.",
    Rcode.NOTAUTH,
    Rcode.BADTIME,
)


class ReplayLog:
    """The recent updates of one TSIG name. It outlives an UpdateKey, because another can reuse the name and secret.

    Attributes:
        version: Increases whenever there is a new signature to persist.
    """

    def __init__(self) -> None:
        self._results: OrderedDict[Signature, Result] = OrderedDict()
        self._throttled: OrderedDict[Signature, Result] = OrderedDict()
        self._latest: list[Signature] = []
        self._forgotten_until = 0
        self.version = 0

    def find(self, signature: Signature) -> Result | None:
        """Return the result to repeat for an update, or None if it is certainly new."""
        result = self._results.get(signature) or self._throttled.get(signature)
        if result is None and signature.signed_at <= self._forgotten_until:
            return _finished(POSSIBLE_REPLAY)
        return result

    def add(self, signature: Signature, result: Result) -> None:
        """Remember an update that is being evaluated."""
        self._results[signature] = result
        self._add_latest(signature)

    def add_throttled(self, signature: Signature, failure: Failure) -> None:
        """Remember an update that exceeded the rate limit. Nothing else bounds their number."""
        self._throttled[signature] = _finished(failure)
        self._add_latest(signature)
        if len(self._throttled) > MAX_THROTTLED_UPDATES:
            oldest, _ = self._throttled.popitem(last=False)
            self.forget_until(oldest.signed_at)

    def forget_until(self, signed_at: int) -> None:
        """Treat all unknown updates that were signed up to this Unix time as replays."""
        self._forgotten_until = max(self._forgotten_until, signed_at)

    def prune(self) -> None:
        """Drop the results of updates whose signatures have expired."""
        expired_before = system.time() - MAX_FUDGE_S - 1
        for results in (self._results, self._throttled):
            while results and next(iter(results)).signed_at < expired_before:
                results.popitem(last=False)

    def load(self, stored: Sequence[RecentUpdate]) -> None:
        """Add the updates in an UpdateKey's status."""
        if len(stored) >= PERSISTED_UPDATES:  # There may have been more.
            self.forget_until(min(each.signed_at for each in stored))
        for each in stored:
            signature = Signature(each.signed_at, each.digest)
            if signature not in self._results:
                self._results[signature] = _finished(POSSIBLE_REPLAY if each.unconfirmed else None)
                self._keep_if_latest(signature)

    def dump(self) -> list[RecentUpdate]:
        """Return the updates for an UpdateKey's status."""
        return [
            RecentUpdate(signed_at=each.signed_at, digest=each.digest, unconfirmed=not self._was_applied(each) or None)
            for each in self._latest
        ]

    def mark_unsaved(self) -> None:
        """Note that the signatures must be persisted again, in another UpdateKey or with their results."""
        if self._latest:
            self.version += 1

    def _was_applied(self, signature: Signature) -> bool:
        result = self._results.get(signature)
        if result is None or not result.done() or result.cancelled():
            return False
        return result.result() is None

    def _add_latest(self, signature: Signature) -> None:
        self._keep_if_latest(signature)
        self.version += 1

    def _keep_if_latest(self, signature: Signature) -> None:
        # The sort is stable, so signatures of the same second stay in the order of their arrival.
        signatures = dict.fromkeys([*self._latest, signature])
        self._latest = sorted(signatures, key=lambda each: each.signed_at)[-PERSISTED_UPDATES:]


def _finished(failure: Failure | None) -> Result:
    result: Result = asyncio.Future()
    result.set_result(failure)
    return result
