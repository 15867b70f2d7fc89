"""The sources for Istio's Gateways and VirtualServices.

Neither kind reports an address in its status. A Gateway gets the addresses of the Services in front of the Pods that
the Gateway selects. A VirtualService gets the addresses of each Gateway that admits its host (Istio reference,
`Server.hosts`).

Suppose that the Gateway `edge/public` selects `istio: ingressgateway` and lists the host `shop/*.example.com`. A
VirtualService in `shop` references that Gateway and has the host `www.example.com`. `www` then points to the
LoadBalancer Service in `edge` whose selector includes `istio: ingressgateway`. The same VirtualService in `blog` would
get no address.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import chain
from typing import Any, Final

from controllers.api.endpoint import MAX_TARGETS
from controllers.api.group import SERVICES
from controllers.api.zone_sources import SourceKind
from controllers.apps.shared.context import AttachedApp, SourceContext, SourceRegistration
from controllers.apps.source.annotations import (
    COMMON_NAMES,
    MAX_LIST_ITEMS,
    Annotations,
    normalize_hostname,
    parse_annotations,
)
from controllers.apps.source.controller import MapFunc, Source, attach_sources, keep_while_unknown
from controllers.apps.source.ingress import INGRESSES
from controllers.apps.source.plan import (
    MAX_QUOTED_CHARS,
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
from controllers.apps.source.writer import ISTIO_GROUP
from controllers.runtime.controller import old_and_new
from lib.base.text import format_list
from lib.kube.client import Client
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectKey, ObjectMeta, ResourceRef

ISTIO_GATEWAYS: Final = ResourceRef(ISTIO_GROUP, "v1", "gateways", "Gateway")
VIRTUAL_SERVICES: Final = ResourceRef(ISTIO_GROUP, "v1", "virtualservices", "VirtualService")
MAX_GATEWAYS: Final = 32
"""The limit on `spec.gateways` of one VirtualService. The Gateway API has the same limit for the parents of a route."""
MAX_HOST_CHARS: Final = 253
_OLDER_VERSIONS: Final = ("v1beta1",)
"""The API versions to read if the cluster does not serve v1, which Istio added in release 1.22."""
_ANY: Final = "*"
_MESH: Final = "mesh"
_SELECTOR_INDEX: Final = "selector"
_INGRESS_INDEX: Final = "ingress"
_GATEWAY_INDEX: Final = "gateway"
_NOT_ADMITTED: Final = "No Gateway in spec.gateways admits this host from this namespace."
_USE_ANNOTATION: Final = "Set the target or the ingress annotation of external-dns on the Gateway."
_AMBIGUOUS: Final = Targets(
    errors=("Services in several namespaces match the Gateway's selector. Set the target annotation on the Gateway",)
)
_TOO_MANY: Final = Targets(errors=("Too many addresses would have to be merged. Set the target annotation",))

type Selector = frozenset[tuple[str, str]]


@dataclass(frozen=True, slots=True)
class IstioGateway:
    """The fields of an Istio Gateway that affect DNS.

    Each item of `hosts` is a namespace and a host that VirtualServices in that namespace may use. Either can be `*`.
    """

    meta: ObjectMeta
    annotations: Annotations
    selector: Selector
    hosts: frozenset[tuple[str, str]]
    annotated_targets: Targets
    all_annotations: AllAnnotations = None

    @property
    def ingress(self) -> ObjectKey | None:
        """The Ingress that an annotation names as the Gateway's load balancer."""
        return _resolve_key(self.annotations.ingress, self.meta) if self.annotations.ingress else None


@dataclass(frozen=True, slots=True)
class VirtualService:
    """The VirtualService fields that affect DNS.

    `exported_to` lists the namespaces of `spec.exportTo`, or `*` for all. `dotted` has the references in `spec.gateways`
    that Istio reads as NAME.NAMESPACE, each as the key that it would be if it were only a name.
    """

    meta: ObjectMeta
    annotations: Annotations
    hosts: tuple[str, ...]
    gateways: tuple[ObjectKey, ...]
    exported_to: frozenset[str]
    all_annotations: AllAnnotations = None
    dotted: tuple[ObjectKey, ...] = ()


