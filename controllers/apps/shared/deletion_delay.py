"""The delay that keeps a hostname's records while it moves from one source to another."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Final

from kube.objects import ObjectKey

DELETION_DELAY_S: Final = 5


@dataclass(frozen=True, slots=True)
class DeletionDelay:
    """Timers for the hostnames that no endpoint lists any more. Keys identify EndpointRecordSets.

    Sources fill `awaiting_targets` with the hostnames that have no targets yet, and the monotonic time at which
    they stop waiting. A timer does not run while a source in the same namespace waits.
    """

    delay_s: float
    awaiting_targets: dict[ObjectKey, dict[str, float]] = field(default_factory=dict)
    _started: dict[ObjectKey, dict[str, float | None]] = field(default_factory=dict)

    def remaining_s(self, endpoint: ObjectKey, removed: Iterable[str], now: float) -> dict[str, float]:
        """Return the `removed` hostnames to keep, with the seconds until the next check. Reset the other timers."""
        previous, remaining = self._started.pop(endpoint, {}), {}
        for name in removed:
            awaited = any(
                key.namespace == endpoint.namespace and deadlines.get(name, now) > now
                for key, deadlines in self.awaiting_targets.items()
            )
            started = previous.get(name)
            if awaited or started is None:
                started = now
            self._started.setdefault(endpoint, {})[name] = None if awaited else started
            if now < started + self.delay_s:
                remaining[name] = started + self.delay_s - now
        return remaining

    def clear(self) -> None:
        """Forget all state at the end of a leader term."""
        self.awaiting_targets.clear()
        self._started.clear()
