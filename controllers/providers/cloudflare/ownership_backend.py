"""Storage of ownership TXT records in a Cloudflare zone.

Each TXT value is a separate Cloudflare record, so writing one never affects another. Writes are not retried.
"""

from collections.abc import AsyncIterator, Collection, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from typing import Final

from controllers.providers.cloudflare.client import CloudflareClient
from controllers.providers.cloudflare.codec import AUTO_TTL, ApiChange, CloudflareRecord, RecordFields, quote_txt
from controllers.providers.cloudflare.config import DEFAULT_RATE_LIMIT, ApiEndpoint
from controllers.providers.cloudflare.errors import (
    QUOTA_CODE,
    AlreadyExistsError,
    CloudflareError,
    NotFoundError,
    ThrottledError,
)
from controllers.providers.cloudflare.errors import UnavailableError as ApiUnavailableError
from controllers.providers.cloudflare.live_zone import convert_records
from controllers.providers.shared.source_zone import SourceZone
from lib.base.ratelimit import RateLimiter
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType
from ownership.backends.protocol import TxtEdit, TxtRecord
from ownership.errors import (
    BackendError,
    ConflictError,
    OutcomeUnknownError,
    QuotaError,
    RejectedError,
    UnavailableError,
)
from ownership.naming import COMMON_PREFIX, OwnerID, is_marker_name, state_hash

MAX_TXT_VALUE_BYTES: Final = 2000


class CloudflareBackend:
    """The Cloudflare implementation of the ownership `Backend` protocol.

    One request returns all ownership records, and answers the reads of pages and markers until the next write.
    """

    enumerates: Final = True
    txt_value_bytes: Final = MAX_TXT_VALUE_BYTES

    def __init__(self, client: CloudflareClient, zone_id: str, zone: Fqdn) -> None:
        self._client = client
        self._zone_id = zone_id
        self._listed: Sequence[CloudflareRecord] | None = None
        self.zone = zone

    async def list_all_records(self) -> tuple[CloudflareRecord, ...]:
        with translate_errors():
            return (await self._client.list_records(self._zone_id)).records

    async def read_zone(self) -> SourceZone:
        return convert_records(self.zone, await self.list_all_records(), self._zone_id)

    async def list_states(self, owners: Collection[OwnerID]) -> Sequence[TxtRecord]:
        self._listed = None
        return [text for text in await self._list_txt() if state_hash(text.name, self.zone) is not None]

    async def list_markers(self) -> Sequence[TxtRecord]:
        return [text for text in await self._list_txt() if is_marker_name(text.name, self.zone)]

    async def read_txt(self, name: Fqdn) -> Sequence[bytes]:
        return [text.value for text in _extract_txt(await self._list_name(name))]

    async def add_txt(self, name: Fqdn, value: bytes, seen: Collection[bytes]) -> None:
        self._listed = None
        with translate_errors(OutcomeUnknownError), suppress(AlreadyExistsError):
            await self._client.submit_batch(self._zone_id, ApiChange(posts=(_build_body(name, value),)))

    async def edit_txts(self, edits: Sequence[TxtEdit]) -> bool:
        """Send one batch. Cloudflare deletes before it creates, and fails the batch if a record is already gone."""
        deletes: list[str] = []
        posts: list[RecordFields] = []
        for edit in edits:
            records = [each for each in await self._list_name(edit.name) if each.values]
            if {each.values[0] for each in records} != edit.old:
                raise ConflictError(f"the TXT records at {edit.name} were modified concurrently")
            deletes += [each.id for each in records if each.values[0] not in edit.new]
            posts += [_build_body(edit.name, value) for value in sorted(edit.new - edit.old)]
        self._listed = None
        with translate_errors(OutcomeUnknownError):
            try:
                await self._client.submit_batch(self._zone_id, ApiChange(deletes=tuple(deletes), posts=tuple(posts)))
            except (AlreadyExistsError, NotFoundError) as error:
                raise ConflictError(f"the TXT records at {edits[0].name} were modified concurrently") from error
        return True

    async def delete_txt(self, name: Fqdn, value: bytes) -> None:
        await self.delete_txts([TxtRecord(name, value)])

    async def delete_txts(self, texts: Collection[TxtRecord]) -> None:
        record_ids = tuple(each.id for each in await self._list() for text in _extract_txt([each]) if text in texts)
        if not record_ids:
            return
        listed, self._listed = self._listed, None
        with translate_errors(OutcomeUnknownError), suppress(NotFoundError):
            await self._client.submit_batch(self._zone_id, ApiChange(deletes=record_ids))
            # Cloudflare has confirmed the deletion of these very records. After any other outcome they are read again.
            if listed is not None:
                self._listed = [each for each in listed if each.id not in record_ids]

    async def _list_name(self, name: Fqdn) -> list[CloudflareRecord]:
        return [each for each in await self._list() if (each.name, each.type) == (name, RecordType.TXT)]

    async def _list_txt(self) -> list[TxtRecord]:
        return list(_extract_txt(await self._list()))

    async def _list(self) -> Sequence[CloudflareRecord]:
        if self._listed is None:
            with translate_errors():
                self._listed = (await self._client.list_txt_records(self._zone_id, COMMON_PREFIX)).records
        return self._listed


def _build_body(name: Fqdn, value: bytes) -> RecordFields:
    return {"type": "TXT", "name": name, "content": quote_txt(value.decode()), "ttl": AUTO_TTL}


def _extract_txt(records: Iterable[CloudflareRecord]) -> Iterator[TxtRecord]:
    for record in records:
        if record.type == RecordType.TXT and record.values:
            yield TxtRecord(Fqdn(record.name), record.values[0])


@contextmanager
def translate_errors(on_outage: type[BackendError] = UnavailableError) -> Iterator[None]:
    """Translate Cloudflare errors into ownership backend errors."""
    try:
        yield
    except ThrottledError as error:
        raise UnavailableError(error.message) from error
    except ApiUnavailableError as error:
        raise on_outage(error.message) from error
    except CloudflareError as error:
        error_type = QuotaError if error.code == QUOTA_CODE else RejectedError
        raise error_type(error.message) from error


@asynccontextmanager
async def open_cloudflare_backend(zone_id: str, token: str, url: str | None = None) -> AsyncIterator[CloudflareBackend]:
    """Open a backend for the CLI, which runs without a cluster. `url` overrides the API base URL.

    Raises UnavailableError or RejectedError if the zone cannot be read.
    """
    async with open_user_client(token, url) as client:
        with translate_errors():
            zone = await client.get_zone(zone_id)
        yield CloudflareBackend(client, zone.id, Fqdn(zone.name))


@asynccontextmanager
async def open_user_client(token: str, url: str | None = None) -> AsyncIterator[CloudflareClient]:
    """Open a client with the token of whoever runs a command."""
    client = CloudflareClient(token, ApiEndpoint(url), RateLimiter(DEFAULT_RATE_LIMIT))
    try:
        yield client
    finally:
        await client.close()
