"""Tests for kubectl create, edit, patch, delete and wait."""

import base64
import json
from pathlib import Path

import pytest

from tests.dns_api.standalone.kubectl.command import Command
from tests.dns_api.standalone.kubectl.crontab import crontab

pytestmark = [pytest.mark.slow, pytest.mark.cluster]


def test_create_secret_preserves_binary_data(kubectl: Command, tmp_path: Path) -> None:
    content = bytes(range(256))
    (tmp_path / "blob").write_bytes(content)
    arguments = ("--from-literal=user=me", f"--from-file={tmp_path / 'blob'}")
    assert kubectl.ok("create", "secret", "generic", "login", *arguments) == "secret/login created\n"
    found = kubectl.json("get", "secret", "login")
    assert found["type"] == "Opaque"
    assert base64.b64decode(found["data"]["user"]) == b"me"
    assert base64.b64decode(found["data"]["blob"]) == content


def test_create_configmap_keeps_text_and_bytes(kubectl: Command, tmp_path: Path) -> None:
    (tmp_path / "blob").write_bytes(b"\xff\x00")
    kubectl.ok("create", "configmap", "settings", "--from-literal=a=1", f"--from-file={tmp_path / 'blob'}")
    found = kubectl.json("get", "configmap", "settings")
    assert found["data"] == {"a": "1"}
    assert base64.b64decode(found["binaryData"]["blob"]) == b"\xff\x00"


def test_create_service_and_service_account(kubectl: Command) -> None:
    assert kubectl.ok("create", "service", "clusterip", "web", "--tcp=80:8080") == "service/web created\n"
    (port,) = kubectl.json("get", "service", "web")["spec"]["ports"]
    assert (port["port"], port["targetPort"], port["protocol"]) == (80, 8080, "TCP")
    assert kubectl.ok("create", "serviceaccount", "robot") == "serviceaccount/robot created\n"


def test_create_ingress(kubectl: Command) -> None:
    create = (
        "create",
        "ingress",
        "web",
        "--class=edge",
        "--rule=a.test/x*=web:80,tls=key",
        "--default-backend=web:http",
    )
    expected = kubectl.json(*create, "--dry-run=client")["spec"]
    kubectl.ok(*create)
    assert kubectl.json("get", "ingress", "web")["spec"] == expected
    assert kubectl.ok("get", "ing", "--no-headers").split()[:5] == ["web", "edge", "a.test", "80,", "443"]


def test_edit_saves_editor_changes(kubectl: Command, tmp_path: Path) -> None:
    editor = tmp_path / "editor"
    editor.write_text("#!/bin/sh\nsed -i 's/replicas: 1/replicas: 5/' \"$1\"\n")
    editor.chmod(0o755)
    kubectl.ok("create", "-f", "-", stdin=crontab())
    edited = kubectl.ok("edit", "ct", "nightly", environment={"EDITOR": str(editor)})
    assert edited == "crontab.stable.example.com/nightly edited\n"
    assert kubectl.json("get", "ct", "nightly")["spec"]["replicas"] == 5


@pytest.mark.parametrize(
    ("patch_type", "patch"),
    [
        ("merge", {"spec": {"replicas": 4, "image": None}}),
        ("json", [{"op": "replace", "path": "/spec/replicas", "value": 4}, {"op": "remove", "path": "/spec/image"}]),
    ],
)
def test_custom_resource_supports_merge_and_json_patch(kubectl: Command, patch_type: str, patch: object) -> None:
    kubectl.ok("create", "-f", "-", stdin=crontab(image="alpine"))
    output = kubectl.ok("patch", "ct", "nightly", f"--type={patch_type}", "-p", json.dumps(patch))
    assert output == "crontab.stable.example.com/nightly patched\n"
    assert kubectl.json("get", "ct", "nightly")["spec"] == {"schedule": "0 3 * * *", "image": "busybox", "replicas": 4}


