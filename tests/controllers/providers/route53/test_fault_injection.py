"""Property tests that random edits, faults and restarts converge without modifying unowned resources."""

import asyncio
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from tests.controllers.providers.route53.fake.errors import Fault, FaultKind
from tests.controllers.providers.route53.fake.server import FakeAws, serving
from tests.controllers.providers.route53.fake.zone import HostedZone
from tests.controllers.providers.route53.harness import ACCOUNT, KEY_ID, SECRET, api_record_set, runtime_credentials
from tests.controllers.providers.route53.in_memory_harness import InMemoryHarness, item
from tests.effort import effort

OPERATIONS = (
    "",
    "CreateHostedZone",
    "ListHostedZonesByName",
    "GetHostedZone",
    "ListResourceRecordSets",
    "ChangeResourceRecordSets",
    "GetChange",
    "ListTagsForResource",
    "ChangeTagsForResource",
    "DeleteHostedZone",
)
OWNERS = ("@", "*", "www", "api", "mail")
FOREIGN = ("ours", "theirs", "api")
ROUNDS = 80

faults = st.builds(
    lambda fault_kind, operation, times, skip: Fault(fault_kind, operation, times, skip, delay_s=0.01),
    st.sampled_from(FaultKind),
    st.sampled_from(OPERATIONS),
    st.integers(1, 3),
    st.integers(0, 4),
)
owners = st.sampled_from(OWNERS)


@dataclass(frozen=True, slots=True)
class Edit:
    """An action between reconciles."""

    kind: str
    owner: str
    octet: int = 1


edits = st.builds(Edit, st.sampled_from(["set", "set", "set", "drop", "restart", "drift"]), owners, st.integers(1, 9))


@dataclass(frozen=True, slots=True)
class Schedule:
    """A sequence of faults and edits. `deletes` selects the Delete policy for the zone."""

    steps: list[tuple[list[Fault], Edit, int]] = field(default_factory=list)
    last: list[Fault] = field(default_factory=list)
    deletes: bool = False


schedules = st.builds(
    Schedule,
    st.lists(st.tuples(st.lists(faults, max_size=3), edits, st.integers(0, 3)), min_size=1, max_size=6),
    st.lists(faults, max_size=3),
    st.booleans(),
)


@pytest.fixture(scope="module")
def service() -> Iterator[FakeAws]:
    with pytest.MonkeyPatch.context() as patch, serving(FakeAws()) as aws:
        for name, value in runtime_credentials().items():
            patch.setenv(name, value)
        aws.identities.add_user(KEY_ID, SECRET, ACCOUNT)
        yield aws


def check(aws: FakeAws, schedule: Schedule) -> None:
    aws.faults.clear()
    aws.route53.__init__()  # type: ignore[misc]  # reset the state without restarting the server
    aws.calls.clear()
    asyncio.run(_play(aws, schedule))


async def _play(aws: FakeAws, schedule: Schedule) -> None:
    policy = "Delete" if schedule.deletes else "Retain"
    zone_unit = InMemoryHarness(aws, zoneDeletionPolicy=policy, sameNameZonePolicy="Allow")
    aws.route53.create_hosted_zone(ACCOUNT, {"Name": zone_unit.domain, "CallerReference": "foreign"})
    (other,) = aws.route53.zones.values()
    other.apply([("CREATE", api_record_set(f"www.{zone_unit.domain}.", "A", "203.0.113.1"))])
    foreign: dict[str, HostedZone] = {"zone": other}
    untouched = _contents(other)
    with zone_unit.running():
        for planned, edit, rounds in schedule.steps:
            aws.faults.inject(*planned)
            _do(zone_unit, aws, edit)
            for _ in range(rounds):
                await zone_unit.reconcile()
            _add_foreign(zone_unit, aws, foreign)
        await zone_unit.reconcile_until_programmed(ROUNDS)
        await zone_unit.request_reconcile()
        aws.faults.clear()
        await zone_unit.request_reconcile()  # Programmed may be stale after a failed reconcile
        await zone_unit.reconcile_until_programmed(ROUNDS)
        _check_converged(zone_unit, aws, foreign)
        writes = aws.count()
        await zone_unit.request_reconcile()
        assert aws.count() == writes, "a repeated reconcile must not write"
        assert _contents(other) == untouched
        aws.faults.inject(*schedule.last)
        await _tear_down(zone_unit, aws, foreign, schedule)
        assert _contents(other) == untouched


