"""Bounded decoding of YAML, with the scalar types of the Kubernetes decoder."""

from __future__ import annotations

import re
from typing import Any, Final, NamedTuple

import yaml

from lib.base.untrusted import USER_LIMITS, DocumentError, DocumentLimits, check_shape, to_json_value

MAX_ALIASED_NODES: Final = 4096
MAX_ALIASED_CHARS: Final = 256 * 1024
"""What aliases can add to a document, so that a short one is always cheap."""

_MAX_INTEGER_CHARS: Final = 256
_TAG_DIRECTIVE: Final = re.compile(r"(?:\A|[\r\n\x85\u2028\u2029\ufeff])%TAG")
_YAML_TAG_PREFIX: Final = "tag:yaml.org,2002:"
_INTEGER: Final = re.compile(r"[-+]?(?:0b[01_]+|0[0-7_]+|0|[1-9][0-9_]*|0x[0-9a-fA-F_]+)\Z")
_FLOAT: Final = re.compile(
    r"[-+]?(?:(?:\.[0-9]+|[0-9]+\.[0-9]*)(?:[eE][-+]?[0-9]+)?|[0-9]+[eE][-+]?[0-9]+|\.(?:inf|Inf|INF))\Z|\.(?:nan|NaN|NAN)\Z"
)


class _Loader(yaml.CSafeLoader):
    """A YAML loader that keeps dates and times as strings and parses exponent notation as numbers."""


_Loader.yaml_implicit_resolvers = {
    first: [
        (tag, {f"{_YAML_TAG_PREFIX}int": _INTEGER, f"{_YAML_TAG_PREFIX}float": _FLOAT}.get(tag, pattern))
        for tag, pattern in resolvers
        if tag not in (f"{_YAML_TAG_PREFIX}timestamp", f"{_YAML_TAG_PREFIX}value")
    ]
    for first, resolvers in yaml.CSafeLoader.yaml_implicit_resolvers.items()
}


def _construct_integer(loader: _Loader, node: yaml.ScalarNode) -> Any:
    """Keep integers small. Long ones take quadratic time to parse, and as keys they can all have the same hash."""
    if len(loader.construct_scalar(node)) > _MAX_INTEGER_CHARS:
        raise ValueError(f"a number has more than {_MAX_INTEGER_CHARS} digits; quote it")
    return to_json_value(loader.construct_yaml_int(node))


_Loader.add_constructor(f"{_YAML_TAG_PREFIX}int", _construct_integer)


class _Size(NamedTuple):
    nodes: int = 0
    chars: int = 0

    def plus(self, other: _Size) -> _Size:
        return _Size(self.nodes + other.nodes, self.chars + other.chars)


def decode_yaml(content: bytes, limits: DocumentLimits = USER_LIMITS) -> Any:
    """Decode one UTF-8 document within the limits. Aliases become copies. Raises DocumentError."""
    try:
        text = content.decode()
        if _TAG_DIRECTIVE.search(text):  # libyaml compares each with all others, and copies its prefix for each use.
            raise DocumentError("has a %TAG directive; remove it")
        _check_events(text, limits)
        decoded = to_json_value(yaml.load(text, Loader=_Loader))
    except DocumentError:
        raise
    except (yaml.YAMLError, ValueError, RecursionError) as error:
        raise DocumentError(f"is not valid YAML: {error}") from error
    except (LookupError, AttributeError, OverflowError, TypeError) as error:  # PyYAML trusts tags, as in `!!bool x`.
        raise DocumentError("is not valid YAML: a value does not match its tag") from error
    check_shape(decoded, limits)
    return decoded


def _check_events(text: str, limits: DocumentLimits) -> None:
    """Measure the expanded document without building it, and stop at the first limit."""
    total = aliased = _Size()
    anchors: dict[str | None, _Size | None] = {}  # The size of a collection is None until it ends.
    unclosed: list[tuple[str | None, _Size]] = []
    for event in yaml.parse(text, Loader=yaml.CSafeLoader):
        match event:
            case yaml.ScalarEvent(anchor=anchor, value=value):
                anchors[anchor] = scalar = _Size(1, len(value))
                total = total.plus(scalar)
            case yaml.AliasEvent(anchor=anchor):
                size = anchors.get(anchor, _Size(1))  # The loader rejects undefined aliases later.
                if size is None:
                    raise DocumentError(f"has a YAML alias *{anchor} that refers to itself")
                total, aliased = total.plus(size), aliased.plus(size)
                _check_aliased(aliased)
            case yaml.CollectionStartEvent(anchor=anchor):
                anchors[anchor] = None
                unclosed.append((anchor, total))
                limits.check_depth(len(unclosed))
                total = total.plus(_Size(1))
            case yaml.CollectionEndEvent():
                anchor, before = unclosed.pop()
                anchors[anchor] = _Size(total.nodes - before.nodes, total.chars - before.chars)
        limits.check_values(total.nodes // 2)  # A map entry has two nodes.


def _check_aliased(size: _Size) -> None:
    if size.nodes > MAX_ALIASED_NODES or size.chars > MAX_ALIASED_CHARS:
        limit = f"{MAX_ALIASED_NODES} nodes or {MAX_ALIASED_CHARS} characters"
        raise DocumentError(f"has YAML aliases that expand to more than {limit}; write the values out")
