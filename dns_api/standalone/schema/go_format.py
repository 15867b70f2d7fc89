"""Go-compatible value formatting, so that error messages match those of kube-apiserver."""

import math
from typing import Any

import orjson

_ESCAPES = {
    "\a": r"\a",
    "\b": r"\b",
    "\f": r"\f",
    "\n": r"\n",
    "\r": r"\r",
    "\t": r"\t",
    "\v": r"\v",
    "\\": r"\\",
    '"': r"\"",
}
_HTML = str.maketrans({"<": "\\u003c", ">": "\\u003e", "&": "\\u0026", "\u2028": "\\u2028", "\u2029": "\\u2029"})
_MAX_QUOTED_CHARS = 1024
_INT64_LIMIT = 1 << 63
_MAX_DECIMAL_EXPONENT = 5


def quote(text: str) -> str:
    """Return `text` as Go's `%q` prints it: double quotes, unprintable characters escaped. A long text is cut."""
    if len(text) > _MAX_QUOTED_CHARS:
        text = f"{text[:_MAX_QUOTED_CHARS]}..."
    if text.isprintable() and '"' not in text and "\\" not in text:
        return f'"{text}"'
    return '"' + "".join(_escape_char(char) for char in text) + '"'


def _escape_char(char: str) -> str:
    if char in _ESCAPES:
        return _ESCAPES[char]
    if char.isprintable():
        return char
    code = ord(char)
    if code < 0x80:
        return f"\\x{code:02x}"
    return f"\\u{code:04x}" if code < 0x10000 else f"\\U{code:08x}"


def format_number(value: float) -> str:
    """Return a number as Go's `%v` prints it: `5`, `0.5`, and `1e+06` for a float of a million."""
    if isinstance(value, int):
        return str(value)
    if not math.isfinite(value):
        return {math.inf: "+Inf", -math.inf: "-Inf"}.get(value, "NaN")
    shortest = next(text for digits in range(18) if float(text := f"{value:.{digits}e}") == value)
    mantissa, _, exponent_text = shortest.partition("e")
    exponent = int(exponent_text)
    if exponent < -4 or exponent > _MAX_DECIMAL_EXPONENT:
        return f"{mantissa}e{'-' if exponent < 0 else '+'}{abs(exponent):02d}"
    decimals = max(0, len(mantissa.lstrip("-").replace(".", "")) - 1 - exponent)
    return f"{value:.{decimals}f}"


def format_value(value: Any) -> str:
    """Format any JSON value, quoting strings."""
    if isinstance(value, str):
        return quote(value)
    return format_number(value) if type(value) in (int, float) else format_json(value)


def format_json(value: Any) -> str:
    """Return compact JSON with sorted keys and HTML characters escaped, as Go's json.Marshal writes it."""
    return orjson.dumps(_normalize_numbers(value), option=orjson.OPT_SORT_KEYS).decode().translate(_HTML)


def _normalize_numbers(value: Any) -> Any:
    """Convert whole floats to integers and integers outside int64 to floats, as Go does."""
    if isinstance(value, dict):
        return {key: _normalize_numbers(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_normalize_numbers(item) for item in value]
    if type(value) is float and value.is_integer() and abs(value) < _INT64_LIMIT:
        return int(value)
    if type(value) is int and not -_INT64_LIMIT <= value < _INT64_LIMIT:
        return float(value)
    return value
