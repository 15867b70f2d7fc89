"""Parsing of name server addresses."""

from dataclasses import dataclass
from typing import Final, override

from lib.base.address import join_host_port, split_host_port
from lib.zonemodel.name import Fqdn, validate_host_name
from lib.zonemodel.records.address import format_address

DNS_PORT: Final = 53
ADDRESS_SYNTAX: Final = "an IP address or hostname with an optional :port (for IPv6, [address]:port)"


@dataclass(frozen=True, slots=True, order=True)
class Address:
    """A name server's socket address. `host` is a canonical IPv4 or IPv6 address."""

    host: str
    port: int = DNS_PORT

    @override
    def __str__(self) -> str:
        return self.host if self.port == DNS_PORT else join_host_port(self.host, self.port)


@dataclass(frozen=True, slots=True)
class ServerName:
    """A name server hostname that still has to be resolved, with an optional port."""

    name: Fqdn
    port: int | None = None

    @override
    def __str__(self) -> str:
        return join_host_port(self.name, self.port)


def parse_server(text: str) -> Address | ServerName:
    """Parse `host[:port]`, where host is an IP address or a hostname. Raises ValueError."""
    try:
        host, port = split_host_port(text)
    except ValueError as error:
        raise ValueError(f"must be {ADDRESS_SYNTAX}, got {text!r}; {error}") from error
    if "%" in host:
        raise ValueError(f"must be {ADDRESS_SYNTAX}, got {text!r}; IPv6 scope IDs are not supported")
    try:
        return Address(format_address(host), port or DNS_PORT)
    except ValueError:
        pass
    name = host.removesuffix(".")
    if validate_host_name(name) is not None or name.rpartition(".")[2].isdecimal():
        raise ValueError(f"must be {ADDRESS_SYNTAX}, got {text!r}")
    return ServerName(Fqdn(name), port)
