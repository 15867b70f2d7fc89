"""The opt-in update gateway."""

from __future__ import annotations

from tests.helm.chart import container, find_object, names
from tests.helm.rbac import granted_permissions
from tools.chart import NAMESPACE, render

GATEWAY = "dns-api-update-gateway"
BASE = ("providers.hosted.enabled=true", "networkPolicy.enabled=true")


def test_gateway_is_opt_in_and_leaves_other_permissions_unchanged() -> None:
    disabled, enabled = render(*BASE), render(*BASE, "updateGateway.enabled=true")
    assert "update-gateway" not in str(disabled)
    assert GATEWAY in names(enabled, "ServiceAccount")
    for account in ("dns-api-manager", "dns-api-server"):
        assert granted_permissions(enabled, account) == granted_permissions(disabled, account)
    assert {each.verb for each in granted_permissions(enabled, GATEWAY) if each.resource == "secrets"} == {"get"}


def test_name_servers_can_reach_the_gateway() -> None:
    manifests = render(*BASE, "updateGateway.enabled=true")
    service = find_object(manifests, "Service", GATEWAY)["spec"]
    assert (
        f"--update-gateway={GATEWAY}.{NAMESPACE}.svc:{service['ports'][1]['port']}"
        in container(manifests, "server")["args"]
    )
    port = container(manifests, "update-gateway")["ports"][1]["containerPort"]
    rule = {"ports": [{"port": port, "protocol": "TCP"}], "to": [{"podSelector": {"matchLabels": service["selector"]}}]}
    assert rule in find_object(manifests, "NetworkPolicy", "dns-api-server")["spec"]["egress"]
