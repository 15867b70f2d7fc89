"""Error tree of everything that talks to AWS, and the only place where the SDK's errors become ours.

    Failure
    ├── CredentialUnavailable   there is no base credential
    ├── RoleRefused             a role of the chain cannot be assumed
    ├── AccessDenied            the credential may not do this
    ├── NotThere                the hosted zone or change does not exist
    ├── InTheWay                something that exists stands against it
    ├── ReferenceUsed           the caller reference has made a hosted zone before
    ├── Rejected                the request is wrong
    │   ├── Malformed           the request is none by the API's own schema
    │   └── BatchRejected       a batch is wrong as a whole, because of one of its changes at least
    └── Unavailable             an outage, throttling, no connection: a later attempt may pass

Messages are our own words: those of the services hold account IDs, ARNs and values. Never retries anything.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import Enum, auto
from typing import Any, Final
from xml.etree import ElementTree

from botocore.exceptions import (
    BotoCoreError,
    ClientError,
    ConnectTimeoutError,
    CredentialRetrievalError,
    EndpointConnectionError,
    HTTPClientError,
    NoCredentialsError,
    ParamValidationError,
    PartialCredentialsError,
)
from botocore.parsers import ResponseParserError

from controllers.api.condition import Reason
from kube.timestamp import parse_retry_after


class Route53Error(Exception):
    """A request failed; `reason` is the one that conditions tell it with, `message` is fit for a user."""

    reason = Reason.RECONCILE_ERROR

    def __init__(self, message: str) -> None:
        super().__init__(message)
        self.message = message


class CredentialUnavailableError(Route53Error):
    """The runtime has no credential."""

    reason = Reason.PROVIDER_IDENTITY_NOT_READY


class AssumeRoleError(Route53Error):
    """AssumeRole was refused."""

    reason = Reason.PROVIDER_IDENTITY_NOT_READY


class AccessDeniedError(Route53Error):
    """The credential is invalid, or may not do this."""

    reason = Reason.PROVIDER_ACCESS_DENIED


class NotFoundError(Route53Error):
    """What the request names does not exist."""

    reason = Reason.EXTERNAL_RESOURCE_NOT_FOUND


class ResourceConflictError(Route53Error):
    """The state of the account stands against the request."""

    reason = Reason.PROVIDER_CONFLICT


class CallerReferenceUsedError(ResourceConflictError):
    """The caller reference belongs to a hosted zone that was created before."""


class RejectedError(Route53Error):
    """The request is wrong in itself."""

    reason = Reason.PROVIDER_INVALID_REQUEST


class InvalidInputError(RejectedError):
    """The request is none by the API's own schema, because of one of its parts perhaps."""


class BatchErrorKind(Enum):
    """What is wrong with a batch, as far as its refusal tells."""

    ALREADY_EXISTS = auto()  # a record set is there that was not
    STALE = auto()  # a record set is not there any more, or not as it was
    TYPE_CONFLICT = auto()  # record sets of one name do not go together
    CNAME_AT_APEX = auto()  # a CNAME at the apex
    QUOTA_EXCEEDED = auto()  # a quota, such as that of record sets in a hosted zone
    INVALID_VALUE = auto()  # a value or a name


class BatchRejectedError(RejectedError):
    """A batch was refused, and nothing of it was done; `fault` is the one that its refusal names first."""

    def __init__(self, kind: BatchErrorKind) -> None:
        super().__init__(_BATCH_MESSAGES[kind])
        self.kind = kind
        if kind not in {BatchErrorKind.QUOTA_EXCEEDED, BatchErrorKind.INVALID_VALUE}:
            self.reason = Reason.PROVIDER_CHANGE_DEFERRED if kind is BatchErrorKind.STALE else Reason.PROVIDER_CONFLICT


class ServiceUnavailableError(Route53Error):
    """The same request may pass later. `outcome_unknown` when it may have been done all the same."""

    reason = Reason.PROVIDER_UNAVAILABLE

    def __init__(
        self, message: str, *, retry_after_s: float | None = None, outcome_unknown: bool = False, busy: bool = False
    ) -> None:
        super().__init__(message)
        self.retry_after_s = retry_after_s
        self.outcome_unknown = outcome_unknown
        if busy:
            self.reason = Reason.PROVIDER_CHANGE_DEFERRED


INVALID_BATCH_CODE: Final = "InvalidChangeBatch"
INVALID_BATCH_TAG: Final = b"<InvalidChangeBatch"
MAX_ROOT_TAG_OFFSET: Final = 200
"""Octets of an answer that its root element begins in."""
SERVICE_FAILED: Final = "AWS did not answer properly; it is asked again."
_REJECTED: Final = "Route 53 rejects the request as it is written."

