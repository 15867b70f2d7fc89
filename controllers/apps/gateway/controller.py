"""The controller that maintains one EndpointRecordSet per Gateway.

The Gateway API may not be installed, so nothing is reconciled until the Gateway and HTTPRoute informers have
synced.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from typing import Any, Final

from controllers.api.endpoint import EndpointRecordSet
from controllers.apps.gateway.plan import (
    GATEWAY_MANAGER,
    GATEWAYS,
    HTTP_ROUTES,
    Gateway,
    HttpRoute,
    RouteAcceptance,
    could_attach,
    endpoint_key,
    evaluate_route,
    is_owned_by,
    owning_gateway,
    parse_gateway,
    parse_http_route,
    plan_endpoint,
    route_hostnames,
)
from controllers.apps.shared.context import AppContext, AttachedApp, SourceContext, SourceRegistration
from controllers.apps.shared.endpoint import EndpointWriter
from controllers.runtime.controller import Controller, Requeue, Watches
from kube.informer import Change, Informer
from kube.objects import ObjectKey, ObjectMeta, ObjectReference

WORKERS: Final = 4
CACHE_SYNC_RETRY_S: Final = 2.0
MOVE_POLL_S: Final = 1.0
GATEWAY_INDEX: Final = "gateway"


def _attach(context: SourceContext) -> AttachedApp:
    gateways = Informer(context.app.client, GATEWAYS, parse_gateway)
    routes = Informer(context.app.client, HTTP_ROUTES, parse_http_route)
    routes.add_index(GATEWAY_INDEX, _parent_gateways)

    @contextmanager
    def lead() -> Iterator[Sequence[Controller[Any]]]:
        writer = EndpointWriter(context.app, context.endpoints, GATEWAY_MANAGER, context.no_targets_grace_s)
        source = GatewayController(context.app, gateways, routes, context.endpoints, writer, context.acceptance_grace_s)
        try:
            yield (source.controller,)
        finally:
            source.close()

    return AttachedApp(lead, optional_informers=(gateways, routes))


GATEWAY_SOURCE: Final = SourceRegistration(
    name="gateway",
    help="Publish the hostnames of Gateways and their HTTPRoutes. Requires the Gateway API CRDs.",
    watches=(GATEWAYS, HTTP_ROUTES),
    attach=_attach,
)


class GatewayController:
    """The Gateway source controller, keyed by Gateway. A new instance is created for each leader term."""

    def __init__(
        self,
        context: AppContext,
        gateways: Informer[Gateway],
        routes: Informer[HttpRoute],
        endpoints: Informer[EndpointRecordSet],
        writer: EndpointWriter,
        grace_s: float,
    ) -> None:
        self._context = context
        self._gateways = gateways
        self._routes = routes
        self._endpoints = endpoints
        self._grace_s = grace_s
        self._writer = writer
        self._moving_since: dict[ObjectKey, dict[str, float]] = {}
        self.controller: Controller[ObjectKey] = Controller(
            "endpoint-gateway", self.reconcile, workers=WORKERS, max_cooldown_s=1.0
        )
        self._watches = Watches()
        self._watches.watch(gateways, lambda change: (change.key,), self.controller)
        self._watches.watch(routes, _map_route, self.controller)
        self._watches.watch(endpoints, self._map_endpoint, self.controller)
        self._watches.watch(context.namespaces, self._map_namespace, self.controller)

    def close(self) -> None:
        """Unsubscribe from the informers."""
        self._watches.close()

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Sync a Gateway's EndpointRecordSet with the Gateway and its routes."""
        if not (self._gateways.synced.is_set() and self._routes.synced.is_set()):
            return Requeue(CACHE_SYNC_RETRY_S)
        gateway = self._gateways.get(key)
        existing = self._endpoints.get(endpoint_key(key))
        if gateway is None:
            self._moving_since.pop(key, None)
            if (
                key not in self._gateways.undecodable
                and existing is not None
                and is_owned_by(existing.meta.labels, key)
            ):
                await self._writer.delete(existing)
            return None
        published = frozenset(existing.spec.hostnames if existing is not None else ())
        build_plan = partial(
            plan_endpoint,
            gateway,
            self._routes.by_index(GATEWAY_INDEX, key),
            {name.name: meta.labels for name, meta in self._context.namespaces.items()},
            published,
            self._context.wall_clock(),
            self._grace_s,
            routes_incomplete=any(self._routes.get(each) is None for each in self._routes.undecodable),
        )
        plan = build_plan()
        if moving := self._track_moves(gateway, published.difference(plan.endpoint.hostnames.published)):
            plan = replace(build_plan(moving=moving), requeue_after_s=MOVE_POLL_S)
        requeue = await self._writer.sync(plan.endpoint, ObjectReference.from_meta(GATEWAYS, gateway.meta))
        delays_s = [
            each
            for each in (plan.requeue_after_s, requeue.after_s if requeue is not None else None)
            if each is not None
        ]
        return Requeue(min(delays_s)) if delays_s else None

    def _track_moves(self, gateway: Gateway, removed: frozenset[str]) -> frozenset[str]:
        """Return the removed hostnames to keep until another Gateway publishes them or the grace period ends."""
        now, previous = self._context.clock(), self._moving_since.pop(gateway.meta.key, {})
        if not removed:
            return removed
        since = {hostname: previous.get(hostname, now) for hostname in self._pending_elsewhere(gateway, removed)}
        self._moving_since[gateway.meta.key] = since
        return frozenset(hostname for hostname, started in since.items() if now - started < self._grace_s)

    def _pending_elsewhere(self, gateway: Gateway, hostnames: frozenset[str]) -> Iterator[str]:
        """Yield the hostnames that a route requests from another Gateway, which has no RecordSets for them yet."""
        for _, route in self._routes.items():  # noqa: PERF102 - an informer, not a dict
            namespace = self._context.namespaces.get(ObjectKey("", route.meta.namespace))
            labels = namespace.labels if namespace is not None else None
            if route.meta.deleting or not could_attach(gateway, route, labels):
                continue
            if evaluate_route(route, self._context.wall_clock(), self._grace_s).acceptance is RouteAcceptance.REJECTED:
                continue
            for key in set(_parent_gateways(route)) - {gateway.meta.key}:
                other = self._gateways.get(key)
                pending = hostnames.intersection(route_hostnames(other, route, labels) if other else route.hostnames)
                if pending and (endpoint := self._endpoints.get(endpoint_key(key))) is not None:
                    pending -= {each.hostname for each in endpoint.status.hostnames if each.record_sets}
                yield from pending

    def _map_endpoint(self, change: Change[EndpointRecordSet]) -> Iterator[ObjectKey]:
        """Yield the owning Gateway, ignoring status-only updates."""
        old, new = change.old, change.new
        if (
            old is not None
            and new is not None
            and (old.meta.uid, old.meta.generation) == (new.meta.uid, new.meta.generation)
        ):
            same = old.meta.labels == new.meta.labels and old.meta.annotations == new.meta.annotations
            if same and old.deleting == new.deleting:
                return
        for each in (old, new):
            if each is not None:
                yield from _owner_keys(each)

    def _map_namespace(self, change: Change[ObjectMeta]) -> Iterator[ObjectKey]:
        """Yield the Gateways with routes in a relabelled namespace, since listeners can select namespaces by label."""
        old, new = change.old, change.new
        if old is not None and new is not None and old.labels == new.labels:
            return
        for _, route in self._routes.items():  # noqa: PERF102 - an informer, not a dict
            if route.meta.namespace == change.key.name:
                yield from _parent_gateways(route)


def _map_route(change: Change[HttpRoute]) -> Iterator[ObjectKey]:
    for each in (change.old, change.new):
        if each is not None:
            yield from _parent_gateways(each)


def _parent_gateways(route: HttpRoute) -> tuple[ObjectKey, ...]:
    return tuple(dict.fromkeys(parent.key for parent in route.parents if parent.is_gateway))


def _owner_keys(endpoint: EndpointRecordSet) -> tuple[ObjectKey, ...]:
    key = owning_gateway(endpoint.meta)
    return (key,) if key is not None else ()
