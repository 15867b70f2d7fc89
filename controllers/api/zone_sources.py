"""The part of a Zone's spec that selects the Services, Ingresses and routes whose hostnames it publishes."""

import hashlib
from collections.abc import Mapping
from contextlib import suppress
from enum import StrEnum
from functools import cached_property, lru_cache
from ipaddress import ip_network
from typing import TYPE_CHECKING, Annotated, Final

from pydantic import Field, WithJsonSchema

from controllers.api.endpoint_group import ENDPOINT_GROUP, MANAGED_BY_LABEL
from controllers.api.meta import LabelSelector, NamespacedRef
from controllers.api.traits import Aliases, traits_of
from lib.base.model import Model, encode_canonical
from lib.base.private import PRIVATE_NETWORKS, Network, is_in_networks
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import MAX_TTL_S
from lib.zonemodel.records.model import ATOMIC_LIST

if TYPE_CHECKING:
    from controllers.api.pattern import Pattern

MAX_SELECTORS: Final = 16
MAX_LIST_ITEMS: Final = 64
DIGEST_CHARS: Final = 16
ANY: Final = "*"
"""The wildcard that matches every namespace or every name in a selector's `gateways`."""
PRIVATE: Final = "private"
"""The entry of `excludeNetworks` that stands for PRIVATE_NETWORKS."""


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
    NODE = "Node"
    ENDPOINT_RECORD_SET = "EndpointRecordSet"


ROUTE_KINDS: Final = (
    SourceKind.HTTP_ROUTE,
    SourceKind.GRPC_ROUTE,
    SourceKind.TLS_ROUTE,
    SourceKind.TCP_ROUTE,
    SourceKind.UDP_ROUTE,
)


def format_source(endpoint: ObjectKey, labels: Mapping[str, str], annotations: Mapping[str, str]) -> str:
    """Name the source of an EndpointRecordSet with this metadata, as in `Ingress shop/web`."""
    kind = labels.get(MANAGED_BY_LABEL, "").removeprefix("dns-api-")
    source = annotations.get(f"{kind}.{ENDPOINT_GROUP}/{kind}")
    title = next((each for each in SourceKind if each.lower() == kind), kind.capitalize())
    return f"{title} {source}" if source else f"EndpointRecordSet {endpoint}"


class ParentKind(StrEnum):
    """The kinds of objects that a route can be attached to."""

    GATEWAY = "Gateway"
    LISTENER_SET = "ListenerSet"


class ServiceType(StrEnum):
    """The type of a Service. A headless Service does not count as ClusterIP."""

    LOAD_BALANCER = "LoadBalancer"
    NODE_PORT = "NodePort"
    CLUSTER_IP = "ClusterIP"
    HEADLESS = "Headless"
    EXTERNAL_NAME = "ExternalName"


class AddressFamily(StrEnum):
    """An IP version."""

    IPV4 = "IPv4"
    IPV6 = "IPv6"


class SourceSelector(Model):
    """A selector for sources. A source must match every field that is set, so an empty selector matches all."""

    kinds: Annotated[tuple[SourceKind, ...] | None, Field(description="Kinds of objects to match."), ATOMIC_LIST] = None
    parent_kinds: Annotated[
        tuple[ParentKind, ...] | None,
        Field(description="Matches the routes that are attached directly to a Gateway, or through a ListenerSet."),
        ATOMIC_LIST,
    ] = None
    ingress_classes: Annotated[
        tuple[str, ...] | None,
        Field(description="Matches the Ingresses and Traefik routes of these classes."),
        ATOMIC_LIST,
    ] = None
    gateways: Annotated[
        tuple[NamespacedRef, ...] | None,
        Field(description="Matches the routes that are attached to these Gateways. A namespace or name can be *."),
        ATOMIC_LIST,
    ] = None
    labels: Annotated[
        LabelSelector | None, Field(description="Matches the labels of the Service, Ingress, route or other object.")
    ] = None
    annotations: Annotated[
        LabelSelector | None,
        Field(description="Matches the annotations of that object. Never matches an EndpointRecordSet that you wrote."),
    ] = None
    namespaces: Annotated[
        tuple[str, ...] | None, Field(description="Matches the objects in these namespaces."), ATOMIC_LIST
    ] = None
    gateway_labels: Annotated[
        LabelSelector | None, Field(description="Matches the routes that are attached to Gateways with these labels.")
    ] = None
    service_types: Annotated[
        tuple[ServiceType, ...] | None, Field(description="Matches the Services of these types."), ATOMIC_LIST
    ] = None


