"""Route 53 and STS errors, translated from those of the AWS SDK.

AWS error text can contain account IDs, ARNs and the record values of other tenants, so it never becomes an error's
message. The text of a refused change or sign-in is kept for the log, without account IDs and ARNs.
"""

import re
from collections.abc import Mapping
from enum import Enum, auto
from typing import Any, Final, Self, override
from xml.etree import ElementTree

from botocore.exceptions import (
    BotoCoreError,
    ClientError,
    ConfigParseError,
    ConnectTimeoutError,
    CredentialRetrievalError,
    EndpointConnectionError,
    HTTPClientError,
    InvalidConfigError,
    LoginError,
    LoginInsufficientPermissions,
    MissingDependencyException,
    NoCredentialsError,
    ParamValidationError,
    PartialCredentialsError,
    ProfileNotFound,
    ProxyConnectionError,
    RefreshWithMFAUnsupportedError,
    SSOError,
    TokenRetrievalError,
)
from botocore.parsers import ResponseParserError

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.providers.shared.lifecycle.errors import ProviderError, Rejection, Scope
from lib.base.timestamp import parse_retry_after


class Route53Error(ProviderError):
    """A failed AWS request. `reason` and `message` are safe to use in a condition.

    Attributes:
        aws_text: Why AWS refused the content of the request, in its own words. Only the log may show this text.
        sign_in_text: Why AWS or its SDK could not use the credentials. Only the log may show this text, or a command
            that runs with its user's own credentials.
    """

    reason = Reason.RECONCILE_ERROR
    aws_text = ""
    sign_in_text = ""

    def caused_by(self, error: Exception) -> Self:
        """Keep the reason for a failed sign-in, and return this error."""
        self.sign_in_text = _redact(str(error))
        return self

    @property
    @override
    def condition(self) -> ConditionResult:
        if self.reason is Reason.PROVIDER_IDENTITY_NOT_READY:
            # The details describe the identity's roles, so they appear only in its own status.
            return condition_false(self.reason, "Changes are paused until the ZoneClass's Route53Identity is ready.")
        return super().condition


class CredentialUnavailableError(Route53Error):
    """The default credential chain yields no credentials."""

    reason = Reason.PROVIDER_IDENTITY_NOT_READY


class NoCredentialSourceError(CredentialUnavailableError):
    """No source of credentials is even configured."""

    def __init__(self) -> None:
        super().__init__("No AWS credentials were found in the environment of dns-api.")


class AssumeRoleError(Route53Error):
    """STS denied an AssumeRole request."""

    reason = Reason.PROVIDER_IDENTITY_NOT_READY


class AccessDeniedError(Route53Error):
    """The credentials are invalid or lack the required permission."""

    reason = Reason.PROVIDER_ACCESS_DENIED


class PermissionDeniedError(AccessDeniedError):
    """The credentials are valid, but IAM does not allow this request."""


class InvalidCredentialsError(AccessDeniedError):
    """AWS does not accept the credentials for any request."""

    scope = Scope.ACCOUNT


class NotFoundError(Route53Error):
    """The hosted zone or change does not exist."""

    reason = Reason.EXTERNAL_RESOURCE_NOT_FOUND


class ResourceConflictError(Route53Error):
    """The request conflicts with existing resources in the account."""

    reason = Reason.PROVIDER_CONFLICT


class ZoneQuotaError(ResourceConflictError):
    """The account may create no more hosted zones."""

    scope = Scope.OPERATION


class CallerReferenceUsedError(ResourceConflictError):
    """The CallerReference was already used to create a hosted zone."""


class RejectedError(Route53Error):
    """AWS rejected the request as invalid."""

    reason = Reason.PROVIDER_INVALID_REQUEST


class InvalidInputError(RejectedError):
    """The request does not match the API schema."""


