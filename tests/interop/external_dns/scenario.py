"""external-dns and the dns-api chart on one kube-apiserver, with moto as Route 53."""

import json
import os
import re
import subprocess
import time
import uuid
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import boto3
import pytest
import yaml
from moto.route53.models import Route53Backend
from moto.server import ThreadedMotoServer

from controllers.api.switches import source_switch
from controllers.apps.registry import SOURCES as OUR_SOURCES
from dns_api.operations.imports.external_dns.values import declared_objects
from dns_api.standalone.up.config import SYSTEM_NAMESPACE
from lib.kube.objects import Manifest
from tests.cluster.installation import SETTINGS, Installation
from tests.cluster.product import ClusterProduct
from tests.controllers.providers.route53 import harness as route53
from tests.dns_api.standalone.kubectl.command import Command
from tests.interop.external_dns.workloads import (
    CHANGED,
    DIFFERENT,
    DOMAIN,
    NAMESPACES,
    ROUTED,
    SAME,
    hosts,
    own_host,
    service,
    traefik,
    with_metadata,
)
from tests.support.objects import new_namespace
from tools.chart import BIN
from tools.control_plane import ControlPlane
from tools.process import ROOT

GUIDE = (ROOT / "docs/guides/migrate-from-external-dns.md").read_text()
SOURCE_REFERENCE = (ROOT / "docs/reference/sources.md").read_text()
SOURCES = (
    "service",
    "ingress",
    "gateway-httproute",
    "gateway-grpcroute",
    "gateway-tlsroute",
    "crd",
    "traefik-proxy",
    "istio-gateway",
    "istio-virtualservice",
)
COMMON_FLAGS = ("--policy=sync", "--annotation-prefix=external-dns.alpha.kubernetes.io/")
ROUTING_FIELDS = ("SetIdentifier", "Weight", "Failover", "Region", "GeoLocation", "MultiValueAnswer", "HealthCheckId")
OWNERSHIP_LABELS = ("_dnsweaver-state", "_dw-p.")
TIMEOUT_S = 240

type Records = dict[str, set[str]]


def code_blocks(language: str) -> list[str]:
    return re.findall(f"```{language}\n(.*?)```", GUIDE, re.DOTALL)


def wait_until_equal(read: Callable[[], object], expected: object) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while (found := read()) != expected and time.monotonic() < deadline:
        time.sleep(1)
    assert found == expected, found ^ expected if isinstance(found, set) and isinstance(expected, set) else found


def install_source_crds(kubectl: Command) -> None:
    result = kubectl.run("apply", "--server-side", "--force-conflicts", "-f", os.environ["DNS_API_SOURCE_CRDS"])
    assert result.code == 0, result
    kubectl.ok("wait", "--for=condition=Established", "crd", "--all", "--timeout=60s")


class SourcesInstallation(Installation):
    """The chart with the sources that external-dns has by default, and their upstream CRDs."""

    def __init__(self, plane: ControlPlane) -> None:
        names = [each.name for each in OUR_SOURCES if each.name not in ("clusterip", "node")]
        sources = (f"{source_switch(each).chart_value}=true" for each in names)
        super().__init__(plane, (*SETTINGS, *sources, "endpoint.istioNamespaces={dns}"))

    def install(self) -> None:
        super().install()
        install_source_crds(self.kubectl)


