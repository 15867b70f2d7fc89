"""Tests for ConversionClient against a real HTTPS server."""

import asyncio
import gzip
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import pytest
from aiohttp import web

from controllers.api.provider import ConversionWebhook
from controllers.core.providercontract.compiler import ClaimKind
from controllers.core.providercontract.conversion import (
    MAX_RESPONSE_BYTES,
    ConversionClient,
    ConversionFailed,
    ConversionKey,
    ConversionOutcome,
    ConversionRequest,
    ConversionUnavailable,
    Converted,
)
from tests.controllers.core.providercontract.fake_webhook import (
    KIND,
    ConversionServer,
    LocalResolver,
    failure,
    hang,
    success,
    uid_of,
)
from tools.certificates import CertificateAuthority

pytestmark = pytest.mark.real_process  # The simulator skips TLS.

CONTEXT = {
    "zone": {"namespace": "team", "name": "example", "domainName": "example.com"},
    "recordSet": {"namespace": "app", "name": "www-a", "recordName": "www", "type": "A"},
}
type Answer = Callable[[str], Any]


@pytest.fixture
async def client() -> AsyncIterator[ConversionClient]:
    async with ConversionClient(LocalResolver()) as opened:
        yield opened


def make_request(declaration: dict[str, Any]) -> ConversionRequest:
    return ConversionRequest(
        key=ConversionKey("claim-uid", 1, "provider-uid", 1),
        webhook=ConversionWebhook.model_validate(declaration),
        target=ClaimKind.RECORD_SET,
        provider="edge.example.com",
        from_version="v1",
        to_version="v2",
        payload={"options": {"mode": "raw"}},
        context=CONTEXT,
    )


async def test_request_contains_versions_payload_and_context(
    client: ConversionClient, webhook: ConversionServer
) -> None:
    webhook.convert_payload = lambda request: {"options": {"raw": True}}

    outcome = await client.convert(make_request(webhook.declaration()))

    assert outcome == Converted({"options": {"raw": True}})
    (review,) = webhook.requests
    assert len(review["request"].pop("uid")) == 36
    assert review == {
        **KIND,
        "request": {
            "provider": {"name": "edge.example.com"},
            "target": "RecordSet",
            "fromVersion": "v1",
            "toVersion": "v2",
            "payload": {"options": {"mode": "raw"}},
            "context": CONTEXT,
        },
    }
    assert webhook.paths == ["POST /convert"]


async def test_each_attempt_has_a_unique_uid(client: ConversionClient, webhook: ConversionServer) -> None:
    for _ in range(2):
        await client.convert(make_request(webhook.declaration()))
    first, second = (review["request"]["uid"] for review in webhook.requests)
    assert first != second


async def test_request_uses_the_configured_path(client: ConversionClient, webhook: ConversionServer) -> None:
    await client.convert(make_request(webhook.declaration(service={"path": "/v1/convert"})))
    assert webhook.paths == ["POST /v1/convert"]


