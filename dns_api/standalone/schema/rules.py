"""Compile and evaluate `x-kubernetes-validations` with the CEL runtime that Provider contracts also use."""

import re
import sys
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from controllers.core.celruntime.expression import CelFailure, Environment, Expression, ResultType
from controllers.core.celruntime.shape import ANY, Shape, ShapeKind
from dns_api.standalone.schema.equality import json_equal
from dns_api.standalone.schema.errors import (
    UNSUPPORTED,
    FieldError,
    FieldPath,
    Omitted,
    SchemaError,
    format_path_with_keys,
    invalid,
)
from dns_api.standalone.schema.node import ABSENT, SchemaNode, ValidationRule, correlate_items, correlate_property

UNLIMITED_BYTES: Final = sys.maxsize
_MAX_INLINE_BYTES: Final = 1024
_MAX_INLINE_CHARS: Final = 500
_MAX_INLINE_MACROS: Final = 2
_MACRO: Final = re.compile(r"\b(all|exists|exists_one|existsOne|filter|map|optMap|optFlatMap)\b")
_EXPANDING_FUNCTION: Final = re.compile(r"\b(replace|join|format)\b")
_SAME_PRESENCE: Final = re.compile(r"has\(self\.([A-Za-z0-9]+)\) == has\(oldSelf\.\1\)")
_IMMUTABLE: Final = "self == oldSelf"
_ESCAPES: Final = {"__": "__underscores__", ".": "__dot__", "-": "__dash__", "/": "__slash__"}
_STRING: Final = SchemaNode(types=("string",))
_METADATA: Final = SchemaNode(types=("object",), properties={"name": _STRING, "generateName": _STRING})


@dataclass(frozen=True, slots=True)
class CompiledRule:
    """A validation rule. A transition rule reads `oldSelf` and applies only to updates."""

    expression: Expression
    message: str
    is_transition: bool


@dataclass(frozen=True, slots=True, eq=False)
class RuleNode:
    """The rules of a schema node and its descendants."""

    node: SchemaNode
    environment: Environment | None
    rules: tuple[CompiledRule, ...]
    children: Mapping[SchemaNode, RuleNode]
    checks_new: bool
    """Whether a rule in the tree applies to a value that has no old one."""
    checks_unchanged: bool
    """Whether a rule in the tree can fail for a value that equals the old one."""
    max_inline_bytes: int
    """Larger objects are validated in a subprocess, which can be killed after a timeout."""

    @property
    def is_expensive(self) -> bool:
        return self.max_inline_bytes < UNLIMITED_BYTES


def compile_rules(root: SchemaNode, path: str) -> RuleNode:
    """Compile the rules of a resource's root schema.

    Raises:
        SchemaError: A rule is invalid or unsupported.
    """
    implicit = {"apiVersion": _STRING, "kind": _STRING, "metadata": _METADATA}
    errors: list[FieldError] = []
    tree = _compile_node(root, path, errors, replace(root, properties={**root.properties, **implicit}))
    if errors:
        raise SchemaError(errors)
    return tree


def _compile_node(node: SchemaNode, path: str, errors: list[FieldError], self_schema: SchemaNode) -> RuleNode:
    environment, rules = None, []
    if node.rules:
        environment = Environment(dict.fromkeys(("self", "oldSelf"), _to_shape(self_schema)), bounded=False)
        for index, rule in enumerate(node.rules):
            compiled = _compile_rule(node, rule, environment)
            if isinstance(compiled, CelFailure):
                errors.append(invalid(f"{path}.x-kubernetes-validations[{index}].rule", rule.rule, compiled.reason))
            else:
                rules.append(compiled)
    children = {
        child: _compile_node(child, f"{path}.{step}", errors, child)
        for step, child in node.children()
        if child.rules or child.has_nested_rules
    }
    checks_new = any(not rule.is_transition for rule in rules) or any(each.checks_new for each in children.values())
    checks_unchanged = any(map(_checks_unchanged, rules)) or any(each.checks_unchanged for each in children.values())
    limits = [inline_limit(rule.rule) for rule in node.rules] + [child.max_inline_bytes for child in children.values()]
    return RuleNode(
        node, environment, tuple(rules), children, checks_new, checks_unchanged, min(limits, default=UNLIMITED_BYTES)
    )


def _checks_unchanged(rule: CompiledRule) -> bool:
    text = rule.expression.text
    return rule.is_transition and text != _IMMUTABLE and not _SAME_PRESENCE.fullmatch(text)


def _compile_rule(node: SchemaNode, rule: ValidationRule, environment: Environment) -> CompiledRule | CelFailure:
    expression = environment.compile(rule.rule, ResultType.BOOL)
    if isinstance(expression, CelFailure):
        return CelFailure(
            f"compilation failed (the embedded API supports a subset of Kubernetes CEL): {expression.reason}"
        )
    names = expression.referenced_names()
    # Kubernetes compares these lists in any order and reads date-time strings as timestamps. This runtime does neither.
    if "oldSelf" in names and node.has_keyed_lists and not _SAME_PRESENCE.fullmatch(rule.rule):
        return CelFailure(f"oldSelf on a value that contains a set or map list is {UNSUPPORTED}")
    if _reads_timestamp(node, names):
        return CelFailure(f"reading a date-time field is {UNSUPPORTED}")
    return CompiledRule(expression, rule.message.strip() or f"failed rule: {rule.rule.strip()}", "oldSelf" in names)


