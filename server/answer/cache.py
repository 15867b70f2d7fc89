"""A bounded store of the responses that the responder has built, so that a repeated query needs no lookup.

The cache knows nothing about DNS lookups. `responder.py` decides what may be stored and puts the parts together again.
"""

from typing import Final

from lib.zonemodel.name import WireName

MAX_CACHE_BYTES: Final = 32 << 20

KEY_NAME_OFFSET: Final = 11
"""The position of the QNAME in a query's key, after the transport and the header without its ID."""

_ENTRY_OVERHEAD_BYTES: Final = 310
"""The memory of an entry's tuple, of the headers of its byte strings, and of its slot in a dictionary that just grew."""

type CachedResponse = tuple[int, bytes, bytes, int, WireName, int, bytes]
"""A response without the parts that differ between two queries with the same key.

The items are the size of the query, the response's header after the ID, its bytes from the root label of the QNAME up to
the EDNS options, the size of those options, the apex of the zone, and the index of the QTYPE's counter.
The last item is empty unless several names share the entry; `missing.py` describes it.
Python unpacks only a plain tuple without a loop, so this is not a named tuple. Because it contains no container,
the garbage collector does not scan it again.
"""


class ResponseCache:
    """Responses by key, in two generations that each take up to half of `max_bytes`.

    New entries go to `recent`. When that is full, it replaces the older generation. An older entry that is used again
    moves back, so a flood of new names evicts only the entries that nobody asked for during a whole generation.
    """

    def __init__(self, max_bytes: int = MAX_CACHE_BYTES) -> None:
        self.recent: dict[bytes, CachedResponse] = {}
        self._older: dict[bytes, CachedResponse] = {}
        self._generation_bytes = max_bytes // 2
        self._free_bytes = self._generation_bytes

    def revive(self, key: bytes) -> CachedResponse | None:
        """Return an entry that is not in `recent`, and move it there."""
        entry = self._older.pop(key, None)
        if entry is not None:
            self.put(key, entry)
        return entry

    def put(self, key: bytes, entry: CachedResponse) -> None:
        size_bytes = len(key) + len(entry[2]) + len(entry[6]) + _ENTRY_OVERHEAD_BYTES
        if size_bytes > self._free_bytes:
            if size_bytes > self._generation_bytes:
                return
            self._older, self.recent, self._free_bytes = self.recent, {}, self._generation_bytes
        self._free_bytes -= size_bytes
        self.recent[key] = entry

    def clear(self) -> None:
        self._older, self.recent, self._free_bytes = {}, {}, self._generation_bytes
