"""`fieldPath` of rules: a simple JSON path of members below the rule's position.

Owns its syntax, its check against the schema and its spelling in faults.

Rules compiled with the schema.

Owns one tree beside the schema's, with programs where there are rules. Evaluation is in `evaluate`.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from standalone.schema.cel import analysis
from standalone.schema.cel.analysis import FieldUsage
from standalone.schema.cel.descriptors import DescriptorBuilder, get_declared_type, get_value_type, is_exposed
from standalone.schema.cel.engine import (
    CompileError,
    Environment,
    Program,
    ResultType,
    ResultTypeError,
    list_type,
    map_type,
    message_type,
    simple_type,
)
from standalone.schema.errors import FieldError, FieldErrorType, SchemaError, invalid
from standalone.schema.node import SchemaNode, ValidationRule

_STEP: Final = re.compile(r"\.(?P<name>[^.\[\]']+)|\['(?P<quoted>(?:\\.|[^'\\])*)'\]")
_ESCAPE: Final = re.compile(r"\\(.)")
_ESCAPED_CHARACTERS: Final = {
    "a": "\a",
    "b": "\b",
    "f": "\f",
    "n": "\n",
    "r": "\r",
    "t": "\t",
    "v": "\v",
    "'": "'",
    "\\": "\\",
}


def parse_field_path(path: str) -> list[str]:
    """Return the member names of a path; raise ValueError when it is not one."""
    steps = []
    position = 0
    while position < len(path):
        match = _STEP.match(path, position)
        if match is None:
            raise ValueError(f"expected [ or . but got: {path[position:]}")
        name = match["name"]
        steps.append(_unescape(match["quoted"]) if name is None else name)
        position = match.end()
    return steps


def _unescape(text: str) -> str:
    def character(match: re.Match[str]) -> str:
        if match[1] not in _ESCAPED_CHARACTERS:
            raise ValueError(f"invalid escape char {match[0]}")
        return _ESCAPED_CHARACTERS[match[1]]

    return _ESCAPE.sub(character, text)


def is_valid_field_path(path: str, node: SchemaNode) -> bool:
    """Return whether a path is well formed and names members the schema knows."""
    try:
        steps = parse_field_path(path)
    except ValueError:
        return False
    current: SchemaNode | None = node
    for name in steps:
        current = None if current is None else current.properties.get(name, current.additional)
        if current is None:
            return False
    return True


def format_field_path(path: str) -> str:
    """Return a path without its leading dot, as faults append it; empty for none."""
    return ".".join(parse_field_path(path)) if path.strip() else ""


_NAMES: Final = {"dynamic": "dyn", "integer": "int", "number": "double", "boolean": "bool"}
OLD_VALUE: Final = "oldSelf__value"
OLD_KNOWN: Final = "oldSelf__known"
_OPTIONAL_OLD: Final = "cel.bind(oldSelf, {known} ? optional.of({value}) : optional.none(), ({rule}))"


@dataclass(frozen=True, slots=True, eq=False)
class CompiledRule:
    """A rule with its programs and what of `self` and `oldSelf` they can reach (None: nothing)."""

    rule: ValidationRule
    program: Program
    message: Program | None
    self_uses: FieldUsage | None
    old_uses: FieldUsage | None
    unchanged_paths: list[tuple[str, ...]] | None
    """Not None for rules that only compare members with their old values."""
    field_path: str
    """The path that faults point at, relative to the rule's own position; empty for the position itself."""

    @property
    def is_transition(self) -> bool:
        return self.old_uses is not None

    @property
    def optional_old_self(self) -> bool:
        return bool(self.rule.optional_old_self)


@dataclass(frozen=True, slots=True, eq=False)
class RuleNode:
    """Rules at one position and below it."""

    node: SchemaNode
    is_resource: bool
    rules: tuple[CompiledRule, ...] = ()
    properties: Mapping[str, RuleNode] = field(default_factory=dict)
    additional: RuleNode | None = None
    items: RuleNode | None = None
    max_inline_bytes: int = analysis.UNLIMITED_BYTES
    """The size of the largest objects over which every expression here and below is over before it matters."""
    has_transition_rules: bool = False
    """Whether there is a rule on `oldSelf` here or below: such rules speak even where nothing changed."""

    @property
    def is_expensive(self) -> bool:
        """Whether there are objects over which an expression here or below is not quick."""
        return self.max_inline_bytes < analysis.UNLIMITED_BYTES


def compile_rules(root: SchemaNode, path: str, *, is_resource: bool = True) -> RuleNode | None:
    """Return the rules of a schema, None when there are none; `path` is the schema's own.

    Raises SchemaError with one fault for each expression that does not compile.
    """
    compiler = _Compiler()
    compiler.declare(root, is_resource=is_resource)
    tree = compiler.compile(root, path, is_resource=is_resource)
    if compiler.errors:
        raise SchemaError(compiler.errors)
    return tree


