"""Publication of zone snapshots as HostedZone objects.

Pages are written first, and writing the manifest commits the snapshot. Updates carry preconditions, so a
concurrent change raises Conflict.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Final

import orjson
import structlog

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.group import GROUP, HOSTED_ZONES, ZONE_UNITS
from controllers.api.patch import PatchOperation, resource_version_precondition
from controllers.api.zone_unit import ZoneUnit
from controllers.providers.hosted.dnssec.signer import SigningConfig, ZoneSigner
from controllers.providers.hosted.parameters import ZoneHeader, in_zone_name_servers, without_addresses
from controllers.providers.hosted.zoneunit.snapshot import (
    DesiredRecordSets,
    PagePlan,
    SnapshotContent,
    SnapshotEntries,
    SnapshotEntry,
    SnapshotHistory,
    SnapshotLayout,
    ZoneCache,
    aliasing_keys,
    build_layout,
    desired_entries,
    infer_page_count,
    needs_base,
    reject_dangling_replacements,
)
from controllers.providers.hosted.zoneunit.ttl_history import build_annotations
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
from zonemodel.name import Fqdn
from zonemodel.rrset import RRset
from zonemodel.snapshot import Snapshot, SnapshotError, assemble, next_serial, rrsets

MAX_SERIAL_LEAD_S: Final = 3600
"""A serial that is further ahead of the clock has jumped. A smaller lead comes from a burst of changes."""


class SerialAllocator:
    """An allocator of SOA serials that keep increasing when a domain is recreated or moves to another Zone.

    Serials are based on Unix time, so each is remembered only until the clock passes it.
    """

    def __init__(self, wall_clock: Callable[[], datetime]) -> None:
        self._wall_clock = wall_clock
        self._newest: dict[str, int] = {}

    def __len__(self) -> int:
        return len(self._newest)

    def next(self, domain: str, previous: int | None) -> int:
        """Return a serial greater than `previous` and than any already allocated for the domain."""
        now_s = int(self._wall_clock().timestamp())
        serial = next_serial(previous, now_s)
        newest = self._newest.pop(domain, None)
        if newest is not None:
            serial = next_serial(newest, serial)
        self._prune(now_s)
        self._newest[domain] = serial
        return serial

    def offset(self, serial: int, previous_offset: int | None) -> int | None:
        """Return `spec.serialOffset`, which keeps Unix time plus the offset ahead of the serials that follow."""
        offset = (serial - int(self._wall_clock().timestamp())) % 2**32
        return offset if MAX_SERIAL_LEAD_S < (offset - (previous_offset or 0)) % 2**32 < 2**31 else previous_offset

    def discarded_serial(self, manifest: ManifestObject, *, recovered: bool) -> int | None:
        """Return the highest serial that a restore may have discarded, or None if `spec.serial` can stay.

        Name servers reject an older serial and report theirs. If they lost their caches too, a restore looks like a
        restart, so a `recovered` zone with secondaries is assumed to have changed once a second.
        """
        spec = manifest.spec
        if (serial := spec.serial) is None:
            return None
        used = [
            report.serial
            for report in manifest.servers
            if report.state is ServerState.REJECTED
            and report.observed_generation == manifest.meta.generation
            and report.digest
            and (report.serial, report.digest) != (serial, spec.digest)
        ]
        if recovered and spec.transfer is not None and spec.transfer.allow:
            used += [serial, int(self._wall_clock().timestamp()) + (spec.serial_offset or 0)]
        leads = [lead for each in used if (lead := (each - serial) % 2**32) < 2**31 - 1]
        return (serial + max(leads)) % 2**32 if leads else None

    def _prune(self, now_s: int) -> None:
        """Drop the oldest entries until reaching one that is still ahead of the clock."""
        while self._newest:
            domain, serial = next(iter(self._newest.items()))
            if next_serial(serial, now_s) != now_s % 2**32:
                return
            del self._newest[domain]


class HostedZoneWriter:
    """API operations on HostedZones. Failures raise KubeError."""

    def __init__(self, client: Client) -> None:
        self._client = client

    async def fetch(self, key: ObjectKey) -> dict[str, Any]:
        """Fetch a HostedZone including its record sets, or raise NotFound."""
        return await self._client.get(HOSTED_ZONES, name=key.name, namespace=key.namespace)

    async def create_page(self, key: ObjectKey, owner: ZoneUnit, page: PagePlan) -> ObjectMeta:
        """Create a page, or reuse an identical one. Raises KubeError if another object has its name."""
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
        self,
        key: ObjectKey,
        owner: ZoneUnit,
        layout: SnapshotLayout,
        serial: int,
        previous: ManifestObject | None,
        serial_offset: int | None,
        annotations: Mapping[str, str],
        soa_signatures: Sequence[str] = (),
    ) -> ManifestObject:
        """Create the manifest or replace `previous`. The snapshot's pages must already exist."""
        spec = _build_spec(owner, layout, serial)
        if soa_signatures:
            spec["soaSignatures"] = soa_signatures
        if serial_offset is not None:
            spec["serialOffset"] = serial_offset
        if previous is None:
            obj = await self._create_manifest(
                key, _build_object(key.namespace, key.name, owner, spec, annotations=annotations)
            )
        else:
            operations = _build_replace_patch(previous, owner, spec)
            operations.append({"op": "add", "path": "/metadata/annotations", "value": annotations})
            try:
                obj = await send_patch(self._client, Patch(HOSTED_ZONES, key, operations))
            except NotFound as error:
                raise Conflict(error.message, code=error.code, reason=error.reason) from error
        parsed = parse_hosted_object(obj)
        assert isinstance(parsed, ManifestObject), "a manifest must not have spec.page"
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
        """Delete a HostedZone unless it has already been deleted or recreated."""
        try:
            await self._client.delete(HOSTED_ZONES, name=meta.name, namespace=meta.namespace, uid=meta.uid)
        except (NotFound, Conflict):
            return


