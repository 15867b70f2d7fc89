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


@dataclass(frozen=True, slots=True)
class _Origin:
    """The RecordSet behind a change to the published records.

    Attributes:
        claim: The RecordSet as it is now, or None if it is gone.
        meta: The RecordSet's metadata at the time of the change.
        is_local: Whether the RecordSet is in the Zone's namespace.
        source: What generates the RecordSet, such as `Ingress shop/web`. None if a person has written it.
    """

    key: ObjectKey
    item: UnitRecordSet | None
    claim: RecordSet | None
    meta: ObjectMeta
    is_local: bool
    derivation: Derivation | None
    source: str | None


@dataclass(frozen=True, slots=True)
class _Versions:
    """A RecordSet before and after a write. A version that is being deleted counts as absent.

    Attributes:
        claim: `new`, or `old` after a deletion.
        latest: The last version that was seen, even if it is being deleted. Its metadata says who has deleted it.
    """

    old: RecordSet | None
    new: RecordSet | None
    claim: RecordSet
    latest: RecordSet

    @classmethod
    def of(cls, change: Change[RecordSet]) -> _Versions | None:
        """Return None if the RecordSet was already being deleted before the write."""
        old = _unless_deleting(change.old)
        new = _unless_deleting(change.new)
        if change.old is None and new is None:  # It was deleted before this manager first saw it.
            old = change.new
        claim = new or old
        if claim is None:
            return None
        return cls(old, new, claim, latest=change.new or claim)

    @property
    def is_edited(self) -> bool:
        """Whether the RecordSet was created or deleted, or its spec was changed."""
        return self.old is None or self.new is None or self.old.meta.generation != self.new.meta.generation

    @property
    def has_new_notes(self) -> bool:
        return self.old is not None and self.new is not None and _notes(self.old) != _notes(self.new)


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
        origin = self._find_origin(key, item, (new or old or {})["type"], is_removal=new is None)
        if new is None:
            write = self._trace_removal(origin)
            change = _as_removal(self._attribute(origin, write, old, new), origin, was_proxied=was_proxied)
        else:
            write = self._trace_edit(origin, old or {}, new)
            change = _as_edit(self._attribute(origin, write, old, new), origin, was_proxied=was_proxied, adopts=adopts)
        return Observation(change, self._written_at.pop(key, system.monotonic()), write.stamp)

    def _find_origin(self, key: ObjectKey, item: UnitRecordSet | None, kind: str, *, is_removal: bool) -> _Origin:
        claim = self._informers.record_sets.get(key)
        meta = self._find_metadata(key, claim, _generation_of(item), is_removal=is_removal)
        is_local = claim is None or _is_local(claim)
        derivation = find_derivation(meta.labels, kind, is_local=is_local)
        return _Origin(key, item, claim, meta, is_local, derivation, self._find_source(meta, derivation))

    def _attribute(self, origin: _Origin, write: _Write, old: Content | None, new: Content | None) -> RecordChange:
        """Return a change with the fields that say who has made it."""
        # The update gateway writes no stamp. So a stamp on the record of an update key means that a person has
        # forced the change, and the key is not its source.
        is_forced = write.stamp is not None and DYNAMIC_LABEL in origin.meta.labels
        source = None if is_forced else origin.source
        is_incidental = not source and write.author != EVICTION and _is_switch_of_fallback(origin.claim, old, new)
        return RecordChange(
            namespace=origin.key.namespace,
            record_set=origin.key.name,
            author=self._authors.check(write.author),
            user=self._authors.find_user(origin.meta) if write.is_requested else None,
            source=source,
            forced=origin.source if is_forced else None,
            tenant=origin.item.tenant_namespace if origin.item else None,
            old=old,
            new=new,
            incidental=is_incidental or None,
        )

    def describe_unpublished(self, change: Change[RecordSet], *, is_published: bool) -> Observation | None:
        """Describe a write of a RecordSet by what DNS will not show of it, or return None if DNS shows all of it."""
        versions = _Versions.of(change)
        if versions is None or not _may_be_edited_by_hand(versions.claim):
            return None
        claim = versions.claim
        # The history is stored in the Zone's namespace, so it gets nothing about a tenant's unpublished records.
        has_content = _is_local(claim) and _edits_hidden_content(versions, is_published=is_published)
        has_notes = versions.has_new_notes and (_is_local(claim) or is_published)
        if not (has_content or has_notes):
            return None

        author, stamp = _trace_unpublished(versions)
        forced = self._find_source(claim.meta, None)
        if forced and not stamp:  # The update key has written its own record.
            return None
        described = RecordChange(
            namespace=claim.meta.namespace,
            record_set=claim.meta.name,
            author=self._authors.check(author),
            user=self._authors.find_user(versions.latest.meta) if change.new else None,
            forced=forced,
            subject={"name": claim.spec.name, "type": str(claim.spec.type)},
            proxied=(has_content and _has_chosen_proxy(versions.old)) or None,
            before=_declare_before(versions, has_content=has_content),
            after=_declare_after(versions, has_content=has_content, is_published=is_published),
        )
        return Observation(described, system.monotonic(), stamp)

    def _trace_removal(self, origin: _Origin) -> _Write:
        claim, meta = origin.claim, origin.meta
        is_disabled = _is_disabled(claim)
        if claim is not None and self._is_evicted(claim):
            author = EVICTION
        elif is_disabled:
            author = _find_editor(meta, {}, {"disabled": True})
        else:
            author = meta.annotations.get(DELETED_BY_ANNOTATION, origin.source or "")
        is_requested = is_disabled or meta.deleting
        stamp = find_stamp(meta, str(meta.generation) if is_disabled else DELETION)
        stamp = stamp if is_requested or claim is None else None
        if stamp and (not author or DYNAMIC_LABEL in meta.labels):
            author = stamp.client
        return _Write(author, is_requested, stamp)

    def _trace_edit(self, origin: _Origin, old: Content, new: Content) -> _Write:
        claim, meta = origin.claim, origin.meta
        # After a restore, the ZoneUnit has the generations of the backup.
        is_requested = meta.generation == _generation_of(origin.item) or (
            claim is not None and meta is claim.meta and _content(claim) == new
        )
        stamp = find_stamp(meta, str(meta.generation)) if is_requested or claim is None else None
        if stamp and (not origin.source or DYNAMIC_LABEL in meta.labels):
            author = stamp.client
        elif self._authors.trusts_users and not is_requested:
            author = ""  # The metadata describes another edit, which may be another user's.
        else:
            author = _find_editor(meta, old, new) if origin.derivation is None else origin.source or ""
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


