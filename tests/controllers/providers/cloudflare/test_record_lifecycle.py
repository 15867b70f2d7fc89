"""Tests for creating, updating and deleting Cloudflare records."""

import pytest

from controllers.api.group import RECORD_SETS
from tests.controllers.providers.cloudflare.fake.record import TextForm
from tests.controllers.providers.cloudflare.harness import DOMAIN, Harness, a, cname, record_set, txt
from tests.effort import effort
from tests.support.objects import Object

LONG = "k=" + "abcdefgh" * 60


async def test_txt_quoting_in_responses_is_not_drift(env: Harness) -> None:
    await env.ready_zone()
    await env.publish(txt("@", "v=spf1 -all", LONG, 'say "so"', "back\\slash; semi", '"quoted"'))
    writes = len(env.cloudflare.writes)
    for text_form in TextForm:
        env.cloudflare.state.text_form = text_form
        await env.request_reconcile()
        assert len(env.cloudflare.writes) == writes, text_form
        assert env.is_programmed("apex")


@pytest.mark.slow
async def test_cname_update_keeps_record_id(env: Harness) -> None:
    await env.ready_zone()
    await env.publish(cname("alias", "one.example.net"))
    ids = env.record_ids("alias")
    await env.publish(cname("alias", "two.example.net", ttl=None, options={"ttl": "Auto", "proxied": True}))
    assert env.record_ids("alias") == ids
    (record,) = env.records()
    assert (record["content"], record["ttl"], record["proxied"]) == ("two.example.net", 1, True)


@pytest.mark.slow
async def test_automatic_ttl_of_proxied_record_is_not_drift(env: Harness) -> None:
    await env.ready_zone()
    await env.publish(a("www", ttl=None, options={"ttl": "Auto", "proxied": True}))
    (record,) = env.records()
    assert (record["ttl"], record["proxied"]) == (1, True)
    writes = len(env.cloudflare.writes)
    await env.request_reconcile()
    assert len(env.cloudflare.writes) == writes
    await env.publish(a("www", ttl=120, options={"proxied": False}))
    (record,) = env.records()
    assert (record["ttl"], record["proxied"]) == (120, False)


@pytest.mark.slow
async def test_undeclared_comments_and_tags_are_preserved(env: Harness) -> None:
    await env.ready_zone()
    await env.publish(a("www"))
    (record,) = env.records()
    record.update(comment="by hand", tags=["owner:other"])
    writes = len(env.cloudflare.writes)
    await env.request_reconcile()
    assert len(env.cloudflare.writes) == writes
    await env.publish(a("www", "192.0.2.9"))
    (record,) = env.records()
    assert (record["content"], record["comment"], record["tags"]) == ("192.0.2.9", "by hand", ["owner:other"])


@pytest.mark.slow
async def test_declared_comments_and_tags_are_enforced(env: Harness) -> None:
    await env.ready_zone()
    options: Object = {"comment": "declared", "tags": ["Team:DNS", "env:prod"]}
    await env.publish(a("www", options=options))
    (record,) = env.records()
    assert (record["comment"], record["tags"]) == ("declared", ["env:prod", "team:DNS"])
    record.update(comment="by hand", tags=[])
    await env.request_reconcile()
    await env.wait_until(lambda: env.is_programmed("www"))
    (record,) = env.records()
    assert (record["comment"], record["tags"]) == ("declared", ["env:prod", "team:DNS"])
    await env.publish(a("www", options={"comment": "", "tags": []}))
    (record,) = env.records()
    assert (record["comment"], record["tags"]) == (None, [])


@pytest.mark.slow
async def test_record_type_drift_is_repaired_in_one_batch(env: Harness) -> None:
    zone_id = await env.ready_zone()
    await env.publish(cname("www", "example.net"))
    (record,) = env.records()
    record.update(type="A", content="198.51.100.1", proxiable=True)
    env.cloudflare.calls.clear()
    await env.request_reconcile()
    await env.wait_until(lambda: env.is_programmed("www"))
    assert [each["type"] for each in env.records(zone_id)] == ["CNAME"]
    assert len(env.cloudflare.writes) == 1


@pytest.mark.slow
async def test_unowned_record_causes_conflict_and_is_preserved(env: Harness) -> None:
    zone_id = await env.ready_zone()
    await env.publish(a("www", "192.0.2.1"))
    foreign = env.cloudflare.state.add_record(zone_id, type="A", name=f"www.{DOMAIN}", content="198.51.100.1", ttl=300)
    await env.request_reconcile()
    await env.wait_until(lambda: env.record_has_reason("www", "False", "ProviderConflict"))
    await env.delete_and_wait(RECORD_SETS, "www")
    assert [each["id"] for each in env.records()] == [foreign]


@pytest.mark.slow
async def test_apex_cname_coexists_with_txt_and_mx(env: Harness) -> None:
    await env.ready_zone()
    await env.publish(cname("@", "example.net"))
    await env.publish(txt("@", "v=spf1 -all", name="spf"))
    mail = {"records": [{"preference": 10, "exchange": "mail.example.net"}]}
    await env.publish(record_set("MX", "@", mail, name="mail"))
    assert {each["type"] for each in env.records()} == {"CNAME", "TXT", "MX"}
    await env.apply(a("@", name="address"))
    await env.wait_until(lambda: env.has_reason(env.record_set("address"), "Accepted", "False", "RecordSetConflict"))


@pytest.mark.slow
async def test_record_changes_emit_events(env: Harness) -> None:
    await env.ready_zone()
    await env.publish(a("www", "192.0.2.1"))
    await env.publish(a("www", "192.0.2.2", "192.0.2.3"))
    await env.delete(RECORD_SETS, "www")
    for reason in ("CloudflareRecordCreated", "CloudflareRecordUpdated", "CloudflareRecordDeleted"):
        event = await env.wait_for_event("www", reason)
        assert (event["involvedObject"]["kind"], event["related"]["kind"]) == ("RecordSet", "Zone")


@pytest.mark.slow
async def test_large_zone_is_synced_in_batches(env: Harness) -> None:
    await env.ready_zone()
    await env.stop_manager()
    env.cloudflare.calls.clear()
    names = [f"host{number}" for number in range(effort(20, full=100))]
    for name in names:
        await env.apply(a(name))
    await env.start_manager()
    await env.wait_until(lambda: all(map(env.is_programmed, names)))
    assert len(env.records()) == len(names)
    assert len(env.cloudflare.calls) < len(names)
    writes = len(env.cloudflare.writes)
    await env.request_reconcile()
    assert len(env.cloudflare.writes) == writes


@pytest.mark.slow
async def test_label_change_makes_no_api_requests(env: Harness) -> None:
    await env.ready_zone()
    await env.publish(a("www"))
    await env.wait_until_idle()
    calls = len(env.cloudflare.calls)
    await env.client.patch_merge(RECORD_SETS, {"metadata": {"labels": {"some": "label"}}}, namespace="team", name="www")
    await env.wait_until_idle()
    assert len(env.cloudflare.calls) == calls
