"""Property names as CEL identifiers.

Owns the escaping Kubernetes defines for names that CEL cannot spell.

CEL types of schema positions, so that misspelt members and mixed types are refused with the schema.

Owns the translation of nodes to protobuf descriptors, which is how the engine takes static types. The one module that
touches the untyped protobuf package.
"""

from __future__ import annotations

import re
from typing import Any, Final

from google.protobuf import (  # type: ignore[import-untyped,unused-ignore]  # protobuf ships no type stubs
    descriptor_pb2,
    descriptor_pool,
    duration_pb2,
    struct_pb2,
    timestamp_pb2,
)

from standalone.schema.node import SchemaNode

_RESERVED: Final = frozenset(
    {
        "as",
        "break",
        "const",
        "continue",
        "else",
        "false",
        "for",
        "function",
        "if",
        "import",
        "in",
        "let",
        "loop",
        "namespace",
        "null",
        "package",
        "return",
        "true",
        "var",
        "void",
        "while",
    }
)
_ESCAPABLE: Final = re.compile(r"[A-Za-z_./-][A-Za-z0-9_./-]*")
_ESCAPES: Final = {"__": "__underscores__", ".": "__dot__", "-": "__dash__", "/": "__slash__"}
_ESCAPED: Final = re.compile(r"__|[./-]")


def escape_identifier(name: str) -> str | None:
    """Return the identifier that stands for a property in CEL; None when there is none for it."""
    if name in _RESERVED:
        return f"__{name}__"
    if not _ESCAPABLE.fullmatch(name):
        return None
    return _ESCAPED.sub(lambda match: _ESCAPES[match.group()], name)


_PACKAGE: Final = "schema"
_Field: Final[Any] = descriptor_pb2.FieldDescriptorProto
_SCALARS: Final[dict[str, Any]] = {
    "string": _Field.TYPE_STRING,
    "integer": _Field.TYPE_INT64,
    "number": _Field.TYPE_DOUBLE,
    "boolean": _Field.TYPE_BOOL,
}
_STRING_FORMAT_TYPES: Final = {"byte": "bytes", "date": "timestamp", "datetime": "timestamp", "duration": "duration"}
_DYNAMIC: Final = ".google.protobuf.Value"
_DYNAMIC_LIST: Final = ".google.protobuf.ListValue"
_DYNAMIC_MAP: Final = ".google.protobuf.Struct"
_STRING: Final = SchemaNode(types=("string",))
_OBJECT_META: Final = SchemaNode(types=("object",), properties={"name": _STRING, "generateName": _STRING})
RESOURCE_PROPERTIES: Final = {"apiVersion": _STRING, "kind": _STRING, "metadata": _OBJECT_META}
"""What rules may read at the root of an object or embedded object whether or not the schema mentions it."""


def is_exposed(node: SchemaNode) -> bool:
    """Return whether rules can reach values at this position at all: their type must be known."""
    if node.int_or_string:
        return True
    if not node.types:
        return False
    if node.types[0] == "array":
        return node.items is not None and is_exposed(node.items)
    return node.additional is None or is_exposed(node.additional)


def exposed_properties(node: SchemaNode, *, is_resource: bool) -> dict[str, SchemaNode]:
    """Return the properties rules can name, by their CEL identifiers."""
    properties = {**node.properties, **RESOURCE_PROPERTIES} if is_resource else node.properties
    named = ((escape_identifier(name), child) for name, child in properties.items() if is_exposed(child))
    return {identifier: child for identifier, child in named if identifier is not None}


