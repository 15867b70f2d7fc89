"""Tests for adding, keeping and removing ZoneUnit items."""

from dataclasses import replace
from random import Random
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from controllers.api.condition import ConditionStatus, Reason
from controllers.api.record_set import RecordSet
from controllers.api.update_key import DYNAMIC_LABEL, UNDO_ANNOTATION
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition
from controllers.core.zoneunit.controller import keys_for_claim
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey
from tests.controllers.core.build import (
    ZONE,
    deleting,
    inputs,
    provider,
    record_set,
    two_versions,
    unit,
    units,
    zone,
    zone_class,
)
from tests.support.objects import PROVIDER

FALSE, UNKNOWN = ConditionStatus.FALSE, ConditionStatus.UNKNOWN


def items(composition: Composition) -> dict[ObjectKey, UnitRecordSet]:
    assert composition.parts is not None
    return {item.key: item for spec in composition.parts.values() for item in spec.record_sets}


def key(name: str, namespace: str = "team") -> ObjectKey:
    return ObjectKey(namespace, name)


def acceptance(composition: Composition, claim: RecordSet) -> tuple[ConditionStatus, Reason]:
    found = composition.record_results[claim.key]
    return found.status, found.reason


def test_accepted_record_sets_are_added_and_need_finalizers() -> None:
    www, mail = record_set("www"), record_set("mail", "mail")
    composed = compose(inputs(www, mail))
    assert items(composed).keys() == {www.key, mail.key}
    assert composed.needs_finalizer == {www.key, mail.key}
    assert composed.zone_needs_finalizer
    assert composed.parts is not None
    head = composed.parts[0]
    assert (head.zone.domain_name, head.zone.zone_class_ref.key) == ("example.com", key("hosted"))
    assert head.provider.dump() == PROVIDER


def test_composition_is_idempotent() -> None:
    claims = [record_set(f"r{number}", f"w{number}") for number in range(20)]
    first = compose(inputs(*claims))
    assert compose(inputs(*claims, units=units(first))).parts == first.parts


@pytest.mark.parametrize(
    ("changed", "status", "reason"),
    [
        ({"provider": None}, FALSE, Reason.INVALID_PROVIDER),
        ({"provider": provider(served=False)}, FALSE, Reason.INVALID_PROVIDER),
        ({"provider": provider(storage=False)}, UNKNOWN, Reason.PROVIDER_STORAGE_VERSION_NOT_RESOLVED),
        ({"zone_class": None}, UNKNOWN, Reason.ZONE_CLASS_NOT_RESOLVED),
        ({"zone_class": zone_class(None)}, UNKNOWN, Reason.ZONE_CLASS_NOT_RESOLVED),
        ({"zone_class": zone_class(("False", "InvalidParameters"))}, FALSE, Reason.ZONE_CLASS_NOT_ACCEPTED),
        ({"zone_class": zone_class(("Unknown", "ReconcileError"))}, UNKNOWN, Reason.RECONCILE_ERROR),
        ({"zone_class": zone_class(("Unknown", "IdentityNotResolved"))}, UNKNOWN, Reason.IDENTITY_NOT_RESOLVED),
        ({"zone_class": zone_class(("Unknown", "SomethingElse"))}, UNKNOWN, Reason.ZONE_CLASS_NOT_RESOLVED),
        (
            {"zone_class": zone_class(provider={"name": "other.example", "version": "v1"})},
            FALSE,
            Reason.PROVIDER_MISMATCH,
        ),
        (
            {"zone_class": zone_class(allowedZones={"namespaces": {"from": "Selector", "selector": {}}})},
            ConditionStatus.TRUE,
            Reason.ACCEPTED,
        ),
        (
            {
                "zone_class": zone_class(
                    allowedZones={"namespaces": {"from": "Selector", "selector": {"matchLabels": {"dns": "yes"}}}}
                )
            },
            FALSE,
            Reason.NOT_ALLOWED_BY_ZONE_CLASS,
        ),
    ],
)
def test_zone_acceptance_depends_on_its_class_and_provider(
    changed: dict[str, object], status: ConditionStatus, reason: Reason
) -> None:
    composed = compose(inputs(record_set("www"), **changed))  # type: ignore[arg-type] # one keyword of several types
    assert composed.zone_result is not None
    assert (composed.zone_result.status, composed.zone_result.reason) == (status, reason)
    if status is not ConditionStatus.TRUE:
        assert composed.parts is None
        assert composed.record_results[key("www")].status is status


