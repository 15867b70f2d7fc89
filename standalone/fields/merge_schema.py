"""Schemas for server-side apply, which define atomic values and list keys."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any, Final

from standalone.schema.node import ABSENT, ListType, SchemaNode
from standalone.schema.structural import StructuralSchema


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
NUMERIC: Final = MergeSchema(scalar="numeric")
BOOLEAN: Final = MergeSchema(scalar="boolean")
UNTYPED: Final = MergeSchema(scalar="untyped")
STRING_MAP: Final = MergeSchema(allows_map=True, element=STRING)
ATOMIC_STRING_MAP: Final = MergeSchema(allows_map=True, element=STRING, atomic_map=True)
ATOMIC_LIST: Final = MergeSchema(allows_list=True)
STRING_SET: Final = MergeSchema(allows_list=True, items=STRING, list_type=ListType.SET)


def struct(fields: Mapping[str, MergeSchema], *, atomic: bool = False) -> MergeSchema:
    """Return a map schema that allows only the given fields."""
    return MergeSchema(allows_map=True, fields=fields, atomic_map=atomic)


def keyed_list(items: MergeSchema, *keys: str, defaults: Mapping[str, Any] | None = None) -> MergeSchema:
    """Return a schema for a list whose items are identified by `keys`."""
    return MergeSchema(allows_list=True, items=items, list_type=ListType.MAP, keys=keys, key_defaults=defaults or {})


OBJECT_META: Final = struct(
    {
        "annotations": STRING_MAP,
        "creationTimestamp": UNTYPED,
        "deletionGracePeriodSeconds": NUMERIC,
        "deletionTimestamp": UNTYPED,
        "finalizers": STRING_SET,
        "generateName": STRING,
        "generation": NUMERIC,
        "labels": STRING_MAP,
        "managedFields": ATOMIC_LIST,
        "name": STRING,
        "namespace": STRING,
        "ownerReferences": keyed_list(
            struct(
                {
                    "apiVersion": STRING,
                    "blockOwnerDeletion": BOOLEAN,
                    "controller": BOOLEAN,
                    "kind": STRING,
                    "name": STRING,
                    "uid": STRING,
                },
                atomic=True,
            ),
            "uid",
        ),
        "resourceVersion": STRING,
        "selfLink": STRING,
        "uid": STRING,
    }
)
_RESOURCE_FIELDS: Final = {"apiVersion": STRING, "kind": STRING, "metadata": OBJECT_META}
_SCALARS: Final = {"string": "string", "integer": "numeric", "number": "numeric", "boolean": "boolean"}


@lru_cache(maxsize=512)
def derive_merge_schema(schema: StructuralSchema) -> MergeSchema:
    """Derive the merge schema from a resource's structural schema."""
    return _derive(schema.root, preserve=False, is_resource=True)


def build_resource_schema(fields: Mapping[str, MergeSchema]) -> MergeSchema:
    """Return a root schema with apiVersion, kind, metadata and the given fields."""
    return struct({**fields, **_RESOURCE_FIELDS})


def _derive(node: SchemaNode, *, preserve: bool, is_resource: bool = False) -> MergeSchema:
    preserve = preserve or node.preserve_unknown
    kind = node.types[0] if len(node.types) == 1 else ""
    if kind in _SCALARS:
        return MergeSchema(scalar="untyped" if kind == "string" and node.format not in ("", "byte") else _SCALARS[kind])
    fields = {name: _derive(child, preserve=preserve) for name, child in node.properties.items()}
    if is_resource:
        fields |= _RESOURCE_FIELDS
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


def _open_struct(fields: Mapping[str, MergeSchema]) -> MergeSchema:
    """Return a map schema that also allows undeclared fields."""
    return MergeSchema(allows_map=True, fields=fields, allows_unknown=True)


