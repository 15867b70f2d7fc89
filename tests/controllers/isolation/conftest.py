"""One installation per module. Tests use separate domains to avoid interfering."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.conformance.harness import Harness, start_harness


@pytest.fixture(scope="module")
def harness(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Harness]:
    with start_harness(tmp_path_factory.mktemp("api")) as harness:
        yield harness
