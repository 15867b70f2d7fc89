"""Convert between the names that people grant, such as `shop` and `*.shop`, and the RE2 patterns that a Zone stores.

`shop` is that one name. `*.shop` is every name below it, at any depth, including the wildcard record, but not `shop`.
`*` is every name below the apex, and `@` is the apex. A pattern that means anything else stays a pattern.
"""

import re
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final, override

from controllers.api.grants import matches_name
from controllers.api.zone import ANY_NAME, HOSTNAMES, NamePattern, RecordGrant
from lib.zonemodel.name import APEX

_BELOW_APEX: Final = "[^@].*"
_DOT: Final = r"(?:\\\.|\[\.\])"
_LITERAL: Final = rf"(?:[a-z0-9_/@-]|{_DOT}|\\[\\*-]|\[\*\])+"
_ALTERNATIVE: Final = re.compile(
    rf"\^?(?:(?P<below>\.[*+]{_DOT})|(?P<both>\((?:\?:)?\.[*+]{_DOT}\)\?))?(?P<name>{_LITERAL})\$?"
)
_SAMPLE_LABELS: Final = ("x", "www", "0", "x.x", "_x", "*")


class Extent(Enum):
    EXACT = auto()
    BELOW = auto()
    PATTERN = auto()


@dataclass(frozen=True, slots=True)
class Names:
    """A set of names in a zone. `text` is a relative name, or the pattern if `extent` is PATTERN."""

    text: str
    extent: Extent = Extent.EXACT

    @classmethod
    def of(cls, name: str) -> Names:
        """Return the names that a relative name such as `shop` or `*.shop` stands for in a grant."""
        if name.startswith("*"):
            return cls(name.removeprefix("*").removeprefix(".") or APEX, Extent.BELOW)
        return cls(name)

    @override
    def __str__(self) -> str:
        if self.extent is Extent.BELOW:
            return "*" if self.text == APEX else f"*.{self.text}"
        if self.extent is Extent.EXACT:
            return self.text if self.is_plain else f"the wildcard record {self.text}"
        return "any hostname" if self.text == HOSTNAMES.name.pattern else f"names that match {self.text}"

    @property
    def is_plain(self) -> bool:
        """Whether a user can name this set, so that `of` returns it."""
        return self.extent is not Extent.PATTERN and not self.text.startswith("*")

    @property
    def pattern(self) -> str:
        if self.extent is Extent.PATTERN:
            return self.text
        literal = re.sub(r"[.*\\]", r"\\\g<0>", self.text)
        if self.extent is Extent.EXACT:
            return literal
        return _BELOW_APEX if self.text == APEX else rf".*\.{literal}"

    def describe(self, domain: str) -> str:
        """Spell out a plain set, as in `every name below shop.example.com`."""
        name = domain if self.text == APEX else f"{self.text}.{domain}"
        return f"every name below {name}" if self.extent is Extent.BELOW else f"only {name}"

    def has(self, name: str) -> bool:
        return matches_name(RecordGrant(name=NamePattern(pattern=self.pattern), types=()), name)

    def includes(self, other: Names) -> bool:
        """Return whether all of `other` is certainly in this set. Two different patterns cannot be compared."""
        if other.extent is Extent.EXACT:
            return self.has(other.text)
        if self == other:
            return True
        if self.extent is not Extent.BELOW:
            return False
        if other.extent is Extent.BELOW:
            return self.has(other.text)
        return self.text == APEX and not other.has(APEX)

    def overlaps(self, other: Names) -> bool:
        """Return whether this set is known to share a name with the plain set `other`. A pattern is only sampled."""
        if self.includes(other) or other.includes(self):
            return True
        if self.extent is not Extent.PATTERN or other.extent is not Extent.BELOW:
            return False
        suffix = "" if other.text == APEX else f".{other.text}"
        return any(self.has(label + suffix) for label in _SAMPLE_LABELS)


def parse_pattern(pattern: str) -> list[Names]:
    """Return the sets of names that a pattern lists, or else the pattern as the only set."""
    found: list[Names] = []
    for alternative in pattern.split("|"):
        if alternative in (ANY_NAME, ".+"):
            found += [Names(APEX), Names(APEX, Extent.BELOW)]
            continue
        if alternative == _BELOW_APEX:
            found.append(Names(APEX, Extent.BELOW))
            continue
        parts = _ALTERNATIVE.fullmatch(alternative)
        if parts is None or (APEX in alternative and alternative.strip("^$") != APEX):
            return [Names(pattern, Extent.PATTERN)]
        name = re.sub(r"\\(.)|\[(.)\]", r"\1\2", parts["name"])
        if not parts["below"]:
            found.append(Names(name))
        if parts["below"] or parts["both"]:
            found.append(Names(name, Extent.BELOW))
    return list(dict.fromkeys(found))
