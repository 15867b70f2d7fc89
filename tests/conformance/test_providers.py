"""The provider contract, checked through the Kubernetes API and each provider's backend.

A new provider needs a driver (see `drivers.py`), listed in `harness.py`. A new record type needs an entry in `contract.SAMPLES`.
Select one provider with `-k`, for example `pytest tests/conformance -m '' -k route53`. `-m ''` includes the slow tests.
"""

from collections.abc import Iterator
from typing import Any

import pytest

from controllers.api.group import CORE_FINALIZER, KEEP_RECORDS, PROVIDERS
from controllers.core.zoneunit.writer import ZoneUnitWriter
from controllers.providers.route53.client import Route53Api
from lib.kube.errors import Conflict, Invalid
from lib.zonemodel.name import Fqdn
from ownership.entry import build_entry
from ownership.member import Member, MemberType
from ownership.naming import OwnerID
from tests.conformance.contract import (
    FOREIGN,
    NEW,
    OLD,
    all_except,
    atomic,
    contender,
    served,
    shared_zones,
    test_class_of_another_controller_is_ignored,
    test_cname_replaces_addresses_only_once_it_resolves,
    test_conditions_and_finalizers,
    test_conflicting_record_set_takes_over_after_the_first_is_deleted,
    test_drift_is_corrected,
    test_every_advertised_type_is_created_updated_and_deleted,
    test_foreign_records_at_other_names_are_preserved,
    test_foreign_records_at_the_same_name_are_a_conflict,
    test_outage_is_reported_and_changes_resume_afterwards,
    test_records_are_adopted_only_if_they_match,
    test_restart_writes_nothing_and_applies_missed_changes,
    test_retain_policy_applies_after_the_class_is_deleted,
    test_ttl_change_is_applied,
    test_unusual_names_and_null_mx_converge,
)
from tests.conformance.drivers import CloudDriver, Route53Driver, SharedZoneDriver, rrset
from tests.conformance.harness import DRIVERS, EXISTING_ZONES, Harness, start_harness
from tests.conformance.scenario import Scenario
from tests.lib.zonemodel.samples import EXTENDED_SAMPLES

# These tests are defined in contract.py. Importing them makes pytest run them here, on every provider.
__all__ = [
    "test_class_of_another_controller_is_ignored",
    "test_cname_replaces_addresses_only_once_it_resolves",
    "test_conditions_and_finalizers",
    "test_conflicting_record_set_takes_over_after_the_first_is_deleted",
    "test_drift_is_corrected",
    "test_every_advertised_type_is_created_updated_and_deleted",
    "test_foreign_records_at_other_names_are_preserved",
    "test_foreign_records_at_the_same_name_are_a_conflict",
    "test_outage_is_reported_and_changes_resume_afterwards",
    "test_records_are_adopted_only_if_they_match",
    "test_restart_writes_nothing_and_applies_missed_changes",
    "test_retain_policy_applies_after_the_class_is_deleted",
    "test_ttl_change_is_applied",
    "test_unusual_names_and_null_mx_converge",
]


clouds = pytest.mark.parametrize("provider", [each.name for each in DRIVERS if issubclass(each, CloudDriver)])


@pytest.fixture(scope="module")
def harness(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Harness]:
    with start_harness(tmp_path_factory.mktemp("api")) as harness:
        yield harness


@pytest.fixture
def case(harness: Harness, provider: str) -> Iterator[Scenario]:
    case = Scenario(harness, harness.drivers[provider])
    yield case
    case.clean_up()


@pytest.fixture
def cloud(case: Scenario) -> CloudDriver:
    assert isinstance(case.driver, CloudDriver)
    return case.driver


@pytest.fixture
def shared(case: Scenario) -> SharedZoneDriver:
    assert isinstance(case.driver, SharedZoneDriver)
    return case.driver


def test_every_installed_provider_has_a_driver(harness: Harness) -> None:
    installed = {each["metadata"]["name"] for each in harness.list_objects(PROVIDERS)}
    assert installed == {f"{each.name}.dns.appthrust.io" for each in DRIVERS}


@all_except("cloudflare")  # It may split strings differently.
@pytest.mark.slow
def test_txt_rdata_keeps_string_boundaries_and_octets(case: Scenario) -> None:
    for text in (r'"txtvers=1" "path=/\255"', r'"txtvers=1path=" "/\255"'):
        case.publish(case.zone, case.record_set("sd", "TXT", {"rdata": [text]}))
        assert case.lookup("sd", "TXT") == rrset("TXT", text)


