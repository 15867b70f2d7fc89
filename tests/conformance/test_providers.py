"""The provider contract, checked through the Kubernetes API and each provider's backend.

A new provider needs a driver (see `drivers.py`), listed in `harness.py`. A new record type needs an entry in `SAMPLES`.
Select one provider with `-k`, for example `pytest tests/conformance -m '' -k route53`. `-m ''` includes the slow tests.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import dns.rdata
import pytest

from controllers.api.group import CORE_FINALIZER, KEEP_RECORDS, PROVIDERS, RECORD_SETS
from controllers.core.zoneunit.writer import ZoneUnitWriter
from controllers.providers.route53.client import Route53Api
from kube.errors import Conflict, Invalid
from ownership.entry import build_entry
from ownership.member import Member, MemberType
from ownership.naming import OwnerID
from tests.conformance.drivers import CloudDriver, Object, Route53Driver, SharedZoneDriver, rrset
from tests.conformance.harness import DRIVERS, EXISTING_ZONES, Harness, start_harness
from tests.conformance.scenario import Scenario
from tests.zonemodel.samples import EXTENDED_SAMPLES
from zonemodel.name import Fqdn
from zonemodel.records import RecordType, decode_rrset

OLD, NEW, FOREIGN = "192.0.2.1", "192.0.2.2", "198.51.100.1"
UNAVAILABLE = ("False/ProviderUnavailable", "Unknown/ProviderUnavailable")

Sample = tuple[Object, list[str]]
"""A RecordSet body and the same data in zone file syntax."""

# Each type has an owner name, an initial value and an updated value.
SAMPLES: dict[str, tuple[str, Sample, Sample]] = {
    "A": ("*.apps", ({"addresses": [OLD, NEW]}, [OLD, NEW]), ({"addresses": [NEW, "192.0.2.3"]}, [NEW, "192.0.2.3"])),
    "AAAA": (
        "www",
        ({"addresses": ["2001:DB8:0:0::1"]}, ["2001:db8::1"]),
        ({"addresses": ["2001:db8::2", "2001:db8::3"]}, ["2001:db8::2", "2001:db8::3"]),
    ),
    "CNAME": (
        "alias",
        ({"target": "web.example.net"}, ["web.example.net."]),
        ({"target": "_a.example.org"}, ["_a.example.org."]),
    ),
    "TXT": (
        "@",
        ({"values": ['Say "hi"; a\\b']}, [r'"Say \"hi\"; a\\b"']),
        ({"values": ["v=spf1 -all", "y" * 256]}, ['"v=spf1 -all"', f'"{"y" * 255}" "y"']),
    ),
    "MX": (
        "@",
        ({"records": [{"preference": 10, "exchange": "a.test"}]}, ["10 a.test."]),
        (
            {"records": [{"preference": 0, "exchange": "a.test"}, {"preference": 20, "exchange": "b.test"}]},
            ["0 a.test.", "20 b.test."],
        ),
    ),
    "CAA": (
        "@",
        ({"records": [{"flags": 0, "tag": "issue", "value": "ca.test; a=b"}]}, ['0 issue "ca.test; a=b"']),
        ({"records": [{"flags": 128, "tag": "iodef", "value": "mailto:a@ca.test"}]}, ['128 iodef "mailto:a@ca.test"']),
    ),
    "NS": (
        "child",
        ({"nameServers": ["ns1.example.org", "ns2.example.org"]}, ["ns1.example.org.", "ns2.example.org."]),
        ({"nameServers": ["ns3.example.org"]}, ["ns3.example.org."]),
    ),
}


def sample(rdtype: str, text: str) -> Sample:
    fields = decode_rrset(RecordType(rdtype), [dns.rdata.from_text("IN", rdtype, text).to_digestable()])
    return fields.get(rdtype.lower(), fields), [text]


SAMPLES |= {
    rdtype: ("child" if rdtype == "DS" else rdtype.lower(), sample(rdtype, old), sample(rdtype, new))
    for rdtype, (old, new) in EXTENDED_SAMPLES.items()
}


def all_except(*names: str) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("provider", [each.name for each in DRIVERS if each.name not in names])


all_providers = all_except()
clouds = pytest.mark.parametrize("provider", [each.name for each in DRIVERS if issubclass(each, CloudDriver)])
shared_zones = all_except("hosted", "external")
atomic = all_except("hosted", "external", "webhook")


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


def revisions(case: Scenario) -> object:
    """Return a value that changes with every write to the backend, a RecordSet or the ZoneUnit status."""
    case.harness.wait_until_idle()
    versions = [each["metadata"]["resourceVersion"] for each in case.harness.list_objects(RECORD_SETS)]
    # The external provider records the time of each probe.
    status = case.driver.name != "external" and case.get({**case.zone, "kind": "ZoneUnit"})["status"]
    return case.driver.revision(), versions, status


def test_every_installed_provider_has_a_driver(harness: Harness) -> None:
    installed = {each["metadata"]["name"] for each in harness.list_objects(PROVIDERS)}
    assert installed == {f"{each.name}.dns.appthrust.io" for each in DRIVERS}


@all_providers
@pytest.mark.slow
def test_every_advertised_type_is_created_updated_and_deleted(harness: Harness, case: Scenario) -> None:
    providers = {each["metadata"]["name"]: each for each in harness.list_objects(PROVIDERS)}
    versions = providers[case.zone["spec"]["provider"]["name"]]["spec"]["versions"]
    types = {each for version in versions for each in version["recordSet"]["supportedTypes"]}
    types |= {each for version in versions for each in version["recordSet"].get("extendedTypes", ())}
    if "*" in types:
        types = {*RecordType, "TYPE65280"}
    types = set(filter(case.driver.supports, types))
    assert types
    assert types <= SAMPLES.keys(), "add a sample for every advertised type"
    case.publish(case.zone)

    for step in (0, 1):
        samples = [(owner, rdtype, *values[step]) for rdtype, (owner, *values) in SAMPLES.items() if rdtype in types]
        manifests = [case.record_set(owner, rdtype, body) for owner, rdtype, body, _ in samples]
        case.publish(*manifests)
        for owner, rdtype, _, texts in samples:
            assert case.lookup(owner, rdtype) == rrset(rdtype, *texts)
        before = revisions(case)
        case.reconcile()
        assert revisions(case) == before, "reconciling a converged zone must not write"

    case.remove(*manifests)
    assert [rdtype for owner, rdtype, _, _ in samples if case.lookup(owner, rdtype)] == []


@all_providers
@pytest.mark.slow
def test_unusual_names_and_null_mx_converge(case: Scenario) -> None:
    case.publish(
        case.zone,
        case.a("old_host", OLD),
        case.record_set("1.0/25", "CNAME", {"target": "1.0/25.example.net"}),
        case.record_set("@", "MX", {"records": [{"preference": 0, "exchange": "."}]}),
    )
    assert case.lookup("old_host") == rrset("A", OLD)
    assert case.lookup("1.0/25", "CNAME") == rrset("CNAME", "1.0/25.example.net.")
    assert case.lookup("@", "MX") == rrset("MX", "0 .")
    before = revisions(case)
    case.reconcile()
    assert revisions(case) == before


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


@all_except("external")  # It reports a different TTL in the message but does not treat it as a mismatch.
@pytest.mark.slow
def test_ttl_change_is_applied(case: Scenario) -> None:
    case.publish(case.zone, case.a("www", OLD))
    case.publish(case.a("www", OLD, ttl=120))
    assert case.lookup("www") == rrset("A", OLD, ttl=120)


@all_providers
def test_conditions_and_finalizers(harness: Harness, case: Scenario) -> None:
    zone_class, www, unit = case.use_class(), case.a("www", OLD), {**case.zone, "kind": "ZoneUnit"}
    harness.apply(case.zone, www)
    case.expect(case.zone, "Unknown/ZoneClassNotResolved", condition="Accepted")
    assert case.driver.name in EXISTING_ZONES or not case.driver.has_zone(case.domain)
    assert not case.lookup("www")

    harness.apply(zone_class)
    case.wait_until_programmed(case.zone, www, unit)
    for each in (zone_class, case.zone, www):
        case.expect(each, "True/Accepted", condition="Accepted")
    assert case.get(case.zone)["status"]["nameServers"]
    assert all(case.get(each)["metadata"]["finalizers"] for each in (case.zone, www, unit))

    harness.delete(case.zone)
    harness.wait_until_idle()
    assert case.get(case.zone)["metadata"]["deletionTimestamp"]
    assert case.lookup("www") == rrset("A", OLD), "a Zone must outlive its RecordSets"
    case.remove(www, case.zone)
    harness.wait_until_deleted(unit)


@all_providers
def test_class_of_another_controller_is_ignored(harness: Harness, case: Scenario) -> None:
    zone_class = case.use_class()
    zone_class["spec"]["controllerName"] = "other.example/controller"
    harness.apply(zone_class, case.zone)
    harness.wait_until_idle()
    assert case.get(zone_class)["status"] == {"observedGeneration": 0}
    assert case.driver.name in EXISTING_ZONES or not case.driver.has_zone(case.domain)


@all_providers
@pytest.mark.slow
def test_conflicting_record_set_takes_over_after_the_first_is_deleted(harness: Harness, case: Scenario) -> None:
    alias, address = case.record_set("www", "CNAME", {"target": "example.net"}), case.a("www", NEW)
    case.publish(case.zone, alias)
    harness.apply(address)
    case.expect(address, "False/RecordSetConflict", condition="Accepted")

    case.remove(alias)
    case.wait_until_programmed(address)
    assert (case.lookup("www", "CNAME"), case.lookup("www")) == (set(), rrset("A", NEW))


def contender(case: Scenario, number: int, value: str) -> Object:
    """Return one of several RecordSets for `www`, with an address or a CNAME target."""
    manifest = case.a("www", value) if value[0].isdigit() else case.record_set("www", "CNAME", {"target": value})
    manifest["metadata"]["name"] = f"contender-{number}.{case.domain}"
    return manifest


def served(case: Scenario) -> list[str]:
    return [text.rstrip(".") for _, text in case.lookup("www") | case.lookup("www", "CNAME")]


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


@atomic
@pytest.mark.slow
def test_cname_replaces_addresses_only_once_it_resolves(harness: Harness, case: Scenario) -> None:
    old, new = contender(case, 0, OLD), contender(case, 1, case.fqdn("hop"))
    case.publish(case.zone, old, case.record_set("hop", "CNAME", {"target": case.fqdn("foreign")}))
    harness.apply(new)
    harness.delete(old)
    case.expect(new, "False/ProviderInvalidRequest")
    case.expect(old, "False/ProviderChangeDeferred")
    assert served(case) == [OLD]

    case.set_addresses("foreign", FOREIGN)
    case.reconcile()
    case.wait_until_programmed(new)
    assert served(case) == [case.fqdn("hop")]
    case.set_addresses("foreign")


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


@all_providers
@pytest.mark.slow
def test_drift_is_corrected(harness: Harness, case: Scenario) -> None:
    changed, deleted = case.a("changed", OLD, NEW), case.a("deleted", OLD)
    case.publish(case.zone, changed, deleted)
    harness.wait_until_idle()
    case.set_addresses("changed", FOREIGN)
    case.set_addresses("deleted")
    case.reconcile()

    for _ in harness.poll(lambda: (case.lookup("changed"), case.lookup("deleted"))):
        case.wait_until_programmed(case.zone, changed, deleted)
        if (case.lookup("changed"), case.lookup("deleted")) == (rrset("A", OLD, NEW), rrset("A", OLD)):
            break


@pytest.mark.slow
@all_providers
def test_restart_writes_nothing_and_applies_missed_changes(harness: Harness, case: Scenario) -> None:
    deleted = case.a("deleted", OLD)
    case.publish(case.zone, case.a("changed", OLD), deleted)
    before = revisions(case)
    harness.restart_manager()
    assert revisions(case) == before

    missed = case.a("changed", NEW), case.a("added", NEW)
    with harness.manager_stopped():
        harness.apply(*missed)
        harness.delete(deleted)
    case.wait_until_programmed(*missed)
    case.remove(deleted)
    assert [case.lookup(each) for each in ("changed", "added", "deleted")] == [rrset("A", NEW), rrset("A", NEW), set()]


@pytest.mark.slow
@all_providers
def test_outage_is_reported_and_changes_resume_afterwards(harness: Harness, case: Scenario) -> None:
    kept, added, deleted = case.a("kept", OLD), case.a("added", NEW), case.a("deleted", OLD)
    case.publish(case.zone, kept, deleted)
    with case.driver.outage():
        harness.apply(added)
        harness.delete(deleted)
        harness.request_reconcile(case.zone)
        case.expect(added, *UNAVAILABLE)
        case.expect(case.zone, *UNAVAILABLE)
        released = harness.get(deleted) is None
    assert not (released and case.lookup("deleted")), "the finalizer must stay while the records exist"

    case.wait_until_programmed(case.zone, kept, added)
    case.remove(deleted)
    assert [case.lookup(each) for each in ("kept", "added", "deleted")] == [rrset("A", OLD), rrset("A", NEW), set()]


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


@all_except("hosted")  # Its zones cannot outlive their Zone.
def test_retain_policy_applies_after_the_class_is_deleted(harness: Harness, case: Scenario) -> None:
    zone_class = case.use_class("retain")
    harness.apply(zone_class)
    case.publish(case.zone)
    case.remove(zone_class, case.zone)
    assert case.driver.has_zone(case.domain)


@all_except("hosted")  # Its zones have no other writers.
@pytest.mark.slow
def test_foreign_records_at_other_names_are_preserved(case: Scenario) -> None:
    www = case.a("www", OLD)
    case.publish(case.zone)
    case.set_addresses("foreign", FOREIGN)
    case.publish(www)
    case.remove(www)
    assert case.lookup("foreign") == rrset("A", FOREIGN)
    case.set_addresses("foreign")


@shared_zones
@pytest.mark.slow
def test_foreign_records_at_the_same_name_are_a_conflict(harness: Harness, case: Scenario) -> None:
    case.publish(case.zone)
    before = case.driver.revision()
    for owner, address in (("equal", FOREIGN), ("different", NEW)):
        case.set_addresses(owner, FOREIGN)
        record_set = case.a(owner, address)
        harness.apply(record_set)
        case.expect(record_set, "False/ProviderConflict")
        case.remove(record_set)
        assert case.driver.revision() == before
        case.set_addresses(owner)


@shared_zones
@pytest.mark.slow
def test_records_are_adopted_only_if_they_match(harness: Harness, case: Scenario, shared: SharedZoneDriver) -> None:
    case.publish(case.zone)
    case.set_addresses("www", OLD, FOREIGN)
    adoption, before = shared.record_adoption(case.domain, case.fqdn("www")), shared.revision()
    for mismatch in (
        case.a("www", OLD, NEW, adoption=adoption),
        case.a("www", OLD, FOREIGN, adoption=adoption, ttl=61),
    ):
        harness.apply(mismatch)
        case.expect(mismatch, "False/ExternalResourceMismatch")
        case.remove(mismatch)

    www = case.a("www", OLD, FOREIGN, adoption=adoption)
    case.publish(www)
    case.expect_event(www, "ExternalResourceAdopted")
    assert shared.revision() == before
    case.publish(case.a("www", OLD, NEW, adoption=adoption))
    assert case.lookup("www") == rrset("A", OLD, NEW)
    case.remove(www)
    assert not case.lookup("www")

    harness.apply(www)
    case.expect(www, "False/ExternalResourceNotFound")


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
