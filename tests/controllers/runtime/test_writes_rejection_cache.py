"""Tests for RejectionCache."""

import traceback

from controllers.runtime.writes import REJECTION_TTL_S, RejectionCache
from lib.kube.errors import Invalid


def raised_error() -> Invalid:
    try:
        raise Invalid("no", code=422)
    except Invalid as error:
        return error


def test_rejection_is_cached_until_expiry_or_input_change() -> None:
    now = 0.0
    cache: RejectionCache[str] = RejectionCache(lambda: now)
    assert cache.get("www", lambda: 1) is None
    assert cache.remaining_s("www") is None
    cache.record("www", 1, raised_error())
    now = REJECTION_TTL_S - 1
    assert cache.get("www", lambda: 1) is not None
    assert cache.remaining_s("www") == 1
    now = REJECTION_TTL_S
    assert cache.get("www", lambda: 1) is None
    cache.record("www", 1, raised_error())
    assert cache.get("www", lambda: 2) is None
    assert cache.remaining_s("www") is None


def test_reraising_cached_rejection_does_not_grow_traceback() -> None:
    """A growing traceback would keep every frame and its locals alive."""
    cache: RejectionCache[str] = RejectionCache(lambda: 0.0)
    cache.record("www", 1, raised_error())
    lengths = set()
    for _ in range(3):
        try:
            found = cache.get("www", lambda: 1)
            assert found is not None
            raise found
        except Invalid as error:
            lengths.add(len(traceback.extract_tb(error.__traceback__)))
    assert lengths == {1}
