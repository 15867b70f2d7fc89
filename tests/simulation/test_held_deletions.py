"""A mass deletion is held for every writer, and can be taken back without a gap in the answers."""

import json
from contextlib import suppress
from dataclasses import replace
from itertools import count

import pytest

from controllers.api.group import CONFIRM_CHANGE, ZONE_UNITS
from lib.kube.errors import Unavailable
from tests.effort import effort
from tests.simulation.held_zones import GUARDED, PROTECTED, Zone, renamed
from tests.simulator import faults
from tests.simulator.cluster import INTERNAL_GROUP, Features, run_cluster
from tests.simulator.mass_deletions import MassDeletionMonitor
from tests.simulator.monitors import count_warnings
from tests.simulator.paths import PATHS
from tests.simulator.site import (
    HOSTED,
    OTHER_TEAM,
    PLATFORM,
    SHOP,
    Change,
    Site,
    View,
    create_namespaces,
    only,
    wait_until_programmed,
)

pytestmark = pytest.mark.slow

PROVIDERS = [HOSTED, "route53", "cloudflare", "rfc2136", "webhook"]


@pytest.fixture
def provider():
    return HOSTED


@pytest.fixture
def cluster(provider):
    with run_cluster(Features({provider} - {HOSTED})) as cluster:
        create_namespaces(cluster)
        cluster.unconfirmed = []
        cluster.monitor = MassDeletionMonitor(cluster, lambda _, message: cluster.unconfirmed.append(message))
        yield cluster
        assert not cluster.unconfirmed


@pytest.fixture
def ingress_cluster():
    with run_cluster(Features(sources=frozenset({"ingress"}))) as cluster:
        create_namespaces(cluster)
        yield cluster


@pytest.mark.parametrize("provider", PROVIDERS)
@pytest.mark.parametrize("author", [PLATFORM, SHOP])
@pytest.mark.parametrize("way_back", ["apply", "undo"])
def test_prune_is_held_and_taken_back(cluster, provider, author, way_back):
    zone = Zone(cluster, provider, author=author)
    with zone.always_served():
        zone.prune()
        assert "12 of 12 hand-written record sets" in zone.blocked["message"]
        zone.settle()
        if way_back == "apply":
            cluster.apply(*zone.manifests)
        else:
            assert "the change is live" in zone.follow("undo")
    zone.assert_restored()


@pytest.mark.parametrize("provider", PROVIDERS[:4])
@pytest.mark.parametrize("safeguard", [PROTECTED, GUARDED], ids=["protection", "guard"])
@pytest.mark.parametrize("first", ["prune", "create"])
def test_renamed_objects_need_no_confirmation(cluster, provider, safeguard, first):
    zone = Zone(cluster, provider, safeguard)
    with zone.always_served():
        if first == "prune":
            zone.prune()
        cluster.apply(*map(renamed, zone.manifests))
        cluster.delete(*zone.manifests)
    zone.assert_restored()


@pytest.mark.parametrize("provider", PROVIDERS)
def test_confirmation_deletes_the_records(cluster, provider):
    zone = Zone(cluster, provider)
    zone.prune(8)
    assert zone.run(f"record list --zone {zone.key}").count("DeletionHeld") == 8
    assert "Deleted 8 record sets (held until confirmed)" in zone.run(f"zone history {zone.key}")
    assert zone.follow("confirm").count(" A ") == 8
    assert len(zone.served) == 4
    assert "held" not in zone.run(f"zone history {zone.key}").replace(zone.view.name, "")
    zone.run(f"zone undo {zone.key} --yes")
    assert len(zone.served) == 12