def _as_removal(change: RecordChange, origin: _Origin, *, was_proxied: bool | None) -> RecordChange:
    """Add what an undo needs to bring back records that are no longer published."""
    is_disabled = _is_disabled(origin.claim)
    # A disabled RecordSet still has its metadata, and a source generates its RecordSet again.
    needs_metadata = not is_disabled and not change.source and bool(origin.meta.uid)
    details = {
        "disabled": is_disabled or None,
        "proxied": _has_chosen_proxy(origin.claim) or was_proxied,
        "released": bool(origin.item and origin.item.kept) or None,
        "before": _declare(origin.meta, has_labels=origin.is_local) if needs_metadata else None,
    }
    return change.model_copy(update=details)


def _as_edit(change: RecordChange, origin: _Origin, *, was_proxied: bool | None, adopts: bool) -> RecordChange:
    """Add what an undo needs to take back new or changed records."""
    is_new = change.old is None
    is_hand_written = not change.source
    has_adoption = bool(origin.item and origin.item.adoption)
    details = {
        "proxied": was_proxied,
        "adopts": (is_hand_written and has_adoption and (is_new or adopts)) or None,
        "after": _declare(origin.meta) if is_hand_written and is_new else None,
    }
    return change.model_copy(update=details)


def _generation_of(item: UnitRecordSet | None) -> int:
    return item.observed_generation if item else 0


def _judged_generation(claim: RecordSet) -> int:
    accepted = find_condition(claim.status.conditions, ConditionType.ACCEPTED)
    return (accepted.observed_generation or 0) if accepted else 0


def _has_new_minimum_ttl(earlier: UnitRecordSet, item: UnitRecordSet) -> bool:
    """Return whether an item's TTL has followed an edit of the ZoneClass, while its RecordSet is unchanged."""
    is_unedited = earlier.observed_generation == item.observed_generation
    return is_unedited and earlier.ttl != item.ttl and bool(earlier.declared_ttl or item.declared_ttl)


def _is_hidden(version: RecordSet | None, versions: _Versions, *, is_published: bool) -> bool:
    """Return whether DNS does not show one of the `versions`, because it is disabled or is a waiting fallback."""
    is_waiting = not is_published and _is_fallback(versions.claim)
    return version is not None and (is_waiting or bool(version.spec.disabled))


def _edits_hidden_content(versions: _Versions, *, is_published: bool) -> bool:
    """Return whether a write creates, changes or deletes content that DNS does not show."""
    return versions.is_edited and _is_hidden(versions.old or versions.new, versions, is_published=is_published)


def _declare_before(versions: _Versions, *, has_content: bool) -> Declaration | None:
    old = versions.old
    if old is None:
        return None
    return _declare(old.meta, has_labels=versions.new is None, hidden=old if has_content else None)


def _declare_after(versions: _Versions, *, has_content: bool, is_published: bool) -> Declaration | None:
    new = versions.new
    if new is None:
        return None
    is_hidden = has_content and _is_hidden(new, versions, is_published=is_published)
    return _declare(new.meta, hidden=new if is_hidden else None)


def _trace_unpublished(versions: _Versions) -> tuple[str, Stamp | None]:
    """Return the author and the stamp of a write that only the RecordSet shows."""
    old, new, latest = versions.old, versions.new, versions.latest
    if new is None:
        stamp = find_stamp(latest.meta, DELETION)
        return (latest.meta.annotations.get(DELETED_BY_ANNOTATION, ""), stamp) if stamp else ("", None)
    if versions.is_edited:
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


def _unless_deleting(claim: RecordSet | None) -> RecordSet | None:
    return None if claim is None or claim.deleting else claim


def _is_local(claim: RecordSet) -> bool:
    return zone_key_of(claim).namespace == claim.meta.namespace


def _is_manual(claim: RecordSet) -> bool:
    if not claim.meta.labels:
        return not claim.meta.owner_uids
    derivation = find_derivation(claim.meta.labels, claim.spec.type, is_local=_is_local(claim))
    return _find_source(claim.meta, derivation) is None


def _may_be_edited_by_hand(claim: RecordSet) -> bool:
    return _is_manual(claim) or DYNAMIC_LABEL in claim.meta.labels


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
