"""The README's installation on a cluster without cert-manager, from the first Ingress to its removal."""

import json
import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Final

import pytest

from tests.cluster.site import ApiError, collection_path, new_object, object_path
from tests.pods.cloud_install import (
    ADDRESS,
    ADMISSION,
    DOMAIN,
    HOST,
    NEW_ADDRESS,
    SHOP,
    Route53,
    cluster,
    eventually,
    helm,
    requires_own_node,
    route53,
    succeeds,
    wait_for_state,
)
from tests.pods.cluster import PREVIEWS, Cluster, namespace
from tools import node
from tools.chart import NAMESPACE

pytestmark = requires_own_node
__all__ = ["cluster", "route53"]

API_VERSION: Final = "dns.appthrust.io/v1alpha1"
MAX_MEMORY_MIB: Final = 180
"""Twice that of external-dns."""


@dataclass(frozen=True, slots=True)
class Release:
    cluster: Cluster
    route53: Route53

    def helm(self, verb: str, *flags: str) -> None:
        succeeds(helm(self.cluster, verb, "route53", self.route53.zone_id, self.route53.flag, *flags))

    def addresses(self) -> dict[str, str]:
        records = self.route53.records().items()
        return {name.partition(".")[0]: values[0] for (name, kind), values in records if kind == "A"}

    def wait_until_published(self, addresses: dict[str, str]) -> None:
        eventually(self.cluster, lambda: self.addresses() == addresses, f"Route 53 to have {addresses}")

    def deploy(self, name: str, address: str) -> None:
        self.cluster.api.create(namespace(name))
        self.cluster.add_ingress(name, "web", [f"{name}.{DOMAIN}"], address)


@contextmanager
def without_cert_manager(cluster: Cluster) -> Iterator[None]:
    definitions = str(node.PROGRAMS / "crds")
    succeeds(cluster.kubectl.run("delete", "-f", definitions))
    try:
        yield
    finally:
        succeeds(cluster.kubectl.run("create", "-f", definitions))
        succeeds(cluster.kubectl.run("wait", "--for=condition=Established", "-f", definitions))


def test_from_installation_to_removal(cluster: Cluster, route53: Route53) -> None:
    release = Release(cluster, route53)
    with without_cert_manager(cluster):
        one_install_publishes_an_ingress(release)
        tenant_cannot_write_dns_objects(cluster)
        zone_units_go_only_with_their_zone(release)
        previews_come_and_go(release)
        records_outlive_the_installation(release)
        rebuilt_cluster_updates_its_names(release)
    one_value_turns_admission_on(release)


def one_install_publishes_an_ingress(release: Release) -> None:
    cluster = release.cluster
    release.helm("install")
    wait_for_state(cluster, "Live")
    assert release.addresses() == {SHOP: ADDRESS}
    assert len(cluster.pods()) == 1
    assert cluster.kubectl.json("get", "validatingwebhookconfigurations")["items"] == []

    findings = json.loads(cluster.cli.run("doctor", "-o", "json").stdout)["findings"]
    outcomes = {(each["check"], each["result"]) for each in findings}
    assert ("admission", "ok") in outcomes, findings
    # The name servers of the fake have no addresses.
    assert {check for check, outcome in outcomes if outcome not in ("ok", "skipped")} <= {"servers"}, findings


def tenant_cannot_write_dns_objects(cluster: Cluster) -> None:
    tenant = cluster.api.with_role(SHOP, "cluster-admin")
    for kind in ("RecordSet", "Zone", "ZoneClass"):
        with pytest.raises(ApiError, match="without admission webhooks"):
            tenant.create(new_object(API_VERSION, kind, SHOP, "own", spec={}))
    for kind in ("recordsets", "endpointrecordsets"):
        (generated,) = cluster.kubectl.with_namespace(SHOP).json("get", kind)["items"]
        for path in (object_path(generated), f"{object_path(generated)}/status"):
            with pytest.raises(ApiError, match="without admission webhooks"):
                tenant.patch(path, {"metadata": {"labels": {"forged": "true"}}})
        with pytest.raises(ApiError, match="without admission webhooks"):
            tenant.delete(generated)


