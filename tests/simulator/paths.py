"""The ways in which a record can reach DNS. All have one interface, so that each promise is written once."""

import asyncio
from abc import ABC, abstractmethod
from base64 import b64encode
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from ipaddress import ip_address
from typing import Final

import aiohttp
import dns.exception
import dns.tsig

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS
from controllers.api.update_key import DYNDNS_PATH
from controllers.apps.source.dns_endpoint import DNS_ENDPOINTS
from controllers.apps.source.gateway_plan import GATEWAYS, HTTP_ROUTES, PROTOCOLS, ROUTE_SOURCES, TCP_ROUTES, UDP_ROUTES
from controllers.apps.source.ingress import INGRESSES
from controllers.apps.source.istio import ISTIO_GATEWAYS, VIRTUAL_SERVICES
from controllers.apps.source.traefik import INGRESS_ROUTES
from dns_api.standalone.tokens import Binding, Role, Token
from lib.base.timestamp import format_now
from lib.kube.client import Client
from lib.kube.errors import KubeError, NotFound
from lib.kube.objects import ObjectKey, ResourceRef
from server.credential import digest_entry
from tests.product.harness import condition
from tests.product.update.client import Updater
from tests.server.client import DnsClient
from tests.simulator.backends import BACKENDS
from tests.simulator.cluster import ADDRESSES, DNS_PORT, DYNDNS_PORT, GATEWAY, PRIMARY_PORT, Features, Object
from tests.simulator.site import (
    ANCHOR,
    ANCHOR_ADDRESS,
    HOSTED,
    PLATFORM,
    POINTER_GRANT,
    SHOP,
    TTL,
    Change,
    Site,
    View,
    manifest,
    wait_until_programmed,
)
from tests.support.gateway_move import with_listener_set

type Attempt = Callable[[], bool]
"""Makes a change, and returns whether it was acknowledged."""

HOSTNAMES: Final = "endpoint.dns.appthrust.io/hostnames"
TARGET: Final = "external-dns.alpha.kubernetes.io/target"


class Path(ABC):
    """A writer, a provider, and the view in which the result appears.

    Attributes:
        edits_whole_zone: Whether a change also resets what others have changed in the meantime.
    """

    provider = HOSTED
    features = Features()
    needs_internal_view = False
    edits_whole_zone = False

    def __init__(self, name: str) -> None:
        self.name = name

    def set_up(self, site: Site) -> None:
        """Create what the path needs in addition to the site."""
        return

    def view(self, site: Site) -> View:
        return site.public

    def prepare(self, site: Site, change: Change) -> Attempt:
        """Do whatever must happen while the change is still allowed, without a lasting effect."""
        return partial(self.publish, site, change)

    @abstractmethod
    def publish(self, site: Site, change: Change) -> bool:
        """Ask for the change without waiting for it to be served, and return whether it was acknowledged."""

    @abstractmethod
    def remove(self, site: Site, change: Change) -> bool:
        """Ask for the removal of the change's record set, and return whether that was acknowledged."""

    def objects(self, site: Site, change: Change) -> list[Object]:
        """Return the objects that the author writes. A hostile author also controls their metadata."""
        return []


class ManifestPath(Path):
    """A path whose author applies objects. Their `status` stands for what other controllers would write."""

    def publish(self, site: Site, change: Change) -> bool:
        if not _is_acknowledged(partial(self._apply, site, change)):
            return False
        # Editing an object does not stop its deletion.
        stored = map(site.cluster.get, self.objects(site, change))
        return all(each is not None and "deletionTimestamp" not in each["metadata"] for each in stored)

    def _apply(self, site: Site, change: Change) -> None:
        for each in self.objects(site, change):
            site.cluster.apply({name: value for name, value in each.items() if name != "status"})
            if "status" in each:
                site.cluster.apply(
                    {name: value for name, value in each.items() if name != "spec"}, subresource="status"
                )

    def remove(self, site: Site, change: Change) -> bool:
        return _is_acknowledged(partial(site.cluster.delete, *self.objects(site, change)))


def _is_acknowledged(request: Callable[[], None]) -> bool:
    try:
        request()
    except KubeError:
        return False
    return True


