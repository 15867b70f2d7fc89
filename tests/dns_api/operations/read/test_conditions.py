"""Tests for evaluating status conditions against wait goals."""

from typing import Any

import pytest

from dns_api.operations.read.conditions import ConditionGoal, DeletionGoal, WaitState, pending_reasons


def condition(
    kind: str = "Programmed", status: str = "True", generation: int | None = 2, **more: Any
) -> dict[str, Any]:
    observed = {} if generation is None else {"observedGeneration": generation}
    return {"type": kind, "status": status, "reason": "Why", "message": "Because.", **observed, **more}


def zone(*conditions: dict[str, Any], observed: int | None = None, **metadata: Any) -> dict[str, Any]:
    status: dict[str, Any] = {"conditions": list(conditions)}
    if observed is not None:
        status["observedGeneration"] = observed
    return {"kind": "Zone", "metadata": {"name": "x", "generation": 2, **metadata}, "status": status}


PROGRAMMED = ConditionGoal("Programmed")


@pytest.mark.parametrize(
    "obj",
    [
        zone(condition()),
        zone(condition(generation=3)),
        zone(condition(generation=None)),
        zone(condition(generation=None), observed=2),
        zone(condition("programmed")),
    ],
)
def test_current_condition_reaches_the_goal(obj: dict[str, Any]) -> None:
    assert PROGRAMMED.evaluate(obj) == WaitState(True)


@pytest.mark.parametrize("obj", [zone(condition(generation=1)), zone(condition(generation=None), observed=1)])
def test_stale_condition_does_not_reach_the_goal(obj: dict[str, Any]) -> None:
    state = PROGRAMMED.evaluate(obj)
    assert not state.reached
    assert state.message == (
        "generation 2 has not been reconciled yet; at generation 1: Programmed is True (Why): Because."
    )


@pytest.mark.parametrize(
    ("obj", "missing"),
    [
        (zone(condition(status="False")), "Programmed is False (Why): Because."),
        (zone(condition(status="Unknown", message="")), "Programmed is Unknown (Why)"),
        (zone(), "condition Programmed is not set yet; if this lasts, check that the manager runs"),
        ({"kind": "Pod", "metadata": {"name": "x"}}, "condition Programmed is not set yet"),
        (
            zone(condition("Accepted", "False")),
            "condition Programmed is not set yet; Accepted is False (Why): Because.",
        ),
        (zone(condition("Accepted")), "condition Programmed is not set; available conditions: Accepted"),
    ],
)
def test_unmet_goal_explains_the_reason(obj: dict[str, Any], missing: str) -> None:
    assert PROGRAMMED.evaluate(obj) == WaitState(False, missing)


def test_missing_object_is_a_terminal_failure() -> None:
    assert PROGRAMMED.evaluate(None) == WaitState(False, "not found", terminal=True)


def test_deletion_goal_reports_blocking_conditions_and_finalizers() -> None:
    goal = DeletionGoal()
    assert goal.evaluate(None) == WaitState(True)
    assert goal.evaluate(zone()).message == "deletion has not been requested"
    deleted: dict[str, Any] = {"deletionTimestamp": "2026-01-01T00:00:00Z"}
    terminating = zone(condition(status="False"), condition("Accepted"), finalizers=["a/b", "c/d"], **deleted)
    assert goal.evaluate(terminating).message == "Programmed is False (Why): Because; blocked by finalizers a/b, c/d"
    assert goal.evaluate(zone(**deleted)).message == "deletion is in progress"
    namespace = {
        "kind": "Namespace",
        "metadata": {"name": "x", **deleted},
        "spec": {"finalizers": ["kubernetes"]},
        "status": {
            "conditions": [condition("NamespaceContentRemaining"), condition("NamespaceDeletionFailure", "False")]
        },
    }
    assert goal.evaluate(namespace).message == (
        "NamespaceContentRemaining is True (Why): Because; blocked by finalizer kubernetes"
    )


def test_pending_reasons_explain_why_an_object_is_not_ready() -> None:
    assert pending_reasons(zone(condition(), condition("Accepted"), condition("Strange", "False"))) == []
    assert pending_reasons(zone(condition(status="False"), condition("Accepted"))) == [
        "Programmed is False (Why): Because."
    ]
    assert pending_reasons(zone()) == ["not reconciled yet; if this lasts, check that the manager runs"]
    assert pending_reasons({"kind": "ConfigMap", "metadata": {"name": "x"}}) == []
    deleted = zone(condition(), condition("Accepted"), deletionTimestamp="2026-01-01T00:00:00Z", finalizers=["a/b"])
    assert pending_reasons(deleted) == ["terminating: blocked by finalizer a/b"]


@pytest.mark.parametrize(
    ("status", "reached", "message"),
    [
        ({"observedGeneration": 2, "state": "Live"}, True, ""),
        ({"observedGeneration": 1, "state": "Live"}, False, "generation 2"),
        ({"observedGeneration": 2, "state": "Refused", "reason": "ProviderConflict"}, False, "ProviderConflict"),
        ({"observedGeneration": 0}, False, "not set yet"),
    ],
)
def test_endpoint_is_programmed_when_its_current_hostnames_are_live(
    status: dict[str, object], reached: bool, message: str
) -> None:
    state = PROGRAMMED.evaluate({"kind": "EndpointRecordSet", "metadata": {"generation": 2}, "status": status})
    assert (state.reached, state.terminal) == (reached, False)
    assert message in state.message


def test_wait_for_an_ingress_ends_at_once_and_names_the_alternative() -> None:
    ingress = {"kind": "Ingress", "metadata": {}}
    state = PROGRAMMED.evaluate(ingress)
    assert state.terminal
    assert "dns-api wait ers" in state.message
    assert not ConditionGoal("Ready").evaluate(ingress).terminal
