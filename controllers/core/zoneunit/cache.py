"""Per-zone state kept between reconciles, so that only changed RecordSets are evaluated again.

Informers replace objects and never mutate them, so an identical object is known to be unchanged.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from itertools import islice
from typing import Final

from controllers.api.adoption import adopts_generated
from controllers.api.condition import AdvisoryType, ConditionResult, ConditionType, find_condition, is_condition_true
from controllers.api.derived import possible_tenants
from controllers.api.endpoint_group import HTTP_ANNOTATION
from controllers.api.group import CORE_FINALIZER
from controllers.api.record_set import RecordSet
from controllers.api.ttl import minimum_ttl_s
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.declaration.owner import PairRules, PairValidator, validate_cname_exclusivity
from controllers.core.declaration.payload_rule import AcceptanceResult, resolve_conversion
from controllers.core.declaration.record_rule import evaluate_record_set, in_terms_of, with_adoption_right
from controllers.core.declaration.zone_rule import evaluate_and_convert_payload
from controllers.core.providercontract.conversion import ConversionOutcome, ConversionRequest, Converted
from controllers.core.state.inputs import ZoneInputs, contracts_of, place_revision
from controllers.core.state.name_servers import name_server_names
from controllers.core.state.parts import ClaimResult, MergedZoneUnit, build_item, with_minimum_ttl
from controllers.core.state.release import asks_to_keep_records, with_release_request
from controllers.core.zoneunit.progress import WriteProgress
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import ancestors
from lib.zonemodel.records import RecordType

MAX_RESUMED: Final = 100
"""The number of RecordSets that one reconcile takes out of `CompositionCache.set_aside` and checks.

