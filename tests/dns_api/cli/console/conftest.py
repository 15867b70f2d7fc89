"""Fixtures for a separate `dns-api up`, so that its console does not watch the objects of other tests."""

import pytest

from tests.product.product import Up
from tests.product.run import SharedProducts


@pytest.fixture
def up(shared_products: SharedProducts) -> Up:
    return shared_products.get("console", "--console", "127.0.0.1:0")


@pytest.fixture
def url(up: Up) -> str:
    """The sign-in URL."""
    return next(line.split()[1] for line in up.banner.splitlines() if line.startswith("  console "))
