"""Tests for `dns-api apply`."""

import json
from pathlib import Path

import pytest

from tests.dns_api.cli.api import CONFIG_MAPS, ApiClient
from tests.dns_api.cli.command import Cli
from tests.support.objects import config_map, new_namespace, record_set, to_yaml, zone, zone_class


def test_apply_reports_created_configured_and_unchanged(cli: Cli, served_zone: str) -> None:
    name = "recordset.dns.appthrust.io/www"
    assert cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www"))) == f"{name} created\n"
    assert cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www"))) == f"{name} unchanged\n"
    assert cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www", "192.0.2.9"))) == f"{name} configured\n"
    assert cli.object("rrset/www")["spec"]["a"]["addresses"] == ["192.0.2.9"]


def test_apply_creates_dependencies_first(cli: Cli, cluster_cli: Cli, namespace: str, domain: str) -> None:
    other = f"{namespace}-other"
    manifests = [record_set("www"), zone(domain), zone_class()]
    for each in manifests:
        each["metadata"]["namespace"] = other
    manifests.append(new_namespace(other))
    printed = cluster_cli.ok("apply", "-f", "-", stdin=to_yaml(*manifests))
    assert [line.split("/")[0].split(".")[0] for line in printed.splitlines()] == [
        "namespace",
        "zoneclass",
        "zone",
        "recordset",
    ]


@pytest.mark.slow
def test_dry_run_validates_without_saving(cli: Cli, served_zone: str) -> None:
    created = cli.ok("apply", "--dry-run", "-f", "-", stdin=to_yaml(record_set("www")))
    assert created == "recordset.dns.appthrust.io/www created (dry run)\n"
    assert cli.fails("get", "rrset/www") == 'error: recordsets.dns.appthrust.io "www" not found\n'
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www")))
    for changed, verb in ((record_set("www"), "unchanged"), (record_set("www", ttl=5), "configured")):
        assert f" {verb} (dry run)" in cli.ok("apply", "--dry-run", "-f", "-", stdin=to_yaml(changed))
    assert cli.object("rrset/www")["spec"]["ttl"] == 60
    assert "spec.ttl: found 0" in cli.fails("apply", "--dry-run", "-f", "-", stdin=to_yaml(record_set("www", ttl=0)))


def test_apply_reports_all_errors_of_an_invalid_manifest(cli: Cli, served_zone: str, tmp_path: Path) -> None:
    path = tmp_path / "zone.yaml"
    wrong = record_set("bad", "1.2.3", "::1", owner="WWW", ttl=0)
    path.write_text(to_yaml(record_set("good"), wrong, record_set("fine")), encoding="utf-8")
    result = cli.run("apply", "-f", str(path))
    assert result.code == 1
    assert result.stdout == "recordset.dns.appthrust.io/good created\nrecordset.dns.appthrust.io/fine created\n"
    head, *errors, end = result.stderr.splitlines()
    assert head == f"rejected: {path} (document 2), recordset.dns.appthrust.io/bad"
    fields = [error.split(":")[0].strip() for error in errors]
    assert fields == ["spec.name", "spec.ttl", "spec.a.addresses[0]", "spec.a.addresses[1]"]
    assert end == "1 of 3 manifests rejected"


@pytest.mark.slow
def test_unknown_fields_do_not_hide_value_errors(cli: Cli, served_zone: str) -> None:
    wrong = record_set("bad", ttl=0)
    wrong["spec"] |= {"tll": 5, "nmae": "x"}
    stderr = cli.fails("apply", "-f", "-", stdin=to_yaml(wrong))
    for field in ("spec.tll: ", "spec.nmae: ", "spec.ttl: found 0"):
        assert stderr.count(field) == 1
    assert stderr.count("rejected: ") == 1


@pytest.mark.slow
def test_duplicate_record_is_admitted_with_a_conflict_condition(cli: Cli, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("first", owner="www")))
    cli.ok("wait", "rrset/first")
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("second", owner="www")))
    stderr = cli.fails("wait", "rrset/second", "--timeout", "1s")
    assert "RecordSetConflict" in cli.ok("describe", "rrset/second")
    assert "error: recordset.dns.appthrust.io/second is not Programmed" in stderr


def test_apply_continues_after_malformed_documents(cli: Cli, tmp_path: Path) -> None:
    path = tmp_path / "many.yaml"
    documents = [
        "a: b: c\n",
        to_yaml(config_map("one")),
        "- 1\n",
        "kind: ConfigMap\n",
        "a: 1\na: 2\n",
        to_yaml(config_map("two")),
    ]
    path.write_text("---\n".join(["# only a comment\n", *documents]), encoding="utf-8")
    result = cli.run("apply", "-f", str(path), "-f", str(tmp_path / "absent.yaml"))
    assert result.code == 1
    assert result.stdout == "configmap/one created\nconfigmap/two created\n"
    for number, error in (
        (1, ": invalid YAML: line 3, column 5"),
        (3, ": a manifest must be a mapping with apiVersion, kind and metadata, got a list"),
        (4, "\n  apiVersion: must be VERSION or GROUP/VERSION, got None\n  metadata: must be a mapping"),
        (5, ": line 16, column 1: duplicate key 'a'"),
    ):
        assert f"{path} (document {number}){error}" in result.stderr
    assert "absent.yaml: cannot be read: No such file or directory" in result.stderr
    assert "5 of 7 manifests rejected" in result.stderr


