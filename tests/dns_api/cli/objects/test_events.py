"""Tests for the order and the rows of Events."""

from datetime import UTC, datetime

from dns_api.cli.objects.events import event_row, sort_events

NOW = datetime(2026, 1, 1, 0, 1, 40, tzinfo=UTC)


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
