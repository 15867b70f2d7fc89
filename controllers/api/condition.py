"""Status conditions and the reasons that each core kind may report.

The admission webhook validates status writes against the reason tables in this module.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.meta import ApiObject
from controllers.api.ownership import TrackingFault
from lib.base.model import INTERNED, Model
from lib.base.text import fit
from lib.kube.objects import ObjectMeta

MAX_MESSAGE_CHARS = 2048
STALLED: Final = "Stalled"
RECONCILING: Final = "Reconciling"
HEALTH_TYPES: Final = (STALLED, RECONCILING)
"""The condition types from which kstatus, a library that deployment tools use, reads the health of an object.

`with_health` derives both types from the other conditions. Each is present only while it is True.
"""

INVALID_SPEC: Final = "InvalidSpec"
"""The condition reason for an invalid object that was stored because the installation has no admission webhook."""

GUARD_MESSAGE: Final = "Blocked by the change guard of the ZoneClass. See the Zone's status to confirm the change."
"""The message of the Accepted condition of a RecordSet whose edit the change guard blocks."""
PROTECTION_MESSAGE: Final = (
    "The deletion protection of the ZoneClass keeps the records published. See the Zone's status to "
    "confirm the deletion."
)
"""Likewise, for a RecordSet that is deleted along with its Zone, its namespace or the RecordSet CRD."""
HELD_DELETION_MESSAGE: Final = (
    "Too many record sets were deleted at once, so the records stay published. To keep them, create the RecordSets "
    "again. To delete them, ask the Zone's owner to confirm that."
)
"""Likewise, for a RecordSet whose deletion is held. It is the last status of that RecordSet."""

ORDINARY_CHANGE_S: Final = 90.0
"""How many seconds a change may be in progress before statuses, Events and `dns-api doctor` report the delay.

An ordinary change at Route 53 takes up to a minute.
"""


class ConditionStatus(StrEnum):
    """The status of a condition."""

    TRUE = "True"
    FALSE = "False"
    UNKNOWN = "Unknown"


class ConditionType(StrEnum):
    """The condition types of the core kinds."""

    ACCEPTED = "Accepted"
    PROGRAMMED = "Programmed"


class AdvisoryType(StrEnum):
    """Condition types that only inform. They never make an object Stalled or Reconciling."""

    DELEGATED = "Delegated"
    HEALTHY = "Healthy"
    OWNERSHIP_TRACKED = "OwnershipTracked"
    WARNING = "Warning"


class Cause(StrEnum):
    """A detail that a provider adds to a Programmed condition that is not True, if the reason is ambiguous."""

    QUEUED = "Queued"
    """The change is queued, and no user has to act. ProviderChangeDeferred without this cause counts as a failure."""
    SUBMITTED = "Submitted"
    """The provider has stored the change. ProviderChangePending without this cause does not guarantee that."""
    TRACKING_BLOCKED = "TrackingBlocked"
    """The change is blocked by a problem with the zone's ownership entries, not by the RecordSet.

    This cause can accompany any condition reason.
    """
    SHARED = "Shared"
    """The RecordSet's records are live, but a second owner ID lists them too. The reason is ProviderConflict."""
    OTHER_OWNER = "OtherOwner"
    """The records in the way have ownership entries of another owner ID, so a takeover cannot get them."""


# The cause is a separate status field, because `metav1.Condition`, the format of conditions, has no field for it.
ProgrammedCause = Annotated[
    Cause | None, Field(description="Why Programmed is not True, if the provider can say more than the reason does.")
]


class Condition(Model):
    """One aspect of the current state of an object, in the format of `metav1.Condition`."""

    type: Annotated[str, Field(description="Type of the condition, in CamelCase.")]
    status: Annotated[ConditionStatus, Field(description="Status of the condition: True, False or Unknown.")]
    observed_generation: Annotated[
        int | None, Field(ge=0, description="The metadata.generation that the condition is based on.")
    ] = None
    last_transition_time: Annotated[
        str, Field(description="Time of the last status change (RFC 3339).", json_schema_extra={"format": "date-time"})
    ] = ""
    reason: Annotated[str, Field(description="Machine-readable reason for the status, in CamelCase.")]
    message: Annotated[str, Field(max_length=32768, description="Human-readable explanation of the status.")] = ""

    def is_failure(self, cause: Cause | None) -> bool:
        """Return whether this Accepted or Programmed condition reports a failure.

        A condition is also False while a change is merely pending or queued, which is not a failure. `cause` is the
        `cause` field of the status that contains the condition.
        """
        is_queued = self.reason == Reason.PROVIDER_CHANGE_DEFERRED and cause is Cause.QUEUED
        is_in_progress = self.reason == Reason.PROVIDER_CHANGE_PENDING or is_queued
        return self.status is ConditionStatus.FALSE and not is_in_progress


