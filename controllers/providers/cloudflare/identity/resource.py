"""The CloudflareIdentity resource, which references an API token in a Secret."""

from enum import StrEnum
from typing import Annotated, Final

from pydantic import Field

from controllers.api.condition import ConditionStatus, ConditionType
from controllers.api.crd import ACCEPTED, STATUS_COLUMNS, KindDefinition, PrinterColumn, condition_column
from controllers.api.meta import ApiObject, make_parser
from controllers.providers.cloudflare.config import GROUP
from controllers.providers.shared.api import READY, IdentityStatus
from lib.base.model import Model
from lib.kube.objects import ResourceRef

CLOUDFLARE_IDENTITIES: Final = ResourceRef(GROUP, "v1alpha1", "cloudflareidentities", "CloudflareIdentity")


class IdentityReason(StrEnum):
    """Reasons for the Accepted and Ready conditions."""

    ACCEPTED = "Accepted"
    INVALID_SECRET_REF = "InvalidSecretRef"
    DENIED_BY_POLICY = "DeniedByPolicy"
    READY = "Ready"
    SECRET_NOT_FOUND = "SecretNotFound"
    ACCESS_TOKEN_UNAVAILABLE = "AccessTokenUnavailable"
    ACCESS_TOKEN_INVALID = "AccessTokenInvalid"
    ACCESS_TOKEN_INACTIVE = "AccessTokenInactive"
    CLOUDFLARE_ACCOUNT_NOT_FOUND = "CloudflareAccountNotFound"
    CLOUDFLARE_ACCOUNT_AMBIGUOUS = "CloudflareAccountAmbiguous"
    PROVIDER_ACCESS_DENIED = "ProviderAccessDenied"
    PROVIDER_UNAVAILABLE = "ProviderUnavailable"
    RECONCILE_ERROR = "ReconcileError"


_R = IdentityReason
IDENTITY_CONDITIONS: Final = {
    (ConditionType.ACCEPTED.value, ConditionStatus.TRUE): frozenset({_R.ACCEPTED}),
    (ConditionType.ACCEPTED.value, ConditionStatus.FALSE): frozenset({_R.INVALID_SECRET_REF, _R.DENIED_BY_POLICY}),
    (READY, ConditionStatus.TRUE): frozenset({_R.READY}),
    (READY, ConditionStatus.FALSE): frozenset(_R) - {_R.ACCEPTED, _R.INVALID_SECRET_REF, _R.DENIED_BY_POLICY, _R.READY},
}
"""Valid reasons for each condition type and status."""


class SecretKeyRef(Model):
    """A reference to a key of a Secret in the identity's namespace."""

    name: Annotated[str, Field(description="Name of the Secret, in the namespace of the identity.")] = ""
    key: Annotated[str, Field(description="Key in the Secret whose value is the API token.")] = ""


class AccessToken(Model):
    """The source of the API token."""

    secret_ref: Annotated[SecretKeyRef, Field(description="Secret key that contains the token.")] = SecretKeyRef()


class IdentitySpec(Model):
    """Desired state of a CloudflareIdentity."""

    access_token: Annotated[AccessToken, Field(description="API token used to authenticate to Cloudflare.")] = (
        AccessToken()
    )


class AccountStatus(Model):
    """The account that the token can access."""

    id: Annotated[str, Field(description="Identifier of the account.")]
    name: Annotated[str, Field(description="Name of the account.")]
    type: Annotated[str | None, Field(description="Type of the account, if the token can read its settings.")] = None


class TokenStatus(Model):
    """Token metadata reported by Cloudflare."""

    id: Annotated[str, Field(description="Identifier of the token, not the token itself.")]
    status: Annotated[str, Field(description="Token status. Only an active token can be used.")]
    expires_on: Annotated[
        str | None, Field(description="When the token expires.", json_schema_extra={"format": "date-time"})
    ] = None
    not_before: Annotated[
        str | None, Field(description="When the token becomes valid.", json_schema_extra={"format": "date-time"})
    ] = None


class CloudflareIdentityStatus(IdentityStatus):
    """Observed state of a CloudflareIdentity."""

    account: Annotated[
        AccountStatus | None,
        Field(description="Account that the identity uses. It stays the same if the token gains other accounts."),
    ] = None
    access_token: Annotated[TokenStatus | None, Field(description="Token metadata reported by Cloudflare.")] = None


type CloudflareIdentity = ApiObject[IdentitySpec, CloudflareIdentityStatus]
parse_identity = make_parser(IdentitySpec, CloudflareIdentityStatus)

IDENTITY_KIND: Final = KindDefinition(
    CLOUDFLARE_IDENTITIES,
    "CloudflareIdentity provides the API token for one Cloudflare account.",
    IdentitySpec,
    CloudflareIdentityStatus,
    (
        PrinterColumn("Account", ".status.account.name"),
        ACCEPTED,
        condition_column(READY),
        *STATUS_COLUMNS,
    ),
    short_names=("cfid",),
    strict=False,
)
