"""Compile CEL expressions against a sample schema."""

from typing import Any, Final

from controllers.core.celruntime.expression import Bindings, CelFailure, Environment, Expression, ResultType
from controllers.core.celruntime.shape import shape_from_schema

SCHEMA: Final[dict[str, Any]] = {
    "type": "object",
    "properties": {
        "name": {"type": "string"},
        "count": {"type": "integer"},
        "ratio": {"type": "number"},
        "on": {"type": "boolean"},
        "note": {"type": "string", "nullable": True},
        "tags": {"type": "array", "maxItems": 20, "items": {"type": "string", "maxLength": 40}},
        "records": {
            "type": "array",
            "items": {
                "type": "object",
                "properties": {"preference": {"type": "integer"}, "exchange": {"type": "string"}},
            },
        },
        "labels": {"type": "object", "additionalProperties": {"type": "string"}},
        "dashed": {"type": "object", "properties": {"a-b": {"type": "string"}, "in": {"type": "string"}}},
        "inner": {"type": "object", "properties": {"namespace": {"type": "string"}}},
        "open": {"type": "object", "x-kubernetes-preserve-unknown-fields": True},
        "numbers": {"type": "array", "maxItems": 150, "items": {"type": "integer"}},
        "anything": {},
    },
}
ENVIRONMENT: Final = Environment({"self": shape_from_schema(SCHEMA), "version": shape_from_schema({"type": "string"})})


def compiled(text: str, outcome: ResultType = ResultType.BOOL) -> Expression:
    found = ENVIRONMENT.compile(text, outcome)
    assert isinstance(found, Expression), found
    return found


def compile_error(text: str, outcome: ResultType = ResultType.BOOL) -> str:
    found = ENVIRONMENT.compile(text, outcome)
    assert isinstance(found, CelFailure), text
    assert "\n" not in found.reason
    return found.reason


def bind_self(value: object) -> Bindings:
    found = ENVIRONMENT.bind({"self": value, "version": "v1"})
    assert isinstance(found, Bindings), found
    return found
