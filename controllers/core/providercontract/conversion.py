"""Conversion of payloads to the storage version, by CEL or by a ProviderConversionReview webhook.

A webhook must present a certificate for `<name>.<namespace>.svc` that chains to the Provider's CA bundle. Request
time and response size are limited. The client does not use redirects, cookies, proxies or retries.
"""

import asyncio
import base64
import binascii
import math
import ssl
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import lru_cache
from http import HTTPStatus
from types import TracebackType
from typing import Any, Final, NamedTuple

import aiohttp
import orjson
from aiohttp.abc import AbstractResolver
from yarl import URL

from controllers.api.group import API_VERSION
from controllers.api.provider import ConversionWebhook, ServiceReference
from controllers.core.celruntime.expression import CelFailure
from controllers.core.providercontract.compiler import ClaimKind
from controllers.core.providercontract.contract import Contract
from controllers.core.providercontract.field import format_errors
from controllers.core.providercontract.schema import SizeError, check_size
from lib.base import system
from lib.base.field import Field, FieldError, describe_value
from lib.base.tls import client_context


@dataclass(frozen=True, slots=True)
class Converted:
    """Converted payloads by name. Webhook output must still pass `validate_output`."""

    payloads: Mapping[str, Any]


_NO_PAYLOADS: Final = Converted({})
"""The result for most RecordSets. They share it, because the core controller caches the result of each."""


@dataclass(frozen=True, slots=True)
class ConversionFailed:
    """A permanent failure. The message is shown after "the conversion failed: "."""

    message: str


@dataclass(frozen=True, slots=True)
class ConversionUnavailable:
    """A retryable failure. `reachable` is true if the webhook itself reported it."""

    message: str
    reachable: bool = False


type ConversionOutcome = Converted | ConversionFailed | ConversionUnavailable


KIND: Final = "ProviderConversionReview"


class ConversionKey(NamedTuple):
    """The cache key of a conversion. `object_id` is a UID, so a recreated object never gets a stale result."""

    object_id: str
    generation: int
    provider_uid: str
    provider_generation: int


@dataclass(frozen=True, slots=True)
class ConversionRequest:
    """A request to a conversion webhook.

    Where applicable, `context` contains `zone` (namespace, name, domainName) and `recordSet` (namespace, name,
    recordName, type).
    """

    key: ConversionKey
    webhook: ConversionWebhook
    target: ClaimKind
    provider: str
    from_version: str
    to_version: str
    payload: Mapping[str, Any]
    context: Mapping[str, Mapping[str, str]]

    @property
    def service(self) -> ServiceReference:
        return self.webhook.client_config.service

    @property
    def input_key(self) -> tuple[str, int, str, str]:
        """A key that identifies the input and the versions, regardless of the Provider's generation."""
        return self.key.object_id, self.key.generation, self.from_version, self.to_version

    @property
    def description(self) -> str:
        return describe_conversion(self.webhook, self.payload, self.from_version, self.to_version)

    def encode_review(self, uid: str) -> bytes:
        """Return the request body. `uid` must be unique to this attempt."""
        request = {
            "uid": uid,
            "provider": {"name": self.provider},
            "target": self.target.kind,
            "fromVersion": self.from_version,
            "toVersion": self.to_version,
            "payload": self.payload,
            "context": self.context,
        }
        return orjson.dumps({"apiVersion": API_VERSION, "kind": KIND, "request": request})


def describe_conversion(webhook: ConversionWebhook, payloads: Iterable[str], from_version: str, to_version: str) -> str:
    """Describe a pending webhook conversion, as a phrase that follows "Waiting for"."""
    service = webhook.client_config.service
    description = " and ".join(f"spec.{name}" for name in payloads)
    return f"conversion webhook {service.namespace}/{service.name} to convert {description} from {from_version} to {to_version}"


_MAX_INTEGER: Final = 2**63


def plan_conversion(
    target: ClaimKind, payloads: Mapping[str, Any], served: Contract, storage: Contract
) -> Converted | ConversionFailed | ConversionWebhook:
    """Convert valid payloads from `served` to `storage`, or return the webhook that must convert them."""
    present = {name: payloads[name] for name in target.payloads if payloads.get(name) is not None}
    if not present:
        return _NO_PAYLOADS
    if served.version.name == storage.version.name:
        return Converted(present)
    if (expression := served.conversion(target)) is not None:
        result = expression.convert(present)
        if isinstance(result, CelFailure) and len(present) < len(target.payloads):
            # Expressions written for the Go implementation expect an absent payload to be an empty object.
            retried = expression.convert({name: present.get(name, {}) for name in target.payloads})
            if not isinstance(retried, CelFailure):
                result = {name: value for name, value in retried.items() if name in present or value != {}}
        if isinstance(result, CelFailure):
            return ConversionFailed(f"CEL evaluation error: {result.reason}")
        return validate_output(target, result, storage)
    if (webhook := served.webhook(target)) is not None:
        return webhook
    return ConversionFailed(f"{served.label} defines no conversion for {target.kind}")


