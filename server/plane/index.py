"""A zone index whose content is in native memory. Python objects are created only for the names that are read."""

from collections.abc import Iterable, Iterator, Mapping
from itertools import batched
from typing import Final, override

from lib.zonemodel.name import WireName
from lib.zonemodel.presentation import format_name
from lib.zonemodel.rrset import RRset
from server._native import BulkZone
from server.zone.index import RRsetsByType, ZoneChanges, ZoneIndex
from server.zone.validation import InvalidZoneError

_BATCH_SIZE: Final = 1000
"""Owners per native call, which bounds how long the GIL is held."""


class NativeIndex(ZoneIndex):
    """A view of a native zone. Creating a version raises InvalidZoneError if native code rejects an RRset."""

    __slots__ = ("bulk", "origin", "sets")

    def __init__(self, bulk: BulkZone) -> None:
        self.bulk = bulk
        self.origin = WireName(bulk.apex)
        self.sets = _RRsetView(bulk)

    @classmethod
    def convert(cls, index: ZoneIndex) -> NativeIndex:
        """Copy an index to native memory, unless it is already there."""
        if isinstance(index, NativeIndex):
            return index
        return cls(BulkZone(index.origin, len(index.sets)))._with_owners(index.sets.items())

    @override
    def with_changes(self, changes: ZoneChanges) -> NativeIndex:
        return self._with_owners(self._edited_owners(changes).items())

    def _with_owners(self, owners: Iterable[tuple[WireName, RRsetsByType]]) -> NativeIndex:
        bulk = self.bulk
        rows = ((owner, [(each.rdtype, each.ttl_s, each.rdatas) for each in sets.values()]) for owner, sets in owners)
        try:
            for batch in batched(rows, _BATCH_SIZE, strict=False):
                bulk = bulk.with_owners(list(batch))
        except (ValueError, RuntimeError) as error:  # RuntimeError is a Rust panic.
            raise InvalidZoneError(f"cannot update the zone {format_name(self.origin)}: {error}") from error
        return NativeIndex(bulk)

    @override
    def child_count(self, name: WireName) -> int | None:
        return self.bulk.child_count(name)

    @override
    def has(self, name: WireName, type_: int) -> bool:
        return self.bulk.has(name, type_)

    @override
    def chain_length(self, parameters: bytes) -> int:
        return self.bulk.chain_length(parameters)

    @override
    def predecessor(self, parameters: bytes, name: WireName) -> WireName | None:
        return self.bulk.predecessor(parameters, name)


class _RRsetView(Mapping[WireName, RRsetsByType]):
    __slots__ = ("_bulk",)

    def __init__(self, bulk: BulkZone) -> None:
        self._bulk = bulk

    @override
    def __getitem__(self, name: WireName) -> RRsetsByType:
        if rrsets := self._bulk.rrsets(name):
            return {type_: RRset(name, type_, ttl_s, rdatas) for type_, ttl_s, rdatas in rrsets}
        raise KeyError(name)

    @override
    def __iter__(self) -> Iterator[WireName]:
        page = 0
        while (names := self._bulk.owners(None, page)) is not None:
            yield from names
            page += 1

    @override
    def __len__(self) -> int:
        return self._bulk.owner_count()