def zone_units_go_only_with_their_zone(release: Release) -> None:
    cluster = release.cluster
    units = f"/apis/{API_VERSION}/namespaces/{NAMESPACE}/zoneunits"
    for path in (f"{units}/{DOMAIN}", units):  # Kubernetes empties a namespace with the second request.
        with pytest.raises(ApiError, match="stays until its Zone is deleted"):
            cluster.api.send("DELETE", path)

    spec = cluster.kubectl.json("get", "zone", DOMAIN)["spec"]
    del spec["adoption"]
    invalid = spec | {"domainName": "example.net", "allowedRecordSets": [{"namespaces": {"from": "all"}}]}
    zone = new_object(API_VERSION, "Zone", NAMESPACE, "other", spec=invalid)
    cluster.api.create(zone)
    eventually(cluster, lambda: "InvalidSpec" in str(cluster.api.get(object_path(zone))), "a condition")
    cluster.api.patch(object_path(zone), {"spec": {"allowedRecordSets": []}})
    cluster.kubectl.ok("wait", "zone/other", "--for=condition=Programmed", "--timeout=80s")
    cluster.api.delete(zone)
    eventually(cluster, lambda: not cluster.api.exists(f"{units}/other"), "the manager to delete the ZoneUnit")


def previews_come_and_go(release: Release) -> None:
    cluster = release.cluster
    previews = {name: f"192.0.2.{100 + number}" for number, name in enumerate(PREVIEWS)}
    for name, address in previews.items():
        release.deploy(name, address)
    release.wait_until_published({SHOP: ADDRESS, **previews})
    cluster.delete_namespaces(*PREVIEWS)
    assert release.addresses() == {SHOP: ADDRESS}

    (pod,) = cluster.pods()
    (peak_kib,) = re.findall(r"VmHWM:\s*(\d+)", cluster.exec(pod, "cat", "/proc/1/status"))
    print(f"Peak resident memory: {int(peak_kib) // 1024} MiB")
    assert int(peak_kib) <= MAX_MEMORY_MIB * 1024
    assert not cluster.container_failures()


def records_outlive_the_installation(release: Release) -> None:
    """One namespace is already stuck when the finalizers are removed."""
    cluster, api, shop = release.cluster, release.cluster.api, object_path(namespace(SHOP))
    assert "helm uninstall" in cluster.cli.fails("uninstall")
    cluster.helm.ok("uninstall", "dns-api")
    eventually(cluster, lambda: not cluster.pods(), "the manager to stop")
    records = release.route53.records()
    api.delete(namespace(SHOP))
    eventually(cluster, lambda: "dns.appthrust.io/core" in str(api.get(shop)), "a finalizer to block")

    cluster.cli.ok("uninstall")
    eventually(cluster, lambda: not api.exists(shop), f"{SHOP} to be deleted")
    cluster.delete_namespaces(NAMESPACE)
    cluster.delete_definitions()
    assert release.route53.records() == records
    assert records[HOST, "A"] == [ADDRESS]


def rebuilt_cluster_updates_its_names(release: Release) -> None:
    release.helm("install")
    release.deploy(SHOP, NEW_ADDRESS)
    release.wait_until_published({SHOP: NEW_ADDRESS})


def one_value_turns_admission_on(release: Release) -> None:
    cluster = release.cluster
    release.helm("upgrade", ADMISSION)
    tenant = cluster.api.with_role(SHOP, "cluster-admin")
    invalid = new_object(API_VERSION, "RecordSet", SHOP, "own", spec={})

    def reaches_the_webhook() -> bool:
        with pytest.raises(ApiError) as denial:
            tenant.send("POST", f"{collection_path(invalid)}?dryRun=All", invalid)
        return "spec.zoneRef" in str(denial.value)

    eventually(cluster, reaches_the_webhook, "the webhook to validate a tenant's RecordSet")
    cluster.add_ingress(SHOP, "blog", [f"blog.{DOMAIN}"], ADDRESS)
    release.wait_until_published({SHOP: NEW_ADDRESS, "blog": ADDRESS})
    wait_for_state(cluster, "Live")
