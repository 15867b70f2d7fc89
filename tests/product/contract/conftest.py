"""A shared installation, seeded with objects that bypassed admission."""

import pytest

from tests.product.contract import admission_bypass_cases
from tests.product.product import Up
from tests.product.run import SharedProducts


@pytest.fixture(scope="module")
def product(shared_products: SharedProducts) -> Up:
    return shared_products.get("contract", before=admission_bypass_cases.seed_objects)