def test_zone_unit_is_kept_when_the_zone_is_no_longer_accepted() -> None:
    www = record_set("www")
    before = compose(inputs(www))
    after = compose(inputs(www, zone_class=None, units=units(before)))
    assert after.parts is None
    assert not after.delete_units
    assert after.needs_finalizer == {www.key}


def test_zone_unit_is_unchanged_when_the_zone_is_missing() -> None:
    www, late = record_set("www"), record_set("late", "late")
    before = compose(inputs(www))
    after = compose(inputs(www, late, zone=None, units=units(before)))
    assert after.parts is None
    assert acceptance(after, late) == (UNKNOWN, Reason.ZONE_NOT_RESOLVED)
    assert acceptance(after, www) == (UNKNOWN, Reason.ZONE_NOT_RESOLVED)


def test_record_set_deletion_proceeds_when_the_zone_is_missing() -> None:
    www = record_set("www")
    before = compose(inputs(www))
    terminating = record_set("www", metadata=deleting())
    requested = compose(inputs(terminating, zone=None, units=units(before)))
    assert items(requested)[www.key].deletion_requested
    assert requested.parts is not None
    done = compose(inputs(terminating, zone=None, units=[unit(requested.parts[0], gone=[www.key])]))
    assert items(done) == {}
    assert done.needs_finalizer == frozenset()


def test_item_is_removed_only_after_the_provider_deletes_it() -> None:
    www = record_set("www")
    terminating = record_set("www", metadata=deleting())
    before = compose(inputs(www))
    requested = compose(inputs(terminating, units=units(before)))
    assert items(requested)[www.key].deletion_requested
    assert requested.needs_finalizer == {www.key}
    assert requested.parts is not None

    not_seen = compose(inputs(terminating, units=[unit(requested.parts[0], reported=False)]))
    still_there = compose(inputs(terminating, units=[unit(requested.parts[0])]))
    for composed in (not_seen, still_there):
        assert items(composed)[www.key].deletion_requested
        assert composed.needs_finalizer == {www.key}

    done = compose(inputs(terminating, units=[unit(requested.parts[0], gone=[www.key])]))
    assert items(done) == {}
    assert done.needs_finalizer == frozenset()


def test_item_is_kept_when_its_record_set_is_missing() -> None:
    before = compose(inputs(record_set("www")))
    after = compose(inputs(units=units(before)))
    assert items(after) == items(before)


def test_new_record_set_waits_when_the_current_owner_is_missing() -> None:
    before = compose(inputs(record_set("lost")))
    new_claim = record_set("newcomer")
    after = compose(inputs(new_claim, units=units(before)))
    assert acceptance(after, new_claim) == (UNKNOWN, Reason.OWNER_STATE_NOT_RESOLVED)
    assert "team/lost" in after.record_results[new_claim.key].message
    assert items(after).keys() == {key("lost")}


@pytest.mark.parametrize("decided", [{"allowed": False}, {"deletion_requested": True}])
def test_older_record_set_cannot_displace_a_disallowed_or_terminating_owner(
    decided: dict[str, bool],
) -> None:
    www = record_set("www")
    (before,) = units(compose(inputs(www)))
    kept = tuple(item.model_copy(update=decided) for item in before.spec.record_sets)
    stored = replace(before, spec=before.spec.model_copy(update={"record_sets": kept}))
    older = record_set("older", metadata={"creationTimestamp": "2020-01-01T00:00:00Z"})
    claims = [older, record_set("www", metadata=deleting())] if "deletion_requested" in decided else [older, www]
    for owners in (claims, [older]):
        after = compose(inputs(*owners, units=[stored]))
        assert items(after).keys() == {www.key}
        assert acceptance(after, older)[0] is (FALSE if len(owners) == 2 else UNKNOWN)


def test_creation_time_tie_is_broken_by_namespace_before_name() -> None:
    grant = [
        {
            "namespaces": {"selector": {"matchExpressions": [{"key": "x", "operator": "DoesNotExist"}]}},
            "records": [{"name": {"pattern": ".*"}, "types": ["A"]}],
        }
    ]
    first, second = record_set("zzz", namespace="aaa"), record_set("aaa", namespace="zzz")
    composed = compose(inputs(second, first, zone=zone(allowedRecordSets=grant)))
    assert items(composed).keys() == {first.key}
    assert acceptance(composed, second) == (FALSE, Reason.RECORD_SET_CONFLICT)


