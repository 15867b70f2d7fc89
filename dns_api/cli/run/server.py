"""`dns-api server`, and the name server options that it shares with `dns-api up`."""

import os
import socket
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from ipaddress import ip_address
from pathlib import Path
from typing import Annotated, Final

import typer

from dns_api.cli.flags import as_usage_error, parse_address, parse_listen_address
from dns_api.cli.run.cache_dir import prepare_default_cache
from dns_api.cli.run.logs import LogFormat, LogFormatOption, LogLevel, LogLevelOption, configure_logging
from dns_api.cli.run.process import tune_gc
from lib.kube.client import Client
from lib.kube.config import connect, find_files, read_context
from lib.kube.errors import ConfigError
from lib.zonemodel.hosted_zone import Transfer, validate_server_group
from lib.zonemodel.name import WireName, to_wire
from server.answer.chaos import ChaosConfig
from server.answer.gateway_client import exchange
from server.config import Address, Limits, ObservabilityConfig, RateLimitConfig, ServerConfig, TlsConfig, ZoneFile
from server.credential import JOIN_VARIABLE, JoinCode
from server.listening.sockets import wildcard_addresses
from server.process import run
from server.protocol.address import LOOPBACK, NetworkSet
from server.transfer.config import TransferAcl, TransferConfig, parse_peer

_FIELD_MANAGER: Final = "dns-api-server"
_DEFAULT_LIMITS: Final = Limits()
_DEFAULT_RATE_LIMIT: Final = RateLimitConfig()
_DEFAULT_CHAOS: Final = ChaosConfig()


@dataclass(frozen=True, slots=True)
class ZoneOptions:
    zonefile: Annotated[
        list[str] | None,
        typer.Option(
            help="Zone file to serve. ORIGIN defaults to the owner name of the SOA record. Repeatable.",
            metavar="PATH[,ORIGIN]",
        ),
    ] = None
    zone_dir: Annotated[
        list[Path] | None,
        typer.Option(
            help="Directory of *.zone files to serve. SIGHUP picks up added and removed files. Repeatable.",
            metavar="DIR",
        ),
    ] = None
    namespace: Annotated[
        str | None, typer.Option("--namespace", "-n", help="Serve only HostedZones in this namespace.")
    ] = None


@dataclass(frozen=True, slots=True)
class ListenOptions:
    listen: Annotated[
        list[str] | None,
        typer.Option(
            help="UDP and TCP listen address. Omit HOST for all addresses. Repeatable. Default: 127.0.0.1:1053.",
            metavar="[HOST]:PORT",
        ),
    ] = None
    tls_listen: Annotated[
        list[str] | None,
        typer.Option(
            help="DNS over TLS listen address. Omit HOST for all addresses. Repeatable.",
            metavar="[HOST]:PORT",
        ),
    ] = None
    tls_certificate: Annotated[
        Path | None, typer.Option(help="PEM certificate chain for DNS over TLS. Reloaded on change.")
    ] = None
    tls_key: Annotated[Path | None, typer.Option(help="Unencrypted PEM private key for DNS over TLS.")] = None
    http: Annotated[
        str | None,
        typer.Option(
            help="HTTP address for /healthz, /readyz and /metrics. Omit HOST for all addresses.", metavar="[HOST]:PORT"
        ),
    ] = None
    udp_sockets: Annotated[int, typer.Option(min=1, max=64, help="Number of UDP sockets per listen address.")] = 1
    proxy_from: Annotated[
        list[str] | None,
        typer.Option(
            help="Network of trusted proxies, which must send a PROXY protocol v2 header. Repeatable.",
            metavar="NETWORK",
        ),
    ] = None

    @property
    def tls(self) -> TlsConfig | None:
        """The TLS configuration. Raises typer.BadParameter if only some of the TLS flags are set."""
        values = (self.tls_listen, self.tls_certificate, self.tls_key)
        if not any(values):
            return None
        if self.tls_listen and self.tls_certificate and self.tls_key:
            return TlsConfig(parse_addresses(self.tls_listen, "--tls-listen"), self.tls_certificate, self.tls_key)
        names = ("--tls-listen", "--tls-certificate", "--tls-key")
        missing = ", ".join(name for name, value in zip(names, values, strict=True) if not value)
        raise typer.BadParameter(
            f"TLS requires all of {', '.join(names)}; missing: {missing}", param_hint="--tls-listen"
        )