The limit keeps a reconcile short, so that an edit does not wait for the check of a whole large zone.
"""

type CacheKey = tuple[object, ...]
type _Labels = Mapping[str, str] | None


@dataclass(slots=True)
class _CacheEntry:
    """The inputs and results of evaluating one RecordSet."""

    claim: RecordSet
    labels: _Labels
    tenant_labels: _Labels
    acceptance: AcceptanceResult
    conversion_result: ConversionOutcome | None = None
    result: ClaimResult | None = None


@dataclass(slots=True)
class CompositionCache:
    """What the core controller remembers about one zone, so that a reconcile can skip unchanged RecordSets.

    All fields but `progress` only save work.

    Attributes:
        namespaces: The number of RecordSets per namespace. A RecordSet counts for its own namespace and its tenant's.
        pending: The RecordSets that the next composition includes.
        converged: The accepted RecordSets whose item, finalizer and status are up to date. Compositions leave these
            RecordSets out until one of their inputs changes.
        set_aside: The RecordSets that are in `converged` only until `resume` makes them pending again. Either the
            provider is still applying their change, and they need a status if that takes long. Or their status looks
            finished, but this leader has not checked them yet.
    """

    namespaces: Counter[str] = field(default_factory=Counter)
    pending: dict[ObjectKey, RecordSet] = field(default_factory=dict)
    converged: dict[ObjectKey, RecordSet] = field(default_factory=dict)
    set_aside: set[ObjectKey] = field(default_factory=set)
    is_new: bool = True
    progress: WriteProgress = field(default_factory=WriteProgress)
    standby: MergedZoneUnit = field(default_factory=MergedZoneUnit.empty)
    _cache_key: CacheKey = ()
    _zone: tuple[Zone, AcceptanceResult] | None = None
    _entries: dict[ObjectKey, _CacheEntry] = field(default_factory=dict)
    _rules: PairRules | None = None
    _pairs: dict[tuple[ObjectKey, ObjectKey], tuple[UnitRecordSet, UnitRecordSet, str | None]] = field(
        default_factory=dict
    )
    _up_to_date: dict[ObjectKey, CacheKey] = field(default_factory=dict)
    _merged: MergedZoneUnit = field(default_factory=MergedZoneUnit.empty)
    _namespace_labels: Mapping[str, Mapping[str, str]] = field(default_factory=dict)

    def observe(self, key: ObjectKey, claim: RecordSet | None) -> None:
        """Record a new version of a RecordSet, or None if it is no longer in the zone."""
        old = self.converged.pop(key, None) or self.pending.pop(key, None)
        self.set_aside.discard(key)
        if claim is not None:
            self.pending[key] = claim
            if old is not None and old.meta.labels == claim.meta.labels and old.spec is claim.spec:
                return
            self.namespaces.update(possible_tenants(claim))
        for namespace in possible_tenants(old) if old is not None else ():
            self.namespaces[namespace] -= 1
            if not self.namespaces[namespace]:
                del self.namespaces[namespace]

    def fork(self) -> CompositionCache:
        """Return a copy of the cache for previewing a change, so that the preview leaves this cache as it is.

        The copy does not remember which changes a user has confirmed to the change guard.
        """
        return CompositionCache(
            namespaces=self.namespaces.copy(),
            pending=self.pending.copy(),
            converged=self.converged.copy(),
            progress=WriteProgress.for_trial(),
            standby=self.standby,
            _cache_key=self._cache_key,
            _zone=self._zone,
            _entries={key: replace(self._entries[key]) for key in self.pending if key in self._entries},
            _rules=self._rules,
            _merged=self._merged,
            _namespace_labels=self._namespace_labels,
        )

    def mark_pending(self, keys: Iterable[ObjectKey]) -> None:
        """Move these RecordSets from `converged` to `pending`, so that the next composition checks them again."""
        self.pending.update((key, self.converged.pop(key)) for key in list(keys) if key in self.converged)

    def set_aside_finished(self) -> None:
        """After a change of leader, postpone the check of the RecordSets whose item and status look up to date.

        The first MAX_RESUMED of these RecordSets stay pending, and `resume` brings back the others in later reconciles.
        """
        items = self._merged.items
        finished = [key for key, claim in self.pending.items() if _looks_finished(claim, items.get(key))]
        for key in finished[MAX_RESUMED:]:
            self.converged[key] = self.pending.pop(key)
            self.set_aside.add(key)

    def resume(self, is_quiet: Callable[[ObjectKey], object]) -> None:
        """Include up to MAX_RESUMED of the RecordSets in `set_aside` in the next composition.

        A RecordSet stays aside while `is_quiet` is true for it, which means that its status is not due yet.
        """
        due = (key for key in self.set_aside if not is_quiet(key))
        resumed = list(islice(due, MAX_RESUMED))
        self.mark_pending(resumed)
        self.set_aside.difference_update(resumed)

    def merge(self, inputs: ZoneInputs) -> MergedZoneUnit:
        """Return the zone's parts merged into one view, and mark the RecordSets that need another composition.

        A RecordSet becomes pending if its item or provider result has changed, or a delegation above its name, or the
        labels of its namespace.
        """
        before = self._merged
        self._merged, changed = before.updated(inputs.units)
        self.mark_pending(changed)
        self.standby, changed_copies = self.standby.updated(inputs.answering_standby)
        self.mark_pending(changed_copies)
        if self.converged:
            self.mark_pending(_affected_by_delegations(before, self._merged, changed))
        if relabeled := {
            name for name in self.namespaces if inputs.labels_of(name) != self._namespace_labels.get(name)
        }:
            self.mark_pending(key for key, claim in self.converged.items() if relabeled & possible_tenants(claim))
        self._namespace_labels = inputs.namespaces.labels
        return self._merged

    def mark_if_converged(self, claim: RecordSet, item: UnitRecordSet | None) -> None:
        """Move a RecordSet to `converged`, so that later compositions skip it, unless it still needs work.

        The caller has checked that the RecordSet is accepted and needs no status write.
        """
        entry = self._entries.get(claim.key)
        if entry is None or entry.claim is not claim:
            return
        if isinstance(entry.acceptance, ConversionRequest):
            # Keep a RecordSet pending if it needs a conversion webhook. The conversion queue discards a result unless
            # each reconcile requests it again.
            return
        if self.pending.get(claim.key) is not claim:
            return  # A newer version of the RecordSet has arrived during the reconcile.
        if claim.deleting or CORE_FINALIZER not in claim.meta.finalizers:
            return
        is_stored = item is not None and entry.result is item
        if is_stored and claim.key not in self.progress.stale_results:
            self.converged[claim.key] = self.pending.pop(claim.key)
            self._up_to_date.pop(claim.key, None)

    def mark_if_confirmed(self, old: RecordSet, new: RecordSet) -> None:
        """Move a RecordSet to `converged` when its version `new` shows the final status that was written for `old`.

        No reconcile has started since that write, so the next one would only compute the same status again. `merge`
        makes the RecordSet pending if its item or result changes.
        """
        entry = self._entries.get(new.key)
        has_warning = find_condition(new.status.conditions, AdvisoryType.WARNING) is not None
        if entry is not None and entry.claim is old and not has_warning:
            entry.claim = new
            self.mark_if_converged(new, self._merged.items.get(new.key))

    def precheck_zone(self, zone: Zone, inputs: ZoneInputs) -> AcceptanceResult:
        """Return the cached result of `evaluate_and_convert_payload`."""
        self._invalidate_if_changed(zone, inputs)
        if self._zone is None or not _same_spec_and_labels(self._zone[0], zone):
            self._zone = (zone, evaluate_and_convert_payload(zone, inputs))
        return self._zone[1]

    def precheck_record_set(self, claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> AcceptanceResult:
        """Return the cached result of `evaluate_record_set`. Call `precheck_zone` first."""
        return self._get_entry(claim, zone, inputs).acceptance

    def evaluate(self, claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> ClaimResult:
        """Return a RecordSet's rejection or ZoneUnit item, without checking for conflicts."""
        entry = self._get_entry(claim, zone, inputs)
        outcome = (
            inputs.conversion_results.get(entry.acceptance.key)
            if isinstance(entry.acceptance, ConversionRequest)
            else None
        )
        if entry.result is None or entry.conversion_result is not outcome:
            resolved = resolve_conversion(entry.acceptance, inputs.conversion_results, contracts_of(inputs)[1])
            if isinstance(resolved, Converted):
                item = build_item(in_terms_of(zone, claim), resolved.payloads, inputs.tenant_of(claim))
                item = with_adoption_right(item, claim, zone, inputs)
                item = with_release_request(item, claim, zone.spec.provider.name)
                entry.result = with_minimum_ttl(item, minimum_ttl_s(inputs.zone_class))
            else:
                entry.result = resolved
            entry.conversion_result = outcome
        return entry.result

    def reuse_if_equal(self, previous: UnitRecordSet, item: UnitRecordSet) -> UnitRecordSet:
        """Return the stored item `previous` if it equals the newly evaluated `item`, or else `item`.

        The cache then keeps `previous`, so later reconciles can recognize the unchanged item with `is`.
        """
        is_equal = previous is item or previous == item
        if not is_equal:
            return item
        self._entries[item.key].result = previous
        return previous

    def pair_validator(self) -> PairValidator:
        """Return the function that checks whether two record sets of different types can share a name.

        The function applies to the Zone that was last passed to `precheck_zone`.
        """
        return self._validate_pair if self._rules is not None else validate_cname_exclusivity

    @property
    def has_pair_rules(self) -> bool:
        return self._rules is not None

    def is_up_to_date(self, key: ObjectKey, cache_key: CacheKey) -> bool:
        """Return whether the RecordSet's status is known to be correct for these inputs."""
        cached = self._up_to_date.get(key)
        return cached is not None and _cache_keys_match(cached, cache_key)

    def mark_up_to_date(self, key: ObjectKey, cache_key: CacheKey) -> None:
        self._up_to_date[key] = cache_key

    def retain(self, claims: set[ObjectKey]) -> None:
        """Forget the cached results of all RecordSets except those in `claims` and in `converged`."""
        self.progress.gave_way &= claims
        for key in self._up_to_date.keys() - claims:
            del self._up_to_date[key]
        if len(self._entries) == len(self.converged) + sum(
            key in self._entries and key not in self.converged for key in claims
        ):
            return
        claims = claims.union(self.converged)
        for key in self._entries.keys() - claims:
            del self._entries[key]
        for pair in [pair for pair in self._pairs if not claims.issuperset(pair)]:
            del self._pairs[pair]

    def _invalidate_if_changed(self, zone: Zone, inputs: ZoneInputs) -> None:
        """Clear the cached results of all RecordSets if something that they all depend on has changed.

        That is the Zone's spec, the ZoneClass's settings, the included Zone, the Provider, or the places of a move.
        """
        versions, provider = inputs.versions, inputs.provider
        provider_revision = (provider.meta.uid, provider.meta.generation) if provider is not None else None
        class_settings = (name_server_names(zone, inputs.zone_class), minimum_ttl_s(inputs.zone_class))
        zone_revision = (zone.meta.uid, zone.meta.generation, class_settings, adopts_generated(zone))
        included_spec = inputs.include.zone.spec if inputs.include.zone is not None else None
        cache_key: CacheKey = (zone_revision, included_spec, versions.served, versions.storage, provider_revision)
        cache_key += (inputs.move.place, zone.spec.zone_class_ref, place_revision(inputs.move.standby))
        if cache_key != self._cache_key:
            self._cache_key = cache_key
            self._zone = None
            self._entries.clear()
            self.mark_pending(self.converged)
            self._pairs.clear()
            self._rules = PairRules.from_contract(contracts_of(inputs)[1], zone)

    def _get_entry(self, claim: RecordSet, zone: Zone, inputs: ZoneInputs) -> _CacheEntry:
        entry = self._entries.get(claim.key)
        labels = inputs.labels_of(claim.meta.namespace)
        tenant_labels = inputs.labels_of(inputs.tenant_of(claim))
        if entry is not None and _is_entry_valid(entry, claim, labels, tenant_labels):
            entry.claim, entry.labels, entry.tenant_labels = claim, labels, tenant_labels
            return entry
        acceptance = evaluate_record_set(claim, zone, inputs)
        entry = self._entries[claim.key] = _CacheEntry(claim, labels, tenant_labels, acceptance)
        return entry

    def _validate_pair(self, first: UnitRecordSet, other: UnitRecordSet) -> str | None:
        assert self._rules is not None, "checked by pair_validator"
        if first.key > other.key:
            first, other = other, first
        cached = self._pairs.get((first.key, other.key))
        if cached is not None and cached[0] is first and cached[1] is other:
            return cached[2]
        result = self._rules(first, other)
        self._pairs[first.key, other.key] = (first, other, result)
        return result


