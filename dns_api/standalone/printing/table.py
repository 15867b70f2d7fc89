"""Conversion of objects to a meta.k8s.io/v1 Table."""

from collections.abc import Iterable, Mapping
from datetime import datetime
from functools import lru_cache
from typing import Any, Literal

from dns_api.standalone.printing.age import format_age
from dns_api.standalone.printing.columns import BUILTIN_COLUMNS, DEFAULT_COLUMNS, NAME, Column
from dns_api.standalone.printing.json_path import JsonPathError, compile_path
from dns_api.standalone.resource import PrinterColumn, Resource
from dns_api.standalone.schema import go_format
from lib.base.timestamp import utc_now


def format_cell(column_type: str, value: Any, now: datetime) -> Any:
    """Convert a value for a printer column. As in Kubernetes, a type mismatch gives an empty cell (None)."""
    if column_type == "string":
        return format_value(value)
    if column_type == "date":
        return format_age(value, now) if isinstance(value, str) else None
    if column_type == "boolean":
        return value if isinstance(value, bool) else None
    if isinstance(value, bool) or not isinstance(value, int | float):
        return None
    if column_type == "integer" or (column_type == "number" and value == int(value)):
        return int(value)  # Go encodes whole numbers without a decimal point.
    return value if column_type == "number" else None


def format_value(value: Any) -> str:
    """Format a value for a string column, using JSON for lists and objects."""
    if value is None:
        return "<no value>"
    return value if isinstance(value, str) else go_format.format_value(value)


type IncludeObject = Literal["Metadata", "Object", "None"]


def build_table(
    resource: Resource,
    objects: Iterable[Mapping[str, Any]],
    *,
    include_object: IncludeObject = "Metadata",
    list_metadata: Mapping[str, Any] | None = None,
    now: datetime | None = None,
) -> dict[str, Any]:
    """Build a Table with one row per object. Ages are relative to `now`, by default the current time."""
    columns = _get_columns(resource)
    return {
        "kind": "Table",
        "apiVersion": "meta.k8s.io/v1",
        "metadata": dict(list_metadata or {}),
        "columnDefinitions": [_build_column_definition(column) for column in columns],
        "rows": build_rows(resource, objects, include_object=include_object, now=now),
    }


def build_rows(
    resource: Resource,
    objects: Iterable[Mapping[str, Any]],
    *,
    include_object: IncludeObject = "Metadata",
    now: datetime | None = None,
) -> list[dict[str, Any]]:
    columns, instant = _get_columns(resource), now or utc_now()
    return [_build_row(columns, obj, include_object, instant) for obj in objects]


def partial_metadata(obj: Mapping[str, Any]) -> dict[str, Any]:
    """Convert an object to meta.k8s.io/v1 PartialObjectMetadata."""
    return {"kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1", "metadata": obj.get("metadata", {})}


def _build_row(
    columns: tuple[Column, ...], obj: Mapping[str, Any], include_object: IncludeObject, now: datetime
) -> dict[str, Any]:
    row: dict[str, Any] = {"cells": [column.cell(obj, now) for column in columns]}
    if include_object != "None":
        row["object"] = obj if include_object == "Object" else partial_metadata(obj)
    return row


def _build_column_definition(column: Column) -> dict[str, Any]:
    return {
        "name": column.name,
        "type": column.type,
        "format": column.format,
        "description": column.description,
        "priority": column.priority,
    }


def _get_columns(resource: Resource) -> tuple[Column, ...]:
    return _build_columns(resource.group, resource.kind, resource.custom, resource.printer_columns)


@lru_cache(maxsize=512)
def _build_columns(group: str, kind: str, custom: bool, declared: tuple[PrinterColumn, ...]) -> tuple[Column, ...]:
    if not custom and (group, kind) in BUILTIN_COLUMNS:
        return BUILTIN_COLUMNS[group, kind]
    if not declared:
        return DEFAULT_COLUMNS
    return (NAME, *(_compile_printer_column(column) for column in declared))


def _compile_printer_column(column: PrinterColumn) -> Column:
    description = column.description or f"Custom resource definition column (in JSONPath format): {column.json_path}"
    try:
        find = compile_path(column.json_path).find
    except JsonPathError:
        return Column(column.name, column.type, description, _empty_cell, column.format, column.priority)

    def read(obj: Mapping[str, Any], now: datetime) -> Any:
        found = find(obj)
        return format_cell(column.type, found[0], now) if found else None

    return Column(column.name, column.type, description, read, column.format, column.priority)


def _empty_cell(_obj: Mapping[str, Any], _now: datetime) -> None:
    """Return an empty cell, for a stored CRD column whose JSONPath is unsupported."""
