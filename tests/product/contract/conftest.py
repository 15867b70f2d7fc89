"""A shared `dns-api up` process, seeded with objects that bypassed admission."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.product.contract import admission_bypass_cases
from tests.product.product import Product
from tests.product.run import run_product


@pytest.fixture(scope="package")
def product(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Product]:
    folder = tmp_path_factory.mktemp("contract")
    with run_product(folder, before=admission_bypass_cases.seed_objects) as product:
        yield product
    assert product.logged_errors() == ""
