"""Additional groups of name servers."""

import pytest

from tests.helm.chart import find_object, names, render_error
from tools.chart import render

pytestmark = pytest.mark.slow

SERVER, GROUP = "providers.hosted.server", "providers.hosted.serverGroups.internal"
NAME = "dns-api-server-group-internal"
BASE = (
    "providers.hosted.enabled=true",
    "networkPolicy.enabled=true",
    f"{SERVER}.service.type=LoadBalancer",
    f"{SERVER}.service.loadBalancerIP=203.0.113.53",
    f"{SERVER}.hostPort=53",
    f"{SERVER}.hostIP=192.0.2.1",
    f"{SERVER}.extraArgs={{--notify=192.0.2.1}}",
    f"{SERVER}.rotateAddresses=true",
    f"{SERVER}.minimalResponses=true",
)


def test_group_has_its_own_objects_and_is_not_exposed_like_the_default_group() -> None:
    plain, manifests = render(*BASE), render(*BASE, f"{GROUP}.replicas=3", f"{GROUP}.rotateAddresses=false")
    for kind in ("Deployment", "Service", "NetworkPolicy", "PodDisruptionBudget"):
        assert (
            find_object(manifests, kind, "dns-api-server")["spec"] == find_object(plain, kind, "dns-api-server")["spec"]
        )
        assert NAME in names(manifests, kind)
    assert f"{NAME}-metrics" in names(manifests, "Service")

    service, deployment = (find_object(manifests, kind, NAME)["spec"] for kind in ("Service", "Deployment"))
    labels, (server,) = deployment["template"]["metadata"]["labels"], deployment["template"]["spec"]["containers"]
    assert (service["type"], deployment["replicas"]) == ("ClusterIP", 3)
    assert service["selector"].items() <= labels.items()
    assert not find_object(manifests, "Service", "dns-api-server")["spec"]["selector"].items() <= labels.items()
    assert {"--server-group=internal", "--minimal-responses"} <= set(server["args"])
    assert {"--notify=192.0.2.1", "--rotate-addresses"}.isdisjoint(server["args"])
    assert "hostPort" not in str(server["ports"])
    assert "server-group-internal" in str(find_object(manifests, "NetworkPolicy", "dns-api-manager"))


@pytest.mark.parametrize(
    ("setting", "problem"),
    [
        ("providers.hosted.serverGroups.default.replicas=1", "default group"),
        ("providers.hosted.serverGroups.Upper.replicas=1", "Upper"),
        (f"{GROUP}.replica=1", "replica"),
        (f"{GROUP}.watchNamespace=a", "applies to all groups"),
        (f"{GROUP}.extraArgs={{--server-group=other}}", "managed by the chart"),
        (f"{GROUP}.extraArgs={{--http=:1}}", f"{GROUP}.extraArgs: --http is managed by the chart"),
    ],
)
def test_invalid_group_is_rejected(setting: str, problem: str) -> None:
    assert problem in render_error(*BASE, setting)
