"""A health monitor whose checks are scripted and run on demand."""

from types import SimpleNamespace
from typing import Any, cast

from controllers.providers.shared.health.check import SUCCESS, Outcome, Result, Target
from controllers.providers.shared.health.monitor import HealthConfig, HealthMonitor
from controllers.providers.shared.health.networks import AllowedNetworks

REFUSED = Result(Outcome.FAILURE, "connection refused")
CHECK = {"protocol": "HTTP"}


class FakeChecks:
    """`down` has the values that fail with `failure`, and `checked` lists the value of every check that ran."""

    def __init__(self, limit: int = 100) -> None:
        self.down: set[str] = set()
        self.failure = REFUSED
        self.checked: list[str] = []
        self.now = 0.0
        self._queued: dict[Target, float] = {}
        config = HealthConfig(AllowedNetworks.parse(["192.0.2.0/24", "203.0.113.0/24", "2001:db8::/32"]), limit)
        self.monitor = HealthMonitor(config, self._check, lambda: self.now)
        self.monitor.controller = cast("Any", SimpleNamespace(queue=SimpleNamespace(add_after=self._queued.setdefault)))

    def run(self, rounds: int = 1, step_s: float = 10) -> None:
        """Poll every queued target, `rounds` times."""
        for _ in range(rounds):
            self.now += step_s
            for target in list(self._queued):
                try:
                    self.monitor.poll(target).send(None)  # The scripted check never suspends.
                except StopIteration as stop:
                    if stop.value is None:
                        del self._queued[target]

    async def _check(self, target: Target) -> Result:
        self.checked.append(target.value)
        return self.failure if target.value in self.down else SUCCESS
