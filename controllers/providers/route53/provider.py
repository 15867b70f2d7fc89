"""Wiring of the Route 53 controllers. Imported only when the provider is enabled, because it needs the AWS SDK."""

from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, closing
from typing import Final

from controllers.providers.registration import ProviderContext, RunningProvider
from controllers.providers.route53.backend import describe_provider
from controllers.providers.route53.config import BURST_REQUESTS, Route53Config
from controllers.providers.route53.identity.controller import setup_identity_controller
from controllers.providers.route53.identity.resource import Route53Identity
from controllers.providers.route53.session import SessionCache
from controllers.providers.route53.zoneclass.controller import setup_zone_class_controller
from controllers.providers.route53.zoneunit.controller import setup_zone_unit_controller
from controllers.runtime.controller import Watches
from lib.base.ratelimit import KeyedRateLimiter, RateLimitPolicy
from lib.kube.informer import Informer

THREADS: Final = 16


@asynccontextmanager
async def lead(
    manager: ProviderContext, identities: Informer[Route53Identity], config: Route53Config
) -> AsyncIterator[RunningProvider]:
    """Set up the provider's controllers for one leadership term."""
    client, context = manager.client, manager.for_controllers(config.binding)
    executor = ThreadPoolExecutor(THREADS, thread_name_prefix="route53")
    sessions = SessionCache(config.endpoint_url, context.wall_clock)
    limiters = KeyedRateLimiter(RateLimitPolicy(config.requests_per_s, BURST_REQUESTS), context.now)
    provider = describe_provider(
        identities.get, sessions, limiters, executor, config.intervals, context.now, config.max_pending_changes
    )
    try:
        with closing(Watches()) as watches:
            controllers = (
                setup_identity_controller(client, context, watches, identities, config, sessions, executor),
                setup_zone_class_controller(client, context, watches, identities, provider),
                setup_zone_unit_controller(client, context, watches, identities, provider),
            )
            yield RunningProvider(controllers, context.stored_classes.queue)
    finally:
        # Requests in flight end by their own timeout and must not delay the handover of leadership.
        executor.shutdown(wait=False, cancel_futures=True)
