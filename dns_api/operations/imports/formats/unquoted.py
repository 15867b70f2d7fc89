"""Detection of mail policies and other lists of tags that were pasted into master file text without quotes.

A mail service shows `v=DMARC1; p=reject` without quotes. In a master file, the semicolon starts a comment, and a space
only separates strings (RFC 1035 section 5.1). The line would be valid, but would replace a working policy with a broken
policy.
"""

import re
from collections.abc import Iterator
from typing import Final

from lib.zonemodel.policies import SPF_LOOKALIKE, is_only_first_tag, policy_kind
from lib.zonemodel.zonefile.reader import Location, ZoneFileError

_MAX_STRING_OCTETS: Final = 255
_UNQUOTED_TEXT: Final = re.compile(
    r"""^(?P<owner>[^\s;"]*+)                 # The owner, which can be omitted.
    (?:[ \t]++(?:\d\w*+|IN)){0,2}
    [ \t]++(?:TXT|SPF|TYPE16)\b[ \t]*+
    (?:\(\s*+(?P<group>[^"();][^()]*+)\)      # A value in parentheses can have several lines.
    |(?P<line>[^\s"(;].*))""",
    re.IGNORECASE | re.MULTILINE | re.VERBOSE,
)
_FALSE_QUOTES: Final = "'`\u2018\u2019\u201c\u201d\u201e"
"""Quotation marks from web pages and mail programs. A master file treats them as part of the value."""
_SEPARATOR: Final = re.compile(r"(?<!\\)[\s;]")
_COMMENT: Final = re.compile(r"\s;(?!\s*+[a-z]++\s*+=).*", re.IGNORECASE)
"""A semicolon after a space starts a real comment, unless a tag such as `p=` follows."""


def find_unquoted_policies(text: str, name: str) -> Iterator[ZoneFileError]:
    """Yield an error, with the quoted form, for each policy that needs quotes in the text called `name`."""
    line, counted = 1, 0
    for match in _UNQUOTED_TEXT.finditer(text):
        written = _COMMENT.sub("", match["group"] or match["line"]).strip()
        value = " ".join(written.strip(f'"{_FALSE_QUOTES}').split())
        value = re.sub(r"\\([; ])", r"\1", value)
        if _SEPARATOR.search(written) and _is_policy(match["owner"].lower(), value):
            line, counted = line + text.count("\n", counted, match.start()), match.start()
            location = Location(name, line)
            problem = "without double quotes, this value loses its spaces and ends at the first semicolon"
            yield location.error(f"{problem}; write it as {_quote(value)}")


def _is_policy(owner: str, value: str) -> bool:
    kept = value.partition(";")[0].rstrip()
    is_cut = is_only_first_tag(owner, kept, lost=value.removeprefix(kept))
    # The line may omit its owner, so recognize a DKIM key without a version at any name.
    return is_cut or bool(policy_kind("any._domainkey.", value) or SPF_LOOKALIKE.match(value))


def _quote(value: str) -> str:
    """Quote a value, as several strings if it is too long for one. Most DKIM keys are."""
    strings = (value[start : start + _MAX_STRING_OCTETS] for start in range(0, len(value), _MAX_STRING_OCTETS))
    return " ".join('"' + each.replace('"', '\\"') + '"' for each in strings)
