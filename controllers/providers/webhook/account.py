"""The zones that external-dns manages through a webhook, for a migration."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

import aiohttp

from controllers.providers.shared.account import Account, ExternalDnsFlags, SettingError, named_zone
from controllers.providers.shared.api import parse_payload
from controllers.providers.webhook.backend import WebhookBackend, describe_provider
from controllers.providers.webhook.client import WebhookClient
from controllers.providers.webhook.config import WebhookConfig, WebhookEndpoint
from controllers.providers.webhook.zone import Sightings, WebhookZone
from kube import system
from kube.timestamp import utc_now
from zonemodel.name import Fqdn

ENDPOINT_NAME: Final = "main"


@asynccontextmanager
async def open_account(flags: ExternalDnsFlags, namespace: str) -> AsyncIterator[Account]:
    """Describe a zone for each `--domain-filter`, because the protocol has no zones. Raises SettingError."""
    url = flags.get("webhook-provider-url", "http://localhost:8888")
    types = sorted({"TXT", *(flags.get_all("managed-record-types") or ("A", "AAAA", "CNAME"))})
    settings = {"name": ENDPOINT_NAME, "url": url, "namespaces": [namespace], "types": types}
    endpoint = parse_payload(WebhookEndpoint, settings, "webhook")
    if isinstance(endpoint, str):
        raise SettingError(f"--webhook-provider-url or --managed-record-types is invalid: {endpoint}")
    config = WebhookConfig(endpoints=(endpoint,))
    async with aiohttp.ClientSession() as session:
        client = WebhookClient(session, endpoint)

        def connect(domain: Fqdn) -> WebhookBackend:
            sightings = Sightings(config.intervals.confirm_absence_s, system.monotonic)
            return WebhookBackend(WebhookZone(client, domain, sightings), utc_now)

        yield Account(
            describe_provider(config, session, system.monotonic, utc_now),
            [named_zone(each, connect) for each in flags.require("domain-filter")],
            "add the webhook's container as `sidecar` to providers.webhook.endpoints, or correct its `url` there",
            parameters={"endpoint": ENDPOINT_NAME},
            chart_values={"endpoints": [settings]},
        )
