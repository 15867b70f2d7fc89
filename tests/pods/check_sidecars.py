"""The webhook provider, with two webhooks as sidecars of the manager."""

import json
from pathlib import Path
from typing import Final

import pytest

from lib.kube.objects import Manifest
from tests.cluster.site import HostedDomain, Site, new_object, object_path, wait_until
from tests.pods.cluster import Cluster
from tools.chart import NAMESPACE

PORTS: Final = {"first": 8888, "second": 8889}
PROVIDER: Final = {"name": "webhook.dns.appthrust.io", "version": "v1alpha1"}
API_VERSION: Final = "dns.appthrust.io/v1alpha1"


def endpoint_values(index: int, name: str, domain: HostedDomain, image: str) -> list[str]:
    fields = (
        f"name={name}",
        f"url=http://127.0.0.1:{PORTS[name]}",
        f"namespaces={{{domain.namespace}}}",
        "types={A}",
        f"sidecar.image={image}",
        f"sidecar.command={{sh,-c,exec python /webhook/webhook.py {PORTS[name]} {domain.name}}}",
        "sidecar.volumeMounts[0].name=webhook",
        "sidecar.volumeMounts[0].mountPath=/webhook",
    )
    return [f"providers.webhook.endpoints[{index}].{each}" for each in fields]


@pytest.fixture(scope="module")
def domains(cluster: Cluster, site: Site) -> dict[str, HostedDomain]:
    """Add the sidecars to the release. Return the domain that each of them accepts."""
    made = {name: HostedDomain(site.new_namespace(name)) for name in PORTS}
    script = Path(__file__).with_name("webhook.py").read_text()
    cluster.api.apply(new_object("v1", "ConfigMap", NAMESPACE, "webhook", data={"webhook.py": script}))
    image = cluster.pods("manager")[0]["spec"]["containers"][0]["image"]
    values = ["providers.webhook.enabled=true"]
    values += ["manager.extraVolumes[0].name=webhook", "manager.extraVolumes[0].configMap.name=webhook"]
    for index, (name, domain) in enumerate(made.items()):
        values += endpoint_values(index, name, domain, image)
    cluster.enforce_pod_security("restricted")
    cluster.deploy(*values)
    return made


def run_in(cluster: Cluster, pod: Manifest, container: str, *command: str) -> str:
    return cluster.kubectl.ok("exec", pod["metadata"]["name"], f"--container={container}", "--", *command)


def listed_addresses(cluster: Cluster, name: str) -> set[str]:
    """Return the addresses in one webhook. Every manager has its own copy, and only the leader's has records."""
    fetch = f"import urllib.request; print(urllib.request.urlopen('http://127.0.0.1:{PORTS[name]}/records').read().decode())"
    listings = (json.loads(run_in(cluster, pod, "manager", "python", "-c", fetch)) for pod in cluster.pods("manager"))
    return {target for listing in listings for record_set in listing for target in record_set["targets"]}


def connect_zone(site: Site, name: str, domain: HostedDomain) -> Manifest:
    spec = {"provider": PROVIDER, "controllerName": "webhook.dns.appthrust.io/controller"}
    zone_class = new_object(
        API_VERSION, "ZoneClass", domain.namespace, name, spec=spec | {"parameters": {"endpoint": name}}
    )
    zone = domain.zone
    zone["spec"] |= {"provider": PROVIDER, "zoneClassRef": {"name": name}}
    site.api.create(zone_class)
    site.api.create(zone)
    site.api.wait_for(zone, "Programmed")
    return zone


@pytest.mark.parametrize(("name", "address"), [("first", "192.0.2.1"), ("second", "192.0.2.2")])
def test_each_sidecar_gets_the_records_of_its_zone(
    cluster: Cluster, site: Site, domains: dict[str, HostedDomain], name: str, address: str
) -> None:
    zone = connect_zone(site, name, domains[name])
    record = domains[name].record("www", "A", address)
    record["spec"]["provider"] = PROVIDER
    site.publish(record)
    assert listed_addresses(cluster, name) == {address}

    site.api.delete(record)
    site.api.delete(zone)
    wait_until(lambda: not site.api.exists(object_path(zone)), "the Zone to be deleted")
    assert listed_addresses(cluster, name) == set()


@pytest.mark.usefixtures("domains")
@pytest.mark.parametrize("name", PORTS)
def test_sidecar_has_no_kubernetes_token(cluster: Cluster, name: str) -> None:
    pod = cluster.pods("manager")[0]
    list_files = ("ls", "-A", "/var/run/secrets/kubernetes.io/serviceaccount")
    assert "token" in run_in(cluster, pod, "manager", *list_files).split()
    assert run_in(cluster, pod, f"webhook-{name}", *list_files) == ""
