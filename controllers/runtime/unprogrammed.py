"""The gauges for the number and age of the things that are not programmed. Only the leader exports them."""

from collections.abc import Callable, Hashable
from functools import partial

from controllers.runtime import metrics


class UnprogrammedGauges:
    """The Unix times at which things began to wait, by kind and reason. Ages are computed when they are scraped."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._since: dict[tuple[str, str], dict[Hashable, float]] = {}

    def series(self, kind: str, reason: str) -> dict[Hashable, float]:
        """Return the start times for this kind and reason, to be changed in place. Register the gauges on first use."""
        series = self._since.get((kind, reason))
        if series is None:
            series = self._since[kind, reason] = {}
            metrics.UNPROGRAMMED.labels(kind, reason).set_function(series.__len__)
            metrics.UNPROGRAMMED_SECONDS.labels(kind, reason).set_function(partial(self._max_age_s, series))
        return series

    def close(self) -> None:
        """Remove the series when leadership ends."""
        self._since.clear()
        metrics.UNPROGRAMMED.clear()
        metrics.UNPROGRAMMED_SECONDS.clear()

    def _max_age_s(self, pending: dict[Hashable, float]) -> float:
        now = self._clock()
        return max(now - min(pending.values(), default=now), 0.0)
