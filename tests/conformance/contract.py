"""The conformance tests that also run against the minimal provider or a provider in another process."""

import dns.rdata
import pytest

from controllers.api.group import PROVIDERS, RECORD_SETS
from lib.zonemodel.records import RecordType, decode_rrset
from tests.conformance.drivers import Object, SharedZoneDriver, rrset
from tests.conformance.harness import DRIVERS, EXISTING_ZONES, Harness
from tests.conformance.scenario import Scenario
from tests.lib.zonemodel.samples import EXTENDED_SAMPLES

OLD, NEW, FOREIGN = "192.0.2.1", "192.0.2.2", "198.51.100.1"
UNAVAILABLE = ("False/ProviderUnavailable", "Unknown/ProviderUnavailable")
type Sample = tuple[Object, list[str]]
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
shared_zones = all_except("hosted", "external")
atomic = all_except("hosted", "external", "webhook")


def revisions(case: Scenario) -> object:
    """Return a value that changes with every write to the backend, a RecordSet or the ZoneUnit status."""
    case.harness.wait_until_idle()
    versions = [each["metadata"]["resourceVersion"] for each in case.harness.list_objects(RECORD_SETS)]
    # The external provider records the time of each probe.
    status = case.driver.name != "external" and case.get({**case.zone, "kind": "ZoneUnit"})["status"]
    return case.driver.revision(), versions, status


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
