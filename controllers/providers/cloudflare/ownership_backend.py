"""Storage of ownership TXT records in a Cloudflare zone.

Each TXT value is a separate Cloudflare record, so writing one never affects another. Writes are not retried.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from typing import Final

from controllers.providers.cloudflare.client import CloudflareClient
from controllers.providers.cloudflare.codec import AUTO_TTL, ApiChange, CloudflareRecord, quote_txt
from controllers.providers.cloudflare.config import DEFAULT_RATE_LIMIT, ApiEndpoint
from controllers.providers.cloudflare.errors import AlreadyExistsError, CloudflareError, NotFoundError, ThrottledError
from controllers.providers.cloudflare.errors import UnavailableError as ApiUnavailableError
from controllers.providers.cloudflare.importer import convert_records
from controllers.providers.shared.source_zone import SourceZone
from kube.ratelimit import RateLimiter
from ownership.backends.protocol import TxtRecord
from ownership.errors import BackendError, OutcomeUnknownError, RejectedError, UnavailableError
from ownership.naming import OwnerID, is_marker_name, state_hash
from zonemodel.name import Fqdn
from zonemodel.records import RecordType

MAX_TXT_VALUE_BYTES: Final = 2000


class CloudflareBackend:
    """The Cloudflare implementation of the ownership `Backend` protocol."""

    enumerates: Final = True
    txt_value_bytes: Final = MAX_TXT_VALUE_BYTES

    def __init__(self, client: CloudflareClient, zone_id: str, zone: Fqdn) -> None:
        self._client = client
        self._zone_id = zone_id
        self._listed: tuple[TxtRecord, ...] | None = None
        self.zone = zone

    async def list_all_records(self) -> tuple[CloudflareRecord, ...]:
        with _translate_errors():
            return (await self._client.list_records(self._zone_id)).records

    async def read_zone(self) -> SourceZone:
        return convert_records(self.zone, await self.list_all_records(), self._zone_id)

    async def list_states(self, owners: Collection[OwnerID]) -> Sequence[TxtRecord]:
        """List the zone again and return the TXT records of all ownership manifests."""
        self._listed = None
        return [text for text in await self._list_txt() if state_hash(text.name, self.zone) is not None]

    async def list_markers(self) -> Sequence[TxtRecord]:
        return [text for text in await self._list_txt() if is_marker_name(text.name, self.zone)]

    async def read_txt(self, name: Fqdn) -> Sequence[bytes]:
        if self._listed is not None:
            return [text.value for text in self._listed if text.name == name]
        return [text.value for text in _extract_txt(await self._get_txt_records(name))]

    async def add_txt(self, name: Fqdn, value: bytes, seen: Collection[bytes]) -> None:
        self._listed = None
        body = {"type": "TXT", "name": name, "content": quote_txt(value.decode()), "ttl": AUTO_TTL}
        with _translate_errors(OutcomeUnknownError), suppress(AlreadyExistsError):
            await self._client.submit_batch(self._zone_id, ApiChange(posts=(body,)))

    async def delete_txt(self, name: Fqdn, value: bytes) -> None:
        record_ids = tuple(
            each.id for each in await self._get_txt_records(name) if each.values and each.values[0] == value
        )
        self._listed = None
        if not record_ids:
            return
        with _translate_errors(OutcomeUnknownError), suppress(NotFoundError):
            await self._client.submit_batch(self._zone_id, ApiChange(deletes=record_ids))

    async def _get_txt_records(self, name: Fqdn) -> Iterable[CloudflareRecord]:
        with _translate_errors():
            return (await self._client.list_txt_records(self._zone_id, name)).records

    async def _list_txt(self) -> tuple[TxtRecord, ...]:
        if self._listed is None:
            self._listed = tuple(_extract_txt(await self.list_all_records()))
        return self._listed


def _extract_txt(records: Iterable[CloudflareRecord]) -> Iterator[TxtRecord]:
    for record in records:
        if record.type == RecordType.TXT and record.values:
            yield TxtRecord(Fqdn(record.name), record.values[0])


@contextmanager
def _translate_errors(on_outage: type[BackendError] = UnavailableError) -> Iterator[None]:
    """Translate Cloudflare errors into ownership backend errors."""
    try:
        yield
    except ThrottledError as error:
        raise UnavailableError(error.message) from error
    except ApiUnavailableError as error:
        raise on_outage(error.message) from error
    except CloudflareError as error:
        raise RejectedError(error.message) from error


@asynccontextmanager
async def open_cloudflare_backend(zone_id: str, token: str, url: str | None) -> AsyncIterator[CloudflareBackend]:
    """Open a backend for the CLI, which runs without a cluster. `url` overrides the API base URL.

    Raises UnavailableError or RejectedError if the zone cannot be read.
    """
    client = CloudflareClient(token, ApiEndpoint(url), RateLimiter(DEFAULT_RATE_LIMIT))
    try:
        with _translate_errors():
            zone = await client.get_zone(zone_id)
        yield CloudflareBackend(client, zone.id, Fqdn(zone.name))
    finally:
        await client.close()