@pytest.mark.parametrize("provider", ["hosted"])
@pytest.mark.slow
def test_non_ascii_txt_value_is_served_as_utf8(case: Scenario) -> None:
    case.publish(case.zone, case.record_set("greeting", "TXT", {"values": ["grüezi"]}))
    assert case.lookup("greeting", "TXT") == rrset("TXT", r'"gr\195\188ezi"')


@pytest.mark.slow
@pytest.mark.parametrize("provider", ["route53"])
def test_zone_accepts_changes_while_earlier_ones_are_pending(
    harness: Harness, case: Scenario, monkeypatch: pytest.MonkeyPatch
) -> None:
    """In recordings of the real service, a zone took 36 changes in 33 seconds."""
    case.publish(case.zone)
    if isinstance(case.driver, Route53Driver):
        monkeypatch.setattr(case.driver._aws.route53, "pending_s", lambda: 3.0)
    change_ids: list[str] = []
    overlapping: list[str] = []
    submit_batch = Route53Api.submit_batch

    async def observe(api: Route53Api, zone_id: str, changes: Any) -> str:
        change_id = await submit_batch(api, zone_id, changes)
        if change_ids and await api.is_pending(change_ids[-1]):
            overlapping.append(change_id)
        change_ids.append(change_id)
        return change_id

    monkeypatch.setattr(Route53Api, "submit_batch", observe)
    edits = [case.a(f"host-{number % 3}", f"192.0.2.{number}") for number in range(1, 37)]
    for sent, manifest in enumerate(edits):
        harness.apply(manifest)
        for _ in harness.poll(lambda: f"only {len(change_ids)} changes were accepted"):
            if len(change_ids) > sent:
                break
    assert len(overlapping) > len(edits) / 2
    case.wait_until_programmed(*edits[-3:])
    assert case.lookup("host-0") == rrset("A", "192.0.2.36")


@clouds
def test_unsupported_type_error_names_the_type_and_provider(harness: Harness, case: Scenario, provider: str) -> None:
    with pytest.raises(Invalid, match=f"DNAME.*{provider}"):
        harness.apply(case.record_set("old", "DNAME", {"rdata": ["example.net."]}))
    if provider == "cloudflare":
        with pytest.raises(Invalid, match=r"cloudflare.*rdata for MX"):
            harness.apply(case.record_set("mail", "MX", {"rdata": ["10 example.net."]}))


@pytest.mark.slow
@shared_zones
def test_extended_types_are_updated_and_deleted_with_ownership(harness: Harness, case: Scenario) -> None:
    harness.apply(case.use_class(ownership={"mode": "Snapshot", "ownerID": "team"}))
    types = list(filter(case.driver.supports, ("SRV", "HTTPS", "NAPTR")))
    for step in (0, 1):
        manifests = [case.record_set("www", each, {"rdata": [EXTENDED_SAMPLES[each][step]]}) for each in types]
        case.publish(case.zone, *manifests)
        assert all(case.lookup("www", each) == rrset(each, EXTENDED_SAMPLES[each][step]) for each in types)
    case.remove(*manifests)
    assert not any(case.lookup("www", each) for each in types)


@pytest.mark.slow
@atomic
@pytest.mark.parametrize("mode", ["ownership", "lost request", "lost response"])
def test_name_exists_after_every_batch_of_a_replacement(
    harness: Harness, case: Scenario, shared: SharedZoneDriver, mode: str
) -> None:
    if mode == "ownership":
        harness.apply(case.use_class(ownership={"mode": "Snapshot", "ownerID": "team"}))
    current = contender(case, 0, OLD)
    case.publish(case.zone, current)
    history: list[list[str]] = []
    with pytest.MonkeyPatch.context() as patch:
        shared.intercept_batches(patch, FOREIGN, lambda: history.append(served(case)))
        for number, value in enumerate([OLD, NEW, "example.net", OLD], 1):
            previous, current = current, contender(case, number, value)
            harness.apply(current)
            if mode != "ownership":
                shared.disconnect_next_batch(applied=mode == "lost response")
            case.remove(previous)
            case.wait_until_programmed(current)
            assert served(case) == [value]
    assert {len(each) for each in history} == {1}
    case.remove(current)
    assert served(case) == [], "the last RecordSet must own its records"


