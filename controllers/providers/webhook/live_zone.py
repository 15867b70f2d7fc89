"""Reading of a zone through a webhook, for `zone import`, `migrate` and `ownership`."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

import aiohttp

from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.source_zone import SkipError, SkipReason, SourceZone
from controllers.providers.webhook.client import WebhookClient
from controllers.providers.webhook.codec import HAS_SET_IDENTIFIER
from controllers.providers.webhook.config import ALL_NAMESPACES, BINDING, Intervals, WebhookEndpoint
from controllers.providers.webhook.ownership_backend import WebhookOwnershipBackend
from controllers.providers.webhook.zone import ListingHistory, WebhookZone
from lib.base import system
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import CORE_TYPES
from ownership.errors import UnavailableError

DEFAULT_TTL_S: Final = 300
"""For record sets whose TTL the webhook does not report."""


class WebhookZoneBackend(WebhookOwnershipBackend):
    async def read_zone(self) -> SourceZone:
        source = SourceZone.for_domain(self.zone, BINDING.provider_name)
        for rrset in self._remote.rrsets.values():
            with source.skip_on_error(f"{rrset.name}.", rrset.type):
                if rrset.unmanageable is not None:
                    reason = SkipReason.ROUTING if rrset.unmanageable == HAS_SET_IDENTIFIER else SkipReason.UNREADABLE
                    raise SkipError(reason, rrset.unmanageable)
                owner = source.parse_owner(f"{rrset.name}.")
                source.add(owner, rrset.type.code, rrset.ttl_s or DEFAULT_TTL_S, rrset.rdatas)
        return source


@asynccontextmanager
async def open_webhook_zone(domain: str, url: str) -> AsyncIterator[WebhookZoneBackend]:
    """List a zone, whose TXT records are taken to be quoted. Raises UnavailableError."""
    endpoint = WebhookEndpoint.model_construct(name=url, url=url, namespaces=(ALL_NAMESPACES,), types=CORE_TYPES)
    async with aiohttp.ClientSession() as session:
        history = ListingHistory(Intervals().confirm_absence_s, system.monotonic)
        remote = WebhookZone(WebhookClient(session, endpoint), Fqdn(domain), history)
        try:
            await remote.refresh()
        except ProviderError as error:
            raise UnavailableError(error.message) from error
        if not remote.rrsets:
            raise UnavailableError(f"the webhook lists no records for {domain}; check the domain and its domain filter")
        yield WebhookZoneBackend(remote)
