"""The sources for the five types of Service: LoadBalancer, ExternalName, ClusterIP, NodePort and headless.

Each source is enabled separately. They share one controller and one EndpointRecordSet for each Service, so that a
Service keeps its records when its type changes.
"""

from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum
from itertools import chain, islice, product
from typing import Any, Final, NamedTuple

from controllers.api.endpoint import MAX_HOSTNAMES, EndpointReason, HostnameSpec
from controllers.api.group import ENDPOINT_SLICES, NODES, PODS, SERVICES
from controllers.api.zone_sources import ServiceType, SourceKind
from controllers.apps.shared.context import AttachedApp, SourceContext, SourceRegistration
from controllers.apps.shared.hostnames import SkippedHostname
from controllers.apps.source.annotations import COMMON_NAMES, MAX_LIST_ITEMS, Annotations, parse_annotations
from controllers.apps.source.controller import MapFunc, Source, keep_while_unknown
from controllers.apps.source.node_status import EXTERNAL_IP, INTERNAL_IP, is_cordoned, is_ready, list_node_addresses
from controllers.apps.source.plan import (
    KEEP,
    AllAnnotations,
    DesiredEndpoint,
    DesiredHostname,
    Published,
    Targets,
    build_origin,
    classify_targets,
    load_balancer_targets,
    merge_targets,
    parse_targets,
    read_all_annotations,
    skip_without_targets,
)
from controllers.runtime.controller import old_and_new
from lib.kube.errors import NotFound, ResourceNotServed
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectKey, ObjectMeta

MAX_CANDIDATES: Final = 20 * MAX_HOSTNAMES
"""The limit on names planned for one annotation of a headless Service, where each hostname gets a name for each Pod."""
NAMESPACE_INDEX: Final = "namespace"
SOURCE_INDEX: Final = "source"
SERVICE_INDEX: Final = "service"
_ADDRESS_ANNOTATIONS: Final = {"nodeport": "access", "headless": "endpoints-type"}
"""The annotation with which external-dns chooses the addresses of a NodePort or headless Service.

The annotation has no effect if the Service also has a `target` annotation.
"""
_WITHOUT_PODS: Final = DesiredHostname(keep_s=0, takes_default=False)
_TYPES_BY_SOURCE: Final = {
    "service": ServiceType.LOAD_BALANCER,
    "externalname": ServiceType.EXTERNAL_NAME,
    "clusterip": ServiceType.CLUSTER_IP,
    "nodeport": ServiceType.NODE_PORT,
    "headless": ServiceType.HEADLESS,
}


@dataclass(frozen=True, slots=True)
class Service:
    """The Service fields that affect DNS.

    `source` is the name of the source for the Service's type, such as `nodeport`.
    """

    meta: ObjectMeta
    annotations: Annotations
    source: str
    addresses: Targets
    cluster_ip: Targets
    selector: Mapping[str, str]
    local_traffic: bool
    publish_not_ready: bool
    all_annotations: AllAnnotations = None

    @property
    def has_hostnames(self) -> bool:
        return bool(self.annotations.hostnames or self.annotations.internal_hostnames)

    def selects(self, pod: Pod) -> bool:
        return self.selector.items() <= pod.labels.items()


class PodHealth(IntEnum):
    """How well a Pod can take traffic, from worst to best. A TERMINATING Pod is still ready."""

    NOT_RUNNING = 0
    RUNNING = 1
    TERMINATING = 2
    READY = 3


@dataclass(frozen=True, slots=True)
class Pod:
    """The Pod fields that affect DNS."""

    namespace: str
    labels: Mapping[str, str]
    hostname: str
    node: str
    targets: tuple[str, ...]
    health: PodHealth


class _Node(NamedTuple):
    """The Node fields that affect a NodePort Service. `addresses` has pairs of type and address."""

    addresses: Sequence[tuple[str, str]]
    is_ready: bool
    is_cordoned: bool


@dataclass(frozen=True, slots=True)
class Backend:
    """An endpoint in an EndpointSlice."""

    service: ObjectKey
    address: str
    hostname: str
    pod: str
    ready: bool


