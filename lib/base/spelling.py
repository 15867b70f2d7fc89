"""Recognition of typing mistakes."""

import re
from collections.abc import Callable, Iterator
from os.path import commonprefix
from string import ascii_lowercase
from typing import Final

_DIGITS: Final = re.compile("[0-9]")
_NAME_CHARS: Final = f"{ascii_lowercase}0123456789-_."
_MIN_SUGGESTED_CHARS: Final = 3
_MAX_EDITED_CHARS: Final = 32


def is_one_edit_away(word: str, other: str) -> bool:
    """Return whether one character is missing, extra, wrong or swapped with its neighbor. Takes linear time."""
    if word == other or abs(len(word) - len(other)) > 1:
        return False
    start = len(commonprefix([word, other]))  # noqa: RUF071 - these are not paths
    word, other = word[start:], other[start:]
    is_swapped = word[:2] == other[:2][::-1] and word[2:] == other[2:]
    return is_swapped or word[1:] in (other, other[1:]) or word == other[1:]


def find_similar_name(name: str, domain: str, exists: Callable[[str], bool]) -> str | None:
    """Return an existing name below `domain` of which `name` is probably a misspelling.

    This tries the edits of the first 32 characters, so the cost does not depend on the number of known names.
    """
    editable_chars = min(len(name) - len(domain), _MAX_EDITED_CHARS)
    for other in sorted(filter(exists, _edits(name, editable_chars))):
        # Numbered hosts and very short names differ by one character on purpose.
        is_numbered = _DIGITS.sub("", name) == _DIGITS.sub("", other)
        is_short = len(other.partition(".")[0]) < _MIN_SUGGESTED_CHARS
        if not is_numbered and not is_short:
            return other
    return None


def _edits(word: str, editable_chars: int) -> Iterator[str]:
    for at in range(editable_chars):
        head, char, tail = word[:at], word[at], word[at + 1 :]
        yield head + tail
        yield head + tail[:1] + char + tail[1:]
        for other in _NAME_CHARS:
            yield f"{head}{other}{tail}"
            yield f"{head}{other}{char}{tail}"
