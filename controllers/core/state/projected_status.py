"""The result of projecting a provider's status onto a Zone, RecordSet or RecordWithdrawal."""

from __future__ import annotations

from dataclasses import dataclass

from controllers.api.record_set import RecordSetStatus
from controllers.api.record_withdrawal import RecordWithdrawalStatus
from controllers.api.zone import ZoneStatus


@dataclass(frozen=True, slots=True)
class ProjectedStatus:
    """A desired status. It is `provisional` if it is usually short-lived, such as one with an Unknown condition."""

    status: ZoneStatus | RecordSetStatus | RecordWithdrawalStatus
    provisional: bool
