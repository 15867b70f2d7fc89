"""Bounded decoding of YAML, with the scalar types of the Kubernetes decoder."""

import math
import re
import sys
from contextlib import suppress
from typing import Any, Final, NamedTuple

import yaml

from lib.base.untrusted import OWNER_LIMITS, USER_LIMITS, DocumentError, DocumentLimits, check_shape, to_json_value

MAX_ALIASED_NODES: Final = 4096
MAX_ALIASED_CHARS: Final = 256 * 1024
"""What aliases can add to a document, so that a short one is always cheap."""
MAX_FILE_ALIASED_NODES: Final = 2_000_000
MAX_FILE_ALIASED_CHARS: Final = 64 * 2**20
"""What aliases can add to all the files that one command reads."""
MAX_FILE_DEPTH: Final = OWNER_LIMITS.depth

_FILE_LIMITS: Final = DocumentLimits(values=sys.maxsize, depth=MAX_FILE_DEPTH)
_MAX_INTEGER_CHARS: Final = 256
_TAG_DIRECTIVE: Final = re.compile(r"(?:\A|[\r\n\x85\u2028\u2029\ufeff])%TAG")
_YAML_TAG_PREFIX: Final = "tag:yaml.org,2002:"
_NUMERIC_TAG: Final = "!numeric"
_NUMERIC: Final = re.compile(r"[-+.0-9][-+.0-9a-fA-FoOxX_]*\Z")
"""A plain scalar that may be a number. An IPv6 address such as 1:2:3:4:5:6:7:8 is none, unlike in YAML 1.1."""
_OCTAL: Final = re.compile(r"[-+]?0[0-7]+\Z")
_FLOAT: Final = re.compile(r"[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?\Z")
_NOT_FINITE: Final = re.compile(r"[-+]?\.(?:inf|Inf|INF)\Z|\.(?:nan|NaN|NAN)\Z")


class KubernetesLoader(yaml.CSafeLoader):
    """A YAML loader that gives plain scalars the types that kubectl and the API server give them.

    Dates and times stay strings, `y` and `n` are booleans, and `08`, `0o10` and `1e3` are numbers.
    """

    bool_values = yaml.CSafeLoader.bool_values | {"y": True, "n": False}


def _construct_integer(loader: KubernetesLoader, node: yaml.ScalarNode) -> Any:
    _check_digits(loader.construct_scalar(node))
    return to_json_value(loader.construct_yaml_int(node))


def _construct_numeric(loader: KubernetesLoader, node: yaml.ScalarNode) -> Any:
    """Return a number, or the text if Go would not read it as one."""
    text = loader.construct_scalar(node)
    digits = text if text.startswith(".") else text.replace("_", "")
    is_decimal = _FLOAT.match(digits) is not None
    if is_decimal:
        _check_digits(digits)
    if len(digits) <= _MAX_INTEGER_CHARS:
        with suppress(ValueError):
            return to_json_value(int(digits, 8 if _OCTAL.match(digits) else 0))
    return to_json_value(float(digits)) if is_decimal and math.isfinite(float(digits)) else text


def _check_digits(text: str) -> None:
    """Keep integers small. Long ones take quadratic time to parse, and as keys they can all have the same hash."""
    if len(text) > _MAX_INTEGER_CHARS:
        raise ValueError(f"a number has more than {_MAX_INTEGER_CHARS} digits; quote it")


KubernetesLoader.yaml_implicit_resolvers = {
    first: [each for each in resolvers if each[0].removeprefix(_YAML_TAG_PREFIX) in ("bool", "null", "merge")]
    for first, resolvers in yaml.CSafeLoader.yaml_implicit_resolvers.items()
}
KubernetesLoader.add_implicit_resolver(f"{_YAML_TAG_PREFIX}bool", re.compile(r"[yYnN]\Z"), "yYnN")
KubernetesLoader.add_implicit_resolver(f"{_YAML_TAG_PREFIX}float", _NOT_FINITE, "-+.")
KubernetesLoader.add_implicit_resolver(_NUMERIC_TAG, _NUMERIC, "-+.0123456789")
KubernetesLoader.add_constructor(_NUMERIC_TAG, _construct_numeric)
KubernetesLoader.add_constructor(f"{_YAML_TAG_PREFIX}int", _construct_integer)
KubernetesLoader.add_constructor(f"{_YAML_TAG_PREFIX}merge", lambda _, node: node.value)  # `<<` as a value


class KubernetesDumper(yaml.CSafeDumper):
    """A YAML dumper that also quotes the text that only KubernetesLoader would read as a boolean or a number."""


KubernetesDumper.add_implicit_resolver(
    _NUMERIC_TAG,
    re.compile(r"(?:[yYnN]|[-+]?(?:[0-9_]*\.?[0-9_]*(?:[eE][-+]?[0-9_]+)?|0[bBoOxX]\w+))\Z"),
    "yYnN-+.0123456789",
)


