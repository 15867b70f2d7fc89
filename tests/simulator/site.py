"""A domain that the platform team shares with tenants: a public Zone, and optionally an internal view of it."""

from dataclasses import dataclass
from ipaddress import IPv4Address, IPv6Address
from itertools import count
from typing import Final

import dns.rdatatype

from controllers.api.group import API_VERSION, RECORD_SETS
from controllers.api.zone import parse_zone
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from tests.product.harness import is_programmed
from tests.simulator.cluster import INTERNAL_GROUP, PRIMARY_PORT, Cluster, Object
from tests.support.objects import new_namespace

PLATFORM, SHOP, OTHER_TEAM, OUTSIDER = "platform", "shop", "rival", "outsider"
"""The platform owns the Zones. They grant GRANTED_NAMES to the shop and the other team, but not to the outsider."""
POINTER_GRANT: Final = {"namespaces": {"from": "All"}, "records": [{"name": {"pattern": ".*"}, "types": ["PTR"]}]}
"""With this grant in a reverse Zone, the addresses of all tenants get PTR records."""
GRANTED_NAMES: Final = "[a-z0-9-]+"
HOSTED: Final = "hosted"
TTL: Final = 60
SIGNED_TTL: Final = 5
ANCHOR: Final = "sso"
"""The name of a record that the platform has in the public Zone."""
FOREIGN: Final = "legacy"
"""The name of a record that was created at the provider, without dns-api."""
ANCHOR_ADDRESS, FOREIGN_ADDRESS, NAME_SERVER_ADDRESS = "192.0.2.1", "192.0.2.2", "192.0.2.53"

type Answers = set[frozenset[str]]
"""The different answers that the servers of a view give."""


def only(*values: str) -> Answers:
    """Return the answers of servers that agree on these values."""
    return {frozenset(values)}


@dataclass(frozen=True, slots=True)
class Change:
    """The wish of the namespace `author` that `label` has one value."""

    author: str
    label: str
    value: str
    type: str = "A"

    @property
    def object_name(self) -> str:
        label = self.label.replace(".", "-").replace("*", "any").replace("_", "")
        return f"{label}-{self.type.lower()}"


def manifest(kind: str, namespace: str, name: str, spec: Object, api_version: str = API_VERSION) -> Object:
    return {"apiVersion": api_version, "kind": kind, "metadata": {"namespace": namespace, "name": name}, "spec": spec}


def provider_ref(provider: str) -> Object:
    return {"name": f"{provider}.dns.appthrust.io", "version": "v1alpha1"}


def active_class_name(zone: Object) -> str:
    return parse_zone(zone).spec.zone_class_ref.name


def create_namespaces(cluster: Cluster) -> None:
    """Create the platform, the tenants and the credentials of all backends."""
    for name in (PLATFORM, SHOP, OTHER_TEAM, OUTSIDER):
        cluster.apply(new_namespace(name))
    for backend in cluster.backends.values():
        for each in backend.credentials():
            cluster.apply({**each, "metadata": {"namespace": PLATFORM, "name": backend.name}})


@dataclass(frozen=True, slots=True)
class View:
    """One Zone, and the servers that answer for it. `name` is that of the Zone and of its ZoneClass."""

    cluster: Cluster
    name: str
    domain: str
    provider: str = HOSTED
    group: str = DEFAULT_SERVER_GROUP
    is_signed: bool = False
    namespace: str = PLATFORM

    @property
    def name_server(self) -> str:
        """The label of a hosted zone's name server."""
        return f"ns-{self.name}"

    def zone_class(self) -> Object:
        spec = {
            "provider": provider_ref(self.provider),
            "controllerName": f"{self.provider}.dns.appthrust.io/controller",
            "allowedZones": {"namespaces": {"from": "All"}, "adoption": {"from": "Same"}},
        }
        if self.provider == HOSTED:
            spec["parameters"] = self._hosted_parameters()
        else:
            spec |= self.cluster.backends[self.provider].class_spec("delete")
        return manifest("ZoneClass", PLATFORM, self.name, spec)

    def _hosted_parameters(self) -> Object:
        parameters: Object = {
            "nameServers": [{"name": f"{self.name_server}.{self.domain}", "addresses": [NAME_SERVER_ADDRESS]}],
            "allowedPrimaries": ["127.0.0.1/32"],
        }
        if self.group != DEFAULT_SERVER_GROUP:
            parameters["serverGroup"] = self.group
        if self.is_signed:
            parent = {"parentServers": [f"127.0.0.1:{PRIMARY_PORT}"], "parentCheckInterval": SIGNED_TTL}
            dnssec = {"enabled": True, "propagationDelay": 0, **parent}
            parameters |= {"dnssec": dnssec, "soa": {"ttl": SIGNED_TTL}, "negativeTTL": SIGNED_TTL}
        return parameters

    def zone(self, **more: object) -> Object:
        spec = {
            "domainName": self.domain,
            "provider": provider_ref(self.provider),
            "zoneClassRef": {"namespace": PLATFORM, "name": self.name},
            **more,
        }
        return manifest("Zone", self.namespace, self.name, spec)

    def record_set(self, change: Change) -> Object:
        bodies = {"NS": {"nameServers": [change.value]}, "CNAME": {"target": change.value}}
        bodies["TXT"] = {"values": [change.value]}
        body = bodies.get(change.type, {"addresses": [change.value]})
        spec = {
            "zoneRef": {"namespace": self.namespace, "name": self.name},
            "provider": provider_ref(self.provider),
            "name": change.label,
            "type": change.type,
            "ttl": TTL,
            change.type.lower(): body,
        }
        return manifest("RecordSet", change.author, f"{self.name}-{change.object_name}", spec)

    def answers(self, label: str, rdtype: str = "A") -> Answers:
        """Return what clients can get now. It is empty while no name server of the view is ready."""
        name = f"{label}.{self.domain}".removeprefix("@.")
        if self.provider != HOSTED:
            return only(*(text for _, text in self.cluster.backends[self.provider].lookup(self.domain, name, rdtype)))
        return {self.answer_of(server, name, rdtype) for server in self.cluster.ready_servers(self.group)}

    def answer_of(self, server: str, name: str, rdtype: str) -> frozenset[str]:
        reply, wanted = self.cluster.query(server, name, rdtype), dns.rdatatype.from_text(rdtype)
        return frozenset(str(rdata) for rrset in reply.answer if rrset.rdtype == wanted for rdata in rrset)

    def wait_for(self, label: str, *values: str, rdtype: str = "A") -> None:
        """Wait until every server answers with exactly these values."""

        def describe() -> str:
            specs = [each for each in self.cluster.list(RECORD_SETS) if each["spec"]["name"] == label]
            found = self.answers(label, rdtype), [each.get("status", {}).get("conditions") for each in specs]
            return f"{label}.{self.domain} {rdtype} to be {values} in {self.name}: {found}"

        self.cluster.world.poll_until(lambda: self.answers(label, rdtype) == only(*values), describe)


