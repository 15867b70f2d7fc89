"""Read the inputs that every provider needs to reconcile a zone, and decide what the reconcile should do."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import Enum, auto
from operator import attrgetter
from typing import Final

from controllers.api.condition import Reason, condition_false, condition_unknown
from controllers.api.group import WRITE_IN_PROGRESS
from controllers.api.provider import Provider
from controllers.api.record_withdrawal import ClassBinding
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.providercontract.conversion_queue import CONVERSION_PENDING, ConvertedClass
from controllers.providers.shared.api import ProviderBinding
from controllers.providers.shared.context import ZONE_INDEX, ControllerContext
from controllers.providers.shared.status import ZoneUnitItem
from controllers.providers.shared.zoneclass_rules import (
    ZoneClassEvaluation,
    ZoneClassRule,
    evaluate_zone_class,
    is_managed_class,
)
from lib.base.fairness import TimeSlice
from lib.base.identity_map import IdentityMap
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn


@dataclass(frozen=True, slots=True, kw_only=True)
class ZoneUnitView:
    """The cached inputs for reconciling one zone: its ZoneUnit parts in order, its ZoneClass and the Provider."""

    key: ObjectKey
    parts: tuple[ZoneUnit, ...]
    zone_class: ZoneClass | None
    provider: Provider | None
    stored_class: ConvertedClass | None = None
    """The ZoneClass converted to the Provider's storage version. None if it is missing or for another controller."""

    @property
    def main(self) -> ZoneUnit | None:
        """Part 0, if it exists."""
        return self.parts[0] if self.parts and self.parts[0].spec.part == 0 else None


def gather_zone_unit(context: ControllerContext, key: ObjectKey) -> ZoneUnitView:
    """Read a zone's inputs from the informer caches. `parts` is empty if it has no ZoneUnit."""
    units = context.informers.zone_units.by_index(ZONE_INDEX, key)
    parts = tuple(sorted(units, key=attrgetter("spec.part")))
    zone_class = get_zone_class(context, parts[0]) if parts else None
    return ZoneUnitView(
        key=key,
        parts=parts,
        zone_class=zone_class,
        provider=context.provider(),
        stored_class=get_stored_class(context, zone_class),
    )


def find_managed_main(context: ControllerContext, key: ObjectKey) -> ZoneUnit | None:
    """Return part 0 of a zone, or None if it is missing or belongs to another controller."""
    for part in context.informers.zone_units.by_index(ZONE_INDEX, key):
        if part.spec.part == 0 and is_managed_unit(part, get_zone_class(context, part), context.binding):
            return part
    return None


def get_zone_class(context: ControllerContext, part: ZoneUnit) -> ZoneClass | None:
    """Return the ZoneClass of a ZoneUnit, or None if the ZoneClass is missing.

    A ZoneClass that was deleted and created again with different immutable settings, such as `controllerName`, also
    counts as missing. The zone was not created with those settings.
    """
    zone = part.spec.zone
    zone_class = context.informers.zone_classes.get(zone.zone_class_ref.key)
    if zone_class is None or zone.find_class_mismatch(zone_class) is not None:
        return None
    return zone_class


def get_stored_class(context: ControllerContext, zone_class: ZoneClass | None) -> ConvertedClass | None:
    """Return the ZoneClass's conversion to the storage version, or None if this controller does not manage it."""
    if zone_class is None or not is_managed_class(zone_class, context.binding):
        return None
    return context.stored_classes.get(zone_class, context.provider())


PROPAGATED_REASONS: Final = frozenset({Reason.INVALID_PROVIDER, Reason.PROVIDER_STORAGE_VERSION_NOT_RESOLVED})
"""The reasons for not accepting a ZoneClass that its Zones report unchanged, instead of as ZoneClassNotAccepted."""
IDENTITY_REASONS: Final = frozenset({Reason.INVALID_IDENTITY_REF, Reason.IDENTITY_NOT_RESOLVED})
"""The reasons for not accepting a ZoneClass that its Zones also report unchanged, at providers with identities."""


class ZoneUnitPhase(Enum):
    """The action that a provider's controller must take for a zone, given the state of the zone's ZoneUnits."""

    # The zone has no ZoneUnit, or another controller manages the zone.
    IGNORE = auto()
    # A part is missing, a change to several parts is half written, or the ZoneClass is still being converted.
    WAIT = auto()
    # The ZoneUnits are being deleted, so the provider must clean up and remove its finalizers.
    FINALIZE = auto()
    SYNC = auto()


