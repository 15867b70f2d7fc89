"""Chart values for names, ServiceAccounts, RBAC, security contexts and the webhook failure policy."""

import re

import pytest
import yaml

from tests.helm.chart import ALL_ENABLED, container, find_object, names, render_error, strings
from tools.chart import CHART, helm, render

pytestmark = pytest.mark.slow

UNREACHABLE = "node.kubernetes.io/unreachable"


@pytest.mark.parametrize(("value", "label"), [("nameOverride", "edge"), ("fullnameOverride", "dns-api")])
def test_override_renames_objects_and_references(value: str, label: str) -> None:
    manifests = render(*ALL_ENABLED, f"{value}=edge")
    assert not [each for each in manifests if each["metadata"]["name"].startswith("dns-api")]
    # Alerts and dashboards contain prose, and the Role names the Lease, which is not part of the chart.
    checked = [each for each in manifests if each["kind"] not in {"PrometheusRule", "ConfigMap", "Role"}]
    stale = {text for text in strings(checked) if re.search("dns-api-(manager|server|webhook|controller)(?!:)", text)}
    assert stale == {"dns-api-server-tls"}
    spec = find_object(manifests, "Deployment", "edge-manager")["spec"]
    assert spec["selector"]["matchLabels"]["app.kubernetes.io/name"] == label
    assert spec["selector"]["matchLabels"].items() <= spec["template"]["metadata"]["labels"].items()
    assert "--hosted-server-service=edge-server" in spec["template"]["spec"]["containers"][0]["args"]


def test_existing_service_accounts_are_used_and_bound() -> None:
    manifests = render(
        "providers.hosted.enabled=true",
        "serviceAccount.create=false,serviceAccount.name=control",
        "providers.hosted.server.serviceAccount.create=false,providers.hosted.server.serviceAccount.name=data",
    )
    assert not names(manifests, "ServiceAccount")
    assert {subject["name"] for each in manifests for subject in each.get("subjects", ())} == {"control", "data"}
    pods = [each["spec"]["template"]["spec"] for each in manifests if each["kind"] == "Deployment"]
    assert {pod["serviceAccountName"] for pod in pods} == {"control", "data"}


def test_name_servers_cannot_share_the_manager_account() -> None:
    assert "must differ" in render_error("providers.hosted.enabled=true", "serviceAccount.name=dns-api-server")


@pytest.mark.parametrize("other", ["manager", "server"])
def test_update_gateway_cannot_share_an_account(other: str) -> None:
    settings = f"updateGateway.enabled=true,updateGateway.serviceAccount.name=dns-api-{other}"
    assert "must differ" in render_error("providers.hosted.enabled=true", settings)


def test_rbac_and_failure_policy() -> None:
    manifests = render(*ALL_ENABLED, "rbac.create=false", "webhook.failurePolicy=Ignore")
    assert not [each for each in manifests if "Role" in each["kind"]]
    webhooks = find_object(manifests, "ValidatingWebhookConfiguration", "dns-api")["webhooks"]
    assert {each["failurePolicy"] for each in webhooks} == {"Ignore"}


def test_security_contexts_are_merged_with_the_defaults() -> None:
    manifests = render(
        "providers.hosted.enabled=true,providers.hosted.server.port=53",
        "podSecurityContext.runAsUser=null,securityContext.capabilities.add={CHOWN}",
    )
    for component, added in (("manager", ["CHOWN"]), ("server", ["CHOWN", "NET_BIND_SERVICE"])):
        pod = find_object(manifests, "Deployment", f"dns-api-{component}")["spec"]["template"]["spec"]
        assert "runAsUser" not in pod["securityContext"]
        assert pod["securityContext"]["runAsNonRoot"] is True
        assert container(manifests, component)["securityContext"]["capabilities"] == {"drop": ["ALL"], "add": added}


def test_names_that_look_like_booleans_stay_strings() -> None:
    server = ("watchNamespace", "priorityClassName", "tsigSecretName", "cookieSecretName", "tls.secretName")
    values = ("nameOverride", *(f"providers.hosted.server.{each}" for each in (*server, "tls.issuerRef.name")))

    def count(name: str) -> int:
        settings = ",".join((*ALL_ENABLED, "updateGateway.enabled=true", *(f"{each}={name}" for each in values)))
        done = helm("template", name, str(CHART), "-n", name, f"--set={settings}")
        assert done.returncode == 0, done.stderr
        return list(strings(list(yaml.load_all(done.stdout, Loader=yaml.CSafeLoader)))).count(name)

    assert count("yes") == count("edge")


@pytest.mark.parametrize(
    ("own", "expected_s"),
    [
        ({}, [10]),
        ({"key": "dedicated", "operator": "Exists"}, [10, None]),
        ({"operator": "Exists"}, [10, None]),
        ({"key": UNREACHABLE, "operator": "Exists", "effect": "NoSchedule"}, [10, None]),
        ({"key": UNREACHABLE, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 600}, [600]),
        ({"key": UNREACHABLE, "operator": "Exists"}, [None]),
    ],
)
def test_pods_leave_an_unreachable_node_soon_unless_the_values_tolerate_that_taint(
    own: dict[str, object], expected_s: list[int | None]
) -> None:
    settings = [
        f"{part}.tolerations[0].{field}={value}"
        for part in ("manager", "providers.hosted.server", "updateGateway")
        for field, value in own.items()
    ]
    features = ("providers.hosted.enabled=true", "providers.hosted.serverGroups.lan.replicas=1")
    manifests = render(*features, "updateGateway.enabled=true", *settings)
    for component in ("manager", "server", "server-group-lan", "update-gateway"):
        tolerations = find_object(manifests, "Deployment", f"dns-api-{component}")["spec"]["template"]["spec"][
            "tolerations"
        ]
        assert [each.get("tolerationSeconds") for each in tolerations] == expected_s, component
        assert tolerations[0]["key"] == UNREACHABLE


@pytest.mark.parametrize("setting", ["hostPort=53", "hostNetwork=true"])
@pytest.mark.parametrize("own", [[], [{"key": "edge"}]])
def test_servers_on_the_ports_of_a_node_get_only_their_own_tolerations(setting: str, own: list[dict[str, str]]) -> None:
    settings = [setting, *(f"tolerations[0].key={each['key']}" for each in own)]
    manifests = render("providers.hosted.enabled=true", *(f"providers.hosted.server.{each}" for each in settings))
    pod = find_object(manifests, "Deployment", "dns-api-server")["spec"]["template"]["spec"]
    assert pod.get("tolerations", []) == own
