"""Naming, ownership and writes of the EndpointRecordSets that sources generate."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final, TypeVar

import structlog

from controllers.api.endpoint import (
    MAX_LABEL_CHARS,
    EndpointReason,
    EndpointRecordSet,
    EndpointRecordSetSpec,
    HostnameSpec,
)
from controllers.api.endpoint_group import (
    ENDPOINT_GROUP,
    ENDPOINT_RECORD_SETS,
    MANAGED_BY_LABEL,
    OMITTED_HOSTNAMES_ANNOTATION,
    RETIREMENT_ANNOTATION,
    SOURCE_CREATED_ANNOTATION,
    SOURCE_UID_ANNOTATION,
)
from controllers.api.reverse import PTR_ANNOTATION
from controllers.apps.endpoint.status.report import PRIVATE_ADDRESS_EVENT, find_private_addresses
from controllers.apps.shared.context import SourceContext
from controllers.apps.shared.hostnames import MAX_SKIPPED_HOSTNAMES, Hostnames, SkippedHostname, encode_skipped
from controllers.apps.shared.names import hashed_name
from controllers.apps.source.events import HostnameEvents
from controllers.apps.source.grace import GracePeriods, Notices, Timers, is_empty
from controllers.apps.source.plan import DesiredEndpoint, Published, SourceWarning, freeze_unreadable
from controllers.apps.source.zones import SourceZones
from controllers.generated.writes import write_generated
from controllers.runtime.controller import Blocked, Requeue
from controllers.runtime.recorder import EventType
from controllers.runtime.writes import delete_unchanged
from kube.errors import BadRequest, Forbidden, Invalid, NotFound, TooLarge, is_access_failure
from kube.objects import ObjectKey, ObjectMeta, ObjectReference, ResourceRef
from kube.timestamp import format_time
from zonemodel.model import Model

_log = structlog.get_logger(__name__)

M = TypeVar("M", bound=Model)

ISTIO_GROUP: Final = "networking.istio.io"
NO_TARGETS_GRACE_S: Final = 300.0
MAX_WARNING_EVENTS: Final = 10
"""Maximum number of Events per object and reconcile."""
REJECTED_RETRY_S: Final = 60.0
"""Ownership conflicts and API rejections can clear without a watch event, so they are retried on a timer."""


def source_kind(ref: ResourceRef) -> str:
    """Return a name for a kind of source that is unique, although both Istio and the Gateway API have a Gateway."""
    return "IstioGateway" if (ref.group, ref.kind) == (ISTIO_GROUP, "Gateway") else ref.kind


def endpoint_key(ref: ResourceRef, owner: ObjectKey) -> ObjectKey:
    """Return the key of a source object's EndpointRecordSet."""
    return ObjectKey(owner.namespace, hashed_name(owner.name, (source_kind(ref), *owner)))


def find_owner(ref: ResourceRef, endpoint: ObjectMeta) -> ObjectKey | None:
    """Return the object of kind `ref` that an EndpointRecordSet was generated for, if any."""
    annotation = _owner_annotation(ref)
    names = endpoint.annotations.get(annotation, "").partition("/")[2], endpoint.labels.get(f"{annotation}-name")
    owners = (ObjectKey(endpoint.namespace, name) for name in names if name)
    return next((each for each in owners if _is_owned(ref, each, endpoint)), None)


def recorded_source(owner: ObjectKey, endpoint: EndpointRecordSet) -> ObjectMeta:
    """Return the metadata of a source object, as far as its EndpointRecordSet has a copy."""
    annotations = endpoint.meta.annotations
    return ObjectMeta(
        name=owner.name,
        namespace=owner.namespace,
        uid=annotations.get(SOURCE_UID_ANNOTATION, ""),
        creation_timestamp=annotations.get(SOURCE_CREATED_ANNOTATION, ""),
        annotations=annotations,
    )


def manager_label(kind: str) -> str:
    """Return the managed-by label of the EndpointRecordSets that are generated for objects of a kind."""
    return f"dns-api-{kind.lower()}"


def _owner_annotation(ref: ResourceRef) -> str:
    """Return the annotation for the owner's namespace/name, which may be too long for a label value."""
    kind = source_kind(ref).lower()
    return f"{kind}.{ENDPOINT_GROUP}/{kind}"


def _owner_labels(ref: ResourceRef, owner: ObjectKey) -> dict[str, str]:
    prefix, name = _owner_annotation(ref), owner.name
    return {
        MANAGED_BY_LABEL: manager_label(source_kind(ref)),
        f"{prefix}-namespace": owner.namespace,
        f"{prefix}-name": name if len(name) <= MAX_LABEL_CHARS else hashed_name(name, (name,)),
    }


