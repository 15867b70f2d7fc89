"""The AWS account of whoever runs a command, according to the default credential chain."""

import asyncio

from controllers.providers.route53.identity.resource import ROUTE53_IDENTITIES
from controllers.providers.route53.ownership_backend import (
    open_user_client,
    read_hosted_zone,
    translate_user_errors,
    user_credentials,
)
from controllers.providers.route53.session import SessionCache
from controllers.providers.shared.zone_access import AccountName, CloudAccount, CloudZone
from lib.base.timestamp import utc_now


async def list_zones() -> list[CloudZone]:
    """List the account's hosted zones. Raises BackendError."""
    with open_user_client() as client, translate_user_errors():
        zones = await client.list_zones()
    return [CloudZone(each.id, each.name, "private" if each.private else "public") for each in zones]


async def read_account(zone_id: str | None) -> CloudAccount:
    """Describe the account, without the user's keys. `zone_id` is the hosted zone to adopt. Raises BackendError."""
    chain, parameters = user_credentials(), {}
    with open_user_client() as client, translate_user_errors():
        account_id = await asyncio.to_thread(SessionCache(None, utc_now).get_caller_account, chain)
        if zone_id and (await read_hosted_zone(client, zone_id)).private:
            parameters["zoneType"] = "Private"
    spec = {"accountID": account_id, "region": chain.spec.region, "credentials": {"runtime": {}}}
    return CloudAccount(AccountName("AWS", account_id), ROUTE53_IDENTITIES, spec, parameters)
