"""Detection of name servers that have stopped loading a zone's snapshots."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from controllers.providers.hosted.zoneunit.snapshot import NO_REVISION

STALE_AFTER_S: Final = 5.0
STARTUP_S: Final = 60.0
"""The limit for an unready server that was never seen to serve the zone. It is probably starting."""


@dataclass(frozen=True, slots=True)
class StaleServers:
    """The sorted names of a zone's stale servers. `wait_s` is the time until another one may become stale."""

    live: tuple[str, ...] = ()
    unready: tuple[str, ...] = ()
    wait_s: float | None = None


class StaleServerTracker:
    """A server is stale once it has loaded nothing for STALE_AFTER_S, although a live server has a newer snapshot.

    The comparison is with other servers, so an outage or a slow load that affects all of them makes none stale.
    """

    def __init__(self) -> None:
        self._revisions: dict[str, int] = {}
        self._behind_since: dict[str, float] = {}

    def update(self, live: Mapping[str, int], unready: Mapping[str, int], now: float) -> StaleServers:
        """Record the revision that each server reports, and return the stale servers."""
        newest = max(live.values(), default=NO_REVISION)
        revisions: dict[str, int] = {}
        behind_since: dict[str, float] = {}
        for name, revision in {**unready, **live}.items():
            previous = self._revisions.get(name, NO_REVISION)
            # Other servers prune an outdated report. That must not restart the timer.
            revisions[name] = previous if revision == NO_REVISION else revision
            if revision < newest:
                behind_since[name] = now if revision > previous else self._behind_since.get(name, now)
        self._revisions, self._behind_since = revisions, behind_since

        stale, waits_s = [], []
        for name, since in sorted(behind_since.items()):
            is_starting = name not in live and revisions[name] == NO_REVISION
            remaining_s = since + (STARTUP_S if is_starting else STALE_AFTER_S) - now
            if remaining_s > 0:
                waits_s.append(remaining_s)
            else:
                stale.append(name)
        return StaleServers(
            live=tuple(name for name in stale if name in live),
            unready=tuple(name for name in stale if name not in live),
            wait_s=min(waits_s, default=None),
        )
