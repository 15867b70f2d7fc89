"""Table columns for built-in kinds. Cells tolerate missing fields and never show Secret values."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from dns_api.standalone.printing.age import format_age
from lib.kube.objects import ReadOnlyManifest

NONE = "<none>"

type CellFunction = Callable[[ReadOnlyManifest, datetime], Any]


@dataclass(frozen=True, slots=True)
class Column:
    """A table column. Columns with a `priority` above zero appear only in wide output."""

    name: str
    type: str
    description: str
    cell: CellFunction
    format: str = ""
    priority: int = 0


def nested_map(obj: ReadOnlyManifest, *path: str) -> Mapping[str, Any]:
    """Return the mapping at `path`, or an empty mapping if there is none."""
    node: Any = obj
    for name in path:
        node = node.get(name) if isinstance(node, Mapping) else None
    return node if isinstance(node, Mapping) else {}


def nested_list(obj: ReadOnlyManifest, *path: str) -> list[Mapping[str, Any]]:
    """Return the mappings in the list at `path`, or an empty list if there is none."""
    *parents, last = path
    value = nested_map(obj, *parents).get(last)
    return [item for item in value if isinstance(item, Mapping)] if isinstance(value, list) else []


def _format_name(obj: ReadOnlyManifest, _now: datetime) -> Any:
    return nested_map(obj, "metadata").get("name", "")


def _format_age(obj: ReadOnlyManifest, now: datetime) -> str:
    return format_age(nested_map(obj, "metadata").get("creationTimestamp"), now)


NAME = Column("Name", "string", "The object's name.", _format_name, format="name")
AGE = Column("Age", "string", "The time since the object was created.", _format_age)


def field_cell(*path: str, default: Any = "") -> CellFunction:
    """Return a cell function that shows the value at `path`."""
    *parents, last = path

    def read(obj: ReadOnlyManifest, _now: datetime) -> Any:
        value = nested_map(obj, *parents).get(last)
        return default if value is None else value

    return read


def string_list(obj: ReadOnlyManifest, name: str) -> list[str]:
    """Return a list field's items as strings, or an empty list if it is missing."""
    value = obj.get(name)
    return [str(item) for item in value] if isinstance(value, list) else []


def count_cell(*fields: str) -> CellFunction:
    """Return a cell function that shows the total number of entries in `fields`."""
    return lambda obj, _now: sum(len(obj[item]) for item in fields if isinstance(obj.get(item), Mapping | list))


def _get_involved_object(obj: ReadOnlyManifest) -> Mapping[str, Any]:
    """Return the object reference of a core or events.k8s.io Event."""
    return nested_map(obj, "involvedObject") or nested_map(obj, "regarding")


def _format_event_object(obj: ReadOnlyManifest, _now: datetime) -> str:
    involved = _get_involved_object(obj)
    kind, name = str(involved.get("kind", "")).lower(), involved.get("name", "")
    return f"{kind}/{name}" if name else kind


def _format_event_source(obj: ReadOnlyManifest, _now: datetime) -> str:
    source = nested_map(obj, "source") or nested_map(obj, "deprecatedSource")
    component = source.get("component") or obj.get("reportingComponent") or obj.get("reportingController") or ""
    host = source.get("host") or obj.get("reportingInstance") or ""
    return ", ".join(item for item in (component, host) if item)


def _format_first_seen(obj: ReadOnlyManifest, now: datetime) -> str:
    return format_age(obj.get("firstTimestamp") or obj.get("deprecatedFirstTimestamp") or obj.get("eventTime"), now)


def _format_last_seen(obj: ReadOnlyManifest, now: datetime) -> str:
    last = (
        nested_map(obj, "series").get("lastObservedTime")
        or obj.get("lastTimestamp")
        or obj.get("deprecatedLastTimestamp")
    )
    return format_age(last, now) if last else _format_first_seen(obj, now)


def _event_count(obj: ReadOnlyManifest, _now: datetime) -> int:
    return int(nested_map(obj, "series").get("count") or obj.get("count") or obj.get("deprecatedCount") or 1)


