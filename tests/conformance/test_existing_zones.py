"""The RFC 2136 and webhook providers next to other writers, and with backends that misbehave."""

import base64
import math
from collections.abc import Iterator
from pathlib import Path

import pytest

from controllers.api.group import KEEP_RECORDS
from controllers.providers.shared.lifecycle.protocol import Intervals
from controllers.providers.webhook.zone import ListingHistory
from tests.conformance.drivers import Object, rrset
from tests.conformance.existing_zones import ExistingZoneDriver, Rfc2136Driver, WebhookDriver
from tests.conformance.harness import EXISTING_ZONES, OWNER, PLATFORM, Harness, start_harness, zone
from tests.conformance.scenario import Scenario
from tests.controllers.providers.rfc2136.forwarder import forwarding
from tests.controllers.providers.rfc2136.servers import Knot
from tests.controllers.providers.webhook.services import FakeWebhook
from tests.support.installation import current_condition
from tests.support.name_servers import HOST

pytestmark = pytest.mark.slow

OLD, NEW, FOREIGN = "192.0.2.1", "192.0.2.2", "198.51.100.1"
OWNERSHIP = {"mode": "Snapshot", "ownerID": "team"}
both = pytest.mark.parametrize("provider", EXISTING_ZONES)
on_rfc2136 = pytest.mark.parametrize("provider", ["rfc2136"])
on_webhook = pytest.mark.parametrize("provider", ["webhook"])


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
def driver(case: Scenario) -> ExistingZoneDriver:
    assert isinstance(case.driver, ExistingZoneDriver)
    return case.driver


def expect_message(case: Scenario, manifest: Object, text: str) -> None:
    for _ in case.harness.poll(lambda: (text, case.get(manifest).get("status"))):
        condition = current_condition(case.get(manifest), "Programmed")
        if condition is not None and text in condition["message"]:
            assert condition["status"] != "True"
            return


@both
def test_foreign_records_stay_identical(harness: Harness, case: Scenario, driver: ExistingZoneDriver) -> None:
    for owner, rdtype, *texts in (
        ("www", "TXT", '"Split" "In Two"', '"other"'),
        ("www", "MX", "10 Mail.Example.NET."),
        ("sip", "NAPTR", r'10 20 "u" "E2U+sip" "!^(.*)$!sip:\\1@example.net!" .'),
        ("*.wild", "A", FOREIGN),
    ):
        driver.backend.set_records(case.domain, case.fqdn(owner), rdtype, 77, *texts)
    before = driver.records(case.domain)
    harness.apply(case.use_class(ownership=OWNERSHIP))
    case.publish(case.zone, case.a("www", OLD), case.a("one.wild", OLD))
    case.publish(case.a("www", NEW))
    assert driver.records(case.domain) > before
    case.clean_up()
    assert {each for each in driver.records(case.domain) if not each[0].startswith("_dns")} == before


@both
def test_ownership_records_restore_a_lost_installation(harness: Harness, case: Scenario) -> None:
    www = case.a("www", OLD)
    harness.apply(case.use_class(ownership=OWNERSHIP, recordDeletionPolicy="Retain"))
    case.publish(case.zone, www)
    case.remove(www, case.zone)

    changed = case.a("www", NEW)  # Another owner could share the same records.
    harness.apply(case.use_class(ownership={**OWNERSHIP, "ownerID": "other"}), case.zone, changed)
    case.expect(changed, "False/ProviderConflict")
    harness.apply(case.use_class(ownership=OWNERSHIP))
    case.publish(changed)
    assert case.lookup("www") == rrset("A", NEW)


@on_rfc2136
@pytest.mark.parametrize("tracking", [{}, {"ownership": OWNERSHIP}], ids=["untracked", "tracked"])
def test_retained_records_cannot_be_disabled(harness: Harness, case: Scenario, tracking: Object) -> None:
    harness.apply(case.use_class(recordDeletionPolicy="Retain", **tracking))
    names = "enabled", "deleted", "waiting"
    sibling = case.record_set("enabled", "TXT", {"values": ["hello"]})
    case.publish(case.zone, sibling, *(case.a(name, OLD) for name in names))
    for name in names:
        harness.apply(case.a(name, OLD, disabled=True))
        expect_message(case, case.a(name, OLD), "still served")
        case.expect(case.a(name, OLD), "True/Accepted", condition="Accepted")
    case.reconcile()
    assert not case.get(case.zone)["status"].get("ownership", {}).get("orphans")
    assert [case.lookup(name) for name in names] == [rrset("A", OLD)] * 3

    case.publish(case.a("enabled", NEW), case.a("never", OLD, disabled=True))
    case.remove(case.a("deleted", OLD))
    harness.apply(case.use_class(**tracking))
    case.wait_until_programmed(case.a("waiting", OLD))
    assert [case.lookup(name) for name in names] == [rrset("A", NEW), rrset("A", OLD), case.lookup("never")]


