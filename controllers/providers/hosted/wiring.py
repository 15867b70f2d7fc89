"""The informers and controllers of the hosted provider."""

from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager, closing

from controllers.core.providercontract.conversion_queue import Converter
from controllers.probe.address import DNS_PORT
from controllers.probe.client import NetworkDnsClient
from controllers.probe.prober import Prober
from controllers.providers.hosted.config import HostedConfig
from controllers.providers.hosted.dnssec.manager import KeyManager
from controllers.providers.hosted.dnssec.parent import ParentMonitor
from controllers.providers.hosted.zoneclass.controller import setup_zone_class_controller
from controllers.providers.hosted.zoneunit.controller import setup_zone_unit_controller
from controllers.providers.hosted.zoneunit.view import HostedInformers
from controllers.providers.registration import (
    AttachedProvider,
    ProviderContext,
    RunningProvider,
)
from controllers.providers.shared.gauges import SERVED_ZONE_INVALID, STALE_SERVERS, UNSERVED_ZONES
from controllers.runtime.controller import Watches


@asynccontextmanager
async def lead(
    manager: ProviderContext,
    informers: HostedInformers,
    prober: Prober,
    config: HostedConfig,
    *,
    converter: Converter | None = None,
) -> AsyncIterator[RunningProvider]:
    """Set up the provider's controllers for one leadership term."""
    client, context = manager.client, manager.for_controllers(config.binding, converter)
    dnssec = KeyManager(client, context, config.dnssec_namespace, ParentMonitor(NetworkDnsClient(), context))
    with closing(Watches()) as watches, ExitStack() as cleanup:
        cleanup.callback(SERVED_ZONE_INVALID.clear)  # Only the leader checks zones.
        cleanup.callback(STALE_SERVERS.clear)
        cleanup.callback(UNSERVED_ZONES.clear)
        controllers = (
            setup_zone_class_controller(client, context, watches),
            *setup_zone_unit_controller(client, context, watches, informers, prober, config.intervals, dnssec),
        )
        async with dnssec.running():
            yield RunningProvider(controllers, context.stored_classes.queue)


def attach(config: HostedConfig, context: ProviderContext) -> AttachedProvider:
    """Create the prober once per process so that withdrawal progress persists across leadership terms."""
    informers = HostedInformers.create(context.client, config)
    prober = Prober(NetworkDnsClient(), DNS_PORT, context.wall_clock)
    return AttachedProvider(lambda: lead(context, informers, prober, config), informers.all)