def _is_owned(ref: ResourceRef, owner: ObjectKey, endpoint: ObjectMeta) -> bool:
    return _owner_labels(ref, owner).items() <= endpoint.labels.items()


@dataclass(frozen=True, slots=True)
class EndpointDraft:
    """What to write for a source: the spec, its hostnames, why some keep lost targets, and when the first stops."""

    desired: DesiredEndpoint
    spec: EndpointRecordSetSpec
    hostnames: Hostnames
    notices: Notices
    delay_s: float


class EndpointWriter:
    """Writer of the EndpointRecordSets for one kind of source object."""

    def __init__(self, context: SourceContext, ref: ResourceRef) -> None:
        self._context = context.app
        self._grace_s = context.no_targets_grace_s
        self._ref = ref
        self._zones = SourceZones(context.app)
        self._events = HostnameEvents(context.app)
        self._awaiting_targets = context.deletion_delay.awaiting_targets
        self._kept_since: dict[ObjectKey, Timers] = {}
        self._seen_uids: dict[ObjectKey, str] = {}
        """For each source, the last UID that this term has seen both on the object and on its EndpointRecordSet."""

    def draft(self, owner: ObjectMeta, desired: DesiredEndpoint, existing: EndpointRecordSet | None) -> EndpointDraft:
        """Combine the desired hostnames with the published ones. For a large source, this is most of the work."""
        if existing is None or not _is_owned(self._ref, owner.key, existing.meta):
            return self._build(owner.key, desired, {}, None)
        return self._build(owner.key, desired, self._read_published(owner, existing), existing)

    async def sync(self, owner: ObjectMeta, draft: EndpointDraft, existing: EndpointRecordSet | None) -> Requeue | None:
        """Apply the drafted EndpointRecordSet, or delete it if no hostname is requested. Raises KubeError."""
        desired, spec, hostnames, delay_s = draft.desired, draft.spec, draft.hostnames, draft.delay_s
        if existing is not None and not _is_owned(self._ref, owner.key, existing.meta):
            self._awaiting_targets.pop(existing.key, None)
            if not desired.hostnames:
                return None
            message = f"EndpointRecordSet {existing.key} already exists and has a different owner."
            self._warn(owner, SourceWarning("EndpointNotOwned", message))
            return Requeue(REJECTED_RETRY_S)
        key = endpoint_key(self._ref, owner.key)
        warnings = [*desired.warnings, *_target_warnings(desired, hostnames), *_status_warnings(existing)]
        if (warnings or key in self._awaiting_targets) and self._zones.is_left_out(key, spec, hostnames.requested):
            # The object is someone else's business. It will not take over the records of another one either.
            self._awaiting_targets.pop(key, None)
        else:
            self._warn(owner, *warnings)
        if not spec.hostnames and not hostnames.skipped:
            await self._delete(owner.key, existing)
        elif not await self._apply(owner, spec, hostnames, existing):
            delay_s = min(delay_s, REJECTED_RETRY_S)
        elif existing is not None and existing.spec == spec:
            regarding = ObjectReference.from_meta(self._ref, owner)
            delay_s = min(delay_s, self._events.record(regarding, existing, draft.notices))
        delay_s = min(delay_s, desired.requeue_after_s or math.inf)
        return Requeue(delay_s) if delay_s < math.inf else None

    async def freeze(self, owner: ObjectKey, existing: EndpointRecordSet | None, message: str) -> Requeue | None:
        """Keep the hostnames of an object that cannot be read, and report why. Raises KubeError."""
        requeue = None
        if existing is not None and not existing.deleting and _is_owned(self._ref, owner, existing.meta):
            desired = freeze_unreadable(existing.spec.by_hostname, message)
            desired = replace(desired, tls_only=existing.spec.tls_only_hostnames or ())
            source = recorded_source(owner, existing)
            requeue = await self.sync(source, self.draft(source, desired, existing), existing)
        # If the object returns with another UID, it has been restored.
        self._seen_uids.pop(owner, None)
        return requeue

    def _read_published(self, owner: ObjectMeta, existing: EndpointRecordSet) -> Published:
        """Return the hostnames of an EndpointRecordSet, marked as `restored` if its source has just been restored.

        The load balancer of the original object may still serve. But if an object is replaced while we watch, its
        address has been released and may be given to a stranger.
        """
        published = existing.spec.by_hostname
        recorded_uid = existing.meta.annotations.get(SOURCE_UID_ANNOTATION, owner.uid)
        if recorded_uid == owner.uid:
            self._seen_uids[owner.key] = owner.uid
        if self._seen_uids.get(owner.key) == recorded_uid:
            return published
        return {name: each.model_copy(update={"restored": True}) for name, each in published.items()}

    def preview(
        self, owner: ObjectMeta, desired: DesiredEndpoint, existing: EndpointRecordSet | None
    ) -> dict[str, Any]:
        """Return the manifest that `sync` would apply."""
        published = existing.spec.by_hostname if existing is not None else {}
        draft = self._build(owner.key, desired, published, existing)
        return _build_manifest(self._ref, owner.key, draft.spec, _build_annotations(self._ref, owner, draft.hostnames))

    def _build(
        self, owner: ObjectKey, desired: DesiredEndpoint, published: Published, existing: EndpointRecordSet | None
    ) -> EndpointDraft:
        hostnames = desired.partition(published)
        previous = (existing.spec.selector_results if existing is not None else None) or {}
        periods = GracePeriods(
            zones=self._zones,
            find_replaced=partial(self._zones.find_replaced_parents, owner, desired.selectable, previous),
            skipped={each.hostname: each for each in hostnames.skipped},
            grace_s=self._grace_s,
            now=self._context.clock(),
            timestamp=format_time(self._context.wall_clock()),
            previous=self._kept_since.pop(owner, {}),
        )
        resolved = (periods.resolve(name, desired.hostnames[name], published.get(name)) for name in hostnames.published)
        specs = [each for each in resolved if each is not None]
        self._store_timers(owner, periods)
        hostnames = _with_causes(_unskip_defaulted(hostnames, desired, specs), periods.notices.losses)

        skipped_origins = desired.origins if hostnames.skipped else ()
        origins = [*skipped_origins, *(origin for each in specs for origin in each.origins or ())]
        gateways = {each.gateway for each in origins if each.gateway}
        results = self._zones.evaluate_selectors(hostnames.requested, gateways, desired.selectable, previous)
        for_selectors = {
            "skipped_origins": skipped_origins or None,
            "tls_only_hostnames": tuple(each for each in hostnames.requested if each in desired.tls_only) or None,
            "selector_results": results or None,
        }
        spec = _build_spec(specs).model_copy(update=for_selectors)
        return EndpointDraft(desired, spec, hostnames, periods.notices, periods.delay_s)

    def _store_timers(self, owner: ObjectKey, periods: GracePeriods) -> None:
        if periods.timers:
            self._kept_since[owner] = periods.timers
        key = endpoint_key(self._ref, owner)
        self._awaiting_targets.pop(key, None)
        if periods.awaiting_targets:
            self._awaiting_targets[key] = periods.awaiting_targets

    async def delete(self, owner: ObjectKey, existing: EndpointRecordSet | None) -> None:
        """Clean up after a deleted object, unless its EndpointRecordSet changed since it was read. Raises KubeError."""
        self._kept_since.pop(owner, None)
        self._seen_uids.pop(owner, None)
        self._awaiting_targets.pop(endpoint_key(self._ref, owner), None)
        await self._delete(owner, existing)

    async def _delete(self, owner: ObjectKey, existing: EndpointRecordSet | None) -> None:
        self._events.forget(owner)
        if existing is None or existing.deleting or not _is_owned(self._ref, owner, existing.meta):
            return
        if await delete_unchanged(self._context.client, ENDPOINT_RECORD_SETS, existing.meta):
            _log.info("EndpointRecordSet deleted", endpoint=str(existing.key))

    async def _apply(
        self, owner: ObjectMeta, spec: EndpointRecordSetSpec, hostnames: Hostnames, existing: EndpointRecordSet | None
    ) -> bool:
        """Apply the EndpointRecordSet. If the API server rejects it, emit an Event and return False."""
        key, annotations = endpoint_key(self._ref, owner.key), _build_annotations(self._ref, owner, hostnames)
        annotations[SOURCE_UID_ANNOTATION] = owner.uid or None
        annotations[SOURCE_CREATED_ANNOTATION] = owner.creation_timestamp or None
        if existing is not None:
            current = {name: existing.meta.annotations.get(name) for name in annotations}
            if (existing.spec, current) == (spec, annotations):
                return True
        manifest = _build_manifest(self._ref, owner.key, spec, annotations)
        if existing is not None:
            manifest["metadata"]["uid"] = existing.meta.uid
        try:
            await self._context.admit(ENDPOINT_RECORD_SETS, manifest)
            await write_generated(self._context.client, ENDPOINT_RECORD_SETS, manifest, existing, annotations)
        except (BadRequest, Forbidden, Invalid, NotFound, TooLarge) as error:
            if is_access_failure(error):
                raise
            _log.warning("EndpointRecordSet rejected", endpoint=str(key), message=error.message)
            self._warn(
                owner, SourceWarning("EndpointRejected", f"EndpointRecordSet {key} was rejected: {error.message}")
            )
            return False
        return True

    def report_blocked(self, owner: ObjectMeta, blocked: Blocked[ObjectKey]) -> None:
        self._events.record_blocked(ObjectReference.from_meta(self._ref, owner), blocked)

    def _warn(self, owner: ObjectMeta, *warnings: SourceWarning) -> None:
        counts: Counter[ObjectReference] = Counter()
        for each in warnings:
            regarding = each.regarding or ObjectReference.from_meta(self._ref, owner)
            counts[regarding] += 1
            if counts[regarding] <= MAX_WARNING_EVENTS:
                self._context.recorder.event(regarding, EventType.WARNING, each.reason, each.message)


