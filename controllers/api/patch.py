"""Minimal JSON Patches (RFC 6902) between two versions of a model."""

from collections.abc import Iterator, Sequence
from typing import Any

from lib.base.model import Model
from lib.kube.objects import ObjectMeta

type PatchOperation = dict[str, Any]


def resource_version_precondition(resource_version: str) -> PatchOperation:
    """Return an operation that makes the patch fail with Conflict if the object has changed."""
    return {"op": "replace", "path": "/metadata/resourceVersion", "value": resource_version}


def stop_tracking_fields(meta: ObjectMeta) -> list[PatchOperation]:
    """Return the patch operations that clear `metadata.managedFields`, or none if a client uses server-side apply.

    The API server then tracks no fields until someone uses server-side apply on the object ("Clearing managedFields" in
    the Kubernetes documentation of server-side apply). For an object with a long keyed list, such as a ZoneUnit, that
    halves the size of every write. The operations have no effect in a patch of a subresource.
    """
    if meta.is_applied:
        # Server-side apply needs the tracked fields. Without them, a provider that applies its status could no longer
        # remove a list entry by omitting the entry.
        return []
    return [{"op": "add", "path": "/metadata/managedFields", "value": [{}]}]


def diff(old: Model, new: Model, path: str) -> list[PatchOperation]:
    """Return the operations that turn `old`, located at the JSON pointer `path`, into `new` of the same type."""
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
            # `add` works whether or not the member exists (RFC 6902 section 4.1).
            yield {"op": "add", "path": pointer, "value": _to_json(after)}


def _diff_items(old: Sequence[Any], new: Sequence[Any], path: str) -> Iterator[PatchOperation]:
    """Yield the operations that turn the list `old` into `new`, skipping the equal items at the start and the end.

    Items are removed from back to front, so that a removal does not shift the indexes of the next removals.
    """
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
    for left, right in zip(first, other, strict=False):
        if left is not right and left != right:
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
