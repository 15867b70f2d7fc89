"""One zone's ledger and what it is bound to, read from the caches at one moment.

Owns gathering; a provider adds what it alone looks at. Decides nothing.

What is to be done with a ledger as a whole, as far as that is the same for every provider.

Pure. Owns the questions whose ledger it is, whether it is all there, and what its Zone is told of its class.

Items of a ledger in a provider's own form, kept from one look at a zone to the next.

Owns what is converted again and what is not. Never knows what a provider makes of an item.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final, Generic, Protocol, TypeVar

from controllers.api.condition import Reason, condition_false, condition_unknown
from controllers.api.provider import Provider
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.providercontract.conversion_queue import CONVERSION_PENDING, ConvertedClass
from controllers.providers.shared.api import ProviderBinding
from controllers.providers.shared.context import ZONE_INDEX, ControllerContext
from controllers.providers.shared.zoneclass_rules import (
    P,
    ZoneClassEvaluation,
    ZoneClassRule,
    evaluate_zone_class,
    is_managed_class,
)
from kube.objects import ObjectKey
from zonemodel.name import Fqdn


@dataclass(frozen=True, slots=True, kw_only=True)
class ZoneUnitView:
    """One zone by the key of its Zone: its ledger's parts by number, its class, and the Provider of our binding."""

    key: ObjectKey
    parts: tuple[ZoneUnit, ...]
    zone_class: ZoneClass | None
    provider: Provider | None
    stored_class: ConvertedClass | None = None
    """The class in the storage version, when it is ours."""

    @property
    def main(self) -> ZoneUnit | None:
        """Part 0, or None while it is not there."""
        return self.parts[0] if self.parts and self.parts[0].spec.part == 0 else None


def gather_zone_unit(context: ControllerContext, key: ObjectKey) -> ZoneUnitView:
    """Return the view of one zone; `parts` is empty when there is no ledger."""
    units = context.informers.zone_units.by_index(ZONE_INDEX, key)
    parts = tuple(sorted(units, key=lambda unit: unit.spec.part))
    zone_class = get_zone_class(context, parts[0]) if parts else None
    return ZoneUnitView(
        key=key,
        parts=parts,
        zone_class=zone_class,
        provider=context.provider(),
        stored_class=get_stored_class(context, zone_class),
    )


def get_zone_class(context: ControllerContext, part: ZoneUnit) -> ZoneClass | None:
    """Return the class of a ledger, None while it does not exist."""
    return context.informers.zone_classes.get(part.spec.zone.zone_class_ref.key)


def get_stored_class(context: ControllerContext, zone_class: ZoneClass | None) -> ConvertedClass | None:
    """Return a class of ours in the storage version, or what stands against that; None for any other class."""
    if zone_class is None or not is_managed_class(zone_class, context.binding):
        return None
    return context.stored_classes.get(zone_class, context.provider())


PROPAGATED_REASONS: Final = frozenset({Reason.INVALID_PROVIDER, Reason.PROVIDER_STORAGE_VERSION_NOT_RESOLVED})
"""Verdicts on a class that its Zones carry as they are."""
IDENTITY_REASONS: Final = frozenset({Reason.INVALID_IDENTITY_REF, Reason.IDENTITY_NOT_RESOLVED})
"""The same for a provider whose classes have an identity."""


class ZoneUnitPhase(Enum):
    """Where a ledger stands in its life."""

    IGNORE = auto()  # it is not ours
    WAIT = auto()  # parts of the ledger, or the parameters of its class, are not there yet, so its content is not known
    FINALIZE = auto()  # it is being deleted
    SYNC = auto()


