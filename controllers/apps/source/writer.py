"""Write the EndpointRecordSet of each source object.

The EndpointRecordSet is in the namespace of the source object, which this module calls its owner. For a Node, it is in
the namespace that the operator has chosen. Labels identify the owner. An EndpointRecordSet that has the expected name
but not these labels is never changed or deleted.
"""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final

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
from controllers.apps.endpoint.budget import Budget
from controllers.apps.shared.context import EndpointWarning, SourceContext
from controllers.apps.shared.hostnames import MAX_SKIPPED_HOSTNAMES, Hostnames, SkippedHostname, encode_skipped
from controllers.apps.shared.names import hashed_name
from controllers.apps.source.events import HostnameEvents
from controllers.apps.source.grace import GracePeriods, Notices, Timers, is_empty
from controllers.apps.source.plan import DesiredEndpoint, Published, SourceWarning, freeze_unreadable
from controllers.apps.source.zones import SourceZones
from controllers.derived.writes import write_generated
from controllers.runtime.controller import Blocked, Requeue
from controllers.runtime.recorder import EventType
from controllers.runtime.writes import delete_unchanged
from lib.base.model import Model
from lib.base.timestamp import format_time
from lib.kube.errors import BadRequest, Forbidden, Invalid, NotFound, TooLarge, is_access_failure
from lib.kube.objects import ObjectKey, ObjectMeta, ObjectReference, ResourceRef

_log = structlog.get_logger(__name__)


ISTIO_GROUP: Final = "networking.istio.io"
NO_TARGETS_GRACE_S: Final = 300.0
MAX_WARNING_EVENTS: Final = 10
"""The limit on Events that one reconcile records on one object about problems such as unusable annotations or targets.

The Events about the states of hostnames have a separate limit, in `events.py`.
"""
REJECTED_RETRY_S: Final = 60.0
"""The delay before retrying an EndpointRecordSet that the API server rejected, or whose name has another owner.

The cause can go away without any watch event for the source object, so a timer is needed.
"""


def source_kind(ref: ResourceRef) -> str:
    """Return a unique name for a kind of source object.

    Both Istio and the Gateway API have a kind named Gateway, so Istio's kind is called IstioGateway.
    """
    return "IstioGateway" if (ref.group, ref.kind) == (ISTIO_GROUP, "Gateway") else ref.kind


def endpoint_key(ref: ResourceRef, owner: ObjectKey, namespace: str = "") -> ObjectKey:
    """Return the key of a source object's EndpointRecordSet. That of a cluster-scoped object is in `namespace`."""
    return ObjectKey(owner.namespace or namespace, hashed_name(owner.name, (source_kind(ref), *owner)))


def find_owner(ref: ResourceRef, endpoint: ObjectMeta) -> ObjectKey | None:
    """Return the object of kind `ref` that an EndpointRecordSet was generated for, if any."""
    annotation = _owner_annotation(ref)
    names = endpoint.annotations.get(annotation, "").rpartition("/")[2], endpoint.labels.get(f"{annotation}-name")
    owners = (ObjectKey(endpoint.namespace if ref.namespaced else "", name) for name in names if name)
    return next((each for each in owners if _is_owned(ref, each, endpoint)), None)


def recorded_source(owner: ObjectKey, endpoint: EndpointRecordSet) -> ObjectMeta:
    """Rebuild a source object's metadata from the annotations of its EndpointRecordSet.

    This is for a source object that has been deleted or cannot be read.
    """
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
    """Return the key of the annotation in which an EndpointRecordSet stores its source object's `namespace/name`.

    An annotation is needed because the name may be too long for a label value.
    """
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
    """The EndpointRecordSet that has been computed for a source object, but not written yet.

    Attributes:
        hostnames: The hostnames to publish, and the hostnames to report as skipped.
        notices: Why some hostnames keep targets that the source object has lost.
        delay_s: The seconds until the first grace period ends and the object must be reconciled again, or infinity.
    """

    desired: DesiredEndpoint
    spec: EndpointRecordSetSpec
    hostnames: Hostnames
    notices: Notices
    delay_s: float


