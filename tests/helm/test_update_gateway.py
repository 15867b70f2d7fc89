"""The opt-in update gateway."""

import pytest

from controllers.api.switches import UPDATE_URL_ANNOTATION
from controllers.apps.update import listener
from server.answer import forward
from tests.helm.chart import container, find_object, names, render_error
from tests.helm.rbac import granted_permissions
from tools.chart import NAMESPACE, render

pytestmark = pytest.mark.slow

GATEWAY = "dns-api-update-gateway"
BASE = ("providers.hosted.enabled=true", "networkPolicy.enabled=true")


def test_gateway_is_opt_in_and_leaves_other_permissions_unchanged() -> None:
    disabled, enabled = render(*BASE), render(*BASE, "updateGateway.enabled=true")
    assert "update-gateway" not in str(disabled)
    assert GATEWAY in names(enabled, "ServiceAccount")
    for account in ("dns-api-manager", "dns-api-server"):
        assert granted_permissions(enabled, account) == granted_permissions(disabled, account)


def sensitive_permissions(*settings: str) -> set[str]:
    granted = granted_permissions(render(*BASE, "updateGateway.enabled=true", *settings), GATEWAY)
    return {
        str(each)
        for each in granted
        if each.resource == "secrets" or (each.resource, each.verb) == ("recordsets", "patch")
    }


def test_gateway_reads_secrets_and_writes_records_only_where_namespaces_opt_in() -> None:
    assert sensitive_permissions("providers.hosted.dnssec.enabled=true") == set()
    assert sensitive_permissions("updateGateway.namespaces.shop={one,two}", "updateGateway.namespaces.lab={*}") == {
        "get secrets one in shop",
        "get secrets two in shop",
        "get secrets in lab",
        "patch recordsets.dns.appthrust.io in shop",
        "patch recordsets.dns.appthrust.io in lab",
    }


@pytest.mark.parametrize(
    ("setting", "problem"), [("dns-api-keys={one}", "DNSSEC private keys"), (f"{NAMESPACE}={{*}}", "by name")]
)
def test_namespaces_with_private_keys_cannot_opt_in(setting: str, problem: str) -> None:
    assert problem in render_error(*BASE, "updateGateway.enabled=true", f"updateGateway.namespaces.{setting}")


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


def test_gateway_has_a_standby_and_pods_get_time_to_finish_updates() -> None:
    manifests = render(*BASE, "updateGateway.enabled=true")
    gateway, server = (find_object(manifests, "Deployment", name)["spec"] for name in (GATEWAY, "dns-api-server"))
    assert (gateway["replicas"], gateway["strategy"]["rollingUpdate"]["maxUnavailable"]) == (2, 0)
    assert GATEWAY in names(manifests, "PodDisruptionBudget")
    to_leader = {"ports": [{"port": 5354, "protocol": "TCP"}], "to": [{"podSelector": gateway["selector"]}]}
    assert to_leader in find_object(manifests, "NetworkPolicy", GATEWAY)["spec"]["egress"]
    assert gateway["template"]["spec"]["terminationGracePeriodSeconds"] > 5 + listener.DRAIN_TIMEOUT_S
    assert server["template"]["spec"]["terminationGracePeriodSeconds"] > 10 + forward.DRAIN_TIMEOUT_S


def test_dyndns_is_opt_in_and_has_its_own_service_and_certificate() -> None:
    dyndns = ("updateGateway.dyndns.enabled=true", "updateGateway.dyndns.issuerRef.name=acme")
    assert "requires updateGateway.enabled" in render_error(*BASE, *dyndns)
    enabled = (*BASE, "updateGateway.enabled=true")
    assert "dns-api-dyndns" not in str(render(*enabled))
    assert "dnsNames" in render_error(*enabled, *dyndns)

    objects = render(*enabled, *dyndns, "updateGateway.dyndns.dnsNames={dyn.example.com}")
    service = find_object(objects, "Service", "dns-api-dyndns")["spec"]
    assert ([port["targetPort"] for port in service["ports"]], service["externalTrafficPolicy"]) == (
        ["dyndns"],
        "Local",
    )
    deployment = find_object(objects, "Deployment", GATEWAY)
    assert deployment["metadata"]["annotations"] == {UPDATE_URL_ANNOTATION: "https://dyn.example.com"}
    pod = deployment["spec"]["template"]["spec"]
    certificate = find_object(objects, "Certificate", "dns-api-dyndns")["spec"]
    assert pod["volumes"][0]["secret"]["secretName"] == certificate["secretName"]
    assert (
        f"--dyndns-key={pod['containers'][0]['volumeMounts'][0]['mountPath']}/tls.key" in pod["containers"][0]["args"]
    )
    assert {"port": 8443, "protocol": "TCP"} in find_object(objects, "NetworkPolicy", GATEWAY)["spec"]["ingress"][0][
        "ports"
    ]
