"""The ways to grow a document: each list, map and string in turn."""

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any, Final

type Grow = Callable[[int], Any]

_STRINGS: Final = {
    "address": "10.0.0.1",
    "addresses": "10.0.0.1",
    "apiVersion": "v1",
    "operation": "Apply",
    "fieldsType": "FieldsV1",
}


def build_sample(schema: Mapping[str, Any], name: str = "") -> Any:
    """Return a value that has every field of an OpenAPI schema."""
    if schema.get("enum"):
        return schema["enum"][0]
    match schema.get("type"):
        case "array":
            return [build_sample(schema.get("items", {}), name)]
        case "object" if isinstance(schema.get("additionalProperties"), Mapping):
            return {"a": build_sample(schema["additionalProperties"])}
        case "object":
            return {key: build_sample(child, key) for key, child in schema.get("properties", {}).items()}
        case "integer" | "number":
            return 1
        case "boolean":
            return True
    return "2026-01-01T00:00:00Z" if schema.get("format") == "date-time" else _STRINGS.get(name, "a")


def list_growths(sample: Any, base: Any = None, path: str = "") -> Iterator[tuple[str, Grow]]:
    """Yield a name and a builder for each way to grow `sample`. The rest of the document comes from `base`, if given."""
    base = sample if base is None else base
    if isinstance(sample, str):
        yield f"{path} longer", lambda size: "a." * size + sample
    elif isinstance(sample, list):
        item = (base or sample)[0]
        yield f"{path} distinct", lambda size: [_vary(item, number) for number in range(size)]
        yield f"{path} repeated", lambda size: [_vary(item, number // 2) for number in range(size)]
        for name, grow in list_growths(sample[0], item, f"{path}[0]"):
            yield name, partial(_in_list, grow)
    elif isinstance(sample, dict):
        member = sample.get("a", {})
        yield f"{path} wider", lambda size: base | {f"k{number}": member for number in range(size)}
        for key, child in sample.items():
            for name, grow in list_growths(child, base.get(key), f"{path}.{key}"):
                yield name, partial(_in_map, base, key, grow)


def _in_list(grow: Grow, size: int) -> list[Any]:
    return [grow(size)]


def _in_map(base: dict[str, Any], key: str, grow: Grow, size: int) -> dict[str, Any]:
    return base | {key: grow(size)}


def _vary(value: Any, number: int) -> Any:
    """Return another value for each number. Keywords stay, so that a valid value remains valid."""
    if isinstance(value, dict):
        return {key: _vary(member, number) for key, member in value.items()}
    if isinstance(value, list):
        return [_vary(item, number) for item in value]
    if type(value) is int:
        return value + number
    if value == "10.0.0.1":
        return f"10.0.{number // 256}.{number % 256}"
    if value == "2001:db8::1":
        return f"2001:db8::{number + 1}"
    is_name = isinstance(value, str) and value.partition(".")[0] == "a"
    return f"n{number}{value}" if is_name else value
