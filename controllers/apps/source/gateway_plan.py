"""Compute the hostnames and targets that a Gateway API route publishes. This module does no I/O.

A route has no address of its own. It gets addresses from its parents, which are the Gateways and ListenerSets in
`spec.parentRefs`. A ListenerSet is treated as its Gateway, but with the ListenerSet's listeners. Each parent is
evaluated separately for each hostname:

| State of the parent                              | What happens to the parent's addresses                     |
|--------------------------------------------------|------------------------------------------------------------|
| Accepts the route on a matching listener         | They are published.                                        |
| Route's status is stale, Unknown or missing      | Published addresses stay. No address or hostname is added. |
| Rejects the route, or has no listener or address | Published addresses stay for a grace period.               |
| Is no longer in `spec.parentRefs`                | As above, but only while another parent may replace it.    |

The last row covers a move. Suppose that the route for `www.example.com` is edited to reference the Gateway `green`
instead of `blue`. `www` keeps the address of `blue` until `green` has accepted the route and has an address, but for at
most five minutes. `grace.py` runs the timers.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from datetime import datetime
from enum import IntEnum
from typing import Any, Final, override

from controllers.api.endpoint import (
    MAX_HOSTNAMES,
    MAX_ORIGINS,
    MAX_TARGETS,
    EndpointReason,
    EndpointTarget,
    HostnameSpec,
    Origin,
)
from controllers.api.endpoint_group import ENDPOINT_GROUP
from controllers.api.meta import LabelSelector, selector_matches
from controllers.api.zone_sources import SourceKind
from controllers.apps.endpoint.discovered import own_targets
from controllers.apps.shared.hostnames import SkippedHostname, split_list
from controllers.apps.source.annotations import COMMON_NAMES, MAX_LIST_ITEMS, Annotations, parse_annotations
from controllers.apps.source.plan import (
    KEEP,
    AllAnnotations,
    DesiredEndpoint,
    DesiredHostname,
    LossKind,
    LostParent,
    Published,
    SourceWarning,
    Targets,
    build_origin,
    classify_targets,
    parse_targets,
    read_all_annotations,
    skip_invalid_targets,
    skip_without_targets,
    with_discovered,
)
from lib.base.text import format_list
from lib.base.timestamp import parse_time
from lib.kube.objects import ObjectKey, ObjectMeta, ObjectReference, ResourceRef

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
MAX_LISTENERS: Final = 64
EXCLUDED_LISTENERS_ANNOTATION: Final = f"gateway.{ENDPOINT_GROUP}/excluded-listeners"
"""Names the listeners of a Gateway or ListenerSet whose hostnames another writer publishes."""
_PARENT_UNSUPPORTED: Final = "EndpointParentUnsupported"
_PARENT_ANNOTATIONS: Final = frozenset({"target", "controller"})
ACCEPTANCE_GRACE_S: Final = 300.0


class RouteAcceptance(IntEnum):
    """Whether a Gateway or ListenerSet has accepted a route, ordered from worst to best.

    RECENTLY_REJECTED is a rejection whose grace period is still running. UNKNOWN means that the Accepted condition is
    stale, Unknown or missing.
    """

    REJECTED = 0
    RECENTLY_REJECTED = 1
    UNKNOWN = 2
    ACCEPTED = 3


@dataclass(frozen=True, slots=True)
class RouteEvaluation:
    """Whether a route is accepted, with a message for the user if it is not.

    After a recent rejection, `requeue_after_s` is the time until the grace period for the published addresses ends.
    """

    acceptance: RouteAcceptance
    message: str = ""
    requeue_after_s: float | None = None


ACCEPTED: Final = RouteEvaluation(RouteAcceptance.ACCEPTED)


@dataclass(frozen=True, slots=True)
class AcceptedCondition:
    """An Accepted condition that a Gateway controller has written."""

    status: str
    reason: str
    observed_generation: int | None
    last_transition_time: str


@dataclass(frozen=True, slots=True)
class AllowedNamespaces:
    """The namespaces from which routes may attach to a listener, or ListenerSets to a Gateway.

    `mode` is the field `from` of `allowedRoutes.namespaces` or `allowedListeners.namespaces`. `own` is the namespace of
    the Gateway or ListenerSet that has the field, which the mode `Same` compares with.
    """

    own: str
    mode: str
    selector: LabelSelector | None

    def allows(self, namespace: str, labels: Mapping[str, str] | None) -> bool:
        """Return whether objects in a namespace may attach. `labels` is None if the namespace is unknown."""
        match self.mode:
            case "All":
                return True
            case "Selector":
                return labels is not None and self.selector is not None and selector_matches(self.selector, labels)
            case "Same":
                return namespace == self.own
            case _:
                return False


@dataclass(frozen=True, slots=True)
class Listener:
    """A listener of a Gateway or ListenerSet.

    `namespaces` and `kinds` come from `allowedRoutes`. Empty `kinds` allows every kind of route that fits the protocol.
    For a listener of a ListenerSet, `evaluation` says whether the Gateway has accepted that listener.
    `is_unprogrammed` says whether the listener, or the object that lists it, reports Programmed=False.
    `is_excluded` says whether that object names the listener in EXCLUDED_LISTENERS_ANNOTATION.
    """

    name: str
    hostname: str
    port: int
    protocol: str
    namespaces: AllowedNamespaces
    kinds: tuple[str, ...]
    evaluation: RouteEvaluation = ACCEPTED
    is_unprogrammed: bool = False
    is_excluded: bool = False


@dataclass(frozen=True, slots=True)
class ListenerSet:
    """The ListenerSet fields that affect DNS. `targets` is the parsed `target` annotation."""

    meta: ObjectMeta
    annotations: Annotations
    gateway: ObjectKey
    listeners: tuple[Listener, ...]
    targets: Targets
    conditions: tuple[AcceptedCondition, ...]
    listener_conditions: Mapping[str, tuple[AcceptedCondition, ...]]


@dataclass(frozen=True, slots=True)
class Gateway:
    """The Gateway fields that affect DNS.

    Attributes:
        addresses: The targets of a `target` annotation, or else the addresses in the Gateway's status.
        listener_set: The ListenerSet through which a route attaches, if any. `listeners` are then the ListenerSet's
            listeners, and a `target` annotation on the ListenerSet replaces `addresses`.
        discovered: The addresses in the Gateway's status, if a `target` annotation has replaced them in `addresses`.
        is_unprogrammed: Whether the Gateway reports Programmed=False.
    """

    meta: ObjectMeta
    annotations: Annotations
    listeners: tuple[Listener, ...]
    addresses: Targets
    allowed_listeners: AllowedNamespaces
    listener_set: ListenerSet | None = None
    discovered: Targets | None = None
    is_unprogrammed: bool = False

    @property
    def parent(self) -> str:
        """The object that the route references, such as `Gateway edge/public`."""
        return f"ListenerSet {self.listener_set.meta.key}" if self.listener_set else f"Gateway {self.meta.key}"

    def annotated_objects(self) -> Iterator[tuple[ObjectReference, Annotations]]:
        yield ObjectReference.from_meta(GATEWAYS, self.meta), self.annotations
        if self.listener_set is not None:
            yield ObjectReference.from_meta(LISTENER_SETS, self.listener_set.meta), self.listener_set.annotations


@dataclass(frozen=True, slots=True)
class ParentRef:
    """A route's parent reference, with defaults applied."""

    group: str
    kind: str
    key: ObjectKey
    section: str
    port: int | None

    @property
    def is_supported(self) -> bool:
        return self.group == GATEWAY_API_GROUP and self.kind in (GATEWAYS.kind, LISTENER_SETS.kind)

    @override
    def __str__(self) -> str:
        return f"{self.kind} {self.key}"


