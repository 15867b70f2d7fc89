"""On a real control plane, these tests need an installation with the update gateway."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.product.product import Product
from tests.product.run import run_product
from tools.control_plane import binary_dir

if binary_dir():

    @pytest.fixture(scope="package")
    def product(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Product]:
        with run_product(tmp_path_factory.mktemp("product"), chart_values=["updateGateway.enabled=true"]) as product:
            yield product
        assert product.logged_errors() == ""
