"""`dns-api up` answers from its snapshots before its API server starts, unless they could be out of date."""

import asyncio
import re
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import dns.message
import dns.query
import dns.tsig
import dns.update
import pytest

from dns_api.standalone.up.install import install
from lib.base import system
from lib.kube.client import Client
from server.sources.hosted.cache import SnapshotCache
from tests.dns_api.cli.command import ROOT, Cli
from tests.product.product import EXAMPLE, READY, Product
from tests.product.run import Products
from tests.server.client import DnsClient
from tests.simulator.up import SimulatedUp
from tools.polling import TIMEOUT_S
from tools.ports import free_port

pytestmark = pytest.mark.slow

DOMAIN = "early.test"
OLD, NEW, INTERNAL = "192.0.2.1", "192.0.2.2", "10.0.0.1"
API_DELAY_S = 10.0


@dataclass
class Site:
    """An installation with the Zones `public` and `internal`, in two server groups."""

    up: SimulatedUp
    inside: DnsClient
    cli: Cli
    monkeypatch: pytest.MonkeyPatch

    def set_address(self, zone: str, address: str) -> None:
        self.cli.ok("record", "set", "www", "A", address, f"--zone={zone}")

    def answers(self) -> tuple[str | None, str | None]:
        return answer(self.up.dns), answer(self.inside)

    @contextmanager
    def starting(self) -> Iterator[None]:
        """Start the product, and run the block while its API server has no resources yet."""

        async def install_late(client: Client) -> None:
            await asyncio.sleep(API_DELAY_S)
            await install(client)

        self.monkeypatch.setattr("dns_api.standalone.up.run.install", install_late)
        self.up.launch()
        assert self.up.world.run_until(lambda: "API server" in self.up.banner, TIMEOUT_S)
        yield
        assert self.up.world.run_until(lambda: READY in self.up.banner, API_DELAY_S + TIMEOUT_S)


def answer(server: DnsClient) -> str | None:
    """Return the address of `www`, or None if nothing listens."""
    try:
        reply = server.query(f"www.{DOMAIN}", "A", tcp=True)
    except ConnectionRefusedError:
        return None
    return str(reply.answer[0][0])


