"""Tests for repeating a throttled request."""

from unittest.mock import AsyncMock

import pytest

from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.throttling import MAX_ATTEMPTS, MAX_WAIT_S, repeat_throttled


@pytest.mark.parametrize(
    ("retry_after_s", "outcome_unknown", "is_throttled", "attempts"),
    [
        (MAX_WAIT_S, False, True, MAX_ATTEMPTS),
        (MAX_WAIT_S + 1, False, True, 1),
        (0.0, True, True, 1),
        (0.0, False, False, 1),
    ],
    ids=["short wait", "long wait", "unknown outcome", "other error"],
)
async def test_only_a_briefly_throttled_request_is_repeated(
    retry_after_s: float, outcome_unknown: bool, is_throttled: bool, attempts: int
) -> None:
    error = ProviderError("Try again.")
    error.retry_after_s, error.outcome_unknown = retry_after_s, outcome_unknown
    send = AsyncMock(side_effect=error)
    with pytest.raises(ProviderError):
        await repeat_throttled(send, lambda _: is_throttled)
    assert send.call_count == attempts
