"""Reverse zones for networks that do not end at a label boundary."""

from ipaddress import IPv4Address, IPv4Network, IPv6Network, ip_network

from lib.base.private import SITE_NETWORKS
from lib.zonemodel.reverse import classless_octets


def is_private_reverse_zone(domain: str) -> bool:
    """Return whether a zone is within the reverse tree of a private network."""
    return any(f".{domain}".endswith(f".{zone}") for network in SITE_NETWORKS for zone in reverse_zones(str(network)))


def is_classless_zone(domain: str) -> bool:
    """Return whether a zone has an RFC 2317 name, so that the reverse names of its addresses are outside it."""
    return domain.endswith(".in-addr.arpa") and not all(label.isdecimal() for label in domain.split(".")[:-2])


def reverse_zones(text: str) -> list[str]:
    """Return the reverse zones that together cover a network, or nothing if `text` is not ADDRESS/PREFIX.

    An IPv4 network that is smaller than a /24 gets one zone with a name in the style of RFC 2317 section 4.
    """
    try:
        network = ip_network(text.strip(), strict=False)
    except ValueError:
        return []
    if "/" not in text:
        return []
    if network.version == 4 and 24 < network.prefixlen < 32:
        first, _, parent = network.network_address.reverse_pointer.partition(".")
        return [f"{first}/{network.prefixlen}.{parent}"]
    to_boundary = -network.prefixlen % _label_bits(network)
    return [_aligned_zone(each) for each in network.subnets(to_boundary)]


def _label_bits(network: IPv4Network | IPv6Network) -> int:
    return 8 if network.version == 4 else 4


def _aligned_zone(network: IPv4Network | IPv6Network) -> str:
    host_labels = (network.max_prefixlen - network.prefixlen) // _label_bits(network)
    return network.network_address.reverse_pointer.split(".", host_labels)[-1]


def classless_name(text: str, domain: str) -> str | None:
    """Return the full name of an IPv4 address in an RFC 2317 zone, or None if `domain` is not such a zone for it."""
    try:
        octet, _, parent = IPv4Address(text.strip()).reverse_pointer.partition(".")
    except ValueError:
        return None
    label, _, domain_parent = domain.partition(".")
    return f"{octet}.{domain}" if domain_parent == parent and int(octet) in classless_octets(label) else None
