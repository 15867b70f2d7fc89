"""The RFC 2136 and webhook providers in `dns-api up`, used from the command line as their guides describe."""

import asyncio
import json
import re
import socket
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import pytest
import yaml

from dns_api.operations.imports.external_dns.values import declared_objects
from tests.controllers.providers.rfc2136.servers import ALGORITHM, KEY_NAME, SECRET, Bind
from tests.controllers.providers.route53 import harness as route53
from tests.controllers.providers.webhook.services import FakeWebhook, Service
from tests.dns_api.cli.command import run_process
from tests.dns_api.cli.console.session import confirm, sign_in
from tests.product.availability.cloud import Cloud, serving_route53
from tests.product.existing_zones import Object, provider, serving, zone_class
from tests.product.product import Product
from tests.support.name_servers import HOST
from tests.support.objects import manifest
from tools.polling import poll_until

pytestmark = pytest.mark.real_process

REGISTRY = '"heritage=external-dns,external-dns/owner=prod,external-dns/resource=service/default/www"'


@dataclass(frozen=True)
class Installation:
    product: Product
    folder: Path
    bind: Bind
    aws: Cloud
    webhook: Service
    webhook_url: str

    def run(self, *args: str) -> str:
        result = run_process(*args, environment={"KUBECONFIG": str(self.product.kubeconfig)}, folder=self.folder)
        assert result.code == 0, result.stdout + result.stderr
        return result.stdout

    def apply(self, *manifests: Object) -> None:
        in_default = [{**each, "metadata": {**each["metadata"], "namespace": "default"}} for each in manifests]
        (self.folder / "manifests.yaml").write_text(yaml.safe_dump_all(in_default))
        self.run("apply", "-f", "manifests.yaml")

    def addresses(self, backend: Bind | Service, name: str) -> set[str]:
        return {
            text for owner, kind, _, text in backend.records(name.partition(".")[2]) if (owner, kind) == (name, "A")
        }


@pytest.fixture(scope="module")
def up(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Installation]:
    folder = tmp_path_factory.mktemp("existing")
    with ExitStack() as stack:
        bind, webhook, aws = Bind(folder / "bind"), FakeWebhook(folder, stack), stack.enter_context(serving_route53())
        stack.callback(bind.stop)
        url = stack.enter_context(serving(webhook))
        endpoints = [{"name": "main", "url": url, "namespaces": ["default"], "types": ["A", "TXT", "MX"]}]
        (folder / "endpoints.yaml").write_text(yaml.safe_dump(endpoints))
        (folder / "key").write_text(f"{ALGORITHM}:{KEY_NAME}:{SECRET}\n")
        patch = stack.enter_context(pytest.MonkeyPatch.context())
        for name, value in aws.environment.items():
            patch.setenv(name, value)
        flags = ["--route53", "--route53-change-check-seconds=0.1", "--health-check-networks=127.0.0.0/24"]
        flags += ["--webhook-endpoints", str(folder / "endpoints.yaml")]
        product = Product(folder, options=flags)
        stack.callback(product.stop)
        product.start()

        installation, server = Installation(product, folder, bind, aws, webhook, url), f"{HOST}:{bind.port}"
        tsig = {"keyName": KEY_NAME, "secretRef": {"name": "tsig", "key": "secret"}}
        identity = manifest("RFC2136Identity", "bind", {"server": server, "tsig": tsig})
        installation.apply(
            {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "tsig"}, "stringData": {"secret": SECRET}},
            identity | {"apiVersion": "rfc2136.dns.appthrust.io/v1alpha1"},
            zone_class("rfc2136", identityRef={"name": "bind"}, parameters={"nameServers": [server]}),
            zone_class("webhook", parameters={"endpoint": "main"}),
        )
        yield installation
    assert product.logged_errors() == ""


def test_one_ingress_is_published_to_a_hosted_zone_route53_and_bind(up: Installation) -> None:
    domain, name = route53.DOMAIN, f"shop.{route53.DOMAIN}"
    up.bind.add_zone(domain)
    zones = [
        manifest("Zone", each, {"domainName": domain, "zoneClassRef": {"name": each}, "provider": provider(each)})
        for each in ("hosted", "route53", "rfc2136")
    ]
    for each in zones:
        each["spec"]["sources"] = {"select": [{"kinds": ["Ingress"]}]}
    hosted = zone_class("hosted", parameters={"nameServers": [{"name": "ns.example.net"}]})
    up.apply(hosted, route53.identity(), route53.zone_class("route53"), *zones)
    up.run("wait", "zones", "hosted", "route53", "rfc2136")

    def all_answer(address: str) -> bool:
        served = {str(rdata) for rrset in up.product.dns.query(name, "A").answer for rdata in rrset}
        return [served, up.aws.addresses().get("shop", set()), up.addresses(up.bind, name)] == [{address}] * 3

    for address in ("192.0.2.1", "192.0.2.2"):
        metadata = {"name": "shop", "annotations": {"external-dns.kubernetes.io/target": address}}
        spec = {"rules": [{"host": name}]}
        up.apply({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec})
        poll_until(partial(all_answer, address), "the address at all three providers", 60)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["rfc2136", "webhook"])