def get_validated_result(
    request: ConversionRequest, conversion_results: Mapping[ConversionKey, ConversionOutcome], storage: Contract
) -> ConversionOutcome | None:
    """Return a request's result, validated against the storage version, or None while it is pending."""
    outcome = conversion_results.get(request.key)
    return validate_output(request.target, outcome.payloads, storage) if isinstance(outcome, Converted) else outcome


def validate_output(target: ClaimKind, output: Mapping[str, Any], storage: Contract) -> Converted | ConversionFailed:
    """Validate conversion output against the storage version. A null payload is treated as absent."""
    present = {name: payload for name, payload in output.items() if payload is not None}
    unexpected = [name for name in present if name not in target.payloads]
    if unexpected:
        return ConversionFailed(
            f"the output may contain only {' and '.join(target.payloads)}, got {unexpected[0][:64]!r}"
        )
    try:
        check_size(present)
    except SizeError as error:
        return ConversionFailed(f"the output is too large: {error}")
    if not _is_json(present):
        return ConversionFailed("the output cannot be represented as JSON")
    root = Field("", present)
    errors = [field_error for name in target.payloads for field_error in storage.validate_payload(target, name, root)]
    return (
        ConversionFailed(f"the output is invalid for {storage.label}: {format_errors(errors)}")
        if errors
        else Converted(present)
    )


def _is_json(value: object) -> bool:
    """Return whether a value is valid in a manifest. CEL can also produce bytes, durations and infinities."""
    match value:
        case None | bool() | str():
            return True
        case int():
            return -_MAX_INTEGER <= value < _MAX_INTEGER
        case float():
            return math.isfinite(value)
        case Mapping():
            return all(isinstance(key, str) and _is_json(item) for key, item in value.items())
        case list():
            return all(_is_json(item) for item in value)
        case _:
            return False


MAX_REASON_CHARS: Final = 64
MAX_MESSAGE_CHARS: Final = 512


def parse_response(body: bytes, uid: str) -> ConversionOutcome:
    """Parse the webhook's response to the request with this `uid`."""
    try:
        review = Field("", orjson.loads(body))
    except orjson.JSONDecodeError:
        return ConversionFailed("the response is not valid JSON")
    errors = [*_require_equal(review.child("apiVersion"), API_VERSION), *_require_equal(review.child("kind"), KIND)]
    errors += _require_equal(review.at("response.uid"), uid)
    result = review.at("response.result")
    status, retryable = result.child("status"), result.child("retryable")
    if not errors and status.value not in {"Success", "Failure"}:
        errors.append(status.error("Success or Failure"))
    if not errors and retryable.present and not isinstance(retryable.value, bool):
        errors.append(retryable.error("true or false"))
    payload = review.at("response.payload")
    if not errors and status.value == "Success" and not isinstance(payload.value, dict):
        errors.append(payload.error("an object when status is Success"))
    if errors:
        return ConversionFailed(f"invalid response: {errors[0]}")
    if isinstance(payload.value, dict) and status.value == "Success":
        return Converted(payload.value)
    message = _format_failure(result)
    return ConversionUnavailable(message, reachable=True) if retryable.value is True else ConversionFailed(message)


def _require_equal(field: Field, value: str) -> list[FieldError]:
    return [] if field.value == value else [field.error(describe_value(value))]


def _format_failure(result: Field) -> str:
    reason = _sanitize_line(result.child("reason").text, MAX_REASON_CHARS) or "Failure"
    message = _sanitize_line(result.child("message").text, MAX_MESSAGE_CHARS)
    return f"the webhook returned {reason}: {message}" if message else f"the webhook returned {reason}"


def _sanitize_line(text: str | None, max_chars: int) -> str:
    printable = "".join(item if item.isprintable() else " " for item in (text or "")[: 2 * max_chars])
    line = " ".join(printable.split())
    return line if len(line) <= max_chars else f"{line[:max_chars]}..."


