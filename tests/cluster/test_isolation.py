"""The tests in `isolation.py` on kube-apiserver. Without memory limits, small amounts of bulk data are enough."""

from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import pytest

from tests.cluster.installation import DNSSEC, SETTINGS, Installation
from tests.cluster.isolation import *  # noqa: F403 - pytest collects the tests and their fixture from here
from tests.cluster.product import ClusterProduct
from tests.cluster.site import Api, Site
from tests.dns_api.standalone.kubectl.command import Command
from tools.chart import BIN


@pytest.fixture(scope="module")
def product(programs: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProduct]:
    installation = partial(Installation, settings=(*SETTINGS, DNSSEC, "people.aggregateClusterRoles=true"))
    made = ClusterProduct(tmp_path_factory.mktemp("isolation"), programs, installation=installation)
    try:
        made.start()
        yield made
    finally:
        made.stop()


@pytest.fixture(scope="module")
def site(product: ClusterProduct) -> Iterator[Site]:
    api = Api.as_administrator(Command(BIN / "kubectl", product.data_dir))
    with api.pool:
        yield Site(api, product.dns.host, product.dns.port)


@pytest.fixture(scope="module")
def is_full_size() -> bool:
    return False


@pytest.fixture
def restart_managers(product: ClusterProduct) -> Callable[[], None]:
    return partial(product.replace_manager, ("-m", "dns_api.cli.main"))