ObservedGeneration = Annotated[int | None, Field(ge=0, description="Generation that this status is based on.")]
Conditions = Annotated[
    tuple[Annotated[Condition, INTERNED], ...],
    Field(
        description="Current conditions, one per type.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["type"]},
    ),
]


def find_condition(conditions: Iterable[Condition], condition_type: ConditionType | str) -> Condition | None:
    for condition in conditions:
        if condition.type == condition_type:
            return condition
    return None


def current_condition(obj: ApiObject[Any, Any], condition_type: str) -> Condition | None:
    """Return an object's condition of a type, or None if the condition is missing or from an older generation."""
    condition = find_condition(obj.status.conditions, condition_type)
    return condition if condition is not None and condition.observed_generation == obj.meta.generation else None


def is_condition_true(conditions: Iterable[Condition], condition_type: str) -> bool:
    condition = find_condition(conditions, condition_type)
    return condition is not None and condition.status is ConditionStatus.TRUE


def is_progress(reason: str, cause: Cause | None) -> bool:
    """Return whether the reason and cause of a condition that is not True mean that a change is still in progress."""
    if reason == Reason.PROVIDER_CHANGE_DEFERRED:
        return cause is Cause.QUEUED
    return reason in (Reason.RECONCILING, Reason.OWNER_STATE_NOT_RESOLVED, Reason.PROVIDER_CHANGE_PENDING)


def awaits_confirmation(conditions: Iterable[Condition], generation: int | None) -> bool:
    """Return whether a safeguard blocks this generation of a RecordSet until the Zone's owner confirms the change."""
    accepted = find_condition(conditions, ConditionType.ACCEPTED)
    return accepted is not None and accepted.observed_generation == generation and is_blocked(accepted)


def is_blocked(accepted: Condition | ConditionResult) -> bool:
    """Return whether a RecordSet's Accepted condition asks for a confirmation. Its reason is that of any other delay."""
    return accepted.message in (GUARD_MESSAGE, PROTECTION_MESSAGE, HELD_DELETION_MESSAGE)


def find_unmet(conditions: Iterable[Condition]) -> list[Condition]:
    """Return the Accepted and Programmed conditions that are not True."""
    primary = (each for each in conditions if each.type in (ConditionType.ACCEPTED, ConditionType.PROGRAMMED))
    return [each for each in primary if each.status is not ConditionStatus.TRUE]


def find_provider_conflict(conditions: Iterable[Condition]) -> Condition | None:
    """Return the Programmed condition if its reason is ProviderConflict, or else None.

    A provider reports that reason if a change would affect a zone or records that belong to someone else.
    """
    programmed = find_condition(conditions, ConditionType.PROGRAMMED)
    return programmed if programmed is not None and programmed.reason == Reason.PROVIDER_CONFLICT else None


def merge_conditions(current: Iterable[Condition], desired: Iterable[Condition], now: str) -> tuple[Condition, ...]:
    """Merge `desired` into `current` by type and return the result sorted by type.

    `lastTransitionTime` is set to `now` (RFC 3339) only for conditions whose status changed.
    """
    merged = {condition.type: condition for condition in current}
    for condition in desired:
        old = merged.get(condition.type)
        changed = old is None or old.status != condition.status
        time = now if changed or old is None else old.last_transition_time
        is_dated = condition.last_transition_time == time
        merged[condition.type] = condition if is_dated else condition.model_copy(update={"last_transition_time": time})
    return tuple(merged[name] for name in sorted(merged))


def replace_conditions(current: Iterable[Condition], desired: Sequence[Condition], now: str) -> tuple[Condition, ...]:
    """Do the same as `merge_conditions`, but drop the current conditions whose type is not in `desired`."""
    types = {condition.type for condition in desired}
    return merge_conditions((condition for condition in current if condition.type in types), desired, now)


