"""Formatting helpers for messages."""

from collections.abc import Mapping, Sequence
from typing import Final

_TYPE_NAMES: Final[Mapping[type, str]] = {
    str: "a string",
    int: "a number",
    float: "a number",
    bool: "a boolean",
    list: "a list",
    dict: "a mapping",
    type(None): "null",
}


def pluralize(count: int, noun: str, plural: str = "") -> str:
    """Format a count with its noun, such as `1 server` or `2,000 servers`. Give `plural` if adding an "s" is wrong."""
    if count == 1:
        return f"1 {noun}"
    return f"{count:,} {plural or noun + 's'}"


def describe_type(value: object) -> str:
    """Name the type of a YAML or JSON value, such as `a list`."""
    return _TYPE_NAMES.get(type(value), f"a {type(value).__name__}")


def format_list(items: Sequence[object], limit: int, separator: str = ", ") -> str:
    """Join the first `limit` items and count the rest, such as `a, b and 3 more`."""
    more = f" and {len(items) - limit} more" if len(items) > limit else ""
    return separator.join(map(str, items[:limit])) + more


def truncate(text: str, limit: int) -> str:
    """Cut text to `limit` characters, appending an ellipsis if it was longer."""
    return text if len(text) <= limit else f"{text[:limit]}..."


def fit(text: str, limit: int) -> str:
    """Like `truncate`, but the ellipsis counts towards `limit`. This is for a column or a field of limited size."""
    return text if len(text) <= limit else f"{text[: limit - 1]}…"
