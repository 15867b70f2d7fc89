"""The ZoneUnits of a standby place, which copy what the active place has accepted. This module does no I/O.

Nothing is decided here. Grants, conflicts and the change guard have been applied to the originals.
"""

from collections.abc import Callable, Container, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from controllers.api.condition import Cause, ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.derived import derivation_of, is_for_source, is_generated_delegation
from controllers.api.endpoint import CONVERTED_TYPES
from controllers.api.meta import ApiObject, NamespacedRef, ProviderRef
from controllers.api.proxy import ProxyDecision, ProxyReason, leaves_proxy_open
from controllers.api.record_set import RecordSet, RecordSetSpec, RecordSetStatus
from controllers.api.replacement import can_replace
from controllers.api.routing import ROUTING
from controllers.api.traits import Aliases, traits_of
from controllers.api.translation import depends_on_provider
from controllers.api.ttl import minimum_ttl_s
from controllers.api.zone_tree import Servers, find_local_address
from controllers.api.zone_unit import UnitRecordSet, ZoneUnitSpec, with_declared, with_deletion_request, with_disabled
from controllers.core.declaration.payload_rule import convert_record_set, resolve_conversion
from controllers.core.declaration.record_rule import evaluate_at_place, in_terms_of
from controllers.core.declaration.zone_rule import evaluate_and_convert_payload, validate_references
from controllers.core.move.progress import is_in_conflict
from controllers.core.state.empty_part import build_empty_part
from controllers.core.state.inputs import ZoneInputs, contracts_of, place_revision
from controllers.core.state.parts import (
    ClaimResult,
    MergedZoneUnit,
    assign_parts,
    build_item,
    item_matches_claim,
    with_minimum_ttl,
)
from controllers.core.state.places import find_failure
from controllers.core.state.release import with_release_request
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.name import APEX
from lib.zonemodel.records import RecordBodies, RecordType

type Copies = Mapping[ObjectKey, ClaimResult]
"""For each live item of the active place: its copy, or the reason why it has none."""
AWAITING_CONVERSION: Final = condition_unknown(Reason.RECONCILING, "Its source is being converted for both places.")
"""The result of a generated item that will be replaced because the move is declared. It is no obstacle."""


def evaluate_place(place: ZoneInputs) -> ZoneUnitSpec | ConditionResult:
    """Return an empty standby part for a place, or the reason why the Zone would not be accepted there."""
    zone = place.zone
    assert zone is not None, "only a Zone has places"
    if not (result := validate_references(zone, place)).accepted:
        return result
    payloads = resolve_conversion(evaluate_and_convert_payload(zone, place), {}, contracts_of(place)[1])
    if isinstance(payloads, ConditionResult):
        return payloads
    return with_zone_fields(build_empty_part(zone, place, payloads), standby=True)


def with_zone_fields(spec: ZoneUnitSpec, **fields: object) -> ZoneUnitSpec:
    return spec.model_copy(update={"zone": spec.zone.model_copy(update=fields)})


def without_items(spec: ZoneUnitSpec, keys: Container[ObjectKey]) -> ZoneUnitSpec:
    return spec.model_copy(update={"record_sets": tuple(item for item in spec.record_sets if item.key not in keys)})


@dataclass(slots=True)
class Translator:
    """A translator of one zone's items for another place. It remembers the result until an item or the place changes."""

    find_claim: Callable[[ObjectKey], RecordSet | None]
    _revision: tuple[object, ...] = ()
    _results: dict[ObjectKey, tuple[UnitRecordSet, ProxyDecision | None, ClaimResult]] = field(default_factory=dict)

    def prepare(self, place: ZoneInputs, items: Mapping[ObjectKey, UnitRecordSet]) -> None:
        """Forget the results that are outdated. Call this before each pass over the `items`."""
        revision = place_revision(place)
        if revision != self._revision:
            self._revision = revision
            self._results.clear()
        for key in self._results.keys() - items.keys():
            del self._results[key]

    def translate(self, item: UnitRecordSet, active: MergedZoneUnit, place: ZoneInputs) -> ClaimResult:
        """Return the copy of an item of `active` for `place`. The Zone must be accepted there."""
        provider = active.units[0].spec.provider
        known, proxy = self._results.get(item.key), _find_chosen_proxy(item, active)
        if known is None or known[0] is not item or known[1] != proxy:
            copy = _copy_with_proxy(self._as_claim(item, provider), item, proxy, place)
            known = self._results[item.key] = (item, proxy, copy)
        return known[2]

    def _as_claim(self, item: UnitRecordSet, provider: ProviderRef) -> RecordSet:
        claim = self.find_claim(item.key)
        # An earlier move may have dropped options from the item that the other place understands.
        is_translated = claim is not None and claim.spec.provider != provider
        if claim is not None and is_translated and item.allowed and item_matches_claim(claim, item):
            return replace(claim, spec=claim.spec.model_copy(update={"adoption": None}))
        content = {name: getattr(item, name) for name in ("name", "type", "options", *RecordBodies.model_fields)}
        ttl_s = item.declared_ttl or item.ttl
        spec = RecordSetSpec(zone_ref=NamespacedRef(name=""), provider=provider, ttl=ttl_s, **content)
        meta = claim.meta if claim is not None else ObjectMeta(item.record_set_name, item.record_set_namespace)
        return ApiObject(replace(meta, generation=item.observed_generation), spec, RecordSetStatus())


