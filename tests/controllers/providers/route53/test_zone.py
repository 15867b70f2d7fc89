"""Hosted zones: created, taken over, refused, lost, deleted and left."""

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


def somebodys(aws: FakeAws, domain: str = DOMAIN, *, private: bool = False) -> HostedZone:
    """A hosted zone that somebody else made."""
    request = {"Name": domain, "CallerReference": f"{domain}-{len(aws.route53.zones)}", "HostedZoneConfig": {}}
    if private:
        request["VPC"] = {"VPCId": "vpc-1"}
    with aws.lock:
        aws.route53.create_hosted_zone(ACCOUNT, request)
    return list(aws.route53.zones.values())[-1]


async def test_a_created_zone_carries_the_tags_of_its_owner_and_class(world: Harness) -> None:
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


async def test_a_class_asks_route_53_for_nothing(world: Harness) -> None:
    await world.apply(identity(), zone_class())
    await world.wait_for_condition(ZONE_CLASSES, "class", "Accepted", "True", "Accepted")
    assert {call.operation for call in world.aws.calls} == {"GetCallerIdentity"}


async def test_creation_may_be_denied(world: Harness) -> None:
    await world.apply(identity(), zone_class(zoneCreationPolicy="Deny"), zone(), a("www"))
    await world.wait_for_condition(ZONES, "zone", "Accepted", "False", "DeniedByPolicy")
    await world.wait_for_condition(RECORD_SETS, "www", "Accepted", "False", "ZoneNotAccepted")
    assert world.zones == []
    await world.delete(RECORD_SETS, "www")
    await world.wait_for_deletion(RECORD_SETS, "www")
    await world.delete(ZONES, "zone")
    await world.wait_for_deletion(ZONES, "zone")


async def test_a_zone_of_the_same_name_may_be_allowed(world: Harness) -> None:
    somebodys(world.aws)
    await world.set_up(parameters={"sameNameZonePolicy": "Allow"})
    assert len(world.zones) == 2


async def test_private_zones_and_others_below_the_name_are_not_in_the_way(world: Harness) -> None:
    somebodys(world.aws, private=True)
    somebodys(world.aws, f"sub.{DOMAIN}")
    somebodys(world.aws, f"x{DOMAIN}")
    await world.set_up()
    assert len(world.zones) == 4


async def test_only_public_zones_are_adopted_and_they_are_not_tagged(world: Harness) -> None:
    private, public = somebodys(world.aws, private=True), somebodys(world.aws)
    await world.apply(identity(), zone_class(), zone(adopt=private.id))
    await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ExternalResourceMismatch")
    await world.apply(zone(adopt=public.id))
    await world.wait_until_programmed(ZONES, "zone")
    assert public.tags == {}
    assert world.aws.count() == 0


async def test_a_hosted_zone_with_records_of_others_is_not_deleted(world: Harness) -> None:
    await world.set_up(parameters={"zoneDeletionPolicy": "Delete"})
    made = world.zone
    made.apply([("CREATE", api_record_set(f"mine.{DOMAIN}.", "A", "198.51.100.1"))])
    await world.delete(ZONES, "zone")

    await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderConflict")
    assert world.zones == [made]
    made.apply([("DELETE", world.records()[f"mine.{DOMAIN}.", "A"])])
    await world.request_reconcile("again")
    await world.wait_for_deletion(ZONES, "zone")
    assert world.zones == []


async def test_a_lost_status_adopts_nothing_silently(world: Harness) -> None:
    await world.set_up(a("www"))
    made = world.zone
    await world.stop_manager()
    await world.client.patch_merge(ZONE_UNITS, {"status": None}, name="zone", namespace=TEAM, subresource="status")
    before = world.aws.count()
    await world.start_manager()
    await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderConflict")
    assert world.aws.count() == before
    await world.apply(zone(adopt=made.id))
    await world.wait_until_programmed(ZONES, "zone")
    await world.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderConflict")
    await world.apply(a("www", adoption={"enabled": True}))
    await world.wait_until_programmed(RECORD_SETS, "www")
    assert world.aws.count() == before, "everything was there already"


async def test_a_lost_status_makes_no_second_zone_even_where_same_names_are_allowed(world: Harness) -> None:
    await world.set_up(parameters={"sameNameZonePolicy": "Allow"})
    made = world.zone
    await world.stop_manager()
    await world.client.patch_merge(ZONE_UNITS, {"status": None}, name="zone", namespace=TEAM, subresource="status")
    await world.start_manager()
    found = await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderConflict")
    assert made.id in found["message"]
    assert world.zones == [made]


