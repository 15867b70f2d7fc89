"""Tests for `dns-api get`."""

import json

import pytest
import yaml

from tests.dns_api.cli.command import Cli
from tests.support.objects import config_map, record_set, to_yaml

pytestmark = pytest.mark.slow


@pytest.fixture
def populated_zone(cli: Cli, served_zone: str) -> str:
    """Create the RecordSets `api` and `www` (labelled tier=web) and return the domain."""
    labels = {"tier": "web"}
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("api"), record_set("www", labels=labels)))
    cli.ok("wait", "rrset")
    return served_zone


def cells(line: str) -> list[str]:
    return line.split()


def test_get_prints_the_server_side_table(cli: Cli, populated_zone: str) -> None:
    head, *rows = cli.ok("get", "recordsets").splitlines()
    assert cells(head) == ["NAME", "ZONE", "TYPE", "RECORD", "ACCEPTED", "PROGRAMMED", "REASON", "AGE"]
    assert [cells(row)[:6] for row in rows] == [
        ["api", "zone", "A", "api", "True", "True"],
        ["www", "zone", "A", "www", "True", "True"],
    ]
    assert [line.index("zone") for line in rows] == [head.index("ZONE")] * 2


@pytest.mark.parametrize(
    "args",
    [
        ["recordsets"],
        ["recordset"],
        ["RecordSet"],
        ["rrset"],
        ["recordsets.dns.appthrust.io"],
        ["recordset.v1alpha1.dns.appthrust.io"],
        ["rrset", "api", "www"],
        ["rrset/api", "RecordSet/www"],
    ],
)
def test_get_accepts_resource_type_aliases(cli: Cli, populated_zone: str, args: list[str]) -> None:
    assert [cells(row)[0] for row in cli.ok("get", *args).splitlines()[1:]] == ["api", "www"]


def test_names_are_prefixed_when_listing_several_kinds(cli: Cli, populated_zone: str) -> None:
    zones, record_sets = cli.ok("get", "zones,rrset").split("\n\n")
    assert cells(zones.splitlines()[1])[0] == "zone.dns.appthrust.io/zone"
    assert cells(record_sets.splitlines()[1])[0] == "recordset.dns.appthrust.io/api"


def test_category_lists_all_its_kinds(cli: Cli, populated_zone: str) -> None:
    found = {line.split("/")[0] for line in cli.ok("get", "dns", "-o", "name").splitlines()}
    assert {"zone.dns.appthrust.io", "recordset.dns.appthrust.io", "zoneunit.dns.appthrust.io"} <= found


def test_all_namespaces_and_wide_add_columns(cluster_cli: Cli, namespace: str, populated_zone: str) -> None:
    head, *rows = cluster_cli.ok("get", "zones", "-A", "-o", "wide").splitlines()
    assert cells(head)[:2] == ["NAMESPACE", "NAME"]
    assert "REASON" in cells(head)
    assert [namespace, "zone", populated_zone] in [cells(row)[:3] for row in rows]


def test_get_shows_the_rejection_reason(cli: Cli, populated_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("mine", owner="www")))
    cli.ok("wait", "rrset/mine", "--for=condition=Accepted=False")
    (_, mine) = cli.ok("get", "rrset", "mine", "-o", "wide").splitlines()
    assert cells(mine)[4:6] == ["False", "RecordSetConflict"]
    assert "owns A at www" in mine
    assert "RecordSetConflict" in cli.ok("get", "rrset", "mine")


def test_get_filters_by_label_selector(cli: Cli, populated_zone: str) -> None:
    assert cli.ok("get", "rrset", "-l", "tier=web", "-o", "name") == "recordset.dns.appthrust.io/www\n"
    stderr = cli.fails("get", "rrset", "-l", "a=b=c")
    assert stderr.startswith("error: ")
    assert "a=b=c" in stderr


def test_single_object_is_printed_without_managed_fields(cli: Cli, populated_zone: str) -> None:
    one = yaml.safe_load(cli.ok("get", "rrset/www", "-o", "yaml"))
    assert (one["kind"], one["metadata"]["name"], one["spec"]["name"]) == ("RecordSet", "www", "www")
    assert "managedFields" not in one["metadata"]
    assert json.loads(cli.ok("get", "rrset/www", "-o", "json")) == one


@pytest.mark.parametrize("args", [["rrset"], ["rrset", "api", "www"]])
def test_several_objects_are_printed_as_a_list(cli: Cli, populated_zone: str, args: list[str]) -> None:
    printed = cli.ok("get", *args, "-o", "json")
    found = json.loads(printed)
    assert (found["apiVersion"], found["kind"]) == ("v1", "List")
    assert [(each["kind"], each["metadata"]["name"]) for each in found["items"]] == [
        ("RecordSet", "api"),
        ("RecordSet", "www"),
    ]


def test_get_reports_not_found_and_continues(cli: Cli, populated_zone: str) -> None:
    result = cli.run("get", "rrset", "api", "missing", "www")
    assert result.code == 1
    assert [cells(row)[0] for row in result.stdout.splitlines()[1:]] == ["api", "www"]
    assert result.stderr == 'error: recordsets.dns.appthrust.io "missing" not found\n'


def test_get_succeeds_with_no_results(cli: Cli, namespace: str) -> None:
    result = cli.run("get", "zones,rrset")
    assert (result.code, result.stdout) == (0, "")
    assert result.stderr == f"no zones, recordsets found in namespace {namespace}\n"


def test_unknown_type_error_lists_available_types(cli: Cli) -> None:
    stderr = cli.fails("get", "recordset,zoens")
    assert stderr.startswith("error: unknown resource type 'zoens'; did you mean zones?\navailable types:\n")
    for name in ("  providers\n", "  recordsets (rrset)\n", "  zones\n", "configmaps (cm), "):
        assert name in stderr


@pytest.mark.parametrize(
    ("args", "error"),
    [
        (["rrset/www", "api"], "cannot mix 'rrset/www' with bare names"),
        (["rrset/"], "must be TYPE/NAME, such as zone/example, got 'rrset/'"),
        (["rrset", "www", "-l", "a=b"], "cannot combine the name 'www' with the selector 'a=b'"),
        (["rrset", "www", "api", "-w"], "-w accepts at most one name"),
    ],
)
def test_get_rejects_invalid_arguments(cli: Cli, args: list[str], error: str) -> None:
    assert error in cli.fails("get", *args)


def test_name_cannot_be_combined_with_all_namespaces(cluster_cli: Cli) -> None:
    assert "use -n instead of -A" in cluster_cli.fails("get", "rrset", "www", "-A")


@pytest.mark.real_process
def test_watch_rows_align_with_the_initial_list(cli: Cli, populated_zone: str) -> None:
    with cli.spawn("get", "rrset", "-w") as process:
        process.stdout.read_until("www ")
        cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("zzz", owner="later")))
        new = process.stdout.read_until("later")
        programmed = process.stdout.read_until("True       True")
        head = next(line for line in process.stdout.seen if line.startswith("NAME"))
        assert new.index("later") == programmed.index("later") == head.index("RECORD")


@pytest.mark.real_process
def test_watch_supports_several_kinds(cli: Cli) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(config_map("first")))
    with cli.spawn("get", "cm,secrets", "-w") as process:
        process.stdout.read_until("configmap/first")
        for name in ("a", "b"):
            cli.ok("apply", "-f", "-", stdin=to_yaml(config_map(name)))
            process.stdout.read_until(f"configmap/{name}")
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "c"}}
        cli.ok("apply", "-f", "-", stdin=to_yaml(secret))
        process.stdout.read_until("secret/c")
