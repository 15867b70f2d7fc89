"""Fast, type-strict equality for JSON values."""

from contextlib import suppress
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
    with suppress(TypeError):  # orjson cannot encode integers wider than 64 bits.
        if orjson.dumps(left) == orjson.dumps(right):
            return True
    return _types_equal(left, right)


def select_changed(members: dict[str, Any], others: dict[str, Any]) -> dict[str, Any]:
    """Return the members of a map that `others` lacks, or in which it differs."""
    return {name: value for name, value in members.items() if name not in others or not json_equal(value, others[name])}


def equal_by_value(left: Any, right: Any) -> bool:
    """Like `json_equal`, but compare an integer and a float numerically (RFC 6902 section 4.6)."""
    if type(left) in (int, float) and type(right) in (int, float):
        return bool(left == right)
    return json_equal(left, right)


def _types_equal(left: Any, right: Any) -> bool:
    """Compare the types within equal values. This slow path handles keys that are in a different order."""
    if left is right:
        return True
    if isinstance(left, dict):
        return all(_types_equal(left[key], right[key]) for key in left)
    return all(map(_types_equal, left, right, strict=False)) if isinstance(left, list) else type(left) is type(right)
