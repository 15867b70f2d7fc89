"""Warnings from the API server, which become notices."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from dns_api.operations.output.notices import warn

_deferred: ContextVar[list[str] | None] = ContextVar("deferred_warnings", default=None)


@contextmanager
def defer_warnings() -> Iterator[list[str]]:
    """Collect the server's warnings for the tasks that the block creates, instead of reporting them as they arrive."""
    headers: list[str] = []
    token = _deferred.set(headers)
    try:
        yield headers
    finally:
        _deferred.reset(token)


def report_warnings(headers: Iterable[str]) -> None:
    """Report deferred warnings in an order that does not depend on timing."""
    for header in sorted(headers):
        _report(header)


def receive_warning(header: str) -> None:
    """Report or defer the text of a Warning header such as `299 - "x.io/v1 Thing is deprecated"`."""
    deferred = _deferred.get()
    if deferred is not None:
        deferred.append(header)
    else:
        _report(header)


def _report(header: str) -> None:
    text = header.partition(" - ")[2].strip('"')
    warn(text or header)