def parse_service(obj: Mapping[str, Any]) -> Service:
    meta, spec = ObjectMeta.parse(obj), obj.get("spec") or {}
    cluster_ip = parse_targets({spec.get("clusterIP", "")} - {"", "None"}, ())
    external_ips = spec.get("externalIPs")
    selector = spec.get("selector") or {}
    if max(len(external_ips or ()), len(selector)) > MAX_LIST_ITEMS:
        raise ValueError(f"spec.externalIPs and spec.selector: must have at most {MAX_LIST_ITEMS} entries")
    match spec.get("type"):
        case "LoadBalancer":
            source, addresses = (
                "service",
                parse_targets(external_ips, ()) if external_ips else load_balancer_targets(obj),
            )
        case "ExternalName":
            source, addresses = "externalname", classify_targets(external_ips or [spec.get("externalName", "")])
        case "NodePort":
            source, addresses = "nodeport", Targets()
        case _:
            source, addresses = "headless" if spec.get("clusterIP") == "None" else "clusterip", cluster_ip
    return Service(
        meta,
        _parse_service_annotations(meta, source),
        source,
        addresses,
        cluster_ip,
        selector=selector,
        local_traffic=spec.get("externalTrafficPolicy") == "Local",
        publish_not_ready=bool(spec.get("publishNotReadyAddresses")),
        all_annotations=read_all_annotations(obj),
    )


def _parse_service_annotations(meta: ObjectMeta, source: str) -> Annotations:
    names = COMMON_NAMES | {"target", "internal-hostname"}
    found = parse_annotations(meta.annotations, names)
    if found.targets or source not in _ADDRESS_ANNOTATIONS:
        return found
    return parse_annotations(meta.annotations, names | {_ADDRESS_ANNOTATIONS[source]})


def _parse_pod(obj: Mapping[str, Any]) -> Pod:
    meta, spec, status = ObjectMeta.parse(obj), obj.get("spec") or {}, obj.get("status") or {}
    if status.get("phase") != "Running":
        health = PodHealth.NOT_RUNNING
    elif not is_ready(obj):
        health = PodHealth.RUNNING
    else:
        health = PodHealth.TERMINATING if meta.deleting else PodHealth.READY
    targets = parse_annotations(meta.annotations, {"target"}).targets
    return Pod(meta.namespace, meta.labels, spec.get("hostname", ""), spec.get("nodeName", ""), targets, health)


def _parse_node(obj: Mapping[str, Any]) -> _Node:
    return _Node(list_node_addresses(obj), is_ready(obj), is_cordoned(obj))


def _parse_slice(obj: Mapping[str, Any]) -> list[Backend]:
    meta = ObjectMeta.parse(obj)
    return [
        Backend(
            ObjectKey(meta.namespace, meta.labels.get("kubernetes.io/service-name", "")),
            each["addresses"][0],
            each.get("hostname", ""),
            pod=ref.get("name", "") if (ref := each.get("targetRef") or {}).get("kind") == "Pod" else "",
            ready=(each.get("conditions") or {}).get("ready") is not False,
        )
        for each in obj.get("endpoints") or ()
        if obj["addressType"] != "FQDN"
    ]


def _lacks_cluster_ip(service: Service, internal: bool) -> bool:
    """Return whether the hostnames should point to the cluster IP, but the Service has none."""
    if service.annotations.targets or service.cluster_ip.valid:
        return False
    return service.source == "clusterip" or (internal and service.source == "service")


def _merge_hostnames(requests: Sequence[DesiredHostname]) -> DesiredHostname:
    """Merge a Service's requests for the same hostname: the targets of all requests, and the settings of the last."""
    merged = replace(requests[-1], targets=merge_targets([each.targets for each in requests]))
    if all(each.discovered is None for each in requests):
        return merged
    return replace(merged, discovered=merge_targets([each.discovered or each.targets for each in requests]))


def _nodes_with(address_type: str, nodes: Mapping[str, _Node]) -> dict[str, _Node]:
    return {name: node for name, node in nodes.items() if address_type in dict(node.addresses)}


