"""Socket addresses and sets of IP networks."""

import socket
from collections.abc import Iterable, Iterator
from functools import lru_cache
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from typing import Final, NamedTuple, override

from lib.base.address import join_host_port
from lib.base.private import LINK_LOCAL_NETWORKS, SITE_NETWORKS


class Address(NamedTuple):
    """An IP address and a port. When listening, port 0 selects a free port."""

    host: str
    port: int

    @override
    def __str__(self) -> str:
        return join_host_port(self.host, self.port)


_CACHE_SIZE: Final = 10_000
"""Number of membership results that each NetworkSet caches."""


class NetworkSet:
    """A set of IPv4 and IPv6 networks. `in` takes an IP address string with an optional IPv6 zone index."""

    def __init__(self, networks: Iterable[IPv4Network | IPv6Network] = ()) -> None:
        self._networks = tuple(networks)
        self._cached_search = lru_cache(_CACHE_SIZE)(self._search)

    @classmethod
    def parse(cls, texts: Iterable[str]) -> NetworkSet:
        """Parse IP addresses and CIDR networks. Raises ValueError."""
        return cls(_parse_network(text) for text in texts)

    @override
    def __reduce__(self) -> tuple[object, ...]:
        return NetworkSet, (self._networks,)  # The cache cannot be pickled.

    def __contains__(self, host: str) -> bool:
        return self._cached_search(host)

    def __iter__(self) -> Iterator[IPv4Network | IPv6Network]:
        return iter(self._networks)

    def __bool__(self) -> bool:
        return bool(self._networks)

    @override
    def __str__(self) -> str:
        return ", ".join(map(str, self._networks)) or "none"

    def _search(self, host: str) -> bool:
        try:
            address = ip_address(host.partition("%")[0])
        except ValueError:
            return False  # A peer that has already disconnected has no address.
        return any(address in network for network in self._networks)


def _parse_network(text: str) -> IPv4Network | IPv6Network:
    try:
        return ip_network(text)
    except ValueError as error:
        raise ValueError(
            f"must be an address or a network, such as 192.0.2.1 or 2001:db8::/32, got {text!r} ({error})"
        ) from error


def pack_address(host: str) -> bytes:
    """Convert an IP address to 4 or 16 bytes. Raises OSError if it is invalid."""
    if ":" not in host:
        return socket.inet_pton(socket.AF_INET, host)
    return socket.inet_pton(socket.AF_INET6, host.partition("%")[0])


LOOPBACK: Final = NetworkSet.parse(("127.0.0.0/8", "::1"))
PRIVATE: Final = NetworkSet((*LOOPBACK, *SITE_NETWORKS, *LINK_LOCAL_NETWORKS))
"""Loopback, private, shared and link-local addresses, none of which are routed on the internet (RFC 6890)."""
