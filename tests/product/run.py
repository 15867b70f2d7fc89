"""Runs the product for tests: `dns-api up`, or on a real control plane when DNS_API_KUBE_PROGRAMS names one's programs."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from kube.client import Client
from kube.transport import ClientConfig
from standalone.up.install import install
from tests.cluster.product import ClusterProduct
from tests.product.product import Product
from tests.standalone.insecure import InsecureApiServer
from tools.control_plane import binary_dir

Before = Callable[[Client], Awaitable[None]]


@contextmanager
def run_product(folder: Path, *options: str, before: Before | None = None) -> Iterator[Product]:
    """Run the product on a data directory below `folder`.

    `before` writes to an API on which everything is installed but admission, before anything of the product has run.
    """
    product: Product
    if (real := binary_dir()) is not None:
        product = ClusterProduct(folder, real, options=options, before=before)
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