def determine_phase(view: ZoneUnitView, binding: ProviderBinding) -> ZoneUnitPhase:
    """Return what this controller must do for a zone. SYNC guarantees that all parts, including part 0, are present."""
    if not view.parts or not is_managed_unit(view.parts[0], view.zone_class, binding):
        return ZoneUnitPhase.IGNORE
    main = view.main
    if (main or view.parts[0]).deleting and view.parts[0].spec.provider.name != binding.provider_name:
        # Another provider created this zone, and its ZoneClass was then deleted and created again for this provider.
        # This provider cannot clean up the other provider's resources.
        return ZoneUnitPhase.IGNORE
    if main is None:
        # Part 0 is not in the cache. Wait for it, unless all other parts are terminating and only need cleanup.
        return ZoneUnitPhase.FINALIZE if all(part.deleting for part in view.parts) else ZoneUnitPhase.WAIT
    if main.deleting:
        return ZoneUnitPhase.FINALIZE
    if set(main.spec.parts) - {part.spec.part for part in view.parts} or view.stored_class is CONVERSION_PENDING:
        return ZoneUnitPhase.WAIT
    if any(WRITE_IN_PROGRESS in part.meta.annotations for part in view.parts):
        return ZoneUnitPhase.WAIT
    return ZoneUnitPhase.SYNC


def is_managed_unit(unit: ZoneUnit, zone_class: ZoneClass | None, binding: ProviderBinding) -> bool:
    """Return whether this controller manages a ZoneUnit.

    The ZoneUnit's own `controllerName` decides. If the ZoneUnit has none, the `controllerName` of its ZoneClass
    decides, or the name of its Provider if the ZoneClass is missing too.
    """
    if unit.spec.zone.controller_name is not None:
        return unit.spec.zone.controller_name == binding.controller_name
    if zone_class is None:
        return unit.spec.provider.name == binding.provider_name
    return is_managed_class(zone_class, binding)


def evaluate_unit_class[P](
    view: ZoneUnitView,
    main: ZoneUnit,
    binding: ProviderBinding,
    rule: ZoneClassRule[P],
    propagated_reasons: frozenset[Reason] = PROPAGATED_REASONS,
) -> ZoneClassEvaluation[P]:
    """Evaluate a zone's ZoneClass. Return the Zone's Accepted condition and, if accepted, the class's parameters.

    If the ZoneClass is not accepted, the Zone reports ZoneClassNotAccepted, unless the reason is in
    `propagated_reasons`.
    """
    name, zone_class = main.spec.zone.zone_class_ref.key, view.zone_class
    if zone_class is None:
        return ZoneClassEvaluation(
            condition_unknown(Reason.ZONE_CLASS_NOT_RESOLVED, f"ZoneClass {name} does not exist.")
        )
    ref = main.spec.provider
    if ref != binding.provider:
        message = f"The ZoneUnit uses provider {ref.name}/{ref.version}, but {binding.controller_name} supports "
        supported = f"{binding.provider_name}/{binding.provider_version}."
        return ZoneClassEvaluation(condition_false(Reason.INVALID_PROVIDER, f"{message}{supported}"))
    evaluation = evaluate_zone_class(view.stored_class or zone_class, view.provider, binding, rule)
    condition = evaluation.condition
    if evaluation.parameters is not None or condition.reason in propagated_reasons:
        return evaluation
    return ZoneClassEvaluation(
        condition_false(Reason.ZONE_CLASS_NOT_ACCEPTED, f"ZoneClass {name} is not accepted: {condition.reason}.")
    )


class ItemCache[ItemT: ZoneUnitItem]:
    """A cache of one zone's items in the provider's own representation. Only changed items are converted again."""

    def __init__(self, convert: Callable[[UnitRecordSet, Fqdn], ItemT]) -> None:
        self._convert = convert
        self._parts: dict[str, tuple[int, tuple[ItemT, ...]]] = {}
        self._latest: IdentityMap[ZoneUnit, tuple[ItemT, ...]] = IdentityMap()

    def get_items(self, parts: Iterable[ZoneUnit]) -> tuple[tuple[ItemT, ...], ...]:
        """Return the converted items by part, reusing the objects for unchanged items."""
        self._latest = self._latest.updated(parts, self._get_part)
        if len(self._parts) != len(self._latest.values):
            self._parts = {part.meta.uid: self._parts[part.meta.uid] for part in self._latest.values}
        return self._latest.results

    async def warm(self, parts: Iterable[ZoneUnit]) -> None:
        """Fill the cache before `get_items` is called, pausing between parts to let other tasks run.

        A new leader must convert every item of a zone. For a large zone, doing that in one step would block the event
        loop.
        """
        time_slice = TimeSlice()
        for part in parts:
            self._get_part(part)
            await time_slice.yield_if_spent()

    def _get_part(self, part: ZoneUnit) -> tuple[ItemT, ...]:
        generation, items = self._parts.get(part.meta.uid, (-1, ()))
        if generation != part.meta.generation:
            items = self._convert_part(part, items)
            self._parts[part.meta.uid] = part.meta.generation, items
        return items

    def _convert_part(self, part: ZoneUnit, previous: tuple[ItemT, ...]) -> tuple[ItemT, ...]:
        cached = {item.key: item for item in previous}
        domain = Fqdn(part.spec.zone.domain_name)
        return tuple(
            item
            if (item := cached.get(source.key)) is not None and (item.source is source or item.source == source)
            else self._convert(source, domain)
            for source in part.spec.record_sets
        )


def class_binding(view: ZoneUnitView) -> ClassBinding | None:
    meta = view.zone_class.meta if view.zone_class is not None else None
    return ClassBinding(uid=meta.uid, generation=meta.generation) if meta is not None else None
