"""The result of projecting a provider's status onto a Zone, RecordSet or RecordWithdrawal."""

from dataclasses import dataclass

from controllers.api.record_set import RecordSetStatus
from controllers.api.record_withdrawal import RecordWithdrawalStatus
from controllers.api.zone import ZoneStatus


@dataclass(frozen=True, slots=True)
class ProjectedStatus:
    """The status that the core controller wants to write to a Zone, RecordSet or RecordWithdrawal.

    `provisional` marks a status that is usually replaced soon, such as a status with an Unknown condition. The core
    controller delays such a write for a moment, in case the final status arrives first.
    """

    status: ZoneStatus | RecordSetStatus | RecordWithdrawalStatus
    provisional: bool
