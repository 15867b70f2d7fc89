"""What a provider has seen of a RecordSet's records that the RecordSet's spec does not say."""

from collections.abc import Mapping
from typing import Annotated, Any, Final

from pydantic import Field, ValidationError

from lib.base.model import Model

OBSERVED: Final = "observed"
"""The key of the `Observed` value in a RecordSet's `status.provider.data`."""


class Observed(Model):
    """Properties of the existing records that change their DNS answers, and that the provider leaves as they are."""

    flattened: Annotated[
        bool | None, Field(description="The name answers with the addresses of the CNAME's target, not with the CNAME.")
    ] = None
    split_differently: Annotated[
        bool | None, Field(description="A TXT value has the declared text, but is divided into other strings.")
    ] = None


def read_observed(data: Mapping[str, Any] | None) -> Observed:
    """Return the value in a RecordSet's `status.provider.data`. It is empty if it is missing or malformed."""
    try:
        return Observed.model_validate((data or {}).get(OBSERVED) or {})
    except ValidationError:
        return Observed()
