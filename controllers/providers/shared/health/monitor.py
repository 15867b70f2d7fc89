"""Schedule all health checks of a manager, and track the state of each checked value.

Suppose that two RecordSets check 192.0.2.1 with the same request, one every 10 seconds and the other every 30. The
monitor sends one request every 10 seconds. Each RecordSet has a `Subscription` that counts results at the RecordSet's
own interval, and changes state when the RecordSet's own threshold is reached.
"""

import sys
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field, replace
from typing import Final

from controllers.api.routing import HealthCheck, HealthState
from controllers.probe.address import Address
from controllers.probe.client import TIMEOUT_S, NetworkDnsClient
from controllers.probe.delegation import AddressResolver, HostAddresses, system_resolvers
from controllers.providers.shared.gauges import UNHEALTHY_RECORD_SETS
from controllers.providers.shared.health.answer import LIMIT_REACHED
from controllers.providers.shared.health.check import Checker, Outcome, Result, Target
from controllers.providers.shared.health.networks import AllowedNetworks
from controllers.runtime.controller import Controller, Requeue
from controllers.runtime.metrics import HEALTH_CHECKS
from lib.base import system

DEFAULT_NAMESPACE_LIMIT: Final = 100
START_RATE_PER_S: Final = 100
"""About how many new targets get their first health check per second, so that a restart does not run all at once."""


@dataclass(frozen=True, slots=True)
class HealthConfig:
    """The operator's settings for health checks.

    Attributes:
        namespace_limit: How many distinct targets are checked for the RecordSets of one namespace.
        resolvers: The DNS resolvers for looking up CNAME targets. If empty, the system's resolvers are used.
        config_file: The file in which `dns-api up` has these settings, to name in messages. None in a cluster.
    """

    allowed: AllowedNetworks = field(default_factory=AllowedNetworks)
    namespace_limit: int = DEFAULT_NAMESPACE_LIMIT
    resolvers: tuple[Address, ...] = ()
    config_file: str | None = None


@dataclass(frozen=True, slots=True)
class Streak:
    """A run of consecutive health checks with the same outcome.

    `first_s` and `last_s` are the monotonic times at which the first and the latest of these checks started.
    """

    outcome: Outcome
    length: int
    first_s: float
    last_s: float

    def overlaps(self, other: Streak) -> bool:
        return max(self.first_s, other.first_s) <= min(self.last_s, other.last_s)


@dataclass(eq=False, slots=True)
class Subscription:
    """The health of one value of one RecordSet.

    Several RecordSets can share the checks of a target. Each has a separate subscription, because their intervals and
    thresholds can differ.

    Attributes:
        on_update: Called after each result, and when the monitor changes `state` for another reason.
        is_silent: Whether the value is Unhealthy because the server sent no response at all.
        streak: The latest run of equal outcomes, ignoring inconclusive results. None until this leader has a result,
            and after enough inconclusive results to make the value Unknown.
        inconclusive: The number of inconclusive results since the last conclusive result.
        due_s: The monotonic time at which this subscription is due for its next result.
    """

    namespace: str
    target: Target
    settings: HealthCheck
    on_update: Callable[[], None]
    state: HealthState = HealthState.PENDING
    message: str = ""
    is_silent: bool = False
    streak: Streak | None = None
    inconclusive: int = 0
    due_s: float = 0.0

    def observe(self, result: Result, started_s: float) -> None:
        """Apply the result of a check that started at the monotonic time `started_s`."""
        if result.outcome is Outcome.INCONCLUSIVE:
            self.inconclusive += 1
            if self.inconclusive >= self.settings.failure_threshold:
                self.streak = None
                self._enter(HealthState.UNKNOWN, result)
            return
        self.inconclusive = 0
        if self.streak is not None and self.streak.outcome is result.outcome:
            self.streak = replace(self.streak, length=self.streak.length + 1, last_s=started_s)
        else:
            self.streak = Streak(result.outcome, 1, started_s, started_s)
        state = _STATE_AFTER[result.outcome]
        if self.streak.length >= self._threshold(state):
            self._enter(state, result)

    def streak_of(self, outcome: Outcome) -> Streak | None:
        """Return the current run of checks with `outcome`, or None if the latest check had a different outcome."""
        if self.inconclusive or self.streak is None or self.streak.outcome is not outcome:
            return None
        return self.streak

    def _enter(self, state: HealthState, result: Result) -> None:
        # Keep the old message while the state stays the same. Otherwise, a server that fails with a different error
        # each time would cause a status write after every check.
        if (state, result.is_silent) != (self.state, self.is_silent):
            self.state, self.is_silent, self.message = state, result.is_silent, result.message

    def _threshold(self, state: HealthState) -> int:
        if state is HealthState.UNHEALTHY:
            return self.settings.failure_threshold
        if self.state in (HealthState.UNHEALTHY, HealthState.UNKNOWN):
            return self.settings.success_threshold
        # The state changes from Pending, Healthy or NotChecked to Healthy or NotChecked. The value may be served in all
        # of these states, so a single result is enough.
        return 1


_STATE_AFTER: Final = {
    Outcome.SUCCESS: HealthState.HEALTHY,
    Outcome.FAILURE: HealthState.UNHEALTHY,
    Outcome.DENIED: HealthState.NOT_CHECKED,
}


