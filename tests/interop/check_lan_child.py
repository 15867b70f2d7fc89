"""The guide's LAN zone below a domain at Cloudflare, behind Unbound and dnsmasq, under `dns-api up` and with the chart."""

import json
import os
import shlex
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import pytest
import yaml

from tests.cluster.installation import SERVER_SERVICE, ValuesInstallation, host_address
from tests.cluster.product import ClusterProduct
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare, serving_in_thread
from tests.controllers.providers.cloudflare.harness import TOKEN
from tests.dns_api.cli.command import Cli
from tests.dns_api.standalone.kubectl.command import Command
from tests.interop.forwarders import Network
from tests.interop.machines import TIMEOUT_S, Machine
from tests.interop.recipes import documented
from tests.product.product import Product
from tests.readme.shell import read_section
from tests.server.client import DnsClient
from tests.support.gateway_move import ingress, without
from tools.chart import BIN, CHART, NAMESPACE
from tools.control_plane import binary_dir
from tools.polling import poll_until
from tools.ports import free_port
from tools.process import ROOT

PARENT, CHILD, PUBLIC_NAME, LAN_NAME = "example.com", "home.example.com", "shop.example.com", "tv.home.example.com"
FOREIGN: Final = {("www.example.com", "203.0.113.8"), ("vpn.example.com", "203.0.113.9")}
PUBLIC_ADDRESS, OLD_LAN_ADDRESS, NEW_LAN_ADDRESS = "203.0.113.80", "192.168.1.80", "192.168.1.81"
DOCUMENTED_SERVER, UNBOUND, DNSMASQ = "192.168.1.53", "192.168.1.1", "192.168.1.2"
STRICT_UNBOUND: Final = "access-control: 192.168.1.0/24 allow\nprivate-address: 192.168.0.0/16\n"
ALERT_METRICS: Final = ("dns_api_unprogrammed_", "dns_api_change_guard_held_zones", "dns_api_orphaned_record_sets")


def resolver_settings(start: str) -> str:
    """Return a resolver's settings from the guide, with the zone and the name server of this check."""
    return documented("guides/cluster-dns.md", start).replace("home.arpa", CHILD).replace("10.0.0.53", host_address())


@dataclass(frozen=True)
class Home:
    """A domain at Cloudflare's fake, and a LAN with two resolver addresses."""

    cloudflare: FakeCloudflare
    zone_id: str
    network: Network
    metrics_port: int

    def options(self, metrics_flag: str) -> list[str]:
        metrics = f"{metrics_flag}=127.0.0.1:{self.metrics_port}"
        return ["--cloudflare", f"--cloudflare-api-url={self.cloudflare.url}", metrics]

    def cli(self, product: Product) -> Cli:
        account = {"CLOUDFLARE_API_TOKEN": TOKEN, "CLOUDFLARE_BASE_URL": self.cloudflare.url}
        return Cli({"KUBECONFIG": str(product.kubeconfig), **account})

    def alerts_are_quiet(self) -> bool:
        with urllib.request.urlopen(f"http://127.0.0.1:{self.metrics_port}/metrics") as response:
            samples = [each for each in response.read().decode().splitlines() if each.startswith(ALERT_METRICS)]
        return bool(samples) and all(float(each.split()[-1]) == 0 for each in samples)

    def check_journey(self, product: Product) -> None:
        """Publish a public and a LAN Ingress, and change the LAN address after a restart."""
        expose(product, PUBLIC_NAME, PUBLIC_ADDRESS)
        self.check_lan_name(product, OLD_LAN_ADDRESS)
        product.stop()
        product.start()
        self.check_lan_name(product, NEW_LAN_ADDRESS)
        assert product.logged_errors() == ""

        records = self.cloudflare.state.records[self.zone_id].values()
        published = {(each["name"], each["content"]) for each in records if each["type"] != "TXT"}
        assert published == FOREIGN | {(PUBLIC_NAME, PUBLIC_ADDRESS)}
        sent = str(self.cloudflare.bodies)
        assert PUBLIC_ADDRESS in sent
        assert [each for each in (CHILD, "192.168.", host_address()) if each in sent] == []

    def check_lan_name(self, product: Product, address: str) -> None:
        cli, network = self.cli(product), self.network
        expose(product, LAN_NAME, address)
        poll_until(lambda: network.machine.dig(host_address(), LAN_NAME) == [address], "the LAN address", TIMEOUT_S)
        cli.ok("wait", "ers")
        assert [each["status"]["state"] for each in cli.object("ers")["items"]] == ["Live", "Live"]
        poll_until(self.alerts_are_quiet, "the metrics of the alerts to be zero", TIMEOUT_S)
        findings = json.loads(cli.run("doctor", "-o", "json").stdout)["findings"]
        problems = [each for each in findings if each["result"] not in ("ok", "skipped")]
        # The control plane has no cert-manager, so doctor rightly reports the webhook's certificate.
        assert [each["message"] for each in problems if each["check"] != "webhook"] == []
        # Unbound has no uplink here, and denies the names of the fake's name servers. Neither must fail the trace.
        with (
            network.unbound(UNBOUND, STRICT_UNBOUND + resolver_settings("server:\n")),
            network.dnsmasq(DNSMASQ, "stop-dns-rebind\n" + resolver_settings("server=/home.arpa/")),
        ):
            for resolver in (UNBOUND, DNSMASQ):
                assert network.getent(resolver, LAN_NAME) == [address]
                cli.ok("trace", LAN_NAME, "--resolver", resolver)


