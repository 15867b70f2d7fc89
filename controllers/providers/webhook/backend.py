"""The lifecycle's `Backend` for a webhook endpoint."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import datetime
from functools import partial
from typing import Final, override

import aiohttp

from controllers.api.zone_unit import UnitZone
from controllers.providers.shared.lifecycle.abilities import BackendAbilities
from controllers.providers.shared.lifecycle.events import ZoneEvents
from controllers.providers.shared.lifecycle.model import (
    BatchLimits,
    BatchSize,
    Change,
    Item,
    Listing,
    Receipt,
    RemoteZone,
)
from controllers.providers.shared.lifecycle.protocol import ApiProvider, Backend
from controllers.providers.shared.lifecycle.rrset import RRset, merge_edits, with_ttl
from controllers.providers.webhook.client import RequestFailedError, WebhookClient
from controllers.providers.webhook.codec import DomainFilter, WebhookCodec, decode_listing, encode
from controllers.providers.webhook.config import NAME, WebhookConfig, WebhookEndpoint
from controllers.providers.webhook.contract import Parameters, check_endpoint, evaluate_parameters
from controllers.providers.webhook.ownership_backend import WebhookOwnershipBackend
from controllers.providers.webhook.zone import Key, ListingHistory, WebhookZone
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import MAX_TTL_S, RecordType

LIMITS: Final = BatchLimits(
    maximum=BatchSize(records=10_000, characters=1_000_000),
    target=BatchSize(records=200, characters=20_000),
    description="10,000 records",
    batches_per_sync=5,
)
FORGET_AFTER_S: Final = 86_400.0
"""How long the listing history of a zone that is no longer reconciled is kept."""


class WebhookBackend(Backend):
    """The requests of one reconcile."""

    def __init__(self, remote: WebhookZone, wall_clock: Callable[[], datetime]) -> None:
        self._remote = remote
        self._endpoint = remote.client.endpoint
        self._wall_clock = wall_clock
        self._filter = DomainFilter()
        self._listed_at: datetime | None = None

    @property
    @override
    def abilities(self) -> BackendAbilities:
        return BackendAbilities(ownership=self.ownership_backend, adjust=self.adjust)

    @property
    @override
    def account_id(self) -> str:
        return self._endpoint.name

    @override
    async def get_zone(self, zone_id: str) -> RemoteZone | None:
        """The protocol has no zones. One is taken to exist unless the webhook's domain filter rules it out."""
        domain = self._remote.domain
        self._filter = await self._remote.client.get_filter()
        if not self._filter.overlaps(domain):
            return None
        self._listed_at = self._wall_clock()
        await self._remote.refresh()
        apex = self._remote.rrsets.get((domain, RecordType.NS))
        name_servers = map(RecordType.NS.model.from_rdata, apex.values if apex is not None else ())
        return RemoteZone(zone_id, tuple(sorted(name_servers)), LIMITS)

    @override
    async def list_records(self, zone: RemoteZone, expected_ids: Sequence[tuple[str, ...]]) -> Listing:
        history = self._remote.history
        history.expect({_key_of(each) for ids in expected_ids for each in ids})
        return Listing(list(self._remote.rrsets.values()), self._listed_at, unverified_sets=history.unverified)

    async def adjust(self, items: Sequence[Item]) -> Sequence[Item]:
        checked = [check_item(item, self._endpoint, self._filter) for item in items]
        adjusted = await self._adjust([item.desired for item in checked if _is_publishable(item)])
        return [
            accept_adjustment(item, adjusted.get(item.name_and_type)) if _is_publishable(item) else item
            for item in checked
        ]

    async def _adjust(self, desired: Sequence[RRset]) -> dict[Key, RRset]:
        """Ask how the webhook would store record sets. One that makes the request fail is isolated and omitted."""
        if not desired:
            return {}
        try:
            adjusted = await self._remote.client.adjust([encode(each, self._endpoint.txt_format) for each in desired])
        except RequestFailedError:
            await self._remote.client.adjust([])  # If this fails too, the record sets are not at fault.
            if len(desired) == 1:
                return {}
            middle = len(desired) // 2
            return await self._adjust(desired[:middle]) | await self._adjust(desired[middle:])
        return {each.name_and_type: each for each in decode_listing(adjusted, self._remote.domain, self._endpoint)}

    @override
    async def apply(self, zone: RemoteZone, changes: Sequence[Change]) -> Receipt:
        await self._remote.write(merge_edits(changes))
        return Receipt()

    def ownership_backend(self, zone: RemoteZone) -> WebhookOwnershipBackend:
        return WebhookOwnershipBackend(self._remote)