def _format_message(obj: ReadOnlyManifest, _now: datetime) -> str:
    return str(obj.get("message") or obj.get("note") or "").strip()


def _format_sub_object(obj: ReadOnlyManifest, _now: datetime) -> str:
    return str(_get_involved_object(obj).get("fieldPath") or "")


EVENT_COLUMNS = (
    Column("Last Seen", "string", "The time since the event was last seen.", _format_last_seen),
    Column("Type", "string", "Normal or Warning.", field_cell("type")),
    Column("Reason", "string", "Machine-readable reason for the event.", field_cell("reason")),
    Column("Object", "string", "The object that the event concerns.", _format_event_object),
    Column("Subobject", "string", "Field path within the object.", _format_sub_object, priority=1),
    Column("Source", "string", "The reporting component.", _format_event_source, priority=1),
    Column("Message", "string", "Description of the event.", _format_message),
    Column("First Seen", "string", "The time since the event was first seen.", _format_first_seen, priority=1),
    Column("Count", "string", "Number of occurrences.", _event_count, priority=1),
    Column("Name", "string", "The event's name.", NAME.cell, format="name", priority=1),
)


def _format_external_ip(obj: ReadOnlyManifest, _now: datetime) -> str:
    spec = nested_map(obj, "spec")
    if spec.get("type") == "ExternalName":
        return str(spec.get("externalName") or NONE)
    addresses = string_list(spec, "externalIPs")
    if spec.get("type") != "LoadBalancer":
        return ",".join(addresses) or NONE
    ingress = nested_list(obj, "status", "loadBalancer", "ingress")
    ingress_addresses = [str(item.get("ip") or item.get("hostname") or "") for item in ingress]
    return ",".join([*ingress_addresses, *addresses]) or "<pending>"


def _format_service_ports(obj: ReadOnlyManifest, _now: datetime) -> str:
    return ",".join(_format_service_port(port) for port in nested_list(obj, "spec", "ports")) or NONE


def _format_service_port(port: Mapping[str, Any]) -> str:
    node_port = f":{port['nodePort']}" if port.get("nodePort") else ""
    return f"{port.get('port')}{node_port}/{port.get('protocol', 'TCP')}"


def _format_selector(obj: ReadOnlyManifest, _now: datetime) -> str:
    labels = nested_map(obj, "spec", "selector")
    return ",".join(f"{key}={labels[key]}" for key in sorted(labels)) or NONE


def _format_ingress_hosts(obj: ReadOnlyManifest, _now: datetime) -> str:
    return _join_truncated([rule["host"] for rule in nested_list(obj, "spec", "rules") if rule.get("host")], "*")


def _format_ingress_address(obj: ReadOnlyManifest, _now: datetime) -> str:
    points = nested_list(obj, "status", "loadBalancer", "ingress")
    return ",".join(sorted({each.get("ip") or each.get("hostname", "") for each in points}))


def _format_slice_ports(obj: ReadOnlyManifest, _now: datetime) -> str:
    ports = [str(item.get("port") or item.get("name") or "<unset>") for item in nested_list(obj, "ports")]
    return _join_truncated(ports, "<unset>")


def _format_slice_endpoints(obj: ReadOnlyManifest, _now: datetime) -> str:
    addresses = [address for item in nested_list(obj, "endpoints") for address in string_list(item, "addresses")]
    return _join_truncated(addresses, "<unset>")


def _join_truncated(values: list[str], placeholder: str, limit: int = 3) -> str:
    more = f" + {len(values) - limit} more..." if len(values) > limit else ""
    return ",".join(values[:limit]) + more or placeholder


def _format_versions(obj: ReadOnlyManifest, _now: datetime) -> str:
    served = (item for item in nested_list(obj, "spec", "versions") if item.get("served"))
    return ",".join(sorted(f"{item.get('name')}{'(storage)' if item.get('storage') else ''}" for item in served))