def test_record_set_recreated_with_a_new_name_waits_for_old_record_deletion() -> None:
    before = compose(inputs(record_set("www", "www")))
    other = record_set("www", "web")
    requested = compose(inputs(other, units=units(before)))
    assert items(requested)[other.key].deletion_requested
    assert items(requested)[other.key].name == "www"
    assert acceptance(requested, other) == (UNKNOWN, Reason.RECONCILING)
    assert requested.parts is not None
    done = compose(inputs(other, units=[unit(requested.parts[0], gone=[other.key])]))
    assert items(done)[other.key].name == "web"


def test_record_set_recreated_with_a_new_type_waits_for_old_record_deletion() -> None:
    text = record_set("www", type="TXT", txt={"values": ["x"]})
    item = items(compose(inputs(text, units=units(compose(inputs(record_set("www")))))))[text.key]
    assert (item.type, item.deletion_requested) == ("A", True)


@pytest.mark.parametrize(("metadata", "is_paused"), [({}, True), (deleting(), False)])
def test_unfinished_dynamic_update_delays_deletions_unless_the_zone_is_terminating(
    metadata: dict[str, Any], is_paused: bool
) -> None:
    stored = units(compose(inputs(record_set("www"))))
    dynamic = record_set("www", metadata=deleting(labels={DYNAMIC_LABEL: "true"}, annotations={UNDO_ANNOTATION: "[]"}))
    composed = compose(inputs(dynamic, zone=zone(metadata), units=stored))
    assert items(composed)[dynamic.key].deletion_requested is not is_paused
    assert composed.needs_finalizer == {dynamic.key}


def test_unfinished_dynamic_update_pauses_only_granted_record_sets_of_its_namespace() -> None:
    labels = {DYNAMIC_LABEL: "true"}
    undo = {"labels": labels, "annotations": {UNDO_ANNOTATION: "[]"}}
    ours, theirs = record_set("ours", metadata={"labels": labels}), record_set("x", namespace="other", metadata=undo)
    composed = compose(inputs(ours, theirs))
    assert items(composed).keys() == {ours.key}
    assert acceptance(composed, theirs) == (FALSE, Reason.NOT_ALLOWED_BY_ZONE)


def test_record_set_of_an_empty_terminating_zone_reports_it_while_other_finalizers_keep_it() -> None:
    www = record_set("www")
    assert compose(inputs(www, zone=zone(deleting()))).record_results == {}
    kept = compose(inputs(www, zone=zone(deleting(finalizers=["example.com/keep"]))))
    assert acceptance(kept, www) == (FALSE, Reason.ZONE_NOT_ACCEPTED)


@pytest.mark.parametrize("state", [{}, {"zone_class": None}], ids=["accepted", "rejected"])
def test_interrupted_move_is_completed(state: dict[str, Any]) -> None:
    www, cache = record_set("www"), CompositionCache()
    (low,) = units(compose(inputs(www)))
    high = unit(low.spec.model_copy(update={"part": 1}))
    cache.converged[key("elsewhere")] = www
    parts = compose(inputs(www, units=[low, high], **state), cache).parts
    assert parts is not None
    assert [len(spec.record_sets) for spec in parts.values()] == [0, 1]


def test_revoked_grant_freezes_existing_records() -> None:
    grant = [
        {
            "namespaces": {"selector": {"matchLabels": {"team": "app"}}},
            "records": [{"name": {"pattern": "www|app.*"}, "types": ["A"]}],
        }
    ]
    labels = {"app": {"team": "app"}}
    www = record_set("www", namespace="app")
    before = compose(inputs(www, zone=zone(allowedRecordSets=grant), labels=labels))
    assert items(before)[www.key].allowed
    edited = record_set("www", namespace="app", metadata={"generation": 2}, ttl=60)
    after = compose(inputs(edited, zone=zone(), units=units(before), labels=labels))
    assert acceptance(after, www) == (FALSE, Reason.NOT_ALLOWED_BY_ZONE)
    kept = items(after)[www.key]
    assert (kept.allowed, kept.ttl, kept.observed_generation) == (False, 300, 1)
    assert not kept.deletion_requested
    again = compose(inputs(edited, zone=zone(allowedRecordSets=grant), units=units(after), labels=labels))
    assert (items(again)[www.key].allowed, items(again)[www.key].ttl) == (True, 60)


