"""The Route53Identity resource, which names an AWS account and the roles used to access it."""

from enum import StrEnum
from typing import Annotated, Final

from pydantic import Field

from controllers.api.condition import ConditionStatus
from controllers.api.crd import ACCEPTED, STATUS_COLUMNS, KindDefinition, PrinterColumn, condition_column
from controllers.api.meta import ApiObject, make_parser
from controllers.providers.route53.config import GROUP
from controllers.providers.shared.api import READY, IdentityStatus
from lib.base.model import Model
from lib.kube.objects import ResourceRef
from lib.zonemodel.records.model import ATOMIC_LIST

ROUTE53_IDENTITIES: Final = ResourceRef(GROUP, "v1alpha1", "route53identities", "Route53Identity")
ACCEPTED_TYPE: Final = "Accepted"


class IdentityReason(StrEnum):
    """Reasons for the Accepted and Ready conditions."""

    ACCEPTED = "Accepted"
    INVALID_REGION = "InvalidRegion"
    INVALID_CREDENTIAL_SOURCE = "InvalidCredentialSource"
    INVALID_ASSUME_ROLE_CHAIN = "InvalidAssumeRoleChain"
    DENIED_BY_POLICY = "DeniedByPolicy"
    READY = "Ready"
    CREDENTIAL_UNAVAILABLE = "CredentialUnavailable"
    ASSUME_ROLE_FAILED = "AssumeRoleFailed"
    ACCOUNT_MISMATCH = "AccountMismatch"
    PROVIDER_ACCESS_DENIED = "ProviderAccessDenied"
    PROVIDER_UNAVAILABLE = "ProviderUnavailable"
    RECONCILE_ERROR = "ReconcileError"


_T, _F = ConditionStatus.TRUE, ConditionStatus.FALSE
IDENTITY_REASONS: Final = {
    (ACCEPTED_TYPE, _T): frozenset({IdentityReason.ACCEPTED}),
    (ACCEPTED_TYPE, _F): frozenset(
        {
            IdentityReason.INVALID_REGION,
            IdentityReason.INVALID_CREDENTIAL_SOURCE,
            IdentityReason.INVALID_ASSUME_ROLE_CHAIN,
            IdentityReason.DENIED_BY_POLICY,
        }
    ),
    (READY, _T): frozenset({IdentityReason.READY}),
    (READY, _F): frozenset(
        {
            IdentityReason.CREDENTIAL_UNAVAILABLE,
            IdentityReason.ASSUME_ROLE_FAILED,
            IdentityReason.ACCOUNT_MISMATCH,
            IdentityReason.PROVIDER_ACCESS_DENIED,
            IdentityReason.PROVIDER_UNAVAILABLE,
            IdentityReason.RECONCILE_ERROR,
        }
    ),
}


class Runtime(Model):
    """The AWS SDK's default credential chain. It has no settings."""


class Credentials(Model):
    """The source of the base credentials. Exactly one field must be set."""

    runtime: Annotated[
        Runtime | None,
        Field(description="Set to {} to use the AWS SDK's default credential chain in the controller's environment."),
    ] = None


class Role(Model):
    """An IAM role to assume."""

    role_arn: Annotated[str, Field(alias="roleARN", description="ARN of the IAM role to assume.")] = ""
    external_id: Annotated[
        str | None, Field(alias="externalID", description="External ID required by the role's trust policy.")
    ] = None
    session_name: Annotated[str | None, Field(description="STS session name. Defaults to a stable generated name.")] = (
        None
    )


class IdentitySpec(Model):
    """Desired state of a Route53Identity."""

    account_id: Annotated[
        str,
        Field(
            alias="accountID",
            description="The 12-digit ID of the AWS account that the credentials must belong to after all roles are assumed.",
        ),
    ] = ""
    region: Annotated[str, Field(description="AWS region for the SDK and STS calls, such as eu-central-1.")] = ""
    credentials: Annotated[Credentials, Field(description="Source of the base credential.")] = Credentials()
    assume_role_chain: Annotated[
        tuple[Role, ...],
        Field(description="IAM roles to assume, in order. If empty, the base credentials are used directly."),
        ATOMIC_LIST,
    ] = ()


class Route53IdentityStatus(IdentityStatus):
    """Observed state of a Route53Identity."""

    account_id: Annotated[
        str | None, Field(alias="accountID", description="AWS account ID reported by STS after all roles are assumed.")
    ] = None


type Route53Identity = ApiObject[IdentitySpec, Route53IdentityStatus]
parse_identity = make_parser(IdentitySpec, Route53IdentityStatus)

IDENTITY_KIND: Final = KindDefinition(
    ROUTE53_IDENTITIES,
    "Route53Identity configures the AWS account, region and credentials that the Route 53 provider uses.",
    IdentitySpec,
    Route53IdentityStatus,
    (
        PrinterColumn("Region", ".spec.region"),
        ACCEPTED,
        condition_column(READY),
        PrinterColumn("Checked", ".status.lastCredentialCheckTime", "date", wide=True),
        *STATUS_COLUMNS,
    ),
    strict=False,
)
