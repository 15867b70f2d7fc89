"""What a user without a checkout gets from a release. `make test-release` builds it first. Route 53 is a fake."""

import json
import re
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest
import yaml

from tests.controllers.providers.route53.harness import runtime_credentials
from tests.dns_api.standalone.kubectl.command import Command
from tests.helm.documented import documented_values
from tests.interop.external_dns.workloads import deployment
from tests.pods.cloud_install import ADDRESS, DOMAIN, HOST, SHOP, Route53, cluster, route53, succeeds, wait_for_state
from tests.pods.cluster import Cluster
from tests.pods.release import ASSETS, REGISTRY, REGISTRY_ADDRESS, SCRIPT, VERSION, WHEEL_ENVIRONMENT
from tools import node
from tools.polling import poll_until
from tools.process import ManagedProcess

__all__ = ["cluster", "route53"]

CHART: Final = (f"oci://{REGISTRY}/charts/dns-api", f"--version={VERSION}", "--plain-http")
IMPORT_EXTENSION: Final = ("-I", "-c", "import dns_api.server._native")


@pytest.fixture(autouse=True)
def outside_the_checkout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def is_registry_listening() -> bool:
    host, port = REGISTRY_ADDRESS.split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


@pytest.fixture(scope="module")
def pushed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, str]]:
    """Push the release to an empty registry. Yield each target's image, by the digest that the workflow attests."""
    folder = tmp_path_factory.mktemp("registry")
    storage = {"filesystem": {"rootdirectory": str(folder)}}
    config = folder / "config.yaml"
    config.write_text(yaml.safe_dump({"version": "0.1", "http": {"addr": REGISTRY_ADDRESS}, "storage": storage}))
    registry = ManagedProcess(["docker-registry", "serve", config], folder / "log")
    registry.start()
    try:
        poll_until(is_registry_listening, "the registry")
        output = subprocess.check_output([SCRIPT, "push", REGISTRY], text=True)
        digests = dict(line.split("=") for line in output.splitlines())
        assert digests.keys() == {"server", "manager", "standalone"}
        yield {target: f"{REGISTRY}/dns-api-{target}@{digest}" for target, digest in digests.items()}
    finally:
        registry.stop()


def install(cluster: Cluster, values: str, *flags: str) -> None:
    assert "image" not in values
    succeeds(cluster.helm.run("install", "dns-api", *CHART, "--create-namespace", *flags, "--values=-", stdin=values))
    wait_for_state(cluster, "Live")


def running_images(cluster: Cluster, component: str) -> set[str]:
    cluster.wait_for_rollout(component)
    return {each["imageID"] for pod in cluster.pods(component) for each in pod["status"]["containerStatuses"]}


def add_external_dns(cluster: Cluster, route53: Route53) -> None:
    """Add a stopped external-dns, the records that it published for the Ingress, and a record of someone else."""
    flags = ["--provider=aws", "--source=ingress", "--policy=sync", "--txt-owner-id=prod", f"--domain-filter={DOMAIN}"]
    container = {"name": "external-dns", "image": "external-dns", "args": flags}
    cluster.api.create(deployment(f"{SHOP}/external-dns", container))
    entry = f'"heritage=external-dns,external-dns/owner=prod,external-dns/resource=ingress/{SHOP}/web"'
    for name, kind, value in ((HOST, "A", ADDRESS), (f"a-{HOST}", "TXT", entry), (f"mail.{DOMAIN}", "A", "192.0.2.25")):
        record_set = {"Name": name, "Type": kind, "TTL": 300, "ResourceRecords": [{"Value": value}]}
        batch = {"Changes": [{"Action": "CREATE", "ResourceRecordSet": record_set}]}
        route53.client.change_resource_record_sets(HostedZoneId=route53.zone_id, ChangeBatch=batch)


def test_trial_from_the_wheel_leads_to_the_chart(pushed: dict[str, str], cluster: Cluster, route53: Route53) -> None:
    add_external_dns(cluster, route53)
    records, writes = route53.records(), route53.count_writes()
    cli = Command(WHEEL_ENVIRONMENT / "bin/dns-api", cluster.kubectl.home)
    aws = {"AWS_ENDPOINT_URL": route53.fake.url, **runtime_credentials()}

    trial = cli.run("migrate", "external-dns", environment=aws)
    succeeds(trial)
    assert re.search(rf"{HOST}\s.*identical", trial.stdout), trial
    values = cli.run("migrate", "external-dns", "-o", "values", environment=aws)
    succeeds(values)
    assert route53.count_writes() == writes

    cluster.add_ingress(SHOP, "new", [f"new.{DOMAIN}"], ADDRESS)
    install(cluster, values.stdout, route53.flag)
    assert running_images(cluster, "manager") == {pushed["manager"]}
    assert route53.records()[f"new.{DOMAIN}", "A"] == [ADDRESS]
    assert records.items() <= route53.records().items()


def test_chart_runs_the_name_servers_with_its_own_preset(pushed: dict[str, str], cluster: Cluster) -> None:
    succeeds(cluster.helm.run("pull", *CHART, "--untar"))
    zones = yaml.safe_load(documented_values("hosted").replace("192.0.2.53", node.ADDRESS))["zones"]
    load_balancer = f"--set=providers.hosted.server.service.externalIPs={{{node.ADDRESS}}}"
    install(cluster, yaml.safe_dump({"zones": zones}), "--values=dns-api/values-hosted.yaml", load_balancer)
    cluster.site.wait_for_answer(HOST, [ADDRESS])
    assert running_images(cluster, "server") == {pushed["server"]}
    cluster.exec(cluster.pods("server")[0], "python", *IMPORT_EXTENSION)


def test_wheel_has_the_extension() -> None:
    subprocess.run([WHEEL_ENVIRONMENT / "bin/python", *IMPORT_EXTENSION], check=True)


def test_sbom_lists_what_ships_and_no_development_tools() -> None:
    sbom = json.loads((ASSETS / f"dns-api-{VERSION}.cdx.json").read_text())
    packages = {each["purl"].partition("@")[0] for each in sbom["components"]}
    assert {"pkg:pypi/dnspython", "pkg:pypi/botocore", "pkg:cargo/pyo3"} <= packages
    assert packages.isdisjoint({"pkg:pypi/pytest", "pkg:pypi/uv", "pkg:pypi/cyclonedx-bom"})