def _find_chosen_proxy(item: UnitRecordSet, active: MergedZoneUnit) -> ProxyDecision | None:
    """Return the proxy setting of an item's published records, if the item leaves that setting to its provider."""
    result, provider = active.results.get(item.key), active.units[0].spec.provider
    if result is None or not result.has_records or not leaves_proxy_open(provider.name, item.type, item.options):
        return None
    return result.proxy_decision or ProxyDecision(proxied=False, reason=ProxyReason.KEPT)


def _copy_with_proxy(
    claim: RecordSet, original: UnitRecordSet, proxy: ProxyDecision | None, place: ZoneInputs
) -> ClaimResult:
    """Like `_copy`, but keep the proxy setting that the active provider has chosen, or refuse the copy."""
    assert place.zone is not None, "only a Zone has places"
    if proxy is not None and traits_of(place.zone.spec.provider.name).has_proxy:
        copy = _copy(claim, original, place)
        return copy if isinstance(copy, ConditionResult) else with_declared(copy, proxy=proxy)
    if proxy is not None and proxy.proxied:
        problem = f"The name is proxied, and {place.zone.spec.provider.name} would publish its origin."
        fix = "To allow that, set options.proxied in the RecordSet, or the cloudflare-proxied annotation of its source, to false."
        return condition_false(Reason.PROVIDER_MISMATCH, f"{problem} {fix}")
    return _copy(claim, original, place)


def _copy(claim: RecordSet, original: UnitRecordSet, place: ZoneInputs) -> ClaimResult:
    """Build the item. The copy is allowed even after a revoked grant, because the original stays published."""
    zone = place.zone
    assert zone is not None, "only a Zone has places"
    if not (result := evaluate_at_place(claim, original.tenant, place)).accepted:
        return _explain_rejection(result, claim, zone.spec.provider)
    body = original.a or original.aaaa
    is_public = Servers.of_zone_in(zone, place.zone_class).is_certainly_public
    glue = body.addresses if body is not None and is_generated_delegation(original.record_set_name, None) else ()
    if is_public and (local := find_local_address(glue)):
        fix = "Change the child zone's name servers, or turn its delegation off."
        return condition_false(Reason.DELEGATION_FAILED, f"A public zone does not get the glue address {local}. {fix}")
    claim = in_terms_of(zone, claim)
    served, storage = contracts_of(place)
    converted = resolve_conversion(convert_record_set(claim, zone, place, served, storage), {}, storage)
    if isinstance(converted, ConditionResult):
        return converted
    item = build_item(claim, converted.payloads, original.tenant)
    if original.may_adopt:
        item = item.model_copy(update={"may_adopt": True})
    if original.held is not None:
        item = with_declared(item, held=original.held)
    return with_minimum_ttl(item, minimum_ttl_s(place.zone_class))


def without_contested(copies: Copies, active: MergedZoneUnit, stored: MergedZoneUnit, *, can_wait: bool) -> Copies:
    """Leave out the new names that the active provider has not given to their RecordSet.

    Only it knows its foreign records. A RecordSet that loses to one must not get the name at the other place.
    A provider that fails has not decided. That counts only if the move `can_wait`, so that a zone can still leave it.
    """

    def is_contested(key: ObjectKey) -> bool:
        if key in stored.items:
            return False
        result = active.results.get(key)
        if result is None:
            return True
        is_undecided = find_failure(result) is not None or result.cause is Cause.QUEUED
        if can_wait and is_undecided:
            return True
        # A first copy that lacked a published name would deny it, so an earlier generation's result is enough.
        return is_in_conflict(active, active.items[key])

    # Only foreign records can contest a name.
    if not active.units or traits_of(active.units[0].spec.provider.name).has_only_declared_records:
        return copies
    contested = {active.items[key].name for key in copies if is_contested(key)}
    # What a contested RecordSet replaces stays until it is decided.
    replaced = {key: item for key, item in stored.items.items() if item.name in contested and key in active.items}
    return replaced | {key: copy for key, copy in copies.items() if not is_contested(key)}


