"""What a provider reports about ownership tracking in a zone. See docs/reference/ownership.md."""

from enum import StrEnum
from typing import Annotated, Final

from pydantic import Field

from lib.base.model import Model
from lib.zonemodel.records.model import ATOMIC_LIST

MAX_LISTED_ORPHANS: Final = 100
MAX_ORPHAN_VALUES: Final = 5
MAX_ORPHAN_VALUE_CHARS: Final = 100
MAX_ORPHANS_IN_MESSAGE: Final = 10

TRACKING_BLOCKED: Final = "Ownership tracking blocks this change"
"""The phrase that condition messages use if their cause is `Cause.TRACKING_BLOCKED`."""
SHARED_RECORDS: Final = "The records are shared with another owner"
"""The phrase that condition messages use if their cause is `Cause.SHARED`."""


class TrackingFault(StrEnum):
    """Why ownership tracking does not work."""

    WRITE_REFUSED = "WriteRefused"
    NOT_STORED = "NotStored"
    SNAPSHOT_FULL = "SnapshotFull"
    UNREADABLE = "Unreadable"
    COMPETING_HISTORIES = "CompetingHistories"
    DUPLICATE_OWNER = "DuplicateOwner"
    PROVIDER_UNAVAILABLE = "ProviderUnavailable"


class TrackingProblem(Model):
    """A reason why the zone's ownership records cannot be relied on."""

    reason: Annotated[TrackingFault, Field(description="Kind of problem.")]
    message: Annotated[str, Field(description="The problem, what it blocks, and the fix.")]


class OrphanedRecords(Model):
    """Records with one name and type that the owner's snapshot lists, but that nothing declares."""

    name: Annotated[str, Field(description="Absolute name of the records.")]
    type: Annotated[str, Field(description="Record type.")]
    values: Annotated[tuple[str, ...], Field(description="The first values, shortened for display."), ATOMIC_LIST] = ()
    retained: Annotated[
        bool | None, Field(description="Whether recordDeletionPolicy Retain kept the records. A removal skips them.")
    ] = None
    shared: Annotated[
        bool | None,
        Field(
            description="Whether the record set also has values of another owner, and the provider cannot safely "
            "remove only these values. A removal skips them."
        ),
    ] = None

    @property
    def is_removable(self) -> bool:
        return not self.retained and not self.shared


class OwnershipStatus(Model):
    """The state of ownership tracking in a zone."""

    owner_id: Annotated[str, Field(alias="ownerID", description="Owner ID under which the records are tracked.")]
    problem: Annotated[TrackingProblem | None, Field(description="Set while tracking does not work.")] = None
    orphan_count: Annotated[
        int | None, Field(ge=1, description="Number of orphaned record sets, if there are any.")
    ] = None
    orphans: Annotated[
        tuple[OrphanedRecords, ...],
        Field(description="The first 100 orphaned record sets. Retained ones come last."),
        ATOMIC_LIST,
    ] = ()
    removal_token: Annotated[
        str | None,
        Field(
            description="Value that confirms the removal of exactly the listed orphans that are neither retained nor shared."
        ),
    ] = None

    @property
    def unretained_orphan_count(self) -> int:
        """The number of orphans, except those that `recordDeletionPolicy: Retain` has kept on purpose.

        The status lists only the first orphans, with retained ones last. If no retained orphan is listed, it is unknown
        whether the unlisted orphans are retained, so they are all counted.
        """
        if any(each.retained for each in self.orphans):
            return sum(not each.retained for each in self.orphans)
        return self.orphan_count or 0

    @property
    def has_duplicate_owner(self) -> bool:
        return self.problem is not None and self.problem.reason is TrackingFault.DUPLICATE_OWNER


def _format_orphan(orphan: OrphanedRecords) -> str:
    if orphan.shared:
        return f"{orphan.name} {orphan.type} (only {' and '.join(orphan.values)}; another owner has the other values)"
    return f"{orphan.name} {orphan.type}" + (" (retained)" if orphan.retained else "")


def format_orphans(ownership: OwnershipStatus) -> str:
    """Return the names and types of the first orphans, for a message."""
    names = list(map(_format_orphan, ownership.orphans))
    shown = names[:MAX_ORPHANS_IN_MESSAGE]
    more = (ownership.orphan_count or 0) - len(shown)
    return ", ".join(shown) + (f" and {more:,} more" if more > 0 else "")
