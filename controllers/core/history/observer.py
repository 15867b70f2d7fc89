"""Describe what has happened to a RecordSet: what has changed, who has changed it, and in which action.

A change to the published records is seen in the ZoneUnit, and its author in the RecordSet. A change that DNS does not
show, such as a new comment or the deletion of a disabled RecordSet, is seen only in the RecordSet.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Final

from cachetools import FIFOCache

from controllers.api.action import DELETION, NOTES, Stamp, notes_in, read_stamp
from controllers.api.condition import ConditionType, Reason, find_condition
from controllers.api.derived import Derivation, find_derivation
from controllers.api.endpoint_group import OWNER_NAME_LABEL, source_endpoint
from controllers.api.group import DELETED_BY_ANNOTATION, FALLBACK_ANNOTATION
from controllers.api.proxy import ProxyReason, is_proxied, leaves_proxy_open
from controllers.api.record_set import RecordSet, accepted_reason, proxy_decision_of
from controllers.api.traits import traits_of
from controllers.api.update_key import DYNAMIC_LABEL, KEY_ANNOTATION, VALUES_ANNOTATION
from controllers.api.zone_history import (
    CONTENT_FIELDS,
    EVICTION,
    Content,
    Declaration,
    RecordChange,
    content_of,
)
from controllers.api.zone_unit import UnitRecordSet, UnitRecordSetStatus, ZoneUnit
from controllers.core.declaration.eviction import is_claim_evicted
from controllers.core.history.authors import MAX_AUTHOR_CHARS, Authors, find_manager, find_stamp
from controllers.core.history.pending import Observation
from controllers.core.state.inputs import CoreInformers, zone_key_of
from lib.base import system
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey, ObjectMeta

MAX_SUPERSEDED: Final = 256
_REFUSALS: Final = (Reason.PROVIDER_CONFLICT, Reason.EXTERNAL_RESOURCE_MISMATCH)


@dataclass(frozen=True)
class _Published:
    """What the provider has reported about the items of a ZoneUnit."""

    unit: ZoneUnit | None

    @cached_property
    def _results(self) -> dict[ObjectKey, UnitRecordSetStatus]:
        return {each.key: each for each in self.unit.status.record_sets} if self.unit else {}

    def is_refused(self, key: ObjectKey) -> bool:
        """Return whether an item has no records, because the provider has others at its name."""
        traits = traits_of(self.unit.spec.provider.name) if self.unit else None
        if traits is None or traits.has_only_declared_records or traits.is_written_by_hand:
            return False
        result = self._results.get(key)
        if result is None or result.has_records:
            return False
        programmed = find_condition(result.conditions, ConditionType.PROGRAMMED)
        return programmed is not None and programmed.reason in _REFUSALS

    def find_proxy(self, item: UnitRecordSet) -> bool | None:
        """Return whether an item's records are proxied, if it leaves that to the provider."""
        if self.unit is None or not leaves_proxy_open(self.unit.spec.provider.name, item.type, item.options):
            return None
        result = self._results.get(item.key)
        if result is None or not result.has_records:
            return None
        decision = result.proxy_decision
        is_suspended = decision is not None and decision.reason is ProxyReason.PRIVATE_ADDRESS
        return None if is_suspended else is_proxied(None, decision)


@dataclass(frozen=True, slots=True)
class _Write:
    """The write behind a change. `is_requested` is false if the RecordSet's metadata describes another write."""

    author: str
    is_requested: bool
    stamp: Stamp | None


