"""HTTP dates, Retry-After headers and RFC 3339 timestamps."""

from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from functools import lru_cache
from math import isfinite
from typing import Final

from lib.base import system

MAX_RETRY_AFTER_S: Final = 600.0
"""A cap, so that a misconfigured server or proxy cannot stall a client indefinitely."""


def parse_http_date(text: str) -> datetime | None:
    """Parse an HTTP date (RFC 9110 section 5.6.7) into an aware datetime, or return None if it is invalid."""
    try:
        timestamp = parsedate_to_datetime(text)
    except ValueError, OverflowError:
        return None
    return timestamp if timestamp.tzinfo else timestamp.replace(tzinfo=UTC)  # "-0000" parses as naive but means UTC.


def parse_retry_after(value: object, now: datetime | None = None) -> float | None:
    """Parse Retry-After (RFC 9110 section 10.2.3) into seconds from `now`, or return None if it is invalid.

    The result is clamped to the range 0 to MAX_RETRY_AFTER_S.
    """
    text = str(value).strip() if value is not None else ""
    seconds = _parse_delay_seconds(text)
    if seconds is None and (timestamp := parse_http_date(text)):
        seconds = (timestamp - (now or utc_now())).total_seconds()
    return None if seconds is None else min(max(seconds, 0.0), MAX_RETRY_AFTER_S)


def _parse_delay_seconds(text: str) -> float | None:
    try:
        seconds = float(text)
    except ValueError:
        return None
    return seconds if seconds >= 0 and (isfinite(seconds) or text.isdecimal()) else None


def utc_now() -> datetime:
    return datetime.fromtimestamp(system.time(), UTC)


def format_time(timestamp: datetime) -> str:
    """Format as RFC 3339 in UTC, with second precision."""
    return f"{timestamp.astimezone(UTC).isoformat()[:19]}Z"  # Several times faster than strftime.


def format_micro_time(timestamp: datetime) -> str:
    """Format as RFC 3339 in UTC, with microsecond precision."""
    return timestamp.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def parse_time(timestamp: object) -> datetime | None:
    """Parse an RFC 3339 timestamp, or return None if it is invalid."""
    if not isinstance(timestamp, str):
        return None
    try:
        instant = datetime.fromisoformat(timestamp)
    except ValueError:
        return None
    return instant if instant.tzinfo is not None else instant.replace(tzinfo=UTC)


def format_now() -> str:
    """Return the current time in the form of `format_time`."""
    return _format_second(int(system.time()))


@lru_cache(maxsize=1)
def _format_second(second: int) -> str:
    return format_time(datetime.fromtimestamp(second, UTC))
