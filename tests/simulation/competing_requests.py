"""Let several namespaces request one hostname, grant it to them, and count the refusals."""

from typing import Any, Final

from controllers.apps.source.routing import HEALTH_CHECK_ANNOTATION
from controllers.runtime.recorder import EVENTS
from tests.simulation.zone_edits import SETTLE_S
from tests.simulator.cluster import Object
from tests.simulator.site import Site

ANNOTATION = "external-dns.alpha.kubernetes.io/"
LABEL = "api"
IPV6: Final = "2001:db8::66"
FOR_ALL: Final[Object] = {"namespaces": {"from": "All"}}


def request(
    site: Site, namespace: str, *targets: str, name: str = "web", label: str = LABEL, **annotations: str
) -> Object:
    """Apply an Ingress whose load balancer has these addresses or this hostname, and let it take effect."""
    prefixed = {ANNOTATION + key.replace("_", "-"): value for key, value in annotations.items()}
    if check := prefixed.pop(f"{ANNOTATION}health-check", None):
        prefixed[HEALTH_CHECK_ANNOTATION] = check
    metadata = {"namespace": namespace, "name": name, "annotations": prefixed}
    obj = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata}
    balancers = [{"ip" if each[-1].isdigit() else "hostname": each} for each in targets]
    site.cluster.apply(obj | {"spec": {"rules": [{"host": f"{label}.{site.domain}"}]}})
    site.cluster.apply(obj | {"status": {"loadBalancer": {"ingress": balancers}}}, subresource="status")
    site.cluster.world.sleep(SETTLE_S)
    return obj


def in_namespace(site: Site, ref: Any, namespace: str) -> list[Object]:
    return [each for each in site.cluster.list(ref) if each["metadata"]["namespace"] == namespace]


def refusals(site: Site, namespace: str) -> int:
    return sum(each["count"] for each in in_namespace(site, EVENTS, namespace) if each["reason"] == "HostnameRefused")


def listing(pattern: str) -> Object:
    return FOR_ALL | {"records": [{"name": {"pattern": pattern}, "types": ["A", "AAAA", "CNAME"]}]}
