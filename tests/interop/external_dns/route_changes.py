"""A seeded sequence of changes to Gateways, their listeners, and routes with several parents. This module does no I/O."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import count, cycle, product
from random import Random

from lib.kube.objects import Manifest
from tests.interop.external_dns import workloads as make
from tests.interop.external_dns.changes import Step

PROTOCOLS = {"HTTPRoute": "HTTP", "GRPCRoute": "HTTP", "TLSRoute": "TLS", "TCPRoute": "TCP", "UDPRoute": "UDP"}
GATEWAYS = ("east", "west", "north")
LISTENER_SET = "extra"
"""It belongs to the first Gateway."""
SIDES = ("a", "b")
"""A route has a hostname below each of these labels, and a parent has a listener of each protocol for each."""
ROUTE_COUNT = 20
AVOIDED_DIFFERENCES = ("A route's status is stale, Unknown or missing", "Lost addresses, listeners or acceptance")
"""A parent is undecided only until it first accepts a route. The comparison waits for the grace periods."""

type Reference = tuple[str, str]
"""A parent, and the side of one listener or an empty string for all."""


@dataclass
class Route:
    """`statuses` has the status of each reference's Accepted condition, or None if there is none."""

    name: str
    kind: str
    statuses: dict[Reference, str | None]

    @property
    def manifest(self) -> Manifest:
        hostnames = [make.hosts(f"{self.name}.{side}") for side in SIDES]
        has_hostnames = self.kind not in ("TCPRoute", "UDPRoute")
        obj = make.route(self.name, kind=self.kind, hostname="" if has_hostnames else ",".join(hostnames))
        del obj["spec"]["hostnames"]
        if has_hostnames:
            obj["spec"]["hostnames"] = hostnames
        for (parent, side), status in self.statuses.items():
            ref = {"kind": "ListenerSet" if parent == LISTENER_SET else "Gateway", "namespace": "edge", "name": parent}
            if side:
                ref["sectionName"] = _listener_name(PROTOCOLS[self.kind], side)
            obj["spec"]["parentRefs"].append(ref)
            if status is not None:
                entry = {"parentRef": ref, "controllerName": "example.net/test", **_conditions(status)}
                obj["status"]["parents"].append(entry)
        return obj


class RouteChanges:
    """The routes of a cluster and their parents. A method that returns a step assumes that it is carried out."""

    def __init__(self, seed: int) -> None:
        self._random = Random(seed)
        self._serials = count(1)
        self._sides: dict[str, tuple[str, ...]] = dict.fromkeys((*GATEWAYS, LISTENER_SET), SIDES)
        self._routes = [Route(f"r{number}", kind, {}) for number, kind in zip(range(ROUTE_COUNT), cycle(PROTOCOLS))]
        for route in self._routes:
            self._add_parent(route)
            self._add_parent(route)

    def install(self) -> Step:
        return Step("install", [*map(self._build_parent, self._sides), *(each.manifest for each in self._routes)])

    def prompt_steps(self) -> Iterator[Step]:
        """Yield changes that start no grace period. Their rejections are dated long ago."""
        actions = [self._decide, self._decide, self._decide, self._extend, self._readdress, self._readdress]
        self._random.shuffle(actions)
        for action in actions:
            yield action()

    def delayed_steps(self) -> Iterator[Step]:
        """Yield changes that can start grace periods."""
        for route in self._random.sample(self._routes, ROUTE_COUNT // 2):
            old, _ = self._random.choice(list(route.statuses))
            self._add_parent(route)
            route.statuses = {ref: status for ref, status in route.statuses.items() if ref[0] != old}
        yield self._apply_routes("move routes")
        for route in self._routes:
            ref = self._random.choice(list(route.statuses))
            if route.statuses[ref] in ("True", "False"):
                route.statuses[ref] = self._random.choice(("True", "False"))
        yield self._apply_routes("change the status of single references")
        deleted, *narrowed = self._random.sample(list(self._sides), 3)
        for parent in narrowed:
            self._sides[parent] = (self._random.choice(SIDES),)
        yield Step(f"remove listeners of {narrowed}", list(map(self._build_parent, narrowed)))
        yield Step(f"delete {deleted}", deleted=[self._build_parent(deleted)])

    def restore(self) -> Step:
        self._sides = dict.fromkeys(self._sides, SIDES)
        return Step("restore all parents and listeners", list(map(self._build_parent, self._sides)))

    def _add_parent(self, route: Route) -> None:
        used = {parent for parent, _ in route.statuses}
        parent = self._random.choice([each for each in self._sides if each not in used])
        choices = ("Unknown", None) if self._random.random() < 0.25 else ("True", "True", "False")
        for side in self._random.choice((("",), SIDES, SIDES[:1])):
            route.statuses[parent, side] = self._random.choice(choices)

    def _decide(self) -> Step:
        for route in self._routes:
            parent, _ = self._random.choice(list(route.statuses))
            status = self._random.choice(("True", "False"))
            route.statuses |= {ref: status for ref in route.statuses if ref[0] == parent}
        return self._apply_routes("change the status of whole parents")

    def _extend(self) -> Step:
        for route in self._routes:
            self._add_parent(route)
        return self._apply_routes("add parents")

    def _readdress(self) -> Step:
        name = self._random.choice(GATEWAYS)
        return Step(f"change the address of {name}", [self._build_parent(name)])

    def _apply_routes(self, title: str) -> Step:
        return Step(title, [each.manifest for each in self._routes])

    def _build_parent(self, name: str) -> Manifest:
        """Return a ListenerSet, or a Gateway with a new address."""
        pairs = product(sorted(set(PROTOCOLS.values())), self._sides[name])
        listeners = [_listener(protocol, side, port) for port, (protocol, side) in enumerate(pairs, 8000)]
        if name == LISTENER_SET:
            accepted = {"attachedRoutes": 1, "supportedKinds": [], **_conditions("True")}
            status = {"listeners": [{"name": each["name"], **accepted} for each in listeners], **_conditions("True")}
            spec = {"parentRef": {"name": GATEWAYS[0]}, "listeners": listeners}
            return make.build(make.GATEWAY_API, "ListenerSet", f"edge/{name}", {}, spec=spec, status=status)
        gateway = make.gateway(f"edge/{name}", f"192.0.2.{next(self._serials)}")
        gateway["spec"] |= {"listeners": listeners, "allowedListeners": {"namespaces": {"from": "All"}}}
        return gateway


def _listener_name(protocol: str, side: str) -> str:
    return f"{protocol.lower()}-{side}"


def _listener(protocol: str, side: str, port: int) -> Manifest:
    listener: Manifest = {"name": _listener_name(protocol, side), "port": port, "protocol": protocol}
    if protocol in ("HTTP", "TLS"):
        listener["hostname"] = make.hosts(f"*.{side}")
    if protocol == "TLS":
        listener["tls"] = {"mode": "Passthrough"}
    return listener | {"allowedRoutes": {"namespaces": {"from": "All"}}}


def _conditions(status: str) -> Manifest:
    condition = {"type": "Accepted", "reason": "Test", "message": "", "lastTransitionTime": "2020-01-01T00:00:00Z"}
    return {"conditions": [condition | {"status": status}]}
