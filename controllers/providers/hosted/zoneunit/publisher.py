"""Publication of zone snapshots as HostedZone objects.

Pages are written first, and writing the manifest commits the snapshot. Name servers therefore never see half of a change.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from itertools import repeat
from typing import Final

import structlog

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.group import GROUP
from controllers.api.zone_unit import Awaited, ZoneUnit
from controllers.providers.hosted.dnssec.signer import SigningConfig, ZoneSigner
from controllers.providers.hosted.parameters import ZoneHeader, in_zone_name_servers, without_addresses
from controllers.providers.hosted.zoneunit.content import (
    CnameReplacementFinder,
    ContentCache,
    Restrictions,
    SnapshotContent,
    desired_entries,
    needs_published,
    reject_dangling_replacements,
)
from controllers.providers.hosted.zoneunit.generated import GeneratedZone
from controllers.providers.hosted.zoneunit.layout import SnapshotLayout, build_layout, infer_page_count
from controllers.providers.hosted.zoneunit.name_servers import redirecting_keys
from controllers.providers.hosted.zoneunit.serial import SerialAllocator, supersedes
from controllers.providers.hosted.zoneunit.snapshot import (
    NO_REVISION,
    DesiredRecordSet,
    DesiredRecordSets,
    NameCache,
    SnapshotEntries,
    SnapshotEntry,
    SnapshotHistory,
    build_desired,
    weighted_name,
)
from controllers.providers.hosted.zoneunit.stale import StaleServerTracker
from controllers.providers.hosted.zoneunit.ttl_history import build_annotations
from controllers.providers.hosted.zoneunit.view import (
    HostedView,
    ManifestObject,
    PageObject,
    PublishAction,
    PublishDecision,
)
from controllers.providers.hosted.zoneunit.writer import DamagedSnapshot, HostedZoneWriter, ManifestPlan
from controllers.providers.shared.view import ItemCache
from controllers.runtime.metrics import DRIFT_REPAIRS, start_provider_counters
from controllers.runtime.writes import run_concurrently
from lib.kube.errors import AlreadyExists, Conflict, Forbidden, KubeError, NotFound, ResourceNotServed, RetryableError
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import AWAITS_CUT_ANNOTATION, ServerState
from lib.zonemodel.name import Fqdn
from lib.zonemodel.rrset import RRset
from lib.zonemodel.snapshot import rrsets

_log = structlog.get_logger(__name__)

STATE_ANNOTATION: Final = f"{GROUP}/dnssec-state"
EXPIRATION_ANNOTATION: Final = f"{GROUP}/signature-expiration"
PAGE_COUNT_ANNOTATION: Final = f"{GROUP}/page-count"
_VALID_PAGE_COUNTS: Final = frozenset(str(2**exponent) for exponent in range(20))
MAX_MESSAGE_CHARS: Final = 512
AWAITING_NAMES: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "The zone is not served until it has the names that it takes from its parent."
)
UNKNOWN_CONTENT: Final = condition_false(
    Reason.RECONCILE_ERROR,
    "Updates are paused because a page of the published snapshot is missing and may contain records to preserve.",
)


@dataclass(frozen=True, slots=True)
class PublishResult:
    """The current manifest and the desired content.

    `blocked_reason` explains why the content cannot be published.
    """

    manifest: ManifestObject | None
    content: SnapshotContent | None
    blocked_reason: ConditionResult | None = None
    created: bool = False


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

    def record_publication(self, history: SnapshotHistory) -> None:
        """Note that the latest revision in `history` has the signer's output."""
        if self.signer is not None and self.revision_in(history) is None:
            self.published = self.config, history, history.revision

    def annotate(self, annotations: Mapping[str, str]) -> dict[str, str]:
        """Return a manifest's annotations with the current signing state, which an unsigned zone does not have."""
        others = {
            key: text for key, text in annotations.items() if key not in (STATE_ANNOTATION, EXPIRATION_ANNOTATION)
        }
        if self.signer is None:
            return others
        return others | {STATE_ANNOTATION: self.state, EXPIRATION_ANNOTATION: str(self.signer.expiration_s)}

    async def sign(self, header: ZoneHeader, entries: SnapshotEntries, now_s: int) -> SnapshotEntries:
        signer, self.signer = self.signer, None  # A signer that fails halfway must not be used again.
        if self.config is None or self.error:
            return entries
        if signer is None or (signer.header, signer.config) != (header, self.config):
            signer = ZoneSigner(header, self.config, signer.rrsets() if signer else self.recovered)
        signed = await signer.sign(entries, now_s)
        self.signer, self.recovered = signer, ()
        return signed


