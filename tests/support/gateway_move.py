"""A team's move from Ingresses to a shared Gateway at Route 53, for the simulator and for kube-apiserver."""

from collections.abc import Callable
from copy import deepcopy
from dataclasses import dataclass, field
from typing import Any, Final

from lib.base.timestamp import format_now
from tests.controllers.providers.route53.fake.route53 import Route53
from tests.support.objects import new_namespace

type Object = dict[str, Any]
type Answers = dict[str, set[tuple[str, str]]]
"""The set identifier and address of each A record, by hostname."""

GATEWAY_API: Final = "gateway.networking.k8s.io/v1"
TEAM, OTHER, EDGE = "shop", "rival", "edge"
OLD_ADDRESS, NEW_ADDRESS = "192.0.2.10", "192.0.2.20"
_PREFIX: Final = "external-dns.alpha.kubernetes.io/"


def gateway(address: str, name: str = "public") -> Object:
    """Return a Gateway that allows the routes of all namespaces."""
    listener = {"name": "http", "port": 80, "protocol": "HTTP", "allowedRoutes": {"namespaces": {"from": "All"}}}
    return {
        "apiVersion": GATEWAY_API,
        "kind": "Gateway",
        "metadata": {"namespace": EDGE, "name": name},
        "spec": {"gatewayClassName": "any", "listeners": [listener]},
        "status": {"addresses": [{"type": "IPAddress", "value": address}] if address else []},
    }


def route(metadata: Object, *hostnames: str, gateways: tuple[str, ...] = ("public",)) -> Object:
    """Return an HTTPRoute that its Gateways have accepted."""
    parents = [{"namespace": EDGE, "name": each} for each in gateways]
    conditions = [{"type": "Accepted", "status": "True"}]
    return {
        "apiVersion": GATEWAY_API,
        "kind": "HTTPRoute",
        "metadata": metadata,
        "spec": {"hostnames": list(hostnames), "parentRefs": parents},
        "status": {"parents": [{"parentRef": each, "conditions": conditions} for each in parents]},
    }


def route_status(obj: Object, *accepted: str | None) -> Object:
    """Return the status in which each parent of a route has just set Accepted to its value, or with None is silent."""
    parents = []
    for ref, status in zip(obj["spec"]["parentRefs"], accepted, strict=True):
        if status is not None:
            condition = {"type": "Accepted", "status": status, "reason": "Test", "lastTransitionTime": format_now()}
            parents.append({"parentRef": ref, "conditions": [condition]})
    return without(obj, "spec") | {"status": {"parents": parents}}


def ingress(metadata: Object, *hostnames: str, address: str = OLD_ADDRESS) -> Object:
    backend = {"service": {"name": "web", "port": {"number": 80}}}
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "Ingress",
        "metadata": metadata,
        "spec": {"defaultBackend": backend, "rules": [{"host": each} for each in hostnames]},
        "status": {"loadBalancer": {"ingress": [{"ip": address}] if address else []}},
    }


def with_listener_set(edge: Object, attached: Object) -> tuple[Object, Object, Object]:
    """Put an accepted ListenerSet with a Gateway's listeners between it and a route, and return all three."""
    edge, attached = deepcopy(edge), deepcopy(attached)
    edge["spec"]["allowedListeners"] = {"namespaces": {"from": "All"}}
    listeners = deepcopy(edge["spec"]["listeners"])
    accepted = {"conditions": [{"type": "Accepted", "status": "True"}]}
    listener_set: Object = {
        "apiVersion": "gateway.networking.k8s.io/v1",
        "kind": "ListenerSet",
        "metadata": {key: attached["metadata"][key] for key in ("namespace", "name")},
        "spec": {"parentRef": attached["spec"]["parentRefs"][0], "listeners": listeners},
        "status": {**accepted, "listeners": [{"name": each["name"], **accepted} for each in listeners]},
    }
    parent = {"kind": "ListenerSet", **listener_set["metadata"]}
    attached["spec"]["parentRefs"][0] = attached["status"]["parents"][0]["parentRef"] = parent
    return edge, listener_set, attached


def without(obj: Object, section: str) -> Object:
    return {key: value for key, value in obj.items() if key != section}


def _metadata(namespace: str, name: str, set_identifier: str = "") -> Object:
    # With the team's own weight and target, the other namespace would make an equal request, which changes nothing.
    weight = "255" if namespace == OTHER else "50"
    weighted = {f"{_PREFIX}set-identifier": set_identifier, f"{_PREFIX}aws-weight": weight}
    return {"namespace": namespace, "name": name, "annotations": weighted if set_identifier else {}}