class Observer:
    """`name_source` returns the object behind an EndpointRecordSet, as in `Ingress shop/web`, or None if it is unknown."""

    def __init__(
        self, informers: CoreInformers, authors: Authors, name_source: Callable[[ObjectKey], str | None]
    ) -> None:
        self._informers, self._authors, self._name_source = informers, authors, name_source
        self._superseded: FIFOCache[tuple[ObjectKey, int], ObjectMeta] = FIFOCache(MAX_SUPERSEDED)
        self._skipped: FIFOCache[tuple[str, int], Content] = FIFOCache(MAX_SUPERSEDED)
        """By UID and generation, the content that was edited again before the core controller had judged it."""
        self._written_at: dict[ObjectKey, float] = {}

    def remember(self, change: Change[RecordSet]) -> None:
        """Note the time and author of a write, because the ZoneUnit follows later, possibly after further writes."""
        old, new = change.old, change.new
        is_new_generation = old is None or new is None or new.meta.generation != old.meta.generation
        if old and (is_new_generation or (new and _notes(old) != _notes(new))):
            known = self._superseded.get((change.key, old.meta.generation))
            if known is None or known.uid != old.meta.uid:  # The first metadata of a generation has its author.
                self._superseded[change.key, old.meta.generation] = old.meta
        if old and is_new_generation and not old.spec.disabled and _judged_generation(old) < old.meta.generation:
            self._skipped[old.meta.uid, old.meta.generation] = _content(old)
        if new is None:
            self._written_at.pop(change.key, None)
        elif is_new_generation and _is_manual(new):
            self._written_at[change.key] = system.monotonic()

    def compare(
        self, before: Mapping[ObjectKey, UnitRecordSet], after: Mapping[ObjectKey, UnitRecordSet], unit: ZoneUnit | None
    ) -> Iterator[Observation]:
        """Yield the changes between two versions of a ZoneUnit's items. `unit` is the earlier version."""
        published = _Published(unit)
        for key, item in {**before, **after}.items():
            earlier = before.get(key)
            if earlier is after.get(key):
                continue  # The parser reuses unchanged items.
            old, new = content_of(earlier), content_of(after.get(key))
            if earlier is None or old is None:
                if new is not None:
                    yield from self._describe_edits(item, earlier.observed_generation if earlier else 0, None, new)
            elif old != new or earlier.adoption != item.adoption:
                adopts, was_proxied = (
                    bool(new and item.adoption) and published.is_refused(key),
                    published.find_proxy(earlier),
                )
                if new is None or adopts:
                    yield self.describe(key, old, new, item, was_proxied=was_proxied, adopts=adopts)
                elif _has_new_minimum_ttl(earlier, item):
                    yield _update(self.describe(key, old, new, item), author="", user=None, incidental=True)
                elif old != new:
                    yield from self._describe_edits(item, earlier.observed_generation, old, new, was_proxied)

    def _describe_edits(
        self, item: UnitRecordSet, since: int, old: Content | None, new: Content, was_proxied: bool | None = None
    ) -> Iterator[Observation]:
        """Yield a change for each edit after the generation `since`.

        If `alice` and `bob` each add an address within a moment, the ZoneUnit gets both at once. As one change of
        `bob`, its undo would remove the address of `alice` too.
        """
        claim, is_combined = self._informers.record_sets.get(item.key), False
        if claim is not None and _is_manual(claim):
            for generation in range(since + 1, item.observed_generation)[-MAX_SUPERSEDED:]:
                content = self._skipped.pop((claim.meta.uid, generation), None)
                if content is None:
                    is_combined |= generation > _judged_generation(claim)
                elif content not in (old, new):
                    step = item.model_copy(update={"observed_generation": generation})
                    described = self.describe(item.key, old, content, step, was_proxied=was_proxied)
                    yield _update(described, combined=is_combined or None)
                    old, is_combined = content, False
        described = self.describe(item.key, old, new, item, was_proxied=was_proxied)
        yield _update(described, combined=True) if is_combined else described

    def describe(
        self,
        key: ObjectKey,
        old: Content | None,
        new: Content | None,
        item: UnitRecordSet | None,
        *,
        was_proxied: bool | None = None,
        adopts: bool = False,
    ) -> Observation:
        """Describe a change to the published records. `item` is the latest one that the ZoneUnit has had."""
        claim, generation = self._informers.record_sets.get(key), item.observed_generation if item else 0
        meta = self._find_metadata(key, claim, generation, is_removal=not new)
        is_local = claim is None or zone_key_of(claim).namespace == key.namespace
        derivation = find_derivation(meta.labels, (new or old or {})["type"], is_local=is_local)
        source = self._find_source(meta, derivation)
        is_disabled = new is None and _is_disabled(claim)
        if new is None:
            write = self._trace_removal(claim, meta, source, is_disabled=is_disabled)
        else:
            write = self._trace_edit(claim, meta, generation, old or {}, new, derivation)
        forced = source if write.stamp and DYNAMIC_LABEL in meta.labels else None
        source = None if forced else source
        is_incidental = not source and write.author != EVICTION and _is_switch_of_fallback(claim, old, new)
        change = RecordChange(
            namespace=key.namespace,
            record_set=key.name,
            author=self._authors.check(write.author),
            user=self._authors.find_user(meta) if write.is_requested else None,
            source=source,
            forced=forced,
            tenant=item.tenant_namespace if item else None,
            old=old,
            new=new,
            disabled=is_disabled or None,
            proxied=(new is None and _has_chosen_proxy(claim)) or was_proxied,
            adopts=bool((old is None or adopts) and not source and item and item.adoption) or None,
            released=bool(new is None and item and item.kept) or None,
            incidental=is_incidental or None,
            before=_declare(meta, has_labels=is_local) if not (source or new or is_disabled) and meta.uid else None,
            after=_declare(meta) if not (source or old) else None,
        )
        return Observation(change, self._written_at.pop(key, system.monotonic()), write.stamp)

    def describe_unpublished(self, change: Change[RecordSet], *, is_published: bool) -> Observation | None:
        """Describe a write of a RecordSet by what DNS will not show of it, or return None if DNS shows all of it."""
        old = change.old if change.old and not change.old.deleting else None
        new = change.new if change.new and not change.new.deleting else None
        if change.old is None and new is None:  # It was deleted before this manager first saw it.
            old = change.new
        claim, latest = new or old, change.new or change.old
        if claim is None or latest is None or not (_is_manual(claim) or DYNAMIC_LABEL in claim.meta.labels):
            return None
        is_local = zone_key_of(claim).namespace == claim.meta.namespace
        is_edited = old is None or new is None or old.meta.generation != new.meta.generation
        is_waiting = not is_published and _is_fallback(claim)
        was_hidden = old is not None and (is_waiting or bool(old.spec.disabled))
        is_hidden = new is not None and (is_waiting or bool(new.spec.disabled))
        has_content = is_local and is_edited and (was_hidden or (old is None and is_hidden))
        has_notes = old is not None and new is not None and _notes(old) != _notes(new) and (is_local or is_published)
        if not (has_content or has_notes):
            return None

        before = _declare(old.meta, has_labels=new is None, hidden=old if has_content else None) if old else None
        after = _declare(new.meta, hidden=new if has_content and is_hidden else None) if new else None
        author, stamp = _trace_unpublished(old, new, latest, is_edited=is_edited)
        forced = self._find_source(claim.meta, None)
        if forced and not stamp:
            return None
        described = RecordChange(
            namespace=claim.meta.namespace,
            record_set=claim.meta.name,
            author=self._authors.check(author),
            user=self._authors.find_user(latest.meta) if change.new else None,
            forced=forced,
            subject={"name": claim.spec.name, "type": str(claim.spec.type)},
            proxied=(has_content and _has_chosen_proxy(old)) or None,
            before=before,
            after=after,
        )
        return Observation(described, system.monotonic(), stamp)

    def _trace_removal(
        self, claim: RecordSet | None, meta: ObjectMeta, source: str | None, *, is_disabled: bool
    ) -> _Write:
        if claim is not None and self._is_evicted(claim):
            author = EVICTION
        elif is_disabled:
            author = _find_editor(meta, {}, {"disabled": True})
        else:
            author = meta.annotations.get(DELETED_BY_ANNOTATION, source or "")
        is_requested = is_disabled or meta.deleting
        stamp = find_stamp(meta, str(meta.generation) if is_disabled else DELETION)
        stamp = stamp if is_requested or claim is None else None
        return _Write(
            stamp.client if stamp and (not author or DYNAMIC_LABEL in meta.labels) else author, is_requested, stamp
        )

    def _trace_edit(
        self,
        claim: RecordSet | None,
        meta: ObjectMeta,
        generation: int,
        old: Content,
        new: Content,
        derivation: Derivation | None,
    ) -> _Write:
        # After a restore, the ZoneUnit has the generations of the backup.
        is_requested = meta.generation == generation or (
            claim is not None and meta is claim.meta and _content(claim) == new
        )
        source = self._find_source(meta, derivation)
        stamp = find_stamp(meta, str(meta.generation)) if is_requested or claim is None else None
        if stamp and (not source or DYNAMIC_LABEL in meta.labels):
            author = stamp.client
        elif self._authors.trusts_users and not is_requested:
            author = ""  # The metadata describes another edit, which may be another user's.
        else:
            author = _find_editor(meta, old, new) if derivation is None else source or ""
        return _Write(author, is_requested, stamp)

    def _find_metadata(
        self, key: ObjectKey, claim: RecordSet | None, generation: int, *, is_removal: bool
    ) -> ObjectMeta:
        """Return the metadata that a RecordSet had when it was changed, or else the latest that is known."""
        if claim is not None and is_removal:
            return claim.meta
        superseded = self._superseded.get((key, generation))
        if claim is None:
            return superseded or ObjectMeta(key.name)
        return superseded if superseded and superseded.uid == claim.meta.uid else claim.meta

    def _find_source(self, meta: ObjectMeta, derivation: Derivation | None) -> str | None:
        endpoint = source_endpoint(meta.labels, meta.annotations) if OWNER_NAME_LABEL in meta.labels else None
        source = (endpoint and self._name_source(endpoint)) or _find_source(meta, derivation)
        return source and source[:MAX_AUTHOR_CHARS]

    def _is_evicted(self, claim: RecordSet) -> bool:
        zone = self._informers.zones.get(zone_key_of(claim))
        return zone is not None and is_claim_evicted(claim, zone, self._informers.directory.included_zone(zone))