@dataclass(frozen=True, slots=True)
class Balancer:
    """A Service that may be the load balancer of an Istio Gateway.

    `is_exposed` says whether the Service is of type LoadBalancer or has external IPs. No other gives a Gateway addresses.
    """

    namespace: str
    selector: Selector
    addresses: Targets
    is_exposed: bool = True


def parse_istio_gateway(obj: Mapping[str, Any]) -> IstioGateway:
    """Parse a Gateway. Raises ValueError if it is too large."""
    meta, spec = ObjectMeta.parse(obj), obj.get("spec") or {}
    listed = [host for server in spec.get("servers") or () for host in server.get("hosts") or ()]
    hosts = set()
    for text in _bounded(listed, "spec.servers[*].hosts"):
        namespace, _, host = text.rpartition("/")
        hosts.add((_resolve_namespace(namespace or _ANY, meta), normalize_hostname(host)))
    annotations = parse_annotations(meta.annotations, COMMON_NAMES | {"target", "ingress"})
    targets = classify_targets(annotations.targets)
    return IstioGateway(meta, annotations, _parse_selector(spec), frozenset(hosts), targets, read_all_annotations(obj))


def parse_virtual_service(obj: Mapping[str, Any]) -> VirtualService:
    """Parse a VirtualService. Raises ValueError if it is too large."""
    meta, spec = ObjectMeta.parse(obj), obj.get("spec") or {}
    hosts = _bounded(spec.get("hosts"), "spec.hosts")
    gateways = _bounded(spec.get("gateways"), "spec.gateways", MAX_GATEWAYS)
    exported_to = _bounded(spec.get("exportTo"), "spec.exportTo") or [_ANY]
    return VirtualService(
        meta,
        parse_annotations(meta.annotations, COMMON_NAMES | {"target"}),
        # Skip hosts without a dot. Such a host is `*` or the short name of a Service, and not a name to publish.
        hosts=tuple(normalize_hostname(each) for each in hosts if "." in each),
        gateways=tuple(_resolve_gateway(each, meta) for each in gateways if each != _MESH),
        exported_to=frozenset(_resolve_namespace(each, meta) for each in exported_to),
        all_annotations=read_all_annotations(obj),
        dotted=tuple(ObjectKey(meta.namespace, each) for each in gateways if _is_dotted(each)),
    )


def _parse_balancer(obj: Mapping[str, Any]) -> Balancer:
    namespace, spec = obj["metadata"]["namespace"], obj.get("spec") or {}
    if external_ips := _bounded(spec.get("externalIPs"), "spec.externalIPs"):
        return Balancer(namespace, _parse_selector(spec), parse_targets(external_ips, ()))
    if spec.get("type") == "LoadBalancer":
        return Balancer(namespace, _parse_selector(spec), load_balancer_targets(obj))
    return Balancer(namespace, _parse_selector(spec), Targets(), is_exposed=False)


def _parse_selector(spec: Mapping[str, Any]) -> Selector:
    return frozenset(_bounded(list((spec.get("selector") or {}).items()), "spec.selector"))


def _bounded(items: Sequence[Any] | None, path: str, limit: int = MAX_LIST_ITEMS) -> Sequence[Any]:
    if len(items or ()) > limit:
        raise ValueError(f"{path}: must have at most {limit} entries")
    return items or ()


def _resolve_namespace(text: str, meta: ObjectMeta) -> str:
    return meta.namespace if text == "." else text


def _resolve_key(text: str, meta: ObjectMeta) -> ObjectKey:
    namespace, _, name = text.rpartition("/")
    return ObjectKey(_resolve_namespace(namespace or ".", meta), name)


def _is_dotted(reference: str) -> bool:
    return "." in reference and "/" not in reference


def _resolve_gateway(reference: str, meta: ObjectMeta) -> ObjectKey:
    """Resolve an entry of `spec.gateways`. The older forms are `front.edge` and `front.edge.svc.cluster.local`."""
    if not _is_dotted(reference):
        return _resolve_key(reference, meta)
    name, namespace, *_ = reference.split(".", 2)
    return ObjectKey(namespace, name)


def _admitting_entries(namespace: str, host: str) -> set[tuple[str, str]]:
    """Return every (namespace, host) pair with which a Gateway would allow a VirtualService to use `host`."""
    wildcards = [f"*{host[index:]}" for index, char in enumerate(host[:MAX_HOST_CHARS]) if char == "."]
    return {(scope, pattern) for scope in (namespace, _ANY) for pattern in (host, _ANY, *wildcards)}


