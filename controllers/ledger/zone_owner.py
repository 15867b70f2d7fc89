"""Exclusive ownership of provider-side zones.

Core decides which namespaces may use a domain, but provider IDs are opaque to it. This check covers the Zones that core lets share a
domain, such as two in one namespace.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from controllers.api.reason import Reason
from controllers.api.verdict import refused
from controllers.api.zone_unit import ZoneUnit
from controllers.ledger.surroundings import DOMAIN_INDEX, LedgerInformers
from kube.object import ObjectKey

OWNED_BY_ANOTHER_ZONE: Final = refused(
    Reason.PROVIDER_CONFLICT,
    "Another Zone already manages this zone at the provider. Delete this Zone and add the RecordSets to that one.",
)


class ZoneOwners:
    """Assignment of each provider-side zone to one ZoneUnit, regardless of ZoneClass and identity.

    `recorded_id` reads the zone ID from a ZoneUnit's status, which is the durable record of ownership. An in-memory reservation covers
    the time until that status is written; only the leader reconciles.
    """

    def __init__(self, informers: LedgerInformers, recorded_id: Callable[[ZoneUnit], str | None]) -> None:
        self._units = informers.zone_units
        self._recorded_id = recorded_id
        self._reserved: dict[ObjectKey, tuple[str, str]] = {}

    def acquire(self, unit: ZoneUnit, zone_id: str) -> bool:
        """Reserve the zone for `unit` (part 0), or return False if another ZoneUnit owns it.

        Only ZoneUnits of the same domain are compared, because providers reject a zone with any other name. If several have recorded
        the ID, for example after a restore, the oldest owns it.
        """
        same_domain = self._units.by_index(DOMAIN_INDEX, unit.spec.zone.domain_name)
        holders = (each for each in same_domain if self._holds(each, zone_id))
        if min(holders, key=_precedence, default=unit).key != unit.key:
            return False
        self._reserved[unit.key] = unit.meta.uid, zone_id
        return True

    def forget(self, key: ObjectKey) -> None:
        """Drop the reservation of a deleted ZoneUnit."""
        self._reserved.pop(key, None)

    def _holds(self, unit: ZoneUnit, zone_id: str) -> bool:
        return self._recorded_id(unit) == zone_id or self._reserved.get(unit.key) == (unit.meta.uid, zone_id)


def _precedence(unit: ZoneUnit) -> tuple[str, bool, ObjectKey]:
    # Timestamps are whole seconds; within one second the creator precedes an adopter.
    return unit.meta.creation_timestamp, unit.spec.zone.adoption is not None, unit.key
