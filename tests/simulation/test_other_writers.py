"""An import, an export and a move of a zone that external-dns, a second dns-api and an ACME client also write."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final
from unittest.mock import patch

import pytest

from controllers.api.group import RECORD_SETS
from dns_api.cli.zone.export_command import EXIT_SKIPPED
from tests.controllers.providers.cloudflare.harness import TOKEN
from tests.controllers.providers.rfc2136.servers import KEY_NAME, SECRET
from tests.dns_api.cli.command import Cli, Result, documents
from tests.simulator.backends import add_text
from tests.simulator.cluster import Cluster, Features, run_cluster
from tests.simulator.neighbor import Neighbor, run_neighbor
from tests.simulator.site import PLATFORM, Change, View, create_namespaces, only, wait_until_programmed
from tests.support.advice import find_commands

pytestmark = pytest.mark.slow

DOMAIN: Final = "shop.test"
DRIFT_CHECK_S: Final = 3600
REGISTRY_VALUE: Final = "heritage=external-dns,external-dns/owner=prod,external-dns/resource=ingress/shop/web"


@dataclass(frozen=True)
class SharedZone:
    """A tracked zone with one record of each writer: ours is `www`, and the neighbor's is `api`."""

    cluster: Cluster
    neighbor: Neighbor
    view: View
    cli: Cli
    key_file: Path

    @property
    def backend(self) -> Any:
        return self.cluster.backends[self.view.provider]

    def follow(self, output: str, start: str, *flags: str) -> Result:
        """Run the recommended command that begins with `start`. Only an RFC 2136 server's details are placeholders."""
        (command,) = (each for each in find_commands(output) if " ".join(each).startswith(start))
        values = {"FILE": str(self.key_file), "ADDRESS": self.identity()["spec"].get("server", "")}
        return self.cli.run(*(values.get(each, each) for each in command), *flags)

    def identity(self) -> Any:
        return next(each for each in self.backend.credentials() if each["kind"].endswith("Identity"))

    def declared(self) -> set[str]:
        return {each["spec"]["name"] for each in self.cluster.list(RECORD_SETS)}

    def set_neighbors_address(self, address: str) -> None:
        self.neighbor.apply(self.view.record_set(Change(PLATFORM, "api", address)))
        self.view.wait_for("api", address)


def connect(view: View, owner_id: str, **spec: object) -> None:
    zone_class = view.zone_class()
    zone_class["spec"].setdefault("parameters", {})["ownership"] = {"mode": "Snapshot", "ownerID": owner_id}
    view.cluster.apply(zone_class, view.zone(**spec))
    wait_until_programmed(view.cluster, view.zone())


