"""Tests for creating, adopting and deleting hosted zones."""

from __future__ import annotations

import pytest

from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.providers.route53.identity.resource import ROUTE53_IDENTITIES
from tests.controllers.providers.route53.fake.errors import Fault, FaultKind
from tests.controllers.providers.route53.fake.server import FakeAws
from tests.controllers.providers.route53.fake.zone import HostedZone
from tests.controllers.providers.route53.harness import (
    ACCOUNT,
    DOMAIN,
    OTHER_ACCOUNT,
    TEAM,
    Harness,
    a,
    api_record_set,
    identity,
    zone,
    zone_class,
)

ROLE = f"arn:aws:iam::{OTHER_ACCOUNT}:role/dns-api-route53"


def foreign_zone(aws: FakeAws, domain: str = DOMAIN, *, private: bool = False) -> HostedZone:
    """Create a hosted zone out of band."""
    request = {"Name": domain, "CallerReference": f"{domain}-{len(aws.route53.zones)}", "HostedZoneConfig": {}}
    if private:
        request["VPC"] = {"VPCId": "vpc-1"}
    with aws.lock:
        aws.route53.create_hosted_zone(ACCOUNT, request)
    return list(aws.route53.zones.values())[-1]


async def test_created_zone_has_owner_and_class_tags(world: Harness) -> None:
    await world.set_up(parameters={"tags": {"appthrust.io/test-scope": "kest", "team": "a"}})
    assert world.zone.tags == {
        "appthrust.io/managed-by": "dns-api",
        "appthrust.io/zone-namespace": TEAM,
        "appthrust.io/zone-name": "zone",
        "appthrust.io/zone-class-namespace": TEAM,
        "appthrust.io/zone-class-name": "class",
        "appthrust.io/test-scope": "kest",
        "team": "a",
    }
    world.zone.tags.pop("appthrust.io/managed-by")
    await world.wait_until_idle(1)
    assert world.zone.tags["appthrust.io/managed-by"] == "dns-api"


@pytest.mark.parametrize(
    "key", ["appthrust.io/managed-by", pytest.param("appthrust.io/zone-name", marks=pytest.mark.slow)]
)
async def test_reserved_tags_are_denied_by_policy(world: Harness, key: str) -> None:
    await world.apply(identity(), zone_class(tags={key: "mine"}), zone())
    found = await world.wait_for_condition(ZONE_CLASSES, "class", "Accepted", "False", "DeniedByPolicy")
    assert key in found["message"]
    await world.wait_for_condition(ZONES, "zone", "Accepted", "False", "ZoneClassNotAccepted")
    assert world.aws.calls == [] or world.aws.count() == 0


async def test_zone_class_makes_no_route53_calls(world: Harness) -> None:
    await world.apply(identity(), zone_class())
    await world.wait_for_condition(ZONE_CLASSES, "class", "Accepted", "True", "Accepted")
    assert {call.operation for call in world.aws.calls} == {"GetCallerIdentity"}


async def test_deny_policy_prevents_zone_creation(world: Harness) -> None:
    await world.apply(identity(), zone_class(zoneCreationPolicy="Deny"), zone(), a("www"))
    await world.wait_for_condition(ZONES, "zone", "Accepted", "False", "DeniedByPolicy")
    await world.wait_for_condition(RECORD_SETS, "www", "Accepted", "False", "ZoneNotAccepted")
    assert world.zones == []
    await world.delete(RECORD_SETS, "www")
    await world.wait_for_deletion(RECORD_SETS, "www")
    await world.delete(ZONES, "zone")
    await world.wait_for_deletion(ZONES, "zone")


async def test_allow_policy_permits_duplicate_zone_name(world: Harness) -> None:
    foreign_zone(world.aws)
    await world.set_up(parameters={"sameNameZonePolicy": "Allow"})
    assert len(world.zones) == 2


async def test_private_and_similarly_named_zones_do_not_conflict(world: Harness) -> None:
    foreign_zone(world.aws, private=True)
    foreign_zone(world.aws, f"sub.{DOMAIN}")
    foreign_zone(world.aws, f"x{DOMAIN}")
    await world.set_up()
    assert len(world.zones) == 4


