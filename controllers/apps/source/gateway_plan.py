"""Pure computation of the hostnames and targets that a route publishes. Its Gateways supply acceptance, listeners
and targets.

Gateway controllers restart and status lags behind spec, so a route's hostnames are withdrawn only after its
current generation has been Accepted=False for a grace period.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from enum import Enum
from typing import Any, Final

from controllers.api.endpoint import MAX_HOSTNAMES, MAX_ORIGINS, MAX_TARGETS, EndpointReason, HostnameSpec, Origin
from controllers.api.meta import LabelSelector, selector_matches
from controllers.api.zone_sources import SourceKind
from controllers.apps.shared.filters import NO_FILTER, SourceFilter
from controllers.apps.shared.hostnames import SkippedHostname
from controllers.apps.source.annotations import COMMON_NAMES, MAX_LIST_ITEMS, Annotations, parse_annotations
from controllers.apps.source.plan import (
    DesiredEndpoint,
    DesiredHostname,
    Published,
    SourceWarning,
    Targets,
    build_origin,
    classify_targets,
    parse_targets,
    skip_without_targets,
)
from kube.objects import ObjectKey, ObjectMeta, ObjectReference, ResourceRef
from kube.text import format_list

GATEWAY_API_GROUP: Final = "gateway.networking.k8s.io"
GATEWAYS: Final = ResourceRef(GATEWAY_API_GROUP, "v1", "gateways", "Gateway")
HTTP_ROUTES: Final = ResourceRef(GATEWAY_API_GROUP, "v1", "httproutes", "HTTPRoute")
GRPC_ROUTES: Final = ResourceRef(GATEWAY_API_GROUP, "v1", "grpcroutes", "GRPCRoute")
TLS_ROUTES: Final = ResourceRef(GATEWAY_API_GROUP, "v1", "tlsroutes", "TLSRoute")
TCP_ROUTES: Final = ResourceRef(GATEWAY_API_GROUP, "v1", "tcproutes", "TCPRoute")
UDP_ROUTES: Final = ResourceRef(GATEWAY_API_GROUP, "v1", "udproutes", "UDPRoute")
LISTENER_SETS: Final = ResourceRef(GATEWAY_API_GROUP, "v1", "listenersets", "ListenerSet")
ROUTE_SOURCES: Final = {
    HTTP_ROUTES: "gateway",
    GRPC_ROUTES: "grpcroute",
    TLS_ROUTES: "tlsroute",
    TCP_ROUTES: "tcproute",
    UDP_ROUTES: "udproute",
}
"""The name of the source that reads each kind of route."""
PROTOCOLS: Final = {
    HTTP_ROUTES: ("HTTP", "HTTPS"),
    GRPC_ROUTES: ("HTTP", "HTTPS"),
    TLS_ROUTES: ("TLS",),
    TCP_ROUTES: ("TCP", "TLS"),  # A listener that terminates TLS forwards a TCP stream.
    UDP_ROUTES: ("UDP",),
}
MAX_HOSTNAME_CHARS: Final = 253
MAX_LISTED_GATEWAYS: Final = 3
MAX_ORIGINS_CHARS: Final = 1_000_000
"""With several Gateways, each hostname can need its own copy of the route's labels and of the Gateways' targets."""
_ORIGIN_OVERHEAD_CHARS: Final = 100


@dataclass(frozen=True, slots=True)
class Listener:
    """A Gateway listener. `namespaces`, `selector` and `kinds` come from allowedRoutes; empty `kinds` means the
    default.
    """

    name: str
    hostname: str
    port: int
    protocol: str
    namespaces: str
    selector: LabelSelector | None
    kinds: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Gateway:
    """The Gateway fields that affect DNS."""

    meta: ObjectMeta
    annotations: Annotations
    listeners: tuple[Listener, ...]
    addresses: Targets


@dataclass(frozen=True, slots=True)
class ParentRef:
    """A route's parent reference, with defaults applied."""

    group: str
    kind: str
    key: ObjectKey
    section: str
    port: int | None

    @property
    def is_gateway(self) -> bool:
        return self.group == GATEWAY_API_GROUP and self.kind == "Gateway"


@dataclass(frozen=True, slots=True)
class RouteParentStatus:
    """A route's Accepted condition for one parent."""

    ref: ParentRef
    status: str
    reason: str
    observed_generation: int | None
    last_transition_time: str


