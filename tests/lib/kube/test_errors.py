from typing import Any

import orjson
import pytest

from lib.kube import errors
from lib.kube.errors import KubeError, StatusCause


def body(code: int, reason: str, message: str = "m", **details: Any) -> bytes:
    return orjson.dumps(
        {"kind": "Status", "status": "Failure", "code": code, "reason": reason, "message": message, "details": details}
    )


@pytest.mark.parametrize(
    ("code", "reason", "expected"),
    [
        (400, "BadRequest", errors.BadRequest),
        (401, "Unauthorized", errors.Unauthorized),
        (403, "Forbidden", errors.Forbidden),
        (405, "MethodNotAllowed", KubeError),
        (409, "AlreadyExists", errors.AlreadyExists),
        (409, "Conflict", errors.Conflict),
        (410, "Expired", errors.Gone),
        (410, "Gone", errors.Gone),
        (413, "RequestEntityTooLarge", errors.TooLarge),
        (415, "UnsupportedMediaType", KubeError),
        (422, "Invalid", errors.Invalid),
        (429, "TooManyRequests", errors.TooManyRequests),
        (500, "InternalError", errors.Unavailable),
        (500, "ServerTimeout", errors.ServerTimeout),
        (503, "ServiceUnavailable", errors.Unavailable),
        (504, "Timeout", errors.ServerTimeout),
    ],
)
def test_status_maps_to_the_error_class(code: int, reason: str, expected: type[KubeError]) -> None:
    error = errors.from_response(code, body(code, reason, "server message"))
    assert type(error) is expected
    assert (error.code, error.reason, error.message, str(error)) == (
        code,
        reason,
        "server message",
        "server message",
    )


def test_404_distinguishes_missing_object_from_unserved_resource() -> None:
    assert type(errors.from_response(404, body(404, "NotFound", name="www"))) is errors.NotFound
    assert type(errors.from_response(404, body(404, "NotFound"))) is errors.ResourceNotServed
    assert type(errors.from_response(404, b"404 page not found\n")) is errors.ResourceNotServed
    assert not issubclass(errors.ResourceNotServed, errors.NotFound)


def test_status_causes_are_preserved() -> None:
    cause = {"field": "spec.ttl", "reason": "FieldValueInvalid", "message": "must be positive"}
    error = errors.from_response(422, body(422, "Invalid", causes=[cause, {"field": "spec.name"}]))
    assert error.causes == (
        StatusCause("spec.ttl", "FieldValueInvalid", "must be positive"),
        StatusCause("spec.name", "", ""),
    )


@pytest.mark.parametrize(
    ("header", "details", "expected"),
    [("7", {}, 7.0), (None, {"retryAfterSeconds": 3}, 3.0), (None, {}, 1.0), ("soon", {}, 1.0), ("-1", {}, 1.0)],
)
def test_429_always_has_retry_after(header: str | None, details: dict[str, Any], expected: float) -> None:
    error = errors.from_response(429, body(429, "TooManyRequests", **details), header)
    assert error.retry_after_s == expected
    assert errors.from_response(429, b"", header).retry_after_s == (7.0 if header == "7" else 1.0)


def test_etcd_size_error_maps_to_too_large() -> None:
    error = errors.from_response(500, body(500, "", "rpc error: etcdserver: request is too large"))
    assert type(error) is errors.TooLarge


@pytest.mark.parametrize("text", [b"", b"<html>bad gateway</html>", b"[1]", b'"x"', b"\xff\xfe"])
def test_non_status_body_is_classified_by_http_code(text: bytes) -> None:
    error = errors.from_response(502, text)
    assert type(error) is errors.Unavailable
    assert error.message


def test_long_error_body_is_truncated() -> None:
    assert len(errors.from_response(500, b"x" * 100_000).message) == 300


def test_malformed_status_is_tolerated() -> None:
    broken = orjson.dumps({"kind": "Status", "code": "x", "details": [1], "message": 3})
    assert type(errors.from_response(409, broken)) is errors.Conflict


def test_only_transient_errors_are_retryable() -> None:
    retryable = {
        kind for kind in vars(errors).values() if isinstance(kind, type) and issubclass(kind, errors.RetryableError)
    }
    assert retryable == {errors.RetryableError, errors.TooManyRequests, errors.ServerTimeout, errors.Unavailable}
