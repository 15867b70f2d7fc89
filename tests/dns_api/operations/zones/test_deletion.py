"""`zone delete`, `undelete`, `evict` and `confirm`: what they remove, and what they must leave."""

import asyncio
from pathlib import Path

import pytest
from aiohttp import web

from controllers.api.group import CONFIRM_CHANGE, CORE_FINALIZER, UNDELETE
from controllers.api.zone import Eviction
from controllers.core.zoneunit.guard import BLOCKED_BY_GUARD
from dns_api.operations.backup.archive import load_backup
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record, find_owner
from dns_api.operations.zones.approval import Approve, propose_approval
from dns_api.operations.zones.deletion import Deletion, delete_zone
from dns_api.operations.zones.eviction import set_eviction
from dns_api.operations.zones.lifecycle import delete_dedicated_class
from dns_api.standalone.up.instances import state_directory
from lib.kube.client import Client
from lib.kube.objects import Manifest
from lib.zonemodel.name import Fqdn
from tests.dns_api.cli.command import printed_restore
from tests.dns_api.operations.objects import (
    DEDICATED,
    DELETING,
    GITOPS,
    INCLUDED,
    REJECTED,
    ROUTE53,
    SECONDARY,
    SERVED,
    Run,
    blocked,
    build,
    content,
    keep_deleted,
    parsed_zone,
    record,
    record_set,
    refuse,
    report,
    requests,
    secret,
    status,
    store,
    stored,
    unit,
    zone,
    zone_class,
)
from tests.lib.kube.fake_api import FakeApi, Request

pytestmark = pytest.mark.usefixtures("own_namespace")

DELETE_ZONE = ("DELETE zones/z", "PATCH zones/z")
"""The patch copies the RecordSets into the Zone, for an undeletion."""


@pytest.mark.parametrize(
    ("meta", "others", "is_deleted"),
    [
        (DEDICATED, [], True),
        (DEDICATED, [zone("y", zoneClassRef={"name": "unrelated"}), zone("other/y")], True),
        (DEDICATED, [zone("y")], False),
        (DEDICATED, [zone("other/y", zoneClassRef={"namespace": "own", "name": "c"})], False),
        ({}, [], False),
    ],
)
async def test_class_is_deleted_only_if_it_was_generated_and_is_unused(
    api: FakeApi, run: Run, meta: Manifest, others: list[Manifest], is_deleted: bool
) -> None:
    store(api, zone(), zone_class(meta=meta), *others)
    assert "deleted zone z.test" in await run("zone delete own/z")
    assert requests(api) == [*DELETE_ZONE, *["DELETE zoneclasses/c"] * is_deleted]


@pytest.mark.parametrize(("allowed", "is_deleted"), [("Same", True), ("All", False)])
async def test_class_is_kept_if_unreadable_zones_may_use_it(
    api: FakeApi, client: Client, allowed: str, is_deleted: bool
) -> None:
    dedicated = zone_class(meta=DEDICATED)
    dedicated["spec"]["allowedZones"]["namespaces"]["from"] = allowed
    store(api, dedicated)
    refuse(api, "GET", "v1alpha1/zones")
    await delete_dedicated_class(client, parsed_zone())
    assert bool(requests(api)) == is_deleted


@pytest.mark.parametrize(
    ("reference", "meta", "is_deleted"), [("z-tsig", DEDICATED, True), ("z-tsig", {}, False), ("a", DEDICATED, False)]
)
async def test_only_the_generated_key_of_the_zone_is_deleted(
    api: FakeApi, client: Client, reference: str, meta: Manifest, is_deleted: bool
) -> None:
    store(api, secret(meta=meta))
    await delete_dedicated_class(
        client, StoredZone.parse(zone(secondary=SECONDARY | {"tsigSecretRef": {"name": reference}}))
    )
    assert requests(api) == ["DELETE secrets/z-tsig"] * is_deleted


