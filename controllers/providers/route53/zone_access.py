"""Access to a Route 53 zone from the command line."""

from contextlib import AbstractAsyncContextManager
from typing import Final

from controllers.providers.shared.zone_access import (
    AccountName,
    CloudAccess,
    CloudAccount,
    CloudZone,
    ZoneAccess,
    ZoneBackend,
)
from lib.kube.objects import Manifest


def _open_zone(zone_id: str) -> AbstractAsyncContextManager[ZoneBackend]:
    from controllers.providers.route53.ownership_backend import open_route53_backend  # needs the AWS SDK

    return open_route53_backend(zone_id)


async def _list_zones() -> list[CloudZone]:
    from controllers.providers.route53.user_account import list_zones  # needs the AWS SDK

    return await list_zones()


async def _read_account(zone_id: str | None) -> CloudAccount:
    from controllers.providers.route53.user_account import read_account  # needs the AWS SDK

    return await read_account(zone_id)


def _account_of(identity: Manifest) -> AccountName | None:
    account_id = identity.get("spec", {}).get("accountID")
    return AccountName("AWS", account_id) if account_id else None


ZONE_ACCESS: Final = ZoneAccess(
    "Domain or ID of a Route 53 hosted zone. Uses the default AWS credentials.",
    _open_zone,
    CloudAccess("Route 53", _list_zones, _read_account, _account_of),
)
