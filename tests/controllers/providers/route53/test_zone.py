"""Tests for creating, adopting and deleting hosted zones."""

import pytest

from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.providers.route53.identity.resource import ROUTE53_IDENTITIES
from lib.kube.errors import Invalid
from tests.conformance.drivers import route53_answers
from tests.controllers.providers.route53.fake.errors import Fault, FaultKind
from tests.controllers.providers.route53.harness import (
    DOMAIN,
    OTHER_ACCOUNT,
    TEAM,
    Harness,
    a,
    alias,
    api_record_set,
    foreign_zone,
    identity,
    zone,
    zone_class,
)
from tools.polling import wait_until

ROLE = f"arn:aws:iam::{OTHER_ACCOUNT}:role/dns-api-route53"


async def test_created_zone_has_owner_and_class_tags(env: Harness) -> None:
    await env.set_up(parameters={"tags": {"appthrust.io/test-scope": "kest", "team": "a"}})
    assert env.zone.tags == {
        "appthrust.io/managed-by": "dns-api",
        "appthrust.io/zone-namespace": TEAM,
        "appthrust.io/zone-name": "zone",
        "appthrust.io/zone-class-namespace": TEAM,
        "appthrust.io/zone-class-name": "class",
        "appthrust.io/test-scope": "kest",
        "team": "a",
    }
    env.zone.tags.pop("appthrust.io/managed-by")
    await env.wait_until_idle(1)
    assert env.zone.tags["appthrust.io/managed-by"] == "dns-api"


@pytest.mark.parametrize(
    "key", ["appthrust.io/managed-by", pytest.param("appthrust.io/zone-name", marks=pytest.mark.slow)]
)
async def test_reserved_tags_are_denied_by_policy(env: Harness, key: str) -> None:
    await env.apply(identity(), zone_class(tags={key: "mine"}), zone())
    found = await env.wait_for_condition(ZONE_CLASSES, "class", "Accepted", "False", "DeniedByPolicy")
    assert key in found["message"]
    await env.wait_for_condition(ZONES, "zone", "Accepted", "False", "ZoneClassNotAccepted")
    assert env.aws.calls == [] or env.aws.count() == 0


async def test_zone_class_makes_no_route53_calls(env: Harness) -> None:
    await env.apply(identity(), zone_class())
    await env.wait_for_condition(ZONE_CLASSES, "class", "Accepted", "True", "Accepted")
    assert {call.operation for call in env.aws.calls} == {"GetCallerIdentity"}


@pytest.mark.slow
async def test_deny_policy_prevents_zone_creation(env: Harness) -> None:
    await env.apply(identity(), zone_class(zoneCreationPolicy="Deny"), zone(), a("www"))
    await env.wait_for_condition(ZONES, "zone", "Accepted", "False", "DeniedByPolicy")
    await env.wait_for_condition(RECORD_SETS, "www", "Accepted", "False", "ZoneNotAccepted")
    assert env.zones == []
    await env.delete(RECORD_SETS, "www")
    await env.wait_for_deletion(RECORD_SETS, "www")
    await env.delete(ZONES, "zone")
    await env.wait_for_deletion(ZONES, "zone")


@pytest.mark.slow
async def test_allow_policy_permits_duplicate_zone_name(env: Harness) -> None:
    foreign_zone(env.aws)
    await env.set_up(parameters={"sameNameZonePolicy": "Allow"})
    assert len(env.zones) == 2


@pytest.mark.slow
async def test_private_and_similarly_named_zones_do_not_conflict(env: Harness) -> None:
    foreign_zone(env.aws, private=True)
    foreign_zone(env.aws, f"sub.{DOMAIN}")
    foreign_zone(env.aws, f"x{DOMAIN}")
    await env.set_up()
    assert len(env.zones) == 4


