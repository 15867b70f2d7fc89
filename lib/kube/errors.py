# ruff: noqa: N818  (class names match the Kubernetes StatusReason values)
"""Kubernetes API errors and their construction from HTTP responses and transport exceptions."""

import os
import re
from collections.abc import Mapping
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any, Final

import aiohttp

from lib.base.address import join_host_port
from lib.base.timestamp import parse_retry_after
from lib.kube.objects import parse_json

QUOTING_HINT: Final = "put the value in quotes, because YAML reads text such as y, no and 08 as a boolean or a number"
_UNQUOTED_TEXT: Final = re.compile(
    r"expected string, got (?:boolean|numeric|&value\.valueUnstructured\{Value:(?:true|false|-?\d[\d.e+-]*)\}).*"
)
"""Matches the wording of the embedded API server, and that of kube-apiserver."""
_MAX_MESSAGE_LENGTH: Final = 300


@dataclass(frozen=True, slots=True)
class StatusCause:
    """An entry of `Status.details.causes`. `field` is a path such as `spec.ttl`, and `reason` is a CauseType."""

    field: str
    reason: str
    message: str


class KubeError(Exception):
    """The base class for API errors. `reason` is the StatusReason; `code` is the HTTP status, or 0 if there is none."""

    def __init__(
        self,
        message: str,
        *,
        code: int = 0,
        reason: str = "",
        causes: tuple[StatusCause, ...] = (),
        retry_after_s: float | None = None,
    ) -> None:
        super().__init__(message)
        self.message = message
        self.code = code
        self.reason = reason
        self.causes = causes
        self.retry_after_s = retry_after_s


class ConfigError(KubeError):
    """A missing or invalid kubeconfig or in-cluster configuration."""


class BadRequest(KubeError):
    """400: the request is malformed."""


class Unauthorized(KubeError):
    """401: the credentials are missing or invalid."""


class Forbidden(KubeError):
    """403: RBAC or admission denied the request."""


class NotFound(KubeError):
    """404: the object or its namespace does not exist."""


class ResourceNotServed(KubeError):
    """404: the resource type is not served. This does not prove that an object is absent."""


class AlreadyExists(KubeError):
    """409: an object with this name already exists."""


class Conflict(KubeError):
    """409: the resourceVersion or UID is stale, or another field manager owns a field."""


class Gone(KubeError):
    """410: the resourceVersion or continue token has expired."""


class TooLarge(KubeError):
    """413: the object exceeds the server's size limit."""


class Invalid(KubeError):
    """422: validation failed. `causes` lists the field errors."""


class Unreadable(KubeError):
    """The object exists, but its JSON cannot be used safely. See lib/kube/decoding.py."""


class ResponseTooLarge(KubeError):
    """The response exceeds the size that the caller is prepared to read."""


class RetryableError(KubeError):
    """The base class for transient errors."""


class TooManyRequests(RetryableError):
    """429: the request was throttled. `retry_after_s` is always set."""


class ServerTimeout(RetryableError):
    """504 or another server-side timeout. A write may still have succeeded."""


class Unavailable(RetryableError):
    """A connection failure, client timeout or other 5xx response. A write may still have succeeded."""


_BY_REASON: Final[Mapping[str, type[KubeError]]] = {
    "AlreadyExists": AlreadyExists,
    "Conflict": Conflict,
    "Expired": Gone,
    "Gone": Gone,
    "Invalid": Invalid,
    "ServerTimeout": ServerTimeout,
    "Timeout": ServerTimeout,
}
_BY_CODE: Final[Mapping[int, type[KubeError]]] = {
    HTTPStatus.BAD_REQUEST: BadRequest,
    HTTPStatus.UNAUTHORIZED: Unauthorized,
    HTTPStatus.FORBIDDEN: Forbidden,
    HTTPStatus.CONFLICT: Conflict,
    HTTPStatus.GONE: Gone,
    HTTPStatus.REQUEST_ENTITY_TOO_LARGE: TooLarge,
    HTTPStatus.UNPROCESSABLE_ENTITY: Invalid,
    HTTPStatus.TOO_MANY_REQUESTS: TooManyRequests,
    HTTPStatus.GATEWAY_TIMEOUT: ServerTimeout,
}
_DEFAULT_RETRY_AFTER_S: Final = 1.0
_ETCD_TOO_LARGE: Final = "etcdserver: request is too large"
_RBAC_DENIAL: Final = re.compile(r'\S+ ("[^"]*" )?is forbidden: User "[^"]*" cannot ')
"""Only the message separates RBAC from a quota or a policy. Match its start, because the rest can quote the object."""


