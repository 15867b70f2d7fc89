"""The syntax of durations in flags, annotations and settings: `30`, `1.5s`, `500ms`, `1h30m`, `90d` or `2w`."""

import re
from typing import Final

_UNITS_S: Final = {"ms": 0.001, "s": 1, "m": 60, "h": 3600, "d": 86400, "w": 604800}
_NUMBER: Final = r"[0-9]{1,12}(?:\.[0-9]*)?|\.[0-9]+"
_PART: Final = re.compile(rf"({_NUMBER})({'|'.join(_UNITS_S)})")
_DURATION: Final = re.compile(rf"(?:{_PART.pattern})+")


def parse_duration(text: str) -> float:
    """Return the seconds of a duration. Raises ValueError.

    Only a number that stands alone means seconds. `1h30` is invalid, because its author probably meant 30 minutes.
    """
    if re.fullmatch(_NUMBER, text):
        return float(text)
    if not _DURATION.fullmatch(text):
        raise ValueError(f"must be a duration, such as 30s, 5m, 1h30m or 7d, got {text!r}")
    return sum(float(number) * _UNITS_S[unit] for number, unit in _PART.findall(text))
