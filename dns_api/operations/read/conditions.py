"""Evaluation and formatting of status conditions for `wait`, `delete`, `describe` and `doctor`."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from dns_api.operations.output.escaping import escape_line
from lib.kube.objects import ReadOnlyManifest

POSITIVE_CONDITIONS: Final = frozenset({"Accepted", "Programmed", "Ready", "Available", "Established", "NamesAccepted"})
"""Condition types whose healthy status is True. The polarity of other types is unknown."""
RECONCILED_KINDS: Final = frozenset(
    {"Zone", "ZoneClass", "RecordSet", "ZoneUnit", "RecordWithdrawal", "RecordWithdrawalWaiver", "UpdateKey"}
)
"""Kinds whose status is written by a dns-api controller."""
_SOURCE_KINDS: Final = frozenset(
    {"Ingress", "Service", "DNSEndpoint", "HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute", "UDPRoute"}
    | {"IngressRoute", "IngressRouteTCP", "IngressRouteUDP", "VirtualService", "Node"}
)
"""Sources that never get a Programmed condition. A Gateway has one from its own controller."""


type Observe = Callable[[ReadOnlyManifest], None]
"""Receives each version of an object that a wait sees."""


@dataclass(frozen=True, slots=True)
class WaitState:
    """The result of checking an object against a goal. `terminal` means that the goal can never be reached."""

    reached: bool
    message: str = ""
    terminal: bool = False


@dataclass(frozen=True, slots=True)
class ConditionGoal:
    """A goal that is reached when a condition has the given status for the object's current generation."""

    type: str
    status: str = "True"

    @property
    def label(self) -> str:
        return self.type if self.status == "True" else f"{self.type}={self.status}"

    def evaluate(self, obj: ReadOnlyManifest | None) -> WaitState:
        """Check an object against the goal. Pass None if the object does not exist."""
        if obj is None:
            return WaitState(False, "not found", terminal=True)
        if self.status == "True" and self.type.lower() in ("accepted", "programmed") and is_waiting_fallback(obj):
            return WaitState(True)
        condition = find_condition(obj, self.type)
        if condition is None and self.type.lower() == "programmed":
            if obj.get("kind") in _SOURCE_KINDS:
                return WaitState(False, "a source has no DNS status; use `dns-api wait ers` instead", terminal=True)
            if obj.get("kind") == "EndpointRecordSet":
                condition = _state_as_condition(obj)
        if condition is None:
            return WaitState(False, explain_missing_condition(obj, self.type))
        same = str(condition.get("status")).lower() == self.status.lower()
        reached = same and is_current(obj, condition)
        return WaitState(reached, "" if reached else format_condition(obj, condition))


@dataclass(frozen=True, slots=True)
class DeletionGoal:
    """A goal that is reached when the object no longer exists."""

    observe: Observe = lambda _: None
    label: Final = "deleted"

    def evaluate(self, obj: ReadOnlyManifest | None) -> WaitState:
        """Check an object against the goal. Pass None if the object does not exist."""
        if obj is None:
            return WaitState(True)
        self.observe(obj)
        if not obj["metadata"].get("deletionTimestamp"):
            return WaitState(False, "deletion has not been requested")
        return WaitState(
            False,
            "; ".join(each.removesuffix(".") for each in deletion_blockers(obj)) or "deletion is in progress",
        )


type Goal = ConditionGoal | DeletionGoal


def get_conditions(obj: ReadOnlyManifest) -> list[dict[str, Any]]:
    """Return the well-formed entries of `status.conditions`."""
    status = obj.get("status")
    found = status.get("conditions") if isinstance(status, dict) else None
    return [each for each in found if isinstance(each, dict) and "type" in each] if isinstance(found, list) else []


def find_condition(obj: ReadOnlyManifest, condition_type: str) -> dict[str, Any] | None:
    """Find a condition by a type that a user has typed, ignoring case. Other callers use `parse_conditions`."""
    return next((each for each in get_conditions(obj) if str(each["type"]).lower() == condition_type.lower()), None)


def _state_as_condition(endpoint: ReadOnlyManifest) -> dict[str, Any] | None:
    """Express the state of an EndpointRecordSet's worst hostname as a Programmed condition."""
    status = endpoint.get("status") or {}
    if not status.get("state"):
        return None
    return {
        "type": "Programmed",
        "status": "True" if status["state"] == "Live" else "False",
        "reason": status.get("reason"),
        "message": status.get("message"),
    }


def is_current(obj: ReadOnlyManifest, condition: Mapping[str, Any]) -> bool:
    """Return whether the condition reflects the object's current generation."""
    observed = observed_generation(obj, condition)
    return observed is None or observed >= obj["metadata"].get("generation", 0)


