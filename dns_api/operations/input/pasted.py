"""Record values as people copy them from a zone file, such as a DKIM key in parentheses over several lines."""

import re
from typing import Final

from lib.zonemodel.records.txt import TEXT_TYPES

_BYTE_ORDER_MARK: Final = "\ufeff"
"""Some editors start a file with it, and it is copied with the text."""
_TOKEN: Final = re.compile(r'"(?:[^"\\\n]|\\.)*+"|\\.|;.*|[^"\\;()\s]++|\s++|.')
_QUOTED_TEXT: Final = re.compile(r'"|\(\s*+(?:"|;|$)')
"""The start of a TXT value in zone file syntax. Any other value is literal text, such as `(closed)`."""
_WHOLE_TEXT_RECORD: Final = re.compile(r'\S++\s++(?:\d++\s++)?IN\s++TXT\s++[("]')


def normalize_pasted(text: str) -> str:
    """Return text without Windows line ends, and without the byte order mark of each file that it was copied from."""
    return text.replace("\r\n", "\n").replace(f"\n{_BYTE_ORDER_MARK}", "\n").removeprefix(_BYTE_ORDER_MARK)


def split_values(kind: str, text: str) -> list[str]:
    """Return one value for each line. As in a zone file, parentheses continue a value on the next line."""
    values: list[list[str]] = []
    depth = 0
    for line in filter(None, map(str.strip, text.split("\n"))):
        if depth <= 0:
            values.append([])
            depth = 0
        values[-1].append(line)
        if depth or _is_zone_syntax(kind, line):
            tokens = _TOKEN.findall(line)
            depth += tokens.count("(") - tokens.count(")")
    return ["\n".join(lines) for lines in values]


def unwrap_value(kind: str, text: str) -> str:
    """Return a value on one line, without parentheses and the comments in or after them. Raises ValueError.

    An earlier semicolon is kept, because it is more likely a part of the value that lacks its quotes.
    """
    text = text.removeprefix(_BYTE_ORDER_MARK)
    if kind in TEXT_TYPES and _WHOLE_TEXT_RECORD.match(text):
        raise ValueError("it is a whole record, so give its name as the name, and only what follows TXT as the value")
    tokens = _TOKEN.findall(text) if _is_zone_syntax(kind, text) else []
    if "(" not in tokens:
        return text
    if tokens.count("(") != tokens.count(")"):
        raise ValueError("its parentheses are not balanced")
    start = tokens.index("(")
    rest = (" " if token in ("(", ")") or token.isspace() else token for token in tokens[start:] if token[0] != ";")
    return "".join([*tokens[:start], *rest]).strip()


def _is_zone_syntax(kind: str, text: str) -> bool:
    return kind not in TEXT_TYPES or bool(_QUOTED_TEXT.match(text) or _WHOLE_TEXT_RECORD.match(text))
