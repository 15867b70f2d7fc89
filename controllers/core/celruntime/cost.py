"""Static estimation of the worst-case cost of a CEL expression.

One step is roughly a nanosecond on a slow machine. Steps are computed from the syntax tree and the maximum input
sizes, so the result is deterministic. The tree is read through a partial descriptor of `cel.expr.CheckedExpr`.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from google.protobuf import (  # type: ignore[import-untyped] # no stubs are installed for protobuf
    descriptor_pb2,
    descriptor_pool,
    message_factory,
)

from controllers.api.pattern import Pattern, PatternError
from controllers.core.celruntime.shape import (
    SCALAR_BOUND,
    VALUE_OVERHEAD_BYTES,
    SizeBound,
    concat_bound,
    text_bound,
    union_bound,
)


@dataclass(frozen=True, slots=True)
class Literal:
    """A constant; `text` is None unless it is a string. `octets` is the length of a bytes constant."""

    text: str | None
    octets: int


@dataclass(frozen=True, slots=True)
class Ident:
    """A variable."""

    name: str


@dataclass(frozen=True, slots=True)
class Select:
    """A field selection, or a `has()` test if `test_only` is set."""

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
    """A list, map or message literal. For a map, `elements` contains both keys and values."""

    elements: tuple[Node, ...]
    message: str
    optional_indices: frozenset[int]
    """The elements that are written as `?item` or `?key: value`."""


@dataclass(frozen=True, slots=True)
class Comprehension:
    """A loop, produced by macros such as `all` and `map`."""

    variables: tuple[str, ...]
    source: Node
    accumulator: str
    initial: Node
    condition: Node
    step: Node
    result: Node


type Node = Literal | Ident | Select | Call | CollectionLiteral | Comprehension


def parse_checked(serialized: bytes) -> Node:
    """Parse a serialized `google.protobuf.Any` that contains a `cel.expr.CheckedExpr`."""
    envelope = _Envelope.FromString(serialized)
    return _parse_node(_Checked.FromString(envelope.value).expr)


def rename_calls(serialized: bytes, names: Mapping[str, str]) -> bytes:
    """Rename the functions that a serialized expression calls."""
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


def find_read_paths(node: Node, path: tuple[str, ...] | None = ()) -> Iterator[tuple[str, ...]]:
    """Yield the field paths whose content an expression can read. A `has()` test reads no content."""
    if isinstance(node, Ident) and path is not None:
        yield (node.name, *path)
    elif isinstance(node, Select):
        yield from find_read_paths(node.operand, None if node.test_only or path is None else (node.field, *path))
    for child in _list_operands(node):
        yield from find_read_paths(child)


def find_tested_paths(node: Node, path: tuple[str, ...] = ()) -> Iterator[tuple[str, ...]]:
    """Yield the field paths whose presence an expression tests with `has()`."""
    if isinstance(node, Ident) and path:
        yield (node.name, *path)
    elif isinstance(node, Select):
        yield from find_tested_paths(node.operand, (node.field, *path) if node.test_only or path else ())
    for child in _list_operands(node):
        yield from find_tested_paths(child)


def _list_operands(node: Node) -> tuple[Node, ...]:
    """Return the nodes whose whole values a call, a collection or a loop uses."""
    match node:
        case Call():
            return node.arguments
        case CollectionLiteral():
            return node.elements
        case Comprehension():
            return node.source, node.initial, node.condition, node.step, node.result
        case _:
            return ()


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
            return Literal(
                constant.string_value if constant.HasField("string_value") else None, len(constant.bytes_value)
            )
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
            items = expr.list_expr
            return CollectionLiteral(tuple(map(_parse_node, items.elements)), "", frozenset(items.optional_indices))
        case "struct_expr":
            return _parse_struct(expr.struct_expr)
        case "comprehension_expr":
            return _parse_comprehension(expr.comprehension_expr)
        case kind:
            raise ValueError(f"unsupported expression kind {kind}")


def _parse_struct(struct: Any) -> CollectionLiteral:
    nodes, optional_indices = [], set()
    for entry in struct.entries:
        if entry.HasField("map_key"):
            nodes.append(_parse_node(entry.map_key))
        if entry.optional_entry:
            optional_indices.add(len(nodes))
        nodes.append(_parse_node(entry.value))
    return CollectionLiteral(tuple(nodes), struct.message_name, frozenset(optional_indices))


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
    "Constant": (("string_value", 6, "string"), ("bytes_value", 7, "bytes")),
    "Ident": (("name", 1, "string"),),
    "Select": (("operand", 1, "Expr"), ("field", 2, "string"), ("test_only", 3, "bool")),
    "Call": (("target", 1, "Expr"), ("function", 2, "string"), ("args", 3, "Expr*")),
    "List": (("elements", 1, "Expr*"), ("optional_indices", 2, "int32*")),
    "Struct": (("message_name", 1, "string"), ("entries", 2, "Entry*")),
    "Entry": (("map_key", 3, "Expr"), ("value", 4, "Expr"), ("optional_entry", 5, "bool")),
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
"""The CEL engine aborts an evaluation after this many iterations."""

MAX_VISITS: Final = 5_000
"""Limit on syntax node visits per estimate, including repeated visits."""

_NODE_COST: Final = 150
_PYTHON_CALL_COST: Final = 3_000
_NUMBER_OCTETS: Final = 32
_PATTERN_COST: Final = 5_000
_INSTRUCTION_COST: Final = 400


class CostError(ValueError):
    """An expression whose cost cannot be bounded."""


@dataclass(frozen=True, slots=True)
class CostEstimate:
    """The worst-case step count and result size of an expression."""

    steps: int
    result: SizeBound


type Scope = Mapping[str, SizeBound]
type CostFunc = Callable[[list[SizeBound]], CostEstimate]


def estimate_cost(node: Node, scope: Scope, library: Mapping[str, CostFunc]) -> CostEstimate:
    """Estimate the worst-case cost, given the variable sizes in `scope`. Raise CostError if it has no bound."""
    result = _Estimator({**FUNCTION_COSTS, **library}).visit(node, scope)
    input_cost = sum(value.weight for value in scope.values()) * 2
    return CostEstimate(result.steps + input_cost + 10 * result.result.weight, result.result)


class _Estimator:
    """A syntax tree visitor. Loop bodies are visited several times, so the number of visits is limited."""

    def __init__(self, costs: Mapping[str, CostFunc]) -> None:
        self._costs = costs
        self._remaining = MAX_VISITS

    def visit(self, node: Node, scope: Scope) -> CostEstimate:
        self._remaining -= 1
        if self._remaining < 0:
            raise CostError("loops are nested too deeply to estimate their cost")
        match node:
            case Literal():
                return CostEstimate(
                    _NODE_COST, text_bound(node.octets if node.text is None else len(node.text.encode()))
                )
            case Ident() if node.name.startswith("."):  # The checker keeps the dot only for a shadowed variable.
                raise CostError(f"cannot estimate the cost of {node.name}; rename the local variable that shadows it")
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
            raise CostError(f"message literals ({node.message}) are not supported; use a map")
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
            cost_func = self._costs.get(node.function)
            if cost_func is None:
                raise CostError(f"function {node.function} is not supported")
            cost = cost_func(bounds)
        return CostEstimate(_NODE_COST + cost.steps + sum(part.steps for part in parts), cost.result)

    def _visit_matches(self, node: Call, scope: Scope) -> CostEstimate:
        """Charge for compiling the pattern and for running every instruction on every input byte."""
        text = self.visit(node.arguments[0], scope)
        pattern = _string_literal(node.arguments[1])
        if pattern is None:
            raise CostError("the pattern of matches() must be a string literal")
        try:
            size = Pattern(pattern).size
        except PatternError as error:
            raise CostError(f"invalid pattern in matches(): {error}") from error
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
        """Return the size bound of the accumulator after the last iteration.

        Growth is linear, because macros only append to a list, count or update a boolean.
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
    """The iteration counts of a loop, and its variables at minimum (`empty`) and maximum (`full`) size.

    The total input size limits how many iterations (`full_count`) can see an element of maximum size.
    """

    count: int
    full_count: int
    empty: Scope
    full: Scope

    @classmethod
    def from_loop(cls, node: Comprehension, source: SizeBound) -> _Iterations:
        element, count = source.loop_variable, min(source.items, MAX_ITERATIONS)
        if len(node.variables) > 1:
            element = union_bound(element, source.item)
        full_bytes = element.min_full_bytes
        return cls(
            count,
            min(count, source.weight // full_bytes + 1) if full_bytes else count,
            dict.fromkeys(node.variables, element.as_empty()),
            dict.fromkeys(node.variables, element),
        )

    def total(self, minimum: int, maximum: int) -> int:
        """Bound the sum of a per-iteration quantity that is convex in the element size."""
        return self.count * max(minimum, 0) + self.full_count * max(maximum - minimum, 0)


def _string_literal(node: Node) -> str | None:
    return node.text if isinstance(node, Literal) else None


def _scalar_cost(bounds: list[SizeBound]) -> CostEstimate:
    return CostEstimate(0, SCALAR_BOUND)


def _scan_cost(factor: int) -> CostFunc:
    """Model a function that scans its string arguments once and returns a scalar."""
    return lambda bounds: CostEstimate(factor * sum(bound.octets for bound in bounds), SCALAR_BOUND)


def _transform_cost(factor: int) -> CostFunc:
    """Model a function whose result is no larger than its receiver."""
    return lambda bounds: CostEstimate(factor * bounds[0].octets + 60 * bounds[0].items, bounds[0])


def _passthrough_cost(bounds: list[SizeBound]) -> CostEstimate:
    """Model a function that returns one of its arguments."""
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


def _pairwise_cost(bounds: list[SizeBound]) -> CostEstimate:
    """Model a function that reorders or filters a list by comparing each pair of items or sort keys."""
    return CostEstimate(2 * bounds[0].items * bounds[-1].weight, bounds[0])


def _flatten_cost(bounds: list[SizeBound]) -> CostEstimate:
    weight, element = bounds[0].weight, bounds[0].item
    if len(bounds) > 1:
        raise CostError("flatten() with a depth is not supported; call flatten() once for each level")
    items = min(weight // VALUE_OVERHEAD_BYTES, bounds[0].items * max(element.items, 1))
    return CostEstimate(60 * items, SizeBound(0, items, weight, union_bound(element, element.item)))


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
    **dict.fromkeys(("slice", "bytes", "base64.decode"), _transform_cost(8)),
    **dict.fromkeys(("sort", "@sortByAssociatedKeys", "distinct"), _pairwise_cost),
    **dict.fromkeys(("first", "last"), _index_cost),
    "base64.encode": lambda bounds: CostEstimate(8 * bounds[0].octets, text_bound(2 * bounds[0].octets + 4)),
    "flatten": _flatten_cost,
    "hasValue": _scalar_cost,
    "_?_:_": _conditional_cost,
    "@in": _membership_cost,
    "_+_": _concat_cost,
    "split": _split_cost,
    "join": _join_cost,
    "replace": _replace_cost,
    "string": _to_string_cost,
}
