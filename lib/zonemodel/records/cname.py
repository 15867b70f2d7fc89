"""CNAME records."""

from collections.abc import Iterator, Sequence
from typing import Annotated, override

import pydantic

from lib.base.field import Field, FieldError, FieldErrorType
from lib.base.model import CompactModel
from lib.zonemodel.name import APEX
from lib.zonemodel.records.model import CoreValidation, NameModel, ToggleLookup, ToggleState, require_host


class CNAMEBody(CompactModel):
    """The data of a CNAME record (RFC 1035 section 3.3.1)."""

    target: Annotated[
        str, pydantic.Field(description="The target of the alias: an absolute, lowercase name without a trailing dot.")
    ]


class CNAMEModel(NameModel[CNAMEBody]):
    """The only value is the target name."""

    @override
    def validate(self, record: Field, toggles: ToggleLookup) -> Iterator[FieldError]:
        name = record.child("name")
        if name.text == APEX and toggles(CoreValidation.FORBID_CNAME_APEX) is ToggleState.ON:
            yield name.error(
                "a name below the apex; a CNAME cannot coexist with the zone's SOA record (RFC 1034 section 3.6.2)",
                FieldErrorType.FORBIDDEN,
            )
        yield from require_host(record.at("cname.target"))

    @override
    def values(self, body: CNAMEBody) -> Sequence[str]:
        return (body.target,)

    @override
    def build_body(self, values: Sequence[str]) -> CNAMEBody:
        return CNAMEBody(target=values[0])
