"""Compilation and evaluation of CEL expressions with `cel_expr_python`.

An expression is type-checked against protobuf types, then compiled again without types and evaluated on JSON. A
missing field is therefore an error, as in Kubernetes, rather than a protobuf default. Calls to `matches` are
redirected to a caching implementation, because the engine recompiles the pattern on every call.
"""

import re
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from enum import Enum
from functools import cached_property, lru_cache
from typing import Any, Final

import cel_expr_python.cel as engine
from cel_expr_python.ext import ext_bindings, ext_encoders, ext_optional, ext_strings
from google.protobuf import (  # type: ignore[import-untyped] # no stubs are installed for protobuf
    descriptor_pb2,
    descriptor_pool,
    struct_pb2,
    wrappers_pb2,
)

from controllers.api.pattern import Pattern
from controllers.core.celruntime.cost import (
    MAX_COST,
    CostError,
    estimate_cost,
    find_names,
    find_read_paths,
    find_tested_paths,
    parse_checked,
    rename_calls,
)
from controllers.core.celruntime.library import LIBRARY_COSTS, declare_library, to_json
from controllers.core.celruntime.optionals import OptionalError, check_optionals
from controllers.core.celruntime.shape import (
    InputError,
    InputSizeError,
    Shape,
    ShapeKind,
    bound_from_shape,
    convert_input,
)
from lib.base.address import is_ipv4, is_ipv6
from lib.zonemodel.name import validate_domain_name

PATTERN_CACHE_SIZE: Final = 256


def is_ip(text: str) -> bool:
    return is_ipv4(text) or is_ipv6(text)


def is_dns_name(text: str) -> bool:
    """Return whether `text` is a lowercase ASCII DNS name without a trailing dot. Labels may contain `_`."""
    return validate_domain_name(text) is None and not is_ip(text)


def matches(text: str, pattern: str) -> bool:
    """Implement CEL's `matches` with cached patterns, which were validated at compile time."""
    return _compile_pattern(pattern).search(text)


@lru_cache(maxsize=PATTERN_CACHE_SIZE)
def _compile_pattern(pattern: str) -> Pattern:
    return Pattern(pattern)


TEXT_PREDICATES: Final[Mapping[str, Callable[[str], bool]]] = {
    "isIP": is_ip,
    "isIPv4": is_ipv4,
    "isIPv6": is_ipv6,
    "isDNSName": is_dns_name,
}


_Field: Final[Any] = descriptor_pb2.FieldDescriptorProto
_PROTO_SCALARS: Final = {
    ShapeKind.TEXT: (_Field.TYPE_STRING, ".google.protobuf.StringValue"),
    ShapeKind.INTEGER: (_Field.TYPE_INT64, ".google.protobuf.Int64Value"),
    ShapeKind.NUMBER: (_Field.TYPE_DOUBLE, ".google.protobuf.DoubleValue"),
    ShapeKind.BOOLEAN: (_Field.TYPE_BOOL, ".google.protobuf.BoolValue"),
}
_PROTO_VALUE: Final = ".google.protobuf.Value"


