"""What became of a conversion, as a value.

`ConversionRequest`: one question to a conversion webhook, and its form on the wire (ProviderConversionReview).

What a payload is in the storage version: what has to be done for it, and whether what came of it may stand there.

Pure. A claim without payloads has none in any version, so nothing is converted for it. Never asks a webhook.

The answer of a conversion webhook, from octets to an outcome.

An answer that is none (another kind, another uid, not the fields that it must have) is a failure, never a guess. Nothing of a
body reaches a message but the reason and the message that the webhook wrote for people, both cut to size.

`ConversionClient`: asks a conversion webhook one question over HTTPS.

Owns sessions, trust and bounds: the server must prove the name `<name>.<namespace>.svc` under the Provider's own CA bundle, the whole
exchange ends within the Provider's timeout, and an answer past ANSWER_LIMIT_BYTES is refused unread. Follows no redirect, keeps no
cookie, uses no proxy. Never retries.
"""

from __future__ import annotations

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
from uuid import uuid4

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
from kube.tls import client_context
from zonemodel.field import Field, FieldError, describe_value


@dataclass(frozen=True, slots=True)
class Converted:
    """Payloads by name; what a webhook gave is unchecked until `judge_output` has looked at it."""

    payloads: Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class ConversionFailed:
    """No retry of the same question helps; the message completes "the conversion failed: "."""

    message: str


@dataclass(frozen=True, slots=True)
class ConversionUnavailable:
    """The same question may be answered later; `reached` is true when the webhook itself said so."""

    message: str
    reachable: bool = False


ConversionOutcome = Converted | ConversionFailed | ConversionUnavailable


KIND: Final = "ProviderConversionReview"


class ConversionKey(NamedTuple):
    """Identity of a question: two with the same key have the same answer.

    `subject` is unique to the object that holds the payload (its uid), so that a recreated object never gets its predecessor's
    answer.
    """

    object_id: str
    generation: int
    provider_uid: str
    provider_generation: int


