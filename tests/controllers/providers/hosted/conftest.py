"""Fixtures for the hosted provider tests."""

from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

import pytest

from controllers.providers.hosted.config import Intervals
from tests.controllers.providers.hosted.harness import INTERVALS, Harness


@pytest.fixture
async def env(tmp_path: Path, intervals: Intervals) -> AsyncIterator[Harness]:
    harness = Harness(tmp_path)
    harness.config = replace(harness.config, intervals=intervals)
    async with harness:
        yield harness


@pytest.fixture
def intervals() -> Intervals:
    return INTERVALS