class EndpointWriter:
    """Writer of the EndpointRecordSets for one kind of source object."""

    def __init__(self, context: SourceContext, ref: ResourceRef, namespace: str = "") -> None:
        self._context = context.app
        self._namespace = namespace
        self._grace_s = context.no_targets_grace_s
        self._ref = ref
        self._zones = SourceZones(context.app)
        self._events = HostnameEvents(context.app)
        self._awaiting_targets = context.deletion_delay.awaiting_targets
        self._kept_since: dict[ObjectKey, Timers] = {}
        self._seen_uids: dict[ObjectKey, str] = {}
        """For each source object, the last UID that this leader saw both on the object and in its EndpointRecordSet.

        `_read_published` uses this to tell an object that was replaced from an object that was restored from a backup.
        """
        self._created: dict[ObjectKey, tuple[ObjectMeta, EndpointRecordSetSpec]] = {}
        """The source object and spec of each EndpointRecordSet that is being created, until its watch event arrives."""

    def take_echo(self, added: EndpointRecordSet) -> bool:
        """Return whether a new EndpointRecordSet is just what `sync` has created, so that its source needs no reconcile."""
        owner, spec = self._created.pop(added.key, (None, None))
        if owner is None or added.spec != spec or added.status.observed_generation:
            return False
        if added.meta.annotations.get(SOURCE_UID_ANNOTATION) != owner.uid:
            return False
        self._seen_uids[owner.key] = owner.uid
        return True

    def key_of(self, owner: ObjectKey) -> ObjectKey:
        """Return the key of a source object's EndpointRecordSet."""
        return endpoint_key(self._ref, owner, self._namespace)

    def draft(self, owner: ObjectMeta, desired: DesiredEndpoint, existing: EndpointRecordSet | None) -> EndpointDraft:
        """Compute a source object's next EndpointRecordSet from the requested and the already published hostnames.

        This sends no request, but takes most of the CPU time of reconciling a large object.
        """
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
        key = self.key_of(owner.key)
        warnings = [*desired.warnings, *_target_warnings(desired, hostnames)]
        if (warnings or key in self._awaiting_targets) and self._zones.is_left_out(key, spec, hostnames.requested):
            # Every Zone for these hostnames deliberately leaves the object out, so warnings about it would be noise.
            # The object will not publish its hostnames either, so existing records need not be kept until it has an
            # address.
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
        """Keep the published hostnames of a source object that cannot be read, and report `message` as the reason.

        Raises KubeError.
        """
        requeue = None
        if existing is not None and not existing.deleting and _is_owned(self._ref, owner, existing.meta):
            desired = freeze_unreadable(existing.spec.by_hostname, message)
            desired = replace(desired, tls_only=existing.spec.tls_only_hostnames or ())
            source = recorded_source(owner, existing)
            requeue = await self.sync(source, self.draft(source, desired, existing), existing)
        # Forget the object's UID. If the object comes back with a new UID, `_read_published` then treats it as restored
        # from a backup, and keeps its records until it has an address.
        self._seen_uids.pop(owner, None)
        return requeue

    def _read_published(self, owner: ObjectMeta, existing: EndpointRecordSet) -> Published:
        """Return the hostnames of an EndpointRecordSet, marked as `restored` if the source object came from a backup.

        A restored Ingress has a new UID and no address yet, but the original load balancer may still work. So a
        `restored` hostname keeps its targets without a time limit.

        An Ingress that is deleted and created again also has a new UID. But the old address has then been released, and
        may be given to a stranger, so only the usual grace period applies. The difference is that in this case the
        current leader has seen the Ingress with the old UID.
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
        annotations = _build_annotations(self._ref, owner, draft.hostnames)
        return _build_manifest(self._ref, owner.key, self.key_of(owner.key), draft.spec, annotations)

    def _build(
        self, owner: ObjectKey, desired: DesiredEndpoint, published: Published, existing: EndpointRecordSet | None
    ) -> EndpointDraft:
        hostnames = desired.partition(published)
        previous = (existing.spec.selector_results if existing is not None else None) or {}
        periods = GracePeriods(
            zones=self._zones,
            find_replaced=partial(self._zones.find_replaced_parents, owner, desired.selectable, previous, Budget()),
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
        key = self.key_of(owner)
        self._awaiting_targets.pop(key, None)
        if periods.awaiting_targets:
            self._awaiting_targets[key] = periods.awaiting_targets

    async def delete(self, owner: ObjectKey, existing: EndpointRecordSet | None) -> None:
        """Delete the EndpointRecordSet of a deleted source object, and drop the object's timers. Raises KubeError.

        The EndpointRecordSet is not deleted if it has changed since `existing` was read.
        """
        self._kept_since.pop(owner, None)
        self._seen_uids.pop(owner, None)
        self._awaiting_targets.pop(self.key_of(owner), None)
        await self._delete(owner, existing)

    async def _delete(self, owner: ObjectKey, existing: EndpointRecordSet | None) -> None:
        self._events.forget(owner)
        self._created.pop(self.key_of(owner), None)
        if existing is None or existing.deleting or not _is_owned(self._ref, owner, existing.meta):
            return
        if await delete_unchanged(self._context.client, ENDPOINT_RECORD_SETS, existing.meta):
            _log.info("EndpointRecordSet deleted", endpoint=str(existing.key))

    async def _apply(
        self, owner: ObjectMeta, spec: EndpointRecordSetSpec, hostnames: Hostnames, existing: EndpointRecordSet | None
    ) -> bool:
        """Apply the EndpointRecordSet. If the API server rejects it, emit an Event and return False."""
        key, annotations = self.key_of(owner.key), _build_annotations(self._ref, owner, hostnames)
        annotations[SOURCE_UID_ANNOTATION] = owner.uid or None
        annotations[SOURCE_CREATED_ANNOTATION] = owner.creation_timestamp or None
        if existing is not None:
            current = {name: existing.meta.annotations.get(name) for name in annotations}
            if (existing.spec, current) == (spec, annotations):
                return True
        manifest = _build_manifest(self._ref, owner.key, key, spec, annotations)
        if existing is not None:
            manifest["metadata"]["uid"] = existing.meta.uid
        else:
            self._created[key] = owner, spec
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

    def report_warning(self, owner: ObjectMeta, warning: EndpointWarning) -> None:
        regarding = ObjectReference.from_meta(self._ref, owner)
        self._context.recorder.event(regarding, EventType.WARNING, warning.reason, warning.message)

    def _warn(self, owner: ObjectMeta, *warnings: SourceWarning) -> None:
        counts: Counter[ObjectReference] = Counter()
        for each in warnings:
            regarding = each.regarding or ObjectReference.from_meta(self._ref, owner)
            counts[regarding] += 1
            if counts[regarding] <= MAX_WARNING_EVENTS:
                self._context.recorder.event(regarding, EventType.WARNING, each.reason, each.message)


def _build_annotations(ref: ResourceRef, owner: ObjectMeta, hostnames: Hostnames) -> dict[str, str | None]:
    """Return the annotations that the source controller sets on an EndpointRecordSet.

    None means remove the annotation.
    """
    return {
        _owner_annotation(ref): str(owner.key),
        RETIREMENT_ANNOTATION: owner.annotations.get(RETIREMENT_ANNOTATION),
        PTR_ANNOTATION: owner.annotations.get(PTR_ANNOTATION),
        OMITTED_HOSTNAMES_ANNOTATION: encode_skipped(hostnames.skipped) if hostnames.skipped else None,
    }


def _build_manifest(
    ref: ResourceRef,
    owner: ObjectKey,
    key: ObjectKey,
    spec: EndpointRecordSetSpec,
    annotations: Mapping[str, str | None],
) -> dict[str, Any]:
    present = {name: value for name, value in annotations.items() if value is not None}
    return {
        "apiVersion": ENDPOINT_RECORD_SETS.api_version,
        "kind": ENDPOINT_RECORD_SETS.kind,
        "metadata": {**key._asdict(), "labels": _owner_labels(ref, owner), "annotations": present},
        "spec": spec.dump(),
    }


def _unskip_defaulted(hostnames: Hostnames, desired: DesiredEndpoint, specs: Sequence[HostnameSpec]) -> Hostnames:
    """Stop reporting NoTargets for the hostnames that are written without targets, so a Zone can use its defaults."""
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


def _build_spec(hostnames: list[HostnameSpec]) -> EndpointRecordSetSpec:
    """Build a compact EndpointRecordSet spec.

    The most common targets and origins are stored once, at the top level. A hostname gets an item in `overrides` only
    if it has different targets or origins, or other settings.
    """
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


def _most_common[M: Model](groups: Sequence[tuple[M, ...]]) -> tuple[M, ...]:
    # Try the first group before counting all groups. Usually all hostnames share the same Python objects, and comparing
    # those is much faster than hashing them.
    if 2 * groups.count(groups[0]) >= len(groups):
        return groups[0]
    return Counter(groups).most_common(1)[0][0]