@dataclass(frozen=True, slots=True)
class Route:
    """The route fields that affect DNS. An empty hostname stands for the listener's."""

    ref: ResourceRef
    meta: ObjectMeta
    annotations: Annotations
    hostnames: tuple[str, ...]
    parents: tuple[ParentRef, ...]
    parent_statuses: tuple[RouteParentStatus, ...]
    ignored: bool = False

    @property
    def gateways(self) -> tuple[ObjectKey, ...]:
        """The parents that are Gateways, in the order of `spec.parentRefs`."""
        return tuple(dict.fromkeys(parent.key for parent in self.parents if parent.is_gateway))


def parse_gateway(obj: Mapping[str, Any]) -> Gateway:
    """Parse a Gateway. Raises ValueError or KeyError if it is malformed."""
    listeners = (obj.get("spec") or {}).get("listeners") or ()
    addresses = (obj.get("status") or {}).get("addresses") or ()
    meta = ObjectMeta.parse(obj)
    annotations = parse_annotations(meta.annotations, {"target"})
    targets = classify_targets(annotations.targets) if annotations.targets else _parse_addresses(addresses)
    return Gateway(meta, annotations, tuple(map(_parse_listener, listeners)), targets)


def parse_route(
    obj: Mapping[str, Any], ref: ResourceRef = HTTP_ROUTES, source_filter: SourceFilter = NO_FILTER
) -> Route:
    """Parse a route of kind `ref`. Raises ValueError or KeyError if it is malformed."""
    meta = ObjectMeta.parse(obj)
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    annotations = parse_annotations(meta.annotations, COMMON_NAMES | {"gateway-hostname-source"})
    if len(annotations.hostnames) > MAX_HOSTNAMES:
        annotations = annotations.blocked_by(f"The hostname annotation must have at most {MAX_HOSTNAMES} names")
    defined, parents = spec.get("hostnames") or [], spec.get("parentRefs") or ()
    if len(defined) > MAX_HOSTNAMES or len(parents) > MAX_ORIGINS:
        raise ValueError(f"spec: must have at most {MAX_HOSTNAMES} hostnames and {MAX_ORIGINS} parentRefs")
    inherits_hostname = not (defined or annotations.hostnames or annotations.hostname_source)
    return Route(
        ref,
        meta,
        annotations,
        ("",) if inherits_hostname else annotations.select_hostnames(defined),
        tuple(_parse_parent_ref(each, meta.namespace) for each in parents),
        tuple(found for each in status.get("parents") or () for found in _parse_parent_statuses(each, meta.namespace)),
        source_filter.ignores(obj),
    )


def _parse_listener(listener: Mapping[str, Any]) -> Listener:
    allowed = listener.get("allowedRoutes") or {}
    namespaces = allowed.get("namespaces") or {}
    selector = namespaces.get("selector")
    return Listener(
        name=listener["name"],
        hostname=listener.get("hostname") or "",
        port=int(listener["port"]),
        protocol=listener.get("protocol") or "",
        namespaces=namespaces.get("from") or "Same",
        selector=LabelSelector.model_validate(selector) if selector is not None else None,
        kinds=tuple(each["kind"] for each in allowed.get("kinds") or ()),
    )


def _parse_parent_ref(ref: Mapping[str, Any], namespace: str) -> ParentRef:
    port = ref.get("port")
    return ParentRef(
        group=ref.get("group", GATEWAY_API_GROUP),
        kind=ref.get("kind", "Gateway"),
        key=ObjectKey(ref.get("namespace") or namespace, ref["name"]),
        section=ref.get("sectionName") or "",
        port=int(port) if port is not None else None,
    )


def _parse_parent_statuses(parent: Mapping[str, Any], namespace: str) -> Iterator[RouteParentStatus]:
    ref = _parse_parent_ref(parent["parentRef"], namespace)
    for each in parent.get("conditions") or ():
        if each.get("type") == "Accepted":
            yield RouteParentStatus(
                ref,
                str(each.get("status", "")),
                str(each.get("reason", "")),
                each.get("observedGeneration"),
                str(each.get("lastTransitionTime", "")),
            )


def _parse_addresses(addresses: Iterable[Mapping[str, Any]]) -> Targets:
    found = [(address.get("type") or "IPAddress", str(address["value"])) for address in addresses]
    return parse_targets(
        (value for kind, value in found if kind == "IPAddress"), (value for kind, value in found if kind == "Hostname")
    )


