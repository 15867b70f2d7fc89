"""Keep the generated RecordSets that a change to the Zones has left out, although the sources have not changed.

Suppose that the Zone example.com publishes all sources, and that its owner adds a selector for the Ingress class
`public`. The Ingress for `www` has the class `nginx`, so the Zone now leaves `www` out. The edit may be a mistake, so
the RecordSet of `www` is frozen: it stays published until the edit is undone, or until the removal is confirmed with
`dns-api zone confirm`. A new view, or a new child Zone in another view, can freeze names in the same way.

To tell this from a change of the source, `find_frozen` evaluates the current sources against the earlier settings that
selected the RecordSet. If the earlier settings would leave the source out too, the RecordSet is not frozen.

An upgrade is no change of the source either. If a Traefik route was published before its class was read, it is also
evaluated without the class.

This is decided before the RecordSet is deleted, because Kubernetes cannot cancel a deletion. Undoing the edit then
needs no write to DNS.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from itertools import chain

from controllers.api.endpoint import CONVERTED_TYPES, HostnameSpec, TargetType
from controllers.api.endpoint_group import FROZEN_BY_ANNOTATION, SELECTED_BY_ANNOTATION
from controllers.api.record_set import RecordSet
from controllers.api.source_history import find_settings, is_removal_confirmed, selected_by
from controllers.api.zone import Zone, is_usable
from controllers.api.zone_sources import ALL_SOURCES, NO_DEFAULTS, SourceSettings, ZoneSources
from controllers.apps.endpoint.defaults import defaults_of
from controllers.apps.endpoint.inputs import HostnameInputs
from controllers.apps.endpoint.plan import Plans, is_replaced, is_unwanted
from controllers.apps.endpoint.selection import PUBLISHED, Placement, Placer, deciding_zones
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType


@dataclass(frozen=True, slots=True)
class FrozenRecordSet:
    """A generated RecordSet that stays published until an edit of a Zone is undone or confirmed.

    Attributes:
        settings: The Zone's current settings, which leave the records out.
        endpoints: The EndpointRecordSets that the Zone would publish with the earlier settings.
    """

    record_set: RecordSet
    hostname: str
    zone: Zone
    settings: SourceSettings
    endpoints: frozenset[ObjectKey]


type Annotations = Mapping[str, str | None]
"""A patch of a RecordSet's annotations. The value None removes an annotation."""


def find_outdated_annotations(
    plans: Plans, frozen: Iterable[FrozenRecordSet]
) -> Iterator[tuple[RecordSet, Annotations]]:
    """Yield each RecordSet that needs only a new frozen-by or selected-by annotation, with the patch for it.

    A frozen RecordSet gets the digest of the settings that leave it out. A planned RecordSet whose spec is up to date
    gets the digest of the settings that select it now, and loses any frozen-by annotation.
    """
    wanted: list[tuple[RecordSet, Annotations]] = []
    for each in frozen:
        wanted.append((each.record_set, {FROZEN_BY_ANNOTATION: each.settings.digest}))
    for desired in chain.from_iterable(plan.desired for plan in plans):
        # A RecordSet that is missing or out of date needs no patch, because the write of its spec sets the annotations.
        if desired.existing is not None and desired.up_to_date:
            wanted.append((desired.existing, {SELECTED_BY_ANNOTATION: desired.selected_by, FROZEN_BY_ANNOTATION: None}))
    for existing, values in wanted:
        if any(existing.meta.annotations.get(name) != value for name, value in values.items()):
            yield existing, values


def find_frozen(existing: RecordSet, plans: Plans, inputs: HostnameInputs) -> FrozenRecordSet | None:
    """Return the details of an unplanned RecordSet if only a change to the Zones has left it out, and otherwise None.

    The result is also None once the Zone's owner has confirmed the removal.
    """
    zone = inputs.zone_for(existing)
    if not inputs.sources or zone is None or not is_usable(zone):
        return None
    has_same_settings = selected_by(existing) == inputs.settings_of(zone).digest
    has_same_zones = has_same_settings and inputs.find_child_in_other_view(zone) is None
    classless = inputs.placer.without_late_classes()
    if has_same_zones and classless is None:
        return None  # The Zones are as they were when they selected the RecordSet, so the source must have changed.
    current = inputs.removing_settings_of(zone)
    if is_removal_confirmed(zone, current):
        return None
    earlier = current.selecting if has_same_settings else find_settings(zone, selected_by(existing))
    if not _is_removed(existing, zone, earlier, plans, inputs):
        return None
    # Do not freeze a RecordSet that has no records, for example because another namespace holds the name. If it stayed,
    # it could get the name later, although the Zone now leaves its source out.
    if not inputs.is_published(existing) or inputs.context.is_refused(existing):
        return None

    endpoints = _find_publishing(existing, zone, earlier, inputs.placer, inputs.placement(zone))
    if classless is not None:
        if not endpoints:
            endpoints = _find_publishing(existing, zone, earlier, classless, inputs.placement(zone))
        elif has_same_zones:
            return None  # The Zone still selects the route with its class, so the class is not the cause.
    if endpoints is None:
        # It is unknown whether the source has changed too. Freeze the RecordSet for all sources, and leave the decision
        # to the Zone's owner.
        endpoints = frozenset(each.key for each in inputs.sources)
    return FrozenRecordSet(existing, inputs.hostname, zone, current, endpoints) if endpoints else None


def _find_publishing(
    existing: RecordSet, zone: Zone, earlier: SourceSettings | None, placer: Placer, now: Placement
) -> frozenset[ObjectKey] | None:
    """Return the EndpointRecordSets that a Zone would publish with its earlier settings, if those keep a RecordSet.

    The result is empty if the RecordSet would go anyway, and None if the earlier settings are no longer stored or
    cannot be evaluated.
    """
    if earlier is None or (before := _place_with(earlier, zone, placer)).blocked_by is not None:
        return None
    if not _would_keep(before, now, existing) or _is_family_replaced(existing, zone, earlier, placer, now):
        return frozenset()
    return frozenset(key for key, each in before.verdicts.items() if each.reason in PUBLISHED)


