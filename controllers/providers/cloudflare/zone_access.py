"""Access to a Cloudflare zone from the command line."""

import os
import re
from contextlib import AbstractAsyncContextManager
from typing import Final

from controllers.providers.shared.zone_access import (
    AccountName,
    CloudAccess,
    CloudAccount,
    CloudZone,
    MissingCredentialsError,
    ZoneAccess,
    ZoneBackend,
)
from lib.kube.objects import Manifest

TOKEN_ENV: Final = "CLOUDFLARE_API_TOKEN"


def _open_zone(zone_id: str) -> AbstractAsyncContextManager[ZoneBackend]:
    from controllers.providers.cloudflare.ownership_backend import open_cloudflare_backend  # needs the SDK

    return open_cloudflare_backend(zone_id, _read_token())


async def _list_zones() -> list[CloudZone]:
    from controllers.providers.cloudflare.user_account import list_zones  # needs the SDK

    return await list_zones(_read_token())


async def _read_account(zone_id: str | None) -> CloudAccount:
    from controllers.providers.cloudflare.user_account import read_account  # needs the SDK

    return await read_account(_read_token())


def _account_of(identity: Manifest) -> AccountName | None:
    account = identity.get("status", {}).get("account")
    return AccountName("Cloudflare", account["id"], account["name"]) if account else None


def _read_token() -> str:
    token = os.environ.get(TOKEN_ENV, "").strip()
    if not token:
        raise MissingCredentialsError(f"the environment variable {TOKEN_ENV} must be set")
    # The HTTP client's error for an invalid header would quote the token.
    if not re.fullmatch(r"[!-~]+", token):
        raise MissingCredentialsError(f"{TOKEN_ENV} must contain only the token: printable ASCII without spaces")
    return token


ZONE_ACCESS: Final = ZoneAccess(
    f"Domain or ID of a Cloudflare zone. Reads the API token from {TOKEN_ENV}.",
    _open_zone,
    CloudAccess("Cloudflare", _list_zones, _read_account, _account_of),
)
