"""Tests for parsing HTTP dates and Retry-After."""

from datetime import UTC, datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lib.base.timestamp import MAX_RETRY_AFTER_S, parse_http_date, parse_retry_after

NOW = datetime(2030, 1, 2, 3, 4, 5, tzinfo=UTC)


@pytest.mark.parametrize(
    ("value", "seconds"),
    [
        ("0", 0.0),
        ("7", 7.0),
        (" 7 ", 7.0),
        (7, 7.0),
        ("1.5", 1.5),
        ("86400", MAX_RETRY_AFTER_S),
        ("9" * 400, MAX_RETRY_AFTER_S),
        ("Wed, 02 Jan 2030 03:04:15 GMT", 10.0),
        ("Wed, 02 Jan 2030 03:04:15 -0000", 10.0),
        ("Wednesday, 02-Jan-30 03:04:15 GMT", 10.0),
        ("Wed, 02 Jan 2030 03:04:00 GMT", 0.0),
        ("Thu, 03 Jan 2030 03:04:05 GMT", MAX_RETRY_AFTER_S),
        (None, None),
        ("", None),
        ("-1", None),
        ("nan", None),
        ("inf", None),
        ("soon", None),
        ("Wed, 99 Jan 2030 03:04:00 GMT", None),
        ("Wed, 99999999999999999999 Jan 2030 03:04:00 GMT", None),
        ("Wed, 02 Jan 2030 03:04:15 +99999999999999", None),
    ],
)
def test_retry_after_parses_seconds_and_dates_with_a_cap(value: object, seconds: float | None) -> None:
    assert parse_retry_after(value, NOW) == seconds


@given(st.text())
def test_retry_after_tolerates_arbitrary_input(text: str) -> None:
    found = parse_retry_after(text, NOW)
    assert found is None or 0.0 <= found <= MAX_RETRY_AFTER_S


@pytest.mark.parametrize(
    "text", ["Wed, 02 Jan 2030 03:04:05 GMT", "Wed, 02 Jan 2030 03:04:05 -0000", "Wed, 02 Jan 2030 04:04:05 +0100"]
)
def test_http_date_is_timezone_aware(text: str) -> None:
    found = parse_http_date(text)
    assert found is not None
    assert found.tzinfo is not None
    assert found == NOW


@pytest.mark.parametrize("text", ["", "now", "2030-01-02T03:04:05Z", "Wed, 02 Jan 2030 25:04:05 GMT"])
def test_invalid_http_date_returns_none(text: str) -> None:
    assert parse_http_date(text) is None