class RecordSetPath(ManifestPath):
    def __init__(self, name: str, provider: str = HOSTED) -> None:
        super().__init__(name)
        self.provider = provider
        self.features = Features(providers=() if provider == HOSTED else (provider,))

    def objects(self, site: Site, change: Change) -> list[Object]:
        return [site.public.record_set(change)]


class TokenPath(RecordSetPath):
    """A RecordSet that is written with a named token for the author's part of the zone."""

    def _apply(self, site: Site, change: Change) -> None:
        self._send(site, change, lambda client, obj: client.apply(RECORD_SETS, obj, manager="test", force=True))

    def remove(self, site: Site, change: Change) -> bool:
        async def delete(client: Client, obj: Object) -> None:
            with suppress(NotFound):
                await client.delete(RECORD_SETS, **ObjectKey.parse(obj)._asdict())

        return _is_acknowledged(partial(self._send, site, change, delete))

    def _send(self, site: Site, change: Change, request: Callable[[Client, Object], Awaitable[object]]) -> None:
        name = f"{site.public.name}-{change.author}".replace(".", "-")
        text, binding = (
            f"dns-api.{name}.secret",
            Binding(Role.EDIT, change.author, ObjectKey(site.public.namespace, site.public.name)),
        )
        site.cluster.apply(Token(name, binding, digest_entry(text)).to_secret())

        async def send() -> None:
            async with site.cluster.client.for_user(token=text) as client:
                await request(client, site.public.record_set(change))

        site.cluster.user.run(send())


class IncludedPath(RecordSetPath):
    """A RecordSet of the public Zone, as the internal view serves it."""

    needs_internal_view = True

    def view(self, site: Site) -> View:
        assert site.internal is not None
        return site.internal


@dataclass(frozen=True, slots=True)
class ReverseView(View):
    """A forward Zone as reverse lookups show it: a name has those of `addresses` whose PTR record points to it."""

    addresses: Sequence[str] = ()

    def answer_of(self, server: str, name: str, rdtype: str) -> frozenset[str]:
        if rdtype not in ("A", "AAAA"):
            return View.answer_of(self, server, name, rdtype)
        family = (each for each in map(ip_address, self.addresses) if (each.version == 4) == (rdtype == "A"))
        return frozenset(
            str(each) for each in family if f"{name}." in View.answer_of(self, server, each.reverse_pointer, "PTR")
        )


class ReversePath(RecordSetPath):
    """A RecordSet of the public Zone, as its automatic PTR records show it."""

    def set_up(self, site: Site) -> None:
        for domain in ("in-addr.arpa", "ip6.arpa"):
            view = replace(site.public, name=domain, domain=domain)
            site.cluster.apply(
                view.zone(zoneClassRef={"name": site.public.name}, reverse={}, allowedRecordSets=[POINTER_GRANT])
            )
        self.view(site).wait_for(ANCHOR, ANCHOR_ADDRESS)

    def view(self, site: Site) -> View:
        return ReverseView(site.cluster, site.public.name, site.domain, addresses=site.addresses)


# Sources


class SourcePath(ManifestPath):
    """A source of endpoints. `build` gets the metadata, the hostname and the address."""

    def __init__(self, name: str, build: Callable[[Object, str, Change], Iterator[Object]], *also_enabled: str) -> None:
        super().__init__(name)
        self._build = build
        self.features = Features(sources=frozenset({"service", name, *also_enabled}) - {"endpointrecordset"})

    def objects(self, site: Site, change: Change) -> list[Object]:
        metadata = {"namespace": change.author, "name": f"{site.public.name}-{change.object_name}"}
        return list(self._build(metadata, f"{change.label}.{site.domain}", change))


class OnePodPath(SourcePath):
    """An Ingress in the smallest installation, which has neither webhooks nor conversion APIs."""

    provider = "route53"

    def __init__(self, name: str) -> None:
        super().__init__(name, _ingress)
        self.features = Features(
            (self.provider,), frozenset({"service", "ingress"}), conversion_apis=False, admission=False
        )


def _object(ref: ResourceRef, metadata: Object, spec: Object, **more: object) -> Object:
    return {"apiVersion": ref.api_version, "kind": ref.kind, "metadata": metadata, "spec": spec, **more}


def _service(metadata: Object, hostname: str, spec: Object, **annotations: str) -> Object:
    annotated = {**metadata, "annotations": {HOSTNAMES: hostname, **annotations}}
    return {"apiVersion": "v1", "kind": "Service", "metadata": annotated, "spec": {"ports": [{"port": 80}], **spec}}