@pytest.mark.slow
@atomic
@pytest.mark.parametrize(("value", "corrected"), [("example.net", True), (OLD, False)])
def test_rejected_replacement_keeps_the_old_records(
    harness: Harness, case: Scenario, shared: SharedZoneDriver, value: str, corrected: bool
) -> None:
    old, new = contender(case, 0, value), contender(case, 1, FOREIGN)
    case.publish(case.zone, old)
    history: list[list[str]] = []
    with pytest.MonkeyPatch.context() as patch:
        shared.intercept_batches(patch, FOREIGN, lambda: history.append(served(case)))
        harness.apply(new)
        harness.delete(old)
        case.expect(new, "False/ProviderInvalidRequest")
        case.publish(case.a("other", OLD))
        case.reconcile()
        case.expect(old, "False/ProviderChangeDeferred")
        assert new["metadata"]["name"] in str(case.get(old)["status"])
        assert {tuple(each) for each in history} == {(value,)}

        history.clear()
        if corrected:
            case.publish(contender(case, 1, NEW))
        else:
            case.remove(new)
        harness.wait_until_deleted(old)
        assert history == [[NEW] if corrected else []]


@pytest.mark.slow
@pytest.mark.parametrize("provider", ["hosted"])
@pytest.mark.parametrize("split", [False, True])
def test_replacement_survives_failed_zone_unit_writes(
    harness: Harness, case: Scenario, monkeypatch: pytest.MonkeyPatch, split: bool
) -> None:
    if split:
        monkeypatch.setattr("controllers.core.state.parts.MAX_PART_ITEMS", 1)
    old = case.a("www", OLD), case.record_set("www", "AAAA", {"addresses": ["2001:db8::1"]})
    with monkeypatch.context() as without_room:
        if split:
            without_room.setattr("controllers.core.state.parts.MAX_UNIT_BYTES", 0)
        case.publish(case.zone, *old)
    patch, marks = ZoneUnitWriter._patch, list[bool]()

    async def fail(self: ZoneUnitWriter, unit: Any, spec: Any, *, mark: bool = False) -> None:
        if any(item.cname and item.cname.target == "rejected.test" for item in spec.record_sets):
            raise Invalid("rejected")
        if marks == [True]:
            marks.append(mark)
            raise Conflict("interrupted")
        await patch(self, unit, spec, mark=mark)
        if any(item.deletion_requested for item in spec.record_sets):
            marks.append(mark)

    monkeypatch.setattr(ZoneUnitWriter, "_patch", fail)
    new = contender(case, 1, "rejected.test")
    harness.apply(new)
    harness.delete(*old)
    case.expect(new, "Unknown/ReconcileError", condition="Accepted")
    assert not marks, "no deletion may be requested"
    for each in old:
        case.expect(each, "Unknown/Reconciling", condition="Accepted")

    case.publish(contender(case, 1, "example.net"))
    case.remove(*old)
    assert marks[0] is split, "providers must wait for the second part"


@all_except("external", *EXISTING_ZONES)  # They never delete a zone.
@pytest.mark.slow
def test_delete_policy_deletes_the_zone(harness: Harness, case: Scenario) -> None:
    www = case.a("www", OLD)
    case.publish(case.zone, www)
    assert case.driver.has_zone(case.domain)
    assert set(case.get({**case.zone, "kind": "ZoneUnit"})["metadata"]["finalizers"]) > {CORE_FINALIZER}
    case.remove(case.zone, www)
    for _ in harness.poll(lambda: "the zone still exists"):
        if not case.driver.has_zone(case.domain):
            break
    case.expect_event(case.zone, "HostedZoneDeleted" if case.driver.name == "hosted" else "ExternalResourceDeleted")


@clouds
@pytest.mark.slow
def test_request_to_keep_the_records_overrides_the_delete_policy(harness: Harness, case: Scenario) -> None:
    www = case.a("www", OLD)
    case.publish(case.zone, www)
    annotations = {KEEP_RECORDS: case.get(case.zone)["metadata"]["uid"]}
    harness.apply(case.zone | {"metadata": case.zone["metadata"] | {"annotations": annotations}})
    case.remove(case.zone)
    case.remove(www)
    assert case.lookup("www") == rrset("A", OLD)


@clouds
@pytest.mark.slow
def test_zone_is_retained_by_default(harness: Harness, case: Scenario) -> None:
    zone_class, www = case.use_class(), case.a("www", OLD)
    zone_class["spec"]["parameters"] = {}
    harness.apply(zone_class)
    case.publish(case.zone, www)
    case.remove(case.zone, www)
    assert case.driver.has_zone(case.domain)
    assert not case.lookup("www")
    case.expect_event(case.zone, "ExternalResourceRetained")


