"""Pure computation of the hostnames and targets that a Gateway and its routes publish.

Gateway controllers restart and status lags behind spec, so a route's hostnames are withdrawn only after its
current generation has been Accepted=False for a grace period.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from enum import Enum
from typing import Any, Final

from controllers.api.endpoint import (
    MAX_HOSTNAMES,
    MAX_ORIGINS,
    EndpointOptions,
    EndpointReason,
    Origin,
    merge_options,
)
from controllers.api.meta import LabelSelector, selector_matches
from controllers.api.zone_sources import SourceKind
from controllers.apps.shared.filters import NO_FILTER, SourceFilter
from controllers.apps.shared.hostnames import (
    MAX_SKIPPED_HOSTNAMES,
    SkippedHostname,
    round_robin,
)
from controllers.apps.source.annotations import COMMON_NAMES, Annotations, parse_annotations
from controllers.apps.source.plan import (
    KEEP,
    DesiredEndpoint,
    DesiredHostname,
    Published,
    RouteRequest,
    SourceWarning,
    Targets,
    build_origin,
    classify_targets,
    parse_targets,
)
from kube.objects import ObjectKey, ObjectMeta, ObjectReference, ResourceRef

GATEWAY_API_GROUP: Final = "gateway.networking.k8s.io"
GATEWAYS: Final = ResourceRef(GATEWAY_API_GROUP, "v1", "gateways", "Gateway")
HTTP_ROUTES: Final = ResourceRef(GATEWAY_API_GROUP, "v1", "httproutes", "HTTPRoute")
GRPC_ROUTES: Final = ResourceRef(GATEWAY_API_GROUP, "v1", "grpcroutes", "GRPCRoute")
TLS_ROUTES: Final = ResourceRef(GATEWAY_API_GROUP, "v1", "tlsroutes", "TLSRoute")
ROUTE_SOURCES: Final = {HTTP_ROUTES: "gateway", GRPC_ROUTES: "grpcroute", TLS_ROUTES: "tlsroute"}
"""The name of the source that reads each kind of route."""
ORIGIN_BUDGET_CHARS: Final = 300_000
"""The space in a Gateway's EndpointRecordSet for the labels of routes. Each hostname gets an equal share."""
_ORIGIN_OVERHEAD_CHARS: Final = 80
PROTOCOLS: Final = {HTTP_ROUTES: ("HTTP", "HTTPS"), GRPC_ROUTES: ("HTTP", "HTTPS"), TLS_ROUTES: ("TLS",)}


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
    ignored: bool = False
    """Always false. Filters apply to the routes."""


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
    def active(self) -> bool:
        return not (self.meta.deleting or self.ignored or self.annotations.excluded)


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
        message = f"The hostname annotation must have at most {MAX_HOSTNAMES} names. Records are left unchanged."
        annotations = replace(annotations, hostnames=annotations.hostnames[:MAX_HOSTNAMES], blockers=(message,))
    return Route(
        ref,
        meta,
        annotations,
        annotations.select_hostnames(spec.get("hostnames") or ([] if annotations.hostname_source else [""])),
        tuple(_parse_parent_ref(each, meta.namespace) for each in spec.get("parentRefs") or ()),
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


def intersect_hostnames(routes: Iterable[str], listener: str) -> set[str]:
    """Intersect route and listener hostnames. An empty side matches any name; if both are empty, so is the result."""
    listed = set(routes)
    if not listed:
        return {listener} if listener else set()
    if not listener:
        return listed
    return {found for each in listed if (found := _more_specific(each, listener)) is not None}


def _more_specific(one: str, other: str) -> str | None:
    """Return the more specific of two overlapping hostnames, or None if they do not overlap."""
    if one == other or _covers(other, one):
        return one
    return other if _covers(one, other) else None


def _covers(wildcard: str, name: str) -> bool:
    """Return whether `wildcard` matches `name`. In the Gateway API, `*` matches one or more labels."""
    return wildcard.startswith("*.") and name != wildcard and name.removeprefix("*").endswith(wildcard[1:])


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


NamespaceLabels = Mapping[str, Mapping[str, str]]


def plan_endpoint(
    gateway: Gateway,
    routes: Iterable[Route],
    labels: NamespaceLabels,
    published: Published,
    now: datetime,
    grace_s: float = ACCEPTANCE_GRACE_S,
    *,
    unread_sources: Container[str] = (),
) -> DesiredEndpoint:
    """Compute the desired EndpointRecordSet of a Gateway.

    `published` holds the current hostnames. Those of routes with unknown acceptance are kept, as are those of
    `unread_sources`, which are disabled or could not read all their routes. `labels` maps namespaces to their labels.
    """
    requests = _HostnameRequests(gateway, published)
    requests.keep_unread(unread_sources)
    warnings: list[SourceWarning] = []
    delays_s = []
    for route in sorted((each for each in routes if each.active), key=lambda each: each.meta.key):
        evaluation = evaluate_route(route, now, grace_s)
        if evaluation.requeue_after_s is not None:
            delays_s.append(evaluation.requeue_after_s)
        warnings += route.annotations.warnings(ObjectReference.from_meta(route.ref, route.meta))
        requests.add_route(route, evaluation, labels.get(route.meta.namespace))
    hostnames = requests.build_hostnames()
    desired = DesiredEndpoint(
        hostnames, requests.select_skipped(), warnings, min(delays_s, default=None), requests.routes
    )
    # The Gateway's own annotations override its routes. If they exclude it, nothing is published. If one is invalid, the
    # published hostnames stay as they are.
    return gateway.annotations.apply(desired, published)


class _HostnameRequests:
    """The hostnames that the routes of one Gateway request.

    A route is *blocked* if its annotations have `blockers`, such as an invalid value. Its options are then unknown, so
    it adds no hostnames, and those that are already published are *frozen*: they keep their published state.
    """

    def __init__(self, gateway: Gateway, published: Published) -> None:
        self._gateway = gateway
        self._published = published
        self._options: dict[str, list[EndpointOptions]] = {}
        self._sources: dict[str, set[str]] = {}
        self._origins: dict[str, list[Origin]] = {}
        self._frozen: set[str] = set()
        self._skipped = _SkippedHostnames()
        self._disallowed = _SkippedHostnames()
        self.routes: list[RouteRequest] = []

    def keep_unread(self, unread_sources: Container[str]) -> None:
        """Request the published hostnames that came from a source whose routes are unknown."""
        for name, spec in self._published.items():
            # A hostname without `sources` comes only from HTTPRoutes, whose source is named "gateway".
            if unread := {each for each in spec.sources or ["gateway"] if each in unread_sources}:
                self._options[name] = [spec.options]
                self._sources[name] = unread
                kinds = {ref.kind for ref, source in ROUTE_SOURCES.items() if source in unread}
                self._origins[name] = [each for each in spec.origins or () if each.kind in kinds]

    def add_route(self, route: Route, evaluation: RouteEvaluation, labels: Mapping[str, str] | None) -> None:
        """Record a route's hostnames, and the reasons for those that it cannot have."""
        matched = route_hostnames(self._gateway, route, labels)
        # At most MAX_SKIPPED_HOSTNAMES are reported, and anyone can point a route at a Gateway. Routes that no listener
        # allows are therefore listed last, where they cannot crowd out the others.
        report = self._skipped if is_route_allowed(self._gateway, route, labels) else self._disallowed
        self._skip(report, route, _skip_unmatched(self._gateway, route, matched))
        requested = matched
        if evaluation.acceptance is not RouteAcceptance.ACCEPTED:
            # While its acceptance is unknown, a route keeps its published hostnames but gets no new ones.
            is_rejected = evaluation.acceptance is RouteAcceptance.REJECTED
            requested = set() if is_rejected else matched & self._published.keys()
            self._skip(self._skipped, route, [_skip_unaccepted(each, evaluation) for each in matched - requested])
        gateway = self._gateway
        inferred = not gateway.annotations.targets
        origin = build_origin(SourceKind(route.ref.kind), route.meta, inferred=inferred, gateway=gateway.meta.name)
        for name in requested:
            self._sources.setdefault(name, set()).add(ROUTE_SOURCES[route.ref])
            self._origins.setdefault(name, []).append(origin)
        if route.annotations.blockers:
            self._skip(self._skipped, route, route.annotations.skip(requested))
            self._frozen |= requested & self._published.keys()
            return
        regarding = ObjectReference.from_meta(route.ref, route.meta)
        for name in requested:
            self._options.setdefault(name, []).append(route.annotations.options)
            self.routes.append(RouteRequest(regarding, name))

    def _skip(self, report: _SkippedHostnames, route: Route, skipped: Sequence[SkippedHostname]) -> None:
        report.add(route, skipped)
        regarding = ObjectReference.from_meta(route.ref, route.meta)
        self.routes += (RouteRequest(regarding, each.hostname, each) for each in skipped)

    def build_hostnames(self) -> dict[str, DesiredHostname]:
        hostnames = dict.fromkeys(self._frozen, KEEP)  # KEEP retains the published state without a time limit.
        # A blocked route must not stop another route's hostname from following the Gateway.
        for name, options in self._options.items():
            retained = [self._published[name].options] if name in self._frozen else []
            # The field is omitted in the usual case of only HTTPRoutes. `keep_unread` reads it back that way.
            sources = None if self._sources[name] == {"gateway"} else tuple(sorted(self._sources[name]))
            merged = merge_options(options + retained)
            origins = limit_origins(self._origins[name], ORIGIN_BUDGET_CHARS // min(len(self._options), MAX_HOSTNAMES))
            hostnames[name] = DesiredHostname(self._gateway.addresses, merged, sources=sources, origins=origins or None)
        return hostnames

    def select_skipped(self) -> list[SkippedHostname]:
        """Return the status entries for the hostnames that no route keeps up to date, in order of importance."""
        return self._skipped.select(self._options) + self._disallowed.select(self._options)


def limit_origins(origins: Iterable[Origin], budget_chars: int) -> tuple[Origin, ...]:
    """Return the distinct origins of a hostname. The largest ones lose their labels if they exceed the budget."""
    with_labels: list[Origin] = []
    without_labels: dict[SourceKind, Origin] = {}
    for origin in sorted(origins, key=_origin_chars):
        if origin in with_labels:
            continue
        budget_chars -= _origin_chars(origin)
        if budget_chars >= 0 and len(with_labels) < MAX_ORIGINS - len(ROUTE_SOURCES) and not origin.labels_omitted:
            with_labels.append(origin)
        else:
            without_labels[origin.kind] = origin.model_copy(update={"labels": None, "labels_omitted": True})
    return (*with_labels, *without_labels.values())


def _origin_chars(origin: Origin) -> int:
    return _ORIGIN_OVERHEAD_CHARS + sum(len(key) + len(value) + 6 for key, value in (origin.labels or {}).items())


def find_unsupported_parents(route: Route) -> Iterator[SourceWarning]:
    """Yield a warning for each parent whose addresses the route's hostnames cannot get."""
    for parent in route.parents:
        is_mesh_route = parent.kind == "Service" and not any(route.hostnames)  # It does not ask for a DNS name.
        if route.active and not parent.is_gateway and not is_mesh_route:
            message = (
                f"The parent {parent.kind} {parent.key} is not supported, so no records point to it. "
                "Attach the route to a Gateway, or declare its hostnames in an EndpointRecordSet."
            )
            yield SourceWarning("EndpointParentUnsupported", message)


class _SkippedHostnames:
    """Skipped hostnames by route namespace. Within a namespace, the last reason for a hostname wins."""

    def __init__(self) -> None:
        self._by_namespace: dict[str, dict[str, SkippedHostname]] = {}

    def add(self, route: Route, found: Iterable[SkippedHostname]) -> None:
        self._by_namespace.setdefault(route.meta.namespace, {}).update((each.hostname, each) for each in found)

    def select(self, accepted: Container[str]) -> list[SkippedHostname]:
        """Return a fair selection of the entries for hostnames that are not in `accepted`."""
        by_namespace = {
            namespace: [each for each in found.values() if each.hostname not in accepted]
            for namespace, found in self._by_namespace.items()
        }
        return round_robin(by_namespace, MAX_SKIPPED_HOSTNAMES)


def is_route_allowed(gateway: Gateway, route: Route, labels: Mapping[str, str] | None) -> bool:
    """Return whether any referenced listener allows the route, regardless of hostnames."""
    return any(True for _ in _attached_listeners(gateway, route, labels))


def could_attach(gateway: Gateway, route: Route, labels: Mapping[str, str] | None) -> bool:
    """Return whether any listener would allow the route if it referenced the Gateway."""
    return any(_allows_route(listener, gateway, route, labels) for listener in gateway.listeners)


def route_hostnames(gateway: Gateway, route: Route, labels: Mapping[str, str] | None) -> set[str]:
    """Return the route's hostnames that match the Gateway's listeners, regardless of acceptance."""
    found: set[str] = set()
    for listener in _attached_listeners(gateway, route, labels):
        for hostname in route.hostnames:
            found |= intersect_hostnames([hostname] if hostname else [], listener.hostname)
    return found


def _attached_listeners(gateway: Gateway, route: Route, labels: Mapping[str, str] | None) -> Iterator[Listener]:
    """Yield each listener that the route references and that allows it, once."""
    parents = [each for each in route.parents if each.is_gateway and each.key == gateway.meta.key]
    for listener in gateway.listeners:
        is_referenced = any(_matches_listener(parent, listener) for parent in parents)
        if is_referenced and _allows_route(listener, gateway, route, labels):
            yield listener


def _matches_listener(parent: ParentRef, listener: Listener) -> bool:
    if parent.section and parent.section != listener.name:
        return False
    return parent.port is None or parent.port == listener.port


def _allows_route(listener: Listener, gateway: Gateway, route: Route, labels: Mapping[str, str] | None) -> bool:
    if listener.protocol not in PROTOCOLS[route.ref] or (listener.kinds and route.ref.kind not in listener.kinds):
        return False
    return allows_namespace(listener, gateway, route.meta.namespace, labels)


def allows_namespace(listener: Listener, gateway: Gateway, namespace: str, labels: Mapping[str, str] | None) -> bool:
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


def _skip_unaccepted(hostname: str, evaluation: RouteEvaluation) -> SkippedHostname:
    return SkippedHostname(
        hostname=hostname[:253],
        reason=EndpointReason.ROUTE_NOT_ACCEPTED,
        message=evaluation.message,
        waiting=evaluation.acceptance is RouteAcceptance.UNKNOWN or None,
    )


def _skip_unmatched(gateway: Gateway, route: Route, matched: set[str]) -> list[SkippedHostname]:
    """Return an entry for each route hostname that matches no attached listener."""
    message = f"No listener of Gateway {gateway.meta.key} both allows {route.ref.kind} {route.meta.key} and matches the hostname."
    return [
        SkippedHostname(hostname=each[:253], reason=EndpointReason.NO_MATCHING_LISTENER, message=message)
        for each in route.hostnames
        if each and each not in matched and not any(intersect_hostnames([each], found) for found in matched)
    ]
