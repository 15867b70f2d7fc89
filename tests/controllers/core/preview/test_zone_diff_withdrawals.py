"""Tests for RecordWithdrawals in dry-run plans."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

import pytest

from controllers.api.record_set import RecordSet
from controllers.api.record_withdrawal import RecordWithdrawal, RecordWithdrawalWaiver
from controllers.core.preview.zone_diff import (
    AddressIndex,
    ClusterState,
    PlanAction,
    ReleaseStatus,
    WithdrawalPlan,
    ZoneDiff,
    make_plan,
)
from controllers.core.state.parts import build_item
from controllers.core.zoneunit.compose import compose
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.name import Fqdn
from tests.controllers.core import build
from tests.controllers.core.build import record_set
from tests.controllers.core.withdrawal.build import ADDRESS, inputs, provider, waiver, withdrawal

OLD = ObjectKey("team", "old-ip")


def world(
    *record_sets: RecordSet,
    withdrawals: Iterable[RecordWithdrawal] = (),
    waivers: Iterable[RecordWithdrawalWaiver] = (),
    **more: Any,
) -> ClusterState:
    """Build a fully reconciled cluster state."""
    withdrawals = list(withdrawals)
    zone, zone_class = more.get("zone", build.zone()), build.zone_class()
    composed = compose(replace(inputs(*withdrawals, zone=zone), record_sets=record_sets))
    return ClusterState(
        providers={provider().key: provider()},
        zone_classes={zone_class.key: zone_class},
        zones={zone.key: zone},
        record_sets={each.key: each for each in record_sets},
        zone_units={each.key: each for each in build.units(composed)},
        namespaces={ObjectKey("", "team"): ObjectMeta("team", labels={"team": "dns"})},
        withdrawals={each.key: each for each in withdrawals},
        waivers={each.key: each for each in waivers},
    )


def zone_plan(before: ClusterState, after: ClusterState, named: Iterable[ObjectKey] = ()) -> ZoneDiff:
    (found,) = make_plan(before, after, named_withdrawals=named).zones
    return found


def only(before: ClusterState, after: ClusterState, named: Iterable[ObjectKey] = ()) -> WithdrawalPlan:
    (found,) = zone_plan(before, after, named).withdrawals
    return found


def with_claim(before: ClusterState, claim: RecordWithdrawal) -> ClusterState:
    return replace(before, withdrawals={**before.withdrawals, claim.key: claim})


WWW = record_set("www", "www")
OTHER = record_set("www", "www", type="A", a={"addresses": ["192.0.2.9"]})


def test_new_withdrawal_lists_the_record_set_that_publishes_the_address() -> None:
    here = world(WWW)
    found = only(here, with_claim(here, withdrawal()))
    assert (found.key, found.owner, found.address, found.created) == (OLD, "www", ADDRESS, True)
    assert (found.release_status, found.published_by) == (ReleaseStatus.IN_USE, (ObjectKey("team", "www"),))
    assert found.acceptance.accepted


def test_new_withdrawal_of_an_unpublished_address_is_unverified() -> None:
    here = world(OTHER)
    assert only(here, with_claim(here, withdrawal())).release_status is ReleaseStatus.UNVERIFIED


def test_record_change_updates_the_release_status() -> None:
    in_use, free = world(WWW, withdrawals=[withdrawal()]), world(OTHER, withdrawals=[withdrawal()])
    then = only(in_use, replace(in_use, record_sets=free.record_sets))
    assert (then.release_status, then.created, then.changed) == (ReleaseStatus.UNVERIFIED, False, False)
    again = only(free, replace(free, record_sets=in_use.record_sets))
    assert (again.release_status, again.published_by) == (ReleaseStatus.IN_USE, (ObjectKey("team", "www"),))


def test_verified_address_is_in_use_when_published_again() -> None:
    ready = {"observedGeneration": 1, "conditions": [build.condition("Ready", "True", "Withdrawn")]}
    free = world(OTHER, withdrawals=[withdrawal(status=ready)])
    assert only(free, free, [OLD]).release_status is ReleaseStatus.VERIFIED
    assert only(free, replace(free, record_sets={WWW.key: WWW})).release_status is ReleaseStatus.IN_USE


def test_waiver_releases_an_address_in_use() -> None:
    claim = withdrawal()
    in_use = world(WWW, withdrawals=[claim])
    release = waiver(claim)
    found = only(in_use, replace(in_use, waivers={release.key: release}))
    assert (found.release_status, found.waiver, found.published_by) == (
        ReleaseStatus.RELEASED,
        release.key,
        (ObjectKey("team", "www"),),
    )


def test_rejected_withdrawal_has_a_reason_and_no_release_status() -> None:
    here = world(WWW)
    found = only(here, with_claim(here, withdrawal(owner="*")))
    assert (found.acceptance.reason, found.release_status, found.published_by) == ("NotAllowed", None, ())
    missing = withdrawal("lost", zoneRef={"namespace": "team", "name": "nowhere"})
    plans = make_plan(here, with_claim(here, missing)).zones
    assert [(each.key.name, each.withdrawals[0].acceptance.reason) for each in plans] == [
        ("nowhere", "InvalidWithdrawal")
    ]


def test_unaffected_withdrawals_are_omitted() -> None:
    here = world(WWW, withdrawals=[withdrawal(), withdrawal("other", "elsewhere")])
    assert make_plan(here, here).zones == ()
    api = record_set("api", "api")
    found = zone_plan(here, replace(here, record_sets={**here.record_sets, api.key: api}))
    assert (found.withdrawals, found.unchanged) == ((), 3)


def test_withdrawal_blocks_planned_zone_deletion() -> None:
    here = world(withdrawals=[withdrawal()])
    terminating = build.zone(metadata=build.deleting())
    found = zone_plan(here, replace(here, zones={terminating.key: terminating}), [OLD])
    assert found.action is not PlanAction.DELETE


CNAME = record_set("alias", "www", type="CNAME", cname={"target": "app.example.com"})
APP = record_set("app", "app")


@pytest.mark.parametrize(
    ("owner", "record_sets", "publishers"),
    [
        ("www", [CNAME, APP], ["alias", "app"]),
        ("www", [CNAME, record_set("star", "*")], ["alias", "star"]),
        ("www", [record_set("star", "*")], ["star"]),
        ("a.b.www", [record_set("star", "*"), record_set("stop", "b.www", type="TXT", txt={"values": ["x"]})], []),
        ("www", [record_set("out", "www", type="CNAME", cname={"target": "www.elsewhere.test"})], []),
        ("www", [record_set("loop", "www", type="CNAME", cname={"target": "www.example.com"})], []),
        ("www", [record_set("six", "www", type="AAAA", aaaa={"addresses": ["2001:db8::1"]})], []),
        ("@", [record_set("apex", "@")], ["apex"]),
    ],
)
def test_address_lookup_follows_cnames_and_wildcards(
    owner: str, record_sets: list[RecordSet], publishers: list[str]
) -> None:
    here = world(*record_sets)
    found = only(here, with_claim(here, withdrawal(owner=owner)))
    assert [key.name for key in found.published_by] == publishers


def test_wildcard_withdrawal_matches_only_the_wildcard_record() -> None:
    grant = {
        "namespaces": {"selector": {"matchLabels": {"team": "dns"}}},
        "records": [{"name": {"pattern": r"\*"}, "types": ["A"]}],
    }
    here = world(record_set("star", "*"), record_set("www", "www"), zone=build.zone(allowedRecordSets=[grant]))
    found = only(here, with_claim(here, withdrawal(owner="*")))
    assert (found.release_status, [key.name for key in found.published_by]) == (ReleaseStatus.IN_USE, ["star"])


def test_record_pending_deletion_does_not_publish_the_address() -> None:
    item, claim = build_item(WWW), compose(inputs(withdrawal())).inventory.items
    assert claim is not None
    for terminating, publishers in ((False, (WWW.key,)), (True, ())):
        pointing = AddressIndex([item.model_copy(update={"deletion_requested": terminating})], Fqdn("example.com"))
        assert pointing.find_publishers(claim[0]) == publishers


def test_verification_of_an_older_generation_is_ignored() -> None:
    here = world(OTHER)
    ready = build.condition("Ready", "True", "Withdrawn")
    for generation, expected_status in ((1, ReleaseStatus.VERIFIED), (2, ReleaseStatus.UNVERIFIED)):
        claim = withdrawal(metadata={"generation": generation}, status={"conditions": [ready]})
        assert only(here, with_claim(here, claim)).release_status is expected_status
