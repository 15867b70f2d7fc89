"""Moves and restores with the chart's RBAC, admission webhook and a real garbage collector."""

from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from tests.cluster.harness import ClusterHarness, run_cluster
from tests.cluster.site import Api, ApiError, Site, grant, new_object, object_path
from tests.controllers.providers.route53 import harness as route53
from tests.dns_api.cli.command import Cli, printed_restore
from tests.product import claim
from tools.polling import poll_until

pytestmark = pytest.mark.real_process


@pytest.fixture(scope="module")
def cluster(programs: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterHarness]:
    with run_cluster(tmp_path_factory.mktemp("moves"), programs) as running:
        yield running


@pytest.fixture(scope="module")
def site(cluster: ClusterHarness) -> Site:
    return Site(Api.as_administrator(cluster.kubectl), "127.0.0.1", cluster.dns_port)


@pytest.fixture
def cli(cluster: ClusterHarness, tmp_path: Path) -> Cli:
    return Cli({"KUBECONFIG": str(cluster.product.plane.kubeconfig), "HOME": str(tmp_path)})


def add_route53_class(cluster: ClusterHarness, namespace: str) -> None:
    spec = {
        "provider": {"name": "route53.dns.appthrust.io", "version": "v1alpha1"},
        "controllerName": "route53.dns.appthrust.io/controller",
        "allowedZones": {"namespaces": {"from": "Same"}},
        "identityRef": {"name": "aws"},
        "parameters": {},
    }
    cluster.apply(route53.identity() | {"metadata": {"namespace": namespace, "name": "aws"}})
    cluster.apply(new_object("dns.appthrust.io/v1alpha1", "ZoneClass", namespace, "aws", spec=spec))


def test_a_shared_zone_moves_away_and_back(cluster: ClusterHarness, site: Site, cli: Cli) -> None:
    shop, outsider = site.new_namespace("shop"), site.new_namespace("outsider")
    domain = site.new_domain(grant(shop, "[a-z]+"))
    add_route53_class(cluster, domain.namespace)
    site.publish(domain.record("www", "A", "192.0.2.1"))
    site.api.create(domain.record("www", "A", "203.0.113.66", namespace=shop))
    refused = domain.record("pay", "A", "203.0.113.66", namespace=outsider)
    refused["metadata"]["finalizers"] = ["example.com/keep"]
    site.api.create(refused)
    move = ("zone", "move", domain.name, "-n", domain.namespace, "--yes")
    home = claim.zone_class()["metadata"]["name"]

    legs: list[tuple[str, list[str] | str]] = [("aws", "REFUSED"), (home, ["192.0.2.1"])]
    for destination, answer in legs:
        cli.ok(*move, "--zone-class", destination)
        site.publish(domain.record("cart", "A", "192.0.2.2", namespace=shop))
        assert site.query(f"cart.{domain.name}") == ["192.0.2.2"]
        cli.ok(*move, "--finish")
        site.publish(domain.record("cart", "A", "192.0.2.3", namespace=shop))
        site.wait_for_answer(f"www.{domain.name}", answer, 30)

    cli.ok(*move, "--name-server", "ns9.example.net")
    cli.ok(*move, "--finish")
    site.wait_for_answer(f"cart.{domain.name}", ["192.0.2.3"], 30)
    with pytest.raises(ApiError, match="to move back"):
        site.api.patch(object_path(domain.zone), {"spec": {"moves": None}})


def test_deleted_zone_is_restored_with_its_history(site: Site, cli: Cli) -> None:
    namespace = site.new_namespace("team")
    cli.ok("zone", "create", "f.test", "-n", namespace, "--provider", "hosted", "--name-server", "ns.example.net")
    for address in ("192.0.2.1", "192.0.2.2"):
        cli.ok("record", "set", "www.f.test", "A", address, "-n", namespace)
    history = partial(cli.ok, "zone", "history", "f.test", "-n", namespace)
    poll_until(lambda: "192.0.2.2" in history(), "the history, which collects changes for a while")
    before = history()

    cli.ok(*printed_restore(cli.ok("zone", "delete", "f.test", "-n", namespace, "--yes")))

    site.wait_for_answer("www.f.test", ["192.0.2.2"], 30)
    assert set(before.splitlines()) <= set(history().splitlines())
