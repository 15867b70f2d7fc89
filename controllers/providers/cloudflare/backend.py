"""The lifecycle's `Backend` for Cloudflare, and the provider's description."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from typing import Final, override

from controllers.api.condition import ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.zone_unit import UnitZone
from controllers.providers.cloudflare.client import RecordListing
from controllers.providers.cloudflare.codec import FULL_ZONE_TYPE, CloudflareRecord, CloudflareZone, merge_changes
from controllers.providers.cloudflare.config import CloudflareConfig
from controllers.providers.cloudflare.contract import Parameters, evaluate_parameters, parse_adopted_zone_id
from controllers.providers.cloudflare.errors import (
    QUOTA_CODE,
    AlreadyExistsError,
    InvalidResponseError,
    InvalidTokenError,
    NotFoundError,
    OperationLimitedError,
    RejectedError,
    ThrottledError,
    UnavailableError,
)
from controllers.providers.cloudflare.identity.resource import CLOUDFLARE_IDENTITIES, CloudflareIdentity
from controllers.providers.cloudflare.ownership_backend import CloudflareBackend
from controllers.providers.cloudflare.records import CloudflareRecords
from controllers.providers.cloudflare.session import Account, AccountRegistry
from controllers.providers.cloudflare.state import CloudflareFormat
from controllers.providers.shared.lifecycle.abilities import BackendAbilities, PartialListing
from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, ProviderError, Rejection, Scope
from controllers.providers.shared.lifecycle.events import ZoneEvents
from controllers.providers.shared.lifecycle.model import (
    BatchLimits,
    BatchSize,
    Change,
    Listing,
    Receipt,
    RemoteZone,
    ZoneSearch,
)
from controllers.providers.shared.lifecycle.plan import MAX_CLOCK_SKEW
from controllers.providers.shared.lifecycle.protocol import ApiProvider, Backend, Identities
from lib.base.text import pluralize
from lib.base.timestamp import format_micro_time, parse_time
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn

MAX_CHANGES_PER_REQUEST: Final = 200
"""A single RecordSet may exceed this, up to the limit of the zone's plan."""
REQUESTS_PER_SYNC: Final = 5
"""Limits the intents that one sync saves, which keeps the ZoneUnit small."""
MAX_LOOKUPS_PER_SYNC: Final = 50
"""Cap on lookups of unlisted records by ID, so that they do not exhaust the rate limit."""
USABLE_STATUSES: Final = frozenset({"pending", "active"})
MOVED: Final = "moved"


def describe_provider(
    get_identity: Callable[[ObjectKey], CloudflareIdentity | None], accounts: AccountRegistry, config: CloudflareConfig
) -> ApiProvider:
    """Describe Cloudflare to the lifecycle."""
    intervals = config.intervals

    def credentials(identity: CloudflareIdentity) -> tuple[ObjectKey, Account] | None:
        account = accounts.get(identity.key)
        return (identity.key, account) if account is not None else None

    def connect(verified: tuple[ObjectKey, Account], _: Parameters, spec: UnitZone, events: ZoneEvents) -> Backend:
        identity, account = verified
        recheck_token = partial(accounts.token_rejected.publish, identity)
        return ZoneBackend(account, spec, events, intervals.grace_s, config.address.records_per_page, recheck_token)

    return ApiProvider(
        name="cloudflare",
        title="Cloudflare",
        codec=CloudflareRecords(),
        identities=Identities(CLOUDFLARE_IDENTITIES.kind, get_identity, credentials),
        parse_parameters=evaluate_parameters,
        adopted_zone_id=lambda spec: parse_adopted_zone_id(spec.adoption),
        connect=connect,
        intervals=intervals,
        state_format=CloudflareFormat(),
        zone_adoption_field="spec.adoption.zoneID",
        record_adoption_field="spec.adoption.recordIDs",
        mismatch_reason=Reason.PROVIDER_CONFLICT,
        requests_per_s=config.rate_limit.rate_per_s,
    )


def batch_limits(zone: CloudflareZone) -> BatchLimits:
    return BatchLimits(
        maximum=BatchSize(zone.batch_limit),
        target=BatchSize(min(MAX_CHANGES_PER_REQUEST, zone.batch_limit)),
        description=f"{zone.batch_limit} records on the zone's plan",
        batches_per_sync=REQUESTS_PER_SYNC,
    )


class ListingFailedError(ProviderError):
    """The records could not be listed, so whether they are programmed is unknown."""

    @property
    @override
    def condition(self) -> ConditionResult:
        return condition_unknown(self.reason, f"Failed to list records: {self.message}.")