@dataclass(frozen=True, slots=True)
class RouteParentStatus:
    """A route's Accepted condition for one parent."""

    ref: ParentRef
    condition: AcceptedCondition


@dataclass(frozen=True, slots=True)
class Route:
    """The route fields that affect DNS.

    `hostnames` is `("",)` if the route names no hostname, and so takes the hostnames of the listeners it attaches to.
    """

    ref: ResourceRef
    meta: ObjectMeta
    annotations: Annotations
    hostnames: tuple[str, ...]
    parents: tuple[ParentRef, ...]
    parent_statuses: tuple[RouteParentStatus, ...]
    all_annotations: AllAnnotations = None
    uses_default_gateways: bool = False

    @property
    def supported_parents(self) -> tuple[ParentRef, ...]:
        """One reference to each Gateway and ListenerSet, in the order of `spec.parentRefs`."""
        return tuple({str(each): each for each in self.parents if each.is_supported}.values())

    def parent_keys(self, ref: ResourceRef) -> list[ObjectKey]:
        return [each.key for each in self.supported_parents if each.kind == ref.kind]


def parse_gateway(obj: Mapping[str, Any]) -> Gateway:
    """Parse a Gateway. Raises ValueError or KeyError if it is malformed."""
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    addresses = _parse_addresses(status.get("addresses") or ())
    meta = ObjectMeta.parse(obj)
    annotations = parse_annotations(meta.annotations, _PARENT_ANNOTATIONS)
    listeners = _parse_listeners(spec.get("listeners") or (), status, meta)
    allowed = _parse_allowed(spec.get("allowedListeners") or {}, meta.namespace, default="None")
    gateway = Gateway(meta, annotations, listeners, addresses, allowed, is_unprogrammed=_is_unprogrammed(status))
    return _with_annotated(gateway, classify_targets(annotations.targets)) if annotations.targets else gateway


def _with_annotated(gateway: Gateway, targets: Targets) -> Gateway:
    return replace(gateway, addresses=targets, discovered=gateway.discovered or gateway.addresses)


def parse_listener_set(obj: Mapping[str, Any]) -> ListenerSet:
    """Parse a ListenerSet. Raises ValueError or KeyError if it is malformed."""
    meta, spec, status = ObjectMeta.parse(obj), obj["spec"], obj.get("status") or {}
    parent = _parse_parent_ref(spec["parentRef"], meta.namespace)
    if (parent.group, parent.kind) != (GATEWAYS.group, GATEWAYS.kind):
        raise ValueError("spec.parentRef: must be a Gateway")
    listeners = spec.get("listeners") or ()
    if len(listeners) > MAX_LISTENERS:
        raise ValueError(f"spec.listeners: must have at most {MAX_LISTENERS} items")
    annotations = parse_annotations(meta.annotations, _PARENT_ANNOTATIONS)
    return ListenerSet(
        meta,
        annotations,
        parent.key,
        _parse_listeners(listeners, status, meta),
        classify_targets(annotations.targets),
        _parse_accepted(status),
        {each["name"]: _parse_accepted(each) for each in status.get("listeners") or ()},
    )