def _strip_transition_times(document: Any) -> Any:
    if isinstance(document, Mapping):
        return {name: _strip_transition_times(item) for name, item in document.items() if name != "lastTransitionTime"}
    if isinstance(document, list | tuple):
        return [_strip_transition_times(item) for item in document]
    return document


def status_cache_key(meta: ObjectMeta, provider: ObjectMeta | None, *statuses: Model) -> object:
    """Return the key under which a controller remembers that the API server has rejected a status write.

    The controller uses the key to avoid sending the same rejected status again. The key changes with the generation of
    the object or its Provider and with the content of `statuses`, because admission might then accept the write.
    Transition times are ignored.
    """
    provider_revision = (provider.uid, provider.generation) if provider is not None else None
    return (
        meta.uid,
        meta.generation,
        provider_revision,
        *(_strip_transition_times(status.dump()) for status in statuses),
    )


def changed_conditions(old: Iterable[Condition], new: Iterable[Condition]) -> list[Condition]:
    """Return the conditions of `new` whose status or reason differs from `old`, except Stalled and Reconciling."""
    before = {condition.type: condition for condition in old}
    return [
        condition
        for condition in without_health(new)
        if condition.type not in before
        or (before[condition.type].status, before[condition.type].reason) != (condition.status, condition.reason)
    ]


def summarize_condition(condition: Condition) -> str:
    """Return the condition's message, or its type and status if the message is empty."""
    return condition.message or f"{condition.type} is {condition.status}."


class Reason(StrEnum):
    """The condition reasons of ZoneClasses, Zones and RecordSets."""

    ACCEPTED = "Accepted"
    PROGRAMMED = "Programmed"
    RECONCILING = "Reconciling"
    RECONCILE_ERROR = "ReconcileError"
    DENIED_BY_POLICY = "DeniedByPolicy"
    INVALID_ADOPTION = "InvalidAdoption"
    INVALID_IDENTITY_REF = "InvalidIdentityRef"
    INVALID_PARAMETERS = "InvalidParameters"
    INVALID_PROVIDER = "InvalidProvider"
    INVALID_PROVIDER_PAYLOAD = "InvalidProviderPayload"
    INVALID_ZONE_CLASS_REF = "InvalidZoneClassRef"
    INVALID_ZONE_REF = "InvalidZoneRef"
    MANAGED_RESOURCE_MISMATCH = "ManagedResourceMismatch"
    NOT_ALLOWED_BY_ZONE = "NotAllowedByZone"
    NOT_ALLOWED_BY_ZONE_CLASS = "NotAllowedByZoneClass"
    PROVIDER_CONVERSION_FAILED = "ProviderConversionFailed"
    PROVIDER_MISMATCH = "ProviderMismatch"
    RECORD_SET_CONFLICT = "RecordSetConflict"
    FALLBACK = "Fallback"
    ZONE_CLASS_NOT_ACCEPTED = "ZoneClassNotAccepted"
    ZONE_NOT_ACCEPTED = "ZoneNotAccepted"
    IDENTITY_NOT_RESOLVED = "IdentityNotResolved"
    OWNER_STATE_NOT_RESOLVED = "OwnerStateNotResolved"
    PROVIDER_CONVERSION_UNAVAILABLE = "ProviderConversionUnavailable"
    PROVIDER_STORAGE_VERSION_NOT_RESOLVED = "ProviderStorageVersionNotResolved"
    ZONE_CLASS_NOT_RESOLVED = "ZoneClassNotResolved"
    ZONE_NOT_RESOLVED = "ZoneNotResolved"
    EXTERNAL_RESOURCE_MISMATCH = "ExternalResourceMismatch"
    EXTERNAL_RESOURCE_NOT_FOUND = "ExternalResourceNotFound"
    PROVIDER_ACCESS_DENIED = "ProviderAccessDenied"
    PROVIDER_CHANGE_DEFERRED = "ProviderChangeDeferred"
    PROVIDER_CHANGE_PENDING = "ProviderChangePending"
    PROVIDER_CONFLICT = "ProviderConflict"
    PROVIDER_IDENTITY_NOT_READY = "ProviderIdentityNotReady"
    PROVIDER_INVALID_REQUEST = "ProviderInvalidRequest"
    PROVIDER_UNAVAILABLE = "ProviderUnavailable"
    HEALTHY = "Healthy"
    DEGRADED = "Degraded"
    FAILED_OVER = "FailedOver"
    ALL_UNHEALTHY = "AllUnhealthy"
    HEALTH_CHECK_PENDING = "HealthCheckPending"
    HEALTH_CHECK_DENIED = "HealthCheckDenied"
    HEALTH_UNKNOWN = "HealthUnknown"
    HIDDEN_BY_DELEGATION = "HiddenByDelegation"
    TUNNEL_NOT_PROXIED = "TunnelNotProxied"
    ADOPTION_IGNORED = "AdoptionIgnored"
    SHARED_HOSTNAME = "SharedHostname"
    TTL_ADJUSTED = "TTLAdjusted"
    DELEGATED = "Delegated"
    MANUALLY_DELEGATED = "ManuallyDelegated"
    NOT_DELEGATED = "NotDelegated"
    DELEGATION_FAILED = "DelegationFailed"
    DELEGATION_PENDING = "DelegationPending"
    TRACKED = "Tracked"
    WRITE_REFUSED = "WriteRefused"
    NOT_STORED = "NotStored"
    SNAPSHOT_FULL = "SnapshotFull"
    UNREADABLE = "Unreadable"
    COMPETING_HISTORIES = "CompetingHistories"
    DUPLICATE_OWNER = "DuplicateOwner"


