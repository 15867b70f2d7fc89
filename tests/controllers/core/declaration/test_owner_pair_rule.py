"""Tests for conflicts between RecordSets with the same DNS name."""

from itertools import combinations
from random import Random
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from controllers.api.condition import ConditionResult, Reason
from controllers.api.provider import Provider
from controllers.api.record_set import RecordSet
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.declaration.owner import PairRules
from controllers.core.providercontract.contract import Contract
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition
from lib.kube.objects import ObjectKey
from tests.controllers.core.build import TYPES, inputs, provider, record_set, schema, two_versions, units, zone
from tests.controllers.core.declaration.payloads import BODIES, FLATTENING

TYPE_PAIRS = [tuple(sorted(pair)) for pair in combinations(TYPES, 2)]


def claim(name: str, record_type: str, owner: str = "www", **more: Any) -> RecordSet:
    return record_set(name, owner, type=record_type, **BODIES[record_type], **more)


def acceptance(composition: Composition, of: RecordSet) -> ConditionResult:
    return composition.record_results[of.key]


def items(composition: Composition) -> dict[ObjectKey, UnitRecordSet]:
    assert composition.parts is not None
    return {item.key: item for spec in composition.parts.values() for item in spec.record_sets}


def can_coexist(pair: tuple[str, ...], flattening: bool) -> bool:
    if flattening and "NS" in pair:
        return False
    return "CNAME" not in pair or (flattening and set(pair) - {"CNAME"} <= {"TXT", "MX", "CAA"})


@pytest.mark.parametrize("flattening", [False, True])
@pytest.mark.parametrize("pair", TYPE_PAIRS)
def test_record_type_coexistence_follows_provider_rules(pair: tuple[str, str], flattening: bool) -> None:
    rules = provider(**FLATTENING) if flattening else provider()
    for first, second in (pair, reversed(pair)):
        older, younger = claim("a-older", first), claim("b-younger", second)
        composed = compose(inputs(younger, older, provider=rules))
        assert acceptance(composed, older).accepted
        assert acceptance(composed, younger).accepted is can_coexist(pair, flattening), (first, second)
        if not can_coexist(pair, flattening):
            assert acceptance(composed, younger).reason is Reason.RECORD_SET_CONFLICT
            assert f"RecordSet team/a-older owns {first} at www; " in acceptance(composed, younger).message


def test_conflict_message_includes_the_provider_rule() -> None:
    ns, txt = claim("a", "NS"), claim("b", "TXT")
    message = acceptance(compose(inputs(ns, txt, provider=provider(**FLATTENING))), txt).message
    assert "NS must be the only type." in message
    assert "hosted.dns.appthrust.io/v1alpha1" in message


def test_duplicate_type_conflicts_regardless_of_provider_rules() -> None:
    generous = {"disableValidations": [{"name": "forbid-cname-coexistence", "when": "true"}]}
    one, other = claim("a", "CNAME"), claim("b", "CNAME")
    composed = compose(inputs(one, other, provider=provider(zoneUnit=generous)))
    assert acceptance(composed, other).reason is Reason.RECORD_SET_CONFLICT


def test_different_names_do_not_conflict() -> None:
    cname, a = claim("a", "CNAME", "www"), claim("b", "A", "web")
    assert len(items(compose(inputs(cname, a)))) == 2


def test_pair_rules_can_read_zone_provider_and_versions() -> None:
    rule = (
        "zone.domainName == 'example.com' && zone.namespace == 'team' && zone.name == 'example'"
        " && provider.name == 'hosted.dns.appthrust.io' && provider.version == 'v1alpha1' && toVersion == 'v2'"
    )
    both = [claim("a", "A"), claim("b", "TXT")]
    holding = two_versions(storage={"zoneUnit": {"validationRules": [{"rule": rule}]}})
    assert len(items(compose(inputs(*both, provider=holding)))) == 2
    broken = two_versions(storage={"zoneUnit": {"validationRules": [{"rule": f"!({rule})"}]}})
    assert len(items(compose(inputs(*both, provider=broken)))) == 1


def test_pair_rules_come_from_the_storage_version() -> None:
    both = [claim("a", "A"), claim("b", "TXT")]
    never = {"zoneUnit": {"validationRules": [{"rule": "false"}]}}
    assert len(items(compose(inputs(*both, provider=two_versions(served=never))))) == 2
    assert len(items(compose(inputs(*both, provider=two_versions(storage=never))))) == 1


