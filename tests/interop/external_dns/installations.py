"""The settings of real installations: external-dns fills the zones, and the trial must agree with it.

Route 53 is moto, Cloudflare is our fake, and one stand-in webhook takes the place of every other service. The workloads
are invented: each kind, with and without the annotations that the installation uses, on a public and an internal Gateway.
"""

import asyncio
import json
import os
import re
import signal
import subprocess
import urllib.request
from collections import Counter
from collections.abc import Iterator
from contextlib import AsyncExitStack, ExitStack
from dataclasses import dataclass, field
from itertools import cycle
from pathlib import Path
from typing import Any

import pytest
import yaml
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from moto.route53.models import route53_backends

from lib.kube.objects import Manifest
from tests.cluster.product import ClusterProduct
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.controllers.providers.cloudflare.harness import TOKEN
from tests.dns_api.cli.command import Cli
from tests.interop.external_dns import workloads as make
from tests.interop.external_dns.scenario import TIMEOUT_S, Cluster, install_source_crds, run_moto
from tests.support.data import read_yaml
from tests.support.name_servers import wait_for
from tests.support.objects import new_namespace
from tools.chart import CHART, NAMESPACE, helm
from tools.process import ManagedProcess

pytestmark = pytest.mark.real_process

INSTALLATIONS = read_yaml("external-dns-installations.yaml")
LEGACY, NEW = "external-dns.alpha.kubernetes.io/", "external-dns.kubernetes.io/"
PUBLIC, INTERNAL = "envoy-external", "envoy-internal"
PROTOCOLS = {"HTTPRoute": "HTTP", "GRPCRoute": "HTTP", "TLSRoute": "TLS", "TCPRoute": "TCP", "UDPRoute": "UDP"}
ANNOTATION_VALUES = {"controller": "dns-controller", "target": "edge.example.test", "ttl": "120", "exclude": "false"}
SERVICE_TTLS_S = {"unifi": 0, "adguard": 0, "ovh": 3600}
"""What the stand-in lists for a record without a TTL. Otherwise, it is 300."""
OTHER_FLAGS = {
    "names": "aws --regex-domain-filter=com$ --regex-domain-exclusion=^plain-d --txt-suffix=-x --txt-wildcard-replacement=any",
    "private": "aws --aws-zone-type=private --aws-prefer-cname --min-ttl=1m --ignore-ingress-tls-spec --label-filter=!x",
    "types": "aws --managed-record-types=A --managed-record-types=CNAME --managed-record-types=MX",
    "comment": "cloudflare --cloudflare-record-comment=k8s --exclude-target-net=10.0.0.0/8 --exclude-domains=plain.example.com",
    "networks": "pdns --target-net-filter=10.0.0.0/8 --service-type-filter=LoadBalancer --ingress-class=none",
}
"""Invented installations, for common flags that the real ones lack."""


def invent(name: str) -> Manifest:
    provider, *flags = OTHER_FLAGS[name].split()
    sources = ["service", "ingress", "crd", "gateway-httproute"]
    instance = {"provider": provider, "sources": sources, "flags": ["--policy=sync", *flags], "zones": [make.DOMAIN]}
    return {"id": name, "annotations": [], "instances": [instance | {"private_zone": None}]}


class StandIn:
    """A webhook that keeps records in memory. In the place of a DNS service with zones, it lists their NS records."""

    def __init__(self, instance: Manifest) -> None:
        self._domains = instance["zones"]
        self._ttl_s = SERVICE_TTLS_S.get(instance.get("service") or instance["provider"], 300)
        apexes = [] if instance["provider"] == "webhook" else self._domains
        self.records = [{"dnsName": each, "recordType": "NS", "targets": ["ns.example.test"]} for each in apexes]

    async def handle(self, request: web.BaseRequest) -> web.Response:
        body: Any = {}
        if request.path == "/adjustendpoints":
            body = await request.json()
        elif request.method == "POST":
            for each in (await request.json())["create"]:
                if any(f".{each['dnsName']}".endswith(f".{domain}") for domain in self._domains):
                    self.records.append({"recordTTL": self._ttl_s, **each, "labels": {}})
            return web.Response(status=204)
        elif request.path == "/records":
            body = self.records
        headers = {"Content-Type": "application/external.dns.webhook+json;version=1"}
        return web.Response(body=json.dumps(body).encode(), headers=headers)