@pytest.mark.parametrize(
    ("answer", "expected", "expected_text"),
    [
        (lambda uid: success(uid, {}), Converted({}), ""),
        (lambda uid: success(uid, {"options": None}, retryable=True), Converted({"options": None}), ""),
        (lambda uid: success("another", {}), ConversionFailed, "response.uid"),
        (lambda uid: success(uid, None), ConversionFailed, "response.payload: found nothing"),
        (lambda uid: success(uid, ["a"]), ConversionFailed, "response.payload"),
        (
            lambda uid: {**success(uid, {}), "kind": "ConversionReview"},
            ConversionFailed,
            'kind: found "ConversionReview"',
        ),
        (lambda uid: {**success(uid, {}), "apiVersion": "v1"}, ConversionFailed, "apiVersion"),
        (lambda uid: success(uid, {}, status="Done"), ConversionFailed, "Success or Failure"),
        (lambda uid: success(uid, {}, retryable="no"), ConversionFailed, "response.result.retryable"),
        (lambda uid: {**KIND, "response": {"uid": uid}}, ConversionFailed, "response.result.status"),
        (lambda uid: {**KIND, "request": {"uid": uid}}, ConversionFailed, "response.uid"),
        (lambda uid: [], ConversionFailed, "apiVersion"),
        (lambda uid: failure(uid, retryable=False), ConversionFailed, "the webhook returned Unsupported: not this one"),
        (
            lambda uid: failure(uid, retryable=True),
            ConversionUnavailable,
            "the webhook returned Unsupported: not this one",
        ),
        (
            lambda uid: {**KIND, "response": {"uid": uid, "result": {"status": "Failure"}}},
            ConversionFailed,
            "returned Failure",
        ),
    ],
)
async def test_review_response_is_parsed_strictly(
    client: ConversionClient, webhook: ConversionServer, answer: Answer, expected: Any, expected_text: str
) -> None:
    async def handle(request: web.Request) -> web.StreamResponse:
        return web.json_response(answer(await uid_of(request)))

    webhook.handler = handle
    outcome = await client.convert(make_request(webhook.declaration()))
    check(outcome, expected, expected_text)
    if isinstance(outcome, ConversionUnavailable):
        assert outcome.reachable


@pytest.mark.parametrize(
    ("response", "expected", "expected_text"),
    [
        (lambda: web.Response(body=b"{"), ConversionFailed, "not valid JSON"),
        (lambda: web.Response(body=b""), ConversionFailed, "not valid JSON"),
        (lambda: web.Response(body=b'{"a":' * 10_000), ConversionFailed, "not valid JSON"),
        (lambda: web.Response(body=b"\xff\xfe"), ConversionFailed, "not valid JSON"),
        (
            lambda: web.Response(body=gzip.compress(b"{}"), headers={"Content-Encoding": "gzip"}),
            ConversionFailed,
            "not valid JSON",
        ),
        (
            lambda: web.Response(body=b" " * (MAX_RESPONSE_BYTES + 1)),
            ConversionFailed,
            f"larger than {MAX_RESPONSE_BYTES}",
        ),
        (lambda: web.Response(status=404), ConversionFailed, "HTTP status 404"),
        (lambda: web.Response(status=204), ConversionFailed, "HTTP status 204"),
        (lambda: web.Response(status=302, headers={"Location": "/elsewhere"}), ConversionFailed, "HTTP status 302"),
        (lambda: web.Response(status=429), ConversionUnavailable, "HTTP status 429"),
        (lambda: web.Response(status=500), ConversionUnavailable, "HTTP status 500"),
        (lambda: web.Response(status=503, body=b"secret"), ConversionUnavailable, "HTTP status 503"),
    ],
)
async def test_http_and_body_errors_are_classified_as_permanent_or_retryable(
    client: ConversionClient,
    webhook: ConversionServer,
    response: Callable[[], web.Response],
    expected: type[ConversionOutcome],
    expected_text: str,
) -> None:
    async def handle(request: web.Request) -> web.StreamResponse:
        return response()

    webhook.handler = handle
    outcome = await client.convert(make_request(webhook.declaration()))
    check(outcome, expected, expected_text)
    assert "secret" not in str(outcome)
    assert webhook.paths == ["POST /convert"]


async def test_timeout_is_retryable(client: ConversionClient, webhook: ConversionServer) -> None:
    webhook.handler = hang
    outcome = await client.convert(make_request(webhook.declaration(timeoutSeconds=1)))
    check(outcome, ConversionUnavailable, "Service dns-system/convert did not respond within 1 s")


async def test_slowly_streamed_response_times_out(client: ConversionClient, webhook: ConversionServer) -> None:
    async def drip(request: web.Request) -> web.StreamResponse:
        response = web.StreamResponse()
        await response.prepare(request)
        for _ in range(1000):
            await response.write(b" ")
            await asyncio.sleep(0.1)
        return response

    webhook.handler = drip
    outcome = await client.convert(make_request(webhook.declaration(timeoutSeconds=1)))
    check(outcome, ConversionUnavailable, "did not respond within 1 s")