async def test_adoption_requires_public_zone_and_adds_no_tags(world: Harness) -> None:
    private, public = foreign_zone(world.aws, private=True), foreign_zone(world.aws)
    await world.apply(identity(), zone_class(), zone(adopt=private.id))
    await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ExternalResourceMismatch")
    await world.apply(zone(adopt=public.id))
    await world.wait_until_programmed(ZONES, "zone")
    assert public.tags == {}
    assert world.aws.count() == 0


async def test_unowned_records_block_hosted_zone_deletion(world: Harness) -> None:
    await world.set_up(parameters={"zoneDeletionPolicy": "Delete"})
    created = world.zone
    created.apply([("CREATE", api_record_set(f"mine.{DOMAIN}.", "A", "198.51.100.1"))])
    await world.delete(ZONES, "zone")

    await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderConflict")
    assert world.zones == [created]
    created.apply([("DELETE", world.records()[f"mine.{DOMAIN}.", "A"])])
    await world.request_reconcile("again")
    await world.wait_for_deletion(ZONES, "zone")
    assert world.zones == []


async def test_status_loss_requires_explicit_adoption(world: Harness) -> None:
    await world.set_up(a("www"))
    created = world.zone
    await world.stop_manager()
    await world.client.patch_merge(ZONE_UNITS, {"status": None}, name="zone", namespace=TEAM, subresource="status")
    before = world.aws.count()
    await world.start_manager()
    await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderConflict")
    assert world.aws.count() == before
    await world.apply(zone(adopt=created.id))
    await world.wait_until_programmed(ZONES, "zone")
    await world.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderConflict")
    await world.apply(a("www", adoption={"enabled": True}))
    await world.wait_until_programmed(RECORD_SETS, "www")
    assert world.aws.count() == before, "adoption must not write"


async def test_status_loss_does_not_create_duplicate_zone(world: Harness) -> None:
    await world.set_up(parameters={"sameNameZonePolicy": "Allow"})
    created = world.zone
    await world.stop_manager()
    await world.client.patch_merge(ZONE_UNITS, {"status": None}, name="zone", namespace=TEAM, subresource="status")
    await world.start_manager()
    found = await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderConflict")
    assert created.id in found["message"]
    assert world.zones == [created]


@pytest.mark.parametrize(
    "fault_kind",
    [
        FaultKind.CUT_AFTER,
        pytest.param(FaultKind.HALF_ANSWER, marks=pytest.mark.slow),
        pytest.param(FaultKind.CUT_BEFORE, marks=pytest.mark.slow),
    ],
)
async def test_created_zone_is_recovered_after_lost_response(world: Harness, fault_kind: FaultKind) -> None:
    world.aws.faults.inject(Fault(fault_kind, "CreateHostedZone"))
    await world.set_up(a("www"))
    assert len(world.zones) == 1
    unit = await world.get(ZONE_UNITS, "zone")
    assert unit["status"]["provider"]["state"]["callerReference"] == world.zone.reference
    zone_status = (await world.get(ZONES, "zone"))["status"]
    assert world.zone.reference not in repr(zone_status)


async def test_externally_deleted_hosted_zone_is_recreated(world: Harness) -> None:
    await world.set_up(a("www"))
    first = world.zone
    with world.aws.lock:
        del world.aws.route53.zones[first.id]
    await world.request_reconcile("lost")

    async def is_recreated() -> bool | None:
        zones = world.zones
        return True if len(zones) == 1 and zones[0].id != first.id and world.records() else None

    await world.wait_until(is_recreated, lambda: "the hosted zone was not recreated")
    await world.wait_until_programmed(RECORD_SETS, "www")


