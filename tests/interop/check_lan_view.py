"""The guides' Cloudflare Tunnel with a LAN view, as a client of CoreDNS and the blackbox exporter see it."""

import asyncio
import json
import socketserver
import subprocess
import threading
import urllib.request
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import dns.message
import dns.rcode
import dns.rrset
import pytest
import yaml

from bench import coredns
from controllers.apps.source.dns_endpoint import DNS_ENDPOINTS
from lib.base.timestamp import format_now
from lib.kube.objects import Manifest
from tests.controllers.apps.gateway_api import definition, definitions
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.controllers.providers.cloudflare.harness import TOKEN
from tests.dns_api.standalone.kubectl.command import Command
from tests.helm.chart import container
from tests.helm.documented import documented_views
from tests.helm.rbac_proxy import background_loop
from tests.interop.recipes import CLUSTER_SERVER, documented
from tests.product.product import Product
from tests.support.objects import new_namespace
from tools.chart import BIN, CHART, NAMESPACE, helm
from tools.polling import poll_until
from tools.ports import free_port

OLDEST, NEWEST = "v1.11.4", "v1.15.0"
HOST, DOMAIN, TUNNEL = "127.0.0.1", "example.com", "0a1b.cfargotunnel.com"
EXTERNAL, INTERNAL, INGRESS, VPN = "10.0.0.10", "10.0.0.11", "192.0.2.80", "203.0.113.9"
EDGE: Final = {"A": "198.51.100.1", "AAAA": "2001:db8::1"}
"""The addresses of Cloudflare's proxy."""
ANNOTATION: Final = "external-dns.kubernetes.io/"
GATEWAY_API: Final = "gateway.networking.k8s.io/v1"
TIMEOUT_S: Final = 90


class PublicDns(socketserver.UDPServer):
    """A public resolver. It answers from the records at Cloudflare, and notes the names that it is asked for."""

    def __init__(self, records: dict[str, Any]) -> None:
        super().__init__((HOST, 0), socketserver.BaseRequestHandler)
        self.records = records
        self.asked: set[str] = set()

    def finish_request(self, request: Any, client_address: Any) -> None:
        query = dns.message.from_wire(request[0])
        (question,) = query.question
        name, kind = question.name.to_text(omit_final_dot=True), question.rdtype.name
        self.asked.add(name)
        reply = dns.message.make_response(query, recursion_available=True)
        at_name = [each for each in list(self.records.values()) if each["name"] == name]
        if not at_name:
            reply.set_rcode(dns.rcode.NXDOMAIN)
        for each in at_name:
            if each["proxied"] and kind in EDGE:
                reply.answer.append(dns.rrset.from_text(question.name, 60, "IN", kind, EDGE[kind]))
            elif each["type"] == kind:
                reply.answer.append(dns.rrset.from_text(question.name, 60, "IN", kind, each["content"]))
        self.socket.sendto(reply.to_wire(), client_address)


@dataclass(frozen=True)
class Home:
    """The installation, with the fake of Cloudflare and the public DNS."""

    product: Product
    kubectl: Command
    cloudflare: FakeCloudflare
    public: PublicDns

    def apply(self, obj: Manifest, status: Manifest | None = None) -> None:
        self.kubectl.ok("apply", "--server-side", "-f", "-", stdin=json.dumps(obj))
        if status is not None:
            patch = ("--subresource=status", "--type=merge", "-p", json.dumps({"status": status}))
            self.kubectl.ok("patch", "-f", "-", *patch, stdin=json.dumps(obj))


def resource(api_version: str, kind: str, name: str, spec: Manifest, **annotations: str) -> Manifest:
    prefixed = {ANNOTATION + key: value for key, value in annotations.items()}
    metadata = {"namespace": "network", "name": name, "annotations": prefixed}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}


def balanced(address: str) -> Manifest:
    return {"loadBalancer": {"ingress": [{"ip": address}]}}


