"""Loading of the YAML and JSON files that other tools write."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any, Final

import yaml

from operations.change.builder import ZoneImportError
from zonemodel.zonefile.reader import MAX_INCLUDE_DEPTH
from zonemodel.zonefile.scope import ReadScope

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
    """Return the documents that are not empty, with octoDNS's `!include` resolved. Raises ZoneImportError."""
    try:
        documents = [_StringLoader("").construct_document(each) for each in _compose(path, scope, 0)]
    except (OSError, RecursionError, yaml.YAMLError) as error:
        raise ZoneImportError(f"cannot read {path}: {' '.join(str(error).split())}") from error
    return [each for each in documents if each]


def _compose(path: Path, scope: ReadScope, depth: int) -> list[yaml.Node]:
    if depth > MAX_INCLUDE_DEPTH:
        raise yaml.YAMLError(f"!include is nested more than {MAX_INCLUDE_DEPTH} levels deep")
    scope.require(path)
    with path.open("rb") as file:
        nodes = list(yaml.compose_all(file, _StringLoader))
    return [_resolve_includes(each, path.parent, scope, depth, set()) for each in nodes]


def _resolve_includes(
    node: yaml.Node, directory: Path, scope: ReadScope, depth: int, seen: set[yaml.Node]
) -> yaml.Node:
    """Replace nodes rather than values, because an included file can be the subject of a merge key."""
    if node.tag == "!include":
        included = _compose(directory / str(node.value), scope, depth + 1)
        if len(included) != 1:
            raise yaml.YAMLError(f"the included file {node.value} must contain one document")
        return included[0]
    if node in seen:  # An anchor can be used any number of times.
        return node
    seen.add(node)
    if isinstance(node, yaml.SequenceNode):
        node.value = [_resolve_includes(each, directory, scope, depth, seen) for each in node.value]
    elif isinstance(node, yaml.MappingNode):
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