class Cluster:
    def __init__(self, product: ClusterProduct) -> None:
        self.product = product
        self.kubectl = Command(BIN / "kubectl", product.data_dir)
        self.aws = boto3.Session().client("route53", region_name="us-east-1")

    def send(self, manifests: Iterable[Manifest], *arguments: str) -> None:
        items = {"apiVersion": "v1", "kind": "List", "items": list(manifests)}
        result = self.kubectl.run(*arguments, "-f", "-", stdin=json.dumps(items))
        assert result.code == 0, result.stderr

    def apply(self, *manifests: Manifest) -> None:
        self.send(
            ({key: each[key] for key in each.keys() - {"status"}} for each in manifests),
            "apply",
            "--server-side",
            "--force-conflicts",
        )
        self.set_status(*manifests)

    def set_status(self, *manifests: Manifest) -> None:
        flags = ("--server-side", "--force-conflicts", "--subresource=status", "--field-manager=status")
        if items := [with_metadata(each, annotations={}) for each in manifests if each.get("status")]:
            self.send(items, "apply", *flags)

    def create_hosted_zone(self, domain: str = DOMAIN, **settings: Any) -> str:
        created = self.aws.create_hosted_zone(Name=domain, CallerReference=str(uuid.uuid4()), **settings)
        return created["HostedZone"]["Id"].rpartition("/")[2]

    def run_external_dns(self, domain: str = DOMAIN, sources: Iterable[str] = SOURCES) -> str:
        """Let external-dns fill a new hosted zone, and return the zone's ID."""
        zone_id = self.create_hosted_zone(domain)
        flags = ["--once", "--provider=aws", f"--zone-id-filter={zone_id}", f"--kubeconfig={self.product.kubeconfig}"]
        command = [os.environ["DNS_API_EXTERNAL_DNS"], *COMMON_FLAGS, *flags, *(f"--source={each}" for each in sources)]
        done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        assert done.returncode == 0, done.stderr
        return zone_id

    def records(self, zone_id: str, *, registry: bool = False) -> Records:
        """Return either the workloads' record sets or the TXT registry, by name."""
        found: Records = {}
        for page in self.aws.get_paginator("list_resource_record_sets").paginate(HostedZoneId=zone_id):
            for each in page["ResourceRecordSets"]:
                if alias := each.get("AliasTarget"):
                    data = f"{alias['DNSName'].rstrip('.')} {alias['HostedZoneId']} {alias['EvaluateTargetHealth']}"
                    data = data.replace(zone_id, "same-zone")
                else:
                    data = " ".join(
                        [str(each["TTL"]), *sorted(value["Value"].rstrip(".") for value in each["ResourceRecords"])]
                    )
                data += "".join(f" {field}={value}" for field, value in sorted(each.items()) if field in ROUTING_FIELDS)
                is_bookkeeping = each["Type"] in {"SOA", "NS"} or each["Name"].startswith(OWNERSHIP_LABELS)
                if not is_bookkeeping and ("heritage=external-dns" in data) == registry:
                    found.setdefault(each["Name"].rstrip(".").replace("\\052", "*"), set()).add(
                        f"{each['Type']} {data}"
                    )
        return found

    def record_sets(self) -> list[Manifest]:
        return list(self.product.plane.request("GET", "/apis/dns.appthrust.io/v1alpha1/recordsets")["items"])

    def wait_until_managed(self, records: Records) -> None:
        """Wait until there is exactly one RecordSet for each record set, and all of them are programmed."""

        def states() -> set[tuple[str, ...]]:
            return {
                (hosts(each["spec"]["name"]).removeprefix("@."), each["spec"]["type"], condition["reason"])
                for each in self.record_sets()
                for condition in each.get("status", {}).get("conditions", ())
                if condition["type"] == "Programmed"
                and condition["observedGeneration"] == each["metadata"]["generation"]
            }

        wait_until_equal(states, {(name, each.split()[0], "Programmed") for name in records for each in records[name]})

    def shell(self, script: str) -> None:
        own = {
            "PATH": f"{BIN}:{os.environ['PATH']}",
            "KUBECONFIG": str(self.product.kubeconfig),
            "HOME": str(self.product.data_dir),
        }
        subprocess.run(
            ["sh", "-ec", script], cwd=self.product.data_dir, env=os.environ | own, stderr=subprocess.STDOUT, check=True
        )


@contextmanager
def run_moto() -> Iterator[dict[str, list[set[str]]]]:
    """Record each hosted zone's names after every batch. Also normalize names, which Route 53 does and moto does not."""
    names: dict[str, list[set[str]]] = {}
    original = Route53Backend.change_resource_record_sets

    def change(backend: Route53Backend, zone_id: str, changes: list[dict[str, Any]]) -> None:
        for each in changes:
            each["ResourceRecordSet"]["Name"] = each["ResourceRecordSet"]["Name"].lower().replace("*", "\\052")
        original(backend, zone_id, changes)
        rrsets = backend.get_hosted_zone(zone_id).rrsets
        names.setdefault(zone_id, []).append({each.name for each in rrsets if each.type not in {"SOA", "NS"}})

    with ExitStack() as stack, pytest.MonkeyPatch.context() as patch:
        patch.setattr(Route53Backend, "change_resource_record_sets", change)
        # Real IDs start with Z, and those of moto do so only by chance.
        patch.setattr("moto.route53.models.create_route53_zone_id", lambda **_: f"Z{uuid.uuid4().hex[:14].upper()}")
        moto = ThreadedMotoServer("127.0.0.1", 0, verbose=False)
        moto.start()
        stack.callback(moto.stop)
        aws = {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{moto.get_host_and_port()[1]}", "AWS_REGION": "us-east-1"}
        for name, value in (route53.runtime_credentials() | aws).items():
            patch.setenv(name, value)
        yield names


@pytest.fixture(scope="module")
def history() -> Iterator[dict[str, list[set[str]]]]:
    with run_moto() as names:
        yield names


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory, history: object) -> Iterator[Cluster]:
    with ExitStack() as stack:
        folder, programs = tmp_path_factory.mktemp("cluster"), Path(os.environ["DNS_API_KUBE_PROGRAMS"])
        product = ClusterProduct(
            folder,
            programs,
            options=["--route53-change-check-seconds=0.5"],
            installation=SourcesInstallation,
        )
        stack.callback(product.stop)
        product.start()
        cluster = Cluster(product)
        cluster.apply(*(new_namespace(each) for each in NAMESPACES))
        platform = (route53.identity(accountID="123456789012"), route53.zone_class("route53"))
        cluster.apply(*(with_metadata(each, namespace="dns") for each in platform), *SAME)
        yield cluster
        assert product.logged_errors() == ""


