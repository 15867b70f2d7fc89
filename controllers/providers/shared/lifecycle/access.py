"""Find the settings and credentials for a zone, from its ZoneClass and identity.

Suppose that someone deletes a ZoneClass, its identity, a Zone and the RecordSets with one command. The ZoneClass and
identity have no finalizers, so they disappear first, although they are needed to delete the records. These rules let
the deletion finish:

- For a deleted ZoneClass, use its last valid settings, which are saved in the ZoneUnit's status.
- For a deleted identity, use its last working credentials. They are kept only in memory, so a restart loses them.
- With any other problem, such as an invalid ZoneClass or a revoked token, the deletion waits. `Access.missing` names
  the problem.

The saved settings and credentials are used only to delete. Nothing is created or updated until the ZoneClass is
accepted again.
"""

from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final

from pydantic import ValidationError

from controllers.api.condition import (
    ACCEPTED,
    ConditionResult,
    ConditionStatus,
    ConditionType,
    Reason,
    condition_false,
    condition_unknown,
    current_condition,
)
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import ZoneUnit
from controllers.providers.shared.api import READY, RECORD_DELETION_ERROR, DeletionPolicy, ProviderBinding, is_ready
from controllers.providers.shared.lifecycle.protocol import ApiProvider, Identities, Identity, Parameters
from controllers.providers.shared.view import IDENTITY_REASONS, PROPAGATED_REASONS, ZoneUnitView, evaluate_unit_class
from controllers.providers.shared.zoneclass_errors import forbid_identity_ref
from lib.base.model import Model
from lib.kube.objects import ObjectKey

ZONE_PROPAGATED_REASONS: Final = PROPAGATED_REASONS | IDENTITY_REASONS
"""ZoneClass condition reasons that are copied to its Zones."""
SECRET_NOT_FOUND: Final = "SecretNotFound"


class SavedClass(Model):
    """The part of a ZoneClass that deletions need, as saved in the ZoneUnit's status."""

    identity: str | None = None
    parameters: dict[str, Any]

    @classmethod
    def parse(cls, stored: object) -> SavedClass | None:
        try:
            return cls.model_validate(stored)
        except ValidationError:
            return None


@dataclass(frozen=True, slots=True)
class ClassSettings:
    """The settings of a valid ZoneClass. `identity` is None if the provider has no identities."""

    parameters: Parameters
    identity: ObjectKey | None
    saved: SavedClass


@dataclass(frozen=True, slots=True)
class Credentials:
    """The result of `Identities.credentials` for an identity. Both fields are None if the provider has no identities."""

    identity: ObjectKey | None = None
    value: object = None


@dataclass(frozen=True, slots=True)
class Access:
    """The settings and credentials that are available to one reconcile of a zone.

    Attributes:
        accepted: The Zone's Accepted condition. Unless it is True, only deletions proceed.
        settings: The current or saved settings of the ZoneClass, if there are any.
        credentials: None if no request can be sent.
        missing: If an object is missing or unusable, a message that names the object and says what to do.
        is_verifying: The identity is Ready, but this process has not verified it yet.
    """

    accepted: ConditionResult
    settings: ClassSettings | None
    credentials: Credentials | None = None
    missing: str = ""
    is_verifying: bool = False


def check_zone_class(provider: ApiProvider, zone_class: ZoneClass) -> ClassSettings | ConditionResult:
    """Validate a ZoneClass for the ZoneClass controller, and return its settings or the condition that rejects it.

    The identity that the ZoneClass refers to must be Accepted, but need not be Ready.
    """
    settings = _parse_class(provider, zone_class)
    if isinstance(settings, ConditionResult):
        return settings
    accepted = _identity_acceptance(provider.identities, settings.identity)
    return settings if accepted.accepted else accepted


def resolve_access(
    provider: ApiProvider,
    binding: ProviderBinding,
    view: ZoneUnitView,
    saved: SavedClass | None,
    last_credentials: Credentials | None,
) -> Access:
    """Return the settings and credentials for a zone, from its ZoneClass and identity. `view` must have part 0.

    If the ZoneClass was deleted, use the `saved` settings. If the identity was deleted, use `last_credentials`. In both
    cases the Zone is not accepted, so only deletions proceed.
    """
    main = view.parts[0]
    class_key = main.spec.zone.zone_class_ref.key
    evaluation = evaluate_unit_class(view, main, binding, partial(_parse_class, provider), ZONE_PROPAGATED_REASONS)
    if evaluation.parameters is not None:
        accepted = _identity_acceptance(provider.identities, evaluation.parameters.identity)
        return _add_credentials(Access(accepted, evaluation.parameters), provider.identities, last_credentials)

    access = Access(evaluation.condition, _restore_settings(provider, main, saved))
    if view.zone_class is not None:
        # The ZoneClass exists but is not accepted. The edit that broke it may also have changed a deletion policy to
        # Retain. So provide no credentials, and nothing is deleted under the older, saved settings.
        return replace(access, missing=f"ZoneClass {class_key} is not accepted. See its conditions.")
    if access.settings is None:
        return replace(access, missing=f"ZoneClass {class_key} does not exist. Recreate it.")
    return _add_credentials(access, provider.identities, last_credentials)


