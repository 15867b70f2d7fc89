"""Serials by domain: a domain that passes from one zone to another, or comes back, goes on from where it was.

Secondaries and resolvers know a domain, not the object behind it. What is remembered is lost with the process, which is no harm once
the clock has caught up.

What the provider writes beside the ledgers: HostedZone objects.

Owns the form of each write and what its failure means. Every write names the state that it replaces; a state that has moved on is
raised as Conflict, and the zone is looked at again.

Publishing: from a zone's ledger to the HostedZone that the name servers follow.

Owns the order of writes (pages, then the manifest, which commits), the deletion of pages that nobody needs, and the recovery of
what is published after a restart. Never judges a result.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final

import orjson
import structlog

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.group import HOSTED_ZONES, ZONE_UNITS
from controllers.api.patch import PatchOperation, resource_version_precondition
from controllers.api.zone_unit import ZoneUnit
from controllers.providers.hosted.parameters import ZoneHeader, in_zone_name_servers, without_addresses
from controllers.providers.hosted.zoneunit.snapshot import (
    DesiredRecordSets,
    PagePlan,
    RecordKey,
    SnapshotContent,
    SnapshotEntries,
    SnapshotEntry,
    SnapshotHistory,
    SnapshotLayout,
    ZoneCache,
    build_layout,
    desired_entries,
    infer_page_count,
    needs_base,
)
from controllers.providers.hosted.zoneunit.view import (
    HostedObject,
    HostedView,
    ManifestObject,
    PageObject,
    PublishAction,
    PublishDecision,
    parse_hosted_object,
)
from controllers.runtime.metrics import DRIFT_REPAIRS
from controllers.runtime.writes import Patch, run_concurrently, send_patch
from kube.client import Client
from kube.errors import AlreadyExists, Conflict, Forbidden, KubeError, NotFound, ResourceNotServed, RetryableError
from kube.mutation_cache import MutationCache
from kube.objects import ObjectKey, ObjectMeta
from zonemodel.hosted_zone import HostedZoneSpec, Page, PageRef, ServerState, Source
from zonemodel.records import RecordType
from zonemodel.snapshot import Snapshot, SnapshotError, assemble, next_serial


class SerialAllocator:
    """The newest serial of each domain as long as the clock has not passed it."""

    def __init__(self, wall_clock: Callable[[], datetime]) -> None:
        self._wall_clock = wall_clock
        self._newest: dict[str, int] = {}

    def __len__(self) -> int:
        """How many domains are remembered."""
        return len(self._newest)

    def next(self, domain: str, previous: int | None) -> int:
        """Return the serial after `previous`, which is the zone's own last one, and after all that the domain has had."""
        now_s = int(self._wall_clock().timestamp())
        serial = next_serial(previous, now_s)
        newest = self._newest.pop(domain, None)
        if newest is not None:
            serial = next_serial(newest, serial)
        self._prune(now_s)
        self._newest[domain] = serial
        return serial

    def _prune(self, now_s: int) -> None:
        """Drop the entries in front, which are the oldest, up to one that the clock has not passed yet."""
        while self._newest:
            domain, serial = next(iter(self._newest.items()))
            if next_serial(serial, now_s) != now_s % 2**32:
                return
            del self._newest[domain]


class HostedZoneWriter:
    """Writes through one client; raises KubeError."""

    def __init__(self, client: Client) -> None:
        self._client = client

    async def fetch(self, key: ObjectKey) -> dict[str, Any]:
        """Return a whole HostedZone. Raises NotFound."""
        return await self._client.get(HOSTED_ZONES, name=key.name, namespace=key.namespace)

    async def create_page(self, key: ObjectKey, owner: ZoneUnit, page: PagePlan) -> ObjectMeta:
        """Create a page. A page's name is made of its digest, so one that exists already is the same; raises KubeError when not."""
        spec = {
            "page": {
                "zone": key.name,
                "digest": page.digest,
                "recordSets": [orjson.Fragment(entry.json) for entry in page.entries],
            }
        }
        try:
            obj = await self._client.create(HOSTED_ZONES, _build_object(key.namespace, page.name, owner, spec))
        except AlreadyExists:
            obj = await self.fetch(ObjectKey(key.namespace, page.name))
            parsed = parse_hosted_object(obj)
            if not isinstance(parsed, PageObject) or parsed.digest != page.digest:
                raise _name_conflict_error(parsed) from None
        return ObjectMeta.parse(obj)

    async def publish(
        self, key: ObjectKey, owner: ZoneUnit, layout: SnapshotLayout, serial: int, previous: ManifestObject | None
    ) -> ManifestObject:
        """Commit a snapshot whose pages are there, in place of `before`; returns the manifest as it is now."""
        spec = _build_spec(owner, layout, serial)
        if previous is None:
            obj = await self._create_manifest(key, _build_object(key.namespace, key.name, owner, spec))
        else:
            try:
                obj = await send_patch(
                    self._client, Patch(HOSTED_ZONES, key, _build_replace_patch(previous, owner, spec))
                )
            except NotFound as error:
                raise Conflict(error.message, code=error.code, reason=error.reason) from error
        parsed = parse_hosted_object(obj)
        assert isinstance(parsed, ManifestObject), "its spec has no page"
        return parsed

    async def _create_manifest(self, key: ObjectKey, manifest: Mapping[str, Any]) -> dict[str, Any]:
        try:
            return await self._client.create(HOSTED_ZONES, manifest)
        except AlreadyExists:
            parsed = parse_hosted_object(await self.fetch(key))
            if isinstance(parsed, ManifestObject):
                raise
            raise _name_conflict_error(parsed) from None

    async def delete(self, meta: ObjectMeta) -> None:
        """Delete a HostedZone; one that is gone already, or is another one by now, is left alone."""
        try:
            await self._client.delete(HOSTED_ZONES, name=meta.name, namespace=meta.namespace, uid=meta.uid)
        except (NotFound, Conflict):
            return