_BATCH_MESSAGES: Final = {
    BatchErrorKind.ALREADY_EXISTS: "A record set of this name and type has come to be in the hosted zone that dns-api did not make.",
    BatchErrorKind.STALE: "The record set has changed in the hosted zone meanwhile; it is looked at again.",
    BatchErrorKind.TYPE_CONFLICT: "Route 53 refuses the record set beside others of the same name.",
    BatchErrorKind.CNAME_AT_APEX: "Route 53 takes no CNAME at the apex of a hosted zone.",
    BatchErrorKind.QUOTA_EXCEEDED: "A quota of Route 53 is used up, such as that of record sets in a hosted zone.",
    BatchErrorKind.INVALID_VALUE: "Route 53 rejects the record set as it is written.",
}
_BATCH_ERROR_PATTERNS: Final = (
    ("but it already exists", BatchErrorKind.ALREADY_EXISTS),
    ("but it was not found", BatchErrorKind.STALE),
    ("do not match the current values", BatchErrorKind.STALE),
    ("is not permitted at apex", BatchErrorKind.CNAME_AT_APEX),
    ("conflicts with other", BatchErrorKind.TYPE_CONFLICT),
    ("conflicting RRSet", BatchErrorKind.TYPE_CONFLICT),
)
_QUOTA_EXCEEDED: Final = re.compile(r"\brecord(s| sets) limit of \d+ exceeded")
_QUOTED: Final = re.compile(r"'.*'", re.DOTALL)
"""What people have written stands within the first and the last quotation mark."""
_ACCESS_DENIED_CODES: Final = frozenset(
    {
        "AccessDenied",
        "AccessDeniedException",
        "AuthFailure",
        "ExpiredToken",
        "ExpiredTokenException",
        "IncompleteSignature",
        "InvalidClientTokenId",
        "InvalidSignatureException",
        "MissingAuthenticationToken",
        "NotAuthorized",
        "OptInRequired",
        "RegionDisabledException",
        "SignatureDoesNotMatch",
        "UnauthorizedOperation",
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
    "HostedZoneNotEmpty": "The hosted zone holds record sets beside its own NS and SOA; it is not deleted as long as they are there.",
    "ConflictingDomainExists": "Route 53 has a domain that conflicts with this one.",
    "DelegationSetNotAvailable": "Route 53 cannot create another hosted zone of this name.",
    "TooManyHostedZones": "The account has as many hosted zones as its quota allows.",
}


def classify_error(error: Exception) -> Route53Error | None:
    """Return what an error of the SDK means, None for one that is none of its own."""
    match error:
        case ClientError():
            return _classify_response(error.response)
        case NoCredentialsError() | PartialCredentialsError() | CredentialRetrievalError():
            return CredentialUnavailableError("The runtime environment gives no AWS credential.")
        case ParamValidationError():
            return InvalidInputError("The AWS SDK refuses the request before it is sent.")
        case EndpointConnectionError() | ConnectTimeoutError():
            return ServiceUnavailableError("AWS cannot be reached; it is tried again.")
        case HTTPClientError() | ResponseParserError():
            return ServiceUnavailableError(SERVICE_FAILED, outcome_unknown=True)
        case BotoCoreError():
            return RejectedError("The AWS SDK cannot make the request.")
    return None


def _classify_response(response: Any) -> Route53Error:
    code = str(response.get("Error", {}).get("Code", ""))
    metadata = response.get("ResponseMetadata", {})
    status = int(metadata.get("HTTPStatusCode", 0))
    wait_s = parse_retry_after(metadata.get("HTTPHeaders", {}).get("retry-after"))
    if code == "PriorRequestNotComplete":
        message = "Route 53 still works on an earlier request for the hosted zone."
        return ServiceUnavailableError(message, retry_after_s=wait_s, busy=True)
    if code in _THROTTLE_CODES or status == 429:
        return ServiceUnavailableError("AWS limits how often it is asked; it is asked again.", retry_after_s=wait_s)
    if code == INVALID_BATCH_CODE:
        return BatchRejectedError(_classify_batch_error(str(response["Error"].get("Message", ""))))
    if code == "InvalidInput":
        return InvalidInputError(_REJECTED)
    if code in {"NoSuchHostedZone", "NoSuchChange"}:
        return NotFoundError("Route 53 does not have it.")
    if code == "HostedZoneAlreadyExists":
        return CallerReferenceUsedError("The caller reference was used before.")
    if code in _CONFLICT_MESSAGES:
        return ResourceConflictError(_CONFLICT_MESSAGES[code])
    if code in _ACCESS_DENIED_CODES or status in {401, 403}:
        return AccessDeniedError("AWS denies the request to the identity of the ZoneClass.")
    if status >= 500 or not 400 <= status < 500:
        return ServiceUnavailableError(SERVICE_FAILED, retry_after_s=wait_s, outcome_unknown=True)
    return RejectedError(_REJECTED)


def _classify_batch_error(text: str) -> BatchErrorKind:
    """Return what a refusal tells; that a hosted zone is full, which speaks for all of it, by AWS's own words alone."""
    matched = next((kind for pattern, kind in _BATCH_ERROR_PATTERNS if pattern in text), None)
    if matched is None and _QUOTA_EXCEEDED.search(_QUOTED.sub("", text)):
        return BatchErrorKind.QUOTA_EXCEEDED
    return matched or BatchErrorKind.INVALID_VALUE


def parse_invalid_change_batch(
    response_dict: Mapping[str, Any], customized_response_dict: dict[str, Any], **_: Any
) -> None:
    """Have the refusal of a batch that has messages and no code be an error; the SDK calls this before it reads an answer.

    That is the form of InvalidChangeBatch in the API reference; the SDK would find neither a code nor a word in it.
    """
    body = response_dict["body"]
    if response_dict["status_code"] < 400 or INVALID_BATCH_TAG not in body[:MAX_ROOT_TAG_OFFSET]:
        return
    try:
        messages = [text for each in ElementTree.fromstring(body).iter() if (text := (each.text or "").strip())]
    except ElementTree.ParseError:
        return  # which the SDK says, too
    customized_response_dict["Error"] = {"Code": INVALID_BATCH_CODE, "Message": f"[{', '.join(messages)}]"}