@clouds
def test_foreign_zone_of_the_same_name_is_a_conflict(harness: Harness, case: Scenario, cloud: CloudDriver) -> None:
    cloud.create_zone(case.domain)
    before, www = cloud.revision(), case.a("www", OLD)
    harness.apply(case.zone, www)
    case.expect(case.zone, "False/ProviderConflict")
    case.expect(www, "False/ProviderConflict", "False/ProviderChangeDeferred")
    case.remove(www, case.zone)
    assert cloud.revision() == before


@clouds
@pytest.mark.slow
def test_deny_creation_policy_allows_only_adoption(harness: Harness, case: Scenario, cloud: CloudDriver) -> None:
    www = case.a("www", OLD)
    harness.apply(case.use_class("retain", zoneCreationPolicy="Deny"), case.zone, www)
    case.expect(case.zone, "False/DeniedByPolicy", condition="Accepted")
    assert not cloud.has_zone(case.domain)

    case.zone["spec"]["adoption"] = cloud.create_zone(case.domain)
    case.set_addresses("foreign", FOREIGN)
    case.publish(case.zone, www)
    case.expect_event(case.zone, "ExternalResourceAdopted")
    assert harness.adoption_of(case.zone) == case.zone["spec"]["adoption"]
    case.remove(www, case.zone)
    assert (case.lookup("www"), case.lookup("foreign")) == (set(), rrset("A", FOREIGN))


@clouds
def test_wrong_or_missing_zone_is_not_adopted(harness: Harness, case: Scenario, cloud: CloudDriver) -> None:
    other, before = harness.new_domain(), cloud.revision()
    case.zone["spec"]["adoption"] = cloud.create_zone(other)
    harness.apply(case.zone)
    case.expect(case.zone, "False/ExternalResourceMismatch")
    case.remove(case.zone)

    cloud.delete_zone(other)
    harness.apply(case.zone)
    case.expect(case.zone, "False/ExternalResourceNotFound")
    assert cloud.revision() == before


@clouds
@pytest.mark.slow
def test_programmed_zone_cannot_adopt_another_zone(harness: Harness, case: Scenario, cloud: CloudDriver) -> None:
    case.publish(case.zone)
    own = harness.adoption_of(case.zone)
    case.zone["spec"]["adoption"] = cloud.create_zone(harness.new_domain())
    harness.apply(case.zone)
    case.expect(case.zone, "False/ManagedResourceMismatch", condition="Accepted")

    case.zone["spec"]["adoption"] = own
    case.publish(case.zone)


@shared_zones
def test_invalid_ownership_parameters_are_rejected(harness: Harness, case: Scenario) -> None:
    owners = [{"mode": "Snapshot", "ownerID": each} for each in ("a,b", "env=prod", "x" * 64)]
    for ownership in ({"mode": "Snapshot"}, *owners, {"mode": "Often"}):
        with pytest.raises(Invalid, match="ownership"):
            harness.apply(case.use_class(ownership=ownership))


@shared_zones
@pytest.mark.slow
def test_record_sets_cannot_forge_ownership_entries(harness: Harness, case: Scenario) -> None:
    www, takeover = case.a("www", OLD), case.a("foreign", FOREIGN)
    harness.apply(case.use_class(ownership={"mode": "Snapshot", "ownerID": "team"}))
    case.publish(case.zone, www)
    case.set_addresses("foreign", FOREIGN)
    entry = build_entry(OwnerID("team"), Fqdn(case.fqdn("foreign")), Member(MemberType.A, FOREIGN))
    for owner in ("_dnsweaver.foreign", "_dnsweaver-state", "_dns-api-state"):
        forged = case.record_set(owner, "TXT", {"values": [entry.value]})
        harness.apply(forged)
        case.expect(forged, "False/ProviderInvalidRequest")
    harness.apply(takeover)
    case.expect(takeover, "False/ProviderConflict")
    case.remove(www, takeover)
    assert (case.lookup("www"), case.lookup("foreign")) == (set(), rrset("A", FOREIGN))

    case.set_addresses("foreign")
    case.clean_up()
    if case.driver.name not in EXISTING_ZONES:
        assert not case.driver.has_zone(case.domain), "our own ownership records must not block zone deletion"
