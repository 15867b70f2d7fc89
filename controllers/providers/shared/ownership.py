"""Ownership as ZoneClasses ask for it, and what RecordSets are told of it: the words that providers share.

Owns the parameter and the verdicts. Never asks a zone: the provider reads and writes it, in its own order.

Exclusive ownership of provider-side zones.

Core decides which namespaces may use a domain, but provider IDs are opaque to it. This check covers the Zones that core lets share a
domain, such as two in one namespace.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import StrEnum
from typing import Annotated, Final

from pydantic import ConfigDict, Field

from controllers.api.condition import ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.provider import ValidationRule
from controllers.api.zone_unit import ZoneUnit
from controllers.providers.shared.context import DOMAIN_INDEX, SharedInformers
from kube.objects import ObjectKey
from ownership.errors import AmbiguousError, FormatError, OwnershipError, RejectedError, SnapshotTooLargeError
from ownership.naming import OwnerID, parse_owner_id
from ownership.policy import Decision
from zonemodel.model import Model

MAX_OWNER_CHARS: Final = 100
OWNER_PATTERN: Final = "^[ -+\\--~]+$"
"""Printable ASCII without commas, which markers are separated by."""


_HAS_OWNERSHIP: Final = "has(self.spec.parameters) && has(self.spec.parameters.ownership)"
OWNERSHIP_RULE: Final = ValidationRule(
    rule=f"!({_HAS_OWNERSHIP} && has(self.spec.parameters.ownership.mode) && self.spec.parameters.ownership.mode == 'Snapshot')"
    " || has(self.spec.parameters.ownership.ownerID)",
    message="spec.parameters.ownership.ownerID: a name, with mode: Snapshot",
)
"""What a ZoneClass has to keep to where `ownership` is one of its parameters."""


RESERVED_NAME: Final = condition_false(
    Reason.PROVIDER_INVALID_REQUEST,
    "Records of this name tell who owns what in the zone; no RecordSet writes or adopts them.",
)


class OwnershipMode(StrEnum):
    """Whether the zone itself tells who owns its records."""

    DISABLED = "Disabled"
    SNAPSHOT = "Snapshot"


class OwnershipParameter(Model):
    """Ownership in zones that several programs write to."""

    model_config = ConfigDict(extra="forbid")

    mode: Annotated[
        OwnershipMode,
        Field(
            description="Snapshot: the zone has TXT records that tell who owns which records. Disabled: it has none.",
            json_schema_extra={"default": "Disabled"},
        ),
    ] = OwnershipMode.DISABLED
    owner_id: Annotated[
        str | None,
        Field(
            alias="ownerID",
            description="Name that records are claimed under, the same for nobody else; needed with mode: Snapshot.",
            json_schema_extra={"pattern": OWNER_PATTERN, "maxLength": MAX_OWNER_CHARS},
        ),
    ] = None

    @property
    def owner(self) -> OwnerID | None:
        """Who claims, None where ownership is off."""
        if self.mode is not OwnershipMode.SNAPSHOT or not self.owner_id:
            return None
        return OwnerID(self.owner_id)

    @property
    def validation_error(self) -> str:
        """What keeps ownership from being on as it is asked for, beginning with the field; empty when nothing does."""
        if self.mode is not OwnershipMode.SNAPSHOT:
            return ""
        if not self.owner_id:
            return "ownerID: found nothing, allowed with mode: Snapshot is a name"
        try:
            parse_owner_id(self.owner_id)
        except FormatError as error:
            return f"ownerID: {error}"
        return ""


def decision_condition(decision: Decision) -> ConditionResult | None:
    """Return the Programmed condition for a policy decision, or None if the provider's own result applies."""
    return condition_false(Reason.PROVIDER_CONFLICT, decision.message) if decision.message else None


def ownership_error_condition(error: OwnershipError) -> ConditionResult:
    """Return what is told of a record set whose claims could not be read or written; nothing of it was changed."""
    message = f"Its ownership is not on record in the zone: {error}."
    match error:
        case RejectedError():
            return condition_false(Reason.PROVIDER_ACCESS_DENIED, message)
        case AmbiguousError():
            return condition_false(Reason.PROVIDER_CONFLICT, message)
        case SnapshotTooLargeError() | FormatError():
            return condition_false(Reason.PROVIDER_INVALID_REQUEST, message)
    return condition_unknown(Reason.PROVIDER_UNAVAILABLE, message)


OWNED_BY_ANOTHER_ZONE: Final = condition_false(
    Reason.PROVIDER_CONFLICT,
    "Another Zone already manages this zone at the provider. Delete this Zone and add the RecordSets to that one.",
)


class ZoneOwners:
    """Assignment of each provider-side zone to one ZoneUnit, regardless of ZoneClass and identity.

    `recorded_id` reads the zone ID from a ZoneUnit's status, which is the durable record of ownership. An in-memory reservation covers
    the time until that status is written; only the leader reconciles.
    """

    def __init__(self, informers: SharedInformers, recorded_id: Callable[[ZoneUnit], str | None]) -> None:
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