def _build_annotations(ref: ResourceRef, owner: ObjectMeta, hostnames: Hostnames) -> dict[str, str | None]:
    """Return the annotations that a source manages, with None for those that must be absent."""
    return {
        _owner_annotation(ref): str(owner.key),
        RETIREMENT_ANNOTATION: owner.annotations.get(RETIREMENT_ANNOTATION),
        PTR_ANNOTATION: owner.annotations.get(PTR_ANNOTATION),
        OMITTED_HOSTNAMES_ANNOTATION: encode_skipped(hostnames.skipped) if hostnames.skipped else None,
    }


def _build_manifest(
    ref: ResourceRef, owner: ObjectKey, spec: EndpointRecordSetSpec, annotations: Mapping[str, str | None]
) -> dict[str, Any]:
    present = {name: value for name, value in annotations.items() if value is not None}
    return {
        "apiVersion": ENDPOINT_RECORD_SETS.api_version,
        "kind": ENDPOINT_RECORD_SETS.kind,
        "metadata": {**endpoint_key(ref, owner)._asdict(), "labels": _owner_labels(ref, owner), "annotations": present},
        "spec": spec.dump(),
    }


def _unskip_defaulted(hostnames: Hostnames, desired: DesiredEndpoint, specs: Sequence[HostnameSpec]) -> Hostnames:
    """Stop reporting a lack of targets for the hostnames that a Zone may give its default targets."""
    defaulted = {each.hostname for each in specs if is_empty(each) and desired.hostnames[each.hostname].origins}
    skipped = []
    for each in hostnames.skipped:
        is_left_to_zones = each.hostname in defaulted and each.reason is EndpointReason.NO_TARGETS
        if not is_left_to_zones:
            skipped.append(each)
    return replace(hostnames, skipped=tuple(skipped))


