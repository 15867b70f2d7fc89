"""Tests for an adopted hosted zone with only the IAM role of external-dns."""

from collections import Counter
from collections.abc import Iterator

import pytest

from controllers.providers.route53.account import open_account
from controllers.providers.route53.ownership_backend import open_route53_backend
from controllers.providers.route53.permissions import DENIAL_RETRY_S
from controllers.providers.shared.account import ExternalDnsFlags
from tests.controllers.providers.route53.fake.server import EXTERNAL_DNS_ACTIONS, FakeAws
from tests.controllers.providers.route53.fake.zone import HostedZone
from tests.controllers.providers.route53.harness import ACCOUNT, DOMAIN, KEY_ID, SECRET, api_record_set, foreign_zone
from tests.controllers.providers.route53.iam_policy import documented_actions
from tests.controllers.providers.route53.in_memory_harness import InMemoryHarness, item

FULL_POLICY = frozenset(each.removeprefix("route53:") for each in documented_actions())


@pytest.fixture
def zone(aws: FakeAws) -> HostedZone:
    aws.identities.add_user(KEY_ID, SECRET, ACCOUNT)
    aws.allowed_actions = EXTERNAL_DNS_ACTIONS
    zone = foreign_zone(aws)
    zone.apply([("CREATE", api_record_set(f"foreign.{DOMAIN}.", "A", "192.0.2.9"))])
    return zone


@pytest.fixture
def unit(aws: FakeAws, zone: HostedZone) -> Iterator[InMemoryHarness]:
    unit = InMemoryHarness(aws, ownership={"mode": "Snapshot", "ownerID": "prod"})
    unit.unit["spec"]["zone"]["adoption"] = {"hostedZoneId": zone.id}
    with unit.running():
        yield unit


def denied(aws: FakeAws) -> Counter[str]:
    return Counter(call.operation for call in aws.calls if call.code == "AccessDenied")


def count_events(unit: InMemoryHarness, reason: str) -> int:
    return sum(each == reason for _, each, _ in unit.events)


def addresses(zone: HostedZone) -> dict[str, str]:
    listed = [each.to_response() for each in zone.records.values() if each.type == "A"]
    return {each["Name"].partition(".")[0]: each["ResourceRecords"][0]["Value"] for each in listed}


def zone_condition(unit: InMemoryHarness) -> dict[str, str]:
    conditions: list[dict[str, str]] = unit.unit["status"]["zone"]["conditions"]
    return next(each for each in conditions if each["type"] == "Programmed")


async def publish(unit: InMemoryHarness, address: str) -> None:
    unit.put(item("www", address))
    await unit.reconcile_until_programmed(10)


async def run_for(unit: InMemoryHarness, duration_s: float) -> None:
    end = unit.clock() + duration_s
    while unit.clock() < end:
        await unit.reconcile()


async def test_records_are_managed_with_one_warning_and_one_denial_per_action(
    aws: FakeAws, zone: HostedZone, unit: InMemoryHarness
) -> None:
    zone.apply([("UPSERT", api_record_set(f"{DOMAIN}.", "NS", "NS1.vanity.example."))])
    await publish(unit, "192.0.2.1")
    await publish(unit, "192.0.2.2")
    assert addresses(zone) == {"foreign": "192.0.2.9", "www": "192.0.2.2"}
    assert unit.unit["status"]["zone"]["nameServers"] == ["ns1.vanity.example"]

    unit.request_deletion("www")
    await run_for(unit, DENIAL_RETRY_S / 2)
    assert addresses(zone) == {"foreign": "192.0.2.9"}
    assert unit.unit["spec"]["recordSets"] == []
    assert denied(aws) == {"GetHostedZone": 1, "ListTagsForResource": 1, "GetChange": 1}
    assert aws.count("ListHostedZones") >= 3, "drift checks must have run"
    assert count_events(unit, "Route53RecordSetChangeInSync") == 0

    await run_for(unit, DENIAL_RETRY_S)
    assert denied(aws)["GetHostedZone"] == 2
    assert count_events(unit, "Route53PermissionsLimited") == 1


async def test_full_policy_takes_effect_without_a_restart(
    aws: FakeAws, zone: HostedZone, unit: InMemoryHarness
) -> None:
    await publish(unit, "192.0.2.1")
    aws.allowed_actions = FULL_POLICY
    await unit.request_reconcile()
    assert zone_condition(unit)["status"] == "True", "the full policy lacks ListHostedZones"

    await run_for(unit, DENIAL_RETRY_S + 700)
    assert zone.tags
    aws.route53.pending_s = lambda: 86_400.0
    with pytest.raises(AssertionError, match="condition not met"):
        await publish(unit, "192.0.2.2")
    aws.route53.complete_changes()
    await unit.reconcile_until_programmed(5)
    assert count_events(unit, "Route53RecordSetChangeInSync") == 1


async def test_unlisted_zone_is_gone_only_if_route_53_says_so(
    aws: FakeAws, zone: HostedZone, unit: InMemoryHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(aws.route53, "_zones_in", lambda account: [])
    await unit.reconcile()
    assert zone_condition(unit)["reason"] == "ProviderUnavailable"
    del aws.route53.zones[zone.id]
    await unit.request_reconcile()
    assert zone_condition(unit)["reason"] == "ExternalResourceNotFound"


async def test_zone_is_found_on_a_later_page(aws: FakeAws, zone: HostedZone, unit: InMemoryHarness) -> None:
    last = max((foreign_zone(aws) for _ in range(120)), key=lambda each: each.id)
    unit.unit["spec"]["zone"]["adoption"] = {"hostedZoneId": last.id}
    await publish(unit, "192.0.2.1")
    assert addresses(last) == {"www": "192.0.2.1"}


async def test_status_says_what_to_add_to_a_role_that_cannot_find_the_zone(aws: FakeAws, unit: InMemoryHarness) -> None:
    aws.allowed_actions = EXTERNAL_DNS_ACTIONS - {"ListHostedZones"}
    await unit.reconcile()
    assert zone_condition(unit)["reason"] == "ProviderAccessDenied"
    assert "GetHostedZone and ListHostedZones" in zone_condition(unit)["message"]
    assert count_events(unit, "Route53PermissionsLimited") == 0


@pytest.mark.parametrize("policy", [EXTERNAL_DNS_ACTIONS, FULL_POLICY], ids=["external-dns", "full"])
async def test_trial_and_import_read_the_zone(
    aws: FakeAws, zone: HostedZone, policy: frozenset[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("AWS_ENDPOINT_URL", aws.url)
    aws.allowed_actions = policy
    zone.tags["team"] = "shop"
    foreign_zone(aws, "untagged.example")
    async with open_account(ExternalDnsFlags({"aws-zone-tags": ["team=shop"]}), "dns") as account:
        (found,) = account.zones
        assert (await found.read()).listing.at_name(f"foreign.{DOMAIN}")
    async with open_route53_backend(zone.id) as backend:
        assert backend.zone == DOMAIN
