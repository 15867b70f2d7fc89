"""Adoption and hand-written controller objects cannot take over another Zone's data."""

from collections.abc import Iterator

import pytest

from lib.kube.errors import Forbidden, Invalid, RetryableError
from tests.conformance.harness import (
    CLOUDS,
    INTRUDER,
    OWNER,
    Harness,
    Object,
    forged,
    grant,
    record_set,
    start_harness,
    zone,
)
from tests.server import hosted_api

pytestmark = pytest.mark.slow

GOOD, EVIL = "192.0.2.20", "203.0.113.66"


@pytest.fixture(scope="module")
def harness(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Harness]:
    """Start one installation for the module. Tests use separate domains to avoid interfering."""
    with start_harness(tmp_path_factory.mktemp("api")) as harness:
        yield harness


def publish_owner(harness: Harness, provider: str, grants: list[Object] | None = None) -> tuple[str, Object, Object]:
    domain = harness.new_domain()
    owner = zone(OWNER, provider, domain, "retain", allowedRecordSets=grants)
    api = record_set(OWNER, owner, "api", "A", GOOD)
    harness.publish(owner, api)
    return domain, owner, api


def addresses(harness: Harness, provider: str, name: str) -> set[str]:
    harness.wait_until_idle()
    return {value for _, rdtype, value in harness.resolve(provider, name) if rdtype == "A"}


@pytest.mark.parametrize("provider", CLOUDS)
@pytest.mark.parametrize("namespace", [INTRUDER, OWNER])
def test_second_zone_cannot_adopt_or_delete_a_managed_zone(harness: Harness, provider: str, namespace: str) -> None:
    domain, owner, api = publish_owner(harness, provider)
    second = zone(namespace, provider, domain, adoption=harness.adoption_of(owner))
    added = record_set(namespace, second, "new", "A", EVIL)
    adopted = record_set(namespace, second, "api", "A", GOOD, harness.adoption_of(api))

    harness.apply(second, added, adopted)
    if namespace == OWNER:
        harness.wait(second, "ProviderConflict")
        harness.restart_manager()
    assert addresses(harness, provider, f"new.{domain}") == set()
    assert "Programmed" not in {harness.reason(each) for each in (second, added, adopted)}

    harness.delete(added, adopted, second)
    harness.wait_until_deleted(second)
    assert addresses(harness, provider, f"api.{domain}") == {GOOD}
    harness.publish(record_set(OWNER, owner, "api", "A", "192.0.2.21"))


@pytest.mark.parametrize("provider", CLOUDS)
def test_rejected_zone_does_not_delete_a_zone_that_its_owner_retained(harness: Harness, provider: str) -> None:
    domain = harness.new_domain()
    owner = zone(OWNER, provider, domain, "retain")
    harness.publish(owner)
    second = zone(OWNER, provider, domain, adoption=harness.adoption_of(owner))
    harness.apply(second)
    harness.wait(second, "ProviderConflict")

    for each in (owner, second):
        harness.delete(each)
        harness.wait_until_deleted(each)

    assert (domain, "SOA", "") in harness.resolve(provider, domain)


@pytest.mark.parametrize("provider", CLOUDS)
def test_exactly_one_of_two_concurrent_adoptions_succeeds(harness: Harness, provider: str) -> None:
    domain = harness.new_domain()
    previous = zone(OWNER, provider, domain, "retain")
    harness.publish(previous)
    adopters = [
        zone(OWNER, provider, domain, each, adoption=harness.adoption_of(previous)) for each in ("delete", "retain")
    ]
    harness.delete(previous)
    harness.wait_until_deleted(previous)

    harness.apply(*adopters)
    harness.wait_until_idle()

    assert {harness.reason(each) for each in adopters} == {"Programmed", "ProviderConflict"}


@pytest.mark.parametrize("provider", CLOUDS)
def test_other_spellings_of_a_zone_id_are_rejected(harness: Harness, provider: str) -> None:
    domain, owner, _ = publish_owner(harness, provider)
    ((field, zone_id),) = (harness.adoption_of(owner) or {}).items()
    for spelling in (zone_id.swapcase(), f"/hostedzone/{zone_id}", f"{zone_id}/", f" {zone_id}", f"{zone_id}\n"):
        with pytest.raises(Invalid, match=field):
            harness.apply(zone(OWNER, provider, domain, adoption={field: spelling}))


@pytest.mark.parametrize("provider", CLOUDS)
def test_record_set_cannot_adopt_another_namespaces_records(harness: Harness, provider: str) -> None:
    domain, owner, api = publish_owner(harness, provider, grant("api|other", "A"))
    adopters = [record_set(INTRUDER, owner, name, "A", GOOD, harness.adoption_of(api)) for name in ("api", "other")]

    harness.apply(*adopters)
    harness.wait_until_idle()
    for each in adopters:
        assert harness.reason(each) != "Programmed"
        harness.delete(each)
        harness.wait_until_deleted(each)

    assert addresses(harness, provider, f"api.{domain}") == {GOOD}


def test_forged_hosted_zone_is_rejected(harness: Harness) -> None:
    domain, _, _ = publish_owner(harness, "hosted")
    child, own = (zone(INTRUDER, "hosted", each) for each in (f"api.{domain}", harness.new_domain()))
    forgery = forged("HostedZone", child, EVIL)
    harness.publish(own)

    with pytest.raises(Forbidden, match="requires an accepted Zone"):
        harness.apply(forgery)
    with pytest.raises(Forbidden, match="requires an accepted Zone"):
        harness.apply({**forgery, "metadata": own["metadata"]})
    harness.apply(child)
    harness.wait(child, "DeniedByPolicy", "Accepted")
    with pytest.raises(RetryableError, match="requires an accepted Zone"):
        harness.apply(forgery)

    assert addresses(harness, "hosted", f"api.{domain}") == {GOOD}


def test_forged_page_is_not_served(harness: Harness) -> None:
    domain, owner, _ = publish_owner(harness, "hosted")
    _, (page,) = hosted_api.paged_manifest(owner["metadata"]["name"], hosted_api.a("api", EVIL), count=1)

    for namespace in (INTRUDER, OWNER):
        harness.apply({**page, "metadata": {"namespace": namespace, "name": page["metadata"]["name"]}})

    assert addresses(harness, "hosted", f"api.{domain}") == {GOOD}


def test_zone_unit_without_a_zone_is_not_served(harness: Harness) -> None:
    domain, _, _ = publish_owner(harness, "hosted")

    harness.apply(forged("ZoneUnit", zone(INTRUDER, "hosted", f"api.{domain}"), EVIL))

    assert addresses(harness, "hosted", f"api.{domain}") == {GOOD}
