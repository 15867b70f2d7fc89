"""Tests for record set adoption, batching and error handling."""

from __future__ import annotations

import time

import pytest

from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from tests.controllers.providers.route53.fake.errors import Fault, FaultKind
from tests.controllers.providers.route53.harness import DOMAIN, Harness, a, alias, api_record_set, cname, record, txt

WWW = f"www.{DOMAIN}."
CHANGE = "ChangeResourceRecordSets"
LIST = "ListResourceRecordSets"


async def foreign(world: Harness, *wires: dict[str, object]) -> None:
    """Create record sets out of band."""
    with world.aws.lock:
        world.zone.apply([("CREATE", dict(each)) for each in wires])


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


async def test_equivalent_records_are_adopted_and_deleted(world: Harness) -> None:
    await world.set_up()
    writes, names = world.aws.count(), [each.lower() for each in ADOPTABLE]
    for name, (manifest, existing) in zip(names, ADOPTABLE.values(), strict=True):
        await foreign(world, {**existing, "Name": f"{name}.{DOMAIN}."})
        spec = {**manifest["spec"], "name": name, "adoption": {"enabled": True}}
        await world.apply({**manifest, "metadata": {"name": name}, "spec": spec})
    for name in names:
        await world.wait_until_programmed(RECORD_SETS, name)
    assert world.aws.count() == writes
    for name in names:
        await world.delete(RECORD_SETS, name)
    for name in names:
        await world.wait_for_deletion(RECORD_SETS, name)
    assert world.records() == {}


async def test_record_sets_with_routing_policy_are_not_modified(world: Harness) -> None:
    await world.set_up()
    weighted = [api_record_set(WWW, "A", f"198.51.100.{n}", SetIdentifier=f"set-{n}", Weight=str(n)) for n in (1, 2)]
    await foreign(world, *weighted)
    await world.apply(a("www"))
    found = await world.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderConflict")
    assert "routing policy" in found["message"]
    assert len(world.zone.records) == 4


@pytest.mark.parametrize("bare", [False, True], ids=["with a code", "bare"])
async def test_rejected_record_set_does_not_block_others(world: Harness, bare: bool) -> None:
    world.aws.bare_batch_errors = bare
    # Core cannot see this unowned record, so only Route 53 rejects the conflicting CNAME.
    await world.set_up()
    await foreign(world, api_record_set(f"bad.{DOMAIN}.", "A", "198.51.100.1"))
    good = [a(f"host-{number}") for number in range(4)]
    await world.stop_manager()
    await world.apply(*good[:2], cname("bad", "x.example.net"), *good[2:])
    await world.start_manager()
    for each in good:
        await world.wait_until_programmed(RECORD_SETS, each["metadata"]["name"])
    found = await world.wait_for_condition(RECORD_SETS, "bad", "Programmed", "False", "ProviderConflict")
    assert "conflicts with another" in found["message"]
    calls = world.aws.count(CHANGE)
    await world.wait_until_idle(2)
    assert world.aws.count(CHANGE) <= calls + 2, "expected at most one retry per reconcile request"
    with world.aws.lock:
        world.zone.apply([("DELETE", world.records()[f"bad.{DOMAIN}.", "A"])])
    await world.apply(cname("bad", "y.example.net"))
    await world.wait_until_programmed(RECORD_SETS, "bad")


async def test_invalid_input_error_does_not_block_other_record_sets(world: Harness) -> None:
    await world.set_up()
    good = [a(f"host-{number}") for number in range(5)]
    await world.stop_manager()
    # The target has an overlong label, so Route 53 rejects the whole request with InvalidInput.
    await world.apply(*good[:3], alias("bad", f"{'x' * 64}.example.net."), *good[3:])
    await world.start_manager()
    for each in good:
        await world.wait_until_programmed(RECORD_SETS, each["metadata"]["name"])
    await world.wait_for_condition(RECORD_SETS, "bad", "Programmed", "False", "ProviderInvalidRequest")
    await world.apply(alias("bad", "lb.example.net."))
    await world.wait_until_programmed(RECORD_SETS, "bad")