def _add_credentials(access: Access, identities: Identities | None, last: Credentials | None) -> Access:
    key = access.settings.identity if access.settings is not None else None
    if identities is None or key is None:
        return replace(access, credentials=Credentials())
    identity = _get_identity(identities, key)
    if identity is None:
        if last is not None and last.identity == key:
            return replace(access, credentials=last)
        return replace(access, missing=f"{identities.kind} {key} does not exist. Recreate it.")
    if not is_ready(identity):
        return replace(access, missing=f"{identities.kind} {key} is not ready. {_explain_not_ready(identity)}")
    value = identities.credentials(identity)
    if value is None:
        return replace(access, is_verifying=True)
    return replace(access, credentials=Credentials(key, value))


def _explain_not_ready(identity: Identity) -> str:
    """Return the advice for an identity that is not Ready, for a message that tenants can read.

    The identity's own message is repeated only if a Secret is missing. Other messages can reveal details of the
    account.
    """
    ready = current_condition(identity, READY)
    if ready is not None and ready.reason == SECRET_NOT_FOUND:
        return f"{ready.message} Recreate it."
    return "See its conditions."


def _parse_class(provider: ApiProvider, zone_class: ZoneClass) -> ClassSettings | ConditionResult:
    ref = zone_class.spec.identity_ref
    if provider.identities is None:
        if (forbidden := forbid_identity_ref(zone_class)) is not None:
            return forbidden
    elif ref is None:
        message = f"spec.identityRef must name a {provider.identities.kind} in the namespace of the ZoneClass."
        return condition_false(Reason.INVALID_IDENTITY_REF, message)
    parameters = provider.parse_parameters(zone_class.spec.parameters)
    if isinstance(parameters, ConditionResult):
        return parameters
    if (denied := provider.check_namespace(parameters, zone_class.meta.namespace)) is not None:
        return denied
    if error := parameters.ownership.validation_error:
        return condition_false(Reason.INVALID_PARAMETERS, f"spec.parameters.ownership.{error}.")
    retains_records = parameters.record_deletion_policy is DeletionPolicy.RETAIN
    if retains_records and parameters.zone_deletion_policy is DeletionPolicy.DELETE:
        return condition_false(Reason.INVALID_PARAMETERS, f"{RECORD_DELETION_ERROR}.")
    fields = zone_class.spec.parameters or {}
    unsaved = provider.unsaved_parameters | {"importRegistries"}
    saved = SavedClass(
        identity=ref.name if ref is not None else None,
        parameters={name: value for name, value in fields.items() if name not in unsaved},
    )
    return _build_settings(parameters, zone_class.meta.namespace, saved)


def _restore_settings(provider: ApiProvider, main: ZoneUnit, saved: SavedClass | None) -> ClassSettings | None:
    if saved is None:
        return None
    if saved.identity is None and provider.identities is not None:
        return None
    parameters = provider.parse_parameters(saved.parameters)
    if isinstance(parameters, ConditionResult):
        return None
    # Take the identity's namespace from the ZoneUnit's spec. The status saves only the identity's name, so a forged
    # status cannot select an identity in another namespace.
    namespace = main.spec.zone.zone_class_ref.key.namespace
    if provider.check_namespace(parameters, namespace) is not None:
        return None
    return _build_settings(parameters, namespace, saved)


def _build_settings(parameters: Parameters, namespace: str, saved: SavedClass) -> ClassSettings:
    identity = ObjectKey(namespace, saved.identity) if saved.identity is not None else None
    return ClassSettings(parameters, identity, saved)


def _identity_acceptance(identities: Identities | None, key: ObjectKey | None) -> ConditionResult:
    """Return the Accepted condition of a ZoneClass that uses this identity.

    The messages name the identity, but do not repeat anything from the identity's status.
    """
    if identities is None or key is None:
        return ACCEPTED
    identity = _get_identity(identities, key)
    if identity is None:
        return condition_unknown(Reason.IDENTITY_NOT_RESOLVED, f"{identities.kind} {key} does not exist.")
    accepted = current_condition(identity, ConditionType.ACCEPTED)
    if accepted is None:
        return condition_unknown(Reason.IDENTITY_NOT_RESOLVED, f"{identities.kind} {key} has not been reconciled yet.")
    if accepted.status is not ConditionStatus.TRUE:
        message = f"{identities.kind} {key} is not accepted. See its conditions."
        return condition_false(Reason.INVALID_IDENTITY_REF, message)
    return ACCEPTED


def _get_identity(identities: Identities, key: ObjectKey) -> Identity | None:
    """Return an identity, or None if it is missing or terminating.

    The identity's controller stops updating the status of a terminating identity, so that status cannot be trusted.
    """
    identity = identities.get(key)
    return None if identity is None or identity.deleting else identity
