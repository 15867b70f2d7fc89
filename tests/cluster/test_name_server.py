"""A secondary zone with the chart's permissions, and a name server outside the cluster."""

import asyncio
from functools import partial
from pathlib import Path

import pytest

from controllers.api.group import SECRETS
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from server.credential import JOIN_VARIABLE, JoinCode
from tests.cluster.installation import Installation
from tests.cluster.product import ClusterProduct
from tests.dns_api.cli.command import Cli
from tests.product.existing_zones import zone_text
from tests.product.server_process import run_server
from tests.server.transfer.daemon import KEY_LINE, Bind, Role
from tests.server.transfer.zone import wait_for_serial
from tests.support.name_servers import HOST
from tools.ports import free_port

DOMAIN = "copy.test"
SETTINGS = (
    "providers.hosted.enabled=true",
    f"manager.secrets.default={{{DOMAIN}-tsig}}",
)


async def read_secrets(code: JoinCode) -> None:
    async with Client(code.client_config()) as client:
        await client.list(SECRETS)


def test_outside_server_serves_a_secondary_zone(programs: Path, tmp_path: Path) -> None:
    product = ClusterProduct(tmp_path, programs, installation=partial(Installation, settings=SETTINGS))
    bind = Bind(tmp_path / "bind", Role(DOMAIN, secondary=free_port()), free_port())
    (key := tmp_path / "key").write_text(KEY_LINE)
    try:
        bind.start(zone_text(DOMAIN, 7))
        product.start()
        cli = Cli({"KUBECONFIG": str(product.kubeconfig)})
        source = ("--primary", f"{HOST}:{bind.port}", "--tsig-keys", str(key), "--name-server", "ns.example.net")
        assert "serial 7" in cli.ok("zone", "create", DOMAIN, *source)
        assert "manager.secrets.default" in cli.fails("zone", "create", "other.test", *source)

        printed = cli.ok("name-server", "add", "ns2.example.net=192.0.2.2", "--no-update-zones")
        text = printed.split()[0].removeprefix(f"{JOIN_VARIABLE}=")
        with run_server(tmp_path, "--join", text) as server:
            asyncio.run(wait_for_serial(server.dns.port, DOMAIN, 7))
        with pytest.raises(Forbidden):
            asyncio.run(read_secrets(JoinCode.decode(text)))
        assert "NotMonitored" in cli.ok("name-server", "list")
        assert cli.run("name-server", "delete", "ns2.example.net").code == 0
        assert "ns2" not in cli.ok("name-server", "list")
    finally:
        bind.stop()
        product.stop()