def test_zone_is_migrated_imported_and_edited(up: Installation, kind: str) -> None:
    domain, server = f"{kind}.test", f"{HOST}:{up.bind.port}"
    backend = up.bind if kind == "rfc2136" else up.webhook
    holders = {backend, up.bind}  # BIND also acts as the name servers behind the webhook.
    for each in holders:
        each.add_zone(domain)
    for owner, rdtype, text in (
        ("www", "A", "192.0.2.1"),
        ("a-www", "TXT", REGISTRY),
        ("mail", "MX", "1 example.net."),
    ):
        for each in holders:
            each.set_records(domain, f"{owner}.{domain}", rdtype, 300, text)
    before = backend.records(domain)
    migrated = [f"--webhook-provider-url={up.webhook_url}", f"--domain-filter={domain}"]
    imported = ["--webhook", f"{domain}@{up.webhook_url}"]
    if kind == "rfc2136":
        key = {"tsig-keyname": KEY_NAME, "tsig-secret": SECRET, "tsig-secret-alg": ALGORITHM}
        settings = {"host": HOST, "port": up.bind.port, "zone": domain, **key}
        migrated = [f"--rfc2136-{name}={value}" for name, value in settings.items()]
        imported = ["--provider", kind, "--axfr", server, "--origin", domain, "--tsig-keys", "key"]

    def publish(address: str) -> None:
        metadata = {"name": kind, "annotations": {"external-dns.kubernetes.io/target": address}}
        spec = {"rules": [{"host": f"www.{domain}"}]}
        up.apply({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec})

    publish("192.0.2.1")
    migrate = ("migrate", "external-dns", "-n", "default", "--waive", "existing-zones")
    flags = ("--", f"--provider={kind}", "--source=ingress", "--txt-owner-id=prod", *migrated)
    assert "1 identical, 0 would be created, 0 would change" in up.run(*migrate, *flags)
    *_, generated, zone = declared_objects(yaml.safe_load(up.run(*migrate, "-o", "values", *flags)), "default")
    generated["metadata"]["name"] = zone["spec"]["zoneClassRef"]["name"] = class_name = f"{kind}-migrated"
    generated["spec"]["parameters"].pop("ownership", None)  # A snapshot would count as a write below.
    if kind == "rfc2136":
        generated["spec"]["identityRef"]["name"] = "bind"
        generated["spec"]["parameters"]["nameServers"] = [server]
    up.apply(generated, zone)
    up.run("wait", "zones", domain)
    up.run("wait", "recordsets")
    up.run("zone", "import", *imported, "--zone-class", class_name, "--apply", "--verify-server", server)
    assert backend.records(domain) == before, "adoption must not write"

    publish("192.0.2.2")
    poll_until(lambda: up.addresses(backend, f"www.{domain}") == {"192.0.2.2"}, "the new address", 60)
    up.run("record", "delete", f"mail.{domain}", "MX")
    assert not any(each[1] == "MX" for each in backend.records(domain))
    if kind == "rfc2136":
        up.run("verify", domain, "--server", server)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["rfc2136", "webhook"])
async def test_zone_is_connected_and_edited_in_the_console(up: Installation, kind: str) -> None:
    domain, backend = f"console-{kind}.test", up.bind if kind == "rfc2136" else up.webhook
    path = f"/zones/default/{domain}"
    backend.add_zone(domain)
    (url,) = re.findall(r"console +(http\S+)", up.product.banner)
    async with sign_in(url) as session:
        assert (await session.send("/zones/new", {"zone": domain, "class": kind}))[0] == 200
        await confirm(session, f"{path}/record", {"name": "www", "type": "A", "values": "192.0.2.7"})
        await asyncio.to_thread(poll_until, lambda: up.addresses(backend, f"www.{domain}") == {"192.0.2.7"}, "www")
        for page in ("", "/settings", "/delegation", "/history", "/keys", "/sources"):
            status, text = await session.send(path + page)
            assert status == 200, text


@pytest.mark.slow
def test_new_zone_with_health_checks_is_backed_up(up: Installation) -> None:
    up.bind.add_zone("health.test")
    up.run("zone", "create", "health.test", "--zone-class", "rfc2136")
    with socket.create_server(("127.0.0.11", 0)) as healthy:
        check = {"protocol": "TCP", "port": healthy.getsockname()[1], "intervalSeconds": 1, "failureThreshold": 1}
        spec: Object = {"zoneRef": {"name": "health.test"}, "provider": provider("rfc2136"), "name": "www", "type": "A"}
        spec |= {
            "ttl": 5,
            "a": {"addresses": ["127.0.0.11", "127.0.0.12"]},
            "options": {"routing": {"healthCheck": check}},
        }
        up.apply(manifest("RecordSet", "checked", spec))
        poll_until(lambda: up.addresses(up.bind, "www.health.test") == {"127.0.0.11"}, "only the healthy address", 60)
    up.run("plan", "-f", "manifests.yaml")
    up.run("backup", "backup.json")
    saved = json.loads((up.folder / "backup.json").read_text())["objects"]
    for kind, name in (("RFC2136Identity", "bind"), ("Secret", "tsig")):
        assert name in {each["metadata"]["name"] for each in saved[kind]}


@pytest.mark.slow
def test_import_connects_a_private_zone_in_a_namespace_without_classes(up: Installation) -> None:
    up.bind.add_zone("private.test")
    up.bind.set_records("private.test", "www.private.test", "A", 300, "192.0.2.1")
    source = ["--axfr", f"{HOST}:{up.bind.port}", "--origin", "private.test", "--tsig-keys", "key"]
    output = up.run("zone", "import", *source, "--provider", "rfc2136", "--apply", "-n", "dns-api-system")
    assert "changes are sent to" in output
    assert "1 matched, 0 failed" in output