@on_rfc2136
def test_policy_that_overtakes_a_disabled_record_is_reported(
    harness: Harness, case: Scenario, driver: Rfc2136Driver
) -> None:
    harness.apply(case.use_class(ownership=OWNERSHIP))
    case.publish(case.zone, case.a("www", OLD))
    disabled = case.a("www", OLD, disabled=True)
    with driver.outage():
        harness.apply(disabled)
        case.expect(disabled, "False/ProviderUnavailable", "Unknown/ProviderUnavailable")
        harness.apply(retaining := case.use_class(ownership=OWNERSHIP, recordDeletionPolicy="Retain"))
        case.expect(retaining, "True/Accepted", condition="Accepted")
    expect_message(case, disabled, "still served")
    assert case.lookup("www") == rrset("A", OLD)


@on_rfc2136
@pytest.mark.parametrize("releases_zone", [False, True])
def test_last_address_of_a_name_server_cannot_be_disabled(
    harness: Harness, case: Scenario, driver: Rfc2136Driver, releases_zone: bool
) -> None:
    harness.apply(case.use_class(ownership=OWNERSHIP))
    case.publish(case.zone, case.a("ns1", OLD))
    driver.backend.set_records(case.domain, case.domain, "NS", 300, f"{case.fqdn('ns1')}.")
    case.reconcile()
    harness.apply(disabled := case.a("ns1", OLD, disabled=True))
    expect_message(case, disabled, "has no other address")
    if releases_zone:
        case.zone["metadata"]["annotations"] = {KEEP_RECORDS: case.get(case.zone)["metadata"]["uid"]}
        harness.apply(case.zone)
        case.remove(case.zone)
    else:
        case.publish(case.record_set("ns1", "AAAA", {"addresses": ["2001:db8::1"]}), disabled)
    assert (case.lookup("ns1") == rrset("A", OLD)) == releases_zone


@both
def test_missing_zone_is_reported(harness: Harness, case: Scenario, provider: str) -> None:
    missing = zone(OWNER, provider, harness.new_domain())
    harness.apply(missing)
    case.expect(missing, "False/ExternalResourceNotFound", "False/ProviderAccessDenied")
    case.remove(missing)


@both
def test_invalid_record_fails_alone(harness: Harness, case: Scenario, driver: ExistingZoneDriver) -> None:
    good, bad = [case.a(f"good{each}", OLD) for each in range(3)], case.a("bad", FOREIGN)
    with pytest.MonkeyPatch.context() as patch:
        driver.intercept_batches(patch, FOREIGN, lambda: None)
        harness.apply(bad, *good, case.zone)
        case.wait_until_programmed(*good)
        case.expect(bad, "False/ProviderInvalidRequest")


@both
@pytest.mark.parametrize("applied", [True, False])
def test_change_without_a_response_is_settled_by_reading(
    case: Scenario, driver: ExistingZoneDriver, applied: bool
) -> None:
    www = case.a("www", OLD)
    case.publish(case.zone)
    driver.disconnect_next_batch(applied=applied)
    case.publish(www)
    assert case.lookup("www") == rrset("A", OLD)
    case.remove(www)
    assert not case.lookup("www")


@both
@pytest.mark.parametrize("manager", ["running", "restarted"])
def test_deletion_does_not_wait_for_requests_that_took_effect(
    harness: Harness, case: Scenario, monkeypatch: pytest.MonkeyPatch, manager: str
) -> None:
    """An ACME client deletes its challenge seconds after it has created it."""
    monkeypatch.setattr(Intervals, "grace_s", property(lambda _: 3600.0, lambda *_: None))
    case.publish(case.zone, case.a("www", OLD))
    case.publish(www := case.a("www", NEW))
    if manager == "restarted":
        harness.restart_manager()
    case.remove(www)
    assert not case.lookup("www")