def _explain_rejection(rejection: ConditionResult, claim: RecordSet, provider: ProviderRef) -> ConditionResult:
    """Point to the source of a generated RecordSet, because its controller would undo an edit."""
    is_about_form = rejection.reason in (Reason.PROVIDER_MISMATCH, Reason.INVALID_PROVIDER_PAYLOAD)
    if is_for_source(claim) and is_about_form and _has_portable_form(claim.spec, provider):
        return AWAITING_CONVERSION
    if is_for_source(claim) or derivation_of(claim) is not None:
        return replace(
            rejection, message=f"{rejection.message} The RecordSet is generated, so make the change in its source."
        )
    return rejection


def _has_portable_form(spec: RecordSetSpec, provider: ProviderRef) -> bool:
    """Return whether the endpoint controller can be expected to convert a source for both providers."""
    options = spec.options or {}
    if spec.type not in CONVERTED_TYPES or depends_on_provider(options) or ROUTING in options:
        return False
    if spec.name != APEX:
        return True
    if "alias" in options:
        # An alias to a resource can be translated into an alias by name, but not the other way around.
        return traits_of(provider.name).aliases is Aliases.BY_RESOURCE
    return spec.type is not RecordType.CNAME  # The apex cannot have a CNAME.


def plan_items(
    copies: Copies,
    stored: MergedZoneUnit,
    adoption: Mapping[str, Any] | None,
    *,
    replaces_atomically: bool,
    find_claim: Callable[[ObjectKey], RecordSet | None],
) -> dict[ObjectKey, UnitRecordSet]:
    """Return the items that a standby place should have next. Items without an adoption get `adoption`."""
    items = {}
    for key, item in stored.items.items():
        if stored.is_deleted(key):
            continue
        followed = _follow(item, copies.get(key), stored, adoption)
        if followed.deletion_requested and not item.deletion_requested and (claim := find_claim(key)):
            followed = with_release_request(followed, claim, claim.spec.provider.name)
        items[key] = _mark_disabled(followed, find_claim(key)) if followed.deletion_requested else followed
    for key, copy in copies.items():
        if key in stored.items or isinstance(copy, ConditionResult):
            continue
        neighbors = (items[each] for each in stored.keys_at.get(copy.name, ()) if each in items)
        if replaces_atomically or not _replaces_any(copy, neighbors):
            items[key] = _with_adoption(copy, adoption)
    return items


def _follow(
    item: UnitRecordSet, copy: ClaimResult | None, stored: MergedZoneUnit, adoption: Mapping[str, Any] | None
) -> UnitRecordSet:
    # The provider may still serve a disabled item, so a RecordSet that is enabled again takes that item back.
    is_leaving = item.deletion_requested and not item.disabled
    if is_leaving or isinstance(copy, ConditionResult):
        return item
    if copy is None or (copy.name, copy.type) != (item.name, item.type):
        return with_deletion_request(item, stored.results.get(item.key))
    updated = _with_adoption(copy, adoption or item.adoption)
    return item if updated == item else updated


def _mark_disabled(item: UnitRecordSet, claim: RecordSet | None) -> UnitRecordSet:
    """Mark the deletion for a disabled RecordSet, so that a provider that retains the records says so."""
    if claim is None or claim.deleting or (claim.spec.name, claim.spec.type) != (item.name, item.type):
        return with_disabled(item, disabled=False)
    # The mark outlasts `spec.disabled`, because the copy of an enabled RecordSet arrives later.
    return with_disabled(item, disabled=bool(claim.spec.disabled or item.disabled))


def _with_adoption(item: UnitRecordSet, adoption: Mapping[str, Any] | None) -> UnitRecordSet:
    return item.model_copy(update={"adoption": adoption}) if adoption else item


def _replaces_any(item: UnitRecordSet, others: Iterable[UnitRecordSet]) -> bool:
    return any(other.deletion_requested and can_replace(item.type, other.type) for other in others)


def plan_parts(
    empty: ZoneUnitSpec, items: Mapping[ObjectKey, UnitRecordSet], stored: MergedZoneUnit, *, supports_parts: bool
) -> dict[int, ZoneUnitSpec]:
    """Return the specs of a standby place by part number."""
    ordered = [items[key] for key in sorted(items)]
    placed = assign_parts(ordered, stored) if supports_parts else {0: ordered}
    specs = {part: empty.model_copy(update={"part": part, "record_sets": tuple(each)}) for part, each in placed.items()}
    # As at the active place, a part is listed only after it exists.
    existing = {unit.spec.part for unit in stored.units}
    specs[0] = specs[0].model_copy(update={"parts": tuple(sorted((placed.keys() & existing) - {0}))})
    return specs
