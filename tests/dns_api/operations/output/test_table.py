"""Tests for table formatting."""

from datetime import UTC, datetime
from typing import Any

from dns_api.operations.output.table import Columns, TableWriter, as_table

NOW = datetime(2026, 1, 1, 0, 1, 40, tzinfo=UTC)


def table(*rows: list[Any], definitions: bool = True) -> dict[str, Any]:
    columns = [{"name": "Name", "priority": 0}, {"name": "Size"}, {"name": "Why", "priority": 1}]
    return {
        "kind": "Table",
        "columnDefinitions": columns if definitions else [],
        "rows": [{"cells": cells, "object": {"metadata": {"namespace": "ns"}}} for cells in rows],
    }


def test_later_rows_align_with_earlier_rows() -> None:
    layout = TableWriter()
    assert layout.format_rows([("NAME", "SIZE"), ("a", "1"), ("longer", "")]) == [
        "NAME     SIZE",
        "a        1",
        "longer",
    ]
    assert layout.format_rows([("b", "2")]) == ["b        2"]


def test_columns_honor_priority_prefix_and_namespace() -> None:
    source = table(["a", 1, "x"], ["b", None, "two\nlines"])
    narrow = Columns.from_table(source, wide=False, prefix="", with_namespace=False)
    assert (narrow.headers, narrow.rows(source)) == (("NAME", "SIZE"), [("a", "1"), ("b", "")])
    wide = Columns.from_table(source, wide=True, prefix="thing/", with_namespace=True)
    assert wide.headers == ("NAMESPACE", "NAME", "SIZE", "WHY")
    assert wide.rows(source)[1] == ("ns", "thing/b", "", "two...")
    assert wide.rows(table(["c", True, ""], definitions=False)) == [("ns", "thing/c", "true", "")]


def test_non_table_response_falls_back_to_name_and_age() -> None:
    obj = {"metadata": {"name": "a", "creationTimestamp": "2026-01-01T00:00:00Z"}}
    for answer in (obj, {"items": [obj], "metadata": {}}):
        source = as_table(answer, NOW)
        columns = Columns.from_table(source, wide=False, prefix="", with_namespace=True)
        assert columns.headers == ("NAMESPACE", "NAME", "AGE")
        assert columns.rows(source) == [("", "a", "100s")]
    assert as_table({"items": None, "metadata": {}}, NOW)["rows"] == []
