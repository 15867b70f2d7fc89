"""`dns-api server`, and the name server options that it shares with `dns-api up`."""

from __future__ import annotations

import socket
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Final

import typer

from cli.flags import parse_listen_address, with_option_groups
from cli.run.logs import LogFormat, LogFormatOption, LogLevel, LogLevelOption, configure_logging
from cli.run.process import tune_gc
from kube.client import Client
from kube.config import connect
from kube.errors import ConfigError
from server.answer.chaos import ChaosConfig
from server.config import Address, Limits, ObservabilityConfig, RateLimitConfig, ServerConfig, TlsConfig, ZoneFile
from server.listening.sockets import wildcard_addresses
from server.process import run
from server.protocol.address import LOOPBACK, NetworkSet
from server.transfer.config import Peer, SecondaryConfig, TransferAcl, TransferConfig, parse_peer
from zonemodel.hosted_zone import Transfer
from zonemodel.name import WireName, to_wire

_DEFAULT_LIMITS: Final = Limits()
_DEFAULT_RATE_LIMIT: Final = RateLimitConfig()
_DEFAULT_CHAOS: Final = ChaosConfig()


@dataclass(frozen=True, slots=True)
class ZoneOptions:
    """Where zones come from."""

    zonefile: Annotated[
        list[str] | None,
        typer.Option(
            help="Master file to serve, with its origin unless its SOA tells; may be repeated.", metavar="PATH[,ORIGIN]"
        ),
    ] = None
    namespace: Annotated[str | None, typer.Option("--namespace", "-n", help="Serve this namespace only.")] = None

    @property
    def zone_files(self) -> tuple[ZoneFile, ...]:
        """The master files."""
        return tuple(map(_parse_zone_file_option, self.zonefile or ()))


@dataclass(frozen=True, slots=True)
class ListenOptions:
    """Where the server is reached."""

    listen: Annotated[
        list[str] | None,
        typer.Option(
            help="Where to listen, over UDP and TCP, without HOST on all addresses; may be repeated.",
            metavar="[HOST]:PORT",
        ),
    ] = None
    tls_listen: Annotated[
        list[str] | None,
        typer.Option(
            help="Where to listen for DNS over TLS, without HOST on all addresses; may be repeated.",
            metavar="[HOST]:PORT",
        ),
    ] = None
    tls_certificate: Annotated[
        Path | None, typer.Option(help="Certificate chain for TLS, PEM; read again when it is replaced.")
    ] = None
    tls_key: Annotated[Path | None, typer.Option(help="Private key for TLS, PEM, without a passphrase.")] = None
    http: Annotated[
        str | None,
        typer.Option(
            help="Where /healthz, /readyz and /metrics listen, without HOST on all addresses.", metavar="[HOST]:PORT"
        ),
    ] = None
    udp_sockets: Annotated[int, typer.Option(min=1, max=64, help="UDP sockets for each address.")] = 1
    proxy_from: Annotated[
        list[str] | None,
        typer.Option(
            help="Peers that speak for others and must begin with a PROXY header, version 2; may be repeated.",
            metavar="NETWORK",
        ),
    ] = None

    @property
    def addresses(self) -> tuple[Address, ...]:
        """The addresses for UDP and TCP."""
        return parse_addresses(self.listen or ["127.0.0.1:5353"], "--listen")

    @property
    def http_addresses(self) -> tuple[Address, ...]:
        """The addresses of health and metrics."""
        return () if self.http is None else parse_addresses([self.http], "--http")

    @property
    def tls(self) -> TlsConfig | None:
        """What TLS needs; raises typer.BadParameter for a part of it."""
        values = (self.tls_listen, self.tls_certificate, self.tls_key)
        if not any(values):
            return None
        if self.tls_listen and self.tls_certificate and self.tls_key:
            return TlsConfig(parse_addresses(self.tls_listen, "--tls-listen"), self.tls_certificate, self.tls_key)
        names = ("--tls-listen", "--tls-certificate", "--tls-key")
        missing = ", ".join(name for name, value in zip(names, values, strict=True) if not value)
        raise typer.BadParameter(
            f"TLS needs {', '.join(names)} together; missing: {missing}", param_hint="--tls-listen"
        )

    @property
    def proxies(self) -> NetworkSet:
        """The peers that speak for others."""
        return parse_networks(self.proxy_from, "--proxy-from", NetworkSet())


