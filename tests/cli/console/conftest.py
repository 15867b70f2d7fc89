"""Fixtures for a separate `dns-api up`, so that its console does not watch the objects of other tests."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.cli.conftest import Up, run_up


@pytest.fixture(scope="package")
def up(tmp_path_factory: pytest.TempPathFactory, home: Path) -> Iterator[Up]:
    yield from run_up(tmp_path_factory, home)


@pytest.fixture
def url(up: Up) -> str:
    """The sign-in URL."""
    return next(line.split()[1] for line in up.process.stdout.seen if line.startswith("  console "))
