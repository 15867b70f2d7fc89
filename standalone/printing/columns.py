"""A printed column: its heading and the function that fills its cells, with the ways to read objects of any shape.

Owns the reading: stored objects of built-in kinds may lack any field, so nothing here raises on a missing one.

The columns of events, for the core and the events.k8s.io form alike.

Owns which of the two forms' fields, old and new, a cell is read from.

The columns of the built-in kinds: what `kubectl get` shows of a Secret, a Service or an Event.

Owns the cells of kinds that no CustomResourceDefinition describes. They never show a Secret's values.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from standalone.printing.age import format_age

NONE = "<none>"

Object = Mapping[str, Any]
CellFunction = Callable[[Object, datetime], Any]


@dataclass(frozen=True, slots=True)
class Column:
    """A column with the function that fills it; `priority` above zero shows it in wide output only."""

    name: str
    type: str
    description: str
    cell: CellFunction
    format: str = ""
    priority: int = 0


def nested_map(obj: Object, *path: str) -> Mapping[str, Any]:
    """The object at a path of field names; an empty one when any part is absent or null."""
    node: Any = obj
    for name in path:
        node = node.get(name) if isinstance(node, Mapping) else None
    return node if isinstance(node, Mapping) else {}


def nested_list(obj: Object, *path: str) -> list[Mapping[str, Any]]:
    """The objects in the list at a path; none when there is no list."""
    *parents, last = path
    value = nested_map(obj, *parents).get(last)
    return [item for item in value if isinstance(item, Mapping)] if isinstance(value, list) else []


def _format_name(obj: Object, _now: datetime) -> Any:
    return nested_map(obj, "metadata").get("name", "")


def _format_age(obj: Object, now: datetime) -> str:
    return format_age(nested_map(obj, "metadata").get("creationTimestamp"), now)


NAME = Column("Name", "string", "The object's name.", _format_name, format="name")
AGE = Column("Age", "string", "The time since the object was created.", _format_age)


def field_cell(*path: str, default: Any = "") -> CellFunction:
    """A cell that shows the value at a path as it is."""
    *parents, last = path

    def read(obj: Object, _now: datetime) -> Any:
        value = nested_map(obj, *parents).get(last)
        return default if value is None else value

    return read


def string_list(obj: Object, name: str) -> list[str]:
    """The list in a field as texts; none when there is no list."""
    value = obj.get(name)
    return [str(item) for item in value] if isinstance(value, list) else []


def count_cell(*fields: str) -> CellFunction:
    """A cell that shows how many entries some fields hold together."""
    return lambda obj, _now: sum(len(obj[item]) for item in fields if isinstance(obj.get(item), Mapping | list))


def _get_involved_object(obj: Object) -> Mapping[str, Any]:
    """The object an event is about; the core and the events.k8s.io form name it differently, as other fields too."""
    return nested_map(obj, "involvedObject") or nested_map(obj, "regarding")


def _format_event_object(obj: Object, _now: datetime) -> str:
    involved = _get_involved_object(obj)
    kind, name = str(involved.get("kind", "")).lower(), involved.get("name", "")
    return f"{kind}/{name}" if name else kind


def _format_event_source(obj: Object, _now: datetime) -> str:
    source = nested_map(obj, "source") or nested_map(obj, "deprecatedSource")
    component = source.get("component") or obj.get("reportingComponent") or obj.get("reportingController") or ""
    host = source.get("host") or obj.get("reportingInstance") or ""
    return ", ".join(item for item in (component, host) if item)


def _format_first_seen(obj: Object, now: datetime) -> str:
    return format_age(obj.get("firstTimestamp") or obj.get("deprecatedFirstTimestamp") or obj.get("eventTime"), now)


def _format_last_seen(obj: Object, now: datetime) -> str:
    last = (
        nested_map(obj, "series").get("lastObservedTime")
        or obj.get("lastTimestamp")
        or obj.get("deprecatedLastTimestamp")
    )
    return format_age(last, now) if last else _format_first_seen(obj, now)


def _event_count(obj: Object, _now: datetime) -> int:
    return int(nested_map(obj, "series").get("count") or obj.get("count") or obj.get("deprecatedCount") or 1)


def _format_message(obj: Object, _now: datetime) -> str:
    return str(obj.get("message") or obj.get("note") or "").strip()


def _format_sub_object(obj: Object, _now: datetime) -> str:
    return str(_get_involved_object(obj).get("fieldPath") or "")


EVENT_COLUMNS = (
    Column("Last Seen", "string", "The time since the event was last seen.", _format_last_seen),
    Column("Type", "string", "Normal or Warning.", field_cell("type")),
    Column("Reason", "string", "Why, in one word.", field_cell("reason")),
    Column("Object", "string", "What the event is about.", _format_event_object),
    Column("Subobject", "string", "The part of the object.", _format_sub_object, priority=1),
    Column("Source", "string", "Who reported it.", _format_event_source, priority=1),
    Column("Message", "string", "What happened.", _format_message),
    Column("First Seen", "string", "The time since the event was first seen.", _format_first_seen, priority=1),
    Column("Count", "string", "How often it was seen.", _event_count, priority=1),
    Column("Name", "string", "The event's name.", NAME.cell, format="name", priority=1),
)


def _format_external_ip(obj: Object, _now: datetime) -> str:
    spec = nested_map(obj, "spec")
    if spec.get("type") == "ExternalName":
        return str(spec.get("externalName") or NONE)
    addresses = string_list(spec, "externalIPs")
    if spec.get("type") != "LoadBalancer":
        return ",".join(addresses) or NONE
    ingress = nested_list(obj, "status", "loadBalancer", "ingress")
    ingress_addresses = [str(item.get("ip") or item.get("hostname") or "") for item in ingress]
    return ",".join([*ingress_addresses, *addresses]) or "<pending>"


def _format_service_ports(obj: Object, _now: datetime) -> str:
    return ",".join(_format_service_port(port) for port in nested_list(obj, "spec", "ports")) or NONE


def _format_service_port(port: Mapping[str, Any]) -> str:
    node_port = f":{port['nodePort']}" if port.get("nodePort") else ""
    return f"{port.get('port')}{node_port}/{port.get('protocol', 'TCP')}"


def _format_selector(obj: Object, _now: datetime) -> str:
    labels = nested_map(obj, "spec", "selector")
    return ",".join(f"{key}={labels[key]}" for key in sorted(labels)) or NONE


def _format_slice_ports(obj: Object, _now: datetime) -> str:
    ports = [str(item.get("port") or item.get("name") or "<unset>") for item in nested_list(obj, "ports")]
    return _join_truncated(ports, "<unset>")


def _format_slice_endpoints(obj: Object, _now: datetime) -> str:
    addresses = [address for item in nested_list(obj, "endpoints") for address in string_list(item, "addresses")]
    return _join_truncated(addresses, "<unset>")


def _join_truncated(values: list[str], placeholder: str, limit: int = 3) -> str:
    more = f" + {len(values) - limit} more..." if len(values) > limit else ""
    return ",".join(values[:limit]) + more or placeholder


def _format_versions(obj: Object, _now: datetime) -> str:
    served = (item for item in nested_list(obj, "spec", "versions") if item.get("served"))
    return ",".join(sorted(f"{item.get('name')}{'(storage)' if item.get('storage') else ''}" for item in served))


def _format_short_names(obj: Object, _now: datetime) -> str:
    return ",".join(string_list(nested_map(obj, "spec", "names"), "shortNames"))


def _is_established(obj: Object, _now: datetime) -> bool:
    conditions = nested_list(obj, "status", "conditions")
    return any(item.get("type") == "Established" and item.get("status") == "True" for item in conditions)


def _format_api_service(obj: Object, _now: datetime) -> str:
    service = nested_map(obj, "spec", "service")
    return f"{service.get('namespace')}/{service.get('name')}" if service else "Local"


def _format_available(obj: Object, _now: datetime) -> str:
    for condition in nested_list(obj, "status", "conditions"):
        if condition.get("type") == "Available":
            status = condition.get("status", "Unknown")
            return "True" if status == "True" else f"{status} ({condition.get('reason', '')})"
    return "Unknown"


DEFAULT_COLUMNS = (NAME, AGE)
BUILTIN_COLUMNS: Mapping[tuple[str, str], tuple[Column, ...]] = {
    ("", "Namespace"): (
        NAME,
        Column("Status", "string", "Active or Terminating.", field_cell("status", "phase", default="Active")),
        AGE,
    ),
    ("", "Secret"): (
        NAME,
        Column("Type", "string", "What the data is.", field_cell("type", default="Opaque")),
        Column("Data", "string", "How many values it holds.", count_cell("data")),
        AGE,
    ),
    ("", "ConfigMap"): (
        NAME,
        Column("Data", "string", "How many values it holds.", count_cell("data", "binaryData")),
        AGE,
    ),
    ("", "Service"): (
        NAME,
        Column("Type", "string", "How the service is reached.", field_cell("spec", "type", default="ClusterIP")),
        Column("Cluster-IP", "string", "Its address in the cluster.", field_cell("spec", "clusterIP", default=NONE)),
        Column("External-IP", "string", "Its addresses outside.", _format_external_ip),
        Column("Port(s)", "string", "Its ports.", _format_service_ports),
        AGE,
        Column("Selector", "string", "The labels of the pods behind it.", _format_selector, priority=1),
    ),
    ("", "Event"): EVENT_COLUMNS,
    ("events.k8s.io", "Event"): EVENT_COLUMNS,
    ("coordination.k8s.io", "Lease"): (
        NAME,
        Column("Holder", "string", "Who holds it.", field_cell("spec", "holderIdentity")),
        AGE,
    ),
    ("discovery.k8s.io", "EndpointSlice"): (
        NAME,
        Column("AddressType", "string", "The type of its addresses.", field_cell("addressType")),
        Column("Ports", "string", "The ports of its endpoints.", _format_slice_ports),
        Column("Endpoints", "string", "Its first addresses.", _format_slice_endpoints),
        AGE,
    ),
    ("apiextensions.k8s.io", "CustomResourceDefinition"): (
        NAME,
        Column("Scope", "string", "Namespaced or Cluster.", field_cell("spec", "scope")),
        Column("Versions", "string", "The versions that are served.", _format_versions),
        Column("Created At", "date", "When it was created.", field_cell("metadata", "creationTimestamp")),
        Column("Group", "string", "The group of the resource.", field_cell("spec", "group"), priority=1),
        Column("Kind", "string", "The kind of the resource.", field_cell("spec", "names", "kind"), priority=1),
        Column("ShortNames", "string", "Short forms for command lines.", _format_short_names, priority=1),
        Column("Established", "boolean", "Whether the resource is served.", _is_established, priority=1),
    ),
    ("apiregistration.k8s.io", "APIService"): (
        NAME,
        Column("Service", "string", "The service behind it.", _format_api_service),
        Column("Available", "string", "Whether it can be reached.", _format_available),
        AGE,
    ),
    ("admissionregistration.k8s.io", "ValidatingWebhookConfiguration"): (
        NAME,
        Column("Webhooks", "integer", "How many webhooks it names.", count_cell("webhooks")),
        AGE,
    ),
}