@pytest.mark.parametrize(
    "trouble",
    [
        FaultKind.CUT_AFTER,
        pytest.param(FaultKind.HALF_ANSWER, marks=pytest.mark.slow),
        pytest.param(FaultKind.CUT_BEFORE, marks=pytest.mark.slow),
    ],
)
async def test_a_creation_whose_answer_is_lost_is_read_back(world: Harness, trouble: FaultKind) -> None:
    world.aws.faults.inject(Fault(trouble, "CreateHostedZone"))
    await world.set_up(a("www"))
    assert len(world.zones) == 1
    unit = await world.get(ZONE_UNITS, "zone")
    assert unit["status"]["provider"]["state"]["callerReference"] == world.zone.reference
    zone_status = (await world.get(ZONES, "zone"))["status"]
    assert world.zone.reference not in repr(zone_status)


async def test_a_hosted_zone_that_somebody_deleted_is_made_again(world: Harness) -> None:
    await world.set_up(a("www"))
    first = world.zone
    with world.aws.lock:
        del world.aws.route53.zones[first.id]
    await world.request_reconcile("lost")

    async def made_again() -> bool | None:
        zones = world.zones
        return True if len(zones) == 1 and zones[0].id != first.id and world.records() else None

    await world.wait_until(made_again, lambda: "the hosted zone was not made again")
    await world.wait_until_programmed(RECORD_SETS, "www")


async def test_record_sets_of_an_adopted_zone_that_is_gone_are_gone_too(world: Harness) -> None:
    other = somebodys(world.aws)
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


async def test_a_hosted_zone_in_another_account_is_not_called_gone(world: Harness) -> None:
    await world.set_up(parameters={"zoneDeletionPolicy": "Delete"})
    made = world.zone
    world.aws.identities.add_role(ROLE)
    await world.apply(identity(accountID=OTHER_ACCOUNT, assumeRoleChain=[{"roleARN": ROLE}]))
    await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ExternalResourceMismatch")
    await world.delete(ZONES, "zone")

    async def told() -> bool | None:
        unit = await world.get(ZONE_UNITS, "zone")
        reasons = {each["reason"] for each in unit["status"]["zone"]["conditions"]}
        return True if unit["metadata"].get("deletionTimestamp") and "ExternalResourceMismatch" in reasons else None

    await world.wait_until(told, lambda: "the ledger does not tell of the other account")
    assert world.zones == [made]
    await world.client.apply(
        ROUTE53_IDENTITIES,
        {**identity(), "metadata": {"namespace": TEAM, "name": "identity"}},
        manager="test",
        force=True,
    )
    await world.wait_for_deletion(ZONES, "zone")
    assert world.zones == []