@dataclass(frozen=True, slots=True)
class AnswerOptions:
    minimal_responses: Annotated[
        bool, typer.Option("--minimal-responses", help="Omit the addresses of MX, SRV, SVCB and HTTPS targets.")
    ] = False
    rotate_addresses: Annotated[
        bool, typer.Option("--rotate-addresses", help="Vary the order of A and AAAA records between answers.")
    ] = False
    follow_cnames: Annotated[
        bool,
        typer.Option(
            "--follow-cnames/--no-follow-cnames",
            help="Follow CNAMEs into the owner's other zones, which forwarders such as dnsmasq and CoreDNS need.",
        ),
    ] = True


@dataclass(frozen=True, slots=True)
class IdentityOptions:
    chaos_version: Annotated[
        str, typer.Option(help="Answer to CHAOS queries for version.bind and version.server. Empty disables it.")
    ] = _DEFAULT_CHAOS.version
    chaos_identity: Annotated[
        str | None,
        typer.Option(
            help="Answer to CHAOS queries for id.server and hostname.bind. Empty disables it. Default: the server name."
        ),
    ] = None
    chaos_allow: Annotated[
        list[str] | None,
        typer.Option(help="Network allowed to send CHAOS queries. Repeatable. Default: loopback.", metavar="NETWORK"),
    ] = None
    nsid: Annotated[str, typer.Option(help="EDNS name server identifier (RFC 5001). Empty disables it.")] = ""

    def chaos(self, name: str) -> ChaosConfig:
        """Build the CHAOS configuration, with `name` as the default identity. Raises typer.BadParameter."""
        identity = name if self.chaos_identity is None else self.chaos_identity
        with as_usage_error("--chaos-version, --chaos-identity"):
            return ChaosConfig(
                self.chaos_version, identity, parse_networks(self.chaos_allow, "--chaos-allow", LOOPBACK)
            )


@dataclass(frozen=True, slots=True)
class LimitOptions:
    udp_payload: Annotated[int, typer.Option(min=512, max=4096, help="Maximum UDP response size, in bytes.")] = (
        _DEFAULT_LIMITS.udp_payload_bytes
    )
    rate_limit: Annotated[
        int,
        typer.Option(
            min=0, help="Maximum similar UDP responses per second to each client network. 0 disables the limit."
        ),
    ] = _DEFAULT_RATE_LIMIT.responses_per_s
    rate_limit_slip: Annotated[
        int,
        typer.Option(min=0, help="Truncate every Nth rate-limited response instead of dropping it. 0 drops them all."),
    ] = _DEFAULT_RATE_LIMIT.slip
    rate_limit_exempt: Annotated[
        list[str] | None,
        typer.Option(
            help="Network exempt from the rate limit; repeatable. Default: loopback and private networks. Set it behind source NAT.",
            metavar="NETWORK",
        ),
    ] = None
    cookie_secrets: Annotated[
        Path | None,
        typer.Option(
            help="File of shared DNS cookie secrets, 32 hex digits per line. The first secret signs new cookies."
        ),
    ] = None
    tcp_idle: Annotated[float, typer.Option(min=0.1, help="TCP idle timeout, in seconds.")] = _DEFAULT_LIMITS.tcp_idle_s
    tcp_connections: Annotated[int, typer.Option(min=1, help="Maximum number of TCP connections.")] = (
        _DEFAULT_LIMITS.tcp_connections
    )
    tcp_connections_per_client: Annotated[
        int, typer.Option(min=1, help="Maximum TCP connections per IPv4 address or IPv6 /64.")
    ] = _DEFAULT_LIMITS.tcp_connections_per_client
    drain_delay: Annotated[
        float, typer.Option(min=0, help="Seconds to keep serving after SIGTERM while /readyz fails.")
    ] = _DEFAULT_LIMITS.linger_s
    withheld_wait: Annotated[
        float, typer.Option(min=0, help="Seconds for which /readyz fails at startup if a hosted zone cannot be loaded.")
    ] = _DEFAULT_LIMITS.withheld_wait_s

    @property
    def limits(self) -> Limits:
        return Limits(
            udp_payload_bytes=self.udp_payload,
            tcp_idle_s=self.tcp_idle,
            tcp_connections=self.tcp_connections,
            tcp_connections_per_client=self.tcp_connections_per_client,
            linger_s=self.drain_delay,
            withheld_wait_s=self.withheld_wait,
        )

    @property
    def rate(self) -> RateLimitConfig:
        exempt = parse_networks(self.rate_limit_exempt, "--rate-limit-exempt", _DEFAULT_RATE_LIMIT.exempt)
        return RateLimitConfig(responses_per_s=self.rate_limit, slip=self.rate_limit_slip, exempt=exempt)


