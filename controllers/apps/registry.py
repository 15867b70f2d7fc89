"""Registration and configuration of the endpoint controller and its sources."""

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace
from typing import Any, Final

from controllers.api.endpoint import EndpointRecordSet
from controllers.apps.endpoint.conversion_client import CONVERSION_TIMEOUT_S
from controllers.apps.endpoint.hostname_controller import HostnameController
from controllers.apps.endpoint.inputs import EndpointInformers
from controllers.apps.endpoint.limit import MAX_HOSTNAMES_PER_NAMESPACE
from controllers.apps.include import controller as include
from controllers.apps.reverse import controller as reverse
from controllers.apps.shared.context import AppContext, AttachedApp, SourceContext
from controllers.apps.shared.deletion_delay import DELETION_DELAY_S, DeletionDelay
from controllers.apps.shared.nodes import NodeSettings
from controllers.apps.source.dns_endpoint import DNS_ENDPOINT_SOURCE
from controllers.apps.source.gateway import LISTENER_SET_SOURCE, ROUTE_REGISTRATIONS
from controllers.apps.source.gateway_plan import ACCEPTANCE_GRACE_S
from controllers.apps.source.ingress import INGRESS_SOURCE
from controllers.apps.source.istio import ISTIO_GATEWAY_SOURCE, VIRTUAL_SERVICE_SOURCE
from controllers.apps.source.node import NODE_SOURCE
from controllers.apps.source.service import SERVICE_SOURCES
from controllers.apps.source.traefik import INGRESS_ROUTES, TRAEFIK_SOURCE
from controllers.apps.source.writer import NO_TARGETS_GRACE_S, manager_label
from controllers.runtime.controller import Controller
from lib.kube.informer import Informer

_SOURCES_BY_KIND: Final = {
    "Service": SERVICE_SOURCES,
    "Ingress": (INGRESS_SOURCE,),
    **{ref.kind: (source,) for ref, source in ROUTE_REGISTRATIONS.items()},
    "DNSEndpoint": (DNS_ENDPOINT_SOURCE,),
    **{ref.kind: (TRAEFIK_SOURCE,) for ref in INGRESS_ROUTES},
    "IstioGateway": (ISTIO_GATEWAY_SOURCE,),
    "VirtualService": (VIRTUAL_SERVICE_SOURCE,),
    "Node": (NODE_SOURCE,),
}
SOURCES: Final = (
    *dict.fromkeys(source for sources in _SOURCES_BY_KIND.values() for source in sources),
    LISTENER_SET_SOURCE,  # It has no EndpointRecordSets of its own.
)
DEFAULT_SOURCES: Final = frozenset(source.name for source in SOURCES if source.enabled)


@dataclass(frozen=True, slots=True)
class AppsConfig:
    """Settings for the endpoint controller and its sources.

    RecordSets are created in `record_set_namespace`, or in their EndpointRecordSet's namespace if it is None.
    Existing EndpointRecordSets are published even if no source for their kind is enabled. The grace periods set how
    long records are kept after a route is rejected or an object loses all its addresses. The Services in
    `istio_namespaces` can supply the addresses of Istio Gateways in any namespace. `max_hostnames` is for each namespace.
    The source for Nodes requires `nodes`.
    """

    record_set_namespace: str | None = None
    sources: frozenset[str] = DEFAULT_SOURCES
    istio_namespaces: frozenset[str] = frozenset()
    nodes: NodeSettings | None = None
    conversion_timeout_s: float = CONVERSION_TIMEOUT_S
    acceptance_grace_s: float = ACCEPTANCE_GRACE_S
    no_targets_grace_s: float = NO_TARGETS_GRACE_S
    deletion_delay_s: float = DELETION_DELAY_S
    max_hostnames: int = MAX_HOSTNAMES_PER_NAMESPACE


def attach_apps(config: AppsConfig, context: AppContext) -> Iterator[AttachedApp]:
    """Create the endpoint, include and reverse apps, and the enabled sources. Call this before starting any informer."""
    context = replace(context, disabled_managers=_disabled_managers(config.sources))
    delay = DeletionDelay(config.deletion_delay_s)
    informers = EndpointInformers.create(context)

    @contextmanager
    def lead() -> Iterator[Sequence[Controller[Any]]]:
        app = HostnameController(
            context, informers, delay, config.record_set_namespace, config.conversion_timeout_s, config.max_hostnames
        )
        with closing(app):
            yield app.controller, app.statuses.controller

    yield AttachedApp(lead, (informers.endpoints, informers.capabilities))
    yield include.attach(context, config.record_set_namespace)
    yield reverse.attach(context)
    yield from attach_enabled_sources(config, context, informers.endpoints, delay)


def attach_enabled_sources(
    config: AppsConfig, context: AppContext, endpoints: Informer[EndpointRecordSet], delay: DeletionDelay
) -> Iterator[AttachedApp]:
    """Create the apps of the enabled sources."""
    source_context = SourceContext(
        context,
        endpoints,
        config.acceptance_grace_s,
        config.no_targets_grace_s,
        config.sources,
        delay,
        config.istio_namespaces,
        config.nodes,
    )
    for attach in dict.fromkeys(source.attach for source in SOURCES if source.name in config.sources):
        yield attach(source_context)


def _disabled_managers(enabled: frozenset[str]) -> frozenset[str]:
    """Return the managed-by labels of the kinds that have no enabled source, and thus no controller."""
    kinds = (kind for kind, sources in _SOURCES_BY_KIND.items() if enabled.isdisjoint(each.name for each in sources))
    return frozenset(map(manager_label, kinds))
