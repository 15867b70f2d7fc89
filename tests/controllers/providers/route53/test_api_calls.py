"""Tests for the number of Route 53 calls with pending changes, rejected changes and idle zones."""

from collections.abc import Iterator

import pytest
from botocore.exceptions import ClientError

from controllers.providers.route53.errors import INVALID_BATCH_CODE, BatchErrorKind, BatchRejectedError, classify_error
from tests.controllers.providers.route53.fake.server import FakeAws
from tests.controllers.providers.route53.harness import ACCOUNT, KEY_ID, SECRET, api_record_set
from tests.controllers.providers.route53.in_memory_harness import INTERVALS, InMemoryHarness, item

CHANGE, LIST, GET_CHANGE = "ChangeResourceRecordSets", "ListResourceRecordSets", "GetChange"
HOUR_S = 3600.0


@pytest.fixture
def unit(aws: FakeAws) -> Iterator[InMemoryHarness]:
    aws.identities.add_user(KEY_ID, SECRET, ACCOUNT)
    unit = InMemoryHarness(aws)
    with unit.running():
        yield unit


def create_conflicts(aws: FakeAws, unit: InMemoryHarness, *owners: str) -> None:
    """Create unowned CNAMEs that conflict with A records at these names."""
    (zone,) = aws.route53.zones.values()
    with aws.lock:
        zone.apply([("CREATE", api_record_set(unit.fqdn(owner), "CNAME", "x.example.net.")) for owner in owners])


async def run_for_hours(unit: InMemoryHarness, number: float) -> None:
    end = unit.clock() + number * HOUR_S
    while unit.clock() < end:
        await unit.reconcile()


async def test_pending_changes_cost_one_get_change_per_reconcile(aws: FakeAws, unit: InMemoryHarness) -> None:
    await unit.reconcile_until_programmed(20)
    create_conflicts(aws, unit, *(f"h{number}" for number in range(0, 16, 4)))
    for number in range(16):
        unit.put(item(f"h{number}", "192.0.2.1"))
    aws.route53.pending_s = lambda: 86_400.0
    await unit.reconcile()
    await unit.reconcile()
    assert len([each for each in aws.route53.changes.values() if each.is_pending]) >= 4, "the batch must be split"
    before = aws.count(GET_CHANGE)
    for _ in range(5):
        await unit.reconcile()
    assert aws.count(GET_CHANGE) - before == 5
    aws.route53.complete_changes()
    aws.route53.pending_s = lambda: 0.0
    await unit.reconcile()
    await unit.reconcile()
    assert sum(unit.is_owned(f"h{number}") for number in range(16)) == 12


async def test_invalid_change_ids_do_not_block_sync(aws: FakeAws, unit: InMemoryHarness) -> None:
    unit.put(item("www", "192.0.2.1"))
    await unit.reconcile_until_programmed(20)
    state = unit.unit["status"]["provider"]["state"]
    state["pendingRecordSetChange"] = {"changeIDs": ["C" * 33, "", "x/../y"]}
    zone_id = state["hostedZone"]["id"]
    state["pendingHostedZoneChange"] = {
        "operation": "CreateHostedZone",
        "hostedZoneID": zone_id,
        "changeID": "C" * 33,
    }
    unit.put(item("www", "192.0.2.2"))
    await unit.reconcile_until_programmed(5)
    (record,) = [each for each in aws.route53.zones[zone_id].records.values() if each.type == "A"]
    assert record.to_response()["ResourceRecords"] == [{"Value": "192.0.2.2"}]


@pytest.mark.slow
async def test_rejected_changes_back_off_exponentially(aws: FakeAws, unit: InMemoryHarness) -> None:
    await unit.reconcile_until_programmed(20)
    owners = [f"h{number}" for number in range(8)]
    create_conflicts(aws, unit, *owners)
    for owner in owners:
        unit.put(item(owner, "192.0.2.1"))
    await run_for_hours(unit, 2)
    at_first = aws.count(CHANGE)
    assert at_first < 220
    await run_for_hours(unit, 2)
    # The backoff is capped at 12 times the initial delay of one minute.
    assert aws.count(CHANGE) - at_first <= 10 * (2 * len(owners) - 1) + 15
    (zone,) = aws.route53.zones.values()
    with aws.lock:
        zone.apply([("DELETE", api_record_set(unit.fqdn("h3"), "CNAME", "x.example.net."))])
    await unit.reconcile_until(lambda: unit.is_owned("h3"), 20)
    assert not unit.is_owned("h4")