async def test_records_are_deleted_after_confirmation(api: FakeApi, run: Run) -> None:
    store(api, zone(), record_set("www"), record_set("copy", meta=INCLUDED))
    assert "would delete zone z.test and 2 record sets" in await run("zone delete z --dry-run")
    assert "--yes" in await run("zone delete z", 1, "n\n")
    assert requests(api) == []
    assert "deleting zone" in await run("zone delete z --with-records --no-wait")
    assert requests(api) == [*DELETE_ZONE, "PATCH zones/z", "DELETE recordsets/www"]


@pytest.mark.parametrize(
    ("other_state", "has_other_views", "observed_generation", "waited_s"),
    [
        pytest.param(SERVED, False, 1, 0, id="nothing depends on the order"),
        pytest.param(SERVED, True, 1, 60, id="a view may include the records"),
        pytest.param(REJECTED, False, 2, 0, id="the manager has seen the deletion"),
        pytest.param(REJECTED, False, 1, 60, id="the manager is down"),
    ],
)
async def test_deletion_waits_for_the_manager_if_it_must_see_the_zone_go_first(
    api: FakeApi, client: Client, other_state: Manifest, has_other_views: bool, observed_generation: int, waited_s: int
) -> None:
    state = status()
    for condition in state["conditions"]:
        condition["observedGeneration"] = observed_generation
    deleted = zone(meta={"generation": 2}, state=state)
    record_sets = [record_set("www"), record_set("other", content("www"), state=other_state)]
    store(api, deleted, *record_sets)
    keep_deleted(api)
    loop = asyncio.get_running_loop()
    start_s = loop.time()

    records = [record(each) for each in record_sets]
    await delete_zone(client, Deletion(StoredZone.parse(deleted), records, has_other_views), 60)

    assert loop.time() - start_s == pytest.approx(waited_s, abs=1)
    assert requests(api)[:-2] == [*DELETE_ZONE, "PATCH zones/z"]
    assert set(requests(api)[-2:]) == {"DELETE recordsets/www", "DELETE recordsets/other"}


async def test_release_does_not_start_while_the_zone_has_withdrawals(api: FakeApi, run: Run) -> None:
    spec = {"zoneRef": {"namespace": "own", "name": "z"}}
    store(
        api,
        zone(),
        build("RecordWithdrawal", "shop/old-web", spec),
        build("RecordWithdrawal", "guest/denied", spec, state=status("Accepted")),
        build("RecordWithdrawal", "unrelated", {"zoneRef": {"name": "y"}}),
    )
    output = await run("zone delete z --keep-records --yes", 1)
    assert "1 RecordWithdrawal (shop/old-web)" in output
    assert "withdrawal archive" in output
    assert requests(api) == []
    assert "shop/old-web" in await run("zone delete z --dry-run")
    assert "shop/old-web" in await run("zone delete z --keep-records --force --dry-run")


async def test_nothing_is_deleted_if_a_tool_manages_a_record(api: FakeApi, run: Run) -> None:
    store(api, zone(), record_set("www", meta=GITOPS))
    assert "managed by Flux" in await run("zone delete z --yes", 1)
    assert requests(api) == []


async def test_class_outlives_a_zone_that_is_still_terminating(api: FakeApi, run: Run) -> None:
    store(api, zone(meta=DELETING), zone_class(meta=DEDICATED))
    keep_deleted(api)
    await run("zone delete z --no-wait --timeout 0")
    assert "has not taken effect" in await run("zone delete z --timeout 0", 1)
    assert "DELETE zoneclasses/c" not in requests(api)


async def test_deletion_warns_of_what_depends_on_the_zone(api: FakeApi, run: Run) -> None:
    keys = [build("UpdateKey", f"key-{name}", {"zoneRef": {"name": name}}) for name in ("z", "y")]
    store(api, zone(state=status(dnssec={"ds": ["1 13 2 AB"]})), zone("a", include={"name": "z"}), zone("b"), *keys)
    _, _, signed, key, view, summary = (await run("zone delete z --dry-run")).splitlines()
    assert ("DS records" in signed, "own/key-z" in key, "Zone own/a" in view) == (True, True, True)
    assert "z.test (own/z)" in summary


