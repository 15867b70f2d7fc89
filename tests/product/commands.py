"""Run a command or patch an object in a running product."""

import asyncio
from pathlib import Path
from typing import Any

from lib.kube.config import connect
from lib.kube.objects import ResourceRef
from tests.dns_api.cli.command import Cli, Result
from tests.product.product import Product, Up


async def run_cli(product: Up, *args: str | Path) -> Result:
    return await asyncio.to_thread(Cli({"KUBECONFIG": str(product.kubeconfig)}).run, *map(str, args))


def patch(product: Product, ref: ResourceRef, name: str, body: dict[str, Any], **options: Any) -> dict[str, Any]:
    async def send() -> dict[str, Any]:
        async with connect(product.kubeconfig) as client:
            return await client.patch_merge(ref, body, namespace="default", name=name, **options)

    return asyncio.run(send())
