"""Tests for the acceptance of RecordWithdrawals and their entries in the ZoneUnit."""

import hashlib
from dataclasses import replace
from typing import Any

import pytest

from controllers.api.record_withdrawal import ADDRESS_LABEL, RecordWithdrawal, WithdrawalReason, address_label
from controllers.api.zone_unit import ZoneUnit, ZoneUnitSpec
from controllers.core.state.inputs import ZoneInputs
from controllers.core.withdrawal.inventory import WithdrawalAcceptance, compose_withdrawals, limit_warning
from controllers.core.withdrawal.waiver import spec_digest
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition
from tests.controllers.core import build
from tests.controllers.core.withdrawal.build import ADDRESS, inputs, provider, waiver, withdrawal

GRANT = {
    "namespaces": {"selector": {"matchLabels": {"team": "shop"}}},
    "records": [{"name": {"pattern": r"www|\*\.app"}, "types": ["A"]}],
}


def acceptance(found: ZoneInputs, claim: RecordWithdrawal) -> WithdrawalAcceptance:
    return compose(found).inventory.acceptances[claim.key]


def main_spec(composition: Composition) -> ZoneUnitSpec:
    assert composition.parts is not None
    return composition.parts[0]


def composed_unit(*claims: RecordWithdrawal, **more: Any) -> ZoneUnit:
    """Return part 0 after composing these withdrawals."""
    return build.unit(main_spec(compose(inputs(*claims, **more))))


def test_accepted_withdrawal_is_added_to_part_0() -> None:
    claim = withdrawal()
    composition = compose(inputs(claim))
    assert composition.inventory.acceptances[claim.key].reason is WithdrawalReason.ACCEPTED
    (item,) = main_spec(composition).withdrawals
    assert item.dump() == {
        "claimNamespace": "team",
        "claimName": "old-ip",
        "claimUID": "uid-team-old-ip",
        "claimGeneration": 1,
        "name": "www",
        "type": "A",
        "address": ADDRESS,
        "allowed": True,
    }


def test_ipv6_withdrawal_has_type_aaaa() -> None:
    (item,) = main_spec(compose(inputs(withdrawal(address="2001:db8::1")))).withdrawals
    assert item.type == "AAAA"


def test_withdrawal_does_not_conflict_with_a_record_set() -> None:
    claim, record = withdrawal(), build.record_set("www")
    composition = compose(replace(inputs(claim), record_sets=(record,)))
    assert composition.record_results[record.key].accepted
    assert composition.inventory.acceptances[claim.key].accepted
    assert len(main_spec(composition).record_sets) == 1


@pytest.mark.parametrize(
    "claim",
    [
        withdrawal(owner="WWW"),
        withdrawal(owner="www."),
        withdrawal(owner="-dmarc"),
        withdrawal(address="192.0.2.1", metadata={"labels": {}}),
        withdrawal(address="192.0.2.1", metadata={"labels": {"dns.appthrust.io/address": "c0000202"}}),
        withdrawal(owner=".".join(["a" * 63] * 4)),
        withdrawal(provider={"name": "other.example.com", "version": "v1alpha1"}),
        withdrawal(provider={**build.PROVIDER, "version": "v9"}),
    ],
)
def test_invalid_name_label_or_provider_is_rejected(claim: RecordWithdrawal) -> None:
    assert acceptance(inputs(claim), claim).reason is WithdrawalReason.INVALID_WITHDRAWAL


def test_malformed_withdrawal_is_omitted_and_denied_one_is_disallowed() -> None:
    malformed, rejected = withdrawal("a", owner="WWW"), withdrawal("b", namespace="shop")
    (item,) = main_spec(compose(inputs(malformed, rejected))).withdrawals
    assert (item.claim_name, item.allowed) == ("b", False)


@pytest.mark.parametrize(
    "more",
    [
        {"zone": None},
        {"zone_class": None},
        {"zone_class": build.zone_class(accepted=None)},
        {"zone_class": build.zone_class(accepted=("False", "InvalidParameters"))},
        {"provider": None},
    ],
)
def test_unresolved_dependency_sets_accepted_false_not_unknown(more: dict[str, Any]) -> None:
    claim = withdrawal()
    found = acceptance(inputs(claim, **more), claim)
    assert found.reason is WithdrawalReason.INVALID_WITHDRAWAL
    assert found.status == "False"


def test_withdrawal_is_rejected_when_the_zone_unit_is_terminating() -> None:
    claim = withdrawal()
    unit = composed_unit(claim)
    terminating = build.unit(unit.spec, metadata=build.deleting())
    assert acceptance(inputs(claim, units=[terminating]), claim).reason is WithdrawalReason.INVALID_WITHDRAWAL


def test_withdrawal_is_not_allowed_when_the_class_denies_the_zone() -> None:
    claim = withdrawal()
    elsewhere = build.zone_class(
        allowedZones={"namespaces": {"from": "Selector", "selector": {"matchLabels": {"a": "b"}}}}
    )
    assert acceptance(inputs(claim, zone_class=elsewhere), claim).reason is WithdrawalReason.NOT_ALLOWED


