"""The annotation that controls whether automatic PTR records point to the name of an A or AAAA RecordSet."""

from enum import StrEnum
from typing import Final

from controllers.api.group import GROUP

PTR_ANNOTATION: Final = f"{GROUP}/ptr"
"""The annotation that sets a `PtrChoice` on a RecordSet, or on the source that the RecordSet is generated for."""
MAX_FORWARD_ZONES: Final = 64


class PtrChoice(StrEnum):
    """Whether the automatic PTR records for a record set's addresses should point to the record set's name."""

    AUTO = "auto"
    PREFER = "prefer"
    NEVER = "never"
