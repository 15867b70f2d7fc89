"""Publish Ingresses in a zone with ownership tracking, and read its records and ownership entries."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from ipaddress import ip_address
from typing import Any, Final, cast

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECONCILE_REQUEST
from controllers.apps.source.ingress import INGRESSES
from lib.zonemodel.name import Fqdn
from ownership.state import read_state
from tests.ownership.fake_zone import FakeBackend
from tests.simulation.orphans import SETTLE_S
from tests.simulator.cluster import Cluster, Object
from tests.simulator.neighbor import run_neighbor
from tests.simulator.site import SHOP, Site, create_namespaces, wait_until_programmed

OLD, NEW, THIRD = "192.0.2.11", "192.0.2.12", "203.0.113.66"
BALANCER, OTHER_BALANCER = (f"{each}-123.eu-central-1.elb.amazonaws.com" for each in ("old", "new"))
PLAIN_BALANCER: Final = "lb.example.net"
PROMPT_S: Final = 15.0


def ingress(label: str, namespace: str = SHOP) -> Object:
    metadata = {"namespace": namespace, "name": label}
    return {"apiVersion": INGRESSES.api_version, "kind": INGRESSES.kind, "metadata": metadata}


def expose(site: Site, label: str, target: str, /, namespace: str = SHOP, **annotations: str) -> None:
    """Apply an Ingress whose load balancer has this address or hostname."""
    manifest = ingress(label, namespace)
    try:
        balancer = {"ip": str(ip_address(target))}
    except ValueError:
        balancer = {"hostname": target}
    prefixed = {f"external-dns.alpha.kubernetes.io/{key.replace('_', '-')}": text for key, text in annotations.items()}
    metadata = manifest["metadata"] | {"annotations": prefixed}
    site.cluster.apply(manifest | {"metadata": metadata, "spec": {"rules": [{"host": f"{label}.{site.domain}"}]}})
    site.cluster.apply(manifest | {"status": {"loadBalancer": {"ingress": [balancer]}}}, subresource="status")


def records_at(site: Site, label: str) -> set[str]:
    records = dict(site.cluster.backends[site.public.provider].zones())[site.domain]
    return {f"{rdtype} {text.rstrip('.')}" for name, rdtype, _, text in records if name == f"{label}.{site.domain}"}


def wait_for_records(site: Site, label: str, *records: str, timeout_s: float = PROMPT_S) -> None:
    def describe() -> str:
        return f"{records} at {label}: {records_at(site, label)}, {publications(site.cluster)}"

    site.cluster.world.poll_until(lambda: records_at(site, label) == set(records), describe, timeout_s)


def publications(cluster: Cluster) -> list[Object]:
    hostnames = (each for found in cluster.list(ENDPOINT_RECORD_SETS) for each in found["status"].get("hostnames", ()))
    return [each["publication"] for each in hostnames]


def list_entries(site: Site) -> set[str]:
    """Return the first label and the value of each entry in the intact snapshots."""
    backend = FakeBackend(zone=Fqdn(site.domain))
    for name, rdtype, _, text in dict(site.cluster.backends[site.public.provider].zones())[site.domain]:
        if rdtype == "TXT":
            backend.content.put(name, text.replace('" "', "").strip('"').encode())
    state = site.cluster.world.run(read_state(backend))
    assert not state.ambiguities
    return {f"{each.fqdn.partition('.')[0]} {each.member.text}" for each in state.exact_entries}


def set_owner(site: Site, owner: str) -> None:
    zone_class = site.public.zone_class()
    zone_class["spec"]["parameters"]["ownership"] = {"mode": "Snapshot", "ownerID": owner}
    site.cluster.apply(zone_class)


def check_drift(site: Site) -> None:
    request = {RECONCILE_REQUEST: str(site.cluster.world.now)}
    site.cluster.patch(site.public.zone(), {"metadata": {"annotations": request}})
    site.cluster.world.sleep(SETTLE_S)


@contextmanager
def run_second_site(first: Site, zone: Object, owner: str) -> Iterator[Site]:
    """Connect an empty installation to the same zone."""
    with run_neighbor(first.cluster) as neighbor:
        create_namespaces(neighbor)
        site = Site.of(replace(first.public, cluster=neighbor))
        set_owner(site, owner)
        neighbor.apply(zone)
        wait_until_programmed(neighbor, zone)
        yield site


def hosted_zone(site: Site) -> Any:
    return cast(Any, site.cluster.backends["route53"])._zone(site.domain)
