"""Tests for record set adoption, batching and error handling."""

from dataclasses import replace

import pytest

from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from lib.base import system
from tests.controllers.providers.route53.fake.errors import Fault, FaultKind
from tests.controllers.providers.route53.harness import DOMAIN, Harness, a, alias, api_record_set, cname, record, txt
from tools.polling import wait_until

WWW = f"www.{DOMAIN}."
CHANGE = "ChangeResourceRecordSets"
LIST = "ListResourceRecordSets"


async def foreign(env: Harness, *wires: dict[str, object]) -> None:
    """Create record sets out of band."""
    with env.aws.lock:
        env.zone.apply([("CREATE", dict(each)) for each in wires])


ADOPTABLE = {
    "AAAA": (
        record("www", "www", "AAAA", {"addresses": ["2001:db8::1"]}),
        api_record_set(WWW, "AAAA", "2001:0DB8:0:0:0:0:0:1"),
    ),
    "TXT": (txt("www", 'a"b'), api_record_set(WWW, "TXT", '"a" "\\042" "b"')),
    "CNAME": (cname("www", "web.example.net"), api_record_set(WWW, "CNAME", "WEB.example.net")),
    "MX": (
        record("www", "www", "MX", {"records": [{"preference": 10, "exchange": "mx.example.net"}]}),
        api_record_set(WWW, "MX", "10 mx.example.net"),
    ),
    "CAA": (
        record("www", "www", "CAA", {"records": [{"flags": 0, "tag": "issue", "value": "ca.test"}]}),
        api_record_set(WWW, "CAA", '0 issue "ca.test"'),
    ),
    "NS": (
        record("www", "www", "NS", {"nameServers": ["b.example.net", "a.example.net"]}),
        api_record_set(WWW, "NS", "a.example.net.", "B.example.net."),
    ),
    "ALIAS": (
        alias("www", "lb.example.net."),
        {
            "Name": WWW,
            "Type": "A",
            "AliasTarget": {
                "HostedZoneId": "Z14GRHDCWA56QT",
                "DNSName": "LB.example.net",
                "EvaluateTargetHealth": "true",
            },
        },
    ),
}


@pytest.mark.slow
async def test_equivalent_records_are_adopted_and_deleted(env: Harness) -> None:
    await env.set_up()
    writes, names = env.aws.count(), [each.lower() for each in ADOPTABLE]
    for name, (manifest, existing) in zip(names, ADOPTABLE.values(), strict=True):
        await foreign(env, {**existing, "Name": f"{name}.{DOMAIN}."})
        spec = {**manifest["spec"], "name": name, "adoption": {"enabled": True}}
        await env.apply({**manifest, "metadata": {"name": name}, "spec": spec})
    for name in names:
        await env.wait_until_programmed(RECORD_SETS, name)
    assert env.aws.count() == writes
    for name in names:
        await env.delete(RECORD_SETS, name)
    for name in names:
        await env.wait_for_deletion(RECORD_SETS, name)
    assert env.records() == {}


@pytest.mark.slow
async def test_record_sets_with_routing_policy_are_not_modified(env: Harness) -> None:
    await env.set_up()
    weighted = [api_record_set(WWW, "A", f"198.51.100.{n}", SetIdentifier=f"set-{n}", Weight=str(n)) for n in (1, 2)]
    await foreign(env, *weighted)
    await env.apply(a("www"))
    found = await env.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderConflict")
    assert "routing policy" in found["message"]
    assert len(env.zone.records) == 4


@pytest.mark.parametrize("bare", [False, True], ids=["with a code", "bare"])
@pytest.mark.slow
async def test_rejected_record_set_does_not_block_others(env: Harness, bare: bool) -> None:
    env.aws.bare_batch_errors = bare
    # Core cannot see this unowned record, so only Route 53 rejects the conflicting CNAME.
    await env.set_up()
    await foreign(env, api_record_set(f"bad.{DOMAIN}.", "A", "198.51.100.1"))
    good = [a(f"host-{number}") for number in range(4)]
    await env.stop_manager()
    await env.apply(*good[:2], cname("bad", "x.example.net"), *good[2:])
    await env.start_manager()
    for each in good:
        await env.wait_until_programmed(RECORD_SETS, each["metadata"]["name"])
    found = await env.wait_for_condition(RECORD_SETS, "bad", "Programmed", "False", "ProviderConflict")
    assert "conflicts with another" in found["message"]
    calls = env.aws.count(CHANGE)
    await env.wait_until_idle(2)
    assert env.aws.count(CHANGE) <= calls + 2, "expected at most one retry per reconcile request"
    with env.aws.lock:
        env.zone.apply([("DELETE", env.records()[f"bad.{DOMAIN}.", "A"])])
    await env.apply(cname("bad", "y.example.net"))
    await env.wait_until_programmed(RECORD_SETS, "bad")