@on_rfc2136
@pytest.mark.parametrize(("rdtype", "text"), [("A", FOREIGN), ("CNAME", "example.net.")])
def test_nsupdate_that_wins_the_race_for_a_name_keeps_it(
    harness: Harness, case: Scenario, driver: Rfc2136Driver, rdtype: str, text: str
) -> None:
    www, other = case.a("www", OLD), case.a("other", OLD)
    case.publish(case.zone)
    driver.before_write = lambda: driver.backend.nsupdate(case.domain, f"add {case.fqdn('www')} 60 {rdtype} {text}")
    harness.apply(www, other)
    expect_message(case, www, "unmanaged record set" if rdtype == "A" else "cannot coexist")
    case.wait_until_programmed(other)
    case.remove(www)
    assert case.lookup("www", rdtype) == rrset(rdtype, text)


@on_rfc2136
def test_nsupdate_during_an_adoption_loses_nothing(harness: Harness, case: Scenario, driver: Rfc2136Driver) -> None:
    case.publish(case.zone)
    case.set_addresses("www", OLD)
    www = case.a("www", OLD, NEW, adoption={"enabled": True, "match": "Targets"})
    driver.before_write = lambda: driver.backend.nsupdate(case.domain, f"add {case.fqdn('www')} 60 A {FOREIGN}")
    harness.apply(www)
    case.expect(www, "False/ExternalResourceMismatch")
    case.remove(www)
    assert case.lookup("www") == rrset("A", OLD, FOREIGN)


@on_rfc2136
def test_name_with_escapes_converges(case: Scenario) -> None:
    printer = case.record_set("printer", "TXT", {"values": ["a"]}, name=r"my\032\040old\041._ipp._tcp")
    case.publish(case.zone, printer)
    assert case.lookup(r"my\032\(old\)._ipp._tcp", "TXT") == rrset("TXT", "a")