def namespace_of(parent: str) -> str:
    return "lan" if parent == INTERNAL else "network"


def listeners(protocols: set[str], first_port: int) -> list[Manifest]:
    found = []
    for port, protocol in enumerate(sorted(protocols), first_port):
        tls = {"tls": {"mode": "Passthrough"}} if protocol == "TLS" else {}
        allowed = {"allowedRoutes": {"namespaces": {"from": "All"}}}
        found.append({"name": protocol.lower(), "port": port, "protocol": protocol, **allowed, **tls})
    return found


def infrastructure(public_address: str) -> Iterator[Manifest]:
    for name, address in ((PUBLIC, public_address), (INTERNAL, "10.0.0.1")):
        gateway = make.gateway(f"{namespace_of(name)}/{name}", address)
        gateway["spec"]["listeners"] = listeners(set(PROTOCOLS.values()), 80)
        gateway["spec"]["allowedListeners"] = {"namespaces": {"from": "All"}}
        yield make.with_metadata(gateway, labels={"gateway.example.com/traffic-policy": name.removeprefix("envoy-")})
    spec = {"parentRef": {"name": PUBLIC}, "listeners": listeners({"HTTP"}, 8080)}
    status = {"conditions": make.route("any", PUBLIC)["status"]["parents"][0]["conditions"]}
    status["listeners"] = [{"name": "http", "attachedRoutes": 2, "supportedKinds": [], **status}]
    yield make.build(make.GATEWAY_API, "ListenerSet", "network/extra", {}, spec=spec, status=status)
    yield make.istio_balancer("network/istio", public_address)
    yield make.istio_gateway("network/istio", "*")


def route(name: str, kind: str, *parents: str, parent_kind: str = "Gateway") -> Manifest:
    obj = make.route(name, *parents, kind=kind)
    for each in obj["spec"]["parentRefs"]:
        each.update(namespace=namespace_of(each["name"]), kind=parent_kind)
    if kind in ("TCPRoute", "UDPRoute"):
        (obj["metadata"]["annotations"][f"{LEGACY}hostname"],) = obj["spec"].pop("hostnames")
    return obj


def applications(prefix: str, address: str) -> Iterator[Manifest]:
    yield make.service(f"{prefix}-service", address)
    yield make.service(f"{prefix}-dual", "203.0.113.2", "2001:db8::2")
    yield make.ingress(f"blog/{prefix}-ingress", address, spec={"tls": [{"hosts": [make.hosts(f"{prefix}-tls")]}]})
    yield make.ingress(f"{prefix}-wildcard", address, spec={"rules": [{"host": make.hosts(f"*.{prefix}")}]})
    yield make.endpoint(f"{prefix}-endpoint", "A", "203.0.113.3")
    yield make.endpoint(f"external-dns/{prefix}-cname", "CNAME", make.ALB)
    yield make.endpoint(f"external-dns/{prefix}-mail", "MX", "10 mail.example.test")
    yield make.virtual_service(f"{prefix}-istio", "network/istio")
    yield from (route(f"{prefix}-{kind.lower()}", kind, PUBLIC) for kind in PROTOCOLS)
    yield route(f"{prefix}-internal", "HTTPRoute", INTERNAL)
    yield route(f"{prefix}-both", "HTTPRoute", PUBLIC, *([] if address == make.ALB else [INTERNAL]))
    yield route(f"{prefix}-set", "HTTPRoute", "extra", parent_kind="ListenerSet")


def annotation_prefix(installation: Manifest) -> str:
    return LEGACY if any(each.startswith(LEGACY) for each in installation["annotations"]) else NEW