@pytest.mark.slow
async def test_adoption_requires_public_zone_and_adds_tags(env: Harness) -> None:
    private, public = foreign_zone(env.aws, private=True), foreign_zone(env.aws)
    await env.apply(identity(), zone_class(), zone(adopt=private.id))
    await env.wait_for_condition(ZONES, "zone", "Programmed", "False", "ExternalResourceMismatch")
    await env.apply(zone(adopt=public.id))
    await env.wait_until_programmed(ZONES, "zone")
    assert (public.tags["appthrust.io/managed-by"], private.tags) == ("dns-api", {})


@pytest.mark.slow
async def test_unowned_records_block_hosted_zone_deletion(env: Harness) -> None:
    await env.set_up(parameters={"zoneDeletionPolicy": "Delete"})
    created = env.zone
    created.apply([("CREATE", api_record_set(f"mine.{DOMAIN}.", "A", "198.51.100.1"))])
    await env.delete(ZONES, "zone")

    await env.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderConflict")
    assert env.zones == [created]
    created.apply([("DELETE", env.records()[f"mine.{DOMAIN}.", "A"])])
    await env.request_reconcile("again")
    await env.wait_for_deletion(ZONES, "zone")
    assert env.zones == []


@pytest.mark.slow
async def test_status_loss_requires_explicit_adoption(env: Harness) -> None:
    await env.set_up(a("www"))
    created = env.zone
    await env.stop_manager()
    await env.client.patch_merge(ZONE_UNITS, {"status": None}, name="zone", namespace=TEAM, subresource="status")
    before = env.aws.count()
    await env.start_manager()
    await env.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderConflict")
    assert env.aws.count() == before
    await env.apply(zone(adopt=created.id))
    await env.wait_until_programmed(ZONES, "zone")
    await env.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderConflict")
    await env.apply(a("www", adoption={"enabled": True}))
    await env.wait_until_programmed(RECORD_SETS, "www")
    assert env.aws.count() == before, "adoption must not write"


@pytest.mark.slow
async def test_status_loss_does_not_create_duplicate_zone(env: Harness) -> None:
    await env.set_up(parameters={"sameNameZonePolicy": "Allow"})
    created = env.zone
    await env.stop_manager()
    await env.client.patch_merge(ZONE_UNITS, {"status": None}, name="zone", namespace=TEAM, subresource="status")
    await env.start_manager()
    found = await env.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderConflict")
    assert created.id in found["message"]
    assert env.zones == [created]


@pytest.mark.parametrize(
    "fault_kind",
    [
        FaultKind.CUT_AFTER,
        pytest.param(FaultKind.HALF_ANSWER, marks=pytest.mark.slow),
        pytest.param(FaultKind.CUT_BEFORE, marks=pytest.mark.slow),
    ],
)
@pytest.mark.slow
async def test_created_zone_is_recovered_after_lost_response(env: Harness, fault_kind: FaultKind) -> None:
    env.aws.faults.inject(Fault(fault_kind, "CreateHostedZone"))
    await env.set_up(a("www"))
    assert len(env.zones) == 1
    unit = await env.get(ZONE_UNITS, "zone")
    assert unit["status"]["provider"]["state"]["callerReference"] == env.zone.reference
    zone_status = (await env.get(ZONES, "zone"))["status"]
    assert env.zone.reference not in repr(zone_status)


@pytest.mark.slow
async def test_externally_deleted_hosted_zone_is_recreated(env: Harness) -> None:
    await env.set_up(a("www"))
    first = env.zone
    with env.aws.lock:
        del env.aws.route53.zones[first.id]
    await env.request_reconcile("lost")

    async def is_recreated() -> bool:
        zones = env.zones
        return bool(len(zones) == 1 and zones[0].id != first.id and env.records())

    await wait_until(is_recreated, "a new hosted zone")
    await env.wait_until_programmed(RECORD_SETS, "www")