def shared_zone(zone_id: str, domain: str) -> Manifest:
    """Return a Zone that adopts a hosted zone, and grants all names to the workloads' namespaces."""
    zone = with_metadata(route53.zone(adopt=zone_id), namespace="dns")
    selector = {"matchExpressions": [{"key": "kubernetes.io/metadata.name", "operator": "In", "values": NAMESPACES}]}
    grant = {
        "namespaces": {"selector": selector},
        "records": [{"name": {"pattern": ".*"}, "types": ["A", "AAAA", "CNAME", "MX"]}],
    }
    zone["spec"] |= {"domainName": domain, "zoneClassRef": {"name": "route53"}, "allowedRecordSets": [grant]}
    zone["spec"]["sources"] = {"excludeNetworks": []}  # external-dns publishes private addresses too.
    return zone


def test_service_wins_over_a_traefik_dashboard_that_is_its_own_target(cluster: Cluster) -> None:
    """Every IngressRoute targets the name of Traefik's Service, and the dashboard also has that name as its host."""
    domain = "proxy.example"
    proxy, shop = f"traefik.{domain}", f"shop.{domain}"
    routes = [
        traefik("edge/dashboard", f"Host(`{proxy}`)", target=proxy),
        traefik("behind-traefik", f"Host(`{shop}`)", target=proxy),
    ]
    zone_id = cluster.create_hosted_zone(domain)
    zone = shared_zone(zone_id, domain)
    try:
        cluster.apply(zone, *routes)
        for address in ("192.0.2.73", "192.0.2.74"):
            cluster.apply(service("edge/traefik", address, hostname=proxy))
            expected = cluster.records(cluster.run_external_dns(domain, ("service", "traefik-proxy")))
            assert expected == {proxy: {f"A 300 {address}"}, shop: {f"CNAME 300 {proxy}"}}
            wait_until_equal(lambda: cluster.records(zone_id), expected)
    finally:
        cluster.send([zone, *routes, service("edge/traefik")], "delete", "--ignore-not-found")


def test_same_objects_produce_the_same_records(cluster: Cluster) -> None:
    examples = [example for example, _ in DIFFERENT.values()]
    zone_id = cluster.create_hosted_zone()
    zone = shared_zone(zone_id, DOMAIN)
    try:
        cluster.apply(*examples, *ROUTED, zone)
        expected = cluster.records(cluster.run_external_dns())
        assert len(expected) > 60
        for case, (example, ours) in DIFFERENT.items():
            name = own_host(example["metadata"]["name"])
            assert f"| {case} |" in SOURCE_REFERENCE
            assert expected.pop(name, set()) != ours, f"{case} is not a difference"
            expected |= {name: ours} if ours else {}
        wait_until_equal(lambda: cluster.records(zone_id), expected)
        cluster.wait_until_managed(expected)
        check_removal_keeps_another_cluster(cluster, zone_id)
    finally:
        cluster.send([zone, *examples, *ROUTED], "delete", "--ignore-not-found")


def check_removal_keeps_another_cluster(cluster: Cluster, zone_id: str) -> None:
    name = hosts("weighted")
    theirs: Any = {"Name": name, "Type": "A", "TTL": 300, "SetIdentifier": "other", "Weight": 7}
    theirs["ResourceRecords"] = [{"Value": "192.0.2.69"}]
    cluster.aws.change_resource_record_sets(
        HostedZoneId=zone_id, ChangeBatch={"Changes": [{"Action": "CREATE", "ResourceRecordSet": theirs}]}
    )
    cluster.send(ROUTED, "delete")
    wait_until_equal(lambda: cluster.records(zone_id).get(name), {"A 300 192.0.2.69 SetIdentifier=other Weight=7"})


def test_migrated_records_follow_their_sources_without_losing_a_name(
    cluster: Cluster, history: dict[str, list[set[str]]]
) -> None:
    zone_id = cluster.run_external_dns()
    before, registry = cluster.records(zone_id), cluster.records(zone_id, registry=True)
    names = history.pop(zone_id)[-1]
    flags = " ".join(["--provider=aws", f"--zone-id-filter={zone_id}", *(f"--source={each}" for each in SOURCES)])
    options = "--waive existing-zones -o values"  # The other tests have Zones in this installation.
    cluster.shell(f"dns-api migrate external-dns --adopt {DOMAIN} {options} -- {flags} > values.yaml")
    values = yaml.safe_load((cluster.product.data_dir / "values.yaml").read_text())
    cluster.send(declared_objects(values, SYSTEM_NAMESPACE), "apply")
    cluster.wait_until_managed(before)
    assert cluster.records(zone_id) == before

    cluster.set_status(*CHANGED)
    after = cluster.records(cluster.run_external_dns())
    assert sum(after[name] != before[name] for name in before) >= len(CHANGED)
    wait_until_equal(lambda: cluster.records(zone_id), after)
    cluster.wait_until_managed(after)
    assert not {name for batch in history[zone_id] for name in names - batch}
    assert cluster.records(zone_id, registry=True) == registry