def _update(observation: Observation, **fields: object) -> Observation:
    return replace(observation, change=observation.change.model_copy(update=fields))


def _judged_generation(claim: RecordSet) -> int:
    accepted = find_condition(claim.status.conditions, ConditionType.ACCEPTED)
    return (accepted.observed_generation or 0) if accepted else 0


def _has_new_minimum_ttl(earlier: UnitRecordSet, item: UnitRecordSet) -> bool:
    """Return whether an item's TTL has followed an edit of the ZoneClass, while its RecordSet is unchanged."""
    is_unedited = earlier.observed_generation == item.observed_generation
    return is_unedited and earlier.ttl != item.ttl and bool(earlier.declared_ttl or item.declared_ttl)


def _trace_unpublished(
    old: RecordSet | None, new: RecordSet | None, latest: RecordSet, *, is_edited: bool
) -> tuple[str, Stamp | None]:
    """Return the author and the stamp of a write that only the RecordSet shows. `new` is None after a deletion."""
    if new is None:
        stamp = find_stamp(latest.meta, DELETION)
        return (latest.meta.annotations.get(DELETED_BY_ANNOTATION, ""), stamp) if stamp else ("", None)
    if is_edited:
        stamp = find_stamp(latest.meta, str(new.meta.generation))
        return (stamp.client, stamp) if stamp else (_find_editor(new.meta, {}, new.spec.dump()), None)
    stamp = find_stamp(latest.meta, NOTES)
    is_fresh = old is None or stamp != read_stamp(old.meta.annotations)
    return (stamp.client, stamp) if stamp and is_fresh else ("", None)


