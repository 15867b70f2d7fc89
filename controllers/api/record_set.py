"""`RecordSet`: the claim to the records of one name and type in a zone."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Annotated, Any, Final

from pydantic import Field, PrivateAttr, ValidationError

from controllers.api.condition import Conditions
from controllers.api.meta import ApiObject, FullRef, NamespacedRef, ProviderRef, make_parser
from controllers.api.zone import ProviderData
from zonemodel.model import Model
from zonemodel.records import MAX_TTL_S, RecordBodies, RecordType

_TYPE_NAMES: Final = " or ".join(", ".join(RecordType).rsplit(", ", 1))


@dataclass(frozen=True, slots=True)
class InvalidField:
    """A field of a spec that was left out since it holds what its type cannot; `path` is below the spec, `found` the JSON value."""

    path: str
    value: Any
    message: str

    @property
    def field(self) -> str:
        """The field of the spec that was left out."""
        return self.path.partition(".")[0]


class RecordSetSpec(RecordBodies):
    """What a RecordSet claims: identity, TTL and exactly one body."""

    zone_ref: Annotated[NamespacedRef, Field(description="Zone that the records belong to; immutable.")]
    provider: Annotated[
        ProviderRef,
        Field(description="Provider and version that this claim is written for, as in its zone; immutable."),
    ]
    type: Annotated[RecordType, Field(description=f"Record type: {_TYPE_NAMES}; immutable.")]
    name: Annotated[
        str, Field(description="Name relative to the zone: @ for the apex, *, *.rel or rel; lowercase; immutable.")
    ]
    ttl: Annotated[int | None, Field(ge=1, le=MAX_TTL_S, description="Time to live in seconds.")] = None
    options: Annotated[
        dict[str, Any] | None, Field(description="Settings of the provider; their schema stands in the Provider.")
    ] = None
    adoption: Annotated[
        dict[str, Any] | None,
        Field(description="Existing records of the provider to take over; its schema stands in the Provider."),
    ] = None
    _invalid_fields: tuple[InvalidField, ...] = PrivateAttr(default=())

    @property
    def invalid_fields(self) -> tuple[InvalidField, ...]:
        """What was left out when the claim was parsed."""
        return self._invalid_fields


class RecordSetZoneStatus(Model):
    """The zone that the record set was composed into."""

    ref: Annotated[FullRef, Field(description="The Zone.")]


class RecordSetStatus(Model):
    """What is so with the records."""

    observed_generation: Annotated[int | None, Field(ge=0, description="Generation that the conditions speak of.")] = (
        None
    )
    zone: Annotated[RecordSetZoneStatus | None, Field(description="Zone that the record set belongs to.")] = None
    provider: Annotated[ProviderData | None, Field(description="Provider's public facts about the records.")] = None
    conditions: Conditions = ()


RecordSet = ApiObject[RecordSetSpec, RecordSetStatus]
_parse_strict = make_parser(RecordSetSpec, RecordSetStatus)
MAX_ERRORS_PER_FIELD: Final = 50
"""So many faults of a field are kept: somebody may have made thousands, and a condition has no room for them."""
_LENIENT_FIELDS: Final = frozenset({"ttl", *(item.field for item in RecordType)})


def parse_record_set(obj: Mapping[str, Any]) -> RecordSet:
    """Parse API JSON; raises ValueError on a shape that a RecordSet cannot have.

    A TTL or a body with values that their types cannot hold is left out and told in `spec.unreadable`, so that the claim is there to be
    refused, and to be deleted: a Provider may take such a body at admission, and claims come around admission.
    """
    try:
        return _parse_strict(obj)
    except ValidationError as error:
        errors = [
            _to_invalid_field(item["loc"], item["input"], item["msg"]) for item in error.errors(include_url=False)
        ]
        spec = obj.get("spec") or {}
        if not all(field_error.field in _LENIENT_FIELDS and field_error.field in spec for field_error in errors):
            raise
        dropped = {field_error.field for field_error in errors}
        record_set = _parse_strict({**obj, "spec": {name: item for name, item in spec.items() if name not in dropped}})
        record_set.spec._invalid_fields = tuple(_select_reported(errors))
        return record_set


def _select_reported(errors: Sequence[InvalidField]) -> Iterator[InvalidField]:
    """Yield what is to be told: the first faults of each field, without lists of which items are at fault, which are told to be short
    of them, too.
    """
    lists = {error.path[:at] for error in errors for at, character in enumerate(error.path) if character == "["}
    reported: Counter[str] = Counter()
    for error in errors:
        if error.path not in lists and reported[error.field] < MAX_ERRORS_PER_FIELD:
            reported[error.field] += 1
            yield error


def _to_invalid_field(location: tuple[int | str, ...], value: Any, message: str) -> InvalidField:
    path = "".join(f"[{item}]" if isinstance(item, int) else f".{item}" for item in location)
    text = message.replace("Tuple", "List")
    return InvalidField(path.lstrip("."), value, f"{text[:1].lower()}{text[1:]}")
