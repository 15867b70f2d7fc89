"""The HostedZone reconciler, which assembles, serves, caches and reports on snapshots.

If several HostedZones have the same domain, the oldest valid one is served. An incomplete or invalid snapshot
never replaces a served one, and an API server outage removes no zones. A zone that this server ought to serve but
cannot load is *withheld*: it is answered with SERVFAIL, and it keeps a new server from replacing a working one.
"""

import asyncio
import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

import structlog

from lib.base import system
from lib.kube.client import Client
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectKey
from lib.kube.workqueue import WorkerPool
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP, MAX_MISSING_KEYS, ServerState, group_selector
from lib.zonemodel.name import Fqdn, WireName, ancestors, to_wire, validate_domain_name
from lib.zonemodel.presentation import format_name
from lib.zonemodel.protocol.record import is_newer
from server.peers import CONTACT_TIMEOUT_S, WATCH_POLICY, PeerMonitor
from server.protocol.address import Address
from server.sources.hosted.cache import CacheWriter, SnapshotCache
from server.sources.hosted.content import SnapshotContent
from server.sources.hosted.manifest import (
    HOSTED_ZONES,
    IncompleteSnapshot,
    Manifest,
    PageObject,
    RejectedSnapshot,
    assemble,
    assemble_all,
    decode,
)
from server.sources.hosted.notify import NotifyRelay, is_from_primary
from server.sources.hosted.status import StatusReport, StatusReporter
from server.sources.hosted.store import SnapshotStore
from server.zone.catalog import Catalog
from server.zone.validation import InvalidZoneError

_DOMAIN_INDEX: Final = "domain"
_AWAITED_PARENT_INDEX: Final = "awaited-parent"
_CONTACT_INTERVAL_S: Final = 30.0

log = structlog.get_logger(__name__)


