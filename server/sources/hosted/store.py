"""Loading of snapshots into the catalog, incrementally where possible."""

import asyncio
import hashlib
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Final

from lib.kube.objects import ObjectKey
from lib.zonemodel import rdtype
from lib.zonemodel.name import Fqdn, WireName, to_wire
from lib.zonemodel.rrset import RRset
from server.sources.hosted.content import (
    LineDiff,
    RRsetKey,
    SnapshotContent,
    SnapshotHeader,
    compute_changes,
    diff_lines,
    parse_line,
    read_weights,
    same_synthesized_rrsets,
    update_weights,
)
from server.zone.catalog import Catalog
from server.zone.validation import InvalidZoneError, validate_changes, validate_zone
from server.zone.version import Zone

_MAX_INLINE_LINES: Final = 300
"""Larger changes are compiled in a thread so that they do not block queries."""


@dataclass(frozen=True, slots=True)
class ServedSnapshot:
    """The snapshot served for a domain, with its HostedZone key and zone."""

    key: ObjectKey
    content: SnapshotContent
    zone: Zone

    def denies_cut(self, child: Fqdn) -> bool:
        """Return whether the zone is signed, and thus proves that there is no such child (RFC 4035 section 5.2)."""
        is_signed = bool(self.content.header.soa_signatures)
        return is_signed and rdtype.NS not in self.zone.index.rrsets_at(to_wire(child))


