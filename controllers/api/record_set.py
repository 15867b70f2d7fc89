"""The RecordSet kind, which declares the records of one name and type in a zone."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Annotated, Any, Final, override

from pydantic import ConfigDict, Field, PrivateAttr, ValidationError

from controllers.api.condition import (
    Conditions,
    ConditionStatus,
    ConditionType,
    ObservedGeneration,
    ProgrammedCause,
    current_condition,
    find_condition,
)
from controllers.api.group import FALLBACK_ANNOTATION
from controllers.api.meta import ApiObject, FullRef, NamespacedRef, ProviderRef, make_parser
from controllers.api.proxy import ProxyDecision, read_proxy_decision
from controllers.api.zone import ProviderData, Zone
from lib.base.field import format_location
from lib.base.json_memo import memoize_json
from lib.base.model import INTERNED, CompactModel, Model
from lib.kube.objects import ObjectMeta
from lib.zonemodel.records import BODY_FIELDS, MAX_TTL_S, RecordBodies, RecordType


@dataclass(frozen=True, slots=True)
class InvalidField:
    """A spec value that could not be parsed. `path` is relative to the spec and `value` is the original JSON."""

    path: str
    value: Any
    message: str

    @property
    def field(self) -> str:
        """The top-level spec field that contains the invalid value."""
        return self.path.partition(".")[0]


class RecordSetSpec(RecordBodies):
    """The desired state of a RecordSet."""

    zone_ref: Annotated[NamespacedRef, INTERNED, Field(description="Zone that contains the records. Immutable.")]
    provider: Annotated[
        ProviderRef,
        INTERNED,
        Field(description="Provider and version that this spec uses. The provider must match the Zone's. Immutable."),
    ]
    type: Annotated[RecordType, Field(description="Record type, such as A, TXT, SRV or TYPE65280. Immutable.")]
    name: Annotated[
        str,
        Field(
            description="Lowercase name relative to the zone, such as www, * or *.apps. Use @ for the apex. "
            "A DNS-SD instance has decimal escapes, as in my\\032printer._ipp._tcp. Immutable."
        ),
    ]
    ttl: Annotated[int | None, Field(ge=1, le=MAX_TTL_S, description="Time to live in seconds.")] = None
    options: Annotated[
        dict[str, Any] | None, Field(description="Provider-specific options. The Provider defines the schema.")
    ] = None
    adoption: Annotated[
        dict[str, Any] | None,
        Field(description="Existing records to adopt from the provider. The Provider defines the schema."),
    ] = None
    disabled: Annotated[
        bool | None,
        Field(description="Whether to delete the records from DNS and free their name, while this object is kept."),
    ] = None

    @property
    def invalid_fields(self) -> tuple[InvalidField, ...]:
        """The invalid values that `parse_record_set` has dropped from this spec. Only `_IncompleteSpec` has any."""
        return ()


class _IncompleteSpec(RecordSetSpec):
    """A RecordSet's spec from which `parse_record_set` has dropped an invalid TTL or record body.

    This is a separate class to save memory: a pydantic private attribute would add a dict to every valid spec too.
    """

    model_config = ConfigDict(defer_build=True)

    _invalid_fields: tuple[InvalidField, ...] = PrivateAttr(default=())

    @property
    @override
    def invalid_fields(self) -> tuple[InvalidField, ...]:
        return self._invalid_fields


class RecordSetZoneStatus(Model):
    """The Zone that a RecordSet belongs to."""

    ref: Annotated[FullRef, INTERNED, Field(description="Reference to the Zone.")]


InternedZoneStatus = Annotated[RecordSetZoneStatus, INTERNED]


class ReportedFinding(Model):
    """A reason why published records do not work."""

    cause: Annotated[str, Field(description="Kind of problem, such as TargetMissing.")]
    message: Annotated[str, Field(description="What is wrong.")]
    fix: Annotated[str, Field(description="How to repair it.")]


class AuditStatus(Model):
    """The findings of the manager's audit, for users who cannot read all the records that it has checked."""

    observed_generation: ObservedGeneration = None
    findings: Annotated[
        tuple[ReportedFinding, ...],
        Field(
            description="The findings, including dismissed ones.",
            json_schema_extra={"x-kubernetes-list-type": "atomic"},
        ),
    ] = ()


class RecordSetStatus(CompactModel):
    """The observed state of a RecordSet."""

    observed_generation: ObservedGeneration = None
    zone: Annotated[InternedZoneStatus | None, Field(description="Zone that the record set belongs to.")] = None
    provider: Annotated[ProviderData | None, Field(description="Provider-specific status of the records.")] = None
    ttl: Annotated[
        int | None, Field(ge=0, description="Published TTL, if the ZoneClass or the provider has changed spec.ttl.")
    ] = None
    conditions: Conditions = ()
    cause: ProgrammedCause = None
    audit: Annotated[
        AuditStatus | None, Field(description="Why the records do not work. Absent if the audit has found nothing.")
    ] = None


