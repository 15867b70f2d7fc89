"""Immutable mappings with copy-on-write updates.

Entries are hashed into about sqrt(n) pages. An edit copies the page list and one page, so it costs O(sqrt(n)).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, MutableMapping
from math import isqrt
from typing import Final, TypeVar, overload

Key = TypeVar("Key")
Value = TypeVar("Value")
Default = TypeVar("Default")

_MIN_PAGES: Final = 8
_RESIZE_FACTOR: Final = 4
"""A map is rehashed when its ideal page count exceeds the actual count by this factor."""


class PersistentMap(Mapping[Key, Value]):
    """An immutable mapping. Use `edit` to derive a new version."""

    __slots__ = ("_mask", "_size", "pages")

    def __init__(self, pages: list[dict[Key, Value]], size: int) -> None:
        self.pages = pages
        self._mask = len(pages) - 1
        self._size = size

    @classmethod
    def with_capacity(cls, entries: int) -> PersistentMap[Key, Value]:
        """Return an empty mapping sized for the given number of entries."""
        return cls([{} for _ in range(_page_count(entries))], 0)

    @classmethod
    def from_mapping(cls, mapping: Mapping[Key, Value]) -> PersistentMap[Key, Value]:
        editor = cls.with_capacity(len(mapping)).edit()
        editor.update(mapping)
        return editor.finish()

    def edit(self) -> MapEditor[Key, Value]:
        """Return a mutable copy-on-write view."""
        return MapEditor(self)

    def __getitem__(self, key: Key) -> Value:
        return self.pages[hash(key) & self._mask][key]

    @overload
    def get(self, key: Key, /) -> Value | None: ...
    @overload
    def get(self, key: Key, /, default: Value | Default) -> Value | Default: ...
    def get(self, key: Key, /, default: object = None) -> object:
        return self.pages[hash(key) & self._mask].get(key, default)

    def __contains__(self, key: object) -> bool:
        return key in self.pages[hash(key) & self._mask]

    def __iter__(self) -> Iterator[Key]:
        for page in self.pages:
            yield from page

    def __len__(self) -> int:
        return self._size


class MapEditor(MutableMapping[Key, Value]):
    """A mutable copy of a `PersistentMap` that shares its unmodified pages."""

    __slots__ = ("_copied_pages", "_mask", "_pages", "_size")

    def __init__(self, before: PersistentMap[Key, Value]) -> None:
        self._pages = list(before.pages)
        self._mask = len(self._pages) - 1
        self._copied_pages: set[int] = set()
        self._size = len(before)

    def finish(self) -> PersistentMap[Key, Value]:
        """Return the new mapping. The editor must not be modified afterwards."""
        if self._size > _RESIZE_FACTOR * _RESIZE_FACTOR * len(self._pages) ** 2:
            resized = PersistentMap[Key, Value].with_capacity(self._size).edit()
            resized.update(self)
            return resized.finish()
        return PersistentMap(self._pages, self._size)

    def __getitem__(self, key: Key) -> Value:
        return self._pages[hash(key) & self._mask][key]

    def __setitem__(self, key: Key, value: Value) -> None:
        page = self._writable_page(key)
        self._size += key not in page
        page[key] = value

    def __delitem__(self, key: Key) -> None:
        del self._writable_page(key)[key]
        self._size -= 1

    def __contains__(self, key: object) -> bool:
        return key in self._pages[hash(key) & self._mask]

    def __iter__(self) -> Iterator[Key]:
        for page in self._pages:
            yield from page

    def __len__(self) -> int:
        return self._size

    def _writable_page(self, key: Key) -> dict[Key, Value]:
        """Return the page for a key, copying it on first write."""
        number = hash(key) & self._mask
        if number not in self._copied_pages:
            self._copied_pages.add(number)
            self._pages[number] = self._pages[number].copy()
        return self._pages[number]


def _page_count(entries: int) -> int:
    """Return a power of two near the square root of `entries`, and at least _MIN_PAGES."""
    return max(_MIN_PAGES, 1 << isqrt(entries).bit_length())
