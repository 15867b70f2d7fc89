"""The identity of the command or click whose writes are being made. See `controllers.api.action`.

Every command that writes loads this module, so it imports the API types only when it marks an object.
"""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any

from lib.base import system
from lib.kube.objects import Manifest


@dataclass(slots=True)
class Action:
    """`may_name_remover` turns false once the API server has refused the annotation deleted-by, as it does for tokens."""

    id: str = field(default_factory=lambda: system.token_hex(6))
    message: str | None = None
    may_name_remover: bool = True

    def annotation(self, manager: str, write: str) -> dict[str, str]:
        from controllers.api.action import ACTION_ANNOTATION, Stamp

        return {ACTION_ANNOTATION: str(Stamp(manager, self.id, write, self.message))}

    def stamp_patch(self, patch: Manifest, generation: int, manager: str) -> Manifest:
        """Return a merge patch that also marks the object. It must change the spec, which has `generation` now."""
        annotations = self.annotation(manager, str(generation + 1))
        return patch | {"metadata": patch.get("metadata", {}) | {"annotations": annotations}}

    def stamp(self, manifest: Manifest, old: Mapping[str, Any] | None, manager: str) -> Manifest:
        """Return an object that is marked as written by this action, unless the write changes nothing."""
        from controllers.api.action import NOTES, notes_in

        metadata = manifest["metadata"]
        annotations = metadata.get("annotations") or {}
        if old is None:
            write = "1"
        elif manifest["spec"] != old["spec"]:
            write = str(old["metadata"].get("generation", 0) + 1)
        elif notes_in(annotations) != notes_in(old["metadata"].get("annotations") or {}):
            write = NOTES
        else:
            return manifest
        return manifest | {"metadata": metadata | {"annotations": annotations | self.annotation(manager, write)}}


_CURRENT: ContextVar[Action | None] = ContextVar("action", default=None)


@contextmanager
def as_one_action(action_id: str = "", message: str | None = None) -> Iterator[Action]:
    """Make all writes in the block one action of the history. An inner block joins the outer one, unless it has an ID."""
    action = _CURRENT.get() or Action(message=message)
    if action_id not in ("", action.id):
        action = Action(action_id, action.message)
    token = _CURRENT.set(action)
    try:
        yield action
    finally:
        _CURRENT.reset(token)


def current_action() -> Action:
    """Return the action of the enclosing `as_one_action`, or else a new one."""
    return _CURRENT.get() or Action()
