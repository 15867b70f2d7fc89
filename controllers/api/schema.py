"""Conversion of pydantic models to the structural OpenAPI schemas that CRDs require."""

import json
from collections.abc import Mapping
from functools import cache
from typing import Any, Final

from lib.base.model import Model

_COPIED_KEYWORDS: Final = (
    "type",
    "format",
    "description",
    "enum",
    "default",
    "minimum",
    "maximum",
    "minLength",
    "maxLength",
    "pattern",
    "minItems",
    "maxItems",
    "uniqueItems",
    "required",
)
_WEBHOOK_ENFORCED_KEYWORDS: Final = (
    "enum",
    "minimum",
    "maximum",
    "minLength",
    "maxLength",
    "pattern",
    "minItems",
    "required",
)


def structural_schema(model: type[Model], *, strict: bool) -> dict[str, Any]:
    """Return the structural schema of a model.

    If `strict` is false, value constraints and required fields are omitted, so that the admission webhook can
    report all errors in a manifest at once. Types, list types and map keys are always included.
    """
    document = json.loads(_json_schema(model))
    return _translate(document, document.get("$defs", {}), strict)


@cache
def _json_schema(model: type[Model]) -> str:
    """Return a model's JSON Schema as text. Caching text lets each caller parse and modify its own copy."""
    return json.dumps(model.model_json_schema(by_alias=True))


def _translate(node: Mapping[str, Any], defs: Mapping[str, Any], strict: bool) -> dict[str, Any]:
    merged = _resolve(node, defs)
    out: dict[str, Any] = {key: merged[key] for key in _COPIED_KEYWORDS if key in merged}
    out.update({key: value for key, value in merged.items() if key.startswith("x-kubernetes-")})
    if _has_empty_default(merged):
        out.pop("default", None)
    if properties := merged.get("properties"):
        out["properties"] = {name: _translate(child, defs, strict) for name, child in properties.items()}
    if "items" in merged:
        out["items"] = _translate(merged["items"], defs, strict)
    if out.get("type") == "object" and "properties" not in out:
        _translate_map(merged, out, defs, strict)
    if not strict:
        for key in _WEBHOOK_ENFORCED_KEYWORDS:
            out.pop(key, None)
    _require_map_keys(out)
    return out


def _resolve(node: Mapping[str, Any], defs: Mapping[str, Any]) -> dict[str, Any]:
    """Inline `$ref` and unwrap `anyOf: [X, null]`. Keywords on the field override those on the referenced type."""
    overrides = {key: value for key, value in node.items() if key not in {"$ref", "anyOf", "allOf"}}
    targets = [node] if "$ref" in node else [option for option in node.get("anyOf", ()) if option.get("type") != "null"]
    if not targets:
        return overrides
    if len(targets) != 1:
        raise TypeError(f"structural schemas do not support union types: {node}")
    target = targets[0]
    resolved = _resolve(defs[target["$ref"].rsplit("/", 1)[1]], defs) if "$ref" in target else _resolve(target, defs)
    return {**resolved, **overrides}


def _has_empty_default(node: Mapping[str, Any]) -> bool:
    """Return whether a field's default is null, an empty list or string, or an object.

    Such a default only gives an omitted field a value in pydantic. It is left out of the CRD, because the API server
    would write the default into every object.
    """
    return "default" in node and (isinstance(node["default"], dict) or node["default"] in (None, [], ""))


def _translate_map(merged: Mapping[str, Any], out: dict[str, Any], defs: Mapping[str, Any], strict: bool) -> None:
    values = merged.get("additionalProperties")
    if isinstance(values, Mapping) and values:
        out["additionalProperties"] = _translate(values, defs, strict)
    elif "additionalProperties" in merged:
        out["x-kubernetes-preserve-unknown-fields"] = True


def _require_map_keys(out: dict[str, Any]) -> None:
    if out.get("x-kubernetes-list-type") == "map":
        required = set(out["items"].get("required", ())) | set(out["x-kubernetes-list-map-keys"])
        out["items"]["required"] = sorted(required)