class BatchErrorKind(Enum):
    """The cause of a rejected batch."""

    ALREADY_EXISTS = auto()  # the record set to create exists
    STALE = auto()  # the record set to delete is missing or has changed
    TYPE_CONFLICT = auto()  # another type at the same name conflicts
    CNAME_AT_APEX = auto()
    QUOTA_EXCEEDED = auto()  # such as record sets per hosted zone
    INVALID_VALUE = auto()
    NO_HEALTH_CHECK = auto()


class BatchRejectedError(RejectedError):
    """Route 53 rejected a batch and applied none of its changes."""

    def __init__(self, kind: BatchErrorKind, message: str | None = None) -> None:
        super().__init__(message or _BATCH_MESSAGES[kind])
        self.kind = kind
        if kind not in {BatchErrorKind.QUOTA_EXCEEDED, BatchErrorKind.INVALID_VALUE, BatchErrorKind.NO_HEALTH_CHECK}:
            self.reason = Reason.PROVIDER_CHANGE_DEFERRED if kind is BatchErrorKind.STALE else Reason.PROVIDER_CONFLICT

    @property
    def rejection(self) -> Rejection:
        special = {BatchErrorKind.STALE: Rejection.STALE, BatchErrorKind.QUOTA_EXCEEDED: Rejection.QUOTA}
        return special.get(self.kind, Rejection.INVALID)


class ServiceUnavailableError(Route53Error):
    """A transient failure. With `outcome_unknown`, the request may have taken effect."""

    reason = Reason.PROVIDER_UNAVAILABLE

    def __init__(
        self, message: str, *, retry_after_s: float | None = None, outcome_unknown: bool = False, busy: bool = False
    ) -> None:
        super().__init__(message)
        self.retry_after_s = retry_after_s or 0.0
        self.outcome_unknown = outcome_unknown
        if busy:
            self.reason = Reason.PROVIDER_CHANGE_DEFERRED


class AccountUnavailableError(ServiceUnavailableError):
    """AWS throttles the account, or cannot be reached at all."""

    scope = Scope.ACCOUNT


INVALID_BATCH_CODE: Final = "InvalidChangeBatch"
INVALID_BATCH_TAG: Final = b"<InvalidChangeBatch"
MAX_ROOT_TAG_OFFSET: Final = 200
"""Number of leading response bytes to search for the XML root element."""
SERVICE_FAILED: Final = "The AWS request failed with a server or connection error; retrying."
MAX_LOGGED_CHARS: Final = 1000
"""AWS quotes the values of a refused batch, which can have 32,000 characters."""
_SEE_LOG: Final = "The manager's log has the cause."
_REJECTED: Final = f"Route 53 rejected the request as invalid. {_SEE_LOG}"