class BatchThrottledError(ProviderError):
    """A batch has to wait for the rate limit."""

    reason = Reason.PROVIDER_CHANGE_DEFERRED
    scope = Scope.ACCOUNT


@dataclass(frozen=True, slots=True)
class ZoneBackend(Backend):
    """The Cloudflare requests for one Zone.

    Zone creation has no idempotency key, so the creation token is Cloudflare's time just before the first attempt.
    """

    account: Account
    spec: UnitZone
    events: ZoneEvents
    grace_s: float
    records_per_page: int
    recheck_token: Callable[[], None]

    @property
    @override
    def abilities(self) -> BackendAbilities:
        return BackendAbilities(
            zones=self,
            partial_listing=PartialListing(self.list_names, self.records_per_page),
            ownership=self.ownership_backend,
            on_failure=self.on_failure,
        )

    @property
    @override
    def account_id(self) -> str:
        return self.account.id

    @override
    async def get_zone(self, zone_id: str) -> RemoteZone | None:
        try:
            return self._to_remote(await self.account.client.get_zone(zone_id))
        except NotFoundError:
            return None

    async def find_zone(self, creation_token: str | None) -> ZoneSearch:
        listing = await self.account.client.list_zones_by_name(self.spec.domain_name, self.account.id)
        new_token, since = format_micro_time(listing.listed_at), parse_time(creation_token)
        if not listing.zones:
            may_appear = since is not None and (listing.listed_at - since).total_seconds() <= self.grace_s
            return ZoneSearch(new_token, may_appear=may_appear)
        zone, *others = listing.zones
        is_newer = since is not None and zone.created is not None and zone.created >= since - MAX_CLOCK_SKEW
        if is_newer and zone.type == FULL_ZONE_TYPE and not others:
            return ZoneSearch(new_token, created=self._to_remote(zone))
        key = self.spec.ref.key
        conflict = (
            f"Cloudflare zone {zone.name} already exists. To adopt it, set spec.adoption.zoneID "
            f"(zoneID in the chart's values) to {zone.id}. To adopt its records too, "
            f"run `dns-api zone import --cloudflare {zone.id} -n {key.namespace} --name {key.name} --apply`."
        )
        return ZoneSearch(new_token, conflict=conflict)

    async def create_zone(self, creation_token: str) -> tuple[RemoteZone, str | None]:
        return self._to_remote(await self.account.client.create_zone(self.spec.domain_name, self.account.id)), None

    async def delete_zone(self, zone: RemoteZone) -> str | None:
        await self.account.client.delete_zone(zone.id)
        return None

    @override
    async def list_records(self, zone: RemoteZone, expected_ids: Sequence[tuple[str, ...]]) -> Listing:
        with _translate_listing_errors():
            listing = await self.account.client.list_records(zone.id)
            return await self._add_unlisted(zone, listing, expected_ids)

    async def list_names(
        self, zone: RemoteZone, names: Collection[str], expected_ids: Sequence[tuple[str, ...]]
    ) -> Listing:
        with _translate_listing_errors():
            listings = [await self.account.client.list_name(zone.id, name) for name in sorted(names)]
            records = tuple(record for listing in listings for record in listing.records)
            return await self._add_unlisted(zone, RecordListing(records, listings[0].listed_at), expected_ids)

    async def _add_unlisted(
        self, zone: RemoteZone, listing: RecordListing, expected_ids: Sequence[tuple[str, ...]]
    ) -> Listing:
        """Look up missing records by ID. Concurrent edits can hide one between two pages, or give it another name."""
        to_look_up, unverified = _select_lookups(expected_ids, listing.records)
        # NS records at the apex are no delegation, so they conflict with nothing. No RecordSet can declare them either.
        records = [each for each in listing.records if (each.name, each.type) != (self.spec.domain_name, "NS")]
        for record_id in to_look_up:
            with suppress(NotFoundError):
                records.append(await self.account.client.get_record(zone.id, record_id))
        return Listing(records, listing.listed_at, unverified)

    @override
    async def apply(self, zone: RemoteZone, changes: Sequence[Change]) -> Receipt:
        try:
            posted = await self.account.client.submit_batch(zone.id, merge_changes(each.request for each in changes))
        except OperationLimitedError:
            raise
        except ThrottledError as error:
            throttled = BatchThrottledError("The change is delayed by the Cloudflare account's rate limit.")
            throttled.retry_after_s = error.retry_after_s
            raise throttled from error
        except NotFoundError as error:
            message = "A record was not found at Cloudflare when it was changed; retrying."
            raise ChangeRejectedError(Rejection.STALE, Reason.PROVIDER_CHANGE_PENDING, message) from error
        except (AlreadyExistsError, RejectedError) as error:
            kind = Rejection.QUOTA if error.code == QUOTA_CODE else Rejection.INVALID
            raise ChangeRejectedError(kind, error.reason, error.condition.message) from error
        created_ids = _assign_created(changes, posted)
        for change in changes:
            self._emit_change_events(change)
        return Receipt(created_ids)

    def ownership_backend(self, zone: RemoteZone) -> CloudflareBackend:
        return CloudflareBackend(self.account.client, zone.id, Fqdn(self.spec.domain_name))

    def on_failure(self, error: ProviderError) -> None:
        if isinstance(error, InvalidTokenError):
            self.recheck_token()

    def _to_remote(self, zone: CloudflareZone) -> RemoteZone:
        limits = batch_limits(zone)
        data = {"zone": {"id": zone.id, "status": zone.status, "type": zone.type}}
        return RemoteZone(zone.id, zone.name_servers, limits, data, self._mismatch(zone), self._unusable(zone))

    def _mismatch(self, zone: CloudflareZone) -> str | None:
        if zone.name != self.spec.domain_name:
            return f"Zone {zone.id} at Cloudflare is {zone.name}, not {self.spec.domain_name}."
        if zone.account_id != self.account.id:
            return f"Cloudflare zone {zone.id} belongs to another account. Use a token for that account."
        if zone.type != FULL_ZONE_TYPE:
            return f"Cloudflare zone {zone.id} must have type {FULL_ZONE_TYPE}, got {zone.type}."
        return None

    def _unusable(self, zone: CloudflareZone) -> ConditionResult | None:
        if zone.status in USABLE_STATUSES:
            return None
        if zone.status == MOVED:
            reason = Reason.PROVIDER_CONFLICT if self.spec.adoption is None else Reason.EXTERNAL_RESOURCE_MISMATCH
            return condition_false(reason, "Cloudflare reports that the domain has moved to other name servers.")
        return condition_false(Reason.PROVIDER_CHANGE_PENDING, f"The zone is {zone.status or 'unknown'} at Cloudflare.")

    def _emit_change_events(self, change: Change) -> None:
        item, request = change.item, change.request
        for reason, verb, count in (
            ("CloudflareRecordCreated", "created", len(request.posts)),
            ("CloudflareRecordUpdated", "updated", len(request.patches)),
            ("CloudflareRecordDeleted", "deleted", len(request.deletes)),
        ):
            if count:
                message = f"{pluralize(count, f'{item.source.type} record')} of {item.name} {verb} at Cloudflare."
                self.events.on_record_set(item.key, reason, message)


