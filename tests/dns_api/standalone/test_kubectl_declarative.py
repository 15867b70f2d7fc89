"""Tests for kubectl apply, diff and replace."""

import json

import pytest

from tests.dns_api.standalone.kubectl.command import Command
from tests.dns_api.standalone.kubectl.crontab import crontab

pytestmark = [pytest.mark.slow, pytest.mark.cluster]


def test_apply_reports_created_unchanged_and_configured(kubectl: Command) -> None:
    assert kubectl.ok("apply", "-f", "-", stdin=crontab()) == "crontab.stable.example.com/nightly created\n"
    assert kubectl.ok("apply", "-f", "-", stdin=crontab()) == "crontab.stable.example.com/nightly unchanged\n"
    before = kubectl.json("get", "ct", "nightly")
    assert kubectl.ok("apply", "-f", "-", stdin=crontab(replicas=3)).endswith(" configured\n")
    after = kubectl.json("get", "ct", "nightly")
    assert after["spec"] == {"schedule": "0 3 * * *", "image": "busybox", "replicas": 3}
    assert after["metadata"]["generation"] == before["metadata"]["generation"] + 1
    assert after["metadata"]["uid"] == before["metadata"]["uid"]


def test_apply_removes_omitted_fields(kubectl: Command) -> None:
    kubectl.ok("apply", "-f", "-", stdin=crontab(image="alpine", labels={"team": "a"}))
    kubectl.ok("apply", "-f", "-", stdin=crontab())
    found = kubectl.json("get", "ct", "nightly")
    assert found["spec"]["image"] == "busybox"
    assert "labels" not in found["metadata"]


def test_apply_merges_service_ports_by_key(kubectl: Command) -> None:
    service = """
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  ports:
  - {name: http, port: 80}
"""
    kubectl.ok("apply", "-f", "-", stdin=service)
    kubectl.ok("patch", "service", "web", "-p", '{"spec":{"ports":[{"name":"dns","port":53,"protocol":"UDP"}]}}')
    assert kubectl.ok("apply", "-f", "-", stdin=service.replace("port: 80", "port: 80, appProtocol: h2c")).endswith(
        "service/web configured\n"
    )
    ports = {port["name"]: port for port in kubectl.json("get", "service", "web")["spec"]["ports"]}
    assert set(ports) == {"http", "dns"}
    assert ports["http"]["appProtocol"] == "h2c"


def test_server_side_apply_conflict_reports_manager(kubectl: Command) -> None:
    apply = ("apply", "--server-side", "-f", "-")
    assert kubectl.ok(*apply, stdin=crontab(replicas=2)).endswith(" serverside-applied\n")
    stderr = kubectl.fails(*apply, "--field-manager=other", stdin=crontab(replicas=4))
    assert 'conflict with "kubectl": .spec.replicas' in stderr
    assert kubectl.ok(*apply, "--field-manager=other", "--force-conflicts", stdin=crontab(replicas=4))
    managers = kubectl.json("get", "ct", "nightly", "--show-managed-fields")["metadata"]["managedFields"]
    owners = {entry["manager"] for entry in managers if "f:replicas" in entry["fieldsV1"].get("f:spec", {})}
    assert owners == {"other"}


def test_server_side_apply_takes_over_from_client_side_apply(kubectl: Command) -> None:
    kubectl.ok("apply", "-f", "-", stdin=crontab(image="alpine"))
    manifest = crontab(labels={"team": "a"})
    assert kubectl.ok("apply", "--server-side", "-f", "-", stdin=manifest).endswith(" serverside-applied\n")
    found = kubectl.json("get", "ct", "nightly", "--show-managed-fields")
    assert found["metadata"]["labels"] == {"team": "a"}
    assert found["spec"] == {"schedule": "0 3 * * *", "image": "busybox", "replicas": 1}
    assert {entry["manager"] for entry in found["metadata"]["managedFields"]} <= {"kubectl", "kubectl-last-applied"}


