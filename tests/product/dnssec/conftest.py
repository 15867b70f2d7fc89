"""On a real control plane, these tests need an installation that can store keys."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

import pytest

from tests.cluster.installation import DNSSEC, SETTINGS, Installation
from tests.cluster.product import ClusterProduct
from tests.product.product import Product
from tools.control_plane import binary_dir

if programs := binary_dir():

    @pytest.fixture(scope="package")
    def product(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Product]:
        assert programs is not None
        installation = partial(Installation, settings=(*SETTINGS, DNSSEC))
        product = ClusterProduct(tmp_path_factory.mktemp("product"), programs, installation=installation)
        try:
            product.start()
            yield product
        finally:
            product.stop()
        assert product.logged_errors() == ""
