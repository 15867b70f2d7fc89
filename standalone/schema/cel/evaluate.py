"""JSON values as the engine takes them.

Owns escaping of names, conversion of formatted strings and numbers, and the projection to what a rule can reach.

Evaluates compiled rules over an object.

Owns the walk, which rules need not be asked, and the faults of rules that do not hold. Bounded in time: evaluation
holds the interpreter.
"""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from time import monotonic
from typing import Any, Final

from standalone.schema.cel.analysis import ALL_FIELDS, FieldUsage
from standalone.schema.cel.compiler import OLD_KNOWN, OLD_VALUE, CompiledRule, RuleNode
from standalone.schema.cel.descriptors import (
    RESOURCE_PROPERTIES,
    duration,
    escape_identifier,
    get_value_type,
    is_exposed,
    timestamp,
)
from standalone.schema.cel.engine import BudgetExceededError, EvaluationError, Program
from standalone.schema.equality import json_equal
from standalone.schema.errors import FieldError, FieldErrorType, FieldPath, Omitted, format_path_with_keys, invalid
from standalone.schema.node import ABSENT, ListType, SchemaNode, correlate_items, correlate_property, map_key

_DURATION_PART: Final = re.compile(r"([0-9]+(?:\.[0-9]*)?|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h)")
_NANOSECONDS: Final = {
    "ns": 1,
    "us": 10**3,
    "µs": 10**3,
    "μs": 10**3,
    "ms": 10**6,
    "s": 10**9,
    "m": 60 * 10**9,
    "h": 3600 * 10**9,
}


def to_cel(
    node: SchemaNode, value: Any, uses: FieldUsage, *, is_resource: bool = False, align_with: Any = ABSENT
) -> Any:
    """Return the value for the engine, with no more than `uses` of it.

    `like` is the new value when an old one is converted: set and map lists, whose order means nothing, are put in the
    order of the new ones, so that the engine's comparison of lists tells what changed.
    """
    if uses.all_fields and align_with is ABSENT and not is_resource and _needs_no_conversion(node):
        return value
    if isinstance(value, dict):
        return _convert_object(node, value, uses, is_resource=is_resource or node.embedded, align_with=align_with)
    if isinstance(value, list):
        return _convert_list(node, value, align_with)
    return _convert_scalar(node, value)


@lru_cache(maxsize=4096)
def _needs_no_conversion(node: SchemaNode) -> bool:
    """Return whether values need no conversion anywhere below the node."""
    cel_type = get_value_type(node)
    if cel_type in ("timestamp", "duration", "bytes", "number", "integer") or node.embedded or not is_exposed(node):
        return False
    members = [*node.properties.values(), *([] if node.additional is None else [node.additional])]
    if any(escape_identifier(name) != name for name in node.properties) or any(child.nullable for child in members):
        return False
    return all(_needs_no_conversion(child) for child in (*members, *([] if node.items is None else [node.items])))


def _convert_object(
    node: SchemaNode, value: dict[str, Any], uses: FieldUsage, *, is_resource: bool, align_with: Any
) -> dict[str, Any]:
    result = {}
    properties = {**node.properties, **RESOURCE_PROPERTIES} if is_resource else node.properties
    counterpart = align_with if isinstance(align_with, dict) else {}
    for name, member in value.items():
        child = properties.get(name, node.additional)
        identifier = name if name not in properties else escape_identifier(name)
        if child is None or identifier is None or member is None or not is_exposed(child):
            continue  # a null member is absent: rules ask with has()
        child_usage = ALL_FIELDS if uses.members is None else uses.members.get(identifier)
        if child_usage is None:
            continue
        if child_usage.presence_only:
            result[identifier] = True
        else:
            result[identifier] = to_cel(child, member, child_usage, align_with=counterpart.get(name, ABSENT))
    return result


def _convert_list(node: SchemaNode, value: list[Any], align_with: Any) -> list[Any]:
    items = node.items
    if items is None:
        return []
    if align_with is ABSENT or not isinstance(align_with, list) or node.list_type is ListType.ATOMIC:
        return [to_cel(items, item, ALL_FIELDS) for item in value]
    positions = {_item_key(node, item): index for index, item in enumerate(align_with)}
    aligned = sorted(value, key=lambda item: positions.get(_item_key(node, item), len(positions)))
    counterparts = [
        align_with[positions[identity]] if (identity := _item_key(node, item)) in positions else ABSENT
        for item in aligned
    ]
    pairs = zip(aligned, counterparts, strict=True)
    return [to_cel(items, item, ALL_FIELDS, align_with=counterpart) for item, counterpart in pairs]