_BATCH_MESSAGES: Final = {
    BatchErrorKind.ALREADY_EXISTS: "A record set with this name and type was created outside dns-api.",
    BatchErrorKind.STALE: "The record set was modified concurrently in Route 53; retrying.",
    BatchErrorKind.TYPE_CONFLICT: (
        "The record set conflicts with another Route 53 record set with the same name. "
        "A CNAME cannot share its name, so remove one of them."
    ),
    BatchErrorKind.CNAME_AT_APEX: "Route 53 does not allow a CNAME at the zone apex.",
    BatchErrorKind.QUOTA_EXCEEDED: "A Route 53 quota, such as record sets per hosted zone, was exceeded.",
    BatchErrorKind.NO_HEALTH_CHECK: "The AWS account has no health check with a healthCheckID of spec.options.routing.",
    BatchErrorKind.INVALID_VALUE: f"Route 53 rejected the record set as invalid. {_SEE_LOG}",
}
_BATCH_ERROR_PATTERNS: Final = (
    ("but it already exists", BatchErrorKind.ALREADY_EXISTS),
    ("but it was not found", BatchErrorKind.STALE),
    ("do not match the current values", BatchErrorKind.STALE),
    ("is not permitted at apex", BatchErrorKind.CNAME_AT_APEX),
    ("conflicts with other", BatchErrorKind.TYPE_CONFLICT),
    ("conflicting RRSet", BatchErrorKind.TYPE_CONFLICT),
)
_ALIAS_FIX: Final = "Check the alias target's name and hosted zone ID in spec.options."
_CAUSES: Final = (
    (r"does not lie within the target zone", f"the alias target is not in the hosted zone given for it. {_ALIAS_FIX}"),
    (r"that target was not found", f"the alias target does not exist with this type. Create it first. {_ALIAS_FIX}"),
    (
        r"more than \d+ (records|values)|less than or equal to 400\b|limit of 400\b",
        "it has more values than one record set may have. Remove some, or use several names.",
    ),
    (r"limit of 32000\b", "its values exceed the 32,000 characters of one request. Shorten or remove some."),
    (r"Duplicate Resource Record", "two of its values are the same. Remove one."),
    (r"CharacterStringTooLong|TXTRDATATooLong", "a text value is too long. Shorten it."),
    (r"DomainLabelTooLong|DomainNameTooLong", "a name or one of its labels is too long. Shorten it."),
    (r"DomainLabelEmpty|DomainNameEmpty", "a name or one of its labels is empty. Correct the name."),
    (r"is not permitted in zone", "the zone may not have this name or type. Change or delete the RecordSet."),
    (
        r"set with the same name and type (already )?exists|(RRSets exist|set exists) with the same name and type",
        "a record set with this name and type has another routing policy. Use one policy for all of them.",
    ),
    (r"must (contain|have) the same TTL", "the weighted record sets with this name and type must all have one TTL."),
    (r"Invalid Resource Record", "a value is not valid for the record type. Correct the value."),
)
"""Patterns in AWS's text about an invalid request, and our own words for each. The first match applies."""
_QUOTA_EXCEEDED: Final = re.compile(r"\brecord(s| sets) limit of \d+ exceeded")
_ARN_OR_ACCOUNT_ID: Final = re.compile(r"\barn:\S+|\b\d{12}\b")
_ERROR_CODE: Final = re.compile(r"[A-Za-z]{1,64}")
_QUOTED: Final = re.compile(r"'.*'", re.DOTALL)
"""Matches the user input that AWS quotes in an error message."""
_ACCESS_DENIED_CODES: Final = frozenset(
    {"AccessDenied", "AccessDeniedException", "NotAuthorized", "UnauthorizedOperation"}
)
_CREDENTIAL_CODES: Final = frozenset(
    {
        "AuthFailure",
        "ExpiredToken",
        "ExpiredTokenException",
        "IncompleteSignature",
        "InvalidClientTokenId",
        "InvalidSignatureException",
        "MissingAuthenticationToken",
        "OptInRequired",
        "RegionDisabledException",
        "SignatureDoesNotMatch",
        "UnrecognizedClientException",
    }
)
_THROTTLE_CODES: Final = frozenset(
    {
        "RequestLimitExceeded",
        "RequestThrottled",
        "RequestThrottledException",
        "SlowDown",
        "Throttling",
        "ThrottledException",
        "ThrottlingException",
        "TooManyRequestsException",
    }
)
_CONFLICT_MESSAGES: Final = {
    "HostedZoneNotEmpty": "The hosted zone cannot be deleted while it has record sets other than the apex NS and SOA.",
    "ConflictingDomainExists": "Route 53 has a domain that conflicts with this one.",
    "DelegationSetNotAvailable": "Route 53 cannot create another hosted zone of this name.",
}
_SIGN_IN_FAILURES: Final = (
    (PartialCredentialsError, "The AWS credentials are incomplete. Set both the access key ID and the secret key."),
    (ProfileNotFound, "The AWS profile does not exist. Check AWS_PROFILE."),
    (ConfigParseError, "An AWS configuration file cannot be parsed. Correct the file."),
    (InvalidConfigError, "The AWS profile is invalid. Correct its settings."),
    (LoginInsufficientPermissions, "The session of `aws login` cannot be renewed. Allow signin:CreateOAuth2Token."),
    (LoginError, "The session of `aws login` is missing or has expired. Run `aws login` again."),
    ((SSOError, TokenRetrievalError), "The AWS SSO session is missing or has expired. Run `aws sso login`."),
    (RefreshWithMFAUnsupportedError, "The AWS session has expired, and its renewal needs an MFA code. Start again."),
    (MissingDependencyException, "The AWS SDK lacks a package for these credentials. Install botocore[crt]."),
    (CredentialRetrievalError, "The AWS credential process or endpoint failed. Check the one that is configured."),
)
"""The SDK's errors about a source of credentials, and our own words for each. The first match applies."""