async def test_a_creation_that_takes_its_time_is_recognised(world: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    """The listing does not show it yet when it is asked for again, and the second request says that it is there."""
    listed = world.aws.route53.list_hosted_zones_by_name
    asked = 0

    def late(account: str, query: dict[str, str]) -> dict[str, object]:
        nonlocal asked
        asked += 1
        answer = listed(account, query)
        return {**answer, "HostedZones": []} if asked <= 2 else answer

    monkeypatch.setattr(world.aws.route53, "list_hosted_zones_by_name", late)
    world.aws.faults.inject(Fault(FaultKind.CUT_AFTER, "CreateHostedZone"))
    await world.set_up(a("www"))
    assert len(world.zones) == 1


async def test_leaving_a_hosted_zone_takes_no_identity(world: Harness) -> None:
    await world.set_up()
    await world.stop_manager()
    await world.delete(ROUTE53_IDENTITIES, "identity")
    await world.start_manager()
    await world.delete(ZONES, "zone")
    await world.wait_for_deletion(ZONES, "zone")
    await world.wait_for_event("zone", "ExternalResourceRetained")
    assert len(world.zones) == 1


async def test_claims_are_not_told_what_is_wrong_with_the_identity(world: Harness) -> None:
    world.aws.identities.add_role(ROLE)
    await world.apply(identity(accountID=OTHER_ACCOUNT, assumeRoleChain=[{"roleARN": ROLE}]), zone_class(), zone())
    await world.wait_until_programmed(ZONES, "zone")
    with world.aws.faults.persistent(FaultKind.DENIED):
        await world.apply(a("www"))
        found = await world.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderIdentityNotReady")
        assert "assumeRoleChain" not in found["message"]
        assert "Step" not in found["message"]
    await world.wait_until_programmed(RECORD_SETS, "www")


async def test_a_zone_that_was_never_taken_over_is_not_deleted(world: Harness) -> None:
    other = somebodys(world.aws)
    await world.apply(identity(accountID="222222222222"), zone_class(zoneDeletionPolicy="Delete"), zone(adopt=other.id))
    await world.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderIdentityNotReady")
    await world.delete(ZONES, "zone")
    await world.apply(identity())
    await world.wait_for_deletion(ZONES, "zone")
    assert world.zones == [other]


async def test_an_identity_that_is_not_there_holds_everything_up(world: Harness) -> None:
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
async def test_a_zone_that_goes_together_with_its_class_and_identity_is_cleaned_up(world: Harness, policy: str) -> None:
    await world.set_up(a("www"), parameters={"zoneDeletionPolicy": policy})
    made = world.zone
    for ref, name in ((ZONE_CLASSES, "class"), (ROUTE53_IDENTITIES, "identity"), (ZONES, "zone"), (RECORD_SETS, "www")):
        await world.delete(ref, name)
    await world.wait_for_deletion(RECORD_SETS, "www")
    await world.wait_for_deletion(ZONES, "zone")
    assert world.records(made) == {}
    assert world.zones == ([] if policy == "Delete" else [made])


async def test_nobody_knows_a_policy_after_a_restart_without_the_class(world: Harness) -> None:
    await world.set_up(parameters={"zoneDeletionPolicy": "Delete"})
    await world.stop_manager()
    await world.delete(ZONE_CLASSES, "class")
    await world.delete(ZONES, "zone")
    await world.start_manager()
    await world.wait_for_deletion(ZONES, "zone")
    await world.wait_for_event("zone", "ExternalResourceRetained")
    assert len(world.zones) == 1


async def test_an_identity_that_is_not_accepted_any_more_stops_its_zones(world: Harness) -> None:
    await world.set_up(a("www"))
    writes = world.aws.count()
    await world.apply(identity(region="mars-north-1"))
    await world.wait_for_condition(ZONE_CLASSES, "class", "Accepted", "False", "InvalidIdentityRef")

    async def told() -> bool | None:
        unit = await world.get(ZONE_UNITS, "zone")
        results = [unit["status"]["zone"], *unit["status"]["recordSets"]]
        found = {each["reason"] for result in results for each in result["conditions"] if each["type"] == "Accepted"}
        return True if found == {"InvalidIdentityRef"} else None

    await world.wait_until(told, lambda: "the ledger does not tell of the identity")
    await world.apply(a("www", "192.0.2.99"))
    await world.wait_for_condition(ZONES, "zone", "Accepted", "False", "ZoneClassNotAccepted")
    assert world.aws.count() == writes
    await world.apply(identity())
    await world.wait_until_programmed(ZONES, "zone")
    await world.wait_until_programmed(RECORD_SETS, "www")


async def test_an_identity_that_goes_leaves_its_zones_as_they_are(world: Harness) -> None:
    await world.set_up(a("www"))
    calls = len(world.aws.calls)
    await world.delete(ROUTE53_IDENTITIES, "identity")
    await world.wait_for_condition(ZONE_CLASSES, "class", "Accepted", "Unknown", "IdentityNotResolved")

    async def told() -> bool | None:
        unit = await world.get(ZONE_UNITS, "zone")
        conditions = {each["type"]: each for each in unit["status"]["zone"]["conditions"]}
        return True if conditions["Accepted"]["reason"] == "IdentityNotResolved" else None

    await world.wait_until(told, lambda: "the ledger does not tell of the identity")
    assert len(world.aws.calls) == calls
    assert world.records()
    await world.apply(identity())
    await world.wait_until_programmed(ZONES, "zone")


async def test_a_denied_write_is_told_where_it_was_denied(world: Harness) -> None:
    await world.set_up()
    with world.aws.faults.persistent(FaultKind.DENIED, "ChangeResourceRecordSets"):
        await world.apply(a("www"))
        await world.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderAccessDenied")
        await world.wait_until_programmed(ZONES, "zone")
    await world.wait_until_programmed(RECORD_SETS, "www")
