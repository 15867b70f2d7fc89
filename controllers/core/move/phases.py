"""The phases of a move. This module does no I/O.

The first row that matches decides the next phase:

    phase       evidence                                                     next phase
    Retiring    A place has been given up.                                   Retiring: delete its ZoneUnits
    any         A place has been given up, and resolvers may still use it.   Draining: keep copying to it
    any         A place has been given up.                                   Retiring
    any         No move is wanted.                                           Finished or Cancelled
    any         Nothing was copied yet, and there are problems.              Refused: write nothing
    Ready       The destination is complete, and the owner asks to finish.   Switching: make it the active place
    Ready                                                                    Ready: the registrar may have changed
    any         The destination is complete.                                 Ready
    any                                                                      Publishing: copy to the destination

A place is given up by the switch, or by a cancellation. The destination is complete if it has caught up without problems.
"""

from dataclasses import dataclass

from controllers.api.move import MovePhase, MoveStep


@dataclass(frozen=True, slots=True)
class Evidence:
    """What one reconcile knows about a move.

    Attributes:
        step: What the owner asks for, or None if every move has taken effect.
        has_given_up_place: Whether there are ZoneUnits that are neither the active ones nor the destination's.
        is_still_used: Whether resolvers may be sent to the place that has been given up, or that a switch would give up.
    """

    step: MoveStep | None
    has_given_up_place: bool = False
    is_still_used: bool = False
    has_started: bool = False
    has_problems: bool = False
    has_caught_up: bool = False


def next_phase(phase: MovePhase | None, evidence: Evidence) -> MovePhase:
    """Return the phase that follows `phase`, according to the table above."""
    if evidence.has_given_up_place:
        must_drain = evidence.is_still_used and phase is not MovePhase.RETIRING
        return MovePhase.DRAINING if must_drain else MovePhase.RETIRING
    if evidence.step is None:
        return MovePhase.FINISHED
    if evidence.step is MoveStep.CANCEL:
        return MovePhase.CANCELLED
    if evidence.has_problems and not evidence.has_started:
        return MovePhase.REFUSED
    is_complete = evidence.has_caught_up and not evidence.has_problems
    if phase is not MovePhase.READY:
        return MovePhase.READY if is_complete else MovePhase.PUBLISHING
    may_switch = is_complete and evidence.step is MoveStep.FINISH and not evidence.is_still_used
    return MovePhase.SWITCHING if may_switch else MovePhase.READY
