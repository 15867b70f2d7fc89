"""The `Hold` that a composition rule returns to delay a change to a Zone or RecordSet."""

from dataclasses import dataclass
from typing import Final

from controllers.api.condition import ConditionResult
from controllers.api.zone import BlockedChange, Removal
from controllers.api.zone_unit import HeldChange
from lib.kube.objects import ObjectKey

POLL_S: Final = 5.0
"""The seconds between reconciles of a zone that depends on something for which no watch event will arrive."""
ZONE: Final = None
"""The subject of a hold that concerns the Zone itself."""


@dataclass(frozen=True, slots=True)
class Hold:
    """A rule's request to delay a change.

    A held RecordSet keeps its stored item and its finalizer. A held Zone keeps its ZoneUnits and its finalizer, but the
    Zone's RecordSets can still change. Each composition runs the rules again, and only `note` is stored.

    Attributes:
        subject: The key of the held RecordSet, or ZONE if the Zone is held.
        condition: The reason for the delay. It becomes the Accepted condition of a RecordSet, or the Programmed
            condition of a Zone. With None, the hold reports nothing.
        recheck_s: The seconds until the zone is reconciled again, or 0 if a watch event will end the hold.
        blocked_change: The change that a user can confirm on the Zone to end the hold.
        removal: What another controller must remove to end the hold, such as the Zone's delegation. The core controller
            asks for that in the Zone's status.
        note: What the RecordSet's item says from now on about the change that waits for a confirmation.
    """

    subject: ObjectKey | None
    condition: ConditionResult | None = None
    recheck_s: float = 0.0
    blocked_change: BlockedChange | None = None
    removal: Removal | None = None
    note: HeldChange | None = None
