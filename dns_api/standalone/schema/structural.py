"""Parse the schema of a resource version, and use it to prune, default and validate objects."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Any, Final

import orjson

from dns_api.standalone.schema.errors import (
    BLOCKING_ERROR_TYPES,
    NO_FIELD,
    FieldError,
    SchemaError,
    deduplicate,
    invalid,
)
from dns_api.standalone.schema.formats import Pattern
from dns_api.standalone.schema.node import ABSENT, ListType, SchemaNode, ValidationRule, ValueConstraints
from dns_api.standalone.schema.normalize import (
    TYPE_AND_OBJECT_META,
    apply_defaults,
    has_unknown_fields,
    is_normalized,
    prune_object,
    set_defaults,
)
from dns_api.standalone.schema.object_validation import check_uniqueness, check_value, validate_value
from dns_api.standalone.schema.rules import RuleNode, compile_rules
from dns_api.standalone.schema.sandbox import validate_rules
from dns_api.standalone.schema.schema_validation import validate_schema
from lib.base.field import FieldErrorType

_UNCONSTRAINED_TYPES: Final = {"string": str, "boolean": bool}
"""Types that need only a type check. Integers are excluded because they also need a range check."""
_PLAIN_TYPES: Final = {"string": str, "boolean": bool, "integer": int, "array": list, "object": dict}
_INT_OR_STRING: Final = ("integer", "string")


def parse_node(schema: Mapping[str, Any]) -> SchemaNode:
    """Recursively parse an OpenAPI schema, without validating it."""
    int_or_string = bool(schema.get("x-kubernetes-int-or-string"))
    types = _INT_OR_STRING if int_or_string else ((schema["type"],) if schema.get("type") else ())
    additional = schema.get("additionalProperties")
    node = SchemaNode(
        types=types,
        nullable=bool(schema.get("nullable")),
        format=schema.get("format") or "",
        properties={name: parse_node(child) for name, child in (schema.get("properties") or {}).items()},
        required=tuple(schema.get("required") or ()),
        additional=parse_node(additional) if isinstance(additional, Mapping) else None,
        items=_parse_optional(schema.get("items")),
        enum=tuple(schema.get("enum") or ()),
        limits=_parse_limits(schema),
        any_of=_parse_each(schema.get("anyOf")),
        one_of=_parse_each(schema.get("oneOf")),
        not_=_parse_optional(schema.get("not")),
        default=schema["default"] if schema.get("default") is not None else ABSENT,
        preserve_unknown=bool(schema.get("x-kubernetes-preserve-unknown-fields")),
        list_type=ListType(schema.get("x-kubernetes-list-type") or "atomic"),
        list_map_keys=tuple(schema.get("x-kubernetes-list-map-keys") or ()),
        atomic_map=schema.get("x-kubernetes-map-type") == "atomic",
        rules=tuple(
            ValidationRule(rule["rule"], rule.get("message") or "")
            for rule in schema.get("x-kubernetes-validations") or ()
        ),
    )
    return _with_derived_flags(node)


def _parse_optional(schema: Mapping[str, Any] | None) -> SchemaNode | None:
    return None if schema is None else parse_node(schema)


def _parse_each(schemas: Sequence[Mapping[str, Any]] | None) -> tuple[SchemaNode, ...]:
    return tuple(parse_node(schema) for schema in schemas or ())


def _with_derived_flags(node: SchemaNode) -> SchemaNode:
    """Precompute the flags that let defaulting and validation skip subtrees."""
    children = [child for _, child in node.children()]
    return replace(
        node,
        unconstrained_type=_find_unconstrained_type(node),
        plain_type=_find_plain_type(node),
        defaulted=tuple(name for name, child in node.properties.items() if child.default is not ABSENT),
        has_keyed_lists=node.list_type is not ListType.ATOMIC or any(child.has_keyed_lists for child in children),
        has_nested_rules=any(child.has_nested_rules or child.rules for child in children),
    )


def _find_unconstrained_type(node: SchemaNode) -> type | None:
    """Return the Python type of which every value is valid, if there is one."""
    has_junctors = node.any_of or node.one_of or node.not_
    has_constraints = node.limits or node.rules or node.format or node.enum
    if has_junctors or has_constraints or len(node.types) != 1:
        return None
    return _UNCONSTRAINED_TYPES.get(node.types[0])


def _find_plain_type(node: SchemaNode) -> type | None:
    if len(node.types) != 1 or node.any_of or node.one_of or node.not_:
        return None
    if (node.enum and node.types != ("string",)) or (node.format and node.types not in (("integer",), ("string",))):
        return None
    return _PLAIN_TYPES.get(node.types[0])


def _parse_limits(schema: Mapping[str, Any]) -> ValueConstraints | None:
    pattern = schema.get("pattern")
    limits = ValueConstraints(
        maximum=schema.get("maximum"),
        minimum=schema.get("minimum"),
        max_length=schema.get("maxLength"),
        min_length=schema.get("minLength"),
        pattern=Pattern(pattern) if pattern else None,
        max_items=schema.get("maxItems"),
        min_items=schema.get("minItems"),
        max_properties=schema.get("maxProperties"),
        min_properties=schema.get("minProperties"),
    )
    return None if limits == ValueConstraints() else limits


def validate_defaults(root: SchemaNode, path: str) -> list[FieldError]:
    """Validate each default value against its schema, without evaluating CEL rules."""
    errors = [] if root.default is ABSENT else _validate_default(root, f"{path}.default")
    return errors + [error for step, child in root.children() for error in validate_defaults(child, f"{path}.{step}")]


def _validate_default(node: SchemaNode, path: str) -> list[FieldError]:
    default = node.default
    if has_unknown_fields(node, default):
        return [invalid(path, default, "must not have unknown fields")]
    errors = validate_value(node, default, None)
    check_uniqueness(node, default, ABSENT, None, errors)
    return [replace(error, field=_join_path(path, error.field)) for error in errors]


def _join_path(path: str, field: str) -> str:
    return path if field == NO_FIELD else f"{path}.{field}"


_SKIPPED_DETAIL = (
    "some validation rules were not checked because the object was invalid; "
    "correct the existing errors to complete validation"
)


@dataclass(frozen=True, slots=True, eq=False)
class StructuralSchema:
    """A parsed, immutable openAPIV3Schema."""

    root: SchemaNode
    rules: RuleNode | None = None
    identity: object = field(default_factory=object)
    """Stands for the schema in the key of a cache, which must not keep an old schema in memory."""

    @classmethod
    def parse(cls, openapi: Mapping[str, Any], field: str = "openAPIV3Schema") -> StructuralSchema:
        """Parse and validate a schema, caching the result. Raises SchemaError.

        `field` is the schema's path within the CRD, used in error messages.
        """
        try:
            return _parse_cached(orjson.dumps(openapi))
        except SchemaError as error:
            raise SchemaError(replace(each, field=field + each.field) for each in error.errors) from None

    @property
    def is_expensive(self) -> bool:
        """Whether `validate` may block on the CEL subprocess."""
        return self.rules is not None and self.rules.is_expensive

    def normalize(self, obj: dict[str, Any], old: dict[str, Any] | None = None) -> list[str]:
        """Prune and default an object in place, and return the paths of its unknown fields.

        Most objects need neither, apart from a default status. One quick pass shows that.
        """
        set_defaults(self.root, obj)
        members = {name: value for name, value in obj.items() if name in self.root.properties}
        has_unknown = not TYPE_AND_OBJECT_META.issuperset(obj.keys() - members.keys())
        members.pop("metadata", None)  # Its schema has no fields, and pruning leaves it alone.
        if not has_unknown and is_normalized(self.root, members, old):
            return []
        unknown = self.prune(obj, old)
        self.default(obj, old)
        return unknown

    def default(self, obj: dict[str, Any], old: dict[str, Any] | None = None) -> None:
        """Set defaults and drop disallowed nulls in place, skipping subtrees that are unchanged from `old`."""
        apply_defaults(self.root, obj, ABSENT if old is None else old)

    def prune(self, obj: dict[str, Any], old: dict[str, Any] | None = None) -> list[str]:
        """Remove unknown fields in place and return their sorted paths, skipping subtrees unchanged from `old`."""
        return prune_object(self.root, obj, ABSENT if old is None else old)

    def validate(self, obj: dict[str, Any], old: dict[str, Any] | None = None) -> list[FieldError]:
        """Return the validation errors for a pruned and defaulted object.

        On update, unchanged values are not revalidated (ratcheting), and CEL rules see `old` as `oldSelf`.
        """
        previous = ABSENT if old is None else old
        errors: list[FieldError] = []
        check_value(self.root, obj, previous, None, errors)
        errors.extend(self._validate_uniqueness(obj, old))
        if self.rules is not None:
            errors.extend(_report_skipped_rules(errors) or validate_rules(self.rules, obj, previous))
        return deduplicate(errors)

    def _validate_uniqueness(self, obj: dict[str, Any], old: dict[str, Any] | None) -> list[FieldError]:
        """Report duplicate list items, unless the stored object already had duplicates."""
        errors: list[FieldError] = []
        check_uniqueness(self.root, obj, ABSENT if old is None else old, None, errors)
        if errors and old is not None:
            previous: list[FieldError] = []
            check_uniqueness(self.root, old, ABSENT, None, previous)
            return [] if previous else errors
        return errors


@lru_cache(maxsize=64)  # Lets the registry reuse a schema that was parsed during CRD validation.
def _parse_cached(content: bytes) -> StructuralSchema:
    openapi = orjson.loads(content)
    if errors := validate_schema(openapi, ""):
        raise SchemaError(errors)
    root = parse_node(openapi)
    if errors := validate_defaults(root, ""):
        raise SchemaError(errors)
    return StructuralSchema(root, compile_rules(root, "") if root.rules or root.has_nested_rules else None)


def _report_skipped_rules(errors: list[FieldError]) -> list[FieldError]:
    """Return an error stating that CEL rules were skipped, if any of `errors` prevents them from running."""
    if any(error.kind in BLOCKING_ERROR_TYPES for error in errors):
        return [FieldError(FieldErrorType.INVALID, NO_FIELD, None, _SKIPPED_DETAIL)]
    return []
