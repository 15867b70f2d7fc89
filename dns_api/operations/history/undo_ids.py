"""The IDs of undos, by which the runs of one undo form one action, and by which a later run recognizes them.

An ID has eight digits that follow from the action that is taken back. The other four count how often that undo was taken
back itself or, if it is limited to one name, follow from that name.
"""

import hashlib
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import Final, Self

from dns_api.operations.history.entries import Entry
from dns_api.standalone.up.instances import state_directory
from lib.base.paths import exists
from lib.kube.objects import ObjectKey

_FAMILY_DIGITS: Final = 8
_ONE_NAME: Final = "f"


@dataclass(frozen=True, slots=True)
class Undos:
    """All undos of one action."""

    prefix: str

    @classmethod
    def of_action(cls, action: str) -> Self:
        return cls(_digest(action)[:_FAMILY_DIGITS])

    @classmethod
    def of_entry(cls, zone: ObjectKey, entry: Entry) -> Self:
        return cls.of_action(entry.id or f"{zone}/{entry.first}")

    def include(self, action: str | None) -> bool:
        return action is not None and action.startswith(self.prefix)

    def is_in_effect(self, action: str | None, actions: Collection[str]) -> bool:
        """Return whether `action` is one of these undos, and none of `actions` has taken it back."""
        return action is not None and self.include(action) and not any(map(Undos.of_action(action).include, actions))

    def next_id(self, name: str | None, actions: Collection[str]) -> str:
        return next(each for each in self._list_ids(name) if self.is_in_effect(each, actions))

    def _list_ids(self, name: str | None) -> Iterator[str]:
        for number in count():
            yield self.prefix + (_ONE_NAME + _digest(f"{name}/{number}")[:3] if name else f"{number:04x}")


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


class UnreportedUndos:
    """The undos that were started on this machine, and whose command has not reported success.

    A second `zone undo` normally takes back the first. But if the first was killed after its last write, the user only
    means to repeat it, and the history cannot tell the two apart. Without a state directory, nothing is remembered.
    """

    def __contains__(self, action: object) -> bool:
        with suppress(OSError, RuntimeError):
            return exists(_path_of(str(action)))
        return False

    def add(self, action: str) -> None:
        with suppress(OSError, RuntimeError):
            _path_of(action).parent.mkdir(parents=True, exist_ok=True)
            _path_of(action).touch()

    def discard(self, action: str) -> None:
        with suppress(OSError, RuntimeError):
            _path_of(action).unlink(missing_ok=True)


def _path_of(action: str) -> Path:
    return state_directory() / "undos" / action
