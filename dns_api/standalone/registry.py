"""The registry of served resources. It is updated on the event loop and also read from worker threads."""

from collections.abc import Iterable
from typing import Any

from dns_api.standalone.apiserver.kinds.resources import (
    BUILTIN_RESOURCES,
    CUSTOM_RESOURCE_DEFINITION,
    Crd,
    list_served_resources,
)
from dns_api.standalone.resource import Resource
from dns_api.standalone.schema.structural import StructuralSchema, parse_node
from dns_api.standalone.store.record import Event, EventType

type GroupVersionResource = tuple[str, str, str]


class Registry:
    """The served resources and their compiled schemas. `generation` increases on every change."""

    def __init__(self, crds: Iterable[Crd] = ()) -> None:
        self.generation = 0
        self._crds: dict[str, Crd] = {item["metadata"]["name"]: item for item in crds}
        self._virtual_resources: list[Resource] = []
        self._resources: dict[GroupVersionResource, Resource] = {}
        self._schemas: dict[GroupVersionResource, StructuralSchema] = {}
        self._rebuild()

    def lookup(self, group: str, version: str, plural: str) -> Resource | None:
        return self._resources.get((group, version, plural))

    def lookup_kind(self, api_version: str, kind: str) -> Resource | None:
        """Find a resource by apiVersion and kind."""
        return self._kinds.get((api_version, kind))

    def lookup_stored(self, group: str, plural: str) -> Resource | None:
        """Find any served version of the resource with this storage key."""
        return self._stored.get((group, plural))

    def resources(self) -> tuple[Resource, ...]:
        return tuple(self._resources.values())

    def get_crd(self, resource: Resource) -> Crd | None:
        return self._crds.get(f"{resource.plural}.{resource.group}")

    def list_crds(self, group: str) -> list[Crd]:
        return [item for item in tuple(self._crds.values()) if item["spec"]["group"] == group]

    def schema(self, resource: Resource) -> StructuralSchema:
        """Return the resource's compiled schema.

        An in-flight request can still refer to a schema from before a CRD update. That schema is not cached.
        """
        gvr = (resource.group, resource.version, resource.plural)
        schemas = self._schemas
        if gvr in schemas:
            return schemas[gvr]
        schema = (
            StructuralSchema.parse(resource.schema)
            if resource not in BUILTIN_RESOURCES
            else StructuralSchema(parse_node(resource.schema))
        )
        served = self._resources.get(gvr)
        if served is not None and served.schema == resource.schema:
            schemas[gvr] = schema
        return schema

    def add(self, resource: Resource) -> None:
        """Register or replace a virtual resource, which is neither built in nor defined by a CRD."""
        identity = resource.api_version, resource.kind
        others = [each for each in self._virtual_resources if (each.api_version, each.kind) != identity]
        self._virtual_resources = [*others, resource]
        self._rebuild()

    def on_event(self, event: Event) -> None:
        """Update the registry if the event concerns a CRD."""
        key = event.record.key
        if (key.group, key.plural) != CUSTOM_RESOURCE_DEFINITION.storage_key:
            return
        if event.type is EventType.DELETED:
            self._crds.pop(key.name, None)
            self._rebuild()
            return
        previous = self._crds.get(key.name)
        crd = event.record.object()
        self._crds[key.name] = crd
        if previous is None or _serving_state(previous) != _serving_state(crd):
            self._rebuild()

    def _rebuild(self) -> None:
        resources = [*BUILTIN_RESOURCES, *self._virtual_resources]
        for name in sorted(self._crds):
            resources.extend(list_served_resources(self._crds[name]))
        previous = self._resources
        self._resources = {(item.group, item.version, item.plural): item for item in resources}
        self._kinds = {(item.api_version, item.kind): item for item in resources}
        self._stored = {item.storage_key: item for item in reversed(resources)}
        self._schemas = {
            gvr: schema
            for gvr, schema in tuple(self._schemas.items())
            if gvr in self._resources and previous[gvr].schema == self._resources[gvr].schema
        }
        self.generation += 1


def _serving_state(crd: Crd) -> tuple[Any, ...]:
    """Return the CRD fields whose change requires rebuilding the registry."""
    status = crd.get("status", {})
    return (
        crd["spec"],
        status.get("acceptedNames"),
        [(item["type"], item["status"]) for item in status.get("conditions", ())],
        "deletionTimestamp" in crd["metadata"],
    )