@pytest.mark.slow
async def test_deletion_completes_when_adopted_zone_is_missing(env: Harness) -> None:
    other = foreign_zone(env.aws)
    await env.apply(identity(), zone_class(zoneDeletionPolicy="Delete"), zone(adopt=other.id), a("www"))
    await env.wait_until_programmed(RECORD_SETS, "www")
    with env.aws.lock:
        del env.aws.route53.zones[other.id]
    await env.request_reconcile("gone")
    await env.wait_for_condition(ZONES, "zone", "Programmed", "False", "ExternalResourceNotFound")
    await env.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderChangeDeferred")
    await env.delete(RECORD_SETS, "www")
    await env.wait_for_deletion(RECORD_SETS, "www")
    await env.delete(ZONES, "zone")
    await env.wait_for_deletion(ZONES, "zone")
    assert env.zones == []


@pytest.mark.slow
async def test_zone_deletion_waits_when_identity_is_for_another_account(env: Harness) -> None:
    await env.set_up(parameters={"zoneDeletionPolicy": "Delete"})
    created = env.zone
    env.aws.identities.add_role(ROLE)
    await env.apply(identity(accountID=OTHER_ACCOUNT, assumeRoleChain=[{"roleARN": ROLE}]))
    await env.wait_for_condition(ZONES, "zone", "Programmed", "False", "ExternalResourceMismatch")
    await env.delete(ZONES, "zone")

    async def is_reported() -> bool:
        unit = await env.get(ZONE_UNITS, "zone")
        reasons = {each["reason"] for each in unit["status"]["zone"]["conditions"]}
        return bool(unit["metadata"].get("deletionTimestamp") and "ExternalResourceMismatch" in reasons)

    await wait_until(is_reported, "the ZoneUnit to report the account mismatch")
    assert env.zones == [created]
    await env.client.apply(
        ROUTE53_IDENTITIES,
        {**identity(), "metadata": {"namespace": TEAM, "name": "identity"}},
        manager="test",
        force=True,
    )
    await env.wait_for_deletion(ZONES, "zone")
    assert env.zones == []


