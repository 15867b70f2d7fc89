"""Numbers with their nouns, and values by the name of their kind, as people say them: `1 server`, `2,000 servers`, `a list`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

_TYPE_NAMES: Final[Mapping[type, str]] = {
    str: "a text",
    int: "a number",
    float: "a number",
    bool: "true or false",
    list: "a list",
    dict: "a mapping",
    type(None): "nothing",
}


def pluralize(count: int, noun: str) -> str:
    """Return the number with its noun, which takes an `s` unless there is exactly one."""
    return f"{count:,} {noun}" if count == 1 else f"{count:,} {noun}s"


def describe_type(value: object) -> str:
    """Return what a value of YAML or JSON is."""
    return _TYPE_NAMES.get(type(value), f"a {type(value).__name__}")
