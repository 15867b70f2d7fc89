"""The names of addresses in reverse zones (RFC 1035 section 3.5, RFC 3596 section 2.5 and RFC 2317)."""

import re
from ipaddress import IPv4Address, IPv6Address

from lib.zonemodel.name import Fqdn, OwnerName, is_at_or_below, relative_to


def is_reverse_domain(domain: str) -> bool:
    return is_at_or_below(domain, "in-addr.arpa") or is_at_or_below(domain, "ip6.arpa")


def reverse_owner(address: IPv4Address | IPv6Address, domain: str) -> OwnerName | None:
    """Return the relative name of an address in a reverse zone, or None if the zone does not cover it."""
    if isinstance(address, IPv6Address):
        # For an IPv4-mapped address, `reverse_pointer` depends on the version of Python.
        return relative_to(Fqdn(f"{'.'.join(reversed(address.packed.hex()))}.ip6.arpa"), Fqdn(domain))
    pointer = address.reverse_pointer
    octet, _, parent = pointer.partition(".")
    label, _, domain_parent = domain.partition(".")
    if domain_parent == parent and int(octet) in classless_octets(label):
        return OwnerName(octet)
    return relative_to(Fqdn(pointer), Fqdn(domain))


def classless_octets(label: str) -> range:
    """Return the last octets that a label such as 128/25, 128-25 or 128-255 stands for."""
    found = re.fullmatch("([0-9]{1,3})([/-])([0-9]{1,3})", label)
    if found is None:
        return range(0)
    first, second = int(found[1]), int(found[3])
    as_range = range(first, second + 1)
    # 0-31 can be either. The first 32 addresses are delegated far more often than a /31.
    is_block = found[2] == "-" and len(as_range).bit_count() == 1 and first % len(as_range) == 0
    if not is_block and 24 < second <= 32:
        return range(first, first + 2 ** (32 - second))
    return as_range
