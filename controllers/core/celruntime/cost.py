"""Checked expressions as values: the part of CEL's abstract syntax that the cost of an expression depends on.

Reads the serialized form (cel.expr.CheckedExpr) through a descriptor of its own, which names the fields that are read and
skips all others; whoever writes it back keeps them. Decides nothing.

What an expression can cost at most, estimated from its syntax and the sizes of what it reads.

Steps stand for nanoseconds on a slow machine, rounded up; they are counted, never measured, so that the same expression is
always admitted or always refused. Never evaluates anything.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from google.protobuf import (  # type: ignore[import-untyped] # no stubs are installed for protobuf
    descriptor_pb2,
    descriptor_pool,
    message_factory,
)

from controllers.core.celruntime.shape import (
    SCALAR_BOUND,
    VALUE_OVERHEAD_BYTES,
    SizeBound,
    concat_bound,
    text_bound,
    union_bound,
)
from controllers.core.pattern import Pattern, PatternError


@dataclass(frozen=True, slots=True)
class Literal:
    """A constant; `text` is None unless it is a string."""

    text: str | None


@dataclass(frozen=True, slots=True)
class Ident:
    """A variable."""

    name: str


@dataclass(frozen=True, slots=True)
class Select:
    """A field of a value, or with `presence` whether it is there."""

    operand: Node
    field: str
    test_only: bool


@dataclass(frozen=True, slots=True)
class Call:
    """A function or operator; the target of a member call is its first argument."""

    function: str
    arguments: tuple[Node, ...]


@dataclass(frozen=True, slots=True)
class CollectionLiteral:
    """A list or map literal; the entries of a map are its keys and values."""

    elements: tuple[Node, ...]
    message: str


@dataclass(frozen=True, slots=True)
class Comprehension:
    """A comprehension, which is what every macro over a list or a map becomes."""

    variables: tuple[str, ...]
    source: Node
    accumulator: str
    initial: Node
    condition: Node
    step: Node
    result: Node


Node = Literal | Ident | Select | Call | CollectionLiteral | Comprehension


def parse_checked(serialized: bytes) -> Node:
    """Return the syntax of a serialized checked expression (google.protobuf.Any holding a cel.expr.CheckedExpr)."""
    envelope = _Envelope.FromString(serialized)
    return _parse_node(_Checked.FromString(envelope.value).expr)


def rename_calls(serialized: bytes, names: Mapping[str, str]) -> bytes:
    """Return a serialized expression in which functions are called by other names."""
    envelope = _Envelope.FromString(serialized)
    checked = _Checked.FromString(envelope.value)
    for message in _walk(checked):
        if message.DESCRIPTOR is _Call:
            message.function = names.get(message.function, message.function)
    envelope.value = checked.SerializeToString()
    renamed: bytes = envelope.SerializeToString()
    return renamed


def find_names(serialized: bytes) -> set[str]:
    """Return the variables and fields that a serialized expression refers to."""
    messages = _walk(_Checked.FromString(_Envelope.FromString(serialized).value))
    return {item.ident_expr.name or item.select_expr.field for item in messages if item.DESCRIPTOR.name == "Expr"} - {
        ""
    }


def _walk(message: Any) -> Iterator[Any]:
    yield message
    for field, value in message.ListFields():
        if field.message_type is not None:
            for item in value if field.is_repeated else (value,):
                yield from _walk(item)


def _parse_node(expr: Any) -> Node:
    match expr.WhichOneof("kind"):
        case "const_expr":
            constant = expr.const_expr
            return Literal(constant.string_value if constant.HasField("string_value") else None)
        case "ident_expr":
            return Ident(expr.ident_expr.name)
        case "select_expr":
            select = expr.select_expr
            return Select(_parse_node(select.operand), select.field, select.test_only)
        case "call_expr":
            call = expr.call_expr
            target = (_parse_node(call.target),) if call.HasField("target") else ()
            return Call(call.function, target + tuple(_parse_node(item) for item in call.args))
        case "list_expr":
            return CollectionLiteral(tuple(_parse_node(item) for item in expr.list_expr.elements), "")
        case "struct_expr":
            return CollectionLiteral(tuple(_parse_entries(expr.struct_expr.entries)), expr.struct_expr.message_name)
        case "comprehension_expr":
            return _parse_comprehension(expr.comprehension_expr)
        case kind:
            raise ValueError(f"an expression of kind {kind} is not known")


def _parse_entries(entries: Any) -> list[Node]:
    nodes = []
    for entry in entries:
        if entry.HasField("map_key"):
            nodes.append(_parse_node(entry.map_key))
        nodes.append(_parse_node(entry.value))
    return nodes


def _parse_comprehension(loop: Any) -> Comprehension:
    return Comprehension(
        variables=tuple(name for name in (loop.iter_var, loop.iter_var2) if name),
        source=_parse_node(loop.iter_range),
        accumulator=loop.accu_var,
        initial=_parse_node(loop.accu_init),
        condition=_parse_node(loop.loop_condition),
        step=_parse_node(loop.loop_step),
        result=_parse_node(loop.result),
    )


_PACKAGE: Final = "checked"
_MESSAGES: Final[dict[str, tuple[tuple[str, int, str], ...]]] = {
    "Envelope": (("value", 2, "bytes"),),
    "Checked": (("expr", 4, "Expr"),),
    "Expr": (
        ("const_expr", 3, "Constant"),
        ("ident_expr", 4, "Ident"),
        ("select_expr", 5, "Select"),
        ("call_expr", 6, "Call"),
        ("list_expr", 7, "List"),
        ("struct_expr", 8, "Struct"),
        ("comprehension_expr", 9, "Loop"),
    ),
    "Constant": (("string_value", 6, "string"),),
    "Ident": (("name", 1, "string"),),
    "Select": (("operand", 1, "Expr"), ("field", 2, "string"), ("test_only", 3, "bool")),
    "Call": (("target", 1, "Expr"), ("function", 2, "string"), ("args", 3, "Expr*")),
    "List": (("elements", 1, "Expr*"),),
    "Struct": (("message_name", 1, "string"), ("entries", 2, "Entry*")),
    "Entry": (("map_key", 3, "Expr"), ("value", 4, "Expr")),
    "Loop": (
        ("iter_var", 1, "string"),
        ("iter_range", 2, "Expr"),
        ("accu_var", 3, "string"),
        ("accu_init", 4, "Expr"),
        ("loop_condition", 5, "Expr"),
        ("loop_step", 6, "Expr"),
        ("result", 7, "Expr"),
        ("iter_var2", 8, "string"),
    ),
}


def _message_classes() -> tuple[Any, Any, Any]:
    file: Any = descriptor_pb2.FileDescriptorProto(name="checked.proto", package=_PACKAGE, syntax="proto2")
    for name, fields in _MESSAGES.items():
        message = file.message_type.add(name=name)
        if name == "Expr":
            message.oneof_decl.add(name="kind")
        for field_name, number, kind in fields:
            _add_field(message, field_name, number, kind)
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(file.SerializeToString())
    envelope, checked, call = (
        pool.FindMessageTypeByName(f"{_PACKAGE}.{name}") for name in ("Envelope", "Checked", "Call")
    )
    return message_factory.GetMessageClass(envelope), message_factory.GetMessageClass(checked), call


def _add_field(message: Any, name: str, number: int, kind: str) -> None:
    types: Any = descriptor_pb2.FieldDescriptorProto
    field = message.field.add(name=name, number=number, label=types.LABEL_OPTIONAL)
    if kind.endswith("*"):
        field.label = types.LABEL_REPEATED
    element = kind.rstrip("*")
    if element in _MESSAGES:
        field.type, field.type_name = types.TYPE_MESSAGE, f".{_PACKAGE}.{element}"
    else:
        field.type = getattr(types, f"TYPE_{element.upper()}")
    if message.name == "Expr":
        field.oneof_index = 0


_Envelope, _Checked, _Call = _message_classes()


MAX_COST: Final = 250_000_000
MAX_ITERATIONS: Final = 10_000
"""Iterations after which the engine itself gives an evaluation up."""

MAX_VISITS: Final = 5_000
"""Nodes that one estimate looks at, repeated ones counted again."""

_NODE_COST: Final = 150
_PYTHON_CALL_COST: Final = 3_000
_NUMBER_OCTETS: Final = 32
_PATTERN_COST: Final = 5_000
_INSTRUCTION_COST: Final = 400


class CostError(ValueError):
    """An expression whose cost has no acceptable bound; the text says why."""


@dataclass(frozen=True, slots=True)
class CostEstimate:
    """Steps of an evaluation, and how large its result may be."""

    steps: int
    result: SizeBound


Scope = Mapping[str, SizeBound]
CostFunc = Callable[[list[SizeBound]], CostEstimate]


def estimate_cost(node: Node, scope: Scope) -> CostEstimate:
    """Return what evaluating a checked expression costs at most; `scope` bounds its variables. Raises CostError."""
    result = _Estimator().visit(node, scope)
    input_cost = sum(value.weight for value in scope.values()) * 2
    return CostEstimate(result.steps + input_cost, result.result)


class _Estimator:
    """One walk over an expression; what a loop repeats is walked several times, so the walk is bounded as well."""

    def __init__(self) -> None:
        self._remaining = MAX_VISITS

    def visit(self, node: Node, scope: Scope) -> CostEstimate:
        self._remaining -= 1
        if self._remaining < 0:
            raise CostError("its loops are nested too deeply to estimate what they cost")
        match node:
            case Literal():
                return CostEstimate(
                    _NODE_COST, SCALAR_BOUND if node.text is None else text_bound(len(node.text.encode()))
                )
            case Ident():
                return CostEstimate(_NODE_COST, scope.get(node.name, SCALAR_BOUND))
            case Select():
                operand = self.visit(node.operand, scope)
                return CostEstimate(
                    operand.steps + _NODE_COST, SCALAR_BOUND if node.test_only else operand.result.select(node.field)
                )
            case CollectionLiteral():
                return self._visit_literal_collection(node, scope)
            case Call():
                return self._visit_matches(node, scope) if node.function == "matches" else self._visit_call(node, scope)
            case Comprehension():
                return self._visit_comprehension(node, scope)

    def _visit_literal_collection(self, node: CollectionLiteral, scope: Scope) -> CostEstimate:
        if node.message:
            raise CostError(f"it makes a message of type {node.message}; write a map")
        parts = [self.visit(item, scope) for item in node.elements]
        element = None
        for part in parts:
            element = part.result if element is None else union_bound(element, part.result)
        weight = VALUE_OVERHEAD_BYTES + sum(part.result.weight for part in parts)
        return CostEstimate(_NODE_COST + sum(part.steps for part in parts), SizeBound(0, len(parts), weight, element))

    def _visit_call(self, node: Call, scope: Scope) -> CostEstimate:
        parts = [self.visit(argument, scope) for argument in node.arguments]
        bounds = [part.result for part in parts]
        if node.function == "_?._":
            cost = CostEstimate(_NODE_COST, bounds[0].select(_string_literal(node.arguments[1]) or ""))
        else:
            cost_func = FUNCTION_COSTS.get(node.function)
            if cost_func is None:
                raise CostError(f"function {node.function} is not available here")
            cost = cost_func(bounds)
        return CostEstimate(_NODE_COST + cost.steps + sum(part.steps for part in parts), cost.result)

    def _visit_matches(self, node: Call, scope: Scope) -> CostEstimate:
        """The engine compiles a pattern at each call and, at worst, keeps every state of it in mind for each octet."""
        text = self.visit(node.arguments[0], scope)
        pattern = _string_literal(node.arguments[1])
        if pattern is None:
            raise CostError("the pattern of matches has to be a text in quotes, not a value")
        try:
            size = Pattern(pattern).size
        except PatternError as error:
            raise CostError(f"the pattern of matches is refused: {error}") from error
        return CostEstimate(
            _NODE_COST + text.steps + _PATTERN_COST + size * (_INSTRUCTION_COST + 2 * text.result.octets), SCALAR_BOUND
        )

    def _visit_comprehension(self, node: Comprehension, scope: Scope) -> CostEstimate:
        source, initial = self.visit(node.source, scope), self.visit(node.initial, scope)
        iterations = _Iterations.from_loop(node, source.result)
        accumulator = self._accumulator_bound(node, scope, initial.result, iterations)
        steps = []
        for values in (iterations.empty, iterations.full):
            inner = {**scope, **values, node.accumulator: accumulator}
            steps.append(self.visit(node.condition, inner).steps + self.visit(node.step, inner).steps)
        result = self.visit(node.result, {**scope, node.accumulator: accumulator})
        cost = iterations.total(steps[0], steps[1])
        return CostEstimate(_NODE_COST + source.steps + initial.steps + cost + result.steps, result.result)

    def _accumulator_bound(
        self, node: Comprehension, scope: Scope, initial: SizeBound, iterations: _Iterations
    ) -> SizeBound:
        """Return the bound of the accumulator after all rounds.

        It grows by the same in each, since macros only append to a list, count, or keep a truth value.
        """
        if not initial.items and not isinstance(node.initial, CollectionLiteral):
            return initial
        minimum = self.visit(node.step, {**scope, **iterations.empty, node.accumulator: initial}).result
        maximum = self.visit(node.step, {**scope, **iterations.full, node.accumulator: initial}).result
        return SizeBound(
            initial.octets,
            initial.items + iterations.total(minimum.items - initial.items, maximum.items - initial.items),
            initial.weight + iterations.total(minimum.weight - initial.weight, maximum.weight - initial.weight),
            maximum.element,
            maximum.fields,
            maximum.is_map,
        )


@dataclass(frozen=True, slots=True)
class _Iterations:
    """The rounds of a loop: how many, how many of them with a value as large as one may be, and the variables in both cases."""

    count: int
    full_count: int
    empty: Scope
    full: Scope

    @classmethod
    def from_loop(cls, node: Comprehension, source: SizeBound) -> _Iterations:
        visited, count = source.loop_variable, min(source.items, MAX_ITERATIONS)
        grain = visited.min_full_bytes
        return cls(
            count,
            min(count, source.weight // grain + 1) if grain else count,
            dict.fromkeys(node.variables, visited.as_empty()),
            dict.fromkeys(node.variables, visited),
        )

    def total(self, minimum: int, maximum: int) -> int:
        """Bound a sum over all rounds, of a quantity between `least` and `most` that is convex in the size of the value."""
        return self.count * max(minimum, 0) + self.full_count * max(maximum - minimum, 0)


def _string_literal(node: Node) -> str | None:
    return node.text if isinstance(node, Literal) else None


def _scalar_cost(bounds: list[SizeBound]) -> CostEstimate:
    return CostEstimate(0, SCALAR_BOUND)


def _scan_cost(factor: int) -> CostFunc:
    """A function that reads its texts once and answers with a number or a truth value."""
    return lambda bounds: CostEstimate(factor * sum(bound.octets for bound in bounds), SCALAR_BOUND)


def _transform_cost(factor: int) -> CostFunc:
    """A function that reads its target and gives back no more than it."""
    return lambda bounds: CostEstimate(factor * bounds[0].octets, bounds[0])


def _passthrough_cost(bounds: list[SizeBound]) -> CostEstimate:
    """A function that gives back one of its arguments."""
    result = bounds[0] if bounds else SCALAR_BOUND
    for item in bounds[1:]:
        result = union_bound(result, item)
    return CostEstimate(0, result)


def _conditional_cost(bounds: list[SizeBound]) -> CostEstimate:
    return CostEstimate(0, union_bound(bounds[1], bounds[2]))


def _comparison_cost(bounds: list[SizeBound]) -> CostEstimate:
    return CostEstimate(4 * min(bound.weight for bound in bounds), SCALAR_BOUND)


def _membership_cost(bounds: list[SizeBound]) -> CostEstimate:
    return CostEstimate(4 * bounds[1].weight + 60 * bounds[1].items, SCALAR_BOUND)


def _concat_cost(bounds: list[SizeBound]) -> CostEstimate:
    result = concat_bound(bounds[0], bounds[1])
    return CostEstimate(result.octets + 60 * result.items, result)


def _index_cost(bounds: list[SizeBound]) -> CostEstimate:
    return CostEstimate(0, bounds[0].item)


def _search_cost(bounds: list[SizeBound]) -> CostEstimate:
    return CostEstimate(bounds[0].octets * (8 + bounds[1].octets // 8), SCALAR_BOUND)


def _split_cost(bounds: list[SizeBound]) -> CostEstimate:
    octets = bounds[0].octets
    return CostEstimate(
        100 * octets, SizeBound(0, octets + 1, VALUE_OVERHEAD_BYTES * (octets + 2) + octets, text_bound(octets))
    )


def _join_cost(bounds: list[SizeBound]) -> CostEstimate:
    separator = bounds[1].octets if len(bounds) > 1 else 0
    octets = bounds[0].weight + bounds[0].items * separator
    return CostEstimate(octets + 60 * bounds[0].items, text_bound(octets))


def _replace_cost(bounds: list[SizeBound]) -> CostEstimate:
    octets = bounds[0].octets + (bounds[0].octets + 1) * bounds[2].octets
    return CostEstimate(octets + 60 * bounds[0].octets, text_bound(octets))


def _to_string_cost(bounds: list[SizeBound]) -> CostEstimate:
    return CostEstimate(bounds[0].octets, text_bound(max(bounds[0].octets, _NUMBER_OCTETS)))


def _python_call_cost(bounds: list[SizeBound]) -> CostEstimate:
    return CostEstimate(_PYTHON_CALL_COST + 20 * bounds[0].octets, SCALAR_BOUND)


FUNCTION_COSTS: Final[Mapping[str, CostFunc]] = {
    **dict.fromkeys(("_&&_", "_||_", "!_", "@not_strictly_false", "_-_", "_*_", "_/_", "_%_", "-_"), _scalar_cost),
    **dict.fromkeys(("int", "uint", "double", "bool", "duration", "timestamp"), _scan_cost(4)),
    **dict.fromkeys(("_==_", "_!=_", "_<_", "_<=_", "_>_", "_>=_"), _comparison_cost),
    **dict.fromkeys(("startsWith", "endsWith", "size"), _scan_cost(4)),
    **dict.fromkeys(("lowerAscii", "upperAscii", "trim", "reverse", "substring", "charAt"), _transform_cost(8)),
    **dict.fromkeys(("contains", "indexOf", "lastIndexOf"), _search_cost),
    **dict.fromkeys(
        ("dyn", "type", "value", "or", "orValue", "optional.of", "optional.none", "optional.ofNonZeroValue"),
        _passthrough_cost,
    ),
    **dict.fromkeys(("isIP", "isIPv4", "isIPv6", "isDNSName"), _python_call_cost),
    **dict.fromkeys(("_[_]", "_[?_]"), _index_cost),
    "hasValue": _scalar_cost,
    "_?_:_": _conditional_cost,
    "@in": _membership_cost,
    "_+_": _concat_cost,
    "split": _split_cost,
    "join": _join_cost,
    "replace": _replace_cost,
    "string": _to_string_cost,
}