@pytest.mark.parametrize("safeguard", [PROTECTED, GUARDED], ids=["protection", "guard"])
@pytest.mark.parametrize("act", ["turn off", "raise", "delete class", "delete zone", "restart", "take back most"])
def test_only_a_confirmation_releases_a_held_deletion(cluster, safeguard, act):
    zone = Zone(cluster, safeguard=safeguard)
    zone.prune()
    with zone.always_served():
        match act:
            case "turn off":
                zone.set_class({})
            case "raise":
                zone.set_class({"changeGuard": {"maxPercent": 100}})
            case "delete class":
                cluster.delete(zone.view.zone_class())
            case "delete zone":
                cluster.delete(zone.view.zone())
            case "restart":
                cluster.processes[cluster.leader].kill()
            case "take back most":
                cluster.apply(*zone.manifests[1:])
    assert zone.blocked
    if act != "delete class":
        cluster.patch(zone.view.zone(), {"metadata": {"annotations": {CONFIRM_CHANGE: zone.blocked["confirmation"]}}})
        zone.settle()
        assert len(zone.served) == (11 if act == "take back most" else 0)


@pytest.mark.parametrize("spec", [{"disabled": True}, {"a": {"addresses": ["198.18.9.9"]}}], ids=["disable", "edit"])
def test_turning_the_guard_off_releases_no_edit(cluster, spec):
    zone = Zone(cluster, safeguard=GUARDED)
    with zone.always_served():
        cluster.apply(*(each | {"spec": each["spec"] | spec} for each in zone.manifests))
        cluster.world.sleep(5)
        zone.run(f"zone set {zone.key} --change-guard off --yes")
        zone.settle()
        assert "the change is live" in zone.follow("undo")
    zone.assert_restored()


def test_guard_holds_a_mass_replacement(cluster):
    zone = Zone(cluster, safeguard=GUARDED)
    with zone.always_served():
        cluster.apply(*(renamed(each, a={"addresses": ["198.18.9.9"]}) for each in zone.manifests))
        zone.prune()
    zone.follow("confirm")
    zone.view.wait_for("h0", "198.18.9.9")


@pytest.mark.parametrize("safeguard", [PROTECTED, GUARDED], ids=["protection", "guard"])
def test_held_deletion_delays_no_other_change(cluster, safeguard, tmp_path):
    zone = Zone(cluster, safeguard=safeguard, size=20)
    zone.prune(15)
    confirmation, domain = zone.blocked["confirmation"], zone.view.domain
    (tmp_path / "zone").write_text("imported 60 A 198.18.7.3\n")
    for line in (
        f"record delete h19.{domain} A",
        f"record set h18.{domain} A 198.18.7.1",
        f"record add new.{domain} A 198.18.7.2",
        f"zone import {tmp_path}/zone --origin {domain} --apply --yes",
        f"zone undo {zone.key} --yes",
    ):
        output = zone.run(line)
        assert "block" not in output
        assert "confirm" not in output
    assert zone.view.answers("imported") == only()
    cluster.world.sleep(10)
    cluster.delete(zone.manifests[17])
    zone.view.wait_for("h17")
    assert zone.blocked["confirmation"] == confirmation
    zone.run(f"record add h0.{domain} A {zone.changes[0].value}")
    cluster.world.sleep(5)
    assert "14 of" in zone.blocked["message"]


def test_import_is_no_success_while_the_records_that_it_prunes_are_held(cluster, tmp_path):
    zone = Zone(cluster)
    domain = zone.view.domain
    header = f"$ORIGIN {domain}.\n$TTL 60\n@ SOA ns hostmaster 1 7200 900 1209600 60\n@ NS {zone.view.name_server}\n"
    lines = [f"{each.label} A {each.value}\n" for each in zone.changes]
    line = f"zone import {tmp_path}/zone --apply --prune"
    zone.prune(6)
    (tmp_path / "zone").write_text(header + "".join(lines[3:]))
    assert "needs confirmation" in zone.run(line, code=1)
    (tmp_path / "zone").write_text(header + "".join(lines))
    with zone.always_served():
        zone.run(line)
    zone.assert_restored()


