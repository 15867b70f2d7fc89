"""Storage of ownership TXT records in a Route 53 hosted zone.

Each write is a DELETE and a CREATE in one batch. A DELETE must match exactly, so this acts as compare-and-swap.
"""

from __future__ import annotations

import os
from collections.abc import AsyncIterator, Callable, Collection, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, contextmanager
from typing import Final

from controllers.providers.route53.client import Route53Api
from controllers.providers.route53.codec import (
    ApiChange,
    ChangeAction,
    ObservedRecords,
    RecordKey,
    Route53Record,
    build_record,
    group_by_key,
    quote_octets,
    raw_values,
    txt_values,
)
from controllers.providers.route53.config import REQUESTS_PER_S
from controllers.providers.route53.errors import (
    BatchErrorKind,
    BatchRejectedError,
    Route53Error,
    ServiceUnavailableError,
)
from controllers.providers.route53.identity.resource import IdentitySpec
from controllers.providers.route53.importer import convert_record_sets
from controllers.providers.route53.session import CredentialChain, SessionCache
from controllers.providers.shared.source_zone import SourceZone
from kube.objects import ObjectKey
from kube.ratelimit import RateLimiter, RateLimitPolicy
from kube.timestamp import utc_now
from ownership.backends.protocol import TxtRecord
from ownership.errors import ConflictError, OutcomeUnknownError, RejectedError, UnavailableError
from ownership.naming import Layout, OwnerID, is_marker_name, is_snapshot_name, owner_hash, owner_state_name, state_hash
from zonemodel.name import Fqdn

TXT: Final = "TXT"
TTL_S: Final = 300
MAX_TXT_VALUE_BYTES: Final = 3800
"""Leaves space for quoting within Route 53's limit of 4,000 characters per value."""
OWNERSHIP_KEY: Final = ObjectKey("", "ownership")


class Route53Backend:
    """The Route 53 implementation of the ownership `Backend` protocol."""

    txt_value_bytes: Final = MAX_TXT_VALUE_BYTES
    enumerates: Final = True

    def __init__(self, client: Route53Api, zone_id: str, zone: Fqdn, observed: ObservedRecords | None = None) -> None:
        """Create a backend. `observed` is a fresh listing with all snapshots and the markers that the caller needs.

        It saves the first request, and is the only source of markers.
        """
        self._client = client
        self._zone_id = zone_id
        self._observed = self._initial_listing = observed
        self._listed: ObservedRecords | None = None
        self.zone = zone

    async def list_all_records(self) -> ObservedRecords:
        with translate_read_errors():
            return await self._client.list_records(self._zone_id)

    async def read_zone(self) -> SourceZone:
        records = await self.list_all_records()
        record_sets = [each.raw for group in records.values() for each in group]
        return convert_record_sets(self.zone, record_sets, self._zone_id.rpartition("/")[2])

    async def list_states(self, owners: Collection[OwnerID]) -> Sequence[TxtRecord]:
        """Search the zone again and return the TXT records of all ownership manifests."""
        self._listed, self._initial_listing = self._initial_listing, None
        return extract_txt(await self._listing(), lambda name: state_hash(name, self.zone) is not None)

    async def list_markers(self) -> Sequence[TxtRecord]:
        records = await self.list_all_records() if self._observed is None else self._observed
        return extract_txt(records, lambda name: is_marker_name(name, self.zone))

    async def read_txt(self, name: Fqdn) -> Sequence[bytes]:
        """Return the TXT values at a name, using the last listing unless a write invalidated it."""
        if self._listed is not None and is_snapshot_name(name, self.zone):
            records = self._listed.get(RecordKey(name, TXT), ())
            return [octets for each in records for octets, _ in txt_values(each)]
        record = await self._get_txt_record(name)
        return [octets for octets, _ in txt_values(record)] if record is not None else []

    async def add_txt(self, name: Fqdn, value: bytes, seen: Collection[bytes]) -> None:
        """Add a TXT value. Raises ConflictError if the name has values that are not in `seen`."""
        record = await self._get_txt_record(name)
        existing = [octets for octets, _ in txt_values(record)] if record is not None else []
        if value in existing:
            return
        if not set(existing) <= set(seen):
            raise ConflictError(f"TXT values were added concurrently at {name}")
        # Keep the other values verbatim, which preserves their writers' formatting.
        others = raw_values(record) if record is not None else []
        await self._replace(name, record, [*others, quote_octets(value)])

    async def delete_txt(self, name: Fqdn, value: bytes) -> None:
        record = await self._get_txt_record(name)
        if record is None or value not in {octets for octets, _ in txt_values(record)}:
            return
        await self._replace(name, record, [text for octets, text in txt_values(record) if octets != value])

    async def _replace(self, name: Fqdn, record: Route53Record | None, texts: list[str]) -> None:
        key = RecordKey(name, TXT)
        self._listed = self._initial_listing = None
        changes = [ApiChange(ChangeAction.DELETE, record)] if record is not None else []
        if texts:
            ttl_s = int(record.raw.get("TTL", TTL_S)) if record is not None else TTL_S
            changes.append(ApiChange(ChangeAction.CREATE, build_record(key, ttl_s, texts)))
        try:
            await self._client.submit_batch(self._zone_id, changes)
        except BatchRejectedError as rejection:
            if rejection.kind in {BatchErrorKind.STALE, BatchErrorKind.ALREADY_EXISTS}:
                raise ConflictError(f"the TXT record set at {name} was modified concurrently") from rejection
            raise RejectedError(f"{name}: {rejection.message}") from rejection
        except ServiceUnavailableError as failure:
            if failure.outcome_unknown:
                raise OutcomeUnknownError(f"{name}: {failure.message}") from failure
            raise UnavailableError(f"{name}: {failure.message}") from failure
        except Route53Error as failure:
            raise RejectedError(f"{name}: {failure.message}") from failure

    async def _listing(self) -> ObservedRecords:
        if self._listed is None:
            with translate_read_errors():
                self._listed = group_by_key(await self._client.list_snapshots(self._zone_id, self.zone))
        return self._listed

    async def _get_txt_record(self, name: Fqdn) -> Route53Record | None:
        with translate_read_errors():
            records = await self._client.get_records(self._zone_id, RecordKey(name, TXT))
        if len(records) > 1 or any("SetIdentifier" in record.raw for record in records):
            raise RejectedError(f"cannot store ownership records at {name}: its TXT record sets have a routing policy")
        return records[0] if records else None