@dataclass(frozen=True, slots=True)
class QueryLogOptions:
    query_log: Annotated[
        int, typer.Option(min=0, help="Log every Nth query. 0 disables query logging.", metavar="N")
    ] = 0
    dnstap: Annotated[
        Path | None, typer.Option(help="Send all queries and responses to the dnstap collector on this Unix socket.")
    ] = None


def parse_addresses(texts: Iterable[str], option: str) -> tuple[Address, ...]:
    """Parse listen addresses, expanding `:PORT` to the wildcard addresses. Raises typer.BadParameter."""
    listeners = [parse_listen_address(text, option) for text in texts]
    return tuple(
        address
        for host, port in listeners
        for address in (wildcard_addresses(port) if host is None else (Address(host, port),))
    )


def parse_networks(texts: list[str] | None, option: str, default: NetworkSet) -> NetworkSet:
    if texts is None:
        return default
    with as_usage_error(option):
        return NetworkSet.parse(texts)


def _parse_zone_file_option(text: str) -> ZoneFile:
    path, comma, origin = text.rpartition(",")
    return ZoneFile(Path(path), origin) if comma else ZoneFile(Path(text))


@dataclass(frozen=True, slots=True)
class TransferOptions:
    allow_transfer: Annotated[
        list[str] | None,
        typer.Option(
            help="Network or TSIG key allowed to transfer file-based zones, or only ORIGIN. Repeatable.",
            metavar="[ORIGIN=]NETWORK|key:NAME",
        ),
    ] = None
    notify: Annotated[
        list[str] | None,
        typer.Option(
            help="Server to NOTIFY of changes to file-based zones, or only ORIGIN. Repeatable.",
            metavar="[ORIGIN=]ADDRESS[:PORT][#KEY]",
        ),
    ] = None
    tsig_keys: Annotated[
        list[Path] | None,
        typer.Option(
            metavar="FILE|DIR",
            help="TSIG key file or directory. Reloaded on change. Repeatable.",
        ),
    ] = None

    @property
    def transfer(self) -> TransferConfig:
        allowed = _group_by_origin(self.allow_transfer, "--allow-transfer", lambda text: TransferAcl.parse((text,)))
        notified = _group_by_origin(self.notify, "--notify", parse_peer)
        transfers = {
            origin: Transfer(allow=tuple(allowed.get(origin, ())), notify=tuple(notified.get(origin, ())))
            for origin in {None, *allowed, *notified}
        }
        return TransferConfig(
            key_files=tuple(self.tsig_keys or ()),
            all_zones=transfers[None],
            zones={origin: transfer for origin, transfer in transfers.items() if origin is not None},
        )


def _group_by_origin(
    texts: list[str] | None, option: str, check: Callable[[str], object]
) -> dict[WireName | None, list[str]]:
    """Group `[ORIGIN=]VALUE` arguments by origin. The key None applies to all zones."""
    found: dict[WireName | None, list[str]] = {}
    for text in texts or ():
        origin, equals, entry = text.rpartition("=")
        with as_usage_error(option):
            check(entry)
            found.setdefault(to_wire(origin.lower()) if equals else None, []).append(entry)
    return found


