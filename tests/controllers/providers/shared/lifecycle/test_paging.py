"""Tests for repeating a throttled page of a listing."""

from __future__ import annotations

from unittest.mock import AsyncMock

import pytest

from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.paging import MAX_PAGE_ATTEMPTS, MAX_PAGE_WAIT_S, repeat_throttled


@pytest.mark.parametrize(
    ("retry_after_s", "outcome_unknown", "attempts"),
    [(MAX_PAGE_WAIT_S, False, MAX_PAGE_ATTEMPTS), (MAX_PAGE_WAIT_S + 1, False, 1), (0.0, True, 1)],
    ids=["short wait", "long wait", "timeout"],
)
async def test_only_a_briefly_throttled_page_is_read_again(
    retry_after_s: float, outcome_unknown: bool, attempts: int
) -> None:
    error = ProviderError("Try again.")
    error.retry_after_s, error.outcome_unknown = retry_after_s, outcome_unknown
    read_page = AsyncMock(side_effect=error)
    with pytest.raises(ProviderError):
        await repeat_throttled(read_page, ProviderError)
    assert read_page.call_count == attempts