def _format_short_names(obj: ReadOnlyManifest, _now: datetime) -> str:
    return ",".join(string_list(nested_map(obj, "spec", "names"), "shortNames"))


def _is_established(obj: ReadOnlyManifest, _now: datetime) -> bool:
    conditions = nested_list(obj, "status", "conditions")
    return any(item.get("type") == "Established" and item.get("status") == "True" for item in conditions)


def _format_api_service(obj: ReadOnlyManifest, _now: datetime) -> str:
    service = nested_map(obj, "spec", "service")
    return f"{service.get('namespace')}/{service.get('name')}" if service else "Local"


def _format_available(obj: ReadOnlyManifest, _now: datetime) -> str:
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
        Column("Type", "string", "The Secret type.", field_cell("type", default="Opaque")),
        Column("Data", "string", "Number of data keys.", count_cell("data")),
        AGE,
    ),
    ("", "ConfigMap"): (
        NAME,
        Column("Data", "string", "Number of data keys.", count_cell("data", "binaryData")),
        AGE,
    ),
    ("", "Service"): (
        NAME,
        Column("Type", "string", "The Service type.", field_cell("spec", "type", default="ClusterIP")),
        Column("Cluster-IP", "string", "The in-cluster IP address.", field_cell("spec", "clusterIP", default=NONE)),
        Column("External-IP", "string", "External addresses of the Service.", _format_external_ip),
        Column("Port(s)", "string", "Ports that the Service exposes.", _format_service_ports),
        AGE,
        Column("Selector", "string", "Label selector for backend Pods.", _format_selector, priority=1),
    ),
    ("networking.k8s.io", "Ingress"): (
        NAME,
        Column("Class", "string", "The Ingress class.", field_cell("spec", "ingressClassName", default=NONE)),
        Column("Hosts", "string", "The first three hosts.", _format_ingress_hosts),
        Column("Address", "string", "Addresses of the load balancer.", _format_ingress_address),
        Column("Ports", "string", "Open ports.", lambda obj, _: "80, 443" if nested_list(obj, "spec", "tls") else "80"),
        AGE,
    ),
    ("", "Event"): EVENT_COLUMNS,
    ("events.k8s.io", "Event"): EVENT_COLUMNS,
    ("coordination.k8s.io", "Lease"): (
        NAME,
        Column("Holder", "string", "The current Lease holder.", field_cell("spec", "holderIdentity")),
        AGE,
    ),
    ("discovery.k8s.io", "EndpointSlice"): (
        NAME,
        Column("AddressType", "string", "IPv4, IPv6 or FQDN.", field_cell("addressType")),
        Column("Ports", "string", "Ports that the endpoints expose.", _format_slice_ports),
        Column("Endpoints", "string", "The first three endpoint addresses.", _format_slice_endpoints),
        AGE,
    ),
    ("apiextensions.k8s.io", "CustomResourceDefinition"): (
        NAME,
        Column("Scope", "string", "Namespaced or Cluster.", field_cell("spec", "scope")),
        Column("Versions", "string", "The versions that are served.", _format_versions),
        Column("Created At", "date", "Creation time of the CRD.", field_cell("metadata", "creationTimestamp")),
        Column("Group", "string", "The group of the resource.", field_cell("spec", "group"), priority=1),
        Column("Kind", "string", "The kind of the resource.", field_cell("spec", "names", "kind"), priority=1),
        Column("ShortNames", "string", "Short aliases for the resource.", _format_short_names, priority=1),
        Column("Established", "boolean", "Whether the resource is served.", _is_established, priority=1),
    ),
    ("apiregistration.k8s.io", "APIService"): (
        NAME,
        Column("Service", "string", "The Service that serves the API.", _format_api_service),
        Column("Available", "string", "Status of the Available condition.", _format_available),
        AGE,
    ),
    ("admissionregistration.k8s.io", "ValidatingWebhookConfiguration"): (
        NAME,
        Column("Webhooks", "integer", "Number of webhooks.", count_cell("webhooks")),
        AGE,
    ),
}
