"""Whether a ZoneClass of ours can be followed: its identity is accepted and its parameters have a meaning.

Owns the provider's own rule. Whether the identity's token works is no question of the class.
"""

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
    """The rule, with what it looks identities up in; call it with a class in the storage version."""

    get_identity: IdentityGetter

    def __call__(self, zone_class: ZoneClass) -> Parameters | ConditionResult:
        """Return the parameters, or what stands against the class."""
        key = identity_key(zone_class)
        if key is None:
            message = (
                "spec.identityRef: found nothing, allowed: the name of a CloudflareIdentity in the class's namespace."
            )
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