@pytest.mark.parametrize(
    ("claim", "message"),
    [
        (record_set("a", "www", namespace="other"), "RecordSet namespace is not allowed by the referenced Zone."),
        (record_set("b", "mail", namespace="app"), "RecordSet name is not allowed by the referenced Zone."),
        (record_set("c", "xwww", namespace="app"), "RecordSet name is not allowed by the referenced Zone."),
        (
            record_set("d", "www", namespace="app", type="TXT", txt={"values": ["x"]}),
            "RecordSet type is not allowed for this RecordSet name by the referenced Zone.",
        ),
    ],
)
def test_cross_namespace_denial_uses_a_generic_message(claim: RecordSet, message: str) -> None:
    grant = [
        {
            "namespaces": {"selector": {"matchLabels": {"team": "app"}}},
            "records": [{"name": {"pattern": "www"}, "types": ["A"]}],
        }
    ]
    labels: dict[str, dict[str, str]] = {"app": {"team": "app"}, "other": {}}
    composed = compose(inputs(claim, zone=zone(allowedRecordSets=grant), labels=labels))
    assert composed.record_results[claim.key].message == message


def test_empty_selector_grants_nothing() -> None:
    grant = [{"namespaces": {"selector": {}}, "records": [{"name": {"pattern": ".*"}, "types": ["A"]}]}]
    claim = record_set("a", namespace="other")
    composed = compose(inputs(claim, zone=zone(allowedRecordSets=grant)))
    assert acceptance(composed, claim) == (FALSE, Reason.NOT_ALLOWED_BY_ZONE)


def test_invalid_re2_pattern_grants_nothing() -> None:
    grant = [
        {
            "namespaces": {"selector": {"matchExpressions": [{"key": "x", "operator": "DoesNotExist"}]}},
            "records": [{"name": {"pattern": "(?=www)www"}, "types": ["A"]}],
        }
    ]
    claim = record_set("a", namespace="other")
    composed = compose(inputs(claim, zone=zone(allowedRecordSets=grant)))
    assert acceptance(composed, claim) == (FALSE, Reason.NOT_ALLOWED_BY_ZONE)


@pytest.mark.parametrize("other", [{"version": "v2"}, {"name": "other.example"}])
def test_record_set_provider_and_version_must_match_the_zone(other: dict[str, str]) -> None:
    claim = record_set("www", provider={**PROVIDER, **other})
    composed = compose(inputs(claim, provider=two_versions()))
    assert acceptance(composed, claim) == (FALSE, Reason.PROVIDER_MISMATCH)
    assert items(composed) == {}


def test_changed_zone_ref_enqueues_both_zones() -> None:
    before = record_set("www")
    after = record_set("www", zoneRef={"name": "another"})
    assert set(keys_for_claim(Change(before.key, before, after))) == {ZONE, ObjectKey("team", "another")}


def test_name_too_long_for_the_zone_is_rejected() -> None:
    claim = record_set("long", ".".join(["a" * 60] * 4))
    composed = compose(inputs(claim))
    assert acceptance(composed, claim) == (FALSE, Reason.INVALID_ZONE_REF)


def test_invalid_address_that_bypassed_admission_is_rejected() -> None:
    claim = record_set("bad", type="A", a={"addresses": ["300.0.0.1"]})
    composed = compose(inputs(claim))
    assert acceptance(composed, claim) == (FALSE, Reason.INVALID_PROVIDER_PAYLOAD)
    assert "spec.a" in composed.record_results[claim.key].message


def test_terminating_zone_waits_only_for_record_sets_that_own_records() -> None:
    www, stranger = record_set("www"), record_set("stranger", namespace="other")
    before = compose(inputs(www))
    terminating = zone(deleting())
    waiting = compose(inputs(www, stranger, zone=terminating, units=units(before)))
    assert not waiting.delete_units
    assert waiting.zone_needs_finalizer
    assert acceptance(waiting, stranger) == (FALSE, Reason.ZONE_NOT_ACCEPTED)
    alone = compose(inputs(stranger, zone=terminating, units=units(before)))
    assert alone.delete_units
    assert alone.zone_needs_finalizer
    assert acceptance(alone, stranger) == (FALSE, Reason.ZONE_NOT_ACCEPTED)
    assert not compose(inputs(stranger, zone=terminating)).zone_needs_finalizer