def _load_balancer(change: Change) -> Object:
    return {"loadBalancer": {"ingress": [{"ip": change.value}]}}


def _load_balancer_service(metadata: Object, hostname: str, change: Change) -> Iterator[Object]:
    yield _service(metadata, hostname, {"type": "LoadBalancer"}) | {"status": _load_balancer(change)}


def _external_name_service(metadata: Object, hostname: str, change: Change) -> Iterator[Object]:
    spec = {"type": "ExternalName", "externalName": "example.net", "externalIPs": [change.value]}
    yield _service(metadata, hostname, spec)


def _cluster_ip_service(metadata: Object, hostname: str, change: Change) -> Iterator[Object]:
    yield _service(metadata, hostname, {"type": "ClusterIP", "clusterIP": change.value})


def _node_port_service(metadata: Object, hostname: str, change: Change) -> Iterator[Object]:
    # The embedded API has no Nodes.
    yield _service(metadata, hostname, {"type": "NodePort"}, **{TARGET: change.value})


def _headless_service(metadata: Object, hostname: str, change: Change) -> Iterator[Object]:
    yield _service(metadata, hostname, {"type": "ClusterIP", "clusterIP": "None"})
    yield {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {**metadata, "labels": {"kubernetes.io/service-name": metadata["name"]}},
        "addressType": "IPv4" if change.type == "A" else "IPv6",
        "endpoints": [{"addresses": [change.value], "conditions": {"ready": True}}],
    }


def _ingress(metadata: Object, hostname: str, change: Change) -> Iterator[Object]:
    yield _object(INGRESSES, metadata, {"rules": [{"host": hostname}]}, status=_load_balancer(change))


def _internal_ingress(metadata: Object, hostname: str, change: Change) -> Iterator[Object]:
    (ingress,) = _ingress(metadata, hostname, change)
    ingress["spec"]["ingressClassName"] = "internal"
    yield ingress


def _route(ref: ResourceRef, metadata: Object, hostname: str, change: Change) -> Iterator[Object]:
    listener = {"name": "any", "port": 443, "protocol": PROTOCOLS[ref][0]}
    addresses = {"addresses": [{"type": "IPAddress", "value": change.value}]}
    yield _object(GATEWAYS, metadata, {"gatewayClassName": "any", "listeners": [listener]}, status=addresses)
    parent = {"name": metadata["name"]}
    accepted = {"type": "Accepted", "status": "True", "observedGeneration": 1, "lastTransitionTime": format_now()}
    status = {"parents": [{"parentRef": parent, "controllerName": "test/test", "conditions": [accepted]}]}
    if ref in (TCP_ROUTES, UDP_ROUTES):
        yield _object(ref, {**metadata, "annotations": {HOSTNAMES: hostname}}, {"parentRefs": [parent]}, status=status)
    else:
        yield _object(ref, metadata, {"hostnames": [hostname], "parentRefs": [parent]}, status=status)


def _listener_set_route(metadata: Object, hostname: str, change: Change) -> Iterator[Object]:
    yield from with_listener_set(*_route(HTTP_ROUTES, metadata, hostname, change))


def _dns_endpoint(metadata: Object, hostname: str, change: Change) -> Iterator[Object]:
    endpoint = {"dnsName": hostname, "recordType": change.type, "targets": [change.value]}
    yield _object(DNS_ENDPOINTS, metadata, {"endpoints": [endpoint]})


def _ingress_route(metadata: Object, hostname: str, change: Change) -> Iterator[Object]:
    annotated = {**metadata, "annotations": {TARGET: change.value}}
    yield _object(INGRESS_ROUTES[0], annotated, {"routes": [{"match": f"Host(`{hostname}`)"}]})


def _istio_gateway(metadata: Object, hostname: str, change: Change) -> Iterator[Object]:
    annotated = {**metadata, "annotations": {TARGET: change.value}}
    yield _object(ISTIO_GATEWAYS, annotated, {"servers": [{"hosts": [hostname]}]})


def _virtual_service(metadata: Object, hostname: str, change: Change) -> Iterator[Object]:
    yield from _istio_gateway(metadata, "*", change)
    yield _object(VIRTUAL_SERVICES, metadata, {"hosts": [hostname], "gateways": [metadata["name"]]})


