"""Access to a zone behind a webhook from the command line."""

from contextlib import AbstractAsyncContextManager
from typing import Final

from controllers.providers.shared.zone_access import MissingCredentialsError, ZoneAccess, ZoneBackend


def _open_zone(zone_id: str) -> AbstractAsyncContextManager[ZoneBackend]:
    from controllers.providers.webhook.live_zone import open_webhook_zone  # needs the manager's libraries

    domain, _, url = zone_id.partition("@")
    if not domain or not url.startswith(("http://", "https://")):
        raise MissingCredentialsError("must be DOMAIN@URL, such as example.com@http://127.0.0.1:8888")
    return open_webhook_zone(domain.lower().removesuffix("."), url)


ZONE_ACCESS: Final = ZoneAccess("A zone behind an external-dns webhook, written as DOMAIN@URL.", _open_zone)
