"""A zone file and an Ingress that have the same record: the Ingress decides the answer, and the file's record follows."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final
from unittest.mock import patch

import pytest

from controllers.api.group import RECORD_SETS
from controllers.api.record_set import parse_record_set
from controllers.core.zoneunit.metrics import _pending_reason
from tests.dns_api.cli.command import Result
from tests.simulation.public_zones import EVERYONE, expose
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.site import (
    OTHER_TEAM,
    PLATFORM,
    SHOP,
    View,
    create_namespaces,
    manifest,
    only,
    wait_until_programmed,
)

pytestmark = pytest.mark.slow

DOMAIN: Final = "shop.test"
SHARED, OTHER, THIRD = "192.0.2.10", "192.0.2.20", "192.0.2.30"
HEAD: Final = f"$ORIGIN {DOMAIN}.\n$TTL 600\n@ SOA ns.example.net. admin 1 3600 600 86400 60\n@ NS ns.example.net.\n"
SETTLE_S: Final = 60


@dataclass(frozen=True)
class Shop:
    view: View
    namespace: str
    """The namespace of the Ingress."""

    def run(self, *arguments: str, stdin: str = "") -> Result:
        return self.view.cluster.cli.run(*arguments, "-n", PLATFORM, stdin=stdin)

    def import_text(self, text: str) -> Result:
        result = self.run("zone", "import", "-", "--name=public", "--apply", "--prune", "--strict", stdin=text)
        assert result.code == 0, result.output
        return result

    def import_lines(self, *lines: str) -> Result:
        return self.import_text(HEAD + "\n".join(["keep TXT text", *lines]))

    def ingress(self, targets: str = "", namespace: str = "") -> dict[str, Any]:
        spec = {"rules": [{"host": f"www.{DOMAIN}"}]}
        ingress = manifest("Ingress", namespace or self.namespace, "web", spec, "networking.k8s.io/v1")
        ingress["metadata"]["annotations"] = {"external-dns.alpha.kubernetes.io/target": targets}
        return ingress

    def publish(self, targets: str, namespace: str = "") -> None:
        self.view.cluster.apply(self.ingress(targets, namespace))
        self.view.cluster.world.sleep(SETTLE_S)

    def delete_ingress(self) -> set[frozenset[str]]:
        """Delete the Ingress, and return every answer for the address that clients get in the following time."""
        self.view.cluster.delete(self.ingress())
        seen = set()
        for _ in range(SETTLE_S * 10):
            seen |= self.view.answers("www")
            self.view.cluster.world.sleep(0.1)
        return seen

    def versions(self) -> dict[str, str]:
        return {each["metadata"]["uid"]: each["metadata"]["generation"] for each in self.view.cluster.list(RECORD_SETS)}

    def fallbacks(self) -> list[dict[str, Any]]:
        stored = self.view.cluster.list(RECORD_SETS)
        return [each for each in stored if "dns.appthrust.io/fallback" in each["metadata"].get("annotations", {})]


@pytest.fixture(params=[f"hosted {PLATFORM}", f"hosted {SHOP}", f"route53 {SHOP}"])
def shop(request: pytest.FixtureRequest) -> Iterator[Shop]:
    provider, namespace = request.param.split()
    features = Features({provider} - {"hosted"}, sources=frozenset({"ingress"}))
    with run_cluster(features) as cluster, patch("dns_api.cli.zone.apply.verify_import", return_value=None):
        create_namespaces(cluster)
        view = View(cluster, "public", DOMAIN, provider)
        records = [{"name": {"pattern": "www"}, "types": ["A", "AAAA", "CNAME"]}]
        grant = {"namespaces": {"from": "All"}, "records": records}
        cluster.apply(view.zone_class(), view.zone(allowedRecordSets=[grant]))
        wait_until_programmed(cluster, view.zone())
        found = Shop(view, namespace)
        found.publish(SHARED)
        yield found
        assert cluster.world.logged_errors() == ""


def test_record_of_the_file_takes_over_without_a_gap(shop: Shop) -> None:
    imported = shop.import_lines(f"www A {SHARED}")
    assert f"Fallback: www.{DOMAIN} A is served once Ingress {shop.namespace}/web" in imported.stdout
    shop.publish(THIRD, OTHER_TEAM)  # This request for another address must not get the name.
    assert shop.delete_ingress() == only(SHARED)
    before = shop.versions()
    assert "0 to create, 0 to change, 0 to delete" in shop.import_lines(f"www A {SHARED}").stdout
    assert shop.versions() == before


def test_source_decides_the_answer_whatever_it_changes_to(shop: Shop) -> None:
    shop.import_lines(f"www A {SHARED}")
    for targets, kind, value in (
        (OTHER, "A", OTHER),
        (f"{OTHER},2001:db8::1", "A", OTHER),
        ("lb.example.net", "CNAME", "lb.example.net."),
        ("2001:db8::1", "AAAA", "2001:db8::1"),
        (f"{THIRD},2001:db8::1", "A", THIRD),
    ):
        shop.publish(targets)
        assert shop.view.answers("www", kind) == only(value)
        assert shop.view.answers("www") == (only(value) if kind == "A" else only())
        before = shop.versions()
        shop.import_lines(f"www A {SHARED}")
        assert shop.versions() == before
    assert shop.delete_ingress() == only(THIRD) | only(SHARED)
    assert (shop.view.answers("www"), shop.view.answers("www", "AAAA")) == (only(SHARED), only())


def test_other_source_with_the_same_answer_goes_before_the_fallback(shop: Shop) -> None:
    shop.import_lines(f"www A {SHARED}")
    shop.publish(OTHER)
    shop.publish(OTHER, OTHER_TEAM)
    assert shop.delete_ingress() == only(OTHER)


def test_waiting_record_is_no_fault(shop: Shop) -> None:
    shop.import_lines(f"www A {SHARED}")
    shop.publish(OTHER)
    shop.view.cluster.world.sleep(600)
    (fallback,) = shop.fallbacks()
    name = fallback["metadata"]["name"]
    assert [each["type"] for each in fallback["status"]["conditions"]] == ["Accepted"]
    assert _pending_reason(parse_record_set(fallback), 0) is None
    listed = shop.run("record", "list", "--zone=public")
    assert (listed.code, "Fallback" in listed.stdout, listed.stderr) == (0, True, ""), listed.output
    assert "Live" in shop.run("zone", "list").stdout
    assert shop.run("wait", f"recordset/{name}").code == 0
    for report in (shop.view.cluster.cli.run("doctor"), shop.run("trace", f"www.{DOMAIN}")):
        assert (name in report.output, "Fallback" in report.output) == (False, False), report.output
    refused = shop.run("record", "set", f"www.{DOMAIN}", "A", THIRD)
    assert (refused.code, "is managed by Ingress" in refused.stderr) == (1, True), refused.output


def test_backup_restores_a_fallback(shop: Shop) -> None:
    shop.import_lines(f"www A {SHARED}")
    cli, file = shop.view.cluster.cli, str(shop.view.cluster.folder / "backup.json")
    cli.ok("backup", file)
    shop.import_lines()
    cli.ok("restore", file, stdin="y\n")
    assert (len(shop.fallbacks()), shop.delete_ingress()) == (1, only(SHARED))


def test_fallback_follows_its_name_into_a_new_child_zone(shop: Shop) -> None:
    cluster, hostname = shop.view.cluster, f"app.eu.{DOMAIN}"
    cluster.apply(shop.view.zone(allowedRecordSets=EVERYONE))
    expose(cluster, hostname, SHARED, namespace=shop.namespace)
    cluster.world.sleep(SETTLE_S)
    shop.import_lines(f"app.eu A {SHARED}")
    child = View(cluster, f"eu.{DOMAIN}", f"eu.{DOMAIN}")
    created = shop.run("zone", "create", child.domain, "--provider=hosted", "--name-server=ns.example.net", "--yes")
    assert created.code == 0, created.output
    expose(cluster, hostname, OTHER, namespace=shop.namespace)
    cluster.world.sleep(SETTLE_S)
    assert ([each["spec"]["zoneRef"]["name"] for each in shop.fallbacks()], child.answers("app")) == (
        [child.name],
        only(OTHER),
    )
    cluster.delete(manifest("Ingress", shop.namespace, hostname, {}, "networking.k8s.io/v1"))
    cluster.world.sleep(SETTLE_S)
    assert child.answers("app") == only(SHARED)


def test_later_imports_edit_and_prune_the_fallback(shop: Shop) -> None:
    shop.import_lines(f"www A {SHARED}")
    shop.import_lines(f"www A {OTHER}")
    assert [each["spec"]["a"]["addresses"] for each in shop.fallbacks()] == [[OTHER]]
    assert shop.view.answers("www") == only(SHARED)
    shop.import_lines()
    assert (shop.fallbacks(), shop.view.answers("www")) == ([], only(SHARED))


@pytest.mark.parametrize("has_fallback", [False, True])
def test_import_of_an_export_skips_the_records_of_sources(shop: Shop, has_fallback: bool) -> None:
    shop.import_lines(*[f"www A {SHARED}"] * has_fallback)
    exported, before = shop.run("zone", "export", "public"), shop.versions()
    assert (exported.code, f"{SHARED} ; derived by dns-api from a source" in exported.stdout) == (0, True)
    assert (
        f"left alone: a source of the exported zone writes www.{DOMAIN} A" in shop.import_text(exported.stdout).stderr
    )
    assert shop.versions() == before
    assert "name: www" not in shop.run("zone", "import", "-", stdin=exported.stdout).stdout