class _Size(NamedTuple):
    nodes: int = 0
    chars: int = 0


class YamlBudget:
    """What YAML aliases can add to the files of one read, and how deeply those files can be nested.

    Ten levels of aliases fit in 600 bytes and stand for billions of values, and libyaml's loader overflows the C stack
    on a deeply nested document. So make one budget for a read, and `check` each text before loading it.
    """

    def __init__(self) -> None:
        self._left = _Size(MAX_FILE_ALIASED_NODES, MAX_FILE_ALIASED_CHARS)

    def check(self, text: str | bytes) -> None:
        """Count the documents in `text` against the budget. Raises DocumentError, and then counts nothing.

        A syntax error is left for the loader to report.
        """
        # An alias needs an anchor, and each level needs an indicator. So most manifests need not be parsed twice.
        if isinstance(text, str) and "&" not in text and sum(map(text.count, "[{-:?")) <= MAX_FILE_DEPTH:
            return
        limit = _Size(MAX_FILE_ALIASED_NODES, MAX_FILE_ALIASED_CHARS)
        added = _measure_aliases(text, _FILE_LIMITS, self._left, limit)
        self._left = _Size(self._left.nodes - added.nodes, self._left.chars - added.chars)


def decode_yaml(content: bytes, limits: DocumentLimits = USER_LIMITS) -> Any:
    """Decode one UTF-8 document within the limits. Aliases become copies. Raises DocumentError."""
    try:
        text = content.decode()
        if _TAG_DIRECTIVE.search(text):  # libyaml compares each with all others, and copies its prefix for each use.
            raise DocumentError("has a %TAG directive; remove it")
        aliased = _Size(MAX_ALIASED_NODES, MAX_ALIASED_CHARS)
        _measure_aliases(text, limits, aliased, aliased)
        decoded = to_json_value(yaml.load(text, Loader=KubernetesLoader))
    except DocumentError:
        raise
    except (yaml.YAMLError, ValueError, RecursionError) as error:
        raise DocumentError(f"is not valid YAML: {error}") from error
    except (LookupError, AttributeError, OverflowError, TypeError) as error:  # PyYAML trusts tags, as in `!!bool x`.
        raise DocumentError("is not valid YAML: a value does not match its tag") from error
    check_shape(decoded, limits)
    return decoded


def _measure_aliases(text: str | bytes, limits: DocumentLimits, left: _Size, limit: _Size) -> _Size:
    """Return what aliases add to the text, without building it. Stop at the first limit, or at a syntax error.

    `left` is the part of the aliases' `limit` that earlier texts have not used. The loop runs for every value of a large
    file, so it counts in plain integers.
    """
    nodes = chars = aliased_nodes = aliased_chars = 0
    max_nodes = 2 * limits.values  # A map entry has two nodes.
    anchors: dict[str, _Size | None] = {}  # The size of a collection is None until it ends.
    unclosed: list[tuple[str | None, int, int]] = []
    event: Any
    try:
        for event in iter(yaml.CSafeLoader(text).get_event, None):
            kind = type(event)
            if kind is yaml.ScalarEvent:
                nodes += 1
                chars += len(event.value)
                if event.anchor:
                    anchors[event.anchor] = _Size(1, len(event.value))
            elif kind is yaml.MappingStartEvent or kind is yaml.SequenceStartEvent:
                if event.anchor:
                    anchors[event.anchor] = None
                unclosed.append((event.anchor, nodes, chars))
                limits.check_depth(len(unclosed))
                nodes += 1
            elif kind is yaml.MappingEndEvent or kind is yaml.SequenceEndEvent:
                anchor, nodes_before, chars_before = unclosed.pop()
                if anchor:
                    anchors[anchor] = _Size(nodes - nodes_before, chars - chars_before)
            elif kind is yaml.AliasEvent:
                size = anchors.get(event.anchor, _Size(1))  # The loader rejects undefined aliases later.
                if size is None:
                    raise DocumentError(f"has a YAML alias *{event.anchor} that refers to itself")
                nodes, chars = nodes + size.nodes, chars + size.chars
                aliased_nodes, aliased_chars = aliased_nodes + size.nodes, aliased_chars + size.chars
                if aliased_nodes > left.nodes or aliased_chars > left.chars:
                    amount = f"{limit.nodes} nodes or {limit.chars} characters"
                    raise DocumentError(f"has YAML aliases that expand to more than {amount}; write the values out")
            if nodes > max_nodes:
                limits.check_values(nodes // 2)
    except yaml.YAMLError as error:
        # The scanner reads far ahead in a line of brackets, and so can reach libyaml's own, higher limit first.
        if getattr(error, "problem", None) == "exceeded maximum nesting depth":
            limits.check_depth(sys.maxsize)
    return _Size(aliased_nodes, aliased_chars)