def _is_removed(
    existing: RecordSet, zone: Zone, earlier: SourceSettings | None, plans: Plans, inputs: HostnameInputs
) -> bool:
    """Return whether deleting an unplanned RecordSet would take records away from the clients of its Zone.

    Nothing is taken away if a planned RecordSet replaces it at the same name, or if the hostname moves to a child Zone
    that the same clients reach.
    """
    for plan in plans:
        if plan.zone is not None and plan.zone.key == zone.key:
            return plan.resolved and not any(_displaces(each.spec.type, existing.spec.type) for each in plan.desired)
    if inputs.find_child_in_other_view(zone) is not None:
        return True  # The hostname moves to a child Zone in another view, which this Zone's clients cannot reach.
    is_deciding = any(each.zone.key == zone.key for each in inputs.placements())
    if is_deciding or not is_replaced(existing, zone, plans, inputs):
        return is_unwanted(existing, inputs)
    # A child Zone now serves the hostname. That is an ordinary move, unless the earlier settings had `coverChildZones`
    # for that child. In that case, the child is in another view, so this Zone's clients would lose the hostname.
    return earlier is not None and _would_decide(_with_sources(zone, earlier.sources), inputs)


def _displaces(new: RecordType, old: RecordType) -> bool:
    if old is RecordType.CNAME:
        return new in CONVERTED_TYPES
    return new in (old, RecordType.CNAME)


def _would_decide(zone: Zone, inputs: HostnameInputs) -> bool:
    """Return whether a Zone would be among the Zones that may publish the hostname, if it had its earlier settings.

    `zone` is a copy of the cached Zone with those settings, such as a `coverChildZones` that is now turned off.
    """

    def zones_for_domain(domain: str) -> list[Zone]:
        return [zone if each.key == zone.key else each for each in inputs.zones_for_domain(domain)]

    return any(each.key == zone.key for each in deciding_zones(inputs.hostname, zones_for_domain))


def _place_with(settings: SourceSettings, zone: Zone, placer: Placer) -> Placement:
    """Return what a Zone would publish for the current sources if the Zone still had the earlier `settings`."""
    views = [_with_sources(zone, settings.sources)]
    if settings.selected_elsewhere:
        views.append(_with_sources(zone, ZoneSources(select=settings.selected_elsewhere)))
    # Leave out the default that keeps private addresses out of a public Zone. It is no setting that the Zone once had,
    # and a frozen name would be deleted as soon as its source got a private address.
    return placer.place(views[0], views, precedent=None)


def _with_sources(zone: Zone, sources: ZoneSources | None) -> Zone:
    return replace(zone, spec=zone.spec.model_copy(update={"sources": sources}))


def _would_keep(before: Placement, now: Placement, existing: RecordSet) -> bool:
    """Return whether the Zone's earlier settings would still publish a RecordSet, or a replacement for it.

    `before` is the result of the earlier settings for the current sources, and `now` is the result of the current
    settings.
    """
    if before.spec is None:
        return False
    if existing.spec.type not in CONVERTED_TYPES:
        return any(each.type is existing.spec.type for each in before.spec.records)
    if _has_targets(now):
        return existing.spec.type in _address_types(before.spec)
    # The current settings publish no targets at all, so deleting this RecordSet would stop the hostname from resolving.
    # Any target under the earlier settings counts, even if the source has since changed from an address to a hostname.
    return _has_targets(before)


def _is_family_replaced(
    existing: RecordSet, zone: Zone, earlier: SourceSettings, placer: Placer, now: Placement
) -> bool:
    """Return whether an edit has given the hostname new targets, and these lack the address family of a RecordSet.

    Suppose that `overrideAddresses` gives one IPv4 address to a source that has both families. If the AAAA records were
    frozen, IPv6 clients would go on reaching the address that the setting replaces. The same edit may also change a
    filter, which must freeze what it leaves out. So the new targets are evaluated with the earlier filters.
    """
    if existing.spec.type not in CONVERTED_TYPES or not _has_targets(now):
        return False
    if FROZEN_BY_ANNOTATION in existing.meta.annotations:
        return False  # The Zone has told its owner that these records stay until a confirmation.
    spec = _place_with(_with_targets_of(zone, earlier), zone, placer).spec
    return spec is not None and bool(spec.targets) and existing.spec.type not in _address_types(spec)


def _with_targets_of(zone: Zone, earlier: SourceSettings) -> SourceSettings:
    """Return the earlier settings with the Zone's current values in the fields that replace a source's targets."""
    sources, current = earlier.sources or ALL_SOURCES, defaults_of(zone)
    targets = {"targets": current.targets, "override_addresses": current.override_addresses}
    update = {
        "defaults": (sources.defaults or NO_DEFAULTS).model_copy(update=targets),
        "ignore_target_annotations": (zone.spec.sources or ALL_SOURCES).ignore_target_annotations,
    }
    return SourceSettings(sources=sources.model_copy(update=update), selected_elsewhere=earlier.selected_elsewhere)


def _has_targets(placement: Placement) -> bool:
    return placement.spec is not None and bool(placement.spec.targets)


def _address_types(spec: HostnameSpec) -> set[RecordType]:
    types: set[RecordType] = set()
    for target in spec.targets or ():
        if target.type is TargetType.HOSTNAME:
            types.update(spec.options.alias_types)
        else:
            types.add(RecordType.AAAA if ":" in target.value else RecordType.A)
    return types