@pytest.mark.slow
async def test_invalid_input_error_does_not_block_other_record_sets(env: Harness) -> None:
    await env.set_up()
    good = [a(f"host-{number}") for number in range(5)]
    await env.stop_manager()
    # The target has an overlong label, so Route 53 rejects the whole request with InvalidInput.
    await env.apply(*good[:3], alias("bad", f"{'x' * 64}.example.net."), *good[3:])
    await env.start_manager()
    for each in good:
        await env.wait_until_programmed(RECORD_SETS, each["metadata"]["name"])
    await env.wait_for_condition(RECORD_SETS, "bad", "Programmed", "False", "ProviderInvalidRequest")
    await env.apply(alias("bad", "lb.example.net."))
    await env.wait_until_programmed(RECORD_SETS, "bad")


@pytest.mark.slow
async def test_batches_stay_within_route53_limits(env: Harness) -> None:
    # Twelve values of 3,900 characters exceed the 32,000-character limit, and updates count twice.
    texts = [txt(f"t{number}", "x" * 3900, name=f"t{number}") for number in range(12)]
    await env.set_up(*texts)
    await env.apply(*(txt(f"t{number}", "y" * 3900, name=f"t{number}") for number in range(12)))
    for each in texts:
        await env.wait_until_programmed(RECORD_SETS, each["metadata"]["name"])
    assert not [call for call in env.aws.calls if call.operation == CHANGE and call.code]


@pytest.mark.slow
async def test_record_set_too_large_for_upsert_is_replaced_in_one_batch(env: Harness) -> None:
    texts = ["x" * 3900 + str(number) for number in range(3)]
    await env.set_up(txt("big", *texts, name="big"))
    await env.apply(txt("big", *texts, "more", name="big"))
    await env.wait_until_programmed(RECORD_SETS, "big")
    assert len(env.records()[f"big.{DOMAIN}.", "TXT"]["ResourceRecords"]) == 4
    large = [f"{number}" + "x" * 3000 for number in range(6)]
    await env.apply(txt("big", *large, name="big"))
    await env.wait_for_condition(RECORD_SETS, "big", "Programmed", "True", "Programmed")
    actions = [
        [each["Action"] for each in call.request["ChangeBatch"]["Changes"]]
        for call in env.aws.calls
        if call.operation == CHANGE
    ]
    assert actions == [["CREATE"], ["UPSERT"], ["DELETE", "CREATE"]]


@pytest.mark.slow
async def test_changes_beyond_batch_limit_are_deferred(env: Harness) -> None:
    await env.set_up()
    env.config = replace(env.config, max_pending_changes=1)
    env.aws.route53.pending_s = lambda: 86_400.0
    await env.stop_manager()
    await env.apply(*(txt(f"t{number}", "x" * 3900, name=f"t{number}") for number in range(12)))
    await env.start_manager()

    async def deferred() -> bool:
        listing = await env.client.list(RECORD_SETS, namespace="team")
        reasons = [
            each["reason"]
            for obj in listing.items
            for each in obj.get("status", {}).get("conditions", ())
            if each["type"] == "Programmed"
        ]
        return {"ProviderChangeDeferred", "ProviderChangePending"} == set(reasons)

    await wait_until(deferred, "a deferred change")
    env.aws.route53.complete_changes()
    env.aws.route53.pending_s = lambda: 0.0
    for number in range(12):
        await env.wait_until_programmed(RECORD_SETS, f"t{number}")


@pytest.mark.slow
async def test_pending_change_defers_others_across_restart(env: Harness) -> None:
    await env.set_up()
    env.config = replace(env.config, max_pending_changes=1)
    env.aws.route53.pending_s = lambda: 86_400.0
    await env.apply(a("www"))
    await env.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderChangePending")

    async def submitted() -> list[str] | None:
        state = (await env.get(ZONE_UNITS, "zone"))["status"]["provider"]["state"]
        found: list[str] | None = state.get("pendingRecordSetChange", {}).get("changeIDs")
        return found

    await wait_until(submitted, "a saved change ID")
    (change_id,) = await submitted() or []
    assert change_id in env.aws.route53.changes
    await env.restart_manager()
    await env.apply(a("api"))
    await env.wait_for_condition(RECORD_SETS, "api", "Programmed", "False", "ProviderChangeDeferred")
    assert env.aws.count(CHANGE) == 1, "a hosted zone's changes must be serialized"
    env.aws.route53.pending_s = lambda: 0.0
    env.aws.route53.complete_changes()
    await env.wait_until_programmed(RECORD_SETS, "www")
    await env.wait_until_programmed(RECORD_SETS, "api")
    unit = await env.get(ZONE_UNITS, "zone")
    assert "pendingRecordSetChange" not in unit["status"]["provider"]["state"]
    assert change_id not in repr(await env.get(RECORD_SETS, "www"))