def build_workloads(installation: Manifest) -> Iterator[Manifest]:
    """The objects have the same names in every installation, so that each replaces those of the last."""
    instances = installation["instances"]
    address = make.ALB if instances[0]["provider"] == "aws" else "203.0.113.1"
    keys = [*installation["annotations"], *re.findall(r"--annotation-filter=([\w./-]+)", str(instances))]
    marks = {
        key: ANNOTATION_VALUES.get(key.rpartition("/")[2], "true") for key in keys if not key.endswith("/hostname")
    }
    marked = list(applications("marked", address))
    for each in marked:
        each["metadata"]["annotations"] |= marks
    opted_out = [make.ingress("excluded", address, exclude="true"), make.ingress("other", address, controller="other")]
    domains = cycle(dict.fromkeys(zone for each in instances for zone in each["zones"]))
    yield from infrastructure(address)
    for each in (*applications("plain", address), *opted_out, *marked):
        yield json.loads(
            json.dumps(each).replace(make.DOMAIN, next(domains)).replace(LEGACY, annotation_prefix(installation))
        )


@dataclass
class Run:
    """The providers of one installation. `written` counts the names and types that external-dns has published."""

    cluster: Cluster
    installation: Manifest
    stack: AsyncExitStack
    cloudflare: FakeCloudflare
    written: Counter[tuple[str, str]] = field(default_factory=Counter)
    trial_flags: list[str] = field(default_factory=list)

    @property
    def environment(self) -> dict[str, str]:
        cloudflare = {"CF_API_TOKEN": TOKEN, "CLOUDFLARE_API_TOKEN": TOKEN, "CLOUDFLARE_BASE_URL": self.cloudflare.url}
        return {"KUBECONFIG": str(self.cluster.product.kubeconfig), **cloudflare}

    async def fill(self, instance: Manifest) -> None:
        name = f"external-dns-{instance.get('service', instance['provider'])}"
        if instance["provider"] == "aws":
            ids = [self.cluster.create_hosted_zone(each) for each in instance["zones"]]
            if instance["private_zone"] is not False:
                private = {
                    "VPC": {"VPCRegion": "us-east-1", "VPCId": "vpc-1"},
                    "HostedZoneConfig": {"PrivateZone": True},
                }
                ids += [self.cluster.create_hosted_zone(each, **private) for each in instance["zones"]]
            await self._deploy(name, instance, ids, "--provider=aws")
            zones = [self.cluster.records(each) for each in ids]
            found = [(host, each.split()[0]) for zone in zones for host in zone for each in zone[host]]
        elif instance["provider"] == "cloudflare":
            state = self.cloudflare.state
            state.add_token(TOKEN, account := state.add_account())
            ids = [state.add_zone(account, each, status="active") for each in instance["zones"]]
            await self._deploy(name, instance, ids, "--provider=cloudflare")
            found = list({(each["name"], each["type"]) for zone in ids for each in state.records[zone].values()})
        else:
            webhook = StandIn(instance)
            server = await self.stack.enter_async_context(RawTestServer(webhook.handle))
            url = f"--webhook-provider-url=http://127.0.0.1:{server.port}"
            self.trial_flags += [f"network/{name}", url]
            await self._deploy(name, instance, [], "--provider=webhook", url)
            found = [(each["dnsName"], each["recordType"]) for each in webhook.records]
        published = [each for each in found if each[1] not in ("TXT", "NS")]
        assert published, f"{name} has published nothing, so the comparison would be empty"
        self.written.update(published)

    async def _deploy(self, name: str, instance: Manifest, zone_ids: list[str], *provider: str) -> None:
        """Create the instance's Deployment, and run external-dns once in its place."""
        flags = [*instance["flags"], *(f"--source={each}" for each in instance["sources"])]
        variables = dict(zip(("ZONE_ID", "ZONE_ID_2"), zone_ids, strict=False))
        prefix = annotation_prefix(self.installation)
        image = f"registry.k8s.io/external-dns/external-dns:v{'0.21' if prefix == LEGACY else '0.24'}.0"
        args = [f"--provider={instance['provider']}", *flags]
        containers = [{"name": "main", "image": image, "args": args, "envFrom": [{"secretRef": {"name": name}}]}]
        if instance["provider"] == "webhook":
            containers.append({"name": "webhook", "image": f"example.test/{instance['service']}:1"})
        secret = make.build("v1", "Secret", f"network/{name}", {}, stringData=variables)
        self.cluster.apply(secret, make.deployment(f"network/{name}", *containers))

        expanded = [re.sub(r"\$\((\w+)\)", lambda found: variables[found[1]], each) for each in flags]
        local = ["--once", "--metrics-address=127.0.0.1:0", f"--annotation-prefix={prefix}"]
        command = [os.environ["DNS_API_EXTERNAL_DNS"], *provider, *expanded, *local]
        await asyncio.to_thread(subprocess.check_call, command, env=os.environ | self.environment, timeout=TIMEOUT_S)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with run_moto(), ExitStack() as stack:
        product = ClusterProduct(tmp_path_factory.mktemp("cluster"), Path(os.environ["DNS_API_KUBE_PROGRAMS"]))
        stack.callback(product.plane.stop)
        product.plane.start()
        cluster = Cluster(product)
        install_source_crds(cluster.kubectl)
        cluster.apply(*map(new_namespace, ("shop", "blog", "network", "lan", "external-dns")))
        yield cluster


