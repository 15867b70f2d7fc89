"""Wiring of the Cloudflare controllers. Imported only when the provider is enabled, because it needs the SDK."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing

from controllers.providers.cloudflare.backend import describe_provider
from controllers.providers.cloudflare.config import CloudflareConfig
from controllers.providers.cloudflare.identity.controller import setup_identity_controller
from controllers.providers.cloudflare.session import AccountRegistry, CloudflareInformers
from controllers.providers.cloudflare.zoneclass.controller import setup_zone_class_controller
from controllers.providers.cloudflare.zoneunit.controller import setup_zone_unit_controller
from controllers.providers.registration import AttachedProvider, ProviderContext, RunningProvider
from controllers.runtime.controller import Watches


def attach(config: CloudflareConfig, context: ProviderContext) -> AttachedProvider:
    """Create the provider's informers for a manager."""
    informers = CloudflareInformers.create(context)
    return AttachedProvider(lambda: lead(context, informers, config), (informers.identities,))


@asynccontextmanager
async def lead(
    manager: ProviderContext, informers: CloudflareInformers, config: CloudflareConfig
) -> AsyncIterator[RunningProvider]:
    """Set up the provider's controllers for one leadership term."""
    client, context = manager.client, manager.for_controllers(config.binding)
    accounts = AccountRegistry()
    provider = describe_provider(informers.identities.get, accounts, config)
    try:
        with closing(Watches()) as watches:
            controllers = (
                setup_identity_controller(client, context, watches, informers, accounts, config),
                setup_zone_class_controller(client, context, watches, informers.identities, provider),
                setup_zone_unit_controller(client, context, watches, informers.identities, accounts, provider),
            )
            yield RunningProvider(controllers, context.stored_classes.queue)
    finally:
        await accounts.close()
