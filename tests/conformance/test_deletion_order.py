"""Deleting a ZoneClass, identity or Secret before its Zone either finishes or names the missing object."""

import re
from collections.abc import Iterator
from contextlib import nullcontext
from itertools import product

import pytest

from controllers.api.group import CONFIRM_CHANGE
from lib.kube.errors import Invalid
from tests.conformance.drivers import Object, rrset
from tests.conformance.harness import CLOUDS, PLATFORM, Harness, start_harness
from tests.conformance.scenario import Scenario
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.route53 import harness as route53
from tests.support.installation import current_condition

pytestmark = pytest.mark.slow

ADDRESS = "192.0.2.1"


@pytest.fixture(scope="module")
def harness(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Harness]:
    with start_harness(tmp_path_factory.mktemp("api")) as harness:
        yield harness


def create_dependencies(case: Scenario, policy: str, **parameters: object) -> dict[str, Object]:
    """Apply a ZoneClass, identity and, if needed, Secret that only this Zone uses."""
    metadata = {"namespace": PLATFORM, "name": case.domain}
    found = {"class": case.use_class(policy, **parameters), "identity": {**route53.identity(), "metadata": metadata}}
    found["class"]["spec"]["identityRef"] = {"name": case.domain}
    if case.driver.name == "cloudflare":
        found["identity"] = {**cloudflare.identity(), "metadata": metadata}
        found["identity"]["spec"]["accessToken"]["secretRef"]["name"] = case.domain
        found["secret"] = {**cloudflare.secret(), "metadata": metadata}
    case.harness.apply(*reversed(found.values()))
    return found


def orders() -> Iterator[tuple[str, ...]]:
    firsts = ("class", "identity", "secret")
    for values in product(CLOUDS, firsts, ("delete", "retain"), ("records", "empty"), ("restart", "running")):
        if values[:2] != ("route53", "secret"):
            yield values


@pytest.mark.parametrize(("provider", "first", "policy", "content", "manager"), list(orders()))
def test_deletion_finishes_or_names_the_missing_object(
    harness: Harness, provider: str, first: str, policy: str, content: str, manager: str
) -> None:
    case = Scenario(harness, harness.drivers[provider])
    dependencies = create_dependencies(case, policy)
    record_sets = [case.a("www", ADDRESS)] if content == "records" else []
    case.publish(case.zone, *record_sets)
    missing = dependencies[first]

    with harness.manager_stopped() if manager == "restart" else nullcontext():
        harness.delete(missing)
    if first == "secret":
        case.expect(dependencies["identity"], "False/SecretNotFound", condition="Ready")
    harness.delete(case.zone, *record_sets)

    needs_credentials = policy == "delete" or bool(record_sets)
    has_credentials = first == "class" or (first == "identity" and manager == "running")
    if needs_credentials and not has_credentials:
        waiting = record_sets[0] if record_sets else case.zone
        expected = f"{missing['kind']} {PLATFORM}/{case.domain} does not exist"
        for _ in harness.poll(lambda: case.get(waiting)["status"]):
            condition = current_condition(case.get(waiting), "Programmed")
            if condition is not None and expected in condition["message"]:
                break
        assert case.driver.has_zone(case.domain)
        assert bool(case.lookup("www")) == bool(record_sets)
        harness.apply(missing)
    case.remove(case.zone, *record_sets)
    assert case.driver.has_zone(case.domain) == (policy == "retain")
    assert not case.lookup("www")
    harness.delete(*dependencies.values())


@pytest.mark.parametrize("provider", CLOUDS)
def test_retained_records_are_updated_and_outlast_all_manifests(harness: Harness, provider: str) -> None:
    case = Scenario(harness, harness.drivers[provider])
    dependencies = create_dependencies(case, "retain", recordDeletionPolicy="Retain")
    www = case.a("www", ADDRESS)
    case.publish(case.zone, case.a("www", "192.0.2.9", "192.0.2.8"))
    case.publish(www)
    with harness.manager_stopped():
        harness.delete(*dependencies.values())
    case.remove(case.zone, www)
    assert case.lookup("www") == rrset("A", ADDRESS)
    case.expect_event(www, "ExternalResourceRetained")


@pytest.mark.parametrize("provider", CLOUDS)
def test_records_cannot_be_retained_in_a_zone_that_is_deleted(harness: Harness, provider: str) -> None:
    zone_class = Scenario(harness, harness.drivers[provider]).use_class("delete", recordDeletionPolicy="Retain")
    with pytest.raises(Invalid, match="recordDeletionPolicy"):
        harness.apply(zone_class)


@pytest.mark.parametrize("provider", CLOUDS)
def test_protected_records_outlast_the_deletion_of_all_manifests(harness: Harness, provider: str) -> None:
    """Deleting a namespace deletes the Zone and its RecordSets together."""
    case = Scenario(harness, harness.drivers[provider])
    protected = case.use_class("retain")
    protected["spec"]["deletionProtection"] = True
    www = case.a("www", ADDRESS)
    harness.apply(protected)
    case.publish(case.zone, www)

    harness.delete(case.zone, www)
    for _ in harness.poll(lambda: case.get(case.zone)["status"]):
        if found := re.search(rf"{CONFIRM_CHANGE}: (\w+)", str(case.get(case.zone)["status"])):
            break
    harness.wait_until_idle()
    assert case.lookup("www")

    assert found
    case.zone["metadata"]["annotations"] = {CONFIRM_CHANGE: found[1]}
    harness.apply(case.zone)
    case.remove(case.zone, www)
    assert not case.lookup("www")