def test_diff_shows_changes_without_applying_them(kubectl: Command) -> None:
    kubectl.ok("apply", "-f", "-", stdin=crontab())
    assert kubectl.ok("diff", "-f", "-", stdin=crontab()) == ""
    result = kubectl.run("diff", "-f", "-", stdin=crontab(replicas=7))
    assert (result.code, result.stderr) == (1, "")
    assert "-  replicas: 1\n+  replicas: 7\n" in result.stdout
    assert "managedFields" not in result.stdout
    server_side = kubectl.run("diff", "--server-side", "--force-conflicts", "-f", "-", stdin=crontab(replicas=7))
    assert (server_side.code, server_side.stderr) == (1, "")
    assert "+  replicas: 7\n" in server_side.stdout
    assert kubectl.json("get", "ct", "nightly")["spec"]["replicas"] == 1


def test_replace_overwrites_only_existing_object(kubectl: Command) -> None:
    assert "Error from server (NotFound)" in kubectl.fails("replace", "-f", "-", stdin=crontab())
    kubectl.ok("create", "-f", "-", stdin=crontab(image="alpine", labels={"team": "a"}))
    assert kubectl.ok("replace", "-f", "-", stdin=crontab(replicas=2)).endswith(" replaced\n")
    found = kubectl.json("get", "ct", "nightly")
    assert (found["spec"]["image"], found["spec"]["replicas"]) == ("busybox", 2)
    assert "labels" not in found["metadata"]
    assert "crontab.stable.example.com/nightly replaced" in kubectl.ok("replace", "--force", "-f", "-", stdin=crontab())


def test_invalid_manifest_reports_all_errors(kubectl: Command) -> None:
    wrong = crontab(schedule="x", replicas=11, steps=[{"name": "a"}, {"name": "b", "command": 7}])
    for command in (("create",), ("apply",)):
        stderr = kubectl.fails(*command, "-f", "-", stdin=wrong)
        assert stderr.startswith('The CronTab "nightly" is invalid: ')
        assert "spec.schedule: Invalid value" in stderr
        assert "spec.replicas: Invalid value: 11" in stderr
        assert "spec.steps[1].command: Invalid value" in stderr
    stderr = kubectl.fails("apply", "--server-side", "-f", "-", stdin=crontab(schedule="x", replicas=11))
    assert "spec.schedule" in stderr
    assert "spec.replicas" in stderr
    assert "NotFound" in kubectl.fails("get", "ct", "nightly")


def test_validate_flag_controls_unknown_field_handling(kubectl: Command) -> None:
    wrong = crontab(unheard=1)
    assert 'unknown field "spec.unheard"' in kubectl.fails("apply", "-f", "-", stdin=wrong)
    warned = kubectl.run("apply", "--validate=warn", "-f", "-", stdin=wrong)
    assert warned.code == 0
    assert 'Warning: unknown field "spec.unheard"' in warned.stderr
    assert kubectl.ok("apply", "--validate=ignore", "-f", "-", stdin=crontab("other", unheard=1))
    assert "unheard" not in kubectl.json("get", "ct", "other")["spec"]


def test_server_dry_run_returns_defaults_without_persisting(kubectl: Command) -> None:
    output = kubectl.ok("apply", "--dry-run=server", "-f", "-", stdin=crontab())
    assert output == "crontab.stable.example.com/nightly created (server dry run)\n"
    assert "NotFound" in kubectl.fails("get", "ct", "nightly")
    defaulted = kubectl.ok("create", "--dry-run=server", "-o", "jsonpath={.spec.image}", "-f", "-", stdin=crontab())
    assert defaulted == "busybox"


def test_apply_prune_deletes_omitted_objects(kubectl: Command) -> None:
    labels = {"app": "cron"}
    prune = ("apply", "--prune", "-l", "app=cron", "--prune-allowlist=stable.example.com/v1/CronTab", "-f", "-")
    kubectl.ok(*prune, stdin=crontab("a", labels=labels) + "\n---\n" + crontab("b", labels=labels))
    assert "crontab.stable.example.com/b pruned" in kubectl.ok(*prune, stdin=crontab("a", labels=labels))
    assert kubectl.ok("get", "ct", "-o", "name") == "crontab.stable.example.com/a\n"


def test_apply_creates_each_item_of_list_manifest(kubectl: Command) -> None:
    items = [json.loads(crontab(f"job-{number}")) for number in range(3)]
    manifest = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
    assert kubectl.ok("apply", "-f", "-", stdin=manifest).count(" created\n") == 3
    assert kubectl.ok("diff", "-f", "-", stdin=manifest) == ""