async def test_deletion_completes_when_adopted_zone_is_missing(world: Harness) -> None:
    other = foreign_zone(world.aws)
    await world.apply(identity(), zone_class(zoneDeletionPolicy="Delete"), zone(adopt=other.id), a("www"))
    await world.wait_until_programmed(RECORD_SETS, "www")
    with world.aws.lock:
        del world.aws.route53.zones[other.id]
    await world.request_reconcile("gone")
    await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ExternalResourceNotFound")
    await world.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderChangeDeferred")
    await world.delete(RECORD_SETS, "www")
    await world.wait_for_deletion(RECORD_SETS, "www")
    await world.delete(ZONES, "zone")
    await world.wait_for_deletion(ZONES, "zone")
    assert world.zones == []


async def test_zone_deletion_waits_when_identity_is_for_another_account(world: Harness) -> None:
    await world.set_up(parameters={"zoneDeletionPolicy": "Delete"})
    created = world.zone
    world.aws.identities.add_role(ROLE)
    await world.apply(identity(accountID=OTHER_ACCOUNT, assumeRoleChain=[{"roleARN": ROLE}]))
    await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ExternalResourceMismatch")
    await world.delete(ZONES, "zone")

    async def is_reported() -> bool | None:
        unit = await world.get(ZONE_UNITS, "zone")
        reasons = {each["reason"] for each in unit["status"]["zone"]["conditions"]}
        return True if unit["metadata"].get("deletionTimestamp") and "ExternalResourceMismatch" in reasons else None

    await world.wait_until(is_reported, lambda: "the ZoneUnit does not report the account mismatch")
    assert world.zones == [created]
    await world.client.apply(
        ROUTE53_IDENTITIES,
        {**identity(), "metadata": {"namespace": TEAM, "name": "identity"}},
        manager="test",
        force=True,
    )
    await world.wait_for_deletion(ZONES, "zone")
    assert world.zones == []


