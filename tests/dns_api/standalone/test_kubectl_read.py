"""Tests for read-only kubectl commands."""

import json

import pytest

from dns_api.standalone.resource import STANDARD_VERBS
from tests.dns_api.standalone.kubectl.command import Command
from tests.dns_api.standalone.kubectl.crontab import crontab

pytestmark = [pytest.mark.slow, pytest.mark.cluster]


@pytest.fixture
def populated(kubectl: Command) -> Command:
    """Return a kubectl command for a namespace with three CronTabs."""
    manifests = (
        crontab("a", replicas=3, labels={"team": "x"}),
        crontab("b", replicas=1, labels={"team": "x"}, image="alpine"),
        crontab("c", replicas=2, labels={"team": "y"}),
    )
    kubectl.ok("create", "-f", "-", stdin="\n---\n".join(manifests))
    return kubectl


def columns(line: str) -> list[str]:
    return line.split()


def test_get_prints_crd_printer_columns(populated: Command) -> None:
    ready = '{"status":{"conditions":[{"type":"Other","status":"False"},{"type":"Ready","status":"True"}]}}'
    populated.ok("patch", "ct", "a", "--subresource=status", "--type=merge", "-p", ready)
    header, first, second, _ = populated.ok("get", "crontabs").splitlines()
    assert columns(header) == ["NAME", "SCHEDULE", "REPLICAS", "READY", "AGE"]
    assert first.split()[:1] == ["a"]
    assert first.split()[-3:-1] == ["3", "True"]
    assert first.split()[-1].endswith("s")
    assert second.split()[-2] == "1"


def test_get_supports_sort_by_and_chunk_size(populated: Command) -> None:
    by_replicas = populated.ok("get", "ct", "--sort-by=.spec.replicas", "--no-headers").splitlines()
    assert [line.split()[0] for line in by_replicas] == ["b", "c", "a"]
    in_pages = populated.ok("get", "ct", "--chunk-size=1", "--no-headers").splitlines()
    assert [line.split()[0] for line in in_pages] == ["a", "b", "c"]


def test_get_all_includes_custom_resources_in_category(populated: Command) -> None:
    output = populated.ok("get", "all")
    assert "crontab.stable.example.com/a" in output


def test_get_watch_prints_existing_objects_then_changes(populated: Command) -> None:
    with populated.stream("get", "ct", "-w") as watch:
        watch.wait_for_line(lambda line: line.startswith("c "))
        assert columns(watch.seen[0]) == ["NAME", "SCHEDULE", "REPLICAS", "READY", "AGE"]
        populated.ok("patch", "ct", "b", "--type=merge", "-p", '{"spec":{"replicas":9}}')
        changed = watch.wait_for_line(lambda line: line.startswith("b "))
        assert " 9 " in changed
        populated.ok("create", "-f", "-", stdin=crontab("d"))
        watch.wait_for_line(lambda line: line.startswith("d "))
        populated.ok("delete", "ct", "a", "--wait=false")
        watch.wait_for_line(lambda line: line.startswith("a "))


def test_describe_shows_the_object_and_its_events(populated: Command) -> None:
    uid = populated.json("get", "ct", "a")["metadata"]["uid"]
    _post_event(populated, "a", uid)
    described = populated.ok("describe", "ct", "a")
    assert "API Version:  stable.example.com/v1" in described
    assert "Replicas:  3" in described
    assert "Refused" in described
    assert "the schedule is odd" in described


def test_events_command_filters_by_object_and_type(populated: Command) -> None:
    uid = populated.json("get", "ct", "b")["metadata"]["uid"]
    _post_event(populated, "b", uid)
    lines = populated.ok("events", "--for", "crontab/b").splitlines()
    assert columns(lines[0]) == ["LAST", "SEEN", "TYPE", "REASON", "OBJECT", "MESSAGE"]
    assert "the schedule is odd" in lines[1]
    assert "Refused" in populated.ok("get", "events")
    assert "Refused" in populated.ok("get", "events.events.k8s.io")
    assert "CronTab/b" in populated.ok("events", "--types=Warning")


def _post_event(kubectl: Command, name: str, uid: str) -> None:
    event = {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": f"{name}.1"},
        "type": "Warning",
        "reason": "Refused",
        "message": "the schedule is odd",
        "count": 1,
        "firstTimestamp": "2026-01-01T00:00:00Z",
        "lastTimestamp": "2026-01-01T00:00:00Z",
        "source": {"component": "test"},
        "involvedObject": {
            "apiVersion": "stable.example.com/v1",
            "kind": "CronTab",
            "name": name,
            "namespace": kubectl.namespace,
            "uid": uid,
        },
    }
    kubectl.ok("create", "-f", "-", stdin=json.dumps(event))


def test_describe_supports_builtin_kinds(kubectl: Command) -> None:
    kubectl.ok("create", "secret", "generic", "login", "--from-literal=password=hunter2")
    kubectl.ok("create", "configmap", "settings", "--from-literal=a=1")
    kubectl.ok("create", "service", "clusterip", "web", "--tcp=80:8080")
    kubectl.ok("create", "serviceaccount", "robot")
    lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "leader"}, "spec": {}}
    kubectl.ok("create", "-f", "-", stdin=json.dumps(lease))
    cluster_scoped = (f"namespace/{kubectl.namespace}", "crd/crontabs.stable.example.com")
    for kind in (*cluster_scoped, "secret", "configmap", "service", "serviceaccount", "lease"):
        described = kubectl.ok("describe", kind)
        assert "Name:" in described, kind
        assert "hunter2" not in described, kind