async def test_batches_stay_within_route53_limits(world: Harness) -> None:
    # Twelve values of 3,900 characters exceed the 32,000-character limit, and updates count twice.
    texts = [txt(f"t{number}", "x" * 3900, name=f"t{number}") for number in range(12)]
    await world.set_up(*texts)
    await world.apply(*(txt(f"t{number}", "y" * 3900, name=f"t{number}") for number in range(12)))
    for each in texts:
        await world.wait_until_programmed(RECORD_SETS, each["metadata"]["name"])
    assert not [call for call in world.aws.calls if call.operation == CHANGE and call.code]


async def test_record_set_too_large_for_upsert_is_replaced_in_one_batch(world: Harness) -> None:
    texts = ["x" * 3900 + str(number) for number in range(3)]
    await world.set_up(txt("big", *texts, name="big"))
    await world.apply(txt("big", *texts, "more", name="big"))
    await world.wait_until_programmed(RECORD_SETS, "big")
    assert len(world.records()[f"big.{DOMAIN}.", "TXT"]["ResourceRecords"]) == 4
    large = [f"{number}" + "x" * 3000 for number in range(6)]
    await world.apply(txt("big", *large, name="big"))
    await world.wait_for_condition(RECORD_SETS, "big", "Programmed", "True", "Programmed")
    actions = [
        [each["Action"] for each in call.request["ChangeBatch"]["Changes"]]
        for call in world.aws.calls
        if call.operation == CHANGE
    ]
    assert actions == [["CREATE"], ["UPSERT"], ["DELETE", "CREATE"]]


async def test_changes_beyond_batch_limit_are_deferred(world: Harness) -> None:
    world.aws.route53.polls_until_insync = 40
    await world.set_up()
    await world.stop_manager()
    await world.apply(*(txt(f"t{number}", "x" * 3900, name=f"t{number}") for number in range(12)))
    await world.start_manager()

    async def deferred() -> bool | None:
        listing = await world.client.list(RECORD_SETS, namespace="team")
        reasons = [
            each["reason"]
            for obj in listing.items
            for each in obj.get("status", {}).get("conditions", ())
            if each["type"] == "Programmed"
        ]
        return True if {"ProviderChangeDeferred", "ProviderChangePending"} == set(reasons) else None

    await world.wait_until(deferred, lambda: "no change was deferred")
    world.aws.route53.complete_changes()
    world.aws.route53.polls_until_insync = 1
    for number in range(12):
        await world.wait_until_programmed(RECORD_SETS, f"t{number}")


async def test_pending_change_defers_others_across_restart(world: Harness) -> None:
    await world.set_up()
    world.aws.route53.polls_until_insync = 10**6
    await world.apply(a("www"))
    await world.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderChangePending")

    async def submitted() -> list[str] | None:
        state = (await world.get(ZONE_UNITS, "zone"))["status"]["provider"]["state"]
        found: list[str] | None = state.get("pendingRecordSetChange", {}).get("changeIDs")
        return found

    (change_id,) = await world.wait_until(submitted, lambda: "no change ID was saved")
    assert change_id in world.aws.route53.changes
    await world.restart_manager()
    await world.apply(a("api"))
    await world.wait_for_condition(RECORD_SETS, "api", "Programmed", "False", "ProviderChangeDeferred")
    assert world.aws.count(CHANGE) == 1, "a hosted zone's changes must be serialized"
    world.aws.route53.polls_until_insync = 1
    world.aws.route53.complete_changes()
    await world.wait_until_programmed(RECORD_SETS, "www")
    await world.wait_until_programmed(RECORD_SETS, "api")
    unit = await world.get(ZONE_UNITS, "zone")
    assert "pendingRecordSetChange" not in unit["status"]["provider"]["state"]
    assert change_id not in repr(await world.get(RECORD_SETS, "www"))


@pytest.mark.parametrize(
    "fault_kind",
    [FaultKind.CUT_AFTER, pytest.param(FaultKind.HALF_ANSWER, marks=pytest.mark.slow), FaultKind.CUT_BEFORE],
)
async def test_lost_response_is_verified_before_retry(world: Harness, fault_kind: FaultKind) -> None:
    await world.set_up()
    calls = len(world.aws.calls)
    world.aws.faults.inject(Fault(fault_kind, CHANGE))
    await world.apply(a("www"))
    await world.wait_until_programmed(RECORD_SETS, "www")
    operations = [call.operation for call in world.aws.calls[calls:]]
    submitted = operations.index(CHANGE)
    assert LIST in operations[submitted + 1 :], "the zone must be listed again"
    assert operations.count(CHANGE) == (2 if fault_kind is FaultKind.CUT_BEFORE else 1)


