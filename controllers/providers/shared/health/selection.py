"""Which values to serve, given that a failed check can also be the fault of the manager's own network.

A served value leaves the answer only on evidence that the manager could reach another value while this one failed.
Without such evidence the answer stays as it is, so values that fail or recover together never displace each other.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Final

from controllers.api.routing import HealthState, Policy
from controllers.providers.shared.health.check import Outcome
from controllers.providers.shared.health.monitor import Subscription

_USABLE: Final = frozenset({HealthState.HEALTHY, HealthState.PENDING, HealthState.NOT_CHECKED})
_COUNTS_AS_HEALTHY: Final = frozenset({HealthState.HEALTHY, HealthState.NOT_CHECKED})


@dataclass(frozen=True, slots=True)
class Selection:
    """The values to serve, and the state and message to report for each value.

    Attributes:
        is_omitted: Nothing is served, so that clients use the hostname's other address family.
    """

    served: tuple[str, ...]
    states: Mapping[str, tuple[HealthState, str]]
    is_omitted: bool = False


@dataclass(frozen=True, slots=True)
class OtherFamily:
    """The checks of a hostname's A RecordSet as its AAAA RecordSet sees them, or the reverse."""

    served: Collection[Subscription]
    primaries: Collection[Subscription]

    @property
    def healthy(self) -> list[Subscription]:
        """The served values that can take the traffic of both families."""
        # A backup that may not be checked is served only after a failover, so the other family follows it. A primary that
        # may not be checked is no evidence: it is often another address of the same server.
        backups = [check for check in self.served if check not in self.primaries]
        unchecked = [check for check in backups if check.state is HealthState.NOT_CHECKED]
        return [check for check in self.served if check.state is HealthState.HEALTHY] + unchecked


def select_values(policy: Policy, checks: Mapping[str, Subscription], previous: Collection[str]) -> Selection:
    """Return the selection that follows the answer `previous`, which is empty at a cold start."""
    usable = {value for value, check in checks.items() if check.state in _USABLE}
    still_declared = {value for value in previous if value in checks}
    usable |= {value for value in still_declared if not _is_confirmed_down(checks[value], checks.values())}
    served = policy.select(checks.keys() - (usable or still_declared))

    has_healthy = any(check.state in _COUNTS_AS_HEALTHY for check in checks.values())
    states = {
        value: _reported_state(check, is_served=value in served, has_healthy=has_healthy)
        for value, check in checks.items()
    }
    return Selection(served, states)


def omit_dead_family(checks: Mapping[str, Subscription], other: OtherFamily, *, was_omitted: bool) -> Selection | None:
    """Return an empty selection if only the hostname's other address family works, and otherwise None.

    Suppose that the server of `www` dies, and that `www A` has a backup but `www AAAA` has none. Clients prefer IPv6, so
    they would keep trying the dead server for as long as `www AAAA` answers.
    """
    if any(check.state in _USABLE for check in checks.values()):
        return None
    healthy = other.healthy
    if not was_omitted:
        if not all(_is_confirmed_down(check, healthy) for check in checks.values()):
            return None
        # The manager can lose one family alone, for example with its NAT gateway. That must not remove every A record,
        # so silence counts only if a server has failed in the other family too.
        has_other_failed = any(check.state is HealthState.UNHEALTHY for check in other.primaries)
        if all(check.is_silent for check in checks.values()) and not has_other_failed:
            return None
    states = {
        value: _reported_state(check, is_served=False, has_healthy=bool(healthy)) for value, check in checks.items()
    }
    return Selection((), states, is_omitted=True)


def _is_confirmed_down(check: Subscription, all_checks: Collection[Subscription]) -> bool:
    failures = check.streak_of(Outcome.FAILURE)
    if check.state is not HealthState.UNHEALTHY or failures is None:
        return False
    # A value that may not be checked can never give evidence, and counts as healthy instead.
    if any(other.state is HealthState.NOT_CHECKED for other in all_checks):
        return True
    # Successes from before the failures, or from after them, also fit an outage of the manager's network.
    successes = (other.streak_of(Outcome.SUCCESS) for other in all_checks)
    return any(each is not None and each.overlaps(failures) for each in successes)


def _reported_state(check: Subscription, *, is_served: bool, has_healthy: bool) -> tuple[HealthState, str]:
    if check.state is not HealthState.UNHEALTHY:
        return check.state, check.message
    if has_healthy and is_served:
        return HealthState.UNKNOWN, f"{check.message}, which is not confirmed yet"
    if not has_healthy and check.is_silent:
        return HealthState.UNKNOWN, check.message
    return check.state, check.message