@pytest.mark.slow
async def test_reconcile_request_retries_rejected_change_once(aws: FakeAws, unit: InMemoryHarness) -> None:
    await unit.reconcile_until_programmed(20)
    create_conflicts(aws, unit, "www")
    unit.put(item("www", "192.0.2.1"))
    await run_for_hours(unit, 1)
    before = aws.count(CHANGE)
    await unit.request_reconcile()
    assert aws.count(CHANGE) == before + 1
    await unit.reconcile()
    assert aws.count(CHANGE) == before + 1, "the backoff must resume after the retry"


@pytest.mark.slow
async def test_next_batch_follows_rejected_batch_without_delay(aws: FakeAws, unit: InMemoryHarness) -> None:
    await unit.reconcile_until_programmed(20)
    owners = [f"h{number}" for number in range(4)]
    create_conflicts(aws, unit, *owners)
    many = {"addresses": [f"192.0.2.{number}" for number in range(250)]}
    for owner in owners:
        unit.put({**item(owner, ""), "a": many})
    unit.put(item("last", "192.0.2.1"))
    before_s = unit.clock()
    await unit.reconcile_until(lambda: unit.is_owned("last"), 10)
    assert unit.clock() - before_s < INTERVALS.rejection_retry_s / 2


@pytest.mark.slow
async def test_zone_at_quota_limits_calls_and_retries_after_deletion(aws: FakeAws, unit: InMemoryHarness) -> None:
    unit.put(item("old", "192.0.2.1"))
    await unit.reconcile_until_programmed(20)
    (zone,) = aws.route53.zones.values()
    zone.quota = len(zone.records) + 3
    owners = [f"h{number:02}" for number in range(64)]
    for owner in owners:
        unit.put(item(owner, "192.0.2.1"))
    calls = aws.count(CHANGE)
    await unit.reconcile_until(lambda: sum(map(unit.is_owned, owners)) == 3, 10)
    assert aws.count(CHANGE) - calls <= 14
    await run_for_hours(unit, 2)
    assert aws.count(CHANGE) - calls <= 14 + 13 * 8
    unit.request_deletion("old")
    before = unit.clock()
    await unit.reconcile_until(lambda: sum(map(unit.is_owned, owners)) == 4, 20)
    assert unit.clock() - before < INTERVALS.rejection_retry_s
    assert "quota" in repr(unit.unit["status"]["recordSets"])


@pytest.mark.parametrize(
    ("message", "expected"),
    [
        ("[Number of records limit of 10000 exceeded.]", BatchErrorKind.QUOTA_EXCEEDED),
        ("[Number of resource record sets limit of 12000 exceeded.]", BatchErrorKind.QUOTA_EXCEEDED),
        ("[Number of characters limit of 32000 exceeded.]", BatchErrorKind.INVALID_VALUE),
        (
            "Exceeded limit on number of weighted RRSets for www.example.com., type A in this zone.",
            BatchErrorKind.INVALID_VALUE,
        ),
        (
            "[Invalid Resource Record: 'FATAL problem: X encountered with '0 a \"records limit of 1 exceeded\"''.]",
            BatchErrorKind.INVALID_VALUE,
        ),
        (
            "[RRSet with DNS name limit.example.com. is not permitted in zone example.org.]",
            BatchErrorKind.INVALID_VALUE,
        ),
        (
            "[RRSet with DNS name conflict.example.com. is not permitted in zone example.org.]",
            BatchErrorKind.INVALID_VALUE,
        ),
    ],
)
def test_batch_error_classification_ignores_user_input(message: str, expected: BatchErrorKind) -> None:
    rejection = classify_error(
        ClientError({"Error": {"Code": INVALID_BATCH_CODE, "Message": message}}, "ChangeResourceRecordSets")
    )
    assert isinstance(rejection, BatchRejectedError)
    assert rejection.kind is expected


@pytest.mark.slow
async def test_idle_zone_costs_three_requests_per_resync(aws: FakeAws, unit: InMemoryHarness) -> None:
    unit.put(item("www", "192.0.2.1"))
    await unit.reconcile_until_programmed(20)
    await run_for_hours(unit, 1)
    before = len(aws.calls)
    await run_for_hours(unit, 2)
    operations = [call.operation for call in aws.calls[before:]]
    assert len(operations) <= 3 * 13
    assert set(operations) == {"GetHostedZone", "ListTagsForResource", LIST}