def test_terminating_zone_rejects_record_set_updates() -> None:
    claims = [record_set(name, name) for name in ("kept", "edited", "again", "going")]
    before = compose(inputs(*claims))
    edited = record_set("edited", "edited", metadata={"generation": 2}, ttl=77)
    again = record_set("again", "again", metadata={"uid": "another"}, ttl=77)
    going = record_set("going", "going", metadata=deleting(generation=2))
    after = compose(inputs(claims[0], edited, again, going, zone=zone(deleting()), units=units(before)))
    assert {
        claim.key for claim in (edited, again) if acceptance(after, claim) == (FALSE, Reason.ZONE_NOT_ACCEPTED)
    } == {
        edited.key,
        again.key,
    }
    assert acceptance(after, claims[0])[0] is acceptance(after, going)[0] is ConditionStatus.TRUE
    assert items(after)[edited.key] == items(before)[edited.key]


@pytest.mark.parametrize("claimed", [True, False])
def test_zone_deletion_keeps_the_zone_unit_of_another_domain(claimed: bool) -> None:
    www = record_set("www")
    before = compose(inputs(www))
    claims = [www] if claimed else []
    after = compose(inputs(*claims, zone=zone(deleting(), domainName="example.org"), units=units(before)))
    assert not after.delete_units
    assert not after.zone_needs_finalizer
    assert after.parts is None


def test_composition_waits_while_the_previous_zone_unit_is_terminating() -> None:
    www = record_set("www")
    before = compose(inputs(www))
    after = compose(inputs(www, record_set("new", "new"), units=units(before, metadata=deleting())))
    assert after.parts is None
    assert after.zone_result is not None
    assert after.zone_result.reason is Reason.RECONCILING


def test_zone_unit_of_another_domain_is_not_reused() -> None:
    before = compose(inputs(record_set("www")))
    after = compose(inputs(record_set("www"), zone=zone(domainName="example.org"), units=units(before)))
    assert after.zone_result is not None
    assert after.zone_result.reason is Reason.MANAGED_RESOURCE_MISMATCH
    assert after.parts is None


BODIES: dict[str, dict[str, Any]] = {
    "A": {"type": "A", "a": {"addresses": ["192.0.2.1"]}},
    "TXT": {"type": "TXT", "txt": {"values": ["x"]}},
    "CNAME": {"type": "CNAME", "cname": {"target": "target.example.net"}},
}


def aged(number: int, owner: str, kind: str, day: int) -> RecordSet:
    created = {"creationTimestamp": f"2026-11-{day:02}T00:00:00Z"}
    return record_set(f"c{number}", owner, metadata=created, **BODIES[kind])


CLAIMS = st.lists(
    st.builds(
        aged, st.integers(0, 30), st.sampled_from(["www", "mail"]), st.sampled_from(sorted(BODIES)), st.integers(1, 3)
    ),
    max_size=12,
    unique_by=lambda claim: claim.key,
)


@given(claims=CLAIMS, order=st.randoms())
def test_conflict_resolution_is_order_independent(claims: list[RecordSet], order: Random) -> None:
    shuffled = list(claims)
    order.shuffle(shuffled)
    assert compose(inputs(*claims)).parts == compose(inputs(*shuffled)).parts


@given(claims=CLAIMS)
def test_zone_unit_never_has_duplicate_types_or_cname_conflicts(claims: list[RecordSet]) -> None:
    taken: dict[str, list[str]] = {}
    for item in items(compose(inputs(*claims))).values():
        taken.setdefault(item.name, []).append(item.type)
    for types in taken.values():
        assert len(types) == len(set(types))
        assert "CNAME" not in types or types == ["CNAME"]


@given(first=CLAIMS, second=CLAIMS)
def test_existing_owner_is_never_displaced(first: list[RecordSet], second: list[RecordSet]) -> None:
    before = compose(inputs(*first))
    owned = items(before)
    later = {claim.key: claim for claim in second} | {claim.key: claim for claim in first}
    after = compose(inputs(*later.values(), units=units(before)))
    assert {key: items(after)[key] for key in owned} == owned


def test_conflict_message_names_the_owner() -> None:
    old = record_set("old", metadata={"creationTimestamp": "2026-11-01T00:00:00Z"})
    new = record_set("new", metadata={"creationTimestamp": "2026-11-02T00:00:00Z"})
    alias = record_set(
        "alias", type="CNAME", cname={"target": "x.example.net"}, metadata={"creationTimestamp": "2026-11-03T00:00:00Z"}
    )
    composed = compose(inputs(new, alias, old))
    for loser in (new, alias):
        assert acceptance(composed, loser) == (FALSE, Reason.RECORD_SET_CONFLICT)
        assert "team/old" in composed.record_results[loser.key].message
    assert "CNAME" in composed.record_results[alias.key].message