def intersect_hostnames(ours: Set[str], theirs: Set[str]) -> set[str]:
    """Return the more specific name of each pair that overlaps. An empty hostname matches any name."""
    found = {each for each in ours if not theirs.isdisjoint(_patterns(each))}
    found |= {each for each in theirs if not ours.isdisjoint(_patterns(each))}
    return found - {""}


def _patterns(hostname: str) -> list[str]:
    """Return the hostnames that match all of `hostname`. In the Gateway API, `*` matches one or more labels."""
    wildcards = [f"*{hostname[index:]}" for index, char in enumerate(hostname[:MAX_HOSTNAME_CHARS]) if char == "."]
    return ["", hostname, *wildcards]


ACCEPTANCE_GRACE_S: Final = 300.0


class RouteAcceptance(Enum):
    """A route's acceptance state, which determines what happens to its hostnames."""

    ACCEPTED = "publish"
    UNKNOWN = "keep what is published"
    REJECTED = "withdraw"


@dataclass(frozen=True, slots=True)
class RouteEvaluation:
    """A route's acceptance. `requeue_after_s` is the remaining grace period, if one is running."""

    acceptance: RouteAcceptance
    message: str = ""
    requeue_after_s: float | None = None


ACCEPTED: Final = RouteEvaluation(RouteAcceptance.ACCEPTED)


def evaluate_route(route: Route, now: datetime, grace_s: float = ACCEPTANCE_GRACE_S) -> RouteEvaluation:
    """Evaluate a route, which is accepted only if all its parents accept it."""
    evaluations = [_evaluate_parent(route, parent, now, grace_s) for parent in route.parents]
    rejected = [each for each in evaluations if each.acceptance is RouteAcceptance.REJECTED]
    unknown = [each for each in evaluations if each.acceptance is RouteAcceptance.UNKNOWN]
    if rejected:
        return rejected[0]
    if unknown:
        delays_s = [each.requeue_after_s for each in unknown if each.requeue_after_s is not None]
        return RouteEvaluation(RouteAcceptance.UNKNOWN, unknown[0].message, min(delays_s) if delays_s else None)
    return ACCEPTED


def _evaluate_parent(route: Route, parent: ParentRef, now: datetime, grace_s: float) -> RouteEvaluation:
    statuses = [each for each in route.parent_statuses if each.ref == parent]
    current = [
        each for each in statuses if (each.observed_generation or route.meta.generation) >= route.meta.generation
    ]
    label = f"{route.ref.kind} {route.meta.key} on {parent.kind} {parent.key}"
    if any(each.status == "True" for each in current):
        return ACCEPTED
    rejections = [each for each in current if each.status == "False"]
    if not rejections:
        return RouteEvaluation(RouteAcceptance.UNKNOWN, f"{label} has not been accepted yet at its current generation.")
    message = f"{label} is not accepted: {rejections[0].reason}."
    remaining_s = max(_remaining_grace_s(each, now, grace_s) for each in rejections)
    if remaining_s > 0:
        return RouteEvaluation(RouteAcceptance.UNKNOWN, message, remaining_s)
    return RouteEvaluation(RouteAcceptance.REJECTED, message)


def _remaining_grace_s(rejection: RouteParentStatus, now: datetime, grace_s: float) -> float:
    """Return the remaining grace period. It never expires if lastTransitionTime is invalid."""
    try:
        since = datetime.fromisoformat(rejection.last_transition_time)
    except ValueError:
        return grace_s
    if since.tzinfo is None:
        since = since.replace(tzinfo=UTC)
    return grace_s - (now - since).total_seconds()


def plan_route(
    route: Route,
    gateways: Sequence[Gateway],
    labels: Mapping[str, str] | None,
    published: Published,
    evaluation: RouteEvaluation,
) -> DesiredEndpoint:
    """Compute a route's endpoint.

    `gateways` are those of its parents that exist, in order. `labels` are those of the route's namespace, if known.
    """
    annotations = route.annotations
    by_hostname: dict[str, list[Gateway]] = {}
    warnings = list(_find_unsupported_parents(route))
    for gateway in gateways:
        listeners = attached_listeners(gateway, route, labels)
        if not listeners:
            continue  # Anyone can point a route at a Gateway, which must not reveal its settings.
        for name in intersect_hostnames(set(route.hostnames), {each.hostname for each in listeners}):
            by_hostname.setdefault(name, []).append(gateway)
        warnings += gateway.annotations.warnings(ObjectReference.from_meta(GATEWAYS, gateway.meta))
        if gateway.annotations.blockers:
            annotations = annotations.blocked_by(f"Gateway {gateway.meta.key} has an annotation that cannot be used")

    if _is_too_large(route, by_hostname):
        annotations = annotations.blocked_by("The route has too many hostnames and labels for its number of Gateways")
    if annotations.blockers:
        desired = DesiredEndpoint(dict.fromkeys(by_hostname, DesiredHostname()))
    else:
        desired = _RoutePlan(route, gateways, published, evaluation).build(by_hostname)
    desired = annotations.apply(desired, published)
    return desired if annotations.excluded else replace(desired, warnings=[*desired.warnings, *warnings])


