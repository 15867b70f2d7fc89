"""Target parsing and EndpointRecordSet writes shared by the Service and Gateway sources."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from ipaddress import ip_address
from typing import Any, Final

import structlog

from controllers.api.endpoint import (
    ENDPOINT_RECORD_SETS,
    MANAGED_BY_LABEL,
    MAX_TARGETS,
    OMITTED_HOSTNAMES_ANNOTATION,
    RETIREMENT_ANNOTATION,
    EndpointRecordSet,
    EndpointRecordSetSpec,
    EndpointTarget,
    TargetType,
)
from controllers.apps.shared.context import AppContext
from controllers.apps.shared.hostnames import Hostnames, encode_skipped
from controllers.runtime.controller import Requeue
from controllers.runtime.recorder import EventType
from kube.errors import BadRequest, Forbidden, Invalid, NotFound, TooLarge
from kube.informer import Informer
from kube.objects import ObjectKey, ObjectReference
from zonemodel.name import validate_domain_name

MAX_QUOTED_CHARS = 80


@dataclass(frozen=True, slots=True)
class Targets:
    """Sorted, unique targets, with an error message for each one that was dropped."""

    valid: tuple[EndpointTarget, ...] = ()
    errors: tuple[str, ...] = ()

    @property
    def unknown(self) -> bool:
        """Whether targets were reported but none is valid. This must not be treated as having no targets."""
        return bool(self.errors) and not self.valid


def parse_targets(addresses: Iterable[str], names: Iterable[str]) -> Targets:
    """Normalize and sort targets. Hostnames are used only if there is no valid IP address."""
    errors: list[str] = []
    found = {TargetType.IP_ADDRESS: list[str](), TargetType.HOSTNAME: list[str]()}
    for address in addresses:
        try:
            canonical = str(ip_address(address))
        except ValueError:
            canonical = "%"
        if "%" in canonical:
            errors.append(f"{address[:MAX_QUOTED_CHARS]!r} must be an IPv4 or IPv6 address without a scope ID")
        else:
            found[TargetType.IP_ADDRESS].append(canonical)
    for name in names:
        lower = name.lower().removesuffix(".")
        if error := validate_domain_name(lower):
            errors.append(f"{name[:MAX_QUOTED_CHARS]!r} is not a valid hostname: it {error}")
        else:
            found[TargetType.HOSTNAME].append(lower)
    kind = TargetType.IP_ADDRESS if found[TargetType.IP_ADDRESS] else TargetType.HOSTNAME
    values = sorted(set(found[kind]))
    errors += (
        f"{each} was dropped because an endpoint can have at most {MAX_TARGETS} targets"
        for each in values[MAX_TARGETS:]
    )
    return Targets(tuple(EndpointTarget(type=kind, value=each) for each in values[:MAX_TARGETS]), tuple(errors))


_log = structlog.get_logger(__name__)

NO_TARGETS_GRACE_S: Final = 300.0
MAX_WARNING_EVENTS: Final = 10
"""Maximum number of hostnames or targets reported in Events per reconcile."""
REJECTED_RETRY_S: Final = 60.0
"""Ownership conflicts and API rejections can clear without a watch event, so they are retried on a timer."""
OPTIONAL_ANNOTATIONS: Final = (OMITTED_HOSTNAMES_ANNOTATION, RETIREMENT_ANNOTATION)
"""Annotations that are removed from an EndpointRecordSet when its source no longer sets them."""


@dataclass(frozen=True, slots=True)
class DesiredEndpoint:
    """The desired EndpointRecordSet of a source object. `labels` identify the owner."""

    key: ObjectKey
    labels: Mapping[str, str]
    hostnames: Hostnames
    targets: Targets
    annotations: Mapping[str, str] = field(default_factory=dict)

    @property
    def empty(self) -> bool:
        """Whether there is nothing to publish."""
        return not self.hostnames.published or not self.targets.valid

    def spec(self) -> EndpointRecordSetSpec:
        return EndpointRecordSetSpec(hostnames=self.hostnames.published, targets=self.targets.valid)

    def all_annotations(self) -> dict[str, str]:
        found = dict(self.annotations)
        if self.hostnames.skipped:
            found[OMITTED_HOSTNAMES_ANNOTATION] = encode_skipped(self.hostnames.skipped)
        return found


class EndpointWriter:
    """Writer of one source's EndpointRecordSets. `manager` is the field manager and managed-by label value.

    An object that loses all its targets keeps its records for `grace_s` seconds, because a restarting load
    balancer controller may briefly clear the status.
    """

    def __init__(
        self,
        context: AppContext,
        endpoints: Informer[EndpointRecordSet],
        manager: str,
        grace_s: float = NO_TARGETS_GRACE_S,
    ) -> None:
        self._context = context
        self._endpoints = endpoints
        self._manager = manager
        self._grace_s = grace_s
        self._no_targets_since: dict[ObjectKey, float] = {}

    async def sync(self, desired: DesiredEndpoint, regarding: ObjectReference) -> Requeue | None:
        """Apply the desired EndpointRecordSet, or delete it if there is nothing to publish. Raises KubeError."""
        existing = self._endpoints.get(desired.key)
        if existing is not None and not _contains_all(existing.meta.labels, desired.labels):
            if desired.empty:
                return None
            self._warn(
                regarding,
                "EndpointNotOwned",
                f"EndpointRecordSet {desired.key} already exists and has a different owner.",
            )
            return Requeue(REJECTED_RETRY_S)
        for error in desired.targets.errors[:MAX_WARNING_EVENTS] if desired.hostnames.published else ():
            self._warn(regarding, "EndpointTargetUnusable", f"{error}.")
        desired, remaining_s = self._apply_grace_period(desired, existing)
        if desired.empty:
            for each in desired.hostnames.skipped[:MAX_WARNING_EVENTS]:
                self._warn(regarding, "EndpointHostnameLeftOut", f"{each.hostname}: {each.message}")
            await self.delete(existing)
            return None
        up_to_date = existing is not None and _is_up_to_date(existing, desired)
        applied = up_to_date or await self._apply(desired, existing, regarding)
        delays_s = [*([remaining_s] if remaining_s is not None else ()), *(() if applied else (REJECTED_RETRY_S,))]
        return Requeue(min(delays_s)) if delays_s else None

    def _apply_grace_period(
        self, desired: DesiredEndpoint, existing: EndpointRecordSet | None
    ) -> tuple[DesiredEndpoint, float | None]:
        """Return the endpoint to publish and the remaining grace period in seconds, if one is running.

        An object without targets keeps its previous ones, for hostnames that are already published. If it reports
        only invalid targets, the previous ones are kept indefinitely.
        """
        if desired.targets.valid or not desired.hostnames.published or existing is None:
            self._no_targets_since.pop(desired.key, None)
            return desired, None
        remaining_s = None
        if desired.targets.unknown:
            self._no_targets_since.pop(desired.key, None)
        else:
            now = self._context.clock()
            remaining_s = self._no_targets_since.setdefault(desired.key, now) + self._grace_s - now
            if remaining_s <= 0:
                return desired, None
        retained = tuple(each for each in desired.hostnames.published if each in existing.spec.hostnames)
        hostnames = replace(desired.hostnames, published=retained)
        return replace(desired, hostnames=hostnames, targets=Targets(existing.spec.targets)), remaining_s

    async def delete(self, existing: EndpointRecordSet | None) -> None:
        """Delete an EndpointRecordSet that this source manages, unless it changed since it was read. Raises
        KubeError.
        """
        if existing is not None:
            self._no_targets_since.pop(existing.key, None)
        if existing is None or existing.deleting or existing.meta.labels.get(MANAGED_BY_LABEL) != self._manager:
            return
        try:
            await self._context.client.delete(
                ENDPOINT_RECORD_SETS,
                namespace=existing.meta.namespace,
                name=existing.meta.name,
                uid=existing.meta.uid,
                resource_version=existing.meta.resource_version,
            )
        except NotFound:
            return
        _log.info("EndpointRecordSet deleted", endpoint=str(existing.key))

    async def _apply(
        self, desired: DesiredEndpoint, existing: EndpointRecordSet | None, regarding: ObjectReference
    ) -> bool:
        """Apply the EndpointRecordSet. If the API server rejects it, emit an Event and return False."""
        metadata: dict[str, Any] = {
            "namespace": desired.key.namespace,
            "name": desired.key.name,
            "labels": dict(desired.labels),
            "annotations": desired.all_annotations(),
        }
        if existing is not None:
            metadata["uid"] = existing.meta.uid
        ref = ENDPOINT_RECORD_SETS
        manifest = {
            "apiVersion": ref.api_version,
            "kind": ref.kind,
            "metadata": metadata,
            "spec": desired.spec().dump(),
        }
        try:
            await self._context.client.apply(ref, manifest, manager=self._manager, force=existing is not None)
        except (BadRequest, Forbidden, Invalid, NotFound, TooLarge) as error:
            _log.warning("EndpointRecordSet rejected", endpoint=str(desired.key), message=error.message)
            self._warn(regarding, "EndpointRejected", f"EndpointRecordSet {desired.key} was rejected: {error.message}")
            return False
        return True

    def _warn(self, regarding: ObjectReference, reason: str, message: str) -> None:
        self._context.recorder.event(regarding, EventType.WARNING, reason, message)


def _is_up_to_date(existing: EndpointRecordSet, desired: DesiredEndpoint) -> bool:
    annotations = desired.all_annotations()
    stale = any(name in existing.meta.annotations and name not in annotations for name in OPTIONAL_ANNOTATIONS)
    return not stale and existing.spec == desired.spec() and _contains_all(existing.meta.annotations, annotations)


def _contains_all(existing: Mapping[str, str], desired: Mapping[str, str]) -> bool:
    return all(existing.get(name) == value for name, value in desired.items())