def _find_admitted(
    route: VirtualService, names: Sequence[str], gateways: Mapping[ObjectKey, IstioGateway]
) -> dict[str, tuple[ObjectKey, ...]]:
    """Return the `names` that some of the `gateways` admit for a VirtualService, each with those Gateways."""
    admitted = {}
    for name in names:
        entries = _admitting_entries(route.meta.namespace, name)
        if admitting := tuple(key for key, gateway in gateways.items() if not gateway.hosts.isdisjoint(entries)):
            admitted[name] = admitting
    return admitted


def _count(groups: Iterable[Targets]) -> int:
    return sum(len(each.valid) + len(each.errors) for each in groups)


def _merge_by_name(
    admitted: Mapping[str, tuple[ObjectKey, ...]], targets: Mapping[ObjectKey, Targets]
) -> dict[str, Targets]:
    """Return the merged targets for each hostname, given the Gateways that admit it and each Gateway's targets."""
    # Merge once for each distinct combination of Gateways, and limit the total work. A tenant could otherwise stall the
    # manager by giving each of thousands of hosts a different combination.
    combinations = set(admitted.values())
    if _count(targets[key] for keys in combinations for key in keys) > MAX_LIST_ITEMS:
        return dict.fromkeys(admitted, _TOO_MANY)
    merged = {keys: merge_targets([targets[key] for key in keys]) for keys in combinations}
    return {name: merged[keys] for name, keys in admitted.items()}


def _create_balancer_informer(client: Client) -> Informer[Balancer]:
    balancers = Informer(client, SERVICES, _parse_balancer)
    balancers.add_index(_SELECTOR_INDEX, lambda each: each.selector)
    return balancers


def _find_balancers(gateway: IstioGateway, balancers: Informer[Balancer]) -> list[Balancer]:
    """Return the Services, in any namespace, whose selector has all the labels of the Gateway's selector."""
    if not gateway.selector:
        return []
    candidates = balancers.by_index(_SELECTOR_INDEX, min(gateway.selector))
    return [each for each in candidates if gateway.selector <= each.selector]


async def find_balancer_namespaces(client: Client) -> frozenset[str]:
    """Return the namespaces that `--istio-namespace` must list for the existing Gateways to get their addresses.

    The trial of a migration from external-dns uses this. A namespace is returned if all Services that match some
    Gateway are in that namespace, and the Gateway itself is in a different namespace. A Gateway with a `target` or
    `ingress` annotation is skipped. Raises KubeError.
    """
    gateways = Informer(client, ISTIO_GATEWAYS, parse_istio_gateway, other_versions=_OLDER_VERSIONS)
    balancers = _create_balancer_informer(client)
    await gateways.list_once()
    await balancers.list_once()
    found: set[str] = set()
    for key, gateway in gateways.items():
        if gateway.annotations.targets or gateway.ingress is not None:
            continue
        namespaces = {each.namespace for each in _find_balancers(gateway, balancers) if each.is_exposed}
        if len(namespaces) == 1:
            found |= namespaces - {key.namespace}
    return frozenset(found)