@pytest.mark.parametrize(
    "fault_kind",
    [FaultKind.CUT_AFTER, pytest.param(FaultKind.HALF_ANSWER, marks=pytest.mark.slow), FaultKind.CUT_BEFORE],
)
@pytest.mark.slow
async def test_lost_response_is_verified_before_retry(env: Harness, fault_kind: FaultKind) -> None:
    await env.set_up()
    calls = len(env.aws.calls)
    env.aws.faults.inject(Fault(fault_kind, CHANGE))
    await env.apply(a("www"))
    await env.wait_until_programmed(RECORD_SETS, "www")
    operations = [call.operation for call in env.aws.calls[calls:]]
    submitted = operations.index(CHANGE)
    assert LIST in operations[submitted + 1 :], "the zone must be listed again"
    assert operations.count(CHANGE) == (2 if fault_kind is FaultKind.CUT_BEFORE else 1)


@pytest.mark.slow
async def test_failed_create_does_not_take_over_foreign_record_set(env: Harness) -> None:
    await env.set_up()
    with env.aws.faults.persistent(FaultKind.CUT_BEFORE, CHANGE):
        await env.apply(a("www", "192.0.2.1"))
        await env.wait_for_condition(RECORD_SETS, "www", "Programmed", "Unknown", "ProviderUnavailable")
        await foreign(env, api_record_set(WWW, "A", "198.51.100.1"))
    await env.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderConflict")
    assert env.records()[WWW, "A"]["ResourceRecords"] == [{"Value": "198.51.100.1"}]


@pytest.mark.slow
async def test_failed_listing_blocks_writes_until_retry(env: Harness) -> None:
    await env.set_up(a("a1"), a("a2"), a("a3"))
    env.aws.route53.page_limit = 1
    writes = env.aws.count()
    with env.aws.lock:
        env.zone.apply([("DELETE", env.records()[f"a3.{DOMAIN}.", "A"])])
    with env.aws.faults.persistent(FaultKind.DENIED, LIST):
        await env.request_reconcile("denied")
        await env.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderAccessDenied")
    assert env.aws.count() == writes
    env.aws.faults.inject(Fault(FaultKind.CUT_BEFORE, LIST, skip=3))
    await env.request_reconcile("cut")
    await env.wait_until_programmed(ZONES, "zone")
    await env.wait_until_idle(1)
    assert (f"a3.{DOMAIN}.", "A") in env.records()


@pytest.mark.slow
async def test_pagination_follows_set_identifiers(env: Harness) -> None:
    await env.set_up()
    sets = [api_record_set(WWW, "A", f"198.51.100.{n}", SetIdentifier=f"s{n}", Weight="1") for n in range(5)]
    await foreign(env, *sets, api_record_set(WWW, "TXT", '"t"'), api_record_set(f"*.{DOMAIN}.", "A", "198.51.100.9"))
    env.aws.route53.page_limit = 2
    await env.apply(a("*", name="any"), txt("www", "t", name="text"))
    await env.wait_for_condition(RECORD_SETS, "any", "Programmed", "False", "ProviderConflict")
    await env.wait_for_condition(RECORD_SETS, "text", "Programmed", "False", "ProviderConflict")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault_kind", "reason"),
    [(FaultKind.THROTTLING, "ProviderUnavailable"), (FaultKind.PRIOR_REQUEST, "ProviderChangeDeferred")],
)
async def test_throttling_is_reported_and_backs_off(env: Harness, fault_kind: FaultKind, reason: str) -> None:
    await env.set_up()
    calls = len(env.aws.calls)
    with env.aws.faults.persistent(fault_kind, CHANGE):
        await env.apply(a("www"))
        await env.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", reason)
    await env.wait_until_programmed(RECORD_SETS, "www")
    assert env.aws.count(CHANGE) <= 12
    assert len(env.aws.calls) - calls < 60


@pytest.mark.slow
async def test_retry_after_is_honoured(env: Harness) -> None:
    await env.set_up()
    env.aws.faults.inject(Fault(FaultKind.THROTTLING, CHANGE, retry_after="1"))
    started = system.monotonic()
    await env.apply(a("www"))
    await env.wait_until_programmed(RECORD_SETS, "www")
    assert system.monotonic() - started >= 1.0


@pytest.mark.slow
async def test_record_set_stays_programmed_during_outage(env: Harness) -> None:
    await env.set_up(a("www"))
    with env.aws.faults.persistent(FaultKind.UNAVAILABLE):
        await env.request_reconcile("outage")
        await env.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderUnavailable")
        await env.apply(a("api"))
        await env.wait_for_condition(RECORD_SETS, "api", "Programmed", "False", "ProviderUnavailable")
        await env.wait_until_programmed(RECORD_SETS, "www")
    await env.wait_until_programmed(ZONES, "zone")
    await env.wait_until_programmed(RECORD_SETS, "api")


async def test_edit_only_lists_changes_and_polls(env: Harness) -> None:
    await env.set_up(a("www"))
    await env.wait_until_idle(1)
    calls = len(env.aws.calls)
    await env.apply(a("www", "192.0.2.2"))
    await env.wait_until_programmed(RECORD_SETS, "www")
    operations = {call.operation for call in env.aws.calls[calls:]}
    assert operations == {LIST, CHANGE, "GetChange"}
    assert env.aws.count(CHANGE) == 2