async def test_created_zone_is_recovered_when_listing_lags(world: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    """Hide the new zone from listings until a second CreateHostedZone returns HostedZoneAlreadyExists."""
    listed = world.aws.route53.list_hosted_zones_by_name
    list_calls = 0

    def late(account: str, query: dict[str, str]) -> dict[str, object]:
        nonlocal list_calls
        list_calls += 1
        answer = listed(account, query)
        return {**answer, "HostedZones": []} if list_calls <= 2 else answer

    monkeypatch.setattr(world.aws.route53, "list_hosted_zones_by_name", late)
    world.aws.faults.inject(Fault(FaultKind.CUT_AFTER, "CreateHostedZone"))
    await world.set_up(a("www"))
    assert len(world.zones) == 1


async def test_retain_policy_finalizes_without_identity(world: Harness) -> None:
    await world.set_up()
    await world.stop_manager()
    await world.delete(ROUTE53_IDENTITIES, "identity")
    await world.start_manager()
    await world.delete(ZONES, "zone")
    await world.wait_for_deletion(ZONES, "zone")
    await world.wait_for_event("zone", "ExternalResourceRetained")
    assert len(world.zones) == 1


async def test_record_set_condition_hides_identity_details(world: Harness) -> None:
    world.aws.identities.add_role(ROLE)
    await world.apply(identity(accountID=OTHER_ACCOUNT, assumeRoleChain=[{"roleARN": ROLE}]), zone_class(), zone())
    await world.wait_until_programmed(ZONES, "zone")
    with world.aws.faults.persistent(FaultKind.DENIED):
        await world.apply(a("www"))
        found = await world.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderIdentityNotReady")
        assert "assumeRoleChain" not in found["message"]
        assert "Step" not in found["role"]
    await world.wait_until_programmed(RECORD_SETS, "www")


async def test_hosted_zone_is_kept_when_adoption_never_completed(world: Harness) -> None:
    other = foreign_zone(world.aws)
    await world.apply(identity(accountID="222222222222"), zone_class(zoneDeletionPolicy="Delete"), zone(adopt=other.id))
    await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderIdentityNotReady")
    await world.delete(ZONES, "zone")
    await world.apply(identity())
    await world.wait_for_deletion(ZONES, "zone")
    assert world.zones == [other]


async def test_zone_waits_for_ready_identity(world: Harness) -> None:
    await world.apply(zone_class(), zone(), a("www"))
    await world.wait_for_condition(ZONE_CLASSES, "class", "Accepted", "Unknown", "IdentityNotResolved")
    await world.apply(identity(accountID="222222222222"))
    await world.wait_for_condition(ZONE_CLASSES, "class", "Accepted", "True", "Accepted")
    found = await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderIdentityNotReady")
    assert "222222222222" not in found["message"]
    await world.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderIdentityNotReady")
    await world.apply(identity())
    await world.wait_until_programmed(RECORD_SETS, "www")


@pytest.mark.parametrize("policy", ["Delete", "Retain"])
async def test_zone_is_finalized_when_deleted_with_class_and_identity(world: Harness, policy: str) -> None:
    await world.set_up(a("www"), parameters={"zoneDeletionPolicy": policy})
    created = world.zone
    for ref, name in ((ZONE_CLASSES, "class"), (ROUTE53_IDENTITIES, "identity"), (ZONES, "zone"), (RECORD_SETS, "www")):
        await world.delete(ref, name)
    await world.wait_for_deletion(RECORD_SETS, "www")
    await world.wait_for_deletion(ZONES, "zone")
    assert world.records(created) == {}
    assert world.zones == ([] if policy == "Delete" else [created])


async def test_hosted_zone_is_retained_after_restart_without_zone_class(world: Harness) -> None:
    await world.set_up(parameters={"zoneDeletionPolicy": "Delete"})
    await world.stop_manager()
    await world.delete(ZONE_CLASSES, "class")
    await world.delete(ZONES, "zone")
    await world.start_manager()
    await world.wait_for_deletion(ZONES, "zone")
    await world.wait_for_event("zone", "ExternalResourceRetained")
    assert len(world.zones) == 1


async def test_invalid_identity_pauses_zone(world: Harness) -> None:
    await world.set_up(a("www"))
    writes = world.aws.count()
    await world.apply(identity(region="mars-north-1"))
    await world.wait_for_condition(ZONE_CLASSES, "class", "Accepted", "False", "InvalidIdentityRef")

    async def is_reported() -> bool | None:
        unit = await world.get(ZONE_UNITS, "zone")
        results = [unit["status"]["zone"], *unit["status"]["recordSets"]]
        found = {each["reason"] for result in results for each in result["conditions"] if each["type"] == "Accepted"}
        return True if found == {"InvalidIdentityRef"} else None

    await world.wait_until(is_reported, lambda: "the ZoneUnit does not report InvalidIdentityRef")
    await world.apply(a("www", "192.0.2.99"))
    await world.wait_for_condition(ZONES, "zone", "Accepted", "False", "ZoneClassNotAccepted")
    assert world.aws.count() == writes
    await world.apply(identity())
    await world.wait_until_programmed(ZONES, "zone")
    await world.wait_until_programmed(RECORD_SETS, "www")


async def test_deleted_identity_leaves_hosted_zone_unchanged(world: Harness) -> None:
    await world.set_up(a("www"))
    calls = len(world.aws.calls)
    await world.delete(ROUTE53_IDENTITIES, "identity")
    await world.wait_for_condition(ZONE_CLASSES, "class", "Accepted", "Unknown", "IdentityNotResolved")

    async def is_reported() -> bool | None:
        unit = await world.get(ZONE_UNITS, "zone")
        conditions = {each["type"]: each for each in unit["status"]["zone"]["conditions"]}
        return True if conditions["Accepted"]["reason"] == "IdentityNotResolved" else None

    await world.wait_until(is_reported, lambda: "the ZoneUnit does not report IdentityNotResolved")
    assert len(world.aws.calls) == calls
    assert world.records()
    await world.apply(identity())
    await world.wait_until_programmed(ZONES, "zone")


async def test_denied_write_affects_only_record_set_condition(world: Harness) -> None:
    await world.set_up()
    with world.aws.faults.persistent(FaultKind.DENIED, "ChangeResourceRecordSets"):
        await world.apply(a("www"))
        await world.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderAccessDenied")
        await world.wait_until_programmed(ZONES, "zone")
    await world.wait_until_programmed(RECORD_SETS, "www")