_OPEN_STRUCT: Final = _open_struct({})
"""Declaring a struct prevents the managers of its fields from also owning the struct itself."""
_ATOMIC_STRUCT: Final = MergeSchema(allows_map=True, atomic_map=True, allows_unknown=True)
_BY_TYPE: Final = keyed_list(_OPEN_STRUCT, "type")
_CLIENT_CONFIG: Final = _open_struct({"service": _OPEN_STRUCT})
_NAMESPACE: Final = {"spec": _OPEN_STRUCT, "status": _open_struct({"conditions": _BY_TYPE})}
_EVENT: Final = {
    "deprecatedSource": _OPEN_STRUCT,
    "involvedObject": _ATOMIC_STRUCT,
    "regarding": _ATOMIC_STRUCT,
    "related": _ATOMIC_STRUCT,
    "series": _OPEN_STRUCT,
    "source": _OPEN_STRUCT,
}
_SERVICE: Final = {
    "spec": _open_struct(
        {
            "ports": keyed_list(_OPEN_STRUCT, "port", "protocol", defaults={"protocol": "TCP"}),
            "selector": ATOMIC_STRING_MAP,
            "sessionAffinityConfig": _open_struct({"clientIP": _OPEN_STRUCT}),
        }
    ),
    "status": _open_struct({"conditions": _BY_TYPE, "loadBalancer": _OPEN_STRUCT}),
}
_CUSTOM_RESOURCE_DEFINITION: Final = {
    "spec": _open_struct(
        {"conversion": _open_struct({"webhook": _open_struct({"clientConfig": _CLIENT_CONFIG})}), "names": _OPEN_STRUCT}
    ),
    "status": _open_struct({"acceptedNames": _OPEN_STRUCT, "conditions": _BY_TYPE}),
}
_API_SERVICE: Final = {
    "spec": _open_struct({"service": _OPEN_STRUCT}),
    "status": _open_struct({"conditions": _BY_TYPE}),
}
_WEBHOOK: Final = _open_struct(
    {
        "clientConfig": _CLIENT_CONFIG,
        "matchConditions": keyed_list(_OPEN_STRUCT, "name"),
        "namespaceSelector": _ATOMIC_STRUCT,
        "objectSelector": _ATOMIC_STRUCT,
    }
)
_BUILTIN_FIELDS: Final[Mapping[tuple[str, str], Mapping[str, MergeSchema]]] = {
    ("", "Namespace"): _NAMESPACE,
    ("", "Secret"): {"data": STRING_MAP, "stringData": STRING_MAP},
    ("", "ConfigMap"): {"data": STRING_MAP, "binaryData": STRING_MAP},
    ("", "Event"): _EVENT,
    ("", "Service"): _SERVICE,
    ("", "ServiceAccount"): {"secrets": keyed_list(_ATOMIC_STRUCT, "name")},
    ("events.k8s.io", "Event"): _EVENT,
    ("coordination.k8s.io", "Lease"): {"spec": _OPEN_STRUCT},
    ("discovery.k8s.io", "EndpointSlice"): {},
    ("apiextensions.k8s.io", "CustomResourceDefinition"): _CUSTOM_RESOURCE_DEFINITION,
    ("apiregistration.k8s.io", "APIService"): _API_SERVICE,
    ("admissionregistration.k8s.io", "ValidatingWebhookConfiguration"): {"webhooks": keyed_list(_WEBHOOK, "name")},
}


def _open_resource(fields: Mapping[str, MergeSchema]) -> MergeSchema:
    closed = build_resource_schema(fields)
    return MergeSchema(allows_map=True, fields=closed.fields, allows_unknown=True)


_BUILTIN_SCHEMAS: Final = {key: _open_resource(fields) for key, fields in _BUILTIN_FIELDS.items()}
_FALLBACK_SCHEMA: Final = _open_resource({})


def get_merge_schema(schema: StructuralSchema | None, obj: Mapping[str, Any]) -> MergeSchema:
    """Return the merge schema for `obj`, using built-in definitions if there is no structural schema."""
    if schema is not None:
        return derive_merge_schema(schema)
    group, slash, _ = str(obj.get("apiVersion") or "").partition("/")
    return _BUILTIN_SCHEMAS.get((group if slash else "", str(obj.get("kind") or "")), _FALLBACK_SCHEMA)
