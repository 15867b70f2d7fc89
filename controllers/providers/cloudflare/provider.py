"""Wiring of the Cloudflare controllers. Imported only when the provider is enabled, because it needs the SDK."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing

from controllers.providers.cloudflare.backend import describe_provider
from controllers.providers.cloudflare.config import CloudflareConfig
from controllers.providers.cloudflare.identity.controller import setup_identity_controller
from controllers.providers.cloudflare.identity.resource import CloudflareIdentity
from controllers.providers.cloudflare.session import AccountRegistry
from controllers.providers.cloudflare.zoneclass.controller import setup_zone_class_controller
from controllers.providers.cloudflare.zoneunit.controller import setup_zone_unit_controller
from controllers.providers.registration import ProviderContext, RunningProvider
from controllers.runtime.controller import Watches
from lib.kube.informer import Informer


@asynccontextmanager
async def lead(
    manager: ProviderContext, identities: Informer[CloudflareIdentity], config: CloudflareConfig
) -> AsyncIterator[RunningProvider]:
    """Set up the provider's controllers for one leadership term."""
    client, context = manager.client, manager.for_controllers(config.binding)
    accounts = AccountRegistry()
    provider = describe_provider(identities.get, accounts, config)
    try:
        with closing(Watches()) as watches:
            controllers = (
                setup_identity_controller(client, context, watches, identities, accounts, config),
                setup_zone_class_controller(client, context, watches, identities, provider),
                setup_zone_unit_controller(client, context, watches, identities, accounts, provider),
            )
            yield RunningProvider(controllers, context.stored_classes.queue)
    finally:
        await accounts.close()
