"""Decide which RecordSets a hostname should have. The controller applies the result, and `dns-api plan` shows it."""

from dataclasses import replace

from controllers.apps.endpoint.inputs import HostnameInputs
from controllers.apps.endpoint.plan import (
    EndpointConversionRequest,
    GeneratedRecordSet,
    HostnamePlan,
    awaits_delegation,
    build_request,
    build_requests,
    plan_hostname,
    previous_zones,
)
from controllers.apps.endpoint.portable import Converter, convert_for_all_places
from controllers.apps.endpoint.retention import Decision
from controllers.apps.endpoint.weights import Pause, add_other_members
from controllers.apps.shared.deletion_delay import DeletionDelay


async def _no_pause() -> None:
    pass


async def decide(
    inputs: HostnameInputs, convert: Converter, delay: DeletionDelay, pause: Pause = _no_pause
) -> Decision:
    """Plan a hostname's RecordSets in every Zone, and decide which of the unplanned RecordSets are kept.

    The only I/O is in `convert`, which calls the providers' conversion APIs. `pause` is awaited before the sources of
    each other namespace are evaluated.
    """
    if not inputs.sources:
        return Decision.from_plans(inputs, [], delay)
    first, *others = [await _plan(each, inputs, convert, pause) for each in build_requests(inputs)]
    previous: list[GeneratedRecordSet] = []
    for zone in previous_zones(first, inputs):
        old = await _plan(build_request(inputs.placement(zone), inputs), inputs, convert, pause)
        # In a Zone that the hostname is leaving, normally only existing RecordSets are updated. But a parent answers
        # for its child until the child is delegated, which may never happen. Such a parent also gets new RecordSets,
        # for example when the source gains an IPv6 address.
        is_answering = awaits_delegation(first.zone, zone, inputs)
        previous += (each for each in old.desired if each.existing is not None or is_answering)
    return Decision.from_plans(inputs, [replace(first, previous=tuple(previous)), *others], delay)


async def _plan(
    request: EndpointConversionRequest | HostnamePlan, inputs: HostnameInputs, convert: Converter, pause: Pause
) -> HostnamePlan:
    if isinstance(request, EndpointConversionRequest):
        request = await add_other_members(request, convert, inputs, pause)
    if isinstance(request, HostnamePlan):
        return request
    chosen, converted = await convert_for_all_places(request, convert, inputs)
    planned = plan_hostname(chosen, converted, inputs)
    return replace(planned, zone=request.zone, omits_own_targets=request.omits_own_targets)
