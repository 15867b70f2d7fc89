"""Sets of conditions, each with the health that GitOps tools must derive from it."""

from typing import Any

from tests.controllers.core.build import condition

ACCEPTED = condition("Accepted", "True", "Accepted")
CASES: list[tuple[list[dict[str, Any]], str]] = [
    ([ACCEPTED, condition("Programmed", "True", "Programmed")], ""),
    ([condition("Accepted", "False", "RecordSetConflict")], "Stalled/RecordSetConflict"),
    ([condition("Accepted", "Unknown", "ZoneNotResolved")], "Reconciling/ZoneNotResolved"),
    ([ACCEPTED, condition("Programmed", "False", "ProviderConflict")], "Stalled/ProviderConflict"),
    ([ACCEPTED, condition("Programmed", "False", "ProviderChangePending")], "Reconciling/ProviderChangePending"),
    ([ACCEPTED, condition("Programmed", "True", "Programmed", generation=0)], "Reconciling/Reconciling"),
    ([ACCEPTED, condition("Programmed", "False", "ProviderConflict", generation=0)], "Reconciling/Reconciling"),
    ([ACCEPTED, condition("Ready", "False", "AccountMismatch")], "Stalled/AccountMismatch"),
    ([ACCEPTED, condition("Ready", "False", "SecretNotFound")], "Reconciling/SecretNotFound"),
]