@dataclass(frozen=True, slots=True)
class IdentityOptions:
    """What the server tells about itself."""

    chaos_version: Annotated[
        str, typer.Option(help="Told for version.bind and version.server, class CHAOS; empty for nothing.")
    ] = _DEFAULT_CHAOS.version
    chaos_identity: Annotated[
        str | None,
        typer.Option(help="Told for id.server and hostname.bind, by default the name; empty for nothing."),
    ] = None
    chaos_allow: Annotated[
        list[str] | None,
        typer.Option(help="Who is told, by default this machine; may be repeated.", metavar="NETWORK"),
    ] = None
    nsid: Annotated[str, typer.Option(help="Told to all who ask for it in EDNS (RFC 5001); empty for nothing.")] = ""

    def chaos(self, name: str) -> ChaosConfig:
        """What is told in class CHAOS by the server of that name; raises typer.BadParameter."""
        identity = name if self.chaos_identity is None else self.chaos_identity
        try:
            return ChaosConfig(
                self.chaos_version, identity, parse_networks(self.chaos_allow, "--chaos-allow", LOOPBACK)
            )
        except ValueError as error:
            raise typer.BadParameter(str(error), param_hint="--chaos-version, --chaos-identity") from error


@dataclass(frozen=True, slots=True)
class LimitOptions:
    """What clients can make the server do."""

    udp_payload: Annotated[int, typer.Option(min=512, max=4096, help="Longest reply over UDP, octets.")] = (
        _DEFAULT_LIMITS.udp_payload_bytes
    )
    rate_limit: Annotated[
        int, typer.Option(min=0, help="Replies of one kind to one network over UDP in a second, 0 for any number.")
    ] = _DEFAULT_RATE_LIMIT.responses_per_s
    rate_limit_slip: Annotated[
        int,
        typer.Option(
            min=0, help="Of the replies past the limit, shorten one in so many, 0 for none, and drop the others."
        ),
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
            help="File of cookie secrets that servers share: 32 hexadecimal digits a line, the one in use first."
        ),
    ] = None
    tcp_idle: Annotated[float, typer.Option(min=0.1, help="Seconds of silence after which a connection is closed.")] = (
        _DEFAULT_LIMITS.tcp_idle_s
    )
    tcp_connections: Annotated[int, typer.Option(min=1, help="Most open connections.")] = (
        _DEFAULT_LIMITS.tcp_connections
    )
    tcp_connections_per_client: Annotated[int, typer.Option(min=1, help="Most open connections of one address.")] = (
        _DEFAULT_LIMITS.tcp_connections_per_client
    )
    drain_delay: Annotated[
        float, typer.Option(min=0, help="Seconds to answer on after SIGTERM, while /readyz says no.")
    ] = _DEFAULT_LIMITS.linger_s

    @property
    def limits(self) -> Limits:
        """The bounds on what is held."""
        return Limits(
            udp_payload_bytes=self.udp_payload,
            tcp_idle_s=self.tcp_idle,
            tcp_connections=self.tcp_connections,
            tcp_connections_per_client=self.tcp_connections_per_client,
            linger_s=self.drain_delay,
        )

    @property
    def rate(self) -> RateLimitConfig:
        """The bounds on what is sent."""
        exempt = parse_networks(self.rate_limit_exempt, "--rate-limit-exempt", _DEFAULT_RATE_LIMIT.exempt)
        return RateLimitConfig(responses_per_s=self.rate_limit, slip=self.rate_limit_slip, exempt=exempt)


@dataclass(frozen=True, slots=True)
class QueryLogOptions:
    """Who is told about queries."""

    query_log: Annotated[int, typer.Option(min=0, help="Log one query in so many, 0 for none.", metavar="N")] = 0
    dnstap: Annotated[
        Path | None, typer.Option(help="Unix socket of a dnstap collector that is sent all queries and replies.")
    ] = None

    @property
    def observation(self) -> ObservabilityConfig:
        """Who is told."""
        return ObservabilityConfig(self.query_log, self.dnstap)


def parse_addresses(texts: Iterable[str], option: str) -> tuple[Address, ...]:
    """Return what the values of an option stand for, all addresses where no one is named; raises typer.BadParameter."""
    listeners = [parse_listen_address(text, option) for text in texts]
    return tuple(
        address
        for host, port in listeners
        for address in (wildcard_addresses(port) if host is None else (Address(host, port),))
    )


def parse_networks(texts: list[str] | None, option: str, default: NetworkSet) -> NetworkSet:
    """Return the networks of a repeated option; raises typer.BadParameter, which names it."""
    if texts is None:
        return default
    try:
        return NetworkSet.parse(texts)
    except ValueError as error:
        raise typer.BadParameter(str(error), param_hint=option) from error


def _parse_zone_file_option(text: str) -> ZoneFile:
    path, comma, origin = text.rpartition(",")
    return ZoneFile(Path(path), origin) if comma else ZoneFile(Path(text))