def _is_too_large(route: Route, by_hostname: Mapping[str, Sequence[Gateway]]) -> bool:
    """Return whether planning the route would take too long. This runs before any grant is checked."""
    if len(route.gateways) == 1:
        return False
    origins = [gateway for gateways in by_hostname.values() for gateway in gateways]
    if sum(len(each.addresses.valid) + len(each.addresses.errors) for each in origins) > MAX_LIST_ITEMS:
        return True
    label_chars = sum(len(key) + len(value) for key, value in route.meta.labels.items())
    return len(origins) * (label_chars + _ORIGIN_OVERHEAD_CHARS) > MAX_ORIGINS_CHARS


class _RoutePlan:
    """The hostnames of one route. A hostname that is listed without targets keeps its records for the grace period."""

    def __init__(
        self, route: Route, gateways: Sequence[Gateway], published: Published, evaluation: RouteEvaluation
    ) -> None:
        self._route = route
        self._published = published
        self._evaluation = evaluation
        existing = {each.meta.key for each in gateways}
        self._missing = [str(key) for key in route.gateways if key not in existing]
        self._origins = {each.meta.key: _build_route_origin(route, each) for each in gateways}
        self._skipped: list[SkippedHostname] = []

    def build(self, by_hostname: Mapping[str, Sequence[Gateway]]) -> DesiredEndpoint:
        """Plan the hostnames that listeners match, which `by_hostname` maps to their Gateways."""
        route = self._route
        names = set(by_hostname)
        if self._missing:
            # Without its listeners, a Gateway might match any name of the route.
            names |= set(route.hostnames) - {""}
            names |= intersect_hostnames(set(route.hostnames), self._published.keys()) & self._published.keys()
        elif route.gateways:
            self._skipped += _skip_unmatched(route, names)
        if self._evaluation.acceptance is RouteAcceptance.REJECTED:
            return DesiredEndpoint({}, [*self._skipped, *map(self._skip_unaccepted, sorted(names))])
        hostnames = {name: self._plan_hostname(name, by_hostname.get(name, ())) for name in sorted(names)}
        return DesiredEndpoint(hostnames, self._skipped, requeue_after_s=self._evaluation.requeue_after_s)

    def _plan_hostname(self, name: str, gateways: Sequence[Gateway]) -> DesiredHostname:
        before = _published_gateways(self._published.get(name))
        if not gateways:
            self._skipped.append(skip_without_targets(name, f"Gateway {self._missing[0]} does not exist."))
            return DesiredHostname()
        if self._evaluation.acceptance is RouteAcceptance.UNKNOWN:
            # The hostname follows the Gateways that it has, and gets no new one.
            gateways = [each for each in gateways if str(each.meta.key) in before]
            if not gateways:
                self._skipped.append(self._skip_unaccepted(name))
                return DesiredHostname(standby=True)

        serving = [each for each in gateways if each.addresses.valid]
        unaddressed = [str(each.meta.key) for each in gateways if not each.addresses.valid]
        # The others may belong in another Zone, so they cannot stand in for a Gateway that has lost its address.
        lost = [each for each in (*self._missing, *unaddressed) if each in before]
        is_incomplete = bool(serving and lost)
        if is_incomplete:
            self._skipped.append(skip_without_targets(name, f"Gateway {lost[0]} has no address."))
        return DesiredHostname(
            _combine_targets(gateways),
            self._route.annotations.options,
            incomplete=is_incomplete,
            origins=self._select_origins(serving),
        )

    def _select_origins(self, gateways: Sequence[Gateway]) -> tuple[Origin, ...]:
        if len(gateways) == 1:
            return (self._origins[gateways[0].meta.key],)
        origins = []
        for gateway in gateways:
            values = tuple(each.value for each in gateway.addresses.valid)
            origins.append(self._origins[gateway.meta.key].model_copy(update={"targets": values}))
        return tuple(origins)

    def _skip_unaccepted(self, hostname: str) -> SkippedHostname:
        return SkippedHostname(
            hostname=hostname[:MAX_HOSTNAME_CHARS],
            reason=EndpointReason.ROUTE_NOT_ACCEPTED,
            message=self._evaluation.message,
            waiting=self._evaluation.acceptance is RouteAcceptance.UNKNOWN or None,
        )


