"""Remarks that an operation makes while it runs. The front end decides how to show them."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Notice:
    """A warning, or a remark on what the operation is waiting for."""

    text: str
    is_warning: bool


type Listener = Callable[[Notice], None]

_listener: ContextVar[Listener] = ContextVar("notice_listener")


@contextmanager
def listen(listener: Listener) -> Iterator[None]:
    """Pass the notices of this block, and of the tasks that it creates, to `listener`."""
    token = _listener.set(listener)
    try:
        yield
    finally:
        _listener.reset(token)


@contextmanager
def omit_repeats(shown: Iterable[str]) -> Iterator[None]:
    """Drop the notices of this block whose text is part of one that the user has been `shown`."""
    # The API server's Warning headers escape their quotes.
    unquoted = str.maketrans("", "", '\\"')
    known = "\n".join(shown).translate(unquoted)
    outer = _listener.get(_log)

    def pass_on(notice: Notice) -> None:
        if notice.text.translate(unquoted) not in known:
            outer(notice)

    with listen(pass_on):
        yield


def warn(text: str) -> None:
    """Report a problem that does not stop the operation."""
    _listener.get(_log)(Notice(text, is_warning=True))


def inform(text: str) -> None:
    """Say what a long operation is doing."""
    _listener.get(_log)(Notice(text, is_warning=False))


def _log(notice: Notice) -> None:
    """Keep a notice that no front end listens for."""
    import structlog  # Slow to import, and the commands always listen.

    structlog.get_logger().info("Notice from an operation.", text=notice.text)