class _Compiler:
    def __init__(self) -> None:
        self.errors: list[FieldError] = []
        self._declarations = DescriptorBuilder()
        self._pool: Any = None
        self._runtime_environment = Environment(
            {
                name: simple_type("dyn" if name != OLD_KNOWN else "bool")
                for name in ("self", "oldSelf", OLD_VALUE, OLD_KNOWN)
            }
        )

    def declare(self, root: SchemaNode, *, is_resource: bool) -> None:
        """Declare every type before the first pool is made: types are shared by all rules of a schema."""
        self._declare_objects(root, is_resource=is_resource)
        self._pool = self._declarations.build_pool()

    def _declare_objects(self, node: SchemaNode, *, is_resource: bool) -> None:
        if get_value_type(node) == "object" and is_exposed(node):
            self._declarations.declare_message(node, is_resource=is_resource)
        for child in (*node.properties.values(), node.additional, node.items):
            if child is not None:
                self._declare_objects(child, is_resource=child.embedded)

    def compile(self, node: SchemaNode, path: str, *, is_resource: bool) -> RuleNode | None:
        if not (node.rules or node.has_nested_rules):
            return None
        rules = self._compile_node_rules(node, path, is_resource=is_resource)
        properties = {}
        for name, child in node.properties.items():
            if (
                child_node := self.compile(child, f"{path}.properties[{name}]", is_resource=child.embedded)
            ) is not None:
                properties[name] = child_node
        additional = self._compile_child(node.additional, f"{path}.additionalProperties")
        items = self._compile_child(node.items, f"{path}.items")
        children = [*properties.values(), *(child for child in (additional, items) if child is not None)]
        transitions = any(rule.is_transition for rule in rules) or any(child.has_transition_rules for child in children)
        max_inline_bytes = min(
            (
                *(
                    analysis.estimate_inline_limit(text)
                    for item in node.rules
                    for text in (item.rule, item.message_expression)
                ),
                *(child.max_inline_bytes for child in children),
            ),
            default=analysis.UNLIMITED_BYTES,
        )
        return RuleNode(node, is_resource, rules, properties, additional, items, max_inline_bytes, transitions)

    def _compile_child(self, node: SchemaNode | None, path: str) -> RuleNode | None:
        return None if node is None else self.compile(node, path, is_resource=node.embedded)

    def _compile_node_rules(self, node: SchemaNode, path: str, *, is_resource: bool) -> tuple[CompiledRule, ...]:
        if not node.rules:
            return ()
        if not is_exposed(node):
            detail = "failed to convert to declType for CEL validation rules"
            self.errors.append(FieldError(FieldErrorType.INTERNAL, f"{path}.x-kubernetes-validations", "", detail))
            return ()
        self_type = self._type_of(node, is_resource=is_resource)
        typed = Environment({"self": self_type, "oldSelf": self_type}, self._pool)
        optional = Environment({"self": self_type, OLD_VALUE: self_type, OLD_KNOWN: simple_type("bool")}, self._pool)
        compiled = []
        for index, rule in enumerate(node.rules):
            environment = optional if rule.optional_old_self else typed
            current_path = f"{path}.x-kubernetes-validations[{index}]"
            if not is_valid_field_path(rule.field_path, node):
                self.errors.append(invalid(f"{current_path}.fieldPath", rule.field_path, "must be a valid path"))
                continue
            compiled_rule = self._compile_rule(rule, environment, current_path)
            if compiled_rule is not None:
                compiled.append(compiled_rule)
        return tuple(compiled)

    def _compile_rule(self, rule: ValidationRule, typed: Environment, path: str) -> CompiledRule | None:
        expressions = [text for text in (rule.rule, rule.message_expression) if text.strip()]
        uses_old = analysis.analyze_usage([rule.rule], "oldSelf") is not None
        program = self._compile_expression(rule, rule.rule, typed, ResultType.BOOL, f"{path}.rule")
        message = None
        if rule.message_expression.strip():
            message = self._compile_expression(
                rule, rule.message_expression, typed, ResultType.STRING, f"{path}.messageExpression"
            )
        if program is None:
            return None
        if rule.optional_old_self is not None and not uses_old:
            detail = "may not be set if oldSelf is not used in rule"
            self.errors.append(invalid(f"{path}.optionalOldSelf", rule.optional_old_self, detail))
        return CompiledRule(
            rule=rule,
            program=program,
            message=message,
            self_uses=analysis.analyze_usage(expressions, "self"),
            old_uses=analysis.analyze_usage(expressions, "oldSelf") if uses_old else None,
            unchanged_paths=None if rule.optional_old_self else analysis.find_immutable_paths(rule.rule),
            field_path=format_field_path(rule.field_path),
        )

    def _compile_expression(
        self, rule: ValidationRule, expression: str, typed: Environment, result: ResultType, path: str
    ) -> Program | None:
        """Check the expression with static types, then compile it for plain values, which is what it runs on."""
        text = analysis.rewrite_calls(expression)
        if rule.optional_old_self:
            text = _OPTIONAL_OLD.format(known=OLD_KNOWN, value=OLD_VALUE, rule=text)
        try:
            typed.compile(text, result)
            return self._runtime_environment.compile(text)
        except CompileError as error:
            self.errors.append(invalid(path, expression, _format_compile_error(error, result)))
            return None

    def _type_of(self, node: SchemaNode, *, is_resource: bool) -> Any:
        """Return the static type of `self` at a node; rules are not asked about null, so it is never nullable."""
        form = get_value_type(node)
        if form == "object":
            return message_type(self._declarations.declare_message(node, is_resource=is_resource))
        if form == "array" and node.items is not None:
            return list_type(self._element_type(node.items))
        if form == "map" and node.additional is not None:
            return map_type(self._element_type(node.additional))
        return simple_type(_NAMES.get(form, form))

    def _element_type(self, node: SchemaNode) -> Any:
        return (
            simple_type("dyn")
            if get_declared_type(node) == "dynamic"
            else self._type_of(node, is_resource=node.embedded)
        )


def _format_compile_error(error: CompileError, expected: ResultType) -> str:
    subject = "cel expression" if expected is ResultType.BOOL else "messageExpression"
    if isinstance(error, ResultTypeError):
        return f"{subject} {error}"
    return f"compilation failed: {error}" if expected is ResultType.BOOL else f"{subject} compilation failed: {error}"
