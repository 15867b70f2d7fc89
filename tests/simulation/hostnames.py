"""Request hostnames with Ingresses and routes, and read the state that is reported for each hostname."""

import json
from collections.abc import Iterator
from contextlib import contextmanager

from prometheus_client import REGISTRY

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.runtime.recorder import EVENTS
from tests.simulator.cluster import Features, Object, run_cluster
from tests.simulator.site import SHOP, Site, create_namespaces
from tests.support.events import is_shown_for_name
from tests.support.gateway_move import EDGE, without
from tests.support.objects import new_namespace

SETTLE_S = 10.0
ANNOTATION = "external-dns.alpha.kubernetes.io/"
GATEWAY_API = "gateway.networking.k8s.io/v1"
WWW = "www.example.test"
WEB = {"namespace": SHOP, "name": "web"}


def apply(site: Site, obj: Object, status: Object) -> None:
    site.cluster.apply(obj)
    site.cluster.apply(
        {key: value for key, value in obj.items() if key != "spec"} | {"status": status}, subresource="status"
    )
    site.cluster.world.sleep(SETTLE_S)


def events(site: Site, namespace: str, name: str = "web") -> list[Object]:
    found = (each for each in site.cluster.list(EVENTS) if each["metadata"]["namespace"] == namespace)
    own = (each for each in found if is_shown_for_name(each, name))
    # Timestamps are whole seconds.
    return sorted(own, key=lambda each: (each["lastTimestamp"], int(each["metadata"]["resourceVersion"])))


def states(site: Site) -> dict[str, str]:
    entries = (
        entry for each in site.cluster.list(ENDPOINT_RECORD_SETS) for entry in each["status"].get("hostnames", ())
    )
    return {
        each["hostname"]: "{state}/{reason}".format(**each["publication"]) for each in entries if "publication" in each
    }


def findings(site: Site) -> list[Object]:
    output = json.loads(site.cluster.cli.run("doctor", "-o", "json").stdout)
    return [each for each in output["findings"] if each["check"] == "hostnames"]


def gauge(name: str, reason: str) -> float:
    return REGISTRY.get_sample_value(f"dns_api_unprogrammed_{name}", {"kind": "Hostname", "reason": reason}) or 0


def grant(namespace: str, pattern: str) -> Object:
    selector = {"matchLabels": {"kubernetes.io/metadata.name": namespace}}
    return {"namespaces": {"selector": selector}, "records": [{"name": {"pattern": pattern}, "types": ["A"]}]}


@contextmanager
def run_route53_site(*, internal: bool = False) -> Iterator[Site]:
    """Start a zone at Route 53 with the chart's settings."""
    with run_cluster(
        Features(providers=("route53",), sources=frozenset({"ingress", "gateway", "listenerset"}))
    ) as cluster:
        create_namespaces(cluster)
        cluster.apply(new_namespace(EDGE))
        site = Site(cluster, "example", "route53", internal=internal)
        site.create()
        ownership = {"mode": "Snapshot", "ownerID": "prod"}
        cluster.patch(site.public.zone_class(), {"spec": {"parameters": {"ownership": ownership}}})
        grants = [{"namespaces": {"from": "All"}}, grant(SHOP, "@|[*][.]shop")]
        cluster.apply(site.public.zone(allowedRecordSets=grants))
        yield site
        assert cluster.world.logged_errors() == ""


def create(site: Site, *objects: Object) -> None:
    for each in objects:
        site.cluster.apply(without(each, "status"))
        if "status" in each:
            site.cluster.apply(without(each, "spec"), subresource="status")