def test_apply_reads_directories_json_and_lists(cli: Cli, tmp_path: Path) -> None:
    (tmp_path / "b.yaml").write_text(to_yaml(config_map("b")), encoding="utf-8")
    items = {"apiVersion": "v1", "kind": "List", "items": [config_map("a1"), config_map("a2")]}
    (tmp_path / "a.json").write_text(json.dumps(items), encoding="utf-8")
    (tmp_path / "notes.txt").write_text("no manifest", encoding="utf-8")
    printed = cli.ok("apply", "-f", str(tmp_path))
    assert printed == "configmap/a1 created\nconfigmap/a2 created\nconfigmap/b created\n"


def test_field_manager_conflict_requires_force(cli: Cli, api: ApiClient, namespace: str) -> None:
    api.apply(CONFIG_MAPS, config_map("shared", {"key": "theirs"}, namespace=namespace), manager="gitops")
    mine = to_yaml(config_map("shared", {"key": "mine"}))
    stderr = cli.fails("apply", "-f", "-", stdin=mine)
    assert stderr.startswith("rejected: standard input (document 1), configmap/shared\n  data.key: ")
    assert "gitops" in stderr
    assert "--force" in stderr
    assert cli.object("cm/shared")["data"] == {"key": "theirs"}
    assert cli.ok("apply", "--force", "-f", "-", stdin=mine) == "configmap/shared configured\n"
    assert cli.object("cm/shared")["data"] == {"key": "mine"}


@pytest.mark.parametrize(
    ("change", "error"),
    [
        ({"kind": "Unheard"}, "the server does not serve kind 'Unheard' in 'v1'"),
        ({"metadata": {"name": "x", "namespace": "elsewhere"}}, "metadata.namespace: must match --namespace"),
        ({"metadata": {"name": "Not_A_Name"}}, "metadata.name: "),
        ({"metadata": {"name": "a/b?c"}}, "metadata.name: "),
    ],
)
def test_apply_rejects_invalid_kind_or_metadata(cli: Cli, change: dict[str, object], error: str) -> None:
    stderr = cli.fails("apply", "-f", "-", stdin=to_yaml({**config_map("x"), **change}))
    assert stderr.startswith("rejected: standard input (document 1)")
    assert error in stderr


@pytest.mark.parametrize("command", ["plan", "apply"])
def test_object_that_two_files_define_differently_is_left_unchanged(cli: Cli, tmp_path: Path, command: str) -> None:
    (tmp_path / "x.yaml").write_text(to_yaml(config_map("x", {"a": "live"})))
    assert cli.run("apply", "-f", str(tmp_path)).code == 0
    copy = config_map("x", {"a": "old"})
    copy["metadata"]["namespace"] = cli.namespace
    (tmp_path / "x copy.yaml").write_text(to_yaml(copy))

    result = cli.run(command, "-f", str(tmp_path))

    assert result.code == 1
    for name in ("x.yaml", "x copy.yaml"):
        assert f"{name} (document 1) defines the same object differently" in result.output
    assert "a: live" in cli.run("get", "configmap", "x", "-o", "yaml").stdout


def test_equal_manifests_of_one_object_are_applied_once(cli: Cli) -> None:
    result = cli.run("apply", "-f", "-", stdin=to_yaml(config_map("x", {"a": "1"}), config_map("x", {"a": "1"})))
    assert (result.code, result.stdout) == (0, "configmap/x created\n")


def test_missing_namespace_error_suggests_creating_it(cluster_cli: Cli) -> None:
    stderr = cluster_cli.in_namespace("nowhere").fails("apply", "-f", "-", stdin=to_yaml(config_map("x")))
    assert 'namespaces "nowhere" not found' in stderr
    assert "kind Namespace with the name nowhere" in stderr


@pytest.mark.slow
def test_get_output_can_recreate_a_deleted_object(cli: Cli, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www")))
    cli.ok("wait", "rrset/www")
    saved = cli.ok("get", "rrset", "-o", "yaml")
    assert "resourceVersion" in saved
    cli.ok("delete", "rrset/www")
    assert cli.ok("apply", "-f", "-", stdin=saved) == "recordset.dns.appthrust.io/www created\n"
    cli.ok("wait", "rrset/www")
    assert cli.ok("apply", "-f", "-", stdin=saved) == "recordset.dns.appthrust.io/www unchanged\n"


def test_apply_creates_a_crd_and_its_object_in_one_run(cli: Cli, cluster_cli: Cli, namespace: str) -> None:
    group = f"{namespace}.example.com"
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    definition = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"gadgets.{group}"},
        "spec": {
            "group": group,
            "scope": "Namespaced",
            "names": {"plural": "gadgets", "kind": "Gadget"},
            "versions": [version],
        },
    }
    gadget = {"apiVersion": f"{group}/v1", "kind": "Gadget", "metadata": {"name": "one"}}
    printed = cli.ok("apply", "-f", "-", stdin=to_yaml(gadget, definition))
    assert printed.splitlines()[1] == f"gadget.{group}/one created"
    cluster_cli.ok("delete", f"crd/gadgets.{group}")


def test_apply_fails_without_manifests(cli: Cli) -> None:
    assert "--filename" in cli.fails("apply", code=2)
    assert "contains no manifests" in cli.fails("apply", "-f", "-", stdin="# nothing\n")