def test_monitor_notices_a_mass_deletion_that_is_not_held(cluster, monkeypatch):
    zone = Zone(cluster)
    monkeypatch.setattr("controllers.core.zoneunit.protection.is_mass_deletion", lambda *_: False)
    zone.prune()
    assert (cluster.monitor.protected, len(cluster.unconfirmed)) == (12, 12)
    cluster.unconfirmed.clear()


def test_end_of_a_prune_joins_the_held_deletion(cluster):
    zone = Zone(cluster, size=20)
    with zone.always_served():
        zone.prune(18)
        cluster.delete(zone.manifests[18])
    assert "19 of 20" in zone.blocked["message"]


def test_long_prune_is_one_batch(cluster):
    zone = Zone(cluster, size=100)
    with zone.always_served():
        for each in zone.manifests[:35]:
            cluster.delete(each)
            cluster.world.sleep(0.4)
    assert "35 of 100" in zone.blocked["message"]


def test_no_other_namespace_gets_a_held_name(cluster):
    zone = Zone(cluster, author=SHOP)
    rival = zone.view.record_set(Change(OTHER_TEAM, "h0", "198.18.6.6"))
    with zone.always_served():
        cluster.apply(rival)
        zone.prune()
        zone.settle()
        assert "until the Zone's owner confirms" in json.dumps(cluster.get(rival)["status"])
        cluster.apply(*map(renamed, zone.manifests))
    assert zone.blocked is None
    warned = [message for name, _, message in count_warnings(cluster) if name.startswith(f"{zone.view.name}-h")]
    assert any("create the RecordSets again" in each for each in warned)


@pytest.mark.parametrize("safeguard", [PROTECTED, GUARDED], ids=["protection", "guard"])
@pytest.mark.parametrize("first", ["ingress", "prune"])
def test_ingress_gets_no_held_name_of_its_own_namespace(ingress_cluster, safeguard, first):
    zone = Zone(ingress_cluster, safeguard=safeguard)
    with zone.always_served():
        if first == "prune":
            zone.prune()
        PATHS["ingress"].publish(Site.of(zone.view), Change(PLATFORM, "h0", "198.18.6.6"))
        zone.settle()
        zone.prune()
        zone.settle()
        assert "12 of 12" in zone.blocked["message"]
        ingress_cluster.apply(*zone.manifests)
    assert zone.blocked is None
    wait_until_programmed(ingress_cluster, zone.manifests[0])


@pytest.mark.parametrize("writer", ["kubectl", "delete"])
@pytest.mark.parametrize("is_same", [True, False])
def test_ingresses_replace_records_only_with_the_same_values(ingress_cluster, writer, is_same):
    zone = Zone(ingress_cluster, size=3)
    wanted = [each if is_same else replace(each, value="198.18.6.6") for each in zone.changes]
    for each in wanted:
        PATHS["ingress"].publish(Site.of(zone.view), each)
    zone.settle()
    if writer == "kubectl":
        zone.prune()
        zone.settle()
        if not is_same:
            zone.follow("confirm")
    else:
        line = f"delete recordset {' '.join(each['metadata']['name'] for each in zone.manifests)}"
        assert ("Continue?" in zone.run(line, stdin="y\n")) is not is_same
    zone.settle()
    assert (zone.blocked, zone.view.answers("h0")) == (None, only(wanted[0].value))


def test_renamed_ingresses_take_back_what_the_guard_holds_of_theirs(ingress_cluster):
    zone = Zone(ingress_cluster, safeguard=GUARDED, size=0)
    site, path = Site.of(zone.view), PATHS["ingress"]
    old = [Change(PLATFORM, f"app{number}", "198.18.6.6") for number in range(10)]
    for each in old:
        path.publish(site, each)
    zone.settle()
    ingress_cluster.delete(*(obj for each in old for obj in path.objects(site, each)))
    zone.settle()
    assert "10 of 10" in zone.blocked["message"]
    for each in old:
        (ingress,) = map(renamed, path.objects(site, replace(each, value="198.18.7.7")))
        status = ingress.pop("status")
        ingress_cluster.apply(ingress)
        ingress_cluster.apply(ingress | {"status": status}, subresource="status")
    zone.settle()
    assert (zone.blocked, zone.view.answers("app0")) == (None, only("198.18.7.7"))