def _choose_nodes(candidates: Mapping[str, _Node], pods: Sequence[Pod]) -> set[str]:
    """Return the ready Nodes among `candidates`. If some of them run `pods`, return those with the healthiest Pods."""
    # If no Node is ready, the control plane may only have lost contact with them, so the name keeps all of them.
    usable = {name for name, node in candidates.items() if node.is_ready} or set(candidates)
    reachable_pods = [pod for pod in pods if pod.node in usable]
    if not reachable_pods:
        return usable
    best = max(pod.health for pod in reachable_pods)
    return {pod.node for pod in reachable_pods if pod.health == best}


def _kind_exists(informer: Informer[Any]) -> bool:
    """Return whether the API server has the informer's kind. The embedded API server has no Nodes or Pods."""
    return not isinstance(informer.persistent_error, NotFound | ResourceNotServed)


def _is_requested(hostname: HostnameSpec, names: Container[str]) -> bool:
    """Return whether a published hostname is in `names`, or is a headless Service's name for a Pod below one of them.

    For example, `db-0.db.example.com` counts as requested if `names` has `db.example.com`.
    """
    is_per_pod = hostname.sources == ("headless",) and hostname.hostname.partition(".")[2] in names
    return hostname.hostname in names or is_per_pod


class ServicePlanner:
    """The planner for all types of Service. It owns the informers for Services, Nodes, Pods and EndpointSlices."""

    def __init__(self, context: SourceContext) -> None:
        client = context.app.client
        self._enabled = context.enabled
        self._services = Informer(client, SERVICES, parse_service)
        self._services.add_index(SOURCE_INDEX, lambda each: [each.source] if each.has_hostnames else [])
        self._services.add_index(NAMESPACE_INDEX, lambda each: [each.meta.namespace] if each.has_hostnames else [])
        self._nodes = Informer(client, NODES, _parse_node)
        self._pods = Informer(client, PODS, _parse_pod)
        self._pods.add_index(NAMESPACE_INDEX, lambda pod: [pod.namespace])
        self._slices = Informer(client, ENDPOINT_SLICES, _parse_slice)
        self._slices.add_index(SERVICE_INDEX, lambda backends: [each.service for each in backends])
        self._related: dict[str, dict[Informer[Any], MapFunc]] = {}
        if "nodeport" in self._enabled:
            self._related["nodeport"] = {self._nodes: self._map_node, self._pods: self._map_pod}
        if "headless" in self._enabled:
            self._related["headless"] = {self._slices: self._map_slice, self._pods: self._map_pod}
        related = {informer: keys for each in self._related.values() for informer, keys in each.items()}
        self.source = Source(SERVICES, self._services, self.plan, related)

    def plan(self, service: Service, published: Published) -> DesiredEndpoint:
        """Compute a Service's endpoint from its `hostname` and `internal-hostname` annotations."""
        related = [each for each in self._related.get(service.source, ()) if _kind_exists(each)]
        if service.has_hostnames and (kept := keep_while_unknown(related, published)):
            return kept
        annotations = service.annotations
        public = self._plan_names(service, annotations.hostnames, published, internal=False)
        internal = self._plan_names(service, annotations.internal_hostnames, published, internal=True)
        hostnames = dict(public.hostnames)
        for name, desired in internal.hostnames.items():
            # A name that is in both `hostname` and `internal-hostname` gets the targets of both annotations.
            hostnames[name] = _merge_hostnames([each for each in (hostnames.get(name), desired) if each is not None])
        desired_endpoint = DesiredEndpoint(hostnames, [*public.skipped, *internal.skipped])
        origin = build_origin(
            SourceKind.SERVICE, inferred=not annotations.targets, service_type=_TYPES_BY_SOURCE[service.source]
        )
        return annotations.apply(desired_endpoint.with_origin(origin), published)

    def _plan_names(
        self, service: Service, names: Sequence[str], published: Published, *, internal: bool
    ) -> DesiredEndpoint:
        """Plan the `names` in a Service's `hostname` annotation, or in `internal-hostname` if `internal` is set."""
        if not names:
            return DesiredEndpoint()
        source = self._select_source(service, internal)
        if source not in self._enabled:
            message = f"This type of Service requires --{source}-source-enabled."
            kept = dict.fromkeys(self._from_disabled_source(set(names), published), KEEP)
            reason: Final = EndpointReason.SOURCE_DISABLED
            skipped = [SkippedHostname(hostname=each[:253], reason=reason, message=message) for each in (*names, *kept)]
            return DesiredEndpoint(kept, skipped)
        template = DesiredHostname(
            options=service.annotations.options, sources=None if source == "service" else (source,)
        )
        if source == "nodeport" and not service.annotations.targets:
            # This has an effect only if the name had public addresses, and now has private ones.
            template = replace(template, missing_type=EXTERNAL_IP)
        discovered = self._discover(service, internal)
        found: dict[str, list[DesiredHostname]] = {}
        candidates = product(self._find_annotated(service, discovered).items(), names)
        for (prefix, targets), name in islice(candidates, MAX_CANDIDATES):
            own = discovered.get(prefix, Targets())
            is_replaced = bool(service.annotations.targets) or own != targets
            hostname = replace(template, targets=targets, discovered=own if is_replaced else None)
            found.setdefault(prefix + name, []).append(hostname)
        hostnames = {name: _merge_hostnames(each) for name, each in found.items()}
        if _lacks_cluster_ip(service, internal):
            skipped = [skip_without_targets(each, "The Service has no spec.clusterIP.") for each in names]
        elif not hostnames:
            skipped = [skip_without_targets(each, "The Service has no ready Pods.") for each in names]
            # The headless Service has no ready Pods, so its records are deleted without a grace period. The published
            # names are still listed, so that `grace.py` can keep them if the Service was restored from a backup before
            # its Pods.
            requested = set(names)
            hostnames = {name: _WITHOUT_PODS for name, each in published.items() if _is_requested(each, requested)}
        else:
            skipped = []
        return DesiredEndpoint(hostnames, skipped)

    def _select_source(self, service: Service, internal: bool) -> str:
        """Return the name of the source that must be enabled to publish these hostnames of a Service.

        That is normally the source for the Service's type. The default source `service` is enough if the annotations
        say which address to publish: a `target` annotation, or `internal-hostname` on a ClusterIP Service.
        """
        names_cluster_ip = internal and service.source == "clusterip"
        is_explicit = bool(service.annotations.targets) or names_cluster_ip
        if is_explicit and "service" in self._enabled:
            return "service"
        return service.source

    def _from_disabled_source(self, names: set[str], published: Published) -> Iterator[str]:
        """Yield the published hostnames that are still requested, but whose source has been disabled since.

        The caller keeps their records, because disabling a source must not delete records.
        """
        for name, each in published.items():
            if _is_requested(each, names) and self._enabled.isdisjoint(each.sources or ["service"]):
                yield name

    def _find_annotated(self, service: Service, discovered: Mapping[str, Targets]) -> Mapping[str, Targets]:
        """Return a Service's targets after applying the `target` annotations of the Service and of its Pods.

        The keys are prefixes for the requested hostname: "" for the hostname itself, and `db-0.` for the Pod `db-0`.
        """
        if service.annotations.targets:
            return {"": classify_targets(service.annotations.targets)}
        if service.source == "headless":
            return self._pod_targets(service, annotated=True)
        return discovered

    def _discover(self, service: Service, internal: bool) -> Mapping[str, Targets]:
        """Return the targets that a Service has without any `target` annotation.

        The keys are prefixes for the requested hostname: "" for the hostname itself, and `db-0.` for the Pod `db-0`.
        """
        if internal and service.source in ("service", "clusterip"):
            return {"": service.cluster_ip}
        if service.source not in self._enabled:
            # The operator has disabled the source for this type of Service. A Zone that ignores the Service's `target`
            # annotation must not publish the Service's own addresses instead.
            return {}
        if service.source == "headless":
            return self._pod_targets(service, annotated=False)
        return {"": self._node_targets(service) if service.source == "nodeport" else service.addresses}

    def _pod_targets(self, service: Service, *, annotated: bool) -> dict[str, Targets]:
        """Return the Pod addresses of a headless Service, by the prefix to put before the requested hostname.

        The prefix "" has all Pods, and a prefix such as `db-0.` has the Pod with that hostname. If `annotated` is true,
        a Pod's `target` annotation replaces the Pod's address.
        """
        found: dict[str, list[str]] = {}
        for backend in chain.from_iterable(self._slices.by_index(SERVICE_INDEX, service.meta.key)):
            pod = self._pods.get(ObjectKey(service.meta.namespace, backend.pod))
            # An endpoint counts only if its Pod exists and matches the Service's selector. The embedded API server has
            # no Pods, so there every endpoint in the EndpointSlice counts.
            selected = service.selects(pod) if pod else not self._pods.synced.is_set()
            if selected and (backend.ready or service.publish_not_ready):
                hostname = (pod or backend).hostname
                targets = pod.targets if annotated and pod and pod.targets else [backend.address]
                for prefix in ("", f"{hostname}.") if hostname else ("",):
                    found.setdefault(prefix, []).extend(targets)
        return {prefix: classify_targets(each) for prefix, each in found.items()}

    def _node_targets(self, service: Service) -> Targets:
        """Return the external addresses of a NodePort Service's Nodes, or the internal addresses if there are none.

        With `externalTrafficPolicy: Local`, only the Nodes that run the Service's healthiest Pods count.
        """
        if not self._nodes.synced.is_set():
            return Targets(errors=("This API server has no Nodes. Set the target annotation instead",))
        nodes = {key.name: node for key, node in self._nodes.items()}
        pods: list[Pod] = []
        if service.local_traffic:
            in_namespace = self._pods.by_index(NAMESPACE_INDEX, service.meta.namespace)
            pods = [pod for pod in in_namespace if pod.health is not PodHealth.NOT_RUNNING and service.selects(pod)]
            nodes = {pod.node: nodes[pod.node] for pod in pods if pod.node in nodes}
        # A cordoned Node still forwards traffic, so it counts if there is no other.
        nodes = {name: node for name, node in nodes.items() if not node.is_cordoned} or nodes
        # Choose the type of address first, so that a public name does not get internal addresses when a Node fails.
        preferred = EXTERNAL_IP if _nodes_with(EXTERNAL_IP, nodes) else INTERNAL_IP
        chosen = _choose_nodes(_nodes_with(preferred, nodes), pods)
        addresses = (address for name in sorted(chosen) for kind, address in nodes[name].addresses if kind == preferred)
        return parse_targets(addresses, ())

    def _map_node(self, change: Change[_Node]) -> list[ObjectKey]:
        return self._services.keys_by_index(SOURCE_INDEX, "nodeport") if change.old != change.new else []

    def _map_slice(self, change: Change[list[Backend]]) -> list[ObjectKey]:
        return [backends[0].service for backends in old_and_new(change) if backends]

    def _map_pod(self, change: Change[Pod]) -> Iterator[ObjectKey]:
        if change.old != change.new:
            for service in self._services.by_index(NAMESPACE_INDEX, change.key.namespace):
                if service.source in self._related and any(map(service.selects, old_and_new(change))):
                    yield service.meta.key


def _attach(context: SourceContext) -> AttachedApp:
    return ServicePlanner(context).source.attach(context, required=True)


SERVICE_SOURCES: Final = tuple(
    SourceRegistration(name, f"Publish {subject}.", (SERVICES, *related), _attach, enabled=name == "service")
    for name, subject, related in (
        ("service", "the hostnames of LoadBalancer Services", ()),
        ("externalname", "the hostnames of ExternalName Services", ()),
        ("clusterip", "the cluster IPs of ClusterIP Services", ()),
        ("nodeport", "the Node addresses of NodePort Services", (NODES, PODS)),
        ("headless", "the Pod addresses of headless Services", (ENDPOINT_SLICES, PODS)),
    )
)
