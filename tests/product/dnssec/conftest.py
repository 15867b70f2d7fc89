"""On a real control plane, these tests need an installation that can store keys."""

from collections.abc import Iterator

import pytest

from tests.cluster.installation import DNSSEC
from tests.product.product import Up
from tests.product.run import SharedProducts
from tools.control_plane import binary_dir

if binary_dir():

    @pytest.fixture(scope="package")
    def product(shared_products: SharedProducts) -> Iterator[Up]:
        with shared_products.run(chart_values=[DNSSEC]) as product:
            yield product
