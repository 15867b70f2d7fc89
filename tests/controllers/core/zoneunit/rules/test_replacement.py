"""Tests for writing a deletion and its replacement to the ZoneUnit together."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.endpoint_group import OWNER_NAME_LABEL, OWNER_NAMESPACE_LABEL
from controllers.api.record_set import RecordSet
from controllers.api.replacement import find_replacements
from controllers.core.state.inputs import ReplacementInputs
from controllers.core.state.parts import assign_parts, build_item
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition
from controllers.core.zoneunit.write_failure import apply_finalizer_failures
from tests.controllers.core.build import NOW, deleting, inputs, provider, record_set, stored_in, units

ATOMIC = provider(zoneUnit={"atomicReplacement": True})
CNAME: dict[str, Any] = {"type": "CNAME", "cname": {"target": "example.net"}}
AAAA: dict[str, Any] = {"type": "AAAA", "aaaa": {"addresses": ["2001:db8::1"]}}
OLD, TERMINATING = record_set("old"), record_set("old", metadata=deleting())


def step(previous: Composition | None, *claims: RecordSet) -> Composition:
    return compose(inputs(*claims, provider=ATOMIC, units=units(previous) if previous else ()))


def deletions(composition: Composition) -> dict[str, bool]:
    assert composition.parts is not None
    return {item.key.name: item.deletion_requested for item in composition.parts[0].record_sets}


@pytest.mark.parametrize("new", [record_set("new"), record_set("new", **CNAME)])
def test_deletion_and_replacement_are_written_together_or_not_at_all(new: RecordSet) -> None:
    composed = step(step(None, OLD), TERMINATING, new, record_set("third"))
    assert deletions(composed) == {"old": True, "new": False}
    assert deletions(apply_finalizer_failures(composed, {new.key: ""})) == {"old": False}
    assert deletions(step(composed, OLD, new)) == deletions(composed), "a recreated RecordSet must not revive its item"


@pytest.mark.parametrize(
    ("other", "is_revived"),
    [
        pytest.param(record_set("new", namespace="outsider"), True, id="no grant"),
        pytest.param(record_set("new", disabled=True), True, id="disabled"),
        pytest.param(record_set("new"), False, id="valid"),
    ],
)
def test_only_a_valid_competitor_keeps_an_enabled_record_set_from_its_item(other: RecordSet, is_revived: bool) -> None:
    disabled = step(step(None, OLD), record_set("old", disabled=True))
    assert deletions(step(disabled, OLD, other))["old"] is not is_revived


def test_replacement_joins_the_part_of_the_replaced_item() -> None:
    old, new = build_item(OLD).model_copy(update={"deletion_requested": True}), build_item(record_set("new"))
    assert assign_parts([old, new], stored_in({3: [old]})) == {0: [], 3: [new, old]}


@pytest.mark.parametrize("endpoint", ["shop", "renamed"])
def test_generated_addresses_stay_until_their_cname_is_admitted(endpoint: str) -> None:
    labels = {OWNER_NAMESPACE_LABEL: "team", OWNER_NAME_LABEL: "shop"}
    old = record_set("old", metadata=deleting(labels=labels))
    new = record_set("new", metadata={"labels": labels | {OWNER_NAME_LABEL: endpoint}}, **CNAME)
    ipv6 = record_set("ipv6", **AAAA)
    before = step(None, OLD, ipv6)
    assert deletions(step(before, old, ipv6, new)) == {"old": False, "ipv6": False}
    assert deletions(step(before, TERMINATING, ipv6, new)) == {"old": True, "ipv6": False}
    after = step(before, old, record_set("ipv6", metadata=deleting(), **AAAA), new)
    assert deletions(after) == {"old": True, "ipv6": True, "new": False}


@pytest.mark.parametrize(("cutoff", "held"), [("2000-01-01T00:00:00Z", True), (NOW, False)])
def test_deletion_waits_briefly_for_the_others_that_a_cname_needs(cutoff: str, held: bool) -> None:
    ipv6 = record_set("ipv6", **AAAA)
    given = inputs(TERMINATING, ipv6, record_set("new", **CNAME), provider=ATOMIC, units=units(step(None, OLD, ipv6)))
    composed = compose(replace(given, replacement=ReplacementInputs(cutoff)))
    assert deletions(composed) == {"old": not held, "ipv6": False}
    assert bool(composed.find_held()) is held


def test_rejected_zone_keeps_records_only_for_a_replacement_in_their_namespace() -> None:
    def without_class(new: RecordSet) -> Composition:
        return compose(inputs(TERMINATING, new, zone_class=None, provider=ATOMIC, units=units(step(None, OLD))))

    held = without_class(record_set("new"))
    assert held.parts is None
    assert "/new blocks" in held.record_results[OLD.key].message
    assert deletions(without_class(record_set("new", namespace="other"))) == {"old": True}
    assert deletions(without_class(record_set("new", **AAAA))) == {"old": True}


def test_types_of_one_name_share_a_part() -> None:
    old, ipv6 = build_item(OLD), build_item(record_set("ipv6", **AAAA))
    assert assign_parts([old, ipv6], stored_in({3: [old]})) == {0: [], 3: [ipv6, old]}


def test_provider_without_atomic_replacement_deletes_at_once() -> None:
    stored = units(step(None, OLD))
    assert deletions(compose(inputs(TERMINATING, record_set("new"), zone_class=None, units=stored))) == {"old": True}


@pytest.mark.parametrize(("atomic", "other"), [(True, []), (False, [record_set("ipv6", **AAAA)])])
def test_recreated_record_set_revives_an_item_that_cannot_have_been_replaced(
    atomic: bool, other: list[RecordSet]
) -> None:
    requested = step(step(None, OLD, *other), TERMINATING, *other)
    revived = compose(inputs(OLD, *other, provider=ATOMIC if atomic else provider(), units=units(requested)))
    assert deletions(revived)["old"] is False


def test_deletion_does_not_wait_for_a_cname_when_another_replacement_is_admitted() -> None:
    generated = {"labels": {OWNER_NAMESPACE_LABEL: "team", OWNER_NAME_LABEL: "shop"}}
    old, cname = record_set("old", metadata=deleting(**generated)), record_set("z", metadata=generated, **CNAME)
    assert deletions(step(step(None, OLD), old, record_set("new"), cname)) == {"old": True, "new": False}


def test_single_address_does_not_wait_for_a_cname_that_another_type_blocks() -> None:
    text = record_set("text", type="TXT", txt={"values": ["x"]})
    given = inputs(TERMINATING, text, record_set("new", **CNAME), provider=ATOMIC, units=units(step(None, OLD, text)))
    assert deletions(compose(replace(given, replacement=ReplacementInputs("2000-01-01T00:00:00Z"))))["old"] is True


def test_item_without_a_grant_replaces_nothing() -> None:
    old, new = build_item(OLD).model_copy(update={"deletion_requested": True}), build_item(record_set("new"))
    assert find_replacements([old, new])
    assert not find_replacements([old, new.model_copy(update={"allowed": False})])