@dataclass(slots=True)
class ZoneCache:
    """Per-zone state kept between reconciles. It can be rebuilt from the API server."""

    items: ItemCache[DesiredRecordSet] = field(default_factory=lambda: ItemCache(build_desired))
    cname_replacements: CnameReplacementFinder = field(default_factory=CnameReplacementFinder)
    weighted_names: NameCache = field(default_factory=lambda: NameCache(weighted_name))
    content: ContentCache | None = None
    layout: SnapshotLayout | None = None
    history: SnapshotHistory | None = None
    served_revision: int = NO_REVISION
    stale_servers: StaleServerTracker = field(default_factory=StaleServerTracker)
    unreferenced_since: dict[str, float] = field(default_factory=dict)
    retained_for: ObjectKey | None = None  # The replacement that was last named in an Event.
    unpublished_at: float = 0.0  # When a terminating zone lost its HostedZones. A new leader assumes that it just has.

    def get_content(
        self, parts: tuple[DesiredRecordSets, ...], published: SnapshotEntries, restrictions: Restrictions
    ) -> SnapshotContent:
        """Return the next snapshot's content, rebuilding only what has changed."""
        if self.content is None or self.content.restrictions != restrictions:
            self.content = ContentCache(restrictions)
        return self.content.update(parts, published)

    def forget_publication(self) -> None:
        self.history = self.layout = self.content = None
        self.unreferenced_since.clear()


@dataclass(frozen=True, slots=True)
class _Commit:
    """A snapshot to commit, and how it relates to the existing manifest.

    Attributes:
        layout: The pages to write. Its `entries` lack the generated DNSSEC records, like those of `history`.
        replaced: The manifest of a terminating Zone that this one replaces, if any.
        discarded_serial: The highest serial that a restore of the API server may have discarded, if any.
    """

    owner: ZoneUnit
    layout: SnapshotLayout
    signing: Signing
    history: SnapshotHistory
    existing: ManifestObject | None
    replaced: ManifestObject | None
    discarded_serial: int | None

    @property
    def previous(self) -> ManifestObject | None:
        """The manifest that this one continues."""
        return self.existing or self.replaced

    @property
    def serial_to_exceed(self) -> int | None:
        """A serial that was served from another manifest, and that the existing one does not exceed."""
        if self.discarded_serial is not None:
            return self.discarded_serial
        if self.replaced is not None and not supersedes(self.existing, self.replaced):
            return self.replaced.spec.serial
        return None

    @property
    def changes_content(self) -> bool:
        if self.existing is None or self.existing.spec.serial is None:
            return True
        is_conversion = self.existing.spec.secondary is not None
        return is_conversion or self.existing.spec.digest != self.layout.digest

    @property
    def repairs_manifest(self) -> bool:
        """Whether the manifest has lost its owner, or someone may have edited it without changing `spec.digest`."""
        if self.existing is None:
            return False
        has_owner = self.owner.meta.uid in self.existing.meta.owner_uids
        return not has_owner or not _is_intact(self.existing, self.history)

    @property
    def is_needed(self) -> bool:
        if self.existing is not None and _has_outdated_mark(self.existing, self.owner):
            return True
        return self.changes_content or self.repairs_manifest or self.serial_to_exceed is not None


