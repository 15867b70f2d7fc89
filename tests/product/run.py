"""Run `dns-api up`, or the chart on a real control plane if DNS_API_KUBE_PROGRAMS is set."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from kube.client import Client
from kube.transport import ClientConfig
from standalone.up.install import install
from tests.cluster.installation import SETTINGS, Installation
from tests.cluster.product import ClusterProduct
from tests.product.product import Product
from tests.standalone.insecure import InsecureApiServer
from tools.control_plane import binary_dir

Before = Callable[[Client], Awaitable[None]]


@contextmanager
def run_product(
    folder: Path, *options: str, before: Before | None = None, chart_values: Sequence[str] = ()
) -> Iterator[Product]:
    """Run the product in `folder`. `before` writes objects before the controllers and admission start.

    On a real control plane, `chart_values` enables features that `dns-api up` has by default.
    """
    product: Product
    if (real := binary_dir()) is not None:
        installation = partial(Installation, settings=(*SETTINGS, *chart_values))
        product = ClusterProduct(folder, real, options=options, before=before, installation=installation)
    else:
        product = Product(folder, options=options)
        if before is not None:
            asyncio.run(_write(product.data_dir, before))
    try:
        product.start()
        yield product
    finally:
        product.stop()


async def _write(data_dir: Path, before: Before) -> None:
    async with InsecureApiServer(data_dir) as api, Client(ClientConfig(api.url)) as client:
        await install(client)
        await before(client)
