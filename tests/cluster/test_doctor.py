"""`dns-api doctor` against the chart on a real control plane."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.cluster.installation import Installation
from tests.dns_api.cli.command import Cli
from tools.chart import NAMESPACE
from tools.control_plane import ControlPlane

type Findings = dict[tuple[str, str], list[tuple[str, str]]]


@pytest.fixture(scope="module")
def installed(programs: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Installation]:
    """Install the chart without starting a manager or name server."""
    plane = ControlPlane(programs, tmp_path_factory.mktemp("plane"))
    try:
        plane.start()
        installation = Installation(plane)
        installation.install()
        installation.enable_admission()
        yield installation
    finally:
        plane.stop()


def run_doctor(installed: Installation) -> Findings:
    """Run `doctor` as an administrator and return (result, message) pairs by check and subject."""
    cli = Cli({"KUBECONFIG": str(installed.plane.kubeconfig), "HOME": str(installed.plane.folder)})
    found: Findings = {}
    for each in json.loads(cli.run("doctor", "-o", "json").stdout)["findings"]:
        found.setdefault((each["check"], each["subject"]), []).append((each["result"], each["message"]))
    return found


def test_doctor_accepts_chart_rbac_and_reports_unavailable_managers(installed: Installation) -> None:
    found = run_doctor(installed)
    assert {results[0][0] for (check, _), results in found.items() if check in ("definitions", "providers")} == {"ok"}
    for account in ("dns-api-manager", "dns-api-server"):
        ((result, _),) = found["rights", f"{NAMESPACE}/{account}"]
        assert result == "ok", found["rights", f"{NAMESPACE}/{account}"]
    assert found["webhook", f"{NAMESPACE}/dns-api-webhook-service"] == [("failed", "no manager is ready")]
    assert found["admission", "webhook"][0][0] == "failed"
    assert found["webhook", "apiservices/v1alpha1.endpoint.hosted.dns.appthrust.io"][0][0] == "failed"
    assert found["manager", f"{NAMESPACE}/dns-api-manager"] == [
        ("failed", "Lease not found; no manager has been elected leader")
    ]


def test_doctor_reports_missing_permissions(installed: Installation) -> None:
    role = installed.kubectl.json("get", "clusterrole", "dns-api-manager")
    role["rules"] = [each for each in role["rules"] if each["resources"] != ["cloudflareidentities/status"]]
    installed.kubectl.ok("replace", "-f", "-", stdin=json.dumps(role))
    results = run_doctor(installed)["rights", f"{NAMESPACE}/dns-api-manager"]
    assert [message for _, message in results] == [
        "cannot patch cloudflareidentities/status.cloudflare.dns.appthrust.io"
    ]