class HostedZoneWatcher:
    """A watcher that keeps the catalog in sync with HostedZones. Zones from master files take precedence."""

    def __init__(
        self,
        client: Client,
        namespace: str | None,
        name: str,
        catalog: Catalog,
        has_master_file: Callable[[WireName], bool],
        cache: SnapshotCache | None,
        withheld_wait_s: float,
        group: str = DEFAULT_SERVER_GROUP,
        peers: Sequence[Address] = (),
        missing_keys: Callable[[WireName], Sequence[str]] = lambda _: (),
    ) -> None:
        self._missing_keys = missing_keys
        self.store = SnapshotStore(catalog, has_master_file)
        self.peers = PeerMonitor(peers, self.is_in_contact)
        self._has_peers = bool(peers)
        self._catalog = catalog
        self._cache = cache
        self._cache_writer = None if cache is None else CacheWriter(cache)
        # The API server applies the selector, so the records of other groups never reach this process.
        self._informer: Informer[Manifest | PageObject] = Informer(
            client,
            HOSTED_ZONES,
            decode,
            namespace=namespace,
            label_selector=group_selector(group),
            policy=WATCH_POLICY if peers else None,
        )
        self._informer.add_index(_DOMAIN_INDEX, _index_by_domain)
        self._informer.add_index(_AWAITED_PARENT_INDEX, _index_by_awaited_parent)
        self._informer.subscribe(self._on_change)
        self._reporter = StatusReporter(client, name, self._get_manifest)
        self._informer.on_rollback = self._reporter.forget_writes
        self._queue = WorkerPool("snapshot", self._reconcile)
        self._notifications = NotifyRelay(self._queue.add)
        self._cached_contact_s: float | None = None
        self._synced = asyncio.Event()
        self._has_cached_zones = False
        self._withheld_wait_s = withheld_wait_s
        self._withheld_at_start: set[Fqdn] = set()
        self._wait_ends_at = -math.inf

    @property
    def is_ready(self) -> bool:
        """Whether the server has loaded all zones, from the API server or else from its cache.

        The wait for withheld zones is bounded, because an unready server gets no queries for its other zones either.
        For the same reason, a zone that is withheld later does not make the server unready.
        """
        if not self._synced.is_set():
            return self._has_cached_zones
        return not self._withheld_at_start or system.monotonic() >= self._wait_ends_at

    @property
    def is_complete(self) -> bool:
        """Whether the server has loaded every zone that the API server has for it."""
        return self._synced.is_set() and not self.store.withheld

    def contact_age_s(self) -> float:
        """Return the seconds since the last API server contact, including in a previous run, or infinity if unknown."""
        age_s = self._informer.contact_age_s()
        if age_s == math.inf and self._cached_contact_s is not None:
            return max(system.time() - self._cached_contact_s, 0.0)
        return age_s

    def is_in_contact(self) -> bool:
        """Return whether the watch works. Only a server with peers renews it often enough to know."""
        return self._informer.contact_age_s() <= CONTACT_TIMEOUT_S

    async def load(self) -> None:
        """Serve the cached snapshots. Raises CacheError if the cache directory is unusable."""
        if self._cache is None:
            return
        await asyncio.to_thread(self._cache.open)
        self._cached_contact_s = await asyncio.to_thread(self._cache.last_contact)
        for cached in await asyncio.to_thread(self._cache.load):
            if self.store.has_master_file(cached.content.header.domain):
                continue
            try:
                await self.store.replace(cached.key, cached.content)
            except InvalidZoneError as error:
                log.warning("Skipping invalid cached snapshot.", zone=cached.content.header.domain, reason=str(error))
        self._has_cached_zones = len(self.store) > 0
        if self._has_cached_zones:
            log.info("Serving cached snapshots.", zones=len(self.store), age_s=round(self.contact_age_s(), 1))

    async def load_objects(self, objects: Iterable[Mapping[str, Any]]) -> None:
        """Replace the cached snapshots with those of `objects`, a complete list that did not come from the API server."""
        snapshots = assemble_all(objects)
        for served in self.store:
            if served.key not in snapshots:
                await self._handle_deletion(served.key)
        for key, content in snapshots.items():
            if content is None:
                continue
            cached = self.store.at(content.header.domain)
            if cached is None or (cached.key == key and not _has_stale_serial(content, cached.content)):
                with suppress(InvalidZoneError):  # The watch reports it later.
                    await self._serve(key, content)
        self._has_cached_zones = len(self.store) > 0

    async def run(self) -> None:
        """Watch and reconcile until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._informer.run())
            group.create_task(self._queue.run(1))
            group.create_task(self._reporter.run())
            group.create_task(self._complete_initial_sync())
            if self._has_peers:
                group.create_task(self.peers.run())
            if self._cache_writer is not None:
                group.create_task(self._cache_writer.run(self._page_digests))
                group.create_task(self._record_contact_loop(self._cache_writer))

    async def wait_for_initial_sync(self, timeout_s: float) -> None:
        """Wait until all HostedZones are reconciled, the initial list fails, or `timeout_s` elapses.

        The cache can lag behind what the previous process served, so answering earlier could return older data.
        """
        try:
            async with asyncio.timeout(timeout_s):
                await self._informer.attempted.wait()
                if self._informer.synced.is_set():
                    await self._synced.wait()
        except TimeoutError:
            log.warning("Timed out waiting for the API server; starting with cached snapshots.", waited_s=timeout_s)

    def report_again(self) -> None:
        """Update the status of every served zone, because the TSIG keys have changed."""
        for served in self.store:
            if self._get_manifest(served.key) is not None:
                self._queue.add(served.key)

    def recheck_precedence(self, apexes: Iterable[WireName]) -> None:
        """Reconcile the HostedZones of domains that a master file has started or stopped serving."""
        for domain in (Fqdn(format_name(apex).removesuffix(".")) for apex in apexes):
            if (served := self.store.at(domain)) is not None and self.store.has_master_file(domain):
                self.store.remove(served.key)
            for manifest in self._manifests_for_domain(domain):
                self._queue.add(manifest.key)

    def relay_notify(self, apex: WireName, client: str) -> bool:
        """Pass a NOTIFY for a secondary zone on to the manager. Return whether it came from one of the primaries."""
        served = self.store.at(Fqdn(format_name(apex).removesuffix(".")))
        if served is None or not is_from_primary(served.content.header.secondary, client):
            return False
        self._notifications.record(served.key)
        return True

    def close(self) -> None:
        """Release the cache directory. Call this after `run` has stopped."""
        self._notifications.close()
        if self._cache is not None:
            self._cache.close()

    async def _complete_initial_sync(self) -> None:
        await self._informer.synced.wait()
        for served in self.store:
            self._queue.add(served.key)  # A cached HostedZone may have been deleted.
        await self._queue.join()
        self._withheld_at_start = set(self.store.withheld)
        self._wait_ends_at = system.monotonic() + self._withheld_wait_s
        self._catalog.complete = True
        self._synced.set()

    async def _record_contact_loop(self, writer: CacheWriter) -> None:
        await self._informer.synced.wait()
        while True:
            writer.record_contact(system.time() - self._informer.contact_age_s())
            await asyncio.sleep(_CONTACT_INTERVAL_S)

    def _on_change(self, change: Change[Manifest | PageObject]) -> None:
        for obj in (change.old, change.new):
            if isinstance(obj, PageObject):
                if self._may_be_referenced(obj):
                    self._queue.add(obj.zone)
            elif isinstance(obj, Manifest):
                self._queue.add(change.key)
                for candidate in self._manifests_for_domain(obj.domain)[:1]:  # One reconcile covers the whole domain.
                    self._queue.add(candidate.key)
                for child in self._informer.keys_by_index(_AWAITED_PARENT_INDEX, obj.domain):
                    self._queue.add(child)

    def _may_be_referenced(self, page: PageObject) -> bool:
        """Return False for a page of an earlier or a future snapshot. The event of its manifest covers the latter."""
        manifest = self._get_manifest(page.zone)
        return manifest is None or any(ref.name == page.key.name for ref in manifest.pages)

    async def _reconcile(self, key: ObjectKey) -> None:
        manifest = self._get_manifest(key)
        if manifest is None:
            await self._handle_deletion(key)
        else:
            # Oldest first, so a newer manifest is served only if no older one can be.
            for item in self._manifests_for_domain(manifest.domain) or [manifest]:
                await self._apply(item)
        self._release_withheld()

    def _release_withheld(self) -> None:
        """Stop withholding the domains that no longer have a HostedZone, or that a master file now serves."""
        for domain in list(self.store.withheld):
            if self.store.has_master_file(domain) or not self._manifests_for_domain(domain):
                self.store.release(domain)
        self._withheld_at_start &= self.store.withheld

    def _withhold(self, manifest: Manifest) -> None:
        if manifest.domain is not None and not validate_domain_name(manifest.domain):
            self.store.withhold(manifest.domain)

    async def _apply(self, manifest: Manifest) -> None:
        if self._find_awaited_parent(manifest) is not None:
            return
        key = manifest.key
        result = self._evaluate(manifest)
        if isinstance(result, IncompleteSnapshot):
            log.info("Waiting for snapshot pages.", object=str(key), missing=len(result.names))
            self._withhold(manifest)
            return
        rejection = result.message if isinstance(result, RejectedSnapshot) else ""
        if isinstance(result, SnapshotContent):
            try:
                await self._serve(key, result)
            except InvalidZoneError as error:
                rejection = str(error)
        # A zone that no server has ever loaded loses nothing in a rollout, so it must not delay one.
        if rejection and any(server.digest for server in manifest.servers):
            self._withhold(manifest)
        self._report(manifest, rejection)

    def _find_awaited_parent(self, manifest: Manifest) -> Fqdn | None:
        """Return the domain that must delegate a new zone first. Until then, answers from that zone would be bogus."""
        domain = manifest.domain
        if not manifest.awaits_cut or domain is None or self.store.at(domain) is not None:
            return None
        for above in map(Fqdn, ancestors(domain)):
            if self._manifests_for_domain(above):
                parent = self.store.at(above)
                return above if parent is None or parent.denies_cut(domain) else None
        return None

    def _find_waiting_children(self, parent: Fqdn) -> list[tuple[ObjectKey, SnapshotContent]]:
        children = []
        for each in self._informer.by_index(_AWAITED_PARENT_INDEX, parent):
            if isinstance(each, Manifest) and self._find_awaited_parent(each) == parent:
                content = self._evaluate(each)
                if isinstance(content, SnapshotContent):
                    children.append((each.key, content))
        return children

    def _evaluate(self, manifest: Manifest) -> SnapshotContent | IncompleteSnapshot | RejectedSnapshot:
        domain = manifest.domain
        if domain is not None and manifest.header is not None:
            if self.store.has_master_file(domain):
                return RejectedSnapshot(
                    f"{domain} is served from a master file, which takes precedence over HostedZone objects"
                )
            served = self.store.at(domain)
            owner = None if served is None else self._get_manifest(served.key)
            if owner is not None and owner.domain == domain and owner.creation_key < manifest.creation_key:
                return RejectedSnapshot(f"{domain} belongs to the older HostedZone {owner.key}")
        result = assemble(manifest, self._get_page)
        current = self.store.get(manifest.key)
        if isinstance(result, SnapshotContent) and current is not None and _has_stale_serial(result, current.content):
            # The manager reads our serial from the status and exceeds it.
            old, new = current.content.header.serial, result.header.serial
            return RejectedSnapshot(f"spec.serial must be greater than the served serial {old}, got {new}")
        return result

    async def _serve(self, key: ObjectKey, content: SnapshotContent) -> None:
        before = self.store.get(key)
        for child in await self.store.replace(key, content, self._find_waiting_children(content.header.domain)):
            self._queue.add(child.key)
            if self._cache_writer is not None:
                self._cache_writer.store(child.key, child.content)
        if self._cache_writer is not None and (before is None or before.content != content):
            self._cache_writer.store(key, content)

    async def _handle_deletion(self, key: ObjectKey) -> None:
        """Stop serving a deleted HostedZone, first switching to its successor so that there is no outage."""
        served = self.store.get(key)
        if served is not None:
            for successor in self._manifests_for_domain(served.content.header.domain):
                await self._apply(successor)
            self.store.remove(key)
            for successor in self._manifests_for_domain(served.content.header.domain):
                self._withhold(successor)  # Has no effect if the switch succeeded.
        self._reporter.forget(key)
        self._notifications.forget(key)
        if self._cache_writer is not None:
            self._cache_writer.delete(key)

    def _report(self, manifest: Manifest, rejection: str) -> None:
        served = self.store.get(manifest.key)
        missing_keys = self._missing_keys(to_wire(served.content.header.domain)) if served else ()
        report = StatusReport(
            manifest.generation,
            served.content.header.serial if served else 0,
            served.content.digest if served else "",
            ServerState.REJECTED if rejection else ServerState.SERVING,
            rejection,
            self._notifications.count(manifest.key),
            tuple(missing_keys[:MAX_MISSING_KEYS]) or None,
        )
        if self._reporter.report(manifest.key, report) and rejection:
            log.warning("Rejected snapshot.", object=str(manifest.key), reason=rejection)

    def _get_manifest(self, key: ObjectKey) -> Manifest | None:
        cached = self._informer.get(key)
        return cached if isinstance(cached, Manifest) else None

    def _get_page(self, key: ObjectKey) -> PageObject | None:
        cached = self._informer.get(key)
        return cached if isinstance(cached, PageObject) else None

    def _manifests_for_domain(self, domain: Fqdn | None) -> list[Manifest]:
        """Return the manifests of a domain, oldest first."""
        if domain is None:
            return []
        cached = self._informer.by_index(_DOMAIN_INDEX, domain)
        return sorted((item for item in cached if isinstance(item, Manifest)), key=lambda item: item.creation_key)

    def _page_digests(self) -> set[str]:
        return {digest for served in self.store for digest in served.content.pages}


def _has_stale_serial(new: SnapshotContent, served: SnapshotContent) -> bool:
    """Return whether secondaries would ignore a snapshot, because it changes the zone without a greater serial."""
    has_own_serial = new.header.secondary is None
    if new.header.domain != served.header.domain or not has_own_serial:
        return False
    is_changed = (new.header.serial, new.digest) != (served.header.serial, served.digest)
    return is_changed and not is_newer(new.header.serial, served.header.serial)


def _index_by_domain(obj: Manifest | PageObject) -> Iterator[Fqdn]:
    if isinstance(obj, Manifest) and obj.domain is not None:
        yield obj.domain


def _index_by_awaited_parent(obj: Manifest | PageObject) -> Iterator[str]:
    if isinstance(obj, Manifest) and obj.awaits_cut and obj.domain is not None:
        yield from ancestors(obj.domain)
