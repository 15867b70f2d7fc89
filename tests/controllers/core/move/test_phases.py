"""The table of a move's phases, and what admission allows in `spec.moves`."""

from dataclasses import replace
from typing import Any, Final

import pytest

from controllers.api.move import MAX_MOVES, MovePhase, MoveStep
from controllers.core.move.phases import Evidence, next_phase
from controllers.core.webhook.moves import validate_moves

COMPLETE: Final = Evidence(MoveStep.FINISH, has_started=True, has_caught_up=True)
IN_USE: Final = Evidence(None, has_given_up_place=True, is_still_used=True)


@pytest.mark.parametrize(
    ("phase", "evidence", "expected"),
    [
        ("Finished", Evidence(MoveStep.FINISH, has_problems=True), "Refused"),
        ("Refused", Evidence(MoveStep.FINISH), "Publishing"),
        ("Publishing", replace(COMPLETE, has_problems=True), "Publishing"),
        ("Publishing", COMPLETE, "Ready"),
        ("Ready", replace(COMPLETE, step=MoveStep.PREPARE), "Ready"),
        ("Ready", replace(COMPLETE, has_problems=True), "Ready"),
        ("Ready", replace(COMPLETE, has_caught_up=False), "Ready"),
        ("Ready", replace(COMPLETE, is_still_used=True), "Ready"),
        ("Ready", COMPLETE, "Switching"),
        ("Switching", IN_USE, "Draining"),
        ("Draining", replace(IN_USE, is_still_used=False), "Retiring"),
        ("Retiring", IN_USE, "Retiring"),
        ("Retiring", Evidence(None), "Finished"),
        ("Retiring", Evidence(MoveStep.CANCEL), "Cancelled"),
    ],
)
def test_next_phase(phase: str, evidence: Evidence, expected: str) -> None:
    assert next_phase(MovePhase(phase), evidence) == expected


def move(zone_class: str, step: str = "Finish", **more: object) -> dict[str, Any]:
    return {"zoneClassRef": {"name": zone_class}, "provider": {"name": "p.test", "version": "v1"}, "step": step, **more}


@pytest.mark.parametrize(
    ("moves", "switched", "fields"),
    [
        (None, 0, []),
        ([move("a", "Cancel")], 0, []),
        ([move("a", deleteRecords=True), move("b", "Prepare")], 1, []),
        (None, 1, ["spec.moves"]),
        ([move("a", "Cancel")], 1, ["spec.moves"]),
        ([move("b")], 1, ["spec.moves"]),
        ([move("a", "Prepare"), move("b")], 0, ["spec.moves[0].step"]),
        ([move("a", "Done")], 0, ["spec.moves[0].step"]),
        ([{}], 0, ["spec.moves[0].zoneClassRef", "spec.moves[0].provider"]),
        ([move("a")] * (MAX_MOVES + 1), 0, ["spec.moves"]),
    ],
)
def test_only_a_move_that_has_not_switched_can_be_changed(moves: object, switched: int, fields: list[str]) -> None:
    old = {"spec": {"moves": [move("a")]}, "status": {"move": {"switched": switched}}}
    assert [each.field for each in validate_moves({"spec": {"moves": moves}}, old)] == fields