MATCH_ALL: Final = SourceSelector()


class HostnameFilter(Model):
    """RE2 patterns, each of which must match a whole hostname without its trailing dot."""

    include: Annotated[
        tuple[str, ...] | None, Field(description="Patterns of the hostnames to publish. Defaults to all."), ATOMIC_LIST
    ] = None
    exclude: Annotated[
        tuple[str, ...] | None,
        Field(description="Patterns of the hostnames to leave out, even if included."),
        ATOMIC_LIST,
    ] = None

    @cached_property
    def program_sizes(self) -> tuple[int, ...]:
        """The number of RE2 instructions in each valid pattern."""
        from controllers.api.pattern import PatternError

        sizes = []
        for text in (*(self.include or ()), *(self.exclude or ())):
            with suppress(PatternError):
                sizes.append(_compile(text).size)
        return tuple(sizes)


class SourceDefaults(Model):
    """A Zone's default settings for generated records. A source can override a setting with an annotation."""

    proxied: Annotated[
        bool | None,
        Field(description="Whether Cloudflare proxies hostnames, except those with private addresses or underscores."),
    ] = None
    targets: Annotated[
        tuple[str, ...] | None,
        Field(description="IP addresses, or one hostname, for sources without an address."),
        ATOMIC_LIST,
    ] = None
    override_addresses: Annotated[
        bool | None, Field(description="Whether targets also replaces discovered addresses, such as a load balancer's.")
    ] = None
    ttl: Annotated[
        int | None, Field(ge=1, le=MAX_TTL_S, description="Time to live in seconds. At Cloudflare, 1 means automatic.")
    ] = None
    address_families: Annotated[
        tuple[AddressFamily, ...] | None,
        Field(description="Families of the addresses and aliases to publish. Defaults to both."),
        ATOMIC_LIST,
    ] = None
    alias: Annotated[
        bool | None,
        Field(description="Whether to prefer an alias to a CNAME below the apex, on Route 53 and in hosted zones."),
    ] = None

    def allows_family_of(self, address: str) -> bool:
        family = AddressFamily.IPV6 if ":" in address else AddressFamily.IPV4
        return not self.address_families or family in self.address_families


NO_DEFAULTS: Final = SourceDefaults()


class ZoneSources(Model):
    """The sources that a Zone publishes, what it leaves out of them, and their default settings."""

    select: Annotated[
        tuple[SourceSelector, ...] | None,
        Field(
            description="The Zone publishes the sources that match one of these selectors. Without select and "
            "fallback, it publishes those that no other Zone of its domain selects."
        ),
        ATOMIC_LIST,
    ] = None
    fallback: Annotated[
        tuple[SourceSelector, ...] | None,
        Field(description="Further sources, which are published only for hostnames that no selected source has."),
        ATOMIC_LIST,
    ] = None
    exclude_networks: Annotated[
        tuple[str, ...] | None,
        Field(
            description="Networks such as 10.0.0.0/8 whose addresses are not published for sources or copied from "
            "an included Zone. The entry `private` stands for all private, shared, link-local and loopback networks. "
            "In a public Zone, the default is [private] for new names, and [] allows every address."
        ),
        ATOMIC_LIST,
    ] = None
    hostnames: Annotated[HostnameFilter | None, Field(description="The hostnames that sources can publish.")] = None
    ignore_ingress_tls: Annotated[
        bool | None,
        Field(alias="ignoreIngressTLS", description="Whether to leave out hosts that an Ingress has only in spec.tls."),
    ] = None
    ignore_target_annotations: Annotated[
        bool | None,
        Field(
            description="Whether to publish the address of a source's load balancer or Gateway even if a target "
            "annotation names another. Set this in a LAN view if the annotations lead to a tunnel or a router."
        ),
    ] = None
    cover_child_zones: Annotated[
        bool | None,
        Field(
            description="Whether to publish the hostnames of this namespace's child Zones of other ZoneClasses too, "
            "instead of delegating to them. Set this in a view that lacks the child zones of another view."
        ),
    ] = None
    defaults: Annotated[SourceDefaults | None, Field(description="Settings that annotations override.")] = None

    @property
    def selectors(self) -> tuple[SourceSelector, ...]:
        return (*(self.select or ()), *(self.fallback or ()))

    @property
    def has_selectors(self) -> bool:
        return bool(self.select or self.fallback)

    def excludes(self, address: str) -> bool:
        """Return whether an IP address is in an excluded network. Raises ValueError if a network is invalid."""
        return bool(self._networks) and is_in_networks(address, self._networks)

    @cached_property
    def selector_chars(self) -> int:
        """The length of all selectors as JSON, which determines the work of applying them to a source."""
        return sum(len(encode_canonical(each.dump())) for each in self.selectors)

    @cached_property
    def _networks(self) -> tuple[Network, ...]:
        return tuple(network for text in self.exclude_networks or () for network in parse_networks(text))


