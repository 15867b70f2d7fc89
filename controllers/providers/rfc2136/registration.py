"""Registration and controller wiring of the RFC 2136 provider, which the chart disables by default."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from functools import partial
from typing import Final

from controllers.api.group import SECRETS
from controllers.probe.address import DNS_PORT
from controllers.probe.client import NetworkDnsClient
from controllers.providers.registration import (
    AttachedProvider,
    EnabledProvider,
    IdentityKind,
    ProviderContext,
    ProviderRegistration,
    RunningProvider,
)
from controllers.providers.rfc2136.backend import describe_provider
from controllers.providers.rfc2136.config import BINDING, NAME, Rfc2136Config
from controllers.providers.rfc2136.contract import ENDPOINT, provider_manifest
from controllers.providers.rfc2136.identity.controller import KeyRing, setup_identity_controller
from controllers.providers.rfc2136.identity.resource import (
    IDENTITY_CONDITIONS,
    KINDS,
    RFC2136_IDENTITIES,
    Rfc2136Identity,
    parse_identity,
)
from controllers.providers.rfc2136.zoneclass.controller import setup_zone_class_controller
from controllers.providers.rfc2136.zoneunit.controller import setup_zone_unit_controller
from controllers.providers.shared.lifecycle.protocol import Identities
from controllers.runtime.controller import Watches
from controllers.runtime.rbac import allow
from lib.base.ratelimit import KeyedRateLimiter, RateLimitPolicy
from lib.kube.informer import Informer

QUERIES_PER_S: Final = 500.0
"""The rate of queries to each name server while records wait to be served."""


@asynccontextmanager
async def lead(
    manager: ProviderContext, identities: Informer[Rfc2136Identity], config: Rfc2136Config
) -> AsyncIterator[RunningProvider]:
    """Set up the provider's controllers for one leadership term."""
    client, context = manager.client, manager.for_controllers(config.binding)
    key_ring = KeyRing()
    network = NetworkDnsClient(KeyedRateLimiter(RateLimitPolicy(QUERIES_PER_S)), NAME)
    source = Identities(RFC2136_IDENTITIES.kind, identities.get, key_ring.get)
    provider = describe_provider(source, network, config.intervals)
    with closing(Watches()) as watches:
        controllers = (
            setup_identity_controller(client, context, watches, identities, key_ring, config.intervals.secret_poll_s),
            setup_zone_class_controller(client, context, watches, identities, provider),
            setup_zone_unit_controller(client, context, watches, identities, key_ring, provider),
        )
        yield RunningProvider(controllers, context.stored_classes.queue)


def enable_rfc2136(config: Rfc2136Config) -> EnabledProvider:
    return EnabledProvider(partial(_attach, config), KINDS)


def _attach(config: Rfc2136Config, context: ProviderContext) -> AttachedProvider:
    identities = Informer(context.client, RFC2136_IDENTITIES, parse_identity)
    return AttachedProvider(lambda: lead(context, identities, config), (identities,))


RFC2136: Final = ProviderRegistration(
    name=NAME,
    title="RFC 2136",
    binding=BINDING,
    provider_manifest=provider_manifest,
    configure=lambda options: enable_rfc2136(Rfc2136Config(options.binding)),
    endpoint=ENDPOINT,
    kinds=KINDS,
    identity=IdentityKind(RFC2136_IDENTITIES, IDENTITY_CONDITIONS, ("tsig", "secretRef")),
    permissions=allow(SECRETS, ("get",)),
    egress_ports=(DNS_PORT,),
    record_adoption={"enabled": True, "match": "Targets"},
    enabled=False,
)
