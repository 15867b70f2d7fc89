"""Tests that kubectl shows the same errors as with kube-apiserver."""

import json
from typing import Any

import pytest

from tests.dns_api.standalone.kubectl.command import Command
from tests.dns_api.standalone.kubectl.crontab import crontab


def config_map(name: str = "settings", **more: Any) -> str:
    return json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}} | more)


def test_invalid_labels_are_rejected(kubectl: Command) -> None:
    wrong = json.dumps(
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "x", "labels": {"a b": "c", "d": "e f"}}}
    )
    stderr = kubectl.fails("create", "-f", "-", stdin=wrong)
    assert 'metadata.labels: Invalid value: "a b"' in stderr
    assert 'metadata.labels: Invalid value: "e f"' in stderr


@pytest.mark.parametrize("name", ["default", "kube-system"])
def test_system_namespaces_cannot_be_deleted(cluster: Command, name: str) -> None:
    stderr = cluster.fails("delete", "namespace", name)
    assert "this namespace may not be deleted" in stderr
    assert cluster.json("get", "namespace", name)["status"]["phase"] == "Active"


@pytest.mark.slow
@pytest.mark.cluster
def test_oversized_annotations_are_rejected(kubectl: Command) -> None:
    stderr = kubectl.fails("apply", "-f", "-", stdin=config_map(data={"a": "x" * 270_000}))
    assert "metadata.annotations: Too long: may not be more than 262144 bytes" in stderr
    assert kubectl.ok("apply", "--server-side", "-f", "-", stdin=config_map(data={"a": "x" * 270_000}))


@pytest.mark.slow
@pytest.mark.cluster
def test_secret_rejects_changes_to_immutable_fields(kubectl: Command) -> None:
    kubectl.ok("create", "secret", "generic", "login", "--from-literal=a=b")
    retyped = kubectl.fails("patch", "secret", "login", "--type=merge", "-p", '{"type":"kubernetes.io/tls"}')
    assert "type: Invalid value" in retyped
    assert "field is immutable" in retyped
    kubectl.ok("patch", "secret", "login", "--type=merge", "-p", '{"immutable":true}')
    changed = kubectl.fails("patch", "secret", "login", "--type=merge", "-p", '{"data":{"a":"Yw=="}}')
    assert "data: Forbidden: field is immutable when `immutable` is set" in changed


def test_non_structural_crd_schema_is_rejected(cluster: Command) -> None:
    definition = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "broken.example.org"},
        "spec": {
            "group": "example.org",
            "scope": "Namespaced",
            "names": {"plural": "broken", "kind": "Broken"},
            "versions": [
                {
                    "name": "v1",
                    "served": True,
                    "storage": True,
                    "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": {"properties": {}}}}},
                }
            ],
        },
    }
    stderr = cluster.fails("create", "-f", "-", stdin=json.dumps(definition))
    assert 'The CustomResourceDefinition "broken.example.org" is invalid' in stderr
    assert (
        "spec.validation.openAPIV3Schema.properties[spec].type: Required value" in stderr
        or "spec.versions[0].schema.openAPIV3Schema.properties[spec].type: Required value" in stderr
    )


@pytest.mark.slow
@pytest.mark.cluster
def test_failed_cel_rule_reports_its_message(kubectl: Command) -> None:
    kubectl.ok("create", "-f", "-", stdin=crontab(image="alpine"))
    stderr = kubectl.fails("patch", "ct", "nightly", "--type=merge", "-p", '{"spec":{"mode":"loud"}}')
    assert stderr.startswith('The CronTab "nightly" is invalid: spec: Invalid value: ')
    assert stderr.endswith(": loud jobs need two replicas\n")
    wrong = kubectl.fails("patch", "ct", "nightly", "--type=merge", "-p", '{"spec":{"mode":"shrill"}}')
    assert 'spec.mode: Unsupported value: "shrill": supported values: "quiet", "loud"' in wrong