def _endpoint_record_set(metadata: Object, hostname: str, change: Change) -> Iterator[Object]:
    spec = {"hostnames": [hostname], "targets": [{"type": "IPAddress", "value": change.value}]}
    yield _object(ENDPOINT_RECORD_SETS, metadata, spec)


# The update gateway


class UpdatePath(Path):
    """A dynamic update (RFC 2136) that is sent to a public name server."""

    features = Features(gateway=True)
    SECRET: Final = b"0123456789abcdef0123456789abcdef"
    PASSWORD: Final = "the-password-of-a-router"
    API_PASSWORD: Final = "the-password-of-a-script"

    def objects(self, site: Site, change: Change) -> list[Object]:
        name = site.public.name
        entries = {"secret": b64encode(self.SECRET), "password": self.PASSWORD.encode()}
        entries["api-password"] = self.API_PASSWORD.encode()
        data = {key: b64encode(value).decode() for key, value in entries.items()}
        scope = {"names": ["*"], "types": ["A", "AAAA"], "dyndns": {}, "powerdns": {}}
        spec = {
            "zoneRef": {"namespace": site.public.namespace, "name": site.public.name},
            "secretRef": {"name": name},
            **scope,
        }
        key = manifest("UpdateKey", change.author, name, spec)
        return [{"apiVersion": "v1", "kind": "Secret", "metadata": key["metadata"], "data": data}, key]

    def publish(self, site: Site, change: Change) -> bool:
        replacement = f"add {change.label} {TTL} {change.type} {change.value}"
        return self._send(site, change, f"delete {change.label} {change.type}", replacement)

    def remove(self, site: Site, change: Change) -> bool:
        return self._send(site, change, f"delete {change.label} {change.type}")

    def _send(self, site: Site, change: Change, *lines: str) -> bool:
        servers = list(site.cluster.ready_servers(site.public.group))
        if not servers or not self._create_key(site, change):
            return False
        key = dns.tsig.Key(f"{site.public.name}.{change.author}", self.SECRET)
        update = Updater(DNS_PORT, site.domain, key).build(*lines)
        try:
            return DnsClient(ADDRESSES[servers[0]], DNS_PORT).send(update, tcp=True).rcode().name == "NOERROR"
        except OSError, EOFError, dns.exception.DNSException:
            return False

    def _create_key(self, site: Site, change: Change) -> bool:
        cluster, (secret, key) = site.cluster, self.objects(site, change)

        def is_evaluated() -> bool:
            found = cluster.get(key)
            return found is not None and condition(found, "Accepted") is not None

        if is_evaluated():
            return True
        with suppress(KubeError, AssertionError):
            cluster.apply(secret, key)
            cluster.world.poll_until(is_evaluated, "the gateway to read the key", 20.0)
            cluster.world.sleep(1.0)  # An update must be signed later than the second in which its key was created.
        return is_evaluated()


class DyndnsPath(UpdatePath):
    """An address update from a router. The protocol cannot delete, so `remove` sends a dynamic update."""

    def publish(self, site: Site, change: Change) -> bool:
        return self._create_key(site, change) and site.cluster.user.run(self._request(site, change))

    async def _request(self, site: Site, change: Change) -> bool:
        url = f"http://{ADDRESSES[GATEWAY]}:{DYNDNS_PORT}{DYNDNS_PATH}"
        query = {"hostname": f"{change.label}.{site.domain}", "myip": change.value}
        credentials = b64encode(f"{site.public.name}.{change.author}:{self.PASSWORD}".encode()).decode()
        headers = {"Authorization": f"Basic {credentials}"}
        try:
            async with asyncio.timeout(60), aiohttp.request("GET", url, params=query, headers=headers) as response:
                return (await response.text()).startswith(("good", "nochg"))
        except OSError, aiohttp.ClientError:
            return False


