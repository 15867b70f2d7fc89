"""Delay the deletion of a hostname's records, so that the hostname can pass from one source to another.

Suppose that one `kubectl apply --prune` replaces the Ingress for `www` with a route. The Ingress's EndpointRecordSet
may disappear a moment before the route's appears. Without the delay, the records of `www` would be deleted and created
again, and another namespace could take the hostname in between.
"""

from dataclasses import dataclass, field
from typing import Final

from lib.kube.objects import ObjectKey

DELETION_DELAY_S: Final = 5


@dataclass(frozen=True, slots=True)
class DeletionDelay:
    """Timers that delay the deletion of records, with one timer for each hostname that has lost its last source.

    Attributes:
        awaiting_targets: For each EndpointRecordSet, the hostnames whose source has no address yet, and the monotonic
            time at which the source controller stops waiting for an address. The source controllers fill this in. A
            hostname's timer does not run while a source in the same namespace waits for that hostname's address.
    """

    delay_s: float
    awaiting_targets: dict[ObjectKey, dict[str, float]] = field(default_factory=dict)
    _started: dict[ObjectKey, float] = field(default_factory=dict)

    def remaining_s(self, hostname: ObjectKey, now: float, *, has_unread_source: bool) -> float:
        """Start or continue a hostname's timer, and return the seconds until the next check, or 0 if the delay is over.

        The timer stays reset while a source that has not been read yet may request the hostname. This matters after a
        restart, when reading all sources can take longer than the delay.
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
