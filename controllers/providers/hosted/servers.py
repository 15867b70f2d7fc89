"""Discovery of live name servers, which are the ready endpoints of the server Service."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from controllers.probe.address import Address
from controllers.probe.round import Server
from lib.kube.objects import ObjectMeta

SERVICE_LABEL: Final = "kubernetes.io/service-name"


@dataclass(frozen=True, slots=True)
class ServerSlice:
    """The servers of one EndpointSlice."""

    meta: ObjectMeta
    servers: tuple[str, ...]
    endpoints: tuple[tuple[str, Address], ...] = ()
    """Pairs of server name and UDP address."""
    unready: tuple[str, ...] = ()
    """The servers that are neither ready nor terminating."""


def parse_server_slice(obj: Mapping[str, Any]) -> ServerSlice:
    """Parse a discovery.k8s.io/v1 EndpointSlice."""
    ready = list(_ready_endpoints(obj.get("endpoints") or ()))
    port = _dns_port(obj.get("ports") or ())
    sockets = [(name, Address(host, port)) for name, hosts in ready for host in hosts] if port is not None else []
    unready = tuple(_server_name(each) for each in obj.get("endpoints") or () if _is_unready(each))
    return ServerSlice(ObjectMeta.parse(obj), tuple(name for name, _ in ready), tuple(sockets), unready)


def live_servers(slices: Iterable[ServerSlice]) -> tuple[str, ...]:
    """Return the sorted names of live servers. Dual-stack servers appear in two slices but are listed once."""
    return tuple(sorted({name for each in slices for name in each.servers}))


def unready_servers(slices: Sequence[ServerSlice]) -> tuple[str, ...]:
    """Return the sorted names of unready servers. Clients may still reach them, by NS records or a host port."""
    return tuple(sorted({name for each in slices for name in each.unready}.difference(live_servers(slices))))


def live_endpoints(slices: Iterable[ServerSlice]) -> tuple[Server, ...]:
    """Return the live servers, sorted by name. A server whose DNS port is unknown has no addresses."""
    slices = list(slices)
    by_name: dict[str, set[Address]] = {name: set() for name in live_servers(slices)}
    for each in slices:
        for name, address in each.endpoints:
            by_name[name].add(address)
    return tuple(Server(name, tuple(sorted(addresses))) for name, addresses in sorted(by_name.items()))


def _dns_port(ports: Iterable[Mapping[str, Any]]) -> int | None:
    """Return the UDP port for DNS, or None if it is missing or ambiguous."""
    udp = [each for each in ports if each.get("protocol") == "UDP" and isinstance(each.get("port"), int)]
    named = [each for each in udp if str(each.get("name") or "").startswith("dns")]
    candidates = named if len(udp) > 1 else udp
    return int(candidates[0]["port"]) if len(candidates) == 1 else None


def _ready_endpoints(endpoints: Iterable[Mapping[str, Any]]) -> Iterator[tuple[str, tuple[str, ...]]]:
    for endpoint in endpoints:
        # The EndpointSlice API defines a missing `ready` condition as true.
        if (endpoint.get("conditions") or {}).get("ready") is False:
            continue
        yield _server_name(endpoint), tuple(str(each) for each in endpoint.get("addresses") or ())


def _is_unready(endpoint: Mapping[str, Any]) -> bool:
    conditions = endpoint.get("conditions") or {}
    return conditions.get("ready") is False and not conditions.get("terminating")


def _server_name(endpoint: Mapping[str, Any]) -> str:
    target = endpoint.get("targetRef") or {}
    # An unnamed server cannot be matched to a status report, but its address identifies it in messages.
    return str(target.get("name") or endpoint.get("hostname") or endpoint["addresses"][0])
