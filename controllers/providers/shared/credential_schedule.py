"""Tracks the last credential check of each identity and when the next one is due."""

from collections.abc import Hashable
from dataclasses import dataclass
from datetime import timedelta
from typing import Final

from controllers.providers.shared.context import ControllerContext
from controllers.runtime.controller import Requeue
from lib.base.timestamp import format_time
from lib.kube.objects import ObjectKey

MIN_REQUEUE_S: Final = 0.05


@dataclass(slots=True)
class CredentialCheck[R]:
    """The result of checking an identity's credential, and the time of the next check.

    `checked_at` and `due` are monotonic seconds, for scheduling. `last_check_time` and `next_check_time` are the same
    moments in RFC 3339 format, for the identity's status.
    """

    inputs: Hashable
    result: R
    failures: int
    checked_at: float
    due: float | None
    last_check_time: str
    next_check_time: str | None


class CredentialSchedule[R]:
    """The last credential check of each identity, so that a reconcile need not call the DNS service every time.

    The methods take `inputs`, a value that identifies what was checked, such as the identity's UID and generation. A
    stored check applies only to the same `inputs`.
    """

    def __init__(self, context: ControllerContext) -> None:
        self._context = context
        self._checks: dict[ObjectKey, CredentialCheck[R]] = {}

    def last(self, key: ObjectKey, inputs: Hashable) -> CredentialCheck[R] | None:
        """Return the identity's last check, or None if the identity has not been checked with these `inputs`."""
        check = self._checks.get(key)
        return check if check is not None and check.inputs == inputs else None

    def is_due(self, check: CredentialCheck[R]) -> bool:
        return check.due is not None and check.due <= self._context.now()

    def record(
        self, key: ObjectKey, inputs: Hashable, result: R, failures: int, wait_s: float | None
    ) -> CredentialCheck[R]:
        """Store the result of a check, and schedule the next check in `wait_s` seconds.

        If `wait_s` is None, the identity is not checked again until its `inputs` change.
        """
        now, time = self._context.now(), self._context.wall_clock()
        due, next_time = None, None
        if wait_s is not None:
            due, next_time = now + wait_s, format_time(time + timedelta(seconds=wait_s))
        self._checks[key] = CredentialCheck(inputs, result, failures, now, due, format_time(time), next_time)
        return self._checks[key]

    def requeue(self, check: CredentialCheck[R]) -> Requeue | None:
        return Requeue(max(check.due - self._context.now(), MIN_REQUEUE_S)) if check.due is not None else None

    def expire(self, key: ObjectKey, min_age_s: float) -> None:
        """Make an identity's next check due now, unless the last check is less than `min_age_s` seconds old."""
        check, now = self._checks.get(key), self._context.now()
        if check is not None and now - check.checked_at >= min_age_s:
            check.due = now

    def forget(self, key: ObjectKey) -> None:
        self._checks.pop(key, None)