@contextmanager
def _translate_listing_errors() -> Iterator[None]:
    try:
        yield
    except UnavailableError as error:
        if not error.outcome_unknown:
            raise
        failure = ListingFailedError(error.message)
        failure.retry_after_s = error.retry_after_s
        raise failure from error


def _select_lookups(
    expected_ids: Iterable[tuple[str, ...]], listed: Iterable[CloudflareRecord]
) -> tuple[list[str], list[str]]:
    """Split the unlisted IDs into those to look up now and later. One RecordSet's stay together, so each sync finishes some."""
    listed_ids = {record.id for record in listed}
    now: list[str] = []
    later: list[str] = []
    for ids in expected_ids:
        unlisted = [each for each in ids if each not in listed_ids]
        if not now or len(now) + len(unlisted) <= MAX_LOOKUPS_PER_SYNC:
            now += unlisted
        else:
            later += unlisted
    return now, later


def _assign_created(changes: Iterable[Change], posted: Iterable[CloudflareRecord]) -> dict[ObjectKey, tuple[str, ...]]:
    """Return the new record IDs of each RecordSet. Raises InvalidResponseError if they do not match the request."""
    ids_by_name_and_type: dict[tuple[str, str], list[str]] = defaultdict(list)
    for record in posted:
        ids_by_name_and_type[record.name, record.type].append(record.id)
    created_ids = {}
    for change in changes:
        if not change.created:
            continue
        ids = ids_by_name_and_type[change.item.name_and_type]
        if len(ids) != len(change.created):
            raise InvalidResponseError("Cloudflare API did not return the records that the batch created")
        created_ids[change.item.key] = tuple(ids)
    return created_ids
