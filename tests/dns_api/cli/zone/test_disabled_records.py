"""An export keeps disabled record sets in comments, and an import restores them as disabled."""

import json
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.dns_api.cli.command import Cli
from tests.support.requirements import require

HEADER = """$ORIGIN {domain}.
@ 3600 IN SOA ns.other.example. hostmaster.other.example. 1 7200 900 1209600 300
@ 3600 IN NS ns.other.example.
"""
RECORDS = r"""www 300 IN A 192.0.2.1
; disabled: @ 120 IN TXT "a;b \"c\" (d" ; needs; care
; disabled: old 60 IN A 192.0.2.2 ; büro
; disabled: old 60 IN A 192.0.2.3 ; büro
; disabled: old 60 IN CNAME other.example.
; disabled: www 30 IN A 192.0.2.9
; disabled: www 30 IN CNAME cdn.other.example. ; standby
"""
ZONE = HEADER.format(domain="a.example")
NO_CHANGE = "0 to create, 0 to change, 0 to delete"


def convert(text: str, *flags: str) -> list[dict[str, Any]]:
    return list(yaml.safe_load_all(Cli({}).ok("zone", "import", "-", *flags, stdin=text)))


def export(manifests: list[dict[str, Any]]) -> str:
    return Cli({}).ok("zone", "export", "-", "--name-server=ns.other.example", stdin=yaml.safe_dump_all(manifests))


def list_states(cli: Cli, name: str) -> set[tuple[str, str, str]]:
    rows = json.loads(cli.ok("record", "list", name, "-o", "json"))
    return {(row["type"], " ".join(row["values"]), row["status"]) for row in rows}


def test_manifests_and_the_file_convert_into_each_other() -> None:
    manifests = convert(ZONE + RECORDS)
    record_sets = [each for each in manifests if each["kind"] == "RecordSet"]
    assert len({each["metadata"]["name"] for each in record_sets}) == 6
    assert sum(each["spec"].get("disabled", False) for each in record_sets) == 5
    assert export(manifests).endswith(RECORDS)


@pytest.mark.parametrize(
    ("provider", "line"),
    [
        ("cloudflare", "app 300 IN A 192.0.2.1 ; origin cf_tags=team:a,cf-proxied:true"),
        ("cloudflare", "@ 300 IN CNAME other.example. ; cf_ttl=auto cf_tags=cf-proxied:false"),
        ("hosted", "app 60 IN ALIAS other.example. type=A ; later"),
    ],
)
def test_provider_settings_and_aliases_are_kept(provider: str, line: str) -> None:
    text = f"; disabled: {line}\n"
    assert export(convert(ZONE + text, f"--provider={provider}")).endswith(text)


@pytest.mark.parametrize(
    "comment",
    [
        "; www 300 IN A 192.0.2.1",
        ";www 300 IN A 192.0.2.1",
        "; disabled: www A",
        "; disabled: until the move is done",
        "; disabled: www 300 IN A 192.0.2.1 since March",
        "; disabled: www 300 IN TXT (open",
        "; disabled: $INCLUDE 1 IN A b",
        "; also disabled: www 300 IN A 192.0.2.1",
    ],
)
def test_other_comments_stay_comments(comment: str) -> None:
    assert not [each for each in convert(f"{ZONE}{comment}\n") if each["kind"] == "RecordSet"]


def test_unreadable_line_is_reported_and_names_follow_the_origin() -> None:
    text = ZONE + "$ORIGIN lab.a.example.\n; disabled: a 60 IN A mistake\n; disabled: b 60 IN A 192.0.2.1\n"
    assert "the disabled a.lab A is not imported: " in Cli({}).run("zone", "import", "-", stdin=text).stderr
    assert convert(text)[-1]["spec"]["name"] == "b.lab"


def test_two_disabled_sets_of_one_name_are_not_merged() -> None:
    manifests = convert(ZONE + "; disabled: a 60 IN A 192.0.2.1\n")
    other = convert(ZONE + "; disabled: a 60 IN A 192.0.2.2\n")[-1]
    other["metadata"]["name"] = "second"
    expected = "; disabled: a 60 IN A 192.0.2.1\n; also disabled: a 60 IN A 192.0.2.2\n"
    assert export([*manifests, other]).endswith(expected)


@pytest.mark.real_process
def test_bind_loads_only_the_served_records(tmp_path: Path) -> None:
    file = tmp_path / "a.zone"
    file.write_text(export(convert(ZONE + RECORDS)))
    command = [require("named-checkzone"), "-i", "none", "-D", "a.example", file]
    loaded = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    assert [line.split()[3] for line in loaded.splitlines() if " IN " in line] == ["SOA", "NS", "A"]


@pytest.mark.slow
def test_import_restores_them_and_a_second_import_changes_nothing(cli: Cli, served_zone: str) -> None:
    start = cli.ok("zone", "export", "zone")
    cli.ok("zone", "import", "-", "--apply", stdin=start + RECORDS)
    assert list_states(cli, f"www.{served_zone}") == {
        ("A", "192.0.2.1", "Live"),
        ("A", "192.0.2.9", "Disabled"),
        ("CNAME", "cdn.other.example.", "Disabled"),
    }
    exported = cli.ok("zone", "export", "zone")
    assert set(RECORDS.splitlines()) <= set(exported.splitlines())
    assert NO_CHANGE in cli.ok("zone", "import", "-", "--apply", "--prune", stdin=exported)


@pytest.mark.slow
def test_import_swaps_a_served_and_a_disabled_set(cli: Cli, served_zone: str) -> None:
    start, www = cli.ok("zone", "export", "zone"), f"www.{served_zone}"
    address, alias = "www 60 IN A 192.0.2.1\n", "www 60 IN CNAME other.example.\n"
    cli.ok("zone", "import", "-", "--apply", stdin=f"{start}{address}; disabled: {alias}")
    cli.ok("zone", "import", "-", "--apply", "--prune", "--yes", stdin=f"{start}{alias}; disabled: {address}")
    assert list_states(cli, www) == {("A", "192.0.2.1", "Disabled"), ("CNAME", "other.example.", "Live")}
    cli.ok("zone", "undo", "zone", "--yes")
    assert list_states(cli, www) == {("A", "192.0.2.1", "Live"), ("CNAME", "other.example.", "Disabled")}


@pytest.mark.slow
def test_pasted_line_takes_nothing_offline(cli: Cli, served_zone: str) -> None:
    name = f"t.{served_zone}"
    cli.ok("record", "add", name, "TXT", "served")
    for _ in range(2):
        cli.ok("zone", "import", "-", "--apply", "--origin", served_zone, stdin='; disabled: t 60 IN TXT "spare"\n')
    assert {(status, "served" in value) for _, value, status in list_states(cli, name)} == {
        ("Live", True),
        ("Disabled", False),
    }
