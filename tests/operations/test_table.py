"""Tests for table formatting, event rows, and duration and address parsing."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

import pytest
import typer

from cli.flags import parse_address, parse_duration
from cli.objects.events import event_row, sort_events
from operations.output.table import Columns, TableWriter, as_table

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


def test_legacy_and_series_events_are_sorted_and_counted() -> None:
    old = {
        "metadata": {"name": "old"},
        "lastTimestamp": "2026-01-01T00:01:00Z",
        "firstTimestamp": "2026-01-01T00:00:00Z",
        "count": 3,
        "source": {"component": "core"},
        "message": "two\nlines",
    }
    new = {"metadata": {"name": "new", "creationTimestamp": "x"}, "eventTime": "2026-01-01T00:00:30.000000Z"}
    series = {**new, "series": {"count": 2, "lastObservedTime": "2026-01-01T00:01:30.000000Z"}}
    assert [each["metadata"]["name"] for each in sort_events([old, new])] == ["new", "old"]
    assert sort_events([series, old]) == [old, series]
    assert event_row(old, NOW) == ("40s (x3 over 100s)", "", "", "core", "two lines")
    assert event_row(series, NOW)[0] == "10s (x2 over 70s)"
    assert event_row({"metadata": {"name": "bare"}}, NOW) == ("<unknown>", "", "", "", "")


@pytest.mark.parametrize(
    ("text", "seconds"), [("30", 30), ("1.5s", 1.5), ("2m", 120), ("1h30m", 5400), ("1h2m3s", 3723), ("0", 0)]
)
def test_parse_duration_returns_seconds(text: str, seconds: float) -> None:
    assert parse_duration(text, "--timeout") == seconds


@pytest.mark.parametrize("text", ["", " ", "soon", "-1s", "1d", "5 m", "1m1h"])
def test_parse_duration_rejects_invalid_input(text: str) -> None:
    with pytest.raises(typer.BadParameter, match="must be a duration"):
        parse_duration(text, "--timeout")


@pytest.mark.parametrize(
    ("text", "address"),
    [("127.0.0.1:53", ("127.0.0.1", 53)), ("[::1]:0", ("::1", 0)), ("localhost:1", ("localhost", 1))],
)
def test_parse_address_returns_host_and_port(text: str, address: tuple[str, int]) -> None:
    assert parse_address(text, "--dns") == address


@pytest.mark.parametrize("text", ["", ":53", "127.0.0.1", "127.0.0.1:", "::1:53", "127.0.0.1:65536", "[]:1", "a:٣"])
def test_parse_address_rejects_invalid_input(text: str) -> None:
    with pytest.raises(typer.BadParameter, match=r"must be HOST:PORT") as caught:
        parse_address(text, "--dns")
    assert caught.value.param_hint == "--dns"
