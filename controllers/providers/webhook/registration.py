"""Registration and controller wiring of the webhook provider, which the chart disables by default."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from typing import Final

import aiohttp

from controllers.providers.registration import (
    AttachedProvider,
    EnabledProvider,
    FlagError,
    ProviderContext,
    ProviderFlag,
    ProviderOptions,
    ProviderRegistration,
    RunningProvider,
)
from controllers.providers.webhook.backend import describe_provider
from controllers.providers.webhook.config import BINDING, NAME, WebhookConfig, load_endpoints
from controllers.providers.webhook.contract import ENDPOINT, provider_manifest
from controllers.providers.webhook.zoneclass.controller import setup_zone_class_controller
from controllers.providers.webhook.zoneunit.controller import setup_zone_unit_controller
from controllers.runtime.controller import Watches
from lib.kube.http_transport import FencedRequest

ENDPOINTS_FLAG: Final = ProviderFlag(
    "endpoints", "", "The external-dns webhooks that ZoneClasses may use: a YAML file, or a JSON list."
)


@asynccontextmanager
async def lead(manager: ProviderContext, config: WebhookConfig) -> AsyncIterator[RunningProvider]:
    """Set up the provider's controllers for one leadership term."""
    client, context = manager.client, manager.for_controllers(config.binding)
    # A reused connection can fail after it was idle, which would make the outcome of a change unknown.
    connector = aiohttp.TCPConnector(force_close=True)
    async with aiohttp.ClientSession(connector=connector, request_class=FencedRequest) as session:
        provider = describe_provider(config, session, context.now, context.wall_clock)
        with closing(Watches()) as watches:
            controllers = (
                setup_zone_class_controller(client, context, watches, provider),
                setup_zone_unit_controller(client, context, watches, provider),
            )
            yield RunningProvider(controllers, context.stored_classes.queue)


def enable_webhook(config: WebhookConfig) -> EnabledProvider:
    return EnabledProvider(lambda context: AttachedProvider(lambda: lead(context, config)))


def _configure(options: ProviderOptions) -> EnabledProvider:
    try:
        endpoints = load_endpoints(str(options.flags.get(ENDPOINTS_FLAG.name, "")))
    except ValueError as error:
        raise FlagError(ENDPOINTS_FLAG.name, str(error)) from error
    return enable_webhook(WebhookConfig(endpoints, options.binding))


WEBHOOK: Final = ProviderRegistration(
    name=NAME,
    title="external-dns webhook",
    binding=BINDING,
    provider_manifest=provider_manifest,
    configure=_configure,
    endpoint=ENDPOINT,
    flags=(ENDPOINTS_FLAG,),
    egress_ports=(443,),  # The sidecars share the manager's pod.
    record_adoption={"enabled": True, "match": "Targets"},
    enabled=False,
)
