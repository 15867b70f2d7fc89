"""Tests for zones whose Provider does not support parts."""

from collections.abc import Sequence
from dataclasses import replace

import pytest

from controllers.api.condition import Reason
from controllers.api.record_set import RecordSet
from controllers.api.zone_unit import ZoneUnit
from controllers.core.state.parts import MAX_PART_ITEMS
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition
from tests.controllers.core.build import deleting, inputs, provider, record_set, units

WITHOUT_PARTS = provider(zoneUnit={"parts": None})
SMALL = [record_set(f"r{number:02}", f"w{number}") for number in range(MAX_PART_ITEMS + 2)]


def large(name: str, kilobytes: int, generation: int = 1) -> RecordSet:
    values = [f"{index:03}" + "x" * 1018 for index in range(kilobytes)]
    return record_set(name, name, type="TXT", txt={"values": values}, metadata={"generation": generation})


def compose_single(claims: Sequence[RecordSet], stored: Sequence[ZoneUnit] = ()) -> Composition:
    return compose(inputs(*claims, provider=WITHOUT_PARTS, units=stored))


def names(composition: Composition) -> dict[int, list[str]]:
    return {
        part: [item.record_set_name for item in spec.record_sets] for part, spec in (composition.parts or {}).items()
    }


def denied(composition: Composition) -> list[str]:
    return [key.name for key, result in composition.record_results.items() if result.reason is Reason.DENIED_BY_POLICY]


@pytest.fixture
def small_limits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.core.zoneunit.single_unit.MAX_UNIT_BYTES", 30 * 1024)
    monkeypatch.setattr("controllers.core.zoneunit.single_unit.MAX_GROWN_UNIT_BYTES", 36 * 1024)


def test_zone_is_split_only_if_the_provider_declares_parts() -> None:
    assert names(compose_single(SMALL)) == {0: [claim.key.name for claim in SMALL]}
    assert names(compose(inputs(*SMALL))).keys() == {0, 1}


@pytest.mark.usefixtures("small_limits")
def test_record_set_that_does_not_fit_fails_alone_until_there_is_room() -> None:
    claims = [large("a", 12), large("b", 12), large("c", 12), large("d", 1)]
    full = compose_single(claims)
    assert (names(full), denied(full)) == ({0: ["a", "b", "d"]}, ["c"])
    assert claims[2].key not in full.needs_finalizer
    assert denied(compose_single(claims, units(full))) == ["c"]
    assert names(compose_single(claims[1:], units(compose_single([claims[1]])))) == {0: ["b", "c", "d"]}


@pytest.mark.usefixtures("small_limits")
def test_edits_of_a_full_zone_share_the_reserve_and_keep_their_old_records_beyond_it() -> None:
    stored = units(compose_single([large("a", 13), large("b", 13)]))
    edited = compose_single([large("a", 18, generation=2), large("b", 18, generation=2)], stored)
    assert denied(edited) == ["b"]
    assert [item.observed_generation for item in units(edited)[0].spec.record_sets] == [2, 1]


@pytest.mark.usefixtures("small_limits")
def test_edit_that_adds_nothing_is_applied_to_an_oversized_zone() -> None:
    stored = units(compose(inputs(large("a", 40))))
    assert denied(compose_single([large("a", 39, generation=2)], stored)) == []


def test_parts_that_the_provider_takes_for_zones_are_merged_without_other_changes() -> None:
    stored = units(compose(inputs(*SMALL)))
    merged = compose_single([*SMALL, record_set("new", "new")], stored)
    assert names(merged) == {0: [claim.key.name for claim in SMALL]}
    assert merged.stale_results == {claim.key for claim in SMALL}


@pytest.mark.parametrize("obstacle", ["supports parts", "Delete some RecordSets"])
def test_parts_that_cannot_be_merged_stay_and_take_only_deletions(
    obstacle: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    main, part = units(compose(inputs(*SMALL)))
    if obstacle == "supports parts":
        part = replace(part, status=part.status.model_copy(update={"zone": None}))
    else:
        monkeypatch.setattr("controllers.core.zoneunit.single_unit.MAX_GROWN_UNIT_BYTES", 1024)
    deleted = record_set(SMALL[-1].key.name, SMALL[-1].spec.name, metadata=deleting())
    frozen = compose_single([*SMALL[:-1], deleted, record_set("new", "new")], [main, part])
    assert frozen.zone_result is not None
    assert frozen.zone_result.reason is Reason.OWNER_STATE_NOT_RESOLVED
    assert obstacle in frozen.zone_result.message
    assert [[item.deletion_requested for item in each.spec.record_sets] for each in units(frozen)] == [
        [False] * MAX_PART_ITEMS,
        [False, True],
    ]
    assert frozen.stale_results == {claim.key for claim in SMALL}
