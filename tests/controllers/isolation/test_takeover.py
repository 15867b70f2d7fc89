"""Adoption and hand-written controller objects cannot take over another Zone's data."""

from __future__ import annotations

import pytest

from kube.errors import Forbidden, Invalid, RetryableError
from tests.conformance.harness import (
    CLOUDS,
    INTRUDER,
    OWNER,
    Harness,
    Object,
    forged,
    grant,
    record_set,
    zone,
)
from tests.server import hosted_api

GOOD, EVIL = "192.0.2.20", "203.0.113.66"


def publish_owner(world: Harness, provider: str, grants: list[Object] | None = None) -> tuple[str, Object, Object]:
    domain = world.new_domain()
    owner = zone(OWNER, provider, domain, "retain", allowedRecordSets=grants)
    api = record_set(OWNER, owner, "api", "A", GOOD)
    world.publish(owner, api)
    return domain, owner, api


def addresses(world: Harness, provider: str, name: str) -> set[str]:
    world.wait_until_idle()
    return {value for _, rdtype, value in world.resolve(provider, name) if rdtype == "A"}


@pytest.mark.parametrize("provider", CLOUDS)
@pytest.mark.parametrize("namespace", [INTRUDER, OWNER])
def test_second_zone_cannot_adopt_or_delete_a_managed_zone(world: Harness, provider: str, namespace: str) -> None:
    domain, owner, api = publish_owner(world, provider)
    second = zone(namespace, provider, domain, adoption=world.adoption_of(owner))
    added = record_set(namespace, second, "new", "A", EVIL)
    adopted = record_set(namespace, second, "api", "A", GOOD, world.adoption_of(api))

    world.apply(second, added, adopted)
    if namespace == OWNER:
        world.wait(second, "ProviderConflict")
        world.restart_manager()
    assert addresses(world, provider, f"new.{domain}") == set()
    assert "Programmed" not in {world.reason(each) for each in (second, added, adopted)}

    world.delete(added, adopted, second)
    world.wait_until_deleted(second)
    assert addresses(world, provider, f"api.{domain}") == {GOOD}
    world.publish(record_set(OWNER, owner, "api", "A", "192.0.2.21"))


@pytest.mark.parametrize("provider", CLOUDS)
def test_rejected_zone_does_not_delete_a_zone_that_its_owner_retained(world: Harness, provider: str) -> None:
    domain = world.new_domain()
    owner = zone(OWNER, provider, domain, "retain")
    world.publish(owner)
    second = zone(OWNER, provider, domain, adoption=world.adoption_of(owner))
    world.apply(second)
    world.wait(second, "ProviderConflict")

    for each in (owner, second):
        world.delete(each)
        world.wait_until_deleted(each)

    assert (domain, "SOA", "") in world.resolve(provider, domain)


@pytest.mark.parametrize("provider", CLOUDS)
def test_exactly_one_of_two_concurrent_adoptions_succeeds(world: Harness, provider: str) -> None:
    domain = world.new_domain()
    previous = zone(OWNER, provider, domain, "retain")
    world.publish(previous)
    adopters = [
        zone(OWNER, provider, domain, each, adoption=world.adoption_of(previous)) for each in ("delete", "retain")
    ]
    world.delete(previous)
    world.wait_until_deleted(previous)

    world.apply(*adopters)
    world.wait_until_idle()

    assert {world.reason(each) for each in adopters} == {"Programmed", "ProviderConflict"}


@pytest.mark.parametrize("provider", CLOUDS)
def test_other_spellings_of_a_zone_id_are_rejected(world: Harness, provider: str) -> None:
    domain, owner, _ = publish_owner(world, provider)
    ((field, zone_id),) = (world.adoption_of(owner) or {}).items()
    for spelling in (zone_id.swapcase(), f"/hostedzone/{zone_id}", f"{zone_id}/", f" {zone_id}", f"{zone_id}\n"):
        with pytest.raises(Invalid, match=field):
            world.apply(zone(OWNER, provider, domain, adoption={field: spelling}))


@pytest.mark.parametrize("provider", CLOUDS)
def test_record_set_cannot_adopt_another_namespaces_records(world: Harness, provider: str) -> None:
    domain, owner, api = publish_owner(world, provider, grant("api|other", "A"))
    adopters = [record_set(INTRUDER, owner, name, "A", GOOD, world.adoption_of(api)) for name in ("api", "other")]

    world.apply(*adopters)
    world.wait_until_idle()
    for each in adopters:
        assert world.reason(each) != "Programmed"
        world.delete(each)
        world.wait_until_deleted(each)

    assert addresses(world, provider, f"api.{domain}") == {GOOD}


def test_forged_hosted_zone_is_rejected(world: Harness) -> None:
    domain, _, _ = publish_owner(world, "hosted")
    child, own = (zone(INTRUDER, "hosted", each) for each in (f"api.{domain}", world.new_domain()))
    forgery = forged("HostedZone", child, EVIL)
    world.publish(own)

    with pytest.raises(Forbidden, match="requires an accepted Zone"):
        world.apply(forgery)
    with pytest.raises(Forbidden, match="requires an accepted Zone"):
        world.apply({**forgery, "metadata": own["metadata"]})
    world.apply(child)
    world.wait(child, "DeniedByPolicy", "Accepted")
    with pytest.raises(RetryableError, match="requires an accepted Zone"):
        world.apply(forgery)

    assert addresses(world, "hosted", f"api.{domain}") == {GOOD}


def test_forged_page_is_not_served(world: Harness) -> None:
    domain, owner, _ = publish_owner(world, "hosted")
    _, (page,) = hosted_api.paged_manifest(owner["metadata"]["name"], hosted_api.a("api", EVIL), count=1)

    for namespace in (INTRUDER, OWNER):
        world.apply({**page, "metadata": {"namespace": namespace, "name": page["metadata"]["name"]}})

    assert addresses(world, "hosted", f"api.{domain}") == {GOOD}


def test_zone_unit_without_a_zone_is_not_served(world: Harness) -> None:
    domain, _, _ = publish_owner(world, "hosted")

    world.apply(forged("ZoneUnit", zone(INTRUDER, "hosted", f"api.{domain}"), EVIL))

    assert addresses(world, "hosted", f"api.{domain}") == {GOOD}