@dataclass(frozen=True, slots=True)
class TransferOptions:
    """Who may have zones, who is told of changes, and which zones come from elsewhere."""

    secondary: Annotated[
        list[str] | None,
        typer.Option(
            help="Zone to pull from a primary server; repeated for a zone, its further primaries.",
            metavar="ORIGIN=ADDRESS[:PORT][#KEY]",
        ),
    ] = None
    allow_transfer: Annotated[
        list[str] | None,
        typer.Option(
            help="Who may transfer zones that do not come from the API, or the one of them that is named; may be repeated.",
            metavar="[ORIGIN=]NETWORK|key:NAME",
        ),
    ] = None
    notify: Annotated[
        list[str] | None,
        typer.Option(
            help="Whom to tell of changes of these zones; may be repeated.", metavar="[ORIGIN=]ADDRESS[:PORT][#KEY]"
        ),
    ] = None
    tsig_keys: Annotated[
        list[Path] | None,
        typer.Option(
            metavar="FILE|DIR",
            help="File of TSIG keys, or folder of such files; read again when it changes; may be repeated.",
        ),
    ] = None

    @property
    def transfer(self) -> TransferConfig:
        """What the server is told; raises typer.BadParameter."""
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
            secondaries=self._secondaries(),
        )

    def _secondaries(self) -> tuple[SecondaryConfig, ...]:
        primaries: dict[WireName, list[Peer]] = {}
        for text in self.secondary or ():
            origin, _, address = text.partition("=")
            if not origin or not address:
                raise typer.BadParameter(
                    f"found {text!r}, allowed is ORIGIN=ADDRESS[:PORT][#KEY]", param_hint="--secondary"
                )
            try:
                primaries.setdefault(_parse_origin(origin), []).append(parse_peer(address))
            except ValueError as error:
                raise typer.BadParameter(str(error), param_hint="--secondary") from error
        return tuple(SecondaryConfig(origin, tuple(targets)) for origin, targets in primaries.items())


def _group_by_origin(
    texts: list[str] | None, option: str, check: Callable[[str], object]
) -> dict[WireName | None, list[str]]:
    """Return the entries of a repeated option by the zone that they name, None for all zones."""
    found: dict[WireName | None, list[str]] = {}
    for text in texts or ():
        origin, equals, entry = text.rpartition("=")
        try:
            check(entry)
            found.setdefault(_parse_origin(origin) if equals else None, []).append(entry)
        except ValueError as error:
            raise typer.BadParameter(str(error), param_hint=option) from error
    return found


def _parse_origin(text: str) -> WireName:
    return to_wire(text.lower())


@dataclass(frozen=True, slots=True)
class ServerOptions:
    """The name server options of both `server` and `up`."""

    zones: ZoneOptions
    listeners: ListenOptions
    identity: IdentityOptions
    limits: LimitOptions
    logging: QueryLogOptions
    transfers: TransferOptions

    def build_config(self, name: str) -> ServerConfig:
        """Return a configuration without an API client or cache directory. Raises typer.BadParameter."""
        return ServerConfig(
            listen=self.listeners.addresses,
            name=name,
            namespace=self.zones.namespace,
            zone_files=self.zones.zone_files,
            http=self.listeners.http_addresses,
            limits=self.limits.limits,
            udp_sockets=self.listeners.udp_sockets,
            tls=self.listeners.tls,
            chaos=self.identity.chaos(name),
            nsid=self.identity.nsid.encode(),
            cookie_secrets=self.limits.cookie_secrets,
            rate_limit=self.limits.rate,
            proxies=self.listeners.proxies,
            observability=self.logging.observation,
            transfer=self.transfers.transfer,
        )


def register(app: typer.Typer) -> None:
    """Add the command."""
    app.command("server")(with_option_groups(server_command))


def server_command(
    options: ServerOptions,
    kubeconfig: Annotated[Path | None, typer.Option(help="Configuration of the API to serve zones from.")] = None,
    name: Annotated[str | None, typer.Option(help="Name in HostedZone status, by default the host name.")] = None,
    cache_dir: Annotated[Path | None, typer.Option(help="Folder that keeps the last good snapshots.")] = None,
    ready_fd: Annotated[
        int | None, typer.Option(metavar="FD", help="Write the listen addresses to this file descriptor after startup.")
    ] = None,
    log_level: LogLevelOption = LogLevel.INFO,
    log_format: LogFormatOption = LogFormat.TEXT,
) -> None:
    """Answer DNS queries until told to stop. SIGHUP reads master files, keys, certificate and cookie secrets again.

    Zones come from the master files and the primary servers given; without any, from the HostedZone objects of the API.
    """
    configure_logging(log_format=log_format, level=log_level)
    config = replace(options.build_config(name or socket.gethostname()), cache_dir=cache_dir)
    if kubeconfig is not None or not (config.zone_files or config.transfer.secondaries):
        config = replace(config, client=_connect(kubeconfig))
    tune_gc()
    raise typer.Exit(run(config, ready_fd=ready_fd))


def _connect(kubeconfig: Path | None) -> Client:
    try:
        return connect(kubeconfig, field_manager="dns-api-server")
    except ConfigError as error:
        typer.echo(f"error: {error.message}; or give --zonefile to serve master files", err=True)
        raise typer.Exit(1) from error
