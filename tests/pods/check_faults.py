"""Operator mistakes that must not take a zone offline."""

from contextlib import suppress

import pytest

from lib.kube.objects import Manifest
from tests.cluster.site import ApiError, Site, condition, grant, object_path, wait_until
from tests.pods.cluster import Cluster, is_ready

pytestmark = pytest.mark.usefixtures("no_restarts")


def withholds_a_zone(cluster: Cluster, pod: Manifest) -> bool:
    try:
        return "\ndns_api_server_zones_withheld 1.0" in cluster.http_get(pod, "/metrics")
    except ApiError:  # The pod is not listening yet.
        return False


def delete_without_admission(site: Site, path: str) -> None:
    """Delete a HostedZone while no manager runs, as `webhook.failurePolicy=Ignore` allows."""

    def set_failure_policy(policy: str) -> None:
        patch = {"webhooks": [{"name": "hostedzones.validate.hosted.dns.appthrust.io", "failurePolicy": policy}]}
        configuration = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/dns-api"
        site.api.send("PATCH", configuration, patch, "application/strategic-merge-patch+json")

    def is_deleted() -> bool:
        with suppress(ApiError):  # The API server has not loaded the new policy yet.
            site.api.send("DELETE", path)
        return not site.api.exists(path)

    set_failure_policy("Ignore")
    try:
        wait_until(is_deleted, "the page to be deleted", 60)
    finally:
        set_failure_policy("Fail")


def test_missing_page_pauses_a_rollout_until_it_is_repaired(cluster: Cluster, site: Site) -> None:
    domain = site.new_domain()
    texts = (domain.record(f"text-{number}", "TXT", "x" * 3000) for number in range(8))  # Too large to be inline.
    site.publish(domain.record("www", "A", "192.0.2.1"), *texts)
    old_pods = {pod["metadata"]["uid"] for pod in cluster.pods("server")}

    def new_pods() -> list[Manifest]:
        return [pod for pod in cluster.pods("server") if pod["metadata"]["uid"] not in old_pods]

    cluster.scale("manager", 0)
    try:
        hosted_zones = f"/apis/hosted.dns.appthrust.io/v1alpha1/namespaces/{domain.namespace}/hostedzones"
        page = next(page for each in site.api.get(hosted_zones)["items"] for page in each["spec"].get("pages", ()))
        delete_without_admission(site, f"{hosted_zones}/{page['name']}")
        cluster.start_rollout("server")

        wait_until(lambda: any(withholds_a_zone(cluster, pod) for pod in new_pods()), "a new pod to withhold the zone")
        (new_pod,) = new_pods()
        events = f"/api/v1/events?fieldSelector=involvedObject.uid%3D{new_pod['metadata']['uid']}"
        wait_until(
            lambda: "Readiness probe failed: HTTP probe failed with statuscode: 503" in str(site.api.get(events)),
            "the kubelet to find the new pod unready",
        )
        assert {pod["metadata"]["uid"] for pod in cluster.pods("server") if is_ready(pod)} == old_pods
        assert [site.query(f"www.{domain.name}") for _ in range(20)] == [["192.0.2.1"]] * 20
    finally:
        cluster.scale("manager", 2)

    cluster.wait_for_rollout("server")
    assert not any(withholds_a_zone(cluster, pod) for pod in new_pods())
    assert site.query(f"www.{domain.name}") == ["192.0.2.1"]
    site.delete_namespace(domain.namespace)


def test_deleting_the_namespace_of_a_shared_zone_keeps_other_tenants_online(site: Site) -> None:
    tenant = site.new_namespace("tenant")
    domain = site.new_domain(grant(tenant, "app"))
    record = domain.record("app", "A", "192.0.2.1", namespace=tenant)
    site.publish(record, domain.record("own", "A", "192.0.2.2"))
    namespace = f"/api/v1/namespaces/{domain.namespace}"

    site.delete_namespace(domain.namespace)
    wait_until(
        lambda: condition(site.api.get(namespace), "NamespaceDeletionContentFailure"),
        "Kubernetes to try to delete everything in the namespace",
    )
    # The manager and the name servers have now seen the deletions.
    wait_until(lambda: site.query(f"own.{domain.name}") != ["192.0.2.2"], "the owner's record to disappear")
    assert "deletionTimestamp" in site.api.get(object_path(domain.zone))["metadata"]
    assert [site.query(f"app.{domain.name}") for _ in range(20)] == [["192.0.2.1"]] * 20

    site.api.delete(record)
    site.wait_for_answer(f"app.{domain.name}", "REFUSED")
    wait_until(lambda: not site.api.exists(namespace), "the namespace to disappear")