@dataclass(frozen=True, slots=True)
class ServerOptions:
    """The name server options of both `server` and `up`."""

    zones: ZoneOptions
    listeners: ListenOptions
    answers: AnswerOptions
    identity: IdentityOptions
    limits: LimitOptions
    logging: QueryLogOptions
    transfers: TransferOptions

    def build_config(self, name: str) -> ServerConfig:
        """Return a configuration without an API client or cache directory. Raises typer.BadParameter."""
        return ServerConfig(
            listen=parse_addresses(self.listeners.listen or ["127.0.0.1:1053"], "--listen"),
            name=name,
            namespace=self.zones.namespace,
            zone_files=tuple(map(_parse_zone_file_option, self.zones.zonefile or ())),
            zone_dirs=tuple(self.zones.zone_dir or ()),
            http=() if self.listeners.http is None else parse_addresses([self.listeners.http], "--http"),
            limits=self.limits.limits,
            udp_sockets=self.listeners.udp_sockets,
            tls=self.listeners.tls,
            chaos=self.identity.chaos(name),
            nsid=self.identity.nsid.encode(),
            minimal_responses=self.answers.minimal_responses,
            rotate_addresses=self.answers.rotate_addresses,
            follow_cnames=self.answers.follow_cnames,
            cookie_secrets=self.limits.cookie_secrets,
            rate_limit=self.limits.rate,
            proxies=parse_networks(self.listeners.proxy_from, "--proxy-from", NetworkSet()),
            observability=ObservabilityConfig(self.logging.query_log, self.logging.dnstap),
            transfer=self.transfers.transfer,
        )


def server_command(
    options: ServerOptions,
    kubeconfig: Annotated[
        Path | None, typer.Option(help="Kubeconfig of the cluster whose HostedZones to serve.")
    ] = None,
    join: Annotated[
        str | None,
        typer.Option(
            envvar=JOIN_VARIABLE, metavar="CODE", help="Code from `dns-api name-server add`, instead of a kubeconfig."
        ),
    ] = None,
    name: Annotated[str | None, typer.Option(help="Server name in HostedZone status. Default: the host name.")] = None,
    server_group: Annotated[
        str | None,
        typer.Option(metavar="NAME", help="Serve the HostedZones of this server group. Default: the default group."),
    ] = None,
    registration: Annotated[
        bool,
        typer.Option(
            "--register/--no-register",
            help="Register with `dns-api up`, so that a change is live only once this server has it.",
        ),
    ] = True,
    advertise: Annotated[
        str | None,
        typer.Option(metavar="IP", help="Address to register. Default: a listen address."),
    ] = None,
    update_gateway: Annotated[
        str | None, typer.Option(metavar="HOST:PORT", help="Forward dynamic updates to this gateway.")
    ] = None,
    peer: Annotated[
        list[str] | None,
        typer.Option(
            metavar="HOST:PORT",
            help="Another server of the group, or their Service. /readyz fails while only a peer reaches the API. Repeatable.",
        ),
    ] = None,
    cache_dir: Annotated[
        Path | None,
        typer.Option(help="Directory for the last valid zones. Default: below $STATE_DIRECTORY or ~/.local/state."),
    ] = None,
    no_cache: Annotated[bool, typer.Option("--no-cache", help="Keep no zones on disk.")] = False,
    ready_fd: Annotated[
        int | None, typer.Option(metavar="FD", help="Write the listen addresses to this file descriptor after startup.")
    ] = None,
    log_level: LogLevelOption = LogLevel.INFO,
    log_format: LogFormatOption = LogFormat.TEXT,
) -> None:
    """Run the authoritative name server.

    Serves the zones from --zonefile and --zone-dir. Serves HostedZone objects if neither is set, or if
    --kubeconfig or --join is set. SIGHUP reloads zone files, TSIG keys, the TLS certificate and cookie secrets.
    """
    configure_logging(log_format=log_format, level=log_level)
    if no_cache and cache_dir is not None:
        raise typer.BadParameter("cannot be combined with --cache-dir", param_hint="--no-cache")

    api_url: str | None
    if join is not None:
        code = _parse_join_code(join, {"--kubeconfig": kubeconfig, "--name": name, "--server-group": server_group})
        config, api_url = _join(options.build_config(code.name), code, register=registration), code.url
        server_group = code.group or None
    else:
        config = options.build_config(name or socket.gethostname())
        config, api_url = _connect(config, kubeconfig, register=registration)
    if not no_cache:
        config = replace(config, cache_dir=cache_dir or _default_cache(config, api_url))
    if server_group is not None:
        config = _join_group(config, server_group)
    if update_gateway is not None:
        address = Address(*parse_address(update_gateway, "--update-gateway"))
        config = replace(config, update_gateway=partial(exchange, address, group=config.group))
    if peer:
        if config.client is None:  # Not an error, because the chart always sets the flag.
            typer.echo("warning: --peer has no effect on a server that has only local zones", err=True)
        config = replace(config, peers=tuple(Address(*parse_address(each, "--peer")) for each in peer))
    if advertise is not None:
        config = _advertise(config, advertise)
    tune_gc()
    raise typer.Exit(run(config, ready_fd=ready_fd))