@pytest.mark.slow
async def test_created_zone_is_recovered_when_listing_lags(env: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    """Hide the new zone from listings until a second CreateHostedZone returns HostedZoneAlreadyExists."""
    listed = env.aws.route53.list_hosted_zones_by_name
    list_calls = 0

    def late(account: str, query: dict[str, str]) -> dict[str, object]:
        nonlocal list_calls
        list_calls += 1
        answer = listed(account, query)
        return {**answer, "HostedZones": []} if list_calls <= 2 else answer

    monkeypatch.setattr(env.aws.route53, "list_hosted_zones_by_name", late)
    env.aws.faults.inject(Fault(FaultKind.CUT_AFTER, "CreateHostedZone"))
    await env.set_up(a("www"))
    assert len(env.zones) == 1


@pytest.mark.slow
async def test_retain_policy_finalizes_without_identity(env: Harness) -> None:
    await env.set_up()
    await env.stop_manager()
    await env.delete(ROUTE53_IDENTITIES, "identity")
    await env.start_manager()
    await env.delete(ZONES, "zone")
    await env.wait_for_deletion(ZONES, "zone")
    await env.wait_for_event("zone", "ExternalResourceRetained")
    assert len(env.zones) == 1


@pytest.mark.slow
async def test_record_set_condition_hides_identity_details(env: Harness) -> None:
    env.aws.identities.add_role(ROLE)
    await env.apply(identity(accountID=OTHER_ACCOUNT, assumeRoleChain=[{"roleARN": ROLE}]), zone_class(), zone())
    await env.wait_until_programmed(ZONES, "zone")
    with env.aws.faults.persistent(FaultKind.DENIED):
        await env.apply(a("www"))
        found = await env.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderIdentityNotReady")
        assert "assumeRoleChain" not in found["message"]
        assert "role" not in found["message"]
    await env.wait_until_programmed(RECORD_SETS, "www")


@pytest.mark.slow
async def test_hosted_zone_is_kept_when_adoption_never_completed(env: Harness) -> None:
    other = foreign_zone(env.aws)
    await env.apply(identity(accountID="222222222222"), zone_class(zoneDeletionPolicy="Delete"), zone(adopt=other.id))
    await env.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderIdentityNotReady")
    await env.delete(ZONES, "zone")

    async def provider_sees_deletion() -> bool:
        unit = await env.find(ZONE_UNITS, "zone")
        return unit is None or "deletionTimestamp" in unit["metadata"]

    # Until then, a ready identity would let the adoption complete.
    await wait_until(provider_sees_deletion, "the deletion to reach the ZoneUnit")
    await env.apply(identity())
    await env.wait_for_deletion(ZONES, "zone")
    assert env.zones == [other]


@pytest.mark.slow
async def test_zone_waits_for_ready_identity(env: Harness) -> None:
    await env.apply(zone_class(), zone(), a("www"))
    await env.wait_for_condition(ZONE_CLASSES, "class", "Accepted", "Unknown", "IdentityNotResolved")
    await env.apply(identity(accountID="222222222222"))
    await env.wait_for_condition(ZONE_CLASSES, "class", "Accepted", "True", "Accepted")
    found = await env.wait_for_condition(ZONES, "zone", "Programmed", "False", "ProviderIdentityNotReady")
    assert "222222222222" not in found["message"]
    await env.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderIdentityNotReady")
    await env.apply(identity())
    await env.wait_until_programmed(RECORD_SETS, "www")


@pytest.mark.parametrize("policy", ["Delete", "Retain"])
@pytest.mark.slow
async def test_zone_is_finalized_when_deleted_with_class_and_identity(env: Harness, policy: str) -> None:
    await env.set_up(a("www"), parameters={"zoneDeletionPolicy": policy})
    created = env.zone
    for ref, name in ((ZONE_CLASSES, "class"), (ROUTE53_IDENTITIES, "identity"), (ZONES, "zone"), (RECORD_SETS, "www")):
        await env.delete(ref, name)
    await env.wait_for_deletion(RECORD_SETS, "www")
    await env.wait_for_deletion(ZONES, "zone")
    assert env.records(created) == {}
    assert env.zones == ([] if policy == "Delete" else [created])


@pytest.mark.slow
async def test_saved_policy_applies_after_restart_without_zone_class(env: Harness) -> None:
    await env.set_up(parameters={"zoneDeletionPolicy": "Delete"})
    await env.stop_manager()
    await env.delete(ZONE_CLASSES, "class")
    await env.delete(ZONES, "zone")
    await env.start_manager()
    await env.wait_for_deletion(ZONES, "zone")
    assert env.zones == []


@pytest.mark.slow
async def test_invalid_identity_pauses_zone(env: Harness) -> None:
    await env.set_up(a("www"))
    writes = env.aws.count()
    await env.apply(identity(region="mars-north-1"))
    await env.wait_for_condition(ZONE_CLASSES, "class", "Accepted", "False", "InvalidIdentityRef")

    async def is_reported() -> bool:
        unit = await env.get(ZONE_UNITS, "zone")
        results = [unit["status"]["zone"], *unit["status"]["recordSets"]]
        found = {each["reason"] for result in results for each in result["conditions"] if each["type"] == "Accepted"}
        return found == {"InvalidIdentityRef"}

    await wait_until(is_reported, "the ZoneUnit to report InvalidIdentityRef")
    await env.apply(a("www", "192.0.2.99"))
    await env.wait_for_condition(ZONES, "zone", "Accepted", "False", "ZoneClassNotAccepted")
    assert env.aws.count() == writes
    await env.apply(identity())
    await env.wait_until_programmed(ZONES, "zone")
    await env.wait_until_programmed(RECORD_SETS, "www")


@pytest.mark.slow
async def test_deleted_identity_leaves_hosted_zone_unchanged(env: Harness) -> None:
    await env.set_up(a("www"))
    calls = len(env.aws.calls)
    await env.delete(ROUTE53_IDENTITIES, "identity")
    await env.wait_for_condition(ZONE_CLASSES, "class", "Accepted", "Unknown", "IdentityNotResolved")

    async def is_reported() -> bool:
        unit = await env.get(ZONE_UNITS, "zone")
        conditions = {each["type"]: each for each in unit["status"]["zone"]["conditions"]}
        return bool(conditions["Accepted"]["reason"] == "IdentityNotResolved")

    await wait_until(is_reported, "the ZoneUnit to report IdentityNotResolved")
    assert len(env.aws.calls) == calls
    assert env.records()
    await env.apply(identity())
    await env.wait_until_programmed(ZONES, "zone")


@pytest.mark.slow
async def test_denied_write_affects_only_record_set_condition(env: Harness) -> None:
    await env.set_up()
    with env.aws.faults.persistent(FaultKind.DENIED, "ChangeResourceRecordSets"):
        await env.apply(a("www"))
        await env.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderAccessDenied")
        await env.wait_until_programmed(ZONES, "zone")
    await env.wait_until_programmed(RECORD_SETS, "www")


@pytest.mark.slow
async def test_adopted_shared_zone_keeps_the_tags_of_another_writer(env: Harness) -> None:
    shared = foreign_zone(env.aws)
    shared.tags["appthrust.io/zone-name"] = "other"
    ownership = {"mode": "Snapshot", "ownerID": "second"}
    await env.apply(identity(), zone_class(ownership=ownership, tags={"team": "a"}), zone(adopt=shared.id))
    await env.wait_until_programmed(ZONES, "zone")
    assert (shared.tags["appthrust.io/zone-name"], shared.tags["team"]) == ("other", "a")


@pytest.mark.slow
async def test_adopted_zone_that_cannot_be_tagged_is_still_managed(env: Harness) -> None:
    full = foreign_zone(env.aws)
    full.tags.update({f"key{number}": "" for number in range(50)})
    await env.apply(identity(), zone_class(), zone(adopt=full.id), a("www", "192.0.2.1", name="www"))
    await env.wait_until_programmed(RECORD_SETS, "www")
    await env.wait_for_event("zone", "Route53HostedZoneNotTagged")


@pytest.mark.slow
async def test_malformed_names_and_ids_are_rejected(env: Harness) -> None:
    await env.set_up()
    for target in ("https://lb.example.net/", "lb.example.net:443", "lb.example.net/path", "lb..example.net."):
        with pytest.raises(Invalid, match="dnsName"):
            await env.apply(alias("www", dns_name=target))
    patch = {"status": {"provider": {"data": {"hostedZoneID": "/hostedzone/Z1"}}}}
    with pytest.raises(Invalid, match="hostedZoneID"):
        await env.client.patch_merge(ZONES, patch, namespace=TEAM, name="zone", subresource="status")


@pytest.mark.slow
async def test_adoption_by_name_needs_exactly_one_zone_of_the_type(env: Harness) -> None:
    by_name = zone()
    by_name["spec"]["adoption"] = {"byName": True}
    foreign_zone(env.aws, private=True)
    await env.apply(identity(), zone_class(), by_name)
    await env.wait_for_condition(ZONES, "zone", "Programmed", "False", "ExternalResourceNotFound")

    wanted, other = foreign_zone(env.aws), foreign_zone(env.aws)
    await env.request_reconcile("two")
    await env.wait_for_condition(ZONES, "zone", "Programmed", "False", "ExternalResourceMismatch")
    del env.aws.route53.zones[other.id]
    await env.request_reconcile("one")
    await env.wait_until_programmed(ZONES, "zone")
    assert (await env.get(ZONES, "zone"))["status"]["provider"]["data"]["hostedZoneID"] == wanted.id

    successor = foreign_zone(env.aws)
    del env.aws.route53.zones[wanted.id]
    await env.request_reconcile("replaced")
    await env.wait_for_condition(ZONES, "zone", "Programmed", "False", "ExternalResourceNotFound")
    assert (successor.tags, len(env.zones)) == ({}, 2)


@pytest.mark.slow
@pytest.mark.parametrize("adoption", [{}, {"byName": False}, {"byName": True, "hostedZoneId": "Z1"}])
async def test_adoption_has_exactly_one_field(env: Harness, adoption: dict[str, object]) -> None:
    invalid = zone()
    invalid["spec"]["adoption"] = adoption
    await env.apply(identity(), zone_class())
    with pytest.raises(Invalid, match="adoption"):
        await env.apply(invalid)


@pytest.mark.slow
async def test_go_zone_that_was_adopted_by_name_keeps_its_hosted_zone(env: Harness) -> None:
    by_name, adopted = zone(), foreign_zone(env.aws)
    by_name["spec"]["adoption"] = {"byName": True}
    await env.apply(identity(), zone_class(), by_name, a("www", "192.0.2.1", name="www"))
    await env.wait_until_programmed(RECORD_SETS, "www")
    await env.stop_manager()
    patch = [{"op": "add", "path": "/status/provider", "value": {"state": {"hostedZoneID": adopted.id}}}]
    await env.client.patch_json(ZONE_UNITS, patch, namespace=TEAM, name="zone", subresource="status")
    foreign_zone(env.aws)

    await env.start_manager()
    await env.apply(a("www", "192.0.2.2", name="www"))
    await env.wait_until_programmed(RECORD_SETS, "www")

    assert (f"www.{DOMAIN}", "A", 60, "192.0.2.2") in route53_answers(adopted)


@pytest.mark.slow
async def test_objects_of_the_go_implementation_are_taken_over(env: Harness) -> None:
    owners = {"live": "*", "terminating": "old"}
    records = [a(owner, "192.0.2.1", name=name) for name, owner in owners.items()]
    await env.set_up(*records, parameters={"zoneDeletionPolicy": "Delete"})
    await env.stop_manager()
    status = (await env.get(ZONE_UNITS, "zone"))["status"]
    status["provider"] = {"state": {"hostedZoneID": env.zone.id, "callerReference": "dns-api:uid"}}
    for entry in status["recordSets"]:
        name = f"{owners[entry['recordSetName']]}.{DOMAIN}."
        entry["provider"] = {"state": {"hostedZoneID": env.zone.id, "recordName": name, "recordType": "A"}}
    patch = [{"op": "add", "path": "/status", "value": status}]
    await env.client.patch_json(ZONE_UNITS, patch, namespace=TEAM, name="zone", subresource="status")
    await env.client.patch_merge(ZONE_UNITS, {"spec": {"zone": {"controllerName": None}}}, namespace=TEAM, name="zone")
    for ref, name in ((ZONES, "zone"), (ZONE_UNITS, "zone"), *((RECORD_SETS, each) for each in owners)):
        core = f"dns.appthrust.io/{ref.kind.lower()}-finalizer"
        metadata = {"finalizers": [core] if ref is ZONES else [core, f"route53.{core}"]}
        await env.client.patch_merge(ref, {"metadata": metadata}, namespace=TEAM, name=name)
    await env.delete(RECORD_SETS, "terminating")

    await env.start_manager()
    await env.apply(a("*", "192.0.2.2", name="live"))
    await env.wait_until_programmed(RECORD_SETS, "live")
    await env.wait_for_deletion(RECORD_SETS, "terminating")
    assert [each["ResourceRecords"] for each in env.records().values()] == [[{"Value": "192.0.2.2"}]]
    for ref, name in ((RECORD_SETS, "live"), (ZONES, "zone")):
        await env.delete(ref, name)
        await env.wait_for_deletion(ref, name)
    assert not env.zones
