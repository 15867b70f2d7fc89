"""What the server refuses, in the words that Kubernetes has for it."""

import json
from typing import Any

import pytest

from tests.standalone.kubectl.command import Command
from tests.standalone.kubectl.crontab import crontab


def config_map(name: str = "settings", **more: Any) -> str:
    return json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}} | more)


def test_labels_that_are_none(kubectl: Command) -> None:
    wrong = json.dumps(
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "x", "labels": {"a b": "c", "d": "e f"}}}
    )
    complaint = kubectl.fails("create", "-f", "-", stdin=wrong)
    assert 'metadata.labels: Invalid value: "a b"' in complaint
    assert 'metadata.labels: Invalid value: "e f"' in complaint


@pytest.mark.parametrize("name", ["default", "kube-system"])
def test_the_namespaces_the_server_lives_on_stay(cluster: Command, name: str) -> None:
    complaint = cluster.fails("delete", "namespace", name)
    assert "this namespace may not be deleted" in complaint
    assert cluster.json("get", "namespace", name)["status"]["phase"] == "Active"


def test_annotations_past_their_limit(kubectl: Command) -> None:
    complaint = kubectl.fails("apply", "-f", "-", stdin=config_map(data={"a": "x" * 270_000}))
    assert "metadata.annotations: Too long: may not be more than 262144 bytes" in complaint
    assert kubectl.ok("apply", "--server-side", "-f", "-", stdin=config_map(data={"a": "x" * 270_000}))


def test_a_secret_keeps_its_type_and_an_immutable_one_its_data(kubectl: Command) -> None:
    kubectl.ok("create", "secret", "generic", "login", "--from-literal=a=b")
    retyped = kubectl.fails("patch", "secret", "login", "--type=merge", "-p", '{"type":"kubernetes.io/tls"}')
    assert "type: Invalid value" in retyped
    assert "field is immutable" in retyped
    kubectl.ok("patch", "secret", "login", "--type=merge", "-p", '{"immutable":true}')
    changed = kubectl.fails("patch", "secret", "login", "--type=merge", "-p", '{"data":{"a":"Yw=="}}')
    assert "data: Forbidden: field is immutable when `immutable` is set" in changed


def test_a_definition_whose_schema_is_not_structural(cluster: Command) -> None:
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
    complaint = cluster.fails("create", "-f", "-", stdin=json.dumps(definition))
    assert 'The CustomResourceDefinition "broken.example.org" is invalid' in complaint
    assert (
        "spec.validation.openAPIV3Schema.properties[spec].type: Required value" in complaint
        or "spec.versions[0].schema.openAPIV3Schema.properties[spec].type: Required value" in complaint
    )


def test_a_validation_rule_says_its_message(kubectl: Command) -> None:
    kubectl.ok("create", "-f", "-", stdin=crontab(image="alpine"))
    complaint = kubectl.fails("patch", "ct", "nightly", "--type=merge", "-p", '{"spec":{"mode":"loud"}}')
    assert complaint.startswith('The CronTab "nightly" is invalid: spec: Invalid value: ')
    assert complaint.endswith(": loud jobs need two replicas\n")
    wrong = kubectl.fails("patch", "ct", "nightly", "--type=merge", "-p", '{"spec":{"mode":"shrill"}}')
    assert 'spec.mode: Unsupported value: "shrill": supported values: "quiet", "loud"' in wrong
