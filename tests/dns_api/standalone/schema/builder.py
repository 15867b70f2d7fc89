"""Schema and object builders for validation tests."""

import copy
from collections.abc import Mapping
from typing import Any

from dns_api.standalone.schema.structural import StructuralSchema


def root(spec: Mapping[str, Any], **keywords: Any) -> dict[str, Any]:
    """Return an openAPIV3Schema with the given `spec` schema."""
    return {
        "type": "object",
        "properties": {
            "apiVersion": {"type": "string"},
            "kind": {"type": "string"},
            "metadata": {"type": "object"},
            "spec": dict(spec),
        },
        **keywords,
    }


def schema(**properties: Any) -> StructuralSchema:
    """Parse a schema whose `spec` has the given properties."""
    return StructuralSchema.parse(root({"type": "object", "properties": properties}))


def schema_with_rule(rule: Mapping[str, Any], **properties: Any) -> StructuralSchema:
    """Parse a schema with one CEL rule on `spec`."""
    spec = {"type": "object", "properties": properties, "x-kubernetes-validations": [dict(rule)]}
    return StructuralSchema.parse(root(spec))


def obj(**spec: Any) -> dict[str, Any]:
    return {"apiVersion": "example.org/v1", "kind": "Thing", "metadata": {"name": "a"}, "spec": spec}


def messages(checked: StructuralSchema, new: dict[str, Any], old: dict[str, Any] | None = None) -> list[str]:
    """Return the validation messages, asserting that validation did not modify its inputs."""
    before = copy.deepcopy((new, old))
    found = [error.message for error in checked.validate(new, old)]
    assert (new, old) == before
    return found
