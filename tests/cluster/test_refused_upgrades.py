"""Slips with Helm that would remove the way to a zone. No pods run: `tests/pods/check_self_hosted.py` checks the answers."""

import json
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

import pytest

from lib.kube.objects import Manifest
from tests.cluster.release import store
from tests.dns_api.standalone.kubectl.command import Command, Result
from tests.helm.chart import FOREIGN_KINDS, foreign_definition
from tests.helm.confirmation import confirm, find_confirmations, keeps_name_servers
from tools.chart import BIN, CHART, NAMESPACE
from tools.control_plane import run_control_plane
from tools.polling import poll_until

ADDRESS, OTHER = "192.0.2.53", "192.0.2.54"
COM, ORG, NET = ({"name": f"example.{each}"} for each in ("com", "org", "net"))
NS1: Final = {"name": "ns1.example.com", "addresses": [ADDRESS]}
NO_MANAGER: Final = "--set=webhook.failurePolicy=Ignore"
KINDS: Final = (
    "deployments,services,serviceaccounts,poddisruptionbudgets,networkpolicies,apiservices,providers,zoneclasses,"
    "clusterroles,clusterrolebindings,roles,rolebindings,endpointprovidercapabilities,"
    "validatingwebhookconfigurations,validatingadmissionpolicies,validatingadmissionpolicybindings"
)


@dataclass(frozen=True, slots=True)
class Release:
    kubectl: Command
    apply_flag: str

    def helm(self, verb: str, *arguments: str, stdin: str = "") -> Result:
        program = replace(self.kubectl, program=BIN / "helm")
        return program.run(verb, "dns-api", *arguments, stdin=stdin)

    def upgrade(self, *settings: str, **fields: Any) -> Result:
        """Install or upgrade with the hosted values and one entry of `zones`, in which `fields` replace the defaults."""
        entry = {"address": ADDRESS, "allowedRecordSets": [], "domains": [COM, ORG], **fields}
        values = {"zones": [entry], "networkPolicy": {"enabled": True}}
        flags = ["--install", "--create-namespace", self.apply_flag, NO_MANAGER, f"--values={CHART}/values-hosted.yaml"]
        flags += ["--values=-", *(f"--set={each}" for each in settings)]
        return self.helm("upgrade", str(CHART), *flags, stdin=json.dumps(values))

    def upgrade_without_files(self) -> Result:
        return self.helm("upgrade", str(CHART), NO_MANAGER)

    def objects(self) -> dict[str, Manifest]:
        """Return the content of the release's objects, by kind and name."""
        found = self.kubectl.json("get", KINDS, "-A", "-l", "app.kubernetes.io/instance=dns-api")["items"]
        return {
            f"{each['kind']}/{each['metadata']['name']}": each | {"metadata": each["metadata"]["uid"], "status": None}
            for each in found
        }


def succeeds(result: Result) -> None:
    assert result.code == 0, result.stderr


def refused(result: Result, *texts: str) -> Result:
    assert result.code != 0
    assert find_confirmations(result), result.stderr
    for text in texts:
        assert text in result.stderr
    return result


@pytest.fixture(scope="module")
def kubectl(programs: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Command]:
    with run_control_plane(programs, tmp_path_factory.mktemp("plane")) as plane:
        command = Command(BIN / "kubectl", plane.folder, NAMESPACE)
        store(command, [foreign_definition(*each) for each in FOREIGN_KINDS])
        command.ok("wait", "--for=condition=Established", "crd", "--all", "--timeout=25s")
        yield command


@pytest.fixture
def release(kubectl: Command, request: pytest.FixtureRequest) -> Iterator[Release]:
    made = Release(kubectl, f"--server-side={getattr(request, 'param', 'true')}")
    succeeds(made.upgrade())
    poll_until(lambda: keeps_name_servers(kubectl), "the policy to take effect")
    yield made
    succeeds(made.helm("uninstall"))
    kubectl.ok("delete", "zones,zoneclasses", "--all")
    assert not made.objects()


both_apply_methods = pytest.mark.parametrize("release", ["true", "false"], ids=["apply", "patch"], indirect=True)


