"""The Gateway API sources. All routes of a Gateway share one EndpointRecordSet."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import replace
from functools import partial
from typing import Any, Final

from controllers.apps.routeparent.controller import setup_route_parent_controller
from controllers.apps.shared.context import AttachedApp, SourceContext, SourceRegistration
from controllers.apps.source.controller import MapFunc, Source, is_loading
from controllers.apps.source.gateway_plan import (
    GATEWAYS,
    HTTP_ROUTES,
    ROUTE_SOURCES,
    Gateway,
    NamespaceLabels,
    Route,
    RouteAcceptance,
    allows_namespace,
    could_attach,
    evaluate_route,
    parse_gateway,
    parse_route,
    plan_endpoint,
    route_hostnames,
)
from controllers.apps.source.plan import DesiredEndpoint, DesiredHostname, Published
from controllers.apps.source.writer import endpoint_key
from controllers.runtime.controller import Controller, Watches
from kube.informer import Change, Informer
from kube.objects import ObjectKey, ObjectMeta

POLL_S: Final = 1.0
GATEWAY_INDEX: Final = "gateway"


class GatewayPlanner:
    """The mapping from Gateways to endpoints, and the informers that it reads."""

    def __init__(self, context: SourceContext) -> None:
        self._context = context.app
        self._endpoints = context.endpoints
        self._grace_s = context.acceptance_grace_s
        self._disabled = set(ROUTE_SOURCES.values()) - context.enabled
        self._gateways = Informer(context.app.client, GATEWAYS, parse_gateway)
        self._routes = [
            Informer(
                context.app.client,
                ref,
                partial(parse_route, ref=ref, source_filter=context.filter),
                other_versions=["v1alpha2"] if ref != HTTP_ROUTES else [],
            )
            for ref, name in ROUTE_SOURCES.items()
            if name in context.enabled
        ]
        related: dict[Informer[Any], MapFunc] = {context.app.namespaces: self._map_namespace}
        for routes in self._routes:
            routes.add_index(GATEWAY_INDEX, _parent_gateways)
            related[routes] = _map_route
        self.source = Source(GATEWAYS, self._gateways, self.plan, related)

    def plan(self, gateway: Gateway, published: Published) -> DesiredEndpoint:
        """Compute a Gateway's endpoint. A hostname that moves is kept until the other Gateway publishes it."""
        loading = any(map(is_loading, self._routes))
        labels = {name.name: meta.labels for name, meta in self._context.namespaces.items()}
        undecodable = self._may_have_unread_route(gateway, labels)
        desired = plan_endpoint(
            gateway,
            [route for routes in self._routes for route in routes.by_index(GATEWAY_INDEX, gateway.meta.key)],
            labels,
            published,
            self._context.wall_clock(),
            self._grace_s,
            unread_sources=ROUTE_SOURCES.values() if loading or undecodable else self._disabled,
        )
        removed = frozenset(published).difference(desired.hostnames)
        pending = self._pending_elsewhere(gateway, removed) if removed else ()
        moving = dict.fromkeys(pending, DesiredHostname(keep_s=self._grace_s, standby=True))
        if moving or loading:
            return replace(desired, hostnames={**desired.hostnames, **moving}, requeue_after_s=POLL_S)
        return desired

    def watch_parents(self, watches: Watches) -> Controller[ObjectKey]:
        return setup_route_parent_controller(self._routes, self._context.recorder, watches)

    def _may_have_unread_route(self, gateway: Gateway, labels: NamespaceLabels) -> bool:
        """Return whether a route that has never been decoded is in a namespace that the Gateway allows."""
        namespaces = {key.namespace for each in self._routes for key in each.undecodable if each.get(key) is None}
        return any(
            allows_namespace(listener, gateway, namespace, labels.get(namespace))
            for namespace in namespaces
            for listener in gateway.listeners
        )

    def _all_routes(self) -> Iterator[Route]:
        return (route for routes in self._routes for _, route in routes.items())

    def _pending_elsewhere(self, gateway: Gateway, hostnames: frozenset[str]) -> Iterator[str]:
        """Yield the hostnames that a route requests from another Gateway, which has no RecordSets for them yet."""
        for route in self._all_routes():
            namespace = self._context.namespaces.get(ObjectKey("", route.meta.namespace))
            labels = namespace.labels if namespace is not None else None
            if not route.active or not could_attach(gateway, route, labels):
                continue
            if evaluate_route(route, self._context.wall_clock(), self._grace_s).acceptance is RouteAcceptance.REJECTED:
                continue
            for key in set(_parent_gateways(route)) - {gateway.meta.key}:
                other = self._gateways.get(key)
                pending = hostnames.intersection(route_hostnames(other, route, labels) if other else route.hostnames)
                if pending and (endpoint := self._endpoints.get(endpoint_key(GATEWAYS, key))) is not None:
                    pending -= {each.hostname for each in endpoint.status.hostnames if each.record_sets}
                yield from pending

    def _map_namespace(self, change: Change[ObjectMeta]) -> Iterator[ObjectKey]:
        """Yield the Gateways with routes in a relabelled namespace, since listeners can select namespaces by label."""
        old, new = change.old, change.new
        if old is not None and new is not None and old.labels == new.labels:
            return
        for route in self._all_routes():
            if route.meta.namespace == change.key.name:
                yield from _parent_gateways(route)


def _map_route(change: Change[Route]) -> Iterator[ObjectKey]:
    for each in (change.old, change.new):
        if each is not None:
            yield from _parent_gateways(each)


def _parent_gateways(route: Route) -> tuple[ObjectKey, ...]:
    return tuple(dict.fromkeys(parent.key for parent in route.parents if parent.is_gateway))


def _attach(context: SourceContext) -> AttachedApp:
    planner = GatewayPlanner(context)
    app = planner.source.attach(context)

    @contextmanager
    def lead() -> Iterator[Sequence[Controller[Any]]]:
        with app.lead() as controllers, closing(Watches()) as watches:
            yield (*controllers, planner.watch_parents(watches))

    return replace(app, lead=lead)


GATEWAY_SOURCES: Final = tuple(
    SourceRegistration(
        name, f"Publish the hostnames of {ref.kind}s. Requires the Gateway API CRDs.", (GATEWAYS, ref), _attach
    )
    for ref, name in ROUTE_SOURCES.items()
)