@pytest.mark.parametrize("installation", [*INSTALLATIONS, *map(invent, OTHER_FLAGS)], ids=lambda each: each["id"])
async def test_values_publish_what_external_dns_does(cluster: Cluster, installation: Manifest, tmp_path: Path) -> None:
    route53_backends["123456789012"]["aws"].zones.clear()
    cluster.product.plane.request("DELETE", "/apis/apps/v1/namespaces/network/deployments")
    cluster.apply(*build_workloads(installation))
    async with AsyncExitStack() as stack:
        run = Run(cluster, installation, stack, await stack.enter_async_context(FakeCloudflare()))
        for each in installation["instances"]:
            await run.fill(each)
        command = ("migrate", "external-dns", "-o", "json", "--", *run.trial_flags)
        result = await asyncio.to_thread(Cli(run.environment).run, *command)
    assert result.code in (0, 3), result.stderr
    report = json.loads(result.stdout)
    rows = [each for each in report["results"] if each["type"]]
    print(installation["id"], dict(Counter(each["outcome"] for each in rows)), *report["warnings"])
    differences = [str(each) for each in rows if each["outcome"] != "identical"]
    assert not differences, "\n".join(differences)
    assert Counter((each["name"], each["type"]) for each in rows) == run.written
    assert not report["errors"]
    assert any("-set." in name for name, _ in run.written) == ("--gateway-listener-sets" in str(installation))

    (file := tmp_path / "values.yaml").write_text(yaml.safe_dump(report["values"]))
    rendered = helm("template", "dns-api", str(CHART), "-n", NAMESPACE, "-f", str(file))
    assert rendered.returncode == 0, rendered.stderr
    sidecars = sum(each["provider"] not in ("aws", "cloudflare") for each in installation["instances"])
    assert len(re.findall("image: (example.test|registry.k8s.io/external-dns)/", rendered.stdout)) == sidecars
    for each in report["values"]["providers"]["webhook"].get("endpoints", ()):
        if "--provider=pdns" in each["sidecar"].get("args", ()):
            check_sidecar_starts(each, tmp_path)


def check_sidecar_starts(endpoint: Manifest, folder: Path) -> None:
    """The provider for PowerDNS is the one that starts without reaching its service."""
    command = [os.environ["DNS_API_EXTERNAL_DNS"], *endpoint["sidecar"]["args"]]
    process = ManagedProcess(command, folder / "sidecar.log", {"EXTERNAL_DNS_PDNS_API_KEY": "key"})
    process.start()
    try:
        wait_for(lambda: urllib.request.urlopen(endpoint["url"]).close() is None, process)
    finally:
        process.stop(signal.SIGKILL)
