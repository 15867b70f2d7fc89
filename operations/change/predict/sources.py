"""The RecordSets that sources would generate, predicted by the manager's own planners on caches that do not watch."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain

from controllers.api.endpoint import EndpointReason, EndpointRecordSet, parse_endpoint_record_set
from controllers.api.endpoint_group import FROZEN_BY_ANNOTATION, source_endpoint
from controllers.api.record_set import RecordSet, parse_record_set
from controllers.apps.endpoint.conversion_client import (
    EndpointConversionClient,
    EndpointConversionResult,
    EndpointFailure,
)
from controllers.apps.endpoint.freezing import FrozenRecordSet, find_frozen, without_frozen
from controllers.apps.endpoint.inputs import EndpointInformers, EndpointInputs, gather
from controllers.apps.endpoint.plan import (
    GeneratedRecordSet,
    HostnamePlan,
    HostnameRequest,
    build_requests,
    find_orphans,
    plan_hostname,
)
from controllers.apps.endpoint.state import find_skipped, is_outside_zones
from controllers.apps.endpoint.weights import add_other_members
from controllers.apps.registry import AppsConfig, attach_enabled_sources
from controllers.apps.shared.context import AppContext
from controllers.apps.shared.deletion_delay import DeletionDelay
from controllers.core.preview.dry_run import ClusterState
from controllers.core.state.inputs import CoreInformers
from controllers.core.state.withdrawal_informers import WithdrawalInformers
from controllers.manager import build_app_context
from controllers.registry import REGISTRATIONS
from controllers.runtime.recorder import EventRecorder
from kube.client import Client
from kube.objects import ObjectKey
from kube.timestamp import format_now
from operations.output.errors import CommandError
from operations.output.notices import warn
from operations.read.manifests import Manifest
from operations.read.store import describe_source

Endpoints = Mapping[ObjectKey, EndpointRecordSet]


@dataclass(frozen=True, slots=True, order=True)
class UnpublishedHostname:
    """A hostname inside a Zone that a source requests in vain."""

    hostname: str
    source: str
    reason: str
    message: str
    zone: ObjectKey | None = field(default=None, compare=False)


@dataclass(slots=True)
class SourcePrediction:
    """What the endpoint controller would do.

    Attributes:
        record_sets: Those that it would write. The ones that it would delete are terminating.
        sources: The object that each of them is generated for, such as `Ingress shop/web`.
        frozen: Those that it would keep until their deletion is confirmed, because an edit of a Zone leaves them out.
        outside: The requested hostnames that no Zone contains.
    """

    record_sets: dict[ObjectKey, RecordSet] = field(default_factory=dict)
    sources: dict[ObjectKey, str] = field(default_factory=dict)
    unpublished: list[UnpublishedHostname] = field(default_factory=list)
    frozen: dict[ObjectKey, FrozenRecordSet] = field(default_factory=dict)
    outside: set[str] = field(default_factory=set)

    def apply_to(self, state: ClusterState) -> ClusterState:
        marked = {key: _as_frozen(each) for key, each in self.frozen.items()}
        return replace(state, record_sets={**state.record_sets, **marked, **self.record_sets})


async def predict_endpoints(
    client: Client, config: AppsConfig, state: ClusterState, existing: Endpoints, manifests: Sequence[Manifest] = ()
) -> dict[ObjectKey, EndpointRecordSet]:
    """List the objects of the enabled sources, and return the EndpointRecordSets that they would get.

    `manifests` take the place of the listed objects with their names. Raises KubeError, or CommandError for a
    malformed manifest.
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
                raise CommandError(f"{obj['kind']} {ObjectKey.parse(obj)} is malformed: {error}") from error
    return {ObjectKey.parse(each): parse_endpoint_record_set(each) for app in apps for each in app.preview()}


async def predict_record_sets(
    client: Client, state: ClusterState, endpoints: Endpoints, keys: Iterable[ObjectKey], namespace: str | None = None
) -> SourcePrediction:
    """Plan the `keys` among `endpoints` against the Zones of `state`, without sending a request.

    `namespace` is the manager's `--endpoint-recordset-namespace`. Only built-in providers are converted.
    """
    context, informers = _build_caches(client, state, endpoints)
    conversions = EndpointConversionClient(client, context.clock, local=context.local_conversions)
    prediction = SourcePrediction()
    for key in sorted(keys):
        inputs = gather(context, informers, key, namespace)
        if (endpoint := inputs.live_endpoint) is not None:
            plans = {name: await _plan_hostname(name, inputs, conversions) for name in endpoint.spec.hostnames}
            _add_plans(prediction, endpoint, inputs, plans)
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


async def _plan_hostname(
    hostname: str, inputs: EndpointInputs, conversions: EndpointConversionClient
) -> list[HostnamePlan]:
    async def convert(request: HostnameRequest) -> EndpointConversionResult:
        return await conversions.convert(request.api, request.input) if request.input else ()

    plans = []
    for own in build_requests(hostname, inputs):
        request = await add_other_members(own, convert, inputs) if isinstance(own, HostnameRequest) else own
        if isinstance(request, HostnameRequest):
            plans.append(plan_hostname(request, await convert(request), inputs))
        else:
            plans.append(request)
    return plans


def _add_plans(
    prediction: SourcePrediction,
    endpoint: EndpointRecordSet,
    inputs: EndpointInputs,
    plans: Mapping[str, Sequence[HostnamePlan]],
) -> None:
    source = _describe(endpoint)
    frozen = find_frozen(inputs, plans)
    for kept in frozen:
        if endpoint.key in kept.endpoints:
            prediction.frozen[kept.record_set.key] = kept
            prediction.sources[kept.record_set.key] = source
    for orphan in find_orphans(without_frozen(inputs, frozen), plans):
        prediction.record_sets[orphan.key] = _as_deleted(orphan)
        prediction.sources[orphan.key] = source
    written: list[GeneratedRecordSet] = []
    frozen_hostnames = {each.hostname for each in frozen}
    for plan in chain.from_iterable(plans.values()):
        if plan.zone is None and plan.hostname in frozen_hostnames:
            continue  # No Zone selects it, but it stays published.
        if plan.failure is not None:
            _add_failure(prediction, plan.hostname, source, plan.failure, plan.zone.key if plan.zone else None)
        elif inputs.is_writer(plan.hostname):
            written += [each for each in plan.desired if not each.up_to_date]
    for each in written:
        prediction.record_sets[each.key] = _as_written(each)
        selected = inputs.informers.endpoints.get(source_endpoint(each.labels, each.annotations))
        prediction.sources[each.key] = _describe(selected or endpoint)
    for skipped in find_skipped(endpoint, inputs):
        if not is_outside_zones(skipped, inputs):
            _add_failure(prediction, skipped.hostname, source, EndpointFailure(skipped.reason, skipped.message))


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


def _as_deleted(record_set: RecordSet) -> RecordSet:
    return replace(record_set, meta=replace(record_set.meta, deletion_timestamp=format_now()))
