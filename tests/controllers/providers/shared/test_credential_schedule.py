"""Tests for deciding when the credential of an identity is checked again."""

from datetime import UTC, datetime
from unittest.mock import Mock

import pytest

from controllers.providers.shared.credential_schedule import CredentialSchedule
from lib.kube.objects import ObjectKey

KEY = ObjectKey("team", "identity")


def schedule_with(clock: Mock) -> CredentialSchedule[str]:
    return CredentialSchedule(Mock(now=clock, wall_clock=lambda: datetime(2030, 1, 1, tzinfo=UTC)))


def test_check_applies_only_to_the_credential_that_it_used() -> None:
    schedule = schedule_with(Mock(return_value=0))
    check = schedule.record(KEY, "old token", "valid", 0, 3600)
    assert (schedule.last(KEY, "old token"), schedule.last(KEY, "new token")) == (check, None)


@pytest.mark.parametrize(("age_s", "is_due"), [(59, False), (60, True)])
def test_recent_check_cannot_be_expired(age_s: int, is_due: bool) -> None:
    clock = Mock(return_value=100)
    schedule = schedule_with(clock)
    check = schedule.record(KEY, "token", "valid", 0, 3600)
    clock.return_value += age_s
    schedule.expire(KEY, min_age_s=60)
    assert schedule.is_due(check) is is_due
