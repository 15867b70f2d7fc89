"""Text tables in the style of kubectl."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Final

from dns_api.operations.output.escaping import escape_line
from dns_api.standalone.printing.age import format_age

_GAP: Final = "   "
WIDTH: Final = 100
_WORD: Final = re.compile(r"(?:`[^`]*`|\S)+")


def wrap(text: str, label: str) -> list[str]:
    """Break text into lines that are indented by `label`. A command in backticks stays whole, so it can be copied."""
    lines: list[str] = []
    for word in _WORD.findall(escape_line(text)):
        if lines and len(lines[-1]) + len(word) < WIDTH:
            lines[-1] += f" {word}"
        else:
            lines.append((" " * len(label) if lines else label) + word)
    return lines


@dataclass(slots=True)
class TableWriter:
    """A table formatter that remembers column widths, so later rows align with earlier ones."""

    widths: list[int] = field(default_factory=list)

    def format_rows(self, rows: Iterable[Sequence[str]]) -> list[str]:
        rows = [[escape_line(cell) for cell in row] for row in rows]
        for row in rows:
            self.widths += [0] * (len(row) - len(self.widths))
            for index, cell in enumerate(row):
                self.widths[index] = max(self.widths[index], len(cell))
        return [_GAP.join(map(str.ljust, row, self.widths, strict=False)).rstrip() for row in rows]


@dataclass(frozen=True, slots=True)
class Columns:
    """The displayed columns of a server-side Table.

    `prefix`, such as `zone.dns.appthrust.io/`, is prepended to names when several kinds are listed.
    """

    headers: tuple[str, ...]
    indexes: tuple[int, ...]
    prefix: str = ""
    with_namespace: bool = False

    @classmethod
    def from_table(cls, table: Mapping[str, Any], *, wide: bool, prefix: str, with_namespace: bool) -> Columns:
        """Select the columns. Those with a priority above 0 appear only in wide output."""
        definitions = table.get("columnDefinitions") or ()
        indexes = tuple(index for index, column in enumerate(definitions) if wide or not column.get("priority"))
        headers = tuple(str(definitions[index]["name"]).upper() for index in indexes)
        return cls(("NAMESPACE", *headers) if with_namespace else headers, indexes, prefix, with_namespace)

    def rows(self, table: Mapping[str, Any]) -> list[tuple[str, ...]]:
        """Return the cells of each row. The Table may omit its column definitions, as watch events do."""
        return [self._row(row) for row in table.get("rows") or ()]

    def _row(self, row: Mapping[str, Any]) -> tuple[str, ...]:
        name, *rest = (_format_cell(row["cells"][index]) for index in self.indexes)
        cells = (self.prefix + name, *rest)
        return (row["object"]["metadata"].get("namespace") or "", *cells) if self.with_namespace else cells


def as_table(response: Mapping[str, Any], now: datetime) -> Mapping[str, Any]:
    """Return a Table unchanged, or convert an object or list to a Table of names and ages."""
    if response.get("kind") == "Table":
        return response
    objects = response["items"] or () if "items" in response else (response,)
    definitions = [{"name": "Name", "type": "string"}, {"name": "Age", "type": "string"}]
    rows = [
        {
            "cells": [each["metadata"]["name"], format_age(each["metadata"].get("creationTimestamp"), now)],
            "object": each,
        }
        for each in objects
    ]
    return {"kind": "Table", "metadata": response["metadata"], "columnDefinitions": definitions, "rows": rows}


def _format_cell(value: object) -> str:
    """Format a cell, truncating it to its first line."""
    if value is None:
        return ""
    if isinstance(value, bool):
        return str(value).lower()
    first, newline, _ = str(value).partition("\n")
    return f"{first}..." if newline else first
