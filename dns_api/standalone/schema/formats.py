"""Patterns (RE2 syntax) and string formats in CRD schemas."""

import ipaddress
import re
from datetime import date
from functools import lru_cache
from typing import Any, Final, override

import re2


class Pattern:
    """A compiled RE2 expression that may match anywhere in the text."""

    __slots__ = ("_compiled", "text")

    def __init__(self, text: str) -> None:
        """Compile `text`. Raises ValueError if it is not valid RE2 syntax."""
        options = re2.Options()
        options.log_errors = False
        try:
            compiled: Any = re2.compile(text, options=options)
        except re2.error as error:
            raise ValueError(_format_re2_error(error)) from error
        self._compiled = compiled
        self.text = text

    @override
    def __reduce__(self) -> tuple[type[Pattern], tuple[str]]:
        return Pattern, (self.text,)

    def matches(self, subject: str) -> bool:
        if len(subject) > _MAX_CACHED_CHARS:
            return self._search(subject)
        return _search_cached(self, subject)

    def _search(self, subject: str) -> bool:
        return self._compiled.search(subject) is not None


# A call into RE2 costs more than all other checks of a list item, and short values such as record types keep recurring.
_MAX_CACHED_CHARS: Final = 64
_search_cached: Final = lru_cache(maxsize=256)(Pattern._search)


def _format_re2_error(error: Exception) -> str:
    reason = error.args[0] if error.args else ""
    return reason.decode() if isinstance(reason, bytes) else str(reason)


FORMATS_BY_TYPE: Final = {
    "string": ("byte", "date-time", "ipv4", "ipv6"),
    "integer": ("int32", "int64"),
    "number": ("double",),
}


def matches_format(name: str, text: str) -> bool:
    """Check a string format. The formats of numbers are checked elsewhere."""
    return name not in _CHECKS or _CHECKS[name](text)


def _is_base64(text: str) -> bool:
    return _BASE64.fullmatch(text) is not None


def _is_ipv4(text: str) -> bool:
    """Check for an IPv4 address. Like Kubernetes, this accepts leading zeros and IPv4 embedded in IPv6."""
    return "." in text and _is_address(text)


def _is_ipv6(text: str) -> bool:
    return ":" in text and _is_address(text)


def _is_address(text: str) -> bool:
    if "%" in text:
        return False
    try:
        ipaddress.ip_address(_without_leading_zeros(text))
    except ValueError:
        return False
    return True


def _without_leading_zeros(text: str) -> str:
    if ":" in text:
        return text
    return ".".join(octet.lstrip("0") or "0" if octet.isdigit() else octet for octet in text.split("."))


def _is_date(text: str) -> bool:
    if not _DATE_PATTERN.fullmatch(text):
        return False
    try:
        date.fromisoformat(text)
    except ValueError:
        return False
    return True


def _is_date_time(text: str) -> bool:
    return _parse_date_time_cached(text) if len(text) <= _MAX_CACHED_CHARS else _parse_date_time(text)


def _parse_date_time(text: str) -> bool:
    day, separator, time_of_day = text.lower().partition("t")
    return bool(separator) and _is_date(day) and _TIME_OF_DAY.fullmatch(time_of_day) is not None


_parse_date_time_cached: Final = lru_cache(maxsize=64)(_parse_date_time)
# These run for every condition. They take linear time, and `re` is several times faster than RE2 on short text.
_DATE_PATTERN: Final = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}")
_TIME_OF_DAY: Final = re.compile(r"([01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9](.[0-9]+)?(z|[+-][0-9]{2}:[0-9]{2})")
_BASE64: Final = re.compile(r"(?:[A-Za-z0-9+/]{4})*+(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?")
_CHECKS: Final = {"byte": _is_base64, "date-time": _is_date_time, "ipv4": _is_ipv4, "ipv6": _is_ipv6}