def _item_key(node: SchemaNode, item: Any) -> Any:
    if node.list_type is ListType.MAP:
        return map_key(node, item)
    return None if isinstance(item, dict | list) else (type(item).__name__, item)


def _convert_scalar(node: SchemaNode, value: Any) -> Any:
    if value is None or node.int_or_string:
        return value
    kind = node.types[0] if node.types else ""
    if isinstance(value, str):
        return _convert_formatted(node.format.replace("-", ""), value) if kind == "string" else value
    if kind == "number" and type(value) is int:
        return float(value)
    if kind == "integer" and type(value) is float:
        return int(value)
    return value


def _convert_formatted(name: str, text: str) -> Any:
    """Return formatted strings as what they stand for; text that is not of the format stays text."""
    try:
        if name == "byte":
            return base64.b64decode(text, validate=True)
        if name in ("date", "datetime"):
            return _parse_timestamp(text)
        if name == "duration":
            return _parse_duration(text)
    except (ValueError, binascii.Error):
        return text
    return text


def _parse_timestamp(text: str) -> Any:
    instant = datetime.fromisoformat(text.upper())
    if instant.tzinfo is None:
        instant = instant.replace(tzinfo=UTC)
    since_epoch = instant - datetime(1970, 1, 1, tzinfo=UTC)
    seconds = since_epoch // timedelta(seconds=1)
    return timestamp(seconds, since_epoch.microseconds * 1000)


def _parse_duration(text: str) -> Any:
    unsigned = text.lstrip("+-")
    if unsigned == "0":
        return duration(0, 0)
    parts = _DURATION_PART.findall(unsigned)
    if "".join(number + unit for number, unit in parts) != unsigned or not parts:
        raise ValueError(f"no duration: {text}")
    total = sum(int(float(number) * _NANOSECONDS[unit]) for number, unit in parts)
    seconds, nanos = divmod(total, 10**9)
    sign = -1 if text.startswith("-") else 1
    return duration(sign * seconds, sign * nanos)


BUDGET_S: Final = 2.0
_MAX_MESSAGE_BYTES: Final = 5 * 1024
_REASONS: Final[Mapping[str, FieldErrorType]] = {kind.value: kind for kind in FieldErrorType}
OUT_OF_BUDGET: Final = "validation failed due to running out of cost budget, no further validation rules will be run"


def evaluate_rules(tree: RuleNode, obj: dict[str, Any], old: Any) -> list[FieldError]:
    """Return a fault for each rule that does not hold; `old` is the object before the update, or ABSENT.

    A rule that does not look at `oldSelf` is asked only where something changed.
    """
    evaluation = _RuleEvaluator()
    with suppress(_EvaluationAbortedError):
        evaluation.visit(tree, obj, old, None, unchanged=False)
    return evaluation.errors


class _EvaluationAbortedError(Exception):
    """The budget is spent; the fault that says so is recorded."""


class _RuleEvaluator:
    def __init__(self) -> None:
        self.errors: list[FieldError] = []
        self._deadline_s = monotonic() + BUDGET_S

    def visit(self, tree: RuleNode, value: Any, old: Any, path: FieldPath | None, *, unchanged: bool) -> None:
        if value is None:
            return
        unchanged = unchanged or (old is not ABSENT and json_equal(value, old))
        if unchanged and not tree.has_transition_rules:
            return
        if old is None:
            old = ABSENT
        for rule in tree.rules:
            self._evaluate_rule(tree, rule, value, old, path, unchanged=unchanged)
        if isinstance(value, dict):
            self._visit_members(tree, value, old, path, unchanged=unchanged)
        elif isinstance(value, list) and tree.items is not None:
            previous_items = correlate_items(tree.node, value, old)
            for index, item in enumerate(value):
                previous = previous_items[index] if previous_items else ABSENT
                self.visit(tree.items, item, previous, FieldPath(path, index), unchanged=unchanged)

    def _visit_members(
        self, tree: RuleNode, value: dict[str, Any], old: Any, path: FieldPath | None, *, unchanged: bool
    ) -> None:
        if tree.additional is not None:
            for name, member in value.items():
                if name not in tree.node.properties:
                    step = FieldPath(path, name, is_key=True)
                    self.visit(
                        tree.additional, member, correlate_property(old, name, member), step, unchanged=unchanged
                    )
        for name, child_node in tree.properties.items():
            if name in value:
                member = value[name]
                self.visit(
                    child_node,
                    member,
                    correlate_property(old, name, member),
                    FieldPath(path, name),
                    unchanged=unchanged,
                )

    def _evaluate_rule(
        self, tree: RuleNode, rule: CompiledRule, value: Any, old: Any, path: FieldPath | None, *, unchanged: bool
    ) -> None:
        if _can_skip(rule, value, old, unchanged=unchanged):
            return
        if monotonic() > self._deadline_s:
            self._abort(tree, path, OUT_OF_BUDGET)
        data = _build_activation(tree, rule, value, old)
        try:
            result = rule.program.evaluate(data)
        except BudgetExceededError:
            detail = "call cost exceeds limit"
            self._abort(
                tree, path, f"no further validation rules will be run due to {detail} for rule: {_describe_rule(rule)}"
            )
        except EvaluationError as error:
            self.errors.append(_build_evaluation_error(tree, rule, path, str(error)))
            return
        if result is not True:
            self.errors.append(_build_violation(tree, rule, value, path, data))

    def _abort(self, tree: RuleNode, path: FieldPath | None, detail: str) -> None:
        self.errors.append(invalid(format_path_with_keys(path), _type_name(tree), detail))
        raise _EvaluationAbortedError


