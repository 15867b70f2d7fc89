"""Storage of ownership TXT records in a Route 53 hosted zone.

Each write is a DELETE and a CREATE in one batch. A DELETE must match exactly, so this acts as compare-and-swap.
"""

from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Collection, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, contextmanager
from typing import Final, cast

from controllers.providers.route53.client import HostedZone, Route53Api
from controllers.providers.route53.codec import (
    MAX_BATCH,
    ApiChange,
    ChangeAction,
    ObservedRecords,
    RecordKey,
    Route53Record,
    build_record,
    group_by_key,
    quote_octets,
    raw_values,
    strip_id_prefix,
    txt_values,
)
from controllers.providers.route53.config import REQUESTS_PER_S
from controllers.providers.route53.errors import (
    BatchErrorKind,
    BatchRejectedError,
    NoCredentialSourceError,
    PermissionDeniedError,
    Route53Error,
    ServiceUnavailableError,
)
from controllers.providers.route53.identity.resource import IdentitySpec
from controllers.providers.route53.live_zone import convert_record_sets
from controllers.providers.route53.session import CredentialChain, SessionCache, find_configured_region
from controllers.providers.shared.lifecycle.model import BatchSize, Listing
from controllers.providers.shared.source_zone import SourceZone
from lib.base.ratelimit import RateLimiter, RateLimitPolicy
from lib.base.timestamp import utc_now
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn
from ownership.backends.protocol import TxtEdit, TxtRecord
from ownership.errors import ConflictError, OutcomeUnknownError, QuotaError, RejectedError, UnavailableError
from ownership.naming import Layout, OwnerID, is_marker_name, is_snapshot_name, owner_hash, owner_state_name, state_hash

TXT: Final = "TXT"
TTL_S: Final = 300
MAX_TXT_VALUE_BYTES: Final = 3800
"""Leaves space for quoting within Route 53's limit of 4,000 characters per value."""
OWNERSHIP_KEY: Final = ObjectKey("", "ownership")


class Route53Backend:
    """The Route 53 implementation of the ownership `Backend` protocol.

    A name that was read answers further reads until the next write. A write needs no read of its own, because Route 53
    rejects a batch whose deletions and creations do not match the zone exactly.
    """

    txt_value_bytes: Final = MAX_TXT_VALUE_BYTES
    enumerates: Final = True

    def __init__(self, client: Route53Api, zone_id: str, zone: Fqdn) -> None:
        self._client = client
        self._zone_id = zone_id
        self._read: dict[RecordKey, Sequence[Route53Record]] = {}
        self._has_searched = False
        """Whether `_read` has all manifests and pages."""
        self.zone = zone

    async def list_all_records(self) -> ObservedRecords:
        with translate_read_errors():
            return await self._client.list_records(self._zone_id)

    async def read_zone(self) -> SourceZone:
        records = await self.list_all_records()
        record_sets = [each.raw for group in records.values() for each in group]
        return convert_record_sets(self.zone, record_sets, self._zone_id.rpartition("/")[2])

    async def list_states(self, owners: Collection[OwnerID]) -> Sequence[TxtRecord]:
        """Search the zone for the manifests and pages of all owners. This takes more requests in a larger zone."""
        with translate_read_errors():
            found = group_by_key(await self._client.list_snapshots(self._zone_id, self.zone))
        self._read = dict(found)
        self._has_searched = True
        return extract_txt(found, lambda name: state_hash(name, self.zone) is not None)

    def reuse_listing(self, listing: Listing) -> None:
        """Treat a complete listing as a search. `list_states` and `read_states` still ask Route 53."""
        records = cast(Sequence[Route53Record], listing.records)
        self._read = dict(group_by_key(each for each in records if is_snapshot_name(Fqdn(each.name), self.zone)))
        self._has_searched = True

    async def read_states(self, names: Collection[Fqdn]) -> Sequence[TxtRecord]:
        """Read manifests with one request per owner, whose two names are next to each other in a listing."""
        by_hash: dict[str, list[Fqdn]] = defaultdict(list)
        for name in sorted(names):
            by_hash[state_hash(name, self.zone) or name].append(name)
        records: list[Route53Record] = []
        with translate_read_errors():
            for siblings in by_hash.values():
                records += await self._client.list_names(self._zone_id, siblings)
        found = group_by_key(records)
        self._read = {RecordKey(name, TXT): found.get(RecordKey(name, TXT), ()) for name in names}
        self._has_searched = False
        return extract_txt(found, lambda name: name in names)

    async def list_markers(self) -> Sequence[TxtRecord]:
        return extract_txt(await self.list_all_records(), lambda name: is_marker_name(name, self.zone))

    async def read_txt(self, name: Fqdn) -> Sequence[bytes]:
        return [octets for each in await self._get_txt_records(name) for octets, _ in txt_values(each)]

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
        await self._submit(_build_replacement(name, record, [*others, quote_octets(value)]))

    async def edit_txts(self, edits: Sequence[TxtEdit]) -> bool:
        changes: list[ApiChange] = []
        for edit in edits:
            # A CREATE fails if the record set exists, so a new name needs no read.
            record = await self._get_txt_record(edit.name) if edit.old else None
            texts = dict(txt_values(record)) if record is not None else {}
            if texts.keys() != edit.old:
                raise ConflictError(f"the TXT record set at {edit.name} was modified concurrently")
            new_texts = [texts.get(value) or quote_octets(value) for value in sorted(edit.new)]
            changes += _build_replacement(edit.name, record, new_texts)
        if not sum((change.size for change in changes), BatchSize()).fits(MAX_BATCH):
            return False
        await self._submit(changes)
        return True

    async def delete_txt(self, name: Fqdn, value: bytes) -> None:
        await self.delete_txts([TxtRecord(name, value)])

    async def delete_txts(self, texts: Collection[TxtRecord]) -> None:
        """Delete values in their order, in as few batches as the limits allow."""
        batch: list[ApiChange] = []
        for name in dict.fromkeys(text.name for text in texts):
            changes = _build_removal(name, await self._get_txt_record(name), texts)
            size = sum((change.size for change in (*batch, *changes)), BatchSize())
            if batch and not size.fits(MAX_BATCH):
                await self._submit_removals(batch)
                batch = []
            batch += changes
        if batch:
            await self._submit_removals(batch)

    async def _submit_removals(self, changes: Sequence[ApiChange]) -> None:
        read, has_searched = self._read, self._has_searched
        await self._submit(changes)
        # Route 53 has confirmed these very changes. After any other outcome the names are read again.
        remaining = group_by_key(change.record for change in changes if change.action is ChangeAction.CREATE)
        self._read = read | {change.record.key: remaining.get(change.record.key, ()) for change in changes}
        self._has_searched = has_searched

    async def _submit(self, changes: Sequence[ApiChange]) -> None:
        name = changes[0].record.name
        self._read = {}
        self._has_searched = False
        try:
            await self._client.submit_batch(self._zone_id, changes)
        except BatchRejectedError as rejection:
            if rejection.kind in {BatchErrorKind.STALE, BatchErrorKind.ALREADY_EXISTS}:
                raise ConflictError(f"the TXT record set at {name} was modified concurrently") from rejection
            error_type = QuotaError if rejection.kind is BatchErrorKind.QUOTA_EXCEEDED else RejectedError
            raise error_type(f"{name}: {rejection.message}") from rejection
        except ServiceUnavailableError as failure:
            if failure.outcome_unknown:
                raise OutcomeUnknownError(f"{name}: {failure.message}") from failure
            raise UnavailableError(f"{name}: {failure.message}") from failure
        except Route53Error as failure:
            raise RejectedError(f"{name}: {failure.message}") from failure

    async def _get_txt_records(self, name: Fqdn) -> Sequence[Route53Record]:
        key = RecordKey(name, TXT)
        is_known_absent = self._has_searched and is_snapshot_name(name, self.zone)
        if key not in self._read and not is_known_absent:
            with translate_read_errors():
                self._read[key] = await self._client.get_records(self._zone_id, key)
        return self._read.get(key, ())

    async def _get_txt_record(self, name: Fqdn) -> Route53Record | None:
        records = await self._get_txt_records(name)
        if len(records) > 1 or any("SetIdentifier" in record.raw for record in records):
            raise RejectedError(f"cannot store ownership records at {name}: its TXT record sets have a routing policy")
        return records[0] if records else None


