"""The provider's controllers as the manager runs them, and which zones a change of a snapshot or of the name servers concerns.

Owns event mapping and registration only.

The provider as a part of the product.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import Final

from controllers.api.zone_unit import ZoneUnit
from controllers.core.providercontract.conversion_queue import Converter
from controllers.core.providercontract.extension_kind import ExtensionKind
from controllers.probe.address import DNS_PORT
from controllers.probe.client import NetworkDnsClient
from controllers.probe.prober import Prober
from controllers.probe.round import Server
from controllers.providers.hosted.config import BINDING, SERVER_SERVICE, HostedConfig
from controllers.providers.hosted.contract import ENDPOINT, HOSTED_ZONE, provider_manifest
from controllers.providers.hosted.parameters import Parameters, evaluate_parameters
from controllers.providers.hosted.servers import ServerSlice, live_endpoints
from controllers.providers.hosted.zoneunit.controller import ZoneUnitReconciler
from controllers.providers.hosted.zoneunit.view import HostedInformers, HostedObject, ManifestObject
from controllers.providers.shared.context import DOMAIN_INDEX, ControllerContext, ProviderContext
from controllers.providers.shared.controllers import ProbingProvider, ProviderControllers, old_and_new
from controllers.providers.shared.registration import (
    AttachedProvider,
    EnabledProvider,
    ProviderFlag,
    ProviderOptions,
    ProviderRegistration,
)
from kube.informer import Change
from kube.objects import ObjectKey


class HostedProvider(ProbingProvider[Parameters]):
    """The controllers of the provider; `controllers` and `conversions` are what the manager runs while it leads.

    `converter` asks the conversion webhook of our Provider, if it has one.
    """

    def __init__(
        self,
        context: ProviderContext,
        informers: HostedInformers,
        prober: Prober,
        config: HostedConfig,
        *,
        converter: Converter | None = None,
    ) -> None:
        self._shared = context.informers
        self._informers = informers
        self._config = config
        self._live: tuple[Server, ...] = ()
        super().__init__("hosted", context, prober)
        self.provider_controllers = ProviderControllers(
            "hosted",
            context,
            config.binding,
            evaluate_parameters,
            self._make_reconciler,
            affected_zones=lambda unit: self._zones_for_domain(unit.spec.zone.domain_name),
            converter=converter,
        )
        self.provider_controllers.watch(informers.hosted_zones, self.zones_for_hosted_zone)
        self.provider_controllers.watch(informers.endpoint_slices, self.zones_for_endpoint_slice)

    def zones_for_hosted_zone(self, change: Change[HostedObject]) -> Iterator[ObjectKey]:
        """The zone; when a manifest came or has gone, every zone that claims its domain too."""
        if change.new is None:
            self._reconciler.forget_object(change.key)
        for obj in old_and_new(change):
            yield obj.zone_key
        if change.old is None or change.new is None:
            domains = {obj.spec.domain_name for obj in old_and_new(change) if isinstance(obj, ManifestObject)}
            for domain in domains:
                yield from self._zones_for_domain(domain)

    def zones_for_endpoint_slice(self, change: Change[ServerSlice]) -> Iterator[ObjectKey]:
        """Every zone, when the set of live servers has changed."""
        live = live_endpoints(each for _, each in self._informers.endpoint_slices.items())
        if live != self._live:
            self._live = live
            yield from self.provider_controllers.all_zones()

    def _make_reconciler(self, context: ControllerContext) -> ZoneUnitReconciler:
        self._reconciler = ZoneUnitReconciler(context, self._informers, self._config.intervals, self.scheduler)
        return self._reconciler

    def _zones_for_domain(self, domain: str | None) -> Iterator[ObjectKey]:
        """Yield every zone that claims a domain."""
        units: list[ZoneUnit] = self._shared.zone_units.by_index(DOMAIN_INDEX, domain)
        yield from (unit.spec.zone.ref.key for unit in units)


KINDS: Final = (ExtensionKind(HOSTED_ZONE, publishes_zone=True),)


def enable_hosted(config: HostedConfig) -> EnabledProvider:
    """Return the provider with a configuration."""
    return EnabledProvider(partial(_attach, config), KINDS)


def _attach(config: HostedConfig, context: ProviderContext) -> AttachedProvider:
    """The prober outlives a leadership, and its clock with it: half a proof of a withdrawal is lost with the process only."""
    informers = HostedInformers.create(context.client, config)
    prober = Prober(NetworkDnsClient(), DNS_PORT, context.wall_clock)
    return AttachedProvider(lambda: HostedProvider(context, informers, prober, config), informers.all)


def _configure(options: ProviderOptions) -> EnabledProvider:
    service = str(options.flags.get("server_service", SERVER_SERVICE))
    return enable_hosted(HostedConfig(options.namespace, service, options.binding))


HOSTED: Final = ProviderRegistration(
    name="hosted",
    title="hosted",
    binding=BINDING,
    provider_manifest=provider_manifest,
    configure=_configure,
    endpoint=ENDPOINT,
    kinds=KINDS,
    flags=(
        ProviderFlag(
            "server_service",
            SERVER_SERVICE,
            "Service whose ready endpoints are the name servers.",
            manager_only=True,
        ),
    ),
    enabled=False,
)