def classify_error(error: Exception) -> Route53Error | None:
    """Translate an SDK exception, or return None for any other exception."""
    for kinds, message in _SIGN_IN_FAILURES:
        if isinstance(error, kinds):
            return CredentialUnavailableError(message).caused_by(error)
    match error:
        case ClientError():
            failure = _classify_response(error.response, error.operation_name)
            if isinstance(failure, RejectedError | ResourceConflictError):
                failure.aws_text = _redact(error.response.get("Error", {}).get("Message") or "")
            return failure.caused_by(error) if isinstance(failure, InvalidCredentialsError) else failure
        case NoCredentialsError():
            return NoCredentialSourceError()
        case ParamValidationError():
            return InvalidInputError("The request failed the AWS SDK's parameter validation.")
        case EndpointConnectionError() | ConnectTimeoutError():
            return AccountUnavailableError("Cannot connect to AWS; retrying.")
        case ProxyConnectionError():
            message = "Cannot connect to AWS through the proxy; check HTTPS_PROXY and NO_PROXY."
            return ServiceUnavailableError(message, outcome_unknown=True)
        case HTTPClientError() | ResponseParserError():
            return ServiceUnavailableError(SERVICE_FAILED, outcome_unknown=True)
        case BotoCoreError():
            return RejectedError("The AWS SDK cannot make the request.")
    return None


def _redact(text: str) -> str:
    """Return AWS's text as one line of limited length, without account IDs and ARNs."""
    line = _ARN_OR_ACCOUNT_ID.sub("…", " ".join(text.split()))
    if len(line) <= MAX_LOGGED_CHARS:
        return line
    # The cause can come before or after the quoted values.
    half = MAX_LOGGED_CHARS // 2
    return f"{line[: half - 1]}…{line[-half:]}"


def _classify_response(response: Any, operation: str) -> Route53Error:
    code = str(response.get("Error", {}).get("Code", ""))
    text = str(response.get("Error", {}).get("Message", ""))
    metadata = response.get("ResponseMetadata", {})
    status = int(metadata.get("HTTPStatusCode", 0))
    wait_s = parse_retry_after(metadata.get("HTTPHeaders", {}).get("retry-after"))
    if code == "PriorRequestNotComplete":
        message = "Route 53 is still processing an earlier request for the hosted zone."
        return ServiceUnavailableError(message, retry_after_s=wait_s, busy=True)
    if code in _THROTTLE_CODES or status == 429:
        return AccountUnavailableError("AWS throttled the request; retrying.", retry_after_s=wait_s)
    if (rejection := _classify_rejected_content(code, text)) is not None:
        return rejection
    if code in _CREDENTIAL_CODES or status == 401:
        return InvalidCredentialsError(_explain_invalid_credentials(code))
    if code in _ACCESS_DENIED_CODES or status == 403:
        return PermissionDeniedError(_explain_denial(operation))
    if not 400 <= status < 500:  # Only a client error shows that nothing was changed.
        return ServiceUnavailableError(SERVICE_FAILED, retry_after_s=wait_s, outcome_unknown=True)
    if _ERROR_CODE.fullmatch(code):
        return RejectedError(f"AWS rejected {operation} with the error {code}. Look it up in the API reference.")
    return RejectedError(_REJECTED)