def test_view_keeps_its_copies_and_overrides(cluster):
    zone = Zone(cluster)
    lan = View(cluster, f"{zone.view.name}-lan", zone.view.domain, group=INTERNAL_GROUP)
    zone_class = lan.zone_class()
    overrides = [lan.record_set(Change(PLATFORM, f"h{number}", "10.0.0.7")) for number in range(3)]
    cluster.apply(zone_class | {"spec": zone_class["spec"] | PROTECTED}, lan.zone(include={"name": zone.view.name}))
    cluster.apply(*overrides)
    zone.settle()
    cluster.delete(*overrides)
    zone.settle()
    assert lan.answers("h0") == only("10.0.0.7")
    zone.prune()
    zone.settle()
    assert (lan.answers("h0"), lan.answers("h5")) == (only("10.0.0.7"), only(zone.changes[5].value))
    zone.follow("confirm")
    lan.wait_for("h5")


@pytest.mark.parametrize("provider", ["route53"])
def test_held_deletion_survives_a_move(cluster):
    zone = Zone(cluster)
    zone.prune(8)
    cloud = View(cluster, f"{zone.view.name}-cloud", zone.view.domain, "route53")
    cluster.apply(cloud.zone_class())
    confirmation = zone.blocked["confirmation"]
    zone.run(f"zone move {zone.key} --zone-class {cloud.name} --yes")
    zone.run(f"zone move {zone.key} --finish --yes")
    zone.settle()
    assert zone.blocked["confirmation"] == confirmation
    assert cloud.answers("h0") == only(zone.changes[0].value)


@pytest.mark.parametrize("backup", ["before", "during"])
def test_restore_keeps_the_records(cluster, backup, tmp_path):
    zone = Zone(cluster)
    with zone.always_served():
        if backup == "during":
            zone.prune()
        assert cluster.cli.run("backup", f"{tmp_path}/backup.json").code == 0
        zone.prune()
        assert cluster.cli.run("restore", f"{tmp_path}/backup.json", "--zone", zone.key).code == 0
    assert bool(zone.blocked) is (backup == "during")


def test_zone_delete_shows_the_held_records_and_asks(cluster):
    zone = Zone(cluster)
    zone.prune()
    assert zone.run(f"zone delete {zone.key}", code=1).count(" A ") == 12
    assert len(zone.served) == 12
    zone.run(f"zone delete {zone.key} --yes")
    assert not zone.served


@pytest.mark.parametrize("provider", PROVIDERS)
@pytest.mark.parametrize("safeguard", [PROTECTED, GUARDED], ids=["protection", "guard"])
@pytest.mark.parametrize("way", ["confirm", "delete"])
def test_deleted_zone_goes_with_its_held_records_after_a_confirmation(cluster, provider, safeguard, way):
    zone = Zone(cluster, provider, safeguard)
    zone.prune()
    if way == "confirm":
        cluster.delete(zone.view.zone())
        zone.settle()
        assert len(zone.served) == 12
    zone.run(f"zone {way} {zone.key} --yes")
    zone.settle()
    assert (zone.served, cluster.get(zone.view.zone()), cluster.list(ZONE_UNITS)) == ([], None, [])


@pytest.mark.parametrize("provider", ["route53"])
def test_deleted_zone_takes_its_held_records_from_both_places_of_a_move(cluster):
    zone = Zone(cluster)
    cloud = View(cluster, f"{zone.view.name}-cloud", zone.view.domain, "route53")
    cluster.apply(cloud.zone_class())
    zone.run(f"zone move {zone.key} --zone-class {cloud.name} --yes")
    zone.prune()
    assert cloud.answers("h0") == only(zone.changes[0].value)
    zone.run(f"zone delete {zone.key} --yes")
    zone.settle()
    assert (zone.served, list(cluster.backends["route53"].zones()), cluster.list(ZONE_UNITS)) == ([], [], [])


