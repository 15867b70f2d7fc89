"""The payload conversions that a zone needs, including the migration of its ZoneUnits to a new storage version."""

from collections.abc import Iterator

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.declaration.payload_rule import AcceptanceResult, convert_item, resolve_conversion
from controllers.core.declaration.zone_rule import validate_references
from controllers.core.providercontract.compiler import ClaimKind
from controllers.core.providercontract.contract import Contract
from controllers.core.providercontract.conversion import ConversionRequest
from controllers.core.state.inputs import Resolution, ZoneInputs, contracts_of
from controllers.core.state.parts import MergedZoneUnit
from controllers.core.zoneunit.cache import CompositionCache
from lib.kube.objects import ObjectKey


def conversion_requests(inputs: ZoneInputs, cache: CompositionCache) -> list[ConversionRequest] | None:
    """Return the webhook conversions that a zone needs, or None if the Zone is missing, terminating or not accepted.

    Rejected and terminating RecordSets are skipped.
    """
    zone = inputs.zone
    if zone is None or zone.meta.deleting or not validate_references(zone, inputs).accepted:
        return None
    served = contracts_of(inputs)[0]
    results = [cache.precheck_zone(zone, inputs)]
    if served.webhook(ClaimKind.RECORD_SET) is not None:
        results += [
            cache.precheck_record_set(claim, zone, inputs) for claim in inputs.record_sets if not claim.meta.deleting
        ]
    requests = [acceptance for acceptance in results if isinstance(acceptance, ConversionRequest)]
    return requests + migration_requests(zone, inputs) if inputs.versions.previous else requests


def migrate_storage_version(
    current: MergedZoneUnit, zone: Zone, inputs: ZoneInputs
) -> MergedZoneUnit | ConditionResult:
    """Convert all stored payloads to the current storage version. If one fails, return its condition instead."""
    storage = contracts_of(inputs)[1]
    converted: dict[ObjectKey, UnitRecordSet] = {}
    for item, acceptance in _convert_stored_items(zone, inputs):
        resolved = resolve_conversion(acceptance, inputs.conversion_results, storage)
        if isinstance(resolved, ConditionResult):
            message = f"Cannot migrate the ZoneUnit entry of RecordSet {item.key}: {resolved.message}"
            return ConditionResult(resolved.status, resolved.reason, message)
        converted[item.key] = item.model_copy(update={"options": None, "adoption": None, **resolved.payloads})
    return current.with_items(converted) if converted else current


def migration_requests(zone: Zone, inputs: ZoneInputs) -> list[ConversionRequest]:
    """Return the webhook conversions that a storage version migration needs."""
    return [
        acceptance for _, acceptance in _convert_stored_items(zone, inputs) if isinstance(acceptance, ConversionRequest)
    ]


def _convert_stored_items(zone: Zone, inputs: ZoneInputs) -> Iterator[tuple[UnitRecordSet, AcceptanceResult]]:
    """Yield each item with a payload in a previous storage version, together with its conversion."""
    for unit in inputs.units:
        previous = inputs.versions.previous.get(unit.spec.provider.version)
        if previous is None:
            continue
        for item in unit.spec.record_sets:
            if item.options is not None or item.adoption is not None:
                yield item, _convert_stored_item(item, previous, zone, inputs)


def _convert_stored_item(item: UnitRecordSet, previous: Resolution, zone: Zone, inputs: ZoneInputs) -> AcceptanceResult:
    if isinstance(previous, Contract):
        return convert_item(item, zone, inputs, previous, contracts_of(inputs)[1])
    return condition_false(Reason.PROVIDER_CONVERSION_FAILED, f"{previous.message}.")