def is_access_failure(error: BaseException) -> bool:
    """Return whether a request failed whatever its content, such as for an unreachable webhook or a missing permission."""
    if isinstance(error, Forbidden):
        return _RBAC_DENIAL.match(error.message) is not None
    return isinstance(error, RetryableError | ResourceNotServed | Unauthorized)


def from_response(status_code: int, body: bytes, retry_after: str | None = None) -> KubeError:
    """Convert an HTTP error response. `retry_after` is the Retry-After header."""
    try:
        status = parse_json(body)
    except ValueError:
        status = None
    if isinstance(status, dict) and status.get("kind") == "Status":
        return from_status(status, status_code, retry_after)
    text = body[: 4 * _MAX_MESSAGE_LENGTH].decode(errors="replace").strip()[:_MAX_MESSAGE_LENGTH]
    message = text or f"the server returned HTTP {status_code} with no message"
    return from_status({"message": message}, status_code, retry_after)


def from_status(status: Mapping[str, Any], status_code: int = 0, retry_after: str | None = None) -> KubeError:
    """Convert a Status object from a response body or a watch ERROR event."""
    body_code = status.get("code")
    code = status_code or (body_code if isinstance(body_code, int) else 0)
    reason = str(status.get("reason") or "")
    details = status.get("details")
    if not isinstance(details, dict):
        details = {}
    message = str(status.get("message") or reason or f"the server returned HTTP {code} with no message")
    error_class = _select_error_class(code, reason, details, message)
    wait_s = parse_retry_after(retry_after)
    if wait_s is None:
        wait_s = parse_retry_after(details.get("retryAfterSeconds"))
    if wait_s is None and error_class is TooManyRequests:
        wait_s = _DEFAULT_RETRY_AFTER_S
    return error_class(message, code=code, reason=reason, causes=_parse_causes(details), retry_after_s=wait_s)


def from_transport(error: aiohttp.ClientError | OSError, operation: str) -> Unavailable:
    """Convert a transport exception. `operation` is the request's method and URL."""
    if isinstance(error, TimeoutError):
        return Unavailable(f"{operation}: timed out")
    if isinstance(error, aiohttp.ClientHttpProxyError):
        return Unavailable(f"{operation}: the proxy answered {error.status} {error.message}")
    if isinstance(error, aiohttp.InvalidURL):
        return Unavailable(f"{operation}: invalid URL")
    if isinstance(error, aiohttp.ClientConnectorError | aiohttp.ClientConnectorCertificateError):
        return Unavailable(
            f"{operation}: cannot connect to {join_host_port(error.host, error.port)}: {_describe_connect_error(error)}"
        )
    return Unavailable(f"{operation}: {error or type(error).__name__}")


def _describe_connect_error(error: aiohttp.ClientConnectorError | aiohttp.ClientConnectorCertificateError) -> str:
    """Return the underlying cause, without the connection settings that aiohttp adds to its message."""
    if isinstance(error, aiohttp.ClientConnectorCertificateError):
        return str(error.certificate_error)
    cause = error.os_error
    if isinstance(error, aiohttp.ClientConnectorSSLError) and "WRONG_VERSION" in str(cause):
        return "the server does not use TLS"
    errno = cause.errno if type(cause).__module__ == "builtins" else None  # TLS and resolver codes are not errnos.
    return os.strerror(errno) if errno and errno > 0 else str(cause.strerror or cause)


def _select_error_class(code: int, reason: str, details: Mapping[str, Any], message: str) -> type[KubeError]:
    if code == HTTPStatus.NOT_FOUND:
        return NotFound if details.get("name") else ResourceNotServed
    if error_class := _BY_REASON.get(reason) or _BY_CODE.get(code):
        return error_class
    if _ETCD_TOO_LARGE in message:  # kube-apiserver reports this etcd error as a 500.
        return TooLarge
    return Unavailable if code >= HTTPStatus.INTERNAL_SERVER_ERROR else KubeError


def add_quoting_hint(message: str) -> str:
    """Add the fix to each error of server-side apply that is about a boolean or a number in a text field."""
    return _UNQUOTED_TEXT.sub(rf"\g<0>; {QUOTING_HINT}", message)


def _parse_causes(details: Mapping[str, Any]) -> tuple[StatusCause, ...]:
    causes = details.get("causes")
    return tuple(
        StatusCause(str(cause.get("field") or ""), str(cause.get("reason") or ""), str(cause.get("message") or ""))
        for cause in (causes if isinstance(causes, list) else ())
        if isinstance(cause, dict)
    )