@pytest.fixture(params=["route53", "cloudflare", "rfc2136"])
def zone(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[SharedZone]:
    provider = request.param
    with run_cluster(Features(providers={provider})) as cluster, run_neighbor(cluster) as neighbor:
        backend: Any = cluster.backends[provider]
        spec: Any = {}
        if provider == "rfc2136":
            backend.prepare_zone(DOMAIN)
            (tmp_path / "key").write_text(f"hmac-sha256:{KEY_NAME}:{SECRET}\n")
        else:
            spec["adoption"] = backend.create_zone(DOMAIN)
            url = backend._aws.url if provider == "route53" else backend._api.url
            monkeypatch.setenv("AWS_ENDPOINT_URL" if provider == "route53" else "CLOUDFLARE_BASE_URL", url)
        view = View(cluster, "public", DOMAIN, provider)
        for each, owner_id in ((cluster, "blue"), (neighbor, "green")):
            create_namespaces(each)
            connect(replace(view, cluster=each), owner_id, **spec)
        cli = replace(cluster.cli, environment={**cluster.cli.environment, "CLOUDFLARE_API_TOKEN": TOKEN})
        found = SharedZone(cluster, neighbor, view, cli, tmp_path / "key")

        cluster.apply(view.record_set(Change(PLATFORM, "www", "192.0.2.1")))
        found.set_neighbors_address("192.0.2.2")
        backend.set_addresses(DOMAIN, f"k8s.{DOMAIN}", "192.0.2.3")
        add_text(backend, DOMAIN, f"txt.a-k8s.{DOMAIN}", REGISTRY_VALUE)
        add_text(backend, DOMAIN, f"_acme-challenge.www.{DOMAIN}", "token")
        backend.set_addresses(DOMAIN, f"manual.{DOMAIN}", "192.0.2.4")
        cluster.world.sleep(120)
        with patch(
            "dns_api.cli.zone.apply.verify_import", return_value=None
        ):  # The fakes of the clouds have no name servers.
            yield found
        assert cluster.world.logged_errors() == ""


def export(zone: SharedZone) -> Result:
    return zone.cli.run("zone", "export", f"{PLATFORM}/public")


def test_recommended_import_takes_only_the_hand_made_records(zone: SharedZone) -> None:
    first = export(zone)
    assert (first.code, f"skipped: manual.{DOMAIN} A" in first.stderr) == (EXIT_SKIPPED, True), first.output
    imported = zone.follow(first.stderr, "zone import", "--strict")
    assert imported.code == 0, imported.output
    for text in (f"owner ID 'prod' writes k8s.{DOMAIN} A", f"owner ID 'green' writes api.{DOMAIN} A", "ACME client"):
        assert text in imported.stderr
        assert text in first.stderr
    assert zone.declared() - {"ns1"} == {"www", "manual"}

    zone.backend.set_addresses(DOMAIN, f"k8s.{DOMAIN}", "192.0.2.33")
    zone.set_neighbors_address("192.0.2.22")
    zone.cluster.world.sleep(DRIFT_CHECK_S)
    assert (zone.view.answers("k8s"), zone.view.answers("api")) == (only("192.0.2.33"), only("192.0.2.22"))

    nightly = export(zone)
    assert (nightly.code, "zone import" in nightly.stderr) == (0, False), nightly.output
    assert f"; not managed by dns-api: k8s.{DOMAIN} A (written by external-dns" in nightly.stdout


def test_advice_for_taking_over_another_owners_records_works(zone: SharedZone) -> None:
    advice = export(zone).stderr
    imported = zone.follow(advice, "zone import")
    zone.neighbor.stop()
    released = zone.follow(imported.stderr, "ownership release")
    assert released.code == 0, released.output
    again = zone.follow(advice, "zone import")
    assert (again.code, "api" in zone.declared(), "k8s" in zone.declared()) == (0, True, False), again.output


def test_copy_and_move_need_the_records_of_other_writers(zone: SharedZone) -> None:
    (command,) = find_commands(export(zone).stderr)
    source = [str(zone.key_file) if each == "FILE" else each for each in command[: command.index("--apply")]]
    copy = zone.cli.run(*source, "--provider=hosted", "--strict")
    assert copy.code == 0, copy.output
    assert [f"name: {each}\n" in copy.stdout for each in ("k8s", "api", "manual")] == [True] * 3
    assert "_dnsweaver" not in copy.stdout

    move = zone.cli.run("zone", "move", f"{PLATFORM}/public", "--name-server=ns.example.net", "--dry-run")
    assert f"writes k8s.{DOMAIN} A" in move.stderr, move.output
    assert f"has manual.{DOMAIN} A; import them" in move.stderr


@pytest.mark.parametrize("zone", ["route53"], indirect=True)
def test_weighted_record_of_external_dns_is_left_alone(zone: SharedZone) -> None:
    weighted = {"SetIdentifier": "prod", "Weight": 50}
    zone.backend.add_record(DOMAIN, f"pay.{DOMAIN}", "A", "192.0.2.5", **weighted)
    zone.backend.add_record(DOMAIN, f"txt.a-pay.{DOMAIN}", "TXT", f'"{REGISTRY_VALUE}"', **weighted)
    zone.backend.add_record(DOMAIN, f"*.{DOMAIN}", "A", "192.0.2.6")
    zone.backend.add_record(DOMAIN, f"txt.a-*.{DOMAIN}", "TXT", f'"{REGISTRY_VALUE}"')
    imported = zone.follow(export(zone).stderr, "zone import", "--strict")
    assert (imported.code, zone.declared()) == (0, {"www", "manual"}), imported.output


@pytest.mark.parametrize("zone", ["rfc2136"], indirect=True)
def test_export_names_the_addresses_of_the_name_servers(zone: SharedZone) -> None:
    zone.backend.backend.set_records(DOMAIN, DOMAIN, "NS", 60, f"ns1.{DOMAIN}.")
    zone.backend.set_addresses(DOMAIN, f"ns1.{DOMAIN}", "203.0.113.53")
    exported = export(zone)
    assert f"; not managed by dns-api: ns1.{DOMAIN} A" in exported.stdout
    assert zone.follow(exported.stderr, "zone import").code == 0
    assert "203.0.113.53" in zone.cli.ok("zone", "export", f"{PLATFORM}/public")


@pytest.mark.parametrize("zone", ["rfc2136"], indirect=True)
def test_writers_at_the_server_decide_what_a_file_adopts(zone: SharedZone) -> None:
    lines = ("@ SOA ns1 admin 1 2 3 4 5", "k8s A 192.0.2.3", "api A 192.0.2.2", "app A 192.0.2.8")
    text = "\n".join(("$TTL 300", *lines, f'a-app TXT "{REGISTRY_VALUE}"', ""))
    imported = zone.cli.run(
        "zone", "import", "-", f"--origin={DOMAIN}", "--apply", "-n", PLATFORM, "--name=public", stdin=text
    )
    assert (imported.code, zone.declared()) == (0, {"www", "app", "a-app"}), imported.output
    assert f"writes k8s.{DOMAIN} A" in imported.stderr


@pytest.mark.parametrize("zone", ["rfc2136"], indirect=True)
def test_registry_entry_does_not_hold_back_a_move(zone: SharedZone) -> None:
    move = zone.cli.run("zone", "move", f"{PLATFORM}/public", "--name-server=ns.example.net", "--dry-run")
    assert (f"k8s.{DOMAIN} A" in move.stderr, "a-k8s" in move.stderr) == (True, False), move.output


@pytest.mark.parametrize("zone", ["route53", "cloudflare"], indirect=True)
def test_printed_manifests_have_our_own_records_and_not_those_of_other_owners(zone: SharedZone) -> None:
    printed = zone.cli.run("zone", "import", f"--{zone.view.provider}", DOMAIN)
    names = {each["spec"]["name"] for each in documents(printed) if each["kind"] == "RecordSet"}
    assert (printed.code, names) == (0, {"www", "manual"}), printed.output
    assert ("'green'" in printed.stderr, "'blue'" in printed.stderr) == (True, False)
