"""Registration and controller wiring of the external provider, which the chart disables by default."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from functools import partial
from typing import Final

from controllers.probe.client import NetworkDnsClient
from controllers.probe.prober import Prober
from controllers.providers.external.config import BINDING, ExternalConfig
from controllers.providers.external.contract import ENDPOINT, provider_manifest
from controllers.providers.external.zoneclass.controller import setup_zone_class_controller
from controllers.providers.external.zoneunit.controller import setup_zone_unit_controller
from controllers.providers.registration import (
    AttachedProvider,
    EnabledProvider,
    ProviderContext,
    ProviderRegistration,
    RunningProvider,
)
from controllers.runtime.controller import Watches
from lib.base.ratelimit import KeyedRateLimiter, RateLimitPolicy


@asynccontextmanager
async def lead(manager: ProviderContext, prober: Prober, config: ExternalConfig) -> AsyncIterator[RunningProvider]:
    """Set up the provider's controllers for one leadership term."""
    client, context = manager.client, manager.for_controllers(config.binding)
    with closing(Watches()) as watches:
        controllers = (
            setup_zone_class_controller(client, context, watches),
            *setup_zone_unit_controller(client, context, watches, prober),
        )
        yield RunningProvider(controllers, context.stored_classes.queue)


def enable_external(config: ExternalConfig) -> EnabledProvider:
    return EnabledProvider(partial(_attach, config))


def _attach(config: ExternalConfig, context: ProviderContext) -> AttachedProvider:
    """Create the prober once per process so that its rate limits persist across leadership terms."""
    prober = Prober(
        NetworkDnsClient(KeyedRateLimiter(RateLimitPolicy(config.queries_per_s))), config.port, context.wall_clock
    )
    return AttachedProvider(lambda: lead(context, prober, config))


EXTERNAL: Final = ProviderRegistration(
    name="external",
    title="external",
    binding=BINDING,
    provider_manifest=provider_manifest,
    configure=lambda options: enable_external(ExternalConfig(options.binding)),
    endpoint=ENDPOINT,
    enabled=False,
)
