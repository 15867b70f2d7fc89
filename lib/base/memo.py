"""A cache of computed results whose memory is limited in bytes."""

from collections.abc import Hashable
from typing import Final

ENTRY_BYTES: Final = 200
"""About what the dictionary and the objects of one entry take, beside their content."""
_MAX_SHARE: Final = 16


class Memo[K: Hashable, V]:
    """The results of a pure function, by a key that contains its whole input. The results must never be modified.

    A full memo starts again empty. A lookup then needs no bookkeeping, and threads can share the memo without a lock.
    """

    def __init__(self, max_bytes: int) -> None:
        self._max_bytes = max_bytes
        self._results: dict[K, V] = {}
        self.size_bytes = 0

    def get(self, key: K) -> V | None:
        return self._results.get(key)

    def put(self, key: K, result: V, size_bytes: int) -> V:
        """Store and return a result. `size_bytes` covers the key and the result. A large entry is not stored."""
        size_bytes += ENTRY_BYTES
        if size_bytes * _MAX_SHARE > self._max_bytes:
            return result
        if self.size_bytes + size_bytes > self._max_bytes:
            self._results, self.size_bytes = {}, 0
        self._results[key] = result
        self.size_bytes += size_bytes
        return result
