"""JSON Patch (RFC 6902) from one version of an API value to another, as small as the change.

Values are frozen models, so equal parts are skipped by comparison and only what differs is dumped.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from zonemodel.model import Model

PatchOperation = dict[str, Any]


def resource_version_precondition(resource_version: str) -> PatchOperation:
    """Return the operation that makes the API server answer Conflict when the object has moved on."""
    return {"op": "replace", "path": "/metadata/resourceVersion", "value": resource_version}


def diff(old: Model, new: Model, path: str) -> list[PatchOperation]:
    """Return the operations that turn `old` at the JSON pointer `path` into `new`; both are of one type."""
    return list(_diff_fields(old, new, path))


def _diff_fields(old: Model, new: Model, path: str) -> Iterator[PatchOperation]:
    for name, info in type(new).model_fields.items():
        before, after = getattr(old, name), getattr(new, name)
        if before == after:
            continue
        pointer = f"{path}/{_escape_pointer(info.alias or name)}"
        if after is None:
            yield {"op": "remove", "path": pointer}
        elif isinstance(before, Model) and isinstance(after, Model):
            yield from _diff_fields(before, after, pointer)
        elif before and isinstance(after, tuple) and isinstance(before, tuple):
            yield from _diff_items(before, after, pointer)
        else:
            # `add` also replaces a member (RFC 6902 section 4.1) and does not mind when it was left out.
            yield {"op": "add", "path": pointer, "value": _to_json(after)}


def _diff_items(old: Sequence[Any], new: Sequence[Any], path: str) -> Iterator[PatchOperation]:
    """Lists are edited between their common beginning and end; from the back, so that positions stay what they are."""
    start = _common_prefix_length(old, new)
    end = _common_prefix_length(old[start:][::-1], new[start:][::-1])
    before, after = old[start : len(old) - end], new[start : len(new) - end]
    overlap = min(len(before), len(after))
    for offset in range(len(before) - 1, overlap - 1, -1):
        yield {"op": "remove", "path": f"{path}/{start + offset}"}
    for offset in range(overlap):
        if before[offset] != after[offset]:
            yield {"op": "replace", "path": f"{path}/{start + offset}", "value": _to_json(after[offset])}
    for offset in range(overlap, len(after)):
        yield {"op": "add", "path": f"{path}/{start + offset}", "value": _to_json(after[offset])}


def _common_prefix_length(first: Sequence[Any], other: Sequence[Any]) -> int:
    count = 0
    for remaining, right in zip(first, other, strict=False):
        if remaining is not right and remaining != right:
            break
        count += 1
    return count


def _to_json(value: Any) -> Any:
    if isinstance(value, Model):
        return value.dump()
    if isinstance(value, tuple):
        return [_to_json(item) for item in value]
    return value


def _escape_pointer(member: str) -> str:
    return member.replace("~", "~0").replace("/", "~1")
