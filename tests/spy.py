"""Count the calls of a function, to check that a fast path avoids it."""

from contextlib import AbstractContextManager
from unittest.mock import Mock, patch


def spy(owner: object, name: str) -> AbstractContextManager[Mock]:
    """Record the calls of a module's function or an object's method, which still runs."""
    return patch.object(owner, name, Mock(wraps=getattr(owner, name)))
