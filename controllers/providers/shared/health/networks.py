"""Decide which IP addresses the manager may connect to for health checks and zone transfers.

Tenants choose these addresses, and the manager can reach networks that tenants should not. So no address is allowed
until the operator lists networks. Even `0.0.0.0/0` does not allow a sensitive address such as the cloud metadata
service at 169.254.169.254. The operator must list `169.254.0.0/16`, or a part of it, for that.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from typing import Final

type Network = IPv4Network | IPv6Network

PUBLIC: Final = "public"
"""The word that an operator lists among the allowed networks to allow every globally reachable address."""
_NEVER: Final = tuple(map(ip_network, ("0.0.0.0/8", "224.0.0.0/4", "255.255.255.255/32", "::/128", "ff00::/8")))
"""The unspecified, multicast and broadcast addresses, which are never allowed because they do not identify a host.

A connection to an unspecified address, such as 0.0.0.0, would reach the manager's own host.
"""
_ONLY_IF_LISTED: Final = tuple(
    map(
        ip_network,
        (
            *("127.0.0.0/8", "::1/128"),  # loopback
            *("169.254.0.0/16", "fe80::/10"),  # link-local, which has the metadata service of most clouds
            *("fd00:ec2::/32", "100.100.100.200/32", "168.63.129.16/32"),  # other clouds' host services
            # The following IPv6 addresses embed an IPv4 address, which could be in one of the networks above.
            *("64:ff9b:1::/48", "2002::/16", "2001::/32"),  # local NAT64 (RFC 8215), 6to4 and Teredo
            *("::/96", "::ffff:0:0:0/96"),  # IPv4-compatible and IPv4-translated
        ),
    )
)
"""Sensitive networks, such as loopback and cloud metadata services.

An address in one of them is allowed only if the operator lists that network or a part of it. Listing a wider network,
such as 0.0.0.0/0, is not enough.
"""
_NAT64: Final = IPv6Network("64:ff9b::/96")  # RFC 6052
_GLOBAL_UNICAST: Final = IPv6Network("2000::/3")
_SPECIAL_PURPOSE: Final = tuple(map(ip_network, ("192.0.0.0/24", "2001::/23", "3fff::/20")))
"""Special-purpose networks that never count as public. Python versions disagree on `is_global` for these networks."""
_ISATAP_MARKERS: Final = (b"\x00\x00\x5e\xfe", b"\x02\x00\x5e\xfe")  # RFC 5214 section 6.1


@dataclass(frozen=True, slots=True)
class AllowedNetworks:
    networks: tuple[Network, ...] = ()
    public: bool = False

    @classmethod
    def parse(cls, entries: Iterable[str]) -> AllowedNetworks:
        """Parse addresses, prefixes and the word `public`. Raises ValueError."""
        entries = list(entries)
        return cls(tuple(_parse_network(each) for each in entries if each != PUBLIC), public=PUBLIC in entries)

    @property
    def is_empty(self) -> bool:
        return not self.networks and not self.public

    def allows(self, text: str) -> bool:
        """Return whether the manager may connect to an IP address."""
        address = _destination(ip_address(text))
        if any(address in network for network in _NEVER):
            return False
        listed = [network for network in self.networks if address in network]
        for special in _ONLY_IF_LISTED:
            if address in special:
                return any(network.prefixlen >= special.prefixlen for network in listed)
        return bool(listed) or (self.public and _is_public(address))


def _is_public(address: IPv4Address | IPv6Address) -> bool:
    if not address.is_global or any(address in network for network in _SPECIAL_PURPOSE):
        return False
    if isinstance(address, IPv4Address):
        return True
    is_tunnel = address.packed[8:12] in _ISATAP_MARKERS
    return address in _GLOBAL_UNICAST and not is_tunnel


def _parse_network(text: str) -> Network:
    try:
        return ip_network(text)
    except ValueError as error:
        expected = f"an address, a prefix without host bits such as 192.0.2.0/24, or {PUBLIC}"
        raise ValueError(f'"{text}" must be {expected}') from error


def _destination(address: IPv4Address | IPv6Address) -> IPv4Address | IPv6Address:
    """Return the IPv4 address that an IPv4-mapped or NAT64 address leads to. Return any other address unchanged."""
    if isinstance(address, IPv4Address):
        return address
    if address in _NAT64:
        return IPv4Address(address.packed[-4:])
    return address.ipv4_mapped or address