class DescriptorBuilder:
    """A builder of the protobuf message types that the type checker needs."""

    def __init__(self) -> None:
        self._file: Any = descriptor_pb2.FileDescriptorProto(name="shapes.proto", syntax="proto2")
        self._names: dict[int, str] = {}
        self._file.dependency.extend([struct_pb2.DESCRIPTOR.name, wrappers_pb2.DESCRIPTOR.name])

    def add(self, name: str, shape: Shape) -> str:
        """Add an OBJECT shape and its nested shapes, and return the name of its message type."""
        if id(shape) in self._names:  # Variables of one shape share a type, so they can be compared.
            return self._names[id(shape)]
        while name in self._names.values():
            name += "_"
        self._names[id(shape)] = name
        message = self._file.message_type.add(name=name)
        for number, (field_name, field_shape) in enumerate(shape.fields.items(), start=1):
            # By default, `jwks_uri` and `jwksUri` would have one JSON name, which protobuf refuses.
            field = message.field.add(name=field_name, json_name=field_name, number=number)
            self._describe(field, field_shape, message, f"{name}_{field_name}")
        return name

    def pool(self) -> Any:
        pool = descriptor_pool.DescriptorPool()
        for dependency in (struct_pb2, wrappers_pb2):
            pool.AddSerializedFile(dependency.DESCRIPTOR.serialized_pb)
        pool.AddSerializedFile(self._file.SerializeToString())
        return pool

    def _describe(self, field: Any, shape: Shape, parent: Any, name: str) -> None:
        field.label = _Field.LABEL_OPTIONAL
        element = shape.element
        if shape.kind is ShapeKind.LIST and element is not None:
            field.label = _Field.LABEL_REPEATED
            self._describe_value(field, element, name)
        elif shape.kind is ShapeKind.MAP and element is not None:
            field.label = _Field.LABEL_REPEATED
            self._describe_map(field, element, parent, name)
        else:
            self._describe_value(field, shape, name)

    def _describe_map(self, field: Any, element: Shape, parent: Any, name: str) -> None:
        """Describe a map as protobuf does: a repeated entry message that is named after the field."""
        parts = [word for word in field.name.split("_") if word]
        entry = parent.nested_type.add(name="".join(word[:1].upper() + word[1:] for word in parts) + "Entry")
        entry.options.map_entry = True
        entry.field.add(name="key", number=1, type=_Field.TYPE_STRING, label=_Field.LABEL_OPTIONAL)
        value = entry.field.add(name="value", number=2, label=_Field.LABEL_OPTIONAL)
        self._describe_value(value, element, name)
        field.type = _Field.TYPE_MESSAGE
        field.type_name = f".{parent.name}.{entry.name}"

    def _describe_value(self, field: Any, shape: Shape, name: str) -> None:
        """Set the type of a single value. Nested lists and maps become dynamic, because protobuf cannot express
        them.
        """
        if shape.kind in _PROTO_SCALARS:
            scalar, wrapper = _PROTO_SCALARS[shape.kind]
            if not shape.nullable:
                field.type = scalar
                return
            field.type_name = wrapper
        elif shape.kind is ShapeKind.OBJECT:
            field.type_name = f".{self.add(name, shape)}"
        else:
            field.type_name = _PROTO_VALUE
        field.type = _Field.TYPE_MESSAGE


MAX_EXPRESSION_CHARS: Final = 4096

_MATCHES: Final = "matches"
_CACHED_MATCHES: Final = "_matches"
_DYNAMIC: Final = engine.Type.DYN
_SCALARS: Final[Mapping[ShapeKind, Any]] = {
    ShapeKind.TEXT: engine.Type.STRING,
    ShapeKind.INTEGER: engine.Type.INT,
    ShapeKind.NUMBER: engine.Type.DOUBLE,
    ShapeKind.BOOLEAN: engine.Type.BOOL,
}


class ResultType(Enum):
    """The required static type of an expression."""

    BOOL = "bool"
    OBJECT = "object"


@dataclass(frozen=True, slots=True)
class CelFailure:
    """A compilation or evaluation error with a one-line message."""

    reason: str


