"""Find out which labels a PromQL expression reads and returns.

Prometheus accepts a label that no series has, and the alert or panel then silently stays empty.
"""

from collections.abc import Callable

import promql_parser as ast

type LabelsOf = Callable[[str], set[str]]
"""Returns the label names of a metric."""


class UnknownLabelError(Exception):
    """An expression matches or groups by a label that its input lacks."""


def result_labels(expression: str, labels_of: LabelsOf) -> set[str]:
    """Return the names of the labels that every series of the result has. Raises UnknownLabelError."""
    return _labels(ast.parse(expression), labels_of)


def _labels(node: ast.Expr, labels_of: LabelsOf) -> set[str]:
    match node:
        case ast.NumberLiteral():
            return set()
        case ast.VectorSelector(name=str(name)):
            _require({each.name for each in node.matchers.matchers}, labels_of(name), node)
            return labels_of(name)
        case ast.MatrixSelector():
            return _labels(node.vector_selector, labels_of)
        case ast.ParenExpr():
            return _labels(node.expr, labels_of)
        case ast.AggregateExpr():
            return _aggregation_labels(node, labels_of)
        case ast.Call():
            return _call_labels(node, labels_of)
        case ast.BinaryExpr():
            return _operation_labels(node, labels_of)
    raise NotImplementedError(str(node))


def _aggregation_labels(node: ast.AggregateExpr, labels_of: LabelsOf) -> set[str]:
    available = _labels(node.expr, labels_of)
    named = set(node.modifier.labels) if node.modifier else set()
    _require(named, available, node)
    if str(node.op) == "topk":
        return available
    if node.modifier and node.modifier.type == ast.AggModifierType.Without:
        return available - named
    return named


def _call_labels(node: ast.Call, labels_of: LabelsOf) -> set[str]:
    if node.func.name in ("label_join", "label_replace"):
        return _labels(node.args[0], labels_of) | {node.args[1].val}
    argument = node.args[-1]
    available = _labels(argument, labels_of)
    if node.func.name == "absent":
        return {each.name for each in argument.matchers.matchers if each.op == ast.MatchOp.Equal}
    if node.func.name == "histogram_quantile":
        return available - {"le"}
    return available


def _operation_labels(node: ast.BinaryExpr, labels_of: LabelsOf) -> set[str]:
    left, right = _labels(node.lhs, labels_of), _labels(node.rhs, labels_of)
    if node.modifier and node.modifier.matching:
        _require(set(node.modifier.matching.labels), left & right, node)
    if str(node.op) == "or":
        return left & right
    return right if isinstance(node.lhs, ast.NumberLiteral) else left


def _require(used: set[str], available: set[str], node: ast.Expr) -> None:
    if unknown := used - available:
        raise UnknownLabelError(f"{node} uses {sorted(unknown)}, but its input has only {sorted(available)}")
