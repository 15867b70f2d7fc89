"""Tests for the scope of the clouds' errors, and for the causes that their messages give."""

from typing import Any

import pytest
from botocore.exceptions import ClientError

from controllers.providers.cloudflare import errors as cloudflare
from controllers.providers.cloudflare.client import parse_api_errors
from controllers.providers.route53 import errors as route53
from controllers.providers.shared.lifecycle.errors import Scope

PRIVATE = "arn:aws:iam::123456789012:role/private"


def aws_error(code: str, text: str = "", status: int = 400) -> route53.Route53Error:
    response: Any = {"Error": {"Code": code, "Message": text}, "ResponseMetadata": {"HTTPStatusCode": status}}
    error = route53.classify_error(ClientError(response, "ChangeResourceRecordSets"))
    assert error is not None
    return error


@pytest.mark.parametrize(
    ("code", "status", "scope"),
    [
        ("AccessDenied", 403, Scope.RECORD),
        ("SomethingNew", 400, Scope.RECORD),
        ("PriorRequestNotComplete", 400, Scope.ZONE),
        ("InternalFailure", 500, Scope.ZONE),
        ("TooManyHostedZones", 400, Scope.OPERATION),
        ("Throttling", 400, Scope.ACCOUNT),
        ("ExpiredToken", 403, Scope.ACCOUNT),
    ],
)
def test_scope_of_route53_error(code: str, status: int, scope: Scope) -> None:
    assert aws_error(code, status=status).scope is scope


@pytest.mark.parametrize(
    ("status", "code", "is_write", "scope"),
    [
        (403, 9109, True, Scope.RECORD),
        (500, 10013, True, Scope.ZONE),
        (429, 1118, True, Scope.OPERATION),
        (429, 1118, False, Scope.ACCOUNT),
        (429, 971, True, Scope.ACCOUNT),
        (429, 0, True, Scope.ACCOUNT),
        (401, 1000, True, Scope.ACCOUNT),
    ],
)
def test_scope_of_cloudflare_error(status: int, code: int, is_write: bool, scope: Scope) -> None:
    details = [cloudflare.ApiErrorDetail(code, "detail")] if code else []
    assert cloudflare.classify_error(status, details, 0.0, authenticating=False, is_write=is_write).scope is scope


@pytest.mark.parametrize(
    ("code", "text", "cause"),
    [
        ("InvalidChangeBatch", "An alias to a.test., but that target was not found", "target does not exist"),
        ("InvalidChangeBatch", "The name does not lie within the target zone", "not in the hosted zone"),
        ("InvalidChangeBatch", "Cannot have more than 400 records", "more values"),
        ("InvalidInput", "Value '[]' must have length less than or equal to 400", "more values"),
        ("InvalidChangeBatch", "Invalid Resource Record: 'FATAL problem: CharacterStringTooLong with 'x''", "too long"),
        ("InvalidChangeBatch", "Duplicate Resource Record: 'that target was not found'", "values are the same"),
        ("InvalidChangeBatch", "It cannot be created as other RRSets exist with the same name and type.", "policy"),
        ("InvalidChangeBatch", "A non-weighted set exists with the same name and type.", "another routing policy"),
        ("InvalidChangeBatch", "It cannot be created as weighted sets must contain the same TTL.", "one TTL"),
        ("InvalidChangeBatch", "The request contains an invalid set of changes", "manager's log"),
        ("AccessDenied", "Not authorized", "conditions on record names, types"),
        ("SomethingNew", "Unknown", "SomethingNew"),
    ],
)
def test_route53_message_gives_the_cause_in_its_own_words(code: str, text: str, cause: str) -> None:
    message = aws_error(code, f"[{text} {PRIVATE}]").condition.message
    assert cause in message
    assert "123456789012" not in message


@pytest.mark.parametrize("code", ["InvalidChangeBatch", "InvalidInput", "HostedZoneNotEmpty", "SomethingNew"])
def test_route53_text_for_the_log_is_one_short_line_without_the_account(code: str) -> None:
    error = aws_error(code, f"Before\n{PRIVATE} of 123456789012 '{'x' * 32_000}' after.")
    assert error.aws_text.startswith("Before … of … 'xxx")
    assert error.aws_text.endswith("xxx' after.")
    assert len(error.aws_text) == route53.MAX_LOGGED_CHARS
    assert "Before" not in f"{error} {error.condition.message}"


def test_cloudflare_message_gives_the_sanitized_error_chain() -> None:
    chain = ["malformed", {"code": 9021, "message": f"TTL is too low\nfor {'a' * 32}."}]
    details = parse_api_errors({"errors": [{"code": 1004, "message": "Invalid", "error_chain": chain}]})
    message = cloudflare.classify_error(400, details, 0.0, authenticating=False).condition.message
    assert "code 1004: Invalid, caused by code 9021: TTL is too low for" in message
    assert "a" * 32 not in message
