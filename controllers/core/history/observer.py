"""Describe what has happened to a RecordSet: what has changed, who has changed it, and in which action.

A change to the published records is seen in the ZoneUnit, and its author in the RecordSet. A change that DNS does not
show, such as a new comment or the deletion of a disabled RecordSet, is seen only in the RecordSet.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from cachetools import FIFOCache

from controllers.api.action import DELETION, NOTES, Stamp, notes_in, read_stamp
from controllers.api.condition import ConditionType, Reason, find_condition
from controllers.api.derived import Derivation, find_derivation
from controllers.api.endpoint_group import OWNER_NAME_LABEL, source_endpoint
from controllers.api.group import CHANGED_BY_ANNOTATION, DELETED_BY_ANNOTATION, FALLBACK_ANNOTATION
from controllers.api.proxy import ProxyReason, is_proxied, leaves_proxy_open
from controllers.api.record_set import RecordSet, accepted_reason, proxy_decision_of
from controllers.api.traits import traits_of
from controllers.api.update_key import DYNAMIC_LABEL, KEY_ANNOTATION
from controllers.api.zone_history import (
    CONTENT_FIELDS,
    Content,
    Declaration,
    RecordChange,
    content_of,
)
from controllers.api.zone_unit import UnitRecordSet, UnitRecordSetStatus, ZoneUnit
from controllers.core.declaration.eviction import is_claim_evicted
from controllers.core.history.pending import Observation
from controllers.core.state.inputs import CoreInformers, zone_key_of
from lib.base import system
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey, ObjectMeta

MAX_SUPERSEDED: Final = 256
MAX_AUTHOR_CHARS: Final = 200
_EVICTION: Final = "eviction"
_USER_PREFIXES: Final = ("token:", "sso:")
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
    action: str | None


class Observer:
    """Set `trusts_users` only if the API server writes CHANGED_BY_ANNOTATION. In a cluster, any tenant can."""

    def __init__(self, informers: CoreInformers, *, trusts_users: bool) -> None:
        self._informers, self.trusts_users = informers, trusts_users
        self._superseded: FIFOCache[tuple[ObjectKey, int], ObjectMeta] = FIFOCache(MAX_SUPERSEDED)
        self._written_at: dict[ObjectKey, float] = {}

    def remember(self, change: Change[RecordSet]) -> None:
        """Note the time and author of a write, because the ZoneUnit follows later, possibly after further writes."""
        old, new = change.old, change.new
        is_new_generation = old is None or new is None or new.meta.generation != old.meta.generation
        if old and (is_new_generation or (new and _notes(old) != _notes(new))):
            known = self._superseded.get((change.key, old.meta.generation))
            if known is None or known.uid != old.meta.uid:  # The first metadata of a generation has its author.
                self._superseded[change.key, old.meta.generation] = old.meta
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
                    yield self.describe(key, old, new, item)
            elif old != new or earlier.adoption != item.adoption:
                adopts = bool(new and item.adoption) and published.is_refused(key)
                if old != new or adopts:
                    yield self.describe(key, old, new, item, was_proxied=published.find_proxy(earlier), adopts=adopts)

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
        source = _find_source(meta, derivation)
        is_disabled = new is None and _is_disabled(claim)
        if new is None:
            write = self._trace_removal(claim, meta, source, is_disabled=is_disabled)
        else:
            write = self._trace_edit(claim, meta, generation, old or {}, new, derivation)
        author = write.author
        is_incidental = not source and author != _EVICTION and _is_switch_of_fallback(claim, old, new)
        change = RecordChange(
            namespace=key.namespace,
            record_set=key.name,
            author=self._check_author(author),
            user=self._find_user(meta) if write.is_requested else None,
            source=source and source[:MAX_AUTHOR_CHARS],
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
        return Observation(change, self._written_at.pop(key, system.monotonic()), write.action)

    def describe_unpublished(self, change: Change[RecordSet], *, is_published: bool) -> Observation | None:
        """Describe a write of a RecordSet by what DNS will not show of it, or return None if DNS shows all of it."""
        old = change.old if change.old and not change.old.deleting else None
        new = change.new if change.new and not change.new.deleting else None
        claim, latest = new or old, change.new or change.old
        if claim is None or latest is None or not _is_manual(claim):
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
        author, action = _trace_unpublished(old, new, latest, is_edited=is_edited)
        described = RecordChange(
            namespace=claim.meta.namespace,
            record_set=claim.meta.name,
            author=self._check_author(author),
            user=self._find_user(latest.meta) if change.new else None,
            subject={"name": claim.spec.name, "type": str(claim.spec.type)},
            proxied=(has_content and _has_chosen_proxy(old)) or None,
            before=before,
            after=after,
        )
        return Observation(described, system.monotonic(), action)

    def _trace_removal(
        self, claim: RecordSet | None, meta: ObjectMeta, source: str | None, *, is_disabled: bool
    ) -> _Write:
        if claim is not None and self._is_evicted(claim):
            author = _EVICTION
        elif is_disabled:
            author = _find_editor(meta, {}, {"disabled": True})
        else:
            author = meta.annotations.get(DELETED_BY_ANNOTATION, source or "")
        is_requested = is_disabled or meta.deleting
        stamp = _find_stamp(meta, str(meta.generation) if is_disabled else DELETION)
        return _Write(author, is_requested, stamp.action if stamp and (is_requested or claim is None) else None)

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
        source = _find_source(meta, derivation)
        stamp = _find_stamp(meta, str(meta.generation)) if is_requested or claim is None else None
        if stamp and stamp.action and not source:
            author = stamp.client
        elif self.trusts_users and not is_requested:
            author = ""  # The metadata describes another edit, which may be another user's.
        else:
            author = _find_editor(meta, old, new) if derivation is None else source or ""
        return _Write(author, is_requested, stamp.action if stamp else None)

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

    def _find_user(self, meta: ObjectMeta) -> str | None:
        """Return the authenticated user who last wrote a RecordSet."""
        user = meta.annotations.get(CHANGED_BY_ANNOTATION) if self.trusts_users else None
        return user and user[:MAX_AUTHOR_CHARS]

    def _check_author(self, author: str) -> str:
        """Return a name that a client has chosen, unless it could be taken for an authenticated one.

        A user can leave any field manager on a RecordSet, under which a later change by the owner may appear.
        """
        could_be_user = ":" in author or not author.isascii()
        resembles_user = could_be_user if self.trusts_users else author.startswith(_USER_PREFIXES)
        return "" if resembles_user else author[:MAX_AUTHOR_CHARS]

    def _is_evicted(self, claim: RecordSet) -> bool:
        zone = self._informers.zones.get(zone_key_of(claim))
        return zone is not None and is_claim_evicted(claim, zone, self._informers.directory.included_zone(zone))


def _find_stamp(meta: ObjectMeta, write: str) -> Stamp | None:
    """Return the stamp of an action, unless it was left by another write than `write`."""
    stamp = read_stamp(meta.annotations)
    return stamp if stamp and stamp.write == write else None


def _trace_unpublished(
    old: RecordSet | None, new: RecordSet | None, latest: RecordSet, *, is_edited: bool
) -> tuple[str, str | None]:
    """Return the author and the action of a write that only the RecordSet shows. `new` is None after a deletion."""
    if new is None:
        stamp = _find_stamp(latest.meta, DELETION)
        return (latest.meta.annotations.get(DELETED_BY_ANNOTATION, ""), stamp.action) if stamp else ("", None)
    if is_edited:
        stamp = _find_stamp(latest.meta, str(new.meta.generation))
        return (stamp.client, stamp.action) if stamp else (_find_editor(new.meta, {}, new.spec.dump()), None)
    stamp = _find_stamp(latest.meta, NOTES)
    is_fresh = old is None or stamp != read_stamp(old.meta.annotations)
    return (stamp.client, stamp.action) if stamp and is_fresh else ("", None)


def _notes(claim: RecordSet) -> dict[str, str]:
    return notes_in(claim.meta.annotations)


def _content(claim: RecordSet) -> Content:
    return claim.spec.model_dump(mode="json", by_alias=True, exclude_none=True, include=CONTENT_FIELDS)


def _declare(meta: ObjectMeta, *, has_labels: bool = False, hidden: RecordSet | None = None) -> Declaration:
    return Declaration(
        notes=notes_in(meta.annotations) or None,
        labels=dict(meta.labels) if has_labels and meta.labels else None,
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
    """Return a field manager that owns one of the changed fields, or "". Clients choose this name themselves."""
    changed = {name for name in new if old.get(name) != new[name]}
    return next((name for name, fields in meta.spec_managers if not changed.isdisjoint(fields)), "")


def _find_source(meta: ObjectMeta, derivation: Derivation | None) -> str | None:
    if OWNER_NAME_LABEL in meta.labels:
        return f"EndpointRecordSet {source_endpoint(meta.labels, meta.annotations)}"
    if DYNAMIC_LABEL in meta.labels:
        return f"update-key/{meta.annotations.get(KEY_ANNOTATION, '')}"
    if derivation is not None:
        return derivation.describe_origin(meta.namespace, meta.annotations)
    return "its owner object" if meta.owner_uids else None
