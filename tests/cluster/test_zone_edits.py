"""Mistaken edits of the production guide's values for Route 53, applied and rolled back with Helm on kube-apiserver."""

import json
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import pytest
import yaml

from controllers.apps.shared.deletion_delay import DELETION_DELAY_S
from tests.cluster.installation import Installation
from tests.cluster.product import ClusterProduct
from tests.cluster.release import for_any_server
from tests.controllers.providers.route53 import harness as route53
from tests.controllers.providers.route53.fake.server import FakeAws, serving
from tests.dns_api.cli.command import Cli, with_overrides
from tests.dns_api.standalone.kubectl.command import Command
from tests.readme.shell import code_blocks, read_page
from tests.support.advice import find_advised_selector
from tests.support.gateway_move import Object, ingress, without
from tests.support.objects import new_namespace
from tools.chart import BIN, CHART, NAMESPACE
from tools.polling import poll_until
from tools.process import ManagedProcess

pytestmark = [pytest.mark.real_process, pytest.mark.timeout(900)]

TIMEOUT_S: Final = 120
TEAMS: Final = ("shop", "blog", "pay")
DOMAIN: Final = "example.com"
OLD, NEW, INTERNAL = "203.0.113.1", "203.0.113.2", "10.0.0.7"
HAS_FROZEN_NAMES: Final = "jsonpath={.status.blockedChange.cause}=FrozenNames"


def selecting(*classes: str) -> Object:
    return {"sources": {"select": [{"ingressClasses": list(classes)}]}}


def guide_values(zone_id: str) -> Object:
    (text,) = (each for each in code_blocks(read_page("docs/guides/production.md"), "yaml") if "accountID" in each)
    values: Object = yaml.safe_load(text)
    (entry,) = values["zones"]
    entry["identity"]["accountID"] = route53.ACCOUNT
    entry["domains"][0]["zoneID"] = zone_id
    return values


class Release:
    """A release of the guide's values. `public` is their entry of `zones`, and `private` one for a private view."""

    def __init__(self, aws: FakeAws, data_dir: Path, folder: Path) -> None:
        self.aws = aws
        self.kubectl = Command(BIN / "kubectl", data_dir)
        self.helm = Command(BIN / "helm", data_dir, NAMESPACE)
        self.public_id, self.private_id = aws.route53.zones
        self._folder = folder
        self._chart = for_any_server(CHART, folder / "chart")
        self._values = guide_values(self.public_id)
        (self.public,) = self._values["zones"]
        self.private = self.public | {"name": "private", "parameters": {"zoneType": "Private"}}
        self.private |= selecting("internal", "nginx") | {"domains": [{"name": DOMAIN, "zoneID": self.private_id}]}

    def upgrade_args(self, *entries: Object) -> list[str]:
        (path := self._folder / "my-values.yaml").write_text(json.dumps(self._values | {"zones": entries}))
        files = (f"--values={each}" for each in (self._chart / "values-route53.yaml", path))
        return ["upgrade", "--install", "dns-api", str(self._chart), "--create-namespace", *files]

    def upgrade(self, *entries: Object) -> None:
        self.helm.ok(*self.upgrade_args(*entries))

    def expose(self, team: str, address: str = OLD, ingress_class: str = "nginx") -> None:
        obj = ingress({"namespace": team, "name": "web"}, f"{team}.{DOMAIN}", address=address)
        obj["spec"]["ingressClassName"] = ingress_class
        self.kubectl.ok("apply", "-f", "-", stdin=json.dumps(new_namespace(team)))
        self.kubectl.ok("apply", "--server-side", "-f", "-", stdin=json.dumps(without(obj, "status")))
        status = ("--server-side", "--subresource=status", "--field-manager=status")
        self.kubectl.ok("apply", *status, "-f", "-", stdin=json.dumps(without(obj, "spec")))

    def wait_for_states(self, expected: str, count: int = len(TEAMS)) -> None:
        def states() -> list[str]:
            return [each.get("status", {}).get("state") for each in self.kubectl.json("get", "ers", "-A")["items"]]

        poll_until(lambda: states() == [expected] * count, f"the hostnames to be {expected}", TIMEOUT_S)

    def wait_for_zones(self, name: str, condition: str) -> None:
        self.kubectl.ok("wait", "-n", NAMESPACE, "zones", name, f"--for={condition}", f"--timeout={TIMEOUT_S}s")

    def wait_for_addresses(self, zone_id: str, expected: dict[str, str]) -> None:
        """Wait until a hosted zone has exactly these A records, by first label."""

        def addresses() -> dict[str, str]:
            with self.aws.lock:
                listed = [each.to_response() for each in self.aws.route53.zones[zone_id].sorted()]
            found = (each for each in listed if each["Type"] == "A")
            return {each["Name"].partition(".")[0]: each["ResourceRecords"][0]["Value"] for each in found}

        poll_until(lambda: addresses() == expected, f"{expected} in {zone_id}", TIMEOUT_S)

    def public_changes(self) -> list[object]:
        changes = (each for each in self.aws.calls if each.operation == "ChangeResourceRecordSets")
        return [each.request for each in changes if each.zone_id == self.public_id]

    def record_sets(self) -> set[tuple[str, bool]]:
        found = (each["metadata"] for each in self.kubectl.json("get", "recordsets", "-A")["items"])
        return {(each["uid"], "deletionTimestamp" in each) for each in found}