class PowerDnsPath(UpdatePath):
    """A PATCH to the PowerDNS API."""

    def publish(self, site: Site, change: Change) -> bool:
        return self._patch(site, change, {"changetype": "REPLACE", "ttl": TTL, "records": [{"content": change.value}]})

    def remove(self, site: Site, change: Change) -> bool:
        return self._patch(site, change, {"changetype": "DELETE"})

    def _patch(self, site: Site, change: Change, fields: Object) -> bool:
        rrset = {"name": f"{change.label}.{site.domain}.", "type": change.type, **fields}
        request = partial(self.request, site, change.author, GATEWAY, "PATCH", {"rrsets": [rrset]})
        return self._create_key(site, change) and site.cluster.user.run(request())[0] == 204

    @classmethod
    async def request(cls, site: Site, author: str, gateway: str, method: str, body: Object | None) -> tuple[int, str]:
        """Return the status and body of a request for the zone, or the status 0 if there is no response."""
        url = f"http://{ADDRESSES[gateway]}:{DYNDNS_PORT}/api/v1/servers/localhost/zones/{site.domain}."
        headers = {"X-API-Key": f"{site.public.name}.{author}:{cls.API_PASSWORD}"}
        try:
            async with asyncio.timeout(60), aiohttp.request(method, url, json=body, headers=headers) as response:
                return response.status, await response.text()
        except OSError, aiohttp.ClientError:
            return 0, ""


# Commands


class ImportPath(Path):
    """`dns-api zone import --apply` of a file with one record."""

    def publish(self, site: Site, change: Change) -> bool:
        public, file = site.public, site.cluster.folder / "import.zone"
        file.write_text(
            f"$ORIGIN {site.domain}.\n$TTL {TTL}\n@ SOA {public.name_server} admin 1 3600 600 86400 60\n"
            f"@ NS {public.name_server}\n{change.label} {change.type} {change.value}\n"
        )
        zone = ["--name", public.name, "--zone-class", f"{PLATFORM}/{public.name}"]
        return _run(site, "zone", "import", str(file), "--apply", *zone, "--timeout", "20s", "-n", change.author)

    def remove(self, site: Site, change: Change) -> bool:
        name = f"{change.label}.{site.domain}"
        return _run(site, "record", "delete", name, change.type, "--zone", site.public.name, "-n", change.author)


def _run(site: Site, *arguments: str) -> bool:
    return site.cluster.cli.run(*arguments).code == 0


class RollbackPath(RecordSetPath):
    """`dns-api zone rollback` to a time at which a RecordSet had the value."""

    edits_whole_zone = True

    def objects(self, site: Site, change: Change) -> list[Object]:
        """A rollback chooses another name if the deleted RecordSet is still terminating."""
        record_set = site.public.record_set(change)
        wanted = record_set["metadata"]
        for metadata in (each["metadata"] for each in site.cluster.list(RECORD_SETS)):
            is_renamed = metadata["namespace"] == change.author and metadata["name"].startswith(f"{wanted['name']}-")
            if is_renamed and "deletionTimestamp" not in metadata:
                return [record_set | {"metadata": wanted | {"name": metadata["name"]}}]
        return [record_set]

    def prepare(self, site: Site, change: Change) -> Attempt:
        cluster, (record_set,) = site.cluster, self.objects(site, change)
        previous = cluster.get(record_set)
        is_staged = super().publish(site, change)
        cluster.world.sleep(5.0)  # The history collects changes for a while, and has times in seconds.
        checkpoint = format_now()
        is_in_history = is_staged and self._is_in_history(site, change)
        cluster.world.sleep(2.0)
        is_reverted = _revert(site, record_set, previous)
        zone = [site.public.name, "-n", PLATFORM]
        command = partial(_run, site, "zone", "rollback", *zone, "--to", checkpoint, "--yes", "--timeout", "20s")
        return lambda: command() and is_in_history and is_reverted

    def publish(self, site: Site, change: Change) -> bool:
        return self.prepare(site, change)()

    def _is_in_history(self, site: Site, change: Change) -> bool:
        """Return whether the manager has recorded a change. A fault can keep it from doing so in time."""
        history = site.cluster.cli.run("zone", "history", site.public.name, "-n", PLATFORM).stdout
        return change.value in history.split()


class RestorePath(RecordSetPath):
    """`dns-api restore` of a backup in which a RecordSet has the value."""

    edits_whole_zone = True

    def publish(self, site: Site, change: Change) -> bool:
        cluster, record_set = site.cluster, site.public.record_set(change)
        file, previous = cluster.folder / "backup.json", cluster.get(record_set)
        file.unlink(missing_ok=True)
        is_staged = super().publish(site, change) and _run(site, "backup", str(file))
        is_reverted = _revert(site, record_set, previous)
        restore = partial(_run, site, "restore", str(file), "--zone", f"{PLATFORM}/{site.public.name}")
        return is_staged and is_reverted and restore()