_A, _P = ConditionType.ACCEPTED, ConditionType.PROGRAMMED
_T, _F, _U = ConditionStatus.TRUE, ConditionStatus.FALSE, ConditionStatus.UNKNOWN
R = Reason

_PROGRAMMED_FALSE: Final = frozenset(
    {
        R.PROVIDER_CHANGE_PENDING,
        R.PROVIDER_IDENTITY_NOT_READY,
        R.EXTERNAL_RESOURCE_NOT_FOUND,
        R.EXTERNAL_RESOURCE_MISMATCH,
        R.PROVIDER_CONFLICT,
        R.PROVIDER_ACCESS_DENIED,
        R.PROVIDER_INVALID_REQUEST,
        R.PROVIDER_UNAVAILABLE,
        R.RECONCILE_ERROR,
    }
)
_PROGRAMMED_UNKNOWN: Final = frozenset(
    {R.RECONCILING, R.PROVIDER_CHANGE_PENDING, R.PROVIDER_UNAVAILABLE, R.RECONCILE_ERROR}
)

ZONE_CLASS_REASONS: Final = {
    (_A, _T): frozenset({R.ACCEPTED}),
    (_A, _F): frozenset({R.INVALID_PROVIDER, R.INVALID_IDENTITY_REF, R.INVALID_PARAMETERS, R.DENIED_BY_POLICY}),
    (_A, _U): frozenset({R.IDENTITY_NOT_RESOLVED, R.PROVIDER_STORAGE_VERSION_NOT_RESOLVED, R.RECONCILE_ERROR}),
}

ZONE_REASONS: Final = {
    (_A, _T): frozenset({R.ACCEPTED}),
    (_A, _F): frozenset(
        {
            R.INVALID_ZONE_CLASS_REF,
            R.NOT_ALLOWED_BY_ZONE_CLASS,
            R.ZONE_CLASS_NOT_ACCEPTED,
            R.INVALID_IDENTITY_REF,
            R.INVALID_PROVIDER,
            R.PROVIDER_MISMATCH,
            R.INVALID_PROVIDER_PAYLOAD,
            R.PROVIDER_CONVERSION_FAILED,
            R.INVALID_ADOPTION,
            R.MANAGED_RESOURCE_MISMATCH,
            R.DENIED_BY_POLICY,
        }
    ),
    (_A, _U): frozenset(
        {
            R.RECONCILING,
            R.ZONE_CLASS_NOT_RESOLVED,
            R.IDENTITY_NOT_RESOLVED,
            R.PROVIDER_STORAGE_VERSION_NOT_RESOLVED,
            R.PROVIDER_CONVERSION_UNAVAILABLE,
            R.OWNER_STATE_NOT_RESOLVED,
            R.RECONCILE_ERROR,
        }
    ),
    (_P, _T): frozenset({R.PROGRAMMED}),
    (_P, _F): _PROGRAMMED_FALSE,
    (_P, _U): _PROGRAMMED_UNKNOWN,
}

AWAITS_NAME_REASONS: Final = (R.RECORD_SET_CONFLICT, R.FALLBACK)
"""The Accepted reasons of a RecordSet that is valid and allowed, and gets its name once the name is free."""

