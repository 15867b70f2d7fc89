"""The HTTP requests of the webhook protocol. Transport and format errors are translated here."""

import asyncio
import json
from collections.abc import Sequence
from http import HTTPStatus
from typing import Any, Final

import aiohttp
from pydantic import TypeAdapter, ValidationError

from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.rrset import Edit
from controllers.providers.webhook.codec import DomainFilter, WireRecordSet, encode_changes
from controllers.providers.webhook.config import NAME, WebhookEndpoint
from controllers.runtime.metrics import provider_call

MEDIA_TYPE: Final = "application/external.dns.webhook+json;version=1"
MAX_RESPONSE_BYTES: Final = 128 << 20

_FILTER: Final[TypeAdapter[DomainFilter | None]] = TypeAdapter(DomainFilter | None)
_RECORD_SETS: Final[TypeAdapter[list[WireRecordSet] | None]] = TypeAdapter(list[WireRecordSet] | None)
_FAILURES: Final = frozenset(
    {
        HTTPStatus.BAD_REQUEST,
        HTTPStatus.FORBIDDEN,
        HTTPStatus.CONFLICT,
        HTTPStatus.REQUEST_ENTITY_TOO_LARGE,
        HTTPStatus.UNPROCESSABLE_ENTITY,
        HTTPStatus.INTERNAL_SERVER_ERROR,
    }
)
"""The statuses that one record set can cause."""


class NoResponseError(ProviderError):
    """A request was sent, but the response is missing or does not say what became of it."""

    outcome_unknown = True


class RequestFailedError(ProviderError):
    """The webhook finished the request with an error. The protocol does not say why, or how much was applied."""

    outcome_unknown = True


class WebhookClient:
    """The requests to one endpoint. Methods raise ProviderError, whose messages name the endpoint but not its URL."""

    def __init__(self, session: aiohttp.ClientSession, endpoint: WebhookEndpoint) -> None:
        self._session = session
        self.endpoint = endpoint

    async def get_filter(self) -> DomainFilter:
        return await self._parse(_FILTER, await self._request("GET", "/")) or DomainFilter()

    async def list_records(self) -> list[WireRecordSet]:
        """Return the record sets of all of the webhook's zones."""
        return await self._parse(_RECORD_SETS, await self._request("GET", "/records")) or []

    async def adjust(self, desired: Sequence[WireRecordSet]) -> list[WireRecordSet]:
        """Return record sets as the webhook would list them. It may add and omit some."""
        body = await self._request("POST", "/adjustendpoints", [each.dump() for each in desired])
        return await self._parse(_RECORD_SETS, body) or []

    async def apply(self, edits: Sequence[Edit]) -> None:
        """Send changes. Success does not mean that they were applied."""
        await self._request("POST", "/records", encode_changes(edits, self.endpoint.txt_format))

    async def _request(self, method: str, path: str, payload: Any = None) -> bytes:
        subject = f"Webhook endpoint {self.endpoint.name}"
        with provider_call(NAME):
            try:
                status, body = await self._send(method, path, payload)
            except aiohttp.ClientConnectorError as error:
                raise ProviderError(f"{subject} is not reachable.") from error
            except (aiohttp.ClientError, OSError) as error:
                raise NoResponseError(f"{subject} did not respond to {method} {path} in full or in time.") from error
            if status in (HTTPStatus.OK, HTTPStatus.NO_CONTENT):
                return body
            failure = RequestFailedError if status in _FAILURES else NoResponseError
            raise failure(f"{subject} returned status {status} for {method} {path}. See the webhook's log.")

    async def _send(self, method: str, path: str, payload: Any) -> tuple[int, bytes]:
        request = self._session.request(
            method,
            self.endpoint.url.rstrip("/") + path,
            data=None if payload is None else json.dumps(payload).encode(),
            headers={"Accept": MEDIA_TYPE, "Content-Type": MEDIA_TYPE},
            timeout=aiohttp.ClientTimeout(total=self.endpoint.timeout_seconds),
            allow_redirects=False,
        )
        async with request as response:
            body = bytearray()
            async for chunk in response.content.iter_any():
                body += chunk
                if len(body) > MAX_RESPONSE_BYTES:
                    limit = f"{MAX_RESPONSE_BYTES >> 20} MiB"
                    raise NoResponseError(f"The response of webhook endpoint {self.endpoint.name} exceeds {limit}.")
            return response.status, bytes(body)

    async def _parse[T](self, adapter: TypeAdapter[T], body: bytes) -> T:
        try:
            return await asyncio.to_thread(adapter.validate_json, body)
        except ValidationError as error:
            raise ProviderError(f"Webhook endpoint {self.endpoint.name} sent a malformed response.") from error
