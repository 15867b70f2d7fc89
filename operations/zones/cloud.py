"""Connecting a zone to the user's account at a cloud provider, with the credentials of whoever runs the command.

Only commands may call this module. The environment of the console belongs to its operator, not to the signed-in user.
"""

from __future__ import annotations

from dataclasses import replace

from controllers.api.meta import ProviderRef
from controllers.providers.shared.zone_access import MissingCredentialsError
from kube.client import Client
from operations.output.errors import CommandError
from operations.read.zone_access import find_cloud_access, is_domain, resolve_zone_id
from operations.zones.connection import CloudConnection
from operations.zones.lifecycle import NoZoneClassError, ZoneRequest, build_zone
from ownership.errors import BackendError


async def with_cloud_account(client: Client, request: ZoneRequest) -> ZoneRequest:
    """Add the user's account to a request for a cloud provider, unless an existing ZoneClass fits.

    A team that uses a shared ZoneClass therefore needs no credentials. Raises CommandError or KubeError.
    """
    if request.provider is None or (cloud := find_cloud_access(request.provider.name)) is None:
        return request
    if await _has_class(client, request):
        return request
    try:
        account = await cloud.read_account(request.adopted_id)
    except (MissingCredentialsError, BackendError) as error:
        problem = f"cannot connect {request.domain} to {cloud.title}: {error}"
        raise CommandError(f"{problem}\n  to use an existing ZoneClass, set --zone-class NAMESPACE/NAME") from error
    return replace(request, connection=CloudConnection(request.provider, account, bool(request.adopted_id)))


async def _has_class(client: Client, request: ZoneRequest) -> bool:
    try:
        await build_zone(client, request)
    except NoZoneClassError:
        return False
    return True


async def resolve_adopted_zone(provider: ProviderRef | None, text: str | None) -> str | None:
    """Return the zone ID for the value of --adopt-zone, which can be a domain. Raises CommandError."""
    if text is None or not is_domain(text):
        return text
    if provider is None:
        raise CommandError(f"to find the zone {text} by its domain, set --provider, such as route53 or cloudflare")
    try:
        return await resolve_zone_id(provider.name, text)
    except (MissingCredentialsError, BackendError) as error:
        raise CommandError(f"cannot adopt {text}: {error}") from error
