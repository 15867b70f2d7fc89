"""Validation of Route 53 ZoneClasses. The identity must be Accepted but need not be Ready."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from controllers.api.condition import ConditionResult, ConditionStatus, Reason, condition_false, condition_unknown
from controllers.api.zone_class import ZoneClass
from controllers.providers.route53.contract import Parameters, evaluate_parameters
from controllers.providers.route53.identity.resource import ACCEPTED_TYPE, Route53Identity
from controllers.providers.shared.api import current_condition
from kube.objects import ObjectKey

IdentityGetter = Callable[[ObjectKey], Route53Identity | None]


@dataclass(frozen=True, slots=True)
class ResolvedZoneClass:
    """The parameters and identity of an accepted ZoneClass."""

    parameters: Parameters
    identity: Route53Identity


class ZoneClassResolver:
    def __init__(self, get_identity: IdentityGetter) -> None:
        self._get_identity = get_identity

    def __call__(self, zone_class: ZoneClass) -> ResolvedZoneClass | ConditionResult:
        """Resolve a ZoneClass in the storage version, or return the condition that explains why it is not accepted."""
        parameters = evaluate_parameters(zone_class)
        if isinstance(parameters, ConditionResult):
            return parameters
        identity = self._resolve_identity(zone_class)
        return identity if isinstance(identity, ConditionResult) else ResolvedZoneClass(parameters, identity)

    def _resolve_identity(self, zone_class: ZoneClass) -> Route53Identity | ConditionResult:
        ref = zone_class.spec.identity_ref
        if ref is None:
            return condition_false(
                Reason.INVALID_IDENTITY_REF,
                "spec.identityRef must name a Route53Identity in the namespace of the ZoneClass.",
            )
        identity = self._get_identity(ObjectKey(zone_class.meta.namespace, ref.name))
        if identity is None:
            return condition_unknown(Reason.IDENTITY_NOT_RESOLVED, f"Route53Identity {ref.name} does not exist.")
        accepted = current_condition(identity, ACCEPTED_TYPE)
        if accepted is None:
            return condition_unknown(
                Reason.IDENTITY_NOT_RESOLVED, f"Route53Identity {ref.name} has not been reconciled yet."
            )
        if accepted.status is not ConditionStatus.TRUE:
            return condition_false(
                Reason.INVALID_IDENTITY_REF, f"Route53Identity {ref.name} is not accepted: see its conditions."
            )
        return identity
