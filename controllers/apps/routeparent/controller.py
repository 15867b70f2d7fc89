"""The controller that warns of unsupported parents. No Gateway's reconcile would see a route that has only those."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import islice

from controllers.apps.source.gateway_plan import Route, find_unsupported_parents
from controllers.apps.source.writer import MAX_WARNING_EVENTS
from controllers.runtime.controller import Controller, Watches
from controllers.runtime.recorder import EventRecorder, EventType
from kube.informer import Change, Informer
from kube.objects import ObjectKey, ObjectReference


def setup_route_parent_controller(
    informers: Sequence[Informer[Route]], recorder: EventRecorder, watches: Watches
) -> Controller[ObjectKey]:
    """Create the controller for the routes of all kinds, and register its watches."""

    async def reconcile(key: ObjectKey) -> None:
        for route in filter(None, (routes.get(key) for routes in informers)):
            regarding = ObjectReference.from_meta(route.ref, route.meta)
            for each in islice(find_unsupported_parents(route), MAX_WARNING_EVENTS):
                recorder.event(regarding, EventType.WARNING, each.reason, each.message)

    controller = Controller("endpoint-route-parents", reconcile, workers=1)
    for routes in informers:
        watches.watch(routes, _map_changed_spec, controller)
    return controller


def _map_changed_spec(change: Change[Route]) -> list[ObjectKey]:
    old, new = change.old, change.new
    is_status_update = old is not None and new is not None and old.meta.generation == new.meta.generation
    return [] if is_status_update else [change.key]