def test_rule_evaluation_error_is_a_conflict_that_names_the_rule() -> None:
    failing = {"validationRules": [{"rule": "self.ttl > other.ttl || self.ttl <= other.ttl"}]}
    toggles = {"zoneUnit": {**failing}, "recordSet": without_ttl()}
    one, other = claim("a", "A"), claim("b", "TXT", ttl=None)
    found = acceptance(compose(inputs(one, other, provider=provider(**toggles))), other)
    assert found.reason is Reason.RECORD_SET_CONFLICT
    assert "validationRules[0]" in found.message


def test_validation_stays_enabled_when_its_toggle_fails() -> None:
    failing = {"disableValidations": [{"name": "forbid-cname-coexistence", "when": "self.ttl + other.ttl > 0"}]}
    one, other = claim("a", "CNAME"), claim("b", "TXT", ttl=None)
    rules = provider(zoneUnit=failing, recordSet=without_ttl())
    assert acceptance(compose(inputs(one, other, provider=rules)), other).reason is Reason.RECORD_SET_CONFLICT


def without_ttl() -> dict[str, Any]:
    return {"supportedTypes": TYPES, "disableValidations": [{"name": "require-ttl", "when": "true"}]}


def test_pair_over_the_cel_input_limit_is_rejected() -> None:
    values = [f"{number:04}" + "x" * 3996 for number in range(100)]
    huge, other = record_set("a", type="TXT", txt={"values": values}), claim("b", "A")
    rules = provider(zoneUnit={"validationRules": [{"rule": "true"}]})
    assert acceptance(compose(inputs(huge, other, provider=rules)), other).accepted
    values = [f"{number:04}" + "x" * 3996 for number in range(200)]
    found = compose(inputs(record_set("a", type="TXT", txt={"values": values}), other, provider=rules))
    assert acceptance(found, other).reason is Reason.RECORD_SET_CONFLICT
    assert "CEL input limits" in acceptance(found, other).message


def by_option() -> Provider:
    """Build a Provider that requires the same options.tier on all record sets of a name."""
    return provider(
        recordSet={"supportedTypes": TYPES, "schemas": {"options": schema(tier={"type": "string", "maxLength": 9})}},
        zoneUnit={
            "validationRules": [
                {
                    "rule": "self.?options.?tier.orValue('') == other.?options.?tier.orValue('')",
                    "message": "One tier for a name.",
                }
            ]
        },
    )


def test_conflicting_update_is_rejected_and_keeps_the_old_item() -> None:
    tiers = by_option()
    a, txt = claim("a", "A", options={"tier": "gold"}), claim("b", "TXT", options={"tier": "gold"})
    before = compose(inputs(a, txt, provider=tiers))
    assert len(items(before)) == 2
    edited = claim("a", "A", options={"tier": "lead"}, metadata={"generation": 2})
    cache = CompositionCache()
    for _ in range(2):
        after = compose(inputs(edited, txt, provider=tiers, units=units(before)), cache)
        assert acceptance(after, a).reason is Reason.RECORD_SET_CONFLICT
        assert "One tier for a name." in acceptance(after, a).message
        assert acceptance(after, txt).accepted
        assert after.parts == before.parts


def test_consistent_updates_to_one_name_are_accepted_together() -> None:
    tiers = by_option()
    claims = [claim("a", "A"), claim("b", "TXT"), claim("c", "MX")]
    before = compose(inputs(*claims, provider=tiers))
    edits = [edited(name, kind, "lead") for name, kind in (("a", "A"), ("b", "TXT"), ("c", "MX"))]
    after = compose(inputs(*edits, provider=tiers, units=units(before)))
    assert {item.options["tier"] for item in items(after).values() if item.options} == {"lead"}
    assert len(items(after)) == 3


def test_inconsistent_updates_to_one_name_are_all_rejected() -> None:
    tiers = by_option()
    before = compose(inputs(claim("a", "A"), claim("b", "TXT"), claim("c", "MX"), provider=tiers))
    edits = [edited("a", "A", "lead"), edited("b", "TXT", "lead"), edited("c", "MX", "gold")]
    for order in (edits, edits[::-1]):
        after = compose(inputs(*order, provider=tiers, units=units(before)))
        assert after.parts == before.parts
        assert {acceptance(after, each).reason for each in edits} == {Reason.RECORD_SET_CONFLICT}