def test_describe_supports_service_and_endpoint_slice(kubectl: Command) -> None:
    kubectl.ok("create", "service", "clusterip", "web", "--tcp=80:8080")
    endpoints = {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"name": "web-1", "labels": {"kubernetes.io/service-name": "web"}},
        "addressType": "IPv4",
        "endpoints": [{"addresses": ["192.0.2.7"], "conditions": {"ready": True}}],
        "ports": [{"port": 8080}],
    }
    kubectl.ok("create", "-f", "-", stdin=json.dumps(endpoints))
    assert "Name:                     web" in kubectl.ok("describe", "service", "web")
    assert "192.0.2.7" in kubectl.ok("describe", "endpointslice", "web-1")


def test_explain_describes_custom_and_builtin_fields(kubectl: Command) -> None:
    root = kubectl.ok("explain", "crontab")
    assert "GROUP:      stable.example.com\nKIND:       CronTab\nVERSION:    v1\n" in root
    assert "A job that runs on a schedule." in root
    assert "metadata\t<ObjectMeta>" in root
    spec = kubectl.ok("explain", "ct.spec")
    assert "schedule\t<string> -required-" in spec
    assert "When it runs." in spec
    assert "FIELD: name <string>" in kubectl.ok("explain", "crontab.spec.steps.name")
    assert "finalizers\t<[]string>" in kubectl.ok("explain", "crontab.metadata")
    assert "targetPort\t<IntOrString>" in kubectl.ok("explain", "service.spec.ports")
    assert "holderIdentity" in kubectl.ok("explain", "lease", "--recursive")
    assert "additionalPrinterColumns" in kubectl.ok("explain", "crd.spec.versions")
    assert 'field "unheard" does not exist' in kubectl.fails("explain", "crontab.spec.unheard")


@pytest.mark.parametrize(
    "kind",
    [
        "apiservices",
        "configmaps",
        "endpointslices",
        "events",
        "namespaces",
        "secrets",
        "selfsubjectaccessreviews",
        "selfsubjectreviews",
        "selfsubjectrulesreviews",
        "serviceaccounts",
        "validatingwebhookconfigurations",
    ],
)
def test_explain_supports_all_builtin_kinds(kubectl: Command, kind: str) -> None:
    assert "FIELDS:" in kubectl.ok("explain", kind)


def test_explain_supports_openapi_v2(kubectl: Command) -> None:
    spec = kubectl.ok("explain", "crontab.spec", "--output=plaintext-openapiv2")
    assert "schedule\t<string> -required-" in spec
    assert "targetPort\t<string>" in kubectl.ok("explain", "service.spec.ports", "--output=plaintext-openapiv2")


def test_explain_distinguishes_api_versions(kubectl: Command) -> None:
    assert "involvedObject" in kubectl.ok("explain", "events")
    assert "regarding" in kubectl.ok("explain", "events", "--api-version=events.k8s.io/v1")


def test_api_resources_and_api_versions_list_served_apis(kubectl: Command) -> None:
    lines = [columns(line) for line in kubectl.ok("api-resources").splitlines()]
    assert ["crontabs", "ct", "stable.example.com/v1", "true", "CronTab"] in lines
    assert ["namespaces", "ns", "v1", "false", "Namespace"] in lines
    wide = columns(kubectl.ok("api-resources", "--api-group=stable.example.com", "-o", "wide").splitlines()[1])
    assert set(wide[5].split(",")) == set(STANDARD_VERBS)
    only_created = kubectl.ok("api-resources", "--verbs=create", "--namespaced=false", "-o", "name").splitlines()
    assert "selfsubjectaccessreviews.authorization.k8s.io" in only_created
    versions = kubectl.ok("api-versions").splitlines()
    assert "stable.example.com/v1" in versions
    assert "v1" in versions


def test_kubectl_reads_the_server_version(kubectl: Command) -> None:
    result = kubectl.run("version", "-o", "json")
    assert result.code == 0
    assert all("version skew" in line for line in result.stderr.splitlines())
    versions = json.loads(result.stdout)
    assert versions["serverVersion"]["major"] == versions["clientVersion"]["major"]


def test_auth_commands_report_admin_access(kubectl: Command) -> None:
    assert kubectl.ok("auth", "can-i", "delete", "crontabs") == "yes\n"
    assert kubectl.ok("auth", "can-i", "get", "crontabs", "--subresource=status") == "yes\n"
    assert kubectl.ok("auth", "can-i", "get", "/version") == "yes\n"
    assert "*.*" in kubectl.ok("auth", "can-i", "--list")
    assert "system:masters" in kubectl.ok("auth", "whoami")


def test_crd_is_served_from_establishment_until_deletion(cluster: Command) -> None:
    definition = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "widgets.example.org"},
        "spec": {
            "group": "example.org",
            "scope": "Cluster",
            "names": {"plural": "widgets", "kind": "Widget"},
            "versions": [
                {
                    "name": "v1alpha1",
                    "served": True,
                    "storage": True,
                    "schema": {
                        "openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True},
                    },
                }
            ],
        },
    }
    cluster.ok("create", "-f", "-", stdin=json.dumps(definition))
    cluster.ok("wait", "--for=condition=Established", "crd/widgets.example.org", "--timeout=20s")
    widget = {"apiVersion": "example.org/v1alpha1", "kind": "Widget", "metadata": {"name": "w"}, "any": {"thing": 1}}
    cluster.ok("apply", "-f", "-", stdin=json.dumps(widget))
    assert columns(cluster.ok("get", "widgets").splitlines()[0]) == ["NAME", "AGE"]
    cluster.ok("delete", "crd", "widgets.example.org", "--timeout=25s")
    assert "could not find" in cluster.fails("get", "--raw", "/apis/example.org/v1alpha1/widgets")
