"""Functions of a JSON value that judge equal values once.

A bulk write sends thousands of objects that differ in a few fields. A check that reads only the other fields, such as
the references, then runs once. The key is the whole encoded value and not a digest, so two values never share a result.
"""

from collections.abc import Callable
from typing import Any, Final

import orjson

from lib.base.memo import Memo

MAX_BYTES: Final = 256 * 1024
_RESULT_FACTOR: Final = 8
"""A parsed model takes up to this many times the size of its JSON."""


def memoize_json[T](compute: Callable[[Any], T]) -> Callable[[Any], T]:
    """Return `compute` with a memo of its recent results. It must be pure, and its results must never be modified."""
    memo: Memo[bytes, T] = Memo(MAX_BYTES)

    def recall(value: Any) -> T:
        try:
            # Copy to release orjson's over-allocated buffer.
            key = bytes(memoryview(orjson.dumps(value, option=orjson.OPT_PASSTHROUGH_DATETIME)))
        except TypeError:  # A manifest from a YAML file can have a date, or an integer of any size.
            return compute(value)
        if (result := memo.get(key)) is not None:
            return result
        return memo.put(key, compute(value), len(key) * (1 + _RESULT_FACTOR))

    return recall
