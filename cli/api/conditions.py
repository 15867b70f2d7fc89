"""What an object's conditions say: whether a goal is reached, and what is missing when it is not.

Pure: manifests in, verdicts and words out. A condition counts for the generation it was decided for only (Kubernetes API conventions,
`observedGeneration`).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

Manifest = Mapping[str, Any]

POSITIVE_CONDITIONS: Final = frozenset({"Accepted", "Programmed", "Ready", "Available", "Established", "NamesAccepted"})
"""Conditions that an object waits for while they are not True; for others nobody can tell which status is the good one."""
RECONCILED_KINDS: Final = frozenset(
    {"Zone", "ZoneClass", "RecordSet", "ZoneUnit", "RecordWithdrawal", "RecordWithdrawalWaiver"}
)
"""Kinds of our own that a controller judges."""


@dataclass(frozen=True, slots=True)
class WaitState:
    """How an object stands to a goal; `missing` says what is wanting until it is reached."""

    reached: bool
    message: str = ""
    terminal: bool = False


@dataclass(frozen=True, slots=True)
class ConditionGoal:
    """A condition has a status, decided for the object as it is now."""

    type: str
    status: str = "True"

    @property
    def label(self) -> str:
        """What is said of an object that has reached the goal."""
        return self.type if self.status == "True" else f"{self.type}={self.status}"

    def evaluate(self, obj: Manifest | None) -> WaitState:
        """Judge an object, None when it is gone."""
        if obj is None:
            return WaitState(False, "it does not exist", terminal=True)
        condition = find_condition(obj, self.type)
        if condition is None:
            return WaitState(False, explain_missing_condition(obj, self.type))
        same = str(condition.get("status")).lower() == self.status.lower()
        reached = same and is_current(obj, condition)
        return WaitState(reached, "" if reached else format_condition(obj, condition))


@dataclass(frozen=True, slots=True)
class DeletionGoal:
    """The object is gone, or another one has its name."""

    label: Final = "deleted"

    def evaluate(self, obj: Manifest | None) -> WaitState:
        """Judge an object, None when it is gone."""
        if obj is None:
            return WaitState(True)
        if not obj["metadata"].get("deletionTimestamp"):
            return WaitState(False, "nobody has deleted it yet")
        return WaitState(
            False,
            "; ".join(each.removesuffix(".") for each in deletion_blockers(obj)) or "the API is about to remove it",
        )


Goal = ConditionGoal | DeletionGoal


def get_conditions(obj: Manifest) -> list[dict[str, Any]]:
    """Return the conditions in `status`, none when it has none."""
    status = obj.get("status")
    found = status.get("conditions") if isinstance(status, dict) else None
    return [each for each in found if isinstance(each, dict) and "type" in each] if isinstance(found, list) else []


def find_condition(obj: Manifest, condition_type: str) -> dict[str, Any] | None:
    """Return the condition of a type, whatever the case of its letters."""
    return next((each for each in get_conditions(obj) if str(each["type"]).lower() == condition_type.lower()), None)


def is_current(obj: Manifest, condition: Mapping[str, Any]) -> bool:
    """Whether the condition was decided for the generation that the object has now."""
    observed = observed_generation(obj, condition)
    return observed is None or observed >= obj["metadata"].get("generation", 0)


def observed_generation(obj: Manifest, condition: Mapping[str, Any]) -> int | None:
    """Return the generation that a condition speaks of, None where its kind does not tell."""
    generation = condition.get("observedGeneration", (obj.get("status") or {}).get("observedGeneration"))
    return generation if isinstance(generation, int) else None


def format_condition(obj: Manifest, condition: Mapping[str, Any]) -> str:
    """Return a condition in words: `Programmed is False (ProviderConflict): message`."""
    reason = f" ({condition['reason']})" if condition.get("reason") else ""
    message = f": {condition['message']}" if condition.get("message") else ""
    text = f"{condition['type']} is {condition.get('status')}{reason}{message}"
    if is_current(obj, condition):
        return text
    now, then = obj["metadata"].get("generation"), observed_generation(obj, condition)
    return f"generation {now} is not judged yet; of generation {then}: {text}"


def explain_missing_condition(obj: Manifest, condition_type: str) -> str:
    """Say that a condition is not there, and why that may be."""
    if others := pending_reasons(obj) if get_conditions(obj) else []:
        return f"it has no condition {condition_type} yet; {'; '.join(others)}"
    if present := ", ".join(str(each["type"]) for each in get_conditions(obj)):
        return f"it has no condition {condition_type}, it has: {present}"
    own = obj.get("kind") in RECONCILED_KINDS
    return f"no controller has set its condition {condition_type} yet" + ("; does the manager run?" if own else "")


def deletion_blockers(obj: Manifest) -> Iterator[str]:
    """Yield what keeps a deleted object from going: the conditions that tell about it, then the finalizers."""
    for each in get_conditions(obj):
        positive = each["type"] in POSITIVE_CONDITIONS
        if each.get("message") and (each.get("status") == "True") is not positive:
            yield format_condition(obj, each)
    finalizers = [*(obj["metadata"].get("finalizers") or ()), *((obj.get("spec") or {}).get("finalizers") or ())]
    if finalizers:
        yield f"held by finalizer{'s' if len(finalizers) > 1 else ''} {', '.join(map(str, finalizers))}"


def pending_reasons(obj: Manifest) -> list[str]:
    """Return what an object waits for, nothing when it is as it should be."""
    if not get_conditions(obj) and obj.get("kind") in RECONCILED_KINDS:
        return ["no controller has judged it yet; does the manager run?"]
    if obj["metadata"].get("deletionTimestamp"):
        return [f"it is being deleted: {DeletionGoal().evaluate(obj).message}"]
    return [
        format_condition(obj, each)
        for each in get_conditions(obj)
        if each["type"] in POSITIVE_CONDITIONS and (each.get("status") != "True" or not is_current(obj, each))
    ]
