"""Run the product in the simulator, as a process, or as the chart on a real control plane.

tests/isolation.py activates the simulator. DNS_API_KUBE_PROGRAMS selects the control plane.
"""

import os
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from unittest.mock import patch

import pytest

from dns_api.standalone.up.install import install
from lib.base import system
from lib.kube.client import Client
from lib.kube.transport import ClientConfig
from tests.cluster.installation import SETTINGS, Installation
from tests.cluster.product import ClusterProduct
from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.product.product import Product, Up
from tests.simulator.up import SimulatedUp
from tests.simulator.world import World, active_world
from tools.control_plane import binary_dir

type Before = Callable[[Client], Awaitable[None]]


@contextmanager
def run_product(
    folder: Path, *options: str, before: Before | None = None, chart_values: Sequence[str] = ()
) -> Iterator[Up]:
    """Run the product in `folder`. `before` writes objects before the controllers and admission start.

    On a real control plane, `chart_values` enables features that `dns-api up` has by default.
    """
    product: Up
    if (real := binary_dir()) is not None:
        installation = partial(Installation, settings=(*SETTINGS, *chart_values))
        product = ClusterProduct(folder, real, options=options, before=before, installation=installation)
    elif (world := active_world()) is not None:
        product = SimulatedUp(world, folder, options=options, name=str(folder))
    else:
        product = Product(folder, options=options)
    if before is not None and real is None:
        system.run(_write(product.data_dir, before))
    try:
        product.start()
        yield product
    finally:
        product.stop()


class Products:
    """Starts installations. Each fails its teardown if it has logged an error."""

    def __init__(self, folders: pytest.TempPathFactory) -> None:
        self._folders = folders

    @contextmanager
    def run(self, *options: str, before: Before | None = None, chart_values: Sequence[str] = ()) -> Iterator[Up]:
        """Run an installation until the block ends. The arguments are those of `run_product`."""
        folder = self._folders.mktemp("product")
        with run_product(folder, *options, before=before, chart_values=chart_values) as product:
            yield product
        assert not (errors := product.logged_errors()), errors


class SharedProducts(Products):
    """The installations that several tests use. Simulated and real tests never get the same one."""

    def __init__(self, folders: pytest.TempPathFactory, state_home: Path) -> None:
        super().__init__(folders)
        self._state_home = state_home
        self._shared: dict[tuple[str, World | None], Up] = {}
        self._stack = ExitStack()

    def get(self, name: str, *options: str, before: Before | None = None) -> Up:
        """Return the installation of that name, which runs from its first use until `close`."""
        key = name, active_world()
        if key not in self._shared:
            # The test that happens to start it must not discover it.
            with patch.dict(os.environ, XDG_STATE_HOME=str(self._state_home)):
                self._shared[key] = self._stack.enter_context(self.run(*options, before=before))
        return self._shared[key]

    def close(self) -> None:
        self._stack.close()


async def _write(data_dir: Path, before: Before) -> None:
    async with InsecureApiServer(data_dir) as api, Client(ClientConfig(api.url)) as client:
        await install(client)
        await before(client)
