"""The zones that the user's Cloudflare token can read, for a migration from external-dns."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Final

from controllers.providers.cloudflare.backend import batch_limits, describe_provider
from controllers.providers.cloudflare.client import CloudflareClient
from controllers.providers.cloudflare.codec import FULL_ZONE_TYPE, CloudflareZone
from controllers.providers.cloudflare.config import CloudflareConfig
from controllers.providers.cloudflare.ownership_backend import CloudflareBackend, open_user_client
from controllers.providers.cloudflare.session import AccountRegistry
from controllers.providers.cloudflare.zone_access import TOKEN_ENV
from controllers.providers.shared.account import Account, AccountZone, ExternalDnsFlags, ListedZone, SettingError
from controllers.providers.shared.lifecycle.model import Listing, RemoteZone
from lib.zonemodel.name import Fqdn

_NOT_FULL: Final = "the Cloudflare provider supports only full zones; keep external-dns for this one"


@asynccontextmanager
async def open_account(flags: ExternalDnsFlags, namespace: str) -> AsyncIterator[Account]:
    """List the zones with the token in the environment. Raises CloudflareError or SettingError."""
    if not (token := os.environ.get(TOKEN_ENV)):
        raise SettingError(f"set the environment variable {TOKEN_ENV} to a token that can read the zones")
    async with open_user_client(token) as client:
        listed = await client.list_zones()
        zones = []
        for zone in listed:
            unsupported = "" if zone.type == FULL_ZONE_TYPE else _NOT_FULL
            zones.append(AccountZone(Fqdn(zone.name), zone.id, partial(_read, client, zone), unsupported))
        yield Account(
            describe_provider(lambda _: None, AccountRegistry(), CloudflareConfig()),
            zones,
            _describe_secret(namespace, accounts=len({zone.account_id for zone in listed})),
            identity={"accessToken": {"secretRef": {"name": "cloudflare", "key": "token"}}},
        )


def _describe_secret(namespace: str, accounts: int) -> str:
    secret = f"create the Secret {namespace}/cloudflare with the key `token`"
    if accounts > 1:
        return f"{secret}, for a new token that is limited to one account; this one reads zones of {accounts} accounts"
    return f"{secret}, for a token of one account with Zone Read and DNS Edit, such as that of external-dns"


async def _read(client: CloudflareClient, zone: CloudflareZone) -> ListedZone:
    records = (await client.list_records(zone.id)).records
    remote = RemoteZone(zone.id, zone.name_servers, batch_limits(zone))
    return ListedZone(remote, Listing(records), CloudflareBackend(client, zone.id, Fqdn(zone.name)))