class Expression:
    """One compiled expression; `steps` is its estimated cost."""

    __slots__ = ("_compiled", "steps", "text")

    def __init__(self, text: str, steps: int, compiled: Any) -> None:
        self.text = text
        self.steps = steps
        self._compiled = compiled

    def referenced_names(self) -> set[str]:
        """Return the variables and fields that the expression refers to."""
        return find_names(self._compiled.serialize())

    def read_paths(self) -> set[tuple[str, ...]]:
        """Return the field paths whose content the expression can read."""
        return set(find_read_paths(parse_checked(self._compiled.serialize())))

    def tested_paths(self) -> set[tuple[str, ...]]:
        """Return the field paths whose presence the expression can test."""
        return set(find_tested_paths(parse_checked(self._compiled.serialize())))

    def evaluate(self, values: Bindings) -> Any | CelFailure:
        """Evaluate the expression and return its JSON result or the failure."""
        try:
            result = self._compiled.eval(values.activation)
            if result.type() == engine.Type.ERROR:
                return CelFailure(
                    _format_engine_error(str(result.value())).replace(f"{_CACHED_MATCHES}(", f"{_MATCHES}(")
                )
            return to_json(result.plain_value())
        except (RuntimeError, SystemError, TypeError) as error:  # engine errors, or a result that is not JSON
            return CelFailure(_format_engine_error(str(error)))


class Bindings:
    """Validated variable values that all expressions of one environment can share."""

    def __init__(self, variables: Mapping[str, Any], environment: Any) -> None:
        self.variables = variables
        self._environment = environment

    @cached_property
    def activation(self) -> Any:
        return self._environment.Activation(self.variables)


class Environment:
    """The variables that a family of expressions reads, by name and shape.

    With `bounded=False`, neither cost nor input size is limited, and the caller must enforce a timeout. That mode
    is for the validation rules of CRDs, so it lacks kro's functions.
    """

    def __init__(self, variables: Mapping[str, Shape], *, bounded: bool = True) -> None:
        self._bounded = bounded
        self._shapes = dict(variables)
        messages = DescriptorBuilder()
        types = {name: _cel_type(messages, name, shape) for name, shape in variables.items()}
        self._typed = _build_environment(types, messages.pool(), _declare_predicates(), kro=bounded)
        untyped = dict.fromkeys(variables, _DYNAMIC)
        self._untyped = _build_environment(
            untyped, None, [*_declare_predicates(), _declare_cached_matches()], kro=bounded
        )
        self._bounds = {name: bound_from_shape(shape) for name, shape in variables.items()}

    def compile(self, text: str, result_type: ResultType) -> Expression | CelFailure:
        """Compile an expression and check its types, result type and estimated cost."""
        if self._bounded and len(text) > MAX_EXPRESSION_CHARS:
            return CelFailure(f"expression must be at most {MAX_EXPRESSION_CHARS} characters, got {len(text)}")
        if _INVALID_CHARS.search(text):
            return CelFailure("expression contains a NUL character or an unpaired surrogate")
        try:
            checked = self._typed.compile(text)
            actual_type = checked.return_type()
            compiled = self._untyped.compile(text)
            if self._bounded and _MATCHES in text:
                compiled = self._untyped.deserialize(rename_calls(compiled.serialize(), {_MATCHES: _CACHED_MATCHES}))
        except RuntimeError as error:
            return CelFailure(_format_engine_error(str(error)))
        if not _has_type(actual_type, result_type):
            return CelFailure(
                f"expression must evaluate to {_TYPE_DESCRIPTIONS[result_type]}, got {actual_type.name()}"
            )
        if not self._bounded:
            return Expression(text, 0, compiled)
        tree = parse_checked(checked.serialize())
        try:
            steps = estimate_cost(tree, self._bounds, LIBRARY_COSTS).steps
            check_optionals(tree)
        except (CostError, OptionalError) as error:
            return CelFailure(str(error))
        if steps > MAX_COST:
            return CelFailure(
                f"estimated cost of {steps} steps exceeds the limit of {MAX_COST}; add maxLength or maxItems to the schema"
            )
        return Expression(text, steps, compiled)

    def bind(self, values: Mapping[str, object], readers: Collection[Expression] = ()) -> Bindings | CelFailure:
        """Check variable values against their size limits and convert them for evaluation.

        If only `readers` will be evaluated, the limits do not apply to the lists that they do not read.
        """
        try:
            try:
                data = self._convert(values)
            except InputSizeError:
                if not readers:
                    raise
                paths = {path for reader in readers for path in reader.read_paths()}
                data = self._convert(_clear_unread_lists(values, Shape(ShapeKind.OBJECT, self._shapes), paths))
        except InputError as error:
            return CelFailure(str(error))
        return Bindings(data, self._untyped)

    def _convert(self, values: Mapping[str, object]) -> dict[str, Any]:
        return {
            name: convert_input(values.get(name), shape, name, bounded=self._bounded)
            for name, shape in self._shapes.items()
        }


