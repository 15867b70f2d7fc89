"""The Gateway API sources. Each route has an EndpointRecordSet in its own namespace, like an Ingress."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from typing import Any, Final

from controllers.apps.shared.context import AttachedApp, SourceContext, SourceRegistration
from controllers.apps.source.controller import MapFunc, Source, attach_sources, keep_while_unknown
from controllers.apps.source.gateway_plan import (
    GATEWAYS,
    GRPC_ROUTES,
    LISTENER_SETS,
    ROUTE_SOURCES,
    TCP_ROUTES,
    TLS_ROUTES,
    UDP_ROUTES,
    Gateway,
    ListenerSet,
    ParentRef,
    Route,
    evaluate_references,
    parse_gateway,
    parse_listener_set,
    parse_route,
    plan_route,
    report_disabled_listener_sets,
    through_listener_set,
)
from controllers.apps.source.plan import DesiredEndpoint, Published
from controllers.runtime.controller import has_changed
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectKey, ObjectMeta, ResourceRef

_GATEWAY_INDEX: Final = "gateway"
_LISTENER_SET_INDEX: Final = "listenerset"
_NAMESPACE_INDEX: Final = "namespace"
_OLDER_VERSIONS: Final = {
    GRPC_ROUTES: ("v1alpha2",),
    TLS_ROUTES: ("v1alpha3", "v1alpha2"),
    TCP_ROUTES: ("v1alpha2",),
    UDP_ROUTES: ("v1alpha2",),
}
"""The versions to try if a route's CRD does not serve v1."""


class _MalformedError(Exception):
    """A Gateway or ListenerSet that a route depends on exists, but the informer could not parse it."""


