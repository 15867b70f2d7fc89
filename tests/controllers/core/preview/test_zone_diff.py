"""Tests for dry-run plans and their agreement with composition."""

from collections.abc import Iterable
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from controllers.api.provider import Provider
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.preview.zone_diff import (
    Assumption,
    ClusterState,
    DryRunPlan,
    FieldChange,
    PlanAction,
    RecordSetDiff,
    ZoneDiff,
    diff_fields,
    make_plan,
)
from controllers.core.zoneunit.compose import compose
from lib.kube.objects import ObjectKey, ObjectMeta
from tests.controllers.core.build import (
    WEBHOOK,
    ZONE,
    deleting,
    inputs,
    provider,
    record_set,
    schema,
    two_versions,
    units,
    zone,
    zone_class,
)
from tests.effort import effort

OTHER_TEAM = {"namespaces": {"selector": {"matchLabels": {"team": "other"}}}}
ANY_HOST = {**OTHER_TEAM, "records": [{"name": {"pattern": ".*"}, "types": ["A"]}]}


def world(
    *record_sets: RecordSet,
    zones: Iterable[Zone] = (zone(),),
    zone_classes: Iterable[ZoneClass] = (zone_class(),),
    providers: Iterable[Provider] = (provider(),),
    zone_units: Iterable[ZoneUnit] = (),
    labels: dict[str, dict[str, str]] | None = None,
) -> ClusterState:
    named = {"team": {}, "other": {"team": "other"}, **(labels or {})}
    return ClusterState(
        providers={each.key: each for each in providers},
        zone_classes={each.key: each for each in zone_classes},
        zones={each.key: each for each in zones},
        record_sets={each.key: each for each in record_sets},
        zone_units={each.key: each for each in zone_units},
        namespaces={ObjectKey("", name): ObjectMeta(name, labels=each) for name, each in named.items()},
    )


def reconciled(*record_sets: RecordSet, **more: Any) -> ClusterState:
    """Build a fully reconciled cluster state."""
    zones = list(more.get("zones", (zone(),)))
    labels = {"team": {}, "other": {"team": "other"}}
    composed = compose(inputs(*record_sets, zone=zones[0], labels=labels))
    return world(*record_sets, zone_units=units(composed), **more)


def only(plan: DryRunPlan) -> ZoneDiff:
    (found,) = plan.zones
    return found


def effects(plan: ZoneDiff) -> dict[str, PlanAction]:
    return {each.key.name: each.action for each in plan.record_sets}


def of(plan: ZoneDiff, name: str) -> RecordSetDiff:
    (found,) = [each for each in plan.record_sets if each.key.name == name]
    return found


def changes(plan: ZoneDiff, name: str) -> dict[str, tuple[Any, Any]]:
    return {each.field: (each.before, each.after) for each in of(plan, name).changes}


def test_plan_is_empty_when_nothing_changes() -> None:
    here = reconciled(record_set("www"))

    assert make_plan(here, here).zones == ()


def test_zone_of_a_requested_record_set_is_reported_when_unchanged() -> None:
    www = record_set("www")
    here = reconciled(www, record_set("api", "api"))

    found = only(make_plan(here, here, named=[www.key]))

    assert (found.key, found.action, found.record_sets, found.unchanged) == (ZONE, PlanAction.NONE, (), 2)


def test_new_zone_is_reported_with_its_record_sets() -> None:
    before = world(zones=(), zone_classes=())

    plan = make_plan(before, world(record_set("www", "www"), record_set("api", "api"), zone_classes=[zone_class(None)]))

    found = only(plan)
    assert (found.action, found.domain_name) == (PlanAction.CREATE, "example.com")
    assert effects(found) == {"www": PlanAction.CREATE, "api": PlanAction.CREATE}
    assert changes(found, "www") == {"ttl": (None, 300), "a.addresses": (None, ["192.0.2.1"])}
    assert plan.assumed == (Assumption(zone_class().key),)


def test_existing_unreconciled_class_is_not_assumed_accepted() -> None:
    unreconciled = zone_class(None)
    before = world(zones=(), zone_classes=[unreconciled])

    plan = make_plan(before, world(record_set("www"), zone_classes=[unreconciled]))

    assert plan.assumed == ()
    found = only(plan)
    assert found.result is not None
    assert found.result.reason == "ZoneClassNotResolved"
    assert of(found, "www").action is PlanAction.NONE