def test_strategic_patch_works_only_for_builtin_kinds(kubectl: Command) -> None:
    kubectl.ok("create", "-f", "-", stdin=crontab())
    stderr = kubectl.fails("patch", "ct", "nightly", "-p", '{"spec":{"replicas":2}}')
    assert "application/strategic-merge-patch+json is not supported by stable.example.com/v1, Kind=CronTab" in stderr
    kubectl.ok("create", "configmap", "settings", "--from-literal=a=1")
    kubectl.ok("patch", "configmap", "settings", "-p", '{"data":{"b":"2"}}')
    assert kubectl.json("get", "configmap", "settings")["data"] == {"a": "1", "b": "2"}


def test_spec_and_status_are_patched_independently(kubectl: Command) -> None:
    kubectl.ok("create", "-f", "-", stdin=crontab())
    status = {"status": {"conditions": [{"type": "Ready", "status": "True"}]}, "spec": {"replicas": 9}}
    patch = ("patch", "ct", "nightly", "--type=merge", "-p", json.dumps(status))
    kubectl.ok(*patch, "--subresource=status")
    found = kubectl.json("get", "ct", "nightly")
    assert found["spec"]["replicas"] == 1
    assert found["status"] == status["status"]
    assert found["metadata"]["generation"] == 1
    kubectl.ok("patch", "ct", "nightly", "--type=merge", "-p", '{"status":null,"spec":{"replicas":2}}')
    assert kubectl.json("get", "ct", "nightly", "--subresource=status")["status"] == status["status"]


def test_delete_blocks_until_finalizers_are_removed(kubectl: Command) -> None:
    kubectl.ok("create", "-f", "-", stdin=crontab())
    finalize = ("patch", "ct", "nightly", "--type=merge", "-p")
    kubectl.ok(*finalize, '{"metadata":{"finalizers":["example.com/hold"]}}')
    with kubectl.stream("delete", "ct", "nightly", "--timeout=25s") as deletion:
        deletion.wait_for_line(lambda line: '"nightly" deleted' in line)
        held = kubectl.json("get", "ct", "nightly")["metadata"]
        assert held["finalizers"] == ["example.com/hold"]
        assert held["deletionTimestamp"]
        kubectl.ok(*finalize, '{"metadata":{"finalizers":null}}')
        assert deletion.wait_for_exit() == 0
    assert "NotFound" in kubectl.fails("get", "ct", "nightly")


def _owner_and_dependent(kubectl: Command) -> None:
    kubectl.ok("create", "-f", "-", stdin=crontab("owner"))
    owner = {
        "apiVersion": "stable.example.com/v1",
        "kind": "CronTab",
        "name": "owner",
        "uid": kubectl.json("get", "ct", "owner")["metadata"]["uid"],
        "blockOwnerDeletion": True,
    }
    metadata = {"name": "dependent", "ownerReferences": [owner]}
    manifest = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}
    kubectl.ok("create", "-f", "-", stdin=json.dumps(manifest))


def test_wait_supports_create_condition_and_jsonpath(kubectl: Command) -> None:
    ready = '{"status":{"conditions":[{"type":"Ready","status":"True"}]}}'
    with kubectl.stream("wait", "--for=create", "ct/nightly", "--timeout=25s") as creation:
        kubectl.ok("create", "-f", "-", stdin=crontab())
        creation.wait_for_line(lambda line: "condition met" in line)
    with kubectl.stream("wait", "--for=condition=Ready", "ct/nightly", "--timeout=25s") as condition:
        kubectl.ok("patch", "ct", "nightly", "--subresource=status", "--type=merge", "-p", ready)
        condition.wait_for_line(lambda line: "condition met" in line)
    with kubectl.stream("wait", "--for=jsonpath={.spec.replicas}=3", "ct/nightly", "--timeout=25s") as field:
        kubectl.ok("patch", "ct", "nightly", "--type=merge", "-p", '{"spec":{"replicas":3}}')
        field.wait_for_line(lambda line: "condition met" in line)
