"""Loading of the YAML and JSON files that other tools write."""

import io
import json
import re
from collections.abc import Callable, Iterable
from itertools import chain
from typing import Any, Final

import yaml

from dns_api.operations.change.builder import ZoneImportError

_NOT_BLANK: Final = re.compile(r"\S")
_TRUE: Final = frozenset({"true", "yes", "on"})
_NULL: Final = frozenset({"", "null", "~", "none"})


class _StringLoader(yaml.CSafeLoader):
    """A loader that keeps scalars as written, so that names such as `010` and `no` survive."""


_StringLoader.yaml_implicit_resolvers = {"<": yaml.CSafeLoader.yaml_implicit_resolvers["<"]}  # merge keys


def is_true(value: object) -> bool:
    return str(value).lower() in _TRUE


def is_null(value: object) -> bool:
    return str(value).lower() in _NULL


def compose_yaml(text: str, name: str, include: Callable[[str], yaml.Node]) -> list[yaml.Node]:
    """Parse documents without expanding their aliases. `include` returns the node for a file in octoDNS's `!include`.

    Raises YAMLError.
    """
    stream = io.StringIO(text)
    stream.name = name  # The parser quotes this in its errors.
    return [_resolve_includes(each, include, set()) for each in list(yaml.compose_all(stream, _StringLoader))]


def construct_yaml(nodes: Iterable[yaml.Node]) -> list[Any]:
    """Return the documents that are not blank. Raises YAMLError."""
    documents = (_StringLoader("").construct_document(each) for each in nodes)
    return [each for each in documents if each != ""]


def measure_yaml(node: yaml.Node, known: dict[yaml.Node, tuple[int, int]]) -> tuple[int, int]:
    """Return how many values and characters a node stands for. `known` has the results for nodes that are used again."""
    if isinstance(node, yaml.ScalarNode):
        return 0, len(node.value)
    if node not in known:
        values, chars = len(node.value), 0
        for child in chain.from_iterable(node.value) if isinstance(node, yaml.MappingNode) else node.value:
            child_values, child_chars = measure_yaml(child, known)
            values, chars = values + child_values, chars + child_chars
        known[node] = values, chars
    return known[node]


def _require_unique_keys(node: yaml.MappingNode) -> None:
    """Refuse a repeated key. The parser would keep only its last value, and so drop records without a trace."""
    seen = set()
    for key, _ in node.value:
        if isinstance(key, yaml.ScalarNode) and key.value != "<<":
            if key.value in seen:
                place = f"{key.start_mark.name}:{key.start_mark.line + 1}"
                raise yaml.YAMLError(f"the key {key.value!r} is repeated at {place}; combine the two entries")
            seen.add(key.value)


def _resolve_includes(node: yaml.Node, include: Callable[[str], yaml.Node], seen: set[yaml.Node]) -> yaml.Node:
    """Replace nodes rather than values, because an included file can be the subject of a merge key."""
    if node.tag == "!include":
        if not isinstance(node, yaml.ScalarNode):
            raise yaml.YAMLError("!include must be followed by a file name")
        return include(node.value)
    if node in seen:  # An anchor can be used any number of times.
        return node
    seen.add(node)
    if isinstance(node, yaml.SequenceNode):
        node.value = [_resolve_includes(each, include, seen) for each in node.value]
    elif isinstance(node, yaml.MappingNode):
        _require_unique_keys(node)
        node.value = [(key, _resolve_includes(value, include, seen)) for key, value in node.value]
    return node


def load_json(text: str, name: str) -> list[Any]:
    """Return the consecutive JSON values in `text`. Raises ZoneImportError."""
    documents, decoder, offset = [], json.JSONDecoder(), 0
    try:
        while start := _NOT_BLANK.search(text, offset):
            document, offset = decoder.raw_decode(text, start.start())
            documents.append(document)
    except (ValueError, RecursionError) as error:
        raise ZoneImportError(f"cannot read {name}: invalid JSON: {error}") from error
    return documents