@on_rfc2136
def test_programmed_waits_for_every_name_server(
    harness: Harness, case: Scenario, driver: Rfc2136Driver, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    secondary, www = Knot(tmp_path), case.a("www", OLD)
    request.addfinalizer(secondary.stop)
    secondary.add_zone(case.domain)
    servers = [f"{HOST}:{each.port}" for each in (driver.backend, secondary)]
    harness.apply(case.use_class(nameServers=servers), case.zone, www)
    expect_message(case, www, f"name server {servers[1]} does not answer")
    assert case.lookup("www") == rrset("A", OLD)
    secondary.set_records(case.domain, case.fqdn("www"), "A", 60, OLD)
    case.wait_until_programmed(www)


@on_rfc2136
def test_tracked_forwarder_zone_works_without_name_servers(
    harness: Harness, case: Scenario, driver: Rfc2136Driver
) -> None:
    """The zone's only NS record names a server that does not exist, and the primary is reachable only over TCP."""
    metadata = {"namespace": PLATFORM, "name": case.domain}
    secret, identity = ({**each, "metadata": metadata} for each in driver.credentials())
    identity["spec"]["tsig"]["secretRef"]["name"] = case.domain
    zone_class, www = case.use_class(ownership=OWNERSHIP), case.a("www", OLD)
    zone_class["spec"]["identityRef"]["name"] = case.domain
    del zone_class["spec"]["parameters"]["nameServers"]
    with forwarding(driver.backend.port) as forwarder:
        identity["spec"]["server"] = f"{HOST}:{forwarder.port}"
        harness.apply(secret, identity, zone_class)
        case.publish(case.zone, www)
        case.expect(case.zone, "True/Tracked", condition="OwnershipTracked")
        assert case.lookup("www") == rrset("A", OLD)
        assert case.lookup("_dnsweaver-state", "TXT")
        case.remove(www, case.zone)
    assert not case.lookup("www")


@on_rfc2136
def test_wrong_key_is_reported_and_never_completes_a_deletion(harness: Harness, case: Scenario) -> None:
    metadata = {"namespace": PLATFORM, "name": case.domain}
    secret, identity = ({**each, "metadata": metadata} for each in case.driver.credentials())
    identity["spec"]["tsig"]["secretRef"]["name"] = case.domain
    zone_class, www = case.use_class(), case.a("www", OLD)
    zone_class["spec"]["identityRef"]["name"] = case.domain
    harness.apply(identity, zone_class)
    case.expect(identity, "False/SecretNotFound", condition="Ready")
    harness.apply({**secret, "data": {"secret": base64.b64encode(b"not base64!").decode()}})
    case.expect(identity, "False/TSIGKeyUnavailable", condition="Ready")
    harness.apply(secret)
    case.publish(case.zone, www)

    harness.apply({**secret, "data": {"secret": base64.b64encode(b"d3Jvbmc=").decode()}})
    case.expect(case.zone, "False/ProviderAccessDenied")
    harness.delete(www)
    case.expect(www, "False/ProviderAccessDenied")
    harness.apply(secret)
    case.remove(www)
    assert not case.lookup("www")


@on_webhook
def test_ignored_changes_are_neither_programmed_nor_deleted(
    harness: Harness, case: Scenario, driver: WebhookDriver
) -> None:
    changed, deleted = case.a("changed", OLD), case.a("deleted", OLD)
    case.publish(case.zone, changed, deleted)
    pending = case.a("changed", NEW), case.a("added", NEW)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(driver, "ignores_writes", True)
        harness.apply(*pending)
        harness.delete(deleted)
        for each in (*pending, deleted):
            expect_message(case, each, "the records still differ")
    case.reconcile()
    case.wait_until_programmed(*pending)
    case.remove(deleted)
    assert [case.lookup(each) for each in ("changed", "added", "deleted")] == [rrset("A", NEW), rrset("A", NEW), set()]


@on_webhook
@pytest.mark.parametrize("apex", ["listed", "omitted"])
def test_partial_listing_changes_nothing(
    harness: Harness, case: Scenario, driver: WebhookDriver, apex: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    deleted, claim = case.a("deleted", OLD), case.a("foreign", NEW)
    case.set_addresses("foreign", FOREIGN)
    case.publish(case.zone, case.a("kept", OLD), deleted)
    before = driver.revision()
    # This outlasts the partial listings, because the last of them can still be in use when they end.
    monkeypatch.setattr("controllers.providers.webhook.zone.ListingHistory.unverified", property(_never_confirmed))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(driver, "hidden", lambda name: apex == "omitted" or name != case.domain)
        harness.apply(claim)
        harness.delete(deleted)
        for each in (claim, deleted):
            expect_message(case, each, "no longer listed" if apex == "listed" else "incomplete listing")
        assert driver.revision() == before
    case.expect(claim, "False/ProviderConflict")
    case.remove(claim, deleted)
    assert [case.lookup(each) for each in ("foreign", "kept", "deleted")] == [
        rrset("A", FOREIGN),
        rrset("A", OLD),
        set(),
    ]


def _never_confirmed(history: ListingHistory) -> set[tuple[str, str]]:
    """Stop the confirmation period from ending, however slowly the test runs. Our own deletions have none."""
    return {key for key, since in history._missing_since.items() if since != -math.inf}


@on_webhook
def test_zone_class_can_use_only_the_endpoints_of_its_namespace(harness: Harness, case: Scenario) -> None:
    for endpoint in ("private", "unknown"):
        zone_class = case.use_class(endpoint=endpoint)
        harness.apply(zone_class)
        case.expect(zone_class, "False/DeniedByPolicy", condition="Accepted")


@on_webhook
def test_undeclared_types_and_properties_are_not_sent(harness: Harness, case: Scenario) -> None:
    pointer = case.record_set("ptr", "PTR", {"rdata": ["example.net."]})
    weighted = case.a("www", OLD, options={"providerSpecific": [{"name": "aws/weight", "value": "1"}]})
    case.publish(case.zone)
    before = case.driver.revision()
    harness.apply(pointer, weighted)
    expect_message(case, pointer, "not PTR")
    expect_message(case, weighted, "not 'aws/weight'")
    assert case.driver.revision() == before


@on_webhook
def test_properties_are_sent_updated_and_removed(case: Scenario, driver: WebhookDriver) -> None:
    if not isinstance(driver.backend, FakeWebhook):
        pytest.skip("only the fake stores this property")
    for properties in ([{"name": "webhook/tier", "value": "a"}], [{"name": "webhook/tier", "value": "b"}], []):
        case.publish(case.zone, case.a("www", OLD, options={"providerSpecific": properties}))
        assert driver.backend.rrsets[case.fqdn("www"), "A"]["providerSpecific"] == properties
