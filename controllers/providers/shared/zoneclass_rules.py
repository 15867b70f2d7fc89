"""Provider-independent ZoneClass acceptance checks, and the status patch that reports their result."""

from collections.abc import Callable
from dataclasses import dataclass

from controllers.api.condition import (
    ACCEPTED,
    ConditionResult,
    ConditionType,
    Reason,
    build_condition,
    condition_false,
    condition_unknown,
    merge_conditions,
)
from controllers.api.group import ZONE_CLASSES
from controllers.api.provider import Provider
from controllers.api.zone_class import ZoneClass, ZoneClassStatus
from controllers.core.providercontract.contract import storage_version
from controllers.core.providercontract.conversion_queue import CONVERSION_PENDING, ConvertedClass
from controllers.providers.shared.api import ProviderBinding
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.reporter import replace_status
from controllers.runtime.writes import PatchSequence
from lib.kube.objects import ObjectKey

type ZoneClassRule[P] = Callable[[ZoneClass], P | ConditionResult]
"""A provider's check of a ZoneClass in the storage version. Returns the parsed parameters, or a rejecting condition."""


@dataclass(frozen=True, slots=True)
class ZoneClassEvaluation[P]:
    """The Accepted condition of a ZoneClass and, if it is accepted, its parsed parameters."""

    condition: ConditionResult
    parameters: P | None = None


def is_managed_class(zone_class: ZoneClass, binding: ProviderBinding) -> bool:
    return zone_class.spec.controller_name == binding.controller_name


def evaluate_zone_class[P](
    zone_class: ConvertedClass, provider: Provider | None, binding: ProviderBinding, rule: ZoneClassRule[P]
) -> ZoneClassEvaluation[P]:
    """Decide whether a ZoneClass is accepted: first with the checks for all providers, then with the provider's `rule`.

    `provider` is None if the Provider object does not exist.
    """
    if isinstance(zone_class, ConditionResult):
        return ZoneClassEvaluation(zone_class)
    for check in (_check_provider_ref, _check_storage_version):
        if not (condition := check(zone_class, provider, binding)).accepted:
            return ZoneClassEvaluation(condition)
    result = rule(zone_class)
    return ZoneClassEvaluation(result) if isinstance(result, ConditionResult) else ZoneClassEvaluation(ACCEPTED, result)


def zone_class_patches[P](context: ControllerContext, key: ObjectKey, rule: ZoneClassRule[P]) -> list[PatchSequence]:
    """Return the patch that updates a ZoneClass's Accepted condition, or nothing for another controller's class."""
    zone_class = context.informers.zone_classes.get(key)
    if zone_class is None or zone_class.deleting or not is_managed_class(zone_class, context.binding):
        context.stored_classes.forget(key)
        return []
    provider = context.provider()
    stored = context.stored_classes.get(zone_class, provider)
    if stored is CONVERSION_PENDING:
        return []
    condition = evaluate_zone_class(stored, provider, context.binding, rule).condition
    desired = build_condition(ConditionType.ACCEPTED, condition, zone_class.meta.generation)
    status = ZoneClassStatus(
        observed_generation=zone_class.meta.generation,
        conditions=merge_conditions(zone_class.status.conditions, [desired], context.now_rfc3339()),
    )
    return [replace_status(ZONE_CLASSES, zone_class, status, context.recorder)]


def _check_provider_ref(zone_class: ZoneClass, provider: Provider | None, binding: ProviderBinding) -> ConditionResult:
    ref = zone_class.spec.provider
    if ref == binding.provider:
        return ACCEPTED
    return condition_false(
        Reason.INVALID_PROVIDER,
        f"spec.provider: must be {binding.provider_name}/{binding.provider_version} for {binding.controller_name}, "
        f"got {ref.name}/{ref.version}.",
    )


def _check_storage_version(
    zone_class: ZoneClass, provider: Provider | None, binding: ProviderBinding
) -> ConditionResult:
    if provider is None:
        return condition_unknown(
            Reason.PROVIDER_STORAGE_VERSION_NOT_RESOLVED, f"Provider {binding.provider_name} does not exist yet."
        )
    storage = storage_version(provider)
    if storage is None:
        return condition_unknown(
            Reason.PROVIDER_STORAGE_VERSION_NOT_RESOLVED,
            f"Provider {binding.provider_name} does not have exactly one storage version.",
        )
    if storage.name != binding.provider_version:
        return condition_false(
            Reason.INVALID_PROVIDER,
            f"Provider {binding.provider_name} has storage version {storage.name}, "
            f"but this controller requires {binding.provider_version}.",
        )
    return ACCEPTED