def assign_address(kubectl: Command, kind: str, name: str, address: str) -> None:
    """Write the status of an Ingress or Service, as its controller would."""
    status = json.dumps({"status": {"loadBalancer": {"ingress": [{"ip": address}]}}})
    kubectl.ok("patch", kind, name, "--subresource=status", "--type=merge", "-p", status)


def expose(product: Product, hostname: str, address: str) -> None:
    kubectl = Command(BIN / "kubectl", product.data_dir)
    manifest = without(ingress({"name": hostname}, hostname), "status")
    kubectl.ok("apply", "--server-side", "-f", "-", stdin=json.dumps(manifest))
    assign_address(kubectl, "ingress", hostname, address)


@pytest.fixture
def home(tmp_path: Path) -> Iterator[Home]:
    machine = Machine(os.getpid(), tmp_path / "home")
    for address in (UNBOUND, DNSMASQ):
        machine.run(f"ip address replace {address}/32 dev lo")
    with serving_in_thread() as cloudflare:
        account = cloudflare.state.add_account()
        cloudflare.state.add_token(TOKEN, account)
        zone_id = cloudflare.state.add_zone(account, PARENT)
        for name, address in FOREIGN:
            cloudflare.state.add_record(zone_id, type="A", name=name, content=address, ttl=60, proxied=False)
        yield Home(cloudflare, zone_id, Network(machine, tmp_path), free_port())


class TestOutsideNamespace:
    __test__ = "DNS_API_HOST_ADDRESS" not in os.environ

    def test_all(self) -> None:
        subprocess.run(
            [ROOT / "tools/with-netns", sys.executable, "-m", "pytest", "--timeout=900", __file__], check=True
        )


class TestInNamespace:
    """The name server listens on the namespace's own address, which is private like the guide's."""

    __test__ = not TestOutsideNamespace.__test__

    def test_commands_under_up(self, home: Home, tmp_path: Path) -> None:
        section = read_section("docs/guides/delegation.md", "Add a LAN zone below a public domain")
        (create,) = (each for each in map(str.strip, section.splitlines()) if each.startswith("dns-api zone create"))
        product = Product(tmp_path, options=home.options("--http"))
        product.dns = DnsClient(host_address(), 53)
        with ExitStack() as stack:
            stack.callback(product.stop)
            product.start()
            cli = home.cli(product)
            cli.ok("zone", "import", "--cloudflare", PARENT, "--apply")
            cli.ok(*shlex.split(create.replace(DOCUMENTED_SERVER, host_address()))[1:])
            assert "private-network" in cli.ok("zone", "show", CHILD)
            home.check_journey(product)

    def test_chart_on_kube_apiserver(self, home: Home, tmp_path: Path) -> None:
        values = yaml.safe_load(documented("guides/delegation.md", "providers:"))
        public, lan = values["zones"]
        public["domains"][0]["zoneID"] = home.zone_id
        lan["address"] = host_address()
        (file := tmp_path / "my-values.yaml").write_text(json.dumps(values))

        class GuideInstallation(ValuesInstallation):
            def install(self) -> None:
                self.install_values(CHART / "values-hosted.yaml", CHART / "values-recommended.yaml", file)
                kubectl = self.kubectl.with_namespace(NAMESPACE)
                kubectl.ok("create", "secret", "generic", "cloudflare", f"--from-literal=token={TOKEN}")
                assign_address(kubectl, "service", SERVER_SERVICE, host_address())

        options = home.options("--metrics-listen")
        product = ClusterProduct(tmp_path, binary_dir() or BIN, options=options, installation=GuideInstallation)
        product.dns = DnsClient("127.0.0.1", 53)  # The harness also listens on this port of the namespace's address.
        with ExitStack() as stack:
            stack.callback(product.stop)
            product.start()
            cli = home.cli(product).in_namespace(NAMESPACE)
            cli.ok("wait", "zones")
            assert "private-network" in cli.ok("zone", "show", CHILD)
            home.check_journey(product)