class SnapshotPublisher:
    """The publisher of a zone's snapshots, as a manifest and its pages."""

    def __init__(self, writer: HostedZoneWriter, wall_clock: Callable[[], datetime]) -> None:
        self._writer = writer
        self._serials = SerialAllocator(wall_clock)
        start_provider_counters("hosted")
        self._wall_clock = wall_clock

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
        if _awaits_names(view, main):
            return PublishResult(None, None, AWAITING_NAMES)
        history = await self._sync_history(view, decision, state, items, signing)
        published = history.entries
        if published is None and history.salvaged and self._signatures_expire_soon(view, signing):
            published = history.salvaged  # It is better to lose the records of a page than for the zone to be bogus.
        content = _select_content(main, decision, state, items, published)
        if content is None:
            return PublishResult(view.manifest, None, UNKNOWN_CONTENT)
        if decision.header is None:
            # A snapshot needs a header (the SOA and name servers). A frozen or waiting zone reuses the published one,
            # and there is none. For a frozen zone, `decision.programmed` says why, such as an unaccepted ZoneClass.
            return PublishResult(view.manifest, content, blocked_reason=decision.programmed)
        if signing.error and not _is_published_unsigned(view):
            # The parent may have a DS record, and resolvers would then reject an unsigned zone.
            return PublishResult(view.manifest, content, signing.error)

        header = _without_redirected_glue(decision.header, content.entries)
        signed_entries = await signing.sign(header, content.entries, self._now_s())
        page_count = state.layout.page_count if state.layout is not None else _published_page_count(view)
        layout = build_layout(view.key.name, header, signed_entries, page_count, state.layout)

        # The signatures are written, because they are in the layout's `pages` or `inline`. `_commit` uses `entries` only
        # for the history of records and TTLs, which must not contain the records that the signer adds.
        layout_to_commit = replace(layout, entries=content.entries)
        try:
            manifest = await self._commit(view, main, layout_to_commit, history, signing)
        except RetryableError, Conflict, AlreadyExists:
            raise
        except KubeError as error:
            _log.warning(
                "API server rejected the snapshot",
                zone=str(view.key),
                error=type(error).__name__,
                message=error.message,
            )
            return PublishResult(view.manifest, content, _publish_error_condition(error))

        state.layout = layout  # The next `build_layout` compares signed entries to find the pages that changed.
        signing.record_publication(history)
        return PublishResult(manifest, content, created=view.manifest is None)

    async def publish_generated(
        self, view: HostedView, main: ZoneUnit, decision: PublishDecision, state: ZoneCache, zone: GeneratedZone
    ) -> PublishResult:
        """Publish a catalog zone or the copy of a secondary zone. Raises KubeError for retryable failures."""
        if _awaits_names(view, main):
            return PublishResult(None, None, AWAITING_NAMES)
        history = await self._sync_history(view, decision, state, (), Signing())
        page_count = state.layout.page_count if state.layout is not None else _published_page_count(view)
        layout = build_layout(view.key.name, zone.header, zone.entries, page_count, state.layout)
        try:
            if zone.secondary is None:
                manifest = await self._commit(view, main, layout, history, Signing())
            else:
                manifest = await self._commit_copy(view, main, layout, history, zone)
        except RetryableError, Conflict, AlreadyExists:
            raise
        except KubeError as error:
            return PublishResult(view.manifest, None, _publish_error_condition(error))
        state.layout = layout
        return PublishResult(manifest, None, created=view.manifest is None)

    async def _commit_copy(
        self, view: HostedView, main: ZoneUnit, layout: SnapshotLayout, history: SnapshotHistory, zone: GeneratedZone
    ) -> ManifestObject:
        """Like `_commit`, but with the primary's serial. The history gets no entries, because no RecordSet has any."""
        assert zone.serial is not None, "a copy has a serial"
        await self._create_missing_pages(view, main, layout)

        existing = view.manifest
        if existing is not None:
            published = existing.spec.digest, existing.spec.serial, existing.spec.secondary
            needs_repair = main.meta.uid not in existing.meta.owner_uids or not _is_intact(existing, history)
            needs_repair |= _has_outdated_mark(existing, main)
            if published == (layout.digest, zone.serial, zone.secondary) and not needs_repair:
                history.record_manifest(existing.meta, zone.serial)
                return existing

        plan = ManifestPlan(layout, zone.serial, None, _build_mark(main), (), view.group, zone.secondary)
        manifest = await self._writer.publish(view.key, main, plan, existing)
        history.record_manifest(manifest.meta, zone.serial)
        history.advance(layout.digest, zone.serial, {}, (page.name for page in layout.pages))
        return manifest

    async def unpublish(self, view: HostedView, state: ZoneCache) -> int:
        """Delete the manifest, then the pages, and return the number of deletions requested."""
        metas = [view.manifest.meta] if view.manifest is not None else []
        metas += [page.meta for page in view.pages.values()]
        active = [meta for meta in metas if not meta.deleting]
        for meta in active:
            await self._writer.delete(meta)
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
        unreferenced_since = {
            name: state.unreferenced_since.get(name, now) for name in view.pages if name not in referenced
        }
        state.unreferenced_since = unreferenced_since
        history = state.history or SnapshotHistory()

        unused: list[PageObject] = []
        waits_s: list[float] = []
        for name, since in unreferenced_since.items():
            last_revision = history.last_referenced(name)
            # A page with no known reference may belong to a snapshot that another manager is about to publish.
            is_superseded = last_revision is not None and served_revision > last_revision
            remaining_s = since + retention_s - now
            if is_superseded or remaining_s <= 0:
                unused.append(view.pages[name])
            else:
                waits_s.append(remaining_s)

        await run_concurrently(self._writer.delete_unused_page(page) for page in unused)
        return min(waits_s, default=None)

    async def _sync_history(
        self,
        view: HostedView,
        decision: PublishDecision,
        state: ZoneCache,
        items: tuple[DesiredRecordSets, ...],
        signing: Signing,
    ) -> SnapshotHistory:
        """Return the history, rebuilding it if it does not end with the published snapshot."""
        manifest, replaced, known = view.manifest, view.replaced_manifest, state.history
        if manifest is not None:
            if known is not None and known.digest == manifest.spec.digest:
                return known
            history = SnapshotHistory(
                digest=manifest.spec.digest or "",
                serial=manifest.spec.serial,
                entries=_entries_with_published_digest(view, manifest, decision.header, items),
                page_names=frozenset(ref.name for ref in manifest.spec.pages),
                seen_generation=manifest.meta.generation,
            )
            if history.entries is None:
                await self._fetch_entries(history, manifest, signing)
        elif replaced is not None:
            if known is not None and known.serial == replaced.spec.serial:
                return known
            # Start from the records that are being served, so that an alias has addresses before it is resolved.
            history = SnapshotHistory(serial=replaced.spec.serial, entries=None)
            await self._fetch_entries(history, replaced, signing)
        elif known is not None:
            return known  # The manifest was deleted. The next one needs its serial and the records that were kept.
        else:
            # Secondaries may follow a zone from one server group to another.
            history = SnapshotHistory(serial=view.other_manifest.spec.serial if view.other_manifest else None)
        state.history, state.layout = history, None
        return history

    async def _fetch_entries(self, history: SnapshotHistory, manifest: ManifestObject, signing: Signing) -> None:
        """Load the entries of a manifest's snapshot into `history`. `signing` gets the signatures to reuse."""
        snapshot = await self._writer.fetch_snapshot(manifest)
        unsigned = (record.with_signatures(repeat(None)) for record in snapshot.record_sets if not record.wire)
        found = map(SnapshotEntry.from_record, unsigned)
        entries = {entry.key: entry for entry in found}
        if isinstance(snapshot, DamagedSnapshot):
            history.salvaged = entries
            return
        history.entries = entries
        signing.recovered = rrsets(snapshot) if manifest.spec.soa_signatures else ()

    def _signatures_expire_soon(self, view: HostedView, signing: Signing) -> bool:
        """Return whether the published signatures are in the last eighth of their validity."""
        if view.manifest is None or signing.config is None or _is_published_unsigned(view):
            return False
        return view.manifest.time_s(EXPIRATION_ANNOTATION) - self._now_s() < signing.config.validity_s / 8

    async def _commit(
        self, view: HostedView, main: ZoneUnit, layout: SnapshotLayout, history: SnapshotHistory, signing: Signing
    ) -> ManifestObject:
        """Write the missing pages and then, unless it is up to date, the manifest. Record the result in `history`."""
        await self._create_missing_pages(view, main, layout)

        existing, discarded_serial = view.manifest, None
        if existing is not None:
            # After a restart, the manifest may come from a backup that lacks later serials.
            is_unverified = history.generation is None
            discarded_serial = self._serials.discarded_serial(existing, is_unverified=is_unverified)
        commit = _Commit(main, layout, signing, history, existing, view.replaced_manifest, discarded_serial)
        if existing is not None and not commit.is_needed:
            history.record_manifest(existing.meta, existing.spec.serial)
            # Replace an equal copy, because the next comparison of one object with itself is free.
            has_equal_copy = history.entries is not None
            if has_equal_copy:
                history.entries = layout.entries
            return existing

        plan = self._plan_manifest(commit, view.group)
        is_repair = commit.repairs_manifest  # This compares with the history, which is about to change.
        manifest = await self._writer.publish(view.key, main, plan, existing)

        history.record_manifest(manifest.meta, plan.serial)
        if commit.changes_content:
            history.advance(layout.digest, plan.serial, layout.entries, (page.name for page in layout.pages))
        elif is_repair:
            DRIFT_REPAIRS.labels("hosted").inc()
            history.record_rewrite()
        return manifest

    def _plan_manifest(self, commit: _Commit, group: str) -> ManifestPlan:
        previous, signer = commit.previous, commit.signing.signer
        serial = self._choose_serial(commit)
        offset = self._serials.offset(serial, previous.spec.serial_offset if previous is not None else None)
        annotations = build_annotations(
            previous,
            commit.history.entries,
            commit.layout,
            self._wall_clock(),
            restored=commit.discarded_serial is not None,
            signed=signer is not None,
        )
        annotations.pop(AWAITS_CUT_ANNOTATION, None)
        annotations |= _build_mark(commit.owner)
        annotations.pop(PAGE_COUNT_ANNOTATION, None)
        if commit.layout.page_count:
            annotations[PAGE_COUNT_ANNOTATION] = str(commit.layout.page_count)
        soa_signatures = signer.sign_soa(serial, self._now_s()) if signer is not None else ()
        return ManifestPlan(commit.layout, serial, offset, commit.signing.annotate(annotations), soa_signatures, group)

    def _choose_serial(self, commit: _Commit) -> int:
        domain = commit.owner.spec.zone.domain_name
        published = commit.previous.spec if commit.previous is not None else None
        previous = published.serial if published is not None else commit.history.serial
        # Every write signs the SOA again, and a new signature is a change that secondaries must transfer.
        changes_answers = commit.changes_content or commit.signing.signer is not None

        if commit.serial_to_exceed is not None:
            serial = self._serials.next(domain, commit.serial_to_exceed)
        elif changes_answers or previous is None:
            serial = self._serials.next(domain, previous)
        else:
            serial = previous
        published_soa = published.soa if published is not None else None
        return self._serials.apply_minimum(domain, serial, commit.layout.header.soa, published_soa)

    def _now_s(self) -> int:
        return int(self._wall_clock().timestamp())

    async def _create_missing_pages(self, view: HostedView, main: ZoneUnit, layout: SnapshotLayout) -> None:
        missing = (page for page in layout.pages if page.name not in view.pages)
        await run_concurrently(self._writer.create_page(view.key, main, page, view.group) for page in missing)