def _name_conflict_error(parsed: HostedObject) -> KubeError:
    kind = f"a page of {parsed.zone_key}" if isinstance(parsed, PageObject) else f"the snapshot of {parsed.zone_key}"
    return KubeError(f"HostedZone {parsed.meta.key} is in the way: it is {kind}")


def _build_object(namespace: str, name: str, owner: ZoneUnit, spec: Mapping[str, Any]) -> dict[str, Any]:
    return {
        "apiVersion": HOSTED_ZONES.api_version,
        "kind": HOSTED_ZONES.kind,
        "metadata": {"namespace": namespace, "name": name, "ownerReferences": [_owner_reference(owner)]},
        "spec": spec,
    }


def _owner_reference(owner: ZoneUnit) -> dict[str, Any]:
    return {
        "apiVersion": ZONE_UNITS.api_version,
        "kind": ZONE_UNITS.kind,
        "name": owner.meta.name,
        "uid": owner.meta.uid,
        "controller": True,
    }


def _build_spec(owner: ZoneUnit, layout: SnapshotLayout, serial: int) -> dict[str, Any]:
    header = layout.header
    spec: dict[str, Any] = {
        "domainName": header.domain_name,
        "source": Source(name=owner.meta.name, uid=owner.meta.uid, generation=owner.meta.generation).dump(),
        "serial": serial,
        "soa": header.soa.dump(),
        "nameServers": [server.dump() for server in header.name_servers],
        "transfer": header.transfer.dump(),
        "digest": layout.digest,
    }
    if layout.page_count:
        spec["pages"] = [PageRef(name=page.name, digest=page.digest).dump() for page in layout.pages]
    else:
        spec["recordSets"] = [orjson.Fragment(entry.json) for entry in layout.inline]
    return spec


def _build_replace_patch(previous: ManifestObject, owner: ZoneUnit, spec: Mapping[str, Any]) -> list[PatchOperation]:
    """The servers' reports move the resourceVersion but are nothing to us, so the snapshot itself is what is tested."""
    operations: list[PatchOperation] = [{"op": "test", "path": "/metadata/uid", "value": previous.meta.uid}]
    if previous.spec.digest is None or previous.spec.serial is None:  # somebody else's attempt at a manifest
        operations = [resource_version_precondition(previous.meta.resource_version)]
    else:
        operations.append({"op": "test", "path": "/spec/digest", "value": previous.spec.digest})
        operations.append({"op": "test", "path": "/spec/serial", "value": previous.spec.serial})
    operations.append({"op": "replace", "path": "/spec", "value": spec})
    if owner.meta.uid not in previous.meta.owner_uids:
        operations.append({"op": "add", "path": "/metadata/ownerReferences", "value": [_owner_reference(owner)]})
    return operations


_log = structlog.get_logger(__name__)

MAX_MESSAGE_CHARS: Final = 512
UNKNOWN_BASE: Final = condition_false(
    Reason.RECONCILE_ERROR,
    "A page of the published snapshot is missing, so that it is not known what has to stay served; nothing is changed.",
)


@dataclass(frozen=True, slots=True)
class PublishResult:
    """What is published now, for which content, and why that is not what the ledger asks for (None when it is).

    With `wait_s`, the content is published after that time.
    """

    manifest: ManifestObject | None
    content: SnapshotContent | None
    blocked_reason: ConditionResult | None = None
    created: bool = False
    wait_s: float = 0.0


