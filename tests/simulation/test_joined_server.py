"""A name server on another machine that is cut off from `dns-api up`."""

from pathlib import Path

import pytest

from lib.kube.client import Client
from server.app import NameServer
from server.config import Address, ServerConfig
from server.credential import JOIN_VARIABLE, JoinCode
from tests.dns_api.cli.command import Cli
from tests.server.client import DnsClient
from tests.simulator.up import SimulatedUp
from tests.simulator.world import LOOPBACK, Process, simulate

NAME = "ns2.example.net"
EXPIRY_S = 80.0
"""The documented time within which a registration expires."""


async def run_joined_server(code: JoinCode, port: int, host: str = LOOPBACK) -> None:
    async with Client(code.client_config()) as client:
        server = NameServer(ServerConfig((Address(host, port),), name=code.name, client=client, register=True))
        await server.start()
        try:
            await server.failed
        finally:
            await server.stop()


@pytest.mark.slow
def test_cut_off_server_keeps_serving_and_is_reported_until_it_returns(tmp_path: Path) -> None:
    with simulate() as world:
        up = SimulatedUp(world, tmp_path)
        up.start()
        cli = Cli({"KUBECONFIG": str(up.kubeconfig)})

        def dns_api(*args: str) -> str:
            result = cli.run(*args)
            assert result.code == 0, result.stdout + result.stderr
            return result.stdout

        def is_reported() -> bool:
            return f"{NAME} is stale" in dns_api("get", "zones", "-o", "json")

        code = dns_api("name-server", "add", f"{NAME}={LOOPBACK}").split()[0].removeprefix(f"{JOIN_VARIABLE}=")
        joined = DnsClient(LOOPBACK, world.network.free_port())
        server = world.spawn(NAME, run_joined_server(JoinCode.decode(code), joined.port))
        world.sleep(5.0)
        dns_api("zone", "create", "example.test")

        with world.network.blocking(lambda each: {each.source.name, each.destination.name} == {NAME, up.name}):
            world.sleep(EXPIRY_S)
            dns_api("record", "add", "www.example.test", "A", "192.0.2.1")
            world.sleep(10.0)
            assert is_reported()
            assert "not connected, so it may serve old data" in cli.run("doctor").stdout
            assert joined.query("example.test", "SOA").answer
            assert not joined.query("www.example.test", "A").answer

        world.sleep(30.0)
        assert joined.query("www.example.test", "A").answer
        assert not is_reported()
        assert "NotConnected" not in dns_api("name-server", "list")
        server.kill()
        up.stop()


@pytest.mark.slow
def test_server_that_a_restore_locks_out_is_named_and_found_stale(tmp_path: Path) -> None:
    with simulate() as world:
        first, second = (SimulatedUp(world, tmp_path / name, name=name) for name in ("first", "second"))
        first.start()
        cli, backup, host = Cli({"KUBECONFIG": str(first.kubeconfig)}), str(tmp_path / "backup"), "127.0.0.2"

        def join(*arguments: str) -> Process:
            code = cli.ok(*arguments, stdin="y\n").split()[0].removeprefix(f"{JOIN_VARIABLE}=")
            server = world.spawn(NAME, run_joined_server(JoinCode.decode(code), 53, host))
            world.sleep(5.0)
            return server

        commands = [("doctor",), ("verify", "example.test"), ("trace", "www.example.test")]
        cli.ok("zone", "create", "example.test")
        server = join("name-server", "add", f"{NAME}={host}")
        cli.ok("record", "add", "www.example.test", "A", "192.0.2.1")
        cli.ok("backup", backup)
        assert "locked out" not in cli.run("restore", backup, "--dry-run").stderr
        first.stop()

        second.start()
        cli = Cli({"KUBECONFIG": str(second.kubeconfig)})
        warning = cli.run("restore", backup).stderr
        assert f"name server {NAME} is locked out" in warning
        cli.ok("record", "add", "new.example.test", "A", "192.0.2.2")
        for command in commands:
            result = cli.run(*command)
            assert (result.code, "serves stale data for example.test" in result.stdout) == (1, True), result

        server.kill()
        server = join(*warning.split("`")[1].split()[1:])
        for command in commands:
            cli.ok(*command)
        server.kill()
        assert "does not answer" in cli.run("trace", "www.example.test").stdout.splitlines()[-1]
        summary, problem = cli.run("verify", "example.test", "--differences").stdout.splitlines()
        assert (summary.endswith("2 failed"), "does not answer" in problem) == (True, True)
        second.stop()
