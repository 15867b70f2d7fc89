"""Name server configuration and its defaults."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from pathlib import Path

from lib.kube.client import Client
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from server.answer.chaos import ChaosConfig
from server.answer.forward import Gateway
from server.protocol.address import PRIVATE, Address, NetworkSet
from server.transfer.config import TransferConfig

__all__ = ["Address", "Limits", "ObservabilityConfig", "RateLimitConfig", "ServerConfig", "TlsConfig", "ZoneFile"]


@dataclass(frozen=True, slots=True)
class ZoneFile:
    """A master file to serve. `origin` defaults to the owner name of its SOA record."""

    path: Path
    origin: str | None = None
    default_origin: str | None = None
    """The origin to use if the file has relative names and does not set one."""


@dataclass(frozen=True, slots=True)
class Limits:
    """Resource limits and shutdown timeouts.

    Attributes:
        udp_payload_bytes: Maximum UDP response size. The default avoids IP fragmentation.
        tcp_idle_s: Timeout for a connection that neither sends queries nor reads responses.
        tcp_connections: Limit across all listeners. At the limit, a new connection evicts another.
        tcp_buffered_bytes: Total buffer limit for connections that buffer more than a few KiB each.
        linger_s: How long a stopping server keeps answering after it reports not ready.
        drain_s: How long it then waits for TCP clients to read their responses.
        withheld_wait_s: How long a starting server stays unready for hosted zones that it cannot load.
    """

    udp_payload_bytes: int = 1232
    tcp_idle_s: float = 10.0
    tcp_connections: int = 10_000
    tcp_connections_per_client: int = 6_000
    tcp_buffered_bytes: int = 64 * 1024 * 1024
    linger_s: float = 0.0
    drain_s: float = 3.0
    withheld_wait_s: float = 300.0


@dataclass(frozen=True, slots=True)
class RateLimitConfig:
    """Response rate limiting settings for UDP.

    `responses_per_s` applies per client network and response kind; 0 disables the limit. One in `slip` limited
    responses is replaced by a short one that makes a real client retry, and the rest are dropped (all, if `slip`
    is 0). Private networks are exempt by default: cluster resolvers query from them, and a response to one cannot
    reach the internet except through source NAT.
    """

    responses_per_s: int = 1000
    slip: int = 2
    ipv4_prefix: int = 24
    ipv6_prefix: int = 56
    exempt: NetworkSet = PRIVATE

    def __post_init__(self) -> None:
        for name, value, limit in (("ipv4_prefix", self.ipv4_prefix, 32), ("ipv6_prefix", self.ipv6_prefix, 128)):
            if value % 8 or not 8 <= value <= limit:
                raise ValueError(f"{name} must be a multiple of 8 from 8 to {limit}, got {value}")


@dataclass(frozen=True, slots=True)
class TlsConfig:
    """DNS over TLS settings (RFC 7858). The certificate chain and key are PEM files."""

    listen: tuple[Address, ...]
    certificate: Path
    key: Path


@dataclass(frozen=True, slots=True)
class ObservabilityConfig:
    """Query logging settings. One in `log_one_in` queries is logged (0 disables); `dnstap` is a Unix socket."""

    log_one_in: int = 0
    dnstap: Path | None = None


@dataclass(frozen=True, slots=True)
class ServerConfig:
    """The complete configuration of a name server.

    Attributes:
        listen: Addresses for UDP and TCP. Each gets `udp_sockets` UDP sockets.
        name: Name of this server's entry in HostedZone status.
        client: Open API client for watching HostedZone objects in `namespace` (None for all namespaces).
        group: The server group whose HostedZones to serve.
        register: Whether to register in an EndpointSlice of `dns-api up`.
        advertise: IP address to register instead of a listen address.
        peers: Other servers of the group, or their Service. See `server.peers`.
        cache_dir: Directory for the last valid snapshots.
        http: Addresses for the health and metrics endpoints.
        nsid: Value of the NSID option (RFC 5001).
        cookie_secrets: File of cookie secrets shared between servers.
        proxies: Peers that must send a PROXY header. No other peer may send one.
        minimal_responses: Whether to omit the addresses of MX, SRV, SVCB and HTTPS targets.
        rotate_addresses: Whether to vary the order of A and AAAA answers.
        follow_cnames: Whether a query with the RD bit gets the rest of a CNAME chain from the other served zones.
        update_gateway: Where to forward dynamic updates. Without it, they get NOTIMP.
        process_metrics: Returns Prometheus text to serve in place of the metrics of this process.
    """

    listen: tuple[Address, ...]
    name: str = "dns-api"
    client: Client | None = None
    namespace: str | None = None
    group: str = DEFAULT_SERVER_GROUP
    register: bool = False
    advertise: str | None = None
    peers: tuple[Address, ...] = ()
    zone_files: tuple[ZoneFile, ...] = ()
    zone_dirs: tuple[Path, ...] = ()
    cache_dir: Path | None = None
    http: tuple[Address, ...] = ()
    limits: Limits = field(default_factory=Limits)
    udp_sockets: int = 1
    tls: TlsConfig | None = None
    chaos: ChaosConfig = field(default_factory=ChaosConfig)
    nsid: bytes = b""
    cookie_secrets: Path | None = None
    rate_limit: RateLimitConfig = field(default_factory=RateLimitConfig)
    proxies: NetworkSet = field(default_factory=NetworkSet)
    observability: ObservabilityConfig = field(default_factory=ObservabilityConfig)
    transfer: TransferConfig = field(default_factory=TransferConfig)
    minimal_responses: bool = False
    rotate_addresses: bool = False
    follow_cnames: bool = True
    update_gateway: Gateway | None = None
    process_metrics: Callable[[], Awaitable[bytes]] | None = None