def add_applications(home: Home) -> None:
    """Add a public and an internal Gateway with a route each, and Ingresses."""
    listeners = {"gatewayClassName": "any", "listeners": [{"name": "http", "port": 80, "protocol": "HTTP"}]}
    accepted = {"type": "Accepted", "status": "True", "reason": "Accepted", "lastTransitionTime": format_now()}
    for name, address, application in (("external", EXTERNAL, "app"), ("internal", INTERNAL, "vault")):
        own_name = f"{name}.{DOMAIN}"
        home.apply(
            resource(GATEWAY_API, "Gateway", name, listeners, target=own_name), {"addresses": [{"value": address}]}
        )
        service = {"type": "LoadBalancer", "ports": [{"port": 80}]}
        home.apply(resource("v1", "Service", name, service, hostname=own_name), balanced(address))
        route = {"hostnames": [f"{application}.{DOMAIN}"], "parentRefs": [{"name": name}]}
        parents = [{"parentRef": {"name": name}, "conditions": [accepted]}]
        home.apply(resource(GATEWAY_API, "HTTPRoute", application, route), {"parents": parents})
    entries = [
        {"dnsName": f"{each}.{DOMAIN}", "recordType": "CNAME", "targets": [TUNNEL]} for each in ("external", "ssh")
    ]
    home.apply(resource(DNS_ENDPOINTS.api_version, "DNSEndpoint", "tunnel", {"endpoints": entries}))
    for name, class_name, host in (("shop", "external", "shop"), ("previews", "internal", "*.dev")):
        spec = {"ingressClassName": class_name, "rules": [{"host": f"{host}.{DOMAIN}"}]}
        ingress = resource("networking.k8s.io/v1", "Ingress", name, spec, target=TUNNEL)
        if host.startswith("*"):  # The guide's grant does not include wildcards.
            ingress["metadata"]["namespace"] = NAMESPACE
        home.apply(ingress, balanced(INGRESS))


def render_guide(folder: Path, zone_id: str) -> list[Manifest]:
    values = yaml.safe_load(documented_views())
    values["zones"][0]["domains"][0]["zoneID"] = zone_id
    (file := folder / "values.yaml").write_text(json.dumps(values))
    files = (f"--values={CHART}/values-cloudflare.yaml", f"--values={file}")
    done = helm("template", "dns-api", str(CHART), "-n", NAMESPACE, *files)
    assert done.returncode == 0, done.stderr
    return [each for each in yaml.load_all(done.stdout, Loader=yaml.CSafeLoader) if each]


@pytest.fixture(scope="module")
def home(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Home]:
    folder, cloudflare = tmp_path_factory.mktemp("home"), FakeCloudflare()
    account = cloudflare.state.add_account()
    cloudflare.state.add_token(TOKEN, account)
    zone_id = cloudflare.state.add_zone(account, DOMAIN)
    for name in (f"vpn.{DOMAIN}", f"old.dev.{DOMAIN}"):
        cloudflare.state.add_record(zone_id, type="A", name=name, content=VPN, ttl=60, proxied=False)
    for name in (DOMAIN, f"_acme-challenge.app.{DOMAIN}"):
        cloudflare.state.add_record(zone_id, type="TXT", name=name, content='"text"', ttl=60, proxied=False)
    manifests = render_guide(folder, zone_id)
    arguments = container(manifests, "manager")["args"]
    sources = [each.removesuffix("=true") for each in arguments if each.endswith("-source-enabled=true")]

    with ExitStack() as stack:
        loop = stack.enter_context(background_loop())
        asyncio.run_coroutine_threadsafe(cloudflare.__aenter__(), loop).result()
        stack.callback(lambda: asyncio.run_coroutine_threadsafe(cloudflare.__aexit__(), loop).result())
        public = stack.enter_context(PublicDns({}))
        threading.Thread(target=public.serve_forever, daemon=True).start()
        stack.callback(public.shutdown)
        product = Product(folder, options=("--cloudflare", f"--cloudflare-api-url={cloudflare.url}", *sources))
        stack.callback(product.stop)
        product.start()
        home = Home(product, Command(BIN / "kubectl", product.data_dir), cloudflare, public)

        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": NAMESPACE, "name": "cloudflare"}}
        for each in (*map(new_namespace, (NAMESPACE, "network")), *definitions(), definition(DNS_ENDPOINTS)):
            home.apply(each)
        home.apply(secret | {"stringData": {"token": TOKEN}})
        for kind in ("CloudflareIdentity", "ZoneClass", "Zone"):
            for each in manifests:
                if each["kind"] == kind:
                    home.apply(each)
        add_applications(home)

        def are_live() -> bool:
            endpoints = home.kubectl.json("get", "endpointrecordsets", "-A")["items"]
            return [each.get("status", {}).get("state") for each in endpoints] == ["Live"] * 7

        poll_until(are_live, "all sources to be live", TIMEOUT_S, interval_s=1)
        public.records = cloudflare.state.records[zone_id]
        yield home
        assert product.logged_errors() == ""


@contextmanager
def running(*command: str | Path) -> Iterator[None]:
    with subprocess.Popen(command) as process:
        try:
            yield
        finally:
            process.kill()


