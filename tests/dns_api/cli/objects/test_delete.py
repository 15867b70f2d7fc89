"""Tests for `dns-api delete`."""

import signal
from pathlib import Path

import pytest

from tests.dns_api.cli.api import CONFIG_MAPS, ApiClient
from tests.dns_api.cli.command import Cli
from tests.support.objects import config_map, record_set, to_yaml, zone, zone_class

pytestmark = pytest.mark.slow


def test_delete_removes_the_object(cli: Cli, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www")))
    cli.ok("wait", "rrset/www")
    assert cli.ok("delete", "rrset/www") == "recordset.dns.appthrust.io/www deleted\n"
    assert "not found" in cli.fails("get", "rrset/www")
    assert cli.ok("delete", "zone", "zone") == "zone.dns.appthrust.io/zone deleted\n"


@pytest.mark.real_process
def test_zone_deletion_reports_blocking_record_sets(cli: Cli, namespace: str, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www")))
    cli.ok("wait", "rrset/www")
    with cli.spawn("delete", "zone/zone") as process:
        message = process.stderr.read_until(f"{namespace}/www")
        assert "waiting (" in message
        assert "zone.dns.appthrust.io/zone: Programmed is False (ProviderChangePending)" in message
        assert f"{namespace}/www. To keep the zone, run `dns-api zone undelete {namespace}/zone`" in message
        assert message.endswith("; blocked by finalizer dns.appthrust.io/core")
        cli.ok("delete", "rrset/www")
        assert process.wait() == 0
        assert process.stdout.read_all() == "zone.dns.appthrust.io/zone deleted"


def test_delete_timeout_reports_the_finalizer(cli: Cli, api: ApiClient, namespace: str) -> None:
    api.create(CONFIG_MAPS, config_map("blocked", namespace=namespace, finalizers=["example.com/hold"]))
    stderr = cli.fails("delete", "cm/blocked", "--timeout=0.3s")
    assert "configmap/blocked is still terminating: blocked by finalizer example.com/hold" in stderr
    assert "timed out after 0.3s with 1 still terminating" in stderr


@pytest.mark.real_process
def test_interrupt_warns_that_deletion_continues(cli: Cli, api: ApiClient, namespace: str) -> None:
    api.create(CONFIG_MAPS, config_map("blocked", namespace=namespace, finalizers=["example.com/hold"]))
    with cli.spawn("delete", "cm/blocked") as process:
        process.stderr.read_until("blocked by finalizer")
        process.send_signal(signal.SIGINT)
        assert process.wait() == 130
        assert "already requested will continue" in process.stderr.read_all()
    assert cli.object("cm/blocked")["metadata"]["deletionTimestamp"]


@pytest.mark.real_process
def test_delete_does_not_wait_for_a_recreated_object(cli: Cli, api: ApiClient, namespace: str) -> None:
    api.create(CONFIG_MAPS, config_map("name", namespace=namespace, finalizers=["example.com/hold"]))
    with cli.spawn("delete", "cm/name") as process:
        process.stderr.read_until("blocked by finalizer")
        api.patch(CONFIG_MAPS, namespace, "name", {"metadata": {"finalizers": []}})
        api.create(CONFIG_MAPS, config_map("name", namespace=namespace))
        assert process.wait() == 0
    assert cli.object("cm/name")["metadata"]["name"] == "name"


def test_no_wait_returns_while_the_object_is_terminating(cli: Cli, api: ApiClient, namespace: str) -> None:
    api.create(CONFIG_MAPS, config_map("blocked", namespace=namespace, finalizers=["example.com/hold"]))
    assert cli.ok("delete", "cm/blocked", "--no-wait") == "configmap/blocked deleting\n"
    assert cli.object("cm/blocked")["metadata"]["deletionTimestamp"]


def test_delete_from_manifests_removes_dependents_first(cli: Cli, domain: str, tmp_path: Path) -> None:
    path = tmp_path / "all.yaml"
    path.write_text(to_yaml(zone_class(), zone(domain), record_set("a"), record_set("b")), encoding="utf-8")
    cli.ok("apply", "-f", str(path))
    cli.ok("wait", "zone,rrset")
    *record_sets, last_zone, last_class = cli.ok("delete", "-f", str(path)).splitlines()
    assert sorted(record_sets) == ["recordset.dns.appthrust.io/a deleted", "recordset.dns.appthrust.io/b deleted"]
    assert [last_zone, last_class] == ["zone.dns.appthrust.io/zone deleted", "zoneclass.dns.appthrust.io/class deleted"]


def test_namespace_deletion_removes_its_objects(cluster_cli: Cli, cli: Cli, namespace: str, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("a"), record_set("b")))
    assert cluster_cli.ok("delete", "namespace", namespace) == f"namespace/{namespace} deleted\n"
    assert cli.run("get", "dns").stdout.count(namespace) == 0


def test_delete_reports_not_found_and_continues(cli: Cli) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(config_map("one"), config_map("two")))
    result = cli.run("delete", "cm", "one", "missing", "two")
    assert (result.code, sorted(result.stdout.splitlines())) == (1, ["configmap/one deleted", "configmap/two deleted"])
    assert result.stderr == 'error: configmaps "missing" not found\n'
    assert cli.ok("delete", "cm", "missing", "--ignore-not-found") == ""


def test_delete_supports_selector_and_all(cli: Cli) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(config_map("a", labels={"x": "y"}), config_map("b"), config_map("c")))
    assert cli.ok("delete", "cm", "-l", "x=y") == "configmap/a deleted\n"
    assert "specify object names" in cli.fails("delete", "cm")
    assert sorted(cli.ok("delete", "cm", "--all").splitlines()) == ["configmap/b deleted", "configmap/c deleted"]


def test_rejected_deletion_prints_the_reason(cluster_cli: Cli) -> None:
    stderr = cluster_cli.fails("delete", "namespace", "default")
    assert "cannot delete namespace/default" in stderr
    assert "this namespace may not be deleted" in stderr


@pytest.mark.parametrize("args", [[], ["cm", "x", "-f", "-"]])
def test_delete_requires_either_names_or_manifests(cli: Cli, args: list[str]) -> None:
    assert "specify either TYPE and names, or manifests with -f" in cli.fails("delete", *args, code=2)


def test_manifests_of_a_renamed_zone_are_deleted_together(cli: Cli, served_zone: str) -> None:
    old, copy = to_yaml(zone(served_zone), record_set("www")), record_set("copy", owner="www")
    copy["spec"]["zoneRef"]["name"] = "renamed"
    cli.ok("apply", "-f", "-", stdin=old)
    cli.ok("wait", "recordset/www")
    cli.ok("apply", "-f", "-", stdin=to_yaml(zone(served_zone, "renamed"), copy))
    cli.ok("wait", "zone/renamed", "--for=condition=Programmed=False")
    cli.ok("delete", "-f", "-", "--timeout=60s", stdin=old)
    cli.ok("wait", "recordset/copy")