def _name_conflict_error(parsed: HostedObject) -> KubeError:
    kind = f"a page of {parsed.zone_key}" if isinstance(parsed, PageObject) else f"the snapshot of {parsed.zone_key}"
    return KubeError(f"HostedZone {parsed.meta.key} already exists and is {kind}")


def _build_object(
    namespace: str, name: str, owner: ZoneUnit, spec: Mapping[str, Any], **metadata: object
) -> dict[str, Any]:
    return {
        "apiVersion": HOSTED_ZONES.api_version,
        "kind": HOSTED_ZONES.kind,
        "metadata": {"namespace": namespace, "name": name, "ownerReferences": [owner_reference(owner)], **metadata},
        "spec": spec,
    }


def owner_reference(owner: ZoneUnit) -> dict[str, Any]:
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
    """Build a patch conditional on digest and serial, because server status updates change the resourceVersion."""
    operations: list[PatchOperation] = [{"op": "test", "path": "/metadata/uid", "value": previous.meta.uid}]
    if previous.spec.digest is None or previous.spec.serial is None:  # not written by this controller
        operations = [resource_version_precondition(previous.meta.resource_version)]
    else:
        operations.append({"op": "test", "path": "/spec/digest", "value": previous.spec.digest})
        operations.append({"op": "test", "path": "/spec/serial", "value": previous.spec.serial})
    operations.append({"op": "replace", "path": "/spec", "value": spec})
    if owner.meta.uid not in previous.meta.owner_uids:
        operations.append({"op": "add", "path": "/metadata/ownerReferences", "value": [owner_reference(owner)]})
    return operations


_log = structlog.get_logger(__name__)

