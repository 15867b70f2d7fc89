"""Tables as text: columns as wide as their cells need, in the manner of `kubectl`.

Owns widths, and which columns of a server's Table are shown. Never asks a server.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Final

from standalone.printing.age import format_age

_GAP: Final = "   "


@dataclass(slots=True)
class TableWriter:
    """Widths of columns; they grow with what is printed, so that later rows stand below earlier ones."""

    widths: list[int] = field(default_factory=list)

    def format_rows(self, rows: Iterable[Sequence[str]]) -> list[str]:
        """Return rows as lines; the cells of one column begin below one another."""
        rows = list(rows)
        for row in rows:
            self.widths += [0] * (len(row) - len(self.widths))
            for index, cell in enumerate(row):
                self.widths[index] = max(self.widths[index], len(cell))
        return [_GAP.join(map(str.ljust, row, self.widths)).rstrip() for row in rows]


@dataclass(frozen=True, slots=True)
class Columns:
    """The columns of a server's Table that are shown.

    `prefix` stands before each name: `zone.dns.appthrust.io/` where several kinds are shown.
    """

    headers: tuple[str, ...]
    indexes: tuple[int, ...]
    prefix: str = ""
    with_namespace: bool = False

    @classmethod
    def from_table(cls, table: Mapping[str, Any], *, wide: bool, prefix: str, with_namespace: bool) -> Columns:
        """Choose from the definitions of a Table; narrow ones leave out what has a priority above 0."""
        definitions = table.get("columnDefinitions") or ()
        indexes = tuple(index for index, column in enumerate(definitions) if wide or not column.get("priority"))
        headers = tuple(str(definitions[index]["name"]).upper() for index in indexes)
        return cls(("NAMESPACE", *headers) if with_namespace else headers, indexes, prefix, with_namespace)

    def rows(self, table: Mapping[str, Any]) -> list[tuple[str, ...]]:
        """Return the cells of each row. The Tables of later events need not repeat their definitions."""
        return [self._row(row) for row in table.get("rows") or ()]

    def _row(self, row: Mapping[str, Any]) -> tuple[str, ...]:
        name, *rest = (_format_cell(row["cells"][index]) for index in self.indexes)
        cells = (self.prefix + name, *rest)
        return (row["object"]["metadata"].get("namespace") or "", *cells) if self.with_namespace else cells


def as_table(response: Mapping[str, Any], now: datetime) -> Mapping[str, Any]:
    """Return a server's answer if it is a Table, else a Table of names and ages made from the object or list that it is."""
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
    """One line: the first of several, with a mark that there are more."""
    if value is None:
        return ""
    if isinstance(value, bool):
        return str(value).lower()
    first, newline, _ = str(value).partition("\n")
    return f"{first}..." if newline else first