class SnapshotPublisher:
    """Publishes zones; `echo` is shared with whoever reads the caches."""

    def __init__(
        self,
        writer: HostedZoneWriter,
        mutations: MutationCache[HostedObject],
        wall_clock: Callable[[], datetime],
        clock: Callable[[], float],
    ) -> None:
        self._writer = writer
        self._mutations = mutations
        self._serials = SerialAllocator(wall_clock)
        self._clock = clock

    async def publish(
        self,
        view: HostedView,
        main: ZoneUnit,
        decision: PublishDecision,
        state: ZoneCache,
        items: tuple[DesiredRecordSets, ...],
    ) -> PublishResult:
        """Publish the ledger's content as far as the zone's standing lets it; raises KubeError when a retry is called for."""
        history = await self._sync_history(view, decision, state, items)
        frozen = decision.action is PublishAction.FREEZE
        hosts = in_zone_name_servers(decision.header) if decision.header is not None else frozenset()
        if history.entries is None and needs_base(items, frozen, hosts):
            return PublishResult(view.manifest, None, UNKNOWN_BASE)
        content = state.get_content(items, history.entries or {}, frozen, hosts)
        if decision.header is None:
            return PublishResult(view.manifest, content, decision.programmed)
        # An alias that was served before its class put a name server there stays, so the addresses have to wait.
        aliases = {owner for owner in hosts if RecordKey(owner, RecordType.CNAME) in content.entries}
        layout = self._build_layout(view, without_addresses(decision.header, aliases), content.entries, state)
        started = self._clock()
        wait_s = state.debouncer.wait_s(started)
        if wait_s and layout.digest != history.digest:
            return PublishResult(view.manifest, content, wait_s=wait_s)
        try:
            manifest = await self._commit(view, main, layout, history)
        except (RetryableError, Conflict, AlreadyExists):
            raise
        except KubeError as error:
            _log.warning("snapshot refused", zone=str(view.key), error=type(error).__name__, message=error.message)
            return PublishResult(view.manifest, content, _publish_error_condition(error))
        if manifest is not view.manifest:
            state.debouncer.record_run(started, self._clock())
        state.layout = layout
        return PublishResult(manifest, content, created=view.manifest is None)

    async def unpublish(self, view: HostedView, state: ZoneCache) -> int:
        """Delete everything that is published, the manifest first; returns how many objects were not being deleted yet."""
        metas = [view.manifest.meta] if view.manifest is not None else []
        metas += [page.meta for page in view.pages.values()]
        active = [meta for meta in metas if not meta.deleting]
        for meta in active:
            await self._writer.delete(meta)
            self._mutations.forget(meta.key)
        state.forget_publication()
        return len(active)

    async def delete_unused_pages(
        self,
        view: HostedView,
        manifest: ManifestObject | None,
        state: ZoneCache,
        served_revision: int,
        now: float,
        retention_s: float,
    ) -> float | None:
        """Delete the pages that no live server and no manifest needs; returns when the next one falls due, in seconds."""
        referenced = {ref.name for ref in manifest.spec.pages} if manifest is not None else set()
        unreferenced = [page for name, page in view.pages.items() if name not in referenced]
        state.unreferenced_since = {
            page.meta.name: state.unreferenced_since.get(page.meta.name, now) for page in unreferenced
        }
        history = state.history or SnapshotHistory()
        expired: list[PageObject] = []
        kept: list[PageObject] = []
        for page in unreferenced:
            age_s = now - state.unreferenced_since[page.meta.name]
            last_referenced = history.last_referenced(page.meta.name)
            # A page that we never saw named may be of a snapshot that is about to be published elsewhere.
            is_expired = (last_referenced is not None and served_revision > last_referenced) or age_s >= retention_s
            (expired if is_expired else kept).append(page)
        await run_concurrently(self._writer.delete(page.meta) for page in expired)
        for page in expired:
            self._mutations.forget(page.meta.key)
        return min((state.unreferenced_since[page.meta.name] + retention_s - now for page in kept), default=None)

    async def _sync_history(
        self, view: HostedView, decision: PublishDecision, state: ZoneCache, items: tuple[DesiredRecordSets, ...]
    ) -> SnapshotHistory:
        """Return the history, made anew when the published snapshot is not the one that it ends with."""
        manifest, history = view.manifest, state.history
        if history is None or (manifest is not None and history.digest != manifest.spec.digest):
            history = (
                SnapshotHistory() if manifest is None else await self._recover_history(view, manifest, decision, items)
            )
            state.history, state.layout = history, None
        return history

    async def _recover_history(
        self,
        view: HostedView,
        manifest: ManifestObject,
        decision: PublishDecision,
        items: tuple[DesiredRecordSets, ...],
    ) -> SnapshotHistory:
        spec = manifest.spec
        entries: SnapshotEntries | None = desired_entries(items)
        # When the ledger as it stands has the published digest, it is what is published: no need to read it.
        if (
            decision.header is None
            or entries is None
            or self._compute_digest(view, decision.header, entries) != spec.digest
        ):
            entries = await self._fetch_published_entries(view.key, spec)
        names = frozenset(ref.name for ref in spec.pages)
        return SnapshotHistory(
            digest=spec.digest or "",
            serial=spec.serial,
            entries=entries,
            page_names=names,
            seen_generation=manifest.meta.generation,
        )

    async def _fetch_published_entries(self, key: ObjectKey, expected: HostedZoneSpec) -> SnapshotEntries | None:
        """Return the content of the published snapshot, None when it is not whole. Raises Conflict when it has moved on."""
        try:
            spec = HostedZoneSpec.model_validate((await self._writer.fetch(key))["spec"])
        except NotFound as error:
            raise Conflict(f"HostedZone {key} has gone") from error
        if spec.digest != expected.digest:
            raise Conflict(f"HostedZone {key} has changed")
        pages: dict[str, Page] = {}
        try:
            for ref in spec.pages:
                page_spec = HostedZoneSpec.model_validate(
                    (await self._writer.fetch(ObjectKey(key.namespace, ref.name)))["spec"]
                )
                if page_spec.page is not None:
                    pages[ref.name] = page_spec.page
            snapshot = assemble(spec, pages)
        except (NotFound, SnapshotError) as error:
            _log.warning("published snapshot is not whole", zone=str(key), error=str(error))
            return None
        if not isinstance(snapshot, Snapshot):
            return None
        entries = (SnapshotEntry.from_record(record) for record in snapshot.record_sets)
        return {entry.key: entry for entry in entries}

    def _build_layout(
        self, view: HostedView, header: ZoneHeader, entries: SnapshotEntries, state: ZoneCache
    ) -> SnapshotLayout:
        count = state.layout.page_count if state.layout is not None else _published_page_count(view)
        return build_layout(view.key.name, header, entries, count, state.layout)

    def _compute_digest(self, view: HostedView, header: ZoneHeader, entries: SnapshotEntries) -> str:
        return build_layout(view.key.name, header, entries, _published_page_count(view), None).digest

    async def _commit(
        self, view: HostedView, main: ZoneUnit, layout: SnapshotLayout, history: SnapshotHistory
    ) -> ManifestObject:
        existing = view.manifest
        await run_concurrently(
            self._create_page(view.key, main, page) for page in layout.pages if not self._page_exists(view, page)
        )
        same = existing is not None and existing.spec.digest == layout.digest and existing.spec.serial is not None
        if (
            existing is not None
            and same
            and _is_intact(existing, history)
            and main.meta.uid in existing.meta.owner_uids
        ):
            history.generation = existing.meta.generation
            return existing
        previous = existing.spec.serial if existing is not None else history.serial
        domain = main.spec.zone.domain_name
        serial = previous if same and previous is not None else self._serials.next(domain, previous)
        manifest = await self._writer.publish(view.key, main, layout, serial, existing)
        self._mutations.record(view.key, manifest.meta.resource_version, manifest)
        history.generation = manifest.meta.generation
        if same:
            DRIFT_REPAIRS.labels("hosted").inc()
            history.record_rewrite()
        else:
            history.advance(layout.digest, serial, layout.entries, (page.name for page in layout.pages))
        return manifest

    async def _create_page(self, key: ObjectKey, main: ZoneUnit, page: PagePlan) -> None:
        meta = await self._writer.create_page(key, main, page)
        self._mutations.record(meta.key, meta.resource_version, PageObject(meta, key, page.digest))

    def _page_exists(self, view: HostedView, page: PagePlan) -> bool:
        key = ObjectKey(view.key.namespace, page.name)
        cached = view.pages.get(page.name)
        return self._mutations.latest(key, cached.meta if cached is not None else None, cached) is not None


def _is_intact(manifest: ManifestObject, history: SnapshotHistory) -> bool:
    """Say whether a manifest holds what its digest says: nobody has changed it since we wrote it, or a server serves it as it is."""
    generation = manifest.meta.generation
    if history.generation is not None:
        return generation == history.generation
    return any(
        report.state is ServerState.SERVING
        and (report.observed_generation, report.digest) == (generation, manifest.spec.digest)
        for report in manifest.servers
    )


def _published_page_count(view: HostedView) -> int:
    return infer_page_count(len(view.manifest.spec.pages)) if view.manifest is not None else 0


def _publish_error_condition(error: KubeError) -> ConditionResult:
    match error:
        case Forbidden():
            reason = Reason.PROVIDER_ACCESS_DENIED
        case NotFound() | ResourceNotServed():
            reason = Reason.PROVIDER_UNAVAILABLE
        case _:
            reason = Reason.PROVIDER_INVALID_REQUEST
    return condition_false(reason, f"The API server refuses the snapshot: {error.message[:MAX_MESSAGE_CHARS]}")
