"""Tests for fallback specs and error reporting when a ZoneUnit write is rejected."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import ConditionStatus, Reason
from controllers.api.zone_unit import UnitRecordSet, ZoneUnitSpec
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.write_failure import (
    WriteFailure,
    apply_finalizer_failures,
    apply_write_failures,
    errors_by_claim,
    fallback_specs,
)
from lib.kube.errors import Invalid, StatusCause, TooLarge
from tests.controllers.core.build import deleting, inputs, provider, record_set, units


def spec(**texts: str | None) -> ZoneUnitSpec:
    """Build a part with one TXT item per argument. None marks the item for deletion."""
    claims = [record_set(name, name, type="TXT", txt={"values": [text or "former"]}) for name, text in texts.items()]
    parts = compose(inputs(*claims)).parts
    assert parts is not None
    items = [item.model_copy(update={"deletion_requested": texts[item.name] is None}) for item in parts[0].record_sets]
    return parts[0].model_copy(update={"record_sets": tuple(items)})


def txt_values(part: ZoneUnitSpec) -> dict[str, Any]:
    return {item.name: None if item.deletion_requested else _text(item) for item in part.record_sets}


def _text(item: UnitRecordSet) -> str:
    assert item.txt is not None
    return item.txt.values[0]


def test_first_fallback_omits_only_the_item_that_grows_most() -> None:
    old = spec(a="a", b="b", c="c", d="former")
    new = spec(a="a" * 3000, b="bb", c="c", d=None, e="e" * 500)
    first, last = fallback_specs(old, new)
    assert txt_values(first) == {"a": "a", "b": "bb", "c": "c", "d": None, "e": "e" * 500}
    assert txt_values(last) == {"a": "a", "b": "b", "c": "c", "d": None}


def test_items_named_in_the_api_error_are_omitted_first() -> None:
    old, new = spec(a="a", b="b"), spec(a="a" * 3000, b="bb", c="c", d="d")
    fields = ("spec.recordSets[1].txt.values[0]", "spec.recordSets[2].ttl", "spec.recordSets", "spec.zone", "")
    causes = tuple(StatusCause(field, "FieldValueInvalid", "no") for field in fields)
    named = errors_by_claim(Invalid("no", code=422, reason="Invalid", causes=causes), new)
    first, second, last = fallback_specs(old, new, named)
    assert txt_values(first) == {"a": "a" * 3000, "b": "b", "d": "d"}
    assert txt_values(second) == {"a": "a", "b": "bb", "c": "c", "d": "d"}
    assert last == old


def test_fallback_is_not_repeated_when_the_invalid_item_is_the_largest() -> None:
    new = spec(a="a" * 3000, b="b")
    named = {item.key for item in new.record_sets if item.name == "a"}
    first, last = fallback_specs(spec(), new, named)
    assert [txt_values(each) for each in (first, last)] == [{"b": "b"}, {}]


def test_largest_new_item_is_omitted() -> None:
    first, _ = fallback_specs(spec(a="a"), spec(a="aa", b="b" * 3000))
    assert txt_values(first) == {"a": "aa"}


def test_single_change_falls_back_to_the_old_spec() -> None:
    old = spec(a="a", b="b")
    (last,) = fallback_specs(old, spec(a="a" * 3000, b="b"))
    assert last == old


def test_fallback_keeps_changes_to_the_allowed_flag() -> None:
    old = spec(a="a")
    new = old.model_copy(
        update={"record_sets": tuple(item.model_copy(update={"allowed": False}) for item in old.record_sets)}
    )
    assert list(fallback_specs(old, new)) == [new]


def test_only_unwritten_record_sets_report_the_failure() -> None:
    first = [record_set(name, name) for name in ("a", "b", "c")]
    stored_units = units(compose(inputs(*first)))
    edited = [record_set(name, name, metadata={"generation": 2}, ttl=77) for name in ("a", "b")]
    composed = compose(inputs(*edited, first[2], units=stored_units))
    assert composed.parts is not None
    before = {item.key: item for item in stored_units[0].spec.record_sets}
    stored = composed.parts[0].model_copy(
        update={
            "record_sets": tuple(
                before[item.key] if item.name == "a" else item for item in composed.parts[0].record_sets
            )
        }
    )
    failed = apply_write_failures(composed, {0: WriteFailure(0, TooLarge("2 MB", code=413, reason=""), stored)})
    reported = {key.name: (each.status, each.reason, each.message) for key, each in failed.record_results.items()}
    accepted = (ConditionStatus.TRUE, Reason.ACCEPTED, "")
    assert reported["b"] == reported["c"] == accepted
    message = "ZoneUnit part 0 is too large: 2 MB"
    assert reported["a"] == (ConditionStatus.UNKNOWN, Reason.RECONCILE_ERROR, message)
    assert failed.zone_result == composed.zone_result


def test_zone_reports_the_error_when_its_zone_unit_cannot_be_created() -> None:
    composed = compose(inputs(record_set("a")))
    error = Invalid("spec.zone: no", code=422, reason="Invalid")
    failed = apply_write_failures(composed, {0: WriteFailure(0, error, None)})
    assert failed.zone_result is not None
    assert (failed.zone_result.status, failed.zone_result.reason) == (ConditionStatus.UNKNOWN, Reason.RECONCILE_ERROR)
    assert failed.zone_result.message == "ZoneUnit part 0 was rejected: spec.zone: no"
    assert {each.reason for each in failed.record_results.values()} == {Reason.RECONCILE_ERROR}


def test_record_set_does_not_see_errors_of_other_record_sets() -> None:
    """They may be in different namespaces."""
    composed = compose(inputs(*(record_set(name, name) for name in ("a", "b", "c"))))
    assert composed.parts is not None
    fields = (("spec.recordSets[0].ttl", "found 1"), ("spec.recordSets[0].a", "found 2"), ("spec.recordSets[1]", "odd"))
    causes = tuple(StatusCause(field, "FieldValueInvalid", message) for field, message in fields)
    error = Invalid("all of it", code=422, reason="Invalid", causes=causes)
    failed = WriteFailure(0, error, None, errors_by_claim(error, composed.parts[0]))
    reported = {
        key.name: each.message for key, each in apply_write_failures(composed, {0: failed}).record_results.items()
    }
    beginning = "ZoneUnit part 0 was rejected: "
    assert reported == {
        "a": f"{beginning}ttl: found 1; a: found 2",
        "b": f"{beginning}odd",
        "c": f"{beginning}another change in the same write is invalid.",
    }


def test_rejected_replacement_reports_the_error_and_the_replaced_record_set_names_it() -> None:
    atomic = provider(zoneUnit={"atomicReplacement": True})
    (stored,) = units(compose(inputs(record_set("old"), provider=atomic)))
    old, new = record_set("old", metadata=deleting()), record_set("new")
    composed = compose(inputs(old, new, provider=atomic, units=[stored]))
    failed = apply_write_failures(composed, {0: WriteFailure(0, Invalid("no"), stored.spec)})
    assert failed.record_results[new.key].reason is Reason.RECONCILE_ERROR
    assert "team/new blocks" in failed.record_results[old.key].message


@pytest.mark.parametrize("part", [0, 1])
def test_finalizer_failure_leaves_only_part_0_empty(part: int) -> None:
    claim = record_set("www")
    composed = compose(inputs(claim))
    assert composed.parts is not None
    desired = {part: composed.parts[0].model_copy(update={"part": part})}
    parts = apply_finalizer_failures(replace(composed, parts=desired), {claim.key: "no"}).parts
    assert parts is not None
    assert {number: each.record_sets for number, each in parts.items()} == ({} if part else {0: ()})


def test_finalizer_failure_keeps_a_new_part_that_has_other_items() -> None:
    failed, other = record_set("www"), record_set("mail", "mail")
    composed = compose(inputs(failed, other))
    assert composed.parts is not None
    desired = {1: composed.parts[0].model_copy(update={"part": 1})}
    parts = apply_finalizer_failures(replace(composed, parts=desired), {failed.key: "no"}).parts
    assert parts is not None
    assert [item.key for item in parts[1].record_sets] == [other.key]


def test_failure_of_another_part_is_reported_on_its_record_sets() -> None:
    claim = record_set("www")
    composed = compose(inputs(claim))
    assert composed.parts is not None
    desired = {1: composed.parts[0].model_copy(update={"part": 1})}
    failed = apply_write_failures(replace(composed, parts=desired), {1: WriteFailure(1, Invalid("no"), None)})
    assert failed.record_results[claim.key].reason is Reason.RECONCILE_ERROR
