"""Characters that get into a TXT value when it is copied from a mail, a document or a web page.

They are hard or impossible to see, but a receiver that compares the value, or looks for `v=spf1` at its start, fails.
"""

import re
import unicodedata
from typing import Final

_QUOTE: Final = re.compile(r"[\u201a\u201c-\u201f\u2033\u00ab\u00bb\uff02]|(?<!\w)[\u2018\u2019]|[\u2018\u2019](?!\w)")
"""A typographic quotation mark. Between two letters, it is an apostrophe."""
_IN_PLAIN_QUOTES: Final = re.compile(r"(['`]).*\1", re.DOTALL)
"""The command prompt of Windows passes on the single quotes of a command that was written for another shell."""
_INVISIBLE_CATEGORIES: Final = frozenset({"Cc", "Cf", "Zl", "Zp", "Zs"})
_WINDOWS_TEXT: Final = re.compile(rb"[\t\n\r -~\x84\x91-\x94\xa0\xab\xad\xbb]*")
"""ASCII with such characters in Windows-1252. Other octets that are not UTF-8 are taken for binary data."""


def find_stray_character(octets: bytes) -> tuple[str, str] | None:
    """Return the name of the first such character in a TXT value, and the value without any of them."""
    try:
        text = octets.decode()
    except UnicodeDecodeError:
        text = octets.decode("cp1252") if _WINDOWS_TEXT.fullmatch(octets) else ""
    if _IN_PLAIN_QUOTES.fullmatch(text):
        return f"the quotes {text[0]}", text[1:-1]
    if text.isascii() and text.isprintable():
        return None
    quote = _QUOTE.search(text)
    stray = quote[0] if quote else next(filter(_is_invisible, text), None)
    if stray is None:
        return None
    title = f"{'the curly quote' if quote else 'the invisible character'} U+{ord(stray):04X}"
    if name := unicodedata.name(stray, ""):
        title += f" ({name.lower()})"
    visible = (" " if each.isspace() else "" if _is_invisible(each) else each for each in _QUOTE.sub("", text))
    return title, "".join(visible).strip()


def _is_invisible(character: str) -> bool:
    return character != " " and unicodedata.category(character) in _INVISIBLE_CATEGORIES
