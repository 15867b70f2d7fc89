"""The informers, indexes, event recorder and clocks that a provider's controllers share."""

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime
from typing import Final

from controllers.api.provider import Provider
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_history import Revert
from controllers.api.zone_unit import ZoneUnit
from controllers.core.providercontract.conversion_queue import ZoneClassConverter
from controllers.providers.shared.api import ProviderBinding, identity_key
from controllers.providers.shared.health.tracker import ProviderHealth
from controllers.runtime.controller import Channel
from controllers.runtime.recorder import EventRecorder
from lib.base.timestamp import format_time
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import ancestors

ZONE_INDEX: Final = "zoneunit/zone"
"""Indexes all ZoneUnit parts by the key of their part 0. A moving Zone has one such key for each of its two places."""
CLASS_INDEX: Final = "zoneunit/class"
"""Indexes part 0 of each zone's ZoneUnits by the key of the zone's ZoneClass."""
CLASS_NAMESPACE_INDEX: Final = "provider/class-namespace"
"""Indexes part 0 of each zone's ZoneUnits by the namespace of the zone's ZoneClass."""
CATALOG_INDEX: Final = "provider/catalog"
"""Indexes part 0 of each catalog zone's ZoneUnits by the namespace of the zone's ZoneClass."""
DOMAIN_INDEX: Final = "zoneunit/domain"
"""Indexes part 0 of each zone's ZoneUnits by the zone's domain name."""
ANCESTOR_INDEX: Final = "zoneunit/ancestor"
"""Indexes part 0 of each zone's ZoneUnits by every name above the zone's domain, to find the zones below a name."""
IDENTITY_INDEX: Final = "zoneclass/identity"
"""Indexes ZoneClasses by the key of the identity that they reference."""


@dataclass(frozen=True, slots=True)
class SharedInformers:
    """Informers that the providers share with the core controllers."""

    providers: Informer[Provider]
    zone_classes: Informer[ZoneClass]
    zone_units: Informer[ZoneUnit]

    def register_indexes(self) -> None:
        """Add the shared indexes. Call once, before the informers start."""
        self.zone_classes.add_index(IDENTITY_INDEX, lambda each: (key,) if (key := identity_key(each)) else ())
        self.zone_units.add_index(ZONE_INDEX, lambda unit: (unit.spec.zone.place_key,))
        self.zone_units.add_index(
            CLASS_INDEX, lambda unit: (unit.spec.zone.zone_class_ref.key,) if unit.spec.part == 0 else ()
        )
        self.zone_units.add_index(CATALOG_INDEX, lambda unit: _class_namespace(unit) if unit.spec.zone.catalog else ())
        self.zone_units.add_index(CLASS_NAMESPACE_INDEX, _class_namespace)
        self.zone_units.add_index(
            DOMAIN_INDEX, lambda unit: (unit.spec.zone.domain_name,) if unit.spec.part == 0 else ()
        )
        self.zone_units.add_index(
            ANCESTOR_INDEX, lambda unit: ancestors(unit.spec.zone.domain_name) if unit.spec.part == 0 else ()
        )


def _class_namespace(unit: ZoneUnit) -> tuple[str, ...]:
    return (unit.spec.zone.zone_class_ref.key.namespace,) if unit.spec.part == 0 else ()


@dataclass(frozen=True, slots=True)
class ControllerContext:
    """The caches, clocks and event recorder that one provider's controllers share during a leadership term.

    There is deliberately no API client here. The shared helpers return patches, and the controller sends them.
    """

    informers: SharedInformers
    recorder: EventRecorder
    binding: ProviderBinding
    stored_classes: ZoneClassConverter
    converted_classes: Channel[ObjectKey]
    """Publishes the key of a ZoneClass when its conversion to the storage version finishes."""
    wall_clock: Callable[[], datetime]
    now: Callable[[], float]
    """Monotonic clock, in seconds."""
    health: ProviderHealth = field(default_factory=ProviderHealth)
    is_absent: Callable[[str], bool] = lambda _: False
    """Returns whether a source object is known not to exist.

    The argument names the object as the TXT registry of external-dns does, for example `ingress/shop/web`.
    """
    reverts: Channel[tuple[ObjectKey, Revert]] = field(default_factory=Channel)
    """Tells the history of a Zone that an edit at the provider was overwritten."""

    def provider(self) -> Provider | None:
        """Return the bound Provider, or None if it does not exist."""
        return self.informers.providers.get(ObjectKey("", self.binding.provider_name))

    def now_rfc3339(self) -> str:
        return format_time(self.wall_clock())