@pytest.mark.parametrize("version", ["served", "storage"])
def test_served_and_storage_versions_must_support_withdrawals(version: str) -> None:
    support = {"recordWithdrawal": provider().spec.versions[0].record_withdrawal.dump()}  # type: ignore[union-attr] # it is there
    claim = withdrawal()
    versions = {"served": support, "storage": support, version: {}}
    found = build.two_versions(versions["served"], versions["storage"])
    assert acceptance(inputs(claim, provider=found), claim).reason is WithdrawalReason.UNSUPPORTED_PROVIDER


@pytest.mark.parametrize(
    ("namespace", "owner", "address", "reason"),
    [
        ("shop", "www", ADDRESS, WithdrawalReason.ACCEPTED),
        ("shop", "*.app", ADDRESS, WithdrawalReason.ACCEPTED),
        ("shop", "api", ADDRESS, WithdrawalReason.NOT_ALLOWED),
        ("shop", "www", "2001:db8::1", WithdrawalReason.NOT_ALLOWED),
        ("shop", "*", ADDRESS, WithdrawalReason.NOT_ALLOWED),
        ("other", "www", ADDRESS, WithdrawalReason.NOT_ALLOWED),
        ("team", "api", ADDRESS, WithdrawalReason.ACCEPTED),
        ("team", "*.app", ADDRESS, WithdrawalReason.NOT_ALLOWED),
    ],
)
def test_other_namespaces_and_wildcards_need_a_grant(
    namespace: str, owner: str, address: str, reason: WithdrawalReason
) -> None:
    claim = withdrawal(owner=owner, address=address, namespace=namespace)
    labels = {"team": {}, "shop": {"team": "shop"}, "other": {}}
    found = acceptance(inputs(claim, zone=build.zone(allowedRecordSets=[GRANT]), labels=labels), claim)
    assert found.reason is reason
    assert "pattern" not in found.message
    assert "RecordSet" not in found.message


def test_grant_allows_a_wildcard_in_the_zone_namespace() -> None:
    claim = withdrawal(owner="*.app")
    grant = {**GRANT, "namespaces": {"selector": {"matchLabels": {"team": "dns"}}}}
    zone = build.zone(allowedRecordSets=[grant])
    assert acceptance(inputs(claim, zone=zone, labels={"team": {"team": "dns"}}), claim).accepted


def test_rejected_withdrawal_keeps_its_entry_but_loses_its_waiver() -> None:
    claim = withdrawal()
    before = composed_unit(claim, waivers=[waiver(claim)])
    assert before.spec.withdrawals[0].waiver is not None
    rejected_class = build.zone_class(accepted=("False", "InvalidParameters"))
    (item,) = main_spec(
        compose(inputs(claim, units=[before], waivers=[waiver(claim)], zone_class=rejected_class))
    ).withdrawals
    assert (item.claim_name, item.allowed, item.waiver) == ("old-ip", False, None)


def many(count: int) -> list[RecordWithdrawal]:
    return [withdrawal(f"c{number:03}", owner=f"h{number}") for number in range(count)]


def test_256_withdrawals_are_accepted() -> None:
    claims = many(256)
    composition = compose(inputs(*claims))
    assert all(each.accepted for each in composition.inventory.acceptances.values())
    assert len(main_spec(composition).withdrawals) == 256


def test_exceeding_the_limit_rejects_all_withdrawals_but_keeps_entries() -> None:
    claims = many(257)
    released = waiver(claims[3])
    before = composed_unit(*claims[:256], waivers=[released])
    assert before.spec.withdrawals[3].waiver is not None
    composition = compose(inputs(*claims, units=[before], waivers=[released]))
    reported = composition.inventory.acceptances
    assert len(reported) == 257
    assert {each.reason for each in reported.values()} == {WithdrawalReason.INVALID_WITHDRAWAL}
    kept = main_spec(composition).withdrawals
    assert [item.claim_name for item in kept] == [claim.meta.name for claim in claims[:256]]
    assert {(item.allowed, item.waiver) for item in kept} == {(False, None)}
    # Deleting one brings the zone back within the limit.
    again = compose(inputs(*claims[1:], units=[build.unit(main_spec(composition))], waivers=[released]))
    assert all(each.accepted for each in again.inventory.acceptances.values())
    assert len(main_spec(again).withdrawals) == 256


def test_exceeding_the_limit_adds_no_entries() -> None:
    composition = compose(inputs(*many(257)))
    assert main_spec(composition).withdrawals == ()


def test_deleted_withdrawal_is_removed_from_the_zone_unit() -> None:
    before = composed_unit(withdrawal("a"), withdrawal("b"))
    composition = compose(inputs(withdrawal("b"), units=[before]))
    assert [item.claim_name for item in main_spec(composition).withdrawals] == ["b"]


def test_zone_unit_is_unchanged_when_the_zone_is_missing() -> None:
    claim = withdrawal()
    before = composed_unit(claim)
    composition = compose(inputs(claim, units=[before], zone=None))
    assert composition.parts is None
    assert not composition.delete_units