def test_changed_class_is_assumed_accepted() -> None:
    broken = zone_class(("False", "InvalidParameters"), parameters={"a": 1})
    fixed = zone_class(("False", "InvalidParameters"), parameters={"a": 2})

    plan = make_plan(world(record_set("www"), zone_classes=[broken]), world(record_set("www"), zone_classes=[fixed]))

    assert plan.assumed == (Assumption(fixed.key),)
    assert effects(only(plan)) == {"www": PlanAction.CREATE}


def test_assumption_names_the_pending_webhook_conversion() -> None:
    both = {"zoneClass": {"schemas": {"parameters": schema(mode={"type": "string"})}}}
    served = {"zoneClass": {**both["zoneClass"], "conversion": {"toStorage": {"webhook": WEBHOOK}}}}
    providers = [two_versions(served, both)]
    new = zone_class(None, parameters={"mode": "a"})

    plan = make_plan(world(zone_classes=(), providers=providers), world(zone_classes=[new], providers=providers))

    requested = "conversion webhook dns-system/convert to convert spec.parameters from v1alpha1 to v2"
    assert plan.assumed == (Assumption(new.key, requested),)


def test_update_is_reported_per_field() -> None:
    old = record_set("www", options={"proxied": True, "tags": ["a"]}, ttl=60)
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    contract = {"supportedTypes": ["A"], "schemas": {"options": {"openAPIV3Schema": schema}}}
    here = provider(recordSet=contract)
    composed = compose(inputs(old, provider=here))
    before = world(old, zone_units=units(composed), providers=[here])
    new = record_set(
        "www",
        metadata={"generation": 2},
        options={"tags": ["a", "b"], "comment": "c"},
        ttl=60,
        a={"addresses": ["192.0.2.1", "192.0.2.2"]},
    )

    found = only(make_plan(before, world(new, zone_units=units(composed), providers=[here])))

    assert effects(found) == {"www": PlanAction.CHANGE}
    assert changes(found, "www") == {
        "a.addresses": (["192.0.2.1"], ["192.0.2.1", "192.0.2.2"]),
        "options.proxied": (True, None),
        "options.tags": (["a"], ["a", "b"]),
        "options.comment": (None, "c"),
    }


def test_label_change_is_reported_as_a_metadata_change() -> None:
    old, new = record_set("www"), record_set("www", metadata={"labels": {"team": "x"}})
    before = reconciled(old)

    found = only(make_plan(before, world(new, zone_units=before.zone_units.values())))

    assert changes(found, "www") == {"metadata.labels[team]": (None, "x")}


def test_conflict_is_reported_with_the_current_owner() -> None:
    before = reconciled(record_set("www"))
    duplicate = record_set("duplicate", "www", metadata={"creationTimestamp": "2026-12-01T00:00:00Z"})

    found = only(make_plan(before, world(record_set("www"), duplicate, zone_units=before.zone_units.values())))

    assert effects(found) == {"duplicate": PlanAction.NONE}
    acceptance = of(found, "duplicate").result
    assert acceptance is not None
    assert (acceptance.reason, "team/www" in acceptance.message) == ("RecordSetConflict", True)
    assert found.unchanged == 1


def test_revoked_grant_is_reported_on_affected_record_sets() -> None:
    granted, denied = zone(allowedRecordSets=[ANY_HOST]), zone({"generation": 2})
    guest = record_set("guest", "guest", namespace="other")
    before = reconciled(guest, zones=[granted])

    found = only(make_plan(before, world(guest, zones=[denied], zone_units=before.zone_units.values())))

    assert found.action is PlanAction.CHANGE
    assert [each.field for each in found.changes] == ["allowedRecordSets"]
    record = of(found, "guest")
    assert (record.action, changes(found, "guest")) == (PlanAction.CHANGE, {"allowed": (True, False)})
    assert record.result is not None
    assert record.result.reason == "NotAllowedByZone"