class SnapshotStore:
    """The served snapshots, indexed by domain and by HostedZone key.

    Attributes:
        withheld: The domains that are answered with SERVFAIL because their snapshot cannot be loaded.
    """

    def __init__(self, catalog: Catalog, has_master_file: Callable[[WireName], bool]) -> None:
        self._catalog = catalog
        self._has_master_file = has_master_file
        self._by_domain: dict[Fqdn, ServedSnapshot] = {}
        self._domains: dict[ObjectKey, Fqdn] = {}
        self.withheld: set[Fqdn] = set()

    def __iter__(self) -> Iterator[ServedSnapshot]:
        return iter(list(self._by_domain.values()))

    def __len__(self) -> int:
        return len(self._by_domain)

    def fingerprint(self) -> str:
        """Return a hash that is equal only for stores with the same snapshots."""
        snapshots = sorted(f"{each.key} {each.content.digest} {each.content.header!r}" for each in self)
        return hashlib.sha256("\n".join(snapshots).encode()).hexdigest()

    def has_master_file(self, domain: Fqdn) -> bool:
        """Return whether a domain is served from a master file, which takes precedence."""
        return self._has_master_file(to_wire(domain))

    def at(self, domain: Fqdn) -> ServedSnapshot | None:
        return self._by_domain.get(domain)

    def get(self, key: ObjectKey) -> ServedSnapshot | None:
        domain = self._domains.get(key)
        return None if domain is None else self._by_domain[domain]

    async def replace(
        self, key: ObjectKey, content: SnapshotContent, children: Iterable[tuple[ObjectKey, SnapshotContent]] = ()
    ) -> list[ServedSnapshot]:
        """Serve a snapshot, replacing any previous one for the same domain or HostedZone.

        Those of the waiting `children` that it delegates are served from the same moment, and are returned.
        Raises InvalidZoneError, and changes nothing, if the snapshot is invalid or cannot be loaded.
        """
        snapshot = await self._load(key, content)
        delegated = []
        for child_key, child in children:
            if not snapshot.denies_cut(child.header.domain):
                with suppress(InvalidZoneError):  # The child's own reconcile reports it.
                    delegated.append(await self._load(child_key, child))
        with self._catalog.as_one_change():
            for each in (*delegated, snapshot):
                self._install(each)
        return delegated

    async def _load(self, key: ObjectKey, content: SnapshotContent) -> ServedSnapshot:
        try:
            return ServedSnapshot(key, content, await self._build_zone(self.at(content.header.domain), content))
        except InvalidZoneError:
            raise
        except ValueError as error:  # A value cannot be encoded in wire format.
            raise InvalidZoneError(str(error)) from error

    def _install(self, snapshot: ServedSnapshot) -> None:
        key, content, zone = snapshot.key, snapshot.content, snapshot.zone
        domain = content.header.domain
        previous = self._by_domain.get(domain)
        if self.has_master_file(domain):
            return  # A master file was added in the meantime.
        secondary = content.header.secondary
        if secondary is not None and secondary.expired:
            self._catalog.mark_unavailable(zone.index.origin)
        else:
            self._catalog.replace(zone, content.header.transfer, key.namespace)
        self.withheld.discard(domain)
        if self._domains.get(key, domain) != domain:
            self.remove(key)
        if previous is not None:
            self._domains.pop(previous.key, None)
        self._by_domain[domain] = snapshot
        self._domains[key] = domain

    def remove(self, key: ObjectKey) -> None:
        """Stop serving the snapshot of a HostedZone."""
        domain = self._domains.get(key)
        if domain is not None:
            if not self.has_master_file(domain):
                self._catalog.remove(self._by_domain[domain].zone.index.origin)
            del self._by_domain[domain], self._domains[key]

    def withhold(self, domain: Fqdn) -> None:
        """Answer SERVFAIL for a domain, unless it is served. Otherwise a parent zone would deny that its names exist."""
        is_known = domain in self._by_domain or domain in self.withheld
        if not is_known and not self.has_master_file(domain):
            self._catalog.mark_unavailable(to_wire(domain))
            self.withheld.add(domain)

    def release(self, domain: Fqdn) -> None:
        """Stop withholding a domain."""
        if domain in self.withheld and not self.has_master_file(domain):
            self._catalog.remove(to_wire(domain))
        self.withheld.discard(domain)

    async def _build_zone(self, previous: ServedSnapshot | None, content: SnapshotContent) -> Zone:
        """Load a snapshot, reusing the previous version if possible. Raises ValueError if it is invalid."""
        if previous is None or not _can_update(previous.content.header, content.header):
            if sum(len(lines) for lines in content.pages.values()) <= _MAX_INLINE_LINES:
                return self._load_full(content)
            return await asyncio.to_thread(self._load_full, content)
        if previous.content.digest == content.digest and previous.content.header == content.header:
            return previous.zone
        diff = diff_lines(previous.content, content)
        if len(diff) > _MAX_INLINE_LINES:
            return await asyncio.to_thread(_apply_diff, previous.zone, content.header, diff)
        return _apply_diff(previous.zone, content.header, diff)

    def _load_full(self, content: SnapshotContent) -> Zone:
        """Load a full zone, using native code if it is available."""
        domain = content.header.domain
        synthesized = content.header.rrsets().values()
        zone = self._catalog.load_snapshot(
            to_wire(domain),
            synthesized,
            (page.text for page in content.pages.values()),
            lambda line: content.header.with_soa_signatures(parse_line(line, domain)),
        ) or Zone(validate_zone(content.zone_data()))
        zone.weights = read_weights(content)
        self._catalog.prepare(zone)
        return zone


def _can_update(old: SnapshotHeader, new: SnapshotHeader) -> bool:
    """Return whether the next version of a zone can be derived from the previous one."""
    # Expiry discards the loaded zone, and conversion changes where the signatures of the SOA come from.
    return old.secondary == new.secondary and same_synthesized_rrsets(old, new)


def _apply_diff(zone: Zone, header: SnapshotHeader, diff: LineDiff) -> Zone:
    """Return the next version of a zone. Raises ValueError if it is invalid."""

    def get_rrset(key: RRsetKey) -> RRset | None:
        return zone.index.rrsets_at(key[0]).get(key[1])

    changes = compute_changes(header, diff, get_rrset)
    after = zone.index.with_changes(changes)
    validate_changes(after, changes)
    return replace(zone.next_version(after, changes), weights=update_weights(zone.weights, diff, header.domain))