STATE_ANNOTATION: Final = f"{GROUP}/dnssec-state"
EXPIRATION_ANNOTATION: Final = f"{GROUP}/signature-expiration"
MAX_MESSAGE_CHARS: Final = 512
UNKNOWN_BASE: Final = condition_false(
    Reason.RECONCILE_ERROR,
    "Updates are paused because a page of the published snapshot is missing and may contain records to preserve.",
)


@dataclass(frozen=True, slots=True)
class PublishResult:
    """The current manifest and the desired content.

    `blocked_reason` explains why the content cannot be published. `wait_s` is the remaining debounce delay.
    """

    manifest: ManifestObject | None
    content: SnapshotContent | None
    blocked_reason: ConditionResult | None = None
    created: bool = False
    wait_s: float = 0.0


@dataclass(slots=True)
class Signing:
    """How to sign a zone. The key manager sets `config`, `state` and `error`, and the publisher sets the rest."""

    config: SigningConfig | None = None
    state: str = ""
    error: ConditionResult | None = None
    signer: ZoneSigner | None = None
    recovered: Iterable[RRset] = ()
    published: tuple[SigningConfig | None, SnapshotHistory, int] | None = None

    def revision_in(self, history: SnapshotHistory | None) -> int | None:
        """Return the first revision that is known to be signed with `config`."""
        config, source, revision = self.published or (None, None, None)
        return revision if config == self.config and source is history else None

    async def sign(self, header: ZoneHeader, entries: SnapshotEntries, now_s: int) -> SnapshotEntries:
        signer, self.signer = self.signer, None  # A signer that fails halfway must not be used again.
        if self.config is None or self.error:
            return entries
        if signer is None or (signer.header, signer.config) != (header, self.config):
            signer = ZoneSigner(header, self.config, signer.rrsets() if signer else self.recovered)
        signed = await signer.sign(entries, now_s)
        self.signer, self.recovered = signer, ()
        return signed


