"""Validation of Cloudflare ZoneClasses. The identity must be Accepted but need not be Ready."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from controllers.api.condition import MAX_MESSAGE_CHARS, ConditionResult, Reason, condition_false
from controllers.api.zone_class import ZoneClass
from controllers.providers.cloudflare.contract import Parameters, parse_payload
from controllers.providers.cloudflare.identity.resource import CloudflareIdentity, evaluate_acceptance
from controllers.providers.shared.api import identity_key
from kube.objects import ObjectKey

IdentityGetter = Callable[[ObjectKey], CloudflareIdentity | None]


@dataclass(frozen=True, slots=True)
class ZoneClassResolver:
    """A resolver for the identity and parameters of a ZoneClass in the storage version."""

    get_identity: IdentityGetter

    def __call__(self, zone_class: ZoneClass) -> Parameters | ConditionResult:
        """Return the parsed parameters, or the condition that explains why the class is not accepted."""
        key = identity_key(zone_class)
        if key is None:
            message = "spec.identityRef must name a CloudflareIdentity in the namespace of the ZoneClass."
            return condition_false(Reason.INVALID_IDENTITY_REF, message)
        accepted = evaluate_acceptance(key, self.get_identity(key))
        if not accepted.accepted:
            return accepted
        parameters = parse_payload(Parameters, zone_class.spec.parameters, "spec.parameters")
        if isinstance(parameters, str):
            return condition_false(Reason.INVALID_PARAMETERS, f"{parameters[: MAX_MESSAGE_CHARS - 1]}.")
        if error := parameters.ownership.validation_error:
            return condition_false(Reason.INVALID_PARAMETERS, f"spec.parameters.ownership.{error}.")
        return parameters
