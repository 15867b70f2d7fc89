"""The codec for whole record sets, and the lifecycle steps that only some backends use."""

from dataclasses import replace

import pytest

from controllers.api.condition import Reason, condition_false
from controllers.providers.shared.lifecycle.model import Adoption, Change, Item, Listing, Receipt, RemoteZone
from controllers.providers.shared.lifecycle.record_set import NOT_VISIBLE
from controllers.providers.shared.lifecycle.rrset import Edit, RRset, applied_receipt, merge_edits
from controllers.providers.shared.lifecycle.state import Intent, RecordSetState
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType
from ownership.member import Member
from tests.controllers.providers.shared.lifecycle.fake import DOMAIN, NOW, LostResponseError, a
from tests.controllers.providers.shared.lifecycle.harness import Cluster, published
from tests.controllers.providers.shared.lifecycle.rrsets import CODEC, WWW, item, rrset
from tests.controllers.providers.shared.planning import ZONE, plan_all


def change(of: Item, *records: RRset) -> Change:
    found = CODEC.diff(of, records)
    assert found is not None
    return found


@pytest.mark.parametrize(
    ("invalid", "field"),
    [
        (item(ttl=None), "ttl"),
        (item(name=".".join(["a" * 60] * 4)), "name"),
        (item("NS", name="@", ns={"nameServers": ["ns.example.net"]}), "name"),
        (item("SRV", rdata=["nonsense"]), "rdata"),
    ],
)
def test_invalid_item_names_its_field(invalid: Item, field: str) -> None:
    assert invalid.error.startswith(f"{field}: ")


def test_apex_records_and_delegations_are_valid() -> None:
    assert not item(name="@").error
    assert not item("NS", ns={"nameServers": ["ns.example.net"]}).error


def test_adoption_is_read_from_the_spec() -> None:
    assert item().adoption is None
    assert item(adoption={"enabled": True}).adoption == Adoption()
    assert item(adoption={"enabled": True, "match": "Targets"}).adoption == Adoption(may_update=True)


@pytest.mark.parametrize(
    ("desired", "listed", "is_equal"),
    [
        (item(), rrset("A", "192.0.2.1"), True),
        (item(), rrset("A", "192.0.2.1", ttl_s=None), True),
        (replace(item(), desired=rrset("A", "192.0.2.1", ttl_s=None)), rrset("A", "192.0.2.1"), True),
        (item(), rrset("A", "192.0.2.1", ttl_s=61), False),
        (item(), rrset("A", "192.0.2.1", "192.0.2.2"), False),
        (item(), rrset("A", "192.0.2.1", properties=(("tier", "a"),)), False),
        (item("MX", rdata=["10 mail.example.net."]), rrset("MX", "10 MAIL.example.net."), True),
        (item("TXT", txt={"values": ["ab"]}), rrset("TXT", '"a" "b"'), True),
        (item("TXT", rdata=['"ab"']), rrset("TXT", '"a" "b"'), False),
    ],
)
def test_comparison(desired: Item, listed: RRset, is_equal: bool) -> None:
    assert (CODEC.diff(desired, [listed]) is None) == is_equal


def test_intent_matches_the_data_unless_it_is_unmanageable() -> None:
    (fingerprint,) = change(item()).created
    assert CODEC.fingerprints(rrset("A", "192.0.2.1", ttl_s=300)) == (fingerprint,)
    assert fingerprint not in CODEC.fingerprints(rrset("A", "192.0.2.2"))
    weighted = rrset("A", "192.0.2.1", unmanageable="It has a weight.")
    assert not CODEC.fingerprints(weighted)
    assert weighted.id != item().desired.id


@pytest.mark.parametrize(
    ("listed", "is_ours"), [("12", True), ("1", True), ("2", True), ("13", False), ("3", False), ("", False)]
)
def test_intent_matches_a_part_of_its_values_after_the_spec_has_changed(listed: str, is_ours: bool) -> None:
    created = change(item(a={"addresses": ["192.0.2.1", "192.0.2.2"]})).created
    later = item(a={"addresses": ["192.0.2.3"]})
    state = RecordSetState(ZONE.id, intent=Intent(created))
    record = rrset("A", *(f"192.0.2.{digit}" for digit in listed))
    (plan,) = plan_all(CODEC, [later], {later.key: state}, [record], NOW)
    assert bool(plan.owned) == is_ours