def _advertise(config: ServerConfig, address: str) -> ServerConfig:
    if not config.register:
        raise typer.BadParameter("requires --kubeconfig and --register", param_hint="--advertise")
    try:
        return replace(config, advertise=str(ip_address(address)))
    except ValueError:
        raise typer.BadParameter(f"must be an IP address, got {address!r}", param_hint="--advertise") from None


def parse_server_group(text: str) -> str:
    """Return the name of a server group. Raises typer.BadParameter."""
    if error := validate_server_group(text):
        raise typer.BadParameter(f"the group {text!r} {error}", param_hint="--server-group")
    return text


def _join_group(config: ServerConfig, name: str) -> ServerConfig:
    group = parse_server_group(name)
    if config.client is None:
        raise typer.BadParameter("applies to HostedZones, so it requires --kubeconfig", param_hint="--server-group")
    # A cache that was filled for another group must not be served while the API server is unreachable.
    cache_dir = config.cache_dir / f"group-{group}" if config.cache_dir is not None else None
    return replace(config, group=group, cache_dir=cache_dir)


def _parse_join_code(text: str, excluded: Mapping[str, object]) -> JoinCode:
    """Parse --join. `excluded` has the values of the flags that the code replaces."""
    for flag, value in excluded.items():
        if value is not None:
            raise typer.BadParameter(f"cannot be combined with --join or ${JOIN_VARIABLE}", param_hint=flag)
    try:
        return JoinCode.decode(text)
    except ValueError as error:
        raise typer.BadParameter(f"the code {error}", param_hint="--join") from None


def _join(config: ServerConfig, code: JoinCode, *, register: bool) -> ServerConfig:
    return replace(
        config,
        client=Client(code.client_config(), field_manager=_FIELD_MANAGER),
        namespace=config.namespace or code.namespace,
        register=register,
        advertise=code.address,
    )


def _default_cache(config: ServerConfig, api_url: str | None) -> Path | None:
    if api_url is None:
        return None  # Zone files are on disk already.
    return prepare_default_cache(f"{api_url} {config.namespace or ''} {config.name}")


def _connect(config: ServerConfig, kubeconfig: Path | None, *, register: bool) -> tuple[ServerConfig, str | None]:
    """Add an API client, unless the server has only local zones. Also return the API server's URL."""
    has_local_zones = config.zone_files or config.zone_dirs
    if kubeconfig is None and has_local_zones:
        return config, None
    try:
        files = find_files(kubeconfig, os.environ)
        url = "in-cluster" if files is None else read_context(files, None).server
        return replace(config, client=connect(files, field_manager=_FIELD_MANAGER), register=register), url
    except ConfigError as error:
        typer.echo(f"error: {error.message}; or use --zonefile to serve zone files", err=True)
        raise typer.Exit(1) from error