class Site:
    """The views of one domain, and the policy that the platform has set for them."""

    def __init__(
        self, cluster: Cluster, name: str, provider: str = HOSTED, *, internal: bool = False, signed: bool = False
    ) -> None:
        self.cluster = cluster
        self.domain = f"{name}.test"
        self.public = View(cluster, name, self.domain, provider, is_signed=signed)
        self.internal = View(cluster, f"{name}-internal", self.domain, group=INTERNAL_GROUP) if internal else None
        self.granted = [SHOP, OTHER_TEAM]
        self.max_record_sets: int | None = None
        self.evictions: list[Object] = []
        self.addresses = [ANCHOR_ADDRESS, NAME_SERVER_ADDRESS]
        """Every address that a record of the site may have."""
        self._numbers = count(1)

    @classmethod
    def of(cls, view: View) -> Site:
        """Return a site through which the paths write to any one Zone."""
        site = cls(view.cluster, view.name)
        site.domain = view.domain
        site.public = view
        return site

    @property
    def views(self) -> list[View]:
        return [self.public] if self.internal is None else [self.public, self.internal]

    def change(self, author: str, label: str, rdtype: str = "A") -> Change:
        """Return a change to a value that no other change has, so that an answer shows where it came from."""
        first = IPv6Address("2001:db8::") if rdtype == "AAAA" else IPv4Address("198.18.0.0")
        self.addresses.append(str(first + next(self._numbers)))
        return Change(author, label, self.addresses[-1], rdtype)

    def create(self) -> None:
        """Create the Zones, and wait until they serve the platform's record."""
        cluster, public = self.cluster, self.public
        backend = cluster.backends.get(public.provider)
        if backend is not None:
            backend.prepare_zone(self.domain)
        if public.is_signed:
            cluster.primary.add_zone("test")
            cluster.primary.set_records("test", self.domain, "NS", TTL, f"{public.name_server}.{self.domain}.")
        cluster.apply(public.zone_class(), self.public_zone())
        cluster.apply(public.record_set(Change(PLATFORM, ANCHOR, ANCHOR_ADDRESS)))
        if self.internal is not None:
            sources = {"select": [{"ingressClasses": ["internal"]}]}
            cluster.apply(
                self.internal.zone_class(), self.internal.zone(include={"name": public.name}, sources=sources)
            )
        for view in self.views:
            view.wait_for(ANCHOR, ANCHOR_ADDRESS)
            wait_until_programmed(cluster, view.zone())
        if backend is not None:
            backend.set_addresses(self.domain, f"{FOREIGN}.{self.domain}", FOREIGN_ADDRESS)

    def public_zone(self) -> Object:
        limit = {} if self.max_record_sets is None else {"maxRecordSets": self.max_record_sets}
        grants = [
            {
                "namespaces": {"selector": {"matchLabels": {"kubernetes.io/metadata.name": tenant}}},
                "records": [{"name": {"pattern": GRANTED_NAMES}, "types": ["A", "AAAA", "NS"]}],
                **limit,
            }
            for tenant in self.granted
        ]
        return self.public.zone(allowedRecordSets=grants, **({"evictions": self.evictions} if self.evictions else {}))

    def revoke(self, tenant: str) -> None:
        self.granted.remove(tenant)
        self._apply_policy()

    def limit(self, max_record_sets: int) -> None:
        self.max_record_sets = max_record_sets
        self._apply_policy()

    def evict(self, tenant: str, label: str) -> None:
        self.evictions.append({"namespace": tenant, "name": label})
        self._apply_policy()

    def _apply_policy(self) -> None:
        self.cluster.apply(self.public_zone())
        self.cluster.world.sleep(1.0)  # A policy applies from when the controllers have seen it.


def wait_until_programmed(cluster: Cluster, manifest: Object) -> None:
    def check() -> bool:
        found = cluster.get(manifest)
        return found is not None and is_programmed(found)

    def describe() -> str:
        conditions = (cluster.get(manifest) or {}).get("status", {}).get("conditions")
        return f"{manifest['kind']} {manifest['metadata']['name']} to be Programmed: {conditions}"

    cluster.world.poll_until(check, describe)