RecordSet = ApiObject[RecordSetSpec, RecordSetStatus]
_parse_status: Final = memoize_json(RecordSetStatus.model_validate)
"""The RecordSets of a zone that were published in the same second have the same status, and share one object for it."""
_parse_incomplete = make_parser(_IncompleteSpec, RecordSetStatus)
MAX_ERRORS_PER_FIELD: Final = 50
"""The maximum number of parse errors that are kept per spec field, because a condition message cannot list thousands.
"""
_LENIENT_FIELDS: Final = frozenset({"ttl", *BODY_FIELDS})


def is_active(claim: RecordSet) -> bool:
    """Return whether a RecordSet's records should be published, because it is neither terminating nor disabled."""
    return not claim.deleting and not claim.spec.disabled


def proxy_decision_of(record_set: RecordSet) -> ProxyDecision | None:
    provider = record_set.status.provider
    return read_proxy_decision(provider.data) if provider is not None else None


def is_fallback(claim: RecordSet) -> bool:
    """Return whether a RecordSet is meant to wait while a source publishes its name."""
    return claim.meta.annotations.get(FALLBACK_ANNOTATION) == "true"


def is_programmed(record_set: RecordSet) -> bool:
    """Return whether a RecordSet is Programmed at its current generation."""
    found = current_condition(record_set, ConditionType.PROGRAMMED)
    return found is not None and found.status is ConditionStatus.TRUE


def is_live(record_set: RecordSet) -> bool:
    """Return whether a RecordSet is Programmed at its current generation, and is neither terminating nor disabled."""
    return is_programmed(record_set) and is_active(record_set)


def accepted_reason(claim: Zone | RecordSet) -> str | None:
    """Return the reason of an object's Accepted condition, even if outdated, or None if it has no such condition."""
    accepted = find_condition(claim.status.conditions, ConditionType.ACCEPTED)
    return accepted.reason if accepted is not None else None


def parse_record_set(obj: Mapping[str, Any]) -> RecordSet:
    """Parse a RecordSet from API JSON. Raise ValueError if it is malformed.

    An invalid TTL or record body is dropped and listed in `spec.invalid_fields`, so that the controller can still
    reject and finalize the object. Such objects exist when a Provider disables a validation or admission is
    bypassed.
    """
    try:
        meta, spec = ObjectMeta.parse(obj), RecordSetSpec.model_validate(obj.get("spec") or {})
        return ApiObject(meta, spec, _parse_status(obj.get("status") or {}))
    except ValidationError as error:
        errors = [
            _to_invalid_field(item["loc"], item["input"], item["msg"]) for item in error.errors(include_url=False)
        ]
        fields = obj.get("spec") or {}
        if not all(field_error.field in _LENIENT_FIELDS and field_error.field in fields for field_error in errors):
            raise
        dropped = {field_error.field for field_error in errors}
        record_set = _parse_incomplete(
            {**obj, "spec": {name: item for name, item in fields.items() if name not in dropped}}
        )
        record_set.spec._invalid_fields = tuple(_select_reported(errors))
        return ApiObject(record_set.meta, record_set.spec, record_set.status)


def parse_record_set_update(previous: RecordSet, obj: Mapping[str, Any]) -> RecordSet:
    """Parse a later version of a RecordSet, and reuse the spec if it is unchanged. Raise ValueError if it is malformed."""
    if not previous.has_same_generation(obj):
        return parse_record_set(obj)
    return ApiObject(ObjectMeta.parse(obj), previous.spec, _parse_status(obj.get("status") or {}))


def _select_reported(errors: Sequence[InvalidField]) -> Iterator[InvalidField]:
    """Yield at most `MAX_ERRORS_PER_FIELD` errors for each field of the spec.

    If the items of a list are invalid, pydantic also reports the list as too short. That misleading error is skipped.
    """
    lists = {error.path[:at] for error in errors for at, character in enumerate(error.path) if character == "["}
    reported: Counter[str] = Counter()
    for error in errors:
        if error.path not in lists and reported[error.field] < MAX_ERRORS_PER_FIELD:
            reported[error.field] += 1
            yield error


def _to_invalid_field(location: tuple[int | str, ...], value: Any, message: str) -> InvalidField:
    path = format_location(location)
    text = message.replace("Tuple", "List")
    return InvalidField(path.lstrip("."), value, f"{text[:1].lower()}{text[1:]}")