class RoutePlanner:
    """The planner for all kinds of Gateway API routes. It owns the informers for Gateways and ListenerSets."""

    def __init__(self, context: SourceContext) -> None:
        self._context = context
        self._gateways = Informer(context.app.client, GATEWAYS, parse_gateway)
        self._reads_listener_sets = LISTENER_SET_SOURCE.name in context.enabled
        self._listener_sets = Informer(context.app.client, LISTENER_SETS, parse_listener_set)
        self._listener_sets.add_index(_GATEWAY_INDEX, lambda each: [each.gateway])
        self._listener_sets.add_index(_NAMESPACE_INDEX, lambda each: [each.meta.namespace])

    def create_source(self, ref: ResourceRef) -> Source[Route]:
        """Create the source for one kind of route."""
        app = self._context.app
        parse = partial(parse_route, ref=ref)
        routes = Informer(app.client, ref, parse, other_versions=_OLDER_VERSIONS.get(ref, ()))
        routes.add_index(_GATEWAY_INDEX, lambda each: each.parent_keys(GATEWAYS))
        routes.add_index(_LISTENER_SET_INDEX, lambda each: each.parent_keys(LISTENER_SETS))
        routes.add_index(_NAMESPACE_INDEX, lambda each: [each.meta.namespace])
        related: dict[Informer[Any], MapFunc] = {
            self._gateways: partial(self._map_gateway, routes),
            app.namespaces: partial(self._map_namespace, routes),
        }
        if self._reads_listener_sets:
            related[self._listener_sets] = partial(_map_listener_set, routes)
        return Source(ref, routes, self.plan, related)

    def plan(self, route: Route, published: Published) -> DesiredEndpoint:
        """Compute a route's endpoint from the cached Gateways and ListenerSets."""
        if self._reads_listener_sets or not route.parent_keys(LISTENER_SETS):
            return self._plan(route, published)
        others = tuple(each for each in route.parents if each.kind != LISTENER_SETS.kind)
        desired = self._plan(replace(route, parents=others), published)
        return report_disabled_listener_sets(route, desired, published)

    def _plan(self, route: Route, published: Published) -> DesiredEndpoint:
        # Wait only for the informers of the parent kinds that this route references. Many clusters have no ListenerSet
        # CRD, and that must not freeze the routes that use only Gateways.
        needed: list[Informer[Any]] = [self._gateways] if route.supported_parents else []
        if route.parent_keys(LISTENER_SETS):
            needed.append(self._listener_sets)
        if kept := keep_while_unknown(needed, published):
            return route.annotations.apply(kept, published)
        gateways = []
        for parent in route.supported_parents:
            try:
                gateway = self._find_gateway(parent)
            except _MalformedError:
                route = replace(route, annotations=route.annotations.blocked_by(f"{parent} cannot be read"))
                continue
            if gateway is not None:
                gateways.append(gateway)
        evaluations = evaluate_references(route, self._context.app.wall_clock(), self._context.acceptance_grace_s)
        return plan_route(route, gateways, self._labels_of(route.meta.namespace), published, evaluations)

    def _find_gateway(self, parent: ParentRef) -> Gateway | None:
        """Return the Gateway that a route's parent reference leads to, directly or through a ListenerSet.

        Return None if either object is missing or terminating. Raises _MalformedError.
        """
        if parent.kind == GATEWAYS.kind:
            return _get_parent(self._gateways, parent.key)
        listener_set = _get_parent(self._listener_sets, parent.key)
        if listener_set is None:
            return None
        gateway = _get_parent(self._gateways, listener_set.gateway)
        if gateway is None:
            return None
        labels, now = self._labels_of(parent.key.namespace), self._context.app.wall_clock()
        return through_listener_set(gateway, listener_set, labels, now, self._context.acceptance_grace_s)

    def _labels_of(self, name: str) -> Mapping[str, str] | None:
        namespace = self._context.app.namespaces.get(ObjectKey("", name))
        return namespace.labels if namespace is not None else None

    def _map_gateway(self, routes: Informer[Route], change: Change[Gateway]) -> Iterable[ObjectKey]:
        return self._find_routes(routes, _GATEWAY_INDEX, change.key) if _affects_routes(change) else ()

    def _map_namespace(self, routes: Informer[Route], change: Change[ObjectMeta]) -> Iterable[ObjectKey]:
        """Return the routes to reconcile after a namespace's labels have changed.

        A Gateway can allow routes and ListenerSets by the labels of their namespace.
        """
        if not has_changed(change, lambda namespace: namespace.labels):
            return ()
        return self._find_routes(routes, _NAMESPACE_INDEX, change.key.name)

    def _find_routes(self, routes: Informer[Route], index: str, value: ObjectKey | str) -> Iterator[ObjectKey]:
        """Yield the routes that have `value` in `index`, and the routes attached to ListenerSets that have it.

        For a Gateway, these are the routes that reference the Gateway either directly or through a ListenerSet.
        """
        yield from routes.keys_by_index(index, value)
        for key in self._listener_sets.keys_by_index(index, value):
            yield from routes.keys_by_index(_LISTENER_SET_INDEX, key)


def _get_parent[P: (Gateway, ListenerSet)](informer: Informer[P], key: ObjectKey) -> P | None:
    """Return a cached Gateway or ListenerSet, or None if it is missing or terminating. Raises _MalformedError."""
    found = informer.get(key)
    if found is None and key in informer.undecodable:
        raise _MalformedError
    return None if found is None or found.meta.deleting else found


def _map_listener_set(routes: Informer[Route], change: Change[ListenerSet]) -> Iterable[ObjectKey]:
    return routes.keys_by_index(_LISTENER_SET_INDEX, change.key) if _affects_routes(change) else ()


def _affects_routes[P: (Gateway, ListenerSet)](change: Change[P]) -> bool:
    """Return whether an event changes any field of a Gateway or ListenerSet that the planning of routes reads.

    A Gateway's status changes whenever a route is attached. Such an event must not reconcile all the other routes.
    """
    old, new = change.old, change.new
    if old is None or new is None:
        return True
    if old.meta.deleting != new.meta.deleting or old.meta.labels != new.meta.labels:
        return True
    return replace(old, meta=new.meta) != new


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
