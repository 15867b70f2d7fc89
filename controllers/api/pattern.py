"""User-supplied regular expressions, evaluated with RE2 in linear time and bounded memory."""

from typing import Any, Final

import re2

MAX_PATTERN_CHARS: Final = 512
PATTERN_MEMORY_BYTES: Final = 64 * 1024


class PatternError(ValueError):
    """A pattern that is too long, too complex or not valid RE2 syntax."""


class Pattern:
    """A compiled RE2 pattern. The constructor raises PatternError for an invalid pattern."""

    __slots__ = ("_compiled",)

    def __init__(self, text: str) -> None:
        if len(text) > MAX_PATTERN_CHARS:
            raise PatternError(f"pattern must be at most {MAX_PATTERN_CHARS} characters, got {len(text)}")
        self._compiled: Any = _compile(text)

    @property
    def size(self) -> int:
        """The number of instructions in the compiled pattern, which bounds the time to match each byte of input."""
        return int(self._compiled.programsize)

    def fullmatch(self, text: str) -> bool:
        return _try_match(self._compiled.fullmatch, text)

    def search(self, text: str) -> bool:
        return _try_match(self._compiled.search, text)


def _compile(text: str) -> Any:
    options = re2.Options()
    options.max_mem = PATTERN_MEMORY_BYTES
    options.log_errors = False
    try:
        return re2.compile(text, options)
    except (re2.error, UnicodeEncodeError) as error:
        reason = error.args[0] if error.args else "invalid pattern"
        raise PatternError(reason.decode() if isinstance(reason, bytes) else str(error)) from error


def _try_match(match: Any, text: str) -> bool:
    try:
        return match(text) is not None
    # A string with an unpaired surrogate cannot be encoded as UTF-8 for RE2, so it counts as no match.
    except UnicodeEncodeError:
        return False