async def test_truncated_response_is_retryable(client: ConversionClient, webhook: ConversionServer) -> None:
    async def cut(request: web.Request) -> web.StreamResponse:
        response = web.StreamResponse(headers={"Content-Length": "1000"})
        await response.prepare(request)
        await response.write(b"{")
        assert request.transport is not None
        request.transport.abort()
        return response

    webhook.handler = cut
    check(await client.convert(make_request(webhook.declaration())), ConversionUnavailable, "cannot be reached")


async def test_connection_refused_is_retryable(client: ConversionClient, webhook: ConversionServer) -> None:
    declaration = webhook.declaration()
    await webhook.__aexit__(None, None, None)
    check(await client.convert(make_request(declaration)), ConversionUnavailable, "cannot be reached")


async def test_dns_lookup_failure_is_retryable(client: ConversionClient, webhook: ConversionServer) -> None:
    declaration = webhook.declaration(service={"name": "elsewhere"})
    outcome = await client.convert(make_request(declaration))
    check(outcome, ConversionUnavailable, "Service dns-system/elsewhere cannot be reached: DNS lookup failed")


async def test_certificate_from_another_ca_is_rejected(client: ConversionClient, webhook: ConversionServer) -> None:
    webhook.authority = CertificateAuthority()
    check(await client.convert(make_request(webhook.declaration())), ConversionUnavailable, "failed TLS verification")
    assert webhook.paths == []


async def test_certificate_for_another_hostname_is_rejected(
    client: ConversionClient, authority: CertificateAuthority, tmp_path: Path
) -> None:
    async with ConversionServer(authority, tmp_path, host="other.dns-system.svc") as webhook:
        check(
            await client.convert(make_request(webhook.declaration())), ConversionUnavailable, "failed TLS verification"
        )
        assert webhook.paths == []


async def test_server_without_tls_is_reported_unavailable(client: ConversionClient, webhook: ConversionServer) -> None:
    async def reply_without_tls(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
        await reader.read()
        writer.close()

    async with await asyncio.start_server(reply_without_tls, "127.0.0.1", 0) as plain:
        port = plain.sockets[0].getsockname()[1]
        outcome = await client.convert(make_request(webhook.declaration(service={"port": port})))
    check(outcome, ConversionUnavailable, "failed TLS verification")


@pytest.mark.parametrize("bundle", ["", "%", "aGVsbG8=", "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCg=="])
async def test_invalid_ca_bundle_is_reported_unavailable(
    client: ConversionClient, webhook: ConversionServer, bundle: str
) -> None:
    declaration = webhook.declaration()
    declaration["clientConfig"]["caBundle"] = bundle
    check(await client.convert(make_request(declaration)), ConversionUnavailable, "caBundle")


async def test_webhook_message_is_sanitized_and_truncated(client: ConversionClient, webhook: ConversionServer) -> None:
    async def handle(request: web.Request) -> web.StreamResponse:
        uid = await uid_of(request)
        return web.json_response(failure(uid, retryable=False, reason="x" * 500, message="a\n\x1b[31mb\t" + "y" * 9999))

    webhook.handler = handle
    outcome = await client.convert(make_request(webhook.declaration()))
    assert isinstance(outcome, ConversionFailed)
    assert outcome.message.isprintable()
    assert len(outcome.message) < 700
    assert "a [31mb y" in outcome.message


async def test_client_supports_concurrent_requests(client: ConversionClient, webhook: ConversionServer) -> None:
    outcomes = await asyncio.gather(*(client.convert(make_request(webhook.declaration())) for _ in range(50)))
    assert all(isinstance(each, Converted) for each in outcomes)


def check(outcome: ConversionOutcome, expected: Any, expected_text: str) -> None:
    if isinstance(expected, type):
        assert isinstance(outcome, expected), outcome
        assert expected_text in getattr(outcome, "message", "")
    else:
        assert outcome == expected
