"""Public parents, LAN children and Ingresses, for the tests of what is public and what is private."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS, ZONES
from tests.dns_api.cli.command import Cli
from tests.simulator.cluster import Cluster, Features, Object, run_cluster
from tests.simulator.site import HOSTED, PLATFORM, View, create_namespaces
from tests.support.gateway_move import ingress, without

SETTLE_S: Final = 90
INTERNET, PRIVATE_NETWORK = "Internet", "PrivateNetwork"
PUBLIC_SERVER, LAN_SERVER, LOOPBACK = "203.0.113.53", "192.168.1.53", "127.0.0.1"
OLD, NEW = "198.51.100.20", "192.168.1.20"
LIVE, WAITING = "Live/Programmed", "Waiting/NotDelegated"
EVERYONE: Final = [{"namespaces": {"from": "All"}}]


@contextmanager
def run(*providers: str) -> Iterator[tuple[Cluster, Cli]]:
    features = Features(providers=set(providers) - {HOSTED}, sources=frozenset({"ingress"}))
    with run_cluster(features) as cluster:
        create_namespaces(cluster)
        yield cluster, cluster.cli.in_namespace(PLATFORM)
        assert cluster.world.logged_errors() == ""


def add_parent(cluster: Cluster, provider: str, label: str = "shop", reach: str | None = None, **spec: object) -> View:
    """Create a Zone that every namespace may use, with ownership tracking wherever the chart has it."""
    view = View(cluster, label, f"{label}.test", provider)
    zone_class = view.zone_class()
    if provider != HOSTED:
        cluster.backends[provider].prepare_zone(view.domain)
    if provider not in (HOSTED, "webhook"):
        zone_class["spec"].setdefault("parameters", {})["ownership"] = {"mode": "Snapshot", "ownerID": "prod"}
    cluster.apply(
        zone_class, view.zone(allowedRecordSets=EVERYONE, **spec, **({"reachableFrom": reach} if reach else {}))
    )
    return view


def expose(cluster: Cluster, hostname: str, *addresses: str, namespace: str = PLATFORM, **metadata: Object) -> None:
    source = ingress({"namespace": namespace, "name": hostname, **metadata}, hostname)
    source["status"]["loadBalancer"]["ingress"] = [{"ip": each} for each in addresses]
    cluster.apply(without(source, "status"))
    cluster.apply(without(source, "spec"), subresource="status")


def state_of(cluster: Cluster, hostname: str) -> str:
    entries = (entry for each in cluster.list(ENDPOINT_RECORD_SETS) for entry in each["status"]["hostnames"])
    return "{state}/{reason}".format(**next(each for each in entries if each["hostname"] == hostname)["publication"])


def published(view: View, label: str, rdtype: str = "A") -> tuple[str, ...]:
    """Return a Zone's own values at a name. Name servers that also have the child would answer from the child."""
    if view.provider != HOSTED:
        (values,) = view.answers(label, rdtype)
        return tuple(sorted(values))
    specs = (each["spec"] for each in view.cluster.list(RECORD_SETS) if each["spec"]["zoneRef"]["name"] == view.name)
    bodies = [each[rdtype.lower()] for each in specs if (each["name"], each["type"]) == (label, rdtype)]
    return tuple(value for body in bodies for values in body.values() for value in values)


def stored_spec(cluster: Cluster, name: str) -> Object:
    found: Object = (cluster.find(ZONES, namespace=PLATFORM, name=name) or {})["spec"]
    return found


def create_lan_child(cli: Cli, address: str = LAN_SERVER, *flags: str) -> str:
    """Create home.shop.test with the command's defaults, and return the warnings."""
    server = f"--name-server=ns1.home.shop.test={address}"
    result = cli.run("zone", "create", "home.shop.test", "--provider=hosted", server, "--yes", *flags)
    assert result.code == 0, result.output
    return result.stderr


def complaints(cli: Cli) -> list[Object]:
    """Return doctor's problems, except that nothing in the simulated network listens at the name servers' addresses."""
    findings = json.loads(cli.run("doctor", "-o", "json").stdout)["findings"]
    return [each for each in findings if each["result"] in ("failed", "warning") and each["check"] != "servers"]
