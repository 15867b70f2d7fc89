"""API errors as meta/v1 Status objects, with kube-apiserver's codes and messages."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace

from dns_api.standalone.resource import JsonObject, Resource
from dns_api.standalone.schema.errors import FieldError, deduplicate
from dns_api.standalone.schema.errors import invalid as invalid_value

MAX_REPORTED = 100
"""The most errors, conflicts or warnings in a response. Each can be far longer than the input that causes it."""


class ApiError(Exception):
    """A failed API request. `status` is the response body and `code` is the HTTP status code."""

    retry_after_s: int | None = None
    warnings: tuple[str, ...] = ()
    """Warning headers to send with the error."""

    def __init__(self, code: int, reason: str, message: str, details: JsonObject | None = None) -> None:
        super().__init__(message)
        self.code = code
        self.reason = reason
        self.message = message
        self.details = details
        self.metadata: JsonObject = {}

    @property
    def status(self) -> JsonObject:
        status: JsonObject = {
            "kind": "Status",
            "apiVersion": "v1",
            "metadata": self.metadata,
            "status": "Failure",
            "message": self.message,
        }
        if self.reason:
            status["reason"] = self.reason
        if self.details is not None:
            status["details"] = self.details
        return status | {"code": self.code}


@contextmanager
def attach_warnings(warnings: list[str]) -> Iterator[None]:
    """Attach `warnings` to any ApiError raised in the block, since they often explain the error."""
    try:
        yield
    except ApiError as error:
        error.warnings = tuple(warnings)
        raise


def success_status(resource: Resource, name: str, uid: str) -> JsonObject:
    """Build the Status returned by a successful delete."""
    details = _build_details(resource, name) | {"uid": uid}
    return {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "details": details}


def not_found(resource: Resource, name: str) -> ApiError:
    return ApiError(404, "NotFound", f'{resource.group_resource} "{name}" not found', _build_details(resource, name))


def path_not_found() -> ApiError:
    return ApiError(404, "NotFound", "the server could not find the requested resource", {})


def already_exists(resource: Resource, name: str, *, terminating: bool = False) -> ApiError:
    prefix = "object is being deleted: " if terminating else ""
    message = f'{prefix}{resource.group_resource} "{name}" already exists'
    return ApiError(409, "AlreadyExists", message, _build_details(resource, name))


def conflict(resource: Resource, name: str, detail: str) -> ApiError:
    message = f'Operation cannot be fulfilled on {resource.group_resource} "{name}": {detail}'
    return ApiError(409, "Conflict", message, _build_details(resource, name))


def kind_conflict(resource: Resource, name: str, detail: str) -> ApiError:
    """Build a conflict error that names the kind instead of the resource, for failed delete preconditions."""
    kind = _format_group_kind(resource)
    details = {"name": name} | ({"group": resource.group} if resource.group else {}) | {"kind": resource.kind}
    return ApiError(409, "Conflict", f'Operation cannot be fulfilled on {kind} "{name}": {detail}', details)


def version_conflict(resource: Resource, name: str) -> ApiError:
    """Build the conflict error for a stale resourceVersion."""
    detail = "the object has been modified; please apply your changes to the latest version and try again"
    return conflict(resource, name, detail)


def bad_request(message: str) -> ApiError:
    return ApiError(400, "BadRequest", message)


def undecodable(resource: Resource, detail: str) -> ApiError:
    """Build the error for an object with unknown fields or values of the wrong type."""
    kind = resource.kind
    return bad_request(f'{kind} in version "{resource.version}" cannot be handled as a {kind}: {detail}')


def patch_failed(message: str) -> ApiError:
    """Build the error for a well-formed patch that does not apply to the document."""
    return ApiError(422, "Invalid", f"the server rejected our request due to an error in our request: {message}")


def unauthorized() -> ApiError:
    return ApiError(401, "Unauthorized", "Unauthorized")


def forbidden(resource: Resource, name: str, detail: str, causes: Sequence[JsonObject] = ()) -> ApiError:
    message = f'{resource.group_resource} "{name}" is forbidden: {detail}'
    details = _build_details(resource, name) | ({"causes": list(causes)} if causes else {})
    return ApiError(403, "Forbidden", message, details)


def invalid_object(resource: Resource, name: str, errors: Sequence[FieldError]) -> ApiError:
    """Build a 422 error with one cause per distinct field error."""
    omitted = len(errors) - MAX_REPORTED
    errors = deduplicate(errors[:MAX_REPORTED])
    messages = list(dict.fromkeys(error.message for error in errors))
    if omitted > 0:
        messages.append(f"and {omitted} more")
    text = messages[0] if len(messages) == 1 else f"[{', '.join(messages)}]"
    details = _build_details(replace(resource, plural=resource.kind), name)
    details |= {"causes": [error.cause for error in errors]}
    return ApiError(422, "Invalid", f'{_format_group_kind(resource)} "{name}" is invalid: {text}', details)


def version_missing(resource: Resource, name: str) -> ApiError:
    """Build the error for an update without a resourceVersion. Like kube-apiserver, it uses the plural name."""
    error = invalid_value("metadata.resourceVersion", 0, "must be specified for an update")
    return invalid_object(replace(resource, kind=resource.plural), name, [error])


def invalid_options(kind: str, *errors: FieldError) -> ApiError:
    """Build a 422 error for invalid request options, such as CreateOptions."""
    text = errors[0].message if len(errors) == 1 else f"[{', '.join(error.message for error in errors)}]"
    details = {"group": "meta.k8s.io", "kind": kind, "causes": [error.cause for error in errors]}
    return ApiError(422, "Invalid", f'{kind}.meta.k8s.io "" is invalid: {text}', details)


def method_not_allowed() -> ApiError:
    return ApiError(405, "MethodNotAllowed", "the server does not allow this method on the requested resource", {})


def unsupported_media_type(accepted: Sequence[str]) -> ApiError:
    message = f"the body of the request was in an unknown format - accepted media types include: {', '.join(accepted)}"
    return ApiError(415, "UnsupportedMediaType", message)


def not_acceptable(offered: Sequence[str]) -> ApiError:
    message = f"only the following media types are accepted: {', '.join(offered)}"
    return ApiError(406, "NotAcceptable", message)


def list_expired(next_token: str | None) -> ApiError:
    """Build the 410 error for a list at a compacted version. `next_token` resumes at the current version."""
    if next_token is None:
        return ApiError(410, "Expired", "The resourceVersion for the provided list is too old.")
    error = ApiError(
        410,
        "Expired",
        "The provided continue parameter is too old to display a consistent list result. You can start a new list "
        "without the continue parameter, or use the continue token in this response to retrieve the remainder of the "
        "results. Continuing with the provided token results in an inconsistent list - objects that were created, "
        "modified, or deleted between the time the first chunk was returned and now may show up in the list.",
    )
    error.metadata["continue"] = next_token
    return error


def watch_expired(requested: int, oldest: int) -> ApiError:
    return ApiError(410, "Expired", f"too old resource version: {requested} ({oldest})")


def version_too_large(requested: int, current: int) -> ApiError:
    """Build the 504 error for a resourceVersion in the future. Clients retry after one second."""
    causes = [{"reason": "ResourceVersionTooLarge", "message": "Too large resource version"}]
    message = f"Timeout: Too large resource version: {requested}, current: {current}"
    error = ApiError(504, "Timeout", message, {"causes": causes, "retryAfterSeconds": 1})
    error.retry_after_s = 1
    return error


def too_large(message: str) -> ApiError:
    return ApiError(413, "RequestEntityTooLarge", message, {})


def unavailable(message: str) -> ApiError:
    return ApiError(503, "ServiceUnavailable", message)


def internal_error(message: str) -> ApiError:
    return ApiError(500, "InternalError", f"Internal error occurred: {message}", {"causes": [{"message": message}]})


def _format_group_kind(resource: Resource) -> str:
    """Return `Kind.group`, or just `Kind` for the core group."""
    return f"{resource.kind}.{resource.group}" if resource.group else resource.kind


def _build_details(resource: Resource, name: str) -> JsonObject:
    details: JsonObject = {"name": name} if name else {}
    if resource.group:
        details["group"] = resource.group
    return details | {"kind": resource.plural}
