"""The health that readers see while the data directory cannot be written.

The manager can then neither fail over nor correct a status, so the stored results would go on calling a dead server healthy.
"""

from typing import Any, Final

from controllers.api.condition import AdvisoryType, ConditionStatus, Reason
from controllers.api.routing import HEALTH, HealthState

_CONDITION: Final = {
    "status": ConditionStatus.UNKNOWN.value,
    "reason": Reason.HEALTH_UNKNOWN.value,
    "message": "Results cannot be stored, and the answer cannot change. Run `dns-api doctor` for the cause.",
}
_VALUE: Final = {"state": HealthState.UNKNOWN.value, "message": "results cannot be stored"}


def mark_health_unknown(obj: dict[str, Any]) -> None:
    """Replace the health in the status of a RecordSet, or in that of each item of a ZoneUnit."""
    status = obj.get("status") or {}
    for entry in (status, *status.get("recordSets", ())):
        for condition in entry.get("conditions", ()):
            if condition.get("type") == AdvisoryType.HEALTHY:
                condition.update(_CONDITION)
                _mark_values(entry.get("provider", {}).get("data", {}).get(HEALTH))


def _mark_values(values: object) -> None:
    # Provider data has no fixed schema.
    for value in values if isinstance(values, list) else ():
        if isinstance(value, dict):
            value.update(_VALUE)