@pytest.fixture
def product(programs: Path, tmp_path: Path) -> Iterator[ClusterProduct]:
    product = ClusterProduct(tmp_path, programs)
    try:
        product.plane.start()
        yield product
    finally:
        product.plane.stop()


@pytest.fixture
def release(product: ClusterProduct, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Release]:
    """Install the guide's values, and publish an Ingress of each team."""
    with ExitStack() as stack:
        aws = stack.enter_context(serving(FakeAws()))
        aws.identities.add_user(route53.KEY_ID, route53.SECRET, route53.ACCOUNT)
        aws.route53.create_hosted_zone(route53.ACCOUNT, {"Name": DOMAIN, "CallerReference": "public"})
        aws.route53.create_hosted_zone(route53.ACCOUNT, {"Name": DOMAIN, "CallerReference": "private", "VPC": {}})
        for name, value in {**route53.runtime_credentials(), "AWS_ENDPOINT_URL": aws.url}.items():
            monkeypatch.setenv(name, value)
        release = Release(aws, product.data_dir, tmp_path)
        release.upgrade(release.public)
        installation = Installation(product.plane)
        rendered = release.helm.ok("get", "manifest", "dns-api")
        installation.manifests = [each for each in yaml.safe_load_all(rendered) if each]
        args = with_overrides(installation.manager_args("manager", None), ["--route53-change-check-seconds=0.1"])
        environment = {"POD_NAME": "manager", "POD_NAMESPACE": NAMESPACE}
        manager = ManagedProcess([*product.entry, *args], product.log, environment)
        manager.start()
        stack.callback(manager.stop)
        for team in TEAMS:
            release.expose(team)
        release.wait_for_states("Live")
        yield release
        assert manager.logged_errors() == ""


def test_mistaken_upgrades_and_their_rollbacks_change_no_answer(release: Release) -> None:
    helm, kubectl, public, private = release.helm, release.kubectl, release.public, release.private
    assert "set sources.select in both" in helm.run(*release.upgrade_args(public, private)).stderr
    release.upgrade(public | selecting("nginx"))
    release.wait_for_states("Live")
    before, changes = release.record_sets(), release.public_changes()

    release.upgrade(public | selecting("ngnix"))
    release.wait_for_states("Frozen")
    release.wait_for_zones("--all", HAS_FROZEN_NAMES)
    release.wait_for_zones("--all", "condition=Stalled")
    # Nothing reports that a deletion has not happened, so outlast its delay.
    assert kubectl.run("wait", "recordsets", "--all", "-A", "--for=delete", f"--timeout={DELETION_DELAY_S}s").code
    helm.ok("rollback", "dns-api")
    release.wait_for_states("Live")
    assert release.record_sets() == before

    release.upgrade(public | selecting("nginx"), private)
    poll_until(lambda: len(release.record_sets()) == 2 * len(TEAMS), "the private records", TIMEOUT_S)
    release.wait_for_states("Live")
    helm.ok("rollback", "dns-api")
    release.wait_for_zones("--all", "condition=Programmed")
    assert before <= release.record_sets()
    assert release.public_changes() == changes


def test_first_advice_after_the_rollback_of_a_private_view_restores_only_the_public_names(
    product: ClusterProduct, release: Release, tmp_path: Path
) -> None:
    old, new = dict.fromkeys(TEAMS, OLD), dict.fromkeys((*TEAMS, "fresh"), NEW)
    release.upgrade(release.public | selecting("nginx"), release.private)
    release.expose("vault", INTERNAL, "internal")
    release.wait_for_addresses(release.private_id, old | {"vault": INTERNAL})

    release.helm.ok("rollback", "dns-api")
    release.wait_for_zones(DOMAIN, HAS_FROZEN_NAMES)
    for team in new:
        release.expose(team, NEW)
    release.wait_for_addresses(release.private_id, new | {"vault": INTERNAL})
    release.wait_for_addresses(release.public_id, old)

    zones = {each["metadata"]["name"]: each for each in release.kubectl.json("get", "zones", "-A")["items"]}
    (kept,) = zones.keys() - {DOMAIN}
    advice = zones[DOMAIN]["status"]["blockedChange"]["message"]
    assert f"selected by Zone {NAMESPACE}/{kept}." in advice
    cli = Cli({"KUBECONFIG": str(product.plane.kubeconfig), "HOME": str(tmp_path)})
    assert advice in cli.run("zone", "confirm", f"{NAMESPACE}/{DOMAIN}", "-n", NAMESPACE, stdin="n\n").stdout

    release.upgrade(release.public | {"sources": {"select": find_advised_selector(advice, "nginx")}})
    release.wait_for_addresses(release.public_id, new)
    release.wait_for_states("Live", len(new) + 1)
    release.wait_for_zones("--all", "condition=Programmed")
    release.wait_for_addresses(release.private_id, new | {"vault": INTERNAL})
    assert "vault" not in str(release.public_changes())
