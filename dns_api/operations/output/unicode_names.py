"""The readable form of internationalized names. It is shown beside the ASCII form, because letters can look alike."""

import re
from typing import Final

import idna

_ASCII_LABEL: Final = re.compile(r"(?<![^\s.])xn--[a-z0-9-]{1,59}(?![^\s.])", re.IGNORECASE)


def to_unicode(text: str) -> str:
    """Return a name, or a value that has one, with its `xn--` labels decoded. It is empty if no label is valid."""
    decoded = _ASCII_LABEL.sub(_decode, text)
    return "" if decoded == text else decoded


def _decode(label: re.Match[str]) -> str:
    try:
        return idna.ulabel(label[0])
    except UnicodeError:
        return label[0]
