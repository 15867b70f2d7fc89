"""Tests for `dns-api wait`."""

import signal
from typing import Any
from unittest.mock import Mock

import pytest

from dns_api.cli.objects.wait import ObjectRef, WaitTracker, parse_goal
from lib.kube.objects import ObjectKey, ResourceRef
from lib.kube.watch import ObjectChange
from tests.dns_api.cli.api import CONFIG_MAPS, ApiClient
from tests.dns_api.cli.command import Cli
from tests.product.product import Up
from tests.support.objects import config_map, record_set, to_yaml, zone, zone_class

pytestmark = pytest.mark.slow

THINGS = ResourceRef("dns.appthrust.io", "v1alpha1", "recordsets", "RecordSet")


def addresses(up: Up, name: str) -> list[str]:
    return sorted(item.to_text() for rrset in up.dns.query(name, "A").answer for item in rrset)


def test_record_is_served_once_wait_returns(cli: Cli, up: Up, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www", "192.0.2.7", "192.0.2.8")))
    assert cli.ok("wait", "rrset/www") == "recordset.dns.appthrust.io/www Programmed\n"
    assert addresses(up, f"www.{served_zone}") == ["192.0.2.7", "192.0.2.8"]
    for last in range(20, 30):
        cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www", f"192.0.2.{last}")))
        cli.ok("wait", "rrset/www", "--for", "Programmed", "--timeout", "20s")
        assert addresses(up, f"www.{served_zone}") == [f"192.0.2.{last}"]


@pytest.mark.real_process
def test_wait_blocks_until_the_condition_is_met(cli: Cli, domain: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(zone(domain), record_set("www")))
    with cli.spawn("wait", "zone,rrset") as process:
        process.stderr.read_until(
            "zone.dns.appthrust.io/zone: condition Programmed is not set yet; Accepted is Unknown"
        )
        assert process.running
        cli.ok("apply", "-f", "-", stdin=to_yaml(zone_class()))
        assert process.wait() == 0
        assert process.stdout.read_all().splitlines() == [
            "zone.dns.appthrust.io/zone Programmed",
            "recordset.dns.appthrust.io/www Programmed",
        ]


def test_timeout_reports_the_current_condition(cli: Cli, domain: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(zone(domain)))
    cli.ok("wait", "zone/zone", "--for=condition=Accepted=Unknown")
    stderr = cli.fails("wait", "zone/zone", "--for=Accepted", "--timeout=0.2s")
    assert "error: zone.dns.appthrust.io/zone is not Accepted" in stderr
    assert "(ZoneClassNotResolved)" in stderr
    assert stderr.endswith("1 of 1 not Accepted\n")


def test_listed_source_without_a_kind_is_recognized() -> None:
    services = Mock(ref=ResourceRef("", "v1", "services", "Service"))
    target = ObjectRef(services, ObjectKey("shop", "web"))
    tracker = WaitTracker(parse_goal("Programmed"), {target: ""})
    tracker.observe(services, [ObjectChange(target.key, {"metadata": {}})])
    assert "dns-api wait ers" in tracker.failed[target]


def test_wait_fails_for_a_missing_object(cli: Cli) -> None:
    stderr = cli.fails("wait", "zone/missing")
    assert stderr.startswith("error: zone.dns.appthrust.io/missing is not Programmed: not found\n")
    assert "no matching objects found" in cli.fails("wait", "zones")


def test_wait_for_delete_succeeds_for_a_missing_object(cli: Cli) -> None:
    assert cli.ok("wait", "zone/missing", "--for=delete") == "zone.dns.appthrust.io/missing deleted\n"


@pytest.mark.real_process
def test_wait_for_delete_blocks_until_finalizers_are_removed(cli: Cli, api: ApiClient, namespace: str) -> None:
    api.create(CONFIG_MAPS, config_map("blocked", namespace=namespace, finalizers=["example.com/hold"]))
    with cli.spawn("wait", "cm/blocked", "--for=delete") as process:
        process.stderr.read_until("configmap/blocked: deletion has not been requested")
        api.delete(CONFIG_MAPS, namespace, "blocked")
        process.stderr.read_until("configmap/blocked: blocked by finalizer example.com/hold")
        api.patch(CONFIG_MAPS, namespace, "blocked", {"metadata": {"finalizers": []}})
        assert process.wait() == 0
        assert process.stdout.read_all() == "configmap/blocked deleted"


@pytest.mark.parametrize(
    ("goal", "printed"),
    [
        ("Accepted", "Accepted"),
        ("accepted", "accepted"),
        ("condition=Programmed", "Programmed"),
        ("condition=Programmed=True", "Programmed"),
    ],
)
def test_for_flag_accepts_short_and_full_condition_syntax(cli: Cli, served_zone: str, goal: str, printed: str) -> None:
    assert cli.ok("wait", "zone/zone", f"--for={goal}") == f"zone.dns.appthrust.io/zone {printed}\n"


def test_wait_compares_the_requested_status(cli: Cli, served_zone: str) -> None:
    stderr = cli.fails("wait", "zone/zone", "--for=condition=Programmed=False", "--timeout=0.5")
    assert "zone.dns.appthrust.io/zone is not Programmed=False: Programmed is True (Programmed)" in stderr


@pytest.mark.parametrize(
    "args", [["--for=condition=A=B"], ["--for=x=y"], ["--for="], ["--timeout=soon"], ["--timeout="]]
)
def test_invalid_goal_or_timeout_is_a_usage_error(cli: Cli, args: list[str]) -> None:
    assert "must be" in cli.fails("wait", "zone/zone", *args, code=2)


def test_wait_handles_many_objects(cli: Cli, served_zone: str) -> None:
    manifests: list[dict[str, Any]] = [record_set(f"w{number}") for number in range(60)]
    cli.ok("apply", "-f", "-", stdin=to_yaml(*manifests))
    assert len(cli.ok("wait", "rrset", "--timeout=30s").splitlines()) == 60


def test_timeout_output_is_capped(cli: Cli, domain: str) -> None:
    manifests: list[dict[str, Any]] = [record_set(f"w{number}") for number in range(30)]
    cli.ok("apply", "-f", "-", stdin=to_yaml(zone(domain), *manifests))
    stderr = cli.fails("wait", "rrset", "--timeout=0.1s")
    assert stderr.count("is not Programmed: ") == 20
    assert stderr.endswith("error: and 10 more\n30 of 30 not Programmed\n")


@pytest.mark.real_process
def test_interrupt_exits_without_a_traceback(cli: Cli, domain: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(zone(domain)))
    with cli.spawn("wait", "zone/zone") as process:
        process.stderr.read_until("waiting (")
        process.send_signal(signal.SIGINT)
        assert process.wait() != 0
        assert "Traceback" not in process.stderr.read_all()