def parse_route(obj: Mapping[str, Any], ref: ResourceRef = HTTP_ROUTES) -> Route:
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
        read_all_annotations(obj),
        uses_default_gateways=spec.get("useDefaultGateways") not in (None, "", "None"),
    )


def _parse_allowed(allowed: Mapping[str, Any], own: str, *, default: str) -> AllowedNamespaces:
    namespaces = allowed.get("namespaces") or {}
    selector = namespaces.get("selector")
    parsed = LabelSelector.model_validate(selector) if selector is not None else None
    return AllowedNamespaces(own, namespaces.get("from") or default, parsed)


def _is_unprogrammed(status: Mapping[str, Any]) -> bool:
    conditions = status.get("conditions") or ()
    return any(each.get("type") == "Programmed" and each.get("status") == "False" for each in conditions)


def _parse_listeners(
    listeners: Sequence[Mapping[str, Any]], status: Mapping[str, Any], meta: ObjectMeta
) -> tuple[Listener, ...]:
    """Parse the listeners of a Gateway or ListenerSet, given that object's status."""
    failing = listeners if _is_unprogrammed(status) else filter(_is_unprogrammed, status.get("listeners") or ())
    unprogrammed = {each.get("name") for each in failing}
    excluded = set(split_list(meta.annotations.get(EXCLUDED_LISTENERS_ANNOTATION, "")))
    parsed = (_parse_listener(each, meta.namespace) for each in listeners)
    return tuple(
        replace(each, is_unprogrammed=each.name in unprogrammed, is_excluded=each.name in excluded) for each in parsed
    )


