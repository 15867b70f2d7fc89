"""A request that the provider has refused reserves nothing."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import Reason, find_provider_conflict
from controllers.api.group import EXTERNAL
from controllers.api.record_set import RecordSetStatus
from controllers.api.zone_unit import (
    UnitRecordSet,
    ZoneUnit,
    ZoneUnitSpec,
    ZoneUnitStatus,
    is_rejected_without_records,
    items_of,
)
from controllers.core.move.progress import live_items
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition
from controllers.core.zoneunit.projection import project_record_set
from controllers.core.zoneunit.writer import _is_still_valid
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import GROUP as HOSTED
from tests.controllers.core import build
from tests.controllers.core.declaration.tenants import LABELS, PROVIDERS, SharedZone, grant

EVERYONE = {"namespaces": {"from": "All"}}
ROUNDS = 12


class ContestedZone(SharedZone):
    """A zone whose provider publishes only the records of the `rightful` tenant.

    Attributes:
        turns: The tenant of each item that was added, in order.
        cache: Unless this is set, every reconcile is that of a new leader.
        refused_with: More fields of a refused item's result.
    """

    def __init__(self, rightful: str | None, *grants: dict[str, Any], atomic: bool = True) -> None:
        super().__init__(*grants, atomic=atomic)
        self.rightful = rightful
        self.atomic = atomic
        self.cache: CompositionCache | None = None
        self.turns: list[str] = []
        self.refused_with: dict[str, Any] = {}
        self.zone_status: dict[str, Any] = {"conditions": [build.condition("Programmed", "True", "Programmed")]}

    def compose(self) -> Composition:
        zone, provider = build.zone(**self.spec), PROVIDERS[self.atomic]
        inputs = build.inputs(*self.claims.values(), zone=zone, provider=provider, units=self.units, labels=LABELS)
        return compose(replace(inputs, **self.overrides), self.cache)

    def reconcile(self) -> Composition:
        composition = self.compose()
        self._write_statuses(composition)
        assert composition.parts is not None
        self.units = [self._answer(spec) for spec in composition.parts.values()]
        before = {item.key for item in live_items(composition.current)}
        added = (item for item in items_of(self.units) if item.key not in before and not item.deletion_requested)
        self.turns += [item.tenant for item in added]
        return composition

    def settle(self) -> set[str]:
        for _ in range(ROUNDS):
            self.reconcile()
        return self.published()

    def edit(self, text: str) -> None:
        claim = self.claims[text]
        self.claims[text] = replace(claim, meta=replace(claim.meta, generation=claim.meta.generation + 1))

    def is_refused(self, text: str) -> bool:
        return find_provider_conflict(self.claims[text].status.conditions) is not None

    def _write_statuses(self, composition: Composition) -> None:
        for text, claim in self.claims.items():
            item, result = composition.current.items.get(claim.key), composition.current.results.get(claim.key)
            acceptance = composition.record_results[claim.key]
            status = project_record_set(claim, build.ZONE, acceptance, item, result, build.NOW).status
            assert isinstance(status, RecordSetStatus)
            self.claims[text] = replace(claim, status=status)

    def _answer(self, spec: ZoneUnitSpec) -> ZoneUnit:
        status = {"zone": self.zone_status, "recordSets": [self._result(item) for item in spec.record_sets]}
        return replace(build.unit(spec), status=ZoneUnitStatus.model_validate(status))

    def _result(self, item: UnitRecordSet) -> dict[str, Any]:
        generation = item.observed_generation
        result: dict[str, Any] = {"recordSetNamespace": item.key.namespace, "recordSetName": item.key.name}
        result["observedGeneration"] = generation
        if item.deletion_requested:
            return result | {"deletionCompleted": True}
        if item.tenant == self.rightful:
            return result | {"conditions": [build.condition("Programmed", "True", "Programmed", "", generation)]}
        refusal = build.condition("Programmed", "False", "ProviderConflict", "", generation)
        return {**result, "conditions": [refusal], **self.refused_with}


@pytest.mark.parametrize("atomic", [True, False])
@pytest.mark.parametrize("rightful", ["a", "team"])
@pytest.mark.parametrize("squatted", ["sso A", "sso AAAA", "sso CNAME", "sso HTTPS", "_acme-challenge.sso TXT"])
def test_rightful_tenant_gets_its_turn_after_several_squatters(squatted: str, rightful: str, atomic: bool) -> None:
    zone = ContestedZone(rightful, atomic=atomic)
    squatters = [f"b {squatted}", f"c {squatted}"]
    for each in squatters:
        zone.declare(each)
    zone.settle()

    zone.declare(f"{rightful} sso A")
    for _ in range(ROUNDS):
        zone.reconcile()
        assert all(map(zone.is_refused, squatters))

    assert zone.published() == {f"{rightful} sso A"}
    assert {zone.result(each).reason for each in squatters} == {Reason.RECORD_SET_CONFLICT}
    assert not zone.result(f"{rightful} sso A").message


@pytest.mark.parametrize("atomic", [True, False])
def test_oldest_keeps_the_name_after_everyone_was_refused(atomic: bool) -> None:
    zone = ContestedZone(None, atomic=atomic)
    for each in ("a sso A", "b sso AAAA", "c sso CNAME"):
        zone.declare(each)

    assert zone.settle() == {"a sso A"}
    assert zone.turns == ["a", "b", "c", "a"]


def test_refused_request_is_tried_again_after_an_edit_or_a_grant() -> None:
    zone = ContestedZone(None, EVERYONE)
    zone.declare("a sso A")
    zone.declare("b sso A")
    zone.settle()
    zone.turns.clear()

    zone.edit("b sso A")
    zone.settle()
    assert zone.turns == ["b", "a"]

    zone.spec["allowedRecordSets"].append(grant("b"))
    assert zone.settle() == {"b sso A"}


def test_squatters_cannot_keep_the_name_by_editing() -> None:
    zone = ContestedZone("a")
    zone.cache = CompositionCache()
    squatters = ["b sso A", "c sso A"]
    for each in squatters:
        zone.declare(each)
    zone.reconcile()
    zone.declare("a sso A")

    for _ in range(ROUNDS):
        for each in squatters:
            zone.edit(each)
        zone.reconcile()

    assert zone.published() == {"a sso A"}


def test_tenant_does_not_displace_its_own_refused_request() -> None:
    zone = ContestedZone(None)
    zone.declare("b sso A")
    zone.declare("b sso CNAME")

    assert zone.settle() == {"b sso A"}
    assert zone.turns == ["b"]


@pytest.mark.parametrize(
    ("provider", "holder"),
    [
        ({"state": {"ids": ["1"]}}, "b"),
        ({"data": {"recordIDs": ["1"]}}, "b"),
        ({"data": {"health": [], "ttlAdjustment": {}}}, "a"),
    ],
)
def test_item_with_records_keeps_its_name(provider: dict[str, Any], holder: str) -> None:
    zone = ContestedZone("a")
    zone.refused_with = {"provider": provider}
    zone.declare("b sso A")
    zone.declare("a sso A")

    assert zone.settle() == {f"{holder} sso A"}


def test_refused_item_stays_if_the_newcomer_has_another_obstacle() -> None:
    zone = ContestedZone("a", grant("b c"), grant("a", maxRecordSets=0))
    zone.declare("b sso A")
    zone.settle()
    zone.declare("a sso AAAA")
    zone.declare("c sso TXT")

    assert zone.settle() == {"b sso A", "c sso TXT"}
    assert zone.turns == ["b", "c"]


@pytest.mark.parametrize("is_tracking", [False, True])
def test_nothing_gives_way_while_the_provider_refuses_rightful_requests_too(is_tracking: bool) -> None:
    zone = ContestedZone(None)
    conflict = build.condition("Programmed", "False", "ProviderConflict")
    if is_tracking:
        zone.refused_with = {"conditions": [conflict], "cause": "TrackingBlocked"}
    else:
        zone.zone_status["conditions"] = [conflict]
    zone.declare("a sso A")
    zone.declare("b sso A")

    zone.settle()

    assert zone.turns == ["a"]


@pytest.mark.parametrize("fault", ["Unreadable", "SnapshotFull", "DuplicateOwner"])
def test_problem_that_is_not_the_cause_of_a_refusal_does_not_protect_it(fault: str) -> None:
    zone = ContestedZone("b")
    zone.zone_status["ownership"] = {"ownerID": "prod", "problem": {"reason": fault, "message": "A problem."}}
    zone.declare("a sso A")
    zone.declare("b sso A")

    zone.settle()

    assert zone.turns == ["a", "b"]


@pytest.mark.parametrize(
    ("refused_with", "is_zone_refused", "stays"),
    [
        ({}, False, False),
        ({}, True, True),
        ({"conditions": []}, False, True),
        ({"provider": {"state": {"intent": {"fingerprints": ["1"]}}}}, False, True),
        ({"cause": "TrackingBlocked"}, False, True),
    ],
)
def test_item_goes_with_its_grant_only_if_it_certainly_has_no_records(
    refused_with: dict[str, Any], is_zone_refused: bool, stays: bool
) -> None:
    zone = ContestedZone(None)
    zone.refused_with = refused_with
    if is_zone_refused:
        zone.zone_status["conditions"] = [build.condition("Programmed", "False", "ProviderConflict")]
    zone.declare("b sso A")
    zone.settle()

    zone.spec["allowedRecordSets"] = [grant("a")]
    assert bool(zone.settle()) is stays
    assert zone.result("b sso A").reason is Reason.NOT_ALLOWED_BY_ZONE

    zone.spec["allowedRecordSets"] = [grant("a b")]
    assert zone.settle() == {"b sso A"}


def displace() -> tuple[ContestedZone, ZoneUnitSpec, ObjectKey]:
    """Return a zone, the spec in which its refused item gives way, and the key of that item."""
    zone = ContestedZone("a")
    zone.declare("b sso A")
    zone.settle()
    zone.declare("a sso AAAA")
    return zone, (zone.compose().parts or {})[0], zone.claims["b sso A"].key


def test_item_that_gives_way_cannot_adopt_or_return() -> None:
    zone, spec, key = displace()
    zone.units = [replace(zone.units[0], spec=spec)]

    (item,) = (each for each in (zone.compose().parts or {})[0].record_sets if each.key == key)

    assert item.deletion_requested
    assert not item.may_adopt


def test_displacement_is_not_retried_if_the_provider_has_since_published_the_item() -> None:
    zone, spec, _ = displace()
    (refused,) = zone.units

    assert _is_still_valid(spec, refused, refused)
    assert not _is_still_valid(spec, refused, build.unit(refused.spec))


@pytest.mark.parametrize(
    ("provider", "is_zone_denied", "expected"),
    [
        ("route53.example", False, True),
        ("route53.example", True, False),
        (HOSTED, False, False),
        (EXTERNAL, False, False),
    ],
)
def test_denied_request_holds_nothing_only_if_the_provider_knows_its_records(
    provider: str, is_zone_denied: bool, expected: bool
) -> None:
    denied = [build.condition("Programmed", "False", "ProviderAccessDenied")]
    zone = ContestedZone(None)
    zone.refused_with = {"conditions": denied}
    if is_zone_denied:
        zone.zone_status["conditions"] = denied
    zone.declare("b sso A")
    zone.settle()

    unit = _unit_at(provider, zone)
    assert is_rejected_without_records(unit.status.record_sets[0], [unit], unit.spec.record_sets) is expected


def _unit_at(provider: str, zone: ContestedZone) -> ZoneUnit:
    (unit,) = zone.units
    reference = unit.spec.provider.model_copy(update={"name": provider})
    return replace(unit, spec=unit.spec.model_copy(update={"provider": reference}))


def _refused_unit(**result: Any) -> ZoneUnit:
    zone = ContestedZone(None)
    zone.refused_with = result
    zone.declare("b sso A")
    zone.settle()
    return _unit_at("route53.example", zone)


@pytest.mark.parametrize(
    "result",
    [
        {"conditions": []},
        {"conditions": [build.condition("Programmed", "False", "ProviderUnavailable")]},
        {"provider": {"state": {"recordIDs": ["1"]}}},
    ],
    ids=["no-condition", "unknown-outcome", "earlier-records"],
)
def test_request_that_may_have_records_holds_them(result: dict[str, Any]) -> None:
    unit = _refused_unit(**result)
    assert not is_rejected_without_records(unit.status.record_sets[0], [unit], unit.spec.record_sets)


def test_refusal_proves_nothing_without_the_status_of_the_zone() -> None:
    unit = _refused_unit()
    unit = replace(unit, status=unit.status.model_copy(update={"zone": None}))
    assert not is_rejected_without_records(unit.status.record_sets[0], [unit], unit.spec.record_sets)


@pytest.mark.parametrize("is_same_tenant", [True, False])
def test_refused_request_holds_the_records_that_it_replaces(is_same_tenant: bool) -> None:
    unit = _refused_unit()
    (item,) = unit.spec.record_sets
    namespace = item.key.namespace if is_same_tenant else "other"
    fields = {"recordSetNamespace": namespace, "recordSetName": "earlier", "deletionRequested": True}
    leaving = UnitRecordSet.model_validate(item.model_dump(by_alias=True, exclude_none=True) | fields)
    assert is_rejected_without_records(unit.status.record_sets[0], [unit], [item, leaving]) is not is_same_tenant