@both_apply_methods
def test_upgrade_without_the_name_servers_changes_nothing_until_it_is_confirmed(release: Release) -> None:
    before = release.objects()
    refused(release.upgrade_without_files(), "-f files")
    refused(release.upgrade("fullnameOverride=renamed"))
    refusal = refused(release.upgrade_without_files())
    assert release.objects() == before

    confirm(release.kubectl, refusal)
    refused(release.upgrade(address=OTHER))  # This upgrade has name servers, so it also restores the binding.
    poll_until(lambda: keeps_name_servers(release.kubectl), "the binding to return")
    confirm(release.kubectl, refused(release.upgrade_without_files()))
    succeeds(release.upgrade_without_files())
    assert "Deployment/dns-api-server" not in release.objects()

    succeeds(release.upgrade())
    poll_until(lambda: keeps_name_servers(release.kubectl), "the binding to return")
    refused(release.helm("rollback"), "name servers")
    succeeds(release.upgrade())
    assert release.objects().keys() == before.keys()


@both_apply_methods
def test_rollback_after_a_refused_upgrade_needs_no_confirmation(release: Release) -> None:
    before = release.objects()
    refused(release.upgrade("updateGateway.enabled=true", address=OTHER))
    succeeds(release.helm("rollback", "1"))
    assert release.objects() == before

    # Helm can give up on this rollback, because the name servers exist although the failed revision has none.
    refused(release.upgrade_without_files())
    assert not find_confirmations(release.helm("rollback", "1"))
    succeeds(release.upgrade())
    after = release.objects()
    if release.apply_flag == "--server-side=false":
        # Helm 4 then patches against the live Service, and the API server allocates another node port for UDP.
        for objects in (before, after):
            del objects["Service/dns-api-server"]["spec"]["ports"][0]["nodePort"]
    assert after == before


def test_name_server_keeps_its_name_when_the_domains_change(release: Release) -> None:
    before = release.objects()
    for domains in ([NET, COM, ORG], [ORG, COM], [ORG], [{"name": "exmaple.com"}, ORG]):
        refused(release.upgrade(domains=domains), "ns1.example.com", "parameters.nameServers")
    succeeds(release.upgrade())
    assert release.objects() == before
    succeeds(release.upgrade(domains=[NET, COM, ORG], parameters={"nameServers": [NS1]}))


@both_apply_methods
def test_rollback_asks_only_if_it_removes_a_delegation(release: Release) -> None:
    def upgrade(*settings: str, delegate: bool) -> Result:
        return release.upgrade(*settings, domains=[COM, {"name": "dev.example.com", "delegate": delegate}])

    succeeds(upgrade(delegate=False))
    succeeds(upgrade(delegate=True))
    succeeds(upgrade("providers.hosted.server.replicas=3", delegate=True))
    succeeds(release.helm("rollback"))

    refusal = refused(release.helm("rollback", "2"), "delegate: true", "a rollback by its number")
    if release.apply_flag == "--server-side=false":
        # Helm would otherwise compare revision 2 with the refused copy of revision 2, and send no patch.
        succeeds(upgrade(delegate=True))
    confirm(release.kubectl, refusal)
    succeeds(release.helm("rollback", "2"))
    assert "delegation" not in release.kubectl.json("get", "zone/dev.example.com")["spec"]
    succeeds(upgrade(delegate=True))
    refused(upgrade(delegate=False), "delegation")


@both_apply_methods
def test_any_change_of_reachable_from_needs_a_confirmation(release: Release) -> None:
    def upgrade(**fields: str) -> Result:
        return release.upgrade(domains=[COM | fields, ORG])

    confirm(
        release.kubectl, refused(upgrade(reachableFrom="Internet"), "reachableFrom=default", "restore reachableFrom")
    )
    succeeds(upgrade(reachableFrom="Internet"))
    refused(upgrade(reachableFrom="PrivateNetwork"), "reachableFrom=Internet")
    refusal = refused(release.helm("rollback", "1"), "reachableFrom=Internet")
    succeeds(upgrade(reachableFrom="Internet"))
    confirm(release.kubectl, refusal)
    succeeds(release.helm("rollback", "1"))
    assert "reachableFrom" not in release.kubectl.json("get", "zone/example.com")["spec"]


