"""Predict the RecordSets that the manager would generate for sources, such as Ingresses.

This runs the manager's own planners. Their informer caches are filled once, and do not watch the API server.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain
from typing import Final

from controllers.api.endpoint import EndpointReason, EndpointRecordSet, parse_endpoint_record_set
from controllers.api.endpoint_group import FROZEN_BY_ANNOTATION, source_endpoint
from controllers.api.record_set import RecordSet, parse_record_set
from controllers.apps.endpoint.conversion_client import (
    EndpointConversionClient,
    EndpointConversionResult,
    EndpointFailure,
)
from controllers.apps.endpoint.decide import decide
from controllers.apps.endpoint.freezing import FrozenRecordSet
from controllers.apps.endpoint.inputs import EndpointInformers, HostnameKey, gather
from controllers.apps.endpoint.plan import EndpointConversionRequest, GeneratedRecordSet, plan_without_zone
from controllers.apps.endpoint.retention import Decision
from controllers.apps.endpoint.status.state import find_skipped, is_outside_zones
from controllers.apps.endpoint.watches import AffectedHostnames
from controllers.apps.registry import AppsConfig, attach_enabled_sources
from controllers.apps.shared.context import AppContext
from controllers.apps.shared.deletion_delay import DeletionDelay
from controllers.core.preview.zone_diff import ClusterState
from controllers.core.state.inputs import CoreInformers
from controllers.core.state.withdrawal_informers import WithdrawalInformers
from controllers.manager import build_app_context
from controllers.registry import REGISTRATIONS
from controllers.runtime.recorder import EventRecorder
from dns_api.operations.change.predict.derived_records import as_deleted
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import warn
from dns_api.operations.read.store import describe_source
from lib.base.timestamp import format_now
from lib.kube.client import Client
from lib.kube.objects import Manifest, ObjectKey

type Endpoints = Mapping[ObjectKey, EndpointRecordSet]
_WRONG_SHAPE: Final = "a list has an item without a value, or a field is missing or has the wrong type"


@dataclass(frozen=True, slots=True, order=True)
class UnpublishedHostname:
    """A hostname that a source requests and a Zone contains, but that would not be published, with the reason."""

    hostname: str
    source: str
    reason: str
    message: str
    zone: ObjectKey | None = field(default=None, compare=False)


@dataclass(slots=True)
class SourcePrediction:
    """The changes that the endpoint controller would make to the RecordSets of sources.

    Attributes:
        record_sets: The RecordSets that the controller would write or delete. A deleted one has a deletionTimestamp.
        sources: The source that each RecordSet is generated for, such as `Ingress shop/web`.
        frozen: The RecordSets that an edit of a Zone leaves out. They stay published until a user confirms the
            deletion.
        outside: The requested hostnames that no Zone contains.
        unsettled: The EndpointRecordSets whose RecordSets change now, or may change once other controllers have acted.
    """

    record_sets: dict[ObjectKey, RecordSet] = field(default_factory=dict)
    sources: dict[ObjectKey, str] = field(default_factory=dict)
    unpublished: list[UnpublishedHostname] = field(default_factory=list)
    frozen: dict[ObjectKey, FrozenRecordSet] = field(default_factory=dict)
    outside: set[str] = field(default_factory=set)
    unsettled: set[ObjectKey] = field(default_factory=set)

    def apply_to(self, state: ClusterState) -> ClusterState:
        marked = {key: _as_frozen(each) for key, each in self.frozen.items()}
        return replace(state, record_sets={**state.record_sets, **marked, **self.record_sets})


async def predict_endpoints(
    client: Client, config: AppsConfig, state: ClusterState, existing: Endpoints, manifests: Sequence[Manifest] = ()
) -> dict[ObjectKey, EndpointRecordSet]:
    """List the objects of the enabled source kinds, and return the EndpointRecordSets that the manager would write.

    Each of the `manifests` is treated as applied, and replaces a listed object with the same name. Raises KubeError, or
    CommandError for a malformed manifest.
    """
    context, informers = _build_caches(client, state, existing)
    apps = list(attach_enabled_sources(config, context, informers.endpoints, DeletionDelay(0)))
    for informer in chain.from_iterable((*app.informers, *app.optional_informers) for app in apps):
        await informer.list_once()
        for key, problem in informer.undecodable.items():
            warn(f"{informer.resource} {key} cannot be read and publishes nothing: {problem}")
        for obj in manifests:
            try:
                informer.assume_manifest(obj)
            except (ValueError, LookupError, TypeError, AttributeError) as error:
                problem = str(error) if isinstance(error, ValueError) else _WRONG_SHAPE
                subject = f"{obj['kind']} {ObjectKey.parse(obj)}"
                raise CommandError(f"{subject} is malformed: {problem}", "correct its manifest") from error
    return {ObjectKey.parse(each): parse_endpoint_record_set(each) for app in apps for each in app.preview()}


async def predict_record_sets(
    client: Client, state: ClusterState, endpoints: Endpoints, keys: Iterable[ObjectKey], namespace: str | None = None
) -> SourcePrediction:
    """Predict the RecordSets for the EndpointRecordSets with the given `keys`, using the Zones in `state`.

    This sends no requests, so it can predict the records only for built-in providers, whose conversion runs in this
    process. `namespace` is the manager's `--endpoint-recordset-namespace`.
    """
    context, informers = _build_caches(client, state, endpoints)
    conversions = EndpointConversionClient(client, context.clock, local=context.local_conversions)

    async def convert(request: EndpointConversionRequest) -> EndpointConversionResult:
        return await conversions.convert(request.api, request.input) if request.input else ()

    affected = AffectedHostnames(context, informers.endpoints, namespace)
    prediction = SourcePrediction()
    decisions: dict[HostnameKey, Decision] = {}
    for endpoint in filter(None, map(endpoints.get, sorted(keys))):
        if endpoint.deleting:
            continue
        for key in affected.of_source(endpoint):
            if key not in decisions:
                decisions[key] = await decide(gather(context, informers, key, namespace), convert, DeletionDelay(0))
                _add_writes(prediction, endpoint, decisions[key])
            if not _is_settled(decisions[key]):
                prediction.unsettled.add(endpoint.key)
            if key.name in endpoint.spec.hostnames:
                _add_problems(prediction, endpoint, decisions[key])
        for skipped in find_skipped(endpoint, context):
            if not is_outside_zones(skipped, context):
                failure = EndpointFailure(skipped.reason, skipped.message)
                _add_failure(prediction, skipped.hostname, _describe(endpoint), failure)
    return prediction


def _build_caches(client: Client, state: ClusterState, endpoints: Endpoints) -> tuple[AppContext, EndpointInformers]:
    core = CoreInformers.from_client(client, WithdrawalInformers.from_client(client))
    conversions = [each.endpoint for each in REGISTRATIONS if each.endpoint is not None]
    context = build_app_context(client, core, EventRecorder(client, "dns-api"), conversions)
    informers = EndpointInformers.create(context)
    informers.endpoints.assume(endpoints)
    core.providers.assume(state.providers)
    core.zone_classes.assume(state.zone_classes)
    core.zones.assume(state.zones)
    core.record_sets.assume(state.record_sets)
    core.all_units.assume(state.zone_units)
    core.namespaces.assume(state.namespaces)
    return context, informers


def _is_settled(decision: Decision) -> bool:
    planned = (each for plan in decision.plans for each in (*plan.desired, *plan.previous))
    return not decision.unplanned and all(each.up_to_date for each in planned)


def _add_writes(prediction: SourcePrediction, endpoint: EndpointRecordSet, decision: Decision) -> None:
    for orphan in decision.deleted:
        prediction.record_sets[orphan.key] = as_deleted(orphan)
        prediction.sources[orphan.key] = _describe(decision.inputs.labeled_owner(orphan) or endpoint)
    for each in chain(*(plan.desired for plan in decision.plans), decision.previous):
        if not each.up_to_date:
            prediction.record_sets[each.key] = _as_written(each)
            selected = decision.inputs.informers.endpoints.get(source_endpoint(each.labels, each.annotations))
            prediction.sources[each.key] = _describe(selected or endpoint)


def _add_problems(prediction: SourcePrediction, endpoint: EndpointRecordSet, decision: Decision) -> None:
    source = _describe(endpoint)
    for key, frozen in decision.frozen.items():
        if endpoint.key in frozen.endpoints:
            prediction.frozen[key] = frozen
            prediction.sources[key] = source
    for plan in decision.plans:
        if plan.zone is None and decision.frozen:
            continue  # No Zone selects the hostname, but its frozen records stay published. So do not report a failure.
        # If no Zone publishes the hostname, find the reason for this particular source. Two sources with the same
        # hostname can be left out for different reasons.
        failure = plan.failure if plan.zone else plan_without_zone(endpoint.key, decision.inputs).failure
        failure = failure or plan.find_refusal(endpoint.key, decision.inputs)
        if failure is not None:
            _add_failure(prediction, decision.inputs.hostname, source, failure, plan.zone.key if plan.zone else None)


def _describe(endpoint: EndpointRecordSet) -> str:
    meta = endpoint.meta
    metadata = {**meta.key._asdict(), "labels": meta.labels, "annotations": meta.annotations}
    return describe_source({"metadata": metadata})


def _add_failure(
    prediction: SourcePrediction, hostname: str, source: str, failure: EndpointFailure, zone: ObjectKey | None = None
) -> None:
    if failure.reason is EndpointReason.ZONE_NOT_FOUND:
        prediction.outside.add(hostname)
        return
    message = failure.message
    if failure.reason is EndpointReason.CONVERSION_UNSUPPORTED:
        message = "The records are unknown, because only the conversions of built-in providers can be predicted."
    prediction.unpublished.append(UnpublishedHostname(hostname, source, failure.reason, message, zone))


def _as_written(desired: GeneratedRecordSet) -> RecordSet:
    manifest = desired.manifest()
    if desired.existing is None:
        manifest["metadata"] |= {"creationTimestamp": format_now(), "generation": 1}
        return parse_record_set(manifest)
    meta = desired.existing.meta
    return replace(desired.existing, meta=replace(meta, generation=meta.generation + 1), spec=desired.spec)


def _as_frozen(frozen: FrozenRecordSet) -> RecordSet:
    meta = frozen.record_set.meta
    annotations = {**meta.annotations, FROZEN_BY_ANNOTATION: frozen.settings.digest}
    return replace(frozen.record_set, meta=replace(meta, annotations=annotations))
