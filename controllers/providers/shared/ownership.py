"""The ZoneClass parameters and conditions for ownership tracking, and the rule that only one Zone manages a zone.

The core controller decides which namespaces may use a domain, but does not know the IDs of zones at a provider. Suppose
that namespace `shop` has two Zones for `example.com`, and both adopt the same Route 53 hosted zone. Both would then
write to that hosted zone. `ZoneOwners` assigns the hosted zone to one Zone, and the other Zone reports
ProviderConflict.
"""

from collections.abc import Callable
from enum import StrEnum
from typing import Annotated, Final

from pydantic import Field

from controllers.api.condition import Cause, ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.ownership import TRACKING_BLOCKED, TrackingFault, TrackingProblem
from controllers.api.provider import ValidationRule
from controllers.api.zone_unit import ZoneUnit
from controllers.providers.shared.api import Payload
from controllers.providers.shared.context import DOMAIN_INDEX, SharedInformers
from lib.kube.objects import ObjectKey
from lib.zonemodel.records.model import ATOMIC_LIST
from ownership.errors import (
    AmbiguousError,
    FormatError,
    OwnershipError,
    QuotaError,
    RejectedError,
    SnapshotTooLargeError,
)
from ownership.external_dns import Affix
from ownership.naming import MAX_OWNER_OCTETS, OwnerID, parse_writer_id

OWNER_PATTERN: Final = "^[ -+\\--<>-~]+$"
"""Printable ASCII except the comma and the equals sign, which are separators in ownership markers."""
NAMESPACE_PATTERN: Final = "^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$"
MAX_REGISTRIES: Final = 16
MAX_REPEAT_TOKENS: Final = 1000


_HAS_OWNERSHIP: Final = "has(self.spec.parameters) && has(self.spec.parameters.ownership)"
OWNERSHIP_RULE: Final = ValidationRule(
    rule=f"!({_HAS_OWNERSHIP} && has(self.spec.parameters.ownership.mode) && self.spec.parameters.ownership.mode == 'Snapshot')"
    " || has(self.spec.parameters.ownership.ownerID)",
    message="spec.parameters.ownership.ownerID: is required when mode is Snapshot",
)
"""The admission rule that rejects a ZoneClass that has `ownership.mode: Snapshot` but no `ownership.ownerID`."""


RESERVED_NAME: Final = condition_false(
    Reason.PROVIDER_INVALID_REQUEST,
    "This name is reserved for ownership records. Use a different name for the RecordSet.",
)


class OwnershipMode(StrEnum):
    """Whether a provider stores in TXT records which of a zone's records it owns (Snapshot), or not (Disabled)."""

    DISABLED = "Disabled"
    SNAPSHOT = "Snapshot"


class OwnershipParameter(Payload):
    """The ZoneClass parameter `ownership`, which turns on ownership tracking and sets the owner ID.

    Tracking is for a zone that several clusters or programs write to, so that each can tell which records it owns.
    """

    mode: Annotated[
        OwnershipMode,
        Field(description="Snapshot stores record ownership in TXT records in the zone. Disabled turns tracking off."),
    ] = OwnershipMode.DISABLED
    owner_id: Annotated[
        str | None,
        Field(
            alias="ownerID",
            description="Owner name, unique among the zone's writers. Required when mode is Snapshot.",
            json_schema_extra={"pattern": OWNER_PATTERN, "maxLength": MAX_OWNER_OCTETS},
        ),
    ] = None

    @property
    def owner(self) -> OwnerID | None:
        """The owner ID, or None if ownership tracking is disabled or `ownerID` is missing."""
        if self.mode is not OwnershipMode.SNAPSHOT or not self.owner_id:
            return None
        return OwnerID(self.owner_id)

    @property
    def validation_error(self) -> str:
        """An error message that starts with the field name, or an empty string if valid."""
        if self.mode is not OwnershipMode.SNAPSHOT:
            return ""
        if not self.owner_id:
            return "ownerID: is required when mode is Snapshot"
        try:
            parse_writer_id(self.owner_id)
        except FormatError as error:
            return f"ownerID: {error}"
        return ""


OwnershipTracking = Annotated[
    OwnershipParameter,
    Field(description="Record ownership tracking for zones with several writers. Disabled by default."),
]


class ImportRegistry(Payload):
    """The TXT registry of one external-dns instance."""

    owner_id: Annotated[
        str, Field(alias="ownerID", min_length=1, max_length=255, description="The instance's --txt-owner-id.")
    ]
    txt_prefix: Annotated[str, Field(max_length=253, description="The instance's --txt-prefix.")] = ""
    txt_suffix: Annotated[str, Field(max_length=253, description="The instance's --txt-suffix.")] = ""
    txt_wildcard_replacement: Annotated[
        str, Field(max_length=63, description="The instance's --txt-wildcard-replacement.")
    ] = ""
    repeat_tokens: Annotated[
        tuple[Annotated[str, Field(max_length=64)], ...],
        Field(
            max_length=MAX_REPEAT_TOKENS,
            description="Set by the trial after a rollback. When they change, each Zone imports once more.",
        ),
        ATOMIC_LIST,
    ] = ()

    @property
    def affix(self) -> Affix:
        return Affix(self.txt_prefix, self.txt_suffix, self.txt_wildcard_replacement)