def _parse_listener(listener: Mapping[str, Any], namespace: str) -> Listener:
    allowed = listener.get("allowedRoutes") or {}
    return Listener(
        name=listener["name"],
        hostname=listener.get("hostname") or "",
        port=int(listener["port"]),
        protocol=listener.get("protocol") or "",
        namespaces=_parse_allowed(allowed, namespace, default="Same"),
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
    return (RouteParentStatus(ref, each) for each in _parse_accepted(parent))


def _parse_accepted(status: Mapping[str, Any]) -> tuple[AcceptedCondition, ...]:
    return tuple(
        AcceptedCondition(
            str(each.get("status", "")),
            str(each.get("reason", "")),
            each.get("observedGeneration"),
            str(each.get("lastTransitionTime", "")),
        )
        for each in status.get("conditions") or ()
        if each.get("type") == "Accepted"
    )


def _parse_addresses(addresses: Iterable[Mapping[str, Any]]) -> Targets:
    # The routability `Cluster` marks the cluster IP of the Gateway's Service, which no client outside can reach.
    routable = (address for address in addresses if address.get("routability") != "Cluster")
    found = [(address.get("type") or "IPAddress", str(address["value"])) for address in routable]
    return parse_targets(
        (value for kind, value in found if kind == "IPAddress"), (value for kind, value in found if kind == "Hostname")
    )


def intersect_hostnames(ours: Set[str], theirs: Set[str]) -> set[str]:
    """Return the hostnames that two sets, such as those of a route and of its listeners, have in common.

    Where a wildcard overlaps another name, the more specific name is returned: `*.example.com` and `www.example.com`
    give `www.example.com`. An empty hostname matches any name.
    """
    found = {each for each in ours if not theirs.isdisjoint(_patterns(each))}
    found |= {each for each in theirs if not ours.isdisjoint(_patterns(each))}
    return found - {""}


def _patterns(hostname: str) -> list[str]:
    """Return every listener or route hostname that covers `hostname`.

    For `www.example.com`, these are the empty hostname, the name itself, `*.example.com` and `*.com`. In the Gateway
    API, `*` matches one or more labels.
    """
    wildcards = [f"*{hostname[index:]}" for index, char in enumerate(hostname[:MAX_HOSTNAME_CHARS]) if char == "."]
    return ["", hostname, *wildcards]


def evaluate_references(route: Route, now: datetime, grace_s: float) -> dict[ParentRef, RouteEvaluation]:
    """Return for each item of a route's `parentRefs` whether the route's status shows that the parent accepts it."""
    evaluations = {}
    for parent in route.parents:
        conditions = [each.condition for each in route.parent_statuses if each.ref == parent]
        label = f"{route.ref.kind} {route.meta.key} on {parent}"
        evaluations[parent] = _evaluate(label, conditions, route.meta.generation, now, grace_s)
    return evaluations


def through_listener_set(
    gateway: Gateway, listener_set: ListenerSet, labels: Mapping[str, str] | None, now: datetime, grace_s: float
) -> Gateway:
    """Return a copy of a Gateway that has a ListenerSet's listeners, for planning the routes of that ListenerSet.

    `labels` are the labels of the ListenerSet's namespace, or None if the namespace is unknown.
    """
    meta = listener_set.meta
    # Check the Gateway's `allowedListeners` instead of trusting the ListenerSet's Accepted condition. A tenant who may
    # write that status could otherwise attach to any Gateway.
    if not gateway.allowed_listeners.allows(meta.namespace, labels):
        return replace(gateway, listeners=(), listener_set=listener_set)
    label = f"ListenerSet {meta.key}"
    of_set = _evaluate(label, listener_set.conditions, meta.generation, now, grace_s)
    listeners = []
    for each in listener_set.listeners:
        conditions = listener_set.listener_conditions.get(each.name, ())
        of_listener = _evaluate(f"Listener {each.name} of {label}", conditions, meta.generation, now, grace_s)
        listeners.append(replace(each, evaluation=min(of_set, of_listener, key=_rank)))
    if listener_set.annotations.targets:
        gateway = _with_annotated(gateway, listener_set.targets)
    return replace(gateway, listeners=tuple(listeners), listener_set=listener_set)


def _rank(evaluation: RouteEvaluation) -> tuple[RouteAcceptance, float]:
    """Return a sort key that orders evaluations from worst to best.

    Use `min` where all evaluations must accept, as for a route and its listener, and `max` where one is enough.
    """
    return evaluation.acceptance, evaluation.requeue_after_s or 0.0


def _next_expiry_s(evaluations: Iterable[RouteEvaluation]) -> float | None:
    return min((each.requeue_after_s for each in evaluations if each.requeue_after_s is not None), default=None)


def _evaluate(
    label: str, conditions: Iterable[AcceptedCondition], generation: int, now: datetime, grace_s: float
) -> RouteEvaluation:
    current = [each for each in conditions if (each.observed_generation or generation) >= generation]
    if any(each.status == "True" for each in current):
        return ACCEPTED
    rejections = [each for each in current if each.status == "False"]
    if not rejections:
        return RouteEvaluation(RouteAcceptance.UNKNOWN, f"{label} has not been accepted yet at its current generation.")
    message = f"{label} is not accepted: {rejections[0].reason}."
    remaining_s = max(_remaining_grace_s(each, now, grace_s) for each in rejections)
    if remaining_s > 0:
        return RouteEvaluation(RouteAcceptance.RECENTLY_REJECTED, message, remaining_s)
    return RouteEvaluation(RouteAcceptance.REJECTED, message)


def _remaining_grace_s(rejection: AcceptedCondition, now: datetime, grace_s: float) -> float:
    """Return the seconds left of the grace period that began with a rejection's lastTransitionTime.

    If that time is invalid, always return a full period. The in-memory timer in `grace.py` then ends the period.
    """
    since = parse_time(rejection.last_transition_time)
    if since is None:
        return grace_s
    return grace_s - (now - since).total_seconds()


@dataclass(frozen=True, slots=True)
class _Parent:
    """A Gateway or ListenerSet, evaluated for one route. A route can reference the same parent several times.

    Attributes:
        gateway: None if the Gateway or ListenerSet does not exist.
        evaluation: The best acceptance among the route's references to this parent.
        listeners: The hostnames of the listeners that the route references and that allow the route.
        hostnames: The route's hostnames that match those listeners, each with the best acceptance among the listeners.
        unprogrammed: The hostnames for which one of those listeners reports Programmed=False. One is enough: a working
            HTTP listener does not make up for an HTTPS listener without a certificate.
        excluded: The route's hostnames that match an excluded listener. Such a listener adds nothing to `hostnames`.
    """

    ref: ParentRef
    gateway: Gateway | None
    evaluation: RouteEvaluation
    listeners: Set[str] = frozenset()
    hostnames: Mapping[str, RouteEvaluation] = field(default_factory=dict)
    unprogrammed: Set[str] = frozenset()
    excluded: Set[str] = frozenset()

    def serves(self, name: str, published: HostnameSpec | None) -> bool:
        """Return whether the route's hostname `name` should point to this parent's current addresses.

        Normally the parent must have accepted the route. While the route's status for the parent is stale, Unknown or
        missing, it is enough that the hostname is already published with all of these addresses.
        """
        if self.gateway is None or name not in self.hostnames:
            return False
        if self.is_undecided(name) and published is not None:
            origin = self.find_origin(published)
            return origin is not None and not _has_new_address(self.gateway, origin, published)
        return self.hostnames[name].acceptance is RouteAcceptance.ACCEPTED

    def is_undecided(self, name: str) -> bool:
        return name in self.hostnames and self.hostnames[name].acceptance is RouteAcceptance.UNKNOWN

    def find_origin(self, published: HostnameSpec) -> Origin | None:
        return next(filter(self.matches_origin, published.origins or ()), None)

    def matches_origin(self, origin: Origin) -> bool:
        """Return whether an origin in the existing EndpointRecordSet refers to this parent.

        A ListenerSet that has since moved to another Gateway does not match, because the addresses were the old
        Gateway's.
        """
        if _parent_of(origin) != str(self.ref):
            return False
        return self.gateway is None or origin.gateway == str(self.gateway.meta.key)

    def may_serve_soon(self, name: str, published: HostnameSpec) -> bool:
        """Return whether this parent gives a hostname no address now, but may do so soon.

        For example, the Gateway does not exist yet, has no address yet, or has not accepted the route yet.
        """
        if self.gateway is None:
            return True
        if self.serves(name, published):
            return not self.gateway.addresses.valid
        if self.is_undecided(name) and (origin := self.find_origin(published)):
            return not own_targets(origin, published.targets or ())
        return self.hostnames.get(name, self.evaluation).acceptance is not RouteAcceptance.ACCEPTED


def _has_new_address(gateway: Gateway, origin: Origin, published: HostnameSpec) -> bool:
    """Return whether a Gateway now has an address that a hostname's published origin for the Gateway lacks.

    If the Gateway has a `target` annotation, the addresses in its status are compared as well, because a Zone that
    ignores target annotations publishes the addresses in the status.
    """
    targets = own_targets(origin, published.targets or ())
    had_in_status = targets if origin.discovered is None else origin.discovered
    in_status = gateway.discovered or gateway.addresses
    return _adds_to(targets, gateway.addresses) or _adds_to(had_in_status, in_status)


def _adds_to(before: Iterable[EndpointTarget], now: Targets) -> bool:
    # Compare the values, because strings are much faster to hash and compare than pydantic models.
    return not {each.value for each in now.valid} <= {each.value for each in before}


def plan_route(
    route: Route,
    gateways: Sequence[Gateway],
    labels: Mapping[str, str] | None,
    published: Published,
    evaluations: Mapping[ParentRef, RouteEvaluation],
) -> DesiredEndpoint:
    """Plan the hostnames of a route, and the targets that each hostname gets from the route's parents.

    `gateways` has an entry for each parent that exists, in the order of `spec.parentRefs`. `labels` are the labels of
    the route's namespace, or None if the namespace is unknown.
    """
    annotations = route.annotations
    warnings = list(_find_unsupported_parents(route))
    existing = {each.parent: each for each in gateways}
    parents = []
    for ref in route.supported_parents:
        gateway = existing.get(str(ref))
        parent = _evaluate_parent(route, ref, gateway, labels, evaluations)
        if gateway is None or not parent.listeners:
            parents.append(parent)
            # Skip the warnings about the Gateway's annotations if no listener allows the route. Anyone can reference
            # any Gateway, and must not learn the Gateway's settings that way.
            continue
        if any(each.excluded for _, each in gateway.annotated_objects()):
            message = f"A controller annotation excludes {gateway.parent}, so no records point to it."
            warnings.append(SourceWarning(_PARENT_UNSUPPORTED, message))
            continue
        parents.append(parent)
        for regarding, settings in gateway.annotated_objects():
            warnings += settings.warnings(regarding)
            if settings.blockers and any(parent.serves(name, published.get(name)) for name in parent.hostnames):
                label = f"{regarding.kind} {regarding.namespace}/{regarding.name}"
                annotations = annotations.blocked_by(f"{label} has an annotation that cannot be used")

    matched = {name for each in parents for name in each.hostnames}
    if _is_too_large(parents):
        annotations = annotations.blocked_by("The route has too many hostnames for its number of Gateways")
    if annotations.blockers:
        desired = DesiredEndpoint(dict.fromkeys(matched, DesiredHostname()))
    else:
        desired = _RoutePlan(route, parents, published).build(matched)
    gateway_labels = {str(each.meta.key): each.meta.labels for each in gateways}
    desired = replace(desired, origins=_describe_parents(route, gateways), selectable=gateway_labels)
    desired = annotations.apply(desired, published)
    return desired if annotations.excluded else replace(desired, warnings=[*desired.warnings, *warnings])


def _evaluate_parent(
    route: Route,
    parent: ParentRef,
    gateway: Gateway | None,
    labels: Mapping[str, str] | None,
    evaluations: Mapping[ParentRef, RouteEvaluation],
) -> _Parent:
    """Combine all of a route's references to one Gateway or ListenerSet into one `_Parent`.

    A reference can select listeners by `sectionName` or `port`. The Accepted condition for a reference applies only to
    the listeners that the reference selects.
    """
    references = [each for each in route.parents if each.is_supported and str(each) == str(parent)]
    attached = attached_listeners(gateway, route, labels) if gateway is not None else []
    listeners, of_references = [], []
    for ref in references:
        named = [each for each in attached if _matches_listener(ref, each)]
        evaluated = [replace(each, evaluation=min(evaluations[ref], each.evaluation, key=_rank)) for each in named]
        listeners += evaluated
        of_references.append(max((each.evaluation for each in evaluated), key=_rank, default=evaluations[ref]))
    best = max(of_references, key=_rank)
    excluded = _match_hostnames(route, [each for each in listeners if each.is_excluded])
    listeners = [each for each in listeners if not each.is_excluded]
    hostnames = _match_hostnames(route, listeners)
    unprogrammed = _match_hostnames(route, [each for each in listeners if each.is_unprogrammed])
    return _Parent(
        parent, gateway, best, {each.hostname for each in attached}, hostnames, unprogrammed.keys(), excluded.keys()
    )


def _match_hostnames(route: Route, listeners: Sequence[Listener]) -> dict[str, RouteEvaluation]:
    """Return the route's hostnames that match any of `listeners`, each with the best acceptance among its matches."""
    found: dict[str, RouteEvaluation] = {}
    for acceptance in sorted(RouteAcceptance):
        if group := [each for each in listeners if each.evaluation.acceptance is acceptance]:
            names = intersect_hostnames(set(route.hostnames), {each.hostname for each in group})
            found |= dict.fromkeys(names, min((each.evaluation for each in group), key=_rank))
    return found


def _is_too_large(parents: Sequence[_Parent]) -> bool:
    """Return whether a route with several parents has so many hostnames and addresses that planning would be slow.

    Every route is planned, even in a namespace without a grant. So without a limit, any tenant could stall the manager.
    """
    if len(parents) == 1:
        return False
    sizes = (len(each.hostnames) * _count_addresses(each.gateway) for each in parents if each.gateway is not None)
    return sum(sizes) > MAX_LIST_ITEMS


def _count_addresses(gateway: Gateway) -> int:
    discovered = gateway.discovered or Targets()
    return max(1, len(gateway.addresses.valid) + len(gateway.addresses.errors), len(discovered.valid))


def _describe_parents(route: Route, gateways: Sequence[Gateway]) -> tuple[Origin, ...]:
    """Return an origin for each parent of a route, whether or not the parent accepts the route.

    Zones match their selectors against these origins for the hostnames that the route cannot publish. If a ListenerSet
    or its Gateway is missing, the Gateway is unknown, and the result is empty.
    """
    origins = {each.parent: _build_route_origin(route, each) for each in gateways}
    for parent in route.supported_parents:
        if str(parent) in origins:
            continue
        if parent.kind == LISTENER_SETS.kind:
            return ()
        origins[str(parent)] = build_origin(SourceKind(route.ref.kind), inferred=True, gateway=str(parent.key))
    return tuple(origins.values())


class _RoutePlan:
    """The planning of one route: which parents serve each hostname, and which published parents no longer do."""

    def __init__(self, route: Route, parents: Sequence[_Parent], published: Published) -> None:
        self._route = route
        self._parents = {str(each.ref): each for each in parents}
        self._published = published
        self._missing = [each for each in parents if each.gateway is None]
        gateways = [each.gateway for each in parents if each.gateway is not None]
        self._origins = {
            each.parent: with_discovered(_build_route_origin(route, each), each.discovered) for each in gateways
        }

    def build(self, matched: Set[str]) -> DesiredEndpoint:
        """Plan the hostnames that match a listener (`matched`), and the published hostnames that the route still has.

        A published hostname that no longer matches a listener must be planned too, to keep its addresses for a grace
        period.
        """
        route, parents = self._route, self._parents.values()
        names = set(matched)
        skipped = []
        if self._missing:
            # A parent does not exist, so its listeners are unknown. Any of the route's hostnames may match later.
            names |= set(route.hostnames) - {""}
        elif route.supported_parents:
            skipped += _skip_unmatched(route, names.union(*(each.excluded for each in parents)))

        hostnames = {}
        for name in sorted(names | _still_requested(route, self._published)):
            published = self._published.get(name)
            gateways = [each.gateway for each in parents if each.gateway and each.serves(name, published)]
            desired = self._plan_hostname(name, gateways)
            if gateways or desired.lost:
                hostnames[name] = desired
            if not gateways and name in names:
                cause = self._explain_unserved(name)
                skipped.append(cause)
                if cause.waiting:
                    hostnames[name] = desired
        evaluations = (each for parent in parents for each in (parent.evaluation, *parent.hostnames.values()))
        return DesiredEndpoint(hostnames, skipped, requeue_after_s=_next_expiry_s(evaluations))

    def _plan_hostname(self, name: str, gateways: Sequence[Gateway]) -> DesiredHostname:
        targets = _combine_targets(gateways)
        if len(targets.valid) > MAX_TARGETS:
            error = f"The route's Gateways must have at most {MAX_TARGETS} addresses in total"
            return DesiredHostname(Targets(errors=(error,)))
        # Leave out only the Gateways whose addresses are all invalid. A Gateway that has no address at all keeps its
        # origin, so that a Zone can apply its default targets.
        origins = self._select_origins(name, [each for each in gateways if not each.addresses.unknown])
        published = self._published.get(name)
        lost = tuple(self._find_lost(published)) if published is not None and published.origins else None
        undecided = self._explain_undecided(name, gateways)
        options = self._route.annotations.options
        return DesiredHostname(targets, options, origins=origins, lost=lost, undecided=undecided)

    def _explain_undecided(self, name: str, gateways: Sequence[Gateway]) -> SkippedHostname | None:
        serving = {each.parent for each in gateways}
        for label, parent in self._parents.items():
            if parent.is_undecided(name) and label not in serving:
                return _skip_unaccepted(name, parent.hostnames[name])
        return None

    def _explain_unserved(self, name: str) -> SkippedHostname:
        """Explain why no parent serves a hostname.

        If the route has several parents, describe the parent that is closest to accepting the route.
        """
        evaluations = [each.hostnames[name] for each in self._parents.values() if name in each.hostnames]
        if all(each.acceptance is RouteAcceptance.REJECTED for each in evaluations):
            for parent in self._missing:
                if parent.evaluation.acceptance is not RouteAcceptance.REJECTED:
                    return _skip_missing(name, parent.ref)
                evaluations.append(parent.evaluation)
        return _skip_unaccepted(name, max(evaluations, key=_rank))

    def _find_lost(self, published: HostnameSpec) -> Iterator[LostParent]:
        """Yield the parents whose published addresses a hostname should keep, although they no longer serve it.

        A parent that the route no longer references is yielded only while a new parent may be about to replace it. The
        addresses of a parent that is not yielded are updated or removed at once.
        """
        name = published.hostname
        is_moving = self._is_moving(published)
        for origin in published.origins or ():
            parent = self._parents.get(_parent_of(origin))
            if parent is not None and parent.matches_origin(origin):
                if lost := self._find_loss(parent, origin, published):
                    yield lost
            elif is_moving:
                message = f"The route has left {_parent_of(origin)}, and another parent does not serve it yet."
                yield LostParent(origin, _skip_undecided(name, message), LossKind.MOVED)

    def _is_moving(self, published: HostnameSpec) -> bool:
        """Return whether one of the route's current parents may soon start to serve a published hostname.

        If so, the hostname keeps the addresses of the parents that were removed from `spec.parentRefs`, so that moving
        a route to another Gateway leaves no gap in DNS.
        """
        name = published.hostname
        parents = [
            each for each in self._parents.values() if each.evaluation.acceptance is not RouteAcceptance.REJECTED
        ]
        if any(each.may_serve_soon(name, published) for each in parents):
            return True
        # A Gateway accepts a route as soon as one of the route's hostnames has a listener. So the listener for this
        # hostname may still be added, although the route is already accepted.
        lacks_listener = bool(parents) and not any(name in each.hostnames for each in parents)
        return lacks_listener and name in self._route.hostnames

    def _find_loss(self, parent: _Parent, origin: Origin, published: HostnameSpec) -> LostParent | None:
        """Return why a hostname should keep the addresses that it has published from a parent, or None.

        None means that the parent still serves the hostname, or that the addresses are to be removed at once.
        """
        name = published.hostname
        if parent.evaluation.acceptance is RouteAcceptance.REJECTED:
            # The rejection's lastTransitionTime is more than a grace period ago. Do not keep the addresses, even if
            # this manager has just started and has no timer for them.
            return None
        if parent.gateway is None:
            return LostParent(origin, _skip_missing(name, parent.ref))
        if name not in parent.hostnames:
            if not parent.listeners.isdisjoint(_patterns(name)):
                # A listener still matches, so the user has removed the hostname or excluded the listener on purpose.
                return None
            return LostParent(origin, _skip_without_listener(name, self._route, [parent.ref]))

        evaluation, addresses = parent.hostnames[name], parent.gateway.addresses
        if evaluation.acceptance < RouteAcceptance.UNKNOWN:
            return LostParent(origin, _skip_unaccepted(name, evaluation))
        if parent.is_undecided(name) and _has_new_address(parent.gateway, origin, published):
            message = f"{evaluation.message} Until then, the Gateway's new addresses are not published."
            return LostParent(origin, _skip_undecided(name, message), LossKind.UNKNOWN)
        if addresses.unknown:
            return LostParent(origin, skip_invalid_targets(name, addresses), LossKind.UNKNOWN)
        if not addresses.valid and own_targets(origin, published.targets or ()):
            return LostParent(origin, skip_without_targets(name, f"{parent.ref} has no address."))
        return None

    def _select_origins(self, name: str, gateways: Sequence[Gateway]) -> tuple[Origin, ...]:
        origins = []
        for gateway in gateways:
            origin = self._origins[gateway.parent]
            if gateway.is_unprogrammed or name in self._parents[gateway.parent].unprogrammed:
                origin = origin.model_copy(update={"unprogrammed": True})
            if len(gateways) > 1:
                origin = origin.model_copy(update={"targets": tuple(each.value for each in gateway.addresses.valid)})
            origins.append(origin)
        return tuple(origins)


def _still_requested(route: Route, published: Published) -> set[str]:
    """Return the published hostnames that a route still lists, or that its wildcard or empty hostname covers."""
    return intersect_hostnames(set(route.hostnames), published.keys()) & published.keys()


def _skip_missing(hostname: str, parent: ParentRef) -> SkippedHostname:
    subject = f"{parent} or its Gateway" if parent.kind == LISTENER_SETS.kind else parent
    return skip_without_targets(hostname, f"{subject} does not exist.")


def _skip_undecided(hostname: str, message: str) -> SkippedHostname:
    return _skip_unaccepted(hostname, RouteEvaluation(RouteAcceptance.UNKNOWN, message))


def _skip_unaccepted(hostname: str, evaluation: RouteEvaluation) -> SkippedHostname:
    return SkippedHostname(
        hostname=hostname[:MAX_HOSTNAME_CHARS],
        reason=EndpointReason.ROUTE_NOT_ACCEPTED,
        message=evaluation.message,
        waiting=evaluation.acceptance is not RouteAcceptance.REJECTED or None,
    )


def _build_route_origin(route: Route, gateway: Gateway) -> Origin:
    return build_origin(
        SourceKind(route.ref.kind),
        inferred=not any(each.targets for _, each in gateway.annotated_objects()),
        gateway=str(gateway.meta.key),
        listenerSet=str(gateway.listener_set.meta.key) if gateway.listener_set else None,
    )


def _parent_of(origin: Origin) -> str:
    return f"ListenerSet {origin.listener_set}" if origin.listener_set else f"Gateway {origin.gateway}"


def report_disabled_listener_sets(route: Route, desired: DesiredEndpoint, published: Published) -> DesiredEndpoint:
    """Adjust the endpoint of a route that references ListenerSets while the ListenerSet source is disabled.

    `desired` was planned from the route's other parents. A hostname that was published through a ListenerSet keeps its
    records, because disabling a source must not delete records. Such hostnames, and the hostnames that no other parent
    provides, are reported as SourceDisabled.
    """
    if route.annotations.excluded:
        return desired
    requested = _still_requested(route, published)
    kept = {name for name in requested if any(each.listener_set for each in published[name].origins or ())}
    unpublished = set(route.hostnames) - {""} - desired.hostnames.keys()
    message = "A route that is attached to a ListenerSet requires --listenerset-source-enabled."
    skipped = [
        SkippedHostname(hostname=name[:MAX_HOSTNAME_CHARS], reason=EndpointReason.SOURCE_DISABLED, message=message)
        for name in sorted(kept | unpublished)
    ]
    return replace(
        desired,
        hostnames={**desired.hostnames, **dict.fromkeys(kept, KEEP)},
        skipped=[*skipped, *desired.skipped],
        origins=(),
        warnings=[*desired.warnings, SourceWarning(_PARENT_UNSUPPORTED, message)],
    )


def _combine_targets(gateways: Sequence[Gateway]) -> Targets:
    """Return the targets of all Gateways in one list, even if the list mixes IP addresses and hostnames.

    One record cannot have such a mix. But Zones may select different Gateways, so the endpoint controller picks the
    targets for each Zone later.
    """
    if len(gateways) == 1:
        return gateways[0].addresses
    valid = {target for each in gateways for target in each.addresses.valid}
    errors = tuple(error for each in gateways for error in each.addresses.errors)
    return Targets(tuple(sorted(valid, key=lambda each: each.value)), errors)


def _find_unsupported_parents(route: Route) -> Iterator[SourceWarning]:
    """Yield a warning for each of a route's parents that is neither a Gateway nor a ListenerSet."""
    if route.uses_default_gateways:
        message = (
            "spec.useDefaultGateways is not supported. To publish a Gateway's addresses, list it in spec.parentRefs."
        )
        yield SourceWarning(_PARENT_UNSUPPORTED, message)
    for parent in route.parents:
        # A service mesh route has a Service as its parent. Without hostnames it needs no DNS, and so no warning.
        is_mesh_route = parent.kind == "Service" and not any(route.hostnames)
        if not parent.is_supported and not is_mesh_route:
            message = (
                f"The parent {parent} is not supported, so no records point to it. "
                "Attach the route to a Gateway, or declare its hostnames in an EndpointRecordSet."
            )
            yield SourceWarning(_PARENT_UNSUPPORTED, message)


def attached_listeners(gateway: Gateway, route: Route, labels: Mapping[str, str] | None) -> list[Listener]:
    """Return the listeners of a Gateway that a route references and is allowed to use. Hostnames are not compared."""
    parents = [each for each in route.parents if each.is_supported and str(each) == gateway.parent]
    referenced = [each for each in gateway.listeners if any(_matches_listener(parent, each) for parent in parents)]
    return [each for each in referenced if _allows_route(each, route, labels)]


def _matches_listener(parent: ParentRef, listener: Listener) -> bool:
    if parent.section and parent.section != listener.name:
        return False
    return parent.port is None or parent.port == listener.port


def _allows_route(listener: Listener, route: Route, labels: Mapping[str, str] | None) -> bool:
    if listener.protocol not in PROTOCOLS[route.ref] or (listener.kinds and route.ref.kind not in listener.kinds):
        return False
    return listener.namespaces.allows(route.meta.namespace, labels)


def _skip_unmatched(route: Route, matched: Iterable[str]) -> list[SkippedHostname]:
    """Return an entry for each route hostname that matches no attached listener."""
    used = {pattern for each in matched for pattern in _patterns(each)}
    parents = route.supported_parents
    return [_skip_without_listener(each, route, parents) for each in sorted(set(route.hostnames) - used - {""})]


def _skip_without_listener(hostname: str, route: Route, parents: Sequence[ParentRef]) -> SkippedHostname:
    listed = format_list(list(map(str, parents)), MAX_LISTED_GATEWAYS)
    message = f"No listener of {listed} both allows {route.ref.kind} {route.meta.key} and matches the hostname."
    if any(each.kind == LISTENER_SETS.kind for each in parents):
        message += " A ListenerSet counts only if spec.allowedListeners of its Gateway allows it."
    reason: Final = EndpointReason.NO_MATCHING_LISTENER
    return SkippedHostname(hostname=hostname[:MAX_HOSTNAME_CHARS], reason=reason, message=message)
