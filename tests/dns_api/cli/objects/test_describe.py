"""Tests for `dns-api describe`."""

import re

import pytest

from tests.dns_api.cli.api import EVENTS, ApiClient
from tests.dns_api.cli.command import Cli
from tests.support.objects import config_map, record_set, to_yaml, zone
from tools.polling import poll_until

pytestmark = pytest.mark.slow


def section(description: str, title: str) -> list[str]:
    below = description.split(f"\n{title}\n", 1)[1]
    return [line.strip() for line in below.split("\n\n", 1)[0].splitlines()]


def test_describe_zone_prints_all_sections(cli: Cli, namespace: str, served_zone: str) -> None:
    poll_until(lambda: "Programmed" in str(section(cli.ok("describe", "zone", "zone"), "Events")), "the Event")
    described = cli.ok("describe", "zone", "zone")
    assert described.startswith("zone.dns.appthrust.io/zone\n")
    identity = described.split("\n\n", 1)[0]
    assert re.search(rf"Namespace +{namespace}\n", identity)
    assert re.search(r"Created +\d{4}-\d\d-\d\dT\S+ \(\d+s ago\)", identity)
    assert re.search(r"Finalizers +dns.appthrust.io/core", identity)
    assert re.search(rf"domainName +{served_zone}\n", described)
    head, accepted, programmed = section(described, "Conditions")
    assert head.split() == ["TYPE", "STATUS", "REASON", "SINCE", "GENERATION", "MESSAGE"]
    assert accepted.split()[:3] == ["Accepted", "True", "Accepted"]
    assert programmed.split()[:3] == ["Programmed", "True", "Programmed"]
    assert section(described, "Name servers") == ["ns1.example.net"]
    assert section(described, "Waiting for") == ["nothing (up to date)"]
    assert "Programmed" in {line.split()[2] for line in section(described, "Events")[1:]}


def test_describe_zone_lists_unready_record_sets(cli: Cli, namespace: str, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www")))
    cli.ok("wait", "rrset/www")
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("mine", owner="www")))
    cli.ok("wait", "rrset/mine", "--for=condition=Accepted=False")
    count, mine = section(cli.ok("describe", "zone", "zone"), "Record sets")
    assert count == "2 record sets: 1 ready, 1 not ready"
    assert mine.startswith(f"{namespace}/mine: Accepted is False (RecordSetConflict): ")


def test_describe_hides_last_applied_configuration(cli: Cli) -> None:
    kept = {"kubectl.kubernetes.io/last-applied-configuration": "{}", "team": "a"}
    cli.ok("apply", "-f", "-", stdin=to_yaml(config_map("x", annotations=kept)))
    assert re.search(r"Annotations +team=a\n", cli.ok("describe", "cm/x"))


def test_describe_shows_pending_conditions(cli: Cli, domain: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(zone(domain, zone_class="absent")))
    cli.ok("wait", "zone/zone", "--for=condition=Accepted=Unknown")
    (waits,) = section(cli.ok("describe", "zone/zone"), "Waiting for")
    assert waits.startswith("Accepted is Unknown (ZoneClassNotResolved): ")


def test_describe_shows_what_blocks_deletion(cli: Cli, namespace: str, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www")))
    cli.ok("wait", "rrset/www")
    cli.fails("delete", "zone/zone", "--timeout=1s")
    described = cli.ok("describe", "zone/zone")
    assert re.search(r"Deleted +\d{4}-.*ago\), terminating", described)
    (waits,) = section(described, "Waiting for")
    assert f"{namespace}/www" in waits
    assert "blocked by finalizer dns.appthrust.io/core" in waits


def test_describe_reports_not_found_and_continues(cli: Cli, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("a"), record_set("b")))
    result = cli.run("describe", "rrset", "a", "missing", "b")
    assert (result.code, result.stderr) == (1, 'error: recordsets.dns.appthrust.io "missing" not found\n')
    assert re.findall(r"^recordset\S+$", result.stdout, re.MULTILINE) == [
        "recordset.dns.appthrust.io/a",
        "recordset.dns.appthrust.io/b",
    ]
    assert cli.run("describe", "zoneclass", "-l", "x=y").stderr.startswith("no zoneclasses found")


def test_describe_redacts_secret_values(cli: Cli) -> None:
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": "login"},
        "stringData": {"password": "hunter2"},
    }
    cli.ok("apply", "-f", "-", stdin=to_yaml(secret))
    described = cli.ok("describe", "secret", "login")
    assert section(described, "Spec") == ["data.password   hidden"]
    assert "aHVudGVyMg" not in described
    assert "hunter2" not in described


def test_events_are_listed_oldest_first(cli: Cli, api: ApiClient, namespace: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(config_map("one"), config_map("two")))
    for name, object_name, last in (("b", "two", "02"), ("a", "one", "03"), ("c", "one", "01")):
        involved = cli.object(f"cm/{object_name}")["metadata"]
        api.create(EVENTS, event(namespace, name, involved, f"2026-01-01T00:00:{last}Z"))
    head, *rows = section(cli.ok("describe", "cm/one"), "Events")
    assert head.split("   ")[0] == "LAST SEEN"
    assert [row.split()[-5:] for row in rows] == [["Warning", "Example", "test", "message", name] for name in "ca"]
    assert "(x3 over " in rows[0]


def event(namespace: str, name: str, involved: dict[str, str], last: str) -> dict[str, object]:
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": name, "namespace": namespace},
        "type": "Warning",
        "reason": "Example",
        "message": f"message {name}",
        "count": 3,
        "firstTimestamp": "2025-12-31T00:00:00Z",
        "lastTimestamp": last,
        "source": {"component": "test"},
        "involvedObject": {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "namespace": namespace,
            "name": involved["name"],
            "uid": involved["uid"],
        },
    }