def dig(port: int, label: str, kind: str = "A") -> list[str] | str:
    """Return the answer's values, or the RCODE if it has none."""
    name = f"{label}.{DOMAIN}".removeprefix("@.")
    command = ("dig", f"@{HOST}", "-p", str(port), "+tries=1", "+time=10", "+yaml", name, kind)
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        return "no reply"
    reply = yaml.safe_load(done.stdout)[0]["message"]["response_message_data"]
    return [each.split()[-1] for each in reply.get("ANSWER_SECTION", ())] or str(reply["status"])


@contextmanager
def resolver(home: Home, version: str, folder: Path, view_port: int) -> Iterator[int]:
    """Run CoreDNS with the guide's block, and yield its port."""
    port, block = free_port(), documented("guides/cluster-dns.md", f"{DOMAIN}:53")
    for documented_text, local in (
        (f"{DOMAIN}:53 {{", f"{DOMAIN}:{port} {{\n    bind {HOST}"),
        (CLUSTER_SERVER, f"{HOST}:{view_port}"),
        ("1.1.1.1 9.9.9.9", f"{HOST}:{home.public.server_address[1]}"),
    ):
        assert documented_text in block
        block = block.replace(documented_text, local)
    (file := folder / "Corefile").write_text(block)
    with running(coredns.build(version), "-conf", file):
        poll_until(lambda: dig(port, "@", "SOA") != "no reply", "CoreDNS", TIMEOUT_S)
        yield port


@pytest.mark.parametrize("version", [OLDEST, NEWEST])
def test_client_gets_lan_addresses_and_public_answers(home: Home, version: str, tmp_path: Path) -> None:
    assert f"CoreDNS {OLDEST[1:]} or later" in (CHART.parent / "docs/guides/cluster-dns.md").read_text()
    expected: dict[Sequence[str], list[str] | str] = {
        ("app", "A"): [EXTERNAL],
        ("external", "A"): [EXTERNAL],
        ("shop", "A"): [INGRESS],
        ("vault", "A"): [INTERNAL],
        ("vpn", "A"): [VPN],
        ("ssh", "A"): [EDGE["A"]],
        ("_acme-challenge.app", "TXT"): ['"text"'],
        ("missing", "A"): "NXDOMAIN",
        # The guide's limits: NODATA and wildcards are final.
        ("app", "AAAA"): "NOERROR",
        ("vault", "AAAA"): "NOERROR",
        ("@", "TXT"): "NOERROR",
        ("dev", "A"): "NOERROR",
        ("old.dev", "A"): [INGRESS],
    }
    with resolver(home, version, tmp_path, home.product.dns.port) as port:
        assert {query: dig(port, *query) for query in expected} == expected
    assert home.public.asked == {f"{each}.{DOMAIN}" for each in ("vpn", "ssh", "_acme-challenge.app", "missing")}


def test_outage_of_the_view_sends_no_query_to_the_public_dns(home: Home, tmp_path: Path) -> None:
    with resolver(home, OLDEST, tmp_path, free_port()) as port:
        assert dig(port, "vault") == "SERVFAIL"
    assert f"vault.{DOMAIN}" not in home.public.asked


def test_cloudflare_gets_only_the_public_names(home: Home) -> None:
    proxied = {each["name"]: each["content"] for each in home.public.records.values() if each["proxied"]}
    through_tunnel = {f"{each}.{DOMAIN}": TUNNEL for each in ("external", "shop", "ssh")}
    assert proxied == through_tunnel | {f"app.{DOMAIN}": f"external.{DOMAIN}"}
    sent = str(home.cloudflare.bodies)
    assert "shop" in sent
    assert [each for each in ("vault", "internal", "*.dev", "10.0.0.", INGRESS) if each in sent] == []


def test_documented_probe_notices_a_wrong_address(home: Home, tmp_path: Path) -> None:
    (file := tmp_path / "blackbox.yaml").write_text(documented("guides/monitoring.md", "modules:"))
    (job,) = yaml.safe_load(documented("guides/monitoring.md", "scrape_configs:"))["scrape_configs"]
    address = f"{HOST}:{free_port()}"

    def probe(port: int, metric: str = "probe_success") -> str | None:
        url = f"http://{address}{job['metrics_path']}?module={job['params']['module'][0]}&target={HOST}:{port}"
        with suppress(OSError), urllib.request.urlopen(url) as response:
            return str(response.read().decode().partition(f"\n{metric} ")[2].split()[0])
        return None

    with running("prometheus-blackbox-exporter", f"--config.file={file}", f"--web.listen-address={address}"):
        poll_until(lambda: probe(home.product.dns.port) == "1", "a successful probe", TIMEOUT_S)
        assert probe(free_port()) == "0"
        serial = home.product.dns.query(DOMAIN, "SOA").answer[0][0].serial
        assert float(probe(home.product.dns.port, "probe_dns_serial") or 0) == serial