async def test_failed_create_does_not_take_over_foreign_record_set(world: Harness) -> None:
    await world.set_up()
    with world.aws.faults.persistent(FaultKind.CUT_BEFORE, CHANGE):
        await world.apply(a("www", "192.0.2.1"))
        await world.wait_for_condition(RECORD_SETS, "www", "Programmed", "Unknown", "ProviderUnavailable")
        await foreign(world, api_record_set(WWW, "A", "198.51.100.1"))
    await world.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderConflict")
    assert world.records()[WWW, "A"]["ResourceRecords"] == [{"Value": "198.51.100.1"}]


async def test_failed_listing_blocks_writes_until_retry(world: Harness) -> None:
    await world.set_up(a("a1"), a("a2"), a("a3"))
    world.aws.route53.page_limit = 1
    writes = world.aws.count()
    with world.aws.lock:
        world.zone.apply([("DELETE", world.records()[f"a3.{DOMAIN}.", "A"])])
    with world.aws.faults.persistent(FaultKind.DENIED, LIST):
        await world.request_reconcile("denied")
        await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderAccessDenied")
    assert world.aws.count() == writes
    world.aws.faults.inject(Fault(FaultKind.CUT_BEFORE, LIST, skip=3))
    await world.request_reconcile("cut")
    await world.wait_until_programmed(ZONES, "zone")
    await world.wait_until_idle(1)
    assert (f"a3.{DOMAIN}.", "A") in world.records()


async def test_pagination_follows_set_identifiers(world: Harness) -> None:
    await world.set_up()
    sets = [api_record_set(WWW, "A", f"198.51.100.{n}", SetIdentifier=f"s{n}", Weight="1") for n in range(5)]
    await foreign(world, *sets, api_record_set(WWW, "TXT", '"t"'), api_record_set(f"*.{DOMAIN}.", "A", "198.51.100.9"))
    world.aws.route53.page_limit = 2
    await world.apply(a("*", name="any"), txt("www", "t", name="text"))
    await world.wait_for_condition(RECORD_SETS, "any", "Programmed", "False", "ProviderConflict")
    await world.wait_for_condition(RECORD_SETS, "text", "Programmed", "False", "ProviderConflict")


@pytest.mark.parametrize(
    ("fault_kind", "reason"),
    [(FaultKind.THROTTLING, "ProviderUnavailable"), (FaultKind.PRIOR_REQUEST, "ProviderChangeDeferred")],
)
async def test_throttling_is_reported_and_backs_off(world: Harness, fault_kind: FaultKind, reason: str) -> None:
    await world.set_up()
    calls = len(world.aws.calls)
    with world.aws.faults.persistent(fault_kind, CHANGE):
        await world.apply(a("www"))
        await world.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", reason)
    await world.wait_until_programmed(RECORD_SETS, "www")
    assert world.aws.count(CHANGE) <= 12
    assert len(world.aws.calls) - calls < 60


async def test_retry_after_is_honoured(world: Harness) -> None:
    await world.set_up()
    world.aws.faults.inject(Fault(FaultKind.THROTTLING, CHANGE, retry_after="1"))
    started = time.monotonic()
    await world.apply(a("www"))
    await world.wait_until_programmed(RECORD_SETS, "www")
    assert time.monotonic() - started >= 1.0


async def test_record_set_stays_programmed_during_outage(world: Harness) -> None:
    await world.set_up(a("www"))
    with world.aws.faults.persistent(FaultKind.UNAVAILABLE):
        await world.request_reconcile("outage")
        await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderUnavailable")
        await world.apply(a("api"))
        await world.wait_for_condition(RECORD_SETS, "api", "Programmed", "False", "ProviderUnavailable")
        await world.wait_until_programmed(RECORD_SETS, "www")
    await world.wait_until_programmed(ZONES, "zone")
    await world.wait_until_programmed(RECORD_SETS, "api")


async def test_edit_only_lists_changes_and_polls(world: Harness) -> None:
    await world.set_up(a("www"))
    await world.wait_until_idle(1)
    calls = len(world.aws.calls)
    await world.apply(a("www", "192.0.2.2"))
    await world.wait_until_programmed(RECORD_SETS, "www")
    operations = {call.operation for call in world.aws.calls[calls:]}
    assert operations == {LIST, CHANGE, "GetChange"}
    assert world.aws.count(CHANGE) == 2
