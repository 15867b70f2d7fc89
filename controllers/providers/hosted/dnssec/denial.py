"""Chains that prove which names and types do not exist: NSEC (RFC 4034 section 4) and NSEC3 (RFC 5155, RFC 9276)."""

import hashlib
from abc import ABC, abstractmethod
from base64 import b32hexdecode, b32hexencode
from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterable
from functools import lru_cache
from typing import Final, NamedTuple, override

from dns.rdatatype import RdataType
from dns.rdtypes.util import Bitmap

from lib.zonemodel.name import APEX, Fqdn, OwnerName, ancestors, label_octets, owner_fqdn, to_wire
from lib.zonemodel.rdtype import NS, NSEC, NSEC3, RRSIG

NSEC3_PARAMETERS: Final = b"\x01\x00\x00\x00\x00"
"""SHA-1 without opt-out, extra iterations or salt (RFC 9276 section 3.1)."""


class Link(NamedTuple):
    """A relative name and its position in the chain."""

    sort_key: str
    name: str


class DenialChain(ABC):
    """The sorted names of a zone, each of which has a record that points to the next one.

    `types_at` returns the authoritative types at a relative name.
    """

    rdtype: int

    def __init__(self, domain: Fqdn, types_at: Callable[[str], set[int]]) -> None:
        self._domain = domain
        self._types_at = types_at
        self._links: list[Link] = []
        self._names_with_data: set[str] = set()
        self._references: Counter[str] = Counter()
        """For each name in the chain, the number of names with data that require it to be there."""

    def update(self, changed_names: Iterable[str]) -> dict[str, bytes | None]:
        """Return the new rdata by owner name after the types at some names changed. None deletes a record."""
        touched = [Link(self._sort_key(name), name) for name in self._count_references(changed_names)]
        touched.sort()  # The links of a new zone are then appended, which is much faster than inserting them.
        records: dict[str, bytes | None] = {}
        for link in touched:
            if self._references[link.name]:
                self._insert(link)
            else:
                self._remove(link)
                records[self._owner(link)] = None
        # Adding or removing a link also changes the record of its predecessor, which points to it. The chain is a ring.
        count = len(self._links)
        positions = [bisect_left(self._links, link) for link in touched]
        for index in {(position - back) % count for position in positions for back in (0, 1)}:
            link, successor = self._links[index], self._links[(index + 1) % count]
            records[self._owner(link)] = self._rdata(frozenset(self._types_at(link.name)), successor)
        return records

    def _count_references(self, changed_names: Iterable[str]) -> set[str]:
        """Account for names that gained their first or lost their last RRset. Return all names that are affected."""
        affected = set(changed_names)
        for name in list(affected):
            has_data = bool(self._types_at(name))
            if has_data == (name in self._names_with_data):
                continue
            required = self._required_names(name)
            affected.update(required)
            if has_data:
                self._names_with_data.add(name)
                self._references.update(required)
            else:
                self._names_with_data.remove(name)
                self._references.subtract(required)
        return affected

    def _insert(self, link: Link) -> None:
        index = bisect_left(self._links, link)
        if not self._is_at(index, link):
            self._links.insert(index, link)

    def _remove(self, link: Link) -> None:
        del self._references[link.name]
        index = bisect_left(self._links, link)
        if self._is_at(index, link):
            del self._links[index]

    def _is_at(self, index: int, link: Link) -> bool:
        return index < len(self._links) and self._links[index] == link

    def _wire_name(self, name: str) -> bytes:
        return to_wire(owner_fqdn(OwnerName(name), self._domain))

    @abstractmethod
    def _required_names(self, name: str) -> list[str]:
        """Return the names that must be in the chain if `name` has data."""

    @abstractmethod
    def _sort_key(self, name: str) -> str: ...

    @abstractmethod
    def _owner(self, link: Link) -> str:
        """Return the relative owner name of a link's record."""

    @abstractmethod
    def _rdata(self, types: frozenset[int], successor: Link) -> bytes: ...


class NsecChain(DenialChain):
    """A chain of the names that have data, in canonical order."""

    rdtype = NSEC

    @override
    def _required_names(self, name: str) -> list[str]:
        return [name]

    @override
    def _sort_key(self, name: str) -> str:
        # Labels are compared from the right, and a shorter one sorts first (RFC 4034 section 6.1).
        if name == APEX:
            return ""
        # Escapes do not sort like the octets that they stand for, but hexadecimal digits do.
        return "\0".join([label_octets(label).hex() for label in reversed(name.split("."))])

    @override
    def _owner(self, link: Link) -> str:
        return link.name

    @override
    def _rdata(self, types: frozenset[int], successor: Link) -> bytes:
        return self._wire_name(successor.name) + _type_bitmap(types | {RRSIG, NSEC})


class Nsec3Chain(DenialChain):
    """A chain of hashed names, in the order of their hashes."""

    rdtype = NSEC3

    @override
    def _required_names(self, name: str) -> list[str]:
        return [name, *ancestors(name)]  # Empty non-terminals have records too (RFC 5155 section 7.1).

    @override
    def _sort_key(self, name: str) -> str:
        digest = hashlib.sha1(self._wire_name(name), usedforsecurity=False).digest()
        return b32hexencode(digest).decode().lower()

    @override
    def _owner(self, link: Link) -> str:
        return link.sort_key

    @override
    def _rdata(self, types: frozenset[int], successor: Link) -> bytes:
        # Nothing is signed at an empty non-terminal, or at a delegation without a DS record.
        if types - {NS}:
            types |= {RRSIG}
        next_hash = b32hexdecode(successor.sort_key.upper())
        return NSEC3_PARAMETERS + bytes([len(next_hash)]) + next_hash + _type_bitmap(types)


@lru_cache(maxsize=256)
def _type_bitmap(types: frozenset[int]) -> bytes:
    """Encode the Type Bit Maps field (RFC 4034 section 4.1.2)."""
    windows = Bitmap.from_rdtypes([RdataType.make(code) for code in types]).windows
    return b"".join(bytes((number, len(bits))) + bits for number, bits in windows)
