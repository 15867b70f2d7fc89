"""Background resolution of the alias targets outside the hosted zones, with a separate budget for each namespace."""

import asyncio
import sys
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from typing import Final
from weakref import WeakValueDictionary

from controllers.probe.address import Address
from controllers.probe.client import BoundedDnsClient, DnsClient
from controllers.probe.delegation import system_resolvers
from controllers.providers.hosted.alias.lookup import Lookups, resolve_target
from controllers.providers.hosted.config import Intervals
from controllers.runtime.controller import Controller, Requeue
from lib.kube.objects import ObjectKey

MAX_TARGETS_PER_LANE: Final = 8
"""The number of targets that a lane resolves at once. Each takes two queries."""


@dataclass(frozen=True, slots=True)
class ExternalTarget:
    """A name that the aliases of one namespace in one zone need. Empty `resolvers` selects the system resolvers."""

    zone: ObjectKey
    namespace: str
    name: str
    resolvers: tuple[Address, ...]


@dataclass(frozen=True)
class _Lane:
    """A queue of lookups. The process shares its query sockets fairly between the clients of different lanes."""

    client: BoundedDnsClient
    slots: asyncio.Semaphore = field(default_factory=lambda: asyncio.Semaphore(MAX_TARGETS_PER_LANE))


class TargetRefresher:
    """A cache of lookups that `controller` refreshes by TTL. It calls `notify` with the zone when a result changes.

    A target that does not answer occupies its slot for seconds. Each namespace therefore waits in its own lanes, across all
    zones: one for the targets that failed last time, and one for the others.
    """

    def __init__(self, client: DnsClient, notify: Callable[[ObjectKey], None], intervals: Intervals) -> None:
        self._client = client
        self._notify = notify
        self._intervals = intervals
        self._zones: dict[ObjectKey, dict[ExternalTarget, Lookups]] = {}
        self._lanes: WeakValueDictionary[tuple[str, bool], _Lane] = WeakValueDictionary()
        # The lanes limit the work. With a limit on workers, one namespace's waiting targets could take all of them.
        self.controller = Controller("hosted-alias", self._refresh, workers=sys.maxsize, stop_grace_s=0)

    def get(self, target: ExternalTarget) -> Lookups:
        """Return the latest result for a tracked target. It is empty until the first lookup ends."""
        return self._zones[target.zone][target]

    def track(self, zone: ObjectKey, targets: Collection[ExternalTarget]) -> None:
        """Set the targets of a zone, and start resolving the new ones."""
        known = self._zones.pop(zone, {})
        if targets:
            self._zones[zone] = {target: known.get(target, {}) for target in targets}
        for target in targets:
            if target not in known:
                self.controller.enqueue(target)

    async def _refresh(self, target: ExternalTarget) -> Requeue | None:
        lane = self._get_lane(target)
        async with lane.slots:
            if not self._is_tracked(target):
                return None
            lookups = await resolve_target(lane.client, target.resolvers or system_resolvers(), target.name)
        if not self._is_tracked(target):
            return None
        if lookups != self.get(target):
            self._zones[target.zone][target] = lookups
            self._notify(target.zone)
        ttl_s = min(self._intervals.max_alias_refresh_s, *(each.ttl_s for each in lookups.values()))
        return Requeue(max(ttl_s, self._intervals.min_alias_refresh_s))

    def _is_tracked(self, target: ExternalTarget) -> bool:
        return target in self._zones.get(target.zone, {})

    def _get_lane(self, target: ExternalTarget) -> _Lane:
        previous = self._zones.get(target.zone, {}).get(target, {})
        has_failed = any(each.error for each in previous.values())
        key = target.namespace, has_failed
        return self._lanes.get(key) or self._lanes.setdefault(key, _Lane(BoundedDnsClient(self._client)))
