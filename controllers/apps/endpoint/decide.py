"""The decision about one hostname, which the controller applies and `dns-api plan` predicts."""

from __future__ import annotations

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
from controllers.apps.endpoint.weights import add_other_members
from controllers.apps.shared.deletion_delay import DeletionDelay


async def decide(inputs: HostnameInputs, convert: Converter, delay: DeletionDelay) -> Decision:
    """Plan a hostname in every Zone, and decide which of its other RecordSets stay. Only `convert` sends requests."""
    if not inputs.sources:
        return Decision.from_plans(inputs, [], delay)
    first, *others = [await _plan(each, inputs, convert) for each in build_requests(inputs)]
    previous: list[GeneratedRecordSet] = []
    for zone in previous_zones(first, inputs):
        old = await _plan(build_request(inputs.placement(zone), inputs), inputs, convert)
        # A parent can answer for an undelegated child indefinitely, so it must get new types too.
        is_answering = awaits_delegation(first.zone, zone, inputs)
        previous += (each for each in old.desired if each.existing is not None or is_answering)
    return Decision.from_plans(inputs, [replace(first, previous=tuple(previous)), *others], delay)


async def _plan(
    request: EndpointConversionRequest | HostnamePlan, inputs: HostnameInputs, convert: Converter
) -> HostnamePlan:
    if isinstance(request, EndpointConversionRequest):
        request = await add_other_members(request, convert, inputs)
    if isinstance(request, HostnamePlan):
        return request
    chosen, converted = await convert_for_all_places(request, convert, inputs)
    planned = plan_hostname(chosen, converted, inputs)
    return replace(planned, zone=request.zone, omits_own_targets=request.omits_own_targets)
