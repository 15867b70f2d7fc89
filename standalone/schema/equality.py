"""Fast, type-strict equality for JSON values."""

from __future__ import annotations

from typing import Any

import orjson

_CONTAINERS = (dict, list)


def json_equal(left: Any, right: Any) -> bool:
    """Return whether two JSON values are equal, treating `1`, `1.0` and `true` as different.

    Python's `==` is fast but considers those equal, so containers are also compared in encoded form.
    """
    if left is right:
        return True
    kind = type(left)
    if kind is not type(right) or left != right:
        return False
    if kind not in _CONTAINERS:
        return True
    return _encodings_equal(left, right) or _deep_equal(left, right)


def _encodings_equal(left: Any, right: Any) -> bool:
    try:
        return orjson.dumps(left) == orjson.dumps(right)
    except TypeError:  # orjson cannot encode integers wider than 64 bits.
        return False


def _deep_equal(left: Any, right: Any) -> bool:
    """Compare recursively. This slow path handles equal values whose keys are in a different order."""
    if left is right:
        return True
    if type(left) is not type(right):
        return False
    if isinstance(left, dict):
        return len(left) == len(right) and all(key in right and _deep_equal(left[key], right[key]) for key in left)
    if isinstance(left, list):
        return len(left) == len(right) and all(map(_deep_equal, left, right))
    return bool(left == right)