def edited(name: str, kind: str, tier: str) -> RecordSet:
    return claim(name, kind, options={"tier": tier}, metadata={"generation": 2})


def test_existing_record_sets_are_kept_when_rules_become_stricter() -> None:
    a, ns = claim("a", "A"), claim("b", "NS")
    before = compose(inputs(a, ns))
    stricter = provider(**FLATTENING)
    after = compose(inputs(a, ns, provider=stricter, units=units(before)))
    assert after.parts == before.parts
    assert acceptance(after, a).accepted
    assert acceptance(after, ns).accepted
    new_claim = claim("c", "TXT")
    assert acceptance(compose(inputs(a, ns, new_claim, provider=stricter, units=units(before))), new_claim).reason is (
        Reason.RECORD_SET_CONFLICT
    )


def test_new_record_set_waits_when_the_conflicting_owner_is_missing() -> None:
    before = compose(inputs(claim("lost", "CNAME")))
    new_claim = claim("new", "A")
    after = compose(inputs(new_claim, units=units(before)))
    assert acceptance(after, new_claim).reason is Reason.OWNER_STATE_NOT_RESOLVED


@given(
    seed=st.integers(0, 2**32),
    kinds=st.lists(st.tuples(st.sampled_from(TYPES), st.sampled_from(["x", "y"]), st.integers(0, 2)), max_size=10),
    flattening=st.booleans(),
)
@pytest.mark.slow
def test_composition_is_order_independent_and_conflict_free(
    seed: int, kinds: list[tuple[str, str, int]], flattening: bool
) -> None:
    rules = provider(**FLATTENING) if flattening else provider()
    ages = [f"2026-11-0{age + 1}T00:00:00Z" for _, _, age in kinds]
    claims = [
        claim(f"r{number}", kind, owner, metadata={"creationTimestamp": ages[number]})
        for number, (kind, owner, _) in enumerate(kinds)
    ]
    shuffled = claims[:]
    Random(seed).shuffle(shuffled)
    composed, again = compose(inputs(*claims, provider=rules)), compose(inputs(*shuffled, provider=rules))
    assert composed.record_results == again.record_results
    assert composed.parts == again.parts
    for one, other in combinations(items(composed).values(), 2):
        if one.name == other.name:
            assert one.type != other.type
            assert can_coexist((one.type, other.type), flattening)
    stable = compose(inputs(*shuffled, provider=rules, units=units(composed)))
    assert stable.parts == composed.parts


def test_pair_results_are_cached_until_a_record_set_changes(monkeypatch: pytest.MonkeyPatch) -> None:
    evaluated: list[tuple[str, str]] = []
    original = PairRules.__call__

    def counting(self: PairRules, one: UnitRecordSet, other: UnitRecordSet) -> str | None:
        evaluated.append((one.record_set_name, other.record_set_name))
        return original(self, one, other)

    monkeypatch.setattr(PairRules, "__call__", counting)
    cache, rules = CompositionCache(), provider(**FLATTENING)
    losers = [claim(f"loser-{number}", "A") for number in range(50)]
    owner = claim("a-owner", "CNAME")
    stored = units(compose(inputs(owner, provider=rules)))
    given = inputs(owner, *losers, provider=rules, units=stored)
    compose(given, cache)
    assert len(evaluated) == 50
    compose(given, cache)
    assert len(evaluated) == 50
    again = claim("loser-7", "A", metadata={"generation": 2})
    compose(inputs(owner, *losers[:7], again, *losers[8:], provider=rules, units=stored), cache)
    assert len(evaluated) == 51


def test_same_type_conflict_skips_cel_evaluation(monkeypatch: pytest.MonkeyPatch) -> None:
    def never(*_: object) -> str | None:
        raise AssertionError("pair rules must not be evaluated")

    monkeypatch.setattr(PairRules, "__call__", never)
    duplicates = [claim(f"r{number}", "A") for number in range(200)]
    composed = compose(inputs(*duplicates, provider=provider(**FLATTENING)))
    assert sum(each.accepted for each in composed.record_results.values()) == 1


def test_from_contract_returns_none_without_pair_rules() -> None:
    given = inputs(zone=zone())
    assert isinstance(given.versions.storage, Contract)
    assert given.zone is not None
    assert PairRules.from_contract(given.versions.storage, given.zone) is None
