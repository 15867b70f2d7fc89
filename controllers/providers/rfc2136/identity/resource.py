"""The RFC2136Identity resource, which names a primary server and its TSIG key, and its validation."""

from collections.abc import Mapping
from enum import StrEnum
from typing import Annotated, Any, Final

import pydantic

from controllers.api.condition import ConditionStatus, ConditionType
from controllers.api.crd import ACCEPTED, STATUS_COLUMNS, KindDefinition, PrinterColumn, condition_column
from controllers.api.meta import ApiObject, make_parser
from controllers.core.providercontract.extension_kind import ExtensionKind
from controllers.probe.address import ADDRESS_SYNTAX, parse_server
from controllers.providers.rfc2136.config import GROUP
from controllers.providers.shared.api import READY, IdentityStatus
from controllers.providers.shared.secret_identity import validate_identity_status, validate_secret_ref
from lib.base.field import Field, FieldError, FieldErrorType, validate_enum
from lib.base.model import Model
from lib.kube.objects import ResourceRef
from lib.zonemodel.name import validate_domain_name

RFC2136_IDENTITIES: Final = ResourceRef(GROUP, "v1alpha1", "rfc2136identities", "RFC2136Identity")
ALGORITHMS: Final = ("hmac-sha1", "hmac-sha224", "hmac-sha256", "hmac-sha384", "hmac-sha512")
"""RFC 8945 section 6 forbids HMAC-MD5."""


class IdentityReason(StrEnum):
    """Reasons for the Accepted and Ready conditions."""

    ACCEPTED = "Accepted"
    INVALID_IDENTITY = "InvalidIdentity"
    READY = "Ready"
    SECRET_NOT_FOUND = "SecretNotFound"
    TSIG_KEY_UNAVAILABLE = "TSIGKeyUnavailable"
    RECONCILE_ERROR = "ReconcileError"


IDENTITY_CONDITIONS: Final = {
    (ConditionType.ACCEPTED.value, ConditionStatus.TRUE): frozenset({IdentityReason.ACCEPTED}),
    (ConditionType.ACCEPTED.value, ConditionStatus.FALSE): frozenset({IdentityReason.INVALID_IDENTITY}),
    (READY, ConditionStatus.TRUE): frozenset({IdentityReason.READY}),
    (READY, ConditionStatus.FALSE): frozenset(
        {IdentityReason.SECRET_NOT_FOUND, IdentityReason.TSIG_KEY_UNAVAILABLE, IdentityReason.RECONCILE_ERROR}
    ),
}
"""Valid reasons for each condition type and status."""


class TsigSecretRef(Model):
    """A reference to a key of a Secret in the identity's namespace."""

    name: Annotated[str, pydantic.Field(description="Name of the Secret, in the namespace of the identity.")] = ""
    key: Annotated[str, pydantic.Field(description="Key in the Secret whose value is the TSIG secret in base64.")] = ""


class Tsig(Model):
    """A TSIG key (RFC 8945)."""

    key_name: Annotated[str, pydantic.Field(description="Name of the key, as configured on the server.")] = ""
    algorithm: Annotated[
        str, pydantic.Field(description=f"One of {', '.join(ALGORITHMS)}. Defaults to hmac-sha256.")
    ] = "hmac-sha256"
    secret_ref: Annotated[TsigSecretRef, pydantic.Field(description="Location of the key's secret.")] = TsigSecretRef()


class IdentitySpec(Model):
    """Desired state of an RFC2136Identity."""

    server: Annotated[
        str, pydantic.Field(description="The primary server: an IP address or host name with an optional :port.")
    ] = ""
    tsig: Annotated[
        Tsig | None,
        pydantic.Field(description="Key that may transfer and update the zones. Required unless unsigned is true."),
    ] = None
    unsigned: Annotated[
        bool | None,
        pydantic.Field(description="Send transfers and updates without a key, so that nothing authenticates them."),
    ] = None


type Rfc2136Identity = ApiObject[IdentitySpec, IdentityStatus]
parse_identity = make_parser(IdentitySpec, IdentityStatus)

IDENTITY_KIND: Final = KindDefinition(
    RFC2136_IDENTITIES,
    "RFC2136Identity names a primary DNS server and the TSIG key for its zones.",
    IdentitySpec,
    IdentityStatus,
    (PrinterColumn("Server", ".spec.server"), ACCEPTED, condition_column(READY), *STATUS_COLUMNS),
    strict=False,
)


def validate_spec(new: Mapping[str, Any], old: Mapping[str, Any] | None) -> list[FieldError]:
    spec = Field("", new).child("spec")
    server, tsig, unsigned = spec.child("server"), spec.child("tsig"), spec.child("unsigned")
    errors = []
    try:
        parse_server(server.text or "")
    except ValueError:
        errors.append(server.error(ADDRESS_SYNTAX))
    # A forgotten key must not turn signing off, and a key must not be ignored.
    if unsigned.value is True:
        if tsig.present:
            errors.append(tsig.error("no value when spec.unsigned is true", FieldErrorType.FORBIDDEN))
    elif tsig.present:
        errors += _validate_tsig(tsig)
    else:
        errors.append(tsig.error("a TSIG key, unless spec.unsigned is true", FieldErrorType.REQUIRED))
    return errors


def _validate_tsig(tsig: Field) -> list[FieldError]:
    key_name, algorithm = tsig.child("keyName"), tsig.child("algorithm")
    errors = validate_secret_ref(tsig.child("secretRef"))
    if validate_domain_name((key_name.text or "").lower().removesuffix(".")) is not None:
        errors.append(key_name.error("the name of the key on the server, such as dns-api"))
    if algorithm.present:
        errors += validate_enum(algorithm, ALGORITHMS)
    return errors


def validate_status(new: Mapping[str, Any], old: Mapping[str, Any] | None) -> list[FieldError]:
    return validate_identity_status(new, IDENTITY_CONDITIONS)


KINDS: Final = (ExtensionKind(IDENTITY_KIND, validate_spec, validate_status),)