def test_namespace_label_change_can_admit_a_record_set() -> None:
    granted = zone(allowedRecordSets=[ANY_HOST])
    guest = record_set("guest", "guest", namespace="third")
    before = world(guest, zones=[granted], labels={"third": {}})

    found = only(make_plan(before, world(guest, zones=[granted], labels={"third": {"team": "other"}})))

    assert effects(found) == {"guest": PlanAction.CREATE}


def test_record_set_deletion_is_reported_with_removed_fields() -> None:
    before = reconciled(record_set("www"), record_set("api", "api"))
    after = world(
        record_set("www", metadata=deleting()), record_set("api", "api"), zone_units=before.zone_units.values()
    )

    found = only(make_plan(before, after))

    assert effects(found) == {"www": PlanAction.DELETE}
    assert of(found, "www").changes[0].after is None
    assert found.unchanged == 1


def test_empty_terminating_zone_is_planned_for_deletion() -> None:
    before = reconciled()
    after = world(zones=[zone(deleting())], zone_units=before.zone_units.values())

    assert only(make_plan(before, after)).action is PlanAction.DELETE


def test_record_set_without_a_zone_is_reported_as_unresolved() -> None:
    www = record_set("www")

    found = only(make_plan(world(zones=()), world(www, zones=()), named=[www.key]))

    assert found.domain_name == ""
    assert found.result is None
    acceptance = of(found, "www").result
    assert acceptance is not None
    assert (acceptance.status, acceptance.reason) == ("Unknown", "ZoneNotResolved")


def test_existing_record_set_rejection_is_reported_only_on_request() -> None:
    duplicate = record_set("duplicate", "www", metadata={"creationTimestamp": "2026-12-01T00:00:00Z"})
    before = reconciled(record_set("www"), duplicate)
    after = world(record_set("www"), duplicate, record_set("api", "api"), zone_units=before.zone_units.values())

    assert effects(only(make_plan(before, after))) == {"api": PlanAction.CREATE}
    assert effects(only(make_plan(before, after, named=[duplicate.key]))) == {
        "api": PlanAction.CREATE,
        "duplicate": PlanAction.NONE,
    }


def test_rejection_that_only_gets_another_cause_is_reported_only_for_an_edited_record_set() -> None:
    late = {"creationTimestamp": "2026-12-01T00:00:00Z"}
    duplicate = record_set("duplicate", "www", metadata=late)
    before = world(record_set("www"), duplicate)

    assert "duplicate" not in effects(only(make_plan(before, world(record_set("renamed", "www"), duplicate))))
    edited = record_set("duplicate", "www", metadata=late | {"generation": 2})
    assert "duplicate" in effects(only(make_plan(before, world(record_set("renamed", "www"), edited))))


def test_existing_zone_rejection_is_reported_only_on_request() -> None:
    rejected_class = zone_class(("False", "InvalidParameters"))
    before = world(record_set("www"), zone_classes=[rejected_class])
    after = world(record_set("www"), zone_classes=[rejected_class], labels={"team": {"a": "b"}})

    assert make_plan(before, after).zones == ()
    reported = only(make_plan(before, after, named_zones=[ZONE]))
    assert reported.result is not None
    assert reported.result.reason == "ZoneClassNotAccepted"


json_values = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(max_size=3) | st.lists(st.integers(), max_size=2),
    lambda inner: st.dictionaries(st.sampled_from("abc"), inner, max_size=3),
    max_leaves=8,
)


@given(value=json_values)
def test_diff_of_equal_values_is_empty(value: Any) -> None:
    assert list(diff_fields(value, value)) == []


@given(
    before=st.dictionaries(st.sampled_from("abc"), json_values),
    after=st.dictionaries(st.sampled_from("abc"), json_values),
)
def test_applying_a_diff_produces_the_new_value(before: dict[str, Any], after: dict[str, Any]) -> None:
    leaves = dict(_leaves(before))
    for change in diff_fields(before, after):
        for known in [each for each in leaves if each == change.field or each.startswith(f"{change.field}.")]:
            del leaves[known]
        leaves |= dict(_leaves(change.after, change.field))
    assert leaves == dict(_leaves(after))


def _leaves(value: Any, path: str = "") -> Iterable[tuple[str, Any]]:
    """Yield (path, value) for each leaf, skipping None and empty objects."""
    if isinstance(value, dict):
        for name, child in value.items():
            yield from _leaves(child, f"{path}.{name}" if path else name)
    elif value is not None:
        yield path, value


