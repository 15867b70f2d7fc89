"""Tracks the last credential check of each identity and when the next one is due."""

from __future__ import annotations

from collections.abc import Hashable
from dataclasses import dataclass
from datetime import timedelta
from typing import Final, Generic, TypeVar

from controllers.providers.shared.context import ControllerContext
from controllers.runtime.controller import Requeue
from kube.objects import ObjectKey
from kube.timestamp import format_time

R = TypeVar("R")

MIN_REQUEUE_S: Final = 0.05


@dataclass(slots=True)
class CredentialCheck(Generic[R]):
    """A completed check. `checked_at` and `due` are monotonic seconds; the two times are RFC 3339, for the status."""

    inputs: Hashable
    result: R
    failures: int
    checked_at: float
    due: float | None
    last_check_time: str
    next_check_time: str | None


class CredentialSchedule(Generic[R]):
    """The last check per identity. `inputs` identifies the version of the identity and credential that was checked."""

    def __init__(self, context: ControllerContext) -> None:
        self._context = context
        self._checks: dict[ObjectKey, CredentialCheck[R]] = {}

    def last(self, key: ObjectKey, inputs: Hashable) -> CredentialCheck[R] | None:
        """Return the last check, or None if there is none for these inputs."""
        check = self._checks.get(key)
        return check if check is not None and check.inputs == inputs else None

    def is_due(self, check: CredentialCheck[R]) -> bool:
        return check.due is not None and check.due <= self._context.now()

    def record(
        self, key: ObjectKey, inputs: Hashable, result: R, failures: int, wait_s: float | None
    ) -> CredentialCheck[R]:
        """Store a result and schedule the next check in `wait_s` seconds. With None, only new inputs cause a check."""
        now, time = self._context.now(), self._context.wall_clock()
        due, next_time = None, None
        if wait_s is not None:
            due, next_time = now + wait_s, format_time(time + timedelta(seconds=wait_s))
        self._checks[key] = CredentialCheck(inputs, result, failures, now, due, format_time(time), next_time)
        return self._checks[key]

    def requeue(self, check: CredentialCheck[R]) -> Requeue | None:
        return Requeue(max(check.due - self._context.now(), MIN_REQUEUE_S)) if check.due is not None else None

    def expire(self, key: ObjectKey, min_age_s: float) -> None:
        """Make a check due now, unless the last one is less than `min_age_s` seconds old."""
        check, now = self._checks.get(key), self._context.now()
        if check is not None and now - check.checked_at >= min_age_s:
            check.due = now

    def forget(self, key: ObjectKey) -> None:
        self._checks.pop(key, None)
