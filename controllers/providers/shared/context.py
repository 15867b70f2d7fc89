"""What every provider's controllers work with: the client, the caches they share, the event recorder and the clocks.

Owns the shared caches and their indexes. Decides nothing.

`LedgerContext`: what the two reconcilers of a provider have in common, as one value.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from controllers.api.provider import Provider
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import ZoneUnit
from controllers.core.providercontract.conversion_queue import ZoneClassConverter
from controllers.providers.shared.api import ProviderBinding
from controllers.runtime.recorder import EventRecorder
from kube.client import Client
from kube.informer import Informer
from kube.objects import ObjectKey
from kube.timestamp import format_time, utc_now

ZONE_INDEX: Final = "ledger/zone"
"""Parts of a ledger by the key of their Zone."""
CLASS_INDEX: Final = "ledger/class"
"""Parts 0 by the key of their ZoneClass."""
DOMAIN_INDEX: Final = "ledger/domain"
"""Parts 0 by domain name."""


@dataclass(frozen=True, slots=True)
class SharedInformers:
    """The caches that all providers share with core; the manager runs them."""

    providers: Informer[Provider]
    zone_classes: Informer[ZoneClass]
    zone_units: Informer[ZoneUnit]

    def register_indexes(self) -> None:
        """Add the indexes that gathering and event mapping need; call once, before the informers run."""
        self.zone_units.add_index(ZONE_INDEX, lambda unit: (unit.spec.zone.ref.key,))
        self.zone_units.add_index(
            CLASS_INDEX, lambda unit: (unit.spec.zone.zone_class_ref.key,) if unit.spec.part == 0 else ()
        )
        self.zone_units.add_index(
            DOMAIN_INDEX, lambda unit: (unit.spec.zone.domain_name,) if unit.spec.part == 0 else ()
        )


@dataclass(frozen=True, slots=True)
class ProviderContext:
    """Given to a provider when it is attached to a manager."""

    client: Client
    informers: SharedInformers
    recorder: EventRecorder
    wall_clock: Callable[[], datetime] = utc_now
    clock: Callable[[], float] = time.monotonic


@dataclass(frozen=True, slots=True)
class ControllerContext:
    """Whose ledgers are looked after, and with what; `stored` gives classes in the storage version."""

    shared: ProviderContext
    binding: ProviderBinding
    stored_classes: ZoneClassConverter

    @property
    def informers(self) -> SharedInformers:
        return self.shared.informers

    @property
    def recorder(self) -> EventRecorder:
        return self.shared.recorder

    def provider(self) -> Provider | None:
        """Return the Provider of the binding, None while it does not exist."""
        return self.informers.providers.get(ObjectKey("", self.binding.provider_name))

    def now(self) -> float:
        """Return the moment on the clock that waiting times are measured with, in seconds."""
        return self.shared.clock()

    def now_rfc3339(self) -> str:
        """Return the time of day for conditions (RFC 3339)."""
        return format_time(self.shared.wall_clock())
