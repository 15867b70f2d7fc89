"""Schemas for server-side apply, which define atomic values and list keys."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any, Final

from dns_api.standalone.openapi.builtin import OBJECT_META
from dns_api.standalone.schema.node import ABSENT, ListType, SchemaNode
from dns_api.standalone.schema.structural import StructuralSchema, parse_node


@dataclass(frozen=True, slots=True, eq=False)
class MergeSchema:
    """The merge and ownership rules for one field.

    A field can allow several JSON types. With `allows_unknown`, undeclared map keys use the DEDUCED schema.
    """

    scalar: str = ""
    """The allowed scalar type: `string`, `numeric`, `boolean` or `untyped`. Empty if scalars are not allowed."""
    allows_map: bool = False
    fields: Mapping[str, MergeSchema] = field(default_factory=dict)
    element: MergeSchema | None = None
    allows_unknown: bool = False
    atomic_map: bool = False
    allows_list: bool = False
    items: MergeSchema | None = None
    list_type: ListType = ListType.ATOMIC
    keys: tuple[str, ...] = ()
    key_defaults: Mapping[str, Any] = field(default_factory=dict)

    def member(self, name: str) -> MergeSchema | None:
        """Return the schema for a map key, or None if the key is not allowed."""
        named = self.fields.get(name, self.element)
        return DEDUCED if named is None and self.allows_unknown else named

    @property
    def item(self) -> MergeSchema:
        return self.items or DEDUCED


DEDUCED: Final = MergeSchema(scalar="untyped", allows_map=True, allows_unknown=True, allows_list=True)
"""The schema for untyped data: maps are granular and lists are atomic."""
STRING: Final = MergeSchema(scalar="string")


_SCALARS: Final = {"string": "string", "integer": "numeric", "number": "numeric", "boolean": "boolean"}


@lru_cache(maxsize=512)
def derive_merge_schema(schema: StructuralSchema) -> MergeSchema:
    """Derive the merge schema from a resource's structural schema."""
    return _derive(schema.root, preserve=False, is_resource=True)


def _derive(node: SchemaNode, *, preserve: bool, is_resource: bool = False) -> MergeSchema:
    preserve = preserve or node.preserve_unknown
    kind = node.types[0] if len(node.types) == 1 else ""
    if kind in _SCALARS:
        return MergeSchema(scalar="untyped" if kind == "string" and node.format not in ("", "byte") else _SCALARS[kind])
    fields = {name: _derive(child, preserve=preserve) for name, child in node.properties.items()}
    if is_resource:
        fields |= {"apiVersion": STRING, "kind": STRING, "metadata": _derive(parse_node(OBJECT_META), preserve=False)}
    allows_map, allows_list = kind != "array", kind != "object"
    return MergeSchema(
        scalar="" if kind else "untyped",
        allows_map=allows_map,
        fields=fields if allows_map else {},
        element=_derive(node.additional, preserve=preserve) if node.additional is not None else None,
        allows_unknown=allows_map and (preserve or not fields),
        atomic_map=node.atomic_map,
        allows_list=allows_list,
        items=_derive(node.items, preserve=preserve) if node.items is not None else None,
        list_type=node.list_type,
        keys=node.list_map_keys,
        key_defaults=_key_defaults(node),
    )


def _key_defaults(node: SchemaNode) -> Mapping[str, Any]:
    if node.items is None:
        return {}
    items = node.items.properties
    return {key: items[key].default for key in node.list_map_keys if key in items and items[key].default is not ABSENT}
