"""A record of the writes that a client has sent, for a caller that must say what a failed operation has left behind.

Suppose that the API server dies during an import. It has acknowledged some writes, some were under way, and the rest
were never sent. The error tells none of that, and the objects cannot be read again.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from enum import Enum
from http import HTTPStatus
from typing import Final, NamedTuple, override

import aiohttp

from lib.kube.errors import KubeError, ServerTimeout, Unavailable, Unreadable
from lib.kube.objects import ObjectKey, ResourceRef


class Method(Enum):
    CREATE = "create"
    UPDATE = "update"
    """Also a server-side apply, which may have created the object."""
    DELETE = "delete"


class Target(NamedTuple):
    ref: ResourceRef
    key: ObjectKey

    @override
    def __str__(self) -> str:
        return f"{self.ref.kind} {self.key}"


@dataclass(frozen=True, slots=True)
class Doubt:
    """A write whose outcome is unknown. Unless the server `has_finished` with it, it can still take effect later."""

    method: Method
    has_finished: bool


class Journal:
    """What the `acknowledged` writes have done to each object, and the latest write to it if that is `unknown`."""

    def __init__(self) -> None:
        self.acknowledged: dict[Target, Method] = {}
        self.unknown: dict[Target, Doubt] = {}

    def acknowledge(self, target: Target, method: Method) -> None:
        self.unknown.pop(target, None)
        if self.acknowledged.get(target) is not Method.CREATE:
            self.acknowledged[target] = method
        elif method is Method.DELETE:  # The operation has taken back its own creation.
            del self.acknowledged[target]


_JOURNALS: Final[ContextVar[tuple[Journal, ...]]] = ContextVar("journals", default=())


@contextmanager
def keep_journal(continued: Journal | None = None) -> Iterator[Journal]:
    """Record the writes of the block, in this task and in those that it starts. Blocks can be nested."""
    journal = continued or Journal()
    token = _JOURNALS.set((*_JOURNALS.get(), journal))
    try:
        yield journal
    finally:
        _JOURNALS.reset(token)


def note_write(ref: ResourceRef, key: ObjectKey, method: Method, error: BaseException | None = None) -> None:
    """Record how a write has ended. One without a name, such as an access review, stores nothing."""
    for journal in _JOURNALS.get() if key.name else ():
        if error is None or isinstance(error, Unreadable):
            journal.acknowledge(Target(ref, key), method)
        elif _may_be_saved(error):
            has_finished = isinstance(error, Unavailable) and error.code == HTTPStatus.INTERNAL_SERVER_ERROR
            journal.unknown[Target(ref, key)] = Doubt(method, has_finished)


def _may_be_saved(error: BaseException) -> bool:
    if not isinstance(error, KubeError):  # The caller was cancelled while it waited for the response.
        return True
    was_sent = not isinstance(error.__cause__, aiohttp.ClientConnectorError)
    return was_sent and isinstance(error, Unavailable | ServerTimeout)
