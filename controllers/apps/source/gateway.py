"""The Gateway API sources. Each route has an EndpointRecordSet in its own namespace, like an Ingress."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from functools import partial
from typing import Any, Final

from controllers.apps.shared.context import AttachedApp, SourceContext, SourceRegistration
from controllers.apps.source.controller import MapFunc, Source, attach_sources, keep_while_unknown
from controllers.apps.source.gateway_plan import (
    GATEWAYS,
    HTTP_ROUTES,
    LISTENER_SETS,
    ROUTE_SOURCES,
    Gateway,
    Route,
    evaluate_route,
    parse_gateway,
    parse_route,
    plan_route,
)
from controllers.apps.source.plan import DesiredEndpoint, Published
from controllers.runtime.controller import old_and_new
from kube.informer import Change, Informer
from kube.objects import ObjectKey, ObjectMeta, ResourceRef

_GATEWAY_INDEX: Final = "gateway"
_NAMESPACE_INDEX: Final = "namespace"


class RoutePlanner:
    """The mapping from routes to endpoints, and the informer of Gateways that all kinds of routes share."""

    def __init__(self, context: SourceContext) -> None:
        self._context = context
        self._gateways = Informer(context.app.client, GATEWAYS, parse_gateway)

    def create_source(self, ref: ResourceRef) -> Source[Route]:
        """Create the source for one kind of route."""
        app = self._context.app
        parse = partial(parse_route, ref=ref, source_filter=self._context.filter)
        routes = Informer(app.client, ref, parse, other_versions=["v1alpha2"] if ref != HTTP_ROUTES else [])
        routes.add_index(_GATEWAY_INDEX, lambda each: each.gateways)
        routes.add_index(_NAMESPACE_INDEX, lambda each: [each.meta.namespace])
        related: dict[Informer[Any], MapFunc] = {
            self._gateways: partial(_map_gateway, routes),
            app.namespaces: partial(_map_namespace, routes),
        }
        return Source(ref, routes, self.plan, related)

    def plan(self, route: Route, published: Published) -> DesiredEndpoint:
        """Compute a route's endpoint from the cached Gateways."""
        if route.gateways and (kept := keep_while_unknown([self._gateways], published)):
            return route.annotations.apply(kept, published)
        gateways = []
        for key in route.gateways:
            gateway = self._gateways.get(key)
            if gateway is None and key in self._gateways.undecodable:
                route = replace(route, annotations=route.annotations.blocked_by(f"Gateway {key} is malformed"))
            if gateway is not None and not gateway.meta.deleting:
                gateways.append(gateway)
        app = self._context.app
        namespace = app.namespaces.get(ObjectKey("", route.meta.namespace))
        labels = namespace.labels if namespace is not None else None
        evaluation = evaluate_route(route, app.wall_clock(), self._context.acceptance_grace_s)
        return plan_route(route, gateways, labels, published, evaluation)


def _map_gateway(routes: Informer[Route], change: Change[Gateway]) -> Iterable[ObjectKey]:
    """Return a Gateway's routes if it has changed for them. Its status also changes whenever a route is attached."""
    states = [(each.meta.deleting, each.annotations, each.listeners, each.addresses) for each in old_and_new(change)]
    is_unchanged = len(states) == 2 and states[0] == states[1]
    return () if is_unchanged else routes.keys_by_index(_GATEWAY_INDEX, change.key)


def _map_namespace(routes: Informer[Route], change: Change[ObjectMeta]) -> Iterable[ObjectKey]:
    """Return the routes of a relabelled namespace, since listeners can select namespaces by label."""
    old, new = change.old, change.new
    if old is not None and new is not None and old.labels == new.labels:
        return ()
    return routes.keys_by_index(_NAMESPACE_INDEX, change.key.name)


def _attach(context: SourceContext) -> AttachedApp:
    planner = RoutePlanner(context)
    enabled = [ref for ref, name in ROUTE_SOURCES.items() if name in context.enabled]
    return attach_sources([planner.create_source(ref) for ref in enabled], context)


ROUTE_REGISTRATIONS: Final = {
    ref: SourceRegistration(
        name,
        f"Publish the hostnames of {ref.kind}s. Requires the Gateway API CRDs.",
        (GATEWAYS, ref),
        _attach,
        custom_kinds=(ref,),
    )
    for ref, name in ROUTE_SOURCES.items()
}
LISTENER_SET_SOURCE: Final = SourceRegistration(
    "listenerset",
    "Also publish the routes that are attached to ListenerSets. Requires a source for their kind.",
    (LISTENER_SETS,),
    _attach,
)