ALL_SOURCES: Final = ZoneSources()


class SourceSettings(Model):
    """All settings that decide what one Zone publishes for a source.

    Besides the Zone's own `spec.sources`, these are the selectors of the domain's other Zones, and the domains of child
    Zones in other views.
    """

    sources: Annotated[ZoneSources | None, Field(description="The Zone's spec.sources.")] = None
    selected_elsewhere: Annotated[
        tuple[SourceSelector, ...] | None,
        Field(description="The selectors of the domain's other Zones, if this one has none."),
        ATOMIC_LIST,
    ] = None
    child_zones: Annotated[
        tuple[str, ...] | None,
        Field(description="The domains below this Zone that have only Zones of other views."),
        ATOMIC_LIST,
    ] = None

    @cached_property
    def digest(self) -> str:
        """The hash by which the annotations of generated RecordSets refer to these settings.

        A new field of the settings must default to None. Otherwise, the digests that are already stored would no longer
        match.
        """
        return hashlib.sha256(encode_canonical(self.dump())).hexdigest()[:DIGEST_CHARS]

    @property
    def selecting(self) -> SourceSettings:
        """These settings without `child_zones`. RecordSets and the Zone's `status.sourceHistory` refer to this form.

        A child Zone can only take names away from the parent, and never selects a source for it. If the digest on
        RecordSets covered child Zones, every generated RecordSet of the parent would be rewritten whenever a tenant
        creates or deletes a child Zone in another view.
        """
        if self.child_zones is None:
            return self
        return SourceSettings(sources=self.sources, selected_elsewhere=self.selected_elsewhere)

    @property
    def selectors(self) -> tuple[SourceSelector, ...]:
        return (*(self.sources or ALL_SOURCES).selectors, *(self.selected_elsewhere or ()))


class SourceHistory(Model):
    """The current and earlier source settings of a Zone. See `controllers.api.source_history`."""

    settings: Annotated[
        # Only the manager writes these settings, so the CRD accepts any object here instead of repeating the large
        # schema of `spec.sources`.
        tuple[Annotated[SourceSettings, WithJsonSchema({"type": "object", "additionalProperties": True})], ...] | None,
        Field(description="The current settings, and earlier ones that were the last to select a published name."),
        ATOMIC_LIST,
    ] = None
    confirmed: Annotated[
        str | None,
        Field(description="Digest of the current settings, if the names that they leave out may be deleted."),
    ] = None
    covers_route_classes: Annotated[
        bool | None,
        Field(description="Whether the classes of Traefik routes counted when that deletion was confirmed."),
    ] = None
    confirmations: Annotated[
        int | None, Field(ge=0, description="Number of such confirmations so far. Each hash is valid only once.")
    ] = None


@lru_cache(maxsize=1024)
def _compile(text: str) -> Pattern:
    # Import RE2 only when needed. It is installed with the `manager` extra, and commands must read Zones without it.
    from controllers.api.pattern import Pattern

    return Pattern(text)


@lru_cache(maxsize=64)
def allows_hostname(patterns: HostnameFilter | None, hostname: str) -> bool:
    """Return whether a hostname is included and not excluded. Raises PatternError.

    The result is cached, because matching can take milliseconds and is repeated for every source of the hostname.
    """
    if patterns is None:
        return True
    if any(_compile(each).fullmatch(hostname) for each in patterns.exclude or ()):
        return False
    return not patterns.include or any(_compile(each).fullmatch(hostname) for each in patterns.include)


def unsupported_defaults(provider: str) -> list[str]:
    """Return the fields of `spec.sources.defaults` that a provider does not support, among `proxied` and `alias`.

    The result is empty for a third-party provider, whose features are unknown.
    """
    traits = traits_of(provider)
    is_unsupported = {"proxied": traits.has_proxy is False, "alias": traits.aliases is Aliases.NONE}
    return [field for field in is_unsupported if is_unsupported[field]]


def parse_networks(text: str) -> tuple[Network, ...]:
    """Parse an entry of `excludeNetworks`. Raises ValueError."""
    return PRIVATE_NETWORKS if text == PRIVATE else (ip_network(text),)