def _can_skip(rule: CompiledRule, value: Any, old: Any, *, unchanged: bool) -> bool:
    """Return whether a rule need not be asked: its answer is known, or there is nothing to compare with."""
    if not rule.is_transition:
        return unchanged
    if old is ABSENT:
        return not rule.optional_old_self
    return unchanged and rule.unchanged_paths is not None and _all_present(value, rule.unchanged_paths)


def _all_present(value: Any, paths: list[tuple[str, ...]]) -> bool:
    for path in paths:
        member = value
        for name in path:
            if not isinstance(member, dict) or name not in member:
                return False
            member = member[name]
    return True


def _build_activation(tree: RuleNode, rule: CompiledRule, value: Any, old: Any) -> dict[str, Any]:
    data: dict[str, Any] = {}
    if rule.self_uses is not None:
        data["self"] = to_cel(tree.node, value, rule.self_uses, is_resource=tree.is_resource)
    if rule.old_uses is None:
        return data
    previous = None
    if old is not ABSENT:
        previous = to_cel(tree.node, old, rule.old_uses, is_resource=tree.is_resource, align_with=value)
    if rule.optional_old_self:
        return {**data, OLD_KNOWN: old is not ABSENT, OLD_VALUE: previous}
    return {**data, "oldSelf": previous}


def _build_violation(
    tree: RuleNode, rule: CompiledRule, value: Any, path: FieldPath | None, data: Mapping[str, Any]
) -> FieldError:
    detail = _evaluate_message(rule.message, data) if rule.message is not None else None
    if detail is None:
        detail = rule.rule.message.strip() or f"failed rule: {_describe_rule(rule)}"
    kind = _REASONS.get(rule.rule.reason, FieldErrorType.INVALID)
    bad_value = Omitted.OMITTED if isinstance(value, dict | list) else value
    return FieldError(kind, _format_error_path(rule, path), bad_value, detail)


def _format_error_path(rule: CompiledRule, path: FieldPath | None) -> str:
    if not rule.field_path:
        return format_path_with_keys(path)
    return rule.field_path if path is None else f"{format_path_with_keys(path)}.{rule.field_path}"


def _evaluate_message(program: Program, data: Mapping[str, Any]) -> str | None:
    """Return the message, None when the expression fails or yields nothing that can be shown on one line."""
    try:
        text = program.evaluate(data)
    except EvaluationError:
        return None
    stripped = text.strip() if isinstance(text, str) else ""
    is_valid = len(stripped.encode()) <= _MAX_MESSAGE_BYTES and "\n" not in stripped
    return stripped if stripped and is_valid else None


def _build_evaluation_error(tree: RuleNode, rule: CompiledRule, path: FieldPath | None, message: str) -> FieldError:
    detail = f"{message} evaluating rule: {_describe_rule(rule)}"
    if message.startswith("No matching overloads"):
        detail = (
            "'no such overload': call arguments did not match a supported operator, function or macro signature "
            f"for rule: {_describe_rule(rule)}"
        )
    return invalid(format_path_with_keys(path), _type_name(tree), detail)


def _describe_rule(rule: CompiledRule) -> str:
    return rule.rule.message.strip() or rule.rule.rule.strip()


def _type_name(tree: RuleNode) -> str:
    return tree.node.types[0] if len(tree.node.types) == 1 else ""
