"""Faults that generated runs have found, and that are not fixed yet.

A run that meets one stops checking the name or zone concerned, and goes on. Describe a fault as narrowly as you can,
because it hides every other fault that looks like it. `test_generated.py` replays the steps of each as a strict expected
failure, so its entry must go when it is fixed.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from tests.simulation.generated.findings import Finding


@dataclass(frozen=True, slots=True)
class KnownFault:
    """`seed` and `steps` are a run that has it, as `python -m tests.simulation --count 50 --reduce NAME` prints them."""

    name: str
    description: str
    explains: Callable[[Finding], bool]
    seed: int
    steps: tuple[int, ...]


KNOWN_FAULTS: Final[list[KnownFault]] = []


def recognize(finding: Finding) -> KnownFault | None:
    return next((each for each in KNOWN_FAULTS if each.explains(finding)), None)


def _known(seed: int, steps: list[int]) -> Callable[[Callable[[Finding], bool]], None]:
    def register(explains: Callable[[Finding], bool]) -> None:
        KNOWN_FAULTS.append(KnownFault(explains.__name__, explains.__doc__ or "", explains, seed, tuple(steps)))

    return register


def _after(finding: Finding, event: str) -> bool:
    return any(event in each.events for each in finding.zones)


# Moves


@_known(seed=16, steps=[16])
def move_deletes_pointers(finding: Finding) -> bool:
    """The automatic PTR records of a zone go when its move starts or finishes."""
    return finding.kind == "pointer" and finding.is_missing and _after(finding, "moving")


@_known(seed=69, steps=[26, 31])
def move_serves_outdated_copy(finding: Finding) -> bool:
    """A move goes back to the value that a tenant had when it made the copy of its RecordSet."""
    record = finding.record
    is_tenants = record is not None and record.writer == "manifest" and record.author != record.zone.namespace
    is_outdated = finding.promise in ("name_has_old_or_new_value", "everything_converges") and not finding.is_missing
    return is_tenants and is_outdated and _after(finding, "moving")


@_known(seed=32, steps=[3, 5, 7])
def move_drops_edit(finding: Finding) -> bool:
    """An edit that is acknowledged while a move finishes is never served."""
    is_lost = _after(finding, "move finishing") or finding.promise == "everything_converges"
    return is_lost and _after(finding, f"{finding.record} edited while finishing")


@_known(seed=85, steps=[7, 16, 35])
def move_locks_out_update_key(finding: Finding) -> bool:
    """An update key that is created again after a move cannot change the records that it had written."""
    is_dynamic = finding.record is not None and finding.record.writer == "key"
    return finding.kind == "edit" and is_dynamic and _after(finding, "moved")


@_known(seed=55, steps=[11])
def move_holds_back_deletions(finding: Finding) -> bool:
    """During a move on the same servers, a record that its author deletes stays, and so does its RecordSet."""
    if not _after(finding, "moving in place"):
        return False
    if finding.promise == "command_can_be_repeated":  # The move then waits for the record in the new Zone.
        return "nothing declares" in finding.message
    record = finding.record
    is_deleted = record is not None and any(not each.answer for each in record.history.versions[1:])
    return finding.promise == "everything_converges" and is_deleted


@_known(seed=35, steps=[15, 16, 36])
def rollback_skips_moved_records(finding: Finding) -> bool:
    """After a move, a rollback skips the records that came from the old Zone, and exits with 0."""
    is_undone = finding.promise in ("command_does_what_it_says", "everything_converges")
    return is_undone and _after(finding, "moved") and _after(finding, f"{finding.record} rolled back")


@_known(seed=32, steps=[3, 5])
def move_interrupts_including_view(finding: Finding) -> bool:
    """A view loses the included records for a moment when the move of their Zone finishes."""
    return finding.kind == "included" and finding.is_missing and _after(finding, "move finishing")


@_known(seed=17, steps=[4])
def move_of_child_waits_for_delegation(finding: Finding) -> bool:
    """The move of a child never ends if the parent is on its RFC 2136 server, or is itself moving on the same servers.

    The new delegation does not become Programmed in either case.
    """
    is_stuck = finding.promise == "command_can_be_repeated" and "stop delegating" in finding.message
    parent = finding.zones[0].parent if is_stuck else None
    return parent is not None and (parent.place.provider == "rfc2136" or "moving in place" in parent.events)


@_known(seed=5, steps=[22])
def refused_record_blocks_move(finding: Finding) -> bool:
    """A move cannot finish while a refused RecordSet has a finalizer of its own."""
    is_stuck = finding.promise == "command_can_be_repeated" and finding.kind == "zone move"
    return is_stuck and "blocked by finalizer" in finding.message and _after(finding, "attacked")
