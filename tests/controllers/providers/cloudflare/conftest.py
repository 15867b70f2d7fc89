"""Fixtures for the Cloudflare provider tests."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.controllers.providers.cloudflare.harness import Harness


@pytest.fixture
async def env(tmp_path: Path) -> AsyncIterator[Harness]:
    async with Harness(tmp_path) as found:
        yield found