class HealthMonitor:
    """A poller that checks each distinct target once per interval, while `controller` runs."""

    def __init__(
        self,
        config: HealthConfig | None = None,
        check: Callable[[Target], Awaitable[Result]] | None = None,
        clock: Callable[[], float] = system.monotonic,
    ) -> None:
        self._config = config or HealthConfig()
        self._checker = Checker(self._config.allowed, self._resolve)
        self._check = check or self._checker.check
        self._clock = clock
        self._dns = NetworkDnsClient()
        self._subscriptions: dict[Target, dict[Subscription, None]] = {}  # in order of arrival
        self._targets_by_namespace: defaultdict[str, Counter[Target]] = defaultdict(Counter)
        self._over_limit: defaultdict[str, dict[Subscription, None]] = defaultdict(dict)  # in order of arrival
        # Do not limit the workers, because checks of servers that time out would occupy them and delay all other
        # checks. The limit on targets for each namespace already bounds the work.
        self.controller = Controller("health-check", self.poll, workers=sys.maxsize, stop_grace_s=0)

    @property
    def config_file(self) -> str | None:
        return self._config.config_file

    def subscribe(self, subscription: Subscription) -> None:
        """Start checking a subscription's target, without calling `on_update`.

        If the target is not allowed, or the namespace has reached its limit of targets, the state becomes NotChecked
        instead. A subscription over the limit starts when another target of the namespace is removed.
        """
        denial = self._checker.denial(subscription.target)
        if denial is not None:
            subscription.state, subscription.message = HealthState.NOT_CHECKED, denial.message
        elif not self._fits_namespace_limit(subscription):
            self._over_limit[subscription.namespace][subscription] = None
            message = f"{LIMIT_REACHED} {self._config.namespace_limit} checks"
            subscription.state, subscription.message = HealthState.NOT_CHECKED, message
        else:
            self._start(subscription)

    def unsubscribe(self, subscription: Subscription) -> None:
        namespace, target = subscription.namespace, subscription.target
        self._over_limit.get(namespace, {}).pop(subscription, None)
        if subscription not in self._subscriptions.get(target, ()):
            return
        del self._subscriptions[target][subscription]
        if not self._subscriptions[target]:
            del self._subscriptions[target]
        in_use = self._targets_by_namespace[namespace]
        in_use[target] -= 1
        if not in_use[target]:
            del in_use[target]
            self._start_over_limit(namespace)

    def clear(self) -> None:
        """Drop all subscriptions at the end of a leadership term.

        The next leader reads the last known health of each value from the ZoneUnits' status.
        """
        self._subscriptions.clear()
        self._targets_by_namespace.clear()
        self._over_limit.clear()
        UNHEALTHY_RECORD_SETS.clear()

    async def poll(self, target: Target) -> Requeue | None:
        """Check a target and update its subscriptions."""
        if target not in self._subscriptions:
            return None
        started_s = self._clock()
        result = await self._check(target)
        HEALTH_CHECKS.labels(result.outcome).inc()
        subscriptions = list(self._subscriptions.get(target, ()))
        if not subscriptions:
            return None

        interval_s = min(each.settings.interval_seconds for each in subscriptions)
        for each in subscriptions:
            # The target is checked at the shortest interval of all its subscriptions. Skip a subscription that is not
            # due yet, or it would reach its thresholds sooner than its own interval allows.
            if started_s + interval_s / 2 < each.due_s:
                continue
            each.due_s = started_s + each.settings.interval_seconds
            each.observe(result, started_s)
            each.on_update()
        return Requeue(max(started_s + interval_s - self._clock(), 0.0))

    def _fits_namespace_limit(self, subscription: Subscription) -> bool:
        in_use = self._targets_by_namespace[subscription.namespace]
        return subscription.target in in_use or len(in_use) < self._config.namespace_limit

    def _start(self, subscription: Subscription) -> None:
        target, interval_s = subscription.target, subscription.settings.interval_seconds
        others = self._subscriptions.setdefault(target, {})
        if subscription.state in (HealthState.PENDING, HealthState.NOT_CHECKED):
            # Start from the state that another RecordSet in the namespace has for this target. Otherwise, a new or
            # renamed RecordSet would send traffic to a server that is already known to be down.
            known = self._find_same_target(subscription)
            subscription.state = known.state if known else HealthState.PENDING
            subscription.message = known.message if known else ""
            subscription.is_silent = known is not None and known.is_silent
        spread_s = min(interval_s, len(self._subscriptions) / START_RATE_PER_S)
        self.controller.queue.add_after(target, interval_s if others else system.uniform(0, spread_s))
        others[subscription] = None
        self._targets_by_namespace[subscription.namespace][target] += 1

    def _find_same_target(self, subscription: Subscription) -> Subscription | None:
        """Return the oldest subscription that has the same target and namespace as `subscription`, if any.

        The new subscription copies its state. The state of another namespace is not trusted, because that tenant could
        choose an interval and thresholds that keep a value Unhealthy for hours.
        """
        namespace, target = subscription.namespace, subscription.target
        if target not in self._targets_by_namespace[namespace]:
            return None
        return next(each for each in self._subscriptions[target] if each.namespace == namespace)

    def _start_over_limit(self, namespace: str) -> None:
        for subscription in list(self._over_limit.get(namespace, ())):
            if self._fits_namespace_limit(subscription):
                del self._over_limit[namespace][subscription]
                self._start(subscription)
                subscription.on_update()

    async def _resolve(self, name: str) -> HostAddresses:
        resolver = AddressResolver(self._dns, self._config.resolvers or system_resolvers(), TIMEOUT_S)
        return await resolver.resolve(name)
