"""Published records whose RecordSets do not exist are neither erased unseen, nor missing after a restore."""

import asyncio
import re
import shlex

import pytest

from controllers.api.group import RECORD_SETS, UNDELETE, ZONE_UNITS
from dns_api.operations.backup import zone_backup
from dns_api.operations.zones import deletion, lost_records
from lib.kube.errors import Forbidden
from lib.kube.objects import ObjectKey
from tests.simulation.held_zones import EVERYONE, Zone
from tests.simulation.moving_zones import MovingZone
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.site import HOSTED, PLATFORM, SHOP, create_namespaces, only

pytestmark = pytest.mark.slow

PROVIDERS = [HOSTED, "route53", "cloudflare", "rfc2136", "webhook"]


@pytest.fixture
def provider():
    return HOSTED


@pytest.fixture
def cluster(provider):
    with run_cluster(Features({provider} - {HOSTED})) as cluster:
        create_namespaces(cluster)
        yield cluster


def follow_restore(zone, output):
    result = zone.cluster.cli.run(*shlex.split(re.findall("`dns-api (restore .*)`", output)[0]))
    assert result.code == 0, result
    zone.settle()


def lose_record_sets(zone):
    """Cancel the deletion of all manifests, and apply only the Zone again."""
    cluster, manifest = zone.cluster, zone.view.zone(allowedRecordSets=EVERYONE)
    uid = cluster.get(manifest)["metadata"]["uid"]
    cluster.delete(manifest)  # If the RecordSets went first, they would be held as a mass deletion.
    zone.settle()
    cluster.delete(*zone.manifests)
    zone.settle()
    cluster.patch(manifest, {"metadata": {"annotations": {UNDELETE: uid}}})
    zone.settle()
    cluster.apply(manifest)
    zone.settle()
    assert (len(zone.served), cluster.list(RECORD_SETS), zone.blocked) == (len(zone.changes), [], None)


@pytest.mark.parametrize("provider", PROVIDERS[1:])
@pytest.mark.parametrize("is_protected", [True, False])
@pytest.mark.parametrize("way", ["confirm", "keep", "apply"])
def test_records_of_lost_record_sets_hold_a_deleted_zone_until_a_user_chooses(cluster, provider, is_protected, way):
    zone = Zone(cluster, provider, size=3)
    lose_record_sets(zone)
    zone.set_class({"deletionProtection": is_protected})
    zone.settle()
    with zone.always_served():
        cluster.delete(zone.view.zone())
        zone.settle()
    assert f"3, such as {PLATFORM}/{zone.manifests[0]['metadata']['name']}, no longer exist" in zone.blocked["message"]
    match way:
        case "confirm":
            assert zone.run(f"zone confirm {zone.key} --yes").count(" A ") == 3
        case "keep":
            zone.run(f"zone delete {zone.key} --keep-records --yes")
        case "apply":
            zone.run(f"zone undelete {zone.key} --yes")
            cluster.apply(*zone.manifests)
            zone.assert_restored()
            return
    zone.settle()
    assert (cluster.get(zone.view.zone()), cluster.list(ZONE_UNITS)) == (None, [])
    assert len(zone.served) == (3 if way == "keep" else 0)


@pytest.mark.parametrize("provider", ["cloudflare", "rfc2136"])
@pytest.mark.parametrize("kept", [0, 1])
def test_zone_delete_shows_and_deletes_the_records_of_lost_record_sets(cluster, provider, kept):
    zone = Zone(cluster, provider, size=3)
    lose_record_sets(zone)
    zone.set_class({"deletionProtection": False})
    cluster.apply(*zone.manifests[:kept])
    zone.settle()
    question = zone.run(f"zone delete {zone.key}", code=1)
    assert all(each.value in question for each in zone.changes)
    output = zone.run(f"zone delete {zone.key} --with-records")
    assert "and 3 record sets" in output
    assert (zone.served, cluster.get(zone.view.zone()), cluster.list(ZONE_UNITS)) == ([], None, [])
    follow_restore(zone, output)
    assert len(zone.served) == 3