def _notes(claim: RecordSet) -> dict[str, str]:
    return notes_in(claim.meta.annotations)


def _content(claim: RecordSet) -> Content:
    return claim.spec.model_dump(mode="json", by_alias=True, exclude_none=True, include=CONTENT_FIELDS)


def _declare(meta: ObjectMeta, *, has_labels: bool = False, hidden: RecordSet | None = None) -> Declaration:
    return Declaration(
        notes=notes_in(meta.annotations) or None,
        labels=dict(meta.labels) if has_labels and meta.labels else None,
        origins=meta.annotations.get(VALUES_ANNOTATION) if has_labels else None,
        unpublished=_content(hidden) if hidden else None,
        disabled=(hidden is not None and hidden.spec.disabled) or None,
    )


def _is_manual(claim: RecordSet) -> bool:
    if not claim.meta.labels:
        return not claim.meta.owner_uids
    is_local = zone_key_of(claim).namespace == claim.meta.namespace
    return _find_source(claim.meta, find_derivation(claim.meta.labels, claim.spec.type, is_local=is_local)) is None


def _is_fallback(claim: RecordSet) -> bool:
    return claim.meta.annotations.get(FALLBACK_ANNOTATION) == "true"


def _is_switch_of_fallback(claim: RecordSet | None, old: Content | None, new: Content | None) -> bool:
    """Return whether a fallback has given way to a source, or has taken over after waiting."""
    if claim is None or not _is_fallback(claim) or claim.deleting or claim.spec.disabled:
        return False
    return new is None or (old is None and accepted_reason(claim) == Reason.RECORD_SET_CONFLICT)


def _is_disabled(claim: RecordSet | None) -> bool:
    return claim is not None and bool(claim.spec.disabled) and not claim.deleting


def _has_chosen_proxy(claim: RecordSet | None) -> bool:
    decision = proxy_decision_of(claim) if claim is not None else None
    return decision is not None and decision.proxied


def _find_editor(meta: ObjectMeta, old: Content, new: Content) -> str:
    return find_manager(meta, {name for name in new if old.get(name) != new[name]})


def _find_source(meta: ObjectMeta, derivation: Derivation | None) -> str | None:
    if OWNER_NAME_LABEL in meta.labels:
        return f"EndpointRecordSet {source_endpoint(meta.labels, meta.annotations)}"
    if DYNAMIC_LABEL in meta.labels:
        return f"update-key/{meta.annotations.get(KEY_ANNOTATION, '')}"
    if derivation is not None:
        return derivation.describe_origin(meta.namespace, meta.annotations)
    return "its owner object" if meta.owner_uids else None
