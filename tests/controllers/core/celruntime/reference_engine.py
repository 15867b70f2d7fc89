"""An adapter for `cel-python`, the independent CEL engine used in differential tests."""

import sys
from collections.abc import Callable, Mapping
from enum import Enum
from functools import lru_cache
from typing import Any, Final

import celpy
from celpy import celtypes
from celpy.adapter import json_to_cel
from celpy.evaluation import CELEvalError, CELFunction

from controllers.core.celruntime.expression import TEXT_PREDICATES


class Sentinel(Enum):
    """The marker for an evaluation error."""

    ERROR = "error"


def _environment() -> celpy.Environment:
    """Create the engine and undo its change to the recursion limit."""
    limit = sys.getrecursionlimit()
    try:
        return celpy.Environment()
    finally:
        sys.setrecursionlimit(limit)


def _predicate(name: str) -> Callable[[Any], celtypes.BoolType]:
    return lambda text: celtypes.BoolType(TEXT_PREDICATES[name](str(text)))


_ENVIRONMENT: Final = _environment()
_FUNCTIONS: Final[dict[str, CELFunction]] = {name: _predicate(name) for name in TEXT_PREDICATES}


def evaluate_reference(text: str, values: Mapping[str, Any]) -> Any:
    """Return the expression's JSON result or Sentinel.ERROR."""
    try:
        return _to_json(_program(text).evaluate({name: json_to_cel(value) for name, value in values.items()}))
    except CELEvalError, ValueError, TypeError:
        return Sentinel.ERROR


@lru_cache(maxsize=256)
def _program(text: str) -> Any:
    return _ENVIRONMENT.program(_ENVIRONMENT.compile(text), functions=_FUNCTIONS)


def _to_json(value: Any) -> Any:
    match value:
        case celtypes.BoolType() | bool():
            return bool(value)
        case celtypes.DoubleType():
            return float(value)
        case celtypes.IntType() | celtypes.UintType():
            return int(value)
        case celtypes.StringType():
            return str(value)
        case celtypes.ListType():
            return [_to_json(item) for item in value]
        case celtypes.MapType():
            return {_to_json(key): _to_json(item) for key, item in value.items()}
        case None:
            return None
    raise TypeError(f"not a JSON value: {type(value).__name__}")