@pytest.mark.parametrize("provider", ["cloudflare"])
def test_confirmed_deletion_of_a_zone_ends_if_the_manager_is_killed_at_any_write(cluster):
    for number in count(1):
        zone, writes = Zone(cluster, "cloudflare", size=3), []
        zone.prune()
        cluster.delete(zone.view.zone())
        zone.settle()
        cluster.patch(zone.view.zone(), {"metadata": {"annotations": {CONFIRM_CHANGE: zone.blocked["confirmation"]}}})
        cluster.listeners.append(writes.append)
        with faults.kill_at_write(cluster, cluster.leader, number):
            zone.settle()
        cluster.listeners.remove(writes.append)
        cluster.wait_until_healthy()
        zone.settle()
        assert (zone.served, cluster.get(zone.view.zone()), cluster.list(ZONE_UNITS)) == ([], None, [])
        if number >= sum(each.record.key.plural != "leases" for each in writes):
            break
    assert number > 3


@pytest.mark.parametrize("provider", ["cloudflare"])
def test_undelete_and_undo_take_back_the_deletion_of_all_manifests(cluster):
    zone = Zone(cluster, "cloudflare", size=3)
    with zone.always_served():
        cluster.delete(*zone.manifests, zone.view.zone())
        zone.settle()
        zone.run(f"zone undelete {zone.key} --yes")
        zone.settle()
        zone.run(f"zone undo {zone.key} --blocked --yes")
    zone.assert_restored()


@pytest.mark.parametrize("provider", ["cloudflare"])
def test_delete_asks_and_is_not_asked_again(cluster, tmp_path):
    zone = Zone(cluster, "cloudflare")
    (tmp_path / "zone.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": zone.manifests}))
    line = f"delete -f {tmp_path}/zone.json"
    assert "12 of the 12 hand-written record sets" in zone.run(line, code=1)
    assert all(map(cluster.get, zone.manifests))
    assert "12 of the 12" in zone.run(f"{line} --dry-run")
    zone.run(line, stdin="y\n")
    assert (zone.served, zone.blocked) == ([], None)


@pytest.mark.parametrize(("safeguard", "code"), [(PROTECTED, 0), (PROTECTED | GUARDED, 1)], ids=["protection", "guard"])
def test_yes_waives_deletion_protection_but_not_the_guard(cluster, safeguard, code):
    zone = Zone(cluster, safeguard=safeguard)
    output = zone.run(f"delete recordset {' '.join(each['metadata']['name'] for each in zone.manifests)} --yes", code)
    assert len(zone.served) == (12 if code else 0)
    assert ("12 of 12 programmed" in output) is bool(code)


@pytest.mark.parametrize("provider", ["route53", "cloudflare"])
@pytest.mark.parametrize("author", [PLATFORM, SHOP])
def test_no_record_is_missing_if_the_manager_is_killed_at_any_write(cluster, provider, author):
    zone = Zone(cluster, provider, size=3, author=author)
    writes = []

    def is_applied():
        with suppress(Unavailable):  # Admission is down with the manager, so a GitOps tool tries again.
            cluster.apply(*zone.manifests)
            return True
        return False

    def prune_and_apply_again():
        zone.prune()
        cluster.world.poll_until(lambda: zone.blocked, "the report")
        while not is_applied():
            cluster.wait_until_healthy()
        cluster.world.poll_until(lambda: not zone.blocked, "the end of the report")
        zone.assert_restored()

    cluster.listeners.append(writes.append)
    prune_and_apply_again()
    cluster.listeners.remove(writes.append)
    assert any(each.record.key.plural == ZONE_UNITS.plural for each in writes)
    with zone.always_served():
        for number in range(1, len(writes) + 1, effort(3, full=1)):
            with faults.kill_at_write(cluster, cluster.leader, number):
                prune_and_apply_again()
            cluster.wait_until_healthy()
