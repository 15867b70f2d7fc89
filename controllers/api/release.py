"""Releasing a RecordSet: deleting it while its records stay at the provider. That is the reverse of an adoption.

The RecordSet's annotation KEEP_RECORDS asks for it, and `declared.kept` passes the request on to the provider.
A command first sets the annotation to `trial_value`, to learn whether the manager would keep the records. A deletion
ignores that value, so a command that is killed while it waits for the answer does not change what a later deletion does.
"""

from collections.abc import Mapping
from contextlib import suppress
from typing import Annotated, Any, Final

from pydantic import Field, ValidationError

from lib.base.model import Model

ADOPTION_OUTCOME: Final = "adoptionOutcome"


def trial_value(uid: str) -> str:
    return f"trial:{uid}"


class AdoptionOutcome(Model):
    """What the provider did for `spec.adoption`, unless it took the existing records as they were."""

    created: Annotated[bool, Field(description="Whether there were no records to adopt.")] = False
    ttl: Annotated[int | None, Field(ge=0, description="TTL in seconds before the adoption changed the records.")] = (
        None
    )
    values: Annotated[
        tuple[str, ...] | None, Field(description="Values before that change, if the provider can report them.")
    ] = None


class AdoptionData(Model):
    """The part of a RecordSet's `status.provider.data` that an undo of the adoption needs."""

    adoption_outcome: Annotated[
        AdoptionOutcome | None, Field(description="Set if the adoption has created or changed records.")
    ] = None


def read_adoption_outcome(data: Mapping[str, Any] | None) -> AdoptionOutcome | None:
    if data and ADOPTION_OUTCOME in data:
        with suppress(ValidationError):
            return AdoptionOutcome.model_validate(data[ADOPTION_OUTCOME])
    return None