OWNERS = st.sampled_from(["www", "api", "@"])
claims = st.builds(
    lambda name, owner, type_, address, other, created: record_set(
        name,
        owner,
        namespace="other" if other else "team",
        metadata={"creationTimestamp": f"2026-11-0{created}T00:00:00Z"},
        **({"a": {"addresses": [f"192.0.2.{address}"]}} if type_ == "A" else {"cname": {"target": "a.example"}}),
        type=type_,
    ),
    st.sampled_from([f"c{number}" for number in range(6)]),
    OWNERS,
    st.sampled_from(["A", "A", "CNAME"]),
    st.integers(1, 3),
    st.booleans(),
    st.integers(1, 3),
)
claim_sets = st.lists(claims, max_size=6, unique_by=lambda claim: claim.key)


@settings(deadline=None, max_examples=effort(35, full=150))
@given(first=claim_sets, second=claim_sets, granted=st.booleans())
@pytest.mark.slow
def test_plan_matches_actual_composition(first: list[RecordSet], second: list[RecordSet], granted: bool) -> None:
    here = zone(allowedRecordSets=[ANY_HOST] if granted else [])
    before = reconciled(*first, zones=[zone(allowedRecordSets=[ANY_HOST])])
    after_claims = list({claim.key: claim for claim in [*first, *second]}.values())
    after = world(*after_claims, zones=[here], zone_units=before.zone_units.values())

    plan = make_plan(before, after, named=[claim.key for claim in after_claims])

    labels = {"team": {}, "other": {"team": "other"}}
    then = compose(inputs(*after_claims, zone=here, units=before.zone_units.values(), labels=labels))
    assert then.parts is not None
    old = {item.key: item for unit in before.zone_units.values() for item in unit.spec.record_sets}
    new = {item.key: item for spec in then.parts.values() for item in spec.record_sets}
    reported = {each.key: each for zone_plan in plan.zones for each in zone_plan.record_sets}
    for key in old.keys() | new.keys():
        assert (key in reported and reported[key].action is not PlanAction.NONE) == _differs(old.get(key), new.get(key))
    for key, acceptance in then.record_results.items():
        if not acceptance.accepted:
            assert reported[key].result == acceptance
    assert sum(zone_plan.unchanged for zone_plan in plan.zones) + len(reported) == len(
        old.keys() | {c.key for c in after_claims}
    )


def _differs(old: UnitRecordSet | None, new: UnitRecordSet | None) -> bool:
    if old is None or new is None:
        return old is not new
    return old.model_copy(update={"observed_generation": 0}) != new.model_copy(update={"observed_generation": 0})


def test_diff_treats_a_list_as_one_value() -> None:
    assert list(diff_fields({"a": [1, 2]}, {"a": [2]})) == [FieldChange("a", [1, 2], [2])]


def test_zone_that_is_already_being_deleted_is_not_planned_for_deletion_again() -> None:
    here = world(zones=[zone(deleting())], zone_units=units(compose(inputs())))
    assert only(make_plan(here, here, named_zones=[ZONE])).action is PlanAction.NONE


def test_change_that_is_already_blocked_is_shown_only_for_its_own_record_sets() -> None:
    guarded: dict[str, Any] = {"zone_classes": [zone_class(changeGuard={"minRecords": 0})]}
    stored = units(compose(inputs(record_set("www"))))
    blocked = record_set("www", metadata=deleting())
    here = world(blocked, zone_units=stored, **guarded)
    added = world(blocked, record_set("new", "new"), zone_units=stored, **guarded)
    assert only(make_plan(here, added)).guard_result is None
    assert only(make_plan(here, added, named_zones=[ZONE])).guard_result is None
    assert only(make_plan(here, added, [blocked.key])).guard_result is not None


def test_guard_result_is_reported_when_the_change_causes_it() -> None:
    guarded = [zone_class(changeGuard={"minRecords": 0})]
    before = reconciled(record_set("www"), zone_classes=guarded)
    after = world(record_set("www", metadata=deleting()), zone_units=before.zone_units.values(), zone_classes=guarded)
    found = only(make_plan(before, after))
    assert found.guard_result is not None
    assert found.confirmation