class SnapshotPublisher:
    """A snapshot publisher that records its writes in `mutations` until the informer sees them."""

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
        self._wall_clock = wall_clock
        self._clock = clock

    async def publish(
        self,
        view: HostedView,
        main: ZoneUnit,
        decision: PublishDecision,
        state: ZoneCache,
        items: tuple[DesiredRecordSets, ...],
        signing: Signing,
    ) -> PublishResult:
        """Publish the zone as far as `decision` allows. Raises KubeError for retryable failures."""
        history = await self._sync_history(view, decision, state, items, signing)
        frozen = decision.action is not PublishAction.SERVE
        hosts = in_zone_name_servers(decision.header) if decision.header is not None else frozenset()
        if state.has_cname_replacement(items):
            items = reject_dangling_replacements(items, history.entries or {}, Fqdn(main.spec.zone.domain_name), hosts)
        if history.entries is None and needs_base(items, frozen, hosts):
            return PublishResult(view.manifest, None, UNKNOWN_BASE)
        if decision.action is PublishAction.WAIT:
            content = SnapshotContent(history.entries or {}, ())
        else:
            content = state.get_content(items, history.entries or {}, frozen, hosts)
        if decision.header is None:
            return PublishResult(view.manifest, content, decision.programmed)
        if signing.error and (view.manifest is None or view.manifest.spec.soa_signatures):
            return PublishResult(view.manifest, content, signing.error)
        # An alias that was published before the ZoneClass added a name server at its name takes precedence.
        aliases = {owner for owner in hosts if any(key in content.entries for key in aliasing_keys(owner))}
        header = without_addresses(decision.header, aliases)
        entries = await signing.sign(header, content.entries, int(self._wall_clock().timestamp()))
        layout = self._build_layout(view, header, entries, state)
        started = self._clock()
        wait_s = state.debouncer.wait_s(started)
        if wait_s and layout.digest != history.digest:
            return PublishResult(view.manifest, content, wait_s=wait_s)
        try:
            manifest = await self._commit(view, main, replace(layout, entries=content.entries), history, signing)
        except (RetryableError, Conflict, AlreadyExists):
            raise
        except KubeError as error:
            _log.warning(
                "API server rejected the snapshot",
                zone=str(view.key),
                error=type(error).__name__,
                message=error.message,
            )
            return PublishResult(view.manifest, content, _publish_error_condition(error))
        if manifest is not view.manifest:
            state.debouncer.record_run(started, self._clock())
        state.layout = layout
        if signing.signer and signing.revision_in(history) is None:
            signing.published = signing.config, history, history.revision
        return PublishResult(manifest, content, created=view.manifest is None)

    async def unpublish(self, view: HostedView, state: ZoneCache) -> int:
        """Delete the manifest, then the pages, and return the number of deletions requested."""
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
        """Delete unneeded pages and return the seconds until the next remaining one expires."""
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
            # A page with no known reference may belong to a snapshot that another manager is about to publish.
            is_expired = (last_referenced is not None and served_revision > last_referenced) or age_s >= retention_s
            (expired if is_expired else kept).append(page)
        await run_concurrently(self._writer.delete(page.meta) for page in expired)
        for page in expired:
            self._mutations.forget(page.meta.key)
        return min((state.unreferenced_since[page.meta.name] + retention_s - now for page in kept), default=None)

    async def _sync_history(
        self,
        view: HostedView,
        decision: PublishDecision,
        state: ZoneCache,
        items: tuple[DesiredRecordSets, ...],
        signing: Signing,
    ) -> SnapshotHistory:
        """Return the history, rebuilding it if it does not end with the published snapshot."""
        manifest, history = view.manifest, state.history
        if history is None or (manifest is not None and history.digest != manifest.spec.digest):
            history = (
                SnapshotHistory()
                if manifest is None
                else await self._recover_history(view, manifest, decision, items, signing)
            )
            state.history, state.layout = history, None
        return history

    async def _recover_history(
        self,
        view: HostedView,
        manifest: ManifestObject,
        decision: PublishDecision,
        items: tuple[DesiredRecordSets, ...],
        signing: Signing,
    ) -> SnapshotHistory:
        spec = manifest.spec
        entries: SnapshotEntries | None = desired_entries(items)
        # Skip fetching the snapshot if the desired content has the published digest.
        if (
            decision.header is None
            or entries is None
            or spec.soa_signatures
            or self._compute_digest(view, decision.header, entries) != spec.digest
        ):
            entries = await self._fetch_published_entries(view.key, spec, signing)
        names = frozenset(ref.name for ref in spec.pages)
        return SnapshotHistory(
            digest=spec.digest or "",
            serial=spec.serial,
            entries=entries,
            page_names=names,
            seen_generation=manifest.meta.generation,
        )

    async def _fetch_published_entries(
        self, key: ObjectKey, expected: HostedZoneSpec, signing: Signing
    ) -> SnapshotEntries | None:
        """Fetch the published entries, or return None if incomplete. Raises Conflict if the snapshot changed."""
        try:
            spec = HostedZoneSpec.model_validate((await self._writer.fetch(key))["spec"])
        except NotFound as error:
            raise Conflict(f"HostedZone {key} was deleted") from error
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
            _log.warning("Published snapshot is incomplete", zone=str(key), error=str(error))
            return None
        if not isinstance(snapshot, Snapshot):
            return None
        signing.recovered = rrsets(snapshot) if spec.soa_signatures else ()
        entries = (SnapshotEntry.from_record(record) for record in snapshot.record_sets if not record.wire)
        return {entry.key: entry for entry in entries}

    def _build_layout(
        self, view: HostedView, header: ZoneHeader, entries: SnapshotEntries, state: ZoneCache
    ) -> SnapshotLayout:
        count = state.layout.page_count if state.layout is not None else _published_page_count(view)
        return build_layout(view.key.name, header, entries, count, state.layout)

    def _compute_digest(self, view: HostedView, header: ZoneHeader, entries: SnapshotEntries) -> str:
        return build_layout(view.key.name, header, entries, _published_page_count(view), None).digest

    async def _commit(
        self, view: HostedView, main: ZoneUnit, layout: SnapshotLayout, history: SnapshotHistory, signing: Signing
    ) -> ManifestObject:
        existing, signer = view.manifest, signing.signer
        await run_concurrently(
            self._create_page(view.key, main, page) for page in layout.pages if not self._page_exists(view, page)
        )
        same = existing is not None and existing.spec.digest == layout.digest and existing.spec.serial is not None
        intact = existing is not None and _is_intact(existing, history) and main.meta.uid in existing.meta.owner_uids
        discarded = self._serials.discarded_serial(existing, recovered=history.generation is None) if existing else None
        if existing is not None and same and intact and discarded is None:
            history.uid, history.generation = existing.meta.uid, existing.meta.generation
            if history.entries is not None:
                history.entries = layout.entries  # They are equal, and identical entries are cheaper to compare.
            return existing
        previous = existing.spec.serial if existing is not None else history.serial
        domain = main.spec.zone.domain_name
        if discarded is not None:
            serial = self._serials.next(domain, discarded)
        else:  # A new SOA signature is a change that secondaries must transfer.
            serial = previous if same and previous is not None and not signer else self._serials.next(domain, previous)
        minimum, previous_soa = layout.header.soa.min_serial, existing.spec.soa if existing else None
        # A minimum applies only once, because serials wrap around and would eventually fall behind it again.
        is_new = previous_soa is None or previous_soa.min_serial != minimum
        if minimum is not None and is_new and 0 < (minimum - serial) % 2**32 < 2**31:
            serial = self._serials.next(domain, minimum - 1)
        offset = self._serials.offset(serial, existing.spec.serial_offset if existing is not None else None)
        annotations = build_annotations(
            existing, history.entries, layout, self._wall_clock(), restored=discarded is not None, signed=bool(signer)
        )
        annotations = {
            key: text for key, text in annotations.items() if key not in (STATE_ANNOTATION, EXPIRATION_ANNOTATION)
        }
        if signer:
            annotations |= {STATE_ANNOTATION: signing.state, EXPIRATION_ANNOTATION: str(signer.expiration_s)}
        signatures = signer.sign_soa(serial, int(self._wall_clock().timestamp())) if signer else ()
        manifest = await self._writer.publish(view.key, main, layout, serial, existing, offset, annotations, signatures)
        self._mutations.record(view.key, manifest.meta.resource_version, manifest)
        history.uid, history.generation, history.serial = manifest.meta.uid, manifest.meta.generation, serial
        if not same:
            history.advance(layout.digest, serial, layout.entries, (page.name for page in layout.pages))
        elif not intact:
            DRIFT_REPAIRS.labels("hosted").inc()
            history.record_rewrite()
        return manifest

    async def _create_page(self, key: ObjectKey, main: ZoneUnit, page: PagePlan) -> None:
        meta = await self._writer.create_page(key, main, page)
        self._mutations.record(meta.key, meta.resource_version, PageObject(meta, key, page.digest))

    def _page_exists(self, view: HostedView, page: PagePlan) -> bool:
        key = ObjectKey(view.key.namespace, page.name)
        cached = view.pages.get(page.name)
        return self._mutations.latest(key, cached.meta if cached is not None else None, cached) is not None


def _is_intact(manifest: ManifestObject, history: SnapshotHistory) -> bool:
    """Return whether the manifest is unmodified since this controller wrote it, or a server has verified it."""
    generation = manifest.meta.generation
    if history.generation is not None:
        return (manifest.meta.uid, generation) == (history.uid, history.generation)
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
    return condition_false(reason, f"The API server rejected the snapshot: {error.message[:MAX_MESSAGE_CHARS]}")
