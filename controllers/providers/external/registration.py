"""The provider's controllers as the manager runs them: classes, zones, and the rounds that ask servers.

Owns registration only.

The provider as a part of the product. Off unless it is switched on.
"""

from __future__ import annotations

from functools import partial
from typing import Final

from controllers.core.providercontract.conversion_queue import Converter
from controllers.probe.client import NetworkDnsClient
from controllers.probe.prober import Prober
from controllers.providers.external.config import BINDING, ExternalConfig
from controllers.providers.external.contract import ENDPOINT, provider_manifest
from controllers.providers.external.parameters import ProbeSettings, evaluate_parameters
from controllers.providers.external.zoneunit.controller import ZoneUnitReconciler
from controllers.providers.shared.context import ControllerContext, ProviderContext
from controllers.providers.shared.controllers import ProbingProvider, ProviderControllers
from controllers.providers.shared.registration import (
    AttachedProvider,
    EnabledProvider,
    ProviderOptions,
    ProviderRegistration,
)
from kube.ratelimit import KeyedRateLimiter, RateLimitPolicy


class ExternalProvider(ProbingProvider[ProbeSettings]):
    """Everything of the provider while its manager leads; `converter` asks the conversion webhook of our Provider, if it has one."""

    def __init__(
        self, context: ProviderContext, prober: Prober, config: ExternalConfig, *, converter: Converter | None = None
    ) -> None:
        super().__init__("external", context, prober)
        self.provider_controllers = ProviderControllers(
            "external", context, config.binding, evaluate_parameters, self._make_reconciler, converter=converter
        )

    def _make_reconciler(self, context: ControllerContext) -> ZoneUnitReconciler:
        return ZoneUnitReconciler(context, self.scheduler)


def enable_external(config: ExternalConfig) -> EnabledProvider:
    """Return the provider with a configuration."""
    return EnabledProvider(partial(_attach, config))


def _attach(config: ExternalConfig, context: ProviderContext) -> AttachedProvider:
    """The pace outlives a leadership: servers do not care who of us asks."""
    prober = Prober(
        NetworkDnsClient(KeyedRateLimiter(RateLimitPolicy(config.queries_per_s))), config.port, context.wall_clock
    )
    return AttachedProvider(lambda: ExternalProvider(context, prober, config))


def _configure(options: ProviderOptions) -> EnabledProvider:
    return enable_external(ExternalConfig(options.binding))


EXTERNAL: Final = ProviderRegistration(
    name="external",
    title="external",
    binding=BINDING,
    provider_manifest=provider_manifest,
    configure=_configure,
    endpoint=ENDPOINT,
    enabled=False,
)
