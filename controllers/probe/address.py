"""Parsing of name server addresses."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from lib.zonemodel.name import Fqdn, validate_host_name
from lib.zonemodel.records.address import format_address

DNS_PORT: Final = 53
ADDRESS_SYNTAX: Final = "an IP address or hostname with an optional :port (for IPv6, [address]:port)"


@dataclass(frozen=True, slots=True, order=True)
class Address:
    """A name server's socket address. `host` is a canonical IPv4 or IPv6 address."""

    host: str
    port: int = DNS_PORT

    def __str__(self) -> str:
        if self.port == DNS_PORT:
            return self.host
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


@dataclass(frozen=True, slots=True)
class ServerName:
    """A name server hostname that still has to be resolved, with an optional port."""

    name: Fqdn
    port: int | None = None

    def __str__(self) -> str:
        return self.name if self.port is None else f"{self.name}:{self.port}"


def parse_server(text: str) -> Address | ServerName:
    """Parse `host[:port]`, where host is an IP address or a hostname. Raises ValueError."""
    host, port = _split_host_port(text)
    if "%" in host:
        raise ValueError(f"must be {ADDRESS_SYNTAX}, got {text!r}; IPv6 scope IDs are not supported")
    try:
        return Address(format_address(host), port or DNS_PORT)
    except ValueError:
        pass
    name = host.removesuffix(".")
    if text.startswith("[") or validate_host_name(name) is not None or name.rpartition(".")[2].isdecimal():
        raise ValueError(f"must be {ADDRESS_SYNTAX}, got {text!r}")
    return ServerName(Fqdn(name), port)


def _split_host_port(text: str) -> tuple[str, int | None]:
    if text.startswith("["):
        host, bracket, rest = text[1:].partition("]")
        if not bracket or (rest and not rest.startswith(":")):
            raise ValueError(f"must be {ADDRESS_SYNTAX}, got {text!r}")
        return host, _parse_port(rest[1:], text) if rest else None
    if text.count(":") == 1:
        host, _, port = text.partition(":")
        return host, _parse_port(port, text)
    return text, None


def _parse_port(digits: str, text: str) -> int:
    if not (digits.isascii() and digits.isdecimal() and len(digits) <= 5 and 1 <= int(digits) <= 65535):
        raise ValueError(f"must be {ADDRESS_SYNTAX}, got {text!r}; the port must be 1 to 65535")
    return int(digits)
