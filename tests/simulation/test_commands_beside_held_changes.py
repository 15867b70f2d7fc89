"""Commands say that the change guard will hold a change, and treat the records of a held deletion as served."""

import json
from dataclasses import replace

import pytest

from dns_api.standalone.up.prune import Pruner
from lib.kube.objects import ObjectMeta
from tests.product.harness import condition
from tests.simulation.held_zones import GUARDED, Zone, renamed
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.site import PLATFORM, SHOP, Change, create_namespaces, wait_until_programmed
from tests.support.advice import find_commands

pytestmark = pytest.mark.slow
WARNING = "the change guard will block this change"


@pytest.fixture
def cluster():
    with run_cluster(Features()) as cluster:
        create_namespaces(cluster)
        yield cluster


def write_list(path, manifests):
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests}))
    return str(path)


@pytest.mark.parametrize("scope", [None, "--zone", "--namespace"])
def test_edit_token_is_warned_of_the_guard_like_the_owner(cluster, scope, tmp_path):
    zone, cli = Zone(cluster, safeguard=GUARDED, size=20), cluster.cli
    if scope:
        token = cli.ok("token", "create", "alice", "--role", "edit", scope, zone.key if scope == "--zone" else PLATFORM)
        (tmp_path / "token").write_text(token)
        cli = replace(cli, environment={**cli.environment, "KUBECONFIG": str(tmp_path / "token")})

    def warns(*arguments):
        result = cli.run(*arguments, "--dry-run", "-n", PLATFORM)
        assert result.code == 0, result.output
        return WARNING in result.output

    def warns_of_deleting(size):
        return warns("delete", "-f", write_list(tmp_path / "records.json", zone.manifests[:size]))

    assert warns("zone", "undo", zone.key)
    assert (warns_of_deleting(6), warns_of_deleting(7)) == (False, True)

    for number in range(10):  # The token cannot read these, but they count toward the zone's size.
        other = zone.view.record_set(Change(SHOP, f"shop{number}", "198.18.1.1"))
        cluster.apply(other)
        wait_until_programmed(cluster, other)
    assert (warns_of_deleting(9), warns_of_deleting(10)) == (False, True)


def test_export_has_the_records_of_a_held_deletion(cluster):
    zone = Zone(cluster)
    before = zone.run(f"zone export {zone.key} --serial 1")
    zone.prune(8)
    zone.settle()
    assert zone.run(f"zone export {zone.key} --serial 1") == before


def test_delete_of_a_held_record_names_the_confirmation(cluster):
    zone = Zone(cluster)
    zone.prune(8)
    zone.settle()
    assert f"`dns-api zone confirm {zone.key}`" in zone.run(f"record delete h0.{zone.view.domain} A", code=1)


def test_child_zone_is_told_that_a_held_deletion_is_in_its_way(cluster):
    zone = Zone(cluster, author=SHOP)
    zone.prune()
    child = replace(zone.view, name="child", domain=f"h0.{zone.view.domain}").zone(
        zoneClassRef={"name": zone.view.name}
    )
    cluster.apply(child)
    zone.settle()
    assert "confirm the held deletion" in condition(cluster.get(child), "Accepted")["message"]


def test_other_record_with_the_object_name_of_a_held_deletion_is_told_the_ways_on(cluster):
    zone = Zone(cluster)
    zone.prune()
    other = zone.manifests[0] | {"spec": zone.manifests[0]["spec"] | {"name": "other"}}
    cluster.apply(other)
    zone.settle()
    assert "use another object name" in condition(cluster.get(other), "Accepted")["message"]

    cluster.delete(other)
    cluster.apply(renamed(other))
    zone.view.wait_for("other", zone.changes[0].value)
    assert len(zone.served) == 12


@pytest.mark.parametrize("way_on", ["restore", "confirm"])
def test_up_prunes_no_zone_while_the_deletion_of_its_records_is_held(cluster, way_on, tmp_path):
    zone = Zone(cluster)
    pruner = Pruner(cluster.client, tmp_path / "inventory", enabled=True)
    for each in (*zone.manifests, zone.view.zone(), zone.view.zone_class()):
        pruner.record(cluster.ref_of(each), ObjectMeta.parse(cluster.get(each)), tmp_path / "gone.yaml")

    def prune():
        for _ in range(50):
            messages = cluster.user.run(pruner.prune([tmp_path], (), ""))
            cluster.world.sleep(0.1)
        return "\n".join(messages)

    assert f"run `dns-api zone confirm {zone.key}`" in prune()
    if way_on == "restore":
        with zone.always_served():
            cluster.apply(*zone.manifests)
        zone.assert_restored()
    else:
        zone.follow("confirm")
        prune()
        assert cluster.get(zone.view.zone()) is None


def test_up_and_trace_say_that_pruned_records_are_still_served(cluster, tmp_path):
    zone = Zone(cluster)
    pruner = Pruner(cluster.client, tmp_path / "inventory", enabled=True)
    for each in zone.manifests:
        pruner.record(cluster.ref_of(each), ObjectMeta.parse(cluster.get(each)), tmp_path / "gone.yaml")
    while (messages := cluster.user.run(pruner.prune([tmp_path], (), ""))) and pruner.pending:
        cluster.world.sleep(1)
    (message,) = messages
    assert message.startswith(f"held        Zone {zone.key}: Blocked by deletion protection: 12 of 12")

    traced = cluster.cli.run("trace", f"h1.{zone.view.domain}").output
    assert "is served only because its deletion is held" in traced
    undo = next(each for each in find_commands(traced) if "undo" in each)
    cluster.cli.ok(*undo, "--yes")
    zone.assert_restored()


@pytest.mark.parametrize("sibling", ["view", "replacement"])
def test_delete_asks_about_a_zone_although_another_one_has_a_sibling(cluster, sibling, tmp_path):
    zone, other = Zone(cluster), Zone(cluster, size=3)
    twin = replace(other.view, name="twin", group="inside" if sibling == "view" else other.view.group)
    cluster.apply(twin.zone_class(), twin.zone())
    zone.settle()
    manifests = write_list(tmp_path / "all.json", [*zone.manifests, *other.manifests, other.view.zone()])

    question = zone.run(f"delete -f {manifests}", code=1)
    assert f"12 of the 12 hand-written record sets of {zone.view.domain}" in question
    assert (f"3 of the 3 hand-written record sets of {other.view.domain}" in question) == (sibling == "view")
    assert (len(zone.served), len(other.served)) == (12, 3)