def test_first_matching_waiver_by_name_is_used() -> None:
    claim = withdrawal()
    waivers = [
        waiver(claim, "c"),
        waiver(claim, "b"),
        waiver(claim, "a", specDigest="sha256:" + "0" * 64),
        waiver(claim, "aa", metadata=build.deleting()),
    ]
    (item,) = main_spec(compose(inputs(claim, waivers=waivers))).withdrawals
    assert item.waiver is not None
    assert item.waiver.dump() == {
        "namespace": "team",
        "name": "b",
        "uid": "uid-team-b",
        "specDigest": spec_digest(claim),
        "reservationRef": waivers[0].spec.reservation_ref.dump(),
    }


@pytest.mark.parametrize(
    "difference",
    [
        {"claimRef": {"name": "old-ip", "uid": "another"}},
        {"claimRef": {"name": "another", "uid": "uid-team-old-ip"}},
        {"specDigest": "sha256:" + "0" * 64},
        {"address": "192.0.2.2"},
        {"metadata": {"namespace": "shop"}},
    ],
)
def test_mismatched_waiver_is_ignored(difference: dict[str, Any]) -> None:
    claim = withdrawal()
    (item,) = main_spec(compose(inputs(claim, waivers=[waiver(claim, **difference)]))).withdrawals
    assert item.waiver is None


def test_spec_digest_hashes_compact_sorted_json() -> None:
    text = (
        '{"address":"192.0.2.1","name":"www","provider":{"name":"hosted.dns.appthrust.io","version":"v1alpha1"},'
        '"zoneRef":{"name":"example","namespace":"team"}}'
    )
    assert spec_digest(withdrawal()) == f"sha256:{hashlib.sha256(text.encode()).hexdigest()}"


def test_terminating_zone_waits_for_withdrawals_and_applies_waivers() -> None:
    claim = withdrawal()
    before = composed_unit(claim)
    terminating = build.zone(build.deleting(generation=2))
    waits = compose(inputs(claim, zone=terminating, units=[before]))
    assert not waits.delete_units
    assert waits.zone_needs_finalizer
    assert waits.inventory.acceptances[claim.key].accepted
    later = waiver(claim)
    (item,) = main_spec(compose(inputs(claim, zone=terminating, units=[before], waivers=[later]))).withdrawals
    assert item.waiver is not None
    archived = compose(inputs(zone=terminating, units=[before]))
    assert archived.delete_units


def test_unaccepted_zone_with_withdrawals_gets_a_finalizer() -> None:
    claim = withdrawal()
    assert compose(inputs(claim, zone_class=None)).zone_needs_finalizer


def test_deleted_withdrawal_is_removed_even_over_the_limit() -> None:
    claims = many(258)
    composition = compose(inputs(*claims[1:], units=[composed_unit(*claims[:256])]))
    assert [item.claim_name for item in main_spec(composition).withdrawals] == [
        claim.meta.name for claim in claims[1:256]
    ]


def test_withdrawal_that_becomes_malformed_keeps_its_entry() -> None:
    claim = withdrawal()
    broken = withdrawal(metadata={"labels": {}})
    composition = compose(inputs(broken, units=[composed_unit(claim)]))
    assert not composition.inventory.acceptances[claim.key].accepted
    assert [(item.claim_name, item.allowed) for item in main_spec(composition).withdrawals] == [("old-ip", False)]


def test_non_canonical_address_is_rejected() -> None:
    claim = withdrawal(address="2001:DB8::1", metadata={"labels": {ADDRESS_LABEL: address_label("2001:db8::1")}})
    reported = acceptance(inputs(claim), claim)
    assert (reported.reason, reported.message.partition(":")[0]) == (
        WithdrawalReason.INVALID_WITHDRAWAL,
        "spec.address",
    )


def test_uncached_namespace_is_reported() -> None:
    claim = withdrawal(namespace="shop")
    reported = acceptance(inputs(claim, labels={"team": {}}), claim)
    assert reported.message == "The labels of namespace shop are not known."


def test_withdrawal_is_rejected_when_the_zone_unit_is_stale() -> None:
    claim = withdrawal()
    found = inputs(claim)
    desired = main_spec(compose(inputs()))
    assert compose_withdrawals(found, desired).acceptances[claim.key].accepted
    older = desired.model_copy(update={"zone": desired.zone.model_copy(update={"observed_generation": 0})})
    reported = compose_withdrawals(found, older).acceptances[claim.key]
    assert reported.message == "The ZoneUnit has not been updated to generation 1 of Zone team/example."


def test_name_too_long_for_the_zone_is_rejected() -> None:
    claim = withdrawal(owner=".".join(["a" * 60] * 4))
    found = acceptance(inputs(claim), claim)
    assert found.reason is WithdrawalReason.INVALID_WITHDRAWAL
    assert found.message.startswith("spec.name: ")


def test_warning_starts_at_half_the_limit() -> None:
    assert limit_warning(inputs().key, 127) is None
    assert "dns-api withdrawal archive" in str(limit_warning(inputs().key, 128))