def _key_of(rrset_id: str) -> Key:
    name, _, record_type = rrset_id.rpartition("/")
    return name, record_type


def _is_publishable(item: Item) -> bool:
    return not item.error and not item.deleting


def check_item(item: Item, endpoint: WebhookEndpoint, domain_filter: DomainFilter) -> Item:
    """Return the item, with an error if the operator or the webhook does not allow it."""
    if not _is_publishable(item):
        return item
    subject = f"webhook endpoint {endpoint.name}"
    if item.source.type not in endpoint.types:
        return replace(item, error=f"type: {subject} supports {', '.join(endpoint.types)}, not {item.source.type}")
    if not domain_filter.matches(item.name):
        return replace(item, error=f"name: {item.name} is outside the domain filter of {subject}")
    for name, _ in item.desired.properties:
        if name not in endpoint.properties:
            allowed = ", ".join(endpoint.properties) or "no properties"
            return replace(item, error=f"options.providerSpecific: {subject} allows {allowed}, not {name!r}")
    return item


def accept_adjustment(item: Item, adjusted: RRset | None) -> Item:
    """Return the item with the webhook's TTL and default properties, or with an error if it would publish something else."""
    desired: RRset = item.desired
    if adjusted is None or adjusted.values != desired.values:
        error = "type: the webhook rejects these records or would publish others, such as an alias; see its log"
        return replace(item, error=error)
    if adjusted.ttl_s is not None and not 1 <= adjusted.ttl_s <= MAX_TTL_S:
        return replace(item, error="ttl: the webhook would change it to an invalid value; see its log")
    if dropped := dict(desired.properties).keys() - dict(adjusted.properties).keys():
        return replace(item, error=f"options.providerSpecific: the webhook ignores {min(dropped)!r} for these records")
    return with_ttl(replace(item, desired=adjusted), adjusted.ttl_s)


def describe_provider(
    config: WebhookConfig, session: aiohttp.ClientSession, now: Callable[[], float], wall_clock: Callable[[], datetime]
) -> ApiProvider:
    endpoints = {each.name: each for each in config.endpoints}
    histories: dict[tuple[str, str], ListingHistory] = {}

    def connect(_: None, parameters: Parameters, zone: UnitZone, events: ZoneEvents) -> WebhookBackend:
        key = parameters.endpoint, zone.domain_name
        if key not in histories:
            for unused in [each for each, seen in histories.items() if now() - seen.listed_at > FORGET_AFTER_S]:
                del histories[unused]
            histories[key] = ListingHistory(config.intervals.confirm_absence_s, now)
        client = WebhookClient(session, endpoints[parameters.endpoint])
        return WebhookBackend(WebhookZone(client, Fqdn(zone.domain_name), histories[key]), wall_clock)

    return ApiProvider(
        name=NAME,
        title="Webhook endpoint",
        codec=WebhookCodec(),
        identities=None,
        parse_parameters=evaluate_parameters,
        check_namespace=partial(check_endpoint, endpoints),
        adopted_zone_id=None,
        connect=connect,
        intervals=config.intervals,
        record_adoption_field="spec.adoption.enabled",
        replaces_atomically=False,
    )
