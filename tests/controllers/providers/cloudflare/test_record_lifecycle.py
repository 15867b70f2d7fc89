"""Tests for creating, updating and deleting Cloudflare records."""

from __future__ import annotations

from controllers.api.group import RECORD_SETS
from tests.controllers.providers.cloudflare.fake.record import TextForm
from tests.controllers.providers.cloudflare.harness import DOMAIN, Harness, Object, a, cname, record_set, txt
from tests.effort import effort

LONG = "k=" + "abcdefgh" * 60


async def test_txt_quoting_in_responses_is_not_drift(world: Harness) -> None:
    await world.ready_zone()
    await world.publish(txt("@", "v=spf1 -all", LONG, 'say "so"', "back\\slash; semi", '"quoted"'))
    writes = len(world.cloudflare.writes)
    for text_form in TextForm:
        world.cloudflare.state.text_form = text_form
        await world.request_reconcile()
        assert len(world.cloudflare.writes) == writes, text_form
        assert world.is_programmed("apex")


async def test_cname_update_keeps_record_id(world: Harness) -> None:
    await world.ready_zone()
    await world.publish(cname("alias", "one.example.net"))
    ids = world.record_ids("alias")
    await world.publish(cname("alias", "two.example.net", ttl=None, options={"ttl": "Auto", "proxied": True}))
    assert world.record_ids("alias") == ids
    (record,) = world.records()
    assert (record["content"], record["ttl"], record["proxied"]) == ("two.example.net", 1, True)


async def test_automatic_ttl_of_proxied_record_is_not_drift(world: Harness) -> None:
    await world.ready_zone()
    await world.publish(a("www", ttl=None, options={"ttl": "Auto", "proxied": True}))
    (record,) = world.records()
    assert (record["ttl"], record["proxied"]) == (1, True)
    writes = len(world.cloudflare.writes)
    await world.request_reconcile()
    assert len(world.cloudflare.writes) == writes
    await world.publish(a("www", ttl=120))
    (record,) = world.records()
    assert (record["ttl"], record["proxied"]) == (120, False)


async def test_undeclared_comments_and_tags_are_preserved(world: Harness) -> None:
    await world.ready_zone()
    await world.publish(a("www"))
    (record,) = world.records()
    record.update(comment="by hand", tags=["owner:other"])
    writes = len(world.cloudflare.writes)
    await world.request_reconcile()
    assert len(world.cloudflare.writes) == writes
    await world.publish(a("www", "192.0.2.9"))
    (record,) = world.records()
    assert (record["content"], record["comment"], record["tags"]) == ("192.0.2.9", "by hand", ["owner:other"])


async def test_declared_comments_and_tags_are_enforced(world: Harness) -> None:
    await world.ready_zone()
    options: Object = {"comment": "declared", "tags": ["Team:DNS", "env:prod"]}
    await world.publish(a("www", options=options))
    (record,) = world.records()
    assert (record["comment"], record["tags"]) == ("declared", ["env:prod", "team:DNS"])
    record.update(comment="by hand", tags=[])
    await world.request_reconcile()
    await world.wait_until(lambda: world.is_programmed("www"))
    (record,) = world.records()
    assert (record["comment"], record["tags"]) == ("declared", ["env:prod", "team:DNS"])
    await world.publish(a("www", options={"comment": "", "tags": []}))
    (record,) = world.records()
    assert (record["comment"], record["tags"]) == (None, [])


async def test_record_type_drift_is_repaired_in_one_batch(world: Harness) -> None:
    zone_id = await world.ready_zone()
    await world.publish(cname("www", "example.net"))
    (record,) = world.records()
    record.update(type="A", content="198.51.100.1", proxiable=True)
    world.cloudflare.calls.clear()
    await world.request_reconcile()
    await world.wait_until(lambda: world.is_programmed("www"))
    assert [each["type"] for each in world.records(zone_id)] == ["CNAME"]
    assert len(world.cloudflare.writes) == 1


async def test_unowned_record_causes_conflict_and_is_preserved(world: Harness) -> None:
    zone_id = await world.ready_zone()
    await world.publish(a("www", "192.0.2.1"))
    foreign = world.cloudflare.state.add_record(
        zone_id, type="A", name=f"www.{DOMAIN}", content="198.51.100.1", ttl=300
    )
    await world.request_reconcile()
    await world.wait_until(lambda: world.record_has_reason("www", "False", "ProviderConflict"))
    await world.delete_and_wait(RECORD_SETS, "www")
    assert [each["id"] for each in world.records()] == [foreign]


async def test_apex_cname_coexists_with_txt_and_mx(world: Harness) -> None:
    await world.ready_zone()
    await world.publish(cname("@", "example.net"))
    await world.publish(txt("@", "v=spf1 -all", name="spf"))
    mail = {"records": [{"preference": 10, "exchange": "mail.example.net"}]}
    await world.publish(record_set("MX", "@", mail, name="mail"))
    assert {each["type"] for each in world.records()} == {"CNAME", "TXT", "MX"}
    await world.apply(a("@", name="address"))
    await world.wait_until(
        lambda: world.has_reason(world.record_set("address"), "Accepted", "False", "RecordSetConflict")
    )


async def test_record_changes_emit_events(world: Harness) -> None:
    await world.ready_zone()
    await world.publish(a("www", "192.0.2.1"))
    await world.publish(a("www", "192.0.2.2", "192.0.2.3"))
    await world.delete(RECORD_SETS, "www")
    for reason in ("CloudflareRecordCreated", "CloudflareRecordUpdated", "CloudflareRecordDeleted"):
        event = await world.wait_for_event("www", reason)
        assert (event["involvedObject"]["kind"], event["related"]["kind"]) == ("RecordSet", "Zone")


async def test_large_zone_is_synced_in_batches(world: Harness) -> None:
    await world.ready_zone()
    await world.stop_manager()
    world.cloudflare.calls.clear()
    names = [f"host{number}" for number in range(effort(20, full=100))]
    for name in names:
        await world.apply(a(name))
    await world.start_manager()
    await world.wait_until(lambda: all(map(world.is_programmed, names)))
    assert len(world.records()) == len(names)
    assert len(world.cloudflare.calls) < len(names)
    writes = len(world.cloudflare.writes)
    await world.request_reconcile()
    assert len(world.cloudflare.writes) == writes


async def test_label_change_makes_no_api_requests(world: Harness) -> None:
    await world.ready_zone()
    await world.publish(a("www"))
    await world.wait_until_idle()
    calls = len(world.cloudflare.calls)
    await world.client.patch_merge(
        RECORD_SETS, {"metadata": {"labels": {"some": "label"}}}, namespace="team", name="www"
    )
    await world.wait_until_idle()
    assert len(world.cloudflare.calls) == calls
