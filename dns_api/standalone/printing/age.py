"""Human-readable ages in kubectl's format."""

from datetime import datetime
from typing import Any

from lib.base.timestamp import parse_time

UNKNOWN = "<unknown>"
INVALID = "<invalid>"

_MINUTE_S = 60
_HOUR_S = 60 * _MINUTE_S
_DAY_S = 24 * _HOUR_S
_YEAR_S = 365 * _DAY_S


def format_age(timestamp: Any, now: datetime) -> str:
    """Format the age of an RFC 3339 timestamp. Return `<unknown>` if it is unset or `<invalid>` if it is malformed."""
    if timestamp in (None, ""):
        return UNKNOWN
    instant = parse_time(timestamp)
    return INVALID if instant is None else format_duration(int((now - instant).total_seconds()))


def format_duration(seconds: int) -> str:
    """Format a duration with at most two units, tolerating one second of clock skew."""
    if seconds < -1:
        return INVALID
    if seconds < 2 * _MINUTE_S:
        return f"{max(seconds, 0)}s"
    if seconds < 10 * _MINUTE_S:
        return _format_two_units(seconds, _MINUTE_S, "m", 1, "s")
    if seconds < 3 * _HOUR_S:
        return f"{seconds // _MINUTE_S}m"
    if seconds < 8 * _HOUR_S:
        return _format_two_units(seconds, _HOUR_S, "h", _MINUTE_S, "m")
    if seconds < 2 * _DAY_S:
        return f"{seconds // _HOUR_S}h"
    if seconds < 8 * _DAY_S:
        return _format_two_units(seconds, _DAY_S, "d", _HOUR_S, "h")
    if seconds < 2 * _YEAR_S:
        return f"{seconds // _DAY_S}d"
    if seconds < 8 * _YEAR_S:
        return _format_two_units(seconds, _YEAR_S, "y", _DAY_S, "d")
    return f"{seconds // _YEAR_S}y"


def _format_two_units(seconds: int, large_s: int, large: str, small_s: int, small: str) -> str:
    count, rest = divmod(seconds, large_s)
    return f"{count}{large}{rest // small_s}{small}" if rest >= small_s else f"{count}{large}"