class DescriptorBuilder:
    """The message types of one schema, made on demand; `pool` is what the engine reads them from."""

    def __init__(self) -> None:
        self._file: Any = descriptor_pb2.FileDescriptorProto(name="schema.proto", package=_PACKAGE, syntax="proto2")
        self._names: dict[tuple[int, bool], str] = {}
        self._nodes: list[SchemaNode] = []

    def declare_message(self, node: SchemaNode, *, is_resource: bool) -> str:
        """Return the full name of the message type for an object node."""
        key = (id(node), is_resource)
        if key not in self._names:
            self._names[key] = name = f"{_PACKAGE}.Object{len(self._names)}"
            self._nodes.append(node)
            message = self._file.message_type.add(name=name.rpartition(".")[2])
            properties = exposed_properties(node, is_resource=is_resource)
            for number, (identifier, child) in enumerate(properties.items(), start=1):
                self._declare(message, identifier, number, child)
        return self._names[key]

    def build_pool(self) -> Any:
        """Return a pool of all messages declared so far."""
        pool = descriptor_pool.DescriptorPool()
        for module in (struct_pb2, timestamp_pb2, duration_pb2):
            known: Any = descriptor_pb2.FileDescriptorProto()
            module.DESCRIPTOR.CopyToProto(known)
            pool.Add(known)
            if known.name not in self._file.dependency:
                self._file.dependency.append(known.name)
        pool.Add(self._file)
        return pool

    def _declare(self, message: Any, identifier: str, number: int, node: SchemaNode) -> None:
        field = message.field.add(name=identifier, number=number, label=_Field.LABEL_OPTIONAL)
        cel_type = get_declared_type(node)
        if cel_type == "array" and node.items is not None and get_declared_type(node.items) not in ("array", "map"):
            field.label = _Field.LABEL_REPEATED
            self._set_type(field, node.items)
        elif (
            cel_type == "map"
            and node.additional is not None
            and get_declared_type(node.additional) not in ("array", "map")
        ):
            field.label = _Field.LABEL_REPEATED
            field.type = _Field.TYPE_MESSAGE
            field.type_name = self._map_entry(message, identifier, node.additional)
        else:
            self._set_type(field, node)

    def _map_entry(self, message: Any, identifier: str, node: SchemaNode) -> str:
        # The engine takes a map from a repeated message of this name and shape (protobuf's own encoding of maps).
        camel = "".join(part[:1].upper() + part[1:] for part in identifier.split("_"))
        entry = message.nested_type.add(name=f"{camel}Entry")
        entry.options.map_entry = True
        entry.field.add(name="key", number=1, label=_Field.LABEL_OPTIONAL, type=_Field.TYPE_STRING)
        self._set_type(entry.field.add(name="value", number=2, label=_Field.LABEL_OPTIONAL), node)
        return f".{_PACKAGE}.{message.name}.{entry.name}"

    def _set_type(self, field: Any, node: SchemaNode) -> None:
        cel_type = get_declared_type(node)
        if cel_type in _SCALARS:
            field.type = _SCALARS[cel_type]
            return
        if cel_type == "bytes":
            field.type = _Field.TYPE_BYTES
            return
        field.type = _Field.TYPE_MESSAGE
        known = {
            "dynamic": _DYNAMIC,
            "array": _DYNAMIC_LIST,
            "map": _DYNAMIC_MAP,
            "timestamp": ".google.protobuf.Timestamp",
            "duration": ".google.protobuf.Duration",
        }
        field.type_name = known.get(cel_type) or f".{self.declare_message(node, is_resource=node.embedded)}"


def get_declared_type(node: SchemaNode) -> str:
    """Return the kind of CEL type of a position: a scalar's type name, `array`, `map`, `object` or `dynamic`.

    Nullable positions are dynamic: the static types of messages have no null.
    """
    return "dynamic" if node.nullable else get_value_type(node)


def get_value_type(node: SchemaNode) -> str:
    """Return the kind of CEL type of values other than null."""
    if node.int_or_string or not node.types:
        return "dynamic"
    kind = node.types[0]
    if kind == "string":
        return _STRING_FORMAT_TYPES.get(node.format.replace("-", ""), "string")
    return "map" if kind == "object" and node.additional is not None else kind


def timestamp(seconds: int, nanos: int) -> Any:
    """Return a moment, as seconds since 1970 in UTC, in the form the engine takes inside other values."""
    return timestamp_pb2.Timestamp(seconds=seconds, nanos=nanos)


def duration(seconds: int, nanos: int) -> Any:
    """Return a span of time in the form the engine takes inside other values; both parts carry the sign."""
    return duration_pb2.Duration(seconds=seconds, nanos=nanos)
