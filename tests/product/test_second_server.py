"""A name server that was added with `dns-api name-server add`. tests/interop has the same across network namespaces."""

import asyncio
from pathlib import Path

import pytest

from server.credential import JOIN_VARIABLE
from tests.dns_api.cli.command import Cli
from tests.product.commands import run_cli
from tests.product.product import Up
from tests.product.server_process import run_server
from tools.control_plane import binary_dir
from tools.polling import poll_until

pytestmark = pytest.mark.real_process

NAME = "ns2.example.net"


@pytest.mark.skipif(binary_dir() is not None, reason="servers register only with `dns-api up`")
async def test_added_server_is_published_survives_an_outage_and_is_removed(own_product: Up, tmp_path: Path) -> None:
    async def dns_api(*args: str) -> str:
        result = await run_cli(own_product, *args)
        assert result.code == 0, result.stdout + result.stderr
        return result.stdout

    def name_servers(domain: str) -> set[str]:
        return {each.to_text() for each in own_product.dns.query(domain, "NS").answer[0]}

    await dns_api("zone", "create", "first.test")
    command = await dns_api("name-server", "add", f"{NAME}=127.0.0.1", "--update-zones")
    assert name_servers("first.test") == {"ns1.first.test.", f"{NAME}."}
    assert "NotConnected" in await dns_api("name-server", "list")
    assert "--rotate" in (await run_cli(own_product, "name-server", "add", f"{NAME}=127.0.0.1")).stderr

    with run_server(tmp_path, "--join", command.split()[0].removeprefix(f"{JOIN_VARIABLE}=")) as server:
        cli = Cli({"KUBECONFIG": str(own_product.kubeconfig)})
        await asyncio.to_thread(
            poll_until, lambda: "NotConnected" not in cli.run("name-server", "list").stdout, "registration"
        )
        await dns_api("zone", "create", "second.test")  # This waits for both servers.
        assert name_servers("second.test") == {"ns1.second.test.", f"{NAME}."}
        assert server.dns.query("second.test", "SOA").answer

        assert server.stop() == 0
        await asyncio.to_thread(own_product.stop)
        server.start()
        await asyncio.to_thread(poll_until, lambda: server.readiness()[0] == 200, "readiness")
        assert server.dns.query("second.test", "SOA").answer

        await asyncio.to_thread(own_product.start)
        await dns_api("name-server", "delete", NAME, "--update-zones")
        assert name_servers("first.test") == {"ns1.first.test."}
        assert NAME not in await dns_api("name-server", "list")
        await dns_api("zone", "create", "third.test")
        assert not server.dns.query("third.test", "SOA").answer
