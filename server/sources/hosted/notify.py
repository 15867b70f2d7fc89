"""Relay of NOTIFY messages (RFC 1996) for hosted secondary zones.

The manager transfers these zones, but primaries notify the name servers. A server counts the messages in its entry of
the HostedZone's status, which is all that it may write.
"""

import asyncio
from collections.abc import Callable
from typing import Final

from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import SecondaryState
from server.protocol.address import NetworkSet

MIN_INTERVAL_S: Final = 1.0
"""The source address of a NOTIFY can be forged, so a zone causes at most one status write in this time."""


def is_from_primary(secondary: SecondaryState | None, client: str) -> bool:
    """Return whether a zone is a secondary of the server at `client` (RFC 1996 section 3.10)."""
    if secondary is None:
        return False
    try:
        return client in NetworkSet.parse(secondary.primaries)
    except ValueError:
        return False


class NotifyRelay:
    """A rate-limited count of NOTIFY messages per HostedZone. It calls `report` when a count has changed."""

    def __init__(self, report: Callable[[ObjectKey], None]) -> None:
        self._report = report
        self._counts: dict[ObjectKey, int] = {}
        self._pauses: dict[ObjectKey, asyncio.TimerHandle] = {}
        self._postponed: set[ObjectKey] = set()

    def count(self, key: ObjectKey) -> int | None:
        return self._counts.get(key)

    def record(self, key: ObjectKey) -> None:
        """Count a NOTIFY. One that arrives during the pause is counted afterwards, because it may announce more."""
        if key in self._pauses:
            self._postponed.add(key)
            return
        self._counts[key] = self._counts.get(key, 0) + 1
        self._pauses[key] = asyncio.get_running_loop().call_later(MIN_INTERVAL_S, self._end_pause, key)
        self._report(key)

    def forget(self, key: ObjectKey) -> None:
        self._counts.pop(key, None)
        self._postponed.discard(key)

    def close(self) -> None:
        for timer in self._pauses.values():
            timer.cancel()

    def _end_pause(self, key: ObjectKey) -> None:
        del self._pauses[key]
        if key in self._postponed:
            self._postponed.remove(key)
            self.record(key)
