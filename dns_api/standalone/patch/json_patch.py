"""JSON Patch (RFC 6902), with kube-apiserver's limits and deviations.

As in kube-apiserver, `replace` adds a missing key, `test` treats a missing key as null, and array indexes can be
negative.
"""

from collections.abc import Mapping
from typing import Any, Final

import orjson

from dns_api.standalone.schema.equality import equal_by_value
from dns_api.standalone.status import bad_request, patch_failed, too_large

MAX_OPERATIONS: Final = 10_000
MAX_COPIED_BYTES: Final = 3 * 1024 * 1024
_MAX_INDEX_DIGITS: Final = 19
_OPERATIONS: Final = ("add", "remove", "replace", "move", "copy", "test")
_WITH_VALUE: Final = ("add", "replace", "test")
_WITH_FROM: Final = ("move", "copy")

type Container = dict[str, Any] | list[Any]


def json_patch(document: dict[str, Any], operations: Any, max_copied_bytes: int = MAX_COPIED_BYTES) -> dict[str, Any]:
    """Apply all operations atomically and return the new document.

    Raises ApiError: 400 if the patch is malformed, 413 if it is too large, or 422 if an operation fails.
    """
    steps = _parse(operations)
    editor = _Patcher(document, max_copied_bytes)
    for step in steps:
        editor.run(step)
    if not isinstance(editor.root, dict):
        raise patch_failed("the patched document must be an object")
    return editor.root


def _parse(operations: Any) -> list[Mapping[str, Any]]:
    if not isinstance(operations, list):
        raise bad_request("error decoding patch: a JSON patch must be a list of operations")
    if len(operations) > MAX_OPERATIONS:
        raise too_large(f"The allowed maximum operations in a JSON patch is {MAX_OPERATIONS}, got {len(operations)}")
    for index, operation in enumerate(operations):
        _validate_operation(index, operation)
    return operations


def _validate_operation(index: int, operation: Any) -> None:
    where = f"error decoding patch: operation {index}"
    if not isinstance(operation, dict):
        raise bad_request(f"{where} must be an object")
    name = operation.get("op")
    if name not in _OPERATIONS:
        raise patch_failed(f"Unexpected kind: {name if isinstance(name, str) else 'unknown'}")
    for pointer in ("path", "from") if name in _WITH_FROM else ("path",):
        text = operation.get(pointer)
        if not isinstance(text, str):
            raise bad_request(f"{where} ({name}) needs {pointer}, a JSON pointer")
        if text and not text.startswith("/"):
            raise patch_failed(f"{name} operation does not apply: doc is missing path: {text}: missing value")
    if name in _WITH_VALUE and "value" not in operation:
        raise bad_request(f"{where} ({name}) needs a value")


class _Patcher:
    """A copy-on-write editor for one document."""

    def __init__(self, document: dict[str, Any], max_copied_bytes: int) -> None:
        self._max_copied_bytes = max_copied_bytes
        self.root: Any = document
        self._copies: dict[int, Container] = {}
        self._copied_bytes = 0

    def run(self, step: Mapping[str, Any]) -> None:
        name, path = step["op"], step["path"]
        if name == "test":
            self._test(path, step["value"])
        elif name == "remove":
            self._remove(path, name)
        elif name == "move":
            self._add(path, self._remove(step["from"], name), name)
        elif name == "copy":
            self._add(path, self._copy(step["from"]), name)
        elif name == "add":
            self._add(path, step["value"], name)
        else:
            self._replace(path, step["value"])

    def _test(self, path: str, expected: Any) -> None:
        found = self._resolve(path, "test")
        if not equal_by_value(found, expected):
            raise patch_failed(f"testing value {path} failed: test failed")

    def _copy(self, path: str) -> Any:
        encoded = orjson.dumps(self._resolve(path, "copy"))
        self._copied_bytes += len(encoded)
        if self._copied_bytes > self._max_copied_bytes:
            raise patch_failed(
                f"Unable to complete the copy, the accumulated size increase of copy is {self._copied_bytes}, "
                f"exceeding the limit {self._max_copied_bytes}"
            )
        return orjson.loads(encoded)

    def _resolve(self, path: str, operation: str) -> Any:
        value = self.root
        for key in _split_pointer(path):
            value = _get_child(value, key, path, operation)
        return value

    def _resolve_parent(self, path: str, operation: str) -> tuple[Container, str]:
        """Return a writable copy of the parent container of `path`, and the path's last key."""
        keys = _split_pointer(path)
        self.root = container = self._copy_on_write(self.root, path, operation)
        for key in keys[:-1]:
            child = self._copy_on_write(_get_child(container, key, path, operation), path, operation)
            if isinstance(container, dict):
                container[key] = child
            else:
                container[_parse_index(key, len(container), path, operation)] = child
            container = child
        return container, keys[-1]

    def _copy_on_write(self, value: Any, path: str, operation: str) -> Container:
        if id(value) in self._copies:
            return self._copies[id(value)]
        if not isinstance(value, dict | list):
            raise _missing_path_error(path, operation)
        own = value.copy()
        self._copies[id(own)] = own
        return own

    def _add(self, path: str, value: Any, operation: str) -> None:
        if not path:
            self.root = value
            return
        container, key = self._resolve_parent(path, operation)
        if isinstance(container, dict):
            container[key] = value
        elif key == "-":
            container.append(value)
        else:
            container.insert(_parse_index(key, len(container) + 1, path, operation), value)

    def _remove(self, path: str, operation: str) -> Any:
        if not path:
            raise _missing_path_error(path, operation)
        container, key = self._resolve_parent(path, operation)
        if isinstance(container, list):
            return container.pop(_parse_index(key, len(container), path, operation))
        if key not in container:
            raise patch_failed(
                f"error in {operation} for path: '{path}': Unable to remove nonexistent key: {key}: missing value"
            )
        return container.pop(key)

    def _replace(self, path: str, value: Any) -> None:
        if not path:
            self.root = value
            return
        container, key = self._resolve_parent(path, "replace")
        if isinstance(container, dict):
            container[key] = value
        else:
            container[_parse_index(key, len(container), path, "replace")] = value


def _split_pointer(path: str) -> list[str]:
    return [key.replace("~1", "/").replace("~0", "~") for key in path.split("/")[1:]]


def _get_child(container: Any, key: str, path: str, operation: str) -> Any:
    if isinstance(container, dict):
        if key not in container and operation != "test":
            raise _missing_path_error(path, operation)
        return container.get(key)
    if isinstance(container, list):
        return container[_parse_index(key, len(container), path, operation)]
    raise _missing_path_error(path, operation)


def _parse_index(key: str, size: int, path: str, operation: str) -> int:
    digits = key.removeprefix("-")
    if not (digits.isascii() and digits.isdigit() and len(digits) <= _MAX_INDEX_DIGITS):
        raise patch_failed(f"error in {operation} for path: '{path}': value was not a proper array index: '{key}'")
    index = int(key)
    if not -size <= index < size:
        raise patch_failed(
            f"error in {operation} for path: '{path}': Unable to access invalid index: {index}: invalid index referenced"
        )
    return index % size


def _missing_path_error(path: str, operation: str) -> Exception:
    return patch_failed(f'{operation} operation does not apply: doc is missing path: "{path}": missing value')
