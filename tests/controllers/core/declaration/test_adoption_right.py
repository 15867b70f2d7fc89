"""`mayAdopt` tells the provider that a grant lists an item's name and type for its tenant."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.derived import INCLUDED, TENANT_LABEL
from controllers.api.endpoint_group import OWNER_NAMESPACE_LABEL
from controllers.api.group import CORE_FINALIZER
from controllers.api.zone_unit import items_of
from controllers.core.state.inputs import IncludeInputs, Namespaces
from controllers.core.zoneunit.acceptance import with_pending_claims
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.compose import compose
from tests.controllers.core import build
from tests.controllers.core.declaration.tenants import LABELS, SharedZone, grant

EVERYONE = {"namespaces": {"from": "All"}}
GENERATED_FOR_A = {OWNER_NAMESPACE_LABEL: "a"}


def adopters(zone: SharedZone) -> set[str]:
    zone.reconcile()
    return {f"{item.tenant} {item.name} {item.type}" for item in items_of(zone.units) if item.may_adopt}


def test_only_a_grant_that_lists_the_name_and_type_gives_the_right() -> None:
    zone = SharedZone(EVERYONE, grant("a team", "www|api", "A"))
    for each in ("a www A", "a www AAAA", "a shop A", "b api A", "team @ A"):
        zone.declare(each)

    assert adopters(zone) == {"a www A"}


@pytest.mark.parametrize(("granted", "expected"), [("a endpoints", {"a www A"}), ("a", set()), ("endpoints", set())])
def test_generated_record_set_needs_the_right_in_both_namespaces(granted: str, expected: set[str]) -> None:
    zone = SharedZone(EVERYONE, grant(granted))
    zone.overrides["namespaces"] = Namespaces(LABELS, endpoint=frozenset({"endpoints"}))
    zone.declare("endpoints www A", labels=GENERATED_FOR_A)

    assert adopters(zone) == expected


def test_included_record_has_the_right_of_its_tenant_in_the_source_zone() -> None:
    zone = SharedZone(EVERYONE)
    zone.overrides["include"] = IncludeInputs(build.zone(allowedRecordSets=[EVERYONE, grant("a")]))
    zone.declare("team www A", labels=dict([INCLUDED.label, (TENANT_LABEL, "a")]))
    zone.declare("team api A", labels=dict([INCLUDED.label, (TENANT_LABEL, "b")]))
    zone.declare("a shop A")

    assert adopters(zone) == {"a www A"}


@pytest.mark.parametrize("remaining", [[EVERYONE], []])
def test_right_goes_with_its_grant_and_is_no_change_for_the_guard(remaining: list[dict[str, Any]]) -> None:
    zone = SharedZone(grant("a"))
    zone.overrides["zone_class"] = build.zone_class(changeGuard={"maxPercent": 1, "minRecords": 1})
    zone.declare("a www A")
    assert adopters(zone) == {"a www A"}

    zone.spec["allowedRecordSets"] = remaining
    composition = zone.reconcile()

    assert composition.change_set is None
    assert adopters(zone) == set()


def test_converged_record_set_follows_the_labels_of_its_tenant() -> None:
    claim = build.record_set("www", metadata={"labels": GENERATED_FOR_A, "finalizers": [CORE_FINALIZER]})
    inputs = build.inputs(zone=build.zone(allowedRecordSets=[EVERYONE, grant("a")]), labels=LABELS)
    inputs = inputs.with_endpoint_namespaces(frozenset({"team"}))
    cache = CompositionCache()
    cache.observe(claim.key, claim)
    inputs = replace(inputs, units=tuple(build.units(compose(with_pending_claims(inputs, cache), cache))))
    item = compose(with_pending_claims(inputs, cache), cache).current.items[claim.key]
    cache.mark_if_converged(claim, item)
    assert item.may_adopt
    assert claim.key in cache.converged

    relabeled = replace(inputs, namespaces=replace(inputs.namespaces, labels={**LABELS, "a": {}}))
    composition = compose(with_pending_claims(relabeled, cache), cache)

    assert [each.may_adopt for each in items_of(build.units(composition))] == [None]
    assert not composition.stale_results
