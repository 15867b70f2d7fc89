"""The warnings and rejections that the checks in `checks/` produce when a change is reviewed."""

from dataclasses import dataclass
from enum import Enum, auto

from lib.kube.objects import ObjectKey


class Severity(Enum):
    WARNING = auto()
    HIDDEN = auto()
    """A warning that a record will be saved but not served, for example because it is below a delegation."""
    OUTAGE = auto()
    """A warning that the change affects existing records that the user did not mention, for example by hiding them.

    Every command asks before such a change.
    """
    EXPOSURE = auto()
    """A warning that a public zone gets private addresses or names. Every command asks before such a change."""
    IRREVERSIBLE = auto()
    """A warning that the history cannot take the change back. Every command asks before such a change."""
    REJECTION = auto()
    """A reason why the change would be rejected. A plan with such a concern cannot be applied."""


@dataclass(frozen=True, slots=True)
class Concern:
    """One warning or rejection from the review of a change.

    If the concern is that a controller would reject a RecordSet, `rejected` is the key of that RecordSet. Likewise,
    `hidden` is the key of a RecordSet that will not be served. `is_about_review` marks a warning that says
    nothing against the change, but only that a check could not run.
    """

    text: str
    severity: Severity = Severity.WARNING
    rejected: ObjectKey | None = None
    hidden: ObjectKey | None = None
    is_about_review: bool = False
