"""The delay that keeps a hostname's records while it moves from one source to another."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from kube.objects import ObjectKey

DELETION_DELAY_S: Final = 5


@dataclass(frozen=True, slots=True)
class DeletionDelay:
    """Timers for the hostnames that no endpoint lists any more.

    For each EndpointRecordSet, sources fill `awaiting_targets` with the hostnames that have no targets yet, and the
    monotonic time at which they stop waiting. A timer does not run while a source in the same namespace waits.
    """

    delay_s: float
    awaiting_targets: dict[ObjectKey, dict[str, float]] = field(default_factory=dict)
    _started: dict[ObjectKey, float] = field(default_factory=dict)

    def remaining_s(self, hostname: ObjectKey, now: float, *, has_unread_source: bool) -> float:
        """Start or continue the timer of a namespace's hostname.

        Return the seconds until the hostname is checked again, or 0 if the delay is over. The timer does not run while
        an unread source may request the hostname. After a restart, reading all sources can take longer than the delay.
        """
        if has_unread_source or self._awaits_targets(hostname, now):
            self.reset(hostname)
            return self.delay_s
        started = self._started.setdefault(hostname, now)
        return max(started + self.delay_s - now, 0.0)

    def reset(self, hostname: ObjectKey) -> None:
        self._started.pop(hostname, None)

    def _awaits_targets(self, hostname: ObjectKey, now: float) -> bool:
        for endpoint, deadlines in self.awaiting_targets.items():
            if endpoint.namespace == hostname.namespace and deadlines.get(hostname.name, now) > now:
                return True
        return False

    def clear(self) -> None:
        """Forget all state at the end of a leader term."""
        self.awaiting_targets.clear()
        self._started.clear()
