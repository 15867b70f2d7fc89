"""Loading of the YAML and JSON files that other tools write."""

from __future__ import annotations

import io
import json
from pathlib import Path
from typing import Any, Final

import yaml

from dns_api.operations.change.builder import ZoneImportError
from lib.zonemodel.zonefile.reader import MAX_INCLUDE_DEPTH
from lib.zonemodel.zonefile.scope import ReadScope

_TRUE: Final = frozenset({"true", "yes", "on"})
_NULL: Final = frozenset({"", "null", "~", "none"})


class _StringLoader(yaml.CSafeLoader):
    """A loader that keeps scalars as written, so that names such as `010` and `no` survive."""


_StringLoader.yaml_implicit_resolvers = {"<": yaml.CSafeLoader.yaml_implicit_resolvers["<"]}  # merge keys


def is_true(value: object) -> bool:
    return str(value).lower() in _TRUE


def is_null(value: object) -> bool:
    return str(value).lower() in _NULL


def load_yaml(path: Path, scope: ReadScope) -> list[Any]:
    """Read a file and parse it as `parse_yaml` does. Raises ZoneImportError."""
    try:
        data = scope.read_bytes(path)
    except OSError as error:
        raise ZoneImportError(f"cannot read {path}: {error}") from error
    return parse_yaml(data, str(path), path.parent, scope)


def parse_yaml(data: bytes, name: str, directory: Path, scope: ReadScope) -> list[Any]:
    """Return the documents that are not blank, with octoDNS's `!include` resolved. Raises ZoneImportError."""
    try:
        documents = [_StringLoader("").construct_document(each) for each in _compose(data, name, directory, scope, 0)]
    except (OSError, RecursionError, yaml.YAMLError) as error:
        raise ZoneImportError(f"cannot read {name}: {' '.join(str(error).split())}") from error
    return [each for each in documents if each != ""]


def _compose(data: bytes, name: str, directory: Path, scope: ReadScope, depth: int) -> list[yaml.Node]:
    if depth > MAX_INCLUDE_DEPTH:
        raise yaml.YAMLError(f"!include is nested more than {MAX_INCLUDE_DEPTH} levels deep")
    stream = io.BytesIO(data)
    stream.name = name  # The parser quotes this in its errors.
    nodes = list(yaml.compose_all(stream, _StringLoader))
    return [_resolve_includes(each, directory, scope, depth, set()) for each in nodes]


def _require_unique_keys(node: yaml.MappingNode) -> None:
    """Refuse a repeated key. The parser would keep only its last value, and so drop records without a trace."""
    seen = set()
    for key, _ in node.value:
        if isinstance(key, yaml.ScalarNode) and key.value != "<<":
            if key.value in seen:
                place = f"{key.start_mark.name}:{key.start_mark.line + 1}"
                raise yaml.YAMLError(f"the key {key.value!r} is repeated at {place}; combine the two entries")
            seen.add(key.value)


def _resolve_includes(
    node: yaml.Node, directory: Path, scope: ReadScope, depth: int, seen: set[yaml.Node]
) -> yaml.Node:
    """Replace nodes rather than values, because an included file can be the subject of a merge key."""
    if node.tag == "!include":
        path = directory / str(node.value)
        included = _compose(scope.read_bytes(path), str(path), path.parent, scope, depth + 1)
        if len(included) != 1:
            raise yaml.YAMLError(f"the included file {node.value} must contain one document")
        return included[0]
    if node in seen:  # An anchor can be used any number of times.
        return node
    seen.add(node)
    if isinstance(node, yaml.SequenceNode):
        node.value = [_resolve_includes(each, directory, scope, depth, seen) for each in node.value]
    elif isinstance(node, yaml.MappingNode):
        _require_unique_keys(node)
        node.value = [(key, _resolve_includes(value, directory, scope, depth, seen)) for key, value in node.value]
    return node


def load_json(text: str, name: str) -> list[Any]:
    """Return the consecutive JSON values in `text`. Raises ZoneImportError."""
    documents, rest = [], text.strip()
    try:
        while rest:
            document, end = json.JSONDecoder().raw_decode(rest)
            documents.append(document)
            rest = rest[end:].lstrip()
    except (ValueError, RecursionError) as error:
        raise ZoneImportError(f"cannot read {name}: invalid JSON: {error}") from error
    return documents