ImportRegistries = Annotated[
    tuple[ImportRegistry, ...],
    Field(
        max_length=MAX_REGISTRIES,
        description="external-dns instances whose records a Zone takes over when it first connects.",
    ),
    ATOMIC_LIST,
]


def ownership_error_condition(error: OwnershipError) -> ConditionResult:
    """Return the Programmed condition for a failure to read or write ownership records."""
    message = f"{TRACKING_BLOCKED}: {str(error).removesuffix('.')}. See the Zone's status."
    match error:
        case QuotaError() | SnapshotTooLargeError():
            return condition_false(Reason.PROVIDER_INVALID_REQUEST, message, Cause.TRACKING_BLOCKED)
        case FormatError():
            return condition_false(
                Reason.PROVIDER_INVALID_REQUEST, f"The records cannot get an ownership entry: {error}."
            )
        case RejectedError():
            return condition_false(Reason.PROVIDER_ACCESS_DENIED, message, Cause.TRACKING_BLOCKED)
        case AmbiguousError():
            return condition_false(Reason.PROVIDER_CONFLICT, message, Cause.TRACKING_BLOCKED)
    return condition_unknown(Reason.PROVIDER_UNAVAILABLE, message, Cause.TRACKING_BLOCKED)


def ownership_error_problem(error: OwnershipError | None) -> TrackingProblem | None:
    """Return the problem to show in a Zone's status after its ownership records could not be read or written."""
    if error is None:
        return None
    cause = str(error).removesuffix(".")
    if isinstance(error, RejectedError | AmbiguousError | FormatError):
        message = (
            f"Changes wait, because the ownership records cannot be read: {cause}. Run `dns-api ownership verify`."
        )
        return TrackingProblem(reason=TrackingFault.UNREADABLE, message=message)
    message = f"Changes wait, because a request for ownership records failed: {cause}. If this persists, see the provider's log or status."
    return TrackingProblem(reason=TrackingFault.PROVIDER_UNAVAILABLE, message=message)


OWNED_BY_ANOTHER_ZONE: Final = condition_false(
    Reason.PROVIDER_CONFLICT,
    "Another Zone already manages this zone at the provider. Delete this Zone and add the RecordSets to that one.",
)


class ZoneOwners:
    """The assignment of each zone at a DNS service to a single ZoneUnit, whatever ZoneClass and identity it uses.

    A ZoneUnit owns the zone whose ID is stored in the ZoneUnit's status, which `recorded_id` reads. Until that status
    is written, a reservation in memory keeps other ZoneUnits out. Memory is enough, because only the leader reconciles.
    """

    def __init__(self, informers: SharedInformers, recorded_id: Callable[[ZoneUnit], str | None]) -> None:
        self._units = informers.zone_units
        self._recorded_id = recorded_id
        self._reserved: dict[ObjectKey, tuple[str, str]] = {}

    def acquire(self, unit: ZoneUnit, zone_id: str) -> bool:
        """Reserve the zone `zone_id` for `unit`, which is a part 0. Return False if another ZoneUnit owns the zone.

        Only ZoneUnits with the same domain are compared, because a provider rejects a zone whose name is not the Zone's
        domain. If several ZoneUnits have stored the ID, for example after a restore, the oldest ZoneUnit owns the zone.
        """
        same_domain = self._units.by_index(DOMAIN_INDEX, unit.spec.zone.domain_name)
        candidates = (each for each in same_domain if self._has_zone(each, zone_id))
        if min(candidates, key=_precedence, default=unit).key != unit.key:
            return False
        self._reserved[unit.key] = unit.meta.uid, zone_id
        return True

    def forget(self, key: ObjectKey) -> None:
        """Drop the reservation of a deleted ZoneUnit."""
        self._reserved.pop(key, None)

    def _has_zone(self, unit: ZoneUnit, zone_id: str) -> bool:
        return self._recorded_id(unit) == zone_id or self._reserved.get(unit.key) == (unit.meta.uid, zone_id)


def _precedence(unit: ZoneUnit) -> tuple[str, bool, ObjectKey]:
    # The oldest ZoneUnit wins. Timestamps are whole seconds, so ties occur. In a tie, a Zone without `spec.adoption`,
    # which creates its zone, wins over a Zone that adopts one.
    return unit.meta.creation_timestamp, unit.spec.zone.adoption is not None, unit.key