def _revert(site: Site, record_set: Object, previous: Object | None) -> bool:
    if previous is None:
        is_reverted = _is_acknowledged(partial(site.cluster.delete, record_set))
    else:
        is_reverted = _is_acknowledged(partial(site.cluster.apply, record_set | {"spec": previous["spec"]}))
    site.cluster.world.sleep(5.0)
    return is_reverted


# Secondary zones


class SecondaryPath(Path):
    """An edit on the shop's own primary, for its secondary Zone below the site's domain."""

    ZONE_TEXT: Final = "$TTL 60\n@ SOA ns.example.net. admin.example.net. 1 10 10 8640000 60\n@ NS ns.example.net.\n"

    def view(self, site: Site) -> View:
        return View(site.cluster, f"{site.public.name}-child", f"child.{site.domain}", namespace=SHOP)

    def zone(self, view: View) -> Object:
        return view.zone(secondary={"primaries": [f"127.0.0.1:{PRIMARY_PORT}"]})

    def set_up(self, site: Site) -> None:
        view = self.view(site)
        site.cluster.primary.add_zone(view.domain, self.ZONE_TEXT)
        site.cluster.apply(view.zone_class(), self.zone(view))
        wait_until_programmed(site.cluster, view.zone())

    def publish(self, site: Site, change: Change) -> bool:
        self._edit(site, change, change.value)
        return True

    def remove(self, site: Site, change: Change) -> bool:
        self._edit(site, change)
        return True

    def _edit(self, site: Site, change: Change, *values: str) -> None:
        domain = self.view(site).domain
        site.cluster.primary.set_records(domain, f"{change.label}.{domain}", change.type, TTL, *values)


# Delegations


class DelegationPath(ManifestPath):
    """A hosted child Zone that is its own name server, so that its parent gets the address as glue.

    The parent is on another server, because ours would answer from the child whether or not it is delegated.
    """

    provider = "rfc2136"
    features = Features(providers=(provider,))

    def objects(self, site: Site, change: Change) -> list[Object]:
        name = f"{site.public.name}-{change.label.replace('.', '-')}"
        child = View(site.cluster, name, f"{change.label}.{site.domain}", namespace=change.author)
        server = {"name": change.value} if change.type == "NS" else {"name": child.domain, "addresses": [change.value]}
        zone_class = child.zone_class()
        zone_class["metadata"]["namespace"] = change.author
        zone_class["spec"]["parameters"]["nameServers"] = [server]
        return [zone_class, child.zone(zoneClassRef={"name": name}, delegation={"ttl": TTL})]


RECORD_SET: Final = RecordSetPath("recordset")
"""The hosted provider's path."""
SOURCES: Final = (
    SourcePath("service", _load_balancer_service),
    SourcePath("externalname", _external_name_service),
    SourcePath("clusterip", _cluster_ip_service),
    SourcePath("nodeport", _node_port_service),
    SourcePath("headless", _headless_service),
    SourcePath("ingress", _ingress),
    *(SourcePath(name, partial(_route, ref)) for ref, name in ROUTE_SOURCES.items()),
    SourcePath("listenerset", _listener_set_route, "gateway"),
    SourcePath("dnsendpoint", _dns_endpoint),
    SourcePath("traefik", _ingress_route),
    SourcePath("istiogateway", _istio_gateway),
    SourcePath("istiovirtualservice", _virtual_service),
    SourcePath("endpointrecordset", _endpoint_record_set),
)
INTERNAL_INGRESS: Final = SourcePath("ingress", _internal_ingress)
"""An Ingress of the class that internal views select."""
PATHS: Final[dict[str, Path]] = {
    each.name: each
    for each in (
        RECORD_SET,
        *SOURCES,
        OnePodPath("one-pod"),
        UpdatePath("update"),
        DyndnsPath("dyndns"),
        PowerDnsPath("powerdns"),
        ImportPath("import"),
        RollbackPath("rollback"),
        RestorePath("restore"),
        TokenPath("token"),
        IncludedPath("included"),
        ReversePath("reverse"),
        SecondaryPath("secondary"),
        DelegationPath("delegation"),
        *(RecordSetPath(name, name) for name in BACKENDS),
    )
}
