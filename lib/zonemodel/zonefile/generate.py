"""Expansion of BIND's $GENERATE directive."""

import re
from typing import Final

MAX_GENERATED: Final = 65536
"""Maximum records per directive, enough for an IPv4 /16."""

_RANGE: Final = re.compile(r"(\d{1,10})-(\d{1,10})(?:/(\d{1,10}))?")
_DOLLAR: Final = re.compile(r"\\.|\$\$|\$(?:\{([^}]*)\})?", re.DOTALL)
_MODIFIERS: Final = re.compile(r"([+-]?\d{1,10})(?:,(\d{1,3})(?:,([doxXnN]))?)?")
_WIDTH: Final = re.compile(r"\$\{[+-]?\d{1,10},(\d{1,3})")

GENERATE_SYNTAX: Final = (
    "$GENERATE FIRST-LAST[/STEP] NAME [TTL] [IN] TYPE DATA, with $ or ${OFFSET[,WIDTH[,d|o|x|X|n|N]]} for the number"
)


class GenerateError(ValueError):
    """A $GENERATE directive is invalid."""


def parse_directive(line: str) -> tuple[range, str]:
    """Return the numbers and the template of a $GENERATE line. Raises GenerateError."""
    words = line.split(None, 2)
    if len(words) < 3 or not words[0].upper().endswith("$GENERATE"):
        raise GenerateError(f"incomplete $GENERATE directive; expected {GENERATE_SYNTAX}")
    return _parse_range(words[1]), words[2]


def _parse_range(text: str) -> range:
    """Parse `FIRST-LAST[/STEP]`, the inclusive range of a $GENERATE directive. Raises GenerateError."""
    match = _RANGE.fullmatch(text)
    if match is None:
        raise GenerateError(f"$GENERATE range {text!r} must be FIRST-LAST or FIRST-LAST/STEP")
    first, last, step = int(match[1]), int(match[2]), int(match[3] or 1)
    if first > last or not step:
        raise GenerateError(f"$GENERATE range {text!r} must be ascending, with a step of at least 1")
    if (last - first) // step >= MAX_GENERATED:
        raise GenerateError(f"$GENERATE range {text!r} exceeds {MAX_GENERATED} records")
    return range(first, last + 1, step)


def expand(line: str, number: int) -> str:
    """Substitute `number` for each `$` in a template. `$$` and an escaped `$` are literal. Raises GenerateError."""

    def replaced(match: re.Match[str]) -> str:
        if match[0] == "$$":
            return "$"
        if match[0].startswith("\\"):
            return "$" if match[0] == "\\$" else match[0]
        return str(number) if match[1] is None else _format_number(number, match[1])

    return _DOLLAR.sub(replaced, line)


def estimate_length(template: str, number: int) -> int:
    """Return about how long `expand` makes a template, without building that text."""
    widths = sum(int(match[1]) for match in _WIDTH.finditer(template))
    return len(template) + widths + template.count("$") * len(str(number))


def _format_number(number: int, modifiers: str) -> str:
    match = _MODIFIERS.fullmatch(modifiers)
    if match is None:
        raise GenerateError(f"invalid modifier ${{{modifiers}}}; expected ${{OFFSET[,WIDTH[,d|o|x|X|n|N]]}}")
    shifted, width, base = number + int(match[1]), int(match[2] or 0), match[3] or "d"
    if shifted < 0:
        raise GenerateError(f"modifier ${{{modifiers}}} gives a negative value for {number}")
    return _format_nibbles(shifted, width, base) if base in "nN" else f"{shifted:0{width}{base}}"


def _format_nibbles(number: int, width: int, base: str) -> str:
    """Format reversed, dot-separated nibbles as in ip6.arpa. `width` counts dots, so an even width ends in a dot."""
    digits = f"{number:{'x' if base == 'n' else 'X'}}".rjust((width + 1) // 2, "0")
    return ".".join(reversed(digits)) + "." * (2 * len(digits) == width)