MAX_RESPONSE_BYTES: Final = 256 * 1024
DNS_CACHE_S: Final = 10
_CHUNK_BYTES: Final = 16 * 1024
_HEADERS: Final = {"Content-Type": "application/json", "Accept": "application/json", "Accept-Encoding": "identity"}
_RETRYABLE_STATUSES: Final = frozenset({HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_MANY_REQUESTS})


class ConversionClient:
    """An HTTPS client for conversion webhooks. Use it as an async context manager.

    `resolver` overrides the system resolver for Service names.
    """

    def __init__(self, resolver: AbstractResolver | None = None) -> None:
        self._resolver = resolver
        self._session: aiohttp.ClientSession | None = None

    async def __aenter__(self) -> ConversionClient:
        connector = aiohttp.TCPConnector(resolver=self._resolver, limit=0, ttl_dns_cache=DNS_CACHE_S)
        self._session = aiohttp.ClientSession(
            connector=connector, cookie_jar=aiohttp.DummyCookieJar(), auto_decompress=False, headers=_HEADERS
        )
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if self._session is not None:
            await self._session.close()
            self._session = None

    async def convert(self, request: ConversionRequest) -> ConversionOutcome:
        """Send one request. Failures are returned, not raised."""
        service, timeout_s = request.service, request.webhook.timeout_seconds
        try:
            context = _ssl_context(request.webhook.client_config.ca_bundle)
        except ValueError, ssl.SSLError:
            return ConversionUnavailable("the webhook's caBundle contains no valid certificates")
        service_label = f"Service {service.namespace}/{service.name}"
        try:
            async with asyncio.timeout(timeout_s):
                return await self._post(request, context, service_label)
        except TimeoutError:
            return ConversionUnavailable(f"{service_label} did not respond within {timeout_s} s")
        except aiohttp.ClientSSLError as error:  # includes hostname mismatches
            return ConversionUnavailable(f"{service_label} failed TLS verification: {_describe_network_error(error)}")
        except (aiohttp.ClientError, OSError) as error:
            return ConversionUnavailable(f"{service_label} cannot be reached: {_describe_network_error(error)}")

    async def _post(self, request: ConversionRequest, context: ssl.SSLContext, service_label: str) -> ConversionOutcome:
        assert self._session is not None, "ConversionClient must be used with `async with`"
        uid = system.new_uid()
        async with self._session.post(
            webhook_url(request), data=request.encode_review(uid), ssl=context, allow_redirects=False
        ) as response:
            if response.status >= HTTPStatus.INTERNAL_SERVER_ERROR or response.status in _RETRYABLE_STATUSES:
                return ConversionUnavailable(f"{service_label} returned HTTP status {response.status}")
            if response.status != HTTPStatus.OK:
                return ConversionFailed(
                    f"{service_label} returned HTTP status {response.status}, expected {HTTPStatus.OK:d}"
                )
            body = await _read_limited(response)
            if body is None:
                return ConversionFailed(f"the response from {service_label} is larger than {MAX_RESPONSE_BYTES} bytes")
            return parse_response(body, uid)


def webhook_url(request: ConversionRequest) -> URL:
    service = request.service
    host = f"{service.name}.{service.namespace}.svc"
    return URL.build(scheme="https", host=host, port=service.port, path=service.path)


async def _read_limited(response: aiohttp.ClientResponse) -> bytes | None:
    """Read the body. Stop and return None once it exceeds MAX_RESPONSE_BYTES."""
    body = bytearray()
    async for chunk in response.content.iter_chunked(_CHUNK_BYTES):
        body += chunk
        if len(body) > MAX_RESPONSE_BYTES:
            response.close()
            return None
    return bytes(body)


@lru_cache(maxsize=64)
def _ssl_context(ca_bundle: str) -> ssl.SSLContext:
    """Return a context that trusts only this base64 PEM bundle. Raise ValueError or ssl.SSLError if it is invalid."""
    try:
        pem = base64.b64decode(ca_bundle, validate=True).decode("ascii")
    except (binascii.Error, UnicodeDecodeError) as error:
        raise ValueError("caBundle is not base64-encoded PEM") from error
    if not pem.strip():  # `ssl` would fall back to the system trust store
        raise ValueError("caBundle is empty")
    return client_context(cadata=pem)


def _describe_network_error(error: BaseException) -> str:
    """Summarize a connection error for a condition message."""
    if isinstance(error, aiohttp.ClientConnectorCertificateError):
        inner = error.certificate_error
        return getattr(inner, "verify_message", "") or type(inner).__name__
    if isinstance(error, aiohttp.ClientConnectorDNSError):
        return "DNS lookup failed"
    if isinstance(error, OSError) and error.strerror:
        return error.strerror
    return type(error).__name__
