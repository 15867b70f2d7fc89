"""A static check that keeps CEL optionals out of lists, maps and Python functions.

cel-expr-python 0.1.4 and earlier crash the process when they convert a collection that contains an optional. `dyn`
hides optionals from the type checker, so this check follows them through the syntax tree.
"""

from typing import Final

from controllers.core.celruntime.cost import Call, CollectionLiteral, Comprehension, Ident, Literal, Node, Select

_PRODUCERS: Final = {"_?._", "_[?_]", "optional.of", "optional.none", "optional.ofNonZeroValue", "or", "first", "last"}
"""Every function in FUNCTION_COSTS that returns an optional."""
_PROPAGATORS: Final = {"dyn", "_?_:_", "_[_]"}
"""Functions that return an optional if an argument is one."""
_OPTIONAL_PARAMETERS: Final[dict[str, tuple[int, ...]]] = {
    **dict.fromkeys(("_?._", "_[?_]", "_[_]", "dyn", "type", "hasValue", "value", "orValue"), (0,)),
    **dict.fromkeys(("or", "_==_", "_!=_"), (0, 1)),
    "_?_:_": (1, 2),
}


class OptionalError(ValueError):
    """An optional in a position that requires a plain value."""


def check_optionals(node: Node, variables: frozenset[str] = frozenset(), *, allowed: bool = False) -> bool:
    """Return whether `node` can evaluate to an optional, given the `variables` that can contain one.

    Raises:
        OptionalError: It can and `allowed` is false, or a subexpression stores or passes on an optional.
    """
    optional = False
    match node:
        case Literal():
            pass
        case Ident():
            optional = node.name in variables
        case Select():
            optional = check_optionals(node.operand, variables, allowed=True) and not node.test_only
        case CollectionLiteral():
            for index, element in enumerate(node.elements):
                check_optionals(element, variables, allowed=index in node.optional_indices)
        case Call():
            optional = _check_call(node, variables)
        case Comprehension():
            optional = _check_comprehension(node, variables)
    if optional and not allowed:
        raise OptionalError(
            "an optional cannot be a list item, a map value or a function argument; "
            "use orValue(), `[?item]` or `{?key: value}`"
        )
    return optional


def _check_call(node: Call, variables: frozenset[str]) -> bool:
    accepted = _OPTIONAL_PARAMETERS.get(node.function, ())
    found = [check_optionals(each, variables, allowed=i in accepted) for i, each in enumerate(node.arguments)]
    return node.function in _PRODUCERS or (node.function in _PROPAGATORS and any(found))


def _check_comprehension(node: Comprehension, variables: frozenset[str]) -> bool:
    check_optionals(node.source, variables)
    binds_optional = check_optionals(node.initial, variables, allowed=True)  # cel.bind() is a comprehension.
    # The accumulator and the loop variables shadow outer variables of the same name.
    in_result = variables | {node.accumulator} if binds_optional else variables - {node.accumulator}
    in_loop = in_result.difference(node.variables)
    for each in (node.condition, node.step):
        check_optionals(each, in_loop, allowed=binds_optional)
    return check_optionals(node.result, in_result, allowed=True)