def _with_causes(hostnames: Hostnames, causes: Mapping[str, SkippedHostname]) -> Hostnames:
    skipped = {each.hostname: each for each in hostnames.skipped} | dict(causes)
    return replace(hostnames, skipped=tuple(skipped.values())[:MAX_SKIPPED_HOSTNAMES])


def _target_warnings(desired: DesiredEndpoint, hostnames: Hostnames) -> list[SourceWarning]:
    targets = (desired.hostnames[name].targets for name in hostnames.published)
    errors = dict.fromkeys(error for each in targets for error in each.errors[:MAX_WARNING_EVENTS])
    for name in hostnames.published:
        if any(each.value == name for each in desired.hostnames[name].targets.valid):
            errors[f"{name} is its own target, so it is published only if another source gives it an address"] = None
    return [SourceWarning("EndpointTargetUnusable", f"{each}.") for each in errors]


def _status_warnings(endpoint: EndpointRecordSet | None) -> list[SourceWarning]:
    """Return the warnings about private addresses, which users look for on the source."""
    if endpoint is None or endpoint.status.observed_generation != endpoint.meta.generation:
        return []
    return [SourceWarning(PRIVATE_ADDRESS_EVENT, each) for each in find_private_addresses(endpoint.status)]


def _build_spec(hostnames: list[HostnameSpec]) -> EndpointRecordSetSpec:
    """Build a spec with the most common targets and origins, and overrides for the hostnames that need more."""
    if not hostnames:
        return EndpointRecordSetSpec(hostnames=())
    targets = _most_common([each.targets or () for each in hostnames])
    origins = _most_common([each.origins or () for each in hostnames])
    overrides = []
    for each in hostnames:
        own_targets = None if each.targets == targets else each.targets
        own_origins = None if (each.origins or ()) == origins else each.origins or ()
        override = each.model_copy(update={"targets": own_targets, "origins": own_origins})
        if override.dump() != HostnameSpec(hostname=each.hostname).dump():
            overrides.append(override)
    names = tuple(each.hostname for each in hostnames)
    return EndpointRecordSetSpec(
        hostnames=names, targets=targets, overrides=tuple(overrides) or None, origins=origins or None
    )


def _most_common(groups: Sequence[tuple[M, ...]]) -> tuple[M, ...]:
    # Usually all hostnames share the same objects, which are much faster to compare than to hash.
    if 2 * groups.count(groups[0]) >= len(groups):
        return groups[0]
    return Counter(groups).most_common(1)[0][0]