def test_unprotected_hosted_zone_goes_with_the_records_of_lost_record_sets(cluster):
    zone = Zone(cluster, size=3)
    lose_record_sets(zone)
    zone.set_class({"deletionProtection": False})
    zone.settle()
    cluster.delete(zone.view.zone())
    zone.settle()
    assert (zone.served, cluster.get(zone.view.zone()), cluster.list(ZONE_UNITS)) == ([], None, [])


@pytest.mark.parametrize("provider", PROVIDERS)
@pytest.mark.parametrize("backup", ["zone", "installation"])
@pytest.mark.parametrize("state", ["lost", "held"])
def test_restore_of_a_deleted_zone_brings_back_records_without_record_sets(cluster, provider, state, backup, tmp_path):
    zone = Zone(cluster, provider, author=SHOP)
    if state == "lost":
        lose_record_sets(zone)
    else:
        zone.prune()
    assert cluster.cli.run("backup", f"{tmp_path}/all.json").code == 0
    output = zone.run(f"zone delete {zone.key} --with-records")
    assert zone.served == []
    follow_restore(zone, output if backup == "zone" else f"`dns-api restore {tmp_path}/all.json --zone {zone.key}`")
    assert (len(zone.served), bool(zone.blocked)) == (12, state == "held")
    with zone.always_served():
        cluster.apply(*zone.manifests)
    zone.assert_restored()


@pytest.mark.parametrize("provider", ["cloudflare"])
@pytest.mark.parametrize("is_delegated", [False, True])
def test_zone_delete_does_not_confirm_records_that_it_cannot_show(cluster, provider, is_delegated, monkeypatch):
    async def refuse(*_):
        raise Forbidden("denied", code=403)

    zone = Zone(cluster, provider, size=3)
    lose_record_sets(zone)
    zone.set_class({"deletionProtection": False})
    cluster.apply(zone.manifests[0])
    zone.settle()
    monkeypatch.setattr(lost_records, "list_units", refuse)
    monkeypatch.setattr(deletion, "is_delegated_by_hand", lambda _: is_delegated)
    assert "The RecordSets of 2" in zone.run(f"zone delete {zone.key} --with-records", code=1)
    assert zone.served == ["h1", "h2"]
    zone.run(f"zone confirm {zone.key} --yes")
    zone.settle()
    assert (zone.served, cluster.get(zone.view.zone())) == ([], None)


def test_record_set_that_is_deleted_during_the_backup_of_its_zone_does_not_return(cluster, monkeypatch):
    zone = Zone(cluster, safeguard={}, size=3)
    list_objects, gone = zone_backup._list, ObjectKey.parse(zone.manifests[0])

    async def delete_after_reading_units(reader, ref, *args):
        found = await list_objects(reader, ref, *args)
        if ref == ZONE_UNITS and not deleted:
            deleted.append(await reader.client.delete(RECORD_SETS, **gone._asdict()))
            await asyncio.sleep(10)
        return found

    deleted = []
    monkeypatch.setattr(zone_backup, "_list", delete_after_reading_units)
    follow_restore(zone, zone.run(f"zone delete {zone.key} --with-records"))
    assert (len(deleted), zone.served) == (1, ["h1", "h2"])


@pytest.mark.parametrize("provider", ["cloudflare"])
def test_lost_records_hold_a_hosted_zone_that_has_a_copy_in_the_cloud(cluster, provider):
    zone = Zone(cluster, size=3)
    lose_record_sets(zone)
    zone.set_class({"deletionProtection": False})
    moving = MovingZone(zone.view, zone.view.zone())
    cloud = moving.destination(provider)
    moving.start(cloud)
    zone.settle()
    cluster.delete(zone.view.zone())
    zone.settle()
    assert [cloud.answers(each.label) for each in zone.changes] == [only(each.value) for each in zone.changes]
    zone.run(f"zone confirm {zone.key} --yes")
    zone.settle()
    assert (cluster.get(zone.view.zone()), cluster.list(ZONE_UNITS)) == (None, [])
    assert [cloud.answers(each.label) for each in zone.changes] == [only()] * 3
