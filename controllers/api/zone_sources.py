"""The part of a Zone's spec that selects the Services, Ingresses and routes whose hostnames it publishes."""

from __future__ import annotations

from enum import StrEnum
from functools import cached_property
from ipaddress import IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from typing import Annotated, Final

from pydantic import Field

from controllers.api.meta import LabelSelector, NamespacedRef
from zonemodel.model import Model

MAX_SELECTORS: Final = 8
MAX_LIST_ITEMS: Final = 64
PRIVATE: Final = "private"
"""The entry of `excludeNetworks` that stands for PRIVATE_NETWORKS."""
PRIVATE_NETWORKS: Final = tuple(
    ip_network(each)
    for each in (
        *("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7"),  # RFC 1918 and RFC 4193
        "100.64.0.0/10",  # Carrier-grade NAT and overlay networks (RFC 6598)
        *("169.254.0.0/16", "fe80::/10"),  # Link-local
        *("0.0.0.0/8", "127.0.0.0/8", "::/127"),  # Unspecified and loopback
    )
)
_ATOMIC: Final = {"x-kubernetes-list-type": "atomic"}

Network = IPv4Network | IPv6Network


class SourceKind(StrEnum):
    """The kinds of objects that request hostnames."""

    SERVICE = "Service"
    INGRESS = "Ingress"
    HTTP_ROUTE = "HTTPRoute"
    GRPC_ROUTE = "GRPCRoute"
    TLS_ROUTE = "TLSRoute"
    TCP_ROUTE = "TCPRoute"
    UDP_ROUTE = "UDPRoute"
    DNS_ENDPOINT = "DNSEndpoint"
    INGRESS_ROUTE = "IngressRoute"
    INGRESS_ROUTE_TCP = "IngressRouteTCP"
    INGRESS_ROUTE_UDP = "IngressRouteUDP"
    ISTIO_GATEWAY = "IstioGateway"
    VIRTUAL_SERVICE = "VirtualService"
    ENDPOINT_RECORD_SET = "EndpointRecordSet"


ROUTE_KINDS: Final = (
    SourceKind.HTTP_ROUTE,
    SourceKind.GRPC_ROUTE,
    SourceKind.TLS_ROUTE,
    SourceKind.TCP_ROUTE,
    SourceKind.UDP_ROUTE,
)


class ParentKind(StrEnum):
    """The kinds of objects that a route can be attached to."""

    GATEWAY = "Gateway"
    LISTENER_SET = "ListenerSet"


class SourceSelector(Model):
    """A selector for sources. A source must match every field that is set, so an empty selector matches all."""

    kinds: Annotated[
        tuple[SourceKind, ...] | None, Field(description="Kinds of objects to match.", json_schema_extra=_ATOMIC)
    ] = None
    parent_kinds: Annotated[
        tuple[ParentKind, ...] | None,
        Field(
            description="Matches the routes that are attached directly to a Gateway, or through a ListenerSet.",
            json_schema_extra=_ATOMIC,
        ),
    ] = None
    ingress_classes: Annotated[
        tuple[str, ...] | None, Field(description="Matches the Ingresses of these classes.", json_schema_extra=_ATOMIC)
    ] = None
    gateways: Annotated[
        tuple[NamespacedRef, ...] | None,
        Field(description="Matches the routes that are attached to these Gateways.", json_schema_extra=_ATOMIC),
    ] = None
    labels: Annotated[
        LabelSelector | None, Field(description="Matches the labels of the Service, Ingress, route or other object.")
    ] = None


class ZoneSources(Model):
    """The sources that a Zone publishes, and the addresses that it leaves out."""

    select: Annotated[
        tuple[SourceSelector, ...] | None,
        Field(
            description="The Zone publishes the sources that match one of these selectors. Without select and "
            "fallback, it publishes those that no other Zone of its domain selects.",
            json_schema_extra=_ATOMIC,
        ),
    ] = None
    fallback: Annotated[
        tuple[SourceSelector, ...] | None,
        Field(
            description="Further sources, which are published only for hostnames that no selected source has.",
            json_schema_extra=_ATOMIC,
        ),
    ] = None
    exclude_networks: Annotated[
        tuple[str, ...] | None,
        Field(
            description="Networks such as 10.0.0.0/8 whose addresses sources cannot publish. The entry `private` "
            "stands for all private, shared, link-local and loopback networks.",
            json_schema_extra=_ATOMIC,
        ),
    ] = None

    @property
    def has_selectors(self) -> bool:
        return bool(self.select or self.fallback)

    def excludes(self, address: str) -> bool:
        """Return whether an IP address is in an excluded network. Raises ValueError if a network is invalid."""
        return is_in_networks(address, self._networks)

    @cached_property
    def _networks(self) -> tuple[Network, ...]:
        return tuple(network for text in self.exclude_networks or () for network in parse_networks(text))


ALL_SOURCES: Final = ZoneSources()


def parse_networks(text: str) -> tuple[Network, ...]:
    """Parse an entry of `excludeNetworks`. Raises ValueError."""
    return PRIVATE_NETWORKS if text == PRIVATE else (ip_network(text),)


def is_in_networks(address: str, networks: tuple[Network, ...]) -> bool:
    """Return whether one of the networks contains an IP address, or the IPv4 address that it maps."""
    if not networks:
        return False
    parsed = ip_address(address)
    mapped = parsed.ipv4_mapped if isinstance(parsed, IPv6Address) else None
    return any(each in network for each in (parsed, mapped) if each is not None for network in networks)
