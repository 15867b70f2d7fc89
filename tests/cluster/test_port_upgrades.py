"""Upgrades of the ports that UDP and TCP share. Set DNS_API_HELM_3 to a binary of Helm 3 to use that."""

import json
import os
import shlex
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from tests.cluster.release import store
from tests.dns_api.cli.command import Cli
from tests.dns_api.standalone.kubectl.command import Command
from tests.helm.chart import FOREIGN_KINDS, foreign_definition
from tests.helm.confirmation import run_confirmed
from tests.readme.shell import code_blocks, read_page
from tools.chart import BIN, CHART, NAMESPACE
from tools.control_plane import run_control_plane


@pytest.fixture(scope="module")
def kubectl(programs: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Command]:
    with run_control_plane(programs, tmp_path_factory.mktemp("plane")) as plane:
        command = Command(BIN / "kubectl", plane.folder, NAMESPACE)
        store(command, [foreign_definition(*each) for each in FOREIGN_KINDS])
        command.ok("wait", "--for=condition=Established", "crd", "--all", "--timeout=25s")
        upgrade(command)
        yield command


def upgrade(kubectl: Command, *server_settings: str) -> None:
    """Install or upgrade the hosted preset with client-side patches."""
    helm_3 = os.environ.get("DNS_API_HELM_3")
    flags = [f"--values={CHART}/values-hosted.yaml", "--set=webhook.failurePolicy=Ignore"]
    flags += [f"--set=providers.hosted.server.{each}" for each in server_settings]
    if not helm_3:
        flags.append("--server-side=false")
    helm = replace(kubectl, program=Path(helm_3 or BIN / "helm"))
    run_confirmed(
        kubectl, lambda: helm.run("upgrade", "--install", "--create-namespace", "dns-api", str(CHART), *flags)
    )


def diagnose(kubectl: Command) -> list[str]:
    """Return doctor's results for the Services, with the permissions that it has in the manager's pod."""
    config = kubectl.json("config", "view", "--raw", "--minify")
    config["users"][0]["user"] = {"token": kubectl.ok("create", "token", "dns-api-manager").strip()}
    (file := kubectl.home / "doctor.kubeconfig").write_text(json.dumps(config))
    output = Cli({"KUBECONFIG": str(file), "HOME": str(kubectl.home)}).run("doctor", "-o", "json").stdout
    return [each["result"] for each in json.loads(output)["findings"] if each["check"] == "services"]


def test_container_ports_change_for_both_protocols(kubectl: Command) -> None:
    steps: list[dict[str, object]] = [{"hostPort": 53}, {"hostPort": 53, "hostIP": "192.0.2.1"}, {}, {"port": 5300}]
    for settings in steps:
        upgrade(kubectl, *(f"{key}={value}" for key, value in settings.items()))
        (container,) = kubectl.json("get", "deployment/dns-api-server")["spec"]["template"]["spec"]["containers"]
        expected = {"containerPort": settings.pop("port", 5353), **settings}
        assert container["ports"][:-1] == [
            {"name": "dns", "protocol": "UDP", **expected},
            {"name": "dns-tcp", "protocol": "TCP", **expected},
        ]


def test_doctor_reports_a_split_node_port_and_the_guide_repairs_it(kubectl: Command) -> None:
    upgrade(kubectl, "service.type=NodePort", "service.nodePort=30053")
    assert diagnose(kubectl) == ["failed"]

    (repair,) = (each for each in code_blocks(read_page("docs/guides/upgrade.md"), "sh") if "nodePort" in each)
    kubectl.ok(*shlex.split(repair.replace("\\\n", ""))[1:])
    assert diagnose(kubectl) == ["ok"]

    upgrade(kubectl, "service.type=LoadBalancer", "service.nodePort=30053")
    assert diagnose(kubectl) == ["failed"], "no load balancer runs here"
    status = json.dumps({"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.53"}]}}})
    kubectl.ok("patch", "service/dns-api-server", "--subresource=status", "--type=merge", "-p", status)
    assert diagnose(kubectl) == ["ok"]