def observed_generation(obj: ReadOnlyManifest, condition: Mapping[str, Any]) -> int | None:
    """Return the condition's observedGeneration, falling back to `status.observedGeneration`."""
    generation = condition.get("observedGeneration", (obj.get("status") or {}).get("observedGeneration") or None)
    return generation if isinstance(generation, int) else None


def format_condition(obj: ReadOnlyManifest, condition: Mapping[str, Any], *, plain: bool = False) -> str:
    """Format a condition as `Programmed is False (Reason): message` or, if `plain`, as `not live (Reason): message`."""
    reason = f" ({condition['reason']})" if condition.get("reason") else ""
    message = f": {condition['message']}" if condition.get("message") else ""
    state = f"{condition['type']} is {condition.get('status')}"
    is_met = condition.get("status") == "True"
    if plain and condition["type"] == "Programmed" and is_met:
        state, reason = "live", ""
    elif plain and condition["type"] in ("Accepted", "Programmed") and not is_met:
        state = "not live"
    text = escape_line(f"{state}{reason}{message}")
    if is_current(obj, condition):
        return text
    now, then = obj["metadata"].get("generation"), observed_generation(obj, condition)
    return f"generation {now} has not been reconciled yet; at generation {then}: {text}"


def explain_missing_condition(obj: ReadOnlyManifest, condition_type: str) -> str:
    if others := pending_reasons(obj) if get_conditions(obj) else []:
        return f"condition {condition_type} is not set yet; {'; '.join(others)}"
    if present := ", ".join(str(each["type"]) for each in get_conditions(obj)):
        return f"condition {condition_type} is not set; available conditions: {present}"
    hint = "; if this lasts, check that the manager runs" if obj.get("kind") in RECONCILED_KINDS else ""
    return f"condition {condition_type} is not set yet{hint}"


def deletion_blockers(obj: ReadOnlyManifest) -> Iterator[str]:
    """Yield the conditions and finalizers that explain why a terminating object still exists."""
    for each in get_conditions(obj):
        if each["type"] in ("Stalled", "Reconciling"):
            continue  # These repeat another condition.
        positive = each["type"] in (*POSITIVE_CONDITIONS, "Delegated")
        if each.get("message") and (each.get("status") == "True") is not positive:
            yield format_condition(obj, each)
    finalizers = [*(obj["metadata"].get("finalizers") or ()), *((obj.get("spec") or {}).get("finalizers") or ())]
    if finalizers:
        yield f"blocked by finalizer{'s' if len(finalizers) > 1 else ''} {', '.join(map(str, finalizers))}"


def find_unmentioned_block(obj: ReadOnlyManifest) -> str:
    """Return the message of a Zone's blocked change if its Programmed condition reports a failure instead."""
    programmed = find_condition(obj, "Programmed")
    if programmed is None or programmed.get("reason") in ("ProviderChangePending", "Reconciling"):
        return ""
    return str((obj["status"].get("blockedChange") or {}).get("message", ""))


def is_waiting_fallback(obj: ReadOnlyManifest) -> bool:
    """Return whether a RecordSet waits for a source to give up its name. That is its intended state, and no fault."""
    accepted = find_condition(obj, "Accepted")
    return accepted is not None and accepted.get("reason") == "Fallback" and is_current(obj, accepted)


def pending_reasons(obj: ReadOnlyManifest, *, plain: bool = False) -> list[str]:
    """Return the reasons why an object is not ready, or an empty list if it is. `plain` is as in `format_condition`."""
    if not get_conditions(obj) and obj.get("kind") in RECONCILED_KINDS:
        return ["not reconciled yet; if this lasts, check that the manager runs"]
    if obj["metadata"].get("deletionTimestamp"):
        return [f"terminating: {DeletionGoal().evaluate(obj).message}"]
    if is_waiting_fallback(obj):
        return []
    unmet = [
        each
        for each in get_conditions(obj)
        if each["type"] in POSITIVE_CONDITIONS and (each.get("status") != "True" or not is_current(obj, each))
    ]
    current = [each for each in unmet if is_current(obj, each)]
    if plain and any(each["type"] == "Accepted" for each in current):
        # Unless they report a failure of their own, the other conditions only wait for the acceptance.
        unmet = [each for each in current if each["type"] == "Accepted" or each.get("status") == "False"]
    reasons = [format_condition(obj, each, plain=plain) for each in unmet]
    if blocked := find_unmentioned_block(obj):
        reasons.append(escape_line(f"a change also needs confirmation: {blocked}"))
    return reasons
