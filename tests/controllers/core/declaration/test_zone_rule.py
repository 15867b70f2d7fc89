"""Tests for Zone acceptance and for the messages that explain a blocked deletion."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import ConditionStatus, Reason
from controllers.api.group import CORE_FINALIZER
from controllers.api.record_set import RecordSetStatus, parse_record_set
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import UnitZoneStatus, ZoneUnit
from controllers.core.declaration.zone_rule import check_zone_unit_binding, deletion_blocked_reason
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition
from controllers.core.zoneunit.projection import project_record_set, project_zone
from lib.kube.objects import ObjectKey
from tests.controllers.core.build import (
    NOW,
    condition,
    deleting,
    inputs,
    meta,
    provider,
    record_set,
    two_versions,
    units,
    zone,
    zone_class,
)
from tests.support.objects import PROVIDER

FALSE, UNKNOWN = ConditionStatus.FALSE, ConditionStatus.UNKNOWN
IDENTITY = {"resource": {"group": "edge.example.com", "kind": "EdgeIdentity", "scope": "Namespaced"}}
BROKEN = {"zone": {"validationRules": [{"rule": "self.spec.domainName"}]}}


@pytest.mark.parametrize(
    ("changed", "status", "reason", "expected_text"),
    [
        (
            {"zone": zone(zoneClassRef={"name": "Hosted"})},
            FALSE,
            Reason.INVALID_ZONE_CLASS_REF,
            'spec.zoneClassRef.name: found "Hosted"',
        ),
        (
            {"zone": zone(zoneClassRef={"name": "hosted", "namespace": "a.b"})},
            FALSE,
            Reason.INVALID_ZONE_CLASS_REF,
            "spec.zoneClassRef.namespace",
        ),
        ({"zone": zone(catalog=True)}, FALSE, Reason.INVALID_PROVIDER, "supports neither"),
        ({"zone": zone(secondary={"primaries": ["::1"]})}, FALSE, Reason.INVALID_PROVIDER, "supports neither"),
        ({"provider": None}, FALSE, Reason.INVALID_PROVIDER, "which does not exist"),
        ({"provider": provider(name="v9")}, FALSE, Reason.INVALID_PROVIDER, "which does not exist"),
        ({"provider": provider(**BROKEN)}, FALSE, Reason.INVALID_PROVIDER, "does not compile"),
        (
            {"provider": two_versions(storage=BROKEN)},
            UNKNOWN,
            Reason.PROVIDER_STORAGE_VERSION_NOT_RESOLVED,
            "does not compile",
        ),
        (
            {"provider": two_versions(storage={"storage": False})},
            UNKNOWN,
            Reason.PROVIDER_STORAGE_VERSION_NOT_RESOLVED,
            "exactly one storage version",
        ),
        ({"zone_class": None}, UNKNOWN, Reason.ZONE_CLASS_NOT_RESOLVED, "ZoneClass team/hosted does not exist yet."),
        (
            {"provider": provider(identity=IDENTITY)},
            FALSE,
            Reason.INVALID_IDENTITY_REF,
            "requires an identity of kind EdgeIdentity.edge.example.com",
        ),
        (
            {"zone_class": zone_class(identityRef={"name": "me"})},
            FALSE,
            Reason.INVALID_IDENTITY_REF,
            "does not use an identity",
        ),
    ],
)
def test_zone_reports_invalid_or_missing_dependency(
    changed: dict[str, Any], status: ConditionStatus, reason: Reason, expected_text: str
) -> None:
    claim = record_set("www")
    composed = compose(inputs(claim, **changed))
    assert reported(composed) == (status, reason)
    assert composed.zone_result is not None
    assert expected_text in composed.zone_result.message
    assert composed.parts is None
    below = composed.record_results[claim.key]
    assert below.status is status
    assert below.reason is (Reason.ZONE_NOT_ACCEPTED if status is FALSE else reason)


def test_zone_is_accepted_when_the_required_identity_is_set() -> None:
    composed = compose(
        inputs(provider=provider(identity=IDENTITY), zone_class=zone_class(identityRef={"name": "account"}))
    )
    assert reported(composed) == (ConditionStatus.TRUE, Reason.ACCEPTED)


def reported(composed: Composition) -> tuple[ConditionStatus, Reason]:
    assert composed.zone_result is not None
    return composed.zone_result.status, composed.zone_result.reason


@pytest.mark.parametrize(
    ("previous", "expected_text"),
    [
        ({"zone": zone(domainName="former.example")}, "belongs to domain former.example"),
        (
            {"zone": zone(zoneClassRef={"name": "former"}), "zone_class": zone_class()},
            "belongs to ZoneClass team/former",
        ),
    ],
)
def test_zone_unit_of_another_domain_or_class_is_not_reused(previous: dict[str, Any], expected_text: str) -> None:
    stored = units(compose(inputs(record_set("www"), **previous)))
    composed = compose(inputs(record_set("www"), units=stored))
    assert reported(composed) == (FALSE, Reason.MANAGED_RESOURCE_MISMATCH)
    assert composed.zone_result is not None
    assert expected_text in composed.zone_result.message
    assert composed.parts is None
    assert not composed.delete_units


def test_zone_unit_of_another_provider_is_not_reused() -> None:
    (unit,) = units(compose(inputs(record_set("www"))))
    spec = unit.spec.model_copy(update={"provider": unit.spec.provider.model_copy(update={"name": "other.example"})})
    stored = units(Composition(compose(inputs()).current, None, {}, {0: spec}))
    composed = compose(inputs(record_set("www"), units=stored))
    assert reported(composed) == (FALSE, Reason.MANAGED_RESOURCE_MISMATCH)
    assert composed.parts is None


def large() -> list[Any]:
    """Return enough RecordSets to need two parts."""
    values = [f"{number:03}" + "x" * 1000 for number in range(25)]
    return [
        record_set(f"r{number}", f"w{number}", type="TXT", txt={"values": values}, metadata={"uid": f"u{number}"})
        for number in range(3)
    ]


def all_parts() -> list[ZoneUnit]:
    first = units(compose(inputs(*large())))
    return units(compose(inputs(*large(), units=first)))


def test_part_is_listed_only_after_it_exists() -> None:
    first = units(compose(inputs(*large())))
    assert [unit.spec.parts for unit in first] == [(), ()]
    second = all_parts()
    assert [unit.spec.parts for unit in second] == [(1,), ()]
    assert compose(inputs(*large(), units=second)).parts == {unit.spec.part: unit.spec for unit in second}


type Lose = Callable[[list[ZoneUnit]], list[ZoneUnit]]


@pytest.mark.parametrize(
    ("lose", "missing"),
    [(lambda stored: stored[:1], "team/example.part-1"), (lambda stored: stored[1:], "team/example is missing")],
    ids=["part 1", "part 0"],
)
def test_zone_units_are_unchanged_when_a_part_is_missing(lose: Lose, missing: str) -> None:
    stored = lose(all_parts())
    new_claim = record_set("new", "w9")
    composed = compose(inputs(*large(), new_claim, units=stored))
    assert reported(composed) == (UNKNOWN, Reason.OWNER_STATE_NOT_RESOLVED)
    assert composed.zone_result is not None
    assert missing in composed.zone_result.message
    assert composed.parts is None
    assert {each.reason for each in composed.record_results.values()} == {Reason.OWNER_STATE_NOT_RESOLVED}


def test_deletions_proceed_when_another_part_is_missing() -> None:
    stored = all_parts()[1:]
    terminating = [parse_record_set({**manifest(number), "metadata": terminating_meta(number)}) for number in range(3)]
    composed = compose(inputs(*terminating, units=stored))
    assert composed.parts is not None
    assert composed.parts.keys() == {1}
    assert all(item.deletion_requested for item in composed.parts[1].record_sets)
    without_zone = compose(inputs(*terminating, zone=None, units=stored))
    assert without_zone.parts == composed.parts


def manifest(number: int) -> dict[str, Any]:
    return {"spec": large()[number].spec.dump()}


def terminating_meta(number: int) -> dict[str, Any]:
    return meta("team", f"r{number}", **deleting())


@pytest.mark.parametrize(
    ("ref", "reason", "expected_text"),
    [
        ({"name": "example"}, Reason.ZONE_NOT_RESOLVED, "does not exist yet"),
        ({"name": "Example"}, Reason.INVALID_ZONE_REF, 'spec.zoneRef.name: found "Example"'),
        ({"name": "example", "namespace": "a/b"}, Reason.INVALID_ZONE_REF, "spec.zoneRef.namespace"),
        ({"name": "example.part-1"}, Reason.INVALID_ZONE_REF, ".part-<digits>"),
    ],
)
def test_invalid_zone_ref_is_distinguished_from_a_missing_zone(
    ref: dict[str, str], reason: Reason, expected_text: str
) -> None:
    claim = record_set("www", zoneRef=ref)
    found = compose(inputs(claim, zone=None)).record_results[claim.key]
    assert found.reason is reason
    assert expected_text in found.message


def test_zone_unit_is_unchanged_when_the_version_is_no_longer_served() -> None:
    www = record_set("www")
    stored = units(compose(inputs(www)))
    after = compose(inputs(www, provider=provider(served=False), units=stored))
    assert reported(after) == (FALSE, Reason.INVALID_PROVIDER)
    assert after.parts is None
    assert after.needs_finalizer == {ObjectKey("team", "www")}
    assert PROVIDER["version"] in after.zone_result.message if after.zone_result else False


@pytest.mark.parametrize(
    ("recreated_class", "expected_text"),
    [
        (None, ""),
        (zone_class(), ""),
        (zone_class(("False", "InvalidParameters")), ""),
        (zone_class(None, controllerName="unknown.example/x"), ""),
        (
            zone_class(None),
            "ZoneClass team/hosted has not been reconciled by its controller",
        ),
        (zone_class(("False", "InvalidProvider")), "ZoneClass team/hosted is not accepted by "),
        (
            zone_class(provider={"name": "other.example", "version": "v1"}),
            f"ZoneClass team/hosted uses other.example, but the zone was created by {PROVIDER['name']}",
        ),
    ],
)
def test_blocked_zone_deletion_explains_how_to_fix_the_class(
    recreated_class: ZoneClass | None, expected_text: str
) -> None:
    stored = units(compose(inputs()), metadata=deleting())
    found = deletion_blocked_reason(inputs(zone=zone(deleting()), units=stored, zone_class=recreated_class))
    assert found.startswith(expected_text)
    assert bool(found) is bool(expected_text)
    status = project_zone(zone(deleting()), None, stored, (), NOW, blocked_reason=found).status
    (programmed,) = (each for each in status.conditions if each.type == "Programmed")
    assert programmed.message == (found or "Waiting for the provider to clean up.")
    status = project_zone(zone(deleting()), None, stored, [ObjectKey("team", "www")], NOW, blocked_reason=found).status
    (programmed,) = (each for each in status.conditions if each.type == "Programmed")
    assert programmed.message == f"Waiting for 1 RecordSets to be deleted: team/www. {found}".rstrip()


def test_status_names_third_party_finalizers_that_block_deletion() -> None:
    others = {"finalizers": ["example.com/backup"]}
    good = [condition("Accepted", "True", "Accepted"), condition("Programmed", "True", "Programmed")]
    status = RecordSetStatus.model_validate({"conditions": good})
    claim = replace(record_set("www", metadata=deleting(**others)), status=status)
    composition = compose(inputs(claim))
    acceptance = composition.record_results[claim.key]
    assert acceptance.message == "Cleanup is complete; deletion is blocked by finalizers: example.com/backup."
    projected = project_record_set(claim, ObjectKey("team", "example"), acceptance, None, None, NOW)
    assert not projected.provisional
    assert [(each.type, each.status) for each in projected.status.conditions] == [
        ("Accepted", "Unknown"),
        ("Reconciling", "True"),
    ]
    with_finalizer = record_set("www", metadata=deleting(finalizers=[CORE_FINALIZER, *others["finalizers"]]))
    assert with_finalizer.key not in compose(inputs(with_finalizer)).record_results, (
        "the core finalizer is still present"
    )

    left = zone(deleting(**others))
    late = record_set("late")
    assert compose(inputs(late, zone=left)).record_results[late.key].reason is Reason.ZONE_NOT_ACCEPTED
    assert (
        deletion_blocked_reason(inputs(zone=left))
        == "Cleanup is complete; deletion is blocked by finalizers: example.com/backup."
    )
    (unit,) = units(compose(inputs()), metadata=deleting(**others))
    kept = "Only ZoneUnit team/example remains; deletion is blocked by finalizers: example.com/backup."
    assert deletion_blocked_reason(inputs(zone=zone(deleting()), units=[unit])) == kept
    (in_progress,) = units(compose(inputs()), metadata=deleting())
    assert deletion_blocked_reason(inputs(zone=zone(deleting()), units=[in_progress, unit])) == "", (
        "another part is still being cleaned up"
    )

    # Any finalizer can be the provider's, so its error is reported until it withdraws it.
    failed = UnitZoneStatus.model_validate({"conditions": [condition("Programmed", "False", "ProviderUnavailable")]})
    for stored, result, reason in (
        (in_progress, failed, Reason.PROVIDER_UNAVAILABLE),
        (unit, failed, Reason.PROVIDER_UNAVAILABLE),
        (unit, UnitZoneStatus(), Reason.PROVIDER_CHANGE_PENDING),
    ):
        reported = replace(stored, status=stored.status.model_copy(update={"zone": result}))
        after = project_zone(zone(deleting()), None, [reported], (), NOW, blocked_reason=kept).status
        assert [each.reason for each in after.conditions] == [reason, reason]


def test_result_for_an_earlier_generation_of_the_class_is_not_used() -> None:
    stored, accepted = units(compose(inputs()), metadata=deleting()), zone_class()
    edited = replace(accepted, meta=replace(accepted.meta, generation=2))
    assert reported(compose(inputs(zone_class=edited))) == (UNKNOWN, Reason.ZONE_CLASS_NOT_RESOLVED)
    explanation = deletion_blocked_reason(inputs(zone=zone(deleting()), units=stored, zone_class=edited))
    assert "has not been reconciled" in explanation


def test_deletion_that_makes_progress_is_not_reported_as_blocked() -> None:
    assert deletion_blocked_reason(inputs(zone=zone(deleting()))) == ""
    stored = units(compose(inputs()), metadata=deleting())
    assert deletion_blocked_reason(inputs(zone=zone(deleting(finalizers=["example.com/backup"])), units=stored)) == ""


@pytest.mark.parametrize(
    ("namespace", "catalog", "reason"),
    [
        ("team", True, Reason.ACCEPTED),
        ("other", None, Reason.ACCEPTED),
        ("other", True, Reason.NOT_ALLOWED_BY_ZONE_CLASS),
    ],
)
def test_catalog_must_be_in_the_namespace_of_its_class(namespace: str, catalog: bool | None, reason: Reason) -> None:
    shared = zone_class(allowedZones={"namespaces": {"from": "All"}})
    shared = replace(shared, meta=replace(shared.meta, namespace=namespace))
    claim = zone(catalog=catalog, zoneClassRef={"namespace": namespace, "name": "hosted"})
    composed = compose(inputs(zone=claim, zone_class=shared, provider=provider(zoneUnit={"zoneTransfers": True})))
    assert reported(composed)[1] == reason


@pytest.mark.parametrize(
    ("field", "change"), [("zone", {"domain_name": "other.test"}), ("provider", {"name": "other.test"})]
)
def test_binding_is_checked_in_every_part(field: str, change: dict[str, str]) -> None:
    [main] = units(compose(inputs()))
    other = getattr(main.spec, field).model_copy(update=change)
    further = replace(main, spec=main.spec.model_copy(update={"part": 1, field: other}))
    assert check_zone_unit_binding(zone(), inputs(units=[main])).accepted
    assert not check_zone_unit_binding(zone(), inputs(units=[main, further])).accepted


SECONDARY = {"primaries": ["192.0.2.1"]}
TRANSFERS = provider(zoneUnit={"zoneTransfers": True})


@pytest.mark.parametrize(
    "recreated",
    [
        {"zone_class": zone_class(parameters={"serverGroup": "internal"})},
        {"zone_class": zone_class(controllerName="hosted.dns.appthrust.io/other")},
        {"zone": zone(catalog=True)},
        {"zone": zone(secondary=SECONDARY)},
    ],
)
def test_immutable_field_cannot_be_changed_by_recreating_its_object(recreated: dict[str, Any]) -> None:
    composed = compose(inputs(units=units(compose(inputs())), provider=TRANSFERS, **recreated))
    assert reported(composed) == (FALSE, Reason.MANAGED_RESOURCE_MISMATCH)
    assert composed.parts is None


@pytest.mark.parametrize("spec", [{"secondary": SECONDARY}, {"catalog": True}])
@pytest.mark.parametrize(
    "cause", [{"zone": None}, {"zone_class": zone_class(allowedZones={"namespaces": {"from": "Selector"}})}]
)
def test_zone_without_items_is_frozen_until_it_is_accepted(spec: dict[str, Any], cause: dict[str, Any]) -> None:
    accepted: dict[str, Any] = {"zone": zone(**spec), "provider": TRANSFERS}
    (frozen,) = units(compose(inputs(units=units(compose(inputs(**accepted))), **accepted | cause)))
    assert frozen.spec.zone.frozen
    (thawed,) = units(compose(inputs(units=[frozen], **accepted)))
    assert not thawed.spec.zone.frozen
