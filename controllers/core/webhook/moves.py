"""Validation of `Zone.spec.moves`. What depends on the destination is reported in the Zone's status instead."""

from collections.abc import Iterator, Sequence

from controllers.api.move import MAX_MOVES, MoveStep
from controllers.core.providercontract.field import validate_reference
from controllers.core.webhook.claims import require_provider
from lib.base.field import Field, FieldError, FieldErrorType, require_list, validate_enum
from lib.kube.objects import ReadOnlyManifest


def validate_moves(new: ReadOnlyManifest, old: ReadOnlyManifest | None) -> Iterator[FieldError]:
    root = Field("", new)
    moves = root.at("spec.moves")
    if moves.value not in (None, []) and (errors := list(require_list(moves, "a list of moves", MAX_MOVES))):
        yield from errors
        return
    entries = list(moves.items())
    for entry in entries:
        yield from validate_reference(entry.child("zoneClassRef"), "a ZoneClass reference")
        yield from require_provider(entry)
        yield from validate_enum(entry.child("step"), list(MoveStep))
    for entry in entries[:-1]:
        if entry.child("step").text != MoveStep.FINISH:
            yield entry.child("step").error("Finish, because another move follows; otherwise remove the entry")
    if old is not None:
        yield from _keep_switched(moves, entries, Field("", old))


def require_finished_moves(stored: ReadOnlyManifest) -> Iterator[FieldError]:
    """Reject a stored Zone that has lost the entry of a move that has taken effect."""
    root = Field("", stored)
    moves, switched = root.at("spec.moves"), root.at("status.move.switched").integer or 0
    if moves.size < switched:
        yield moves.error("a list that starts with the finished moves; to move back, append another entry")


def _keep_switched(moves: Field, entries: Sequence[Field], old: Field) -> Iterator[FieldError]:
    """Reject the cancellation of a move that has taken effect. The old place may be gone already."""
    switched = list(old.at("spec.moves").items())[: old.at("status.move.switched").integer or 0]
    if list(map(_outcome, entries[: len(switched)])) != list(map(_outcome, switched)):
        classes = ", ".join(each.at("zoneClassRef.name").text or "" for each in switched)
        allowed = f"a list that starts with the finished moves to {classes}; to move back, append another entry"
        yield moves.error(allowed, FieldErrorType.FORBIDDEN)


def _outcome(entry: Field) -> list[object]:
    return [entry.child(name).value for name in ("zoneClassRef", "provider", "step")]