def extract_txt(observed: ObservedRecords, predicate: Callable[[Fqdn], bool]) -> list[TxtRecord]:
    """Return the TXT values at names that satisfy `predicate`."""
    return [
        TxtRecord(Fqdn(key.name), octets)
        for key, records in observed.items()
        if key.type == TXT and predicate(Fqdn(key.name))
        for record in records
        for octets, _ in txt_values(record)
    ]


async def delete_ownership_records(client: Route53Api, zone_id: str, zone: Fqdn, owner: OwnerID) -> None:
    """Delete an owner's ownership records if they alone prevent deleting the hosted zone. Raises Route53Error."""
    observed = await client.list_records(zone_id)
    own = [key for key in observed if _is_ownership_record(key, zone, owner)]
    if observed.keys() - {*own, RecordKey(zone, "NS"), RecordKey(zone, "SOA")}:
        return
    # Manifests go first, so an interruption leaves none whose pages are missing.
    for key in sorted(own, key=lambda each: state_hash(Fqdn(each.name), zone) is None):
        await client.submit_batch(zone_id, [ApiChange(ChangeAction.DELETE, each) for each in observed[key]])


def _is_ownership_record(key: RecordKey, zone: Fqdn, owner: OwnerID) -> bool:
    is_manifest = key.name in {owner_state_name(zone, owner, layout) for layout in Layout}
    is_page = key.name.startswith(tuple(f"{layout.page_label}.{owner_hash(owner)}." for layout in Layout))
    return key.type == TXT and (is_manifest or is_page)


@contextmanager
def translate_read_errors() -> Iterator[None]:
    """Translate Route 53 errors from a read into ownership backend errors."""
    try:
        yield
    except ServiceUnavailableError as failure:
        raise UnavailableError(failure.message) from failure
    except Route53Error as failure:
        raise RejectedError(failure.message) from failure


DEFAULT_REGION: Final = "us-east-1"
"""Signing region for the global Route 53 service, unless the environment sets one."""


@asynccontextmanager
async def open_route53_backend(zone_id: str) -> AsyncIterator[Route53Backend]:
    """Open a backend for the CLI with the default AWS credentials. Raises UnavailableError or RejectedError."""
    region = os.environ.get("AWS_REGION") or os.environ.get("AWS_DEFAULT_REGION") or DEFAULT_REGION
    sessions = SessionCache(None, utc_now)
    limiter = RateLimiter(RateLimitPolicy(REQUESTS_PER_S))
    with ThreadPoolExecutor(1, thread_name_prefix="route53") as executor:
        client = Route53Api(CredentialChain(OWNERSHIP_KEY, IdentitySpec(region=region)), sessions, limiter, executor)
        with translate_read_errors():
            zone = await client.get_zone(zone_id)
        yield Route53Backend(client, zone.id, Fqdn(zone.name))
