"""Select which of a RecordSet's values to serve, allowing for failures of the manager's own network.

A failed check does not prove that the server is down. So a served value is removed only if the manager could reach
another value of the hostname while the served value failed. The exception is another value with the state NotChecked,
which counts as healthy without such proof.

Suppose that `www` has the primary 192.0.2.1 and the backup 192.0.2.2. If the primary times out while the backup passes
its checks, the backup is served. If both time out, the manager's network may be at fault, and the primary stays. So
values that fail or recover together never displace each other.
"""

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
    """The values of a RecordSet to serve, and the state and message to report for each value.

    Attributes:
        is_omitted: Whether the RecordSet publishes nothing, so that clients use the hostname's other address family.
    """

    served: tuple[str, ...]
    states: Mapping[str, tuple[HealthState, str]]
    is_omitted: bool = False


@dataclass(frozen=True, slots=True)
class OtherFamily:
    """The health checks of a hostname's A RecordSet when deciding about its AAAA RecordSet, or the reverse.

    `served` has the checks of that RecordSet's served values, and `primaries` has the checks of its primary values.
    """

    served: Collection[Subscription]
    primaries: Collection[Subscription]

    @property
    def healthy(self) -> list[Subscription]:
        """The checks of the served values that count as working, and so can take both families' traffic."""
        # A served backup counts even if the operator does not allow checking it, because it is served only after a
        # failover. An unchecked primary does not count, because it is often another address of the same failed server.
        backups = [check for check in self.served if check not in self.primaries]
        unchecked = [check for check in backups if check.state is HealthState.NOT_CHECKED]
        return [check for check in self.served if check.state is HealthState.HEALTHY] + unchecked


def select_values(policy: Policy, checks: Mapping[str, Subscription], previous: Collection[str]) -> Selection:
    """Select the values of a RecordSet to serve, given the health check of each value.

    `previous` has the values served so far, and is empty if none is known. A value in `previous` that fails its checks
    stays usable until another value passes checks during the same period, or has the state NotChecked.
    """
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
    """Return an empty selection if a RecordSet is down while the hostname's other address family works, or else None.

    Suppose that the server of `www` dies, and that `www A` has a backup but `www AAAA` has none. Clients prefer IPv6,
    so they would keep trying the dead server for as long as `www AAAA` answers.

    A RecordSet that `was_omitted` stays omitted until one of its own values is usable, even if the other family fails.
    """
    if any(check.state in _USABLE for check in checks.values()):
        return None
    healthy = other.healthy
    if not was_omitted:
        if not all(_is_confirmed_down(check, healthy) for check in checks.values()):
            return None
        # If no value responds at all, the manager may have lost only this address family, for example IPv4 when its NAT
        # gateway fails. That must not remove every A record. So in that case, omit the RecordSet only if a primary of
        # the other family has failed too.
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
    # A value that is not checked can never prove that the manager's network works. Such a value counts as healthy, so
    # accept the failure without proof.
    if any(other.state is HealthState.NOT_CHECKED for other in all_checks):
        return True
    # Require that another value passed checks during the same period in which this value failed. If it passed only
    # before or after, the manager's own network may have been down in between.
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
