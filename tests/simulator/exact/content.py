"""The records of a zone, and the replies that follow from them. Names are relative, and the apex is `@`."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

APEX: Final = "@"

type Key = tuple[str, str]
"""A name and a type."""


@dataclass(frozen=True, slots=True)
class RRset:
    """`values` are in zone file syntax, except that a TXT value is its joined strings."""

    ttl_s: int
    values: frozenset[str]

    def __str__(self) -> str:
        return f"{self.ttl_s} {sorted(self.values)}"


type Content = dict[Key, RRset]


@dataclass(frozen=True, slots=True)
class Reply:
    """`kind` is the type of the records, `referral`, `NODATA` or `NXDOMAIN`."""

    kind: str
    records: RRset | None = None

    def __str__(self) -> str:
        return f"{self.kind} {self.records}" if self.records else self.kind


NO_DATA: Final = Reply("NODATA")
NO_NAME: Final = Reply("NXDOMAIN")


def ancestors(name: str) -> Iterator[str]:
    """Yield the names above a name, from the nearest to the apex."""
    while name != APEX:
        name = name.partition(".")[2] or APEX
        yield name


def is_at_or_below(name: str, other: str) -> bool:
    return name == other or other in ancestors(name)


def wildcard_below(name: str) -> str:
    return "*" if name == APEX else f"*.{name}"


def existing_names(content: Content) -> set[str]:
    """Return the names with records, and the empty non-terminals."""
    return {APEX, *(each for name, _ in content for each in (name, *ancestors(name)))}


def cut_above(content: Content, name: str) -> str | None:
    """Return the highest delegation at or above a name."""
    cuts = [each for each in (name, *ancestors(name)) if each != APEX and (each, "NS") in content]
    return cuts[-1] if cuts else None


def look_up(content: Content, name: str, rdtype: str) -> Reply:
    """Return the first step of an answer (RFC 1034 section 4.3.2, RFC 4592 section 3.3)."""
    cut = cut_above(content, name)
    if cut is not None and (cut, "DS") != (name, rdtype):
        return Reply("referral", content[cut, "NS"])
    for owner in ancestors(name):
        if redirection := content.get((owner, "DNAME")):  # RFC 6672 section 3.2.
            target = name.removesuffix(owner) + min(redirection.values)
            return Reply("CNAME", RRset(redirection.ttl_s, frozenset({target})))
    existing = existing_names(content)
    if name not in existing:
        name = wildcard_below(next(each for each in ancestors(name) if each in existing))
    if name not in existing:
        return NO_NAME
    for kind in (rdtype, "CNAME"):
        if (name, kind) in content:
            return Reply(kind, content[name, kind])
    return NO_DATA


def proven_types(content: Content, *, has_empty_names: bool) -> dict[str, set[str]]:
    """Return the names of the NSEC chain with their types. An NSEC3 chain also has the empty non-terminals."""
    types: dict[str, set[str]] = {}
    for name, rdtype in content:
        cut = cut_above(content, name)
        if cut is None or (cut == name and rdtype in ("NS", "DS")):
            types.setdefault(name, set()).add(rdtype)
    if has_empty_names:
        for empty in {each for name in types for each in ancestors(name)}:
            types.setdefault(empty, set())
    return types
