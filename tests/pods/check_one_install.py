"""The cloud installations of docs/guides/production.md, each on a cluster without the CRDs. The clouds are fakes."""

import asyncio
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import pytest
import yaml

from tests.cluster.site import ApiError, collection_path, condition, new_object
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.controllers.providers.cloudflare.harness import TOKEN
from tests.dns_api.standalone.kubectl.command import Result
from tests.helm.documented import gitops_specs
from tests.helm.rbac_proxy import background_loop
from tests.pods.cloud_install import (
    ADDRESS,
    ADMISSION,
    DOMAIN,
    HOST,
    NEW_ADDRESS,
    SHOP,
    Route53,
    check_the_result,
    cluster,
    environment_flag,
    eventually,
    fill_in,
    helm,
    requires_own_node,
    route53,
    succeeds,
    wait_for_state,
)
from tests.pods.cluster import Cluster
from tools import node
from tools.chart import NAMESPACE, ROOT

__all__ = ["cluster", "route53"]

pytestmark = requires_own_node


def programmed(cluster: Cluster, zone: str = DOMAIN) -> dict[str, str]:
    found = cluster.api.get(f"/apis/dns.appthrust.io/v1alpha1/namespaces/{NAMESPACE}/zones/{zone}")
    return dict(condition(found, "Programmed"))


@pytest.fixture
def cloudflare() -> Iterator[FakeCloudflare]:
    fake = FakeCloudflare(host=node.ADDRESS)
    with background_loop() as loop:
        yield asyncio.run_coroutine_threadsafe(fake.__aenter__(), loop).result(30)
        asyncio.run_coroutine_threadsafe(fake.__aexit__(), loop).result(30)


def test_one_install_publishes_on_cloudflare(cluster: Cluster, cloudflare: FakeCloudflare) -> None:
    account = cloudflare.state.add_account()
    cloudflare.state.add_token(TOKEN, account)
    zone_id = cloudflare.state.add_zone(account, DOMAIN)
    cloudflare.state.add_record(zone_id, type="A", name=f"other.{DOMAIN}", content="192.0.2.9", ttl=300)

    succeeds(helm(cluster, "install", "cloudflare", zone_id, environment_flag(CLOUDFLARE_API_URL=cloudflare.url)))
    cluster.kubectl.ok("create", "secret", "generic", "cloudflare", f"--from-literal=token={TOKEN}")
    wait_for_state(cluster, "Live")
    records = list(cloudflare.state.records[zone_id].values())
    addresses = {each["name"]: each["content"] for each in records if each["type"] == "A"}
    assert addresses == {HOST: ADDRESS, f"other.{DOMAIN}": "192.0.2.9"}
    assert not check_the_result(cluster)


def test_release_comes_and_goes_without_deleting_records(cluster: Cluster, route53: Route53) -> None:
    def release(verb: str, *flags: str) -> Result:
        return helm(cluster, verb, "route53", route53.zone_id, route53.flag, ADMISSION, *flags)

    succeeds(release("install", "--wait"))  # Flux waits too.
    wait_for_state(cluster, "Live")
    assert route53.records()[HOST, "A"] == [ADDRESS]

    # A running manager validates the chart's objects. Only admission knows this rule.
    policies = "--set=zones[0].parameters.zoneDeletionPolicy=Delete,zones[0].parameters.recordDeletionPolicy=Retain"
    assert "must not be Retain" in release("upgrade", policies).stderr

    # Add a domain that exists already, first without its ID.
    other = route53.client.create_hosted_zone(Name="example.org", CallerReference="other")["HostedZone"]["Id"]
    added = "--set=zones[0].domains[1].name=example.org"
    succeeds(release("upgrade", added))
    eventually(cluster, lambda: programmed(cluster, "example.org").get("reason") == "ProviderConflict", "a conflict")
    succeeds(release("upgrade", added, f"--set=zones[0].domains[1].zoneID={other.removeprefix('/hostedzone/')}"))
    eventually(cluster, lambda: programmed(cluster, "example.org")["status"] == "True", "the adoption")

    records, writes = route53.records(), route53.count_writes()
    assert writes > 0
    succeeds(release("upgrade", "--set-json=zones[0].allowedRecordSets=[]"))
    wait_for_state(cluster, "Frozen")
    for feature in ("endpoint.ingressSource", "providers.route53"):
        succeeds(release("upgrade", "--set-json=zones=[]", f"--set={feature}.enabled=false"))
        cluster.wait_for_rollout("manager")
    kept = cluster.kubectl.json("get", "zones,zoneclasses,route53identities")["items"]
    assert [each["metadata"].get("deletionTimestamp") for each in kept] == [None] * 4
    succeeds(release("upgrade"))
    wait_for_state(cluster, "Live")
    cluster.helm.ok("uninstall", "dns-api")
    cluster.cli.ok("uninstall")
    assert (route53.records(), route53.count_writes()) == (records, writes)

    # The new release changes an object that was kept, while no manager runs.
    status = {"status": {"loadBalancer": {"ingress": [{"ip": NEW_ADDRESS}]}}}
    cluster.api.patch(f"/apis/networking.k8s.io/v1/namespaces/{SHOP}/ingresses/web/status", status)
    succeeds(release("install", "--set=zones[0].parameters.tags.team=dns,manager.nodeSelector.absent=label"))
    only_the_installer_skips_admission(cluster)
    succeeds(release("upgrade"))
    eventually(cluster, lambda: route53.records()[HOST, "A"] == [NEW_ADDRESS], "the new address")

    wait_for_state(cluster, "Live")
    succeeds(release("upgrade", "--set-json=zones=[]"))
    succeeds(cluster.cli.run("zone", "delete", DOMAIN, "-n", NAMESPACE, "--keep-records", "--force", "--yes"))
    assert route53.records()[HOST, "A"] == [NEW_ADDRESS]


