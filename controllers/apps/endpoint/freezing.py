"""The generated RecordSets that stay, because only an edit of a Zone, or a new Zone, has left their names out.

Kubernetes cannot cancel a deletion, so this is decided before a RecordSet is deleted. Undoing the edit then needs no
write to DNS.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from itertools import chain

from controllers.api.endpoint import CONVERTED_TYPES, HostnameSpec, TargetType
from controllers.api.endpoint_group import FROZEN_BY_ANNOTATION, SELECTED_BY_ANNOTATION
from controllers.api.record_set import RecordSet
from controllers.api.source_history import find_settings, is_removal_confirmed, selected_by
from controllers.api.zone import Zone, is_usable
from controllers.api.zone_sources import SourceSettings, ZoneSources
from controllers.apps.endpoint.inputs import HostnameInputs
from controllers.apps.endpoint.plan import Plans, is_replaced
from controllers.apps.endpoint.selection import PUBLISHED, Placement, deciding_zones, place
from kube.objects import ObjectKey
from zonemodel.records import RecordType


@dataclass(frozen=True, slots=True)
class FrozenRecordSet:
    """A RecordSet that keeps its records until the edit is undone or confirmed.

    Attributes:
        settings: The Zone's current settings, which leave the records out.
        endpoints: The endpoints that the earlier settings would publish in the Zone.
    """

    record_set: RecordSet
    hostname: str
    zone: Zone
    settings: SourceSettings
    endpoints: frozenset[ObjectKey]


Annotations = Mapping[str, str | None]
"""Annotations to set. None removes one."""


def find_outdated_annotations(
    plans: Plans, frozen: Iterable[FrozenRecordSet]
) -> Iterator[tuple[RecordSet, Annotations]]:
    """Yield the RecordSets that keep their records, but are now frozen or selected by other settings."""
    wanted: list[tuple[RecordSet, Annotations]] = []
    for each in frozen:
        wanted.append((each.record_set, {FROZEN_BY_ANNOTATION: each.settings.digest}))
    for desired in chain.from_iterable(plan.desired for plan in plans):
        # The other RecordSets get their annotations together with their new spec.
        if desired.existing is not None and desired.up_to_date:
            wanted.append((desired.existing, {SELECTED_BY_ANNOTATION: desired.selected_by, FROZEN_BY_ANNOTATION: None}))
    for existing, values in wanted:
        if any(existing.meta.annotations.get(name) != value for name, value in values.items()):
            yield existing, values


def find_frozen(existing: RecordSet, plans: Plans, inputs: HostnameInputs) -> FrozenRecordSet | None:
    """Return how a RecordSet that no plan wants is frozen, if its sources still ask for the same."""
    zone = inputs.zone_for(existing)
    if not inputs.sources or zone is None or not is_usable(zone):
        return None
    has_same_settings = selected_by(existing) == inputs.settings_of(zone).digest
    if has_same_settings and inputs.find_child_in_other_view(zone) is None:
        return None  # No Zone has changed, so the source has.
    current = inputs.removing_settings_of(zone)
    if is_removal_confirmed(zone, current):
        return None
    earlier = current.selecting if has_same_settings else find_settings(zone, selected_by(existing))
    if not _is_removed(existing, zone, earlier, plans, inputs):
        return None

    before = _place_with(earlier, zone, inputs) if earlier is not None else None
    if before is None or before.blocked_by is not None:
        # If it is unclear whether the source has changed too, a user decides.
        endpoints = frozenset(each.key for each in inputs.sources)
    elif _would_keep(before, inputs.placement(zone), existing):
        endpoints = frozenset(key for key, each in before.verdicts.items() if each.reason in PUBLISHED)
    else:
        return None
    # A RecordSet that only waits for the name has no records to keep, and must not inherit the name.
    if not inputs.is_published(existing) or inputs.context.is_refused(existing):
        return None
    return FrozenRecordSet(existing, inputs.hostname, zone, current, endpoints)


def _is_removed(
    existing: RecordSet, zone: Zone, earlier: SourceSettings | None, plans: Plans, inputs: HostnameInputs
) -> bool:
    """Return whether the plans delete a RecordSet without a successor, either at its name or in a child Zone."""
    for plan in plans:
        if plan.zone is not None and plan.zone.key == zone.key:
            return plan.resolved and not any(_displaces(each.spec.type, existing.spec.type) for each in plan.desired)
    if inputs.find_child_in_other_view(zone) is not None:
        return True  # The child does not answer this Zone's clients, so it is no successor.
    is_deciding = any(each.zone.key == zone.key for each in inputs.placements())
    if is_deciding or not is_replaced(existing, zone, plans, inputs):
        return inputs.is_unwanted(existing)
    # A child Zone serves the name. That is no hand-over if the child belongs to another view, which this Zone covered.
    return earlier is not None and _would_decide(_with_sources(zone, earlier.sources), inputs)


def _displaces(new: RecordType, old: RecordType) -> bool:
    if old is RecordType.CNAME:
        return new in CONVERTED_TYPES
    return new in (old, RecordType.CNAME)


def _would_decide(zone: Zone, inputs: HostnameInputs) -> bool:
    def zones_for_domain(domain: str) -> list[Zone]:
        return [zone if each.key == zone.key else each for each in inputs.zones_for_domain(domain)]

    return any(each.key == zone.key for each in deciding_zones(inputs.hostname, zones_for_domain))


def _place_with(settings: SourceSettings, zone: Zone, inputs: HostnameInputs) -> Placement:
    """Return what a Zone would publish for the sources as they are now, if it still had these settings."""
    views = [_with_sources(zone, settings.sources)]
    if settings.selected_elsewhere:
        views.append(_with_sources(zone, ZoneSources(select=settings.selected_elsewhere)))
    return place(views[0], views, inputs.source_requests())


def _with_sources(zone: Zone, sources: ZoneSources | None) -> Zone:
    return replace(zone, spec=zone.spec.model_copy(update={"sources": sources}))


def _would_keep(before: Placement, now: Placement, existing: RecordSet) -> bool:
    """Return whether the hostname would still have a RecordSet, or something in its place, under the earlier settings."""
    if before.spec is None:
        return False
    if existing.spec.type not in CONVERTED_TYPES:
        return any(each.type is existing.spec.type for each in before.spec.records)
    has_other_family = now.spec is not None and bool(now.spec.targets)
    if has_other_family:
        return existing.spec.type in _address_types(before.spec)
    # These records are the hostname's only answer, even if the source has another kind of target by now.
    return bool(before.spec.targets)


def _address_types(spec: HostnameSpec) -> set[RecordType]:
    types: set[RecordType] = set()
    for target in spec.targets or ():
        if target.type is TargetType.HOSTNAME:
            types.update(spec.options.alias_types)
        else:
            types.add(RecordType.AAAA if ":" in target.value else RecordType.A)
    return types