RECORD_SET_REASONS: Final = {
    (_A, _T): frozenset({R.ACCEPTED}),
    (_A, _F): frozenset(
        {
            R.INVALID_ZONE_REF,
            R.INVALID_PROVIDER,
            R.PROVIDER_MISMATCH,
            R.INVALID_IDENTITY_REF,
            R.INVALID_PROVIDER_PAYLOAD,
            R.PROVIDER_CONVERSION_FAILED,
            R.NOT_ALLOWED_BY_ZONE,
            R.ZONE_NOT_ACCEPTED,
            R.RECORD_SET_CONFLICT,
            R.FALLBACK,
            R.INVALID_ADOPTION,
            R.MANAGED_RESOURCE_MISMATCH,
            R.DENIED_BY_POLICY,
        }
    ),
    (_A, _U): frozenset(
        {
            R.RECONCILING,
            R.RECORD_SET_CONFLICT,
            R.ZONE_NOT_RESOLVED,
            R.ZONE_CLASS_NOT_RESOLVED,
            R.IDENTITY_NOT_RESOLVED,
            R.PROVIDER_STORAGE_VERSION_NOT_RESOLVED,
            R.PROVIDER_CONVERSION_UNAVAILABLE,
            R.OWNER_STATE_NOT_RESOLVED,
            R.RECONCILE_ERROR,
        }
    ),
    (_P, _T): frozenset({R.PROGRAMMED}),
    (_P, _F): _PROGRAMMED_FALSE | {R.PROVIDER_CHANGE_DEFERRED},
    (_P, _U): _PROGRAMMED_UNKNOWN | {R.PROVIDER_CHANGE_DEFERRED},
}

CAUSE_REASONS: Final = {
    Cause.QUEUED: R.PROVIDER_CHANGE_DEFERRED,
    Cause.SUBMITTED: R.PROVIDER_CHANGE_PENDING,
    Cause.SHARED: R.PROVIDER_CONFLICT,
}
"""The reason that a Programmed condition must have for each cause. A cause that is not listed allows any reason."""

HEALTHY_REASONS: Final = {
    (AdvisoryType.HEALTHY, _T): frozenset({R.HEALTHY}),
    (AdvisoryType.HEALTHY, _F): frozenset({R.DEGRADED, R.FAILED_OVER, R.ALL_UNHEALTHY}),
    (AdvisoryType.HEALTHY, _U): frozenset({R.HEALTH_CHECK_PENDING, R.HEALTH_CHECK_DENIED, R.HEALTH_UNKNOWN}),
}
"""The allowed reasons of the Healthy condition, which a RecordSet has if it has a health check."""

DELEGATED_REASONS: Final = {
    (AdvisoryType.DELEGATED, _T): frozenset({R.DELEGATED, R.MANUALLY_DELEGATED}),
    (AdvisoryType.DELEGATED, _F): frozenset({R.NOT_DELEGATED, R.DELEGATION_FAILED}),
    (AdvisoryType.DELEGATED, _U): frozenset({R.DELEGATION_PENDING}),
}
"""The allowed reasons of the Delegated condition, which a Zone has if it has a parent Zone or sets `spec.delegation`.
"""

OWNERSHIP_REASONS: Final = {
    (AdvisoryType.OWNERSHIP_TRACKED, _T): frozenset({R.TRACKED}),
    (AdvisoryType.OWNERSHIP_TRACKED, _F): frozenset(map(R, TrackingFault)),
}
"""The allowed reasons of the OwnershipTracked condition, which a Zone has if ownership tracking is enabled."""

WARNING_REASONS: Final = {
    (AdvisoryType.WARNING, _T): frozenset(
        {R.HIDDEN_BY_DELEGATION, R.TUNNEL_NOT_PROXIED, R.SHARED_HOSTNAME, R.ADOPTION_IGNORED, R.TTL_ADJUSTED}
    )
}
"""The allowed reasons of the Warning condition.

The core controller sets that condition on an accepted Zone or RecordSet, and removes it when it no longer applies.
"""


@dataclass(frozen=True, slots=True)
class ConditionResult:
    """The status, reason and message of a condition, without its type or timestamp.

    An accepted result from the core controller is not final, because the provider can still reject the Zone or
    RecordSet. `cause` is stored only if the result becomes the Programmed condition of a record set.
    """

    status: ConditionStatus
    reason: Reason
    message: str = ""
    cause: Cause | None = None

    @property
    def accepted(self) -> bool:
        return self.status is ConditionStatus.TRUE