def _reads_timestamp(node: SchemaNode, names: set[str]) -> bool:
    children = (
        node.items,
        node.additional,
        *(child for name, child in node.properties.items() if _escape(name) in names),
    )
    return node.format == "date-time" or any(child and _reads_timestamp(child, names) for child in children)


def _to_shape(node: SchemaNode) -> Shape:
    if len(node.types) != 1:
        return ANY
    if element := node.items or node.additional:
        return Shape(ShapeKind.LIST if node.items else ShapeKind.MAP, element=_to_shape(element))
    aliases = {_escape(name): name for name in node.properties if name.isascii() and _escape(name).isidentifier()}
    if "namespace" in aliases:  # Kubernetes accepts this reserved word both escaped and unescaped.
        aliases["__namespace__"] = "namespace"
    fields = {identifier: _to_shape(node.properties[name]) for identifier, name in aliases.items()}
    return Shape(ShapeKind(node.types[0]), fields, nullable=node.nullable, aliases=aliases)


def _escape(name: str) -> str:
    return re.sub(r"__|[./-]", lambda match: _ESCAPES[match[0]], name)


def inline_limit(expression: str) -> int:
    """Return the largest object size, in bytes, for which an expression is safe to evaluate in this process."""
    macros = len(_MACRO.findall(expression))
    if macros > _MAX_INLINE_MACROS or _EXPANDING_FUNCTION.search(expression):
        return 0
    if macros or len(expression) > _MAX_INLINE_CHARS:
        return max(0, _MAX_INLINE_BYTES - len(expression))
    return UNLIMITED_BYTES


def evaluate_rules(tree: RuleNode, value: Any, old: Any, path: FieldPath | None = None) -> Iterator[FieldError]:
    """Yield an error for each failed rule. `old` is the stored value, or ABSENT.

    Only transition rules are evaluated on unchanged values (validation ratcheting).
    """
    unchanged = json_equal(value, old)
    if value is None or (unchanged and not tree.checks_unchanged) or (old is ABSENT and not tree.checks_new):
        return
    rules = [rule for rule in tree.rules if not _can_skip(rule, value, old, unchanged=unchanged)]
    yield from _find_failed_rules(rules, tree, value, old, path)
    if isinstance(value, dict):
        yield from _evaluate_properties(tree, value, old, path)
    elif isinstance(value, list):
        yield from _evaluate_items(tree, value, old, path, unchanged=unchanged)


def _evaluate_properties(
    tree: RuleNode, value: dict[str, Any], old: Any, path: FieldPath | None
) -> Iterator[FieldError]:
    node = tree.node
    for name, member in value.items():
        child = node.properties.get(name, node.additional)
        if child is not None and child in tree.children:
            step = FieldPath(path, name, is_key=child is node.additional)
            yield from evaluate_rules(tree.children[child], member, correlate_property(old, name, member), step)


def _evaluate_items(
    tree: RuleNode, value: list[Any], old: Any, path: FieldPath | None, *, unchanged: bool
) -> Iterator[FieldError]:
    node = tree.node
    if node.items is None or node.items not in tree.children:
        return
    previous = correlate_items(node, value, old)
    if unchanged and not previous:
        return  # Items that cannot be matched with their old values would count as new.
    for index, item in enumerate(value):
        old_item = previous[index] if previous else ABSENT
        yield from evaluate_rules(tree.children[node.items], item, old_item, FieldPath(path, index))


def _find_failed_rules(
    rules: list[CompiledRule], tree: RuleNode, value: Any, old: Any, path: FieldPath | None
) -> Iterator[FieldError]:
    if not rules or not tree.environment:
        return
    reads_old = any(rule.is_transition for rule in rules)
    bindings = tree.environment.bind({"self": value, "oldSelf": old if reads_old else None})
    for rule in rules:
        result = bindings if isinstance(bindings, CelFailure) else rule.expression.evaluate(bindings)
        if result is not True:
            detail = f"{rule.message} ({result.reason})" if isinstance(result, CelFailure) else rule.message
            shown = Omitted.OMITTED if isinstance(value, dict | list) else value
            yield invalid(format_path_with_keys(path), shown, detail)


def _can_skip(rule: CompiledRule, value: Any, old: Any, *, unchanged: bool) -> bool:
    if not rule.is_transition:
        return unchanged
    if old is ABSENT or old is None:
        return True
    # Our CRDs use only these two forms. Deciding them here avoids converting a whole ZoneUnit on every update.
    if (match := _SAME_PRESENCE.fullmatch(rule.expression.text)) and isinstance(value, dict) and isinstance(old, dict):
        return (value.get(match[1]) is None) == (old.get(match[1]) is None)
    return unchanged and rule.expression.text == _IMMUTABLE