@both_apply_methods
def test_confirmation_covers_one_change_once(release: Release) -> None:
    confirm(release.kubectl, refused(release.upgrade(address=OTHER), ADDRESS))
    assert len(find_confirmations(release.upgrade(address="192.0.2.55"))) == 2, "the Service and the ZoneClass"
    succeeds(release.upgrade(address=OTHER))

    extras = (
        f"providers.hosted.server.service.externalIPs={{{ADDRESS}}}",
        "providers.hosted.serverGroups.lan.replicas=1",
    )
    succeeds(release.upgrade(*extras, address=OTHER))
    confirm(release.kubectl, refused(release.upgrade(address=OTHER), ADDRESS, "serverGroup=lan"))
    assert "Service/dns-api-server-group-lan" in release.objects()
    succeeds(release.upgrade(address=OTHER))
    succeeds(release.upgrade(*extras, address=OTHER))
    refused(release.upgrade(address=OTHER), ADDRESS, "serverGroup=lan")
    succeeds(release.upgrade(*extras, address=OTHER))


def name_servers(*servers: Manifest) -> Manifest:
    return {"spec": {"parameters": {"nameServers": servers}}}


def annotated(key: str, value: str | None) -> Manifest:
    return {"metadata": {"annotations": {key: value}}, "spec": {"loadBalancerIP": None}}


def node_port(number: int) -> Manifest:
    return {"spec": {"ports": [{"name": "dns", "port": 53, "protocol": "UDP", "nodePort": number}]}}


def pod(*, host_network: bool = False, **port: object) -> Manifest:
    container = {"name": "server", "image": "server", "ports": [{"name": "dns", "containerPort": 5353, **port}]}
    return {"spec": {"template": {"spec": {"hostNetwork": host_network, "containers": [container]}}}}


METALLB, CILIUM = "metallb.io/loadBalancerIPs", "lbipam.cilium.io/ips"
EDITS: Final[dict[str, list[tuple[Manifest, str]]]] = {
    "zoneclass/hosted": [
        (name_servers({"name": "ns.example.net"}, NS1 | {"addresses": [ADDRESS, "2001:db8::53"]}), ""),
        (name_servers(NS1, {"name": "ns.example.net"}), "ns1.example.com=2001:db8::53"),
        (name_servers(NS1), "ns.example.net"),
    ],
    "service/dns-api-server": [
        (annotated(METALLB, f"{OTHER}, {ADDRESS}"), ""),
        (annotated(METALLB, ADDRESS), OTHER),
        (annotated(METALLB, None), ADDRESS),
        (node_port(30053), ""),
        (annotated(CILIUM, OTHER), ADDRESS),  # The Service has this address in its status.
        ({"spec": {"type": "NodePort"}}, f"LoadBalancer, {OTHER}"),
        (node_port(30054), "nodePort=30053"),
        ({"spec": {"type": "LoadBalancer"}}, ""),
    ],
    "deployment/dns-api-server": [
        (pod(hostPort=53), ""),
        (pod(hostPort=53, hostIP=ADDRESS), "hostPort=:53"),
        (pod(host_network=True), f"hostPort={ADDRESS}:53"),
        (pod(), "hostPort=:5353"),
    ],
}
"""Merge patches that are applied in turn, each with what it removes."""


def test_every_kind_of_address_needs_a_confirmation(release: Release) -> None:
    kubectl = release.kubectl
    status = json.dumps({"status": {"loadBalancer": {"ingress": [{"ip": ADDRESS}]}}})
    kubectl.ok("patch", "service/dns-api-server", "--subresource=status", "--type=merge", "-p", status)
    for name, edits in EDITS.items():
        for patch, removed in edits:
            command = ("patch", name, "--type=merge", "-p", json.dumps(patch))
            if removed:
                confirm(kubectl, refused(kubectl.run(*command), f"still use: {removed}. "))
            succeeds(kubectl.run(*command))
