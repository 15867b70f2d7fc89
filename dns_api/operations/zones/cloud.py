"""Connecting a zone to the user's account at a cloud provider, with the credentials of whoever runs the command.

Only commands may call this module. The environment of the console belongs to its operator, not to the signed-in user.
"""

from contextlib import suppress
from dataclasses import replace

from controllers.api.meta import ProviderRef
from controllers.providers.shared.zone_access import CloudAccess, MissingCredentialsError
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.zone_access import find_cloud_access, is_domain, resolve_zone_id
from dns_api.operations.zones.connection import CloudConnection, read_class_account
from dns_api.operations.zones.lifecycle import NoZoneClassError, ZoneRequest, build_zone
from lib.kube.client import Client
from ownership.errors import BackendError


async def with_cloud_account(client: Client, request: ZoneRequest) -> ZoneRequest:
    """Add the user's account to a request for a cloud provider, unless an existing ZoneClass fits.

    A team that uses a shared ZoneClass therefore needs no credentials. Raises CommandError or KubeError.
    """
    if request.provider is None or (cloud := find_cloud_access(request.provider.name)) is None:
        return request
    with suppress(NoZoneClassError):
        *_, zone = await build_zone(client, request)
        if request.adopted_id:
            await _require_same_account(client, cloud, StoredZone.parse(zone), request.adopted_id)
        return request
    try:
        account = await cloud.read_account(request.adopted_id)
    except (MissingCredentialsError, BackendError) as error:
        problem = f"cannot connect {request.domain} to {cloud.title}: {error}"
        raise CommandError(f"{problem}\n  to use an existing ZoneClass, set --zone-class NAMESPACE/NAME") from error
    return replace(request, connection=CloudConnection(request.provider, account, bool(request.adopted_id)))


async def _require_same_account(client: Client, cloud: CloudAccess, zone: StoredZone, zone_id: str) -> None:
    """Refuse to adopt a zone of the user's account through an existing ZoneClass of another account."""
    # A team can adopt a zone by its ID without any credentials. The manager then checks the account.
    with suppress(MissingCredentialsError, BackendError):
        own, used = (await cloud.read_account(zone_id)).name, await read_class_account(client, zone)
        if used is not None and used != own:
            raise CommandError(
                f"your credentials are for {own}, but ZoneClass {zone.class_key} uses {used}",
                "choose a ZoneClass of the zone's account, or exclude the zone in this class's spec.allowedZones",
            )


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