def _awaits_names(view: HostedView, main: ZoneUnit) -> bool:
    return main.spec.zone.awaits is Awaited.NAMES and view.manifest is None


def _build_mark(main: ZoneUnit) -> dict[str, str]:
    return {AWAITS_CUT_ANNOTATION: "true"} if main.spec.zone.awaits is not None else {}


def _has_outdated_mark(manifest: ManifestObject, main: ZoneUnit) -> bool:
    """A mark that stayed would keep a restarted name server from loading the zone, if its delegation is gone by then."""
    return manifest.awaits_cut and main.spec.zone.awaits is None


def _select_content(
    main: ZoneUnit,
    decision: PublishDecision,
    state: ZoneCache,
    items: tuple[DesiredRecordSets, ...],
    published: SnapshotEntries | None,
) -> SnapshotContent | None:
    """Return the content to publish, or None if it depends on `published` entries that are unknown."""
    restrictions = Restrictions(
        frozen=decision.action is not PublishAction.SERVE,
        name_servers=in_zone_name_servers(decision.header) if decision.header is not None else frozenset(),
        zone_namespace=main.meta.namespace,
    )
    if state.cname_replacements.has_any(items):
        items = reject_dangling_replacements(items, published or {}, Fqdn(main.spec.zone.domain_name), restrictions)
    if published is None:
        if needs_published(items, restrictions):
            return None
        published = {}
    if decision.action is PublishAction.WAIT:
        return SnapshotContent(published, ())  # The items are incomplete, so a missing one is not a deletion.
    return state.get_content(items, published, restrictions)