async def test_undeletion_restores_the_records_that_are_still_published(api: FakeApi, run: Run) -> None:
    published = record_set("www", meta=DELETING | {"finalizers": [CORE_FINALIZER]})
    store(api, zone(), published, record_set("gone", meta=DELETING), record_set("kept"))
    assert "is not being deleted" in await run("zone undelete z", 1)
    store(api, zone(meta=DELETING | {"annotations": {CONFIRM_CHANGE: "z", "note": "kept"}}))
    assert "would restore zone z.test and 1 deleted record set" in await run("zone undelete z --dry-run")
    assert requests(api) == []

    assert "did not release" in await run("zone undelete z --timeout 0", 1)
    assert UNDELETE not in stored(api, "Zone")["z"]["metadata"]["annotations"]

    def release(request: Request) -> web.Response | None:
        if request.method != "PATCH" or UNDELETE not in str(request.body):
            return None
        for plural, name in (("zones", "z"), ("recordsets", "www")):
            api.remove(f"/apis/{published['apiVersion']}/{plural}", "own", name)
        return web.json_response({})

    api.intercept(release)
    assert "restored zone" in await run("zone undelete z")
    assert stored(api, "Zone")["z"]["metadata"]["annotations"] == {"note": "kept"}
    assert "deletionTimestamp" not in stored(api, "RecordSet")["www"]["metadata"]


async def test_backup_has_only_what_the_deletion_removes(api: FakeApi, run: Run) -> None:
    units = unit(record_set("www"), record_set("shop/cart")), unit(zone_name="y")
    store(api, zone(), zone_class(), *units, record_set("www"), record_set("shop/cart"))
    await run("zone delete z --dry-run")
    await run("zone delete z", 1, "n\n")
    assert not state_directory().exists()

    _, file, *zone_option = printed_restore(await run("zone delete z --yes --no-wait"))

    assert zone_option[:2] == ["--zone", "own/z"]
    assert (await asyncio.to_thread(Path(file).stat)).st_mode & 0o777 == 0o600
    saved = {f"{ref.kind} {key}" for ref, found in load_backup(Path(file)).objects.items() for key in found}
    assert saved == {"Namespace own", "Zone own/z", "ZoneUnit own/z", "RecordSet own/www", "RecordSet shop/cart"}


async def test_nothing_is_deleted_without_a_backup(
    api: FakeApi, run: Run, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    store(api, zone(), record_set("www"))
    (tmp_path / "file").touch()
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "file"))
    assert "set XDG_STATE_HOME" in await run("zone delete z --yes", 1)
    assert requests(api) == []


async def test_eviction_deletes_only_the_selected_records_after_confirmation(api: FakeApi, run: Run) -> None:
    text = record_set("shop/text", content("www", "hello", "TXT"))
    ours = unit(record_set("shop/www"), record_set("shop/api"), text, record_set("blog/www"))
    store(api, zone(), ours, unit(record_set("shop/elsewhere", content("www")), zone_name="y"))
    assert (await run("zone evict z shop --name www --type A --dry-run")).splitlines() == [
        "Evict the A records at www of namespace shop:",
        "  - www.z.test 60 A 192.0.2.1",
        "Plan: 0 to create, 0 to change, 1 to delete; removes 1 value",
        "would evict the A records at www of namespace shop",
    ]
    await run("zone evict z shop", 1, "n\n")
    assert requests(api) == []
    assert "has not taken effect" in await run("zone evict z shop --yes --timeout 0", 1)
    assert "evicted all records" in await run("zone evict z shop --yes --no-wait --timeout 0")
    assert requests(api) == ["PATCH zones/z"]
    assert "evicted all records" in await run("zone evict z idle --timeout 0")
    assert stored(api, "Zone")["z"]["spec"]["evictions"] == [{"namespace": "shop"}, {"namespace": "idle"}]


