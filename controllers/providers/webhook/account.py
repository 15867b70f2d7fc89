"""The zones that external-dns manages through a webhook, for a migration."""

from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from typing import Final

import aiohttp

from controllers.providers.shared.account import Account, ExternalDnsFlags, SettingError, named_zone
from controllers.providers.shared.api import parse_payload
from controllers.providers.webhook.backend import WebhookBackend, describe_provider
from controllers.providers.webhook.client import WebhookClient
from controllers.providers.webhook.config import WebhookConfig, WebhookEndpoint
from controllers.providers.webhook.zone import ListingHistory, WebhookZone
from lib.base import system
from lib.base.timestamp import utc_now
from lib.zonemodel.name import Fqdn, is_at_or_below

DEFAULT_URL: Final = "http://localhost:8888"


@asynccontextmanager
async def open_account(flags: ExternalDnsFlags, namespace: str) -> AsyncIterator[Account]:
    """Describe the zones behind the webhook. Raises ProviderError or SettingError."""
    url = flags.get("webhook-provider-url", DEFAULT_URL)
    types = sorted({"TXT", *(flags.get_all("managed-record-types") or ("A", "AAAA", "CNAME"))})
    settings = {"name": "main", "url": url, "namespaces": [namespace], "types": types}
    endpoint = parse_payload(WebhookEndpoint, settings, "webhook")
    if isinstance(endpoint, str):
        raise SettingError(f"--webhook-provider-url or --managed-record-types is invalid: {endpoint}")
    config = WebhookConfig(endpoints=(endpoint,))
    async with aiohttp.ClientSession() as session:
        client = WebhookClient(session, endpoint)

        def connect(domain: Fqdn) -> WebhookBackend:
            history = ListingHistory(config.intervals.confirm_absence_s, system.monotonic)
            return WebhookBackend(WebhookZone(client, domain, history), utc_now)

        zones = [named_zone(each, connect) for each in await _find_domains(client, flags)]
        yield Account(describe_provider(config, session, system.monotonic, utc_now), zones, "", endpoint=settings)


async def _find_domains(client: WebhookClient, flags: ExternalDnsFlags) -> list[str]:
    """The protocol has no zones, so they follow from the NS records that the webhook lists, or from domain filters."""
    records, own_filter = await client.list_records(), await client.get_filter()
    apexes = _outermost({each.name for each in records if each.record_type in ("SOA", "NS")})
    # With records outside them, they are only delegations.
    if apexes and all(any(is_at_or_below(each.name, apex) for apex in apexes) for each in records):
        return apexes
    filters = flags.get_all("domain-filter") or own_filter.include or flags.require("domain-filter")
    return list(filter(own_filter.overlaps, _outermost({each.strip(" .").lower() for each in filters})))


def _outermost(domains: Collection[str]) -> list[str]:
    return sorted(each for each in domains if not any(each.endswith(f".{other}") for other in domains))
