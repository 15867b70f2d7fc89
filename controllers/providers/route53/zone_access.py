"""Access to a Route 53 zone from the command line."""

from __future__ import annotations

from contextlib import AbstractAsyncContextManager
from typing import Final

from controllers.providers.shared.zone_access import ZoneAccess, ZoneBackend


def _open_zone(zone_id: str) -> AbstractAsyncContextManager[ZoneBackend]:
    from controllers.providers.route53.ownership_backend import open_route53_backend  # needs the AWS SDK

    return open_route53_backend(zone_id)


ZONE_ACCESS: Final = ZoneAccess("Route 53 hosted zone ID. Uses the default AWS credentials.", _open_zone)