def test_deletion_and_its_replacement_become_one_edit() -> None:
    old, alias = rrset("A", "192.0.2.9"), item("CNAME", cname={"target": "example.net"})
    deletion = CODEC.delete(item(), [old])
    assert merge_edits([deletion, change(item())]) == [Edit(WWW, RecordType.A, old, item().desired)]
    assert merge_edits([deletion, change(alias)]) == [deletion.request, change(alias).request]
    assert applied_receipt([deletion]).created_ids == {}
    assert applied_receipt([change(alias)]).created_ids == {alias.key: (f"{WWW}/CNAME",)}


def test_targets_and_members_of_listed_records() -> None:
    assert CODEC.cname_target(rrset("CNAME", "Example.NET.")) == "example.net"
    assert CODEC.cname_target(rrset("CNAME")) is None
    assert CODEC.cname_target(rrset("NS", "example.net.")) is None
    assert CODEC.members(rrset("TXT", '"a" "b"', r'"\255"'), ()) == {Member(RecordType.TXT, "ab"), None}
    assert not CODEC.keeps_targets(item(), [rrset("A", "192.0.2.1", "192.0.2.2")])


def test_existing_zone_is_identified_by_domain_and_account() -> None:
    cluster = Cluster()
    cluster.provider = replace(cluster.provider, adopted_zone_id=None)
    cluster.restart()
    cluster.service.zone = replace(ZONE, id=f"{DOMAIN}@account")
    cluster.apply(a())
    assert cluster.condition().reason == "Programmed"

    cluster.service.account = "other"
    cluster.reconcile(cluster.provider.intervals.resync_s * 2)
    assert "another account" in cluster.zone_condition.message


def test_saved_class_cannot_delete_after_its_namespace_loses_access() -> None:
    cluster = published(a())
    denied = condition_false(Reason.DENIED_BY_POLICY, "Not here.")
    cluster.provider = replace(cluster.provider, check_namespace=lambda _, namespace: denied)
    for zone_class in (cluster.zone_class, None):
        cluster.zone_class = zone_class
        cluster.restart()
        cluster.apply(a(deleting=True))
        assert cluster.names == ["www"]


def test_name_servers_are_asked_less_often_until_they_serve_the_records() -> None:
    cluster, asked = published(a("old"), a("gone")), list[list[str]]()
    intervals, lagging = cluster.provider.intervals, {a().key: "Not yet."}

    async def find_unserved(zone: RemoteZone, items: list[Item]) -> dict[ObjectKey, str]:
        asked.append([each.key.name for each in items])
        return lagging

    cluster.service.more_abilities["find_unserved"] = find_unserved
    cluster.apply(a("old"), a("gone", deleting=True), a())
    assert (cluster.condition().message, asked) == ("Not yet.", [["www"]])
    assert [cluster.reconcile(each) for each in (5.0, 35.0, 1000.0)] == [5.0, 20.0, intervals.rejection_retry_s]
    lagging.clear()
    assert (cluster.reconcile(1000.0) or 0) >= intervals.resync_s
    assert cluster.condition().reason == "Programmed"


def test_dropped_addition_is_not_resent_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster, sent = published(), list[object]()

    async def drop(zone: RemoteZone, changes: list[Change]) -> Receipt:
        sent.append(changes)
        return Receipt(is_proof=True)

    monkeypatch.setattr(cluster.service, "apply", drop)
    cluster.apply(a())
    assert (cluster.condition().message, len(sent)) == (f"{NOT_VISIBLE.message} Test lacks '192.0.2.1'.", 1)
    while cluster.now < 7 * 86_400:
        cluster.reconcile(6 * 3600.0)
    assert len(sent) <= 16


def test_unverified_absence_keeps_the_intent(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = published()
    cluster.service.failures["apply"] = LostResponseError("Timed out.")
    cluster.declare(a())
    cluster.reconcile()

    async def list_nothing(*_: object) -> Listing:
        return Listing([], unverified_sets=[a().name_and_type])

    with monkeypatch.context() as patch:
        patch.setattr(cluster.service, "list_records", list_nothing)
        cluster.settle()
        assert cluster.condition().reason == "ProviderChangeDeferred"
    cluster.reconcile(cluster.provider.intervals.grace_s)
    assert (cluster.condition().reason, cluster.names) == ("Programmed", ["www"])