@dataclass(frozen=True, slots=True)
class ConversionRequest:
    """What is to be converted, by whom, and what the payload belongs to.

    `context` has `zone` (namespace, name, domainName) and `recordSet` (namespace, name, recordName, type) as far as they exist.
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
        """What is converted to what, whichever state of the Provider says how."""
        return self.key.object_id, self.key.generation, self.from_version, self.to_version

    @property
    def description(self) -> str:
        """Who has to answer what, as a phrase for people."""
        return describe_conversion(self.webhook, self.payload, self.from_version, self.to_version)

    def encode_review(self, uid: str) -> bytes:
        """Return the body of the request; `uid` names this one attempt."""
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
    """Return who has to convert which payloads, as a phrase for people."""
    service = webhook.client_config.service
    description = " and ".join(f"spec.{name}" for name in payloads)
    return f"the conversion webhook, Service {service.namespace}/{service.name}, to give {description} of {from_version} in {to_version}"


_MAX_INTEGER: Final = 2**63


def plan_conversion(
    target: ClaimKind, payloads: Mapping[str, Any], served: Contract, storage: Contract
) -> Converted | ConversionFailed | ConversionWebhook:
    """Return payloads that satisfy `served` in the version `storage`, or why there are none, or the webhook to be asked."""
    present = {name: payloads[name] for name in target.payloads if payloads.get(name) is not None}
    if served.version.name == storage.version.name or not present:
        return Converted(present)
    if (expression := served.conversion(target)) is not None:
        result = expression.convert(present)
        if isinstance(result, CelFailure):
            return ConversionFailed(f"its expression fails: {result.reason}")
        return validate_output(target, result, storage)
    if (webhook := served.webhook(target)) is not None:
        return webhook
    return ConversionFailed(f"{served.label} does not say how a {target.kind} is converted")


def get_validated_result(
    request: ConversionRequest, conversion_results: Mapping[ConversionKey, ConversionOutcome], storage: Contract
) -> ConversionOutcome | None:
    """Return the answer to a question, looked at by the storage version; None while there is none."""
    outcome = conversion_results.get(request.key)
    return validate_output(request.target, outcome.payloads, storage) if isinstance(outcome, Converted) else outcome


def validate_output(target: ClaimKind, output: Mapping[str, Any], storage: Contract) -> Converted | ConversionFailed:
    """Return what a conversion gave, unless it may not stand in the storage version; a null is an absent payload."""
    present = {name: payload for name, payload in output.items() if payload is not None}
    unexpected = [name for name in present if name not in target.payloads]
    if unexpected:
        return ConversionFailed(f"it gave {unexpected[0][:64]!r} beside {' and '.join(target.payloads)}")
    try:
        check_size(present)
    except SizeError as error:
        return ConversionFailed(f"what it gave is too large: {error}")
    if not _is_json(present):
        return ConversionFailed("it gave a value that has no form in JSON")
    root = Field("", present)
    errors = [field_error for name in target.payloads for field_error in storage.validate_payload(target, name, root)]
    return (
        ConversionFailed(f"{storage.label} refuses what it gave: {format_errors(errors)}")
        if errors
        else Converted(present)
    )


def _is_json(value: object) -> bool:
    """Say whether a value stands in a manifest as it is: expressions also know octets, durations and numbers beyond all bounds."""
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
    """Return the outcome that a body states; `uid` is that of the request."""
    try:
        review = Field("", orjson.loads(body))
    except orjson.JSONDecodeError:
        return ConversionFailed("the answer is no JSON")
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
        errors.append(payload.error("an object, since status is Success"))
    if errors:
        return ConversionFailed(f"the answer is not what it must be: {errors[0]}")
    if isinstance(payload.value, dict) and status.value == "Success":
        return Converted(payload.value)
    message = _format_failure(result)
    return ConversionUnavailable(message, reachable=True) if retryable.value is True else ConversionFailed(message)


def _require_equal(field: Field, value: str) -> list[FieldError]:
    return [] if field.value == value else [field.error(describe_value(value))]


def _format_failure(result: Field) -> str:
    """Return what the webhook tells people, in one line."""
    reason = _sanitize_line(result.child("reason").text, MAX_REASON_CHARS) or "Failure"
    message = _sanitize_line(result.child("message").text, MAX_MESSAGE_CHARS)
    return f"the webhook says {reason}: {message}" if message else f"the webhook says {reason}"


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
    """Asks webhooks; use it as an asynchronous context, in one event loop.

    `resolver` turns the name of a Service into addresses; without one the system's resolver does.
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
        """Ask once; every way in which that can end is an outcome."""
        service, timeout_s = request.service, request.webhook.timeout_seconds
        try:
            context = _ssl_context(request.webhook.client_config.ca_bundle)
        except (ValueError, ssl.SSLError):
            return ConversionUnavailable("the caBundle of the webhook holds no certificates that can be read")
        service_label = f"Service {service.namespace}/{service.name}"
        try:
            async with asyncio.timeout(timeout_s):
                return await self._post(request, context, service_label)
        except TimeoutError:
            return ConversionUnavailable(f"{service_label} did not answer within {timeout_s} s")
        except aiohttp.ClientSSLError as error:  # a certificate that does not prove the name stands below it too
            return ConversionUnavailable(f"{service_label} cannot be trusted: {_describe_network_error(error)}")
        except (aiohttp.ClientError, OSError) as error:
            return ConversionUnavailable(f"{service_label} cannot be reached: {_describe_network_error(error)}")

    async def _post(self, request: ConversionRequest, context: ssl.SSLContext, service_label: str) -> ConversionOutcome:
        assert self._session is not None, "used outside of its context"
        uid = str(uuid4())
        async with self._session.post(
            webhook_url(request), data=request.encode_review(uid), ssl=context, allow_redirects=False
        ) as response:
            if response.status >= HTTPStatus.INTERNAL_SERVER_ERROR or response.status in _RETRYABLE_STATUSES:
                return ConversionUnavailable(f"{service_label} answered with HTTP status {response.status}")
            if response.status != HTTPStatus.OK:
                return ConversionFailed(
                    f"{service_label} answered with HTTP status {response.status}, allowed is {HTTPStatus.OK:d}"
                )
            body = await _read_limited(response)
            if body is None:
                return ConversionFailed(f"the answer of {service_label} is larger than {MAX_RESPONSE_BYTES} octets")
            return parse_response(body, uid)


def webhook_url(request: ConversionRequest) -> URL:
    """Return where a request goes."""
    service = request.service
    host = f"{service.name}.{service.namespace}.svc"
    return URL.build(scheme="https", host=host, port=service.port, path=service.path)


async def _read_limited(response: aiohttp.ClientResponse) -> bytes | None:
    """Return the body, or None for one past the limit, whose rest is not read."""
    body = bytearray()
    async for chunk in response.content.iter_chunked(_CHUNK_BYTES):
        body += chunk
        if len(body) > MAX_RESPONSE_BYTES:
            response.close()
            return None
    return bytes(body)


@lru_cache(maxsize=64)
def _ssl_context(ca_bundle: str) -> ssl.SSLContext:
    """Trust in a bundle (PEM, base64) and in nothing else. Raises ValueError or ssl.SSLError."""
    try:
        pem = base64.b64decode(ca_bundle, validate=True).decode("ascii")
    except (binascii.Error, UnicodeDecodeError) as error:
        raise ValueError("no PEM in base64") from error
    if not pem.strip():  # with nothing to trust, the standard library would trust the whole system
        raise ValueError("an empty bundle")
    return client_context(cadata=pem)


def _describe_network_error(error: BaseException) -> str:
    """Return what the network says, in few words and without addresses of any depth below it."""
    if isinstance(error, aiohttp.ClientConnectorCertificateError):
        inner = error.certificate_error
        return getattr(inner, "verify_message", "") or type(inner).__name__
    if isinstance(error, aiohttp.ClientConnectorDNSError):
        return "its name cannot be resolved"
    if isinstance(error, OSError) and error.strerror:
        return error.strerror
    return type(error).__name__
