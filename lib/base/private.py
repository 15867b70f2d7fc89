"""What the Internet cannot reach: private networks, local domains, and the names of a cloud's internal services.

`is_private_target` is the one answer to whether a record's value is private data. The other lists are built from the same
blocks, and differ only because they answer other questions.
"""

import re
from collections.abc import Iterable
from functools import lru_cache
from ipaddress import IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from socket import inet_aton
from typing import Final

from lib.base.address import is_address, is_ipv4

type Network = IPv4Network | IPv6Network


def _parse(*texts: str) -> tuple[Network, ...]:
    return tuple(map(ip_network, texts))


SITE_NETWORKS: Final = _parse("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7")
"""The networks that a site numbers its own hosts from (RFC 1918, 6598 and 4193), and has reverse zones for."""
LINK_LOCAL_NETWORKS: Final = _parse("169.254.0.0/16", "fe80::/10")
PRIVATE_NETWORKS: Final = (*SITE_NETWORKS, *LINK_LOCAL_NETWORKS, *_parse("0.0.0.0/8", "127.0.0.0/8", "::/127"))
"""The networks of private addresses. The last three have the unspecified and loopback addresses."""
_PRIVATE_IPV4: Final = [
    (int(each.network_address), int(each.netmask)) for each in PRIVATE_NETWORKS if each.version == 4
]
INTERNAL_NETWORKS: Final = (*PRIVATE_NETWORKS, *_parse("198.18.0.0/15", "240.0.0.0/4", "fec0::/10", "::ffff:0:0/96"))
"""The networks that a tenant must not learn addresses of. Clusters often take those of pods from the reserved ones."""

_LOCAL_DOMAINS: Final = (".localhost", ".local", ".home.arpa", ".internal", ".lan", ".home", ".corp")
"""Domains that the Internet does not resolve: those of RFC 6761, 6762 and 8375, and the usual names of private networks."""
_INTERNAL_SERVICE: Final = re.compile(
    r"""\.(
        localdomain | svc                                              # A host's default domain, and a cluster's Service
        | internal-[^.]+ \.[^.]+ \.elb \.amazonaws \.(com|com\.cn|eu)  # An internal Application or Classic Load Balancer
        | vpce \.amazonaws \.(com|com\.cn|eu)                          # A VPC endpoint
    )$""",
    re.VERBOSE,
)


def is_private_target(value: str) -> bool:
    """Return whether an address or a host name leads somewhere only inside a private network.

    A name counts only if its spelling shows that. Nothing is looked up.
    """
    if is_address(value):
        return is_private_address(value)
    return is_local_name(value) or _INTERNAL_SERVICE.search(_with_leading_dot(value)) is not None


def is_local_name(name: str) -> bool:
    """Return whether a name is in a domain that the Internet does not resolve."""
    return _with_leading_dot(name).endswith(_LOCAL_DOMAINS)


def _with_leading_dot(name: str) -> str:
    return f".{name.lower().removesuffix('.')}"


@lru_cache(maxsize=1024)
def is_private_address(address: str) -> bool:
    """Return whether the Internet cannot reach an address. Cached, because parsing is slow and names share addresses."""
    if is_ipv4(address):
        number = int.from_bytes(inet_aton(address))
        return any(number & mask == network for network, mask in _PRIVATE_IPV4)
    return is_in_networks(address, PRIVATE_NETWORKS)


def is_in_networks(address: str, networks: Iterable[Network]) -> bool:
    """Return whether one of the networks contains an IP address. `::ffff:10.0.0.1` also counts as `10.0.0.1`."""
    parsed = ip_address(address)
    mapped = parsed.ipv4_mapped if isinstance(parsed, IPv6Address) else None
    return any(each in network for network in networks for each in (parsed, mapped) if each is not None)
