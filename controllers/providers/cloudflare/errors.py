"""Cloudflare API errors and the condition reasons that they map to.

Messages are length-limited and never contain tokens, response bodies or account IDs.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final, override

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.providers.shared.lifecycle.errors import ProviderError, RequestDelayedError, Scope
from lib.base.text import fit

MAX_MESSAGE_CHARS: Final = 200
MAX_CAUSES: Final = 2
REJECTED: Final = "Cloudflare API rejected the request"
_SECRET_LIKE: Final = re.compile(r"[A-Za-z0-9_\-+/=.]{30,}")


@dataclass(frozen=True, slots=True)
class ApiErrorDetail:
    """An entry in the `errors` field of a response. `causes` is its `error_chain`."""

    code: int
    message: str
    causes: tuple[ApiErrorDetail, ...] = ()


class CloudflareError(ProviderError):
    """A failed API call. `code` is that of the first error in the response."""

    def __init__(self, message: str, *, code: int = 0, retry_after_s: float = 0.0) -> None:
        super().__init__(message)
        self.code = code
        self.retry_after_s = retry_after_s

    @property
    @override
    def condition(self) -> ConditionResult:
        return condition_false(self.reason, f"{self.message}.")


class UnavailableError(CloudflareError):
    """A network or server failure."""

    outcome_unknown = True


class ThrottledError(UnavailableError):
    """A throttled request, which may be retried after `retry_after_s`."""

    outcome_unknown = False
    scope = Scope.ACCOUNT


class OperationLimitedError(ThrottledError):
    """A limit on one kind of write, such as adding zones. The account's other requests are still served."""

    scope = Scope.OPERATION

    @property
    @override
    def condition(self) -> ConditionResult:
        fix = "Only this operation is limited, and it is retried later. If that persists, ask Cloudflare to raise the limit."
        return condition_false(self.reason, f"{self.message}. {fix}")


class RateLimitedError(ThrottledError, RequestDelayedError):
    """A request that the client-side rate limiter did not send."""


class InvalidResponseError(UnavailableError):
    """A response that does not match the API reference."""


class AccessDeniedError(CloudflareError):
    """The token lacks the required permission."""

    reason = Reason.PROVIDER_ACCESS_DENIED


class InvalidTokenError(AccessDeniedError):
    """The token is unknown, malformed or revoked."""

    scope = Scope.ACCOUNT


class NotFoundError(CloudflareError):
    """The zone or record does not exist."""

    reason = Reason.EXTERNAL_RESOURCE_NOT_FOUND


class AlreadyExistsError(CloudflareError):
    """A conflicting zone or record exists."""

    reason = Reason.PROVIDER_CONFLICT


class RejectedError(CloudflareError):
    """The API rejected the request as invalid."""

    reason = Reason.PROVIDER_INVALID_REQUEST


RETRYABLE_STATUSES: Final = frozenset({HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_EARLY})
INVALID_TOKEN_CODE: Final = 1000
TOKEN_CODES: Final = frozenset({INVALID_TOKEN_CODE, 6003, 6103, 6111, 9106, 9107, 9109})
NOT_FOUND_CODES: Final = frozenset({1001, 7003, 81044})
NO_ROUTE_CODES: Final = frozenset({7000})
"""Codes for an unknown API path. They indicate a wrong base URL, not a missing resource."""
CONFLICT_CODES: Final = frozenset({1061, 81053, 81054, 81055, 81056, 81057, 81058})
THROTTLE_CODES: Final = frozenset({971, 10429})
AUTHENTICATION_CODES: Final = frozenset({10000, 10001})
QUOTA_CODE: Final = 81045
ACCOUNT_LIMIT_CODES: Final = THROTTLE_CODES | AUTHENTICATION_CODES | {0, 429, 1015}
"""The codes with which status 429 does not name a limit of its own. 0 stands for a response without one."""


def classify_error(
    status: int, errors: Sequence[ApiErrorDetail], retry_after_s: float, *, authenticating: bool, is_write: bool = False
) -> CloudflareError:
    """Map an error response to an exception. `authenticating` marks a token verification request.

    A 5xx status, or an error body with a success status, leaves the outcome of a write unknown.
    """
    code = errors[0].code if errors else 0
    message = format_api_error(status, errors)
    # If this is the account's limit after all, the read that precedes every write meets it too.
    if status == 429 and is_write and code not in ACCOUNT_LIMIT_CODES:
        return OperationLimitedError(message, code=code, retry_after_s=retry_after_s)
    if status == 429 or code in THROTTLE_CODES:
        return ThrottledError(message, code=code, retry_after_s=retry_after_s)
    if _is_outage(status, code):
        return UnavailableError(message, code=code, retry_after_s=retry_after_s)
    if _is_invalid_token(status, code, authenticating=authenticating):
        return InvalidTokenError(message, code=code)
    if status == 403 or code in AUTHENTICATION_CODES:
        return AccessDeniedError(message, code=code)
    if status == 404 or code in NOT_FOUND_CODES:
        return NotFoundError(message, code=code)
    if code in CONFLICT_CODES:
        return AlreadyExistsError(message, code=code)
    return RejectedError(message, code=code)


def _is_outage(status: int, code: int) -> bool:
    """Return whether the response says nothing about the request itself."""
    if status >= 500 or status in RETRYABLE_STATUSES or code in NO_ROUTE_CODES:
        return True
    # With a success status, only a code that names a missing or conflicting resource is a definite answer.
    return status < 400 and code not in NOT_FOUND_CODES | CONFLICT_CODES


def _is_invalid_token(status: int, code: int, *, authenticating: bool) -> bool:
    if status == 401 or code == INVALID_TOKEN_CODE:
        return True
    # On other requests, these codes can also mean that a valid token lacks a permission.
    return authenticating and code in TOKEN_CODES | AUTHENTICATION_CODES


def format_api_error(status: int, errors: Sequence[ApiErrorDetail]) -> str:
    """Format the HTTP status, and the first error with its causes."""
    if not errors:
        return f"{REJECTED}: HTTP {status}"
    details = (errors[0], *errors[0].causes[:MAX_CAUSES])
    texts = [f"code {each.code}: {sanitize_message(each.message).rstrip('.')}" for each in details]
    return f"{REJECTED}: HTTP {status}, {', caused by '.join(texts)}"


def sanitize_message(text: str) -> str:
    """Truncate API text to one short line and redact anything that resembles a credential or ID."""
    line = " ".join(text.split())
    line = _SECRET_LIKE.sub("…", "".join(each for each in line if each.isprintable()))
    return fit(line, MAX_MESSAGE_CHARS)
