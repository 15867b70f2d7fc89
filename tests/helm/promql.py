"""A strict parser for the PromQL subset used by the chart's alerts and dashboards.

Other syntax is rejected, so a typo fails the test instead of producing an empty result.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final

UNITS_S: Final = {"s": 1.0, "m": 60.0, "h": 3600.0, "d": 86400.0}
_TOKEN: Final = re.compile(
    r"""\s*(\[\$__rate_interval\]|\[\d+[smhd]\]|"[^"\\]*"|[a-zA-Z_:][\w:]*|\d+(?:\.\d+)?|[!=]~|[<>!=]=|[-+*/<>=(){},])"""
)
_OPERATORS: Final = ("=", "!=", "=~", "!~")
_COMPARISONS: Final = ("<", ">", "<=", ">=", "==")
AGGREGATIONS: Final = ("sum", "min", "max")
OVER_TIME: Final = ("rate", "increase", "min_over_time")
_FUNCTIONS: Final = (*OVER_TIME, *AGGREGATIONS, "absent", "topk", "histogram_quantile")
_RATE_INTERVAL: Final = "[$__rate_interval]"
_RATE_INTERVAL_S: Final = 300.0


class PromqlError(Exception):
    """An invalid or unsupported expression."""


@dataclass(frozen=True, slots=True)
class Selector:
    """An instant or range vector selector."""

    name: str
    matchers: tuple[tuple[str, str, str], ...]
    range_s: float | None


@dataclass(frozen=True, slots=True)
class Number:
    """A constant."""

    value: float


@dataclass(frozen=True, slots=True)
class Call:
    """A function or an aggregation; `by` are the labels that an aggregation keeps."""

    name: str
    arguments: tuple[Node, ...]
    by: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Operation:
    """A binary operation."""

    operator: str
    left: Node
    right: Node


Node = Selector | Number | Call | Operation


def parse(text: str) -> Node:
    """Parse an expression, raising PromqlError if it is invalid or unsupported."""
    tokens, offset = [], 0
    while text[offset:].strip():
        if (found := _TOKEN.match(text, offset)) is None:
            raise PromqlError(f"{text}: unexpected {text[offset : offset + 10]!r} at offset {offset}")
        tokens.append(found[1])
        offset = found.end()
    parser = _Parser(tokens, text)
    node = parser.operation(0)
    parser.end()
    return node


def kept_labels(node: Node, labels_of: Callable[[str], set[str]]) -> set[str]:
    """Return the result's label names. `labels_of` maps a metric name to its label names."""
    match node:
        case Selector():
            return labels_of(node.name)
        case Number():
            return set()
        case Call(name="absent"):
            return set(absent_labels(node))
        case Call() if node.name in AGGREGATIONS:
            return set(node.by)
        case Call(name="histogram_quantile"):
            return kept_labels(node.arguments[-1], labels_of) - {"le"}
        case Call():
            return kept_labels(node.arguments[-1], labels_of)
        case Operation():
            return kept_labels(node.left, labels_of) or kept_labels(node.right, labels_of)


def absent_labels(node: Call) -> dict[str, str]:
    """Return the labels that `absent` gives its result: those that its selector compares for equality."""
    selector = node.arguments[-1]
    matchers = selector.matchers if isinstance(selector, Selector) else ()
    return {label: value for label, sign, value in matchers if sign == "="}


def missing_labels(node: Node, labels_of: Callable[[str], set[str]]) -> set[str]:
    """Return the labels in matchers and `by` clauses that the input series lack."""
    match node:
        case Selector():
            return {label for label, _, _ in node.matchers} - labels_of(node.name)
        case Call():
            within = set().union(*(missing_labels(each, labels_of) for each in node.arguments))
            return within | (set(node.by) - kept_labels(node.arguments[-1], labels_of))
        case Operation():
            return missing_labels(node.left, labels_of) | missing_labels(node.right, labels_of)
        case Number():
            return set()


class _Parser:
    """A recursive descent parser with PromQL operator precedence."""

    _LEVELS: Final = (("or",), _COMPARISONS, ("+", "-"), ("*", "/"))

    def __init__(self, tokens: Iterable[str], text: str) -> None:
        self._tokens = list(tokens)
        self._text = text

    def operation(self, level: int) -> Node:
        if level == len(self._LEVELS):
            return self._term()
        left = self.operation(level + 1)
        while self._next in self._LEVELS[level]:
            sign = self._take()
            left = Operation(sign, left, self.operation(level + 1))
        return left

    def end(self) -> None:
        if self._tokens:
            raise PromqlError(f"{self._text}: unexpected trailing {self._next!r}")

    @property
    def _next(self) -> str:
        return self._tokens[0] if self._tokens else ""

    def _take(self, *allowed: str) -> str:
        if not self._tokens or (allowed and self._next not in allowed):
            raise PromqlError(f"{self._text}: expected {' or '.join(allowed) or 'a token'}, got {self._next!r}")
        return self._tokens.pop(0)

    def _term(self) -> Node:
        token = self._take()
        if token == "(":
            node = self.operation(0)
            self._take(")")
            return node
        if token[0].isdigit():
            return Number(float(token))
        if self._next in ("(", "by"):
            return self._function(token)
        return self._selector(token)

    def _function(self, name: str) -> Call:
        if name not in _FUNCTIONS:
            raise PromqlError(f"{self._text}: unsupported function {name}")
        by = []
        if self._next == "by":
            self._take()
            self._take("(")
            while self._next != ")":
                by.append(self._take())
                if self._take(",", ")") == ")":
                    break
        self._take("(")
        arguments = [self.operation(0)]
        while self._take(",", ")") == ",":
            arguments.append(self.operation(0))
        return Call(name, tuple(arguments), tuple(by))

    def _selector(self, name: str) -> Selector:
        if re.fullmatch(r"[a-zA-Z_:][\w:]*", name) is None:
            raise PromqlError(f"{self._text}: expected a metric name, got {name!r}")
        matchers = []
        if self._next == "{":
            self._take()
            while True:
                label, sign, value = self._take(), self._take(*_OPERATORS), self._take()
                matchers.append((label, sign, value.strip('"')))
                if self._take(",", "}") == "}":
                    break
        range_s = None
        if self._next.startswith("["):
            token = self._take()
            range_s = _RATE_INTERVAL_S if token == _RATE_INTERVAL else float(token[1:-2]) * UNITS_S[token[-2]]
        return Selector(name, tuple(matchers), range_s)
