"""Evaluate PromQL instant queries. As in Prometheus, a rate needs at least two samples.

`promtool test rules` (2.42) fired the same alerts in every scenario of monitoring.py, but needed ten times the CPU time.
It also cannot replace the parser, which finds labels that no metric has.
"""

from __future__ import annotations

import math
import operator
import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Final

from prometheus_client.parser import text_string_to_metric_families

from tests.helm.promql import OVER_TIME, Call, Node, Number, Operation, PromqlError, Selector, absent_labels

Labels = frozenset[tuple[str, str]]
Vector = dict[Labels, float]
History = Mapping[Labels, Sequence[tuple[float, float]]]
"""Samples of every series as (second, value); the name is the label `__name__`."""

LOOK_BACK_S: Final = 300.0
_MATCH: Final[Mapping[str, Callable[[str, str], bool]]] = {
    "=": operator.eq,
    "!=": operator.ne,
    "=~": lambda found, wanted: re.fullmatch(wanted, found) is not None,
    "!~": lambda found, wanted: re.fullmatch(wanted, found) is None,
}
_COMPARE: Final = {"<": operator.lt, ">": operator.gt, "<=": operator.le, ">=": operator.ge, "==": operator.eq}
_COMPUTE: Final = {"+": operator.add, "-": operator.sub, "*": operator.mul, "/": operator.truediv}
_AGGREGATE: Final[Mapping[str, Callable[[Sequence[float]], float]]] = {"sum": sum, "min": min, "max": max}


def evaluate(node: Node, history: History, now_s: float) -> Vector:
    """Evaluate an expression at `now_s`. A scalar is returned as a series without labels."""
    match node:
        case Number():
            return {frozenset(): node.value}
        case Selector():
            return {labels: samples[-1][1] for labels, samples in _within(node, history, now_s, LOOK_BACK_S)}
        case Call():
            return _call(node, history, now_s)
        case Operation():
            return _operate(node, evaluate(node.left, history, now_s), evaluate(node.right, history, now_s))


def parse_samples(exposition: str, **target: str) -> Vector:
    """Parse the Prometheus text format and add the target labels."""
    return {
        frozenset({"__name__": sample.name, **sample.labels, **target}.items()): sample.value
        for family in text_string_to_metric_families(exposition)
        for sample in family.samples
        if not sample.name.endswith("_created")
    }


def _matches(node: Selector, labels: Labels) -> bool:
    return ("__name__", node.name) in labels and all(
        _MATCH[sign](dict(labels).get(label, ""), wanted) for label, sign, wanted in node.matchers
    )


def _within(
    node: Selector, history: History, now_s: float, range_s: float
) -> Iterator[tuple[Labels, Sequence[tuple[float, float]]]]:
    for labels, samples in history.items():
        if _matches(node, labels) and (recent := [each for each in samples if now_s - range_s < each[0] <= now_s]):
            yield labels, recent


def _call(node: Call, history: History, now_s: float) -> Vector:
    last = node.arguments[-1]
    if node.name in OVER_TIME:
        if not isinstance(last, Selector) or last.range_s is None:
            raise PromqlError(f"{node.name} requires a range such as [5m]")
        found = _within(last, history, now_s, last.range_s)
        over = _OVER_TIME[node.name]
        known = {_drop_name(labels): over(samples, last.range_s) for labels, samples in found}
        return {labels: value for labels, value in known.items() if value is not None}
    vector = evaluate(last, history, now_s)
    if node.name == "absent":
        return {} if vector else {frozenset(absent_labels(node).items()): 1.0}
    if node.name == "topk":
        count = evaluate(node.arguments[0], history, now_s)[frozenset()]
        return dict(sorted(vector.items(), key=lambda each: -each[1])[: int(count)])
    if node.name == "histogram_quantile":
        return _quantiles(evaluate(node.arguments[0], history, now_s)[frozenset()], vector)
    groups: dict[Labels, list[float]] = defaultdict(list)
    for labels, value in vector.items():
        groups[frozenset(each for each in labels if each[0] in node.by)].append(value)
    return {labels: _AGGREGATE[node.name](values) for labels, values in groups.items()}


def _operate(node: Operation, left: Vector, right: Vector) -> Vector:
    if node.operator == "or":
        return left | {labels: value for labels, value in right.items() if labels not in left}
    if isinstance(node.left, Number):
        return {labels: _COMPUTE[node.operator](node.left.value, value) for labels, value in right.items()}
    if isinstance(node.right, Number):
        right = dict.fromkeys(left, node.right.value)
    both = {labels: (value, right[labels]) for labels, value in left.items() if labels in right}
    if node.operator in _COMPUTE:
        return {_drop_name(labels): _COMPUTE[node.operator](*values) for labels, values in both.items()}
    return {labels: values[0] for labels, values in both.items() if _COMPARE[node.operator](*values)}


def _increase(samples: Sequence[tuple[float, float]], range_s: float) -> float | None:
    if (rate := _rate(samples, range_s)) is None:
        return None
    return rate * range_s


def _rate(samples: Sequence[tuple[float, float]], _: float) -> float | None:
    if len(samples) < 2:
        return None
    values = [value for _, value in samples]
    grown = sum(after if after < before else after - before for before, after in pairwise(values))
    return grown / (samples[-1][0] - samples[0][0])


def _minimum(samples: Sequence[tuple[float, float]], _: float) -> float | None:
    return min(value for _, value in samples)


_OVER_TIME: Final[Mapping[str, Callable[[Sequence[tuple[float, float]], float], float | None]]] = {
    "rate": _rate,
    "increase": _increase,
    "min_over_time": _minimum,
}


def _quantiles(part: float, buckets: Vector) -> Vector:
    """Return the upper bound of the bucket containing the quantile, without interpolation."""
    groups: dict[Labels, list[tuple[float, float]]] = defaultdict(list)
    for labels, value in buckets.items():
        groups[frozenset(each for each in labels if each[0] != "le")].append((float(dict(labels)["le"]), value))
    found: Vector = {}
    for labels, counts in groups.items():
        total = max(count for _, count in counts)
        found[labels] = min(bound for bound, count in counts if count >= part * total) if total else math.nan
    return found


def _drop_name(labels: Labels) -> Labels:
    return frozenset(each for each in labels if each[0] != "__name__")
