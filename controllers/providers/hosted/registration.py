"""Registration and controller wiring of the hosted provider."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager, closing
from functools import partial
from typing import Final

from controllers.api.group import DNSSEC_NAMESPACE, ENDPOINT_SLICES, HOSTED_ZONES
from controllers.core.providercontract.conversion_queue import Converter
from controllers.core.providercontract.extension_kind import ExtensionKind
from controllers.probe.address import DNS_PORT
from controllers.probe.client import NetworkDnsClient
from controllers.probe.prober import Prober
from controllers.providers.hosted.config import BINDING, SERVER_SERVICE, HostedConfig
from controllers.providers.hosted.contract import ENDPOINT, HOSTED_ZONE, RECORD_STYLE, provider_manifest
from controllers.providers.hosted.dnssec.manager import KeyManager
from controllers.providers.hosted.dnssec.parent import ParentMonitor
from controllers.providers.hosted.zoneclass.controller import setup_zone_class_controller
from controllers.providers.hosted.zoneunit.controller import setup_zone_unit_controller
from controllers.providers.hosted.zoneunit.view import HostedInformers
from controllers.providers.registration import (
    AttachedProvider,
    EnabledProvider,
    ProviderContext,
    ProviderFlag,
    ProviderOptions,
    ProviderRegistration,
    RunningProvider,
)
from controllers.providers.shared.gauges import SERVED_ZONE_INVALID, STALE_SERVERS, UNSERVED_ZONES
from controllers.runtime.controller import Watches
from controllers.runtime.rbac import OWN_NAMESPACE, READ_VERBS, WATCH_VERBS, WRITE_VERBS, allow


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


KINDS: Final = (ExtensionKind(HOSTED_ZONE, publishes_zone=True),)


def enable_hosted(config: HostedConfig) -> EnabledProvider:
    return EnabledProvider(partial(_attach, config), KINDS)


def _attach(config: HostedConfig, context: ProviderContext) -> AttachedProvider:
    """Create the prober once per process so that withdrawal progress persists across leadership terms."""
    informers = HostedInformers.create(context.client, config)
    prober = Prober(NetworkDnsClient(), DNS_PORT, context.wall_clock)
    return AttachedProvider(lambda: lead(context, informers, prober, config), informers.all)


def _configure(options: ProviderOptions) -> EnabledProvider:
    service = str(options.flags.get("server_service", SERVER_SERVICE))
    keys = str(options.flags.get("dnssec_namespace", ""))
    return enable_hosted(HostedConfig(options.namespace, service, options.binding, dnssec_namespace=keys))


HOSTED: Final = ProviderRegistration(
    name="hosted",
    title="hosted",
    binding=BINDING,
    provider_manifest=provider_manifest,
    configure=_configure,
    endpoint=ENDPOINT,
    records=RECORD_STYLE,
    kinds=KINDS,
    permissions=(
        allow(HOSTED_ZONES, READ_VERBS + WRITE_VERBS) | allow(ENDPOINT_SLICES, WATCH_VERBS, namespace=OWN_NAMESPACE)
    ),
    flags=(
        ProviderFlag(
            "server_service",
            SERVER_SERVICE,
            "Service whose ready endpoints are the name servers.",
            manager_only=True,
        ),
        ProviderFlag(
            "dnssec_namespace",
            "",
            "Dedicated namespace for the Secrets that hold DNSSEC keys. Required to sign zones.",
            manager_only=True,
            up_value=DNSSEC_NAMESPACE,
        ),
    ),
    enabled=False,
)
