"""Background checks of each hosted zone on each name server."""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.probe.client import DnsClient
from controllers.probe.round import Server
from controllers.providers.hosted.served.validate import ExpectedZone, find_problem
from controllers.providers.hosted.zoneunit.view import ManifestObject
from controllers.providers.shared.gauges import SERVED_ZONE_INVALID
from controllers.runtime.controller import Channel, Controller, Requeue
from lib.base import system
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import ServerState

MAX_ZONES_PER_S: Final = 2
"""With many zones, the interval grows so that the total cost stays the same."""
RECHECK_DIVISOR: Final = 6
"""A zone with a problem is checked this many times as often."""

type Expectations = Mapping[Server, ExpectedZone]


def build_expectations(manifest: ManifestObject | None, servers: Iterable[Server], ds: frozenset[str]) -> Expectations:
    """Return what to expect from the servers that claim to serve a manifest. The rollout status covers the others."""
    if manifest is None or manifest.spec.domain_name is None:
        return {}
    domain, is_signed = manifest.spec.domain_name, bool(manifest.spec.soa_signatures)
    serials = {}
    for report in manifest.servers:
        if report.state is ServerState.SERVING and report.digest == manifest.spec.digest:
            serials[report.name] = report.serial
    return {each: ExpectedZone(domain, is_signed, serials[each.name], ds) for each in servers if each.name in serials}


@dataclass(slots=True)
class _ZoneCheck:
    """`is_suspect` means that the last check found a problem, and `failure` that the last two did."""

    expectations: Expectations
    is_suspect: bool = False
    failure: ConditionResult | None = None


class ServedZoneMonitor:
    """A poller that publishes a zone's key on `changed` when its result changes. Without an interval, it is idle."""

    def __init__(self, client: DnsClient, wall_clock: Callable[[], datetime], interval_s: float | None) -> None:
        self._client = client
        self._wall_clock = wall_clock
        self._min_interval_s = interval_s
        self._zones: dict[ObjectKey, _ZoneCheck] = {}
        self.changed: Channel[ObjectKey] = Channel()
        self.controller = Controller("hosted-served-zone", self.check, workers=16, stop_grace_s=0)

    def expect(self, key: ObjectKey, expectations: Expectations) -> ConditionResult | None:
        """Set what the next check of a zone expects. Return the Programmed condition if the answers are wrong."""
        if self._min_interval_s is None:
            return None
        if key not in self._zones:
            self._zones[key] = _ZoneCheck(expectations)
            # A random delay keeps the zones from being checked all at once after a restart.
            self.controller.queue.add_after(key, self._interval_s() * system.uniform(0.5, 1))
        self._zones[key].expectations = expectations
        return self._zones[key].failure

    def forget(self, key: ObjectKey) -> None:
        self._zones.pop(key, None)
        SERVED_ZONE_INVALID.remove(key)

    async def check(self, key: ObjectKey) -> Requeue | None:
        """Query every address of every server, and update the zone's result and metric."""
        zone = self._zones.get(key)
        if zone is None:
            return None
        problems = await asyncio.gather(*(self._check_server(*each) for each in zone.expectations.items()))
        if self._zones.get(key) is not zone:  # The zone was deleted meanwhile.
            return None
        problem = next(filter(None, problems), None)

        # The zone can change between two queries, so a single wrong answer proves nothing.
        failure = None
        if problem is not None and zone.is_suspect:
            failure = condition_false(Reason.EXTERNAL_RESOURCE_MISMATCH, problem)
        zone.is_suspect = problem is not None
        SERVED_ZONE_INVALID.set(key, failure is not None)
        if failure != zone.failure:
            zone.failure = failure
            self.changed.publish(key)

        if zone.is_suspect:
            return Requeue(self._interval_s() / RECHECK_DIVISOR)
        return Requeue(self._interval_s())

    async def _check_server(self, server: Server, expected: ExpectedZone) -> str | None:
        for address in server.addresses:
            problem = await find_problem(self._client, address, expected, self._wall_clock().timestamp())
            if problem is not None:
                return (
                    f"Name server {server.name} ({address}) serves {expected.domain} incorrectly: {problem}. "
                    "Check the manager's clock and that server's logs."
                )
        return None

    def _interval_s(self) -> float:
        return max(self._min_interval_s or 0, len(self._zones) / MAX_ZONES_PER_S)