def _do(zone_unit: InMemoryHarness, aws: FakeAws, edit: Edit) -> None:
    zone = _managed_zone(zone_unit, aws)
    match edit.kind:
        case "set":
            zone_unit.put(item(edit.owner, f"192.0.2.{edit.octet}"))
        case "drop":
            zone_unit.request_deletion(edit.owner)
        case "restart":
            zone_unit.restart()
        case "drift" if zone is not None:
            name = zone_unit.fqdn(edit.owner)
            mine = [each for each in zone.records.values() if each.to_response()["Name"] == name and each.type == "A"]
            owned = zone_unit.is_owned(edit.owner)
            if mine and owned:
                with aws.lock:
                    zone.apply([("UPSERT", api_record_set(name, "A", f"203.0.113.{edit.octet}", ttl=5))])


def _add_foreign(zone_unit: InMemoryHarness, aws: FakeAws, foreign: dict[str, Any]) -> None:
    """Add unowned TXT record sets once the hosted zone exists."""
    zone = _managed_zone(zone_unit, aws)
    if zone is None or "records" in foreign:
        return
    records = [api_record_set(f"{name}.{zone_unit.domain}.", "TXT", '"foreign"') for name in FOREIGN]
    with aws.lock:
        zone.apply([("CREATE", each) for each in records])
    foreign["records"] = records


def _check_converged(zone_unit: InMemoryHarness, aws: FakeAws, foreign: dict[str, Any]) -> None:
    zone = _managed_zone(zone_unit, aws)
    assert zone is not None
    assert len(aws.route53.zones) == 2, "exactly one hosted zone must be created"
    found = {
        each.to_response()["Name"]: [value["Value"] for value in each.to_response()["ResourceRecords"]]
        for each in zone.records.values()
        if each.type == "A"
    }
    assert found == zone_unit.desired(), "Route 53 must match the ZoneUnit"
    texts = {each.to_response()["Name"] for each in zone.records.values() if each.type == "TXT"}
    assert texts == {each["Name"] for each in foreign.get("records", ())}


async def _tear_down(zone_unit: InMemoryHarness, aws: FakeAws, foreign: dict[str, Any], schedule: Schedule) -> None:
    zone = _managed_zone(zone_unit, aws)
    assert zone is not None
    for owner in OWNERS:
        zone_unit.request_deletion(owner)
    await zone_unit.reconcile_until_programmed(ROUNDS)
    assert not [each for each in zone.records.values() if each.type == "A"]
    zone_unit.delete()
    if schedule.deletes and foreign.get("records"):
        for _ in range(5):
            await zone_unit.reconcile()
        assert not zone_unit.released, "unowned record sets must block zone deletion"
        with aws.lock:
            zone.apply([("DELETE", each) for each in foreign["records"]])
    await zone_unit.reconcile_until(lambda: zone_unit.released, ROUNDS)
    assert (zone.id in aws.route53.zones) is not schedule.deletes


def _managed_zone(zone_unit: InMemoryHarness, aws: FakeAws) -> HostedZone | None:
    found = [zone for zone in aws.route53.zones.values() if zone.reference.startswith("dns-api-")]
    assert len(found) <= 1
    return found[0] if found else None


def _contents(zone: HostedZone) -> object:
    return {key: each.to_response() for key, each in zone.records.items()}, dict(zone.tags), zone.comment


DELETION_FAILS_TWICE = Schedule(
    [([], Edit("set", "@"), 0)],
    [Fault(FaultKind.PRIOR_REQUEST, "", 1, 0, delay_s=0.01), Fault(FaultKind.CUT_BEFORE, "", 1, 3, delay_s=0.01)],
)
DRIFT_CHECK_FAILS = Schedule(
    [
        ([], Edit("set", "@"), 8),
        ([Fault(FaultKind.CUT_BEFORE, "", 1, 0, delay_s=0.01)], Edit("drift", "@"), 0),
    ]
)


@pytest.mark.slow
@pytest.mark.timeout(900)
@given(schedules)
@example(DELETION_FAILS_TWICE)
@example(DRIFT_CHECK_FAILS)
@settings(
    max_examples=effort(30, full=300),
    deadline=None,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
def test_many_random_fault_schedules_converge(service: FakeAws, schedule: Schedule) -> None:
    check(service, schedule)
