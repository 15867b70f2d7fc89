"""Fences around results: which of them speak of an item that stands in the ledger no more.

A result names the generation of its item. A claim that was made again under its name may have the generation that the former one had;
then only the generation of the part tells whether the provider has seen the new item. Pure.

What was decided before and still holds, because everything it was decided on is the same.

Caches replace objects and never change them, so identity is proof; where an object was replaced, its uid and generation tell whether
its spec is the same. A zone of thousands of claims then costs what changed in it. A fresh memory judges everything anew and gives the
same verdicts.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from controllers.api.condition import ConditionResult, ConditionStatus, ConditionType, find_condition
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.declaration.owner import PairRules, PairValidator, validate_cname_exclusivity
from controllers.core.declaration.payload_rule import AcceptanceResult, resolve_conversion
from controllers.core.declaration.record_rule import evaluate_record_set
from controllers.core.declaration.zone_rule import evaluate_and_convert_payload
from controllers.core.providercontract.conversion import ConversionOutcome, ConversionRequest, Converted
from controllers.core.zoneunit.guard import GuardedChange
from controllers.core.zoneunit.inputs import ZoneInputs, contracts_of
from controllers.core.zoneunit.parts import build_item
from kube.objects import ObjectKey


@dataclass(frozen=True, slots=True)
class Fence:
    """A result counts once the provider has seen a generation of the part past this one, which the former item stood in."""

    part: int
    generation: int


def fence_at(part: int, units: Sequence[ZoneUnit]) -> Fence:
    """Return the fence for an item that is about to be changed in a part, as it is now."""
    return Fence(part, next(unit.meta.generation for unit in units if unit.spec.part == part))


def active_fences(fences: Mapping[ObjectKey, Fence], units: Sequence[ZoneUnit]) -> dict[ObjectKey, Fence]:
    """Return the fences that still hold: the new item is written, and the provider has not seen it."""
    by_part = {unit.spec.part: unit for unit in units} if fences else {}
    return {
        key: fence
        for key, fence in fences.items()
        if (unit := by_part.get(fence.part)) is not None
        and unit.meta.generation > fence.generation >= (unit.status.observed_generation or 0)
    }


def initial_fences(claims: Iterable[RecordSet], units: Sequence[ZoneUnit]) -> dict[ObjectKey, Fence]:
    """Return fences for what may have been changed by somebody who is not there to tell: who has been told nothing of a result yet waits
    until the provider has seen its part as it is now.
    """
    unobserved = {
        item.key: Fence(unit.spec.part, unit.meta.generation - 1)
        for unit in units
        if (unit.status.observed_generation or 0) < unit.meta.generation
        for item in unit.spec.record_sets
    }
    if not unobserved:
        return {}
    return {
        claim.key: unobserved[claim.key]
        for claim in claims
        if claim.key in unobserved and not _has_current_result(claim)
    }


def _has_current_result(claim: RecordSet) -> bool:
    programmed = find_condition(claim.status.conditions, ConditionType.PROGRAMMED)
    return (
        programmed is not None
        and programmed.observed_generation == claim.meta.generation
        and programmed.status is not ConditionStatus.UNKNOWN
    )


CacheKey = tuple[object, ...]
ClaimResult = ConditionResult | UnitRecordSet
"""An objection to a claim, or the item that it is in the ledger."""


@dataclass(slots=True)
class _CacheEntry:
    """What is known of one claim: on what, the ruling before any webhook is asked, and what came of it."""

    claim: RecordSet
    labels: Mapping[str, str] | None
    acceptance: AcceptanceResult
    conversion_result: ConversionOutcome | None = None
    result: ClaimResult | None = None


@dataclass(slots=True)
class CompositionCache:
    """The memory of one zone: of its claims, of pairs at one name, and of claims whose status was found to be right.

    `confirmed` are guarded changes that somebody has confirmed and that are still to be written; one that forgets them asks again.
    `fences` keep results of former items from being taken for those of new ones.
    """

    confirmed: frozenset[GuardedChange] = frozenset()
    fences: dict[ObjectKey, Fence] = field(default_factory=dict)
    _fences_initialized: bool = False
    _cache_key: CacheKey = ()
    _zone: tuple[Zone, AcceptanceResult] | None = None
    _entries: dict[ObjectKey, _CacheEntry] = field(default_factory=dict)
    _rules: PairRules | None = None
    _pairs: dict[tuple[ObjectKey, ObjectKey], tuple[UnitRecordSet, UnitRecordSet, str | None]] = field(
        default_factory=dict
    )
    _up_to_date: dict[ObjectKey, CacheKey] = field(default_factory=dict)

    def refresh_fences(self, claims: Iterable[RecordSet], units: Sequence[ZoneUnit]) -> None:
        """Drop the fences that have done their work; at the first look, put up those that somebody may have known of before."""
        self.fences = active_fences(self.fences, units)
        if not self._fences_initialized:
            self._fences_initialized = True
            self.fences |= initial_fences(claims, units)

    def precheck_zone(self, zone: Zone, inputs: ZoneInputs) -> AcceptanceResult:
        """Return `rule_payload`'s ruling; the zone's surroundings are accepted."""
        self._invalidate_if_changed(zone, inputs)
        if self._zone is None or not _same_spec_and_labels(self._zone[0], zone):
            self._zone = (zone, evaluate_and_convert_payload(zone, inputs))
        return self._zone[1]

    def precheck_record_set(self, claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> AcceptanceResult:
        """Return `rule_record_set`'s ruling; the zone is accepted, and `rule_zone` was asked before."""
        return self._get_entry(claim, zone, inputs).acceptance

    def is_cached(self, claim: RecordSet) -> bool:
        """Say whether this very claim has been judged already."""
        entry = self._entries.get(claim.key)
        return entry is not None and entry.claim is claim

    def evaluate(self, claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> ClaimResult:
        """Return what stands against a claim, other claims left aside, or the item that it becomes."""
        entry = self._get_entry(claim, zone, inputs)
        outcome = (
            inputs.conversion_results.get(entry.acceptance.key)
            if isinstance(entry.acceptance, ConversionRequest)
            else None
        )
        if entry.result is None or entry.conversion_result is not outcome:
            resolved = resolve_conversion(entry.acceptance, inputs.conversion_results, contracts_of(inputs)[1])
            entry.result = build_item(claim, resolved.payloads) if isinstance(resolved, Converted) else resolved
            entry.conversion_result = outcome
        return entry.result

    def reuse_if_equal(self, previous: UnitRecordSet, item: UnitRecordSet) -> UnitRecordSet:
        """Return an owner's new item, which is the former one itself when they are equal."""
        if previous is item or previous != item:
            return item
        entry = self._entries.get(item.key)
        if entry is not None and entry.result is item:
            entry.result = previous
        return previous

    def pair_validator(self) -> PairValidator:
        """Return the judge of pairs in the zone that was last ruled on."""
        return self._validate_pair if self._rules is not None else validate_cname_exclusivity

    @property
    def has_pair_rules(self) -> bool:
        return self._rules is not None

    def is_up_to_date(self, key: ObjectKey, cache_key: CacheKey) -> bool:
        """Say whether the claim's status was found right on these grounds."""
        cached = self._up_to_date.get(key)
        return cached is not None and _cache_keys_match(cached, cache_key)

    def mark_up_to_date(self, key: ObjectKey, cache_key: CacheKey) -> None:
        """Note that the claim's status is right."""
        self._up_to_date[key] = cache_key

    def retain(self, claims: set[ObjectKey]) -> None:
        """Forget claims that are no longer there."""
        for cached in (self._entries, self._up_to_date):
            for key in cached.keys() - claims:
                del cached[key]
        for pair in [pair for pair in self._pairs if not claims.issuperset(pair)]:
            del self._pairs[pair]

    def _invalidate_if_changed(self, zone: Zone, inputs: ZoneInputs) -> None:
        """Forget what was decided under another state of the zone or of its Provider."""
        versions, provider = inputs.versions, inputs.provider
        provider_revision = (provider.meta.uid, provider.meta.generation) if provider is not None else None
        cache_key = (zone.meta.uid, zone.meta.generation, versions.served, versions.storage, provider_revision)
        if cache_key != self._cache_key:
            self._cache_key = cache_key
            self._zone = None
            self._entries.clear()
            self._pairs.clear()
            self._rules = PairRules.from_contract(contracts_of(inputs)[1], zone)

    def _get_entry(self, claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> _CacheEntry:
        entry = self._entries.get(claim.key)
        labels = inputs.labels_of(claim.meta.namespace)
        if entry is not None and _is_entry_valid(entry, claim, labels):
            entry.claim, entry.labels = claim, labels
            return entry
        entry = self._entries[claim.key] = _CacheEntry(claim, labels, evaluate_record_set(claim, zone, inputs))
        return entry

    def _validate_pair(self, first: UnitRecordSet, other: UnitRecordSet) -> str | None:
        assert self._rules is not None, "else pair_judge gives another one"
        if first.key > other.key:
            first, other = other, first
        cached = self._pairs.get((first.key, other.key))
        if cached is not None and cached[0] is first and cached[1] is other:
            return cached[2]
        result = self._rules(first, other)
        self._pairs[first.key, other.key] = (first, other, result)
        return result


def _is_entry_valid(entry: _CacheEntry, claim: RecordSet, labels: Mapping[str, str] | None) -> bool:
    same = entry.claim is claim or _same_spec_and_labels(entry.claim, claim)
    return same and (entry.labels is labels or entry.labels == labels)


def _same_spec_and_labels(first: Zone | RecordSet, other: Zone | RecordSet) -> bool:
    """Say whether two states of an object have the same spec and the same labels, which rules can read."""
    before, after = first.meta, other.meta
    same = before is after or (before.uid, before.generation) == (after.uid, after.generation)
    return same and (before.labels is after.labels or before.labels == after.labels)


def _cache_keys_match(first: CacheKey, other: CacheKey) -> bool:
    """Say whether all parts are the same objects; verdicts are made anew each time and may also be equal."""
    return len(first) == len(other) and all(map(_key_parts_match, first, other))


def _key_parts_match(first: object, other: object) -> bool:
    return first is other or (isinstance(first, ConditionResult) and first == other)