def _without_redirected_glue(header: ZoneHeader, entries: SnapshotEntries) -> ZoneHeader:
    """Drop the addresses of name servers that a CNAME or DNAME in `entries` redirects, since a zone cannot have both.

    Such a CNAME or DNAME was published before the ZoneClass added the name server, so it takes precedence.
    """
    redirected = {
        name for name in in_zone_name_servers(header) if any(key in entries for key in redirecting_keys(name))
    }
    return without_addresses(header, redirected)


def _is_published_unsigned(view: HostedView) -> bool:
    return view.manifest is not None and not view.manifest.spec.soa_signatures


def _entries_with_published_digest(
    view: HostedView, manifest: ManifestObject, header: ZoneHeader | None, items: tuple[DesiredRecordSets, ...]
) -> SnapshotEntries | None:
    """Return the desired entries if they are the published ones. This saves fetching most zones after a restart."""
    if header is None:
        return None
    if manifest.spec.soa_signatures:
        return None  # The digest covers the signatures, which only the snapshot has.
    entries = desired_entries(items)
    layout = build_layout(view.key.name, header, entries, _published_page_count(view), None)
    return entries if layout.digest == manifest.spec.digest else None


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
    """Return the number of buckets in the published snapshot. Another number would rewrite every page."""
    if view.manifest is None or not view.manifest.spec.pages:
        return 0
    recorded = view.manifest.meta.annotations.get(PAGE_COUNT_ANNOTATION, "")
    return int(recorded) if recorded in _VALID_PAGE_COUNTS else infer_page_count(len(view.manifest.spec.pages))


def _publish_error_condition(error: KubeError) -> ConditionResult:
    match error:
        case Forbidden():
            reason = Reason.PROVIDER_ACCESS_DENIED
        case NotFound() | ResourceNotServed():
            reason = Reason.PROVIDER_UNAVAILABLE
        case _:
            reason = Reason.PROVIDER_INVALID_REQUEST
    return condition_false(reason, f"The API server rejected the snapshot: {error.message[:MAX_MESSAGE_CHARS]}")
