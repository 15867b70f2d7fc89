"""End-to-end tests for `dns-api doctor`."""

import json
import re
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from dns_api.operations.diagnose.doctor.installation import check_lease
from dns_api.operations.diagnose.doctor.report import failed, forbidden, format_findings, ok, skipped, warning
from lib.base import system
from lib.base.timestamp import format_micro_time
from lib.kube.config import connect
from lib.kube.errors import Forbidden
from lib.kube.leader_election import LEASES
from tests.dns_api.cli.command import Cli
from tests.product.product import Up
from tests.support.objects import to_yaml, zone, zone_class
from tools.polling import poll_until

pytestmark = pytest.mark.slow


def run_checks(cli: Cli) -> dict[str, Any]:
    return dict(json.loads(cli.run("doctor", "-o", "json").stdout))


def results(report: dict[str, Any], check: str) -> dict[str, tuple[str, str]]:
    return {each["subject"]: (each["result"], each["message"]) for each in report["findings"] if each["check"] == check}


def test_healthy_installation_passes(cluster_cli: Cli, served_zone: str) -> None:
    report = run_checks(cluster_cli)
    assert {result for result, _ in results(report, "definitions").values()} == {"ok"}
    assert results(report, "providers")["hosted.dns.appthrust.io"] == ("ok", "installed")
    assert results(report, "admission")["webhook"] == ("ok", "invalid objects are rejected")
    assert results(report, "rights") == {"current user": ("ok", "has all permissions that the manager requires")}
    assert [result for result, _ in results(report, "manager").values()] == ["ok"]
    assert [result for name, (result, _) in results(report, "servers").items() if "dns-api" in name] == ["ok"]
    assert results(report, "servers")["ns1.example.net"][0] == "skipped"
    assert results(report, "delegation")[served_zone] == (
        "skipped",
        f"the delegation of {served_zone} was not checked, because no parent zone was found",
    )


def test_unready_zone_is_reported_with_reason_and_fix(cli: Cli, cluster_cli: Cli, namespace: str, domain: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(zone_class(), zone(domain, zone_class="absent")))
    subject = f"zones/{namespace}/zone"
    try:
        poll_until(
            lambda: "ZoneClassNotResolved" in results(run_checks(cluster_cli), "objects")[subject][1], "the reason"
        )
        reply = cluster_cli.run("doctor")
        assert reply.code == 1
        report = run_checks(cluster_cli)
        assert results(report, "objects")[subject][0] == "failed"
        # The name server check skips Zones whose server group is not known yet.
        assert "failed" not in {result for result, _ in results(report, "servers").values()}
        assert "Create the ZoneClass." in reply.stdout
        assert f"dns-api describe -n {namespace} zones zone`" in reply.stdout
    finally:
        cli.ok("delete", "zone/zone")


def test_group_without_servers_fails_the_servers_check(cli: Cli, cluster_cli: Cli, namespace: str, domain: str) -> None:
    internal = zone_class()
    internal["spec"]["parameters"]["serverGroup"] = "internal"
    cli.ok("apply", "-f", "-", stdin=to_yaml(internal, zone(domain)))

    def zone_message() -> str:
        return results(run_checks(cluster_cli), "objects").get(f"zones/{namespace}/zone", ("", ""))[1]

    try:
        poll_until(lambda: "ProviderUnavailable" in zone_message(), "the manager to notice")
        failures = {each["check"]: each for each in run_checks(cluster_cli)["findings"] if each["result"] == "failed"}
        assert failures["servers"]["subject"].endswith("/dns-api-server-group-internal")
        assert failures["servers"]["message"] == "no name server is ready"
        assert list(failures).index("servers") < list(failures).index("objects")  # The cause comes first.
        assert "start one" in failures["objects"]["remedy"]
        for check in ("servers", "objects"):
            commands = re.findall(r"`dns-api ([^`]+)`", failures[check]["remedy"])
            assert commands
            for command in commands:
                cluster_cli.ok(*command.split())
    finally:
        cli.ok("delete", "zone/zone")


@pytest.mark.parametrize(
    ("duration_s", "age_s", "message"),
    [
        (15, 50, "first is the leader"),
        (15, 70, "has not renewed"),
        (300, 280, "first is the leader"),
        (300, 350, "has not renewed"),
    ],
)
async def test_lease_check_detects_expiry(up: Up, namespace: str, duration_s: int, age_s: int, message: str) -> None:
    renewed = format_micro_time(datetime.fromtimestamp(system.time(), UTC) - timedelta(seconds=age_s))
    spec = {"holderIdentity": "first", "leaseDurationSeconds": duration_s, "renewTime": renewed}
    metadata = {"namespace": namespace, "name": "dns-api-manager"}
    async with connect(up.kubeconfig, field_manager="test") as client:
        await client.create(
            LEASES, {"apiVersion": LEASES.api_version, "kind": LEASES.kind, "metadata": metadata, "spec": spec}
        )
        assert message in (await check_lease(client, namespace)).message


def test_doctor_fails_when_the_api_server_is_unreachable(home: Path, up: Up) -> None:
    nowhere = home / "nowhere"
    nowhere.write_text(re.sub(r"127\.0\.0\.1:\d+", "127.0.0.1:1", up.kubeconfig.read_text()), encoding="utf-8")
    reply = Cli({"KUBECONFIG": str(nowhere), "HOME": str(home)}).run("doctor")
    assert reply.code == 1
    assert "cannot connect to the API server" in reply.stderr


def test_checks_without_permission_share_one_entry() -> None:
    checks = ("definitions", "webhook", "webhook", "admission")
    findings = [
        forbidden(check, "all", Forbidden(f"kind-{number} is forbidden")) for number, check in enumerate(checks)
    ]
    lines = format_findings(findings)
    assert [line for line in lines if line.startswith("SKIPPED")] == ["SKIPPED  definitions, webhook, admission"]
    assert "0 failed, 4 skipped" in lines[-1]
    assert "kind-2 is forbidden" in "".join(format_findings(findings, show_all=True))


def test_problems_come_first_and_the_rest_is_folded() -> None:
    command = f"`dns-api describe zone {'x' * 60}`"
    findings = [ok("definitions", f"kind-{number}", "installed") for number in range(30)]
    findings += [skipped("features", "dyndns", "off", ""), warning("delegation", "a.test", "missing", "add it")]
    findings += [failed("objects", "zones/a", "not ready " * 40, f"first {'wait ' * 10}and then run {command}")]
    findings[0] = ok("objects", "recordsets", "ready")  # A check with a problem is not listed as OK.
    lines = format_findings(findings)
    assert [line.split()[0] for line in lines if line[:1].isupper()] == ["FAILED", "WARNING", "SKIPPED", "OK"]
    assert lines[-3:] == ["OK       definitions", "", "30 ok, 1 warning, 1 failed, 1 skipped; --all lists every check"]
    assert max(map(len, lines)) <= 100
    assert any(command in line for line in lines)
    assert "kind-29" in "".join(format_findings(findings, show_all=True))