def only_the_installer_skips_admission(cluster: Cluster) -> None:
    installer = cluster.api
    path = f"/apis/dns.appthrust.io/v1alpha1/namespaces/{NAMESPACE}/zones/{DOMAIN}?dryRun=All"
    change: dict[str, Any] = {"spec": {"allowedRecordSets": []}}
    installer.patch(path, change)
    with pytest.raises(ApiError, match="failed calling webhook"):
        installer.with_role(NAMESPACE, "cluster-admin").patch(path, change)
    for team, name in ((SHOP, DOMAIN), (NAMESPACE, "undeclared.example")):
        zone = new_object("dns.appthrust.io/v1alpha1", "Zone", team, name, spec={"domainName": name})
        with pytest.raises(ApiError, match="failed calling webhook"):
            installer.send("POST", f"{collection_path(zone)}?dryRun=All", zone)


def test_gitops_example_works_as_rendered_manifests(cluster: Cluster, route53: Route53) -> None:
    kubectl = cluster.kubectl
    chart, records = (each["source"] for each in gitops_specs("argocd"))
    folder = ROOT / chart["path"]
    files = [f"--values={folder / each}" for each in chart["helm"]["valueFiles"]]
    values = fill_in(yaml.safe_dump(chart["helm"]["valuesObject"]), route53.zone_id)
    rendered = cluster.helm.ok("template", "dns-api", str(folder), *files, "--values=-", route53.flag, stdin=values)
    cluster.add_ingress(SHOP, "apex", [DOMAIN], ADDRESS)

    kubectl.ok("create", "namespace", NAMESPACE)
    succeeds(kubectl.run("apply", "--server-side", "-f", str(folder / "crds")))
    succeeds(kubectl.run("wait", "--for=condition=Established", "-f", str(folder / "crds")))
    anywhere = replace(kubectl, namespace=None)  # Each rendered object names its own.
    try:
        for _ in range(2):  # A tool can synchronize again before a manager is ready.
            succeeds(anywhere.run("apply", "--server-side", "-f", "-", stdin=rendered))
        wait_for_state(cluster, "Live")
        succeeds(kubectl.run("apply", "-f", str(ROOT / records["path"])))
        kubectl.ok("wait", "recordsets", "--all", "--for=condition=Programmed", "--timeout=80s")
        expected = {(HOST, "A"), (DOMAIN, "A"), (DOMAIN, "MX"), (DOMAIN, "CAA")}
        assert expected <= route53.records().keys()

        # kubectl prunes without regard to the annotations.
        kubectl.ok("delete", "route53identities,zoneclasses,zones", "--all", "--wait=false")
        eventually(cluster, lambda: "undelete" in programmed(cluster)["message"], "the deletion to wait")
    finally:
        anywhere.run("delete", "--ignore-not-found", "--wait=false", "-f", "-", stdin=rendered)
    cluster.cli.ok("uninstall")
    assert expected <= route53.records().keys()
