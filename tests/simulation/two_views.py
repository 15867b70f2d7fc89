"""An installation in which a command that addresses the wrong Zone changes something that a test can see."""

import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Final

import dns.name
import dns.rdata
import dns.rdatatype

from controllers.api.group import ZONE_CLASSES, ZONES
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.published import read_published_zone
from lib.kube.objects import ObjectKey
from tests.controllers.providers.route53.harness import api_record_set
from tests.dns_api.cli.command import Result
from tests.simulator.cluster import PRIMARY_PORT, Cluster, Features, Object, run_cluster
from tests.simulator.site import PLATFORM, SHOP, Change, View, create_namespaces

SETTLE_S: Final = 90
PRIMARY: Final = f"127.0.0.1:{PRIMARY_PORT}"
HOSTED_IN_LAN: Final = "--provider hosted --server-group internal"
SERVERS: Final = "--name-server ns1.example.net --name-server ns2.example.net"
_OWNERSHIP_PREFIXES: Final = ("_dnsweaver", "_dw-p", "_dns-api-state", "_da-p")
_SIGNING_TYPES: Final = ("RRSIG", "NSEC", "NSEC3", "NSEC3PARAM", "DNSKEY", "CDS", "CDNSKEY")


@dataclass(frozen=True, slots=True)
class TwoViews:
    """A cluster with these Zones:

    | Zone | Domain | Purpose |
    |---|---|---|
    | platform/shop.test | shop.test | The public view. A command that names the domain selects this one. |
    | platform/lan | shop.test | The internal view. The namespace `shop` has a record in it. |
    | default/lan | other.test | A command that names `lan` without its namespace selects this one. |
    | platform/cloud | cloud.test | A zone at Route 53, in which external-dns has a record too. |

    The reader's kubeconfig has the namespace `default`.
    """

    cluster: Cluster

    def run(self, line: str) -> Result:
        """Run a command line. FOLDER in it stands for a temporary directory."""
        return self.cluster.cli.run(*shlex.split(line.replace("FOLDER", str(self.cluster.folder))), stdin="y\n")

    def ok(self, line: str) -> str:
        result = self.run(line)
        assert result.code == 0, f"{line}\n{result.output}"
        return result.output

    def settle(self) -> None:
        self.cluster.world.sleep(SETTLE_S)

    def records(self) -> set[str]:
        """Return the published records of all zones as "ZONE NAME TYPE VALUE", without SOA records.

        All DNSSEC records of a zone count as one entry, "ZONE is signed", because keys and signatures are random.
        The ownership records at Route 53 count as one entry too.
        """
        found: set[str] = set()
        for zone in map(StoredZone.parse, self.cluster.list(ZONES)):
            if is_hosted(zone) and zone.status.name_servers:
                found.update(self._published(zone))
        for _, records in self.cluster.backends["route53"].zones():
            for name, rdtype, _, text in records:
                if name.startswith(_OWNERSHIP_PREFIXES):
                    found.add("route53 tracks ownership")
                elif rdtype != "SOA":
                    found.add(f"route53 {name} {rdtype} {text}")
        return found

    def _published(self, zone: StoredZone) -> Iterator[str]:
        data = self.cluster.user.run(read_published_zone(self.cluster.client, zone))
        for rrset in data.rrsets:
            name = dns.name.from_wire(rrset.owner, 0)[0].to_text(omit_final_dot=True)
            rdtype = dns.rdatatype.to_text(dns.rdatatype.RdataType.make(rrset.rdtype))
            if rdtype in _SIGNING_TYPES:
                yield f"{zone.key} is signed"
            elif rdtype != "SOA":
                for wire in rrset.rdatas:
                    yield f"{zone.key} {name} {rdtype} {dns.rdata.from_wire('IN', rdtype, wire, 0, len(wire))}"

    def settings(self) -> dict[str, tuple[Object, Object]]:
        """Return the spec of each Zone and that of its ZoneClass."""
        classes = {ObjectKey.parse(each): each["spec"] for each in self.cluster.list(ZONE_CLASSES)}
        zones = map(StoredZone.parse, self.cluster.list(ZONES))
        return {str(each.key): (each.manifest["spec"], classes[each.class_key]) for each in zones}


@contextmanager
def run_two_views() -> Iterator[TwoViews]:
    with run_cluster(Features(providers=("route53",), sources=frozenset({"ingress"}))) as cluster:
        create_namespaces(cluster)
        site = TwoViews(cluster)
        site.ok("zone create shop.test -n platform --provider hosted --name-server ns1.shop.test=203.0.113.53")
        site.ok(f"zone create shop.test -n platform --name lan {HOSTED_IN_LAN} {SERVERS}")
        site.ok(f"zone create other.test --name lan --provider hosted {SERVERS}")
        site.ok("zone set platform/lan --allow-all-namespaces")
        for zone, address in (("platform/shop.test", "203.0.113.5"), ("platform/lan", "192.168.1.5")):
            site.ok(f"record add nas A {address} --zone {zone}")
        cluster.apply(View(cluster, "lan", "shop.test").record_set(Change(SHOP, "till", "192.168.1.6")))

        cloud = View(cluster, "cloud", "cloud.test", "route53", namespace=PLATFORM)
        cluster.apply(cloud.zone_class(), cloud.zone())
        site.settle()
        write_as_external_dns(cluster, "cloud.test")
        yield site


def write_as_external_dns(cluster: Cluster, domain: str) -> None:
    """Add `app` and its registry entry to a zone at Route 53."""
    backend = cluster.backends["route53"]
    backend.set_addresses(domain, f"app.{domain}", "203.0.113.80")
    entry = api_record_set(f"a-app.{domain}", "TXT", '"heritage=external-dns,external-dns/owner=other"')
    backend._zone(domain).apply([("UPSERT", entry)])  # type: ignore[attr-defined]