def _classify_rejected_content(code: str, text: str) -> Route53Error | None:
    """Return the error for a code that concerns what was requested, rather than the caller or the service."""
    if code == INVALID_BATCH_CODE:
        kind = _classify_batch_error(text)
        return BatchRejectedError(kind, _explain_invalid(text) if kind is BatchErrorKind.INVALID_VALUE else None)
    if code == "NoSuchHealthCheck":
        return BatchRejectedError(BatchErrorKind.NO_HEALTH_CHECK)
    if code == "InvalidInput":
        return InvalidInputError(_explain_invalid(text) or _REJECTED)
    if code in {"NoSuchHostedZone", "NoSuchChange"}:
        return NotFoundError("The hosted zone or change was not found in Route 53.")
    if code == "HostedZoneAlreadyExists":
        return CallerReferenceUsedError("The caller reference was used before.")
    if code == "TooManyHostedZones":
        return ZoneQuotaError(
            "The AWS account has reached its hosted zone quota. Delete a zone or request an increase."
        )
    if code in _CONFLICT_MESSAGES:
        return ResourceConflictError(_CONFLICT_MESSAGES[code])
    return None


def _explain_invalid(text: str) -> str | None:
    """Return the cause that AWS's text names, if it is a known one. The text's quoted values are the user's own."""
    # AWS sometimes quotes its whole explanation, which then starts with this prefix.
    unquoted = _QUOTED.sub("", text.replace("'FATAL problem", "FATAL problem"))
    for pattern, cause in _CAUSES:
        if re.search(pattern, unquoted):
            return f"Route 53 rejected the request because {cause}"
    return None


def _explain_invalid_credentials(code: str) -> str:
    if code.startswith("ExpiredToken"):
        return "AWS did not accept the credentials, because they have expired."
    if code == "RegionDisabledException":
        return "AWS did not accept the credentials, because STS is not activated in the region."
    if code in {"SignatureDoesNotMatch", "InvalidSignatureException"}:
        return "AWS did not accept the credentials, because the secret key or this machine's clock is wrong."
    return "AWS did not accept the credentials, which may be wrong or expired."


def _explain_denial(operation: str) -> str:
    message = f"AWS denied {operation}. Check the IAM permissions of the Route53Identity"
    if operation == "ChangeResourceRecordSets":
        return f"{message}, including conditions on record names, types and actions."
    return f"{message}."


def _classify_batch_error(text: str) -> BatchErrorKind:
    """Classify an InvalidChangeBatch message. A quota error affects the whole zone, so user input must not match it."""
    matched = next((kind for pattern, kind in _BATCH_ERROR_PATTERNS if pattern in text), None)
    if matched is None and _QUOTA_EXCEEDED.search(_QUOTED.sub("", text)):
        return BatchErrorKind.QUOTA_EXCEEDED
    return matched or BatchErrorKind.INVALID_VALUE


def parse_invalid_change_batch(
    response_dict: Mapping[str, Any], customized_response_dict: dict[str, Any], **_: Any
) -> None:
    """Parse an InvalidChangeBatch response in a botocore before-parse hook.

    The documented response has messages but no error code, and botocore extracts nothing from it.
    """
    body = response_dict["body"]
    if response_dict["status_code"] < 400 or INVALID_BATCH_TAG not in body[:MAX_ROOT_TAG_OFFSET]:
        return
    try:
        messages = [text for each in ElementTree.fromstring(body).iter() if (text := (each.text or "").strip())]
    except ElementTree.ParseError:
        return  # botocore reports the parse error
    customized_response_dict["Error"] = {"Code": INVALID_BATCH_CODE, "Message": f"[{', '.join(messages)}]"}
