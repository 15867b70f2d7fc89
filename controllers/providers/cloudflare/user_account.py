"""The Cloudflare account of whoever runs a command."""

from controllers.providers.cloudflare.identity.resource import CLOUDFLARE_IDENTITIES
from controllers.providers.cloudflare.ownership_backend import open_user_client, translate_errors
from controllers.providers.shared.zone_access import AccountName, CloudAccount, CloudZone
from lib.base.timestamp import utc_now
from ownership.errors import RejectedError


async def list_zones(token: str) -> list[CloudZone]:
    """List the zones that the token can read, in all of its accounts. Raises BackendError."""
    async with open_user_client(token) as client:
        with translate_errors():
            zones = await client.list_zones()
    return [CloudZone(each.id, each.name, f"{each.status}, account {each.account_name}") for each in zones]


async def read_account(token: str) -> CloudAccount:
    """Check the token as the manager will, so that an unusable token is never stored. Raises BackendError."""
    from controllers.providers.cloudflare.identity.controller import check_token  # Loads the controllers.

    async with open_user_client(token) as client:
        result = await check_token(client, utc_now(), known_account_id=None)
    if result.account is None:
        raise RejectedError(result.message)
    return CloudAccount(
        AccountName("Cloudflare", result.account.id, result.account.name), CLOUDFLARE_IDENTITIES, token=token
    )