async def test_only_an_existing_eviction_is_lifted(api: FakeApi, run: Run) -> None:
    store(api, zone(evictions=[{"namespace": "shop"}, {"namespace": "blog"}]), unit(record_set("shop/www")))
    assert "no such eviction" in await run("zone evict z shop --name www --lift", 1)
    assert (await run("zone evict z shop --lift")).splitlines() == [
        "Allow all records of namespace shop again.",
        "lifted the eviction of all records of namespace shop; the change is pending",
    ]
    assert stored(api, "Zone")["z"]["spec"]["evictions"] == [{"namespace": "blog"}]


@pytest.mark.parametrize(("tenant", "error"), [("own", "own namespace"), ("Shop", "not the name of a namespace")])
async def test_eviction_needs_another_namespace(api: FakeApi, run: Run, tenant: str, error: str) -> None:
    store(api, zone())
    assert error in await run(f"zone evict z {tenant}", 1)


async def test_eviction_that_an_old_schema_drops_is_an_error(api: FakeApi, client: Client) -> None:
    store(api, zone())
    api.fail_next(lambda: web.json_response(zone()), when=lambda request: request.method == "PATCH")
    with pytest.raises(CommandError, match="upgrade the CRDs"):
        await set_eviction(client, parsed_zone(), Eviction(namespace="shop"), active=True)


async def test_blocked_change_lists_every_kind_of_write(api: FakeApi, client: Client) -> None:
    store(api, unit(*map(record_set, ("same", "edited", "deleted"))))
    manifests = [
        record_set("same"),
        record_set("edited", content("edited", "192.0.2.2"), {"generation": 2}),
        record_set("deleted", meta=DELETING),
        record_set("new", state=status("Accepted", message=BLOCKED_BY_GUARD.message)),
        record_set("shop/hidden", meta=DELETING) | {"partial": True},
    ]
    proposal = await propose_approval(client, parsed_zone(state=blocked()), list(map(record, manifests)))
    (change,) = proposal.steps_of(Approve)
    assert [(each.name, each.old, each.new) for each in change.rows[:3]] == [
        ("edited.z.test", ["60 192.0.2.1"], ["60 192.0.2.2"]),
        ("deleted.z.test", ["60 192.0.2.1"], []),
        ("new.z.test", [], ["60 192.0.2.1"]),
    ]
    assert [each.record.name for each in change.writes] == ["edited", "deleted", "new"]
    assert proposal.notes[1].endswith("cannot read: shop.")


async def test_confirmation_covers_only_the_reviewed_change(api: FakeApi, client: Client, run: Run) -> None:
    store(api, zone())
    assert await run("zone confirm z") == "no change to z.test needs confirmation\nnothing was changed\n"
    (reviewed,) = store(api, zone(state=blocked()))
    await run("zone confirm z --dry-run")
    await run("zone confirm z", 1, "n\n")
    assert requests(api) == []
    await run("zone confirm z --yes --no-wait --timeout 0")
    assert stored(api, "Zone")["z"]["metadata"]["annotations"] == {CONFIRM_CHANGE: "abc"}

    report(api, "PATCH", "zones", blocked("def"))
    assert "another change needs confirmation" in await run("zone confirm z --yes", 1)
    store(api, zone(state=SERVED))
    assert await Approve(StoredZone.parse(reviewed), [], [])._wait(client, 60) == []


@pytest.mark.parametrize("keeps_records", [False, True])
def test_record_of_another_team_holds_up_only_a_deletion_that_erases_it(keeps_records: bool) -> None:
    manifest = record_set("other/www") | {"partial": True}
    theirs = Record(manifest, Fqdn("z.test"), find_owner(manifest))
    deletion = Deletion(parsed_zone(provider=ROUTE53), [theirs], keeps_records=keeps_records)
    assert len(deletion.own_records) == len(deletion.owners) == (0 if keeps_records else 1)
