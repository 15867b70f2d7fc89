"""Tests for the differences between a RecordSet and its records that are no drift."""

from dataclasses import replace

import pytest

from controllers.api.group import ZONE_UNITS
from controllers.providers.cloudflare.records import CloudflareRecords
from tests.controllers.providers.cloudflare.harness import DOMAIN, ZONE, Harness, a, txt
from tests.support.objects import Object

pytestmark = pytest.mark.slow

APART, JOINED = '"txtvers=1" "path=/a"', '"txtvers=1path=/a"'


def with_rdata(*rdata: str, **more: object) -> Object:
    manifest = txt("printer", **more)
    del manifest["spec"]["txt"]
    manifest["spec"]["rdata"] = list(rdata)
    return manifest


def contents(env: Harness) -> set[str]:
    return {each["content"] for each in env.records()}


async def store_as_version_0_2(env: Harness, manifest: Object, content: str) -> None:
    """Leave a RecordSet, its status and its record as version 0.2.0 did, and start the current manager on them."""
    await env.ready_zone()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(CloudflareRecords, "abilities", replace(CloudflareRecords.abilities, keep_as_found=None))
        await env.publish(manifest)
        await env.wait_until_idle()
        await env.stop_manager()
    (record,) = env.records()
    record["content"] = content
    (entry,) = (await env.get(ZONE_UNITS, ZONE))["status"]["recordSets"]
    assert entry["provider"] == {"data": {"records": [{"id": record["id"]}]}}
    await env.start_manager()


@pytest.mark.parametrize(
    ("manifest", "content"),
    [(txt("printer", "txtvers=1path=/a"), APART), (with_rdata(JOINED), APART), (with_rdata(APART), JOINED)],
    ids=["imported", "imported-as-rdata", "published-joined"],
)
async def test_value_of_an_earlier_version_stays_until_it_is_edited(
    env: Harness, manifest: Object, content: str
) -> None:
    await store_as_version_0_2(env, manifest, content)
    writes = len(env.cloudflare.writes)
    for _ in range(2):
        await env.request_reconcile()
        await env.restart_manager()
    assert (len(env.cloudflare.writes), env.is_programmed("printer")) == (writes, True)
    assert env.record_set("printer").status.provider.data["observed"] == {"splitDifferently": True}

    # Neither a new TTL nor a further value is an edit of this value.
    (declared,) = manifest["spec"].get("rdata", [JOINED])
    await env.publish(with_rdata(declared, '"x" "y"', ttl=600))
    assert {(each["content"], each["ttl"]) for each in env.records()} == {(content, 600), ('"x" "y"', 600)}

    await env.publish(with_rdata('"txtvers=1path" "=/a"'))
    assert contents(env) == {'"txtvers=1path" "=/a"'}
    await env.publish(manifest)
    assert contents(env) == {declared}
    assert "observed" not in env.record_set("printer").status.provider.data


async def test_strings_are_published_edited_and_repaired_as_declared(env: Harness) -> None:
    await env.ready_zone()
    for manifest, expected in (
        (with_rdata(APART), {APART}),
        (txt("printer", "txtvers=1path=/a"), {JOINED}),
        (with_rdata(APART, JOINED), {APART, JOINED}),
        (with_rdata(APART), {APART}),
    ):
        await env.publish(manifest)
        assert contents(env) == expected
    env.records()[0]["content"] = JOINED
    await env.request_reconcile()
    assert contents(env) == {APART}


async def test_adopted_records_keep_different_ttls_until_the_record_set_is_edited(env: Harness) -> None:
    zone_id = await env.ready_zone()
    addresses = {"192.0.2.1": 60, "192.0.2.2": 3600}
    add, name = env.cloudflare.state.add_record, f"www.{DOMAIN}"
    adoption = {
        "recordIDs": [add(zone_id, type="A", name=name, content=key, ttl=ttl) for key, ttl in addresses.items()]
    }
    await env.apply(a("www", *addresses, ttl=3600, adoption=adoption))
    await env.wait_until(lambda: env.record_has_reason("www", "False", "ExternalResourceMismatch"))

    await env.publish(a("www", *addresses, ttl=60, adoption=adoption))
    await env.restart_manager()
    await env.request_reconcile()
    assert {each["content"]: each["ttl"] for each in env.records()} == addresses

    await env.publish(a("www", *addresses, ttl=120, adoption=adoption))
    assert [each["ttl"] for each in env.records()] == [120, 120]
    env.records()[1]["ttl"] = 3600
    await env.request_reconcile()
    assert [each["ttl"] for each in env.records()] == [120, 120]


async def test_ttl_of_the_enterprise_plan_is_refused_with_the_reason_on_another(env: Harness) -> None:
    await env.ready_zone()
    await env.apply(a("www", ttl=30))
    await env.wait_until(lambda: env.record_has_reason("www", "False", "ProviderInvalidRequest"))
    assert "between 60 and 86400" in env.cached_condition(env.record_set("www"), "Programmed").message