class IstioPlanner:
    """The planner for Istio's Gateways and VirtualServices. It owns the informers that both sources read."""

    def __init__(self, context: SourceContext) -> None:
        client = context.app.client
        self._trusted_namespaces = context.istio_namespaces
        self._gateways = Informer(client, ISTIO_GATEWAYS, parse_istio_gateway, other_versions=_OLDER_VERSIONS)
        self._gateways.add_index(_SELECTOR_INDEX, lambda each: sorted(each.selector)[:1])
        self._gateways.add_index(_INGRESS_INDEX, lambda each: [each.ingress])
        self._routes = Informer(client, VIRTUAL_SERVICES, parse_virtual_service, other_versions=_OLDER_VERSIONS)
        self._routes.add_index(_GATEWAY_INDEX, lambda each: (*each.gateways, *each.dotted))
        self._balancers = _create_balancer_informer(client)
        self._ingresses = Informer(client, INGRESSES, load_balancer_targets)

        to_gateways: dict[Informer[Any], MapFunc] = {
            self._balancers: self._map_balancer,
            self._ingresses: lambda change: self._gateways.keys_by_index(_INGRESS_INDEX, change.key),
        }
        to_routes: dict[Informer[Any], MapFunc] = {
            informer: partial(self._map_through_gateways, find) for informer, find in to_gateways.items()
        }
        to_routes[self._gateways] = lambda change: self._routes.keys_by_index(_GATEWAY_INDEX, change.key)
        self._related = tuple(to_routes)
        self.sources: dict[str, Source[Any]] = {
            ISTIO_GATEWAY_SOURCE.name: Source(ISTIO_GATEWAYS, self._gateways, self.plan_gateway, to_gateways),
            VIRTUAL_SERVICE_SOURCE.name: Source(VIRTUAL_SERVICES, self._routes, self.plan_virtual_service, to_routes),
        }

    def plan_gateway(self, gateway: IstioGateway, published: Published) -> DesiredEndpoint:
        """Compute a Gateway's endpoint from the hosts of its servers and its `hostname` annotation."""
        if kept := keep_while_unknown(self._related, published):
            return kept
        annotations = gateway.annotations
        names = annotations.select_hostnames(sorted(host for _, host in gateway.hosts if "." in host))
        targets = self._find_targets(gateway)
        discovered = self._discover(gateway) if annotations.targets else None
        hostnames = dict.fromkeys(names, DesiredHostname(targets, annotations.options, discovered=discovered))
        cause = self._explain_no_address(gateway) if targets == Targets() else ""
        skipped = [skip_without_targets(name, cause) for name in names if cause]
        origin = build_origin(SourceKind.ISTIO_GATEWAY, inferred=not annotations.targets)
        return annotations.apply(DesiredEndpoint(hostnames, skipped).with_origin(origin), published)

    def plan_virtual_service(self, route: VirtualService, published: Published) -> DesiredEndpoint:
        """Plan the hostnames of a VirtualService.

        A VirtualService with neither a Gateway nor a `target` annotation only routes inside the mesh, and gets no
        records.
        """
        annotations = route.annotations
        if not route.gateways and not annotations.targets:
            return DesiredEndpoint()
        if kept := keep_while_unknown(self._related, published):
            return kept
        if any(key in self._gateways.undecodable for key in route.gateways):
            annotations = annotations.blocked_by("A Gateway in spec.gateways is too large or malformed")
        names = annotations.select_hostnames(route.hosts)
        visible = [key for key in route.gateways if route.exported_to & {_ANY, key.namespace}]
        gateways = {key: gateway for key in visible if (gateway := self._gateways.get(key))}
        admitted = _find_admitted(route, names, gateways)
        if annotations.targets:
            declared = classify_targets(annotations.targets)
            targets = dict.fromkeys(names, declared)
        else:
            targets = _merge_by_name(admitted, {key: self._find_targets(each) for key, each in gateways.items()})
            if problem := self._find_unknown_targets(route, set(chain.from_iterable(admitted.values()))):
                annotations = annotations.blocked_by(problem)
        discovered = _merge_by_name(admitted, {key: self._discover(each) for key, each in gateways.items()})
        hostnames = {}
        for name in names:
            chosen, own = targets.get(name, Targets()), discovered.get(name, Targets())
            is_replaced = bool(annotations.targets) or own != chosen
            hostnames[name] = DesiredHostname(
                chosen, annotations.options, takes_default=name in targets, discovered=own if is_replaced else None
            )
        refusal = self._explain_not_admitted(route)
        skipped = [skip_without_targets(name, refusal) for name in names if name not in targets]
        without_address = {name: admitted[name][0] for name, each in targets.items() if each == Targets()}
        causes = {key: self._explain_no_address(gateways[key]) for key in set(without_address.values())}
        skipped += [skip_without_targets(name, causes[key]) for name, key in without_address.items()]
        origin = build_origin(SourceKind.VIRTUAL_SERVICE, inferred=not annotations.targets)
        return annotations.apply(DesiredEndpoint(hostnames, skipped).with_origin(origin), published)

    def _find_unknown_targets(self, route: VirtualService, admitting: Collection[ObjectKey]) -> str:
        """Return why it is unclear which addresses a VirtualService is meant to have, or ""."""
        for key in sorted(admitting):
            if (gateway := self._gateways.get(key)) is not None and gateway.annotations.has_foreign_targets:
                return f"Gateway {key} has the annotation target-from, which is not supported"
        for key in route.dotted:
            resolved = _resolve_gateway(key.name, route.meta)
            if self._gateways.get(key) is not None and self._gateways.get(resolved) is None:
                return f"Istio reads {key.name} in spec.gateways as the missing Gateway {resolved}; write {key} instead"
        return ""

    def _explain_not_admitted(self, route: VirtualService) -> str:
        if missing := [str(key)[:MAX_QUOTED_CHARS] for key in route.gateways if self._gateways.get(key) is None]:
            problem = f"spec.gateways refers to Gateway {format_list(missing, 2)}, which does not exist."
            return problem if len(missing) == len(route.gateways) else f"{problem} No other admits this host."
        if hidden := [key for key in route.gateways if not route.exported_to & {_ANY, key.namespace}]:
            return f"{_NOT_ADMITTED} spec.exportTo leaves out the namespace of Gateway {hidden[0]}."
        return _NOT_ADMITTED

    def _explain_no_address(self, gateway: IstioGateway) -> str:
        """Return why `_discover` finds no address for a Gateway."""
        subject = f"Gateway {gateway.meta.key} has no address"
        if gateway.ingress is not None:
            state = "does not exist" if self._ingresses.get(gateway.ingress) is None else "has none"
            return f"{subject}, because the Ingress in its ingress annotation {state}."
        matching = _find_balancers(gateway, self._balancers)
        usable = [each for each in matching if each.namespace in (gateway.meta.namespace, *self._trusted_namespaces)]
        if any(each.is_exposed for each in usable):
            return f"{subject}, because the load balancer of its Service has none yet."
        if usable:
            return f"{subject}, because its Service has no load balancer. {_USE_ANNOTATION}"
        if matching:
            return f"{subject}. Its Service must be in the same namespace, or in one that --istio-namespace lists."
        return f"{subject}, because no Service matches its selector. {_USE_ANNOTATION}"

    def _find_targets(self, gateway: IstioGateway) -> Targets:
        return gateway.annotated_targets if gateway.annotations.targets else self._discover(gateway)

    def _discover(self, gateway: IstioGateway) -> Targets:
        if gateway.ingress is not None:
            return self._ingresses.get(gateway.ingress) or Targets()
        # Use only Services in the Gateway's namespace, or else in a namespace that `--istio-namespace` lists. Any
        # tenant can create a Service with the same selector, and that Service must not get the Gateway's traffic.
        matching = [each for each in _find_balancers(gateway, self._balancers) if each.is_exposed]
        beside = [each for each in matching if each.namespace == gateway.meta.namespace]
        chosen = beside or [each for each in matching if each.namespace in self._trusted_namespaces]
        if len({each.namespace for each in chosen}) > 1:
            return _AMBIGUOUS
        addresses = [each.addresses for each in chosen]
        return _TOO_MANY if _count(addresses) > MAX_TARGETS else merge_targets(addresses)

    def _map_balancer(self, change: Change[Balancer]) -> Iterator[ObjectKey]:
        if change.old != change.new:
            for label in sorted({label for each in old_and_new(change) for label in each.selector}):
                yield from self._gateways.keys_by_index(_SELECTOR_INDEX, label)

    def _map_through_gateways(self, find_gateways: MapFunc, change: Change[Any]) -> Iterator[ObjectKey]:
        for key in find_gateways(change):
            yield from self._routes.keys_by_index(_GATEWAY_INDEX, key)


def _attach(context: SourceContext) -> AttachedApp:
    sources = IstioPlanner(context).sources
    return attach_sources([source for name, source in sources.items() if name in context.enabled], context)


ISTIO_GATEWAY_SOURCE: Final = SourceRegistration(
    "istiogateway",
    "Publish the hosts of Istio's Gateways. Requires its CRDs.",
    (ISTIO_GATEWAYS, SERVICES, INGRESSES),
    _attach,
    custom_kinds=(ISTIO_GATEWAYS,),
)
VIRTUAL_SERVICE_SOURCE: Final = SourceRegistration(
    "istiovirtualservice",
    "Publish the hosts of Istio's VirtualServices. Requires its CRDs.",
    (VIRTUAL_SERVICES, ISTIO_GATEWAYS, SERVICES, INGRESSES),
    _attach,
    custom_kinds=(VIRTUAL_SERVICES,),
)
