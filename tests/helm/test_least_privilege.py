"""Check the chart's RBAC rules, alerts and dashboards against a running installation."""

import re
from collections.abc import Iterator

import dns.message
import dns.query
import pytest

from tests.helm.cluster import Cluster, run_cluster
from tests.helm.lifecycle import create_everything, delete_everything
from tests.helm.monitoring import EVERYDAY, FAULTS, PASSED_S, STEP_S, alerts, build_history, compare_alerts, panels
from tests.helm.promql import UnknownLabelError, result_labels
from tests.helm.promtool import Expectation, Vector, find_mismatches, parse_samples
from tests.helm.rbac import Permission, required_permission

pytestmark = pytest.mark.slow

_OTHER_PROVIDERS = "only a hosted zone has endpoints here"
TIMING_DEPENDENT = {
    "dns-api-manager: get hostedzones.hosted.dns.appthrust.io": "read after a create conflict",
    "dns-api-manager: get providers.dns.appthrust.io": "read by admission on a cache miss",
    "dns-api-manager: get zones.dns.appthrust.io": "read by admission on a cache miss",
    "dns-api-manager: patch events": "increments the count of a repeated Event",
}
"""Permissions whose use depends on timing, with the reason for granting each."""
NOT_NEEDED_HERE = {
    "dns-api-manager: get configmaps extension-apiserver-authentication in kube-system": "part of a built-in role",
    "dns-api-server: get hostedzones.hosted.dns.appthrust.io": "granted together with list and watch",
    "dns-api-manager: create endpointrecordsetconversions.endpoint.cloudflare.dns.appthrust.io": _OTHER_PROVIDERS,
    "dns-api-manager: create endpointrecordsetconversions.endpoint.external.dns.appthrust.io": _OTHER_PROVIDERS,
    "dns-api-manager: create endpointrecordsetconversions.endpoint.route53.dns.appthrust.io": _OTHER_PROVIDERS,
    "dns-api-manager: create endpointrecordsetconversions.endpoint.rfc2136.dns.appthrust.io": _OTHER_PROVIDERS,
    "dns-api-manager: create endpointrecordsetconversions.endpoint.webhook.dns.appthrust.io": _OTHER_PROVIDERS,
    "dns-api-manager: patch rfc2136identities/status.rfc2136.dns.appthrust.io": "there is no RFC2136Identity here",
}
"""Permissions that this scenario never uses, with the reason for granting each."""


@pytest.fixture(scope="module")
def exercised(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Cluster, Vector]]:
    """Run the full lifecycle, then yield the cluster and the metrics scraped before deletion."""
    with run_cluster(tmp_path_factory.mktemp("cluster")) as started:
        create_everything(started)
        dns.query.udp(dns.message.make_query("example.com", "SOA"), "127.0.0.1", 5, started.dns_port)
        manager, server = started.metrics()
        delete_everything(started)
        samples = parse_samples(manager, pod="dns-api-manager-0", instance="10.0.0.1:8080")
        yield started, samples | parse_samples(server, pod="dns-api-server-0", instance="10.0.0.2:8080")


@pytest.fixture(scope="module")
def cluster(exercised: tuple[Cluster, Vector]) -> Cluster:
    return exercised[0]


@pytest.fixture(scope="module")
def scraped(exercised: tuple[Cluster, Vector]) -> Vector:
    return exercised[1]


def test_no_request_is_denied(cluster: Cluster) -> None:
    assert set(map(str, cluster.manager_proxy.refused)) == set()
    assert set(map(str, cluster.server_proxy.refused)) == set()


def test_every_granted_permission_is_used(cluster: Cluster) -> None:
    unused = {
        f"{account}: {permission}"
        for account, proxy in (("dns-api-manager", cluster.manager_proxy), ("dns-api-server", cluster.server_proxy))
        for permission in cluster.permissions(account) - proxy.used
    }
    assert unused - TIMING_DEPENDENT.keys() == NOT_NEEDED_HERE.keys()
    assert TIMING_DEPENDENT.keys() <= {
        f"dns-api-manager: {permission}" for permission in cluster.permissions("dns-api-manager")
    }