def _build_replacement(name: Fqdn, record: Route53Record | None, texts: list[str]) -> list[ApiChange]:
    """Return the changes that give a name these quoted values, provided that it still has `record`."""
    changes = [ApiChange(ChangeAction.DELETE, record)] if record is not None else []
    if texts:
        ttl_s = int(record.raw.get("TTL", TTL_S)) if record is not None else TTL_S
        changes.append(ApiChange(ChangeAction.CREATE, build_record(RecordKey(name, TXT), ttl_s, texts)))
    return changes


def _build_removal(name: Fqdn, record: Route53Record | None, removed: Collection[TxtRecord]) -> list[ApiChange]:
    values = list(txt_values(record)) if record is not None else []
    kept = [text for octets, text in values if TxtRecord(name, octets) not in removed]
    return _build_replacement(name, record, kept) if len(kept) < len(values) else []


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
"""Signing region for the global Route 53 service, unless the environment or the AWS profile sets one."""


def user_credentials() -> CredentialChain:
    """Return the default AWS credentials of whoever runs a command."""
    region = find_configured_region() or DEFAULT_REGION
    return CredentialChain(OWNERSHIP_KEY, IdentitySpec(region=region))


@asynccontextmanager
async def open_route53_backend(zone_id: str) -> AsyncIterator[Route53Backend]:
    """Open a backend for the CLI with the default AWS credentials. Raises UnavailableError or RejectedError."""
    with open_user_client() as client:
        with translate_user_errors():
            zone = await read_hosted_zone(client, zone_id)
        yield Route53Backend(client, zone.id, Fqdn(zone.name))


@contextmanager
def open_user_client() -> Iterator[Route53Api]:
    """Open a client with the default AWS credentials of whoever runs a command."""
    limiter = RateLimiter(RateLimitPolicy(REQUESTS_PER_S))
    with ThreadPoolExecutor(1, thread_name_prefix="route53") as executor:
        yield Route53Api(user_credentials(), SessionCache(None, utc_now), limiter, executor)


@contextmanager
def translate_user_errors() -> Iterator[None]:
    """Like `translate_read_errors`, but tell the user of a command what is wrong with their credentials."""
    with translate_read_errors(), explain_sign_in():
        yield


@contextmanager
def explain_sign_in() -> Iterator[None]:
    """Add the fix or AWS's reason to a Route53Error about the user's own credentials, because a command has no log."""
    try:
        yield
    except NoCredentialSourceError as failure:
        fix = "Set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or sign in with the AWS CLI."
        raise Route53Error(f"{failure.message} {fix}") from failure
    except Route53Error as failure:
        if not failure.sign_in_text:
            raise
        raise Route53Error(f"{failure.message} The reason was: {failure.sign_in_text}") from failure


async def read_hosted_zone(client: Route53Api, zone_id: str) -> HostedZone:
    """Read a hosted zone, even with a role that may only list zones. Raises Route53Error."""
    try:
        return await client.get_zone(zone_id)
    except PermissionDeniedError:
        return await client.find_listed_zone(strip_id_prefix(zone_id))