def is_healthy(claim: Zone | RecordSet) -> bool:
    """Return whether an object's status describes its current spec, and reports no problem."""
    conditions = claim.status.conditions
    if claim.deleting or claim.status.observed_generation != claim.meta.generation:
        return False
    has_warning = find_condition(conditions, AdvisoryType.WARNING) is not None
    return not has_warning and all(is_condition_true(conditions, kind) for kind in ConditionType)


def _looks_finished(claim: RecordSet, item: UnitRecordSet | None) -> bool:
    if item is None or item.deletion_requested or item.observed_generation != claim.meta.generation:
        return False
    return is_healthy(claim)


def _affected_by_delegations(
    old: MergedZoneUnit, new: MergedZoneUnit, changed: Iterable[ObjectKey]
) -> Iterator[ObjectKey]:
    """Yield the items whose warning about being hidden may change, because a delegation has changed.

    These are the items at or below the changed NS records. A and AAAA items below any other delegation are included,
    because the change can decide whether they are glue, which is not hidden.
    """
    versions = ((old.delegations.get(key), new.delegations.get(key)) for key in changed)
    names = {cut.name for before, after in versions if before != after for cut in (before, after) if cut is not None}
    if not names:
        return
    cuts = names.union(cut.name for cut in new.delegations.values())
    address_types = (RecordType.A, RecordType.AAAA)
    for key, item in new.items.items():
        above = cuts if item.type in address_types else names
        if item.name in above or not above.isdisjoint(ancestors(item.name)):
            yield key


def _is_entry_valid(entry: _CacheEntry, claim: RecordSet, labels: _Labels, tenant_labels: _Labels) -> bool:
    same = entry.claim is claim or _same_spec_and_labels(entry.claim, claim)
    same = same and (HTTP_ANNOTATION in entry.claim.meta.annotations) == (HTTP_ANNOTATION in claim.meta.annotations)
    same = same and asks_to_keep_records(entry.claim) == asks_to_keep_records(claim)
    return same and (entry.labels, entry.tenant_labels) == (labels, tenant_labels)


def _same_spec_and_labels(first: Zone | RecordSet, other: Zone | RecordSet) -> bool:
    before, after = first.meta, other.meta
    same = before is after or (before.uid, before.generation) == (after.uid, after.generation)
    return same and (before.labels is after.labels or before.labels == after.labels)


def _cache_keys_match(first: CacheKey, other: CacheKey) -> bool:
    """Return whether two cache keys consist of the same objects.

    ConditionResults are compared by value, because every reconcile creates them again.
    """
    return len(first) == len(other) and all(map(_key_parts_match, first, other, strict=True))


def _key_parts_match(first: object, other: object) -> bool:
    return first is other or (isinstance(first, ConditionResult) and first == other)
