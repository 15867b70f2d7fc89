"""Route 53 behavior beyond the conformance suite: aliases, value limits, batching and events."""

import pytest

from controllers.api.group import RECORD_SETS
from tests.controllers.providers.route53.harness import Harness, a, alias, cname, record, txt
from tests.support.objects import Object

LONG = "x" * 3953
"""The longest TXT value that Route 53 accepts: 4,000 characters including quotes and separators."""


def target(dns_name: str) -> Object:
    return {"HostedZoneId": "Z14GRHDCWA56QT", "DNSName": dns_name, "EvaluateTargetHealth": "true"}


async def test_type_change_is_applied_in_one_batch(env: Harness) -> None:
    await env.set_up(a("www", name="old"))
    await env.stop_manager()
    await env.delete(RECORD_SETS, "old")
    await env.apply(cname("www", "web.example.net", name="new"))
    await env.start_manager()
    await env.wait_for_deletion(RECORD_SETS, "old")
    await env.wait_until_programmed(RECORD_SETS, "new")
    assert list(env.records()) == [("www.example.test.", "CNAME")]
    batches = [call.request["ChangeBatch"] for call in env.aws.calls if call.operation == "ChangeResourceRecordSets"]
    actions = [[(each["Action"], each["ResourceRecordSet"]["Type"]) for each in batch["Changes"]] for batch in batches]
    assert actions[-1] == [("DELETE", "A"), ("CREATE", "CNAME")]


@pytest.mark.slow
async def test_alias_replaces_addresses_and_is_updated_and_deleted(env: Harness) -> None:
    await env.set_up(a("@", name="apex"))
    for dns_name in ("DualStack.lb.example.net.", "b.example.net."):
        await env.apply(alias("@", dns_name, name="apex"))
        await env.wait_until_programmed(RECORD_SETS, "apex")
        assert env.records()["example.test.", "A"]["AliasTarget"] == target(dns_name)
        writes = env.aws.count()
        await env.wait_until_idle(2)
        assert env.aws.count() == writes
    await env.delete(RECORD_SETS, "apex")
    await env.wait_for_deletion(RECORD_SETS, "apex")
    assert env.records() == {}


@pytest.mark.slow
async def test_longest_txt_value_and_null_mx_are_published(env: Harness) -> None:
    await env.set_up(txt("long", LONG), record("mail", "@", "MX", {"records": [{"preference": 0, "exchange": "."}]}))
    assert len(env.records()["long.example.test.", "TXT"]["ResourceRecords"][0]["Value"]) == 4000
    assert env.records()["example.test.", "MX"]["ResourceRecords"] == [{"Value": "0 ."}]


@pytest.mark.slow
async def test_changes_are_recorded_as_events(env: Harness) -> None:
    await env.set_up(a("www"))
    assert env.zone.id in (await env.wait_for_event("zone", "Route53HostedZoneChangeSubmitted"))["message"]
    await env.wait_for_event("zone", "Route53HostedZoneChangeInSync")
    await env.wait_for_event("www", "Route53RecordSetChangeSubmitted")
    event = await env.wait_for_event("www", "Route53RecordSetChangeInSync")
    assert (event["related"]["kind"], event["related"]["name"]) == ("Zone", "zone")