@pytest.mark.parametrize(
    ("method", "target", "needed"),
    [
        ("GET", "/api/v1/namespaces?limit=500", Permission("", "namespaces", "list")),
        ("GET", "/api/v1/namespaces/a", Permission("", "namespaces", "get", None, "a")),
        ("GET", "/apis/g/v1/namespaces/a/things/b", Permission("g", "things", "get", "a", "b")),
        ("GET", "/apis/g/v1/things?watch=1", Permission("g", "things", "watch")),
        (
            "PATCH",
            "/apis/g/v1/namespaces/a/things/b/status?force=true",
            Permission("g", "things/status", "patch", "a", "b"),
        ),
        ("DELETE", "/apis/g/v1/namespaces/a/things", Permission("g", "things", "deletecollection", "a")),
        ("POST", "/apis/g/v1/namespaces/a/things", Permission("g", "things", "create", "a")),
        ("PUT", "/apis/g/v1/namespaces/a/things/b", Permission("g", "things", "update", "a", "b")),
        ("GET", "/apis", None),
        ("GET", "/apis/g/v1", None),
    ],
)
def test_requests_map_to_kubernetes_rbac_permissions(method: str, target: str, needed: Permission | None) -> None:
    assert required_permission(method, target) == needed


def test_alerts_and_panels_use_existing_labels(scraped: Vector) -> None:
    labels: dict[str, set[str]] = {
        **{f"dns_api_dnssec_{name}": {"zone"} for name in ("error", "signature_expiry_seconds")},  # only if signed
        "dns_api_served_zone_invalid": {"zone"},  # only after the first check
        "dns_api_zone_stale_servers": {"zone"},  # only while a server is stale
        "dns_api_zone_unserved": {"zone"},  # only during an outage
        "dns_api_record_set_unhealthy": {"record_set"},  # only while a health check fails
        "dns_api_audit_findings": {"owner", "cause"},  # only while there are findings
        "dns_api_orphaned_record_sets": {"zone"},  # only while there are orphans
        "aggregator_unavailable_apiservice": {"name"},
    }  # from kube-apiserver
    for each in scraped:
        labels.setdefault(dict(each)["__name__"], set()).update(dict(each))

    def labels_of(name: str) -> set[str]:
        return labels[name] - {"__name__"}

    for title, expression, legend in panels():
        assert set(re.findall(r"{{(\w+)}}", legend)) <= result_labels(expression, labels_of), title
    for alert in alerts():
        referenced = set(re.findall(r"\$labels\.(\w+)", "".join(alert["annotations"].values())))
        assert referenced <= result_labels(alert["expr"], labels_of), alert["alert"]


@pytest.mark.parametrize(
    "expression",
    [
        'rate(a{typo="x"}[5m])',
        "sum by (typo) (a)",
        "max by (pod) (sum by (zone) (a))",
        "a unless on (pod) sum by (zone) (a)",
        '1 < (absent(a{typo="x"}))',
    ],
)
def test_label_check_finds_unknown_labels(expression: str) -> None:
    with pytest.raises(UnknownLabelError):
        result_labels(expression, lambda _: {"pod", "zone"})


@pytest.mark.parametrize("dropped", ["", "pod"], ids=["chart", "without pods"])
def test_dashboard_panels_have_data_for_their_legends(scraped: Vector, dropped: str) -> None:
    scraped = {type(labels)(each for each in labels if each[0] != dropped): value for labels, value in scraped.items()}
    expectations = []
    for _, expression, legend in panels():
        for label in re.findall(r"{{(\w+)}}", legend) or [""]:
            labeled = f'label_replace({expression}, "found", "yes", "{label}", ".+")' if label else expression
            expectations.append(
                Expectation(f"group by (found) ({labeled})", PASSED_S, [{"found": "yes"} if label else {}])
            )
    assert find_mismatches([], build_history(scraped), expectations, STEP_S) == ""


def test_no_alert_fires_when_healthy(scraped: Vector) -> None:
    assert compare_alerts(build_history(scraped), []) == ""
    for what, events in EVERYDAY.items():
        assert compare_alerts(build_history(scraped, *events), []) == "", what


def test_each_fault_triggers_only_its_own_alert(scraped: Vector) -> None:
    assert {alert["alert"] for alert in alerts()} == {*FAULTS, "DnsApiServerGroupDown"}
    for name, faults in FAULTS.items():
        assert compare_alerts(build_history(scraped, *faults), [name]) == "", name