ACCEPTED: Final = ConditionResult(ConditionStatus.TRUE, Reason.ACCEPTED)
PROGRAMMED: Final = ConditionResult(ConditionStatus.TRUE, Reason.PROGRAMMED)


def condition_false(reason: Reason, message: str, cause: Cause | None = None) -> ConditionResult:
    return ConditionResult(ConditionStatus.FALSE, reason, _truncate_message(message), cause)


def condition_unknown(reason: Reason, message: str, cause: Cause | None = None) -> ConditionResult:
    return ConditionResult(ConditionStatus.UNKNOWN, reason, _truncate_message(message), cause)


def _truncate_message(message: str) -> str:
    """Truncate a message so that its length cannot cause the status write to be rejected."""
    return fit(message, MAX_MESSAGE_CHARS)


_SELF_RESOLVING_REASONS: Final = frozenset(
    {
        R.PROVIDER_CHANGE_PENDING,
        R.PROVIDER_CHANGE_DEFERRED,
        R.PROVIDER_IDENTITY_NOT_READY,
        R.PROVIDER_UNAVAILABLE,
        R.RECONCILE_ERROR,
        # The missing Secret or Zone may be created a moment later by the same `kubectl apply`.
        "SecretNotFound",
        "ZoneNotFound",
    }
)


def is_health_condition(value: object) -> bool:
    """Return whether a JSON value is Stalled=True or Reconciling=True, which may have any reason."""
    return isinstance(value, Mapping) and value.get("type") in HEALTH_TYPES and value.get("status") == _T


def without_health(conditions: Iterable[Condition]) -> tuple[Condition, ...]:
    return tuple(condition for condition in conditions if condition.type not in HEALTH_TYPES)


def with_health(
    conditions: Iterable[Condition],
    generation: int | None,
    before: Iterable[Condition],
    dependencies: Iterable[Condition] = (),
    *,
    unconfirmed: str = "",
) -> tuple[Condition, ...]:
    """Return `conditions` plus a Stalled or Reconciling condition that summarizes them for deployment tools.

    Nothing is added if all conditions and `dependencies` are True at `generation`. Advisory conditions are ignored.
    Otherwise, the object is Stalled if a person must act, and Reconciling if the problem can end by itself. The summary
    depends only on the arguments, not on the clock, so it never causes an additional status write.

    Args:
        before: The stored conditions, from which the summary keeps its transition time.
        unconfirmed: The message about a change that a user must confirm, if any. Such a change also makes the object
            Stalled, although no condition reason shows that.
    """
    primary = without_health(conditions)
    unmet = [each for each in (*primary, *dependencies) if _is_unmet(each, generation)]
    if not unmet:
        return primary
    current = [each for each in unmet if each.observed_generation == generation]
    # Prefer a False condition for the summary, because its message explains more than that of an Unknown one.
    current.sort(key=lambda each: each.status is not _F)
    failed = [each for each in current if _needs_intervention(each)]
    worst = (failed or current or unmet)[0]
    kind = STALLED if failed or unconfirmed else RECONCILING
    health = Condition(
        type=kind,
        status=_T,
        observed_generation=generation,
        last_transition_time=(find_condition(before, kind) or worst).last_transition_time,
        reason=worst.reason if current else R.RECONCILING,
        message=worst.message if current else f"{worst.type} describes an earlier generation.",
    )
    if unconfirmed and not failed:
        health = health.model_copy(
            update={"reason": R.PROVIDER_CHANGE_PENDING.value, "message": _truncate_message(unconfirmed)}
        )
    return *primary, health


_ADVISORY_TYPES: Final = frozenset(AdvisoryType)


def _is_unmet(condition: Condition, generation: int | None) -> bool:
    if condition.type in _ADVISORY_TYPES or condition.reason == R.FALLBACK:  # A fallback is meant to wait.
        return False
    return condition.status is not _T or condition.observed_generation != generation


def _needs_intervention(condition: Condition) -> bool:
    return condition.status is _F and condition.reason not in _SELF_RESOLVING_REASONS


def build_condition(kind: str, result: ConditionResult, generation: int) -> Condition:
    """Build a condition without a transition time, which `merge_conditions` sets."""
    return Condition(
        type=kind,
        status=result.status,
        observed_generation=generation,
        reason=result.reason,
        message=result.message,
    )
