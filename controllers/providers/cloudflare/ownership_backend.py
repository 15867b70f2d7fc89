"""A zone at Cloudflare as ownership needs it: TXT values added and deleted one at a time.

Owns the translation into requests, and of their failures into ownership's. Values are records of their own here, so that adding one never
touches another; one is deleted by its identifier after it was read. Never decides anything and never retries a write.

The way to a zone's ownership at Cloudflare for a person at a terminal: with a token from the environment, and no cluster.

Owns the making and the closing. What is read and written goes the way of the controllers.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from typing import Final

from controllers.providers.cloudflare.client import CloudflareClient
from controllers.providers.cloudflare.codec import AUTO_TTL, Change, CloudflareRecord, quote_txt
from controllers.providers.cloudflare.config import DEFAULT_RATE_LIMIT, ApiEndpoint
from controllers.providers.cloudflare.errors import AlreadyExistsError, CloudflareError, NotFoundError, ThrottledError
from controllers.providers.cloudflare.errors import UnavailableError as NoAnswerError
from kube.ratelimit import RateLimiter
from ownership.backends.protocol import TxtRecord
from ownership.errors import BackendError, OutcomeUnknownError, RejectedError, UnavailableError
from ownership.naming import OwnerID, is_marker_name, state_hash
from zonemodel.name import Fqdn
from zonemodel.records import RecordType

MAX_TXT_VALUE_BYTES: Final = 2000


class CloudflareBackend:
    """One zone of an account, as `ownership.backends.protocol.Backend` describes it."""

    enumerates: Final = True
    txt_value_bytes: Final = MAX_TXT_VALUE_BYTES

    def __init__(self, client: CloudflareClient, zone_id: str, zone: Fqdn) -> None:
        self._client = client
        self._zone_id = zone_id
        self._listed: tuple[TxtRecord, ...] | None = None
        self.zone = zone

    async def list_states(self, owners: Collection[OwnerID]) -> Sequence[TxtRecord]:
        """Return the values at every name of manifests, from a listing made now."""
        self._listed = None
        return [text for text in await self._list_txt() if state_hash(text.name, self.zone) is not None]

    async def list_markers(self) -> Sequence[TxtRecord]:
        """Return the values at every name of markers."""
        return [text for text in await self._list_txt() if is_marker_name(text.name, self.zone)]

    async def read_txt(self, name: Fqdn) -> Sequence[bytes]:
        """Return the values of a name."""
        if self._listed is not None:
            return [text.value for text in self._listed if text.name == name]
        return [text.value for text in _extract_txt(await self._get_txt_records(name))]

    async def add_txt(self, name: Fqdn, value: bytes, seen: Collection[bytes]) -> None:
        """Add a value beside those that are there."""
        self._listed = None
        body = {"type": "TXT", "name": name, "content": quote_txt(value.decode()), "ttl": AUTO_TTL}
        with _translate_write_errors():
            try:
                await self._client.submit_batch(self._zone_id, Change(posts=(body,)))
            except AlreadyExistsError:
                return

    async def delete_txt(self, name: Fqdn, value: bytes) -> None:
        """Delete the record that holds this value."""
        record_ids = tuple(
            each.id for each in await self._get_txt_records(name) if each.values and each.values[0] == value
        )
        self._listed = None
        if not record_ids:
            return
        with _translate_write_errors():
            try:
                await self._client.submit_batch(self._zone_id, Change(deletes=record_ids))
            except NotFoundError:
                return

    async def _get_txt_records(self, name: Fqdn) -> Iterable[CloudflareRecord]:
        with translate_read_errors():
            return (await self._client.list_txt_records(self._zone_id, name)).records

    async def _list_txt(self) -> tuple[TxtRecord, ...]:
        if self._listed is None:
            with translate_read_errors():
                listing = await self._client.list_records(self._zone_id)
            self._listed = tuple(_extract_txt(listing.records))
        return self._listed


def _extract_txt(records: Iterable[CloudflareRecord]) -> Iterator[TxtRecord]:
    for record in records:
        if record.type == RecordType.TXT and record.values:
            yield TxtRecord(Fqdn(record.name), record.values[0])


@contextmanager
def translate_read_errors() -> Iterator[None]:
    """Have a read that failed be one: nothing is known, nothing was written."""
    try:
        yield
    except CloudflareError as error:
        raise _to_backend_error(error, UnavailableError) from error


@contextmanager
def _translate_write_errors() -> Iterator[None]:
    try:
        yield
    except CloudflareError as error:
        raise _to_backend_error(error, OutcomeUnknownError) from error


def _to_backend_error(error: CloudflareError, unavailable_type: type[BackendError]) -> BackendError:
    if isinstance(error, ThrottledError):
        return UnavailableError(error.message)
    if isinstance(error, NoAnswerError):
        return unavailable_type(error.message)
    return RejectedError(error.message)


@asynccontextmanager
async def open_cloudflare_backend(zone_id: str, token: str, url: str | None) -> AsyncIterator[CloudflareBackend]:
    """Have a zone as a backend; `url` is the API's where it is not Cloudflare's own.

    Raises UnavailableError and RefusedError when it cannot be looked at.
    """
    client = CloudflareClient(token, ApiEndpoint(url), RateLimiter(DEFAULT_RATE_LIMIT))
    try:
        with translate_read_errors():
            zone = await client.get_zone(zone_id)
        yield CloudflareBackend(client, zone.id, Fqdn(zone.name))
    finally:
        await client.close()
