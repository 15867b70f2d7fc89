"""A hostname passes to another namespace with all its types, and to an equal request first."""

from dataclasses import replace

import pytest

from controllers.api.endpoint_group import LEAVING_ANNOTATION, OWNER_NAME_LABEL
from controllers.api.ownership import OwnershipStatus
from controllers.core.state.inputs import Namespaces, ReplacementInputs
from controllers.core.zoneunit.write_failure import revert_changes
from lib.zonemodel.records.address import ABody
from tests.controllers.core import build
from tests.controllers.core.declaration.tenants import LABELS, SharedZone, grant

LEAVING = {"annotations": {LEAVING_ANNOTATION: "true"}}
GENERATED = {"labels": {OWNER_NAME_LABEL: "web"}}
OF_A, OF_B = {"a shop A", "a shop AAAA"}, {"b shop A", "b shop AAAA"}


def within_time_limit() -> SharedZone:
    zone = SharedZone()
    zone.overrides["replacement"] = ReplacementInputs("2000-01-01T00:00:00Z")
    return zone


@pytest.mark.parametrize("is_announced", [True, False], ids=["announced", "namespace deleted"])
def test_first_deletion_waits_for_the_last(is_announced: bool) -> None:
    zone = within_time_limit()
    for each in sorted(OF_A | OF_B):
        zone.add(each, **(LEAVING if is_announced else {}))
    zone.overrides["namespaces"] = Namespaces(LABELS, terminating=frozenset(() if is_announced else ["a"]))

    zone.delete("a shop A")
    assert zone.published() == OF_A
    zone.delete("a shop AAAA")
    assert zone.published() == OF_B


@pytest.mark.parametrize("atomic", [True, False])
@pytest.mark.parametrize("is_terminating", [False, True], ids=["source deleted", "zone deleted"])
def test_address_families_are_deleted_together_beside_a_twin(atomic: bool, is_terminating: bool) -> None:
    zone = SharedZone(atomic=atomic)
    for each in sorted(OF_A):
        zone.add(each, **GENERATED, **({} if is_terminating else LEAVING))
    zone.reconcile()
    stored = build.zone(build.deleting() if is_terminating else None, **zone.spec)
    ownership = OwnershipStatus.model_validate({"ownerID": "a", "problem": {"reason": "DuplicateOwner", "message": ""}})
    zone.overrides = within_time_limit().overrides
    zone.overrides["zone"] = replace(stored, status=stored.status.model_copy(update={"ownership": ownership}))

    zone.delete("a shop A")
    assert zone.published() == OF_A
    zone.delete("a shop AAAA")
    assert zone.published() == set()


def test_only_the_holder_can_delay_its_deletion() -> None:
    zone = within_time_limit()
    zone.add("team shop A")
    zone.add("team shop HTTPS")
    zone.add("b shop A", **LEAVING)
    zone.add("a shop TXT", **LEAVING)
    zone.delete("team shop A")
    assert zone.published() == {"team shop HTTPS", "a shop TXT"}


def test_namespace_without_a_grant_cannot_delay_its_deletion() -> None:
    zone = within_time_limit()
    for each in sorted(OF_A):
        zone.add(each, **LEAVING)
    zone.spec["allowedRecordSets"] = [grant("b")]
    zone.reconcile()
    zone.delete("a shop A")
    assert zone.published() == {"a shop AAAA"}


@pytest.mark.parametrize("atomic", [True, False])
@pytest.mark.parametrize(("is_evicted", "heir"), [(False, "c shop A"), (True, "b shop A")])
def test_equal_request_inherits_unless_the_holder_was_evicted(atomic: bool, is_evicted: bool, heir: str) -> None:
    zone = SharedZone(atomic=atomic)
    zone.add("a shop A")
    zone.declare("b shop A", **GENERATED)
    older = zone.claims["b shop A"]
    zone.claims["b shop A"] = replace(older, spec=older.spec.model_copy(update={"a": ABody(addresses=("192.0.2.2",))}))
    zone.add("c shop A", **GENERATED)

    if is_evicted:
        zone.spec["evictions"] = [{"namespace": "a"}]
    else:
        zone.delete("a shop A")
    zone.reconcile()
    zone.finish_deletions()

    assert zone.published() == {heir}


@pytest.mark.parametrize("labels", [{}, GENERATED["labels"]], ids=["written", "generated"])
@pytest.mark.parametrize("competitor", ["b shop A", "b shop CNAME", "b _acme-challenge.shop TXT"])
@pytest.mark.parametrize(("old", "new"), [(OF_A, {"a shop CNAME"}), ({"a shop CNAME"}, OF_A)])
def test_holder_keeps_its_hostname_through_a_replacement_in_two_steps(
    old: set[str], new: set[str], competitor: str, labels: dict[str, str]
) -> None:
    zone = SharedZone(atomic=False)
    for each in (*sorted(old), competitor, *sorted(new)):
        zone.add(each, labels=labels)

    for each in sorted(old):
        zone.delete(each)
        zone.reconcile()
        zone.finish_deletions()

    assert zone.published() == new


@pytest.mark.parametrize(("evicted", "left"), [("CNAME", "a shop A"), ("A", "b shop A")])
def test_eviction_of_one_side_of_a_replacement_in_two_steps(evicted: str, left: str) -> None:
    zone = SharedZone(atomic=False)
    for each in ("a shop A", "b shop A", "a shop CNAME"):
        zone.add(each, **GENERATED)
    zone.spec["evictions"] = [{"namespace": "a", "type": evicted}]
    zone.reconcile()

    zone.delete("a shop A")
    zone.reconcile()
    zone.finish_deletions()

    assert zone.published() == {left}


def test_holder_keeps_its_hostname_while_the_second_step_is_postponed() -> None:
    zone = SharedZone(atomic=False)
    for each in ("a shop CNAME", "b shop A", "b shop TXT", "a shop A"):
        zone.add(each)
    zone.delete("a shop CNAME")
    zone.reconcile()
    old = zone.claims.pop("a shop CNAME").key
    zone.units = [build.unit(unit.spec, gone=[old]) for unit in zone.units]

    (written,) = build.units(revert_changes(zone.reconcile(), [zone.claims["a shop A"].key]))

    assert [item.key for item in written.spec.record_sets] == [old]
    zone.units = [build.unit(written.spec, gone=[old])]
    assert zone.published() == {"a shop A", "b shop TXT"}


@pytest.mark.parametrize("atomic", [True, False])
@pytest.mark.parametrize(
    ("old", "new", "written", "status"),
    [
        (OF_A, "a shop CNAME", None, "Unknown"),
        ({"a shop CNAME"}, "a shop A", None, "Unknown"),
        ({*OF_A, "a shop TXT"}, "a shop CNAME", None, "False"),
        (OF_B, "a shop CNAME", None, "False"),
        (OF_A, "a shop CNAME", "a shop AAAA", "False"),
        (OF_A, "a shop CNAME", "a shop CNAME", "False"),
    ],
)
def test_only_the_type_change_of_a_source_is_no_failure(
    atomic: bool, old: set[str], new: str, written: str | None, status: str
) -> None:
    zone = SharedZone(atomic=atomic)
    for each in (*sorted(old), new):
        zone.add(each, **({} if each == written else GENERATED))
    assert zone.reconcile().record_results[zone.claims[new].key].status == status