@dataclass
class GatewayMove:
    """The scenario. The Zone must have the grants of the production guide: all namespaces, and more for TEAM.

    Attributes:
        apply: Applies an object, or a subresource of it.
        endpoints: Lists all EndpointRecordSets.
        wait: Waits until a condition holds. Its second argument describes the condition.
    """

    domain: str
    route53: Route53
    apply: Callable[[Object, str | None], object]
    delete: Callable[[Object], object]
    endpoints: Callable[[], list[Object]]
    wait: Callable[[Callable[[], bool], str], object]
    history: list[Answers] = field(default_factory=list)

    def run(self) -> None:
        apex, wildcard, weighted = names = self.domain, f"*.shop.{self.domain}", f"api.{self.domain}"
        self._record_batches()
        self._create(*map(new_namespace, (TEAM, OTHER, EDGE)), gateway(NEW_ADDRESS))
        apex_ingress = ingress(_metadata(TEAM, "apex"), apex)
        wildcard_ingress = ingress(_metadata(TEAM, "wildcard"), wildcard)
        weighted_ingress = ingress(_metadata(TEAM, "api", "ingress"), weighted)
        self._create(apex_ingress, wildcard_ingress, weighted_ingress)
        old, new = {("", OLD_ADDRESS)}, {("", NEW_ADDRESS)}
        old_member, new_member = {("ingress", OLD_ADDRESS)}, {("gateway", NEW_ADDRESS)}
        self._wait_for({apex: old, wildcard: old, weighted: old_member})
        start = len(self.history) - 1

        self._create(route(_metadata(OTHER, "web"), apex, wildcard), route(_metadata(OTHER, "api", OTHER), weighted))
        refused = {apex: "NotAllowedByZone", wildcard: "NotAllowedByZone", weighted: "RecordSetConflict"}
        self.wait(lambda: self._reasons(OTHER) == refused, "the other namespace to be refused")

        apex_route = route(_metadata(TEAM, "apex"), apex)
        self._create(apex_route, route(_metadata(TEAM, "api", "gateway"), weighted))
        self._wait_for({apex: old, wildcard: old, weighted: old_member | new_member})
        # The wildcard moves in the other order: its Ingress is gone before the Gateway has accepted its route.
        wildcard_route = route(_metadata(TEAM, "wildcard"), wildcard)
        self._create(without(wildcard_route, "status"))
        for each in (apex_ingress, wildcard_ingress, weighted_ingress):
            self.delete(each)
        self._wait_for({apex: new, wildcard: old, weighted: new_member})
        self._create(wildcard_route)
        self._wait_for({apex: new, wildcard: new, weighted: new_member})
        self.wait(lambda: self._reasons(TEAM) == dict.fromkeys(names, "Programmed"), "the team's names to be live")

        for answers in self.history[start:]:
            assert all(answers.get(each) for each in names), answers
            assert answers[weighted] <= old_member | new_member
        assert self._reasons(OTHER) == refused, self._reasons(OTHER)

        # Attaching to the Gateway does not earn a name even when it is free.
        self.delete(apex_route)
        self._wait_for({apex: set(), wildcard: new, weighted: new_member})

    def _create(self, *objects: Object) -> None:
        for each in objects:
            self.apply(without(each, "status"), None)
            if "status" in each:
                self.apply(without(each, "spec"), "status")

    def _record_batches(self) -> None:
        change = self.route53.change_record_sets

        def observed(account: str, zone_id: str, request: Object) -> Object:
            response = change(account, zone_id, request)
            answers: Answers = {}
            for each in (record.to_response() for record in self.route53.zones[zone_id].sorted()):
                if each["Type"] == "A":
                    name = each["Name"].rstrip(".").replace("\\052", "*")
                    found = {(each.get("SetIdentifier") or "", value["Value"]) for value in each["ResourceRecords"]}
                    answers.setdefault(name, set()).update(found)
            self.history.append(answers)
            return response

        self.route53.change_record_sets = observed  # type: ignore[method-assign]

    def _wait_for(self, expected: Answers) -> None:
        def is_published() -> bool:
            latest = self.history[-1] if self.history else {}
            return {name: latest.get(name, set()) for name in expected} == expected

        self.wait(is_published, f"the answers {expected}")

    def _reasons(self, namespace: str) -> dict[str, str]:
        own = [each for each in self.endpoints() if each["metadata"]["namespace"] == namespace]
        entries = [entry for each in own for entry in each.get("status", {}).get("hostnames", ())]
        return {each["hostname"]: each["publication"]["reason"] for each in entries if "publication" in each}
