"""Snapshots into zones: what is served for each domain, and which manifest it came from.

Owns the step from one version to the next, in proportion to what changed, and the swap in the catalog. Never sees API objects.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from typing import Final

from kube.objects import ObjectKey
from server.sources.hosted.content import (
    LineDiff,
    RRsetKey,
    SnapshotContent,
    SnapshotHeader,
    compute_changes,
    diff_lines,
    parse_line,
    same_synthesized_rrsets,
)
from server.zone.catalog import Catalog
from server.zone.compile import Zone, compile_zone, estimate_recompile_cost, make_delta, recompile
from server.zone.index import ZoneChanges, ZoneIndex
from server.zone.validation import InvalidZoneError, validate_changes, validate_zone
from zonemodel.name import Fqdn, WireName, to_wire
from zonemodel.rrset import RRset

_MAX_INLINE_LINES: Final = 300
"""Record sets that are converted and compiled on the event loop; more of them go to a thread, so that queries are answered."""

_NATIVE_LINES_PER_RECOMPILE: Final = 60
"""How many lines native code compiles in the time that one name takes that hangs on others and is compiled again, at least."""


@dataclass(frozen=True, slots=True)
class ServedSnapshot:
    """The snapshot that answers for a domain."""

    key: ObjectKey
    content: SnapshotContent
    zone: Zone


class SnapshotStore:
    """Everything that is served from manifests. `other_source` tells which other source has an apex, if any."""

    def __init__(self, catalog: Catalog, other_source: Callable[[WireName], str | None]) -> None:
        self._catalog = catalog
        self._other_source = other_source
        self._by_domain: dict[Fqdn, ServedSnapshot] = {}
        self._domains: dict[ObjectKey, Fqdn] = {}

    def __iter__(self) -> Iterator[ServedSnapshot]:
        return iter(list(self._by_domain.values()))

    def __len__(self) -> int:
        return len(self._by_domain)

    def other_source(self, domain: Fqdn) -> str | None:
        """Return what other source has the domain, None for none."""
        return self._other_source(to_wire(domain))

    def at(self, domain: Fqdn) -> ServedSnapshot | None:
        """Return the snapshot that is served for a domain."""
        return self._by_domain.get(domain)

    def get(self, key: ObjectKey) -> ServedSnapshot | None:
        """Return what is served from this manifest."""
        domain = self._domains.get(key)
        return None if domain is None else self._by_domain[domain]

    async def replace(self, key: ObjectKey, content: SnapshotContent) -> None:
        """Serve this snapshot of a manifest, in place of whatever is served for its domain and from the manifest.

        Raises UnservableError and leaves everything as it was when the snapshot holds what no zone can hold, or a fault keeps it
        from being served.
        """
        domain = content.header.domain
        previous = self._by_domain.get(domain)
        try:
            zone = await self._build_zone(previous, content)
            patch = zone.table.patch
            if len(zone.table.nodes if patch is None else patch.names) > _MAX_INLINE_LINES:
                await asyncio.to_thread(self._catalog.prepare, zone)
        except InvalidZoneError:
            raise
        except ValueError as error:  # a value without a wire form
            raise InvalidZoneError(str(error)) from error
        self._catalog.replace(zone, content.header.transfer)
        if self._domains.get(key, domain) != domain:
            self.remove(key)
        if previous is not None:
            self._domains.pop(previous.key, None)
        self._by_domain[domain] = ServedSnapshot(key, content, zone)
        self._domains[key] = domain

    def remove(self, key: ObjectKey) -> None:
        """Stop serving what came from this manifest."""
        domain = self._domains.get(key)
        if domain is not None:
            self._catalog.remove(self._by_domain[domain].zone.index.origin)
            del self._by_domain[domain], self._domains[key]

    async def _build_zone(self, previous: ServedSnapshot | None, content: SnapshotContent) -> Zone:
        """Raises ValueError with the reason why the content is no zone."""
        if previous is None or not same_synthesized_rrsets(previous.content.header, content.header):
            if sum(len(lines) for lines in content.pages.values()) <= _MAX_INLINE_LINES:
                return _compile_full(content)
            return await asyncio.to_thread(self._compile_large, content)
        if previous.content.digest == content.digest and previous.content.header == content.header:
            return previous.zone
        diff = diff_lines(previous.content, content)
        if len(diff) > _MAX_INLINE_LINES:
            changed = await asyncio.to_thread(_apply_diff, previous.zone, content.header, diff)
        else:
            changed = _apply_diff(previous.zone, content.header, diff)
            if estimate_recompile_cost(previous.zone, *changed, _MAX_INLINE_LINES) <= _MAX_INLINE_LINES:
                return recompile(previous.zone, *changed)
        return await asyncio.to_thread(self._recompile_or_rebuild, previous.zone, content, *changed)

    def _recompile_or_rebuild(
        self, zone: Zone, content: SnapshotContent, after: ZoneIndex, changes: ZoneChanges
    ) -> Zone:
        """Make the next version from what differs or, where much hangs on that, whole, if that is faster."""
        limit = len(after.children) // _NATIVE_LINES_PER_RECOMPILE
        if (
            estimate_recompile_cost(zone, after, changes, limit) > limit
            and (native_zone := self._compile_native(content)) is not None
        ):
            return replace(native_zone, delta=make_delta(zone, changes))
        return recompile(zone, after, changes)

    def _compile_large(self, content: SnapshotContent) -> Zone:
        """Compile a whole zone, by way of the catalog where that is faster."""
        native_zone = self._compile_native(content)
        return _compile_full(content) if native_zone is None else native_zone

    def _compile_native(self, content: SnapshotContent) -> Zone | None:
        domain = content.header.domain
        synthesized = content.header.rrsets().values()
        return self._catalog.load_snapshot(
            to_wire(domain),
            synthesized,
            (page.text for page in content.pages.values()),
            lambda line: parse_line(line, domain),
        )


def _compile_full(content: SnapshotContent) -> Zone:
    return compile_zone(validate_zone(content.zone_data()))


def _apply_diff(zone: Zone, header: SnapshotHeader, diff: LineDiff) -> tuple[ZoneIndex, ZoneChanges]:
    """Return the content of the next version, and what differs, in proportion to that; raises UnservableError."""

    def present(key: RRsetKey) -> RRset | None:
        return zone.index.rrsets_at(key[0]).get(key[1])

    changes = compute_changes(header, diff, present)
    after = zone.index.with_changes(changes)
    validate_changes(after, changes)
    return after, changes