def _clear_unread_lists(value: Any, shape: Shape, read: Collection[tuple[str, ...]], path: tuple[str, ...] = ()) -> Any:
    if path in read:
        return value
    if shape.kind is ShapeKind.OBJECT and isinstance(value, Mapping):
        return {
            key: _clear_unread_lists(value.get(key), each, read, (*path, key)) for key, each in shape.fields.items()
        }
    return [] if isinstance(value, list | tuple) else value


def _cel_type(messages: DescriptorBuilder, name: str, shape: Shape) -> Any:
    if shape.kind is ShapeKind.OBJECT:
        return engine.Type(messages.add(name, shape))
    if shape.element is not None and shape.element.kind is not ShapeKind.ANY:
        element = _DYNAMIC if shape.element.nullable else _cel_type(messages, f"{name}_item", shape.element)
        return (
            engine.Type.List(element) if shape.kind is ShapeKind.LIST else engine.Type.Map(engine.Type.STRING, element)
        )
    return _SCALARS.get(shape.kind, _DYNAMIC)


def _build_environment(variables: Mapping[str, Any], pool: Any, functions: list[Any], *, kro: bool) -> Any:
    extensions: list[Any] = [ext_strings.ExtStrings(), ext_optional.ExtOptional()]
    config = None
    if kro:
        extensions += [ext_bindings.ExtBindings(), ext_encoders.ExtEncoders()]
        functions = [*functions, *declare_library(typed=pool is not None)]
        config = engine.NewEnvConfigFromYaml("extensions: [{name: lists}, {name: two-var-comprehensions}]")
    return engine.NewEnv(
        descriptor_pool=pool, config=config, variables=dict(variables), extensions=extensions, functions=functions
    )


def _declare_predicates() -> list[Any]:
    return [
        engine.FunctionDecl(
            name,
            [engine.Overload(f"{name}_string", engine.Type.BOOL, [engine.Type.STRING], impl=predicate)],
        )
        for name, predicate in TEXT_PREDICATES.items()
    ]


def _declare_cached_matches() -> Any:
    texts = [engine.Type.STRING, engine.Type.STRING]
    overloads = [
        engine.Overload(f"{_CACHED_MATCHES}_{member}", engine.Type.BOOL, texts, is_member=member, impl=matches)
        for member in (True, False)
    ]
    return engine.FunctionDecl(_CACHED_MATCHES, overloads)


_TYPE_DESCRIPTIONS: Final = {
    ResultType.BOOL: "bool",
    ResultType.OBJECT: "a map with string keys, such as {'options': self.options}",
}
_INVALID_CHARS: Final = re.compile("[\0\ud800-\udfff]")
_NOISE: Final = re.compile(r"\s*\[INVALID_ARGUMENT\]|^[A-Z_]+: |ERROR: <input>:")


def _has_type(actual: Any, result_type: ResultType) -> bool:
    """Return whether the static type matches exactly. DYN never matches."""
    if result_type is ResultType.BOOL:
        return bool(actual == engine.Type.BOOL)
    return bool(actual.name().startswith("MAP<STRING,"))


def _format_engine_error(message: str) -> str:
    """Reduce an engine error to one line, without status codes or the source excerpt."""
    lines = [line for line in message.splitlines() if not line.lstrip().startswith("|")]
    return "; ".join(cleaned for line in lines if (cleaned := _NOISE.sub("", line).strip()))