@pytest.fixture
def site(products: Products, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    inside = DnsClient("127.0.0.1", free_port())
    with products.run("--server-group", f"internal={inside.host}:{inside.port}") as up:
        assert isinstance(up, SimulatedUp)
        site = Site(up, inside, Cli({"KUBECONFIG": str(up.kubeconfig)}), monkeypatch)
        site.cli.ok("zone", "create", DOMAIN, "--name=public", "--name-server=ns.example.net")
        site.cli.ok("zone", "create", DOMAIN, "--name=internal", "--server-group=internal")
        site.set_address("public", OLD)
        site.set_address("internal", INTERNAL)
        yield site


def test_every_group_answers_throughout_a_start_and_then_follows_changes(site: Site) -> None:
    site.up.stop()
    with site.starting():
        sockets = set(site.up.name_server.sockets.values())
        assert site.answers() == (OLD, INTERNAL)
        assert "manager" not in site.up.banner
    assert sockets <= set(site.up.name_server.sockets.values()), "binding again would drop queries"
    site.set_address("public", NEW)
    site.set_address("internal", NEW)
    assert site.answers() == (NEW, NEW)


@pytest.mark.parametrize(("end", "early"), [("kill", (None, None)), ("stop", (None, INTERNAL))])
def test_lagging_cache_is_not_served(site: Site, end: str, early: tuple[str | None, str | None]) -> None:
    site.up.stop()
    site.up.start()  # What the first run recorded matches the cache, and must not outlive this start.
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(SnapshotCache, "store", lambda *_: None)
        patch.setattr(SnapshotCache, "prune_pages", lambda *_: None)
        site.set_address("public", NEW)
        getattr(site.up, end)()
    with site.starting():
        assert site.answers() == early
    assert site.answers() == (NEW, INTERNAL)


def test_name_server_returns_whenever_it_is_killed(site: Site) -> None:
    site.up.stop()
    with site.starting():
        site.up.name_server.kill()
        site.up.world.sleep(1.0)
        assert site.answers() == (OLD, INTERNAL)
    site.up.name_server.kill()
    site.set_address("internal", NEW)
    assert site.answers() == (OLD, NEW)


def test_only_a_hung_name_server_is_replaced(site: Site) -> None:
    world, parent, child = site.up.world, site.up.process, site.up.name_server
    assert parent is not None
    for _ in range(3):  # A busy process answers late.
        child.is_paused = True
        world.sleep(55.0)
        child.is_paused = False
        world.sleep(1.0)

    # The machine is suspended while a ping is open, and the parent is the first to resume.
    child.is_paused = True
    world.sleep(15.0)
    parent.is_paused = True
    world.sleep(3600.0)
    parent.is_paused = False
    world.sleep(15.0)
    child.is_paused = False
    world.sleep(1.0)
    assert site.up.name_server is child

    child.is_paused = True
    world.sleep(75.0)
    assert site.up.name_server is not child
    site.set_address("internal", NEW)
    assert site.answers() == (OLD, NEW)


def test_name_server_gets_ten_minutes_to_load(site: Site) -> None:
    world, parent, first = site.up.world, site.up.process, site.up.name_server
    assert parent is not None
    first.kill()
    assert world.run_until(lambda: parent.children not in ([], [first]), TIMEOUT_S)
    loading = site.up.name_server
    loading.is_paused = True
    world.sleep(590.0)
    assert site.up.name_server is loading
    world.sleep(30.0)
    assert site.answers() == (OLD, INTERNAL)
    (failed_start,) = (each for each in world.log if each.message.startswith("Cannot restart"))
    world.log.remove(failed_start)


def test_name_server_that_hangs_at_the_start_does_not_delay_a_stop_for_ten_minutes(site: Site) -> None:
    world = site.up.world
    site.up.stop()
    with site.monkeypatch.context() as patches:
        patches.setattr("dns_api.standalone.up.dns.groups.GroupServers.start_early", lambda _: asyncio.Future())
        parent = site.up.launch()
        world.sleep(1.0)
    site.up.name_server.is_paused = True
    world.sleep(120.0)
    parent.send_signal(signal.SIGINT)
    assert world.run_until(lambda: parent.has_ended, 30.0)


def test_group_without_its_cache_waits_for_the_api_server(site: Site) -> None:
    site.up.stop()
    shutil.rmtree(site.up.data_dir / "snapshots-internal")
    with site.starting():
        assert site.answers() == (OLD, None)
    assert site.answers() == (OLD, INTERNAL)


def test_dynamic_updates_fail_until_the_gateway_has_started(site: Site) -> None:
    secret = re.findall(r'secret "(.*)"', site.cli.ok("key", "create", "dhcp", "--zone=internal"))[0]
    site.cli.ok("wait", "updatekey/dhcp", "--for=condition=Accepted")

    def send() -> str:
        update = dns.update.UpdateMessage(DOMAIN, keyring=dns.tsig.Key("dhcp.default", secret))
        update.add("laptop", 60, "A", NEW)
        with dns.query.make_socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
            dns.query.send_udp(sock, update, (site.inside.host, site.inside.port))
            # The name server has no key with which to sign its error.
            deadline = system.time() + TIMEOUT_S
            reply = dns.query.receive_udp(sock, expiration=deadline, keyring=False)[0]  # type: ignore[arg-type]  # no check
        return str(reply.rcode().name)

    site.up.stop()
    with site.starting():
        assert send() == "SERVFAIL"
    assert send() == "NOERROR"
    assert site.inside.query(f"laptop.{DOMAIN}", "A").answer


LAUNCHER = """
import sys
import dns.message, dns.query
from dns_api.cli.main import main

def probe(event, args):
    if event == "import" and args[0].startswith("controllers") and "controllers" not in sys.modules:
        reply = dns.query.tcp(dns.message.make_query("example.com", "A"), "127.0.0.1", 20, {port})
        print("addresses before the import:", len(reply.answer[0]), flush=True)

sys.addaudithook(probe)
main()
"""


@pytest.mark.real_process
def test_process_answers_before_it_imports_the_controllers(tmp_path: Path) -> None:
    product = Product(tmp_path, options=[EXAMPLE, "--console=off"])
    try:
        product.start()
        product.stop()
        product.entry = (sys.executable, "-c", LAUNCHER.format(port=product.dns.port))
        product.start()
        assert "addresses before the import: 2" in product.banner
        Cli({"KUBECONFIG": str(product.kubeconfig)}).ok("record", "add", "new.example.com", "A", NEW)
        assert product.dns.query("new.example.com", "A").answer
    finally:
        product.stop()
    assert product.logged_errors() == ""

    addresses = (f"--data-dir={product.data_dir}", f"--dns=127.0.0.1:{product.dns.port}")
    command = [*product.entry, "up", *addresses, "--mistake"]
    failed = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    assert (failed.returncode, "--mistake" in failed.stderr, "Traceback" in failed.stderr) == (2, True, False)