def _build_route_origin(route: Route, gateway: Gateway) -> Origin:
    inferred = not gateway.annotations.targets
    return build_origin(SourceKind(route.ref.kind), route.meta, inferred=inferred, gateway=str(gateway.meta.key))


def _published_gateways(published: HostnameSpec | None) -> set[str | None]:
    origins = published.origins if published is not None else None
    return {each.gateway for each in origins or ()}


def _combine_targets(gateways: Sequence[Gateway]) -> Targets:
    """Return the targets of all Gateways, even those that cannot be merged. Each Zone picks its own from them."""
    if len(gateways) == 1:
        return gateways[0].addresses
    valid = {target for each in gateways for target in each.addresses.valid}
    if len(valid) > MAX_TARGETS:
        return Targets(errors=(f"The route's Gateways must have at most {MAX_TARGETS} addresses in total",))
    errors = tuple(error for each in gateways for error in each.addresses.errors)
    return Targets(tuple(sorted(valid, key=lambda each: each.value)), errors)


def _find_unsupported_parents(route: Route) -> Iterator[SourceWarning]:
    """Yield a warning for each parent whose addresses the route's hostnames cannot get."""
    for parent in route.parents:
        is_mesh_route = parent.kind == "Service" and not any(route.hostnames)  # It does not ask for a DNS name.
        if not parent.is_gateway and not is_mesh_route:
            message = (
                f"The parent {parent.kind} {parent.key} is not supported, so no records point to it. "
                "Attach the route to a Gateway, or declare its hostnames in an EndpointRecordSet."
            )
            yield SourceWarning("EndpointParentUnsupported", message)


def attached_listeners(gateway: Gateway, route: Route, labels: Mapping[str, str] | None) -> list[Listener]:
    """Return the listeners that the route references and that allow it, regardless of hostnames."""
    parents = [each for each in route.parents if each.is_gateway and each.key == gateway.meta.key]
    referenced = [each for each in gateway.listeners if any(_matches_listener(parent, each) for parent in parents)]
    return [each for each in referenced if _allows_route(each, gateway, route, labels)]


def _matches_listener(parent: ParentRef, listener: Listener) -> bool:
    if parent.section and parent.section != listener.name:
        return False
    return parent.port is None or parent.port == listener.port


def _allows_route(listener: Listener, gateway: Gateway, route: Route, labels: Mapping[str, str] | None) -> bool:
    if listener.protocol not in PROTOCOLS[route.ref] or (listener.kinds and route.ref.kind not in listener.kinds):
        return False
    return _allows_namespace(listener, gateway, route.meta.namespace, labels)


def _allows_namespace(listener: Listener, gateway: Gateway, namespace: str, labels: Mapping[str, str] | None) -> bool:
    """Return whether a listener accepts routes from a namespace. `labels` is None if the namespace is unknown."""
    match listener.namespaces:
        case "All":
            return True
        case "Selector":
            return labels is not None and listener.selector is not None and selector_matches(listener.selector, labels)
        case "Same":
            return namespace == gateway.meta.namespace
        case _:
            return False


def _skip_unmatched(route: Route, matched: Iterable[str]) -> list[SkippedHostname]:
    """Return an entry for each route hostname that matches no attached listener."""
    gateways = format_list(route.gateways, MAX_LISTED_GATEWAYS)
    message = (
        f"No listener of Gateway {gateways} both allows {route.ref.kind} {route.meta.key} and matches the hostname."
    )
    reason: Final = EndpointReason.NO_MATCHING_LISTENER
    used = {pattern for each in matched for pattern in _patterns(each)}
    unmatched = sorted(set(route.hostnames) - used - {""})
    return [SkippedHostname(hostname=each[:MAX_HOSTNAME_CHARS], reason=reason, message=message) for each in unmatched]
