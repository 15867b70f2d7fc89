"""Tests for the share of a reconcile that one tenant's changes may take."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from controllers.api.endpoint_group import OWNER_NAME_LABEL, OWNER_NAMESPACE_LABEL
from controllers.api.group import CORE_FINALIZER
from controllers.api.record_set import RecordSet
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.api.zone_unit import ZoneUnit
from controllers.core.state.inputs import (
    ZoneInputs,
)
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition
from controllers.core.zoneunit.pacing import (
    MAX_DYNAMIC_CHANGES,
    SHARE_OBJECTS,
    StatusShares,
    find_backlog,
    postpone_excess,
)
from lib.kube.objects import ObjectKey
from tests.controllers.core.build import (
    TYPES,
    condition,
    deleting,
    inputs,
    provider,
    record_set,
    unit,
    units,
    zone,
)
from tests.controllers.core.withdrawal.build import withdrawal

SHARE = SHARE_OBJECTS
GRANT = {
    "namespaces": {"selector": {"matchExpressions": [{"key": "blocked", "operator": "DoesNotExist"}]}},
    "records": [{"name": {"pattern": ".*"}, "types": TYPES}],
}
SHARED = zone(allowedRecordSets=[GRANT])
ATOMIC = provider(zoneUnit={"atomicReplacement": True})
LARGE: dict[str, Any] = {"type": "TXT", "txt": {"values": [f"{number}{'x' * 3900}" for number in range(9)]}}
"""Three of these fit in a share."""
OTHER = record_set("z-other", "other", namespace="other")


def burst(count: int, namespace: str = "busy", **fields: Any) -> list[RecordSet]:
    return [record_set(f"r{n:03}", f"r{n:03}", namespace=namespace, **fields) for n in range(count)]


def stored(*claims: RecordSet) -> list[ZoneUnit]:
    return units(compose(inputs(*claims, zone=SHARED, provider=ATOMIC)))


def given(claims: Sequence[RecordSet], current: Sequence[ZoneUnit]) -> ZoneInputs:
    return inputs(*claims, zone=SHARED, provider=ATOMIC, units=current)


def pace(zone_inputs: ZoneInputs, waiting: Sequence[ObjectKey] = ()) -> Composition:
    return postpone_excess(zone_inputs, compose(zone_inputs), waiting)[0]


def postponed(zone_inputs: ZoneInputs, waiting: Sequence[ObjectKey] = ()) -> tuple[ObjectKey, ...]:
    return postpone_excess(zone_inputs, compose(zone_inputs), waiting)[1]


def changed(composition: Composition) -> set[ObjectKey]:
    assert composition.parts is not None
    items = (item for spec in composition.parts.values() for item in spec.record_sets)
    return {item.key for item in items if item != composition.current.items.get(item.key)}


def keys(claims: Sequence[RecordSet]) -> set[ObjectKey]:
    return {claim.key for claim in claims}


@pytest.mark.parametrize(("fields", "fitting"), [({}, SHARE), (LARGE, 3)], ids=["many", "large"])
def test_burst_of_one_namespace_does_not_delay_another(fields: dict[str, Any], fitting: int) -> None:
    claims = burst(fitting + 5, **fields)
    zone_inputs = given([*claims, OTHER], stored())
    paced = pace(zone_inputs)
    written = keys([*claims[:fitting], OTHER])
    assert changed(paced) == paced.needs_finalizer == paced.record_results.keys() == written
    assert set(postponed(zone_inputs)) == keys(claims[fitting:])


@pytest.mark.slow
def test_oversized_part_takes_several_changes_at_once() -> None:
    """A zone keeps all its items in part 0 if its Provider declares parts only later."""
    first, *others = stored(*burst(20 * SHARE))
    items = tuple(item for each in (first, *others) for item in each.spec.record_sets)
    oversized = unit(first.spec.model_copy(update={"record_sets": items, "parts": ()}))
    edited = burst(20 * SHARE, metadata={"generation": 2}, ttl=60)
    assert len(changed(pace(given(edited, [oversized])))) == SHARE


def test_change_that_exceeds_a_share_is_written_alone() -> None:
    claims = burst(2, type="TXT", txt={"values": [f"{number}{'<' * 3900}" for number in range(7)]})
    assert changed(pace(given(claims, stored()))) == keys(claims[:1])


def test_small_changes_to_large_parts_count_as_large() -> None:
    huge: dict[str, Any] = {"type": "TXT", "txt": {"values": [f"{number}{'x' * 3900}" for number in range(16)]}}
    neighbours = [record_set(f"r{n:03}-txt", f"r{n:03}", namespace="busy", **huge) for n in range(8)]
    current = stored(*burst(8), *neighbours)
    assert len(current) == 8
    paced = pace(given([*burst(8, metadata={"generation": 2}, ttl=60), *neighbours], current))
    assert len(changed(paced)) == 2


def test_every_change_is_written_in_the_end() -> None:
    claims = burst(10, metadata={"generation": 2, "finalizers": [CORE_FINALIZER]}, **LARGE)
    current = stored(*burst(10, type="TXT", txt={"values": ["small"]}))
    for _ in range(5):
        paced = pace(given(claims, current))
        assert paced.needs_finalizer == keys(claims)
        current = units(paced)
        assert sorted(item.key for part in current for item in part.spec.record_sets) == sorted(keys(claims))
    assert not changed(compose(given(claims, current)))


def test_postponed_changes_go_first() -> None:
    claims = burst(9, **LARGE)
    zone_inputs = given(claims, stored())
    # Nothing is stored in between, as if the API server rejected every change.
    first = pace(zone_inputs)
    second = pace(zone_inputs, postponed(zone_inputs))
    third = pace(zone_inputs, postponed(zone_inputs, postponed(zone_inputs)))
    assert [changed(each) for each in (first, second, third)] == [keys(claims[n : n + 3]) for n in (0, 3, 6)]


@pytest.mark.parametrize(("namespace", "written"), [("busy", 3), ("team", 10)])
def test_status_writes_of_a_tenant_are_limited(namespace: str, written: int) -> None:
    claims = burst(10, namespace, **LARGE)
    shares = StatusShares(given([*claims, OTHER], stored()))
    assert sum(map(shares.try_acquire, claims)) == written
    assert shares.try_acquire(OTHER)


@pytest.mark.parametrize(("ready", "written"), [("False", SHARE), ("True", 2 * SHARE)])
def test_withdrawal_statuses_use_the_share_unless_ready_may_be_wrong(ready: str, written: int) -> None:
    shares = StatusShares(given([], stored()))
    claim = withdrawal(status={"conditions": [condition("Ready", ready, "Withdrawn")]})
    claim = replace(claim, meta=replace(claim.meta, namespace="busy"))
    assert sum(shares.try_acquire(claim) for _ in range(2 * SHARE)) == written


def test_finalizers_that_a_tenant_has_removed_are_restored_in_shares() -> None:
    claims = burst(SHARE + 5, metadata={"finalizers": []})
    assert pace(given(claims, stored(*claims))).needs_finalizer == keys(claims[:SHARE])


def test_terminating_record_sets_are_released_in_shares() -> None:
    claims = burst(SHARE + 5, metadata=deleting())
    assert pace(given(claims, stored())).needs_finalizer == keys(claims[SHARE:])


def test_postponed_deletions_keep_their_finalizers() -> None:
    claims = burst(5, metadata=deleting(), **LARGE)
    paced = pace(given(claims, stored(*burst(5, **LARGE))))
    assert len(changed(paced)) == 3
    assert paced.needs_finalizer == keys(claims)


def test_unchanged_records_do_not_use_up_the_share() -> None:
    unchanged = burst(3, metadata={"finalizers": [CORE_FINALIZER]}, **LARGE)
    added = record_set("z-added", "z", namespace="busy", **LARGE)
    # A new generation of the Zone changes the spec of every part.
    zone_inputs = replace(
        given([*unchanged, added], stored(*unchanged)), zone=zone({"generation": 2}, allowedRecordSets=[GRANT])
    )
    assert not postponed(zone_inputs)


def test_changes_to_one_name_stay_together() -> None:
    sibling = record_set("z-sibling", "r000", namespace="busy")
    assert sibling.key in changed(pace(given([*burst(5, **LARGE), sibling], stored())))


@pytest.mark.parametrize(("old_namespace", "new_namespace"), [("busy", "other"), ("other", "busy")])
def test_replacement_is_written_completely_or_not_at_all(old_namespace: str, new_namespace: str) -> None:
    old = record_set("z-old", namespace=old_namespace, metadata=deleting())
    new = record_set("z-new", namespace=new_namespace, type="CNAME", cname={"target": "example.net"})
    claims = burst(5, **LARGE)
    zone_inputs = given([*claims, old, new], stored(record_set("z-old", namespace=old_namespace)))
    pair = keys([old, new])
    assert pair <= changed(compose(zone_inputs))
    paced = pace(zone_inputs, waiting=sorted(keys(claims)))
    assert pair & changed(paced) == (pair if new_namespace == "other" else set())


@pytest.mark.parametrize(("excess", "is_together"), [(0, True), (1, False)])
def test_dynamic_updates_stay_together_up_to_a_limit(excess: int, is_together: bool) -> None:
    claims = burst(MAX_DYNAMIC_CHANGES + excess, metadata={"labels": {DYNAMIC_LABEL: "true"}})
    assert len(changed(pace(given(claims, stored())))) == (len(claims) if is_together else SHARE)


@pytest.mark.parametrize(
    "spec", [{}, {"allowedRecordSets": [GRANT], "evictions": [{"namespace": "busy"}]}], ids=["revoked", "evicted"]
)
def test_decisions_of_the_zone_owner_are_not_postponed(spec: dict[str, Any]) -> None:
    claims = burst(5, **LARGE)
    zone_inputs = replace(given(claims, stored(*claims)), zone=zone({"generation": 2}, **spec))
    assert changed(pace(zone_inputs)) == keys(claims)


@pytest.mark.parametrize(
    ("namespace", "source_namespace", "written"),
    [("team", "busy", 5), ("endpoints", "team", 5), ("endpoints", "busy", 3), ("busy", "team", 3)],
    ids=["owner", "owner's source", "tenant's source", "forged label"],
)
def test_only_the_owner_has_no_limit(namespace: str, source_namespace: str, written: int) -> None:
    claims = burst(5, namespace, metadata={"labels": {OWNER_NAMESPACE_LABEL: source_namespace}}, **LARGE)
    zone_inputs = given(claims, stored()).with_endpoint_namespaces(frozenset(["endpoints"]))
    assert len(changed(pace(zone_inputs))) == written


def test_rebuilt_zone_units_get_every_record() -> None:
    assert len(changed(pace(given(burst(5, **LARGE), [])))) == 5


def test_nothing_is_postponed_while_the_storage_version_changes() -> None:
    zone_inputs = given(burst(5, **LARGE), stored())
    versions = replace(zone_inputs.versions, previous={"v0": zone_inputs.versions.storage})
    assert not postpone_excess(replace(zone_inputs, versions=versions), compose(zone_inputs), ())[1]


def test_empty_part_stays_while_part_0_lists_it() -> None:
    [main] = stored()
    empty = [unit(main.spec.model_copy(update={"part": part})) for part in range(1, 6)]
    paced = pace(given(burst(5, **LARGE), [main, *empty]))
    assert paced.parts is not None
    assert 2 in paced.parts[0].parts
    assert paced.parts.keys() >= set(paced.parts[0].parts)


@pytest.mark.parametrize(
    ("namespace", "name", "is_left_out"),
    [
        ("other", "unrelated", True),
        ("other", "last", False),
        ("other", "below.last", False),
        ("other", "*", False),
        ("other", "@", False),
        ("busy", "below.last", True),
        ("busy", "last", False),
    ],
)
def test_backlog_is_composed_only_where_it_can_affect_another_record_set(
    namespace: str, name: str, is_left_out: bool
) -> None:
    generated = {"labels": {OWNER_NAME_LABEL: "source"}}
    last = record_set("last", "last", namespace="busy", metadata=generated)
    waiting = [*burst(SHARE, metadata=generated), record_set("by-hand", "by-hand", namespace="busy"), last]
    zone_inputs = given([*waiting, record_set("new", name, namespace=namespace)], stored())
    assert find_backlog(zone_inputs, [each.key for each in waiting], ()) == ({last.key} if is_left_out else set())
    assert not find_backlog(zone_inputs, [each.key for each in waiting], {last.key}), "an edit is always composed"