def determine_phase(view: ZoneUnitView, binding: ProviderBinding) -> ZoneUnitPhase:
    """Return where a zone's ledger stands; it is whole and has a part 0 exactly when it is to be maintained."""
    if not view.parts or not is_managed_unit(view.parts[0], view.zone_class, binding):
        return ZoneUnitPhase.IGNORE
    main = view.main
    if (main or view.parts[0]).deleting and view.parts[0].spec.provider.name != binding.provider_name:
        # A class that was made again for us does not make us know what another provider has left outside.
        return ZoneUnitPhase.IGNORE
    if main is None:
        # Without part 0 nothing is known of the zone, unless what is left of it is going away.
        return ZoneUnitPhase.FINALIZE if all(part.deleting for part in view.parts) else ZoneUnitPhase.WAIT
    if main.deleting:
        return ZoneUnitPhase.FINALIZE
    if set(main.spec.parts) - {part.spec.part for part in view.parts} or view.stored_class is CONVERSION_PENDING:
        return ZoneUnitPhase.WAIT
    return ZoneUnitPhase.SYNC


def is_managed_unit(unit: ZoneUnit, zone_class: ZoneClass | None, binding: ProviderBinding) -> bool:
    """Say whose a ledger is: by its class; without one the provider that the ledger is written for has to do."""
    if zone_class is None:
        return unit.spec.provider.name == binding.provider_name
    return is_managed_class(zone_class, binding)


def evaluate_unit_class(
    view: ZoneUnitView,
    main: ZoneUnit,
    binding: ProviderBinding,
    rule: ZoneClassRule[P],
    propagated_reasons: frozenset[Reason] = PROPAGATED_REASONS,
) -> ZoneClassEvaluation[P]:
    """Return what the Zone is told of its class (Accepted), and what the provider's rule made of the class.

    Verdicts on the class with a reason that is not `passed_on` are told as ZoneClassNotAccepted.
    """
    name, zone_class = main.spec.zone.zone_class_ref.key, view.zone_class
    if zone_class is None:
        return ZoneClassEvaluation(
            condition_unknown(Reason.ZONE_CLASS_NOT_RESOLVED, f"ZoneClass {name} does not exist.")
        )
    ref = main.spec.provider
    if ref != binding.provider:
        message = f"The ledger is written for {ref.name}/{ref.version}, {binding.controller_name} runs "
        supported = f"{binding.provider_name}/{binding.provider_version}."
        return ZoneClassEvaluation(condition_false(Reason.INVALID_PROVIDER, f"{message}{supported}"))
    evaluation = evaluate_zone_class(view.stored_class or zone_class, view.provider, binding, rule)
    condition = evaluation.condition
    if evaluation.parameters is not None or condition.reason in propagated_reasons:
        return evaluation
    return ZoneClassEvaluation(
        condition_false(Reason.ZONE_CLASS_NOT_ACCEPTED, f"ZoneClass {name} is not accepted: {condition.reason}.")
    )


class CachedItem(Protocol):
    """A provider's form of an item."""

    @property
    def source(self) -> UnitRecordSet: ...

    @property
    def key(self) -> ObjectKey: ...


ItemT = TypeVar("ItemT", bound=CachedItem)


class ItemCache(Generic[ItemT]):
    """The items of one zone's parts; `convert` is called for those that have changed, in parts whose spec has changed."""

    def __init__(self, convert: Callable[[UnitRecordSet, Fqdn], ItemT]) -> None:
        self._convert = convert
        self._parts: dict[str, tuple[int, tuple[ItemT, ...]]] = {}

    def get_items(self, parts: Iterable[ZoneUnit]) -> tuple[tuple[ItemT, ...], ...]:
        """Return each part's items in its order; the same objects as last time where nothing changed."""
        converted: dict[str, tuple[int, tuple[ItemT, ...]]] = {}
        for part in parts:
            generation, items = self._parts.get(part.meta.uid, (-1, ()))
            if generation != part.meta.generation:
                items = self._convert_part(part, items)
            converted[part.meta.uid] = part.meta.generation, items
        self._parts = converted
        return tuple(items for _, items in converted.values())

    def _convert_part(self, part: ZoneUnit, previous: tuple[ItemT, ...]) -> tuple[ItemT, ...]:
        cached = {item.key: item for item in previous}
        domain = Fqdn(part.spec.zone.domain_name)
        return tuple(
            item
            if (item := cached.get(source.key)) is not None and (item.source is source or item.source == source)
            else self._convert(source, domain)
            for source in part.spec.record_sets
        )
